//! The evidence and the checks that only a run against a database has.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::transactions::strongest_levels;
use tribunal_checkers::{Counterexample, Judgement, Verdict};
use tribunal_engine::judge::Judged;
use tribunal_engine::judge::evidence::{Evidence, IsolationLevels, Omission};
use tribunal_engine::judge::obligation::{Counts, Obligation};
use tribunal_engine::plan::declarations::{Effect, Operation};
use tribunal_histories::{History, Outcome, Value};

use super::programs::request;
use crate::server::client::results::{RESULTS, shows_data};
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
    let declarations = plan.declarations();
    let mut last_return = None;
    let mut replica_results = BTreeSet::new();
    for operation in history.operations().filter(|it| it.outcome == Outcome::Ok) {
        let function = history.function(operation.function);
        let input = history.value(operation.input);
        let declared = declarations.of(function);
        let only_reads = !declared.is_update(&input);
        if !only_reads && last_return > Some(operation.invoked) {
            counts.add(Obligation::Concurrency, 1);
        }
        last_return = last_return.max(history.pair(operation.invoked));

        let has_data = (only_reads || is_claim(declared))
            && shows_data(declared, &history.value(operation.output));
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

/// Returns whether an operation competes with other clients for an element. The SQL client's final drain only reads.
fn is_claim(operation: Operation) -> bool {
    operation.effect == Effect::Take && operation.may_be_refused()
}

/// Finds an element that was dequeued twice. The model of queues allows that, but the SQL client claims each element.
pub(super) fn check_claims(plan: &Plan, history: &History, judged: &mut Judged) {
    if plan.database_protocol().is_none() {
        return;
    }

    let declarations = plan.declarations();
    let mut claims = BTreeMap::new();
    let dequeues = history.operations().filter(|it| {
        it.outcome == Outcome::Ok && is_claim(declarations.of(history.function(it.function)))
    });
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
