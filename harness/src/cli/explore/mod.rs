//! `tribunal explore`: visits every run of a small cluster within bounds.

mod answer;
mod bounds;
mod brief;
pub(crate) mod flags;
pub(crate) mod from;
mod grid;
mod junit;
mod searched;
mod serve;
mod spread;
mod text;
mod watch;
mod wider;

pub(crate) use bounds::reductions;
pub(crate) use flags::Args;

use tribunal_checkers::Answer;
use tribunal_engine::quantity::grouped;
use tribunal_exploration::Cut;
use tribunal_protocols::explored::SearchPreset;
use tribunal_protocols::registry::Protocol;
use tribunal_simulator::explore::{Exploration, why_cut};
use tribunal_simulator::runner::runner;

use super::{Exit, Failure, interrupt, interrupted, protocol_named, unless_interrupted};
use answer::finish;
use searched::FinishedSearch;
pub(crate) use watch::Watcher;

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    if let Some(trace) = &args.from {
        return from::run(args, trace);
    }
    if args.grid {
        return grid::run(args);
    }

    let protocol = protocol_named(&args.protocol)?;
    if let Some(budget) = args.budget {
        return spread::run(args, protocol, budget);
    }

    let usual = match row_of(args, protocol)? {
        Some(row) => &args.with_row(protocol.name, row)?,
        None => args,
    };
    if let Some(address) = args.serve {
        return serve::run(usual, protocol, address);
    }

    interrupt::listen()?;

    // `tribunal explore raft` without further flags makes a few small searches first. Each is for something that the
    // default search does not reach.
    let presets = match args.row.is_none() && args.has_no_bounds() {
        true => runner(protocol).quick(),
        false => &[],
    };
    let mut small = Vec::new();
    for (place, preset) in (1..).zip(presets) {
        let args = args.with_row(protocol.name, preset)?;
        let searched = FinishedSearch::of(&args, protocol)?;
        if searched.answer() == Answer::Invalid {
            let (name, about, all) = (preset.name, preset.about, presets.len());
            let text = format!(
                "search    {name} ({about}), the {} of {all}",
                ordinal(place)
            );
            finish(&args, &searched, Some(&text));
            return Ok(unless_interrupted(Exit::Invalid));
        }
        small.push((preset.name, searched.explored));
        if interrupted() {
            break;
        }
    }

    let mut searched = FinishedSearch::of(usual, protocol)?;
    let mut before = (!small.is_empty()).then(|| add(small, protocol, &mut searched.explored));
    if let Some(before) = &mut before
        && searched.answer() != Answer::Invalid
    {
        let widened = wider::search(args, protocol, presets)?;
        if let Some((args, searched, text)) = &widened.violated {
            finish(args, searched, Some(text));
            return Ok(unless_interrupted(Exit::Invalid));
        }
        *before += &widened.line(protocol.name);
    }
    finish(usual, &searched, before.as_deref());
    Ok(unless_interrupted(searched.answer()))
}

/// Adds the results of the small searches to the default one: probes that were hit, properties that were tested, and
/// why a search ended before it was complete. Returns a line about them.
fn add(small: Vec<(&str, Exploration)>, protocol: &Protocol, usual: &mut Exploration) -> String {
    let (mut states, mut walks, mut bounded) = (0, 0, 0);
    for (name, explored) in small {
        states += explored.progress.distinct;
        usual.probes.extend(explored.probes);
        usual.tested.extend(explored.tested);
        match explored.cut {
            None | Some(Cut::Unjudged) => continue,
            Some(Cut::RandomWalks) => walks += 1,
            Some(_) => bounded += 1,
        }
        let why = match explored.cut {
            Some(Cut::Stopped(why)) => why,
            Some(cut @ Cut::Unanswered(_)) => why_cut(&cut),
            _ => continue,
        };
        if usual.counterexample.is_none() {
            let why = format!("{why} in the search `{name}`");
            usual.cut.get_or_insert(Cut::Stopped(why));
        }
    }

    for seen in [&mut usual.probes, &mut usual.tested] {
        seen.sort_unstable();
        seen.dedup();
    }

    let ends = match bounded {
        0 => String::new(),
        bounded => format!(", {bounded} not to their end"),
    };
    format!(
        "before    {} small searches of what else the protocol does, {walks} of them random walks{ends}: \
         nothing wrong in {} states",
        runner(protocol).quick().len(),
        grouped(states as u64),
    )
}

/// Returns `1st`, `2nd`, `11th`.
fn ordinal(number: usize) -> String {
    let ending = match (number % 100, number % 10) {
        (11..=13, _) => "th",
        (_, 1) => "st",
        (_, 2) => "nd",
        (_, 3) => "rd",
        _ => "th",
    };
    format!("{number}{ending}")
}

/// Returns the recommended search that the user named, or the first one if the user gave no bounds.
fn row_of(args: &Args, protocol: &Protocol) -> Result<Option<&'static SearchPreset>, Failure> {
    let (grid, quick) = (runner(protocol).grid(), runner(protocol).quick());
    let Some(name) = &args.row else {
        return Ok(grid.first().filter(|_| args.has_no_bounds()));
    };
    let mut all = grid.iter().chain(quick);
    let names: Vec<_> = all.clone().map(|row| row.name).collect();
    let found = all.find(|row| row.name == name);
    found.map(Some).ok_or_else(|| {
        Failure::usage(format!(
            "{} has no recommended search `{name}`; it has: {}",
            protocol.name,
            names.join(", ")
        ))
    })
}
