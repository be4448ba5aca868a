//! The ends of connections between Unix sockets. Nothing has to travel: what is written has arrived.
//!
//! For example, a client has sent `GET` and then closed its direction. Its end is [`finished`](Stream::finished). At the
//! server's end, `GET` is [`incoming`](Stream::incoming), and nothing comes after it: the end has
//! [`ended`](Stream::ended).

use std::collections::VecDeque;

use nix::errno::Errno;
use nix::libc;

use super::{Address, Kernel, Kind, Message, ObjectId, Passed, ready};
use crate::hosts::Host;

/// Incoming bytes that belong together: a record of `SOCK_SEQPACKET`, or bytes that came with descriptors.
#[derive(Clone, Debug)]
struct Record {
    /// Its position among all bytes of the stream.
    start: usize,
    length: usize,
    passed: Vec<Passed>,
}

/// One end of a connection.
#[derive(Clone, Debug)]
pub(crate) struct Stream {
    pub(super) peer: ObjectId,
    pub(crate) incoming: VecDeque<u8>,
    records: VecDeque<Record>,
    /// The number of bytes that were read.
    consumed: usize,
    /// True if the other side will write no more.
    ended: bool,
    /// True if this side will write no more.
    finished: bool,
    pub(super) own: Address,
    pub(super) other: Address,
    /// The host of the other side.
    pub(super) other_host: Host,
}

impl Stream {
    pub(super) fn new(peer: ObjectId, [own, other]: [Address; 2], other_host: Host) -> Self {
        Self {
            peer,
            incoming: VecDeque::new(),
            records: VecDeque::new(),
            consumed: 0,
            ended: false,
            finished: false,
            own,
            other,
            other_host,
        }
    }

    fn has_data(&self) -> bool {
        !self.incoming.is_empty() || !self.records.is_empty()
    }
}

/// Returns up to `most` bytes from the front of a buffer, and removes them unless the caller only peeks.
pub(super) fn front(buffer: &mut VecDeque<u8>, most: usize, peeks: bool) -> Vec<u8> {
    let count = most.min(buffer.len());
    let (first, second) = buffer.as_slices();
    let split = count.min(first.len());
    let bytes = [&first[..split], &second[..count - split]].concat();
    if !peeks {
        buffer.drain(..count);
    }
    bytes
}

impl Kernel {
    pub(crate) fn stream(&self, id: ObjectId) -> Option<&Stream> {
        match &self.objects.get(&id)?.kind {
            Kind::Stream(stream) => Some(stream),
            _ => None,
        }
    }

    pub(super) fn stream_mut(&mut self, id: ObjectId) -> Option<&mut Stream> {
        match &mut self.objects.get_mut(&id)?.kind {
            Kind::Stream(stream) => Some(stream),
            _ => None,
        }
    }

    /// Returns how many bytes occupy the send buffer of a socket: those that TCP may have to repeat, or that the other
    /// Unix socket has not read.
    pub(crate) fn queued(&self, id: ObjectId) -> usize {
        if let Some(connection) = self.connection(id) {
            return connection.unacknowledged();
        }
        let peer = self.stream(id).and_then(|it| self.stream(it.peer));
        peer.map_or(0, |it| it.incoming.len())
    }

    pub(crate) fn room(&self, id: ObjectId) -> usize {
        let size = self.socket(id).map_or(0, |it| it.buffer(libc::SO_SNDBUF));
        size.saturating_sub(self.queued(id))
    }

    pub(super) fn stream_ready(&self, id: ObjectId, stream: &Stream) -> u32 {
        use ready::{HANG_UP, READ, READ_HANG_UP, WRITE, when};

        when(stream.has_data() || stream.ended, READ)
            | when(stream.finished || self.room(id) > 0, WRITE)
            | when(stream.ended, READ_HANG_UP)
            | when(stream.ended && stream.finished, HANG_UP)
    }

    /// Closes one or both directions, at both ends.
    pub(super) fn shut_down_stream(&mut self, id: ObjectId, reading: bool, writing: bool) {
        let peer = self.stream(id).map(|it| it.peer);
        self.shut_end(id, reading, writing);
        if let Some(peer) = peer {
            self.shut_end(peer, writing, reading);
        }
    }

    fn shut_end(&mut self, id: ObjectId, reading: bool, writing: bool) {
        if let Some(stream) = self.stream_mut(id) {
            stream.ended |= reading;
            stream.finished |= writing;
            self.change(id);
        }
    }

    /// Tells the other side that this end is closed. If bytes were left unread, that is a reset.
    pub(super) fn hang_up(&mut self, stream: Stream) {
        if stream.has_data() {
            self.set_error(stream.peer, Errno::ECONNRESET);
        }
        self.shut_end(stream.peer, true, true);
        for record in stream.records {
            self.drop_passed(record.passed);
        }
    }

    pub(super) fn read_stream(
        &mut self,
        id: ObjectId,
        most: usize,
        peeks: bool,
    ) -> Result<Message, Errno> {
        let has_records = self.socket(id)?.style == libc::SOCK_SEQPACKET;
        let stream = self.stream(id).ok_or(Errno::ENOTCONN)?;
        if !stream.has_data() {
            let is_over = stream.ended;
            self.take_error(id)?;
            return (is_over || most == 0)
                .then(Message::default)
                .ok_or(Errno::EAGAIN);
        }
        let blocked = Some(stream.peer).filter(|peer| !peeks && self.room(*peer) == 0);

        let stream = self.stream_mut(id).ok_or(Errno::ENOTCONN)?;
        // A read never continues past the end of a record.
        let (mut count, mut passed) = (most, Vec::new());
        let next = stream.records.front();
        if let Some(record) = next.filter(|it| has_records || it.start < stream.consumed + most) {
            let rest = record.start + record.length - stream.consumed;
            count = if has_records { rest } else { rest.min(most) };
            passed.clone_from(&record.passed);
            if !peeks {
                stream.records.pop_front();
            }
        }
        let mut message = Message::from(front(&mut stream.incoming, count, peeks));
        if peeks {
            passed = self.hold_passed(&passed);
        } else {
            stream.consumed += message.bytes.len();
        }
        if let Some(sender) = blocked {
            self.change(sender);
        }

        message.truncate(most);
        message.passed = passed;
        Ok(message)
    }

    /// Sends as many bytes as fit into the send buffer.
    pub(super) fn write_stream(&mut self, id: ObjectId, message: &Message) -> Result<usize, Errno> {
        let socket = self.socket(id)?;
        let is_record = socket.style == libc::SOCK_SEQPACKET;
        if is_record && message.bytes.len() > socket.buffer(libc::SO_SNDBUF) {
            return Err(Errno::EMSGSIZE);
        }
        let (room, stream) = (self.room(id), self.stream(id).ok_or(Errno::ENOTCONN)?);
        if stream.finished {
            return Err(Errno::EPIPE);
        }
        if message.bytes.is_empty() && !is_record {
            return Ok(0);
        }
        if room == 0 {
            return Err(Errno::EAGAIN);
        }

        let length = if is_record {
            message.bytes.len()
        } else {
            message.bytes.len().min(room)
        };
        let peer = stream.peer;
        let passed = self.hold_passed(&message.passed);
        let receiver = self.stream_mut(peer).ok_or(Errno::EPIPE)?;
        if is_record || !passed.is_empty() {
            receiver.records.push_back(Record {
                start: receiver.consumed + receiver.incoming.len(),
                length,
                passed,
            });
        }
        receiver.incoming.extend(&message.bytes[..length]);
        self.change(peer);
        Ok(length)
    }
}
