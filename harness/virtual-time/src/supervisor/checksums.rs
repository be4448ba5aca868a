//! Finds the first call in which a replay differs. A run stores two bytes of its digest after each call, and the replay
//! compares its own with them.

use std::fs;
use std::io;
use std::path::Path;
use std::time::Duration;

use nix::libc;

use super::{Supervisor, start};
use crate::calls::Call;
use crate::{Difference, FIRST_DIFFERENCE, FOLDER, World};

#[derive(Debug)]
pub(super) struct Checksums {
    own: Vec<u8>,
    /// Those of the earlier run, until a difference was found.
    expected: Option<Vec<u8>>,
    difference: Option<Difference>,
}

impl Checksums {
    pub(super) fn new(world: &World) -> Self {
        Self {
            own: Vec::new(),
            expected: world.expected.clone(),
            difference: None,
        }
    }

    pub(super) fn has_differed(&self) -> bool {
        self.difference.is_some()
    }

    pub(super) fn write(&self, world: &World) -> io::Result<()> {
        let folder = Path::new(FOLDER);
        if let Some(difference) = &self.difference {
            fs::write(
                folder.join(FIRST_DIFFERENCE),
                serde_json::to_vec(difference)?,
            )?;
        }
        let Some(path) = world.checksums.as_ref().map(|name| folder.join(name)) else {
            return Ok(());
        };
        fs::create_dir_all(path.parent().unwrap_or(folder))?;
        fs::write(path, &self.own)
    }
}

fn path_in(call: &Call) -> Option<String> {
    let (libc::SYS_openat | libc::SYS_newfstatat | libc::SYS_statx | libc::SYS_readlinkat) =
        call.canonical
    else {
        return None;
    };
    let [_folder, path, ..] = call.arguments;
    let path = call.pointer(path).read_string().ok()?;
    String::from_utf8(path).ok().filter(|path| !path.is_empty())
}

impl Supervisor {
    /// Stores the checksum after a call that is in the digest, and compares it.
    pub(super) fn add_checksum(&mut self, call: &Call) {
        let (checksum, checksums) = ((self.digest.0 as u16).to_le_bytes(), &mut self.checksums);
        let at = checksums.own.len();
        checksums.own.extend_from_slice(&checksum);
        if checksums
            .expected
            .take_if(|expected| expected.get(at..at + 2) != Some(&checksum))
            .is_some()
        {
            checksums.difference = Some(Difference {
                call: call.name(),
                path: path_in(call),
                time: Duration::from_nanos(self.kernel.now),
                process: call.process,
                program: start::program(call.process),
                host: self
                    .processes
                    .get(&call.process)
                    .map_or(0, |process| process.host),
            });
        }
    }
}
