//! `simulate --export-events`: writes the protocol events of each run to a folder, with one file for each node.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::{fs, io};

use tribunal_engine::judge::RunResult;
use tribunal_engine::subject::{Description, Observed, Repeat, Subject};
use tribunal_report::exit::Failure;

use crate::export::Export;
use crate::plan::Plan;

/// A plan that exports the runs of a sweep, but not those that shrink a failure.
pub struct Exporting<'a> {
    plan: &'a Plan,
    /// The position of the plan in the sweep, because a seed may run several plans.
    index: usize,
    folder: &'a Path,
    error: OnceLock<io::Error>,
}

impl<'a> Exporting<'a> {
    /// Creates the folder, and returns a subject for each plan.
    pub fn begin(plans: &'a [Plan], is_live: bool, folder: &'a Path) -> Result<Vec<Self>, Failure> {
        if is_live {
            return Err(Failure::usage("--export-events needs a simulated runtime"));
        }
        let protocol = plans[0].protocol.name;
        if Export::of(protocol).is_none() {
            return Err(Failure::usage(format!(
                "--export-events supports raft, paxos, multi_paxos and zab, but not {protocol}"
            )));
        }

        // Files of an earlier export would be taken for further nodes of these runs.
        let entries = fs::create_dir_all(folder).and_then(|()| fs::read_dir(folder));
        if entries
            .map_err(Failure::cannot("create", folder))?
            .next()
            .is_some()
        {
            return Err(Failure::usage(format!(
                "--export-events needs a new or empty folder, but {} has files",
                folder.display()
            )));
        }

        let exporting = |(index, plan)| Self {
            plan,
            index,
            folder,
            error: OnceLock::new(),
        };
        Ok(plans.iter().enumerate().map(exporting).collect())
    }

    /// Fails if some run could not be written.
    pub fn finish(self) -> Result<(), Failure> {
        let Self { folder, error, .. } = self;
        error.into_inner().map_or(Ok(()), |error| {
            Err(Failure::cannot("write to", folder)(error))
        })
    }

    fn folder_of(&self, seed: u64) -> PathBuf {
        self.folder.join(match self.index {
            0 => format!("seed-{seed}"),
            index => format!("seed-{seed}-{}-{index}", self.plan.workload.name),
        })
    }

    fn write(&self, seed: u64, export: &Export) -> io::Result<()> {
        let mut files: BTreeMap<_, String> = BTreeMap::new();
        for (origin, event) in &export.events {
            let file = files.entry(origin.node).or_default();
            file.push_str(&event.to_json(export.protocol()));
            file.push('\n');
        }

        let run = self.folder_of(seed);
        fs::create_dir_all(&run)?;
        files.iter().try_for_each(|(node, text)| {
            tribunal_histories::file::write(run.join(format!("{node}.jsonl")), text)
        })
    }
}

impl Subject for Exporting<'_> {
    fn describe(&self) -> Description {
        self.plan.describe()
    }

    fn repeat(&self) -> Repeat<'_> {
        self.plan.repeat()
    }

    fn run(&self, seed: u64, record: bool, stop: &dyn Fn() -> bool) -> RunResult {
        self.plan.run(seed, record, stop)
    }

    fn command(&self, seed: u64) -> String {
        self.plan.command(seed)
    }

    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        let (observed, export) = self
            .plan
            .export(seed, stop)
            .expect("the protocol was checked");
        if let Err(error) = self.write(seed, &export) {
            self.error.get_or_init(|| error);
        }
        observed
    }

    fn remove_files(&self, seed: u64) {
        // The run may have panicked before it wrote anything.
        let _ = fs::remove_dir_all(self.folder_of(seed));
    }

    fn on_other_runtime(&self) -> Option<Box<dyn Subject + '_>> {
        self.plan.on_other_runtime()
    }
}
