//! `tribunal audit maelstrom`: audits programs that speak Maelstrom's protocol.

pub(super) mod stored;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use clap::builder::BoolishValueParser;
use serde_json::Value as Json;
use tribunal_audit::clock::Clock;
use tribunal_audit::load::{Load, checked_level};
use tribunal_audit::world::{
    InVirtualTime, InnerRun, Unfit, as_search, in_virtual_time, limit_jobs,
};
use tribunal_engine::plan::workload;
use tribunal_engine::search::sweep;
use tribunal_engine::subject::erased;
use tribunal_engine::util::parse::seconds;
use tribunal_engine::util::quantity::counted;
use tribunal_maelstrom::codec::WorkloadCodec;
use tribunal_maelstrom::{
    Config, Distribution, EXAM_TIME, Edition, Faults, Latency, Members, PROTOCOL, Plan, Topology,
    WorldSetup,
};
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::progress::note;
use tribunal_session::options::values::{job_count, rate};
use tribunal_session::options::{LIMITS, SeedOptions, VerdictOptions, WORKLOAD};
use tribunal_session::parallel::audit_jobs;
use tribunal_session::sweep::{Regressions, Session};

use super::{MAELSTROM_FLAGS, NODES, Nodes, microseconds, milliseconds, nodes};
use crate::cli::Resolved;
use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        ("tribunal audit maelstrom -w echo -- ./echo.py", ""),
        (
            "tribunal audit maelstrom -w broadcast --faults partition -- ./broadcast.py",
            "",
        ),
        (
            "tribunal audit maelstrom -w kv --nodes 3 --seeds 0..1000 -- ./raft",
            "",
        ),
        (
            "tribunal audit maelstrom -w set --seed 7 -- ./set.py",
            "one run",
        ),
        (
            "tribunal audit maelstrom -w unique-ids --faults swarm -- ./ids.py",
            "with crashes",
        ),
    ],
    common: MAELSTROM_FLAGS,
    notes: "A program without timers is stepped: it gets one message at a time, and failures are shrunk message by \
            message. A program with timers runs in virtual time if possible, and otherwise in real time. The first run \
            decides.\n\nMaelstrom's own flags, such as --node-count, --concurrency and --nemesis, work too. See \
            docs/guides/maelstrom.md for a tutorial.",
};

const NODES_MAX: usize = 64;

/// Lets a flag also have the name that Maelstrom gives it.
fn with_name_in_maelstrom(flag: clap::Arg) -> clap::Arg {
    let name = match flag.get_long() {
        Some("clients") => "concurrency",
        Some("fault-interval") => "nemesis-interval",
        Some("faults") => "nemesis",
        Some("keys") => "key-count",
        Some("level") => "consistency-models",
        Some("nodes") => "node-count",
        _ => return flag,
    };
    flag.alias(name)
}

/// Test a program that speaks Maelstrom's protocol on stdin and stdout
#[derive(Clone, Debug, clap::Args)]
#[command(with_help = HELP, next_help_heading = WORKLOAD, mut_args = with_name_in_maelstrom)]
pub(crate) struct Args {
    /// The node's program and its arguments
    #[arg(last = true, required_unless_present = "bin", value_name = "COMMAND")]
    #[arg(help_heading = None::<&str>)]
    command: Vec<String>,

    /// Path of the node's program; its arguments go after `--`
    #[arg(long, value_name = "FILE", env = "TRIBUNAL_BIN")]
    bin: Option<String>,

    /// Workloads, separated by commas; see `tribunal list maelstrom-workloads`
    #[arg(short, long, required = true, value_name = "NAMES")]
    #[arg(env = "TRIBUNAL_MAELSTROM_WORKLOAD", value_delimiter = ',')]
    pub(crate) workload: Vec<String>,

    /// Number of nodes (named n0, n1, …), or their names, such as n1,n2,n3
    #[arg(long, value_name = "N|NAMES", default_value = "5")]
    #[arg(env = "TRIBUNAL_NODES", value_parser = |text: &str| nodes(text, NODES_MAX))]
    nodes: Vec<Nodes>,

    /// Faults, separated by commas, or network, all, swarm or none; see `tribunal list faults`
    ///
    /// `network` means partitions, and lost, delayed and reordered messages.
    #[arg(long, value_name = "NAMES", default_value = "network")]
    #[arg(env = "TRIBUNAL_FAULTS")]
    faults: Faults,

    /// Mean duration of a fault, and mean time between two faults
    #[arg(long, value_name = "TIME")]
    #[arg(env = "TRIBUNAL_FAULT_INTERVAL", value_parser = seconds)]
    fault_interval: Option<Duration>,

    #[command(flatten)]
    pub(crate) load: Load,

    /// Operations per second, across all clients [default: 20; 50 in stepped runs]
    #[arg(long, value_name = "N", env = "TRIBUNAL_RATE", value_parser = rate)]
    rate: Option<f64>,

    /// Length of one run [default: 10s; in real time 25s, or less with several seeds]
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_TIME_LIMIT", value_parser = seconds)]
    time_limit: Option<Duration>,

    /// Mean latency between nodes; a bare number is milliseconds
    #[arg(long, value_name = "TIME", default_value = "10", env = "TRIBUNAL_LATENCY", value_parser = milliseconds)]
    latency: Duration,

    /// Distribution of latencies
    #[arg(long, value_name = "NAME", default_value = "exponential")]
    #[arg(env = "TRIBUNAL_LATENCY_DIST")]
    latency_dist: Distribution,

    /// Topology that the broadcast workload suggests to the nodes
    #[arg(long, value_name = "NAME", default_value = "grid")]
    #[arg(env = "TRIBUNAL_TOPOLOGY")]
    topology: Topology,

    /// Run in real time; such runs cannot be replayed
    #[arg(long, env = "TRIBUNAL_REAL_TIME")]
    #[arg(value_parser = BoolishValueParser::new())]
    pub(crate) real_time: bool,

    /// Run in virtual time, even if the program has no timers, and never fall back to real time
    #[arg(long, conflicts_with = "real_time")]
    #[arg(env = "TRIBUNAL_VIRTUAL_TIME", value_parser = BoolishValueParser::new())]
    pub(crate) virtual_time: bool,

    /// Accepted for compatibility with Maelstrom; each node's standard error is always saved
    #[arg(long, hide = true)]
    log_stderr: bool,

    /// Accepted for compatibility with Maelstrom; with `--seed`, all messages are saved in trace.jsonl
    #[arg(long, hide = true)]
    log_net_send: bool,

    /// Same as --log-net-send
    #[arg(long, hide = true)]
    log_net_recv: bool,

    #[command(flatten, next_help_heading = LIMITS)]
    pub(crate) seeds: SeedOptions,

    /// Number of runs; same as `--seeds 0..N`
    #[arg(long, value_name = "N", conflicts_with_all = ["seed", "seeds"], value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) test_count: Option<u64>,

    /// Stop a run that exceeds its time limit by this much. Its verdict is unknown
    #[arg(long, value_name = "TIME", default_value = "120s")]
    #[arg(env = "TRIBUNAL_RUN_TIMEOUT", value_parser = seconds)]
    run_timeout: Duration,

    /// Stop a run after this many steps. Its verdict is unknown
    #[arg(long, value_name = "N", default_value = "300000")]
    #[arg(env = "TRIBUNAL_MAX_EVENTS")]
    max_events: u64,

    /// How long a node may leave its input unread, or stay busy with one message
    #[arg(long, value_name = "TIME", default_value = "800ms")]
    #[arg(env = "TRIBUNAL_NODE_TIMEOUT", value_parser = seconds)]
    node_timeout: Duration,

    /// Number of parallel runs [default: one per core; 1 in real time]
    #[arg(short, long, value_name = "N", env = "TRIBUNAL_JOBS", value_parser = job_count())]
    pub(crate) jobs: Option<u16>,

    /// Run every Nth seed twice and compare the runs (0: never)
    #[arg(long, value_name = "N", default_value = "0")]
    #[arg(env = "TRIBUNAL_CHECK_DETERMINISM")]
    pub(crate) check_determinism: u64,

    #[command(flatten)]
    pub(crate) answer: VerdictOptions,
}

/// Unless the user says how many runs to make, as many are made as fit into this time.
const DEFAULT_BUDGET: Duration = Duration::from_secs(30);

/// In real time, how long clients continue in all runs together, unless the user says otherwise. A single run gets half
/// of it.
const REAL_TIME: Duration = Duration::from_secs(50);

/// The plans of runs that each have their own world.
type Worlds = Vec<InVirtualTime<Plan>>;

impl Args {
    pub(super) fn run_inner(self, run: &InnerRun) -> anyhow::Result<()> {
        let plans = self.plans(&Clock::Virtual, run.folder())?;
        run.carry_out(&plans, &self.answer.accept_untested)
    }

    /// Runs the audit. Its worlds get the `serialized` plan.
    pub(super) fn run(&self, serialized: &Json, resolved: &Resolved) -> anyhow::Result<Exit> {
        let mut clock = match (self.real_time, self.virtual_time) {
            (true, _) => Clock::real_as_asked(),
            (_, true) => Clock::Virtual,
            _ => Clock::Stepped,
        };
        // Errors in the flags are reported before anything runs.
        self.seeds.range(self.default_seeds(&clock))?;
        self.plans(&clock, Path::new(""))?;
        let name = format!("maelstrom-{}", self.workload.join("-"));
        let mut regressions = Regressions::read(&self.answer, Path::new(""), &self.program_name())?;
        regressions.node_names = self.members().names();
        let mut session = Session::begin_in(None, &self.answer, name, regressions, resolved)?;
        session.programs = Some(tribunal_audit::world::PROGRAMS);
        let directory = session.directory().join(NODES);
        let mut plans = self.plans(&clock, &directory)?;
        let advise = |text: &str| {
            if !self.answer.quiet {
                note(text);
            }
        };
        if self.log_stderr {
            advise(&format!(
                "note: the nodes' standard error is saved in {}",
                directory.display()
            ));
        }

        if self.log_net_send || self.log_net_recv {
            advise(
                "note: messages are saved only for a single stepped run; use `--seed 0`, and see trace.jsonl",
            );
        }

        let mut worlds = None;
        if clock == Clock::Stepped
            && let Some(timer) = self.try_out(&plans)?
        {
            (clock, worlds) = self.without_steps(serialized, &mut session, &directory)?;
            plans = self.plans(&clock, &directory)?;
            advise(&match &clock {
                Clock::Real(why) => format!(
                    "note: {timer}, and cannot run in virtual time ({why}); using real time"
                ),
                _ => format!("note: {timer}, so it runs in virtual time instead of being stepped"),
            });
        } else if clock != Clock::Stepped {
            plans[0].try_to_start().map_err(Failure::unavailable)?;
        }

        let (what, options) = (self.described(&plans[0], &clock), self.sweep(&clock)?);
        if clock == Clock::Virtual {
            let mut worlds = worlds.map_or_else(|| self.worlds(serialized, &directory), Ok)?;
            limit_jobs(&mut worlds, options.jobs);
            if options.seeds.end == u64::MAX {
                as_search(&mut worlds, Default::default());
            }
            return session.run(&erased(&worlds), &what, &self.seeds, &options);
        }
        session.run(&erased(&plans), &what, &self.seeds, &options)
    }

    /// Chooses virtual or real time for a program with timers. In virtual time, also returns the worlds for its
    /// runs. It is real time if the first run meets a limit of the simulation.
    fn without_steps(
        &self,
        serialized: &Json,
        session: &mut Session<'_>,
        directory: &Path,
    ) -> Result<(Clock, Option<Worlds>), Failure> {
        let clock = Clock::virtual_if_possible();
        if clock.is_real() {
            return Ok((clock, None));
        }
        let worlds = self.worlds(serialized, directory)?;
        let seed = self.seeds.range(self.default_seeds(&clock))?.start;
        Ok(match worlds[0].try_out(seed, true, &interrupted) {
            Ok(run) => {
                session.add_time(run.took);
                worlds[0].keep(run);
                (clock, Some(worlds))
            }
            Err(Unfit::Limit(why)) => (Clock::Real(why.lines().take(1).collect()), None),
            Err(Unfit::Mistake(why)) => return Err(Failure::unavailable(why)),
        })
    }

    fn worlds(&self, serialized: &Json, directory: &Path) -> Result<Worlds, Failure> {
        let clock = Clock::Virtual;
        let plans = self.plans(&clock, directory)?;
        Ok(in_virtual_time(
            serialized,
            plans,
            directory,
            self.limit(&clock)? + EXAM_TIME,
        ))
    }

    /// Makes a stepped run of each plan. Returns the evidence if the program uses timers.
    fn try_out(&self, plans: &[Plan]) -> Result<Option<String>, Failure> {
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

    pub(crate) fn command(&self) -> Vec<String> {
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
            .max_by_key(|nodes| matches!(nodes, Nodes::Named(_)));
        match *chosen.expect("the flag has a default") {
            Nodes::Count(count) => Members {
                count,
                from_zero: true,
            },
            Nodes::Named(members) => members,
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
        let rate_per_s = self.rate.unwrap_or(if has_steps { 50.0 } else { 20.0 });
        let (rate, time_limit) = (rate_per_s as u32, self.time_limit(clock)?);
        let load = self.load.options(clock, members.count, rate, time_limit);
        let plan = |name: &String| {
            let codec = WorkloadCodec::find(name.trim()).map_err(Failure::usage)?;
            let mut options = load;
            let defaults = workload::Options::default();
            if has_steps && self.time_limit.is_none() && self.load.ops.is_none() {
                options.operations = defaults.operations;
            }
            if has_steps && codec.name == "lin-kv" {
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
        if !clock.is_real() {
            return Ok(Duration::from_secs(10));
        }
        let seeds = self.seeds.range(self.default_seeds(clock))?;
        let runs = u32::try_from(seeds.end - seeds.start).unwrap_or(u32::MAX);
        Ok((REAL_TIME / runs.max(1)).clamp(REAL_TIME / 8, REAL_TIME / 2))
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

    /// Returns the options of the sweep. Unless the user limits it, it makes as many runs as there is time for.
    fn sweep(&self, clock: &Clock) -> Result<sweep::Options, Failure> {
        let is_real = clock.is_real();
        let is_usual = self.seeds.is_usual() && self.test_count.is_none() && !is_real;
        let limit = clock.wall_timeout(self.limit(clock)?);
        let (default_count, answer) = (self.default_seeds(clock), &self.answer);
        Ok(sweep::Options {
            jobs: audit_jobs(self.jobs.or(is_real.then_some(1))),
            budget: self.seeds.budget.or(is_usual.then_some(DEFAULT_BUDGET)),
            twice_every: self.check_determinism,
            until_violated: Some(PROTOCOL),
            ..self.seeds.sweep(default_count, limit, answer)?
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
