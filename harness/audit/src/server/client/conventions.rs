//! Recognises the usual ways in which a reply reports success or an error: `OK`, `ERR busy`, `{"ok":false}`.
//!
//! An error that is only recognised here has an unknown outcome, so a wrong guess cannot blame the server. The one
//! exception needs a false `ok_if` too: see [`denies_effect`].

use serde_json::Value as Json;

use crate::config::reply::{is_set, text_of};

// Names and phrases are compared by their `letters`.
const ERROR_FIELDS: &[&str] = &[
    "error",
    "err",
    "errors",
    "errmsg",
    "errormsg",
    "errormessage",
    "exception",
    "redirect",
    "notleader",
    "wrongleader",
];
const FLAG_FIELDS: &[&str] = &["ok", "success", "succeeded"];
const MESSAGE_FIELDS: &[&str] = &[
    "message", "msg", "reason", "detail", "status", "result", "response", "code", "type",
];

const SUCCESS_WORDS: &[&str] = &["ok", "success", "stored", "deleted", "done", "true"];
const NO_ERROR: &[&str] = &["", "0", "none", "nil", "null", "noerror", "false"];
const ERROR_WORDS: &[&str] = &[
    "err",
    "error",
    "fail",
    "failed",
    "failure",
    "redirect",
    "moved",
    "refused",
    "rejected",
    "unavailable",
    "retry",
];
const REFUSALS: &[&str] = &["notleader", "nottheleader", "notaleader", "wrongleader"];
const MISMATCHES: &[&str] = &[
    "differs",
    "mismatch",
    "notmatch",
    "comparefailed",
    "keynotfound",
];
/// With these, a bare message reports an error, although its status means success.
const UNFINISHED: &[&str] = &[
    "timeout",
    "timedout",
    "deadline",
    "leadership",
    "quorum",
    "noleader",
];
const ABSENCES: &[&str] = &[
    "notfound",
    "nosuch",
    "nokey",
    "novalue",
    "notexist",
    "doesntexist",
    "missing",
    "absent",
    "unknownkey",
    "empty",
];

/// Returns the letters and digits of a text in lower case, so that `NOT_LEADER` equals `not leader`.
fn letters(text: &str) -> String {
    text.replace(|it: char| !it.is_alphanumeric(), "")
        .to_lowercase()
}

fn has_phrase(text: &str, phrases: &[&str]) -> bool {
    let text = letters(text);
    phrases.iter().any(|it| text.contains(it))
}

fn begins_with(text: &str, words: &[&str]) -> bool {
    let first = text
        .split(|it: char| !it.is_alphanumeric())
        .find(|it| !it.is_empty());
    first.is_some_and(|first| words.iter().any(|it| it.eq_ignore_ascii_case(first)))
}

/// Lists the fields with these names, in the order of the names.
fn fields<'a>(body: &'a Json, names: &'a [&str]) -> impl Iterator<Item = (&'a String, &'a Json)> {
    names.iter().flat_map(move |name| {
        let all = body.as_object().into_iter().flatten();
        all.filter(move |it| letters(it.0) == *name)
    })
}

/// Lists the texts that may say how a request has ended: the reply itself, or fields such as `status`.
pub(super) fn messages(body: &Json) -> impl Iterator<Item = &str> {
    let parts = fields(body, MESSAGE_FIELDS).map(|it| it.1).chain([body]);
    parts
        .filter_map(Json::as_str)
        .filter(|it| !is_large_value(it))
}

/// Returns whether a text has the random letters of a large value, which may spell anything.
pub(super) fn is_large_value(text: &str) -> bool {
    const WORD_BYTES_MAX: usize = 200;

    // Stops within the word, which may have megabytes.
    let mut length = 0;
    text.bytes().any(|it| {
        length = if it.is_ascii_alphanumeric() {
            length + 1
        } else {
            0
        };
        length > WORD_BYTES_MAX
    })
}

/// Returns whether the value of a field such as `error` reports one.
fn is_filled(value: &Json) -> bool {
    match value {
        Json::String(text) => {
            let letters = letters(text);
            !NO_ERROR.contains(&&*letters) && !SUCCESS_WORDS.contains(&&*letters)
        }
        Json::Array(items) => items.iter().any(is_filled),
        Json::Object(fields) => fields.values().any(is_filled),
        _ => is_set(value),
    }
}

/// Lists the fields that report an error.
pub(super) fn error_fields(body: &Json) -> impl Iterator<Item = (&String, &Json)> {
    fields(body, ERROR_FIELDS).filter(|it| is_filled(it.1))
}

/// Returns whether a reply says that its request has succeeded.
pub(super) fn is_acknowledgement(body: &Json) -> bool {
    let mut texts = messages(body).chain(fields(body, ERROR_FIELDS).filter_map(|it| it.1.as_str()));
    body == true
        || fields(body, FLAG_FIELDS).any(|it| it.1 == true)
        || texts.any(|it| begins_with(it, SUCCESS_WORDS) || it.ends_with("_ok"))
}

/// Returns the message of a reply that plainly reports an error. It is empty if the reply only has a flag.
pub(super) fn error(body: &Json) -> Option<String> {
    if let Some((name, value)) = error_fields(body).next() {
        let message = messages(value).find(|it| it.contains(char::is_alphabetic));
        let message = message.filter(|_| letters(name) != "redirect");
        return Some(
            message
                .or_else(|| messages(body).next())
                .unwrap_or(name)
                .to_owned(),
        );
    }

    let is_error_code = |code: &Json| matches!(code.as_u64(), Some(400..600));
    let is_described = |text: &str| has_phrase(text, REFUSALS) || is_unfinished(text);
    let has_failed = fields(body, FLAG_FIELDS).any(|it| it.1 == false || it.1 == "false")
        || fields(body, &["status", "code"]).any(|it| is_error_code(it.1))
        || messages(body).any(|it| begins_with(it, ERROR_WORDS))
        || !is_acknowledgement(body) && messages(body).any(is_described);
    has_failed.then(|| messages(body).next().unwrap_or_default().to_owned())
}

/// Returns whether a message only says that there was an error.
pub(super) fn is_bare_error(message: &str) -> bool {
    matches!(
        &*letters(message),
        "err" | "error" | "fail" | "failed" | "failure"
    )
}

pub(super) fn is_unfinished(message: &str) -> bool {
    has_phrase(message, UNFINISHED)
}

/// Lists everything in a reply that may say why it has failed, whatever the fields are called: words, sentences, codes and
/// flags. Numbers, names such as `n2`, addresses and single words in lists are data.
pub(super) fn reasons(body: &Json) -> Vec<String> {
    fn sentences(value: &Json) -> Vec<String> {
        match value {
            Json::String(text) if text.trim().contains(' ') => vec![text.clone()],
            Json::Array(items) => items.iter().flat_map(sentences).collect(),
            Json::Object(fields) => fields.values().flat_map(sentences).collect(),
            _ => Vec::new(),
        }
    }

    let Json::Object(fields) = body else {
        return sentences(body);
    };
    let mut found = Vec::from_iter(error_fields(body).map(|it| it.0.clone()));
    for (name, value) in fields.iter().filter(|it| is_filled(it.1)) {
        let is_code = has_phrase(name, &["err", "code", "status"]) && *value != 200;
        match value {
            Json::Object(_) => found.extend(reasons(value)),
            Json::Bool(_) if FLAG_FIELDS.contains(&&*letters(name)) => {}
            Json::Bool(_) => found.push(name.clone()),
            Json::String(text) if !text.contains(char::is_numeric) && !is_large_value(text) => {
                found.push(text.clone())
            }
            _ if is_code => found.push(text_of(value)),
            _ => found.extend(sentences(value)),
        }
    }
    found
}

/// Returns whether a reason says plainly that nothing happened: the node does not lead, or a comparison has failed.
pub(super) fn denies_effect(reason: &str, is_comparison: bool) -> bool {
    let clause = reason
        .split([',', ';', '(', '.'])
        .next()
        .unwrap_or_default();
    let clause = letters(clause.trim_end_matches(|it: char| !it.is_alphabetic()));
    let is_refusal = REFUSALS.iter().any(|it| clause.ends_with(it));
    is_refusal && !is_unfinished(reason) || is_comparison && is_mismatch(reason)
}

/// Returns whether a reason says that a comparison of values has failed.
fn is_mismatch(reason: &str) -> bool {
    has_phrase(reason, MISMATCHES)
        && !has_phrase(reason, &["leader", "term", "log"])
        && !is_unfinished(reason)
}

/// Returns whether an error seems to say that a key has no value.
pub(super) fn is_absence(message: &str) -> bool {
    (has_phrase(message, ABSENCES) || letters(message) == "nil")
        && !has_phrase(message, &["leader", "quorum"])
}

/// Returns whether a reply seems to send the client to another node.
pub(super) fn mentions_leader(body: &Json) -> bool {
    has_phrase(&text_of(body), &["leader", "redirect"])
}
