//! The system calls that trigger faults. A runtime that sees the calls of its nodes watches for them.
//!
//! A call is identified by its *point*: a digest of its kind, and of its file, the shape of its message or its call site.

use tribunal_histories::NodeId;

bitflags::bitflags! {
    /// Kinds of calls.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Sites: u8 {
        /// Writes, syncs, renames and other changes of the node's files.
        const DISK = 1;
        /// Messages to other nodes.
        const PEER = 2;
        /// Messages to clients.
        const CLIENT = 4;
        /// Syncs of a write that crosses a sector boundary.
        const TEAR = 8;
        /// All other calls of a node with several threads.
        const OTHER = 16;
        /// The locks and unlocks of mutexes, although these are no system calls.
        const LOCK = 32;
        /// All messages.
        const MESSAGES = Self::PEER.bits() | Self::CLIENT.bits();
        /// All messages and changes of files.
        const IO = Self::DISK.bits() | Self::MESSAGES.bits();
    }
}

/// Asks the runtime to report the next matching call.
#[derive(Clone, Copy, Debug)]
pub struct CallTrigger {
    /// A later trigger of the same lane replaces this one.
    pub lane: usize,
    /// The calls that match.
    pub filter: CallFilter,
    /// A node whose calls never match.
    pub spares: Option<NodeId>,
    /// The only node whose calls match.
    pub only: Option<NodeId>,
    /// True if the call is reported after it was carried out, and not before.
    pub is_after: bool,
    /// The time for which the calling thread is held.
    pub thread_us: u64,
    /// The time for which a message is held, with everything after it on its connection.
    pub connection_us: u64,
}

/// The calls that match a [`CallTrigger`].
#[derive(Clone, Copy, Debug)]
pub enum CallFilter {
    /// One in `odds` of the points that a node has not reached for `silence_us`.
    Rare {
        sites: Sites,
        silence_us: u64,
        odds: u64,
    },
    /// The first such point after `ordinal` others.
    Nth {
        sites: Sites,
        silence_us: u64,
        ordinal: u64,
    },
    /// Any point after about `mean_us`, each with the same chance.
    Any { sites: Sites, mean_us: u64 },
}

/// A call that has matched a [`CallTrigger`].
#[derive(Clone, Copy, Debug)]
pub struct SystemCall {
    /// The lane of the trigger.
    pub lane: usize,
    /// The caller.
    pub node: NodeId,
    /// The receiver, if the call sends a message to another node.
    pub peer: Option<NodeId>,
    /// The point of the call.
    pub point: u64,
    /// The kinds to which the call belongs.
    pub sites: Sites,
}
