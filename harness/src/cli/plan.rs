//! The flags that determine a run, and the plans that follow from them.

use std::time::Duration;

use tribunal_audit::live;
use tribunal_engine::nemesis::Selection;
use tribunal_engine::quantity;
use tribunal_engine::spelling;
use tribunal_engine::workload::{self, TransactionShape};
use tribunal_histories::SortedSet;
use tribunal_protocols::Bugs;
use tribunal_protocols::registry::{PROTOCOLS, Protocol, protocols};
use tribunal_protocols::transaction;
use tribunal_report::progress::note;
use tribunal_simulator::plan::{Driver, Plan, Schedule};
use tribunal_simulator::runner::runner;

use super::{Failure, OnOff, Resolved};

/// The runtime that drives a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Runtime {
    /// The madsim runtime, in which nodes run the same host loop as real processes
    Madsim,
    /// A simple loop with the same steps, several times faster
    Plain,
    /// Real processes on this machine, which are really killed, paused and cut off
    Live,
}

/// The flags that, with a seed, determine a run.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "What runs")]
pub(crate) struct PlanArgs {
    /// The protocol: see `tribunal list protocols`; `--protocol NAME` is the same
    #[arg(value_name = "PROTOCOL", conflicts_with = "protocol")]
    which: Option<String>,

    /// The protocol, in profiles and the environment
    #[arg(long, value_name = "NAME", default_value = "raft")]
    #[arg(env = "TRIBUNAL_PROTOCOL", hide_short_help = true)]
    protocol: String,

    /// The number of nodes
    #[arg(long, value_name = "N", default_value = "5", env = "TRIBUNAL_NODES", value_parser = clap::value_parser!(u8).range(1..=15))]
    nodes: u8,

    /// The workload, or several, separated by commas: see `tribunal list workloads`. With `any`, each seed runs with the
    /// protocol's first workload, and further runs draw a workload, a number of nodes and an option [default: `any`, but
    /// the protocol's first with `--seed S` or `--seeds A..B`]
    #[arg(long, value_name = "NAMES", env = "TRIBUNAL_WORKLOAD")]
    #[arg(value_delimiter = ',')]
    workload: Vec<String>,

    /// The faults: families of faults, separated by commas, or all, swarm, none: see `tribunal list nemeses`
    #[arg(long, value_name = "NAMES", default_value = "swarm")]
    #[arg(env = "TRIBUNAL_NEMESIS")]
    nemesis: Selection,

    /// After the faults, let a minority of the nodes stay down: the others must answer
    #[arg(long, env = "TRIBUNAL_STAY_DOWN")]
    #[arg(value_parser = clap::builder::BoolishValueParser::new())]
    stay_down: bool,

    /// Whether to add 24 guided runs to each seed. They vary earlier runs that reached something rare, and aim faults
    /// at it [default: on with `--workload any`]
    #[arg(long, value_name = "WHETHER", env = "TRIBUNAL_LEARN")]
    learn: Option<OnOff>,

    /// Read seeds as those of guided runs, which also name the steps at which faults are aimed: to see such a run again
    #[arg(long, hide_short_help = true)]
    aimed: bool,

    /// How the next event is chosen: swarm, latency, random, pct: see `tribunal list schedules`
    #[arg(long, value_name = "NAME", default_value = "swarm")]
    #[arg(env = "TRIBUNAL_SCHEDULE")]
    schedule: Schedule,

    /// The runtime that drives the cluster
    #[arg(long, value_name = "NAME", default_value = DEFAULT_RUNTIME, env = "TRIBUNAL_RUNTIME")]
    pub(crate) runtime: Runtime,

    /// How long operations and faults last, with `--runtime live`
    #[arg(long, value_name = "TIME", default_value = "10s", env = "TRIBUNAL_LIVE_TIME", value_parser = quantity::duration)]
    pub(crate) live_time: Duration,

    /// Planted bugs to turn on, separated by commas: see `tribunal list bugs`
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    bugs: Vec<String>,

    /// Set a field of the protocol's configuration, as in the header of a trace: pre_vote=false
    #[arg(long, value_name = "FIELD=VALUE", value_parser = field)]
    set: Vec<(String, String)>,

    /// Whether to judge the cluster's properties. Without them, only the clients' history is judged
    #[arg(long, value_name = "WHETHER", default_value = "on")]
    #[arg(env = "TRIBUNAL_PROPERTIES")]
    properties: OnOff,

    /// Answer UNKNOWN if a probe was never hit or a property never tested
    #[arg(long, env = "TRIBUNAL_REQUIRE_COVERAGE")]
    #[arg(value_parser = clap::builder::BoolishValueParser::new())]
    require_coverage: bool,

    /// The most operations of a run, without final reads (no limit with `--runtime live`)
    #[arg(long, value_name = "N", default_value = "150", env = "TRIBUNAL_OPS")]
    ops: usize,

    /// The number of clients
    #[arg(long, value_name = "N", default_value = "5", env = "TRIBUNAL_CONCURRENCY", value_parser = at_least_one)]
    concurrency: usize,

    /// The number of objects, for workloads with several
    #[arg(long, value_name = "N", default_value = "3", env = "TRIBUNAL_KEYS")]
    keys: u32,

    #[command(flatten)]
    transactions: TransactionShape,

    /// The number of operations per second, of all clients together
    #[arg(long, value_name = "N", default_value = "100", env = "TRIBUNAL_RATE")]
    rate: u32,

    /// End a run after this many events, and answer UNKNOWN. The cluster must still answer after all faults have ended
    #[arg(long, value_name = "N", default_value = "300000")]
    #[arg(env = "TRIBUNAL_EVENTS_MAX")]
    events_max: u64,
}

/// A build without madsim uses the plain loop, which takes the same steps, and says so.
const DEFAULT_RUNTIME: &str = if cfg!(madsim) { "madsim" } else { "plain" };

pub(crate) fn field(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("a field is set as NAME=VALUE, for instance pre_vote=false".to_owned()),
    }
}

pub(crate) fn protocol_named(name: &str) -> Result<&'static Protocol, Failure> {
    Protocol::named(name).ok_or_else(|| {
        let names: Vec<_> = protocols().map(|protocol| protocol.name).collect();
        Failure::usage(spelling::unknown("protocol ", name, names.into_iter()))
    })
}

pub(crate) fn planted_bugs(protocol: &Protocol, ids: &[String]) -> Result<Bugs, Failure> {
    let ids = ids.iter().map(|id| id.trim()).filter(|id| !id.is_empty());
    protocol.bugs_named(ids).map_err(Failure::usage)
}

fn at_least_one(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(0) => Err("at least one is needed".to_owned()),
        Ok(count) => Ok(count),
        Err(error) => Err(format!("{error}")),
    }
}

impl PlanArgs {
    pub(crate) fn is_live(&self) -> bool {
        self.runtime == Runtime::Live
    }

    /// Returns a plan for each workload. There is always at least one.
    pub(crate) fn plans(&self) -> Result<Vec<Plan>, Failure> {
        let name = self.which.as_ref().unwrap_or(&self.protocol);
        let protocol = protocol_named(name)?;
        let bugs = planted_bugs(protocol, &self.bugs)?;
        let mut options = workload::Options {
            operations: self.ops,
            concurrency: self.concurrency,
            keys: self.keys,
            rate_per_s: self.rate,
            transactions: self.transactions,
            ..workload::Options::default()
        };
        let length = self.transactions.max_txn_length;
        if length as usize > transaction::STEPS_MAX {
            return Err(Failure::usage(format!(
                "--max-txn-length {length}: our own protocols execute transactions of up to {} steps",
                transaction::STEPS_MAX
            )));
        }

        if self.is_live() {
            options.operations = usize::MAX;
            options.processes = usize::MAX;
            options.time_limit_us = u64::try_from(self.live_time.as_micros()).unwrap_or(u64::MAX);
        }

        let runner = runner(protocol);
        let plan = |name: &str| {
            let entry = workload::Entry::find(name.trim()).map_err(Failure::usage)?;
            let plan = Plan {
                nodes: usize::from(self.nodes),
                bugs,
                set: self.set.clone(),
                options,
                nemesis: self.nemesis.clone(),
                stay_down: self.stay_down,
                is_guided: self.aimed,
                schedule: self.schedule,
                driver: driver(self.runtime)?,
                properties: self.properties == OnOff::On,
                events_max: self.events_max,
                requires_coverage: self.require_coverage,
                ..Plan::usual(protocol, entry)
            };
            let checked = match self.is_live() {
                true => live::plan::check(&plan),
                false => runner.check(&plan),
            };
            checked.map_err(Failure::usage)?;
            Ok(plan)
        };
        match &self.workload[..] {
            [] => Ok(vec![plan(runner.workloads[0])?]),
            [any] if any == ANY => Ok(vec![plan(runner.workloads[0])?]),
            names => names.iter().map(|name| plan(name)).collect(),
        }
    }
}

/// The workload that stands for all.
pub(super) const ANY: &str = "any";

/// The sizes of clusters from which seeds draw. A single node has nobody who reminds it of what it forgot to do, and in a
/// cluster of two or four, half are no majority.
const SIZES: [usize; 5] = [1, 2, 3, 4, 5];

/// The flags that keep runs from reaching some probes.
const PINS: [&str; 11] = [
    "bugs",
    "concurrency",
    "events-max",
    "keys",
    "nemesis",
    "nodes",
    "ops",
    "rate",
    "schedule",
    "set",
    "stay-down",
];

impl PlanArgs {
    /// Returns the plans from which seeds draw besides the first one. There are none if the user names a workload or, as
    /// always, seeds: these name the runs that they have always named.
    pub(crate) fn drawn(
        &self,
        plans: &[Plan],
        names_seeds: bool,
        resolved: &Resolved,
    ) -> Vec<Plan> {
        let draws = match &self.workload[..] {
            [] => !names_seeds,
            [name] => name == ANY,
            _ => false,
        };
        if self.is_live() {
            return Vec::new();
        }

        let nodes = [usize::from(self.nodes)];
        let sizes = match resolved.is_default("nodes") {
            true => &SIZES[..],
            false => &nodes,
        };
        let drawn = plans
            .iter()
            .filter(|_| draws)
            .flat_map(|plan| plan.drawn(sizes));
        let drawn: Vec<_> = drawn.collect();

        // The guide needs the steps of nodes, which a system that only runs as a whole does not show.
        let has_steps = runner(plans[0].protocol).protocol().is_some();
        if !has_steps || !self.learn.map_or(draws, |learn| learn == OnOff::On) {
            return drawn;
        }

        // Of other protocols than ours, it is not known that the seeds can reach every probe.
        let is_ours = PROTOCOLS
            .iter()
            .any(|ours| ours.name == plans[0].protocol.name);
        let reaches_all = draws && is_ours && PINS.iter().all(|flag| resolved.is_default(flag));
        let guided = plans.iter().chain(&drawn).map(|plan| Plan {
            reaches_all,
            ..plan.guided()
        });
        guided.collect()
    }
}

fn driver(runtime: Runtime) -> Result<Driver, Failure> {
    match runtime {
        Runtime::Plain => {
            if cfg!(not(madsim)) {
                note("this build runs on the plain loop: it was compiled without `--cfg madsim`");
            }
            Ok(Driver::Plain)
        }
        // The run of a live cluster is not simulated, whatever its seed is.
        Runtime::Live => Ok(Driver::Plain),
        Runtime::Madsim if cfg!(madsim) => Ok(Driver::Madsim),
        Runtime::Madsim => Err(Failure::unavailable(
            "this build does not have the madsim runtime: it was compiled without `--cfg madsim`.\n\
             Build inside the repository, whose .cargo/config.toml sets it, or with \
             RUSTFLAGS=\"--cfg madsim\"; or use `--runtime plain`, which takes the same steps",
        )),
    }
}

/// Returns what runs, in words.
pub(crate) fn described(plans: &[Plan], runtime: Runtime) -> String {
    let plan = &plans[0];
    let workloads = plans.iter().filter(|plan| !plan.is_drawn);
    let workloads: Vec<_> = workloads.map(|plan| plan.workload.name).collect();
    let drawn = described_drawn(plans);
    format!(
        "{}, {} nodes, workload {}, nemesis {}, schedule {}, runtime {}{drawn}",
        plan.protocol.name,
        plan.nodes,
        workloads.join(","),
        plan.nemesis,
        plan.schedule.name,
        match runtime {
            Runtime::Live => "live",
            Runtime::Madsim | Runtime::Plain => plan.driver.name(),
        },
    )
}

/// Returns what seeds draw, in words: `; and each seed again with one of kv, lock, on 1 to 5 nodes`.
fn described_drawn(plans: &[Plan]) -> String {
    let drawn = || plans.iter().filter(|plan| plan.is_drawn);
    if drawn().next().is_none() {
        return String::new();
    }
    let listed = |parts: SortedSet<String>| parts.into_iter().collect::<Vec<_>>().join(", ");
    let workloads = listed(drawn().map(|plan| plan.workload.name.to_owned()).collect());
    let sizes = drawn().map(|plan| plan.nodes);
    let sizes = match (sizes.clone().min(), sizes.max()) {
        (Some(least), Some(most)) if least < most => format!("{least} to {most}"),
        (least, _) => least.unwrap_or_default().to_string(),
    };

    let set = drawn().flat_map(|plan| &plan.set);
    let set = listed(set.map(|(name, value)| format!("{name}={value}")).collect());
    let set = match set.is_empty() {
        true => String::new(),
        false => format!(", some with {set}"),
    };
    let further = match drawn().any(|plan| plan.is_guided) {
        true => "guided runs with",
        false => "each seed again with one of",
    };
    format!("; and {further} {workloads}, on {sizes} nodes{set}")
}
