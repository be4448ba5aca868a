//! The world in which a run begins. The header of a trace contains it, and a replay needs nothing else.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_audit::Time;
use tribunal_audit::platform::sandbox::Sandbox;
use tribunal_engine::judge::level::Promise;
use tribunal_engine::recovery::Baseline;

use super::codec::WorkloadCodec;
use super::exam::ExamPlan;
use super::members::{Members, Node};
use super::solo::{Output, Pool};
use super::topology::Topology;

/// An edition of the harness's part of the protocol: how it reads answers, and what its services may do. The traces of
/// earlier editions are replayed by the rules of the latest, and those of a later one are refused.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Edition {
    #[default]
    #[serde(
        alias = "first",
        alias = "second",
        alias = "determinismcheck",
        alias = "third"
    )]
    Fourth,
}

impl Edition {
    /// The edition for new runs.
    pub const LATEST: Self = Self::Fourth;
}

/// The world in which a trace begins, as in the trace's header.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The node's program and its arguments.
    pub command: Vec<String>,
    pub workload: String,
    pub nodes: usize,
    pub concurrency: usize,
    pub topology: Topology,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub from_zero: bool,
    #[serde(default)]
    pub edition: Edition,
    /// The level to check, unless it is the model's default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub isolation: Option<String>,
    /// True for a trace of `explore`, in which each node runs alone in virtual time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub explored: bool,
    /// The exam that follows the last step, in the trace of a run that has failed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exam: Option<ExamPlan>,
}

impl Config {
    pub(super) fn members(&self) -> Members {
        Members {
            count: self.nodes,
            from_zero: self.from_zero,
        }
    }

    pub(crate) fn level(&self) -> Option<Promise> {
        self.isolation.as_ref()?.parse().ok()
    }
}

#[derive(Clone, Debug)]
pub struct WorldSetup {
    pub config: Config,
    pub(crate) codec: &'static WorkloadCodec,
    pub seed: u64,
    /// How long a node may leave input unread without doing anything, or compute after one message, before it is given
    /// up.
    pub patience: Duration,
    /// The folder for the nodes' own folders and their standard error.
    pub(crate) folder: PathBuf,
    pub time: Time,
    /// The sandbox for real time, unless the user has asked for the real machine.
    pub(crate) sandbox: Option<Arc<Sandbox>>,
    /// True if the run ends as soon as it is clear that the program cannot be stepped.
    pub(super) is_trial: bool,
    /// The worlds of nodes that run alone, and the last output of each history, by its key. Clones share both.
    pub(super) pool: Arc<OnceLock<Pool>>,
    pub(super) outputs: Arc<Mutex<BTreeMap<u64, Output>>>,
    /// The result of the fresh copy for stepped runs, once one has needed it. Clones share it.
    pub(super) baseline: Arc<OnceLock<Option<Baseline>>>,
}

impl WorldSetup {
    /// Returns the setup of a stepped run with seed 0.
    pub fn new(config: Config, codec: &'static WorkloadCodec, folder: PathBuf) -> Self {
        Self {
            config,
            codec,
            seed: 0,
            // Problems are then reported within a second.
            patience: Duration::from_millis(800),
            folder,
            time: Time::Stepped,
            sandbox: None,
            is_trial: false,
            pool: Arc::default(),
            outputs: Arc::default(),
            baseline: Arc::default(),
        }
    }

    /// Returns whether each step waits until its node is idle.
    pub(crate) fn is_stepped(&self) -> bool {
        self.time == Time::Stepped
    }

    pub(super) fn stderr_path(&self, node: Node) -> PathBuf {
        self.folder.join(format!("{node}.stderr"))
    }
}
