//! Cuts a file into chunks, each of which ends where an event seems to end.

use std::collections::VecDeque;
use std::io::{self, BufRead, Read};
use std::sync::Arc;

use memchr::{memrchr, memrchr_iter};

use super::super::limits::EVENT_BYTES_MAX;

/// A function that finds the last position in a text at which an event seems to end.
pub(super) type LastEnd = fn(&[u8]) -> Option<usize>;

/// Finds the last line end. For formats in which every line is an event.
pub(super) fn line_end(text: &[u8]) -> Option<usize> {
    memrchr(b'\n', text).map(|end| end + 1)
}

/// Finds the last line end after which the next line looks like the beginning of an event.
pub(super) fn form_end(text: &[u8]) -> Option<usize> {
    memrchr_iter(b'\n', text).map(|end| end + 1).find(|end| {
        let next = text.get(*end..).unwrap_or_default();
        matches!(
            next,
            [b'{' | b'[' | b'#', ..] | [b' ', b'{' | b'[' | b'#', ..]
        )
    })
}

/// Cuts an input into chunks.
pub(super) struct Chunks<R> {
    input: R,
    /// Bytes that were read but are not in a chunk yet.
    carried: Vec<u8>,
    /// The memory of a chunk that is done with.
    spare: Vec<u8>,
    last_end: LastEnd,
    /// The size of the next chunk. It starts small and doubles, so that other threads have work early.
    next_bytes: usize,
    chunk_bytes: usize,
    state: ChunkState,
}

/// The usual size divided by the size of the first chunk.
const FIRST_PART: usize = 16;

enum ChunkState {
    Reading,
    /// Everything has been read.
    Ended,
    /// An event is longer than any reader accepts.
    GivenUp,
    /// Reading failed.
    Failed(io::Error),
}

impl<R: BufRead> Chunks<R> {
    /// Cuts an input into chunks of about this size.
    pub(super) fn new(input: R, last_end: LastEnd, chunk_bytes: usize) -> Self {
        Self {
            input,
            carried: Vec::new(),
            spare: Vec::new(),
            last_end,
            next_bytes: chunk_bytes.div_ceil(FIRST_PART),
            chunk_bytes,
            state: ChunkState::Reading,
        }
    }

    /// Returns the next chunk. Returns `None` at the end of the input, and where no cut is possible;
    /// [`Chunks::into_rest`] returns what is left.
    pub(super) fn next(&mut self) -> Option<Vec<u8>> {
        while let ChunkState::Reading = self.state {
            // If an event is longer than a chunk, the size doubles at each attempt, so that its bytes are not searched
            // too often.
            let wanted =
                (self.next_bytes.saturating_sub(self.carried.len())).max(self.carried.len());
            self.carried.reserve_exact(wanted);
            let mut limited = self.input.by_ref().take(wanted as u64);
            match limited.read_to_end(&mut self.carried) {
                Ok(taken) if taken < wanted => {
                    self.state = ChunkState::Ended;
                    break;
                }
                Ok(_) => {}
                Err(error) => self.state = ChunkState::Failed(error),
            }
            self.next_bytes = (2 * self.next_bytes).min(self.chunk_bytes);
            if let Some(end) = (self.last_end)(&self.carried) {
                let mut rest = std::mem::take(&mut self.spare);
                rest.extend_from_slice(&self.carried[end..]);
                self.carried.truncate(end);
                return Some(std::mem::replace(&mut self.carried, rest));
            }
            if self.carried.len() > EVENT_BYTES_MAX {
                self.state = ChunkState::GivenUp;
            }
        }

        let last = matches!(self.state, ChunkState::Ended) && !self.carried.is_empty();
        last.then(|| std::mem::take(&mut self.carried))
    }

    /// Takes back a chunk, to fill it again. Fresh memory costs more than reading the file into it.
    pub(super) fn recycle(&mut self, mut chunk: Vec<u8>) {
        chunk.clear();
        self.spare = chunk;
    }

    /// Returns the bytes after the chunks, preceded by these pieces, which have to be read again.
    pub(super) fn into_rest(self, mut pieces: VecDeque<Piece>) -> Rest<R> {
        pieces.push_back(Piece {
            bytes: Arc::new(self.carried),
            taken: 0,
        });
        let failed = match self.state {
            ChunkState::Failed(error) => Some(error),
            ChunkState::Reading | ChunkState::Ended | ChunkState::GivenUp => None,
        };
        Rest::new(pieces, failed, self.input)
    }
}

/// Bytes of which the first have been consumed.
pub(super) struct Piece {
    pub(super) bytes: Arc<Vec<u8>>,
    pub(super) taken: usize,
}

/// The rest of an input: pieces that had already been read, then the unread part.
pub(super) struct Rest<R> {
    pieces: VecDeque<Piece>,
    failed: Option<io::Error>,
    input: R,
}

impl<R> Rest<R> {
    /// Puts the pieces, and the error that came after them, before the unread part of the input.
    pub(super) fn new(pieces: VecDeque<Piece>, failed: Option<io::Error>, input: R) -> Self {
        Self {
            pieces,
            failed,
            input,
        }
    }
}

impl<R: BufRead> Read for Rest<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let taken = self.fill_buf()?.read(into)?;
        self.consume(taken);
        Ok(taken)
    }
}

impl<R: BufRead> BufRead for Rest<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        let used_up = |piece: &Piece| piece.taken == piece.bytes.len();
        while self.pieces.front().is_some_and(used_up) {
            self.pieces.pop_front();
        }
        if let Some(piece) = self.pieces.front() {
            return Ok(&piece.bytes[piece.taken..]);
        }
        match self.failed.take() {
            Some(error) => Err(error),
            None => self.input.fill_buf(),
        }
    }

    fn consume(&mut self, taken: usize) {
        match self.pieces.front_mut() {
            Some(piece) => piece.taken += taken,
            None => self.input.consume(taken),
        }
    }
}
