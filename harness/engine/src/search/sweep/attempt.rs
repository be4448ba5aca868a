//! Makes one run of a sweep, and repeats it if it checks determinism.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::judge::evidence::Evidence;
use crate::plan::choices::SecondRun;
use crate::run::feedback::Feedback;
use crate::search::divergence::Divergence;
use crate::search::totals::{Ended, RepeatedRun, Run};
use crate::subject::Subject;

/// Runs a seed, and repeats it if it is one of those that run twice.
pub(super) fn attempt(
    subject: &dyn Subject,
    run: Run,
    twice_every: u64,
    stop: &dyn Fn() -> bool,
) -> (Ended, Feedback) {
    let once = |subject: &dyn Subject| {
        catch_unwind(AssertUnwindSafe(|| subject.observe(run.seed, stop)))
            .map_err(|payload| panic_message(&*payload))
    };

    let (outcomes, mut evidence, feedback) = match once(subject) {
        Ok(run) => (Ok(run.outcomes), run.evidence, run.feedback),
        Err(message) => (Err(message), Evidence::default(), Feedback::default()),
    };
    evidence.set_seed(run.seed);

    let runtime = second_run(subject, run.seed, twice_every);
    let repeated = outcomes
        .as_ref()
        .ok()
        .zip(runtime)
        .and_then(|(first, runtime)| {
            let other = other_runtime(subject, runtime);
            let same = once(other.as_deref().unwrap_or(subject)).is_ok_and(|second| {
                let second = second.outcomes;
                (second.digest, &second.violated) == (first.digest, &first.violated)
            });
            let on_other_runtime = other.is_some();
            // If the second run was stopped, a difference means nothing.
            (same || !stop()).then_some(RepeatedRun {
                on_other_runtime,
                same,
            })
        });

    let ended = Ended {
        run,
        outcomes: outcomes.map(Box::new),
        evidence,
        work: feedback.work,
        repeated,
    };
    (ended, feedback)
}

/// Returns where a seed runs a second time, if it does.
fn second_run(subject: &dyn Subject, seed: u64, twice_every: u64) -> Option<SecondRun> {
    SecondRun::of(seed, twice_every).filter(|_| subject.repeat().is_possible())
}

/// Returns the subject for a second run, if that uses the other runtime.
fn other_runtime(subject: &dyn Subject, second: SecondRun) -> Option<Box<dyn Subject + '_>> {
    (second == SecondRun::OtherRuntime)
        .then(|| subject.on_other_runtime())
        .flatten()
}

/// Runs a seed twice, as the sweep did, and finds the first difference.
pub fn divergence(subject: &dyn Subject, seed: u64, twice_every: u64) -> Divergence {
    let other = second_run(subject, seed, twice_every).and_then(|it| other_runtime(subject, it));
    Divergence::of(subject, other.as_deref().unwrap_or(subject), seed)
}

fn panic_message(payload: &(dyn Any + Send)) -> String {
    let text = payload.downcast_ref::<&str>().copied();
    let text = text.or_else(|| payload.downcast_ref::<String>().map(String::as_str));
    text.unwrap_or("no message").to_owned()
}
