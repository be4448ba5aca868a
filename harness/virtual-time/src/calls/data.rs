//! Reading and writing, for pipes, sockets and everything else that the kernel does not handle.
//!
//! For example, a program writes 100 KiB to an empty pipe. 64 KiB fit, which the thread keeps as its
//! [`progress`](crate::supervisor::Thread::progress). It waits, and continues with the rest when the reader has made
//! room. If the pipe is non-blocking or a signal arrives, the call returns 65,536.

use nix::errno::Errno;
use nix::libc;

use super::addresses::{destination, encode, tell};
use super::control::{Arrival, tell_header};
use super::sockets::own;
use super::{Call, Reply};
use crate::kernel::{Kind, Message, NEVER, ObjectId, Socket, Time};
use crate::memory;
use crate::supervisor::{After, Awaited, Supervisor};

/// The offsets of fields in a `msghdr`.
const NAME_LENGTH: u64 = 8;
const BUFFERS: u64 = 16;
pub(super) const CONTROL: u64 = 32;
pub(super) const CONTROL_LENGTH: u64 = 40;
pub(super) const FLAGS: u64 = 48;
/// The offset of the length in a `mmsghdr`, and the size of one.
const LENGTH: u64 = 56;
const MULTIPLE: u64 = 64;

/// The most bytes that are copied at once. No buffer is larger.
const CHUNK: usize = 4 << 20;

/// Parts of a program's memory, each with its address and length.
pub(crate) struct Buffers(Vec<(u64, usize)>);

impl Buffers {
    pub(crate) fn one(address: u64, length: u64) -> Self {
        Self(vec![(address, (length as usize).min(i32::MAX as usize))])
    }

    /// Reads the buffers from an array of `iovec`.
    pub(crate) fn listed(call: &Call, address: u64, count: u64) -> Result<Self, Errno> {
        if count > libc::UIO_MAXIOV as u64 {
            return Err(Errno::EINVAL);
        }
        let words = memory::read_words(call.thread, address, 2 * count as usize)?;
        let pairs = words.chunks_exact(2);
        Ok(Self(
            pairs
                .flat_map(|pair| Self::one(pair[0], pair[1]).0)
                .collect(),
        ))
    }

    /// Reads the buffers from a `msghdr`.
    pub(crate) fn of_message(call: &Call, header: u64) -> Result<Self, Errno> {
        let words = memory::read_words(call.thread, header + BUFFERS, 2)?;
        Self::listed(call, words[0], words[1])
    }

    pub(crate) fn length(&self) -> usize {
        self.0.iter().map(|(_, length)| length).sum()
    }

    /// Returns the parts that hold up to `most` bytes, after the first `skipped`.
    fn parts(&self, mut skipped: usize, mut most: usize) -> impl Iterator<Item = (u64, usize)> {
        self.0.iter().map(move |(address, length)| {
            let start = skipped.min(*length);
            let count = most.min(length - start);
            (skipped, most) = (skipped - start, most - count);
            (address.wrapping_add(start as u64), count)
        })
    }

    pub(crate) fn gather(
        &self,
        thread: i32,
        skipped: usize,
        most: usize,
    ) -> Result<Vec<u8>, Errno> {
        let mut bytes = Vec::new();
        for (address, length) in self.parts(skipped, most) {
            bytes.extend(memory::read(thread, address, length)?);
        }
        Ok(bytes)
    }

    pub(super) fn scatter(
        &self,
        thread: i32,
        skipped: usize,
        mut bytes: &[u8],
    ) -> Result<(), Errno> {
        for (address, length) in self.parts(skipped, bytes.len()) {
            let (part, rest) = bytes.split_at(length);
            memory::write(thread, address, part)?;
            bytes = rest;
        }
        Ok(())
    }
}

/// Where a call has the address of the other side and control messages.
#[derive(Clone, Copy)]
enum Envelope {
    None,
    /// The last two arguments of `sendto` or `recvfrom`.
    Arguments,
    /// A `msghdr`.
    Header(u64),
}

impl Supervisor {
    fn progress(&self, call: &Call) -> usize {
        self.threads
            .get(&call.thread)
            .map_or(0, |thread| thread.progress)
    }

    /// Ends a call that cannot continue, or lets it wait. If it has moved bytes, it returns their number, not an error.
    fn pause(
        &mut self,
        call: &Call,
        done: usize,
        reply: Result<Reply, Errno>,
    ) -> Result<Reply, Errno> {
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
    ) -> Result<Reply, Errno> {
        let block = |world: &Self| world.block(call, id, flags, |socket| socket.receive_timeout);
        match self.kernel.object(id).kind {
            Kind::Signals { is_there: true, .. } => {
                return Ok(Reply::KernelThen(After::SignalsRead));
            }
            Kind::Signals { .. } => return block(self),
            Kind::Random => {
                let bytes = self.random(call, into.length().min(32 << 20));
                into.scatter(call.thread, 0, &bytes)?;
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
        let wants_all = is_stream && flags & libc::MSG_WAITALL != 0 && !peeks;
        let mut done = self.progress(call);
        let message = loop {
            let message = match self.kernel.receive(id, into.length() - done, peeks) {
                Ok(message) => message,
                Err(Errno::EAGAIN) => return self.pause(call, done, block(self)),
                Err(error) => return self.pause(call, done, Err(error)),
            };
            if !(is_stream && flags & libc::MSG_TRUNC != 0) {
                into.scatter(call.thread, done, &message.bytes)?;
            }
            done += message.bytes.len();
            if !wants_all
                || done == into.length()
                || message.bytes.is_empty()
                || !message.passed.is_empty()
            {
                break message;
            }
        };
        if flags & libc::MSG_TRUNC != 0 {
            done += message.cut_off;
        }
        self.fill_envelope(call, id, envelope, message, done)
    }

    /// Tells a program what came with the `length` bytes that it has received.
    fn fill_envelope(
        &mut self,
        call: &Call,
        id: ObjectId,
        envelope: Envelope,
        message: Message,
        length: usize,
    ) -> Result<Reply, Errno> {
        let name = |socket: &Socket| {
            message
                .from
                .as_ref()
                .map_or(Vec::new(), |from| encode(from, socket.domain))
        };
        match envelope {
            Envelope::None => {}
            Envelope::Arguments => {
                tell(
                    call,
                    &name(self.kernel.socket(id)?),
                    call.arguments[4],
                    call.arguments[5],
                )?;
            }
            Envelope::Header(header) => {
                let socket = self.kernel.socket(id)?;
                let mut flags = if message.cut_off > 0 {
                    libc::MSG_TRUNC
                } else {
                    0
                };
                if !message.passed.is_empty() {
                    if call.number == libc::SYS_recvmsg as u64 {
                        let name = (
                            name(socket),
                            memory::read_u32(call.thread, header + NAME_LENGTH)?,
                        );
                        let passed = message.passed;
                        return self.hand_over(
                            call,
                            id,
                            Arrival {
                                length,
                                flags,
                                name,
                                passed,
                            },
                        );
                    }
                    flags |= libc::MSG_CTRUNC;
                }
                flags |= tell_header(call, header, socket, &message)?;
                memory::write(call.thread, header + FLAGS, &flags.to_ne_bytes())?;
                tell(
                    call,
                    &name(socket),
                    memory::read_u64(call.thread, header)?,
                    header + NAME_LENGTH,
                )?;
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
            Envelope::None => return Ok(message),
            Envelope::Arguments => (call.arguments[4], call.arguments[5]),
            Envelope::Header(header) => {
                self.add_controls(call, id, header, &mut message)?;
                let words = memory::read_words(call.thread, header, 2)?;
                (words[0], words[1])
            }
        };
        if at != 0 && length as u32 != 0 && self.kernel.datagrams(id).is_some() {
            message.to = destination(call, self.kernel.socket(id)?, at, length)?;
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
    ) -> Result<Reply, Errno> {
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
            let bytes = from.gather(call.thread, 0, usize::MAX)?;
            if is_hosts {
                return self.obey(call, &bytes);
            }
            self.answer_netlink(call, id, &bytes)?;
            return Ok(Reply::Result(bytes.len() as i64));
        }

        let most = self
            .kernel
            .pipe_end(id)
            .map_or(CHUNK, |end| self.kernel.pipe(end.pipe).capacity);
        loop {
            message.bytes = from.gather(call.thread, done, most)?;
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
    ) -> Result<Reply, Errno> {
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
    ) -> Result<Reply, Errno> {
        let now = self.kernel.now;
        if call.again.is_some_and(|until| until <= now) {
            return Err(Errno::EAGAIN);
        }
        let until = now.saturating_add(timeout.unwrap_or(NEVER));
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

/// Handles `read`, `readv`, `write` and `writev`. If the kernel handles the descriptor, the kernel makes the call.
pub(super) fn read_or_write(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [descriptor, address, length, ..] = call.arguments;
    let Some(id) = world.object_of(call, descriptor) else {
        return Ok(Reply::Kernel);
    };
    let buffers = match call.number as i64 {
        libc::SYS_read | libc::SYS_write => Buffers::one(address, length),
        _ => Buffers::listed(call, address, length)?,
    };
    match call.number as i64 {
        libc::SYS_read | libc::SYS_readv => world.receive(call, id, &buffers, 0, Envelope::None),
        _ => world.transmit(call, id, &buffers, 0, Envelope::None),
    }
}

pub(super) fn recvfrom(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let buffers = Buffers::one(call.arguments[1], call.arguments[2]);
    world.receive(
        call,
        own(world, call)?,
        &buffers,
        call.int(3),
        Envelope::Arguments,
    )
}

pub(super) fn sendto(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let buffers = Buffers::one(call.arguments[1], call.arguments[2]);
    world.transmit(
        call,
        own(world, call)?,
        &buffers,
        call.int(3),
        Envelope::Arguments,
    )
}

/// Sends or receives the message of a `msghdr`.
fn move_message(
    world: &mut Supervisor,
    call: &Call,
    header: u64,
    flags: i32,
) -> Result<Reply, Errno> {
    let (id, envelope) = (own(world, call)?, Envelope::Header(header));
    let buffers = Buffers::of_message(call, header)?;
    match call.number as i64 {
        libc::SYS_recvmsg | libc::SYS_recvmmsg => {
            world.receive(call, id, &buffers, flags, envelope)
        }
        _ => world.transmit(call, id, &buffers, flags, envelope),
    }
}

/// Handles `sendmsg` and `recvmsg`.
pub(super) fn message(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    move_message(world, call, call.arguments[1], call.int(2))
}

/// Handles `sendmmsg` and `recvmmsg`. Only the first message is waited for.
pub(super) fn messages(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let (id, mut moved) = (own(world, call)?, 0);
    let waits = !world.kernel.object(id).nonblocking
        && call.int(3) & (libc::MSG_DONTWAIT | libc::MSG_WAITFORONE) == 0;
    if call.number == libc::SYS_recvmmsg as u64 && waits && call.int(2) > 1 {
        return Err(world.refuse(call, "blocking, without MSG_WAITFORONE", Errno::ENOSYS));
    }
    let most = if world.kernel.datagrams(id).is_some() {
        libc::UIO_MAXIOV
    } else {
        1
    };
    while moved < (call.int(2) as u32).min(most as u32) {
        let header = call.arguments[1] + u64::from(moved) * MULTIPLE;
        let flags = call.int(3) | if moved > 0 { libc::MSG_DONTWAIT } else { 0 };
        match move_message(world, call, header, flags) {
            Ok(Reply::Result(length)) => {
                memory::write(call.thread, header + LENGTH, &(length as u32).to_ne_bytes())?
            }
            other if moved == 0 => return other,
            _ => break,
        }
        moved += 1;
    }
    Ok(Reply::Result(moved.into()))
}

pub(super) fn getrandom(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [address, length, ..] = call.arguments;
    let bytes = world.random(call, (length as usize).min(1 << 20));
    memory::write(call.thread, address, &bytes)?;
    Ok(Reply::Result(bytes.len() as i64))
}
