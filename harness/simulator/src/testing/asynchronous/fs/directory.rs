//! Directories and metadata.

use std::collections::btree_set;
use std::ffi::OsString;
use std::io::{ErrorKind, Result};
use std::path::{Path, PathBuf};

use super::{Disk, Inode, normalised, not_found, on_disk};

/// The type and the length of a file.
#[derive(Clone, Debug)]
pub struct Metadata {
    /// `None` for a directory.
    length: Option<u64>,
}

impl Metadata {
    pub(super) fn of(disk: &Disk, file: Option<Inode>) -> Self {
        Self {
            length: file.map(|inode| disk.content(inode).len() as u64),
        }
    }

    /// Returns the length in bytes, which is 0 for a directory.
    #[expect(
        clippy::len_without_is_empty,
        reason = "the metadata of std has no such method"
    )]
    pub fn len(&self) -> u64 {
        self.length.unwrap_or_default()
    }

    /// Returns whether it is a regular file.
    pub fn is_file(&self) -> bool {
        self.length.is_some()
    }

    /// Returns whether it is a directory.
    pub fn is_dir(&self) -> bool {
        self.length.is_none()
    }
}

/// The entries of a directory, in the order of their names.
#[derive(Debug)]
pub struct ReadDir {
    /// The directory, as the caller spelled it.
    directory: PathBuf,
    entries: btree_set::IntoIter<PathBuf>,
}

impl ReadDir {
    /// Returns the next entry.
    ///
    /// # Errors
    /// Never.
    pub async fn next_entry(&mut self) -> Result<Option<DirEntry>> {
        let entry = self.entries.next();
        Ok(entry.map(|path| DirEntry(self.directory.join(path.file_name().unwrap_or_default()))))
    }
}

/// A file or a directory in a directory.
#[derive(Debug)]
pub struct DirEntry(PathBuf);

impl DirEntry {
    /// Returns the path of its directory, joined with its name.
    pub fn path(&self) -> PathBuf {
        self.0.clone()
    }

    /// Returns its name.
    pub fn file_name(&self) -> OsString {
        self.0.file_name().unwrap_or_default().to_owned()
    }

    /// Returns its type and length.
    ///
    /// # Errors
    /// If it has been removed.
    pub async fn metadata(&self) -> Result<Metadata> {
        metadata(&self.0).await
    }
}

/// Returns the type and the length of a file or directory.
///
/// # Errors
/// If it does not exist.
pub async fn metadata(path: impl AsRef<Path>) -> Result<Metadata> {
    let path = &normalised(path);
    on_disk(|disk| match disk.find(path) {
        None if !disk.is_directory(path) => Err(not_found(path)),
        file => Ok(Metadata::of(disk, file)),
    })
}

/// Lists a directory.
///
/// # Errors
/// If it does not exist, or is a file.
pub async fn read_dir(path: impl AsRef<Path>) -> Result<ReadDir> {
    let (directory, path) = (path.as_ref().to_owned(), &normalised(path));
    on_disk(|disk| {
        require_directory(disk, path)?;
        Ok(ReadDir {
            directory,
            entries: disk.entries(path).into_iter(),
        })
    })
}

/// Creates a directory.
///
/// # Errors
/// If the path exists, or its parent does not.
pub async fn create_dir(path: impl AsRef<Path>) -> Result<()> {
    let path = &normalised(path);
    on_disk(|disk| {
        if disk.find(path).is_some() || disk.is_directory(path) {
            return Err(ErrorKind::AlreadyExists.into());
        }
        require_directory(disk, path.parent().unwrap_or(path))?;
        disk.create_directory(path);
        Ok(())
    })
}

/// Creates a directory and its missing parents.
///
/// # Errors
/// If the path is a file.
pub async fn create_dir_all(path: impl AsRef<Path>) -> Result<()> {
    let path = &normalised(path);
    on_disk(|disk| {
        if disk.find(path).is_some() {
            return Err(ErrorKind::AlreadyExists.into());
        }
        disk.create_directory(path);
        Ok(())
    })
}

/// Removes a directory with everything in it.
///
/// # Errors
/// If it does not exist, or is a file.
pub async fn remove_dir_all(path: impl AsRef<Path>) -> Result<()> {
    let path = &normalised(path);
    on_disk(|disk| {
        require_directory(disk, path)?;
        disk.remove_directory(path);
        Ok(())
    })
}

fn require_directory(disk: &Disk, path: &Path) -> Result<()> {
    if disk.find(path).is_some() {
        Err(ErrorKind::NotADirectory.into())
    } else if disk.is_directory(path) {
        Ok(())
    } else {
        Err(not_found(path))
    }
}
