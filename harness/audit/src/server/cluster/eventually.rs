//! Repeats the final operations until the time of the checkers with `eventually_ms` is up.
//!
//! For example, a checker has ten seconds. The clients read one second after the faults, and again after 2, 4, 8 and 10.
//! The checker judges the last round, so it also sees a job that was done after one second, and again after nine. The
//! operations to repeat are those that this run has made, so a shrunk script gets the same time to catch up.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tribunal_engine::plan::declarations::Effect;
use tribunal_engine::plan::generator::{
    Call, Context, Generator, Next, Update, scripted, seq, sleep,
};
use tribunal_histories::Kind;

use super::context::RunContext;
use crate::server::plugins::checker::Wait;
use crate::server::recovery::{SharedRecovery, to_the_end};
use crate::world::wait_limit_us;

/// The shortest pause between two rounds.
const PAUSE_MIN_US: u64 = 500_000;

/// How long after a deadline operations that fail are still repeated. A server may have closed idle connections.
const RETRY_US: u64 = 2_000_000;

/// The latest attempt of a client at a final operation.
#[derive(Clone)]
struct Attempt {
    thread: usize,
    call: Call,
    began_us: u64,
    has_succeeded: bool,
}

#[derive(Default)]
enum Phase {
    #[default]
    Reading,
    /// A round has ended, and the cluster must decide whether another follows.
    Checking(Vec<Attempt>),
    Repeating(Box<dyn Generator>),
    Done,
}

/// The state that the cluster shares with the generator of its final operations.
#[derive(Clone, Default)]
struct SharedPhase(Arc<Mutex<Phase>>);

impl SharedPhase {
    fn lock(&self) -> MutexGuard<'_, Phase> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Clone)]
struct Rounds {
    phase: SharedPhase,
    recovery: SharedRecovery,
    current: Box<dyn Generator>,
    attempts: Vec<Attempt>,
}

impl Generator for Rounds {
    fn op(&mut self, context: &mut Context) -> Next {
        let mut phase = self.phase.lock();
        loop {
            match &*phase {
                Phase::Reading => match self.current.op(context) {
                    Next::Done => *phase = Phase::Checking(self.attempts.clone()),
                    next => return next,
                },
                Phase::Checking(_) => {
                    let until_us = Some(context.time_us + 1);
                    return Next::Pending { until_us };
                }
                Phase::Repeating(round) => {
                    self.current = to_the_end(round.clone());
                    *phase = Phase::Reading;
                }
                Phase::Done => return Next::Done,
            }
        }
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        self.current.update(context, event);
        if self.recovery.lock().is_probing() {
            return;
        }

        let (thread, call) = (event.invocation.thread, &event.invocation.call);
        let mut attempts = self.attempts.iter_mut();
        match attempts.find(|it| it.thread == thread && it.call == *call) {
            Some(attempt) if event.kind == Kind::Invoke => attempt.began_us = context.time_us,
            Some(attempt) => attempt.has_succeeded = event.kind == Kind::Ok,
            None => self.attempts.push(Attempt {
                thread,
                call: call.clone(),
                began_us: context.time_us,
                has_succeeded: false,
            }),
        }
    }
}

/// Returns whether each operation has succeeded for some client.
fn are_answered(attempts: &[Attempt]) -> bool {
    let succeeded = || attempts.iter().filter(|it| it.has_succeeded);
    attempts
        .iter()
        .all(|attempt| succeeded().any(|it| it.call == attempt.call))
}

#[derive(Default)]
pub(super) struct FinalRounds {
    phase: SharedPhase,
    /// The completed waits, by the names of their checkers.
    pub(super) waits: BTreeMap<String, Wait>,
}

impl FinalRounds {
    /// Extends the final operations by as many rounds as the checkers need.
    pub(super) fn extend(
        &self,
        run: &RunContext,
        operations: Box<dyn Generator>,
    ) -> Box<dyn Generator> {
        let mut checkers = run.plan.settings.tables.checker.values();
        if checkers.all(|it| it.eventually_ms.is_none()) {
            return operations;
        }

        Box::new(Rounds {
            phase: self.phase.clone(),
            recovery: run.recovery.clone(),
            current: to_the_end(operations),
            attempts: Vec::new(),
        })
    }

    /// If a round of final operations has ended, decides whether another follows.
    pub(super) fn poll(&mut self, run: &RunContext) {
        let mut attempts = match &mut *self.phase.lock() {
            Phase::Checking(attempts) => std::mem::take(attempts),
            _ => return,
        };
        let is_own = run.plan.has_own_workload();
        attempts.retain(|it| {
            // Repeating any other operation would confuse the model of a built-in workload.
            let effect = run.plan.declarations().of(it.call.function).effect;
            it.thread < run.plan.clients()
                && (is_own || matches!(effect, Effect::Read | Effect::Transaction))
        });

        let is_hung = !run.recovery.lock().hung.is_empty();
        let deadline_us = if is_hung {
            None
        } else {
            self.end_waits(run, &attempts)
        };
        *self.phase.lock() = deadline_us.map_or(Phase::Done, |deadline_us| {
            let now_us = run.now_us();
            let waited_us = now_us - run.quiet_since_us();
            let pause_us = waited_us
                .max(PAUSE_MIN_US)
                .min(deadline_us.saturating_sub(now_us));
            let calls = attempts.into_iter().map(|it| (0, it.thread, it.call));
            Phase::Repeating(seq([sleep(pause_us), scripted(calls)]))
        });
    }

    /// Ends the wait of each checker whose time is up. Returns the earliest deadline of the others.
    fn end_waits(&mut self, run: &RunContext, attempts: &[Attempt]) -> Option<u64> {
        let settings = Arc::clone(&run.plan.settings);
        let (since_us, until_us) = (run.log.healed_us(), run.now_us());
        let oldest_us = attempts
            .iter()
            .map(|it| it.began_us)
            .min()
            .unwrap_or(until_us);

        let (probing_us, lacks_reads) = {
            let recovery = run.recovery.lock();
            let needs_reads = run.plan.has_clients() && !recovery.is_scripted;
            (
                recovery.probing_us.clone(),
                needs_reads && recovery.finals.is_empty(),
            )
        };

        let mut deadlines_us = Vec::new();
        for (name, table) in &settings.tables.checker {
            let Some(limit_ms) = table
                .eventually_ms
                .filter(|_| !self.waits.contains_key(name))
            else {
                continue;
            };
            let deadline_us =
                run.quiet_since_us() + wait_limit_us(1_000 * u64::from(limit_ms.get()));
            let wait = Wait {
                since_us,
                until_us,
                threads: run.plan.threads(),
                is_overdue: oldest_us >= deadline_us,
                is_answered: are_answered(attempts),
                lacks_reads,
                probing_us: (probing_us.start, probing_us.end),
            };

            let is_decided = wait.is_answered && wait.is_overdue;
            if is_decided || oldest_us >= deadline_us + RETRY_US {
                self.waits.insert(name.clone(), wait);
            } else if wait.is_overdue {
                deadlines_us.push(until_us + PAUSE_MIN_US);
            } else {
                deadlines_us.push(deadline_us);
            }
        }
        deadlines_us.into_iter().min()
    }
}
