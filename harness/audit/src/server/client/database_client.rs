//! The interface that the clients for SQL and S3 share, and the tasks that they perform besides operations.

use std::io::{self, Read};
use std::time::{Duration, Instant};

use serde_json::Value as Json;

use super::credentials;
use super::database::{OPTIONS, Options, Task};
use super::error::{Error, SetupError};
use super::request::Placeholders;
use crate::config::database::running::{REPLICA_PASSWORD, URL_PASSWORD};
use crate::config::database::url::Url;
use crate::config::error::Text;
use crate::config::tables::Tables;

/// Time limit for one connection attempt or request of a task.
const TASK_TIMEOUT: Duration = Duration::from_secs(10);

const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// A client for one kind of database.
pub(super) trait Database {
    fn perform(&mut self, call: &Json) -> Result<Json, Error>;

    /// Returns whether the last reply ended with its connection, and forgets that.
    fn take_unframed(&mut self) -> bool {
        false
    }

    fn check_health(&mut self) -> Result<(), SetupError>;

    /// Creates an empty table or bucket, and checks that the workload may use it.
    fn create(&mut self) -> Result<(), SetupError>;

    /// Checks that every server has what was created.
    fn check_servers(&mut self) -> Result<(), SetupError>;

    fn remove(&mut self) -> Result<(), SetupError>;
}

/// Everything that a client knows about its database.
pub(super) struct Target<'a> {
    pub(super) tables: &'a Tables,
    pub(super) placeholders: Placeholders<'a>,
    pub(super) options: Options,
    /// The URLs with their credentials. The client's first choice is the first address of each.
    pub(super) url: Url,
    pub(super) replica: Option<Url>,
}

impl<'a> Target<'a> {
    pub(super) fn new(
        tables: &'a Tables,
        workload: &'a str,
        variables: &'a [String],
    ) -> Result<Self, String> {
        let placeholders = Placeholders {
            call: &Json::Null,
            workload,
            variables,
        };
        let options: Options =
            serde_json::from_str(&placeholders.text(OPTIONS)?).map_err(|it| it.to_string())?;

        let parse = |text: &Text, variable| {
            let mut url = Url::parse(&placeholders.fill(text.get_ref())?)?;
            url.password = url.password.or_else(|| std::env::var(variable).ok());
            credentials::complete_mysql(&mut url, tables.is_attached())?;

            let beside = url
                .addresses
                .iter()
                .position(|it| Some(it) == options.node_address.as_ref());
            let first = beside.unwrap_or(options.number % url.addresses.len());
            url.addresses.rotate_left(first);
            Ok::<_, String>(url)
        };
        let client = tables.client.get_ref();
        let mut url = parse(
            client.url.as_ref().ok_or("client.url is missing")?,
            URL_PASSWORD,
        )?;
        let replica = client
            .replica
            .as_ref()
            .map(|it| parse(it, REPLICA_PASSWORD))
            .transpose()?;

        if matches!(options.task, Task::Health | Task::Leader) {
            url.addresses = Vec::from_iter(options.node_address.clone());
        }
        Ok(Self {
            tables,
            placeholders,
            options,
            url,
            replica,
        })
    }

    /// Returns the time limit for one request. Operations need none, because the audit has its own.
    pub(super) fn timeout(&self) -> Option<Duration> {
        match self.options.task {
            Task::Operations => None,
            Task::Leader => Some(Duration::from_secs(1)),
            _ => Some(TASK_TIMEOUT),
        }
    }
}

/// Succeeds if the server answers. It may refuse the login, because `[setup]` has yet to create the user.
pub(super) fn check_health(database: &mut dyn Database) -> Result<(), SetupError> {
    match database.check_health() {
        Err(SetupError::Permanent(_)) => Ok(()),
        result => result,
    }
}

/// Prepares a database for a run. Only one that the audit has started gets time to become ready.
pub(super) fn create(
    database: &mut dyn Database,
    is_attached: bool,
    limit: Duration,
) -> Result<(), SetupError> {
    retry(if is_attached { Duration::ZERO } else { limit }, || {
        database.create()
    })?;
    await_table(database, limit)
}

pub(super) fn await_table(database: &mut dyn Database, limit: Duration) -> Result<(), SetupError> {
    retry(limit, || database.check_servers())
}

/// Removes the table or the objects once the audit has closed standard input, or has died.
pub(super) fn remove_at_end(database: &mut dyn Database) -> Result<(), SetupError> {
    // An error also means that the audit has ended.
    let _ = io::stdin().read_to_end(&mut Vec::new());
    retry(TASK_TIMEOUT, || database.remove())
}

fn retry(
    limit: Duration,
    mut attempt: impl FnMut() -> Result<(), SetupError>,
) -> Result<(), SetupError> {
    let began = Instant::now();
    loop {
        match attempt() {
            Err(SetupError::Transient(_)) if began.elapsed() < limit => {
                std::thread::sleep(RETRY_PAUSE)
            }
            result => return result,
        }
    }
}
