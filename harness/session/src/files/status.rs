//! A line in the run folder that tells `tribunal serve` what a sweep is doing.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tribunal_engine::search::sweep::Options;
use tribunal_engine::util::secrets;

pub const STATUS_FILE: &str = "status.txt";

/// The file, which is removed when this is dropped. It is only a convenience, so errors are ignored.
pub struct StatusFile(PathBuf);

impl StatusFile {
    /// Says how many runs a sweep will make, or for how long.
    pub fn begin(folder: &Path, what: &str, runs: Option<u64>, options: &Options) -> Self {
        let end = match (runs, options.budget.as_ref().map(Duration::as_secs)) {
            (Some(runs), _) => format!("runs planned: {runs}"),
            _ if options.work.is_some() => "the usual amount of work".to_owned(),
            (None, Some(seconds)) => format!("budget: {seconds} s"),
            (None, None) => "until it is stopped".to_owned(),
        };
        let mut status = Self(folder.join(STATUS_FILE));
        status.set(&format!("{what} ({end})"));
        status
    }

    pub fn set(&mut self, text: &str) {
        let _ = tribunal_histories::file::write(&self.0, &*secrets::hide(text));
    }
}

impl Drop for StatusFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}
