//! Handlers for the [legacy calls](crate::arch::superseded) that are not a special case of a newer call.

use std::os::fd::RawFd;

use nix::errno::Errno;
use nix::libc;

use super::time::Timeout;
use super::{Call, CallResult, Reply, alarms, poll, signals};
use crate::abi::{PollFd, Timeval};
use crate::kernel::{NEVER, SECOND};
use crate::memory::Ptr;
use crate::supervisor::Supervisor;

pub(super) fn time(supervisor: &mut Supervisor, call: &Call, result: Ptr<u64>) -> CallResult {
    let seconds = supervisor.date(call) / SECOND;
    result.write_optional(seconds)?;
    Ok(Reply::Result(seconds as i64))
}

pub(super) fn alarm(supervisor: &mut Supervisor, call: &Call, seconds: u32) -> CallResult {
    let [_, left] = alarms::set_real_timer(supervisor, call, u64::from(seconds) * SECOND, 0)?;
    Ok(Reply::Result(left.div_ceil(SECOND) as i64))
}

pub(super) fn pause(supervisor: &mut Supervisor, call: &Call) -> CallResult {
    Ok(signals::await_signal(
        supervisor.takes_signal(call.thread),
        NEVER,
    ))
}

pub(super) fn epoll_create(supervisor: &mut Supervisor, call: &Call, size: i32) -> CallResult {
    if size <= 0 {
        return Err(Errno::EINVAL);
    }
    poll::epoll_create1(supervisor, call, 0)
}

pub(super) fn poll(
    supervisor: &mut Supervisor,
    call: &Call,
    list: Ptr<PollFd>,
    count: u64,
    timeout: i32,
) -> CallResult {
    let timeout = Timeout::Milliseconds(timeout);
    poll::poll_list(supervisor, call, list, count, timeout, None)
}

pub(super) fn select(
    supervisor: &mut Supervisor,
    call: &Call,
    count: i32,
    reading: Ptr,
    writing: Ptr,
    failing: Ptr,
    timeout: Ptr<Timeval>,
) -> CallResult {
    let (sets, timeout) = ([reading, writing, failing], Timeout::Timeval(timeout));
    poll::poll_sets(supervisor, call, count, sets, timeout, None)
}

pub(super) fn utime(
    supervisor: &mut Supervisor,
    call: &Call,
    path: Ptr,
    seconds: Ptr<[u64; 2]>,
) -> CallResult {
    supervisor.set_times(call, libc::AT_FDCWD, path, seconds, |it| (it, 0))
}

pub(super) fn futimesat(
    supervisor: &mut Supervisor,
    call: &Call,
    folder: RawFd,
    path: Ptr,
    times: Ptr<[Timeval; 2]>,
) -> CallResult {
    let split = |it: Timeval| (it.seconds, it.microseconds.wrapping_mul(1000));
    supervisor.set_times(call, folder, path, times, split)
}
