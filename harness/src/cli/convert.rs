//! `tribunal convert`: converts a history from one format to another.

use std::path::PathBuf;

use tribunal_engine::quantity::counted;
use tribunal_histories::format::CannotWrite;
use tribunal_histories::{BuildOptions, EventRecord, Format, Kind, Order, ProcessReuse};
use tribunal_report::progress::note;

use super::check::options::{ORDERS, PROCESS_REUSES};
use super::check::out_of_order;
use super::histories::{self, HistoryOutput, Torn, format_of_name};
use super::{Exit, Failure, named};

const EXAMPLES: &str = "\
Examples:
  tribunal convert history.edn history.jsonl
  tribunal convert jepsen.log history.edn --from jepsen-log
  tribunal convert history.jsonl history.parquet
  zcat history.jsonl.gz | tribunal convert - - --to edn

The history is read and put to the rules of histories first: what `tribunal check` refuses is not converted. JSON has
neither keywords nor sets, so EDN loses them on its way through any other format; where two values would become one, it
is an error. The file says which format it came from, so that its reads of nil go on meaning what they meant. Ends with 0 when it is written, 64 if
it is not a history, 74 if it cannot be read or written.";

/// Convert a history to another format
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The history; - for standard input
    #[arg(value_name = "IN")]
    input: PathBuf,

    /// The file to write; - for standard output
    #[arg(value_name = "OUT")]
    output: PathBuf,

    /// The format of the history [default: recognised by content]: see `tribunal list formats`
    #[arg(long, value_name = "FORMAT")]
    from: Option<Format>,

    /// The format to write [default: as the file's name says, or JSON Lines]
    #[arg(long, value_name = "FORMAT")]
    to: Option<Format>,

    /// Whether a process may invoke another operation after one that ended with info
    #[arg(long, value_name = "allow|reject", default_value = "reject", value_parser = named(PROCESS_REUSES))]
    process_reuse: ProcessReuse,

    /// The order of events if lines are not sorted by time: by time, or as in the file
    #[arg(long, value_name = "time|file", default_value = "time", value_parser = named(ORDERS))]
    order: Order,

    /// Whether to convert the complete lines of a JSON Lines file whose last line is cut off
    #[arg(long, value_enum, default_value_t = Torn::Reject)]
    torn: Torn,

    /// Print nothing
    #[arg(short, long)]
    quiet: bool,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let options = BuildOptions {
        process_reuse: args.process_reuse,
        order: args.order,
    };
    let at = |failure: Failure| Failure {
        message: format!("{}: {failure}", args.input.display()),
        ..failure
    };
    let loaded = histories::load(&args.input, args.from, options, args.torn).map_err(at)?;
    if let (None, Some(named)) = (args.to, format_of_name(&args.output))
        && !named.is_written()
    {
        return Err(Failure::usage(format!(
            "{}: {}; --to names the format, whatever the file is called",
            args.output.display(),
            CannotWrite::OnlyRead(named)
        ))
        .into());
    }

    let output = HistoryOutput::new(&args.output, args.to);
    let history = &loaded.history;
    // Only EDN distinguishes keywords from texts, and sets from lists.
    if output.format != Format::Edn
        && let Some((one, other)) = history.same_in_json()
    {
        return Err(at(Failure::usage(format!(
            "{one} and {other} are two values, and this format has one spelling for both: write EDN"
        )))
        .into());
    }

    // If an invocation was not recorded, writing it would claim to know when its operation began.
    let is_recorded = |event: &EventRecord| !history.is_untimed() || event.kind != Kind::Invoke;
    output.write(loaded.origin, |writer| {
        { history.records().filter(is_recorded) }.try_for_each(|event| writer.write(&event))
    })?;
    if args.quiet {
        return Ok(Exit::Valid);
    }

    if let Some(disorder) = loaded.disorder {
        note(&out_of_order(disorder));
    }
    if let Some(path) = &output.file {
        let events = counted(history.len() as u64, "event");
        note(&format!("{events} in {}", path.display()));
    }
    Ok(Exit::Valid)
}
