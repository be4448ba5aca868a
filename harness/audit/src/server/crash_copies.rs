//! Copies the files of crashed nodes, so that the judge sees damage that is repaired before the end of the run.
//!
//! For example, the third crash of a run hits n2. Before n2 restarts or loses its disk, `n2/` is copied to
//! `crash-3/n2/`. Only the last copies of a run are kept, so removing other faults never displaces one.
//!
//! A `dump` may not verify checksums, because it was written for nodes that have recovered. So files are not copied if
//! a fault may have left other bytes in them than their node wrote.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};
use tribunal_engine::plan::nemesis::DiskLoss;
use tribunal_engine::util::quantity::size;
use tribunal_histories::{NodeId, NodeSet};

use crate::config::tables::{LogFormat, Tables};
use crate::platform::copy::copy_folder;
use crate::platform::disk::DiskOrder;

/// The reason why the files of a crashed node were not compared with other dumps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum SkippedCrash {
    /// They are not in the node's folder on this machine.
    OutsideData,
    /// They could not be copied or dumped.
    Unreadable,
    /// Their dump has no committed entry before its newest one.
    NothingCommitted,
    /// A fault may have torn or corrupted them.
    Damaged,
    /// The operator restarted the cluster, which may discard committed entries.
    Bootstrapped,
    /// The copies of later crashes displaced theirs.
    TooMany { kept: usize },
    /// The run had reached its limit for copying.
    TooLarge { bytes_max: u64 },
}

impl fmt::Display for SkippedCrash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = match *self {
            Self::OutsideData => "only files in {data} on this machine can be copied",
            Self::Unreadable => "it failed, or its events could not be read",
            Self::NothingCommitted => "it had no committed entries to compare",
            Self::Damaged => "a fault may have torn or corrupted the files",
            Self::Bootstrapped => "[bootstrap] ran, and may discard committed entries",
            Self::TooMany { kept } => &format!("a run keeps only its last {kept}"),
            Self::TooLarge { bytes_max } => &format!("a run copies at most {}", size(bytes_max)),
        };
        f.write_str(reason)
    }
}

/// The most copies that a run keeps. Each costs a dump.
const COPIES_MAX: usize = 3;

/// The most bytes that a run copies, including the copies that it drops later.
pub(super) const BYTES_MAX: usize = 32 << 20;

/// The files of a node after a crash.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct CrashCopy {
    pub(super) node: NodeId,
    pub(super) crashed_at_us: u64,
    number: u64,
}

impl CrashCopy {
    /// Returns the name of the folder that stands in for that of the run, and is inside it.
    pub(super) fn name(&self) -> String {
        format!("crash-{}", self.number)
    }
}

/// The copies of a run.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct CrashCopies {
    /// The oldest comes first.
    pub(super) kept: Vec<CrashCopy>,
    /// The number of crashes, with or without a copy.
    pub(super) crashes: u64,
    pub(super) skipped: BTreeSet<SkippedCrash>,
    /// The nodes whose files a fault may have damaged for good.
    pub(super) damaged: NodeSet,
}

/// The place of a node's files.
pub(super) struct Source {
    /// The folder of the node.
    pub(super) root: PathBuf,
    /// The folder to copy, relative to `root`.
    pub(super) below: PathBuf,
}

/// Returns the template of the folder that the dumps of a subject read, if it has dumps.
pub(super) fn dumped_folder(tables: &Tables) -> Option<&str> {
    match tables.logs.first_key_value() {
        Some((LogFormat::RedisCluster, _)) => None,
        Some((_, folder)) => Some(folder.get_ref()),
        None => tables.events.as_ref()?.dump.is_some().then_some("{data}"),
    }
}

/// Follows the faults of a run, and makes its copies.
#[derive(Default)]
pub(super) struct Copier {
    pub(super) copies: CrashCopies,
    /// The crashed nodes that wait for their copies, with the times of their crashes.
    crashed: BTreeMap<NodeId, u64>,
    /// The nodes that have lost only a part of their unsynced writes, and have not served since.
    torn: NodeSet,
    /// The number of crashes before each node last served.
    served_after: BTreeMap<NodeId, u64>,
    copied_bytes: usize,
    /// True once the faults of the run are over. The crash of a later probe must not displace their copies.
    pub(super) is_closed: bool,
}

impl Copier {
    pub(super) fn note_crash(&mut self, node: NodeId, at_us: u64) {
        if !self.is_closed {
            self.crashed.entry(node).or_insert(at_us);
        }
    }

    /// Records an order to the disk of a node, which has `lost` this many changes.
    pub(super) fn note_order(&mut self, node: NodeId, order: &DiskOrder, lost: usize) {
        match order {
            DiskOrder::Corrupt { .. } | DiskOrder::FailSync(true) => self.note_damage(node),
            DiskOrder::PowerFailure { loss, .. } if lost > 0 => {
                if *loss != DiskLoss::All {
                    self.torn.insert(node);
                }
                self.retract_copies(node);
            }
            _ => {}
        }
    }

    /// Drops the copies of a node that has lost writes before it served again. They may have a commit that was neither
    /// durable nor known to anyone.
    fn retract_copies(&mut self, node: NodeId) {
        let served_after = self.served_after.get(&node).copied().unwrap_or(0);
        let is_doubtful = |copy: &mut CrashCopy| copy.node == node && copy.number > served_after;
        if self.copies.kept.extract_if(.., is_doubtful).count() > 0 {
            self.copies.skipped.insert(SkippedCrash::Damaged);
        }
    }

    pub(super) fn note_damage(&mut self, node: NodeId) {
        self.copies.damaged.insert(node);
    }

    pub(super) fn note_recovery(&mut self, node: NodeId) {
        self.served_after.insert(node, self.copies.crashes);
        self.torn.remove(node);
    }

    pub(super) fn note_wipe(&mut self, node: NodeId) {
        self.torn.remove(node);
        self.copies.damaged.remove(node);
    }

    /// Copies the files of a node into the folder of the `run`, if the node has crashed since its last copy.
    pub(super) fn copy(&mut self, node: NodeId, source: Option<Source>, run: &Path) {
        let Some(crashed_at_us) = self.crashed.remove(&node) else {
            return;
        };
        self.copies.crashes += 1;
        let copy = CrashCopy {
            node,
            crashed_at_us,
            number: self.copies.crashes,
        };

        match self.write(copy, source, run) {
            Ok(()) => self.copies.kept.push(copy),
            Err(why) => self.discard(copy, why, run),
        }
        if self.copies.kept.len() > COPIES_MAX {
            let oldest = self.copies.kept.remove(0);
            self.discard(oldest, SkippedCrash::TooMany { kept: COPIES_MAX }, run);
        }
    }

    fn write(
        &mut self,
        copy: CrashCopy,
        source: Option<Source>,
        run: &Path,
    ) -> Result<(), SkippedCrash> {
        let Source { root, below } = source.ok_or(SkippedCrash::OutsideData)?;
        if below.components().any(|it| it == Component::ParentDir) {
            return Err(SkippedCrash::OutsideData);
        }
        if self.torn.or(self.copies.damaged).contains(copy.node) {
            return Err(SkippedCrash::Damaged);
        }

        let target = run
            .join(copy.name())
            .join(copy.node.to_string())
            .join(&below);
        let mut bytes_left = BYTES_MAX - self.copied_bytes;
        let result = copy_folder(&root.join(below), &target, &mut bytes_left);
        self.copied_bytes = BYTES_MAX - bytes_left;

        result.map_err(|error| match error.kind() {
            io::ErrorKind::QuotaExceeded => SkippedCrash::TooLarge {
                bytes_max: BYTES_MAX as u64,
            },
            _ => SkippedCrash::Unreadable,
        })
    }

    fn discard(&mut self, copy: CrashCopy, why: SkippedCrash, run: &Path) {
        // Anything that remains is removed with the nodes' data.
        let _ = fs::remove_dir_all(run.join(copy.name()));
        self.copies.skipped.insert(why);
    }
}
