//! Runs one node alone in virtual time, so that what it does depends only on its inputs.
//!
//! For example, the inputs `start, timeout, vote from n1` give a Raft node three outputs: nothing, two requests for votes,
//! and two heartbeats. Its clock advances only during the timeout.
//!
//! Each execution is a world of its own, whose first program is the [driver](super::run_driver). Executions that are equal
//! up to their last start continue one snapshot.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_engine::util::log;
use tribunal_histories::{NodeId, fingerprint};
use tribunal_report::progress::now;
use tribunal_virtual_time::{Ending, World};

use super::members::Members;
use super::message::{Endpoint, Message};
use super::setup::{Config, WorldSetup};
use crate::world::{environment, snapshots};

/// The argument with which this program runs as the driver.
pub const DRIVER: &str = "maelstrom-driver";

/// The files with the [`Job`], and with the inputs after the snapshot.
pub(super) const JOB_FILE: &str = "job.json";
pub(super) const INPUTS_FILE: &str = "inputs.json";

/// The longest timeout.
pub const HORIZON: Duration = Duration::from_secs(10);

/// The rest of a line with this marker is the whole state of a node.
const STATE_MARKER: &str = "tribunal-state:";

/// Tells a program that its state is wanted.
const STATE_VARIABLE: &str = "TRIBUNAL_PRINT_STATE";

/// The limits in real time: for computing without a system call, and for a whole execution.
const PATIENCE: Duration = Duration::from_secs(5);
const EXECUTION_MAX: Duration = Duration::from_secs(60);

/// The snapshots that are kept for each node. Each restart from other files needs one.
const SNAPSHOTS_PER_NODE: usize = 12;

/// A message as nodes read and write it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Wire {
    pub(super) src: Arc<str>,
    pub(super) dest: Arc<str>,
    pub(super) body: Arc<str>,
}

impl Wire {
    pub(super) fn new(from: Endpoint, to: Endpoint, body: &str) -> Self {
        Self {
            src: from.to_string().into(),
            dest: to.to_string().into(),
            body: body.into(),
        }
    }

    pub(super) fn of(message: &Message) -> Self {
        Self::new(message.from, message.to, &message.body)
    }

    pub(super) fn to_message(&self, members: Members) -> Message {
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
pub(super) enum Input {
    /// The process starts, and gets `init`.
    Start,
    Kill,
    Deliver(Wire),
    /// Time passes until the node sends a message, prints an event or a new state, or reaches the [`HORIZON`].
    Timeout,
    /// This much time passes, whatever the node does.
    Wait(Duration),
}

impl fmt::Display for Input {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Start => f.write_str("start"),
            Self::Kill => f.write_str("kill"),
            Self::Deliver(message) => message.fmt(f),
            Self::Timeout => f.write_str("timeout"),
            Self::Wait(time) => write!(f, "wait {time:?}"),
        }
    }
}

/// What a node did after one input.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Output {
    pub(super) sent: Vec<Wire>,
    pub(super) stderr: String,
    pub(super) elapsed: Duration,
    /// True once it has answered `init`.
    pub(super) is_ready: bool,
    /// A digest of its folder, for the last two inputs.
    pub(super) folder: Option<u64>,
    /// The sentences about a violation of Maelstrom's protocol. Later inputs then have no outputs.
    pub(super) violation: Option<Vec<String>>,
}

/// Returns the last state in a part of a node's standard error.
pub(super) fn printed_state(stderr: &str) -> Option<&str> {
    stderr.rsplit_once(STATE_MARKER)?.1.lines().next()
}

/// The driver's task, up to the snapshot.
#[derive(Serialize, Deserialize)]
pub(super) struct Job {
    pub(super) config: Config,
    pub(super) seed: u64,
    pub(super) node: usize,
    pub(super) inputs: Vec<Input>,
}

/// The last output of each execution, by a fingerprint of its node and inputs.
pub(super) type Executions = Arc<Mutex<BTreeMap<u64, Output>>>;

/// Gives a new process these inputs, and returns an output for each. The error says why the node cannot be run.
pub(super) fn execute(
    setup: &WorldSetup,
    node: NodeId,
    inputs: &[Input],
    stop: &dyn Fn() -> bool,
) -> Result<Vec<Output>, String> {
    let world = world_of(setup, node, inputs).map_err(|error| error.to_string())?;
    snapshots::reserve(SNAPSHOTS_PER_NODE * setup.config.nodes);

    let began = now();
    let _span = log::enter_run(setup.seed);
    let outcome = snapshots::run(&world, Duration::ZERO, &|| {
        stop() || began.elapsed() > EXECUTION_MAX
    });
    let name = setup.config.members().node(node);
    let Some(outcome) = outcome.map_err(|error| error.to_string())? else {
        return Err(format!(
            "{name} was still busy after {:.0?}",
            began.elapsed()
        ));
    };

    match outcome.ending {
        Ending::Exited { code: 0, signal: 0 } => {
            serde_json::from_slice(&outcome.stdout).map_err(|error| error.to_string())?
        }
        Ending::Computes { seconds, .. } => Err(format!(
            "{name} hangs: it computed for {seconds} s without a system call"
        )),
        ending => {
            let stderr = String::from_utf8_lossy(&outcome.stderr);
            Err(
                format!("{name} cannot run in virtual time: {ending} {stderr}")
                    .trim_end()
                    .to_owned(),
            )
        }
    }
}

fn world_of(setup: &WorldSetup, node: NodeId, inputs: &[Input]) -> std::io::Result<World> {
    let last_start = inputs.iter().rposition(|input| *input == Input::Start);
    let mut shared = last_start.map_or(0, |index| index + 1);
    // Many histories begin with a timeout, which takes thousands of system calls if the node polls.
    if shared == 1 && inputs.get(1) == Some(&Input::Timeout) {
        shared = 2;
    }

    let (early, late) = inputs.split_at(shared);
    let job = Job {
        config: Config {
            concurrency: 0,
            explored: false,
            ..setup.config.clone()
        },
        seed: setup.seed,
        node: node.index(),
        inputs: early.to_vec(),
    };

    let mut variables = environment();
    variables.insert("TMPDIR".to_owned(), "/tmp".to_owned());
    // With one processor, Go would run a new goroutine only after a timer of its runtime.
    variables
        .entry("GOMAXPROCS".to_owned())
        .or_insert("4".to_owned());
    variables.insert(STATE_VARIABLE.to_owned(), "1".to_owned());

    Ok(World::new(std::env::current_exe()?)
        .args([DRIVER])
        .environment(variables)
        .seed(fingerprint(&(setup.seed, node.index())))
        .patience(PATIENCE)
        .first_watches()
        .file(JOB_FILE, serde_json::to_vec(&job)?)
        .late_file(INPUTS_FILE, serde_json::to_vec(late)?))
}
