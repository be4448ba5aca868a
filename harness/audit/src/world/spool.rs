//! Saves the history and the violations of a run while it goes on. A world that is stopped leaves nothing but its files.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use serde::Serialize;
use tribunal_histories::EventRecord;

use super::inner::from_outside;

/// The file with the events so far. A run that reaches its end removes it.
const FILE: &str = "unfinished.json";

/// The file with the violations that neither the history nor the logs show.
const VIOLATIONS: &str = "violations.json";

/// The least virtual time between two writes.
const INTERVAL_US: u64 = 250_000;

/// The state of that file, inside a world.
#[derive(Default)]
pub(crate) struct Spool {
    /// The number of events in it.
    saved: usize,
    saved_us: u64,
    has_violations: bool,
}

/// The remains of a run that has not ended.
pub struct Unfinished {
    pub(crate) events: Vec<EventRecord>,
    /// The saved violations as JSON, or nothing.
    pub(crate) violations: String,
}

fn path(seed: u64, name: &str) -> PathBuf {
    Path::new(tribunal_virtual_time::FOLDER)
        .join(seed.to_string())
        .join(name)
}

impl Spool {
    pub(crate) fn is_due(&self, now_us: u64, has_violations: bool) -> bool {
        // The clock starts again after the setup.
        now_us.abs_diff(self.saved_us) >= INTERVAL_US || has_violations && !self.has_violations
    }

    /// Appends those of a run's events that are new.
    pub(crate) fn save(
        &mut self,
        seed: u64,
        events: &[EventRecord],
        now_us: u64,
    ) -> io::Result<()> {
        self.saved_us = now_us;
        let Some(new @ [_, ..]) = events.get(self.saved..) else {
            return Ok(());
        };
        self.saved = events.len();

        let mut file = File::options()
            .create(true)
            .append(true)
            .open(path(seed, FILE))?;
        file.write_all(&serde_json::to_vec(new)?)
    }

    /// Saves the violations that have ended the workload, once.
    pub(crate) fn save_violations<T: Serialize>(
        &mut self,
        seed: u64,
        violations: impl FnOnce() -> T,
    ) -> io::Result<()> {
        if std::mem::replace(&mut self.has_violations, true) {
            return Ok(());
        }
        fs::write(path(seed, VIOLATIONS), serde_json::to_vec(&violations())?)
    }
}

/// Returns whether a folder has the remains of a run.
pub(super) fn exists(folder: &Path) -> bool {
    [FILE, VIOLATIONS].iter().any(|it| folder.join(it).exists())
}

/// Reads the remains of a run, and removes their files. The last write may be incomplete.
pub(super) fn take(folder: &Path) -> Option<Unfinished> {
    if !exists(folder) {
        return None;
    }
    let [events, violations] =
        [FILE, VIOLATIONS].map(|it| fs::read_to_string(folder.join(it)).unwrap_or_default());
    remove(folder);

    let writes = serde_json::Deserializer::from_str(&events).into_iter::<Vec<EventRecord>>();
    Some(Unfinished {
        events: writes.map_while(Result::ok).flatten().collect(),
        violations: from_outside(&violations, folder),
    })
}

pub(super) fn remove(folder: &Path) {
    for name in [FILE, VIOLATIONS] {
        // A run without events or violations has no such file.
        let _ = fs::remove_file(folder.join(name));
    }
}
