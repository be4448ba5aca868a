//! The processes of a run: one for its world, and one that judges its results.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use rustix::io::Errno;
use serde::de::DeserializeOwned;
use tribunal_checkers::Answer;
use tribunal_engine::recovery::{fresh, worn};
use tribunal_engine::util::deadline::delayed;
use tribunal_histories::Digest;
use tribunal_virtual_time::{Ending, Outcome};

use super::cache::BaselineCache;
use super::copies::{self, Experiment, FreshCopy};
use super::cpu::ProcessTime;
use super::outcomes::{self, JudgedRun};
use super::recipe::Recipe;
use super::script::second_part_after;
use super::{snapshots, spool};
use crate::ending::{CHECKING_GRACE, STOPPED, cut_short};
use crate::interference::{Interference, killed_from_outside};
use crate::platform::hosts::node_on;
use crate::platform::pinned::Pinned;

/// The ending of a world whose run was complete.
const COMPLETE: Ending = Ending::Exited { code: 0, signal: 0 };

/// The ending of a world in which a process got SIGKILL from outside.
const KILLED: Ending = Ending::Exited { code: 0, signal: 9 };

/// The log with the standard error of all programs in a world, and of the process that judges it.
pub(super) const LOG: &str = "world.log";

/// The time between two checks whether a process has ended.
pub(super) const TICK: Duration = Duration::from_millis(10);

/// Makes the run of a recipe, and has it judged. Records the outcome of the world in the recipe. The error says why
/// there is no verdict.
pub(super) fn run_and_judge(
    recipe: &mut Recipe,
    folder: &Path,
    stop: &dyn Fn() -> bool,
) -> Result<JudgedRun, String> {
    if matches!(recipe.fresh_copy, FreshCopy::Pending) {
        (recipe.fresh_copy, _) = examine_fresh_copy(recipe, None, folder, stop)?;
    }

    let interference = Interference::watch();
    let outcome = run_world(recipe, folder, stop);
    interference.check()?;

    // The world returns the files that it was given. The recipe has this one, and a copy that remains does no harm.
    let _ = fs::remove_file(folder.with_file_name(copies::BASELINE));

    // Only the runs of a sweep can show something new, so others stop at once.
    let is_new = recipe.script.is_none() && !recipe.is_replay;
    let later = delayed(stop, CHECKING_GRACE);
    let stop_judge: &dyn Fn() -> bool = if is_new { &later } else { stop };

    let outcome = match outcome {
        Err(why) if is_new => return judge_unfinished(recipe, folder, why, stop_judge),
        outcome => outcome?,
    };
    if outcome.ending == KILLED {
        return Err(killed_from_outside());
    }

    let (ending, digest) = (
        outcome.ending.clone(),
        Digest::default().then(&*outcome.digest),
    );
    recipe.ended(outcome);
    recipe.write(folder).map_err(|error| error.to_string())?;
    if ending != COMPLETE {
        let why = match ending.as_busy() {
            None if ending == Ending::TimeLimit => format!("{ending}; raise --run-timeout"),
            Some((host, activity)) => {
                let node = node_on(host).map_or("a node".to_owned(), |it| it.to_string());
                format!(
                    "the run reached its limit of work, because {node} kept {activity}; if that is normal, raise --run-timeout"
                )
            }
            None => format!("{ending} {}", last_log_line(folder)),
        };
        return judge_unfinished(recipe, folder, why.trim_end().to_owned(), stop_judge);
    }

    if let Some(wear) = copies::take(&folder.join(copies::WEAR)) {
        let (answers, _): (Option<Vec<worn::Answer>>, _) =
            run_copy(recipe, Experiment::Worn(wear), folder, stop_judge)?;
        copies::write(&folder.join(copies::WORN), &answers);
    }

    let ended = judge(recipe, folder, stop_judge);
    interference.check().and(ended)?;

    let mut judged = outcomes::take(folder).map_err(|error| error.to_string())?;
    judged.run.outcomes.digest = digest;
    if recipe.script.is_some() {
        judged.mark_shrunk();
    }
    if fs::metadata(folder.join(LOG)).is_ok_and(|log| log.len() == 0) {
        // If the file cannot be removed, that does no harm.
        let _ = fs::remove_file(folder.join(LOG));
    }
    Ok(judged)
}

/// Examines as many fresh copies of a run's system as its baseline needs, unless the cache has that. Also returns how the
/// world of the last has ended.
pub(super) fn examine_fresh_copy(
    recipe: &Recipe,
    cache: Option<&BaselineCache>,
    folder: &Path,
    stop: &dyn Fn() -> bool,
) -> Result<(FreshCopy, Option<Ending>), String> {
    if let Some(baseline) = cache.and_then(|it| it.get(recipe)) {
        return Ok((FreshCopy::Examined(Some(baseline)), None));
    }

    let (mut error, mut endings, mut opened) = (None, Vec::new(), BTreeSet::new());
    let baseline = fresh::baseline(|earlier| {
        let result = run_copy(recipe, Experiment::Fresh(earlier.cloned()), folder, stop);
        let (baseline, outcome) = result.map_err(|why| error = Some(why)).ok()?;
        endings.push(outcome.ending);
        opened.extend(outcome.files);
        baseline
    });
    if let Some(why) = error {
        return Err(why);
    }

    // A world that ends otherwise may have been slowed down by this machine.
    if let Some((cache, baseline)) = cache.zip(baseline.clone())
        && endings.iter().all(|it| *it == COMPLETE)
    {
        cache.put(recipe, &opened, baseline);
    }
    Ok((FreshCopy::Examined(baseline), endings.pop()))
}

/// Makes an experiment beside the folder of a run. An error is due to this machine, or to `stop`.
fn run_copy<T: DeserializeOwned>(
    recipe: &Recipe,
    experiment: Experiment,
    folder: &Path,
    stop: &dyn Fn() -> bool,
) -> Result<(Option<T>, Outcome), String> {
    let recipe = recipe.copy(experiment);
    let parent = folder.with_extension("copy");
    let folder = parent.join(recipe.seed.to_string());

    let interference = Interference::watch();
    let outcome = run_world(&recipe, &folder, stop);
    let result = copies::take(&folder.join(copies::RESULT));
    // Otherwise its logs show why it has no result. A folder that remains does no harm.
    if result.is_some() {
        let _ = fs::remove_dir_all(parent);
    }

    interference.check()?;
    match outcome? {
        outcome if outcome.ending == KILLED => Err(killed_from_outside()),
        outcome => Ok((result, outcome)),
    }
}

/// Has the history so far judged, after a world has ended early. `why` is the verdict unless there is a violation.
fn judge_unfinished(
    recipe: &Recipe,
    folder: &Path,
    why: String,
    stop: &dyn Fn() -> bool,
) -> Result<JudgedRun, String> {
    if !spool::exists(folder) || judge(recipe, folder, stop).is_err() {
        return Err(why);
    }

    let mut judged = outcomes::take(folder).map_err(|error| error.to_string())?;
    let verdict = &mut judged.run.outcomes.verdict;
    match verdict.answer() {
        // This is the reason if the violation is accepted.
        Answer::Invalid => outcomes::replace_text(verdict, STOPPED, &why),
        // This must not look as if the script had lost its failure.
        _ if recipe.script.is_some() => return Err(why),
        _ => *verdict = cut_short(why),
    }
    Ok(judged)
}

/// Runs a world, from a snapshot if it shares its beginning with others. If it is stopped, its logs are kept.
pub(super) fn run_world(
    recipe: &Recipe,
    folder: &Path,
    stop: &dyn Fn() -> bool,
) -> Result<Outcome, String> {
    recipe.write(folder).map_err(|error| error.to_string())?;
    let world = recipe.world(folder);
    let pinned = Pinned::to_one_processor();
    let ran = match (&recipe.script, recipe.branches.last()) {
        // A replay shows that the run does not depend on a snapshot.
        _ if recipe.is_replay || recipe.is_trial => world.run_until(stop),
        _ if recipe.experiment.is_some() => snapshots::run(&world, Duration::ZERO, stop),
        (Some(script), _) => snapshots::run_scripted(&world, second_part_after(script), stop),
        (None, Some(_)) if recipe.is_warm() => snapshots::run_warm(&world, &recipe.branches, stop),
        (None, Some(branch)) => snapshots::run(&world, branch.after, stop),
        (None, None) => world.run_until(stop),
    };
    drop(pinned);

    let outcome = ran.map_err(|error| error.to_string())?.ok_or(STOPPED)?;
    tribunal_histories::file::write(folder.join(LOG), &outcome.stderr)
        .map_err(|error| error.to_string())?;
    Ok(outcome)
}

/// Starts a process that judges the run whose results are in a folder.
fn judge(recipe: &Recipe, folder: &Path, stop: &dyn Fn() -> bool) -> Result<(), String> {
    let folder = fs::canonicalize(folder).map_err(|error| error.to_string())?;
    let command = recipe.judge(&folder).map_err(|error| error.to_string())?;
    wait_for_end(command, &folder, stop)?;
    if folder.join(outcomes::FILE).exists() {
        Ok(())
    } else {
        Err(format!("cannot judge the run: {}", last_log_line(&folder)))
    }
}

/// Returns the last line of a run's log.
fn last_log_line(folder: &Path) -> String {
    let stderr = fs::read_to_string(folder.join(LOG)).unwrap_or_default();
    match stderr
        .lines()
        .find_map(|it| it.find("panicked at").map(|start| &it[start..]))
    {
        Some(panic) => format!("{panic}; this is a bug in Tribunal, and {LOG} has more"),
        None => stderr.lines().last().unwrap_or_default().to_owned(),
    }
}

/// Waits until a process has ended, or until it should stop.
fn wait_for_end(
    mut command: Command,
    folder: &Path,
    stop: &dyn Fn() -> bool,
) -> Result<(), String> {
    let failed = |error: std::io::Error| format!("cannot judge the run: {error}");
    let log = File::options()
        .create(true)
        .append(true)
        .open(folder.join(LOG));
    // Ctrl-C in a terminal must not reach it.
    command
        .process_group(0)
        .stdout(Stdio::null())
        .stderr(log.map_err(failed)?);
    let mut process = command.spawn().map_err(failed)?;

    let mut time = ProcessTime::default();
    while process.try_wait().map_err(failed)?.is_none() {
        if stop() {
            let _ = process.kill();
            let _ = process.wait();
            return Err(STOPPED.to_owned());
        }
        pause();
        // The time cannot be read once the process has been waited for.
        time = ProcessTime::read(process.id()).unwrap_or(time);
    }
    time.count_as_judge();
    Ok(())
}

/// Checks that this machine supports worlds, by running a small one. The error says what the machine would have to
/// allow.
pub fn can_run_worlds() -> Result<(), String> {
    let tried = std::env::current_exe().and_then(|it| Command::new(it).arg("world").output());
    let tried = tried.map_err(|error| error.to_string())?;
    let stderr = String::from_utf8_lossy(&tried.stderr);
    // A full disk is no limit of the machine. The first world reports it, and the audit stays in its sandbox.
    let is_full =
        [Errno::NOSPC, Errno::DQUOT, Errno::FBIG].map(|it| std::io::Error::from(it).to_string());
    if tried.status.success() || is_full.iter().any(|it| stderr.contains(it)) {
        Ok(())
    } else {
        Err(stderr.trim().to_owned())
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "child processes run in real time"
)]
fn pause() {
    thread::sleep(TICK);
}
