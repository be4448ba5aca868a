//! Decides whose fault it is if the built-in client gets a result of the wrong shape, such as `OK` for a read.
//!
//! If an earlier read has returned 3, the subject file's request and `result` are right, and the server is wrong. An
//! earlier null, 0 or empty list proves nothing: a wrong request finds no data either.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tribunal_checkers::Verdict;
use tribunal_engine::plan::declarations::defaults::usual_name;
use tribunal_engine::plan::declarations::{Declarations, Operation, is_read_step};
use tribunal_engine::plan::generator::Call;
use tribunal_histories::{EventRecord, Kind, NodeId, Value};

use crate::config::database::url::Protocol;
use crate::config::settings::Settings;
use crate::config::settings::advice::Change;
use crate::ending::invalid;
use crate::output::shown;
use crate::server::codec;

/// The property that each result has the shape that its operation requires.
pub(crate) const RESULTS: &str = "results";

/// A result of a database's client that no correct server causes. It may be a part of a transaction.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Defect {
    /// The values of all rows for one key.
    DuplicateRows(Vec<Json>),
    /// The size of an object that is empty, or only begins like one that was written.
    DamagedObject(String),
}

impl Defect {
    pub(super) fn find(result: &Json) -> Option<Self> {
        match result {
            Json::Array(items) => items.iter().find_map(Self::find),
            Json::Object(fields) => Self::deserialize(result)
                .ok()
                .or_else(|| fields.values().find_map(Self::find)),
            _ => None,
        }
    }
}

/// A line of the built-in client that does not fit its operation.
pub(crate) struct WrongResult<'a> {
    pub(crate) workload: Declarations,
    pub(crate) call: &'a Call,
    /// The node beside the client.
    pub(crate) node: NodeId,
    pub(crate) line: &'a str,
    /// The shape that was expected.
    pub(crate) why: &'a str,
}

impl WrongResult<'_> {
    /// Returns the violation, if the earlier events of the run show that the subject file is right.
    pub(crate) fn violation(&self, earlier: &[EventRecord]) -> Option<Verdict> {
        // The history has Kafka's results in another form.
        if self.workload.has_logs() {
            return None;
        }
        let defect = Defect::find(&self.parsed()["value"]);
        if let Some(Defect::DamagedObject(size)) = defect {
            let sentence = format!("a read returned a damaged object {size}");
            return Some(invalid(RESULTS, vec![self.node], vec![sentence]));
        }

        let function = usual_name(self.call.function);
        let example = earlier.iter().rfind(|event| {
            event.kind == Kind::Ok
                && usual_name(&event.function) == function
                && shows_data(self.workload.of(function), &event.value)
        })?;

        if let Some(Defect::DuplicateRows(values)) = defect {
            let sentences = vec![
                "duplicate rows: a read returned several rows for one primary key".to_owned(),
                format!(
                    "Their values were {}.",
                    shown(&Json::from(values).to_string())
                ),
            ];
            return Some(invalid(RESULTS, vec![self.node], sentences));
        }

        let mut sentences = self.describe();
        sentences.push(format!(
            "An earlier `{function}` returned {}, so the request and its `result` fit the server.",
            shown(&example.value.to_string())
        ));
        Some(invalid(RESULTS, vec![self.node], sentences))
    }

    /// Explains the result if the subject file may be wrong.
    pub(crate) fn doubt(&self, settings: &Settings, database: Option<Protocol>) -> Vec<String> {
        let function = usual_name(self.call.function);
        let mut sentences = self.describe();
        let advice = match database {
            None => &format!("`request`, `result` and `absent` in [operation.{function}]"),
            Some(Protocol::S3) => "that the URL names an S3 bucket",
            Some(_) => "the statements in [sql]",
        };
        sentences.push(format!(
            "No `{function}` has returned data yet; check {advice}."
        ));
        sentences.extend(self.suggestion(settings).filter(|_| database.is_none()));
        sentences
    }

    /// Suggests a key of the subject file that fits the result.
    fn suggestion(&self, settings: &Settings) -> Option<String> {
        let (operation, entry) = (
            usual_name(self.call.function),
            self.parsed()["value"].take(),
        );
        let select = |path| settings.advise(Change::Result { operation, path });
        if entry.is_object() {
            return Some(format!("To select a field, {}.", select("reply.FIELD")));
        }

        Some(
            if entry.as_str()?.contains(|it: char| it.is_ascii_digit()) {
                let example = select("reply ~ VALUE (.*)");
                format!("A pattern selects a part of a text: for example, {example}.")
            } else {
                let entry = shown(entry.as_str()?).into();
                let advice = settings.advise(Change::Absent { operation, entry });
                format!("If that means that there is no value, {advice}.")
            },
        )
    }

    fn parsed(&self) -> Json {
        serde_json::from_str(self.line).unwrap_or_default()
    }

    fn describe(&self) -> Vec<String> {
        let line = self.parsed();
        let function = usual_name(self.call.function);
        let result = shown(&line["value"].to_string());
        let request = shown(&codec::request(self.workload, self.call));
        let exchange = match line["error"].as_str() {
            Some(exchange) => format!("The request {exchange}."),
            None => format!("The operation was {request}."),
        };
        vec![
            format!("{} answered `{function}` with {result}", self.node),
            format!("That has the wrong shape: {}.", self.why),
            exchange,
        ]
    }
}

/// Returns whether a result has something that the server had stored.
pub(crate) fn shows_data(operation: Operation, result: &Value) -> bool {
    let Some(steps) = operation.steps(result) else {
        return is_data(result);
    };

    let mut reads = steps.iter().filter(|step| is_read_step(step));
    reads.any(|step| matches!(step.as_items(), Some([_, _, found]) if is_data(found)))
}

fn is_data(result: &Value) -> bool {
    match (result, result.as_items()) {
        (_, Some(items)) => !items.is_empty(),
        (Value::Map(entries), _) => !entries.is_empty(),
        _ => !result.is_nil() && result.as_int() != Some(0),
    }
}
