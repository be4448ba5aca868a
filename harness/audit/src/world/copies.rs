//! Runs the fresh and the worn copies against which [recovery](tribunal_engine::recovery) is judged.
//!
//! A copy is the world of seed 0, which gets an [`Experiment`] instead of a workload and faults. It is not judged.
//!
//! | file | from | to |
//! |---|---|---|
//! | `experiment.json` | the audit | a copy |
//! | `result.json` | a copy | the audit |
//! | `baseline.json` | the recipe | each run |
//! | `wear.json` | a run in which something may be used up | the audit |
//! | `worn.json` | the audit | the judge of that run |

use std::fs;
use std::path::Path;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tribunal_engine::recovery::Baseline;
use tribunal_engine::recovery::worn::Wear;

pub(crate) const EXPERIMENT: &str = "experiment.json";
pub const RESULT: &str = "result.json";
pub(crate) const BASELINE: &str = "baseline.json";
pub(crate) const WEAR: &str = "wear.json";
pub(crate) const WORN: &str = "worn.json";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Experiment {
    /// Continues from the results of earlier copies, if there were any.
    Fresh(Option<Baseline>),
    Worn(Wear),
}

/// The result of examining the fresh copy, as a recipe stores it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum FreshCopy {
    /// It is examined before the run. Worlds before version 7 have none.
    #[default]
    Pending,
    /// The subject has no copies.
    Absent,
    /// `None` if it crashed or did not serve.
    Examined(Option<Baseline>),
}

pub(super) fn read<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

/// Reads a file, and removes it. One that remains does no harm.
pub fn take<T: DeserializeOwned>(path: &Path) -> Option<T> {
    read(path).inspect(|_| _ = fs::remove_file(path))
}

/// Writes a file. If that fails, its reader reports that the copy had no result.
pub fn write(path: &Path, value: &impl Serialize) {
    let _ = fs::write(path, serde_json::to_vec(value).expect("it is plain data"));
}
