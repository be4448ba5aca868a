//! `tribunal world`: the process of a world in virtual time. Audits and `tribunal doctor` start it.

use std::io::{Write, stderr};
use std::path::PathBuf;

use tribunal_audit::world::{run_here, try_here};
use tribunal_report::terminal::print;

use super::Exit;

/// A world in virtual time. Only the harness starts it
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The directory of its recipe [default: a small world that shows whether virtual time works here]
    folder: Option<PathBuf>,

    /// Give the small world a disk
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
        Some(folder) => run_here(folder, args.trace.as_deref())?,
        None => try_here(args.disk)?,
    };
    stderr().write_all(&outcome.stderr)?;
    print(&serde_json::to_string(&outcome)?);
    Ok(Exit::Valid)
}
