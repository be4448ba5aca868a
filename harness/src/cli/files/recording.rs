//! Finds what `replay`, `shrink` and `explore --near` work on.
//!
//! | argument | recording |
//! |---|---|
//! | `trace.jsonl`, `S-R6` | that trace or scenario |
//! | `latest/failures/705ee0` | its `trace.jsonl`, the world of its shrunk run, or its checked history |
//! | `705ee0` | the same, from the newest run that has this failure |
//! | `latest/nodes/7` | the world in it |
//! | `latest` | its first failure, or else the run that it kept |

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value as Json;
use tribunal_audit::world::seeds_folder;
use tribunal_engine::util::command::{of_trace, program, quoted};
use tribunal_report::exit::Failure;
use tribunal_report::folder::check_version;
use tribunal_report::progress::note;
use tribunal_session::files::{
    KEPT, REGRESSION_FILE, TRACE_FILE, WORLD_FILE, read_json, subfolders,
};

/// The file that says how a stored history was checked.
pub(crate) const CHECK_FILE: &str = "check.json";
/// The length of a failure's ID.
const ID_DIGITS: usize = 6;

/// The end of the name of a shrunk run's folder.
const SHRUNK: &str = "-smaller";

/// Returns the regression file that an argument names: the file itself, or a failure's folder without its run.
pub(crate) fn regression_file(path: &Path) -> Option<PathBuf> {
    if path.is_dir() {
        let is_alone = in_folder(path).is_none() && !path.join("../../run.json").exists();
        return Some(path.join(REGRESSION_FILE)).filter(|it| is_alone && it.is_file());
    }

    // A trace is JSON.
    let is_text = path.extension().is_some_and(|it| it == "txt") && path.is_file();
    let text = is_text.then(|| fs::read_to_string(path).ok())??;
    text.lines()
        .take(10)
        .any(|it| it.contains("# format version"))
        .then(|| path.to_owned())
}

/// Something that can be repeated.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Recording {
    /// The file of a trace, or the name of a scenario.
    Trace(PathBuf),
    /// The folder of an audit's run in virtual time.
    World(PathBuf),
    /// A folder in which `tribunal check` has stored a history.
    Check(PathBuf),
}

impl Recording {
    /// Finds the recording that an argument names. The default is the latest run in `out`.
    pub(crate) fn find(argument: Option<&Path>, out: &Path) -> Result<Self, Failure> {
        let path = &run_or_failure(argument, out);
        if path.is_dir() {
            check_version(path)?;
            return in_run(path);
        }
        if argument.is_none() {
            return Err(Failure::usage(format!(
                "there is no run in {}; name a trace or a run folder, or start with `{} simulate`",
                out.display(),
                program()
            )));
        }
        Ok(Self::Trace(path.to_owned()))
    }
}

/// Returns the path that an argument names, which may be the ID of a failure. The default is the latest run in `out`.
pub(crate) fn run_or_failure(argument: Option<&Path>, out: &Path) -> PathBuf {
    let latest = || super::clean::latest_run(out);
    let Some(argument) = argument else {
        return latest();
    };
    if argument.exists() || argument.is_absolute() {
        return argument.to_owned();
    }

    let mut runs = subfolders(out);
    super::clean::sort_newest_first(&mut runs);
    let failure_of =
        |run: PathBuf| Some(run.join("failures").join(argument)).filter(|it| it.is_dir());
    let failures = Vec::from_iter(runs.into_iter().chain([latest()]).filter_map(failure_of));
    // The replay of a failure may have less than the run that found it.
    let has_entry = |folder: &&PathBuf| folder.join(REGRESSION_FILE).is_file();
    let found = failures
        .iter()
        .find(has_entry)
        .or(failures.first())
        .cloned();

    let text = argument.to_string_lossy();
    if found.is_none() && text.len() == ID_DIGITS && text.bytes().all(|it| it.is_ascii_hexdigit()) {
        note(&format!(
            "note: no run in {} has a failure with the ID {text}",
            out.display()
        ));
    }
    found.unwrap_or_else(|| argument.to_owned())
}

/// Returns the folder of the failure with which the report of a run begins.
fn first_failure(folder: &Path) -> Option<PathBuf> {
    let mut failures = subfolders(&folder.join("failures"));
    let verdict = read_json(&folder.join("verdict.json"));
    let first = verdict["findings"][0]["fingerprint"].as_str();
    failures.sort_by_key(|failure| !first.is_some_and(|first| failure.ends_with(first)));
    if let [failure, _, ..] = &failures[..] {
        note(&format!(
            "note: the run has {} failures; using {}",
            failures.len(),
            failure.display()
        ));
    }
    failures.into_iter().next()
}

fn in_run(folder: &Path) -> Result<Recording, Failure> {
    if let Some(failure) = first_failure(folder) {
        return in_folder(&failure).ok_or_else(|| not_recorded(&failure));
    }

    let mut seeds = subfolders(&folder.join("nodes")).into_iter();
    let world = seeds.find(|seed| seed.join(WORLD_FILE).is_file());
    let found = world.map(Recording::World).or_else(|| in_folder(folder));
    found.ok_or_else(|| not_recorded(folder))
}

/// Returns the recording of a failure's folder, or one that is directly in any other folder.
fn in_folder(folder: &Path) -> Option<Recording> {
    let has = |folder: &Path, name: &str| folder.join(name).is_file();
    let world = nodes_of_failure(folder);

    if has(folder, WORLD_FILE) {
        Some(Recording::World(folder.to_owned()))
    } else if let Some(world) = world.filter(|world| has(world, WORLD_FILE)) {
        Some(Recording::World(world))
    } else if has(folder, TRACE_FILE) {
        Some(Recording::Trace(folder.join(TRACE_FILE)))
    } else {
        has(folder, CHECK_FILE).then(|| Recording::Check(folder.to_owned()))
    }
}

/// Returns the folder of the run that the report on a failure shows, if that is a run of real programs.
fn nodes_of_failure(failure: &Path) -> Option<PathBuf> {
    let finding = &read_json(&failure.join("counterexample.json"))[0];
    let seed = finding["seed"].as_u64()?;
    let kept = format!(
        "{KEPT}{}",
        failure.file_name().unwrap_or_default().display()
    );
    let is_kept = finding["stderr"]
        .as_str()
        .is_some_and(|it| it.ends_with(&kept));
    let mut names = is_kept
        .then_some(kept)
        .into_iter()
        .chain([format!("{seed}{SHRUNK}"), seed.to_string()]);

    let parent = seeds_folder(&failure.join("../.."), finding["workload"].as_str());
    names.find_map(|name| fs::canonicalize(parent.join(name)).ok())
}

/// Returns the folder of the run from which that of a shrunk run was made, or else the same folder.
pub(crate) fn before_shrinking(folder: &Path) -> PathBuf {
    let name = folder
        .file_name()
        .and_then(|name| name.to_str()?.strip_suffix(SHRUNK));
    name.map_or(folder.to_owned(), |name| folder.with_file_name(name))
}

/// Finds the folder of an audit's run that has a timeline, or a world from which one can be made.
pub(crate) fn folder_of_nodes(path: &Path) -> Result<PathBuf, Failure> {
    check_version(path)?;

    let failure = first_failure(path).unwrap_or(path.to_owned());
    let mut folders = nodes_of_failure(&failure)
        .into_iter()
        .chain(subfolders(&path.join("nodes")))
        .chain([failure]);
    let has_timeline = |folder: &PathBuf| {
        [WORLD_FILE, tribunal_audit::timeline::FILE]
            .iter()
            .any(|name| folder.join(name).is_file())
    };
    folders.find(has_timeline).ok_or_else(|| {
        let why = if path.is_dir() {
            "only audits of servers and audits in virtual time have a timeline"
        } else {
            "there is no such folder"
        };
        Failure::usage(format!(
            "{}: {why}; name the run folder of an audit, or see a trace with `{} replay -v`",
            path.display(),
            program()
        ))
    })
}

/// Explains why a folder has no recording, and what to do instead.
fn not_recorded(folder: &Path) -> Failure {
    let finding = &read_json(&folder.join("counterexample.json"))[0];
    let run = read_json(&folder.join("run.json"));
    let why = if let Some(again) = finding["seed_command"].as_str() {
        let check = finding["replay_command"].as_str();
        let check = check.map(|command| format!("\n  to check its history again: {command}"));
        format!(
            "this failure was not recorded, because a run in real time cannot be repeated exactly{}\n  \
             to run its seed again: {again}",
            check.unwrap_or_default()
        )
    } else if let Some(words) = run["command"].as_array() {
        let words = words.iter().skip(1).filter_map(Json::as_str).map(quoted);
        let words: Vec<_> = words.collect();
        format!(
            "this run has no recorded failure; name another run folder or a trace, or run it again: {} {}",
            program(),
            words.join(" ")
        )
    } else if folder.join(REGRESSION_FILE).is_file() {
        let replay = of_trace(&folder.join(REGRESSION_FILE));
        format!("a campaign keeps only the entry of a failure; record it again with: {replay}")
    } else if folder.join("replay.sh").is_file() {
        "the history of this failure was not stored; run `check` on the original input again"
            .to_owned()
    } else {
        "this folder has no recorded run; name a trace, a run folder, or one of its `failures/*`"
            .to_owned()
    };
    Failure::usage(format!("{}: {why}", folder.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run_with(files: &[(&str, &str)]) -> (tempfile::TempDir, PathBuf) {
        let out = tempfile::tempdir().unwrap();
        let run = fs::canonicalize(out.path()).unwrap().join("latest");
        for (name, content) in files {
            fs::create_dir_all(run.join(name).parent().unwrap()).unwrap();
            fs::write(run.join(name), content).unwrap();
        }
        (out, run)
    }

    #[test]
    fn a_run_stands_for_the_first_failure_of_its_report() {
        let (_out, run) = run_with(&[
            ("verdict.json", r#"{"findings": [{"fingerprint": "b"}]}"#),
            ("failures/a/trace.jsonl", ""),
            ("failures/b/trace.jsonl", ""),
        ]);
        let found = Recording::find(None, run.parent().unwrap()).unwrap();
        assert_eq!(found, Recording::Trace(run.join("failures/b/trace.jsonl")));
    }

    #[test]
    fn a_failure_in_virtual_time_stands_for_the_world_that_its_report_shows() {
        let (_out, run) = run_with(&[
            ("failures/a/counterexample.json", r#"[{"seed": 7}]"#),
            ("nodes/0/world.json", ""),
            ("nodes/7/world.json", ""),
            ("nodes/7-smaller/world.json", ""),
        ]);
        for path in [run.clone(), run.join("failures/a")] {
            let found = Recording::find(Some(&path), &run).unwrap();
            assert_eq!(found, Recording::World(run.join("nodes/7-smaller")));
            assert_eq!(
                before_shrinking(&folder_of_nodes(&path).unwrap()),
                run.join("nodes/7")
            );
        }
    }

    #[test]
    fn a_failure_in_real_time_names_the_command_of_its_seed() {
        let finding = r#"[{"seed": 7, "seed_command": "tribunal audit etcd --seed 7"}]"#;
        let (_out, run) = run_with(&[("failures/a/counterexample.json", finding)]);
        let message = Recording::find(Some(&run), &run).unwrap_err().message;
        assert!(
            message.contains("real time") && message.ends_with("etcd --seed 7"),
            "{message}"
        );
    }

    #[test]
    fn only_a_run_folder_of_a_newer_format_is_refused() {
        for (record, is_refused) in [
            ("{}", false),
            (r#"{"version": 1}"#, false),
            (r#"{"version": 2}"#, true),
        ] {
            let (_out, run) = run_with(&[("run.json", record), ("nodes/0/world.json", "")]);
            for path in [run.clone(), run.join("nodes/0")] {
                let replay = Recording::find(Some(&path), &run).err();
                for error in [replay, folder_of_nodes(&path).err()] {
                    let has_advice = error.map(|it| it.message.ends_with("upgrade Tribunal"));
                    assert_eq!(has_advice, is_refused.then_some(true), "{record}");
                }
            }
        }
    }
}
