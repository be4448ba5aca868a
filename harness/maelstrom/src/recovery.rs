//! Gives a program the [exam](tribunal_engine::recovery) at the end of a run that had faults.
//!
//! For example, each node of a fresh copy accepts writes. In a run, n1 is restarted and still answers the final reads.
//! Then each node gets a new client, and n1 refuses its writes for 150 s. So the run is invalid.
//!
//! The probes are in no history, trace or script. Replays and shrunk runs draw them anew, so none can be removed.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use tribunal_audit::Time;
use tribunal_audit::ending::{STOPPED, cut_short};
use tribunal_checkers::properties::events::ReplicaPosition;
use tribunal_checkers::verdict::Incident;
use tribunal_engine::judge::omission::kinds::no_fresh_copy;
use tribunal_engine::plan::generator::{Call, Context, Generator, scripted, seq, sleep};
use tribunal_engine::plan::nemesis::{Fault, Nemesis};
use tribunal_engine::plan::workload;
use tribunal_engine::recovery::{
    Baseline, Ended, Record, Recoverable, UnusedCalls, Workload, fresh, operations, probes,
    reliability, replicas, take_gaps,
};
use tribunal_engine::run::system::SystemUnderTest;
use tribunal_engine::run::system::drive::{Driver, End, Options};
use tribunal_histories::{EventRecord, Kind, NodeId, NodeSet, Process, Value};

use super::cluster::Cluster;
use super::codec::function;
use super::error_code::is_absent;
use super::exam::{ExamPlan, ExamResult};
use super::setup::WorldSetup;
use super::world::MaelstromWorld;

/// The time within which each operation must work again, as for servers. In real time, a stall proves nothing.
const LIMIT_US: u64 = 150_000_000;
const REAL_LIMIT_US: u64 = 15_000_000;

/// The virtual time that a world has for the exam. Each unanswered probe takes a timeout.
pub const EXAM_TIME: Duration = Duration::from_secs(3_600);

/// The real pauses before a stall of a stepped run is believed. A program without timers may still read the clock.
pub(super) const CLOCK_PAUSES: [Duration; 3] = [
    Duration::from_secs(1),
    Duration::from_secs(3),
    Duration::from_secs(6),
];

const CLOCK_HINT: &str = "A stepped run does not advance the program's clock. If it waits for that for over 10 s, use `--virtual-time`.";

impl ExamPlan {
    /// Starts the nodes of a fresh copy, and examines it. Returns `None` if it crashes or does not serve.
    pub(super) fn baseline(self, cluster: &mut Cluster) -> Option<Baseline> {
        let stop = &|| false;
        cluster.start(cluster.nodes(), stop);

        let (mut exam, mut baseline) = (Exam::new(self, cluster, stop), None);
        exam.record.heal(0, 0);
        fresh::examine(&mut exam, None, &[], &[], &mut |it| {
            baseline = Some(it.clone())
        });
        baseline
    }

    /// Examines a stepped world whose nodes are all up. Only its steps matter, and not the times that they had in a run.
    pub(super) fn examine_steps(
        self,
        mut world: MaelstromWorld,
        pauses: &[Duration],
        stop: &dyn Fn() -> bool,
    ) -> MaelstromWorld {
        if world.is_over() || !world.members().all().all(|it| world.is_up(it)) {
            return world;
        }

        world.sent = world.in_flight.keys().copied().collect();
        let mut cluster = Cluster::of(world, self.latency, self.events_max);
        cluster.send_all();
        self.examine(&mut cluster, pauses, stop);
        cluster.world
    }

    /// Examines a cluster whose faults have ended, and leaves the result in its world. After each of the real `pauses`,
    /// a program that has failed gets another chance.
    pub(super) fn examine(
        self,
        cluster: &mut Cluster,
        pauses: &[Duration],
        stop: &dyn Fn() -> bool,
    ) {
        let world = &mut cluster.world;
        let (log, stats, has_given_up) = (
            mem::take(&mut world.run_log),
            mem::take(&mut world.stats),
            world.has_given_up,
        );
        let (setup, given) = (world.setup.clone(), cluster.input.baseline.clone());

        let mut exam = Exam::new(self, cluster, stop);
        match given.or_else(|| self.fresh_copy(&setup)) {
            Some(Some(baseline)) => exam.record.baseline = baseline,
            Some(None) => exam.record.omissions.push(no_fresh_copy().into()),
            None => {}
        }
        exam.add_run(log.events(), setup.config.concurrency);

        let mut result = exam.run();
        for pause in pauses {
            if result.has_failed() {
                #[expect(clippy::disallowed_methods, reason = "the program's clock is real")]
                std::thread::sleep(*pause);
                result = exam.run();
            }
        }

        let world = &mut cluster.world;
        (world.run_log, world.stats, world.has_given_up) = (log, stats, has_given_up);
        world.recovery = result;
    }

    /// Returns the [baseline](Self::baseline) of a stepped audit's fresh copy. A world is given its own.
    fn fresh_copy(self, setup: &WorldSetup) -> Option<Option<Baseline>> {
        let examine = || {
            let setup = WorldSetup {
                seed: 0,
                folder: setup.folder.join("fresh"),
                is_trial: false,
                ..setup.clone()
            };
            let world = MaelstromWorld::new(setup, false);
            self.baseline(&mut Cluster::of(world, self.latency, self.events_max))
        };
        setup
            .is_stepped()
            .then(|| setup.baseline.get_or_init(examine).clone())
    }
}

impl Cluster {
    /// Returns how far each replica has got, by its protocol events.
    pub(super) fn replicas(&mut self) -> Vec<ReplicaPosition> {
        let (now_us, world) = (self.now_us(), &mut self.world);
        // A stepped run reads the events after each step.
        if !world.setup.is_stepped() {
            world.events.poll(now_us);
        }
        world.events.replicas()
    }
}

/// A cluster with one new client at each node.
struct Exam<'a> {
    cluster: &'a mut Cluster,
    driver: Driver,
    record: Record,
    calls: UnusedCalls,
    stop: &'a dyn Fn() -> bool,
}

impl<'a> Exam<'a> {
    fn new(plan: ExamPlan, cluster: &'a mut Cluster, stop: &'a dyn Fn() -> bool) -> Self {
        let (nodes, declarations) = (cluster.nodes(), cluster.declarations());
        cluster.is_examined = true;
        cluster.world.replace_clients(nodes);

        let operations = (cluster.world.setup.codec.workload().operations)(&workload::Options {
            concurrency: nodes,
            nodes,
            keys: plan.keys,
            transactions: plan.transactions,
            ..workload::Options::default()
        });
        let calls = UnusedCalls::new(operations, declarations, false);
        let mut record = Record::new(
            Workload {
                declarations,
                ..Workload::default()
            },
            nodes,
        );
        record.calls = Some(calls.clone());

        let options = Options {
            generator: seq([]),
            final_generator: seq([]),
            concurrency: nodes,
            seed: cluster.world.setup.seed,
            nemesis: Nemesis::default(),
            timeout_us: plan.timeout_us,
        };
        let driver = Driver::start(cluster, options, stop);
        Self {
            cluster,
            driver,
            record,
            calls,
            stop,
        }
    }

    /// Records the events of the run, which had this many clients.
    fn add_run(&mut self, events: &[EventRecord], clients: usize) {
        let calm = events
            .iter()
            .take_while(|it| it.process != Process::Nemesis);
        let early = calm.filter(|it| it.kind != Kind::Invoke).count();

        for (index, ended) in self.ended(events, clients).into_iter().enumerate() {
            self.calls.mark_used(&ended.call);
            self.record.first_fault_us = (index >= early).then_some(0);
            // A trace has no times.
            let at_us = if self.cluster.world.setup.is_stepped() {
                0
            } else {
                ended.at_us
            };
            self.record.add(Ended { at_us, ..ended });
        }
    }

    /// Lists the operations that end in these events.
    fn ended(&self, events: &[EventRecord], clients: usize) -> Vec<Ended> {
        let mut open = BTreeMap::new();
        let ended = events.iter().filter_map(|event| {
            let Process::Client(process) = event.process else {
                return None;
            };
            if event.kind == Kind::Invoke {
                open.insert(
                    process,
                    Call::new(
                        function(&event.function)?,
                        event.key.clone(),
                        event.value.clone(),
                    ),
                );
                return None;
            }

            let (call, thread) = (open.remove(&process)?, process as usize % clients);
            let (kind, value) = match event.kind {
                Kind::Ok => (Kind::Ok, event.value.clone()),
                // A node that finds no key has served the read.
                _ if is_absent(event) && self.record.workload.declarations.is_read(&call) => {
                    (Kind::Ok, Value::Nil)
                }
                kind => (kind, event.error.clone()),
            };
            Some(Ended {
                thread,
                node: self.cluster.beside(thread)?,
                call,
                kind,
                is_timeout: event.error.as_name() == Some("timeout"),
                has_reply: Some(true),
                value,
                at_us: event.time_ns.unwrap_or_default() / 1_000,
                faults: 0,
            })
        });
        ended.collect()
    }

    fn run(&mut self) -> ExamResult {
        self.record.heal(self.now_us(), 0);
        operations::examine(self);
        let nodes = NodeSet::all(self.cluster.nodes());
        replicas::examine(self, &[nodes], NodeSet::EMPTY);
        reliability::examine(self);

        let (world, mut result) = (&self.cluster.world, ExamResult::default());
        let doubt = if world.setup.time == Time::Real {
            Some("in real time, it may only be slow; rerun with `--virtual-time`")
        } else if !self.record.baseline.is_fresh && self.record.first_fault_us.is_none() {
            Some("only an audit with faults has a fresh copy to compare it with")
        } else if !self.record.baseline.is_fresh {
            Some("there was no fresh copy to compare it with")
        } else {
            world
                .not_ready()
                .map(|_| "a node has not answered init since its restart; see its log")
        };

        result.omissions.append(&mut self.record.omissions);
        result.omissions.extend(take_gaps(&mut self.record.stalls));
        for stall in self.record.stalls.drain(..) {
            let mut verdict = stall.verdict(|it| world.members().node(it).to_string(), doubt);
            verdict
                .sentences
                .extend(world.setup.is_stepped().then(|| CLOCK_HINT.to_owned()));
            let incident = Incident {
                at_us: stall.work.worked_us.unwrap_or_default(),
                ..Incident::default()
            };
            result.verdicts.push(verdict.with_incident(incident));
        }

        let is_stopped = *self.driver.end() == End::Stopped;
        result
            .verdicts
            .extend(is_stopped.then(|| cut_short(STOPPED.to_owned())));
        result.verdicts.extend(self.cluster.out_of_events());
        result
    }

    fn perform(&mut self, operations: Box<dyn Generator>) -> Vec<Ended> {
        let first = self.cluster.world.run_log.events().len();
        self.driver.resume(
            self.cluster,
            self.calls.follow(operations, false),
            self.stop,
        );

        let ended = self.ended(
            &self.cluster.world.run_log.events()[first..],
            self.cluster.nodes(),
        );
        ended.iter().for_each(|it| self.record.add(it.clone()));
        ended
    }
}

impl Recoverable for Exam<'_> {
    fn record(&self) -> &Record {
        &self.record
    }

    fn record_mut(&mut self) -> &mut Record {
        &mut self.record
    }

    fn now_us(&self) -> u64 {
        self.cluster.now_us()
    }

    /// Makes some traffic first. Without timers, a node that lags may catch up only when others get requests.
    fn pause(&mut self, duration_us: u64) {
        let node = NodeId::from_index(self.context().draw.index(self.cluster.nodes()));
        probes::call(self, node, |_, _| true);
        probes::update(self);

        self.perform(sleep(duration_us));
    }

    fn limit_us(&self) -> u64 {
        if self.cluster.world.setup.time == Time::Real {
            REAL_LIMIT_US
        } else {
            LIMIT_US
        }
    }

    fn can_probe(&self) -> bool {
        *self.driver.end() == End::Complete && !self.record.is_down()
    }

    fn members(&self) -> NodeSet {
        NodeSet::from_iter(self.cluster.up()).without(self.record.stalled())
    }

    fn threads_at(&self, node: NodeId) -> Vec<usize> {
        vec![node.index()]
    }

    fn context(&self) -> Context {
        self.driver.context()
    }

    fn call(&mut self, calls: Vec<(usize, Call)>) -> Vec<Ended> {
        self.perform(scripted(
            calls.into_iter().map(|(thread, call)| (0, thread, call)),
        ))
    }

    fn replicas(&mut self) -> Vec<ReplicaPosition> {
        self.cluster.replicas()
    }

    fn inject(&mut self, _: &Fault) {
        unreachable!("no outages are planned")
    }
}
