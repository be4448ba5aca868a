//! The options of a search besides its [configuration](super::SearchConfig).

use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use serde::Serialize;
use tribunal_histories::Logs;

use super::begin::QuestionError;
use super::bounds::Programs;

/// Further options of a search. The default changes nothing.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SearchOptions {
    /// Checks [`Budget::finally`](super::Budget::finally) on every fair run, instead of on three schedules.
    pub fairness: Option<Fairness>,
    /// The place for what does not fit in memory, and for checkpoints.
    pub storage: Option<Storage>,
    /// The part of the search to make.
    pub shard: Option<Shard>,
    /// True to search [by levels](Engine::Levels) even if the strategy is depth-first. A breadth-first search always does,
    /// and so stops at the same state whenever it reaches its limit of states.
    pub by_levels: bool,
    /// Set if the nodes stand for external programs.
    pub programs: Option<Programs>,
    /// A node that sets this ends the search after the current action, which is the same one on every machine. The
    /// result then has no cut, so the caller must add one.
    pub stop: Option<Arc<AtomicBool>>,
    /// The [states](super::Exploration::violating_state) whose violations do not end the search.
    pub excused: Vec<u64>,
    /// Ends the search at the first step that reaches this goal, as if it violated [`Goal::REACHED`].
    pub goal: Option<Goal>,
    /// True if node states and packets with one hash are compared, because a user's `Hash` may skip a field. Fingerprints
    /// are then local to the search, so it cannot have checkpoints, shards or workers.
    pub compares_values: bool,
    /// Set if this process is one of several that make the search together. Its checkpoints are then whole levels.
    #[cfg(feature = "workers")]
    pub workers: Option<Workers>,
}

impl SearchOptions {
    /// Returns whether this process makes the search together with others.
    pub fn has_workers(&self) -> bool {
        cfg_select! {
            feature = "workers" => self.workers.is_some(),
            _ => false,
        }
    }

    pub(super) fn has_checkpoints(&self) -> bool {
        self.storage
            .as_ref()
            .is_some_and(|storage| storage.checkpoint_every.is_some())
    }
}

/// A condition on all nodes.
type Condition = dyn Fn(&dyn Logs) -> bool + Send + Sync;

/// A situation to which a search looks for a path.
#[derive(Clone)]
pub enum Goal {
    /// A node hits this probe.
    Probe(&'static str),
    /// The condition holds after a step.
    Holds(Arc<Condition>),
}

impl Goal {
    /// The name that a path to a goal has in place of a violated property.
    pub const REACHED: &str = "the goal";
}

// A search keeps nothing of a condition that has panicked.
impl RefUnwindSafe for Goal {}
impl UnwindSafe for Goal {}

impl fmt::Debug for Goal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Probe(probe) => probe,
            Self::Holds(_) => "a condition",
        })
    }
}

/// The assumptions under which a cluster must complete an operation once all faults have ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Fairness {
    /// Every packet arrives, and every timer fires unless packets of its own node are in flight.
    Weak,
    /// Also, nobody who tries to lead is interrupted: timers fire only while no packet is in flight, and in an order that
    /// their durations allow. The random timeouts of followers do not interrupt candidates forever.
    SingleLeader,
}

/// A folder for the states of a breadth-first search.
#[derive(Clone, Debug)]
pub struct Storage {
    /// The folder. It is created when it is needed. Without checkpoints, it is removed at the end.
    pub folder: PathBuf,
    /// The memory of the whole process. States go to the disk when they take half of it.
    pub memory_bytes: usize,
    /// The time between two checkpoints; `None` for no checkpoints.
    pub checkpoint_every: Option<Duration>,
    /// True to continue from the checkpoint in the folder, if it has one.
    pub resume: bool,
}

/// One of several parts of a search, which together visit every state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    /// Its number, from 0.
    pub index: u32,
    /// The number of parts.
    pub count: u32,
}

/// The processes of one search, and the place of this one among them.
#[derive(Clone, Debug)]
pub struct Workers {
    /// The number of this worker, from 0.
    pub index: usize,
    /// The host and port of each worker.
    pub addresses: Vec<String>,
}

/// The part of a search that one worker has done.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct WorkerShare {
    /// The states whose fingerprints it stores.
    pub owned: u64,
    /// The successors that it has computed.
    pub generated: u64,
    /// The bytes that it has sent since it started.
    pub sent_bytes: u64,
}

/// The program that visited the states.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Engine {
    /// stateright's checker.
    #[default]
    Stateright,
    /// Our breadth-first search, in memory.
    Levels,
    /// The same, with states on disk.
    LevelsOnDisk,
    /// Random walks.
    RandomWalks,
    /// Our breadth-first search, by several processes on timely dataflow.
    Workers,
}

/// An error that prevents a search with options from starting.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SearchError {
    /// The configuration is wrong.
    #[error(transparent)]
    Question(#[from] QuestionError),
    /// The checkpoint cannot be used, or its folder cannot be created.
    #[error("{}: {why}", folder.display())]
    Checkpoint {
        /// The folder of the checkpoint.
        folder: PathBuf,
        /// The problem and its remedy.
        why: String,
    },
    /// The running executable cannot be read.
    #[error("cannot read this executable, to which checkpoints and shards are tied: {0}")]
    Executable(String),
    /// A worker cannot listen on its address, or its peers belong to another search.
    #[error("{0}")]
    Workers(String),
}
