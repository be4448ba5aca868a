//! The regression file of a command: reads its entries, and prepares new ones for `tribunal keep`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use tribunal_engine::driver::{Kept, KeptRun};
use tribunal_engine::investigate::Effort;
use tribunal_engine::investigate::finding::Finding;
use tribunal_engine::investigate::regression::{Regression, file};
use tribunal_engine::plan::nemesis::NodeNames;
use tribunal_engine::run::assertions::Assertions;
use tribunal_engine::subject::Subject;
use tribunal_engine::util::command::quoted;
use tribunal_engine::util::date::Date;
use tribunal_histories::History;
use tribunal_report::directory::{kept, write_text};
use tribunal_report::exit::{Failure, interrupted};
use tribunal_report::progress::note;

use crate::files::KEPT;
use crate::files::keepable::{Keepable, REFINED_FILE, folder_of, portable};
use crate::invocation::CommandLine;
use crate::options::VerdictOptions;

/// The entries of one test in a regression file.
pub struct Regressions {
    path: PathBuf,
    pub kept: Kept,
    /// The entries of other tests.
    others: Vec<Regression>,
    /// How the comments of new entries name the nodes.
    pub node_names: NodeNames,
}

impl Regressions {
    /// Reads the entries of a test. Unless the user names another, the file is in `folder`.
    pub fn read(verdict: &VerdictOptions, folder: &Path, test: &str) -> Result<Self, Failure> {
        let flags = &verdict.regressions;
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
        let entries = entries.map_err(|error| Failure::usage(format!("{error:#}")))?;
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

        // The audits of a Rust test are named TEST/INDEX. Its plain seeds apply to all of them.
        let rust_test = test.rsplit_once('/').map(|it| it.0);
        let is_seed = |it: &Regression| {
            flags.test_name.is_some() && it.id.is_empty() && rust_test == Some(&it.test)
        };
        let (entries, others) = entries
            .into_iter()
            .partition(|it| it.test == test || is_seed(it));
        let kept = Kept {
            test,
            entries,
            subject_file: None,
            nearby_runs: flags.nearby_runs.map(usize::from),
            refines: flags.replaying && verdict.shrink != Some(Effort::Off),
        };
        Ok(Self {
            path,
            kept,
            others,
            node_names: NodeNames::default(),
        })
    }

    /// Returns whether that file has an accepted failure of any test.
    pub fn accept_any(
        verdict: &VerdictOptions,
        folder: &Path,
        is_wanted: fn(&Regression) -> bool,
    ) -> bool {
        let path = verdict
            .regressions
            .file
            .clone()
            .unwrap_or(folder.join(file::NAME));
        file::read(&path).is_ok_and(|entries| {
            entries
                .iter()
                .any(|it| it.accepted.is_some() && is_wanted(it))
        })
    }

    /// Takes over the entries of subject files that no longer exist, because the one in `folder` may be their new name.
    pub fn adopt_orphans(&mut self, folder: &Path, extensions: &[&str]) {
        // A file that serves several folders may name subjects that are in neither.
        let is_beside = self.path == folder.join(file::NAME);
        if !is_beside && !self.kept.entries.is_empty() {
            return;
        }

        let is_orphan = |entry: &Regression| {
            let extension = Path::new(&entry.test).extension().unwrap_or_default();
            extensions.iter().any(|it| extension == *it)
                && !entry.id.is_empty()
                && !folder.join(&entry.test).exists()
                && !self.path.with_file_name(&entry.test).exists()
                // A file of that name in another folder would have its own regression file.
                && (is_beside || folder_of(entry, &self.path).is_none())
        };
        let orphans: Vec<_> = self
            .others
            .iter()
            .filter(|it| is_orphan(it))
            .cloned()
            .collect();
        for name in BTreeSet::from_iter(orphans.iter().map(|it| &it.test)) {
            note(&format!(
                "warning: {} has entries for `{name}`, which does not exist; if that is now `{}`, replace the name there",
                self.path.display(),
                self.kept.test
            ));
        }
        self.kept.entries.extend(orphans);
    }

    /// Moves the recording of a kept failure's run to a folder of its own, and adds its entry.
    pub(super) fn store(&self, run: &KeptRun<'_>) -> PathBuf {
        let folder = run.recording.with_file_name(format!("{KEPT}{}", run.id));
        if fs::rename(&run.recording, &folder).is_err() {
            kept(fs::remove_dir_all(&run.recording));
        }

        kept(self.keepable(run.entry, &History::default()).write(&folder));
        if let Some(refined) = &run.refined {
            let text = file::render(refined, &History::default(), self.node_names);
            kept(write_text(&folder.join(REFINED_FILE), &text));
        }
        folder
    }

    fn keepable(&self, entry: &Regression, history: &History) -> Keepable {
        let here = std::env::current_dir().unwrap_or_default();
        Keepable {
            entry: file::render(entry, history, self.node_names),
            destination: self
                .path
                .strip_prefix(here)
                .unwrap_or(&self.path)
                .display()
                .to_string(),
        }
    }

    /// Writes the entry for a failure to its folder, and to that of its recording.
    pub(super) fn prepare(
        &self,
        command: &CommandLine,
        date: Option<Date>,
        finding: &Finding,
        subject: &dyn Subject,
        assertions: &Assertions,
        folder: &Path,
    ) {
        let mut entry = self.kept.entry_for(finding, subject, &interrupted);
        entry.date = date;
        entry.must_reach = self.kept.must_reach(&entry.symptom, assertions);
        // Only its test can run the audit of a Rust test.
        if command.test.is_none() {
            let words = command.words_for_entry();
            entry.command =
                Vec::from_iter(words.iter().map(|word| quoted(&portable(word)))).join(" ");
        }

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
