//! Rounds that a user has scheduled: cut off n2 at second 5, for ten seconds.

use std::time::Duration;

use tribunal_core::draw::Draw;
use tribunal_histories::NodeId;

use super::faults::partition;
use super::patience::Choice;
use super::{Capability, Family, Fault, Grudge, NemesisContext, Plan, RoundContext, Variant};

/// A round of faults that begins at a given time.
#[derive(Clone, Debug)]
pub struct ScheduledRound {
    /// When it begins, since the start of the run.
    pub at: Duration,
    /// How long its fault lasts.
    pub duration: Duration,
    /// The family of its fault.
    pub family: &'static Family,
    /// The nodes that it hits.
    pub target: Target,
}

/// Which nodes a round hits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// Random ones, as in other rounds of the family.
    Drawn,
    /// The leaders at its beginning.
    Leaders,
    /// These.
    Nodes(Vec<NodeId>),
}

/// Cuts the given nodes off from all others.
const APART: Variant = Variant::new("apart", "these nodes, against all others", |round| {
    cut_around(round, |at, from| at != from)
});

const INCOMING: Variant = Variant::new(
    "incoming",
    "these nodes receive nothing from the others",
    |round| cut_around(round, |at, from| at && !from),
);

const OUTGOING: Variant = Variant::new(
    "outgoing",
    "the others receive nothing from these nodes",
    |round| cut_around(round, |at, from| !at && from),
);

/// Cuts links around the leaders, or around a random node if there is none. The arguments of `drops` say whether the
/// receiver and the sender are among them.
fn cut_around(round: &mut RoundContext<'_>, drops: fn(bool, bool) -> bool) -> Plan {
    let nodes: Vec<_> = NodeId::all(round.context.nodes).collect();
    let mut targets = round.context.leaders.clone();
    if targets.is_empty() {
        targets.push(*round.draw.pick(&nodes));
    }

    let is_target = |index: usize| targets.contains(&nodes[index]);
    let grudge = Grudge::between(&nodes, |at, from| drops(is_target(at), is_target(from)));
    round.lasting(Fault::Partition(grudge), Fault::Heal)
}

impl Family {
    /// The one-way partition that blocks the messages to the targets of a scheduled round.
    pub const BLOCK_INCOMING: Self = Self {
        name: "partition:one-way",
        variants: &[INCOMING],
        ..partition::FAMILY
    };

    /// The one that blocks the messages from them.
    pub const BLOCK_OUTGOING: Self = Self {
        variants: &[OUTGOING],
        ..Self::BLOCK_INCOMING
    };

    /// Returns whether the family's faults can hit given nodes, or the leader.
    pub fn can_be_aimed(&self) -> bool {
        let of_links = [Capability::Partition, Capability::Packet, Capability::Late];
        self.aimed().is_some() || !self.needs.iter().any(|need| of_links.contains(need))
    }

    /// Returns the variant that hits the leader.
    fn aimed(&self) -> Option<&'static Variant> {
        self.variants.iter().find(|variant| {
            variant.is_for_leaders() || [INCOMING.name, OUTGOING.name].contains(&variant.name)
        })
    }
}

impl ScheduledRound {
    /// Decides what happens in the round. To hit given nodes, it uses the variant for leaders, as if these nodes were
    /// leaders.
    pub(super) fn choose(&self, draw: &mut Draw, context: &NemesisContext) -> Choice {
        let mut context = context.clone();
        if let Target::Nodes(nodes) = &self.target {
            context.leaders.clone_from(nodes);
            // There may be more nodes than random faults hit.
            let known = nodes.iter().chain(&context.up).map(|node| node.index() + 1);
            context.nodes = known.fold(context.nodes, usize::max);
        }
        let is_one_way = self.family.name == Family::BLOCK_INCOMING.name;
        let variant = match self.target {
            Target::Drawn => None,
            Target::Nodes(_) if self.family.is_cut() && !is_one_way => Some(&APART),
            Target::Leaders | Target::Nodes(_) => self.family.aimed(),
        };
        Choice {
            variant: variant.unwrap_or_else(|| draw.pick(self.family.variants)),
            duration_us: self.duration.as_micros() as u64,
            context,
        }
    }

    /// Returns whether the round's random targets are no nodes at all, as a minority of one or two nodes is.
    pub(super) fn has_drawn_nobody(&self, plan: &mut Plan) -> bool {
        let nodes = plan.first_mut().and_then(|(_, fault)| fault.nodes_mut());
        self.target == Target::Drawn && nodes.is_some_and(|nodes| nodes.is_empty())
    }

    /// Moves the faults of a family without a variant for leaders to the `targets`.
    pub(super) fn aim(&self, plan: &mut Plan, targets: &[NodeId]) {
        if self.target == Target::Drawn || self.family.aimed().is_some() {
            return;
        }

        // A minority of two nodes is empty, so the plan has no restart.
        if let [(_, Fault::Kill { nodes, .. })] = &**plan {
            let nodes = nodes.clone();
            plan.push((self.duration.as_micros() as u64, Fault::Restart { nodes }));
        }
        for (_, fault) in plan {
            if let Some(nodes) = fault.nodes_mut() {
                *nodes = targets.iter().copied().collect();
            }
        }
    }

    /// Returns whether it hits the leader, which must then be known.
    pub(super) fn is_for_leaders(&self) -> bool {
        self.target == Target::Leaders
    }
}

/// Restarts nodes exactly at the end of the given time, instead of at random moments.
pub(super) fn exactly(plan: &mut Plan, duration_us: u64) {
    for (at_us, fault) in plan {
        if matches!(fault, Fault::Restart { .. }) {
            *at_us = duration_us;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::plan::nemesis::tests::{context, everything};
    use crate::plan::nemesis::{Nemesis, NextFault, Selection};

    const SECOND: u64 = 1_000_000;

    fn round(at: u64, family: &str, duration: u64, target: Target) -> ScheduledRound {
        let selection: Selection = family.parse().unwrap();
        ScheduledRound {
            at: Duration::from_secs(at),
            duration: Duration::from_secs(duration),
            family: selection.families()[0],
            target,
        }
    }

    /// Returns all faults of the rounds with their times in seconds, in a cluster that n3 leads.
    fn played(rounds: &[ScheduledRound]) -> String {
        let mut nemesis = Nemesis::scheduled(rounds, &everything(), 0).unwrap();
        let mut context = context(3);
        context.leaders = vec![NodeId(2)];
        let mut faults = Vec::new();

        loop {
            match nemesis.poll(&context) {
                NextFault::Inject(fault) => {
                    faults.push(format!("{} {fault}", context.time_us / SECOND));
                    match fault {
                        Fault::Kill { nodes, .. } => {
                            context.up.retain(|node| !nodes.contains(node))
                        }
                        Fault::Restart { nodes } => context.up.extend(nodes),
                        Fault::Pause { nodes } => context.paused.extend(nodes),
                        Fault::Resume { .. } => context.paused.clear(),
                        _ => {}
                    }
                }
                NextFault::Wait(Some(until_us)) => context.time_us = until_us,
                NextFault::Wait(None) => return faults.join("\n"),
            }
        }
    }

    #[test]
    fn rounds_begin_and_end_when_they_are_to() {
        let two = Target::Nodes(vec![NodeId(0), NodeId(1)]);
        let rounds = [
            round(5, "kill", 10, Target::Leaders),
            round(2, "partition", 4, Target::Nodes(vec![NodeId(0)])),
            round(20, "pause", 1, two),
            round(30, "kill:one", 1, Target::Nodes(vec![NodeId(1)])),
        ];
        insta::assert_snapshot!(played(&rounds), @r"
        2 partition n1 | n2 n3
        5 kill n3
        6 heal the network
        15 restart n3
        20 pause n1 n2
        21 resume n1 n2
        30 kill n2
        31 restart n2
        ");
    }

    #[test]
    fn a_random_target_is_never_empty() {
        for family in ["kill", "pause", "disk:lose"] {
            for (nodes, seed) in (1..=2).flat_map(|nodes| (0..50).map(move |seed| (nodes, seed))) {
                let rounds = [round(0, family, 1, Target::Drawn)];
                let mut nemesis = Nemesis::scheduled(&rounds, &everything(), seed).unwrap();
                let next = nemesis.poll(&context(nodes));
                assert!(
                    matches!(next, NextFault::Inject(_)),
                    "{family}, {nodes} nodes, seed {seed}"
                );
            }
        }
    }

    #[test]
    fn a_runtime_must_have_the_faults() {
        let rounds = [round(1, "disk", 1, Target::Drawn)];
        let missing = Nemesis::scheduled(&rounds, &BTreeSet::new(), 0).unwrap_err();
        assert_eq!(missing.family, "disk");
    }
}
