//! Sends the statements of one transaction, each once, and tracks whether it may have committed.

use super::dialect::{Arguments, Dialect};
use super::driver::{Connection, Rows};
use super::errors::SqlError;
use crate::statement_log::StatementLog;

/// Number of rows that the statement log shows of a result.
const LOGGED_ROWS: usize = 8;

/// The effect that a transaction may have had so far.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Progress {
    /// None: the server rolls it back when its connection ends.
    Uncommitted,
    /// A statement that commits a change was sent, and has not succeeded.
    Committing,
    /// A change has been committed.
    Committed,
}

pub(super) struct Transaction<'a> {
    pub(super) dialect: &'a Dialect<'a>,
    pub(super) connection: &'a mut Connection,
    pub(super) log: &'a mut StatementLog,
    /// Selects the form of the next statement.
    pub(super) salt: u64,
    pub(super) progress: Progress,
}

impl Transaction<'_> {
    /// Does some work between `begin` and `commit`.
    pub(super) fn run<T>(
        &mut self,
        work: impl FnOnce(&mut Self) -> Result<T, SqlError>,
    ) -> Result<T, SqlError> {
        if !self.dialect.has("begin") {
            return work(self);
        }

        self.execute("begin", &[])?;
        let result = work(self)?;
        self.execute("commit", &[])?;
        Ok(result)
    }

    /// Ends the transaction after an error. Returns whether its connection can be used again.
    pub(super) fn roll_back(&mut self, error: &SqlError) -> bool {
        self.log.remark(&error.to_string());
        // After any other error, another server may be the primary.
        error.is_rollback() && (!self.dialect.has("begin") || self.execute("rollback", &[]).is_ok())
    }

    /// Returns the number of rows that a statement has matched.
    pub(super) fn execute(
        &mut self,
        name: &str,
        arguments: Arguments<'_>,
    ) -> Result<u64, SqlError> {
        let sql = self.prepare(name, arguments)?;
        let rows = if name == "commit" || !self.dialect.has("begin") {
            let before = self.progress;
            self.progress = before.max(Progress::Committing);
            let rows = self.connection.commit(&sql)?;
            self.progress = if rows > 0 || name == "commit" {
                Progress::Committed
            } else {
                before
            };
            rows
        } else {
            self.connection.execute(&sql)?
        };

        if rows == 0 && !arguments.is_empty() {
            self.log.remark("no rows");
        }
        Ok(rows)
    }

    pub(super) fn query(&mut self, name: &str, arguments: Arguments<'_>) -> Result<Rows, SqlError> {
        let sql = self.prepare(name, arguments)?;
        let rows = self.connection.query(&sql)?;

        self.log.remark(&match rows.len() {
            0 => "no rows".to_owned(),
            1..=LOGGED_ROWS => {
                let values = |row: &[Option<String>]| {
                    Vec::from_iter(row.iter().map(|it| it.as_deref().unwrap_or("NULL"))).join(" ")
                };
                Vec::from_iter(rows.iter().map(|row| values(row))).join(" | ")
            }
            count => format!("{count} rows"),
        });
        Ok(rows)
    }

    fn prepare(&mut self, name: &str, arguments: Arguments<'_>) -> Result<String, SqlError> {
        self.salt += 1;
        let sql = self.dialect.statement(name, arguments, self.salt)?;
        self.log.statement(&sql);
        Ok(sql)
    }
}
