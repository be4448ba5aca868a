//! The resource limits of [containers](crate::containers). Nobody in a world can raise a real hard limit, so they are pretended.
//!
//! For example, an entry point runs `ulimit -n 65536`. It reads that number back, and can open as many files as the world can.

use nix::errno::Errno;
use nix::libc;
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};

use super::{Call, CallResult, Reply};
use crate::containers::Identity;

/// The calls at which only the threads of containers stop.
pub(crate) const CALLS: [i64; 6] = [
    libc::SYS_getrlimit,
    libc::SYS_setrlimit,
    libc::SYS_prlimit64,
    libc::SYS_mlock,
    libc::SYS_mlock2,
    libc::SYS_mlockall,
];

/// The limits that depend neither on real time nor on other containers.
const ENFORCED: [Resource; 5] = [
    Resource::As,
    Resource::Data,
    Resource::Fsize,
    Resource::Nofile,
    Resource::Stack,
];

fn enforced(resource: u32) -> Option<Resource> {
    ENFORCED.into_iter().find(|it| *it as u32 == resource)
}

/// Brings a real limit of a process as near to a pretended one as possible.
pub(crate) fn enforce(process: i32, resource: u32, soft: u64) -> Result<(), Errno> {
    let Some(resource) = enforced(resource) else {
        return Ok(());
    };
    let maximum = getrlimit(resource).maximum;
    let current = Some(soft.min(maximum.unwrap_or(u64::MAX)));
    let set = prlimit(
        Pid::from_raw(process),
        resource,
        Rlimit { current, maximum },
    );
    set.map(drop)
        .map_err(|error| Errno::from_raw(error.raw_os_error()))
}

pub(super) fn answer(identity: &mut Identity, call: &Call, is_root: bool) -> CallResult {
    let (resource, new, old) = match (call.canonical, call.arguments) {
        (libc::SYS_getrlimit, [resource, old, ..]) => (resource as u32, 0, old),
        (libc::SYS_setrlimit, [resource, new, ..]) => (resource as u32, new, 0),
        (libc::SYS_prlimit64, [process, resource, new, old, ..])
            if [0, call.process].contains(&(process as i32)) =>
        {
            (resource as u32, new, old)
        }
        // Swapping takes no virtual time, so nothing needs to be locked.
        (libc::SYS_mlock | libc::SYS_mlock2 | libc::SYS_mlockall, _)
            if identity.locks_memory
                || identity
                    .limits
                    .get(&(Resource::Memlock as u32))
                    .is_some_and(|it| it[0] > 0) =>
        {
            return Ok(Reply::Result(0));
        }
        _ => return Ok(Reply::Kernel),
    };
    let before = identity.limits.get(&resource).copied();
    let new: Option<[u64; 2]> = call.pointer(new).read_optional()?;
    if before.is_none() && new.is_none() {
        return Ok(Reply::Kernel);
    }

    if let Some([soft, hard]) = new {
        if soft > hard || resource > Resource::Rttime as u32 {
            return Err(Errno::EINVAL);
        }
        if !is_root && before.is_some_and(|[_, most]| hard > most) {
            return Err(Errno::EPERM);
        }
        enforce(call.process, resource, soft)?;
        identity.limits.insert(resource, [soft, hard]);
    }

    let of_world = enforced(resource)
        .map(getrlimit)
        .map_or([None; 2], |it| [it.current, it.maximum]);
    call.pointer(old)
        .write_optional(before.unwrap_or(of_world.map(|it| it.unwrap_or(u64::MAX))))?;
    Ok(Reply::Result(0))
}
