//! Finds the symptoms of a run in which no checker has found a violation.

use std::collections::BTreeMap;

use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::judge::evidence::{Evidence, Symptom};
use tribunal_engine::judge::{level, refusals};
use tribunal_engine::recovery::{error_pattern, text_of};
use tribunal_histories::{EventRecord, History, Kind, Outcome, Process};

use super::Judge;
use super::programs::request;
use crate::config::settings::advice::Change;
use crate::config::tables::client::lists;
use crate::omissions::{NO_FAILOVER, VALUE_MISSING, mismatch_unexplained};

/// The events that only nodes with elections report.
const ELECTION_EVENTS: [&str; 3] = ["vote", "promise", "epoch"];

/// The number of times that compare-and-sets must get an error before it is taken for their answer to a mismatch.
const MISMATCHES_MIN: usize = 5;

impl Judge<'_> {
    pub(super) fn add_symptoms(
        &self,
        history: &History,
        verdict: &Verdict,
        evidence: &mut Evidence,
        stop: &dyn Fn() -> bool,
    ) {
        if verdict.answer() != Answer::Valid {
            return;
        }

        evidence.omit_all(self.missing_failover());
        if self.plan.has_clients() && self.plan.database_protocol().is_none() {
            evidence.omit_all(self.false_mismatch(history, stop));
            evidence.omit_all(self.missing_value(history, stop));
        }
    }

    /// A fixed primary may be needed, but a leader that was elected should be replaced.
    fn missing_failover(&self) -> Option<Symptom> {
        let events = &self.run.printed.coverage()?.events;
        let has_elections = ELECTION_EVENTS.iter().any(|it| events.contains_key(*it));
        let node = self.run.needed.iter().next().filter(|_| has_elections)?;
        let absent = self.plan.settings.label(node);
        let symptom = NO_FAILOVER.with(format!(
            "the nodes hold elections, but a fresh copy completed no update without {absent}: if failover is only slow"
        ));
        Some(symptom.advising(self.plan.settings.advise(Change::ToleratesMinority)))
    }

    /// Returns what errors have in common if only their numbers differ.
    fn kind_of_error(&self, end: &EventRecord) -> (Option<u16>, String) {
        let status = self.run.error_details.of(end).and_then(|it| it.status);
        (status, error_pattern(&end.error))
    }

    /// Returns the most frequent failure that only compare-and-sets get, if it seems to mean a mismatch.
    fn usual_mismatch(&self, history: &History) -> Option<EventRecord> {
        // An operation that has never succeeded has no mismatches.
        let mut successes = history.operations().filter(|it| it.outcome == Outcome::Ok);
        let has_succeeded = self.run.working.iter().any(|it| it == "cas")
            || successes.any(|it| history.function(it.function) == "cas");
        if !has_succeeded {
            return None;
        }

        let (mut by_kind, mut is_calm) = (BTreeMap::<_, Vec<_>>::new(), true);
        for (position, event) in history.events().iter().enumerate() {
            is_calm &= event.process() != Process::Nemesis;
            if matches!(event.kind, Kind::Fail | Kind::Info) && event.process() != Process::Nemesis
            {
                let end = history.record(position);
                by_kind
                    .entry(self.kind_of_error(&end))
                    .or_default()
                    .push((end, is_calm));
            }
        }

        let is_refused_cas = |it: &EventRecord| it.kind == Kind::Fail && &*it.function == "cas";
        let of_cas = by_kind
            .into_values()
            .filter(|all| all.iter().all(|it| is_refused_cas(&it.0)));
        let all = of_cas
            .max_by_key(Vec::len)
            .filter(|it| it.len() >= MISMATCHES_MIN)?;
        let (first, is_before_faults) = all.into_iter().next()?;

        let general = &self.plan.settings.tables.client.get_ref().definite;
        let is_answer = match self.run.error_details.of(&first) {
            Some(detail) => {
                detail.is_reply()
                    && !detail.mentions_leader
                    && (is_before_faults || !lists(general, &text_of(&first.error)))
            }
            None => is_before_faults,
        };
        is_answer.then_some(first)
    }

    fn false_mismatch(&self, history: &History, stop: &dyn Fn() -> bool) -> Option<Symptom> {
        let usual = self
            .usual_mismatch(history)
            .filter(|_| !self.plan.allows_stale_reads())?;
        let kind = self.kind_of_error(&usual);
        // During faults, a failure without a reason may have any cause.
        let first_fault = history.records().find(|it| it.process == Process::Nemesis);
        let is_calm = |end: &EventRecord| {
            first_fault
                .as_ref()
                .is_none_or(|it| end.time_ns < it.time_ns)
        };
        let is_mismatch = |end: &EventRecord| {
            self.kind_of_error(end) == kind && (!end.error.is_nil() || is_calm(end))
        };

        refusals::has_false_mismatch(history, &request(self.plan), is_mismatch, stop)
            .then(|| mismatch_unexplained(&usual.function, &text_of(&usual.error)))
    }

    /// Finds a read that seems to have found no value although there was one, if `absent` does not list its reply.
    fn missing_value(&self, history: &History, stop: &dyn Fn() -> bool) -> Option<Symptom> {
        let entry = |end: &EventRecord| self.run.error_details.of(end)?.absent();
        let answered = refusals::with_absences(history, |it| entry(it).is_some())?;
        let verdict = level::check(
            &answered,
            &request(self.plan),
            self.plan.level.as_ref(),
            stop,
        );

        let mut reads = history.records().filter(|it| &*it.function == "read");
        let (entry, read) = reads.find_map(|it| Some((entry(&it)?, it)))?;
        (verdict.answer() == Answer::Invalid).then(|| {
            let symptom = VALUE_MISSING.with(format!(
                "a read got '{}' for a key that must have had a value, so a write may be lost: if that reply means no value",
                text_of(&read.error)
            ));
            let operation = &read.function;
            symptom.advising(self.plan.settings.advise(Change::Absent { operation, entry }))
        })
    }
}
