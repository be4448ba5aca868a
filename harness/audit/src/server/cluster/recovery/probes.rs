//! Probes: fresh operations after the faults, until each kind and each key that worked before has worked again.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::judge::evidence::Omission;
use tribunal_engine::plan::declarations::Effect;
use tribunal_engine::plan::generator::Call;
use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use super::Recovery;
use crate::server::recovery::operations::Operations;
use crate::server::recovery::progress::Watch;
use crate::server::recovery::{Ended, Part, Work};

/// Limit on the operations that a node makes only to reach a state in which the generator offers a certain kind. For
/// example, a client commits an offset only after a poll has returned a message.
const DETOURS_MAX: u32 = 100;

/// Limit on the updates of keys without a known outcome, for each node and round.
const UNKNOWN_KEYS_MAX: usize = 3;

/// The state of one node's probes.
#[derive(Default)]
struct Prober {
    detours: u32,
    /// The kinds that it has tried in this round.
    tried: BTreeSet<&'static str>,
    /// The kinds that the workload does not offer to its clients.
    unavailable: BTreeSet<&'static str>,
}

impl Recovery<'_> {
    pub(super) fn operations(&self) -> &Operations {
        &self.cluster.run.recovery.operations
    }

    /// Like [`pursue`](Self::pursue), but ends as soon as the cluster has crashed or hangs.
    pub(super) fn pursue_if_healthy(
        &mut self,
        watch: Watch,
        mut round: impl FnMut(&mut Self) -> Vec<Work>,
    ) -> bool {
        self.pursue(watch, |this| {
            if this.can_probe() {
                round(this)
            } else {
                Vec::new()
            }
        })
    }

    pub(super) fn threads_at(&self, node: NodeId) -> Vec<usize> {
        let (run, clients) = (&self.cluster.run, &self.cluster.clients);
        (0..clients.final_count(run))
            .filter(|it| clients.node_of(run, *it) == node)
            .collect()
    }

    /// Draws an operation that the run has not made yet, and a client of a node for it.
    pub(super) fn draw(
        &self,
        node: NodeId,
        is_suitable: impl Fn(&Call) -> bool,
    ) -> Option<(usize, Call)> {
        let threads = self.threads_at(node);
        let is_own = self.cluster.run.plan.has_own_workload();
        let mut context = self.driver.context();
        let mut fresh = self.fresh.as_ref()?.lock();
        let drawn = fresh.find(&mut context, |it| {
            (is_own || threads.contains(&it.thread)) && is_suitable(&it.call)
        })?;
        if !is_own {
            return Some((drawn.thread, drawn.call));
        }

        // Any client can make one of the user's operations. The one that has just succeeded may hold a lock.
        let last = self
            .attempts()
            .iter()
            .rfind(|it| it.node == node)
            .filter(|it| it.kind == Kind::Ok);
        Some((
            last.map_or_else(|| *context.draw.pick(&threads), |it| it.thread),
            drawn.call,
        ))
    }

    pub(super) fn call_drawn(
        &mut self,
        node: NodeId,
        is_suitable: impl Fn(&Operations, &Call) -> bool,
    ) -> Option<Ended> {
        let call = self.draw(node, |it| is_suitable(self.operations(), it))?;
        self.call([call]).pop()
    }

    /// Returns the next of some nodes in turn.
    pub(super) fn next_of(&mut self, nodes: NodeSet) -> Option<NodeId> {
        self.turn += 1;
        nodes.iter().nth(self.turn.checked_rem(nodes.len())?)
    }

    /// Makes one update, at a node that accepts it.
    pub(super) fn update(&mut self) {
        let declarations = self.cluster.run.plan.declarations();
        let nodes = self.client_nodes().and(self.members());
        for _ in nodes.iter() {
            let ended = self.next_of(nodes).and_then(|node| {
                self.call_drawn(node, Operations::is_reliable_update)
                    .or_else(|| {
                        self.call_drawn(node, |_, it| {
                            declarations.of(it.function).is_update(&it.value)
                        })
                    })
            });
            if ended.is_some_and(|it| it.kind == Kind::Ok) {
                return;
            }
        }
    }

    pub(super) fn probe_operations(&mut self) {
        if self.fresh.is_none() {
            return;
        }
        let run = &mut self.cluster.run;
        let described = run.plan.described_operations();
        for kind in run
            .plan
            .workload
            .expected
            .iter()
            .filter(|_| run.plan.uses_operation_tables())
        {
            if !described.contains(kind) {
                run.recovery.operations.forget(kind);
            } else if !run.is_scripted {
                run.recovery.operations.expect(kind);
            }
        }

        // The end of a short list was reserved for now, and is made in order.
        let nodes = self.client_nodes().and(self.members());
        for _ in 0..self
            .listing
            .reserved(self.cluster.run.recovery.ended_before_heal)
        {
            if let Some(node) = self.next_of(nodes) {
                self.call_drawn(node, |_, _| true);
            }
        }

        let mut probers = BTreeMap::from_iter(nodes.iter().map(|node| (node, Prober::default())));
        self.pursue_if_healthy(self.watch(), |this| {
            this.probe_kinds(&mut probers);
            this.cure_refusals(nodes);
            this.pending_kinds(&probers).0
        });
        if self.is_running() && !super::patience::is_over(&self.cluster.run, &self.cluster.nodes) {
            let exhausted = self.pending_kinds(&probers).1;
            let run = &mut self.cluster.run;
            run.evidence
                .omissions
                .extend(run.recovery.operations.omissions(run.log.injected().len()));
            run.recovery
                .stalls
                .extend(exhausted.into_iter().map(Work::cut_short));
        }
    }

    /// Divides the pending kinds into those that can be tried again, and those of which the workload has no more.
    fn pending_kinds(&self, probers: &BTreeMap<NodeId, Prober>) -> (Vec<Work>, Vec<Work>) {
        let (mut open, mut exhausted) = (Vec::new(), Vec::new());
        for (kind, work) in self.operations().pending_kinds() {
            let concerned = || {
                probers
                    .iter()
                    .filter(|it| work.nodes.is_empty() || work.nodes.contains(*it.0))
            };
            if concerned().any(|it| !it.1.unavailable.contains(kind)) {
                open.push(work);
            } else if concerned().next().is_some() {
                exhausted.push(work);
            }
        }
        (open, exhausted)
    }

    /// Tries each wanted kind once at each node. The nodes work in parallel, on one key if possible.
    fn probe_kinds(&mut self, probers: &mut BTreeMap<NodeId, Prober>) {
        for prober in probers.values_mut() {
            prober.tried.clear();
        }

        while self.can_probe() {
            let mut calls: Vec<(usize, Call)> = Vec::new();
            for (node, prober) in &mut *probers {
                let probe = self.next_probe(*node, prober, calls.first().map(|it| &it.1));
                calls.extend(probe);
            }
            if calls.is_empty() {
                return;
            }
            self.call(calls);
        }
    }

    /// Draws the next probe of a node in this round. It resembles the `first` one of another node, if it can.
    fn next_probe(
        &self,
        node: NodeId,
        prober: &mut Prober,
        first: Option<&Call>,
    ) -> Option<(usize, Call)> {
        let operations = self.operations();
        let wanted = &(&operations.wanted(node) - &prober.tried) - &prober.unavailable;
        if wanted.is_empty() {
            return None;
        }

        let is_own = self.cluster.run.plan.has_own_workload();
        let is_wanted = |call: &Call| wanted.contains(operations.kind_of(call));
        let similar = first
            .filter(|it| !is_own && is_wanted(it))
            .and_then(|first| {
                self.draw(node, |it| {
                    (it.function, &it.key) == (first.function, &first.key) && is_wanted(it)
                })
            });
        if let Some(probe) = similar.or_else(|| self.draw(node, is_wanted)) {
            prober.tried.insert(operations.kind_of(&probe.1));
            return Some(probe);
        }

        let is_possible = !is_own && wanted.iter().any(|it| operations.has_worked_at(it, node));
        if !is_possible || prober.detours >= DETOURS_MAX {
            prober.unavailable.extend(wanted);
            return None;
        }
        if self
            .attempts()
            .iter()
            .rfind(|it| it.node == node)
            .is_some_and(|it| it.is_timeout)
        {
            prober.tried.extend(wanted);
        }
        prober.detours += 1;
        self.draw(node, |_| true)
    }

    /// Gives the kinds that were only refused a better chance, by changing the data.
    fn cure_refusals(&mut self, nodes: NodeSet) {
        let declarations = self.cluster.run.plan.declarations();
        for kind in self.operations().refused_kinds() {
            let is_exact =
                declarations.of(kind).effect == Effect::CompareAndSet && self.retry_cas(kind);
            if !is_exact {
                let changes =
                    Vec::from_iter(nodes.iter().filter_map(|node| self.draw(node, |_| true)));
                self.call(changes);
            }
        }
    }

    pub(super) fn probe_keys(&mut self) {
        if self.fresh.is_none() || self.operations().updating().is_empty() {
            return;
        }
        self.pursue_if_healthy(self.watch(), Self::update_keys);

        // A workload may retire a key before it can be tried again.
        let has_stalled = self
            .cluster
            .run
            .recovery
            .stalls
            .iter()
            .any(|it| matches!(it.work.part, Part::Key(_)));
        let failed = self
            .operations()
            .pending_keys()
            .into_values()
            .find(|it| it.detail.is_some() && it.nodes.is_empty());
        if let Some(Work {
            part: Part::Key(key),
            ..
        }) = failed
            && !has_stalled
            && self.can_probe()
        {
            self.cluster
                .run
                .evidence
                .omit(Omission::KeyNotRetried { key });
        }
    }

    /// Tries to update each pending key, at one node after another. Returns the work of those that have failed.
    fn update_keys(&mut self) -> Vec<Work> {
        let (updating, nodes) = (
            self.operations().updating(),
            self.client_nodes().and(self.members()),
        );
        let mut failed = BTreeSet::new();
        let mut left = usize::MAX;
        // A node may have given up before it came to its own keys.
        while std::mem::replace(&mut left, self.operations().pending_keys().len()) > left {
            for node in nodes
                .and(updating)
                .iter()
                .chain(nodes.without(updating).iter())
            {
                failed.extend(self.update_keys_at(node));
            }
        }

        let mut pending = self.operations().pending_keys();
        pending.retain(|key, _| failed.contains(key));
        pending.into_values().collect()
    }

    /// Tries the pending keys at one node, and returns those that have failed.
    fn update_keys_at(&mut self, node: NodeId) -> Vec<Value> {
        let declarations = self.cluster.run.plan.declarations();
        let mut untried = self.operations().pending_keys();
        untried.retain(|_, it| it.nodes.is_empty() || it.nodes.contains(node));

        let (mut failed, mut unknown) = (Vec::new(), 0);
        while !untried.is_empty() && unknown < UNKNOWN_KEYS_MAX {
            let draw = |is_wanted: &dyn Fn(&Value) -> bool| {
                self.draw(node, |it| {
                    !declarations.of(it.function).may_be_refused()
                        && self.operations().keys_of(it).iter().any(is_wanted)
                })
            };
            // The same keys are retried first in each round, so that their deadlines can pass.
            let retry = untried
                .iter()
                .find(|it| it.1.detail.is_some())
                .and_then(|(first, _)| draw(&|key| key == first));
            let call = retry.or_else(|| draw(&|key| untried.contains_key(key)));
            let Some(ended) = self.call(call).pop() else {
                break;
            };

            unknown += usize::from(ended.kind == Kind::Info);
            for key in self.operations().keys_of(&ended.call) {
                untried.remove(&key);
                failed.extend((ended.kind != Kind::Ok).then_some(key));
            }
        }
        failed
    }
}
