//! Makes the final operations, and repeats them until the cluster answers.
//!
//! For example, all faults end at second 10, and no final read is answered. Clients then ask again and again, less and
//! less often. If the cluster answers at second 50, the final reads start over.

use std::collections::BTreeSet;

use tribunal_checkers::CheckerEntry;
use tribunal_engine::plan::declarations::Effect;
use tribunal_engine::plan::declarations::defaults::usual_name;
use tribunal_engine::plan::generator::{Call, Generator};
use tribunal_engine::plan::model::ModelTraits;
use tribunal_engine::recovery::finals::{Finals, lagging};
use tribunal_engine::recovery::progress::Watch;
use tribunal_engine::recovery::{Ended, Part, Recoverable, Work};
use tribunal_histories::Value;

use super::Recovery;
use super::patience::{self, SHORT_WAIT_US};
use crate::server::plan::Plan;
use crate::server::plugins::workload::Listing;

/// Returns whether the final operations also precede the probes.
pub(super) fn reads_first(plan: &Plan, listing: &Listing) -> bool {
    if ModelTraits::of(plan.workload.model).accumulates {
        return false;
    }
    if !plan.has_own_workload() || listing.finals.is_empty() {
        return true;
    }

    // The user's checker may assume that nothing follows an operation that is only ever final.
    let is_harmless = |call: &Call| {
        let is_ordinary = listing.functions.contains(call.function);
        plan.declarations().may_be_repeated(call) && (is_ordinary || !has_plain_checker(plan))
    };
    // A checker that holds eventually sees only the last round anyway.
    let model = plan.workload.model;
    let has_model =
        CheckerEntry::named(model).is_some() || plan.settings.tables.model.contains_key(model);
    (has_model || has_plain_checker(plan)) && listing.finals.iter().all(is_harmless)
}

fn has_plain_checker(plan: &Plan) -> bool {
    let mut checkers = plan.settings.tables.checker.values();
    checkers.any(|it| it.eventually_ms.is_none())
}

impl Recovery<'_> {
    pub(super) fn finals(&self) -> Finals<'_> {
        let run = &self.cluster.run;
        Finals {
            attempts: &self.attempts()[self.finals.clone()],
            declarations: run.plan.declarations(),
            record: &run.recovery,
        }
    }

    /// Lists the different final operations that clients have made, each with its thread.
    pub(super) fn final_calls(&self) -> Vec<(usize, Call)> {
        let mut seen = BTreeSet::new();
        let attempts = self.finals().attempts.iter();
        let distinct = attempts
            .filter(|it| seen.insert((it.thread, it.call.function, &it.call.key, &it.call.value)));
        distinct.map(|it| (it.thread, it.call.clone())).collect()
    }

    /// Makes the first final operations. Some runs then idle, and make them again.
    pub(super) fn read(&mut self, finals: Box<dyn Generator>) {
        let watch = self.watch_of_finals();
        let log = &self.cluster.run.log;
        let (first_event, delay_us) = (log.events().len(), self.now_us() - log.healed_us());
        self.finals.start = self.attempts().len();
        self.perform(finals.clone());
        let mut last_event = self.cluster.run.log.events().len();

        if !self.pending_finals().is_empty() {
            self.pursue(watch, Self::retry_finals);
            let declarations = self.cluster.run.plan.declarations();
            let are_repeatable = self
                .final_calls()
                .iter()
                .all(|it| declarations.may_be_repeated(&it.1));
            if are_repeatable && !self.is_hung() && !self.cluster.run.waiting.is_abandoned {
                self.perform(finals.clone());
            }
            // A script that hangs makes its own retries.
            if !self.is_hung() {
                last_event = self.cluster.run.log.events().len();
            }
        }
        if self.idle() {
            self.perform(finals);
            last_event = self.cluster.run.log.events().len();
        }

        self.finals.end = self.attempts().len();
        self.cluster.recovered.finals = first_event..last_event;
        self.cluster.recovered.finals_delay_us = delay_us;
    }

    /// Begins the wait for final operations. Health checks and failed probes count towards it, and `settle_ms` leaves some.
    fn watch_of_finals(&self) -> Watch {
        let run = &self.cluster.run;
        let has_failed = run
            .recovery
            .failures()
            .any(|it| matches!(it.part, Part::Operation(_)));
        let healed_us = run
            .recovery
            .healed_us
            .filter(|_| self.probing_us.is_empty() || has_failed);

        let limit_us = self.limit_us();
        let after_settling_us =
            run.plan.settings.tables.faults.settle_us() + limit_us.min(SHORT_WAIT_US);
        Watch::new(
            healed_us.unwrap_or(self.now_us()),
            limit_us.max(after_settling_us),
        )
    }

    fn pending_finals(&mut self) -> Vec<(Call, Work)> {
        self.finals.end = self.attempts().len();
        if self.cluster.nodes.has_crashed() {
            return Vec::new();
        }
        self.finals().pending()
    }

    fn retry_finals(&mut self) -> Vec<Work> {
        let mut calls = Vec::from_iter(self.pending_finals().into_iter().map(|it| it.0));
        calls.dedup();
        self.call_everywhere(&calls);
        self.pending_finals().into_iter().map(|it| it.1).collect()
    }

    /// Has one client of each node make these calls.
    fn call_everywhere(&mut self, calls: &[Call]) -> Vec<Ended> {
        let threads = Vec::from_iter(
            self.client_nodes()
                .iter()
                .map(|node| self.threads_at(node)[0]),
        );
        self.call(
            calls
                .iter()
                .flat_map(|call| threads.iter().map(|thread| (*thread, call.clone())))
                .collect(),
        )
    }

    /// Repeats the final operations that clients have made, if there were probes since.
    pub(super) fn read_again(&mut self) {
        let mut calls = self.final_calls();
        if calls.is_empty() || self.attempts().len() == self.finals.end {
            return;
        }

        // The user's checker may rely on the pause.
        let plan = &self.cluster.run.plan;
        if has_plain_checker(plan) {
            self.pause(plan.settings.tables.faults.settle_us());
        }
        calls.retain(|it| {
            self.members()
                .contains(self.cluster.clients.node_of(&self.cluster.run, it.0))
        });
        self.call(calls);
    }

    /// Waits for the nodes whose reads lag, if the model takes whatever a final read lacks for lost.
    pub(super) fn await_elements(&mut self) {
        let plan = &self.cluster.run.plan;
        let declarations = plan.declarations();
        let is_replicated = plan.nodes > 1 && plan.trial.is_none();
        if !ModelTraits::of(plan.workload.model).accumulates || !is_replicated || !plan.has_probes()
        {
            return;
        }

        let mut reads = self.listing.finals.clone();
        if !plan.has_own_workload() && !declarations.has_logs() {
            reads.push(Call::new(plan.workload.final_read, Value::Nil, Value::Nil));
        }
        reads.retain(|it| declarations.of(it.function).effect == Effect::Read);
        for read in &mut reads {
            read.function = usual_name(read.function);
        }
        let mut updates = self.attempts().to_vec();
        updates.retain(|it| declarations.of(it.call.function).effect == Effect::Update);

        let limit_us = self
            .cluster
            .run
            .input
            .playback
            .wait_limit_us(patience::limit_us(&self.cluster.run));
        self.pursue_if_healthy(limit_us, |this| {
            lagging(&this.call_everywhere(&reads), &updates)
        });
    }
}
