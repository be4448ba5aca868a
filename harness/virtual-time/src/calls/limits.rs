//! The resource limits of programs. Nobody in a world can raise a real hard limit, so they are pretended.
//!
//! For example, a start script runs `ulimit -n 100000` on a machine that allows 20,000 open files. It reads 100,000 back,
//! and can open 20,000.

use std::ops::Range;

use nix::errno::Errno;
use nix::libc;
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};

use super::{Call, CallResult, Reply, check_flags};
use crate::containers::Identity;
use crate::memory::Ptr;
use crate::supervisor::Supervisor;

/// A soft and a hard limit.
type Limit = [u64; 2];

const UNLIMITED: u64 = u64::MAX;

/// The hard limit on open files, which is Linux's default for `fs.nr_open`.
pub(crate) const FILES_MAX: u64 = 1 << 20;

/// The limits that programs begin with. Elasticsearch and OpenSearch need 65,535 files, 4,096 threads, and no limits on
/// memory and file size. The soft limit on files is no higher, because some programs close every descriptor below it.
const DEFAULTS: [(Resource, Limit); 6] = [
    (Resource::As, [UNLIMITED; 2]),
    (Resource::Data, [UNLIMITED; 2]),
    (Resource::Fsize, [UNLIMITED; 2]),
    (Resource::Memlock, [UNLIMITED; 2]),
    (Resource::Nofile, [1 << 16, FILES_MAX]),
    (Resource::Nproc, [1 << 16; 2]),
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

impl Identity {
    fn is_container(&self) -> bool {
        self.ids.is_some()
    }

    /// Returns a limit, if it is pretended.
    fn limit(&self, resource: u32) -> Option<Limit> {
        if let Some(limit) = self.limits.get(&resource) {
            return Some(*limit);
        }
        // As in Docker, a container must ask for the right to lock memory.
        if self.is_container() && resource == Resource::Memlock as u32 {
            return None;
        }
        DEFAULTS
            .iter()
            .find(|it| it.0 as u32 == resource)
            .map(|it| it.1)
    }
}

pub(super) fn get(
    supervisor: &mut Supervisor,
    call: &Call,
    resource: u32,
    old: Ptr<Limit>,
) -> CallResult {
    if old.is_null() {
        return Err(Errno::EFAULT);
    }
    exchange(supervisor, call, 0, resource, call.pointer(0), old)
}

pub(super) fn set(
    supervisor: &mut Supervisor,
    call: &Call,
    resource: u32,
    new: Ptr<Limit>,
) -> CallResult {
    if new.is_null() {
        return Err(Errno::EFAULT);
    }
    exchange(supervisor, call, 0, resource, new, call.pointer(0))
}

/// Answers `prlimit`.
pub(super) fn exchange(
    supervisor: &mut Supervisor,
    call: &Call,
    process: i32,
    resource: u32,
    new: Ptr<Limit>,
    old: Ptr<Limit>,
) -> CallResult {
    let is_root = supervisor.user_of(call.process)[0] == 0;
    let process = if process == 0 { call.process } else { process };
    let Some(identity) = supervisor
        .processes
        .get_mut(&process)
        .map(|it| &mut it.identity)
    else {
        return Ok(Reply::Kernel);
    };

    let before = identity.limit(resource);
    let new = new.read_optional()?;
    if before.is_none() && (new.is_none() || !identity.is_container()) {
        return Ok(Reply::Kernel);
    }

    if let Some([soft, hard]) = new {
        if soft > hard || resource > Resource::Rttime as u32 {
            return Err(Errno::EINVAL);
        }
        if !is_root && before.is_some_and(|[_, most]| hard > most) {
            return Err(Errno::EPERM);
        }
        enforce(process, resource, soft)?;
        identity.limits.insert(resource, [soft, hard]);
    }

    let of_world = enforced(resource)
        .map(getrlimit)
        .map_or([None; 2], |it| [it.current, it.maximum]);
    old.write_optional(before.unwrap_or(of_world.map(|it| it.unwrap_or(UNLIMITED))))?;
    Ok(Reply::Result(0))
}

/// Answers `mlock` and its variants. Swapping takes no virtual time, so nothing needs to be locked.
pub(super) fn lock_memory(supervisor: &mut Supervisor, call: &Call) -> CallResult {
    let identity = &supervisor.process_mut(call).identity;
    let limit = identity.limit(Resource::Memlock as u32);
    if identity.locks_memory || limit.is_some_and(|[soft, _]| soft > 0) {
        return Ok(Reply::Result(0));
    }
    Ok(Reply::Kernel)
}

pub(super) fn mlock2(
    supervisor: &mut Supervisor,
    call: &Call,
    _address: u64,
    _length: u64,
    flags: u32,
) -> CallResult {
    check_flags(flags, libc::MLOCK_ONFAULT)?;
    lock_memory(supervisor, call)
}

pub(super) fn mlockall(supervisor: &mut Supervisor, call: &Call, flags: i32) -> CallResult {
    check_flags(
        flags,
        libc::MCL_CURRENT | libc::MCL_FUTURE | libc::MCL_ONFAULT,
    )?;
    if flags & !libc::MCL_ONFAULT == 0 {
        return Err(Errno::EINVAL);
    }
    lock_memory(supervisor, call)
}

/// Puts the pretended limits into the text of `/proc/PID/limits`, which has a header and then a line for each resource.
pub(super) fn table(real: &str, identity: &Identity) -> String {
    const VALUE_COLUMNS: Range<usize> = 26..68;

    let mut lines = Vec::from_iter(real.lines().map(str::to_owned));
    for (line, resource) in lines.iter_mut().skip(1).zip(0..) {
        if let Some(limit) = identity.limit(resource)
            && line.len() >= VALUE_COLUMNS.end
        {
            let [soft, hard] = limit.map(|value| match value {
                UNLIMITED => "unlimited".to_owned(),
                _ => value.to_string(),
            });
            line.replace_range(VALUE_COLUMNS, &format!("{soft:<20} {hard:<20} "));
        }
    }
    lines.join("\n") + "\n"
}
