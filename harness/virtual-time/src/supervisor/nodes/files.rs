//! Tells the disks of nodes about the changes and syncs of their files.
//!
//! A change in a node's folder goes to that node's disk, whoever makes it. A change in the shared folder goes to the
//! shared disk of its writer, so a power failure there loses only what that node wrote.

use std::fs;
use std::io;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;

use super::access::{Access, Action, DURABLE, status_of};
use super::points::Point;
use super::sight::refused;
use super::{MICROSECOND, Nodes, errno};
use crate::calls::Call;
use crate::hosts::{Host, NOWHERE};
use crate::journal::Kind;
use crate::kernel::Time;
use crate::nodes::{Disk, DiskCall, DiskKind, SyncScope};
use crate::supervisor::Supervisor;

const SECTOR: u64 = 512;

/// The node that a change belongs to, and which of its disks has the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place {
    /// The index of the node.
    pub(super) node: usize,
    pub(super) kind: DiskKind,
}

/// The last change that a sync covers, as counted by the disk and by the node.
pub(super) type Covers = (u64, u64);

/// A durable write to a mapped file, which can be synced only after it was made.
#[derive(Clone, Debug)]
pub(crate) struct LateSync {
    place: Place,
    file: PathBuf,
    bytes: Range<u64>,
}

/// What a change makes durable without a sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Saves {
    Nothing,
    /// Its own bytes, as with `O_DSYNC`.
    Data,
    /// Also the extended attributes of its file, as with `O_SYNC`.
    DataAndAttributes,
}

/// Makes a sync that takes no time.
fn sync_now(disk: &mut dyn Disk, scope: SyncScope<'_>) -> Result<(), Errno> {
    let last = disk.begin_sync(scope);
    disk.end_sync(scope, last).map_err(errno)
}

impl Nodes {
    pub(super) fn disk(&mut self, place: Place) -> Option<&mut (dyn Disk + 'static)> {
        let state = &mut self.nodes[place.node];
        match place.kind {
            DiskKind::Own => state.disk.as_deref_mut(),
            DiskKind::Shared => state.shared.as_deref_mut(),
        }
    }

    fn root_of(&self, place: Place) -> &Path {
        let node = &self.nodes[place.node].node;
        match (place.kind, &node.shared) {
            (DiskKind::Shared, Some(shared)) => &shared.root,
            _ => &node.folder,
        }
    }

    /// Returns the shared disks that have a file.
    fn sharing(&self, name: &Path) -> impl Iterator<Item = Place> {
        let kind = DiskKind::Shared;
        let has_file = |node: &usize| {
            let shared = self.nodes[*node].node.shared.as_ref();
            shared.is_some_and(|shared| name.starts_with(&shared.root))
        };
        (0..self.nodes.len())
            .filter(has_file)
            .map(move |node| Place { node, kind })
    }

    /// Returns the point of an access, if it is one at which faults are aimed.
    pub(super) fn point_of(&self, access: &Access, place: Place) -> Option<Point> {
        let verb = match access.action {
            Action::Write { .. } => "writing",
            Action::Resize(_) | Action::Allocate { .. } => "resizing",
            Action::Names { verb, .. } => verb,
            Action::Attribute { .. } => "changing an attribute of",
            Action::Map => return None,
            Action::Sync
            | Action::SyncData
            | Action::SyncRange(_)
            | Action::SyncDisk
            | Action::SyncMachine => "syncing",
        };
        let name = access.name.strip_prefix(self.root_of(place)).ok()?;
        let can_tear = access.scope().is_some() && self.nodes[place.node].can_tear;
        Some(Point::of_file(verb, name, can_tear))
    }

    /// Returns how long an access takes. A sync with nothing to write takes no time.
    pub(super) fn duration_of(&self, access: &Access, place: Place) -> Time {
        let state = &self.nodes[place.node];
        let mean_us = match access.action {
            Action::Write { .. } => self.timing.write_us,
            // Changes of memory are not counted.
            Action::SyncRange(_) => self.timing.sync_us,
            _ if access.scope().is_some() && state.synced < state.changes => self.timing.sync_us,
            _ => 0,
        };
        let mean = mean_us * MICROSECOND;
        mean / 2
            + self
                .draws
                .below(mean, state.node.host.into(), state.changes)
    }

    /// Begins an access, which may take time.
    pub(super) fn begin_access(&mut self, access: &Access, place: Place) -> Covers {
        let sync = self.disk(place).zip(access.scope());
        let last = sync.map_or(0, |(disk, scope)| disk.begin_sync(scope));
        (last, self.nodes[place.node].changes)
    }

    /// Ends a sync. It covers a shared file whoever wrote it.
    fn end_sync(
        &mut self,
        name: &Path,
        scope: SyncScope<'_>,
        place: Option<Place>,
        covers: Covers,
    ) -> Result<(), Errno> {
        let mut others: Vec<_> = self.sharing(name).collect();
        if let Some(place) = place {
            let state = &mut self.nodes[place.node];
            (state.synced, state.can_tear) = (state.synced.max(covers.1), false);
            if let Some(disk) = self.disk(place) {
                disk.end_sync(scope, covers.0).map_err(errno)?;
            }

            others.retain(|other| other.node != place.node);
        }
        others.into_iter().try_for_each(|other| {
            self.disk(other)
                .map_or(Ok(()), |disk| sync_now(disk, scope))
        })
    }

    /// Syncs the disks of a host's machine, apart from the one that is `done`. Those are the disks of its node, and any that
    /// it has written to. Programs without a host, such as a setup, are on all machines.
    fn sync_machine(&mut self, host: Host, done: Option<Place>) -> Result<(), Errno> {
        for node in 0..self.nodes.len() {
            let state = &self.nodes[node];
            if host != NOWHERE && host != state.node.host && !state.writers.contains(&host) {
                continue;
            }
            for kind in [DiskKind::Own, DiskKind::Shared] {
                let place = Place { node, kind };
                if done != Some(place)
                    && let Some(disk) = self.disk(place)
                {
                    sync_now(disk, SyncScope::All)?;
                }
            }
        }
        Ok(())
    }
}

impl Supervisor {
    /// Returns the node that an access belongs to, if there is one.
    pub(super) fn place_of(&self, call: &Call, access: &Access) -> Option<Place> {
        let nodes = &self.nodes.nodes;
        if let Some(node) = nodes
            .iter()
            .position(|it| access.name.starts_with(&it.node.folder))
        {
            return Some(Place {
                node,
                kind: DiskKind::Own,
            });
        }
        let host = self.host_of(call);
        self.nodes
            .sharing(&access.name)
            .find(|place| nodes[place.node].node.host == host)
    }

    /// Tells the disks of an asynchronous request that is carried out now. After an error, the request fails.
    pub(crate) fn before_request(
        &mut self,
        call: &Call,
        descriptor: i32,
        action: Action,
    ) -> Result<Option<LateSync>, Errno> {
        let Some(access) = self.access_through(call, descriptor, action) else {
            return Ok(None);
        };
        let place = self.place_of(call, &access);
        let covers = place.map(|place| self.nodes.begin_access(&access, place));
        self.notify_disks(call, &access, place, covers.unwrap_or_default())
    }

    /// Syncs a write that has just been made.
    pub(crate) fn sync_late(&mut self, sync: &LateSync) -> Result<(), Errno> {
        let (file, Range { start, end }) = (&*sync.file, sync.bytes.clone());
        let disk = self.nodes.disk(sync.place).ok_or(Errno::ENODEV)?;
        sync_now(disk, SyncScope::Range { file, start, end })
    }

    /// Tells the disks of an access that is made now. After an error, it fails.
    pub(super) fn notify_disks(
        &mut self,
        call: &Call,
        access: &Access,
        place: Option<Place>,
        covers: Covers,
    ) -> Result<Option<LateSync>, Errno> {
        let (host, mut late) = (self.host_of(call), None);
        if let Some(scope) = access.scope() {
            self.nodes.end_sync(&access.name, scope, place, covers)?;
            if matches!(access.action, Action::SyncMachine) {
                self.nodes.sync_machine(host, place)?;
            }
        } else if let Some(place) = place {
            let state = &mut self.nodes.nodes[place.node];
            state.changes += 1;
            state.writers.insert(host);
            if self.nodes.disk(place).is_some() {
                late = self.notify_change(call, access, Some(place))?;
            }
        } else if self.nodes.sharing(&access.name).next().is_some() {
            self.notify_change(call, access, None)?;
        } else {
            self.note_change_outside(call, access);
        }

        if let Some(place) = place {
            self.journal_disk(call, access, place);
        }
        Ok(late)
    }

    fn notify_change(
        &mut self,
        call: &Call,
        access: &Access,
        place: Option<Place>,
    ) -> Result<Option<LateSync>, Errno> {
        let (file, mut paths) = (&*access.file, Vec::new());
        if let Action::Names { from, .. } = &access.action {
            let is_inside =
                |from: &PathBuf| place.is_none_or(|it| from.starts_with(self.nodes.root_of(it)));
            paths.extend(from.clone().filter(is_inside));
            paths.push(access.name.clone());
        }
        let (change, saves) = match change_of(call, access, &paths) {
            Ok(Some(change)) => change,
            Ok(None) => return Ok(None),
            Err(error) => {
                if let Some(disk) = place.and_then(|place| self.nodes.disk(place)) {
                    disk.miss_changes(&refused("to read /proc/PID/fdinfo", &error));
                }
                return Ok(None);
            }
        };
        let can_follow = self.notify_others(&access.name, change, place);
        let Some(place) = place.filter(|_| can_follow) else {
            return Ok(None);
        };

        let disk = self.nodes.disk(place).ok_or(Errno::ENODEV)?;
        disk.before(change).map_err(errno)?;
        let DiskCall::Write { offset, count, .. } = change else {
            return Ok(None);
        };
        let (start, end) = (offset, offset.saturating_add(count));
        if saves == Saves::DataAndAttributes {
            sync_now(disk, SyncScope::Attributes(file))?;
        }
        let is_durable = saves != Saves::Nothing;
        let is_late = is_durable && disk.is_mapped(file);
        if is_durable && !is_late {
            sync_now(disk, SyncScope::Range { file, start, end })?;
        }

        self.nodes.nodes[place.node].can_tear |= count > SECTOR - offset % SECTOR;
        Ok(is_late.then(|| LateSync {
            place,
            file: file.to_owned(),
            bytes: start..end,
        }))
    }

    /// Tells the other nodes' disks of a change in the shared folder. Returns whether its writer's disk may follow it.
    fn notify_others(&mut self, name: &Path, change: DiskCall<'_>, writer: Option<Place>) -> bool {
        let is_other = |other: &Place| writer.is_none_or(|writer| writer.node != other.node);
        let mut can_follow = true;
        for other in Vec::from_iter(self.nodes.sharing(name).filter(is_other)) {
            let is_running = !self
                .processes_on(self.nodes.nodes[other.node].node.host)
                .is_empty();
            can_follow &= self
                .nodes
                .disk(other)
                .is_none_or(|disk| disk.before_foreign(change, is_running));
        }
        can_follow
    }

    /// Adds a call that is made now to the journal.
    fn journal_disk(&mut self, call: &Call, access: &Access, place: Place) {
        if !self.kernel.journal.is_on {
            return;
        }

        let folder = self.nodes.root_of(place);
        let name = |path: &Path| {
            let path = path.strip_prefix(folder).unwrap_or(path);
            path.as_os_str().as_bytes().to_vec()
        };
        let mut bytes = name(&access.name);
        let (kind, length) = match &access.action {
            Action::Write { count, .. } | Action::Attribute { count, .. } => (Kind::Write, *count),
            Action::Resize(end) | Action::Allocate { end, .. } => (Kind::Resize, *end),
            Action::Sync
            | Action::SyncData
            | Action::SyncRange(_)
            | Action::SyncDisk
            | Action::SyncMachine => (Kind::Sync, 0),
            Action::Names {
                from: Some(from), ..
            } => {
                bytes = [name(from), bytes].join(&0);
                (Kind::Rename, 0)
            }
            Action::Names { removes: true, .. } => (Kind::Remove, 0),
            Action::Names { .. } => (Kind::Create, 0),
            Action::Map => return,
        };
        self.journal(call.process, kind, length, &bytes);
    }
}

/// Describes a change for a disk, and returns what it makes durable. `paths` has the names that it changes.
fn change_of<'a>(
    call: &Call,
    access: &'a Access,
    paths: &'a [PathBuf],
) -> io::Result<Option<(DiskCall<'a>, Saves)>> {
    let file = &*access.file;
    let length = || fs::metadata(file).map_or(0, |metadata| metadata.len());
    let change = match access.action {
        Action::Write {
            descriptor,
            offset,
            count,
            flags: own_flags,
        } => {
            let (flags, position) = status_of(call.thread, descriptor)?;
            let appends = call.canonical != libc::SYS_fallocate
                && (flags & libc::O_APPEND != 0 || own_flags & libc::RWF_APPEND != 0);
            let offset = if appends {
                length()
            } else {
                offset.unwrap_or(position)
            };
            let saves = if count == 0 || flags & libc::O_DSYNC == 0 && own_flags & DURABLE == 0 {
                Saves::Nothing
            } else if flags & libc::O_SYNC == libc::O_SYNC || own_flags & libc::RWF_SYNC != 0 {
                Saves::DataAndAttributes
            } else {
                Saves::Data
            };
            return Ok(Some((
                DiskCall::Write {
                    file,
                    offset,
                    count,
                },
                saves,
            )));
        }
        Action::Resize(length) => DiskCall::Resize { file, length },
        Action::Allocate { end, grows: true } if end > length() => {
            DiskCall::Resize { file, length: end }
        }
        Action::Allocate { end, .. } => DiskCall::Reserve { file, end },
        Action::Names { removes, .. } => DiskCall::Names { paths, removes },
        Action::Map => DiskCall::Map { file },
        Action::Attribute { ref name, count } => DiskCall::Attribute { file, name, count },
        Action::Sync
        | Action::SyncData
        | Action::SyncRange(_)
        | Action::SyncDisk
        | Action::SyncMachine => return Ok(None),
    };
    Ok(Some((change, Saves::Nothing)))
}
