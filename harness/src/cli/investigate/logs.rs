//! `tribunal logs`: prints the timeline of a run.

use std::path::PathBuf;

use clap::builder::PossibleValuesParser;
use regex_lite::Regex;
use tribunal_audit::{timeline, world};
use tribunal_engine::run::events::{GROUPS, TIMELINE_VERSION, Timeline};
use tribunal_engine::util::moment::Moment;
use tribunal_report::directory::refuse_newer;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::progress::Progress;
use tribunal_report::progress::note;
use tribunal_report::timeline::{place, rows, what};
use tribunal_report::{escape, json, terminal};
use tribunal_session::files::WORLD_FILE;
use tribunal_session::interrupt;
use tribunal_session::options::{MessageFormat, OUT_DIR};

use crate::cli::files::recording;
use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        (
            "tribunal logs --around failure",
            "what led up to the latest failure",
        ),
        (
            "tribunal logs --node n2 --kind log,disk",
            "what n2 logged and stored",
        ),
        ("tribunal logs --grep 'term [0-9]+'", "search all events"),
    ],
    common: &["node", "around", "grep", "kind", "causes"],
    notes: "Each line has a step, the seconds since the test began, a place and a text. The steps are those of the \
            report, and of the shrunk run if there is one.",
};

/// Print the operations, faults, messages, disk events and log lines of an audit
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    /// A run folder, one of its nodes/*, or a failure's folder or ID [default: the latest run]
    run: Option<PathBuf>,

    /// Only the events of these nodes, and faults
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    node: Vec<String>,

    /// Only the events near a step (17), a time (2.5s), `failure`, or the first log line that matches a pattern
    #[arg(long, value_name = "MOMENT")]
    around: Option<Moment>,

    /// How many events to show on each side of that moment
    #[arg(
        short = 'C',
        long,
        value_name = "N",
        default_value_t = 25,
        requires = "around"
    )]
    context: usize,

    /// Only the events that match a regular expression
    #[arg(long, value_name = "PATTERN")]
    grep: Option<Regex>,

    /// Only these kinds of events
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(GROUPS))]
    kind: Vec<String>,

    /// Only the causal past of the failure
    #[arg(long)]
    causes: bool,

    /// Print recurring messages, such as heartbeats, instead of folding them
    #[arg(long)]
    heartbeats: bool,

    /// Show the run as it was before shrinking
    #[arg(long)]
    original: bool,

    /// Print text, or JSON Lines in which no events are folded
    #[arg(long, value_name = "FORMAT", default_value = "human")]
    #[arg(env = "TRIBUNAL_MESSAGE_FORMAT")]
    message_format: MessageFormat,

    /// The directory that holds the run folders
    #[arg(long, value_name = "DIR", default_value = OUT_DIR, env = "TRIBUNAL_OUT_DIR")]
    out_dir: PathBuf,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let run = recording::run_or_failure(args.run.as_deref(), &args.out_dir);
    let mut folder = recording::folder_of_nodes(&run)?;
    if args.original {
        folder = recording::before_shrinking(&folder);
    }

    let timeline = match timeline::read(&folder) {
        Ok(timeline) => timeline,
        Err(error) => {
            let file = folder.join(timeline::FILE);
            refuse_newer::<TIMELINE_VERSION>(&file)?;
            if !folder.join(WORLD_FILE).is_file() {
                return Err(Failure::cannot("read", &file)(error).into());
            }
            interrupt::listen()?;
            Progress::during("repeating the run", false, || {
                world::timeline(&folder, &interrupted)
            })?
        }
    };

    let is_json = args.message_format == MessageFormat::Json;
    let is_folded = !is_json && !args.heartbeats && args.grep.is_none();
    let indexes = selected(&timeline, args, is_folded).map_err(Failure::usage)?;
    if indexes.is_empty() {
        note("note: no event matches");
    }
    if is_json {
        for index in indexes {
            terminal::print(&json::step(&timeline, index).to_string());
        }
    } else {
        for row in rows(&timeline, &indexes, is_folded) {
            terminal::print(&escape::line(&row));
        }
    }
    Ok(Exit::Valid)
}

/// Returns the indexes of the events that pass all filters.
fn selected(timeline: &Timeline, args: &Args, is_folded: bool) -> Result<Vec<usize>, String> {
    if args.causes && timeline.failure.is_none() {
        return Err("the run did not fail; remove --causes".to_owned());
    }
    let lanes = args
        .node
        .iter()
        .map(|name| timeline::lane(timeline, name).map(Some));
    let lanes = lanes.collect::<Result<Vec<_>, _>>()?;
    let is_match = |regex: &Regex, index: usize| {
        let event = &timeline.events[index];
        regex.is_match(&what(timeline, index, &event.text))
            || regex.is_match(&place(timeline, event))
    };
    let passes = |index: &usize| {
        let event = &timeline.events[*index];
        (lanes.is_empty()
            || event.lane.is_none()
            || lanes.contains(&event.lane)
            || lanes.contains(&event.to))
            && (args.kind.is_empty() || args.kind.iter().any(|kind| kind == event.kind.group()))
            && (!args.causes || event.is_cause)
            && args
                .grep
                .as_ref()
                .is_none_or(|regex| is_match(regex, *index))
    };
    let mut indexes: Vec<_> = (0..timeline.events.len()).filter(passes).collect();

    if let Some(moment) = &args.around {
        let center = timeline::find(timeline, moment)?;
        // Folded heartbeats do not count.
        let counts = |index: &&usize| !is_folded || !timeline.events[**index].is_heartbeat;
        let first = indexes
            .iter()
            .rev()
            .filter(|it| **it < center)
            .filter(counts)
            .take(args.context)
            .last();
        let last = indexes
            .iter()
            .filter(|it| **it > center)
            .filter(counts)
            .take(args.context)
            .last();
        let near = *first.unwrap_or(&center)..=*last.unwrap_or(&center);
        indexes.retain(|index| near.contains(index));
    }
    Ok(indexes)
}
