//! A run of a seed under madsim: every node and every client is a host there.
//!
//! madsim has the network, the timers and the tasks; clients, faults and the record of what happens are ours. All of it
//! is one thread, and a fresh one for each run: the order of a `HashMap` depends on what its thread did before.

mod branches;
mod clients;
mod hosts;
mod judge;
mod recovery;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use madsim::runtime::Runtime;
use madsim::time::{TimeHandle, sleep};
use tribunal_checkers::{Recorder, Spec};
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::plan::script::Script;
use tribunal_engine::recovery::Stall;
use tribunal_engine::subject::Observed;
use tribunal_engine::util::log;
use tribunal_histories::NodeId;
use tribunal_protocols::actor::caught;
use tribunal_protocols::draw::{Domain, Draw};

use super::fs::Disks;
use super::liveness::Liveness;
use super::plan::{Plan, Rerun};
use super::tasks::Tasks;
use super::tokio_seed::with_tokio_seed;
use hosts::supervise;

/// The time after which the supervisor looks whether a node has ended, or all clients are done.
const TICK: Duration = Duration::from_millis(10);

/// The stack of a run. It is large because checkers may recurse deeply.
const STACK_BYTES: usize = 16 << 20;

/// Runs a seed, or a script of it. Returns the judged run and its own script.
pub(super) fn run<S: Spec>(plan: &Plan<S>, seed: u64, rerun: Option<&Rerun>) -> (Observed, Script) {
    recovery::examine_fresh_copy(plan);
    simulate(plan, seed, rerun, World::outcome)
}

/// Runs a world on a new thread, and reads its result there.
fn simulate<S: Spec, T: Send>(
    plan: &Plan<S>,
    seed: u64,
    rerun: Option<&Rerun>,
    result: fn(&World<S>) -> T,
) -> T {
    thread::scope(|scope| {
        let run = || {
            let _span = log::enter_run(seed);
            let world = World::new(plan, seed, rerun);
            world.tasks.watch(|| world.execute());
            result(&world)
        };
        let thread = thread::Builder::new().stack_size(STACK_BYTES);
        let thread = thread.spawn_scoped(scope, run);
        let thread = thread.expect("the operating system has a thread for us");
        thread.join().expect("panics are caught")
    })
}

/// The state that all hosts of a run share.
struct World<S: Spec> {
    plan: Plan<S>,
    /// The seed that names the run, its root, and the time and seed of each of its branches.
    full_seed: u64,
    seed: u64,
    branches: Vec<(u64, u64)>,
    rerun: Option<Rerun>,
    recorder: Recorder<S>,
    tasks: Tasks,
    log: Mutex<Log>,
}

/// The record of a run, apart from the history.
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
    features: branches::Features,
    liveness: Liveness,
    responses: Vec<recovery::Response>,
    stalls: Vec<Stall>,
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
        let (root, branches) = branches::split(seed);
        Arc::new(Self {
            plan: plan.clone(),
            full_seed: seed,
            seed: root,
            branches,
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
        with_tokio_seed(draw.next_u64(), || self.drive(&runtime));
    }

    /// Polls the tasks until the supervisor has ended, and resumes after each panic that is handled.
    fn drive(self: &Arc<Self>, runtime: &Runtime) {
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

    /// Returns whether an operation must succeed after the faults. A script that shrinks a wrong history ends sooner.
    fn checks_liveness(&self) -> bool {
        self.rerun
            .as_ref()
            .is_none_or(|rerun| rerun.checks_liveness)
    }
}
