//! `execve` in a process with several threads.
//!
//! Linux kills the other threads, and the call waits until their tracer has collected them. Threads do not stop for
//! `execve`, so the watchdog finds the waiting call. The thread that made it continues under the process's id.

use std::fs;
use std::io;

use nix::libc;
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;

use super::system::{self, Status, Until};
use super::{Supervisor, Thread};

fn is_in_exec(thread: i32) -> bool {
    let call = fs::read_to_string(format!("/proc/{thread}/syscall")).unwrap_or_default();
    let number = call
        .split(' ')
        .next()
        .and_then(|number| number.parse().ok());
    matches!(number, Some(libc::SYS_execve | libc::SYS_execveat))
}

/// Returns whether a thread that was stopped has something new to report, which can only be that it was killed.
fn was_killed(thread: i32) -> bool {
    let peek =
        WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT | WaitPidFlag::__WALL;
    waitid(Id::Pid(Pid::from_raw(thread)), peek) != Ok(WaitStatus::StillAlive)
}

impl Supervisor {
    /// If the running thread waits in `execve` for the other threads, completes the call. Returns whether it did.
    pub(super) fn complete_exec(&mut self, id: i32) -> io::Result<bool> {
        let Some((process, calls)) = self.threads.get(&id).map(|it| (it.process, it.calls)) else {
            return Ok(false);
        };
        let threads = self
            .threads
            .iter()
            .filter(|(other, it)| it.process == process && **other != id);
        let others: Vec<i32> = threads.map(|(other, _)| *other).collect();
        if others.is_empty() || !is_in_exec(id) || !others.iter().all(|other| was_killed(*other)) {
            return Ok(false);
        }

        let threads = self.threads.remove_if(|_, it| it.process == process);
        for (id, thread) in threads {
            self.forget_thread(id, &thread);
        }
        for other in others.into_iter().filter(|other| *other != process) {
            while !matches!(system::wait_for(other), Ok(Status::Ended { .. }) | Err(_)) {
                let _ = system::resume(other, Until::NextStop, 0);
            }
        }
        self.add_thread(
            process,
            Thread {
                calls,
                ..Thread::new(process, 0)
            },
        );
        loop {
            match system::wait_for(process)? {
                // The process's first thread, which was killed too.
                Status::Event(libc::PTRACE_EVENT_EXIT) => {
                    system::resume(process, Until::NextStop, 0)?
                }
                status => {
                    self.stopped(process, status);
                    self.wake_robust_waiters();
                    return Ok(true);
                }
            }
        }
    }
}
