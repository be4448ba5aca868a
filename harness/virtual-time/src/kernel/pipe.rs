//! Pipes and FIFOs. One buffer can have any number of ends, because a FIFO or `/dev/fd/3` can be opened again.

use std::collections::VecDeque;

use nix::errno::Errno;

use super::{FileId, Kernel, Kind, ObjectId, ready};

const CAPACITY: usize = 64 << 10;
/// A write of at most this many bytes is never split.
const ATOMIC: usize = 4096;

/// Pipes are numbered like objects.
pub(crate) type PipeId = ObjectId;

#[derive(Clone, Debug)]
pub(crate) struct Pipe {
    pub(crate) bytes: VecDeque<u8>,
    pub(crate) capacity: usize,
    pub(super) file: Option<FileId>,
    ends: Vec<ObjectId>,
    readers: Openings,
    writers: Openings,
}

#[derive(Clone, Copy, Debug, Default)]
struct Openings {
    open: u32,
    closed: u32,
}

/// An open end of a pipe.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PipeEnd {
    pub(crate) pipe: PipeId,
    pub(crate) reads: bool,
    pub(crate) writes: bool,
    /// How many ends of the other kind had been closed when this one was opened.
    closed_before: u32,
}

impl Pipe {
    fn partners(&self, reads: bool) -> Openings {
        if reads { self.writers } else { self.readers }
    }

    fn room(&self) -> usize {
        self.capacity.saturating_sub(self.bytes.len())
    }
}

impl Kernel {
    /// Returns a new pipe, or the pipe of a FIFO that is already open.
    pub(crate) fn pipe_of(&mut self, file: Option<FileId>) -> PipeId {
        if file.is_some()
            && let Some((id, _)) = self.pipes.iter().find(|(_, pipe)| pipe.file == file)
        {
            return *id;
        }
        self.last_object += 1;
        let pipe = Pipe {
            bytes: VecDeque::new(),
            capacity: CAPACITY,
            file,
            ends: Vec::new(),
            readers: Openings::default(),
            writers: Openings::default(),
        };
        self.pipes.insert(self.last_object, pipe);
        self.last_object
    }

    pub(crate) fn pipe(&mut self, id: PipeId) -> &mut Pipe {
        self.pipes.get_mut(&id).expect("a pipe that has an end")
    }

    pub(crate) fn pipe_end(&self, id: ObjectId) -> Option<PipeEnd> {
        match self.find(id)?.kind {
            Kind::Pipe(end) => Some(end),
            _ => None,
        }
    }

    pub(crate) fn open_pipe(&mut self, pipe: PipeId, reads: bool, writes: bool) -> ObjectId {
        let closed_before = self.pipe(pipe).partners(reads).closed;
        let id = self.create(Kind::Pipe(PipeEnd {
            pipe,
            reads,
            writes,
            closed_before,
        }));
        let known = self.pipe(pipe);
        known.ends.push(id);
        known.readers.open += u32::from(reads);
        known.writers.open += u32::from(writes);
        self.change_pipe(pipe, |end| end.reads != reads);
        id
    }

    pub(super) fn close_pipe(&mut self, id: ObjectId, end: PipeEnd) {
        let pipe = self.pipe(end.pipe);
        pipe.ends.retain(|other| *other != id);
        for (openings, is_one) in [
            (&mut pipe.readers, end.reads),
            (&mut pipe.writers, end.writes),
        ] {
            openings.open -= u32::from(is_one);
            openings.closed += u32::from(is_one);
        }
        if pipe.ends.is_empty() {
            self.pipes.remove(&end.pipe);
        } else if pipe.readers.open == 0 || pipe.writers.open == 0 {
            self.change_pipe(end.pipe, |_| true);
        }
    }

    pub(crate) fn change_pipe(&mut self, pipe: PipeId, is_selected: impl Fn(PipeEnd) -> bool) {
        for end in self.pipe(pipe).ends.clone() {
            if self.pipe_end(end).is_some_and(&is_selected) {
                self.change(end);
            }
        }
    }

    /// Returns whether the other side of a pipe has been open at some time since an end was opened.
    pub(crate) fn has_met_partner(&self, end: PipeEnd) -> bool {
        let partners = self.pipes[&end.pipe].partners(end.reads);
        partners.open > 0 || partners.closed > end.closed_before
    }

    pub(super) fn pipe_ready(&self, end: PipeEnd) -> u32 {
        let pipe = &self.pipes[&end.pipe];
        let is_over = pipe.writers.open == 0 && self.has_met_partner(end);
        ready::when(end.reads && !pipe.bytes.is_empty(), ready::READ)
            | ready::when(end.reads && is_over, ready::HANG_UP)
            | ready::when(end.writes && pipe.room() >= ATOMIC, ready::WRITE)
            | ready::when(end.writes && pipe.readers.open == 0, ready::ERROR)
    }

    pub(super) fn read_pipe(
        &mut self,
        end: PipeEnd,
        most: usize,
        peeks: bool,
    ) -> Result<Vec<u8>, Errno> {
        let pipe = self.pipe(end.pipe);
        if !end.reads {
            return Err(Errno::EBADF);
        }
        if pipe.bytes.is_empty() && pipe.writers.open > 0 && most > 0 {
            return Err(Errno::EAGAIN);
        }

        let was_full = pipe.room() < ATOMIC;
        let bytes = super::stream::front(&mut pipe.bytes, most, peeks);
        if was_full && !peeks {
            self.change_pipe(end.pipe, |end| end.writes);
        }
        Ok(bytes)
    }

    /// Returns all bytes that can be read from an end of a pipe, if they are at most `most`.
    pub(crate) fn peek_pipe(&self, id: ObjectId, most: usize) -> Option<Vec<u8>> {
        let end = self.pipe_end(id)?;
        let bytes = &self.pipes.get(&end.pipe)?.bytes;
        (end.reads && bytes.len() <= most).then(|| Vec::from(bytes.clone()))
    }

    pub(super) fn write_pipe(&mut self, end: PipeEnd, bytes: &[u8]) -> Result<usize, Errno> {
        let pipe = self.pipe(end.pipe);
        if !end.writes {
            return Err(Errno::EBADF);
        }
        if bytes.is_empty() {
            return Ok(0);
        }
        if pipe.readers.open == 0 {
            return Err(Errno::EPIPE);
        }
        if pipe.room() < bytes.len().min(ATOMIC) {
            return Err(Errno::EAGAIN);
        }

        let count = bytes.len().min(pipe.room());
        pipe.bytes.extend(&bytes[..count]);
        self.change_pipe(end.pipe, |end| end.reads);
        Ok(count)
    }
}
