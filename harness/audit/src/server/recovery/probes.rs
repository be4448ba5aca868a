//! Probes: fresh operations after the faults, until each [kind](super::kinds) that worked before has worked again.
//!
//! For example, all faults end at second 10. The final reads at second 11 show whether a register has lost its value.
//! Then each node gets a write and a compare-and-set, and the reads are repeated to show whether those took effect.
//!
//! The final reads come first only if a probe could overwrite what they must see. A set or a queue loses nothing to a
//! probe, and its checker expects the final reads last, so there the probes precede `settle_ms` and the only reads.
//!
//! A script does not contain probes. Each run draws its own, so shrinking cannot remove them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tribunal_checkers::CheckerEntry;
use tribunal_engine::plan::declarations::defaults::CRASH;
use tribunal_engine::plan::generator::{
    Call, Context, Generator, Invocation, Next, Update, deferred, phases, reserve, scripted, seq,
    sleep,
};
use tribunal_engine::plan::model::ModelTraits;
use tribunal_engine::run::system::drive::Options;
use tribunal_histories::{Kind, NodeId};

use super::fresh::SharedFresh;
use super::kinds::Kinds;
use super::{PAUSE_US, SharedRecovery};
use crate::server::plan::Plan;
use crate::server::plugins::workload::Listing;

/// The pause before and after the probes, by which their times tell them from other operations.
const MARGIN_US: u64 = 1_000;

/// The shortest pause after a probe that was refused.
const REFUSAL_PAUSE_US: u64 = 100_000;

/// The most operations that a node makes only to reach a state in which the generator offers a certain kind. For
/// example, a client commits an offset only after a poll has returned a message.
const DETOURS_MAX: u32 = 100;

/// Returns whether the final operations also precede the probes.
fn reads_first(plan: &Plan, listing: &Listing) -> bool {
    if ModelTraits::of(plan.workload.model).accumulates {
        return false;
    }
    if !plan.has_own_workload() || listing.finals.is_empty() {
        return true;
    }

    // The user's checker may assume that nothing follows an operation that is only ever final.
    let is_harmless = |call: &Call| {
        let is_ordinary = listing.functions.contains(call.function);
        plan.declarations().may_be_repeated(call) && (is_ordinary || !has_plain_checker(plan))
    };
    // A checker that holds eventually sees only the last round anyway.
    let model = plan.workload.model;
    let has_model =
        CheckerEntry::named(model).is_some() || plan.settings.tables.model.contains_key(model);
    (has_model || has_plain_checker(plan)) && listing.finals.iter().all(is_harmless)
}

fn has_plain_checker(plan: &Plan) -> bool {
    let mut checkers = plan.settings.tables.checker.values();
    checkers.any(|it| it.eventually_ms.is_none())
}

impl SharedRecovery {
    /// Adds the probes to the final operations of a run. They stop when `is_over` is set.
    pub(in crate::server) fn add_probes(
        &self,
        options: Options,
        plan: &Plan,
        listing: &Listing,
        is_over: Arc<AtomicBool>,
    ) -> Options {
        let is_own = listing.operations.is_some();
        let operations = listing.operations.clone().unwrap_or_else(|| {
            let operations = (plan.workload.operations)(&plan.options_of(options.seed));
            reserve([(plan.clients(), operations)], seq([]))
        });
        let fresh = SharedFresh::new(operations, plan.declarations(), is_own);
        self.lock().kinds.is_own = is_own;

        let (shared, listed, source) = (self.clone(), listing.clone(), fresh.clone());
        let probes = deferred(move |context| {
            let mut recovery = shared.lock();
            if !recovery.begin_probes(context.time_us + MARGIN_US / 2) {
                return seq([]);
            }
            let probes = Probes {
                recovery: shared.clone(),
                fresh: source.clone(),
                clients: recovery.clients.clone(),
                nodes: recovery
                    .clients
                    .iter()
                    .map(|it| (*it, Prober::default()))
                    .collect(),
                is_own,
                reserved: listed.reserved(recovery.ended_before_heal),
            };
            seq([sleep(MARGIN_US), probes.boxed().until(Arc::clone(&is_over))])
        });
        let recovery = self.clone();
        let end = deferred(move |context| {
            recovery.lock().end_probes(context.time_us + MARGIN_US / 2);
            sleep(MARGIN_US)
        });

        let finals = options.final_generator;
        let all = if reads_first(plan, listing) {
            phases([finals, probes, end, self.read_again(plan)])
        } else {
            phases([probes, end, finals])
        };
        Options {
            generator: fresh.follow(options.generator, true),
            final_generator: fresh.follow(all, false),
            ..options
        }
    }

    /// Repeats the final operations that clients have made, if there were probes since.
    fn read_again(&self, plan: &Plan) -> Box<dyn Generator> {
        // The user's checker may rely on the pause.
        let settle_us = if has_plain_checker(plan) {
            plan.settings.tables.faults.settle_us()
        } else {
            0
        };
        let recovery = self.clone();
        deferred(move |_| {
            let recovery = recovery.lock();
            if recovery.probes == 0 || recovery.finals.is_empty() {
                return seq([]);
            }
            let calls = recovery.finals.iter().cloned();
            let calls = calls.map(|(thread, call)| (0, thread, call));
            seq([sleep(settle_us), scripted(calls)])
        })
    }
}

/// The probes of one node, which are made one at a time.
#[derive(Clone, Default)]
struct Prober {
    is_busy: bool,
    due_us: u64,
    /// The client that made the last successful probe.
    thread: Option<usize>,
    /// True if the last probe was refused, so that any other operation should first change the data.
    needs_change: bool,
    /// True if the last operation was such a change.
    has_changed: bool,
    detours: u32,
    /// The kinds that the workload does not offer to its clients.
    unavailable: BTreeSet<&'static str>,
}

#[derive(Clone)]
struct Probes {
    recovery: SharedRecovery,
    fresh: SharedFresh,
    /// The node of each client.
    clients: Vec<NodeId>,
    nodes: BTreeMap<NodeId, Prober>,
    is_own: bool,
    /// The number of operations at the end of the user's list that were reserved for now. They are all made, in order.
    reserved: usize,
}

impl Probes {
    /// Returns the kinds that a node should try next: of those that it still must, the ones with the fewest attempts.
    fn wanted(&self, kinds: &Kinds, node: NodeId) -> Vec<&'static str> {
        let unavailable = &self.nodes[&node].unavailable;
        let open = || kinds.wanted(node).filter(|it| !unavailable.contains(it.0));
        let fewest = open().map(|(_, attempts)| attempts).min();
        let next = open().filter(|(_, attempts)| Some(*attempts) == fewest);
        next.map(|(name, _)| name).collect()
    }

    /// Draws an operation for a node, of one of these kinds, or of any if there are none.
    fn draw(
        &self,
        context: &mut Context,
        kinds: &Kinds,
        node: NodeId,
        names: &[&str],
    ) -> Option<Invocation> {
        let invocation = self.fresh.lock().find(context, |it| {
            (self.is_own || self.clients[it.thread] == node)
                && (names.is_empty() || names.contains(&kinds.kind_of(&it.call)))
        })?;
        if !self.is_own {
            return Some(invocation);
        }

        // Any client can make one of the user's operations, so none is dropped for that.
        let threads = 0..self.clients.len();
        let threads = Vec::from_iter(threads.filter(|it| self.clients[*it] == node));
        let known = self.nodes[&node].thread;
        let thread = known.unwrap_or_else(|| *context.draw.pick(&threads));
        match scripted([(0, thread, invocation.call)]).op(context) {
            Next::Operation(invocation) => Some(invocation),
            _ => None,
        }
    }

    fn next_at(
        &mut self,
        context: &mut Context,
        kinds: &Kinds,
        node: NodeId,
    ) -> Option<Invocation> {
        let needs_change = std::mem::take(&mut self.prober(node).needs_change);
        self.prober(node).has_changed = needs_change;
        if needs_change || self.reserved > 0 {
            self.reserved = self.reserved.saturating_sub(1);
            if let Some(any) = self.draw(context, kinds, node, &[]) {
                return Some(any);
            }
            self.reserved = 0;
        }

        loop {
            let wanted = self.wanted(kinds, node);
            if wanted.is_empty() {
                return None;
            }
            if let Some(probe) = self.draw(context, kinds, node, &wanted) {
                return Some(probe);
            }

            let is_possible = !self.is_own && wanted.iter().any(|it| kinds.has_worked_at(it, node));
            if is_possible
                && self.prober(node).detours < DETOURS_MAX
                && !kinds.is_late(context.time_us)
            {
                self.prober(node).detours += 1;
                if let Some(any) = self.draw(context, kinds, node, &[]) {
                    return Some(any);
                }
            }
            self.prober(node).unavailable.extend(wanted);
        }
    }

    fn prober(&mut self, node: NodeId) -> &mut Prober {
        self.nodes.entry(node).or_default()
    }
}

impl Generator for Probes {
    fn op(&mut self, context: &mut Context) -> Next {
        let shared = self.recovery.clone();
        let recovery = shared.lock();
        let (mut is_busy, mut until_us) = (false, None);

        for node in Vec::from_iter(self.nodes.keys().copied()) {
            let prober = &self.nodes[&node];
            is_busy |= prober.is_busy;
            if prober.is_busy || self.reserved == 0 && self.wanted(&recovery.kinds, node).is_empty()
            {
                continue;
            }

            if prober.due_us > context.time_us {
                until_us = until_us.into_iter().chain([prober.due_us]).min();
            } else if let Some(probe) = self.next_at(context, &recovery.kinds, node) {
                self.prober(node).is_busy = true;
                return Next::Operation(probe);
            }
        }

        if is_busy || until_us.is_some() {
            Next::Pending { until_us }
        } else {
            Next::Done
        }
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        if event.kind == Kind::Invoke {
            return;
        }
        let Invocation { thread, call, .. } = event.invocation;
        let shared = self.recovery.clone();
        let recovery = shared.lock();

        let prober = self.prober(self.clients[*thread]);
        prober.is_busy = false;
        prober.thread = (event.kind == Kind::Ok).then_some(*thread);
        if event.kind == Kind::Ok || call.function == CRASH {
            return;
        }

        let is_refused = event.kind == Kind::Fail;
        prober.needs_change =
            is_refused && !prober.has_changed && recovery.kinds.is_conditional(call);

        // Each unknown outcome restarts a client and burdens the checker, so these are rarer.
        let shortest_us = if is_refused {
            REFUSAL_PAUSE_US
        } else {
            PAUSE_US.0
        };
        let now_us = context.time_us;
        let waited_us = now_us.saturating_sub(recovery.probing_us.start);
        let left_us = recovery
            .kinds
            .deadline_us
            .unwrap_or_default()
            .saturating_sub(now_us);
        prober.due_us = now_us + (waited_us / 4).min(left_us).clamp(shortest_us, PAUSE_US.1);
    }
}
