//! The seed of a run that has only some families of faults, one after another.
//!
//! For example, a subject has partitions, kills and power failures, and no run has had a power failure yet. The search adds
//! a run whose seed has the bit of the third family. So that seed alone repeats it.

use super::choices::SeedChoices;
use super::nemesis::Family;

/// The upper bits of such a seed. A bit for each family follows, and then the bits that tell runs apart.
const MARK: u64 = 0x1f;
const FAMILY_BITS: u32 = 32;
const NUMBER_BITS: u32 = 16;

/// Returns the seed of a run with the wanted ones of a subject's families, if there are any. Each `number` gives another run.
pub(crate) fn seed(
    families: &[&'static Family],
    is_wanted: impl Fn(&Family) -> bool,
    number: u64,
) -> Option<u64> {
    let wanted = (0..FAMILY_BITS).zip(families).filter(|it| is_wanted(it.1));
    let mask = wanted.fold(0, |mask, (index, _)| mask | 1 << index);

    let low = SeedChoices::sequential_seed(number) % (1 << NUMBER_BITS);
    (mask > 0).then_some((MARK << FAMILY_BITS | mask) << NUMBER_BITS | low)
}

/// Returns whether a seed chooses its families.
pub(crate) fn is_focused(seed: u64) -> bool {
    seed >> (FAMILY_BITS + NUMBER_BITS) == MARK && SeedChoices::of(seed).is_sequential
}

/// Returns those of a subject's families that a seed chooses, if it does.
pub fn families(seed: u64, families: &[&'static Family]) -> Option<Vec<&'static Family>> {
    let indexed = (0..FAMILY_BITS).zip(families);
    let chosen = indexed.filter(|(index, _)| seed >> (NUMBER_BITS + index) & 1 == 1);
    is_focused(seed).then(|| chosen.map(|it| *it.1).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::lineage::Lineage;
    use crate::plan::nemesis::Selection;

    #[test]
    fn a_seed_holds_its_families() {
        let all = "kill,partition,pause"
            .parse::<Selection>()
            .unwrap()
            .families();
        let names = |seed| {
            Some(Vec::from_iter(
                families(seed, &all)?.iter().map(|it| it.name),
            ))
        };

        for number in [0, 1, u64::MAX] {
            let seed = seed(&all, |it| it.name != "partition", number).unwrap();
            assert_eq!(names(seed).unwrap(), ["kill", "pause"]);
            assert_eq!(Lineage::of(seed).root, seed);
        }
        assert_eq!(seed(&all, |_| false, 0), None);
        assert_eq!(
            [0, 1 << NUMBER_BITS, u64::MAX].map(names),
            [None, None, None]
        );
    }
}
