//! Opens a session on one of the servers of a URL.

use std::time::Duration;

use super::dialect::Dialect;
use super::driver::Connection;
use super::errors::SqlError;
use crate::config::database::url::Url;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Primary,
    Replica,
}

/// Returns whether a statement such as `health` returns a row that begins with a true value.
pub(super) fn holds(
    dialect: &Dialect<'_>,
    connection: &mut Connection,
    name: &str,
) -> Result<bool, SqlError> {
    let rows = connection.query(&dialect.statement(name, &[], 0)?)?;
    let value = rows.first().and_then(|row| row.first()?.as_ref());
    Ok(value.is_some_and(|it| !["0", "f", "false", "off"].contains(&&*it.to_lowercase())))
}

/// Opens a session on a server that passes the health check.
pub(super) fn open(
    dialect: &Dialect<'_>,
    url: &Url,
    address: &str,
    timeout: Option<Duration>,
) -> Result<Connection, SqlError> {
    let mut connection = Connection::open(
        url,
        address,
        timeout,
        dialect.target.tables.is_running_database,
    )?;
    if !holds(dialect, &mut connection, "health")? {
        connection.close();
        return Err(SqlError::Refused("sql.health does not hold"));
    }

    if dialect.has("session") {
        connection.execute(&dialect.statement("session", &[], 0)?)?;
    }
    Ok(connection)
}

/// Opens a session on the first server that answers. Of several, a primary must be one for which `leader` holds.
pub(super) fn connect(
    dialect: &Dialect<'_>,
    url: &Url,
    role: Role,
) -> Result<Connection, SqlError> {
    let target = dialect.target;
    if let [address] = &url.addresses[..] {
        return open(dialect, url, address, target.timeout());
    }

    // An operation must have time left after the unreachable servers.
    let operation_ms = *target.tables.client.get_ref().timeout_ms.get_ref();
    let timeout = target.timeout().unwrap_or(Duration::from_millis(
        operation_ms / url.addresses.len().max(1) as u64,
    ));

    let mut failure = SqlError::Refused("no server is the primary");
    for address in &url.addresses {
        let opened = open(dialect, url, address, Some(timeout)).and_then(|mut it| {
            Ok((
                role == Role::Replica || holds(dialect, &mut it, "leader")?,
                it,
            ))
        });
        match opened {
            Ok((true, mut connection)) => {
                connection.timeout = target.timeout();
                return Ok(connection);
            }
            Ok((false, connection)) => connection.close(),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}
