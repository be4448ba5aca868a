//! `sendfile`, `splice` and `tee`. The supervisor peeks at the source, writes what fits, and then consumes that much.

use std::fs::File;
use std::io::{Seek, Write};
use std::os::unix::fs::FileExt;

use nix::errno::Errno;
use nix::libc;

use super::{Call, Reply, errno};
use crate::kernel::{Kind, ObjectId};
use crate::memory;
use crate::supervisor::{Supervisor, system};

/// The most bytes that one call moves.
const CHUNK: usize = 1 << 20;

enum End {
    Object(ObjectId),
    /// A file, and the address of the offset that is used in place of the file's own, or 0.
    File(File, u64),
}

fn end(world: &Supervisor, call: &Call, argument: usize, offset_at: u64) -> Result<End, Errno> {
    let Some(id) = world.object_of(call, call.arguments[argument]) else {
        let file = system::copy_descriptor(call.process, call.int(argument))?;
        return Ok(End::File(file.into(), offset_at));
    };
    match world.kernel.find(id).map(|object| &object.kind) {
        Some(Kind::Pipe(_) | Kind::Stream(_)) if offset_at == 0 => Ok(End::Object(id)),
        Some(Kind::Pipe(_) | Kind::Stream(_)) => Err(Errno::ESPIPE),
        Some(Kind::Unconnected) => Err(Errno::ENOTCONN),
        _ => Err(Errno::EINVAL),
    }
}

fn offset(call: &Call, mut file: &File, offset_at: u64) -> Result<u64, Errno> {
    match offset_at {
        0 => file.stream_position().map_err(errno),
        at => memory::read_u64(call.thread, at),
    }
}

pub(super) fn transfer(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let arguments = call.arguments;
    let (from, to, count, flags) = match call.number as i64 {
        libc::SYS_sendfile => ((1, arguments[2]), (0, 0), arguments[3], 0),
        libc::SYS_splice => (
            (0, arguments[1]),
            (2, arguments[3]),
            arguments[4],
            arguments[5],
        ),
        _ => ((0, 0), (1, 0), arguments[2], arguments[3]),
    };
    let objects = [from.0, to.0].map(|at| world.object_of(call, arguments[at]));
    if objects == [None; 2] {
        return Ok(Reply::Kernel);
    }
    let pipes = objects.map(|id| id.is_some_and(|id| world.kernel.pipe_end(id).is_some()));
    let is_allowed = match call.number as i64 {
        libc::SYS_sendfile => objects[0].is_none() || pipes == [false, true],
        libc::SYS_splice => pipes.contains(&true),
        _ => pipes == [true; 2],
    };
    if !is_allowed {
        return Err(Errno::EINVAL);
    }

    let (from, to) = (
        end(world, call, from.0, from.1)?,
        end(world, call, to.0, to.1)?,
    );
    let spares_pipes = flags & u64::from(libc::SPLICE_F_NONBLOCK) != 0;
    let flags = pipes.map(|is_pipe| {
        if is_pipe && spares_pipes {
            libc::MSG_DONTWAIT
        } else {
            0
        }
    });
    move_bytes(world, call, (from, to), (count as usize).min(CHUNK), flags)
}

/// Moves up to `count` bytes. `flags` has the `MSG_…` flags for each end.
fn move_bytes(
    world: &mut Supervisor,
    call: &Call,
    (from, to): (End, End),
    count: usize,
    flags: [i32; 2],
) -> Result<Reply, Errno> {
    let bytes = match &from {
        End::Object(id) => match world.kernel.receive(*id, count, true) {
            Err(Errno::EAGAIN) => return world.block(call, *id, flags[0], |it| it.receive_timeout),
            Err(error) => return Err(error),
            Ok(message) => {
                world.kernel.drop_passed(message.passed);
                message.bytes
            }
        },
        End::File(file, at) => {
            let mut bytes = vec![0; count];
            let read = file
                .read_at(&mut bytes, offset(call, file, *at)?)
                .map_err(errno)?;
            bytes.truncate(read);
            bytes
        }
    };

    let moved = match &to {
        End::Object(id) => match world.send_part(call, *id, &bytes.into(), 0) {
            Err(Errno::EAGAIN) => return world.block(call, *id, flags[1], |it| it.send_timeout),
            sent => sent?,
        },
        End::File(file, 0) => (&*file).write(&bytes).map_err(errno)?,
        End::File(file, at) => {
            let start = offset(call, file, *at)?;
            let written = file.write_at(&bytes, start).map_err(errno)?;
            memory::write_words(call.thread, *at, &[start + written as u64])?;
            written
        }
    };
    match from {
        _ if call.number == libc::SYS_tee as u64 || moved == 0 => {}
        End::Object(id) => {
            let consumed = world.kernel.receive(id, moved, false)?;
            world.kernel.drop_passed(consumed.passed);
        }
        End::File(mut file, 0) => file.seek_relative(moved as i64).map_err(errno)?,
        End::File(file, at) => {
            memory::write_words(call.thread, at, &[offset(call, &file, at)? + moved as u64])?
        }
    }
    Ok(Reply::Result(moved as i64))
}
