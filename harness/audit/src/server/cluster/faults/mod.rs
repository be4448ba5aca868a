//! Decides which faults a cluster can take, and carries out those that need an operator.
//!
//! For example, the nemesis asks for `stop n1 n2`. `admit` reduces that to `stop n1`, because only a minority may be down.
//! `begin` sends n1 its signal, and `end` starts it again.

pub(super) mod bootstrap;
mod evidence;
mod list;
mod membership;
mod tolerance;

use std::collections::BTreeSet;

use tribunal_engine::plan::nemesis::{Fault, ServerFault};
use tribunal_histories::NodeId;

use self::bootstrap::Bootstrap;
use self::list::Entry;
pub(crate) use self::list::{add_applicable_faults, offer_faults};
pub use self::list::{faults_on_request, server_faults};
use self::membership::Operator;
use self::tolerance::{Tolerance, limit_corruption, spare_only_copy};
use super::clients::Clients;
use super::context::RunContext;
use super::nodes::Nodes;

#[derive(Default)]
pub(super) struct Faults {
    /// The faults of servers that have not ended, with their nodes.
    active: BTreeSet<(ServerFault, NodeId)>,
    tolerance: Tolerance,
    bootstrap: Bootstrap,
    operator: Operator,
    /// The end of the last requested period without faults that has been handled.
    calmed_until_us: u64,
}

impl Faults {
    /// Confirms the first members, before any fault changes them.
    pub(super) fn set_up(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        stop: &dyn Fn() -> bool,
    ) {
        self.operator.check_first_members(run, nodes, clients, stop);
    }

    /// Reduces a fault to the part that the cluster can take now. Returns `None` if nothing is left.
    pub(super) fn admit(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        mut fault: Fault,
    ) -> Option<Fault> {
        // An end that matched no active fault would leave its nodes damaged during the final checks.
        assert!(fault.is_resolved(), "{fault}");

        fault.prefer_user_defined(|name| run.plan.settings.tables.faults.own_named(name).is_some());
        spare_only_copy(run, &self.active, &mut fault);
        if !fault.is_end() {
            if run.now_us() < nodes.quiet_until_us() || self.bootstrap.is_active() {
                return None;
            }
            fault = self
                .tolerance
                .tolerated(run, nodes, limit_corruption(run, nodes, fault)?)?;
        }
        self.bootstrap.watch_majority(run, nodes, &fault);
        Some(fault)
    }

    /// Records a fault that is injected without being admitted.
    pub(super) fn note(&mut self, run: &RunContext, nodes: &mut Nodes, fault: &Fault) {
        self.bootstrap.watch_majority(run, nodes, fault);
    }

    pub(super) fn begin(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        fault: ServerFault,
        targets: &BTreeSet<NodeId>,
    ) {
        let each = targets.iter().copied();
        if fault.has_end() {
            self.active.extend(each.clone().map(|node| (fault, node)));
        }

        match fault {
            ServerFault::User(fault) => {
                each.for_each(|node| nodes.queue_script(run, fault, node, false))
            }
            ServerFault::BuiltIn(spec) => (Entry::of(spec).begin)(nodes, run, each.collect()),
            ServerFault::Members(change) => self
                .operator
                .change_members(run, nodes, clients, change, targets),
            ServerFault::Stored(name) => unreachable!("`{name}` was not resolved"),
        }
    }

    pub(super) fn end(&mut self, run: &mut RunContext, nodes: &mut Nodes, fault: ServerFault) {
        for (_, node) in self.active.extract_if(.., |it| it.0 == fault) {
            match fault {
                ServerFault::User(fault) => nodes.queue_script(run, fault, node, true),
                ServerFault::BuiltIn(spec) => {
                    let end = Entry::of(spec).end.expect("an active fault has an end");
                    end(nodes, run, node);
                }
                ServerFault::Members(_) | ServerFault::Stored(_) => {
                    unreachable!("{fault:?} is never active")
                }
            }
        }
    }

    /// Continues the changes of members and the bootstrap.
    pub(super) fn poll(&mut self, run: &mut RunContext, nodes: &mut Nodes, clients: &mut Clients) {
        self.operator.poll(run, nodes, clients);
        self.bootstrap
            .poll(run, nodes, clients, !self.active.is_empty());
    }

    /// Returns whether [`poll`](Self::poll) has work to do.
    pub(super) fn are_busy(&self, run: &RunContext) -> bool {
        self.bootstrap.is_active() || self.operator.is_active(run)
    }

    /// Returns a round that ends all current faults, if a time without faults has just begun.
    pub(super) fn pending_ends(
        &mut self,
        run: &RunContext,
        nodes: &Nodes,
    ) -> Option<Vec<(u64, Fault)>> {
        let (now_us, until_us) = (run.now_us(), nodes.quiet_until_us());
        if std::mem::replace(&mut self.calmed_until_us, until_us) == until_us {
            return None;
        }

        let mut ends = run.log.remedies();
        ends.extend([
            Fault::Resume {
                nodes: nodes.ids().collect(),
            },
            Fault::Restart {
                nodes: nodes.ids().collect(),
            },
        ]);
        Some(ends.into_iter().map(|end| (now_us, end)).collect())
    }

    /// Completes the operator's work after the last fault.
    pub(super) fn finish(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        stop: &dyn Fn() -> bool,
    ) {
        self.bootstrap.finish(run, nodes, clients, stop);
        nodes.finish_scripts(run, stop);
        self.operator.settle_members(run, nodes, clients, stop);
    }

    /// Requests one more change of members, if the run has requested any. Returns whether it has happened.
    pub(super) fn probe_members(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        stop: &dyn Fn() -> bool,
    ) -> Option<bool> {
        self.operator.probe(run, nodes, clients, stop)
    }

    pub(super) fn stop(&mut self) {
        self.operator.disconnect();
    }
}
