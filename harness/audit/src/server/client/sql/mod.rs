//! The built-in client for the protocols of PostgreSQL and MySQL. Each operation is one transaction:
//!
//! ```text
//! {"f":"txn","value":[["append",3,7]]}    BEGIN ISOLATION LEVEL SERIALIZABLE
//!                                         UPDATE t SET val = CONCAT(val, ',', '7') WHERE id = 3
//!                                         COMMIT
//! ```
//!
//! An error before `COMMIT` means that it has failed, because the client then never commits. From `COMMIT` on, the
//! outcome is unknown, unless the server says that it has rolled back.

mod dialect;
mod driver;
mod errors;
mod operations;
mod relay;
mod reproduce;
mod servers;
mod setup;
mod transaction;
mod warnings;

use std::time::Duration;

use serde_json::Value as Json;

use self::dialect::Dialect;
use self::driver::Connection;
use self::errors::SqlError;
pub(super) use self::reproduce::reproduce;
use self::servers::Role;
use self::setup::Setup;
use self::transaction::{Progress, Reads, Transaction};
use super::database::{Task, append_warnings};
use super::database_client::{Database, Target, value_differs};
use super::error::{Cause, Error, SetupError};
use crate::statement_log::StatementLog;

/// The time for the last commits to reach all primaries, before the reads that must show them.
const SETTLING: Duration = Duration::from_millis(100);

pub(super) struct SqlClient<'a> {
    dialect: Dialect<'a>,
    /// The idle connection for each [`Role`].
    connections: [Option<Connection>; 2],
    log: StatementLog,
    /// The result of the last dequeue. Only the next one deletes it, so that a broken `COMMIT` loses no element.
    delivered: Json,
    has_settled: bool,
}

impl<'a> SqlClient<'a> {
    pub(super) fn new(target: &'a Target<'a>) -> Result<Self, String> {
        let is_logged = matches!(target.options.task, Task::Operations | Task::Create);
        let log = StatementLog::open(is_logged.then_some(&target.options.folder));
        Ok(Self {
            dialect: Dialect::new(target),
            connections: [None, None],
            delivered: Json::Null,
            has_settled: false,
            log: log.map_err(|error| format!("cannot open the statement log: {error}"))?,
        })
    }

    /// Takes the idle connection for a role, or opens one.
    fn connection(&mut self, role: Role) -> Result<Connection, SqlError> {
        let target = self.dialect.target;
        match (
            self.connections[role as usize].take(),
            role,
            &target.replica,
        ) {
            (Some(connection), ..) => Ok(connection),
            (None, Role::Replica, Some(url)) => servers::connect(&self.dialect, url, role),
            (None, ..) => servers::connect(&self.dialect, &target.url, role),
        }
    }

    /// Returns whether the client's node is the primary.
    pub(super) fn leads(&mut self) -> Result<bool, String> {
        let mut connection = self
            .connection(Role::Primary)
            .map_err(|it| it.to_string())?;
        let leads = servers::holds(&self.dialect, &mut connection, "leader")
            .map_err(|it| it.to_string())?;
        self.connections[Role::Primary as usize] = Some(connection);
        Ok(leads)
    }

    fn classify(&self, error: &SqlError, progress: Progress) -> Error {
        let is_committing = progress == Progress::Committing;
        let classified = Error {
            is_definite: progress == Progress::Uncommitted
                || is_committing && error.prevents_commit(),
            ..error.with_context("")
        };
        let answers_commit = is_committing && matches!(error, SqlError::Server { .. });
        self.dialect.target.classify(classified, answers_commit)
    }

    fn reads(&mut self, call: &Json, role: Role) -> Reads {
        if call["latest"] == true && !std::mem::replace(&mut self.has_settled, true) {
            std::thread::sleep(SETTLING);
        }

        if call["latest"] == true && self.dialect.has("read_latest") {
            Reads::Latest
        } else if role == Role::Replica || call["final"] == true {
            Reads::Plain
        } else {
            Reads::Any
        }
    }

    fn setup(&self) -> Setup<'_> {
        Setup {
            dialect: &self.dialect,
        }
    }
}

impl Database for SqlClient<'_> {
    fn perform(&mut self, call: &Json) -> Result<Json, Error> {
        let target = self.dialect.target;
        let role = if call["replica"] == true {
            Role::Replica
        } else {
            Role::Primary
        };
        let server = if role == Role::Replica {
            "replica"
        } else {
            "server"
        };
        let mut connection = self.connection(role).map_err(|error| {
            error
                .with_context(&format!("cannot connect to the {server}: "))
                .caused_by(Cause::ConnectionRefused)
        })?;

        let reads = self.reads(call, role);
        let has_choice = target.replica.is_some() || target.url.addresses.len() > 1;
        self.log.begin(
            call["id"].as_str().unwrap_or_default(),
            has_choice.then_some(&connection.address),
        );
        let mut transaction = Transaction {
            dialect: &self.dialect,
            connection: &mut connection,
            log: &mut self.log,
            salt: call["salt"].as_u64().unwrap_or_default(),
            progress: Progress::Uncommitted,
            reads,
            uses_first_forms: false,
        };

        let is_dequeue = call["f"] == "dequeue";
        let result = transaction.guess(&call["value"]).and_then(|()| {
            transaction.run(|it| {
                if is_dequeue && !self.delivered.is_null() {
                    it.delete(&self.delivered)?;
                }
                it.perform(call)
            })
        });
        if is_dequeue && let Ok(element) = &result {
            self.delivered = element.clone();
        }

        append_warnings(&warnings::take(), &target.options.folder);

        let progress = transaction.progress;
        if result
            .as_ref()
            .err()
            .is_none_or(|error| transaction.roll_back(error))
        {
            self.connections[role as usize] = Some(connection);
        }
        self.log.end();
        // After a failed commit, the rollback gets a warning that no transaction is in progress.
        warnings::take();

        // A compare-and-set commits even if it finds another value, because only then must that value be current.
        match result.map_err(|error| self.classify(&error, progress))? {
            Json::Bool(false) => Err(value_differs()),
            Json::Bool(true) => Ok(Json::Null),
            value => Ok(value),
        }
    }

    fn check_health(&mut self) -> Result<(), SetupError> {
        let connected = self.connection(Role::Primary).map(Connection::close);
        connected.map_err(|error| self.setup().cannot_connect("", &error))
    }

    fn create(&mut self) -> Result<(), SetupError> {
        Setup {
            dialect: &self.dialect,
        }
        .create(&mut self.log)
    }

    fn check_servers(&mut self) -> Result<(), SetupError> {
        self.setup().check_servers()
    }

    fn remove(&mut self) -> Result<(), SetupError> {
        self.setup().drop_table()
    }
}
