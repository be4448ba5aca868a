//! Describes a client's operation in a few words: `write x 6`, `read x → nil`, `r x → [1 2], append y 3`.

use tribunal_checkers::CheckerEntry;
use tribunal_engine::plan::declarations::{Effect, effect_of};
use tribunal_histories::{History, Operation, Outcome, Value};

/// How many elements of a list are shown. The last ones are chosen.
const ELEMENTS_MAX: usize = 6;

/// Where a step of a transaction is cut, in characters.
const STEP_MAX: usize = 44;

/// Where an operation is cut, in characters.
const WORDS_MAX: usize = 64;

/// Describes what a client asked for.
pub fn asked(history: &History, operation: &Operation) -> String {
    let input = history.value(operation.input);
    if let Some(steps) = steps_with(&input, requested_step) {
        return steps;
    }
    let parts = [
        history.function(operation.function).to_owned(),
        bare(&history.value(operation.key)),
        bare(&input),
    ];
    let parts: Vec<_> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    shortened(&parts.join(" "), WORDS_MAX)
}

/// Describes a request within a sentence. A key that is not a name is labelled, so that it is not read as a value:
/// `write(key 1, 21)`.
pub(super) fn request(history: &History, operation: &Operation) -> String {
    let (key, input) = (history.value(operation.key), history.value(operation.input));
    if key.is_nil() || key.as_name().is_some() {
        return asked(history, operation);
    }

    let function = history.function(operation.function);
    let input = if input.is_nil() {
        String::new()
    } else {
        format!(", {}", plain(&input))
    };
    format!(
        "{function}({})",
        shortened(&format!("key {key}{input}"), WORDS_MAX)
    )
}

/// Describes the answer: `ok`, `nil`, `3`, `failed`.
pub(super) fn answered(history: &History, operation: &Operation) -> String {
    let output = history.value(operation.output);
    match operation.outcome {
        Outcome::Fail => "failed".to_owned(),
        Outcome::Info => "no answer".to_owned(),
        Outcome::Ok if output.is_nil() && effect_of(history, operation) == Effect::Update => {
            "ok".to_owned()
        }
        Outcome::Ok if history.value(operation.input).is_nil() => brief(&output, WORDS_MAX),
        Outcome::Ok
            if output.is_nil()
                || operation.output == operation.input && !is_transaction(history, operation) =>
        {
            "ok".to_owned()
        }
        Outcome::Ok => steps(&output)
            .unwrap_or_else(|| format!("ok: {}", shortened(&plain(&output), STEP_MAX))),
    }
}

/// Describes the request and the answer together.
pub fn whole(history: &History, operation: &Operation) -> String {
    let asked = asked(history, operation);
    match (operation.outcome, answered(history, operation)) {
        (Outcome::Ok, answer) if answer == "ok" => asked,
        (Outcome::Ok, answer) if steps(&history.value(operation.output)).is_some() => answer,
        (Outcome::Ok, answer) => format!("{asked} → {}", answer.trim_start_matches("ok: ")),
        (_, answer) => format!("{asked}: {answer}"),
    }
}

/// Returns whether the result of an operation repeats its request, with the values that were read filled in.
pub(super) fn is_transaction(history: &History, operation: &Operation) -> bool {
    let is_new =
        |result| operation.output != operation.input || result != asked(history, operation);
    steps(&history.value(operation.output)).is_some_and(is_new)
}

/// Describes the steps of a transaction. Returns `None` if the value is not one.
fn steps(transaction: &Value) -> Option<String> {
    steps_with(transaction, step)
}

fn steps_with(transaction: &Value, describe: fn(&Value) -> String) -> Option<String> {
    let Value::List(items) = transaction else {
        return None;
    };
    let is_step = |item: &Value| {
        let parts = item.as_items();
        parts.is_some_and(|parts| parts.len() == 3 && parts[0].as_name().is_some())
    };
    let is_one = !items.is_empty() && items.iter().all(is_step);
    let texts = || items.iter().map(describe).collect::<Vec<_>>();
    is_one.then(|| shortened(&texts().join(", "), WORDS_MAX))
}

/// Describes a step that has not run yet, so that a read has no result: `r x`.
fn requested_step(requested: &Value) -> String {
    match requested.as_items() {
        Some([function, key, Value::Nil]) if matches!(function.as_name(), Some("r" | "read")) => {
            shortened(&format!("{} {}", plain(function), plain(key)), STEP_MAX)
        }
        _ => step(requested),
    }
}

/// Describes a step of a transaction: `append x 5`, `r x → [… 4 5 6]`.
pub fn step(step: &Value) -> String {
    let Some([function, key, value]) = step.as_items() else {
        return shortened(&step.to_string(), STEP_MAX);
    };
    let (function, key) = (plain(function), plain(key));
    let text = match value {
        Value::List(elements) if elements.len() > ELEMENTS_MAX => {
            let last = elements[elements.len() - ELEMENTS_MAX..].iter();
            let last: Vec<_> = last.map(ToString::to_string).collect();
            format!("{function} {key} → [… {}]", last.join(" "))
        }
        // The message that was sent to a log comes after the offset that it got.
        Value::List(sent) if function == "send" && sent.len() == 2 => {
            format!("send {key} {} → offset {}", sent[1], sent[0])
        }
        _ if function == "r" || function == "read" => format!("{function} {key} → {value}"),
        _ => format!("{function} {key} {value}"),
    };
    shortened(&text, STEP_MAX)
}

/// Describes a value: a name without quotes or colon, a transfer as `5 from a to b`, and others as they are.
pub fn plain(value: &Value) -> String {
    let name = value.as_name().map(str::to_owned);
    name.or_else(|| transfer(value))
        .unwrap_or_else(|| value.to_string())
}

fn transfer(value: &Value) -> Option<String> {
    let Value::Map(fields) = value else {
        return None;
    };
    let field = |wanted: &str| {
        let field = fields
            .iter()
            .find(|(name, _)| name.as_name() == Some(wanted));
        field.map(|(_, value)| plain(value))
    };
    let [amount, from, to] = ["amount", "from", "to"].map(field);
    Some(format!("{} from {} to {}", amount?, from?, to?))
}

/// Does the same, but returns an empty text for nil.
fn bare(value: &Value) -> String {
    if value.is_nil() {
        return String::new();
    }
    plain(value)
}

/// Describes a value in at most this many characters. A long list is written with ranges, which show its gaps. If that
/// is not enough, it loses its beginning, because it grows at its end.
pub(super) fn brief(value: &Value, most: usize) -> String {
    let mut text = plain(value);
    if let Value::List(elements) = value
        && text.chars().count() > most
    {
        text = with_ranges(elements);
    }

    let excess = text.chars().count().saturating_sub(most);
    let end = text.match_indices(' ').find(|(at, _)| *at >= excess + 2);
    match (value, end) {
        (Value::List(_), Some((at, _))) if excess > 0 => format!("[…{}", &text[at..]),
        _ => shortened(&text, most),
    }
}

/// Writes `[1 2 3 4 6 7]` as `[1..4 6 7]`.
fn with_ranges(elements: &[Value]) -> String {
    let runs = elements.chunk_by(|one, next| {
        matches!((one, next), (Value::Int(one), Value::Int(next)) if next.checked_sub(*one) == Some(1))
    });
    let parts = runs.flat_map(|run| match run {
        [first, _, .., last] => vec![format!("{first}..{last}")],
        _ => run.iter().map(Value::to_string).collect(),
    });
    format!("[{}]", Vec::from_iter(parts).join(" "))
}

/// Cuts a text at this many characters.
pub fn shortened(text: &str, most: usize) -> String {
    if text.chars().count() <= most {
        return text.to_owned();
    }
    let kept: String = text.chars().take(most - 1).collect();
    kept + "…"
}

/// The most characters of an operation in a table.
const WHAT_MAX: usize = 44;

/// Describes an operation with the parts that its checker looks at: `write 1`, `read → 3`.
pub fn what(history: &History, entry: Option<&CheckerEntry>, operation: &Operation) -> String {
    let name = history.function(operation.function);
    let mut shapes = entry.iter().flat_map(|entry| entry.operations);
    let shape = shapes.find(|shape| shape.names.contains(&name));
    let (input, output) = (
        history.value(operation.input),
        history.value(operation.output),
    );
    let mut text = name.to_owned();

    // The output of a transaction is its input with the values that were read. Many other completions just repeat their
    // input.
    let returned = operation.outcome == Outcome::Ok && output != input;
    let has_output = returned && shape.is_some_and(|shape| !shape.output.is_empty());
    let completed = has_output && matches!((&input, &output), (Value::List(_), Value::List(_)));
    if shape.is_some_and(|shape| !shape.input.is_empty()) && !completed {
        text = format!("{text} {input}");
    }

    if has_output {
        text = format!("{text} → {output}");
    }
    shortened(&text, WHAT_MAX)
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{BuildOptions, EventRecord, Kind, Process};

    use super::*;

    #[test]
    fn steps_are_short() {
        let list = |count: i64| Value::list((1..=count).map(Value::Int));
        let read = |found| Value::list(["r".into(), Value::keyword("x"), found]);
        assert_eq!(step(&read(list(2))), "r x → [1 2]");
        assert_eq!(step(&read(list(20))), "r x → [… 15 16 17 18 19 20]");
        let long = step(&read(Value::text(&"a".repeat(90))));
        assert_eq!(long.chars().count(), STEP_MAX);
        let write = Value::list(["append".into(), 3.into(), 5.into()]);
        assert_eq!(step(&write), "append 3 5");
    }

    #[test]
    fn a_long_list_shows_its_gaps() {
        let list = |last| Value::list((1..=last).filter(|it| *it != 3).map(Value::Int));
        assert_eq!(brief(&list(7), WORDS_MAX), "[1 2 4 5 6 7]");
        assert_eq!(brief(&list(200), WORDS_MAX), "[1 2 4..200]");
    }

    /// Asserts how an operation with this argument and this end is described.
    #[track_caller]
    fn told(name: &str, key: &Value, input: Value, (kind, output): (Kind, Value), text: &str) {
        let event =
            |kind, value| EventRecord::new(Process::Client(1), kind, name, key.clone(), value);
        let events = [event(Kind::Invoke, input), event(kind, output)];
        let history = History::from_records(events, BuildOptions::default()).expect(text);
        let operation = history.operation(0).expect(text);
        assert_eq!(whole(&history, &operation), text);
    }

    #[test]
    fn operations_are_told_with_what_came_of_them() {
        let (x, six) = (Value::text("x"), Value::Int(6));
        let ended = |kind| (kind, six.clone());
        told("write", &x, six.clone(), ended(Kind::Ok), "write x 6");
        told(
            "write",
            &x,
            six.clone(),
            ended(Kind::Fail),
            "write x 6: failed",
        );
        told(
            "write",
            &x,
            six.clone(),
            ended(Kind::Info),
            "write x 6: no answer",
        );

        let ok = |value: Value| (Kind::Ok, value);
        told("read", &x, Value::Nil, ok(Value::Nil), "read x → nil");
        told("read", &Value::Nil, Value::Nil, ok(3.into()), "read → 3");
        told(
            "enqueue",
            &Value::Nil,
            1.into(),
            ok(7.into()),
            "enqueue 1 → 7",
        );
    }

    #[test]
    fn transfers_and_transactions_are_told_in_their_own_words() {
        let ok = |value: Value| (Kind::Ok, value);
        let fields = [
            ("amount", 5.into()),
            ("from", "a".into()),
            ("to", "b".into()),
        ];
        let moved = Value::map(fields.map(|(name, value)| (name.into(), value)));
        let text = "transfer 5 from a to b";
        told("transfer", &Value::Nil, moved.clone(), ok(moved), text);

        let transaction = |found: Value| {
            let read = Value::list(["r".into(), "x".into(), found]);
            Value::list([read, Value::list(["append".into(), "y".into(), 3.into()])])
        };
        let found = transaction(Value::list([1.into()]));
        let text = "r x → [1], append y 3";
        told("txn", &Value::Nil, transaction(Value::Nil), ok(found), text);
    }
}
