//! The state of one end of a connection, and what a program's calls do to it.
//!
//! It knows neither sockets nor the network. Calls, [segments](super::input) and [timers](super::timers) change it, and
//! it leaves the consequences in its [`Effects`].

use std::collections::VecDeque;

use nix::errno::Errno;

use super::options::Options;
use super::output::MSS;
use super::queue::SendQueue;
use super::segment::{Content, Position, Segment};
use super::timers::{Idle, Retry};
use crate::kernel::stream::front;
use crate::kernel::{Ticket, Time, ready};

/// Linux's states, with its numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    Established = 1,
    SynSent = 2,
    SynReceived = 3,
    FinWait1 = 4,
    FinWait2 = 5,
    TimeWait = 6,
    Closed = 7,
    CloseWait = 8,
    LastAck = 9,
    /// Only a socket has this state, and no connection.
    Listen = 10,
    Closing = 11,
}

impl State {
    pub(super) fn is_handshake(self) -> bool {
        matches!(self, Self::SynSent | Self::SynReceived)
    }

    pub(super) fn is_over(self) -> bool {
        matches!(self, Self::TimeWait | Self::Closed)
    }

    /// Returns whether the handshake is complete, and the connection has not ended.
    pub(crate) fn is_open(self) -> bool {
        !self.is_handshake() && !self.is_over()
    }

    pub(super) fn has_unacked_fin(self) -> bool {
        matches!(self, Self::FinWait1 | Self::Closing | Self::LastAck)
    }
}

/// What the kernel has to do for a connection.
#[derive(Clone, Debug, Default)]
pub(super) struct Effects {
    pub(super) segments: Vec<Segment>,
    pub(super) error: Option<Errno>,
    /// True if the threads that wait for its socket should look again.
    pub(super) wakes: bool,
    /// The message whose bytes have arrived.
    pub(super) arrived: Ticket,
}

#[derive(Clone, Debug)]
pub(crate) struct Connection {
    pub(super) state: State,
    /// When it entered its state, or lost its socket.
    pub(super) since: Time,
    pub(super) options: Options,
    pub(super) queue: SendQueue,
    /// The bytes that have arrived and were not read.
    pub(super) incoming: VecDeque<u8>,
    /// The position of the next byte that it expects.
    pub(super) received: Position,
    /// The end of the window that it has last announced.
    pub(super) announced: Position,
    pub(super) has_received_fin: bool,
    pub(super) is_read_shut: bool,
    pub(super) is_write_shut: bool,
    /// True if its socket was closed.
    pub(super) is_orphan: bool,
    /// True if it stands for a SYN cookie, of which Linux keeps no record: its SYN-ACK is not repeated.
    pub(super) is_cookie: bool,
    /// True after `EHOSTUNREACH`, which Linux also leaves in the error queue.
    has_queued_error: bool,
    pub(super) retry: Retry,
    pub(super) idle: Idle,
    pub(super) effects: Effects,
}

impl Connection {
    /// Begins a handshake, in the state `SynSent` or `SynReceived`.
    pub(super) fn open(state: State, options: Options, now: Time) -> Self {
        let mut connection = Self {
            state,
            since: now,
            options,
            queue: SendQueue::default(),
            incoming: VecDeque::new(),
            received: 0,
            announced: 0,
            has_received_fin: false,
            is_read_shut: false,
            is_write_shut: false,
            is_orphan: false,
            is_cookie: false,
            has_queued_error: false,
            retry: Retry::of_handshake(now),
            idle: Idle::since(now),
            effects: Effects::default(),
        };
        connection.send_syn(false);
        connection
    }

    pub(super) fn enter(&mut self, state: State, now: Time) {
        (self.state, self.since) = (state, now);
        self.effects.wakes = true;
        if state.is_over() {
            (self.is_read_shut, self.is_write_shut) = (true, true);
        }
    }

    /// Ends the connection without telling the other side. What has arrived can still be read.
    pub(super) fn fail(&mut self, error: Errno, now: Time) {
        self.effects.error = Some(error);
        self.has_queued_error = error == Errno::EHOSTUNREACH;
        self.end(now);
    }

    pub(super) fn end(&mut self, now: Time) {
        self.queue.discard();
        self.enter(State::Closed, now);
    }

    /// Ends the connection with a reset, which is never repeated.
    pub(super) fn abort(&mut self, error: Errno, now: Time) {
        self.send(Content::Reset);
        self.fail(error, now);
    }

    pub(crate) fn unread(&self) -> usize {
        self.incoming.len()
    }

    pub(crate) fn unacknowledged(&self) -> usize {
        self.queue.len()
    }

    pub(crate) fn unsent(&self) -> usize {
        self.queue.unsent()
    }

    fn room(&self) -> usize {
        self.options.send_buffer.saturating_sub(self.queue.len())
    }

    /// Linux waits until a third of the buffer is free.
    pub(super) fn is_writable(&self) -> bool {
        self.room() >= self.queue.len() / 2
    }

    /// Returns its states, in the constants of `poll`.
    pub(crate) fn ready(&self) -> u32 {
        use ready::{ERROR, HANG_UP, READ, READ_HANG_UP, WRITE, when};

        if self.state.is_handshake() {
            return 0;
        }
        when(self.unread() >= self.options.low_water, READ)
            | when(self.is_read_shut, READ | READ_HANG_UP)
            | when(self.is_write_shut || self.is_writable(), WRITE)
            | when(self.is_read_shut && self.is_write_shut, HANG_UP)
            | when(self.has_queued_error, ERROR)
    }

    /// Returns up to `most` bytes. The result is empty at the end of the stream.
    pub(super) fn read(&mut self, most: usize, peeks: bool) -> Result<Vec<u8>, Errno> {
        if self.incoming.is_empty() && !self.is_read_shut {
            return (most == 0).then(Vec::new).ok_or(Errno::EAGAIN);
        }

        let bytes = front(&mut self.incoming, most, peeks);
        self.update_window();
        Ok(bytes)
    }

    /// Tells the other side if a window that was half full has doubled.
    pub(super) fn update_window(&mut self) {
        let half = self.options.receive_buffer as u64 / 2;
        let known = self.announced.saturating_sub(self.received);
        let free = self.window_end().saturating_sub(self.received);
        let is_worth_it = known <= half && free >= (2 * known).max(half.min(MSS));
        if is_worth_it && self.state.is_open() && !self.is_read_shut {
            self.send(Content::Ack);
        }
    }

    /// Returns how many of `length` bytes a write can take.
    pub(super) fn writable_length(&self, length: usize) -> Result<usize, Errno> {
        match self.state {
            State::SynSent => Err(Errno::EAGAIN),
            State::Established | State::CloseWait if length > 0 && self.room() == 0 => {
                Err(Errno::EAGAIN)
            }
            State::Established | State::CloseWait => Ok(length.min(self.room())),
            _ => Err(Errno::EPIPE),
        }
    }

    pub(super) fn write(&mut self, bytes: &[u8], ticket: Ticket, now: Time) {
        self.restart_retry_if_idle(now);
        self.queue.push(bytes, ticket);
        self.flush(now);
    }

    pub(super) fn shut_down(
        &mut self,
        reading: bool,
        writing: bool,
        now: Time,
    ) -> Result<(), Errno> {
        self.effects.wakes = true;
        self.is_read_shut |= reading;
        self.is_write_shut |= writing;
        let next = match self.state {
            State::Established if writing => State::FinWait1,
            State::CloseWait if writing => State::LastAck,
            State::TimeWait | State::Closed => return Err(Errno::ENOTCONN),
            _ => return Ok(()),
        };
        self.enter(next, now);
        self.restart_retry_if_idle(now);
        self.queue.push_fin();
        self.flush(now);
        Ok(())
    }

    /// Closes its socket. The connection goes on to deliver what was written, unless the program `aborts` it or has left
    /// bytes unread.
    pub(super) fn close(&mut self, aborts: bool, now: Time) {
        if std::mem::replace(&mut self.is_orphan, true) || self.state.is_over() {
            return;
        }

        let has_sent_all =
            matches!(self.state, State::Closing | State::LastAck) && self.unsent() == 0;
        if self.state == State::SynSent || aborts && has_sent_all && self.incoming.is_empty() {
            self.end(now);
        } else if aborts || !self.incoming.is_empty() {
            self.abort(Errno::ECONNRESET, now);
        } else if self.state == State::FinWait2 {
            self.is_read_shut = true;
            self.await_fin(now);
        } else {
            // This fails only if the connection is over.
            let _ = self.shut_down(true, true, now);
        }
    }

    /// Enters `FinWait2`.
    pub(super) fn await_fin(&mut self, now: Time) {
        self.enter(State::FinWait2, now);
        if self.is_orphan && self.options.fin_timeout.is_none() {
            self.abort(Errno::ECONNRESET, now);
        }
    }

    pub(super) fn set_options(&mut self, options: Options, now: Time) {
        if self.options.keepalive.is_none() {
            self.idle.keepalive_since = now;
        }
        let before = self.ready();
        self.options = options;
        self.effects.wakes |= self.ready() != before;
        self.update_window();
    }
}
