//! Holds back what is sent on a single connection.

use super::{Kernel, ObjectId, Time};
use crate::hosts::Host;

impl Kernel {
    /// Returns the host at the other end of a connection.
    pub(crate) fn other_host(&self, id: ObjectId) -> Option<Host> {
        self.stream(id).map(|stream| stream.other_host)
    }

    /// Lets nothing that this end sends from now on arrive before a delay has passed.
    pub(crate) fn hold_connection(&mut self, id: ObjectId, delay: Time) {
        let until = self.now + delay;
        if let Some(stream) = self.stream_mut(id) {
            stream.last_arrival = stream.last_arrival.max(until);
        }
    }
}
