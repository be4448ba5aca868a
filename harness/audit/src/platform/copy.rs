//! Copies a folder up to a limit, without the zeros with which servers preallocate their logs.

use std::fs::{self, File};
use std::io::{self, IoSliceMut};
use std::os::unix::fs::FileExt;
use std::path::Path;

use rustix::fs::{SeekFrom, seek};
use rustix::io::{Errno, ReadWriteFlags, preadv2};

const BLOCK_BYTES: usize = 32 << 10;

static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

/// Copies the ordinary files below a folder. Each name, and each block that is not all zeros, takes the size of a block
/// from `bytes_left`.
///
/// # Errors
///
/// With [`io::ErrorKind::QuotaExceeded`] if `bytes_left` is used up.
pub(crate) fn copy_folder(from: &Path, to: &Path, bytes_left: &mut usize) -> io::Result<()> {
    let entries = fs::read_dir(from)?;
    fs::create_dir_all(to)?;

    for entry in entries {
        spend_block(bytes_left)?;
        let entry = entry?;
        let kind = entry.file_type()?;
        let target = to.join(entry.file_name());
        if kind.is_dir() {
            copy_folder(&entry.path(), &target, bytes_left)?;
        } else if kind.is_file() {
            copy_file(
                &File::open(entry.path())?,
                &File::create(target)?,
                bytes_left,
            )?;
        }
    }
    Ok(())
}

/// Copies a file. Restoring a snapshot of a world moves the holes of its files, and must not change the run. So the
/// writes depend only on the content, and holes are skipped with the two calls that virtual time does not record.
fn copy_file(from: &File, to: &File, bytes_left: &mut usize) -> io::Result<()> {
    let mut block = vec![0; BLOCK_BYTES];
    let mut offset = 0;
    loop {
        offset = match seek(from, SeekFrom::Data(offset)) {
            Err(Errno::NXIO) => return to.set_len(from.metadata()?.len()),
            data => data?,
        };
        offset -= offset % BLOCK_BYTES as u64;

        let buffers = &mut [IoSliceMut::new(&mut block)];
        let count = preadv2(from, buffers, offset, ReadWriteFlags::empty())?;
        if block[..count] != ZEROS[..count] {
            spend_block(bytes_left)?;
            to.write_all_at(&block[..count], offset)?;
        }
        offset += BLOCK_BYTES as u64;
    }
}

fn spend_block(bytes_left: &mut usize) -> io::Result<()> {
    *bytes_left = bytes_left
        .checked_sub(BLOCK_BYTES)
        .ok_or(io::ErrorKind::QuotaExceeded)?;
    Ok(())
}
