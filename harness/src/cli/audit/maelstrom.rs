//! `tribunal audit maelstrom`: audits programs that speak Maelstrom's protocol.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tribunal_audit::maelstrom::codec::WorkloadCodec;
use tribunal_audit::maelstrom::{
    Config, Distribution, Edition, Faults, Latency, Members, PROTOCOL, Plan, Topology, WorldSetup,
};
use tribunal_audit::world::{InVirtualTime, in_virtual_time, inner_run};
use tribunal_engine::{quantity, sweep, workload};
use tribunal_report::progress::note;

use super::clock::Clock;
use super::{LoadArgs, NODES, after_help, microseconds, milliseconds, seconds};
use crate::cli::{AnswerArgs, Exit, Failure, Resolved, SeedArgs, SweepCommand, interrupted, jobs};

const EXAMPLES: &str = "\
Examples:
  tribunal audit maelstrom --workload echo -- ./echo.py
  tribunal audit maelstrom --workload broadcast --nemesis partition --topology line -- ./broadcast.py
  tribunal audit maelstrom --workload lin-kv --node-count 3 --seeds 0..1000 -- ./my-raft
  tribunal audit maelstrom --workload g-set --seed 7 -- ./set.py          one run
  tribunal audit maelstrom --workload unique-ids --nemesis swarm -- ./ids.py     nodes are killed too
  tribunal audit maelstrom --workload lin-kv --wall-clock --time-limit 30 -- ./uses-timers

docs/audit-maelstrom.md leads through all of it.";

/// Audit a program that speaks Maelstrom's protocol on its standard input and output
#[derive(Debug, clap::Args)]
#[command(after_help = after_help(EXAMPLES), next_help_heading = "What runs")]
pub(super) struct Args {
    /// The program of a node, and its arguments
    #[arg(last = true, required_unless_present = "bin", value_name = "COMMAND")]
    command: Vec<String>,

    /// The program of a node, as a file. Its arguments follow after `--`
    #[arg(long, value_name = "FILE", env = "TRIBUNAL_BIN")]
    bin: Option<String>,

    /// The workload, or several, separated by commas: see `tribunal list maelstrom-workloads`
    #[arg(short, long, required = true, value_name = "NAMES")]
    #[arg(env = "TRIBUNAL_MAELSTROM_WORKLOAD", value_delimiter = ',')]
    workload: Vec<String>,

    /// The number of nodes: n0, n1, …
    #[arg(long, value_name = "N", default_value = "5", env = "TRIBUNAL_NODE_COUNT", value_parser = clap::value_parser!(u8).range(1..=64))]
    node_count: u8,

    /// The names of the nodes instead of their number, separated by commas, for example n1,n2,n3
    #[arg(long, value_name = "NAMES", value_parser = nodes)]
    nodes: Option<Members>,

    #[command(flatten)]
    load: LoadArgs,

    /// The number of operations per second, of all clients together [default: 50; 20 in real time]
    #[arg(long, value_name = "N", env = "TRIBUNAL_RATE", value_parser = rate)]
    rate: Option<f64>,

    /// Begin no new operation after this time, in seconds or with a unit [default: 10; in real time 25, and less for
    /// several seeds]
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_TIME_LIMIT", value_parser = seconds)]
    time_limit: Option<Duration>,

    /// The average latency between nodes, in milliseconds or with a unit
    #[arg(long, value_name = "TIME", default_value = "10", env = "TRIBUNAL_LATENCY", value_parser = milliseconds)]
    latency: Duration,

    /// How latencies are distributed around the average
    #[arg(long, value_name = "NAME", default_value = "exponential")]
    #[arg(env = "TRIBUNAL_LATENCY_DIST")]
    latency_dist: Distribution,

    /// Which neighbours each node is told, for broadcast
    #[arg(long, value_name = "NAME", default_value = "grid")]
    #[arg(env = "TRIBUNAL_TOPOLOGY")]
    topology: Topology,

    /// The faults: network (partitions, and lost, delayed and reordered messages), or families of faults, separated by
    /// commas, or all, swarm, none: see `tribunal list nemeses`
    #[arg(long, value_name = "NAMES", default_value = "network")]
    #[arg(env = "TRIBUNAL_NEMESIS")]
    nemesis: Faults,

    /// The average time between two faults, which is also their average duration, in seconds or with a unit
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_NEMESIS_INTERVAL", value_parser = seconds)]
    nemesis_interval: Option<Duration>,

    /// Run in real time. Such runs cannot be replayed
    #[arg(long, visible_alias = "real-time", env = "TRIBUNAL_REAL_TIME")]
    #[arg(value_parser = clap::builder::BoolishValueParser::new())]
    wall_clock: bool,

    /// Run the whole program in virtual time, with its timers, threads and runtime. This is the default if a first run
    /// shows that the program uses timers. Without timers, the harness only controls the order of messages
    #[arg(
        long = "virtual",
        conflicts_with = "wall_clock",
        env = "TRIBUNAL_VIRTUAL"
    )]
    #[arg(value_parser = clap::builder::BoolishValueParser::new())]
    in_virtual_time: bool,

    /// Give up on a node that does not read its input or does not become idle within this time
    #[arg(long, value_name = "TIME", default_value = "800ms", env = "TRIBUNAL_NODE_PATIENCE", value_parser = quantity::duration)]
    node_patience: Duration,

    /// Stop a run after this many steps, and answer UNKNOWN
    #[arg(long, value_name = "N", default_value = "300000")]
    #[arg(env = "TRIBUNAL_EVENTS_MAX")]
    events_max: u64,

    /// For compatibility with Maelstrom. The standard error of each node is always kept in a file
    #[arg(long, hide = true)]
    log_stderr: bool,

    /// For compatibility with Maelstrom. With `--seed`, all messages of the run are kept in trace.jsonl
    #[arg(long, hide = true)]
    log_net_send: bool,

    /// For compatibility with Maelstrom, as --log-net-send
    #[arg(long, hide = true)]
    log_net_recv: bool,

    #[command(flatten)]
    seeds: SeedArgs,

    /// The number of runs, with the seeds 0, 1, 2, …
    #[arg(long, value_name = "N", conflicts_with_all = ["seed", "seeds"], value_parser = clap::value_parser!(u64).range(1..))]
    #[arg(help_heading = "How much")]
    test_count: Option<u64>,

    /// Stop a run after this time, and answer UNKNOWN
    #[arg(long, value_name = "TIME", default_value = "120s", env = "TRIBUNAL_RUN_LIMIT", value_parser = quantity::duration)]
    #[arg(help_heading = "How much")]
    run_limit: Duration,

    /// The number of parallel runs [default: one per core; 1 in real time]
    #[arg(long, value_name = "N", env = "TRIBUNAL_JOBS", value_parser = clap::value_parser!(u16).range(1..))]
    #[arg(help_heading = "How much")]
    jobs: Option<u16>,

    /// Run every N-th seed twice, and compare the runs; 0 for none
    #[arg(long, value_name = "N", default_value = "0", help_heading = "How much")]
    #[arg(env = "TRIBUNAL_CHECK_DETERMINISM")]
    check_determinism: u64,

    #[command(flatten)]
    answer: AnswerArgs,
}

/// Unless the user says how many runs to make, as many are made as fit into this time.
const USUAL_BUDGET: Duration = Duration::from_secs(30);

/// In real time, how long clients continue in all runs together, unless the user says otherwise. A single run gets half
/// of it.
const REAL_TIME: Duration = Duration::from_secs(50);

/// The plans of runs that each have their own world.
type Worlds = Vec<InVirtualTime<Plan>>;

impl Args {
    pub(super) fn run(&self, resolved: &Resolved) -> anyhow::Result<Exit> {
        if let Some(run) = inner_run() {
            run.carry_out(&self.plans(&Clock::Virtual, run.folder())?)?;
            return Ok(Exit::Valid);
        }

        let mut clock = match (self.wall_clock, self.in_virtual_time) {
            (true, _) => Clock::real_as_asked(),
            (_, true) => Clock::Virtual,
            _ => Clock::Steps,
        };
        // Errors in the flags are reported before anything runs.
        self.seeds.range(self.usual_seeds(&clock))?;
        self.plans(&clock, Path::new(""))?;
        let name = format!("maelstrom-{}", self.workload.join("-"));
        let mut session = SweepCommand::begin(&self.answer, name, resolved)?;
        let directory = session.directory().join(NODES);
        let mut plans = self.plans(&clock, &directory)?;
        let advise = |text: &str| {
            if !self.answer.quiet {
                note(text);
            }
        };
        if matches!(self.nemesis, Faults::Network) {
            advise("no node is killed: for a program that must survive that, add --nemesis swarm");
        }

        if self.log_stderr {
            advise(&format!(
                "standard error of nodes is kept in {}",
                directory.display()
            ));
        }

        if self.log_net_send || self.log_net_recv {
            advise(
                "messages are kept where one run is asked for in virtual time: --seed 0, then see trace.jsonl",
            );
        }

        let mut worlds = None;
        if clock == Clock::Steps
            && let Some(timer) = self.try_out(&plans)?
        {
            (clock, worlds) = self.without_steps(&mut session, &directory)?;
            plans = self.plans(&clock, &directory)?;
            advise(&match &clock {
                Clock::Real(why) => format!("{timer}, and virtual time is not for it: {why}"),
                _ => format!("{timer}: its runs replay as a whole, and not step by step"),
            });
        } else if clock != Clock::Steps {
            plans[0].try_to_start().map_err(Failure::unavailable)?;
        }

        let (what, options) = (self.described(&plans[0], &clock), self.sweep(&clock)?);
        if clock == Clock::Virtual {
            let worlds = worlds.map_or_else(|| self.worlds(&directory), Ok)?;
            return session.run(&worlds, what, &self.seeds, &options);
        }
        session.run(&plans, what, &self.seeds, &options)
    }

    /// Returns the time in which a program with timers runs. If that is virtual time, also returns the worlds for its
    /// runs. It is real time if the first run in a world has no result.
    fn without_steps(
        &self,
        session: &mut SweepCommand<'_>,
        directory: &Path,
    ) -> Result<(Clock, Option<Worlds>), Failure> {
        let clock = Clock::virtual_if_possible();
        if clock.is_real() {
            return Ok((clock, None));
        }
        let worlds = self.worlds(directory)?;
        let seed = self.seeds.range(self.usual_seeds(&clock))?.start;
        Ok(match worlds[0].try_out(seed, &interrupted) {
            Ok(run) => {
                session.add_time(run.took);
                worlds[0].keep(run);
                (clock, Some(worlds))
            }
            Err(why) => (Clock::Real(why), None),
        })
    }

    fn worlds(&self, directory: &Path) -> Result<Worlds, Failure> {
        let clock = Clock::Virtual;
        let plans = self.plans(&clock, directory)?;
        Ok(in_virtual_time(plans, directory, self.limit(&clock)?))
    }

    /// Returns why virtual time does not work for the program, if it does not.
    fn try_out(&self, plans: &[Plan]) -> Result<Option<String>, Failure> {
        let seed = self.seeds.range(self.usual_seeds(&Clock::Steps))?.start;
        for plan in plans {
            let why = plan.try_out(seed, &interrupted);
            let why = why.map_err(Failure::unavailable)?;
            if why.is_some() {
                return Ok(why);
            }
        }
        Ok(None)
    }

    fn command(&self) -> Vec<String> {
        // The name is that of a file, and not of a program in the search path.
        let file = |bin: &String| match bin.contains('/') {
            true => bin.clone(),
            false => format!("./{bin}"),
        };
        let bin = self.bin.iter().map(file);
        bin.chain(self.command.iter().cloned()).collect()
    }

    /// Returns a plan for each workload. `directory` will contain the nodes' folders.
    fn plans(&self, clock: &Clock, directory: &Path) -> Result<Vec<Plan>, Failure> {
        let has_steps = *clock == Clock::Steps;
        let members = self.nodes.unwrap_or(Members {
            count: self.node_count.into(),
            from_zero: true,
        });

        let latency = Latency {
            mean_us: microseconds(self.latency),
            distribution: self.latency_dist,
        };

        let isolation = &self.load.consistency_models;
        let rate_per_s = self.rate.unwrap_or(if has_steps { 50.0 } else { 20.0 });
        let (rate, time_limit) = (rate_per_s as u32, self.time_limit(clock)?);
        let load = self
            .load
            .options(!has_steps, members.count, rate, time_limit);
        let plan = |name: &String| {
            let codec = WorkloadCodec::find(name.trim()).map_err(Failure::usage)?;
            let mut options = load;
            let usual = workload::Options::default();
            if has_steps && self.time_limit.is_none() && self.load.ops.is_none() {
                options.operations = usual.operations;
            }
            if has_steps && codec.name == "lin-kv" {
                // Operations of unknown outcome make the search for an order exponential, and serve no other purpose.
                options.processes = usual.processes;
            }
            let config = Config {
                command: self.command(),
                workload: codec.name.to_owned(),
                nodes: members.count,
                concurrency: options.concurrency,
                topology: self.topology,
                from_zero: members.from_zero,
                edition: Edition::LATEST,
                isolation: { isolation.as_ref() }
                    .filter(|_| codec.name.starts_with("txn-"))
                    .map(ToString::to_string),
            };
            let mut world = WorldSetup::new(config, codec, directory.to_owned());
            world.time = clock.time();
            world.patience = self.node_patience;
            let plan = Plan {
                world,
                options,
                rate_per_s,
                nemesis: self.nemesis.clone(),
                fault_every_us: self.nemesis_interval.map(microseconds),
                latency,
                availability: self.load.availability,
                events_max: self.events_max,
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
        let seeds = self.seeds.range(self.usual_seeds(clock))?;
        let runs = u32::try_from(seeds.end - seeds.start).unwrap_or(u32::MAX);
        Ok((REAL_TIME / runs.max(1)).clamp(REAL_TIME / 8, REAL_TIME / 2))
    }

    /// Returns the number of seeds to run if the user names none.
    fn usual_seeds(&self, clock: &Clock) -> u64 {
        let usual = if clock.is_real() { 1 } else { 20 };
        self.test_count.unwrap_or(usual)
    }

    /// Returns the time after which a run is stopped.
    fn limit(&self, clock: &Clock) -> Result<Duration, Failure> {
        Ok(self.run_limit + self.time_limit(clock)?)
    }

    /// Returns the options of the sweep. Unless the user limits it, it makes as many runs as there is time for.
    fn sweep(&self, clock: &Clock) -> Result<sweep::Options, Failure> {
        let is_real = clock.is_real();
        let is_usual = self.seeds.is_usual() && self.test_count.is_none() && !is_real;
        let limit = clock.patience(self.limit(clock)?);
        let (usual, answer) = (self.usual_seeds(clock), &self.answer);
        Ok(sweep::Options {
            jobs: jobs(self.jobs.or(is_real.then_some(1))),
            budget: self.seeds.budget.or(is_usual.then_some(USUAL_BUDGET)),
            twice_every: self.check_determinism,
            until_violated: Some(PROTOCOL),
            ..self.seeds.sweep(usual, limit, answer)?
        })
    }

    fn described(&self, plan: &Plan, clock: &Clock) -> String {
        let Config { command, nodes, .. } = &plan.world.config;
        format!(
            "{}, {nodes} nodes, workload {}, nemesis {}, latency {} ms {}, {clock}",
            command.join(" "),
            self.workload.join(","),
            self.nemesis,
            self.latency.as_millis(),
            self.latency_dist,
        )
    }
}

/// Parses a number of operations per second, which may be a fraction.
fn rate(text: &str) -> Result<f64, String> {
    let rate = text.parse().ok();
    let rate = rate.filter(|rate| (1e-3..=1e6).contains(rate));
    rate.ok_or_else(|| "a rate is a number from 0.001 to 1000000".to_owned())
}

fn nodes(text: &str) -> Result<Members, String> {
    let names: Vec<_> = text.split(',').map(str::trim).collect();
    let clusters = [false, true].map(|from_zero| Members {
        count: names.len(),
        from_zero,
    });
    let are_named = |members: &Members| {
        members
            .all()
            .map(|node| node.to_string())
            .eq(names.iter().copied())
    };
    let members = clusters.into_iter().find(are_named);
    members
        .filter(|members| members.count <= 64)
        .ok_or_else(|| "nodes are n1,n2,… or n0,n1,…, at most 64".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_and_rates_are_written_as_in_maelstrom() {
        let found = |text| nodes(text).map(|nodes| (nodes.count, nodes.from_zero));
        assert_eq!(found("n1,n2"), Ok((2, false)));
        assert_eq!(found("n0, n1,n2"), Ok((3, true)));
        assert!(found("n2,n1").is_err() && found("a").is_err());
        assert_eq!((rate("50"), rate("0.5")), (Ok(50.0), Ok(0.5)));
        assert!(rate("0").is_err() && rate("-1").is_err() && rate("NaN").is_err());
    }
}
