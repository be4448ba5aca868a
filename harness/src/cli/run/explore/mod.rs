//! `tribunal explore`: visits every state of a small cluster within bounds.

mod all;
mod bounds;
mod broken;
mod deep;
mod facts;
mod flags;
mod front;
mod long;
pub(crate) mod near;
mod outcome;
mod program;
mod reached;
mod recommended;
mod report;
mod scope;
mod searched;
mod serve;
mod sometimes;
mod watch;
mod widening;
mod wider;

pub(crate) use bounds::reductions;
pub(crate) use flags::Args;
pub(crate) use long::{SHARD_FILE, WORKERS_MAX, peer};
pub(crate) use watch::Watcher;

use std::time::Duration;

use tribunal_audit::maelstrom;
use tribunal_checkers::Answer;
use tribunal_engine::util::spelling;
use tribunal_protocols::registry::Protocol;
use tribunal_simulator::runner::runner;

use crate::cli::{Exit, Failure, Resolved, interrupt, protocol_named, shown_name};
use flags::SearchOrder;
use outcome::Outcome;
use recommended::Rounds;
use report::Reporter;
use searched::FinishedSearch;

/// The time limit of each recommended search. The default one must also end in a test build on a busy machine.
const RECOMMENDED_TIME: Duration = Duration::from_secs(600);

pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    let mut args = args.clone();
    // The default of `--output` does not follow the environment or a profile, because scripts expect the file there.
    if args.output.is_none() && resolved.is_typed("out-dir") {
        args.output = Some(args.report.out.join("explore.jsonl"));
    }
    if args.protocol == maelstrom::SUBJECT {
        return program::run(&args, resolved);
    }
    program::refuse_flags(&args, resolved)?;

    let is_one_search = args.is_one_search();
    if !is_one_search && resolved.is_default("time") {
        args.time = RECOMMENDED_TIME;
    } else if resolved.is_default("time") {
        let usual = if args.long.is_wanted() {
            Duration::MAX
        } else {
            args.time
        };
        args.time = args.budget.unwrap_or(usual);
    }
    let args = &args;

    if let Some(path) = &args.near {
        return near::run(args, resolved, path);
    }
    let is_every_protocol = args.protocol == "all";
    if args.all_searches && (is_every_protocol || !resolved.is_typed("budget")) {
        return all::run(args, resolved);
    }
    if is_every_protocol {
        return Err(
            Failure::usage("`all` needs --all-searches; add it, or name a protocol").into(),
        );
    }

    let protocol = protocol_named(&args.protocol).map_err(|mut failure| {
        if args.protocol.contains(['.', '/']) {
            failure.message +=
                "; for your own program, use `tribunal explore maelstrom -w lin-kv -- COMMAND`";
        }
        failure
    })?;
    check_operations(args, protocol)?;
    sometimes::probes(args, protocol)?;
    args.check_named_search(resolved)?;
    let main = main_search(args, protocol)?;
    if is_one_search {
        main.check_breaks()?;
    }
    if let Some(address) = args.serve {
        return serve::run(&main, protocol, address);
    }
    if args.long.is_wanted()
        && (args.strategy != SearchOrder::Bfs || main.strategy == SearchOrder::Random)
    {
        return Err(Failure::usage(
            "--checkpoint, --shard and --worker need a breadth-first search; use `--strategy bfs`",
        )
        .into());
    }
    main.request(protocol)?;
    main.options_with_storage(None)?;
    interrupt::listen()?;

    // A protocol of another crate may recommend no searches.
    if is_one_search && !args.all_searches || runner(protocol).grid().is_empty() {
        return one_search(Reporter::begin(args, resolved, &[]), &main, protocol);
    }
    let rounds = Rounds::new(args, protocol)?;
    let reporter = Reporter::begin(args, resolved, &[]);
    rounds.run()?.report(reporter, protocol)
}

/// Makes a search and, if it is complete and the user has asked for them, those around deep states.
fn one_search(
    reporter: Reporter<'_>,
    args: &Args,
    protocol: &'static Protocol,
) -> anyhow::Result<Exit> {
    let count = args.deep_states.filter(|count| *count > 0);
    let sizes = [usize::from(args.bounds.nodes)];
    let deep = count
        .map(|_| deep::prepare(args, protocol, &sizes, args.finally.is_some()))
        .transpose()?;
    let options = args.options_with_storage(reporter.publisher.path())?;

    let mut watcher = args.watcher(args.time);
    watcher.has_peers = options.has_workers();
    let mut searched = FinishedSearch::run(args, protocol, options, &mut watcher)?;
    let mut broken = broken::search(args, &searched, &mut watcher)?;
    // Recommended searches have bounds within which leases are safe without a clock.
    if args.search.is_none() {
        searched.check_assumptions()?;
        broken
            .iter_mut()
            .try_for_each(FinishedSearch::check_assumptions)?;
    }
    if let Some(mut failed) = broken.take_if(|it| it.violated().is_some()) {
        // A campaign repeats a shard that leaves no summary.
        failed.details.shard = searched.details.shard;
        searched = failed;
    }

    let mut outcome = Outcome {
        broken,
        ..Outcome::default()
    };
    if let Some((mut deep, count)) = deep.zip(count)
        && searched.decision(args).status.answer() == Answer::Valid
    {
        outcome.end = deep::round(&mut deep, count, &mut watcher)?;
        outcome.deep = Some(deep.coverage);
    }
    watcher.finish();
    outcome.main = Some(searched);
    outcome.report(reporter, protocol)
}

/// Returns the search that the user has described or named, or else the default one.
fn main_search(args: &Args, protocol: &Protocol) -> Result<Args, Failure> {
    let large = runner(protocol).grid();
    let all = || large.iter().chain(runner(protocol).quick());
    let preset = match (&args.search, large.first()) {
        (Some(name), _) => all().find(|preset| preset.name == name).ok_or_else(|| {
            let names = all().map(|preset| preset.name);
            Failure::usage(spelling::unknown("search ", name, names))
        })?,
        (None, Some(default)) if args.has_no_bounds() => default,
        (None, _) => return Ok(args.clone()),
    };
    args.with_preset(protocol.name, preset)
}

/// Rejects operations that the protocol does not have, with examples of those that it has.
fn check_operations(args: &Args, protocol: &'static Protocol) -> Result<(), Failure> {
    let steps = runner(protocol).stepped().map_err(Failure::usage)?;
    let mut given = args.operations().chain(args.finally.clone());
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
