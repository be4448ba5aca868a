//! The hidden commands `tribunal world` and `tribunal try-namespaces`, which audits and `tribunal doctor` start as
//! child processes. On failure they print only the reason, because the parent puts it into its own message.

use std::io::{Write, stderr};
use std::path::PathBuf;

use tribunal_audit::server::{self, NetworkKind, TRIAL, serve_disk};
use tribunal_audit::world::{probe_disks_here, probe_here, run_here};
use tribunal_report::progress::note;
use tribunal_report::terminal::print;

use super::Exit;

/// Run one world in virtual time (internal)
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The directory that contains world.json [default: a probe of whether virtual time works here]
    folder: Option<PathBuf>,

    /// Probe disks too
    #[arg(long)]
    disk: bool,

    /// Write a line for each system call to this file, to compare two runs
    #[arg(long)]
    trace: Option<PathBuf>,
}

/// Runs the world, and prints the result for the process that started this one.
pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    // The world ends with the process that started it, even if that is killed by `kill -9`.
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
    let outcome = match &args.folder {
        Some(folder) => run_here(folder, args.trace.as_deref(), serve_disk),
        None if args.disk => probe_disks_here([TRIAL, "loopback"], serve_disk),
        None => probe_here(),
    };
    let outcome = match outcome {
        Ok(outcome) => outcome,
        Err(failure) => {
            note(&failure.message);
            return Ok(failure.exit);
        }
    };
    stderr().write_all(&outcome.stderr)?;
    print(&serde_json::to_string(&outcome)?);
    Ok(Exit::Valid)
}

/// Checks that this process may set up the network or the disks of an audit in its current namespaces.
pub(crate) fn try_namespaces(network: NetworkKind) -> Exit {
    match server::try_namespaces(network) {
        Ok(()) => Exit::Valid,
        Err(why) => {
            note(&why);
            Exit::Unavailable
        }
    }
}
