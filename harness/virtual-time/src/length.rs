//! Reads the length of a file without a stop. A test program does that for each log at each poll.
//!
//! The supervisor stops a `statx` twice, to replace times and devices. A length is the same in every run, so the filter lets
//! through a `statx` with a mask that no other program uses.

use std::path::Path;

/// `STATX_SIZE`, and an unassigned bit, which Linux ignores.
#[cfg(has_worlds)]
pub(crate) const LENGTH_ONLY: u32 = 0x2000_0200;

/// Returns the length of a file, or 0 if it cannot be found. Also works outside a world.
#[must_use]
pub fn file_length(path: &Path) -> u64 {
    #[cfg(has_worlds)]
    {
        use rustix::fs::{AtFlags, CWD, StatxFlags, statx};

        let mask = StatxFlags::from_bits_retain(LENGTH_ONLY);
        match statx(CWD, path, AtFlags::empty(), mask) {
            Ok(status) => return status.stx_size,
            Err(rustix::io::Errno::NOENT) => return 0,
            Err(_) => {}
        }
    }
    path.metadata().map_or(0, |file| file.len())
}
