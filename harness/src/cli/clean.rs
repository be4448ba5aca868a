//! `tribunal clean`: removes the directories of old runs.

use std::fs;
use std::path::{Path, PathBuf};

use tribunal_engine::quantity::counted;
use tribunal_report::progress::note;
use tribunal_report::terminal;

use super::answer::OUT_DIR;
use super::help::{Help, WithHelp};
use super::{Exit, Failure};

const HELP: Help = Help {
    examples: &[
        ("tribunal clean --keep 20", "keep the 20 newest runs"),
        (
            "tribunal clean --keep 0 --out-dir runs --dry-run",
            "list what would be removed",
        ),
    ],
    common: &["keep", "dry-run", "out-dir"],
    notes: "Only folders that contain a run.json are removed.",
};

/// Remove the folders of old runs
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    /// Keep this many of the newest runs
    #[arg(long, value_name = "N")]
    keep: usize,

    /// Only list what would be removed
    #[arg(long)]
    dry_run: bool,

    /// The directory that holds the run folders
    #[arg(long, alias = "out", value_name = "DIR", default_value = OUT_DIR)]
    out_dir: PathBuf,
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
    let runs = runs(&args.out_dir)?;
    let old = &runs[args.keep.min(runs.len())..];
    for directory in old {
        if args.dry_run {
            terminal::print(&directory.display().to_string());
            continue;
        }
        fs::remove_dir_all(directory).map_err(Failure::cannot("remove", directory))?;
    }

    let (removed, kept) = (counted(old.len() as u64, "run"), runs.len() - old.len());
    note(&if args.dry_run {
        format!("would remove {removed} and keep {kept}")
    } else {
        format!("removed {removed}, kept {kept}")
    });
    Ok(Exit::Valid)
}
