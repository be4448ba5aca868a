//! What a family of faults is: variants, each of which plans one round.

use std::collections::BTreeSet;

use tribunal_core::draw::Draw;
use tribunal_histories::NodeId;

use super::context::NemesisContext;
use super::fault::{Capability, Fault, ServerFault};
use super::members::{Members, WithoutSpares};
use super::own_fault::OwnFault;

/// A family of similar faults.
#[derive(Clone, Copy, Debug)]
pub struct Family {
    /// Its name on the command line.
    pub name: &'static str,
    /// What it does, and which bugs it finds. `tribunal list faults` prints this.
    pub about: &'static str,
    /// What a runtime must be able to do.
    pub needs: &'static [Capability],
    /// The [names](Fault::name) of its faults.
    pub strikes: &'static [&'static str],
    /// The ways to plan a round.
    pub variants: &'static [Variant],
}

/// A way to plan a round.
#[derive(Clone, Copy, Debug)]
pub struct Variant {
    /// Its name within the family.
    pub name: &'static str,
    /// What happens, for people.
    pub about: &'static str,
    pub(super) plan: PlanRound,
}

/// How a variant plans a round.
#[derive(Clone, Copy, Debug)]
pub(super) enum PlanRound {
    /// By faults that runtimes know.
    Known(fn(&mut RoundContext<'_>) -> Plan),
    /// By a fault of the user's own, at the nodes that the target picks.
    User(OwnFault, PickNodes),
    /// By changes of members.
    Members(fn(&mut RoundContext<'_>) -> Plan),
    /// By this fault at one of these nodes.
    Rolling(ServerFault, &'static [NodeId]),
}

impl Family {
    /// Returns its name without that of a selected variant.
    pub(crate) fn base_name(&self) -> &'static str {
        self.name.split_once(':').map_or(self.name, |it| it.0)
    }

    /// Says why it can hit none of so many nodes, if all its variants need a minority and there is none.
    pub(crate) fn explain_no_target(&self, nodes: usize) -> Option<String> {
        const NODES_MIN: usize = 3;

        if self.is_cut() && nodes == 1 {
            return Some(format!(
                "`{}` cut no link, because faults may hit only one node: use more nodes, or another fault",
                self.name
            ));
        }

        // `partition:majority` is named after the side that remains.
        let variant = if self.is_cut() {
            "majority"
        } else {
            "minority"
        };
        let needs_minority = matches!(self.variants, [only] if only.name == variant);
        (needs_minority && nodes < NODES_MIN).then(|| {
            format!("`{}` hit no node, because a minority of {nodes} is empty: use at least {NODES_MIN} nodes, or another fault", self.name)
        })
    }

    /// Returns whether it cuts links.
    pub(super) fn is_cut(&self) -> bool {
        self.strikes == ["partition"]
    }

    /// Returns whether some of its variants are power failures.
    pub fn has_power_failures(&self) -> bool {
        self.needs.contains(&Capability::Disk)
            && self.needs.contains(&Capability::Kill)
            && self.variants.iter().any(|variant| variant.name != "slow")
    }

    /// Returns whether it keeps nodes away from the others for a while.
    pub(super) fn takes_nodes_away(&self) -> bool {
        let away = ["partition", "pause", "full disk"];
        self.needs.contains(&Capability::Kill)
            || self.strikes.iter().any(|kind| away.contains(kind))
    }

    /// Returns whether the user's programs carry out its faults.
    pub fn is_user_defined(&self) -> bool {
        self.variants
            .iter()
            .any(|it| matches!(it.plan, PlanRound::User(..)))
    }

    /// Returns whether it is the built-in fault `membership`, or one of its variants.
    pub fn changes_members(&self) -> bool {
        self.variants
            .iter()
            .any(|it| matches!(it.plan, PlanRound::Members(_)))
    }
}

impl Variant {
    pub(super) const fn new(
        name: &'static str,
        about: &'static str,
        plan: fn(&mut RoundContext<'_>) -> Plan,
    ) -> Self {
        let plan = PlanRound::Known(plan);
        Self { name, about, plan }
    }

    /// Plans a round. Its minorities and majorities are those of the current members.
    pub(super) fn plan(&self, round: &mut RoundContext<'_>) -> Plan {
        let has_targets =
            round.is_aimed || matches!(self.plan, PlanRound::Members(_) | PlanRound::Rolling(..));
        if has_targets || round.members.spares.is_empty() {
            return self.plan_for_all(round);
        }

        let smaller = WithoutSpares::new(round.context, round.members.spares, &mut round.draw);
        let mut plan = self.plan_for_all(&mut RoundContext {
            context: &smaller.context,
            draw: round.draw.fork(0),
            ..*round
        });
        plan.iter_mut()
            .for_each(|(_, fault)| smaller.restore(fault));
        plan
    }

    fn plan_for_all(&self, round: &mut RoundContext<'_>) -> Plan {
        match self.plan {
            PlanRound::Known(plan) | PlanRound::Members(plan) => plan(round),
            PlanRound::Rolling(fault, nodes) => {
                let nodes = BTreeSet::from([*round.draw.pick(nodes)]);
                round.lasting(fault.at(nodes), Fault::ServerEnd(fault))
            }
            PlanRound::User(fault, target) => round.at_servers(ServerFault::User(fault), target),
        }
    }

    /// Makes a variant that hits certain nodes, which `name` and `about` describe.
    pub(super) const fn on(
        (name, about): (&'static str, &'static str),
        plan: fn(&mut RoundContext<'_>) -> Plan,
    ) -> Self {
        Self::new(name, about, plan)
    }
}

/// Which nodes a fault hits.
pub(super) type PickNodes = fn(&mut RoundContext<'_>) -> BTreeSet<NodeId>;

/// The faults of a round with their times, in microseconds since the round began.
pub(super) type Plan = Vec<(u64, Fault)>;

/// Delays all faults of a round.
pub(super) fn delayed(mut round: Plan, by_us: u64) -> Plan {
    for (at_us, _) in &mut round {
        *at_us += by_us;
    }
    round
}

/// The inputs for planning a round: the state of the cluster, and random numbers.
pub(super) struct RoundContext<'a> {
    pub(super) context: &'a NemesisContext,
    pub(super) draw: Draw,
    /// How long a fault lasts.
    pub(super) duration_us: u64,
    /// The largest jump of a clock, if that is not the usual one.
    pub(super) jump_max_us: Option<u64>,
    pub(super) members: Members,
    /// True if the leaders of the context are the nodes to hit.
    pub(super) is_aimed: bool,
}

impl RoundContext<'_> {
    /// Returns all nodes in a random order.
    pub(super) fn shuffled(&mut self) -> Vec<NodeId> {
        let mut nodes: Vec<NodeId> = NodeId::all(self.context.nodes).collect();
        self.draw.shuffle(&mut nodes);
        nodes
    }

    /// Draws a rate between two limits, per million.
    pub(super) fn ppm(&mut self, lowest: u32, highest: u32) -> u32 {
        lowest + self.draw.index((highest - lowest) as usize) as u32
    }

    /// Plans a fault of servers at the picked nodes, and its end.
    pub(super) fn at_servers(&mut self, fault: ServerFault, target: PickNodes) -> Plan {
        let nodes = target(self);
        self.lasting(fault.at(nodes), Fault::ServerEnd(fault))
    }

    /// Plans a fault that lasts for the duration of the round, and then its end.
    pub(super) fn lasting(&self, fault: Fault, remedy: Fault) -> Plan {
        vec![(0, fault), (self.duration_us, remedy)]
    }
}
