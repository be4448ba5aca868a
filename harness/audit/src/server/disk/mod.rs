//! A node's disk, with faults: it can lose what was not synced, take long for a sync, or have no space left.
//!
//! It is mounted over the node's folder and stores everything there, so the files remain when the disk is gone. The
//! mount is in the audit's own namespace, so it always ends with the audit.
//!
//! In virtual time, the process that started the world serves the disk with the same code, because the world stands
//! still while one of its programs waits for a file.

mod filesystem;
mod orders;
mod state;
mod unsynced;
mod volume;

use std::fs::{self, File};
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use fuser::{BackgroundSession, Config, MountOption, Session, SessionACL};
use tribunal_virtual_time::hosts::{self, Host};

pub(super) use self::orders::{DiskOrder, DiskReport};
use tribunal_engine::nemesis::DiskLoss;

use self::volume::Volume;

/// The process that serves a disk.
#[derive(Clone, Copy, Debug)]
pub(super) enum DiskBackend {
    /// Real time: threads of this process.
    Local,
    /// Virtual time: the process that started the world. The disk belongs to this host.
    World(Host),
}

/// A mounted disk. It is unmounted when this is dropped.
pub(super) struct MountedDisk {
    folder: PathBuf,
    mount: Mount,
}

enum Mount {
    Local { _session: BackgroundSession },
    World(Host),
}

/// Mounts a disk to find out whether that is allowed.
pub(super) fn probe(backend: DiskBackend) -> Result<(), String> {
    let mounted = tempfile::tempdir().and_then(|folder| {
        let disk = MountedDisk::mount(folder.path(), backend)?;
        fs::write(folder.path().join("file"), "")?;
        drop(disk);
        Ok(())
    });
    mounted.map_err(|error| format!("cannot mount a FUSE disk in a namespace: {error}"))
}

impl MountedDisk {
    /// Replaces a folder by a disk with the same content.
    pub(super) fn mount(folder: &Path, backend: DiskBackend) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let mount = match backend {
            DiskBackend::Local => Mount::Local {
                _session: Self::serve_here(folder)?,
            },
            DiskBackend::World(host) => hosts::mount(folder).map(|()| Mount::World(host))?,
        };
        Ok(Self {
            folder: folder.to_owned(),
            mount,
        })
    }

    /// Mounts a disk that threads of this process serve.
    fn serve_here(folder: &Path) -> io::Result<BackgroundSession> {
        let volume = Volume::new(File::open(folder)?);
        let mut config = Config::default();
        config.mount_options = vec![
            MountOption::FSName("tribunal".to_owned()),
            MountOption::DefaultPermissions,
        ];
        // A node may run as another user.
        config.acl = SessionACL::All;
        Session::new(volume, folder, &config)?.spawn()
    }

    /// Changes how the disk behaves.
    pub(super) fn order(&self, order: &DiskOrder) -> io::Result<()> {
        order.tell(&self.folder)
    }

    /// Makes each sync take this much longer.
    pub(super) fn set_sync_delay(&self, delay: Duration) -> io::Result<()> {
        match self.mount {
            Mount::Local { .. } => self.order(&DiskOrder::Slow(delay)),
            // The delay must pass in virtual time, which the disk's server cannot see.
            Mount::World(host) => hosts::slow_disk(host, delay),
        }
    }

    /// Asks the disk for the effects of what was done to it.
    pub(super) fn report(&self) -> io::Result<DiskReport> {
        DiskReport::of(&self.folder)
    }

    /// Loses what was not synced, or some of it. Returns how many writes were lost. No program uses the disk any more.
    pub(super) fn lose(&self, loss: DiskLoss, seed: u64) -> io::Result<usize> {
        // Writes to mapped memory that Linux has not passed on yet are lost in any case.
        self.order(&DiskOrder::PowerOff)?;
        let flushed = File::open(&self.folder).and_then(|folder| Ok(rustix::fs::syncfs(folder)?));
        self.order(&DiskOrder::PowerOn { loss, seed })?;
        flushed?;
        Ok(self.report()?.lost)
    }
}

impl Drop for MountedDisk {
    fn drop(&mut self) {
        if let Mount::World(_) = self.mount {
            // If this fails, the mount still ends with the world.
            let _ = hosts::unmount(&self.folder);
        }
    }
}

/// Serves the disk of a world from the content of a folder, until the disk is unmounted.
pub fn serve_disk(device: OwnedFd, folder: File) {
    let volume = Volume::new(folder);
    let session = Session::from_fd(volume, device, SessionACL::All, Config::default());
    // If this fails, programs that use the disk get an error.
    let _ = session.and_then(Session::run);
}

/// Removes the content of a folder.
pub(super) fn clear(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?
        } else {
            fs::remove_file(entry.path())?
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt, PermissionsExt};

    use rustix::fs::{
        AtFlags, CWD, Mode, OFlags, RenameFlags, Timespec, Timestamps, renameat_with, utimensat,
    };
    use rustix::io::Errno;
    use tempfile::TempDir;
    use tribunal_test_needs::needs;

    use super::*;

    /// Returns an empty disk and its folder.
    fn mounted() -> (MountedDisk, TempDir) {
        let place = tempfile::tempdir().unwrap();
        let disk = MountedDisk::mount(place.path(), DiskBackend::Local);
        (disk.unwrap(), place)
    }

    #[needs(fuse, root)]
    #[test]
    fn files_keep_what_was_synced_wherever_they_are_moved() {
        let (disk, place) = mounted();
        let at = |name: &str| place.path().join(name);
        fs::create_dir(at("old")).unwrap();
        fs::write(at("old/file"), "synced").unwrap();
        let open = File::open(at("old/file")).unwrap();
        open.sync_all().unwrap();
        fs::rename(at("old"), at("new")).unwrap();
        fs::hard_link(at("new/file"), at("link")).unwrap();
        fs::remove_file(at("new/file")).unwrap();
        fs::write(at("new/file"), "lost").unwrap();
        assert_eq!(io::read_to_string(open).unwrap(), "synced");

        assert!(disk.lose(DiskLoss::All, 0).unwrap() > 0);
        assert_eq!(fs::read_to_string(at("link")).unwrap(), "synced");
        assert_eq!(fs::read_to_string(at("new/file")).unwrap(), "");
    }

    /// This is what `std::filesystem::remove_all` does. Linux asks for the entries of this folder in several parts.
    #[needs(fuse, root)]
    #[test]
    fn a_folder_can_be_emptied_while_it_is_read() {
        let (_disk, place) = mounted();
        for number in 0..600 {
            let name = format!("{number:0100}");
            fs::write(place.path().join(name), "").unwrap();
        }
        let removed = fs::read_dir(place.path())
            .unwrap()
            .map(|entry| fs::remove_file(entry.unwrap().path()).unwrap());
        assert_eq!(removed.count(), 600);
        assert_eq!(fs::read_dir(place.path()).unwrap().count(), 0);
    }

    /// `O_PATH` makes Linux remember the removed folder, but our disk does not.
    #[needs(fuse, root)]
    #[test]
    fn a_folder_that_takes_the_place_of_another_is_not_that_one() {
        let (_disk, place) = mounted();
        let at = |name: &str| place.path().join(name);
        for flags in [OFlags::RDONLY, OFlags::PATH] {
            fs::create_dir(at("wal")).unwrap();
            let old = rustix::fs::open(at("wal"), flags, Mode::empty()).unwrap();
            fs::remove_dir(at("wal")).unwrap();
            fs::create_dir(at("wal")).unwrap();
            fs::write(at("wal/0"), "new").unwrap();
            assert_eq!(fs::read_to_string(at("wal/0")).unwrap(), "new");
            assert_eq!(rustix::fs::fstat(&old).unwrap().st_nlink, 0);
            drop(old);
            fs::remove_dir_all(at("wal")).unwrap();
        }
    }

    #[needs(fuse, root)]
    #[test]
    fn files_change_places_and_links_have_times() {
        let (_disk, place) = mounted();
        let at = |name: &str| place.path().join(name);
        fs::write(at("one"), "1").unwrap();
        fs::write(at("two"), "2").unwrap();
        let rename = |flags| renameat_with(CWD, at("one"), CWD, at("two"), flags);
        assert_eq!(rename(RenameFlags::NOREPLACE), Err(Errno::EXIST));
        rename(RenameFlags::EXCHANGE).unwrap();
        assert_eq!(fs::read_to_string(at("one")).unwrap(), "2");
        assert_eq!(fs::read_to_string(at("two")).unwrap(), "1");

        // A link may point to a path that does not exist.
        std::os::unix::fs::symlink("nowhere", at("link")).unwrap();
        let time = Timespec {
            tv_sec: 7,
            tv_nsec: 0,
        };
        let times = Timestamps {
            last_access: time,
            last_modification: time,
        };
        utimensat(CWD, at("link"), &times, AtFlags::SYMLINK_NOFOLLOW).unwrap();
        assert_eq!(fs::symlink_metadata(at("link")).unwrap().mtime(), 7);
    }

    #[needs(fuse, root)]
    #[test]
    fn an_open_file_can_be_changed_when_its_name_is_gone() {
        let (_disk, place) = mounted();
        let path = place.path().join("file");
        fs::write(&path, "").unwrap();
        let file = File::options().write(true).open(&path).unwrap();
        fs::remove_file(&path).unwrap();

        file.set_permissions(fs::Permissions::from_mode(0o600))
            .unwrap();
        std::os::unix::fs::fchown(&file, None, None).unwrap();
        file.set_len(7).unwrap();
        let metadata = file.metadata().unwrap();
        assert_eq!((metadata.mode() & 0o777, metadata.len()), (0o600, 7));
    }
}
