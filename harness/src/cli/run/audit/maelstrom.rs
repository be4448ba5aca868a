//! `tribunal audit maelstrom`: audits programs that speak Maelstrom's protocol.

use tribunal_maelstrom::audit::Options;

use super::MAELSTROM_FLAGS;
use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        ("tribunal audit maelstrom -w echo -- ./echo.py", ""),
        (
            "tribunal audit maelstrom -w broadcast --faults partition -- ./broadcast.py",
            "",
        ),
        (
            "tribunal audit maelstrom -w kv --nodes 3 --seeds 0..1000 -- ./raft",
            "",
        ),
        (
            "tribunal audit maelstrom -w set --seed 7 -- ./set.py",
            "one run",
        ),
        (
            "tribunal audit maelstrom -w unique-ids --faults swarm -- ./ids.py",
            "with crashes",
        ),
    ],
    common: MAELSTROM_FLAGS,
    notes: "A program without timers is stepped: it gets one message at a time, and failures are shrunk message by \
            message. A program with timers runs in virtual time if possible, and otherwise in real time. The first run \
            decides.\n\nMaelstrom's own flags, such as --node-count, --concurrency and --nemesis, work too. See \
            docs/guides/maelstrom.md for a tutorial.",
};

/// Lets a flag also have the name that Maelstrom gives it.
fn with_name_in_maelstrom(flag: clap::Arg) -> clap::Arg {
    let name = match flag.get_long() {
        Some("clients") => "concurrency",
        Some("fault-interval") => "nemesis-interval",
        Some("faults") => "nemesis",
        Some("keys") => "key-count",
        Some("level") => "consistency-models",
        Some("nodes") => "node-count",
        _ => return flag,
    };
    flag.alias(name)
}

/// Test a program that speaks Maelstrom's protocol on stdin and stdout
#[derive(Clone, Debug, clap::Args)]
#[command(with_help = HELP, mut_args = with_name_in_maelstrom)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Options,
}
