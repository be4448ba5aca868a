//! Searches near the script of a failure, after the program may have changed.
//!
//! For example, a script cuts off the leader n1. With one more log line, n3 wins the first election, and the script
//! passes. So further runs let the nodes swap roles, draw other random numbers, stretch the time, and
//! replace the operations by the usual workload. If the program has become slower, the script is also
//! [fitted](super::pace) to it.
//!
//! One run prolongs the longest outage to 150 s, within `last_ms`, so that a longer timeout does not count as a fix.

mod variants;

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tribunal_checkers::{Answer, Verdict};
use tribunal_histories::{History, NodeId, Outcome};

use self::variants::{variant, with_later_read, with_longest_outage};
use super::cuts::renamings;
use super::pace::{Pace, longest_outage_us};
use super::trials::in_parallel;
use crate::investigate::regression::{Checks, State};
use crate::judge::RunResult;
use crate::judge::evidence::Evidence;
use crate::judge::omission::kinds::known_failure_ended_run;
use crate::plan::nemesis::MemberChange;
use crate::plan::script::Script;
use crate::run::coverage::{Operations, TRIES};
use crate::subject::{Attempt, Observed, Scripted};
use crate::util::deadline::Deadline;
use crate::util::quantity::counted;

/// The fewest runs of a search that is cut short. They give three nodes their roles in every order.
const RUNS_MIN: usize = 6;

/// The result of [`search_near`].
#[derive(Debug)]
pub struct Nearby {
    pub state: State,
    /// The run that fails, and its script. If none does, the run has only its seed.
    pub run: RunResult,
    pub script: Script,
    /// The evidence of the valid runs.
    pub evidence: Evidence,
    /// The properties that they have checked.
    pub checks: Checks,
}

/// The limits on the runs near a script.
#[derive(Clone, Copy, Debug)]
pub struct Allowance {
    /// The number of runs of a complete search.
    pub runs: usize,
    /// The number of runs and the time after which a search that passes so far is cut short.
    pub share: usize,
    pub deadline: Option<Deadline>,
    /// The length beyond which a fitted script may not extend an outage.
    pub outage_max_us: u64,
}

impl Allowance {
    /// Allows a complete search of this many runs.
    pub fn of(runs: usize) -> Self {
        Self {
            runs,
            share: runs,
            deadline: None,
            outage_max_us: u64::MAX,
        }
    }
}

/// Runs a script and then variants of it, until one `fails`. The subject [keeps](Scripted::keep) that run, or else the
/// first in which a node did not recover, or else the first.
///
/// Variants only add to the evidence of the script itself. If that has no verdict, neither has the failure. The
/// exception is a script whose operations were refused, because another node leads now or the program has become
/// slower: then a variant that only renames the nodes or fits the times stands for it.
pub fn search_near(
    subject: &dyn Scripted,
    (seed, script): (u64, &Script),
    allowance: Allowance,
    fails: &(dyn Fn(&RunResult) -> bool + Sync),
    stop: &dyn Fn() -> bool,
) -> Nearby {
    let search = |scripts, is_fitted| Search {
        subject,
        original: RunResult::new(seed, History::default(), Verdict::merge("run", Vec::new())),
        scripts,
        is_fitted,
        allowance,
        fails,
        seen: Mutex::default(),
        done: 0,
        found: None,
    };

    let mut stored = search(vec![script.clone()], false);
    stored.run_first(stop);
    let pace = stored.measure_pace(stop);
    let is_outrun = pace.is_some_and(|it| it.is_outrun_by(script, subject.declarations()));
    let scripts = pace
        .map(|it| it.fit(script, allowance.outage_max_us))
        .unwrap_or_default();

    if !is_outrun || scripts.is_empty() {
        stored.run_variants(allowance.runs, stop);
    }
    if stored.found.is_some() || scripts.is_empty() {
        return stored.finish(stop);
    }

    let mut fitted = search(scripts, true);
    fitted.run_first(stop);
    if is_outrun || stored.may_be_too_early() {
        fitted.run_variants(allowance.runs, stop);
        return fitted.finish(stop);
    }

    // The script may pass only because its faults have become too short.
    fitted.run_variants(fitted.renamed().min(allowance.runs), stop);
    match fitted.found {
        Some(_) => fitted.finish(stop),
        None => stored.finish(stop),
    }
}

/// The runs near a stored script, or near its fitted forms, which take turns.
struct Search<'a> {
    subject: &'a dyn Scripted,
    original: RunResult,
    scripts: Vec<Script>,
    is_fitted: bool,
    allowance: Allowance,
    fails: &'a (dyn Fn(&RunResult) -> bool + Sync),
    seen: Mutex<Seen>,
    /// The number of variants that have run.
    done: usize,
    found: Option<(Attempt, RunResult)>,
}

impl Search<'_> {
    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn nodes(&self) -> usize {
        self.subject.cluster().map_or(1, |it| it.nodes)
    }

    /// Returns the number of variants that only rename nodes. They come first.
    fn renamed(&self) -> usize {
        self.scripts.len() * renamings(self.nodes()).len()
    }

    /// Returns the number of its first attempt. Those of the stored script come first.
    fn first_attempt(&self) -> usize {
        usize::from(self.is_fitted) * (self.allowance.runs + 2)
    }

    /// Returns a numbered variant. The two numbers after the last are those of the first script with a later read, and
    /// with its longest outage.
    fn variant(&self, number: usize) -> (Script, Attempt) {
        let declarations = self.subject.declarations();
        let script = &self.scripts[number % self.scripts.len()];
        let affinity = self.subject.cluster().map(|it| script.affinity(it));
        let variant = |number| {
            variant(
                script,
                declarations,
                number,
                affinity,
                self.allowance.outage_max_us,
            )
        };

        let (script, mut attempt) = if number == self.allowance.runs {
            with_later_read(&self.scripts[0], declarations, number)
        } else if number > self.allowance.runs {
            let (script, attempt) = variant(0);
            (self.with_longest_outage().unwrap_or(script), attempt)
        } else if number < self.renamed() {
            variant(number / self.scripts.len())
        } else {
            variant(number)
        };
        attempt.number = self.first_attempt() + number;
        (script, attempt)
    }

    fn with_longest_outage(&self) -> Option<Script> {
        with_longest_outage(&self.scripts[0], self.allowance.outage_max_us)
    }

    /// Runs a variant, and returns the run if it fails.
    fn trial(&self, number: usize, stop: &dyn Fn() -> bool) -> Option<(Attempt, RunResult)> {
        let (subject, seed) = (self.subject, self.original.seed);
        let (script, attempt) = self.variant(number);
        let Observed {
            outcomes: run,
            evidence,
            ..
        } = subject.run_script(&self.original, &script, attempt, stop)?;
        if (self.fails)(&run) {
            return Some((attempt, run));
        }

        let happened = subject.script_of(seed, attempt);
        if run.verdict.answer() == Answer::Valid {
            let mut seen = self.seen();
            seen.outage_us = seen.outage_us.max(longest_outage_us(&script));
        }
        self.seen().count_operations(subject, &run);
        self.seen().add(number, &run, evidence, happened);
        if subject.has_real_programs()
            && let Some(node) = unrecovered_node(&run, &script)
        {
            self.seen().unrecovered.insert((number, node));
        } else if number > 0 {
            subject.discard(seed, attempt);
        }

        if number == 0 {
            self.seen().exact = Some(run);
        }
        None
    }

    /// Runs the first script as it is.
    fn run_first(&mut self, stop: &dyn Fn() -> bool) {
        let declarations = self.subject.declarations();
        let mut operations = self.scripts[0].operations.iter();
        self.seen().script_reads = operations.any(|it| it.is_read(declarations));

        (self.found, self.done) = (self.trial(0, stop), 1);
        let needs_read = {
            let seen = self.seen();
            seen.lacks_success || seen.has_only_failed_reads()
        };
        if self.found.is_none() && needs_read {
            self.found = self.trial(self.allowance.runs, stop);
        }
    }

    /// Runs the variants below `count`, as far as the allowance goes. Only a pass is cut short.
    fn run_variants(&mut self, count: usize, stop: &dyn Fn() -> bool) {
        let Allowance {
            share, deadline, ..
        } = self.allowance;
        let least = RUNS_MIN.max(self.scripts.len() * self.nodes());
        let jobs = self.subject.jobs();

        while self.found.is_none() && self.seen().has_started && !stop() {
            let until = match deadline {
                _ if self.done < least => least,
                _ if !matches!(self.state(), State::Passes { .. }) => self.done + least,
                Some(deadline) if deadline.is_over() => return,
                Some(_) => share.min(self.done + jobs),
                None => share,
            };
            let batch = until.min(count).saturating_sub(self.done);
            if batch == 0 {
                return;
            }

            let found = in_parallel(jobs, batch, stop, &|index, cancelled| {
                self.trial(self.done + index, cancelled)
            });
            self.found = found.map(|it| it.1);
            self.done += batch;
        }
    }

    /// Measures the program, unless the first run has settled the matter.
    fn measure_pace(&self, stop: &dyn Fn() -> bool) -> Option<Pace> {
        let (seen, script) = (self.seen(), &self.scripts[0]);
        let exact = seen.exact.as_ref()?;
        let is_settled =
            self.found.is_some() || self.allowance.runs == 1 && !seen.lacks_service(script);
        if is_settled || !seen.has_started || !self.subject.has_real_programs() {
            return None;
        }

        Pace::measure(self.subject, script, exact, stop)
    }

    /// Returns whether a slower program would explain why the runs prove nothing.
    fn may_be_too_early(&self) -> bool {
        match self.state() {
            State::NotTriggered { .. } => true,
            State::Undecided { .. } => self.seen().lacks_service(&self.scripts[0]),
            _ => false,
        }
    }

    /// Returns what the runs so far have shown, if none has failed.
    fn state(&self) -> State {
        let (seen, script, runs) = (self.seen(), &self.scripts[0], self.allowance.runs);
        let is_refused = seen.is_exact_refused || self.is_fitted && seen.lacks_service(script);
        let stand_ins = if is_refused { self.renamed() } else { 1 };

        let is_exact_valid = seen.valid.iter().any(|it| *it < stand_ins || *it == runs);
        seen.state(script, self.done, runs - self.done, is_exact_valid)
    }

    /// Keeps the run that decides, and returns the result.
    fn finish(mut self, stop: &dyn Fn() -> bool) -> Nearby {
        let is_searched = self.allowance.runs > 1 && self.subject.has_real_programs();
        let seems_fixed = self.found.is_none() && matches!(self.state(), State::Passes { .. });
        if is_searched && seems_fixed && self.with_longest_outage().is_some() {
            self.found = self.trial(self.allowance.runs + 1, stop);
            // It is no nearby run, and only adds its outage to a pass.
            self.seen().valid.remove(&(self.allowance.runs + 1));
        }

        let seed = self.original.seed;
        let number = match &self.found {
            Some((attempt, _)) => attempt.number - self.first_attempt(),
            None => self.seen().unrecovered.first().map_or(0, |it| it.0),
        };
        let (mut script, attempt) = self.variant(number);
        if script.workload_until_us.is_some() {
            script = self.subject.script_of(seed, attempt).unwrap_or(script);
        }
        self.subject.keep(seed, Some(attempt));

        let state = match self.found {
            Some(_) => State::Fails,
            None if stop() => State::Undecided {
                why: "interrupted".to_owned(),
            },
            None => self.state(),
        };
        let seen = std::mem::take(&mut *self.seen());
        Nearby {
            state,
            run: self.found.map_or(self.original, |it| it.1),
            script,
            evidence: seen.evidence,
            checks: seen.checks,
        }
    }
}

/// Returns a node that served no client after the faults of an otherwise valid run.
fn unrecovered_node(run: &RunResult, script: &Script) -> Option<NodeId> {
    if run.verdict.answer() != Answer::Valid {
        return None;
    }

    // A script repeats its final reads only at nodes that have served before, and one early attempt proves nothing.
    let has_workload = script.workload_until_us.is_some();
    run.coverage
        .unrecovered_nodes()
        .find(|(_, operations)| has_workload || operations.all.ok > 0)
        .map(|(node, _)| *node)
}

/// Counts the directions in which a script changes members: none, adding or removing, or both.
fn member_changes(script: &Script) -> usize {
    let changes = script
        .faults
        .iter()
        .filter_map(|(_, fault)| fault.member_change());
    BTreeSet::from_iter(changes.map(MemberChange::is_addition)).len()
}

/// What the runs so far have shown.
#[derive(Default)]
struct Seen {
    has_started: bool,
    /// The run of the script itself.
    exact: Option<RunResult>,
    /// True if the last run has no verdict, and some of its operations did not succeed.
    lacks_success: bool,
    /// True if the script itself has operations, and all of them were refused.
    is_exact_refused: bool,
    /// The numbers of the valid runs.
    valid: BTreeSet<usize>,
    /// The longest outage in those runs.
    outage_us: u64,
    /// True if the script has a read, so that only a successful one can show a fix.
    script_reads: bool,
    reads: Operations,
    updates: Operations,
    checks: Checks,
    evidence: Evidence,
    reasons: BTreeSet<(usize, String)>,
    points: BTreeSet<u64>,
    /// The directions in which the run of the script itself has changed members.
    member_changes: Option<usize>,
    /// The numbers of the runs in which a node did not recover, and that node.
    unrecovered: BTreeSet<(usize, NodeId)>,
}

impl Seen {
    /// Returns whether an operation of the script itself, or else the first after it, did not succeed.
    fn lacks_service(&self, script: &Script) -> bool {
        let operations = self.exact.iter().flat_map(|it| it.history.operations());
        operations
            .take(script.operations.len().max(1))
            .any(|it| it.outcome != Outcome::Ok)
    }

    fn has_only_failed_reads(&self) -> bool {
        let least = if self.script_reads { 1 } else { TRIES };
        self.reads.ok == 0 && self.reads.total() >= least
    }

    /// Counts the reads and updates of a run, apart from those that a healthy system may refuse.
    fn count_operations(&mut self, subject: &dyn Scripted, run: &RunResult) {
        if !subject.has_real_programs() {
            return;
        }

        let declarations = subject.declarations();
        for (function, ended) in &run.coverage.operations {
            let operation = declarations.of(function);
            if operation.never_updates() {
                self.reads += *ended;
            } else if ended.ok > 0 || !operation.may_be_refused() {
                self.updates += *ended;
            }
        }
    }

    fn add(
        &mut self,
        number: usize,
        run: &RunResult,
        mut evidence: Evidence,
        happened: Option<Script>,
    ) {
        self.has_started |= run.simulated_us > 0;
        if number == 0 {
            let mut outcomes = run.history.operations().map(|it| it.outcome).peekable();
            self.is_exact_refused =
                outcomes.peek().is_some() && outcomes.all(|it| it == Outcome::Fail);
            self.member_changes = happened.as_ref().map(member_changes);
        }
        self.points.extend(
            happened
                .iter()
                .flat_map(|it| &it.holds)
                .map(|hold| hold.point),
        );
        if evidence.has_limit(&known_failure_ended_run()) {
            let why = "an accepted failure ends its run early".to_owned();
            self.reasons.insert((number, why));
            self.evidence.omit(known_failure_ended_run());
        } else if run.verdict.answer() == Answer::Valid {
            // A variant may miss an aimed fault or a final read. `has_trigger_of` and `unrecovered_node` judge those.
            evidence.excuse_early_end();
            self.evidence.add(&evidence);
            self.checks.add(run, &evidence);
            self.valid.insert(number);
        } else {
            self.lacks_success = run.history.operations().any(|it| it.outcome != Outcome::Ok);
            self.reasons
                .insert((number, run.verdict.sentences.join("\n")));
        }
    }

    /// Returns what `count` runs without a failure have shown.
    fn state(&self, script: &Script, count: usize, left_out: usize, is_exact_valid: bool) -> State {
        if !is_exact_valid || 4 * self.valid.len() < count {
            let first = self.reasons.first();
            let first = first.filter(|it| is_exact_valid || it.0 == 0);
            let why = first.map_or("the run did not end", |it| &it.1).to_owned();
            return State::Undecided { why };
        }
        if self
            .member_changes
            .is_some_and(|it| it < member_changes(script))
        {
            let why = "one of its changes of members was not possible; check `min` and `spares`"
                .to_owned();
            return State::Undecided { why };
        }
        // A program that refuses everything cannot show the failure either.
        let refused = match self.updates {
            _ if self.has_only_failed_reads() => Some(("read", self.reads)),
            updates => (updates.ok == 0 && updates.total() >= TRIES).then_some(("update", updates)),
        };
        if let Some((kind, ended)) = refused {
            let attempts = counted(ended.total(), "attempt");
            let why = format!("no {kind} succeeded in {attempts}");
            return State::Undecided { why };
        }
        if !self.has_trigger_of(script) {
            return State::NotTriggered { runs: count };
        }

        match self.unrecovered.first() {
            Some(&(_, node)) => State::NotRecovered { node },
            None => State::Passes {
                runs: self.valid.len(),
                undecided: count - self.valid.len(),
                left_out,
                outage_us: self.outage_us,
                why: self.reasons.last().map(|(_, why)| why.clone()),
            },
        }
    }

    fn has_trigger_of(&self, script: &Script) -> bool {
        match script.holds.iter().rfind(|hold| hold.strikes_us.is_some()) {
            Some(last) => self.points.contains(&last.point),
            None => script.holds.is_empty() || !self.points.is_empty(),
        }
    }
}

#[cfg(test)]
mod tests;
