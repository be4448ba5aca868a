//! Gives each operation of a workload to a client at the node that its [route](super::routes) leads to.
//!
//! A client's process talks to one node for life. So an operation changes its thread instead. For example, six clients on
//! three nodes are the threads 0 to 5, and n3 leads. A write of client 0 runs on thread 2 or 5, which belong to n3. If both
//! are busy, it starts the *spare* thread 8. Histories and scripts have the threads that ran, so they need no routes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::generator::{Context, Generator, Interpreter, Invocation, Next, Update};
use tribunal_engine::plan::nemesis::{Fault, Nemesis};
use tribunal_engine::recovery::Ended;
use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use super::first_service::FirstService;
use super::routes::Routes;
use crate::server::cluster::context::RunContext;
use crate::server::cluster::nodes::Nodes;
use crate::server::plan::Plan;

#[derive(Clone)]
pub(crate) struct Router(Arc<Mutex<State>>);

struct State {
    routes: Routes,
    first_service: FirstService,
    /// The part of that wait by which the faults have been postponed.
    postponed_us: u64,
    /// The client whose operation each thread is running.
    running: BTreeMap<usize, usize>,
    /// The followers that have refused a read since the faults ended, and whether any node has answered one.
    refusing: NodeSet,
    has_final_read: bool,
    /// The number of successes minus that of failures.
    balance: i64,
}

impl Router {
    pub(super) fn new(plan: &Plan) -> Self {
        Self(Arc::new(Mutex::new(State {
            routes: Routes::new(plan.declarations(), plan.settings.served.clone()),
            first_service: FirstService::new(plan.client_nodes().into_iter().collect()),
            postponed_us: 0,
            running: BTreeMap::new(),
            refusing: NodeSet::EMPTY,
            has_final_read: false,
            balance: 0,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Routes a workload, and ends it `length_us` after the cluster has begun to serve.
    pub(crate) fn route(
        &self,
        run: &RunContext,
        workload: Box<dyn Generator>,
        length_us: u64,
    ) -> Box<dyn Generator> {
        for &node in &run.plan.settings.served {
            let mut names = BTreeSet::from([node.to_string()]);
            for (host, port) in run.addresses_of(node) {
                names.extend([host, port.to_string()]);
            }
            self.lock()
                .routes
                .aliases
                .0
                .extend(names.into_iter().map(|it| (node, it)));
        }

        Box::new(Routed {
            router: self.clone(),
            workload: Interpreter::new(workload, run.plan.threads(), run.seed),
            clients: run.plan.clients(),
            length_us,
        })
    }

    /// Leaves out the final reads of followers that refuse them.
    pub(crate) fn skip_followers(
        &self,
        finals: Box<dyn Generator>,
        declarations: Declarations,
    ) -> Box<dyn Generator> {
        Box::new(FinalReads {
            router: self.clone(),
            finals,
            declarations,
            refused: BTreeSet::new(),
        })
    }

    /// Follows the faults, and postpones them until the cluster serves.
    pub(crate) fn poll(&self, run: &RunContext, nodes: &Nodes, nemesis: &mut Nemesis) {
        let state = &mut *self.lock();
        let unhealthy = nodes
            .iter()
            .filter(|it| it.is_paused || !it.is_healthy())
            .map(|it| it.id);
        state.routes.absent = NodeSet::from_iter(unhealthy)
            .or(nemesis.cut_off())
            .or(run.membership.outside());

        // A fault of the user's schedule may be the reason why nothing succeeds.
        let is_fault = |it: &(u64, Fault)| !it.1.is_end();
        if !run.plan.schedule.is_empty() && run.log.injected().iter().any(is_fault) {
            state.first_service.end();
        }

        let waited_us = state.first_service.waited_us;
        if waited_us > state.postponed_us {
            nemesis.postpone(waited_us - std::mem::replace(&mut state.postponed_us, waited_us));
        }
    }

    /// Records how an operation has ended. Returns the leader, if followers refuse updates.
    pub(super) fn record(&self, run: &RunContext, ended: &Ended) -> Option<NodeId> {
        let (state, baseline) = (&mut *self.lock(), &run.recovery.baseline);
        let declarations = run.plan.declarations();
        let is_read = declarations.is_read(&ended.call);
        let kind = run.recovery.workload.kind_of(&ended.call);
        let is_shared =
            baseline.is_served_by_all(kind) || ended.kind == Kind::Ok && baseline.serving(kind) > 1;

        let client = state.running.get(&ended.thread).unwrap_or(&ended.thread);
        // If a rate limit refuses most operations, clients look for a node that accepts them, as they do for a leader.
        state.balance += if ended.kind == Kind::Ok { 1 } else { -1 };
        let is_overloaded = baseline.is_flaky(kind) && state.balance < 0;
        state
            .routes
            .record(*client, ended, is_shared && !is_overloaded);
        if ended.kind == Kind::Ok || !declarations.of(ended.call.function).may_be_refused() {
            state.first_service.record(ended, !is_read);
        }

        if is_read && run.recovery.has_begun() {
            state.has_final_read |= ended.kind == Kind::Ok;
            state.refusing.remove(ended.node);
            if ended.kind == Kind::Fail && !ended.is_timeout && !is_shared {
                state.refusing.insert(ended.node);
            }
        }
        state.routes.leader()
    }
}

#[derive(Clone)]
struct Routed {
    router: Router,
    workload: Interpreter,
    /// An operation that the workload itself puts on a later thread stays at that thread's node.
    clients: usize,
    length_us: u64,
}

impl Generator for Routed {
    fn op(&mut self, context: &mut Context) -> Next {
        let (state, now_us) = (&mut *self.router.lock(), context.time_us);
        state.first_service.advance(now_us);
        let waited_us = state.first_service.waited_us + context.waited_us;
        let end_us = self.length_us.saturating_add(waited_us);
        if now_us >= end_us {
            state.first_service.end();
            return Next::Done;
        }
        if now_us < state.first_service.resumes_us {
            return Next::Pending {
                until_us: Some(state.first_service.resumes_us),
            };
        }

        let Invocation {
            thread: client,
            call,
            ..
        } = match self.workload.next(now_us) {
            Next::Operation(it) if it.thread < self.clients && state.routes.skips(&it.call) => {
                self.workload
                    .complete(now_us, it.thread, Kind::Fail, &Value::Nil);
                return Next::Pending {
                    until_us: Some(now_us + 1),
                };
            }
            Next::Operation(invocation) => invocation,
            Next::Pending { until_us } => {
                return Next::Pending {
                    until_us: Some(until_us.map_or(end_us, |it| it.min(end_us))),
                };
            }
            Next::Done => return Next::Done,
        };

        let routes = &state.routes;
        let is_client = client < self.clients;
        let node = if is_client {
            routes.target(client, &call)
        } else {
            routes.home(client)
        };
        let free = (0..self.workload.concurrency()).filter(|it| !state.running.contains_key(it));
        let own = free.clone().filter(|it| is_client && *it == client);
        let mut threads = own.chain(free);
        let thread = threads
            .clone()
            .find(|it| routes.home(*it) == node)
            .or_else(|| threads.next());
        let thread = thread.expect("the workload has no more threads than the run");

        state.running.insert(thread, client);
        context
            .invoke_by(thread, &call)
            .expect("the thread is free")
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        if event.kind != Kind::Invoke
            && let Some(client) = self.router.lock().running.remove(&event.invocation.thread)
        {
            self.workload
                .complete(context.time_us, client, event.kind, event.value);
        }
    }
}

#[derive(Clone)]
struct FinalReads {
    router: Router,
    finals: Box<dyn Generator>,
    declarations: Declarations,
    /// The threads on which an operation has failed.
    refused: BTreeSet<usize>,
}

impl FinalReads {
    fn is_futile(&self, invocation: &Invocation) -> bool {
        let state = self.router.lock();
        state.has_final_read
            && self.refused.contains(&invocation.thread)
            && state
                .refusing
                .contains(state.routes.home(invocation.thread))
            && self.declarations.is_read(&invocation.call)
    }
}

impl Generator for FinalReads {
    fn op(&mut self, context: &mut Context) -> Next {
        loop {
            match self.finals.op(context) {
                // The generator moves on to its next read only after a success.
                Next::Operation(invocation) if self.is_futile(&invocation) => {
                    for kind in [Kind::Invoke, Kind::Ok] {
                        self.finals.update(
                            context,
                            &Update {
                                invocation: &invocation,
                                kind,
                                value: &Value::Nil,
                            },
                        );
                    }
                }
                next => return next,
            }
        }
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        if event.kind == Kind::Fail {
            self.refused.insert(event.invocation.thread);
        }
        self.finals.update(context, event);
    }
}
