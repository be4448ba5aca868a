//! Paces a workload, and selects among its operations, under settings that change during the run.
//!
//! Generators are pure values. So to get an update instead of a read, a copy of the generator is asked again with other
//! random numbers. That needs no knowledge of the workload, and never yields an operation that it could not have made.

use std::ops::Range;

use tribunal_histories::{Kind, NodeId};

use super::placement::Placement;
use super::read_back::ReadBack;
use crate::plan::declarations::{Declarations, Effect};
use crate::plan::generator::{Call, Context, Generator, Invocation, Next, Update};
use crate::plan::workload::large_values;

/// The most operations that are drawn to find a suitable one.
const DRAWS_MAX: u64 = 16;

/// The factor by which the rate falls while all operations fail.
const REFUSED_SLOW_DOWN: u64 = 3;

/// The number of operations in an extension of the run.
const OPERATIONS_PER_EXTENSION: u64 = 16;

/// The operations that a client may begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClientRole {
    Any,
    Read,
    Update,
    /// None before this time, and then a read at once.
    ReadAt(u64),
    Rest,
}

#[derive(Clone, Debug)]
pub(super) struct Client {
    pub(super) node: NodeId,
    pub(super) role: ClientRole,
    /// When its operation in flight began.
    pub(super) began_us: Option<u64>,
    /// When its last successful operation began, and the same for updates.
    pub(super) served_us: Option<u64>,
    pub(super) updated_us: Option<u64>,
    /// True if its last operation did not succeed.
    pub(super) has_failed: bool,
}

pub(super) struct Load {
    declarations: Declarations,
    operations: Box<dyn Generator>,
    pub(super) clients: Vec<Client>,
    /// The mean time between two operations, and when the next is due.
    gap_us: u64,
    due_us: u64,
    /// True if no operation was possible at that time.
    is_overdue: bool,
    /// The number of operations in a row that have not succeeded.
    failures: usize,
    /// The share of operations that must be updates, per million.
    updates_ppm: u32,
    /// True if each operation in flight doubles the gap, so that some client is still free when an outage ends.
    pub(super) backs_off: bool,
    /// True if writes should go to keys that are never overwritten.
    pub(super) writes_new_keys: bool,
    /// The times after which a value is made large, each with its size.
    pub(super) large_values: Vec<(u64, u64)>,
    pub(super) read_back: ReadBack,
    read_back_us: Option<u64>,
    pub(super) placement: Placement,
    /// True if the requests of a rotation replace the steady load.
    pub(super) is_placed: bool,
    /// The periods of long faults and waits, which have few operations.
    pub(super) extensions: Vec<Range<u64>>,
    /// Makes the operations of runs with the same warm-up differ.
    pub(super) salt: u64,
    pub(super) end_us: u64,
    pub(super) is_over: bool,
    /// The numbers of operations that have begun, and of reads and updates that have succeeded.
    pub(super) begun: u64,
    pub(super) reads: u64,
    pub(super) updates: u64,
}

impl Load {
    pub(super) fn new(
        operations: Box<dyn Generator>,
        declarations: Declarations,
        nodes: &[NodeId],
        gap_us: u64,
    ) -> Self {
        let client = |node: &NodeId| Client {
            node: *node,
            role: ClientRole::Any,
            began_us: None,
            served_us: None,
            updated_us: None,
            has_failed: false,
        };
        Self {
            declarations,
            operations,
            clients: nodes.iter().map(client).collect(),
            gap_us,
            due_us: 0,
            is_overdue: false,
            failures: 0,
            updates_ppm: 0,
            backs_off: false,
            writes_new_keys: false,
            large_values: Vec::new(),
            read_back: ReadBack::default(),
            read_back_us: None,
            placement: Placement::new(declarations),
            is_placed: false,
            extensions: Vec::new(),
            salt: 0,
            end_us: u64::MAX,
            is_over: false,
            begun: 0,
            reads: 0,
            updates: 0,
        }
    }

    /// Sets the mean gap and the share of updates, and lets all clients make any operation.
    pub(super) fn set_pace(&mut self, gap_us: u64, updates_ppm: u32) {
        (self.gap_us, self.updates_ppm) = (gap_us, updates_ppm);
        (self.is_overdue, self.backs_off) = (true, false);
        for client in &mut self.clients {
            client.role = ClientRole::Any;
        }
    }

    pub(super) fn make_only_updates(&mut self) {
        self.set_pace(self.gap_us, 1_000_000);
    }

    /// Stops the clients of a node until the pace is set again.
    pub(super) fn rest(&mut self, node: NodeId) {
        for client in self.clients.iter_mut().filter(|it| it.node == node) {
            client.role = ClientRole::Rest;
        }
    }

    pub(super) fn rest_all(&mut self) {
        for client in &mut self.clients {
            client.role = ClientRole::Rest;
        }
    }

    pub(super) fn next(&mut self, context: &mut Context) -> Next {
        let now_us = context.time_us;
        self.is_over |= now_us >= self.end_us;
        if self.is_over {
            return Next::Done;
        }

        context.draw = context.draw.fork(self.salt ^ now_us);
        context.wants_new_key = self.writes_new_keys;
        if self.is_placed {
            return self.placed_operation(context);
        }
        if let Some(next) = self
            .timed_read(context)
            .or_else(|| self.due_read_back(context))
        {
            return next;
        }
        if self.is_overdue || self.clients.is_empty() {
            // Operations begin only at a timer, so that a script can repeat them exactly.
            let is_ready = |it: &Client| {
                it.began_us.is_none()
                    && matches!(
                        it.role,
                        ClientRole::Any | ClientRole::Read | ClientRole::Update
                    )
            };
            self.is_overdue = !self.clients.iter().any(is_ready);
            self.due_us = now_us + u64::from(!self.is_overdue);
        } else if now_us >= self.due_us {
            let in_flight = self
                .clients
                .iter()
                .filter(|it| it.began_us.is_some())
                .count();
            let gap_us = if self.backs_off {
                self.gap_us << (2 * in_flight).min(8)
            } else if let Some(period) = self.extensions.iter().find(|it| it.contains(&now_us)) {
                let slow_us = (period.end - period.start) / OPERATIONS_PER_EXTENSION;
                slow_us.min(period.end - now_us).max(self.gap_us)
            } else {
                let is_refused = self.failures > self.clients.len();
                let slow_down = if is_refused { REFUSED_SLOW_DOWN } else { 1 };
                context.draw.between(0, 2 * slow_down * self.gap_us)
            };

            if let Some(mut invocation) = self.paced_operation(context, in_flight) {
                self.due_us = now_us + gap_us;
                self.enlarge(&mut invocation.call, now_us);
                return Next::Operation(invocation);
            }
            self.is_overdue = true;
        }

        // The runtime also asks after each completion, and at each of its ticks.
        let reads = self.clients.iter().filter_map(|client| match client.role {
            ClientRole::ReadAt(at_us) => Some(at_us),
            _ => None,
        });
        let times = reads
            .chain([self.due_us, self.end_us])
            .chain(self.read_back_us);
        Next::Pending {
            until_us: times.filter(|at_us| *at_us > now_us).min(),
        }
    }

    fn placed_operation(&mut self, context: &mut Context) -> Next {
        let mut next = self.placement.next(&mut self.operations, context);
        if let Next::Operation(invocation) = &mut next {
            self.enlarge(&mut invocation.call, context.time_us);
        }
        next
    }

    /// Returns a read for a client whose time has come.
    fn timed_read(&mut self, context: &mut Context) -> Option<Next> {
        let thread = self.clients.iter().position(|client| {
            matches!(client.role, ClientRole::ReadAt(at_us) if at_us <= context.time_us)
                && client.began_us.is_none()
        })?;
        self.clients[thread].role = ClientRole::Read;
        let declarations = self.declarations;
        self.draw(context, |_, it| {
            it.thread == thread && declarations.is_read(&it.call)
        })
        .map(Next::Operation)
    }

    /// Returns a read that waits for the node of a free client. Like all operations, it begins at a timer.
    fn due_read_back(&mut self, context: &mut Context) -> Option<Next> {
        let due_us = self.read_back_us.take().unwrap_or(context.time_us + 1);
        let thread = self.clients.iter().position(|it| {
            let can_read =
                it.role == ClientRole::Read || it.role == ClientRole::Any && !it.has_failed;
            can_read && it.began_us.is_none() && self.read_back.is_pending(it.node)
        })?;
        if context.time_us < due_us {
            self.read_back_us = Some(due_us);
            return None;
        }

        context.invoke_by(thread, &self.read_back.take(self.clients[thread].node)?)
    }

    fn paced_operation(&mut self, context: &mut Context, in_flight: usize) -> Option<Invocation> {
        let (declarations, has_reads) = (self.declarations, self.reads > 0);
        let is_allowed = move |role: ClientRole, invocation: &Invocation| match role {
            ClientRole::Any => true,
            ClientRole::Read => !has_reads || declarations.is_read(&invocation.call),
            ClientRole::Update => !declarations.is_read(&invocation.call),
            ClientRole::ReadAt(_) | ClientRole::Rest => false,
        };

        if context.draw.chance(self.updates_ppm) {
            // Concurrent compare-and-sets mostly fail.
            let update = self.draw(context, |role, it| {
                is_allowed(role, it)
                    && !declarations.is_read(&it.call)
                    && declarations.of(it.call.function).effect != Effect::CompareAndSet
            });
            // Otherwise the workload has no update to offer, and waiting would not change that.
            if update.is_some() || in_flight > 0 {
                return update;
            }
        }
        self.draw(context, is_allowed)
    }

    /// Returns an operation that is wanted, given the role of its client.
    fn draw(
        &mut self,
        context: &mut Context,
        is_wanted: impl Fn(ClientRole, &Invocation) -> bool,
    ) -> Option<Invocation> {
        for _ in 0..DRAWS_MAX {
            let mut copy = self.operations.clone();
            match copy.op(context) {
                Next::Operation(it) if !is_wanted(self.clients[it.thread].role, &it) => {}
                Next::Operation(invocation) => {
                    self.operations = copy;
                    return Some(invocation);
                }
                next => {
                    (self.operations, self.is_over) = (copy, next == Next::Done);
                    return None;
                }
            }
        }
        None
    }

    fn enlarge(&mut self, call: &mut Call, now_us: u64) {
        if let Some(index) = self.large_values.iter().position(|it| it.0 <= now_us)
            && self.declarations.large_write == Some(call.function)
            && large_values::enlarge(call, self.large_values[index].1)
        {
            self.large_values.swap_remove(index);
        }
    }

    pub(super) fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        self.placement.update(&mut self.operations, context, event);

        let Some(client) = self.clients.get_mut(event.invocation.thread) else {
            return;
        };
        if event.kind == Kind::Invoke {
            client.began_us = Some(context.time_us);
            self.begun += 1;
            return;
        }

        let began_us = client.began_us.take();
        client.has_failed = event.kind != Kind::Ok;
        if client.has_failed {
            self.failures += 1;
            return;
        }

        self.failures = 0;
        client.served_us = began_us;
        let call = &event.invocation.call;
        if self.declarations.is_read(call) {
            self.reads += 1;
            self.read_back
                .note_read(self.declarations.of(call.function), call);
        } else {
            client.updated_us = began_us;
            self.updates += 1;
            let nodes = self.clients.iter().map(|it| it.node).collect();
            let mut draw = context.draw.fork(self.updates);
            self.read_back.note_update(&call.key, nodes, &mut draw);
        }
    }
}
