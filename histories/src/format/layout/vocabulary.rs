//! The words that recorders use for fields, outcomes and operations. Names match by whole words, never by substring.

use std::sync::LazyLock;

use rustc_hash::FxHashMap;

use crate::function_names::READS;
use crate::role::{FieldRole, normalized};
use crate::value::Value;

/// The meaning of a status. If a record has several, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Meaning {
    Invoke,
    /// The call has returned, perhaps with an error.
    Returned,
    Ok,
    /// A read found no value, or a compare-and-set did not find the expected one.
    Absent,
    Fail,
    Info,
}

const STATUSES: [(Meaning, &str); 6] = [
    (
        Meaning::Returned,
        "return returned returnevent ret response end finish complete completion",
    ),
    (
        Meaning::Invoke,
        "invoke invoked invocation inv call callevent start begin request",
    ),
    (
        Meaning::Ok,
        "ok okay success succeeded successful true yes done completed committed applied acked \
         acknowledged found swapped",
    ),
    (
        Meaning::Absent,
        "notfound keynotfound nokey errnokey errnotfound nosuchkey absent missing miss mismatch",
    ),
    (
        Meaning::Fail,
        "fail failed failure false no aborted rejected refused",
    ),
    (
        Meaning::Info,
        "info unknown timeout timedout crashed indeterminate ambiguous uncertain maybe errmaybe pending incomplete \
         indoubt deadlineexceeded error err",
    ),
];

/// Flags that mean an unknown outcome unless they are set.
pub(super) const ACKNOWLEDGEMENTS: &str =
    "acked ack acknowledged answered confirmed known completed complete returned finished done";

/// Names that rank below those of [`FieldRole::of`].
const NAMES: [(FieldRole, &str); 11] = [
    (
        FieldRole::Process,
        "cid procid goroutineid actorid clientidx",
    ),
    (
        FieldRole::Function,
        "optype opkind opname operationtype opcode verb",
    ),
    (FieldRole::Key, "keyname keyid"),
    (FieldRole::Input, "written wrote"),
    (FieldRole::Output, "observed got"),
    (FieldRole::Outcome, "succeeded successful committed applied"),
    (FieldRole::Outcome, ACKNOWLEDGEMENTS),
    (
        FieldRole::Unknown,
        "unknown timedout timeout indeterminate crashed uncertain ambiguous pending incomplete inflight maybe \
         outcomeunknown unknownoutcome deadlineexceeded",
    ),
    (FieldRole::Failed, "failed aborted rejected refused"),
    (FieldRole::Found, "found exists exist present"),
    (FieldRole::Swapped, "swapped"),
];

const VALUES: &str = "value val data payload";
const TIMES: &str =
    "time ts t at timestamp unix nano nanos ns us ms micros millis tick seq step mono";
const OUTPUTS: &str =
    "out output read get got result res ret return returned response resp reply observed seen";

/// Names of several words: one from each list, and no others.
const COMPOUNDS: [(FieldRole, &str, &str); 11] = [
    (
        FieldRole::Swapped,
        "cas swap",
        "ok success succeeded applied swapped",
    ),
    (
        FieldRole::Input,
        "in input write written put set arg request req",
        VALUES,
    ),
    (FieldRole::Output, OUTPUTS, VALUES),
    (FieldRole::Found, OUTPUTS, "found exists present"),
    (FieldRole::Error, OUTPUTS, "err error"),
    (FieldRole::Outcome, OUTPUTS, "ok status"),
    (FieldRole::Key, "in input request req", "key"),
    (
        FieldRole::Old,
        "old expected expect compare from",
        "value val cas",
    ),
    (FieldRole::New, "new to", "value val cas"),
    (
        FieldRole::Start,
        "start started call invoke invoked invocation inv begin send sent request req",
        TIMES,
    ),
    (
        FieldRole::End,
        "end ended return returned ret finish finished complete completed completion response resp reply recv",
        TIMES,
    ),
];

pub(crate) fn is_in(words: &str, word: &str) -> bool {
    words.split(' ').any(|other| other == word)
}

/// Splits `readValue` or `read_value` into lower-case words.
pub(crate) fn words(name: &str) -> Vec<String> {
    let (mut spaced, mut is_after_lower) = (String::new(), false);
    for letter in name.chars() {
        if !letter.is_alphanumeric() || is_after_lower && letter.is_uppercase() {
            spaced.push(' ');
        }
        spaced.extend(letter.to_lowercase().filter(|it| it.is_alphanumeric()));
        is_after_lower = letter.is_lowercase();
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

pub(super) fn has_word(name: &str, list: &str) -> bool {
    words(name).iter().any(|word| is_in(list, word))
}

/// Returns whether a field says where or how an operation ran.
pub(crate) fn is_metadata(name: &str) -> bool {
    has_word(
        name,
        "node server served via replica host pod peer upstream coordinator leader endpoint target term seq index attempt \
         attempts retries retried failover",
    )
}

/// Returns the role that a name suggests, with its rank. The best rank is 0.
pub(crate) fn role_of(name: &str, is_boolean: bool) -> Option<(FieldRole, usize)> {
    const RANK: usize = 50;
    if name.starts_with(super::IGNORED) {
        return Some((FieldRole::Ignore, 0));
    }
    if let Some(usual) = FieldRole::of(name).filter(|(role, _)| !(is_boolean && role.is_time())) {
        return Some(usual);
    }

    if !name.contains(char::is_alphabetic) || name.contains(',') {
        return None;
    }

    let mut words = words(name);
    words.retain(|word| !is_in("is was has", word));
    let whole = words.concat();
    if let Some((role, _)) = NAMES.iter().find(|(_, names)| is_in(names, &whole)) {
        return Some((*role, RANK));
    }

    let has = |list| words.iter().any(|word| is_in(list, word));
    let compound = COMPOUNDS.iter().find(|(_, first, second)| {
        has(first)
            && has(second)
            && words
                .iter()
                .all(|word| is_in(first, word) || is_in(second, word))
    });
    compound.map(|(role, ..)| (*role, RANK))
}

/// Returns whether a structure holds the request (`Input`) or the response (`Output`).
pub(super) fn side(name: &str) -> Option<FieldRole> {
    match FieldRole::of(name)?.0 {
        FieldRole::Input | FieldRole::Start => Some(FieldRole::Input),
        FieldRole::Output | FieldRole::End | FieldRole::Outcome => Some(FieldRole::Output),
        _ => None,
    }
}

/// Returns whether a field is inside the request or the response.
pub(super) fn side_of(path: &str) -> Option<FieldRole> {
    path.rsplit('.').skip(1).find_map(side)
}

/// Adjusts the role of a field to the structure around it: the value in a response is the output.
pub(super) fn within(path: &str, role: FieldRole) -> FieldRole {
    match (side_of(path), role) {
        (Some(side), FieldRole::Value) => side,
        (Some(FieldRole::Input), FieldRole::Time) => FieldRole::Start,
        (Some(_), FieldRole::Time) => FieldRole::End,
        _ => role,
    }
}

/// Returns the role that the path of a field suggests, with its rank.
pub(crate) fn role_at(path: &str, is_boolean: bool) -> Option<(FieldRole, usize)> {
    let Some((_, name)) = path.rsplit_once('.') else {
        return role_of(path, is_boolean);
    };
    let (role, rank) = role_of(name, is_boolean).or_else(|| role_of(path, is_boolean))?;
    let role = within(path, role);
    let penalty = match (side_of(path), role) {
        (Some(FieldRole::Input), FieldRole::Output | FieldRole::Error) => return None,
        (Some(FieldRole::Input), role) if role.is_flag() => return None,
        (
            Some(FieldRole::Output),
            FieldRole::Key | FieldRole::Old | FieldRole::New | FieldRole::Input,
        ) => return None,
        (Some(_), _) => 100,
        (None, _) => 200,
    };
    Some((role, rank + penalty))
}

/// Returns a value as it is compared with the words of a mapping.
pub(crate) fn word(value: &Value) -> String {
    match value.as_name() {
        Some(name) if name.parse::<i64>().is_ok() => name.to_owned(),
        Some(name) => letters_or_symbols(name),
        None if value.is_nil() => String::new(),
        None if matches!(value, Value::Map(_) | Value::List(_)) => {
            letters_or_symbols(&value.to_string())
        }
        None => value.to_string(),
    }
}

/// Normalizes a text, unless nothing would be left of it: `?` is a word too.
fn letters_or_symbols(text: &str) -> String {
    let letters = normalized(text);
    if letters.is_empty() {
        text.trim().to_owned()
    } else {
        letters
    }
}

pub(crate) fn meaning(word: &str) -> Option<Meaning> {
    static MEANINGS: LazyLock<FxHashMap<&str, Meaning>> = LazyLock::new(|| {
        STATUSES
            .iter()
            .flat_map(|(meaning, words)| words.split(' ').map(|word| (word, *meaning)))
            .collect()
    });
    MEANINGS.get(word).copied()
}

/// Returns the meaning of a status code of HTTP, if it is certain.
pub(super) fn http_meaning(word: &str) -> Option<Meaning> {
    match word.parse().ok()? {
        200 | 201 | 204 => Some(Meaning::Ok),
        404 => Some(Meaning::Absent),
        408 | 500..600 => Some(Meaning::Info),
        _ => None,
    }
}

/// Returns the meaning of a word in a field. An acknowledgement that is false leaves the outcome open.
pub(crate) fn meaning_in(name: &str, word: &str) -> Option<Meaning> {
    if word == "false" && has_word(name, ACKNOWLEDGEMENTS) {
        Some(Meaning::Info)
    } else {
        meaning(word)
    }
}

/// Reads a flag.
pub(crate) fn truth(value: &Value) -> Option<bool> {
    if let Value::Bool(truth) = value {
        return Some(*truth);
    }
    match &*word(value) {
        "true" | "1" | "yes" | "y" | "t" => Some(true),
        "false" | "0" | "no" | "n" | "f" => Some(false),
        _ => None,
    }
}

pub(crate) fn is_empty(value: &Value) -> bool {
    value.is_nil() || matches!(value, Value::Text(text) if text.is_empty())
}

/// Returns whether Go writes this value for a field that was never set.
pub(crate) fn is_zero(value: &Value) -> bool {
    is_empty(value) || matches!(value, Value::Bool(false) | Value::Int(0))
}

/// Returns whether this is a real error: Go programs write `""`, `nil` or `"OK"` after a success.
pub(crate) fn is_error(error: &Value) -> bool {
    !is_zero(error) && !is_in("ok nil null none", &word(error))
}

/// Returns whether an error says that the client stopped waiting.
pub(crate) fn is_timeout(error: &Value) -> bool {
    has_word(
        &error.to_string(),
        "timeout timed timedout deadline eof reset canceled cancelled indeterminate maybe",
    )
}

/// Returns whether an error is about reaching the service, so that it says nothing about the data.
pub(super) fn is_outage(error: &Value) -> bool {
    is_timeout(error)
        || words(&error.to_string())
            .iter()
            .any(|word| http_meaning(word) == Some(Meaning::Info))
        || has_word(
            &error.to_string(),
            "connection connect dial network socket pipe unreachable unavailable leader quorum",
        )
}

/// Returns whether a word is the name that some language has for no value.
pub(super) fn is_null(word: &str) -> bool {
    is_in("nil null none", word)
}

/// Returns whether a message contains a status that means "absent". That is a reason for doubt, and no proof.
pub(crate) fn mentions_absence(message: &Value) -> bool {
    let words = words(&message.to_string());
    let mut phrases = (1..=3)
        .flat_map(|length| words.windows(length))
        .map(<[_]>::concat);
    phrases.any(|phrase| {
        is_null(&phrase)
            || meaning(&phrase).or_else(|| http_meaning(&phrase)) == Some(Meaning::Absent)
    })
}

/// The class of an operation, as far as its name tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    Read,
    Write,
    Cas,
    Other,
}

impl Class {
    pub(crate) fn of(name: &str) -> Self {
        match name {
            "write" | "w" | "put" | "set" | "append" | "enqueue" | "push" | "add" => Self::Write,
            _ if READS.contains(&name) => Self::Read,
            _ if name.starts_with("compare") || name.contains("cas") && has_word(name, "cas") => {
                Self::Cas
            }
            _ => Self::Other,
        }
    }
}
