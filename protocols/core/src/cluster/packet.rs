//! Packets: messages between nodes, requests of clients, and responses.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::mem::discriminant;
use std::ops::Deref;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tribunal_histories::{DigestHasher, NodeId, Renamings};

use super::hashed::Hashed;
use crate::any::{AnyDatum, Implementation, Part};
use crate::contract::ClientId;

/// The sender or receiver of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Address {
    /// A node of the cluster.
    Node(NodeId),
    /// A client.
    Client(ClientId),
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => node.fmt(f),
            Self::Client(client) => write!(f, "c{client}"),
        }
    }
}

impl FromStr for Address {
    type Err = tribunal_histories::node::NotANode;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text
            .strip_prefix('c')
            .and_then(|digits| digits.parse().ok())
        {
            Some(client) => Ok(Self::Client(client)),
            None => text.parse().map(Self::Node),
        }
    }
}

/// What a packet contains.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Body<D = AnyDatum> {
    /// A message between nodes.
    Message(D),
    /// A client's request.
    Request {
        /// The number of the operation, counted for each client.
        sequence: u32,
        /// What the client asks for.
        request: D,
    },
    /// A response to a client.
    Response {
        /// The number of the operation that it answers.
        sequence: u32,
        /// The response.
        response: D,
    },
}

/// A packet. Equal packets are interchangeable. Its content is a value of the protocol ([`AnyDatum`]), or JSON that has
/// just been read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Packet<D = AnyDatum> {
    /// The sender.
    pub from: Address,
    /// The receiver.
    pub to: Address,
    /// The content.
    pub body: Body<D>,
}

impl Packet {
    /// Writes the same bytes as [`Hash`], in fewer calls.
    pub(super) fn write_digest(&self, state: &mut DigestHasher) {
        self.from.hash(state);
        self.to.hash(state);
        discriminant(&self.body).hash(state);
        match &self.body {
            Body::Message(message) => message.write_digest(state),
            Body::Request { sequence, request } => {
                sequence.hash(state);
                request.write_digest(state);
            }
            Body::Response { sequence, response } => {
                sequence.hash(state);
                response.write_digest(state);
            }
        }
    }
}

impl Packet<Json> {
    /// Converts a packet with JSON to one with values of a protocol.
    ///
    /// # Errors
    /// If the JSON is not a value of the protocol.
    pub fn read_by(self, protocol: &dyn Implementation) -> serde_json::Result<Packet> {
        let body = match self.body {
            Body::Message(message) => Body::Message(protocol.read(Part::Message, message)?),
            Body::Request { sequence, request } => Body::Request {
                sequence,
                request: protocol.read(Part::Request, request)?,
            },
            Body::Response { sequence, response } => Body::Response {
                sequence,
                response: protocol.read(Part::Response, response)?,
            },
        };
        let (from, to) = (self.from, self.to);
        Ok(Packet { from, to, body })
    }
}

/// A packet that clusters and steps share.
#[derive(Clone, Debug)]
pub struct SharedPacket(Arc<Hashed<Packet>>);

impl SharedPacket {
    /// Returns whether the two are the same object in memory. Different objects may be equal, too.
    pub(super) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    pub(super) fn fingerprint(&self, renamings: &Renamings, which: usize) -> u64 {
        self.0.fingerprint(renamings, which)
    }
}

impl From<Packet> for SharedPacket {
    fn from(packet: Packet) -> Self {
        Self(Arc::new(Hashed::new(packet)))
    }
}

impl PartialEq for SharedPacket {
    fn eq(&self, other: &Self) -> bool {
        self.is(other) || **self == **other
    }
}

impl Eq for SharedPacket {}

impl Ord for SharedPacket {
    fn cmp(&self, other: &Self) -> Ordering {
        match self.is(other) {
            true => Ordering::Equal,
            false => (**self).cmp(other),
        }
    }
}

impl PartialOrd for SharedPacket {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for SharedPacket {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (**self).hash(state);
    }
}

impl fmt::Display for SharedPacket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

impl Deref for SharedPacket {
    type Target = Packet;

    fn deref(&self) -> &Packet {
        &self.0
    }
}

impl fmt::Display for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}→{} ", self.from, self.to)?;
        match &self.body {
            Body::Message(message) => message.fmt(f),
            Body::Request { sequence, request } => write!(f, "#{sequence} {request}"),
            Body::Response { sequence, response } => write!(f, "#{sequence} {response}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::Digest;

    use super::*;

    #[test]
    fn a_packet_has_the_digest_of_its_hash() {
        let request = AnyDatum::new(NodeId(5));
        let bodies = [
            Body::Message(request.clone()),
            Body::Request {
                sequence: 3,
                request: request.clone(),
            },
            Body::Response {
                sequence: 3,
                response: request,
            },
        ];

        for body in bodies {
            let packet = Packet {
                from: Address::Client(2),
                to: Address::Node(NodeId(1)),
                body,
            };
            let written = Digest::default().then_written(|hasher| packet.write_digest(hasher));
            assert_eq!(written, Digest::default().then(&packet));
        }
    }
}
