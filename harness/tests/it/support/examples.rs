//! The example programs that tests audit. A plain `cargo test` builds them, but one that selects tests does not.

use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::{env, fs};

/// Returns the path of an example, after building it if it is missing or out of date.
pub(crate) fn example(name: &str) -> String {
    static BUILDING: Mutex<()> = Mutex::new(());
    let _guard = BUILDING.lock().unwrap_or_else(PoisonError::into_inner);

    let profile_dir = Path::new(env!("CARGO_BIN_EXE_tribunal")).parent().unwrap();
    let example = profile_dir.join("examples").join(name);
    if is_fresh(&example) != Some(true) {
        build(name, profile_dir);
    }
    example.display().to_string()
}

/// Compares a program with the sources in Cargo's dep-info file. Returns `None` if a file is missing.
fn is_fresh(program: &Path) -> Option<bool> {
    let modified = |path: &Path| fs::metadata(path).ok()?.modified().ok();
    let built = modified(program)?;
    let rule = fs::read_to_string(program.with_extension("d")).ok()?;
    let sources = shell_words::split(rule.split_once(": ")?.1).ok()?;
    Some(
        sources
            .iter()
            .all(|source| modified(source.as_ref()).is_some_and(|time| time <= built)),
    )
}

fn build(name: &str, profile_dir: &Path) {
    let profile = match profile_dir.file_name().unwrap().to_str().unwrap() {
        "debug" => "test",
        other => other,
    };
    let mut cargo = Command::new(env!("CARGO"));
    cargo
        .args([
            "build",
            "--workspace",
            "--profile",
            profile,
            "--example",
            name,
            "--target-dir",
        ])
        .arg(profile_dir.parent().unwrap())
        .current_dir(env!("CARGO_MANIFEST_DIR"));

    // Cargo sets these for a test. The build script of ring watches them, and would run again.
    for (variable, _) in env::vars_os() {
        let text = variable.to_string_lossy();
        if text.starts_with("CARGO_PKG_")
            || text.starts_with("CARGO_MANIFEST_")
            || text == "OUT_DIR"
        {
            cargo.env_remove(variable);
        }
    }

    let output = cargo.output().expect("cargo runs");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "cannot build the example {name}:\n{errors}"
    );
}
