//! What happens at each system call. Each has a row in the [`table`], and a function if the kernel alone is not enough.
//!
//! For example, a program reads from an empty pipe. `data::read_or_write` finds `EAGAIN` and returns [`Reply::Wait`] for the
//! pipe. When another thread writes to the pipe, the same function is called [`again`](Call::again). Now it returns
//! [`Reply::Result`] with the number of bytes.

mod addresses;
pub(crate) mod aio;
mod alarms;
mod call;
mod children;
mod control;
mod data;
mod descriptors;
mod devices;
mod files;
mod futex;
mod hosts;
mod inotify;
mod modified;
mod notify;
mod options;
mod poll;
mod proc;
mod refusals;
mod signals;
mod sockets;
mod splice;
pub(crate) mod status;
pub(crate) mod table;
mod time;
pub(crate) mod users;

pub(crate) use call::Call;
pub(crate) use control::Arrival;
pub(crate) use data::Buffers;
pub(crate) use files::seen_by;
pub(crate) use inotify::Inotify;
pub(crate) use refusals::Refusal;

use std::{fs, io};

use nix::errno::Errno;

use crate::hosts::{Host, NOWHERE};
use crate::kernel::{ObjectId, Time};
use crate::supervisor::{After, Awaited, Supervisor, Wait};

/// How to answer a call.
#[derive(Debug)]
pub(crate) enum Reply {
    /// This is its result.
    Result(i64),
    /// This is its result, and other threads may run first.
    Yield,
    /// The kernel makes the call.
    Kernel,
    /// The kernel makes the call, and something has to be done afterwards.
    KernelThen(After),
    /// The kernel makes another call instead, and something has to be done afterwards.
    Instead {
        number: u64,
        arguments: [u64; 6],
        then: After,
    },
    /// The thread waits, and then the call is looked at again.
    Wait(Wait),
}

/// A function that answers a call. The program gets an error as the result of its call.
pub(crate) type Handler = fn(&mut Supervisor, &Call) -> Result<Reply, Errno>;

impl Supervisor {
    /// Waits for objects, for as long as the call allows.
    ///
    /// `until` returns that time. It is called only the first time, and its result is used again when the call is
    /// looked at again.
    fn wait_until(
        &self,
        call: &Call,
        what: Awaited,
        until: impl FnOnce(&Self) -> Result<Time, Errno>,
    ) -> Result<Reply, Errno> {
        let until = match call.again {
            Some(until) => until,
            None => until(self)?,
        };
        Ok(Reply::Wait(Wait { what, until }))
    }

    /// Returns the object that a descriptor stands for. Returns `None` if the kernel handles the descriptor.
    pub(crate) fn object_of(&self, call: &Call, descriptor: u64) -> Option<ObjectId> {
        let process = self.processes.get(&call.process)?;
        let found = process.descriptors.get(&(descriptor as i32));
        found.map(|descriptor| descriptor.object)
    }

    /// Returns the object that a descriptor stands for. Fails with `error` if the kernel handles the descriptor, and
    /// with `EBADF` if it is not open.
    fn object_or(&self, call: &Call, descriptor: u64, error: Errno) -> Result<ObjectId, Errno> {
        let object = self.object_of(call, descriptor);
        object.ok_or_else(|| {
            if is_open(call, descriptor) {
                error
            } else {
                Errno::EBADF
            }
        })
    }

    pub(crate) fn host_of(&self, call: &Call) -> Host {
        self.processes
            .get(&call.process)
            .map_or(NOWHERE, |process| process.host)
    }
}

fn is_open(call: &Call, descriptor: u64) -> bool {
    fs::symlink_metadata(format!("/proc/{}/fd/{}", call.thread, descriptor as i32)).is_ok()
}

pub(crate) fn errno(error: io::Error) -> Errno {
    Errno::try_from(error).unwrap_or(Errno::EIO)
}

/// Returns `N` bytes of a structure, or `EINVAL` if it is too short.
fn field<const N: usize>(bytes: &[u8], at: usize) -> Result<[u8; N], Errno> {
    let field = bytes.get(at..).and_then(<[u8]>::first_chunk);
    field.copied().ok_or(Errno::EINVAL)
}

/// Returns the bit of a signal in a set of signals.
pub(crate) fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}
