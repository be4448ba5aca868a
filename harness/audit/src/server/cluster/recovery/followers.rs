//! Checks the followers, whose state clients cannot see: by their dumps, and by outages in which the cluster needs them.
//!
//! These checks, and a further change of members, follow the final reads. So they cannot hide a loss of data, and their
//! operations are not part of the checked history.

use tribunal_core::draw::{Domain, Draw};
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::judge::omission::kinds::outages_untested;
use tribunal_engine::plan::nemesis::Fault;
use tribunal_engine::recovery::outages::{self, Demand, Hints};
use tribunal_engine::recovery::replicas::Replicas;
use tribunal_engine::recovery::{Method, OutagePlan, Recoverable, probes};
use tribunal_engine::run::coverage::Coverage;
use tribunal_histories::NodeSet;

use super::majority::isolated;
use super::{Recovery, patience};
use crate::server::cluster::Cluster;
use crate::server::crash_copies::dumped_folder;
use crate::server::judge::dump_running;

/// Of this many runs of a search, one has all outages, which include a failover.
const FULL_EVERY: u64 = 16;

/// Of this many, one checks the followers that report no events.
const SAMPLE_EVERY: u64 = 4;

/// The number of updates after which dumps that never change are given up on. They may show only snapshots.
const STATIC_ROUNDS_MAX: u32 = 3;

impl Recovery<'_> {
    /// Makes the checks that disturb the cluster. Their faults and operations do not count towards the coverage of the run.
    pub(in crate::server::cluster) fn probe_hidden_parts(&mut self, coverage: &Coverage) {
        let run = &self.cluster.run;
        let has_failed = run.recovery.failures().next().is_some();
        if has_failed || !self.can_probe() || self.needs_operator() || run.plan.trial.is_some() {
            return;
        }
        let mut evidence = run.evidence.clone();
        self.cluster.recovered.checked_events = Some(run.log.events().len());
        self.are_clients_done = false;

        self.check_followers(coverage.unrecovered_nodes().map(|it| *it.0).collect());
        if self.can_probe() && self.cluster.run.recovery.failures().next().is_none() {
            let Cluster {
                run,
                nodes,
                clients,
                faults,
                ..
            } = &mut *self.cluster;
            let has_changed = faults.probe_members(run, nodes, clients, self.stop);
            if let Some(has_changed) = has_changed.filter(|_| {
                self.can_probe() && self.cluster.run.recovery.failures().next().is_none()
            }) {
                evidence
                    .counts
                    .add(Obligation::FinalMemberChange, has_changed.into());
            }
        }

        if (self.stop)() {
            self.driver.stop();
        }
        self.cluster.nodes.end(&mut self.cluster.run);
        self.cluster.run.evidence = evidence;
    }

    /// `suspects` have failed all operations after the faults, unlike a standby.
    fn check_followers(&mut self, suspects: NodeSet) {
        let reporting = NodeSet::from_iter(self.replicas().iter().map(|it| it.node));
        let run = &self.cluster.run;
        let (plan, members) = (run.plan.clone(), self.members());

        let is_due = patience::can_prove_stall(run)
            && plan.has_probes()
            && run.recovery.first_fault_us.is_some();

        // Many runs of a search share the seed of their warm-up.
        let turn = Draw::keyed(run.seed, Domain::Nemesis, run.log.digest().0, 1).below(FULL_EVERY);
        let tests_promise = plan.settings.tables.faults.tolerates.is_some();
        let is_full = run.is_scripted() || !run.profile.has_overlap || tests_promise || turn == 0;
        let is_sampled = |replicas: NodeSet| {
            !replicas.without(reporting).is_empty()
                && (is_full || turn.is_multiple_of(SAMPLE_EVERY) || !suspects.is_empty())
        };

        let hints = Hints {
            leaders: self.cluster.nodes.leaders(run).into_iter().collect(),
            victims: if suspects.is_empty() {
                self.last_victims()
            } else {
                suspects
            },
            is_sample: !is_full,
        };
        let exposed = members.and(NodeSet::all(self.cluster.nodes.exposed_count(run)));
        for replicas in plan.replica_groups().into_iter().map(|it| it.and(exposed)) {
            if is_due && is_sampled(replicas) {
                self.await_dumps(replicas);
            }
        }

        for outages in plan.outage_plans(members) {
            let demand = Demand::new(&outages, &self.record().baseline);
            let is_gentlest = Some(outages.method) == plan.outage_method().map(|it| it.0);
            let is_wanted = is_due
                && is_gentlest
                && demand.size > 0
                && (is_full || is_sampled(outages.replicas));
            let obstacle = self.obstacle_to(&outages, &demand);
            if !demand.is_promise_kept || is_wanted && obstacle.is_none() {
                self.cluster.clients.asks_all_nodes = true;
                outages::examine(self, &outages, hints);
            } else if let Some(obstacle) = obstacle
                && is_wanted
                && !outages.replicas.and(self.client_nodes()).is_empty()
            {
                let why = format!("only the fresh copy had outages, because {obstacle}");
                self.record_mut()
                    .omissions
                    .push(outages_untested(&why, false).into());
            }
        }
    }

    /// Returns why this run should have no outages, if there is a reason.
    fn obstacle_to(&self, outages: &OutagePlan, demand: &Demand) -> Option<&'static str> {
        let run = &self.cluster.run;
        let mut victims = run
            .log
            .injected()
            .iter()
            .filter_map(|it| it.1.nodes())
            .flatten();
        let restarts_only_primary = !run.plan.schedule.is_empty()
            && outages.method == Method::Kill
            && victims.all(|it| demand.needed.contains(*it));

        (restarts_only_primary && !outages.has_down_max)
            .then_some("the schedule kills only the primary; `down_max` allows kills of the others")
    }

    fn last_victims(&self) -> NodeSet {
        let run = &self.cluster.run;
        let faults = run.log.injected().iter().rev().filter(|it| !it.1.is_end());
        let mut victims = faults.map(|(_, fault)| match fault {
            Fault::Partition(grudge) => isolated(grudge, NodeSet::all(run.plan.nodes)),
            _ => fault.nodes().into_iter().flatten().copied().collect(),
        });
        victims.find(|it| !it.is_empty()).unwrap_or_default()
    }

    /// Waits until the dump of each replica has reached the newest entry.
    fn await_dumps(&mut self, nodes: NodeSet) {
        let run = &self.cluster.run;
        if dumped_folder(&run.plan.settings.tables).is_none()
            || nodes.len() < 2
            || run.recovery.failures().next().is_some()
        {
            return;
        }

        let (mut replicas, mut rounds) = (
            Replicas::new(nodes, self.cluster.nodes.upgraded(run), true),
            0,
        );
        self.pursue_if_healthy(self.limit_us(), |this| {
            let Cluster {
                run, nodes: all, ..
            } = &*this.cluster;
            let sources = nodes
                .iter()
                .filter_map(|node| Some((node, all.dumped_files(run, node)?)));
            let positions = dump_running(
                &run.plan,
                run.seed,
                &run.folder,
                &run.network.addresses,
                sources,
            );
            let pending = replicas.pending(&positions);

            rounds += 1;
            if pending.is_empty() || rounds > STATIC_ROUNDS_MAX && !replicas.have_advanced() {
                return Vec::new();
            }
            probes::update(this);
            pending
        });
    }
}
