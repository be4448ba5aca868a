//! The hidden command `tribunal world`, which audits and `tribunal doctor` start as a child process. On failure it prints
//! only the reason, because the parent puts it into its own message.

use std::io::{Write, stderr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tribunal_engine::util::parse::seconds;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::progress::note;
use tribunal_report::terminal::print;

use super::{Branch, Outcome, probe_here, recorded_world};

/// Run one world in virtual time (internal)
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The directory that contains world.json [default: a probe of whether virtual time works here]
    folder: Option<PathBuf>,

    /// Write a line for each system call to this file, to compare two runs
    #[arg(long)]
    trace: Option<PathBuf>,

    /// Take a snapshot this long after the test has begun, and continue it under other seeds
    #[arg(long, value_name = "TIME", value_parser = seconds, requires = "folder", conflicts_with = "trace")]
    snapshot: Option<Duration>,

    /// Number of continuations
    #[arg(long, default_value = "1", requires = "snapshot")]
    continuations: u64,

    /// Length of a continuation [default: to the end of the run]
    #[arg(long, value_name = "TIME", value_parser = seconds, requires = "snapshot")]
    length: Option<Duration>,

    /// Also make each continuation from the start, and fail if it differs
    #[arg(long, requires = "snapshot")]
    compare: bool,
}

impl Args {
    fn run_recorded(&self, folder: &Path) -> Result<Outcome, Failure> {
        let world = recorded_world(folder)?;
        let world = self
            .trace
            .iter()
            .fold(world, |world, trace| world.trace(trace));
        world.run().map_err(Failure::unavailable)
    }

    /// Continues a snapshot, and prints a line for each continuation.
    fn continue_snapshot(&self, folder: &Path, after: Duration) -> anyhow::Result<Exit> {
        let mut world = recorded_world(folder)?;
        let snapshot = world
            .snapshot(after, &|| false)
            .map_err(Failure::unavailable)?;
        if let Some(length) = self.length {
            world = world.limit(snapshot.time() + length);
        }
        for seed in 0..self.continuations {
            let world = world.clone().branch(Branch {
                after,
                seed: Some(seed),
                ..Branch::default()
            });
            let resumed = snapshot
                .resume(&world, &|| false)
                .map_err(Failure::unavailable)?;
            if let Some(Outcome {
                ending,
                calls,
                digest,
                ..
            }) = &resumed
            {
                print(&format!(
                    "seed {seed}: {ending}; {calls} system calls, digest {digest}\n"
                ));
            }
            if self.compare && resumed != Some(world.run()?) {
                return Err(Failure::unavailable(format!(
                    "seed {seed} differs from its run from the start"
                ))
                .into());
            }
        }
        Ok(Exit::Valid)
    }
}

/// Runs the world, and prints the result for the process that started this one.
pub fn run(args: &Args) -> anyhow::Result<Exit> {
    // The world ends with the process that started it, even if that is killed by `kill -9`.
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
    let outcome = match &args.folder {
        Some(folder) => match args.snapshot {
            Some(after) => return args.continue_snapshot(folder, after),
            None => args.run_recorded(folder),
        },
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
