//! Outside Linux, nodes have no disks.

use std::io;

use tribunal_virtual_time::nodes::{Disk, DiskFolder};

/// Only worlds call this, and they refuse to start here.
pub(crate) fn open_disk(_: &DiskFolder) -> io::Result<Box<dyn Disk>> {
    Err(io::ErrorKind::Unsupported.into())
}
