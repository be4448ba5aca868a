//! The output of `tribunal check` for programs: a line of JSON for each file, and one for all of them together.

use std::path::Path;

use serde::Serialize;
use serde_json::json;
use tribunal_checkers::{Judgement, Verdict};
use tribunal_engine::judge::culprits::culprits;
use tribunal_histories::{Statistics, Value};
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::sentences::outcome_name;

use super::checked::{CheckStopped, Checked};
use super::meanings::ChosenMeaning;
use super::options::{EQUAL_TIMES, FAILED_CAS, NIL_READS, Options, PROCESS_REUSES, name_of};
use super::outcome::Outcome;
use super::texts::TextForNumber;

/// The version of these lines. It increases when a field changes its meaning or is removed.
const VERSION: u32 = 1;

#[derive(Serialize)]
#[serde(tag = "tribunal", rename_all = "kebab-case")]
enum JsonLine<'a> {
    Check(Box<JudgedFile<'a>>),
    /// A history that was followed. It is not available as a whole.
    Follow {
        version: u32,
        file: String,
        answer: &'static str,
        events: u64,
        /// How many events came after events with later times.
        late: u64,
        verdict: Option<&'a Verdict>,
        violation: Option<Violated<'a>>,
    },
    Error {
        version: u32,
        file: String,
        error: &'a str,
        exit: u8,
    },
    Summary {
        version: u32,
        files: usize,
        valid: usize,
        invalid: usize,
        unknown: usize,
        not_judged: usize,
        exit: u8,
    },
}

#[derive(Serialize)]
struct JudgedFile<'a> {
    version: u32,
    file: String,
    answer: &'static str,
    format: &'static str,
    initial: Value,
    nil_read: &'static str,
    failed_cas: &'static str,
    equal_times: &'static str,
    process_reuse: &'static str,
    /// The choices of meaning that mattered, each with the number of places.
    meanings: &'a [ChosenMeaning],
    states_max: u64,
    memory_bytes_max: usize,
    history: Statistics,
    /// The roles of the fields, as entries of `--column`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    columns: Vec<String>,
    /// The events' fields that were not used.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unread_fields: Vec<String>,
    /// The line that was cut off, if there is one.
    torn_line: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    text_for_number: Option<&'a TextForNumber>,
    /// A flag with its value that would change the verdict.
    #[serde(skip_serializing_if = "Option::is_none")]
    deciding_option: Option<serde_json::Value>,
    stopped_by: Option<CheckStopped>,
    verdict: &'a Verdict,
    /// The operations of the counterexample. Positions in the verdict refer to their `invoked`.
    operations: Vec<ShownOperation>,
}

/// The operation after whose return no order was possible.
#[derive(Serialize)]
struct Violated<'a> {
    key: &'a Value,
    process: String,
    function: &'a str,
    input: &'a Value,
    output: &'a Value,
    line: u64,
    events: u64,
}

/// An operation of a counterexample. Positions of events begin with 0, and lines with 1.
#[derive(Serialize)]
struct ShownOperation {
    process: String,
    function: String,
    key: Value,
    input: Value,
    output: Value,
    outcome: &'static str,
    invoked: usize,
    returned: Option<usize>,
    invoked_line: Option<u32>,
    returned_line: Option<u32>,
    invoked_time_ns: Option<u64>,
    returned_time_ns: Option<u64>,
}

pub fn file(path: &Path, outcome: &Result<Outcome, Failure>, options: &Options) -> String {
    let file = path.display().to_string();
    written(&match outcome {
        Ok(Outcome::Judged(checked)) => JsonLine::Check(Box::new(judged(file, checked, options))),
        Ok(outcome @ Outcome::Followed(followed)) => JsonLine::Follow {
            version: VERSION,
            file,
            answer: outcome.answer().name(),
            events: followed.events,
            late: followed.late,
            verdict: followed.ended.as_ref().ok(),
            violation: followed.ended.as_ref().err().map(|violation| Violated {
                key: &violation.key,
                process: violation.process.to_string(),
                function: &violation.function,
                input: &violation.input,
                output: &violation.output,
                line: violation.line,
                events: violation.events,
            }),
        },
        Err(failure) => JsonLine::Error {
            version: VERSION,
            file,
            error: &failure.message,
            exit: failure.exit.code(),
        },
    })
}

pub fn summary(ended: &[(&Path, Exit)], worst: Exit) -> String {
    let count = |wanted| ended.iter().filter(|(_, exit)| *exit == wanted).count();
    let [valid, invalid, unknown] = [Exit::Valid, Exit::Invalid, Exit::Unknown].map(count);
    written(&JsonLine::Summary {
        version: VERSION,
        files: ended.len(),
        valid,
        invalid,
        unknown,
        not_judged: ended.len() - valid - invalid - unknown,
        exit: worst.code(),
    })
}

fn written(line: &JsonLine<'_>) -> String {
    serde_json::to_string(line).expect("numbers and texts can be written")
}

fn judged<'a>(file: String, checked: &'a Checked, options: &Options) -> JudgedFile<'a> {
    let Checked {
        loaded,
        request,
        verdict,
        ..
    } = checked;

    let semantics = request.semantics();
    let positions = match &verdict.judgement {
        Judgement::Invalid { counterexample } => culprits(&loaded.history, counterexample),
        Judgement::Valid { .. } | Judgement::Unknown { .. } => Vec::new(),
    };

    let shown = |position: &usize| shown(checked, *position);
    JudgedFile {
        version: VERSION,
        file,
        answer: verdict.answer().name(),
        format: loaded.format.name(),
        initial: request.initial(),
        nil_read: name_of(&NIL_READS, &semantics.nil_read),
        failed_cas: name_of(&FAILED_CAS, &semantics.failed_cas),
        equal_times: name_of(&EQUAL_TIMES, &options.equal_times),
        process_reuse: name_of(&PROCESS_REUSES, &options.process_reuse),
        meanings: &checked.meanings,
        states_max: request.limits.states_max,
        memory_bytes_max: request.limits.memory_bytes_max,
        history: loaded.history.statistics(),
        text_for_number: checked.text_for_number.as_ref(),
        columns: checked.mapping.0.iter().map(ToString::to_string).collect(),
unread_fields: checked.unread_fields(options),
        torn_line: loaded.truncated.map(|truncation| truncation.line),
        deciding_option: checked.deciding_option.as_ref().map(|deciding| json!({ "option": deciding.option, "value": deciding.value, "answer": deciding.answer.name() })),
        stopped_by: checked.stopped,
        verdict,
        operations: positions.iter().filter_map(shown).collect(),
    }
}

fn shown(checked: &Checked, position: usize) -> Option<ShownOperation> {
    let history = &checked.loaded.history;
    let operation = history.operation(position)?;
    let line = |at: usize| checked.loaded.lines.get(at).copied();
    let time = |at: usize| history.events()[at].time_ns();

    Some(ShownOperation {
        process: operation.process.to_string(),
        function: history.function(operation.function).to_owned(),
        key: history.value(operation.key),
        input: history.value(operation.input),
        output: history.value(operation.output),
        outcome: outcome_name(operation.outcome),
        invoked: operation.invoked,
        returned: operation.returned,
        invoked_line: line(operation.invoked),
        returned_line: operation.returned.and_then(line),
        invoked_time_ns: time(operation.invoked),
        returned_time_ns: operation.returned.and_then(time),
    })
}
