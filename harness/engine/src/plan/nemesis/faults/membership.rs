//! Changes of members. A change has no end, but a later one may undo it.
//!
//! For example, n1 to n3 are members and n4 is a spare. A round of `replace` is `add member n4`, and a second later
//! `remove member n2`. These are only requests: the runtime finds out whether they take effect.

use tribunal_core::draw::Draw;
use tribunal_histories::NodeSet;

use super::Package;
use crate::plan::nemesis::actions::{Action, Actions, FAMILY_WEIGHT};
use crate::plan::nemesis::context::NemesisContext;
use crate::plan::nemesis::effect::Effect;
use crate::plan::nemesis::family::{Family, FamilyKind, Plan, PlanRound, RoundContext, Variant};
use crate::plan::nemesis::fault::{Capability, Fault, MemberChange, ServerFault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::group::Kind;
use crate::plan::nemesis::targets::Targets;

pub const MEMBERSHIP: &str = "membership";

pub static MEMBERSHIP_FAMILY: Family = Family {
    kind: FamilyKind::Membership,
    name: MEMBERSHIP,
    about: "Adds, removes and replaces members as [membership] describes, while other faults go on. Finds overlapping \
            changes, forgotten configurations, and removed leaders that keep answering. Only for servers.",
    needs: &[Capability::Own],
    strikes: &[
        MemberChange::Add.kind(),
        MemberChange::AddEmpty.kind(),
        MemberChange::Remove.kind(),
    ],
    variants: &[
        variant("remove", "a member leaves for a while", |round| {
            let nodes = pick(round, round.members.current, 1);
            exchange(nodes, nodes, round.duration_us, &mut round.draw)
        }),
        variant("add", "a spare joins for a while", |round| {
            let nodes = pick(round, round.members.spares, 1);
            add_first(round, nodes, nodes)
        }),
        variant("replace", "a spare joins, and a member leaves", |round| {
            let leaving = pick(round, round.members.current, 1);
            let joining = some(round.members.spares, leaving.len(), &mut round.draw);
            if joining.is_empty() {
                exchange(leaving, leaving, round.duration_us, &mut round.draw)
            } else {
                add_first(round, joining, leaving)
            }
        }),
        variant(
            Targets::Leaders.name(),
            "the leader leaves, and it or a spare joins",
            |round| {
                let leaders = NodeSet::from_iter(round.context.leaders.iter().copied());
                let mut leaving = leaders.and(round.members.current);
                if leaving.is_empty() {
                    leaving = some(round.members.current, 1, &mut round.draw);
                }
                let joining = some(
                    round.members.spares.or(leaving),
                    leaving.len(),
                    &mut round.draw,
                );
                exchange(leaving, joining, round.duration_us, &mut round.draw)
            },
        )
        .hitting(Targets::Leaders),
        variant("several", "several members leave at once", |round| {
            let count = 2 + round
                .draw
                .index(round.members.current.len().saturating_sub(2));
            let nodes = pick(round, round.members.current, count);
            exchange(nodes, nodes, round.duration_us, &mut round.draw)
        }),
    ],
};

const fn variant(
    name: &'static str,
    about: &'static str,
    plan: fn(&mut RoundContext<'_>) -> Plan,
) -> Variant {
    Variant::of(name, about, PlanRound::Members(plan))
}

/// Returns the nodes at which a round is aimed, or else some of the candidates.
fn pick(round: &mut RoundContext<'_>, candidates: NodeSet, count: usize) -> NodeSet {
    if round.is_aimed {
        round.context.leaders.iter().copied().collect()
    } else {
        some(candidates, count, &mut round.draw)
    }
}

fn some(candidates: NodeSet, count: usize, draw: &mut Draw) -> NodeSet {
    let mut nodes = Vec::from_iter(candidates.iter());
    draw.shuffle(&mut nodes);
    nodes.into_iter().take(count).collect()
}

impl MemberChange {
    pub(in crate::plan::nemesis) const ALL: [Self; 3] = [Self::Add, Self::AddEmpty, Self::Remove];

    /// Returns the kind of its events in a history. No subject file can define a fault with such a name.
    pub const fn kind(self) -> &'static str {
        match self {
            Self::Add => "add member",
            Self::AddEmpty => "add empty member",
            Self::Remove => "remove member",
        }
    }

    pub fn is_addition(self) -> bool {
        self != Self::Remove
    }

    /// Returns the fault that makes this change at some nodes.
    pub fn at(self, nodes: NodeSet) -> Fault {
        ServerFault::Members(self).at(nodes.iter().collect())
    }
}

fn addition(nodes: NodeSet, draw: &mut Draw) -> Fault {
    draw.pick(&[MemberChange::Add, MemberChange::AddEmpty])
        .at(nodes)
}

/// Removes some nodes, and later adds the same or others.
fn exchange(leaving: NodeSet, joining: NodeSet, duration_us: u64, draw: &mut Draw) -> Plan {
    vec![
        (0, MemberChange::Remove.at(leaving)),
        (duration_us, addition(joining, draw)),
    ]
}

fn add_first(round: &mut RoundContext<'_>, joining: NodeSet, leaving: NodeSet) -> Plan {
    let first = addition(joining, &mut round.draw);
    round.lasting(first, MemberChange::Remove.at(leaving))
}

/// Removes members for a while.
pub(in crate::plan::nemesis) fn evict(nodes: NodeSet, duration_us: u64, draw: &mut Draw) -> Plan {
    exchange(nodes, nodes, duration_us, draw)
}

impl Package for MemberChange {
    fn kind(&self, _: &Fault) -> FaultKind {
        let effect = if self.is_addition() {
            Effect::MembersAdded
        } else {
            Effect::MembersRemoved
        };
        FaultKind {
            family: MEMBERSHIP,
            needs_recovery: true,
            evidence: Some(effect),
            ..FaultKind::named(Self::kind(*self))
        }
    }

    /// A node can join or leave while it is down.
    fn restrict(&self, _: &mut Fault, _: &NemesisContext) {}

    fn add_actions(&self, actions: &mut Actions<'_>) {
        actions.add_variants(Kind::Operator);
        if actions.family.is_whole() {
            actions.add(Kind::Operator, Action::Evict, FAMILY_WEIGHT);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use tribunal_histories::NodeId;

    use super::*;
    use crate::plan::nemesis::tests::context;
    use crate::plan::nemesis::{Members, Selection};
    use crate::plan::stream::Stream;

    /// Returns the distinct rounds of a variant after n2 has been replaced by n4, which leads.
    fn rounds(variant: &Variant, steps: usize) -> Vec<String> {
        let mut context = context(4);
        context.leaders = vec![NodeId(3)];
        let spares = NodeSet::of(NodeId(1));
        let members = Members {
            current: NodeSet::all(4).without(spares),
            spares,
            is_changing: false,
        };

        let rounds = (0..100).map(|seed| {
            let plan = variant.plan(&mut RoundContext {
                context: &context,
                draw: Stream::FAMILIES.of(seed),
                duration_us: 1_000,
                jump_max_us: None,
                members,
                is_aimed: false,
            });
            let steps = plan.iter().take(steps).map(|it| it.1.to_string());
            Vec::from_iter(steps).join(", ").replace("empty ", "")
        });
        BTreeSet::from_iter(rounds).into_iter().collect()
    }

    #[test]
    fn the_leader_returns_or_is_replaced() {
        let variant = MEMBERSHIP_FAMILY
            .variants
            .iter()
            .find(|it| it.is_for_leaders());
        assert_eq!(
            rounds(variant.unwrap(), 2),
            [
                "remove member n4, add member n2",
                "remove member n4, add member n4"
            ]
        );
    }

    #[test]
    fn other_faults_count_only_members() {
        let first = |name: &str| {
            rounds(
                &name.parse::<Selection>().unwrap().families()[0].variants[0],
                1,
            )
        };

        assert_eq!(
            first("partition:primaries"),
            ["partition n1 n2 n3 | n4", "partition n1 n3 | n2 n4"]
        );
        let majorities = BTreeSet::from_iter(
            first("kill:majority")
                .iter()
                .map(|it| it.replace(" n2", "")),
        );
        assert!(
            majorities
                .iter()
                .eq(["kill n1 n3", "kill n1 n4", "kill n3 n4"])
        );
    }
}
