//! Turns the options of an audit into plans, chooses their kind of time, and hands them to the driver.

mod options;
mod start;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tribunal_audit::clock::Clock;
use tribunal_audit::load::{Clients, checked_level};
use tribunal_audit::nodes::Nodes;
use tribunal_audit::platform::sandbox;
use tribunal_audit::world::{InnerRun, NODES, PROGRAMS, as_search, limit_jobs};
use tribunal_engine::investigate::regression::Regression;
use tribunal_engine::plan::workload;
use tribunal_engine::search::sweep;
use tribunal_engine::subject::erased;
use tribunal_engine::util::quantity::counted;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::progress::{note, now};
use tribunal_session::parallel::audit_jobs;
use tribunal_session::sweep::{Regressions, Session};
use tribunal_session::{Invocation, interrupt};

use crate::codec::WorkloadCodec;
use crate::{Config, Edition, Latency, Members, PROTOCOL, Plan, WorldSetup};

pub use self::options::Options;

/// In real time, how long clients continue in all runs together, unless the user says otherwise. A single run gets half
/// of it.
const REAL_TIME: Duration = Duration::from_secs(50);

/// In simulated time, how long clients continue in a run, unless the user says otherwise.
const USUAL_TIME: Duration = Duration::from_secs(10);

/// The default numbers of operations per second.
const STEPPED_RATE: f64 = 50.0;
const TIMED_RATE: f64 = 20.0;

/// The default of `--max-events` is for this many operations, which no run of the default size exceeds.
const USUAL_OPERATIONS_MAX: f64 = 500.0;

impl Options {
    /// Makes one run inside its world, or judges it afterwards.
    pub fn run_inner(mut self, run: &InnerRun) -> anyhow::Result<()> {
        self.set(&run.parameters)?;
        self.load.clients = run.clients.map(Clients::Total).or(self.load.clients);

        let plans = self.plans(&Clock::Virtual, run.folder())?;
        run.carry_out(&plans, &self.verdict.accept_untested)
    }

    /// Refuses parameters, which only servers have.
    pub fn set(&self, parameters: &[(String, String)]) -> Result<(), Failure> {
        if parameters.is_empty() {
            return Ok(());
        }
        let why =
            "--set changes the parameters of a subject file, and a Maelstrom program has none";
        Err(Failure::usage(why))
    }

    /// Lets the default of `--max-events` grow with the size of a run.
    pub fn grow_max_events(&mut self) {
        let seconds = self.time_limit.unwrap_or(USUAL_TIME).as_secs_f64();
        let in_time = self.rate(&Clock::Stepped) * seconds;
        let operations = self.load.ops.map_or(in_time, |it| it as f64);

        let growth = (operations / USUAL_OPERATIONS_MAX).ceil().max(1.0);
        self.max_events = self.max_events.saturating_mul(growth as u64);
    }

    /// Runs the audit, and reports it.
    pub fn run(mut self, invocation: &Invocation) -> anyhow::Result<Exit> {
        self.verdict.skip_shrinking_if_expected();
        self.load.accepts_stale_reads = Regressions::accept_any(
            &self.verdict,
            Path::new(""),
            Regression::accepts_stale_reads,
        );
        let clock = match (
            self.real_time,
            self.virtual_time,
            sandbox::entered_because(),
        ) {
            (true, ..) => Clock::real_as_asked(),
            (_, true, _) => Clock::Virtual,
            (.., Some(why)) => Clock::Real(why),
            _ => Clock::Stepped,
        };
        // Errors in the flags are reported before anything runs.
        self.seeds.range(self.default_seeds(&clock))?;
        self.plans(&clock, Path::new(""))?;
        let mut regressions =
            Regressions::read(&self.verdict, Path::new(""), &self.program_name())?;
        regressions.node_names = self.members().names();

        interrupt::listen()?;
        let (began, name) = (now(), format!("maelstrom-{}", self.workload.join("-")));
        let runs = self.start(clock, &name, invocation)?;
        self.advise_on_logs(&runs.directory);

        let directory = Some(runs.directory);
        let mut session =
            Session::begin_in(directory, &self.verdict, name, regressions, invocation)?;
        session.began = began;
        session.programs = Some(PROGRAMS);
        session.operations = self.load.ops.filter(|_| self.time_limit.is_none());

        let what = self.described(&runs.plans[0], &runs.clock);
        let options = self.sweep(&runs.clock)?;
        let Some(mut worlds) = runs.worlds else {
            return session.run(&erased(&runs.plans), &what, &self.seeds, &options);
        };

        limit_jobs(&mut worlds, options.jobs);
        if options.seeds.end == u64::MAX {
            as_search(&mut worlds, Default::default());
        }
        session.run(&erased(&worlds), &what, &self.seeds, &options)
    }

    fn advise(&self, text: &str) {
        if !self.verdict.quiet {
            note(text);
        }
    }

    fn advise_on_logs(&self, directory: &Path) {
        if self.log_stderr {
            self.advise(&format!(
                "note: the nodes' standard error is saved in {}",
                directory.join(NODES).display()
            ));
        }
        if self.log_net_send || self.log_net_recv {
            self.advise(
                "note: messages are saved only for a single stepped run; use `--seed 0`, and see trace.jsonl",
            );
        }
    }

    /// Returns the name under which the program's failures are kept: that of the last file in its command.
    fn program_name(&self) -> String {
        let command = self.command();
        let program = command
            .iter()
            .rfind(|it| Path::new(it).is_file())
            .or(command.first());
        program
            .and_then(|it| it.rsplit('/').next())
            .unwrap_or_default()
            .to_owned()
    }

    /// Returns the node's program and its arguments.
    pub fn command(&self) -> Vec<String> {
        // The name is that of a file, and not of a program in the search path.
        let file = |bin: &String| {
            if bin.contains('/') {
                bin.clone()
            } else {
                format!("./{bin}")
            }
        };
        let bin = self.bin.iter().map(file);
        bin.chain(self.command.iter().cloned()).collect()
    }

    /// Returns the nodes. If there are both a count and names, the names win, as in Maelstrom.
    fn members(&self) -> Members {
        let chosen = self
            .nodes
            .iter()
            .max_by_key(|nodes| matches!(nodes, Nodes::Named { .. }));
        match *chosen.expect("the flag has a default") {
            Nodes::Count(count) => Members {
                count,
                from_zero: true,
            },
            Nodes::Named { count, from_zero } => Members { count, from_zero },
        }
    }

    /// Returns a plan for each workload. `directory` will contain the nodes' folders.
    fn plans(&self, clock: &Clock, directory: &Path) -> Result<Vec<Plan>, Failure> {
        let has_steps = *clock == Clock::Stepped;
        let members = self.members();

        let latency = Latency {
            mean_us: microseconds(self.latency),
            distribution: self.latency_dist,
        };

        let codecs = self
            .workload
            .iter()
            .filter_map(|name| WorkloadCodec::find(name.trim()).ok());
        let all = Vec::from_iter(codecs.map(WorkloadCodec::workload));
        let rate_per_s = self.rate(clock);
        let (rate, time_limit) = (rate_per_s as u32, self.time_limit(clock)?);
        let load = self.load.options(clock, members.count, rate, time_limit);

        let plan = |name: &String| {
            let codec = WorkloadCodec::find(name.trim()).map_err(Failure::usage)?;
            let mut options = load;
            let defaults = workload::Options::default();
            if has_steps && self.time_limit.is_none() && self.load.ops.is_none() {
                options.operations = defaults.operations;
            }
            if has_steps && codec.name == "lin-kv" && !is_large(options) {
                // Operations of unknown outcome make the search for an order exponential, and serve no other purpose.
                options.processes = defaults.processes;
            }

            let mut omissions = Vec::from_iter(clock.fallback());
            let level = checked_level(
                self.load.level.as_ref(),
                codec.workload(),
                &all,
                &mut omissions,
            )?;
            let config = Config {
                command: self.command(),
                workload: codec.name.to_owned(),
                nodes: members.count,
                concurrency: options.concurrency,
                topology: self.topology,
                from_zero: members.from_zero,
                edition: Edition::LATEST,
                explored: false,
                exam: None,
                isolation: level.map(|it| it.to_string()),
            };

            let mut world = WorldSetup::new(config, codec, directory.to_owned());
            world.time = clock.time();
            world.patience = self.node_timeout;

            let plan = Plan {
                world,
                options,
                rate_per_s,
                nemesis: self.faults.clone(),
                fault_every_us: self.fault_interval.map(microseconds),
                latency,
                omissions,
                accepts_stale_reads: self.load.accepts_stale_reads,
                availability: self.load.availability,
                events_max: self.max_events,
                kept: Arc::default(),
                programs: None,
            };
            plan.nemesis(0).map_err(Failure::usage)?;
            Ok(plan)
        };
        self.workload.iter().map(plan).collect()
    }

    /// Returns how long new operations begin.
    fn time_limit(&self, clock: &Clock) -> Result<Duration, Failure> {
        if let Some(time_limit) = self.time_limit {
            return Ok(time_limit);
        }
        let needed = self
            .load
            .time_needed(*clock == Clock::Stepped, self.rate(clock));
        if !clock.is_real() {
            return Ok(USUAL_TIME.max(needed));
        }

        let seeds = self.seeds.range(self.default_seeds(clock))?;
        let runs = u32::try_from(seeds.end - seeds.start).unwrap_or(u32::MAX);
        let share = (REAL_TIME / runs.max(1)).clamp(REAL_TIME / 8, REAL_TIME / 2);
        Ok(share.max(needed))
    }

    /// Returns the number of operations per second.
    fn rate(&self, clock: &Clock) -> f64 {
        self.rate.unwrap_or(match clock {
            Clock::Stepped => STEPPED_RATE,
            _ => TIMED_RATE,
        })
    }

    /// Returns the number of seeds to run if the user names none.
    fn default_seeds(&self, clock: &Clock) -> u64 {
        let default = if clock.is_real() { 1 } else { 20 };
        self.test_count.unwrap_or(default)
    }

    /// Returns the time after which a run is stopped.
    fn limit(&self, clock: &Clock) -> Result<Duration, Failure> {
        Ok(self.run_timeout + self.time_limit(clock)?)
    }

    /// Returns the options of the sweep. Unless the user limits it, it does the usual amount of work.
    fn sweep(&self, clock: &Clock) -> Result<sweep::Options, Failure> {
        let is_real = clock.is_real();
        let is_usual = self.seeds.is_usual() && self.test_count.is_none() && !is_real;
        let limit = clock.wall_timeout(self.limit(clock)?);
        let (default_count, verdict) = (self.default_seeds(clock), &self.verdict);
        let options = if is_usual {
            self.seeds.usual_sweep(default_count, limit, verdict)
        } else {
            self.seeds.sweep(default_count, limit, verdict)?
        };

        Ok(sweep::Options {
            jobs: audit_jobs(self.jobs.or(is_real.then_some(1))),
            twice_every: self.check_determinism,
            until_violated: Some(PROTOCOL),
            ..options
        })
    }

    fn described(&self, plan: &Plan, clock: &Clock) -> String {
        let Config { command, nodes, .. } = &plan.world.config;
        format!(
            "{}, {}, workload {}, faults {}, latency {} ms {}, {clock}",
            command.join(" "),
            counted(*nodes as u64, "node"),
            self.workload.join(","),
            self.faults,
            self.latency.as_millis(),
            self.latency_dist,
        )
    }
}

/// Returns whether a run is [large](workload::Options::is_large), as far as its time limit allows.
fn is_large(mut options: workload::Options) -> bool {
    let in_time = u64::from(options.rate_per_s).saturating_mul(options.time_limit_us) / 1_000_000;
    options.operations = options.operations.min(in_time as usize);
    options.is_large()
}

fn microseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}
