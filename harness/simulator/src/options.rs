//! The options that determine the run of a built-in protocol, and the plans that follow from them.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::builder::RangedU64ValueParser;
use tribunal_engine::plan::nemesis::Selection;
use tribunal_engine::plan::workload::{self, ANY, TransactionShape};
use tribunal_engine::search::sweep;
use tribunal_engine::subject::erased;
use tribunal_engine::util::parse::{seconds, seed};
use tribunal_engine::util::quantity::counted;
use tribunal_histories::SortedSet;
use tribunal_protocols::registry::PROTOCOLS;
use tribunal_protocols::transaction;
use tribunal_report::exit::Failure;
use tribunal_session::options::values::{CLIENTS_MAX, OnOff, RATE_MAX, key_count};
use tribunal_session::options::{ReportOptions, SeedOptions, WORKLOAD};
use tribunal_session::parallel;

use crate::names::{planted_bugs, protocol_named, shown_name};
use crate::plan::{Driver, Plan, Schedule};
use crate::runner::runner;

/// The runtime that drives a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Runtime {
    /// Nodes run under madsim, with the same host loop as real processes
    Madsim,
    /// A plain event loop that takes the same steps, several times faster
    Plain,
    /// Real processes on this machine, which are killed, paused and partitioned
    Live,
}

// The flags that, with a seed, determine a run.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = WORKLOAD)]
pub struct SimulationOptions {
    /// The protocol (see `tribunal list protocols`) [default: raft]
    #[arg(value_name = "PROTOCOL", conflicts_with = "protocol")]
    which: Option<String>,

    /// The protocol, as a flag that profiles and the environment can set
    #[arg(long, value_name = "NAME", default_value = "raft")]
    #[arg(env = "TRIBUNAL_PROTOCOL")]
    protocol: String,

    /// Number of nodes
    #[arg(long, value_name = "N", default_value = "5", env = "TRIBUNAL_NODES", value_parser = clap::value_parser!(u8).range(1..=15))]
    nodes: u8,

    /// Workloads, comma-separated (see `tribunal list workloads`), or `any`
    ///
    /// With `any`, each seed runs the protocol's first workload, and further runs pick a workload, a cluster size and a
    /// protocol option at random. The default is `any`, or the first workload with `--seed S` or `--seeds A..B`.
    #[arg(short, long, value_name = "NAMES", env = "TRIBUNAL_WORKLOAD")]
    #[arg(value_delimiter = ',')]
    workload: Vec<String>,

    /// Faults to inject, comma-separated (see `tribunal list faults`), or all, swarm, none
    #[arg(long, value_name = "NAMES", default_value = "swarm")]
    #[arg(env = "TRIBUNAL_FAULTS")]
    faults: Selection,

    /// Leave a minority of the nodes down after the faults end. The others must still make progress
    #[arg(long, env = "TRIBUNAL_STAY_DOWN")]
    #[arg(value_parser = clap::builder::BoolishValueParser::new())]
    stay_down: bool,

    /// Add 24 guided runs to each seed. They vary earlier runs that reached a rare state, and aim faults at that state
    /// [default: on with `--workload any`]
    #[arg(long, value_name = "MODE", env = "TRIBUNAL_GUIDED")]
    guided: Option<OnOff>,

    /// Reproduce a guided run from its seed
    #[arg(long, value_name = "S", value_parser = seed, conflicts_with = "seed")]
    pub guided_seed: Option<u64>,

    /// How to choose the next event: swarm, latency, random or pct (see `tribunal list schedules`)
    #[arg(long, value_name = "NAME", default_value = "swarm")]
    #[arg(env = "TRIBUNAL_SCHEDULE")]
    schedule: Schedule,

    /// The runtime that drives the cluster
    #[arg(long, value_name = "NAME", default_value = DEFAULT_RUNTIME, env = "TRIBUNAL_RUNTIME")]
    pub runtime: Runtime,

    /// Length of one run with `--runtime live`
    #[arg(long, value_name = "TIME", default_value = "10s")]
    #[arg(env = "TRIBUNAL_TIME_LIMIT", value_parser = seconds)]
    pub time_limit: Duration,

    /// Planted bugs to turn on, comma-separated (see `tribunal list bugs`)
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    bugs: Vec<String>,

    /// Set a field of the protocol's configuration, such as pre_vote=false
    #[arg(long, value_name = "FIELD=VALUE", value_parser = field)]
    pub set: Vec<(String, String)>,

    /// Check all of the protocol's properties, or none and only the clients' history
    #[arg(long, value_name = "all|none", default_value = "all")]
    #[arg(env = "TRIBUNAL_PROPERTIES", value_parser = all_or_none)]
    properties: OnOff,

    /// Make the verdict unknown if a probe was never hit or a property was never exercised
    #[arg(long, env = "TRIBUNAL_REQUIRE_COVERAGE")]
    #[arg(value_parser = clap::builder::BoolishValueParser::new())]
    require_coverage: bool,

    /// Operations per run, not counting final reads (no limit with `--runtime live`)
    ///
    /// A run of at most the default size may end earlier if faults hold it up.
    #[arg(long, value_name = "N", default_value = "150", env = "TRIBUNAL_OPS")]
    #[arg(value_parser = operation_count())]
    ops: usize,

    /// Number of clients
    #[arg(long, value_name = "N", default_value = "5")]
    #[arg(env = "TRIBUNAL_CLIENTS", value_parser = client_count)]
    clients: usize,

    /// Number of keys, for workloads that have several
    #[arg(long, value_name = "N", default_value = "3", env = "TRIBUNAL_KEYS", value_parser = key_count())]
    keys: u32,

    #[command(flatten)]
    transactions: TransactionShape,

    /// Operations per second, over all clients
    #[arg(long, value_name = "N", default_value = "100", env = "TRIBUNAL_RATE")]
    #[arg(value_parser = clap::value_parser!(u32).range(..=i64::from(RATE_MAX)))]
    rate: u32,

    /// Stop a run after this many events. Its verdict is unknown [default: 300000, or more for a longer run]
    #[arg(long, value_name = "N", env = "TRIBUNAL_MAX_EVENTS")]
    max_events: Option<u64>,

    /// The settings that the user has chosen, even if they have their default values.
    #[arg(skip)]
    pub chosen: BTreeSet<Setting>,
}

/// The options whose defaults leave a choice to the seeds, or are not worth a mention. Each has the name of its flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Setting {
    Bugs,
    Clients,
    Faults,
    Keys,
    MaxEvents,
    Nodes,
    Ops,
    Rate,
    Runtime,
    Schedule,
    Set,
    StayDown,
}

/// A build without madsim uses the plain loop, which takes the same steps, and says so.
const DEFAULT_RUNTIME: &str = if cfg!(madsim) { "madsim" } else { "plain" };

pub fn field(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("expected FIELD=VALUE, such as pre_vote=false".to_owned()),
    }
}

fn all_or_none(text: &str) -> Result<OnOff, &'static str> {
    match text {
        "all" => Ok(OnOff::On),
        "none" => Ok(OnOff::Off),
        _ => Err("expected `all` or `none`; only `tribunal explore` can check single properties"),
    }
}

fn operation_count() -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(..=workload::Options::SIMULATED_MAX as u64)
}

fn client_count(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(0) => Err("must be at least 1".to_owned()),
        Ok(count) if count > CLIENTS_MAX => Err(format!("must be at most {CLIENTS_MAX}")),
        Ok(count) => Ok(count),
        Err(error) => Err(format!("{error}")),
    }
}

impl SimulationOptions {
    pub fn is_live(&self) -> bool {
        self.runtime == Runtime::Live
    }

    /// Returns a plan for each workload. There is always at least one. The live runtime must still check its own.
    pub fn plans(&self) -> Result<Vec<Plan>, Failure> {
        let name = self.which.as_ref().unwrap_or(&self.protocol);
        let protocol = protocol_named(name)?;
        let bugs = planted_bugs(protocol, &self.bugs)?;
        let mut options = workload::Options {
            operations: self.ops,
            concurrency: self.clients,
            keys: self.keys,
            rate_per_s: self.rate,
            transactions: self.transactions,
            ..workload::Options::default()
        };
        let length = self.transactions.max_txn_length;
        if length as usize > transaction::STEPS_MAX {
            return Err(Failure::usage(format!(
                "--max-txn-length {length} is too large; the built-in protocols support at most {}",
                transaction::STEPS_MAX
            )));
        }

        if self.is_live() {
            options.operations = usize::MAX;
            options.processes = usize::MAX;
            options.time_limit_us = u64::try_from(self.time_limit.as_micros()).unwrap_or(u64::MAX);
        }

        let runner = runner(protocol);
        let plan = |name: &str| {
            let entry = workload::Entry::find(name.trim()).map_err(Failure::usage)?;
            let plan = Plan {
                nodes: usize::from(self.nodes),
                bugs,
                set: self.set.clone(),
                options,
                nemesis: self.faults.clone(),
                stay_down: self.stay_down,
                is_guided: self.guided_seed.is_some(),
                schedule: self.schedule,
                driver: driver(self.runtime)?,
                properties: self.properties == OnOff::On,
                events_max: self.max_events,
                requires_coverage: self.require_coverage,
                ..Plan::usual(protocol, entry)
            };
            if !self.is_live() {
                runner.check(&plan).map_err(Failure::usage)?;
            }
            Ok(plan)
        };
        match &self.workload[..] {
            [] => Ok(vec![plan(runner.workloads[0])?]),
            [any] if any == ANY => Ok(vec![plan(runner.workloads[0])?]),
            names => names.iter().map(|name| plan(name)).collect(),
        }
    }
}

/// The cluster sizes that seeds choose from. A single node has no peers whose messages hide a missed action, and even
/// sizes catch quorums of exactly half.
const SIZES: [usize; 5] = [1, 2, 3, 4, 5];

impl SimulationOptions {
    /// Returns the plans from which seeds draw besides the first one. There are none if the user names a workload or
    /// seeds, because a seed must keep naming the same run.
    pub fn drawn(&self, plans: &[Plan], names_seeds: bool) -> Vec<Plan> {
        let draws = match &self.workload[..] {
            [] => !names_seeds,
            [name] => name == ANY,
            _ => false,
        };
        if self.is_live() {
            return Vec::new();
        }

        let nodes = [usize::from(self.nodes)];
        let sizes = if !self.chosen.contains(&Setting::Nodes) {
            &SIZES[..]
        } else {
            &nodes
        };
        let drawn = plans
            .iter()
            .filter(|_| draws)
            .flat_map(|plan| plan.drawn(sizes));
        let drawn: Vec<_> = drawn.collect();

        // The guide needs the steps of nodes, which a system that only runs as a whole does not show.
        let has_steps = runner(plans[0].protocol).protocol().is_some();
        if !has_steps || !self.guided.map_or(draws, |guided| guided == OnOff::On) {
            return drawn;
        }

        // Only the built-in protocols are known to reach every probe, and only with their defaults.
        let is_built_in = PROTOCOLS
            .iter()
            .any(|built_in| built_in.name == plans[0].protocol.name);
        let reaches_all =
            draws && is_built_in && self.chosen.iter().all(|it| *it == Setting::Runtime);
        let guided = plans.iter().chain(&drawn).map(|plan| Plan {
            reaches_all,
            ..plan.guided()
        });
        guided.collect()
    }
}

impl SimulationOptions {
    /// Returns the options of a sweep over these plans. A run that is stuck for `run_timeout` is stopped.
    pub fn sweep(
        &self,
        plans: &[Plan],
        seeds: &SeedOptions,
        run_timeout: Duration,
        jobs: Option<u16>,
        report: &ReportOptions,
    ) -> Result<sweep::Options, Failure> {
        // Runs of real processes are slow, so the default is a single one. Guided runs are short, so more of them fit.
        let (default_runs, default_jobs, run_time) = if self.is_live() {
            (1, Some(1), self.time_limit)
        } else if plans.iter().any(|plan| plan.is_drawn && plan.is_guided) {
            (225, None, Duration::ZERO)
        } else {
            (200, None, Duration::ZERO)
        };
        let default_seeds = default_runs / sweep::runs_per_seed(&erased(plans)) as u64;

        Ok(sweep::Options {
            jobs: parallel::jobs(jobs.or(default_jobs)),
            ..seeds.sweep(default_seeds, run_timeout + run_time, report)?
        })
    }
}

fn driver(runtime: Runtime) -> Result<Driver, Failure> {
    match runtime {
        // The run of a live cluster is not simulated, whatever its seed is.
        Runtime::Plain | Runtime::Live => Ok(Driver::Plain),
        Runtime::Madsim if cfg!(madsim) => Ok(Driver::Madsim),
        Runtime::Madsim => Err(Failure::unavailable(
            "this binary was built without the madsim runtime; use `--runtime plain`, which takes the same steps, \
             or rebuild with RUSTFLAGS=\"--cfg madsim\"",
        )),
    }
}

/// Describes the runs in a few words: `raft, 1 to 5 nodes, 7 workloads`. Settings are named unless they are the defaults.
pub fn described(plans: &[Plan], options: &SimulationOptions) -> String {
    let plan = &plans[0];
    let sizes = plans.iter().map(|plan| plan.nodes);
    let sizes = match (sizes.clone().min(), sizes.max()) {
        (Some(least), Some(most)) if least < most => format!("{least} to {most} nodes"),
        _ => counted(plan.nodes as u64, "node"),
    };
    let workloads = SortedSet::from_iter(plans.iter().map(|plan| plan.workload.name));
    let workloads = if plans.iter().any(|plan| plan.is_drawn) {
        counted(workloads.len() as u64, "workload")
    } else {
        format!("workload {}", Vec::from_iter(workloads).join(","))
    };

    let runtime = match options.runtime {
        Runtime::Live => "live",
        Runtime::Madsim | Runtime::Plain => plan.driver.name(),
    };
    let settings = [
        (Setting::Faults, "faults", &*plan.nemesis.to_string()),
        (Setting::Schedule, "schedule", plan.schedule.name),
        (Setting::Runtime, "runtime", runtime),
    ];
    let settings = settings
        .iter()
        .filter(|(setting, ..)| options.chosen.contains(setting));

    let mut parts = vec![shown_name(plan.protocol.name), sizes, workloads];
    parts.extend(settings.map(|(_, name, value)| format!("{name} {value}")));
    parts.join(", ")
}
