//! Outside Linux, nodes have no disks.

use std::io;
use std::path::Path;

use tribunal_virtual_time::nodes::Disk;

/// Only worlds call this, and they refuse to start here.
pub(crate) fn open_disk(_: &Path) -> io::Result<Box<dyn Disk>> {
    Err(io::ErrorKind::Unsupported.into())
}
