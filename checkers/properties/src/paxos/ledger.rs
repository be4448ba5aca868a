//! The record of ballots: who accepted, who promised and what was proposed, for each slot.
//!
//! Nothing is ever removed. An acceptance stays a vote even if its acceptor forgot it in a crash or replaced it by a
//! later one (`Voting.tla`: `votes` only grows).
//!
//! An explorer clones these tables with every state, so clones share them until one changes.

use std::sync::Arc;

use tribunal_histories::{Facet, NodeId, NodeSet, Quorum, SortedMap, Unordered, Value, View, Vote};

/// A map from slot and ballot.
type Places<T> = SortedMap<(u64, u64), T>;

/// Every acceptance that was announced (phase 2b), by slot and ballot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Acceptances {
    cast: Arc<Places<Vec<(Value, NodeSet)>>>,
}

impl Acceptances {
    /// Records a vote. Returns all nodes that have now voted for this value under this ballot, or `None` if the vote is
    /// not new.
    pub(super) fn cast(&mut self, acceptor: NodeId, vote: &Vote) -> Option<NodeSet> {
        if self.has(acceptor, vote) {
            return None;
        }
        let cast = Arc::make_mut(&mut self.cast);
        let values = cast.entry((vote.slot, vote.ballot)).or_default();
        // Sorted by value, so that equal sets of votes compare as equal.
        let index = values.binary_search_by(|(value, _)| value.cmp(&vote.value));
        let index = index.unwrap_or_else(|index| {
            values.insert(index, (vote.value.clone(), NodeSet::EMPTY));
            index
        });
        let acceptors = &mut values[index].1;
        acceptors.insert(acceptor);
        Some(*acceptors)
    }

    /// Forgets the votes of an acceptor that has lost its disk.
    pub(super) fn forget(&mut self, acceptor: NodeId) {
        let values = Arc::make_mut(&mut self.cast).values_mut().flatten();
        values.for_each(|(_, acceptors)| acceptors.remove(acceptor));
    }

    /// Returns whether two different values have votes, in any slots.
    pub(super) fn has_two_values(&self) -> bool {
        let mut values = self.cast.values().flatten().map(|it| &it.0);
        values
            .next()
            .is_some_and(|first| values.any(|it| it != first))
    }

    /// Returns whether any slot has a vote under a lower ballot.
    pub(super) fn has_below(&self, ballot: u64) -> bool {
        self.cast.keys().any(|it| it.1 < ballot)
    }

    /// Returns whether this acceptor has cast this vote.
    pub(super) fn has(&self, acceptor: NodeId, vote: &Vote) -> bool {
        self.under(vote.slot, vote.ballot)
            .iter()
            .any(|(value, acceptors)| *value == vote.value && acceptors.contains(acceptor))
    }

    /// Returns the values that have votes under a ballot, each with its acceptors.
    pub(super) fn under(&self, slot: u64, ballot: u64) -> &[(Value, NodeSet)] {
        self.cast.get(&(slot, ballot)).map_or(&[], Vec::as_slice)
    }

    /// Returns the ballots of a slot below `ballot` that have votes, each with the acceptors of one value.
    pub(super) fn below(&self, slot: u64, ballot: u64) -> impl Iterator<Item = (u64, NodeSet)> {
        let ballots = self.cast.range((slot, 0)..(slot, ballot));
        ballots.flat_map(|((_, lower), values)| {
            let values = values.iter();
            values.map(move |(_, acceptors)| (*lower, *acceptors))
        })
    }

    /// Returns, for each slot from `first_slot` on, an acceptor's vote of the highest ballot below `ballot`.
    pub(super) fn highest_below(
        &self,
        acceptor: NodeId,
        ballot: u64,
        first_slot: u64,
    ) -> SortedMap<u64, (u64, &Value)> {
        let votes = self.cast.range((first_slot, 0)..);
        let its_own = votes.filter(|((_, voted), _)| *voted < ballot);
        its_own
            .flat_map(|((slot, voted), values)| {
                let its_own = values.iter().filter(|(_, who)| who.contains(acceptor));
                its_own.map(move |(value, _)| (*slot, (*voted, value)))
            })
            .collect()
    }
}

/// Every value that was proposed (phase 2a), by slot and ballot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Proposals {
    proposed: Arc<Places<Vec<Value>>>,
}

impl Proposals {
    /// Records a proposal.
    pub(super) fn add(&mut self, vote: &Vote) {
        if !self.has(vote) {
            let proposed = Arc::make_mut(&mut self.proposed);
            let values = proposed.entry((vote.slot, vote.ballot)).or_default();
            let index = values.partition_point(|value| *value < vote.value);
            values.insert(index, vote.value.clone());
        }
    }

    /// Returns whether the value of a vote was proposed under its ballot.
    pub(super) fn has(&self, vote: &Vote) -> bool {
        self.under(vote.slot, vote.ballot).contains(&vote.value)
    }

    /// Returns the values that were proposed under a ballot.
    pub(super) fn under(&self, slot: u64, ballot: u64) -> &[Value] {
        let proposed = self.proposed.get(&(slot, ballot));
        proposed.map_or(&[], Vec::as_slice)
    }
}

/// Every promise (phase 1b), by ballot and by the proposer that it was made to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Promises {
    made: Arc<Unordered<SortedMap<(u64, NodeId), ByAcceptor>>>,
}

type ByAcceptor = Unordered<SortedMap<NodeId, Promise>>;

/// An acceptor's promise, and the votes that it reported.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Promise {
    pub(super) acceptor: NodeId,
    first_slot: u64,
    /// For each slot, the ballot and value of the vote.
    reports: SortedMap<u64, (u64, Value)>,
}

impl Promise {
    /// Returns the vote that the promise reported for a slot. Returns `None` if it reported that the acceptor has
    /// accepted nothing.
    pub(super) fn report(&self, slot: u64) -> Option<&(u64, Value)> {
        self.reports.get(&slot)
    }
}

impl Promises {
    /// Records a promise. What an earlier promise reported is kept, because the proposer may have acted on it.
    ///
    /// A later promise of the same ballot can begin at an earlier slot. For example, n4 prepares ballot 24 from slot 2
    /// on, loses its disk, learns of ballots only up to 22, and prepares ballot 24 again, from slot 1 on.
    pub(super) fn add(
        &mut self,
        acceptor: NodeId,
        proposer: NodeId,
        (ballot, first_slot): (u64, u64),
        accepted: &[Vote],
    ) {
        let made = self.made.get(&(ballot, proposer));
        let known_from = made
            .and_then(|made| made.get(&acceptor))
            .map_or(u64::MAX, |promise| promise.first_slot);
        // The same promise again, or a part of it.
        if known_from <= first_slot {
            return;
        }

        let reports = accepted
            .iter()
            .filter(|vote| vote.slot < known_from)
            .map(|vote| (vote.slot, (vote.ballot, vote.value.clone())));
        let made = Arc::make_mut(&mut self.made)
            .entry((ballot, proposer))
            .or_default();
        let promise = made.entry(acceptor).or_insert_with(|| Promise {
            acceptor,
            first_slot,
            reports: SortedMap::default(),
        });
        promise.first_slot = first_slot;
        promise.reports.extend(reports);
    }

    /// Returns the promises that a proposer may base a proposal on.
    pub(super) fn to(
        &self,
        proposer: NodeId,
        slot: u64,
        ballot: u64,
    ) -> impl Iterator<Item = &Promise> + Clone {
        let made = self.made.get(&(ballot, proposer));
        made.into_iter()
            .flat_map(|made| made.values())
            .filter(move |promise| promise.first_slot <= slot)
    }
}

/// Which quorums the cluster uses: those that its nodes show, or majorities.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct QuorumRule {
    quorums: Arc<Option<(Quorum, Quorum)>>,
}

impl QuorumRule {
    /// Returns whether any node has shown its quorums.
    pub(super) fn are_known(&self) -> bool {
        self.quorums.is_some()
    }

    /// Reads from a node which quorums the cluster uses, unless that is known already.
    pub(super) fn listen(&mut self, view: &View<'_>) {
        if self.quorums.is_none()
            && let Facet::Ballots(shown) = view.facet
        {
            let quorums = (shown.prepare_quorum.clone(), shown.accept_quorum.clone());
            *Arc::make_mut(&mut self.quorums) = Some(quorums);
        }
    }

    /// Returns whether the promises of these acceptors are enough for a ballot to propose.
    pub(super) fn may_propose(&self, acceptors: NodeSet, nodes: usize) -> bool {
        let seen = (*self.quorums).as_ref().map(|seen| &seen.0);
        seen.unwrap_or(&Quorum::Majority)
            .is_reached(acceptors, nodes)
    }

    /// Returns whether a value is chosen if these acceptors accept it.
    pub(super) fn choose(&self, acceptors: NodeSet, nodes: usize) -> bool {
        let seen = (*self.quorums).as_ref().map(|seen| &seen.1);
        seen.unwrap_or(&Quorum::Majority)
            .is_reached(acceptors, nodes)
    }
}

/// Names a slot as a part of a sentence, if there are several slots.
pub(super) fn in_slot(slot: u64) -> String {
    match slot {
        0 => String::new(),
        slot => format!(" in slot {slot}"),
    }
}
