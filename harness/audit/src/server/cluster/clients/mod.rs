//! The clients of a subject and their operations. Each operation is sent to the client's process as one line, and
//! answered by one line.
//!
//! A client that was just started takes its first operation when it is ready. Until then the operation has not begun:
//! neither its time limit nor its place in the history.

pub(crate) mod commands;
mod database;
mod first_service;
mod forgery;
mod hints;
mod memory;
mod placement;
mod programs;
mod replies;
mod router;
mod routes;
pub(crate) mod thread;

use std::collections::BTreeMap;

use tribunal_engine::plan::declarations::defaults::CRASH;
use tribunal_engine::plan::generator::{Invocation, seq};
use tribunal_engine::plan::workload::retries::without_serial;
use tribunal_engine::plan::workload::{Options, Workload};
use tribunal_engine::recovery::Ended;
use tribunal_engine::run::system::{Completion, RunLog};
use tribunal_histories::{Kind, Value};

use self::commands::Commands;
use self::database::{Table, check_outage, request_line};
use self::forgery::Forgery;
use self::router::Router;
use self::thread::{ClientLine, ClientThread};
use super::context::RunContext;
use super::nodes::Nodes;
use crate::server::plugins::workload::Listing;
use crate::server::retries::{Attempt, Reply, Retries};
use crate::server::{codec, plugins};

pub(crate) struct Clients {
    threads: Vec<ClientThread>,
    /// Dropped after the threads, which must no longer write to it.
    table: Table,
    /// The received lines that have not been handled yet.
    lines: Vec<ClientLine>,
    /// The number of clients that exited without a reply. `None` once any client has replied.
    silent_exits: Option<usize>,
    pub(super) retries: Retries,
    commands: Commands,
    forgery: Forgery,
    /// The virtual time that the start of a client takes, if that was measured.
    pub(super) start_us: u64,
    /// Present if operations may change their node.
    pub(super) router: Option<Router>,
    /// True if each node gets a client after the faults.
    pub(super) asks_all_nodes: bool,
}

impl Clients {
    pub(super) fn new(run: &RunContext) -> Self {
        Self {
            threads: (0..run.plan.threads())
                .map(|_| ClientThread::default())
                .collect(),
            table: Table::new(run.table_name.clone()),
            lines: Vec::new(),
            silent_exits: Some(0),
            retries: Retries::default(),
            commands: Commands::new(run.plan.turns(run.seed)),
            forgery: Forgery::default(),
            start_us: 0,
            asks_all_nodes: false,
            router: run.plan.routes_operations().then(|| Router::new(&run.plan)),
        }
    }

    /// Creates the operations of this run.
    ///
    /// # Errors
    /// If the user's program for the operations fails.
    pub(super) fn workload(&self, run: &RunContext) -> Result<(Workload, Listing), String> {
        let (entry, options) = (
            run.plan.workload,
            &run.plan.unpaced_options(run.seed, &run.input),
        );
        // A router ends the workload itself.
        let time_limit_us = if self.router.is_some() {
            u64::MAX
        } else {
            options.time_limit_us
        };
        let options = &Options {
            time_limit_us,
            ..*options
        };

        let (mut of_clients, listing) = match run.plan.settings.own_workload(entry) {
            Some(table) => {
                plugins::workload::build(entry.name, table, options, &run.input, |command| {
                    run.program(None, command.get_ref(), &BTreeMap::new(), "operations")
                })?
            }
            None if run.plan.has_clients() => (
                entry.workload(&run.input.workload_options(*options)),
                Listing::default(),
            ),
            None => (
                Workload {
                    generator: seq([]),
                    final_generator: seq([]),
                },
                Listing::default(),
            ),
        };
        of_clients.generator = run.plan.with_witnesses(of_clients.generator);
        let workload = run.plan.with_commands(
            run.plan.paced(of_clients, &run.input),
            &self.commands.turns,
            run.seed,
        );
        Ok((workload, listing))
    }

    pub(super) fn call(&mut self, run: &mut RunContext, nodes: &Nodes, invocation: &Invocation) {
        let (thread, call) = (invocation.thread, &invocation.call);

        if run.plan.runs_commands(thread) {
            return self.call_command(run, invocation);
        }

        let called_us = run.now_us();
        self.place(run, nodes, thread, false);
        let mut invocation = invocation.clone();
        invocation.process += self.threads[thread].number_offset;
        let ids = self.retries.begin(&invocation, self.threads.len());
        if run.plan.retries() {
            invocation.call = without_serial(call);
        }
        if !self.retries.is_retry(thread) {
            let numbered = (invocation.call != *call).then(|| call.value.clone());
            run.log.note_call(invocation.process, called_us, numbered);
        } else if !run.recovery.has_begun() {
            run.log.note_retry(thread, call, called_us);
        }
        if self.threads[thread].program.is_none() {
            // The clients of the warm-up are not in the history, and share the logs of the first ones that are.
            let process = if run.has_begun {
                invocation.process as usize
            } else {
                thread
            };
            self.start_client(run, process);
        }
        self.note_begun(run);
        let mut request = request_line(run, invocation.process, &invocation.call);
        if run.plan.sends_ids() {
            request = codec::with_ids(&request, ids);
        }
        let client = &mut self.threads[thread];
        client.in_flight = Some(invocation);
        client.untaken_ns = Some(run.log.now_ns.unwrap_or_default());
        (client.ended_nodes_at_call, client.postponed) = (nodes.ended_count(), None);
        if call.function == CRASH {
            self.answer_for(thread, r#"{"type":"info"}"#.to_owned());
        } else if !self.forge_call(run, thread, &request) {
            self.threads[thread].send(&request);
        }
    }

    /// Returns whether a thread's client has taken its operation.
    pub(super) fn has_begun(&self, run: &RunContext, thread: usize) -> bool {
        // Test commands have their own time limit.
        !run.plan.runs_commands(thread) && !self.threads[thread].is_starting()
    }

    /// Returns whether a client has yet to take its operation.
    pub(super) fn are_starting(&self) -> bool {
        self.threads.iter().any(|it| it.untaken_ns.is_some())
    }

    pub(super) fn give_up(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        thread: usize,
    ) -> Completion {
        // The old client may still answer, and must be ignored.
        self.restart_client(run, thread, self.unanswered_kind(run, thread));
        let client = run.plan.settings.tables.client.get_ref();
        let has_program = client.program(run.plan.workload.name).is_some();
        let why = if has_program && self.silent_exits.is_some() {
            "no answer in time; check that the client flushes its output after each line"
        } else {
            "no answer in time"
        };
        self.threads[thread].has_timed_out = true;
        self.unanswered(run, nodes, thread, why)
    }

    /// Returns the log for another event, once it has the operations that began before.
    pub(super) fn log<'a>(&mut self, run: &'a mut RunContext) -> &'a mut RunLog {
        self.note_begun(run);
        &mut run.log
    }

    /// Records the operations that clients have taken in the meantime. This must happen before anything else is
    /// recorded: an operation that has returned by now came before another only if the other was not yet taken.
    pub(super) fn note_begun(&mut self, run: &mut RunContext) {
        let now_ns = u64::try_from(run.start.elapsed().as_nanos()).ok();
        for (thread, client) in self.threads.iter_mut().enumerate() {
            if client.is_starting() {
                client.untaken_ns = now_ns;
            } else if let Some(untaken_ns) = client.untaken_ns.take()
                && let Some(operation) = &client.in_flight
                && !self.retries.is_retry(thread)
            {
                run.log.now_ns = Some(untaken_ns);
                run.log.invoke(operation.process, &operation.call);
            }
        }
        run.log.now_ns = now_ns;
    }

    fn complete(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        thread: usize,
        kind: Kind,
        value: Value,
    ) -> Completion {
        self.note_begun(run);
        let operation = self.threads[thread].in_flight.take();
        let operation = operation.expect("an operation that ends was in flight");
        let node = self.node_of(run, thread);
        let is_retry = self.record_attempt(run, &operation, kind, &value);

        let call = operation.call;
        let is_timeout = std::mem::take(&mut self.threads[thread].has_timed_out);
        let faults = run.log.injected().len();
        let ended = Ended {
            thread,
            node,
            call,
            kind,
            value: value.clone(),
            is_timeout,
            has_reply: self.threads[thread].has_reply.take(),
            at_us: run.now_us(),
            faults,
        };
        if run.has_begun {
            if let Some(router) = &self.router {
                nodes.accepting = router.record(run, &ended);
            }
            // A node may answer a retry from its memory, which shows nothing about its health.
            if is_retry {
                self.retries.last = Some(ended);
            } else {
                run.count_update_of_new_member(&ended);
                run.record_operation(ended);
            }
        } else {
            run.recovery.add_setup(&ended);
        }
        self.threads[thread].has_failed = kind != Kind::Ok;
        if kind != Kind::Ok {
            check_outage(run, &value);
        }
        nodes.note_outcome(run, node, kind, &value);
        Completion {
            thread,
            kind,
            value,
        }
    }

    /// Adds the end of a first attempt to the history, and that of any other to the retries. Returns true for a retry.
    fn record_attempt(
        &mut self,
        run: &mut RunContext,
        operation: &Invocation,
        kind: Kind,
        value: &Value,
    ) -> bool {
        if self.retries.is_retry(operation.thread) {
            let attempt = Attempt {
                node: run.plan.settings.label(self.node_of(run, operation.thread)),
                ended_ns: run.log.now_ns.unwrap_or_default(),
                reply: match kind {
                    Kind::Ok => Reply::Result(value.clone()),
                    Kind::Fail => Reply::Failure(value.clone()),
                    _ => Reply::Unknown,
                },
            };
            self.retries.end_retry(operation.thread, attempt);
            return true;
        }

        if run.plan.retries() && run.has_begun && run.recovery.healed_us.is_none() {
            if kind == Kind::Ok && !run.plan.declarations().is_read(&operation.call) {
                let nodes = Vec::from_iter((0..self.threads.len()).map(|it| self.node_of(run, it)));
                let is_beside = |other: usize| nodes[other] == nodes[operation.thread];
                self.retries.overtake(operation.thread, is_beside);
            }

            let end = (run.log.events().len(), run.now_us());
            self.retries
                .end_first(run.plan.declarations(), operation.thread, kind, end);
        }
        run.log
            .complete(operation.process, kind, &operation.call, value);
        false
    }

    /// Returns the outcome of the operation on a thread if it gets no reply. A read has no effect, so it just fails.
    fn unanswered_kind(&self, run: &RunContext, thread: usize) -> Kind {
        let operation = self.threads[thread].in_flight.as_ref();
        if operation.is_some_and(|it| run.plan.declarations().of(it.call.function).never_updates())
        {
            Kind::Fail
        } else {
            Kind::Info
        }
    }

    /// Ends the operation on a thread that got no reply, for this reason.
    fn unanswered(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        thread: usize,
        why: &str,
    ) -> Completion {
        self.complete(
            run,
            nodes,
            thread,
            self.unanswered_kind(run, thread),
            Value::text(why),
        )
    }

    /// Kills the clients and the test commands, and removes their table.
    pub(super) fn stop(&mut self, run: &mut RunContext) {
        (0..self.threads.len()).for_each(|thread| self.examine_old_client(run, thread));
        self.threads.clear();
        self.table.remove();
        self.commands.kill_all();
    }
}
