//! All calls of Linux that need `unsafe`: to fork, to prepare a child, to trace it, to make mounts read-only, to
//! watch files, and to exchange files with another process.
//!
//! Each function explains why its call is sound. The only other `unsafe` code is in `arch`, in the clock page, and in the
//! calls for snapshots.

#![expect(
    unsafe_code,
    reason = "fork, pre_exec and system calls without a safe interface"
)]

use std::ffi::{CStr, CString};
use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};
use std::num::NonZeroUsize;
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::ptr;
use std::time::Duration;

use nix::NixPath;
use nix::errno::Errno;
use nix::libc;
use nix::sys::mman::{MapFlags, ProtFlags, mmap, munmap};
use nix::sys::personality::{self, Persona};
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
use nix::sys::socket::{
    ControlMessage, ControlMessageOwned, MsgFlags, UnixAddr, bind, recvmsg, sendmsg,
};
use nix::unistd::{ForkResult, fork};
use rustix::process::{TimeStampCounterReadability, set_time_stamp_counter_readability};
use rustix::thread::{
    CapabilitiesSecureBits, CapabilitySet, capabilities, configure_capability_in_ambient_set,
    set_capabilities, set_capabilities_secure_bits,
};
use seccompiler::BpfProgram;
use syscalls::Sysno;

use crate::abi::TimerSiginfo;
use crate::kernel::Alarm;

/// Forks a process that has a single thread.
pub(super) fn fork_alone() -> io::Result<ForkResult> {
    // SAFETY: the caller has checked that there is only one thread, so no other thread can hold a lock that the child
    // would wait for.
    unsafe { fork() }.map_err(io::Error::from)
}

/// Forks a process that may have other threads. The child keeps only the standard descriptors and `kept`.
pub(super) fn fork_beside_threads(kept: &[RawFd]) -> io::Result<ForkResult> {
    // SAFETY: the C library keeps its allocator usable in the child. The child takes no other lock that a thread of the
    // parent could hold, except that it reads the environment, which a program with threads must not change.
    let forked = unsafe { fork() }?;
    if forked.is_child() {
        let mut first = 3;
        while first != RawFd::MAX {
            let next = kept
                .iter()
                .copied()
                .filter(|kept| *kept >= first)
                .min()
                .unwrap_or(RawFd::MAX);
            // SAFETY: the owners of these descriptors never run again in the child, which ends by `exit`.
            unsafe { libc::syscall(libc::SYS_close_range, first, next - 1, 0) };
            first = next.saturating_add(1);
        }
    }
    Ok(forked)
}

/// Returns whether a filter refuses one of the calls in [`probe`](super::probe), or Linux lacks it. Linux rejects the
/// arguments of those calls before it checks any rights.
pub(super) fn is_refused(call: Sysno) -> bool {
    const BAD: i64 = -1;
    // SAFETY: -1 is not a valid address, descriptor, process or set of flags for these calls, so they change nothing.
    let result = unsafe { libc::syscall(call.id().into(), BAD, BAD, BAD, BAD, BAD, BAD) };
    matches!(
        Errno::result(result),
        Err(Errno::EPERM | Errno::EACCES | Errno::ENOSYS)
    )
}

/// Turns off address randomization for the programs that this process starts.
pub(super) fn fix_addresses() -> io::Result<()> {
    personality::set(personality::get()? | Persona::ADDR_NO_RANDOMIZE)?;
    Ok(())
}

/// Makes a read of the processor's counter raise SIGSEGV, in this process and its children.
pub(super) fn forbid_counter() -> rustix::io::Result<()> {
    set_time_stamp_counter_readability(TimeStampCounterReadability::RaiseSIGSEGV)
}

/// Starts a program so that it is traced, is always at the same addresses, and has filters for its calls.
pub(super) fn trace_from_start(command: &mut Command, filters: [BpfProgram; 2]) {
    let prepare = move || {
        fix_addresses()?;
        // Linux can do this on arm64 only since 6.12. Without it, the run has a gap.
        let _ = forbid_counter();
        pass_on(CapabilitySet::SYS_CHROOT)?;
        nix::sys::ptrace::traceme()?;
        // The filter that stops threads is installed last, because calls that stop fail until the supervisor has seen
        // the program start.
        let mut filters = filters.iter();
        filters.try_for_each(|filter| seccompiler::apply_filter(filter).map_err(io::Error::other))
    };
    // SAFETY: the supervisor has a single thread, so its child may do whatever a process may do.
    unsafe { command.pre_exec(prepare) };
}

/// Starts a program of a world in another root and folder, with one more filter for its calls.
pub(super) fn confine(
    command: &mut Command,
    root: CString,
    folder: CString,
    filter: BpfProgram,
    is_root: bool,
) {
    let prepare = move || {
        let program = libc::sock_fprog {
            len: filter.len() as u16,
            filter: filter.as_ptr().cast_mut().cast(),
        };
        configure_capability_in_ambient_set(CapabilitySet::DAC_OVERRIDE, is_root)?;
        nix::unistd::chroot(&*root)?;
        nix::unistd::chdir(&*folder)?;
        let mode = libc::c_ulong::from(libc::SECCOMP_MODE_FILTER);
        // SAFETY: the call only reads the filter, which has the layout of `sock_filter` and outlives it.
        checked(unsafe { libc::prctl(libc::PR_SET_SECCOMP, mode, &raw const program) }.into())
            .map(drop)
    };
    // SAFETY: the child makes four system calls, and neither allocates nor takes a lock.
    unsafe { command.pre_exec(prepare) };
}

/// Gives a capability to the programs that this process starts, although they are not root.
fn pass_on(capability: CapabilitySet) -> io::Result<()> {
    let mut sets = capabilities(None)?;
    sets.inheritable |= capability;
    set_capabilities(None, sets)?;
    Ok(configure_capability_in_ambient_set(capability, true)?)
}

/// Lets a program ignore the modes of files. In the world's namespace, that covers only the user's own files.
pub(super) fn allow_overriding_modes(command: &mut Command) {
    let prepare = || {
        // Otherwise, `access` would not count the capability.
        set_capabilities_secure_bits(CapabilitiesSecureBits::NO_SETUID_FIXUP)?;
        pass_on(CapabilitySet::DAC_OVERRIDE)
    };
    // SAFETY: the supervisor has a single thread, so its child may do whatever a process may do.
    unsafe { command.pre_exec(prepare) };
}

/// Unblocks all signals and gives them their default actions, except that SIGPIPE is ignored, as in any Rust program.
pub(super) fn reset_signals() {
    let _ = SigSet::empty().thread_set_mask();
    for signal in 1..=64 {
        let action = if signal == libc::SIGPIPE {
            libc::SIG_IGN
        } else {
            libc::SIG_DFL
        };
        // SAFETY: neither action runs any code. The call fails for signals that cannot be handled.
        unsafe { libc::signal(signal, action) };
    }
}

/// How far a thread continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Until {
    /// To the next signal, or to the next call that the filter stops.
    NextStop,
    /// The same, but also to the end of the call that it is in.
    EndOfCall,
    /// Like `NextStop`, but at most one instruction.
    NextInstruction,
}

/// Lets a stopped thread continue, with a signal or with 0 for none.
pub(super) fn resume(thread: i32, until: Until, signal: i32) -> io::Result<()> {
    let request = match until {
        Until::NextStop => libc::PTRACE_CONT,
        Until::EndOfCall => libc::PTRACE_SYSCALL,
        Until::NextInstruction => libc::PTRACE_SINGLESTEP,
    };
    // SAFETY: these requests take only numbers. (nix has no names for real-time signals, which C libraries use.)
    let result = unsafe { libc::ptrace(request, thread, 0_usize, signal as usize) };
    checked(result).map(drop)
}

/// Returns whether a thread has stopped at an address in one of its debug registers.
pub(super) fn is_at_breakpoint(thread: i32) -> bool {
    let information = nix::sys::ptrace::getsiginfo(nix::unistd::Pid::from_raw(thread));
    information.is_ok_and(|it| it.si_code == libc::TRAP_HWBKPT)
}

/// Returns whether a thread's SIGTRAP comes from a breakpoint instruction.
pub(super) fn is_at_trap(thread: i32) -> bool {
    let information = nix::sys::ptrace::getsiginfo(nix::unistd::Pid::from_raw(thread));
    information.is_ok_and(|it| it.si_code == crate::arch::BREAKPOINT_CODE)
}

/// Overwrites up to eight bytes of a stopped thread's code, and returns the old ones.
pub(super) fn replace_code<const N: usize>(
    thread: i32,
    address: u64,
    mut bytes: [u8; N],
) -> Result<[u8; N], Errno> {
    let thread = nix::unistd::Pid::from_raw(thread);
    let address = ptr::without_provenance_mut(address as usize);

    let mut word = nix::sys::ptrace::read(thread, address)?.to_ne_bytes();
    word[..N].swap_with_slice(&mut bytes);
    nix::sys::ptrace::write(thread, address, i64::from_ne_bytes(word))?;
    Ok(bytes)
}

/// Returns the signals that a stopped thread blocks.
pub(super) fn signal_mask(thread: i32) -> io::Result<u64> {
    let mut mask = 0_u64;
    // SAFETY: the call writes 8 bytes to a variable that outlives it.
    let result = unsafe { libc::ptrace(libc::PTRACE_GETSIGMASK, thread, 8_usize, &raw mut mask) };
    checked(result).map(|_| mask)
}

pub(super) fn set_signal_mask(thread: i32, mask: u64) -> io::Result<()> {
    // SAFETY: the call reads 8 bytes from a variable that outlives it.
    let result = unsafe { libc::ptrace(libc::PTRACE_SETSIGMASK, thread, 8_usize, &raw const mask) };
    checked(result).map(drop)
}

/// A `siginfo_t`, which begins with the signal's number.
pub(super) type SignalInformation = [u8; 128];

/// Returns whether the last signal of an alarm has not been delivered yet.
pub(crate) fn is_alarm_queued(process: i32, number: i32, alarm: &Alarm) -> bool {
    let queued = queued_signals(alarm.thread.unwrap_or(process), alarm.thread.is_none());
    queued.unwrap_or_default().into_iter().any(|signal| {
        let signal: TimerSiginfo = zerocopy::transmute!(signal);
        (signal.signal, signal.code, signal.timer) == (alarm.signal, libc::SI_TIMER, number)
    })
}

/// Returns the signals that are queued for a thread or, if they are `shared`, for its process.
pub(super) fn queued_signals(thread: i32, shared: bool) -> io::Result<Vec<SignalInformation>> {
    let mut signals = Vec::new();
    loop {
        let mut signal = [0_u8; 128];
        let which = libc::ptrace_peeksiginfo_args {
            off: signals.len() as u64,
            flags: shared.into(),
            nr: 1,
        };
        // SAFETY: the call writes one `siginfo_t`, for which there is room.
        if checked(unsafe {
            libc::ptrace(
                libc::PTRACE_PEEKSIGINFO,
                thread,
                &raw const which,
                &raw mut signal,
            )
        })? == 0
        {
            // Only the watchdog sends SIGSTOP through the kernel.
            signals.retain(|signal: &SignalInformation| i32::from(signal[0]) != libc::SIGSTOP);
            return Ok(signals);
        }
        signals.push(signal);
    }
}

/// Sends a thread a signal.
pub(super) fn send(process: i32, thread: i32, signal: i32) -> io::Result<()> {
    // SAFETY: the call takes only numbers.
    let result = unsafe { libc::syscall(libc::SYS_tgkill, process, thread, signal) };
    checked(result).map(drop)
}

/// Sends the signal of an alarm, with the information that the kernel gives for a timer.
pub(super) fn send_alarm(process: i32, number: i32, alarm: &Alarm) -> io::Result<()> {
    let information = TimerSiginfo {
        signal: alarm.signal,
        code: libc::SI_TIMER,
        timer: number,
        overruns: alarm.overruns,
        value: alarm.value,
        ..TimerSiginfo::default()
    };
    let at = &raw const information;

    // SAFETY: the kernel reads the 128 bytes of a `siginfo_t`, which outlive the call.
    let result = unsafe {
        match alarm.thread {
            Some(thread) => libc::syscall(
                libc::SYS_rt_tgsigqueueinfo,
                process,
                thread,
                alarm.signal,
                at,
            ),
            None => libc::syscall(libc::SYS_rt_sigqueueinfo, process, alarm.signal, at),
        }
    };
    checked(result).map(drop)
}

/// How a thread has stopped or ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Ended {
        code: i32,
        signal: i32,
    },
    /// At the end of a call.
    EndOfCall,
    /// One of `PTRACE_EVENT_…`.
    Event(i32),
    Signal(i32),
}

/// Waits for a thread that is about to stop.
pub(super) fn wait_for(thread: i32) -> io::Result<Status> {
    loop {
        match wait_or_alarm(thread) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            stopped => return stopped,
        }
    }
}

/// Waits until a thread stops, or until the watchdog's alarm interrupts the wait.
pub(super) fn wait_or_alarm(thread: i32) -> io::Result<Status> {
    let mut status = 0;
    // SAFETY: the call writes the status to a variable that outlives the call.
    let result = unsafe { libc::waitpid(thread, &raw mut status, libc::__WALL) };
    checked(result.into())?;
    if !libc::WIFSTOPPED(status) {
        let signal = if libc::WIFSIGNALED(status) {
            libc::WTERMSIG(status)
        } else {
            0
        };
        return Ok(Status::Ended {
            code: libc::WEXITSTATUS(status),
            signal,
        });
    }

    Ok(match (libc::WSTOPSIG(status), status >> 16) {
        (signal, 0) if signal == libc::SIGTRAP | 0x80 => Status::EndOfCall,
        (signal, 0) => Status::Signal(signal),
        (_, event) => Status::Event(event),
    })
}

/// Makes a signal interrupt waiting calls, each time that this much real time has passed.
pub(super) fn interrupt_every(period: Duration) -> io::Result<()> {
    extern "C" fn nothing(_: libc::c_int) {}
    let action = SigAction::new(
        SigHandler::Handler(nothing),
        SaFlags::empty(),
        SigSet::empty(),
    );
    // SAFETY: the handler does nothing.
    unsafe { sigaction(Signal::SIGALRM, &action) }?;

    set_alarm(period, period)
}

/// Sets the time until the next [interruption](interrupt_every), and between the later ones.
pub(super) fn set_alarm(next: Duration, period: Duration) -> io::Result<()> {
    let [it_value, it_interval] = [next, period].map(|it| libc::timeval {
        tv_sec: it.as_secs().cast_signed(),
        tv_usec: i64::from(it.subsec_micros()),
    });
    let timer = libc::itimerval {
        it_interval,
        it_value,
    };
    // SAFETY: the timer outlives the call, and the old one is not asked for.
    let result = unsafe { libc::setitimer(libc::ITIMER_REAL, &raw const timer, ptr::null_mut()) };
    checked(result.into()).map(drop)
}

/// Makes everything that is mounted at or below a path read-only.
pub(super) fn set_read_only(path: &CStr) -> io::Result<()> {
    change_mounts(path, libc::MOUNT_ATTR_RDONLY, 0)
}

/// Undoes [`set_read_only`].
pub(super) fn set_writable(path: &CStr) -> io::Result<()> {
    change_mounts(path, 0, libc::MOUNT_ATTR_RDONLY)
}

fn change_mounts(path: &CStr, attr_set: u64, attr_clr: u64) -> io::Result<()> {
    let attributes = libc::mount_attr {
        attr_set,
        attr_clr,
        propagation: 0,
        userns_fd: 0,
    };

    // SAFETY: the path and the attributes outlive the call, and their size is passed.
    let result = unsafe {
        libc::syscall(
            libc::SYS_mount_setattr,
            libc::AT_FDCWD,
            path.as_ptr(),
            libc::AT_RECURSIVE,
            &raw const attributes,
            size_of_val(&attributes),
        )
    };
    checked(result).map(drop)
}

/// Sends another process one byte, and up to two files with it.
pub(super) fn send_files(socket: &impl AsRawFd, files: &[BorrowedFd<'_>]) -> io::Result<()> {
    let files: Vec<RawFd> = files.iter().map(AsRawFd::as_raw_fd).collect();
    let (text, message) = ([IoSlice::new(b"!")], [ControlMessage::ScmRights(&files)]);
    sendmsg::<()>(
        socket.as_raw_fd(),
        &text,
        &message,
        MsgFlags::MSG_NOSIGNAL,
        None,
    )?;
    Ok(())
}

/// Receives the files that another process has sent. There are none if no process is left that could send them.
pub(super) fn receive_files(socket: &impl AsRawFd) -> io::Result<Vec<OwnedFd>> {
    let mut byte = [0];
    let mut text = [IoSliceMut::new(&mut byte)];
    let mut space = nix::cmsg_space!([RawFd; 2]);
    let flags = MsgFlags::MSG_CMSG_CLOEXEC;
    let message = recvmsg::<()>(socket.as_raw_fd(), &mut text, Some(&mut space), flags)?;
    let files = message.cmsgs()?.flat_map(|message| match message {
        ControlMessageOwned::ScmRights(files) => files,
        _ => Vec::new(),
    });
    // SAFETY: the kernel has just created these descriptors for this process, and nothing else knows their numbers.
    Ok(files
        .map(|file| unsafe { OwnedFd::from_raw_fd(file) })
        .collect())
}

/// Returns a descriptor for the same open file as a descriptor of a traced process.
pub(crate) fn copy_descriptor(process: i32, descriptor: i32) -> Result<OwnedFd, Errno> {
    // SAFETY: both calls take only numbers, and return a new descriptor that nothing else knows.
    unsafe {
        let process = Errno::result(libc::syscall(libc::SYS_pidfd_open, process, 0))?;
        let process = OwnedFd::from_raw_fd(process as RawFd);
        let copy = libc::syscall(libc::SYS_pidfd_getfd, process.as_raw_fd(), descriptor, 0);
        Ok(OwnedFd::from_raw_fd(Errno::result(copy)? as RawFd))
    }
}

/// Queues an empty message with files at a Unix datagram socket. `number` makes the socket's name unique.
pub(crate) fn send_to_itself<'a>(
    socket: &OwnedFd,
    number: u32,
    files: impl Iterator<Item = &'a OwnedFd>,
) -> Result<(), Errno> {
    let socket = socket.as_raw_fd();
    let unspecified = libc::sockaddr {
        sa_family: libc::AF_UNSPEC as u16,
        sa_data: [0; 14],
    };
    // One of a pair accepts only messages of the other, until it is disconnected.
    // SAFETY: the address outlives the call, and its size is passed.
    Errno::result(unsafe {
        libc::connect(
            socket,
            &raw const unspecified,
            size_of_val(&unspecified) as u32,
        )
    })?;

    let name = UnixAddr::new_abstract(&number.to_ne_bytes())?;
    // This fails if an earlier message has given the socket its name.
    let _ = bind(socket, &name);
    let files: Vec<RawFd> = files.map(AsRawFd::as_raw_fd).collect();
    let message = [ControlMessage::ScmRights(&files)];
    sendmsg(
        socket,
        &[IoSlice::new(&[])],
        &message,
        MsgFlags::MSG_DONTWAIT,
        Some(&name),
    )
    .map(drop)
}

/// Creates an inotify instance whose reads never wait.
pub(crate) fn inotify() -> Result<OwnedFd, Errno> {
    // SAFETY: the call takes only a number, and returns a new descriptor that nothing else knows.
    unsafe {
        let descriptor = Errno::result(libc::inotify_init1(libc::IN_NONBLOCK | libc::IN_CLOEXEC))?;
        Ok(OwnedFd::from_raw_fd(descriptor))
    }
}

pub(crate) fn add_watch(inotify: &impl AsRawFd, path: &Path, mask: u32) -> Result<i32, Errno> {
    // SAFETY: the path outlives the call.
    let add =
        |path: &CStr| unsafe { libc::inotify_add_watch(inotify.as_raw_fd(), path.as_ptr(), mask) };
    Errno::result(path.with_nix_path(add)?)
}

pub(crate) fn remove_watch(inotify: &impl AsRawFd, watch: i32) -> Result<(), Errno> {
    // SAFETY: the call takes only numbers.
    Errno::result(unsafe { libc::inotify_rm_watch(inotify.as_raw_fd(), watch) }).map(drop)
}

/// Calls a function with the content of a file, of which only the parts that it looks at are read.
pub(super) fn with_mapped<T>(file: &File, look: impl FnOnce(&[u8]) -> T) -> io::Result<T> {
    let length = NonZeroUsize::new(file.metadata()?.len() as usize).ok_or(Errno::EINVAL)?;
    // SAFETY: the mapping is new, and the slice does not outlive it. No program of the world runs meanwhile, and code
    // that is loaded must not be changed from outside.
    unsafe {
        let start = mmap(
            None,
            length,
            ProtFlags::PROT_READ,
            MapFlags::MAP_PRIVATE,
            file,
            0,
        )?;
        let result = look(std::slice::from_raw_parts(
            start.as_ptr().cast(),
            length.get(),
        ));
        munmap(start, length.get())?;
        Ok(result)
    }
}

/// Ends a forked process, without the destructors and buffers that it has from its parent.
pub(super) fn exit() -> ! {
    // SAFETY: the call takes only a number and does not return.
    unsafe { libc::_exit(0) }
}

pub(super) fn checked(result: i64) -> io::Result<i64> {
    match result {
        -1 => Err(io::Error::last_os_error()),
        result => Ok(result),
    }
}
