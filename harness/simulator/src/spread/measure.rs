//! Runs many trials of a case on several threads, and computes their statistics. The results do not depend on the
//! number of threads.

use serde::Serialize;
use tribunal_histories::Digest;
use tribunal_protocols::Bugs;
use tribunal_protocols::draw::{Domain, Draw};
use tribunal_session::parallel::in_parallel;

use super::cases::Case;
use super::rounds::{Spread, spread};

#[derive(Clone, Copy)]
pub struct Trials {
    pub count: u64,
    /// The seed of all trials.
    pub seed: u64,
    /// How many trials run at the same time.
    pub jobs: usize,
}

/// Returns the number of rounds after which a trial always ends. It is many times what any trial needs.
pub(super) fn rounds_max(nodes: usize) -> u32 {
    60 + 10 * nodes.max(2).ilog2()
}

/// Runs the trials of a case. Calls `ended` after each. A trial depends only on the seed, the case and its own number.
pub(super) fn measure(
    case: Case,
    bugs: Bugs,
    trials: Trials,
    mut ended: impl FnMut() + Send,
) -> Vec<Spread> {
    let config = case.config(bugs);
    let name = Digest::default().then(&case.name()).then(&case.nodes()).0;
    let numbers: Vec<_> = (0..trials.count).collect();
    let trial = |number: &u64| {
        let seed = Draw::keyed(trials.seed, Domain::Generator, name, *number).next_u64();
        spread(&config, seed, rounds_max(case.nodes()))
    };
    in_parallel(trials.jobs, &numbers, trial, |_| ended())
}

/// The results of all trials of a case.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Measurement {
    pub(super) trials: u64,
    /// The round in which the last node that heard the update heard it.
    pub(super) rounds: Mean,
    /// The same round in the 99th percentile of the trials.
    pub(super) p99: u32,
    /// The share of nodes that never heard the update.
    pub(super) residue: Mean,
    /// The share of trials in which all nodes heard it.
    pub(super) reached_all: f64,
    /// The number of contacts to other nodes, for each node.
    pub(super) contacts: f64,
    /// The number of messages, for each node.
    pub(super) messages: f64,
    /// The residue that would follow if each contact reached a random node: e to the power of minus contacts.
    missed_at_random: f64,
}

impl Measurement {
    pub(super) fn of(nodes: usize, outcomes: &[Spread]) -> Self {
        let nodes = nodes as f64;
        let mean = |value: fn(&Spread) -> f64| Mean::of(outcomes.iter().map(value)).mean / nodes;
        let missed = |outcome: &Spread| 1.0 - outcome.reached as f64 / nodes;
        let all = outcomes.iter().filter(|outcome| missed(outcome) <= 0.0);
        let contacts = mean(|outcome| outcome.contacts as f64);
        let rounds = sorted_rounds(outcomes);
        Self {
            trials: outcomes.len() as u64,
            rounds: Mean::of(rounds.iter().copied().map(f64::from)),
            p99: quantile(&rounds, 0.99),
            residue: Mean::of(outcomes.iter().map(missed)),
            reached_all: all.count() as f64 / outcomes.len().max(1) as f64,
            contacts,
            messages: mean(|outcome| outcome.messages as f64),
            missed_at_random: (-contacts).exp(),
        }
    }
}

pub(super) fn sorted_rounds(outcomes: &[Spread]) -> Vec<u32> {
    let mut rounds: Vec<u32> = outcomes.iter().map(|outcome| outcome.rounds).collect();
    rounds.sort_unstable();
    rounds
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub(super) struct Mean {
    pub(super) mean: f64,
    /// The standard error.
    pub(super) error: f64,
}

impl Mean {
    fn of(values: impl Iterator<Item = f64> + Clone) -> Self {
        let count = values.clone().count().max(1) as f64;
        let mean = values.clone().sum::<f64>() / count;
        let squares: f64 = values.map(|value| (value - mean).powi(2)).sum();
        let error = (squares / (count - 1.0).max(1.0) / count).sqrt();
        Self { mean, error }
    }
}

/// Returns the smallest value such that this share of the sorted values is not above it (nearest rank).
fn quantile(sorted: &[u32], share: f64) -> u32 {
    let rank = (sorted.len() as f64 * share).ceil() as usize;
    let index = rank.saturating_sub(1).min(sorted.len().saturating_sub(1));
    sorted.get(index).copied().unwrap_or(0)
}

/// Returns two values between which the true quantile lies, at four standard errors of the rank and for any
/// distribution. The upper value is `None` if the sample is too small.
pub(super) fn quantile_bounds(sorted: &[u32], share: f64) -> (u32, Option<u32>) {
    let count = sorted.len() as f64;
    let spread = 4.0 * (count * share * (1.0 - share)).sqrt();
    let low = quantile(sorted, ((count * share - spread) / count).max(0.0));
    let high = count * share + spread + 1.0;
    let high = (high < count).then(|| quantile(sorted, high / count));
    (low, high)
}

#[cfg(test)]
mod tests {
    use tribunal_protocols::gossip::Mode;

    use super::*;

    #[test]
    fn the_same_seed_measures_the_same_on_any_number_of_threads() {
        let of = |seed, jobs| {
            let count = 40;
            let trials = Trials { count, seed, jobs };
            let case = Case::AntiEntropy(Mode::PushPull, 32);
            measure(case, Bugs::NONE, trials, || {})
        };
        assert_eq!(of(1, 1), of(1, 3));
        assert_ne!(of(1, 2), of(2, 2));
    }

    #[test]
    fn means_have_errors_and_quantiles_bounds() {
        let mean = Mean::of([1.0, 2.0, 3.0, 4.0].into_iter());
        assert!((mean.mean - 2.5).abs() < 1e-12);
        assert!((mean.error - (5.0_f64 / 3.0 / 4.0).sqrt()).abs() < 1e-12);
        assert_eq!(Mean::of(std::iter::empty()), Mean::default());
        let sorted: Vec<u32> = (1..=10_000).collect();
        assert_eq!(quantile(&sorted, 0.99), 9_900);
        let (low, high) = quantile_bounds(&sorted, 0.99);
        assert!((9_855..9_865).contains(&low) && (9_936..9_945).contains(&high.unwrap()));
        assert_eq!(quantile_bounds(&sorted[..50], 0.99).1, None);
        assert_eq!(quantile(&[], 0.5), 0);
    }
}
