//! Damages one of a node's files, and repairs it later.
//!
//! For example, `log` is truncated from 900 to 700 bytes. The repair appends the 200 bytes again, unless the node has
//! changed the end of the file in the meantime.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::{fmt, io};

use serde::{Deserialize, Serialize};
use tribunal_core::draw::{Domain, Draw};
use tribunal_engine::run::disk::{FileId, Files, SECTOR};
use tribunal_virtual_time::nodes::DiskCall;

use super::tree::{Tree, data_from, read};

/// The weights of the places at which a file is truncated: in its last sector with data, in any, and at its start.
const CUT_WEIGHTS: [u32; 3] = [3, 3, 1];

/// The damage to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CorruptionKind {
    Sector,
    BitFlip,
    Truncate,
}

/// A change of a file's content. Offsets and lengths are in bytes.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum Damage {
    Sector { offset: u64 },
    BitFlip { offset: u64, bit: u64 },
    Truncation { from: u64, to: u64 },
}

/// A file and its damage, as reports show them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct DamagedFile {
    /// The path within the node's folder.
    path: String,
    damage: Damage,
}

impl fmt::Display for DamagedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = &self.path;
        match self.damage {
            Damage::Sector { offset } => {
                write!(f, "inverting the sector at byte {offset} of `{path}`")
            }
            Damage::BitFlip { offset, bit } => {
                write!(f, "flipping bit {bit} of byte {offset} of `{path}`")
            }
            Damage::Truncation { from, to } => {
                write!(f, "truncating `{path}` from {from} to {to} bytes")
            }
        }
    }
}

impl Damage {
    /// Draws damage to a file with these sectors of data.
    fn draw(
        kind: CorruptionKind,
        sectors: &[(u64, &[u8])],
        length: u64,
        draw: &mut Draw,
    ) -> Option<Self> {
        let any = *sectors.get(draw.index(sectors.len()))?;
        // Zeros at the end of a sector are probably unused.
        let byte_in = |(start, bytes): (u64, &[u8]), draw: &mut Draw| {
            let last = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
            start + draw.index(last + 1) as u64
        };

        Some(match kind {
            CorruptionKind::Sector => Self::Sector { offset: any.0 },
            CorruptionKind::BitFlip => Self::BitFlip {
                offset: byte_in(any, draw),
                bit: draw.below(u8::BITS.into()),
            },
            CorruptionKind::Truncate => {
                let places = [byte_in(*sectors.last()?, draw), byte_in(any, draw), 0];
                Self::Truncation {
                    from: length,
                    to: places[draw.weighted(&CUT_WEIGHTS)],
                }
            }
        })
    }

    /// Damages a file. Returns the bytes that it had there, by their offsets.
    fn apply(self, file: &File) -> io::Result<Vec<(u64, Vec<u8>)>> {
        let (offset, count) = match self {
            Self::Sector { offset } => (offset, SECTOR),
            Self::BitFlip { offset, .. } => (offset, 1),
            Self::Truncation { to, .. } => {
                let tail = data_from(file, to)?;
                file.set_len(to)?;
                return Ok(tail);
            }
        };

        let original = read(file, offset, count)?;
        file.write_all_at(&self.applied_to(&original), offset)?;
        Ok(vec![(offset, original)])
    }

    fn applied_to(self, original: &[u8]) -> Vec<u8> {
        match self {
            Self::Sector { .. } => original.iter().map(|byte| !byte).collect(),
            Self::BitFlip { bit, .. } => original.iter().map(|byte| byte ^ (1 << bit)).collect(),
            Self::Truncation { .. } => Vec::new(),
        }
    }
}

/// Damage that was done, and the means to undo it.
#[derive(Debug)]
pub(crate) struct Corruption {
    pub(super) target: DamagedFile,
    file: FileId,
    original: Vec<(u64, Vec<u8>)>,
    /// True if the node may have put its own data there. The content cannot show that for a single bit.
    is_overwritten: bool,
}

impl Corruption {
    /// Picks a file below `root`, and damages a part that is not all zeros. Returns `None` if there is no such part.
    pub(crate) fn inject(
        tree: &Tree,
        root: &Path,
        kind: CorruptionKind,
        seed: u64,
    ) -> io::Result<Option<Self>> {
        let mut draw = Draw::keyed(seed, Domain::Disk, 0, 1);
        let mut files = tree.files();
        draw.shuffle(&mut files);

        for (path, file) in files {
            let opened = File::options().read(true).write(true).open(&path)?;
            let parts = data_from(&opened, 0)?;
            let sectors = parts.iter().flat_map(|(start, bytes)| {
                (*start..)
                    .step_by(SECTOR as usize)
                    .zip(bytes.chunks(SECTOR as usize))
            });
            let used: Vec<_> = sectors
                .filter(|(_, bytes)| bytes.iter().any(|byte| *byte != 0))
                .collect();

            if let Some(damage) = Damage::draw(kind, &used, opened.metadata()?.len(), &mut draw) {
                let path = path
                    .strip_prefix(root)
                    .unwrap_or(&path)
                    .display()
                    .to_string();
                return Ok(Some(Self {
                    target: DamagedFile { path, damage },
                    file,
                    original: damage.apply(&opened)?,
                    is_overwritten: false,
                }));
            }
        }
        Ok(None)
    }

    /// Notes whether a call on a file may replace the damaged bytes.
    pub(super) fn observe(&mut self, file: FileId, call: DiskCall<'_>) {
        let changed = match call {
            _ if file != self.file => return,
            DiskCall::Write { offset, count, .. } => offset..offset.saturating_add(count),
            DiskCall::Resize { length, .. } => length..u64::MAX,
            // A mapping cannot extend a truncated file.
            DiskCall::Map { .. } if matches!(self.target.damage, Damage::BitFlip { .. }) => {
                0..u64::MAX
            }
            _ => return,
        };
        self.is_overwritten |= match self.target.damage {
            Damage::Sector { .. } => false,
            Damage::BitFlip { offset, .. } => changed.contains(&offset),
            Damage::Truncation { to, .. } => changed.end > to,
        };
    }

    /// Undoes the damage, unless the node has overwritten or removed it. Returns whether it was undone.
    pub(crate) fn repair(&self, tree: &mut Tree) -> io::Result<bool> {
        if self.is_overwritten || !tree.path(self.file).is_file() {
            return Ok(false);
        }
        let damage = self.target.damage;
        for (offset, bytes) in &self.original {
            if Files::read(tree, self.file, *offset, bytes.len() as u64)?
                != damage.applied_to(bytes)
            {
                return Ok(false);
            }
        }

        if let Damage::Truncation { from, .. } = damage {
            tree.set_length(self.file, from)?;
        }
        for (offset, bytes) in &self.original {
            tree.write(self.file, *offset, bytes)?;
        }
        Ok(true)
    }
}
