//! Measures how soon today's program serves, and fits the times of a script to that.
//!
//! For example, a script cuts off the leader from 2 s to 3 s. The fix makes each new leader wait out a lease, so the
//! first write now succeeds after 4 s, and a failover takes 4 s too. With a margin, the partition then begins at 5 s.
//! It ends at 6 s in one fitted script, and at 11 s in another.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::iter::successors;

use tribunal_histories::{History, Kind, NodeId, Outcome, Process};

use crate::judge::RunResult;
use crate::plan::declarations::Declarations;
use crate::plan::nemesis::{Fault, Grudge};
use crate::plan::script::parts::Part;
use crate::plan::script::{Layout, Script, ScriptedOperation};
use crate::run::warm::FIRST_SERVICE_MAX_US;
use crate::subject::{Attempt, Scripted};

/// A time that is too short for a failover.
const INSTANT_US: u64 = 100_000;

/// The lengths of the runs that wait for a success. Most programs need only the first.
const WAITS_US: [u64; 2] = [3_000_000, 2 * FIRST_SERVICE_MAX_US];

/// The first number of a measuring attempt. Nearby runs have lower ones.
const FIRST_ATTEMPT: usize = 1 << 20;

/// The times for which a program serves no client.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pace {
    /// The last attempt that came too early after the start, and the first success.
    refused_us: Option<u64>,
    start_us: u64,
    /// The time from an outage to the next success.
    failover_us: u64,
}

/// The place at which a fault gets more time. A script does not say which of its operations followed the failover.
#[derive(Clone, Copy)]
enum Stretch {
    Nowhere,
    AtOnce,
    LongestGap,
}

impl Pace {
    /// Measures a subject with an operation of a script or of its run. Returns `None` if that never succeeds.
    pub(super) fn measure(
        subject: &dyn Scripted,
        script: &Script,
        run: &RunResult,
        stop: &dyn Fn() -> bool,
    ) -> Option<Self> {
        let mut layout = subject.layout();
        if let Some(cluster) = subject.cluster().filter(|_| layout.groups.is_empty()) {
            layout = Layout::uniform(cluster.nodes);
        }

        let probe = Probe {
            layout,
            subject,
            script,
            run,
            operation: probe_operation(script, &run.history, subject.declarations())?,
            attempts: Cell::new(FIRST_ATTEMPT),
            stop,
        };

        let start = probe.first_success(0, &[], None)?;
        let failover_us = probe.failover_us(&start).unwrap_or_default();
        Some(Self {
            refused_us: start.refused_us,
            start_us: start.at_us,
            // A restart may take as long as the first start.
            failover_us: failover_us.max(start.at_us),
        })
    }

    /// Returns whether a script has updates, and all of them come before the program serves.
    pub(super) fn is_outrun_by(&self, script: &Script, declarations: Declarations) -> bool {
        let is_update = |it: &&ScriptedOperation| !it.is_last && !it.is_read(declarations);
        let last = script.operations.iter().rfind(is_update);
        last.is_some_and(|it| Some(it.at_us) <= self.refused_us)
    }

    /// Returns the distinct ways to fit a script. There are none if it leaves enough time as it is.
    pub(super) fn fit(&self, script: &Script, outage_max_us: u64) -> Vec<Script> {
        let parts = script.parts();
        let mut ways = Vec::from_iter(
            [Stretch::Nowhere, Stretch::AtOnce, Stretch::LongestGap]
                .map(|stretch| self.delays(script, &parts, stretch)),
        );
        ways.dedup();
        ways.retain(|delays| !delays.is_empty());

        let limit_us = outage_max_us.max(longest_outage_us(script));
        ways.iter()
            .map(|it| self.delayed(script, it))
            .filter(|it| longest_outage_us(it) <= limit_us)
            .collect()
    }

    /// Returns the delays that a script needs: from when on, and by how much.
    fn delays(&self, script: &Script, parts: &[Part], stretch: Stretch) -> Vec<(u64, u64)> {
        let mut times = BTreeSet::from_iter(script.faults.iter().map(|it| it.0));
        times.extend(parts.iter().filter(|it| !it.is_last()).map(Part::at_us));

        let mut delays = Vec::new();
        if let Some(&first_us) = times.first()
            && self.start_us > first_us.max(INSTANT_US)
        {
            delays.push((0, with_margin(self.start_us) - first_us));
        }

        // An election may follow the beginning of an outage, and also its end.
        let changes = BTreeSet::from_iter(parts.iter().flat_map(outage_events).map(|it| it.0));
        for &from_us in &changes {
            let until_us = *changes.range(from_us + 1..).next().unwrap_or(&u64::MAX);
            let steps = Vec::from_iter(times.range(from_us..=until_us).copied());
            let too_early = from_us + INSTANT_US..from_us + self.failover_us;
            if !steps.iter().any(|it| too_early.contains(it)) {
                continue;
            }

            let mut gaps = steps.windows(2).filter(|gap| gap[1] < too_early.end);
            let gap = match stretch {
                Stretch::Nowhere => None,
                Stretch::AtOnce => gaps.next(),
                Stretch::LongestGap => gaps.max_by_key(|gap| gap[1] - gap[0]),
            };
            delays.extend(gap.map(|gap| (gap[0] + 1, with_margin(self.failover_us))));
        }
        delays
    }

    /// Applies delays to a script, and leaves time for a failover before its final operations.
    fn delayed(&self, script: &Script, delays: &[(u64, u64)]) -> Script {
        let moved = |at_us: u64| {
            let earlier = delays.iter().filter(|it| it.0 <= at_us);
            at_us + earlier.map(|it| it.1).sum::<u64>()
        };

        let mut parts = script.parts();
        parts.iter_mut().for_each(|part| part.retime(moved));
        let mut fitted = script.with(&parts);
        if let Some(end) = fitted.warm_up.as_mut().filter(|it| it.at_us > 0) {
            end.at_us = moved(end.at_us);
        }

        fitted.lasts_us = fitted.lasts_us.map(|it| if it > 0 { moved(it) } else { 0 });

        let total_us: u64 = delays.iter().map(|it| it.1).sum();
        if fitted.healed_us > 0 {
            fitted.healed_us += total_us;
        }
        for operation in fitted.operations.iter_mut().filter(|it| it.is_last) {
            operation.at_us += total_us + with_margin(self.failover_us);
        }
        fitted
    }
}

/// Adds a quarter to a measured time, because election timeouts are random.
fn with_margin(time_us: u64) -> u64 {
    time_us + time_us / 4
}

/// Returns the events of a crash, a pause or a partition.
pub(super) fn outage_events(part: &Part) -> &[(u64, usize, Fault)] {
    match part {
        Part::Fault(events, _) if events[0].2.kind().outage.is_some() => events,
        _ => &[],
    }
}

/// Returns the length of the longest outage. One without an end lasts until the last operation.
pub(super) fn longest_outage_us(script: &Script) -> u64 {
    let parts = script.parts();
    let last_us = parts.iter().rfind(|it| it.is_load()).map_or(0, Part::at_us);

    let lengths = parts.iter().map(|part| match outage_events(part) {
        [] => 0,
        [_] => last_us.saturating_sub(part.at_us()),
        _ => part.end_us() - part.at_us(),
    });
    lengths.max().unwrap_or_default()
}

/// Returns the operation that best shows whether a program serves: the first update that it may not refuse.
fn probe_operation(
    script: &Script,
    history: &History,
    declarations: Declarations,
) -> Option<ScriptedOperation> {
    let invoked = history
        .records()
        .filter(|it| it.kind == Kind::Invoke && it.process != Process::Nemesis)
        .map(|it| ScriptedOperation {
            at_us: 0,
            thread: 0,
            function: it.function.to_string(),
            key: it.key,
            value: it.value,
            is_last: false,
        });

    let operations = script.operations.iter().cloned().chain(invoked);
    operations.min_by_key(|it| {
        let may_be_refused = declarations.of(&it.function).may_be_refused();
        (it.is_read(declarations), may_be_refused)
    })
}

/// Repeats one operation in runs of its own. Their verdicts mean nothing, because checkers expect unique values.
struct Probe<'a> {
    subject: &'a dyn Scripted,
    script: &'a Script,
    run: &'a RunResult,
    layout: Layout,
    operation: ScriptedOperation,
    attempts: Cell<usize>,
    stop: &'a dyn Fn() -> bool,
}

/// The first success of a probe.
struct Success {
    at_us: u64,
    process: Process,
    /// The time of the previous round of attempts.
    refused_us: Option<u64>,
}

impl Probe<'_> {
    /// Measures a failover under the script's first kind of outage, or else the restart after its first kill.
    fn failover_us(&self, start: &Success) -> Option<u64> {
        let from_us = with_margin(start.at_us) + INSTANT_US;
        let faults = || self.script.faults.iter().map(|it| &it.1);
        let time_us = |faults: &[Fault], absent| {
            let success = self.first_success(from_us, faults, absent)?;
            Some(success.at_us.saturating_sub(from_us))
        };

        // The node that answered first leads, unless it forwards requests.
        let mut suspects = self.layout.served.clone();
        if let Process::Client(client) = start.process {
            suspects.rotate_left(client as usize % self.layout.served.len().max(1));
        }

        let outage = faults().find(|it| !it.is_end() && it.kind().outage.is_some())?;
        let mut times = suspects.iter().map_while(|&node| {
            let mut fault = outage.clone();
            if let Fault::Partition(grudge) = &mut fault {
                let others = NodeId::all(self.layout.groups.len()).filter(|it| *it != node);
                *grudge = Grudge::complete(&[vec![node], others.collect()]);
            } else {
                *fault.nodes_mut()? = BTreeSet::from([node]);
            }
            time_us(&[fault], Some(node))
        });

        times.find(|it| *it > INSTANT_US).or_else(|| {
            let kill = faults().find(|it| matches!(it, Fault::Kill { .. }))?;
            let nodes = kill.nodes()?.clone();
            time_us(&[kill.clone(), Fault::Restart { nodes }], None)
        })
    }

    /// Injects faults at `from_us`, and then tries the operation less and less often at each node that is not absent.
    fn first_success(
        &self,
        from_us: u64,
        faults: &[Fault],
        absent: Option<NodeId>,
    ) -> Option<Success> {
        let served = &self.layout.served;
        let threads = Vec::from_iter((0..served.len()).filter(|it| Some(served[*it]) != absent));
        if threads.is_empty() {
            return None;
        }

        let mut base = self.script.with(&[]).with_wait(INSTANT_US);
        base.faults = faults.iter().map(|it| (from_us, it.clone())).collect();

        // Each node needs a client. Otherwise their number stays, because it affects the timing.
        let clients = base.clients.or(self.subject.cluster().map(|it| it.clients));
        if clients.unwrap_or(1) < served.len() {
            base.clients = Some(served.len());
        }

        WAITS_US.into_iter().find_map(|wait_us| {
            let mut script = base.clone();
            let times = successors(Some(1_000), |it| Some(it + INSTANT_US.max(it / 5)));
            for after_us in times.take_while(|it| *it <= wait_us) {
                let round = threads.iter().map(|&thread| ScriptedOperation {
                    at_us: from_us + after_us,
                    thread,
                    is_last: false,
                    ..self.operation.clone()
                });
                script.operations.extend(round);
            }
            self.success_in(&script)
        })
    }

    /// Runs a script, and returns the first success among its own operations.
    fn success_in(&self, script: &Script) -> Option<Success> {
        let attempt = Attempt {
            number: self.attempts.replace(self.attempts.get() + 1),
            variation: 0,
            shared_us: 0,
        };
        let observed = self
            .subject
            .run_script(self.run, script, attempt, self.stop);
        self.subject.discard(self.run.seed, attempt);

        let history = observed?.outcomes.history;
        let time_us = |position| Some(history.record(position).time_ns? / 1_000);
        let first = history
            .operations()
            .take(script.operations.len())
            .filter(|it| it.outcome == Outcome::Ok)
            .min_by_key(|it| it.returned)?;

        let invoked_us = time_us(first.invoked)?;
        let mut times = script.operations.iter().map(|it| it.at_us);
        Some(Success {
            at_us: time_us(first.returned?)?,
            process: first.process,
            refused_us: times.rfind(|it| it + INSTANT_US <= invoked_us),
        })
    }
}
