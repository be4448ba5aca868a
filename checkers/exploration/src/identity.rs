//! Describes a search for its checkpoints and shards: what it searches, and what it has counted so far.

use std::fs::File;
use std::io::{self, Read};
use std::sync::OnceLock;
use std::sync::atomic::AtomicU64;

use tribunal_histories::Digest;

use super::options::SearchError;
use super::search::Search;

/// The name of the executable's digest among the facts of a search.
pub(super) const BUILD: &str = "build of the protocol";

/// Returns a digest of the content of the running executable.
///
/// # Errors
/// If it cannot be read.
pub fn this_build() -> Result<Digest, SearchError> {
    static DIGEST: OnceLock<Digest> = OnceLock::new();

    if let Some(digest) = DIGEST.get() {
        return Ok(*digest);
    }
    let digest =
        digest_of_executable().map_err(|error| SearchError::Executable(error.to_string()))?;
    Ok(*DIGEST.get_or_init(|| digest))
}

fn digest_of_executable() -> io::Result<Digest> {
    // On Linux, this is the running program even after a new build has taken its path.
    let file = File::open("/proc/self/exe").or_else(|_| File::open(std::env::current_exe()?))?;
    let (mut digest, mut block) = (Digest::default(), Vec::new());
    while (&file).take(1 << 16).read_to_end(&mut block)? > 0 {
        digest = digest.then(&block);
        block.clear();
    }
    Ok(digest)
}

impl Search {
    /// Returns the facts that decide which states there are and how they are numbered, each with its name for errors.
    pub(super) fn identity(&self, build: Digest) -> Vec<(&'static str, String)> {
        let properties: Vec<_> = self.properties.iter().map(|info| info.id).collect();
        let fairness = self.fair.as_ref().map(|fair| fair.fairness);
        vec![
            ("protocol", self.setup.protocol.name().to_owned()),
            (
                "configuration",
                format!("{:?}", (&self.setup.config, self.setup.sync)),
            ),
            (
                "set of bounds",
                format!("{:?}", (&self.budget, self.limits.depth)),
            ),
            (
                "set of properties",
                format!("{:?}", (properties, &self.model, fairness)),
            ),
            ("set of reductions", format!("{:?}", self.reductions)),
            ("version of Tribunal", env!("CARGO_PKG_VERSION").to_owned()),
            (BUILD, build.to_string()),
        ]
    }

    /// Returns everything that the result of a search is computed from, apart from its states and the masks of its coverage.
    pub(super) fn counters(&self) -> Vec<&AtomicU64> {
        let own = [
            &self.visited,
            &self.beyond_depth,
            &self.endless,
            &self.verdicts.count,
            &self.endings.count,
            &self.decided,
            &self.partly_reordered,
        ];
        own.into_iter()
            .chain(self.coverage.counters())
            .chain(self.answered.counters())
            .collect()
    }
}
