//! Network partitions. A new partition replaces the current one.

use tribunal_histories::NodeId;

use super::{DELAY_CAUSE, Package};
use crate::plan::nemesis::actions::{Action, Actions, ONE_NODE};
use crate::plan::nemesis::effect::Effect;
use crate::plan::nemesis::family::{Family, FamilyKind, Plan, RoundContext, Variant};
use crate::plan::nemesis::fault::OutageKind;
use crate::plan::nemesis::fault::{Capability, Fault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::group::Kind;
use crate::plan::nemesis::grudge::Grudge;
use crate::plan::nemesis::node_names::NodeNames;
use crate::plan::nemesis::pick::{minority, primaries};
use crate::plan::nemesis::shape::Shape;
use crate::plan::nemesis::targets::Targets;

pub(in crate::plan::nemesis) const FAMILY: Family = Family {
    kind: FamilyKind::Partition,
    name: "partition",
    needs: &[Capability::Partition],
    strikes: &["partition"],
    about: "Partitions the network, and heals it. Finds isolated leaders that keep answering, majorities that stall, \
            and minority writes that survive.",
    variants: &[
        Variant::new("one", "one node is cut off from all others", |round| {
            split(round, 1)
        })
        .hitting(Targets::One),
        Variant::new(
            "halves",
            "two halves; neither has a majority if the number of nodes is even",
            |round| {
                let half = round.context.nodes / 2;
                split(round, half)
            },
        ),
        Variant::new(
            "majority",
            "a random minority is cut off from the majority",
            |round| {
                let count = minority(round).len();
                split(round, count)
            },
        )
        .hitting(Targets::Minority),
        Variant::new(
            "majorities-ring",
            "every node sees a majority, but no two see the same one",
            majorities_ring,
        ),
        Variant::new(
            "bridge",
            "two halves, connected only by one node that both can reach",
            |round| {
                let bridge = round.context.nodes / 2;
                cut(round, |at, from| {
                    at.min(from) < bridge && bridge < at.max(from)
                })
            },
        ),
        Variant::new(
            Targets::Leaders.name(),
            "the leader is cut off from all others, or any node if there is no leader",
            |round| {
                let alone = primaries(round);
                let nodes: Vec<_> = NodeId::all(round.context.nodes).collect();
                let is_alone = |index: usize| alone.contains(&nodes[index]);
                let grudge = Grudge::between(&nodes, |at, from| is_alone(at) || is_alone(from));
                round.lasting(Fault::Partition(grudge), Fault::Heal)
            },
        )
        .hitting(Targets::Leaders),
        Variant::new(
            "one-way",
            "some nodes do not receive messages from the others, but can send to them",
            |round| {
                let nodes = round.shuffled();
                let deaf = 1 + round.draw.index(nodes.len().saturating_sub(1));
                let grudge = Grudge::between(&nodes, |at, from| at < deaf && deaf <= from);
                round.lasting(Fault::Partition(grudge), Fault::Heal)
            },
        ),
    ],
};

/// Splits the nodes so that the leader is in the smaller half. The larger half continues without it, while it may do
/// something wrong.
pub(in crate::plan::nemesis) const LEADERS_HALF: Variant =
    Variant::new("halves", "the leader is in the smaller half", |round| {
        let leaders = round.context.leaders.clone();
        let mut nodes = round.shuffled();
        nodes.sort_by_key(|node| !leaders.contains(node));
        let half = (nodes.len().saturating_sub(1) / 2).max(1);
        let grudge = Grudge::between(&nodes, |at, from| (at < half) != (from < half));
        round.lasting(Fault::Partition(grudge), Fault::Heal)
    });

/// Cuts off `count` random nodes from the rest.
fn split(round: &mut RoundContext<'_>, count: usize) -> Plan {
    cut(round, |at, from| (at < count) != (from < count))
}

/// Arranges the nodes in a ring, in which each node can talk only to its nearest neighbours, and these are a majority
/// with it. Jepsen's `majorities-ring`.
///
/// Jepsen's version may cut a link in only one direction, so that some node has no majority in both directions. This
/// one never does. With three nodes, all are neighbours, so a single link is cut.
fn majorities_ring(round: &mut RoundContext<'_>) -> Plan {
    let count = round.context.nodes;
    let reach = (count / 2).div_ceil(2);
    cut(round, |at, from| {
        let gap = at.abs_diff(from);
        gap.min(count - gap) > reach || count == 3 && gap == 2
    })
}

/// Cuts links between nodes in a random order. `drops(at, from)` says, by positions in that order, whose packets a node
/// drops.
fn cut(round: &mut RoundContext<'_>, drops: impl Fn(usize, usize) -> bool) -> Plan {
    let grudge = Grudge::between(&round.shuffled(), drops);
    round.lasting(Fault::Partition(grudge), Fault::Heal)
}

const SHAPES: [(Shape, u32); 5] = [
    (Shape::One, 5),
    (Shape::Outgoing, 4),
    (Shape::Incoming, 3),
    (Shape::Halves, 4),
    (Shape::Partial, 2),
];

pub(super) struct Partitions;

impl Package for Partitions {
    fn kind(&self, _: &Fault) -> FaultKind {
        FaultKind {
            end: Some("heal"),
            cause: DELAY_CAUSE,
            outage: Some(OutageKind::Partition),
            evidence: Some(Effect::MessagesBlocked),
            ..FaultKind::of(&FAMILY)
        }
    }

    fn end(&self, _: &Fault) -> Option<Fault> {
        Some(Fault::Heal)
    }

    fn describe(&self, fault: &Fault, names: NodeNames) -> String {
        match fault {
            Fault::Partition(grudge) => format!("partition {}", grudge.describe(names)),
            _ => "heal the network".to_owned(),
        }
    }

    fn add_actions(&self, actions: &mut Actions<'_>) {
        match actions.family.selected_variant().map(|it| it.targets) {
            None => {
                actions.add_shapes(Kind::Partition, Action::Cut, &SHAPES);
                actions.add(Kind::HeldConnection, Action::Hold, 1);
            }
            Some(Some(Targets::One)) => actions.add_shapes(Kind::Partition, Action::Cut, &ONE_NODE),
            Some(_) => actions.add_variants(Kind::Partition),
        }
    }
}
