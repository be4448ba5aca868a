//! Turns faults of servers into families and rounds. A built-in one has a [`FaultSpec`], and a user's has only a name.
//!
//! For example, a subject file has `[faults.compact]`. Then `compact` is a family like any other, and
//! `--faults compact,partition` draws rounds of both.

use std::collections::BTreeSet;

use tribunal_histories::NodeId;

use super::disk::POWER_FAILURE;
use super::kill::RESTART;
use super::{DELAY_CAUSE, Package};
use crate::plan::nemesis::actions::{Action, Actions, FAMILY_WEIGHT};
use crate::plan::nemesis::context::NemesisContext;
use crate::plan::nemesis::family::{Family, FamilyKind, Plan, PlanRound, RoundContext, Variant};
use crate::plan::nemesis::fault::{Capability, Fault, ServerFault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::group::Kind;
use crate::plan::nemesis::own_fault::OwnFault;
use crate::plan::nemesis::pick::{one, primaries, some};
use crate::plan::nemesis::shape::Shape;
use crate::plan::nemesis::spec::{FaultSpec, Rounds, ServerFaults};
use crate::plan::nemesis::targets::Targets;

/// The [cause](FaultKind::cause) of graceful stops, which kept failures treat like restarts.
pub const STOP: &str = "stop";

/// The names of built-in events and causes that a subject file may also give to its own faults.
const BUILT_IN_ENDS: [&str; 3] = ["heal", RESTART, "resume"];
const BUILT_IN_CAUSES: [&str; 3] = [DELAY_CAUSE, POWER_FAILURE, RESTART];

impl ServerFaults {
    /// Returns the family that begins with this fault. A rolling one hits these `nodes`.
    pub fn family(self, first: &'static FaultSpec, nodes: &[NodeId]) -> &'static Family {
        assert_eq!(first.name, first.family_name());

        let faults = self.iter().filter(|it| it.family_name() == first.name);
        let variants = faults.flat_map(|it| variants(it, nodes)).collect();
        let kind = FamilyKind::Server(first);
        family(kind, first.name, first.about, first.needs, variants)
    }

    /// Returns the family of a user's fault.
    pub fn user_family(self, name: &str, targets: &[Targets]) -> &'static Family {
        let own = match self.of_event(name) {
            Some(_) => OwnFault::shadowing(name),
            None => OwnFault::named(name),
        };
        let variants = targets.iter().map(|it| at(ServerFault::User(own), *it));
        family(FamilyKind::User(own), own.name, "", &[], variants.collect())
    }
}

/// Makes a family. An audit has a few, and its runs refer to them until the process ends.
fn family(
    kind: FamilyKind,
    name: &'static str,
    about: &'static str,
    needs: &[Capability],
    variants: Vec<Variant>,
) -> &'static Family {
    let faults = variants.iter().filter_map(Variant::server_fault);
    let mut strikes = Vec::from_iter(faults.map(ServerFault::name));
    strikes.dedup();

    Box::leak(Box::new(Family {
        kind,
        name,
        about,
        needs: [needs, &[Capability::Own]].concat().leak(),
        strikes: strikes.leak(),
        variants: variants.leak(),
    }))
}

fn variants(spec: &'static FaultSpec, nodes: &[NodeId]) -> Vec<Variant> {
    let fault = spec.fault();
    match spec.rounds {
        Rounds::At(targets) => targets.iter().map(|it| at(fault, *it)).collect(),
        Rounds::Variant(name) => {
            let plan = PlanRound::Server(fault, one_or_minority);
            vec![Variant::of(name, "one node or a minority", plan)]
        }
        Rounds::Rolling => {
            assert!(!nodes.is_empty(), "`{}` has no nodes", spec.name);
            let plan = PlanRound::Rolling(fault, nodes.to_vec().leak());
            vec![Variant::of("rolling", "one node at a time", plan)]
        }
    }
}

fn at(fault: ServerFault, targets: Targets) -> Variant {
    let plan = PlanRound::Server(fault, targets.picker());
    Variant::of(targets.name(), targets.about(), plan).hitting(targets)
}

fn one_or_minority(round: &mut RoundContext<'_>) -> BTreeSet<NodeId> {
    let count = 1 + round.draw.index(round.context.nodes.saturating_sub(1) / 2);
    some(round, count)
}

/// Plans a fault and its end. One without an end is repeated instead, when the nodes may still be catching up.
pub(in crate::plan::nemesis) fn round_at(
    round: &RoundContext<'_>,
    fault: ServerFault,
    nodes: BTreeSet<NodeId>,
) -> Plan {
    let fault = fault.at(nodes);
    let last = fault.end().unwrap_or_else(|| fault.clone());

    let mut plan = round.lasting(fault, last);
    plan.dedup();
    plan
}

/// Isolates a node, and resets its connections at the end. A reset alone loses only the few bytes in flight.
pub(in crate::plan::nemesis) fn reset_before_heal(
    round: &mut RoundContext<'_>,
    reset: ServerFault,
) -> Plan {
    let target = *round.draw.pick(&[one, primaries]);
    let nodes = target(round);
    let grudge = Shape::One.cut(nodes.iter().copied().collect(), round.context.nodes);

    let mut plan = round.lasting(Fault::Partition(grudge), reset.at(nodes));
    plan.push((round.duration_us, Fault::Heal));
    plan
}

impl Package for &'static FaultSpec {
    fn kind(&self, _: &Fault) -> FaultKind {
        FaultKind {
            name: self.event_name(),
            end: (!self.is_momentary).then(|| OwnFault::named(self.event_name()).over),
            includes: self.includes,
            outage: self.outage,
            takes_nodes_down: self.takes_nodes_down,
            destroys_data: self.destroys_data,
            needs_recovery: true,
            evidence: self.evidence,
            ..FaultKind::named(self.name)
        }
    }

    fn weaker(&self, fault: &Fault) -> Option<Fault> {
        let weaker = self.weaker?.fault();
        Some(match fault.nodes() {
            Some(nodes) => weaker.at(nodes.clone()),
            None => Fault::ServerEnd(weaker),
        })
    }

    /// A paused node has connections too, and a dead one may have left bytes in a partition.
    fn restrict(&self, fault: &mut Fault, context: &NemesisContext) {
        if let Some(nodes) = fault.nodes_mut() {
            nodes.retain(|node| self.resets_connections || context.is_running(*node));
        }
    }

    fn add_actions(&self, actions: &mut Actions<'_>) {
        if matches!(self.rounds, Rounds::Rolling) {
            return;
        }

        let is_whole = actions.family.is_whole();
        if is_whole && !self.shapes.is_empty() {
            actions.add_shapes(self.group, Action::Aimed, self.shapes);
        } else {
            actions.add_variants(self.group);
        }

        if self.resets_connections && is_whole && actions.may_partition {
            let about = "an isolated node loses all held bytes";
            let variant = Variant::of("before-heal", about, PlanRound::BeforeHeal(self.fault()));
            actions.add(Kind::Partition, Action::Variant(variant), FAMILY_WEIGHT);
        }
    }
}

impl Package for OwnFault {
    fn kind(&self, _: &Fault) -> FaultKind {
        let unless_taken = |taken: [&str; 3]| {
            if taken.contains(&self.name) {
                self.qualified
            } else {
                self.name
            }
        };
        FaultKind {
            name: unless_taken(BUILT_IN_ENDS),
            cause: unless_taken(BUILT_IN_CAUSES),
            end: Some(self.over),
            needs_recovery: true,
            ..FaultKind::named(self.name)
        }
    }

    fn add_actions(&self, actions: &mut Actions<'_>) {
        actions.add_variants(Kind::Operator);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::nemesis::tests::context;
    use crate::plan::nemesis::{NextFault, Pace, Selection};

    #[test]
    fn a_fault_of_a_file_is_drawn_like_ours() {
        let built_in = ServerFaults::default();
        let selection = Selection::Families(vec![built_in.user_family("compact", &[Targets::One])]);
        let powers = BTreeSet::from([Capability::Own]);
        let mut nemesis = selection.nemesis(&powers, Pace::default(), 3).unwrap();

        let mut context = context(3);
        let mut faults = Vec::new();
        while faults.len() < 4 {
            match nemesis.poll(&context) {
                NextFault::Inject(fault) => faults.push(fault),
                NextFault::Wait(until_us) => context.time_us = until_us.expect("there is more"),
            }
        }

        for pair in faults.chunks(2) {
            assert!(pair[1].ends(&pair[0]) && pair[1].is_end(), "{pair:?}");
            let mut copy = serde_json::from_str(&serde_json::to_string(&pair[0]).unwrap()).unwrap();
            built_in.resolve(&mut copy);
            assert_eq!(copy, pair[0]);
        }
    }
}
