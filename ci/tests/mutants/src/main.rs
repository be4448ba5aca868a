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
mod compiler;
mod rewritten;
mod slips;
mod variables;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use syn::visit::Visit;

use crate::changes::{Change, Kind};
use crate::slips::Variants;
use crate::variables::Fields;

/// The protocols that come with Tribunal, and what is no part of how they work: bugs that are planted already, searches,
/// settings, texts and step rules.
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
    "config.rs",
    "explored.rs",
    "message.rs",
    "probes.rs",
    "rules.rs",
    "staged.rs",
    "tests.rs",
];

/// The changes are divided into this many parts by a hash of their text. So a part that is kept back from tuning stays
/// the same when other code changes.
const PARTS: u32 = 8;

/// The changes of values have this many further parts.
const VALUE_PARTS: u32 = 3;

/// The changes of relations, predicates and operands have this many further parts.
const OPERAND_PARTS: u32 = 5;

/// The values that are almost right have this many further parts.
const SLIP_PARTS: u32 = 5;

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

/// A file of a protocol, as it was before the changes.
struct Source {
    protocol: &'static str,
    path: PathBuf,
    text: String,
    changes: Vec<Change>,
}

fn main() -> anyhow::Result<()> {
    let folder = std::env::args_os().nth(1);
    let folder = PathBuf::from(folder.context("name the folder of the protocols' sources")?);

    let mut next = 1;
    let mut sources = Vec::new();
    for protocol in PROTOCOLS {
        sources.extend(read_protocol(&folder, protocol, &mut next).context(protocol)?);
    }

    let root = folder.join("lib.rs");
    let text = fs::read_to_string(&root)?;
    fs::write(root, text + SWITCH)?;

    loop {
        for source in &sources {
            fs::write(&source.path, rewritten::with(&source.text, &source.changes))?;
        }

        let rejected = compiler::rejected_changes(&folder)?;
        if rejected.is_empty() {
            break;
        }
        for source in &mut sources {
            source
                .changes
                .retain(|change| !rejected.contains(&change.number));
        }
    }

    sources.iter().for_each(print_changes);
    Ok(())
}

/// Returns the files that say how a protocol works, with their changes.
fn read_protocol(
    folder: &Path,
    protocol: &'static str,
    next: &mut u32,
) -> anyhow::Result<Vec<Source>> {
    let entries = fs::read_dir(folder.join(protocol))?;
    let mut paths: Vec<PathBuf> = entries
        .map(|entry| Ok(entry?.path()))
        .collect::<anyhow::Result<_>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "rs"));
    paths.sort();

    let mut fields = Fields::default();
    for path in &paths {
        fields.visit_file(&syn::parse_file(&fs::read_to_string(path)?)?);
    }

    paths.retain(|path| !SKIPPED.iter().any(|name| path.ends_with(name)));
    let mut variants = Variants::default();
    for path in &paths {
        variants.visit_file(&syn::parse_file(&fs::read_to_string(path)?)?);
    }

    let sources = paths.into_iter().map(|path| {
        let text = fs::read_to_string(&path)?;
        let changes = changes::of(&text, &fields, &variants, next)?;
        Ok(Source {
            protocol,
            path,
            text,
            changes,
        })
    });
    sources.collect()
}

/// Prints a line for each change: number, protocol, place, function, what is changed, and part.
fn print_changes(source: &Source) {
    let protocol = source.protocol;
    let name = source
        .path
        .file_name()
        .unwrap_or_default()
        .to_string_lossy();

    for Change {
        number,
        line,
        function,
        what,
        kind,
        ..
    } in &source.changes
    {
        let hash = crc32fast::hash(format!("{protocol}\t{name}\t{function}\t{what}").as_bytes());
        let part = match kind {
            Kind::ControlFlow => hash % PARTS,
            Kind::Value => PARTS + hash % VALUE_PARTS,
            Kind::Operand => PARTS + VALUE_PARTS + hash % OPERAND_PARTS,
            Kind::Slip => PARTS + VALUE_PARTS + OPERAND_PARTS + hash % SLIP_PARTS,
        };

        println!("{number}\t{protocol}\t{name}:{line}\t{function}\t{what}\t{part}");
    }
}
