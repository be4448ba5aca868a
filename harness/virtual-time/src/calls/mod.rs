//! The system calls. Each has a row in the [`table`], and a [`Handler`] unless the kernel can make it alone.
//!
//! For example, a program reads from an empty pipe. `data::read` gets the descriptor, the buffer and its length. It finds
//! no data, and returns [`Reply::Wait`] for the pipe. When another thread writes to the pipe, the handler is called
//! [`again`](Call::again), and returns [`Reply::Result`] with the number of bytes.

#![expect(
    clippy::too_many_arguments,
    reason = "a handler takes the supervisor, the call, and up to six arguments"
)]

mod addresses;
pub(crate) mod aio;
mod alarms;
mod buffers;
mod call;
mod children;
#[cfg(test)]
mod conformance;
mod control;
mod data;
mod descriptors;
mod devices;
mod files;
mod futex;
mod hosts;
mod inotify;
pub(crate) mod limits;
mod modified;
mod notify;
mod options;
mod poll;
mod proc;
mod refusals;
mod semaphores;
mod signals;
mod sockets;
mod splice;
pub(crate) mod status;
#[cfg(target_arch = "x86_64")]
mod superseded;
pub(crate) mod table;
mod time;
mod timers;
pub(crate) mod users;

pub(crate) use alarms::REAL_TIMER;
pub(crate) use buffers::Buffers;
pub(crate) use call::{Call, Handler};
pub(crate) use control::Arrival;
pub(crate) use files::resolve_path;
pub(crate) use inotify::Inotify;
pub(crate) use refusals::{Refusal, RefusalCounts};
pub(crate) use time::Timeout;

use std::os::fd::RawFd;
use std::{fs, io};

use nix::errno::Errno;

use crate::hosts::{Host, NOWHERE};
use crate::kernel::{ObjectId, Time};
use crate::supervisor::{After, Awaited, Process, Supervisor, Wait};

/// The answer to a call.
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

/// The answer of a handler. The program gets an error as the result of its call.
pub(crate) type CallResult = Result<Reply, Errno>;

impl Reply {
    /// Lets the kernel make another call. Its remaining arguments are zero.
    pub(crate) fn instead(number: i64, first_arguments: &[u64], then: After) -> Self {
        let mut arguments = [0; 6];
        arguments[..first_arguments.len()].copy_from_slice(first_arguments);
        Self::Instead {
            number: number as u64,
            arguments,
            then,
        }
    }
}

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
    ) -> CallResult {
        let until = match call.again {
            Some(until) => until,
            None => until(self)?,
        };
        Ok(Reply::Wait(Wait { what, until }))
    }

    /// Returns the object that a descriptor stands for. Returns `None` if the kernel handles the descriptor.
    pub(crate) fn object_of(&self, call: &Call, descriptor: RawFd) -> Option<ObjectId> {
        let process = self.processes.get(&call.process)?;
        let found = process.descriptors.get(&descriptor);
        found.map(|descriptor| descriptor.object)
    }

    /// Returns the object that a descriptor stands for. Fails with `error` if the kernel handles the descriptor, and
    /// with `EBADF` if it is not open.
    fn object_or(&self, call: &Call, descriptor: RawFd, error: Errno) -> Result<ObjectId, Errno> {
        let object = self.object_of(call, descriptor);
        object.ok_or_else(|| {
            if is_open(call, descriptor) {
                error
            } else {
                Errno::EBADF
            }
        })
    }

    /// Returns the calling process.
    pub(crate) fn process_mut(&mut self, call: &Call) -> &mut Process {
        self.processes.get_or_default(call.process)
    }

    pub(crate) fn host_of(&self, call: &Call) -> Host {
        self.host_of_process(call.process)
    }

    pub(crate) fn host_of_process(&self, process: i32) -> Host {
        self.processes.get(&process).map_or(NOWHERE, |it| it.host)
    }
}

/// Fails with `EINVAL` if a flag is not among the known ones.
fn check_flags(flags: impl Into<i64>, known: impl Into<i64>) -> Result<(), Errno> {
    if flags.into() & !known.into() != 0 {
        return Err(Errno::EINVAL);
    }
    Ok(())
}

fn is_open(call: &Call, descriptor: RawFd) -> bool {
    fs::symlink_metadata(format!("/proc/{}/fd/{descriptor}", call.thread)).is_ok()
}

pub(crate) fn errno(error: io::Error) -> Errno {
    Errno::try_from(error).unwrap_or(Errno::EIO)
}
