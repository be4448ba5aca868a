//! Finds the transactions that show an anomaly by themselves, once a script has given their rows.
//!
//! For example, T1 writes x = 9 and T2 y = 9. Then T3 reads y and writes x, while T4 reads x and writes y. Without
//! real-time order, the checker needs T1, T2 and a later reader to rule out that T3 came before T1. But a script that
//! starts with both rows at 9 needs only T3 and T4. Running it shows whether the database still gives their results.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::transactions::level::Isolation;
use tribunal_checkers::{Answer, CheckRequest};
use tribunal_engine::judge::history_of;
use tribunal_engine::judge::level::{self, Promise};
use tribunal_histories::{EventRecord, History, Kind, Value};

use super::{Block, Script, inserts};
use crate::statement_log::{Mark, NO_ROWS};

const CHECKER: &str = "txn-rw-register";

/// Limits on the subsets that are checked, smallest first, and on those that are run.
const CHECKS_MAX: usize = 2_000;
const SUBSETS_MAX: usize = 16;

impl Script {
    /// Returns the starting rows and the blocks of a script with only these sessions.
    pub(crate) fn only(&self, sessions: &[usize]) -> (Vec<String>, Vec<Block>) {
        let (mut table, mut used) = (self.table.clone(), BTreeSet::new());
        for block in &self.blocks {
            for (step, mark) in block
                .steps
                .iter()
                .filter_map(|it| Some((it, it.mark.as_ref()?)))
            {
                let Some(key) = mark.key().filter(|it| !used.contains(it)) else {
                    continue;
                };
                if !sessions.contains(&block.session) {
                    mark.apply(&mut table);
                    continue;
                }

                // The first statement for a row decides its starting value, if it is a query. An insert that changes no
                // rows is a read too, but has found the row.
                used.insert(key);
                match (mark, step.expected.as_deref().filter(|_| step.is_query)) {
                    (Mark::Read(_), Some(NO_ROWS)) => drop(table.remove(key)),
                    (Mark::Read(_), Some(value)) => {
                        drop(table.insert(key.to_owned(), format!("'{value}'")))
                    }
                    _ => {}
                }
            }
        }

        table.retain(|key, _| used.contains(key.as_str()));
        let blocks = self
            .blocks
            .iter()
            .filter(|it| sessions.contains(&it.session));
        (inserts(&self.insert, &table), blocks.cloned().collect())
    }
}

/// Returns the smallest sets of transactions among `invocations` that violate a level alone. They are numbered from 1.
pub(super) fn violating(
    history: &History,
    invocations: &[usize],
    broken: Isolation,
) -> Vec<Vec<usize>> {
    let (request, promise) = (CheckRequest::new(CHECKER), Promise::Levels(broken.into()));
    let violates = |numbers: &Vec<usize>| {
        let chosen = Vec::from_iter(numbers.iter().map(|it| invocations[it - 1]));
        alone(history, &chosen).is_some_and(|events| {
            level::check(&history_of(events), &request, Some(&promise), &|| false).answer()
                == Answer::Invalid
        })
    };

    // Extending each set in turn lists them by size.
    let (mut subsets, mut next) = (vec![Vec::new()], 0);
    while let Some(smaller) = subsets
        .get(next)
        .cloned()
        .filter(|_| subsets.len() < CHECKS_MAX)
    {
        let added = smaller.last().map_or(1, |last| last + 1)..=invocations.len();
        subsets.extend(added.map(|number| [&smaller[..], &[number]].concat()));
        next += 1;
    }
    let subsets = subsets.into_iter().skip(1);
    subsets.filter(violates).take(SUBSETS_MAX).collect()
}

/// Returns the events of the chosen transactions, in which the starting value of each key is nil. Returns `None` if they
/// disagree about one, or are not committed transactions on registers.
fn alone(history: &History, chosen: &[usize]) -> Option<Vec<EventRecord>> {
    let ends = Option::<Vec<_>>::from_iter(chosen.iter().map(|it| history.pair(*it)))?;
    let positions = BTreeSet::from_iter(chosen.iter().chain(&ends).copied());
    let mut events = Vec::from_iter(positions.iter().map(|it| history.record(*it)));
    let own = BTreeSet::from_iter(events.iter().flat_map(writes));

    let mut rows = BTreeMap::new();
    for event in events.iter_mut().filter(|it| it.kind != Kind::Invoke) {
        let mut steps = Vec::new();
        for step in event.value.as_items().filter(|_| event.kind == Kind::Ok)? {
            let [function, key, value] = step.as_items()? else {
                return None;
            };
            let write = (key.clone(), value.clone());
            let value = match function.as_name()? {
                "r" | "w" if own.contains(&write) => value.clone(),
                "r" if rows.entry(write.0).or_insert(write.1) == value => Value::Nil,
                _ => return None,
            };
            steps.push(Value::list([function.clone(), key.clone(), value]));
        }
        event.value = Value::list(steps);
    }
    Some(events)
}

/// Lists the key and the value of each write of a transaction.
fn writes(event: &EventRecord) -> Vec<(Value, Value)> {
    let steps = event.value.as_items().unwrap_or_default().iter();
    let write = |step: &Value| match step.as_items()? {
        [function, key, value] if function.as_name() == Some("w") => {
            Some((key.clone(), value.clone()))
        }
        _ => None,
    };
    steps.filter_map(write).collect()
}

#[cfg(test)]
mod tests {
    use tribunal_histories::Process;

    use super::*;

    /// Makes an event of a client whose steps are a function, a key and a value each.
    fn event(client: u32, kind: Kind, steps: &[(&str, i64, i64)]) -> EventRecord {
        let step = |&(function, key, value): &(&str, i64, i64)| {
            let is_asked = kind == Kind::Invoke && function == "r";
            let value = if is_asked { Value::Nil } else { value.into() };
            Value::list([Value::text(function), key.into(), value])
        };
        let steps = Value::list(steps.iter().map(step));
        EventRecord::new(Process::Client(client), kind, "txn", Value::Nil, steps)
    }

    #[test]
    fn earlier_writers_become_starting_rows() {
        let steps = [
            [("w", 1, 9), ("w", 2, 9)],
            [("r", 1, 9), ("w", 2, 11)],
            [("r", 2, 9), ("w", 1, 10)],
            [("r", 1, 10), ("r", 2, 11)],
        ];
        let mut begun = BTreeSet::new();
        let events = [0, 0, 1, 2, 1, 2, 3, 3].map(|it| {
            let kind = if begun.insert(it) {
                Kind::Invoke
            } else {
                Kind::Ok
            };
            event(it as u32, kind, &steps[it])
        });
        let history = history_of(events.into());
        let all = Vec::from_iter(history.invocations());
        let at = |level: &str| violating(&history, &all, level.parse().unwrap());

        assert_eq!(at("serializable")[0], [2, 3]);
        assert!(!at("snapshot-isolation").contains(&vec![2, 3]));
    }
}
