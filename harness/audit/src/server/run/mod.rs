//! Runs the audit of a server: chooses its kind of time, and hands its subjects to the driver.

mod first_world;
mod self_test;

use std::path::{Path, PathBuf};
use std::time::Instant;

use tribunal_checkers::Answer;
use tribunal_engine::driver::SubjectFile;
use tribunal_engine::investigate::regression::Regression;
use tribunal_engine::search::guide::Corpus;
use tribunal_engine::search::sweep;
use tribunal_engine::subject::{Subject, erased};
use tribunal_engine::util::date::Date;
use tribunal_report::Fact;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::progress::{note, now};
use tribunal_session::Invocation;
use tribunal_session::files::corpus;
use tribunal_session::files::scratch::scratch_folder;
use tribunal_session::parallel::audit_jobs;
use tribunal_session::sweep::{Regressions, Session};

use self::first_world::Worlds;
use crate::clock::Clock;
use crate::date::DEFAULT_DATE;
use crate::load::Clients;
use crate::platform::sandbox;
use crate::programs::ProgramWatch;
use crate::server::{
    Audit, IMPLICIT_PROPERTIES, InRealTime, Machine, Options, Plan, SUBJECT_EXTENSIONS, inside,
};
use crate::world::{InnerRun, NODES, PROGRAMS, as_search, limit_jobs};

const SEARCH_OFF: &str =
    "off, because --time-limit alone asks for one run; add --runs or --budget to search";

/// An audit that is ready to choose its kind of time.
struct Prepared<'a> {
    audit: Audit,
    invocation: &'a Invocation,
    regressions: Regressions,
    corpus: Corpus,
    began: Instant,
}

impl Prepared<'_> {
    /// Returns the name of the run folder.
    fn name(&self) -> String {
        format!("file-{}", self.audit.settings.name)
    }
}

/// Returns the same plans, for runs that have their folders in this one.
fn in_folder(mut plans: Vec<Plan>, folder: &Path) -> Vec<Plan> {
    for plan in &mut plans {
        folder.clone_into(&mut plan.directory);
    }
    plans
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
        self.sources = run.sources()?;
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
        self.verdict.skip_shrinking_if_expected();
        let audit = self.audit()?;
        audit.check_installed()?;
        if inside().is_none() {
            audit.warnings().iter().for_each(|it| note(it));
        }

        let regressions = self.regressions()?;
        let mut clock = audit.clock()?;
        let corpus = self.corpus.as_deref().map(corpus::read).transpose()?;
        let prepared = Prepared {
            audit,
            invocation,
            regressions,
            corpus: corpus.unwrap_or_default(),
            began: now(),
        };

        if clock == Clock::Virtual {
            match self.start_worlds(&prepared)? {
                Ok(worlds) => return self.run_in_worlds(prepared, worlds),
                Err(why) => clock = Clock::Real(why),
            }
        }
        self.run_in_real_time(prepared, &clock)
    }

    fn run_in_worlds(&self, mut prepared: Prepared<'_>, started: Worlds) -> anyhow::Result<Exit> {
        let Worlds {
            directory,
            input,
            plans,
            mut worlds,
            first,
        } = started;
        let (audit, clock) = (&prepared.audit, &Clock::Virtual);
        if self.self_test {
            // The runs so far have only chosen the kind of time and the date.
            std::fs::remove_dir_all(directory)?;
            return self.run_self_test(audit, plans, Some(&input), clock, prepared.invocation);
        }

        let date = Some(input.date).filter(|it| *it != DEFAULT_DATE);
        let from = date.map(|it| format!(" from {it}")).unwrap_or_default();
        let what = audit.describe(&plans, clock) + &from;
        let mut options = self.sweep(audit, &prepared.corpus, clock)?;
        let (is_search, corpus) = (self.is_search(clock), std::mem::take(&mut prepared.corpus));
        if is_search && !self.seeds.names_seeds() {
            let spent = prepared.began.elapsed();
            options.budget = options.budget.map(|it| it.saturating_sub(spent));
        }

        limit_jobs(&mut worlds, options.jobs);
        if let Some(run) = first {
            if run.is_hopeless() && is_search {
                options.until = Some(Answer::Unknown);
            }
            worlds[0].keep(run);
        }

        let mut session = self.session(prepared, Some(directory), &plans, clock, date)?;
        if is_search {
            as_search(&mut worlds, corpus);
            session.save_corpus(self.corpus.clone());
        } else if self.is_one_run() && self.schedule_from.is_none() {
            session.facts.push(Fact::new("search", SEARCH_OFF));
        }
        session.run(&erased(&worlds), &what, &self.seeds, &options)
    }

    fn run_in_real_time(&self, prepared: Prepared<'_>, clock: &Clock) -> anyhow::Result<Exit> {
        let audit = &prepared.audit;
        self.check_jobs(clock)?;

        // If this process gets its own namespaces, the program starts again there. Nothing may be written before that.
        let machine = audit.prepare_machine(clock)?;
        if let Some(why) = &machine.no_namespaces {
            note(&format!(
                "warning: network namespaces are unavailable ({why}); using loopback, where faults affect only TCP"
            ));
        }
        if machine.confinement.is_some() {
            note(&format!("note: {}", sandbox::ADVICE));
        }

        let plans = audit.plans(clock, &machine, Path::new(""))?;
        if self.self_test {
            return self.run_self_test(audit, plans, None, clock, prepared.invocation);
        }

        let what = audit.describe(&plans, clock);
        let options = self.sweep(audit, &prepared.corpus, clock)?;
        let programs = ProgramWatch::of_processes(&audit.settings.commands());
        let session = self.session(prepared, None, &plans, clock, None)?;

        let plans = in_folder(plans, &session.directory().join(NODES)).into_iter();
        let mut plans = Vec::from_iter(plans.map(|it| InRealTime::new(it, programs.clone())));
        let started = plans[0].start_first(options.seeds.start, &interrupted);
        started.map_err(Failure::unavailable)?;
        session.run(&erased(&plans), &what, &self.seeds, &options)
    }

    /// Begins the session, in the given run folder or in a new one.
    fn session<'a>(
        &'a self,
        prepared: Prepared<'a>,
        directory: Option<PathBuf>,
        plans: &[Plan],
        clock: &Clock,
        date: Option<Date>,
    ) -> anyhow::Result<Session<'a>> {
        let (name, invocation) = (prepared.name(), prepared.invocation);
        let mut regressions = prepared.regressions;
        let mut file = self.subject_file(&plans[0], clock, invocation);
        // A failure that was found with `--date` needs that date, whether or not this audit has the flag.
        let given = invocation.command.value("date").map(str::to_owned);
        let used = given.or(date.map(String::from));
        file.required_flags.push(("date", used));
        regressions.kept.subject_file = Some(file);
        for plan in plans {
            plan.name_model_in(&mut regressions.kept.entries);
        }

        let mut session =
            Session::begin_in(directory, &self.verdict, name, regressions, invocation)?;
        session.began = prepared.began;
        session.date = date;
        session.operations = self.load.ops.filter(|_| self.time_limit.is_none());
        session.programs = Some(PROGRAMS);
        Ok(session)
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
        layout.faults = super::server_faults();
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
            required_flags: flags.into_iter().map(with_value).collect(),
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

    fn sweep(
        &self,
        audit: &Audit,
        corpus: &Corpus,
        clock: &Clock,
    ) -> Result<sweep::Options, Failure> {
        let run_limit = clock.wall_timeout(audit.run_limit());
        let is_open_search = self.is_search(clock) && !self.seeds.names_seeds();
        let (seeds, verdict) = (&self.seeds, &self.verdict);

        let mut options = if is_open_search && seeds.has_no_limit() {
            sweep::Options {
                until: Some(Answer::Invalid),
                ..seeds.usual_sweep(u64::MAX, run_limit, verdict)
            }
        } else {
            seeds.sweep(audit.default_seeds(), run_limit, verdict)?
        };
        if self.test.is_some() || audit.tries_all_workloads() && self.seeds.is_usual() {
            options.until = Some(Answer::Invalid);
        }
        if is_open_search {
            options.seeds = options.seeds.start.max(corpus.next_seed)..u64::MAX;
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
