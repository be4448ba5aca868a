//! Passes what a run has reached to the search, in files in the run's folder.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use serde::{Deserialize, Serialize};
use tribunal_engine::guide::Timeline;
use tribunal_virtual_time::nodes::{self, Reached};

/// The files that the supervisor and the judge write.
const REACHED: &str = "reached.bin";
const FEEDBACK: &str = "feedback.json";

/// The audit's observations of a run. The fields are those of a [`Timeline`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Feedback {
    pub(crate) situations: Vec<(u64, u64)>,
    pub(crate) goals: Vec<(u64, u64)>,
    pub(crate) aimed: Vec<u64>,
    pub(crate) branches_until_us: u64,
}

impl Feedback {
    /// Makes the supervisor of this world write what it has seen of the run.
    pub(crate) fn ask_supervisor(folder: &Path) -> io::Result<()> {
        nodes::report(&folder.join(REACHED))
    }

    pub(crate) fn write(&self, folder: &Path) -> io::Result<()> {
        fs::write(folder.join(FEEDBACK), serde_json::to_vec(self)?)
    }
}

/// Reads the files of a run and removes them. Also returns the basic blocks of the programs that were new.
pub(super) fn take(folder: &Path) -> (Timeline, Vec<u64>) {
    let take = |name| {
        let bytes = fs::read(folder.join(name)).unwrap_or_default();
        // A run that was cut short has no such files.
        let _ = fs::remove_file(folder.join(name));
        bytes
    };
    let reached = Reached::from_bytes(&take(REACHED)).unwrap_or_default();
    let feedback: Feedback = serde_json::from_slice(&take(FEEDBACK)).unwrap_or_default();

    let timeline = Timeline {
        situations: [reached.situations, feedback.situations].concat(),
        goals: feedback.goals,
        blocks: reached.blocks,
        aimed: feedback.aimed,
        branches_until_us: feedback.branches_until_us,
    };
    (timeline, reached.decoded)
}

/// The sorted basic blocks of all programs that the runs of a search have decoded. `None` without coverage.
#[derive(Debug, Default)]
pub(super) struct Blocks(Mutex<Option<Vec<u64>>>);

impl Blocks {
    pub(super) fn new(is_on: bool) -> Self {
        Self(Mutex::new(is_on.then(Vec::new)))
    }

    /// Returns the blocks that are not among these sorted ones.
    pub(super) fn except(&self, known: &[u64]) -> Option<Vec<u64>> {
        let mut blocks = self
            .0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()?;
        let mut next = 0;
        blocks.retain(|block| {
            while next < known.len() && known[next] < *block {
                next += 1;
            }
            known.get(next) != Some(block)
        });
        Some(blocks)
    }

    pub(super) fn add(&self, decoded: Vec<u64>) {
        let mut blocks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(blocks) = blocks.as_mut().filter(|_| !decoded.is_empty()) {
            blocks.extend(decoded);
            blocks.sort_unstable();
            blocks.dedup();
        }
    }

    /// Ends coverage. Returns whether it was on.
    pub(super) fn switch_off(&self) -> bool {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take()
            .is_some()
    }
}
