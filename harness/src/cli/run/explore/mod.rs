//! `tribunal explore`: visits every state of a small cluster within bounds.

mod front;

use tribunal_explore::{Options, near, unused_flags};
use tribunal_report::exit::{Exit, Failure};

use crate::cli::Resolved;
use crate::cli::files::recording::Recording;
use crate::cli::plan::help::{Help, WithHelp};
use crate::cli::plan::profile::settings;

const HELP: Help = Help {
    examples: &[
        (
            "tribunal explore maelstrom -w lin-kv -- ./raft.py",
            "your program, with growing bounds for a few minutes",
        ),
        (
            "tribunal explore paxos",
            "the quick searches, and those around deep states",
        ),
        (
            "tribunal explore zab --budget 10m",
            "wider and wider bounds, for ten minutes",
        ),
        (
            "tribunal explore paxos --search 3-ballots --checkpoint night --resume",
            "a long search that survives interruptions",
        ),
        (
            "tribunal explore raft --search 4-terms --worker 0 --peers a:7400,b:7400",
            "one search on the machines a and b",
        ),
        (
            "tribunal explore raft --terms 1 --crashes 1 --timeouts 1 --client 'write x 1'",
            "your own bounds",
        ),
        (
            "tribunal explore raft --bugs RF5 --crashes 1 --terms 1 --timeouts 2",
            "find a planted bug",
        ),
        (
            "tribunal explore raft --terms 2 --timeouts 2 --sometimes 'leader stepped down'",
            "the shortest trace to a condition",
        ),
        (
            "tribunal explore --near target/tribunal/latest",
            "the shortest trace to a known failure",
        ),
    ],
    common: &[
        "workload", "bugs", "nodes", "client", "terms", "timeouts", "crashes", "budget", "expect",
        "quiet", "verbose",
    ],
    notes: "Without bounds, `explore` runs the protocol's small searches, its default search (see `tribunal list searches`), \
            and searches around rare states that guided simulation reaches. That takes about a minute. Bounds without \
            --client, --timeouts, --terms, --begin or --finally change only the default search, which keeps its clients.\n\n\
            For a Maelstrom program, it raises --actors, --timeouts and the operations of --client, unless they are given, and \
            reports the largest bounds that it completed.\n\n\
            The verdict is valid only if every state within the bounds was visited. If a limit stops the search, it is \
            unknown.",
};

/// Model-check a small cluster: visit every state within bounds
#[derive(Clone, Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Options,
}

pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    let mut options = args.options.clone();
    // A value from a variable or a profile is meant for all commands.
    let mut unused = unused_flags(&options).into_iter();
    if let Some((_, why)) = unused.find(|(flag, _)| resolved.is_typed(flag)) {
        return Err(Failure::usage(why).into());
    }

    options.is_budget_shared = resolved.is_typed("budget");
    options.chosen = if options.search.is_some() && !options.is_program() {
        // The bounds in a profile are meant for other searches.
        settings(|flag| resolved.is_typed(flag) || flag == "search")
    } else {
        resolved.chosen()
    };

    if let Some(argument) = &mut options.near {
        match Recording::find(Some(argument), &options.report.out)? {
            Recording::Trace(path) => *argument = path,
            _ => return Err(near::unsupported(argument).into()),
        }
    }
    tribunal_explore::run(options, resolved, front::listen)
}
