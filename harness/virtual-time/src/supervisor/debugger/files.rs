//! Lets gdb read files as a process sees them: its program, its libraries, and `/proc`. They may exist only in the world.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;

use nix::libc;
use rustix::fs::{Mode, OFlags, ResolveFlags, openat2};

use super::packets::{PACKET_MAX, from_hex, numbers};

/// The files that gdb has opened. Their positions are their descriptors.
#[derive(Debug, Default)]
pub(super) struct OpenFiles(Vec<Option<File>>);

/// Opens a file for reading, below the root folder of a thread.
pub(super) fn open(thread: i32, path: &Path) -> io::Result<File> {
    if path.starts_with("/proc") {
        return File::open(path);
    }
    let root = File::open(format!("/proc/{thread}/root"))?;
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK;
    Ok(openat2(root, path, flags, Mode::empty(), ResolveFlags::IN_ROOT)?.into())
}

fn with_data(data: &[u8]) -> Vec<u8> {
    [format!("F{:x};", data.len()).as_bytes(), data].concat()
}

impl OpenFiles {
    /// Answers a `vFile` request, such as `pread:0,4000,0`.
    pub(super) fn answer(&mut self, thread: i32, request: &str) -> Vec<u8> {
        let (operation, arguments) = request.split_once(':').unwrap_or((request, ""));
        let reply = self.carry_out(thread, operation, arguments);
        reply.unwrap_or_else(|error| {
            let number = error.raw_os_error().unwrap_or(libc::EINVAL);
            format!("F-1,{number:x}").into_bytes()
        })
    }

    fn carry_out(&mut self, thread: i32, operation: &str, arguments: &str) -> io::Result<Vec<u8>> {
        let invalid = || io::Error::from_raw_os_error(libc::EINVAL);
        let (first, rest) = arguments.split_once(',').unwrap_or((arguments, ""));
        let name = from_hex(first).unwrap_or_default();
        let path = Path::new(OsStr::from_bytes(&name));
        let slot = numbers(first).and_then(|[index]| self.0.get_mut(index as usize));

        Ok(match (operation, slot) {
            ("setfs", _) => b"F0".to_vec(),
            ("open", _) if numbers(rest) != Some([0]) => {
                return Err(io::Error::from_raw_os_error(libc::EROFS));
            }
            ("open", _) => {
                self.0.push(Some(open(thread, path)?));
                format!("F{:x}", self.0.len() - 1).into_bytes()
            }
            ("readlink", _) => with_data(&fs::read_link(path)?.into_os_string().into_vec()),
            ("pread", Some(Some(file))) => {
                let [count, offset] = numbers(rest).ok_or_else(invalid)?;
                let mut data = vec![0; PACKET_MAX.min(count as usize)];
                let length = file.read_at(&mut data, offset)?;
                with_data(&data[..length])
            }
            ("fstat", Some(Some(file))) => {
                let (status, mut data) = (file.metadata()?, [0; 64]);
                data[8..12].copy_from_slice(&status.mode().to_be_bytes());
                data[28..36].copy_from_slice(&status.size().to_be_bytes());
                with_data(&data)
            }
            ("close", Some(file)) => {
                *file = None;
                b"F0".to_vec()
            }
            ("pread" | "fstat" | "close", _) => return Err(invalid()),
            _ => Vec::new(),
        })
    }
}
