//! Runs a simulated cluster with madsim. Every node is a madsim node with one task, which runs the host loop.
//!
//! Only one task runs at a time, and it wakes the next one. For example, `n1` gets a timeout at 150 ms, `n2` a packet
//! at 157 ms, and `n1` crashes at 160 ms:
//!
//! 1. The task of `n1` takes its turn. Then it asks the [`Scheduler`] for the next action, moves madsim's clock to 157
//!    ms, puts the packet in the inbox of `n2`, and waits.
//! 2. The task of `n2` takes its turn, and asks the scheduler. The answer is to kill `n1`, which no node can do.
//! 3. So `n2` puts the action into the inbox of the main task, which kills `n1` and then asks the scheduler.
//!
//! The scheduler decides the order of events, as for the [plain loop](super::plain). So a seed gives the same steps in
//! both, and each checks the other. An event takes one poll.
//!
//! madsim frees only the tasks of killed nodes, so at the end of a run all nodes are killed, and time passes once more.

use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};
use std::time::Duration;

use madsim::runtime::{NodeHandle, Runtime};
use tribunal_histories::{Cause, NodeId};
use tribunal_protocols::any::{Action, AnyNode};

use super::ending::End;
use super::simulation::{DriverAction, Scheduler, Simulation};
use crate::runtime::env::{Env, HostTurn, host};

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Passes one item from a task to another.
///
/// All tasks run on one thread, so the lock is never contended. It is needed because madsim requires the code that
/// starts a node to be `Send`.
struct Inbox<T>(Mutex<(Option<T>, Option<Waker>)>);

impl<T> Inbox<T> {
    fn new() -> Self {
        Self(Mutex::new((None, None)))
    }

    fn put(&self, item: T) {
        let mut inbox = lock(&self.0);
        inbox.0 = Some(item);
        if let Some(waker) = inbox.1.take() {
            waker.wake();
        }
    }

    async fn take(&self) -> T {
        poll_fn(|context| {
            let mut inbox = lock(&self.0);
            match inbox.0.take() {
                Some(item) => Poll::Ready(item),
                None => {
                    inbox.1 = Some(context.waker().clone());
                    Poll::Pending
                }
            }
        })
        .await
    }
}

/// What all tasks of a run share.
struct Shared<S> {
    scheduler: Mutex<S>,
    /// The next turn of each node.
    turns: Vec<Inbox<HostTurn>>,
    /// The next action, if only the main task can carry it out.
    main: Inbox<DriverAction>,
}

impl<S: Scheduler + Send + 'static> Shared<S> {
    /// Asks the scheduler for the next action, and wakes the task that carries it out.
    fn dispatch_next(&self, scheduler: &mut S) {
        let before_ns = scheduler.now_ns();
        let action = scheduler.next_action();
        madsim::time::advance(Duration::from_nanos(scheduler.now_ns() - before_ns));
        match action {
            DriverAction::HostTurn(node, turn) => self.turns[node.index()].put(turn),
            other => self.main.put(other),
        }
    }
}

/// The environment of a simulated node.
struct SimulatedEnv<S> {
    me: NodeId,
    shared: Arc<Shared<S>>,
}

impl<S: Scheduler + Send + 'static> Env for SimulatedEnv<S> {
    async fn next(&mut self) -> Option<HostTurn> {
        Some(self.shared.turns[self.me.index()].take().await)
    }

    fn with_node<R>(&mut self, work: impl FnOnce(&mut dyn AnyNode) -> R) -> R {
        work(lock(&self.shared.scheduler).node(self.me))
    }

    async fn perform(&mut self, cause: Cause, actions: &mut Vec<Action>) {
        let mut scheduler = lock(&self.shared.scheduler);
        scheduler.perform(self.me, cause, actions);
        self.shared.dispatch_next(&mut scheduler);
    }
}

/// Runs a cluster to its end and returns it. The run also ends when `stop` returns true, which is called now and then.
///
/// # Panics
/// If the madsim runtime kept a reference to the cluster, which would be a leak.
pub fn run(cluster: Simulation, seed: u64, stop: &dyn Fn() -> bool) -> (Simulation, End) {
    let nodes = cluster.nodes.0.len();
    run_scheduler(cluster, nodes, seed, stop)
}

/// Runs a scheduler to its end, with one task for each of its nodes.
pub(super) fn run_scheduler<S: Scheduler + Send + 'static>(
    scheduler: S,
    nodes: usize,
    seed: u64,
    stop: &dyn Fn() -> bool,
) -> (S, End) {
    let shared = Arc::new(Shared {
        scheduler: Mutex::new(scheduler),
        turns: (0..nodes).map(|_| Inbox::new()).collect(),
        main: Inbox::new(),
    });
    let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
    let end = runtime.block_on(run_main(shared.clone(), &runtime, stop));
    drop(runtime);
    let shared = Arc::into_inner(shared).expect("all tasks are gone");
    let scheduler = shared.scheduler.into_inner();
    (scheduler.unwrap_or_else(PoisonError::into_inner), end)
}

/// Starts and kills madsim's nodes when the scheduler asks for it, until the run is over.
async fn run_main<S: Scheduler + Send + 'static>(
    shared: Arc<Shared<S>>,
    runtime: &Runtime,
    stop: &dyn Fn() -> bool,
) -> End {
    let mut nodes: Vec<Option<NodeHandle>> = shared.turns.iter().map(|_| None).collect();
    shared.dispatch_next(&mut lock(&shared.scheduler));

    let end = loop {
        match shared.main.take().await {
            // The new task starts the node, and then asks for the next action itself.
            DriverAction::Boot(node) => match &nodes[node.index()] {
                Some(handle) => runtime.handle().restart(handle.id()),
                None => {
                    let shared = shared.clone();
                    let life = move || {
                        let (me, shared) = (node, shared.clone());
                        async move { host(&mut SimulatedEnv { me, shared }).await }
                    };
                    let started = runtime.create_node().name(node.to_string()).init(life);
                    nodes[node.index()] = Some(started.build());
                }
            },
            DriverAction::Kill(node) => {
                if let Some(handle) = &nodes[node.index()] {
                    runtime.handle().kill(handle.id());
                }
                shared.dispatch_next(&mut lock(&shared.scheduler));
            }
            DriverAction::MayStop => {
                let mut scheduler = lock(&shared.scheduler);
                if stop() {
                    scheduler.stop();
                }
                shared.dispatch_next(&mut scheduler);
            }
            DriverAction::HostTurn(node, turn) => shared.turns[node.index()].put(turn),
            DriverAction::Done(end) => break end,
        }
    };

    for handle in nodes.iter().flatten() {
        runtime.handle().kill(handle.id());
    }

    // The tasks of killed nodes end the next time they are polled.
    madsim::time::sleep(Duration::from_millis(1)).await;
    end
}
