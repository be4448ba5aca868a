//! User-defined models: a program provides the transition function, and our linearizability checker does the search.
//!
//! A program of `[model.lamp]` reads a state and an operation on a line, and writes the state after it. Null says that
//! the operation is not possible in this state with its result:
//!
//! ```text
//! {"state":null,"f":"switch","value":"on","result":true}    →  {"state":"on"}
//! {"state":"on","f":"switch","value":"on","result":true}    →  null
//! {"state":"on","f":"switch","value":"off"}                 →  {"state":"off"}
//! ```
//!
//! The last operation was never answered, so it has no result. The first state is null. A question is asked once.

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_checkers::model::{Misfit, Model, Recorded, Semantics, Shape};
use tribunal_checkers::{CheckRequest, Limits, Verdict, check_with};
use tribunal_histories::{History, Value};

use crate::ending::attributed_to;
use crate::output::shown;
use crate::platform::process::program::{Program, ProgramStart};
use crate::server::failure::with_log;

/// The name that the checker has for any such model. Earlier releases wrote it to regression files.
pub(crate) const UNNAMED: &str = "program";

/// An operation as the program is asked about it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
struct AskedOperation {
    f: String,
    #[serde(skip_serializing_if = "Value::is_nil")]
    value: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<Value>,
}

#[derive(Serialize)]
struct Question<'a> {
    state: &'a Value,
    #[serde(flatten)]
    operation: &'a AskedOperation,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NextState {
    state: Value,
}

/// A model whose steps a program takes. Clones ask the same program.
#[derive(Clone)]
struct ProgramModel(Arc<Mutex<Oracle>>);

/// The program, and what it has answered.
struct Oracle {
    program: Program,
    answers: Receiver<Option<String>>,
    timeout: Duration,
    known: BTreeMap<(Value, AskedOperation), Option<Value>>,
    /// Why it is not asked any more.
    failure: Option<String>,
}

impl Oracle {
    fn start(start: &ProgramStart, timeout: Duration) -> Result<Self, String> {
        let (sender, answers) = channel();
        // The receiver is gone once the history is judged.
        let program = start.spawn(Some(Box::new(move |line| drop(sender.send(line)))))?;
        Ok(Self {
            program,
            answers,
            timeout,
            known: BTreeMap::new(),
            failure: None,
        })
    }

    /// Returns the state after an operation, if it is possible.
    fn step(&mut self, state: &Value, operation: &AskedOperation) -> Option<Value> {
        let question = (state.clone(), operation.clone());
        if let Some(known) = self.known.get(&question) {
            return known.clone();
        }
        if self.failure.is_some() {
            return None;
        }
        match self.ask(state, operation) {
            Ok(after) => self.known.entry(question).or_insert(after).clone(),
            Err(why) => {
                self.failure = Some(why);
                None
            }
        }
    }

    fn ask(&mut self, state: &Value, operation: &AskedOperation) -> Result<Option<Value>, String> {
        let question = serde_json::to_string(&Question { state, operation });
        let question = question.map_err(|error| error.to_string())?;
        if let Some(stdin) = &mut self.program.child.stdin {
            // If the program has exited, the read below reports it.
            let _ = stdin.write_all(format!("{question}\n").as_bytes());
        }

        let asked = || format!("in response to {}", shown(&question));
        match self.answers.recv_timeout(self.timeout) {
            Ok(Some(line)) => {
                let after: Option<NextState> = serde_json::from_str(&line).map_err(|error| {
                    let wrote = shown(&line);
                    format!(
                        "wrote {wrote} {}; expected {{\"state\": …}} or null ({error})",
                        asked()
                    )
                })?;
                Ok(after.map(|after| after.state))
            }
            Ok(None) => Err(format!("exited {}", asked())),
            Err(_) => {
                let ms = self.timeout.as_millis();
                Err(format!(
                    "wrote nothing for {ms} ms {}; flush its output, or raise its timeout_ms",
                    asked()
                ))
            }
        }
    }
}

impl ProgramModel {
    fn oracle(&self) -> MutexGuard<'_, Oracle> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Model for ProgramModel {
    const NAME: &'static str = UNNAMED;
    const ABOUT: &'static str = "A model that a subject file defines.";
    const OPERATIONS: &'static [Shape] = &[];

    type State = Value;
    type Op = AskedOperation;

    fn new(_initial: &Value, _semantics: Semantics) -> Result<Self, &'static str> {
        Err("this model needs its program")
    }

    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<AskedOperation>, Misfit> {
        Ok(Some(AskedOperation {
            f: recorded.function.to_owned(),
            value: recorded.input.clone(),
            result: recorded.output.clone(),
        }))
    }

    fn initial(&self) -> Value {
        Value::Nil
    }

    fn step(&self, state: &Value, operation: &AskedOperation) -> Option<Value> {
        self.oracle().step(state, operation)
    }

    fn observes_only(&self, _operation: &AskedOperation) -> bool {
        false
    }
}

/// Checks that a history is linearizable with respect to a model program. `timeout` applies to each query.
pub(crate) fn check(
    name: &str,
    start: &ProgramStart,
    timeout: Duration,
    history: &History,
    limits: Limits,
    stop: &dyn Fn() -> bool,
) -> Verdict {
    let undecided = |why: String| {
        let sentences = with_log(vec![format!("model `{name}` {why}")], &start.log);
        Verdict::unknown(name, sentences.join("\n"), vec!["the history".to_owned()])
    };
    let model = match Oracle::start(start, timeout) {
        Ok(oracle) => ProgramModel(Arc::new(Mutex::new(oracle))),
        Err(why) => return undecided(format!("did not start: {why}")),
    };

    let is_over = || stop() || model.oracle().failure.is_some();
    let request = CheckRequest {
        limits,
        ..CheckRequest::new(name)
    };
    let verdict = check_with(model.clone(), history, &request, &is_over);
    if let Some(why) = model.oracle().failure.take() {
        return undecided(why);
    }
    match verdict {
        Ok(verdict) => attributed_to(name, verdict),
        Err(error) => undecided(format!("does not match the history: {error}")),
    }
}
