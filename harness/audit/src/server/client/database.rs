//! The task and the options with which an audit starts a client for SQL or S3.

use std::fs;
use std::path::{Path, PathBuf};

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
    /// Run the SQL of a counterexample in a new table.
    Reproduce,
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
    /// The folder of the run, in which the tasks share files.
    #[serde(default)]
    pub(crate) folder: PathBuf,
}

/// The file in the folder of a run with a line for each warning of the server.
const WARNINGS_FILE: &str = "warnings.txt";

pub(crate) fn read_warnings(folder: &Path) -> Vec<String> {
    let text = fs::read_to_string(folder.join(WARNINGS_FILE)).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

#[cfg(feature = "databases")]
pub(super) fn append_warnings(warnings: &[String], folder: &Path) {
    use std::io::Write;

    if warnings.is_empty() {
        return;
    }
    let lines = String::from_iter(warnings.iter().map(|it| it.replace('\n', " ") + "\n"));
    let path = folder.join(WARNINGS_FILE);
    let file = fs::File::options().create(true).append(true).open(path);
    // These warnings do not affect the verdict.
    let _ = file.and_then(|mut it| it.write_all(lines.as_bytes()));
}

/// A statement or request that the server has refused in the setup, so that the clients do without it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Unsupported {
    pub(crate) name: String,
    /// The index among the forms of a statement.
    pub(crate) form: usize,
    /// Its description for the report, with the error.
    pub(crate) description: String,
}

impl Unsupported {
    const FILE: &str = "unsupported.json";

    /// Returns those of a run. There is no file if the server has refused nothing.
    pub(crate) fn read(folder: &Path) -> Vec<Self> {
        serde_json::from_slice(&fs::read(folder.join(Self::FILE)).unwrap_or_default())
            .unwrap_or_default()
    }

    #[cfg(feature = "databases")]
    pub(super) fn write(all: &[Self], folder: &Path) -> Result<(), super::error::SetupError> {
        if all.is_empty() {
            return Ok(());
        }
        let written = tribunal_histories::file::write(
            folder.join(Self::FILE),
            serde_json::json!(all).to_string(),
        );
        written.map_err(|error| {
            super::error::SetupError::Permanent(format!("cannot write {}: {error}", Self::FILE))
        })
    }
}
