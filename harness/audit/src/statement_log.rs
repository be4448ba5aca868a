//! The SQL that the built-in clients of a run have sent. All append to one file, so it has the order between them:
//!
//! ```text
//! 3@1200 SELECT val FROM t WHERE id = 1
//! 5@1350 COMMIT
//! 3@1200 -- 1,2
//! ```
//!
//! `3@1200` is the operation that client 3 was given at 1,200 ns, and `--` begins a remark on its last statement. A
//! statement is logged before it is sent, so the file also has those of a client that was killed. The next line
//! of the same operation shows that the statement has returned.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use tribunal_engine::judge::Outcomes;
use tribunal_engine::judge::anomaly::involved;
use tribunal_engine::run::events::SqlStatement;
use tribunal_histories::Process;

/// The name of the file in the folder of a run.
pub(crate) const FILE: &str = "statements.txt";

/// The id of the statements that create the table.
const SETUP: &str = "setup";

/// Longer statements and remarks lose their middle. They have large values, or long lists.
const STATEMENT_BYTES_MAX: usize = 2_000;
const REMARK_BYTES_MAX: usize = 90;

pub(crate) fn operation_id(process: u32, time_ns: u64) -> String {
    format!("{process}@{time_ns}")
}

/// One client's end of the file.
pub(crate) struct StatementLog {
    file: Option<File>,
    id: String,
    /// The server of the operation, until its first statement has been logged.
    server: Option<String>,
    /// Lines that are written with the next statement, to save system calls.
    pending: String,
}

impl StatementLog {
    pub(crate) fn open(path: Option<&str>) -> io::Result<Self> {
        let file = path.map(|it| File::options().create(true).append(true).open(it));
        Ok(Self {
            file: file.transpose()?,
            id: SETUP.to_owned(),
            server: None,
            pending: String::new(),
        })
    }

    /// Begins an operation. One without an id is not in the history, and is not logged.
    pub(crate) fn begin(&mut self, id: &str, server: Option<&str>) {
        id.clone_into(&mut self.id);
        self.server = server.map(str::to_owned);
    }

    pub(crate) fn statement(&mut self, sql: &str) {
        self.push(" ", &shorten(sql, STATEMENT_BYTES_MAX));
        if let Some(server) = self.server.take() {
            self.remark(&format!("at {server}"));
        }
        self.flush();
    }

    pub(crate) fn remark(&mut self, text: &str) {
        self.push(" -- ", &shorten(text, REMARK_BYTES_MAX));
    }

    fn push(&mut self, separator: &str, text: &str) {
        if !self.id.is_empty() {
            self.pending
                .extend([&self.id, separator, &text.replace('\n', " "), "\n"]);
        }
    }

    /// Ends an operation with an empty remark.
    pub(crate) fn end(&mut self) {
        self.remark("");
        self.flush();
    }

    fn flush(&mut self) {
        if let Some(file) = &mut self.file {
            // Without these lines, a report only lacks some SQL.
            let _ = file.write_all(self.pending.as_bytes());
        }
        self.pending.clear();
    }
}

fn shorten(text: &str, bytes_max: usize) -> Cow<'_, str> {
    if text.len() <= bytes_max {
        return text.into();
    }
    let [head, tail] =
        [bytes_max / 2, text.len() - bytes_max / 2].map(|it| text.floor_char_boundary(it));
    format!("{}…{}", &text[..head], &text[tail..]).into()
}

/// Returns the statements of a run's counterexample, if it has one and its clients spoke SQL.
pub(crate) fn of_counterexample(folder: &Path, run: &Outcomes) -> Vec<SqlStatement> {
    let invocations = involved(&run.history, &run.verdict)
        .into_iter()
        .map(|it| run.history.record(it));
    let operations = Vec::from_iter(invocations.filter_map(|event| match event.process {
        Process::Client(process) => Some((process, event.time_ns?)),
        _ => None,
    }));
    if operations.is_empty() {
        return Vec::new();
    }
    select(
        &fs::read_to_string(folder.join(FILE)).unwrap_or_default(),
        &operations,
    )
}

/// Returns the setup and the statements of some operations, each given by its client and the time of its invocation.
fn select(log: &str, operations: &[(u32, u64)]) -> Vec<SqlStatement> {
    let lines = || log.lines().filter_map(|it| it.split_once(' '));
    let ids: BTreeMap<(u32, u64), &str> = lines()
        .filter_map(|(id, _)| {
            let (process, time_ns) = id.split_once('@')?;
            Some(((process.parse().ok()?, time_ns.parse().ok()?), id))
        })
        .collect();

    // The invocation is later than the id if the client was still starting.
    let mut numbers = BTreeMap::from([(SETUP, None)]);
    for (number, &(process, time_ns)) in (1..).zip(operations) {
        let last = ids.range((process, 0)..=(process, time_ns)).next_back();
        numbers.extend(last.map(|(_, id)| (*id, Some(number))));
    }

    interleave(lines().filter_map(|(id, text)| Some((*numbers.get(id)?, text))))
}

/// Turns lines into statements. It marks those that overlap a commit, because the server may have reordered the two.
fn interleave<'a>(lines: impl Iterator<Item = (Option<usize>, &'a str)>) -> Vec<SqlStatement> {
    let mut statements: Vec<SqlStatement> = Vec::new();
    // The index of each transaction's unanswered statement.
    let mut in_flight = BTreeMap::new();
    for (transaction, text) in lines {
        in_flight.remove(&transaction);
        if let Some(remark) = text.strip_prefix("-- ") {
            if !remark.is_empty()
                && let Some(last) = statements
                    .iter_mut()
                    .rfind(|it| it.transaction == transaction)
            {
                last.remarks.push(remark.to_owned());
            }
            continue;
        }

        let new = statements.len();
        statements.push(SqlStatement {
            transaction,
            sql: text.to_owned(),
            remarks: Vec::new(),
        });
        for (commit, other) in in_flight.values().flat_map(|&old| [(old, new), (new, old)]) {
            if statements[commit].sql.eq_ignore_ascii_case("COMMIT")
                && let Some(number) = statements[commit].transaction
            {
                statements[other]
                    .remarks
                    .push(format!("overlaps T{number}'s COMMIT"));
            }
        }
        if transaction.is_some() {
            in_flight.insert(transaction, new);
        }
    }
    statements
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chosen_operations_keep_their_order_and_remarks() {
        let log = "setup CREATE\n3@10 early\n3@20 SELECT\n4@21 other\n5@22 UPDATE\n3@20 -- 1,2\n3@20 COMMIT\n3@30 late\n";
        let lines = select(log, &[(5, 25), (3, 20)])
            .into_iter()
            .map(|it| format!("{:?} {} {:?}", it.transaction, it.sql, it.remarks));
        assert_eq!(
            Vec::from_iter(lines),
            [
                "None CREATE []",
                r#"Some(2) SELECT ["1,2"]"#,
                r#"Some(1) UPDATE ["overlaps T2's COMMIT"]"#,
                "Some(2) COMMIT []"
            ]
        );
    }
}
