//! inotify. The supervisor has the real instance, and moves its events to the program's object after every turn.
//!
//! Linux reports an event during the call that causes it, so events arrive at the same point in every run. Watches on
//! the machine's read-only files report nothing, because their events could come from outside the world.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;

use nix::errno::Errno;
use nix::libc;
use nix::sys::statvfs::{FsFlags, statvfs};

use super::files::seen_by;
use super::{Call, Reply, field};
use crate::kernel::Kind;
use crate::memory;
use crate::supervisor::{Supervisor, system};

/// The length of an `inotify_event` without its name.
const EVENT: usize = 16;
/// Linux's default for `max_queued_events`.
const QUEUE_MAX: usize = 16_384;

#[derive(Debug)]
pub(crate) struct Inotify {
    file: File,
    /// The watches on read-only files.
    muted: BTreeSet<i32>,
    /// Our numbers for the cookies of renames. Linux counts the renames of the whole machine.
    cookies: BTreeMap<[u8; 4], u32>,
}

pub(super) fn init(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let inotify = Inotify {
        file: system::inotify()?.into(),
        muted: BTreeSet::new(),
        cookies: BTreeMap::new(),
    };
    let id = world.kernel.create(Kind::FileEvents([].into()));
    world.inotify.insert(id, inotify);
    let has_flags = call.number == libc::SYS_inotify_init1 as u64;
    Ok(world.open_as(id, if has_flags { call.arguments[0] } else { 0 }))
}

fn own<'a>(world: &'a mut Supervisor, call: &Call) -> Result<&'a mut Inotify, Errno> {
    let id = world.object_or(call, call.arguments[0], Errno::EINVAL)?;
    world.inotify.get_mut(&id).ok_or(Errno::EINVAL)
}

pub(super) fn add_watch(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let inotify = own(world, call)?;
    let path = memory::read_text(call.thread, call.arguments[1])?;
    if path.is_empty() {
        return Err(Errno::ENOENT);
    }
    let path = seen_by(call, libc::AT_FDCWD, &path);
    let watch = system::add_watch(&inotify.file, &path, call.arguments[2] as u32)?;
    if statvfs(&path).is_ok_and(|disk| disk.flags().contains(FsFlags::ST_RDONLY)) {
        inotify.muted.insert(watch);
    }
    Ok(Reply::Result(watch.into()))
}

pub(super) fn remove_watch(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let inotify = own(world, call)?;
    system::remove_watch(&inotify.file, call.int(1))?;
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
        while let (Ok(watch), Ok(mask), Ok(cookie), Ok(length)) = (
            field(rest, 0),
            field(rest, 4),
            field(rest, 8),
            field(rest, 12),
        ) {
            let (event, after) = rest.split_at(EVENT + u32::from_ne_bytes(length) as usize);
            let mut event = event.to_vec();
            if cookie != [0; 4] {
                let next = self.cookies.len() as u32 + 1;
                event[8..12]
                    .copy_from_slice(&self.cookies.entry(cookie).or_insert(next).to_ne_bytes());
            }
            if !self.muted.contains(&i32::from_ne_bytes(watch))
                || u32::from_ne_bytes(mask) == libc::IN_IGNORED
            {
                events.push(event);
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
                    event = [u32::MAX, libc::IN_Q_OVERFLOW, 0, 0]
                        .map(u32::to_ne_bytes)
                        .concat();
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
