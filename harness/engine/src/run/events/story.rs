//! The steps of a failure, for drawing: where each step happened, where its message came from, and the state of each
//! node after it.

use std::collections::BTreeMap;

use tribunal_histories::{NodeId, Role, TransactionId};

use super::labels;
use super::log_tail::LogTail;
use super::snapshot::{Fact, NodeSnapshot, StepReport};
use super::step_kind::StepKind;
use super::words::{FamilyWords, fact_text};
use crate::run::fault_spans::FaultSpan;

/// The state of a node that is down.
pub const DOWN: &str = "down";

/// The state of a program before its first step.
pub const NOT_STARTED: &str = "not started yet";

/// The most facts of a node that are shown.
const FACTS_MAX: usize = 16;

/// The label of the [step](Story::no_return) after which a run could not go right.
pub const NO_RETURN: &str = "point of no return";

/// The steps of a failure, for drawing.
#[derive(Clone, Debug, Default)]
pub struct Story {
    /// The number of nodes.
    pub nodes: usize,
    /// The names of the lines. Nodes come first, then clients.
    pub lines: Vec<String>,
    /// The steps.
    pub steps: Vec<StoryStep>,
    /// The number of later steps, which are not shown.
    pub more: usize,
    /// The faults of the history, if each of their events is a step. A trace has only what faults did, such as crashes.
    pub faults: Vec<FaultSpan>,
    /// The index of the step after which the run could not go right any more, if one was found.
    pub no_return: Option<usize>,
    /// The terms of the protocol, if it is one of ours.
    pub words: Option<&'static FamilyWords>,
    /// True if those terms were written for the protocol, and are not the default.
    pub is_known_protocol: bool,
    /// The steps in which a transaction was decided, each with whether it commits.
    pub decisions: Vec<(usize, bool)>,
    /// For each step, the first node that it changed.
    changed: Vec<Option<(NodeId, Vec<String>)>>,
    /// For each step, the progress of each node after it.
    progress: Vec<Vec<Progress>>,
    /// For each node, the versions of its log until the first wrong step.
    logs: Vec<Vec<LogTail>>,
    /// True once a step has violated a property.
    has_violation: bool,
}

/// A step.
#[derive(Clone, Debug, Default)]
pub struct StoryStep {
    /// Its name.
    pub name: String,
    /// Its changes, in words.
    pub changes: Vec<String>,
    /// True if it violates a property.
    pub is_wrong: bool,
    /// The index of the line on which it happens.
    pub at: Option<usize>,
    /// Where its message came from: the line, and the step that sent it.
    pub from: Option<(usize, usize)>,
    /// For each node, its mark after the step.
    pub marks: Vec<String>,
    /// For each node, its state after the step, in words.
    pub states: Vec<String>,
    /// The number of events of the history in it. These follow those of the previous step.
    pub events: usize,
    /// For each node, its role after the step; empty if nodes do not show it.
    pub standings: Vec<Standing>,
}

impl StoryStep {
    /// Returns the text of the message that arrived, if one did: `Vote t4 granted`.
    pub fn message(&self) -> Option<&str> {
        self.from?;
        let (_, rest) = self.name.split_once('→')?;
        rest.split_once(' ').map(|(_, message)| message)
    }

    /// Returns its kind.
    pub fn kind(&self) -> StepKind<'_> {
        StepKind::parse(&self.name)
    }

    /// Returns whether a timer of this node fires.
    pub fn is_timer_of(&self, node: usize) -> bool {
        self.at == Some(node) && matches!(self.kind(), StepKind::Timer(_))
    }

    /// Returns whether a node is down after the step.
    pub fn is_down(&self, node: usize) -> bool {
        self.states
            .get(node)
            .is_some_and(|it| it == DOWN || it == NOT_STARTED)
    }

    /// Returns whether the step happens on a line, or delivers a message from it.
    pub fn involves(&self, line: usize) -> bool {
        self.at == Some(line) || self.from.is_some_and(|(from, _)| from == line)
    }
}

/// The role of a node, and how far its log goes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    /// True if it is up.
    pub is_up: bool,
    /// Its role.
    pub role: Role,
    /// Its term, or the equivalent in its protocol.
    pub term: u64,
    /// The last index of its log.
    pub last_index: u64,
    /// The last index that it knows to be committed.
    pub commit_index: u64,
}

impl Standing {
    fn of(node: &NodeSnapshot) -> Self {
        Self {
            is_up: node.up,
            role: node.role,
            term: node.term,
            last_index: node.last_index,
            commit_index: node.commit_index,
        }
    }
}

/// The progress of a node's state machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The last index that it has applied.
    pub applied_index: u64,
    /// The first transaction for which it is prepared without knowing the outcome.
    pub in_doubt: Option<TransactionId>,
}

impl Progress {
    fn of(node: &NodeSnapshot) -> Self {
        Self {
            applied_index: node.applied_index,
            in_doubt: match node.facts.first() {
                Some(Fact::InDoubt(transaction)) => Some(*transaction),
                _ => None,
            },
        }
    }
}

impl Story {
    /// Returns the story of these nodes, in which nothing has happened yet.
    pub fn of_nodes(lines: Vec<String>) -> Self {
        Self {
            nodes: lines.len(),
            lines,
            ..Self::default()
        }
    }

    /// Adds a step of a replay, and what it changed.
    pub fn add(&mut self, report: &StepReport<'_>) {
        if self.lines.is_empty() {
            let names = NodeId::all(report.after.len()).map(|node| node.to_string());
            *self = Self::of_nodes(names.collect());
        }

        let at = report.at.map(|at| self.line(&at.to_string()));
        let sent = report.sent;
        let from = sent.map(|(from, step)| (self.line(&from.to_string()), step));
        let words = FamilyWords::of(report.protocol);
        self.words = Some(words);
        self.is_known_protocol = words.is_for(report.protocol);
        let nodes = marks_and_states(words, report.after);
        let (marks, states) = nodes.into_iter().unzip();
        let changed = labels::node_changes(report);
        for (before, after) in report.before.iter().zip(report.after).filter(|it| it.0.up) {
            for fact in after.facts_since(before) {
                if let Fact::Decided(_, commits) = fact {
                    self.decisions.push((self.steps.len(), *commits));
                }
            }
        }
        self.steps.push(StoryStep {
            name: report.name.to_owned(),
            changes: labels::labels(report, &changed),
            is_wrong: report.is_wrong,
            at,
            from,
            marks,
            states,
            events: report.events.len(),
            standings: report.after.iter().map(Standing::of).collect(),
        });
        self.changed.push(changed.into_iter().next());
        self.progress
            .push(report.after.iter().map(Progress::of).collect());

        if !self.has_violation {
            self.add_logs(report.before);
            self.add_logs(report.after);
            self.has_violation = report.is_wrong;
        }
    }

    /// Adds the logs that have changed.
    fn add_logs(&mut self, nodes: &[NodeSnapshot]) {
        self.logs.resize(nodes.len(), Vec::new());
        for (versions, node) in self.logs.iter_mut().zip(nodes) {
            if versions.last() != Some(&node.tail) {
                versions.push(node.tail.clone());
            }
        }
    }

    /// For each node, returns the versions of its log, oldest first. The last is the one after the first wrong step.
    pub fn logs(&self) -> &[Vec<LogTail>] {
        &self.logs
    }

    /// Lists an example of each kind of mark in the steps, with its meaning: `L3` and `leader, term 3`.
    pub fn legend(&self) -> Vec<(String, String)> {
        let Some(words) = self.words else {
            return Vec::new();
        };

        let mut examples = BTreeMap::new();
        let nodes = self
            .steps
            .iter()
            .flat_map(|it| it.marks.iter().zip(&it.standings));
        for (mark, node) in nodes {
            let kind = mark.replace(char::is_numeric, "");
            examples.entry(kind).or_insert_with(|| {
                let meaning = match mark.split_once('/') {
                    Some((has, all)) => format!("has {has} of the {all} newest records"),
                    None if node.is_up => words.meaning(node.role, node.term),
                    None => DOWN.to_owned(),
                };
                (mark.clone(), meaning)
            });
        }
        examples.into_values().collect()
    }

    /// Returns the progress of a node after a step, or the default if nodes do not show their state.
    pub fn progress(&self, step: usize, node: usize) -> Progress {
        let of_node = self.progress.get(step).and_then(|nodes| nodes.get(node));
        of_node.copied().unwrap_or_default()
    }

    /// Returns the node that a step changed, and its changes, if nodes show their state.
    pub fn changed(&self, step: usize) -> Option<&(NodeId, Vec<String>)> {
        self.changed.get(step)?.as_ref()
    }

    /// For each step, returns how many events clients had seen after it.
    pub fn event_ends(&self) -> Vec<usize> {
        let ends = self.steps.iter().scan(0, |end, step| {
            *end += step.events;
            Some(*end)
        });
        ends.collect()
    }

    /// Returns the node that sent the response with this position in the history or, without one, the node at which a
    /// property was violated.
    pub fn node_at_fault(&self, response: Option<usize>) -> Option<NodeId> {
        let line = match response {
            Some(event) => {
                let step = self.event_ends().partition_point(|end| *end <= event);
                self.steps.get(step)?.from?.0
            }
            None => self.steps.iter().find(|step| step.is_wrong)?.at?,
        };
        (line < self.nodes).then(|| NodeId::from_index(line))
    }

    /// Returns the index of the line with this name, and adds it if there is none.
    pub fn line(&mut self, name: &str) -> usize {
        super::lane(&mut self.lines, name)
    }
}

/// For each node, returns its mark and its state. If records spread by gossip, the mark says how many of the newest
/// ones the node has. Once all nodes agree, each has all of them.
fn marks_and_states(words: &FamilyWords, nodes: &[NodeSnapshot]) -> Vec<(String, String)> {
    let mut newest = BTreeMap::new();
    for (object, written) in nodes.iter().flat_map(records) {
        let known = newest.entry(object).or_insert(written);
        *known = written.max(*known);
    }

    let of = |(name, node): (NodeId, &NodeSnapshot)| {
        let mark = words.mark(node);
        if !node.up {
            return (mark, DOWN.to_owned());
        }
        if newest.is_empty() {
            let role = words.role_name(node.role).to_owned();
            return (mark, state(words, name, node, role));
        }
        // For example, three objects were written, and the node still has an old version of one: `2/3`.
        let up_to_date =
            records(node).filter(|(object, written)| newest.get(object) == Some(written));
        let mark = format!("{}/{}", up_to_date.count(), newest.len());
        let state = state(words, name, node, format!("{mark} newest records"));
        (mark, state)
    };
    NodeId::all(nodes.len()).zip(nodes).map(of).collect()
}

/// Returns the records of a node: the object of each, and its stamp.
fn records(node: &NodeSnapshot) -> impl Iterator<Item = ((u32, Option<NodeId>), (u64, NodeId))> {
    node.facts.iter().filter_map(|fact| match fact {
        Fact::Record(entry) => Some(((entry.key, entry.owner), (entry.time, entry.author))),
        _ => None,
    })
}

fn state(words: &FamilyWords, name: NodeId, node: &NodeSnapshot, first: String) -> String {
    let counts = [
        (words.term, node.term),
        ("log to", node.last_index),
        ("committed to", node.commit_index),
        ("applied to", node.applied_index),
    ];
    let counts = counts.iter().filter(|(_, count)| *count > 0);
    let counts = counts.map(|(name, count)| format!("{name} {count}"));
    let mut facts = node.facts.iter().filter(|fact| fact.is_state());
    let first_facts = facts
        .by_ref()
        .take(FACTS_MAX)
        .filter_map(|fact| fact_text(name, fact).1);
    let mut parts: Vec<_> = [first]
        .into_iter()
        .chain(counts)
        .chain(first_facts)
        .collect();
    let more = facts.count();

    if more > 0 {
        parts.push(format!("{more} more"));
    }
    parts.join(", ")
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{Digest, TableEntry};

    use super::*;

    #[test]
    fn states_and_marks_are_in_the_terms_of_the_protocol() {
        let nodes = [
            (true, Role::Leader),
            (true, Role::Follower),
            (false, Role::Follower),
        ];
        let nodes = nodes.map(|(up, role)| NodeSnapshot {
            up,
            role,
            term: 3,
            ..NodeSnapshot::default()
        });
        let mut story = Story::default();

        story.add(&StepReport {
            protocol: "zab",
            step: 1,
            name: "",
            before: &nodes,
            after: &nodes,
            events: &[],
            is_wrong: false,
            at: None,
            sent: None,
        });

        let states = ["leader, epoch 3", "follower, epoch 3", "down"];
        assert_eq!(story.steps[0].states, states);
        let legend = story
            .legend()
            .into_iter()
            .map(|it| format!("{} {}", it.0, it.1));
        assert_eq!(
            Vec::from_iter(legend),
            ["L3 leader, epoch 3", "x down", "· follower"]
        );
    }

    #[test]
    fn a_node_has_converged_when_it_has_the_newest_record_of_each_object() {
        let record = |(key, time)| {
            Fact::Record(TableEntry {
                key,
                owner: None,
                time,
                author: NodeId(1),
                value: Some(Digest::default()),
            })
        };
        let nodes = [vec![(0, 5), (1, 7)], vec![(0, 4), (1, 7)], vec![]];
        let nodes = nodes.map(|records| NodeSnapshot {
            up: true,
            facts: records.into_iter().map(record).collect(),
            ..NodeSnapshot::default()
        });
        let text = marks_and_states(FamilyWords::of("gossip"), &nodes);
        let text: Vec<_> = text.iter().map(|(_, state)| state.as_str()).collect();
        let first = "2/2 newest records, x by n2 at 5, y by n2 at 7";
        let second = "1/2 newest records, x by n2 at 4, y by n2 at 7";
        assert_eq!(text, [first, second, "0/2 newest records"]);
    }
}
