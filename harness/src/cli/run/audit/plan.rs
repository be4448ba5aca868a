//! The options of an audit of either kind.

use serde::Deserialize;
use serde_json::Value as Json;
use tribunal_audit::server;
use tribunal_audit::stored::Stored;
use tribunal_audit::world::InnerRun;
use tribunal_engine::util::renamed;
use tribunal_maelstrom::audit as program;
use tribunal_report::exit::{Exit, Failure};
use tribunal_session::invocation::CommandLine;
use tribunal_session::options::{SeedOptions, VerdictOptions};

use super::{file, maelstrom};
use crate::cli::{Resolved, parse_audit};

#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum AuditPlan {
    Maelstrom(Box<maelstrom::Args>),
    File(Box<file::Args>),
}

impl From<server::Options> for AuditPlan {
    fn from(options: server::Options) -> Self {
        Self::File(Box::new(file::Args { options }))
    }
}

impl From<program::Options> for AuditPlan {
    fn from(options: program::Options) -> Self {
        Self::Maelstrom(Box::new(maelstrom::Args { options }))
    }
}

impl AuditPlan {
    /// Completes a plan with the choices that depend on where its flags come from.
    pub(crate) fn resolve(&mut self, resolved: &mut Resolved) {
        match self {
            Self::File(args) => args.resolve(resolved),
            Self::Maelstrom(args) if resolved.is_default("max-events") => {
                args.options.grow_max_events()
            }
            Self::Maelstrom(_) => {}
        }
    }

    /// Returns the flags that select the runs, and those for the report.
    pub(crate) fn sweep_mut(&mut self) -> (&mut SeedOptions, &mut VerdictOptions) {
        match self {
            Self::File(args) => (&mut args.options.seeds, &mut args.options.verdict),
            Self::Maelstrom(args) => (&mut args.options.seeds, &mut args.options.verdict),
        }
    }

    /// Overrides parameters of the subject file.
    pub(crate) fn set(&mut self, parameters: &[(String, String)]) -> Result<(), Failure> {
        match self {
            Self::File(args) => args.options.set.extend_from_slice(parameters),
            Self::Maelstrom(args) => args.options.set(parameters)?,
        }
        Ok(())
    }

    pub(crate) fn set_jobs(&mut self, jobs: u16) {
        match self {
            Self::File(args) => args.options.jobs = Some(jobs),
            Self::Maelstrom(args) => args.options.jobs = Some(jobs),
        }
    }

    /// Leaves only the workload with this index.
    pub(crate) fn select_workload(&mut self, index: usize) {
        let names = match self {
            Self::File(args) => &mut args.options.workload,
            Self::Maelstrom(args) => &mut args.options.workload,
        };
        if let Some(name) = names.get(index) {
            *names = vec![name.clone()];
        }
    }

    /// Returns the options for single runs in virtual time.
    pub(crate) fn for_worlds(&self) -> Self {
        match self {
            Self::File(args) => args.options.for_worlds().into(),
            Self::Maelstrom(args) => args.options.for_worlds().into(),
        }
    }

    /// Reads the options of a world, or parses the command that an old world has in their place.
    pub(crate) fn from_json(json: &Json) -> anyhow::Result<(Self, CommandLine)> {
        if let Ok(arguments) = Vec::<String>::deserialize(&json["arguments"]) {
            let (plan, resolved) = parse_audit(renamed::arguments(&arguments))?;
            return Ok((plan.for_worlds(), resolved.0.command));
        }

        Ok(if json.get(program::Options::KIND).is_some() {
            let (options, command) = program::Options::from_json(json)?;
            (options.into(), command)
        } else {
            let (options, command) = server::Options::from_json(json)?;
            (options.into(), command)
        })
    }

    pub(crate) fn run(self, resolved: &Resolved) -> anyhow::Result<Exit> {
        match self {
            Self::File(mut args) => {
                args.check_self_test(resolved)?;
                // A value from a variable or a profile is meant for all commands.
                args.options.requires_jobs = resolved.is_typed("jobs");
                args.options.run(resolved)
            }
            Self::Maelstrom(args) => args.options.run(resolved),
        }
    }

    /// Makes one run inside its world, or judges it afterwards.
    pub(crate) fn run_inner(self, run: &InnerRun) -> anyhow::Result<Exit> {
        match self {
            Self::File(args) => args.options.run_inner(run)?,
            Self::Maelstrom(args) => args.options.run_inner(run)?,
        }
        Ok(Exit::Valid)
    }
}

#[cfg(test)]
mod tests;
