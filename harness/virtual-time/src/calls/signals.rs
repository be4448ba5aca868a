//! Signals between processes. The kernel sends them, and the supervisor wakes the threads that receive them.

use std::collections::BTreeSet;

use nix::errno::Errno;
use nix::libc;
use nix::unistd::{Pid, getpgid};

use super::{Call, Reply};
use crate::kernel::{Kind, NEVER, ObjectId};
use crate::memory;
use crate::supervisor::{After, Awaited, Supervisor, Wait};

/// Returns the processes to which a `kill` is addressed.
fn targets(world: &Supervisor, call: &Call) -> Vec<i32> {
    let group = |process| getpgid(Some(Pid::from_raw(process))).map_or(0, Pid::as_raw);
    let target = call.int(0);
    let is_meant = |process: i32| match target {
        -1 => process != call.process,
        0 => group(process) == group(call.process),
        target if target > 0 => process == target,
        _ => group(process) == -target,
    };
    let living = world
        .processes
        .iter()
        .filter(|(_, process)| !process.has_ended);
    living
        .map(|(id, _)| *id)
        .filter(|id| is_meant(*id))
        .collect()
}

pub(super) fn kill(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let signal = call.int(1);
    let targets = targets(world, call);
    // If no target is alive, the kernel knows whether one has ended and was not waited for.
    if signal == 0 || targets.is_empty() {
        return Ok(Reply::Kernel);
    }
    if !is_forced(signal) {
        return Ok(Reply::KernelThen(After::Signals));
    }

    let kills_itself = signal == libc::SIGKILL && targets.contains(&call.process);
    for target in targets {
        if target != call.process || signal != libc::SIGKILL {
            world.force(target, signal);
        }
    }
    if kills_itself {
        let arguments = [call.process as u64, signal as u64, 0, 0, 0, 0];
        return Ok(Reply::Instead {
            number: call.number,
            arguments,
            then: After::Nothing,
        });
    }
    Ok(Reply::Result(0))
}

/// Returns whether a signal always takes effect, because a process cannot handle it: it kills, stops or continues the
/// process.
fn is_forced(signal: i32) -> bool {
    matches!(signal, libc::SIGKILL | libc::SIGSTOP | libc::SIGCONT)
}

impl Supervisor {
    /// Applies the effects of the signal that a call has sent through the kernel.
    pub(crate) fn follow_signal(&mut self, call: &Call) {
        let thread = match call.number as i64 {
            libc::SYS_tgkill | libc::SYS_rt_tgsigqueueinfo => call.int(1),
            libc::SYS_tkill => call.int(0),
            _ => {
                for target in targets(self, call) {
                    self.interrupt_process(target);
                }
                return;
            }
        };
        self.interrupt_thread(thread);
    }
}

/// Notes whether a process wants to be killed when its parent ends, because it would otherwise die unnoticed.
pub(super) fn prctl(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    if call.int(0) == libc::PR_SET_PDEATHSIG {
        world
            .processes
            .entry(call.process)
            .or_default()
            .parent_death_signal = call.int(1);
    }
    Ok(Reply::Kernel)
}

/// Sends a signal to a single thread.
pub(super) fn to_thread(_: &mut Supervisor, _: &Call) -> Result<Reply, Errno> {
    Ok(Reply::KernelThen(After::Signals))
}

/// Lets the kernel make a call that waits for signals, but only once there is a signal that ends it.
fn once(is_there: bool, until: u64) -> Reply {
    match is_there {
        true => Reply::Kernel,
        false => Reply::Wait(Wait {
            what: Awaited::Signal,
            until,
        }),
    }
}

pub(super) fn pause(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    Ok(once(world.takes_signal(call.thread), NEVER))
}

pub(super) fn rt_sigsuspend(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let blocked = memory::read_u64(call.thread, call.arguments[0])?;
    Ok(once(
        world.pending_signals(call.thread) & !blocked != 0,
        NEVER,
    ))
}

pub(super) fn rt_sigtimedwait(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let wanted = memory::read_u64(call.thread, call.arguments[0])?;
    let until = match call.again {
        Some(until) => until,
        None => world.time_at(call, call.arguments[2], None)?,
    };
    let is_there = world.pending_signals(call.thread) & wanted != 0;
    if !is_there && world.kernel.now >= until {
        return Err(Errno::EAGAIN);
    }
    Ok(once(is_there, until))
}

/// Opens a descriptor from which signals are read, or changes which signals an open one is for.
///
/// PostgreSQL's processes use it to wake each other: each process blocks SIGURG, and has a descriptor for it in its
/// epoll set. The kernel keeps the signals, and its descriptor is read only when there is one.
pub(super) fn signalfd(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [descriptor, set, size, flags, ..] = call.arguments;
    let wanted = memory::read_u64(call.thread, set)?;
    if let Some(id) = world.object_of(call, descriptor) {
        world.kernel.object(id).kind = Kind::Signals {
            wanted,
            is_there: false,
        };
        world.look_for_signals(call.process);
        return Ok(Reply::Kernel);
    }

    let flags = if call.number == libc::SYS_signalfd4 as u64 {
        flags
    } else {
        0
    };
    let is_there = world.pending_signals(call.thread) & wanted != 0;
    let object = world.kernel.create(Kind::Signals { wanted, is_there });
    world.kernel.object(object).nonblocking = flags & libc::O_NONBLOCK as u64 != 0;

    // The kernel's own descriptor must never wait, because no other thread could run then. Threads wait for it here
    // instead.
    let never_waits = flags | libc::O_NONBLOCK as u64;
    Ok(Reply::Instead {
        number: libc::SYS_signalfd4 as u64,
        arguments: [descriptor, set, size, never_waits, 0, 0],
        then: After::Descriptor {
            object,
            closes_on_exec: flags & libc::O_CLOEXEC as u64 != 0,
        },
    })
}

impl Supervisor {
    /// Records which of a process's signal descriptors can be read.
    pub(crate) fn look_for_signals(&mut self, process: i32) {
        let Some(known) = self.processes.get(&process) else {
            return;
        };
        let objects = known.descriptors.values();
        let objects: BTreeSet<ObjectId> = objects.map(|descriptor| descriptor.object).collect();
        for id in objects {
            let Kind::Signals { wanted, .. } = self.kernel.object(id).kind else {
                continue;
            };
            let is_there = self.pending_signals(process) & wanted != 0;
            self.kernel.object(id).kind = Kind::Signals { wanted, is_there };
            if is_there {
                self.kernel.change(id);
            }
        }
    }
}
