//! Waits for a cluster after its faults, and records where its threads wait if it hangs.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tribunal_engine::judge::evidence::Omission;
use tribunal_engine::plan::declarations::defaults::{CRASH, usual_name};
use tribunal_engine::plan::nemesis::{CORRUPTION, Fault, Selection};
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::run::system::SystemUnderTest;
use tribunal_histories::{Kind, NodeId, Value};
use tribunal_virtual_time::threads;

use super::Cluster;
use crate::config::claims::claimed_name;
use crate::config::reply::MISSING_PART;
use crate::output::shown;
use crate::platform::hosts::host_of_node;
use crate::platform::process::node::ServerNode;
use crate::server::client::results::shows_data;
use crate::server::failure::failed;
use crate::server::hang::Hang;
use crate::server::recovery::{GRACE_US, Patience, Problem};
use crate::{Time, embedded};

/// How long probes are repeated if the file sets no time, and their failure would prove nothing.
const SHORT_WAIT_US: u64 = 15_000_000;

/// Returns the error of an operation as a part of a sentence.
fn error_text(error: &Value) -> String {
    match error.as_name() {
        Some(text) => shown(text),
        None if error.is_nil() => "no reason given".to_owned(),
        None => shown(&error.to_string()),
    }
}

impl Cluster {
    /// Returns whether a system that does not recover in time is certainly wrong.
    fn can_prove_hang(&self) -> bool {
        self.plan.time == Time::Virtual && self.plan.trial.is_none()
    }

    fn patience(&self) -> Patience {
        let settings = &self.plan.settings;
        if self.failure.is_some() || !self.crashed.is_empty() {
            return Patience::default();
        }
        if self.fault_for_operator().is_some() {
            return Patience {
                probes_us: Some(0),
                ..Patience::default()
            };
        }

        let limit_us = if self.can_prove_hang() {
            Some(settings.recovery_limit_us())
        } else {
            settings.declared_recovery_us()
        };
        let faults = &settings.tables.faults;
        let declared_us = faults.declared_recovery_us();
        let short_us = declared_us.unwrap_or(SHORT_WAIT_US + faults.settle_us());
        let after_settling =
            |limit_us: u64| limit_us.max(faults.settle_us() + limit_us.min(GRACE_US));
        Patience {
            finals_us: limit_us.map(after_settling),
            probes_us: Some(limit_us.unwrap_or_default().max(short_us)),
        }
    }

    /// Waits until all nodes are healthy after the last fault.
    pub(super) fn await_recovery(&mut self, stop: &dyn Fn() -> bool) {
        let (since_us, patience) = (self.now_us(), self.patience());
        if self.has_begun {
            let faults = self.run_log.injected().len();
            self.recovery.lock().begin(since_us, faults, patience);
        }
        let is_patient = self.has_begun
            && patience.probes_us.is_some()
            && (self.can_prove_hang() || patience.finals_us.is_some());

        loop {
            self.nodes
                .iter_mut()
                .for_each(ServerNode::retry_health_check);
            self.wait_until_healthy(stop);
            let has_timed_out = self
                .nodes
                .iter()
                .filter(|it| !self.membership.outside().contains(it.id))
                .any(|it| matches!(it.health.get(), Some(Err(_))));
            if !is_patient || !has_timed_out || !self.crashed.is_empty() || stop() {
                return;
            }

            let failure = self.failure.take();
            if self.now_us() >= since_us + patience.finals_us.unwrap_or_default() {
                // The final reads show whether the whole cluster hangs.
                self.unhealthy = failure;
                return;
            }
        }
    }

    /// Returns a fault of this run from which the subject need not recover, because no operator helps it.
    pub(super) fn fault_for_operator(&self) -> Option<String> {
        if self.is_beyond_repair() {
            return Some(CORRUPTION.to_owned());
        }
        if self.plan.settings.tables.bootstrap.is_some() {
            return None;
        }
        self.fault_needing_operator()
    }

    /// Returns a fault of this run that `needs_operator` lists.
    pub(super) fn fault_needing_operator(&self) -> Option<String> {
        let named = &self.plan.settings.tables.faults.needs_operator;
        let faults = self.run_log.injected().iter().map(|it| &it.1);
        let families = Selection::for_faults(faults.filter(|_| !named.is_empty())).families();
        let name = named.iter().find(|name| {
            families
                .iter()
                .any(|it| claimed_name(it.name) == name.get_ref())
        })?;
        Some(name.get_ref().clone())
    }

    /// Records how the recovery has ended.
    pub(super) fn judge_recovery(&mut self, coverage: &mut Coverage) {
        let unhealthy = self.unhealthy.take();
        let problems = self.problems();
        if let Some(fault) = self.fault_for_operator() {
            let mut is_down = unhealthy.is_some() || !problems.is_empty();
            for node in coverage.nodes.values_mut().filter(|it| it.last.ok == 0) {
                is_down |= std::mem::take(&mut node.last).total() > 0;
            }
            if is_down {
                self.evidence.omit(Omission::OperatorNeeded { fault });
            }
            return;
        }

        let (hung, error) = {
            let recovery = self.recovery.lock();
            (recovery.hung.clone(), recovery.error.clone())
        };
        if let Some(name) = self.undefined_final_operation()
            && !hung.is_empty()
        {
            let why =
                format!("the subject file has no [operation.{name}], which the final reads need");
            self.failure.get_or_insert_with(|| failed(why));
            return;
        }
        if !hung.is_empty()
            && let Some(error) = error.as_ref().filter(|it| self.may_be_wrong_path(it))
        {
            let why = format!(
                "no read has returned data, so check `result` in the subject file: {}",
                error_text(error)
            );
            self.failure.get_or_insert_with(|| failed(why));
            return;
        }
        if !hung.is_empty() && self.can_prove_hang() {
            // A minority hangs only by timeouts.
            let is_total = self.client_nodes().len() == hung.len();
            let error = if is_total { error } else { None };
            self.record_hang(hung, None, error.as_ref());
            return;
        }

        self.check_final_operations();
        for (operation, problem) in problems {
            self.report(operation, problem);
        }
        if self.hang.is_none() {
            self.failure = self.failure.take().or(unhealthy);
        }
    }

    /// Returns whether an error comes from a path into the reply that has never selected any data.
    fn may_be_wrong_path(&self, error: &Value) -> bool {
        let mut successes = self
            .run_log
            .events()
            .iter()
            .filter(|it| it.kind == Kind::Ok);
        error
            .as_name()
            .is_some_and(|it| it.starts_with(MISSING_PART))
            && !successes.any(|it| {
                let operation = self.plan.declarations().of(&it.function);
                !operation.is_update(&it.value) && shows_data(operation, &it.value)
            })
    }

    /// Returns a final operation for which the built-in client has no table, so that no node was asked.
    fn undefined_final_operation(&self) -> Option<&'static str> {
        let tables = &self.plan.settings.tables;
        let program = tables.client.get_ref().program(self.plan.workload.name);
        if program.is_some()
            || self.plan.database_protocol().is_some()
            || embedded::host().is_some()
        {
            return None;
        }

        let recovery = self.recovery.lock();
        let mut functions = recovery
            .finals
            .iter()
            .map(|(_, call)| usual_name(call.function));
        functions.find(|name| *name != CRASH && !tables.operation.contains_key(*name))
    }

    fn client_nodes(&self) -> BTreeSet<NodeId> {
        (0..self.plan.clients())
            .map(|it| self.node_of_client(it))
            .collect()
    }

    /// Lists the kinds of operations that are not known to work again, if the probes have run to their end.
    fn problems(&self) -> Vec<(&'static str, Problem)> {
        let recovery = self.recovery.lock();
        if recovery.probing_us.is_empty()
            || recovery.is_probing()
            || self.is_over.load(Ordering::Relaxed)
        {
            return Vec::new();
        }
        recovery.kinds.problems(self.client_nodes().len())
    }

    fn report(&mut self, kind: &str, problem: Problem) {
        let operation = shown(kind);
        let omission = match problem {
            Problem::Stuck { node, error } if self.can_prove_hang() => {
                let nodes = node.map_or_else(|| self.client_nodes(), |node| [node].into());
                self.record_hang(nodes.into_iter().collect(), Some(operation), Some(&error));
                return;
            }
            Problem::Stuck { node, error } | Problem::Failing { node, error } => {
                Omission::OperationNotRecovered {
                    operation,
                    node: node.map(|node| self.plan.settings.label(node)),
                    error: error_text(&error),
                    has_never_worked: self.recovery.lock().kinds.has_never_worked(kind),
                }
            }
            Problem::Refused { error } => Omission::OperationRefused {
                operation,
                error: error_text(&error),
            },
            Problem::NotTried { has_other_update } => Omission::OperationNotRetried {
                operation,
                has_other_update,
            },
        };
        self.evidence.omit(omission);
    }

    /// Records a final operation that got no answer. A Rust test has its own rule for these.
    fn check_final_operations(&mut self) {
        if embedded::host().is_some() {
            return;
        }
        let label = |node| self.plan.settings.label(node);
        let unanswered = self.recovery.lock().answers.unanswered(label);
        if let Some(operation) = unanswered {
            self.evidence
                .omit(Omission::FinalOperationFailed { operation });
        }
    }

    fn record_hang(
        &mut self,
        nodes: Vec<NodeId>,
        operation: Option<String>,
        error: Option<&Value>,
    ) {
        // Other nodes may be what these are waiting for.
        let threads_of = |node| threads::list(host_of_node(node)).unwrap_or_default();
        let jumps = self
            .run_log
            .injected()
            .iter()
            .map(|(_, fault)| match fault {
                Fault::ClockBump { ahead_us, .. } => ahead_us.unsigned_abs(),
                _ => 0,
            });
        let has_exited = |node: &NodeId| {
            self.nodes[node.index()].has_completed && !self.plan.settings.group_of(*node).is_job
        };
        let hang = Hang {
            exited: NodeId::all(self.nodes.len()).filter(has_exited).collect(),
            threads: NodeId::all(self.nodes.len()).map(threads_of).collect(),
            is_total: self.client_nodes().len() == nodes.len(),
            nodes,
            operation,
            error: error.map(error_text),
            clock_jump: Duration::from_micros(jumps.max().unwrap_or_default()),
            others: Vec::new(),
        };

        match &mut self.hang {
            Some(first) => first.others.push(hang),
            None => self.hang = Some(hang),
        }
    }
}
