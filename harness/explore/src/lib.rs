//! Plans, runs and reports the searches of `tribunal explore`, which visit every state of a small cluster within bounds.
//!
//! | module | job |
//! |---|---|
//! | `options`, `bounds`, `long`, `presets` | what the user asks for, and the recommended searches that fill in the rest |
//! | `recommended`, `wider`, `broken`, `deep`, `all` | which searches a built-in protocol gets |
//! | `program` | the same for a Maelstrom program |
//! | `searched`, `outcome`, `report` | one search, the verdict on all of them, and its report |
//! | `traces`, `near` | replays a stored trace, and finds a shorter one |
//! | `mutation` | measures how many of the planted bugs are found |
//!
//! This crate is internal: only the items that `tribunal` re-exports are stable.

#![allow(missing_docs, reason = "the crate is internal")]

mod all;
mod bounds;
mod broken;
mod deep;
mod facts;
mod kept;
mod long;
pub mod mutation;
pub mod near;
mod options;
mod outcome;
mod presets;
mod program;
mod recommended;
mod report;
mod scope;
mod searched;
mod serve;
mod sometimes;
pub mod traces;
mod watch;
mod wider;

pub use kept::is_exploration;
pub use long::{SHARD_FILE, WORKERS_MAX, peer};
pub use options::{Options, Setting};
pub use serve::Listen;
pub use watch::Watcher;

use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_exploration::Cut;
use tribunal_protocols::registry::Protocol;
use tribunal_report::exit::{Exit, Failure};
use tribunal_session::{Invocation, interrupt};
use tribunal_simulator::names::{protocol_named, shown_name};
use tribunal_simulator::runner::runner;

use options::SearchOrder;
use outcome::Outcome;
use recommended::Rounds;
use report::Reporter;
use searched::FinishedSearch;

/// The time limit of each recommended search. The default one must also end in a test build on a busy machine.
const RECOMMENDED_TIME: Duration = Duration::from_secs(600);

/// The error for a program's arguments in a search of a protocol.
const NEEDS_PROGRAM: &str =
    "a command, --workload, --level and --topology need `tribunal explore maelstrom`";

/// Lists the flags that do not apply to the subject, each with the reason. Their values are ignored.
pub fn unused_flags(args: &Options) -> Vec<(&'static str, String)> {
    if args.is_program() {
        return program::unused_flags(args);
    }
    Vec::from(["workload", "level", "topology"].map(|flag| (flag, NEEDS_PROGRAM.to_owned())))
}

/// Makes the searches, and reports them. `--near` must be the file of a trace.
pub fn run(mut args: Options, invocation: &Invocation, listen: Listen) -> anyhow::Result<Exit> {
    if args.is_program() {
        return program::run(&args, invocation, listen);
    }
    if !args.program.command.is_empty() {
        return Err(Failure::usage(NEEDS_PROGRAM).into());
    }

    let is_one_search = args.is_one_search();
    args.time = time_of_each_search(&args);
    let args = &args;

    if let Some(path) = &args.near {
        return near::run(args, invocation, path.clone());
    }
    let is_every_protocol = args.protocol == "all";
    if args.all_searches && (is_every_protocol || !args.is_budget_shared) {
        return all::run(args, invocation);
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
    let main = args.main_search(protocol)?;
    if is_one_search {
        main.check_breaks()?;
    }
    if let Some(address) = args.serve {
        return serve::run(&main, protocol, address, listen);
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
        return run_main(args, main, protocol, invocation);
    }
    let rounds = Rounds::new(args, protocol)?;
    let reporter = Reporter::begin(args, invocation, &[]);
    rounds.run()?.report(reporter, protocol)
}

/// Makes the search that the user has described, or the default one with the user's bounds.
fn run_main(
    args: &Options,
    main: Options,
    protocol: &'static Protocol,
    invocation: &Invocation,
) -> anyhow::Result<Exit> {
    let reporter = Reporter::begin(args, invocation, &[]);
    let mut watcher = args.watcher(args.time);
    // One more fault must not hide what the small searches find without it.
    if args.varies_default_search() && !args.long.is_wanted() {
        let failed;
        (failed, watcher) = Rounds::new(args, protocol)?.run_small()?;
        if let Some(failed) = failed {
            watcher.finish();
            return failed.report(reporter, protocol);
        }
        watcher.begin_search(String::new());
    }

    let searches = if args.may_coarsen() {
        main.coarser_and_coarser()
    } else {
        vec![main]
    };
    one_search(reporter, &searches, protocol, watcher)
}

/// Returns the time limit of each search.
fn time_of_each_search(args: &Options) -> Duration {
    match args.budget {
        _ if !args.is_one_search() => RECOMMENDED_TIME,
        Some(budget) => budget,
        None if args.long.is_wanted() => Duration::MAX,
        None if args.varies_default_search() => RECOMMENDED_TIME,
        None => args.time,
    }
}

/// Makes the first of these searches that stays within its limit of states. If it is complete and the user has asked for
/// them, also makes those around deep states.
fn one_search(
    reporter: Reporter<'_>,
    searches: &[Options],
    protocol: &'static Protocol,
    mut watcher: Watcher,
) -> anyhow::Result<Exit> {
    let mut args = &searches[0];
    let count = args.deep_states.filter(|count| *count > 0);
    let sizes = [usize::from(args.bounds.nodes)];
    let deep = count
        .map(|_| deep::prepare(args, protocol, &sizes, args.finally.is_some()))
        .transpose()?;

    let mut search = |args: &Options| {
        let options = args.options_with_storage(reporter.publisher.path())?;
        watcher.has_peers = options.has_workers();
        FinishedSearch::run(args, protocol, options, &mut watcher)
    };
    let (mut searched, mut too_large) = (search(args)?, Vec::new());
    for coarser in &searches[1..] {
        if searched.explored.cut == Some(Cut::States) {
            args = coarser;
            too_large.push(std::mem::replace(&mut searched, search(args)?));
        }
    }

    let mut broken = broken::search(args, &searched, &mut watcher)?;
    // Recommended searches have bounds within which leases are safe without a clock.
    if args.search.is_none() || !reporter.args.has_no_bounds() {
        searched.check_assumptions()?;
        broken
            .iter_mut()
            .try_for_each(FinishedSearch::check_assumptions)?;
    }
    if let Some(mut failed) = broken.take_if(|it| it.violated().is_some()) {
        // A campaign repeats a shard that leaves no summary.
        failed.explored.shard = searched.explored.shard;
        searched = failed;
    }

    let mut outcome = Outcome {
        broken,
        too_large,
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

/// Rejects operations that the protocol does not have, with examples of those that it has.
fn check_operations(args: &Options, protocol: &'static Protocol) -> Result<(), Failure> {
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
