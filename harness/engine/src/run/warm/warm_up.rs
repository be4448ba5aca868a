//! The stages of a warm-up. It uses only faults that the test allows, and each stage has a time limit.

use std::collections::{BTreeSet, VecDeque};

use tribunal_histories::{NodeId, NodeSet};

use super::load::Load;
use super::rare_work::{RareWork, SAMPLE_EVERY};
use super::{FAILOVER_MIN_US, FIRST_SERVICE_MAX_US, Sensors, WarmOptions, affordable_us};
use crate::plan::ablation::Technique;
use crate::plan::nemesis::FamilyKind::{Kill, Partition, Pause};
use crate::plan::nemesis::{
    DiskLoss, FamilyKind, Fault, Grudge, MemberChange, Members, Nemesis, NemesisContext, Topology,
};
use crate::run::feedback::Profile;

/// The factor by which the rate of operations is raised to fill the cluster.
const FILL_SPEED_UP: u64 = 20;

/// The longest time for filling it, and for any other stage.
const FILL_MAX_US: u64 = 20_000_000;
const STAGE_MAX_US: u64 = 5_000_000;

/// The most nodes that are suspected to lead, if the leader is unknown.
const SUSPECTS_MAX: usize = 5;

/// The number of times that a known leader is taken away. Election timeouts are random, and the longest counts.
const FAILOVER_SAMPLES: usize = 2;

/// The updates that are left until the next rare work when the warm-up ends.
const UPDATES_LEFT: u64 = 3 * SAMPLE_EVERY;

/// The time for which the cost of waiting is measured.
const IDLE_US: u64 = 500_000;

/// The time from the end of a warm-up to the next full minute, if it waits for that.
const BEFORE_MINUTE_US: u64 = 1_500_000;
const MINUTE_US: u64 = 60_000_000;

/// The delay of a fault. With it, the runtime waits for a whole microsecond, as it does when it follows a script.
const DELAY_US: u64 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Waits until clients succeed at all nodes at which they did before.
    Serve,
    /// Takes the leader away, or else this node, until an update succeeds elsewhere.
    FailOver(NodeId),
    /// Restarts a node, and waits until it serves.
    Recover,
    /// Removes a follower, or adds a spare, so that later snapshots have other members than the first.
    Change(MemberChange),
    /// Makes no operations, and counts the waits of the nodes.
    Idle,
    Fill,
    /// Goes on filling while a follower is away.
    Lag,
    /// Goes on until shortly before the next rare work.
    Approach,
    /// Waits until shortly before a full minute, at which scheduled jobs run.
    AwaitMinute,
}

pub(super) struct WarmUp {
    options: WarmOptions,
    stages: VecDeque<Stage>,
    current: Option<Current>,
    rare_work: RareWork,
    pub(super) profile: Profile,
    /// The event that brings the lagging follower back.
    pub(super) end_of_lag: Option<Fault>,
}

/// A stage that has begun.
struct Current {
    stage: Stage,
    began_us: u64,
    deadline_us: u64,
    /// The node that is away, and the event that brings it back.
    victim: NodeId,
    remedy: Option<Fault>,
    /// The number of successful updates at which it ends.
    updates: u64,
    /// The waits of the nodes before it.
    waits: u64,
}

impl WarmUp {
    pub(super) fn new(options: WarmOptions) -> Self {
        let nodes = options.faults.nodes;
        let suspects = NodeId::all(nodes.min(SUSPECTS_MAX)).filter(|_| nodes > 1);

        let mut stages = VecDeque::from([Stage::Serve]);
        stages.extend(suspects.flat_map(|node| [Stage::FailOver(node), Stage::Serve]));
        stages.extend([Stage::Recover, Stage::Serve]);
        if options.faults.has(FamilyKind::Membership) {
            let changes = [MemberChange::Remove, MemberChange::Add];
            stages.extend(changes.map(Stage::Change).into_iter().chain([Stage::Serve]));
        }
        stages.extend([
            Stage::Idle,
            Stage::Fill,
            Stage::Lag,
            Stage::Approach,
            Stage::AwaitMinute,
        ]);
        if options.clients.is_empty() {
            // The first wait lets the nodes finish their start.
            stages = [Stage::Idle, Stage::Idle, Stage::AwaitMinute].into();
        }

        Self {
            stages,
            current: None,
            rare_work: RareWork::default(),
            profile: Profile {
                start_us: options.start_us,
                ..Profile::default()
            },
            end_of_lag: None,
            options,
        }
    }

    /// Moves on as far as possible. Returns the measurements after the last stage.
    pub(super) fn poll(
        &mut self,
        load: &mut Load,
        nemesis: &mut Nemesis,
        context: &NemesisContext,
        sensors: &dyn Sensors,
    ) -> Option<Profile> {
        // Half of a finite workload is left for the faults.
        let is_exhausted = load.begun >= self.options.operations_max as u64 / 2;
        if let Some(mut current) = self.current.take() {
            if current.stage == Stage::Serve
                && load.updates == 0
                && context.time_us < FIRST_SERVICE_MAX_US
                && self.options.faults.topology == Topology::Replicas
            {
                current.deadline_us = context.time_us + STAGE_MAX_US;
            }
            if current.updates > 0 && load.updates >= self.rare_work.sampled + SAMPLE_EVERY {
                self.rare_work.sample(load.updates, &sensors.file_changes());
            }
            let is_late = is_exhausted || context.time_us >= current.deadline_us;
            if !self.measure(&current, load, nemesis.members, context) && !is_late {
                self.current = Some(current);
                return None;
            }
            if matches!(current.stage, Stage::Idle | Stage::AwaitMinute) {
                let idle_us = context
                    .time_us
                    .saturating_sub(current.began_us)
                    .max(IDLE_US);
                self.profile.idle_waits_per_s =
                    sensors.waits().saturating_sub(current.waits) * 1_000_000 / idle_us;
            }
            nemesis.schedule(Vec::from_iter(
                current.remedy.map(|it| (context.time_us + DELAY_US, it)),
            ));
        }

        while let Some(stage) = self.stages.pop_front().filter(|_| !is_exhausted) {
            self.current = self.begin(stage, load, nemesis, context, sensors);
            if self.current.is_some() {
                return None;
            }
        }

        load.rest_all();
        self.profile.rare_work_every = self.rare_work.period();
        self.profile.changes_files_often = self.rare_work.is_frequent();
        self.profile.updates = load.updates;
        self.profile.operations = load.begun;
        Some(self.profile)
    }

    /// Begins a stage, unless it does not apply to this test.
    fn begin(
        &mut self,
        stage: Stage,
        load: &mut Load,
        nemesis: &mut Nemesis,
        context: &NemesisContext,
        sensors: &dyn Sensors,
    ) -> Option<Current> {
        let (faults, depth) = (&self.options.faults, self.options.depth);
        let (began_us, gap_us) = (context.time_us + DELAY_US, faults.operation_us);
        let (mut victim, mut remedy) = (self.follower(context, nemesis.members), None);
        let (mut limit_us, mut updates) = (STAGE_MAX_US, 0);

        match stage {
            Stage::Serve => load.set_pace(gap_us, 0),
            Stage::FailOver(suspect) => {
                let Some(leader) = self.leader_to_take_away(suspect, context) else {
                    self.stages.pop_front();
                    return None;
                };

                victim = leader;
                let (fault, end) = self.outage(victim, &[Partition, Pause, Kill])?;
                nemesis.schedule(vec![(began_us, fault)]);
                (remedy, limit_us) = (Some(end), faults.longest_us.min(faults.end_us));
                load.set_pace(gap_us, 1_000_000);
                load.rest(victim);
                load.backs_off = true;
            }
            Stage::Recover => {
                let (kill, restart) = self.outage(victim, &[Kill])?;
                nemesis.schedule(vec![(began_us, kill), (began_us + DELAY_US, restart)]);
                limit_us += 2 * self.options.start_us;
            }
            Stage::Change(change) => {
                if change.is_addition() {
                    victim = nemesis.members.spares.iter().last()?;
                }
                nemesis.schedule(vec![(began_us, change.at(NodeSet::of(victim)))]);
                limit_us *= 2;
            }
            Stage::Idle | Stage::AwaitMinute => {
                limit_us = self.idle_us(stage, sensors)?;
                load.rest_all();
            }
            Stage::Fill => {
                load.set_pace(self.fill_gap_us(), 1_000_000);
                (updates, limit_us) = (depth.updates, FILL_MAX_US);
            }
            Stage::Lag if !self.can_lag(context.nodes - nemesis.members.spares.len()) => {
                return None;
            }
            Stage::Lag => {
                // Messages wait in the connections of a node that is only cut off, so it may catch up from those.
                let (fault, end) = self.outage(victim, &[Kill, Partition, Pause])?;
                nemesis.schedule(vec![(began_us, fault)]);
                self.end_of_lag = Some(end);
                load.rest(victim);
                let period = self.rare_work.period();
                updates = load.updates + period.map_or(0, |it| it + it / 2).max(depth.lag);
                limit_us = FILL_MAX_US.min(faults.longest_us / 4);
            }
            Stage::Approach => {
                updates = self.rare_work.next(load.updates + UPDATES_LEFT)? - UPDATES_LEFT;
                limit_us = limit_us.min(faults.longest_us / 4);
            }
        }

        Some(Current {
            stage,
            began_us,
            deadline_us: began_us + limit_us,
            victim,
            remedy,
            updates,
            waits: sensors.waits(),
        })
    }

    /// Returns the mean time between two updates that fill the cluster.
    pub(super) fn fill_gap_us(&self) -> u64 {
        let speed_up = if self.options.keeps_rate {
            1
        } else {
            FILL_SPEED_UP
        };
        self.options.faults.operation_us / speed_up
    }

    /// Returns the leader or the suspect, unless the failover has been measured.
    fn leader_to_take_away(&self, suspect: NodeId, context: &NemesisContext) -> Option<NodeId> {
        let has_failed_over = self.profile.failover_us >= Some(FAILOVER_MIN_US);
        let samples = if has_failed_over { FAILOVER_SAMPLES } else { 1 };
        match context.leaders.first() {
            Some(leader) => (suspect.index() < samples).then_some(*leader),
            None => (!has_failed_over).then_some(suspect),
        }
    }

    /// Returns the length of a stage without operations, if it applies. Only a system with background work waits for
    /// the full minute.
    fn idle_us(&self, stage: Stage, sensors: &dyn Sensors) -> Option<u64> {
        let options = &self.options;
        if !options.may_extend || !options.faults.uses(Technique::Timers) {
            return None;
        }
        if stage == Stage::Idle {
            return Some(IDLE_US);
        }

        let wait_us = MINUTE_US - (sensors.date_us() + BEFORE_MINUTE_US) % MINUTE_US;
        let has_background_work = options.keeps_rate || options.clients.is_empty();
        (has_background_work
            && self.end_of_lag.is_none()
            && wait_us <= 4 * affordable_us(&self.profile))
        .then_some(wait_us)
    }

    /// Returns whether a cluster of this many members should go on while one of them is away.
    fn can_lag(&self, members: usize) -> bool {
        self.options.depth.lag > 0
            && self.options.faults.topology == Topology::Replicas
            && members >= 3
            && self.profile.failover_us.is_some()
    }

    /// Returns whether a stage has reached its goal, and records how long that took.
    fn measure(
        &mut self,
        current: &Current,
        load: &Load,
        members: Members,
        context: &NemesisContext,
    ) -> bool {
        let since_us = Some(current.began_us);
        let elapsed_us = Some(context.time_us.saturating_sub(current.began_us));
        let serves = |node| {
            load.clients
                .iter()
                .any(|it| it.node == node && it.served_us > since_us)
        };
        let mut served = load.clients.iter().filter(|it| it.served_us.is_some());

        match current.stage {
            Stage::Serve => load.updates >= SAMPLE_EVERY && served.all(|it| serves(it.node)),
            Stage::FailOver(_) => {
                // A client may wait for the old leader long after the election.
                let has_failed_over = context.leaders.iter().any(|it| *it != current.victim)
                    || served.any(|it| it.node != current.victim && it.updated_us > since_us);
                if has_failed_over {
                    self.profile.failover_us = self.profile.failover_us.max(elapsed_us);
                }
                has_failed_over
            }
            Stage::Recover => {
                self.profile.recovery_us = elapsed_us.filter(|_| serves(current.victim));
                self.profile.recovery_us.is_some()
            }
            Stage::Change(_) => {
                context.time_us > current.began_us + DELAY_US && !members.is_changing
            }
            Stage::Idle | Stage::AwaitMinute => false,
            Stage::Fill | Stage::Lag | Stage::Approach => load.updates >= current.updates,
        }
    }

    /// Returns a member that has clients and does not lead, if possible.
    fn follower(&self, context: &NemesisContext, members: Members) -> NodeId {
        let rank = |node: &NodeId| {
            (
                !members.spares.contains(*node),
                !context.leaders.contains(node),
                self.options.clients.contains(node),
            )
        };
        NodeId::all(context.nodes)
            .max_by_key(rank)
            .unwrap_or(NodeId(0))
    }

    /// Returns the fault of the first allowed family that takes a node away, and its end.
    fn outage(&self, node: NodeId, families: &[FamilyKind]) -> Option<(Fault, Fault)> {
        let faults = &self.options.faults;
        let nodes = || BTreeSet::from([node]);
        Some(
            match *families.iter().find(|it| faults.can_hit_one(**it))? {
                Kill => (
                    Fault::Kill {
                        nodes: nodes(),
                        loss: DiskLoss::Nothing,
                    },
                    Fault::Restart { nodes: nodes() },
                ),
                Pause => (
                    Fault::Pause { nodes: nodes() },
                    Fault::Resume { nodes: nodes() },
                ),
                _ => {
                    let others = NodeId::all(faults.nodes).filter(|it| *it != node).collect();
                    (
                        Fault::Partition(Grudge::complete(&[vec![node], others])),
                        Fault::Heal,
                    )
                }
            },
        )
    }
}
