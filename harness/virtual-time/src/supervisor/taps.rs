//! Copies the lines that programs write to [tapped](Tap) files.
//!
//! The bytes of a `write` are taken from the caller's memory. After any other change, such as `copy_file_range` or a
//! rename, they are read from the file before the next call is made.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;

use nix::libc;

use super::Supervisor;

use crate::arch::SYS_RENAMEAT;
use crate::calls::{Buffers, Call};
use crate::containers::Tap;
use crate::kernel::FileId;

/// The longest line that is copied whole.
const LINE_BYTES_MAX: usize = 16 << 20;

/// The calls that can give a path another file without creating one.
const RENAMES: [i64; 4] = [
    SYS_RENAMEAT,
    libc::SYS_renameat2,
    libc::SYS_linkat,
    libc::SYS_symlinkat,
];

#[derive(Debug)]
struct TappedFile {
    tap: Tap,
    /// Its device changes when a snapshot is restored.
    inode: u64,
    /// The position from which it has bytes that were not copied, if it has any.
    unread: Option<usize>,
}

#[derive(Debug, Default)]
pub(super) struct Taps {
    files: Vec<TappedFile>,
    /// The process whose last call may have changed a file unseen.
    suspect: Option<i32>,
    /// For each process, the line that it has begun.
    unfinished: BTreeMap<i32, Vec<u8>>,
}

impl Taps {
    pub(super) fn add(&mut self, tap: Tap) -> io::Result<()> {
        let inode = fs::metadata(&tap.file)?.ino();
        self.files.push(TappedFile {
            tap,
            inode,
            unread: None,
        });
        Ok(())
    }
}

impl Supervisor {
    /// Records that a call has created a file, which may replace a tapped one.
    pub(crate) fn tap_new_file(&mut self, call: &Call) {
        self.containers.taps.suspect = Some(call.process);
    }

    /// Copies what the previous call has changed unseen. `next` is about to be made.
    pub(crate) fn refresh_taps(&mut self, next: &Call) {
        let suspect = RENAMES.contains(&next.canonical).then_some(next.process);
        let Some(process) = std::mem::replace(&mut self.containers.taps.suspect, suspect) else {
            return;
        };

        for index in 0..self.containers.taps.files.len() {
            let file = &mut self.containers.taps.files[index];
            let inode = fs::metadata(&file.tap.file).map_or(file.inode, |it| it.ino());
            if inode != file.inode {
                (file.inode, file.unread) = (inode, Some(0));
            }
            if let Some(start) = file.unread.take()
                && let Ok(bytes) = fs::read(&file.tap.file)
            {
                self.copy_lines(index, process, bytes.get(start..).unwrap_or_default());
            }
        }
    }

    /// Copies the bytes that a call is about to write to a file, if that is tapped.
    pub(crate) fn tap(&mut self, call: &Call, (device, inode): FileId) {
        let taps = &mut self.containers.taps;
        let Some(index) = taps.files.iter().position(|file| file.inode == inode) else {
            return;
        };
        let status = fs::metadata(&taps.files[index].tap.file).ok();
        let Some(status) = status.filter(|it| it.dev() == device) else {
            return;
        };

        if let Some(Ok(bytes)) = Buffers::written_by(call).map(|it| it.gather(0, usize::MAX)) {
            self.copy_lines(index, call.process, &bytes);
        } else {
            (taps.files[index].unread, taps.suspect) =
                (Some(status.len() as usize), Some(call.process));
        }
    }

    /// Adds bytes of a process to the log of a file.
    fn copy_lines(&mut self, index: usize, process: i32, new: &[u8]) {
        let now_us = self.since_beginning() / 1_000;
        let Taps {
            files, unfinished, ..
        } = &mut self.containers.taps;
        let tap = &files[index].tap;

        let mut bytes = unfinished.remove(&process).unwrap_or_default();
        bytes.extend(new);
        let mut lines = Vec::new();
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            // Scripts may end their only message without a newline.
            let is_complete = line.ends_with(b"\n")
                || line.len() >= LINE_BYTES_MAX
                || line.ends_with(b"}")
                    && serde_json::from_slice::<serde::de::IgnoredAny>(line).is_ok();
            if is_complete {
                lines.extend(format!("{now_us} {} ", tap.host).bytes());
                lines.extend(line.trim_ascii_end().iter().chain(b"\n"));
            } else {
                unfinished.insert(process, line.to_vec());
            }
        }

        // This fails only if the world's folder is full, and then the program's own write fails too.
        let log = File::options().create(true).append(true).open(&tap.log);
        let _ = log.and_then(|mut log| log.write_all(&lines));
    }
}
