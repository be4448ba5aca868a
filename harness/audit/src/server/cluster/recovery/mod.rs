//! Makes the final operations of a cluster after its faults, and gives it the [exam](tribunal_engine::recovery).
//!
//! For example, all faults end at second 10. The final reads at second 11 show whether a register has lost its value.
//! Then each node gets a write and a compare-and-set, each replica must apply them, and the reads are repeated.
//!
//! The final reads come first only if a probe could overwrite what they must see. A set or a queue loses nothing to a
//! probe, and its checker expects the final reads last, so there the probes precede `settle_ms` and the only reads.
//!
//! A script contains only the first final reads. Each run draws the rest anew, so shrinking cannot remove it.

mod background;
mod conclusion;
mod convergence;
mod eventually;
mod finals;
mod followers;
mod idle;
mod majority;
pub(super) mod patience;
mod retries;
mod system;

use std::collections::BTreeMap;
use std::ops::Range;

use tribunal_checkers::Verdict;
use tribunal_engine::plan::generator::Generator;
use tribunal_engine::recovery::progress::Watch;
use tribunal_engine::recovery::{
    self, Ended, Part, Recoverable, Work, fresh, operations, probes, reliability, replicas,
};
use tribunal_engine::run::system::drive::{Driven, Driver, End};
use tribunal_histories::{NodeId, NodeSet};
use tribunal_virtual_time::threads::ThreadState;

use self::finals::reads_first;
pub(crate) use self::idle::IDLE_MAX_US;
use super::Cluster;
use super::faults::bootstrap::fault_for_operator;
use crate::server::ablation::EvidenceSource;
use crate::server::plugins::checker::Wait;
use crate::server::plugins::workload::Listing;
use crate::world::copies::{self, Experiment};

/// The pause before and after the probes, by which their times tell them from other operations.
const MARGIN_US: u64 = 1_000;

/// The results of a recovery, apart from its stalls.
#[derive(Default)]
pub(super) struct Recovered {
    /// The failure of a health check after the faults, until clients have shown whether the cluster hangs.
    pub(super) unhealthy: Option<Verdict>,
    /// The events of the first final operations, and the time by which probes have delayed them.
    pub(super) finals: Range<usize>,
    pub(super) finals_delay_us: u64,
    /// The completions of the settled reads, each with its node.
    pub(super) settled: Vec<(usize, NodeId)>,
    /// The number of events that the checkers get, if there are later ones.
    pub(super) checked_events: Option<usize>,
    /// The completed waits for checkers with `eventually_ms`, by their names.
    pub(super) waits: BTreeMap<String, Wait>,
    /// The time for which the output was watched after the faults, if that was long enough to miss a line.
    pub(super) output_waited_us: Option<u64>,
    /// The threads of every node at the first stall.
    pub(super) threads: Vec<Vec<ThreadState>>,
}

pub(super) struct Recovery<'a> {
    pub(super) cluster: &'a mut Cluster,
    driver: &'a mut Driver,
    stop: &'a dyn Fn() -> bool,
    listing: &'a Listing,
    /// The attempts at the first final operations, as indexes of the operations after the faults.
    finals: Range<usize>,
    probing_us: Range<u64>,
    are_clients_done: bool,
}

impl<'a> Recovery<'a> {
    pub(super) fn new(
        cluster: &'a mut Cluster,
        driver: &'a mut Driver,
        listing: &'a Listing,
        stop: &'a dyn Fn() -> bool,
    ) -> Self {
        Self {
            cluster,
            driver,
            stop,
            listing,
            finals: 0..0,
            probing_us: 0..0,
            are_clients_done: false,
        }
    }

    /// Makes the final operations and the probes, and waits for the work that they leave.
    pub(super) fn run(&mut self, finals: Box<dyn Generator>) -> Driven {
        let plan = &self.cluster.run.plan;
        if self.is_running() && plan.without_evidence != Some(EvidenceSource::FinalOperations) {
            let finals = patience::until_hopeless(&self.cluster.run, finals);
            if plan.test.is_some() || reads_first(plan, self.listing) {
                self.read(finals);
                self.compare_and_probe();
                self.read_again();
            } else if plan.allows_stale_reads() {
                self.compare_and_probe();
                self.read(finals);
            } else {
                self.probe();
                self.read(finals);
            }
            self.await_checkers();
        }

        self.are_clients_done = true;
        self.await_output();
        self.await_steady_nodes();
        self.cluster.nodes.end(&mut self.cluster.run);

        let mut driven = self.driver.outcome(self.cluster);
        self.conclude(&mut driven.coverage);
        driven
    }

    /// Makes an experiment on a copy that has had no workload, and writes the result to its folder.
    pub(super) fn experiment(&mut self, experiment: Experiment) {
        let run = &self.cluster.run;
        let (path, plans) = (
            run.folder.join(copies::RESULT),
            run.plan.outage_plans(self.members()),
        );
        match experiment {
            Experiment::Fresh(earlier) => {
                let finals = &self.listing.finals;
                fresh::examine(self, earlier, &plans, finals, &mut |it| {
                    copies::write(&path, it)
                });
            }
            Experiment::Worn(wear) => copies::write(&path, &wear.examine(self)),
        }
    }

    fn probe(&mut self) {
        if !self.can_probe() {
            return;
        }
        self.probing_us.start = self.now_us() + MARGIN_US / 2;
        self.pause(MARGIN_US);

        // The end of a short list was reserved for now, and is made in order.
        let reserved = self.listing.reserved(self.record().ended_before_heal);
        for node in probes::client_nodes(self).iter().cycle().take(reserved) {
            probes::call(self, node, |_, _| true);
        }

        operations::examine(self);
        self.settle_retries();
        let Cluster { run, nodes, .. } = &*self.cluster;
        if !self.needs_operator() && run.plan.trial.is_none() {
            let (sets, upgraded) = (run.plan.replica_groups(), nodes.upgraded(run));
            replicas::examine(self, &sets, upgraded);
            self.soak();
            reliability::examine(self);
            recovery::recurring::examine(self);
            recovery::background::examine(self);
            self.await_once_only_lines();
        }
        self.await_elements();

        self.probing_us.end = self.now_us() + MARGIN_US / 2;
        self.pause(MARGIN_US);
    }

    /// Repeats a round until it leaves no work, or until the rest has stalled.
    fn pursue(&mut self, watch: Watch, round: impl FnMut(&mut Self) -> Vec<Work>) {
        let stalls = watch.follow(self, Self::is_running, round);
        self.report(stalls.unwrap_or_default());
    }

    /// Like [`pursue`](Self::pursue), but ends as soon as the cluster has crashed or hangs.
    fn pursue_if_healthy(&mut self, limit_us: u64, round: impl FnMut(&mut Self) -> Vec<Work>) {
        let stalls = Watch::new(self.now_us(), limit_us).follow(self, Self::can_probe, round);
        self.report(stalls.unwrap_or_default());
    }

    fn needs_operator(&self) -> bool {
        fault_for_operator(&self.cluster.run, &self.cluster.nodes).is_some()
    }

    fn is_running(&self) -> bool {
        *self.driver.end() == End::Complete && self.cluster.run.failure.is_none()
    }

    /// Returns whether some node answers no final read.
    fn is_hung(&self) -> bool {
        self.cluster
            .run
            .recovery
            .failures()
            .any(|it| it.part == Part::FinalReads)
    }

    fn client_nodes(&self) -> NodeSet {
        self.cluster
            .clients
            .client_nodes(&self.cluster.run)
            .into_iter()
            .collect()
    }

    /// Returns when the system got its last work: at the end of the faults, or of the probes.
    fn quiet_since_us(&self) -> u64 {
        self.cluster.run.log.healed_us().max(self.probing_us.end)
    }

    fn attempts(&self) -> &[Ended] {
        &self.cluster.run.recovery.after_heal
    }

    /// Runs a generator until its last operation has ended. Returns the outcomes.
    fn perform(&mut self, mut operations: Box<dyn Generator>) -> Vec<Ended> {
        if let Some(calls) = &self.record().calls {
            operations = calls.follow(operations, false);
        }
        let first = self.attempts().len();
        self.driver.resume(self.cluster, operations, self.stop);
        self.attempts()[first..].to_vec()
    }
}
