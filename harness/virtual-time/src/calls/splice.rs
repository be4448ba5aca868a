//! `sendfile`, `splice` and `tee`. The supervisor peeks at the source, writes what fits, and then consumes that much.

use std::fs::File;
use std::io::{Seek, Write};
use std::os::fd::RawFd;
use std::os::unix::fs::FileExt;

use nix::errno::Errno;
use nix::libc;

use super::{Call, CallResult, Reply, check_flags, errno};
use crate::kernel::{Kind, ObjectId};
use crate::memory::Ptr;
use crate::supervisor::Supervisor;

/// The most bytes that one call moves.
const CHUNK: usize = 1 << 20;

/// A descriptor, and the address of its offset or null.
type Side = (RawFd, Ptr<u64>);

enum End {
    Object(ObjectId),
    /// A file, and the address of the offset that is used in place of the file's own, or null.
    File(File, Ptr<u64>),
}

fn end(
    supervisor: &mut Supervisor,
    call: &Call,
    (descriptor, offset_at): Side,
) -> Result<End, Errno> {
    let Some(id) = supervisor.object_of(call, descriptor) else {
        let file = supervisor.copy_descriptor(call, descriptor)?;
        return Ok(End::File(file.into(), offset_at));
    };
    match supervisor.kernel.find(id).map(|object| &object.kind) {
        Some(Kind::Pipe(_) | Kind::Stream(_) | Kind::Tcp(_)) if offset_at.is_null() => {
            Ok(End::Object(id))
        }
        Some(Kind::Pipe(_) | Kind::Stream(_) | Kind::Tcp(_)) => Err(Errno::ESPIPE),
        Some(Kind::Unconnected) => Err(Errno::ENOTCONN),
        _ => Err(Errno::EINVAL),
    }
}

fn offset(mut file: &File, offset_at: Ptr<u64>) -> Result<u64, Errno> {
    let given = offset_at.read_optional()?;
    given.map_or_else(|| file.stream_position().map_err(errno), Ok)
}

pub(super) fn sendfile(
    supervisor: &mut Supervisor,
    call: &Call,
    to: RawFd,
    from: RawFd,
    offset: Ptr<u64>,
    count: usize,
) -> CallResult {
    let sides = [(from, offset), (to, call.pointer(0))];
    let is_to_socket = supervisor
        .object_of(call, to)
        .is_some_and(|it| supervisor.kernel.socket(it).is_ok());
    if !is_to_socket {
        return transfer(supervisor, call, sides, count, 0);
    }

    // Like `send`, it waits until the socket has taken everything.
    let mut done = supervisor.progress(call);
    loop {
        match transfer(supervisor, call, sides, count - done, 0) {
            Ok(Reply::Result(moved)) => {
                done += moved as usize;
                if moved == 0 || done == count {
                    return Ok(Reply::Result(done as i64));
                }
            }
            reply => return supervisor.pause(call, done, reply),
        }
    }
}

pub(super) fn splice(
    supervisor: &mut Supervisor,
    call: &Call,
    from: RawFd,
    from_offset: Ptr<u64>,
    to: RawFd,
    to_offset: Ptr<u64>,
    count: usize,
    flags: u32,
) -> CallResult {
    let sides = [(from, from_offset), (to, to_offset)];
    transfer(supervisor, call, sides, count, flags)
}

pub(super) fn tee(
    supervisor: &mut Supervisor,
    call: &Call,
    from: RawFd,
    to: RawFd,
    count: usize,
    flags: u32,
) -> CallResult {
    let sides = [from, to].map(|descriptor| (descriptor, call.pointer(0)));
    transfer(supervisor, call, sides, count, flags)
}

fn transfer(
    supervisor: &mut Supervisor,
    call: &Call,
    [from, to]: [Side; 2],
    count: usize,
    flags: u32,
) -> CallResult {
    let objects = [from, to].map(|(descriptor, _)| supervisor.object_of(call, descriptor));
    if objects == [None; 2] {
        return Ok(Reply::Kernel);
    }

    check_flags(
        flags,
        libc::SPLICE_F_MOVE | libc::SPLICE_F_NONBLOCK | libc::SPLICE_F_MORE | libc::SPLICE_F_GIFT,
    )?;
    let pipes = objects.map(|id| Some(supervisor.kernel.pipe_end(id?)?.pipe));
    if pipes[0].is_some() && pipes[0] == pipes[1] {
        return Err(Errno::EINVAL);
    }

    let pipes = pipes.map(|pipe| pipe.is_some());
    let is_allowed = match call.canonical {
        libc::SYS_sendfile => objects[0].is_none() || pipes == [false, true],
        libc::SYS_splice => pipes.contains(&true),
        _ => pipes == [true; 2],
    };
    if !is_allowed {
        return Err(Errno::EINVAL);
    }

    let (from, to) = (end(supervisor, call, from)?, end(supervisor, call, to)?);
    let is_nonblocking = flags & libc::SPLICE_F_NONBLOCK != 0;
    let flags = pipes.map(|is_pipe| {
        if is_pipe && is_nonblocking {
            libc::MSG_DONTWAIT
        } else {
            0
        }
    });
    move_bytes(supervisor, call, (from, to), count.min(CHUNK), flags)
}

/// Moves up to `count` bytes. `flags` has the `MSG_…` flags for each end.
fn move_bytes(
    supervisor: &mut Supervisor,
    call: &Call,
    (from, to): (End, End),
    count: usize,
    flags: [i32; 2],
) -> CallResult {
    let bytes = match &from {
        End::Object(id) => match supervisor.kernel.receive(*id, count, true) {
            Err(Errno::EAGAIN) => {
                return supervisor.block(call, *id, flags[0], |it| it.receive_timeout);
            }
            Err(error) => return Err(error),
            Ok(message) => {
                supervisor.kernel.drop_passed(message.passed);
                message.bytes
            }
        },
        End::File(file, at) => {
            let mut bytes = vec![0; count];
            let read = file
                .read_at(&mut bytes, offset(file, *at)?)
                .map_err(errno)?;
            bytes.truncate(read);
            bytes
        }
    };

    let moved = match &to {
        End::Object(id) => match supervisor.send_part(call, *id, &bytes.into(), 0) {
            Err(Errno::EAGAIN) => {
                return supervisor.block(call, *id, flags[1], |it| it.send_timeout);
            }
            sent => sent?,
        },
        End::File(file, at) if at.is_null() => (&*file).write(&bytes).map_err(errno)?,
        End::File(file, at) => {
            let start = offset(file, *at)?;
            let written = file.write_at(&bytes, start).map_err(errno)?;
            at.write(start + written as u64)?;
            written
        }
    };
    match from {
        _ if call.canonical == libc::SYS_tee || moved == 0 => {}
        End::Object(id) => {
            let consumed = supervisor.kernel.receive(id, moved, false)?;
            supervisor.kernel.drop_passed(consumed.passed);
        }
        End::File(mut file, at) if at.is_null() => {
            file.seek_relative(moved as i64).map_err(errno)?
        }
        End::File(file, at) => at.write(offset(&file, at)? + moved as u64)?,
    }
    Ok(Reply::Result(moved as i64))
}
