//! Tells the steps of a run apart by their kind, without knowing the protocol.
//!
//! For example, "a follower gets an `Append`, hits the probe `conflict-truncated`, and sends an `Accepted`" is one
//! *situation*. Names of nodes, terms and indexes are left out, so a protocol has only some hundred situations, and most
//! runs pass through the same ones.

use rustc_hash::FxHashSet;
use tribunal_histories::{Digest, NodeId, View};

/// The situation of a node in one step.
#[derive(Clone, Copy, Debug)]
pub struct Situation {
    /// Equal for steps of the same kind.
    pub(crate) kind: u64,
    /// True if the node's role, term or last term has changed, or if no node of this run has come from its last
    /// situation into this one before. Most heartbeats and most writes are not notable.
    pub is_notable: bool,
}

/// The situations of a run.
#[derive(Clone, Debug, Default)]
pub struct Situations {
    /// Each situation that a node was in.
    single: FxHashSet<u64>,
    /// Each two that followed each other at a node, and each state of roles, terms and logs of the cluster.
    combined: FxHashSet<u64>,
    /// True for a cluster with leases. It takes the same steps as one without, but they mean something else.
    trusts_clocks: bool,
    /// What the current step has done so far: two bits for each thing, as in a Bloom filter.
    step: u64,
    nodes: Vec<NodeSummary>,
    pub(super) timeline: Timeline,
    /// The position in the run of the current step, in any unit.
    position: u64,
    /// Each combination, with the position at which it first appeared.
    firsts: Vec<(u64, u64)>,
}

/// The situations that a run of real programs has reached, with their times. Times are in microseconds.
#[derive(Clone, Debug, Default)]
pub struct Timeline {
    /// Digests of log lines, messages and their orders, each with the time at which it first appeared.
    pub situations: Vec<(u64, u64)>,
    /// The same for the conditions that the user wants to hold sometimes.
    pub goals: Vec<(u64, u64)>,
    /// The same for basic blocks. Those that earlier runs have executed may be left out.
    pub blocks: Vec<(u64, u64)>,
    /// The places at which faults were aimed.
    pub aimed: Vec<u64>,
    /// A branch before this time gives another run.
    pub branches_until_us: u64,
}

impl From<Timeline> for Situations {
    fn from(timeline: Timeline) -> Self {
        Self {
            timeline,
            ..Self::default()
        }
    }
}

/// What a node's last step has left.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct NodeSummary {
    situation: u64,
    role: u8,
    term: u64,
    last_term: u64,
    last_index: u64,
    commit_index: u64,
}

impl Situations {
    /// Returns the situations of a run that has not begun.
    pub fn new(trusts_clocks: bool) -> Self {
        Self {
            trusts_clocks,
            ..Self::default()
        }
    }

    #[cfg(test)]
    pub(super) fn of(single: impl IntoIterator<Item = u64>) -> Self {
        let single = single.into_iter().collect();
        Self {
            single,
            ..Self::default()
        }
    }

    /// Returns the situations and their combinations.
    pub(super) fn into_sorted(self) -> (Vec<u64>, Vec<u64>) {
        let mut single: Vec<_> = self.single.into_iter().collect();
        let marked = |combination| combination ^ u64::from(self.trusts_clocks);
        let mut combined: Vec<_> = self.combined.into_iter().map(marked).collect();
        single.sort_unstable();
        combined.sort_unstable();
        (single, combined)
    }

    /// Adds something that happens in the current step: the kind of its input or of a message, or a probe. It makes no
    /// difference how often the same happens.
    pub fn add(&mut self, what: &impl std::hash::Hash) {
        let digest = Digest::default().then(what).0;
        self.step |= 1 << (digest % 64) | 1 << (digest >> 58);
    }

    /// Sets the position in the run of the current step, for [`firsts`](Self::firsts).
    pub fn set_position(&mut self, position: u64) {
        self.position = position;
    }

    /// Returns the combinations of situations, each with the position at which it first appeared.
    pub fn firsts(&self) -> &[(u64, u64)] {
        &self.firsts
    }

    /// Adds a combination, and returns whether it is new.
    fn combine(&mut self, combination: u64) -> bool {
        let is_new = self.combined.insert(combination);
        if is_new {
            self.firsts.push((combination, self.position));
        }
        is_new
    }

    /// Ends the step of a node, and returns its situation.
    pub fn end_step(&mut self, node: NodeId, view: &View<'_>) -> Situation {
        if self.nodes.len() <= node.index() {
            self.nodes.resize(node.index() + 1, NodeSummary::default());
        }
        let before = self.nodes[node.index()];
        let mut after = NodeSummary {
            situation: 0,
            role: view.role as u8,
            term: view.term,
            last_term: view.log.last().term,
            last_index: view.log.last_index(),
            commit_index: view.commit_index,
        };
        let changes = (
            [before.role, after.role],
            after.term.cmp(&before.term),
            after.last_index.cmp(&before.last_index),
            after.last_term.cmp(&before.last_term),
            after.commit_index.cmp(&before.commit_index),
        );
        after.situation = Digest(std::mem::take(&mut self.step)).then(&changes).0;
        self.nodes[node.index()] = after;

        let pair = Digest(before.situation).then(&after.situation).0;
        let is_new = self.combine(pair);
        if is_new {
            self.single.insert(after.situation);
        }
        let has_moved = (before.role, before.term, before.last_term)
            != (after.role, after.term, after.last_term);
        if has_moved {
            self.combine(self.cluster_around(&after));
        }

        Situation {
            kind: after.situation,
            is_notable: is_new || has_moved,
        }
    }

    /// Returns a digest of the roles of all nodes, and of whether each is ahead of this one or behind it.
    fn cluster_around(&self, own: &NodeSummary) -> u64 {
        let relations = self.nodes.iter().map(|other| {
            let log = |node: &NodeSummary| (node.last_term, node.last_index);
            (
                other.role,
                other.term.cmp(&own.term),
                log(other).cmp(&log(own)),
            )
        });
        let mut kinds = 0;
        for (role, term, log) in relations {
            kinds |= 1_u64 << ((role as i8 * 9 + (term as i8 + 1) * 3 + log as i8 + 1) % 64);
        }
        Digest(kinds).then(&own.role).0
    }
}
