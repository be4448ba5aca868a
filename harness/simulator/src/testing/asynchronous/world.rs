//! A run of a seed under madsim: every node and every client is a host there.
//!
//! madsim has the network, the timers and the tasks; clients, faults and the record of what happens are ours. All of it
//! is one thread, and a fresh one for each run: the order of a `HashMap` depends on what its thread did before.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use madsim::net::{Config as NetConfig, NetSim};
use madsim::plugin::simulator;
use madsim::runtime::{Handle, NodeHandle, Runtime};
use madsim::time::{TimeHandle, sleep, timeout};
use tribunal_checkers::{Answer, Counterexample, Judgement, Recorder, Spec, Verdict};
use tribunal_engine::deadline::Deadline;
use tribunal_engine::evidence::{Effect, Evidence, Omission};
use tribunal_engine::judge::{Judged, LINEARIZABILITY, LIVENESS, Outcomes};
use tribunal_engine::nemesis::{
    DiskLoss, Fault, Grudge, Nemesis, NemesisContext, NextFault, PacketRates, Progress,
};
use tribunal_engine::script::{Script, ScriptedOperation};
use tribunal_engine::subject::Observed;
use tribunal_histories::{BuildOptions, Digest, EventRecord, History, NodeId, ProcessReuse, Value};
use tribunal_protocols::actor::caught;
use tribunal_protocols::draw::{Domain, Draw};

use super::callbacks::{Failed, Node, ip_of, ip_of_client};
use super::fs::{Disk, Disks};
use super::liveness::{Liveness, Missing, kind_of};
use super::plan::{Plan, Rerun};
use super::subject::{SERVED_EARLY, TOLERATED_PANIC, USES_DISK};
use super::tasks::Tasks;

/// The longest time to look for an order of a history.
const CHECK_LIMIT: Duration = Duration::from_secs(20);

/// The time after which the supervisor looks whether a node has ended, or all clients are done.
const TICK: Duration = Duration::from_millis(10);

/// The stack of a run. It is large because checkers may recurse deeply.
const STACK_BYTES: usize = 16 << 20;

/// How many operations a client draws at a time, in search of a kind that has not recovered.
const DRAWS_MAX: usize = 1_000;

/// The name under which a panic of the service is reported.
const PANIC: &str = "panic";

/// Runs a seed, or a script of it. Returns the judged run and its own script.
pub(super) fn run<S: Spec>(plan: &Plan<S>, seed: u64, rerun: Option<&Rerun>) -> (Observed, Script) {
    thread::scope(|scope| {
        let run = || World::new(plan, seed, rerun).run();
        let thread = thread::Builder::new().stack_size(STACK_BYTES);
        let thread = thread.spawn_scoped(scope, run);
        let thread = thread.expect("the operating system has a thread for us");
        thread.join().expect("panics are caught")
    })
}

/// The state that all hosts of a run share.
struct World<S: Spec> {
    plan: Plan<S>,
    seed: u64,
    rerun: Option<Rerun>,
    recorder: Recorder<S>,
    tasks: Tasks,
    log: Mutex<Log>,
}

/// What happened in a run, apart from the history.
#[derive(Debug, Default)]
struct Log {
    /// The time of each event of the record, in microseconds.
    times_us: Vec<u64>,
    script: Script,
    /// The last reason why an operation had no result, or why a node ended.
    error: Option<String>,
    /// The nodes whose functions have returned.
    ended: BTreeSet<NodeId>,
    /// The number of clients that have nothing to do any more.
    done: usize,
    liveness: Liveness,
    evidence: Evidence,
    has_disk: bool,
    has_served_early: bool,
    /// True once the supervisor has ended.
    is_over: bool,
}

fn now_us() -> u64 {
    let elapsed = TimeHandle::current().elapsed();
    u64::try_from(elapsed.as_micros()).unwrap_or(u64::MAX)
}

async fn sleep_until_us(at_us: u64) {
    let now_us = now_us();
    if at_us > now_us {
        sleep(Duration::from_micros(at_us - now_us)).await;
    }
}

impl<S: Spec> World<S> {
    fn new(plan: &Plan<S>, seed: u64, rerun: Option<&Rerun>) -> Arc<Self> {
        Arc::new(Self {
            plan: plan.clone(),
            seed,
            rerun: rerun.cloned(),
            recorder: Recorder::new(),
            tasks: Tasks::default(),
            log: Mutex::default(),
        })
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes the time of the event that was just recorded.
    fn mark(&self) {
        self.log().times_us.push(now_us());
    }

    /// Runs everything to its end, or to the first panic that is not handled.
    fn execute(self: &Arc<Self>) {
        let variation = self.rerun.as_ref().map_or(0, |rerun| rerun.variation);
        let mut draw = Draw::keyed(self.seed, Domain::Link, variation, 0);
        let runtime = Runtime::with_seed_and_config(draw.next_u64(), madsim::Config::default());
        runtime.add_simulator::<Disks>();
        #[cfg(unix)]
        super::tokio_seed::seed_thread(draw.next_u64());

        // A panic of any task unwinds out of `block_on`, but the other tasks remain. So the supervisor is one of them.
        let mut supervisor = Some(supervise(Arc::clone(self), runtime.handle().clone()));
        while self.tasks.failure().is_none() {
            let (world, supervisor) = (Arc::clone(self), supervisor.take());
            let wait = async move {
                drop(supervisor.map(madsim::task::spawn_local));
                while !world.log().is_over && world.tasks.failure().is_none() {
                    sleep(10 * TICK).await;
                }
            };
            let Err(panicked) = caught(|| runtime.block_on(wait)) else {
                return;
            };
            self.tasks
                .panicked(&panicked.to_string(), &self.plan.panics);
        }
    }

    /// Runs everything to its end, and judges it.
    fn run(self: Arc<Self>) -> (Observed, Script) {
        self.tasks.watch(|| self.execute());

        let history = self.history();
        let events = history.records().map(|event| {
            let (time, process) = (event.time_ns, event.process.to_string());
            (time, process, event.kind as u8, event.value.to_string())
        });
        let digest = events.fold(Digest::default(), |digest, event| digest.then(&event));

        let log = self.log();
        let (verdict, violated) = self.judge(&log);
        let mut outcomes = Outcomes {
            digest,
            violated: violated.to_owned(),
            simulated_us: log.times_us.last().copied().unwrap_or_default(),
            ..Outcomes::new(self.seed, history, verdict)
        };
        for (_, fault) in &log.script.faults {
            outcomes
                .faults
                .faults
                .entry(fault.kind())
                .or_default()
                .count += 1;
        }
        let probes = &mut outcomes.probes;
        probes.extend(log.has_disk.then_some((USES_DISK, 1)));
        probes.extend(log.has_served_early.then_some((SERVED_EARLY, 1)));
        probes.extend(self.tasks.has_panicked().then_some((TOLERATED_PANIC, 1)));
        (
            Observed::new(outcomes, log.evidence.clone()),
            log.script.clone(),
        )
    }

    /// Returns what clients saw, with the times.
    fn history(&self) -> History {
        let mut records: Vec<EventRecord> = self.recorder.told().records().collect();
        for (event, at_us) in records.iter_mut().zip(&self.log().times_us) {
            event.time_ns = Some(at_us * 1_000);
        }
        let options = BuildOptions {
            process_reuse: ProcessReuse::Allow,
            ..BuildOptions::default()
        };
        History::from_records(records, options).expect("it was a history before")
    }

    /// Returns the verdict, and the violated property if there is one.
    fn judge(&self, log: &Log) -> (Verdict, &'static str) {
        if let Some(headline) = self.tasks.failure() {
            let counterexample = Counterexample::Cluster {
                step: 0,
                nodes: Vec::new(),
            };
            return (
                Verdict::new(PANIC, Judgement::Invalid { counterexample }, vec![headline]),
                PANIC,
            );
        }

        let deadline = Deadline::in_time(CHECK_LIMIT);
        let verdict = self.recorder.check(&|| deadline.is_over());
        if verdict.answer() == Answer::Invalid {
            return (verdict, LINEARIZABILITY);
        }
        let Some(missing) = log.liveness.missing().filter(|_| self.checks_liveness()) else {
            return (verdict, "");
        };

        let error = log
            .error
            .as_ref()
            .map(|error| format!("; last error: {error}"))
            .unwrap_or_default();
        let operation = |kind: &str| {
            if kind.is_empty() {
                "operation".to_owned()
            } else {
                format!("`{kind}`")
            }
        };
        // What never worked is more likely to be a mistake in the test than in the service.
        let unknown = |why: String| (Verdict::unknown(LIVENESS, why, Vec::new()), "");
        match missing {
            Missing::Success(kind) => unknown(format!("no {} succeeded{error}", operation(kind))),
            Missing::Acceptance(kind) => unknown(format!(
                "every {} was refused after the faults{error}\nIf the service may refuse it, make the refusal a result \
                 of the Spec.",
                operation(kind)
            )),
            Missing::Start(node, result) => unknown(format!("{node} keeps exiting: {result}")),
            Missing::Node(node) => unknown(format!(
                "no operation at {node} got a response after the faults{error}"
            )),
            Missing::Recovery(kind) => {
                let (seconds, operation) = (self.plan.liveness().as_secs_f64(), operation(kind));
                let details = format!(
                    "All nodes were up and connected for {seconds} s, but no {operation} succeeded{error}."
                );
                (Judged::of_cluster(None).unanswered(details), LIVENESS)
            }
        }
    }

    /// Returns whether an operation must succeed after the faults. A script that shrinks a wrong history ends sooner.
    fn checks_liveness(&self) -> bool {
        self.rerun
            .as_ref()
            .is_none_or(|rerun| rerun.checks_liveness)
    }

    /// Lists the operations of a client, each with its time and number.
    fn schedule(&self, client: usize) -> Vec<(u64, u64)> {
        let planned = 1..=self.plan.operations as u64;
        let Some(rerun) = &self.rerun else {
            let own = planned.filter(|number| self.plan.client_of(*number) == client);
            return own
                .map(|number| (self.plan.begins_us(self.seed, number), number))
                .collect();
        };

        let own = rerun
            .script
            .operations
            .iter()
            .filter(|operation| operation.thread == client);
        let own = own.filter_map(|operation| {
            Some((operation.at_us, operation.value.as_int()?.unsigned_abs()))
        });
        // The other numbers belong to the liveness check, which would use them again.
        own.filter(|(_, number)| planned.contains(number) || !rerun.checks_liveness)
            .collect()
    }

    /// Performs the operations of a client.
    async fn client(self: Arc<Self>, client: usize) {
        self.tasks.begin(&format!("client {client}"));
        let recorder = self.recorder.client();
        for (at_us, number) in self.schedule(client) {
            sleep_until_us(at_us).await;
            self.operate(&recorder, number).await;
        }

        // After the faults, every kind of operation must get a response.
        let liveness_us = self.plan.liveness().as_micros() as u64;
        let end_us = self.plan.healed_us() + liveness_us;
        sleep_until_us(self.plan.healed_us()).await;
        let first = (self.plan.operations + client) as u64 + 1;
        let mut numbers = (first..).step_by(self.plan.clients);
        while self.checks_liveness() && self.log().liveness.missing().is_some() && now_us() < end_us
        {
            if let Some(number) = numbers
                .by_ref()
                .take(DRAWS_MAX)
                .find(|number| self.is_needed(*number))
            {
                self.operate(&recorder, number).await;
            }
            sleep(self.plan.patience / 2).await;
        }
        self.log().done += 1;
    }

    /// Returns whether an operation could show something that the liveness check is missing.
    fn is_needed(&self, number: u64) -> bool {
        let (client, op) = self.plan.operation(self.seed, number);
        self.log()
            .liveness
            .needs(&kind_of(&op), NodeId::from_index(client.node))
    }

    /// Performs an operation, and records it.
    async fn operate(&self, recorder: &tribunal_checkers::spec::Client<S>, number: u64) {
        let (client, op) = self.plan.operation(self.seed, number);
        let (kind, node) = (kind_of(&op), NodeId::from_index(client.node));
        let begun = recorder.begin(op.clone());
        self.mark();

        let is_final = now_us() >= self.plan.healed_us();
        self.log().script.operations.push(ScriptedOperation {
            at_us: now_us(),
            thread: client.number,
            function: "call".to_owned(),
            key: Value::Nil,
            value: Value::Int(number.cast_signed()),
            is_last: is_final,
        });

        let call = self
            .plan
            .service
            .call
            .as_ref()
            .expect("the plan was checked");
        let answer = timeout(self.plan.timeout(), call(client, op)).await;
        let answer = answer.unwrap_or_else(|_| Err(Failed::maybe("timed out")));
        self.log()
            .liveness
            .record(kind, node, is_final, answer.as_ref().err());
        self.log().has_served_early |= answer.is_ok() && !is_final;
        match answer {
            Ok(ret) => begun.returned(ret),
            Err(Failed { why, is_sure }) => {
                if is_sure {
                    begun.failed();
                } else {
                    drop(begun);
                }
                self.log().error = Some(why);
            }
        }
        self.mark();
    }
}

/// Starts all hosts, injects the faults, and waits for the clients.
async fn supervise<S: Spec>(world: Arc<World<S>>, handle: Handle) {
    let (world, handle) = (&world, &handle);
    let plan = &world.plan;
    let mut nemesis = match &world.rerun {
        Some(rerun) => Nemesis::scripted(rerun.script.faults.clone()),
        None => plan.nemesis(world.seed).expect("the plan was checked"),
    };
    let mut hosts = Hosts::start(world, handle);

    let healed_us = plan.healed_us();
    while now_us() < healed_us {
        hosts.restart_ended();
        let context = hosts.context();
        match nemesis.next(&context) {
            NextFault::Inject(fault) => hosts.inject(fault),
            NextFault::Wait(until_us) => {
                let tick_us = now_us() + TICK.as_micros() as u64;
                sleep_until_us(until_us.unwrap_or(tick_us).min(tick_us).min(healed_us)).await;
            }
        }
    }
    for fault in nemesis.heal(&hosts.context()) {
        hosts.inject(fault);
    }

    while world.log().done < plan.clients {
        hosts.restart_ended();
        sleep(TICK).await;
    }

    hosts.inspect_disks();

    // madsim frees the tasks of killed nodes only, when they would be polled the next time.
    for host in hosts.nodes.iter().chain(&hosts.clients) {
        handle.kill(host.id());
    }
    sleep(Duration::from_millis(1)).await;
    world.log().is_over = true;
}

/// The hosts of a run, and the faults that they have.
struct Hosts<'a, S: Spec> {
    world: &'a Arc<World<S>>,
    handle: &'a Handle,
    nodes: Vec<NodeHandle>,
    clients: Vec<NodeHandle>,
    up: BTreeSet<NodeId>,
    paused: BTreeSet<NodeId>,
    cut: Grudge,
    kills: u64,
}

impl<'a, S: Spec> Hosts<'a, S> {
    fn start(world: &'a Arc<World<S>>, handle: &'a Handle) -> Self {
        let count = world.plan.nodes;
        let node = |id: NodeId| {
            let world = Arc::clone(world);
            let life = move || serve(Arc::clone(&world), Node { id, count });
            let host = handle.create_node().name(id.to_string());
            host.ip(ip_of(id.index())).init(life).build()
        };
        let client = |number: usize| {
            let world = Arc::clone(world);
            let life = move || Arc::clone(&world).client(number);
            let host = handle.create_node().name(format!("client {number}"));
            host.ip(ip_of_client(number)).init(life).build()
        };
        Self {
            world,
            handle,
            nodes: NodeId::all(count).map(node).collect(),
            clients: (0..world.plan.clients).map(client).collect(),
            up: NodeId::all(count).collect(),
            paused: BTreeSet::new(),
            cut: Grudge::default(),
            kills: 0,
        }
    }

    fn context(&self) -> NemesisContext {
        NemesisContext {
            time_us: now_us(),
            nodes: self.nodes.len(),
            leaders: Vec::new(),
            up: self.up.clone(),
            paused: self.paused.clone(),
            recovering: BTreeSet::new(),
            progress: Progress::default(),
        }
    }

    /// Starts the nodes again whose functions have returned, as a supervisor of processes does.
    fn restart_ended(&mut self) {
        let ended = std::mem::take(&mut self.world.log().ended);
        let since_us = now_us().saturating_sub(self.world.plan.patience.as_micros() as u64);
        self.world.log().liveness.forget_exits_before(since_us);

        for node in ended.intersection(&self.up) {
            self.handle.kill(self.nodes[node.index()].id());
            self.handle.restart(self.nodes[node.index()].id());
        }
    }

    /// Injects a fault, or ends one, and writes it down if it has an effect.
    fn inject(&mut self, fault: Fault) {
        let has_effect = match &fault {
            Fault::Kill { nodes, loss } => {
                nodes.iter().for_each(|node| self.kill(*node, *loss));
                true
            }
            Fault::Restart { nodes } => {
                for node in nodes {
                    self.handle.restart(self.nodes[node.index()].id());
                    self.up.insert(*node);
                }
                true
            }
            Fault::Pause { nodes } => {
                self.world.tasks.pause();
                for node in nodes {
                    self.handle.pause(self.nodes[node.index()].id());
                    self.paused.insert(*node);
                }
                true
            }
            Fault::Resume { nodes } => {
                nodes.iter().for_each(|node| self.resume(*node));
                true
            }
            Fault::Partition(grudge) => {
                self.cut(grudge.clone());
                true
            }
            Fault::Heal => {
                self.cut(Grudge::default());
                true
            }
            Fault::Packet(rates) => disturb(*rates),
            Fault::PacketCalm => {
                NetSim::current().update_config(|config| *config = NetConfig::default());
                true
            }
            Fault::DiskSlow { nodes, delay_us } => self.change_disks(|node, disk| {
                disk.delay_us = if nodes.contains(&node) { *delay_us } else { 0 };
            }),
            Fault::DiskFast => self.change_disks(|_, disk| disk.delay_us = 0),
            Fault::DiskFull { nodes } => {
                self.change_disks(|node, disk| disk.is_full = nodes.contains(&node))
            }
            Fault::DiskSpace => self.change_disks(|_, disk| disk.is_full = false),
            // The plan has no capability for the others.
            _ => false,
        };

        if has_effect {
            self.world.recorder.note(fault.kind(), &fault.to_string());
            self.world.mark();
            self.world.log().script.faults.push((now_us(), fault));
        }
    }

    /// Changes the disks of all nodes. Returns false if none of them is used.
    fn change_disks(&self, mut change: impl FnMut(NodeId, &mut Disk)) -> bool {
        let disks: Arc<Disks> = simulator();
        let mut is_used = false;
        for (node, host) in NodeId::all(self.nodes.len()).zip(&self.nodes) {
            disks.of(host.id(), |disk| {
                change(node, disk);
                is_used |= disk.is_used();
            });
        }
        is_used
    }

    /// Records what the disks have seen in the whole run.
    fn inspect_disks(&self) {
        let mut refused = 0;
        let has_disk = self.change_disks(|_, disk| refused += disk.refused);

        let mut log = self.world.log();
        log.has_disk = has_disk;
        log.evidence.count(Effect::WritesRefused, refused);
        for measured in [
            Effect::PowerFailures,
            Effect::PowerFailuresWithLoss,
            Effect::ChangesLost,
        ] {
            log.evidence.count(measured, 0);
        }
        if !has_disk && log.evidence.effect(Effect::PowerFailures) > Some(0) {
            log.evidence.omit(Omission::AsyncDiskUnused);
        }
    }

    fn kill(&mut self, node: NodeId, loss: DiskLoss) {
        // madsim drops what a paused node was about to do while it holds a lock that this may need.
        self.resume(node);
        let host = self.nodes[node.index()].id();
        self.handle.kill(host);

        self.kills += 1;
        let draw = Draw::keyed(
            self.world.seed,
            Domain::Disk,
            node.index() as u64,
            self.kills,
        );
        let lost = simulator::<Disks>().of(host, |disk| disk.crash(loss, draw));
        if loss != DiskLoss::Nothing {
            self.world.log().evidence.count_power_failure(lost as u64);
        }

        self.up.remove(&node);
        self.world.log().ended.remove(&node);
    }

    fn resume(&mut self, node: NodeId) {
        if self.paused.remove(&node) {
            self.handle.resume(self.nodes[node.index()].id());
        }
    }

    /// Cuts exactly these links, each in its direction.
    fn cut(&mut self, grudge: Grudge) {
        let net = NetSim::current();
        let id = |node: NodeId| self.nodes[node.index()].id();
        for (at, from) in self.cut.links() {
            net.unclog_link(id(from), id(at));
        }
        for (at, from) in grudge.links() {
            net.clog_link(id(from), id(at));
        }
        self.cut = grudge;
    }
}

/// Loses and delays packets. Returns false if madsim has no such disturbance: it brings no packet twice.
fn disturb(rates: PacketRates) -> bool {
    let PacketRates {
        loss_ppm,
        reorder_ppm,
        delay_us_max,
        ..
    } = rates;
    if loss_ppm == 0 && reorder_ppm == 0 && delay_us_max == 0 {
        return false;
    }
    // Packets overtake each other if their latencies differ by more than the time between them.
    let reorder_us = u64::from(reorder_ppm) / 10;
    let more = Duration::from_micros(delay_us_max.max(reorder_us));
    NetSim::current().update_config(|config| {
        config.packet_loss_rate = f64::from(loss_ppm) / 1e6;
        config.send_latency.end += more;
    });
    true
}

/// Runs a node until its function returns.
async fn serve<S: Spec>(world: Arc<World<S>>, node: Node) {
    world.tasks.begin(&node.id.to_string());
    let serve = world
        .plan
        .service
        .serve
        .as_ref()
        .expect("the plan was checked");
    let ended = serve(node).await;
    let what = format!("{} ended: {ended}", node.id);
    world.recorder.note("end", &what);
    world.mark();
    let mut log = world.log();
    log.error = Some(what);
    log.ended.insert(node.id);
    if now_us() >= world.plan.healed_us() {
        log.liveness.record_exit(node.id, ended, now_us());
    }
}
