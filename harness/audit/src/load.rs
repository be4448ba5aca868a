//! The options that audits of servers and of Maelstrom programs share: what clients do, and which level is checked.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_engine::judge::evidence::Limit;
use tribunal_engine::judge::level::Promise;
use tribunal_engine::plan::model::ModelTraits;
use tribunal_engine::plan::workload::{self, Entry, TransactionShape};
use tribunal_engine::util::parse::LONGEST;
use tribunal_report::exit::Failure;
use tribunal_session::options::values::{CLIENTS_MAX, key_count};

use crate::Availability;
use crate::clock::Clock;
use crate::omissions::option_unused;

const CLIENTS_PER_NODE_MAX: usize = 100;
const USUAL_KEYS: u32 = 3;

/// How many times as long as at their rate operations may take, because faults hold clients up.
const SLACK: f64 = 2.0;

/// The same for a long stepped run, whose waits cost nothing. At the default rate, every operation may time out.
const STEPPED_SLACK: f64 = 50.0;

/// The operations of clients, and what is promised to them. Worlds store these fields by their names.
#[derive(Clone, Debug, Serialize, Deserialize, clap::Args)]
pub struct Load {
    /// Number of clients; 2n means two per node [default: 2n; 1n in stepped runs]
    #[arg(long, value_name = "N", env = "TRIBUNAL_CLIENTS", value_parser = clients)]
    // The command of an old world may have the flag twice.
    #[arg(overrides_with = "clients")]
    pub clients: Option<Clients>,

    /// Maximum number of operations per run, not counting final reads [default: no limit; 150 in stepped runs]
    ///
    /// Without --time-limit, runs are made long enough for them.
    #[arg(long, value_name = "N", env = "TRIBUNAL_OPS")]
    pub ops: Option<usize>,

    /// Number of keys, for workloads that use several
    #[arg(long, value_name = "N")]
    #[arg(default_value_t = USUAL_KEYS, env = "TRIBUNAL_KEYS", value_parser = key_count())]
    pub keys: u32,

    #[command(flatten)]
    pub transactions: TransactionShape,

    /// Require this fraction of operations to succeed: 0 to 1, or `total`
    #[arg(long, value_name = "FRACTION", env = "TRIBUNAL_AVAILABILITY")]
    pub availability: Option<Availability>,

    /// Consistency to check: linearizable, sequential, stale-reads, or isolation levels [default: the strongest]
    ///
    /// With stale-reads, updates must be linearizable, none may be lost, and replicas must converge. Isolation levels are
    /// separated by commas; see `tribunal list levels`. The prefix strong-session- also requires session order, and
    /// strong- requires real-time order.
    #[arg(long, value_name = "LEVEL", env = "TRIBUNAL_LEVEL")]
    pub level: Option<Promise>,

    /// Set from the regression file, which worlds do not read.
    #[arg(skip)]
    #[serde(default)]
    pub accepts_stale_reads: bool,
}

impl Default for Load {
    fn default() -> Self {
        Self {
            clients: None,
            ops: None,
            keys: USUAL_KEYS,
            transactions: TransactionShape::USUAL,
            availability: None,
            level: None,
            accepts_stale_reads: false,
        }
    }
}

impl Load {
    /// Returns how long `--ops` operations may take at this rate. A default time limit must not be shorter.
    pub fn time_needed(&self, is_stepped: bool, rate_per_s: f64) -> Duration {
        let operations = self.ops.unwrap_or(0);
        let is_long = operations > workload::Options::default().operations;
        let slack = if is_stepped && is_long {
            STEPPED_SLACK
        } else {
            SLACK
        };

        let seconds = (slack * operations as f64 / rate_per_s).ceil();
        Duration::from_secs(seconds as u64).min(LONGEST)
    }

    /// Returns the options of the workload for this many nodes, at this rate and for this long.
    pub fn options(
        &self,
        clock: &Clock,
        nodes: usize,
        rate_per_s: u32,
        time_limit: Duration,
    ) -> workload::Options {
        // With two clients, a partitioned node can still answer one while the other waits.
        let default = Clients::PerNode(if *clock == Clock::Stepped { 1 } else { 2 });
        let concurrency = match self.clients.unwrap_or(default) {
            Clients::Total(clients) => clients,
            Clients::PerNode(clients) => clients * nodes,
        };

        workload::Options {
            operations: self.ops.unwrap_or(usize::MAX),
            concurrency,
            keys: self.keys,
            rate_per_s,
            time_limit_us: u64::try_from(time_limit.as_micros()).unwrap_or(u64::MAX),
            processes: usize::MAX,
            nodes,
            transactions: self.transactions,
        }
    }
}

/// The value of `--clients`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Clients {
    Total(usize),
    PerNode(usize),
}

fn clients(text: &str) -> Result<Clients, String> {
    let per_node = text.strip_suffix('n');
    match per_node.unwrap_or(text).parse() {
        Ok(0) => Err("at least one client is needed".to_owned()),
        Ok(count) if per_node.is_some() && count > CLIENTS_PER_NODE_MAX => {
            Err(format!("must be at most {CLIENTS_PER_NODE_MAX}n"))
        }
        Ok(count) if count > CLIENTS_MAX => Err(format!("must be at most {CLIENTS_MAX}")),
        Ok(count) if per_node.is_some() => Ok(Clients::PerNode(count)),
        Ok(count) => Ok(Clients::Total(count)),
        Err(_) => Err("expected a number such as 6, or 2n for two clients per node".to_owned()),
    }
}

/// Returns the promise that one of `all` workloads checks, unless that is its default.
///
/// A level that it cannot check is refused, except if it is meant for the transactions of another of them.
pub fn checked_level(
    level: Option<&Promise>,
    workload: &Entry,
    all: &[&Entry],
    omissions: &mut Vec<Limit>,
) -> Result<Option<Promise>, Failure> {
    let Some(level) = level else {
        return Ok(None);
    };

    level.for_model(workload.model).or_else(|levels| {
        let why = format!("the workload {} cannot check this level ({levels})", workload.name);
        let has_transactions = all.iter().any(|it| ModelTraits::of(it.model).has_isolation_levels);
        if !has_transactions || level.levels().is_none() {
            return Err(Failure::usage(format!("{why}; change or remove `--level` or the subject's `level`, or choose another workload")));
        }

        let option = "--level".to_owned();
        omissions.push(option_unused(&option, &why));
        Ok(None)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_are_counted_in_all_or_for_each_node() {
        assert_eq!(clients("2n"), Ok(Clients::PerNode(2)));
        assert_eq!(clients("7"), Ok(Clients::Total(7)));
        assert!(clients("0n").is_err() && clients("n").is_err());
    }
}
