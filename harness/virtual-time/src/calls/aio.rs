//! Native asynchronous I/O. The supervisor carries out each request when it is submitted, so its completion is ready at
//! the same point in every run.

use std::collections::VecDeque;
use std::fs::File;
use std::os::unix::fs::FileExt;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;

use super::buffers::Buffers;
use super::time::Timeout;
use super::{Call, CallResult, Reply, errno};
use crate::abi::{IoEvent, Iocb, Timespec};
use crate::kernel::{Kind, ObjectId};
use crate::memory::Ptr;
use crate::supervisor::{Action, Awaited, DURABLE, SPARE, Supervisor};

/// The operations of an `iocb`.
const READ: u16 = 0;
const WRITE: u16 = 1;
const SYNC: u16 = 2;
const SYNC_DATA: u16 = 3;
const READ_LIST: u16 = 7;
const WRITE_LIST: u16 = 8;
/// The flag that asks for a notification by an `eventfd`.
const HAS_EVENTFD: u32 = 1;
/// The flags that make no difference here.
const HINTS: i32 = libc::RWF_HIPRI | libc::RWF_NOWAIT;

const CONTEXTS_MAX: u64 = 256;
/// The alignment that `O_DIRECT` needs at most.
const PAGE: usize = 4096;

#[derive(Clone, Debug)]
pub(crate) struct Context {
    /// The completions that were not fetched yet.
    completed: VecDeque<IoEvent>,
    capacity: usize,
    /// An object that changes with each completion, for which threads wait.
    pub(crate) signal: ObjectId,
}

/// An [`Iocb`] with its address and its buffers.
struct Request {
    address: u64,
    iocb: Iocb,
    /// `None` if the operation is not supported.
    buffers: Option<Buffers>,
}

impl Request {
    /// Reads one of the requests of an `io_submit`.
    fn read(call: &Call, entry: Ptr<u64>) -> Result<Self, Errno> {
        let address = entry.read()?;
        let iocb: Iocb = call.pointer(address).read()?;
        let buffer = call.pointer(iocb.buffer);
        let buffers = match iocb.operation {
            READ | WRITE | SYNC | SYNC_DATA => Some(Buffers::one(buffer, iocb.length)),
            READ_LIST | WRITE_LIST => Some(Buffers::vectored(buffer.cast(), iocb.length)?),
            _ => None,
        };
        Ok(Self {
            address,
            iocb,
            buffers,
        })
    }

    /// Returns what it does to a disk, if anything.
    fn action(&self) -> Option<Action> {
        match self.iocb.operation {
            WRITE | WRITE_LIST => Some(Action::Write {
                descriptor: self.iocb.descriptor,
                offset: Some(self.iocb.offset),
                count: self.buffers.as_ref()?.length() as u64,
                flags: self.iocb.rw_flags,
            }),
            SYNC => Some(Action::Sync),
            SYNC_DATA => Some(Action::SyncData),
            _ => None,
        }
    }
}

/// Returns the last write or sync among the requests of an `io_submit`, with its descriptor.
pub(crate) fn last_change(call: &Call, list: Ptr<u64>, count: u64) -> Option<(i32, Action)> {
    let requests = (0..count).map_while(|index| Request::read(call, list.at(index)).ok());
    requests
        .filter_map(|it| Some((it.iocb.descriptor, it.action()?)))
        .last()
}

fn context_of<'a>(
    supervisor: &'a mut Supervisor,
    call: &Call,
    id: u64,
) -> Result<&'a mut Context, Errno> {
    let contexts = &mut supervisor.process_mut(call).contexts;
    contexts.get_mut(&id).ok_or(Errno::EINVAL)
}

pub(super) fn io_setup(
    supervisor: &mut Supervisor,
    call: &Call,
    capacity: i32,
    result: Ptr<u64>,
) -> CallResult {
    if capacity <= 0 || result.read()? != 0 {
        return Err(Errno::EINVAL);
    }
    let contexts = &mut supervisor.process_mut(call).contexts;
    // libaio takes the name of a context for the address of a ring. It finds zeros there, and then makes system calls.
    let mut names = (0..CONTEXTS_MAX).map(|index| SPARE + 8 * index);
    let name = names
        .find(|name| !contexts.contains_key(name))
        .ok_or(Errno::EAGAIN)?;
    result.write(name)?;

    let signal = supervisor.kernel.create(Kind::Counter {
        value: 0,
        is_semaphore: false,
    });
    // Linux, too, has more room than was asked for.
    let capacity = (2 * capacity as usize).max(128);
    supervisor.process_mut(call).contexts.insert(
        name,
        Context {
            completed: VecDeque::new(),
            capacity,
            signal,
        },
    );
    Ok(Reply::Result(0))
}

pub(super) fn io_destroy(supervisor: &mut Supervisor, call: &Call, id: u64) -> CallResult {
    let signal = context_of(supervisor, call, id)?.signal;
    supervisor.kernel.change(signal);
    supervisor.kernel.release(signal);
    supervisor.process_mut(call).contexts.remove(&id);
    Ok(Reply::Result(0))
}

/// No request is ever in progress.
pub(super) fn io_cancel(
    _: &mut Supervisor,
    _: &Call,
    _context: u64,
    request: Ptr<Iocb>,
) -> CallResult {
    request.read()?;
    Err(Errno::EINVAL)
}

pub(super) fn io_submit(
    supervisor: &mut Supervisor,
    call: &Call,
    id: u64,
    count: i64,
    list: Ptr<u64>,
) -> CallResult {
    context_of(supervisor, call, id)?;
    if count < 0 {
        return Err(Errno::EINVAL);
    }
    for index in 0..count {
        let request = Request::read(call, list.at(index as u64));
        if let Err(error) = request.and_then(|request| submit_one(supervisor, call, id, &request)) {
            return if index == 0 {
                Err(error)
            } else {
                Ok(Reply::Result(index))
            };
        }
    }
    Ok(Reply::Result(count))
}

fn submit_one(
    supervisor: &mut Supervisor,
    call: &Call,
    id: u64,
    request: &Request,
) -> Result<(), Errno> {
    let context = context_of(supervisor, call, id)?;
    if context.completed.len() >= context.capacity {
        return Err(Errno::EAGAIN);
    }
    let iocb = request.iocb;
    let (operation, descriptor, rw_flags) = (iocb.operation, iocb.descriptor, iocb.rw_flags);
    let notified = (iocb.flags & HAS_EVENTFD != 0)
        .then(|| supervisor.object_or(call, iocb.eventfd, Errno::EINVAL))
        .transpose()?;
    let is_supported =
        supervisor.object_of(call, descriptor).is_none() && rw_flags & !(DURABLE | HINTS) == 0;
    let Some(buffers) = request.buffers.as_ref().filter(|_| is_supported) else {
        return Err(supervisor.refuse(
            call,
            &format!("operation {operation}, flags {rw_flags:#x}"),
            Errno::EINVAL,
        ));
    };

    let file = File::from(supervisor.copy_descriptor(call, descriptor)?);
    let forbidden = match operation {
        READ | READ_LIST => Some(libc::O_WRONLY),
        WRITE | WRITE_LIST => Some(libc::O_RDONLY),
        _ => None,
    };
    if forbidden == Some(fcntl(&file, FcntlArg::F_GETFL)? & libc::O_ACCMODE) {
        return Err(Errno::EBADF);
    }
    if iocb.offset.cast_signed() < 0 {
        return Err(Errno::EINVAL);
    }

    let told = request
        .action()
        .map(|action| supervisor.before_request(call, descriptor, action));
    let result = told.unwrap_or(Ok(None)).and_then(|late_sync| {
        let count = execute(&file, operation, buffers, iocb.offset)?;
        if let Some(sync) = late_sync {
            supervisor.sync_late(&sync)?;
        }
        Ok(count as i64)
    });
    let result = result.unwrap_or_else(|error| -(error as i64));

    let context = context_of(supervisor, call, id)?;
    context.completed.push_back(IoEvent {
        data: iocb.data,
        request: request.address,
        result,
        ..IoEvent::default()
    });
    for counter in [context.signal].into_iter().chain(notified) {
        supervisor.kernel.write(counter, &1_u64.to_ne_bytes())?;
    }
    Ok(())
}

fn execute(file: &File, operation: u16, buffers: &Buffers, offset: u64) -> Result<usize, Errno> {
    let mut space = vec![0; buffers.length() + PAGE];
    let start = space.as_ptr().align_offset(PAGE);
    let bytes = &mut space[start..start + buffers.length()];
    match operation {
        READ | READ_LIST => {
            let count = file.read_at(bytes, offset).map_err(errno)?;
            buffers.scatter(0, &bytes[..count])?;
            Ok(count)
        }
        WRITE | WRITE_LIST => {
            bytes.copy_from_slice(&buffers.gather(0, usize::MAX)?);
            file.write_at(bytes, offset).map_err(errno)
        }
        SYNC => file.sync_all().map(|()| 0).map_err(errno),
        _ => file.sync_data().map(|()| 0).map_err(errno),
    }
}

pub(super) fn io_getevents(
    supervisor: &mut Supervisor,
    call: &Call,
    id: u64,
    least: u64,
    most: u64,
    events: Ptr<IoEvent>,
    timeout: Ptr<Timespec>,
) -> CallResult {
    if least > most || (most as i64) < 0 {
        return Err(Errno::EINVAL);
    }
    let until = supervisor.expiry(call, Timeout::Timespec(timeout))?;
    let now = supervisor.kernel.now;
    let context = context_of(supervisor, call, id)?;
    if context.completed.len() < least as usize && now < until {
        let what = Awaited::Objects(vec![context.signal]);
        return supervisor.wait_until(call, what, |_| Ok(until));
    }

    let count = context.completed.len().min(most as usize);
    events.write_array(&Vec::from_iter(context.completed.drain(..count)))?;
    Ok(Reply::Result(count as i64))
}
