//! Checks that operations succeeded at all. If none did, the run says nothing about the system.

mod examples;

use std::collections::BTreeMap;

use tribunal_checkers::Verdict;
use tribunal_engine::judge::holds;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::{EventRecord, History, Kind};

pub(super) use self::examples::Failures;
use crate::output::shown;
use crate::server::client::error::{Cause, Details};

/// The property that some operation succeeds.
const SUCCESS: &str = "success";

/// A period without success is reported if it is at least this long, and also a large part of the run.
const WITHOUT_SUCCESS_NS: u64 = 1_000_000_000;
const WITHOUT_SUCCESS_PART: u64 = 5;

fn reason(event: &EventRecord) -> String {
    match event.error.as_name() {
        Some(name) => shown(name),
        None if event.error.is_nil() => String::new(),
        None => shown(&event.error.to_string()),
    }
}

/// Judges whether any operation succeeded. Also returns warnings if few did, or if none did for a long time.
pub(crate) fn succeeded(
    history: &History,
    details: &Details,
    example: impl FnOnce() -> Option<String>,
) -> (Verdict, Vec<String>) {
    let (mut all, mut ok) = (0, 0);
    // The operations that did not succeed, by their errors.
    let mut others: BTreeMap<String, u64> = BTreeMap::new();
    // The longest period in which operations ended but none succeeded, and the length of the whole run.
    let (mut without_success_ns, mut whole_ns) = (0, 0);
    let (mut failing_since, mut lacking) = (None, None);
    for (index, event) in (0..history.len()).map(|index| (index, history.record(index))) {
        let began = history.pair(index).filter(|_| event.kind != Kind::Invoke);
        let Some(began) = began else {
            continue;
        };
        // No request was sent.
        if details.cause(&event) == Cause::NoTable {
            lacking = Some(reason(&event));
            continue;
        }

        whole_ns = event.time_ns.unwrap_or_default();
        all += 1;
        if event.kind == Kind::Ok {
            ok += 1;
            failing_since = None;
            continue;
        }
        *others.entry(reason(&event)).or_default() += 1;
        let began_ns = history.record(began).time_ns.unwrap_or(whole_ns);
        let since_ns = *failing_since.get_or_insert(began_ns);
        without_success_ns = without_success_ns.max(whole_ns.saturating_sub(since_ns));
    }

    let failures = failures(all, all - ok, &others);
    if ok == 0 {
        let why = match (all, lacking, example()) {
            (0, None, _) => "no operation completed".to_owned(),
            (0, Some(lacking), _) => format!("no operation succeeded: {lacking}"),
            (_, _, None) => format!("no operation succeeded: {failures}"),
            (_, _, Some(example)) => {
                format!("no operation succeeded: {failures}\nFor example, {example}")
            }
        };
        let unknown = vec!["the behaviour of the system".to_owned()];
        return (Verdict::unknown(SUCCESS, why, unknown), Vec::new());
    }

    let text = format!("{} of {} succeeded", grouped(ok), counted(all, "operation"));
    let mut verdict = holds(SUCCESS, &text, ok);
    let mut warnings = Vec::new();
    if 2 * ok < all {
        let text = format!("most operations failed: {failures}");
        warnings.push(text);
    }

    if without_success_ns >= WITHOUT_SUCCESS_NS.max(whole_ns / WITHOUT_SUCCESS_PART) {
        let [gap_s, whole_s] = [without_success_ns, whole_ns].map(|time_ns| time_ns as f64 / 1e9);
        let text = format!("no operation succeeded for {gap_s:.1} of {whole_s:.1} s");
        warnings.push(text);
    }

    verdict.sentences.extend_from_slice(&warnings);
    (verdict, warnings)
}

/// Returns how many operations did not succeed, and the most frequent error: `259 of 259 failed with 'connection
/// refused'`.
fn failures(all: u64, failed: u64, reasons: &BTreeMap<String, u64>) -> String {
    let most = reasons.iter().max_by_key(|(_, count)| **count);
    let reason = match most.filter(|(reason, _)| !reason.is_empty()) {
        None => String::new(),
        Some((reason, most)) if *most == failed => format!(" with '{reason}'"),
        Some((reason, most)) => format!(", {} of them with '{reason}'", grouped(*most)),
    };
    format!("{} of {} failed{reason}", grouped(failed), grouped(all))
}

#[cfg(test)]
mod tests {
    use tribunal_engine::judge::history_of;
    use tribunal_histories::{Process, Value};

    use super::*;

    /// Returns the verdict on reads that ended in these ways. Each has its own process, and they are a tenth of a
    /// second apart.
    fn judged(ends: &[(Kind, &str)]) -> String {
        let events = (0_u32..).zip(ends).flat_map(|(number, (kind, error))| {
            [Kind::Invoke, *kind].map(|kind| {
                let process = Process::Client(number);
                let mut event = EventRecord::new(process, kind, "read", Value::Nil, Value::Nil);
                event.time_ns = Some(u64::from(number) * 100_000_000);
                if kind != Kind::Invoke && !error.is_empty() {
                    event.error = Value::text(error);
                }
                event
            })
        });
        let (verdict, _) = succeeded(&history_of(events.collect()), &Details::default(), || None);
        let (answer, sentences) = (verdict.answer().name(), verdict.sentences.join("; "));
        format!("{answer}: {sentences}")
    }

    #[test]
    fn low_success_rates_and_outages_are_reported() {
        let ok = (Kind::Ok, "");
        let [busy, refused] = ["busy", "refused"].map(|why| (Kind::Fail, why));
        let mut outage = [ok; 40];
        outage[5..17].fill(busy);
        let mut mostly = outage;
        mostly[5..12].fill(ok);
        let runs: [&[_]; 7] = [
            &[],
            &[refused; 3],
            &[refused, refused, (Kind::Info, "")],
            &[ok, busy, ok],
            &[ok, busy, busy],
            &outage,
            &mostly,
        ];
        insta::assert_snapshot!(runs.map(judged).join("\n"), @r"
        unknown: no operation completed; no violation was found, but the check is incomplete
        unknown: no operation succeeded: 3 of 3 failed with 'refused'; no violation was found, but the check is incomplete
        unknown: no operation succeeded: 3 of 3 failed, 2 of them with 'refused'; no violation was found, but the check is incomplete
        valid: 2 of 3 operations succeeded
        valid: 1 of 3 operations succeeded; most operations failed: 2 of 3 failed with 'busy'
        valid: 28 of 40 operations succeeded; no operation succeeded for 1.1 of 3.9 s
        valid: 35 of 40 operations succeeded
        ");
    }
}
