//! A finding: a failure as data. Only `tribunal-report` turns it into sentences.

use serde::Serialize;
use tribunal_checkers::Verdict;
use tribunal_histories::{Digest, History, NodeId, SortedMap, Trace};

use crate::anomaly::Anomaly;
use crate::fault_spans::{FaultSpan, fault_spans};
use crate::judge::Outcomes;
use crate::story::Story;
use crate::subject::{Artifacts, Description};

/// A failure, as one representative run shows it.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The subject that failed.
    pub subject: Description,
    /// The failing run, before shrinking.
    pub run: Outcomes,
    /// All seeds that fail this way.
    pub seeds: Vec<u64>,
    /// What went wrong. It refers to operations of [`history`](Self::history).
    pub anomaly: Anomaly,
    /// The history of the smallest failing run.
    pub history: History,
    /// The verdict on that run.
    pub verdict: Verdict,
    /// Its trace, if the subject has steps.
    pub trace: Option<Trace>,
    /// Its steps with the states of the nodes, if they are known.
    pub story: Option<Story>,
    /// The node of each client, by name, if clients stay with their nodes.
    pub client_nodes: SortedMap<u32, String>,
    /// How the run was shrunk, if it was.
    pub shrinking: Option<Shrinking>,
    /// A run of a smaller plan that fails the same way, if the original run could not be shrunk.
    pub smaller: Option<SmallerRun>,
    /// What happened when the run was replayed.
    pub replay: Replay,
    /// The files that the run has left behind.
    pub artifacts: Artifacts,
    /// The command that runs the seed again.
    pub command: String,
}

impl Finding {
    /// Returns the name of this kind of failure.
    pub fn fingerprint(&self) -> String {
        fingerprint(self.subject.name, &self.run.violated)
    }

    /// Returns the faults in the smallest failing run.
    pub fn faults(&self) -> Vec<FaultSpan> {
        fault_spans(&self.history)
    }

    /// Returns the nodes that the checker blames, or else the node at which the failure became visible.
    pub fn nodes(&self) -> Vec<NodeId> {
        if let Anomaly::Property { nodes, .. } = &self.anomaly
            && !nodes.is_empty()
        {
            return nodes.clone();
        }

        let answered = self.anomaly.wrong_operation();
        let answered = answered.and_then(|invoked| self.history.pair(invoked));
        let story = self.story.as_ref();
        let node = story.and_then(|story| story.node_at_fault(answered));
        node.into_iter().collect()
    }
}

/// The result of replaying a failing run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Replay {
    /// The replay was identical.
    Identical,
    /// The replay was different, first at this step if that is known.
    Different(Option<String>),
    /// The run was not replayed: it has no steps, or its failure only shows with a clock.
    NotTried,
    /// The run cannot be repeated.
    Impossible,
}

/// How a run was shrunk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Shrinking {
    /// The original number of steps or operations.
    pub from: usize,
    /// The number that is left.
    pub to: usize,
    /// How many candidates were tried.
    pub tried: usize,
    /// True if nothing more can be removed.
    pub minimal: bool,
    /// For a run that was shrunk by its script: the faults, and how to replay it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<LesserRun>,
}

/// A run with fewer operations and faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LesserRun {
    /// The original number of faults, and the number that is left.
    pub faults: (usize, usize),
    /// The command that replays it. Empty if it was not recorded.
    pub command: String,
}

/// A run of a smaller plan that fails for the same reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SmallerRun {
    /// The number of steps of the original run.
    pub from: usize,
    /// The number of steps of this run.
    pub to: usize,
    /// Its nodes, operations, clients and faults.
    pub size: String,
    /// Its seed.
    pub seed: u64,
    /// How many runs were tried.
    pub tried: usize,
    /// True if no smaller plan failed.
    pub minimal: bool,
    /// The command that repeats it.
    pub command: String,
}

/// Returns the name of a kind of failure: the same for all runs of a subject that violate the same property.
pub fn fingerprint(subject: &str, violated: &str) -> String {
    let digest = Digest::default().then(subject).then(violated).to_string();
    digest[..6].to_owned()
}
