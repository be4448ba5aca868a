//! What a segment does to the connection at which it arrives.

use nix::errno::Errno;

use super::connection::{Connection, State};
use super::segment::{Content, Data, Segment};
use super::timers::{Idle, Retry};
use crate::kernel::Time;

impl Connection {
    pub(super) fn receive(&mut self, segment: &Segment, now: Time) {
        match (self.state, &segment.content) {
            (State::Closed, _) => self.effects.segments.extend(segment.refusal()),
            (_, Content::Reset) => self.receive_reset(segment, now),
            (State::SynSent, Content::SynAck) => {
                self.establish(segment, now);
                self.send(Content::Ack);
            }
            (State::SynReceived, Content::Syn) => self.send_syn(true),
            // The kernel establishes a server's end, because that depends on its listener.
            (State::SynSent | State::SynReceived, _) | (_, Content::Syn) => {}
            (_, Content::SynAck | Content::Probe) => self.send(Content::Ack),
            (_, Content::Ack | Content::Gap) => self.receive_ack(segment, now),
            (_, Content::Data(_) | Content::Fin) => {
                self.receive_ack(segment, now);
                self.receive_content(segment, now);
            }
        }
    }

    /// Returns whether a segment ends the handshake at the server's end, if its listener has room.
    pub(super) fn is_completed_by(&self, segment: &Segment, now: Time) -> bool {
        self.state == State::SynReceived
            && match segment.content {
                Content::Data(_) | Content::Fin => true,
                Content::Ack => self.is_cookie || now >= self.since + self.options.defer_accept,
                _ => false,
            }
    }

    pub(super) fn establish(&mut self, segment: &Segment, now: Time) {
        self.enter(State::Established, now);
        self.queue.window_end = segment.window_end;
        (self.retry, self.idle) = (Retry::of_data(now), Idle::since(now));
    }

    fn receive_reset(&mut self, segment: &Segment, now: Time) {
        let is_expected = segment.position == self.received
            || self.has_received_fin && segment.position + 1 == self.received;
        if is_expected {
            self.reset(now);
        } else if segment.position > self.received {
            // It could be forged. If it is not, the answer to this is a reset at the right position (RFC 5961).
            self.send(Content::Ack);
        }
    }

    /// Ends the connection, because the other side has reset it.
    pub(super) fn reset(&mut self, now: Time) {
        match self.state {
            State::SynSent => self.fail(Errno::ECONNREFUSED, now),
            State::CloseWait => self.fail(Errno::EPIPE, now),
            State::TimeWait | State::Closed => self.end(now),
            _ => self.fail(Errno::ECONNRESET, now),
        }
    }

    /// Takes the acknowledgement and the window that every segment has.
    fn receive_ack(&mut self, segment: &Segment, now: Time) {
        if self.state.is_over() {
            return;
        }
        self.note_heard(now);
        self.queue.window_end = self.queue.window_end.max(segment.window_end);

        let has_lost = self.retry.has_repeated && segment.ack > self.queue.acked
            || matches!(segment.content, Content::Gap) && !self.retry.is_recovering;
        if segment.ack > self.queue.acked {
            let was_writable = self.is_writable();
            self.queue.acknowledge(segment.ack);
            self.retry = Retry::of_data(now);
            self.effects.wakes |= !was_writable && self.is_writable();
        }
        if has_lost {
            self.retry = Retry::of_data(now);
            self.retry.is_recovering = true;
            self.repeat(u64::MAX);
        }
        self.flush(now);

        match self.state {
            _ if !self.queue.is_fin_acked() => {}
            State::FinWait1 => self.await_fin(now),
            State::Closing => self.enter(State::TimeWait, now),
            State::LastAck => self.end(now),
            _ => {}
        }
    }

    fn receive_content(&mut self, segment: &Segment, now: Time) {
        let is_new = segment.end() > self.received;
        let is_unwanted =
            self.is_read_shut && matches!(self.state, State::FinWait1 | State::FinWait2);
        match &segment.content {
            _ if self.state == State::Closed => return,
            _ if !is_new => {}
            Content::Data(_) if is_unwanted => {
                self.effects.segments.extend(segment.refusal());
                return self.fail(Errno::ECONNRESET, now);
            }
            _ if segment.position > self.received => return self.send(Content::Gap),
            Content::Data(data) => {
                self.receive_data(data, (self.received - segment.position) as usize)
            }
            _ => self.receive_fin(now),
        }
        self.send(Content::Ack);
    }

    /// Takes the bytes of a segment, apart from the first `known`.
    fn receive_data(&mut self, data: &Data, known: usize) {
        let bytes = &data.write[data.part.clone()][known..];
        self.incoming.extend(bytes);
        self.received += bytes.len() as u64;
        self.effects.arrived = data.ticket;
        self.effects.wakes = true;
    }

    fn receive_fin(&mut self, now: Time) {
        self.received += 1;
        (self.has_received_fin, self.is_read_shut) = (true, true);
        let next = match self.state {
            State::Established => State::CloseWait,
            State::FinWait1 => State::Closing,
            _ => State::TimeWait,
        };
        self.enter(next, now);
    }
}
