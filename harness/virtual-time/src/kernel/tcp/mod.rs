//! TCP: Linux's state machine, without congestion control.
//!
//! For example, a client writes a request while the link from its server is cut, and closes its socket. The request and
//! the FIN arrive, but their acknowledgements are lost. The connection outlives its socket in `FinWait1`, and repeats the
//! request until the cut is healed or it gives up. If it gives up, the server is not told.
//!
//! A [`Connection`] is one end's state machine. An [`Endpoint`] ties it to its socket, its listener and the
//! [network](wire). `tests/tcp` compares all of this with recordings of Linux.
//!
//! Besides those in the manual, these differences from Linux remain:
//! - A read that asks for less than `SO_RCVLOWAT` returns when it has that, and `splice` ignores the mark.
//! - Another blocking `connect` after a timeout gives `EINPROGRESS` instead of `EALREADY`.
//! - A new connection between the same two ports leaves a half-open one alone, instead of resetting it.
//! - Only `connect` fails with `EHOSTUNREACH`. On Linux, that also replaces `ETIMEDOUT` once the link address is forgotten.

mod calls;
mod connection;
mod faults;
mod handshake;
mod input;
mod options;
mod output;
mod queue;
mod segment;
#[cfg(test)]
pub(super) mod tests;
mod timers;
mod wire;

use std::mem::take;

pub(crate) use connection::{Connection, State};
pub(crate) use options::{FIN_TIMEOUT, KEEPALIVE, SYN_RETRIES};
pub(super) use wire::Packet;

use super::network::LinkEnds;
use super::{Address, Event, EventKey, Kernel, NEVER, ObjectId, Time};

pub(crate) type EndpointId = u32;

#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    connection: Connection,
    /// It has none before its handshake is complete at a server, and after the program has closed it.
    socket: Option<ObjectId>,
    /// The listener for which it is making a handshake.
    listener: Option<ObjectId>,
    /// The other end, which may be gone. Segments find their receiver by this, and not by their ports.
    peer: Option<EndpointId>,
    pub(super) own: Address,
    pub(super) other: Address,
    /// Its own host, and that of the other end once it is known.
    pub(super) link: LinkEnds,
    /// The number of packets so far, on which their latencies depend.
    packets: u64,
    /// When the last packet arrives that is on its way here. No packet overtakes another.
    last_arrival: Time,
    timer: Option<EventKey>,
    /// See [`Connection::deadline`].
    is_in_touch: bool,
    /// True if a cut has dropped one of its segments, or an answer to one.
    has_lost: bool,
}

impl Kernel {
    fn add_endpoint(
        &mut self,
        connection: Connection,
        [own, other]: [Address; 2],
        link: LinkEnds,
    ) -> EndpointId {
        let endpoint = Endpoint {
            connection,
            socket: None,
            listener: None,
            peer: None,
            own,
            other,
            link,
            packets: 0,
            last_arrival: 0,
            timer: None,
            is_in_touch: false,
            has_lost: false,
        };
        self.last_endpoint += 1;
        self.endpoints.insert(self.last_endpoint, endpoint);
        self.last_endpoint
    }

    fn endpoint_mut(&mut self, id: EndpointId) -> &mut Endpoint {
        self.endpoints
            .get_mut(&id)
            .expect("an endpoint that is in use")
    }

    fn endpoints_where(&self, is_selected: impl Fn(&Endpoint) -> bool) -> Vec<EndpointId> {
        let selected = self.endpoints.iter().filter(|(_, it)| is_selected(it));
        selected.map(|(id, _)| *id).collect()
    }

    /// Changes a connection and carries out the consequences. Returns `None` if it is gone.
    fn drive<T>(
        &mut self,
        id: EndpointId,
        change: impl FnOnce(&mut Connection, Time) -> T,
    ) -> Option<T> {
        let (now, endpoint) = (self.now, self.endpoints.get_mut(&id)?);
        if endpoint.is_in_touch {
            endpoint.connection.catch_up(now);
        }
        let before = endpoint.connection.state;
        let result = change(&mut endpoint.connection, now);

        let effects = take(&mut endpoint.connection.effects);
        let has_ended = before != endpoint.connection.state && endpoint.connection.state.is_over();
        let (socket, peer) = (endpoint.socket, endpoint.peer);
        self.journal.arrived(effects.arrived, now);
        match (socket, effects.error) {
            (Some(socket), Some(error)) => self.set_error(socket, error),
            (Some(socket), None) if effects.wakes => self.change(socket),
            _ => {}
        }
        for segment in effects.segments {
            self.send_segment(id, segment);
        }

        self.set_timer_of(id);
        if let Some(peer) = peer.filter(|_| has_ended) {
            self.review(peer);
        }
        Some(result)
    }

    /// Sets the timer of a connection anew, after a change of the network or of the other end.
    fn review(&mut self, id: EndpointId) {
        self.drive(id, |_, _| ());
    }

    /// Plans the next deadline of a connection, or forgets it if it is over.
    fn set_timer_of(&mut self, id: EndpointId) {
        let Some(endpoint) = self.endpoints.get(&id) else {
            return;
        };
        let peer = endpoint.peer.and_then(|it| self.endpoints.get(&it));
        let peer = peer
            .map(|it| &it.connection)
            .filter(|it| !it.state.is_over());
        let connection = &endpoint.connection;
        let misses_window = |peer: &Connection| {
            connection.unsent() > 0 && peer.announced > connection.queue.window_end
        };
        let is_in_touch = peer.is_some_and(|it| it.state.is_open() && !misses_window(it))
            && !self.network.is_either_way_cut(endpoint.link);

        // `TimeWait` only serves to acknowledge the other side's FIN again.
        let is_over = connection.state == State::Closed
            || connection.state == State::TimeWait && peer.is_none();
        let deadline = if is_over {
            NEVER
        } else {
            connection.deadline(is_in_touch).max(self.now)
        };

        let mut timer = endpoint.timer;
        if timer.map_or(NEVER, |(at, _)| at) != deadline {
            timer.and_then(|key| self.events.remove(&key));
            timer = (deadline != NEVER).then(|| self.plan(deadline, Event::TcpTimer(id)));
        }
        let endpoint = self.endpoint_mut(id);
        (endpoint.timer, endpoint.is_in_touch) = (timer, is_in_touch);
        if is_over && endpoint.socket.is_none() {
            self.endpoints.remove(&id);
        }
    }

    pub(super) fn expire_connection(&mut self, id: EndpointId) {
        self.endpoint_mut(id).timer = None;
        self.drive(id, Connection::expire);
    }
}
