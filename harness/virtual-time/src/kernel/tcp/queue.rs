//! The bytes that a program has written, and that the other side has not acknowledged.
//!
//! ```text
//!   acknowledged | in flight | unsent | FIN
//!              acked       sent   written
//! ```

use std::collections::VecDeque;
use std::rc::Rc;

use super::segment::{Content, Data, Position};
use crate::kernel::Ticket;

#[derive(Clone, Debug, Default)]
pub(super) struct SendQueue {
    writes: VecDeque<Write>,
    pub(super) acked: Position,
    pub(super) sent: Position,
    written: Position,
    has_fin: bool,
    /// The other side has room for everything before this position.
    pub(super) window_end: Position,
}

#[derive(Clone, Debug)]
struct Write {
    start: Position,
    bytes: Rc<[u8]>,
    ticket: Ticket,
}

impl Write {
    fn end(&self) -> Position {
        self.start + self.bytes.len() as u64
    }
}

impl SendQueue {
    pub(super) fn push(&mut self, bytes: &[u8], ticket: Ticket) {
        self.writes.push_back(Write {
            start: self.written,
            bytes: bytes.into(),
            ticket,
        });
        self.written += bytes.len() as u64;
    }

    pub(super) fn push_fin(&mut self) {
        self.has_fin = true;
    }

    /// Drops the bytes. They still count, so a program can see that they were not delivered.
    pub(super) fn discard(&mut self) {
        self.writes.clear();
    }

    fn end(&self) -> Position {
        self.written + u64::from(self.has_fin)
    }

    pub(super) fn len(&self) -> usize {
        (self.end() - self.acked) as usize
    }

    pub(super) fn unsent(&self) -> usize {
        (self.end() - self.sent) as usize
    }

    pub(super) fn in_flight(&self) -> usize {
        (self.sent - self.acked) as usize
    }

    pub(super) fn is_fin_acked(&self) -> bool {
        self.acked > self.written
    }

    pub(super) fn acknowledge(&mut self, ack: Position) {
        self.acked = ack;
        while self.writes.pop_front_if(|it| it.end() <= ack).is_some() {}
    }

    /// Returns the content of a segment that begins at `position`, and ends no later than `limit`.
    pub(super) fn content(&self, position: Position, limit: Position) -> Option<Content> {
        if position >= limit {
            return None;
        }

        let index = self.writes.partition_point(|it| it.end() <= position);
        let Some(write) = self.writes.get(index) else {
            return (position < self.end()).then_some(Content::Fin);
        };
        let offset = |position| (position - write.start) as usize;
        Some(Content::Data(Data {
            write: write.bytes.clone(),
            part: offset(position)..offset(limit.min(write.end())),
            ticket: write.ticket,
        }))
    }
}
