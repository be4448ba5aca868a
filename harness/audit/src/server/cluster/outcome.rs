//! Collects what a run leaves for the judge, the search and the shrinker.

use std::sync::atomic::Ordering;

use tribunal_checkers::Verdict;
use tribunal_engine::judge::level::convergence;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::plan::choices::unrestricted_seed;
use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::recovery::Blame;
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::run::fault_coverage::longest_outage_us;
use tribunal_engine::run::system::drive::Driven;
use tribunal_histories::Process;
use tribunal_histories::{EventRecord, Kind};

use super::Cluster;
use crate::Time;
use crate::config::tables::CheckerTable;
use crate::ending::ending;
use crate::server::earlier_faults;
use crate::server::ended_run::EndedRun;
use crate::server::hang::Stalls;
use crate::server::plan::Technique;
use crate::world::Machines;

/// The number of the first client of an update that follows the final reads. Each has its own.
const FIRST_LATE_CLIENT: u32 = 1_000_000;

impl Cluster {
    /// Saves the faults and the script of the run, from which it can be repeated and shrunk.
    pub(super) fn save_script(&self, driven: &Driven) {
        let (plan, seed) = (&self.run.plan, self.run.seed);
        let folder = plan.directory.join(seed.to_string());
        earlier_faults::keep(&folder, self.run.log.injected(), self.nodes.starts_synced());
        if plan.time != Time::Virtual {
            return;
        }

        self.run.input.save_script(
            &folder,
            &self.run.log.with_finals(
                driven.healed_after,
                self.recovered.finals.clone(),
                self.recovered.finals_delay_us,
            ),
            driven,
            plan.threads(),
            &self.steering,
            Machines {
                starts_synced: self.nodes.starts_synced(),
                has_tcp_timers: self.run.has_tcp_timers,
            },
        );
    }

    /// Records which classes of faults a run has tried, and which stated timers it has outlasted. Only the kinds
    /// that were `effective` count.
    pub(super) fn count_faults(&mut self, effective: &mut Coverage) {
        // Overlapping and scheduled faults are short on purpose.
        if self.run.profile.has_overlap || !self.run.plan.schedule.is_empty() {
            for fault in effective.faults.values_mut() {
                fault.too_short = 0;
            }
        }

        let mut faults = self.run.log.injected().to_vec();
        faults.retain(|(_, it)| {
            it.is_end()
                || effective
                    .faults
                    .get(it.name())
                    .is_some_and(|kind| kind.count > 0)
        });

        // A sequential seed has the limits of the next one, in which faults overlap.
        if let Some(allowed) = self
            .run
            .plan
            .allowed_faults(unrestricted_seed(self.run.seed))
        {
            self.steering.classify(&allowed, &faults);
            let can_extend = self.run.plan.search.shortens && self.run.plan.allows_warm_up();
            self.steering.feedback.faults.is_limited = !can_extend || allowed.longest_us < u64::MAX;
        }

        for timer_us in self.run.plan.settings.tables.faults.timers().stated_us {
            if longest_outage_us(&faults) > timer_us {
                self.run.evidence.counts.add(
                    Obligation::Timer {
                        duration_ms: timer_us / 1_000,
                    },
                    1,
                );
            }
        }
    }

    pub(super) fn into_ended_run(self, driven: Driven, stalls: Stalls) -> EndedRun {
        let run = self.run;
        let nodes = self.nodes.into_record(&run);
        let (reproducer, were_isolated) = (run.reproducer(), run.are_nodes_isolated());

        // A sum of evidence keeps one omission of each kind, but the timeline needs all of these.
        let mut evidence = run.evidence;
        for timeout in nodes.stop_timeouts {
            timeout.record(&mut evidence);
        }

        let mut feedback = self.steering.feedback;
        if !run.plan.search.uses(Technique::Feedback) {
            feedback.branches_until = 0;
        }

        let ports = &run.plan.settings.ports;
        let bypass = run.network.bypass(ports);
        let bypass = bypass.map(|why| Verdict::unknown("cuts", why, vec!["partitions".to_owned()]));

        // The faults of the last probes stay in the history only if they may explain a failure.
        let took_us = run.log.now_ns.unwrap_or_default() / 1_000;
        let mut events = run.log.into_parts().0;
        for (position, node) in self.recovered.settled {
            convergence::mark(&mut events[position], &run.plan.settings.label(node));
        }
        let losses = self.values.into_losses(&mut events);
        let unchecked = events.split_off(self.recovered.checked_events.unwrap_or(events.len()));
        let has_stalled = stalls
            .stalls
            .iter()
            .any(|it| !matches!(it.work.blame, Blame::Gap(_)));
        if run.plan.settings.tables.checker.values().any(reads_files) {
            events.extend(with_unknown_outcomes(&unchecked, run.plan.declarations()));
        } else if has_stalled || run.is_over.load(Ordering::Relaxed) || run.failure.is_some() {
            events.extend(
                unchecked
                    .into_iter()
                    .filter(|it| it.process == Process::Nemesis),
            );
        }

        EndedRun {
            reproducer,
            error_details: run.error_details,
            working: run.recovery.baseline.kinds().map(str::to_owned).collect(),
            were_isolated,
            needed: run.recovery.baseline.needed(),
            healed_after: driven.healed_after,
            probe_events: self
                .recovered
                .finals
                .start
                .saturating_sub(driven.healed_after.unwrap_or_default()),
            took_us,
            ending: run.failure.unwrap_or_else(|| ending(&driven)),
            was_shortened: run.is_over.load(Ordering::Relaxed),
            violations: run.violations,
            ends: nodes.ends,
            unused: run.membership.unused(),
            stalls,
            losses,
            retries: self.clients.retries.ended,
            waits: self.recovered.waits,
            output_waited_us: self.recovered.output_waited_us,
            had_disk_errors: nodes.had_disk_errors,
            feedback: self.triggers.map(|_| feedback),
            received: nodes.received,
            evidence,
            bypass,
            traffic: run.network.traffic().into(),
            coverage: driven.coverage,
            log_lengths: nodes.log_lengths,
            printed: nodes.events,
            crash_copies: nodes.crash_copies,
            addresses: run.network.addresses,
            events,
        }
    }
}

fn reads_files(checker: &CheckerTable) -> bool {
    checker
        .command
        .get_ref()
        .iter()
        .any(|word| word.get_ref().contains("{data"))
}

/// Keeps the faults and the updates of the last probes. The nodes' files may have them, but no final read can.
fn with_unknown_outcomes(events: &[EventRecord], declarations: Declarations) -> Vec<EventRecord> {
    let mut kept = Vec::new();
    for (client, event) in (FIRST_LATE_CLIENT..).zip(events) {
        if event.process == Process::Nemesis {
            kept.push(event.clone());
        } else if event.kind == Kind::Invoke
            && declarations.of(&event.function).is_update(&event.value)
        {
            let process = Process::Client(client);
            kept.extend([Kind::Invoke, Kind::Info].map(|kind| EventRecord {
                process,
                kind,
                ..event.clone()
            }));
        }
    }
    kept
}
