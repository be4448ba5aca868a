//! Runs many seeds of one or several subjects in parallel, and adds up the results.
//!
//! For example, a sweep over seeds 0 to 200 with two jobs:
//!
//! 1. One worker begins seed 0, and the other seed 1. Each run has its own runtime.
//! 2. Seed 1 ends first. Its worker sends the outcome to the caller's thread and begins seed 2.
//! 3. The caller's thread holds that outcome back, and looks at the clock. Seed 0 has exceeded its time limit, so it is
//!    stopped and counts as Unknown. Then seed 1 counts.
//!
//! Runs count in the order in which they began, and none counts after the one that ends the sweep. So the result is the
//! same for any number of jobs, and under any load.
//!
//! Only the caller's thread reads a real clock: inside a run, time is simulated.

mod attempt;
mod order;

use std::ops::{ControlFlow, Range};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use tribunal_checkers::Answer;
use tribunal_histories::SortedMap;

use self::attempt::attempt;
pub use self::attempt::divergence;
use self::order::RunOrder;
use crate::judge::RunResult;
use crate::plan::stream::Stream;
use crate::run::feedback::Feedback;
use crate::search::guide::{Guide, Searched, Turn};
use crate::search::totals::Totals;
pub use crate::search::totals::{Ended, Run};
use crate::subject::{Description, Repeat, Sampling, Subject};

/// The options of a sweep.
#[derive(Clone, Debug)]
pub struct Options {
    /// The seeds. Each subject runs with all of them.
    pub seeds: Range<u64>,
    /// How many runs there are at a time.
    pub jobs: usize,
    /// After how long a run is stopped. Its verdict is then Unknown.
    pub run_limit: Duration,
    /// After how long no further run begins.
    pub budget: Option<Duration>,
    /// The [work](Ended::work) after which the [driver](crate::driver) ends the sweep.
    pub work: Option<u64>,
    /// One in this many seeds runs twice, and both runs must be equal; 0 for none.
    pub twice_every: u64,
    /// Stop after the first run with this answer.
    pub until: Option<Answer>,
    /// Stop after the first run that violates this property.
    pub until_violated: Option<&'static str>,
}

impl Options {
    /// Returns options for running all these seeds once, on all cores.
    pub fn of(seeds: Range<u64>, run_limit: Duration) -> Self {
        Self {
            seeds,
            jobs: thread::available_parallelism().map_or(1, usize::from),
            run_limit,
            budget: None,
            work: None,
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
                || outcomes.verdict.checker == SAME_PROGRAMS
        })
    }
}

/// Narrows the runs of a sweep.
#[derive(Clone, Debug, Default)]
pub struct Quota {
    /// The seeds that stand for those of the range, in order.
    pub listed: Vec<u64>,
    /// The most runs.
    pub runs: Option<u64>,
}

/// Why a sweep ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Finish {
    /// All runs are over.
    Complete,
    /// The sweep found what it was looking for.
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
    /// For each violated property, the run that shows it best.
    pub failures: SortedMap<String, (Run, RunResult)>,
    /// Why it ended.
    pub finish: Finish,
    /// How long it took.
    pub elapsed: Duration,
    /// The guide's results, if the sweep was a [search](Sampling::Search).
    pub searched: Option<Searched>,
}

impl Sweep {
    /// Returns the seeds of the runs that violate a property.
    pub fn seeds_violating(&self, property: &str) -> Vec<u64> {
        let runs = self.totals.failures.get(property).into_iter().flatten();
        runs.map(|run| run.seed).collect()
    }
}

/// What a worker tells the caller's thread.
#[expect(clippy::large_enum_variant, reason = "each run sends one of each")]
enum Message {
    /// A run has begun. Setting the flag stops it.
    Began(Arc<AtomicBool>),
    /// The run with this number has ended.
    Ended(u64, Ended),
}

/// Numbers the runs as they begin.
struct Queue {
    begun: u64,
    /// Holds a permit for each run that may still begin before another one has been counted.
    permits: Receiver<()>,
}

/// What the workers and the caller's thread share.
struct SweepState<'a> {
    subjects: &'a [&'a dyn Subject],
    descriptions: Vec<Description>,
    /// How many of the subjects every seed runs. They come first.
    fixed: usize,
    runs_per_seed: u64,
    options: &'a Options,
    quota: &'a Quota,
    interrupted: &'a AtomicBool,
    guide: Guide,
    is_search: bool,
    began: Instant,
    /// The number of runs after which this stage ends.
    runs_max: Option<u64>,
    /// True once no further run may begin.
    closed: AtomicBool,
    /// True if the budget has kept a run from beginning.
    is_out_of_time: AtomicBool,
}

/// A sweep in progress. It runs in stages, between which its totals may decide what comes next.
pub(crate) struct Sweeper<'a> {
    shared: SweepState<'a>,
    /// The number of runs that were taken so far.
    taken: u64,
    pub(crate) swept: Sweep,
}

/// How often the caller's thread looks at the clock, at least.
const TICK: Duration = Duration::from_millis(50);

/// The limit on uncounted runs for each worker. This bounds the histories that wait in memory for a slow run.
const LEAD_PER_JOB: usize = 64;

/// The stack of a worker. It is large because checkers may recurse deeply.
const STACK_BYTES: usize = 16 << 20;

/// The number of runs that the [guide](crate::search::guide) chooses for each seed. They take twelve times as long as the
/// seed's own run.
const GUIDED_RUNS: usize = 24;

/// Returns how many runs each seed has: one for each subject that is [always](Sampling::Always) run, and one for all
/// others together, or several if they are guided.
pub fn runs_per_seed(subjects: &[&dyn Subject]) -> usize {
    let mut runs = 0;
    for subject in subjects {
        match subject.describe().sampling {
            Sampling::Always => runs += 1,
            Sampling::Random | Sampling::Search => return runs + 1,
            Sampling::Guided => return runs + GUIDED_RUNS,
        }
    }
    runs
}

/// Receives each finished run with the totals so far, and may end the sweep.
pub type Watch<'a> = dyn FnMut(&Ended, &Totals) -> ControlFlow<()> + 'a;

/// Runs every seed with every subject. Subjects that only some seeds run come last.
///
/// # Panics
/// If a thread cannot be started.
pub fn sweep(
    subjects: &[&dyn Subject],
    options: &Options,
    interrupted: &AtomicBool,
    watch: &mut Watch<'_>,
) -> Sweep {
    let quota = Quota::default();
    let mut sweeper = Sweeper::new(subjects, options, &quota, interrupted);
    sweeper.run(None, watch);
    sweeper.finish()
}

impl<'a> Sweeper<'a> {
    pub(crate) fn new(
        subjects: &'a [&'a dyn Subject],
        options: &'a Options,
        quota: &'a Quota,
        interrupted: &'a AtomicBool,
    ) -> Self {
        let descriptions: Vec<_> = subjects.iter().map(|subject| subject.describe()).collect();
        let fixed = descriptions.partition_point(|subject| !subject.is_sampled());
        let is_search = descriptions
            .iter()
            .any(|subject| subject.sampling == Sampling::Search);
        let guide = if is_search {
            let can_warm = descriptions.iter().map(|it| it.can_warm_up).collect();
            Guide::branching(subjects[0].corpus(), options.seeds.clone(), can_warm)
        } else {
            Guide::new(options.seeds.start, subjects.len() - fixed)
        };

        Self {
            shared: SweepState {
                subjects,
                descriptions,
                fixed,
                runs_per_seed: runs_per_seed(subjects) as u64,
                options,
                quota,
                interrupted,
                guide,
                is_search,
                began: now(),
                runs_max: None,
                closed: AtomicBool::new(false),
                is_out_of_time: AtomicBool::new(false),
            },
            taken: 0,
            swept: Sweep {
                totals: Totals::default(),
                failures: SortedMap::new(),
                finish: Finish::Complete,
                elapsed: Duration::ZERO,
                searched: None,
            },
        }
    }

    /// Runs a stage, which ends once the whole sweep has `runs_max` runs. Does nothing unless the last stage was complete.
    pub(crate) fn run(&mut self, runs_max: Option<u64>, watch: &mut Watch<'_>) {
        if self.swept.finish != Finish::Complete {
            return;
        }
        (self.shared.runs_max, self.shared.closed) = (runs_max, AtomicBool::new(false));

        let (shared, swept) = (&self.shared, &mut self.swept);
        let (jobs, begun) = (shared.options.jobs.max(1), self.taken);
        let (order, permits) = RunOrder::with_lead(LEAD_PER_JOB * jobs, begun);
        let queue = &Mutex::new(Queue { begun, permits });

        self.taken = thread::scope(|scope| {
            // The channel is short. If `watch` is slow, for example because it shrinks a failure, the workers wait instead
            // of piling up histories.
            let (sender, receiver) = sync_channel(4 * jobs);
            for _ in 0..jobs {
                let sender = sender.clone();
                thread::Builder::new()
                    .name(WORKER.to_owned())
                    .stack_size(STACK_BYTES)
                    .spawn_scoped(scope, move || work(shared, queue, &sender))
                    .expect("the operating system has a thread for us");
            }

            // The receiver ends when the last worker has dropped its sender.
            drop(sender);
            collect(shared, receiver, order, swept, watch)
        });
        shared.guide.forget_from(self.taken);
    }

    /// Adds one run to a search, as a stage of its own.
    pub(crate) fn insert(&mut self, run: Run, watch: &mut Watch<'_>) {
        self.shared.guide.choose_next(run);
        self.run(Some(self.taken + 1), watch);
    }

    pub(crate) fn finish(self) -> Sweep {
        Sweep {
            elapsed: self.shared.began.elapsed(),
            searched: self.shared.guide.searched(),
            ..self.swept
        }
    }
}

/// The check that a run has tested the same programs as the earlier ones. A sweep ends when it is unknown.
pub const SAME_PROGRAMS: &str = "same-programs";

/// The name of threads whose panics are results of runs.
pub const WORKER: &str = "worker";

impl SweepState<'_> {
    /// Returns whether the sweep ends after this run. A search whose only limit is a number of runs ends at a failure.
    fn ends_with(&self, ended: &Ended) -> bool {
        let Options { seeds, budget, .. } = self.options;
        let is_counted = self.quota.runs.is_some() && budget.is_none() && seeds.end == u64::MAX;
        let has_failed = ended
            .outcomes
            .as_ref()
            .is_ok_and(|it| it.verdict.answer() == Answer::Invalid);
        self.options.ends_with(ended) || self.is_search && is_counted && has_failed
    }

    /// Returns the next run to begin, if there is one, with its number, and its turn if the guide has chosen it.
    fn next_run(&self, queue: &Mutex<Queue>) -> Option<(u64, Run, Option<Turn>)> {
        // The lock is held while the guide chooses, so that its turns have the order of the numbers.
        let mut queue = queue.lock().unwrap_or_else(PoisonError::into_inner);
        queue.permits.recv().ok()?;

        let number = queue.begun;
        let (run, turn) = self.choose(number)?;

        // The guide may have waited for other runs, so the clock is read last. An audit may have made its first run already.
        let budget = self.options.budget.filter(|_| number > 0);
        if budget.is_some_and(|it| self.began.elapsed() >= it) {
            self.is_out_of_time.store(true, Ordering::Relaxed);
            self.closed.store(true, Ordering::Relaxed);
            if let Some(turn) = turn {
                self.guide.finish(turn, Feedback::default(), 0);
            }
            return None;
        }

        queue.begun += 1;
        Some((number, run, turn))
    }

    /// Returns the run that follows `begun` others, unless the sweep ends there.
    fn choose(&self, begun: u64) -> Option<(Run, Option<Turn>)> {
        if self.closed.load(Ordering::Relaxed) {
            return None;
        }
        // An audit may have made its first run before the sweep, and an interrupt must not lose that.
        let may_exist = begun == 0
            && matches!(self.subjects[0].repeat(), Repeat::Script(it) if it.has_real_programs());
        if self.interrupted.load(Ordering::Relaxed) && !may_exist {
            return None;
        }
        if self.runs_max.is_some_and(|runs| begun >= runs) {
            return None;
        }
        if self.is_search {
            let turn = self.guide.begin()?;
            let (plan, seed) = (turn.choice.0, turn.choice.1.0);
            return Some((Run { seed, plan }, Some(turn)));
        }

        let runs = self.runs_per_seed;
        let seed = self.options.seeds.start.saturating_add(begun / runs);
        let plan = (begun % runs) as usize;
        if seed >= self.options.seeds.end {
            return None;
        }
        let seed = *self
            .quota
            .listed
            .get((begun / runs) as usize)
            .unwrap_or(&seed);

        let (fixed, drawn) = self.descriptions.split_at(self.fixed);
        let mut turn = None;
        let (plan, seed) = if plan < fixed.len() {
            (plan, seed)
        } else if drawn[0].sampling == Sampling::Guided {
            let (plan, recipe) = turn.insert(self.guide.begin()?).choice;
            (fixed.len() + plan, recipe.0)
        } else {
            let mut draw = Stream::PLAN.of(seed);
            (fixed.len() + draw.index(drawn.len()), seed)
        };
        Some((Run { seed, plan }, turn))
    }
}

/// Runs one seed after another.
fn work(shared: &SweepState<'_>, queue: &Mutex<Queue>, sender: &SyncSender<Message>) {
    while let Some((number, run, turn)) = shared.next_run(queue) {
        // If nobody listens any more, the run ends at once. It cannot be left out, because others may wait for its turn.
        let overdue = Arc::new(AtomicBool::new(false));
        if sender.send(Message::Began(overdue.clone())).is_err() {
            overdue.store(true, Ordering::Relaxed);
        }
        let stop = || shared.interrupted.load(Ordering::Relaxed) || overdue.load(Ordering::Relaxed);
        let subject = shared.subjects[run.plan];
        let (ended, feedback) = attempt(subject, run, shared.options.twice_every, &stop);
        if let Some(turn) = turn {
            let events = ended.outcomes.as_ref().map_or(0, |ran| ran.stats.events);
            shared.guide.finish(turn, feedback, events);
        }

        // The worker ends the sweep itself. Otherwise, it would begin another run before the caller's thread has seen
        // this one.
        if shared.ends_with(&ended) {
            shared.closed.store(true, Ordering::Relaxed);
        }
        if sender.send(Message::Ended(number, ended)).is_err() {
            return;
        }
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the watchdog, the budget and the rate are about real time; this thread simulates nothing"
)]
fn now() -> Instant {
    Instant::now()
}

/// Adds up the finished runs, and stops those that take too long. Returns the number of runs that were taken so far.
fn collect(
    shared: &SweepState<'_>,
    receiver: Receiver<Message>,
    mut order: RunOrder,
    swept: &mut Sweep,
    watch: &mut Watch<'_>,
) -> u64 {
    let (totals, failures) = (&mut swept.totals, &mut swept.failures);
    let run_limit = shared.options.run_limit;
    let mut finish = Finish::Complete;
    let mut running: Vec<(Instant, Arc<AtomicBool>)> = Vec::new();

    loop {
        match receiver.recv_timeout(TICK) {
            Ok(Message::Began(overdue)) => running.push((now(), overdue)),
            Ok(Message::Ended(number, ended)) => order.add(number, ended),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }

        while finish != Finish::Found
            && let Some(ended) = order.next()
        {
            if is_cut_short(shared, &ended) {
                // Its history so far was checked and stored, and there may be no other.
                if let (0, Ok(run)) = (totals.runs, &ended.outcomes) {
                    totals.operations += run.operations;
                }
                continue;
            }

            totals.record(&shared.descriptions[ended.run.plan], &ended);
            if watch(&ended, totals).is_break() || shared.ends_with(&ended) {
                finish = Finish::Found;
                shared.closed.store(true, Ordering::Relaxed);
                order.close();
            }

            if let Ok(outcomes) = ended.outcomes
                && totals.representative(&outcomes.violated) == Some(ended.run)
            {
                failures.insert(outcomes.violated.clone(), (ended.run, *outcomes));
            }
        }

        // The worker drops the flag of a finished run.
        running.retain(|(_, overdue)| Arc::strong_count(overdue) > 1);
        for (began, overdue) in &running {
            overdue.store(
                finish == Finish::Found || began.elapsed() > run_limit,
                Ordering::Relaxed,
            );
        }
    }

    // A guide may choose a seed twice, and the files of a failure must stay.
    let has_failed = |run| totals.failures.values().any(|runs| runs.contains(run));
    for Ended { run, .. } in order.waiting.values().filter(|it| !has_failed(&it.run)) {
        shared.subjects[run.plan].remove_files(run.seed);
    }

    swept.finish = match finish {
        _ if shared.interrupted.load(Ordering::Relaxed) => Finish::Interrupted,
        Finish::Complete if shared.is_out_of_time.load(Ordering::Relaxed) => Finish::Budget,
        finish => finish,
    };
    order.taken
}

/// Returns whether the user's interrupt cut this run short, so that it does not count. A run in real time does count,
/// because it cannot be repeated.
fn is_cut_short(shared: &SweepState<'_>, ended: &Ended) -> bool {
    if !shared.subjects[ended.run.plan].repeat().is_possible() {
        return false;
    }
    let undecided = ended
        .outcomes
        .as_ref()
        .is_ok_and(|outcomes| outcomes.verdict.answer() == Answer::Unknown);
    undecided && shared.interrupted.load(Ordering::Relaxed)
}

#[cfg(test)]
mod tests;
