//! Starts an audit in virtual time: chooses the date of its worlds, and finds out whether they work for the subject.

use std::path::{Path, PathBuf};

use tribunal_engine::util::date::Date;
use tribunal_report::exit::{Failure, interrupted};
use tribunal_report::folder::RunFolder;
use tribunal_report::progress::Progress;
use tribunal_session::interrupt;
use tribunal_session::sweep::Session;

use super::{Prepared, in_folder};
use crate::clock::Clock;
use crate::date::{DateChoice, candidates};
use crate::programs::ProgramWatch;
use crate::server::{Options, Plan};
use crate::stored::Stored;
use crate::world::{
    AuditInput, BaselineCache, FirstRun, InVirtualTime, NODES, Unfit, choose_date, in_virtual_time,
    keep_logs,
};

/// An audit that stays in virtual time.
pub(super) struct Worlds {
    /// Its run folder.
    pub(super) directory: PathBuf,
    pub(super) input: AuditInput,
    pub(super) plans: Vec<Plan>,
    pub(super) worlds: Vec<InVirtualTime<Plan>>,
    /// Its first run, which counts. With `--virtual-time`, there is nothing to try.
    pub(super) first: Option<FirstRun>,
}

impl Options {
    /// Prepares the worlds of an audit. The inner error says why real time must be used instead.
    pub(super) fn start_worlds(
        &self,
        prepared: &Prepared<'_>,
    ) -> anyhow::Result<Result<Worlds, String>> {
        let (audit, clock) = (&prepared.audit, Clock::Virtual);
        // Errors in the flags are reported before anything is written.
        let seed = self.sweep(audit, &prepared.corpus, &clock)?.seeds.start;
        let plans = audit.plans(&clock, &audit.prepare_machine(&clock)?, Path::new(""))?;
        let mut input = self.input(prepared)?;

        interrupt::listen()?;
        let directory = Session::create_directory(&self.verdict, &prepared.name())?;
        let folder = directory.join(NODES);
        let plans = in_folder(plans, &folder);
        let mut worlds = in_virtual_time(&input, plans.clone(), &folder, audit.world_limit());

        let has_mounts = audit.settings.has_mounts();
        let mut progress = Progress::without_end(self.verdict.quiet);

        // `tribunal serve` lists the audit from now on.
        let listed = RunFolder::at(
            &self.verdict.out,
            directory.clone(),
            &prepared.invocation.arguments,
            Default::default(),
        );
        progress.tick("trying the system without faults");
        input.date = choose_date(&mut worlds, &self.dates(prepared), &interrupted);

        let has_clients = audit
            .settings
            .load_without_clients(plans[0].workload)
            .is_none();
        let needs_successes = has_clients && !has_mounts && !audit.settings.has_fixed_ports();
        let tried = (!self.virtual_time).then(|| {
            progress.tick("first run");
            worlds[0].try_out(seed, needs_successes, &interrupted)
        });
        drop(listed);
        progress.finish();
        drop(progress);

        let first = match tried.transpose() {
            Ok(first) => first,
            Err(Unfit::Limit(why)) if !has_mounts => {
                keep_logs(&directory);
                return Ok(Err(why.lines().next().unwrap_or_default().to_owned()));
            }
            Err(Unfit::Limit(why) | Unfit::Mistake(why)) => {
                return Err(Failure::unavailable(why).into());
            }
        };
        if let Some(why) = first.as_ref().and_then(FirstRun::startup_error) {
            return Err(Failure::unavailable(why).into());
        }

        Ok(Ok(Worlds {
            directory,
            input,
            plans,
            worlds,
            first,
        }))
    }

    fn input(&self, prepared: &Prepared<'_>) -> Result<AuditInput, Failure> {
        let programs = ProgramWatch::of_worlds(&prepared.audit.settings.commands());
        let mut input = AuditInput::new(self.to_json(&prepared.invocation.command)?, programs);
        input.cache = Some(BaselineCache::in_folder(&self.verdict.out));
        // Each world unpacks a built-in server for itself.
        if self.sources.has(&self.file) {
            input.sources = self.sources.clone();
        }
        Ok(input)
    }

    /// Lists the dates at which the worlds may begin.
    fn dates(&self, prepared: &Prepared<'_>) -> Vec<Date> {
        let choice = self.date.or(prepared.audit.settings.date);
        let kept = prepared
            .regressions
            .kept
            .entries
            .iter()
            .filter_map(|it| it.date);

        // A search that asks for the current date gets it.
        let wants_kept = choice != Some(DateChoice::Now) || self.seeds.runs == Some(0);
        let earlier = kept.filter(|_| wants_kept).chain(self.earlier_date);
        let mut dates = candidates(choice, earlier.collect(), Date::now());

        // A replay of kept failures prefers their dates to the default.
        if choice.is_none() && self.seeds.runs == Some(0) {
            let known = dates.len() - 1;
            dates[..known].rotate_left(1);
        }
        dates
    }
}
