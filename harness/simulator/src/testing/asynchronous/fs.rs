//! Files of simulated nodes, in place of `tokio::fs`. A power failure loses what was not synced, and disks can be slow
//! or full.
//!
//! madsim's `tokio::fs` uses the files of your machine, so a service must switch to this module when it is simulated:
//!
//! ```
//! #[cfg(not(madsim))]
//! use tokio::fs;
//! #[cfg(madsim)]
//! use tribunal_simulator::asynchronous::fs;
//! ```
//!
//! The disk model is that of audits. Syncing a file makes its content and its creation durable. A rename or a removal is
//! durable once the directory is synced: `File::open("data").await?.sync_all().await?`.
//!
//! As in tokio, [`File`] writes in the background. Until it is flushed, other handles may not see the last write, a
//! crash may lose it, and its error is not reported, not even by `sync_all`.
//!
//! A node starts with an empty disk. A top-level directory such as `data` is created with the first file in it, like a
//! volume that is mounted for the service. Deeper directories must be created. There are no symbolic links, permissions
//! or timestamps.

mod directory;
mod disk;
mod file;
#[cfg(test)]
mod tests;

use std::io::{Error, ErrorKind, Result};
use std::path::Path;

pub use directory::{
    DirEntry, FileType, Metadata, ReadDir, canonicalize, create_dir, create_dir_all, metadata,
    read_dir, remove_dir, remove_dir_all, symlink_metadata,
};
use disk::blocking;
pub(super) use disk::{Disk, Disks};
pub use file::{File, OpenOptions};

/// Reads a whole file.
///
/// # Errors
/// If the file does not exist.
pub async fn read(path: impl AsRef<Path>) -> Result<Vec<u8>> {
    let path = path.as_ref();
    blocking(|disk| Ok(disk.files.content(disk.file(path)?).to_owned())).await
}

/// Reads a whole file as text.
///
/// # Errors
/// If the file does not exist, or is not UTF-8.
pub async fn read_to_string(path: impl AsRef<Path>) -> Result<String> {
    let bytes = read(path).await?;
    String::from_utf8(bytes).map_err(|error| Error::new(ErrorKind::InvalidData, error))
}

/// Writes a whole file without syncing it.
///
/// # Errors
/// If its directory does not exist, or the disk is full.
pub async fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> Result<()> {
    let (path, contents) = (path.as_ref(), contents.as_ref());
    blocking(|disk| disk.replace(path, contents)).await
}

/// Copies a file without syncing the copy, and returns its length.
///
/// # Errors
/// If the file does not exist, or the disk is full.
pub async fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<u64> {
    let (from, to) = (from.as_ref(), to.as_ref());
    blocking(|disk| {
        let bytes = disk.files.content(disk.file(from)?).to_owned();
        disk.replace(to, &bytes)?;
        Ok(bytes.len() as u64)
    })
    .await
}

/// Renames a file or directory, replacing the target.
///
/// # Errors
/// If it does not exist, or the target cannot be replaced.
pub async fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<()> {
    let (from, to) = (from.as_ref(), to.as_ref());
    blocking(|disk| {
        disk.find(from)?;
        disk.mount(to);
        disk.files.rename(from, to)
    })
    .await
}

/// Gives a file a second name.
///
/// # Errors
/// If the file does not exist, or the name is taken.
pub async fn hard_link(original: impl AsRef<Path>, link: impl AsRef<Path>) -> Result<()> {
    let (original, link) = (original.as_ref(), link.as_ref());
    blocking(|disk| disk.files.link(original, link)).await
}

/// Removes a file.
///
/// # Errors
/// If the file does not exist.
pub async fn remove_file(path: impl AsRef<Path>) -> Result<()> {
    let path = path.as_ref();
    blocking(|disk| {
        disk.file(path)?;
        disk.files.remove(path)
    })
    .await
}

/// Returns whether a file or directory exists.
///
/// # Errors
/// Never.
pub async fn try_exists(path: impl AsRef<Path>) -> Result<bool> {
    let path = path.as_ref();
    blocking(|disk| Ok(disk.find(path).is_ok())).await
}
