//! The families that exist only for some subjects: user-defined faults, and those of servers.

use std::collections::BTreeMap;

use tribunal_histories::Additions;

use super::family::Family;

static FAMILIES: Additions<&'static Family> = Additions::new();

/// Makes a family selectable by its name, and a part of `all` and `swarm`.
pub fn add(family: &'static Family) {
    FAMILIES.add([family]);
}

/// Returns the families that files have added. If a file was read twice, its last version counts.
pub(super) fn added() -> impl Iterator<Item = &'static Family> {
    let families = FAMILIES.all().into_iter();
    let by_name: BTreeMap<_, _> = families.map(|family| (family.name, family)).collect();
    by_name.into_values()
}
