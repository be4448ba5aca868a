//! Judges a run of which only the beginning of the history is left, because its world was stopped.
//!
//! For example, a stale read stays wrong whatever follows it. But an order without a receipt proves nothing, because the
//! final reads are missing.

use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::investigate::regression::Symptom;
use tribunal_engine::judge::anomaly::involved;
use tribunal_engine::judge::{Outcomes, judges_ends};
use tribunal_engine::plan::model::ModelTraits;
use tribunal_histories::{History, Outcome};

use super::programs::check_again;
use super::running::history_so_far;
use crate::ending::{STOPPED, cut_short};
use crate::server::plan::Plan;
use crate::world::Unfinished;

/// Returns a run that is invalid if it has recorded a violation, and otherwise unknown.
pub(crate) fn judge(plan: &Plan, seed: u64, run: Unfinished) -> Outcomes {
    let history = history_so_far(plan, run.events);
    let violation = |name: &str| {
        let table = plan.settings.tables.checker.get(name);
        let needs_end = match table {
            Some(table) => table.eventually_ms.is_some(),
            None => ModelTraits::of(name).needs_final_reads || judges_ends(name),
        };
        if needs_end || !plan.has_clients() {
            return None;
        }

        let verdict = check_again(plan, seed, name, &history, &|| false)?;
        let is_certain = table.is_none() || blames_read(plan, &history, &verdict);
        (verdict.answer() == Answer::Invalid && is_certain).then_some(verdict)
    };

    let mut parts = Vec::from_iter(plan.checkers().into_iter().filter_map(violation));
    parts.extend(run.violations);
    parts.push(cut_short(STOPPED.to_owned()));
    let mut run = Outcomes::new(seed, history, Verdict::merge("run", parts));
    run.violated = Symptom::of_run(&run).unwrap_or_default().property;
    run
}

/// Returns whether a user's checker blames a read that began after everything else that it names had ended. Otherwise,
/// it may only miss the final reads.
fn blames_read(plan: &Plan, history: &History, verdict: &Verdict) -> bool {
    let mut named = involved(history, verdict);
    named.sort_unstable();
    let Some(last) = named.pop().and_then(|it| history.operation(it)) else {
        return false;
    };

    let declared = plan.declarations().of(history.function(last.function));
    let has_ended = |it: &usize| history.pair(*it).is_some_and(|end| end < last.invoked);
    last.outcome == Outcome::Ok
        && declared.is_read(&history.value(last.input))
        && !named.is_empty()
        && named.iter().all(has_ended)
}
