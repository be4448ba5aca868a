//! Runs a shard. Its parts run one after another as separate commands, and their results go into a single file.

use std::fs;
use std::io::ErrorKind;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tribunal_checkers::Answer;
use tribunal_engine::search::guide::Corpus;
use tribunal_engine::stored::Version;
use tribunal_engine::util::secrets;
use tribunal_exploration::{ShardSummary, this_build};
use tribunal_histories::Digest;
use tribunal_report::directory::refuse_newer;
use tribunal_report::exit::Failure;
use tribunal_session::files::corpus;
use tribunal_session::files::keepable::Keepable;
use tribunal_session::interrupt;

use super::plan::{SeedlessCommand, ShardPlan};
use super::programs::Programs;
use crate::cli::plan::pinned::remove_variables;
use crate::cli::run::audit::AuditPlan;
use crate::cli::run::explore::SHARD_FILE;
use crate::cli::run::job::{Job, RUN_JOB};
use crate::cli::{Resolved, command};

/// The format version of the file of a shard.
const VERSION: u32 = 1;

/// The file of a shard.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct ShardResult {
    #[serde(default)]
    version: Version<VERSION>,
    pub(super) plan: Digest,
    pub(super) shard: usize,
    /// The digest of the executable that ran it. Earlier releases did not record it.
    pub(super) build: Option<Digest>,
    pub(super) parts: Vec<PartResult>,
}

/// The result of a part, which is a command with or without seeds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct PartResult {
    pub(super) cell: usize,
    pub(super) seeds: Option<Range<u64>>,
    /// The digest of its subject file. Earlier releases did not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) subject: Option<Digest>,
    #[serde(default, skip_serializing_if = "Programs::is_empty")]
    pub(super) programs: Programs,
    pub(super) exit: i32,
    /// What the command printed.
    pub(super) text: String,
    /// The content of `verdict.json`.
    pub(super) conclusion: Json,
    pub(super) findings: Vec<FindingResult>,
    /// The search's corpus, if the command audits a server in virtual time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) corpus: Option<Corpus>,
    /// Its share of a divided search.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) share: Option<ShardSummary>,
    /// The counts of a sweep, as a `Subtotal`. Another build may be unable to read them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) subtotal: Option<Json>,
}

impl PartResult {
    /// Returns whether its subject file has changed since it ran. `subjects` has the digest for each setting.
    pub(super) fn is_outdated(&self, subjects: &[Option<Digest>]) -> bool {
        let current = || *subjects.get(self.cell)?;
        self.subject
            .is_some_and(|old| current().is_some_and(|new| new != old))
    }

    /// Returns its verdict. `--expect` and `--fail-on` change the exit code, so that counts only for the searches of early
    /// releases, which have no conclusion.
    pub(super) fn answer(&self) -> Answer {
        match (self.conclusion["answer"].as_str(), self.exit) {
            (Some("valid"), 0 | 1) | (None, 0) => Answer::Valid,
            (Some("invalid"), _) | (None, 1) => Answer::Invalid,
            _ => Answer::Unknown,
        }
    }
}

/// A failure, with a trace that shows it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct FindingResult {
    /// Its entry in `verdict.json`.
    pub(super) finding: Json,
    pub(super) trace: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) regression: Option<Keepable>,
}

fn file(directory: &Path, shard: usize) -> PathBuf {
    directory.join("shards").join(format!("{shard}.json"))
}

/// Reads the result of a shard, if it has one.
pub(super) fn read(
    plan: &ShardPlan,
    directory: &Path,
    shard: usize,
) -> Result<Option<ShardResult>, Failure> {
    let path = file(directory, shard);
    refuse_newer::<VERSION>(&path)?;
    let text = match fs::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        text => text.map_err(Failure::cannot("read", &path))?,
    };

    let wrong = |why: &str| {
        Failure::usage(format!(
            "{}: {why}; remove it and run the shard again",
            path.display()
        ))
    };
    let result: ShardResult = serde_json::from_slice(&text)
        .map_err(|error| wrong(&format!("this is not the result of a shard ({error})")))?;
    // The seeds of two plans overlap, so their counts must not be added.
    if (result.plan, result.shard) != (plan.digest(), shard) {
        return Err(wrong("this result belongs to another plan"));
    }
    Ok(Some(result))
}

/// Returns the file with what earlier rounds have learned about a setting. All shards begin with it.
fn corpus_file(directory: &Path, cell: usize) -> PathBuf {
    directory.join("corpus").join(format!("{cell}.json"))
}

/// Merges what the shards of a round have learned, for the next round.
pub(super) fn pass_on_corpus(
    plan: &ShardPlan,
    directory: &Path,
    next: &Path,
) -> anyhow::Result<()> {
    let mut merged = vec![Corpus::default(); plan.cells.len()];
    // A missing shard has learned nothing.
    for bytes in (0..plan.shards).filter_map(|shard| fs::read(file(directory, shard)).ok()) {
        for part in serde_json::from_slice::<ShardResult>(&bytes)?.parts {
            part.corpus
                .inspect(|corpus| merged[part.cell].merge(corpus));
        }
    }

    for (cell, corpus) in merged
        .iter()
        .enumerate()
        .filter(|it| *it.1 != Corpus::default())
    {
        corpus::write(&corpus_file(next, cell), corpus)?;
    }
    Ok(())
}

/// Runs a shard. With the addresses of `peers`, it is one of the workers of each search.
pub(super) fn run(
    plan: &ShardPlan,
    directory: &Path,
    shard: usize,
    peers: &[String],
    resolved: &Resolved,
) -> anyhow::Result<()> {
    // Only an earlier result of this shard may be replaced.
    read(plan, directory, shard)?;
    let build = this_build().map_err(Failure::io)?;

    // The same shard may be running elsewhere, even with the same process id. So each run works in a folder with a
    // random name, and the last result remains.
    let (work, file) = (directory.join("work"), file(directory, shard));
    for folder in [&work, file.parent().unwrap_or(directory)] {
        fs::create_dir_all(folder).map_err(Failure::cannot("create", folder))?;
    }
    let work = tempfile::tempdir_in(&work).map_err(Failure::cannot("write to", &work))?;

    let mut parts = Vec::new();
    for (number, seeds) in plan.parts(shard) {
        let mut cell = plan.cells[number].clone();
        if let Some(defaults) = &mut cell.defaults {
            defaults.add_machine(resolved)?;
        }
        let flags = if !peers.is_empty() {
            let checkpoints = directory.join("checkpoints").join(number.to_string());
            worker_flags(&cell, shard, peers, &checkpoints)
        } else if cell.is_divided {
            vec![format!("--shard={shard}/{}", plan.shards)]
        } else {
            Vec::new()
        };

        let part = Part {
            cell,
            number,
            seeds,
            directory,
            work: work.path(),
        };
        parts.extend(part.run(flags)?);
    }

    let result = ShardResult {
        version: Version,
        plan: plan.digest(),
        shard,
        build: Some(build),
        parts,
    };

    let written =
        tribunal_histories::file::write_with(&file, |out| Ok(serde_json::to_writer(out, &result)?));
    written.map_err(Failure::cannot("write", &file))?;
    Ok(())
}

/// The files in the work folder of a part: its runs, its defaults, its counts, and what its search has learned.
const OUT: &str = "out";
const DEFAULTS: &str = "defaults.toml";
const SUBTOTAL: &str = "subtotal.json";
const LEARNED: &str = "corpus.json";

/// A shard's share of one setting.
struct Part<'a> {
    cell: SeedlessCommand,
    number: usize,
    seeds: Option<Range<u64>>,
    /// The directory of the plan.
    directory: &'a Path,
    work: &'a Path,
}

impl Part<'_> {
    /// Runs its command. An exploration gets these further `flags`.
    fn run(&self, mut flags: Vec<String>) -> anyhow::Result<Vec<PartResult>> {
        let audit = self.cell.audit().map_err(|error| {
            Failure::unavailable(format!(
                "`tribunal {}`: {error}",
                self.cell.arguments.join(" ")
            ))
        })?;
        if let Some((audit, resolved)) = audit {
            return self.run_audit(&audit, &resolved);
        }

        let work = tempfile::tempdir_in(self.work)?;
        let work = work.path();
        flags.push(format!("--out-dir={}", work.join(OUT).display()));
        if let Some(Range { start, end }) = &self.seeds {
            flags.push(format!("--seeds={start}..{end}"));
            flags.push(format!("--subtotal={}", work.join(SUBTOTAL).display()));
        }
        Ok(vec![self.execute(&self.cell.with(&flags), work)?])
    }

    /// Runs an audit. A search gives each seed to only one workload, so each workload gets its own search, and its share of
    /// the limits.
    fn run_audit(&self, audit: &AuditPlan, resolved: &Resolved) -> anyhow::Result<Vec<PartResult>> {
        let searches = match audit {
            AuditPlan::File(args) if args.corpus.is_none() => args.workload.len().max(1),
            _ => 1,
        };

        let search = |index| {
            let work = tempfile::tempdir_in(self.work)?;
            let work = work.path();
            let earlier = corpus_file(self.directory, self.number);
            let audit = with_corpus(audit.clone(), &earlier, &work.join(LEARNED))?;

            let mut job = Job::of_plan(audit, resolved)?;
            job.workload = (searches > 1).then_some(index);
            job.seeds.set_range(self.seeds.clone().unwrap_or_default());
            job.seeds.budget = job.seeds.budget.map(|it| it / searches as u32);
            job.seeds.runs = job.seeds.runs.map(|it| it.div_ceil(searches as u64));
            job.answer.report.out = work.join(OUT);
            job.answer.subtotal = Some(work.join(SUBTOTAL));
            self.execute(&job.arguments()?, work)
        };
        (0..searches).map(search).collect()
    }

    /// Runs this program, and reads the results that it has left in `work`.
    fn execute(&self, arguments: &[String], work: &Path) -> anyhow::Result<PartResult> {
        let cell = &self.cell;
        let [out, learned, subtotal] = [OUT, LEARNED, SUBTOTAL].map(|it| work.join(it));
        let mut process = Command::new(std::env::current_exe()?);
        process.envs(secrets::variables());
        if let Some(defaults) = &cell.defaults {
            remove_variables(&mut process, &command());
            // A job has all its flags already.
            if arguments[0] != RUN_JOB {
                defaults.pass_to(&mut process, &work.join(DEFAULTS))?;
            }
        }

        let (subject, mut programs) = (cell.subject_digest(), Programs::of(cell));
        let ended = interrupt::output(process.args(arguments).stdin(Stdio::null()), work)?;
        if tribunal_report::exit::interrupted() {
            return Err(interrupt::failure().into());
        }

        let exit = ended.status.code().unwrap_or(-1);

        // Exit codes from 64 on are errors, not verdicts.
        if !(0..64).contains(&exit) {
            let why = String::from_utf8_lossy(&ended.stderr);
            let why = why.lines().last().unwrap_or_default();
            let name = cell.arguments.join(" ");
            let why = format!("`tribunal {name}` exited with {exit}: {why}");
            return Err(Failure::unavailable(why).into());
        }

        programs.add_opened(&out.join("latest/nodes"));
        let (conclusion, findings) = read_verdict(&out.join("latest"))?;
        let share = cell.is_divided.then(|| out.join("latest").join(SHARD_FILE));
        // A worker whose search was broken off leaves no result, so that its job is repeated.
        if share.as_ref().is_some_and(|file| !file.exists()) {
            let why = conclusion["reasons"][0]
                .as_str()
                .unwrap_or("the search has not ended");
            return Err(
                Failure::unavailable(format!("{why}; start all workers again to resume")).into(),
            );
        }

        Ok(PartResult {
            share: share.as_deref().map(parse_file).transpose()?,
            subtotal: subtotal
                .exists()
                .then(|| parse_file(&subtotal))
                .transpose()?,
            cell: self.number,
            seeds: self.seeds.clone(),
            subject,
            programs,
            exit,
            text: String::from_utf8_lossy(&ended.stdout).into_owned(),
            conclusion,
            findings,
            corpus: learned
                .exists()
                .then(|| corpus::read(&learned))
                .transpose()?,
        })
    }
}

/// Returns the flags that make a search one of these workers, which resumes from its checkpoint.
fn worker_flags(
    cell: &SeedlessCommand,
    worker: usize,
    peers: &[String],
    checkpoints: &Path,
) -> Vec<String> {
    let mut flags = vec![
        format!("--worker={worker}"),
        format!("--peers={}", peers.join(",")),
    ];
    if !cell.has_flag("--checkpoint") {
        flags.push(format!("--checkpoint={}", checkpoints.display()));
    }
    if !cell.has_flag("--resume") {
        flags.push("--resume".to_owned());
    }
    flags
}

/// Lets the audit of a server search from a `copy` of what earlier rounds have learned, unless its flags rule that out.
fn with_corpus(mut audit: AuditPlan, earlier: &Path, copy: &Path) -> Result<AuditPlan, Failure> {
    if let AuditPlan::File(args) = &mut audit
        && args.corpus.is_none()
        && args.schedule_from.is_none()
        && !args.real_time
    {
        corpus::write(copy, &corpus::read(earlier)?)?;
        args.corpus = Some(copy.to_owned());
    }
    Ok(audit)
}

fn parse_file<T: serde::de::DeserializeOwned>(path: &Path) -> anyhow::Result<T> {
    let text = fs::read(path).map_err(Failure::cannot("read", path))?;
    Ok(serde_json::from_slice(&text)?)
}

/// Returns the conclusion and the findings in a run's directory.
fn read_verdict(directory: &Path) -> anyhow::Result<(Json, Vec<FindingResult>)> {
    #[derive(Deserialize)]
    struct Verdict {
        conclusion: Json,
        findings: Vec<Json>,
    }

    let verdict: Verdict = parse_file(&directory.join("verdict.json"))?;
    let with_trace = |finding: Json| {
        let fingerprint = finding["fingerprint"].as_str().unwrap_or_default();
        let folder = directory.join("failures").join(fingerprint);
        FindingResult {
            // Other machines see only the shard's file, so the trace must be in it.
            trace: fs::read_to_string(folder.join("trace.jsonl")).ok(),
            regression: Keepable::read(&folder),
            finding,
        }
    };
    let findings = verdict.findings.into_iter().map(with_trace).collect();
    Ok((verdict.conclusion, findings))
}
