//! Makes `cpuid` trap on processors that cannot forbid it, so that it can hide `rdrand`.
//!
//! For example, the loader maps the code of libstdc++. Before its `mmap` returns, each `cpuid` in there is replaced by an
//! instruction that faults. `std::random_device` then finds no `rdrand`, and asks the kernel.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};

use super::maps::MapsLine;
use super::{Supervisor, start, system};
use crate::Gap;
use crate::arch::{Sites, feature_queries};
use crate::calls::Call;

/// The files that were searched, by inode, size and time of modification. Devices change in a snapshot.
#[derive(Debug)]
pub(super) struct CodeFiles(BTreeMap<(u64, u64, i64, i64), Sites>);

impl CodeFiles {
    /// Returns `None` if no code has to be changed on this processor.
    pub(super) fn new() -> Option<Self> {
        feature_queries::need_patches().then(|| Self(BTreeMap::new()))
    }
}

impl Supervisor {
    /// Changes the code of a program that has just started, and that of its loader.
    pub(super) fn patch_program(&mut self, id: i32, maps: &str) {
        // The watching program is large, starts often, and draws no random numbers.
        let watcher = fs::read_link(format!("/proc/{}/exe", self.first))
            .ok()
            .filter(|_| self.first_watches);
        for line in maps.lines().filter_map(MapsLine::parse) {
            if line.access == "r-xp"
                && line.name.starts_with('/')
                && watcher.as_deref() != Some(line.name.as_ref())
            {
                // A program without a name, or that may only be executed, stays as it is.
                let _ = self.patch_code(id, line.name, line.range, line.offset);
            }
        }
    }

    /// Changes the code that an `mmap` has put at an address.
    pub(super) fn patch_library(&mut self, call: &Call, address: u64) {
        let [_, length, _, _, descriptor, offset] = call.arguments;
        let path = format!("/proc/{}/fd/{}", call.thread, descriptor as i32);
        // This fails for a device, which has no code.
        let _ = self.patch_code(call.thread, &path, address..address + length, offset);
    }

    fn patch_code(
        &mut self,
        id: i32,
        path: &str,
        mapped: Range<u64>,
        offset: u64,
    ) -> io::Result<()> {
        let Some(CodeFiles(known)) = &mut self.code_files else {
            return Ok(());
        };
        let status = fs::metadata(path)?;
        let key = (
            status.ino(),
            status.len(),
            status.mtime(),
            status.mtime_nsec(),
        );
        let sites = match known.get(&key) {
            Some(sites) => sites,
            None => {
                let sites = system::with_mapped(&File::open(path)?, feature_queries::find)?;
                known.entry(key).or_insert(sites.unwrap_or_default())
            }
        };
        if sites.may_leak {
            let program = start::program(id);
            self.refused
                .insert(format!("{program}: rdrand: not hidden\n"));
            self.gaps.insert(Gap::Rdrand(program));
        }
        if sites.offsets.is_empty() {
            return Ok(());
        }

        let memory = File::options()
            .write(true)
            .open(format!("/proc/{id}/mem"))?;
        sites
            .offsets
            .iter()
            .filter_map(|at| Some(mapped.start + at.checked_sub(offset)?))
            .filter(|address| mapped.contains(address))
            .try_for_each(|address| memory.write_all_at(feature_queries::TRAP, address))
    }
}
