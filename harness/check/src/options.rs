//! The options of `tribunal check`.

use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::builder::{PossibleValue, PossibleValuesParser};
use tribunal_checkers::transactions::level::{Precedence, RequiredLevels};
use tribunal_checkers::{CheckerEntry, FailedCas, NilRead};
use tribunal_engine::util::machine::memory_or_auto;
use tribunal_engine::util::parse::seconds;
use tribunal_histories::format::Column;
use tribunal_histories::{
    EqualTimes, Format, FunctionNames, Order, PartitionBy, ProcessReuse, Value,
};
use tribunal_report::exit::Failure;
use tribunal_session::input::allowance::Allowance;
use tribunal_session::options::LIMITS;
use tribunal_session::options::values::named;

use super::files::Torn;

// How to read and check histories. A doc comment would replace the command's description.
#[derive(Clone, Debug, clap::Args)]
#[group(skip)]
#[command(next_help_heading = "What to check")]
pub struct Options {
    /// Histories in JSON Lines, EDN, JSON or CSV, or Jepsen logs; - for standard input
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<PathBuf>,

    /// The model of the object (see `tribunal list models`), or raft, paxos or zab for protocol events
    #[arg(short, long, value_parser = PossibleValuesParser::new(models()), hide_possible_values = true)]
    pub model: String,

    /// Initial value of each object as JSON, or `first-read` [default: absent or empty]
    ///
    /// With `first-read`, each register or key starts with the value that its first read returned.
    #[arg(long, value_name = "JSON")]
    pub initial: Option<Initial>,

    /// Allow negative balances in a bank
    #[arg(long)]
    pub negative_balances: bool,

    /// Required isolation levels, comma-separated (see `tribunal list levels`)
    ///
    /// Prefix a level with strong-session- or strong- to also require session order or real-time order. The default is
    /// strict-serializable, or strong-session-serializable for files without times.
    #[arg(long, value_name = "LEVEL")]
    pub level: Option<RequiredLevels>,

    /// The order that transactions must respect: none, session or real-time [default: as --level implies]
    #[arg(long, value_name = "ORDER", value_parser = named(Precedence::ALL.map(|it| (it.name(), it))))]
    #[arg(hide_possible_values = true)]
    pub order: Option<Precedence>,

    /// Check the history while it grows, and stop at the first violation
    ///
    /// It also stops at the end of a pipe, after --follow-idle, or on Ctrl-C.
    #[arg(long)]
    pub follow: bool,

    /// Stop following when nothing has arrived for this long
    #[arg(long, value_name = "TIME", requires = "follow", value_parser = seconds)]
    pub follow_idle: Option<Duration>,

    /// Input format (see `tribunal list formats`) [default: detected from the content]
    #[arg(long, value_name = "FORMAT", help_heading = READING)]
    pub format: Option<Format>,

    /// Rename operations, as in get=read,put=write or 0=read,1=write
    #[arg(long, value_name = "OLD=NEW,…", help_heading = READING)]
    pub rename: Option<FunctionNames>,

    /// Give a field or column a role, as in wait=duration_us,gave_up=unknown,note=ignore
    ///
    /// A name may be nested (reply.seen=output), apply to one operation (arg@cas=old), or explain a word
    /// (state:lost=info). The roles of all other fields are inferred, and the report prints them.
    #[arg(long, value_name = "NAME=ROLE", value_delimiter = ',', conflicts_with = "follow", help_heading = READING)]
    pub column: Vec<Column>,

    /// What identifies an object: the event's `key`, `none` for a single object, `tuple` for [key value] values as in
    /// jepsen.independent, or another field [default: key, or tuple if all values are tuples]
    #[arg(long, value_name = "key|none|tuple|FIELD", help_heading = READING)]
    pub partition_by: Option<PartitionBy>,

    /// Sort events by time, or keep the order of the file [default: time; for logs, the file unless it is reversed]
    #[arg(long, value_name = "time|file", value_parser = named(ORDERS), help_heading = READING)]
    pub sort: Option<Order>,

    /// Whether a client may invoke another operation after one that ended with info
    #[arg(long, value_name = "allow|reject", default_value = "reject")]
    #[arg(value_parser = named(PROCESS_REUSES), help_heading = READING)]
    pub process_reuse: ProcessReuse,

    /// Skip lines that are no operations, as in '"phase"|^#'
    #[arg(long, value_name = "REGEX", conflicts_with = "follow", help_heading = READING)]
    pub skip_lines: Option<regex_lite::Regex>,

    /// Whether to accept a JSON Lines file whose last line is incomplete
    #[arg(long, value_enum, default_value_t = Torn::Reject, help_heading = READING)]
    pub torn: Torn,

    /// Whether a return and an invocation with the same time are ordered by their lines, or overlap
    #[arg(long, value_name = "by-line|concurrent", default_value = "by-line")]
    #[arg(value_parser = named(EQUAL_TIMES), help_heading = READING)]
    pub equal_times: EqualTimes,

    /// Whether a read of nil means that the object was absent, or says nothing [default: absent; unconstrained with
    /// --initial]
    #[arg(long, value_name = "absent|unconstrained")]
    #[arg(value_parser = named(NIL_READS), help_heading = READING)]
    pub nil_read: Option<NilRead>,

    /// Whether a failed compare-and-set is a no-op, or also observed a value other than the expected one
    #[arg(long, value_name = "did-not-happen|observed-other")]
    #[arg(default_value = "did-not-happen", value_parser = named(FAILED_CAS), help_heading = READING)]
    pub failed_cas: FailedCas,

    /// Stop after this much wall time, for all files together [default: no limit]
    #[arg(long, value_name = "TIME", value_parser = seconds, help_heading = LIMITS)]
    pub budget: Option<Duration>,

    /// Maximum states to search per key [default: 20000000, or 100 per operation if that is more]
    #[arg(long, value_name = "N", help_heading = LIMITS)]
    pub max_states: Option<u64>,

    /// Approximate memory limit for reading a file, for the search of one key, and for a checker that does not search.
    /// `auto` is 75% of a container's limit, and at most 1GiB except for reading
    #[arg(long, value_name = "SIZE", default_value = "auto")]
    #[arg(value_parser = memory_or_auto::<1>, help_heading = LIMITS)]
    pub max_memory: usize,

    /// True if the user has chosen a value for `--failed-cas`, which may be its default.
    #[arg(skip)]
    pub has_failed_cas: bool,

    /// True if the user has given a size for `--max-memory`.
    #[arg(skip)]
    pub has_max_memory: bool,
}

const READING: &str = "How to read the history";
impl Options {
    /// Rejects combinations that make no sense.
    pub fn validate(&self) -> Result<(), Failure> {
        let has_levels = CheckerEntry::named(&self.model).is_some_and(CheckerEntry::has_levels);
        let why = if self.follow && self.files.len() > 1 {
            "--follow works with only one file; name only one".to_owned()
        } else if self.follow && self.equal_times == EqualTimes::Concurrent {
            "--equal-times concurrent needs the whole history; remove --follow".to_owned()
        } else if self.follow && self.initial == Some(Initial::FirstRead) {
            "--initial first-read needs the whole history; remove --follow".to_owned()
        } else if self.is_about_levels() && !has_levels {
            let model = &self.model;
            format!(
                "model {model} has no isolation levels; use --level and --order only with transactions, register, cas-register and kv"
            )
        } else {
            return Ok(());
        };
        Err(Failure::usage(why))
    }

    pub(super) fn is_about_levels(&self) -> bool {
        self.level.is_some() || self.order.is_some()
    }

    /// Starts the clock for reading and checking an input.
    pub fn allowance(&self, budget: Option<Duration>) -> Allowance {
        let memory = self.has_max_memory.then_some(self.max_memory);
        Allowance::new(budget, memory)
    }

    /// Returns the order in which events are taken.
    pub(super) fn sort(&self) -> Order {
        self.sort.unwrap_or_default()
    }
}

fn models() -> impl Iterator<Item = PossibleValue> {
    tribunal_checkers::registry()
        .iter()
        .map(|entry| PossibleValue::new(entry.name).aliases(entry.aliases))
        .chain(["raft", "paxos", "multi-paxos", "zab"].map(PossibleValue::new))
}

/// The initial value of objects.
#[derive(Clone, Debug, PartialEq)]
pub enum Initial {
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
                format!("not JSON: {error} (a string needs its own quotes: --initial '\"a\"')")
            })
    }
}

pub const PROCESS_REUSES: [(&str, ProcessReuse); 2] = [
    ("allow", ProcessReuse::Allow),
    ("reject", ProcessReuse::Reject),
];

pub const ORDERS: [(&str, Order); 2] = [("time", Order::Time), ("file", Order::File)];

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
