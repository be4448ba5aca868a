//! Finds the [date](crate::date) at which a system serves, by starting it at each candidate.
//!
//! For example, a store's certificate was made today. At the default date, its fresh copy serves only reads. At the
//! machine's date, it serves writes too, so the audit takes that. A later candidate must serve more than all earlier ones.

use std::fs;

use tribunal_checkers::Answer;
use tribunal_engine::judge::RunResult;
use tribunal_engine::plan::script::Script;
use tribunal_engine::subject::{Attempt, Observed, Subject};
use tribunal_engine::util::date::Date;
use tribunal_engine::util::log;
use tribunal_histories::Kind;
use tribunal_virtual_time::Ending;

use super::copies::FreshCopy;
use super::processes::examine_fresh_copy;
use super::trial::{count_kinds, silent_node};
use super::{Extras, InVirtualTime};
use crate::hindrance::{EXPIRIES, complaint, withdraw};

/// How long the workload runs without faults, if the subject has no fresh copy.
const CALM_US: u64 = 1_000_000;

/// What a system does at one date.
struct Service {
    /// A measure of how much of it works.
    extent: usize,
    /// True if no other date can be better.
    is_final: bool,
    fresh_copy: FreshCopy,
}

impl Service {
    fn of_copy(fresh_copy: FreshCopy, ending: Option<&Ending>) -> Self {
        let baseline = match &fresh_copy {
            FreshCopy::Examined(baseline) => baseline.as_ref(),
            FreshCopy::Pending | FreshCopy::Absent => None,
        };
        // Such a world takes long to end, and would at any date.
        let has_stalled = matches!(
            ending,
            Some(Ending::Computes { .. } | Ending::WaitsInKernel { .. })
        );

        Self {
            extent: baseline.map_or(0, |it| it.services()),
            is_final: has_stalled || baseline.is_some_and(|it| it.serves_everything()),
            fresh_copy,
        }
    }

    fn of_run(run: Option<&RunResult>) -> Self {
        let run = run.filter(|it| it.simulated_us > 0 && it.verdict.answer() != Answer::Invalid);
        let working = run.map(|it| count_kinds(&it.history, Kind::Ok));

        Self {
            extent: working.map_or(0, |kinds| 1 + kinds),
            is_final: run.is_some_and(|it| {
                working == Some(count_kinds(&it.history, Kind::Invoke))
                    && silent_node(&it.coverage).is_none()
            }),
            fresh_copy: FreshCopy::Absent,
        }
    }
}

impl<E: Subject> InVirtualTime<E> {
    /// Withdraws a failure that complains of an expiry, if its seed passes at the machine's date.
    pub(super) fn unless_due_to_date(
        &self,
        mut run: Observed,
        stop: &dyn Fn() -> bool,
    ) -> Observed {
        let (Some(today), Some(line)) = (self.input.today, complaint(&run.outcomes, &EXPIRIES))
        else {
            return run;
        };

        let extras = Extras {
            date: Some(today),
            is_trial: true,
            ..Extras::default()
        };
        let (seed, date) = (run.outcomes.seed, self.input.date);
        let folder = self.attempts_folder(seed);
        let again = self.run_and_judge(seed, extras, &folder, stop);
        // A folder that remains does no harm.
        let _ = fs::remove_dir_all(folder);

        if again.is_ok_and(|it| it.outcomes.verdict.answer() == Answer::Valid) {
            let why = format!(
                "the run fails at the date {date} ({line}), but passes today; add `--date now`"
            );
            withdraw(&mut run.outcomes, "date", why);
        }
        run
    }

    /// Starts the system without faults. An error is due to this machine, or to `stop`.
    fn service(&self, stop: &dyn Fn() -> bool) -> Result<Service, String> {
        let _span = log::enter_run(0);
        if self.fresh_copies.is_some() {
            let recipe = self.recipe(0, &Extras::default())?;
            let cache = self.input.cache.as_ref();
            let (copy, ending) = examine_fresh_copy(&recipe, cache, &self.fresh_folder(), stop)?;
            return Ok(Service::of_copy(copy, ending.as_ref()));
        }

        let script = Script {
            workload_until_us: Some(CALM_US),
            ..Script::default()
        };
        let attempt = Attempt {
            number: 0,
            variation: 0,
            shared_us: 0,
        };
        let extras = Extras {
            script: Some((&script, attempt)),
            is_trial: true,
            ..Extras::default()
        };
        let folder = self.folder.join("date");
        let run = self.run_and_judge(0, extras, &folder, stop);

        // A folder that remains does no harm.
        let _ = fs::remove_dir_all(folder);
        Ok(Service::of_run(run.as_ref().ok().map(|it| &it.outcomes)))
    }
}

/// Gives all worlds the first of the `candidates` at which their system serves best, and returns it.
pub fn choose_date<E: Subject>(
    worlds: &mut [InVirtualTime<E>],
    candidates: &[Date],
    stop: &dyn Fn() -> bool,
) -> Date {
    let mut best: Option<(Date, Service)> = None;
    for date in candidates.iter().filter(|_| candidates.len() > 1) {
        worlds[0].input.date = *date;
        // The first run meets the same error, and reports it.
        let Ok(service) = worlds[0].service(stop) else {
            break;
        };

        let is_final = service.is_final;
        if best.as_ref().is_none_or(|it| service.extent > it.1.extent) {
            best = Some((*date, service));
        }
        if is_final || stop() {
            break;
        }
    }

    let date = best.as_ref().map_or(candidates[0], |it| it.0);
    if let Some((_, service)) = best {
        worlds[0].with_fresh_copy(worlds[0].drawn_parameters(0), |it| *it = service.fresh_copy);
    }
    for world in worlds {
        world.input.date = date;
        world.input.today = candidates.last().copied().filter(|it| *it != date);
    }
    date
}
