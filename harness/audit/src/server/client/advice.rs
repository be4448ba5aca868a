//! Explains an operation of the built-in client that did not succeed, and what to change in the subject file.
//!
//! For example, the error `HTTP 503: {"error":"not leader, try n2"}` suggests `definite = ["not leader"]`.

use serde_json::{Value as Json, json};
use tribunal_engine::plan::declarations::Returns;
use tribunal_engine::plan::declarations::defaults::usual_name;
use tribunal_histories::{EventRecord, Kind, Process};

use super::conventions;
use super::error::{Cause, Detail, Details};
use super::request::{Placeholders, Template};
use super::results::shows_data;
use crate::config::placeholders::replace_placeholders;
use crate::config::settings::Settings;
use crate::config::settings::advice::Change;
use crate::config::tables::client::templates;
use crate::ending::NO_DATA;
use crate::output::shown;

/// The most words of a message that are suggested for a list.
const WORDS_MAX: usize = 6;

/// The client of one workload.
#[derive(Clone, Copy)]
pub(crate) struct ClientSetup<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) workload: &'a str,
    /// True if `[operation]` tables describe its requests.
    pub(crate) uses_tables: bool,
}

/// Shows the request of an operation with its error.
pub(crate) fn exchange(client: ClientSetup<'_>, event: &EventRecord, error: &str) -> String {
    let call = json!({"f": usual_name(&event.function), "key": event.key, "value": event.value});
    let request = request(client.settings, client.workload, &call).filter(|_| client.uses_tables);
    format!(
        "`{}` got '{error}'",
        request.unwrap_or_else(|| shown(&call.to_string()))
    )
}

/// Explains why reads keep ending with this error, if the events show that the subject file may be to blame.
pub(crate) fn mistake_in_reads(
    client: ClientSetup<'_>,
    events: &[EventRecord],
    details: &Details,
    error: &str,
) -> Option<String> {
    let declared = |event: &EventRecord| {
        client
            .settings
            .tables
            .declarations(client.workload)
            .of(&event.function)
    };
    let is_read = |event: &&EventRecord| !declared(event).is_update(&event.value);
    let has_error = |event: &&EventRecord| {
        event
            .error
            .as_name()
            .is_some_and(|it| it.starts_with(error) || shown(it) == error)
    };
    let successes = || {
        events
            .iter()
            .filter(|it| it.kind == Kind::Ok)
            .filter(is_read)
    };

    let failed = events.iter().rfind(has_error)?;
    let reply = details
        .of(failed)
        .filter(|it| client.uses_tables && it.is_reply())?;
    let (function, exchange) = (
        usual_name(&failed.function),
        exchange(client, failed, error),
    );
    let has_data = |event: &EventRecord| {
        event.kind == Kind::Ok && is_read(&event) && shows_data(declared(event), &event.value)
    };
    let mut beginning = events
        .iter()
        .take_while(|it| it.process != Process::Nemesis && !has_data(it));
    let is_from_start = beginning.any(|it| has_error(&it)) && !reply.mentions_leader;

    let is_missing = reply.cause == Cause::MissingPart;
    let never_works = is_from_start
        && successes().next().is_none()
        && events.iter().any(|it| it.kind == Kind::Ok);
    if is_missing && !events.iter().any(has_data) || never_works {
        let remedy = remedy(client.settings, function, reply);
        return Some(format!(
            "{NO_DATA}: {exchange}; {remedy}, and see `tribunal logs`"
        ));
    }

    let may_be_absent = matches!(
        declared(failed).returns,
        Returns::NumberOrNull | Returns::NumbersOrNull
    );
    let is_unlisted = client
        .settings
        .tables
        .operation
        .get(function)?
        .absent
        .is_empty()
        && !successes().any(|it| it.value.is_nil());
    let entry = reply
        .absent()
        .or_else(|| (is_missing && is_from_start).then(|| reply.entry().unwrap_or("…".into())))?;
    // An error that writes get too says nothing about a value.
    let is_error = events
        .iter()
        .any(|it| has_error(&it) && usual_name(&it.function) == "write");
    (may_be_absent && is_unlisted && !is_error).then(|| {
        let advice = client.settings.advise(Change::Absent {
            operation: function,
            entry,
        });
        format!("{exchange}; if that means no value, {advice}")
    })
}

/// Returns the request that was sent for a call. Placeholders that depend on the node stay as they are.
fn request(settings: &Settings, workload: &str, call: &Json) -> Option<String> {
    let table = settings.tables.operation.get(call["f"].as_str()?)?;
    let of_call = Placeholders {
        call,
        workload,
        variables: &[],
    };

    let mut variables = Vec::new();
    for text in templates(&table.request, table.content()) {
        let mut add = |name: &str| {
            let name = name.split_once(" is ").map_or(name, |it| it.0);
            if of_call.text(name).is_err() {
                let value = settings.parameter(name, 0);
                variables.extend([
                    name.to_owned(),
                    value.unwrap_or_else(|| format!("{{{name}}}")),
                ]);
            }
            Ok(String::new())
        };
        replace_placeholders(text, &mut add).ok()?;
    }
    Template::of(table).describe(&Placeholders {
        call,
        workload,
        variables: &variables,
    })
}

impl Detail {
    /// Returns false if there was no reply, as after a lost connection.
    pub(crate) fn is_reply(&self) -> bool {
        !matches!(self.cause, Cause::NoReply | Cause::NoTable)
    }

    /// Returns whether the same line of the subject file probably covers both errors.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        (self.setting, self.entry()) == (other.setting, other.entry())
    }

    /// Returns an entry for a list of the subject file: the first words of the message, or else the status.
    fn entry(&self) -> Option<Json> {
        let clause = self.message.split([',', ';', '(', '\\', '\n']).next()?;
        let is_word = |word: &&str| {
            word.chars()
                .all(|it| it.is_alphabetic() || "_-:.'!".contains(it))
        };
        let words = Vec::from_iter(clause.split(' ').take_while(is_word).take(WORDS_MAX)).join(" ");
        match words.trim_end_matches([' ', ':', '.']) {
            "" => self.status.map(Json::from),
            words => Some(words.into()),
        }
    }

    /// Returns the entry for `definite`, unless the reply suggests that the request may still take effect, or fits any error.
    pub(crate) fn definite(&self) -> Option<Json> {
        self.entry().filter(|_| {
            !conventions::is_unfinished(&self.message) && !conventions::is_bare_error(&self.message)
        })
    }

    /// Returns the entry for `absent`, if the reply seems to say that there is no value.
    pub(crate) fn absent(&self) -> Option<Json> {
        if self.status == Some(404) {
            return Some(404.into());
        }
        self.entry()
            .filter(|_| self.status < Some(500) && conventions::is_absence(&self.message))
    }
}

/// Says what to change if an operation always ends with this error.
pub(crate) fn remedy(settings: &Settings, function: &str, error: &Detail) -> String {
    let table = format!("[operation.{function}]");
    match error.cause {
        Cause::MissingPart => format!("check `request`, `result`, `ok_if` and `absent` in {table}"),
        _ if error.mentions_leader => "check that the nodes reach each other and elect a leader".to_owned(),
        Cause::Unacknowledged => {
            let example = settings.advise(Change::OkIf { operation: function, condition: "reply == DONE" });
            format!("if that means success, say so: for example, {example}; otherwise check `request`")
        }
        Cause::FalseFlag => format!("check `request` and `ok_if` in {table}"),
        Cause::ErrorReply => match bare_number(settings, function) {
            Some(name) => format!("check `request` and `body` in {table}: \"{{{name}}}\" sends a number, and \"{{{name} as text}}\" a string"),
            None => format!("check `request` and `body` in {table}"),
        },
        _ if settings.tables.client.get_ref().tcp.is_some() => {
            "check `tcp` and `line_end` in [client], and that the server ends its reply with a line break".to_owned()
        }
        _ => format!("check the address and the protocol in [client], and `request` in {table}"),
    }
}

/// Returns a placeholder that the body of an operation sends as a JSON number.
fn bare_number(settings: &Settings, function: &str) -> Option<&'static str> {
    let body = settings.tables.operation.get(function)?.body.to_string();
    ["value", "new", "old"]
        .into_iter()
        .find(|name| body.contains(&format!("\"{{{name}}}\"")))
}
