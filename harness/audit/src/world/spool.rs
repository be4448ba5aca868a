//! Saves the history of a run while it grows. A world that is stopped leaves nothing but its files.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use tribunal_histories::EventRecord;

/// The file with the events so far. A run that reaches its end removes it.
pub(super) const FILE: &str = "unfinished.json";

/// The least virtual time between two writes.
const INTERVAL_US: u64 = 250_000;

/// The state of that file, inside a world.
#[derive(Default)]
pub(crate) struct Spool {
    /// The number of events in it.
    saved: usize,
    saved_us: u64,
}

impl Spool {
    pub(crate) fn is_due(&self, now_us: u64) -> bool {
        // The clock starts again after the setup.
        now_us.abs_diff(self.saved_us) >= INTERVAL_US
    }

    /// Appends those of a run's events that are new.
    pub(crate) fn save(
        &mut self,
        seed: u64,
        events: &[EventRecord],
        now_us: u64,
    ) -> io::Result<()> {
        let Some(new @ [_, ..]) = events.get(self.saved..) else {
            return Ok(());
        };
        (self.saved, self.saved_us) = (events.len(), now_us);

        let path = Path::new(tribunal_virtual_time::FOLDER)
            .join(seed.to_string())
            .join(FILE);
        let mut file = File::options().create(true).append(true).open(path)?;
        file.write_all(&serde_json::to_vec(new)?)
    }
}

/// Reads the events of an unfinished run, and removes their file. The last write may be incomplete.
pub(super) fn take(folder: &Path) -> Option<Vec<EventRecord>> {
    let bytes = fs::read(folder.join(FILE)).ok()?;
    remove(folder);

    let writes = serde_json::Deserializer::from_slice(&bytes).into_iter::<Vec<EventRecord>>();
    Some(writes.map_while(Result::ok).flatten().collect())
}

pub(super) fn remove(folder: &Path) {
    // A run without events has no file.
    let _ = fs::remove_file(folder.join(FILE));
}
