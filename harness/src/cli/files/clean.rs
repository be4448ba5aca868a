//! `tribunal clean`: removes the directories of old runs.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::{fs, io};

use tribunal_engine::util::quantity::counted;
use tribunal_report::directory::{LATEST, is_link_to_run};
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::folder::{is_in_use, is_run, start_of};
use tribunal_report::progress::note;
use tribunal_report::terminal;
use tribunal_session::files::read_json;
use tribunal_session::options::OUT_DIR;

use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        ("tribunal clean --keep 20", "keep the 20 newest runs"),
        (
            "tribunal clean --keep 0 --out-dir runs --dry-run",
            "list what would be removed",
        ),
    ],
    common: &["keep", "dry-run", "out-dir"],
    notes: "A run is a folder with a run.json that Tribunal wrote. The runs of tests, which are one folder deeper, count too.",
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
    #[arg(long, value_name = "DIR", default_value = OUT_DIR)]
    out_dir: PathBuf,
}

/// Lists the entries of a folder that are not links.
fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(folder)?.flatten().map(|entry| entry.path());
    Ok(paths.filter(|path| !path.is_symlink()).collect())
}

/// Returns the subfolders in which tests keep their own runs, as those of pytest do.
fn test_folders(out: &Path) -> Vec<PathBuf> {
    let mut folders = entries(out).unwrap_or_default();
    folders.retain(|it| !is_run(it) && is_link_to_run(&it.join(LATEST)));
    folders
}

/// Returns the directories of runs in a folder and in those of its tests, newest first.
pub(crate) fn runs(out: &Path) -> Result<Vec<PathBuf>, Failure> {
    let mut runs = Vec::new();
    for folder in test_folders(out).iter().map(PathBuf::as_path).chain([out]) {
        runs.extend(entries(folder).map_err(Failure::cannot("read", folder))?);
    }

    runs.retain(|it| is_run(it));
    sort_newest_first(&mut runs);
    Ok(runs)
}

pub(crate) fn sort_newest_first(runs: &mut [PathBuf]) {
    runs.sort_by_cached_key(|run| Reverse((start_of(run), run.clone())));
}

/// Returns the run that commands use by default. That is `out/latest`, even if it does not exist, unless tests have run
/// since. Then it is the newest run of a test, and a failing test comes before the others.
pub(crate) fn latest_run(out: &Path) -> PathBuf {
    let has_failures = |run: &Path| entries(&run.join("failures")).is_ok_and(|it| !it.is_empty());

    let link = out.join(LATEST);
    if link.symlink_metadata().is_ok() && !is_link_to_run(&link) && !is_run(&link) {
        // The user's own file has that name.
        let newest = runs(out).ok().and_then(|it| it.into_iter().next());
        return newest.unwrap_or(link);
    }

    let of_tests = test_folders(out).into_iter().map(|it| it.join(LATEST));
    of_tests
        .filter(|run| start_of(run) > start_of(&link))
        .max_by_key(|run| (has_failures(run), start_of(run)))
        .inspect(|run| note(&format!("note: using {}", run.display())))
        .unwrap_or(link)
}

/// Removes the folders of tests that contain only a link to a removed run.
fn remove_empty_tests(out: &Path) -> Result<(), Failure> {
    for folder in test_folders(out) {
        if !folder.join(LATEST).exists() && fs::read_dir(&folder).is_ok_and(|it| it.count() == 1) {
            fs::remove_dir_all(&folder).map_err(Failure::cannot("remove", &folder))?;
        }
    }
    Ok(())
}

/// Returns whether a command still writes to a run. Where the file system has no locks, only the record can tell.
fn is_running(run: &Path) -> bool {
    is_in_use(run) && read_json(&run.join("run.json"))["ended"].is_null()
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let runs = runs(&args.out_dir)?;
    let old = Vec::from_iter(runs.iter().skip(args.keep).filter(|it| !is_running(it)));
    for directory in &old {
        if args.dry_run {
            terminal::print(&directory.display().to_string());
            continue;
        }
        fs::remove_dir_all(directory).map_err(Failure::cannot("remove", directory))?;
    }
    if !args.dry_run {
        remove_empty_tests(&args.out_dir)?;
    }

    let (removed, kept) = (counted(old.len() as u64, "run"), runs.len() - old.len());
    note(&if args.dry_run {
        format!("would remove {removed} and keep {kept}")
    } else {
        format!("removed {removed}, kept {kept}")
    });
    Ok(Exit::Valid)
}
