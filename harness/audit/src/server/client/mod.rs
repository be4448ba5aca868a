//! The built-in client. [`sql`] and [`s3`] know their operations. For HTTP, Redis's protocol and lines over TCP, the
//! subject file describes them:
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

pub(super) mod advice;
#[cfg(feature = "databases")]
mod aws_settings;
mod classify;
mod connections;
mod conventions;
pub(super) mod database;
#[cfg(feature = "databases")]
mod database_client;
pub(super) mod error;
mod http;
pub(super) mod leader;
pub(super) mod membership;
#[cfg(feature = "databases")]
mod mysql_settings;
#[cfg(feature = "databases")]
mod option_file;
#[cfg(feature = "databases")]
mod postgres_settings;
mod redirect;
mod redis;
mod request;
pub(super) mod results;
#[cfg(feature = "databases")]
mod s3;
#[cfg(feature = "databases")]
mod sql;
mod tcp;
#[cfg(test)]
mod tests;
#[cfg(feature = "databases")]
mod tls;

use std::io::{self, BufRead, BufReader, Write};

use serde_json::{Value as Json, json};
use tribunal_engine::plan::declarations::{Operation, Returns};
use tribunal_engine::plan::unsent::NO_TABLE;
use tribunal_histories::Value;

use self::classify::Classifier;
use self::connections::{BUFFER_BYTES, Connections};
use self::error::{Cause, Detail, Error};
use self::http::{After, Headers};
use self::redirect::Target;
use self::request::{Placeholders, Template};
use crate::config::reply::{KEY, Reply, text_of};
use crate::config::settings::Settings;
use crate::config::tables::Tables;
use crate::config::tables::client::{OperationTable, REDIRECTS};
use crate::output::shown;

/// The first argument by which this program is started as a client.
pub const CLIENT: &str = "built-in-client";

const REDIRECTS_MAX: usize = 8;

/// Performs the operations on standard input until it is closed, or else the task in the arguments.
///
/// # Errors
///
/// If the task, standard input or standard output fails.
pub fn run_client(settings: &Settings, workload: &str, variables: &[String]) -> anyhow::Result<()> {
    if workload == leader::WATCH {
        return leader::watch(&settings.tables, variables);
    }
    if workload == membership::ASK {
        return membership::ask(&settings.tables, variables);
    }
    #[cfg(feature = "databases")]
    if settings.tables.client.get_ref().url.is_some() {
        return run_database(settings, workload, variables).map_err(anyhow::Error::msg);
    }

    let mut client = Client::new(&settings.tables, workload, variables);
    Ok(serve(|call| client.perform(call))?)
}

#[cfg(feature = "databases")]
fn run_database(settings: &Settings, workload: &str, variables: &[String]) -> Result<(), String> {
    use self::database::Task;
    use self::database_client::Database;
    use self::error::SetupError;

    let target = database_client::Target::new(&settings.tables, workload, variables)?;
    target.restrict_trusted_roots()?;
    let client: &mut dyn Database = if target.url.protocol.is_sql() {
        &mut sql::SqlClient::new(&target)?
    } else {
        &mut s3::S3Client::new(&target)?
    };

    let done = match target.options.task {
        Task::Health => database_client::check_health(client),
        Task::Create => database_client::create(
            client,
            settings.tables.is_attached(),
            settings.health_timeout(),
        ),
        Task::AwaitTable => database_client::await_table(client, settings.health_timeout()),
        Task::Reproduce => sql::reproduce(&target),
        Task::Remove => database_client::remove_at_end(client),
        Task::Operations | Task::Leader => {
            let declarations = settings.tables.declarations(workload);
            let served = serve(|call| {
                let operation = declarations.of(call["f"].as_str().unwrap_or_default());
                outcome(
                    client.perform(call),
                    operation.never_updates(),
                    client.take_unframed(),
                )
            });
            return served.map_err(|it| it.to_string());
        }
    };
    done.map_err(SetupError::message)
}

/// Answers each line of standard input.
fn serve(mut perform: impl FnMut(&Json) -> Json) -> io::Result<()> {
    for line in BufReader::with_capacity(BUFFER_BYTES, io::stdin()).lines() {
        let outcome = perform(&serde_json::from_str(&line?)?);
        io::stdout().write_all(format!("{outcome}\n").as_bytes())?;
    }
    Ok(())
}

/// Returns the line that says how an operation has ended.
fn outcome(result: Result<Json, Error>, is_read: bool, is_unframed: bool) -> Json {
    let mut line = match result {
        Ok(value) => Json::from_iter([("type", "ok".into()), ("value", value)]),
        Err(error) => {
            let kind = if error.is_definite || is_read {
                "fail"
            } else {
                "info"
            };
            let mut line = json!({"type": kind, "error": error.text});
            if *error.detail != Detail::default() {
                line["detail"] = json!(error.detail);
            }
            line
        }
    };

    // Only the audit knows whether the server was killed meanwhile.
    if is_unframed {
        line["unframed"] = true.into();
    }
    line
}

struct Client<'a> {
    tables: &'a Tables,
    workload: &'a str,
    /// Names of placeholders, each followed by its value.
    variables: &'a [String],
    connections: Connections,
    /// The status and the headers of the last reply in HTTP.
    status: Option<u16>,
    headers: Headers,
    /// The status and the target of the last redirect that the current operation has followed.
    redirect: Option<(u16, String)>,
}

impl<'a> Client<'a> {
    fn new(tables: &'a Tables, workload: &'a str, variables: &'a [String]) -> Self {
        Self {
            tables,
            workload,
            variables,
            // Operations need no time limit, because the audit has its own.
            connections: Connections::new((workload == leader::WATCH).then_some(leader::TIMEOUT)),
            status: None,
            headers: Headers::new(),
            redirect: None,
        }
    }

    /// Performs an operation, and returns the line that says how it ended.
    fn perform(&mut self, call: &Json) -> Json {
        let function = call["f"].as_str().unwrap_or_default();
        let operation = self.tables.declarations(self.workload).of(function);
        let Some(table) = self.tables.operation.get(function) else {
            let error = Error::definite(format!("{NO_TABLE}{function}]"));
            return outcome(Err(error.caused_by(Cause::NoTable)), false, false);
        };

        let (mut exchange, mut remark) = (None, None);
        self.redirect = None;
        let result = self.request(table, call, operation).and_then(|reply| {
            let result = self.interpret(table, call, operation, &reply)?;
            let is_absent =
                result.is_null() && operation.never_updates() && !table.absent.is_empty();
            remark = self.remark(is_absent.then_some(&reply));
            if may_have_wrong_shape(operation, &result)
                && let Reply::Success(body) = &reply
            {
                let request = Template::of(table).describe(&self.placeholders(call));
                exchange = request.map(|it| format!("`{it}` got '{}'", shown(&text_of(body))));
            }
            Ok(result)
        });

        let is_unframed = std::mem::take(&mut self.connections.was_unframed);
        let mut line = outcome(result, operation.never_updates(), is_unframed);
        if let Some(remark) = remark {
            line["remark"] = remark.into();
        }
        // The audit reads this only if it rejects the result.
        if let Some(exchange) = exchange {
            line["error"] = exchange.into();
        }
        line
    }

    /// Says what a result owes to a redirect, or to a reply that was taken for no value.
    fn remark(&self, absence: Option<&Reply>) -> Option<String> {
        let redirect = self.redirect.iter().map(|(status, location)| {
            format!("followed a redirect ({status}) to {}", shown(location))
        });
        let absence = absence.map(|reply| {
            let text = match reply {
                Reply::Success(body) => shown(&text_of(body)),
                Reply::Error(message) => shown(message),
            };
            let status = self
                .status
                .map_or(String::new(), |it| format!("HTTP {it} "));
            format!("got {status}'{text}', which was taken for no value")
        });

        let parts = Vec::from_iter(redirect.chain(absence));
        (!parts.is_empty()).then(|| parts.join(", and "))
    }

    fn placeholders<'b>(&self, call: &'b Json) -> Placeholders<'b>
    where
        'a: 'b,
    {
        Placeholders {
            call,
            workload: self.workload,
            variables: self.variables,
        }
    }

    /// Sends the request of an operation, and returns its reply.
    fn request(
        &mut self,
        table: &OperationTable,
        call: &Json,
        operation: Operation,
    ) -> Result<Reply, Error> {
        let definite = &self.tables.client.get_ref().definite;
        let follows = |status| may_follow(status, table, definite, operation.never_updates());
        self.send(&Template::of(table), call, &follows)
    }

    /// Sends a request, and waits for the reply. `follows` says whether to follow a redirect with some status.
    fn send(
        &mut self,
        template: &Template<'_>,
        call: &Json,
        follows: &dyn Fn(u16) -> bool,
    ) -> Result<Reply, Error> {
        let client = self.tables.client.get_ref();
        let placeholders = self.placeholders(call);
        let address = client.address().map_or("", |address| address.get_ref());
        let mut address = placeholders.fill(address).map_err(Error::definite)?;
        // Only its own node can answer a question about the leader or the members.
        if [leader::WATCH, membership::ASK].contains(&self.workload) {
            address.truncate(address.find(',').unwrap_or(address.len()));
        }
        if client.tcp.is_some() {
            let request = tcp::request(template, &placeholders, client.line_end())
                .map_err(Error::definite)?;
            return self.connections.exchange(&address, &request, tcp::receive);
        }
        if client.redis.is_some() {
            let request = redis::request(template.words, &placeholders).map_err(Error::definite)?;
            return self.connections.exchange(&address, &request, |stream| {
                Ok((redis::receive(stream)?, After::StaysOpen))
            });
        }

        let mut request =
            http::Request::new(client, template, &placeholders).map_err(Error::definite)?;
        if self.connections.refuses_codings {
            request.refuse_codings();
        }
        let mut target = Target {
            host: address.split(',').next().unwrap_or_default().to_owned(),
            path: request.path.clone(),
            address,
        };
        for hop in 0..=REDIRECTS_MAX {
            let receive = |stream: &mut dyn BufRead| http::receive(stream, &request.method);
            let response =
                match self
                    .connections
                    .exchange(&target.address, &request.encode(&target), receive)
                {
                    // A server may redirect a request that has already taken effect.
                    Err(error) if error.is_definite && hop > 0 => {
                        return Err(Error::indeterminate(format!(
                            "after a redirect: {}",
                            error.text
                        )));
                    }
                    result => result?,
                };
            let mut reply = response.reply();
            (self.status, self.headers) = (Some(response.status), response.headers);
            let (Some(location), true) = (self.headers.get("location"), follows(response.status))
            else {
                return Ok(reply);
            };

            let nodes = placeholders.text(REDIRECTS).unwrap_or_default();
            let Some(next) = target.redirected(location, &nodes) else {
                if let Reply::Error(message) = &mut reply {
                    *message = format!("{location} is not an HTTP address of a node. {message}");
                }
                return Ok(reply);
            };
            self.redirect = Some((response.status, location.clone()));
            target = next;
        }
        Err(Error::indeterminate(format!(
            "more than {REDIRECTS_MAX} redirects"
        )))
    }

    /// Returns the result of an operation that got this reply.
    fn interpret(
        &self,
        table: &OperationTable,
        call: &Json,
        operation: Operation,
        reply: &Reply,
    ) -> Result<Json, Error> {
        if table.ok_if.is_some()
            && self.connections.was_unframed
            && matches!(reply, Reply::Success(Json::Null))
        {
            return Err(Error::indeterminate(
                "the reply ended after its head".to_owned(),
            ));
        }

        let classifier = Classifier {
            client: self.tables.client.get_ref(),
            table,
            operation,
            key: &self.placeholders(call).fill(KEY).unwrap_or_default(),
            status: self.status,
            headers: &self.headers,
            is_own_workload: self.tables.workload.contains_key(self.workload),
        };
        classifier.result(reply)
    }
}

/// Returns false for the most frequent results that the audit accepts.
fn may_have_wrong_shape(operation: Operation, result: &Json) -> bool {
    match operation.returns {
        Returns::Nothing | Returns::Unknown | Returns::Any => false,
        Returns::NumberOrNull => !result.is_i64() && !result.is_null(),
        _ => true,
    }
}

/// Returns whether a request may be sent on after a redirect. Servers also answer with 301 to 303 after they have performed
/// a request, so those need a read, or the file's word that they are `definite`.
fn may_follow(status: u16, operation: &OperationTable, definite: &[Value], is_read: bool) -> bool {
    let is_in = |errors: &[Value]| errors.iter().any(|it| it.as_int() == Some(status.into()));
    match status {
        _ if is_in(&operation.absent) => false,
        307 | 308 => true,
        301 | 302 => is_read || is_in(definite) || is_in(&operation.definite),
        303 => is_read && operation.request.get_ref()[0].get_ref() == "GET",
        _ => false,
    }
}
