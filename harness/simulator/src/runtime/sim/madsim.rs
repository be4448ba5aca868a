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
//! both, and each checks the other. An event takes at most one poll.
//!
//! madsim frees only the tasks of killed nodes, so at the end of a run all nodes are killed, and time passes once more.

use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use madsim::runtime::{NodeHandle, Runtime};
use tribunal_histories::{Cause, NodeId};
use tribunal_protocols::any::{Action, AnyNode};

use super::driver::{DriverAction, Scheduler};
use super::ending::End;
use super::simulation::Simulation;
use crate::runtime::env::{Env, HostTurn, host};

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Passes one item from a task to another.
struct Inbox<T> {
    item: Option<T>,
    /// The task that takes the items.
    receiver: Option<Waker>,
}

impl<T> Inbox<T> {
    fn new() -> Self {
        Self {
            item: None,
            receiver: None,
        }
    }

    fn put(&mut self, item: T) {
        self.item = Some(item);
        if let Some(receiver) = &self.receiver {
            receiver.wake_by_ref();
        }
    }

    fn poll(&mut self, context: &Context<'_>) -> Poll<T> {
        let waker = context.waker();
        if !self
            .receiver
            .as_ref()
            .is_some_and(|known| known.will_wake(waker))
        {
            self.receiver = Some(waker.clone());
        }
        self.item.take().map_or(Poll::Pending, Poll::Ready)
    }
}

/// The state that all tasks of a run share.
///
/// All tasks run on one thread, so its lock is never contended. It is needed because madsim requires the code that
/// starts a node to be `Send`.
struct Shared<S> {
    scheduler: S,
    /// The next turn of each node.
    turns: Vec<Inbox<HostTurn>>,
    /// The next action, if only the main task can carry it out.
    main: Inbox<DriverAction>,
}

impl<S: Scheduler> Shared<S> {
    /// Asks the scheduler for the next action, and moves madsim's clock to it.
    fn next_action(&mut self) -> DriverAction {
        let before_ns = self.scheduler.now_ns();
        let action = self.scheduler.next_action();
        madsim::time::advance(Duration::from_nanos(self.scheduler.now_ns() - before_ns));
        action
    }

    /// Wakes the task that carries out an action.
    fn dispatch(&mut self, action: DriverAction) {
        match action {
            DriverAction::HostTurn(node, turn) => self.turns[node.index()].put(turn),
            other => self.main.put(other),
        }
    }

    fn dispatch_next(&mut self) {
        let action = self.next_action();
        self.dispatch(action);
    }
}

/// The environment of a simulated node.
struct SimulatedEnv<S> {
    me: NodeId,
    shared: Arc<Mutex<Shared<S>>>,
    /// The next turn of the cluster, if it is this node's again. The task then need not yield.
    own_turn: Option<HostTurn>,
    /// Whether the node's inbox knows this task.
    is_registered: bool,
}

impl<S: Scheduler + Send + 'static> Env for SimulatedEnv<S> {
    async fn next(&mut self) -> Option<HostTurn> {
        if let Some(turn) = self.own_turn.take() {
            return Some(turn);
        }

        // The inbox is empty until another task has run, so the first poll needs no lock.
        let mut is_empty = std::mem::replace(&mut self.is_registered, true);
        let turn = poll_fn(|context| {
            if std::mem::take(&mut is_empty) {
                return Poll::Pending;
            }
            lock(&self.shared).turns[self.me.index()].poll(context)
        });
        Some(turn.await)
    }

    fn with_node<R>(&mut self, work: impl FnOnce(&mut dyn AnyNode) -> R) -> R {
        work(lock(&self.shared).scheduler.node(self.me))
    }

    async fn perform(&mut self, cause: Cause, actions: &mut Vec<Action>) {
        let mut shared = lock(&self.shared);
        shared.scheduler.perform(self.me, cause, actions);

        match shared.next_action() {
            DriverAction::HostTurn(node, turn) if node == self.me => self.own_turn = Some(turn),
            other => shared.dispatch(other),
        }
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
    let shared = Arc::new(Mutex::new(Shared {
        scheduler,
        turns: (0..nodes).map(|_| Inbox::new()).collect(),
        main: Inbox::new(),
    }));
    let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
    let end = runtime.block_on(run_main(shared.clone(), &runtime, stop));
    drop(runtime);
    let shared = Arc::into_inner(shared).expect("all tasks are gone");
    let shared = shared.into_inner().unwrap_or_else(PoisonError::into_inner);
    (shared.scheduler, end)
}

/// Starts and kills madsim's nodes when the scheduler asks for it, until the run is over.
async fn run_main<S: Scheduler + Send + 'static>(
    shared: Arc<Mutex<Shared<S>>>,
    runtime: &Runtime,
    stop: &dyn Fn() -> bool,
) -> End {
    let mut nodes: Vec<Option<NodeHandle>> = vec![None; lock(&shared).turns.len()];
    lock(&shared).dispatch_next();

    let end = loop {
        let action = poll_fn(|context| lock(&shared).main.poll(context));
        match action.await {
            // The new task starts the node, and then asks for the next action itself.
            DriverAction::Boot(node) => match &nodes[node.index()] {
                Some(handle) => runtime.handle().restart(handle.id()),
                None => {
                    let shared = shared.clone();
                    let life = move || {
                        let mut env = SimulatedEnv {
                            me: node,
                            shared: shared.clone(),
                            own_turn: None,
                            is_registered: false,
                        };
                        async move { host(&mut env).await }
                    };
                    let started = runtime.create_node().name(node.to_string()).init(life);
                    nodes[node.index()] = Some(started.build());
                }
            },
            DriverAction::Kill(node) => {
                lock(&shared).turns[node.index()].receiver = None;
                if let Some(handle) = &nodes[node.index()] {
                    runtime.handle().kill(handle.id());
                }
                lock(&shared).dispatch_next();
            }
            DriverAction::MayStop => {
                let mut shared = lock(&shared);
                if stop() {
                    shared.scheduler.stop();
                }
                shared.dispatch_next();
            }
            turn @ DriverAction::HostTurn(..) => lock(&shared).dispatch(turn),
            DriverAction::Done(end) => break end,
        }
    };

    for inbox in &mut lock(&shared).turns {
        inbox.receiver = None;
    }
    for handle in nodes.iter().flatten() {
        runtime.handle().kill(handle.id());
    }

    // The tasks of killed nodes end the next time they are polled.
    madsim::time::sleep(Duration::from_millis(1)).await;
    end
}
