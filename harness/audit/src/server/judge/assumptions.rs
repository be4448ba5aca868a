//! Checks a history again with other outcomes for some errors, to see what a verdict owes to the subject file.
//!
//! For example, with `definite = [500]`, a write of 3 that got this status has failed, and a later read returns 3. With an
//! unknown outcome for that write, the history is valid. So the entry may be wrong, and not the server.

use tribunal_checkers::Verdict;
use tribunal_checkers::{Answer, CheckerEntry};
use tribunal_engine::judge::anomaly::involved;
use tribunal_engine::judge::{history_of, level};
use tribunal_histories::{History, Kind, Process};

use super::programs::request;
use crate::output::shown;
use crate::server::client::error::{Detail, Setting};
use crate::server::ended_run::EndedRun;
use crate::server::plan::Plan;

/// State limit for each key. The answer only decides a piece of advice.
const STATES_MAX: u64 = 200_000;

/// Returns the answer of the workload's checker if the updates with some errors had ended as `kind`. `None` if only the
/// user's programs judge the history.
pub(super) fn answer_if(
    plan: &Plan,
    run: &EndedRun,
    history: &History,
    kind: Kind,
    is_chosen: impl Fn(&Detail) -> bool,
    stop: &dyn Fn() -> bool,
) -> Option<Answer> {
    CheckerEntry::named(plan.workload.model)?;
    let mut events = Vec::from_iter(history.records());
    for (invoked, end) in history
        .invocations()
        .filter_map(|it| Some((it, history.pair(it)?)))
    {
        let is_update = !plan
            .declarations()
            .of(&events[end].function)
            .never_updates();
        if is_update && run.error_details.of(&events[end]).is_some_and(&is_chosen) {
            events[end].kind = kind;
            // A client cannot continue after an unknown outcome.
            let process = Process::named(&format!("{}+{invoked}", events[end].process));
            (events[invoked].process, events[end].process) = (process, process);
        }
    }
    let history = history_of(events);

    let mut request = request(plan);
    request.limits.states_max = STATES_MAX;
    Some(level::check(&history, &request, plan.level.as_ref(), stop).answer())
}

/// Describes a redirect, or a reply that was taken for no value, on which a counterexample rests.
pub(super) fn decisive_reply(
    run: &EndedRun,
    history: &History,
    verdict: &Verdict,
) -> Option<String> {
    involved(history, verdict)
        .into_iter()
        .rev()
        .find_map(|invoked| {
            let end = history.record(history.pair(invoked)?);
            let remark = run.error_details.remark(&end)?;
            Some(format!(
                "The `{}` of client {} {remark}.",
                end.function, end.process
            ))
        })
}

/// Names the key of the subject file without which an invalid history would be valid.
pub(super) fn decisive_setting(
    plan: &Plan,
    run: &EndedRun,
    history: &History,
    stop: &dyn Fn() -> bool,
) -> Option<String> {
    const ERRORS_MAX: usize = 8;

    let is_assumed = |it: &Detail| matches!(it.setting, Some(Setting::Definite | Setting::OkIf));
    let mut assumed = Vec::new();
    for event in history.records() {
        if let Some(detail) = run.error_details.of(&event).filter(|it| is_assumed(it))
            && assumed.len() < ERRORS_MAX
            && assumed.iter().all(|(_, other)| !detail.is_like(other))
        {
            assumed.push((shown(event.error.as_name()?), detail.clone()));
        }
    }

    let is_valid_without = |is_chosen: &dyn Fn(&Detail) -> bool| {
        answer_if(plan, run, history, Kind::Info, is_chosen, stop) == Some(Answer::Valid)
    };
    let single = assumed
        .iter()
        .find(|(_, detail)| is_valid_without(&|it| detail.is_like(it)));
    let (error, detail) = single.or_else(|| {
        assumed
            .first()
            .filter(|_| assumed.len() > 1 && is_valid_without(&is_assumed))
    })?;

    let (key, remedy) = match detail.setting? {
        Setting::OkIf => ("ok_if", "list that reply in `indeterminate`"),
        _ => ("definite", "remove its entry"),
    };
    let others = if single.is_some() {
        ""
    } else {
        " or a similar error"
    };
    Some(format!(
        "This depends on `{key}` in the subject file: the history is valid if updates that got '{error}'{others} may take effect. \
         If the server allows that, {remedy}."
    ))
}
