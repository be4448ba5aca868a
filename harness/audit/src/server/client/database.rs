//! The task and the options with which an audit starts a client for SQL or S3.

use serde::{Deserialize, Serialize};

use crate::config::sql_isolation::SqlIsolation;

/// The argument before the [`Options`], which follow as JSON.
pub(crate) const OPTIONS: &str = "--database";

/// The reason why a client process was started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Task {
    #[default]
    Operations,
    Health,
    Leader,
    Create,
    AwaitTable,
    /// Wait until standard input is closed, and then remove the table or the objects.
    Remove,
}

/// The parameters of a client that are not in the subject file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Options {
    pub(crate) task: Task,
    /// The name of the table, or the prefix of the objects.
    pub(crate) table: String,
    pub(crate) seed: u64,
    pub(crate) isolation: Option<SqlIsolation>,
    /// The address of the node beside the client, if that is a server of the database.
    pub(crate) node_address: Option<String>,
    /// The addresses of nodes that are not members at first, and so do not get the table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) spares: Vec<String>,
    /// The client's number, which spreads clients over the servers.
    pub(crate) number: usize,
    /// The file to which SQL statements are appended.
    pub(crate) statement_log: Option<String>,
}
