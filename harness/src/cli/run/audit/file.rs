//! `tribunal audit file`: audits any program that a file describes.

use tribunal_audit::server::{Options, SqlIsolation};
use tribunal_report::exit::Failure;

use super::COMMON_FLAGS;
use crate::cli::Resolved;
use crate::cli::plan::help::{Help, WithHelp};

const OPS: &str = "Maximum number of operations per run, not counting final reads";

const HELP: Help = Help {
    examples: &[
        (
            "tribunal audit subject.toml",
            "search your server for a minute",
        ),
        ("tribunal audit etcd --nodes 5", "a built-in server"),
        (
            "tribunal audit postgres://localhost/test --level serializable",
            "a running database",
        ),
        (
            "tribunal audit compose.yaml --image app:v1=app.tar",
            "containers, without an engine",
        ),
        (
            "tribunal audit subject.toml --faults none --time-limit 3",
            "a quick check of the file",
        ),
        (
            "tribunal audit subject.toml --self-test",
            "would this test notice a bug?",
        ),
        (
            "tribunal audit subject.toml -w set --faults partition,kill",
            "",
        ),
        (
            "tribunal audit subject.toml --runs 200",
            "a search of a fixed size, for CI",
        ),
    ],
    common: COMMON_FLAGS,
    notes: "`tribunal init` writes a subject file, and docs/reference/subject-file.md has all its keys. See \
            `tribunal list file-workloads` for the operations that its client receives, docs/guides/compose.md for \
            Compose files, docs/guides/databases.md for URLs, and `tribunal audit maelstrom -h` for Maelstrom programs.",
};

const USAGE: &str = "tribunal audit <SUBJECT> [OPTIONS]
       tribunal audit maelstrom -w <NAMES> [OPTIONS] -- <COMMAND>...";

/// Test a server: a built-in one, or any that a subject file or a Compose file describes
#[derive(Clone, Debug, clap::Args)]
#[command(mut_arg("clients", |arg| arg.help("Number of clients; 2n means two per node [default: 2n; at least 6 in virtual time]")))]
#[command(mut_arg("ops", |arg| arg.help(OPS).long_help(format!("{OPS}\n\nWithout --time-limit, runs are made long enough for them."))))]
#[command(override_usage = USAGE, after_help = HELP.notes, arg_required_else_help = true)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Options,
}

impl Args {
    /// Completes the options with what depends on the origin of a flag.
    pub(super) fn resolve(&mut self, resolved: &mut Resolved) {
        let options = &mut self.options;
        options.has_default_faults = resolved.is_default("faults");
        options.has_default_rate = resolved.is_default("rate");
        options.isolation_of_level = resolved
            .flags
            .get("level")
            .and_then(|it| SqlIsolation::for_levels(&it.value));

        // `latest` will soon name this audit's own folder.
        if let Some(Ok(run)) = options.schedule_from.as_ref().map(std::fs::canonicalize) {
            resolved.command.remove("schedule-from");
            resolved
                .command
                .push("schedule-from", Some(run.display().to_string()));
            options.schedule_from = Some(run);
        }
    }

    /// Refuses the flags of a search in a self-test. Their values from variables and profiles are meant for other commands.
    pub(crate) fn check_self_test(&self, resolved: &Resolved) -> Result<(), Failure> {
        let typed = ["faults", "budget"]
            .into_iter()
            .find(|it| resolved.is_typed(it));
        let why = match typed {
            _ if !self.options.self_test => return Ok(()),
            Some(flag) => format!("`--self-test` plans its own runs and faults; remove `--{flag}`"),
            None if resolved.is_typed("runs") || !self.options.seeds.quota().listed.is_empty() => {
                "a self-test takes its runs from a range, such as `--seeds 0..8`".to_owned()
            }
            None => return Ok(()),
        };
        Err(Failure::usage(why))
    }
}
