//! Repeats the final operations for the checkers with `eventually_ms`, until each has held for long enough or has failed.
//!
//! The operations to repeat are those that this run has made, so a shrunk script gets the same time to catch up. The
//! checkers' answers here only end the wait. The judge asks them again, about the round with which it ended.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_engine::judge::evidence::Omission;
use tribunal_engine::plan::declarations::Effect;
use tribunal_engine::plan::generator::Call;
use tribunal_engine::recovery::progress::{Step, Watch};
use tribunal_engine::recovery::stability::{
    Approach, Outcome, STABLE_US, Stability, count_results,
};
use tribunal_engine::recovery::{Blame, Part, Recoverable, Work};
use tribunal_histories::{Kind, NodeSet, Value};

use super::{Recovery, patience};
use crate::Time;
use crate::config::tables::CheckerTable;
use crate::omissions::{RESULTS_EXPIRED, STABILITY_UNCHECKED};
use crate::server::judge::history_so_far;
use crate::server::plugins::checker::{Wait, check_eventually};

/// The shortest pause between two rounds.
const PAUSE_MIN_US: u64 = 500_000;

/// The time after a deadline for which operations that fail are still repeated. A server may have closed idle connections.
const RETRY_US: u64 = 2_000_000;

/// The latest attempts of the clients at their final operations.
struct Round {
    began_us: u64,
    /// The result of each, if it succeeded.
    results: Vec<Option<Value>>,
    /// The wait, if it ended with this round.
    wait: Wait,
}

impl Round {
    fn result_count(&self) -> usize {
        self.results.iter().flatten().map(count_results).sum()
    }
}

enum State {
    Approaching(Watch, Approach),
    /// The wait is that of the last round in which the checker held.
    Holding(Stability, Wait),
}

/// A checker whose wait has not ended.
struct Awaited<'a> {
    name: &'a str,
    table: &'a CheckerTable,
    /// The end of its `eventually_ms`.
    deadline_us: u64,
    state: State,
    /// The latest time for its next round.
    due_us: u64,
    /// The last results that it was asked about, and its objection to them.
    results: Option<Vec<Option<Value>>>,
    objection: Option<String>,
}

impl Recovery<'_> {
    pub(super) fn await_checkers(&mut self) {
        let plan = &self.cluster.run.plan;
        let (settings, since_us) = (Arc::clone(&plan.settings), self.quiet_since_us());
        let mut awaited =
            Vec::from_iter(settings.tables.checker.iter().filter_map(|(name, table)| {
                let limit_us = self
                    .cluster
                    .run
                    .input
                    .playback
                    .wait_limit_us(1_000 * u64::from(table.eventually_ms?.get()));
                let watch = Watch::new(since_us, limit_us)
                    .extensible_like(patience::limit_us(&self.cluster.run));
                let (deadline_us, state) = (
                    since_us + limit_us,
                    State::Approaching(watch, Approach::default()),
                );
                Some(Awaited {
                    name,
                    table,
                    deadline_us,
                    state,
                    due_us: deadline_us,
                    results: None,
                    objection: None,
                })
            }));

        // Repeating any other operation would confuse the model of a built-in workload.
        let mut calls = self.final_calls();
        calls.retain(|it| {
            plan.has_own_workload()
                || matches!(
                    plan.declarations().of(it.1.function).effect,
                    Effect::Read | Effect::Transaction
                )
        });

        let mut began_us = since_us;
        while !awaited.is_empty() && self.is_running() && !self.is_hung() {
            let round = self.round(began_us, &calls);
            awaited.retain_mut(|checker| {
                let ended = self.follow(checker, &round);
                self.cluster
                    .recovered
                    .waits
                    .extend(ended.map(|wait| (checker.name.to_owned(), wait)));
                ended.is_none()
            });
            let Some(due_us) = awaited
                .iter()
                .map(|it| it.due_us)
                .min()
                .filter(|_| !self.should_give_up())
            else {
                return;
            };

            let now_us = self.now_us();
            self.pause(
                now_us
                    .saturating_sub(since_us)
                    .max(PAUSE_MIN_US)
                    .min(due_us.saturating_sub(now_us))
                    .max(1),
            );
            began_us = self.now_us();
            self.call(calls.clone());
        }
    }

    fn round(&self, began_us: u64, calls: &[(usize, Call)]) -> Round {
        let results = Vec::from_iter(calls.iter().map(|(thread, call)| {
            let last = self
                .attempts()
                .iter()
                .rfind(|it| it.thread == *thread && it.call == *call)?;
            (last.kind == Kind::Ok).then(|| last.value.clone())
        }));
        let has_answer = |call: &Call| {
            calls
                .iter()
                .zip(&results)
                .any(|(it, result)| it.1 == *call && result.is_some())
        };

        // A script may lack final operations on purpose.
        let run = &self.cluster.run;
        let is_scripted = || {
            run.input
                .script
                .as_ref()
                .is_some_and(|it| it.workload_until_us.is_none())
        };
        let wait = Wait {
            since_us: run.log.healed_us(),
            until_us: run.now_us(),
            threads: run.plan.threads(),
            is_overdue: true,
            is_answered: calls.iter().all(|it| has_answer(&it.1)),
            lacks_reads: run.plan.has_clients() && self.finals.is_empty() && !is_scripted(),
            probing_us: (self.probing_us.start, self.probing_us.end),
            held_us: None,
        };
        Round {
            began_us,
            results,
            wait,
        }
    }

    /// Asks a checker about a round. Returns its objection, unless it holds.
    fn ask(&self, checker: &Awaited<'_>, wait: &Wait) -> Option<String> {
        let (run, Awaited { name, table, .. }) = (&self.cluster.run, checker);
        let start = match run.program(
            None,
            table.command.get_ref(),
            &BTreeMap::new(),
            &format!("checker-{name}"),
        ) {
            Ok(start) => start,
            Err(why) => return Some(why),
        };

        let timeout = Duration::from_millis(*table.timeout_ms.get_ref());
        let verdict = check_eventually(
            name,
            &start,
            timeout,
            &history_so_far(&run.plan, run.log.events().to_vec()),
            Some(wait),
        );
        (verdict.answer() != Answer::Valid)
            .then(|| verdict.sentences.first().cloned().unwrap_or_default())
    }

    /// Shows a round to a checker. Returns its wait if that has ended.
    fn follow(&mut self, checker: &mut Awaited<'_>, round: &Round) -> Option<Wait> {
        let has_changed = checker.results.as_ref() != Some(&round.results);
        // A checker may also read files, and real time is precious.
        if has_changed || checker.objection.is_some() && self.cluster.run.plan.time != Time::Virtual
        {
            checker.objection = self.ask(checker, &round.wait);
            checker.results = Some(round.results.clone());
        }
        if checker.objection.is_none() && matches!(checker.state, State::Approaching(..)) {
            checker.state = State::Holding(self.stability(checker, round), round.wait);
        }

        self.decide(checker, round, has_changed)
    }

    /// Ends the wait of a checker that has seen a round, or sets the time of its next round.
    fn decide(
        &mut self,
        checker: &mut Awaited<'_>,
        round: &Round,
        has_changed: bool,
    ) -> Option<Wait> {
        let (now_us, name) = (self.now_us(), checker.name.to_owned());
        let run = &mut self.cluster.run;
        match &mut checker.state {
            State::Approaching(watch, approach) => {
                if has_changed && round.wait.is_answered {
                    approach.observe(
                        checker.objection.as_deref().unwrap_or_default(),
                        round.result_count(),
                    );
                }
                let work = Work {
                    done: approach.done(),
                    ..Work::new(Part::Checker(name), NodeSet::EMPTY, Blame::Deferred)
                };
                match watch.observe(round.began_us, now_us, &[work]) {
                    Step::Wait { pause_us, left_us } => {
                        checker.due_us = now_us + left_us.max(pause_us)
                    }
                    Step::End(stalls) => {
                        let is_overdue = stalls.iter().all(|it| it.limit_us.is_some());
                        run.recovery.stalls.extend(stalls);
                        return Some(Wait {
                            is_overdue,
                            ..round.wait
                        });
                    }
                }
                None
            }
            State::Holding(stability, _) if !round.wait.is_answered => {
                checker.due_us = stability.until_us.max(now_us + PAUSE_MIN_US);
                (round.began_us >= stability.until_us + RETRY_US).then_some(round.wait)
            }
            State::Holding(stability, held) => {
                checker.due_us = stability
                    .expiry_us
                    .filter(|it| *it > round.began_us)
                    .unwrap_or(u64::MAX)
                    .min(stability.until_us);
                if checker.objection.is_none() {
                    *held = round.wait;
                }

                let outcome = stability.observe(
                    round.began_us,
                    checker.objection.is_none(),
                    round.result_count(),
                )?;
                let is_early = stability.expiry_us.is_some() && held.until_us < checker.deadline_us;
                if outcome != Outcome::Lapsed && is_early {
                    let held_s = held.until_us.saturating_sub(stability.since_us) / 1_000_000;
                    run.evidence.omit(unwatched(name, held_s, outcome));
                }
                let last = if outcome == Outcome::Lapsed {
                    round.wait
                } else {
                    *held
                };
                Some(Wait {
                    held_us: Some(stability.since_us),
                    ..last
                })
            }
        }
    }

    /// Returns how long a checker must stay true that has begun to hold in this round.
    fn stability(&self, checker: &Awaited<'_>, round: &Round) -> Stability {
        let since_us = round.wait.until_us;
        let (until_us, expiry_us) = match checker.table.stable_ms {
            Some(0) => (0, None),
            Some(stable_ms) => (
                since_us
                    + self
                        .cluster
                        .run
                        .input
                        .playback
                        .wait_limit_us(1_000 * u64::from(stable_ms)),
                None,
            ),
            None if self.cluster.run.plan.time == Time::Virtual => {
                (checker.deadline_us, Some(since_us + STABLE_US))
            }
            None => (
                checker.deadline_us.min(since_us + STABLE_US),
                Some(since_us + STABLE_US),
            ),
        };
        Stability::new(since_us, until_us, expiry_us)
    }
}

/// Says why a checker was not seen to hold until its deadline.
fn unwatched(checker: String, held_s: u64, outcome: Outcome) -> Omission {
    match outcome {
        Outcome::Expired => RESULTS_EXPIRED
            .with(format!(
                "`{checker}` held for {held_s} s, and its results then disappeared: if they expire, set `stable_ms` \
                 to the time for which it must stay true"
            ))
            .into(),
        _ => STABILITY_UNCHECKED
            .with(format!(
                "`{checker}` held for {held_s} s, and was not watched for longer: set `stable_ms` to the time for \
                 which it must stay true"
            ))
            .into(),
    }
}
