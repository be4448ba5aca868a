//! Faults that are injected only into servers that claim to survive them. The server's file lists them in `survives`.

use std::collections::BTreeSet;

use tribunal_engine::nemesis::{Capability, Family, Selection};

/// The capabilities for these faults. They are used if the server claims to survive them, or if the user names them.
pub(crate) const CLAIMED: [Capability; 4] = [
    Capability::Clock,
    Capability::Disk,
    Capability::Space,
    Capability::Wipe,
];

/// Returns the optional capabilities that a run needs. The faults are those that the user named or, if none
/// were named, those that the subject claims to survive.
pub fn claimed(nemesis: &Selection, survives: &[&'static Family]) -> BTreeSet<Capability> {
    let families = match nemesis {
        Selection::None => &[],
        Selection::All | Selection::Swarm => survives,
        Selection::Families(families) => &**families,
    };
    let needs = families.iter().flat_map(|family| family.needs);
    let claimed = needs.filter(|need| CLAIMED.contains(need));
    claimed.copied().collect()
}

/// Returns whether any of these capabilities needs a disk.
pub fn needs_disks(claimed: &BTreeSet<Capability>) -> bool {
    claimed.contains(&Capability::Disk) || claimed.contains(&Capability::Space)
}
