//! Files of simulated nodes, in the place of `tokio::fs`: a power failure loses what was not synced, and disks can be
//! slow or full.
//!
//! madsim has files of its own, which lose nothing, and its `tokio::fs` has those of your machine. So a service uses
//! this where it is simulated:
//!
//! ```
//! #[cfg(not(madsim))]
//! use tokio::fs;
//! #[cfg(madsim)]
//! use tribunal_simulator::asynchronous::fs;
//! ```
//!
//! A file's own sync makes its content durable, and the name that it was created under. What is renamed or removed is
//! durable when its directory is synced: `File::open("data").await?.sync_all().await?`. Directories are durable at
//! once, and also exist wherever a file's path has one.

mod directory;

use std::io::{Error, ErrorKind, Result, SeekFrom};
use std::path::{Component, Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use madsim::plugin::{Simulator, node, simulator};
use madsim::rand::GlobalRng;
use madsim::task::NodeId;
use madsim::time::TimeHandle;
use real_tokio::io::{AsyncRead, AsyncSeek, AsyncWrite, ReadBuf};

pub use directory::{
    DirEntry, Metadata, ReadDir, create_dir, create_dir_all, metadata, read_dir, remove_dir_all,
};
use tribunal_histories::SortedMap;

use super::disk::{Disk, Inode};

/// The time that a sync takes.
const SYNC: Duration = Duration::from_millis(1);

/// The disks of all hosts.
#[derive(Debug, Default)]
pub(super) struct Disks(Mutex<SortedMap<NodeId, Disk>>);

impl Simulator for Disks {
    fn new(_: &GlobalRng, _: &TimeHandle, _: &madsim::Config) -> Self {
        Self::default()
    }
}

impl Disks {
    fn all(&self) -> MutexGuard<'_, SortedMap<NodeId, Disk>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Does something with the disk of a host.
    pub(super) fn of<T>(&self, host: NodeId, work: impl FnOnce(&mut Disk) -> T) -> T {
        work(self.all().entry(host).or_default())
    }
}

/// Does something with the disk of the host that runs.
fn on_disk<T>(work: impl FnOnce(&mut Disk) -> T) -> T {
    let disks: Arc<Disks> = simulator();
    disks.of(node(), work)
}

/// Returns a path without `.`, so that a file has one name.
fn normalised(path: impl AsRef<Path>) -> PathBuf {
    path.as_ref()
        .components()
        .filter(|part| *part != Component::CurDir)
        .collect()
}

fn not_found(path: &Path) -> Error {
    Error::new(
        ErrorKind::NotFound,
        format!("{} does not exist", path.display()),
    )
}

/// Fails if the disk is full.
fn with_space(disk: &Disk) -> Result<()> {
    if disk.is_full {
        Err(Error::new(
            ErrorKind::StorageFull,
            "no space left on device",
        ))
    } else {
        Ok(())
    }
}

/// Reads a whole file.
///
/// # Errors
/// If the file does not exist.
pub async fn read(path: impl AsRef<Path>) -> Result<Vec<u8>> {
    let path = &normalised(path);
    on_disk(|disk| {
        let inode = disk.find(path).ok_or_else(|| not_found(path))?;
        Ok(disk.content(inode).to_owned())
    })
}

/// Reads a whole file as text.
///
/// # Errors
/// If the file does not exist, or is not UTF-8.
pub async fn read_to_string(path: impl AsRef<Path>) -> Result<String> {
    let bytes = read(path).await?;
    String::from_utf8(bytes).map_err(|error| Error::new(ErrorKind::InvalidData, error))
}

/// Writes a whole file, and does not sync it.
///
/// # Errors
/// If the disk is full.
pub async fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> Result<()> {
    let file = File::create(path).await?;
    on_disk(|disk| {
        with_space(disk)?;
        disk.write(file.inode()?, 0, contents.as_ref());
        Ok(())
    })
}

/// Renames a file, and replaces what had the name.
///
/// # Errors
/// If the file does not exist.
pub async fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<()> {
    let (from, to) = (&normalised(from), &normalised(to));
    on_disk(|disk| {
        disk.find(from).ok_or_else(|| not_found(from))?;
        disk.rename(from, to);
        Ok(())
    })
}

/// Removes a file.
///
/// # Errors
/// If the file does not exist.
pub async fn remove_file(path: impl AsRef<Path>) -> Result<()> {
    let path = &normalised(path);
    on_disk(|disk| {
        disk.find(path).ok_or_else(|| not_found(path))?;
        disk.remove(path);
        Ok(())
    })
}

/// Returns whether there is a file or directory of that name.
///
/// # Errors
/// Never.
pub async fn try_exists(path: impl AsRef<Path>) -> Result<bool> {
    let path = &normalised(path);
    Ok(on_disk(|disk| {
        disk.find(path).is_some() || disk.is_directory(path)
    }))
}

/// Copies a file without syncing the copy, and returns its length.
///
/// # Errors
/// If the file does not exist, or the disk is full.
pub async fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<u64> {
    let bytes = read(from).await?;
    write(to, &bytes).await?;
    Ok(bytes.len() as u64)
}

/// The way in which a file is opened.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "tokio has these options")]
pub struct OpenOptions {
    read: bool,
    write: bool,
    append: bool,
    truncate: bool,
    create: bool,
    create_new: bool,
}

macro_rules! options {
    ($($name:ident: $about:literal)*) => {
        $(
            #[doc = $about]
            pub fn $name(&mut self, $name: bool) -> &mut Self {
                self.$name = $name;
                self
            }
        )*
    };
}

impl OpenOptions {
    /// Allows nothing yet.
    pub fn new() -> Self {
        Self::default()
    }

    options! {
        read: "Allows reading."
        write: "Allows writing."
        append: "Appends every write to the end."
        truncate: "Empties the file."
        create: "Creates the file if there is none."
        create_new: "Creates the file, and fails if there is one."
    }

    /// Opens a file.
    ///
    /// # Errors
    /// If the file does not exist, or exists although `create_new` is set.
    pub async fn open(&self, path: impl AsRef<Path>) -> Result<File> {
        let path = &normalised(path);
        let writes = self.write || self.append;
        on_disk(|disk| {
            let known = disk.find(path);
            let inode = match known {
                Some(_) if self.create_new => return Err(ErrorKind::AlreadyExists.into()),
                Some(inode) => inode,
                None if writes && (self.create || self.create_new) => disk.create(path),
                None if disk.is_directory(path) => return Ok(File::directory(path)),
                None => return Err(not_found(path)),
            };
            if self.truncate && known.is_some() {
                disk.set_length(inode, 0);
            }
            Ok(File {
                what: Opened::File(inode),
                at: 0,
                reads: self.read,
                writes,
                appends: self.append,
            })
        })
    }
}

/// An open file, or a directory that is open to be synced. What is written is seen at once, and durable when it is
/// synced.
#[derive(Debug)]
pub struct File {
    what: Opened,
    at: usize,
    reads: bool,
    writes: bool,
    appends: bool,
}

#[derive(Debug)]
enum Opened {
    File(Inode),
    Directory(PathBuf),
}

impl File {
    fn directory(path: &Path) -> Self {
        Self {
            what: Opened::Directory(path.to_owned()),
            at: 0,
            reads: false,
            writes: false,
            appends: false,
        }
    }

    /// Opens a file to read it, or a directory to sync it.
    ///
    /// # Errors
    /// If the file does not exist.
    pub async fn open(path: impl AsRef<Path>) -> Result<Self> {
        OpenOptions::new().read(true).open(path).await
    }

    /// Creates a file, or empties the one that there is, to write it.
    ///
    /// # Errors
    /// Never.
    pub async fn create(path: impl AsRef<Path>) -> Result<Self> {
        let mut options = OpenOptions::new();
        options
            .write(true)
            .create(true)
            .truncate(true)
            .open(path)
            .await
    }

    /// Returns options for opening a file.
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// Returns the type and the length of the file.
    ///
    /// # Errors
    /// Never.
    pub async fn metadata(&self) -> Result<Metadata> {
        Ok(on_disk(|disk| Metadata::of(disk, self.inode().ok())))
    }

    fn inode(&self) -> Result<Inode> {
        match self.what {
            Opened::File(inode) => Ok(inode),
            Opened::Directory(_) => Err(ErrorKind::IsADirectory.into()),
        }
    }

    /// Makes everything durable that was written to the file before this call, through any handle.
    ///
    /// # Errors
    /// Never.
    pub async fn sync_all(&self) -> Result<()> {
        let (delay, last) = on_disk(|disk| (Duration::from_micros(disk.delay_us), disk.sequence()));
        madsim::time::sleep(SYNC + delay).await;
        on_disk(|disk| match &self.what {
            Opened::File(inode) => disk.sync(*inode, last),
            Opened::Directory(path) => disk.sync_directory(path, last),
        });
        Ok(())
    }

    /// Does the same as [`sync_all`](Self::sync_all).
    ///
    /// # Errors
    /// Never.
    pub async fn sync_data(&self) -> Result<()> {
        self.sync_all().await
    }

    /// Truncates the file, or extends it with zeros.
    ///
    /// # Errors
    /// If it is a directory.
    pub async fn set_len(&self, length: u64) -> Result<()> {
        let inode = self.inode()?;
        on_disk(|disk| disk.set_length(inode, length as usize));
        Ok(())
    }
}

impl AsyncRead for File {
    fn poll_read(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<()>> {
        let inode = self.inode()?;
        if !self.reads {
            return Poll::Ready(Err(ErrorKind::PermissionDenied.into()));
        }
        let at = self.at;
        self.at += on_disk(|disk| {
            let rest = disk.content(inode).get(at..).unwrap_or_default();
            let rest = &rest[..rest.len().min(buffer.remaining())];
            buffer.put_slice(rest);
            rest.len()
        });
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for File {
    fn poll_write(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<Result<usize>> {
        let inode = self.inode()?;
        if !self.writes {
            return Poll::Ready(Err(ErrorKind::PermissionDenied.into()));
        }
        let (at, appends) = (self.at, self.appends);
        let at = on_disk(|disk| {
            with_space(disk)?;
            let at = if appends {
                disk.content(inode).len()
            } else {
                at
            };
            disk.write(inode, at, bytes);
            Ok::<_, Error>(at)
        })?;
        self.at = at + bytes.len();
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl AsyncSeek for File {
    fn start_seek(mut self: Pin<&mut Self>, position: SeekFrom) -> Result<()> {
        let inode = self.inode()?;
        let length = on_disk(|disk| disk.content(inode).len() as i64);
        let at = match position {
            SeekFrom::Start(at) => at as i64,
            SeekFrom::End(by) => length + by,
            SeekFrom::Current(by) => self.at as i64 + by,
        };
        self.at = usize::try_from(at).map_err(|_| Error::from(ErrorKind::InvalidInput))?;
        Ok(())
    }

    fn poll_complete(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<u64>> {
        Poll::Ready(Ok(self.at as u64))
    }
}
