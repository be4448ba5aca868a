//! A blocking connection to PostgreSQL or MySQL. sqlx speaks the protocols, and without a pool it repeats nothing.

use std::sync::LazyLock;
use std::time::Duration;

use sqlx::database::HasStatementCache;
use sqlx::mysql::{MySqlConnectOptions, MySqlSslMode};
use sqlx::postgres::{PgConnectOptions, PgSslMode};
use sqlx::query::Query;
use sqlx::{
    AssertSqlSafe, ColumnIndex, ConnectOptions, Connection as _, Database, Decode, Encode,
    MySqlConnection, PgConnection, Row, Type,
};
use tokio::runtime::{Builder, Runtime};

use super::errors::SqlError;
use super::relay::Relay;
use super::warnings;
use crate::config::database::url::{Protocol, Url, decode};
use crate::server::client::connections::connect;
use crate::server::client::postgres_settings::SYSTEM_ROOTS;

/// The rows of a result, with each value as text.
pub(super) type Rows = Vec<Vec<Option<String>>>;

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a client has descriptors left")
});

/// A statement with parameters, and their values as SQL literals.
pub(super) struct Prepared {
    pub(super) sql: String,
    pub(super) literals: Vec<String>,
}

impl Prepared {
    /// The statement has no name, because a pooler may give the next transaction another session.
    fn bound<D: Database + HasStatementCache>(&self) -> Query<'_, D, D::Arguments>
    where
        for<'q> i64: Encode<'q, D> + Type<D>,
        for<'q> String: Encode<'q, D> + Type<D>,
    {
        let query = sqlx::query(AssertSqlSafe(&*self.sql)).persistent(false);
        self.literals
            .iter()
            .fold(query, |query, literal| match literal.parse::<i64>() {
                Ok(number) => query.bind(number),
                Err(_) => query.bind(literal.trim_matches('\'').to_owned()),
            })
    }
}

enum Driver {
    Postgres(PgConnection),
    MySql(MySqlConnection),
}

pub(super) struct Connection {
    driver: Driver,
    relay: Option<Relay>,
    pub(super) address: String,
    pub(super) timeout: Option<Duration>,
}

fn connect_timeout(url: &Url) -> Option<Duration> {
    let seconds = url.parameter("connect_timeout")?.parse().ok()?;
    (seconds > 0).then(|| Duration::from_secs(seconds))
}

impl Connection {
    pub(super) fn open(
        url: &Url,
        address: &str,
        timeout: Option<Duration>,
        watches_tags: bool,
    ) -> Result<Self, SqlError> {
        let Url {
            user,
            database,
            query,
            ..
        } = url;
        check_files(url)?;

        // Unlike psql and mysql, the driver would ignore a CA unless the mode asks for it.
        let has_ca = url
            .parameters()
            .any(|it| ["sslrootcert", "ssl-ca"].contains(&it.0));

        let mut relay = None;
        let driver = if url.protocol == Protocol::Postgres {
            // The driver looks into ~/.pgpass while it parses the URL, so the user must be in it.
            let user = if user.is_empty() {
                String::new()
            } else {
                format!("user={}&", user.replace('+', "%2B"))
            };
            let mut options: PgConnectOptions =
                format!("postgres://{address}/{database}?{user}{query}").parse()?;
            if let Some(password) = &url.password {
                options = options.password(password);
            }
            if url.parameter("sslrootcert").as_deref() == Some(SYSTEM_ROOTS) {
                options = options.ssl_root_cert_from_pem(Vec::new());
            }
            let has_ca_variable = std::env::var_os("PGSSLROOTCERT").is_some();
            options = match options.get_ssl_mode() {
                PgSslMode::Allow | PgSslMode::Prefer if has_ca => {
                    options.ssl_mode(PgSslMode::VerifyCa)
                }
                PgSslMode::Require if has_ca || has_ca_variable => {
                    options.ssl_mode(PgSslMode::VerifyCa)
                }
                _ => options,
            };

            // Connection poolers refuse startup parameters that they do not know.
            let options = options.extra_float_digits(None).disable_statement_logging();
            let connection;
            (connection, relay) =
                connect_postgres(options, connect_timeout(url).or(timeout), watches_tags)?;
            Driver::Postgres(connection)
        } else {
            let mut options: MySqlConnectOptions =
                format!("mysql://{address}/{database}?{query}").parse()?;
            if !user.is_empty() {
                options = options.username(&decode(user));
            }
            if let Some(password) = url.password.as_ref().filter(|it| !it.is_empty()) {
                options = options.password(password);
            }
            if has_ca
                && matches!(
                    options.get_ssl_mode(),
                    MySqlSslMode::Preferred | MySqlSslMode::Required
                )
            {
                options = options.ssl_mode(MySqlSslMode::VerifyCa);
            }

            // The session keeps the server's defaults, as that of a maintainer who repeats the statements does.
            let options = options
                .pipes_as_concat(false)
                .no_engine_substitution(false)
                .timezone(None)
                .disable_statement_logging();
            Driver::MySql(block_on(timeout, options.connect())?)
        };
        Ok(Self {
            driver,
            relay,
            address: address.to_owned(),
            timeout,
        })
    }

    /// Returns the number of rows that a statement has matched.
    pub(super) fn execute(&mut self, sql: &str) -> Result<u64, SqlError> {
        let statement = sqlx::raw_sql(AssertSqlSafe(sql));
        let rows = match &mut self.driver {
            Driver::Postgres(it) => block_on(self.timeout, statement.execute(it))?.rows_affected(),
            Driver::MySql(it) => block_on(self.timeout, statement.execute(it))?.rows_affected(),
        };
        Ok(rows)
    }

    /// Executes a statement that commits. PostgreSQL only warns if it stops waiting for a synchronous standby, although a
    /// failover may then lose the commit. So that warning counts as no answer.
    pub(super) fn commit(&mut self, sql: &str) -> Result<u64, SqlError> {
        let take_rollback = |it: &Self| it.relay.as_ref().is_some_and(Relay::take_rollback);
        take_rollback(self);
        let (result, received) = warnings::during(|| self.execute(sql));
        // A subject may plant a bug by replacing its `commit`.
        if result.is_ok() && take_rollback(self) && !sql.to_uppercase().contains("ROLLBACK") {
            return Err(SqlError::Refused("COMMIT was answered with ROLLBACK"));
        }
        if result.is_ok()
            && received
                .iter()
                .any(|it| warnings::may_concern_replication(it))
        {
            return Err(SqlError::Connection(
                "the commit succeeded with a warning, so it may not be replicated".to_owned(),
            ));
        }
        result
    }

    pub(super) fn query(&mut self, sql: &str) -> Result<Rows, SqlError> {
        let statement = sqlx::raw_sql(AssertSqlSafe(sql));
        match &mut self.driver {
            Driver::Postgres(it) => to_text(&block_on(self.timeout, statement.fetch_all(it))?),
            Driver::MySql(it) => to_text(&block_on(self.timeout, statement.fetch_all(it))?),
        }
    }

    /// Like [`Self::execute`], for a prepared statement.
    pub(super) fn execute_prepared(&mut self, statement: &Prepared) -> Result<u64, SqlError> {
        Ok(match &mut self.driver {
            Driver::Postgres(it) => {
                block_on(self.timeout, statement.bound().execute(it))?.rows_affected()
            }
            Driver::MySql(it) => {
                block_on(self.timeout, statement.bound().execute(it))?.rows_affected()
            }
        })
    }

    /// Like [`Self::query`], for a prepared statement whose columns are texts.
    pub(super) fn query_prepared(&mut self, statement: &Prepared) -> Result<Rows, SqlError> {
        match &mut self.driver {
            Driver::Postgres(it) => {
                to_text(&block_on(self.timeout, statement.bound().fetch_all(it))?)
            }
            Driver::MySql(it) => to_text(&block_on(self.timeout, statement.bound().fetch_all(it))?),
        }
    }

    /// Ends the session properly, so that the server logs no error.
    pub(super) fn close(self) {
        // The socket is closed in any case.
        let _ = match self.driver {
            Driver::Postgres(it) => block_on(self.timeout, it.close()),
            Driver::MySql(it) => block_on(self.timeout, it.close()),
        };
    }
}

fn connect_postgres(
    options: PgConnectOptions,
    timeout: Option<Duration>,
    watches_tags: bool,
) -> Result<(PgConnection, Option<Relay>), SqlError> {
    let (host, port) = (options.get_host(), options.get_port());
    if !watches_tags || options.get_socket().is_some() || host.starts_with('/') {
        return Ok((block_on(timeout, options.connect())?, None));
    }

    let started = connect(&format!("{host}:{port}"), timeout).and_then(|it| Relay::start(it, port));
    let (relay, folder) = started.map_err(sqlx::Error::Io)?;
    let connection = block_on(timeout, options.socket(folder.path()).connect())?;
    Ok((connection, Some(relay)))
}

/// Checks that the files in a URL exist. The driver's error would not name them.
fn check_files(url: &Url) -> Result<(), SqlError> {
    for (name, value) in url.parameters() {
        let path = decode(value);
        let is_path = name.starts_with("ssl") && !name.ends_with("mode") || path.starts_with('/');
        if is_path
            && path != SYSTEM_ROOTS
            && let Err(error) = std::fs::metadata(&path)
        {
            return Err(SqlError::Settings(format!(
                "cannot read {path} ({name}): {error}"
            )));
        }
    }
    Ok(())
}

/// Waits for the driver. A warning about damaged data replaces the result.
fn block_on<T>(
    timeout: Option<Duration>,
    future: impl Future<Output = sqlx::Result<T>>,
) -> Result<T, SqlError> {
    let (result, received) = warnings::during(|| finish_within(timeout, future));
    let corruption = received.iter().find_map(|it| warnings::corruption(it));
    corruption.map_or(result, Err)
}

fn finish_within<T>(
    timeout: Option<Duration>,
    future: impl Future<Output = sqlx::Result<T>>,
) -> Result<T, SqlError> {
    let Some(timeout) = timeout else {
        return Ok(RUNTIME.block_on(future)?);
    };

    match RUNTIME.block_on(async { tokio::time::timeout(timeout, future).await }) {
        Ok(result) => Ok(result?),
        Err(_) => Err(SqlError::Connection(format!(
            "no answer within {timeout:.1?}"
        ))),
    }
}

/// Converts the rows of a statement that was not prepared. Both protocols send its values as text, whatever their types.
fn to_text<R: Row>(rows: &[R]) -> Result<Rows, SqlError>
where
    usize: ColumnIndex<R>,
    for<'r> String: Decode<'r, R::Database>,
{
    let values = |row: &R| {
        (0..row.len())
            .map(|column| row.try_get_unchecked(column))
            .collect()
    };
    Ok(rows.iter().map(values).collect::<sqlx::Result<_>>()?)
}
