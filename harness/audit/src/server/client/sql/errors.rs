//! Classifies the errors of SQL databases, after "PostgreSQL Error Codes" and MySQL's "Server Error Message Reference".

use std::fmt;

use sqlx::mysql::MySqlDatabaseError;

use crate::config::database::url::Protocol;
use crate::output::shown;
use crate::server::client::error::{Error, SetupError};
use crate::server::client::tls::tls_error;

/// The errors that mean that the server has rolled a transaction back.
///
/// Not among them are 40003 (`statement_completion_unknown`), MySQL's 1180 (error during commit), and 3101, which a
/// member of Group Replication also returns when it leaves its group with a commit in flight.
const ROLLED_BACK: [&str; 10] = [
    "40001", // serialization_failure
    "40002", // transaction_integrity_constraint_violation
    "40P01", // deadlock_detected
    "55P03", // lock_not_available
    "23505", // unique_violation
    "1020",  // ER_CHECKREAD
    "1062",  // ER_DUP_ENTRY
    "1213",  // ER_LOCK_DEADLOCK
    "8002",  // TiDB: a conflict of SELECT FOR UPDATE
    "9007",  // TiDB: a write conflict
];

/// In reply to `COMMIT`, Galera also returns `ER_LOCK_DEADLOCK` if a conflict coincides with the loss of its cluster
/// (`certify_commit` in wsrep-lib). The other nodes may have received the transaction. InnoDB alone has no deadlock there.
const UNDECIDED_AT_COMMIT: [&str; 1] = ["1213"];

/// YugabyteDB gives this message the code 40001, although the transaction may have committed.
const EXPIRED_OR_ABORTED: &str = "expired or aborted";

/// TiDB's error for a level that it lacks.
const NO_ISOLATION_LEVEL: [&str; 1] = ["8048"];

const BAD_LOGIN: [&str; 4] = ["28000", "28P01", "1045", "1698"];
const NO_DATABASE: [&str; 2] = ["3D000", "1049"];
const NO_PRIVILEGE: [&str; 6] = ["42501", "3F000", "1044", "1130", "1142", "1227"];
const READ_ONLY: [&str; 2] = ["25006", "1290"];
const NO_TABLE: [&str; 2] = ["42P01", "1146"];

/// The classes of SQLSTATE for statements that can never work: unsupported features, bad data, and bad syntax.
const BAD_STATEMENT: [&str; 4] = ["0A", "21", "22", "42"];

#[derive(Debug)]
pub(super) enum SqlError {
    /// The server's answer. `code` is the error number of MySQL, or else the SQLSTATE.
    Server {
        code: String,
        state: String,
        message: String,
    },
    /// There is no connection, or it can no longer be used.
    Connection(String),
    /// The URL or the subject file is wrong.
    Settings(String),
    /// The operation does not apply to the data, as when a compare-and-set finds another value.
    Refused(&'static str),
}

impl SqlError {
    fn is_in(&self, codes: &[&str]) -> bool {
        matches!(self, Self::Server { code, .. } if codes.contains(&code.as_str()))
    }

    /// Returns it as a definite failure, whose text begins with `context`.
    pub(super) fn with_context(&self, context: &str) -> Error {
        let mut error = Error::definite(format!("{context}{self}"));
        if let Self::Server { code, message, .. } = self {
            error.detail.code = Some(code.clone());
            error.detail.message = format!("{context}{message}");
        }
        error
    }

    pub(super) fn is_rollback(&self) -> bool {
        matches!(self, Self::Refused(_))
            || self.is_in(&ROLLED_BACK) && !self.to_string().contains(EXPIRED_OR_ABORTED)
    }

    /// Returns whether a commit with this answer has had no effect on any server.
    pub(super) fn prevents_commit(&self) -> bool {
        self.is_rollback() && !self.is_in(&UNDECIDED_AT_COMMIT)
    }

    pub(super) fn is_missing_database(&self) -> bool {
        self.is_in(&NO_DATABASE)
    }

    pub(super) fn is_missing_table(&self) -> bool {
        self.is_in(&NO_TABLE)
    }

    /// Describes an error of the setup with its remedy. `what` is the step that has failed.
    pub(super) fn in_setup(&self, protocol: Protocol, what: &str) -> SetupError {
        let remedy = match self {
            _ if self.is_in(&BAD_LOGIN) => &format!(
                "check the user (USER@ in the URL) and the TLS parameters, and {}",
                protocol.password_hint()
            ),
            _ if self.is_missing_database() => "create it, or name another one in the URL",
            _ if self.is_in(&NO_ISOLATION_LEVEL) => {
                "choose a level that the server has, as with `--level snapshot-isolation`"
            }
            _ if self.is_in(&NO_PRIVILEGE) => {
                "the database must exist, and the user must be allowed to create, use and drop tables in it"
            }
            Self::Server { state, .. }
                if BAD_STATEMENT.iter().any(|class| state.starts_with(class)) =>
            {
                "replace the statement in the [sql] table of a subject file"
            }
            Self::Settings(why) if why.contains("CaUsedAsEndEntity") => {
                "the server's certificate is marked as a CA; issue one with `basicConstraints=CA:FALSE`"
            }
            Self::Settings(why) if why.contains("trust anchors") => {
                "the CA file has no certificate; name another one"
            }
            Self::Settings(_) => "check the URL and its parameters",
            _ if self.is_in(&READ_ONLY) => {
                return SetupError::Transient(format!(
                    "the server is read-only, so give the URL of its primary: {self}"
                ));
            }
            Self::Connection(_) => {
                return SetupError::Transient(format!(
                    "{what}: {self}; check the URL's scheme and address, and that the server is running"
                ));
            }
            _ => return SetupError::Transient(format!("{what}: {self}")),
        };
        SetupError::Permanent(format!("{what}: {self}; {remedy}"))
    }
}

impl From<sqlx::Error> for SqlError {
    fn from(error: sqlx::Error) -> Self {
        match error {
            sqlx::Error::Database(error) => {
                let state = error.code().unwrap_or_default().into_owned();
                let number = error.try_downcast_ref().map(MySqlDatabaseError::number);
                Self::Server {
                    code: number.map_or_else(|| state.clone(), |it| it.to_string()),
                    state,
                    message: shown(error.message()),
                }
            }
            sqlx::Error::Configuration(why) | sqlx::Error::Tls(why) => {
                Self::Settings(why.to_string())
            }
            sqlx::Error::Io(error)
                if error.get_ref().is_some_and(|it| it.is::<rustls::Error>()) =>
            {
                Self::Settings(tls_error(&error))
            }
            sqlx::Error::Io(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => {
                Self::Connection("the server closed the connection".to_owned())
            }
            sqlx::Error::Io(error) => Self::Connection(error.to_string()),
            other => Self::Connection(shown(&other.to_string())),
        }
    }
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server { code, message, .. } => write!(f, "{message} ({code})"),
            Self::Connection(why) | Self::Settings(why) => f.write_str(why),
            Self::Refused(why) => f.write_str(why),
        }
    }
}
