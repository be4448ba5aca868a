//! Checks the protocol events in the logs of a cluster that Tribunal has not run, for `tribunal check --model raft`.

mod evidence;
mod files;
mod reading;

use std::path::PathBuf;

use tribunal_checkers::{Judgement, Verdict};
use tribunal_engine::judge::Judged;
use tribunal_histories::Order;
use tribunal_histories::protocol_events::Protocol;
use tribunal_report::exit::Failure;
use tribunal_session::input::allowance::Allowance;

pub use self::evidence::{findings, notes};
pub use self::reading::Reading;
use crate::config::events::log_patterns;
use crate::stored_logs::{LogPatterns, NodeFrom};

// How to find the events and their nodes. A doc comment would replace the command's description.
#[derive(Clone, Debug, clap::Args)]
#[group(skip)]
#[command(next_help_heading = "How to read the logs of Raft, Paxos or ZAB")]
pub struct Options {
    /// Turn a server's own log lines into events, with the patterns of a TOML file or of a built-in server
    ///
    /// The file has the table `[events]` of a subject file. Built-in servers include etcd, hashicorp-raft, kraft, tikv and zookeeper.
    #[arg(long, value_name = "FILE|SERVER")]
    pub patterns: Option<PathBuf>,

    /// Take the node of a line from its file, its prefix, or the group of a regular expression [default: detected]
    ///
    /// The prefixes of `docker compose logs` and `kubectl logs --prefix` need no option. For a logger's field, use an
    /// expression such as 'host=(\w+)'.
    #[arg(long, value_name = "file|prefix|REGEX")]
    pub node_from: Option<NodeFrom>,

    /// Pass although some consensus groups have too few events to be checked
    #[arg(long)]
    pub accept_untested_groups: bool,
}

/// The logs of one run, and how to read them.
#[derive(Clone)]
pub struct LogCheck {
    protocol: Protocol,
    /// Files and folders.
    files: Vec<PathBuf>,
    options: Options,
    patterns: LogPatterns,
    /// The user's choice between the order of the lines and their times.
    pub sort: Option<Order>,
    pub is_quiet: bool,
}

impl LogCheck {
    /// Reads the patterns that the options name.
    pub fn new(protocol: Protocol, files: Vec<PathBuf>, options: Options) -> Result<Self, Failure> {
        let patterns = match &options.patterns {
            Some(path) => log_patterns(path, protocol).map_err(Failure::usage)?,
            None => LogPatterns::default(),
        };

        Ok(Self {
            protocol,
            files,
            options,
            patterns,
            sort: None,
            is_quiet: false,
        })
    }

    /// Reads the files. Fails if they have no events, or an error in the instrumentation.
    pub fn run(&self, allowance: &Allowance) -> Result<(Reading, Verdict), Failure> {
        let (check, protocol) = (self.clone(), self.protocol);
        let reading = allowance.run(move |allowance| reading::read(&check, allowance))?;

        let verdict = Verdict::merge(
            protocol.name(),
            Judged::of_cluster(Some(&reading.monitor)).parts,
        );
        if let Judgement::Unknown { why, .. } = &verdict.judgement {
            return Err(Failure::usage(why));
        }
        if reading.stopped.is_some() || reading.logs.iter().any(|(_, events)| *events > 0) {
            return Ok((reading, verdict));
        }

        Err(Failure::usage(match &self.options.patterns {
            Some(path) => format!(
                "found no protocol events: no line matched the patterns of {}; check them, and the log level",
                path.display()
            ),
            None => format!(
                r#"found no protocol events; expected lines of text such as {{"tribunal":"{protocol}/1","event":"start"}}, or --patterns for a server's own lines"#
            ),
        }))
    }
}
