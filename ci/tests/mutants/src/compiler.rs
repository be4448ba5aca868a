//! Asks the compiler which changes are ill-typed.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use serde_json::Value;

use crate::rewritten;

/// Returns the numbers of the changes that the compiler rejects. More may appear once these are removed.
pub(crate) fn rejected_changes(folder: &Path) -> anyhow::Result<BTreeSet<u32>> {
    let output = Command::new("cargo")
        .args(["check", "--quiet", "--message-format", "json"])
        .env("RUSTFLAGS", "--cap-lints allow")
        .current_dir(folder)
        .output()
        .context("cannot run cargo")?;

    let mut rejected = BTreeSet::new();
    let mut errors = String::from_utf8_lossy(&output.stderr).into_owned();
    for report in serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>() {
        let message = &report?["message"];
        errors += message["rendered"].as_str().unwrap_or_default();

        let spans = message["spans"].as_array().into_iter().flatten();
        let lines = spans.filter(|span| span["line_start"] == span["line_end"]);
        rejected.extend(
            lines.filter_map(|span| rewritten::change_on(span["text"][0]["text"].as_str()?)),
        );
    }

    ensure!(
        output.status.success() || !rejected.is_empty(),
        "the changed sources do not compile:\n{errors}"
    );
    Ok(rejected)
}
