//! A connection between two workers that never fails. timely panics on an error of a socket, so this ends the stream in
//! timely's own way, and notes that the peer is lost.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

use timely::communication::allocator::zero_copy::stream::Stream;
use timely::communication::networking::MessageHeader;

const READ_BYTES: usize = 64 << 10;

/// The header with which timely ends a stream.
const END: MessageHeader = MessageHeader {
    channel: 0,
    source: 0,
    target_lower: 0,
    target_upper: 0,
    length: 0,
    seqno: 0,
};

/// The state of all connections of a worker.
#[derive(Default)]
pub(super) struct Traffic {
    /// The first peer whose connection broke.
    pub(super) lost: OnceLock<usize>,
    pub(super) sent_bytes: AtomicU64,
}

pub(super) struct Connection {
    stream: Arc<TcpStream>,
    peer: usize,
    traffic: Arc<Traffic>,
    /// The beginning of a message that has not arrived completely.
    partial: Vec<u8>,
    /// Whole messages that timely has not read yet.
    complete: VecDeque<u8>,
    has_ended: bool,
}

impl Connection {
    pub(super) fn new(stream: &Arc<TcpStream>, peer: usize, traffic: &Arc<Traffic>) -> Self {
        Self {
            stream: Arc::clone(stream),
            peer,
            traffic: Arc::clone(traffic),
            partial: Vec::new(),
            complete: VecDeque::new(),
            has_ended: false,
        }
    }

    fn receive(&mut self) -> io::Result<()> {
        let mut buffer = [0; READ_BYTES];
        match (&*self.stream).read(&mut buffer) {
            Ok(length @ 1..) => self.partial.extend(&buffer[..length]),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            _ => {
                self.traffic.lost.get_or_init(|| self.peer);
                self.partial.clear();
                END.write_to(&mut self.partial)?;
            }
        }

        let mut whole = 0;
        while let Some(header) = MessageHeader::try_read(&self.partial[whole..]) {
            whole += header.required_bytes();
            self.has_ended |= header.length == 0;
        }
        self.complete.extend(&self.partial[..whole]);
        self.partial.drain(..whole);
        Ok(())
    }
}

impl Read for Connection {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.complete.is_empty() && !self.has_ended {
            self.receive()?;
        }
        self.complete.read(buffer)
    }
}

impl Write for Connection {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if (&*self.stream).write_all(bytes).is_err() {
            self.traffic.lost.get_or_init(|| self.peer);
            // The peer must not get later bytes without these.
            self.shutdown(Shutdown::Both)?;
        }
        self.traffic
            .sent_bytes
            .fetch_add(bytes.len() as u64, Relaxed);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Stream for Connection {
    fn try_clone(&self) -> io::Result<Self> {
        Ok(Self::new(&self.stream, self.peer, &self.traffic))
    }

    fn set_nonblocking(&self, nonblocking: bool) -> io::Result<()> {
        self.stream.set_nonblocking(nonblocking)
    }

    fn shutdown(&self, how: Shutdown) -> io::Result<()> {
        // This fails only if the connection is closed already.
        let _ = self.stream.shutdown(how);
        Ok(())
    }
}
