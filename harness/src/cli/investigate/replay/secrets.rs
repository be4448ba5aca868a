//! Finds out which values of a replay's `--set` are secrets, from the stored command and from today's subject.

use std::fs;
use std::path::{Path, PathBuf};

use tribunal_audit::world::recorded_audit;
use tribunal_engine::investigate::regression::file;
use tribunal_engine::util::{renamed, secrets};
use tribunal_session::files::WORLD_FILE;
use tribunal_session::files::keepable::folder_of;

use super::{Args, chosen_recording};
use crate::cli::files::recording::{Recording, regression_file};
use crate::cli::parse_audit;
use crate::cli::run::audit::AuditPlan;

/// Learns what it can. The replay itself reports a recording that cannot be read.
pub(in crate::cli) fn learn_secrets(args: &Args) {
    let (stored, audits) = match args.trace.as_deref().and_then(regression_file) {
        Some(file) => (file.clone(), audits_in(&file)),
        None => match chosen_recording(args) {
            Ok(Recording::World(it)) => (it.join(WORLD_FILE), Vec::from_iter(audit_of(&it))),
            _ => return,
        },
    };

    let stored = fs::read_to_string(stored).unwrap_or_default();
    for (name, _) in &args.plan.set {
        secrets::note_stored(name, &stored);
    }

    for (plan, folder) in audits {
        if let AuditPlan::File(mut audit) = plan {
            let options = &mut audit.options;
            options.file = folder.join(&options.file);
            options.set.extend_from_slice(&args.plan.set);
            options.learn_secrets();
        }
    }
}

/// Lists the audits that have found the failures in a regression file, each with its working directory.
fn audits_in(path: &Path) -> Vec<(AuditPlan, PathBuf)> {
    let entries = file::read(path).unwrap_or_default().into_iter();
    let audits = entries.filter_map(|entry| {
        let words = shell_words::split(&entry.command).ok()?;
        let (plan, _) = parse_audit(renamed::arguments(&words)).ok()?;
        Some((plan, folder_of(&entry, path)?))
    });
    audits.collect()
}

fn audit_of(world: &Path) -> Option<(AuditPlan, PathBuf)> {
    let recorded = recorded_audit(world).ok()?;
    let (plan, _) = AuditPlan::from_json(&recorded.run.audit).ok()?;
    Some((plan, recorded.process.get_current_dir()?.to_owned()))
}
