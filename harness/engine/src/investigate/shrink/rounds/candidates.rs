//! Draws short rotations from the rounds of a failure, and simpler ones from a short rotation.

use tribunal_core::draw::Draw;
use tribunal_histories::NodeId;

use crate::investigate::shrink::cuts::{FAULT_WEIGHT, renamings};
use crate::plan::nemesis::{Ending, Fault, RotationRound, RoundScript};
use crate::plan::script::parts::rename;

/// The number of rounds in the candidates of each batch, in turn.
const LENGTHS: [usize; 6] = [3, 5, 8, 4, 12, 6];

/// The chances that a candidate has new rounds, and that it ends shortly after any operation of the counterexample.
const DRAWN_PPM: u32 = 200_000;
const SUSPECT_PPM: u32 = 400_000;
const AFTER_SUSPECT_MAX: usize = 4;

/// From this batch on, some candidates begin with bursts of updates, because their bug may need a snapshot.
const FIRST_DEEP_BATCH: usize = 3;
const DEEP_PPM: u32 = 333_000;
const BURSTS_MAX: usize = 5;
const BURST: u64 = 24;

/// The chance that a simpler rotation also begins at another time, and so gets other elections.
const RETIME_PPM: u32 = 250_000;

/// The most changes that are drawn to find a simpler rotation.
const DRAWS_MAX: usize = 64;

/// The number of reads with which a round begins or ends, roughly.
const READS: usize = 3;

/// The failure from which short rotations are drawn.
pub(super) struct Origin {
    /// Its rounds up to the violation, if it has any.
    pub(super) recorded: RoundScript,
    /// The rounds in which the operations of its counterexample began.
    pub(super) suspects: Vec<usize>,
    pub(super) nodes: usize,
}

impl Origin {
    /// Draws a rotation for a new cluster.
    pub(super) fn draw(&self, batch: usize, draw: &mut Draw) -> RoundScript {
        let (all, length) = (&self.recorded.rounds, LENGTHS[batch % LENGTHS.len()]);
        let healed = |updates, ending| RotationRound {
            updates,
            ending,
            ..RotationRound::default()
        };
        let mut script = RoundScript {
            rounds: vec![healed(1, Ending::ReadBack)],
            times_us: Vec::new(),
            ..self.recorded.clone()
        };
        retime(&mut script, draw);
        if batch >= FIRST_DEEP_BATCH && draw.chance(DEEP_PPM) {
            let burst = healed(BURST, Ending::Time(script.scale_us / 2));
            script
                .rounds
                .extend(vec![burst; 1 + draw.index(BURSTS_MAX)]);
        }
        script.quiet_rounds = script.rounds.len();

        if all.is_empty() || draw.chance(DRAWN_PPM) {
            script.drawn_rounds = length + LENGTHS[0];
            return script;
        }

        // The damage may be much older than the read that shows it.
        let end = match (draw.chance(SUSPECT_PPM), &self.suspects[..]) {
            (false, _) => all.len(),
            (true, []) => length + draw.index(all.len()),
            (true, suspects) => draw.pick(suspects) + 2 + draw.index(AFTER_SUSPECT_MAX),
        };
        let end = end.min(all.len());
        let mut window = all[end.saturating_sub(length)..end].to_vec();
        swap_roles(&mut window, self.nodes, draw);
        script.rounds.extend(window);
        script
    }
}

/// Estimates the weight of a rotation's timed script.
pub(super) fn cost(script: &RoundScript) -> usize {
    let of_round = |round: &RotationRound| {
        let faults = round.faults.iter().filter(|it| !it.1.is_end()).count();
        let reads = READS * usize::from(round.ending == Ending::ReadBack);
        FAULT_WEIGHT * (faults + usize::from(round.aimed_crash.is_some()))
            + reads
            + (round.updates + round.stranded) as usize
    };
    let delays = usize::from(script.has_holds) + usize::from(script.delay_us_max.is_some());
    let reads = READS * script.rounds.len().saturating_sub(script.quiet_rounds);
    script.rounds.iter().map(of_round).sum::<usize>() + FAULT_WEIGHT * delays + reads
}

/// Draws a rotation that costs less, and was not `tried`.
pub(super) fn simpler(
    script: &RoundScript,
    nodes: usize,
    tried: &[RoundScript],
    draw: &mut Draw,
) -> Option<RoundScript> {
    const CHANGES: [fn(&mut RoundScript, usize, &mut Draw); 8] = [
        remove_rounds,
        remove_rounds,
        remove_rounds,
        remove_faults,
        remove_faults,
        remove_delays,
        remove_updates,
        remove_reads,
    ];

    if script.rounds.is_empty() {
        return None;
    }
    (0..DRAWS_MAX).find_map(|_| {
        let mut changed = script.clone();
        draw.pick(&CHANGES)(&mut changed, nodes, draw);
        if tried.contains(&changed) && draw.chance(RETIME_PPM) {
            retime(&mut changed, draw);
        }

        // A node that stays away for two rounds might exceed the longest outage that the subject tolerates.
        let is_simpler =
            cost(&changed) < cost(script) && stays_away(&changed) <= stays_away(script);
        (is_simpler && !tried.contains(&changed)).then_some(changed)
    })
}

fn stays_away(script: &RoundScript) -> usize {
    script
        .rounds
        .windows(2)
        .map(|pair| pair[0].away.and(pair[1].away).len())
        .sum()
}

fn retime(script: &mut RoundScript, draw: &mut Draw) {
    script.begin_us = script.scale_us / 4 + draw.below(2 * script.scale_us);
    script.seed = draw.next_u64();
}

fn swap_roles(rounds: &mut [RotationRound], nodes: usize, draw: &mut Draw) {
    let all = renamings(nodes);
    let names: &Vec<NodeId> = draw.pick(&all);
    for round in rounds {
        round.away = round.away.iter().map(|it| names[it.index()]).collect();
        round
            .faults
            .iter_mut()
            .for_each(|it| rename(&mut it.1, names));
    }
}

/// Removes some consecutive rounds after the first. Another node may then lead, so the later ones swap roles.
fn remove_rounds(script: &mut RoundScript, nodes: usize, draw: &mut Draw) {
    let count = script.rounds.len() - 1;
    if count == 0 {
        return;
    }

    let length = 1 + draw.index(count.div_ceil(2));
    let starts = [1, 1 + draw.index(count - length + 1)];
    let start = *draw.pick(&starts);
    script.rounds.drain(start..start + length);
    script.quiet_rounds -= script.quiet_rounds.saturating_sub(start).min(length);
    swap_roles(&mut script.rounds[start..], nodes, draw);
}

/// Selects all rounds, the last ones, or a single one.
fn some_rounds<'a>(script: &'a mut RoundScript, draw: &mut Draw) -> &'a mut [RotationRound] {
    let (count, start) = (script.rounds.len(), draw.index(script.rounds.len()));
    &mut script.rounds[draw
        .pick(&[0..count, 0..count, start..count, start..start + 1])
        .clone()]
}

/// Removes some kinds of the faults that accompany partitions.
fn remove_faults(script: &mut RoundScript, _: usize, draw: &mut Draw) {
    const AIMED_CRASH: &str = "aimed crash";

    let rounds = some_rounds(script, draw);
    let faults = rounds.iter().flat_map(|it| &it.faults).map(|it| &it.1);
    let extras = faults.filter(|it| !it.is_end() && !matches!(it, Fault::Partition(_)));
    let mut kinds = Vec::from_iter(extras.map(Fault::name).chain([AIMED_CRASH]));
    kinds.sort_unstable();
    kinds.dedup();
    draw.shuffle(&mut kinds);
    kinds.truncate(1 + draw.index(kinds.len() + 1));

    for round in rounds {
        round.aimed_crash.take_if(|_| kinds.contains(&AIMED_CRASH));
        let all = round.faults.clone();
        let kept = Vec::from_iter(
            all.iter()
                .filter(|it| !it.1.is_end() && !kinds.contains(&it.1.name())),
        );
        round
            .faults
            .retain(|event| kept.iter().any(|it| *it == event || event.1.ends(&it.1)));
    }
}

fn remove_delays(script: &mut RoundScript, _: usize, draw: &mut Draw) {
    if *draw.pick(&[true, false]) {
        script.has_holds = false;
    } else {
        script.delay_us_max = None;
    }
}

fn remove_updates(script: &mut RoundScript, _: usize, draw: &mut Draw) {
    let (updates, stranded) = *draw.pick(&[(1, 0), (1, 1), (1, 4), (4, 1), (6, 6), (12, 12)]);
    for round in some_rounds(script, draw) {
        round.updates = round.updates.min(updates);
        round.stranded = round.stranded.min(stranded);
    }
}

/// Removes the reads of all rounds but the last one or two.
fn remove_reads(script: &mut RoundScript, _: usize, draw: &mut Draw) {
    script.quiet_rounds = script.rounds.len().saturating_sub(1 + draw.index(2));
    if *draw.pick(&[true, false]) {
        let quiet = script.rounds[..script.quiet_rounds].iter_mut();
        for round in quiet.filter(|it| it.ending == Ending::ReadBack) {
            round.ending = Ending::Acknowledgement;
        }
    }
}
