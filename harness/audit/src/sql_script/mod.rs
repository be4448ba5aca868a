//! Turns the statements of a counterexample into a script that starts from an empty database.
//!
//! ```text
//! INSERT INTO t VALUES (3, 3, '1,2');                           all that was committed before T1 began
//! /* T1 */ SELECT val FROM t WHERE id = 3; -- 1,2
//! /* T2 */ UPDATE t SET val = CONCAT(val, ',', '3') WHERE …     a writer that the counterexample does not name
//! /* T1 */ SELECT val FROM t WHERE id = 3; -- 1,2,3
//! ```
//!
//! Only the rows that the counterexample depends on are kept. The log shows between which lines a statement has run,
//! but not in which order overlapping ones took effect. A client finds that out by running the script.

mod logged;
mod subset;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};
use tribunal_checkers::verdict::{Counterexample, Judgement};
use tribunal_engine::judge::RunResult;
use tribunal_engine::judge::anomaly::{decisive, involved};
use tribunal_engine::run::events::SqlStatement;
use tribunal_histories::{History, Kind, Process};

use self::logged::{Statement, Transaction};
use crate::statement_log::{self, AS_PREPARED, Mark, NO_ROWS, SETUP};

/// The files in the folder of a run: for the client that runs the script, and for people.
const DATA_FILE: &str = "counterexample.json";
const SQL_FILE: &str = "counterexample.sql";

/// Limit on the starting rows and the other writers together.
const CONTEXT_MAX: usize = 300;

/// The points of time per line of the log, so that overlapping statements can take any order.
const POINTS_PER_LINE: usize = 64;

/// The error of an operation whose result could not be recorded.
pub(crate) const WRONG_SHAPE: &str = "the result has the wrong shape";

/// Returns the invocation of the first operation that ended with [`WRONG_SHAPE`].
pub(crate) fn wrong_result(history: &History) -> Option<usize> {
    let mut ends = (0..history.len())
        .filter(|it| matches!(history.events()[*it].kind, Kind::Fail | Kind::Info));
    history.pair(ends.find(|it| history.record(*it).error.as_name() == Some(WRONG_SHAPE))?)
}

/// A statement of a script.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Step {
    pub(crate) shown: SqlStatement,
    /// The rows that it has to return, or [`statement_log::NO_ROWS`].
    pub(crate) expected: Option<String>,
    pub(crate) is_query: bool,
    /// True if it matters whether it matches a row.
    pub(crate) counts_rows: bool,
    /// True if it failed in the audit, and so has to fail again.
    pub(crate) has_failed: bool,
    #[serde(default)]
    mark: Option<Mark>,
}

impl Step {
    /// Takes an appended value out of the expected result: `1,2,3` without 2 is `1,3`.
    fn forget(&mut self, key: &str, value: &str) {
        let is_of_key = self.mark.as_ref().and_then(Mark::key) == Some(key);
        let Some(old) = self.expected.clone().filter(|_| is_of_key) else {
            return;
        };

        let others = Vec::from_iter(old.split(',').filter(|it| *it != value));
        let new = if others.is_empty() {
            NO_ROWS.to_owned()
        } else {
            others.join(",")
        };
        for remark in self.shown.remarks.iter_mut().filter(|it| **it == old) {
            remark.clone_from(&new);
        }
        self.expected = Some(new);
    }
}

/// Steps of one session that run together, at a point between two others.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Block {
    pub(crate) steps: Vec<Step>,
    /// The session. The writers that the counterexample does not name share the session 0.
    pub(crate) session: usize,
    pub(crate) span: (usize, usize),
    pub(crate) point: usize,
}

/// The result of running a script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Trial {
    NotRun(String),
    Reproduced,
    /// It has given other results. The text describes the first.
    Differed(String),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Script {
    /// The client and the time of each operation of the counterexample.
    operations: Vec<(u32, u64)>,
    pub(crate) setup: Vec<String>,
    /// The statements that insert the starting rows.
    pub(crate) rows: Vec<String>,
    /// The same rows as literals, and the statement for one of them.
    #[serde(default)]
    table: BTreeMap<String, String>,
    #[serde(default)]
    insert: String,
    /// The sets of sessions that may be [enough](subset), smallest first.
    #[serde(default)]
    pub(crate) subsets: Vec<Vec<usize>>,
    /// Sorted by their points.
    pub(crate) blocks: Vec<Block>,
    pub(crate) is_complete: bool,
    /// True if the named transactions form a cycle, which does not depend on the values of other writers.
    #[serde(default)]
    is_cycle: bool,
    pub(crate) trial: Trial,
}

fn step(statement: &Statement<'_>, number: usize) -> Step {
    let sql = statement.sql.to_uppercase();
    let mut results = statement
        .remarks
        .iter()
        .filter(|it| **it != AS_PREPARED && !it.starts_with("at "));
    Step {
        shown: SqlStatement {
            transaction: Some(number),
            sql: statement.sql.to_owned(),
            remarks: statement
                .remarks
                .iter()
                .map(|it| (*it).to_owned())
                .collect(),
        },
        expected: results.next().map(|it| (*it).to_owned()),
        is_query: sql.starts_with("SELECT") || sql.contains(" RETURNING "),
        counts_rows: statement.key().is_some() && !sql.contains("SAVEPOINT"),
        has_failed: statement.has_failed,
        mark: statement.mark.clone(),
    }
}

fn block(steps: Vec<Step>, session: usize, (first, last): (usize, usize), is_late: bool) -> Block {
    let span = (
        first * POINTS_PER_LINE,
        (last * POINTS_PER_LINE)
            .saturating_sub(1)
            .max(first * POINTS_PER_LINE),
    );
    Block {
        steps,
        session,
        span,
        point: if is_late {
            span.1
        } else {
            span.0.midpoint(span.1)
        },
    }
}

/// Fills in the statement that inserts a row, for each row of a table.
fn inserts(statement: &str, table: &BTreeMap<String, String>) -> Vec<String> {
    let rows = table.iter();
    rows.map(|(key, value)| statement.replace("{key}", key).replace("{value}", value))
        .collect()
}

/// Returns the keys that matter, or `None` for all. These are the keys of several steps, and that of each first step,
/// which may take the snapshot.
fn relevant_keys<'a>(named: &[&'a Transaction<'_>]) -> Option<BTreeSet<&'a str>> {
    if named.iter().any(|it| it.marks.contains(&Mark::Scan)) {
        return None;
    }

    let keys = |transaction: &'a Transaction<'_>| transaction.marks.iter().filter_map(Mark::key);
    let mut seen = BTreeSet::new();
    let repeated = named
        .iter()
        .flat_map(|it| keys(it))
        .filter(|key| !seen.insert(*key) || named.len() == 1);
    Some(
        repeated
            .chain(named.iter().filter_map(|it| keys(it).next()))
            .collect(),
    )
}

/// Finds the id of an operation. Its invocation is later than the id if the client was still starting.
fn id_of<'a>(
    ids: impl Iterator<Item = &'a str>,
    (process, time_ns): (u32, u64),
) -> Option<&'a str> {
    let prefix = format!("{process}@");
    let timed = ids.filter_map(|id| Some((id.strip_prefix(&prefix)?.parse::<u64>().ok()?, id)));
    Some(timed.filter(|it| it.0 <= time_ns).max()?.1)
}

/// The key and the line of each update.
type Locks<'a> = BTreeSet<(&'a str, usize)>;

/// Returns the lines between which a commit took effect. It has done so when the next writer gets one of its locks.
fn commit_span(transaction: &Transaction<'_>, locks: &Locks<'_>) -> (usize, usize) {
    let (sent, returned) = transaction.end();
    let next = transaction
        .locks()
        .filter_map(|(key, _)| Some(locks.range((key, sent + 1)..=(key, usize::MAX)).next()?.1));
    (sent, next.fold(returned, usize::min))
}

/// Orders the statements of the counterexample and of the other writers.
fn blocks(
    named: &[Transaction<'_>],
    others: &[&Transaction<'_>],
    locks: &Locks<'_>,
    matters: &dyn Fn(Option<&str>) -> bool,
) -> Vec<Block> {
    let mut blocks = Vec::new();
    for (number, writer) in (named.len() + 1..).zip(others) {
        let kept = writer.statements.iter().filter(|it| {
            it.is_update() && matters(it.key()) || matches!(it.mark, None | Some(Mark::Commit))
        });
        blocks.push(block(
            kept.map(|it| step(it, number)).collect(),
            0,
            commit_span(writer, locks),
            false,
        ));
    }

    for (number, transaction) in (1..).zip(named) {
        for statement in transaction.statements.iter().filter(|it| matters(it.key())) {
            let span = if statement.mark == Some(Mark::Commit) && transaction.is_committed() {
                commit_span(transaction, locks)
            } else {
                (statement.sent, statement.returned)
            };
            // An update may have waited for a lock.
            blocks.push(block(
                vec![step(statement, number)],
                number,
                span,
                statement.is_update(),
            ));
        }
    }
    blocks.sort_by_key(|it| it.point);
    blocks
}

impl Script {
    /// Returns the script for a run, if it has a counterexample and its clients spoke SQL.
    pub(crate) fn of_run(folder: &Path, run: &RunResult) -> Option<Self> {
        // A wrong result ends the run, and gives it its headline.
        let wrong = wrong_result(&run.history);
        let positions = wrong.map_or_else(|| involved(&run.history, &run.verdict), |it| vec![it]);
        let invocations = positions.iter().map(|it| run.history.record(*it));
        let operations = Vec::from_iter(invocations.filter_map(|event| match event.process {
            Process::Client(process) => Some((process, event.time_ns?)),
            _ => None,
        }));
        operations.first()?;

        let tried = Self::read(folder)
            .ok()
            .filter(|it| it.operations == operations);
        tried.or_else(|| {
            let log = fs::read_to_string(folder.join(statement_log::FILE)).ok()?;
            let mut script = Self::of_log(&log, operations)?;
            if let Judgement::Invalid { counterexample } = &decisive(&run.verdict).judgement
                && let Counterexample::Transactions { cycles, broken, .. } = counterexample
                && wrong.is_none()
            {
                script.is_cycle = !cycles.is_empty();
                script.subsets = subset::violating(&run.history, &positions, *broken);
            }
            Some(script)
        })
    }

    /// Returns the blocks without one of them. In a cycle, the others no longer expect the values that it has appended.
    pub(crate) fn without_block(&self, index: usize) -> Vec<Block> {
        let mut others = self.blocks.clone();
        for removed in others.remove(index).steps {
            if let Some(Mark::Append(key, value)) = removed.mark.filter(|_| self.is_cycle) {
                let steps = others.iter_mut().flat_map(|it| &mut it.steps);
                steps.for_each(|step| step.forget(&key, value.trim_matches('\'')));
            }
        }
        others
    }

    fn of_log(log: &str, operations: Vec<(u32, u64)>) -> Option<Self> {
        let mut all = logged::parse(log);
        let setup = all.remove(SETUP).unwrap_or_default();
        let ids = Vec::from_iter(operations.iter().map(|it| id_of(all.keys().copied(), *it)));
        let named = Vec::from_iter(
            ids.iter()
                .map(|id| id.and_then(|id| all.remove(id)).unwrap_or_default()),
        );
        let keys = relevant_keys(&Vec::from_iter(&named));
        let matters = |key: Option<&str>| {
            key.zip(keys.as_ref())
                .is_none_or(|(key, keys)| keys.contains(key))
        };

        let start = named
            .iter()
            .filter_map(|it| Some(it.statements.first()?.sent))
            .min()?;
        let end = named.iter().map(|it| it.end().1).max()?;
        let mut writers = Vec::from_iter(all.values().filter(|it| {
            it.is_committed() && it.end().0 < end && it.locks().any(|lock| matters(Some(lock.0)))
        }));
        writers.sort_by_key(|it| it.end());

        let locks = Locks::from_iter(
            writers
                .iter()
                .copied()
                .chain(&named)
                .flat_map(Transaction::locks),
        );
        let (earlier, mut others): (Vec<_>, Vec<_>) = writers
            .into_iter()
            .partition(|it| commit_span(it, &locks).1 < start);

        let mut rows = BTreeMap::new();
        let updates = setup
            .marks
            .iter()
            .chain(earlier.iter().flat_map(|it| &it.marks));
        updates
            .filter(|it| matters(it.key()))
            .for_each(|it| it.apply(&mut rows));
        let insert = setup.marks.iter().find_map(Mark::row);
        let insert = insert.filter(|_| rows.len() + others.len() <= CONTEXT_MAX);
        others.retain(|_| insert.is_some());

        let why = if insert.is_some() {
            "the audit's servers had stopped"
        } else {
            "it would need too many rows and writers, which are in statements.txt"
        };
        Some(Self {
            operations,
            setup: Vec::from_iter(setup.statements.iter().map(|it| it.sql.to_owned())),
            rows: insert.map(|it| inserts(it, &rows)).unwrap_or_default(),
            table: rows,
            insert: insert.cloned().unwrap_or_default(),
            subsets: Vec::new(),
            blocks: blocks(&named, &others, &locks, &matters),
            is_complete: insert.is_some(),
            is_cycle: false,
            trial: Trial::NotRun(why.to_owned()),
        })
    }

    pub(crate) fn read(folder: &Path) -> io::Result<Self> {
        Ok(serde_json::from_slice(&fs::read(folder.join(DATA_FILE))?)?)
    }

    pub(crate) fn write(&self, folder: &Path) -> io::Result<()> {
        tribunal_histories::file::write(folder.join(DATA_FILE), serde_json::to_vec(self)?)
    }

    /// Returns the statements for a report. The last one is a comment on the trial.
    fn statements(self) -> Vec<SqlStatement> {
        let unlabelled = |sql| SqlStatement {
            transaction: None,
            sql,
            remarks: Vec::new(),
        };
        let sessions = BTreeSet::from_iter(self.blocks.iter().map(|it| it.session));
        let is_subset = (1..=self.operations.len()).any(|it| !sessions.contains(&it));
        let comment = match self.trial {
            Trial::Reproduced if is_subset => {
                "-- Reproduced: Tribunal ran this script in a new table. With these starting rows, the anomaly needs no other transaction."
                    .to_owned()
            }
            Trial::Reproduced => {
                "-- Reproduced: Tribunal ran this script in a new table, and got the results shown."
                    .to_owned()
            }
            Trial::Differed(how) => format!(
                "-- Not reproduced when Tribunal ran this script ({how}). The anomaly may need a race."
            ),
            Trial::NotRun(why) => format!("-- Tribunal has not run this script, because {why}."),
        };

        let setup = self.setup.into_iter().chain(self.rows).map(unlabelled);
        let steps = self
            .blocks
            .into_iter()
            .flat_map(|it| it.steps)
            .map(|it| it.shown);
        setup.chain(steps).chain([unlabelled(comment)]).collect()
    }
}

/// Returns the script of a run's counterexample, and stores it beside the logs.
pub(crate) fn of_counterexample(folder: &Path, run: &RunResult) -> Vec<SqlStatement> {
    let Some(statements) = Script::of_run(folder, run).map(Script::statements) else {
        return Vec::new();
    };

    // The report has the same lines.
    let _ = tribunal_histories::file::write(
        folder.join(SQL_FILE),
        String::from_iter(statements.iter().map(|it| format!("{it}\n"))),
    );
    statements
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_has_the_starting_rows_and_the_other_writers() {
        let append = |id, key, value| {
            format!(
                "{id} ## {{\"append\":[\"{key}\",\"'{value}'\"]}}\n{id} append {value}\n{id} ## \"committed\"\n"
            )
        };
        let read = |result| format!("3@20 ## {{\"read\":\"7\"}}\n3@20 SELECT\n3@20 -- {result}\n");
        let log = [
            "setup CREATE\nsetup ## {\"row\":\"INSERT {key} {value}\"}\n".to_owned(),
            append("1@1", 7, 1),
            append("1@2", 7, 2),
            read("1,2"),
            append("1@3", 8, 9),
            append("1@4", 7, 3),
            read("1,2,3"),
            append("1@5", 7, 4),
        ];

        let mut script = Script::of_log(&log.concat(), vec![(3, 25)]).unwrap();
        // The two reads differ only because of that writer.
        for (is_cycle, expected) in [(false, "1,2,3"), (true, "1,2")] {
            script.is_cycle = is_cycle;
            assert_eq!(
                script.without_block(1)[1].steps[0].expected.as_deref(),
                Some(expected)
            );
        }

        let statements = script.statements();
        assert_eq!(
            Vec::from_iter(
                statements[..statements.len() - 1]
                    .iter()
                    .map(ToString::to_string)
            ),
            [
                "CREATE;",
                "INSERT 7 '1,2';",
                "/* T1 */ SELECT; -- 1,2",
                "/* T2 */ append 3;",
                "/* T1 */ SELECT; -- 1,2,3"
            ]
        );
    }
}
