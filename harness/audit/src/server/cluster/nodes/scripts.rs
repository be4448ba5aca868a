//! Runs the programs that begin and end user-defined faults at nodes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tribunal_engine::plan::nemesis::OwnFault;
use tribunal_histories::NodeId;

use super::Nodes;
use crate::config::topology::ProcessOwner;
use crate::platform::process::program::TICK;
use crate::server::cluster::context::RunContext;
use crate::server::failure::failed;
use crate::server::plugins::fault::Order;

impl Nodes {
    /// Queues the program that begins or ends a user-defined fault at a node.
    pub(crate) fn queue_script(
        &mut self,
        run: &mut RunContext,
        fault: OwnFault,
        node: NodeId,
        is_end: bool,
    ) {
        let settings = Arc::clone(&run.plan.settings);
        let Some(table) = settings.tables.faults.own_named(fault.name) else {
            return run.abort(failed(format!(
                "the subject file no longer defines the fault `{fault}`"
            )));
        };
        // The program may do anything to the node's files.
        self.disks.copier.note_damage(node);

        let command = if is_end {
            table.end.as_ref()
        } else {
            Some(&table.begin)
        };
        let Some(command) = command else {
            return;
        };

        let owner = Some(ProcessOwner::Node(node));
        let start = run.program(owner, command.get_ref(), &BTreeMap::new(), fault.name);
        let Some(mut start) = run.ok_or_abort(start) else {
            return;
        };
        // It does not belong to the node, so it is neither killed nor cut off with it.
        start.owner = None;
        let identity = &self.servers[node.index()].start.inside.identity;
        start
            .inside
            .identity
            .host_name
            .clone_from(&identity.host_name);
        let what = if is_end {
            format!("the end of {fault}")
        } else {
            fault.to_string()
        };
        let timeout = Duration::from_millis(*table.timeout_ms.get_ref());
        self.scripts.orders.push(Order {
            node,
            what,
            start,
            timeout,
            since: Instant::now(),
            running: None,
            is_disturbed: false,
        });
        self.poll_scripts(run);
    }

    /// Starts the next programs of user-defined faults, and notes if one failed.
    pub(super) fn poll_scripts(&mut self, run: &mut RunContext) {
        self.poll_stops(run);

        let stopped = run.membership.stopped;
        self.scripts.orders.retain(|it| !stopped.contains(it.node));
        let is_healthy = |node: NodeId| self.servers[node.index()].is_healthy();
        if let Err(failure) = self.scripts.poll(is_healthy) {
            run.failure.get_or_insert(*failure);
        }
    }

    /// Waits until the programs of all user-defined faults have ended.
    pub(crate) fn finish_scripts(&mut self, run: &mut RunContext, stop: &dyn Fn() -> bool) {
        while !self.scripts.orders.is_empty() && run.failure.is_none() && !stop() {
            std::thread::sleep(TICK / 2);
            self.poll_scripts(run);
        }
    }
}
