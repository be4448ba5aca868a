//! A sandbox made of namespaces. The audit's network is empty, and its programs see the files as in a world.

use std::io;
use std::path::{Path, PathBuf};

use rustix::mount::{MountPropagationFlags, mount_change};
use rustix::thread::{
    CapabilitySet, CapabilitySets, capabilities, remove_capability_from_bounding_set,
    set_capabilities,
};

use super::{rules, sockets};
use crate::platform::process::netns::start_loopback;

/// The capabilities that programs of root keep. None of them changes the machine outside the sandbox.
const KEPT: CapabilitySet = CapabilitySet::CHOWN
    .union(CapabilitySet::DAC_OVERRIDE)
    .union(CapabilitySet::FOWNER)
    .union(CapabilitySet::FSETID)
    .union(CapabilitySet::IPC_LOCK)
    .union(CapabilitySet::KILL)
    .union(CapabilitySet::NET_BIND_SERVICE)
    .union(CapabilitySet::NET_RAW)
    .union(CapabilitySet::SETGID)
    .union(CapabilitySet::SETUID)
    .union(CapabilitySet::SYS_CHROOT)
    .union(CapabilitySet::SYS_NICE)
    .union(CapabilitySet::SYS_RESOURCE);

/// Sets up the new namespaces of this process.
pub(super) fn prepare_namespaces() -> io::Result<()> {
    start_loopback()?;
    // The machine's own name would resolve to an address that this network lacks.
    rustix::system::sethostname(b"localhost")?;

    // The disks that the audit mounts later must appear in its sandboxes.
    let shared = MountPropagationFlags::SHARED | MountPropagationFlags::REC;
    Ok(mount_change("/", shared)?)
}

/// Confines the programs that this thread starts. The thread itself keeps its capabilities.
pub(super) fn confine_thread(folders: &[PathBuf]) -> io::Result<()> {
    tribunal_virtual_time::protect_files(&Vec::from_iter(folders.iter().map(Path::new)))?;
    sockets::hide_sockets()?;

    for capability in CapabilitySet::all().difference(KEPT).iter_names() {
        // An older kernel does not know them all.
        match remove_capability_from_bounding_set(capability.1) {
            Ok(()) | Err(rustix::io::Errno::INVAL) => {}
            Err(error) => return Err(error.into()),
        }
    }
    let sets = CapabilitySets {
        inheritable: CapabilitySet::empty(),
        ..capabilities(None)?
    };
    set_capabilities(None, sets)?;

    rules::reinforce(folders)
}
