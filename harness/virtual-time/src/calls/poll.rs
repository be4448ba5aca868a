//! Waiting for several descriptors: `epoll`, `poll` and `select`.

use nix::errno::Errno;
use nix::libc;

use super::time::{split, timeval};
use super::{Call, Reply, is_open};
use crate::kernel::{Epoll, Interest, Kind, NEVER, ObjectId, Time, ready};
use crate::memory;
use crate::supervisor::{Awaited, Supervisor, Wait};

/// If a program polls this many times without waiting and finds nothing, the next poll waits for half a millisecond.
///
/// For example, a Raft in Python calls `select` with a timeout of 0 in a loop, and acts only when its clock says so.
/// Each call takes 1 µs, so an election would take a million of them.
const EMPTY_POLLS_MAX: u32 = 8;
const PATIENCE: Time = 500_000;

/// The most descriptors that one call may ask about.
const DESCRIPTORS_MAX: u64 = 1 << 20;

/// Returns what can be done with a descriptor without waiting. A file that the kernel handles is always ready.
fn ready_at(world: &Supervisor, call: &Call, descriptor: u64) -> (u32, Option<ObjectId>) {
    match world.object_of(call, descriptor) {
        Some(id) => (world.kernel.ready(id), Some(id)),
        None if is_open(call, descriptor) => {
            (ready::with_synonyms(ready::READ | ready::WRITE), None)
        }
        None => (ready::INVALID, None),
    }
}

/// Reads the signal mask that a call wants while it waits. Returns its address too.
fn temporary_mask(call: &Call) -> Result<Option<(u64, u64)>, Errno> {
    let (address, size) = match (call.number as i64, call.arguments) {
        (libc::SYS_ppoll, [_, _, _, address, size, _])
        | (libc::SYS_epoll_pwait | libc::SYS_epoll_pwait2, [.., address, size]) => (address, size),
        (libc::SYS_pselect6, [.., pair]) if pair != 0 => {
            let words = memory::read_words(call.thread, pair, 2)?;
            (words[0], words[1])
        }
        _ => return Ok(None),
    };
    match (address, size) {
        (0, _) => Ok(None),
        (_, 8) => Ok(Some((memory::read_u64(call.thread, address)?, address))),
        _ => Err(Errno::EINVAL),
    }
}

impl Supervisor {
    /// Writes back how much of its timeout a call has left, if it is a call that does so in Linux.
    pub(crate) fn tell_time_left(&self, call: &Call) {
        let (address, unit) = match (call.number as i64, call.arguments) {
            (libc::SYS_select, [.., timeout, _]) => (timeout, 1000),
            (libc::SYS_pselect6, [.., timeout, _]) | (libc::SYS_ppoll, [_, _, timeout, ..]) => {
                (timeout, 1)
            }
            (libc::SYS_nanosleep, [_, left, ..]) => (left, 1),
            (libc::SYS_clock_nanosleep, [_, flags, _, left, ..]) if flags & 1 == 0 => (left, 1),
            _ => return,
        };
        if let Some(until) = call.again.filter(|until| *until != NEVER && address != 0) {
            let left = split(until.saturating_sub(self.kernel.now), unit);
            // Linux, too, ignores a timeout that it cannot write.
            let _ = memory::write_words(call.thread, address, &left);
        }
    }

    /// Waits for one of the objects, unless the time is up.
    fn await_any(
        &mut self,
        call: &Call,
        objects: Vec<ObjectId>,
        until: impl FnOnce(&Self) -> Result<Time, Errno>,
    ) -> Result<Option<Reply>, Errno> {
        let until = match call.again {
            Some(until) => until,
            None => {
                let until = until(self)?;
                self.slow_down_polling(call, until)
            }
        };
        let what = Awaited::Objects(objects);
        let mask = temporary_mask(call)?;
        if let Some(thread) = self.threads.get_mut(&call.thread) {
            thread.temporary_mask = mask;
        }
        let waits = until > self.kernel.now || mask.is_some() && self.has_signal(call.thread);
        Ok(waits.then_some(Reply::Wait(Wait { what, until })))
    }

    fn slow_down_polling(&mut self, call: &Call, until: Time) -> Time {
        let now = self.kernel.now;
        let Some(thread) = self.threads.get_mut(&call.thread).filter(|_| until <= now) else {
            return until;
        };
        thread.empty_polls += 1;
        if thread.empty_polls > EMPTY_POLLS_MAX {
            now + PATIENCE
        } else {
            until
        }
    }

    /// Records that a poll has found something.
    fn found(&mut self, call: &Call) {
        if let Some(thread) = self.threads.get_mut(&call.thread) {
            thread.empty_polls = 0;
        }
    }
}

pub(super) fn epoll_create(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let is_first = call.number == libc::SYS_epoll_create as u64;
    let flags = if is_first { 0 } else { call.arguments[0] };
    world.open_object(Kind::Epoll(Epoll::default()), flags)
}

pub(super) fn epoll_ctl(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [set, operation, descriptor, event, ..] = call.arguments;
    let set = world.object_or(call, set, Errno::EINVAL)?;
    // Files that the kernel handles are always ready. They are rejected, as in Linux.
    let id = world.object_or(call, descriptor, Errno::EPERM)?;
    let key = (descriptor as i32, id);
    if operation as i32 == libc::EPOLL_CTL_DEL {
        world.kernel.unwatch(set, key)?;
        return Ok(Reply::Result(0));
    }

    let bytes = memory::read(call.thread, event, 12)?;
    let (events, data) = bytes.split_at(4);
    let interest = Interest::new(
        u32::from_ne_bytes(events.try_into().unwrap_or_default()),
        u64::from_ne_bytes(data.try_into().unwrap_or_default()),
    );
    match operation as i32 {
        libc::EPOLL_CTL_ADD => world.kernel.watch(set, key, interest)?,
        libc::EPOLL_CTL_MOD => world.kernel.rewatch(set, key, interest)?,
        _ => return Err(Errno::EINVAL),
    }
    Ok(Reply::Result(0))
}

pub(super) fn epoll_wait(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [set, events, most, timeout, ..] = call.arguments;
    let set = world.object_or(call, set, Errno::EINVAL)?;
    if most as i32 <= 0 {
        return Err(Errno::EINVAL);
    }
    let report = world.kernel.report(set, most as u32 as usize)?;
    if !report.is_empty() {
        world.found(call);
        // `struct epoll_event` is packed on x86-64: 4 bytes of events, and 8 of data.
        let mut bytes = Vec::with_capacity(12 * report.len());
        for (events, data) in &report {
            bytes.extend(events.to_ne_bytes());
            bytes.extend(data.to_ne_bytes());
        }
        memory::write(call.thread, events, &bytes)?;
        return Ok(Reply::Result(report.len() as i64));
    }

    // Nothing is ready. The thread waits for a change of the set itself, which changes with every object in it.
    let has_timespec = call.number == libc::SYS_epoll_pwait2 as u64;
    // Go rounds its timeout down, and would wait a second time for the last millisecond.
    let is_go = world
        .processes
        .get(&call.process)
        .is_some_and(|it| it.shortcuts.is_go());
    let milliseconds = (timeout as i32).saturating_add((is_go && timeout as i32 > 1).into());
    let until = |world: &Supervisor| match has_timespec {
        true => world.time_at(call, timeout, None),
        false => Ok(world.milliseconds(milliseconds)),
    };
    let waits = world.await_any(call, vec![set], until)?;
    Ok(waits.unwrap_or(Reply::Result(0)))
}

pub(super) fn poll(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    const ENTRY: usize = 8;
    let [list, count, timeout, ..] = call.arguments;
    if count > DESCRIPTORS_MAX {
        return Err(Errno::EINVAL);
    }
    let mut entries = memory::read(call.thread, list, ENTRY * count as usize)?;
    let (mut objects, mut found) = (Vec::new(), 0);
    for entry in entries.chunks_exact_mut(ENTRY) {
        let descriptor = i32::from_ne_bytes(entry[..4].try_into().unwrap_or_default());
        let wanted = u32::from(u16::from_ne_bytes([entry[4], entry[5]]));
        let events = match u64::try_from(descriptor) {
            Ok(descriptor) => {
                let (ready, object) = ready_at(world, call, descriptor);
                objects.extend(object);
                ready & (wanted | ready::ERROR | ready::HANG_UP | ready::INVALID)
            }
            // A negative descriptor is skipped. That is how programs disable an entry.
            Err(_) => 0,
        };
        entry[6..].copy_from_slice(&(events as u16).to_ne_bytes());
        found += i64::from(events != 0);
    }

    if found == 0 {
        let has_timespec = call.number == libc::SYS_ppoll as u64;
        let until = |world: &Supervisor| match has_timespec {
            true => world.time_at(call, timeout, None),
            false => Ok(world.milliseconds(timeout as i32)),
        };
        if let Some(wait) = world.await_any(call, objects, until)? {
            return Ok(wait);
        }
    } else {
        world.found(call);
    }
    memory::write(call.thread, list, &entries)?;
    world.tell_time_left(call);
    Ok(Reply::Result(found))
}

pub(super) fn select(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [count, reading, writing, failing, timeout, _] = call.arguments;
    let count = u64::try_from(count as i32)
        .or(Err(Errno::EINVAL))?
        .min(DESCRIPTORS_MAX);
    let length = (count as usize).div_ceil(64) * 8;
    let wanted = [
        (reading, ready::READ | ready::HANG_UP | ready::ERROR),
        (writing, ready::WRITE | ready::ERROR),
        (failing, 0),
    ];
    let (mut objects, mut found, mut answers) = (Vec::new(), 0, Vec::new());
    for (address, events) in wanted.into_iter().filter(|(address, _)| *address != 0) {
        let asked = memory::read(call.thread, address, length)?;
        let mut answer = vec![0_u8; length];
        // One bit for each descriptor, beginning with the lowest.
        for descriptor in (0..count as usize).filter(|at| asked[at / 8] >> (at % 8) & 1 != 0) {
            let (ready, object) = ready_at(world, call, descriptor as u64);
            if ready == ready::INVALID {
                return Err(Errno::EBADF);
            }
            objects.extend(object);
            if ready & events != 0 {
                answer[descriptor / 8] |= 1 << (descriptor % 8);
                found += 1;
            }
        }
        answers.push((address, answer));
    }

    if found == 0 {
        let is_exact = call.number == libc::SYS_pselect6 as u64;
        let until = |world: &Supervisor| match is_exact || timeout == 0 {
            true => world.time_at(call, timeout, None),
            false => {
                let words = memory::read_words(call.thread, timeout, 2)?;
                // `select` has a `timeval`, in microseconds. `pselect` has a `timespec`.
                Ok(world
                    .kernel
                    .now
                    .saturating_add(timeval([words[0], words[1]])?))
            }
        };
        if let Some(wait) = world.await_any(call, objects, until)? {
            return Ok(wait);
        }
    } else {
        world.found(call);
    }
    for (address, answer) in answers {
        memory::write(call.thread, address, &answer)?;
    }
    world.tell_time_left(call);
    Ok(Reply::Result(found))
}
