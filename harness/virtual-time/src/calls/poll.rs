//! Waiting for several descriptors: `epoll`, `poll` and `select`.

use std::os::fd::RawFd;

use nix::errno::Errno;
use nix::libc;

use super::time::Timeout;
use super::{Call, CallResult, Reply, check_flags, is_open};
use crate::abi::{PollFd, SigSet, Timespec};
use crate::arch::EpollEvent;
use crate::kernel::{Epoll, Interest, Kind, ObjectId, Time, ready};
use crate::memory::Ptr;
use crate::supervisor::{Awaited, Supervisor, Wait};

/// If a program polls this many times without waiting and finds nothing, the next poll waits for half a millisecond.
///
/// For example, a Raft in Python calls `select` with a timeout of 0 in a loop, and acts only when its clock says so.
/// Each call takes 1 µs, so an election would take a million of them.
const EMPTY_POLLS_MAX: u32 = 8;
const BACKOFF: Time = 500_000;

/// The most descriptors that one call may ask about.
const DESCRIPTORS_MAX: u64 = 1 << 20;

/// Returns what can be done with a descriptor without waiting. A file that the kernel handles is always ready.
fn ready_at(supervisor: &Supervisor, call: &Call, descriptor: RawFd) -> (u32, Option<ObjectId>) {
    match supervisor.object_of(call, descriptor) {
        Some(id) => (supervisor.kernel.ready(id), Some(id)),
        None if is_open(call, descriptor) => {
            (ready::with_synonyms(ready::READ | ready::WRITE), None)
        }
        None => (ready::INVALID, None),
    }
}

/// The signal mask that a call wants while it waits, and its size.
type Mask = Option<(Ptr<SigSet>, u64)>;

/// Reads a mask. Returns its address too.
fn read_mask(mask: Mask) -> Result<Option<(SigSet, u64)>, Errno> {
    match mask.filter(|(set, _)| !set.is_null()) {
        None => Ok(None),
        Some((set, 8)) => Ok(Some((set.read()?, set.address))),
        Some(_) => Err(Errno::EINVAL),
    }
}

impl Supervisor {
    /// Waits for one of the objects, unless the time is up. Callers read the deadline and the mask first, because
    /// Linux rejects bad ones even if something is ready.
    fn await_any(
        &mut self,
        call: &Call,
        objects: Vec<ObjectId>,
        (until, mask): (Time, Option<(SigSet, u64)>),
    ) -> Option<Reply> {
        let until = match call.again {
            Some(until) => until,
            None => self.slow_down_polling(call, until),
        };
        let what = Awaited::Objects(objects);
        if let Some(thread) = self.threads.get_mut(&call.thread) {
            thread.temporary_mask = mask;
        }
        let waits = until > self.kernel.now || mask.is_some() && self.has_signal(call.thread);
        waits.then_some(Reply::Wait(Wait { what, until }))
    }

    fn slow_down_polling(&mut self, call: &Call, until: Time) -> Time {
        let now = self.kernel.now;
        let Some(thread) = self.threads.get_mut(&call.thread).filter(|_| until <= now) else {
            return until;
        };
        thread.empty_polls += 1;
        if thread.empty_polls > EMPTY_POLLS_MAX {
            now + BACKOFF
        } else {
            until
        }
    }

    /// Records that a poll has found something, and which descriptor will probably be read next.
    fn found(&mut self, call: &Call, readable: Option<RawFd>) {
        self.process_mut(call).shortcuts.readable = readable;
        if let Some(thread) = self.threads.get_mut(&call.thread) {
            thread.empty_polls = 0;
        }
    }
}

pub(super) fn epoll_create1(supervisor: &mut Supervisor, _: &Call, flags: i32) -> CallResult {
    check_flags(flags, libc::EPOLL_CLOEXEC)?;
    supervisor.open_object(Kind::Epoll(Epoll::default()), flags)
}

pub(super) fn epoll_ctl(
    supervisor: &mut Supervisor,
    call: &Call,
    set: RawFd,
    operation: i32,
    descriptor: RawFd,
    event: Ptr<EpollEvent>,
) -> CallResult {
    let set = supervisor.object_or(call, set, Errno::EINVAL)?;
    // Files that the kernel handles are always ready. They are rejected, as in Linux.
    let id = supervisor.object_or(call, descriptor, Errno::EPERM)?;
    if id == set {
        return Err(Errno::EINVAL);
    }

    let key = (descriptor, id);
    if operation == libc::EPOLL_CTL_DEL {
        supervisor.kernel.unwatch(set, key)?;
        return Ok(Reply::Result(0));
    }

    let event = event.read()?;
    let has = |flag: i32| event.events & flag.cast_unsigned() != 0;
    if has(libc::EPOLLEXCLUSIVE) && (operation == libc::EPOLL_CTL_MOD || has(libc::EPOLLONESHOT)) {
        return Err(Errno::EINVAL);
    }

    let interest = Interest::new(event.events, event.data);
    match operation {
        libc::EPOLL_CTL_ADD => supervisor.kernel.watch(set, key, interest)?,
        libc::EPOLL_CTL_MOD => supervisor.kernel.rewatch(set, key, interest)?,
        _ => return Err(Errno::EINVAL),
    }
    Ok(Reply::Result(0))
}

pub(super) fn epoll_pwait(
    supervisor: &mut Supervisor,
    call: &Call,
    set: RawFd,
    events: Ptr<EpollEvent>,
    most: i32,
    milliseconds: i32,
    mask: Ptr<SigSet>,
    mask_size: u64,
) -> CallResult {
    // Go rounds its timeout down, and would wait a second time for the last millisecond.
    let rounds_up = supervisor.is_go(call.process) && milliseconds > 1;
    let timeout = Timeout::Milliseconds(milliseconds.saturating_add(rounds_up.into()));
    let mask = Some((mask, mask_size));
    await_events(supervisor, call, set, events, most, timeout, mask)
}

pub(super) fn epoll_pwait2(
    supervisor: &mut Supervisor,
    call: &Call,
    set: RawFd,
    events: Ptr<EpollEvent>,
    most: i32,
    timeout: Ptr<Timespec>,
    mask: Ptr<SigSet>,
    mask_size: u64,
) -> CallResult {
    let (timeout, mask) = (Timeout::Timespec(timeout), Some((mask, mask_size)));
    await_events(supervisor, call, set, events, most, timeout, mask)
}

fn await_events(
    supervisor: &mut Supervisor,
    call: &Call,
    set: RawFd,
    events: Ptr<EpollEvent>,
    most: i32,
    timeout: Timeout,
    mask: Mask,
) -> CallResult {
    let set = supervisor.object_or(call, set, Errno::EINVAL)?;
    if !(1..=i32::MAX / size_of::<EpollEvent>() as i32).contains(&most) {
        return Err(Errno::EINVAL);
    }
    let limits = (supervisor.expiry(call, timeout)?, read_mask(mask)?);
    let report = supervisor.kernel.report(set, most as usize)?;
    if !report.is_empty() {
        let readable = match &supervisor.kernel.object(set).kind {
            Kind::Epoll(epoll) => epoll.last_reported(),
            _ => None,
        };
        supervisor.found(call, readable);
        let event = |&(events, data)| EpollEvent::new(events, data);
        events.write_array(&Vec::from_iter(report.iter().map(event)))?;
        return Ok(Reply::Result(report.len() as i64));
    }

    // Nothing is ready. The thread waits for a change of the set itself, which changes with every object in it.
    let waits = supervisor.await_any(call, vec![set], limits);
    Ok(waits.unwrap_or(Reply::Result(0)))
}

pub(super) fn ppoll(
    supervisor: &mut Supervisor,
    call: &Call,
    list: Ptr<PollFd>,
    count: u64,
    timeout: Ptr<Timespec>,
    mask: Ptr<SigSet>,
    mask_size: u64,
) -> CallResult {
    let (timeout, mask) = (Timeout::Timespec(timeout), Some((mask, mask_size)));
    poll_list(supervisor, call, list, count, timeout, mask)
}

pub(super) fn poll_list(
    supervisor: &mut Supervisor,
    call: &Call,
    list: Ptr<PollFd>,
    count: u64,
    timeout: Timeout,
    mask: Mask,
) -> CallResult {
    if count > DESCRIPTORS_MAX {
        return Err(Errno::EINVAL);
    }
    let limits = (supervisor.expiry(call, timeout)?, read_mask(mask)?);
    let mut entries = list.read_array(count as usize)?;
    let (mut objects, mut found) = (Vec::with_capacity(entries.len()), 0);
    for entry in &mut entries {
        entry.ready = 0;
        // Programs disable an entry by a negative descriptor.
        if entry.descriptor >= 0 {
            let (ready, object) = ready_at(supervisor, call, entry.descriptor);
            let wanted = u32::from(entry.wanted) | ready::ERROR | ready::HANG_UP | ready::INVALID;
            objects.extend(object);
            entry.ready = (ready & wanted) as u16;
        }
        found += i64::from(entry.ready != 0);
    }

    supervisor.set_remainder(call, timeout);
    if found == 0 {
        if let Some(wait) = supervisor.await_any(call, objects, limits) {
            return Ok(wait);
        }
    } else {
        let readable = entries
            .iter()
            .find(|it| u32::from(it.ready) & ready::READ != 0);
        supervisor.found(call, readable.map(|it| it.descriptor));
    }
    list.write_array(&entries)?;
    supervisor.write_time_left(call);
    Ok(Reply::Result(found))
}

pub(super) fn pselect6(
    supervisor: &mut Supervisor,
    call: &Call,
    count: i32,
    reading: Ptr,
    writing: Ptr,
    failing: Ptr,
    timeout: Ptr<Timespec>,
    mask_and_size: Ptr<[u64; 2]>,
) -> CallResult {
    let (sets, timeout) = ([reading, writing, failing], Timeout::Timespec(timeout));
    let mask = mask_and_size.read_optional()?;
    let mask = mask.map(|[address, size]| (call.pointer(address), size));
    poll_sets(supervisor, call, count, sets, timeout, mask)
}

pub(super) fn poll_sets(
    supervisor: &mut Supervisor,
    call: &Call,
    count: i32,
    [reading, writing, failing]: [Ptr; 3],
    timeout: Timeout,
    mask: Mask,
) -> CallResult {
    let count = u64::try_from(count)
        .or(Err(Errno::EINVAL))?
        .min(DESCRIPTORS_MAX);
    let limits = (supervisor.expiry(call, timeout)?, read_mask(mask)?);
    let length = (count as usize).div_ceil(64) * 8;
    let wanted = [
        (reading, ready::READ | ready::HANG_UP | ready::ERROR),
        (writing, ready::WRITE | ready::ERROR),
        (failing, 0),
    ];
    let (mut objects, mut found, mut answers) = (Vec::new(), 0, Vec::new());
    for (set, events) in wanted.into_iter().filter(|(set, _)| !set.is_null()) {
        let asked = set.read_array(length)?;
        let mut answer = vec![0_u8; length];
        // One bit for each descriptor, beginning with the lowest.
        for descriptor in (0..count as usize).filter(|at| asked[at / 8] >> (at % 8) & 1 != 0) {
            let (ready, object) = ready_at(supervisor, call, descriptor as RawFd);
            if ready == ready::INVALID {
                return Err(Errno::EBADF);
            }
            objects.extend(object);
            if ready & events != 0 {
                answer[descriptor / 8] |= 1 << (descriptor % 8);
                found += 1;
            }
        }
        answers.push((set, answer));
    }

    supervisor.set_remainder(call, timeout);
    if found == 0 {
        if let Some(wait) = supervisor.await_any(call, objects, limits) {
            return Ok(wait);
        }
    } else {
        supervisor.found(call, None);
    }
    for (set, answer) in answers {
        set.write_array(&answer)?;
    }
    supervisor.write_time_left(call);
    Ok(Reply::Result(found))
}
