//! `tribunal audit file`: audits any program that a file describes.

#[cfg(target_os = "linux")]
mod connection_strings;
mod options;
#[cfg(target_os = "linux")]
mod run;
#[cfg(target_os = "linux")]
mod self_test;
#[cfg(not(target_os = "linux"))]
mod unsupported;

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::BoolishValueParser;
use tribunal_audit::load::Load;
use tribunal_audit::server::{EvidenceSource, NODES_MAX, NetworkKind, SqlIsolation, Technique};
use tribunal_engine::util::parse::seconds;
use tribunal_engine::util::quantity;
use tribunal_session::options::values::{job_count, rate};
use tribunal_session::options::{LIMITS, SeedOptions, VerdictOptions, WORKLOAD};

use super::{COMMON_FLAGS, Nodes, nodes};
use crate::cli::Resolved;
use crate::cli::plan::help::{Help, WithHelp};

#[cfg(target_os = "linux")]
pub(crate) use self::connection_strings::refuse_connection_strings;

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
#[command(mut_arg("ops", |arg| arg.help("Maximum number of operations per run, not counting final reads")))]
#[command(override_usage = USAGE, after_help = HELP.notes, arg_required_else_help = true)]
#[command(with_help = HELP, next_help_heading = WORKLOAD)]
pub(crate) struct Args {
    /// A subject file, a Compose file, a database URL, or a built-in server (`tribunal list servers`)
    #[arg(value_name = "SUBJECT", help_heading = None::<&str>)]
    pub(crate) file: PathBuf,

    /// Workloads, separated by commas; see `tribunal list file-workloads` [default: the first in client.workloads, or kv; for a running database, all that apply]
    #[arg(short, long, value_name = "NAMES", env = "TRIBUNAL_FILE_WORKLOAD")]
    #[arg(value_delimiter = ',')]
    pub(crate) workload: Vec<String>,

    /// Number of nodes, or their names, such as n1,n2,n3 [default: from the subject file]
    #[arg(long, value_name = "N|NAMES")]
    #[arg(env = "TRIBUNAL_FILE_NODES", value_parser = node_count)]
    pub(crate) nodes: Option<usize>,

    /// Faults, separated by commas, or all, swarm or none; see `tribunal list faults`
    ///
    /// `all` includes the faults that the subject file defines. It includes clock, disk, full-disk, wipe, reset, sync-error and
    /// corruption only if the file lists them in faults.survives, or if you add them, as in all,disk. Without this flag,
    /// the file's [[schedule]] is used if it has one.
    #[arg(long, value_name = "NAMES", default_value = "all")]
    #[arg(env = "TRIBUNAL_FILE_FAULTS")]
    pub(crate) faults: String,

    /// Repeat the faults of an earlier run, given as its folder or its nodes/SEED
    #[arg(long, value_name = "RUN", conflicts_with = "faults")]
    pub(crate) schedule_from: Option<PathBuf>,

    /// Plant bugs in the unmodified system, and report whether the client, workload and checker notice each
    ///
    /// Each bug gets up to four short runs; --seeds and --time-limit change that. The verdict is valid if all bugs that
    /// apply were caught, and otherwise unknown. It is about the test, and says nothing about the system.
    #[arg(long, conflicts_with_all = ["schedule_from", "corpus"])]
    self_test: bool,

    /// How nodes are connected [default: from the subject file; loopback if namespaces are unavailable]
    #[arg(long, value_name = "KIND", env = "TRIBUNAL_NETWORK")]
    network: Option<NetworkKind>,

    /// Capture packets in nodes/SEED/packets.pcap; needs network namespaces, and runs in real time
    #[arg(long)]
    pcap: bool,

    #[command(flatten)]
    pub(crate) load: Load,

    /// Isolation level that SQL transactions request [default: from the subject file, or else from --level]
    ///
    /// One of read-uncommitted, read-committed, repeatable-read and serializable. Without --level, the level with the same
    /// name is checked.
    #[arg(long, value_name = "LEVEL")]
    isolation: Option<SqlIsolation>,

    /// URL of the replicas that serve reads, if the subject is a URL
    #[arg(long, value_name = "URL")]
    replica: Option<String>,

    /// Operations per second, across all clients
    ///
    /// A search multiplies this by 20 while it fills the cluster with data, and by up to 6 in some runs. For a
    /// running database, the default is 1000, with 8 clients.
    #[arg(long, value_name = "N", default_value = "50", env = "TRIBUNAL_RATE", value_parser = rate)]
    rate: f64,

    /// Length of one run after its warm-up; alone, it turns the search off [default: 10s without faults, otherwise 20s to 30s; half of that if faults overlap]
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_TIME_LIMIT", value_parser = seconds)]
    pub(crate) time_limit: Option<Duration>,

    /// Override one of the subject file's [parameters], or set a variable of a Compose file
    #[arg(long, value_name = "NAME=VALUE", value_parser = parameter)]
    pub(crate) set: Vec<(String, String)>,

    /// An archive of `docker save`, an OCI layout, or a folder of such; with NAME=, also a plain directory
    ///
    /// Other images are looked for in images/ beside the file, and then exported from a local docker or podman.
    #[arg(long, value_name = "[NAME=]PATH")]
    image: Vec<String>,

    /// Refuse an image that unpacks to more than this [default: 8GiB]
    #[arg(long, value_name = "SIZE", env = "TRIBUNAL_MAX_IMAGE_SIZE", value_parser = quantity::bytes)]
    max_image_size: Option<usize>,

    /// Test templates to run, separated by commas, or none [default: all]
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    template: Vec<String>,

    /// Run in real time; such runs cannot be replayed
    #[arg(long, env = "TRIBUNAL_REAL_TIME", value_parser = BoolishValueParser::new())]
    pub(crate) real_time: bool,

    /// Run in virtual time (the default where it works), and never fall back to real time
    #[arg(long, conflicts_with = "real_time")]
    #[arg(env = "TRIBUNAL_VIRTUAL_TIME", value_parser = BoolishValueParser::new())]
    pub(crate) virtual_time: bool,

    #[command(flatten, next_help_heading = LIMITS)]
    pub(crate) seeds: SeedOptions,

    /// Continue the search from what this file has learned, and save it there afterwards
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seed", "schedule_from"])]
    pub(crate) corpus: Option<PathBuf>,

    /// Switch off parts of the search, to measure what they gain
    #[arg(long, value_name = "NAMES", value_delimiter = ',', hide = true)]
    without: Vec<Technique>,

    /// Switch off a source of evidence, to test that the verdict is then unknown
    #[arg(long, value_name = "SOURCE", hide = true)]
    without_evidence: Option<EvidenceSource>,

    /// Set from the regression file, which worlds do not read.
    #[arg(skip)]
    has_accepted_failures: bool,

    /// Stop a run that exceeds its time limit by this much, or whose nodes flood each other. It is then never valid
    #[arg(long, value_name = "TIME", default_value = "120s")]
    #[arg(env = "TRIBUNAL_RUN_TIMEOUT", value_parser = seconds)]
    run_timeout: Duration,

    /// Number of parallel runs in virtual time [default: one per core]
    ///
    /// Runs in real time are not isolated from each other, so they always run one at a time.
    #[arg(short, long, value_name = "N", env = "TRIBUNAL_JOBS", value_parser = job_count())]
    pub(crate) jobs: Option<u16>,

    #[command(flatten)]
    pub(crate) answer: VerdictOptions,

    /// True if the user has chosen no faults, so that the file's schedule applies.
    #[arg(skip)]
    pub(crate) has_default_faults: bool,

    /// True if the user has chosen no rate, so that test templates use their own.
    #[arg(skip)]
    has_default_rate: bool,

    /// The SQL level that corresponds to `--level`.
    #[arg(skip)]
    isolation_of_level: Option<SqlIsolation>,
}

fn node_count(text: &str) -> Result<usize, String> {
    match nodes(text, NODES_MAX)? {
        Nodes::Count(count) => Ok(count),
        Nodes::Named(members) if !members.from_zero => Ok(members.count),
        Nodes::Named(_) => {
            Err("the nodes of a server are named from n1, as in n1,n2,n3".to_owned())
        }
    }
}

fn parameter(text: &str) -> Result<(String, String), String> {
    let parts = text.split_once('=');
    let (name, value) = parts.ok_or("expected NAME=VALUE, such as reads=serializable")?;
    Ok((name.to_owned(), value.to_owned()))
}

impl Args {
    pub(super) fn resolve(&mut self, resolved: &mut Resolved) {
        self.has_default_faults = resolved.is_default("faults");
        self.has_default_rate = resolved.is_default("rate");
        self.isolation_of_level = resolved
            .flags
            .get("level")
            .and_then(|it| SqlIsolation::for_levels(&it.value));

        // `latest` will soon name this audit's own folder.
        if let Some(Ok(run)) = self.schedule_from.as_ref().map(std::fs::canonicalize) {
            resolved.command.remove("schedule-from");
            resolved
                .command
                .push("schedule-from", Some(run.display().to_string()));
            self.schedule_from = Some(run);
        }
    }
}
