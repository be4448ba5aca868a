//! Which segments a connection sends.
//!
//! There is no congestion control: everything that fits into the other side's window leaves at once. After a timeout,
//! only the oldest segment is repeated, and the rest follows when that is acknowledged.

use super::connection::{Connection, State};
use super::segment::{Content, Position, Segment};
use crate::kernel::Time;

/// The payload of a full Ethernet frame.
pub(super) const MSS: u64 = 1448;

/// An acknowledgement is overdue after Linux's usual delay. Until then, Nagle's algorithm does not hold small writes back.
const DELAYED_ACK: Time = 40_000_000;

impl Connection {
    pub(super) fn window_end(&self) -> Position {
        let free = self.options.receive_buffer.saturating_sub(self.unread());
        self.announced.max(self.received + free as u64)
    }

    fn emit(&mut self, content: Content, position: Position, is_repeated: bool) {
        self.announced = self.window_end();
        self.effects.segments.push(Segment {
            content,
            position,
            ack: self.received,
            window_end: self.announced,
            is_repeated,
        });
    }

    /// Sends a segment that takes no place in the stream.
    pub(super) fn send(&mut self, content: Content) {
        self.emit(content, self.queue.sent, false);
    }

    pub(super) fn send_syn(&mut self, is_repeated: bool) {
        let content = match self.state {
            State::SynSent => Content::Syn,
            _ => Content::SynAck,
        };
        self.emit(content, 0, is_repeated);
    }

    /// Sends what has not been sent yet, unless it has to wait for an acknowledgement.
    pub(super) fn flush(&mut self, now: Time) {
        let is_overdue = self.queue.in_flight() > 0 && now > self.retry.since + DELAYED_ACK;
        let is_small = !self.is_write_shut && (self.unsent() as u64) < MSS;
        if self.is_stalled() || is_overdue && is_small && !self.options.no_delay {
            return;
        }
        self.send_unsent(now);
    }

    /// Returns whether a segment has timed out, and is still not acknowledged.
    pub(super) fn is_stalled(&self) -> bool {
        self.queue.in_flight() > 0 && self.retry.has_timed_out()
    }

    /// Sends what has not been sent yet and fits into the window. Returns whether there was any.
    pub(super) fn send_unsent(&mut self, now: Time) -> bool {
        let before = self.queue.sent;
        while let Some(content) = self.queue.content(self.queue.sent, self.queue.window_end) {
            self.note_sent(now);
            let position = self.queue.sent;
            self.queue.sent += content.length();
            self.emit(content, position, false);
        }
        self.queue.sent > before
    }

    /// Sends up to `most` bytes again, from the oldest that is not acknowledged.
    pub(super) fn repeat(&mut self, most: u64) {
        let mut position = self.queue.acked;
        let limit = self.queue.sent.min(position.saturating_add(most));
        while let Some(content) = self.queue.content(position, limit) {
            let length = content.length();
            self.emit(content, position, true);
            position += length;
        }
    }
}
