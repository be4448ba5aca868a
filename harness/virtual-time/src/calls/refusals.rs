//! Calls that Linux would carry out and a world does not.
//!
//! For example, a server calls `io_uring_setup`, and gets `ENOSYS` as on an older kernel. If it then uses threads, the
//! refusal is only recorded. If it exits with an error, the failure is ours, and the world ends with the call's name.
//! But if the server has worked without the call, and fails after a restart, the failure is its own.
//!
//! A refusal explains a failure only within 200 calls, or at any time if the call is unknown. It no longer does once the
//! process handles `SIGTERM` or `SIGINT`.

use std::collections::BTreeMap;
use std::fs;
use std::os::fd::{OwnedFd, RawFd};

use nix::errno::Errno;
use nix::libc;

use super::Call;
use super::table::row;
use crate::supervisor::log::log;
use crate::supervisor::{Supervisor, program_name, system};
use crate::{Ending, Gap, LateRefusal};

/// For how many calls of a process a refusal explains its failure. Programs try many features while they start, and a
/// later crash is their own. A call that is not in the table explains any later failure.
const EXPLAINS_FOR: u64 = 200;

/// The signals that end a process without a failure. Shells and the JVM report them as 128 plus their number.
const STOP_SIGNALS: [i32; 3] = [libc::SIGKILL, libc::SIGTERM, libc::SIGINT];

const NEEDS_COPY: &str =
    "this machine refuses pidfd_getfd; a container needs Tribunal's seccomp.json";

/// The number of refusals for each command line and call.
pub(crate) type RefusalCounts = BTreeMap<(Vec<u8>, String), u64>;

/// The last refusal that a process has met.
#[derive(Clone, Debug)]
pub(crate) struct Refusal {
    program: String,
    call: String,
    /// The count of the process's calls up to which this explains a failure.
    until: u64,
}

impl Supervisor {
    /// Records that a call is refused, and returns its error. `detail` names the unsupported arguments, if any.
    pub(crate) fn refuse(&mut self, call: &Call, detail: &str, error: Errno) -> Errno {
        let name = if detail.is_empty() {
            call.name()
        } else {
            format!("{} ({detail})", call.name())
        };
        let program = program_name(call.process);
        log!(self, Debug, "refuse {name} of {program}: {error:?}");
        let is_new = self
            .refused
            .insert(format!("{program}: {name}: {error:?}\n"));
        self.note_late_refusal(call, &program, &name, is_new);
        if call.canonical == libc::SYS_io_uring_setup {
            self.gaps.insert(Gap::IoUring);
        }

        let command = fs::read(format!("/proc/{}/cmdline", call.process)).unwrap_or_default();
        let key = (command, name.clone());
        let survived = self.survived_refusals.get(&key).copied().unwrap_or(0);

        let process = self.process_mut(call);
        let count = process.refusal_counts.entry(key).or_default();
        *count += 1;
        if *count <= survived {
            return error;
        }

        let until = row(call).map_or(u64::MAX, |_| process.calls + EXPLAINS_FOR);
        if process
            .refusal
            .as_ref()
            .is_none_or(|earlier| earlier.until <= until)
        {
            process.refusal = Some(Refusal {
                program,
                call: name,
                until,
            });
        }
        error
    }

    /// Records a refusal during the test for each host, unless the program had met it before the test.
    fn note_late_refusal(&mut self, call: &Call, program: &str, name: &str, is_new: bool) {
        let (host, at_ns) = (self.host_of(call), self.since_beginning());
        let hosts = Vec::from_iter(self.gaps.iter().filter_map(|gap| match gap {
            Gap::Refusal(it) if it.program == program && it.call == name => Some(it.host),
            _ => None,
        }));

        if at_ns > 0 && (is_new || !hosts.is_empty()) && !hosts.contains(&host) {
            self.gaps.insert(Gap::Refusal(LateRefusal {
                program: program.to_owned(),
                call: name.to_owned(),
                host,
                at_ns,
            }));
        }
    }

    /// Returns a descriptor for the same open file as one of the caller's. If this machine does not allow that, the call
    /// is refused.
    pub(super) fn copy_descriptor(
        &mut self,
        call: &Call,
        descriptor: RawFd,
    ) -> Result<OwnedFd, Errno> {
        system::copy_descriptor(call.process, descriptor).map_err(|error| match error {
            Errno::EPERM | Errno::EACCES | Errno::ENOSYS => self.refuse(call, NEEDS_COPY, error),
            _ => error,
        })
    }

    /// Forgets the refusal of a process that is asked to stop. Many servers then exit with an error code by design.
    pub(crate) fn forget_refusal_on_stop(&mut self, thread: i32, signal: i32) {
        if STOP_SIGNALS.contains(&signal)
            && let Some(thread) = self.threads.get(&thread)
            && let Some(process) = self.processes.get_mut(&thread.process)
        {
            process.refusal = None;
        }
    }

    /// Returns the world's ending if a refusal explains why the first program, or one that it watches, has failed.
    pub(crate) fn explain_failure(&mut self, id: i32, code: i32, signal: i32) -> Option<Ending> {
        let process = self.processes.get_mut(&id)?;
        let mut refusal = process.refusal.take()?;
        if process.calls > refusal.until {
            for (key, count) in std::mem::take(&mut process.refusal_counts) {
                let survived = self.survived_refusals.entry(key).or_default();
                *survived = count.max(*survived);
            }
            return None;
        }

        let was_stopped = STOP_SIGNALS.contains(&signal) || STOP_SIGNALS.contains(&(code - 128));
        if was_stopped || (code, signal) == (0, 0) {
            return None;
        }

        let parent = process.parent;
        if self.is_watcher(parent) || parent == 0 && refusal.until == u64::MAX {
            let Refusal { program, call, .. } = refusal;
            return Some(Ending::UnknownCall { program, call });
        }

        // The parent may be a script that fails because its server did.
        let parent = self.processes.get_mut(&parent)?;
        refusal.until = parent.calls + EXPLAINS_FOR;
        parent.refusal = Some(refusal);
        None
    }
}
