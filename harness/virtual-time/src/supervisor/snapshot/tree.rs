//! Saves and restores a file system in memory. Files keep their inodes and their order in folders, because programs
//! remember the first and act in the second.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use nix::fcntl::AT_FDCWD;
use nix::libc;
use nix::sys::stat::{Mode, SFlag, UtimensatFlags, mknod, utimensat};
use nix::sys::time::TimeSpec;
use rustix::fs::{XattrFlags, lgetxattr, llistxattr, lsetxattr};

use super::unsupported;
use crate::supervisor::link::for_each_block;

/// Bytes, each piece with its offset or address. What lies between them is zeros.
pub(super) type Pieces = Vec<(u64, Vec<u8>)>;

#[derive(Default)]
pub(super) struct Content {
    pub(super) length: u64,
    pub(super) pieces: Pieces,
}

impl Content {
    pub(super) fn read(path: &Path) -> io::Result<Self> {
        let (file, mut pieces) = (File::open(path)?, Vec::new());
        for_each_block(&file, &mut |at, block| {
            pieces.push((at, block.to_vec()));
            Ok(())
        })?;
        Ok(Self {
            length: file.metadata()?.len(),
            pieces,
        })
    }

    pub(super) fn write(&self, file: &File) -> io::Result<()> {
        file.set_len(self.length)?;
        self.pieces
            .iter()
            .try_for_each(|(at, bytes)| file.write_all_at(bytes, *at))
    }
}

struct Entry {
    path: PathBuf,
    status: Metadata,
    content: Content,
    /// The target of a symbolic link.
    target: Option<PathBuf>,
    attributes: Vec<(Vec<u8>, Vec<u8>)>,
}

pub(super) struct Tree {
    /// Each folder comes before its entries, and those are in the order in which they were created.
    entries: Vec<Entry>,
    /// The inode of the next file.
    next_inode: u64,
}

/// Creates and removes a file, and returns its inode. Those of a file system in memory count up.
fn use_inode(root: &Path) -> io::Result<u64> {
    let file = File::options()
        .write(true)
        .custom_flags(libc::O_TMPFILE)
        .open(root)?;
    Ok(file.metadata()?.ino())
}

/// Returns whether folders list their newest entry first, which depends on the version of Linux.
fn lists_newest_first(root: &Path) -> io::Result<bool> {
    let folder = root.join(".order");
    fs::create_dir_all(folder.join("old"))?;
    fs::create_dir(folder.join("new"))?;
    let first = fs::read_dir(&folder)?.next().transpose()?;
    fs::remove_dir_all(folder)?;
    Ok(first.is_some_and(|entry| entry.file_name() == "new"))
}

fn attributes(path: &Path) -> io::Result<Vec<(Vec<u8>, Vec<u8>)>> {
    let mut names = vec![0; 64 << 10];
    let length = llistxattr(path, &mut names[..]).unwrap_or(0);
    let names = names[..length]
        .split(|byte| *byte == 0)
        .filter(|name| name.starts_with(b"user."));
    let read = |name: &[u8]| {
        let mut value = vec![0; 64 << 10];
        let length = lgetxattr(path, OsStr::from_bytes(name), &mut value[..])?;
        Ok((name.to_vec(), value[..length].to_vec()))
    };
    names.map(read).collect()
}

impl Tree {
    /// Reads a file system, which is not used any more afterwards.
    pub(super) fn save(root: &Path) -> io::Result<Self> {
        let mut tree = Self {
            entries: Vec::new(),
            next_inode: use_inode(root)?,
        };
        tree.add_folder(root, Path::new(""), lists_newest_first(root)?)?;
        Ok(tree)
    }

    fn add_folder(&mut self, root: &Path, folder: &Path, is_reversed: bool) -> io::Result<()> {
        let device = fs::metadata(root)?.dev();
        let mut listed = fs::read_dir(root.join(folder))?.collect::<io::Result<Vec<_>>>()?;
        if is_reversed {
            listed.reverse();
        }
        for entry in listed {
            let (path, whole, status) = (
                folder.join(entry.file_name()),
                entry.path(),
                entry.metadata()?,
            );
            if status.dev() != device {
                return unsupported(format!("a disk is mounted at {}", whole.display()));
            }
            let is_folder = status.is_dir();
            self.entries.push(Entry {
                content: if status.is_file() {
                    Content::read(&whole)?
                } else {
                    Content::default()
                },
                target: status
                    .is_symlink()
                    .then(|| fs::read_link(&whole))
                    .transpose()?,
                attributes: attributes(&whole)?,
                path: path.clone(),
                status,
            });
            if is_folder {
                self.add_folder(root, &path, is_reversed)?;
            }
        }
        Ok(())
    }

    /// Returns the paths of sockets and FIFOs.
    pub(super) fn special_files(&self) -> impl Iterator<Item = &Path> {
        let is_special = |entry: &&Entry| {
            matches!(
                entry.status.mode() & libc::S_IFMT,
                libc::S_IFSOCK | libc::S_IFIFO
            )
        };
        self.entries
            .iter()
            .filter(is_special)
            .map(|entry| &*entry.path)
    }

    /// Fills a new file system. It has the files with which every world starts.
    pub(super) fn restore(&self, root: &Path) -> io::Result<()> {
        let mut last = 1;
        let mut new = Vec::new();
        for (index, entry) in self.entries.iter().enumerate() {
            match fs::symlink_metadata(root.join(&entry.path)) {
                Ok(found) => last = last.max(found.ino()),
                Err(_) => new.push((entry.status.ino(), index)),
            }
        }

        // Files are created in the order of their inodes, and then get their names in the order of their folders.
        let interim = |index: usize| root.join(format!(".restored-{index}"));
        let mut by_inode = new.clone();
        by_inode.sort_unstable();
        for links in by_inode.chunk_by(|one, other| one.0 == other.0) {
            let (inode, index) = links[0];
            while last + 1 < inode {
                last = use_inode(root)?;
            }
            self.entries[index].create(&interim(index))?;
            last += 1;
            for (_, other) in &links[1..] {
                fs::hard_link(interim(index), interim(*other))?;
            }
        }
        while last + 1 < self.next_inode {
            last = use_inode(root)?;
        }
        for (_, index) in new {
            fs::rename(interim(index), root.join(&self.entries[index].path))?;
        }
        self.entries
            .iter()
            .try_for_each(|entry| entry.fill(&root.join(&entry.path)))
    }
}

impl Entry {
    fn create(&self, path: &Path) -> io::Result<()> {
        match &self.target {
            Some(target) => symlink(target, path),
            None if self.status.is_dir() => fs::create_dir(path),
            None => Ok(mknod(
                path,
                SFlag::from_bits_truncate(self.status.mode() & libc::S_IFMT),
                Mode::S_IRWXU,
                0,
            )?),
        }
    }

    fn fill(&self, path: &Path) -> io::Result<()> {
        let status = &self.status;
        if status.is_file() {
            self.content
                .write(&File::options().write(true).open(path)?)?;
        }
        for (name, value) in &self.attributes {
            lsetxattr(path, OsStr::from_bytes(name), value, XattrFlags::empty())?;
        }
        if !status.is_symlink() {
            fs::set_permissions(path, Permissions::from_mode(status.mode()))?;
        }
        let accessed = TimeSpec::new(status.atime(), status.atime_nsec());
        let modified = TimeSpec::new(status.mtime(), status.mtime_nsec());
        Ok(utimensat(
            AT_FDCWD,
            path,
            &accessed,
            &modified,
            UtimensatFlags::NoFollowSymlink,
        )?)
    }
}
