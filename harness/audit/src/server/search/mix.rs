//! The faults of a seed whose faults overlap. They run in independent lanes, of which some wait for a time, and some for
//! a call.
//!
//! For example, seed 3 may have a tempo of 400 ms and three lanes:
//!
//! | lane | when | what |
//! |---|---|---|
//! | timed | about once a second | a partition, for 1 ms to 1.6 s |
//! | aimed | at a disk call that the node has not made for a while | a power failure |
//! | aimed | at any message, with the same chance for each shape | its connection is held |
//!
//! Nobody knows how fast a server is, so the tempo differs from seed to seed, and all times vary by powers of two.

use tribunal_engine::nemesis::{DiskLoss, Family, Fault, NemesisContext, PacketRates, Variant};
use tribunal_histories::NodeId;
use tribunal_protocols::draw::{Domain, Draw};
use tribunal_virtual_time::nodes::{Hit, OTHER, Trap};

use super::ingredients::{Focus, Ingredients};
use super::lanes::{AimedLane, Turn};
use super::strikes::{Round, Target};
use crate::world::{host_of_node, node_on};

/// The lead time with which a timed round is planned. The mix is asked at least this often.
const AHEAD_US: u64 = 25_000;

pub(super) const SHORTEST_US: u64 = 1_000;

#[derive(Debug)]
pub(super) struct Mix {
    ingredients: Ingredients,
    /// The seed that chose the tempo and the lanes.
    style: u64,
    tempo_us: u64,
    losses: Vec<DiskLoss>,
    timed: Vec<TimedLane>,
    aimed: Vec<AimedLane>,
    slow_network: Option<SlowNetwork>,
    /// When a race is given up for other lanes, because no node has shown a second thread.
    gives_up_us: Option<u64>,
    draw: Draw,
}

#[derive(Debug)]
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

/// Draws a number between two limits, so that each power of two is equally likely.
pub(super) fn spread(draw: &mut Draw, least: u64, most: u64) -> u64 {
    let least = least.clamp(1, most.max(1));
    let low = least << draw.below((most / least).max(1).ilog2().into());
    draw.between(low, 2 * low).min(most)
}

impl Mix {
    /// Returns a mix that begins now. `style` decides on the lanes, and `seed` on what happens in them.
    pub(super) fn new(ingredients: Ingredients, [style, seed]: [u64; 2], now_us: u64) -> Self {
        let mut draw = Draw::keyed(style, Domain::Swarm, 0, 11);
        let tempo_us = (ingredients.scale_us >> draw.between(1, 3)).min(ingredients.end_us / 8);
        let focus = ingredients.focus(style);
        let mut mix = Self {
            style,
            tempo_us: tempo_us.max(SHORTEST_US),
            losses: draw.subset(ingredients.losses()),
            timed: Vec::new(),
            aimed: Vec::new(),
            slow_network: None,
            gives_up_us: None,
            draw: Draw::keyed(seed, Domain::Nemesis, 0, 11),
            ingredients,
        };

        // At the beginning of a run, every call is new.
        let begin_us = now_us.max(mix.tempo_us);
        mix.aimed = mix
            .ingredients
            .lanes(focus, [mix.tempo_us, begin_us], &mut draw);
        mix.gives_up_us = (focus == Focus::Race).then_some(begin_us + mix.tempo_us);

        // Most seeds have few families. With a narrow focus, they wait for the last quarter.
        let mut families = mix.ingredients.families.clone();
        let is_packet = |it: &(&Family, _)| it.0.name == "packet";
        if mix.ingredients.has_timed
            && mix.ingredients.nodes > 1
            && families.iter().any(is_packet)
            && matches!(focus, Focus::Broad | Focus::Chase)
            && draw.chance(333_000)
        {
            families.retain(|it| !is_packet(it));
            mix.slow_network = Some(SlowNetwork {
                delay_us_max: spread(&mut draw, mix.tempo_us / 16, mix.tempo_us / 2),
                due_us: begin_us,
            });
        }
        draw.shuffle(&mut families);
        if !mix.ingredients.needs_all {
            families.truncate(*draw.pick(&[1, 1, 2, 2, 3]));
        }
        families.retain(|_| mix.ingredients.has_timed);
        let end_us = mix.ingredients.end_us;
        for (_, variants) in families {
            let due_us = if focus == Focus::Broad {
                now_us + mix.calm_us().min(end_us / 4)
            } else {
                end_us - end_us / 4
            };
            mix.timed.push(TimedLane { variants, due_us });
        }
        mix
    }

    /// Continues under another seed. Half of the branches keep the lanes.
    pub(super) fn branch(&mut self, seed: u64, now_us: u64) {
        if seed >> 8 & 1 == 0 {
            self.draw = Draw::keyed(seed, Domain::Nemesis, 0, 11);
            for lane in &mut self.aimed {
                lane.rearm(now_us);
            }
        } else {
            *self = Self::new(self.ingredients.clone(), [seed; 2], now_us);
        }
    }

    /// Draws how long a fault lasts. A quarter of the faults are probably too short to be noticed.
    fn duration_us(&mut self, now_us: u64) -> u64 {
        let tempo_us = self.tempo_us;
        let duration_us = if self.draw.chance(250_000) {
            spread(&mut self.draw, SHORTEST_US, tempo_us)
        } else {
            spread(&mut self.draw, tempo_us, 4 * tempo_us)
        };
        self.limited(duration_us, now_us)
    }

    /// Shortens a fault that would last longer than the subject file allows, or than the phase with faults.
    fn limited(&self, duration_us: u64, now_us: u64) -> u64 {
        let left_us = self.ingredients.end_us.saturating_sub(now_us);
        duration_us
            .min(self.ingredients.longest_us)
            .min(left_us)
            .max(SHORTEST_US)
    }

    fn calm_us(&mut self) -> u64 {
        spread(&mut self.draw, self.tempo_us, 8 * self.tempo_us)
    }

    /// Plans the timed rounds that begin soon, with their times since the start.
    pub(super) fn timed_rounds(&mut self, context: &NemesisContext) -> Vec<Round> {
        let mut rounds = Vec::from_iter(self.slow_round(context.time_us));
        for index in 0..self.timed.len() {
            let begin_us = self.timed[index].due_us.max(context.time_us);
            if begin_us > context.time_us + AHEAD_US || begin_us >= self.ingredients.end_us {
                continue;
            }

            let duration_us = self.duration_us(begin_us);
            let variant = self.draw.pick(&self.timed[index].variants);
            rounds.push(from(
                begin_us,
                variant.round(context, self.draw.fork(0), duration_us),
            ));
            self.timed[index].due_us = begin_us + duration_us + self.calm_us();
        }
        rounds
    }

    /// Keeps a slow network slow, in rounds that are no longer than any other fault may be.
    fn slow_round(&mut self, now_us: u64) -> Option<Round> {
        let SlowNetwork {
            delay_us_max,
            due_us,
        } = self.slow_network?;
        if due_us > now_us + AHEAD_US || due_us >= self.ingredients.end_us {
            return None;
        }

        let duration_us = self.limited(u64::MAX, due_us);
        self.slow_network.as_mut()?.due_us += duration_us + 1;
        let rates = PacketRates {
            delay_us_max,
            ..PacketRates::default()
        };
        let round = vec![(0, Fault::Packet(rates)), (duration_us, Fault::PacketCalm)];
        Some(from(due_us, round))
    }

    /// Returns the traps to arm now.
    pub(super) fn traps(&mut self, now_us: u64) -> Vec<Trap> {
        if self.gives_up_us.is_some_and(|at_us| at_us <= now_us) {
            self.ingredients.can_race = false;
            let seeds = [self.style, self.draw.below(u64::MAX)];
            *self = Self::new(self.ingredients.clone(), seeds, now_us);
        }

        let mut traps = Vec::new();
        for number in 0..self.aimed.len() {
            if self.aimed[number].due_us <= now_us && now_us < self.ingredients.end_us {
                let duration_us = self.duration_us(now_us);
                let (lanes, mut turn) = self.turn(now_us);
                traps.push(lanes[number].arm(number, duration_us, &mut turn));
            }
        }
        traps
    }

    fn turn(&mut self, now_us: u64) -> (&mut [AimedLane], Turn<'_>) {
        let turn = Turn {
            now_us,
            tempo_us: self.tempo_us,
            has_peers: self.ingredients.nodes > 1,
            draw: &mut self.draw,
        };
        (&mut self.aimed, turn)
    }

    /// Plans the faults for a trap that has sprung at a node, with their times since the start.
    pub(super) fn strike(&mut self, hit: &Hit, context: &NemesisContext) -> Round {
        let (now_us, end_us) = (context.time_us, self.ingredients.end_us);
        self.gives_up_us.take_if(|_| hit.site == OTHER);
        let (lanes, mut turn) = self.turn(now_us);
        let lane = lanes.get_mut(hit.trap.number);
        let leader = context.leaders.first().copied();
        let sprung = lane.and_then(|lane| lane.spring(hit, leader.map(host_of_node), &mut turn));
        let sprung = sprung.and_then(|(armed, host)| Some((armed, node_on(host)?)));
        let Some((armed, node)) = sprung.filter(|_| now_us < end_us) else {
            return Vec::new();
        };

        let other = (node.index() + 1 + self.draw.index(context.nodes - 1)) % context.nodes;
        let round = (armed.strike.plan)(&mut Target {
            node,
            peer: node_on(hit.peer).unwrap_or(NodeId::from_index(other)),
            leader: leader.unwrap_or(node),
            context,
            losses: &self.losses,
            duration_us: self.limited(armed.duration_us, now_us),
            draw: &mut self.draw,
        });
        from(now_us + armed.lead_us, round)
    }
}

/// Moves a round so that it begins at a time.
fn from(begin_us: u64, mut round: Round) -> Round {
    round.iter_mut().for_each(|(at_us, _)| *at_us += begin_us);
    round
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use tribunal_engine::nemesis::{Progress, Selection};
    use tribunal_virtual_time::hosts::NOWHERE;
    use tribunal_virtual_time::nodes::{DISK, Rule};

    use super::*;

    fn ingredients(selection: &str) -> Ingredients {
        let families = selection.parse::<Selection>().unwrap().families();
        let whole = |family: &'static Family| (family, family.variants.iter().collect());
        Ingredients {
            families: families.into_iter().map(whole).collect(),
            needs_all: true,
            nodes: 3,
            scale_us: 1_500_000,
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

    fn hit(trap: Trap, at_us: u64) -> Hit {
        Hit {
            trap,
            host: host_of_node(NodeId(0)),
            peer: NOWHERE,
            point: 0,
            site: DISK,
            name: String::new(),
            at_us,
            previous_us: 0,
        }
    }

    /// Returns the rounds of many seeds, if every trap springs at once.
    fn rounds(selection: &str) -> Vec<Vec<Round>> {
        let of_seed = |seed| {
            let mut mix = Mix::new(ingredients(selection), [seed; 2], 0);
            let mut rounds = Vec::new();
            for time_us in (0..12_000_000).step_by(20_000) {
                rounds.extend(mix.timed_rounds(&context(time_us)));
                for trap in mix.traps(time_us) {
                    rounds.push(mix.strike(&hit(trap, time_us), &context(time_us)));
                }
            }
            rounds.retain(|round| !round.is_empty());
            rounds
        };
        (0..8).map(of_seed).collect()
    }

    #[test]
    fn faults_overlap_at_every_time_scale_and_end_in_time() {
        let span = |round: &Round| (round[0].0, round.iter().map(|it| it.0).max().unwrap());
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
        let mut mix = Mix::new(ingredients("partition"), [2; 2], 0);
        let time_us = mix.tempo_us;
        let first = mix.traps(time_us)[0];
        assert_eq!(first.spares, NOWHERE);

        // The first fault hits the leader, whichever node has made the call.
        let context = NemesisContext {
            leaders: vec![NodeId(2)],
            ..context(time_us)
        };
        mix.strike(&hit(first, time_us), &context);
        let second = mix.traps(time_us + 50_000)[0];
        assert_eq!(second.spares, host_of_node(NodeId(2)));
        assert!(!matches!(second.rule, Rule::Any { .. }));
    }

    #[test]
    fn a_race_is_given_up_if_no_node_has_two_threads() {
        let races = |has_rivals| {
            let ingredients = Ingredients {
                can_race: true,
                ..ingredients("pause")
            };
            let mut mix = Mix::new(ingredients, [3; 2], 0);
            let time_us = mix.tempo_us;
            let trap = mix.traps(time_us)[0];
            let site = if has_rivals { OTHER } else { DISK };
            let hit = Hit {
                site,
                ..hit(trap, time_us)
            };
            mix.strike(&hit, &context(time_us));
            let is_race =
                |trap: &Trap| matches!(trap.rule, Rule::Any { sites, .. } if sites & OTHER != 0);
            mix.traps(3 * time_us).iter().any(is_race)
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
