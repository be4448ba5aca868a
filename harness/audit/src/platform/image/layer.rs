//! Applies a layer of an image to a folder.
//!
//! For example, a layer has `etc/.wh.motd` and `var/run/db.pid`. The first removes `etc/motd` of an earlier layer. The
//! second is written to `run/db.pid`, because `var/run` is a link to `/run`, and links are followed as in a container.
//!
//! Nothing is written outside the folder: every path is built from folders that were found or created in it, and files
//! are created only where there is nothing. Owners, devices, attributes and set-user-id bits are left out.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use rustix::fs::{CWD, FileType, Mode, mknodat};
use tar::{Archive, Entry, EntryType};
use tribunal_engine::util::quantity::{grouped, size};
use tribunal_session::input::compression::{Stream, decompressed};
use tribunal_virtual_time::containers::resolve;

use super::BYTES_MAX;
use crate::output::shown;

const WHITEOUT: &[u8] = b".wh.";
const OPAQUE: &[u8] = b".wh..wh..opq";

/// The zeros that are read after a layer, because some tools end it with the last byte of its last file.
const PADDING: u64 = 1024;

const ENTRIES_MAX: u64 = 2_000_000;

/// A layer may grow to this many times its compressed size, or to the part of the image's limit that follows.
const GROWTH_MAX: u64 = 200;
const SMALL_PART: u64 = 32;

/// The limits of one image, and what its layers have used of them.
pub(super) struct Budget {
    bytes_max: u64,
    bytes: u64,
    entries: u64,
}

impl Budget {
    pub(super) fn new(bytes_max: u64) -> Self {
        Self {
            bytes_max,
            bytes: 0,
            entries: 0,
        }
    }

    /// Returns the content of a stream of this length. Reading it fails if it is too large.
    pub(super) fn limited(&self, stream: Stream, length: u64) -> io::Result<Limited> {
        let left = self.bytes_max.saturating_sub(self.bytes);
        let plausible = length
            .saturating_mul(GROWTH_MAX)
            .max(self.bytes_max / SMALL_PART);
        let advice = format!(
            "if that is intended, raise `--max-image-size` (default: {})",
            size(BYTES_MAX)
        );
        let excess = if plausible < left {
            let (length, plausible) = (grouped(length), size(plausible));
            format!(
                "too large: {length} compressed bytes unpack to more than {plausible}; {advice}"
            )
        } else {
            let most = size(self.bytes_max);
            format!("too large: the image unpacks to more than {most}; {advice}")
        };

        Ok(Limited {
            stream: decompressed(stream)?,
            hash: hmac_sha256::Hash::new(),
            count: 0,
            most: plausible.min(left),
            excess,
        })
    }
}

/// Counts and hashes the bytes of a stream.
pub(super) struct Limited {
    stream: Stream,
    hash: hmac_sha256::Hash,
    count: u64,
    most: u64,
    /// The error if there are more bytes.
    excess: String,
}

impl Read for Limited {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.stream.read(buffer)?;
        self.hash.update(&buffer[..count]);
        self.count += count as u64;
        if self.count > self.most {
            return Err(io::Error::other(self.excess.clone()));
        }
        Ok(count)
    }
}

pub(super) fn hex(hash: [u8; 32]) -> String {
    hash.map(|byte| format!("{byte:02x}")).concat()
}

/// Applies a layer with this compressed length. Returns the SHA-256 of its content.
pub(super) fn apply(
    root: &Path,
    stream: Stream,
    length: u64,
    budget: &mut Budget,
) -> io::Result<String> {
    let content = budget.limited(stream, length)?;
    let (mut left, excess) = (content.most, content.excess.clone());
    let mut archive = Archive::new(content.chain(io::repeat(0).take(PADDING)));
    let mut end = 0;
    let mut layer = Layer {
        root,
        written: BTreeSet::new(),
    };

    for entry in archive.entries()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        let name = shown(&path.to_string_lossy());
        let at = |error: io::Error| io::Error::other(format!("`{name}`: {error}"));

        // The header has the size, so nothing needs to be written to refuse it.
        left = left
            .checked_sub(entry.size())
            .ok_or_else(|| at(refused(&excess)))?;
        budget.bytes += entry.size();
        budget.entries += 1;
        if budget.entries > ENTRIES_MAX {
            return Err(refused(
                "too large: the image has more than two million files",
            ));
        }
        layer.add(&path, &mut entry).map_err(at)?;
        end = entry.raw_file_position() + entry.header().entry_size()?;
    }

    let (mut rest, _) = archive.into_inner().into_inner();
    if rest.count < end {
        return Err(refused("it ends in the middle of a file"));
    }
    io::copy(&mut rest, &mut io::sink())?;
    Ok(hex(rest.hash.finalize()))
}

fn refused(why: &str) -> io::Error {
    io::Error::other(why.to_owned())
}

/// Returns a name in an archive as a path below its root: `/nix/./store` is `nix/store`.
pub(super) fn inside(path: &Path) -> io::Result<PathBuf> {
    let mut inside = PathBuf::new();
    for part in path.components() {
        match part {
            Component::Normal(name) => inside.push(name),
            Component::ParentDir if !inside.pop() => {
                return Err(refused("a path with `..` leads outside the image"));
            }
            _ => {}
        }
    }
    Ok(inside)
}

struct Layer<'a> {
    root: &'a Path,
    /// The files and folders of this layer. Its whiteouts hide only those of earlier layers.
    written: BTreeSet<PathBuf>,
}

impl Layer<'_> {
    fn add(&mut self, path: &Path, entry: &mut Entry<'_, impl Read>) -> io::Result<()> {
        let kind = entry.header().entry_type();
        if kind.is_pax_global_extensions() {
            return Ok(());
        }
        let path = inside(path)?;
        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
            return Ok(());
        };

        let folder = self.folder(parent)?;
        if name.as_bytes() == OPAQUE {
            return self.hide_content(&folder);
        }
        if let Some(hidden) = name.as_bytes().strip_prefix(WHITEOUT) {
            if matches!(hidden, b"" | b"." | b"..") {
                return Err(refused("this whiteout could lead outside the image"));
            }
            return self.hide(&folder.join(std::ffi::OsStr::from_bytes(hidden)));
        }

        let target = folder.join(name);
        let stays = kind.is_dir() && fs::symlink_metadata(&target).is_ok_and(|it| it.is_dir());
        if !stays {
            remove(&target)?;
            self.create(&target, entry)?;
        }
        // One user stands for all, and must be able to do what root could.
        let mode = entry.header().mode().unwrap_or(0o644) & 0o1777;
        if kind.is_dir() {
            fs::set_permissions(&target, Permissions::from_mode(mode | 0o700))?;
        }
        self.written.insert(target);
        Ok(())
    }

    /// Creates a file, a folder or a link at a path at which there is nothing.
    fn create(&self, target: &Path, entry: &mut Entry<'_, impl Read>) -> io::Result<()> {
        let link = entry.link_name()?.unwrap_or_default().into_owned();
        let leads_outside = || {
            let link = shown(&link.to_string_lossy());
            refused(&format!("its link to `{link}` leads outside the image"))
        };
        let mode = entry.header().mode().unwrap_or(0o644) & 0o777 | 0o600;

        match entry.header().entry_type() {
            EntryType::Directory => fs::create_dir(target),

            EntryType::Symlink => symlink(&link, target),
            EntryType::Link => {
                let other = inside(&link).map_err(|_| leads_outside())?;
                let folder = resolve(self.root, other.parent().unwrap_or(&other))?;
                let other = folder.join(other.file_name().unwrap_or_default());
                fs::symlink_metadata(&other).map_err(|_| leads_outside())?;
                fs::hard_link(other, target)
            }
            EntryType::Fifo => Ok(mknodat(CWD, target, FileType::Fifo, Mode::from(mode), 0)?),
            // A container gets its own devices.
            EntryType::Char | EntryType::Block => Ok(()),
            _ => {
                let mut file = File::create_new(target)?;
                if io::copy(entry, &mut file)? != entry.size() {
                    return Err(refused("the layer ends in the middle of this file"));
                }
                // Python compares the time of a module with the one in its compiled form.
                let seconds = entry.header().mtime().unwrap_or(0).min(u32::MAX.into());
                file.set_modified(UNIX_EPOCH + Duration::from_secs(seconds))?;
                file.set_permissions(Permissions::from_mode(mode))
            }
        }
    }

    /// Returns the real folder for a path of the image, and creates what is missing of it.
    fn folder(&mut self, path: &Path) -> io::Result<PathBuf> {
        let (mut folder, mut passed) = (self.root.to_owned(), PathBuf::new());
        for name in path {
            folder.push(name);
            passed.push(name);
            match fs::symlink_metadata(&folder) {
                Err(_) => fs::create_dir(&folder)?,
                Ok(found) if found.is_symlink() => {
                    folder = resolve(self.root, &passed)?;
                    fs::create_dir_all(&folder)?;
                    let above = folder.ancestors().take_while(|it| *it != self.root);
                    self.written.extend(above.map(Path::to_owned));
                }
                Ok(_) => {}
            }
            if !self.written.contains(&folder) {
                self.written.insert(folder.clone());
            }
        }
        Ok(folder)
    }

    /// Removes what earlier layers have at a path.
    fn hide(&self, path: &Path) -> io::Result<()> {
        if !self.written.contains(path) {
            remove(path)
        } else if fs::symlink_metadata(path).is_ok_and(|it| it.is_dir()) {
            self.hide_content(path)
        } else {
            Ok(())
        }
    }

    fn hide_content(&self, folder: &Path) -> io::Result<()> {
        fs::read_dir(folder)?.try_for_each(|entry| self.hide(&entry?.path()))
    }
}

/// Removes whatever is at a path. Follows no link there.
fn remove(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(found) if found.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}

/// Gives all folders the same time, so that an image is the same whenever it is unpacked.
pub(super) fn settle_times(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            settle_times(&entry.path())?;
        }
    }
    File::open(folder)?.set_modified(UNIX_EPOCH + Duration::from_secs(1))
}
