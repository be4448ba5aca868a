//! The interface that the clients for SQL and S3 share, and the tasks that they perform besides operations.

use std::io::{self, Read};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::Value as Json;

use super::database::{OPTIONS, Options, Task};
use super::error::{Cause, Error, Setting, SetupError};
use super::request::Placeholders;
use super::{aws_settings, mysql_settings, postgres_settings};
use crate::config::database::running::{REPLICA_PASSWORD, URL_PASSWORD};
use crate::config::database::url::{Protocol, Url};
use crate::config::error::Text;
use crate::config::tables::Tables;
use crate::config::tables::client::lists;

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
            match url.protocol {
                Protocol::Postgres => postgres_settings::complete(&mut url, tables.is_attached())?,
                Protocol::MySql => mysql_settings::complete(&mut url, tables.is_attached())?,
                Protocol::S3 => {}
            }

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

    /// If the settings name a CA, starts this process again so that it trusts no other. The drivers would add the CA to
    /// those of the system, and accept any public certificate.
    pub(super) fn restrict_trusted_roots(&self) -> Result<(), String> {
        const FILE: &str = "SSL_CERT_FILE";
        const FOLDER: &str = "SSL_CERT_DIR";

        let ca_of = |url: &Url| {
            url.parameter("sslrootcert")
                .or(url.parameter("ssl-ca"))
                .filter(|it| it != postgres_settings::SYSTEM_ROOTS)
        };
        let ca = match &*self.url.scheme {
            "s3+https" => aws_settings::ca_bundle()?,
            _ => ca_of(&self.url).filter(|_| self.replica.iter().all(|it| ca_of(it).is_some())),
        };
        let Some(ca) = ca.filter(|ca| {
            std::env::var(FILE).ok().as_ref() != Some(ca) || std::env::var_os(FOLDER).is_some()
        }) else {
            return Ok(());
        };

        let program = std::env::current_exe().map_err(|it| it.to_string())?;
        Err(Command::new(program)
            .args(std::env::args_os().skip(1))
            .env(FILE, ca)
            .env_remove(FOLDER)
            .exec()
            .to_string())
    }

    /// Applies `indeterminate` to an error, and `definite` if it is the server's answer to a commit.
    pub(super) fn classify(&self, mut error: Error, answers_commit: bool) -> Error {
        let client = self.tables.client.get_ref();
        if lists(&client.indeterminate, &error.text) {
            (error.is_definite, error.detail.setting) = (false, Some(Setting::Indeterminate));
        } else if answers_commit && !error.is_definite && lists(&client.definite, &error.text) {
            (error.is_definite, error.detail.setting) = (true, Some(Setting::Definite));
        }
        error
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

pub(super) fn value_differs() -> Error {
    Error::definite("the value differs").caused_by(Cause::ValueDiffers)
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
