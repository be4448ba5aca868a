//! The file of a shard, which has the outcomes of all its parts.

use std::fs;
use std::io::ErrorKind;
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tribunal_checkers::Answer;
use tribunal_engine::search::guide::Corpus;
use tribunal_engine::stored::Version;
use tribunal_exploration::{ShardSummary, this_build};
use tribunal_histories::Digest;
use tribunal_report::directory::refuse_newer;
use tribunal_report::exit::Failure;
use tribunal_session::files::corpus;
use tribunal_session::outcome::Outcome;

use super::plan::ShardPlan;
use super::programs::Programs;

/// The format version of the file of a shard.
const VERSION: u32 = 1;

/// The file of a shard.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ShardResult {
    #[serde(default)]
    version: Version<VERSION>,
    pub plan: Digest,
    pub shard: usize,
    /// The digest of the executable that ran it. Earlier releases did not record it.
    pub build: Option<Digest>,
    pub parts: Vec<PartResult>,
}

/// The result of a part, which is a command with or without seeds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PartResult {
    pub(crate) cell: usize,
    pub(crate) seeds: Option<Range<u64>>,
    /// The digest of its subject file. Earlier releases did not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) subject: Option<Digest>,
    #[serde(default, skip_serializing_if = "Programs::is_empty")]
    pub(crate) programs: Programs,
    pub(crate) exit: i32,
    /// The output of the command.
    pub(crate) text: String,
    #[serde(flatten)]
    pub(crate) outcome: Outcome,
    /// The search's corpus, if the command audits a server in virtual time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) corpus: Option<Corpus>,
    /// Its share of a divided search.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) share: Option<ShardSummary>,
}

impl PartResult {
    /// Returns whether its subject file has changed since it ran. `subjects` has the digest for each setting.
    pub fn is_outdated(&self, subjects: &[Option<Digest>]) -> bool {
        let current = || *subjects.get(self.cell)?;
        self.subject
            .is_some_and(|old| current().is_some_and(|new| new != old))
    }

    /// Returns its verdict. `--expect` and `--fail-on` change the exit code, so that counts only for the searches of early
    /// releases, which have no conclusion.
    pub fn answer(&self) -> Answer {
        match (self.outcome.conclusion.answer, self.exit) {
            (Some(Answer::Valid), 0 | 1) | (None, 0) => Answer::Valid,
            (Some(Answer::Invalid), _) | (None, 1) => Answer::Invalid,
            _ => Answer::Unknown,
        }
    }
}

fn file(directory: &Path, shard: usize) -> PathBuf {
    directory.join("shards").join(format!("{shard}.json"))
}

/// Reads the result of a shard, if it has one.
pub fn read(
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
pub fn corpus_file(directory: &Path, cell: usize) -> PathBuf {
    directory.join("corpus").join(format!("{cell}.json"))
}

/// Merges what the shards of a round have learned, for the next round.
pub fn pass_on_corpus(plan: &ShardPlan, directory: &Path, next: &Path) -> anyhow::Result<()> {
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

/// A shard that is running.
pub struct Shard<'a> {
    pub plan: &'a ShardPlan,
    /// The directory of the plan.
    pub directory: &'a Path,
    pub number: usize,
    /// The same shard may be running elsewhere, even with the same process id. So each run works in a folder with a
    /// random name, and the last result remains.
    pub work: TempDir,
    build: Digest,
}

impl<'a> Shard<'a> {
    pub fn begin(plan: &'a ShardPlan, directory: &'a Path, number: usize) -> Result<Self, Failure> {
        // Only an earlier result of this shard may be replaced.
        read(plan, directory, number)?;
        let build = this_build().map_err(Failure::io)?;

        let (work, file) = (directory.join("work"), file(directory, number));
        for folder in [&work, file.parent().unwrap_or(directory)] {
            fs::create_dir_all(folder).map_err(Failure::cannot("create", folder))?;
        }
        let work = tempfile::tempdir_in(&work).map_err(Failure::cannot("write to", &work))?;
        Ok(Self {
            plan,
            directory,
            number,
            work,
            build,
        })
    }

    /// Writes the results of all its parts.
    pub fn finish(&self, parts: Vec<PartResult>) -> Result<(), Failure> {
        let result = ShardResult {
            version: Version,
            plan: self.plan.digest(),
            shard: self.number,
            build: Some(self.build),
            parts,
        };

        let file = file(self.directory, self.number);
        let written = tribunal_histories::file::write_with(&file, |out| {
            Ok(serde_json::to_writer(out, &result)?)
        });
        written.map_err(Failure::cannot("write", &file))
    }
}
