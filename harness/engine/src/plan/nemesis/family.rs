//! What a family of faults is: variants, each of which plans one round.

use std::collections::BTreeSet;

use tribunal_core::draw::Draw;
use tribunal_histories::NodeId;

use super::context::NemesisContext;
use super::fault::{Capability, DiskLoss, Fault, ServerFault};
use super::members::Members;
use super::own_fault::OwnFault;
use super::spec::FaultSpec;
use super::targets::Targets;

/// A family of similar faults.
#[derive(Clone, Copy, Debug)]
pub struct Family {
    pub kind: FamilyKind,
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

/// The identity of a family, which its single variants share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FamilyKind {
    Clock,
    Disk,
    FullDisk,
    Kill,
    Late,
    Packet,
    Partition,
    Pause,
    Wipe,
    Membership,
    /// A built-in family of servers, with its first fault.
    Server(&'static FaultSpec),
    User(OwnFault),
}

/// A way to plan a round.
#[derive(Clone, Copy, Debug)]
pub struct Variant {
    /// Its name within the family.
    pub name: &'static str,
    /// What happens, for people.
    pub about: &'static str,
    /// The nodes that it hits or cuts off, if they are one of the usual sets.
    pub targets: Option<Targets>,
    pub(super) plan: PlanRound,
}

/// How a variant plans a round.
#[derive(Clone, Copy, Debug)]
pub(super) enum PlanRound {
    /// By faults that runtimes know.
    Known(fn(&mut RoundContext<'_>) -> Plan),
    /// By a power failure with this loss.
    PowerFailure(DiskLoss),
    /// By a fault of servers at the picked nodes.
    Server(ServerFault, PickNodes),
    /// By a partition at whose end this fault resets the connections.
    BeforeHeal(ServerFault),
    /// By changes of members.
    Members(fn(&mut RoundContext<'_>) -> Plan),
    /// By this fault at one of these nodes.
    Rolling(ServerFault, &'static [NodeId]),
}

impl Family {
    /// Returns its name without that of a selected variant.
    pub fn base_name(&self) -> &'static str {
        self.name.split_once(':').map_or(self.name, |it| it.0)
    }

    /// Returns false for a single variant, such as `kill:one`.
    pub fn is_whole(&self) -> bool {
        !self.name.contains(':')
    }

    /// Returns `one` for `kill:one`, and `None` for a whole family.
    pub fn selected_variant(&self) -> Option<&'static Variant> {
        self.variants.first().filter(|_| !self.is_whole())
    }

    /// Returns the targets of a single variant.
    pub fn selected_targets(&self) -> Option<Targets> {
        self.selected_variant()?.targets
    }

    /// Returns each variant as a family of its own.
    pub fn single_variants(&'static self) -> impl Iterator<Item = &'static Self> {
        self.variants.iter().map(|variant| {
            let strikes = variant.server_fault().map(|it| &*vec![it.name()].leak());
            &*Box::leak(Box::new(Self {
                name: format!("{}:{}", self.name, variant.name).leak(),
                strikes: strikes.unwrap_or(self.strikes),
                variants: std::slice::from_ref(variant),
                ..*self
            }))
        })
    }

    /// Returns the description of a built-in family of servers.
    pub fn spec(&self) -> Option<&'static FaultSpec> {
        match self.kind {
            FamilyKind::Server(spec) => Some(spec),
            _ => None,
        }
    }

    /// Says why it can hit none of so many nodes, if all its variants need a minority and there is none.
    pub fn explain_no_target(&self, nodes: usize) -> Option<String> {
        const NODES_MIN: usize = 3;

        if self.is_cut() && nodes == 1 {
            return Some(format!(
                "`{}` cut no link, because faults may hit only one node: use more nodes, or another fault",
                self.name
            ));
        }

        let needs_minority =
            matches!(self.variants, [only] if only.targets == Some(Targets::Minority));
        (needs_minority && nodes < NODES_MIN).then(|| {
            format!("`{}` hit no node, because a minority of {nodes} is empty: use at least {NODES_MIN} nodes, or another fault", self.name)
        })
    }

    /// Returns whether it cuts links.
    pub(super) fn is_cut(&self) -> bool {
        self.kind == FamilyKind::Partition
    }

    /// Returns whether some of its variants are power failures.
    pub fn has_power_failures(&self) -> bool {
        self.variants.iter().any(|it| it.loss().is_some())
    }

    /// Returns whether it keeps nodes away from the others for a while.
    pub(super) fn takes_nodes_away(&self) -> bool {
        use FamilyKind::{FullDisk, Partition, Pause};

        self.needs.contains(&Capability::Kill) || matches!(self.kind, Partition | Pause | FullDisk)
    }

    /// Returns whether the user's programs carry out its faults.
    pub fn is_user_defined(&self) -> bool {
        matches!(self.kind, FamilyKind::User(_))
    }

    /// Returns whether it is the built-in fault `membership`, or one of its variants.
    pub fn changes_members(&self) -> bool {
        self.kind == FamilyKind::Membership
    }
}

impl Variant {
    pub(super) const fn of(name: &'static str, about: &'static str, plan: PlanRound) -> Self {
        Self {
            name,
            about,
            targets: None,
            plan,
        }
    }

    pub(super) const fn new(
        name: &'static str,
        about: &'static str,
        plan: fn(&mut RoundContext<'_>) -> Plan,
    ) -> Self {
        Self::of(name, about, PlanRound::Known(plan))
    }

    /// Makes a variant that is named after its targets.
    pub(super) const fn on(targets: Targets, plan: fn(&mut RoundContext<'_>) -> Plan) -> Self {
        Self::new(targets.name(), targets.about(), plan).hitting(targets)
    }

    pub(super) const fn hitting(mut self, targets: Targets) -> Self {
        self.targets = Some(targets);
        self
    }

    pub(super) fn is_for_leaders(&self) -> bool {
        self.targets == Some(Targets::Leaders)
    }

    /// Returns what the disks lose, if its rounds are power failures.
    pub(super) fn loss(&self) -> Option<DiskLoss> {
        match self.plan {
            PlanRound::PowerFailure(loss) => Some(loss),
            _ => None,
        }
    }

    /// Returns the fault of servers that its rounds inject.
    pub(super) fn server_fault(&self) -> Option<ServerFault> {
        match self.plan {
            PlanRound::Server(fault, _)
            | PlanRound::BeforeHeal(fault)
            | PlanRound::Rolling(fault, _) => Some(fault),
            PlanRound::Known(_) | PlanRound::PowerFailure(_) | PlanRound::Members(_) => None,
        }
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

    /// Plans a fault that lasts for the duration of the round, and then its end.
    pub(super) fn lasting(&self, fault: Fault, remedy: Fault) -> Plan {
        vec![(0, fault), (self.duration_us, remedy)]
    }
}
