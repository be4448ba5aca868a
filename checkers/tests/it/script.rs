//! Parses histories from short texts. Semicolons or line breaks separate events, `PROCESS KIND FUNCTION [key=KEY]
//! [VALUE]`, and operations without overlap, `[PROCESS] FUNCTION [key=KEY] [INPUT] [-> OUTPUT]`. Instead of an output,
//! an operation may have `info` or `fail`. Keys and values are JSON.

use tribunal_checkers::{
    Answer, CheckError, CheckRequest, Counterexample, Judgement, Verdict, check_history,
};
use tribunal_histories::{BuildOptions, EventRecord, History, Kind, Process, Value, format};

/// Parses a history.
pub(crate) fn history(script: &str) -> History {
    let lines = script.split([';', '\n']).map(str::trim);
    let events = lines.filter(|line| !line.is_empty()).flat_map(events);
    History::from_records(events, BuildOptions::default()).unwrap()
}

fn first_word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}

fn events(line: &str) -> Vec<EventRecord> {
    let (number, rest) = first_word(line);
    let (process, rest) = number.parse().map_or((0, line), |process| (process, rest));
    let (word, call) = first_word(rest);
    let kind = Kind::from_name(word);
    let call = if kind.is_some() { call } else { rest };
    let (call, output) = call.split_once(" ->").unwrap_or((call, ""));
    let (function, input) = first_word(call);
    let (key, input) = match input.strip_prefix("key=") {
        Some(input) => first_word(input),
        None => ("", input),
    };
    let event = |kind, value| {
        EventRecord::new(
            Process::Client(process),
            kind,
            function,
            json(key),
            json(value),
        )
    };
    let completion = match (kind, output.trim()) {
        (Some(kind), _) => return vec![event(kind, input)],
        (None, "info") => event(Kind::Info, input),
        (None, "fail") => event(Kind::Fail, input),
        (None, output) => event(Kind::Ok, output),
    };
    vec![event(Kind::Invoke, input), completion]
}

/// Parses JSON. An empty text is nil.
pub(crate) fn json(text: &str) -> Value {
    match text {
        "" => Value::Nil,
        _ => serde_json::from_str(text).unwrap(),
    }
}

/// Judges a script. The question is the name of a checker, perhaps with an initial value: `register 5`.
pub(crate) fn judge(question: &str, script: impl AsRef<str>) -> Verdict {
    let (checker, initial) = first_word(question);
    let request = CheckRequest::new(checker).with_initial(json(initial));
    check_history(&history(script.as_ref()), &request, &|| false).unwrap()
}

/// Judges the text of a file in any format.
pub(crate) fn judge_file(checker: &str, text: &str) -> Result<Verdict, CheckError> {
    let loaded = format::read_history(text.as_bytes(), None, BuildOptions::default()).unwrap();
    check_history(
        &loaded.history,
        &CheckRequest::new(checker).of_format(loaded.origin),
        &|| false,
    )
}

/// Returns the explanation of the verdict.
pub(crate) fn sentences(question: &str, script: impl AsRef<str>) -> String {
    judge(question, script).sentences.join("\n")
}

/// Returns the counterexample of an invalid history.
pub(crate) fn counterexample(question: &str, script: impl AsRef<str>) -> Counterexample {
    match judge(question, script).judgement {
        Judgement::Invalid { counterexample } => counterexample,
        other => panic!("{question}: {other:?}"),
    }
}

/// Asserts the answer of a checker on a script.
#[track_caller]
pub(crate) fn expect(answer: Answer, question: &str, script: impl AsRef<str>) {
    let verdict = judge(question, script);
    let found = (verdict.answer(), &verdict.sentences);
    assert_eq!(found.0, answer, "{question}: {:?}", found.1);
}
