//! When files were last modified, in virtual time.
//!
//! Linux stamps a file with the real time, which no run would repeat. So the supervisor notes the virtual time whenever a
//! program creates a file or writes to it, and [`stat`](super::status) reports that.

use std::os::fd::RawFd;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::{fs, io};

use nix::libc;

use super::Call;
use super::files::resolve_path;
use crate::kernel::FileId;
use crate::memory::Ptr;
use crate::supervisor::Supervisor;

impl Supervisor {
    /// Notes that a call is about to modify an open file, if it is such a call.
    pub(crate) fn note_writing(&mut self, call: &Call) {
        self.refresh_taps(call);
        let descriptor = match (call.canonical, call.arguments) {
            (libc::SYS_write | libc::SYS_writev | libc::SYS_sendfile, _)
            | (libc::SYS_pwrite64 | libc::SYS_pwritev | libc::SYS_pwritev2, _)
            | (libc::SYS_ftruncate | libc::SYS_fallocate, _) => call.descriptor(),
            (libc::SYS_copy_file_range | libc::SYS_splice, [_, _, output, ..]) => output as RawFd,
            _ => return,
        };
        if self.object_of(call, descriptor).is_none()
            && let Some(file) = self.touch_descriptor(call, descriptor)
        {
            self.tap(call, file);
        }
    }

    /// Notes that a call has opened a file that it may have created or emptied. A new file also changes its folder.
    pub(crate) fn note_created(&mut self, call: &Call, descriptor: i32, is_new: bool) {
        self.touch_descriptor(call, descriptor);
        self.tap_new_file(call);
        if is_new
            && let Ok(path) = fs::read_link(format!("/proc/{}/fd/{descriptor}", call.thread))
            && let Some(folder) = path.parent()
        {
            self.touch(call, folder);
        }
    }

    /// Notes that a call sets the times of a file. If it has no `path`, the file is `folder` itself.
    pub(super) fn note_touched(&mut self, call: &Call, folder: i32, path: Ptr) {
        match path.read_string() {
            Ok(path) => {
                let path = resolve_path(call, folder, &path);
                let [_, _, _, flags, ..] = call.arguments;
                if call.canonical == libc::SYS_utimensat
                    && flags as i32 & libc::AT_SYMLINK_NOFOLLOW != 0
                {
                    self.note_modified(call, fs::symlink_metadata(path))
                } else {
                    self.touch(call, &path)
                }
            }
            Err(_) => self.touch_descriptor(call, folder),
        };
    }

    fn touch_descriptor(&mut self, call: &Call, descriptor: i32) -> Option<FileId> {
        self.touch(
            call,
            Path::new(&format!("/proc/{}/fd/{descriptor}", call.thread)),
        )
    }

    fn touch(&mut self, call: &Call, path: &Path) -> Option<FileId> {
        self.note_modified(call, fs::metadata(path))
    }

    /// Notes that a file is modified now, and returns its id.
    fn note_modified(&mut self, call: &Call, status: io::Result<fs::Metadata>) -> Option<FileId> {
        let file = status.ok().map(|it| (it.dev(), it.ino()))?;
        let date = self.date(call);
        self.file_status.modified.insert(file, date);
        Some(file)
    }
}
