//! Recognizes fields beside the status that say how an operation ended, such as `"timed_out": true`.
//!
//! To ignore such a field would take a timeout for a success, and a correct system would be found invalid. So a flag is
//! either understood, or the file is refused.

use crate::event::Kind;
use crate::history::{History, Outcome};
use crate::order::LineKind;
use crate::role::normalized;
use crate::value::Value;

/// The beginning of the names of fields that the user wants to be ignored.
pub(crate) const IGNORED: &str = "ignored:";

/// Flags that mean an unknown outcome if they are set.
const UNKNOWN_IF_SET: &str = "unknown timedout timeout indeterminate crashed uncertain ambiguous pending incomplete \
                              inflight maybe outcomeunknown unknownoutcome deadlineexceeded";

/// Flags that mean an unknown outcome if they are not set.
const UNKNOWN_UNLESS_SET: &str = "acked ack acknowledged answered confirmed known";

/// Flags that mean a definite failure if they are set.
const FAILED_IF_SET: &str = "failed aborted rejected refused";

/// Parts of the names of flags that are about the outcome in some other way, if they are set and if they are not.
const UNCLEAR_IF_SET: &str =
    "fail abort cancel error timeout timedout unknown expired lost dropped interrupted";
const UNCLEAR_UNLESS_SET: &str =
    "committed applied succeeded successful completed finished returned done";

/// Fields whose text may be a status, and the texts that mean an unknown outcome.
const STATUS_FIELDS: &str = "status outcome state code reason";
const UNKNOWN_STATUSES: &str = "unknown timeout timedout indeterminate crashed deadlineexceeded";

/// What a field says about the outcome of its operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flag {
    /// It ended like this. `Ok` means that the flag has its harmless value.
    Says(Kind),
    /// It may not have succeeded, but the name does not tell whether it took effect.
    Unclear,
}

fn is_in(words: &str, word: &str) -> bool {
    words.split_whitespace().any(|other| other == word)
}

/// Returns what a field says about the outcome, or `None` if it is about something else.
pub(crate) fn flag(name: &Value, value: &Value) -> Option<Flag> {
    let name = name.as_name().filter(|name| !name.starts_with(IGNORED))?;
    let text = value
        .as_name()
        .filter(|text| text.len() < 20)
        .map(normalized);
    let is_set = match (value, text.as_deref()) {
        (Value::Bool(true) | Value::Int(1), _) | (_, Some("true" | "yes" | "y" | "t")) => true,
        (Value::Bool(false) | Value::Int(0), _) | (_, Some("false" | "no" | "n" | "f")) => false,
        (_, Some(text)) => {
            let is_unknown =
                is_in(UNKNOWN_STATUSES, text) && is_in(STATUS_FIELDS, &normalized(name));
            return is_unknown.then_some(Flag::Says(Kind::Info));
        }
        _ => return None,
    };

    let whole = normalized(name);
    let name = ["is", "was", "has"]
        .iter()
        .find_map(|verb| whole.strip_prefix(verb))
        .unwrap_or(&whole);
    let says = |kind, applies| Some(Flag::Says(if applies { kind } else { Kind::Ok }));
    // A number may be a setting or a count: `timeout: 1`, `errors: 1`.
    let is_number = value.as_int().is_some();
    if is_number && name == "timeout" {
        None
    } else if is_in(UNKNOWN_IF_SET, name) {
        says(Kind::Info, is_set)
    } else if is_in(UNKNOWN_UNLESS_SET, name) && !is_number {
        says(Kind::Info, !is_set)
    } else if is_in(FAILED_IF_SET, name) {
        says(Kind::Fail, is_set)
    } else {
        let is_unclear = if is_set {
            UNCLEAR_IF_SET.split(' ').any(|part| name.contains(part))
        } else {
            is_in(UNCLEAR_UNLESS_SET, name)
        };
        (is_unclear && !is_number).then_some(Flag::Unclear)
    }
}

/// Finds a successful operation with an unused field that says otherwise. Returns its event, and the message.
pub(crate) fn contradiction(history: &History, form: LineKind) -> Option<(usize, String)> {
    let objects = |name: &Value, value: &Value| {
        flag(name, value).is_some_and(|flag| flag != Flag::Says(Kind::Ok))
    };
    let mut names = history.other_fields();
    let samples = [
        Value::Bool(true),
        Value::Bool(false),
        Value::text("unknown"),
    ];
    names.retain(|name| samples.iter().any(|value| objects(name, value)));
    if names.is_empty() {
        return None;
    }

    let mut successes = history
        .operations()
        .filter(|operation| operation.outcome == Outcome::Ok);
    successes.find_map(|operation| {
        let (position, remedy) = match form {
            // The fields of a whole operation are stored with its invocation.
            LineKind::Operations => (operation.invoked, "set its ROLE to unknown, failed, ok or ignore"),
            LineKind::Events => (operation.returned?, "give the event the type info or fail, or set ROLE to ignore"),
        };
        names.iter().find_map(|field| {
            let name = field.as_name()?;
            let value = history.other_field(position, name)?;
            let problem = || format!(
                "the operation counts as successful, but its field `{name}` is {value}; {remedy} in `--column {name}=ROLE`"
            );
            objects(field, &value).then(|| (position, problem()))
        })
    })
}
