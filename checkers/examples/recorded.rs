//! Checks the history of a register through the library, for `ci/bench/speed.py`.
//!
//! `recorded file FILE` checks the history as it was read. `recorded recorder FILE` first passes it through a
//! [`Recorder`], and `recorded spec FILE` through the recorder of a [`Spec`]. The exit codes are those of `tribunal
//! check`.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use tribunal_checkers::{Answer, CheckRequest, Spec, Verdict, check_history, spec};
use tribunal_histories::format::load;
use tribunal_histories::{BuildOptions, EventRecord, History, Kind, Recorder, Value};

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Register(Option<i64>);

impl Spec for Register {
    /// The value to write, or nothing for a read.
    type Op = Option<i64>;
    type Ret = Option<i64>;

    fn apply(&mut self, written: &Option<i64>) -> Option<i64> {
        self.0 = written.or(self.0);
        self.0
    }
}

/// Repeats the events of a history, with a client for each process.
fn replay<Client, InFlight>(
    history: &History,
    client: impl Fn() -> Client,
    begin: impl Fn(&Client, &EventRecord) -> InFlight,
    end: impl Fn(InFlight, Value),
) {
    let (mut clients, mut in_flight) = (BTreeMap::new(), BTreeMap::new());
    for event in history.records() {
        if event.kind == Kind::Invoke {
            let client = clients.entry(event.process).or_insert_with(&client);
            in_flight.insert(event.process, begin(client, &event));
        } else if let Some(operation) = in_flight.remove(&event.process) {
            end(operation, event.value);
        }
    }
}

fn check(history: &History) -> Verdict {
    let verdict = check_history(history, &CheckRequest::new("register"), &|| false);
    verdict.expect("the history is that of a register")
}

fn through_recorder(history: &History) -> Verdict {
    let recorder = Recorder::new();
    replay(
        history,
        || recorder.clone(),
        |client, event| client.invoke(&event.function, Value::Nil, event.value.clone()),
        |operation, result| operation.ok(result),
    );
    check(&recorder.history())
}

fn through_spec(history: &History) -> Verdict {
    let recorder = spec::Recorder::<Register>::new();
    replay(
        history,
        || recorder.client(),
        |client, event| client.begin(event.value.as_int()),
        |operation, result| operation.returned(result.as_int()),
    );
    recorder.check(&|| false)
}

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let (judge, file): (fn(&History) -> Verdict, _) = match &arguments[..] {
        [way, file] if way == "file" => (check, file),
        [way, file] if way == "recorder" => (through_recorder, file),
        [way, file] if way == "spec" => (through_spec, file),
        _ => panic!("usage: recorded file|recorder|spec FILE"),
    };

    let loaded = load(Path::new(file), None, BuildOptions::default()).expect("a history");
    ExitCode::from(match judge(&loaded.history).answer() {
        Answer::Valid => 0,
        Answer::Invalid => 1,
        Answer::Unknown => 2,
    })
}
