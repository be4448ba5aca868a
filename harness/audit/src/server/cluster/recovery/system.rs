//! A cluster of servers as the exam sees it.

use tribunal_checkers::properties::events::ReplicaPosition;
use tribunal_engine::plan::generator::{Call, Context, scripted, sleep};
use tribunal_engine::plan::nemesis::Fault;
use tribunal_engine::recovery::{Ended, Hold, Job, Pool, Record, Recoverable, Stall, Work};
use tribunal_engine::run::system::inject;
use tribunal_histories::{NodeId, NodeSet};

use super::{Recovery, patience};
use crate::server::cluster::Cluster;
use crate::server::keyed::{Output, exclusive};
use crate::server::logs::lines::Line;

impl Recoverable for Recovery<'_> {
    fn record(&self) -> &Record {
        &self.cluster.run.recovery
    }

    fn record_mut(&mut self) -> &mut Record {
        &mut self.cluster.run.recovery
    }

    fn now_us(&self) -> u64 {
        self.cluster.run.now_us()
    }

    fn pause(&mut self, duration_us: u64) {
        if self.are_clients_done {
            self.idle_until(self.now_us() + duration_us);
        } else {
            self.perform(sleep(duration_us));
        }
    }

    fn limit_us(&self) -> u64 {
        if self.needs_operator() {
            0
        } else {
            patience::limit_us(&self.cluster.run)
        }
    }

    fn can_probe(&self) -> bool {
        let Cluster { run, nodes, .. } = &*self.cluster;
        self.is_running() && !patience::is_over(run, nodes) && !run.recovery.is_down()
    }

    fn members(&self) -> NodeSet {
        let Cluster { run, nodes, .. } = &*self.cluster;
        let running =
            NodeSet::from_iter(nodes.iter().filter(|it| !it.has_completed).map(|it| it.id));
        running
            .without(run.membership.outside())
            .without(run.recovery.stalled())
    }

    fn threads_at(&self, node: NodeId) -> Vec<usize> {
        let (run, clients) = (&self.cluster.run, &self.cluster.clients);
        (0..clients.final_count(run))
            .filter(|it| clients.node_of(run, *it) == node)
            .collect()
    }

    fn context(&self) -> Context {
        self.driver.context()
    }

    fn call(&mut self, calls: Vec<(usize, Call)>) -> Vec<Ended> {
        self.perform(scripted(
            calls.into_iter().map(|(thread, call)| (0, thread, call)),
        ))
    }

    fn inject(&mut self, fault: &Fault) {
        self.cluster
            .clients
            .log(&mut self.cluster.run)
            .record(fault);
        inject(self.cluster, fault).expect("a cluster supports outages");

        if matches!(fault, Fault::Restart { .. }) {
            let Cluster { run, nodes, .. } = &mut *self.cluster;
            let unhealthy = patience::await_health(run, nodes, self.stop);
            run.failure = run.failure.take().or(unhealthy);
        }
    }

    fn replicas(&mut self) -> Vec<ReplicaPosition> {
        self.cluster.nodes.poll_replicas(&self.cluster.run)
    }

    fn pools(&mut self) -> Vec<Pool> {
        let plan = self.cluster.run.plan.clone();
        let mut pools = Vec::new();
        for property in &plan.settings.output.at_least_once {
            for workers in plan.replica_groups().into_iter().filter(|it| it.len() > 1) {
                let lines = self.lines();
                let jobs = lines
                    .iter()
                    .filter(|it| workers.contains(it.node) && property.pattern.is_match(&it.text));
                pools.push(Pool {
                    workers,
                    order: property.operation.clone(),
                    jobs: jobs
                        .map(|it| Job {
                            node: it.node,
                            at_us: it.at_us,
                            until_us: it.until_us,
                        })
                        .collect(),
                    missing: self.jobs(std::slice::from_ref(property), &lines).missing,
                    limit_us: self.output_limit_us(),
                });
            }
        }
        pools
    }

    fn holds(&mut self) -> Option<Vec<Hold>> {
        self.cluster.run.plan.settings.output.exclusive.first()?;
        let lines = self.lines();
        let Cluster { run, nodes, .. } = &*self.cluster;
        let properties = &run.plan.settings.output;

        let output = Output::new(properties, &lines, &[]);
        let is_running = |line: &Line| nodes[line.node].log_start as usize <= line.life.offset;
        Some(
            properties
                .exclusive
                .iter()
                .flat_map(|it| exclusive::taken(it, &output, is_running))
                .collect(),
        )
    }

    fn should_give_up(&mut self) -> bool {
        patience::should_give_up(&mut self.cluster.run, &mut self.cluster.nodes)
    }

    fn livelock_limit_us(&self, pending: &[Work]) -> Option<u64> {
        let Cluster { run, nodes, .. } = &*self.cluster;
        let limits = pending
            .iter()
            .map(|it| patience::livelock_limit_us(run, nodes, it));
        limits.collect::<Option<Vec<_>>>()?.into_iter().max()
    }

    fn is_thorough(&self) -> bool {
        let run = &self.cluster.run;
        let has_given_length = !run.plan.search.shortens;
        !run.is_scripted() && (has_given_length || run.profile.choices.is_sequential)
    }

    fn timeouts_us(&mut self, waited_us: u64) -> Vec<u64> {
        let run = &self.cluster.run;
        if !patience::can_prove_stall(run)
            || run.is_copy()
            || run.plan.settings.declared_recovery_us().is_some()
        {
            return Vec::new();
        }

        let threads = self.cluster.threads().into_iter().flatten();
        threads
            .filter(|it| it.waited_us >= waited_us)
            .filter_map(|it| it.timeout_us)
            .collect()
    }

    fn report(&mut self, stalls: Vec<Stall>) {
        self.cluster.run.recovery.stalls.extend(stalls);
        self.cluster.capture_threads();
    }
}
