//! Mounts a disk through FUSE.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::Once;

use fuser::{Config, MountOption, Session, SessionACL};
use tribunal_report::progress::note;

use super::volume::Volume;
use super::{Backend, NodeDisk, syncs};
use crate::omissions::TREATED_AS_SYNCED;
use crate::platform::folder::trash_of;

impl NodeDisk {
    /// Replaces a folder by a disk with the same content, which threads of this process serve.
    pub(crate) fn mount(folder: &Path) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        fs::create_dir_all(trash_of(folder))?;
        let volume = Volume::new(File::open(folder)?, trash_of(folder));
        let mut omission = None;
        if let Err(why) = syncs::watch(folder, volume.weak_state()) {
            static WARNING: Once = Once::new();
            WARNING.call_once(|| {
                note(&format!("warning: disks cannot see calls of sync and syncfs ({why}); a server that relies on them will lose data"));
            });
            omission = Some(TREATED_AS_SYNCED.case(
                "syncs-not-seen",
                format!("the disks could not see `sync` and `syncfs`: {why}"),
            ));
        }

        let mut config = Config::default();
        config.mount_options = vec![
            MountOption::FSName("tribunal".to_owned()),
            MountOption::DefaultPermissions,
        ];
        // A node may run as another user.
        config.acl = SessionACL::All;
        let _session = Session::new(volume.clone(), folder, &config)?.spawn()?;
        Ok(Self {
            folder: folder.to_owned(),
            trash: trash_of(folder),
            omission,
            backend: Backend::Mounted { volume, _session },
        })
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt, PermissionsExt};

    use rustix::fs::{
        AtFlags, CWD, Mode, OFlags, RenameFlags, Timespec, Timestamps, renameat_with, utimensat,
    };
    use rustix::io::Errno;
    use tempfile::TempDir;
    use tribunal_engine::plan::nemesis::DiskLoss;
    use tribunal_test_needs::needs;

    use super::*;
    use crate::platform::disk::DiskOrder;

    /// Returns an empty disk, and the folder that contains it.
    fn mounted() -> (NodeDisk, TempDir) {
        let place = tempfile::tempdir().unwrap();
        (NodeDisk::mount(&place.path().join("n1")).unwrap(), place)
    }

    #[needs(fuse, root)]
    #[test]
    fn files_keep_what_was_synced_wherever_they_are_moved() {
        let (disk, _place) = mounted();
        let at = |name: &str| disk.folder.join(name);
        fs::create_dir(at("old")).unwrap();
        fs::write(at("old/file"), "synced").unwrap();
        let open = File::open(at("old/file")).unwrap();
        open.sync_all().unwrap();
        fs::rename(at("old"), at("new")).unwrap();
        fs::hard_link(at("new/file"), at("link")).unwrap();
        fs::remove_file(at("new/file")).unwrap();
        fs::write(at("new/file"), "").unwrap();
        for folder in ["", "new"] {
            File::open(at(folder)).unwrap().sync_all().unwrap();
        }
        fs::write(at("new/file"), "lost").unwrap();
        assert_eq!(io::read_to_string(open).unwrap(), "synced");

        let failure = DiskOrder::PowerFailure {
            loss: DiskLoss::All,
            seed: 0,
        };
        assert!(disk.order(&failure).unwrap().lost > 0);
        assert_eq!(fs::read_to_string(at("link")).unwrap(), "synced");
        assert_eq!(fs::read_to_string(at("new/file")).unwrap(), "");
    }

    /// This is what `std::filesystem::remove_all` does. Linux asks for the entries of this folder in several parts.
    #[needs(fuse, root)]
    #[test]
    fn a_folder_can_be_emptied_while_it_is_read() {
        let (disk, _place) = mounted();
        for number in 0..600 {
            let name = format!("{number:0100}");
            fs::write(disk.folder.join(name), "").unwrap();
        }
        let removed = fs::read_dir(&disk.folder)
            .unwrap()
            .map(|entry| fs::remove_file(entry.unwrap().path()).unwrap());
        assert_eq!(removed.count(), 600);
        assert_eq!(fs::read_dir(&disk.folder).unwrap().count(), 0);
    }

    /// `O_PATH` makes Linux remember the removed folder, but our disk does not.
    #[needs(fuse, root)]
    #[test]
    fn a_folder_that_takes_the_place_of_another_is_not_that_one() {
        let (disk, _place) = mounted();
        let at = |name: &str| disk.folder.join(name);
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
        let (disk, _place) = mounted();
        let at = |name: &str| disk.folder.join(name);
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
        let (disk, _place) = mounted();
        let path = disk.folder.join("file");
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
