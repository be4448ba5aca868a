//! The flags of `tribunal check`.

use std::ops::Deref;
use std::path::PathBuf;

use tribunal_audit::log_check;
use tribunal_check::Options;
use tribunal_report::exit::Failure;
use tribunal_session::options::ReportOptions;

use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        ("tribunal check history.jsonl -m cas-register", ""),
        ("tribunal check n1.log n2.log n3.log -m raft", ""),
        ("tribunal check compose.log.gz -m raft --patterns etcd", ""),
        (
            "tribunal check store/*/history.edn -m register --initial 0 -q",
            "",
        ),
        (
            "tribunal check bank.edn -m txn-list-append --level snapshot-isolation --order session",
            "",
        ),
        (
            "tribunal check locks.csv -m mutex --rename lock=acquire,unlock=release",
            "",
        ),
        (
            "tribunal check growing.jsonl -m kv --follow --follow-idle 1m",
            "",
        ),
        (
            "tribunal check history.json -m counter --message-format json | jq .verdict.judgement",
            "",
        ),
    ],
    common: &[
        "model",
        "initial",
        "level",
        "format",
        "rename",
        "follow",
        "budget",
        "expect",
        "message-format",
        "quiet",
        "verbose",
    ],
    notes: "Each file is checked on its own, and the worst result decides the exit code. A valid verdict has a witness \
            that separate code has verified. An invalid one has a small set of operations that contradict the model. An \
            unknown one says what was not searched. Searches are bounded by counts, so a file gets the same verdict on \
            every machine unless --budget stops it. With raft, paxos or zab, the files are the logs of one cluster, and \
            are checked together.",
};

/// Check recorded histories against a consistency model
#[derive(Clone, Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    #[command(flatten)]
    options: Options,

    #[command(flatten)]
    pub(super) logs: log_check::Options,

    #[command(flatten)]
    pub(super) report: ReportOptions,

    /// Write each verdict and its evidence to this file as a line of JSON; - for standard output
    #[arg(long, value_name = "FILE")]
    pub(super) evidence: Option<PathBuf>,

    /// Draw the history on a self-contained HTML page
    #[arg(long, value_name = "PAGE")]
    pub(super) html: Option<PathBuf>,

    /// Draw the cycle that violates the isolation level, as SVG, or for Graphviz if the name ends in .dot
    #[arg(long, value_name = "FILE", conflicts_with = "follow")]
    pub(super) cycle: Option<PathBuf>,

    /// The flags that decide the verdict, as `check.json` stores them.
    #[arg(skip)]
    pub(super) deciding_flags: Vec<String>,
}

impl Deref for Args {
    type Target = Options;

    fn deref(&self) -> &Options {
        &self.options
    }
}

impl Args {
    /// Records the flags that decide the verdict, as `--NAME=VALUE`.
    pub(super) fn set_deciding_flags(&mut self, flags: Vec<String>) {
        let has = |prefix: &str| {
            let mut values = flags.iter().filter_map(|it| it.strip_prefix(prefix));
            values.any(|it| it != "auto")
        };
        self.options.has_failed_cas = has("--failed-cas=");
        self.options.has_max_memory = has("--max-memory=");
        self.deciding_flags = flags;
    }

    /// Refuses to draw several files into one picture.
    pub(super) fn check_pictures(&self) -> Result<(), Failure> {
        let pictures = [("--html", &self.html), ("--cycle", &self.cycle)];
        match pictures.iter().find(|it| it.1.is_some()) {
            Some((flag, _)) if self.files.len() > 1 => Err(Failure::usage(format!(
                "{flag} works with only one file; name only one"
            ))),
            _ => Ok(()),
        }
    }
}
