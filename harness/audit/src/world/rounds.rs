//! Passes the rounds of a rotation into and out of a world.

use std::fs;
use std::path::Path;
use std::sync::OnceLock;

use tribunal_engine::plan::nemesis::RoundScript;

use super::inner::is_warm;

/// The file to which a run writes its rounds, in its folder.
const FILE: &str = "rounds.json";

/// The rounds that this world follows. They are known once its test has begun.
pub(super) static GIVEN: OnceLock<RoundScript> = OnceLock::new();

/// Returns whether the run sets the pace and the end of its operations itself.
pub(crate) fn is_steered() -> bool {
    is_warm() || GIVEN.get().is_some()
}

pub(super) fn write(folder: &Path, rounds: &RoundScript) {
    // Without the file, only the timed script of the run can be shrunk.
    let _ = fs::write(
        folder.join(FILE),
        serde_json::to_vec(rounds).unwrap_or_default(),
    );
}

pub(super) fn read(folder: &Path) -> Option<RoundScript> {
    serde_json::from_slice(&fs::read(folder.join(FILE)).ok()?).ok()
}
