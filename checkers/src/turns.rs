//! Finds out whether a verdict depends on an option that the user has not set.
//!
//! By default, reads of nil, failed compare-and-sets, initial values and keys are interpreted as in the format's own
//! tools. If the verdict depends on one of these, the report has to say so.

use tribunal_histories::{BuildOptions, History, Order, PartitionBy, Process, ProcessReuse, Value};

use crate::entry::CheckerEntry;
use crate::first_reads::with_first_reads;
use crate::model::{FailedCas, NilRead};
use crate::plain::bank;
use crate::request::{CheckRequest, Stop};
use crate::verdict::{Answer, Counterexample, Judgement, Verdict};

/// An option of `tribunal check`, with a value that leads to another verdict.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct DecidingOption {
    /// The option, without its dashes.
    pub option: &'static str,
    /// Its value, quoted for a shell.
    pub value: String,
    /// The verdict with this value.
    pub answer: Answer,
}

/// A wrong initial value shows early. If a violation shows only after more events than this, no other initial value is
/// tried.
const EARLY_EVENTS: usize = 100_000;

/// The most states of a search for another answer. A hint must not take longer than the answer itself: 300 operations of
/// 50 clients on a register are decided at once, but not if the register may begin with a value that is also written.
const STATES_MAX: u64 = 5_000;

/// How many initial values are tried.
const INITIALS_MAX: usize = 6;

/// Finds an option that changes the verdict, if there is one. The history is judged again, without evidence, for each
/// interpretation that it depends on.
pub fn deciding_option(
    history: &History,
    request: &CheckRequest,
    verdict: &Verdict,
    stop: Stop<'_>,
) -> Option<DecidingOption> {
    let entry = CheckerEntry::named(&request.checker)?;
    let asking = Asking {
        entry,
        history,
        request,
        stop,
    };

    // Only a stricter interpretation can make a valid history invalid, and only a milder one the reverse. An invalid
    // answer may also come from values that are really pairs of a key and a value, or from an unknown initial value.
    match &verdict.judgement {
        Judgement::Valid { .. } => asking.meaning(Answer::Invalid),
        Judgement::Unknown { .. } => None,
        Judgement::Invalid { counterexample } => asking
            .meaning(Answer::Valid)
            .or_else(|| asking.partition())
            .or_else(|| asking.initial(counterexample)),
    }
}

struct Asking<'a> {
    entry: &'static CheckerEntry,
    history: &'a History,
    request: &'a CheckRequest,
    stop: Stop<'a>,
}

impl Asking<'_> {
    /// Returns whether a request leads to this answer, if that can be found out soon.
    fn leads_to(&self, answer: Answer, history: &History, request: &CheckRequest) -> bool {
        let mut request = request.clone();
        request.limits.states_max = request.limits.states_max.min(STATES_MAX);
        self.entry.answer(history, &request, self.stop) == Some(answer)
    }

    /// Finds an interpretation of results that leads to an answer: a stricter one for invalid, a milder one for valid.
    fn meaning(&self, answer: Answer) -> Option<DecidingOption> {
        let counts = self.entry.meanings(self.history, self.request);
        let semantics = self.request.semantics();
        let (nil_read, nil_named, failed_cas, cas_named) = match answer {
            Answer::Invalid => (
                NilRead::Absent,
                "absent",
                FailedCas::ObservedOther,
                "observed-other",
            ),
            _ => (
                NilRead::Unconstrained,
                "unconstrained",
                FailedCas::DidNotHappen,
                "did-not-happen",
            ),
        };
        let turn = |option, value: &str| DecidingOption {
            option,
            value: value.to_owned(),
            answer,
        };

        // This is a complete check, so it is done only if the option changes the meaning of some operation.
        let with_nil = CheckRequest {
            nil_read: Some(nil_read),
            ..self.request.clone()
        };
        if counts.nil_reads > 0
            && semantics.nil_read != nil_read
            && self.leads_to(answer, self.history, &with_nil)
        {
            return Some(turn("nil-read", nil_named));
        }
        let with_cas = CheckRequest {
            failed_cas,
            ..self.request.clone()
        };
        let turns = counts.failed_cas > 0
            && semantics.failed_cas != failed_cas
            && self.leads_to(answer, self.history, &with_cas);
        turns.then(|| turn("failed-cas", cas_named))
    }

    /// Tries to interpret all values as pairs of a key and a value, as `jepsen.independent` records them.
    fn partition(&self) -> Option<DecidingOption> {
        let by = PartitionBy::Tuple;
        let has_keys = { self.history.events().iter() }
            .any(|event| !event.key.is_nil() && event.process() != Process::Nemesis);
        let tuples = || self.history.partitioned_by(|event| by.apply(event)).ok();
        let history = (!has_keys).then(tuples).flatten()?;
        let turns = self.leads_to(Answer::Valid, &history, self.request);
        turns.then(|| DecidingOption {
            option: "partition-by",
            value: by.to_string(),
            answer: Answer::Valid,
        })
    }

    /// Tries an initial value that the request does not have.
    fn initial(&self, counterexample: &Counterexample) -> Option<DecidingOption> {
        let end = match counterexample {
            Counterexample::Core(core) => core.prefix,
            _ => self.history.len(),
        };
        if !self.entry.has_initial || self.request.initial.is_some() || end > EARLY_EVENTS {
            return None;
        }

        // A value that a client has written needs no other origin, and suggesting one would hide the bug.
        let written = self.written(counterexample);
        let mut initials = self.seen(counterexample);
        let is_all_written = !initials.is_empty() && initials.iter().all(|it| written.contains(it));
        // Transactions show what they read, and the initial value does not matter for a cycle.
        if !matches!(counterexample, Counterexample::Transactions { .. }) {
            initials.extend([Value::Int(0), Value::text(""), Value::Bool(true)]);
        }

        if initials.is_empty() {
            return None;
        }
        initials.retain(|it| !written.contains(it));

        // If the beginning of the history is wrong anyway, the rest need not be judged.
        let beginning = self.history.records().take(end);
        let options = BuildOptions {
            order: Order::File,
            process_reuse: ProcessReuse::Allow,
        };
        let beginning = History::from_records(beginning, options).ok()?;
        let mut tried: Vec<String> = Vec::new();
        for initial in initials {
            let json = serde_json::to_string(&initial).ok()?;
            if tried.len() == INITIALS_MAX || tried.contains(&json) {
                continue;
            }
            let request = CheckRequest {
                initial: serde_json::from_str(&json).ok(),
                ..self.request.clone()
            };
            if self.leads_to(Answer::Valid, &beginning, &request)
                && self.leads_to(Answer::Valid, self.history, &request)
            {
                return Some(DecidingOption {
                    option: "initial",
                    value: quoted(&json),
                    answer: Answer::Valid,
                });
            }
            tried.push(json);
        }

        if is_all_written {
            return None;
        }
        self.first_reads()
    }

    /// Lists the values that clients have tried to write to the object of a counterexample before its end.
    fn written(&self, counterexample: &Counterexample) -> Vec<Value> {
        let history = self.history;
        let (key, end) = match counterexample {
            Counterexample::Core(core) => (&core.key, core.prefix),
            Counterexample::Transactions {
                key, operations, ..
            } => {
                let ends = operations.iter().filter_map(|it| history.pair(*it));
                (key, ends.max().unwrap_or_default())
            }
            _ => return Vec::new(),
        };
        let is_write = |name: &str| ["write", "w", "put", "set"].contains(&name);
        let of_step = |step: &Value| match step.as_items()? {
            [name, to, value] if to == key && is_write(name.as_name()?) => Some(value.clone()),
            _ => None,
        };

        let mut written = Vec::new();
        for operation in history.operations().take_while(|it| it.invoked < end) {
            let input = history.value(operation.input);
            match (history.function(operation.function), input.as_items()) {
                ("txn", Some(steps)) => written.extend(steps.iter().filter_map(of_step)),
                _ if history.value(operation.key) != *key => {}
                ("cas", Some([_, new])) => written.push(new.clone()),
                (name, _) if is_write(name) => written.push(input),
                _ => {}
            }
        }
        written
    }

    /// Tries a separate initial value for each object.
    fn first_reads(&self) -> Option<DecidingOption> {
        let (history, _) = with_first_reads(self.history, self.request)?;
        let turns = self.leads_to(Answer::Valid, &history, self.request);
        turns.then(|| DecidingOption {
            option: "initial",
            value: "first-read".to_owned(),
            answer: Answer::Valid,
        })
    }

    /// Lists what the operations of a counterexample have found.
    fn seen(&self, counterexample: &Counterexample) -> Vec<Value> {
        let seen: Vec<Value> = match counterexample {
            Counterexample::Core(core) => {
                let operations = core.operations.iter();
                operations.filter_map(|at| self.found_by(*at)).collect()
            }
            Counterexample::OutOfBounds { read, value, .. } => {
                let total = bank::total(self.history, *read);
                total.into_iter().chain([Value::Int(*value)]).collect()
            }
            Counterexample::Elements { unexpected, .. } => vec![Value::list(unexpected.clone())],
            Counterexample::Transactions {
                key,
                operations,
                cycles,
                ..
            // If there are cycles, many reads contradict each other, and no single option helps.
            } if cycles.is_empty() => {
                let operations = operations.iter();
                operations.flat_map(|at| self.read_from(key, *at)).collect()
            }
            _ => Vec::new(),
        };
        seen.into_iter().filter(|value| !value.is_nil()).collect()
    }

    /// Lists the values of a register that a transaction has read.
    fn read_from(&self, key: &Value, position: usize) -> Vec<Value> {
        let Some(operation) = self.history.operation(position) else {
            return Vec::new();
        };
        let output = self.history.value(operation.output);
        let steps = output.as_items().unwrap_or_default().iter();
        let found = steps.filter_map(|step| match step.as_items()? {
            [function, of, found] if of == key && found.as_items().is_none() => {
                matches!(function.as_name()?, "r" | "read").then(|| found.clone())
            }
            _ => None,
        });
        found.collect()
    }

    /// Returns the value that an operation returned, or that it expected.
    fn found_by(&self, position: usize) -> Option<Value> {
        let operation = self.history.operation(position)?;
        let input = self.history.value(operation.input);
        match (self.history.function(operation.function), input.as_items()) {
            ("cas", Some([expected, _])) => Some(expected.clone()),
            _ => Some(self.history.value(operation.output)),
        }
    }
}

/// Quotes JSON for a shell.
fn quoted(json: &str) -> String {
    let is_plain = |one: char| one.is_ascii_alphanumeric() || "-.".contains(one);
    if json.chars().all(is_plain) {
        return json.to_owned();
    }
    format!("'{}'", json.replace('\'', r"'\''"))
}
