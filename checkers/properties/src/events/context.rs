//! What the checks of all protocols share: where an event came from, counters, and the ways to fail.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_histories::protocol_events::diagram::Cell;
use tribunal_histories::protocol_events::{Ballot, BallotOrder, EventLine, NodeNames, Payload};
use tribunal_histories::{NodeId, NodeSet, Zxid};

use super::coverage::{Counters, SkippedCheck};
use super::scopes::Scopes;
use crate::{DiagnosticOnly, PropertyInfo};

/// How many entries are kept even if all nodes have compacted them.
pub(super) const RETAINED_ENTRIES: usize = 20_000;

/// A place in a log. Indexes and slots have epoch 0.
pub(super) type Position = Zxid;

pub(super) const fn position(index: u64) -> Position {
    Zxid {
        epoch: 0,
        counter: index,
    }
}

/// Where and when an event was reported.
#[derive(Clone, Copy, Debug)]
pub struct Origin {
    /// The node that reported it.
    pub node: NodeId,
    /// The number of its source. Events of Rust code have none.
    pub source: Option<u16>,
    /// The line in that source, from 1.
    pub line: u64,
    /// The time by the common clock, in any unit.
    pub time: u64,
}

impl Origin {
    /// Returns the origin of an event that was not read from a text.
    pub const fn of(node: NodeId) -> Self {
        Self {
            node,
            source: None,
            line: 0,
            time: 0,
        }
    }
}

/// The event that first reported a fact.
pub(super) type Witness = DiagnosticOnly<Origin>;

pub(super) type Checked<T = ()> = Result<T, Box<Problem>>;

/// A violation, or an error in the instrumentation.
#[derive(Clone, Debug)]
pub(super) struct Problem {
    /// The violated property, or `None` for an error.
    pub(super) property: Option<&'static PropertyInfo>,
    pub(super) sentence: String,
    /// True if later events can be judged in spite of this error.
    pub(super) is_recoverable: bool,
    /// The events that show it. The last one completes it.
    pub(super) origins: Vec<Origin>,
    /// The voters without any events, if they would complete a missing quorum.
    pub(super) silent_voters: NodeSet,
    /// The entry that the diagram marks.
    pub(super) focus: Option<Position>,
    /// What nodes had there. Their logs may have changed since.
    pub(super) cells: Vec<(NodeId, Cell)>,
    /// The entry that the last event reported there, if it was not recorded.
    pub(super) rejected: Option<(NodeId, Cell)>,
    /// True if the diagram shows what nodes have applied, instead of their logs.
    pub(super) shows_applied: bool,
}

impl Problem {
    pub(super) fn violation(
        property: &'static PropertyInfo,
        origins: &[Origin],
        sentence: String,
    ) -> Self {
        Self {
            property: Some(property),
            ..Self::error(origins, sentence)
        }
    }

    pub(super) fn error(origins: &[Origin], sentence: String) -> Self {
        Self {
            property: None,
            is_recoverable: false,
            sentence,
            origins: origins.to_vec(),
            silent_voters: NodeSet::EMPTY,
            focus: None,
            cells: Vec::new(),
            rejected: None,
            shows_applied: false,
        }
    }

    pub(super) fn at(self, focus: Position) -> Self {
        Self {
            focus: Some(focus),
            ..self
        }
    }

    /// Records that the violation depends on silent `voters`, if there `is_quorum` with them.
    pub(super) fn unless_silent(
        mut self,
        cx: &Context,
        voters: NodeSet,
        is_quorum: impl FnOnce(NodeSet) -> bool,
    ) -> Self {
        let silent = voters.and(cx.silent);
        if is_quorum(silent) {
            self.silent_voters = silent;
        }
        self
    }

    pub(super) fn showing(mut self, node: NodeId, cell: Cell) -> Self {
        self.cells.push((node, cell));
        self
    }

    pub(super) fn rejecting(self, node: NodeId, cell: Cell) -> Self {
        Self {
            rejected: Some((node, cell)),
            ..self
        }
    }

    pub(super) fn fail<T>(self) -> Checked<T> {
        Err(Box::new(self))
    }
}

/// The settings and counters of a check.
#[derive(Clone, Debug, Default)]
pub(super) struct Context {
    /// The size of the cluster, if Tribunal runs it, and so knows when each node starts.
    pub(super) cluster_size: Option<usize>,
    pub(super) has_clock: bool,
    pub(super) ballots: BallotOrder,
    pub(super) scopes: Scopes,
    /// True once a Raft or ZAB node has reported a quorum other than a majority.
    pub(super) has_own_quorums: bool,
    /// The properties that are checked although correct systems break them, by their codes or names.
    pub(super) required: Arc<[String]>,
    /// True if terms are pairs, and `None` before the first term.
    pub(super) has_term_pairs: Option<bool>,
    /// Two nodes can disagree only if there are two values, and break a promise only if there are two ballots.
    pub(super) values: Variety<Payload>,
    pub(super) seen_ballots: Variety<Ballot>,
    /// The nodes that have had no events so far, and may not be instrumented.
    pub(super) silent: NodeSet,
    pub(super) names: Arc<NodeNames>,
    pub(super) events: Counters<&'static str>,
    pub(super) checks: Counters<&'static str>,
    pub(super) unchecked: Counters<SkippedCheck>,
}

/// Notices when a second, different thing has occurred.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Variety<T> {
    #[default]
    None,
    One(T),
    Several,
}

impl<T: PartialEq> Variety<T> {
    pub(super) fn add(&mut self, new: T) {
        match self {
            Self::None => *self = Self::One(new),
            Self::One(first) if *first != new => *self = Self::Several,
            _ => {}
        }
    }

    pub(super) fn has_several(&self) -> bool {
        matches!(self, Self::Several)
    }
}

impl Context {
    pub(super) fn requires(&self, property: &PropertyInfo) -> bool {
        self.required
            .iter()
            .any(|it| it == property.id || it == property.name)
    }

    /// Counts a check, if its precondition has arisen.
    pub(super) fn checked_if(&mut self, could_fail: bool, property: &PropertyInfo) {
        if could_fail {
            self.checked(property);
        }
    }

    /// Records what a line says beyond its event.
    pub(super) fn note(&mut self, node: NodeId, line: &EventLine<'_>) {
        self.ballots.insert(&line.tie_breaker);

        let is_assumed = self.cluster_size.is_none() && line.node.is_none();
        self.scopes.note(node, is_assumed, line);

        if line.has_own_quorum && !self.has_own_quorums {
            self.has_own_quorums = true;
            self.unchecked.count(SkippedCheck::OwnQuorums);
        }
    }

    pub(super) fn name(&self, node: NodeId) -> String {
        self.names.name(node)
    }

    pub(super) fn list(&self, nodes: NodeSet) -> String {
        if nodes.is_empty() {
            return "none".to_owned();
        }
        Vec::from_iter(nodes.iter().map(|node| self.name(node))).join(", ")
    }

    pub(super) fn checked(&mut self, property: &PropertyInfo) {
        self.checks.count(property.name);
    }

    /// Fails unless the nodes that an event names can be matched with the nodes that report events.
    pub(super) fn require_known(&self, at: Origin, nodes: NodeSet) -> Checked {
        let Some(size) = self.cluster_size else {
            return Ok(());
        };
        let Some(unknown) = nodes.iter().find(|node| node.index() >= size) else {
            return Ok(());
        };
        let sentence = format!(
            "no node is called `{}`; to count quorums, use the names {}",
            self.name(unknown),
            self.list(NodeSet::all(size))
        );
        Problem::error(&[at], sentence).fail()
    }
}

/// Drops the oldest entries below `floor`, except for the retained ones. Returns the last key that was dropped.
pub(super) fn forget_below<K: Ord, V>(entries: &mut BTreeMap<K, V>, floor: &K) -> Option<K> {
    let mut last = None;
    while entries.len() > RETAINED_ENTRIES
        && let Some(first) = entries.first_entry().filter(|first| first.key() < floor)
    {
        last = Some(first.remove_entry().0);
    }
    last
}
