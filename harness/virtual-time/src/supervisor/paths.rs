//! Remembers the paths of open files.
//!
//! For example, a server appends to descriptor 5 and syncs it, a thousand times. Each call needs the file's path up to four
//! times, but `/proc/7/fd/5` is read only once. Whatever may change any path or descriptor empties the whole cache.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::os::fd::RawFd;
use std::path::PathBuf;

use nix::libc;

use super::Supervisor;
use crate::arch::SYS_RENAMEAT;
use crate::calls::Call;

/// The paths by process and descriptor.
#[derive(Debug, Default)]
pub(crate) struct OpenPaths(RefCell<BTreeMap<(i32, RawFd), PathBuf>>);

impl OpenPaths {
    /// Returns the path of one of the caller's descriptors.
    pub(super) fn get(&self, call: &Call, descriptor: RawFd) -> Option<PathBuf> {
        let read = || fs::read_link(format!("/proc/{}/fd/{descriptor}", call.thread)).ok();
        let mut known = self.0.borrow_mut();
        if let Some(path) = known.get(&(call.process, descriptor)) {
            debug_assert!(
                read().is_none_or(|it| it == *path),
                "{path:?} is out of date"
            );
            return Some(path.clone());
        }

        let path = read()?;
        known.insert((call.process, descriptor), path.clone());
        Some(path)
    }

    pub(crate) fn clear(&mut self) {
        self.0.get_mut().clear();
    }
}

impl Supervisor {
    /// Empties the cache if a call that is made now may outdate it.
    pub(super) fn forget_paths_before(&mut self, call: &Call) {
        let may_outdate = match call.canonical {
            // The only simulated object whose path is asked for is standard error.
            libc::SYS_close => {
                call.descriptor() == libc::STDERR_FILENO
                    || self.object_of(call, call.descriptor()).is_none()
            }
            libc::SYS_close_range
            | libc::SYS_dup3
            | SYS_RENAMEAT
            | libc::SYS_renameat2
            | libc::SYS_unlinkat => true,
            _ => false,
        };
        if may_outdate {
            self.open_paths.clear();
        }
    }
}
