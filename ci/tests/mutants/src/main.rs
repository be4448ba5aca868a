//! Puts many small changes of the protocols into one build, behind a switch.
//!
//! A build for each change would take days. So each changed expression asks which change is on. For example, this line of
//! Raft has two changes:
//!
//! ```text
//! if term < current {                                                     before
//! if (match crate::mutant() { 7 => true, 8 => false, _ => (match crate::mutant() { 9 => term <= current, _ => term < current }) }) {
//! ```
//!
//! `TRIBUNAL_MUTANT=9 tribunal simulate raft` then runs Raft with change 9. Without the variable nothing is changed.
//!
//! usage: tribunal-mutants FOLDER      (the sources of `protocols`, in a copy; prints a line for each change)

mod changes;
mod rewritten;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;

/// The protocols that come with Tribunal, and what is no part of how they work: bugs that are planted already, searches,
/// settings, and texts.
const PROTOCOLS: [&str; 8] = [
    "gossip",
    "membership",
    "multi_paxos",
    "paxos",
    "primary_backup",
    "raft",
    "two_phase_commit",
    "zab",
];
const SKIPPED: [&str; 8] = [
    "bugs.rs",
    "churn.rs",
    "config.rs",
    "explored.rs",
    "message.rs",
    "probes.rs",
    "staged.rs",
    "tests.rs",
];

/// The changes are divided into this many parts by a hash of their text. So a part that is kept back from tuning stays
/// the same when other code changes.
const PARTS: u32 = 8;

/// The changes of values have this many further parts.
const VALUE_PARTS: u32 = 3;

/// Says which change is on. The sources get this function at their root.
const SWITCH: &str = r#"
/// Returns the number of the change that is on, or 0.
pub(crate) fn mutant() -> u32 {
    static ON: std::sync::LazyLock<u32> = std::sync::LazyLock::new(|| {
        let number = std::env::var("TRIBUNAL_MUTANT").unwrap_or_default();
        number.parse().unwrap_or(0)
    });
    *ON
}
"#;

fn main() -> anyhow::Result<()> {
    let folder = std::env::args_os().nth(1);
    let folder = PathBuf::from(folder.context("name the folder of the protocols' sources")?);
    let mut next = 1;
    for protocol in PROTOCOLS {
        for file in sources(&folder.join(protocol))? {
            change(&file, protocol, &mut next).with_context(|| file.display().to_string())?;
        }
    }

    let root = folder.join("lib.rs");
    let text = fs::read_to_string(&root)?;
    fs::write(root, text + SWITCH)?;
    Ok(())
}

/// Returns the files that say how a protocol works.
fn sources(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder).with_context(|| folder.display().to_string())?;
    let mut files = Vec::new();
    for entry in entries {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.ends_with(".rs") && !SKIPPED.contains(&&*name) {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

/// Puts all changes into a file, and prints a line for each: number, protocol, place, function, what is changed, and part.
fn change(file: &Path, protocol: &str, next: &mut u32) -> anyhow::Result<()> {
    let source = fs::read_to_string(file)?;
    let changes = changes::of(&source, next)?;
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    for change in &changes {
        let (number, line, function) = (change.number, change.line, &change.function);
        let what = &change.what;
        let hash = crc32fast::hash(format!("{protocol}\t{name}\t{function}\t{what}").as_bytes());
        let part = if change.is_of_value { PARTS + hash % VALUE_PARTS } else { hash % PARTS };
        println!("{number}\t{protocol}\t{name}:{line}\t{function}\t{what}\t{part}");
    }
    fs::write(file, rewritten::with(&source, changes))?;
    Ok(())
}
