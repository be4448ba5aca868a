//! Waiting for child processes.
//!
//! The kernel keeps track of children. It is asked only when a child has ended or there is none at all, so it never has
//! to wait.

use nix::errno::Errno;
use nix::libc;
use nix::unistd::{Pid, getpgid};

use super::{Call, Reply};
use crate::memory;
use crate::supervisor::{After, Awaited, Supervisor, Wait};

/// The number of words in an `rusage`.
pub(super) const RUSAGE: usize = 18;

/// Which children a call waits for.
enum Which {
    Any,
    One(i32),
    Group(i32),
}

pub(super) fn wait4(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let which = match call.int(0) {
        -1 => Which::Any,
        0 => Which::Group(group_of(call.process)),
        child if child > 0 => Which::One(child),
        group => Which::Group(-group),
    };
    wait(world, call, &which, call.int(2), 3)
}

pub(super) fn waitid(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let which = match (call.arguments[0] as u32, call.int(1)) {
        (libc::P_PID, child) => Which::One(child),
        (libc::P_PGID, 0) => Which::Group(group_of(call.process)),
        (libc::P_PGID, group) => Which::Group(group),
        (libc::P_ALL, _) => Which::Any,
        _ => return Err(Errno::EINVAL),
    };
    wait(world, call, &which, call.int(3), 4)
}

fn group_of(process: i32) -> i32 {
    getpgid(Some(Pid::from_raw(process))).map_or(0, Pid::as_raw)
}

/// Waits for a child. `usage` is the argument with the address at which the program wants to know what the child used.
fn wait(
    world: &mut Supervisor,
    call: &Call,
    which: &Which,
    options: i32,
    usage: usize,
) -> Result<Reply, Errno> {
    let is_meant = |child: i32| match which {
        Which::Any => true,
        Which::One(one) => child == *one,
        Which::Group(group) => group_of(child) == *group,
    };
    let must_wait = options & libc::WNOHANG == 0
        && world.processes.iter().any(|(child, process)| {
            process.parent == call.process && !process.has_ended && is_meant(*child)
        })
        && !world.has_ended_child(call.process, &is_meant);
    if must_wait {
        return Ok(Reply::Wait(Wait::for_ever(Awaited::Child)));
    }
    if call.arguments[usage] == 0 {
        return Ok(Reply::Kernel);
    }

    // The kernel would report real time and memory.
    memory::write_words(call.thread, call.arguments[usage], &[0; RUSAGE])?;
    let mut arguments = call.arguments;
    arguments[usage] = 0;
    Ok(Reply::Instead {
        number: call.number,
        arguments,
        then: After::Nothing,
    })
}

impl Supervisor {
    /// Returns whether a process has a child that has ended and was not waited for.
    fn has_ended_child(&mut self, parent: i32, is_meant: &dyn Fn(i32) -> bool) -> bool {
        // A child that was waited for is no longer in /proc.
        let is_gone = |child: i32| !std::path::Path::new(&format!("/proc/{child}")).exists();
        self.processes
            .retain(|child, process| !process.has_ended || !is_gone(*child));
        let mut children = self.processes.iter();
        children.any(|(child, process)| {
            process.parent == parent && process.has_ended && is_meant(*child)
        })
    }
}
