//! The branches of a run, and the coverage features by which the guide chooses them.
//!
//! A feature is the outcome of an operation together with the last two faults or recoveries, such as "a `Get` succeeds
//! after a kill and a partition", or a state of the cluster that protocol events show.

use std::collections::BTreeMap;

use tribunal_engine::plan::lineage::Lineage;
use tribunal_engine::plan::script::Script;
use tribunal_histories::Digest;

/// With at most this many branches, 14 bits of a seed are zero. So a random number in a regression file keeps its run.
const BRANCHES_MAX: usize = 2;

/// Returns the root of a seed, and the time and the seed of each branch.
pub(super) fn split(seed: u64) -> (u64, Vec<(u64, u64)>) {
    let lineage = Lineage::of(seed);
    let branches = lineage.branches();
    if lineage.warm_up().is_some() || branches.len() > BRANCHES_MAX {
        return (seed, Vec::new());
    }
    (lineage.root, branches)
}

/// The features, each with the time at which it first appeared.
#[derive(Debug, Default)]
pub(super) struct Features(pub(super) BTreeMap<u64, u64>);

impl Features {
    /// Records the end of an operation, in a run that has had the faults of `script` so far.
    pub(super) fn record(
        &mut self,
        outcome: (&str, bool),
        script: &Script,
        state: Option<Digest>,
        now_us: u64,
    ) {
        let faults = script.faults.iter().rev().take(2);
        let feature = faults.fold(Digest::default().then(&outcome), |digest, it| {
            digest.then(it.1.name())
        });
        for feature in state.into_iter().chain([feature]) {
            self.0.entry(feature.0).or_insert(now_us);
        }
    }
}
