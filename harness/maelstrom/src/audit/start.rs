//! Chooses the kind of time for a program, by trying each in turn: steps, virtual time, and real time in a sandbox.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tribunal_audit::clock::Clock;
use tribunal_audit::platform::sandbox::{self, Confinement};
use tribunal_audit::programs::ProgramWatch;
use tribunal_audit::stored::Stored;
use tribunal_audit::world::{AuditInput, InVirtualTime, NODES, Unfit, in_virtual_time, keep_logs};
use tribunal_report::exit::{Failure, interrupted};
use tribunal_report::folder::RunFolder;
use tribunal_report::progress::note;
use tribunal_session::Invocation;
use tribunal_session::sweep::Session;

use super::Options;
use crate::{EXAM_TIME, Plan};

/// The plans of runs that each have their own world.
type Worlds = Vec<InVirtualTime<Plan>>;

/// The runs of an audit whose kind of time is settled.
pub(super) struct Runs {
    pub(super) clock: Clock,
    /// The run folder.
    pub(super) directory: PathBuf,
    pub(super) plans: Vec<Plan>,
    /// In virtual time, these stand for the plans.
    pub(super) worlds: Option<Worlds>,
}

impl Options {
    /// Creates the run folder, and tries the kinds of time from `clock` on.
    pub(super) fn start(
        &self,
        clock: Clock,
        name: &str,
        invocation: &Invocation,
    ) -> Result<Runs, Failure> {
        let confinement = match &clock {
            // If this process gets its own namespaces, the program starts again there.
            Clock::Real(why) if !self.real_time => Some(Confinement::enter(why)?),
            _ => None,
        };

        let directory = Session::create_directory(&self.verdict, name)?;
        let folder = directory.join(NODES);
        let mut runs = Runs {
            plans: self.plans(&clock, &folder)?,
            clock,
            directory,
            worlds: None,
        };
        let programs = ProgramWatch::of_processes(&[self.command()]);
        for plan in &mut runs.plans {
            plan.programs = Some(Arc::clone(&programs));
        }

        // `tribunal serve` lists the audit from now on.
        let (out, arguments) = (&self.verdict.out, &invocation.arguments);
        let listed = RunFolder::at(out, runs.directory.clone(), arguments, Default::default());
        if let Some(confinement) = confinement {
            confine(&mut runs.plans, confinement, &folder)?;
        }

        if runs.clock.is_real() {
            runs.plans[0].try_to_start().map_err(Failure::unavailable)?;
        } else if runs.clock == Clock::Virtual {
            runs.worlds = Some(self.try_worlds(invocation, &folder)?.0);
        } else if let Some(timer) = self.find_timer(&runs.plans)? {
            let tried = match Clock::virtual_if_possible() {
                Clock::Real(why) => Err(why),
                _ => match self.try_worlds(invocation, &folder)? {
                    (worlds, None) => Ok(worlds),
                    (_, Some(why)) => Err(why),
                },
            };
            match tried {
                Ok(worlds) => runs.worlds = Some(worlds),
                Err(why) => {
                    self.advise(&format!(
                        "note: {timer}, and cannot run in virtual time ({why})"
                    ));
                    drop(listed);
                    keep_logs(&runs.directory);
                    return self.start(Clock::Real(why), name, invocation);
                }
            }

            self.advise(&format!(
                "note: {timer}, so it runs in virtual time instead of being stepped"
            ));
            runs.clock = Clock::Virtual;
            runs.plans = self.plans(&runs.clock, &folder)?;
        }
        Ok(runs)
    }

    /// Makes a stepped run of each plan. Returns the evidence if the program uses timers.
    fn find_timer(&self, plans: &[Plan]) -> Result<Option<String>, Failure> {
        let seed = self.seeds.range(self.default_seeds(&Clock::Stepped))?.start;
        for plan in plans {
            let why = plan.try_out(seed, &interrupted);
            let why = why.map_err(Failure::unavailable)?;
            if why.is_some() {
                return Ok(why);
            }
        }
        Ok(None)
    }

    /// Makes the first run in virtual time. Returns the worlds, and the limit of the simulation that the run has met.
    fn try_worlds(
        &self,
        invocation: &Invocation,
        folder: &Path,
    ) -> Result<(Worlds, Option<String>), Failure> {
        let clock = Clock::Virtual;
        let programs = ProgramWatch::of_worlds(&[self.command()]);
        let input = AuditInput::new(self.to_json(&invocation.command)?, programs);
        let limit = self.limit(&clock)? + EXAM_TIME;
        let worlds = in_virtual_time(&input, self.plans(&clock, folder)?, folder, limit);

        let seed = self.seeds.range(self.default_seeds(&clock))?.start;
        match worlds[0].try_out(seed, !self.virtual_time, &interrupted) {
            Ok(run) => worlds[0].keep(run),
            Err(Unfit::Limit(why)) => return Ok((worlds, Some(why.lines().take(1).collect()))),
            Err(Unfit::Mistake(why)) => return Err(Failure::unavailable(why)),
        }
        Ok((worlds, None))
    }
}

/// Gives the plans a sandbox, in which their nodes may change only this folder.
fn confine(plans: &mut [Plan], confinement: Confinement, folder: &Path) -> Result<(), Failure> {
    note(&format!("note: {}", sandbox::ADVICE));
    fs::create_dir_all(folder).map_err(Failure::cannot("create", folder))?;
    let started = confinement.start(&[folder], &[]);
    let failed = |error| Failure::unavailable(format!("cannot create the sandbox: {error}"));

    let sandbox = Arc::new(started.map_err(failed)?);
    for plan in plans {
        plan.world.sandbox = Some(Arc::clone(&sandbox));
    }
    Ok(())
}
