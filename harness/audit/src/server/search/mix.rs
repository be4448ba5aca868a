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

use tribunal_engine::nemesis::{DiskLoss, Family, NemesisContext, Variant};
use tribunal_histories::NodeId;
use tribunal_protocols::draw::{Domain, Draw};
use tribunal_virtual_time::nodes::{PEER, Rule, Trap};

use super::strikes::{Held, Round, STRIKES, Strike, Target};

/// The lead time with which a timed round is planned. The mix is asked at least this often.
const AHEAD_US: u64 = 25_000;

const SHORTEST_US: u64 = 1_000;

/// For how long a thread may be held before its node is hit. The node's other threads continue meanwhile.
const LEADS_US: [u64; 5] = [1_000, 1_000, 2_000, 8_000, 32_000];

/// By how much a hold outlasts the fault that it waits for, so that it still does in a shrunk run.
const SLACK_US: u64 = 2_000;

/// The names of the variants of `disk` that are power failures.
const LOSSES: [(&str, DiskLoss); 4] = [
    ("lose", DiskLoss::All),
    ("suffix", DiskLoss::Suffix),
    ("torn", DiskLoss::Torn),
    ("reorder", DiskLoss::Reorder),
];

/// The choices from which a mix is drawn.
#[derive(Clone, Debug)]
pub(crate) struct Ingredients {
    /// The families with their variants.
    pub(crate) families: Vec<(&'static Family, Vec<&'static Variant>)>,
    /// True if each family must occur, because the user has named it.
    pub(crate) needs_all: bool,
    pub(crate) nodes: usize,
    /// The duration of a fault that the server notices, and that of the longest fault.
    pub(crate) scale_us: u64,
    pub(crate) longest_us: u64,
    /// When the phase with faults ends.
    pub(crate) end_us: u64,
    pub(crate) has_timed: bool,
    pub(crate) has_aimed: bool,
}

#[derive(Debug)]
pub(super) struct Mix {
    ingredients: Ingredients,
    /// The seed that chose the tempo and the lanes.
    style: u64,
    tempo_us: u64,
    losses: Vec<DiskLoss>,
    timed: Vec<TimedLane>,
    aimed: Vec<AimedLane>,
    draw: Draw,
}

#[derive(Debug)]
struct TimedLane {
    variants: Vec<&'static Variant>,
    due_us: u64,
}

#[derive(Debug)]
struct AimedLane {
    strikes: Vec<&'static Strike>,
    /// The share of its traps that wait for a rare call, per million.
    rare_ppm: u32,
    /// The strike of the current trap, and how long after the call it begins.
    armed: Option<(&'static Strike, u64)>,
    /// When the next trap is armed, also if the current one has not sprung.
    due_us: u64,
}

/// Draws a number between two limits, so that each power of two is equally likely.
pub(super) fn spread(draw: &mut Draw, least: u64, most: u64) -> u64 {
    let least = least.clamp(1, most.max(1));
    let low = least << draw.below((most / least).max(1).ilog2().into());
    draw.between(low, 2 * low).min(most)
}

impl Ingredients {
    fn losses(&self) -> Vec<DiskLoss> {
        let disks = self
            .families
            .iter()
            .filter(|(family, _)| family.name.split(':').next() == Some("disk"));
        let variants: Vec<_> = disks.flat_map(|(_, variants)| variants).collect();
        let losses = LOSSES
            .iter()
            .filter(|(name, _)| variants.iter().any(|it| it.name == *name));
        losses.map(|(_, loss)| *loss).collect()
    }

    /// Returns whether a strike belongs to the selected faults. Of single variants, only power failures are aimed.
    fn allows(&self, strike: &Strike) -> bool {
        let is_selected = |name: &&str| match *name {
            "disk" => !self.losses().is_empty(),
            "disk:torn" => self.losses().contains(&DiskLoss::Torn),
            "partition" if self.nodes == 1 => false,
            name => self.families.iter().any(|(family, _)| family.name == name),
        };
        self.has_aimed && strike.families.iter().any(is_selected)
    }
}

impl Mix {
    /// Returns a mix that begins now. `style` decides on the lanes, and `seed` on what happens in them.
    pub(super) fn new(ingredients: Ingredients, [style, seed]: [u64; 2], now_us: u64) -> Self {
        let mut draw = Draw::keyed(style, Domain::Swarm, 0, 11);
        let tempo_us = (ingredients.scale_us >> draw.between(1, 3)).min(ingredients.end_us / 8);
        let mut mix = Self {
            style,
            tempo_us: tempo_us.max(SHORTEST_US),
            losses: draw.subset(ingredients.losses()),
            timed: Vec::new(),
            aimed: Vec::new(),
            draw: Draw::keyed(seed, Domain::Nemesis, 0, 11),
            ingredients,
        };

        let weights = STRIKES
            .each_ref()
            .map(|it| it.weight * u32::from(mix.ingredients.allows(it)));
        let can_aim = weights.iter().any(|weight| *weight > 0);
        for _ in 0..draw.between(2, 4) * u64::from(can_aim) {
            let strikes = (0..draw.between(1, 2)).map(|_| &STRIKES[draw.weighted(&weights)]);
            mix.aimed.push(AimedLane {
                strikes: strikes.collect(),
                rare_ppm: *draw.pick(&[250_000, 750_000, 1_000_000]),
                armed: None,
                // At the beginning of a run, every call is new.
                due_us: now_us.max(mix.tempo_us),
            });
        }

        // One fault can mask another, so most seeds have few families.
        let mut families = mix.ingredients.families.clone();
        draw.shuffle(&mut families);
        if !mix.ingredients.needs_all {
            families.truncate(*draw.pick(&[1, 1, 2, 2, 3]));
        }
        families.retain(|_| mix.ingredients.has_timed);
        for (_, variants) in families {
            let due_us = now_us + mix.calm_us().min(mix.ingredients.end_us / 4);
            mix.timed.push(TimedLane { variants, due_us });
        }
        mix
    }

    /// Continues under another seed. Half of the branches keep the lanes.
    pub(super) fn branch(&mut self, seed: u64, now_us: u64) {
        let style = if seed >> 8 & 1 == 0 { self.style } else { seed };
        *self = Self::new(self.ingredients.clone(), [style, seed], now_us);
    }

    /// Draws how long a fault lasts. A quarter of the faults are probably too short to be noticed.
    fn duration_us(&mut self, now_us: u64) -> u64 {
        let tempo_us = self.tempo_us;
        let duration_us = if self.draw.chance(250_000) {
            spread(&mut self.draw, SHORTEST_US, tempo_us)
        } else {
            spread(&mut self.draw, tempo_us, 4 * tempo_us)
        };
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
        let mut rounds = Vec::new();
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

    /// Returns the traps to arm now.
    pub(super) fn traps(&mut self, now_us: u64) -> Vec<Trap> {
        let is_due = |lane: &AimedLane| lane.due_us <= now_us && now_us < self.ingredients.end_us;
        let due: Vec<_> = (0..self.aimed.len())
            .filter(|index| is_due(&self.aimed[*index]))
            .collect();
        due.into_iter()
            .map(|number| self.trap(number, now_us))
            .collect()
    }

    fn trap(&mut self, number: usize, now_us: u64) -> Trap {
        let (duration_us, tempo_us) = (self.duration_us(now_us), self.tempo_us);
        let (lane, draw) = (&mut self.aimed[number], &mut self.draw);
        let strike = *draw.pick(&lane.strikes);
        let mut sites = *draw.pick(strike.sites);
        if self.ingredients.nodes == 1 && sites == PEER {
            sites = !PEER;
        }
        let rule = if draw.chance(lane.rare_ppm) {
            let silence_us = spread(draw, tempo_us / 2, 4 * tempo_us);
            Rule::Rare {
                sites,
                silence_us,
                odds: 1 << draw.below(3),
            }
        } else {
            Rule::Any {
                sites,
                mean_us: tempo_us / 2,
            }
        };

        // What the node has just sent is lost in a cut, unless the cut comes a little later.
        let leads_us: &[u64] = if strike.held == Held::UntilFault {
            &LEADS_US
        } else {
            &[0, 0, 0, 1_000]
        };
        let lead_us = *draw.pick(leads_us);
        (lane.armed, lane.due_us) = (Some((strike, lead_us)), now_us + 4 * tempo_us);
        Trap {
            number,
            rule,
            is_after: strike.held != Held::Connection && draw.chance(250_000),
            thread_us: match strike.held {
                Held::UntilFault => lead_us + SLACK_US,
                Held::Thread => duration_us,
                Held::Nothing | Held::Connection => 0,
            },
            connection_us: if strike.held == Held::Connection {
                duration_us
            } else {
                0
            },
        }
    }

    /// Plans the faults for a trap that has sprung at a node, with their times since the start.
    pub(super) fn strike(
        &mut self,
        number: usize,
        node: NodeId,
        peer: Option<NodeId>,
        context: &NemesisContext,
    ) -> Round {
        let now_us = context.time_us;
        let armed = self
            .aimed
            .get_mut(number)
            .and_then(|lane| lane.armed.take());
        let Some((strike, lead_us)) = armed.filter(|_| now_us < self.ingredients.end_us) else {
            return Vec::new();
        };

        let duration_us = self.duration_us(now_us);
        let other = (node.index() + 1 + self.draw.index(context.nodes - 1)) % context.nodes;
        let round = (strike.plan)(&mut Target {
            node,
            peer: peer.unwrap_or(NodeId::from_index(other)),
            leader: context.leaders.first().copied().unwrap_or(node),
            context,
            losses: &self.losses,
            duration_us,
            draw: &mut self.draw,
        });
        self.aimed[number].due_us =
            now_us + lead_us + spread(&mut self.draw, self.tempo_us / 8, 2 * self.tempo_us);
        from(now_us + lead_us, round)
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

    use tribunal_engine::nemesis::{Fault, Progress, Selection};

    use super::*;

    /// Returns the rounds of many seeds, if every trap springs at once.
    fn rounds(selection: &str) -> Vec<Vec<Round>> {
        let families = selection
            .parse::<Selection>()
            .unwrap()
            .families()
            .into_iter();
        let ingredients = Ingredients {
            families: families
                .map(|family| (family, family.variants.iter().collect()))
                .collect(),
            needs_all: true,
            nodes: 3,
            scale_us: 1_500_000,
            longest_us: 2_000_000,
            end_us: 10_000_000,
            has_timed: true,
            has_aimed: true,
        };
        let of_seed = |seed| {
            let (mut mix, mut rounds) = (Mix::new(ingredients.clone(), [seed; 2], 0), Vec::new());
            for time_us in (0..12_000_000).step_by(20_000) {
                let context = NemesisContext {
                    time_us,
                    nodes: 3,
                    leaders: Vec::new(),
                    up: BTreeSet::new(),
                    paused: BTreeSet::new(),
                    recovering: BTreeSet::new(),
                    progress: Progress::default(),
                };
                rounds.extend(mix.timed_rounds(&context));
                for trap in mix.traps(time_us) {
                    rounds.push(mix.strike(trap.number, NodeId(0), None, &context));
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
