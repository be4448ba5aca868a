//! `tribunal clean`: removes the directories of old runs.

use std::fs;
use std::path::{Path, PathBuf};

use tribunal_engine::quantity::counted;
use tribunal_report::progress::note;
use tribunal_report::terminal;

use super::{Exit, Failure};

/// Remove the directories of old runs, and keep the newest ones
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  tribunal clean --keep 20
  tribunal clean --keep 0 --out runs --dry-run      only say what would go

Only directories with a run.json go; whatever else is there stays.")]
pub(crate) struct Args {
    /// The number of newest runs to keep
    #[arg(long, value_name = "N")]
    keep: usize,

    /// Only print what would be removed
    #[arg(long)]
    dry_run: bool,

    /// The directory of the runs
    #[arg(long, value_name = "DIR", default_value = "target/tribunal")]
    out: PathBuf,
}

/// Returns the directories of runs in a folder, newest first. Their names begin with their times.
pub(crate) fn runs(folder: &Path) -> Result<Vec<PathBuf>, Failure> {
    let entries = fs::read_dir(folder).map_err(Failure::cannot("read", folder))?;
    let is_run = |path: &PathBuf| !path.is_symlink() && path.join("run.json").is_file();
    let paths = entries.flatten().map(|entry| entry.path());
    let mut runs: Vec<_> = paths.filter(is_run).collect();
    runs.sort_unstable_by(|one, other| other.cmp(one));
    Ok(runs)
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let runs = runs(&args.out)?;
    let old = &runs[args.keep.min(runs.len())..];
    for directory in old {
        if args.dry_run {
            terminal::print(&directory.display().to_string());
            continue;
        }
        fs::remove_dir_all(directory).map_err(Failure::cannot("remove", directory))?;
    }
    let went = if args.dry_run { "would go" } else { "went" };
    let (gone, left) = (counted(old.len() as u64, "run"), runs.len() - old.len());
    note(&format!("{gone} {went}, {left} stayed"));
    Ok(Exit::Valid)
}
