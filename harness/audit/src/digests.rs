//! The digests of files, and of the names in folders.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use flate2::CrcWriter;
use tribunal_histories::Digest;

/// The last part of the path that stands for the names in a folder.
pub(crate) const LISTING: &str = "*";

/// The upper half of a digest whose lower half is a CRC-32. Every audit digests Tribunal's own executable, and processors
/// compute a CRC many times faster than other digests.
pub(crate) const CRC_TAG: u32 = u32::from_be_bytes(*b"crc1");

const BUFFER_BYTES: usize = 1 << 16;

/// A file's size and time of modification.
type Stamp = (u64, SystemTime);

/// The digests so far. A hundred runs of a server open the same files.
static CACHE: Mutex<BTreeMap<PathBuf, (Stamp, Digest)>> = Mutex::new(BTreeMap::new());

fn crc_digest(path: &Path) -> io::Result<Digest> {
    let mut file = BufReader::with_capacity(BUFFER_BYTES, File::open(path)?);
    let mut writer = CrcWriter::new(io::sink());
    io::copy(&mut file, &mut writer)?;
    Ok(tagged(writer.crc().sum()))
}

fn tagged(crc: u32) -> Digest {
    Digest(u64::from(CRC_TAG) << 32 | u64::from(crc))
}

/// Returns the digest of a file with this content.
pub(crate) fn digest_of_bytes(bytes: &[u8]) -> Digest {
    tagged(crc32fast::hash(bytes))
}

fn listing_digest(folder: &Path) -> io::Result<Digest> {
    let names = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name()));
    let names = names.collect::<io::Result<BTreeSet<_>>>()?;
    let add = |digest: Digest, name: OsString| digest.then(&*name.to_string_lossy());
    Ok(names.into_iter().fold(Digest::default(), add))
}

fn digest(path: &Path) -> io::Result<Digest> {
    let folder = path.parent().filter(|_| path.ends_with(LISTING));
    let metadata = fs::metadata(folder.unwrap_or(path))?;
    let stamp = (metadata.len(), metadata.modified()?);

    let cache = || CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(&(cached, digest)) = cache().get(path)
        && cached == stamp
    {
        return Ok(digest);
    }

    let digest = folder.map_or_else(|| crc_digest(path), listing_digest)?;
    cache().insert(path.to_owned(), (stamp, digest));
    Ok(digest)
}

/// Returns the digest of a file, if it can be read.
pub fn digest_of(path: &Path) -> Option<Digest> {
    digest(path).ok()
}
