//! `tribunal explore maelstrom`: model-checks a program.

mod obligations;
mod report;
mod silent;
mod target;

use std::net::SocketAddr;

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
use tribunal_simulator::explore::plan::{Attempt, Clients, Failed, OpenBounds, Opening, Plan};
use tribunal_simulator::explore::{ExploreRequest, Watcher};

use super::kept::KeptSearch;
use super::report::Reporter;
use crate::options::{Options, Setting, operations_of};
use crate::{Listen, TIME_MAX};
use silent::Reporting;
use target::Program;

/// The new executions that a series with weight 1 may have in each round, and the deep states that follow.
const EXECUTIONS: [usize; 4] = [25, 50, 150, 375];
const DEEP_STATES: [usize; 4] = [1, 2, 3, 6];

/// With `--budget`, each later round is this many times as large.
const GROWTH: usize = 2;

/// Random runs would exceed the bounds that these settings give, so they need `--deep-states` then.
const RESTRICTING: [Setting; 10] = [
    Setting::Client,
    Setting::Timeouts,
    Setting::Asks,
    Setting::Actors,
    Setting::Terms,
    Setting::Begin,
    Setting::Delivery,
    Setting::Contacts,
    Setting::Strategy,
    Setting::SilentStart,
];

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

pub(super) fn run(
    options: &Options,
    invocation: &Invocation,
    listen: Listen,
) -> anyhow::Result<Exit> {
    check_flags(options)?;
    let (config, codec) = config_of(options)?;
    let mut open = open_bounds(options, codec.name)?;

    let scratch = scratch_folder()?;
    let mut setup = WorldSetup::new(config, codec, scratch.path().join("nodes"));
    setup.seed = options.seed;
    if options.serve.is_none() {
        interrupt::listen()?;
    }
    let may_crash = open.crashes && (open.timeouts || options.deep_states > Some(0));
    let explorer = Explorer::new(
        setup,
        &open.request,
        may_crash,
        options.sometimes.clone(),
        interrupted,
    );
    let explorer = explorer.map_err(|error| {
        if interrupted() {
            interrupt::failure()
        } else {
            error
        }
    })?;

    if let Some(address) = options.serve {
        return serve(options, explorer, open, address, listen);
    }

    let mut reporter = Reporter::begin(options, invocation, &[]);
    open.options = options.options_with_storage(reporter.publisher.path())?;
    let time = if open.are_any() {
        TIME_MAX
    } else {
        options.time
    };
    let mut watcher = options.watcher(options.budget.unwrap_or(time));
    let mut program = Program {
        explorer,
        request: open.request.clone(),
        are_crashes_open: may_crash,
        checks_convergence: Operations::of(codec.name).final_read.is_some(),
        reporting: Reporting::among(open.request.nodes),
        notes: Vec::new(),
    };

    let mut plan = plan_of(options, codec.name, open.clone());
    let opening = opening(&mut program.explorer, &open, &plan, &mut watcher);
    if let Some(open) = &mut plan.open {
        open.opening.clone_from(&opening);
    }
    let mut results = plan.run(&mut program, &mut watcher)?;

    if let Some(failed) = &mut results.failed {
        let flags = match failed {
            Failed::Sample(run) => Some(flags_after(run, &open.clients[0], opening.as_ref())),
            _ => failed
                .attempt()
                .filter(|_| plan.open.is_some())
                .map(exact_flags),
        };
        reporter.kept = Some(KeptSearch::new(options, invocation, flags.as_deref()));

        if let Failed::Search(it) | Failed::Sample(it) = failed
            && let Some(trace) = &mut it.explored.counterexample
        {
            trace.header.command = Some(shell_line(&invocation.arguments[1..]));
        }
    }
    report::finish(reporter, codec.name, &program, &plan, &results)
}

/// Shows the states of the smallest clients to a browser, until the process ends.
fn serve(
    options: &Options,
    explorer: Explorer,
    mut open: OpenBounds,
    address: SocketAddr,
    listen: Listen,
) -> anyhow::Result<Exit> {
    open.request.budget.operations = open.clients.remove(0);
    let (search, search_options, presenter) =
        explorer.for_browser(&open.request, open.options, diagram::picture)?;

    let (_, address) = listen(address, &options.program.command.join(" "))?;
    tribunal_exploration::serve_with(search, &search_options, address, presenter)
        .map_err(Failure::usage)?;
    Ok(Exit::Valid)
}

fn plan_of(options: &Options, workload: &str, open: OpenBounds) -> Plan {
    let mut plan = Plan::of(open);
    plan.conditions.clone_from(&options.sometimes);
    plan.growth = options
        .budget
        .filter(|_| plan.open.is_some())
        .map(|_| GROWTH);

    let has_runs = !Operations::of(workload).templates.is_empty();
    match options.deep_states.filter(|_| has_runs) {
        Some(count) => plan.require_deep_states(count),
        None if has_runs
            && plan.open.is_some()
            && RESTRICTING.iter().all(|it| options.is_open(*it)) =>
        {
            (plan.deep_states, plan.needs_deep_states) = (DEEP_STATES.into(), false);
        }
        None => {}
    }
    plan
}

/// Finds out how the program completes its first write, which random runs need too. Returns that if the searches may
/// begin there.
fn opening(
    explorer: &mut Explorer,
    open: &OpenBounds,
    plan: &Plan,
    watcher: &mut Watcher,
) -> Option<Opening> {
    let starts_open = open.timeouts && open.request.budget.begin.is_empty();
    if !starts_open && plan.deep_states.iter().all(|count| *count == 0) {
        return None;
    }

    let opening = explorer.find_opening(
        &open.request,
        &mut target::watch(watcher, "trying a first write"),
    );
    opening.filter(|_| starts_open).map(|it| Opening {
        election: it.leader().map(|leader| (leader, it.election())),
        election_timeouts: it.election_timeouts,
        operation_timeouts: it.operation_timeouts,
    })
}

/// Lists the flags that do not apply to a program or to its workload, each with the reason.
pub(super) fn unused_flags(options: &Options) -> Vec<(&'static str, String)> {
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

    let workload = options.program.workload.as_deref().unwrap_or_default();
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

/// Returns the bounds that a regression test searches after the steps of a random run. The program must still serve a
/// client, or else one that has stopped working would pass.
fn flags_after(attempt: &Attempt, clients: &Clients, opening: Option<&Opening>) -> String {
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
fn open_bounds(options: &Options, workload: &str) -> Result<OpenBounds, Failure> {
    let request = request_of(options)?;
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
        options: options.options()?,
        clients,
        clients_of_turns,
        breaks: options.bounds.breaks,
        timeouts: options.is_open(Setting::Timeouts) && !is_walk,
        grain: options.is_open(Setting::Grain),
        crashes: options.is_open(Setting::Crashes),
        waits: true,
        single: None,
        opening: None,
        allowances: EXECUTIONS.into(),
        is_weighted: true,
    })
}

fn request_of(options: &Options) -> Result<ExploreRequest, Failure> {
    let mut request = options.request_with(Bugs::NONE)?;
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

fn check_flags(options: &Options) -> Result<(), Failure> {
    if matches!(
        options.bounds.grain.atomicity,
        Atomicity::Elections | Atomicity::Rounds
    ) {
        return Err(Failure::usage(
            "the elections of a Maelstrom program are not known; use `--grain packets`, `answers`, `exchanges` or `turns`",
        ));
    }
    options.check_breaks()
}

fn config_of(options: &Options) -> Result<(Config, &'static WorkloadCodec), Failure> {
    let program = &options.program;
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
        nodes: options.bounds.nodes.into(),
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
