//! Notices in real time the files that a node keeps outside its disk.
//!
//! For example, a node has `/var/tmp/wal` open for writing when it is killed. If the file's access time has changed by
//! the end of the run, the node has read it again. A file that was closed at each kill goes unnoticed.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use procfs::process::{FDPermissions, FDTarget, Process};
use tribunal_virtual_time::nodes::OutsideUse;

/// Files with their access times at the first kill that found them.
#[derive(Debug, Default)]
pub(crate) struct OpenFiles(BTreeMap<PathBuf, SystemTime>);

fn accessed(path: &Path) -> Option<SystemTime> {
    fs::metadata(path)
        .ok()
        .filter(|it| it.is_file())?
        .accessed()
        .ok()
}

impl OpenFiles {
    /// Records the files outside a folder that a process can write, apart from its output.
    pub(crate) fn scan(&mut self, process: i32, folder: &Path) {
        let descriptors = Process::new(process).and_then(|process| process.fd());
        for descriptor in descriptors.into_iter().flatten().flatten() {
            if descriptor.fd > 2
                && descriptor.mode().contains(FDPermissions::WRITE)
                && let FDTarget::Path(path) = descriptor.target
                && !path.starts_with(folder)
                && let Some(time) = accessed(&path)
            {
                self.0.entry(path).or_insert(time);
            }
        }
    }

    pub(crate) fn list(&self) -> Vec<(String, OutsideUse)> {
        let files = self.0.iter().map(|(path, time)| {
            let usage = if accessed(path) > Some(*time) {
                OutsideUse::ReadBack
            } else {
                OutsideUse::Survived
            };
            (path.display().to_string(), usage)
        });
        files.collect()
    }
}
