//! The references for measurements, with their tolerances.
//!
//! Every tolerance is four standard errors of the measurement, plus the uncertainty of the reference itself. Only one
//! in 16,000 correct rows is further off.

use tribunal_protocols::gossip::{Mode, Rumours};

use super::cases::Case;
use super::measure::{Measurement, quantile_bounds, rounds_max, sorted_rounds};
use super::rounds::Spread;

/// The rounds until all nodes know an update, as the mean and the 99th percentile, for push, pull and push-pull. An
/// independent program measured them in 20,000 trials. Theory: push takes log₂ n + ln n + O(1) (Frieze and Grimmett,
/// 1985; Pittel, 1987), push-pull log₃ n + O(log log n) (Karp, Schindelhauer, Shenker and Vöcking, FOCS 2000).
const ROUNDS: &[(usize, [(f64, u32); 3])] = &[
    (8, [(5.4, 9), (4.5, 8), (3.1, 5)]),
    (16, [(7.4, 11), (6.1, 10), (4.1, 6)]),
    (64, [(11.2, 15), (9.0, 13), (6.0, 7)]),
    (256, [(14.7, 19), (11.5, 16), (7.6, 9)]),
    (1024, [(18.1, 22), (13.8, 18), (9.2, 10)]),
    (4096, [(21.5, 25), (16.2, 21), (10.7, 12)]),
    (16384, [(24.9, 29), (18.3, 22), (12.1, 13)]),
];

/// The share of trials in which forward-once reaches all nodes, for a number of nodes and a k.
const REACHED_ALL: &[(usize, u64, f64)] = &[
    (10, 3, 0.870),
    (10, 5, 0.998),
    (100, 5, 0.577),
    (100, 8, 0.978),
    (1000, 6, 0.088),
    (1000, 7, 0.42),
    (1000, 8, 0.72),
];

/// The mean round in which forward-once reaches the last of 1,000 nodes that it reaches, for k from 2. The independent
/// program also counts the next round, in which that node tells others in vain. So it reports 17.4, 11.6, 9.2, …
const LAST_HEARD: [f64; 7] = [16.4, 10.6, 8.2, 7.0, 6.1, 5.6, 5.1];

/// The residues of Demers et al., table 2 (1,000 sites, blind, coin), k from 1.
const BLIND_COIN: [f64; 5] = [0.96, 0.205, 0.060, 0.021, 0.008];

/// Returns the expected result of a measurement in words, and the first thing that differs from it, if any. Returns
/// `None` if there is no reference for the case.
pub(super) fn compare(
    case: Case,
    measured: &Measurement,
    outcomes: &[Spread],
) -> Option<(String, Option<String>)> {
    match case {
        Case::AntiEntropy(mode, nodes) => {
            let (_, columns) = ROUNDS.iter().find(|(of, _)| *of == nodes)?;
            let (mean, p99) = match mode {
                Mode::Push => columns[0],
                Mode::Pull => columns[1],
                Mode::PushPull | Mode::Off => columns[2],
            };
            let wrong = wrong_rounds(case, measured, outcomes, (mean, p99));
            Some((format!("{mean} rounds, p99 {p99}"), wrong))
        }
        Case::Rumour(variant, nodes, k) => {
            Some(compare_rumour((variant, nodes, k), &case.name(), measured))
        }
    }
}

/// Returns the residue of a variant of rumour mongering, and the relative error of that reference.
fn residue(variant: Rumours, nodes: usize, k: u64) -> Option<(f64, f64)> {
    match (variant, nodes) {
        (Rumours::ForwardOnce, 1000..) => Some((forwarded_once(nodes, k), 0.01)),
        (Rumours::BlindCoin, 1000) => {
            let share = BLIND_COIN.get((k as usize).wrapping_sub(1));
            share.map(|share| (*share, 0.1))
        }
        // With k = 1, the rumour is a random walk that ends at the first node it has already visited, and the equation
        // has no root below 1.
        (Rumours::BlindCounter, 1000) if k > 1 => Some((fixed_point(k as f64), 0.03)),
        (Rumours::FeedbackCoin, 1000) => Some((fixed_point(k as f64 + 1.0), 0.03)),
        _ => None,
    }
}

/// Compares rumours like [`compare`]: which share of nodes they miss, and when they end.
fn compare_rumour(
    (variant, nodes, k): (Rumours, usize, u64),
    name: &str,
    measured: &Measurement,
) -> (String, Option<String>) {
    let (mut expected, mut wrong) = (Vec::new(), Vec::new());
    let percent = |share: f64| 100.0 * share;
    let (found, contacts) = (measured.residue.mean, measured.contacts);
    if let Some((share, slack)) = residue(variant, nodes, k) {
        expected.push(format!("residue {share:.5}"));
        let tolerance = 4.0 * measured.residue.error + slack * share;
        if (found - share).abs() > tolerance {
            let [found, share, tolerance] = [found, share, tolerance].map(percent);
            wrong.push(format!(
                "{name} missed {found:.3}% of {nodes} nodes; expected {share:.3}% ± {tolerance:.3}",
            ));
        }
    }

    // Whatever rule makes nodes lose interest, a node is missed only if every contact misses it (Demers et al., §1.4: s
    // = e^-m).
    let all = nodes as f64;
    let share = (1.0 - 1.0 / (all - 1.0)).powf(contacts * all);
    let tolerance = 4.0 * measured.residue.error + 0.05 * share;
    if nodes >= 1000 && (found - share).abs() > tolerance {
        let [found, share] = [found, share].map(percent);
        wrong.push(format!(
            "{name} missed {found:.3}% of {nodes} nodes; {contacts:.2} random contacts per node would miss {share:.3}%",
        ));
    }

    let is_once = variant == Rumours::ForwardOnce;
    let mut reached_all = REACHED_ALL.iter().filter(|_| is_once);
    if let Some((.., share)) = reached_all.find(|row| (row.0, row.1) == (nodes, k)) {
        expected.push(format!("P(all) {share}"));
        let found = measured.reached_all;
        let variance = share * (1.0 - share) / measured.trials.max(1) as f64;
        let tolerance = 4.0 * variance.sqrt() + 0.012;
        if (found - share).abs() > tolerance {
            let [found, share, tolerance] = [found, *share, tolerance].map(percent);
            wrong.push(format!(
                "{name} reached all {nodes} nodes in {found:.1}% of trials; expected {share:.1}% ± {tolerance:.1}",
            ));
        }
    }

    let last_heard = LAST_HEARD.get((k as usize).wrapping_sub(2));
    if let Some(round) = last_heard.filter(|_| is_once && nodes == 1000) {
        expected.push(format!("{round} rounds"));
        let (found, tolerance) = (measured.rounds.mean, 0.1 + 4.0 * measured.rounds.error);
        if (found - round).abs() > tolerance {
            wrong.push(format!(
                "{name} stopped spreading among {nodes} nodes after {found:.2} rounds on average; expected {round} ± {tolerance:.2}",
            ));
        }
    }

    if expected.is_empty() {
        expected.push("residue e^-contacts".to_owned());
    }
    (expected.join(", "), wrong.into_iter().next())
}

/// Returns the first difference in the rounds until all nodes know the update: in the mean, or in the 99th percentile.
fn wrong_rounds(
    case: Case,
    measured: &Measurement,
    outcomes: &[Spread],
    (mean, p99): (f64, u32),
) -> Option<String> {
    let (name, nodes) = (case.name(), case.nodes());
    let missed = outcomes.iter().filter(|outcome| outcome.reached < nodes);
    let missed = missed.count();
    if missed > 0 {
        return Some(format!(
            "{name} must reach all {nodes} nodes, but {missed} of {} trials had not done so after {} rounds",
            outcomes.len(),
            rounds_max(nodes),
        ));
    }

    let found = measured.rounds.mean;
    // The references have one decimal place.
    let tolerance = 0.1 + 4.0 * measured.rounds.error;
    if (found - mean).abs() > tolerance {
        return Some(format!(
            "{name} took {found:.2} rounds on average to reach all {nodes} nodes; expected {mean} ± {tolerance:.2}"
        ));
    }

    let (low, high) = quantile_bounds(&sorted_rounds(outcomes), 0.99);
    let fits = p99 + 1 >= low && high.is_none_or(|high| p99 <= high + 1);
    (!fits).then(|| {
        format!(
            "{name} took {} rounds at the 99th percentile to reach all {nodes} nodes; expected {p99} ± 1",
            measured.p99
        )
    })
}

/// Returns the residue of forward-once in a cluster of this size.
///
/// Each node that has heard the rumour tells k of the other n - 2 nodes: all but itself and the one that told it. A
/// node is missed if none of them chooses it. For large n this is s = e^(-k(1-s)).
pub(super) fn forwarded_once(nodes: usize, k: u64) -> f64 {
    let nodes = nodes as f64;
    let missed_by_one = (1.0 - k as f64 / (nodes - 2.0)).ln();
    let missed = |share: f64| (missed_by_one * nodes * (1.0 - share)).exp();
    (0..1000).fold(0.0, |share, _| missed(share))
}

/// Returns the solution below 1 of s = e^(-rate (1-s)), or 1 if there is none.
fn fixed_point(rate: f64) -> f64 {
    (0..10_000).fold(0.0, |share, _| f64::exp(-rate * (1.0 - share)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fixed_points_are_those_of_the_literature() {
        for (k, share) in [(2.0, 0.2032), (3.0, 0.0595), (4.0, 0.0198), (5.0, 0.0070)] {
            assert!((fixed_point(k) - share).abs() < 0.0001, "{k}");
        }
        assert!((fixed_point(1.0) - 1.0).abs() < 0.001);
        assert!((forwarded_once(1_000_000, 3) - fixed_point(3.0)).abs() < 0.0001);
        assert!((forwarded_once(1000, 2) - 0.202).abs() < 0.0006);
    }
}
