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
mod servers;
mod setup;
mod transaction;

use serde_json::Value as Json;

use self::dialect::Dialect;
use self::driver::Connection;
use self::errors::SqlError;
use self::servers::Role;
use self::setup::Setup;
use self::transaction::{Progress, Transaction};
use super::database_client::{Database, Target};
use super::error::{Error, SetupError};
use crate::statement_log::StatementLog;

pub(super) struct SqlClient<'a> {
    dialect: Dialect<'a>,
    /// The idle connection for each [`Role`].
    connections: [Option<Connection>; 2],
    log: StatementLog,
    /// The result of the last dequeue. Only the next one deletes it, so that a broken `COMMIT` loses no element.
    delivered: Json,
}

impl<'a> SqlClient<'a> {
    pub(super) fn new(target: &'a Target<'a>) -> Result<Self, String> {
        let log = StatementLog::open(target.options.statement_log.as_deref());
        Ok(Self {
            dialect: Dialect::new(target),
            connections: [None, None],
            delivered: Json::Null,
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
        let why = error.to_string();
        let definite = &self.dialect.target.tables.client.get_ref().definite;
        let is_listed = matches!(error, SqlError::Server { .. })
            && definite
                .iter()
                .filter_map(|it| it.as_name())
                .any(|it| why.contains(it));

        match progress {
            Progress::Uncommitted => Error::Definite(why),
            Progress::Committing if error.is_rollback() || is_listed => Error::Definite(why),
            Progress::Committing | Progress::Committed => Error::Indeterminate(why),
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
        let mut connection = self
            .connection(role)
            .map_err(|error| Error::Definite(format!("cannot connect to the {server}: {error}")))?;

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
        };

        let is_dequeue = call["f"] == "dequeue";
        let result = transaction.run(|it| {
            if is_dequeue && !self.delivered.is_null() {
                it.delete(&self.delivered)?;
            }
            it.perform(call)
        });
        if is_dequeue && let Ok(element) = &result {
            self.delivered = element.clone();
        }

        let progress = transaction.progress;
        if result
            .as_ref()
            .err()
            .is_none_or(|error| transaction.roll_back(error))
        {
            self.connections[role as usize] = Some(connection);
        }
        self.log.end();
        result.map_err(|error| self.classify(&error, progress))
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
