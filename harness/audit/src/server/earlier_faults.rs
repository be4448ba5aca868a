//! The faults of an earlier run, which another run can have at the same times.
//!
//! Each run leaves them in its folder, `nodes/SEED/faults.json`, with their times in microseconds:
//!
//! ```text
//! {"version": 2, "faults": [[607114, {"Pause": {"nodes": [1]}}], [2839007, {"Resume": {"nodes": [1]}}]]}
//! ```
//!
//! A file of version 1 is only the list.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tribunal_engine::plan::nemesis::{Fault, Selection, ServerFaults};
use tribunal_engine::stored::Version;
use tribunal_histories::NodeId;

use crate::config::claims::OfferedFaults;
use crate::world::seeds_folder;

/// The faults of an earlier run.
#[derive(Clone, Debug)]
pub struct EarlierFaults {
    /// The run.
    pub(crate) run: PathBuf,
    /// The faults and their recoveries, each with its time in microseconds.
    pub faults: Vec<(u64, Fault)>,
    /// True if the files of the first start were synced before them.
    pub(crate) starts_synced: bool,
}

const FILE: &str = "faults.json";

#[derive(Serialize, Deserialize)]
struct FaultsFile {
    #[serde(default)]
    version: Version<2>,
    faults: Vec<(u64, Fault)>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    starts_synced: bool,
}

fn parse(text: &str) -> serde_json::Result<FaultsFile> {
    if text.trim_start().starts_with('[') {
        return Ok(FaultsFile {
            version: Version,
            faults: serde_json::from_str(text)?,
            starts_synced: false,
        });
    }
    serde_json::from_str(text)
}

/// Saves the faults of a run in its folder.
pub(super) fn keep(folder: &Path, faults: &[(u64, Fault)], starts_synced: bool) {
    let file = FaultsFile {
        version: Version,
        faults: faults.to_vec(),
        starts_synced,
    };
    let text = serde_json::to_vec(&file).unwrap_or_default();
    // Only `--schedule-from` needs the file, and reports it if it is missing.
    let _ = tribunal_histories::file::write(folder.join(FILE), text);
}

impl EarlierFaults {
    /// Reads the faults of a run, given by its directory, or by the folder of one of its seeds. Of several seeds it is
    /// that of the first failure, or else the first.
    ///
    /// # Errors
    /// If the run does not exist, or saved no faults.
    pub fn of(run: &Path, built_in: ServerFaults) -> Result<Self, String> {
        let path = file_of(run).ok_or_else(|| {
            format!(
                "{} contains no {FILE}; pass the run folder of a server audit, or its nodes/SEED folder",
                run.display()
            )
        })?;
        let wrong = |error: String| format!("{}: {error}", path.display());
        let text = fs::read_to_string(&path).map_err(|error| wrong(error.to_string()))?;
        let mut file = parse(&text).map_err(|error| wrong(error.to_string()))?;
        for (_, fault) in &mut file.faults {
            built_in.resolve(fault);
        }

        let run = run.to_owned();
        Ok(Self {
            run,
            faults: file.faults,
            starts_synced: file.starts_synced,
        })
    }

    /// Returns the families of the faults.
    ///
    /// # Errors
    /// If a cluster of this many nodes cannot have them.
    pub(crate) fn selection(
        &self,
        offered: &mut OfferedFaults,
        count: usize,
    ) -> Result<Selection, String> {
        let mut families = BTreeMap::new();
        for (_, fault) in &self.faults {
            if !fault.is_end() {
                let name = fault.kind().family;
                offered.request(name)?;
                let missing = || format!("the subject file no longer defines the fault `{name}`");
                families.insert(name, offered.catalog.find(name).ok_or_else(missing)?);
            }
            if let Some(node) = nodes_of(fault)
                .into_iter()
                .find(|node| node.index() >= count)
            {
                return Err(format!(
                    "a fault hits {node}, which this cluster lacks; use the same `--nodes`"
                ));
            }
        }

        Ok(if families.is_empty() {
            Selection::None
        } else {
            Selection::Families(families.into_values().collect())
        })
    }
}

fn nodes_of(fault: &Fault) -> Vec<NodeId> {
    match fault {
        Fault::Partition(grudge) => grudge.links().flat_map(<[_; 2]>::from).collect(),
        _ => fault.nodes().into_iter().flatten().copied().collect(),
    }
}

fn file_of(run: &Path) -> Option<PathBuf> {
    let own = run.join(FILE);
    if own.is_file() {
        return Some(own);
    }

    // The run of the first failure is preferred.
    let verdict = fs::read(run.join("verdict.json")).unwrap_or_default();
    let verdict: serde_json::Value = serde_json::from_slice(&verdict).unwrap_or_default();
    let finding = &verdict["findings"][0];
    let seeds = fs::read_dir(seeds_folder(run, finding["workload"].as_str()))
        .ok()?
        .flatten();
    let seeds = seeds.filter_map(|entry| {
        let seed: u64 = entry.file_name().to_str()?.parse().ok()?;
        let file = entry.path().join(FILE);
        file.is_file().then_some((seed, file))
    });
    let failing = finding["seed"].as_u64();
    seeds
        .min_by_key(|(seed, _)| (Some(*seed) != failing, *seed))
        .map(|(_, file)| file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_versions_are_read_and_a_newer_one_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let read = || {
            EarlierFaults::of(folder.path(), ServerFaults::default()).map(|earlier| earlier.faults)
        };
        let faults = [(7, Fault::Heal)];

        keep(folder.path(), &faults, true);
        assert_eq!(read().unwrap(), faults);

        fs::write(folder.path().join(FILE), r#"[[7, "Heal"]]"#).unwrap();
        assert_eq!(read().unwrap(), faults);

        fs::write(folder.path().join(FILE), r#"{"version": 3, "faults": []}"#).unwrap();
        assert!(read().unwrap_err().contains("format version 3"));
    }
}
