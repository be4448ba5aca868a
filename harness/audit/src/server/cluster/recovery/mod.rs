//! Gives fresh work to each part of a cluster after its faults, and waits by the [rule of progress](Watch).
//!
//! For example, all faults end at second 10. The final reads at second 11 show whether a register has lost its value.
//! Then each node gets a write and a compare-and-set, each replica must apply them, and the reads are repeated.
//!
//! The final reads come first only if a probe could overwrite what they must see. A set or a queue loses nothing to a
//! probe, and its checker expects the final reads last, so there the probes precede `settle_ms` and the only reads.
//!
//! A script contains only the first final reads. Each run draws the rest anew, so shrinking cannot remove it.

mod background;
mod cas;
mod conclusion;
mod convergence;
mod eventually;
mod finals;
mod followers;
mod majority;
pub(super) mod patience;
mod probes;

use std::collections::BTreeMap;
use std::ops::Range;

use tribunal_checkers::Verdict;
use tribunal_engine::plan::generator::{Call, Generator, scripted, sleep};
use tribunal_engine::run::system::drive::{Driven, Driver, End};
use tribunal_histories::{Kind, NodeId, NodeSet};
use tribunal_virtual_time::threads::ThreadState;

use self::finals::reads_first;
use super::Cluster;
use super::faults::bootstrap::fault_for_operator;
use crate::embedded;
use crate::server::ablation::EvidenceSource;
use crate::server::plugins::checker::Wait;
use crate::server::plugins::workload::Listing;
use crate::server::recovery::fresh::SharedFresh;
use crate::server::recovery::progress::{Step, Watch};
use crate::server::recovery::{Ended, Part, Work};

/// The pause before and after the probes, by which their times tell them from other operations.
const MARGIN_US: u64 = 1_000;

/// The shortest pause after an unknown outcome. Each restarts a client, and burdens the checker.
const UNKNOWN_PAUSE_US: u64 = 500_000;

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
    /// The source of probes. A run without clients has none, and a Rust test repeats its own operations.
    fresh: Option<SharedFresh>,
    /// The attempts at the first final operations, as indexes of the operations after the faults.
    finals: Range<usize>,
    probing_us: Range<u64>,
    /// Counts the probes that any node may get, so that nodes take turns.
    turn: usize,
    are_clients_done: bool,
}

impl<'a> Recovery<'a> {
    pub(super) fn new(
        cluster: &'a mut Cluster,
        driver: &'a mut Driver,
        listing: &'a Listing,
        fresh: Option<SharedFresh>,
        stop: &'a dyn Fn() -> bool,
    ) -> Self {
        Self {
            cluster,
            driver,
            stop,
            listing,
            fresh,
            finals: 0..0,
            probing_us: 0..0,
            turn: 0,
            are_clients_done: false,
        }
    }

    /// Makes the final operations and the probes, and waits for the work that they leave.
    pub(super) fn run(&mut self, finals: Box<dyn Generator>) -> Driven {
        let plan = &self.cluster.run.plan;
        if self.is_running() && plan.without_evidence != Some(EvidenceSource::FinalOperations) {
            let finals = patience::until_hopeless(&self.cluster.run, finals);
            if embedded::host().is_some() || reads_first(plan, self.listing) {
                self.read(finals);
                self.await_convergence();
                self.probe();
                self.read_again();
            } else {
                if plan.allows_stale_reads() {
                    self.await_convergence();
                }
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
        self.conclude(&mut driven.faults);
        driven
    }

    fn probe(&mut self) {
        if !self.can_probe() {
            return;
        }
        self.probing_us.start = self.now_us() + MARGIN_US / 2;
        self.pause(MARGIN_US);

        self.probe_operations();
        self.probe_keys();
        if !self.needs_operator() {
            self.probe_cas();
            self.await_first_entries();
            self.await_replicas();
            self.await_workers();
            self.await_locks();
        }
        self.await_elements();

        self.probing_us.end = self.now_us() + MARGIN_US / 2;
        self.pause(MARGIN_US);
    }

    /// Repeats a round until it leaves no work, or until the rest has stalled. Returns whether all work was done.
    fn pursue(&mut self, mut watch: Watch, mut round: impl FnMut(&mut Self) -> Vec<Work>) -> bool {
        while self.is_running() {
            let (began_us, first) = (self.now_us(), self.attempts().len());
            let pending = round(self);
            if !self.is_running() {
                break;
            }

            if pending
                .iter()
                .all(|it| patience::is_livelock(&self.cluster.run, &self.cluster.nodes, it))
            {
                watch.shorten(self.now_us(), patience::LIVELOCK_US);
            }
            match watch.observe(began_us, self.now_us(), &pending) {
                Step::End(stalls) => {
                    let is_done = stalls.is_empty();
                    self.cluster.run.recovery.stalls.extend(stalls);
                    self.cluster.capture_threads();
                    return is_done;
                }
                Step::Wait { left_us: 1.., .. } if self.should_give_up() => break,
                Step::Wait { pause_us, .. } => {
                    let has_unknown = self.attempts()[first..]
                        .iter()
                        .any(|it| it.kind == Kind::Info);
                    self.pause(pause_us.max(if has_unknown { UNKNOWN_PAUSE_US } else { 0 }));
                }
            }
        }
        false
    }

    /// Begins a wait with the usual limit.
    fn watch(&self) -> Watch {
        Watch::new(self.now_us(), self.limit_us())
    }

    fn limit_us(&self) -> u64 {
        if self.needs_operator() {
            0
        } else {
            patience::limit_us(&self.cluster.run)
        }
    }

    fn needs_operator(&self) -> bool {
        fault_for_operator(&self.cluster.run, &self.cluster.nodes).is_some()
    }

    fn should_give_up(&mut self) -> bool {
        patience::should_give_up(&mut self.cluster.run, &mut self.cluster.nodes)
    }

    fn is_running(&self) -> bool {
        *self.driver.end() == End::Complete && self.cluster.run.failure.is_none()
    }

    /// Returns whether further work could show anything. After a crash or a hang, it would only fail too.
    fn can_probe(&self) -> bool {
        let Cluster { run, nodes, .. } = &*self.cluster;
        let is_down = |it: &Work| {
            it.nodes.is_empty() && matches!(it.part, Part::FinalReads | Part::Operation(_))
        };
        self.is_running() && !patience::is_over(run, nodes) && !run.recovery.failures().any(is_down)
    }

    /// Returns whether some node answers no final read.
    fn is_hung(&self) -> bool {
        self.cluster
            .run
            .recovery
            .failures()
            .any(|it| it.part == Part::FinalReads)
    }

    /// Returns the nodes that must work, and that have not stalled yet.
    fn members(&self) -> NodeSet {
        let Cluster { run, nodes, .. } = &*self.cluster;
        let running =
            NodeSet::from_iter(nodes.iter().filter(|it| !it.has_completed).map(|it| it.id));
        let stalled = run.recovery.failures().flat_map(|it| it.nodes.iter());
        running
            .without(run.membership.outside())
            .without(stalled.collect())
    }

    fn client_nodes(&self) -> NodeSet {
        self.cluster
            .clients
            .client_nodes(&self.cluster.run)
            .into_iter()
            .collect()
    }

    fn now_us(&self) -> u64 {
        self.cluster.run.now_us()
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
        if let Some(fresh) = &self.fresh {
            operations = fresh.follow(operations, false);
        }
        let first = self.attempts().len();
        self.driver.resume(self.cluster, operations, self.stop);
        self.attempts()[first..].to_vec()
    }

    /// Makes calls on their threads, as many at a time as possible.
    fn call(&mut self, calls: impl IntoIterator<Item = (usize, Call)>) -> Vec<Ended> {
        self.perform(scripted(
            calls.into_iter().map(|(thread, call)| (0, thread, call)),
        ))
    }

    fn pause(&mut self, duration_us: u64) {
        if self.are_clients_done {
            self.idle_until(self.now_us() + duration_us);
        } else {
            self.perform(sleep(duration_us));
        }
    }
}
