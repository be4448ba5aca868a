//! A test that another command hands to a child process, as `tribunal run-job JSON`.
//!
//! For example, `shrink` reads the plan of a world, and adds that world's seed and its own `--budget`. A child is needed
//! because a test has its own working directory and environment, and may start itself again in namespaces.

use std::path::{Path, PathBuf, absolute};
use std::process::{Command, Output, Stdio};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tribunal_audit::world::{Environment, RecordedAudit};
use tribunal_campaign::plan::Defaults;
use tribunal_engine::investigate::regression::Regression;
use tribunal_engine::util::date::Date;
use tribunal_engine::util::{renamed, secrets};
use tribunal_histories::SortedMap;
use tribunal_report::directory::kept;
use tribunal_report::exit::{Exit, Failure};
use tribunal_session::files::keepable::folder_of;
use tribunal_session::invocation::Origin;
use tribunal_session::options::{ReportOptions, SeedOptions, VerdictOptions};
use tribunal_session::outcome::Outcome;
use tribunal_session::{Invocation, interrupt};

use super::audit::AuditPlan;
use super::{explore, simulate};
use crate::cli::report::named::{self, NamedReport};
use crate::cli::{CliCommand, Resolved, parse_pinned};

/// The internal command that runs a [`Job`].
pub(crate) const RUN_JOB: &str = "run-job";

const NOT_A_TEST: &str = "the stored command must be `audit`, `simulate` or `explore`";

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
    /// The options that a world has stored.
    Plan(Json),
    /// The arguments in a regression file or a campaign. A campaign also has the defaults of their flags.
    Command(Vec<String>, Option<Defaults>),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Job {
    source: Source,
    pub(crate) seeds: SeedOptions,
    /// The flags for the report. Unless they name a regression file, the test keeps its own.
    pub(crate) verdict: VerdictOptions,
    /// Overrides for the parameters of the subject.
    pub(crate) parameters: Vec<(String, String)>,
    /// The index of the only workload to run.
    pub(crate) workload: Option<usize>,
    /// The number of parallel runs of an audit.
    pub(crate) parallel_runs: Option<u16>,
    /// The variables of its worlds, if they must repeat a recorded run.
    pub(crate) environment: Option<Environment>,
    /// The file from which the search of a server continues, and to which it adds.
    pub(crate) corpus: Option<PathBuf>,
    /// The date of the recorded run or of the campaign, which the audit of a server tries before the machine's.
    pub(crate) date: Option<Date>,
    needs_virtual_time: bool,
    /// The command line and the flags of the parent, which the run folder records.
    arguments: Vec<String>,
    pub(crate) flags: SortedMap<String, Origin>,
}

impl Job {
    fn new(source: Source, verdict: VerdictOptions, parent: &Resolved) -> Self {
        Self {
            source,
            seeds: SeedOptions::default(),
            verdict,
            parameters: Vec::new(),
            workload: None,
            parallel_runs: None,
            environment: None,
            corpus: None,
            date: None,
            needs_virtual_time: false,
            arguments: parent.arguments.clone(),
            flags: parent.flags.clone(),
        }
    }

    /// Returns the job that runs a command of a campaign, with the seeds and the output that the command asks for.
    pub(crate) fn of_command(words: Vec<String>, defaults: Option<Defaults>) -> Result<Self> {
        let (cli, resolved) = parse_pinned(&words, defaults.as_ref())?;
        let (seeds, verdict) = match cli.command {
            CliCommand::Audit(mut args) => {
                let (seeds, verdict) = args.plan.sweep_mut();
                (seeds.clone(), verdict.clone())
            }
            CliCommand::Simulate(args) => (args.seeds, args.verdict),
            CliCommand::Explore(args) => {
                let report = args.options.report.clone();
                (
                    SeedOptions::default(),
                    VerdictOptions {
                        report,
                        ..VerdictOptions::default()
                    },
                )
            }
            _ => return Err(Failure::usage(NOT_A_TEST).into()),
        };

        Ok(Self {
            seeds,
            ..Self::new(Source::Command(words, defaults), verdict, &resolved)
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
            date: Some(recorded.date),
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
        let mut job = Self::new(Source::Command(words, None), parent.configured()?, parent);
        job.needs_virtual_time = entry.script.is_some();

        let mut process = Command::new(std::env::current_exe()?);
        process.envs(secrets::variables());
        process.current_dir(folder_of(entry, file).unwrap_or(".".into()));
        Ok((job, process))
    }

    /// Runs only the failures in a regression file.
    pub(crate) fn only_kept(&mut self, file: &Path) -> Result<()> {
        self.seeds.runs = Some(0);
        self.verdict.regressions.file = Some(absolute(file)?);
        Ok(())
    }

    /// Reports as the parent would.
    pub(crate) fn report_to(&mut self, report: &ReportOptions) -> Result<()> {
        self.verdict.report = ReportOptions {
            out: absolute(&report.out)?,
            junit: report.junit.as_ref().map(absolute).transpose()?,
            ..report.clone()
        };
        Ok(())
    }

    /// Returns the arguments with which this program runs the job.
    fn arguments(&self) -> Result<[String; 2], Failure> {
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

    /// Runs the job in a child process with a `folder` for its files. Returns what it has printed, and its outcome
    /// or the error that has ended it.
    pub(crate) fn run_quietly(
        mut self,
        mut process: Command,
        folder: &Path,
    ) -> Result<(Output, Result<Outcome, String>)> {
        let file = folder.join("outcome.json");
        self.verdict.report.out = folder.join("out");
        self.verdict.report.outcome = Some(file.clone());
        self.verdict.report.junit = None;

        process.args(self.arguments()?).stdin(Stdio::null());
        let output = interrupt::output(&mut process, folder)?;
        let ended = || Err(format!("its command ended with {}", output.status));
        let outcome = Outcome::read(&file).unwrap_or_else(ended);
        Ok((output, outcome))
    }

    /// Runs the job in this process.
    pub(crate) fn run(self) -> Result<Exit> {
        let file = self.verdict.outcome.clone();
        let junit = self.verdict.junit.clone().map(|path| NamedReport {
            path,
            kind: &named::JUNIT,
        });

        named::replacing(Vec::from_iter(junit), || self.run_source()).inspect_err(|error| {
            if let Some(file) = &file {
                let why = secrets::hide(&format!("{error:#}")).into_owned();
                kept(Outcome::write(Err(why), file));
            }
        })
    }

    fn run_source(self) -> Result<Exit> {
        let (words, defaults) = match &self.source {
            Source::Plan(json) => {
                let (plan, command) = AuditPlan::from_json(json)?;
                let resolved = Resolved(Invocation {
                    flags: self.flags.clone(),
                    arguments: self.arguments.clone(),
                    command,
                });
                return self.run_audit(plan, resolved);
            }
            Source::Command(words, defaults) => (words, defaults),
        };

        let (cli, mut resolved) = parse_pinned(&renamed::arguments(words), defaults.as_ref())?;
        resolved.arguments.clone_from(&self.arguments);
        match cli.command {
            CliCommand::Audit(args) => self.run_audit(args.plan, resolved),
            CliCommand::Simulate(mut args) => {
                args.plan.set.extend_from_slice(&self.parameters);
                self.apply((&mut args.seeds, &mut args.verdict), &mut resolved);
                simulate::run(&args, &resolved)
            }
            CliCommand::Explore(mut args) if self.parameters.is_empty() => {
                args.options.report = self.verdict.report;
                args.options
                    .accept_untested
                    .extend(self.verdict.accept_untested);
                explore::run(&args, &resolved)
            }
            CliCommand::Explore(_) => Err(Failure::usage(
                "--set does not apply to a kept exploration; edit its command",
            )
            .into()),
            _ => Err(Failure::usage(NOT_A_TEST).into()),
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
        if let AuditPlan::File(args) = &mut plan {
            args.options.corpus = self.corpus.clone().or(args.options.corpus.take());
            args.options.earlier_date = self.date;
        }
        plan.set(&self.parameters)?;
        self.apply(plan.sweep_mut(), &mut resolved);
        plan.run(&resolved)
    }

    fn apply(
        mut self,
        (seeds, verdict): (&mut SeedOptions, &mut VerdictOptions),
        resolved: &mut Resolved,
    ) {
        for (name, value) in &self.parameters {
            resolved
                .command
                .push("set", Some(format!("{name}={value}")));
        }
        if self.verdict.regressions.file.is_none() {
            self.verdict.regressions.file = verdict.regressions.file.take();
        }
        *seeds = self.seeds;
        *verdict = self.verdict;
    }
}
