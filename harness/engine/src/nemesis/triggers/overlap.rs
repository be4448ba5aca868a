//! Overlapping faults. They run in independent lanes, of which some wait for a time, and some for a system call.
//!
//! For example, seed 3 may have a time scale of 400 ms and three lanes:
//!
//! | lane | when | what |
//! |---|---|---|
//! | timed | about once a second | a partition, for 1 ms to 1.6 s |
//! | aimed | at a disk call that the node has not made for a while | a power failure |
//! | aimed | at any message, with the same chance for each shape | its connection is held |
//!
//! Nobody knows how fast a server is, so the time scale differs from seed to seed, and all times vary by powers of two.

use tribunal_protocols::draw::{Domain, Draw};

use super::allowed::{AllowedFaults, Focus};
use super::call_lanes::{CallLane, LaneContext};
use super::calls::{CallTrigger, Sites, SystemCall};
use super::victim::{Victim, other_node};
use crate::nemesis::context::NemesisContext;
use crate::nemesis::family::{Family, Plan, RoundContext, Variant, delayed};
use crate::nemesis::fault::{DiskLoss, Fault, PacketRates};
use crate::nemesis::pace::{SHORTEST_US, log_uniform};

/// The lead time with which a timed round is planned. The nemesis is asked at least this often.
const AHEAD_US: u64 = 25_000;

#[derive(Clone, Debug)]
pub(crate) struct OverlappingLanes {
    allowed: AllowedFaults,
    /// The seed that chose the time scale and the lanes.
    style: u64,
    time_scale_us: u64,
    losses: Vec<DiskLoss>,
    timed: Vec<TimedLane>,
    aimed: Vec<CallLane>,
    slow_network: Option<SlowNetwork>,
    /// When a race is given up for other lanes, because no node has shown a second thread.
    gives_up_us: Option<u64>,
    rng: Draw,
}

#[derive(Clone, Debug)]
struct TimedLane {
    variants: Vec<&'static Variant>,
    due_us: u64,
}

/// A network that is slow for the whole run, so that messages cross and are repeated.
#[derive(Clone, Copy, Debug)]
struct SlowNetwork {
    delay_us_max: u64,
    due_us: u64,
}

impl OverlappingLanes {
    /// Returns lanes that begin now. `style` decides on the lanes, and `seed` on what happens in them.
    pub(crate) fn new(allowed: AllowedFaults, [style, seed]: [u64; 2], now_us: u64) -> Self {
        let mut rng = Draw::keyed(style, Domain::Swarm, 0, 11);
        let time_scale_us = (allowed.noticeable_us >> rng.between(1, 3)).min(allowed.end_us / 8);
        let focus = allowed.focus(style);
        let mut schedule = Self {
            style,
            time_scale_us: time_scale_us.max(SHORTEST_US),
            losses: rng.subset(allowed.losses()),
            timed: Vec::new(),
            aimed: Vec::new(),
            slow_network: None,
            gives_up_us: None,
            rng: Draw::keyed(seed, Domain::Nemesis, 0, 11),
            allowed,
        };

        // At the beginning of a run, every call is new.
        let begin_us = now_us.max(schedule.time_scale_us);
        schedule.aimed =
            schedule
                .allowed
                .lanes(focus, [schedule.time_scale_us, begin_us], &mut rng);
        schedule.gives_up_us = (focus == Focus::Race).then_some(begin_us + schedule.time_scale_us);

        // Most seeds have few families. With a narrow focus, they wait for the last quarter.
        let mut families = schedule.allowed.families.clone();
        let is_packet = |it: &(&Family, _)| it.0.name == "packet";
        if schedule.allowed.has_timed
            && schedule.allowed.nodes > 1
            && families.iter().any(is_packet)
            && matches!(focus, Focus::Broad | Focus::Chase)
            && rng.chance(333_000)
        {
            families.retain(|it| !is_packet(it));
            schedule.slow_network = Some(SlowNetwork {
                delay_us_max: log_uniform(
                    &mut rng,
                    schedule.time_scale_us / 16,
                    schedule.time_scale_us / 2,
                ),
                due_us: begin_us,
            });
        }
        rng.shuffle(&mut families);
        if !schedule.allowed.needs_all {
            families.truncate(*rng.pick(&[1, 1, 2, 2, 3]));
        }
        families.retain(|_| schedule.allowed.has_timed);
        let end_us = schedule.allowed.end_us;
        for (_, variants) in families {
            let due_us = if focus == Focus::Broad {
                now_us + schedule.calm_us().min(end_us / 4)
            } else {
                end_us - end_us / 4
            };
            schedule.timed.push(TimedLane { variants, due_us });
        }
        schedule
    }

    /// Continues under another seed. Half of the branches keep the lanes.
    pub(crate) fn branch(&mut self, seed: u64, now_us: u64) {
        if seed >> 8 & 1 == 0 {
            self.rng = Draw::keyed(seed, Domain::Nemesis, 0, 11);
            for lane in &mut self.aimed {
                lane.rearm(now_us);
            }
        } else {
            *self = Self::new(self.allowed.clone(), [seed; 2], now_us);
        }
    }

    /// Draws how long a fault lasts. A quarter of the faults are probably too short to be noticed.
    fn duration_us(&mut self, now_us: u64) -> u64 {
        let time_scale_us = self.time_scale_us;
        let duration_us = if self.rng.chance(250_000) {
            log_uniform(&mut self.rng, SHORTEST_US, time_scale_us)
        } else {
            log_uniform(&mut self.rng, time_scale_us, 4 * time_scale_us)
        };
        self.limited(duration_us, now_us)
    }

    /// Shortens a fault that would last longer than the subject file allows, or than the phase with faults.
    fn limited(&self, duration_us: u64, now_us: u64) -> u64 {
        let left_us = self.allowed.end_us.saturating_sub(now_us);
        duration_us
            .min(self.allowed.longest_us)
            .min(left_us)
            .max(SHORTEST_US)
    }

    fn calm_us(&mut self) -> u64 {
        log_uniform(&mut self.rng, self.time_scale_us, 8 * self.time_scale_us)
    }

    /// Plans the timed rounds that begin soon, with their times since the start.
    pub(crate) fn timed_rounds(&mut self, context: &NemesisContext) -> Vec<Plan> {
        let mut rounds = Vec::from_iter(self.slow_round(context.time_us));
        for index in 0..self.timed.len() {
            let begin_us = self.timed[index].due_us.max(context.time_us);
            if begin_us > context.time_us + AHEAD_US || begin_us >= self.allowed.end_us {
                continue;
            }

            let duration_us = self.duration_us(begin_us);
            let variant = self.rng.pick(&self.timed[index].variants);
            let round = variant.plan(&mut RoundContext {
                context,
                draw: self.rng.fork(0),
                duration_us,
            });
            rounds.push(delayed(round, begin_us));
            self.timed[index].due_us = begin_us + duration_us + self.calm_us();
        }
        rounds
    }

    /// Keeps a slow network slow, in rounds that are no longer than any other fault may be.
    fn slow_round(&mut self, now_us: u64) -> Option<Plan> {
        let SlowNetwork {
            delay_us_max,
            due_us,
        } = self.slow_network?;
        if due_us > now_us + AHEAD_US || due_us >= self.allowed.end_us {
            return None;
        }

        let duration_us = self.limited(u64::MAX, due_us);
        self.slow_network.as_mut()?.due_us += duration_us + 1;
        let rates = PacketRates {
            delay_us_max,
            ..PacketRates::default()
        };
        let round = vec![(0, Fault::Packet(rates)), (duration_us, Fault::PacketCalm)];
        Some(delayed(round, due_us))
    }

    /// Returns the triggers to arm now.
    pub(crate) fn triggers(&mut self, now_us: u64) -> Vec<CallTrigger> {
        if self.gives_up_us.is_some_and(|at_us| at_us <= now_us) {
            self.allowed.can_race = false;
            let seeds = [self.style, self.rng.below(u64::MAX)];
            *self = Self::new(self.allowed.clone(), seeds, now_us);
        }

        let mut triggers = Vec::new();
        for number in 0..self.aimed.len() {
            if self.aimed[number].due_us <= now_us && now_us < self.allowed.end_us {
                let duration_us = self.duration_us(now_us);
                let (lanes, mut lane_context) = self.lane_context(now_us);
                triggers.push(lanes[number].arm(number, duration_us, &mut lane_context));
            }
        }
        triggers
    }

    fn lane_context(&mut self, now_us: u64) -> (&mut [CallLane], LaneContext<'_>) {
        let lane_context = LaneContext {
            now_us,
            time_scale_us: self.time_scale_us,
            has_peers: self.allowed.nodes > 1,
            rng: &mut self.rng,
        };
        (&mut self.aimed, lane_context)
    }

    /// Plans the faults for a trigger that has fired at a node, with their times since the start.
    pub(crate) fn fire(&mut self, call: &SystemCall, context: &NemesisContext) -> Plan {
        let (now_us, end_us) = (context.time_us, self.allowed.end_us);
        self.gives_up_us.take_if(|_| call.sites == Sites::OTHER);
        let (lanes, mut lane_context) = self.lane_context(now_us);
        let lane = lanes.get_mut(call.lane);
        let leader = context.leaders.first().copied();
        let fired = lane.and_then(|lane| lane.fire(call, leader, &mut lane_context));
        let Some((armed, node)) = fired.filter(|_| now_us < end_us) else {
            return Vec::new();
        };

        let other = other_node(node, context.nodes, &mut self.rng);
        let round = (armed.fault.plan)(&mut Victim {
            node,
            peer: Some(call.peer.unwrap_or(other)),
            leader: Some(leader.unwrap_or(node)),
            context,
            losses: &self.losses,
            duration_us: self.limited(armed.duration_us, now_us),
            rng: &mut self.rng,
        });
        delayed(round, now_us + armed.lead_us)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use tribunal_histories::NodeId;

    use super::*;
    use crate::nemesis::{CallFilter, Progress, Selection};

    fn allowed(selection: &str) -> AllowedFaults {
        let families = selection.parse::<Selection>().unwrap().families();
        let whole = |family: &'static Family| (family, family.variants.iter().collect());
        AllowedFaults {
            families: families.into_iter().map(whole).collect(),
            needs_all: true,
            nodes: 3,
            noticeable_us: 1_500_000,
            longest_us: 2_000_000,
            operation_us: 20_000,
            end_us: 10_000_000,
            has_timed: true,
            has_aimed: true,
            can_race: false,
        }
    }

    fn context(time_us: u64) -> NemesisContext {
        NemesisContext {
            time_us,
            nodes: 3,
            leaders: Vec::new(),
            up: BTreeSet::new(),
            paused: BTreeSet::new(),
            recovering: BTreeSet::new(),
            progress: Progress::default(),
        }
    }

    fn call(trigger: CallTrigger) -> SystemCall {
        SystemCall {
            lane: trigger.lane,
            node: NodeId(0),
            peer: None,
            point: 0,
            sites: Sites::DISK,
        }
    }

    /// Returns the rounds of many seeds, if every trigger fires at once.
    fn rounds(selection: &str) -> Vec<Vec<Plan>> {
        let of_seed = |seed| {
            let mut schedule = OverlappingLanes::new(allowed(selection), [seed; 2], 0);
            let mut rounds = Vec::new();
            for time_us in (0..12_000_000).step_by(20_000) {
                rounds.extend(schedule.timed_rounds(&context(time_us)));
                for trigger in schedule.triggers(time_us) {
                    rounds.push(schedule.fire(&call(trigger), &context(time_us)));
                }
            }
            rounds.retain(|round| !round.is_empty());
            rounds
        };
        (0..8).map(of_seed).collect()
    }

    #[test]
    fn faults_overlap_at_every_time_scale_and_end_in_time() {
        let span = |round: &Plan| (round[0].0, round.iter().map(|it| it.0).max().unwrap());
        let mut scales = BTreeSet::new();
        for rounds in rounds("kill,partition") {
            let spans: Vec<_> = rounds.iter().map(span).collect();
            assert!(spans.windows(2).any(|pair| pair[1].0 < pair[0].1));
            assert!(
                spans
                    .iter()
                    .all(|(from, to)| *to < 10_100_000 && to - from <= 2_000_000)
            );
            scales.extend(
                spans
                    .iter()
                    .map(|(from, to)| ((to - from) / 1_000).max(1).ilog2()),
            );
        }
        assert!(scales.into_iter().eq(0..=10));
    }

    #[test]
    fn a_chase_leaves_its_last_victim_alone() {
        let mut schedule = OverlappingLanes::new(allowed("partition"), [2; 2], 0);
        let time_us = schedule.time_scale_us;
        let first = schedule.triggers(time_us)[0];
        assert_eq!(first.spares, None);

        // The first fault hits the leader, whichever node has made the call.
        let context = NemesisContext {
            leaders: vec![NodeId(2)],
            ..context(time_us)
        };
        schedule.fire(&call(first), &context);
        let second = schedule.triggers(time_us + 50_000)[0];
        assert_eq!(second.spares, Some(NodeId(2)));
        assert!(!matches!(second.filter, CallFilter::Any { .. }));
    }

    #[test]
    fn a_race_is_given_up_if_no_node_has_two_threads() {
        let races = |has_rivals| {
            let allowed = AllowedFaults {
                can_race: true,
                ..allowed("pause")
            };
            let mut schedule = OverlappingLanes::new(allowed, [3; 2], 0);
            let time_us = schedule.time_scale_us;
            let trigger = schedule.triggers(time_us)[0];
            let sites = if has_rivals {
                Sites::OTHER
            } else {
                Sites::DISK
            };
            let call = SystemCall {
                sites,
                ..call(trigger)
            };
            schedule.fire(&call, &context(time_us));
            let is_race = |trigger: &CallTrigger| matches!(trigger.filter, CallFilter::Any { sites, .. } if sites.contains(Sites::OTHER));
            schedule.triggers(3 * time_us).iter().any(is_race)
        };
        assert!(races(true) && !races(false));
    }

    #[test]
    fn only_the_selected_faults_are_aimed() {
        let faults = rounds("disk:torn").concat().concat();
        let is_selected = |(_, fault): &(u64, Fault)| {
            matches!(
                fault,
                Fault::Restart { .. }
                    | Fault::Kill {
                        loss: DiskLoss::Torn,
                        ..
                    }
            )
        };
        assert!(faults.len() > 100 && faults.iter().all(is_selected));
    }
}
