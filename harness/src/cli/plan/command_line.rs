//! Collects the [`CommandLine`] of a test from its parsed arguments.
//!
//! Values from variables and profiles become flags, so that the command works elsewhere. Built-in defaults are left out.

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use tribunal_engine::util::spelling;
use tribunal_session::invocation::{CommandLine, GUIDED, shell_line};

/// The flags that select the runs or say how they are reported. They do not change a run.
const SWEEP_FLAGS: &[&str] = &[
    "accept-untested",
    "budget",
    "check-determinism",
    "color",
    "corpus",
    "expect",
    "export-events",
    "fail-on",
    "jobs",
    "junit",
    "message-format",
    "nearby-runs",
    "out-dir",
    "quiet",
    "runs",
    "seed",
    "seeds",
    "shrink",
    "shrink-budget",
    "shrink-runs",
    "test-count",
    "verbose",
];

/// Collects the settings of the subcommand with this `path`.
pub(super) fn collect(
    path: Vec<String>,
    command: &Command,
    matches: &ArgMatches,
    in_profile: impl Fn(&Arg) -> bool,
) -> CommandLine {
    let mut line = CommandLine::default();
    line.head = path;
    for arg in chosen(command, matches, in_profile) {
        let id = arg.get_id().as_str();
        for values in matches.get_raw_occurrences(id).into_iter().flatten() {
            let values = Vec::from_iter(values.map(|it| it.to_string_lossy().into_owned()));
            match arg.get_long() {
                None if arg.is_last_set() => line.tail.extend(values),
                None => line.head.extend(values),
                Some(GUIDED) => line.push(GUIDED, None),
                Some(name) if SWEEP_FLAGS.contains(&name) => {}
                Some(name) if arg.get_action().takes_values() => {
                    line.push(name, Some(values.join(",")))
                }
                Some(name) if matches.get_flag(id) => line.push(name, None),
                Some(_) => {}
            }
        }
    }

    // The short form of `audit file etcd` is `audit etcd`.
    if matches!(&line.head[..], [audit, kind, name] if audit == "audit" && kind == "file" && is_subject(name))
    {
        line.head.remove(1);
    }
    line
}

/// Returns the arguments that the user has typed, and then those from variables and the profile that can go with them.
fn chosen<'a>(
    command: &'a Command,
    matches: &ArgMatches,
    in_profile: impl Fn(&Arg) -> bool,
) -> Vec<&'a Arg> {
    let mut chosen = Vec::new();
    let mut configured = Vec::new();
    for arg in command.get_arguments() {
        match matches.value_source(arg.get_id().as_str()) {
            Some(ValueSource::CommandLine) => chosen.push(arg),
            _ if arg.is_global_set() || arg.get_id() == "regressions" => {}
            source if source == Some(ValueSource::EnvVariable) || in_profile(arg) => {
                configured.push(arg)
            }
            _ => {}
        }
    }
    chosen.sort_by_key(|arg| matches.index_of(arg.get_id().as_str()));

    let excludes = |one: &Arg, other: &Arg| command.get_arg_conflicts_with(one).contains(&other);
    for arg in configured {
        if !chosen
            .iter()
            .any(|it| excludes(it, arg) || excludes(arg, it))
        {
            chosen.push(arg);
        }
    }
    chosen
}

/// Returns whether the word after `audit` names a subject. A misspelled subcommand is left to clap, which suggests the
/// right one.
pub(crate) fn is_subject(word: &str) -> bool {
    !word.starts_with('-')
        && spelling::near(word, ["file", "help", "maelstrom"].into_iter()).is_none()
}

/// Returns the command line of this process.
pub(crate) fn typed() -> String {
    shell_line(super::secrets::own_arguments())
}

#[cfg(test)]
mod tests {
    fn with(typed: &str, flags: &[(&str, &str)]) -> String {
        let (_, resolved) = crate::cli::parse_words(typed.split(' ')).unwrap();
        let flags = flags.iter().map(|(name, value)| (*name, value.to_string()));
        resolved.command.with(&Vec::from_iter(flags))
    }

    #[test]
    fn only_the_flags_that_change_a_run_remain() {
        let lines = [
            "simulate --bugs RD1 --seeds 0..9 -qj4 --out-dir x --properties=none",
            "audit maelstrom -w echo,set --seeds=0..2 -- ./echo -v",
            "--color never audit etcd --set a=1,2 --pcap --set=-b= -v",
            "audit file help",
            "simulate --guided-seed 9",
        ];
        insta::assert_snapshot!(lines.map(|it| with(it, &[("seed", "4")])).join("\n"), @r"
        tribunal simulate --bugs RD1 --properties none --seed 4
        tribunal audit maelstrom --workload 'echo,set' --seed 4 -- ./echo -v
        tribunal audit etcd --set 'a=1,2' --set=-b= --pcap --seed 4
        tribunal audit file help --seed 4
        tribunal simulate --guided-seed 4
        ");
    }

    #[test]
    fn a_profile_becomes_flags_unless_they_conflict() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let profile = "[profile.default]\nrate = 7\nfaults = 'kill'\npcap = false\nvirtual-time = true\nruns = 9";
        std::fs::write(&file, profile).unwrap();

        let typed = format!(
            "audit etcd --config {} --schedule-from a",
            file.path().display()
        );
        assert_eq!(
            with(&typed, &[]),
            format!("tribunal {typed} --rate 7 --virtual-time")
        );
    }

    #[test]
    fn a_flag_is_replaced_under_any_of_its_names() {
        let flags = [
            ("workload", "kv"),
            ("faults", "none"),
            ("guided-seed", ""),
            ("seed", "4"),
        ];
        assert_eq!(
            with("simulate raft -w any --faults kill", &flags),
            "tribunal simulate raft --workload kv --faults none --guided-seed 4"
        );
    }
}
