//! A finding: a failure as data. Only `tribunal-report` turns it into sentences.

use tribunal_checkers::Verdict;
use tribunal_histories::{Digest, History, NodeId, SortedMap, Trace};

use crate::investigate::regression::{FailureKind, Needs};
use crate::judge::RunResult;
use crate::judge::anomaly::Anomaly;
use crate::plan::script::Script;
use crate::run::events::{Story, Timeline};
use crate::run::fault_spans::{FaultSpan, fault_spans};
use crate::run::values::cause_of_loss;
pub use crate::subject::shrinking::{LesserRun, Shrinking, SmallerRun};
pub use crate::subject::steps::Replay;
use crate::subject::{Artifacts, Description};

/// A failure, as one representative run shows it.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The subject that failed.
    pub subject: Description,
    /// The failing run, before shrinking.
    pub run: RunResult,
    /// All seeds that fail this way.
    pub seeds: Vec<u64>,
    pub symptom: FailureKind,
    /// The kinds of faults without which it does not fail, if they are known.
    pub needs: Option<Needs>,
    /// True if these two identify it, with its system and its anomaly, and not only the violated property.
    pub is_grouped: bool,
    /// The script of the smallest failing run of real programs.
    pub script: Option<Script>,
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
    /// Its events, if it is a run of real programs.
    pub timeline: Option<Timeline>,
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
        if !self.is_grouped {
            return fingerprint(self.subject.name, &self.run.violated);
        }
        let needs = String::from_iter(self.needs.iter().map(Needs::to_string));
        let wrong = self.anomaly.wrong_operation();
        let wrong = wrong.and_then(|it| self.history.operation(it));
        let cause = wrong.and_then(|it| cause_of_loss(&self.history, &it));
        let (system, kind) = (&self.subject.system, self.anomaly.kind());
        let text = format!(
            "{system}{}{needs}{kind}{}",
            self.symptom,
            cause.unwrap_or_default()
        );
        fingerprint(self.subject.name, &text)
    }

    /// Returns the faults in the smallest failing run.
    pub fn faults(&self) -> Vec<FaultSpan> {
        fault_spans(&self.history)
    }

    /// Returns the nodes that the checker blames, or else the node at which the failure became visible.
    pub fn nodes(&self) -> Vec<NodeId> {
        if let Anomaly::Property { nodes, .. } | Anomaly::Stuck { nodes } = &self.anomaly
            && !nodes.is_empty()
        {
            return nodes.clone();
        }

        if let Some(node) = self.timeline.as_ref().and_then(Timeline::answering_node) {
            return vec![NodeId::from_index(node)];
        }

        let answered = self.anomaly.wrong_operation();
        let answered = answered.and_then(|invoked| self.history.pair(invoked));
        let story = self.story.as_ref();
        let node = story.and_then(|story| story.node_at_fault(answered));
        node.into_iter().collect()
    }
}

/// Returns the name of a kind of failure: the same for all runs of a subject that violate the same property.
pub fn fingerprint(subject: &str, violated: &str) -> String {
    let digest = Digest::default().then(subject).then(violated).to_string();
    digest[..6].to_owned()
}
