//! The options of an audit of a Maelstrom program.

use std::time::Duration;

use clap::builder::BoolishValueParser;
use serde::{Deserialize, Serialize};
use tribunal_audit::load::Load;
use tribunal_audit::nodes::Nodes;
use tribunal_audit::stored::Stored;
use tribunal_engine::util::parse::seconds;
use tribunal_engine::util::quantity::refuse_calendar_units;
use tribunal_session::options::values::{job_count, rate};
use tribunal_session::options::{LIMITS, SeedOptions, VerdictOptions, WORKLOAD};

use crate::{Distribution, Faults, Topology};

const NODES_MAX: usize = 64;

// Each field is the flag of its name. A doc comment would replace the command's description.
#[derive(Clone, Debug, Serialize, Deserialize, clap::Args)]
#[group(skip)]
#[command(next_help_heading = WORKLOAD)]
pub struct Options {
    /// The node's program and its arguments
    #[arg(last = true, required_unless_present = "bin", value_name = "COMMAND")]
    #[arg(help_heading = None::<&str>)]
    pub(super) command: Vec<String>,

    /// Path of the node's program; its arguments go after `--`
    #[arg(long, value_name = "FILE", env = "TRIBUNAL_BIN")]
    pub(super) bin: Option<String>,

    /// Workloads, separated by commas; see `tribunal list maelstrom-workloads`
    #[arg(short, long, required = true, value_name = "NAMES")]
    #[arg(env = "TRIBUNAL_MAELSTROM_WORKLOAD", value_delimiter = ',')]
    pub workload: Vec<String>,

    /// Number of nodes (named n0, n1, …), or their names, such as n1,n2,n3
    #[arg(long, value_name = "N|NAMES", default_value = "5")]
    #[arg(env = "TRIBUNAL_NODES", value_parser = |text: &str| Nodes::parse(text, NODES_MAX))]
    pub(super) nodes: Vec<Nodes>,

    /// Faults, separated by commas, or network, all, swarm or none; see `tribunal list faults`
    ///
    /// `network` means partitions, and lost, delayed and reordered messages.
    #[arg(long, value_name = "NAMES", default_value = "network")]
    #[arg(env = "TRIBUNAL_FAULTS")]
    pub(super) faults: Faults,

    /// Mean duration of a fault, and mean time between two faults
    #[arg(long, value_name = "TIME")]
    #[arg(env = "TRIBUNAL_FAULT_INTERVAL", value_parser = seconds)]
    pub(super) fault_interval: Option<Duration>,

    #[command(flatten)]
    pub load: Load,

    /// Operations per second, across all clients [default: 20; 50 in stepped runs]
    #[arg(long, value_name = "N", env = "TRIBUNAL_RATE", value_parser = rate)]
    pub(super) rate: Option<f64>,

    /// Length of one run [default: 10s; in real time 25s, or less with several seeds]
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_TIME_LIMIT", value_parser = seconds)]
    pub(super) time_limit: Option<Duration>,

    /// Mean latency between nodes; a bare number is milliseconds
    #[arg(long, value_name = "TIME", default_value = "10", env = "TRIBUNAL_LATENCY", value_parser = milliseconds)]
    pub(super) latency: Duration,

    /// Distribution of latencies
    #[arg(long, value_name = "NAME", default_value = "exponential")]
    #[arg(env = "TRIBUNAL_LATENCY_DIST")]
    pub(super) latency_dist: Distribution,

    /// Topology that the broadcast workload suggests to the nodes
    #[arg(long, value_name = "NAME", default_value = "grid")]
    #[arg(env = "TRIBUNAL_TOPOLOGY")]
    pub(super) topology: Topology,

    /// Run in real time, and without a sandbox; such runs cannot be replayed
    #[arg(long, env = "TRIBUNAL_REAL_TIME")]
    #[arg(value_parser = BoolishValueParser::new())]
    pub real_time: bool,

    /// Run in virtual time, even if the program has no timers, and never fall back to real time
    #[arg(long, conflicts_with = "real_time")]
    #[arg(env = "TRIBUNAL_VIRTUAL_TIME", value_parser = BoolishValueParser::new())]
    pub virtual_time: bool,

    /// Accepted for compatibility with Maelstrom; each node's standard error is always saved
    #[arg(long, hide = true)]
    pub(super) log_stderr: bool,

    /// Accepted for compatibility with Maelstrom; with `--seed`, all messages are saved in trace.jsonl
    #[arg(long, hide = true)]
    pub(super) log_net_send: bool,

    /// Same as --log-net-send
    #[arg(long, hide = true)]
    pub(super) log_net_recv: bool,

    #[command(flatten, next_help_heading = LIMITS)]
    #[serde(skip)]
    pub seeds: SeedOptions,

    /// Number of runs; same as `--seeds 0..N`
    #[arg(long, value_name = "N", conflicts_with_all = ["seed", "seeds"], value_parser = clap::value_parser!(u64).range(1..))]
    pub test_count: Option<u64>,

    /// Stop a run that exceeds its time limit by this much. Its verdict is unknown
    #[arg(long, value_name = "TIME", default_value = "120s")]
    #[arg(env = "TRIBUNAL_RUN_TIMEOUT", value_parser = seconds)]
    pub(super) run_timeout: Duration,

    /// Stop a run after this many steps. Its verdict is unknown
    ///
    /// The default applies to each 500 operations that --ops or --time-limit allow.
    #[arg(long, value_name = "N", default_value = "300000")]
    #[arg(env = "TRIBUNAL_MAX_EVENTS")]
    pub(super) max_events: u64,

    /// How long a node may leave its input unread, or stay busy with one message
    #[arg(long, value_name = "TIME", default_value = "800ms")]
    #[arg(env = "TRIBUNAL_NODE_TIMEOUT", value_parser = seconds)]
    pub(super) node_timeout: Duration,

    /// Number of parallel runs [default: one per core; 1 in real time]
    #[arg(short, long, value_name = "N", env = "TRIBUNAL_JOBS", value_parser = job_count())]
    pub jobs: Option<u16>,

    /// Run every Nth seed twice and compare the runs (0: never)
    #[arg(long, value_name = "N", default_value = "0")]
    #[arg(env = "TRIBUNAL_CHECK_DETERMINISM")]
    pub check_determinism: u64,

    #[command(flatten)]
    #[serde(skip)]
    pub verdict: VerdictOptions,
}

impl Stored for Options {
    const KIND: &str = "maelstrom";

    fn for_worlds(&self) -> Self {
        Self {
            virtual_time: true,
            real_time: false,
            jobs: None,
            test_count: None,
            check_determinism: 0,
            ..self.clone()
        }
    }

    fn verdict_mut(&mut self) -> &mut VerdictOptions {
        &mut self.verdict
    }
}

/// Parses a duration. A bare number is milliseconds, as in Maelstrom's `--latency`.
fn milliseconds(text: &str) -> Result<Duration, String> {
    refuse_calendar_units(text).map_err(|error| error.to_string())?;

    let duration = seconds(text)
        .map_err(|_| "expected a duration such as 10 (milliseconds) or 1s".to_owned())?;
    let is_bare = text.parse::<f64>().is_ok();
    Ok(if is_bare { duration / 1_000 } else { duration })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_parsed_as_in_maelstrom() {
        assert_eq!(milliseconds("2s"), Ok(Duration::from_secs(2)));
        assert!(milliseconds("5M").unwrap_err().contains("5m"));
        assert_eq!(milliseconds("30"), Ok(Duration::from_millis(30)));
        assert!(milliseconds("soon").is_err());
    }
}
