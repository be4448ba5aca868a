//! What one end of a connection sends to the other.

use super::{ObjectId, Ticket};

#[derive(Debug)]
pub(crate) enum Packet {
    Connect { from: ObjectId },
    Accepted { by: ObjectId },
    Refused,
    Bytes(Vec<u8>, Ticket),
    End,
    Reset,
}
