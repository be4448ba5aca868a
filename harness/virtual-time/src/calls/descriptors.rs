//! Descriptors. The kernel chooses their numbers, but what they stand for may be simulated here.
//!
//! For example, a program opens a socket and expects the lowest free number, say 5. So the kernel opens an `eventfd` in
//! its place, which nobody ever reads. That one gets number 5. The stand-in of a Unix socket is a real Unix socket,
//! through which [descriptors arrive](super::control).

use nix::errno::Errno;
use nix::libc;

use super::{Call, Reply, is_open};
use crate::kernel::{Kind, ObjectId};
use crate::memory;
use crate::supervisor::{After, Descriptor, Supervisor};

const UNIX: u64 = libc::AF_UNIX as u64;
const DATAGRAMS: u64 = libc::SOCK_DGRAM as u64;

/// Linux's default for `fs.pipe-max-size`.
const PIPE_MAX: usize = 1 << 20;

impl Supervisor {
    fn is_unix(&self, object: ObjectId) -> bool {
        self.kernel
            .socket(object)
            .is_ok_and(|socket| socket.domain == libc::AF_UNIX)
    }

    fn set_closes_on_exec(&mut self, call: &Call, closes_on_exec: bool) -> Reply {
        let process = self.processes.entry(call.process).or_default();
        if let Some(descriptor) = process.descriptors.get_mut(&call.int(0)) {
            descriptor.closes_on_exec = closes_on_exec;
        }
        Reply::Kernel
    }

    /// Gives an object a new descriptor. The flags are `O_NONBLOCK` and `O_CLOEXEC`, which have the same values in all
    /// calls.
    pub(super) fn open_as(&mut self, object: ObjectId, flags: u64) -> Reply {
        let closes_on_exec = flags & libc::O_CLOEXEC as u64 != 0;
        self.kernel.object(object).nonblocking = flags & libc::O_NONBLOCK as u64 != 0;
        let closing = flags & libc::O_CLOEXEC as u64;
        let (number, arguments) = if self.is_unix(object) {
            (libc::SYS_socket, [UNIX, DATAGRAMS | closing, 0, 0, 0, 0])
        } else {
            (libc::SYS_eventfd2, [0, closing, 0, 0, 0, 0])
        };
        Reply::Instead {
            number: number as u64,
            arguments,
            then: After::Descriptor {
                object,
                closes_on_exec,
            },
        }
    }

    pub(super) fn open_object(&mut self, kind: Kind, flags: u64) -> Result<Reply, Errno> {
        let object = self.kernel.create(kind);
        Ok(self.open_as(object, flags))
    }

    /// Gives the two ends of a pipe or socket pair their descriptors.
    pub(super) fn open_pair(&mut self, ends: [ObjectId; 2], address: u64, flags: u64) -> Reply {
        for end in ends {
            self.kernel.object(end).nonblocking = flags & libc::O_NONBLOCK as u64 != 0;
        }

        let closing = flags & libc::O_CLOEXEC as u64;
        let (number, arguments) = if self.is_unix(ends[0]) {
            (
                libc::SYS_socketpair,
                [UNIX, DATAGRAMS | closing, 0, address, 0, 0],
            )
        } else {
            (libc::SYS_pipe2, [address, closing, 0, 0, 0, 0])
        };
        Reply::Instead {
            number: number as u64,
            arguments,
            then: After::Pair {
                ends,
                address,
                closes_on_exec: closing != 0,
            },
        }
    }

    /// Records that a descriptor stands for an object.
    pub(crate) fn attach(&mut self, process: i32, number: i32, descriptor: Descriptor) {
        self.kernel.hold(descriptor.object);
        let process = self.processes.entry(process).or_default();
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
}

pub(super) fn close(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    world.detach(call.process, call.int(0));
    Ok(Reply::Kernel)
}

pub(super) fn close_range(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [first, last, flags, ..] = call.arguments;
    let Some(process) = world.processes.get_mut(&call.process) else {
        return Ok(Reply::Kernel);
    };
    let is_meant = |number: &i32| (first..=last).contains(&(*number as u64));
    if flags & u64::from(libc::CLOSE_RANGE_CLOEXEC) != 0 {
        let meant = process
            .descriptors
            .iter_mut()
            .filter(|(number, _)| is_meant(number));
        meant.for_each(|(_, descriptor)| descriptor.closes_on_exec = true);
        return Ok(Reply::Kernel);
    }

    let numbers: Vec<i32> = process
        .descriptors
        .keys()
        .copied()
        .filter(is_meant)
        .collect();
    for number in numbers {
        world.detach(call.process, number);
    }
    Ok(Reply::Kernel)
}

pub(super) fn dup(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    Ok(duplicate(world, call, false))
}

/// Lets the kernel duplicate the first argument. The new descriptor stands for the same object.
fn duplicate(world: &Supervisor, call: &Call, closes_on_exec: bool) -> Reply {
    match world.object_of(call, call.arguments[0]) {
        Some(object) => Reply::KernelThen(After::Descriptor {
            object,
            closes_on_exec,
        }),
        None => Reply::Kernel,
    }
}

/// Handles `dup2` and `dup3`. What the second descriptor stood for is closed.
pub(super) fn dup_to(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    if call.arguments[0] == call.arguments[1] {
        return Ok(Reply::Kernel);
    }
    let is_third = call.number == libc::SYS_dup3 as u64;
    let closes_on_exec = is_third && call.int(2) & libc::O_CLOEXEC != 0;
    let reply = duplicate(world, call, closes_on_exec);
    let replaces_object = world.object_of(call, call.arguments[1]).is_some();
    if matches!(reply, Reply::Kernel) && replaces_object && is_open(call, call.arguments[0]) {
        world.detach(call.process, call.int(1));
    }
    Ok(reply)
}

pub(super) fn fcntl(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let Some(id) = world.object_of(call, call.arguments[0]) else {
        let mut arguments = call.arguments;
        arguments[1] = match call.int(1) {
            libc::F_SETLKW => libc::F_SETLK as u64,
            libc::F_OFD_SETLKW => libc::F_OFD_SETLK as u64,
            _ => return Ok(Reply::Kernel),
        };
        return world.try_lock(call, arguments);
    };

    let argument = call.int(2);
    match call.int(1) {
        libc::F_DUPFD => Ok(duplicate(world, call, false)),
        libc::F_DUPFD_CLOEXEC => Ok(duplicate(world, call, true)),
        libc::F_SETFD => Ok(world.set_closes_on_exec(call, argument & libc::FD_CLOEXEC != 0)),
        command @ (libc::F_GETPIPE_SZ | libc::F_SETPIPE_SZ) => {
            let end = world.kernel.pipe_end(id).ok_or(Errno::EBADF)?;
            if command == libc::F_SETPIPE_SZ {
                let (pipe, size) = (world.kernel.pipe(end.pipe), argument as u32 as usize);
                pipe.capacity = match size.max(4096).next_power_of_two() {
                    size if size > PIPE_MAX => return Err(Errno::EPERM),
                    size if size < pipe.bytes.len() => return Err(Errno::EBUSY),
                    size => size,
                };
                world.kernel.change_pipe(end.pipe, |end| end.writes);
            }
            Ok(Reply::Result(world.kernel.pipe(end.pipe).capacity as i64))
        }
        libc::F_GETFL => {
            let access = match world.kernel.pipe_end(id) {
                Some(end) if !end.writes => libc::O_RDONLY,
                Some(end) if !end.reads => libc::O_WRONLY,
                _ => libc::O_RDWR,
            };
            let object = world.kernel.object(id);
            let flag = |is_set, flag| if is_set { flag } else { 0 };
            let flags = access
                | flag(object.nonblocking, libc::O_NONBLOCK)
                | flag(object.is_asynchronous, libc::O_ASYNC);
            Ok(Reply::Result(flags.into()))
        }
        libc::F_SETOWN => world.set_owner(call, id),
        // `F_SETSIG` and `F_SETOWN_EX`.
        10 | 15 => Err(world.refuse(call, "another signal or owner for O_ASYNC", Errno::EINVAL)),
        libc::F_SETFL => {
            world.kernel.object(id).is_asynchronous = argument & libc::O_ASYNC != 0;
            world.kernel.object(id).nonblocking = argument & libc::O_NONBLOCK != 0;
            Ok(Reply::Result(0))
        }
        _ => Ok(Reply::Kernel),
    }
}

pub(super) fn ioctl(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let Some(id) = world.object_of(call, call.arguments[0]) else {
        return Ok(Reply::Kernel);
    };
    let address = call.arguments[2];

    let tell = |count: usize| memory::write(call.thread, address, &(count as u32).to_ne_bytes());
    let is_socket = world.kernel.socket(id).is_ok();
    match u64::from(call.int(1) as u32) {
        libc::FIONBIO => {
            world.kernel.object(id).nonblocking = memory::read_u32(call.thread, address)? != 0;
        }
        libc::FIOCLEX => return Ok(world.set_closes_on_exec(call, true)),
        libc::FIONCLEX => return Ok(world.set_closes_on_exec(call, false)),
        libc::FIONREAD => tell(match &world.kernel.object(id).kind {
            Kind::Stream(stream) => stream.incoming.len(),
            Kind::Datagrams(datagrams) => {
                datagrams.queue.front().map_or(0, |next| next.bytes.len())
            }
            Kind::FileEvents(events) => events.iter().map(Vec::len).sum(),
            &Kind::Pipe(end) => world.kernel.pipe(end.pipe).bytes.len(),
            Kind::Listener { .. } => return Err(Errno::EINVAL),
            _ => 0,
        })?,
        libc::TIOCOUTQ if is_socket => tell(
            world
                .kernel
                .stream(id)
                .map_or(0, |it| world.kernel.unsent(it)),
        )?,
        libc::SIOCGIFNAME..=libc::SIOCGIFMAP if is_socket => {
            return world.describe_device(call, id);
        }
        libc::FIOASYNC => {
            world.kernel.object(id).is_asynchronous = memory::read_u32(call.thread, address)? != 0
        }
        _ => return Err(Errno::ENOTTY),
    }
    Ok(Reply::Result(0))
}

pub(super) fn pipe(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let flags = if call.number == libc::SYS_pipe2 as u64 {
        call.arguments[1]
    } else {
        0
    };
    if flags as i32 & !(libc::O_CLOEXEC | libc::O_NONBLOCK) != 0 {
        return Err(world.refuse(call, &format!("flags {flags:#x}"), Errno::EINVAL));
    }
    let pipe = world.kernel.pipe_of(None);
    let ends = [true, false].map(|reads| world.kernel.open_pipe(pipe, reads, !reads));
    Ok(world.open_pair(ends, call.arguments[0], flags))
}

pub(super) fn eventfd(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let flags = if call.number == libc::SYS_eventfd2 as u64 {
        call.arguments[1]
    } else {
        0
    };
    let is_semaphore = flags & libc::EFD_SEMAPHORE as u64 != 0;
    let counter = Kind::Counter {
        value: call.arguments[0] & 0xffff_ffff,
        is_semaphore,
    };
    world.open_object(counter, flags)
}
