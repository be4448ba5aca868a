//! Waits for a cluster after its faults, and records where its threads wait if it hangs.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tribunal_checkers::Verdict;
use tribunal_engine::judge::evidence::Omission;
use tribunal_engine::plan::declarations::defaults::{CRASH, usual_name};
use tribunal_engine::plan::nemesis::Fault;
use tribunal_engine::run::coverage::Coverage;
use tribunal_histories::{Kind, NodeId, Value};
use tribunal_virtual_time::threads;

use super::clients::Clients;
use super::context::RunContext;
use super::faults::bootstrap::fault_for_operator;
use super::nodes::Nodes;
use crate::config::reply::MISSING_PART;
use crate::output::shown;
use crate::platform::hosts::host_of_node;
use crate::server::client::results::shows_data;
use crate::server::failure::failed;
use crate::server::hang::Hang;
use crate::server::recovery::{GRACE_US, Patience, Problem};
use crate::{Time, embedded};

/// Time limit for probes if the file sets none, and their failure would prove nothing.
const SHORT_WAIT_US: u64 = 15_000_000;

/// Returns the error of an operation as a part of a sentence.
fn error_text(error: &Value) -> String {
    match error.as_name() {
        Some(text) => shown(text),
        None if error.is_nil() => "no reason given".to_owned(),
        None => shown(&error.to_string()),
    }
}

#[derive(Default)]
pub(super) struct RecoveryWatch {
    /// The failure of a health check after the faults, until the final reads have shown whether the cluster hangs.
    unhealthy: Option<Verdict>,
    pub(super) hang: Option<Hang>,
}

impl RecoveryWatch {
    /// Waits until all nodes are healthy after the last fault.
    pub(super) fn wait(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        stop: &dyn Fn() -> bool,
    ) {
        let (since_us, patience) = (run.now_us(), patience(run, nodes));
        if run.has_begun {
            let faults = run.log.injected().len();
            run.recovery.lock().begin(since_us, faults, patience);
        }
        let is_patient = run.has_begun
            && patience.probes_us.is_some()
            && (can_prove_hang(run) || patience.finals_us.is_some());

        loop {
            nodes.ids().for_each(|node| nodes.retry_health_check(node));
            nodes.wait_until_healthy(run, stop);
            let has_timed_out = nodes
                .iter()
                .filter(|it| !run.membership.outside().contains(it.id))
                .any(|it| matches!(it.health.get(), Some(Err(_))));
            if !is_patient || !has_timed_out || nodes.has_crashed() || stop() {
                return;
            }

            let failure = run.failure.take();
            if run.now_us() >= since_us + patience.finals_us.unwrap_or_default() {
                // The final reads show whether the whole cluster hangs.
                self.unhealthy = failure;
                return;
            }
        }
    }

    /// Records how the recovery has ended.
    pub(super) fn judge(
        &mut self,
        run: &mut RunContext,
        nodes: &Nodes,
        clients: &Clients,
        coverage: &mut Coverage,
    ) {
        let unhealthy = self.unhealthy.take();
        let problems = unrecovered_operations(run, clients);
        if let Some(fault) = fault_for_operator(run, nodes) {
            let mut is_down = unhealthy.is_some() || !problems.is_empty();
            for node in coverage.nodes.values_mut().filter(|it| it.last.ok == 0) {
                is_down |= std::mem::take(&mut node.last).total() > 0;
            }
            if is_down {
                run.evidence.omit(Omission::OperatorNeeded { fault });
            }
            return;
        }

        let (hung, error) = {
            let recovery = run.recovery.lock();
            (recovery.hung.clone(), recovery.error.clone())
        };
        if let Some(name) = undefined_final_operation(run)
            && !hung.is_empty()
        {
            let why =
                format!("the subject file has no [operation.{name}], which the final reads need");
            run.abort(failed(why));
            return;
        }
        if !hung.is_empty()
            && let Some(error) = error.as_ref().filter(|it| may_be_wrong_path(run, it))
        {
            let why = format!(
                "no read has returned data, so check `result` in the subject file: {}",
                error_text(error)
            );
            run.abort(failed(why));
            return;
        }
        if !hung.is_empty() && can_prove_hang(run) {
            // A minority hangs only by timeouts.
            let is_total = clients.client_nodes(run).len() == hung.len();
            let error = if is_total { error } else { None };
            self.record_hang(run, nodes, clients, hung, None, error.as_ref());
            return;
        }

        check_final_operations(run);
        for (operation, problem) in problems {
            self.report(run, nodes, clients, operation, problem);
        }
        if self.hang.is_none() {
            run.failure = run.failure.take().or(unhealthy);
        }
    }

    fn report(
        &mut self,
        run: &mut RunContext,
        nodes: &Nodes,
        clients: &Clients,
        kind: &str,
        problem: Problem,
    ) {
        let operation = shown(kind);
        let omission = match problem {
            Problem::Stuck { node, error } if can_prove_hang(run) => {
                let targets = node.map_or_else(|| clients.client_nodes(run), |node| [node].into());
                self.record_hang(
                    run,
                    nodes,
                    clients,
                    targets.into_iter().collect(),
                    Some(operation),
                    Some(&error),
                );
                return;
            }
            Problem::Stuck { node, error } | Problem::Failing { node, error } => {
                Omission::OperationNotRecovered {
                    operation,
                    node: node.map(|node| run.plan.settings.label(node)),
                    error: error_text(&error),
                    has_never_worked: run.recovery.lock().kinds.has_never_worked(kind),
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
        run.evidence.omit(omission);
    }

    fn record_hang(
        &mut self,
        run: &RunContext,
        nodes: &Nodes,
        clients: &Clients,
        hung: Vec<NodeId>,
        operation: Option<String>,
        error: Option<&Value>,
    ) {
        // Other nodes may be what these are waiting for.
        let threads_of = |node| threads::list(host_of_node(node)).unwrap_or_default();
        let jumps = run.log.injected().iter().map(|(_, fault)| match fault {
            Fault::ClockBump { ahead_us, .. } => ahead_us.unsigned_abs(),
            _ => 0,
        });
        let has_exited =
            |node: &NodeId| nodes[*node].has_completed && !run.plan.settings.group_of(*node).is_job;
        let hang = Hang {
            exited: nodes.ids().filter(has_exited).collect(),
            threads: nodes.ids().map(threads_of).collect(),
            is_total: clients.client_nodes(run).len() == hung.len(),
            nodes: hung,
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

/// Returns whether a system that does not recover in time is certainly wrong.
fn can_prove_hang(run: &RunContext) -> bool {
    run.plan.time == Time::Virtual && run.plan.trial.is_none()
}

fn patience(run: &RunContext, nodes: &Nodes) -> Patience {
    let settings = &run.plan.settings;
    if run.failure.is_some() || nodes.has_crashed() {
        return Patience::default();
    }
    if fault_for_operator(run, nodes).is_some() {
        return Patience {
            probes_us: Some(0),
            ..Patience::default()
        };
    }

    let limit_us = if can_prove_hang(run) {
        Some(settings.recovery_limit_us())
    } else {
        settings.declared_recovery_us()
    };
    let faults = &settings.tables.faults;
    let declared_us = faults.declared_recovery_us();
    let short_us = declared_us.unwrap_or(SHORT_WAIT_US + faults.settle_us());
    let after_settling = |limit_us: u64| limit_us.max(faults.settle_us() + limit_us.min(GRACE_US));
    Patience {
        finals_us: limit_us.map(after_settling),
        probes_us: Some(limit_us.unwrap_or_default().max(short_us)),
    }
}

/// Returns whether an error comes from a path into the reply that has never selected any data.
fn may_be_wrong_path(run: &RunContext, error: &Value) -> bool {
    let mut successes = run.log.events().iter().filter(|it| it.kind == Kind::Ok);
    error
        .as_name()
        .is_some_and(|it| it.starts_with(MISSING_PART))
        && !successes.any(|it| {
            let operation = run.plan.declarations().of(&it.function);
            !operation.is_update(&it.value) && shows_data(operation, &it.value)
        })
}

/// Returns a final operation for which the built-in client has no table, so that no node was asked.
fn undefined_final_operation(run: &RunContext) -> Option<&'static str> {
    let tables = &run.plan.settings.tables;
    let program = tables.client.get_ref().program(run.plan.workload.name);
    if program.is_some() || run.plan.database_protocol().is_some() || embedded::host().is_some() {
        return None;
    }

    let recovery = run.recovery.lock();
    let mut functions = recovery
        .finals
        .iter()
        .map(|(_, call)| usual_name(call.function));
    functions.find(|name| *name != CRASH && !tables.operation.contains_key(*name))
}

/// Lists the kinds of operations that are not known to work again, if the probes have run to their end.
fn unrecovered_operations(run: &RunContext, clients: &Clients) -> Vec<(&'static str, Problem)> {
    let recovery = run.recovery.lock();
    if recovery.probing_us.is_empty()
        || recovery.is_probing()
        || run.is_over.load(Ordering::Relaxed)
    {
        return Vec::new();
    }
    recovery.kinds.problems(clients.client_nodes(run).len())
}

/// Records a final operation that got no answer. A Rust test has its own rule for these.
fn check_final_operations(run: &mut RunContext) {
    if embedded::host().is_some() {
        return;
    }
    let label = |node| run.plan.settings.label(node);
    let unanswered = run.recovery.lock().answers.unanswered(label);
    if let Some(operation) = unanswered {
        run.evidence
            .omit(Omission::FinalOperationFailed { operation });
    }
}
