//! The properties of ZAB that relate deliveries to primaries. [`Applied`] checks agreement and the orders.

mod quorums;
mod states;

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound::{Excluded, Unbounded};

use tribunal_histories::protocol_events::diagram::Cell;
use tribunal_histories::protocol_events::{Payload, ZabEvent};
use tribunal_histories::{ByNode, NodeId, Role, Zxid};

use self::quorums::Quorums;
use self::states::States;
use super::applied::Applied;
use super::context::{Checked, Context, Origin, Problem, Witness, forget_below};
use crate::DiagnosticOnly;
use crate::zab::{
    epoch_order, integrity, local_primary_order, primary_integrity, primary_uniqueness,
};

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Zab {
    nodes: ByNode<Node>,
    primaries: BTreeMap<u64, (NodeId, Witness)>,
    /// For each epoch, how far its primary had delivered when it first proposed.
    delivered_before: BTreeMap<u64, (Zxid, Witness)>,
    proposals: BTreeMap<Zxid, (Payload, Witness)>,
    /// Proposals up to this one have been dropped from memory.
    forgotten: Option<Zxid>,
    /// Deliveries whose proposals may not have been read yet.
    claims: VecDeque<(Zxid, Witness)>,
    quorums: Quorums,
    states: States,
}

#[derive(Clone, Debug, Default, Hash)]
struct Node {
    epoch: Option<(u64, Witness)>,
    last_proposal: Option<(Zxid, Witness)>,
    is_leader: bool,
}

impl Node {
    /// Checks that a new proposal follows the node's earlier ones, and is not in an epoch that it has left.
    fn check_proposal_order(&mut self, cx: &Context, at: Origin, zxid: Zxid) -> Checked {
        if let Some((epoch, before)) = self.epoch.filter(|(epoch, _)| zxid.epoch < *epoch) {
            let sentence = format!(
                "{} proposed zxid {zxid} after it had joined epoch {epoch}",
                cx.name(at.node)
            );
            return Problem::violation(&epoch_order::INFO, &[before.0, at], sentence).fail();
        }

        let last = self.last_proposal.replace((zxid, DiagnosticOnly(at)));
        let Some((last, before)) = last.filter(|(last, _)| zxid < *last) else {
            return Ok(());
        };
        let property = if last.epoch == zxid.epoch {
            &local_primary_order::INFO
        } else {
            &epoch_order::INFO
        };
        let sentence = format!(
            "{} proposed zxid {zxid} after zxid {last}",
            cx.name(at.node)
        );
        Problem::violation(property, &[before.0, at], sentence)
            .at(last)
            .fail()
    }
}

impl Zab {
    pub(super) fn resize(&mut self, nodes: usize) {
        self.nodes.resize_with(nodes, Node::default);
        self.quorums.resize(nodes);
    }

    pub(super) fn restart(&mut self, node: NodeId, wiped: bool) {
        self.quorums.restart(node);
        let node = &mut self.nodes[node.index()];
        node.is_leader = false;
        if wiped {
            *node = Node::default();
        }
    }

    /// Checks an event before `applied` includes it.
    pub(super) fn observe(
        &mut self,
        cx: &mut Context,
        applied: &Applied,
        at: Origin,
        event: ZabEvent,
    ) -> Checked {
        self.quorums.observe(cx, at, event);
        match event {
            ZabEvent::Epoch { epoch, role } => self.join(cx, at, epoch, role),
            ZabEvent::Propose {
                epoch,
                counter,
                value,
            } => self.propose(cx, applied, at, Zxid { epoch, counter }, value),
            ZabEvent::Deliver {
                epoch,
                counter,
                value,
            } => self.deliver(cx, applied, at, Zxid { epoch, counter }, value),
            ZabEvent::Apply {
                epoch,
                counter,
                value,
            } => self.states.apply(cx, at, Zxid { epoch, counter }, value),
            ZabEvent::Configuration { voters, outgoing } => {
                cx.require_known(at, voters.or(outgoing))
            }
            _ => Ok(()),
        }
    }

    fn join(&mut self, cx: &mut Context, at: Origin, epoch: u64, role: Role) -> Checked {
        let node = &mut self.nodes[at.node.index()];
        node.is_leader = false;
        if let Some((earlier, before)) = node.epoch.replace((epoch, DiagnosticOnly(at))) {
            cx.checked(&epoch_order::INFO);
            if epoch < earlier {
                let sentence = format!(
                    "{} went back from epoch {earlier} to epoch {epoch}",
                    cx.name(at.node)
                );
                return Problem::violation(&epoch_order::INFO, &[before.0, at], sentence).fail();
            }
        }

        if role == Role::Leader {
            self.lead(cx, at, epoch)?;
        }
        Ok(())
    }

    fn lead(&mut self, cx: &mut Context, at: Origin, epoch: u64) -> Checked {
        self.nodes[at.node.index()].is_leader = true;
        let (primary, by) = *self.primaries.entry(epoch).or_insert_with(|| {
            cx.checked(&primary_uniqueness::INFO);
            (at.node, DiagnosticOnly(at))
        });
        if primary == at.node {
            return Ok(());
        }

        let sentence = format!(
            "{} and {} were both the primary of epoch {epoch}",
            cx.name(primary),
            cx.name(at.node)
        );
        Problem::violation(&primary_uniqueness::INFO, &[by.0, at], sentence).fail()
    }

    fn propose(
        &mut self,
        cx: &mut Context,
        applied: &Applied,
        at: Origin,
        zxid: Zxid,
        value: Payload,
    ) -> Checked {
        self.lead(cx, at, zxid.epoch)?;
        if !self.proposals.contains_key(&zxid) && Some(zxid) > self.forgotten {
            self.nodes[at.node.index()].check_proposal_order(cx, at, zxid)?;
        }

        let (first, before) = *self
            .proposals
            .entry(zxid)
            .or_insert((value, DiagnosticOnly(at)));
        if first.conflicts_with(&value) {
            let sentence = format!(
                "{} proposed both {first:?} and {value:?} as zxid {zxid}",
                cx.name(at.node)
            );
            return Problem::violation(&integrity::INFO, &[before.0, at], sentence)
                .at(zxid)
                .fail();
        }
        if let Some(delivered) = applied.get(zxid) {
            check_integrity(cx, zxid, (value, at), delivered)?;
        }

        if !self.delivered_before.contains_key(&zxid.epoch)
            && let Some(state) = applied.cursor(at.node).state()
        {
            self.delivered_before
                .insert(zxid.epoch, (state, DiagnosticOnly(at)));
            cx.checked_if(
                applied
                    .positions()
                    .next()
                    .is_some_and(|it| it.epoch < zxid.epoch),
                &primary_integrity::INFO,
            );
            if let Some((missed, by)) = applied.between(state, Zxid { counter: 0, ..zxid }) {
                let sentence = missed_by_primary(cx, (zxid.epoch, at), (missed, by));
                return Problem::violation(&primary_integrity::INFO, &[by, at], sentence)
                    .at(missed)
                    .fail();
            }
        }
        Ok(())
    }

    fn deliver(
        &mut self,
        cx: &mut Context,
        applied: &Applied,
        at: Origin,
        zxid: Zxid,
        value: Payload,
    ) -> Checked {
        // Further deliveries are compared with the first.
        if applied.get(zxid).is_some() || applied.is_forgotten(zxid) {
            return Ok(());
        }
        let cell = || Cell::new(zxid.epoch, value, true);

        match self.proposals.get(&zxid) {
            Some((proposed, by)) => check_integrity(cx, zxid, (*proposed, by.0), (value, at))?,
            None if cx.has_clock => self.claims.push_back((zxid, DiagnosticOnly(at))),
            None => {}
        }

        let mut later = self
            .delivered_before
            .range((Excluded(zxid.epoch), Unbounded));
        if let Some((epoch, (_, by))) = later.next().filter(|(_, (state, _))| *state < zxid) {
            let sentence = missed_by_primary(cx, (*epoch, by.0), (zxid, at));
            return Problem::violation(&primary_integrity::INFO, &[by.0, at], sentence)
                .at(zxid)
                .rejecting(at.node, cell())
                .fail();
        }

        if let Some((previous, (_, by))) = self
            .proposals
            .range(Zxid { counter: 0, ..zxid }..zxid)
            .next_back()
            && applied
                .cursor(at.node)
                .predecessor(zxid)
                .known()
                .is_some_and(|from| from < *previous)
            && applied.get(*previous).is_none()
        {
            let (node, primary) = (cx.name(at.node), cx.name(by.0.node));
            let sentence = format!(
                "{node} delivered zxid {zxid} without zxid {previous}, which {primary} proposed before it"
            );
            return Problem::violation(&local_primary_order::INFO, &[by.0, at], sentence)
                .at(zxid)
                .rejecting(at.node, cell())
                .fail();
        }
        Ok(())
    }

    pub(super) fn settle(&mut self, cx: &mut Context, time: u64) -> Checked {
        while let Some((zxid, DiagnosticOnly(at))) =
            self.claims.pop_front_if(|(_, at)| at.0.time <= time)
        {
            // A primary may have stored its last proposals, and died before it reported them.
            let next = self
                .proposals
                .range(zxid..)
                .next()
                .filter(|(next, _)| next.epoch == zxid.epoch);
            let is_complete = next.is_some() || self.is_still_broadcasting(zxid.epoch, at.node);
            if is_complete && !self.proposals.contains_key(&zxid) && Some(zxid) > self.forgotten {
                let sentence = format!(
                    "{} delivered zxid {zxid}, which no primary proposed",
                    cx.name(at.node)
                );
                return Problem::violation(&integrity::INFO, &[at], sentence)
                    .at(zxid)
                    .fail();
            }
        }
        self.quorums.settle(cx, time)
    }

    /// Returns whether a node is still in an epoch whose primary is running and reports its proposals.
    fn is_still_broadcasting(&self, epoch: u64, node: NodeId) -> bool {
        let first = self.proposals.range(Zxid { epoch, counter: 0 }..).next();
        first.is_some_and(|(first, _)| first.epoch == epoch)
            && self
                .primaries
                .last_key_value()
                .is_some_and(|(last, (primary, _))| *last == epoch && self.is_leader(*primary))
            && self.nodes[node.index()]
                .epoch
                .is_some_and(|(own, _)| own == epoch)
    }

    pub(super) fn is_leader(&self, node: NodeId) -> bool {
        self.nodes[node.index()].is_leader
    }

    /// Returns a proposal of this node.
    pub(super) fn cell(&self, node: NodeId, zxid: Zxid) -> Option<Cell> {
        let (value, _) = self
            .proposals
            .get(&zxid)
            .filter(|(_, by)| by.0.node == node)?;
        Some(Cell::new(zxid.epoch, *value, false))
    }

    pub(super) fn zxids(&self) -> impl Iterator<Item = Zxid> {
        self.proposals.keys().copied()
    }

    pub(super) fn forget_below(&mut self, floor: Zxid) {
        self.states.forget_below(floor);
        self.forgotten = self
            .forgotten
            .max(forget_below(&mut self.proposals, &floor));
    }
}

fn check_integrity(
    cx: &mut Context,
    zxid: Zxid,
    (proposed, by): (Payload, Origin),
    (delivered, at): (Payload, Origin),
) -> Checked {
    cx.checked(&integrity::INFO);
    if !proposed.conflicts_with(&delivered) {
        return Ok(());
    }

    let (node, primary) = (cx.name(at.node), cx.name(by.node));
    let sentence = format!(
        "{node} delivered {delivered:?} as zxid {zxid}, but {primary} proposed {proposed:?}"
    );
    Problem::violation(&integrity::INFO, &[by, at], sentence)
        .at(zxid)
        .rejecting(at.node, Cell::new(zxid.epoch, delivered, true))
        .showing(by.node, Cell::new(zxid.epoch, proposed, false))
        .fail()
}

/// Describes a delivery that a later primary lacks. Either node may be at fault, or a third one.
fn missed_by_primary(
    cx: &Context,
    (epoch, by): (u64, Origin),
    (zxid, at): (Zxid, Origin),
) -> String {
    let (primary, node) = (cx.name(by.node), cx.name(at.node));
    format!(
        "{node} delivered zxid {zxid}, which is not in the history with which {primary} began epoch {epoch}"
    )
}
