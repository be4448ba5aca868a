//! The files of a [checkpoint](super::checkpoint), which are restored in place.
//!
//! For example, a node has replaced `state.json` and has appended to its open log. The log is written again under its
//! inode, because the node's fork still has it open. `state.json` is created again, and so gets a new inode.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use nix::libc;
use nix::unistd::{Whence, lseek};

use super::unsupported;
use crate::containers::CLOCK_FILE;
use crate::kernel::FileId;
use crate::supervisor::system;

/// The most bytes of a listing. Each checkpoint has a copy.
const BYTES_MAX: u64 = 1 << 20;

#[derive(PartialEq, Eq)]
struct Entry {
    id: FileId,
    mode: u32,
    /// That of a file. A folder has none.
    modified: Option<SystemTime>,
    /// The bytes of a file, or the target of a symbolic link.
    content: Vec<u8>,
}

/// All that is below a folder, by path.
#[derive(PartialEq, Eq)]
pub(super) struct Listing(BTreeMap<PathBuf, Entry>);

/// A descriptor of a file or a folder. A fork shares its offset.
pub(super) struct OpenFile {
    process: i32,
    number: i32,
    id: FileId,
    offset: i64,
}

impl Listing {
    pub(super) fn of(root: &Path) -> io::Result<Self> {
        let (mut entries, mut folders, mut bytes) = (BTreeMap::new(), vec![root.to_owned()], 0);
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder)? {
                let (path, status) = entry.and_then(|it| Ok((it.path(), it.metadata()?)))?;
                if path == Path::new(CLOCK_FILE) {
                    continue;
                }
                bytes += status.len();
                if bytes > BYTES_MAX || status.is_file() && status.nlink() > 1 {
                    return unsupported("the files are too large, or have hard links");
                }

                let content = match status.file_type() {
                    kind if kind.is_file() && status.len() > 0 => fs::read(&path)?,
                    kind if kind.is_symlink() => fs::read_link(&path)?.into_os_string().into_vec(),
                    _ => Vec::new(),
                };
                if status.is_dir() {
                    folders.push(path.clone());
                }

                let modified = status.modified().ok().filter(|_| status.is_file());
                entries.insert(
                    path,
                    Entry {
                        id: (status.dev(), status.ino()),
                        mode: status.mode(),
                        modified,
                        content,
                    },
                );
            }
        }
        Ok(Self(entries))
    }

    /// Makes a folder as it was, if only files have gone that were not `open`. Returns the old and the new id of each of
    /// those.
    pub(super) fn restore(
        &self,
        root: &Path,
        open: &[OpenFile],
    ) -> io::Result<Vec<(FileId, FileId)>> {
        let mut current = Self::of(root)?.0;
        let is_new = |path: &PathBuf, now: &mut Entry| {
            self.0.get(path).is_none_or(|saved| saved.id != now.id)
        };
        for (path, entry) in Vec::from_iter(current.extract_if(.., is_new))
            .into_iter()
            .rev()
        {
            match entry.mode & libc::S_IFMT {
                libc::S_IFDIR => fs::remove_dir(path)?,
                _ => fs::remove_file(path)?,
            }
        }

        let mut moved = Vec::new();
        for (path, saved) in self
            .0
            .iter()
            .filter(|(path, saved)| current.get(*path) != Some(saved))
        {
            let is_gone = !current.contains_key(path);
            let Some(modified) = saved
                .modified
                .filter(|_| !is_gone || open.iter().all(|it| it.id != saved.id))
            else {
                return unsupported(format!("{} cannot be rewound", path.display()));
            };

            let mut file = File::create(path)?;
            file.write_all(&saved.content)?;
            file.set_permissions(Permissions::from_mode(saved.mode))?;
            file.set_modified(modified)?;
            if is_gone {
                let status = file.metadata()?;
                moved.push((saved.id, (status.dev(), status.ino())));
            }
        }
        Ok(moved)
    }
}

impl OpenFile {
    /// Lists the files that a process has open. Fails if one is locked, because a fork would keep or lack the lock, or if
    /// it has no name, because no listing has its content.
    pub(super) fn all(process: i32, is_simulated: impl Fn(i32) -> bool) -> io::Result<Vec<Self>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(format!("/proc/{process}/fd"))? {
            let entry = entry?;
            let number = entry
                .file_name()
                .to_string_lossy()
                .parse()
                .map_err(io::Error::other)?;
            if is_simulated(number) {
                continue;
            }
            let status = fs::metadata(entry.path())?;
            if !status.is_file() && !status.is_dir() {
                continue;
            }

            let text = fs::read_to_string(format!("/proc/{process}/fdinfo/{number}"))?;
            if status.nlink() == 0 || text.lines().any(|line| line.starts_with("lock:")) {
                return unsupported("a program has a deleted or locked file open");
            }
            let offset = text
                .lines()
                .find_map(|line| line.strip_prefix("pos:")?.trim().parse().ok());
            files.push(Self {
                process,
                number,
                id: (status.dev(), status.ino()),
                offset: offset.unwrap_or(0),
            });
        }
        Ok(files)
    }

    /// Sets the offset that the descriptor had.
    pub(super) fn seek(&self) -> io::Result<()> {
        let copy = system::copy_descriptor(self.process, self.number)?;
        lseek(&copy, self.offset, Whence::SeekSet)?;
        Ok(())
    }
}
