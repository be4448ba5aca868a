//! Runs many seeds of one or several plans in parallel, and adds up the results.
//!
//! For example, a sweep over seeds 0 to 200 with two jobs:
//!
//! 1. One worker begins seed 0, and the other seed 1. Each run has its own runtime.
//! 2. Seed 1 ends first. Its worker sends the outcome to the caller's thread and begins seed 2.
//! 3. The caller's thread adds the outcome to the total, and looks at the clock. Seed 0 has exceeded its time limit, so
//!    it is stopped and counts as Unknown.
//!
//! Only the caller's thread reads a real clock: inside a run, time is simulated.

use std::any::Any;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use tribunal_checkers::Answer;
use tribunal_protocols::draw::{Domain, Draw};

use crate::experiment::{Experiment, Pace};
use crate::guide::{Guide, Situations, Turn};
use crate::judge::Outcomes;
use crate::totals::Totals;

/// The options of a sweep.
#[derive(Clone, Debug)]
pub struct Options {
    /// The seeds. Each plan runs with all of them.
    pub seeds: Range<u64>,
    /// How many runs there are at a time.
    pub jobs: usize,
    /// After how long a run is stopped. Its verdict is then Unknown.
    pub run_limit: Duration,
    /// After how long no further run begins.
    pub budget: Option<Duration>,
    /// One in this many seeds runs twice, and both runs must be equal; 0 for none.
    pub twice_every: u64,
    /// Stop after the first run with this answer.
    pub until: Option<Answer>,
    /// Stop after the first run that violates this property.
    pub until_violated: Option<&'static str>,
}

impl Options {
    /// Returns options for running all these seeds once, on all processors.
    pub fn of(seeds: Range<u64>, run_limit: Duration) -> Self {
        Self {
            seeds,
            jobs: thread::available_parallelism().map_or(1, usize::from),
            run_limit,
            budget: None,
            twice_every: 0,
            until: None,
            until_violated: None,
        }
    }

    /// Returns whether the sweep ends after this run.
    fn ends_with(&self, ended: &Ended) -> bool {
        ended.outcomes.as_ref().is_ok_and(|outcomes| {
            self.until == Some(outcomes.verdict.answer())
                || self.until_violated == Some(&outcomes.violated)
        })
    }
}

/// Identifies a run: a seed, and a plan by its index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
pub struct Run {
    /// The seed.
    pub seed: u64,
    /// The index of the plan.
    pub plan: usize,
}

/// A finished run.
#[derive(Debug)]
pub struct Ended {
    /// The seed and the plan.
    pub run: Run,
    /// What came of it, or the message of its panic.
    pub outcomes: Result<Box<Outcomes>, String>,
    /// The comparison with a second run, if there was one.
    pub(crate) repeated: Option<RepeatedRun>,
}

/// Compares a run with a second run of the same seed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RepeatedRun {
    /// True if the second run used another runtime.
    pub(crate) on_other_runtime: bool,
    /// True if both had the same steps and the same verdict.
    pub(crate) same: bool,
}

/// Why a sweep ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Finish {
    /// All runs are over.
    Complete,
    /// A run had the answer, or the violation, that the sweep was looking for.
    Found,
    /// The time was over.
    Budget,
    /// The user interrupted it.
    Interrupted,
}

/// A finished sweep.
#[derive(Debug)]
pub struct Sweep {
    /// The sum of all runs.
    pub totals: Totals,
    /// Why it ended.
    pub finish: Finish,
    /// How long it took.
    pub elapsed: Duration,
}

/// What a worker tells the caller's thread.
enum Message {
    /// A run has begun. Setting the flag stops it.
    Began(Arc<AtomicBool>),
    Ended(Ended),
}

/// What the workers and the caller's thread share.
struct SweepState<'a, P> {
    plans: &'a [P],
    options: &'a Options,
    interrupted: &'a AtomicBool,
    guide: Guide,
    /// How many runs have begun.
    begun: AtomicU64,
    /// True once no further run may begin.
    closed: AtomicBool,
}

/// How often the caller's thread looks at the clock, at least.
const TICK: Duration = Duration::from_millis(50);

/// The stack of a worker. It is large because checkers may recurse deeply.
const STACK_BYTES: usize = 16 << 20;

/// The number of runs that the [guide](crate::guide) chooses for each seed. They take twelve times as long as the
/// seed's own run.
const GUIDED_RUNS: usize = 24;

/// Returns how many runs each seed has: one for each plan, and one for all those from which it
/// [draws](Experiment::is_drawn), or several if these are guided.
pub fn runs_per_seed<P: Experiment>(plans: &[P]) -> usize {
    let (fixed, drawn) = split(plans);
    fixed.len()
        + drawn
            .first()
            .map_or(0, |plan| if plan.is_guided() { GUIDED_RUNS } else { 1 })
}

/// Returns the plans with which every seed runs, and those from which it draws.
fn split<P: Experiment>(plans: &[P]) -> (&[P], &[P]) {
    plans.split_at(plans.partition_point(|plan| !plan.is_drawn()))
}

/// Runs every seed with every plan, and shows each run that ends to `watch`. Plans from which seeds draw come last.
///
/// # Errors
/// Errors of `watch`, which end the sweep.
///
/// # Panics
/// If a thread cannot be started.
pub fn sweep<P: Experiment, E>(
    plans: &[P],
    options: &Options,
    interrupted: &AtomicBool,
    watch: impl FnMut(&Ended, &Totals) -> Result<(), E>,
) -> Result<Sweep, E> {
    let jobs = options.jobs.max(1);
    let shared = &SweepState {
        plans,
        options,
        interrupted,
        guide: Guide::new(options.seeds.start, split(plans).1.len()),
        begun: AtomicU64::new(0),
        closed: AtomicBool::new(false),
    };

    thread::scope(|scope| {
        // The channel is short. If `watch` is slow, for example because it shrinks a failure, the workers wait instead
        // of piling up histories.
        let (sender, receiver) = sync_channel(4 * jobs);
        for _ in 0..jobs {
            let sender = sender.clone();
            thread::Builder::new()
                .name(WORKER.to_owned())
                .stack_size(STACK_BYTES)
                .spawn_scoped(scope, move || work(shared, &sender))
                .expect("the operating system has a thread for us");
        }

        // The receiver ends when the last worker has dropped its sender.
        drop(sender);
        let sweep = collect(shared, &receiver, watch);

        // `watch` may have ended the sweep with an error, but the scope still waits for the workers.
        shared.closed.store(true, Ordering::Relaxed);
        sweep
    })
}

/// The name of threads whose panics are results of runs.
pub const WORKER: &str = "worker";

impl<P: Experiment> SweepState<'_, P> {
    /// Returns the next run to begin, if there is one, with its turn if the guide has chosen it.
    fn next_run(&self) -> Option<(Run, Option<Turn>)> {
        if self.closed.load(Ordering::Relaxed) || self.interrupted.load(Ordering::Relaxed) {
            return None;
        }
        let begun = self.begun.fetch_add(1, Ordering::Relaxed);
        let runs = runs_per_seed(self.plans) as u64;
        let seed = self.options.seeds.start.saturating_add(begun / runs);
        let plan = (begun % runs) as usize;
        if seed >= self.options.seeds.end {
            return None;
        }

        let (fixed, drawn) = split(self.plans);
        let mut turn = None;
        let (plan, seed) = if plan < fixed.len() {
            (plan, seed)
        } else if drawn[0].is_guided() {
            let (plan, recipe) = turn.insert(self.guide.begin()).choice;
            (fixed.len() + plan, recipe.0)
        } else {
            let mut draw = Draw::keyed(seed, Domain::Swarm, 0, 4);
            (fixed.len() + draw.index(drawn.len()), seed)
        };
        Some((Run { seed, plan }, turn))
    }
}

/// Runs one seed after another.
fn work<P: Experiment>(shared: &SweepState<'_, P>, sender: &SyncSender<Message>) {
    while let Some((run, turn)) = shared.next_run() {
        // If nobody listens any more, the run ends at once. It cannot be left out, because others may wait for its turn.
        let overdue = Arc::new(AtomicBool::new(false));
        if sender.send(Message::Began(overdue.clone())).is_err() {
            overdue.store(true, Ordering::Relaxed);
        }
        let stop = || shared.interrupted.load(Ordering::Relaxed) || overdue.load(Ordering::Relaxed);
        let plan = &shared.plans[run.plan];
        let (ended, reached) = attempt(plan, run, shared.options.twice_every, &stop);
        if let Some(turn) = turn {
            let events = ended.outcomes.as_ref().map_or(0, |ran| ran.tally.events);
            shared.guide.finish(turn, reached, events);
        }

        // The worker ends the sweep itself. Otherwise, it would begin another run before the caller's thread has seen
        // this one.
        if shared.options.ends_with(&ended) {
            shared.closed.store(true, Ordering::Relaxed);
        }
        if sender.send(Message::Ended(ended)).is_err() {
            return;
        }
    }
}

/// Runs a seed, and repeats it if it is one of those that run twice.
fn attempt<P: Experiment>(
    plan: &P,
    run: Run,
    twice_every: u64,
    stop: &dyn Fn() -> bool,
) -> (Ended, Situations) {
    let once = |plan: &P| {
        catch_unwind(AssertUnwindSafe(|| plan.run_guided(run.seed, stop)))
            .map_err(|payload| panic_message(&*payload))
    };

    let (outcomes, reached) = match once(plan) {
        Ok((outcomes, reached)) => (Ok(outcomes), reached),
        Err(message) => (Err(message), Situations::default()),
    };
    let repeated = outcomes.as_ref().ok().and_then(|first| {
        let again = plan.second(run.seed, twice_every)?;
        let same = once(&again.experiment).is_ok_and(|(second, _)| {
            (second.digest, &second.violated) == (first.digest, &first.violated)
        });
        let on_other_runtime = again.on_other_runtime;
        // If the second run was stopped, a difference means nothing.
        (same || !stop()).then_some(RepeatedRun {
            on_other_runtime,
            same,
        })
    });

    let ended = Ended {
        run,
        outcomes: outcomes.map(Box::new),
        repeated,
    };
    (ended, reached)
}

fn panic_message(payload: &(dyn Any + Send)) -> String {
    let text = payload.downcast_ref::<&str>().copied();
    let text = text.or_else(|| payload.downcast_ref::<String>().map(String::as_str));
    text.unwrap_or("no message").to_owned()
}

#[expect(
    clippy::disallowed_methods,
    reason = "the watchdog, the budget and the rate are about real time; this thread simulates nothing"
)]
fn now() -> Instant {
    Instant::now()
}

/// Adds up the finished runs, and stops those that take too long.
fn collect<P: Experiment, E>(
    shared: &SweepState<'_, P>,
    receiver: &Receiver<Message>,
    mut watch: impl FnMut(&Ended, &Totals) -> Result<(), E>,
) -> Result<Sweep, E> {
    let Options {
        run_limit, budget, ..
    } = *shared.options;
    let start = now();
    let mut totals = Totals::default();
    let mut finish = Finish::Complete;
    let mut running: Vec<(Instant, Arc<AtomicBool>)> = Vec::new();

    loop {
        match receiver.recv_timeout(TICK) {
            Ok(Message::Began(overdue)) => running.push((now(), overdue)),
            Ok(Message::Ended(ended)) => {
                if is_cut_short(shared, &ended) {
                    continue;
                }
                totals.add(&shared.plans[ended.run.plan], &ended);
                watch(&ended, &totals)?;
                if shared.options.ends_with(&ended) {
                    finish = Finish::Found;
                }
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }

        // The worker drops the flag of a finished run.
        running.retain(|(_, overdue)| Arc::strong_count(overdue) > 1);
        for (began, overdue) in &running {
            overdue.store(began.elapsed() > run_limit, Ordering::Relaxed);
        }
        if finish == Finish::Complete && budget.is_some_and(|budget| start.elapsed() > budget) {
            finish = Finish::Budget;
            shared.closed.store(true, Ordering::Relaxed);
        }
    }

    if shared.interrupted.load(Ordering::Relaxed) {
        finish = Finish::Interrupted;
    }
    Ok(Sweep {
        totals,
        finish,
        elapsed: start.elapsed(),
    })
}

/// Returns whether the user's interrupt cut this run short, so that it does not count. A run in real time does count,
/// because it cannot be repeated.
fn is_cut_short<P: Experiment>(shared: &SweepState<'_, P>, ended: &Ended) -> bool {
    if shared.plans[ended.run.plan].pace() == Pace::RealTime {
        return false;
    }
    let undecided = ended
        .outcomes
        .as_ref()
        .is_ok_and(|outcomes| outcomes.verdict.answer() == Answer::Unknown);
    undecided && shared.interrupted.load(Ordering::Relaxed)
}
