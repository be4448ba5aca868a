//! Reading and writing, for pipes, sockets and everything else that the kernel does not handle.
//!
//! For example, a program writes 100 KiB to an empty pipe. 64 KiB fit, which the thread keeps as its
//! [`progress`](crate::supervisor::Thread::progress). It waits, and continues with the rest when the reader has made
//! room. If the pipe is non-blocking or a signal arrives, the call returns 65,536.

use std::os::fd::RawFd;

use nix::errno::Errno;
use nix::libc;

use super::addresses::{destination, encode, write_address, write_sender};
use super::buffers::Buffers;
use super::control::{Arrival, write_controls};
use super::sockets::socket_of;
use super::{Call, CallResult, Reply, check_flags};
use crate::abi::{IoVec, MMsgHdr, MsgHdr, Timespec};
use crate::kernel::{Kind, Message, NEVER, ObjectId, Socket, Time};
use crate::memory::Ptr;
use crate::supervisor::{After, Awaited, Supervisor};

/// The most bytes that are copied at once. No buffer is larger.
const CHUNK: usize = 4 << 20;

/// Where a call has the address of the other side and control messages.
#[derive(Clone, Copy)]
enum Envelope {
    None,
    /// The address of `sendto`, with its length.
    To(Ptr, u32),
    /// The room for the address of `recvfrom`, with its length.
    From(Ptr, Ptr<u32>),
    Header(Ptr<MsgHdr>),
}

impl Supervisor {
    pub(super) fn progress(&self, call: &Call) -> usize {
        self.threads
            .get(&call.thread)
            .map_or(0, |thread| thread.progress)
    }

    /// Ends a call that cannot continue, or lets it wait. If it has moved bytes, it returns their number, not an error.
    pub(super) fn pause(
        &mut self,
        call: &Call,
        done: usize,
        reply: Result<Reply, Errno>,
    ) -> CallResult {
        if let (Ok(_), Some(thread)) = (&reply, self.threads.get_mut(&call.thread)) {
            thread.progress = done;
        }
        reply.or_else(|error| {
            if done > 0 {
                Ok(Reply::Result(done as i64))
            } else {
                Err(error)
            }
        })
    }

    fn receive(
        &mut self,
        call: &Call,
        id: ObjectId,
        into: &Buffers,
        flags: i32,
        envelope: Envelope,
    ) -> CallResult {
        let block =
            |supervisor: &Self| supervisor.block(call, id, flags, |socket| socket.receive_timeout);
        match self.kernel.object(id).kind {
            Kind::Signals { is_there: true, .. } => {
                return Ok(Reply::KernelThen(After::SignalsRead));
            }
            Kind::Signals { .. } if into.length() < size_of::<libc::signalfd_siginfo>() => {
                return Err(Errno::EINVAL);
            }
            Kind::Signals { .. } => return block(self),
            // Unlike `recv`, an empty `read` leaves a datagram in the queue.
            Kind::Datagrams(_) if into.length() == 0 && matches!(envelope, Envelope::None) => {
                return Ok(Reply::Result(0));
            }
            Kind::Random => {
                let bytes = self.random(call, into.length().min(32 << 20));
                into.scatter(0, &bytes)?;
                return Ok(Reply::Result(bytes.len() as i64));
            }
            _ => {}
        }
        // There is never urgent data.
        if flags & libc::MSG_OOB != 0 {
            return Err(Errno::EINVAL);
        }
        if flags & libc::MSG_ERRQUEUE != 0 {
            self.kernel.take_error(id)?;
            return Err(self.refuse(call, "MSG_ERRQUEUE", Errno::EAGAIN));
        }

        let peeks = flags & libc::MSG_PEEK != 0;
        let is_stream = self
            .kernel
            .socket(id)
            .is_ok_and(|it| it.style == libc::SOCK_STREAM);
        let least = self.least_to_receive(id, into.length(), flags);
        if peeks
            && self.kernel.awaits_bytes(id, least)
            && let Ok(wait) = block(self)
        {
            return Ok(wait);
        }

        let mut done = self.progress(call);
        let message = loop {
            // An error that follows some bytes is left for the next call.
            if done > 0 && self.kernel.has_only_error(id) {
                break Message::default();
            }
            let message = match self.kernel.receive(id, into.length() - done, peeks) {
                Ok(message) => message,
                Err(Errno::EAGAIN) => return self.pause(call, done, block(self)),
                Err(error) => return self.pause(call, done, Err(error)),
            };
            if !(is_stream && flags & libc::MSG_TRUNC != 0) {
                into.scatter(done, &message.bytes)?;
            }
            done += message.bytes.len();
            if peeks || done >= least || message.bytes.is_empty() || !message.passed.is_empty() {
                break message;
            }
        };
        if let Some(thread) = self
            .threads
            .get_mut(&call.thread)
            .filter(|_| done > 0 && !peeks)
        {
            thread.busy_weight = 0;
        }
        if flags & libc::MSG_TRUNC != 0 {
            done += message.cut_off;
        }
        self.fill_envelope(call, id, envelope, message, done, flags)
    }

    /// Returns for how many of `length` bytes a read waits, beyond the first.
    fn least_to_receive(&self, id: ObjectId, length: usize, flags: i32) -> usize {
        match self.kernel.socket(id) {
            Ok(socket) if socket.style != libc::SOCK_STREAM => 0,
            Ok(_) if flags & libc::MSG_WAITALL != 0 => length,
            Ok(socket) => socket.low_water().min(length),
            Err(_) => 0,
        }
    }

    /// Tells a program what came with the `length` bytes that it has received.
    fn fill_envelope(
        &mut self,
        call: &Call,
        id: ObjectId,
        envelope: Envelope,
        message: Message,
        length: usize,
        flags: i32,
    ) -> CallResult {
        let name = |socket: &Socket| {
            message
                .from
                .as_ref()
                .map_or(Vec::new(), |from| encode(from, socket.domain))
        };
        match envelope {
            Envelope::None | Envelope::To(..) => {}
            Envelope::From(at, room) => write_address(&name(self.kernel.socket(id)?), at, room)?,
            Envelope::Header(at) => {
                let (socket, mut header) = (self.kernel.socket(id)?, at.read()?);
                header.flags = if message.cut_off > 0 {
                    libc::MSG_TRUNC
                } else {
                    0
                };
                if !message.passed.is_empty() {
                    if call.canonical == libc::SYS_recvmsg {
                        let arrival = Arrival {
                            header: at,
                            closes_on_exec: flags & libc::MSG_CMSG_CLOEXEC != 0,
                            length,
                            flags: header.flags,
                            name: (name(socket), header.name_length),
                            passed: message.passed,
                        };
                        return self.deliver_descriptors(call, id, arrival);
                    }
                    header.flags |= libc::MSG_CTRUNC;
                }
                write_controls(self, call, &mut header, socket, &message)?;
                at.write(header)?;
                write_sender(call, &name(socket), at)?;
            }
        }
        self.kernel.drop_passed(message.passed);
        Ok(Reply::Result(length as i64))
    }

    /// Returns an empty message with the address and the control messages that a program has given.
    fn open_envelope(
        &mut self,
        call: &Call,
        id: ObjectId,
        envelope: Envelope,
    ) -> Result<Message, Errno> {
        let mut message = Message::default();
        let (at, length) = match envelope {
            Envelope::None | Envelope::From(..) => return Ok(message),
            Envelope::To(at, length) => (at, length),
            Envelope::Header(header) => {
                let header = header.read()?;
                self.add_controls(call, id, &header, &mut message)?;
                (call.pointer(header.name), header.name_length)
            }
        };
        if at.is_null() || length == 0 {
            return Ok(message);
        }

        let socket = self.kernel.socket(id)?;
        if self.kernel.datagrams(id).is_some() {
            message.to = destination(call, socket, at, length)?;
        } else if (socket.domain, socket.style) == (libc::AF_UNIX, libc::SOCK_STREAM) {
            return Err(self
                .kernel
                .stream(id)
                .map_or(Errno::EOPNOTSUPP, |_| Errno::EISCONN));
        }
        Ok(message)
    }

    fn transmit(
        &mut self,
        call: &Call,
        id: ObjectId,
        from: &Buffers,
        flags: i32,
        envelope: Envelope,
    ) -> CallResult {
        let is_datagram = self.kernel.datagrams(id).is_some();
        let unsupported =
            libc::MSG_OOB | libc::MSG_FASTOPEN | if is_datagram { libc::MSG_MORE } else { 0 };
        if flags & unsupported != 0 {
            return Err(self.refuse(call, &format!("flags {flags:#x}"), Errno::EOPNOTSUPP));
        }
        let mut done = self.progress(call);
        let mut message =
            self.open_envelope(call, id, if done == 0 { envelope } else { Envelope::None })?;
        let is_hosts = matches!(self.kernel.object(id).kind, Kind::Hosts { .. });
        let is_netlink = self
            .kernel
            .socket(id)
            .is_ok_and(|it| it.domain == libc::AF_NETLINK);
        if is_hosts || is_netlink {
            let bytes = from.gather(0, usize::MAX)?;
            if is_hosts {
                return self.handle_order(call, &bytes);
            }
            self.answer_netlink(call, id, &bytes)?;
            return Ok(Reply::Result(bytes.len() as i64));
        }

        let most = self
            .kernel
            .pipe_end(id)
            .map_or(CHUNK, |end| self.kernel.pipe(end.pipe).capacity);
        let is_stream = self
            .kernel
            .socket(id)
            .is_ok_and(|it| it.style == libc::SOCK_STREAM);
        loop {
            // Copying more than fits would make a long write to a slow reader quadratic.
            let most = if is_stream {
                self.kernel.room(id).clamp(1, most)
            } else {
                most
            };
            // A Unix socket reports a reset only to a sender that was waiting.
            if call.again.is_some()
                && self.kernel.stream(id).is_some()
                && let Err(error) = self.kernel.take_error(id)
            {
                return self.pause(call, done, Err(error));
            }
            message.bytes = from.gather(done, most)?;
            match self.send_part(call, id, &message, flags) {
                Ok(count) => done += count,
                Err(Errno::EAGAIN) => {
                    let reply = self.block(call, id, flags, |socket| socket.send_timeout);
                    return self.pause(call, done, reply);
                }
                Err(error) => return self.pause(call, done, Err(error)),
            }
            if done >= from.length() {
                return Ok(Reply::Result(done as i64));
            }
            message = Message::default();
        }
    }

    /// Sends as much of a message as fits, without waiting.
    pub(super) fn send_part(
        &mut self,
        call: &Call,
        id: ObjectId,
        message: &Message,
        flags: i32,
    ) -> Result<usize, Errno> {
        let sent = self.kernel.transmit(id, message);
        match sent {
            Ok(count) => self.digest.add_bytes(&message.bytes[..count]),
            // As in `yes | head -1`, where the signal is what ends `yes`.
            Err(Errno::EPIPE)
                if flags & libc::MSG_NOSIGNAL == 0 && self.kernel.datagrams(id).is_none() =>
            {
                self.signal(call.thread, libc::SIGPIPE);
            }
            Err(_) => {}
        }
        sent
    }

    /// Waits for an object. Fails with `EAGAIN` if the program does not want to wait, or after a socket's timeout.
    pub(super) fn block(
        &self,
        call: &Call,
        id: ObjectId,
        flags: i32,
        timeout: fn(&Socket) -> Option<Time>,
    ) -> CallResult {
        let object = self.kernel.find(id).ok_or(Errno::EBADF)?;
        if object.nonblocking || flags & libc::MSG_DONTWAIT != 0 {
            return Err(Errno::EAGAIN);
        }
        self.wait_for_object(call, id, object.socket.as_ref().and_then(timeout))
    }

    /// Waits for a change of an object. Fails with `EAGAIN` after the timeout.
    pub(super) fn wait_for_object(
        &self,
        call: &Call,
        id: ObjectId,
        timeout: Option<Time>,
    ) -> CallResult {
        let now = self.kernel.now;
        if call.again.is_some_and(|until| until <= now) {
            return Err(Errno::EAGAIN);
        }
        let until = self.after(call, timeout.unwrap_or(NEVER));
        self.wait_until(call, Awaited::Objects(vec![id]), |_| Ok(until))
    }

    /// Returns random bytes, which depend only on the seed and on this call.
    fn random(&mut self, call: &Call, count: usize) -> Vec<u8> {
        if let Some(bytes) = self.own_random(call, count) {
            return bytes;
        }
        let calls = self
            .threads
            .get(&call.thread)
            .map_or(0, |thread| thread.calls);
        self.randomness.bytes(count, call.thread as u64, calls)
    }
}

pub(super) fn read(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    buffer: Ptr,
    length: u64,
) -> CallResult {
    let Some(id) = supervisor.object_of(call, descriptor) else {
        return Ok(Reply::Kernel);
    };
    supervisor.receive(call, id, &Buffers::one(buffer, length), 0, Envelope::None)
}

pub(super) fn readv(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    list: Ptr<IoVec>,
    count: u64,
) -> CallResult {
    let Some(id) = supervisor.object_of(call, descriptor) else {
        return Ok(Reply::Kernel);
    };
    supervisor.receive(
        call,
        id,
        &Buffers::vectored(list, count)?,
        0,
        Envelope::None,
    )
}

pub(super) fn write(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    buffer: Ptr,
    length: u64,
) -> CallResult {
    let Some(id) = supervisor.object_of(call, descriptor) else {
        return Ok(Reply::Kernel);
    };
    supervisor.transmit(call, id, &Buffers::one(buffer, length), 0, Envelope::None)
}

pub(super) fn writev(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    list: Ptr<IoVec>,
    count: u64,
) -> CallResult {
    let Some(id) = supervisor.object_of(call, descriptor) else {
        return Ok(Reply::Kernel);
    };
    supervisor.transmit(
        call,
        id,
        &Buffers::vectored(list, count)?,
        0,
        Envelope::None,
    )
}

/// Handles `preadv2` and `pwritev2`. At offset -1, they also work on pipes and sockets.
pub(super) fn vectored_at(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    list: Ptr<IoVec>,
    count: u64,
    offset: i64,
    _high_offset: u64,
    flags: i32,
) -> CallResult {
    let (Some(id), -1) = (supervisor.object_of(call, descriptor), offset) else {
        return Ok(Reply::Kernel);
    };

    let buffers = Buffers::vectored(list, count)?;
    let flags = if flags & libc::RWF_NOWAIT == 0 {
        0
    } else {
        libc::MSG_DONTWAIT
    };
    if call.canonical == libc::SYS_preadv2 {
        supervisor.receive(call, id, &buffers, flags, Envelope::None)
    } else {
        supervisor.transmit(call, id, &buffers, flags, Envelope::None)
    }
}

pub(super) fn recvfrom(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    buffer: Ptr,
    length: u64,
    flags: i32,
    address: Ptr,
    address_length: Ptr<u32>,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    let envelope = Envelope::From(address, address_length);
    supervisor.receive(call, id, &Buffers::one(buffer, length), flags, envelope)
}

pub(super) fn recvmsg(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    header: Ptr<MsgHdr>,
    flags: i32,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    let buffers = Buffers::from_message(call, header)?;
    supervisor.receive(call, id, &buffers, flags, Envelope::Header(header))
}

pub(super) fn sendto(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    buffer: Ptr,
    length: u64,
    flags: i32,
    address: Ptr,
    address_length: u32,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    let envelope = Envelope::To(address, address_length);
    supervisor.transmit(call, id, &Buffers::one(buffer, length), flags, envelope)
}

pub(super) fn sendmsg(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    header: Ptr<MsgHdr>,
    flags: i32,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    let buffers = Buffers::from_message(call, header)?;
    supervisor.transmit(call, id, &buffers, flags, Envelope::Header(header))
}

/// Handles `sendmmsg` and `recvmmsg`. Unlike in Linux, only the first message is waited for.
pub(super) fn mmsg(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    list: Ptr<MMsgHdr>,
    count: u32,
    flags: i32,
    timeout: Ptr<Timespec>,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    let receives = call.canonical == libc::SYS_recvmmsg;
    if receives && let Some(timeout) = timeout.read_optional()? {
        timeout.to_time()?;
    }
    let waits = !supervisor.kernel.object(id).nonblocking
        && flags & (libc::MSG_DONTWAIT | libc::MSG_WAITFORONE) == 0;
    if receives && waits && count > 1 {
        return Err(supervisor.refuse(call, "blocking, without MSG_WAITFORONE", Errno::ENOSYS));
    }

    let is_datagram = supervisor.kernel.datagrams(id).is_some();
    let most = if is_datagram { libc::UIO_MAXIOV } else { 1 };
    let transfer = if receives { recvmsg } else { sendmsg };
    let mut moved = 0;
    while moved < count.min(most as u32) {
        let entry = list.at(moved.into());
        let flags = flags | if moved > 0 { libc::MSG_DONTWAIT } else { 0 };
        match transfer(supervisor, call, descriptor, entry.cast(), flags) {
            Ok(Reply::Result(length)) => entry.update(|it| it.length = length as u32)?,
            other if moved == 0 => return other,
            _ => break,
        }
        moved += 1;
    }
    Ok(Reply::Result(moved.into()))
}

pub(super) fn getrandom(
    supervisor: &mut Supervisor,
    call: &Call,
    buffer: Ptr,
    length: usize,
    flags: u32,
) -> CallResult {
    const SOURCES: u32 = libc::GRND_RANDOM | libc::GRND_INSECURE;
    check_flags(flags, libc::GRND_NONBLOCK | SOURCES)?;
    if flags & SOURCES == SOURCES {
        return Err(Errno::EINVAL);
    }

    let bytes = supervisor.random(call, length.min(1 << 20));
    buffer.write_array(&bytes)?;
    Ok(Reply::Result(bytes.len() as i64))
}
