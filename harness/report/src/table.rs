//! Lays out a failure as rows of text, below a heading.
//!
//! A run with steps has a row for each step, and a column for each node:
//!
//! ```text
//!   step  n1  n2  n3  what happens
//!      6  L1  F1  F1  deliver n2→n1 Vote t1 granted  ⇒ n1 becomes leader in term 1
//! ```
//!
//! Otherwise the rows are the operations and faults, each with a bar for its time:
//!
//! ```text
//! seconds          who             what                   in real time
//!  9.104 – 13.301                  partition n1 | n2 n3   ├────┤
//!  9.912 –  9.950  client 2 at n3  write 7                 ├┤
//! 10.201 – 10.204  client 0 at n1  read → 3                  ├┤
//! ```

use tribunal_checkers::{CheckerEntry, Verdict};
use tribunal_engine::investigate::finding::Finding;
use tribunal_engine::run::events::{NO_RETURN, Story, Timeline, listed};
use tribunal_engine::run::fault_spans::fault_spans;
use tribunal_engine::util::quantity::counted;
use tribunal_histories::{History, Outcome, Process};

use crate::columns::column_of;
use crate::explain::{shortened, what, whole};

/// The length at which a row of a timeline is cut.
const EVENT_MAX: usize = 192;

/// The most operations of a history that is laid out.
const OPERATIONS_MAX: usize = 200;

/// Lays out a finding by the best data that it has.
pub fn of_finding(finding: &Finding) -> Vec<String> {
    let is_short = finding.history.invocations().count() <= OPERATIONS_MAX;
    match (&finding.trace, &finding.story) {
        (Some(_), Some(story)) => of_story(story),
        (Some(trace), None) => listed(trace),
        (None, _) if is_short => of_history(&finding.history, &finding.verdict, &|client| {
            finding.client_nodes.get(&client).cloned()
        }),
        (None, _) => finding.timeline.as_ref().map(of_causes).unwrap_or_default(),
    }
}

/// Lays out the last events that led to a failure.
fn of_causes(timeline: &Timeline) -> Vec<String> {
    let causes = (0..timeline.events.len()).filter(|index| timeline.events[*index].is_cause);
    let causes: Vec<_> = causes.collect();
    let rows = crate::timeline::rows(
        timeline,
        &causes[causes.len().saturating_sub(OPERATIONS_MAX)..],
        true,
    );
    let rows = rows
        .iter()
        .map(|row| format!("  {}", shortened(row, EVENT_MAX)));
    ["  the last steps of the causal past:".to_owned()]
        .into_iter()
        .chain(rows)
        .collect()
}

/// Keeps the heading and the last rows.
pub fn last_rows(mut table: Vec<String>, most: usize) -> Vec<String> {
    let skipped = table.len().saturating_sub(most + 1);
    if skipped > 0 {
        table.splice(
            1..=skipped,
            [format!(
                "        … {} before",
                counted(skipped as u64, "row")
            )],
        );
    }
    table
}

/// Lays out steps. A node's mark is in the terms of its protocol: with Raft, `L3` is the leader of term 3. Without
/// marks, `*` is the node that takes the step. `x` is a node that is down.
pub fn of_story(story: &Story) -> Vec<String> {
    let columns = |cells: Vec<&str>| {
        cells
            .iter()
            .map(|cell| format!("{cell:<3} "))
            .collect::<String>()
    };
    let names = story.lines[..story.nodes].iter().map(String::as_str);
    let mut rows = vec![format!("  step  {}what happens", columns(names.collect()))];

    for (index, step) in story.steps.iter().enumerate() {
        let mark = |node: usize| match step.marks.get(node) {
            Some(mark) => mark.as_str(),
            None if step.is_down(node) => "x",
            None if step.at == Some(node) => "*",
            None => "·",
        };
        let flag = if step.is_wrong { '✗' } else { ' ' };
        let mut row = format!(
            "{flag}{:>5}  {}",
            index + 1,
            columns((0..story.nodes).map(mark).collect())
        );
        row += &step.name;
        if !step.changes.is_empty() {
            row += &format!("  ⇒ {}", step.changes.join(", "));
        }
        if story.no_return == Some(index) {
            row += &format!("   ✗ {NO_RETURN}");
        }
        rows.push(row);
    }
    rows
}

/// Something that began at an event, and perhaps ended at another.
struct Row {
    began: usize,
    ended: Option<usize>,
    who: String,
    what: String,
}

/// Returns the node to which a process always belongs, if there is one.
type NodeOfProcess<'a> = dyn Fn(u32) -> Option<String> + 'a;

/// Lays out the operations and faults of a history. `node_of` names the node of a client.
pub fn of_history(
    history: &History,
    verdict: &Verdict,
    node_of: &NodeOfProcess<'_>,
) -> Vec<String> {
    let mut rows = faults(history);
    rows.extend(operations(history, verdict, node_of));
    rows.sort_by_key(|row| row.began);
    let mut events: Vec<usize> = rows
        .iter()
        .flat_map(|row| [Some(row.began), row.ended])
        .flatten()
        .collect();
    events.sort_unstable();

    let seconds = |event: Option<usize>| {
        let time_ns = event.and_then(|event| history.events()[event].time_ns());
        time_ns.map_or_else(String::new, |time| format!("{:.3}", time as f64 / 1e9))
    };
    let heads = ["seconds", "", "who", "what"].map(str::to_owned);
    let cells = rows.iter().map(|row| {
        [
            seconds(Some(row.began)),
            seconds(row.ended),
            row.who.clone(),
            row.what.clone(),
        ]
    });
    let cells: Vec<[String; 4]> = [heads].into_iter().chain(cells).collect();
    let width = |column: usize| {
        let lengths = cells.iter().map(|cells| cells[column].chars().count());
        lengths.max().unwrap_or(0)
    };
    let widths: [usize; 4] = std::array::from_fn(width);
    let bars = rows.iter().map(|row| bar(&events, row));
    let bars = ["in real time".to_owned()].into_iter().chain(bars);
    let line = |([from, to, who, what], bar): (&[String; 4], String)| {
        let [first, second, third, fourth] = widths;
        let dash = if to.is_empty() { " " } else { "–" };
        format!("  {from:>first$} {dash} {to:>second$}  {who:<third$}  {what:<fourth$}  {bar}")
    };
    cells.iter().zip(bars).map(line).collect()
}

fn faults(history: &History) -> Vec<Row> {
    let spans = fault_spans(history).into_iter();
    let rows = spans.map(|span| Row {
        began: span.began,
        ended: span.ended,
        who: String::new(),
        what: span.what,
    });
    rows.collect()
}

fn operations(history: &History, verdict: &Verdict, node_of: &NodeOfProcess<'_>) -> Vec<Row> {
    let invalid = verdict
        .parts
        .iter()
        .find(|part| part.answer() == verdict.answer());
    let entry = CheckerEntry::named(&invalid.unwrap_or(verdict).checker);
    // The model's words leave out the key.
    let has_keys = history.operations().any(|it| !it.key.is_nil());
    let operations = history.operations().map(|operation| {
        let mut what = if entry.is_some() && !has_keys {
            what(history, entry, &operation)
        } else {
            whole(history, &operation)
        };
        if what == "read" && operation.outcome == Outcome::Ok {
            // Without this, a `read` that found nothing would look like one without an answer.
            what += " → nil";
        }
        let node = match operation.process {
            Process::Client(process) => node_of(process),
            Process::Nemesis => None,
        };
        let at = node.map(|node| format!(" at {node}"));
        Row {
            began: operation.invoked,
            ended: operation.returned,
            who: format!("client {}{}", operation.process, at.unwrap_or_default()),
            what,
        }
    });
    operations.collect()
}

/// The largest width of the column with the bars.
const WIDTH_MAX: usize = 60;

/// Returns the bar of a row: `  ├──┤`. If there are few events, each has its own column. A row that never ended has no
/// right end.
fn bar(events: &[usize], row: &Row) -> String {
    let column = |position: usize| {
        let column = column_of(events, position);
        column * WIDTH_MAX.min(events.len()) / events.len().max(1)
    };
    let from = column(row.began);
    let blank = " ".repeat(from);
    match row.ended.map(column) {
        Some(to) => format!("{blank}├{}┤", "─".repeat(to.saturating_sub(from + 1))),
        None => format!("{blank}├{}…", "─".repeat(column(usize::MAX) - from)),
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::judge::{history_of, holds};
    use tribunal_histories::{EventRecord, Kind, Value};

    use super::*;

    #[test]
    fn faults_lie_behind_the_operations_of_clients() {
        let event = |at_ms: u64, process, kind, function: &str, value: Value| EventRecord {
            time_ns: Some(at_ms * 1_000_000),
            ..EventRecord::new(process, kind, function, Value::Nil, value)
        };
        let (one, two) = (Process::Client(0), Process::Client(2));
        let cut = Value::text("partition n1 | n2 n3");
        let history = history_of(vec![
            event(9_104, Process::Nemesis, Kind::Info, "partition", cut),
            event(9_912, two, Kind::Invoke, "write", 7.into()),
            event(9_950, two, Kind::Ok, "write", 7.into()),
            event(10_201, one, Kind::Invoke, "read", Value::Nil),
            event(10_204, one, Kind::Ok, "read", 3.into()),
            event(
                13_301,
                Process::Nemesis,
                Kind::Info,
                "heal",
                Value::text("heal the network"),
            ),
        ]);
        let verdict = holds("register", "", 1);
        let node_of = |process| (process == 0).then(|| "n1".to_owned());
        let lines = of_history(&history, &verdict, &node_of);
        let expected = [
            "  seconds           who             what                  in real time",
            "    9.104 – 13.301                  partition n1 | n2 n3  ├────┤",
            "    9.912 –  9.950  client 2        write 7                ├┤",
            "   10.201 – 10.204  client 0 at n1  read → 3                 ├┤",
        ];
        assert_eq!(lines, expected);
    }
}
