//! Makes a run from lines of text. Each takes a millisecond, and an operation ends before the next begins.
//!
//! ```text
//! write x 1 ok             function, key, value in JSON, and ok, fail or info; it counts for every node
//! cas x [1,2] info at n2   it counts only for n2
//! cas x [1,2] fail:busy    it has this error
//! 12 times read x 1 ok
//! retry 2 ok               the second operation is sent again, and succeeds or gets this error
//! n1 prints done 7
//! n1 applies 1 2           prints Raft's events for these indexes
//! heal                     all faults end; the output is complete ten seconds later
//! n2 has x 1               a read at n2, after the replicas have had time to converge
//! shutdown                 the nodes are asked to stop
//! ```

use std::fs::File;
use std::io::Write;
use std::path::Path;

use serde_json::json;
use tribunal_engine::judge::level::convergence;
use tribunal_engine::run::coverage::Operations;
use tribunal_histories::{EventRecord, Kind, NodeId, Process, Value};
use tribunal_virtual_time::nodes::LogWrite;

use crate::server::Plan;
use crate::server::ended_run::{EndedRun, NodeEnds};
use crate::server::logs::lines::LogLengths;
use crate::server::retries::{Attempt, Reply};

const STEP_US: u64 = 1_000;

/// Returns a complete run in which only this has happened. The nodes' logs are written to `folder`.
pub(super) fn parse(plan: &Plan, folder: &Path, text: &'static str) -> EndedRun {
    let logs = NodeId::all(plan.nodes).map(|node| folder.join(format!("{node}.log")));
    let files = Vec::from_iter(logs.clone().map(|it| File::create(it).unwrap()));
    let mut run = EndedRun::empty();
    run.log_lengths = LogLengths::new(logs);
    run.log_lengths.writes.resize(plan.nodes, Vec::new());
    let (mut events, mut is_running) = (plan.follow_events(folder), true);

    for line in text.lines().flat_map(repeated) {
        run.took_us += STEP_US;
        match Vec::from_iter(line.split_whitespace())[..] {
            ["heal"] => run.healed_after = Some(run.events.len()),
            ["shutdown"] => is_running = false,
            ["retry", number, reply] => run.retry(number.parse().unwrap(), reply),
            [name, "prints", ref words @ ..] => run.print(&files, node(name), &words.join(" ")),
            [name, "applies", ref indexes @ ..] => run.print(
                &files,
                node(name),
                &Vec::from_iter(indexes.iter().map(|it| applied(it))).join("\n"),
            ),
            [name, "has", key, value] => {
                run.call(["read", key, value, "ok"], [node(name)]);
                convergence::mark(run.events.last_mut().unwrap(), name);
            }
            [function, key, value, outcome] => {
                run.call([function, key, value, outcome], NodeId::all(plan.nodes))
            }
            [function, key, value, outcome, "at", name] => {
                run.call([function, key, value, outcome], [node(name)])
            }
            _ => panic!("cannot read `{line}`"),
        }

        if is_running {
            run.log_lengths.note(run.took_us);
            events.poll(run.took_us);
        }
    }

    events.end(run.took_us);
    run.printed = events.judged();
    run.output_waited_us = Some(10_000_000);
    run.received.is_read = true;
    run.ends.resize_with(plan.nodes, || NodeEnds {
        examined: 1,
        graceful_stops: 0,
        upgrades: 0,
    });
    run
}

/// Expands `12 times LINE`.
fn repeated(line: &str) -> impl Iterator<Item = &str> {
    let (count, line) = line.split_once(" times ").unwrap_or(("1", line));
    std::iter::repeat_n(line, count.trim().parse().unwrap())
}

fn node(name: &str) -> NodeId {
    NodeId::from_index(name[1..].parse::<usize>().unwrap() - 1)
}

fn applied(index: &str) -> String {
    format!(r#"{{"tribunal":"raft/1","event":"apply","index":{index},"value":"v"}}"#)
}

impl EndedRun {
    /// Adds an operation of a new client.
    fn call(
        &mut self,
        [function, key, value, outcome]: [&'static str; 4],
        nodes: impl IntoIterator<Item = NodeId>,
    ) {
        let value: Value = serde_json::from_str(value).unwrap();
        let input = if function == "read" {
            Value::Nil
        } else {
            value.clone()
        };

        let (outcome, error) = match outcome.split_once(':') {
            Some((outcome, error)) => (outcome, Value::text(error)),
            None => (outcome, Value::Nil),
        };
        let mut count = Operations::default();
        let (outcome, counted) = match outcome {
            "ok" => (Kind::Ok, &mut count.ok),
            "fail" => (Kind::Fail, &mut count.fail),
            "info" => (Kind::Info, &mut count.info),
            _ => panic!("`{outcome}` is no outcome"),
        };
        *counted = 1;

        let client = Process::Client(self.events.len() as u32 / 2);
        for (kind, value, delay_ns) in [(Kind::Invoke, input, 0), (outcome, value, 1)] {
            self.events.push(EventRecord {
                time_ns: Some(1_000 * self.took_us + delay_ns),
                ..EventRecord::new(client, kind, function, Value::text(key), value)
            });
        }

        self.events.last_mut().unwrap().error = error;

        *self.coverage.operations.entry(function).or_default() += count;
        for node in nodes {
            let covered = self.coverage.nodes.entry(node).or_default();
            covered.all += count;
            if self.healed_after.is_some() {
                covered.last += count;
            }
        }
    }

    fn print(&mut self, logs: &[File], node: NodeId, text: &str) {
        let mut log = &logs[node.index()];
        self.log_lengths.writes[node.index()].push(LogWrite {
            order: self.took_us / STEP_US,
            at_us: self.took_us,
            offset: log.metadata().unwrap().len(),
        });
        writeln!(log, "{text}").unwrap();
    }

    /// Sends an operation again. They are numbered from 1.
    fn retry(&mut self, number: usize, reply: &str) {
        let completion = 2 * number - 1;
        let call = &self.events[completion - 1];
        let attempt = Attempt {
            node: "n1".to_owned(),
            ended_ns: 1_000 * self.took_us,
            reply: match reply {
                "ok" => Reply::Result(call.value.clone()),
                error => Reply::Failure(Value::text(error)),
            },
        };

        let retry = json!({"completion": completion, "request": &*call.function, "key": call.key, "attempt": attempt});
        self.retries.push(serde_json::from_value(retry).unwrap());
    }
}
