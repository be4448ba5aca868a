//! The work of one worker, level after level.

use std::collections::hash_map::Entry;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};

use super::checkpoint::Checkpoints;
use super::dataflow::{Abort, Channel, Network};
use super::tally::{self, SAMPLE, Tally};
use crate::Progress;
use crate::found::Cut;
use crate::levels::{joined, locked};
use crate::options::Workers;
use crate::route::Route;
use crate::search::Search;
use crate::stepper::Stepper;

/// The states that a thread visits before the worker sends and receives again.
const BATCH: usize = 512;

/// The most fingerprints that a worker remembers having sent. Sending one twice only costs bandwidth.
const SENT_MAX: usize = 1 << 20;

/// A fingerprint, and a route to its state.
type Successor = (u64, Route);

/// The result of visiting some states.
#[derive(Default)]
struct Visited {
    successors: Vec<Successor>,
    generated: u64,
    violations: Vec<(u64, Route)>,
}

/// The parts of a worker that do not change.
#[derive(Clone, Copy)]
pub(super) struct Task<'a> {
    pub(super) search: &'a Search,
    /// The fingerprint of the first state.
    pub(super) start: u64,
    pub(super) workers: &'a Workers,
    pub(super) threads: usize,
    /// The progress of all workers, as of the last level.
    pub(super) progress: &'a Mutex<Progress>,
}

#[derive(Default)]
pub(super) struct Worker {
    pub(super) checkpoints: Option<Checkpoints>,
    /// The number of states in the checkpoint from which the search continued.
    pub(super) resumed_from: Option<usize>,
    level: u64,
    generated: u64,
    /// The fingerprints that this worker owns, up to this level.
    seen: FxHashSet<u64>,
    /// Those of them that no checkpoint has.
    unsaved: Vec<u64>,
    /// The routes that it visits in this level, in order.
    frontier: Vec<Route>,
    /// The states that it owns in the next level, each with the least route so far.
    next: FxHashMap<u64, Route>,
    /// Fingerprints that it has sent. It visits routes in order, so a later route to the same state is not the least.
    sent: FxHashSet<u64>,
    violation: Option<(u64, Route)>,
}

impl Worker {
    /// Visits levels until the search ends. Returns the last tally of each worker.
    pub(super) fn run(
        &mut self,
        task: Task<'_>,
        network: &mut Network<'_>,
    ) -> Result<Vec<Tally>, Abort> {
        let mut saved_levels = network.channel::<Vec<u64>>();
        let mut successors = network.channel();
        let mut summaries = network.channel();
        let mut routes = network.channel();

        let levels = Vec::from_iter(self.checkpoints.iter().flat_map(Checkpoints::levels));
        let of_all = saved_levels.gather(&levels, network)?;
        let common = levels
            .into_iter()
            .filter(|level| of_all.iter().all(|it| it.contains(level)));
        self.begin(task, common.max())?;

        loop {
            self.visit_level(task, &mut successors, network)?;
            let mut next = Vec::from_iter(std::mem::take(&mut self.next));
            next.sort_unstable_by_key(|(fingerprint, _)| *fingerprint);

            let mut tallies = summaries.gather(&self.tally(task, &next, network), network)?;
            tallies.sort_by_key(|it| it.worker);
            let progress = self.progress(task, &tallies);
            *locked(task.progress) = progress;
            if progress.frontier == 0
                || Cut::of_states(&progress, task.search.limits).is_some()
                || tallies
                    .iter()
                    .any(|it| it.violation.is_some() || it.problem.is_some())
            {
                return Ok(tallies);
            }

            let boundaries = tally::boundaries(&tallies);
            for (fingerprint, route) in next {
                self.own(fingerprint);
                let range = boundaries.partition_point(|boundary| **boundary <= route);
                routes.send(range % tallies.len(), route);
            }
            self.frontier = routes.finish_round(network)?;
            self.frontier.sort_unstable();
            self.level += 1;
            self.save(task, progress.distinct)?;
        }
    }

    /// Continues from a saved level, or begins with the initial state.
    fn begin(&mut self, task: Task<'_>, level: Option<u64>) -> Result<(), Abort> {
        let restored = self.checkpoints.as_mut().map(|it| it.restore(level));
        let Some(restored) = restored.transpose()?.flatten() else {
            if task.owner(task.start) == task.workers.index {
                self.own(task.start);
                self.frontier.push(Route::default());
                self.generated = 1;
            }
            return Ok(());
        };

        let (&[level, distinct, generated], counters) = restored
            .counters
            .split_first_chunk()
            .expect("this build wrote them");
        for (counter, value) in task.counters().zip(counters) {
            counter.store(*value, Relaxed);
        }
        self.level = level;
        self.generated = generated;
        self.seen.extend(restored.visited);
        self.frontier = restored.frontier;
        self.resumed_from = Some(distinct as usize);
        *locked(task.progress) = Progress {
            distinct: distinct as usize,
            depth: level as usize,
            ..Progress::default()
        };
        Ok(())
    }

    fn save(&mut self, task: Task<'_>, distinct: usize) -> Result<(), Abort> {
        let fingerprints = std::mem::take(&mut self.unsaved);
        if let Some(checkpoints) = &mut self.checkpoints {
            let mut counters = vec![self.level, distinct as u64, self.generated];
            counters.extend(values(task.counters()));
            checkpoints.save(&counters, &fingerprints, &self.frontier)?;
        }
        Ok(())
    }

    fn own(&mut self, fingerprint: u64) {
        self.seen.insert(fingerprint);
        self.unsaved.push(fingerprint);
    }

    /// Sends the successors of this worker's frontier to their owners, and receives those that it owns.
    fn visit_level(
        &mut self,
        task: Task<'_>,
        successors: &mut Channel<Successor>,
        network: &mut Network<'_>,
    ) -> Result<(), Abort> {
        self.sent.clear();
        for batch in std::mem::take(&mut self.frontier).chunks(BATCH * task.threads) {
            for visited in task.visit_in_parallel(batch, &self.sent) {
                self.generated += visited.generated;
                self.violation = visited
                    .violations
                    .into_iter()
                    .chain(self.violation.take())
                    .min();
                for (fingerprint, route) in visited.successors {
                    if self.sent.insert(fingerprint) {
                        successors.send(task.owner(fingerprint), (fingerprint, route));
                    }
                }
            }
            if self.sent.len() > SENT_MAX {
                self.sent.clear();
            }

            // A stopped search lists no actions, so this must fail before the round is finished.
            network.step(Duration::ZERO)?;
            self.receive(successors.received());
        }

        self.receive(successors.finish_round(network)?);
        Ok(())
    }

    fn receive(&mut self, successors: Vec<Successor>) {
        for (fingerprint, route) in successors {
            if self.seen.contains(&fingerprint) {
                continue;
            }
            match self.next.entry(fingerprint) {
                Entry::Occupied(known) if *known.get() < route => {}
                entry => _ = entry.insert_entry(route),
            }
        }
    }

    /// Summarises a level. `next` is sorted by fingerprint, so its first routes are a random sample.
    fn tally(&self, task: Task<'_>, next: &[Successor], network: &Network<'_>) -> Tally {
        let search = task.search;
        let undecided = search.fair.as_ref().and_then(|fair| fair.undecided.get());
        Tally {
            worker: task.workers.index,
            owned: (self.seen.len() + next.len()) as u64,
            generated: self.generated,
            sent_bytes: network.traffic.sent_bytes.load(Relaxed),
            counters: values(search.counters()),
            masks: values(search.coverage.masks()),
            peaks: values(search.peaks.all()),
            queued: next.len() as u64,
            sample: next
                .iter()
                .take(SAMPLE)
                .map(|(_, route)| route.clone())
                .collect(),
            violation: self.violation.clone(),
            problem: search.misfit.get().or(undecided).cloned(),
        }
    }

    fn progress(&self, task: Task<'_>, tallies: &[Tally]) -> Progress {
        let total = |field: fn(&Tally) -> u64| tallies.iter().map(field).sum::<u64>() as usize;
        Progress {
            distinct: total(|it| it.owned),
            generated: total(|it| it.generated),
            depth: task.search.depth(self.level as usize + 1),
            frontier: total(|it| it.queued),
            cpu: task.search.cost.spent(),
        }
    }
}

impl Task<'_> {
    fn owner(&self, fingerprint: u64) -> usize {
        (fingerprint % self.workers.addresses.len() as u64) as usize
    }

    fn counters(&self) -> impl Iterator<Item = &AtomicU64> {
        self.search
            .counters()
            .into_iter()
            .chain(self.search.coverage.masks())
            .chain(self.search.peaks.all())
    }

    /// Visits some routes on all threads. The results are in the order of the routes.
    fn visit_in_parallel(&self, routes: &[Route], sent: &FxHashSet<u64>) -> Vec<Visited> {
        let mut parts = routes.chunks(routes.len().div_ceil(self.threads));
        let first = parts.next().unwrap_or_default();
        let visit = |part| {
            self.search
                .with_stepper(|stepper| Self::visit(stepper, part, sent))
        };

        thread::scope(|scope| {
            let others = Vec::from_iter(parts.map(|part| scope.spawn(move || visit(part))));
            let first = visit(first);
            [first]
                .into_iter()
                .chain(others.into_iter().map(joined))
                .collect()
        })
    }

    fn visit(stepper: &mut Stepper<'_>, routes: &[Route], sent: &FxHashSet<u64>) -> Visited {
        let mut visited = Visited::default();
        let mut actions = Vec::new();

        for route in routes {
            stepper.make_room();
            let state = stepper.state_at(route.actions());
            // Liveness is expensive, so it is checked here, once for each distinct state.
            if stepper.violation(&state).is_some() {
                visited.violations.push((state.depth.into(), route.clone()));
            }

            stepper.visit(&state, &mut actions);
            for (number, action) in actions.drain(..).enumerate() {
                let Some(next) = stepper.next_state(&state, &action) else {
                    continue;
                };
                visited.generated += 1;
                if next.violation.is_some() {
                    visited
                        .violations
                        .push((next.depth.into(), route.then(number)));
                }
                if !sent.contains(&next.fingerprint) {
                    visited
                        .successors
                        .push((next.fingerprint, route.then(number)));
                }
            }
        }
        visited
    }
}

fn values<'a>(counters: impl IntoIterator<Item = &'a AtomicU64>) -> Vec<u64> {
    counters
        .into_iter()
        .map(|counter| counter.load(Relaxed))
        .collect()
}
