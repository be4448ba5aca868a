//! The regression file of a command: runs its failures first, and prepares new ones for `tribunal keep`.

use std::fs;
use std::path::{Path, PathBuf};

use tribunal_checkers::Answer;
use tribunal_engine::command::{of_trace, quoted};
use tribunal_engine::finding::Finding;
use tribunal_engine::investigate::{Effort, Investigator};
use tribunal_engine::judge::Outcomes;
use tribunal_engine::regression::{Regression, Standing, State, Symptom, file, known_in};
use tribunal_engine::script::{Script, search_near};
use tribunal_engine::subject::{Repeat, Subject};
use tribunal_histories::History;
use tribunal_report::directory::kept;
use tribunal_report::exit::Failure;
use tribunal_report::progress::{Progress, note};

use crate::cli::again;
use crate::cli::answer::AnswerArgs;
use crate::cli::interrupt::interrupted;
use crate::cli::keep::Keepable;
use crate::cli::recording::KEPT;

/// The entries of one test in a regression file.
pub(crate) struct Regressions {
    path: PathBuf,
    test: String,
    entries: Vec<Regression>,
}

/// Shrinks and describes a failing run.
pub(super) type Investigate<'a> =
    &'a mut dyn FnMut(&dyn Subject, Outcomes) -> anyhow::Result<Finding>;

/// A failure, and the index of its subject.
pub(super) struct Found {
    pub(super) finding: Finding,
    pub(super) plan: usize,
    /// The ID of the entry whose run it is, if it is one.
    pub(super) entry: Option<String>,
}

/// Returns a word of a command without the folders of this machine, where the command can do without them.
fn portable(word: &str) -> String {
    let (flag, value) = word.split_at(word.find("=/").map_or(0, |index| index + 1));
    let (path, here) = (
        Path::new(value),
        std::env::current_dir().unwrap_or_default(),
    );
    match path.strip_prefix(here) {
        _ if path.is_relative() || !path.exists() => word.to_owned(),
        Ok(inside) => format!("{flag}./{}", inside.display()),
        // Programs are found on `PATH`, and subject files beside the regression file. Folders are not.
        Err(_) if path.is_dir() => word.to_owned(),
        Err(_) => format!("{flag}{}", path.file_name().unwrap_or_default().display()),
    }
}

impl Regressions {
    /// Reads the entries of a test. Unless the user names another, the file is in `folder`.
    pub(crate) fn read(answer: &AnswerArgs, folder: &Path, test: &str) -> Result<Self, Failure> {
        let flags = &answer.regressions;
        let is_off = flags.file.as_deref() == Some(Path::new("off"));
        let path = flags
            .file
            .clone()
            .filter(|_| !is_off)
            .unwrap_or(folder.join(file::NAME));
        let test = flags.test_name.as_deref().unwrap_or(test).to_owned();
        if flags.file.is_some() && !is_off && flags.test_name.is_none() && !path.is_file() {
            return Err(Failure::usage(format!(
                "--regressions: {} is not a file; create it, or correct the path",
                path.display()
            )));
        }

        let entries = if is_off {
            Ok(Vec::new())
        } else {
            file::read(&path)
        };
        let mut entries = entries.map_err(|error| Failure::usage(format!("{error:#}")))?;
        if let Some(other) = entries.first()
            && flags.file.is_some()
            && flags.test_name.is_none()
            && entries.iter().all(|it| it.test != test)
        {
            note(&format!(
                "warning: {} has entries for `{}`, but none for `{test}`",
                path.display(),
                other.test
            ));
        }

        entries.retain(|it| it.test == test);
        for entry in entries.iter_mut().filter(|it| it.id.is_empty()) {
            entry.id = format!("seed {}", entry.seed);
        }
        Ok(Self {
            path,
            test,
            entries,
        })
    }

    pub(super) fn accepted(&self) -> Vec<Regression> {
        self.entries
            .iter()
            .filter(|it| it.accepted.is_some())
            .cloned()
            .collect()
    }

    /// Runs each entry, unless the user has asked for `one_seed`. Returns their standings, and those that fail the test.
    pub(super) fn run(
        &self,
        subjects: &[&dyn Subject],
        answer: &AnswerArgs,
        one_seed: bool,
        investigate: Investigate<'_>,
    ) -> anyhow::Result<(Vec<Standing>, Vec<Found>)> {
        let (mut standings, mut found) = (Vec::new(), Vec::new());
        let mut progress = Progress::without_end(answer.quiet);
        let count = answer.regressions.nearby_runs.into();
        let is_listed = |entry: &&Regression| !one_seed || entry.accepted.is_some();

        for entry in self.entries.iter().filter(is_listed) {
            let mut standing = Standing::of(entry);
            match subject_for(entry, subjects) {
                _ if one_seed => {}
                Err(lacks) => standing.state = State::NotRun { lacks },
                Ok(plan) => {
                    progress.tick(&format!("running the kept failure {}", entry.id));
                    let finding = self.run_script_and_seed(
                        entry,
                        subjects[plan],
                        count,
                        &mut standing,
                        investigate,
                    )?;

                    let finding = finding.filter(|new| {
                        found
                            .iter()
                            .all(|it: &Found| it.finding.fingerprint() != new.fingerprint())
                    });
                    found.extend(finding.map(|finding| Found {
                        finding,
                        plan,
                        entry: Some(entry.id.clone()),
                    }));
                }
            }
            standings.push(standing);
        }

        progress.finish();
        Ok((standings, found))
    }

    /// Runs an entry, and then its seed if it was never shrunk. Only shrinking proves that a script fails: its timing
    /// differs slightly from that of the run that it was taken from.
    fn run_script_and_seed(
        &self,
        entry: &Regression,
        subject: &dyn Subject,
        count: usize,
        standing: &mut Standing,
        investigate: Investigate<'_>,
    ) -> anyhow::Result<Option<Finding>> {
        let finding = self.run_entry(entry, subject, count, standing, investigate)?;
        let has_passed = matches!(
            standing.state,
            State::Passes { .. } | State::NotTriggered { .. } | State::NotRecovered { .. }
        );
        if !has_passed || entry.needs.is_some() {
            return Ok(finding);
        }

        let seed = Regression {
            script: None,
            ..entry.clone()
        };
        let mut of_seed = Standing::of(entry);
        let finding = self.run_entry(&seed, subject, count, &mut of_seed, investigate)?;
        if matches!(of_seed.state, State::Fails | State::FailsDifferently) {
            *standing = of_seed;
        }
        Ok(finding)
    }

    fn run_entry(
        &self,
        entry: &Regression,
        subject: &dyn Subject,
        count: usize,
        standing: &mut Standing,
        investigate: Investigate<'_>,
    ) -> anyhow::Result<Option<Finding>> {
        let (run, script) = repeat(entry, subject, count, standing);
        let recording = subject
            .artifacts(&run)
            .recording
            .filter(|it| it.exists() && script.is_some());

        let mut finding = None;
        if let Some(symptom) = Symptom::of_run(&run) {
            let is_same = entry.accepted.is_none() && entry.symptom.group() == symptom.group();
            let finding = finding.insert(if is_same {
                describe(entry, subject, run)?
            } else {
                investigate(subject, run)?
            });
            finding.script = finding.script.take().filter(|_| !is_same).or(script);
            finding.seeds.push(entry.seed);
            if !is_same && !entry.symptom.property.is_empty() {
                standing.state = State::FailsDifferently;
            }
        }

        // The sweep may need the folder of this seed.
        if let Some(recording) = recording {
            let id = finding
                .as_ref()
                .map_or(entry.id.clone(), Finding::fingerprint);
            let folder = recording.with_file_name(format!("{KEPT}{id}"));
            if fs::rename(&recording, &folder).is_err() {
                kept(fs::remove_dir_all(&recording));
            }
            kept(self.keepable(entry, &History::default()).write(&folder));
            if let Some(shrunk) = finding
                .as_mut()
                .and_then(|it| it.shrinking.as_mut()?.run.as_mut())
            {
                shrunk.command = of_trace(&folder);
            }
            standing.logs = Some(folder);
            if let Some(artifacts) = finding.as_mut().map(|it| &mut it.artifacts) {
                (artifacts.logs, artifacts.recording) =
                    (standing.logs.clone(), standing.logs.clone());
            }
        }
        Ok(finding)
    }

    fn keepable(&self, entry: &Regression, history: &History) -> Keepable {
        let here = std::env::current_dir().unwrap_or_default();
        Keepable {
            entry: file::render(entry, history),
            destination: self
                .path
                .strip_prefix(here)
                .unwrap_or(&self.path)
                .display()
                .to_string(),
        }
    }

    /// Writes the entry for a failure to its folder, and to that of its recording.
    pub(super) fn prepare(&self, finding: &Finding, subject: &dyn Subject, folder: &Path) {
        // Only its test can run the audit of a Rust test.
        let words = again::with_flags(again::arguments(), &[])
            .into_iter()
            .filter(|_| tribunal_audit::embedded::host().is_none());
        let entry = Regression {
            seed: finding.run.seed,
            test: self.test.clone(),
            id: finding.fingerprint(),
            symptom: finding.symptom.clone(),
            needs: finding.needs.clone(),
            accepted: None,
            command: Vec::from_iter(words.map(|word| quoted(&portable(&word)))).join(" "),
            setup: subject.setup(),
            script: finding.script.clone(),
        };

        let keepable = self.keepable(&entry, &finding.history);
        for folder in finding
            .artifacts
            .recording
            .as_deref()
            .into_iter()
            .chain([folder])
        {
            kept(keepable.write(folder));
        }
    }
}

/// Runs near the script of an entry, or else its seed, and updates its standing. Returns the deciding run and its script.
fn repeat(
    entry: &Regression,
    subject: &dyn Subject,
    count: usize,
    standing: &mut Standing,
) -> (Outcomes, Option<Script>) {
    let fails = |run: &Outcomes| {
        run.verdict.answer() == Answer::Invalid
            || entry.accepted.is_some() && known_in(run).any(|id| *id == entry.id)
    };

    if let (Some(script), Repeat::Script(scripted)) = (&entry.script, subject.repeat()) {
        let nearby = search_near(scripted, (entry.seed, script), count, &fails, &interrupted);
        standing.state = nearby.state;
        standing.evidence = nearby.evidence;
        return (nearby.run, Some(nearby.script));
    }

    let observed = subject.observe(entry.seed, &interrupted);
    let run = observed.outcomes;
    standing.evidence = observed.evidence;
    standing.state = match run.verdict.answer() {
        _ if fails(&run) => State::Fails,
        Answer::Valid => match run.faults.unrecovered_nodes().next() {
            Some((&node, _)) if subject.describe().demands.clients_stay => {
                State::NotRecovered { node }
            }
            _ => State::SeedPasses,
        },
        _ => State::Undecided {
            why: run.verdict.sentences.join("\n"),
        },
    };
    (run, None)
}

/// Returns the finding for a run in which an entry still fails. It was shrunk before it was kept.
fn describe(entry: &Regression, subject: &dyn Subject, run: Outcomes) -> anyhow::Result<Finding> {
    let investigator = Investigator {
        effort: Effort::Off,
        attempts_max: 0,
        stop: &interrupted,
        interrupted: &interrupted,
        progress: &|_| {},
    };
    Ok(Finding {
        symptom: entry.symptom.clone(),
        needs: entry.needs.clone(),
        ..investigator.investigate(subject, run, Vec::new())?
    })
}

/// Returns the index of the subject that can run an entry, or what is missing for that.
fn subject_for(entry: &Regression, subjects: &[&dyn Subject]) -> Result<usize, String> {
    let fits = |subject: &&dyn Subject| entry.setup.is_empty() || subject.setup() == entry.setup;
    let plan = subjects.iter().position(fits).ok_or(entry.setup.clone())?;
    let Some(script) = &entry.script else {
        return Ok(plan);
    };

    let (clients, nodes) = (script.client_count(), script.node_count());
    if subjects[plan].client_count().is_some_and(|it| it < clients) {
        return Err(format!("{clients} clients"));
    }
    if (1..nodes).contains(&subjects[plan].node_count()) {
        return Err(format!("{nodes} nodes"));
    }

    match script
        .faults
        .iter()
        .find(|it| !subjects[plan].can_inject(&it.1))
    {
        Some((_, fault)) => Err(format!("the fault `{fault}`")),
        None if matches!(subjects[plan].repeat(), Repeat::Script(_)) => Ok(plan),
        None => Err("virtual time".to_owned()),
    }
}
