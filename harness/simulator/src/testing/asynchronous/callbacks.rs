//! Arguments and results of the user's callbacks.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};

use tribunal_histories::NodeId;
use tribunal_histories::protocol_events::ProtocolEvent;

/// Returns the address of a node: `10.0.0.1` is that of `n1`.
pub(super) fn ip_of(node: usize) -> IpAddr {
    Ipv4Addr::new(10, 0, 0, last_byte(node)).into()
}

/// Returns the address of a client.
pub(super) fn ip_of_client(client: usize) -> IpAddr {
    Ipv4Addr::new(10, 0, 1, last_byte(client)).into()
}

fn last_byte(index: usize) -> u8 {
    u8::try_from(index + 1).expect("the plan was checked")
}

/// The argument of a node's function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Node {
    pub(super) id: NodeId,
    pub(super) count: usize,
}

impl Node {
    /// Returns its name: `n1` is the first.
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// Returns its address.
    pub fn ip(&self) -> IpAddr {
        ip_of(self.id.index())
    }

    /// Returns the addresses of all nodes, this one among them.
    pub fn nodes(&self) -> Vec<IpAddr> {
        (0..self.count).map(ip_of).collect()
    }

    /// Returns the addresses of all other nodes.
    pub fn others(&self) -> Vec<IpAddr> {
        let others = (0..self.count).filter(|other| *other != self.id.index());
        others.map(ip_of).collect()
    }

    /// Reports a [protocol event](crate::protocol_events), on which the properties of Raft, Paxos or ZAB are checked.
    ///
    /// The event counts at once. So emit it before any message that depends on it, and emit a vote, promise, acceptance or
    /// epoch only after its sync.
    #[cfg_attr(
        not(madsim),
        expect(unused_variables, reason = "without madsim no node runs")
    )]
    pub fn emit(&self, event: impl Into<ProtocolEvent>) {
        #[cfg(madsim)]
        super::events::observe(self.id, self.count, &event.into());
    }
}

/// The argument of a client's function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Client {
    pub(super) number: usize,
    pub(super) node: usize,
    pub(super) nodes: usize,
}

impl Client {
    /// Returns its number, from 0.
    pub fn number(&self) -> usize {
        self.number
    }

    /// Returns the address of a node that was drawn for this operation.
    pub fn node(&self) -> IpAddr {
        ip_of(self.node)
    }

    /// Returns the addresses of all nodes.
    pub fn nodes(&self) -> Vec<IpAddr> {
        (0..self.nodes).map(ip_of).collect()
    }
}

/// The reason why an operation has no result. `?` converts any error into an indeterminate one, including
/// `anyhow::Error` and `Box<dyn Error>`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failed {
    pub(super) why: String,
    /// True if it did not happen, and never will.
    pub(super) is_sure: bool,
}

impl Failed {
    /// Says that the operation may have happened or not, or may yet happen.
    pub fn maybe(why: impl fmt::Display) -> Self {
        Self {
            why: why.to_string(),
            is_sure: false,
        }
    }

    /// Says that the operation did not happen, and never will: the service refused it. If it takes
    /// effect after all, the test reports a false violation.
    pub fn surely(why: impl fmt::Display) -> Self {
        Self {
            why: why.to_string(),
            is_sure: true,
        }
    }

    /// Returns the reason, and whether it is certain that the operation did not happen.
    #[doc(hidden)]
    pub fn into_parts(self) -> (String, bool) {
        (self.why, self.is_sure)
    }
}

impl<E: fmt::Display> From<E> for Failed {
    fn from(error: E) -> Self {
        // With `#`, an `anyhow::Error` includes its causes.
        Self::maybe(format_args!("{error:#}"))
    }
}
