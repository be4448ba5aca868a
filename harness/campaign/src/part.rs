//! A shard's share of one setting: the job that it needs, and its result.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Output;

use tempfile::TempDir;
use tribunal_audit::server;
use tribunal_audit::world::NODES;
use tribunal_explore::SHARD_FILE;
use tribunal_histories::Digest;
use tribunal_report::exit::Failure;
use tribunal_session::files::corpus;
use tribunal_session::options::SeedOptions;
use tribunal_session::outcome::Outcome;

use super::plan::SeedlessCommand;
use super::programs::Programs;
use super::shard::{PartResult, Shard, corpus_file};
use super::test::Test;

/// The run folder of a job, below the folder of its part.
const RUN: &str = "out/latest";

pub struct Part<'a> {
    pub cell: &'a SeedlessCommand,
    test: &'a Test,
    /// The index of the setting.
    number: usize,
    /// The command of the setting, with the flags of a divided search.
    pub arguments: Vec<String>,
    seeds: Option<Range<u64>>,
    /// The index of its only workload, and the number of workloads that share the limits of the setting.
    pub workload: Option<usize>,
    workloads: usize,
    /// A copy of what earlier rounds have learned, to which its search adds.
    pub corpus: Option<PathBuf>,
    work: TempDir,
}

/// The digests of what a part tests, from before it runs.
pub struct Versions {
    subject: Option<Digest>,
    programs: Programs,
}

impl Shard<'_> {
    /// Returns its parts. With the addresses of `peers`, it is one of the workers of each search.
    pub fn parts<'a>(
        &'a self,
        tests: &'a [Test],
        peers: &[String],
    ) -> anyhow::Result<Vec<Part<'a>>> {
        let mut parts = Vec::new();
        for (number, seeds) in self.plan.parts(self.number) {
            let (cell, test) = (&self.plan.cells[number], &tests[number]);
            let (workloads, learns) = match test {
                Test::Unreadable(why) => {
                    let command = cell.arguments.join(" ");
                    return Err(Failure::unavailable(format!("`tribunal {command}`: {why}")).into());
                }
                // A search gives each seed to only one workload, so each workload gets its own search.
                Test::Server(options) if options.corpus.is_none() => {
                    (options.workload.len().max(1), can_learn(options))
                }
                _ => (1, false),
            };

            for workload in 0..workloads {
                let work = tempfile::tempdir_in(&self.work)?;
                let copy = learns.then(|| work.path().join("corpus.json"));
                if let Some(copy) = &copy {
                    corpus::write(copy, &corpus::read(&corpus_file(self.directory, number))?)?;
                }

                parts.push(Part {
                    cell,
                    test,
                    number,
                    arguments: cell.with(&self.flags_of_search(number, peers)),
                    seeds: seeds.clone(),
                    workload: (workloads > 1).then_some(workload),
                    workloads,
                    corpus: copy,
                    work,
                });
            }
        }
        Ok(parts)
    }

    /// Returns the flags that give this shard its share of a setting's search.
    fn flags_of_search(&self, number: usize, peers: &[String]) -> Vec<String> {
        let cell = &self.plan.cells[number];
        if !peers.is_empty() {
            let checkpoints = self.directory.join("checkpoints").join(number.to_string());
            worker_flags(cell, self.number, peers, &checkpoints)
        } else if cell.is_divided {
            vec![format!("--shard={}/{}", self.number, self.plan.shards)]
        } else {
            Vec::new()
        }
    }
}

/// Returns whether the audit of a server can search from a corpus.
fn can_learn(options: &server::Options) -> bool {
    options.schedule_from.is_none() && !options.real_time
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

impl Part<'_> {
    /// Returns the folder for the files of its job.
    pub fn folder(&self) -> &Path {
        self.work.path()
    }

    /// Reduces the seeds and the limits of the setting to its share.
    pub fn select_seeds(&self, seeds: &mut SeedOptions) {
        if let Some(range) = &self.seeds {
            seeds.set_range(range.clone());
        }
        seeds.budget = seeds.budget.map(|it| it / self.workloads as u32);
        seeds.runs = seeds.runs.map(|it| it.div_ceil(self.workloads as u64));
    }

    pub fn versions(&self) -> Versions {
        Versions {
            subject: self.test.subject_digest(),
            programs: Programs::of(self.test, &self.cell.arguments),
        }
    }

    /// Collects the result of its job, which has printed this `output`.
    pub fn result(
        &self,
        mut versions: Versions,
        output: &Output,
        outcome: Result<Outcome, String>,
    ) -> anyhow::Result<PartResult> {
        let exit = output.status.code().unwrap_or(-1);
        let outcome = match outcome {
            // Exit codes from 64 on are errors, not verdicts.
            Ok(outcome) if (0..64).contains(&exit) => outcome,
            _ => {
                let why = String::from_utf8_lossy(&output.stderr);
                let why = why.lines().last().unwrap_or_default();
                let name = self.cell.arguments.join(" ");
                let why = format!("`tribunal {name}` exited with {exit}: {why}");
                return Err(Failure::unavailable(why).into());
            }
        };

        let run = self.folder().join(RUN);
        versions.programs.add_opened(&run.join(NODES));

        // A worker whose search was broken off leaves no result, so that its job is repeated.
        let share = self.cell.is_divided.then(|| fs::read(run.join(SHARD_FILE)));
        let Ok(share) = share.transpose() else {
            let why = outcome
                .conclusion
                .reasons
                .first()
                .map_or("the search has not ended", String::as_str);
            return Err(
                Failure::unavailable(format!("{why}; start all workers again to resume")).into(),
            );
        };

        Ok(PartResult {
            cell: self.number,
            seeds: self.seeds.clone(),
            subject: versions.subject,
            programs: versions.programs,
            exit,
            text: String::from_utf8_lossy(&output.stdout).into_owned(),
            outcome,
            corpus: self.corpus.as_deref().map(corpus::read).transpose()?,
            share: share.map(|it| serde_json::from_slice(&it)).transpose()?,
        })
    }
}
