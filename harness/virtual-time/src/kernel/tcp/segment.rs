//! What one end of a connection sends to the other.

use std::ops::Range;
use std::rc::Rc;

use crate::kernel::Ticket;

/// A position in a stream. The first byte is at 0, and the FIN counts as a byte.
pub(super) type Position = u64;

#[derive(Clone, Debug)]
pub(super) struct Segment {
    pub(super) content: Content,
    /// The position of its content, or else of the next byte that its sender will send.
    pub(super) position: Position,
    /// Its sender has received everything before this position.
    pub(super) ack: Position,
    /// Its sender has room for everything before this position.
    pub(super) window_end: Position,
    pub(super) is_repeated: bool,
}

#[derive(Clone, Debug)]
pub(super) enum Content {
    Syn,
    SynAck,
    Data(Data),
    Fin,
    Ack,
    /// The answer to a segment that came too early, because one before it was lost.
    Gap,
    /// A keepalive or window probe, which asks for an `Ack`.
    Probe,
    Reset,
}

/// A part of one write.
#[derive(Clone, Debug)]
pub(super) struct Data {
    pub(super) write: Rc<[u8]>,
    pub(super) part: Range<usize>,
    pub(super) ticket: Ticket,
}

impl Segment {
    /// Returns the answer of a host that knows no such connection. A reset gets none.
    pub(super) fn refusal(&self) -> Option<Self> {
        (!matches!(self.content, Content::Reset)).then_some(Self {
            content: Content::Reset,
            position: self.ack,
            ack: 0,
            window_end: 0,
            is_repeated: false,
        })
    }

    /// Returns whether it only acknowledges other segments.
    pub(super) fn is_ack(&self) -> bool {
        matches!(self.content, Content::Ack | Content::Gap)
    }

    /// Returns the position after its content.
    pub(super) fn end(&self) -> Position {
        self.position + self.content.length()
    }
}

impl Content {
    pub(super) fn length(&self) -> u64 {
        match self {
            Self::Data(data) => data.part.len() as u64,
            Self::Fin => 1,
            _ => 0,
        }
    }
}
