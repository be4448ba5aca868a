//! The options of `tribunal check`.

use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::builder::{PossibleValue, PossibleValuesParser};
use tribunal_checkers::transactions::level::{Precedence, RequiredLevels};
use tribunal_checkers::{FailedCas, NilRead};
use tribunal_engine::quantity;
use tribunal_histories::{
    EqualTimes, Format, FunctionNames, Order, PartitionBy, ProcessReuse, Value,
};

use crate::cli::histories::Torn;
use crate::cli::{MessageFormat, named};

/// Judge recorded histories.
///
/// Every file is judged by itself. The answer is VALID with evidence that was verified by separate code, INVALID with
/// the few operations that already contradict the model, or UNKNOWN with what was not searched. Searches are bounded
/// by counts, so that the same file has the same answer on every machine, unless --time-limit cuts them short.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Histories in JSON Lines, EDN, JSON or CSV, or text logs of Jepsen; - for standard input
    #[arg(required = true, value_name = "FILE")]
    pub(super) files: Vec<PathBuf>,

    /// The model of the object: see `tribunal list models`
    #[arg(short, long, value_parser = PossibleValuesParser::new(models()))]
    pub(super) model: String,

    /// Rename operations of the file: get=read,put=write, or 0=read,1=write
    #[arg(long, value_name = "OLD=NEW,…")]
    pub(super) rename: Option<FunctionNames>,

    /// The initial value of the object, or of each register or key, as JSON; or first-read if each begins with the
    /// value of its first read [default: absent or empty]
    #[arg(long, value_name = "JSON|first-read")]
    pub(super) initial: Option<Initial>,

    /// Allow negative balances in a bank
    #[arg(long)]
    pub(super) negative_balances: bool,

    /// The format of the files [default: recognised by content]: see `tribunal list formats`
    #[arg(long, value_name = "FORMAT")]
    pub(super) from: Option<Format>,

    /// How to tell objects apart: key, by the key of events; none, if there is only one object; tuple, if values are
    /// [key value], as with jepsen.independent; or the name of a field [default: key; tuple if all values are tuples]
    #[arg(long, value_name = "key|none|tuple|FIELD")]
    pub(super) partition_by: Option<PartitionBy>,

    /// The isolation level that transactions must have, or several, separated by commas: see `tribunal list levels`.
    /// Add strong-session- or strong- to a level to also require the order of sessions or of real time [default:
    /// strict-serializable; strong-session-serializable for files without times]
    #[arg(long, visible_alias = "consistency-models", value_name = "LEVEL")]
    pub(super) level: Option<RequiredLevels>,

    /// The order of events if lines are not sorted by time (time or file), the order that transactions must respect
    /// (none, session or real-time), or both, separated by a comma [default: time, and as the level says]
    #[arg(long, value_name = "ORDER", default_value = "time")]
    #[arg(hide_default_value = true)]
    pub(super) order: Orders,

    /// Whether a process may invoke another operation after one that ended with info
    #[arg(long, value_name = "allow|reject", default_value = "reject", value_parser = named(PROCESS_REUSES))]
    pub(super) process_reuse: ProcessReuse,

    /// Whether to judge the complete lines of a JSON Lines file whose last line is cut off
    #[arg(long, value_enum, default_value_t = Torn::Reject)]
    pub(super) torn: Torn,

    /// If a return and an invocation have the same time, whether they follow the order of their lines, or overlap
    #[arg(long, value_name = "by-line|concurrent", default_value = "by-line")]
    #[arg(value_parser = named(EQUAL_TIMES))]
    pub(super) equal_times: EqualTimes,

    /// What a read of nil means: the object was absent, or the result is unknown [default: absent; unconstrained with
    /// --initial, and for Knossos registers in Jepsen's EDN and JSON]
    #[arg(long, value_name = "absent|unconstrained", value_parser = named(NIL_READS))]
    pub(super) nil_read: Option<NilRead>,

    /// What a failed compare-and-set means: it had no effect, or it also saw another value than it expected
    #[arg(long, value_name = "did-not-happen|observed-other")]
    #[arg(default_value = "did-not-happen", value_parser = named(FAILED_CAS))]
    pub(super) failed_cas: FailedCas,

    /// The most states to search for each key [default: 20000000, or 100 per operation of the file]
    #[arg(long, value_name = "N")]
    pub(super) states_max: Option<u64>,

    /// The approximate memory limit for the search of a key, or for a checker without a search
    #[arg(long, value_name = "SIZE", default_value = "1GiB", value_parser = quantity::bytes)]
    pub(super) memory_max: usize,

    /// The most time to spend on each file [default: no limit]
    #[arg(long, value_name = "DURATION", value_parser = quantity::duration)]
    pub(super) time_limit: Option<Duration>,

    /// Text for people, or a line of JSON for each file and one for the total
    #[arg(long, value_enum, default_value_t = MessageFormat::Human)]
    pub(super) message_format: MessageFormat,

    /// Write the verdicts with their evidence to a file, one line of JSON each; - for standard output
    #[arg(long, value_name = "FILE")]
    pub(super) evidence: Option<PathBuf>,

    /// Judge the history while it grows, and stop at the first violation, at the end of a pipe, after --follow-idle, or
    /// on Ctrl-C
    #[arg(long)]
    pub(super) follow: bool,

    /// Stop following if nothing new arrives for this time
    #[arg(long, value_name = "DURATION", requires = "follow", value_parser = quantity::duration)]
    pub(super) follow_idle: Option<Duration>,

    /// Draw the history on a single HTML page
    #[arg(long, value_name = "PAGE")]
    pub(super) html: Option<PathBuf>,

    /// Draw the cycle that violates the isolation level: for Graphviz if the name ends in .dot, otherwise as SVG
    #[arg(long, value_name = "FILE", conflicts_with = "follow")]
    pub(super) cycle: Option<PathBuf>,

    /// Write a JUnit XML report for CI, with a test case for each history
    #[arg(long, value_name = "FILE")]
    pub(super) junit: Option<PathBuf>,

    /// Print one line for each file
    #[arg(short, long)]
    pub(super) quiet: bool,

    /// Print the reason, all operations that matter with their lines, and what the answer is based on
    #[arg(short, long, conflicts_with = "quiet")]
    pub(super) verbose: bool,
}

const EXAMPLES: &str = "\
Examples:
  tribunal check history.jsonl --model cas-register
  tribunal check store/*/history.edn --model register --initial 0 --quiet
  tribunal check kv.txt --model kv --initial '\"\"' --from edn
  tribunal check history.json --model counter --message-format json | jq .verdict.judgement
  tribunal check history.jsonl --model register --html history.html
  tribunal check independent.edn --model cas-register --partition-by tuple --equal-times concurrent
  tribunal check bank.edn --model txn-list-append --level snapshot-isolation --order session
  tribunal check locks.csv --model mutex --rename lock=acquire,unlock=release
  tribunal check growing.jsonl --model kv --follow --follow-idle 1m

Ends with 0 if every file is valid, 1 if one is invalid, 2 if one is unknown, 64 if one is not a history of that
model, 74 if one cannot be read.";

/// The order of a file's lines, and the order that binds transactions.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Orders {
    pub(super) lines: Order,
    pub(super) transactions: Option<Precedence>,
}

impl FromStr for Orders {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut orders = Self::default();
        for name in text.split(',').map(str::trim) {
            let mut precedences = Precedence::ALL.into_iter();
            if let Some((_, order)) = ORDERS.iter().find(|(other, _)| *other == name) {
                orders.lines = *order;
            } else if let Some(order) = precedences.find(|order| order.name() == name) {
                orders.transactions = Some(order);
            } else {
                return Err(format!(
                    "no order is called `{name}`; lines are in the order of time or file, transactions are bound by \
                     none, session or real-time"
                ));
            }
        }
        Ok(orders)
    }
}

fn models() -> impl Iterator<Item = PossibleValue> {
    tribunal_checkers::registry()
        .iter()
        .map(|entry| PossibleValue::new(entry.name).aliases(entry.aliases))
}

/// The initial value of objects.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Initial {
    /// Each object begins with this value.
    Value(Value),
    /// Each object begins with what its first read returns.
    FirstRead,
}

impl FromStr for Initial {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "first-read" {
            return Ok(Self::FirstRead);
        }
        Value::from_json(text.as_bytes())
            .map(Self::Value)
            .map_err(|error| {
                format!("not JSON: {error} (a text needs quotes within quotes: --initial '\"a\"')")
            })
    }
}

pub(crate) const PROCESS_REUSES: [(&str, ProcessReuse); 2] = [
    ("allow", ProcessReuse::Allow),
    ("reject", ProcessReuse::Reject),
];

pub(crate) const ORDERS: [(&str, Order); 2] = [("time", Order::Time), ("file", Order::File)];

pub(super) const EQUAL_TIMES: [(&str, EqualTimes); 2] = [
    ("by-line", EqualTimes::ByLine),
    ("concurrent", EqualTimes::Concurrent),
];

pub(super) const NIL_READS: [(&str, NilRead); 2] = [
    ("absent", NilRead::Absent),
    ("unconstrained", NilRead::Unconstrained),
];

pub(super) const FAILED_CAS: [(&str, FailedCas); 2] = [
    ("did-not-happen", FailedCas::DidNotHappen),
    ("observed-other", FailedCas::ObservedOther),
];

/// Returns the name of a value in a table of names.
pub(super) fn name_of<T: PartialEq>(names: &[(&'static str, T)], value: &T) -> &'static str {
    let found = names.iter().find(|(_, other)| other == value);
    found.map_or("", |(name, _)| name)
}
