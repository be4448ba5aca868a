//! A node's disk, with faults: it can lose what was not synced, take long for a sync, or have no space left.
//!
//! In real time, it is a FUSE file system that is mounted over the node's folder and stores everything there. The mount
//! is in the audit's own namespace, so it always ends with the audit. In virtual time nothing is mounted, because the
//! supervisor sees the node's calls. Both tell a [`Folder`](crate::platform::folder::Folder) of each change.

#[cfg(feature = "fuse")]
mod filesystem;
#[cfg(feature = "fuse")]
mod mount;
mod outside;
#[cfg(feature = "fuse")]
mod state;
#[cfg(feature = "fuse")]
mod syncs;
#[cfg(feature = "fuse")]
mod volume;

use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use tribunal_engine::judge::evidence::Limit;
use tribunal_virtual_time::hosts::{self, Host};
use tribunal_virtual_time::nodes::{self, DiskFolder, DiskKind};

pub(crate) use self::outside::OpenFiles;
pub(crate) use crate::platform::folder::{DiskOrder, DiskReport, clear};

pub(super) const NEEDS_FEATURE: &str =
    "disk faults in real time need Tribunal's Cargo feature `fuse`";

/// The disk of a node. It ends when this is dropped, and the files remain.
pub(crate) struct NodeDisk {
    folder: PathBuf,
    trash: PathBuf,
    /// What the disk cannot do on this machine.
    pub(crate) omission: Option<Limit>,
    backend: Backend,
}

enum Backend {
    #[cfg(feature = "fuse")]
    Mounted {
        volume: volume::Volume,
        _session: fuser::BackgroundSession,
    },
    World(Host, DiskKind),
}

/// Mounts a disk to find out whether that is allowed.
pub(crate) fn probe() -> Result<(), String> {
    let mounted = tempfile::tempdir().and_then(|place| {
        let disk = NodeDisk::mount(&place.path().join("disk"))?;
        fs::write(disk.folder.join("file"), "")
    });
    mounted.map_err(|error| format!("cannot mount a FUSE disk in a namespace: {error}"))
}

impl NodeDisk {
    #[cfg(not(feature = "fuse"))]
    pub(crate) fn mount(_: &std::path::Path) -> io::Result<Self> {
        Err(io::Error::other(NEEDS_FEATURE))
    }

    /// Creates the folders of a disk with which a node is [added](nodes::add) to this world.
    pub(crate) fn in_world(folder: DiskFolder, host: Host, kind: DiskKind) -> io::Result<Self> {
        fs::create_dir_all(&folder.root)?;
        fs::create_dir_all(&folder.trash)?;
        Ok(Self {
            folder: folder.root,
            trash: folder.trash,
            omission: None,
            backend: Backend::World(host, kind),
        })
    }

    /// Returns a path at which this process can read the files without FUSE, which hides their holes.
    pub(crate) fn backing_folder(&self) -> PathBuf {
        match &self.backend {
            #[cfg(feature = "fuse")]
            Backend::Mounted { volume, .. } => volume.root(),
            Backend::World(..) => self.folder.clone(),
        }
    }

    /// Returns whether it has a node's changes to shared volumes.
    pub(crate) fn is_shared(&self) -> bool {
        matches!(self.backend, Backend::World(_, DiskKind::Shared))
    }

    /// Changes how the disk behaves. Before a power failure, all programs that use the disk must have ended.
    pub(crate) fn order(&self, order: &DiskOrder) -> io::Result<DiskReport> {
        let text = serde_json::to_string(order)?;
        let reply = match &self.backend {
            Backend::World(host, kind) => nodes::order_disk(*host, *kind, text)?,
            #[cfg(feature = "fuse")]
            Backend::Mounted { volume, .. } => {
                if matches!(order, DiskOrder::PowerFailure { .. }) {
                    // Linux may still have changes of mapped memory, which must not arrive afterwards.
                    rustix::fs::syncfs(fs::File::open(&self.folder)?)?;
                }
                nodes::Disk::obey(&mut volume.state().folder, &text)?
            }
        };
        Ok(serde_json::from_str(&reply)?)
    }

    /// Makes each sync take this much longer.
    pub(crate) fn set_sync_delay(&self, delay: Duration) -> io::Result<()> {
        match &self.backend {
            #[cfg(feature = "fuse")]
            Backend::Mounted { volume, .. } => volume.state().delay = delay,
            Backend::World(host, _) => hosts::slow_disk(*host, delay)?,
        }
        Ok(())
    }
}

impl Drop for NodeDisk {
    fn drop(&mut self) {
        // If this fails, the removed files stay with the node's data.
        let _ = fs::remove_dir_all(&self.trash);
    }
}
