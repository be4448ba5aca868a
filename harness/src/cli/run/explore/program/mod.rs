//! `tribunal explore maelstrom`: model-checks a program.

mod deepening;
mod obligations;
mod report;
mod results;
mod series;
mod silent;

use tribunal_audit::maelstrom::codec::WorkloadCodec;
use tribunal_audit::maelstrom::explore::{Explorer, Operations};
use tribunal_audit::maelstrom::{Config, Edition, Topology, WorldSetup};
use tribunal_exploration::{Atomicity, KINDS_MAX, Programs};
use tribunal_protocols::Bugs;
use tribunal_simulator::explore::ExploreRequest;

use super::flags::Args;
use super::report::Reporter;
use crate::cli::files::scratch::scratch_folder;
use crate::cli::plan::command_line;
use crate::cli::{Exit, Failure, Resolved, interrupt, interrupted};
use deepening::Deepening;

/// The flags that only programs have.
const OWN_FLAGS: [&str; 3] = ["workload", "level", "topology"];

/// The flags that only protocols have, and why.
const REFUSED_FLAGS: [(&str, &str); 6] = [
    (
        "search all-searches bugs set serve",
        "it needs a built-in protocol",
    ),
    (
        "properties",
        "the workload and the printed events decide what is checked",
    ),
    (
        "finally fairness",
        "use `tribunal audit maelstrom --availability` to test liveness",
    ),
    (
        "crash-within-steps sync unordered-disks",
        "nodes are killed only between inputs, and keep their files",
    ),
    ("resends", "Maelstrom's clients never repeat a request"),
    (
        "checkpoint shard worker",
        "its executions are kept only in memory",
    ),
];

/// Fails if a search of a protocol has arguments for a program.
pub(super) fn refuse_flags(args: &Args, resolved: &Resolved) -> Result<(), Failure> {
    if args.program.command.is_empty() && !OWN_FLAGS.iter().any(|flag| resolved.is_typed(flag)) {
        return Ok(());
    }
    Err(Failure::usage(
        "a command, --workload, --level and --topology need `tribunal explore maelstrom`",
    ))
}

pub(super) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    check_flags(args, resolved)?;
    let (config, codec) = config_of(args, resolved)?;
    let request = request_of(args)?;

    let scratch = scratch_folder()?;
    let mut setup = WorldSetup::new(config, codec, scratch.path().join("nodes"));
    setup.seed = args.seed;
    interrupt::listen()?;
    let explorer = Explorer::new(setup, &request, interrupted);
    let mut explorer = explorer.map_err(|error| {
        if interrupted() {
            interrupt::failure()
        } else {
            error
        }
    })?;

    let reporter = Reporter::begin(args, resolved, &[]);
    let options = args.options_with_storage(reporter.publisher.path())?;
    let deepening = Deepening::new(args, resolved, codec.name, request, options, &mut explorer);
    let mut results = deepening.run()?;
    for attempt in &mut results.searches {
        if let Some(counterexample) = &mut attempt.searched.counterexample {
            counterexample.header.command = Some(command_line::typed());
        }
    }
    report::finish(reporter, codec.name, &explorer, &results)
}

fn request_of(args: &Args) -> Result<ExploreRequest, Failure> {
    let mut request = args.request_with(Bugs::NONE)?;
    // A profile may set these for protocols.
    request.budget.resends = 0;
    request.budget.crash_within_steps = false;

    // If any timer may fire, time may also pass once without one.
    let timeouts = &mut request.budget.timeouts;
    let may_fire =
        timeouts.others != Some(0) || timeouts.named.iter().any(|(_, count)| *count != Some(0));
    let is_open = timeouts
        .named
        .iter()
        .all(|(name, _)| name != Programs::WAIT);
    if may_fire && is_open && timeouts.named.len() < KINDS_MAX {
        timeouts.named.push((Programs::WAIT.to_owned(), Some(1)));
    }
    Ok(request)
}

fn check_flags(args: &Args, resolved: &Resolved) -> Result<(), Failure> {
    for (flags, why) in REFUSED_FLAGS {
        if let Some(flag) = flags.split(' ').find(|flag| resolved.is_typed(flag)) {
            return Err(Failure::usage(format!(
                "--{flag} does not apply to a Maelstrom program: {why}"
            )));
        }
    }

    if matches!(args.bounds.grain, Atomicity::Elections | Atomicity::Rounds) {
        return Err(Failure::usage(
            "the elections of a Maelstrom program are not known; use `--grain packets`, `answers` or `exchanges`",
        ));
    }
    args.check_breaks()
}

fn config_of(
    args: &Args,
    resolved: &Resolved,
) -> Result<(Config, &'static WorkloadCodec), Failure> {
    let program = &args.program;
    let Some(workload) = program
        .workload
        .as_ref()
        .filter(|_| !program.command.is_empty())
    else {
        return Err(Failure::usage(
            "name a workload and a program, as in `tribunal explore maelstrom --workload lin-kv -- ./raft.py`",
        ));
    };

    let codec = WorkloadCodec::find(workload).map_err(Failure::usage)?;
    let has_transactions = codec.has_isolation_levels();
    for (flag, applies) in [
        (
            "deep-states",
            !Operations::of(codec.name).templates.is_empty(),
        ),
        ("level", has_transactions),
        ("topology", codec.name == "broadcast"),
    ] {
        if resolved.is_typed(flag) && !applies {
            return Err(Failure::usage(format!(
                "--{flag} does not apply to the workload {workload}"
            )));
        }
    }

    let config = Config {
        command: program.command.clone(),
        workload: codec.name.to_owned(),
        nodes: args.bounds.nodes.into(),
        concurrency: 1,
        topology: program.topology.unwrap_or(Topology::Grid),
        from_zero: true,
        edition: Edition::LATEST,
        isolation: program
            .level
            .as_ref()
            .filter(|_| has_transactions)
            .map(ToString::to_string),
        explored: true,
        exam: None,
    };
    Ok((config, codec))
}
