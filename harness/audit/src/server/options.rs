//! What the user asks of the audit of a server.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::BoolishValueParser;
use serde::{Deserialize, Serialize};
use tribunal_engine::util::date::Date;
use tribunal_engine::util::parse::seconds;
use tribunal_engine::util::quantity;
use tribunal_session::options::values::{job_count, rate};
use tribunal_session::options::{LIMITS, SeedOptions, VerdictOptions, WORKLOAD};

use super::{EvidenceSource, NODES_MAX, NetworkKind, SqlIsolation, Technique};
use crate::Sources;
use crate::config::claims::optional_names;
use crate::date::DateChoice;
use crate::embedded::Host;
use crate::load::Load;
use crate::nodes::Nodes;
use crate::stored::Stored;

/// The extensions of subject files and Compose files.
pub const SUBJECT_EXTENSIONS: [&str; 3] = ["toml", "yaml", "yml"];

// Unless a field says otherwise, it is the flag of its name. A doc comment would replace the command's description.
#[derive(Clone, Debug, Default, Serialize, Deserialize, clap::Args)]
#[group(skip)]
#[command(next_help_heading = WORKLOAD)]
pub struct Options {
    /// A subject file, a Compose file, a database URL, or a built-in server (`tribunal list servers`)
    #[arg(value_name = "SUBJECT", help_heading = None::<&str>)]
    pub file: PathBuf,

    /// Workloads, separated by commas; see `tribunal list file-workloads` [default: the first in client.workloads, or kv; for a running database, all that apply]
    #[arg(short, long, value_name = "NAMES", env = "TRIBUNAL_FILE_WORKLOAD")]
    #[arg(value_delimiter = ',')]
    pub workload: Vec<String>,

    /// Number of nodes, or their names, such as n1,n2,n3 [default: from the subject file]
    #[arg(long, value_name = "N|NAMES")]
    #[arg(env = "TRIBUNAL_FILE_NODES", value_parser = node_count)]
    pub nodes: Option<usize>,

    /// Faults, separated by commas, or all, swarm or none; see `tribunal list faults`

    #[arg(long, value_name = "NAMES", default_value = "all", long_help = help_of_faults())]
    #[arg(env = "TRIBUNAL_FILE_FAULTS")]
    pub faults: String,

    /// Repeat the faults of an earlier run, given as its folder or its nodes/SEED
    #[arg(long, value_name = "RUN", conflicts_with = "faults")]
    pub schedule_from: Option<PathBuf>,

    /// Plant bugs in the unmodified system, and report whether the client, workload and checker notice each
    ///
    /// Each bug gets up to four short runs; --seeds and --time-limit change that. The verdict is valid if all bugs that
    /// apply were caught, and otherwise unknown. It is about the test, and says nothing about the system.
    #[arg(long, conflicts_with_all = ["schedule_from", "corpus"])]
    pub self_test: bool,

    /// How nodes are connected [default: from the subject file; loopback if namespaces are unavailable]
    #[arg(long, value_name = "KIND", env = "TRIBUNAL_NETWORK")]
    pub network: Option<NetworkKind>,

    /// Capture packets in nodes/SEED/packets.pcap; needs network namespaces, and runs in real time
    #[arg(long)]
    pub pcap: bool,

    #[command(flatten)]
    pub load: Load,

    /// Isolation level that SQL transactions request [default: from the subject file, or else from --level]
    ///
    /// One of read-uncommitted, read-committed, repeatable-read and serializable. Without --level, the level with the same
    /// name is checked.
    #[arg(long, value_name = "LEVEL")]
    pub isolation: Option<SqlIsolation>,

    /// URL of the replicas that serve reads, if the subject is a URL
    #[arg(long, value_name = "URL")]
    pub replica: Option<String>,

    /// Operations per second, across all clients
    ///
    /// A search multiplies this by 20 while it fills the cluster with data, and by up to 6 in some runs. For a
    /// running database, the default is 1000, with 8 clients.
    #[arg(long, value_name = "N", default_value = "50", env = "TRIBUNAL_RATE", value_parser = rate)]
    pub rate: f64,

    /// Length of one run after its warm-up; alone, it turns the search off [default: 10s without faults, otherwise 20s to 30s; half of that if faults overlap]
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_TIME_LIMIT", value_parser = seconds)]
    pub time_limit: Option<Duration>,

    /// Override one of the subject file's [parameters], or set a variable of a Compose file
    #[arg(long, value_name = "NAME=VALUE", value_parser = parameter)]
    pub set: Vec<(String, String)>,

    /// An archive of `docker save`, an OCI layout, or a folder of such; with NAME=, also a plain directory
    ///
    /// Other images are looked for in images/ beside the file, and then exported from a local docker or podman.
    #[arg(long, value_name = "[NAME=]PATH")]
    pub image: Vec<String>,

    /// Refuse an image that unpacks to more than this [default: 8GiB]
    #[arg(long, value_name = "SIZE", env = "TRIBUNAL_MAX_IMAGE_SIZE", value_parser = quantity::bytes)]
    pub max_image_size: Option<usize>,

    /// Test templates to run, separated by commas, or none [default: all]
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub template: Vec<String>,

    /// Run in real time, and without a sandbox; such runs cannot be replayed
    #[arg(long, env = "TRIBUNAL_REAL_TIME", value_parser = BoolishValueParser::new())]
    pub real_time: bool,

    /// Run in virtual time (the default where it works), and never fall back to real time
    #[arg(long, conflicts_with = "real_time")]
    #[arg(env = "TRIBUNAL_VIRTUAL_TIME", value_parser = BoolishValueParser::new())]
    pub virtual_time: bool,

    /// Date in UTC at which runs in virtual time begin, or `now` [default: 2027-01-15T08:00:00Z, or now if the system serves only then]
    #[arg(long, value_name = "DATE", env = "TRIBUNAL_DATE")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub date: Option<DateChoice>,

    #[command(flatten, next_help_heading = LIMITS)]
    #[serde(skip)]
    pub seeds: SeedOptions,

    /// Continue the search from what this file has learned, and save it there afterwards
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seed", "schedule_from"])]
    pub corpus: Option<PathBuf>,

    /// Switch off parts of the search, to measure what they gain
    #[arg(long, value_name = "NAMES", value_delimiter = ',', hide = true)]
    pub without: Vec<Technique>,

    /// Switch off a source of evidence, to test that the verdict is then unknown
    #[arg(long, value_name = "SOURCE", hide = true)]
    pub without_evidence: Option<EvidenceSource>,

    /// Set from the regression file, which worlds do not read.
    #[arg(skip)]
    #[serde(default)]
    pub has_accepted_failures: bool,

    /// Stop a run that exceeds its time limit by this much, or whose nodes flood each other. It is then never valid
    #[arg(long, value_name = "TIME", default_value = "120s")]
    #[arg(env = "TRIBUNAL_RUN_TIMEOUT", value_parser = seconds)]
    pub run_timeout: Duration,

    /// Number of parallel runs in virtual time [default: one per core]
    ///
    /// Runs in real time are not isolated from each other, so they always run one at a time.
    #[arg(short, long, value_name = "N", env = "TRIBUNAL_JOBS", value_parser = job_count())]
    pub jobs: Option<u16>,

    #[command(flatten)]
    #[serde(skip)]
    pub verdict: VerdictOptions,

    /// True if the user has chosen no faults, so that the file's schedule applies.
    #[arg(skip)]
    pub has_default_faults: bool,

    /// True if the user has chosen no rate, so that test templates use their own.
    #[arg(skip)]
    pub has_default_rate: bool,

    /// The SQL level that corresponds to `--level`.
    #[arg(skip)]
    pub isolation_of_level: Option<SqlIsolation>,

    /// True if the audit must be refused where it cannot have its `jobs`. Otherwise, they are only a limit.
    #[arg(skip)]
    #[serde(skip)]
    pub requires_jobs: bool,

    /// The date of the run that this audit repeats, or of the campaign that it belongs to.
    #[arg(skip)]
    #[serde(skip)]
    pub earlier_date: Option<Date>,

    /// The files of the subject, as far as they were read.
    #[arg(skip)]
    #[serde(skip)]
    pub sources: Sources,

    /// The Rust test that contains the audit. Each process finds it by running that test.
    #[arg(skip)]
    #[serde(skip)]
    pub test: Option<&'static Host>,
}

impl Stored for Options {
    const KIND: &str = "file";

    fn for_worlds(&self) -> Self {
        Self {
            virtual_time: true,
            real_time: false,
            jobs: None,
            corpus: None,
            ..self.clone()
        }
    }

    fn verdict_mut(&mut self) -> &mut VerdictOptions {
        &mut self.verdict
    }
}

fn node_count(text: &str) -> Result<usize, String> {
    match Nodes::parse(text, NODES_MAX)? {
        Nodes::Count(count) => Ok(count),
        Nodes::Named {
            count,
            from_zero: false,
        } => Ok(count),
        Nodes::Named { .. } => {
            Err("the nodes of a server are named from n1, as in n1,n2,n3".to_owned())
        }
    }
}

fn parameter(text: &str) -> Result<(String, String), String> {
    let parts = text.split_once('=');
    let (name, value) = parts.ok_or("expected NAME=VALUE, such as reads=serializable")?;
    Ok((name.to_owned(), value.to_owned()))
}

fn help_of_faults() -> String {
    let optional = optional_names(super::faults_on_request().map(|it| it.name)).join(", ");
    format!(
        "Faults, separated by commas, or all, swarm or none; see `tribunal list faults`\n\n\
         `all` includes the faults that the subject file defines. It includes these only if the file lists them in \
         faults.survives, or if you add them, as in all,disk: {optional}. Without this flag, the file's [[schedule]] is \
         used if it has one."
    )
}
