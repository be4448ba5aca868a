//! What the faults of a test do to connections, apart from dropping their packets.

use nix::errno::Errno;

use super::{Connection, Endpoint};
use crate::hosts::Host;
use crate::kernel::{Event, Kernel, ObjectId, Time};

impl Kernel {
    /// Sets whether a connection waits for its next retransmission after a cut. Otherwise, it tries again at once.
    pub(crate) fn set_backoff(&mut self, backs_off: bool) {
        self.network.backs_off = backs_off;
        self.review_connections();
    }

    /// Lets all connections react to links that were cut or healed.
    pub(in crate::kernel) fn review_connections(&mut self) {
        for id in self.endpoints_where(|_| true) {
            let Some(endpoint) = self.endpoints.get_mut(&id) else {
                continue;
            };
            let hurries =
                endpoint.has_lost && !self.network.backs_off && !self.network.is_cut(endpoint.link);
            endpoint.has_lost &= !hurries;
            self.drive(id, |connection, _| hurries.then(|| connection.try_again()));
        }
    }

    /// Resets the established connections between two hosts. Both ends notice that at once, even across a cut.
    ///
    /// # Errors
    ///
    /// `ENOTCONN` if there is none.
    pub(crate) fn reset_between(&mut self, one: Host, other: Host) -> Result<(), Errno> {
        let is_between = |it: &Endpoint| [(one, other), (other, one)].contains(&it.link);
        let ends = self.endpoints_where(|it| is_between(it) && it.connection.state.is_open());
        if ends.is_empty() {
            return Err(Errno::ENOTCONN);
        }

        for id in ends {
            self.drive(id, Connection::reset);
        }
        Ok(())
    }

    /// Makes a host forget its connections to some peers, and what it was about to send to them.
    pub(in crate::kernel) fn forget_connections(&mut self, host: Host, peers: &[Host]) {
        let is_forgotten = |(from, to)| from == host && peers.contains(&to);
        self.events
            .retain(|_, it| !matches!(it, Event::Packet(packet) if is_forgotten(packet.link)));
        for id in self.endpoints_where(|it| is_forgotten(it.link)) {
            self.drive(id, Connection::end);
        }
    }

    /// Lets nothing that a socket sends from now on arrive before a delay has passed.
    pub(crate) fn hold_connection(&mut self, socket: ObjectId, delay: Time) {
        let peer = self.endpoint(socket).and_then(|it| it.peer);
        if let Some(peer) = peer.and_then(|it| self.endpoints.get_mut(&it)) {
            peer.last_arrival = peer.last_arrival.max(self.now + delay);
        }
    }
}
