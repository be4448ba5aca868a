//! Descriptors. The kernel chooses their numbers, but what they stand for may be simulated here.
//!
//! For example, a program opens an `epoll` and expects the lowest free number, say 5. So the kernel opens an `eventfd` in
//! its place, which nobody ever reads. That one gets number 5. The stand-in of a socket is a real Unix socket, on which
//! `lseek` fails as it should, and through which [descriptors arrive](super::control).

use std::os::fd::RawFd;

use nix::errno::Errno;
use nix::libc;

use super::{Call, CallResult, Reply, check_flags, is_open};
use crate::kernel::{Kind, ObjectId};
use crate::memory::Ptr;
use crate::supervisor::{After, Descriptor, Supervisor};

const UNIX: u64 = libc::AF_UNIX as u64;
const DATAGRAMS: u64 = libc::SOCK_DGRAM as u64;

/// Linux's default for `fs.pipe-max-size`.
const PIPE_MAX: usize = 1 << 20;

impl Supervisor {
    pub(crate) fn is_unix(&self, object: ObjectId) -> bool {
        self.kernel
            .socket(object)
            .is_ok_and(|socket| socket.domain == libc::AF_UNIX)
    }

    fn set_closes_on_exec(&mut self, call: &Call, number: RawFd, closes_on_exec: bool) -> Reply {
        let process = self.process_mut(call);
        if let Some(descriptor) = process.descriptors.get_mut(&number) {
            descriptor.closes_on_exec = closes_on_exec;
        }
        Reply::Kernel
    }

    /// Gives an object a new descriptor. The flags are `O_NONBLOCK` and `O_CLOEXEC`, which have the same values in all
    /// calls.
    pub(super) fn open_as(&mut self, object: ObjectId, flags: i32) -> Reply {
        let closes_on_exec = flags & libc::O_CLOEXEC != 0;
        self.kernel.object(object).nonblocking = flags & libc::O_NONBLOCK != 0;
        let closing = (flags & libc::O_CLOEXEC) as u64;
        let then = After::Descriptor {
            object,
            closes_on_exec,
        };
        if self.kernel.socket(object).is_ok() {
            Reply::instead(libc::SYS_socket, &[UNIX, DATAGRAMS | closing], then)
        } else {
            Reply::instead(libc::SYS_eventfd2, &[0, closing], then)
        }
    }

    pub(super) fn open_object(&mut self, kind: Kind, flags: i32) -> CallResult {
        let object = self.kernel.create(kind);
        Ok(self.open_as(object, flags))
    }

    /// Gives the two ends of a pipe or socket pair their descriptors.
    pub(super) fn open_pair(
        &mut self,
        ends: [ObjectId; 2],
        numbers: Ptr<[RawFd; 2]>,
        flags: i32,
    ) -> Reply {
        for end in ends {
            self.kernel.object(end).nonblocking = flags & libc::O_NONBLOCK != 0;
        }

        let closing = (flags & libc::O_CLOEXEC) as u64;
        let then = After::Pair {
            ends,
            numbers,
            closes_on_exec: closing != 0,
        };
        if self.is_unix(ends[0]) {
            let arguments = [UNIX, DATAGRAMS | closing, 0, numbers.address];
            Reply::instead(libc::SYS_socketpair, &arguments, then)
        } else {
            Reply::instead(libc::SYS_pipe2, &[numbers.address, closing], then)
        }
    }

    /// Records that a descriptor stands for an object.
    pub(crate) fn attach(&mut self, process: i32, number: i32, descriptor: Descriptor) {
        self.kernel.hold(descriptor.object);
        let process = self.processes.get_or_default(process);
        if let Some(old) = process.descriptors.insert(number, descriptor) {
            self.kernel.release(old.object);
        }
    }

    fn detach(&mut self, process: i32, number: i32) {
        let process = self.processes.get_mut(&process);
        if let Some(old) = process.and_then(|process| process.descriptors.remove(&number)) {
            self.kernel.release(old.object);
        }
    }

    /// Ends a call of `close`, without lingering any longer.
    pub(crate) fn finish_close(&mut self, call: &Call) -> Reply {
        self.detach(call.process, call.descriptor());
        Reply::Kernel
    }
}

pub(super) fn close(supervisor: &mut Supervisor, call: &Call, descriptor: RawFd) -> CallResult {
    if let Some(id) = supervisor.object_of(call, descriptor)
        && let Some(timeout) = supervisor.kernel.linger(id)
        && let Ok(wait) = supervisor.wait_for_object(call, id, Some(timeout))
    {
        return Ok(wait);
    }
    Ok(supervisor.finish_close(call))
}

pub(super) fn close_range(
    supervisor: &mut Supervisor,
    call: &Call,
    first: u32,
    last: u32,
    flags: u32,
) -> CallResult {
    check_flags(flags, libc::CLOSE_RANGE_CLOEXEC | libc::CLOSE_RANGE_UNSHARE)?;
    let Some(process) = supervisor.processes.get_mut(&call.process) else {
        return Ok(Reply::Kernel);
    };
    let is_selected = |number: &i32| (first..=last).contains(&(*number as u32));
    if flags & libc::CLOSE_RANGE_CLOEXEC != 0 {
        let meant = process
            .descriptors
            .iter_mut()
            .filter(|(number, _)| is_selected(number));
        meant.for_each(|(_, descriptor)| descriptor.closes_on_exec = true);
        return Ok(Reply::Kernel);
    }

    let numbers: Vec<i32> = process
        .descriptors
        .keys()
        .copied()
        .filter(is_selected)
        .collect();
    for number in numbers {
        supervisor.detach(call.process, number);
    }
    Ok(Reply::Kernel)
}

pub(super) fn dup(supervisor: &mut Supervisor, call: &Call, descriptor: RawFd) -> CallResult {
    Ok(duplicate(supervisor, call, descriptor, false))
}

/// Lets the kernel duplicate a descriptor. The new one stands for the same object.
fn duplicate(
    supervisor: &Supervisor,
    call: &Call,
    descriptor: RawFd,
    closes_on_exec: bool,
) -> Reply {
    match supervisor.object_of(call, descriptor) {
        Some(object) => Reply::KernelThen(After::Descriptor {
            object,
            closes_on_exec,
        }),
        None => Reply::Kernel,
    }
}

/// Closes what `new` referred to, and makes it a copy of `old`.
pub(super) fn dup3(
    supervisor: &mut Supervisor,
    call: &Call,
    old: RawFd,
    new: RawFd,
    flags: i32,
) -> CallResult {
    check_flags(flags, libc::O_CLOEXEC)?;
    if old == new {
        return Ok(Reply::Kernel);
    }
    let reply = duplicate(supervisor, call, old, flags & libc::O_CLOEXEC != 0);
    let replaces_object = supervisor.object_of(call, new).is_some();
    if matches!(reply, Reply::Kernel) && replaces_object && is_open(call, old) {
        supervisor.detach(call.process, new);
    }
    Ok(reply)
}

pub(super) fn fcntl(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    command: i32,
    argument: u64,
) -> CallResult {
    let Some(id) = supervisor.object_of(call, descriptor) else {
        let nonblocking = match command {
            libc::F_SETLKW => libc::F_SETLK as u64,
            libc::F_OFD_SETLKW => libc::F_OFD_SETLK as u64,
            _ => return Ok(Reply::Kernel),
        };
        return supervisor.try_lock(call, &[descriptor as u64, nonblocking, argument]);
    };

    let argument = argument as i32;
    match command {
        libc::F_DUPFD => Ok(duplicate(supervisor, call, descriptor, false)),
        libc::F_DUPFD_CLOEXEC => Ok(duplicate(supervisor, call, descriptor, true)),
        libc::F_SETFD => {
            Ok(supervisor.set_closes_on_exec(call, descriptor, argument & libc::FD_CLOEXEC != 0))
        }
        libc::F_GETPIPE_SZ | libc::F_SETPIPE_SZ => {
            let end = supervisor.kernel.pipe_end(id).ok_or(Errno::EBADF)?;
            if command == libc::F_SETPIPE_SZ {
                let (pipe, size) = (supervisor.kernel.pipe(end.pipe), argument as u32 as usize);
                pipe.capacity = match size.max(4096).next_power_of_two() {
                    size if size > PIPE_MAX => return Err(Errno::EPERM),
                    size if size < pipe.bytes.len() => return Err(Errno::EBUSY),
                    size => size,
                };
                supervisor.kernel.change_pipe(end.pipe, |end| end.writes);
            }
            Ok(Reply::Result(
                supervisor.kernel.pipe(end.pipe).capacity as i64,
            ))
        }
        libc::F_GETFL => {
            let access = match supervisor.kernel.pipe_end(id) {
                Some(end) if !end.writes => libc::O_RDONLY,
                Some(end) if !end.reads => libc::O_WRONLY,
                _ => libc::O_RDWR,
            };
            let object = supervisor.kernel.object(id);
            let flag = |is_set, flag| if is_set { flag } else { 0 };
            let flags = access
                | flag(object.nonblocking, libc::O_NONBLOCK)
                | flag(object.appends, libc::O_APPEND)
                | flag(object.is_asynchronous, libc::O_ASYNC);
            Ok(Reply::Result(flags.into()))
        }
        libc::F_SETOWN => supervisor.set_owner(call, id, argument),
        // `F_SETSIG` and `F_SETOWN_EX`.
        10 | 15 => {
            Err(supervisor.refuse(call, "another signal or owner for O_ASYNC", Errno::EINVAL))
        }
        libc::F_SETFL => {
            supervisor.kernel.object(id).appends = argument & libc::O_APPEND != 0;
            supervisor.kernel.object(id).is_asynchronous = argument & libc::O_ASYNC != 0;
            supervisor.kernel.object(id).nonblocking = argument & libc::O_NONBLOCK != 0;
            Ok(Reply::Result(0))
        }
        _ => Ok(Reply::Kernel),
    }
}

pub(super) fn ioctl(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    command: u32,
    argument: Ptr<u32>,
) -> CallResult {
    let Some(id) = supervisor.object_of(call, descriptor) else {
        return Ok(Reply::Kernel);
    };

    let write = |count: usize| argument.write(count as u32);
    let is_socket = supervisor.kernel.socket(id).is_ok();
    let is_tcp = supervisor.kernel.socket(id).is_ok_and(|it| it.is_tcp());
    match u64::from(command) {
        libc::FIONBIO => {
            supervisor.kernel.object(id).nonblocking = argument.read()? != 0;
        }
        libc::FIOCLEX => return Ok(supervisor.set_closes_on_exec(call, descriptor, true)),
        libc::FIONCLEX => return Ok(supervisor.set_closes_on_exec(call, descriptor, false)),
        libc::FIONREAD => write(match &supervisor.kernel.object(id).kind {
            Kind::Stream(stream) => stream.incoming.len(),
            Kind::Tcp(_) => supervisor.kernel.connection(id).map_or(0, |it| it.unread()),
            Kind::Datagrams(datagrams) => {
                datagrams.queue.front().map_or(0, |next| next.bytes.len())
            }
            Kind::FileEvents(events) => events.iter().map(Vec::len).sum(),
            &Kind::Pipe(end) => supervisor.kernel.pipe(end.pipe).bytes.len(),
            Kind::Listener { .. } => return Err(Errno::EINVAL),
            Kind::Counter { .. } | Kind::Timer(_) | Kind::Signals { .. } => {
                return Err(Errno::ENOTTY);
            }
            _ => 0,
        })?,
        libc::TIOCOUTQ | libc::SIOCOUTQNSD if supervisor.kernel.listens(id) && is_tcp => {
            return Err(Errno::EINVAL);
        }
        libc::TIOCOUTQ if is_socket => write(supervisor.kernel.queued(id))?,
        libc::SIOCOUTQNSD if is_tcp => {
            write(supervisor.kernel.connection(id).map_or(0, |it| it.unsent()))?
        }
        libc::SIOCGIFNAME..=libc::SIOCGIFMAP if is_socket => {
            return supervisor.describe_device(call, id, command.into(), argument.cast());
        }
        libc::FIOASYNC => supervisor.kernel.object(id).is_asynchronous = argument.read()? != 0,
        _ => return Err(Errno::ENOTTY),
    }
    Ok(Reply::Result(0))
}

pub(super) fn pipe2(
    supervisor: &mut Supervisor,
    call: &Call,
    result: Ptr<[RawFd; 2]>,
    flags: i32,
) -> CallResult {
    if flags & !(libc::O_CLOEXEC | libc::O_NONBLOCK) != 0 {
        return Err(supervisor.refuse(call, &format!("flags {flags:#x}"), Errno::EINVAL));
    }
    let pipe = supervisor.kernel.pipe_of(None);
    let ends = [true, false].map(|reads| supervisor.kernel.open_pipe(pipe, reads, !reads));
    Ok(supervisor.open_pair(ends, result, flags))
}

pub(super) fn eventfd2(
    supervisor: &mut Supervisor,
    _: &Call,
    value: u32,
    flags: i32,
) -> CallResult {
    check_flags(
        flags,
        libc::EFD_SEMAPHORE | libc::EFD_CLOEXEC | libc::EFD_NONBLOCK,
    )?;
    let is_semaphore = flags & libc::EFD_SEMAPHORE != 0;
    let counter = Kind::Counter {
        value: value.into(),
        is_semaphore,
    };
    supervisor.open_object(counter, flags)
}
