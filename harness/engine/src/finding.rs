//! A finding: a failure as data. Only `tribunal-report` turns it into sentences.

use tribunal_checkers::Verdict;
use tribunal_histories::{Digest, History, NodeId, SortedMap, SortedSet, Trace, Value};

use crate::anomaly::Anomaly;
use crate::events::{Kind, Story, Timeline, shape};
use crate::fault_spans::{FaultSpan, fault_spans};
use crate::judge::Outcomes;
pub use crate::shrinking::{LesserRun, Shrinking, SmallerRun};
pub use crate::steps::Replay;
use crate::subject::{Artifacts, Description};

/// The number of faults in a fingerprint: the last ones before the run went wrong.
const DECISIVE_FAULTS: usize = 3;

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
        let traits = self.timeline.as_ref().map(|timeline| self.traits(timeline));
        let traits = traits.unwrap_or_default().join(" ");
        fingerprint(self.subject.name, &(self.run.violated.clone() + &traits))
    }

    /// Returns what the failures of one bug tend to have in common, whatever the nodes, the values and the times are:
    /// a node's last words, a special symptom, or else the kinds of the decisive faults.
    fn traits(&self, timeline: &Timeline) -> Vec<String> {
        let mut events = timeline.events.iter();
        if let Some(line) = events.rfind(|event| event.is_culprit && event.kind == Kind::Log) {
            return vec![shape(&line.text).replace("0 ", "# ")];
        }

        if let Some(symptom) = self.special_symptom() {
            return vec![symptom.to_owned()];
        }
        let Some([_, after]) = timeline.jump() else {
            return Vec::new();
        };

        let (mut traits, mut faults) = (SortedSet::new(), 0);
        let before = &timeline.events[..timeline.index_at(1_000 * after.at_us as i64 + 1_000)];
        for event in before.iter().rev() {
            let fault = event.position.filter(|_| event.kind == Kind::Fault);
            // A hold often only aims another fault.
            let kind = fault.map(|at| self.history.record(at).function);
            if let Some(kind) = kind.filter(|kind| &**kind != "hold") {
                traits.insert(kind.to_string());
                faults += 1;
            }
            if faults == DECISIVE_FAULTS {
                break;
            }
            traits.extend(event.kind.is_loss().then(|| event.kind.name()));
        }
        traits.extend((faults > 1).then(|| "several".to_owned()));
        traits.into_iter().collect()
    }

    /// Returns the symptom, unless it is that a write was missed. Many bugs lead to that, and how it shows only depends
    /// on which operations come next.
    fn special_symptom(&self) -> Option<&'static str> {
        let wrong = self
            .anomaly
            .wrong_operation()
            .and_then(|it| self.history.operation(it));
        let output = wrong.map(|operation| self.history.value(operation.output));
        let items = output
            .as_ref()
            .and_then(Value::as_items)
            .unwrap_or_default();
        let has_duplicate = || SortedSet::from_iter(items).len() < items.len();
        match self.anomaly {
            Anomaly::Contradiction { .. } if has_duplicate() => Some("duplicate"),
            Anomaly::Duplicate { .. }
            | Anomaly::UnwrittenValue { .. }
            | Anomaly::TornRead { .. }
            | Anomaly::Stuck { .. } => Some(self.anomaly.kind()),
            _ => None,
        }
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
