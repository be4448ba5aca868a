//! Turns the requests of a rotation into operations of the workload, on free threads of their nodes.
//!
//! For example, n2 is to get 20 updates, and has 14 free threads. The other six follow as those end. Then each node is to
//! read, and the last update that succeeded was of `y`. So the workload is asked until it offers a read of `y`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use crate::plan::declarations::Declarations;
use crate::plan::generator::{Call, Context, Generator, Invocation, Next, Update};
use crate::plan::nemesis::Request;

/// The most operations that are drawn to find a suitable one. The second half may have any key.
const DRAWS_MAX: usize = 96;

/// The number of updates with an unknown outcome that are remembered.
const UNDECIDED_MAX: usize = 64;

#[derive(Default)]
pub(super) struct Placement {
    declarations: Declarations,
    /// The threads that it may use, with their nodes.
    pub(super) threads: Vec<(usize, NodeId)>,
    /// The number of threads at the end of that list that only floods use, and the nodes that are getting one.
    pub(super) for_floods: usize,
    flooded: NodeSet,
    requests: Vec<Request>,
    /// For each busy thread, the invocation as the workload made it, and its time.
    drawn: BTreeMap<usize, (Invocation, u64)>,
    /// The number of its updates that have succeeded, and the node and the beginning of the last.
    pub(super) updates: u64,
    pub(super) last_update: Option<(NodeId, u64)>,
    /// The kinds of updates that have succeeded, and the key of the last one.
    working: BTreeSet<&'static str>,
    acknowledged: Option<Value>,
    /// The key of the updates since the last read. The next read must not find its own key overwritten.
    key: Option<Value>,
    /// The latest updates with an unknown outcome. A workload that offers one again retries it, so it may have any key.
    undecided: VecDeque<Call>,
}

impl Placement {
    pub(super) fn new(declarations: Declarations) -> Self {
        Self {
            declarations,
            ..Self::default()
        }
    }

    /// Adds a request. An earlier one of the same kind that still waits for its node is dropped.
    pub(super) fn request(&mut self, request: Request) {
        self.requests
            .retain(|it| it.node != request.node || (it.updates == 0) != (request.updates == 0));
        self.requests.push(request);

        if request.is_flood {
            self.flooded.insert(request.node);
        } else if request.updates > 0 {
            self.flooded.remove(request.node);
        }
    }

    /// Returns the next operation that is due, or else when to ask again.
    pub(super) fn next(
        &mut self,
        workload: &mut Box<dyn Generator>,
        context: &mut Context,
    ) -> Next {
        let now_us = context.time_us;
        while let Some(index) = self.requests.iter().position(|it| it.at_us <= now_us) {
            let request = self.requests[index];
            let Some(thread) = self.free_thread(request, context) else {
                self.requests[index].at_us = u64::MAX;
                continue;
            };

            if request.updates > 1 {
                self.requests[index].updates -= 1;
            } else {
                self.requests.remove(index);
            }
            if let Some(drawn) = self.draw(request.updates == 0, workload, context)
                && let Some(next) = context.invoke_by(thread, &drawn.call)
            {
                self.drawn.insert(thread, (drawn, now_us));
                return next;
            }
        }

        let until_us = self.requests.iter().map(|it| it.at_us).min();
        Next::Pending {
            until_us: until_us.filter(|it| *it < u64::MAX),
        }
    }

    /// Returns whether a node has an operation in flight.
    pub(super) fn is_busy(&self, node: NodeId) -> bool {
        self.drawn
            .keys()
            .any(|it| self.threads.contains(&(*it, node)))
    }

    /// Returns a thread for a request. If a node has several, updates leave one for reads.
    fn free_thread(&self, request: Request, context: &Context) -> Option<usize> {
        let unusable = if self.flooded.contains(request.node) {
            0
        } else {
            self.for_floods
        };
        let threads = self.threads[..self.threads.len() - unusable]
            .iter()
            .filter(|it| it.1 == request.node)
            .map(|it| it.0);
        let reserved = usize::from(request.updates > 0 && threads.clone().count() > 1);
        threads.skip(reserved).find(|it| context.is_free(*it))
    }

    fn draw(
        &mut self,
        is_read: bool,
        workload: &mut Box<dyn Generator>,
        context: &mut Context,
    ) -> Option<Invocation> {
        for attempt in 0..DRAWS_MAX {
            let mut copy = workload.clone();
            let Next::Operation(invocation) = copy.op(context) else {
                return None;
            };

            let call = &invocation.call;
            if !is_read && self.undecided.contains(call) && self.is_reliable_update(call) {
                *workload = copy;
                return Some(invocation);
            }

            let (has_kind, has_key) = match (is_read, &self.key) {
                (true, _) => (
                    self.declarations.is_read(call),
                    self.acknowledged.as_ref() == Some(&call.key),
                ),
                (false, Some(key)) => (self.is_reliable_update(call), *key == call.key),
                (false, None) => (
                    self.is_reliable_update(call),
                    self.acknowledged.as_ref() != Some(&call.key),
                ),
            };
            if has_kind && (has_key || attempt >= DRAWS_MAX / 2) {
                self.key = (!is_read).then(|| call.key.clone());
                *workload = copy;
                return Some(invocation);
            }
        }
        None
    }

    /// Returns whether a call is an update that a healthy cluster accepts, as far as that can be arranged.
    fn is_reliable_update(&self, call: &Call) -> bool {
        let may_be_refused = |function| self.declarations.of(function).may_be_refused();
        !self.declarations.is_read(call)
            && (self.working.is_empty() || self.working.contains(call.function))
            && (!may_be_refused(call.function) || self.working.iter().all(|it| may_be_refused(it)))
    }

    /// Records an event of any operation, and passes it on to the workload.
    pub(super) fn update(
        &mut self,
        workload: &mut Box<dyn Generator>,
        context: &mut Context,
        event: &Update<'_>,
    ) {
        let Invocation { thread, call, .. } = event.invocation;
        let invocation = self.drawn.get(thread).map_or(event.invocation, |it| &it.0);
        workload.update(
            context,
            &Update {
                invocation,
                ..*event
            },
        );
        if event.kind == Kind::Invoke {
            return;
        }

        let began_us = self.drawn.remove(thread).map(|it| it.1);
        let is_update = !self.declarations.is_read(call);
        if is_update && event.kind == Kind::Info && !call.value.is_nil() {
            self.undecided.push_front(call.clone());
            self.undecided.truncate(UNDECIDED_MAX);
        }
        if is_update && event.kind == Kind::Ok {
            self.working.insert(call.function);
            self.acknowledged = Some(call.key.clone());
            let node = self
                .threads
                .iter()
                .find(|it| it.0 == *thread)
                .map(|it| it.1);
            self.last_update = node.zip(began_us);
            self.updates += u64::from(began_us.is_some());
        }

        let is_here =
            |it: &Request| it.at_us == u64::MAX && self.threads.contains(&(*thread, it.node));
        if is_update && event.kind == Kind::Fail {
            self.requests.retain(|it| !is_here(it) || it.updates == 0);
        }
        for request in self.requests.iter_mut().filter(|it| is_here(it)) {
            request.at_us = context.time_us + 1;
        }
    }
}
