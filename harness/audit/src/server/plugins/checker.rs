//! Checkers that the user provides: programs that read the clients' history and say what is wrong with it.
//!
//! A program of `[checker.sessions]` gets the history on its standard input, as it is in `history.jsonl`. It writes one
//! verdict, and exits:
//!
//! ```text
//! {"valid": false, "why": "client 2 read 5 and then 3", "lines": [7, 12]}
//! ```
//! The run gets the worst verdict of its model and all checkers. A program that fails or writes anything else makes
//! the verdict unknown.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tribunal_checkers::verdict::{Counterexample, Judgement};
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::judge::holds;
use tribunal_histories::{Format, History, Process, Value};
use tribunal_report::explain::whole;

use crate::output::shown;
use crate::platform::process::program::ProgramStart;
use crate::server::failure::with_log;

/// How long a program may still run after it has closed its standard output.
const END_WITHIN: Duration = Duration::from_secs(2);

/// The number of lines before the first event of a history.
const HEADER_LINES: usize = 1;

/// The most lines that are shown of those that an answer names.
const LINES_MAX: usize = 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CheckerReply {
    /// As in Jepsen: true, false, or `"unknown"`.
    valid: Value,
    #[serde(default)]
    why: String,
    /// The lines of the history that show the error, from 1.
    #[serde(default)]
    lines: Vec<usize>,
}

/// The time for which a run has repeated its final operations for a checker that must hold eventually.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Wait {
    /// When the faults ended.
    pub(crate) since_us: u64,
    /// When the last round ended.
    pub(crate) until_us: u64,
    /// The number of threads. A client that replaces another has a number that is greater by this.
    pub(crate) threads: usize,
    /// True if the checker had to hold in the last round.
    pub(crate) is_overdue: bool,
    /// True if each operation of that round succeeded for some client. Otherwise, a checker may hold for lack of data.
    pub(crate) is_answered: bool,
    /// True if the workload has no final operations.
    #[serde(default)]
    pub(crate) lacks_reads: bool,
    /// When the probes began and ended. They are not repetitions, even if some are equal.
    #[serde(default)]
    pub(crate) probing_us: (u64, u64),
    /// The time at which the checker first held.
    #[serde(default)]
    pub(crate) held_us: Option<u64>,
}

impl Wait {
    /// Returns the events that the checker does not get: later rounds, and final operations that the same client has
    /// repeated.
    fn hidden(&self, history: &History) -> BTreeSet<usize> {
        let operations: Vec<_> = history.operations().collect();
        let (mut latest, mut hidden) = (Vec::new(), BTreeSet::new());
        for it in operations.iter().rev() {
            let began_us = history.events()[it.invoked].time_ns().unwrap_or_default() / 1_000;
            if (self.probing_us.0..self.probing_us.1).contains(&began_us) {
                continue;
            }
            let thread = match it.process {
                Process::Client(client) if began_us >= self.since_us => {
                    client as usize % self.threads
                }
                _ => continue,
            };

            let call = (thread, it.function, it.key, it.input);
            if began_us > self.until_us || latest.contains(&call) {
                hidden.insert(it.invoked);
                hidden.extend(history.pair(it.invoked));
            } else {
                latest.push(call);
            }
        }
        hidden
    }
}

/// A history, and the text that a checker gets.
struct WrittenHistory<'a> {
    history: &'a History,
    /// The positions of the events in the text.
    events: Vec<usize>,
    text: Arc<str>,
}

impl<'a> WrittenHistory<'a> {
    fn new(history: &'a History, hidden: &BTreeSet<usize>) -> io::Result<Self> {
        let events: Vec<_> = (0..history.len())
            .filter(|it| !hidden.contains(it))
            .collect();

        let mut text = Vec::new();
        let mut writer = Format::Jsonl.writer(&mut text).map_err(io::Error::other)?;
        for event in &events {
            writer.write(&history.record(*event))?;
        }
        writer.finish()?;

        let text = String::from_utf8(text).map_err(io::Error::other)?.into();
        Ok(Self {
            history,
            events,
            text,
        })
    }
}

/// Runs a checker program on a history, and returns its verdict.
pub(crate) fn check(
    name: &str,
    start: &ProgramStart,
    timeout: Duration,
    history: &History,
) -> Verdict {
    check_without(name, start, timeout, history, &BTreeSet::new())
}

/// Runs a checker that must hold eventually. It is violated only if the run has waited for as long as it allows.
pub(crate) fn check_eventually(
    name: &str,
    start: &ProgramStart,
    timeout: Duration,
    history: &History,
    wait: Option<&Wait>,
) -> Verdict {
    let unknown = |why: &str| undecided(name, format!("checker `{name}` {why}"));
    let Some(wait) = wait else {
        return unknown("must hold eventually, but the run ended early");
    };

    let mut verdict = check_without(name, start, timeout, history, &wait.hidden(history));
    if verdict.answer() == Answer::Valid && !wait.is_answered {
        return unknown("cannot decide, because a final operation failed for all clients");
    }
    if verdict.answer() == Answer::Valid && wait.lacks_reads {
        return unknown(
            "must hold eventually, but nothing is read after the faults; mark a read of the workload as `final`",
        );
    }
    if verdict.answer() == Answer::Invalid {
        if !wait.is_overdue {
            return unknown("did not hold at the end, but its time was not up");
        }

        let waited_s = (wait.until_us - wait.since_us) as f64 / 1e6;
        verdict.sentences.push(format!(
            "The checker failed {waited_s:.1} s after all faults had ended."
        ));
        verdict.sentences.extend(wait.held_us.map(|held_us| {
            let held_s = (held_us - wait.since_us) as f64 / 1e6;
            format!("It had held after {held_s:.1} s. If its results may expire, set `stable_ms` to the time for which they must stay.")
        }));
    }
    verdict
}

fn check_without(
    name: &str,
    start: &ProgramStart,
    timeout: Duration,
    history: &History,
    hidden: &BTreeSet<usize>,
) -> Verdict {
    let history = WrittenHistory::new(history, hidden).expect("writing to memory cannot fail");
    ask(start, &history.text, timeout)
        .and_then(|reply| verdict(name, &reply, &history))
        .unwrap_or_else(|why| {
            let sentences = with_log(vec![format!("checker `{name}` {why}")], &start.log);
            undecided(name, sentences.join("\n"))
        })
}

/// Runs a program with a history, or nothing, as its input. Returns everything that it wrote.
///
/// # Errors
///
/// If it has decided nothing. The error says what it did instead.
pub(crate) fn ask(
    start: &ProgramStart,
    history: &Arc<str>,
    timeout: Duration,
) -> Result<String, String> {
    let (sender, receiver) = channel();
    // The receiver is gone after a timeout.
    let mut program = start
        .spawn(Some(Box::new(move |line| drop(sender.send(line)))))
        .map_err(|why| format!("did not start: {why}"))?;
    if let Some(mut stdin) = program.child.stdin.take() {
        let history = Arc::clone(history);
        // A checker may end before it has read everything, because it has seen enough.
        std::thread::spawn(move || drop(stdin.write_all(history.as_bytes())));
    }

    let deadline = Instant::now() + timeout;
    let mut answer = String::new();
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        match receiver.recv_timeout(left) {
            Ok(Some(line)) => answer += &line,
            Ok(None) => break,
            Err(_) => {
                let timeout_ms = timeout.as_millis();
                return Err(format!(
                    "did not finish within {timeout_ms} ms; raise its timeout_ms"
                ));
            }
        }
    }
    match program.ended_within(END_WITHIN) {
        Some(status) if !status.success() => Err(format!("failed ({status})")),
        _ => Ok(answer),
    }
}

/// Returns the verdict that an answer stands for.
///
/// # Errors
///
/// If it is not a valid answer.
fn verdict(name: &str, answer: &str, history: &WrittenHistory<'_>) -> Result<Verdict, String> {
    let reply: CheckerReply = serde_json::from_str(answer).map_err(|error| {
        let wrote = match answer.trim() {
            "" => "nothing".to_owned(),
            answer => shown(answer),
        };
        format!("wrote {wrote}; expected one JSON object such as {{\"valid\": true}} ({error})")
    })?;

    // A valid answer needs no reason.
    if let Value::Bool(true) = reply.valid {
        let operations = history.history.operations().count() as u64;
        return Ok(holds(name, &format!("{name} holds"), operations));
    }
    let why = match &*reply.why {
        "" => format!("checker `{name}` gave no reason"),
        why => shown(why),
    };
    match &reply.valid {
        Value::Bool(false) => refuted(name, why, &reply.lines, history),
        Value::Text(word) if &**word == "unknown" => Ok(undecided(name, why)),
        other => Err(format!(
            "set `valid` to {other}; expected true, false or \"unknown\""
        )),
    }
}

/// Returns the verdict that something is wrong, which these lines of the history show.
fn refuted(
    name: &str,
    why: String,
    lines: &[usize],
    WrittenHistory {
        history,
        events,
        text,
    }: &WrittenHistory<'_>,
) -> Result<Verdict, String> {
    let first = HEADER_LINES + 1;
    let last = HEADER_LINES + events.len();
    if let Some(line) = lines.iter().find(|line| !(first..=last).contains(line)) {
        return Err(format!(
            "refers to line {line}, but the history's events are on lines {first} to {last}"
        ));
    }

    // An operation is identified by its invocation, even if the answer names the line of its completion.
    let operation_at = |line: &usize| {
        let event = events[line - first];
        history
            .operation(event)
            .or_else(|| history.operation(history.pair(event)?))
    };

    let written: Vec<&str> = text.lines().collect();
    let named = lines.iter().take(LINES_MAX).map(|line| {
        let what = match operation_at(line) {
            Some(it) => format!("client {}, {}", it.process, whole(history, &it)),
            None => written[line - 1].to_owned(),
        };
        format!("Line {}: {}", first + events[line - first], shown(&what))
    });
    let sentences = [why].into_iter().chain(named).collect();

    let operations: BTreeSet<_> = lines
        .iter()
        .filter_map(operation_at)
        .map(|it| it.invoked)
        .collect();
    let counterexample = Counterexample::Contradiction {
        key: Value::Nil,
        operations: operations.into_iter().collect(),
    };
    Ok(Verdict::new(
        name,
        Judgement::Invalid { counterexample },
        sentences,
    ))
}

fn undecided(name: &str, why: String) -> Verdict {
    Verdict::unknown(name, why, vec![format!("what {name} checks")])
}

#[cfg(test)]
mod tests {
    use tribunal_engine::judge::history_of;
    use tribunal_histories::{EventRecord, Kind};

    use super::*;

    fn history() -> History {
        let event =
            |kind, value| EventRecord::new(Process::Client(0), kind, "read", Value::Nil, value);
        let events = [
            event(Kind::Invoke, Value::Nil),
            event(Kind::Ok, Value::Int(3)),
        ];
        history_of(events.into())
    }

    #[test]
    fn replies_are_parsed_or_rejected() {
        let answers = [
            r#"{"valid": true}"#,
            r#"{"valid": false, "why": "a read of 3", "lines": [3]}"#,
            r#"{"valid": "unknown", "why": "too long"}"#,
            r#"{"valid": false, "lines": [4]}"#,
            r#"{"valid": 1}"#,
            r#"{"ok": true}"#,
            "",
        ];
        let history = history();
        let history = WrittenHistory::new(&history, &BTreeSet::new()).unwrap();
        let told = answers.map(|answer| match verdict("mine", answer, &history) {
            Ok(verdict) => format!(
                "{}: {}",
                verdict.answer().name(),
                verdict.sentences.join(" / ")
            ),
            Err(why) => format!("error: {why}"),
        });
        insta::assert_snapshot!(told.join("\n"), @r#"
        valid: mine holds
        invalid: a read of 3 / Line 3: client 0, read → 3
        unknown: too long; no violation was found, but the check is incomplete
        error: refers to line 4, but the history's events are on lines 2 to 3
        error: set `valid` to 1; expected true, false or "unknown"
        error: wrote {"ok": true}; expected one JSON object such as {"valid": true} (unknown field `ok`, expected one of `valid`, `why`, `lines` at line 1 column 5)
        error: wrote nothing; expected one JSON object such as {"valid": true} (EOF while parsing a value at line 1 column 0)
        "#);
    }

    #[test]
    fn the_operations_of_the_lines_are_the_counterexample() {
        let answer = r#"{"valid": false, "lines": [2, 3]}"#;
        let history = history();
        let history = WrittenHistory::new(&history, &BTreeSet::new()).unwrap();
        let verdict = verdict("mine", answer, &history).unwrap();
        let Judgement::Invalid { counterexample } = verdict.judgement else {
            panic!("it is invalid");
        };
        let (key, operations) = (Value::Nil, vec![0]);
        assert_eq!(
            counterexample,
            Counterexample::Contradiction { key, operations }
        );
    }

    #[test]
    fn a_checker_gets_only_the_latest_final_read_of_each_client() {
        use Kind::{Fail, Invoke, Ok};

        let reads = [(0, Ok), (0, Ok), (1, Ok), (2, Ok), (1, Fail), (1, Ok)];
        let events = (0..).zip(reads).flat_map(|(at_us, (client, end))| {
            [Invoke, end].map(|kind| EventRecord {
                time_ns: Some(1_000 * at_us),
                ..EventRecord::new(
                    Process::Client(client),
                    kind,
                    "read",
                    Value::Nil,
                    Value::Nil,
                )
            })
        });
        let history = history_of(events.collect());
        let wait = Wait {
            since_us: 1,
            until_us: 4,
            threads: 2,
            is_overdue: true,
            is_answered: true,
            lacks_reads: false,
            probing_us: (0, 0),
            held_us: None,
        };
        let hidden = wait.hidden(&history);
        assert_eq!(hidden, [2, 3, 4, 5, 10, 11].into());

        let written = WrittenHistory::new(&history, &hidden).unwrap();
        let verdict = verdict("mine", r#"{"valid": false, "lines": [5]}"#, &written).unwrap();
        assert_eq!(verdict.sentences[1], "Line 9: client 2, read → nil");
    }
}
