//! Checks that the faults of a run were injected as planned, and had an effect.

use std::collections::BTreeMap;

use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::judge::omission::kinds::SCHEDULE_INCOMPLETE;
use tribunal_engine::plan::nemesis::{Capability, Fault, ScheduledRound, Target};
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::util::quantity::counted;
use tribunal_histories::NodeId;

use super::Faults;
use super::bootstrap::count_bootstraps;
use crate::omissions::SCHEDULED_FAULT_SKIPPED;
use crate::server::cluster::context::RunContext;

impl Faults {
    /// Completes the evidence of the faults, and removes from the coverage those that had no effect.
    pub(crate) fn collect_evidence(&self, run: &mut RunContext, coverage: &mut Coverage) {
        run.network.count_effects(&mut run.evidence);
        self.check_schedule(run);
        count_bootstraps(run, coverage);
        limit_to_effects(coverage, run.log.injected(), &run.evidence);

        // Former members need not serve.
        let outside = run.membership.outside();
        coverage
            .nodes
            .retain(|node, it| it.all.ok > 0 || !outside.contains(*node));
    }

    /// Records if the run has lacked some of the faults that were planned for it.
    fn check_schedule(&self, run: &mut RunContext) {
        let isolates_all = |round: &ScheduledRound| {
            let Target::Nodes(named) = &round.target else {
                return false;
            };
            round.family.needs.contains(&Capability::Partition)
                && NodeId::all(run.plan.nodes).all(|node| named.contains(&node))
        };
        if run.plan.schedule.iter().any(isolates_all) {
            return run.evidence.omit(SCHEDULED_FAULT_SKIPPED.case(
                "partition-of-all",
                "a scheduled partition cuts no link, because `of` names every node: name only one side",
            ));
        }

        let count = |faults: &[(u64, Fault)]| faults.iter().filter(|it| !it.1.is_end()).count();
        let earlier = run.plan.repeated.as_ref();
        // A round of `membership` or of a momentary fault has two steps, and no end.
        let steps = run.plan.schedule.iter().map(|it| {
            1 + usize::from(
                it.family.changes_members()
                    || it.family.spec().is_some_and(|it| it.is_momentary) && !it.duration.is_zero(),
            )
        });
        let planned = earlier.map_or(steps.sum(), |earlier| count(&earlier.faults));
        let injected = count(run.log.injected());
        if injected < planned && !self.tolerance.has_skipped && run.failure.is_none() {
            run.evidence.omit(SCHEDULE_INCOMPLETE.with(format!(
                "a run had only {injected} of its {}: raise --time-limit or --ops, and check that they do not \
                 overlap, and that the cluster has enough nodes for each",
                counted(planned as u64, "scheduled fault")
            )));
        }
    }
}

/// Counts no more faults of a kind than their effect has occurred. Kinds with the same effect share its count.
fn limit_to_effects(coverage: &mut Coverage, faults: &[(u64, Fault)], evidence: &Evidence) {
    let kinds = faults.iter().map(|it| it.1.kind());
    let effects = BTreeMap::from_iter(kinds.filter_map(|it| Some((it.name, it.evidence?))));

    let mut unexplained = evidence.effects.clone();
    for (name, effect) in effects {
        if let Some(covered) = coverage.faults.get_mut(name) {
            let left = unexplained.entry(effect).or_default();
            covered.count = covered.count.min(*left);
            *left -= covered.count;
        }
    }
}
