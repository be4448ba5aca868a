//! Faults that hit a node of a guided simulation right after a certain [kind of step](StepClass).

use std::collections::BTreeSet;

use tribunal_core::draw::{Domain, Draw};
use tribunal_histories::NodeId;

use super::victim::{PlanFault, QUICK_RESTART_US, Victim};
use crate::plan::nemesis::context::NemesisContext;
use crate::plan::nemesis::family::FamilyKind::{self, Clock, Disk, Kill, Partition, Pause, Wipe};
use crate::plan::nemesis::family::{Plan, delayed};
use crate::plan::nemesis::fault::{DiskLoss, Fault};
use crate::plan::recipe::{Part, Recipe};
use crate::plan::stream::Stream;

/// The chance that a step which was aimed at triggers a fault, unless that would be the first.
const REPEAT_PPM: u32 = 500_000;

/// The classification of one step.
#[derive(Clone, Copy, Debug)]
pub struct StepClass {
    /// Equal for steps of the same kind.
    pub(crate) kind: u64,
    /// True if the node's role, term or last term has changed, or if this kind has not followed the node's previous
    /// one before in this run. Most heartbeats and most writes are not notable.
    pub is_notable: bool,
}

/// A fault that a step can trigger, after the families that must all be selected for it.
type StepFault = (&'static [FamilyKind], PlanFault);

const LOSSES: [DiskLoss; 4] = [
    DiskLoss::All,
    DiskLoss::Suffix,
    DiskLoss::Torn,
    DiskLoss::Reorder,
];

/// This fault and the next one find the most bugs, so [`FAULTS`] has each twice.
const ISOLATE_LEADER: StepFault = (&[Partition], |at| at.isolate_leader());

/// Cuts off the leader, and lets another node replace it at once.
const DEPOSE_LEADER: StepFault = (&[Partition, Clock], |at| {
    let mut plan = at.isolate_leader();
    plan.insert(1, (0, at.election()));
    plan
});

/// Stalls a disk until several writes wait, and then loses any of them. A later write may survive without the one that
/// it depends on.
const LOSE_OUT_OF_ORDER: StepFault = (&[Disk], |at| {
    let crash = crash([at.node], DiskLoss::Reorder, QUICK_RESTART_US);
    [at.slow_disk(at.duration_us), delayed(crash, at.duration_us)].concat()
});

/// Stalls a disk while two other nodes begin elections. The node must act by promises that are not on its disk yet.
const STALL_ACROSS_ELECTIONS: StepFault = (&[Disk, Clock], |at| {
    let (nodes, delay_us) = (BTreeSet::from([at.node]), 2 * at.duration_us);
    vec![
        (0, Fault::DiskSlow { nodes, delay_us }),
        (0, at.election()),
        (at.duration_us / 2, at.election()),
        (at.duration_us, at.election()),
        (delay_us, Fault::DiskFast),
    ]
});

const FAULTS: &[StepFault] = &[
    LOSE_OUT_OF_ORDER,
    STALL_ACROSS_ELECTIONS,
    (&[Kill], |at| {
        crash([at.node], DiskLoss::Nothing, QUICK_RESTART_US)
    }),
    (&[Disk], |at| crash([at.node], at.loss(), QUICK_RESTART_US)),
    (&[Disk], |at| crash([at.node], at.loss(), at.duration_us)),
    (&[Disk], |at| {
        crash(NodeId::all(at.context.nodes), at.loss(), QUICK_RESTART_US)
    }),
    (&[Wipe], |at| {
        crash([at.node], DiskLoss::Disk, QUICK_RESTART_US)
    }),
    (&[Partition], |at| at.isolate()),
    (&[Partition], |at| at.isolate_with_peer()),
    (&[Partition], |at| at.block_outgoing()),
    ISOLATE_LEADER,
    ISOLATE_LEADER,
    DEPOSE_LEADER,
    DEPOSE_LEADER,
    (&[Kill], |at| {
        crash([at.leader()], DiskLoss::Nothing, at.duration_us)
    }),
    (&[Pause], |at| at.pause()),
    (&[Clock], |at| vec![(0, at.election())]),
    (&[Disk], |at| at.slow_disk(100_000)),
];

fn crash(nodes: impl IntoIterator<Item = NodeId>, loss: DiskLoss, down_us: u64) -> Plan {
    let nodes: BTreeSet<_> = nodes.into_iter().collect();
    let restart = Fault::Restart {
        nodes: nodes.clone(),
    };
    // A kill may wait for the node's next step. Then the first restart comes too early.
    let again = (down_us + 50_000, restart.clone());
    vec![(0, Fault::Kill { nodes, loss }), (down_us, restart), again]
}

/// Decides which steps trigger faults, and which faults.
#[derive(Clone, Debug)]
pub struct StepTriggers {
    recipe: Recipe,
    /// The faults of this run.
    faults: Vec<StepFault>,
    /// The chance per million that a node is also hit after a notable step that was not aimed at.
    unaimed_ppm: u32,
    /// The number of steps that could have triggered a fault.
    count: u64,
    /// The end of the last fault. Until then, there is no other.
    busy_until_us: u64,
}

impl StepTriggers {
    /// Returns the triggers of a recipe, or `None` if no fault has only families that may be used.
    pub fn new(recipe: Recipe, may_use: impl Fn(FamilyKind) -> bool) -> Option<Self> {
        let mut faults: Vec<StepFault> = FAULTS.to_vec();
        faults.retain(|(families, _)| families.iter().all(|family| may_use(*family)));

        let mut rng = Stream::STEP_TRIGGERS.of(recipe.part(Part::Strikes));
        rng.shuffle(&mut faults);
        faults.truncate(*rng.pick(&[2, 2, 4, FAULTS.len()]));
        (!faults.is_empty()).then_some(Self {
            recipe,
            faults,
            unaimed_ppm: *rng.pick(&[30_000, 100_000, 300_000]),
            count: 0,
            busy_until_us: 0,
        })
    }

    /// Returns whether a step triggers a fault.
    pub(crate) fn is_due(&mut self, step: StepClass, now_us: u64) -> bool {
        if now_us < self.busy_until_us {
            return false;
        }

        let mut unaimed = Draw::keyed(self.recipe.0, Domain::Nemesis, 1, now_us);
        if step.is_notable && unaimed.chance(self.unaimed_ppm) {
            self.count += 1;
            return true;
        }

        let is_aim = |part| self.recipe.with(part, step.kind) == self.recipe;
        if !(is_aim(Part::Aim) || is_aim(Part::SecondAim)) {
            return false;
        }
        self.count += 1;
        self.count == 1 || self.rng().chance(REPEAT_PPM)
    }

    /// Plans the faults that hit a node, with their times since the start of the run.
    pub(crate) fn plan(&mut self, node: NodeId, context: &NemesisContext) -> Plan {
        let mut rng = self.rng().fork(0);
        let (_, plan_fault) = *rng.pick(&self.faults);
        // A partition drops the messages that the node has just sent, unless it comes a little later.
        let begin_us = context.time_us + rng.pick(&[0, 0, 1_000, 10_000]);
        let duration_us = rng.between(20_000, 500_000);

        let plan = plan_fault(&mut Victim {
            node,

            context,
            losses: &LOSSES,
            duration_us,
            rng: &mut rng,
        });
        let plan = delayed(plan, begin_us);
        self.busy_until_us = plan
            .last()
            .map_or(0, |(at_us, _)| *at_us)
            .max(begin_us + 20_000);
        plan
    }

    fn rng(&self) -> Draw {
        Draw::keyed(self.recipe.0, Domain::Nemesis, 0, self.count)
    }
}
