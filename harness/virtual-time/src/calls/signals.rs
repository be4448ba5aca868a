//! Signals between processes. The kernel sends them, and the supervisor wakes the threads that receive them.

use std::collections::BTreeSet;
use std::os::fd::RawFd;

use nix::errno::Errno;
use nix::libc;
use nix::unistd::{Pid, getpgid};

use super::time::Timeout;
use super::{Call, CallResult, Reply};
use crate::abi::{SigSet, Sigaction, Timespec};
use crate::kernel::{Kind, NEVER, ObjectId};
use crate::memory::Ptr;
use crate::supervisor::{After, Awaited, Supervisor, Wait};

/// Returns the processes to which a `kill` is addressed.
fn targets(supervisor: &Supervisor, call: &Call, target: i32) -> Vec<i32> {
    let group = |process| getpgid(Some(Pid::from_raw(process))).map_or(0, Pid::as_raw);
    let is_selected = |process: i32| match target {
        -1 => process != call.process,
        0 => group(process) == group(call.process),
        target if target > 0 => process == target,
        _ => group(process) == target.wrapping_neg(),
    };
    let living = supervisor
        .processes
        .iter()
        .filter(|(_, process)| !process.has_ended);
    living
        .map(|(id, _)| *id)
        .filter(|id| is_selected(*id))
        .collect()
}

pub(super) fn kill(
    supervisor: &mut Supervisor,
    call: &Call,
    target: i32,
    signal: i32,
) -> CallResult {
    let targets = targets(supervisor, call, target);
    // If no target is alive, the kernel knows whether one has ended and was not waited for.
    if signal == 0 || targets.is_empty() {
        return Ok(Reply::Kernel);
    }
    if !is_forced(signal) {
        if signal == libc::SIGTERM || supervisor.is_watcher(call.process) {
            for id in targets {
                supervisor.processes.get_or_default(id).is_shutting_down = true;
            }
        }
        return Ok(Reply::KernelThen(After::SignalledProcesses(target)));
    }

    let kills_itself = signal == libc::SIGKILL && targets.contains(&call.process);
    for target in targets {
        if target != call.process || signal != libc::SIGKILL {
            supervisor.force(target, signal);
        }
    }
    if kills_itself {
        supervisor.process_mut(call).expects_kill = true;
        let arguments = [call.process as u64, signal as u64];
        return Ok(Reply::instead(call.canonical, &arguments, After::Nothing));
    }
    if supervisor.process_mut(call).is_paused {
        return Ok(Reply::Yield);
    }
    Ok(Reply::Result(0))
}

/// Returns whether a signal always takes effect, because a process cannot handle it: it kills, stops or continues the
/// process.
fn is_forced(signal: i32) -> bool {
    matches!(signal, libc::SIGKILL | libc::SIGSTOP | libc::SIGCONT)
}

impl Supervisor {
    /// Interrupts the processes to which the kernel has sent the signal of a `kill`.
    pub(crate) fn interrupt_targets(&mut self, call: &Call, target: i32) {
        for process in targets(self, call, target) {
            self.interrupt_process(process);
        }
    }
}

/// Notes whether a process wants to be killed when its parent ends, because it would otherwise die unnoticed.
pub(super) fn prctl(
    supervisor: &mut Supervisor,
    call: &Call,
    option: i32,
    value: i32,
) -> CallResult {
    let process = supervisor.process_mut(call);
    match (option, value) {
        (libc::PR_SET_PDEATHSIG, 0..=64) => process.parent_death_signal = value,
        // Linux would hide the descriptors of an undumpable process from the supervisor, and so its writes.
        (libc::PR_SET_DUMPABLE, 0 | 1) => {
            process.is_undumpable = value == 0;
            return Ok(Reply::Result(0));
        }
        (libc::PR_GET_DUMPABLE, _) => return Ok(Reply::Result((!process.is_undumpable).into())),
        _ => {}
    }
    Ok(Reply::Kernel)
}

/// Remembers the handler of SIGSEGV, which a forbidden instruction can remove. Threads do not stop for other signals.
pub(super) fn rt_sigaction(
    supervisor: &mut Supervisor,
    call: &Call,
    _signal: i32,
    action: Ptr<Sigaction>,
) -> CallResult {
    if let Some(action) = action.read_optional()? {
        supervisor.process_mut(call).fault_handler =
            (action.handler > libc::SIG_IGN).then_some(action);
    }
    Ok(Reply::Kernel)
}

pub(super) fn tkill(
    supervisor: &mut Supervisor,
    call: &Call,
    thread: i32,
    signal: i32,
) -> CallResult {
    if signal == libc::SIGSTOP
        && let Some(target) = supervisor.threads.get(&thread)
    {
        supervisor.force(target.process, signal);
        return Ok(Reply::Yield);
    }
    if is_forced(signal)
        && let Some(target) = supervisor.threads.get(&thread)
        && target.process != call.process
    {
        supervisor.force(target.process, signal);
        return Ok(Reply::Result(0));
    }

    supervisor.process_mut(call).expects_kill |= signal == libc::SIGKILL;
    Ok(Reply::KernelThen(After::SignalledThread(thread)))
}

pub(super) fn tgkill(
    supervisor: &mut Supervisor,
    call: &Call,
    process: i32,
    thread: i32,
    signal: i32,
) -> CallResult {
    if supervisor
        .threads
        .get(&thread)
        .is_some_and(|it| it.process != process)
    {
        return Ok(Reply::Kernel);
    }
    tkill(supervisor, call, thread, signal)
}

/// Lets the kernel make a call that waits for signals, but only once there is a signal that ends it.
pub(super) fn await_signal(is_there: bool, until: u64) -> Reply {
    if is_there {
        return Reply::Kernel;
    }
    let what = Awaited::Signal;
    Reply::Wait(Wait { what, until })
}

fn read_set(set: Ptr<SigSet>, size: usize) -> Result<SigSet, Errno> {
    if size != size_of::<SigSet>() {
        return Err(Errno::EINVAL);
    }
    set.read()
}

pub(super) fn rt_sigsuspend(
    supervisor: &mut Supervisor,
    call: &Call,
    set: Ptr<SigSet>,
    size: usize,
) -> CallResult {
    let blocked = read_set(set, size)?;
    Ok(await_signal(
        supervisor.pending_signals(call.thread) & !blocked != 0,
        NEVER,
    ))
}

pub(super) fn rt_sigtimedwait(
    supervisor: &mut Supervisor,
    call: &Call,
    set: Ptr<SigSet>,
    _information: Ptr,
    timeout: Ptr<Timespec>,
    size: usize,
) -> CallResult {
    let wanted = read_set(set, size)?;
    let until = supervisor.expiry(call, Timeout::Timespec(timeout))?;
    let is_there = supervisor.pending_signals(call.thread) & wanted != 0;
    if !is_there && supervisor.kernel.now >= until {
        return Err(Errno::EAGAIN);
    }
    Ok(await_signal(is_there, until))
}

/// Opens a descriptor from which signals are read, or changes which signals an open one is for.
///
/// PostgreSQL's processes use it to wake each other: each process blocks SIGURG, and has a descriptor for it in its
/// epoll set. The kernel keeps the signals, and its descriptor is read only when there is one.
pub(super) fn signalfd4(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    set: Ptr<SigSet>,
    size: usize,
    flags: i32,
) -> CallResult {
    let wanted = read_set(set, size)?;
    if let Some(id) = supervisor.object_of(call, descriptor) {
        if !matches!(supervisor.kernel.object(id).kind, Kind::Signals { .. }) {
            return Err(Errno::EINVAL);
        }
        supervisor.kernel.object(id).kind = Kind::Signals {
            wanted,
            is_there: false,
        };
        supervisor.look_for_signals(call.process);
        return Ok(Reply::Kernel);
    }

    let is_there = supervisor.pending_signals(call.thread) & wanted != 0;
    let object = supervisor.kernel.create(Kind::Signals { wanted, is_there });
    supervisor.kernel.object(object).nonblocking = flags & libc::O_NONBLOCK != 0;

    // The kernel's own descriptor must never wait, because no other thread could run then. Threads wait for it here
    // instead.
    let never_waits = flags | libc::O_NONBLOCK;
    let arguments = [
        descriptor as u64,
        set.address,
        size as u64,
        never_waits as u64,
    ];
    let then = After::Descriptor {
        object,
        closes_on_exec: flags & libc::O_CLOEXEC != 0,
    };
    Ok(Reply::instead(libc::SYS_signalfd4, &arguments, then))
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
