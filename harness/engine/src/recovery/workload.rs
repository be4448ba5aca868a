//! Classifies the calls of a workload and their replies.

use tribunal_histories::{Kind, NodeId, Value};

use crate::plan::declarations::defaults::{CRASH, usual_name};
use crate::plan::declarations::{Declarations, Effect, is_read_step};
use crate::plan::generator::Call;
use crate::run::coverage::WRITING_TRANSACTION;

/// Words that suggest that a client did not reach a node, if it does not say so itself. They prove nothing.
const NETWORK_ERRORS: [&str; 6] = [
    "connection",
    "not connect",
    "to connect",
    "econnre",
    "timeout",
    "timed out",
];

/// An operation of a client that has ended.
#[derive(Clone, Debug)]
pub struct Ended {
    pub thread: usize,
    pub node: NodeId,
    pub call: Call,
    pub kind: Kind,
    /// Its result or its error.
    pub value: Value,
    /// True if its client never replied.
    pub is_timeout: bool,
    /// True if the node replied, and `None` if the client has not said.
    pub has_reply: Option<bool>,
    pub at_us: u64,
    /// The number of faults so far, including their ends.
    pub faults: usize,
}

/// A node's reaction to a call, from the worst to the best.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reply {
    #[default]
    Silent,
    /// An error that leaves the outcome unknown.
    Indefinite,
    Refused,
    Done,
}

impl Ended {
    pub fn reply(&self) -> Reply {
        match self.kind {
            Kind::Ok => Reply::Done,
            _ if self.is_timeout || self.has_reply == Some(false) || self.only_seems_silent() => {
                Reply::Silent
            }
            Kind::Fail => Reply::Refused,
            _ => Reply::Indefinite,
        }
    }

    /// Returns whether only the words of its error suggest that there was no reply.
    pub(super) fn only_seems_silent(&self) -> bool {
        let error = || {
            self.value
                .as_name()
                .unwrap_or_default()
                .to_ascii_lowercase()
        };
        let is_open = self.kind != Kind::Ok && !self.is_timeout && self.has_reply.is_none();
        is_open && NETWORK_ERRORS.iter().any(|it| error().contains(it))
    }
}

/// What the exam needs to know about the operations of a run.
#[derive(Clone, Debug, Default)]
pub struct Workload {
    pub declarations: Declarations,
    /// True if the user has defined the operations. They may use something up, or depend on earlier ones.
    pub is_own: bool,
    /// The kinds that clients never send to a node.
    pub unsupported: Vec<&'static str>,
    /// True if some nodes could serve clients, but have none.
    pub lacks_clients: bool,
}

impl Workload {
    /// Returns the kind of a call. A final read is a read. If the workload has only one name for transactions, those that
    /// write are a kind of their own.
    pub fn kind_of(&self, call: &Call) -> &'static str {
        let operation = self.declarations.of(call.function);
        if operation.is_writing_transaction(&call.value)
            && !self
                .declarations
                .any(|it| it.effect == Effect::Transaction && it != operation)
        {
            WRITING_TRANSACTION
        } else {
            usual_name(call.function)
        }
    }

    /// Lists the key of a call, or the keys that a transaction writes.
    pub(super) fn keys_of(&self, call: &Call) -> Vec<Value> {
        match self.declarations.of(call.function).steps(&call.value) {
            Some(steps) => {
                let writes = steps.iter().filter(|it| !is_read_step(it));
                writes
                    .filter_map(|it| it.as_items()?.get(1).cloned())
                    .collect()
            }
            None => Vec::from_iter((!call.key.is_nil()).then(|| call.key.clone())),
        }
    }

    pub(super) fn is_update(&self, call: &Call) -> bool {
        self.declarations.of(call.function).is_update(&call.value)
    }

    pub(super) fn is_sent(&self, function: &str) -> bool {
        function != CRASH && !self.unsupported.contains(&function)
    }
}
