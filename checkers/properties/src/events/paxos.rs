//! The safety of Paxos in each slot.
//!
//! For example, n1 and n2 accept `a` in slot 4 under ballot 2. With three acceptors, `a` is then chosen, whether or not
//! any node learns it. If n3 accepts `b` there under ballot 3, that is a violation before any client can see one.

use std::cmp::Ordering;
use std::collections::{BTreeMap, VecDeque};

use tribunal_histories::protocol_events::diagram::Cell;
use tribunal_histories::protocol_events::{Ballot, PaxosEvent, Payload};
use tribunal_histories::{ByNode, NodeId, NodeSet, Role};

use super::context::{Checked, Context, Origin, Problem, Witness, forget_below, position};
use super::coverage::SkippedCheck;
use crate::DiagnosticOnly;
use crate::paxos::{agreement, learn_only_chosen, one_value_per_ballot, promise_kept, shows_safe};

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Paxos {
    nodes: ByNode<Node>,
    slots: BTreeMap<u64, Slot>,
    /// Slots up to this one have been dropped from memory.
    forgotten: Option<u64>,
    /// The acceptors, and how many of them choose a value.
    quorum: Option<(NodeSet, usize)>,
    /// True once the acceptors have changed. Events do not say which of them decide which slot.
    has_changed: bool,
    /// Learned slots whose acceptances may not have been read yet.
    claims: VecDeque<(u64, Witness)>,
}

#[derive(Clone, Debug, Default, Hash)]
struct Node {
    /// Its highest promise for all slots.
    promise: Option<(Ballot, Witness)>,
    slot_promises: BTreeMap<u64, (Ballot, Witness)>,
    is_leader: bool,
    has_accepted: bool,
    /// Up to this slot, it may have died between an acceptance and its event. A restart leaves that open for all slots,
    /// until the node accepts again.
    unreported_up_to: Option<u64>,
}

#[derive(Clone, Debug, Default, Hash)]
struct Slot {
    /// Sorted by round.
    proposals: Vec<(Ballot, Report)>,
    /// The lowest ballot under which a quorum has accepted a known value.
    chosen: Option<Ballot>,
    learned: Option<Report>,
}

/// A value, and the nodes that have accepted or learned it.
#[derive(Clone, Copy, Debug, Hash)]
struct Report {
    value: Payload,
    nodes: NodeSet,
    witness: Witness,
    /// True if a quorum has accepted it under this ballot.
    is_chosen: bool,
}

impl Report {
    fn new(at: Origin, value: Payload) -> Self {
        Self {
            value,
            nodes: NodeSet::EMPTY,
            witness: DiagnosticOnly(at),
            is_chosen: false,
        }
    }

    /// Compares an accepted value with the others of its ballot. A witness reports none.
    fn merge_value(
        &mut self,
        cx: &mut Context,
        at: Origin,
        slot: u64,
        ballot: Ballot,
        value: Payload,
    ) -> Checked {
        if value.is_unknown() {
            cx.unchecked.count(SkippedCheck::MissingValues);
        } else if self.value.is_unknown() {
            self.value = value;
            self.witness = DiagnosticOnly(at);
        } else if !self.nodes.is_empty() {
            cx.checked(&one_value_per_ballot::INFO);
        }
        if !self.value.conflicts_with(&value) {
            return Ok(());
        }

        let (first, by) = (self.value, self.witness.0);
        let [node, other] = [at.node, by.node].map(|node| cx.name(node));
        let ballot = cx.ballots.describe(ballot);
        let mut sentence = format!(
            "in slot {slot} under ballot {ballot}, {node} accepted {value:?} and {other} accepted {first:?}"
        );
        if [first, value].contains(&Payload::text("null")) {
            sentence += " (a witness must leave out `value`)";
        }
        Problem::violation(&one_value_per_ballot::INFO, &[by, at], sentence)
            .at(position(slot))
            .rejecting(at.node, Cell::new(&ballot, value, false))
            .showing(by.node, Cell::new(&ballot, first, false))
            .fail()
    }
}

impl Node {
    fn check_promises(
        &self,
        cx: &mut Context,
        at: Origin,
        slot: u64,
        ballot: Ballot,
        value: Payload,
    ) -> Checked {
        for (promised, before) in self.promise.iter().chain(self.slot_promises.get(&slot)) {
            cx.checked_if(cx.seen_ballots.has_several(), &promise_kept::INFO);
            if !is_below(cx, ballot, *promised) {
                continue;
            }

            let [ballot, promised] = [ballot, *promised].map(|it| cx.ballots.describe(it));
            let value = if value.is_unknown() {
                "a proposal".to_owned()
            } else {
                format!("{value:?}")
            };
            let sentence = format!(
                "{} accepted {value} in slot {slot} under ballot {ballot} after it had promised ballot {promised}",
                cx.name(at.node)
            );
            return Problem::violation(&promise_kept::INFO, &[before.0, at], sentence)
                .at(position(slot))
                .fail();
        }
        Ok(())
    }
}

/// Returns whether a ballot is certainly below another, and counts a skipped check if that is unknown.
fn is_below(cx: &mut Context, one: Ballot, other: Ballot) -> bool {
    let order = cx.ballots.compare(one, other);
    if order.is_none() {
        cx.unchecked.count(SkippedCheck::UnorderedBallots);
    }
    order == Some(Ordering::Less)
}

fn may_be_below(cx: &Context, one: Ballot, other: Ballot) -> bool {
    cx.ballots.compare(one, other).is_none_or(Ordering::is_lt)
}

impl Slot {
    fn find(&self, ballot: Ballot) -> Result<usize, usize> {
        self.proposals
            .binary_search_by_key(&ballot, |(ballot, _)| *ballot)
    }

    fn chosen(&self) -> Option<&(Ballot, Report)> {
        self.proposals.get(self.find(self.chosen?).ok()?)
    }

    /// Returns whether a node has accepted under a higher ballot.
    fn has_higher(&self, cx: &Context, node: NodeId, ballot: Ballot) -> bool {
        self.since_round(ballot.0).iter().any(|(other, report)| {
            report.nodes.contains(node)
                && cx.ballots.compare(ballot, *other) == Some(Ordering::Less)
        })
    }

    fn since_round(&self, round: u64) -> &[(Ballot, Report)] {
        &self.proposals[self
            .proposals
            .partition_point(|(ballot, _)| ballot.0 < round)..]
    }

    /// Checks P2a of Paxos Made Simple: a later ballot has the chosen value.
    fn check_later(
        &self,
        cx: &mut Context,
        slot: u64,
        (ballot, later): &(Ballot, Report),
    ) -> Checked {
        let Some((lowest, chosen)) = self
            .chosen()
            .filter(|(lowest, _)| may_be_below(cx, *lowest, *ballot))
        else {
            return Ok(());
        };
        if later.value.is_unknown() {
            return Ok(());
        }
        cx.checked(&shows_safe::INFO);
        if !chosen.value.conflicts_with(&later.value) {
            return Ok(());
        }
        // Two chosen values contradict each other in either order.
        if !later.is_chosen && !is_below(cx, *lowest, *ballot) {
            return Ok(());
        }

        let [ballot, lowest] = [ballot, lowest].map(|it| cx.ballots.describe(*it));
        let sentence = format!(
            "{} accepted {:?} in slot {slot} under ballot {ballot}, although {:?} was chosen under ballot {lowest} (by {})",
            cx.list(later.nodes),
            later.value,
            chosen.value,
            cx.list(chosen.nodes),
        );
        let problem = Problem::violation(
            &shows_safe::INFO,
            &[chosen.witness.0, later.witness.0],
            sentence,
        );
        let show =
            |problem: Problem, node| problem.showing(node, Cell::new(&lowest, chosen.value, false));
        chosen
            .nodes
            .iter()
            .fold(problem, show)
            .at(position(slot))
            .fail()
    }

    fn check_learned(&self, cx: &mut Context, slot: u64) -> Checked {
        let Some(((ballot, chosen), learned)) = self.chosen().zip(self.learned) else {
            return Ok(());
        };
        cx.checked_if(cx.values.has_several(), &agreement::INFO);
        if !chosen.value.conflicts_with(&learned.value) {
            return Ok(());
        }

        let ballot = cx.ballots.describe(*ballot);
        let sentence = format!(
            "{} learned {:?} in slot {slot}, but {:?} was chosen under ballot {ballot} (by {})",
            cx.list(learned.nodes),
            learned.value,
            chosen.value,
            cx.list(chosen.nodes),
        );
        Problem::violation(
            &agreement::INFO,
            &[chosen.witness.0, learned.witness.0],
            sentence,
        )
        .at(position(slot))
        .fail()
    }
}

impl Paxos {
    pub(super) fn resize(&mut self, nodes: usize) {
        self.nodes.resize_with(nodes, Node::default);
    }

    pub(super) fn restart(&mut self, cx: &mut Context, id: NodeId, wiped: bool) {
        if wiped && std::mem::take(&mut self.nodes[id.index()]).has_accepted {
            self.stop_counting(cx);
        }
        let node = &mut self.nodes[id.index()];
        node.is_leader = false;
        node.unreported_up_to = Some(u64::MAX);
    }

    fn stop_counting(&mut self, cx: &mut Context) {
        self.has_changed = true;
        if self.quorum.take().is_some() {
            cx.unchecked.count(SkippedCheck::ChangedAcceptors);
        }
    }

    pub(super) fn observe(&mut self, cx: &mut Context, at: Origin, event: PaxosEvent) -> Checked {
        let node = &mut self.nodes[at.node.index()];
        match event {
            PaxosEvent::Accept { slot, .. } | PaxosEvent::Learn { slot, .. }
                if Some(slot) <= self.forgotten =>
            {
                cx.unchecked.count(SkippedCheck::ForgottenEntries);
            }
            PaxosEvent::Accept {
                slot,
                ballot,
                value,
            } => {
                if node.unreported_up_to == Some(u64::MAX) {
                    node.unreported_up_to = self.slots.keys().next_back().copied().max(Some(slot));
                }
                self.accept(cx, at, slot, ballot, value)?;
            }
            PaxosEvent::Learn { slot, value } => self.learn(cx, at, slot, value)?,
            PaxosEvent::Promise { slot, ballot } => {
                let new = (ballot, DiagnosticOnly(at));
                let highest = match slot {
                    Some(slot) => node.slot_promises.entry(slot).or_insert(new),
                    None => node.promise.get_or_insert(new),
                };
                if may_be_below(cx, highest.0, ballot) {
                    *highest = new;
                }
            }
            PaxosEvent::Role { role } => node.is_leader = role == Role::Leader,
            PaxosEvent::Configuration { voters, quorum } => {
                cx.require_known(at, voters)?;
                let size = quorum.unwrap_or(voters.len() / 2 + 1);
                if !(1..=voters.len()).contains(&size) {
                    let sentence = format!(
                        "a quorum of {size} is impossible with {} voters",
                        voters.len()
                    );
                    return Problem::error(&[at], sentence).fail();
                }
                if !self.has_changed && *self.quorum.get_or_insert((voters, size)) != (voters, size)
                {
                    self.stop_counting(cx);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn accept(
        &mut self,
        cx: &mut Context,
        at: Origin,
        slot: u64,
        ballot: Ballot,
        value: Payload,
    ) -> Checked {
        let state = self.slots.entry(slot).or_default();
        let place = state.find(ballot).unwrap_or_else(|place| {
            state
                .proposals
                .insert(place, (ballot, Report::new(at, value)));
            place
        });

        let proposal = &mut state.proposals[place].1;
        let reveals_value = proposal.value.is_unknown() && !value.is_unknown();
        proposal.merge_value(cx, at, slot, ballot, value)?;

        // An acceptance may be announced again, even after a later promise.
        if proposal.nodes.insert(at.node) {
            let node = &mut self.nodes[at.node.index()];
            node.has_accepted = true;
            node.check_promises(cx, at, slot, ballot, value)?;
            if state.has_higher(cx, at.node, ballot) {
                cx.unchecked.count(SkippedCheck::LowerAcceptances);
            }
        } else if !reveals_value {
            return Ok(());
        }

        let proposal = &mut state.proposals[place].1;
        proposal.is_chosen = !proposal.value.is_unknown()
            && self
                .quorum
                .is_some_and(|(voters, size)| proposal.nodes.and(voters).len() >= size);
        let is_lowest = state
            .chosen
            .is_none_or(|lowest| cx.ballots.compare(ballot, lowest) == Some(Ordering::Less));
        if !proposal.is_chosen || !is_lowest {
            return state.check_later(cx, slot, &state.proposals[place]);
        }

        state.chosen = Some(ballot);
        state.check_learned(cx, slot)?;
        state
            .since_round(ballot.0)
            .iter()
            .try_for_each(|later| state.check_later(cx, slot, later))
    }

    fn learn(&mut self, cx: &mut Context, at: Origin, slot: u64, value: Payload) -> Checked {
        let state = self.slots.entry(slot).or_default();
        let Some(learned) = &mut state.learned else {
            state
                .learned
                .insert(Report::new(at, value))
                .nodes
                .insert(at.node);
            if cx.has_clock && self.quorum.is_some() {
                self.claims.push_back((slot, DiagnosticOnly(at)));
            }
            return state.check_learned(cx, slot);
        };

        cx.checked_if(cx.values.has_several(), &agreement::INFO);
        if !learned.value.conflicts_with(&value) {
            learned.nodes.insert(at.node);
            return Ok(());
        }
        let (first, by) = (learned.value, learned.witness.0);
        let (node, other) = (cx.name(at.node), cx.name(by.node));
        let sentence =
            format!("{node} learned {value:?} in slot {slot}, where {other} learned {first:?}");
        Problem::violation(&agreement::INFO, &[by, at], sentence)
            .at(position(slot))
            .rejecting(at.node, Cell::new("", value, true))
            .showing(by.node, Cell::new("", first, true))
            .fail()
    }

    pub(super) fn settle(&mut self, cx: &mut Context, time: u64) -> Checked {
        while let Some((slot, DiagnosticOnly(at))) =
            self.claims.pop_front_if(|(_, at)| at.0.time <= time)
        {
            if let Some((state, (voters, size))) = self.slots.get(&slot).zip(self.quorum)
                && let Some(Report { value, .. }) = state.learned
                && cx.events.get("accept") > 0
            {
                let has_restarted =
                    |node: &NodeId| Some(slot) <= self.nodes[node.index()].unreported_up_to;
                let unreported: NodeSet = voters.iter().filter(has_restarted).collect();
                let same = state
                    .proposals
                    .iter()
                    .filter(|(_, it)| !it.value.conflicts_with(&value));
                let acceptors = same.map(|(_, it)| it.nodes.and(voters));
                let most = acceptors
                    .max_by_key(|nodes| nodes.or(unreported).len())
                    .unwrap_or_default();

                cx.checked(&learn_only_chosen::INFO);
                if most.or(unreported).len() < size {
                    let sentence = format!(
                        "{} learned {value:?} in slot {slot} without a quorum of {size} (accepted under one ballot by: {})",
                        cx.name(at.node),
                        cx.list(most),
                    );
                    return Problem::violation(&learn_only_chosen::INFO, &[at], sentence)
                        .unless_silent(cx, voters, |it| most.or(unreported).or(it).len() >= size)
                        .at(position(slot))
                        .fail();
                }
            }
        }
        Ok(())
    }

    pub(super) fn is_leader(&self, node: NodeId) -> bool {
        self.nodes[node.index()].is_leader
    }

    pub(super) fn cell(&self, cx: &Context, node: NodeId, slot: u64) -> Option<Cell> {
        let state = self.slots.get(&slot)?;
        let accepted = state
            .proposals
            .iter()
            .rfind(|(_, it)| it.nodes.contains(node))
            .map(|(ballot, it)| (cx.ballots.describe(*ballot), it));
        match (accepted, state.learned.filter(|it| it.nodes.contains(node))) {
            (Some((ballot, it)), None) => Some(Cell::new(ballot, it.value, false)),
            (Some((ballot, it)), Some(learned)) if it.value == learned.value => {
                Some(Cell::new(ballot, it.value, true))
            }
            (_, learned) => learned.map(|it| Cell::new("", it.value, true)),
        }
    }

    pub(super) fn slots(&self) -> impl Iterator<Item = u64> {
        self.slots.keys().copied()
    }

    pub(super) fn forget_below(&mut self, floor: u64) {
        self.forgotten = self.forgotten.max(forget_below(&mut self.slots, &floor));
        for node in self.nodes.iter_mut() {
            self.forgotten = self
                .forgotten
                .max(forget_below(&mut node.slot_promises, &floor));
        }
    }
}
