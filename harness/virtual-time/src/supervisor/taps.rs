//! Copies the lines that programs write to [tapped](Tap) files.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;

use super::Supervisor;
use super::output::written;
use crate::calls::Call;
use crate::containers::Tap;
use crate::kernel::FileId;
use crate::map::Map;

/// The longest line that is copied whole.
const LINE_BYTES_MAX: usize = 16 << 20;

#[derive(Debug, Default)]
pub(super) struct Taps {
    /// The files with their inodes. Their devices change when a snapshot is restored.
    files: Vec<(u64, Tap)>,
    /// For each process, the line that it has begun.
    unfinished: Map<i32, Vec<u8>>,
}

impl Taps {
    pub(super) fn add(&mut self, tap: Tap) -> io::Result<()> {
        self.files.push((fs::metadata(&tap.file)?.ino(), tap));
        Ok(())
    }
}

impl Supervisor {
    /// Copies the bytes that a call is about to write to a file, if that is tapped.
    pub(crate) fn tap(&mut self, call: &Call, (device, inode): FileId) {
        let now_us = self.since_beginning() / 1_000;
        let Taps { files, unfinished } = &mut self.containers.taps;
        let is_it = |(known, tap): &&(u64, Tap)| {
            *known == inode && fs::metadata(&tap.file).is_ok_and(|it| it.dev() == device)
        };
        let Some((_, tap)) = files.iter().find(is_it) else {
            return;
        };
        let Some(Ok(new)) = written(call).map(|it| it.gather(call.thread, 0, LINE_BYTES_MAX))
        else {
            return;
        };

        let mut bytes = unfinished.remove(&call.process).unwrap_or_default();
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
                unfinished.insert(call.process, line.to_vec());
            }
        }

        // This fails only if the world's folder is full, and then the program's own write fails too.
        let log = File::options().create(true).append(true).open(&tap.log);
        let _ = log.and_then(|mut log| log.write_all(&lines));
    }
}
