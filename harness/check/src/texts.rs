//! Texts that stand for numbers. For a checker, `"20"` is not 20, and that may be the only thing that is wrong with a
//! history.

use std::convert::Infallible;

use serde::Serialize;
use tribunal_checkers::{Answer, CheckRequest, check_history};
use tribunal_histories::{Kind, Loaded, Value};

/// A text that makes a history invalid. If such texts are replaced by numbers, the history is valid.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct TextForNumber {
    /// The first such text.
    value: Value,
    line: u32,
}

impl TextForNumber {
    /// Returns the text that makes an invalid history invalid, if that is the reason.
    pub(super) fn in_invalid(
        loaded: &Loaded,
        request: &CheckRequest,
        stop: &dyn Fn() -> bool,
    ) -> Option<Self> {
        let history = &loaded.history;
        let is_number = |text: &str| Value::number(text).is_some();
        if !history.values().has_text(&is_number) {
            return None;
        }

        let at = history.events().iter().position(|event| {
            let value = history.value(event.value);
            event.kind != Kind::Info && with_numbers(&value) != value
        })?;

        // The history is judged again with numbers instead of such texts. The texts are the reason only if it is valid
        // then.
        let numbers = history.partitioned_by(|event| {
            event.value = with_numbers(&event.value);
            event.key = with_numbers(&event.key);
            Ok::<_, Infallible>(())
        });
        let verdict = check_history(&numbers.ok()?, request, stop).ok()?;
        (verdict.answer() == Answer::Valid).then(|| Self {
            value: history.value(history.events()[at].value),
            line: loaded.lines.get(at).copied().unwrap_or_default(),
        })
    }

    pub(super) fn sentence(&self) -> String {
        let Self { value, line } = self;
        format!(
            "{value} in line {line} is a string, not a number; the history is valid if such strings are read as numbers"
        )
    }
}

/// Returns a value in which texts that stand for numbers are replaced by these.
fn with_numbers(value: &Value) -> Value {
    let within = |items: &[Value]| items.iter().map(with_numbers).collect::<Vec<_>>();
    match value {
        Value::Text(text) => Value::number(text).unwrap_or_else(|| value.clone()),
        Value::List(items) => Value::list(within(items)),
        Value::Set(items) => Value::set(within(items)),
        _ => value.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_take_the_place_of_texts_only() {
        let json = |text: &str| -> Value { serde_json::from_str(text).unwrap() };
        let numbers = |text: &str| with_numbers(&json(text));
        assert_eq!(numbers("\"20\""), json("20"));
        assert_eq!(numbers("[1,[\"2.0\",\"x\"]]"), json("[1,[2,\"x\"]]"));
        for other in ["20", "\"x\"", "[1,\"\"]", "null"] {
            assert_eq!(numbers(other), json(other));
        }
    }
}
