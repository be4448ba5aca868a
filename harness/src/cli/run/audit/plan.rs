//! The plan of an audit: its flags, variables and profile, parsed once.
//!
//! `audit store.toml --nodes 5 --runs 200 -q` gives each of its worlds `{"file": {"file": "store.toml", "nodes": 5, …}}`.
//! The seeds and the form of the report are not serialized, so they cannot change a run. Whoever reads a plan back
//! supplies their own.

use std::path::Path;

use serde::Deserialize;
use serde_json::Value as Json;
use tribunal_audit::load::Clients;
use tribunal_audit::world::InnerRun;
use tribunal_engine::investigate::regression::Regression;
use tribunal_engine::util::renamed;
use tribunal_report::exit::{Exit, Failure};
use tribunal_session::invocation::CommandLine;
use tribunal_session::options::{SeedOptions, VerdictOptions};
use tribunal_session::sweep::Regressions;

use super::stored::StoredPlan;
use super::{file, maelstrom};
use crate::cli::{Resolved, parse_audit};

#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum AuditPlan {
    Maelstrom(Box<maelstrom::Args>),
    File(Box<file::Args>),
}

impl AuditPlan {
    /// Completes a plan with the choices that depend on where its flags come from.
    pub(crate) fn resolve(&mut self, resolved: &mut Resolved) {
        if let Self::File(args) = self {
            args.resolve(resolved);
        }
    }

    /// Returns the flags that select the runs, and those for the report.
    pub(crate) fn sweep_mut(&mut self) -> (&mut SeedOptions, &mut VerdictOptions) {
        match self {
            Self::File(args) => (&mut args.seeds, &mut args.answer),
            Self::Maelstrom(args) => (&mut args.seeds, &mut args.answer),
        }
    }

    /// Overrides parameters of the subject file.
    pub(crate) fn set(&mut self, parameters: &[(String, String)]) -> Result<(), Failure> {
        match self {
            Self::File(args) => args.set.extend_from_slice(parameters),
            Self::Maelstrom(_) if parameters.is_empty() => {}
            Self::Maelstrom(_) => {
                let why = "--set changes the parameters of a subject file, and a Maelstrom program has none";
                return Err(Failure::usage(why));
            }
        }
        Ok(())
    }

    pub(crate) fn set_jobs(&mut self, jobs: u16) {
        match self {
            Self::File(args) => args.jobs = Some(jobs),
            Self::Maelstrom(args) => args.jobs = Some(jobs),
        }
    }

    /// Leaves only the workload with this index.
    pub(crate) fn select_workload(&mut self, index: usize) {
        let names = match self {
            Self::File(args) => &mut args.workload,
            Self::Maelstrom(args) => &mut args.workload,
        };
        if let Some(name) = names.get(index) {
            *names = vec![name.clone()];
        }
    }

    /// Returns the plan for single runs in virtual time.
    pub(crate) fn for_worlds(&self) -> Self {
        let mut plan = self.clone();
        match &mut plan {
            Self::File(args) => {
                (args.virtual_time, args.real_time) = (true, false);
                (args.jobs, args.corpus) = (None, None);
            }
            Self::Maelstrom(args) => {
                (args.virtual_time, args.real_time) = (true, false);
                (args.jobs, args.test_count, args.check_determinism) = (None, None, 0);
            }
        }
        plan
    }

    pub(crate) fn into_json(self, command: &CommandLine) -> Result<Json, Failure> {
        serde_json::to_value(StoredPlan::new(self, command.clone())).map_err(Failure::usage)
    }

    /// Reads a stored plan, or parses the command that an old world has in its place.
    pub(crate) fn from_json(json: &Json) -> anyhow::Result<(Self, CommandLine)> {
        if let Ok(arguments) = Vec::<String>::deserialize(&json["arguments"]) {
            let (plan, resolved) = parse_audit(renamed::arguments(&arguments))?;
            return Ok((plan.for_worlds(), resolved.0.command));
        }

        let stored = StoredPlan::deserialize(json).map_err(|error| {
            Failure::usage(format!("cannot read the plan in world.json ({error}); upgrade Tribunal, or run the audit again"))
        })?;
        Ok(stored.into_plan())
    }

    pub(crate) fn run(&self, resolved: &Resolved) -> anyhow::Result<Exit> {
        let mut plan = self.clone();
        match &mut plan {
            Self::File(args) => args.note_accepted_failures(),
            Self::Maelstrom(args) => {
                args.load.accepts_stale_reads = Regressions::accept_any(
                    &args.answer,
                    Path::new(""),
                    Regression::accepts_stale_reads,
                );
            }
        }
        let serialized = plan.for_worlds().into_json(&resolved.command)?;
        match plan {
            Self::File(args) => args.run(&serialized, resolved),
            Self::Maelstrom(args) => args.run(&serialized, resolved),
        }
    }

    /// Makes one run inside its world, or judges it afterwards.
    pub(crate) fn run_inner(mut self, run: &InnerRun) -> anyhow::Result<Exit> {
        self.set(&run.parameters)?;
        let load = match &mut self {
            Self::File(args) => &mut args.load,
            Self::Maelstrom(args) => &mut args.load,
        };
        load.clients = run.clients.map(Clients::Total).or(load.clients);

        match self {
            Self::File(args) => args.run_inner(run)?,
            Self::Maelstrom(args) => args.run_inner(run)?,
        }
        Ok(Exit::Valid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn serialized(line: &str) -> Json {
        let (plan, resolved) = parse_audit(line.split(' ')).unwrap();
        plan.for_worlds().into_json(&resolved.command).unwrap()
    }

    #[test]
    fn seeds_and_output_flags_do_not_reach_a_world() {
        let plain = serialized("audit a.toml --nodes 5");
        assert_eq!(
            plain,
            serialized("audit file a.toml -q --nodes=5 --runs 9 -j3 --corpus c --out-dir x")
        );
        assert_ne!(plain["file"], serialized("audit a.toml --nodes 4")["file"]);
    }

    #[test]
    fn an_earlier_run_is_stored_by_its_real_path() {
        let plan = serialized("audit a.toml --schedule-from .");
        let here = std::env::current_dir().unwrap();
        assert_eq!(plan["file"]["schedule_from"].as_str(), here.to_str());
        assert_eq!(plan["command"]["flags"][0][1].as_str(), here.to_str());
    }

    #[test]
    fn a_stored_plan_is_read_back_unchanged() {
        for line in [
            "audit a.toml -w kv,set --clients 2n --rate 0.7 --level serializable --set a=b --regressions r.txt",
            "audit maelstrom -w echo --nodes n1,n2 --faults kill:one --accept-untested nodes -- ./echo -v",
        ] {
            let (plan, _) = parse_audit(line.split(' ')).unwrap();
            let (read, _) = AuditPlan::from_json(&serialized(line)).unwrap();
            assert_eq!(format!("{read:?}"), format!("{:?}", plan.for_worlds()));
        }
    }
}
