//! `tribunal explore`: visits every state of a small cluster within bounds.

mod all;
mod bounds;
mod budget;
mod flags;
mod front;
pub(crate) mod near;
mod report;
mod searched;
mod serve;
mod watch;
mod wider;

pub(crate) use bounds::reductions;
pub(crate) use flags::Args;
pub(crate) use watch::Watcher;

use tribunal_checkers::Answer;
use tribunal_engine::quantity::{counted, grouped};
use tribunal_engine::spelling;
use tribunal_exploration::Cut;
use tribunal_protocols::explored::SearchPreset;
use tribunal_protocols::registry::Protocol;
use tribunal_report::Fact;
use tribunal_simulator::explore::{Exploration, why_cut};
use tribunal_simulator::runner::runner;

use super::{Exit, Failure, Resolved, interrupt, interrupted, protocol_named, shown_name};
use report::Reporter;
use searched::FinishedSearch;

pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    let mut args = args.clone();
    // The default of `--output` does not follow the environment or a profile, because scripts expect the file there.
    if args.output.is_none() && resolved.is_typed("out-dir") {
        args.output = Some(args.report.out.join("explore.jsonl"));
    }
    let is_one_search = args.near.is_some()
        || args.search.is_some()
        || args.serve.is_some()
        || !args.has_no_bounds();
    if is_one_search && resolved.is_default("time") {
        args.time = args.budget.unwrap_or(args.time);
    }
    let args = &args;

    if let Some(path) = &args.near {
        return near::run(args, resolved, path);
    }
    if args.all_searches && !resolved.is_typed("budget") {
        return all::run(args, resolved);
    }
    let protocol = protocol_named(&args.protocol)?;
    check_operations(args, protocol)?;
    if let Some(budget) = args.budget.filter(|_| args.all_searches || !is_one_search) {
        return budget::run(args, resolved, protocol, budget);
    }

    let main = match preset_of(args, protocol)? {
        Some(preset) => &args.with_preset(protocol.name, preset)?,
        None => args,
    };
    if let Some(address) = args.serve {
        return serve::run(main, protocol, address);
    }

    // Without bounds, a few small searches come first. Each reaches something that the default search does not.
    let small = if is_one_search {
        &[]
    } else {
        runner(protocol).quick()
    };
    main.request(protocol)?;
    interrupt::listen()?;
    search(
        Reporter::begin(args, resolved, &[]),
        args,
        main,
        protocol,
        small,
    )
}

/// Runs the small searches, the main one, and then those around the small ones, until one finds a violation.
fn search(
    reporter: Reporter<'_>,
    args: &Args,
    main: &Args,
    protocol: &'static Protocol,
    presets: &[SearchPreset],
) -> anyhow::Result<Exit> {
    let label = |number: usize| format!("search {number}/{}: ", presets.len() + 1);
    let mut small = Vec::new();
    for (number, preset) in (1..).zip(presets).take_while(|_| !interrupted()) {
        let searched = FinishedSearch::of(
            &args.with_preset(protocol.name, preset)?,
            protocol,
            label(number),
        )?;
        if searched.answer() == Answer::Invalid {
            return reporter.finish(&searched, vec![report::preset(preset)]);
        }
        small.push((preset.name, searched.explored));
    }
    if small.is_empty() {
        return reporter.finish(
            &FinishedSearch::of(main, protocol, String::new())?,
            Vec::new(),
        );
    }

    let mut searched = FinishedSearch::of(main, protocol, label(presets.len() + 1))?;
    let mut facts = vec![merge(small, &mut searched.explored)];
    if searched.answer() != Answer::Invalid {
        let widened = wider::search(args, protocol, presets)?;
        if let Some((searched, fact)) = widened.violated {
            return reporter.finish(&searched, vec![fact]);
        }
        facts.push(widened.fact());
    }
    reporter.finish(&searched, facts)
}

/// Adds the results of the small searches to the main one: probes that were hit, properties that were exercised, and why
/// a search ended early. Returns a summary of them.
fn merge(small: Vec<(&str, Exploration)>, main: &mut Exploration) -> Fact {
    let (count, mut states, mut walks, mut bounded) = (small.len(), 0, 0, 0);
    for (name, explored) in small {
        states += explored.progress.distinct;
        main.probes.extend(explored.probes);
        main.tested.extend(explored.tested);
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
        if main.counterexample.is_none() {
            main.cut
                .get_or_insert(Cut::Stopped(format!("{why} in search `{name}`")));
        }
    }

    for seen in [&mut main.probes, &mut main.tested] {
        seen.sort_unstable();
        seen.dedup();
    }
    let complete = grouped((count - walks - bounded) as u64);
    let states = counted(states as u64, "state");
    Fact::new(
        "small searches",
        format!(
            "no violation in {states} ({complete} complete, {bounded} bounded, {walks} random)"
        ),
    )
}

/// Returns the recommended search that the user named, or the default one if the user gave no bounds.
fn preset_of(args: &Args, protocol: &Protocol) -> Result<Option<&'static SearchPreset>, Failure> {
    let (large, small) = (runner(protocol).grid(), runner(protocol).quick());
    let Some(name) = &args.search else {
        return Ok(large.first().filter(|_| args.has_no_bounds()));
    };
    let all = || large.iter().chain(small);
    let found = all().find(|preset| preset.name == name);
    let unknown = || {
        Failure::usage(spelling::unknown(
            "search ",
            name,
            all().map(|preset| preset.name),
        ))
    };
    found.map(Some).ok_or_else(unknown)
}

/// Rejects operations that the protocol does not have, with examples of those that it has.
fn check_operations(args: &Args, protocol: &'static Protocol) -> Result<(), Failure> {
    let steps = runner(protocol).stepped().map_err(Failure::usage)?;
    let mut given = args.operations().chain(args.finally.as_deref());
    let Some(unknown) = given.find(|operation| steps.request(operation).is_none()) else {
        return Ok(());
    };

    let presets = runner(protocol)
        .quick()
        .iter()
        .chain(runner(protocol).grid());
    let presets = presets.filter_map(|preset| args.with_preset(protocol.name, preset).ok());
    let mut examples: Vec<_> = wider::requests(&presets.collect::<Vec<_>>())
        .into_values()
        .collect();
    examples.retain(|example| steps.request(example).is_some());
    let name = shown_name(protocol.name);
    Err(Failure::usage(if examples.is_empty() {
        format!("{name} has no operation `{unknown}`")
    } else {
        format!(
            "{name} has no operation `{unknown}`; it accepts operations such as `{}`",
            examples.join("`, `")
        )
    }))
}
