//! Finds the faults in a history, each from its beginning to its end.

use tribunal_histories::{History, Kind, Process};

use crate::plan::nemesis::{Fault, NodeNames};

/// A fault, with the positions of the events that began and ended it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultSpan {
    /// The event that began it.
    pub began: usize,
    /// The event that ended it; the same one if it was over at once, and `None` if it lasted to the end.
    pub ended: Option<usize>,
    /// The kind of fault: `partition`.
    pub kind: String,
    /// The fault: `partition n1 | n2 n3`.
    pub what: String,
}

/// Returns the faults of a history, in the order in which they began.
pub fn fault_spans(history: &History) -> Vec<FaultSpan> {
    let mut spans: Vec<FaultSpan> = Vec::new();
    // The faults that have not ended, each with the index of its span.
    let mut open: Vec<(usize, Fault)> = Vec::new();

    for (place, event) in history.events().iter().enumerate() {
        if event.process() != Process::Nemesis || event.kind != Kind::Info {
            continue;
        }
        let record = history.record(place);
        let mut ended = Some(place);

        // Nodes are only compared with each other, so any numbering will do.
        if let Some(fault) = Fault::of_event(&record, NodeNames::FromZero) {
            for index in close(&mut open, &fault) {
                spans[index].ended = Some(place);
            }
            if fault.is_end() {
                continue;
            }
            if lasts(&fault, history) {
                open.push((spans.len(), fault));
                ended = None;
            }
        }

        let kind = &*record.function;
        spans.push(FaultSpan {
            began: place,
            ended,
            kind: kind.to_owned(),
            what: record.value.as_name().unwrap_or(kind).to_owned(),
        });
    }
    spans
}

/// Returns whether a fault lasts until a later event ends it.
fn lasts(fault: &Fault, history: &History) -> bool {
    match fault {
        Fault::ClockBump { .. } => false,
        // In the history of another tool, any name may occur.
        Fault::Server { .. } => history
            .functions()
            .iter()
            .any(|name| fault.kind().end == Some(name)),
        _ => true,
    }
}

/// Removes the open faults that an event ends, and returns their spans. `restart n1` ends the kill of n1 if there is one,
/// and otherwise all kills.
fn close(open: &mut Vec<(usize, Fault)>, event: &Fault) -> Vec<usize> {
    let is_exact = |fault: &Fault| event.ends(fault) && event.nodes() == fault.nodes();
    let has_exact = open.iter().any(|it| is_exact(&it.1));

    let closed = open.extract_if(.., |(_, fault)| match (event, &*fault) {
        (Fault::Partition(_), Fault::Partition(_)) => true,
        (Fault::Kill { nodes: killed, .. }, Fault::Pause { nodes }) => {
            !killed.is_empty() && nodes.is_subset(killed)
        }
        _ if has_exact => is_exact(fault),
        _ => event.ends(fault),
    });
    closed.map(|it| it.0).collect()
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{BuildOptions, EventRecord, Value};

    use super::*;

    #[test]
    fn a_restart_ends_what_happened_to_that_node() {
        let event = |kind: &str, what: &str| {
            EventRecord::new(
                Process::Nemesis,
                Kind::Info,
                kind,
                Value::Nil,
                Value::text(what),
            )
        };
        let events = [
            event("kill", "kill n1"),
            event("kill", "kill n2, losing nothing"),
            event("clock bump", "clock bump n3"),
            event("restart", "restart n2"),
            event("partition", "partition n1 | n2 n3"),
            event("partition", "partition n1 n2 | n3"),
            event("pause", "pause n2"),
            event("pause", "pause n3"),
            event("kill", "kill n2"),
        ];
        let history = History::from_records(events, BuildOptions::default()).expect("it is one");
        let ended = fault_spans(&history).into_iter().map(|span| span.ended);
        assert_eq!(
            ended.collect::<Vec<_>>(),
            [None, Some(3), Some(2), Some(5), None, Some(8), None, None],
            "of kill n1, kill n2, clock bump n3, two partitions, two pauses and a kill"
        );
    }
}
