//! Opening, syncing and locking files. The kernel handles them, except for FIFOs, random devices and texts about the
//! machine.

use std::ffi::OsStr;
use std::fs;
use std::os::fd::RawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;

use super::{Call, CallResult, Reply};
use crate::kernel::{Kind, ObjectId, PipeId};
use crate::memory::{self, Ptr};
use crate::supervisor::{After, Awaited, Supervisor, TEXT_FILE, TEXT_FILE_NAME};
use crate::{containers, hosts};

/// The pause between two attempts to take a file lock.
const LOCK_PAUSE: u64 = 1_000_000;

/// The names of standard output and standard error.
const OUTPUTS: [&str; 6] = [
    "/dev/stdout",
    "/dev/stderr",
    "/dev/fd/1",
    "/dev/fd/2",
    "/proc/self/fd/1",
    "/proc/self/fd/2",
];

/// Returns the link in /proc to the folder at which a relative path begins.
fn folder_link(call: &Call, folder: i32) -> PathBuf {
    match folder {
        libc::AT_FDCWD => format!("/proc/{}/cwd", call.thread).into(),
        folder => format!("/proc/{}/fd/{folder}", call.thread).into(),
    }
}

/// Returns a path by which the supervisor reaches the file that a program means.
pub(crate) fn resolve_path(call: &Call, folder: i32, path: &[u8]) -> PathBuf {
    let path = Path::new(OsStr::from_bytes(path));
    if let Ok(own) = path.strip_prefix("/proc/self") {
        return Path::new(&format!("/proc/{}", call.process)).join(own);
    }
    let root = PathBuf::from(format!("/proc/{}/root", call.thread));
    match (
        in_other_root(call, &root, folder, path),
        path.strip_prefix("/"),
    ) {
        (Some(path), _) => path,
        (None, Ok(path)) => root.join(path),
        (None, Err(_)) => folder_link(call, folder).join(path),
    }
}

/// Follows the links to the folder of a file, if the caller has another root, at which absolute links begin.
fn in_other_root(call: &Call, root: &Path, folder: i32, path: &Path) -> Option<PathBuf> {
    let root = fs::read_link(root)
        .ok()
        .filter(|root| root.parent().is_some())?;
    let whole = if path.is_absolute() {
        path.to_owned()
    } else {
        let folder = fs::read_link(folder_link(call, folder)).ok()?;
        folder.strip_prefix(&root).ok()?.join(path)
    };
    let folder = containers::resolve(&root, whole.parent()?).ok()?;
    Some(folder.join(whole.file_name()?))
}

/// Returns the absolute path of an argument.
fn absolute_path(call: &Call, folder: RawFd, path: Ptr) -> Result<PathBuf, Errno> {
    let text = path.read_string()?;
    let path = PathBuf::from(OsStr::from_bytes(&text));
    if path.is_absolute() {
        return Ok(path);
    }
    let folder = fs::read_link(folder_link(call, folder));
    Ok(folder.map_or(path.clone(), |folder| folder.join(path)))
}

pub(super) fn openat(
    supervisor: &mut Supervisor,
    call: &Call,
    folder: RawFd,
    pathname: Ptr,
    flags: i32,
    mode: u64,
) -> CallResult {
    let path = absolute_path(call, folder, pathname)?;
    if let Some(end) = supervisor
        .threads
        .get(&call.thread)
        .and_then(|thread| thread.opening)
    {
        return supervisor.await_peer(call, end, flags);
    }
    if flags & (libc::O_PATH | libc::O_DIRECTORY) != 0 {
        return Ok(Reply::Kernel);
    }

    let name = path.to_str().unwrap_or_default();
    if let Some(id) = supervisor.object_at(name, call.process) {
        return match supervisor.kernel.object(id).kind {
            Kind::Pipe(end) => supervisor.open_fifo(call, end.pipe, flags, false),
            Kind::Random => supervisor.open_object(Kind::Random, flags),
            _ => Err(Errno::ENXIO),
        };
    }
    match name {
        "/dev/urandom" | "/dev/random"
            if flags & libc::O_CREAT != 0 && flags & libc::O_EXCL != 0 =>
        {
            return Err(Errno::EEXIST);
        }
        "/dev/urandom" | "/dev/random" => return supervisor.open_object(Kind::Random, flags),
        hosts::FILE => return supervisor.open_object(supervisor.hosts_file(), flags),
        _ => {}
    }
    if let Some(text) = supervisor.text_of(name, call) {
        return supervisor.open_text(call, text, flags);
    }
    // The output of a container is a pipe elsewhere, so its programs do not expect to empty a log by `> /dev/stderr`.
    if supervisor.root_of(call).is_some() && OUTPUTS.contains(&name) {
        let appending = flags & !libc::O_TRUNC | libc::O_APPEND;
        let arguments = [folder as u64, pathname.address, appending as u64, mode];
        return Ok(Reply::instead(libc::SYS_openat, &arguments, After::Nothing));
    }
    // Paths below these folders are not real files.
    let special = ["/proc", "/sys", "/dev"];
    if special.iter().any(|it| path.starts_with(it)) && !path.starts_with("/dev/shm") {
        return Ok(Reply::Kernel);
    }

    let path = match (supervisor.root_of(call), path.strip_prefix("/")) {
        (Some(root), Ok(inside)) => {
            let inside = path.strip_prefix(root).unwrap_or(inside);
            containers::resolve(root, inside).unwrap_or_else(|_| root.join(inside))
        }
        _ => path,
    };
    let found = fs::metadata(&path);
    if flags & libc::O_EXCL == 0
        && let Ok(file) = &found
        && file.file_type().is_fifo()
        && !(flags & libc::O_NOFOLLOW != 0 && path.is_symlink())
    {
        let pipe = supervisor.kernel.pipe_of(Some((file.dev(), file.ino())));
        return supervisor.open_fifo(call, pipe, flags, true);
    }
    if flags & libc::O_ACCMODE != libc::O_RDONLY && (found.is_ok() || flags & libc::O_CREAT != 0) {
        supervisor.note_write(call, &path);
    }
    // The outcome lists the files that a run used, so that a replay can tell which of them has changed.
    if !path.starts_with("/dev") {
        supervisor.files.insert(path);
    }
    let is_new = flags & libc::O_CREAT != 0 && found.is_err();
    if is_new || flags & libc::O_TRUNC != 0 {
        return Ok(Reply::KernelThen(After::Created { is_new }));
    }
    Ok(Reply::Kernel)
}

pub(super) fn chroot(_: &mut Supervisor, _: &Call) -> CallResult {
    Ok(Reply::KernelThen(After::RootChanged))
}

impl Supervisor {
    pub(crate) fn follow_root(&mut self, call: &Call) {
        let root = fs::read_link(format!("/proc/{}/root", call.thread)).ok();
        self.process_mut(call).root = root.filter(|root| root.parent().is_some());
    }

    pub(crate) fn root_of(&self, call: &Call) -> Option<&Path> {
        self.processes.get(&call.process)?.root.as_deref()
    }

    /// Opens a text as a real file, so that the program can also seek in it.
    fn open_text(&mut self, call: &Call, text: String, flags: i32) -> CallResult {
        let flags = flags & libc::O_CLOEXEC;
        // The name is in the clock page, which a program may lack.
        if self.root_of(call).is_some()
            || memory::read(call.thread, TEXT_FILE_NAME, 1).is_err()
            || fs::write(TEXT_FILE, &text).is_err()
        {
            let text = text.into_bytes();
            return self.open_object(Kind::Text { text, read: 0 }, flags);
        }
        let arguments = [libc::AT_FDCWD as u64, TEXT_FILE_NAME, flags as u64];
        Ok(Reply::instead(
            libc::SYS_openat,
            &arguments,
            After::TextOpened,
        ))
    }

    /// Opens another end of a pipe. If the pipe `is_named`, a blocking call waits until the other side is open too.
    fn open_fifo(&mut self, call: &Call, pipe: PipeId, flags: i32, is_named: bool) -> CallResult {
        let access = flags & libc::O_ACCMODE;
        let id = self
            .kernel
            .open_pipe(pipe, access != libc::O_WRONLY, access != libc::O_RDONLY);
        if is_named {
            self.await_peer(call, id, flags)
        } else {
            Ok(self.open_as(id, flags))
        }
    }

    fn await_peer(&mut self, call: &Call, id: ObjectId, flags: i32) -> CallResult {
        let end = self.kernel.pipe_end(id).ok_or(Errno::EBADF)?;
        let is_alone = !self.kernel.has_met_partner(end);
        let waits = is_alone && flags & libc::O_NONBLOCK == 0;
        if let Some(thread) = self.threads.get_mut(&call.thread) {
            thread.opening = waits.then_some(id);
        }

        if waits {
            return self.wait_for_object(call, id, None);
        }
        if is_alone && !end.reads {
            self.kernel.release(id);
            return Err(Errno::ENXIO);
        }
        Ok(self.open_as(id, flags))
    }

    /// Returns the object that a path such as `/dev/fd/5`, `/dev/stdin` or `/proc/7/fd/5` names.
    pub(super) fn object_at(&self, path: &str, own: i32) -> Option<ObjectId> {
        let streams = ["/dev/stdin", "/dev/stdout", "/dev/stderr"];
        let (process, descriptor) =
            if let Some(number) = streams.iter().position(|name| *name == path) {
                (own, number as i32)
            } else if let Some(number) = path.strip_prefix("/dev/fd/") {
                (own, number.parse().ok()?)
            } else {
                let (process, number) = path.strip_prefix("/proc/")?.split_once("/fd/")?;
                let process = if process.ends_with("self") {
                    own
                } else {
                    process.parse().ok()?
                };
                (process, number.parse().ok()?)
            };
        Some(
            self.processes
                .get(&process)?
                .descriptors
                .get(&descriptor)?
                .object,
        )
    }

    fn name_of_descriptor(&self, path: &str, own: i32) -> Option<String> {
        let id = self
            .object_at(path, own)
            .filter(|_| path.contains("/fd/"))?;
        match self.kernel.pipe_end(id) {
            Some(end) => Some(format!("pipe:[{}]", end.pipe)),
            None => self
                .kernel
                .socket(id)
                .ok()
                .map(|_| format!("socket:[{id}]")),
        }
    }

    /// Asks for a lock by a call that does not wait, because no other thread could run while one waits in the kernel.
    /// If the lock is taken, the thread pauses and asks again.
    pub(super) fn try_lock(&mut self, call: &Call, arguments: &[u64]) -> CallResult {
        let now = self.kernel.now;
        if let Some(thread) = self.threads.get_mut(&call.thread)
            && std::mem::take(&mut thread.found_locked)
        {
            return self.wait_until(call, Awaited::Time, |_| Ok(now + LOCK_PAUSE));
        }
        Ok(Reply::instead(call.canonical, arguments, After::Retry))
    }
}

/// Names what a descriptor stands for. The kernel would name its stand-in.
pub(super) fn readlinkat(
    supervisor: &mut Supervisor,
    call: &Call,
    folder: RawFd,
    path: Ptr,
    buffer: Ptr,
    room: usize,
) -> CallResult {
    let path = absolute_path(call, folder, path)?;
    let named = path
        .to_str()
        .and_then(|path| supervisor.name_of_descriptor(path, call.process));
    let Some(name) = named else {
        return Ok(Reply::Kernel);
    };
    if room as i32 <= 0 {
        return Err(Errno::EINVAL);
    }
    let length = name.len().min(room);
    buffer.write_array(&name.as_bytes()[..length])?;
    Ok(Reply::Result(length as i64))
}

/// Lets the kernel change a disk. The thread stops only so that the disks of [nodes](crate::nodes) learn of it.
pub(super) fn change(_: &mut Supervisor, _: &Call) -> CallResult {
    Ok(Reply::Kernel)
}

pub(super) fn mkdirat(
    supervisor: &mut Supervisor,
    call: &Call,
    folder: RawFd,
    pathname: Ptr,
) -> CallResult {
    if let Some(path) = absolute_path(call, folder, pathname)
        .ok()
        .filter(|it| !it.exists())
    {
        supervisor.note_write(call, &path);
    }
    Ok(Reply::Kernel)
}

pub(super) fn mmap(
    _: &mut Supervisor,
    _: &Call,
    _address: u64,
    _length: u64,
    protection: i32,
    flags: i32,
) -> CallResult {
    if protection & libc::PROT_EXEC != 0 && flags & (libc::MAP_SHARED | libc::MAP_ANONYMOUS) == 0 {
        return Ok(Reply::KernelThen(After::CodeMapped));
    }
    Ok(Reply::Kernel)
}

pub(super) fn sync(_: &mut Supervisor, _: &Call) -> CallResult {
    Ok(Reply::Result(0))
}

pub(super) fn flock(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    operation: i32,
) -> CallResult {
    if operation & libc::LOCK_NB != 0 {
        return Ok(Reply::Kernel);
    }
    let nonblocking = operation | libc::LOCK_NB;
    supervisor.try_lock(call, &[descriptor as u64, nonblocking as u64])
}
