//! A test that another command hands to a child process, as `tribunal run-job JSON`.
//!
//! For example, `shrink` reads the plan of a world, and adds that world's seed and its own `--budget`. A child is needed
//! because a test has its own working directory and environment, and may start itself again in namespaces.

use std::path::{Path, absolute};
use std::process::Command;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tribunal_audit::world::{Environment, RecordedAudit};
use tribunal_engine::investigate::regression::Regression;
use tribunal_engine::util::{renamed, secrets};
use tribunal_histories::SortedMap;
use tribunal_report::exit::{Exit, Failure};
use tribunal_session::files::keepable::folder_of;
use tribunal_session::invocation::Origin;
use tribunal_session::options::{ReportOptions, SeedOptions, VerdictOptions};
use tribunal_session::{Invocation, interrupt};

use super::audit::AuditPlan;
use super::{explore, simulate};
use crate::cli::{CliCommand, Resolved, parse_words};

/// The internal command that runs a [`Job`].
pub(crate) const RUN_JOB: &str = "run-job";

/// The exit codes of a command, from the best to the worst.
pub(crate) const EXITS: [Exit; 10] = [
    Exit::Valid,
    Exit::Unknown,
    Exit::NothingRan,
    Exit::Nondeterministic,
    Exit::Usage,
    Exit::Unavailable,
    Exit::Io,
    Exit::Internal,
    Exit::Invalid,
    Exit::Interrupted,
];

#[derive(Serialize, Deserialize)]
enum Source {
    /// A serialized [`AuditPlan`].
    Plan(Json),
    /// The arguments in a regression file.
    Command(Vec<String>),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Job {
    source: Source,
    pub(crate) seeds: SeedOptions,
    /// The flags for the report. Unless they name a regression file, the test keeps its own.
    pub(crate) answer: VerdictOptions,
    /// Overrides for the parameters of the subject.
    pub(crate) parameters: Vec<(String, String)>,
    /// The index of the only workload to run.
    pub(crate) workload: Option<usize>,
    /// The number of parallel runs of an audit.
    pub(crate) parallel_runs: Option<u16>,
    /// The variables of its worlds, if they must repeat a recorded run.
    pub(crate) environment: Option<Environment>,
    needs_virtual_time: bool,
    /// The command line and the flags of the parent, which the run folder records.
    arguments: Vec<String>,
    pub(crate) flags: SortedMap<String, Origin>,
}

impl Job {
    fn new(source: Source, answer: VerdictOptions, parent: &Resolved) -> Self {
        Self {
            source,
            seeds: SeedOptions::default(),
            answer,
            parameters: Vec::new(),
            workload: None,
            parallel_runs: None,
            environment: None,
            needs_virtual_time: false,
            arguments: parent.arguments.clone(),
            flags: parent.flags.clone(),
        }
    }

    /// Returns the job that runs a whole audit.
    pub(crate) fn of_plan(mut plan: AuditPlan, resolved: &Resolved) -> Result<Self> {
        let source = Source::Plan(plan.clone().into_json(&resolved.command)?);
        let (seeds, answer) = plan.sweep_mut();
        Ok(Self {
            seeds: seeds.clone(),
            ..Self::new(source, answer.clone(), resolved)
        })
    }

    /// Returns the audit that has recorded a world, and a process for it.
    pub(crate) fn of_world(recorded: RecordedAudit, parent: &Resolved) -> Result<(Self, Command)> {
        if !recorded.arguments.is_empty() {
            let why = "this run needs the code of its Rust test; run that with `cargo test`";
            return Err(Failure::usage(why).into());
        }

        let source = Source::Plan(recorded.run.audit);
        let job = Self {
            parameters: recorded.run.parameters,
            needs_virtual_time: true,
            ..Self::new(source, parent.configured()?, parent)
        };
        Ok((job, recorded.process))
    }

    /// Returns the test that has found an entry of a regression `file`, and a process for it.
    pub(crate) fn of_entry(
        entry: &Regression,
        file: &Path,
        parent: &Resolved,
    ) -> Result<(Self, Command)> {
        let words = shell_words::split(&entry.command).map_err(Failure::usage)?;
        let mut job = Self::new(Source::Command(words), parent.configured()?, parent);
        job.needs_virtual_time = entry.script.is_some();

        let mut process = Command::new(std::env::current_exe()?);
        process.envs(secrets::variables());
        process.current_dir(folder_of(entry, file).unwrap_or(".".into()));
        Ok((job, process))
    }

    /// Runs only the failures in a regression file.
    pub(crate) fn only_kept(&mut self, file: &Path) -> Result<()> {
        self.seeds.runs = Some(0);
        self.answer.regressions.file = Some(absolute(file)?);
        Ok(())
    }

    /// Reports as the parent would.
    pub(crate) fn report_to(&mut self, report: &ReportOptions) -> Result<()> {
        self.answer.report = ReportOptions {
            out: absolute(&report.out)?,
            junit: report.junit.as_ref().map(absolute).transpose()?,
            ..report.clone()
        };
        Ok(())
    }

    /// Returns the arguments with which this program runs the job.
    pub(crate) fn arguments(&self) -> Result<[String; 2], Failure> {
        let json = serde_json::to_string(self).map_err(Failure::usage)?;
        Ok([RUN_JOB.to_owned(), json])
    }

    /// Runs the job in a child process, and returns its exit code.
    pub(crate) fn run_in(&self, mut process: Command) -> Result<Exit> {
        interrupt::listen()?;
        let status = process
            .args(self.arguments()?)
            .spawn()
            .and_then(interrupt::wait);
        let folder = process.get_current_dir().unwrap_or(Path::new("."));
        let status = status.map_err(Failure::cannot("run the test in", folder))?;

        let exit = EXITS
            .into_iter()
            .find(|it| Some(it.code().into()) == status.code());
        exit.with_context(|| format!("the test has ended with {status}"))
    }

    /// Runs the job in this process.
    pub(crate) fn run(self) -> Result<Exit> {
        let words = match &self.source {
            Source::Plan(json) => {
                let (plan, mut command) = AuditPlan::from_json(json)?;
                command.test = tribunal_audit::embedded::host().map(|it| {
                    tribunal_session::invocation::RustTest {
                        name: it.test.clone(),
                    }
                });
                let resolved = Resolved(Invocation {
                    flags: self.flags.clone(),
                    arguments: self.arguments.clone(),
                    command,
                });
                return self.run_audit(plan, resolved);
            }
            Source::Command(words) => words,
        };

        let (cli, mut resolved) = parse_words(renamed::arguments(words))?;
        resolved.arguments.clone_from(&self.arguments);
        match cli.command {
            CliCommand::Audit(args) => self.run_audit(args.plan, resolved),
            CliCommand::Simulate(mut args) => {
                args.plan.set.extend_from_slice(&self.parameters);
                self.apply((&mut args.seeds, &mut args.answer), &mut resolved);
                simulate::run(&args, &resolved)
            }
            CliCommand::Explore(mut args) if self.parameters.is_empty() => {
                args.report = self.answer.report;
                args.accept_untested.extend(self.answer.accept_untested);
                explore::run(&args, &resolved)
            }
            CliCommand::Explore(_) => Err(Failure::usage(
                "--set does not apply to a kept exploration; edit its command",
            )
            .into()),
            _ => Err(
                Failure::usage("the stored command must be `audit`, `simulate` or `explore`")
                    .into(),
            ),
        }
    }

    fn run_audit(self, mut plan: AuditPlan, mut resolved: Resolved) -> Result<Exit> {
        if let Some(environment) = self.environment.clone() {
            environment.adopt();
        }
        if self.needs_virtual_time {
            plan = plan.for_worlds();
        }
        if let Some(index) = self.workload {
            plan.select_workload(index);
        }
        if let Some(jobs) = self.parallel_runs {
            plan.set_jobs(jobs);
        }
        plan.set(&self.parameters)?;
        self.apply(plan.sweep_mut(), &mut resolved);
        plan.run(&resolved)
    }

    fn apply(
        mut self,
        (seeds, answer): (&mut SeedOptions, &mut VerdictOptions),
        resolved: &mut Resolved,
    ) {
        for (name, value) in &self.parameters {
            resolved
                .command
                .push("set", Some(format!("{name}={value}")));
        }
        if self.answer.regressions.file.is_none() {
            self.answer.regressions.file = answer.regressions.file.take();
        }
        *seeds = self.seeds;
        *answer = self.answer;
    }
}
