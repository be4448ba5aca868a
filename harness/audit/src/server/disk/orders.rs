//! Orders that change how a disk behaves. They are sent through the disk itself, because it may be served by another
//! process, outside the world in which its files are used.
//!
//! ```text
//! setxattr n1 user.disk {"Full":true}      no file can grow from now on
//! listxattr n1                             {"lost":0,"has_refused":true}
//! ```

use std::io;
use std::path::Path;
use std::time::Duration;

use rustix::fs::{XattrFlags, listxattr, setxattr};
use serde::{Deserialize, Serialize};
use tribunal_engine::nemesis::DiskLoss;

/// The attribute of the top folder that receives orders.
pub(super) const ORDER: &str = "user.disk";

/// The longest report, in bytes.
const REPORT_BYTES_MAX: usize = 256;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum DiskOrder {
    /// Everything that is written from now on is lost.
    PowerOff,
    /// Loses what was not synced when the power failed, or some of it, depending on the seed.
    PowerOn {
        loss: DiskLoss,
        seed: u64,
    },
    Full(bool),
    /// Each sync takes this much longer.
    Slow(Duration),
}

/// The effects of the orders.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct DiskReport {
    /// The number of writes that the last power failure undid.
    pub(super) lost: usize,
    /// True if a request failed because the disk was full.
    pub(crate) has_refused: bool,
}

impl DiskOrder {
    /// Sends the order to the disk at a folder.
    pub(super) fn tell(&self, folder: &Path) -> io::Result<()> {
        let text = serde_json::to_vec(self)?;
        Ok(setxattr(folder, ORDER, &text, XattrFlags::empty())?)
    }
}

impl DiskReport {
    /// Asks the disk at a folder for its report.
    pub(super) fn of(folder: &Path) -> io::Result<Self> {
        let mut text = [0; REPORT_BYTES_MAX];
        let length = listxattr(folder, &mut text[..])?;
        Ok(serde_json::from_slice(&text[..length.saturating_sub(1)])?)
    }

    /// Returns the report as the name of an attribute, which ends with a zero. (Linux asks for the values of its own
    /// attributes at each write, until it learns that there are none. It does not do that with names.)
    pub(super) fn as_name(&self) -> Vec<u8> {
        let mut name = serde_json::to_vec(self).unwrap_or_default();
        name.push(0);
        name
    }
}
