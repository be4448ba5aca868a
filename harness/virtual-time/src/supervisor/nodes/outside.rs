//! Notices the files that a node keeps where its disks cannot lose them.
//!
//! For example, a node appends to `/tmp/wal` and to `/tmp/debug.txt`, and is killed. After its restart, it reads
//! `/tmp/wal`. So that file is [read back](OutsideUse::ReadBack), and the node's durability rests on it.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use nix::libc;

use super::access::{Access, Action, named};
use crate::calls::Call;
use crate::nodes::OutsideUse;
use crate::supervisor::Supervisor;

/// The files that a node has changed outside its disks.
#[derive(Debug, Default)]
pub(super) struct OutsideFiles(BTreeMap<PathBuf, OutsideUse>);

impl OutsideFiles {
    pub(super) fn note_kill(&mut self) {
        for usage in self.0.values_mut().filter(|it| **it == OutsideUse::Written) {
            *usage = OutsideUse::Survived;
        }
    }

    pub(super) fn list(&self) -> Vec<(String, OutsideUse)> {
        let files = self
            .0
            .iter()
            .filter(|(path, usage)| **usage == OutsideUse::ReadBack || path.is_file());
        files
            .map(|(path, usage)| (path.display().to_string(), *usage))
            .collect()
    }
}

impl Supervisor {
    /// Returns the files of the caller's node, if that has a disk.
    fn outside_files(&mut self, call: &Call) -> Option<&mut OutsideFiles> {
        let index = self.nodes.index_of(self.host_of(call))?;
        let state = &mut self.nodes.nodes[index];
        state.disk.is_some().then_some(&mut state.outside)
    }

    /// Records a change of a file that no disk has.
    pub(super) fn note_change_outside(&mut self, call: &Call, access: &Access) {
        // A file that was mapped before the test can be changed during it.
        let counts = self.nodes.begun.is_some() || matches!(access.action, Action::Map);
        let Some(OutsideFiles(files)) = self.outside_files(call).filter(|_| counts) else {
            return;
        };

        let usage = files
            .entry(access.name.clone())
            .or_insert(OutsideUse::Written);
        let is_replaced = matches!(access.action, Action::Resize(0) | Action::Names { .. });
        if is_replaced && *usage == OutsideUse::Survived {
            *usage = OutsideUse::Written;
        }
    }

    /// Records that a call reads such a file after a kill, if it does.
    pub(super) fn note_reading_outside(&mut self, call: &Call) {
        let (libc::SYS_openat, [folder, path, flags, ..]) = (call.canonical, call.arguments) else {
            return;
        };
        let flags = flags as i32;
        if flags & libc::O_ACCMODE != libc::O_WRONLY
            && flags & libc::O_TRUNC == 0
            && let Some(OutsideFiles(files)) = self.outside_files(call)
            && !files.is_empty()
            && let Some(Ok(path)) = named(call, folder, path).map(fs::canonicalize)
            && let Some(usage @ OutsideUse::Survived) = files.get_mut(&path)
            && path.is_file()
        {
            *usage = OutsideUse::ReadBack;
        }
    }
}
