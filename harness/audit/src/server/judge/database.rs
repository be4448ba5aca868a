//! The evidence that only a run against a database has.

use tribunal_checkers::transactions::strongest_levels;
use tribunal_engine::judge::evidence::{Evidence, IsolationLevels};
use tribunal_engine::judge::obligation::Obligation;
use tribunal_histories::{History, Outcome};

use super::programs::request;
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

    let mut last_return = None;
    for operation in history.operations().filter(|it| it.outcome == Outcome::Ok) {
        let function = history.function(operation.function);
        let input = history.value(operation.input);
        if plan.reads_replica(function, &input) {
            evidence.counts.add(Obligation::ReplicaRead, 1);
        }
        if last_return > Some(operation.invoked) && !is_read_only(function, &input) {
            evidence.counts.add(Obligation::Concurrency, 1);
        }
        last_return = last_return.max(history.pair(operation.invoked));
    }

    evidence.isolation = strongest_levels(history, plan.workload.model, stop).map(|satisfied| {
        Box::new(IsolationLevels {
            requested: plan.sql_isolation.map(|it| it.keywords().to_owned()),
            promised: request(plan).levels(history),
            satisfied,
        })
    });
}
