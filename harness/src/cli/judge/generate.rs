//! `tribunal generate`: writes synthetic histories that are known to be valid or invalid.

use std::path::PathBuf;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use tribunal_check::files::HistoryOutput;
use tribunal_checkers::transactions::level::Isolation;
use tribunal_engine::plan::model::ModelTraits;
use tribunal_engine::util::parse::seed;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::synthetic::{self, ANOMALIES, Anomaly, Invalid};
use tribunal_histories::{Format, Synthesis, SyntheticModel};
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::progress::{Progress, note};
use tribunal_session::interrupt;
use tribunal_session::options::values::named;

use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        (
            "tribunal generate -m register --unique --ops 1000000 -o register.jsonl",
            "",
        ),
        (
            "tribunal generate -m cas-register --clients 10 --crashed 20 --invalid late -o wrong.edn",
            "",
        ),
        (
            "tribunal generate -m kv --keys 1000 --seed 7 | tribunal check - -m kv",
            "",
        ),
        (
            "tribunal generate -m txn-list-append --invalid late --level snapshot-isolation -o skew.edn",
            "",
        ),
    ],
    common: &[
        "model", "ops", "clients", "keys", "unique", "crashed", "invalid", "seed", "output",
    ],
    notes: "Simulates a linearizable object whose clients are always busy. An operation takes 1 to 2,000 µs, and takes \
            effect at some point in that time. A crashed operation ends in info; half of these take effect, possibly \
            much later. An invalid history has one result that no linearization explains. Transactions are strictly \
            serializable, except for a few in an invalid history, which satisfy --level and violate the next stronger \
            level. The same arguments always give the same history.\n\n\
            Exit codes: 0 written, 74 the file could not be written.",
};

/// The most clients, and the most keys.
const COUNT_MAX: i64 = 1_000_000;

/// Generate a history that is known to be valid or invalid
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    /// The kind of object, named as in `tribunal check`
    #[arg(short, long, value_name = "MODEL", default_value = "register", value_parser = model())]
    model: SyntheticModel,

    /// Number of operations
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=2_000_000_000))]
    ops: u64,

    /// Number of concurrent clients
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=COUNT_MAX))]
    clients: u32,

    /// Number of keys. With more than one, every operation names its key
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=COUNT_MAX))]
    keys: u32,

    /// Write or insert each value only once, instead of using the numbers from 0 to 4
    #[arg(long)]
    unique: bool,

    /// Number of operations that end with info
    #[arg(long, value_name = "N", default_value_t = 0)]
    crashed: u64,

    /// Where to put a wrong result: after 5% of the operations, after 95%, or nowhere
    #[arg(long, value_name = "WHERE", default_value = "none", value_parser = named(MISTAKES))]
    invalid: Mistake,

    /// The strongest isolation level that invalid transactions satisfy (see `tribunal list levels`) [default:
    /// read-uncommitted]
    #[arg(long, value_name = "LEVEL", value_parser = anomaly)]
    level: Option<&'static Anomaly>,

    /// The seed of the history
    #[arg(long, value_name = "S", default_value = "0", value_parser = seed)]
    seed: u64,

    /// The file to write, or - for standard output
    #[arg(short, long, value_name = "FILE", default_value = "-")]
    output: PathBuf,

    /// Output format (see `tribunal list formats`) [default: from the file extension, or JSON Lines]
    #[arg(long, value_name = "FORMAT")]
    to: Option<Format>,

    /// Print no progress
    #[arg(short, long)]
    quiet: bool,
}

/// Where a history is wrong, if it is. This alias prevents clap from treating the flag as optional.
type Mistake = Option<Invalid>;

const MISTAKES: [(&str, Mistake); 3] = [
    ("early", Some(Invalid::Early)),
    ("late", Some(Invalid::Late)),
    ("none", None),
];

fn model() -> impl TypedValueParser<Value = SyntheticModel> {
    let names = synthetic::registry()
        .iter()
        .map(|model| PossibleValue::new(model.name).aliases(model.aliases));
    PossibleValuesParser::new(names)
        .try_map(|name| SyntheticModel::named(&name).ok_or("no such model"))
}

/// Returns the anomaly whose strongest satisfied level has this name.
fn anomaly(text: &str) -> Result<&'static Anomaly, String> {
    let level = text.parse::<Isolation>()?;
    let name = level.to_string();
    let found = ANOMALIES.iter().find(|anomaly| anomaly.holds == name);
    found.ok_or_else(|| format!("`{name}` also constrains the order of transactions; use a level without strong- or strong-session-"))
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let anomaly = args.level.unwrap_or(&ANOMALIES[0]);
    args.check_flags(anomaly)?;
    let synthesis = Synthesis {
        concurrency: args.clients,
        keys: args.keys,
        unique: args.unique,
        crashed: args.crashed,
        invalid: args.invalid,
        anomaly,
        seed: args.seed,
        ..Synthesis::new(args.model, args.ops)
    };
    let output = HistoryOutput::new(&args.output, args.to)?;
    interrupt::listen()?;
    let mut progress = Progress::without_end(args.quiet);
    let mut is_interrupted = false;
    let invoked = output.write_synthesis(synthesis, &mut |invoked| {
        progress.tick(&format!("{} of {}", grouped(invoked), grouped(args.ops)));
        is_interrupted = interrupted();
        !is_interrupted
    })?;
    progress.finish();
    let operations = counted(invoked, "operation");
    if is_interrupted {
        note(&format!(
            "interrupted: only the first {operations} were written, so the history may lack its anomaly"
        ));
        return Ok(Exit::Interrupted);
    }

    if let Some(path) = output.file.filter(|_| !args.quiet) {
        let (model, path) = (args.model.name, path.display());
        let verdict = args.invalid.map_or("a valid", |_| "an invalid");
        note(&format!(
            "wrote {verdict} {model} history of {operations} to {path}"
        ));
    }
    Ok(Exit::Valid)
}

impl Args {
    /// Rejects combinations of flags that no history can satisfy.
    fn check_flags(&self, anomaly: &Anomaly) -> Result<(), Failure> {
        let (ops, size, model) = (self.ops, anomaly.size(), self.model.name);
        let has_levels = ModelTraits::of(model).has_isolation_levels;
        let why = if self.level.is_some() && !has_levels {
            format!(
                "{model} has no isolation levels; use --level only with txn-list-append or txn-rw-register"
            )
        } else if self.level.is_some() && self.invalid.is_none() {
            "--level only applies to invalid histories; add `--invalid early` or `--invalid late`"
                .to_owned()
        } else if has_levels && self.invalid.is_some() && ops < size {
            let level = anomaly.holds;
            format!(
                "--ops {ops} is too small: an anomaly that {level} allows needs {size} transactions"
            )
        } else {
            return Ok(());
        };
        Err(Failure::usage(why))
    }
}
