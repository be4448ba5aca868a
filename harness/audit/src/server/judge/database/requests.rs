//! Counts the kinds of request that an S3 store has accepted. One that refuses every large object, for example, has a
//! linearizable history, which says nothing about large objects.

use tribunal_engine::judge::obligation::{Counts, Obligation};
use tribunal_histories::{History, Operation, Outcome, Process, Value};

use crate::config::s3_requests::{Request, Requests, Upload};
use crate::server::client::error::{Cause, Details};
use crate::server::plan::Plan;

/// With fewer errors in a run, a kind of request may have failed by chance.
const ERRORS_MIN: u64 = 3;

pub(super) fn count(
    plan: &Plan,
    history: &History,
    details: &Details,
    has_multipart: bool,
    counts: &mut Counts,
) {
    let used = plan.s3_requests().supported(has_multipart);
    let (mut succeeded, mut failed) = (Vec::new(), Vec::new());
    for operation in history.operations() {
        let Process::Client(process) = operation.process else {
            continue;
        };
        let kinds = kinds(
            &used,
            history,
            &operation,
            process as usize % plan.threads(),
        );
        if operation.outcome == Outcome::Ok {
            succeeded.extend(kinds);
        } else if !is_mismatch(history, details, &operation) {
            failed.extend(kinds);
        }
    }

    for kind in plan.s3_requests().iter() {
        let [successes, errors] =
            [&succeeded, &failed].map(|all| all.iter().filter(|it| **it == kind).count() as u64);
        let is_judged = successes > 0 || errors >= ERRORS_MIN;
        let request = kind.description();
        // An omission already reports what the store does not implement.
        if is_judged || !used.has(kind) {
            let request = request.clone();
            counts.add(Obligation::RequestTried { request }, 1);
        }
        if is_judged {
            counts.add(Obligation::RequestAccepted { request }, successes);
        }
    }
}

/// Returns whether a write was told that its condition does not hold. Other checks decide whether that was right.
fn is_mismatch(history: &History, details: &Details, operation: &Operation) -> bool {
    const PRECONDITION_FAILED: u16 = 412;

    let detail = operation
        .returned
        .and_then(|end| details.of(&history.record(end)));
    detail
        .is_some_and(|it| it.cause == Cause::ValueDiffers || it.status == Some(PRECONDITION_FAILED))
}

/// Returns the kinds of request on which the outcome of an operation may depend.
fn kinds(used: &Requests, history: &History, operation: &Operation, thread: usize) -> Vec<Request> {
    let input = history.value(operation.input);
    let written = input.as_items().and_then(<[_]>::last).unwrap_or(&input);
    let upload = |value: &Value| used.upload(value.as_int());

    match (history.function(operation.function), upload(written)) {
        ("write", Upload::Large) => vec![Request::LargePut],
        ("write", Upload::Multipart) if used.tries_two_parts(thread) => {
            vec![Request::Multipart, Request::TwoParts]
        }
        ("write", Upload::Multipart) => vec![Request::Multipart],
        ("cas", Upload::Multipart) => vec![Request::MultipartIfMatch],
        ("cas", _) => vec![Request::IfMatch],
        ("generate", _) if used.claims_by_multipart(thread) => vec![Request::MultipartIfNoneMatch],
        ("generate", _) => vec![Request::IfNoneMatch],
        ("add", _) if used.deletes_before(input.as_int()) => vec![Request::DeleteBeforeListing],
        // A failed read does not show the size of its object.
        ("read", _)
            if operation.outcome != Outcome::Ok
                || upload(&history.value(operation.output)) != Upload::Small =>
        {
            vec![Request::LargeGet]
        }
        _ => Vec::new(),
    }
}
