//! Waiting for child processes.
//!
//! The kernel keeps track of children. It is asked only when a child has ended or there is none at all, so it never has
//! to wait.

use nix::errno::Errno;
use nix::libc;
use nix::unistd::{Pid, getpgid};

use super::{Call, CallResult, Reply, check_flags};
use crate::abi::{ChildSiginfo, Rusage};
use crate::memory::Ptr;
use crate::supervisor::{After, Awaited, Supervisor, USER, Wait};

/// The status for which `WIFCONTINUED` holds.
const CONTINUED: i32 = 0xffff;

/// The options of both `wait4` and `waitid`.
const OPTIONS: i32 = libc::WNOHANG
    | libc::WSTOPPED
    | libc::WCONTINUED
    | libc::__WNOTHREAD
    | libc::__WCLONE
    | libc::__WALL;

/// Which children a call waits for.
enum Which {
    Any,
    One(i32),
    Group(i32),
}

impl Which {
    fn selects(&self, child: i32) -> bool {
        match *self {
            Self::Any => true,
            Self::One(one) => child == one,
            Self::Group(group) => group_of(child) == group,
        }
    }
}

pub(super) fn wait4(
    supervisor: &mut Supervisor,
    call: &Call,
    id: i32,
    status: Ptr<i32>,
    options: i32,
    usage: Ptr<Rusage>,
) -> CallResult {
    check_flags(options, OPTIONS)?;
    let which = match id {
        i32::MIN => return Err(Errno::ESRCH),
        -1 => Which::Any,
        0 => Which::Group(group_of(call.process)),
        child if child > 0 => Which::One(child),
        group => Which::Group(-group),
    };
    if let Some((child, is_paused)) = supervisor.take_news(call, &which, options) {
        status.write_optional(if is_paused {
            libc::W_STOPCODE(libc::SIGSTOP)
        } else {
            CONTINUED
        })?;
        usage.write_optional(Rusage::default())?;
        return Ok(Reply::Result(child.into()));
    }

    let arguments = [id as u64, status.address, options as u64];
    wait(supervisor, call, &which, options, usage, &arguments)
}

pub(super) fn waitid(
    supervisor: &mut Supervisor,
    call: &Call,
    kind: u32,
    id: i32,
    status: Ptr<ChildSiginfo>,
    options: i32,
    usage: Ptr<Rusage>,
) -> CallResult {
    check_flags(options, OPTIONS | libc::WEXITED | libc::WNOWAIT)?;
    if options & (libc::WEXITED | libc::WSTOPPED | libc::WCONTINUED) == 0 {
        return Err(Errno::EINVAL);
    }

    let which = match (kind, id) {
        (libc::P_PID, child) => Which::One(child),
        (libc::P_PGID, 0) => Which::Group(group_of(call.process)),
        (libc::P_PGID, group) => Which::Group(group),
        (libc::P_ALL, _) => Which::Any,
        _ => return Err(Errno::EINVAL),
    };
    if let Some((process, is_paused)) = supervisor.take_news(call, &which, options) {
        let (code, cause) = if is_paused {
            (libc::CLD_STOPPED, libc::SIGSTOP)
        } else {
            (libc::CLD_CONTINUED, libc::SIGCONT)
        };
        status.write_optional(ChildSiginfo {
            signal: libc::SIGCHLD,
            code,
            process,
            user: USER,
            status: cause,
            ..ChildSiginfo::default()
        })?;
        usage.write_optional(Rusage::default())?;
        return Ok(Reply::Result(0));
    }

    let arguments = [kind.into(), id as u64, status.address, options as u64];
    wait(supervisor, call, &which, options, usage, &arguments)
}

fn group_of(process: i32) -> i32 {
    getpgid(Some(Pid::from_raw(process))).map_or(0, Pid::as_raw)
}

/// Waits for a child. `arguments` are those of the call without `usage`, which is its last.
fn wait(
    supervisor: &mut Supervisor,
    call: &Call,
    which: &Which,
    options: i32,
    usage: Ptr<Rusage>,
    arguments: &[u64],
) -> CallResult {
    let is_selected = |child| which.selects(child);
    let must_wait = options & libc::WNOHANG == 0
        && supervisor.processes.iter().any(|(child, process)| {
            process.parent == call.process && !process.has_ended && is_selected(*child)
        })
        && !supervisor.has_ended_child(call.process, &is_selected);
    if must_wait {
        return Ok(Reply::Wait(Wait::forever(Awaited::Child)));
    }
    if usage.is_null() {
        return Ok(Reply::Kernel);
    }

    // The kernel would report real time and memory.
    usage.write(Rusage::default())?;
    Ok(Reply::instead(call.canonical, arguments, After::Nothing))
}

impl Supervisor {
    /// Returns a child that was stopped or continued, if the options ask for that, and whether it is stopped. The kernel
    /// knows nothing of either.
    fn take_news(&mut self, call: &Call, which: &Which, options: i32) -> Option<(i32, bool)> {
        let (id, child) = self.processes.iter_mut().find(|(id, it)| {
            let option = if it.is_paused {
                libc::WSTOPPED
            } else {
                libc::WCONTINUED
            };
            options & option != 0
                && it.has_news
                && !it.has_ended
                && it.parent == call.process
                && which.selects(**id)
        })?;
        child.has_news = options & libc::WNOWAIT != 0;
        Some((*id, child.is_paused))
    }

    /// Returns whether a process has a child that has ended and was not waited for.
    fn has_ended_child(&mut self, parent: i32, is_selected: &dyn Fn(i32) -> bool) -> bool {
        // A child that was waited for is no longer in /proc.
        let is_gone = |child: i32| !std::path::Path::new(&format!("/proc/{child}")).exists();
        self.processes
            .remove_if(|child, process| process.has_ended && is_gone(child));
        let mut children = self.processes.iter();
        children.any(|(child, process)| {
            process.parent == parent && process.has_ended && is_selected(*child)
        })
    }
}
