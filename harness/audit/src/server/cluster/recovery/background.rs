//! Waits for the work that only the nodes' output shows: that of workers and locks, and the jobs that are left.

use std::sync::Arc;
use std::time::Duration;

use tribunal_engine::judge::evidence::Omission;
use tribunal_engine::judge::history_of;
use tribunal_histories::NodeSet;

use super::{Recovery, patience};
use crate::Time;
use crate::config::tables::output::AtLeastOnce;
use crate::platform::process::program::TICK;
use crate::server::keyed::at_least_once::Jobs;
use crate::server::keyed::{Output, exclusive};
use crate::server::logs::lines::Line;
use crate::server::recovery::output::{
    FaultPeriod, expected_workers, idle_locks, idle_workers, shows_backlog,
};
use crate::server::recovery::progress::Watch;
use crate::server::recovery::{Blame, Part, Work};
use crate::world::wait_limit_us;

/// The time between two polls of the nodes in a world whose clients have finished.
const IDLE_TICK: Duration = Duration::from_millis(100);

/// The same while that world is idle, and only its output is awaited.
const OUTPUT_TICK: Duration = Duration::from_secs(1);

/// Limit on the orders of one burst, for each worker.
const BURST_MAX: usize = 4;

impl Recovery<'_> {
    fn lines(&mut self) -> Vec<Line> {
        self.cluster.nodes.lines(&self.cluster.run)
    }

    fn fault_period(&self) -> FaultPeriod {
        let log = &self.cluster.run.log;
        FaultPeriod {
            first_us: log.injected().first().map_or(log.healed_us(), |it| it.0),

            healed_us: log.healed_us(),
        }
    }

    /// Counts the finished and the missing jobs of some properties.
    fn jobs(&self, properties: &[AtLeastOnce], lines: &[Line]) -> Jobs {
        let run = &self.cluster.run;
        let output = Output::new(&run.plan.settings.output, lines, &[]);
        Jobs::count(properties, &output, &history_of(run.log.events().to_vec()))
    }

    /// Returns the time of the last event of an order. A final operation may be one too.
    fn ordered_us(&self, properties: &[AtLeastOnce]) -> u64 {
        let mut events = self.cluster.run.log.events().iter();
        let last =
            events.rfind(|event| properties.iter().any(|it| it.operation == *event.function));
        last.and_then(|it| it.time_ns).unwrap_or_default() / 1_000
    }

    pub(super) fn await_workers(&mut self) {
        let run = &self.cluster.run;
        let (settings, sets) = (
            Arc::clone(&run.plan.settings),
            run.plan.replica_sets(NodeSet::EMPTY),
        );
        if run.plan.trial.is_some() {
            return;
        }

        for property in &settings.output.at_least_once {
            for set in sets.iter().filter(|it| it.len() > 1) {
                self.await_replicated_workers(
                    property,
                    self.members().and(set.iter().copied().collect()),
                );
            }
        }
    }

    /// Orders more jobs than one worker can take, until each has finished one.
    fn await_replicated_workers(&mut self, property: &AtLeastOnce, workers: NodeSet) {
        let (period, properties) = (self.fault_period(), std::slice::from_ref(property));
        let is_job =
            |line: &&Line| workers.contains(line.node) && property.pattern.is_match(&line.text);
        let (mut bursts, mut had_backlog) = (0, false);

        self.pursue_if_healthy(self.watch(), |this| {
            let lines = this.lines();
            let jobs = Vec::from_iter(lines.iter().filter(is_job));
            let expected = expected_workers(&jobs, period);
            let mut idle = idle_workers(&jobs, period);
            idle.retain(|node, _| expected.contains(*node));
            had_backlog |= shows_backlog(&jobs, this.ordered_us(properties).max(period.healed_us));

            // If all workers have stopped, the property itself says so.
            let is_any_working = jobs.last().is_some_and(|it| it.at_us >= period.healed_us);
            if idle.is_empty()
                || !is_any_working && this.now_us() >= period.healed_us + this.output_limit_us()
            {
                return Vec::new();
            }
            if this.jobs(properties, &lines).missing < expected.len() as u64 {
                bursts += 1;
                this.order(property, expected.len() * bursts.min(BURST_MAX));
            }

            let work = |(node, worked_us)| {
                let gap = Blame::Gap(Omission::WorkerIdle {
                    node: this.cluster.run.plan.settings.label(node),
                });
                let blame = if had_backlog { Blame::Certain } else { gap };
                Work {
                    detail: Some("jobs were waiting for other workers".to_owned()),
                    worked_us: Some(worked_us),
                    ..Work::new(Part::Worker, NodeSet::of(node), blame)
                }
            };
            idle.into_iter().map(work).collect()
        });
    }

    fn order(&mut self, property: &AtLeastOnce, count: usize) {
        let mut orders = Vec::new();
        for index in 0..count {
            if let Some(node) = self.next_of(self.operations().updating())
                && let Some((_, order)) = self.draw(node, |it| it.function == property.operation)
            {
                let threads = self.threads_at(node);
                orders.push((threads[index % threads.len()], order));
            }
        }
        self.call(orders);
    }

    pub(super) fn await_locks(&mut self) {
        let (settings, period) = (
            Arc::clone(&self.cluster.run.plan.settings),
            self.fault_period(),
        );
        if settings.output.exclusive.is_empty() || self.cluster.run.plan.trial.is_some() {
            return;
        }

        let faults_us = Vec::from_iter(self.cluster.run.log.injected().iter().map(|it| it.0));
        let mut omissions = Vec::new();
        self.pursue_if_healthy(self.watch(), |this| {
            let lines = this.lines();
            let output = Output::new(&settings.output, &lines, &[]);
            let is_running =
                |line: &Line| this.cluster.nodes[line.node].log_start as usize <= line.life.offset;
            let locks = settings.output.exclusive.iter();
            let locks = locks.map(|it| {
                idle_locks(
                    it.name,
                    &exclusive::taken(it, &output, is_running),
                    &faults_us,
                    period,
                )
            });

            let pending: Vec<Vec<Work>>;
            (pending, omissions) = locks.unzip();
            let mut pending = pending.concat();
            pending.retain(|it| !it.nodes.and(this.members()).is_empty());
            // A lock may be taken only for a request.
            for _ in &pending {
                this.update();
            }
            pending
        });
        self.cluster
            .run
            .evidence
            .omissions
            .extend(omissions.into_iter().flatten());
    }

    fn output_limit_us(&self) -> u64 {
        let limit_ms = self.cluster.run.plan.settings.tables.output.eventually_ms;
        wait_limit_us(limit_ms.map_or(0, |it| 1_000 * u64::from(it.get())))
    }

    /// Waits until all jobs are done, and for the rest of `eventually_ms` if a later line could change the verdict.
    pub(super) fn await_output(&mut self) {
        let (settings, limit_us) = (
            Arc::clone(&self.cluster.run.plan.settings),
            self.output_limit_us(),
        );
        if limit_us == 0 || !self.can_idle() {
            return;
        }

        let properties = &settings.output.at_least_once;
        let since_us = self.quiet_since_us().max(self.ordered_us(properties));
        let lines = self.lines();
        let watch = Watch::new(
            since_us.max(self.jobs(properties, &lines).last_us),
            limit_us,
        );
        self.pursue(
            watch.extensible_like(patience::limit_us(&self.cluster.run)),
            |this| {
                let lines = this.lines();
                let Jobs {
                    finished, missing, ..
                } = this.jobs(properties, &lines);
                let work = Work {
                    done: (0, finished),
                    detail: Some(format!("{missing} of {}", finished + missing)),
                    ..Work::new(Part::Jobs, NodeSet::EMPTY, Blame::Deferred)
                };
                Vec::from_iter((missing > 0 && this.can_idle()).then_some(work))
            },
        );

        let all = settings.tables.output.names().count() + settings.output.sometimes.len();
        let has_others = properties.is_empty() || properties.len() < all;
        while has_others
            && self.now_us() < since_us + limit_us
            && self.can_idle()
            && !self.should_give_up()
        {
            self.idle_up_to(Duration::from_micros(
                (since_us + limit_us).saturating_sub(self.now_us()),
            ));
        }

        let run = &self.cluster.run;
        if run
            .recovery
            .stalls
            .iter()
            .any(|it| it.work.part == Part::Jobs && it.limit_us.is_some())
        {
            self.cluster.recovered.output_waited_us = Some(run.now_us() - run.log.healed_us());
        }
    }

    /// Waits until each node that has exited during the run has stayed up for a while, or has crashed.
    pub(super) fn await_steady_nodes(&mut self) {
        let mut pending = Vec::from_iter(self.cluster.nodes.ids());
        loop {
            pending.retain(|node| self.cluster.nodes.is_unsteady(&self.cluster.run, *node));
            if pending.is_empty() || self.cluster.nodes.has_crashed() || !self.can_idle() {
                return;
            }
            self.idle_up_to(IDLE_TICK);
        }
    }

    fn can_idle(&self) -> bool {
        self.is_running() && !self.cluster.nodes.is_crashed_node_down() && !self.is_hung()
    }

    pub(super) fn idle_until(&mut self, end_us: u64) {
        while let left_us @ 1.. = end_us.saturating_sub(self.now_us())
            && self.can_idle()
        {
            self.idle_up_to(Duration::from_micros(left_us));
        }
    }

    /// Lets the nodes run for a moment, or an idle world for up to `longest`. That is cheaper than to watch the clients too.
    fn idle_up_to(&mut self, longest: Duration) {
        if (self.stop)() {
            return self.driver.stop();
        }

        let cluster = &mut *self.cluster;
        if cluster.run.plan.time != Time::Virtual {
            std::thread::sleep(TICK);
        } else if longest > IDLE_TICK && cluster.is_idle() {
            cluster.await_exit(longest.min(OUTPUT_TICK));
            cluster.nodes.skip_to_scan();
        } else {
            std::thread::sleep(IDLE_TICK);
        }
        cluster.nodes.poll(&mut cluster.run);
        cluster.run.log.now_ns = Some(1_000 * cluster.run.now_us());
        cluster.nodes.follow_logs(&cluster.run);
    }
}
