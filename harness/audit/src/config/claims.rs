//! Faults that are injected only into servers that claim to survive them. The server's file lists them in `survives`.

use std::collections::BTreeSet;

use tribunal_engine::nemesis::{Capability, Family, Selection, add_disk_family};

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

/// The next sync of a file fails with `EIO`.
pub(crate) const SYNC_ERROR: &str = "sync-error";

/// A sector of a node's files is corrupted.
pub(crate) const CORRUPTION: &str = "corruption";

/// The faults that only audits have. They exist once a file claims to survive them, or the user names them.
pub(crate) const DISK_ERRORS: [&str; 2] = [CORRUPTION, SYNC_ERROR];

/// Makes a disk error known. No cluster survives the corruption of all copies.
pub(crate) fn register_disk_error(name: &str) -> &'static Family {
    let targets: &[&str] = if name == SYNC_ERROR {
        &["one", "all"]
    } else {
        &["one"]
    };
    add_disk_family(name, targets)
}

/// Makes the disk errors among the names in `--faults` known, unless the file has faults of its own with their names.
pub fn register_named(names: &str) {
    for name in names.split(',').map(str::trim) {
        if DISK_ERRORS.contains(&name) && name.parse::<Selection>().is_err() {
            register_disk_error(name);
        }
    }
}
