//! The ends of socket pairs and connections.
//!
//! For example, a client has sent `GET` and then closed its direction. Its end is [`finished`](Stream::finished). At the
//! server's end, `GET` is [`incoming`](Stream::incoming), and nothing comes after it: the end has
//! [`ended`](Stream::ended).

use std::collections::VecDeque;

use nix::errno::Errno;
use nix::libc;

use super::{Address, Kernel, Kind, Message, NEVER, ObjectId, Packet, Passed, Time, ready};
use crate::hosts::{Host, NOWHERE};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Link {
    Connecting,
    /// The attempt to connect has failed.
    Refused,
    Open,
    Reset,
}

/// Incoming bytes that belong together: a record of `SOCK_SEQPACKET`, or bytes that came with descriptors.
#[derive(Debug)]
pub(super) struct Record {
    /// Its position among all bytes of the stream.
    start: usize,
    length: usize,
    pub(super) passed: Vec<Passed>,
}

/// One end of a connection.
#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) peer: Option<ObjectId>,
    pub(crate) link: Link,
    pub(crate) incoming: VecDeque<u8>,
    pub(super) records: VecDeque<Record>,
    /// The number of bytes that were read.
    consumed: usize,
    /// The number of bytes that were sent from here and have not arrived.
    pub(crate) in_flight: usize,
    /// True if the other side will write no more.
    pub(crate) ended: bool,
    /// True if this side will write no more.
    pub(crate) finished: bool,
    pub(crate) own: Address,
    pub(crate) other: Address,
    /// The host of the other side.
    pub(super) other_host: Host,
    /// True if the other side is on another host.
    pub(super) is_far: bool,
    /// When the last packet from here arrives. No packet overtakes another.
    pub(super) last_arrival: Time,
    /// The number of packets so far, on which their latencies depend.
    pub(super) packets: u64,
    /// When a packet last arrived here.
    pub(super) last_heard: Time,
    /// When the other side last took bytes from here, or had none to take.
    pub(super) last_progress: Time,
    /// When the [timeouts](super::timeouts) are checked next.
    pub(super) next_check: Time,
    /// When the other side [lost power](super::power), until a reset is on its way.
    pub(super) half_open_since: Option<Time>,
}

impl Stream {
    pub(super) fn new(link: Link, own: Address, other: Address, now: Time) -> Self {
        Self {
            peer: None,
            link,
            incoming: VecDeque::new(),
            records: VecDeque::new(),
            consumed: 0,
            in_flight: 0,
            ended: false,
            finished: false,
            own,
            other,
            other_host: NOWHERE,
            is_far: false,
            last_arrival: 0,
            packets: 0,
            last_heard: now,
            last_progress: now,
            next_check: NEVER,
            half_open_since: None,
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

    /// Returns how many bytes occupy the send buffer. For TCP, these are the bytes in flight and those that do not fit
    /// into the receive buffer of the other side.
    pub(crate) fn unsent(&self, stream: &Stream) -> usize {
        let peer = stream
            .peer
            .and_then(|peer| self.stream(peer).zip(self.socket(peer).ok()));
        let waiting = peer.map_or(0, |(peer, socket)| {
            let window = if socket.is_tcp() {
                socket.buffer(libc::SO_RCVBUF)
            } else {
                0
            };
            peer.incoming.len().saturating_sub(window)
        });
        stream.in_flight + waiting
    }

    pub(crate) fn room(&self, id: ObjectId) -> usize {
        let both = self.stream(id).zip(self.socket(id).ok());
        both.map_or(0, |(stream, socket)| {
            socket
                .buffer(libc::SO_SNDBUF)
                .saturating_sub(self.unsent(stream))
        })
    }

    pub(super) fn stream_ready(&self, id: ObjectId, stream: &Stream) -> u32 {
        use ready::{HANG_UP, READ, READ_HANG_UP, WRITE, when};

        match stream.link {
            Link::Connecting => 0,
            Link::Refused | Link::Reset => READ | WRITE | READ_HANG_UP | HANG_UP,
            Link::Open => {
                when(stream.has_data() || stream.ended, READ)
                    | when(stream.finished || self.room(id) > 0, WRITE)
                    | when(stream.ended, READ_HANG_UP)
                    | when(stream.ended && stream.finished, HANG_UP)
            }
        }
    }

    /// Returns all bytes that a TCP socket has, if they are at most `most`, and if a read after them would have to wait.
    pub(crate) fn peek_all(&self, id: ObjectId, most: usize) -> Option<Vec<u8>> {
        let (socket, stream) = (self.socket(id).ok()?, self.stream(id)?);
        let is_open =
            socket.is_tcp() && socket.error.is_none() && stream.link == Link::Open && !stream.ended;
        let (first, second) = stream.incoming.as_slices();
        (is_open && stream.incoming.len() <= most).then(|| [first, second].concat())
    }

    pub(super) fn read_stream(
        &mut self,
        id: ObjectId,
        most: usize,
        peeks: bool,
    ) -> Result<Message, Errno> {
        let has_records = self.socket(id)?.style == libc::SOCK_SEQPACKET;
        let (now, stream) = (self.now, self.stream(id).ok_or(Errno::ENOTCONN)?);
        if !stream.has_data() {
            let is_over = stream.ended || matches!(stream.link, Link::Refused | Link::Reset);
            if !stream.ended || stream.other.is_local() {
                self.take_error(id)?;
            }
            return (is_over || most == 0)
                .then(Message::default)
                .ok_or(Errno::EAGAIN);
        }
        let peer = stream.peer;
        let blocked = peer.filter(|peer| !peeks && self.room(*peer) == 0);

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
            if let Some(sender) = peer.and_then(|peer| self.stream_mut(peer)) {
                sender.last_progress = now;
            }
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
        let (is_tcp, is_record) = (socket.is_tcp(), socket.style == libc::SOCK_SEQPACKET);
        if is_record && message.bytes.len() > socket.buffer(libc::SO_SNDBUF) {
            return Err(Errno::EMSGSIZE);
        }
        if is_tcp {
            self.take_error(id)?;
        }
        let (now, room) = (self.now, self.room(id));
        let stream = self.stream(id).ok_or(Errno::ENOTCONN)?;
        match stream.link {
            Link::Connecting => return Err(Errno::EAGAIN),
            Link::Open if !stream.finished => {}
            _ => return Err(Errno::EPIPE),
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
        let (peer, was_idle) = (stream.peer, self.unsent(stream) == 0);
        if is_record || !message.passed.is_empty() {
            let passed = self.hold_passed(&message.passed);
            let peer = peer
                .and_then(|peer| self.stream_mut(peer))
                .ok_or(Errno::EPIPE)?;
            let start = peer.consumed + peer.incoming.len();
            peer.records.push_back(Record {
                start,
                length,
                passed,
            });
        }
        let stream = self.stream_mut(id).ok_or(Errno::ENOTCONN)?;
        stream.in_flight += length;
        if was_idle {
            stream.last_progress = now;
        }
        let bytes = &message.bytes[..length];
        let ticket = self.note_sent(id, bytes);
        self.send(id, Packet::Bytes(bytes.to_vec(), ticket));
        self.check_timeouts(id);
        Ok(length)
    }
}
