//! The families of faults that a subject has.
//!
//! For example, a simulation has only the common ones, such as `kill` and `partition`. The plan of an audit adds `stop`
//! if the nodes have a stop signal, and `compact` if the subject file has `[faults.compact]`.

use std::sync::LazyLock;

use super::family::Family;
use super::faults::FAMILIES;
use super::faults::membership::MEMBERSHIP_FAMILY;

/// The families that a [`Selection`](super::Selection) can name, and of which `all` and `swarm` consist.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// Those besides the common ones. They are sorted by name, because their order decides what a seed draws.
    added: Vec<&'static Family>,
}

/// Each variant as a family of its own: `partition:primaries`.
static SINGLE_VARIANTS: LazyLock<Vec<&Family>> = LazyLock::new(|| {
    let families = FAMILIES.iter().chain([&MEMBERSHIP_FAMILY]);
    families.flat_map(Family::single_variants).collect()
});

impl Catalog {
    /// The families that any runtime may have.
    pub const COMMON: &Self = &Self { added: Vec::new() };

    /// Adds a family, in place of any earlier one with its name.
    pub fn add(&mut self, family: &'static Family) {
        let is_common = FAMILIES.iter().any(|it| it.name == family.name);
        assert!(!is_common, "`{}` is a common fault", family.name);

        match self.added.binary_search_by_key(&family.name, |it| it.name) {
            Ok(index) => self.added[index] = family,
            Err(index) => self.added.insert(index, family),
        }
    }

    /// Lists the families that are not common.
    pub fn added(&self) -> impl Iterator<Item = &'static Family> {
        self.added.iter().copied()
    }

    pub fn families(&self) -> impl Iterator<Item = &'static Family> {
        FAMILIES.iter().chain(self.added())
    }

    /// Returns the family or the single variant with this name.
    pub fn find(&self, name: &str) -> Option<&'static Family> {
        let has_members = self.added().any(Family::changes_members);
        let variants = SINGLE_VARIANTS.iter().copied();
        let variants = variants.filter(|it| has_members || !it.changes_members());

        self.families().chain(variants).find(|it| it.name == name)
    }
}
