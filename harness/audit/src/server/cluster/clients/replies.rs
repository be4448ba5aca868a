//! Reads the clients' replies, and turns them into the ends of operations.

use std::time::Duration;

use tribunal_engine::plan::generator::Call;
use tribunal_engine::run::system::Completion;
use tribunal_histories::{Kind, Value};

use super::Clients;
use super::thread::ClientLine;
use crate::output::shown;
use crate::platform::process::lines::{LineReader, await_readable};
use crate::platform::process::program::TICK;
use crate::server::client::results::{RESULTS, WrongResult};
use crate::server::cluster::context::RunContext;
use crate::server::cluster::nodes::Nodes;
use crate::server::codec;
use crate::server::violations::Violation;
use crate::sql_script::WRONG_SHAPE;
use crate::{Time, embedded};

/// If this many clients exit before any client has replied, the run is aborted.
const SILENT_EXITS_MAX: usize = 5;

const MAY_BE_CUT: &str = "a node went down during a reply without a length";

fn has_built_in_client(run: &RunContext) -> bool {
    let table = run.plan.settings.tables.client.get_ref();
    run.plan.test.is_none() && table.program(run.plan.workload.name).is_none()
}

impl Clients {
    /// Waits until a client or the `other` pipe is readable, and reads the clients' lines. Returns whether `other` is readable.
    pub(crate) fn receive(
        &mut self,
        run: &RunContext,
        other: Option<&LineReader>,
        timeout: Duration,
    ) -> bool {
        let timeout = if self.lines.is_empty() {
            timeout
        } else {
            Duration::ZERO
        };
        // A world would take repeated polls without a timeout for busy waiting, and delay them.
        if timeout.is_zero() && run.plan.time == Time::Virtual {
            return false;
        }

        let clients = self.threads.iter().enumerate();
        let clients = clients.filter_map(|(thread, it)| Some((Some(thread), it.output.as_ref()?)));
        let readable = await_readable(clients.chain(other.map(|it| (None, it))), timeout);
        for &thread in readable.iter().flatten() {
            let client = &mut self.threads[thread];
            let output = client.output.as_mut().expect("it was polled");
            output.read(&mut |line| self.lines.push((thread, client.began, line)));
        }
        readable.contains(&None)
    }

    /// Handles the received lines, and returns the operations that they have ended.
    pub(crate) fn completions(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
    ) -> Vec<Completion> {
        let lines = std::mem::take(&mut self.lines).into_iter();
        lines
            .filter_map(|line| self.handle_line(run, nodes, line))
            .collect()
    }

    /// Answers in place of the client on a thread.
    pub(super) fn answer_for(&mut self, thread: usize, line: String) {
        let line = (thread, self.threads[thread].began, Some(line));
        self.lines.push(line);
    }

    /// Handles a line from a client. Returns the operation that it ended, if any.
    fn handle_line(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        (thread, began, line): ClientLine,
    ) -> Option<Completion> {
        let client = &mut self.threads[thread];
        // Lines are ignored if the client timed out, or if the run cannot continue.
        let is_noise = run.plan.test.is_some() && line.as_deref().is_some_and(embedded::is_noise);
        if client.began != began || run.failure.is_some() || is_noise {
            return None;
        }

        let operation = client.in_flight.as_ref();
        let call = operation.map(|operation| operation.call.clone());
        let Some(line) = line else {
            let mut program = client.program.take()?;
            let ended = program.ended_within(Duration::from_millis(200));
            let closed = "it closed its standard output".to_owned();
            let status = ended.map_or(closed, |status| status.to_string());
            if let Some(silent_exits) = &mut self.silent_exits {
                *silent_exits += 1;
                if *silent_exits >= SILENT_EXITS_MAX.min(run.plan.clients()) {
                    let what = format!("the client exited before its first reply ({status})");
                    let log = self.client_log(run, thread);
                    run.failure = Some(run.script_failed([what], &log));
                }
            }
            self.examine_client(run, thread, ended);
            return call.map(|_| {
                self.unanswered(run, nodes, thread, &format!("the client exited ({status})"))
            });
        };

        let line = self.forge_reply(run, thread, line)?;
        let ended_count = self.threads[thread].ended_nodes_at_call;
        let is_cut = codec::is_unframed(&line) && nodes.may_have_cut_reply(run, ended_count);
        let workload = run.plan.declarations();
        let ended = match &call {
            Some(_) if is_cut => Ok((self.unanswered_kind(run, thread), Value::text(MAY_BE_CUT))),
            Some(call) => codec::completion(workload, call, &line),
            None => Err("no request was pending".to_owned()),
        };
        match ended {
            Ok((kind, value)) => Some(self.accept_reply(run, nodes, thread, &line, (kind, value))),
            Err(why) if has_built_in_client(run) => {
                self.reject_result(run, nodes, thread, &call?, &line, &why)
            }
            Err(why) => {
                let request = call.map(|call| codec::request(workload, &call));
                let client = self.threads[thread].process;
                let mut sentences = vec![
                    format!("client {client} wrote an invalid reply: {}", shown(&line)),
                    format!("Expected one line such as {{\"type\":\"ok\",\"value\":3}}: {why}."),
                ];
                sentences
                    .extend(request.map(|request| format!("The request was {}.", shown(&request))));
                // What it wrote to its log may arrive shortly after the line.
                std::thread::sleep(TICK);
                let log = self.client_log(run, thread);
                run.failure = Some(run.script_failed(sentences, &log));
                None
            }
        }
    }

    /// Ends the operation on a thread with the outcome in a line.
    fn accept_reply(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        thread: usize,
        line: &str,
        (kind, value): (Kind, Value),
    ) -> Completion {
        self.threads[thread].has_answered = true;
        self.silent_exits = None;
        if kind != Kind::Ok
            && let Some((Value::Text(text), detail)) = codec::error_detail(line)
        {
            run.error_details.insert(&text, detail);
        }
        if kind != Kind::Ok {
            // The client for `[operation]` has a detail for every reply.
            let default = run.plan.uses_operation_tables().then_some(false);
            self.threads[thread].has_reply = codec::has_reply(line).or(default);
        }
        if kind == Kind::Info {
            self.replace_client(run, thread, line);
        }
        let remark = codec::remark(line).filter(|_| !self.retries.is_retry(thread));
        let completion = self.complete(run, nodes, thread, kind, value);
        if let Some((remark, end)) = remark.zip(run.log.events().last()) {
            run.error_details.add_remark(end, remark);
        }
        completion
    }

    /// Ends the run, because the built-in client has got a result of the wrong shape.
    fn reject_result(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        thread: usize,
        call: &Call,
        line: &str,
        why: &str,
    ) -> Option<Completion> {
        let workload = run.plan.declarations();
        let node = self.node_of(run, thread);
        let wrong = WrongResult {
            workload,
            call,
            node,
            line,
            why,
        };
        let earlier = if run.has_begun { run.log.events() } else { &[] };
        let Some(verdict) = wrong.violation(earlier) else {
            run.failure = Some(run.script_failed(
                wrong.doubt(&run.plan.settings, run.plan.database_protocol()),
                &run.log_path(&node.to_string()),
            ));
            return None;
        };

        run.failure = Some(verdict.clone());
        let property = RESULTS.to_owned();
        run.violations
            .add(run.phase, Violation::Checker { property, verdict });
        Some(self.unanswered(run, nodes, thread, WRONG_SHAPE))
    }
}
