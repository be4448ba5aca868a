//! Withdraws a failure that the audit itself may have caused.
//!
//! For example, a handler needs a system call that worlds refuse, and answers every request with an error from then on.
//! That looks like a server that never recovers, but proves nothing. Wrong data is never withdrawn: no refusal excuses it.

use tribunal_checkers::verdict::{Counterexample, Judgement};
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::judge::RunResult;
use tribunal_engine::judge::violated::Violated;
use tribunal_engine::subject::Description;
use tribunal_histories::{Kind, Process};
use tribunal_virtual_time::LateRefusal;

use crate::platform::hosts::node_on;

/// The checker of a run whose failure may be due to a refused call.
pub(crate) const REFUSED: &str = "refused-call";

/// The time after a refusal in which a reply may belong to an earlier request.
const IN_FLIGHT_NS: u64 = 10_000_000;

/// The words of errors that a sandbox causes, and of those that a date may cause.
pub(crate) const DENIALS: [&str; 4] = [
    "eacces",
    "erofs",
    "permission denied",
    "read-only file system",
];
pub(crate) const EXPIRIES: [&str; 4] = ["certificate", "expired", "not yet valid", "x509"];

/// Returns whether a run is invalid only because its system has crashed, complained or stopped working.
fn has_malfunction(run: &RunResult) -> bool {
    let Judgement::Invalid { counterexample } = &run.verdict.judgement else {
        return false;
    };
    matches!(counterexample, Counterexample::Cluster { .. })
        && !matches!(Violated::named(&run.violated), Violated::Property(_))
}

/// Returns the line of such a failure that has one of these words.
pub(crate) fn complaint(run: &RunResult, words: &[&str]) -> Option<String> {
    let mut lines = run.verdict.sentences.iter().flat_map(|it| it.lines());
    let line = lines.find(|line| words.iter().any(|it| line.to_lowercase().contains(it)))?;
    has_malfunction(run).then(|| line.trim().to_owned())
}

/// Makes a run unknown for this reason.
pub(crate) fn withdraw(run: &mut RunResult, checker: &str, why: String) {
    run.verdict = Verdict::unknown(checker, why, vec!["the rest of the run".to_owned()]);
    run.violated.clear();
}

/// Makes a run unknown if its system has not worked after a refusal. A call is harmless if any node has made an update since.
pub(crate) fn weigh_refusals(run: &mut RunResult, refusals: &[LateRefusal], subject: &Description) {
    if !has_malfunction(run) && run.verdict.answer() != Answer::Unknown {
        return;
    }

    let has_worked_since = |refusal: &LateRefusal| {
        let node = node_on(refusal.host).zip(subject.affinity);
        run.history.records().any(|event| {
            let Process::Client(client) = event.process else {
                return false;
            };
            event.kind == Kind::Ok
                && event.time_ns > Some(refusal.at_ns + IN_FLIGHT_NS)
                && !subject.declarations.of(&event.function).never_updates()
                && node.is_none_or(|(node, affinity)| affinity.node_of(client) == node)
        })
    };
    let is_harmless = |refusal: &LateRefusal| {
        let mut same = refusals
            .iter()
            .filter(|it| it.program == refusal.program && it.call == refusal.call);
        same.any(has_worked_since)
    };

    if let Some(LateRefusal { program, call, .. }) = refusals.iter().find(|it| !is_harmless(it)) {
        let why = format!(
            "{program} stopped working after the system call {call}, which virtual time does not support"
        );
        withdraw(run, REFUSED, why);
    }
}
