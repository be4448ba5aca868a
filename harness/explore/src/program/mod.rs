//! `tribunal explore maelstrom`: model-checks a program.

mod obligations;
mod report;
mod silent;
mod target;

use tribunal_engine::util::command::quoted;
use tribunal_exploration::{Atomicity, KINDS_MAX, Programs, Strategy};
use tribunal_maelstrom::codec::WorkloadCodec;
use tribunal_maelstrom::explore::{Explorer, Operations};
use tribunal_maelstrom::{Config, Edition, Topology, WorldSetup};
use tribunal_protocols::Bugs;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::pages::diagram;
use tribunal_session::files::scratch::scratch_folder;
use tribunal_session::invocation::shell_line;
use tribunal_session::{Invocation, interrupt};
use tribunal_simulator::explore::ExploreRequest;
use tribunal_simulator::explore::plan::{Clients, Deepening, OpenBounds, Opening};

use super::kept::KeptSearch;
use super::report::Reporter;
use crate::Listen;
use crate::options::{Options, Setting, operations_of};
use target::{Attempt, Program};

/// The flags that only protocols have, and why.
const PROTOCOL_FLAGS: [(&str, &str); 6] = [
    (
        "search all-searches bugs set",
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

pub(super) fn run(args: &Options, invocation: &Invocation, listen: Listen) -> anyhow::Result<Exit> {
    check_flags(args)?;
    let (config, codec) = config_of(args)?;
    let mut open = open_bounds(args, codec.name)?;

    let scratch = scratch_folder()?;
    let mut setup = WorldSetup::new(config, codec, scratch.path().join("nodes"));
    setup.seed = args.seed;
    if args.serve.is_none() {
        interrupt::listen()?;
    }
    let may_crash = open.crashes && open.timeouts;
    let explorer = Explorer::new(
        setup,
        &open.request,
        may_crash,
        args.sometimes.clone(),
        interrupted,
    );
    let explorer = explorer.map_err(|error| {
        if interrupted() {
            interrupt::failure()
        } else {
            error
        }
    })?;

    if let Some(address) = args.serve {
        open.request.budget.operations = open.clients.remove(0);
        let (search, options, presenter) =
            explorer.for_browser(&open.request, open.options, diagram::picture)?;
        let (_, address) = listen(address, &args.program.command.join(" "))?;
        tribunal_exploration::serve_with(search, &options, address, presenter)
            .map_err(Failure::usage)?;
        return Ok(Exit::Valid);
    }

    let mut reporter = Reporter::begin(args, invocation, &[]);
    open.options = args.options_with_storage(reporter.publisher.path())?;
    let mut program = Program::new(args, codec.name, &open, explorer);
    let opening = program.opening();
    let mut results = Deepening::run(&mut program, &open, opening.as_ref())?;

    if let Some(failed) = results
        .failed()
        .filter(|it| open.are_any() || it.notes.is_sample)
    {
        reporter.kept = Some(KeptSearch::new(
            args,
            invocation,
            Some(&kept_flags(failed, &open.clients[0], opening.as_ref())),
        ));
    }
    for attempt in &mut results.searches {
        if let Some(counterexample) = &mut attempt.explored.counterexample {
            counterexample.header.command = Some(shell_line(&invocation.arguments[1..]));
        }
    }
    report::finish(reporter, codec.name, &mut program, &results)
}

/// Lists the flags that do not apply to a program or to its workload, each with the reason.
pub(super) fn unused_flags(args: &Options) -> Vec<(&'static str, String)> {
    let mut unused = Vec::new();
    for (flags, why) in PROTOCOL_FLAGS {
        let with_reason = |flag| {
            (
                flag,
                format!("--{flag} does not apply to a Maelstrom program: {why}"),
            )
        };
        unused.extend(flags.split(' ').map(with_reason));
    }

    let workload = args.program.workload.as_deref().unwrap_or_default();
    if let Ok(codec) = WorkloadCodec::find(workload) {
        let flags = [
            (
                "deep-states",
                !Operations::of(codec.name).templates.is_empty(),
            ),
            ("level", codec.has_isolation_levels()),
            ("topology", codec.name == "broadcast"),
        ];
        let with_reason = |(flag, _)| {
            (
                flag,
                format!("--{flag} does not apply to the workload {workload}"),
            )
        };
        unused.extend(flags.into_iter().filter(|it| !it.1).map(with_reason));
    }
    unused
}

/// Returns the bounds that a regression test searches. After the steps of a random run, the program must still serve a
/// client, or else one that has stopped working would pass.
fn kept_flags(attempt: &Attempt, clients: &Clients, opening: Option<&Opening>) -> String {
    if !attempt.notes.is_sample {
        return exact_flags(attempt);
    }

    let budget = attempt.budget();
    let steps = budget
        .begin
        .iter()
        .map(|step| format!(" --begin {}", quoted(step)));
    let clients = clients
        .iter()
        .map(|it| format!(" --client {}", quoted(&it.join("; "))));
    // An election, a write and a read.
    let timeouts = 1 + 2 * opening.map_or(0, |it| it.operation_timeouts);
    let delivery = if budget.in_order {
        " --delivery fifo"
    } else {
        ""
    };
    format!(
        "--nodes {}{}{delivery} --timeouts wait=0,{timeouts} --grain turns --contacts {} --breaks 0{}",
        attempt.request.nodes,
        String::from_iter(steps),
        attempt.request.nodes / 2,
        String::from_iter(clients)
    )
}

/// Returns the flags of a search, and of the bounds that would otherwise have another default.
fn exact_flags(attempt: &Attempt) -> String {
    let (budget, mut flags) = (attempt.budget(), attempt.summary().bounds().flags());
    if budget
        .timeouts
        .named
        .iter()
        .all(|(name, _)| name != Programs::WAIT)
    {
        flags = flags.replacen(
            "--timeouts ",
            &format!("--timeouts {}=0,", Programs::WAIT),
            1,
        );
    }
    if budget.operations.is_empty() {
        flags += " --client ''";
    }
    flags
}

/// Returns the user's search, and the bounds that are left to choose.
fn open_bounds(args: &Options, workload: &str) -> Result<OpenBounds, Failure> {
    let request = request_of(args)?;
    let operations = Operations::of(workload);
    let parse =
        |clients: &[&str]| -> Clients { clients.iter().map(|it| operations_of(it)).collect() };

    let mut clients = vec![request.budget.operations.clone()];
    let mut clients_of_turns = clients.clone();
    if request.budget.operations.is_empty() {
        clients = operations.defaults.iter().map(|it| parse(it)).collect();
        let each = Vec::from_iter(operations.for_turns().into_iter().map(|it| vec![it]));
        clients_of_turns = (1..=each.len())
            .map(|count| each[..count].to_vec())
            .collect();
    }

    // Random walks never end, so they get the largest clients and the usual timeouts at once.
    let is_walk = matches!(request.strategy, Strategy::RandomWalks { .. });
    if is_walk {
        clients.drain(..clients.len() - 1);
    }

    Ok(OpenBounds {
        request,
        options: args.options()?,
        clients,
        clients_of_turns,
        breaks: args.bounds.breaks,
        timeouts: args.is_open(Setting::Timeouts) && !is_walk,
        grain: args.is_open(Setting::Grain),
        crashes: args.is_open(Setting::Crashes),
        waits: true,
        single: None,
    })
}

fn request_of(args: &Options) -> Result<ExploreRequest, Failure> {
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

fn check_flags(args: &Options) -> Result<(), Failure> {
    if matches!(
        args.bounds.grain.atomicity,
        Atomicity::Elections | Atomicity::Rounds
    ) {
        return Err(Failure::usage(
            "the elections of a Maelstrom program are not known; use `--grain packets`, `answers`, `exchanges` or `turns`",
        ));
    }
    args.check_breaks()
}

fn config_of(args: &Options) -> Result<(Config, &'static WorkloadCodec), Failure> {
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
