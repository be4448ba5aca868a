//! The evidence for an answer: successful operations, faults, probes, and tested properties. Without the first two, a
//! valid answer would mean nothing. The others are reported, but required only if the user wants that.

use tribunal_histories::{SortedMap, SortedSet};

use crate::coverage::{Gap, Topic, outcomes};
use crate::experiment::{Experiment, Pace};
use crate::nemesis::is_end;
use crate::quantity::counted;
use crate::totals::Totals;

/// Counts the faults by kind, without those that only end others.
pub(super) fn harm(totals: &Totals) -> SortedMap<&'static str, u64> {
    let mut counts = totals.faults.clone();
    counts.retain(|kind, count| *count > 0 && !is_end(kind));
    counts
}

/// Returns what the runs had to cover but did not.
pub(super) fn gaps<E: Experiment>(plans: &[E], totals: &Totals) -> Vec<Gap> {
    let are_judged = plans.iter().all(|plan| plan.claim().is_none());
    if totals.operations.ok == 0 && are_judged {
        let outcomes = outcomes(totals.operations);
        let text = format!("no operation succeeded: {outcomes}");
        return vec![Gap::new(Topic::Operations, text)];
    }

    let gaps = plans.iter().flat_map(|plan| {
        let coverage = totals.coverage.get(plan.workload().name);
        let describe_node = |seed, node| plan.describe_node(seed, node);
        let gaps = coverage.map(|coverage| coverage.gaps(&plan.demands(), &describe_node));
        gaps.unwrap_or_default()
    });
    let mut gaps: Vec<_> = gaps.collect();
    // Several plans may have the same workload.
    let mut seen = SortedSet::new();
    gaps.retain(|gap: &Gap| seen.insert(gap.text.clone()));
    // Whoever does not answer clients cannot show by answers that it outlasts faults.
    gaps.retain(|_| are_judged);
    if plans.iter().any(|plan| !plan.is_fair_weather()) && harm(totals).is_empty() {
        let text = "faults were asked for, and none struck: run more seeds or longer, or ask for `--nemesis none`";
        // One gap says it all. Otherwise, each kind of fault would be listed as missing.
        gaps.retain(|gap| gap.topic != Topic::Faults);
        gaps.push(Gap::new(Topic::Faults, text.to_owned()));
    }
    gaps
}

/// Returns the operations that were always rejected.
pub(super) fn refused<E: Experiment>(plans: &[E], totals: &Totals) -> SortedSet<&'static str> {
    let refused = plans.iter().filter_map(|plan| {
        let coverage = totals.coverage.get(plan.workload().name)?;
        Some(coverage.refused(&plan.demands()))
    });
    refused.flatten().collect()
}

/// Returns the probes that no run hit, and the cluster properties that none tested: the name of each, and the same as a
/// reason for an answer.
pub(super) fn untested<E: Experiment>(plans: &[E], totals: &Totals) -> Vec<(String, String)> {
    // Only a few seeds draw each of the other workloads.
    let is_fixed = |workload: &str| {
        let mut fixed = plans.iter().filter(|plan| !plan.is_drawn());
        fixed.any(|plan| plan.workload().name == workload)
    };
    let unmet = totals.probes.iter();
    let unmet = unmet.filter(|((workload, _), runs)| **runs == 0 && is_fixed(workload));
    let probes = unmet.map(|((workload, probe), _)| {
        let reason = format!("no run of {workload} hit the probe “{probe}”");
        (format!("“{probe}” of {workload}"), reason)
    });
    let simulated = plans.iter().find(|plan| plan.pace() == Pace::Simulated);
    let properties = simulated.map_or(&[][..], |plan| plan.properties()).iter();
    let is_tested = |id| totals.exercised.get(id).is_some_and(|count| *count > 0);
    let properties = properties.filter(|info| !is_tested(info.id)).map(|info| {
        let reason = format!("no run put {} ({}) to the test", info.id, info.name);
        (info.id.to_owned(), reason)
    });
    properties.chain(probes).collect()
}

/// From this many runs on, a probe that none has hit is not just rare.
const THOROUGH_RUNS: u64 = 5_000;

/// Reports the probes of the protocol that many runs had to hit, and none did: a log that is never compacted, for example.
pub(super) fn unreached<E: Experiment>(plans: &[E], totals: &Totals) -> Option<String> {
    // A probe that has the name of one of the workload is counted with that.
    let of_workload = |name| {
        totals
            .probes
            .iter()
            .any(|((_, probe), runs)| *probe == name && *runs > 0)
    };
    let is_hit = |probe: &'static str| totals.notes.contains_key(probe) || of_workload(probe);
    let expected = plans.last()?.expected_probes().iter();
    let unreached: Vec<_> = expected
        .filter(|probe| !is_hit(probe))
        .map(|probe| format!("“{probe}”"))
        .collect();

    let runs = counted(totals.runs, "run");
    (totals.runs >= THOROUGH_RUNS && !unreached.is_empty())
        .then(|| format!("in {runs} it never happened that {}", unreached.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_ends_a_fault_does_no_harm() {
        let mut totals = Totals::default();
        totals.faults.extend([("full disk", 2), ("disk space", 2)]);
        assert!(harm(&totals).keys().eq(&["full disk"]));
    }
}
