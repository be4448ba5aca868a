//! Checks an echo service: it must return what it was sent.
//!
//! Maelstrom's histories have the whole answer, `{:type "echo_ok", :echo "hello", :in_reply_to 1}`, with the echo in
//! one of its fields.

use tribunal_histories::{History, Outcome, Value};

use crate::entry::CheckerEntry;
use crate::model::{Misfit, Shape, field};
use crate::plain::by_key::walk;
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Statistics, Verdict};
use crate::wording::all;

pub(crate) const ENTRY: CheckerEntry =
    CheckerEntry::plain(NAME, ABOUT, OPERATIONS, check).without_initial();
const NAME: &str = "echo";
const ABOUT: &str =
    "An echo service. Every reply must equal its request. (After Maelstrom's echo.)";
const OPERATIONS: &[Shape] = &[Shape::new(&["echo"], "value", "value")];

/// Judges every answer.
fn check(
    history: &History,
    _request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let (mut operations, mut count) = (0, 0);
    let ended = walk((NAME, OPERATIONS), history, stop, |operation| {
        if history.function(operation.function) != "echo" {
            return Err(Misfit::Function);
        }
        operations += 1;
        let (sent, came) = (
            history.value(operation.input),
            history.value(operation.output),
        );
        let is_answered = operation.outcome == Outcome::Ok;
        count += usize::from(is_answered);
        if !is_answered || sent == came || field(&came, "echo") == Some(&sent) {
            return Ok(None);
        }
        let sentences = vec![
            format!(
                "client {} sent {sent} but received {came}",
                operation.process
            ),
            format!("The reply must equal the request, {sent}."),
        ];
        let verdict = Verdict::contradiction(NAME, Value::Nil, vec![operation.invoked], sentences);
        Ok(Some(
            verdict.with_statistics(Statistics::of_object(operations)),
        ))
    })?;
    if let Some(verdict) = ended {
        return Ok(verdict);
    }

    let verdict = match count {
        0 => Verdict::unknown(NAME, "no echo succeeded", Vec::new()),
        _ => {
            let sentence = format!(
                "the reply equals the request in {}",
                all(count, "operation")
            );
            Verdict::observed(NAME, count, vec![sentence])
        }
    };
    Ok(verdict.with_statistics(Statistics::of_object(operations)))
}
