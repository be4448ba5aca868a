//! Counts what a run has shown for the [obligations](tribunal_engine::judge::obligation) of its audit.

use tribunal_checkers::{Answer, CheckerEntry, Verdict};
use tribunal_engine::conclude::ledger::replicas;
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::judge::level;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::workload::large_values::has_large_value;
use tribunal_histories::{History, NodeId, Outcome};

use super::Judge;
use crate::server::logs::lines::Line;

impl Judge<'_> {
    pub(super) fn add_counts(&self, history: &History, verdict: &Verdict, evidence: &mut Evidence) {
        let (run, settings) = (self.run, &self.plan.settings);
        let mut shown = vec![(Obligation::AssertionsRead, u64::from(run.received.is_read))];
        for (index, ends) in run.ends.iter().enumerate() {
            let node = || settings.label(NodeId::from_index(index));
            shown.push((Obligation::ExitStatus { node: node() }, ends.examined));
            shown.push((Obligation::Upgrade { node: node() }, ends.upgrades));
            if let Some(printed) = run.printed.coverage()
                && ends.upgrades > 0
            {
                let name = NodeId::from_index(index).to_string();
                replicas::count_upgrade(printed, &name, &mut evidence.counts);
            }
        }

        for name in self.plan.checkers() {
            let count = u64::from(has_judged(verdict, name));
            let name = name.to_owned();
            shown.push((Obligation::Checker { name }, count));
        }
        shown.push((
            Obligation::LargeValue,
            large_reads(history, self.plan.declarations()),
        ));

        // A count of 0 would add an obligation, which only the plan should do here.
        for (obligation, count) in shown.into_iter().filter(|it| it.1 > 0) {
            evidence.counts.add(obligation, count);
        }

        if self.plan.allows_stale_reads() {
            level::add_evidence(history, verdict, evidence);
        }

        // No plan can know which groups print events.
        let events = evidence.events.as_deref();
        let reports =
            |node: NodeId| events.is_some_and(|it| it.reporting.contains_key(&node.to_string()));
        for obligation in self.plan.event_obligations(run.unused, reports) {
            evidence.counts.add(obligation, 0);
        }
    }

    /// Counts the jobs that each worker has finished. One worker can satisfy `at_least_once` while its replicas are idle.
    pub(super) fn count_jobs(&self, lines: &[Line], evidence: &mut Evidence) {
        let settings = &self.plan.settings;
        let properties = &settings.output.at_least_once;
        let mut jobs = vec![0; self.plan.nodes];
        for line in lines {
            if properties.iter().any(|it| it.pattern.is_match(&line.text)) {
                jobs[line.node.index()] += 1;
            }
        }

        let sets = self.plan.replica_sets(self.run.unused).into_iter();
        let workers = sets.filter(|set| set.len() > 1 && set.iter().any(|it| jobs[it.index()] > 0));
        for worker in workers.flatten() {
            let node = settings.label(worker);
            evidence
                .counts
                .add(Obligation::Worker { node }, jobs[worker.index()]);
        }
    }
}

/// Returns whether a verdict has a part in which this checker has decided.
fn has_judged(verdict: &Verdict, checker: &str) -> bool {
    // A built-in model may have several names.
    let canonical = |name| CheckerEntry::named(name).map_or(name, |entry| entry.name);
    let is_it = canonical(&verdict.checker) == canonical(checker);
    is_it && verdict.answer() != Answer::Unknown
        || verdict.parts.iter().any(|part| has_judged(part, checker))
}

fn large_reads(history: &History, declarations: Declarations) -> u64 {
    let reads = history.operations().filter(|it| {
        it.outcome == Outcome::Ok
            && declarations
                .of(history.function(it.function))
                .never_updates()
    });
    reads
        .filter(|it| has_large_value(&history.value(it.output)))
        .count() as u64
}
