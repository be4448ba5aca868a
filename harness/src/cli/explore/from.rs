//! `tribunal explore --from`: finds the shortest trace that leads to a known failure.

use std::fmt::Write;
use std::path::Path;

use serde_json::json;
use tribunal_checkers::{Answer, Limits};
use tribunal_engine::judge::takes_time;
use tribunal_engine::quantity::grouped;
use tribunal_histories::Trace;
use tribunal_protocols::any::Implementation;
use tribunal_simulator::nearest::{SearchReport, shorten, shortest_within};
use tribunal_simulator::replay::replay;
use tribunal_simulator::shrink::Shrunk;

use super::answer::keep;
use super::flags::Args;
use super::text::{places, why};
use super::watch::Watcher;
use crate::cli::replay::{protocol_of, read_trace};
use crate::cli::{Exit, Failure, interrupt, interrupted, unless_interrupted};

pub(super) fn run(args: &Args, path: &Path) -> anyhow::Result<Exit> {
    let trace = read_trace(path)?;
    let protocol = protocol_of(&trace)?;
    must_fail(protocol, &trace, path)?;
    interrupt::listen()?;
    let mut watcher = Watcher::new(args.is_quiet(), args.time, args.memory);
    let mut watch = |progress: &_| watcher.look(progress);
    let (limits, states) = (Limits::default(), args.states);
    let shortened = shorten(protocol, &trace, limits, states, &interrupted, &mut watch);
    let shortened = shortened.map_err(Failure::usage)?;
    let elapsed = watcher.finish();
    let text = format!(
        "INVALID  {} is violated after {} steps: {}\n  {} steps in {}, {} when steps had been taken out, \
         {} when others had been tried, in {:.1} s\n{}{}",
        shortened.trace.end.violated,
        shortened.to,
        describe(&shortened),
        shortened.from,
        path.display(),
        shortened.shrunk,
        shortened.to,
        elapsed.as_secs_f64(),
        searches(&shortened.searches),
        places(&args.output),
    );
    let json = json!({
        "protocol": trace.header.protocol,
        "violated": shortened.trace.end.violated,
        "steps": { "found": shortened.from, "shrunk": shortened.shrunk, "shortest": shortened.to },
        "minimal": shortened.minimal,
        "complete": shortest_within(&shortened.searches),
        "searches": shortened.searches,
        "seconds": elapsed.as_secs_f64(),
    });

    args.message_format.print(&text, &json);
    keep(&args.output, protocol, &shortened.trace);
    Ok(unless_interrupted(Exit::Invalid))
}

pub(crate) fn must_fail(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    path: &Path,
) -> Result<(), Failure> {
    let replayed = replay(protocol, trace, Limits::default(), &mut |_| {});
    let replayed = replayed.map_err(Failure::usage)?;
    let fails = replayed.verdict.answer() == Answer::Invalid && !replayed.violated.is_empty();
    match fails && !takes_time(&replayed.violated) {
        true => Ok(()),
        false => Err(nothing_to_shrink(path)),
    }
}

/// Returns the error for a trace whose steps do not fail.
pub(crate) fn nothing_to_shrink(path: &Path) -> Failure {
    Failure::usage(format!(
        "{}: its steps do not fail when they are taken again, so there is nothing to shrink",
        path.display()
    ))
}

/// Describes the result of the searches around a trace in a few words.
pub(crate) fn describe(shortened: &Shrunk) -> String {
    let mut searches = shortened.searches.iter();
    let cut = searches.find_map(|search| search.cut.as_ref());
    let complete = shortest_within(&shortened.searches).map(|scope| scope.text());
    match (cut, complete) {
        (None, None) => "its neighbourhood was not searched".to_owned(),
        (None, Some(_)) => "the shortest within its neighbourhood".to_owned(),
        (Some(cut), Some(within)) => {
            format!("the shortest with {within}; further on, {}", why(cut))
        }
        (Some(cut), None) => format!("the shortest that was found, but {}", why(cut)),
    }
}

pub(crate) fn searches(searches: &[SearchReport]) -> String {
    if searches.is_empty() {
        return "  what must hold in the end is not searched for: a cluster without time to get there fails too"
            .to_owned();
    }
    let mut text =
        "  the same timers, crashes and requests, each at most as often; and of messages:"
            .to_owned();

    for search in searches {
        let found = match (search.found, &search.cut) {
            (Some(steps), _) => format!("{steps} steps"),
            (None, None) => "nothing shorter".to_owned(),
            (None, Some(cut)) => why(cut),
        };
        let _ = write!(
            text,
            "\n    {}: up to {} steps, {} states: {found}",
            search.scope.text(),
            search.depth,
            grouped(search.progress.distinct as u64),
        );
    }
    text
}
