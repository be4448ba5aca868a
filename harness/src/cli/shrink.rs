//! `tribunal shrink`: makes a failing trace as small as possible.

use std::path::PathBuf;
use std::time::Duration;

use tribunal_audit::maelstrom;
use tribunal_checkers::{Answer, Limits};
use tribunal_engine::command;
use tribunal_engine::deadline::Deadline;
use tribunal_engine::quantity;
use tribunal_histories::Trace;
use tribunal_report::terminal;
use tribunal_simulator::nearest::shorten;
use tribunal_simulator::shrink::{Shrunk, shrink};

use super::explore::{Watcher, from};
use super::replay::{in_scratch_folder, protocol_of, read_trace};
use super::{Exit, Failure, OnOff, interrupt, interrupted, unless_interrupted};

/// Shrink a failing trace, so that it still fails for the same reason
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  tribunal shrink trace.full.jsonl
  tribunal shrink trace.full.jsonl -o small.jsonl --budget 5m --states 5000000
  tribunal shrink trace.full.jsonl --search off         only take steps out

First steps are taken out, as long as what is left still fails. Then the neighbourhood of what is left is searched for
a shorter way to the same failure, as `tribunal explore --from` does. No step can be taken out of what remains.")]
pub(crate) struct Args {
    /// The trace
    trace: PathBuf,

    /// The file for the smaller trace [default: next to the trace, as *.small.jsonl]
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,

    /// Stop after this time, with the smallest trace so far
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = quantity::duration)]
    budget: Duration,

    /// Whether to search for shorter traces nearby when no more steps can be removed
    #[arg(long, value_name = "WHETHER", default_value = "on")]
    search: OnOff,

    /// The most states to search for each size of the neighbourhood
    #[arg(long, value_name = "N", default_value = "1000000")]
    states: usize,

    /// Stop the search when the process uses this much memory
    #[arg(long, value_name = "SIZE", default_value = "4GiB", value_parser = quantity::bytes)]
    memory: usize,

    /// Print no progress
    #[arg(short, long)]
    quiet: bool,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let trace = read_trace(&args.trace)?;
    interrupt::listen()?;
    let deadline = Deadline::in_time(args.budget);
    let stop = || interrupted() || deadline.is_over();
    let is_audit = trace.header.protocol == maelstrom::SUBJECT;
    let shortened = match is_audit {
        true => audit(args, &trace, &stop)?,
        false => simulation(args, &trace, &stop)?,
    };
    let beside = || args.trace.with_extension("small.jsonl");
    let output = args.output.clone().unwrap_or_else(beside);
    tribunal_report::folder::write_trace(&output, &shortened.trace)?;
    let bound = match shortened.minimal {
        true => "no step can be left out",
        false => "stopped at its bound",
    };
    let mut searched = String::new();
    // The steps of an audited program cannot be searched.
    if args.search == OnOff::On && !is_audit {
        let searches = from::searches(&shortened.searches);
        searched = format!("; {}\n{searches}", from::describe(&shortened));
    }

    terminal::print(&format!(
        "shrunk {} → {} steps, {} tried; {bound}; it still violates {}{searched}\n  trace    {}\n  replay   {} -v",
        shortened.from,
        shortened.to,
        shortened.tried,
        shortened.trace.end.violated,
        output.display(),
        command::of_trace(&output)
    ));
    Ok(unless_interrupted(Exit::Valid))
}

fn simulation(args: &Args, trace: &Trace, stop: &dyn Fn() -> bool) -> Result<Shrunk, Failure> {
    let protocol = protocol_of(trace)?;
    from::must_fail(protocol, trace, &args.trace)?;
    let limits = Limits::default();
    let shortened = match args.search {
        OnOff::On => {
            let mut watcher = Watcher::new(args.quiet, args.budget, args.memory);
            let mut watch = |progress: &_| watcher.look(progress);
            let states = Some(args.states);
            let shortened = shorten(protocol, trace, limits, states, stop, &mut watch);
            watcher.finish();
            shortened
        }
        OnOff::Off => shrink(protocol, trace, limits, stop),
    };
    shortened.map_err(Failure::usage)
}

/// Shrinks the trace of an audit. Its neighbourhood cannot be searched, because that needs a `Cluster` of our own
/// nodes.
fn audit(args: &Args, trace: &Trace, stop: &dyn Fn() -> bool) -> Result<Shrunk, Failure> {
    let replayed = in_scratch_folder(|folder| maelstrom::replay(trace, folder))?;
    if replayed.run.verdict.answer() != Answer::Invalid {
        return Err(from::nothing_to_shrink(&args.trace));
    }
    in_scratch_folder(|folder| maelstrom::shrink(trace, folder, stop))
}
