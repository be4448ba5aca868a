//! Tries the features that a machine may lack, outside any world.

use std::io;
use std::sync::LazyLock;

use nix::libc;
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::{Signal, kill, raise};
use nix::unistd::{ForkResult, Pid};
use rustix::process::time_stamp_counter_readability;
use syscalls::Sysno;

use super::system::{self, Status, Until};
use crate::arch::{Registers, debug_registers};
use crate::machine::Lack;

/// The calls of every world that a filter may refuse. `personality` and `sethostname` can be tried only by starting one.
const NEEDED: [Sysno; 9] = [
    Sysno::unshare,
    Sysno::mount,
    Sysno::mount_setattr,
    Sysno::umount2,
    Sysno::ptrace,
    Sysno::seccomp,
    Sysno::process_vm_readv,
    Sysno::process_vm_writev,
    Sysno::close_range,
];
const FOR_SNAPSHOTS: [Sysno; 2] = [Sysno::kcmp, Sysno::setns];
const FOR_DESCRIPTORS: [Sysno; 2] = [Sysno::pidfd_open, Sysno::pidfd_getfd];

pub(crate) static LACKS: LazyLock<Vec<Lack>> = LazyLock::new(|| {
    let mut lacks = Vec::from_iter(refused(&NEEDED).map(Lack::Call));
    lacks.extend(refused(&FOR_SNAPSHOTS).map(Lack::SnapshotCall));
    lacks.extend(refused(&FOR_DESCRIPTORS).map(Lack::DescriptorCall));

    // If the child cannot be traced, that says nothing about breakpoints.
    if let Ok(false) = has_breakpoints() {
        lacks.push(Lack::Breakpoints);
    }
    if time_stamp_counter_readability().is_err() {
        lacks.push(Lack::CounterTrap);
    }
    lacks
});

fn refused(calls: &[Sysno]) -> impl Iterator<Item = &'static str> {
    calls
        .iter()
        .filter(|call| system::is_refused(**call))
        .map(Sysno::name)
}

/// Returns whether a filter refuses a call that every world needs.
pub(super) fn is_filtered() -> bool {
    refused(&NEEDED).next().is_some()
}

/// Returns whether a child stops at a hardware breakpoint. A hypervisor may accept one and then ignore it.
fn has_breakpoints() -> io::Result<bool> {
    let ForkResult::Parent { child } = system::fork_beside_threads(&[])? else {
        let _ = ptrace::traceme().and_then(|()| raise(Signal::SIGSTOP));
        system::exit()
    };
    if let Status::Ended { .. } = system::wait_for(child.as_raw())? {
        return Err(io::ErrorKind::PermissionDenied.into());
    }

    let status = run_to_breakpoint(child);
    if !matches!(status, Ok(Status::Ended { .. })) {
        kill(child, Signal::SIGKILL)?;
        system::wait_for(child.as_raw())?;
    }
    Ok(status? == Status::Signal(libc::SIGTRAP))
}

fn run_to_breakpoint(child: Pid) -> io::Result<Status> {
    ptrace::setoptions(child, Options::PTRACE_O_EXITKILL)?;
    let child = child.as_raw();
    let next = Registers::read(child)?.program_counter();
    debug_registers::set_breakpoints(child, [next, 0, 0, 0]);

    system::resume(child, Until::NextStop, 0)?;
    system::wait_for(child)
}
