//! Temporary folders.

use tempfile::TempDir;
use tribunal_report::exit::{Exit, Failure};

/// Creates a temporary folder, which is removed when the result is dropped.
pub fn scratch_folder() -> Result<TempDir, Failure> {
    tempfile::tempdir().map_err(|error| Failure {
        exit: Exit::Io,
        message: format!(
            "cannot create a folder in {} ({}). Set TMPDIR to a writable folder, or start a read-only container \
             with --tmpfs /tmp",
            std::env::temp_dir().display(),
            error.kind()
        ),
    })
}
