//! `tribunal convert`: converts a history from one format to another.

use std::path::PathBuf;

use tribunal_check::files::{self, HistoryOutput, Torn};
use tribunal_check::options::{ORDERS, PROCESS_REUSES};
use tribunal_check::{out_of_order, require_one_verdict};
use tribunal_engine::util::quantity::counted;
use tribunal_histories::format::{Column, Hints, Reading};
use tribunal_histories::{BuildOptions, Format, Order, ProcessReuse, Value};
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::progress::note;
use tribunal_session::input::allowance::Allowance;
use tribunal_session::options::values::named;

use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        ("tribunal convert history.edn history.jsonl", ""),
        (
            "tribunal convert jepsen.log history.edn --format jepsen-log",
            "",
        ),
        ("tribunal convert history.jsonl history.parquet", ""),
        ("zcat history.jsonl.gz | tribunal convert - - --to edn", ""),
    ],
    common: &["format", "to", "quiet"],
    notes: "The input is validated as by `check`. Only EDN has keywords and sets: other formats store them as strings \
            and lists, and it is an error if that would make two values equal. The output records the original \
            format, so reads of nil keep their meaning.\n\n\
            Exit codes: 0 converted, 64 not a valid history, 74 a file could not be read or written.",
};

/// Convert a history to another format
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    /// The history, or - for standard input
    #[arg(value_name = "IN")]
    input: PathBuf,

    /// The file to write, or - for standard output
    #[arg(value_name = "OUT")]
    output: PathBuf,

    /// Input format (see `tribunal list formats`) [default: detected from the content]
    #[arg(long, value_name = "FORMAT")]
    format: Option<Format>,

    /// Output format [default: from the file extension, or JSON Lines]
    #[arg(long, value_name = "FORMAT")]
    to: Option<Format>,

    /// Give a field or column a role, as in wait=duration_us,gave_up=unknown,note=ignore
    #[arg(long, value_name = "NAME=ROLE", value_delimiter = ',')]
    column: Vec<Column>,

    /// Whether a client may invoke another operation after one that ended with info
    #[arg(long, value_name = "allow|reject", default_value = "reject", value_parser = named(PROCESS_REUSES))]
    process_reuse: ProcessReuse,

    /// Sort events by time, or keep the order of the file
    #[arg(long, value_name = "time|file", default_value = "time", value_parser = named(ORDERS))]
    sort: Order,

    /// Whether to accept a JSON Lines file whose last line is incomplete
    #[arg(long, value_enum, default_value_t = Torn::Reject)]
    torn: Torn,

    /// Print only errors
    #[arg(short, long)]
    quiet: bool,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let output = HistoryOutput::new(&args.output, args.to)?;
    let options = BuildOptions {
        process_reuse: args.process_reuse,
        order: args.sort,
    };
    let at = |failure: Failure| Failure {
        message: format!("{}: {failure}", args.input.display()),
        ..failure
    };
    let hints = Hints {
        columns: args.column.clone(),
        initial: Some(Value::Nil),
        ..Hints::default()
    };
    let (reading, alternatives) = files::load(
        &args.input,
        args.format,
        options,
        args.torn,
        (&hints, None),
        &Allowance::new(None, Some(usize::MAX)),
    )
    .map_err(at)?;
    require_one_verdict(&reading, &alternatives).map_err(at)?;

    let Reading { loaded, mapping } = reading;
    let history = &loaded.history;
    // Only EDN distinguishes keywords from texts, and sets from lists.
    if output.format != Format::Edn
        && let Some((one, other)) = history.same_in_json()
    {
        return Err(at(Failure::usage(format!(
            "the output format cannot tell {one} from {other}; use `--to edn`"
        )))
        .into());
    }

    output.write_history(history, loaded.origin)?;
    if args.quiet {
        return Ok(Exit::Valid);
    }

    if !mapping.0.is_empty() {
        note(&format!("read as {mapping}"));
    }
    if let Some(disorder) = loaded.disorder {
        note(&out_of_order(disorder));
    }
    if let Some(path) = &output.file {
        let events = counted(history.len() as u64, "event");
        note(&format!("wrote {events} to {}", path.display()));
    }
    Ok(Exit::Valid)
}
