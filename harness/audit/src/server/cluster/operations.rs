//! The clients of a subject and their operations. Each operation is sent to the client's process as one line, and
//! answered by one line.
//!
//! A client that was just started takes its first operation when it is ready. Until then the operation has not begun:
//! neither its time limit nor its place in the history.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::declarations::defaults::CRASH;
use tribunal_engine::plan::generator::{Call, Invocation, once, seq, sleep};
use tribunal_engine::plan::nemesis::{Fault, Members, Nemesis, NemesisContext, Progress};
use tribunal_engine::run::system::drive::{Options, drive};
use tribunal_engine::run::system::{
    Completion, Cut, Damage, Disturb, Kill, Pause, RunLog, RunOwnFault, RunServerFault, SetClock,
    SystemUnderTest,
};
use tribunal_engine::util::log;
use tribunal_histories::{EventRecord, Kind, NodeId, SortedMap, Value};
use tribunal_virtual_time::nodes;

use super::Cluster;
use super::client::{ClientLine, client_name};
use crate::output::shown;
use crate::platform::process::program::TICK;
use crate::server::client::results::{RESULTS, WrongResult};
use crate::server::codec;
use crate::server::plugins::leader::LeaderWatch;
use crate::server::recovery::Ended;
use crate::server::violations::Violation;
use crate::{Time, embedded};

/// If this many clients exit before any client has replied, the run is aborted.
const SILENT_EXITS_MAX: usize = 5;

const MAY_BE_CUT: &str = "a node went down during a reply without a length";

impl Cluster {
    /// Starts the program of a client, which replaces the one on its thread. `process` is the client's number in the
    /// history.
    fn start_client(&mut self, process: usize) {
        let thread = process % self.clients.len();
        self.examine_old_client(thread);
        self.clients[thread].process = process;
        self.clients[thread].started_as = process;
        let start = self.client_program(thread, &client_name(process));
        let began = Some(Instant::now());
        let (program, output) = start
            .and_then(|start| start.spawn_piped())
            .map_err(|why| {
                let failure = self.script_failed([why], &self.client_log(thread));
                self.failure.get_or_insert(failure);
            })
            .ok()
            .unzip();
        let client = &mut self.clients[thread];
        (client.program, client.began, client.has_answered) = (program, began, false);
        client.output = output;
    }

    /// Restarts the program on a thread whose operation has just ended with `kind`. After an unknown outcome, the
    /// history continues with a new client.
    fn restart_client(&mut self, thread: usize, kind: Kind) {
        let is_new = kind == Kind::Info && self.has_begun;
        let step = if is_new { self.clients.len() } else { 0 };
        self.start_client(self.clients[thread].process + step);
    }

    /// Continues with a new client after one has reported an unknown outcome. The built-in client and the function of a
    /// test keep nothing of an operation, so their processes can go on. So can a program whose `reply` says so.
    fn replace_client(&mut self, thread: usize, reply: &str) {
        let table = self.plan.settings.tables.client.get_ref();
        let operation = self.clients[thread].in_flight.as_ref();
        let is_crash = operation.is_some_and(|it| it.call.function == CRASH);
        if embedded::host().is_none()
            && !codec::is_reusable(reply)
            && (is_crash || table.program(self.plan.workload.name).is_some())
        {
            self.restart_client(thread, Kind::Info);
        } else if self.has_begun {
            self.clients[thread].process += self.clients.len();
        }
    }

    fn has_built_in_client(&self) -> bool {
        let table = self.plan.settings.tables.client.get_ref();
        embedded::host().is_none() && table.program(self.plan.workload.name).is_none()
    }

    /// Records that a node has gone down, which may have cut the replies that are on their way.
    pub(super) fn note_crash(&mut self) {
        for client in &mut self.clients {
            client.has_seen_crash = true;
        }
    }

    /// Returns the log of the client on a thread.
    pub(super) fn client_log(&self, thread: usize) -> PathBuf {
        self.log(&client_name(self.clients[thread].started_as))
    }

    /// Answers in place of the client on a thread.
    pub(super) fn answer_for(&mut self, thread: usize, line: String) {
        let line = (thread, self.clients[thread].began, Some(line));
        self.lines.push(line);
    }

    /// Handles a line from a client. Returns the operation that it ended, if any.
    fn take(&mut self, (thread, began, line): ClientLine) -> Option<Completion> {
        let client = &mut self.clients[thread];
        // Lines are ignored if the client timed out, or if the run cannot continue.
        let is_noise = line.as_deref().is_some_and(embedded::is_noise);
        if client.began != began || self.failure.is_some() || is_noise {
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
                if *silent_exits >= SILENT_EXITS_MAX.min(self.plan.clients()) {
                    let what = format!("the client exited before its first reply ({status})");
                    let log = self.client_log(thread);
                    self.failure = Some(self.script_failed([what], &log));
                }
            }
            self.examine_client(thread, ended);
            return call.map(|_| self.unanswered(thread, &format!("the client exited ({status})")));
        };

        let line = self.sabotage_reply(thread, line)?;
        // A node with a faulty disk may have exited just now.
        if self.damages.had_errors && codec::is_unframed(&line) {
            self.poll_nodes();
        }
        let has_seen_crash = self.clients[thread].has_seen_crash || self.has_stopping_node();
        let is_cut = has_seen_crash && codec::is_unframed(&line);
        let workload = self.plan.declarations();
        let ended = match &call {
            Some(_) if is_cut => Ok((self.unanswered_kind(thread), Value::text(MAY_BE_CUT))),
            Some(call) => codec::completion(workload, call, &line),
            None => Err("no request was pending".to_owned()),
        };
        match ended {
            Ok((kind, value)) => {
                self.clients[thread].has_answered = true;
                self.silent_exits = None;
                if kind == Kind::Info {
                    self.replace_client(thread, &line);
                }
                Some(self.complete(thread, kind, value))
            }
            Err(why) if self.has_built_in_client() => {
                self.reject_result(thread, &call?, &line, &why)
            }
            Err(why) => {
                let request = call.map(|call| codec::request(workload, &call));
                let client = self.clients[thread].process;
                let mut sentences = vec![
                    format!("client {client} wrote an invalid reply: {}", shown(&line)),
                    format!("Expected one line such as {{\"type\":\"ok\",\"value\":3}}: {why}."),
                ];
                sentences
                    .extend(request.map(|request| format!("The request was {}.", shown(&request))));
                // What it wrote to its log may arrive shortly after the line.
                std::thread::sleep(TICK);
                let log = self.client_log(thread);
                self.failure = Some(self.script_failed(sentences, &log));
                None
            }
        }
    }

    /// Ends the run, because the built-in client has got a result of the wrong shape.
    fn reject_result(
        &mut self,
        thread: usize,
        call: &Call,
        line: &str,
        why: &str,
    ) -> Option<Completion> {
        let workload = self.plan.declarations();
        let node = self.node_of_client(thread);
        let wrong = WrongResult {
            workload,
            call,
            node,
            line,
            why,
        };
        let earlier = if self.has_begun {
            self.run_log.events()
        } else {
            &[]
        };
        let Some(verdict) = wrong.violation(earlier) else {
            self.failure = Some(self.script_failed(
                wrong.doubt(self.plan.database_protocol()),
                &self.log(&node.to_string()),
            ));
            return None;
        };

        self.failure = Some(verdict.clone());
        let property = RESULTS.to_owned();
        self.violations
            .add(self.phase, Violation::Checker { property, verdict });
        Some(self.unanswered(thread, "the result has the wrong shape"))
    }

    /// Makes each client carry out an operation that is not recorded, if the workload has a harmless one, so that all
    /// clients have started when the run begins.
    pub(crate) fn warm_up(&mut self, stop: &dyn Fn() -> bool) {
        let count = self.plan.clients();
        if count == 0 {
            return;
        }
        let Some(harmless_call) = self.plan.declarations().harmless_call else {
            // Any operation of this workload may change something, so the clients are only started. In a world, that
            // takes no time.
            if self.plan.time != Time::Virtual {
                (0..count).for_each(|thread| self.start_client(thread));
                let clients = self.clients.iter_mut();
                clients.for_each(|client| client.wait_until_ready(stop));
            }
            return;
        };
        self.call_unrecorded(vec![harmless_call()], stop);
    }

    /// Makes each client carry out operations that are not part of the history. Returns their events.
    pub(super) fn call_unrecorded(
        &mut self,
        calls: Vec<Call>,
        stop: &dyn Fn() -> bool,
    ) -> Vec<EventRecord> {
        let options = Options {
            generator: seq(calls.into_iter().map(once)).each_thread(),
            final_generator: sleep(0),
            concurrency: self.plan.clients(),
            seed: self.seed,
            nemesis: Nemesis::from_script([]),
            timeout_us: self.plan.settings.timeout_us(),
        };
        let recorded = std::mem::take(&mut self.run_log);
        drive(self, options, stop);
        std::mem::replace(&mut self.run_log, recorded)
            .into_parts()
            .0
    }

    /// Records the operations that clients have taken in the meantime. This must happen before anything else is
    /// recorded: an operation that has returned by now came before another only if the other was not yet taken.
    fn note_begun(&mut self) {
        let now_ns = u64::try_from(self.start.elapsed().as_nanos()).ok();
        for client in &mut self.clients {
            if client.is_starting() {
                client.untaken_ns = now_ns;
            } else if let Some(untaken_ns) = client.untaken_ns.take()
                && let Some(operation) = &client.in_flight
            {
                self.run_log.now_ns = Some(untaken_ns);
                self.run_log.invoke(operation.process, &operation.call);
            }
        }
        self.run_log.now_ns = now_ns;
    }

    fn complete(&mut self, thread: usize, kind: Kind, value: Value) -> Completion {
        self.note_begun();
        let operation = self.clients[thread].in_flight.take();
        let operation = operation.expect("an operation that ends was in flight");
        let (process, call) = (operation.process, operation.call);
        self.run_log.complete(process, kind, &call, &value);

        let node = self.node_of_client(thread);
        let is_timeout = std::mem::take(&mut self.clients[thread].has_timed_out);
        if self.has_begun {
            self.recovery.lock().record(&Ended {
                node,
                call: &call,
                kind,
                value: &value,
                is_timeout,
                at_us: self.now_us(),
                faults: self.run_log.injected().len(),
            });
        } else {
            self.recovery.lock().note_served(node, kind);
        }
        self.clients[thread].has_failed = kind != Kind::Ok;
        if kind != Kind::Ok {
            self.check_outage(&value);
        }
        self.note_outcome(node, kind);
        self.note_service(node, kind);
        Completion {
            thread,
            kind,
            value,
        }
    }

    /// Returns the outcome of the operation on a thread if it gets no reply. A read has no effect, so it just fails.
    fn unanswered_kind(&self, thread: usize) -> Kind {
        let operation = self.clients[thread].in_flight.as_ref();
        if operation.is_some_and(|it| {
            self.plan
                .declarations()
                .of(it.call.function)
                .never_updates()
        }) {
            Kind::Fail
        } else {
            Kind::Info
        }
    }

    /// Ends the operation on a thread that got no reply, for this reason.
    fn unanswered(&mut self, thread: usize, why: &str) -> Completion {
        self.complete(thread, self.unanswered_kind(thread), Value::text(why))
    }
}

impl SystemUnderTest for Cluster {
    fn declarations(&self) -> Declarations {
        self.plan.declarations()
    }

    /// Only those that random faults may hit.
    fn nodes(&self) -> usize {
        let exposed = &self.nodes[..self.plan.settings.exposed_nodes()];
        exposed
            .iter()
            .rposition(|node| !node.has_completed)
            .map_or(1, |last| last + 1)
    }

    fn now_us(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Includes the nodes that the nemesis must not restart.
    fn up(&self) -> BTreeSet<NodeId> {
        let up = self.nodes.iter().filter(|node| {
            node.is_up() || node.has_completed || self.membership.stopped.contains(node.id)
        });
        up.map(|node| node.id).collect()
    }

    fn ledger(&mut self) -> &mut RunLog {
        self.note_begun();
        &mut self.run_log
    }

    fn call(&mut self, invocation: &Invocation) {
        let (thread, call) = (invocation.thread, &invocation.call);
        self.sabotage_nodes();
        if thread >= self.plan.clients() {
            return self.call_command(invocation);
        }

        self.place_client(thread, false);
        let mut invocation = invocation.clone();
        invocation.process += self.clients[thread].number_offset;
        if self.clients[thread].program.is_none() {
            // The clients of the warm-up are not in the history, and share the logs of the first ones that are.
            let process = if self.has_begun {
                invocation.process as usize
            } else {
                thread
            };
            self.start_client(process);
        }
        self.note_begun();
        let request = self.request(invocation.process, call);
        let client = &mut self.clients[thread];
        client.in_flight = Some(invocation);
        client.untaken_ns = Some(self.run_log.now_ns.unwrap_or_default());
        (client.has_seen_crash, client.postponed) = (false, None);
        if call.function == CRASH {
            self.answer_for(thread, r#"{"type":"info"}"#.to_owned());
        } else if !self.sabotage_call(thread, call) {
            self.clients[thread].send(&request);
        }
    }

    fn has_begun(&self, thread: usize) -> bool {
        // Test commands have their own time limit.
        thread < self.plan.clients() && !self.clients[thread].is_starting()
    }

    fn give_up(&mut self, thread: usize) -> Completion {
        // The old client may still answer, and must be ignored.
        self.restart_client(thread, self.unanswered_kind(thread));
        let client = self.plan.settings.tables.client.get_ref();
        let has_program = client.program(self.plan.workload.name).is_some();
        let why = if has_program && self.silent_exits.is_some() {
            "no answer in time; check that the client flushes its output after each line"
        } else {
            "no answer in time"
        };
        self.clients[thread].has_timed_out = true;
        self.unanswered(thread, why)
    }

    fn advance(&mut self, until_us: Option<u64>) -> Vec<Completion> {
        self.poll_if_due();
        self.note_begun();
        self.poll_checkers();
        let ended = self.poll_commands();
        if !ended.is_empty() {
            return ended;
        }
        // The wait ends at a whole microsecond, so that a script repeats the run exactly.
        let until = until_us.map_or(Duration::MAX, Duration::from_micros);
        let left = until.saturating_sub(self.start.elapsed());
        self.receive(left.min(self.longest_wait()));
        let lines = std::mem::take(&mut self.lines).into_iter();
        lines.filter_map(|line| self.take(line)).collect()
    }

    fn recover(&mut self, stop: &dyn Fn() -> bool) {
        if self.sabotage.keeps_nodes_down {
            return;
        }
        self.sabotage_recovery();

        self.has_overlap = false;
        if let Some(triggers) = &self.triggers {
            let calmed = triggers.disarm();
            self.supervised(calmed);
        }
        if self.has_begun {
            self.finish_bootstrap(stop);
            self.finish_own_faults(stop);
            self.settle_members(stop);
        }
        self.await_recovery(stop);
    }

    fn is_broken(&self) -> bool {
        self.failure.is_some()
    }

    fn beside(&self, thread: usize) -> Option<NodeId> {
        (thread < self.plan.clients()).then(|| self.node_of_client(thread))
    }

    fn leaders(&self) -> Vec<NodeId> {
        let reported = || {
            let leaders = self.events.leaders().into_iter();
            leaders
                .filter(|node| self.nodes[node.index()].is_up())
                .collect()
        };
        let mut leaders = self
            .leader
            .as_ref()
            .map_or_else(reported, LeaderWatch::leaders);
        leaders.retain(|node| node.index() < self.nodes() || !self.plan.schedule.is_empty());
        leaders
    }

    fn admit(&mut self, mut fault: Fault) -> Option<Fault> {
        fault
            .prefer_user_defined(|name| self.plan.settings.tables.faults.own_named(name).is_some());
        if !fault.is_end() {
            if self.now_us() < self.channels.received.quiet_until_us || self.bootstrap.is_active() {
                return None;
            }
            fault = self.tolerated(self.limit_corruption(fault)?)?;
        }
        self.watch_majority(&fault);
        Some(fault)
    }

    fn members(&self) -> Members {
        self.membership.members()
    }

    fn idle_faults(&self) -> SortedMap<&'static str, u64> {
        let mut idle = self.damages.idle.clone();
        idle.extend(self.network.idle());
        idle.into_iter().collect()
    }

    fn poll_triggers(&mut self, nemesis: &mut Nemesis) {
        if let Some(ends) = self.calming() {
            nemesis.schedule(ends);
            return;
        }
        if self.triggers.is_none() {
            return;
        }

        let context = NemesisContext {
            time_us: self.now_us(),
            nodes: self.nodes(),
            leaders: self.leaders(),
            up: self.up(),
            paused: self.paused(),
            recovering: BTreeSet::new(),
            progress: Progress::default(),
        };
        self.run_log.now_ns = u64::try_from(self.start.elapsed().as_nanos()).ok();
        let steered = self.steering.poll(nemesis, &context);
        if let Some(seed) = self.supervised(steered).flatten() {
            self.choose_installation(seed);
            self.profile.timing = self.plan.profile(seed).timing;
            tracing::debug!(target: log::NEMESIS, "{:?}", self.profile.timing);
            self.supervised(nodes::retime(self.profile.timing));
        }
        if let Some(triggers) = &mut self.triggers {
            let polled = triggers.poll(
                nemesis,
                &context,
                &mut self.run_log,
                &mut self.steering.feedback,
            );
            self.supervised(polled);
        }
    }

    fn as_kill(&mut self) -> Option<&mut dyn Kill> {
        Some(self)
    }

    fn as_pause(&mut self) -> Option<&mut dyn Pause> {
        Some(self)
    }

    fn as_cut(&mut self) -> Option<&mut dyn Cut> {
        Some(self)
    }

    fn as_disturb(&mut self) -> Option<&mut dyn Disturb> {
        Some(&mut self.network)
    }

    fn as_damage(&mut self) -> Option<&mut dyn Damage> {
        Some(self)
    }

    fn as_set_clock(&mut self) -> Option<&mut dyn SetClock> {
        Some(self)
    }

    fn as_own(&mut self) -> Option<&mut dyn RunOwnFault> {
        Some(self)
    }

    fn as_server(&mut self) -> Option<&mut dyn RunServerFault> {
        Some(self)
    }

    fn recovering(&self) -> BTreeSet<NodeId> {
        self.damages.recovering.clone()
    }
}
