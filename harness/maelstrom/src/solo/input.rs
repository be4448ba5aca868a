//! The inputs and outputs of a node that runs alone, as they pass to and from its driver.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::members::Members;
use crate::message::{Endpoint, Message};
use crate::setup::Config;

/// The argument with which this program runs as the driver.
pub const DRIVER: &str = "maelstrom-driver";

/// The file with the [`Job`].
pub(crate) const JOB_FILE: &str = "job.json";

/// The most [waits](Output::waits) of a timeout.
pub(crate) const WAITS_MAX: u64 = 2;

/// The longest timeout.
pub const HORIZON: Duration = Duration::from_secs(10);

/// The rest of a line with this marker is the whole state of a node.
const STATE_MARKER: &str = "tribunal-state:";

/// A message as nodes read and write it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Wire {
    pub(crate) src: Arc<str>,
    pub(crate) dest: Arc<str>,
    pub(crate) body: Arc<str>,
}

impl Wire {
    pub(crate) fn new(from: Endpoint, to: Endpoint, body: &str) -> Self {
        Self {
            src: from.to_string().into(),
            dest: to.to_string().into(),
            body: body.into(),
        }
    }

    pub(crate) fn of(message: &Message) -> Self {
        Self::new(message.from, message.to, &message.body)
    }

    pub(crate) fn to_message(&self, members: Members) -> Message {
        let end =
            |name| Endpoint::named(name, members).expect("the name was made from an endpoint");
        Message {
            from: end(&self.src),
            to: end(&self.dest),
            ordinal: 0,
            id: 0,
            body: self.body.to_string(),
        }
    }
}

impl fmt::Display for Wire {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}→{} {}", self.src, self.dest, self.body)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum Input {
    /// The process starts, and gets `init`.
    Start,
    Kill,
    Deliver(Wire),
    /// Time passes until the node sends a message, prints an event or a new state, or reaches the [`HORIZON`].
    Timeout,
    /// This much time passes, whatever the node does.
    Wait(Duration),
    /// Time passes until just before a deadline: this one of the [waits](Output::waits) that a timeout would show here.
    Approach(usize),
}

impl fmt::Display for Input {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Start => f.write_str("start"),
            Self::Kill => f.write_str("kill"),
            Self::Deliver(message) => message.fmt(f),
            Self::Timeout => f.write_str("timeout"),
            Self::Wait(time) => write!(f, "wait {time:?}"),
            Self::Approach(index) => write!(f, "wait until just before deadline {}", index + 1),
        }
    }
}

/// What the driver is to do next.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    Take(Input),
    /// Replaces the checkpoint in this slot by one of this moment, if the node can have any.
    Save(u16),
    /// Returns to the checkpoint in this slot.
    Rewind(u16),
}

/// The driver's reply to some commands.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    /// The output of each input, and for each `Save` whether it has succeeded.
    Done(Vec<Output>, Vec<bool>),
    /// The node could not be rewound, and its world is of no further use.
    Stuck,
    /// The reason why the node cannot be run.
    Failed(String),
}

/// The effects of one input on a node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Output {
    pub(crate) sent: Vec<Wire>,
    pub(crate) stderr: String,
    /// The lines that it has written to its file for assertions.
    pub(crate) assertions: String,
    pub(crate) elapsed: Duration,
    /// For a timeout, the times that can pass without it: until just before the node wakes, and until just before it acts.
    pub(crate) waits: Vec<Duration>,
    /// For a timeout, the longest time for which the node was seen to sleep.
    pub(crate) longest_sleep: Duration,
    /// True once it has answered `init`.
    pub(crate) is_ready: bool,
    /// A digest of its folder, if the job asks for it.
    pub(crate) folder: Option<u64>,
    /// The sentences about a violation of Maelstrom's protocol. Later inputs then only repeat them.
    pub(crate) violation: Option<Vec<String>>,
}

/// Returns the last state in a part of a node's standard error.
pub(crate) fn printed_state(stderr: &str) -> Option<&str> {
    stderr.rsplit_once(STATE_MARKER)?.1.lines().next()
}

/// The driver's task, up to the snapshot.
#[derive(Serialize, Deserialize)]
pub(crate) struct Job {
    pub(crate) config: Config,
    pub(crate) seed: u64,
    pub(crate) node: usize,
    pub(crate) digests_folder: bool,
    pub(crate) inputs: Vec<Input>,
}
