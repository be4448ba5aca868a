//! `tribunal audit`: runs a workload with faults against real programs.

#[cfg(target_os = "linux")]
pub(crate) mod connection_strings;
pub(crate) mod file;
pub(crate) mod maelstrom;
mod plan;

use std::ffi::OsString;

use crate::cli::plan::command_line::is_subject;
use crate::cli::plan::help::{Help, WithHelp};

pub(crate) use self::plan::AuditPlan;

const HELP: Help = Help {
    examples: &[
        ("tribunal audit etcd --nodes 5", "a built-in server"),
        (
            "tribunal audit subject.toml --faults kill,partition",
            "your own server",
        ),
        (
            "tribunal audit maelstrom -w echo -- ./echo.py",
            "a Maelstrom program",
        ),
    ],
    common: &[],
    notes: "`tribunal audit SUBJECT` is short for `tribunal audit file SUBJECT`. `tribunal list servers` shows the \
            built-in servers.",
};

/// The flags that `-h` shows for both kinds of audit.
const COMMON_FLAGS: &[&str] = &[
    "workload",
    "nodes",
    "faults",
    "time-limit",
    "virtual-time",
    "seed",
    "runs",
    "budget",
    "verbose",
    "level",
    "set",
];

/// The same without those that only servers have.
const MAELSTROM_FLAGS: &[&str] = COMMON_FLAGS.split_at(COMMON_FLAGS.len() - 2).0;

/// Test a real server or a Maelstrom program under faults
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    #[command(subcommand)]
    pub(crate) plan: AuditPlan,
}

const GLOBAL_FLAGS: [&str; 3] = ["--color", "--profile", "--config"];

/// Expands the short form `tribunal audit etcd` to `tribunal audit file etcd`. The help of `audit` is also that for servers.
pub(crate) fn with_kind(arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut arguments: Vec<_> = arguments.collect();
    let word = |index: usize| arguments.get(index).and_then(|text| text.to_str());

    // Every global flag takes a value.
    let mut command = 1;
    while let Some(flag) = word(command).filter(|word| word.starts_with("--")) {
        command += if flag.contains('=') { 1 } else { 2 };
    }

    if word(command) == Some("help") {
        command += 1;
    }

    if word(command) != Some("audit") {
        return arguments;
    }

    let mut kind = command + 1;
    while let Some(flag) =
        word(kind).filter(|it| GLOBAL_FLAGS.iter().any(|own| it.starts_with(own)))
    {
        kind += if flag.contains('=') { 1 } else { 2 };
    }
    if word(kind).is_some_and(|it| !it.starts_with('-') && !is_subject(it)) {
        return arguments;
    }

    // Flags may come before the kind, as in `audit -w echo maelstrom -- ./echo`.
    let dashes = arguments.iter().position(|it| it == "--");
    let has_flag_first = word(kind).is_some_and(|it| it.starts_with('-'));
    let late =
        (kind..dashes.unwrap_or(0)).find(|at| has_flag_first && word(*at) == Some("maelstrom"));
    let name = late.map_or("file".into(), |at| arguments.remove(at));
    arguments.insert(command + 1, name);
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_needs_no_subcommand() {
        let expand = |line: &str| with_kind(line.split(' ').map(OsString::from)).join(" ".as_ref());
        assert_eq!(expand("t audit etdc"), "t audit file etdc");
        assert_eq!(
            expand("t --color never audit a.toml"),
            "t --color never audit file a.toml"
        );
        for line in ["t audit file a", "t audit maelstorm", "t check audit x"] {
            assert_eq!(expand(line), line);
        }
    }
}
