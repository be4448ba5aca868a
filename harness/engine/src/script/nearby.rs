//! Searches near the script of a failure, after the program may have changed.
//!
//! For example, a script cuts off the leader n1. With one more log line, n3 wins the first election, and the script
//! passes. So further runs let the nodes swap roles, draw other random numbers, and move the operations a little.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use tribunal_checkers::{Answer, Verdict};
use tribunal_histories::History;
use tribunal_protocols::draw::{Domain, Draw};

use super::cuts::renamings;
use super::parts::Part;
use super::trials::in_parallel;
use super::{Attempt, Script, Scripted};
use crate::judge::Outcomes;
use crate::nemesis::log_uniform;
use crate::regression::State;
use crate::subject::Affinity;

/// The result of [`search_near`].
#[derive(Debug)]
pub struct Nearby {
    pub state: State,
    /// The run that fails, and its script. If none does, the run has only its seed.
    pub run: Outcomes,
    pub script: Script,
}

/// Runs a script and then variants of it, up to `count` in all, until one `fails`. The subject [keeps](Scripted::keep)
/// that run, or else the first.
pub fn search_near(
    subject: &dyn Scripted,
    (seed, script): (u64, &Script),
    count: usize,
    fails: &(dyn Fn(&Outcomes) -> bool + Sync),
    stop: &dyn Fn() -> bool,
) -> Nearby {
    let original = Outcomes::new(seed, History::default(), Verdict::merge("run", Vec::new()));
    let seen = Mutex::new(Seen::default());
    let lock = || seen.lock().unwrap_or_else(PoisonError::into_inner);
    let trial = |number: usize, cancelled: &dyn Fn() -> bool| {
        let (script, attempt) = variant(script, number, subject.cluster());
        let run = subject.run_script(&original, &script, attempt, cancelled)?;
        lock().add(number, &run, subject.script_of(seed, attempt));
        fails(&run).then_some((attempt, run))
    };

    let mut found = trial(0, stop);
    if found.is_none() && lock().has_started {
        found = in_parallel(count - 1, stop, &|index, cancelled| {
            trial(index + 1, cancelled)
        })
        .map(|it| it.1);
    }
    let (shown, attempt) = variant(
        script,
        found.as_ref().map_or(0, |it| it.0.number),
        subject.cluster(),
    );
    subject.keep(seed, Some(attempt));

    let seen = lock();
    let undecided = |why: &str| State::Undecided {
        why: why.to_owned(),
    };
    let state = match found {
        Some(_) => State::Fails,
        None if stop() => undecided("interrupted"),
        None if 4 * seen.valid < count => undecided(
            seen.reasons
                .first()
                .map_or("the run did not end", |it| &it.1),
        ),
        None if !seen.has_trigger_of(script) => State::NotTriggered { runs: count },
        None => State::Passes {
            runs: seen.valid,
            undecided: count - seen.valid,
        },
    };
    Nearby {
        state,
        run: found.map_or(original, |it| it.1),
        script: shown,
    }
}

/// What the runs so far have shown.
#[derive(Default)]
struct Seen {
    has_started: bool,
    valid: usize,
    reasons: BTreeSet<(usize, String)>,
    points: BTreeSet<u64>,
}

impl Seen {
    fn add(&mut self, number: usize, run: &Outcomes, happened: Option<Script>) {
        self.has_started |= run.simulated_us > 0;
        self.points.extend(
            happened
                .iter()
                .flat_map(|it| &it.holds)
                .map(|hold| hold.point),
        );
        if run.verdict.answer() == Answer::Valid {
            self.valid += 1;
        } else {
            self.reasons
                .insert((number, run.verdict.sentences.join("\n")));
        }
    }

    fn has_trigger_of(&self, script: &Script) -> bool {
        match script.holds.iter().rfind(|hold| hold.strikes_us.is_some()) {
            Some(last) => self.points.contains(&last.point),
            None => script.holds.is_empty() || !self.points.is_empty(),
        }
    }
}

/// Returns a numbered variant of a script. The first is the script itself, and the next ones only rename its nodes.
fn variant(script: &Script, number: usize, cluster: Option<Affinity>) -> (Script, Attempt) {
    let names = renamings(cluster.map_or(1, |it| it.nodes));
    let is_varied = number >= names.len();
    let mut rng = Draw::keyed(number as u64, Domain::Swarm, 0, 13);
    let jitter_us = log_uniform(&mut rng, 100, 50_000);

    let (mut parts, mut previous_us) = (script.parts(), 0);
    for part in &mut parts {
        if let Some(affinity) = cluster {
            part.rename(&names[number % names.len()], affinity);
        }
        match part {
            _ if !is_varied => {}
            Part::Operation(operation) if !operation.is_last => {
                let at_us = (operation.at_us + rng.below(2 * jitter_us)).saturating_sub(jitter_us);
                previous_us = at_us.max(previous_us);
                operation.at_us = previous_us;
            }
            Part::Fault(_, Some(hold)) | Part::Hold(hold) => hold.within_us.1 += 8 * jitter_us,
            _ => {}
        }
    }

    let variation = if is_varied { number as u64 } else { 0 };
    let script = if number == 0 {
        script.clone()
    } else {
        script.with(&parts)
    };
    (
        script,
        Attempt {
            number,
            variation,
            shared_us: 0,
        },
    )
}
