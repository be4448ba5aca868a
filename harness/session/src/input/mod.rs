//! Opens the files that a command reads, compressed or not.

pub mod allowance;
pub mod compression;

use std::fs::File;
use std::io::{self, BufRead};
use std::path::{Path, PathBuf};

use self::compression::{EXTENSIONS, decompressed};

/// Opens a file, or standard input for `-`, and decompresses it if necessary.
pub fn open(path: &Path) -> io::Result<Box<dyn BufRead + Send>> {
    if path.as_os_str() == "-" {
        decompressed(io::stdin())
    } else {
        decompressed(File::open(path)?)
    }
}

/// Removes the extension of a compressed file: `n1.log.gz` becomes `n1.log`.
pub fn plain_name(path: &Path) -> PathBuf {
    let extension = path.extension().unwrap_or_default();
    if EXTENSIONS
        .iter()
        .any(|it| extension.eq_ignore_ascii_case(it))
    {
        path.with_extension("")
    } else {
        path.to_owned()
    }
}

/// Returns a file if it exists, or else a compressed copy of it.
pub fn find(path: PathBuf) -> Option<PathBuf> {
    let compressed = EXTENSIONS.map(|extension| path.with_added_extension(extension));
    [path]
        .into_iter()
        .chain(compressed)
        .find(|file| file.is_file())
}
