//! The evidence and the checks that only a run against a database has.

mod errors;
mod promises;
mod requests;

use std::collections::BTreeSet;
use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_checkers::transactions::strongest_levels;
use tribunal_engine::judge::evidence::{Evidence, IsolationLevels};
use tribunal_engine::judge::obligation::{Counts, Obligation};
use tribunal_engine::judge::omission::kinds::WEAK_WORKLOAD;
use tribunal_engine::judge::{Judged, RunResult};
use tribunal_engine::util::quantity::counted;
use tribunal_histories::{History, Outcome};
use tribunal_report::exit::interrupted;

use self::promises::{Promises, is_claim, writes};
use super::programs::{Programs, request};
use crate::config::database::statements::has_unique_index;
use crate::config::database::url::Protocol;
use crate::omissions::{COMMITS_UNREAD, REQUESTS_UNSUPPORTED};
use crate::server::client::database::{Unsupported, read_warnings};
use crate::server::client::results::shows_data;
use crate::server::ended_run::EndedRun;
use crate::server::plan::Plan;
use crate::sql_script::{Script, Trial, wrong_result};

/// Time limit for the client that runs a script. It has shorter ones for each step.
const SCRIPT_MAX: Duration = Duration::from_secs(60);

/// Checks what a database promises beyond the model of the workload.
pub(super) fn check(
    plan: &Plan,
    run: &EndedRun,
    history: &History,
    judged: &mut Judged,
    stop: &dyn Fn() -> bool,
) {
    if plan.database_protocol().is_none() {
        return;
    }

    let promises = Promises {
        plan,
        history,
        details: &run.error_details,
        healed_after: run.healed_after,
    };
    // A loss or a stale read that the model has found would only be reported twice.
    let model_holds = judged.parts.iter().all(|it| it.answer() != Answer::Invalid);
    let broken = [
        errors::defect(plan, run, history),
        promises.double_claim(),
        promises.refused_creation(),
        promises.listed_after_delete(),
        model_holds
            .then(|| {
                promises
                    .lost_commit()
                    .err()
                    .map(|it| *it)
                    .or_else(|| promises.stale_listing())
                    .or_else(|| promises.wrong_refusal(stop))
            })
            .flatten(),
    ];

    for verdict in broken.into_iter().flatten() {
        if judged.violated.is_empty() && verdict.answer() == Answer::Invalid {
            judged.violated.clone_from(&verdict.checker);
        }
        judged.parts.push(verdict);
    }
}

/// Runs the SQL of a counterexample, if the database outlives the run.
pub(super) fn reproduce(programs: &Programs<'_>, run: &EndedRun, outcomes: &RunResult) {
    let folder = &programs.folder;
    let Some((arguments, mut script)) = run
        .reproducer
        .as_ref()
        .zip(Script::of_run(folder, outcomes).filter(|it| it.is_complete))
    else {
        return;
    };

    let mut attempt = || {
        script.trial = Trial::NotRun("the audit was interrupted".to_owned());
        script.write(folder).map_err(|it| it.to_string())?;
        if interrupted() {
            Ok(())
        } else {
            programs
                .built_in_client(arguments, "counterexample")?
                .ignoring_termination()
                .run(SCRIPT_MAX)
        }
    };
    if let Err(why) = attempt() {
        script.trial = Trial::NotRun(format!("its client failed ({why}; see counterexample.log)"));
        // Without the file, the script counts as not run too.
        let _ = script.write(folder);
    }
}

pub(super) fn add_evidence(
    programs: &Programs<'_>,
    run: &EndedRun,
    history: &History,
    evidence: &mut Evidence,
    stop: &dyn Fn() -> bool,
) {
    let plan = programs.plan;
    if plan.database_protocol().is_none() {
        return;
    }

    let healed_after = run.healed_after;
    count_operations(plan, run, history, &mut evidence.counts);
    evidence.client_errors = errors::by_kind(history, run, read_warnings(&programs.folder));
    if has_unique_index(plan.workload.name, programs.seed) {
        evidence.counts.add(Obligation::UniqueIndex, 1);
    }

    let unsupported = Unsupported::read(&programs.folder);
    if plan.database_protocol() == Some(Protocol::S3) {
        requests::count(
            plan,
            history,
            &run.error_details,
            unsupported.is_empty(),
            &mut evidence.counts,
        );
    }
    for Unsupported { description, .. } in unsupported {
        evidence.omit(
            REQUESTS_UNSUPPORTED.case(&description, format!("the server refuses {description}")),
        );
    }
    if let Ok(count @ 1..) = (Promises {
        plan,
        history,
        details: &run.error_details,
        healed_after,
    })
    .lost_commit()
        && run.ending.answer() == Answer::Valid
    {
        evidence.omit(COMMITS_UNREAD.with(format!(
            "{} may be lost: no final read of their keys succeeded at the primary",
            counted(count, "acknowledged write")
        )));
    }
    if plan.lagging_bank().is_some() {
        evidence.omit(WEAK_WORKLOAD.case(
            "only-total-checked",
            "lost transfers: replicas may lag, so only the total and the signs of balances were checked",
        ));
    }

    // Without that result, the history may satisfy levels that the database does not.
    if wrong_result(history).is_some() {
        return;
    }

    evidence.isolation = strongest_levels(history, plan.workload.model, stop).map(|satisfied| {
        Box::new(IsolationLevels {
            requested: plan.sql_isolation.map(|it| it.keywords().to_owned()),
            promised: request(plan).levels(history),
            satisfied,
        })
    });
}

fn count_operations(plan: &Plan, run: &EndedRun, history: &History, counts: &mut Counts) {
    let (declarations, healed_after) = (plan.declarations(), run.healed_after);
    let promises = Promises {
        plan,
        history,
        details: &run.error_details,
        healed_after,
    };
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
        if BTreeSet::from_iter(writes(&input).map(|it| it.0)).len() > 1 {
            counts.add(Obligation::Atomicity, 1);
        }
        last_return = last_return.max(history.pair(operation.invoked));

        let has_data = (only_reads || is_claim(declared))
            && shows_data(declared, &history.value(operation.output));
        if has_data {
            counts.add(plan.data_read(), 1);
        }

        // A replica that has stopped replicating still answers.
        let is_new = has_data
            && !promises.reads_latest(&operation)
            && plan.reads_replica(function, &input)
            && replica_results.insert(operation.output);
        if is_new && operation.invoked > history.len() / 2 {
            counts.add(Obligation::ReplicaRead, 1);
        }
    }
}
