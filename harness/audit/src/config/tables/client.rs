//! The `[client]` and `[operation.NAME]` tables of a subject file. The client is either the user's program, or the
//! built-in client, which sends the requests that the file describes.

use std::collections::BTreeMap;

use serde::Deserialize;
use tribunal_engine::plan::workload::{Entry, System};
use tribunal_histories::Value;

use super::schedule::Names;
use crate::config::database::url::Protocol;
use crate::config::error::{CommandLine, ConfigError, Text, default_ms, ensure, wrong};
use crate::config::operations::operations;
use crate::config::reply::{Condition, KEY, ReplyPath};
use crate::config::spanned::Spanned;

/// The client: one of `command`, `http`, `redis`, `tcp` and `url`.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ClientTable {
    /// Your own client program.
    pub(crate) command: Option<CommandLine>,
    /// An HTTP server's `HOST:PORT`.
    pub(crate) http: Option<Text>,
    /// A Redis server's `HOST:PORT`.
    pub(crate) redis: Option<Text>,
    /// The `HOST:PORT` for lines of text.
    pub(crate) tcp: Option<Text>,
    /// The end of each line for `tcp`. Default: `"\n"`.
    line_end: Option<Text>,
    /// A SQL database or S3 bucket.
    pub(crate) url: Option<Text>,
    /// The `url` for read-only operations.
    pub(crate) replica: Option<Text>,
    /// The isolation level that SQL transactions request.
    pub(crate) isolation: Option<Text>,
    /// The consistency of S3's listings.
    pub(crate) listings: Option<Listings>,
    /// Workloads that do not use `command`.
    built_in: Option<CommandLine>,
    /// HTTP headers for every request.
    #[serde(default)]
    pub(crate) headers: BTreeMap<String, Text>,
    /// Errors after which an operation has had no effect.
    #[serde(default)]
    #[cfg_attr(test, schemars(schema_with = "crate::config::schema::errors"))]
    pub(crate) definite: Vec<Value>,
    /// Errors after which the outcome is unknown.
    #[serde(default)]
    #[cfg_attr(test, schemars(schema_with = "crate::config::schema::errors"))]
    pub(crate) indeterminate: Vec<Value>,
    /// Environment variables.
    #[serde(default)]
    pub(crate) environment: BTreeMap<String, Text>,
    /// The time limit of one operation.
    #[serde(default = "default_ms::<5_000>")]
    pub(crate) timeout_ms: Spanned<u64>,
    /// The server removes duplicates, so clients send updates again with the same ids.
    #[serde(default)]
    pub(crate) retry: bool,
    /// The workloads, the default one first. Default: `kv`, or any `--workload`.
    pub(crate) workloads: Option<CommandLine>,
    /// Partitions also apply to each node's clients. Default: `true`.
    pub(crate) cut: Option<bool>,
    /// The groups that have clients. Default: the first without `server`.
    pub(crate) on: Option<Spanned<Names>>,
}

/// How the built-in client performs one kind of operation.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct OperationTable {
    /// An HTTP method and a path, a Redis command and its arguments, or the words of a line.
    #[serde(default = "no_words")]
    pub(crate) request: CommandLine,
    /// HTTP headers besides those of `[client]`, as in `{ Idempotency-Key = "{key}-{value}" }`.
    #[serde(default)]
    pub(crate) headers: BTreeMap<String, Text>,
    /// The JSON body of an HTTP request or a line.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "serde_json::Value"))]
    pub(crate) body: Value,
    /// Fields to send URL-encoded instead, as in `{ value = "{value}" }`. `body` is sent that way too if `headers` has that
    /// `Content-Type`.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "serde_json::Value"))]
    pub(crate) form: Value,
    /// The part of the reply that is the operation's result. Default: the whole reply.
    pub(crate) result: Option<Text>,
    /// The part of the reply that is false, null or 0 if the operation did not succeed; or a comparison, such as
    /// `reply == OK`, without which the outcome is unknown.
    pub(crate) ok_if: Option<Text>,
    /// Errors that mean "no value", such as `[404]`; `""` stands for an empty result.
    #[serde(default)]
    #[cfg_attr(test, schemars(schema_with = "crate::config::schema::errors"))]
    pub(crate) absent: Vec<Value>,
    /// More errors after which this operation has had no effect.
    #[serde(default)]
    #[cfg_attr(test, schemars(schema_with = "crate::config::schema::errors"))]
    pub(crate) definite: Vec<Value>,
    /// The errors whose outcome is unknown, whatever `ok_if` and `definite` say.
    #[serde(default)]
    #[cfg_attr(test, schemars(schema_with = "crate::config::schema::errors"))]
    pub(crate) indeterminate: Vec<Value>,
}

fn no_words() -> CommandLine {
    Spanned::new(0..0, Vec::new())
}

impl OperationTable {
    /// Returns its form, or else its body.
    pub(crate) fn content(&self) -> &Value {
        if self.form.is_nil() {
            &self.body
        } else {
            &self.form
        }
    }
}

/// Lets faults target the leader. Needs `command`, or `request` and `when`.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct LeaderTable {
    /// A program that prints a line such as `n2` when the leader changes.
    pub(crate) command: Option<CommandLine>,
    /// The request that the built-in client sends to each node.
    pub(crate) request: Option<CommandLine>,
    /// The request's JSON body.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "serde_json::Value"))]
    pub(crate) body: Value,
    /// The condition on the reply under which a node leads.
    pub(crate) when: Option<Text>,
}

impl LeaderTable {
    /// Finds mistakes in this table, which begins at `place`.
    pub(crate) fn check(&self, place: usize, client: &ClientTable) -> Result<(), ConfigError> {
        match (&self.command, &self.request, &self.when) {
            (Some(_), None, None) if self.body.is_nil() => Ok(()),
            (None, Some(request), Some(when)) => {
                ensure(
                    client.address().is_some(),
                    request,
                    "leader.request needs client.http, client.redis or client.tcp; with a client program, use leader.command or `role` events",
                )?;
                client.check_request(request, &self.body)?;
                Condition::parse(when.get_ref())
                    .map(drop)
                    .map_err(|why| wrong(when, why))
            }
            _ => Err((
                place,
                "[leader] needs either `command = [\"PROGRAM\", …]`, or `request` and `when`; for a line of JSON, write `request = []`"
                    .to_owned(),
            )),
        }
    }
}

/// The argument of the built-in client that lists where redirects may lead.
pub(crate) const REDIRECTS: &str = "--redirects";

pub(crate) type Operations = BTreeMap<Text, OperationTable>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Listings {
    /// A listing shows every write that was acknowledged before it began.
    Strong,
    Eventual,
}

/// Returns whether `definite` or `indeterminate` lists an error of a database.
pub(crate) fn lists(entries: &[Value], error: &str) -> bool {
    entries
        .iter()
        .filter_map(Value::as_name)
        .any(|part| error.contains(part))
}

impl ClientTable {
    /// Returns the server's address, if the built-in client sends the file's requests.
    pub(crate) fn address(&self) -> Option<&Text> {
        self.http
            .as_ref()
            .or(self.redis.as_ref())
            .or(self.tcp.as_ref())
    }

    pub(crate) fn line_end(&self) -> &str {
        self.line_end.as_ref().map_or("\n", |it| it.get_ref())
    }

    /// Returns the protocol of its URL, if it has one.
    pub(crate) fn protocol(&self) -> Option<Protocol> {
        Protocol::of(self.url.as_ref()?.get_ref()).ok()
    }

    pub(crate) fn urls(&self) -> impl Iterator<Item = &Text> {
        self.url.iter().chain(&self.replica)
    }

    /// Returns the program that performs a workload. Returns `None` if the built-in client does.
    pub(crate) fn program(&self, workload: &str) -> Option<&CommandLine> {
        let mut built_in = self.built_in.iter().flat_map(|names| names.get_ref());
        self.command
            .as_ref()
            .filter(|_| !built_in.any(|name| name.get_ref() == workload))
    }

    /// Finds mistakes in this table, which begins at `place`, and in the operations. `own_workloads` are those
    /// that the file defines, whose operations may have any name.
    pub(crate) fn check(
        &self,
        place: usize,
        operations: &Operations,
        own_workloads: &[&str],
    ) -> Result<(), ConfigError> {
        let error = |why: &str| Err((place, why.to_owned()));
        let kinds = [
            self.command.is_some() && self.built_in.is_none(),
            self.http.is_some(),
            self.redis.is_some(),
            self.tcp.is_some(),
            self.url.is_some(),
        ];
        if kinds.iter().filter(|is_set| **is_set).count() != 1 {
            return error(
                "[client] needs exactly one of `command = [\"PROGRAM\", …]`, `url = \"postgres://…\"`, \
                 `http = \"{host}:{port}\"`, `redis = …` and `tcp = …`, or `command` and one of the others with \
                 `built_in = [\"WORKLOAD\", …]`",
            );
        }
        self.check_built_in()?;
        self.check_line_end()?;
        if self.address().is_none() && self.url.is_none() && !self.indeterminate.is_empty() {
            return error(
                "client.indeterminate needs client.http, client.redis, client.tcp or client.url",
            );
        }
        if self.listings.is_some() && self.protocol() != Some(Protocol::S3) {
            return error("client.listings needs the client.url of an S3 bucket");
        }
        if self.http.is_none() && !self.headers.is_empty() {
            return error("client.headers needs client.http");
        }

        if !self.environment.is_empty() && self.command.is_none() {
            return error("client.environment needs client.command");
        }
        if let Some(url) = &self.url {
            return self.check_database(url, operations, own_workloads);
        }
        if self.replica.is_some() || self.isolation.is_some() {
            return error("client.replica and client.isolation need client.url");
        }

        let Some(address) = self.address() else {
            if operations.is_empty() && self.definite.is_empty() {
                return Ok(());
            }
            return error(
                "a client program cannot use [operation.NAME] or client.definite; replace client.command by \
                 client.http, client.redis or client.tcp",
            );
        };
        let why = "expected HOST:PORT without a scheme or path, such as \"{host}:{port}\"; TLS is not supported";
        ensure(!address.get_ref().contains('/'), address, why)?;
        if operations.is_empty() {
            return error("no operation is described; add tables such as [operation.read]");
        }
        if self.workloads.is_none()
            && !operations.contains_key("write")
            && let Some(name) = own_workloads.first()
        {
            return error(&format!(
                "no workload is selected; add `workloads = [\"{name}\"]` to [client]"
            ));
        }

        self.check_errors(self.definite.iter().chain(&self.indeterminate), address)?;
        for (name, operation) in operations {
            if own_workloads.is_empty() {
                check_name(name)?;
            }
            self.check_operation(name, operation)?;
        }
        Ok(())
    }

    fn check_line_end(&self) -> Result<(), ConfigError> {
        let Some(end) = &self.line_end else {
            return Ok(());
        };
        ensure(self.tcp.is_some(), end, "client.line_end needs client.tcp")?;
        let why = r#"expected "\n", "\r\n" or "", in double quotes"#;
        ensure(["\n", "\r\n", ""].contains(&self.line_end()), end, why)
    }

    fn check_built_in(&self) -> Result<(), ConfigError> {
        if let Some(names) = &self.built_in {
            ensure(
                self.command.is_some(),
                names,
                "client.built_in needs client.command for the other workloads",
            )?;
            for name in names.get_ref() {
                let mut listed = self.workloads.iter().flat_map(|names| names.get_ref());
                ensure(
                    listed.any(|it| it == name),
                    name,
                    format!("`{name}` is not in client.workloads"),
                )?;
            }
        }
        Ok(())
    }

    fn check_database(
        &self,
        url: &Text,
        operations: &Operations,
        own_workloads: &[&str],
    ) -> Result<(), ConfigError> {
        if !cfg!(feature = "databases") {
            return Err(wrong(
                url,
                "client.url needs Tribunal's Cargo feature `databases`",
            ));
        }
        let why = "client.retry needs requests with ids, which client.url does not send; remove one of them";
        ensure(!self.retry, url, why)?;

        let protocol = Protocol::of(url.get_ref()).map_err(|why| wrong(url, why))?;
        if let Some(replica) = &self.replica {
            let why = "the URL of the replica must have the same protocol as that of the database";
            ensure(
                Protocol::of(replica.get_ref()) == Ok(protocol),
                replica,
                why,
            )?;
        }
        if let Some(level) = &self.isolation {
            ensure(
                protocol.is_sql(),
                level,
                "S3 has no isolation levels; remove client.isolation",
            )?;
        }
        if let Some(name) = operations.keys().next() {
            return Err(wrong(
                name,
                "client.url has its own operations; remove this table, or replace statements in [sql]",
            ));
        }

        let listed = self.workloads.iter().flat_map(|names| names.get_ref());
        for name in listed.filter(|it| self.program(it.get_ref()).is_none()) {
            let known = protocol.workloads();
            let why = format!(
                "the {} client has no workload `{name}`; expected one of: {}",
                protocol.name(),
                known.join(", ")
            );
            ensure(protocol.performs(name.get_ref(), own_workloads), name, why)?;
        }
        self.check_errors(self.definite.iter().chain(&self.indeterminate), url)
    }

    fn check_request(&self, request: &CommandLine, body: &Value) -> Result<(), ConfigError> {
        let first = request.get_ref().first();
        let is_word = first.is_some_and(|word| !word.get_ref().contains(' '));
        if self.http.is_some() {
            let has_path =
                matches!(&**request.get_ref(), [_, path] if path.get_ref().starts_with('/'));
            let why = "expected a method and a path, as in `request = [\"GET\", \"/keys/{key}\"]`";
            ensure(is_word && has_path, request, why)?;
        } else if self.tcp.is_some() {
            let why = "expected a line, as in `request = [\"GET {key}\"]`, or a JSON `body`";
            ensure(first.is_some() || !body.is_nil(), request, why)?;
            let has_break = request
                .get_ref()
                .iter()
                .any(|it| it.get_ref().contains(['\r', '\n']));
            ensure(
                !has_break,
                request,
                "a request is one line; remove the line break, or set client.line_end",
            )?;
        } else {
            let why =
                "expected a command and its arguments, as in `request = [\"GET\", \"{key}\"]`";
            ensure(is_word, request, why)?;
            ensure(
                body.is_nil(),
                request,
                "`body` needs client.http or client.tcp",
            )?;
        }
        Ok(())
    }

    pub(super) fn check_operation(
        &self,
        name: &Text,
        operation: &OperationTable,
    ) -> Result<(), ConfigError> {
        let has_request =
            !operation.request.span().is_empty() || self.tcp.is_some() && !operation.body.is_nil();
        ensure(has_request, name, "missing field `request`")?;
        self.check_request(&operation.request, &operation.body)?;
        // `OK false` would pass for an acknowledgement.
        let why = "with client.tcp, `cas` needs `ok_if`, as in `ok_if = \"reply == OK\"`";
        ensure(
            self.tcp.is_none() || name.get_ref() != "cas" || operation.ok_if.is_some(),
            name,
            why,
        )?;

        ensure(
            self.http.is_some() || operation.headers.is_empty(),
            name,
            "`headers` needs client.http",
        )?;
        if !operation.form.is_nil() {
            ensure(self.http.is_some(), name, "`form` needs client.http")?;
            ensure(
                operation.body.is_nil(),
                name,
                "a request has either `body` or `form`; remove one",
            )?;
            let why = "`form` must be a table, as in `form = { value = \"{value}\" }`";
            ensure(matches!(operation.form, Value::Map(_)), name, why)?;
        }

        let filled = operation
            .result
            .as_ref()
            .map(|it| (it, it.get_ref().replace(KEY, "x")));
        let result = filled
            .iter()
            .map(|(it, path)| (*it, ReplyPath::parse_with_headers(path)));
        let ok_if = operation.ok_if.iter().map(|it| {
            (
                it,
                Condition::parse_with_headers(it.get_ref()).map(|it| it.path),
            )
        });
        for (path, parsed) in result.chain(ok_if) {
            let parsed = parsed.map_err(|why| wrong(path, why))?;
            ensure(
                !parsed.is_of_headers || self.http.is_some(),
                path,
                "only HTTP replies have headers",
            )?;
        }

        self.check_errors(
            operation
                .absent
                .iter()
                .filter(|it| it.as_name() != Some("")),
            name,
        )?;
        self.check_errors(
            operation.definite.iter().chain(&operation.indeterminate),
            name,
        )
    }

    fn check_errors<'a>(
        &self,
        errors: impl IntoIterator<Item = &'a Value>,
        place: &Text,
    ) -> Result<(), ConfigError> {
        for error in errors {
            let is_error = match error {
                Value::Text(text) if Condition::is_comparison(text) => {
                    Condition::parse(text).map_err(|why| wrong(place, why))?;
                    self.address().is_some()
                }
                Value::Text(text) => !text.is_empty(),
                Value::Int(status) => self.http.is_some() && (201..600).contains(status),
                _ => false,
            };
            let why = format!(
                "{error} is not an error; expected a part of an error message or, for HTTP, a status from 201 to 599"
            );
            ensure(is_error, place, why)?;
        }
        Ok(())
    }
}

/// Checks that some built-in workload has an operation with this name.
fn check_name(name: &Text) -> Result<(), ConfigError> {
    let mut known = Entry::all(System::Program).flat_map(operations);
    let is_known = known.any(|line| line.split([' ', ',']).next() == Some(name.get_ref()));
    let why = format!("no workload has an operation `{name}`; see `tribunal list file-workloads`");
    ensure(is_known, name, why)
}

/// Returns every text of a request that may have placeholders.
pub(crate) fn templates<'a>(request: &'a CommandLine, body: &'a Value) -> Vec<&'a str> {
    let mut texts = Vec::new();
    for word in request.get_ref() {
        texts.push(word.get_ref().as_str());
    }
    collect_texts(body, &mut texts);
    texts
}

fn collect_texts<'a>(value: &'a Value, texts: &mut Vec<&'a str>) {
    match value {
        Value::Text(text) => texts.push(text),
        Value::List(items) => items.iter().for_each(|item| collect_texts(item, texts)),
        Value::Map(fields) => {
            for (name, field) in fields.iter() {
                collect_texts(name, texts);
                collect_texts(field, texts);
            }
        }
        _ => {}
    }
}
