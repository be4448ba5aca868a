//! Finds the logs that show a violation among those that the nodes of a simulation have had.
//!
//! For example, n2 commits an entry, and overwrites it with that of a new leader. The logs then agree, so the earlier
//! one gets a row too:
//!
//! ```text
//! index         1
//! n1 (leader)    t2 #d871
//! n2 (earlier)  [t1 #09c4]
//! n2            [t2 #d871]
//! ```

use std::ops::RangeInclusive;

use tribunal_engine::run::events::{LogTail, Story};
use tribunal_histories::Role;
use tribunal_histories::protocol_events::Protocol;
use tribunal_histories::protocol_events::diagram::{Cell, Row};

use super::{NodeLogs, Terms};

/// The most columns before and after the marked one.
const COLUMNS_BEFORE: u64 = 4;
const COLUMNS_AFTER: u64 = 3;

/// How the log of the node at fault breaks a property.
#[derive(Clone, Copy)]
enum Conflict {
    /// Another log has an entry with the same index and term, and differs up to it.
    Prefix,
    /// It lacks an entry that was committed.
    Committed,
    /// It has just lost an entry.
    Removed,
    /// Its last committed entry should not be committed yet.
    EarlyCommit,
    /// The last entry that any node has committed is on too few disks.
    NotDurable,
    /// The property also depends on something that the logs do not show, so no entry is marked.
    Elsewhere,
}

/// The properties that are about the entries of logs.
const PROPERTIES: &[(&str, Conflict)] = &[
    ("RI3", Conflict::Removed),
    ("RI4", Conflict::Prefix),
    ("RI5", Conflict::Committed),
    ("RI6", Conflict::Committed),
    ("RI7", Conflict::NotDurable),
    ("RI8", Conflict::EarlyCommit),
    ("RI9", Conflict::Elsewhere),
    ("RI10", Conflict::Elsewhere),
    ("RI11", Conflict::Elsewhere),
    ("RI12", Conflict::Elsewhere),
    ("RI13", Conflict::Committed),
    ("RI14", Conflict::Elsewhere),
    ("RI16", Conflict::Elsewhere),
    ("RI17", Conflict::Elsewhere),
    ("RI20", Conflict::Elsewhere),
    ("RI21", Conflict::Removed),
    ("ZI2", Conflict::Elsewhere),
    ("ZI3", Conflict::Committed),
    ("ZI4", Conflict::Committed),
    ("ZI5", Conflict::Committed),
    ("ZI6", Conflict::Committed),
    ("ZI7", Conflict::Committed),
    ("ZI8", Conflict::Committed),
    ("ZI9", Conflict::Elsewhere),
    ("ZI10", Conflict::Prefix),
    ("ZI11", Conflict::Elsewhere),
    ("ZI12", Conflict::Elsewhere),
    ("ZI13", Conflict::NotDurable),
    ("ZI14", Conflict::Elsewhere),
    ("ZI15", Conflict::Elsewhere),
    ("ZI16", Conflict::Elsewhere),
    ("MP2", Conflict::Committed),
    ("MP4", Conflict::Elsewhere),
    ("MP6", Conflict::Elsewhere),
    ("PB-I1", Conflict::Elsewhere),
    ("PB-I3", Conflict::Committed),
    ("PB-I4", Conflict::Prefix),
    ("PB-I5", Conflict::Elsewhere),
    ("PB-I7", Conflict::Removed),
    ("PB-I9", Conflict::Elsewhere),
];

/// A log with which that of the node at fault conflicts.
struct Witness<'a> {
    node: usize,
    log: &'a LogTail,
    /// The first index at which the two differ.
    index: u64,
}

impl NodeLogs {
    /// Returns the logs at the step that violates a property. Returns `None` if that is not about their entries.
    pub(crate) fn of_story(story: &Story, property: &str) -> Option<Self> {
        let (_, conflict) = PROPERTIES.iter().find(|(id, _)| *id == property)?;
        let step = story.steps.iter().find(|step| step.is_wrong)?;
        let logs = story.logs();
        let at_fault = step.at.filter(|node| *node < logs.len());

        let witness = at_fault.and_then(|node| witness(logs, node, *conflict));
        let focus = match conflict {
            Conflict::EarlyCommit => {
                at_fault.and_then(|it| logs[it].last().map(LogTail::committed))
            }
            Conflict::NotDurable => logs.iter().flatten().map(LogTail::committed).max(),
            Conflict::Committed if witness.is_none() => {
                at_fault.and_then(|it| lacked_majority(logs, it))
            }
            _ => witness.as_ref().map(|it| it.index),
        };
        let current = logs.iter().filter_map(|versions| versions.last());
        let shown = current.chain(witness.as_ref().map(|it| it.log));
        // A crash may have removed the last entry that is committed from every log.
        let lost = logs
            .iter()
            .flatten()
            .filter(|it| matches!(conflict, Conflict::NotDurable) && Some(it.committed()) == focus);
        let indexes = columns(&Vec::from_iter(shown.chain(lost)), focus)?;

        let mut rows = Vec::new();
        for (node, versions) in logs.iter().enumerate() {
            let log = versions.last()?;
            let row = |log: &LogTail| Row {
                node: story.lines[node].clone(),
                is_leader: false,
                is_earlier: false,
                cells: Vec::from_iter(indexes.clone().map(|it| cell(versions, log, it))),
            };

            let own = witness.as_ref().filter(|it| it.node == node);
            if let Some(earlier) = own.filter(|it| it.log.at(it.index) != log.at(it.index)) {
                rows.push(Row {
                    is_earlier: true,
                    ..row(earlier.log)
                });
            }
            let standing = step.standings.get(node);
            rows.push(Row {
                is_leader: standing.is_some_and(|it| it.is_up && it.role == Role::Leader),
                ..row(log)
            });
        }

        Some(Self {
            terms: terms(story),
            columns: indexes.clone().map(|index| index.to_string()).collect(),
            focus: indexes.clone().position(|index| Some(index) == focus),
            rows,
            has_digests: true,
        })
    }
}

/// Returns the log that shows a conflict. Current logs are preferred, and then recent ones.
fn witness(logs: &[Vec<LogTail>], at_fault: usize, conflict: Conflict) -> Option<Witness<'_>> {
    let own = logs[at_fault].last()?;
    let index_in = |node: usize, age: usize, log: &LogTail| {
        let first = first_difference(own, log)?;
        let has_same_term = |index| {
            own.at(index)
                .zip(log.at(index))
                .is_some_and(|it| it.0.term == it.1.term)
        };
        let conflicts = match conflict {
            Conflict::Prefix => (first..=log.last_index()).any(has_same_term),
            Conflict::Committed => first <= log.committed(),
            Conflict::Removed => (node, age) == (at_fault, 1),
            Conflict::EarlyCommit | Conflict::NotDurable | Conflict::Elsewhere => false,
        };
        conflicts.then_some(first)
    };

    let oldest = logs.iter().map(Vec::len).max()?;
    let mut versions = (0..oldest).flat_map(|age| (0..logs.len()).map(move |node| (node, age)));
    versions.find_map(|(node, age)| {
        let log = logs[node].iter().nth_back(age)?;
        let index = index_in(node, age, log)?;
        Some(Witness { node, log, index })
    })
}

/// Returns the first entry that a majority has, and that the node at fault lacks. If a leader crashes in the step in
/// which it commits, no log shows the commit.
fn lacked_majority(logs: &[Vec<LogTail>], at_fault: usize) -> Option<u64> {
    let own = logs[at_fault].last()?;
    let current = logs.iter().filter_map(|versions| versions.last());
    let in_majority = |log: &LogTail| {
        let index = first_difference(own, log)?;
        let holders = current.clone().filter(|it| it.at(index) == log.at(index));
        (2 * holders.count() > logs.len()).then_some(index)
    };
    current.clone().filter_map(in_majority).min()
}

/// Returns the first entry of `other` that `own` lacks.
fn first_difference(own: &LogTail, other: &LogTail) -> Option<u64> {
    let prefix = |log: &LogTail, index| log.at(index).map(|entry| entry.prefix);
    let mut known = own.first_index().max(other.first_index())..=other.last_index();
    known.find(|index| prefix(own, *index) != prefix(other, *index))
}

/// Returns the indexes around the marked one, or else the last ones. Returns `None` if the logs have no entries.
fn columns(logs: &[&LogTail], focus: Option<u64>) -> Option<RangeInclusive<u64>> {
    let filled = logs.iter().filter(|it| it.first_index() <= it.last_index());
    let first = filled.clone().map(|it| it.first_index()).min()?;
    let last = filled.map(|it| it.last_index()).max()?;

    let centre = focus.unwrap_or(last);
    Some(first.max(centre.saturating_sub(COLUMNS_BEFORE))..=last.min(centre + COLUMNS_AFTER))
}

/// Returns an entry of one version of a node's log. It counts as committed even if a restart has made the node forget that.
fn cell(versions: &[LogTail], log: &LogTail, index: u64) -> Option<Cell> {
    let entry = log.at(index)?;
    let has_committed = |it: &LogTail| index <= it.committed() && it.at(index) == Some(entry);
    let name = entry.zxid.map(|zxid| format!("{zxid} "));

    Some(Cell {
        term: entry.term.to_string(),
        value: format!(
            "{}#{:.4}",
            name.unwrap_or_default(),
            entry.prefix.to_string()
        ),
        is_committed: versions.iter().any(has_committed),
    })
}

fn terms(story: &Story) -> Terms {
    let is = |protocol| story.words.is_some_and(|words| words.is_for(protocol));
    let raft = Terms::of(Protocol::Raft);
    if is("multi_paxos") {
        Terms::of(Protocol::Paxos)
    } else if is("zab") {
        Terms {
            position: raft.position,
            ..Terms::of(Protocol::Zab)
        }
    } else if is("primary_backup") {
        Terms {
            term: "view",
            ..raft
        }
    } else {
        raft
    }
}

#[cfg(test)]
mod tests {
    use tribunal_checkers::properties::property;
    use tribunal_engine::run::events::{NodeSnapshot, StepReport};
    use tribunal_histories::{Digest, LogRecord, LogView, View};

    use super::*;

    /// Returns a node whose entries have these terms.
    fn node(terms: &[u64], commit_index: u64) -> NodeSnapshot {
        let record = |count: usize| LogRecord {
            term: terms[count - 1],
            prefix: Digest::default().then(&terms[..count].to_vec()),
        };
        let records = Vec::from_iter((1..=terms.len()).map(record));
        let view = View {
            log: LogView {
                records: &records,
                ..LogView::default()
            },
            commit_index,
            ..View::default()
        };
        NodeSnapshot::of(&view, true)
    }

    /// Describes the logs after a step in which n1 violates a property: `n1 1* 2`, with a star for what is committed.
    fn shown(before: &[NodeSnapshot], after: &[NodeSnapshot], property: &str) -> Option<String> {
        let mut story = Story::default();
        story.add(&StepReport {
            protocol: "raft",
            step: 1,
            name: "",
            before,
            after,
            events: &[],
            is_wrong: true,
            at: None,
            sent: None,
        });
        story.steps[0].at = Some(0);

        let logs = NodeLogs::of_story(&story, property)?;
        let cell = |it: &Cell| format!(" {}{}", it.term, if it.is_committed { "*" } else { "" });
        let rows = logs.rows.iter().map(|row| {
            crate::logs::row_label(row) + &String::from_iter(row.cells.iter().flatten().map(cell))
        });
        Some(format!(
            "{}; at {}",
            Vec::from_iter(rows).join(", "),
            logs.columns[logs.focus?]
        ))
    }

    #[test]
    fn log_matching_marks_the_first_difference_from_the_log_that_has_the_same_term() {
        let nodes = [node(&[1, 1, 3], 0), node(&[2], 0), node(&[1, 2, 3], 1)];

        assert_eq!(
            shown(&nodes, &nodes, "RI4").unwrap(),
            "n1 1 1 3, n2 2, n3 1* 2 3; at 2"
        );
        assert_eq!(shown(&nodes, &nodes, "RI1"), None);
    }

    #[test]
    fn a_committed_entry_that_was_overwritten_gets_a_row() {
        let before = [node(&[1, 2], 1), node(&[1, 1], 2)];
        let after = [node(&[1, 2], 2), node(&[1, 2], 0)];

        let expected = "n1 1* 2*, n2 (earlier) 1* 1*, n2 1* 2; at 2";
        assert_eq!(shown(&before, &after, "RI6").unwrap(), expected);
    }

    #[test]
    fn an_entry_that_is_not_durable_is_marked_whichever_node_takes_the_step() {
        let nodes = [node(&[1], 0), node(&[1, 1], 2)];

        assert_eq!(
            shown(&nodes, &nodes, "RI7").unwrap(),
            "n1 1, n2 1* 1*; at 2"
        );
    }

    #[test]
    fn the_properties_exist() {
        for (id, _) in PROPERTIES {
            assert!(property(id).is_some(), "{id}");
        }
    }
}
