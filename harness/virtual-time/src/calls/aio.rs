//! Native asynchronous I/O. The supervisor carries out each request when it is submitted, so its completion is ready at
//! the same point in every run.

use std::collections::VecDeque;
use std::fs::File;
use std::os::unix::fs::FileExt;

use nix::errno::Errno;

use super::data::Buffers;
use super::{Call, Reply, errno};
use crate::kernel::{Kind, ObjectId};
use crate::memory;
use crate::supervisor::{Action, Awaited, DURABLE, SPARE, Supervisor, system};

/// The operations of an `iocb`.
const READ: u16 = 0;
const WRITE: u16 = 1;
const SYNC: u16 = 2;
const SYNC_DATA: u16 = 3;
const READ_LIST: u16 = 7;
const WRITE_LIST: u16 = 8;
/// The flag that asks for a notification by an `eventfd`.
const NOTIFIES: u64 = 1;
/// `RWF_HIPRI` and `RWF_NOWAIT`, which make no difference here.
const HINTS: u64 = 0x9;

const CONTEXTS_MAX: u64 = 256;
/// The alignment that `O_DIRECT` needs at most.
const PAGE: usize = 4096;

#[derive(Debug)]
pub(crate) struct Context {
    /// The `io_event`s that were not fetched yet.
    completed: VecDeque<[u64; 4]>,
    capacity: usize,
    /// An object that changes with each completion, for which threads wait.
    pub(crate) signal: ObjectId,
}

/// An `iocb`.
struct Request {
    address: u64,
    /// A value that its completion repeats.
    tag: u64,
    options: u64,
    operation: u16,
    descriptor: i32,
    /// `None` if the operation is not supported.
    buffers: Option<Buffers>,
    offset: u64,
    /// The `eventfd` that is notified of its completion.
    notified: Option<u64>,
}

impl Request {
    /// Reads one of the requests of an `io_submit`.
    fn read(call: &Call, index: u64) -> Result<Self, Errno> {
        let address = memory::read_u64(call.thread, call.arguments[2] + 8 * index)?;
        let words = memory::read_words(call.thread, address, 8)?;
        let operation = words[2] as u16;
        Ok(Self {
            address,
            tag: words[0],
            options: words[1] >> 32,
            operation,
            descriptor: (words[2] >> 32) as i32,
            buffers: match operation {
                READ | WRITE | SYNC | SYNC_DATA => Some(Buffers::one(words[3], words[4])),
                READ_LIST | WRITE_LIST => Some(Buffers::listed(call, words[3], words[4])?),
                _ => None,
            },
            offset: words[5],
            notified: (words[7] & NOTIFIES != 0).then_some(words[7] >> 32),
        })
    }

    /// Returns what it does to a disk, if anything.
    fn action(&self) -> Option<Action> {
        match self.operation {
            WRITE | WRITE_LIST => Some(Action::Write {
                descriptor: self.descriptor,
                offset: Some(self.offset),
                count: self.buffers.as_ref()?.length() as u64,
                syncs: self.options & DURABLE != 0,
            }),
            SYNC | SYNC_DATA => Some(Action::Sync),
            _ => None,
        }
    }
}

/// Returns the last write or sync among the requests of an `io_submit`, with its descriptor.
pub(crate) fn last_change(call: &Call) -> Option<(i32, Action)> {
    let requests = (0..call.arguments[1]).map_while(|index| Request::read(call, index).ok());
    requests
        .filter_map(|it| Some((it.descriptor, it.action()?)))
        .last()
}

fn own<'a>(world: &'a mut Supervisor, call: &Call) -> Result<&'a mut Context, Errno> {
    let contexts = &mut world.processes.entry(call.process).or_default().contexts;
    contexts.get_mut(&call.arguments[0]).ok_or(Errno::EINVAL)
}

pub(super) fn setup(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    if call.int(0) <= 0 || memory::read_u64(call.thread, call.arguments[1])? != 0 {
        return Err(Errno::EINVAL);
    }
    let contexts = &mut world.processes.entry(call.process).or_default().contexts;
    // libaio takes the name of a context for the address of a ring. It finds zeros there, and then makes system calls.
    let mut names = (0..CONTEXTS_MAX).map(|index| SPARE + 8 * index);
    let name = names
        .find(|name| !contexts.contains_key(name))
        .ok_or(Errno::EAGAIN)?;
    memory::write_words(call.thread, call.arguments[1], &[name])?;

    let signal = world.kernel.create(Kind::Counter {
        value: 0,
        is_semaphore: false,
    });
    // Linux, too, has more room than was asked for.
    let capacity = (2 * call.int(0) as usize).max(128);
    contexts.insert(
        name,
        Context {
            completed: VecDeque::new(),
            capacity,
            signal,
        },
    );
    Ok(Reply::Result(0))
}

pub(super) fn destroy(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let signal = own(world, call)?.signal;
    world.kernel.change(signal);
    world.kernel.release(signal);
    world
        .processes
        .entry(call.process)
        .or_default()
        .contexts
        .remove(&call.arguments[0]);
    Ok(Reply::Result(0))
}

/// No request is ever in progress.
pub(super) fn cancel(_: &mut Supervisor, _: &Call) -> Result<Reply, Errno> {
    Err(Errno::EINVAL)
}

pub(super) fn submit(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    own(world, call)?;
    let count = i64::try_from(call.arguments[1]).or(Err(Errno::EINVAL))?;
    for index in 0..count {
        let request = Request::read(call, index as u64);
        if let Err(error) = request.and_then(|request| submit_one(world, call, &request)) {
            return if index == 0 {
                Err(error)
            } else {
                Ok(Reply::Result(index))
            };
        }
    }
    Ok(Reply::Result(count))
}

fn submit_one(world: &mut Supervisor, call: &Call, request: &Request) -> Result<(), Errno> {
    let context = own(world, call)?;
    if context.completed.len() >= context.capacity {
        return Err(Errno::EAGAIN);
    }
    let Request {
        options,
        operation,
        descriptor,
        ..
    } = *request;
    let notified = request
        .notified
        .map(|it| world.object_or(call, it, Errno::EINVAL))
        .transpose()?;
    let is_supported =
        world.object_of(call, descriptor as u64).is_none() && options & !(DURABLE | HINTS) == 0;
    let Some(buffers) = request.buffers.as_ref().filter(|_| is_supported) else {
        return Err(world.refuse(
            call,
            &format!("operation {operation}, flags {options:#x}"),
            Errno::EINVAL,
        ));
    };

    let file = File::from(system::copy_descriptor(call.process, descriptor)?);
    let told = request
        .action()
        .map(|action| world.before_request(call, descriptor, action));
    let result = told.unwrap_or(Ok(None)).and_then(|late_sync| {
        let count = carry_out(call, &file, operation, buffers, request.offset)?;
        if let Some(sync) = late_sync {
            world.sync_late(&sync)?;
        }
        Ok(count as i64)
    });
    let result = result.unwrap_or_else(|error| -(error as i64));

    let context = own(world, call)?;
    context
        .completed
        .push_back([request.tag, request.address, result as u64, 0]);
    for counter in [context.signal].into_iter().chain(notified) {
        world.kernel.write(counter, &1_u64.to_ne_bytes())?;
    }
    Ok(())
}

fn carry_out(
    call: &Call,
    file: &File,
    operation: u16,
    buffers: &Buffers,
    offset: u64,
) -> Result<usize, Errno> {
    let mut space = vec![0; buffers.length() + PAGE];
    let start = space.as_ptr().align_offset(PAGE);
    let bytes = &mut space[start..start + buffers.length()];
    match operation {
        READ | READ_LIST => {
            let count = file.read_at(bytes, offset).map_err(errno)?;
            buffers.scatter(call.thread, 0, &bytes[..count])?;
            Ok(count)
        }
        WRITE | WRITE_LIST => {
            bytes.copy_from_slice(&buffers.gather(call.thread, 0, usize::MAX)?);
            file.write_at(bytes, offset).map_err(errno)
        }
        SYNC => file.sync_all().map(|()| 0).map_err(errno),
        _ => file.sync_data().map(|()| 0).map_err(errno),
    }
}

pub(super) fn get_events(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [_, least, most, events, timeout, _] = call.arguments;
    if least > most || (most as i64) < 0 {
        return Err(Errno::EINVAL);
    }
    let until = call
        .again
        .map_or_else(|| world.time_at(call, timeout, None), Ok)?;
    let now = world.kernel.now;
    let context = own(world, call)?;
    if context.completed.len() < least as usize && now < until {
        let what = Awaited::Objects(vec![context.signal]);
        return world.wait_until(call, what, |_| Ok(until));
    }

    let count = context.completed.len().min(most as usize);
    let words: Vec<u64> = context.completed.drain(..count).flatten().collect();
    memory::write_words(call.thread, events, &words)?;
    Ok(Reply::Result(count as i64))
}
