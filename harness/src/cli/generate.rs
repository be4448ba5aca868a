//! `tribunal generate`: writes synthetic histories that are known to be valid or invalid.

use std::path::PathBuf;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use tribunal_checkers::transactions::level::Isolation;
use tribunal_engine::quantity::{counted, grouped};
use tribunal_histories::synthetic::{self, ANOMALIES, Anomaly, Invalid};
use tribunal_histories::{Format, Kind, Synthesis, SyntheticModel};
use tribunal_report::progress::{Progress, note};

use super::histories::HistoryOutput;
use super::{Exit, Failure, interrupt, interrupted, named, seed};

const EXAMPLES: &str = "\
Examples:
  tribunal generate --model register --unique --ops 1000000 -o register.jsonl
  tribunal generate --model cas --concurrency 10 --crashed 20 --invalid late -o wrong.edn
  tribunal generate --model kv --keys 1000 --seed 7 | tribunal check - --model kv
  tribunal generate --model txn-list-append --invalid late --level snapshot-isolation -o skew.edn

A simulation of a linearizable object: so many clients are always busy, an operation takes from 1 to 2,000 µs and takes
effect at some moment in between. A crashed operation ends in info, and half of those take effect, perhaps much later.
An invalid history has one wrong result, which no order of the operations explains. Transactions are strictly
serializable; an invalid history has a few that hold --level and break the next. The same arguments always give the same
history. Ends with 0 when it is written, 74 if that failed.";

/// Generate a history that is known to be valid or invalid
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The kind of object, with the same names as in `tribunal check --model`
    #[arg(short, long, value_name = "MODEL", default_value = "register", value_parser = model())]
    model: SyntheticModel,

    /// The number of operations
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=2_000_000_000))]
    ops: u64,

    /// The number of clients that are busy at the same time
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    concurrency: u32,

    /// The number of objects. With more than one, every event has a key, or every step of a transaction
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    keys: u32,

    /// Write or insert each value only once, instead of using the numbers from 0 to 4
    #[arg(long)]
    unique: bool,

    /// The number of operations that end with info
    #[arg(long, value_name = "N", default_value_t = 0)]
    crashed: u64,

    /// Where to put a wrong result: after 5 % of the operations, after 95 %, or nowhere
    #[arg(long, value_name = "WHERE", default_value = "none", value_parser = named(MISTAKES))]
    invalid: Mistake,

    /// The strongest isolation level of invalid transactions with `--order none`: see `tribunal list levels` [default:
    /// read-uncommitted]
    #[arg(long, value_name = "LEVEL", value_parser = anomaly)]
    level: Option<&'static Anomaly>,

    /// The seed of the history
    #[arg(long, value_name = "S", default_value = "0", value_parser = seed)]
    seed: u64,

    /// The file to write; - for standard output
    #[arg(short, long, value_name = "FILE", default_value = "-")]
    output: PathBuf,

    /// The format to write [default: as the file's name says, or JSON Lines]: see `tribunal list formats`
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
    found.ok_or_else(|| format!("`{name}` is about an order too; name a level alone"))
}

/// The number of operations between two updates of the progress, which also check for Ctrl-C.
const LOOK_EVERY: u64 = 1 << 14;

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let anomaly = args.level.unwrap_or(&ANOMALIES[0]);
    args.check_flags(anomaly)?;
    let synthesis = Synthesis {
        concurrency: args.concurrency,
        keys: args.keys,
        unique: args.unique,
        crashed: args.crashed,
        invalid: args.invalid,
        anomaly,
        seed: args.seed,
        ..Synthesis::new(args.model, args.ops)
    };
    let output = HistoryOutput::new(&args.output, args.to);
    interrupt::listen()?;
    let mut progress = Progress::without_end(args.quiet);
    let mut begun = 0;
    let mut is_cut_short = false;
    output.write(output.format, |writer| {
        for event in synthesis.events() {
            begun += u64::from(event.kind == Kind::Invoke);
            // Reading the clock takes longer than creating an event.
            if event.kind == Kind::Invoke && begun.is_multiple_of(LOOK_EVERY) {
                progress.tick(&format!("{} of {}", grouped(begun), grouped(args.ops)));
                is_cut_short = interrupted();
                if is_cut_short {
                    break;
                }
            }
            writer.write(&event)?;
        }
        Ok(())
    })?;
    progress.finish();
    let operations = counted(begun, "operation");
    if is_cut_short {
        note(&format!(
            "interrupted: only the first {operations} were written, and what was to be wrong may be missing"
        ));
        return Ok(Exit::Interrupted);
    }

    if let Some(path) = output.file.filter(|_| !args.quiet) {
        let (model, path) = (args.model.name, path.display());
        let answer = args.invalid.map_or("valid", |_| "invalid");
        note(&format!("{operations} of {model}, {answer}, in {path}"));
    }
    Ok(Exit::Valid)
}

impl Args {
    /// Rejects combinations of flags that no history can satisfy.
    fn check_flags(&self, anomaly: &Anomaly) -> Result<(), Failure> {
        let (ops, size, model) = (self.ops, anomaly.size(), self.model.name);
        let has_levels = model.starts_with("txn-");
        let why = if self.level.is_some() && !has_levels {
            format!(
                "{model} has no isolation levels: --level is for txn-list-append and txn-rw-register"
            )
        } else if self.level.is_some() && self.invalid.is_none() {
            "--level says what invalid transactions hold; add --invalid early or late".to_owned()
        } else if has_levels && self.invalid.is_some() && ops < size {
            let level = anomaly.holds;
            format!("--ops {ops}: it takes {size} transactions to hold {level} and no more")
        } else {
            return Ok(());
        };
        Err(Failure::usage(why))
    }
}
