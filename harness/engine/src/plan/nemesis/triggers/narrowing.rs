//! Limits a run to a few families of faults, because one fault can mask another.
//!
//! For example, a paused leader corrupts its state in memory. In a run with all families, a restart soon repairs that. So a
//! search has a short run with only `pause`, and some rotations with only `partition` and `pause`.

use tribunal_core::draw::Draw;

use super::allowed::AllowedFaults;
use super::fault_types::Kind;
use crate::plan::nemesis::FamilyKind;

/// The order in which families get a simple run.
const ORDER: [Kind; 6] = [
    Kind::Pause,
    Kind::Crash,
    Kind::Operator,
    Kind::DiskError,
    Kind::Partition,
    Kind::Noise,
];

impl AllowedFaults {
    /// Lists the names of the families that have one of these kinds, in that order.
    fn families_of(&self, kinds: &[Kind]) -> Vec<&'static str> {
        let (types, mut names) = (self.fault_types(), Vec::new());
        for fault in kinds
            .iter()
            .flat_map(|kind| types.iter().filter(|it| it.kind == *kind))
        {
            if !names.contains(&fault.family.name) {
                names.push(fault.family.name);
            }
        }
        names
    }

    /// Lists all families, in the order of their simple runs.
    pub(super) fn single_families(&self) -> Vec<&'static str> {
        self.families_of(&ORDER)
    }

    pub(super) fn crash_families(&self) -> Vec<&'static str> {
        self.families_of(&[Kind::Crash])
    }

    /// Returns whether a seed has only the families that crash nodes.
    pub(crate) fn has_only_crashes(&self, seed: u64) -> bool {
        self.simple_families(seed) == Some(self.crash_families())
    }

    /// Draws two or three families, of which one causes outages, if there are more than that.
    pub(super) fn few_families(&self, rng: &mut Draw) -> Option<Vec<&'static str>> {
        let outages = self.families_of(&[Kind::Crash, Kind::Partition, Kind::Pause]);
        let outage = *outages.get(rng.index(outages.len()))?;

        let mut names = self.single_families();
        rng.shuffle(&mut names);
        names.sort_by_key(|it| *it != outage);
        let count = 2 + rng.index(2);
        (names.len() > count).then(|| names[..count].to_vec())
    }

    /// Draws one family for the outages of a rotation, and at most one other. Neither restarts a node.
    pub(super) fn families_without_restarts(&self, rng: &mut Draw) -> Option<Vec<&'static str>> {
        let outage = [FamilyKind::Partition, FamilyKind::Pause]
            .into_iter()
            .find(|it| self.can_hit_one(*it))?;
        let of_outage = self.families.iter().filter(|it| it.0.kind == outage);

        let mut others = self.families_of(&[Kind::Operator]);
        if others.is_empty() {
            let restarting = self.families_of(&[Kind::Crash, Kind::DiskError]);
            others = self.families_of(&[Kind::Pause, Kind::Noise]);
            others.retain(|it| !restarting.contains(it));
        }
        let other = others.get(rng.index(others.len())).copied();
        Some(of_outage.map(|it| it.0.name).chain(other).collect())
    }
}
