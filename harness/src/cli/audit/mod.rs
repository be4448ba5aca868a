//! `tribunal audit`: runs a workload against a foreign system under many seeds, with faults.

mod clock;
mod file;
mod maelstrom;

use std::ffi::OsString;
use std::time::Duration;

use tribunal_audit::Availability;
use tribunal_audit::server::shipped;
use tribunal_checkers::transactions::level::RequiredLevels;
use tribunal_engine::quantity;
use tribunal_engine::workload::{self, TransactionShape};

use super::{EXIT_CODES, Exit, Resolved};

/// Run a workload with faults against another system, and judge what its clients saw
#[derive(Debug, clap::Args)]
#[command(after_help = servers())]
pub(super) struct Args {
    #[command(subcommand)]
    subject: SubjectArgs,
}

#[derive(Debug, clap::Subcommand)]
enum SubjectArgs {
    Maelstrom(Box<maelstrom::Args>),
    File(Box<file::Args>),
}

/// Runs an audit.
///
/// # Errors
///
/// If the arguments are wrong, if a program cannot be started, or if files or standard output cannot be written.
pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    match &args.subject {
        SubjectArgs::Maelstrom(args) => args.run(resolved),
        SubjectArgs::File(args) => args.run(resolved),
    }
}

/// Returns the part of the help text that lists the subjects which come with the program.
fn servers() -> String {
    format!(
        "Examples:\n  tribunal audit etcd --nodes 5\n  tribunal audit subject.toml --nemesis kill,partition\n\n\
         Servers that the program knows: {}",
        shipped::names().join(", ")
    )
}

/// Returns the arguments, with `file` inserted before a subject that is given by its name or file, as in `tribunal
/// audit etcd`.
pub(crate) fn with_kind(arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut arguments: Vec<_> = arguments.collect();
    let name = |index: usize| arguments.get(index).and_then(|text| text.to_str());
    let is_subject = |name: &str| shipped::is_named(name) || name.ends_with(".toml");
    if name(1) == Some("audit") && name(2).is_some_and(is_subject) {
        arguments.insert(2, "file".into());
    }
    arguments
}

/// The operations of clients, and what is promised to them.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "What runs")]
struct LoadArgs {
    /// The number of clients, or with an n, the number per node [default: 1n; 2n in real time, so that a node that is
    /// cut off still answers one client while another waits]
    #[arg(long, value_name = "N", env = "TRIBUNAL_CONCURRENCY", value_parser = concurrency)]
    concurrency: Option<Concurrency>,

    /// The most operations of a run, without final reads [default: 150 in virtual time; no limit in real time]
    #[arg(long, value_name = "N", env = "TRIBUNAL_OPS")]
    ops: Option<usize>,

    /// The number of keys, for workloads with several
    #[arg(long, visible_alias = "key-count", value_name = "N")]
    #[arg(default_value = "3", env = "TRIBUNAL_KEYS")]
    keys: u32,

    #[command(flatten)]
    transactions: TransactionShape,

    /// The share of operations that must succeed: total, or a number from 0 to 1
    #[arg(long, value_name = "PART", env = "TRIBUNAL_AVAILABILITY")]
    availability: Option<Availability>,

    /// The isolation level that the system promises, or several, separated by commas: see `tribunal list levels`. Add
    /// strong-session- or strong- to a level to also require the order of sessions or of real time [default:
    /// strict-serializable]
    #[arg(long, visible_alias = "level", value_name = "LEVEL")]
    #[arg(env = "TRIBUNAL_CONSISTENCY_MODELS")]
    consistency_models: Option<RequiredLevels>,
}

impl LoadArgs {
    /// Returns the options of the workload for this many nodes, at this rate and for this long.
    fn options(
        &self,
        is_real: bool,
        nodes: usize,
        rate_per_s: u32,
        time_limit: Duration,
    ) -> workload::Options {
        let usual = Concurrency {
            clients: if is_real { 2 } else { 1 },
            is_for_each_node: true,
        };

        let Concurrency {
            clients,
            is_for_each_node,
        } = self.concurrency.unwrap_or(usual);

        workload::Options {
            operations: self.ops.unwrap_or(usize::MAX),
            concurrency: clients * if is_for_each_node { nodes } else { 1 },
            keys: self.keys,
            rate_per_s,
            time_limit_us: microseconds(time_limit),
            processes: usize::MAX,
            nodes,
            transactions: self.transactions,
        }
    }
}

fn after_help(examples: &str) -> String {
    format!("{examples}\n\n{EXIT_CODES}")
}

/// The folder in the run's directory for the nodes' own folders and for what nodes write.
const NODES: &str = "nodes";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Concurrency {
    clients: usize,
    is_for_each_node: bool,
}

fn concurrency(text: &str) -> Result<Concurrency, String> {
    let digits = text.strip_suffix('n');
    match digits.unwrap_or(text).parse() {
        Ok(0) => Err("at least one is needed".to_owned()),
        Ok(clients) => Ok(Concurrency {
            clients,
            is_for_each_node: digits.is_some(),
        }),
        Err(_) => Err("a number, or a number and an n: so many for each node".to_owned()),
    }
}

/// Parses a duration. A number without a unit means seconds, as in Maelstrom.
fn seconds(text: &str) -> Result<Duration, quantity::NotAQuantity> {
    counted_in(1.0, text)
}

/// Parses a duration. A number without a unit means milliseconds, as in Maelstrom.
fn milliseconds(text: &str) -> Result<Duration, quantity::NotAQuantity> {
    counted_in(1e-3, text)
}

fn counted_in(unit_s: f64, text: &str) -> Result<Duration, quantity::NotAQuantity> {
    let number = text.parse::<f64>().ok();
    let duration = number.and_then(|number| Duration::try_from_secs_f64(number * unit_s).ok());
    duration.map_or_else(|| quantity::duration(text), Ok)
}

fn microseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_as_maelstrom_reads_them() {
        let read = |text| concurrency(text).map(|read| (read.clients, read.is_for_each_node));
        assert_eq!((read("2n"), read("7")), (Ok((2, true)), Ok((7, false))));
        assert!(concurrency("0n").is_err() && concurrency("n").is_err());
        assert_eq!(seconds("30"), Ok(Duration::from_secs(30)));
        assert_eq!(seconds("0.5"), Ok(Duration::from_millis(500)));
        assert_eq!(seconds("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(milliseconds("30"), Ok(Duration::from_millis(30)));
        assert!(milliseconds("soon").is_err());
    }
}
