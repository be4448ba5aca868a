//! Describes a trace as a table: a line for each step, a column for each node, and what the step changed.

use tribunal_histories::{EventRecord, Kind, NodeId, Process, Trace, TraceLine, Value};

use crate::story::StepReport;
use crate::story::words::FamilyWords;

/// Returns what a step changed, and what clients saw in it.
pub fn changes(report: &StepReport<'_>) -> Vec<String> {
    let words = FamilyWords::of(report.protocol);
    let of_nodes = NodeId::all(report.after.len()).flat_map(|node| {
        let (before, after) = (&report.before[node.index()], &report.after[node.index()]);
        let changes = words.changes(node, before, after).into_iter();
        changes.map(move |change| format!("{node} {change}"))
    });
    // What a client asked is already part of the step's name.
    let answers = report
        .events
        .iter()
        .filter(|event| event.kind != Kind::Invoke);
    of_nodes.chain(answers.filter_map(event_text)).collect()
}

/// Returns the heading of the table.
pub fn heading(nodes: usize) -> String {
    let names: Vec<_> = NodeId::all(nodes)
        .map(|node| format!("{:<3}", node.to_string()))
        .collect();
    format!("  step  {} what happens", names.join(" "))
}

/// Where a step's name is cut if the step has changed something. The trace has the whole name.
const NAME_COLUMNS: usize = 64;

/// Returns the line of a step. Each node has a mark in the terms of its protocol. With Raft, `L3` is the leader of term
/// 3, `C3` a candidate, and `P3` a node that asks for pre-votes. `x` is down.
pub fn row(report: &StepReport<'_>, changes: &[String]) -> String {
    let words = FamilyWords::of(report.protocol);
    let marks = report.after.iter().map(|node| words.mark(node));
    let marks: Vec<_> = marks.map(|mark| format!("{mark:<3}")).collect();
    let flag = if report.is_wrong { '✗' } else { ' ' };
    let step = format!("{flag}{:>5}  {} ", report.step, marks.join(" "));
    if changes.is_empty() {
        return step + report.name;
    }
    let short: String = report.name.chars().take(NAME_COLUMNS).collect();
    let is_cut = short.len() < report.name.len();
    let dots = if is_cut { "…" } else { "" };
    format!("{step}{short}{dots}  ⇒ {}", changes.join(", "))
}

/// Lists a trace whose steps cannot be replayed: what happened, in order, without columns for nodes.
pub fn listed(trace: &Trace) -> Vec<String> {
    let mut rows = vec!["  step  what happens".to_owned()];
    let mut step = 0;
    for line in &trace.lines {
        match line {
            TraceLine::Step(name) => {
                step += 1;
                rows.push(format!("{step:>6}  {name}"));
            }
            TraceLine::Event(event) => {
                rows.extend(event_text(event).map(|text| format!("        {text}")));
            }
            TraceLine::End(_) => {}
        }
    }
    rows
}

/// Describes what a client asked, or what it was answered.
fn event_text(event: &EventRecord) -> Option<String> {
    let Process::Client(client) = event.process else {
        return None;
    };
    let (function, what) = (&event.function, objects(event));
    Some(match event.kind {
        Kind::Invoke => format!("client {client} invokes {function}{what}"),
        Kind::Ok if &**function == "read" && event.value.is_nil() => {
            format!("client {client} gets ok: read{what} → nil")
        }
        Kind::Ok => format!("client {client} gets ok: {function}{what}"),
        Kind::Fail => format!("client {client} gets an error: {function}{what}"),
        Kind::Info => format!("client {client} gets no response to {function}{what}"),
    })
}

/// Returns the key and the value in the spelling of steps: text has no quotes.
fn objects(event: &EventRecord) -> String {
    let bare = |value: &Value| match value {
        Value::Nil => String::new(),
        Value::Text(text) => format!(" {text}"),
        other => format!(" {other}"),
    };
    bare(&event.key) + &bare(&event.value)
}
