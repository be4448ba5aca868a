//! Names the build that has written a report. All builds have the same version, but a seed depends on the commit.

use std::sync::OnceLock;

/// The commit of the program. The binary supplies it, so that a commit does not rebuild this crate.
pub static COMMIT: OnceLock<&'static str> = OnceLock::new();

/// Returns `tribunal 0.1.0, commit 412efe56aa01`.
#[cfg(feature = "html")]
pub(crate) fn name() -> String {
    let commit = COMMIT.get().map(|it| format!(", commit {it}"));
    format!(
        "tribunal {}{}",
        env!("CARGO_PKG_VERSION"),
        commit.unwrap_or_default()
    )
}
