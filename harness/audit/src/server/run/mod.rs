//! Runs the audit of a server: chooses its kind of time, and hands its subjects to the driver.

mod self_test;

use std::cell::{Cell, RefCell};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value as Json;
use tribunal_checkers::Answer;
use tribunal_engine::driver::SubjectFile;
use tribunal_engine::investigate::regression::Regression;
use tribunal_engine::search::guide::Corpus;
use tribunal_engine::search::sweep;
use tribunal_engine::subject::{Subject, erased};
use tribunal_engine::util::secrets;
use tribunal_report::Fact;
use tribunal_report::directory::run_directory;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::folder::RunFolder;
use tribunal_report::progress::{Progress, note, now};
use tribunal_session::files::scratch::scratch_folder;
use tribunal_session::files::{WORLD_FILE, corpus, read_json, subfolders};
use tribunal_session::parallel::audit_jobs;
use tribunal_session::sweep::{Regressions, Session};
use tribunal_session::{Invocation, interrupt};

use crate::clock::Clock;
use crate::load::Clients;
use crate::server::{
    Audit, IMPLICIT_PROPERTIES, InRealTime, Machine, Options, Plan, SUBJECT_EXTENSIONS, inside,
};
use crate::stored::Stored;
use crate::world::{
    FirstRun, InVirtualTime, InnerRun, NODES, PROGRAMS, Unfit, as_search, in_virtual_time,
    limit_jobs,
};

/// The folder beside the runs with the logs of the last first run that failed in virtual time.
const FAILED_WORLD: &str = "virtual-time-logs";

const SEARCH_OFF: &str =
    "off, because --time-limit alone asks for one run; add --runs or --budget to search";

/// The length of a search if the user sets no limit.
const DEFAULT_BUDGET: Duration = Duration::from_secs(60);

/// If the first run in virtual time takes this long, a note suggests real time.
const SLOW_WORLD: Duration = Duration::from_secs(30);

/// The first run in virtual time, which counts, and the run's directory that was created for it.
struct FirstWorld {
    directory: PathBuf,
    run: FirstRun,
}

/// Moves the logs of a first run out of its `directory`, because the audit starts again in real time. It goes on even if
/// that fails.
fn keep_logs(directory: &Path) {
    let mut logs = directory.with_file_name(FAILED_WORLD);
    let is_world = |folder: &PathBuf| read_json(&folder.join(WORLD_FILE))["program"].is_string();
    if !logs.is_symlink() && subfolders(&logs).iter().any(is_world) {
        let _ = std::fs::remove_dir_all(&logs);
    }

    if logs.symlink_metadata().is_err() && std::fs::rename(directory.join(NODES), &logs).is_ok() {
        let _ = std::fs::remove_dir_all(directory);
    } else {
        logs = directory.join(NODES);
    }
    note(&format!(
        "note: switching to real time; the logs from virtual time are in {}",
        logs.display()
    ));
}

fn prepare_machine(audit: &Audit, clock: &Clock) -> Result<Machine, Failure> {
    let machine = audit.prepare_machine(clock)?;
    if let Some(why) = &machine.no_namespaces {
        note(&format!(
            "warning: network namespaces are unavailable ({why}); using loopback, where faults affect only TCP"
        ));
    }
    Ok(machine)
}

impl Options {
    fn audit(&self) -> Result<Audit, Failure> {
        let mut options = self.clone();
        // A campaign adds a corpus by itself, so nobody misses it in real time.
        options
            .corpus
            .take_if(|_| self.verdict.report.outcome.is_some());
        Audit::new(options)
    }

    /// Makes one run inside its world, or judges it afterwards.
    pub fn run_inner(mut self, run: &InnerRun) -> anyhow::Result<()> {
        self.set.extend_from_slice(&run.parameters);
        self.load.clients = run.clients.map(Clients::Total).or(self.load.clients);

        // A built-in server is unpacked there. Each world has its own temporary folder, but judges share theirs.
        let scratch = run
            .finished_dir
            .is_some()
            .then(scratch_folder)
            .transpose()?;
        self.verdict.report.out = scratch
            .as_ref()
            .map_or_else(std::env::temp_dir, |it| it.path().to_owned());

        let plans = self
            .audit()?
            .plans(&Clock::Virtual, &Machine::default(), run.folder())?;
        run.carry_out(&plans, &self.verdict.accept_untested)
    }

    /// Runs the audit, and reports it.
    pub fn run(mut self, invocation: &Invocation) -> anyhow::Result<Exit> {
        self.note_accepted_failures();
        let serialized = &self.to_json(&invocation.command)?;

        let audit = self.audit()?;
        audit.check_installed()?;
        if inside().is_none() {
            audit.warnings().iter().for_each(|it| note(it));
        }

        let name = format!("file-{}", audit.settings.name);
        let mut regressions = self.regressions()?;
        let mut clock = audit.clock()?;
        let corpus = self.corpus.as_deref().map(corpus::read).transpose()?;
        let corpus = corpus.unwrap_or_default();

        let began = now();
        let mut first = None;
        if clock == Clock::Virtual && !self.virtual_time {
            match self.first_world(serialized, &audit, &corpus, &name, invocation)? {
                Ok(run) => first = Some(run),
                Err(why) => clock = Clock::Real(why),
            }
        }

        self.check_jobs(&clock)?;

        // If this process gets its own namespaces, the program starts again there. Nothing may be written before that.
        let machine = prepare_machine(&audit, &clock)?;
        let plans = audit.plans(&clock, &machine, Path::new(""))?;
        regressions.kept.subject_file = Some(self.subject_file(&plans[0], &clock, invocation));
        for plan in &plans {
            plan.name_model_in(&mut regressions.kept.entries);
        }

        let directory = first.as_ref().map(|first| first.directory.clone());
        if self.self_test {
            // The first run has only chosen the kind of time.
            if let Some(directory) = directory {
                std::fs::remove_dir_all(directory)?;
            }
            return self.run_self_test(serialized, &audit, &clock, &machine, invocation);
        }

        let mut session =
            Session::begin_in(directory, &self.verdict, name, regressions, invocation)?;
        session.began = began;
        session.operations = self.load.ops.filter(|_| self.time_limit.is_none());
        session.programs = Some(PROGRAMS);
        session.subject_file = self.text_for_page();

        let folder = session.directory().join(NODES);
        let plans = audit.plans(&clock, &machine, &folder)?;
        let what = audit.describe(&plans, &clock);
        let mut options = self.sweep(&audit, &corpus, &clock)?;
        if clock == Clock::Virtual {
            let mut worlds = in_virtual_time(serialized, plans, &folder, audit.world_limit());
            self.prepare_worlds(
                &mut worlds,
                first.map(|it| it.run),
                corpus,
                &mut session,
                &mut options,
            );
            return session.run(&erased(&worlds), &what, &self.seeds, &options);
        }

        let mut plans = Vec::from_iter(plans.into_iter().map(InRealTime::new));
        let started = plans[0].start_first(options.seeds.start, &interrupted);
        started.map_err(Failure::unavailable)?;
        session.run(&erased(&plans), &what, &self.seeds, &options)
    }

    /// Keeps the `first` run, if one was made already, and makes the worlds a search unless the user has named seeds.
    fn prepare_worlds(
        &self,
        worlds: &mut [InVirtualTime<Plan>],
        first: Option<FirstRun>,
        corpus: Corpus,
        session: &mut Session<'_>,
        options: &mut sweep::Options,
    ) {
        let is_search = self.is_search(&Clock::Virtual);
        limit_jobs(worlds, options.jobs);

        if let Some(run) = first {
            if is_search && !self.seeds.names_seeds() {
                options.budget = options.budget.map(|budget| budget.saturating_sub(run.took));
            }
            if run.is_hopeless() && is_search {
                options.until = Some(Answer::Unknown);
            }
            worlds[0].keep(run);
        }

        if is_search {
            as_search(worlds, corpus);
            session.save_corpus(self.corpus.clone());
        } else if self.is_one_run() && self.schedule_from.is_none() {
            session.facts.push(Fact::new("search", SEARCH_OFF));
        }
    }

    /// Returns the subject file without its secrets. A Compose file is left out, because it is only a part of its subject.
    fn text_for_page(&self) -> Option<String> {
        self.file.extension().filter(|it| *it == "toml")?;
        let text = std::fs::read_to_string(&self.file).ok()?;
        Some(secrets::hide_in_source(&text))
    }

    /// Records whether any failure is accepted. The audit itself reports a file that cannot be read.
    fn note_accepted_failures(&mut self) {
        let folder = self.file.parent().filter(|_| self.file.is_file());
        let accept_any = |is_wanted| {
            Regressions::accept_any(&self.verdict, folder.unwrap_or(Path::new("")), is_wanted)
        };
        self.has_accepted_failures = accept_any(|_| true);
        self.load.accepts_stale_reads = accept_any(Regression::accepts_stale_reads);
    }

    /// Reads the kept failures, which are beside the subject file, or in the working directory for a built-in server.
    fn regressions(&self) -> Result<Regressions, Failure> {
        let subject_file = self
            .file
            .parent()
            .zip(self.file.file_name())
            .filter(|_| self.file.is_file());
        let (folder, name) = subject_file.unwrap_or((Path::new(""), self.file.as_os_str()));
        let mut regressions = Regressions::read(&self.verdict, folder, &name.to_string_lossy())?;
        if subject_file.is_some() && self.verdict.regressions.test_name.is_none() {
            regressions.adopt_orphans(folder, &SUBJECT_EXTENSIONS);
        }
        Ok(regressions)
    }

    /// Returns what kept failures need to know about this audit.
    fn subject_file(&self, plan: &Plan, clock: &Clock, invocation: &Invocation) -> SubjectFile {
        let mut layout = plan.settings.layout();
        let threads = plan.describe().setup.map_or(0, |it| it.threads);
        layout.commands = threads.saturating_sub(plan.options.concurrency);
        if plan.settings.load_without_clients(plan.workload).is_some() {
            layout.served.clear();
        }

        let mut flags = vec!["isolation", "replica"];
        if plan.settings.has_open_isolation(plan.workload.name) {
            flags.push("level");
        }
        let with_value = |flag| (flag, invocation.flags.get(flag).map(|it| it.value.clone()));
        SubjectFile {
            database_flags: flags.into_iter().map(with_value).collect(),
            workloads: plan.settings.workload_names(),
            layout,
            fault_max_us: plan.settings.fault_max_us(),
            implicit_properties: IMPLICIT_PROPERTIES,
            has_nodes_flag: self.nodes.is_some(),
            lacks_virtual_time: clock.fallback().is_some() && !self.pcap,
        }
    }

    fn is_one_run(&self) -> bool {
        self.seeds.is_usual() && self.time_limit.is_some()
    }

    /// Returns whether the guide chooses the runs. Otherwise, they are those of the seeds.
    fn is_search(&self, clock: &Clock) -> bool {
        let is_open =
            !self.seeds.names_seeds() && !self.is_one_run() && self.schedule_from.is_none();
        *clock == Clock::Virtual
            && (is_open
                || self.corpus.is_some()
                    && self.seeds.seed.is_none()
                    && self.seeds.quota().listed.is_empty())
    }

    /// Refuses parallel runs in real time, if they are required.
    fn check_jobs(&self, clock: &Clock) -> Result<(), Failure> {
        match (self.jobs, clock) {
            (Some(jobs @ 2..), Clock::Real(_)) if self.requires_jobs => {
                Err(Failure::usage(format!(
                    "`--jobs {jobs}` needs virtual time, but this audit runs in {clock:#}, where parallel runs would share \
                 this machine's ports and distort each other's timing; remove `--jobs`"
                )))
            }
            _ => Ok(()),
        }
    }

    /// Makes the first run in virtual time. The inner error says why real time must be used instead.
    fn first_world(
        &self,
        serialized: &Json,
        audit: &Audit,
        corpus: &Corpus,
        name: &str,
        invocation: &Invocation,
    ) -> anyhow::Result<Result<FirstWorld, String>> {
        let clock = Clock::Virtual;
        let seed = self.sweep(audit, corpus, &clock)?.seeds.start;
        // Errors in the flags are reported before anything is written.
        let machine = audit.prepare_machine(&clock)?;
        audit.plans(&clock, &machine, Path::new(""))?;

        interrupt::listen()?;
        let directory = run_directory(&self.verdict.out, name)?;
        let folder = directory.join(NODES);
        let plans = audit.plans(&clock, &machine, &folder)?;
        let has_mounts = audit.settings.has_mounts();
        let has_clients = audit
            .settings
            .load_without_clients(plans[0].workload)
            .is_none();
        let worlds = in_virtual_time(serialized, plans, &folder, audit.world_limit());

        let (began, has_warned) = (now(), Cell::new(has_mounts));
        let progress = RefCell::new(Progress::without_end(self.verdict.quiet));
        let stop = || {
            let seconds = began.elapsed().as_secs();
            progress
                .borrow_mut()
                .tick(&format!("first run: {seconds} s"));
            if !has_warned.get() && began.elapsed() >= SLOW_WORLD {
                has_warned.set(true);
                note(&format!(
                    "note: seed {seed} is still running in virtual time ({} s elapsed); `--real-time` may be faster",
                    SLOW_WORLD.as_secs()
                ));
            }
            interrupted()
        };

        // `tribunal serve` lists the audit from now on.
        let listed = RunFolder::at(
            &self.verdict.out,
            directory.clone(),
            &invocation.arguments,
            Default::default(),
        );
        let needs_successes = has_clients && !has_mounts && !audit.settings.has_fixed_ports();
        let tried = worlds[0].try_out(seed, needs_successes, &stop);
        drop(listed);
        progress.borrow().finish();

        Ok(match tried {
            Ok(run) => match run.startup_error() {
                Some(why) => return Err(Failure::unavailable(why).into()),
                None => Ok(FirstWorld { directory, run }),
            },
            Err(Unfit::Limit(why)) if !has_mounts => {
                keep_logs(&directory);
                Err(why.lines().next().unwrap_or_default().to_owned())
            }
            Err(Unfit::Limit(why) | Unfit::Mistake(why)) => {
                return Err(Failure::unavailable(why).into());
            }
        })
    }

    fn sweep(
        &self,
        audit: &Audit,
        corpus: &Corpus,
        clock: &Clock,
    ) -> Result<sweep::Options, Failure> {
        let run_limit = clock.wall_timeout(audit.run_limit());
        let mut options = self
            .seeds
            .sweep(audit.default_seeds(), run_limit, &self.verdict)?;
        if self.test.is_some() || audit.tries_all_workloads() && self.seeds.is_usual() {
            options.until = Some(Answer::Invalid);
        }
        if self.is_search(clock) && !self.seeds.names_seeds() {
            options.seeds = options.seeds.start.max(corpus.next_seed)..u64::MAX;
            if options.budget.is_none() && self.seeds.runs.is_none() {
                (options.budget, options.until) = (Some(DEFAULT_BUDGET), Some(Answer::Invalid));
            }
        }
        Ok(sweep::Options {
            jobs: if clock.is_real() {
                1
            } else {
                audit_jobs(self.jobs)
            },
            ..options
        })
    }
}
