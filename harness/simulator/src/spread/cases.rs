//! How fast gossip spreads and which nodes it misses: statistics over many clusters of the real protocol.
//!
//! A single run cannot show an error here. `rounds` runs nodes in synchronous rounds, and `measure`
//! repeats that often enough for statistics. `reference` has the results of theory and of other
//! measurements, with a tolerance for each. A measurement outside its tolerance is a counterexample.

use std::fmt;

use serde::Serialize;
use serde_json::json;
use tribunal_protocols::Bugs;
use tribunal_protocols::contract::Configuration;
use tribunal_protocols::gossip::{Config, Mode, Rumours};

use super::measure::{Measurement, Trials, measure};
use super::reference::compare;

/// What is measured: a row of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Case {
    /// S-G1, anti-entropy until all nodes know one update: the mode, and the number of nodes.
    AntiEntropy(Mode, usize),
    /// S-G2 and S-G3, rumour mongering without anti-entropy: the variant, the number of nodes, and `k`.
    Rumour(Rumours, usize, u64),
}

impl Case {
    pub fn nodes(self) -> usize {
        match self {
            Self::AntiEntropy(_, nodes) | Self::Rumour(_, nodes, _) => nodes,
        }
    }

    pub(super) fn config(self, bugs: Bugs) -> Config {
        let config = Config::of(self.nodes()).with_bugs(bugs);
        match self {
            Self::AntiEntropy(mode, _) => Config {
                mode,
                rumours: Rumours::Off,
                ..config
            },
            Self::Rumour(rumours, _, fan_out) => Config {
                mode: Mode::Off,
                rumours,
                fan_out,
                ..config
            },
        }
    }

    /// Returns the name: `push`, `forward-once k=3`.
    pub(super) fn name(self) -> String {
        let (variant, k) = match self {
            Self::AntiEntropy(mode, _) => (json!(mode), String::new()),
            Self::Rumour(rumours, _, k) => (json!(rumours), format!(" k={k}")),
        };
        variant.as_str().unwrap_or_default().to_owned() + &k
    }
}

/// The result of comparing a measurement with its references.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Judged {
    /// Everything that has a reference is within its tolerance.
    Within,
    /// Something is outside its tolerance.
    Outside { because: String },
    /// There is no reference for it.
    NoReference,
    /// The user stopped it before there were enough trials.
    Incomplete,
}

/// A row of the table: a case, its measurement, and the judgement.
#[derive(Clone, Debug, Serialize)]
pub struct Row {
    pub name: String,
    pub nodes: usize,
    /// The property that is violated if the row is outside its tolerance: GI3, convergence within a number of rounds,
    /// or GI6, the coverage of rumours.
    pub property: &'static str,
    pub measured: Measurement,
    /// The expected result, in words.
    expected: String,
    pub judged: Judged,
    #[serde(skip)]
    pub(super) case: Case,
}

impl Row {
    /// Measures a case and judges it. `ended` is called after every trial.
    ///
    /// The tolerances come from the sample, so a small one proves no deviation. A larger one decides then.
    pub fn of(case: Case, bugs: Bugs, trials: Trials, ended: impl FnMut() + Send) -> Self {
        let (row, count) = (
            Self::of_sample(case, bugs, trials, ended),
            default_trials(case).min(CONFIRMING_TRIALS),
        );
        if trials.count < count && matches!(row.judged, Judged::Outside { .. }) {
            return Self::of_sample(case, bugs, Trials { count, ..trials }, || {});
        }
        row
    }

    fn of_sample(case: Case, bugs: Bugs, trials: Trials, ended: impl FnMut() + Send) -> Self {
        let outcomes = measure(case, bugs, trials, ended);
        let measured = Measurement::of(case.nodes(), &outcomes);
        let (expected, mut judged) = match compare(case, &measured, &outcomes) {
            None => ("-".to_owned(), Judged::NoReference),
            Some((expected, Some(because))) => (expected, Judged::Outside { because }),
            Some((expected, None)) => (expected, Judged::Within),
        };
        // The user stopped it, and with too few trials it cannot be compared with theory.
        if measured.trials < trials.count {
            judged = Judged::Incomplete;
        }

        Self {
            name: case.name(),
            nodes: case.nodes(),
            property: match case {
                Case::AntiEntropy(..) => "GI3",
                Case::Rumour(..) => "GI6",
            },
            measured,
            expected,
            judged,
            case,
        }
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let measured = &self.measured;
        let mark = match self.judged {
            Judged::Within => "ok",
            Judged::Outside { .. } => "OUTSIDE",
            Judged::NoReference => "-",
            Judged::Incomplete => "incomplete",
        };

        write!(
            f,
            "{:<22}{:>7}{:>8}{:>9.2}{:>5}{:>10.5}{:>8.3}{:>10.2}{:>10.2}  {:<42}{mark}",
            self.name,
            self.nodes,
            measured.trials,
            measured.rounds.mean,
            measured.p99,
            measured.residue.mean,
            measured.reached_all,
            measured.contacts,
            measured.messages,
            self.expected,
        )
    }
}

/// The number of trials from which a sample has a reliable variance.
const CONFIRMING_TRIALS: u64 = 500;

pub const HEADING: &str = "spread by               nodes  trials   rounds  p99   residue  P(all)  contacts  messages  \
                               expected";

/// Returns the default number of trials for a case, which take at most a few minutes.
pub fn default_trials(case: Case) -> u64 {
    match (case, case.nodes()) {
        (Case::Rumour(..), ..=100) => 10_000,
        (Case::Rumour(Rumours::ForwardOnce, ..), _) => 2_000,
        (Case::Rumour(..), _) => 1_000,
        (_, ..=256) => 4_000,
        (_, ..=1024) => 2_000,
        (_, ..=4096) => 500,
        _ => 150,
    }
}

/// Returns the cases of S-G1: three modes for each size.
pub fn anti_entropy(nodes: &[usize]) -> Vec<Case> {
    let modes = [Mode::Push, Mode::Pull, Mode::PushPull].into_iter();
    let of = |mode| {
        nodes
            .iter()
            .map(move |nodes| Case::AntiEntropy(mode, *nodes))
    };
    modes.flat_map(of).collect()
}

/// Returns the cases of S-G2: forward-once to k others, including small clusters in which missed nodes are visible.
pub fn fan_out() -> Vec<Case> {
    let large = (2..=8).map(|k| (1000, k));
    let small = [(10, 3), (10, 5), (100, 5), (100, 8)];
    let case = |(nodes, k)| Case::Rumour(Rumours::ForwardOnce, nodes, k);
    large.chain(small).map(case).collect()
}

/// Returns the cases of S-G3: the rules by which Demers' nodes lose interest.
pub fn demers() -> Vec<Case> {
    let variants = [
        Rumours::BlindCoin,
        Rumours::FeedbackCoin,
        Rumours::FeedbackCounter,
        Rumours::BlindCounter,
    ];
    let of = |variant| (1..=5).map(move |k| Case::Rumour(variant, 1000, k));
    variants.into_iter().flat_map(of).collect()
}

/// Looks for a planted bug by statistics. Returns the first row that is outside its tolerance with the bug switched on.
pub fn hunt_by_statistics(bugs: Bugs) -> Option<Row> {
    let cases = [
        (Case::AntiEntropy(Mode::Push, 64), 300),
        (Case::AntiEntropy(Mode::PushPull, 64), 300),
        (Case::Rumour(Rumours::ForwardOnce, 10, 3), 6_000),
    ];
    let (seed, jobs) = (0, 1);
    let mut rows = cases.into_iter().map(|(case, count)| {
        let trials = Trials { count, seed, jobs };
        Row::of(case, bugs, trials, || {})
    });
    rows.find(|row| matches!(row.judged, Judged::Outside { .. }))
}

#[cfg(test)]
mod tests {
    use tribunal_protocols::registry::Protocol;

    use super::*;

    #[test]
    fn statistics_find_what_no_single_run_shows() {
        let gossip = Protocol::named("gossip").unwrap();
        assert!(hunt_by_statistics(Bugs::NONE).is_none());
        for (bug, property) in [("GD3", "GI3"), ("GD4", "GI3"), ("GD5", "GI6")] {
            let row = hunt_by_statistics(gossip.bugs_named([bug]).unwrap());
            assert_eq!(row.map(|row| row.property), Some(property), "{bug}");
        }
    }
}
