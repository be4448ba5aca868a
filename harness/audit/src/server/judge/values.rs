//! Adds to a violation what the [followed values](tribunal_engine::run::values) and the [retries] have shown.

use tribunal_checkers::Verdict;
use tribunal_engine::judge::anomaly::{Anomaly, involved};
use tribunal_engine::run::values::{Loss, tokens};
use tribunal_histories::History;

use crate::config::settings::advice::Change;
use crate::server::ended_run::EndedRun;
use crate::server::plan::Plan;
use crate::server::retries;

/// Says where the value was lost that the wrong operation of a verdict has missed, or else which retries came before it.
pub(super) fn explain(
    plan: &Plan,
    run: &EndedRun,
    history: &History,
    verdict: &Verdict,
) -> Vec<String> {
    let Some(anomaly) = Anomaly::of(history, verdict) else {
        return Vec::new();
    };
    let token_of = |invoked| {
        let input = history.value(history.operation(invoked)?.input);
        tokens::of(tokens::written(&input))
    };

    if let Anomaly::UnwrittenValue { value, .. } = &anomaly {
        let has_tokens = history
            .operations()
            .any(|it| token_of(it.invoked).is_some());
        let may_be_cut = has_tokens && value.as_int().is_some() && tokens::of(value).is_none();
        let advice = plan.settings.advise(Change::SmallValues);
        return Vec::from_iter(may_be_cut.then(|| {
            format!("This run wrote numbers of eight digits. If the store is meant only for smaller ones, {advice}.")
        }));
    }

    let Some(wrong) = anomaly
        .wrong_operation()
        .and_then(|it| history.operation(it))
    else {
        return Vec::new();
    };
    let key = history.value(wrong.key);
    let written = Vec::from_iter(involved(history, verdict).into_iter().filter_map(token_of));
    let losses = run.losses.iter().rev();
    let losses = losses.filter(|it| it.key == key && Some(it.missed_at) <= wrong.returned);
    let loss = losses.min_by_key(|it| !written.contains(&it.token));
    let ended_ns = wrong.returned.and_then(|it| history.events()[it].time_ns());
    loss.map_or_else(
        || retries::sentences(&run.retries, &key, ended_ns.unwrap_or(u64::MAX)),
        Loss::sentences,
    )
}
