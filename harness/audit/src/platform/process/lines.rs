//! Reads lines from pipes. One thread can wait for several of them, and then read each without blocking.

use std::fs::File;
use std::io::{ErrorKind, Read};
use std::mem::take;
use std::os::fd::OwnedFd;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};

/// The bytes that fit into a pipe.
pub(crate) const PIPE_BYTES: usize = 64 << 10;

/// The length from which a line is passed on without its end.
const LINE_BYTES_MAX: usize = 16 << 20;

pub(crate) struct LineReader {
    pipe: File,
    buffer: Vec<u8>,
    /// The beginning of an incomplete line.
    partial: Vec<u8>,
    pub(crate) is_closed: bool,
}

impl LineReader {
    pub(crate) fn new(pipe: impl Into<OwnedFd>) -> Self {
        Self {
            pipe: File::from(pipe.into()),
            buffer: vec![0; PIPE_BYTES],
            partial: Vec::new(),
            is_closed: false,
        }
    }

    /// Reads once. Passes on each line that is now complete, and `None` at the end of the pipe.
    pub(crate) fn read(&mut self, listener: &mut dyn FnMut(Option<String>)) {
        let count = match self.pipe.read(&mut self.buffer) {
            Err(error) if error.kind() == ErrorKind::Interrupted => return,
            result => result.unwrap_or(0),
        };
        let finish = |line: &mut Vec<u8>| String::from_utf8_lossy(&take(line)).into_owned();
        for part in self.buffer[..count].split_inclusive(|byte| *byte == b'\n') {
            self.partial.extend_from_slice(part);
            if part.ends_with(b"\n") || self.partial.len() >= LINE_BYTES_MAX {
                listener(Some(finish(&mut self.partial)));
            }
        }

        if count == 0 {
            self.is_closed = true;
            if !self.partial.is_empty() {
                listener(Some(finish(&mut self.partial)));
            }
            listener(None);
        }
    }
}

/// Waits until some of the open readers can be read, and returns the labels of those.
pub(crate) fn await_readable<'a, T>(
    readers: impl Iterator<Item = (T, &'a LineReader)>,
    timeout: Duration,
) -> Vec<T> {
    let (labels, mut pipes): (Vec<_>, Vec<_>) = readers
        .filter(|(_, reader)| !reader.is_closed)
        .map(|(label, reader)| (label, PollFd::new(&reader.pipe, PollFlags::IN)))
        .unzip();
    // A signal only ends the wait early.
    if poll(&mut pipes, Timespec::try_from(timeout).ok().as_ref()).unwrap_or(0) == 0 {
        return Vec::new();
    }

    let polled = labels.into_iter().zip(pipes);
    let ready = polled.filter(|(_, pipe)| !pipe.revents().is_empty());
    ready.map(|(label, _)| label).collect()
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn a_line_may_arrive_in_parts() {
        let (pipe, mut writer) = std::io::pipe().unwrap();
        let mut reader = LineReader::new(pipe);
        let ready = |it: &LineReader| await_readable([(7, it)].into_iter(), Duration::ZERO);
        let mut lines = Vec::new();
        for part in [&b"one\n\xc3"[..], b"\xa4\ntwo\n"] {
            assert!(ready(&reader).is_empty());
            writer.write_all(part).unwrap();
            assert_eq!(ready(&reader), [7]);
            reader.read(&mut |line| lines.extend(line));
        }
        assert_eq!(lines, ["one\n", "ä\n", "two\n"]);

        drop(writer);
        reader.read(&mut |line| assert_eq!(line, None));
        assert!(ready(&reader).is_empty());
    }
}
