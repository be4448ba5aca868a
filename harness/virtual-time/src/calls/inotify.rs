//! inotify. The supervisor has the real instance, and moves its events to the program's object after every turn.
//!
//! Linux reports an event during the call that causes it, so events arrive at the same point in every run. Watches on
//! the machine's read-only files report nothing, because their events could come from outside the world.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;
use std::os::fd::RawFd;

use nix::errno::Errno;
use nix::libc;
use nix::sys::statvfs::{FsFlags, statvfs};
use zerocopy::{FromBytes, IntoBytes};

use super::files::resolve_path;
use super::{Call, CallResult, Reply, check_flags};
use crate::abi::InotifyEvent;
use crate::kernel::Kind;
use crate::memory::Ptr;
use crate::supervisor::{Supervisor, system};

/// Linux's default for `max_queued_events`.
const QUEUE_MAX: usize = 16_384;

#[derive(Debug)]
pub(crate) struct Inotify {
    file: File,
    /// The watches on read-only files.
    muted: BTreeSet<i32>,
    /// Our numbers for the cookies of renames. Linux counts the renames of the whole machine.
    cookies: BTreeMap<u32, u32>,
}

pub(super) fn inotify_init1(supervisor: &mut Supervisor, _: &Call, flags: i32) -> CallResult {
    check_flags(flags, libc::IN_CLOEXEC | libc::IN_NONBLOCK)?;
    let inotify = Inotify {
        file: system::inotify()?.into(),
        muted: BTreeSet::new(),
        cookies: BTreeMap::new(),
    };
    let id = supervisor.kernel.create(Kind::FileEvents([].into()));
    supervisor.inotify.insert(id, inotify);
    Ok(supervisor.open_as(id, flags))
}

fn instance_of<'a>(
    supervisor: &'a mut Supervisor,
    call: &Call,
    descriptor: RawFd,
) -> Result<&'a mut Inotify, Errno> {
    let id = supervisor.object_or(call, descriptor, Errno::EINVAL)?;
    supervisor.inotify.get_mut(&id).ok_or(Errno::EINVAL)
}

pub(super) fn inotify_add_watch(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    path: Ptr,
    mask: u32,
) -> CallResult {
    let inotify = instance_of(supervisor, call, descriptor)?;
    let path = path.read_string()?;
    if path.is_empty() {
        return Err(Errno::ENOENT);
    }
    let path = resolve_path(call, libc::AT_FDCWD, &path);
    let watch = system::add_watch(&inotify.file, &path, mask)?;
    if statvfs(&path).is_ok_and(|disk| disk.flags().contains(FsFlags::ST_RDONLY)) {
        inotify.muted.insert(watch);
    }
    Ok(Reply::Result(watch.into()))
}

pub(super) fn inotify_rm_watch(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    watch: i32,
) -> CallResult {
    let inotify = instance_of(supervisor, call, descriptor)?;
    system::remove_watch(&inotify.file, watch)?;
    Ok(Reply::Result(0))
}

impl Inotify {
    fn take_events(&mut self) -> Vec<Vec<u8>> {
        let mut bytes = Vec::new();
        // This ends with `EAGAIN`.
        let mut block = [0; 4096];
        while let Ok(count @ 1..) = self.file.read(&mut block) {
            bytes.extend(&block[..count]);
        }

        let (mut rest, mut events) = (bytes.as_slice(), Vec::new());
        while let Ok((mut event, after)) = InotifyEvent::read_from_prefix(rest) {
            let (name, after) = after.split_at(event.name_length as usize);
            if event.cookie != 0 {
                let next = self.cookies.len() as u32 + 1;
                event.cookie = *self.cookies.entry(event.cookie).or_insert(next);
            }
            if !self.muted.contains(&event.watch) || event.mask == libc::IN_IGNORED {
                events.push([event.as_bytes(), name].concat());
            }
            rest = after;
        }
        events
    }
}

impl Supervisor {
    pub(crate) fn collect_file_events(&mut self) {
        let kernel = &mut self.kernel;
        self.inotify.retain(|id, _| kernel.find(*id).is_some());
        for (id, inotify) in self.inotify.iter_mut() {
            for mut event in inotify.take_events() {
                let Kind::FileEvents(queue) = &mut kernel.object(*id).kind else {
                    continue;
                };
                if queue.len() >= QUEUE_MAX {
                    let overflow = InotifyEvent {
                        watch: -1,
                        mask: libc::IN_Q_OVERFLOW,
                        ..InotifyEvent::default()
                    };
                    event = overflow.as_bytes().to_vec();
                }
                // Linux merges an event with an equal one that has not been read.
                if queue.back() != Some(&event) {
                    queue.push_back(event);
                    kernel.change(*id);
                }
            }
        }
    }
}
