//! Opening, syncing and locking files. The kernel handles them, except for FIFOs, random devices and texts about the
//! machine.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;

use super::{Call, Reply};
use crate::kernel::{Kind, ObjectId, PipeId};
use crate::memory;
use crate::supervisor::{After, Awaited, Supervisor, TEXT_FILE, TEXT_FILE_NAME};
use crate::{containers, hosts};

/// How long a thread waits before it asks again for a lock that is taken.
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
pub(crate) fn seen_by(call: &Call, folder: i32, path: &[u8]) -> PathBuf {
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
fn path(call: &Call, folder: i32, argument: usize) -> Result<PathBuf, Errno> {
    let text = memory::read_text(call.thread, call.arguments[argument])?;
    let path = PathBuf::from(OsStr::from_bytes(&text));
    if path.is_absolute() {
        return Ok(path);
    }
    let folder = fs::read_link(folder_link(call, folder));
    Ok(folder.map_or(path.clone(), |folder| folder.join(path)))
}

pub(super) fn open(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let (path, flags) = match call.number as i64 {
        libc::SYS_openat => (path(call, call.int(0), 1)?, call.int(2)),
        libc::SYS_creat => (
            path(call, libc::AT_FDCWD, 0)?,
            libc::O_CREAT | libc::O_WRONLY,
        ),
        _ => (path(call, libc::AT_FDCWD, 0)?, call.int(1)),
    };
    if let Some(end) = world
        .threads
        .get(&call.thread)
        .and_then(|thread| thread.opening)
    {
        return world.await_partner(call, end, flags);
    }
    if flags & (libc::O_PATH | libc::O_DIRECTORY) != 0 {
        return Ok(Reply::Kernel);
    }

    let name = path.to_str().unwrap_or_default();
    if let Some(id) = world.object_at(name, call.process) {
        return match world.kernel.object(id).kind {
            Kind::Pipe(end) => world.open_fifo(call, end.pipe, flags, false),
            Kind::Random => world.open_object(Kind::Random, flags as u64),
            _ => Err(Errno::ENXIO),
        };
    }
    match name {
        "/dev/urandom" | "/dev/random" => return world.open_object(Kind::Random, flags as u64),
        hosts::FILE => return world.open_object(world.hosts_file(), flags as u64),
        _ => {}
    }
    if let Some(text) = world.text_of(name, call) {
        return world.open_text(call, text, flags);
    }
    // The output of a container is a pipe elsewhere, so its programs do not expect to empty a log by `> /dev/stderr`.
    if world.root_of(call).is_some()
        && OUTPUTS.contains(&name)
        && call.number != libc::SYS_creat as u64
    {
        return Ok(appending(call, flags));
    }
    // Paths below these folders are not real files.
    if ["/proc", "/sys", "/dev"]
        .iter()
        .any(|other| path.starts_with(other))
        && !path.starts_with("/dev/shm")
    {
        return Ok(Reply::Kernel);
    }

    let path = match (world.root_of(call), path.strip_prefix("/")) {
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
    {
        let pipe = world.kernel.pipe_of(Some((file.dev(), file.ino())));
        return world.open_fifo(call, pipe, flags, true);
    }
    // The outcome lists the files that a run used, so that a replay can tell which of them has changed.
    if !path.starts_with("/dev") {
        world.files.insert(path);
    }
    let is_new = flags & libc::O_CREAT != 0 && found.is_err();
    if is_new || flags & libc::O_TRUNC != 0 {
        return Ok(Reply::KernelThen(After::Created { is_new }));
    }
    Ok(Reply::Kernel)
}

/// Makes a call open its file for appending, and not empty it.
fn appending(call: &Call, flags: i32) -> Reply {
    let mut arguments = call.arguments;
    let place = 1 + usize::from(call.number == libc::SYS_openat as u64);
    arguments[place] = (flags & !libc::O_TRUNC | libc::O_APPEND) as u64;
    Reply::Instead {
        number: call.number,
        arguments,
        then: After::Nothing,
    }
}

pub(super) fn chroot(_: &mut Supervisor, _: &Call) -> Result<Reply, Errno> {
    Ok(Reply::KernelThen(After::RootChanged))
}

impl Supervisor {
    pub(crate) fn follow_root(&mut self, call: &Call) {
        let root = fs::read_link(format!("/proc/{}/root", call.thread)).ok();
        self.processes.entry(call.process).or_default().root =
            root.filter(|root| root.parent().is_some());
    }

    fn root_of(&self, call: &Call) -> Option<&Path> {
        self.processes.get(&call.process)?.root.as_deref()
    }

    /// Opens a text as a real file, so that the program can also seek in it.
    fn open_text(&mut self, call: &Call, text: String, flags: i32) -> Result<Reply, Errno> {
        let flags = (flags & libc::O_CLOEXEC) as u64;
        // The name is in the clock page, which a program may lack.
        if self.root_of(call).is_some()
            || memory::read(call.thread, TEXT_FILE_NAME, 1).is_err()
            || fs::write(TEXT_FILE, &text).is_err()
        {
            let text = text.into_bytes();
            return self.open_object(Kind::Text { text, read: 0 }, flags);
        }
        Ok(Reply::Instead {
            number: libc::SYS_open as u64,
            arguments: [TEXT_FILE_NAME, flags, 0, 0, 0, 0],
            then: After::TextOpened,
        })
    }

    /// Opens another end of a pipe. If the pipe `is_named`, a blocking call waits until the other side is open too.
    fn open_fifo(
        &mut self,
        call: &Call,
        pipe: PipeId,
        flags: i32,
        is_named: bool,
    ) -> Result<Reply, Errno> {
        let access = flags & libc::O_ACCMODE;
        let id = self
            .kernel
            .open_pipe(pipe, access != libc::O_WRONLY, access != libc::O_RDONLY);
        if is_named {
            self.await_partner(call, id, flags)
        } else {
            Ok(self.open_as(id, flags as u64))
        }
    }

    fn await_partner(&mut self, call: &Call, id: ObjectId, flags: i32) -> Result<Reply, Errno> {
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
        Ok(self.open_as(id, flags as u64))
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
    pub(super) fn try_lock(&mut self, call: &Call, arguments: [u64; 6]) -> Result<Reply, Errno> {
        let now = self.kernel.now;
        if let Some(thread) = self.threads.get_mut(&call.thread)
            && std::mem::take(&mut thread.found_locked)
        {
            return self.wait_until(call, Awaited::Time, |_| Ok(now + LOCK_PAUSE));
        }
        Ok(Reply::Instead {
            number: call.number,
            arguments,
            then: After::Retry,
        })
    }
}

/// Names what a descriptor stands for. The kernel would name its stand-in.
pub(super) fn readlink(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let (path, out) = match call.number as i64 {
        libc::SYS_readlinkat => (path(call, call.int(0), 1)?, 2),
        _ => (path(call, libc::AT_FDCWD, 0)?, 1),
    };
    let named = path
        .to_str()
        .and_then(|path| world.name_of_descriptor(path, call.process));
    let Some(name) = named else {
        return Ok(Reply::Kernel);
    };
    let length = name.len().min(call.arguments[out + 1] as usize);
    memory::write(call.thread, call.arguments[out], &name.as_bytes()[..length])?;
    Ok(Reply::Result(length as i64))
}

/// Lets the kernel change a disk. The thread stops only so that the disks of [nodes](crate::nodes) learn of it.
pub(super) fn change(_: &mut Supervisor, _: &Call) -> Result<Reply, Errno> {
    Ok(Reply::Kernel)
}

pub(super) fn sync_all(_: &mut Supervisor, _: &Call) -> Result<Reply, Errno> {
    Ok(Reply::Result(0))
}

pub(super) fn flock(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    if call.int(1) & libc::LOCK_NB != 0 {
        return Ok(Reply::Kernel);
    }
    let mut arguments = call.arguments;
    arguments[1] |= libc::LOCK_NB as u64;
    world.try_lock(call, arguments)
}
