//! Stores and adds the totals of sweeps. `verdict.json` has only a part of them.

use serde::{Deserialize, Serialize};
use tribunal_histories::{NodeId, SortedMap, SortedSet};

use crate::judge::evidence::Evidence;
use crate::run::coverage::{Coverage, Operations, Silence};
use crate::search::totals::{Run, Totals};

type ByName = SortedMap<&'static str, u64>;
type Runs = SortedMap<String, SortedSet<Run>>;

/// The fields of [`Totals`] that can affect a verdict.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub(super) struct Counted {
    runs: u64,
    valid: u64,
    operations: Operations,
    evidence: Evidence,
    coverage: SortedMap<&'static str, Coverage>,
    /// The runs in which a node was silent, by workload. A sum of operations does not show them.
    silences: Vec<(&'static str, NodeId, Silence)>,
    probes: Vec<((&'static str, &'static str), u64)>,
    faults: ByName,
    notes: ByName,
    exercised: ByName,
    failures: Runs,
    undecided: Runs,
    panics: Runs,
    differing: SortedSet<Run>,
}

impl Counted {
    pub(super) fn of(totals: Totals) -> Self {
        let silences = totals.coverage.iter().flat_map(|(workload, covered)| {
            let nodes = covered.nodes.iter();
            nodes.filter_map(|(node, it)| Some((*workload, *node, it.silence?)))
        });

        Self {
            silences: silences.collect(),
            runs: totals.runs,
            valid: totals.valid,
            operations: totals.operations,
            evidence: totals.evidence,
            coverage: totals.coverage,
            probes: totals.probes.into_iter().collect(),
            faults: totals.faults,
            notes: totals.notes,
            exercised: totals.exercised,
            failures: totals.failures,
            undecided: totals.undecided,
            panics: totals.panics,
            differing: totals.differing,
        }
    }

    pub(super) fn add_to(self, sum: &mut Totals) {
        sum.runs += self.runs;
        sum.valid += self.valid;
        sum.operations += self.operations;
        sum.evidence.add(&self.evidence);
        sum.evidence.assertions.add(&self.evidence.assertions);

        // With the highest seed, a silence of the whole sweep gives way to that of one of its runs.
        for (workload, covered) in &self.coverage {
            sum.coverage
                .entry(workload)
                .or_default()
                .add(u64::MAX, covered);
        }
        for (workload, node, silence) in self.silences {
            let covered = sum.coverage.entry(workload).or_default();
            let known = &mut covered.nodes.entry(node).or_default().silence;
            let both = known.take().into_iter().chain([silence]);
            *known = both.min_by_key(|it| (!it.is_final, it.seed));
        }

        add_counts(&mut sum.probes, self.probes);
        add_counts(&mut sum.faults, self.faults);
        add_counts(&mut sum.notes, self.notes);
        add_counts(&mut sum.exercised, self.exercised);

        add_runs(&mut sum.failures, self.failures);
        add_runs(&mut sum.undecided, self.undecided);
        add_runs(&mut sum.panics, self.panics);
        sum.differing.extend(self.differing);
    }
}

fn add_counts<K: Ord>(sum: &mut SortedMap<K, u64>, more: impl IntoIterator<Item = (K, u64)>) {
    for (name, count) in more {
        *sum.entry(name).or_default() += count;
    }
}

fn add_runs(sum: &mut Runs, more: Runs) {
    for (name, runs) in more {
        sum.entry(name).or_default().extend(runs);
    }
}
