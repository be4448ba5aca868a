//! Checkpoints: a world returns to an earlier moment without being rebuilt.
//!
//! For example, a node waits for input. A checkpoint makes it fork, and the fork never runs. Later the node is ended, and
//! the fork forks again under the node's id. That takes a few milliseconds, and restoring a [snapshot](super) tens.
//!
//! | state | is kept by |
//! |---|---|
//! | memory, descriptors, signal actions | the fork |
//! | registers, and what a fork does not inherit | an [image](ThreadImage) of the thread |
//! | clocks, pipes, sockets, timers | a copy of the supervisor's data |
//! | the world's folder, offsets of open files | a [listing](super::listing) |
//!
//! So the world must have only two processes: the watching program, which is not rewound, and its child with one thread.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::PathBuf;

use nix::libc;
use nix::unistd::{Pid, getpgid, getsid};
use syscalls::Sysno;

use super::image::ThreadImage;
use super::listing::{Listing, OpenFile};
use super::{LAST_ID, unsupported};
use crate::FOLDER;
use crate::calls::status::FileStatus;
use crate::id_map::IdMap;
use crate::kernel::{Futexes, Kernel};
use crate::supervisor::batch::Batch;
use crate::supervisor::maps::MapsLine;
use crate::supervisor::mounts::SHARED_MEMORY;
use crate::supervisor::system::{self, Status, Until};
use crate::supervisor::waits::Waits;
use crate::supervisor::{Process, Stopped, Supervisor, Thread};

/// The checkpoints of a world.
#[derive(Default)]
pub(in crate::supervisor) struct Checkpoints {
    /// By the id of their fork.
    saved: BTreeMap<i32, Checkpoint>,
    /// The folder with the world's changes below `/tmp`.
    pub(super) layers: PathBuf,
    /// The last mappings that were found to survive a fork.
    forkable_maps: String,
    /// True if time has run backwards in this turn.
    pub(in crate::supervisor) has_rewound: bool,
}

impl std::fmt::Debug for Checkpoints {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.saved.keys()).finish()
    }
}

struct Checkpoint {
    process: i32,
    group: i32,
    thread: ThreadImage,
    last_id: String,
    data: Data,
    folder: Listing,
    open_files: Vec<OpenFile>,
    /// The files elsewhere. They cannot be rewound, so they must not change.
    outside: [Listing; 2],
}

/// The parts of the supervisor on which the behaviour of such a world depends.
#[derive(Clone)]
struct Data {
    kernel: Kernel,
    futexes: Futexes,
    threads: IdMap<i32, Thread>,
    processes: IdMap<i32, Process>,
    waits: Waits,
    file_status: FileStatus,
}

/// Makes a stopped process fork a sibling with this id, which stays stopped.
fn fork_as(process: i32, id: i32) -> io::Result<()> {
    fs::write(LAST_ID, (id - 1).to_string())?;
    let created = Batch::one(
        process,
        Sysno::clone,
        &[(libc::CLONE_PARENT | libc::SIGCHLD) as u64],
    )? as i32;
    if created != id {
        kill(created);
        return unsupported(format!("process {id} has become process {created}"));
    }
    Ok(())
}

/// Ends a process that the scheduler does not know. Its parent has to wait for it.
fn kill(id: i32) {
    let _ = system::send(id, id, libc::SIGKILL);
    while !matches!(system::wait_for(id), Ok(Status::Ended { .. }) | Err(_)) {
        let _ = system::resume(id, Until::NextStop, 0);
    }
}

impl Checkpoints {
    fn outside(&self) -> io::Result<[Listing; 2]> {
        Ok([
            Listing::of(&self.layers)?,
            Listing::of(SHARED_MEMORY.as_ref())?,
        ])
    }

    /// Fails if a fork would share some memory with the process, or lack some.
    fn check_memory(&mut self, process: i32) -> io::Result<()> {
        let maps = fs::read_to_string(format!("/proc/{process}/maps"))?;
        if maps == self.forkable_maps {
            return Ok(());
        }

        let mut lines = maps.lines().filter_map(MapsLine::parse);
        if lines.any(|it| it.access.starts_with("rw") && it.access.ends_with('s') && !it.is_kept())
        {
            return unsupported("the process has shared memory");
        }
        let details = fs::read_to_string(format!("/proc/{process}/smaps"))?;
        let flags = details
            .lines()
            .filter_map(|line| line.strip_prefix("VmFlags:"));
        if flags
            .flat_map(str::split_whitespace)
            .any(|flag| matches!(flag, "dc" | "wf"))
        {
            return unsupported("the process has memory that a fork does not get");
        }

        self.forkable_maps = maps;
        Ok(())
    }
}

impl Supervisor {
    /// Returns the only child of the watching program, if a fork and the [`Data`] have all of the world's state.
    fn lone_child(&self) -> io::Result<i32> {
        let has_devices = self.disks.is_some()
            || !self.containers.is_empty()
            || !self.nodes.is_empty()
            || !self.inotify.is_empty();
        if has_devices || self.debugger.is_some() || !self.first_watches {
            return unsupported("the world has disks, containers, watched files or a debugger");
        }

        let others = Vec::from_iter(self.threads.iter().filter(|(id, _)| **id != self.first));
        let [(id, thread)] = others[..] else {
            return unsupported("the world has several threads");
        };
        let is_child = self
            .processes
            .get(id)
            .is_some_and(|it| it.parent == self.first);
        if !is_child
            || !matches!(thread.stopped, Stopped::AtCall(..))
            || getsid(Some(Pid::from_raw(*id)))?.as_raw() == *id
        {
            return unsupported("the thread is not that of a waiting child");
        }

        for is_shared in [false, true] {
            if !system::queued_signals(*id, is_shared)?.is_empty() {
                return unsupported("the process has a pending signal");
            }
        }
        Ok(*id)
    }

    /// Saves the world in a fork with this id. If that fails, the world goes on unchanged.
    pub(crate) fn save_checkpoint(&mut self, fork: i32) -> io::Result<()> {
        let process = self.lone_child()?;
        self.checkpoints.check_memory(process)?;
        let mut open_files = Vec::new();
        for id in [self.first, process] {
            let simulated = self.processes.get(&id).map(|it| &it.descriptors);
            open_files.extend(OpenFile::all(id, |number| {
                simulated.is_some_and(|it| it.contains_key(&number))
            })?);
        }

        let (folder, outside) = (Listing::of(FOLDER.as_ref())?, self.checkpoints.outside()?);
        let (group, last_id) = (
            getpgid(Some(Pid::from_raw(process)))?.as_raw(),
            fs::read_to_string(LAST_ID)?,
        );

        // The fork leaves the group, or else the id of the process would never be free again.
        let thread = ThreadImage::save(process)?;
        let forked = fork_as(process, fork).and_then(|()| Batch::one(fork, Sysno::setpgid, &[]));
        thread.restore(process)?;
        fs::write(LAST_ID, &last_id)?;
        forked?;

        let data = Data {
            kernel: self.kernel.clone(),
            futexes: self.futexes.clone(),
            threads: self.threads.clone(),
            processes: self.processes.clone(),
            waits: self.waits.clone(),
            file_status: self.file_status.clone(),
        };
        let checkpoint = Checkpoint {
            process,
            group,
            thread,
            last_id,
            data,
            folder,
            open_files,
            outside,
        };
        self.checkpoints.saved.insert(fork, checkpoint);
        Ok(())
    }

    /// Returns to a checkpoint. The watching program must have ended its child, and waited for it. If this fails, the
    /// world cannot go on.
    pub(crate) fn rewind(&mut self, fork: i32) -> io::Result<()> {
        let saved = self
            .checkpoints
            .saved
            .get(&fork)
            .ok_or(io::ErrorKind::NotFound)?;
        if self.threads.iter().any(|(id, _)| *id != self.first) || !self.inotify.is_empty() {
            return unsupported("another program is still running");
        }
        if self.checkpoints.outside()? != saved.outside {
            return unsupported("files outside the world's folder have changed");
        }

        let mut data = saved.data.clone();
        let moved = saved.folder.restore(FOLDER.as_ref(), &saved.open_files)?;
        data.file_status.move_files(&moved);

        fork_as(fork, saved.process)?;
        Batch::one(saved.process, Sysno::setpgid, &[0, saved.group as u64])?;
        saved.thread.restore(saved.process)?;
        fs::write(LAST_ID, &saved.last_id)?;
        saved.open_files.iter().try_for_each(OpenFile::seek)?;

        // The watching program is in the middle of this call.
        if let Some(watcher) = self.threads.remove(&self.first) {
            data.threads.insert(self.first, watcher);
        }
        Data {
            kernel: self.kernel,
            futexes: self.futexes,
            threads: self.threads,
            processes: self.processes,
            waits: self.waits,
            file_status: self.file_status,
        } = data;
        self.checkpoints.has_rewound = true;
        Ok(())
    }

    /// Ends the fork of a checkpoint.
    pub(crate) fn drop_checkpoint(&mut self, fork: i32) {
        if self.checkpoints.saved.remove(&fork).is_some() {
            kill(fork);
        }
    }
}
