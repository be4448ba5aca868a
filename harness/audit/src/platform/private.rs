//! The folder for files that may hold secrets: the texts of the subject, and the templates that were filled in for nodes.
//!
//! It is not a part of the run folder, and its content ends with the audit, even after `kill -9`. A world has one in its
//! memory. In real time, it is a temporary folder.

use std::collections::BTreeMap;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::{fs, io};

use rustix::mount::{MountFlags, UnmountFlags, mount, unmount};
use tempfile::TempDir;
use tribunal_engine::util::secrets;

use super::namespaces::inside;
use crate::Sources;

/// The default is the folder of the world that this process runs in.
#[derive(Clone, Debug, Default)]
pub(crate) struct PrivateFolder(Option<Arc<Temporary>>);

#[derive(Debug)]
struct Temporary {
    folder: TempDir,
    /// A shell that removes the folder when its input is closed. In the audit's own namespaces, it would be killed with
    /// the audit, so the folder is a mount there.
    remover: Option<Child>,
}

impl Temporary {
    fn new() -> io::Result<Self> {
        let folder = tempfile::Builder::new()
            .prefix("tribunal-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(fs::canonicalize(std::env::temp_dir())?)?;

        // Only this namespace sees the mount, so nodes that run as another user may read it.
        let flags = MountFlags::empty();
        if inside().is_some()
            && mount("tribunal", folder.path(), "tmpfs", flags, c"mode=755").is_ok()
        {
            return Ok(Self {
                folder,
                remover: None,
            });
        }

        let remover = Command::new("/bin/sh")
            .args(["-c", r#"trap '' HUP INT TERM; read line; rm -rf "$0""#])
            .arg(folder.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()?;
        Ok(Self {
            folder,
            remover: Some(remover),
        })
    }
}

impl Drop for Temporary {
    /// If this fails, the folder is still removed, or is empty when the namespace ends.
    fn drop(&mut self) {
        match &mut self.remover {
            Some(remover) => drop(remover.wait()),
            None => drop(unmount(self.folder.path(), UnmountFlags::DETACH)),
        }
    }
}

impl PrivateFolder {
    /// Creates the folder of an audit in real time.
    pub(crate) fn create(sources: &Sources) -> io::Result<Self> {
        let private = Self(Some(Arc::new(Temporary::new()?)));
        fs::write(private.sources(), sources.to_json())?;
        Ok(private)
    }

    pub(crate) fn path(&self) -> &Path {
        let of_world = Path::new(tribunal_virtual_time::PRIVATE);
        self.0.as_ref().map_or(of_world, |it| it.folder.path())
    }

    /// Returns the variables that give a built-in client the audit's sources and secrets.
    pub(crate) fn client_variables(&self) -> BTreeMap<String, String> {
        let mut variables = secrets::variables();
        variables.insert(
            Sources::VARIABLE.to_owned(),
            self.sources().display().to_string(),
        );
        variables
    }

    fn sources(&self) -> PathBuf {
        self.path().join(Sources::FILE)
    }

    /// Returns the folder for the files of the current run's nodes. Runs in real time take turns.
    pub(crate) fn files(&self) -> PathBuf {
        self.path().join("files")
    }
}
