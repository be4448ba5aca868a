//! The built-in client for HTTP with JSON and for Redis's protocol. It performs operations as the subject file
//! describes them:
//!
//! ```text
//! [operation.read]                     the line {"f":"read","key":"x"}
//! request = ["GET", "/keys/{key}"]     is sent as GET /keys/x,
//! result = "reply.value"               and the reply {"value":"3"} becomes {"type":"ok","value":3}
//! ```
//!
//! It is a separate process that speaks the same lines as a user's client, so partitions and virtual time apply to it
//! in the same way. Its arguments are the subject file, the workload, and the names and values of the file's
//! placeholders. The audit enforces the timeout by killing it.

mod http;
pub(super) mod leader;
mod redis;
mod request;
#[cfg(test)]
mod tests;

use std::io::{self, BufRead, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use serde_json::{Value as Json, json};
use tribunal_histories::Value;

use self::http::After;
use self::request::Placeholders;
use crate::config::error::CommandLine;
use crate::config::reply::{Reply, ReplyPath, is_set};
use crate::config::settings::Settings;
use crate::config::tables::Tables;
use crate::config::tables::client::OperationTable;

/// The first argument by which this program is started as a client.
pub const CLIENT: &str = "built-in-client";

/// Performs the operations on standard input until it is closed.
///
/// # Errors
///
/// If standard input or output fails.
pub fn run_client(settings: &Settings, workload: &str, variables: &[String]) -> anyhow::Result<()> {
    if workload == leader::WATCH {
        return leader::watch(&settings.tables, variables);
    }
    let mut client = Client {
        tables: &settings.tables,
        workload,
        variables,
        connection: None,
        was_unframed: false,
        timeout: None,
    };

    for line in io::stdin().lock().lines() {
        let outcome = client.perform(&serde_json::from_str(&line?)?);
        io::stdout().write_all(format!("{outcome}\n").as_bytes())?;
    }
    Ok(())
}

struct Client<'a> {
    tables: &'a Tables,
    workload: &'a str,
    /// Names of placeholders, each followed by its value.
    variables: &'a [String],
    connection: Option<TcpStream>,
    /// True if the last reply ended with its connection.
    was_unframed: bool,
    /// The time to wait for the server. Operations need no limit, because the audit has its own.
    timeout: Option<Duration>,
}

/// An operation that did not succeed, with the reason.
enum Error {
    /// It has had no effect, and never will have one.
    Definite(String),
    /// It may or may not have taken effect.
    Indeterminate(String),
}

impl Client<'_> {
    /// Performs an operation, and returns the line that says how it ended.
    fn perform(&mut self, call: &Json) -> Json {
        let function = call["f"].as_str().unwrap_or_default();
        let result = match self.tables.operation.get(function) {
            Some(operation) => self
                .send((&operation.request, &operation.body), call)
                .and_then(|reply| self.interpret(operation, reply)),
            None => Err(Error::Definite(format!(
                "the subject file has no [operation.{function}]"
            ))),
        };

        // A read has no effect in any case.
        let is_read = super::codec::READS.contains(&function);
        let mut line = match result {
            Ok(value) => json!({"type": "ok", "value": value}),
            Err(Error::Indeterminate(why)) if !is_read => json!({"type": "info", "error": why}),
            Err(Error::Definite(why) | Error::Indeterminate(why)) => {
                json!({"type": "fail", "error": why})
            }
        };

        // Only the audit knows whether the server was killed meanwhile.
        if std::mem::take(&mut self.was_unframed) {
            line["unframed"] = true.into();
        }
        line
    }

    /// Sends a request with its body, and waits for the reply.
    fn send(&mut self, request: (&CommandLine, &Value), call: &Json) -> Result<Reply, Error> {
        let client = self.tables.client.get_ref();
        let placeholders = Placeholders {
            call,
            workload: self.workload,
            variables: self.variables,
        };
        let address = client.address().map_or("", |address| address.get_ref());
        let mut address = placeholders.fill(address).map_err(Error::Definite)?;
        // Only its own node can answer a question about the leader.
        if self.workload == leader::WATCH {
            address.truncate(address.find(',').unwrap_or(address.len()));
        }
        let request = if client.http.is_some() {
            http::request(
                address.split(',').next().unwrap_or_default(),
                client,
                request,
                &placeholders,
            )
        } else {
            redis::request(request.0, &placeholders)
        };
        let request = request.map_err(Error::Definite)?;

        let connection = self
            .connection
            .take()
            .map_or_else(|| connect(&address, self.timeout), Ok);
        let mut stream = connection
            .map_err(|error| Error::Definite(format!("cannot connect to {address}: {error}")))?;

        // From here on, the server may have the request. It is never sent again.
        let received = stream.write_all(&request).and_then(|()| {
            if client.http.is_some() {
                http::receive(&stream)
            } else {
                Ok((redis::receive(&stream)?, After::StaysOpen))
            }
        });
        let (reply, after) = received.map_err(|error| Error::Indeterminate(error.to_string()))?;
        self.connection = (after == After::StaysOpen).then_some(stream);
        self.was_unframed = after == After::Unframed;
        Ok(reply)
    }

    /// Returns the result of an operation that got this reply.
    fn interpret(&self, operation: &OperationTable, reply: Reply) -> Result<Json, Error> {
        let body = match reply {
            Reply::Success(body) => body,
            Reply::Error { status, message } => {
                let is_in = |errors: &[Value]| {
                    errors.iter().any(|error| match error {
                        Value::Text(part) => message.contains(&**part),
                        error => status.is_some() && error.as_int() == status,
                    })
                };
                let why = match status {
                    Some(status) => format!("HTTP {status}: {}", crate::output::shown(&message)),
                    None => crate::output::shown(&message),
                };

                return if is_in(&operation.absent) {
                    Ok(Json::Null)
                } else if is_in(&operation.definite)
                    || is_in(&self.tables.client.get_ref().definite)
                {
                    Err(Error::Definite(why))
                } else {
                    Err(Error::Indeterminate(why))
                };
            }
        };

        let select = |path: &str| {
            let selected = ReplyPath::parse(path).and_then(|path| path.select(&body));
            selected.map_err(Error::Indeterminate)
        };
        if let Some(path) = &operation.ok_if {
            let flag = select(path.get_ref())?;
            if self.was_unframed && body.is_null() {
                return Err(Error::Indeterminate(
                    "the reply ended after its head".to_owned(),
                ));
            }
            if !is_set(&flag) {
                return Err(Error::Definite(format!("{path} is {flag}")));
            }
        }
        select(
            operation
                .result
                .as_ref()
                .map_or("reply", |path| path.get_ref()),
        )
    }
}

/// Connects to the first of some addresses, separated by commas, that does not refuse. An unreachable one ends the search.
fn connect(addresses: &str, timeout: Option<Duration>) -> io::Result<TcpStream> {
    let mut connected = Err(io::ErrorKind::AddrNotAvailable.into());
    for address in addresses.split(',').filter(|address| !address.is_empty()) {
        for address in address.to_socket_addrs()? {
            connected = match timeout {
                Some(timeout) => TcpStream::connect_timeout(&address, timeout),
                None => TcpStream::connect(address),
            };
            if let Ok(stream) = &connected {
                stream.set_nodelay(true)?;
                stream.set_read_timeout(timeout)?;
                return connected;
            }
        }
        if !connected
            .as_ref()
            .is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
        {
            break;
        }
    }
    connected
}
