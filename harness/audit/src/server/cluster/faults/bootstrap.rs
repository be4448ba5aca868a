//! Restarts a cluster that has lost its majority, with the operator's command from `[bootstrap]`.
//!
//! For example, n1 and n2 of three are killed at second 3, for a second. No new fault begins from then on. At second 4,
//! n3 is stopped too, the command runs, and all three start. When they are healthy, the faults continue.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::plan::nemesis::{Fault, Grudge};
use tribunal_engine::run::coverage::Coverage;
use tribunal_histories::{NodeId, NodeSet};

use super::list::SECTOR;
use super::tolerance::victims_of;
use crate::config::tables::faults::BootstrapTable;
use crate::platform::process::program::{Program, TICK};
use crate::server::cluster::clients::Clients;
use crate::server::cluster::context::RunContext;
use crate::server::cluster::nodes::stops::StopReason;
use crate::server::cluster::nodes::{BootstrapState, Nodes};

/// The name of the command's log, and of a bootstrap among the faults.
const BOOTSTRAP: &str = "bootstrap";

/// The pause before a failed command is repeated.
const RETRY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Bootstrap {
    stage: Stage,
    /// The current partition.
    grudge: Grudge,
    /// The nodes that the nemesis has killed, and has yet to restart.
    killed: NodeSet,
}

#[derive(Default)]
enum Stage {
    #[default]
    Idle,
    /// The majority is lost, and some faults have not ended.
    Lost,
    Stopping,
    /// The command runs, or is repeated at the time `due`.
    Command {
        program: Option<Program>,
        due: Instant,
        deadline: Instant,
    },
    Starting {
        deadline: Instant,
    },
}

impl Bootstrap {
    /// Returns whether the cluster waits for the operator, or is being restarted.
    pub(super) fn is_active(&self) -> bool {
        !matches!(self.stage, Stage::Idle)
    }

    fn enter(&mut self, run: &RunContext, nodes: &mut Nodes, stage: Stage) {
        let is_offline = run
            .plan
            .settings
            .tables
            .bootstrap
            .as_ref()
            .is_some_and(|it| it.offline);
        nodes.set_bootstrap_state(match stage {
            Stage::Idle => BootstrapState::Idle,
            Stage::Lost | Stage::Stopping | Stage::Command { .. } if is_offline => {
                BootstrapState::Offline
            }
            _ => BootstrapState::Active,
        });
        self.stage = stage;
    }

    /// Notes whether a fault that is about to be injected takes the majority away.
    pub(super) fn watch_majority(&mut self, run: &RunContext, nodes: &mut Nodes, fault: &Fault) {
        if run.plan.settings.tables.bootstrap.is_none() {
            return;
        }
        let victims = victims_of(fault);

        match fault {
            Fault::Partition(grudge) => self.grudge = grudge.clone(),
            Fault::Heal => self.grudge = Grudge::default(),
            Fault::Kill { .. } => self.killed = self.killed.or(victims),
            Fault::Restart { nodes: restarted } => {
                restarted.iter().for_each(|it| self.killed.remove(*it))
            }
            _ => {}
        }
        if fault.is_end() || self.is_active() {
            return;
        }

        let mut restarting = nodes.restarting(run);
        if !matches!(fault, Fault::Pause { .. }) {
            restarting = restarting.or(victims);
        }
        let (down, grudge) = (nodes.down(run).or(victims), &self.grudge);
        let is_lost = |voters: NodeSet| {
            let up = voters.without(down).iter();
            let reached = |node| {
                NodeSet::from_iter(
                    up.clone()
                        .filter(|it| !grudge.drops(node, *it) && !grudge.drops(*it, node)),
                )
            };
            !voters.and(restarting).is_empty()
                && !up.clone().any(|node| voters.has_majority_in(reached(node)))
        };
        if nodes
            .voter_sets(run, run.membership.members().spares)
            .into_iter()
            .any(is_lost)
        {
            self.enter(run, nodes, Stage::Lost);
        }
    }

    fn have_outages_ended(&self, run: &RunContext, nodes: &Nodes) -> bool {
        self.grudge.is_empty()
            && self
                .killed
                .without(nodes.up(run).into_iter().collect())
                .is_empty()
            && nodes.paused().is_empty()
            && !nodes.has_full_disk()
    }

    /// Moves on to the next stage if it is due. The operator waits while a fault of servers is active.
    pub(super) fn poll(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        has_active_fault: bool,
    ) {
        let settings = Arc::clone(&run.plan.settings);
        let Some(table) = &settings.tables.bootstrap else {
            return;
        };
        let now = Instant::now();
        let outside = run.membership.outside();
        let is_back = nodes
            .iter()
            .all(|it| it.is_healthy() || outside.contains(it.id));

        match self.stage {
            Stage::Lost if self.have_outages_ended(run, nodes) && !has_active_fault => {
                self.enter(run, nodes, Stage::Stopping);
                if table.offline {
                    clients
                        .log(run)
                        .operator("the operator stops all nodes, because the majority was lost");
                    NodeId::all(nodes.exposed_count(run))
                        .for_each(|node| nodes.begin_stop(run, StopReason::Bootstrap, node));
                }
            }
            Stage::Stopping if !nodes.has_stopping_node() => {
                clients
                    .log(run)
                    .operator("the operator bootstraps the cluster");
                let deadline = now + Duration::from_millis(*table.timeout_ms.get_ref());
                self.enter(
                    run,
                    nodes,
                    Stage::Command {
                        program: None,
                        due: now,
                        deadline,
                    },
                );
            }
            Stage::Command { .. } => match self.poll_bootstrap_command(run, table, now) {
                Ok(false) => {}
                Ok(true) => self.start_after_bootstrap(run, nodes, now + settings.health_timeout()),
                Err(why) => {
                    let failure = run.script_failed(
                        [format!("[bootstrap] failed: {why}")],
                        &run.log_path(BOOTSTRAP),
                    );
                    run.abort(failure);
                    self.enter(run, nodes, Stage::Idle);
                }
            },
            Stage::Starting { deadline } if is_back || now >= deadline => {
                self.enter(run, nodes, Stage::Idle);
            }
            _ => {}
        }
    }

    /// Returns whether the command has succeeded.
    fn poll_bootstrap_command(
        &mut self,
        run: &RunContext,
        table: &BootstrapTable,
        now: Instant,
    ) -> Result<bool, String> {
        let start = run.program(None, table.command.get_ref(), &BTreeMap::new(), BOOTSTRAP)?;
        let Stage::Command {
            program,
            due,
            deadline,
        } = &mut self.stage
        else {
            return Ok(false);
        };

        match program
            .as_mut()
            .map(|it| it.child.try_wait().ok().flatten())
        {
            Some(Some(status)) if status.success() => return Ok(true),
            _ if now >= *deadline => {
                return Err(format!(
                    "`{}` did not succeed within {} ms",
                    start.shown_command(),
                    table.timeout_ms
                ));
            }
            Some(Some(_)) => (*program, *due) = (None, now + RETRY),
            None if now >= *due => *program = Some(start.spawn(None)?),
            _ => {}
        }
        Ok(false)
    }

    fn start_after_bootstrap(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        deadline: Instant,
    ) {
        run.evidence.count(Effect::Bootstraps, 1);
        run.evidence.counts.add(Obligation::Bootstrap, 1);

        self.enter(run, nodes, Stage::Starting { deadline });
        self.killed = NodeSet::EMPTY;
        for node in nodes.ids() {
            nodes.restart(run, node);
            nodes.retry_health_check(node);
        }
    }

    /// Completes a bootstrap after the faults. A fault from `needs_operator` gets one in any case.
    pub(super) fn finish(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        stop: &dyn Fn() -> bool,
    ) {
        let has_command = run.plan.settings.tables.bootstrap.is_some();
        if has_command && !self.is_active() && fault_needing_operator(run).is_some() {
            self.enter(run, nodes, Stage::Lost);
        }

        self.killed = NodeSet::EMPTY;
        while self.is_active() && run.failure.is_none() && !stop() {
            std::thread::sleep(TICK);
            nodes.poll(run);
            self.poll(run, nodes, clients, false);
        }
    }
}

/// Lists the bootstraps among the faults of a run.
pub(super) fn count_bootstraps(run: &RunContext, coverage: &mut Coverage) {
    if let Some(count) = run.evidence.effect(Effect::Bootstraps) {
        coverage.faults.entry(BOOTSTRAP).or_default().count += count;
    }
}

/// Returns a fault of this run from which the subject need not recover, because no operator helps it.
pub(crate) fn fault_for_operator(run: &RunContext, nodes: &Nodes) -> Option<String> {
    if nodes.is_beyond_repair(run) {
        return Some(SECTOR.spec.name.to_owned());
    }
    if run.plan.settings.tables.bootstrap.is_some() {
        return None;
    }
    fault_needing_operator(run)
}

/// Returns a fault of this run that `needs_operator` lists.
fn fault_needing_operator(run: &RunContext) -> Option<String> {
    let named = &run.plan.settings.tables.faults.needs_operator;
    let faults = run.log.injected().iter().filter(|it| !it.1.is_end());
    let families = Vec::from_iter(faults.map(|it| it.1.family_name()));

    let name = named
        .iter()
        .find(|it| families.contains(&it.get_ref().as_str()))?;
    Some(name.get_ref().clone())
}
