//! `tribunal audit`: runs a workload with faults against real programs.

pub(crate) mod file;
pub(crate) mod maelstrom;
mod plan;
mod stored;

use std::ffi::OsString;
use std::time::Duration;

use tribunal_engine::util::parse::seconds;
use tribunal_maelstrom::Members;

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

/// The subfolder of a run for the nodes' data and logs.
const NODES: &str = "nodes";

/// The value of `--nodes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Nodes {
    Count(usize),
    Named(Members),
}

/// Parses a number of nodes up to `max`, or their names: `n1,n2,n3` or `n0,n1,n2`.
fn nodes(text: &str, max: usize) -> Result<Nodes, String> {
    let names: Vec<_> = text.split(',').map(str::trim).collect();
    let mut clusters = [false, true].into_iter().map(|from_zero| Members {
        count: names.len(),
        from_zero,
    });
    let named = clusters.find(|members| {
        let expected = members.all().map(|node| node.to_string());
        expected.eq(names.iter().copied())
    });

    match (text.parse(), named) {
        (Ok(count), _) if (1..=max).contains(&count) => Ok(Nodes::Count(count)),
        (_, Some(members)) if members.count <= max => Ok(Nodes::Named(members)),
        _ => Err(format!(
            "expected a number from 1 to {max}, or consecutive names such as n1,n2,n3"
        )),
    }
}

/// Parses a duration. A bare number is milliseconds, as in Maelstrom's `--latency`.
fn milliseconds(text: &str) -> Result<Duration, String> {
    let duration = seconds(text)
        .map_err(|_| "expected a duration such as 10 (milliseconds) or 1s".to_owned())?;
    let is_bare = text.parse::<f64>().is_ok();
    Ok(if is_bare { duration / 1_000 } else { duration })
}

fn microseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_a_count_or_names() {
        let named = |count, from_zero| Ok(Nodes::Named(Members { count, from_zero }));
        assert_eq!(nodes("3", 3), Ok(Nodes::Count(3)));
        assert_eq!(nodes("n1,n2", 3), named(2, false));
        assert_eq!(nodes("n0, n1,n2", 3), named(3, true));
        for text in ["0", "4", "n1,n2,n3,n4", "n2,n1", "a", ""] {
            assert!(nodes(text, 3).is_err(), "{text}");
        }
    }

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

    #[test]
    fn durations_are_parsed_as_in_maelstrom() {
        assert_eq!(milliseconds("2s"), Ok(Duration::from_secs(2)));
        assert_eq!(milliseconds("30"), Ok(Duration::from_millis(30)));
        assert!(milliseconds("soon").is_err());
    }
}
