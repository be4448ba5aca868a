//! The simulated kernel: a clock, and what the programs' descriptors stand for.
//!
//! Nothing here knows processes or system calls, and nothing waits. For example, a program reads from an empty pipe.
//! `read` returns `EAGAIN`, and when another program has written to the pipe, the pipe is among the
//! [`changed`](Kernel::take_changed) objects. The two ends of a connection may be 30 µs apart. If one end writes at
//! 1.000 s, the data arrives when the clock is at 1.000030 s.

mod address;
mod clock;
mod connection;
mod datagram;
mod epoll;
mod futex;
mod journal;
mod message;
mod names;
mod network;
mod object_id;
mod pipe;
mod ports;
mod power;
pub(crate) mod ready;
mod semaphores;
mod socket;
mod stream;
mod tcp;
mod time;
mod timer;

use std::collections::{BTreeMap, VecDeque};
use std::mem::take;

use nix::errno::Errno;

pub(crate) use address::{Address, FileId};
pub(crate) use clock::{Clock, Clocks, UPTIME};
pub(crate) use datagram::Datagrams;
pub(crate) use epoll::{Epoll, Interest};
pub(crate) use futex::{Futexes, Waiter, Word};
use journal::{Journal, Ticket};
pub(crate) use message::{Message, Passed};
pub(crate) use network::Network;
pub(crate) use object_id::ObjectId;
pub(crate) use pipe::{PipeEnd, PipeId};
pub(crate) use semaphores::Semaphore;
pub(crate) use socket::{BUFFER, Socket};
pub(crate) use stream::Stream;
use tcp::EndpointId;
pub(crate) use tcp::{FIN_TIMEOUT, KEEPALIVE, SYN_RETRIES, State as TcpState};
pub(crate) use time::{CALL, NEVER, SECOND, Time};
pub(crate) use timer::{Alarm, Schedule, Timer};

use crate::draw::{self, KeyedRng};
use crate::hosts::Host;
pub(crate) use crate::hosts::NOWHERE;
use crate::id_map::IdMap;

/// The largest value of an `eventfd`.
const COUNTER_MAX: u64 = u64::MAX - 1;

/// An object that descriptors stand for.
#[derive(Clone, Debug)]
pub(crate) struct Object {
    pub(crate) kind: Kind,
    pub(crate) nonblocking: bool,
    /// True if it has `O_APPEND`, which has no effect.
    pub(crate) appends: bool,
    /// Whether it has `O_ASYNC`, and the process that then gets SIGIO.
    pub(crate) is_asynchronous: bool,
    pub(crate) owner: i32,
    pub(crate) socket: Option<Socket>,
    /// The host of a socket.
    pub(crate) host: Host,
    /// How many descriptors stand for it.
    descriptors: u32,
    /// How often it has changed, for edge-triggered interest.
    changes: u64,
    /// The epoll sets that contain it.
    watchers: Vec<ObjectId>,
}

#[derive(Clone, Debug)]
pub(crate) enum Kind {
    /// A stream socket that neither listens nor is connected.
    Unconnected,
    Listener {
        backlog: usize,
        /// Connections that were not accepted yet.
        arrived: VecDeque<ObjectId>,
        /// Connections whose handshakes may be going on.
        handshakes: Vec<EndpointId>,
    },
    /// A Unix socket that is connected.
    Stream(Stream),
    /// A TCP socket that is connected, or has tried to be.
    Tcp(EndpointId),
    Datagrams(Datagrams),
    Pipe(PipeEnd),
    /// An inotify instance, with the events that were not read yet.
    FileEvents(VecDeque<Vec<u8>>),
    /// An `eventfd`.
    Counter {
        value: u64,
        is_semaphore: bool,
    },
    Timer(Timer),
    Epoll(Epoll),
    /// A `signalfd`: the signals that can be read from it, and whether the kernel has one of them.
    Signals {
        wanted: u64,
        is_there: bool,
    },
    /// Random bytes, which depend on the seed.
    Random,
    /// A file whose text was created when it was opened.
    Text {
        text: Vec<u8>,
        read: usize,
    },
    /// The same, but whatever is written to the file is an order for the hosts.
    Hosts {
        text: Vec<u8>,
        read: usize,
    },
}

/// A process, and the number of an alarm that it has set.
type AlarmId = (i32, i32);

/// The time of an event, and its number.
type EventKey = (Time, u64);

/// Something that happens at a certain time.
#[derive(Clone, Debug)]
enum Event {
    Packet(tcp::Packet),
    Datagram(datagram::InTransit),
    TcpTimer(EndpointId),
    /// A client has had no answer to this many requests for the link address of its server.
    ArpTimeout(EndpointId, u32),
    Expires(ObjectId),
    Alarm(AlarmId),
}

/// The clock, all objects, and everything that is planned to happen to them.
#[derive(Clone, Debug)]
pub(crate) struct Kernel {
    pub(crate) now: Time,
    objects: IdMap<ObjectId, Object>,
    last_object: ObjectId,
    events: BTreeMap<EventKey, Event>,
    last_event: u64,
    changed: Vec<ObjectId>,
    ports: ports::Ports,
    pipes: BTreeMap<PipeId, pipe::Pipe>,
    latencies: KeyedRng,
    pub(crate) network: Network,
    endpoints: IdMap<EndpointId, tcp::Endpoint>,
    last_endpoint: EndpointId,
    pub(crate) journal: Journal,
    pub(crate) clocks: Clocks,
    pub(crate) semaphores: semaphores::Semaphores,
    /// For each host, how much longer each sync of a file takes.
    pub(crate) sync_delays: BTreeMap<Host, Time>,
}

impl Kernel {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            now: 0,
            objects: IdMap::new(),
            last_object: 0,
            events: BTreeMap::new(),
            last_event: 0,
            changed: Vec::new(),
            ports: ports::Ports::default(),
            pipes: BTreeMap::new(),
            latencies: KeyedRng::new(seed, draw::Domain::Latency),
            network: Network::default(),
            endpoints: IdMap::new(),
            last_endpoint: 0,
            journal: Journal::default(),
            clocks: Clocks::default(),
            semaphores: semaphores::Semaphores::default(),
            sync_delays: BTreeMap::new(),
        }
    }

    pub(crate) fn reseed(&mut self, seed: u64) {
        self.latencies = KeyedRng::new(seed, draw::Domain::Latency);
    }

    /// Records that the file of a Unix socket or a FIFO has been replaced by a copy.
    pub(crate) fn move_file(&mut self, old: FileId, new: FileId) {
        self.ports.move_file(old, new);
        for socket in self
            .objects
            .values_mut()
            .filter_map(|object| object.socket.as_mut())
        {
            if let Some(Address::File { file, .. }) = &mut socket.bound
                && *file == old
            {
                *file = new;
            }
        }
        for pipe in self
            .pipes
            .values_mut()
            .filter(|pipe| pipe.file == Some(old))
        {
            pipe.file = Some(new);
        }
    }

    pub(crate) fn create(&mut self, kind: Kind) -> ObjectId {
        self.last_object += 1;
        let object = Object {
            kind,
            nonblocking: false,
            appends: false,
            is_asynchronous: false,
            owner: 0,
            socket: None,
            host: NOWHERE,
            descriptors: 0,
            changes: 1,
            watchers: Vec::new(),
        };
        self.objects.insert(self.last_object, object);
        self.last_object
    }

    /// Returns the object with an id that a descriptor still has.
    ///
    /// # Panics
    ///
    /// If there is none. An object exists as long as a descriptor stands for it.
    pub(crate) fn object(&mut self, id: ObjectId) -> &mut Object {
        self.objects.get_mut(&id).expect("an object that is in use")
    }

    pub(crate) fn objects(&self) -> impl Iterator<Item = (ObjectId, &Object)> {
        self.objects.iter().map(|(id, object)| (*id, object))
    }

    pub(crate) fn find(&self, id: ObjectId) -> Option<&Object> {
        self.objects.get(&id)
    }

    /// Records that another descriptor stands for an object.
    pub(crate) fn hold(&mut self, id: ObjectId) {
        self.object(id).descriptors += 1;
    }

    /// Closes a descriptor of an object. The last one removes the object, and the other end of a connection is told.
    pub(crate) fn release(&mut self, id: ObjectId) {
        let object = self.object(id);
        object.descriptors = object.descriptors.saturating_sub(1);
        if object.descriptors > 0 {
            return;
        }

        let object = self.objects.remove(&id).expect("it was there just now");
        self.ports.free(id);
        match (object.kind, &object.socket) {
            (Kind::Stream(stream), _) => self.hang_up(stream),
            (Kind::Tcp(endpoint), Some(socket)) => self.close_tcp(endpoint, socket),
            (
                Kind::Listener {
                    arrived, backlog, ..
                },
                _,
            ) => {
                // Clients of a Unix socket may be waiting for room in the backlog.
                if arrived.len() > backlog {
                    self.changed.push(id);
                }
                self.stop_listening(id, arrived);
            }
            (Kind::Datagrams(datagrams), _) => {
                for sender in datagrams.waiting.into_iter().chain(datagrams.peer) {
                    self.change(sender);
                }
                for message in datagrams.queue {
                    self.drop_passed(message.passed);
                }
            }
            (Kind::Pipe(end), _) => self.close_pipe(id, end),
            _ => {}
        }
        for watcher in object.watchers {
            if let Some(Kind::Epoll(epoll)) = self.objects.get_mut(&watcher).map(|o| &mut o.kind) {
                epoll.forget(id);
            }
        }
    }

    /// Records that an object has changed, for the threads that wait for it and the epoll sets that contain it.
    pub(crate) fn change(&mut self, id: ObjectId) {
        let Some(object) = self.objects.get_mut(&id) else {
            return;
        };
        object.changes += 1;
        self.changed.push(id);
        for watcher in object.watchers.clone() {
            if let Some(Kind::Epoll(epoll)) = self.objects.get_mut(&watcher).map(|o| &mut o.kind) {
                epoll.note_change(id);
            }
            self.change(watcher);
        }
    }

    /// Returns the objects that have changed since the last call.
    pub(crate) fn take_changed(&mut self) -> Vec<ObjectId> {
        take(&mut self.changed)
    }

    /// Returns what can be done with an object without waiting, in the constants of `poll`.
    pub(crate) fn ready(&self, id: ObjectId) -> u32 {
        let Some(object) = self.objects.get(&id) else {
            return 0;
        };
        let readable = |is_readable| ready::when(is_readable, ready::READ);
        let states = match &object.kind {
            Kind::Unconnected => {
                let is_shut = object.socket.as_ref().is_some_and(|it| it.is_read_shut);
                ready::WRITE
                    | ready::HANG_UP
                    | ready::when(is_shut, ready::READ | ready::READ_HANG_UP)
            }
            Kind::Listener { arrived, .. } => readable(!arrived.is_empty()),
            Kind::Counter { value, .. } => {
                ready::when(*value < COUNTER_MAX, ready::WRITE) | readable(*value > 0)
            }
            Kind::Timer(timer) => readable(timer.is_readable()),
            Kind::Epoll(epoll) => readable(epoll.is_ready(self)),
            Kind::Signals { is_there, .. } => readable(*is_there),
            Kind::Random | Kind::Text { .. } | Kind::Hosts { .. } => ready::READ | ready::WRITE,
            Kind::Stream(stream) => self.stream_ready(id, stream),
            Kind::Tcp(_) => self.connection(id).map_or(0, tcp::Connection::ready),
            Kind::Datagrams(datagrams) => self.datagrams_ready(datagrams),
            Kind::Pipe(end) => self.pipe_ready(*end),
            Kind::FileEvents(events) => readable(!events.is_empty()),
        };
        let has_error = object.socket.as_ref().is_some_and(|it| it.error.is_some());
        ready::with_synonyms(states) | ready::when(has_error, ready::ERROR)
    }

    /// Receives up to `most` bytes. If the caller `peeks` at a socket or pipe, they stay there.
    ///
    /// # Errors
    ///
    /// `EAGAIN` if there is nothing to read yet.
    pub(crate) fn receive(
        &mut self,
        id: ObjectId,
        most: usize,
        peeks: bool,
    ) -> Result<Message, Errno> {
        let bytes = match &mut self.object(id).kind {
            Kind::Stream(_) => return self.read_stream(id, most, peeks),
            Kind::Tcp(_) => self.read_tcp(id, most, peeks),
            Kind::Datagrams(_) => return self.receive_datagram(id, most, peeks),
            &mut Kind::Pipe(end) => self.read_pipe(end, most, peeks),
            Kind::FileEvents(events) if events.is_empty() => Err(Errno::EAGAIN),
            Kind::FileEvents(events) => {
                let mut bytes = Vec::new();
                while let Some(event) = events.pop_front_if(|it| bytes.len() + it.len() <= most) {
                    bytes.extend(event);
                }
                if bytes.is_empty() {
                    Err(Errno::EINVAL)
                } else {
                    Ok(bytes)
                }
            }
            Kind::Counter { .. } | Kind::Timer(_) if most < 8 => Err(Errno::EINVAL),
            Kind::Counter { value: 0, .. } => Err(Errno::EAGAIN),
            Kind::Counter {
                value,
                is_semaphore,
            } => {
                // An `eventfd` returns its whole count at once, or 1 if it is a semaphore.
                let taken = if *is_semaphore { 1 } else { *value };
                let was_full = *value == COUNTER_MAX;
                *value -= taken;
                if was_full {
                    self.change(id);
                }
                Ok(taken.to_ne_bytes().to_vec())
            }
            Kind::Timer(timer) => timer.read().map(|count| count.to_ne_bytes().to_vec()),
            Kind::Text { text, read } | Kind::Hosts { text, read } => {
                let end = text.len().min(*read + most);
                let part = text[*read..end].to_vec();
                *read = end;
                Ok(part)
            }
            Kind::Unconnected | Kind::Listener { .. } => {
                self.take_error(id)?;
                let socket = self.socket(id)?;
                if socket.is_read_shut {
                    return Ok(Message::default());
                }
                let is_unix_stream =
                    !socket.is_internet() && socket.style == nix::libc::SOCK_STREAM;
                Err(if is_unix_stream {
                    Errno::EINVAL
                } else {
                    Errno::ENOTCONN
                })
            }
            Kind::Random | Kind::Epoll(_) | Kind::Signals { .. } => Err(Errno::EINVAL),
        };
        bytes.map(Message::from)
    }

    #[cfg(test)]
    fn read(&mut self, id: ObjectId, most: usize) -> Result<Vec<u8>, Errno> {
        Ok(self.receive(id, most, false)?.bytes)
    }

    pub(crate) fn write(&mut self, id: ObjectId, bytes: &[u8]) -> Result<usize, Errno> {
        self.transmit(id, &bytes.to_vec().into())
    }

    /// Sends as many bytes as fit, and returns their number.
    ///
    /// # Errors
    ///
    /// `EAGAIN` if the other side has not read enough yet, and `EPIPE` if there is no other side.
    pub(crate) fn transmit(&mut self, id: ObjectId, message: &Message) -> Result<usize, Errno> {
        let bytes = message.bytes.as_slice();
        let is_tcp = self.socket(id).is_ok_and(Socket::is_tcp);
        match &mut self.object(id).kind {
            Kind::Stream(_) => return self.write_stream(id, message),
            Kind::Tcp(_) => return self.write_tcp(id, bytes),
            Kind::Datagrams(_) => return self.send_datagram(id, message),
            &mut Kind::Pipe(end) => return self.write_pipe(end, bytes),
            Kind::Counter { value, .. } => {
                let more = bytes.try_into().map_err(|_| Errno::EINVAL)?;
                *value = match u64::from_ne_bytes(more) {
                    u64::MAX => return Err(Errno::EINVAL),
                    more if more > COUNTER_MAX - *value => return Err(Errno::EAGAIN),
                    more => *value + more,
                };
                self.change(id);
            }
            Kind::Random => {}
            Kind::Unconnected | Kind::Listener { .. } => {
                self.take_error(id)?;
                return Err(if is_tcp {
                    Errno::EPIPE
                } else {
                    Errno::ENOTCONN
                });
            }
            _ => return Err(Errno::EINVAL),
        }
        Ok(bytes.len())
    }

    fn plan(&mut self, at: Time, event: Event) -> EventKey {
        self.last_event += 1;
        self.events.insert((at, self.last_event), event);
        (at, self.last_event)
    }

    /// Returns the time of the next event.
    pub(crate) fn next_event(&self) -> Time {
        self.events.keys().next().map_or(NEVER, |(at, _)| *at)
    }

    /// Lets everything happen whose time has come. Returns the alarms that are due.
    pub(crate) fn advance(&mut self) -> Vec<AlarmId> {
        let mut alarms = Vec::new();
        while let Some(entry) = self.events.first_entry() {
            if entry.key().0 > self.now {
                break;
            }
            match entry.remove() {
                Event::Packet(packet) => self.carry(packet),
                Event::Datagram(datagram) => self.deliver(datagram),
                Event::TcpTimer(endpoint) => self.expire_connection(endpoint),
                Event::ArpTimeout(client, requests) => self.find_neighbour(client, requests),
                Event::Expires(timer) => self.expire(timer),
                Event::Alarm(alarm) => alarms.push(alarm),
            }
        }
        alarms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kernel_with(kind: Kind) -> (Kernel, ObjectId) {
        let mut kernel = Kernel::new(1);
        let id = kernel.create(kind);
        kernel.hold(id);
        (kernel, id)
    }

    #[test]
    fn a_counter_is_read_at_once_or_one_by_one() {
        let (mut kernel, id) = kernel_with(Kind::Counter {
            value: 3,
            is_semaphore: false,
        });
        assert_eq!(kernel.read(id, 8), Ok(3_u64.to_ne_bytes().to_vec()));
        assert_eq!(kernel.read(id, 8), Err(Errno::EAGAIN));

        let (mut kernel, id) = kernel_with(Kind::Counter {
            value: 3,
            is_semaphore: true,
        });
        assert_eq!(kernel.read(id, 8), Ok(1_u64.to_ne_bytes().to_vec()));
        assert_eq!(
            kernel.ready(id),
            ready::with_synonyms(ready::READ | ready::WRITE)
        );
    }
}
