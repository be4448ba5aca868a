//! Compresses all operations of a long history, so that the page opens at once. The page unpacks them when the reader
//! wants to see operations that are not drawn yet. A million operations take a few megabytes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use base64::prelude::{BASE64_STANDARD, Engine};
use maud::{Html, html};
use miniz_oxide::deflate::compress_to_vec;
use serde_json::json;
use tribunal_engine::run::fault_spans::fault_spans;
use tribunal_histories::{History, Operation, Process};

use crate::explain::{shortened, whole};

/// The most characters of an operation. Operations that are drawn have more.
const WHAT_MAX: usize = 40;
/// The usual level of DEFLATE.
const LEVEL: u8 = 6;

/// Returns the operations as a part of a page.
pub(super) fn part(history: &History, operations: &[Operation]) -> Html {
    let compressed = compress_to_vec(text(history, operations).as_bytes(), LEVEL);
    let packed = BASE64_STANDARD.encode(compressed);
    html! { script.packed type="text/plain" { (Html::from_already_escaped(packed)) } }
}

/// Returns the text to pack. The first line has the data that the operations share. Each other line is an operation:
/// its process, the number of events since the previous one began, the number of events that it took (empty if it never
/// ended), its outcome, and its description.
fn text(history: &History, operations: &[Operation]) -> String {
    let processes: BTreeSet<Process> = operations.iter().map(|one| one.process).collect();
    let lanes: BTreeMap<Process, usize> = processes.iter().copied().zip(0..).collect();
    let faults = fault_spans(history).into_iter();
    let faults = faults.map(|span| {
        json!([
            span.began,
            span.ended.map_or(-1, |end| end as i64),
            span.what
        ])
    });
    let shared = json!({
        "events": history.len(),
        "processes": processes.iter().map(Process::to_string).collect::<Vec<_>>(),
        "faults": faults.collect::<Vec<_>>(),
    });
    let mut text = shared.to_string();
    let mut last = 0;
    for operation in operations {
        let outcome = operation.outcome as u8;
        let took = operation
            .returned
            .map(|end| (end - operation.invoked).to_string());
        let what = shortened(&whole(history, operation), WHAT_MAX).replace('\n', " ");
        let _ = write!(
            text,
            "\n{} {} {} {outcome} {what}",
            lanes[&operation.process],
            operation.invoked - last,
            took.unwrap_or_default(),
        );
        last = operation.invoked;
    }

    text
}
