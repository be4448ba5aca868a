//! Waits for the jobs that are left when the clients have finished, and for nodes that keep exiting.

use std::sync::Arc;
use std::time::Duration;

use tribunal_engine::judge::history_of;
use tribunal_engine::recovery::probes;
use tribunal_engine::recovery::progress::Watch;
use tribunal_engine::recovery::{Blame, Part, Recoverable, Work};
use tribunal_histories::NodeSet;

use super::{Recovery, patience};
use crate::Time;
use crate::config::tables::output::AtLeastOnce;
use crate::omissions::OUTPUT_STOPPED;
use crate::platform::process::program::TICK;
use crate::server::keyed::Output;
use crate::server::keyed::at_least_once::Jobs;
use crate::server::logs::lines::Line;

/// The time between two polls of the nodes in a world whose clients have finished.
const IDLE_TICK: Duration = Duration::from_millis(100);

/// The same while that world is idle, and only its output is awaited.
const OUTPUT_TICK: Duration = Duration::from_secs(1);

/// The number of lines from which a property has them regularly.
const REGULAR_LINES_MIN: usize = 3;

impl Recovery<'_> {
    pub(super) fn lines(&mut self) -> Vec<Line> {
        self.cluster.nodes.lines(&self.cluster.run)
    }

    /// Counts the finished and the missing jobs of some properties.
    pub(super) fn jobs(&self, properties: &[AtLeastOnce], lines: &[Line]) -> Jobs {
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

    pub(super) fn output_limit_us(&self) -> u64 {
        let limit_ms = self.cluster.run.plan.settings.tables.output.eventually_ms;
        self.cluster
            .run
            .input
            .playback
            .wait_limit_us(limit_ms.map_or(0, |it| 1_000 * u64::from(it.get())))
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

    /// Waits for another line of each `at_most_once` property that had them regularly before the faults. Otherwise it
    /// would hold only because the work has stopped.
    pub(super) fn await_once_only_lines(&mut self) {
        let (settings, record) = (Arc::clone(&self.cluster.run.plan.settings), self.record());
        let (Some(fault_us), Some(healed_us)) = (record.first_fault_us, record.healed_us) else {
            return;
        };

        for (name, pattern) in &settings.output.at_most_once {
            let times = |this: &mut Self| {
                let lines = this.lines().into_iter();
                Vec::from_iter(
                    lines
                        .filter(|it| pattern.is_match(&it.text))
                        .map(|it| it.until_us),
                )
            };
            let mut early = times(self);
            early.retain(|it| *it < fault_us);
            if early.len() < REGULAR_LINES_MIN || early.last() < Some(&(fault_us / 2)) {
                continue;
            }

            self.pursue_if_healthy(self.limit_us(), |this| {
                if times(this).last() > Some(&healed_us) {
                    return Vec::new();
                }
                probes::update(this);
                let property = (*name).to_owned();
                vec![Work::new(
                    Part::Worker,
                    NodeSet::EMPTY,
                    Blame::gap(OUTPUT_STOPPED.with(format!(
                        "in a run, no line matched “{property}” after the faults, unlike before them, so the work may \
                         have stopped: see the logs"
                    ))),
                )]
            });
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
