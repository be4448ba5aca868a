//! The evidence and the checks that only a run against a database has.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::transactions::strongest_levels;
use tribunal_checkers::{Counterexample, Judgement, Verdict};
use tribunal_engine::judge::Judged;
use tribunal_engine::judge::evidence::{Evidence, IsolationLevels, Omission};
use tribunal_engine::judge::obligation::{Counts, Obligation};
use tribunal_histories::{History, Outcome, Value};

use super::programs::request;
use crate::server::client::results::{RESULTS, shows_data};
use crate::server::codec::is_read_only;
use crate::server::plan::Plan;

pub(super) fn add_evidence(
    plan: &Plan,
    history: &History,
    evidence: &mut Evidence,
    stop: &dyn Fn() -> bool,
) {
    if plan.database_protocol().is_none() {
        return;
    }

    count_operations(plan, history, &mut evidence.counts);
    if plan.lagging_bank().is_some() {
        evidence.omit(Omission::OnlyTotalChecked);
    }

    evidence.isolation = strongest_levels(history, plan.workload.model, stop).map(|satisfied| {
        Box::new(IsolationLevels {
            requested: plan.sql_isolation.map(|it| it.keywords().to_owned()),
            promised: request(plan).levels(history),
            satisfied,
        })
    });
}

fn count_operations(plan: &Plan, history: &History, counts: &mut Counts) {
    let mut last_return = None;
    let mut replica_results = BTreeSet::new();
    for operation in history.operations().filter(|it| it.outcome == Outcome::Ok) {
        let function = history.function(operation.function);
        let input = history.value(operation.input);
        let only_reads = is_read_only(function, &input);
        if !only_reads && last_return > Some(operation.invoked) {
            counts.add(Obligation::Concurrency, 1);
        }
        last_return = last_return.max(history.pair(operation.invoked));

        let has_data = (only_reads || function == "dequeue")
            && shows_data(function, &history.value(operation.output));
        if has_data {
            counts.add(plan.data_read(), 1);
        }

        // A replica that has stopped replicating still answers.
        let is_new = has_data
            && plan.reads_replica(function, &input)
            && replica_results.insert(operation.output);
        if is_new && operation.invoked > history.len() / 2 {
            counts.add(Obligation::ReplicaRead, 1);
        }
    }
}

/// Finds an element that was dequeued twice. The model of queues allows that, but the SQL client claims each element.
pub(super) fn check_claims(plan: &Plan, history: &History, judged: &mut Judged) {
    if plan.database_protocol().is_none() {
        return;
    }

    let mut claims = BTreeMap::new();
    let dequeues = history
        .operations()
        .filter(|it| it.outcome == Outcome::Ok && history.function(it.function) == "dequeue");
    for dequeue in dequeues {
        let element = history.value(dequeue.output);
        if !element.is_nil()
            && let Some(first) = claims.insert(dequeue.output, dequeue.invoked)
        {
            let counterexample = Counterexample::Contradiction {
                key: Value::Nil,
                operations: vec![first, dequeue.invoked],
            };
            let sentence = format!("two dequeues both claimed element {element}");
            judged.parts.push(Verdict::new(
                RESULTS,
                Judgement::Invalid { counterexample },
                vec![sentence],
            ));
            if judged.violated.is_empty() {
                RESULTS.clone_into(&mut judged.violated);
            }
            return;
        }
    }
}
