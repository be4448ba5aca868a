//! Describes a search for its checkpoints and shards: what it searches, and what it has counted so far.

use std::sync::atomic::AtomicU64;

use tribunal_histories::fingerprint;

use super::search::Search;

/// The number and the length of the walks that compare two builds.
const WALKS: (u64, u64) = (16, 32);

impl Search {
    /// Returns the facts that decide which states there are and how they are numbered, each with its name for errors.
    pub(super) fn identity(&self) -> Vec<(&'static str, String)> {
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
                format!(
                    "{:?}",
                    (&self.budget, self.limits.depth, self.unordered_disks)
                ),
            ),
            (
                "set of properties",
                format!("{:?}", (properties, &self.model, fairness)),
            ),
            ("set of reductions", format!("{:?}", self.reductions)),
            ("version of Tribunal", env!("CARGO_PKG_VERSION").to_owned()),
            ("build of the protocol", self.behaviour().to_string()),
        ]
    }

    /// Returns a digest of the states on some walks. It differs if the code or the hashes have changed much.
    fn behaviour(&self) -> u64 {
        let mut digest = 0;
        for walk in 0..WALKS.0 {
            let mut state = self.start();
            for _ in 0..WALKS.1 {
                let mut actions = Vec::new();
                self.add_actions(&state, &mut actions);
                digest = fingerprint(&(digest, walk, state.fingerprint(), actions.len()));
                let action = actions.get(digest as usize % actions.len().max(1));
                if let Some(next) = action.and_then(|action| self.take(&state, action, false)) {
                    state = next;
                }
            }
        }
        digest
    }

    /// Returns everything that the result of a search is computed from, apart from its states.
    pub(super) fn counters(&self) -> Vec<&AtomicU64> {
        let own = [
            &self.visited,
            &self.beyond_depth,
            &self.endless,
            &self.verdicts.count,
            &self.endings.count,
        ];
        own.into_iter()
            .chain(self.coverage.counters())
            .chain(self.answered.counters())
            .collect()
    }
}
