//! Judges a run of which only the logs and the beginning of the history are left, because its world was stopped.
//!
//! For example, a stale read stays wrong whatever follows it. But an order without a receipt proves nothing, because the
//! final reads are missing.

use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::investigate::regression::FailureKind;
use tribunal_engine::judge::anomaly::involved;
use tribunal_engine::judge::{RunResult, judges_ends};
use tribunal_engine::plan::model::ModelTraits;
use tribunal_engine::plan::nemesis::{Fault, NodeNames};
use tribunal_engine::run::coverage::Coverage;
use tribunal_histories::{History, NodeId, Outcome};

use super::output;
use super::programs::check_again;
use super::running::history_so_far;
use crate::ending::{STOPPED, cut_short};
use crate::server::logs::lines::LogLengths;
use crate::server::plan::Plan;
use crate::server::violations::{Phase, Violation, Violations};
use crate::world::Unfinished;

/// Returns a run that is invalid if it has recorded a violation, and otherwise unknown.
pub(crate) fn judge(plan: &Plan, seed: u64, run: Unfinished) -> RunResult {
    let mut coverage = Coverage::default();
    for fault in run
        .events
        .iter()
        .filter_map(|it| Fault::of_event(it, NodeNames::FromOne))
    {
        coverage.faults.entry(fault.name()).or_default().count += 1;
    }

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

    let mut violations: Violations = serde_json::from_str(&run.violations).unwrap_or_default();
    for violation in printed_violations(plan, seed) {
        violations.add(Phase::Run, violation);
    }
    parts.extend(violations.iter().map(Violation::verdict));
    parts.push(cut_short(STOPPED.to_owned()));
    let mut run = RunResult::new(seed, history, Verdict::merge("run", parts));
    run.coverage = coverage;
    run.violated = FailureKind::of_run(&run).unwrap_or_default().property;
    run
}

/// Returns the forbidden lines and the reports of defects in the logs. Lines are not compared with each other, because
/// nothing shows which of them a kill has cut short.
fn printed_violations(plan: &Plan, seed: u64) -> Vec<Violation> {
    let (folder, properties) = (plan.directory.join(seed.to_string()), &plan.settings.output);
    let logs = NodeId::all(plan.nodes).map(|node| folder.join(format!("{node}.log")));
    let (lines, _) = LogLengths::new(logs).lines();

    let violations = output::judge(properties, &lines, &[], true).violations;
    let is_comparison =
        |violation: &Violation| properties.agree.iter().any(|it| it.0 == violation.name());
    violations
        .into_iter()
        .map(|it| it.1)
        .filter(|it| !is_comparison(it))
        .collect()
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
