//! Epoll sets: the objects that a program watches, and what it was told about them.
//!
//! For example, a socket is watched edge-triggered. 5 bytes arrive, which is reported once. Nobody reads them, and 3
//! more arrive. That is reported again, because the socket's count of changes went from 2 to 3.

use std::collections::{BTreeMap, BTreeSet};

use nix::errno::Errno;

use super::{Kernel, Kind, ObjectId, ready};

const EDGE_TRIGGERED: u32 = 1 << 31;
const ONE_SHOT: u32 = 1 << 30;

/// A descriptor, and the object that it stood for when it was added.
type Key = (i32, ObjectId);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Interest {
    pub(crate) events: u32,
    /// A value that the program wants to receive with the events.
    pub(crate) data: u64,
    /// The object's count of changes when its events were last reported.
    seen: u64,
    /// True if the interest was for a single report, which was made.
    is_spent: bool,
}

impl Interest {
    pub(crate) fn new(events: u32, data: u64) -> Self {
        Self {
            events,
            data,
            seen: 0,
            is_spent: false,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Epoll {
    interests: BTreeMap<Key, Interest>,
    /// The interests that may have events. An interest leaves when it is found to have none, and returns when its
    /// object changes.
    candidates: BTreeSet<Key>,
    /// The descriptors under which each object is watched.
    descriptors: BTreeMap<ObjectId, Vec<i32>>,
    /// The interest that was reported last. The next report begins after it, so that every object gets its turn.
    last: Option<Key>,
}

impl Epoll {
    pub(super) fn forget(&mut self, id: ObjectId) {
        for descriptor in self.descriptors.remove(&id).unwrap_or_default() {
            self.interests.remove(&(descriptor, id));
            self.candidates.remove(&(descriptor, id));
        }
    }

    pub(super) fn note_change(&mut self, id: ObjectId) {
        let descriptors = self.descriptors.get(&id).into_iter().flatten();
        self.candidates
            .extend(descriptors.map(|descriptor| (*descriptor, id)));
    }

    /// Returns the descriptor whose events were reported last.
    pub(crate) fn last_reported(&self) -> Option<i32> {
        self.last.map(|(descriptor, _)| descriptor)
    }

    pub(crate) fn is_ready(&self, kernel: &Kernel) -> bool {
        let mut candidates = self.candidates.iter();
        candidates.any(|key| events(kernel, key.1, &self.interests[key]) != 0)
    }
}

/// Returns the events of an object that should be reported.
fn events(kernel: &Kernel, id: ObjectId, interest: &Interest) -> u32 {
    let is_old = interest.events & EDGE_TRIGGERED != 0
        && kernel
            .find(id)
            .is_none_or(|object| object.changes == interest.seen);
    if interest.is_spent || is_old {
        return 0;
    }
    kernel.ready(id) & (interest.events | ready::ERROR | ready::HANG_UP)
}

impl Kernel {
    fn epoll(&mut self, set: ObjectId) -> Result<&mut Epoll, Errno> {
        match &mut self.object(set).kind {
            Kind::Epoll(epoll) => Ok(epoll),
            _ => Err(Errno::EINVAL),
        }
    }

    /// Returns whether a set contains an object, directly or through other sets.
    fn is_watched_by(&self, id: ObjectId, set: ObjectId) -> bool {
        let mut watchers = self
            .find(id)
            .into_iter()
            .flat_map(|object| &object.watchers);
        watchers.any(|watcher| *watcher == set || self.is_watched_by(*watcher, set))
    }

    pub(crate) fn watch(
        &mut self,
        set: ObjectId,
        key: Key,
        interest: Interest,
    ) -> Result<(), Errno> {
        if set == key.1 {
            return Err(Errno::EINVAL);
        }
        if self.is_watched_by(set, key.1) {
            return Err(Errno::ELOOP);
        }
        let epoll = self.epoll(set)?;
        if epoll.interests.contains_key(&key) {
            return Err(Errno::EEXIST);
        }

        epoll.interests.insert(key, interest);
        epoll.candidates.insert(key);
        epoll.descriptors.entry(key.1).or_default().push(key.0);
        let watchers = &mut self.object(key.1).watchers;
        if !watchers.contains(&set) {
            watchers.push(set);
        }
        // Threads that wait for the set look again.
        self.change(set);
        Ok(())
    }

    pub(crate) fn rewatch(
        &mut self,
        set: ObjectId,
        key: Key,
        interest: Interest,
    ) -> Result<(), Errno> {
        let known = self.epoll(set)?.interests.get_mut(&key);
        *known.ok_or(Errno::ENOENT)? = interest;
        self.epoll(set)?.candidates.insert(key);
        self.change(set);
        Ok(())
    }

    pub(crate) fn unwatch(&mut self, set: ObjectId, key: Key) -> Result<(), Errno> {
        let epoll = self.epoll(set)?;
        epoll.interests.remove(&key).ok_or(Errno::ENOENT)?;
        epoll.candidates.remove(&key);
        let descriptors = epoll.descriptors.entry(key.1).or_default();
        descriptors.retain(|descriptor| *descriptor != key.0);
        if descriptors.is_empty() {
            epoll.descriptors.remove(&key.1);
            self.object(key.1)
                .watchers
                .retain(|watcher| *watcher != set);
        }
        Ok(())
    }

    /// Reports an object again to the sets that wait to write to it. Linux does so whenever a datagram has left.
    pub(super) fn renew_write_edge(&mut self, id: ObjectId) {
        for set in self.object(id).watchers.clone() {
            let Ok(epoll) = self.epoll(set) else {
                continue;
            };
            let mut is_renewed = false;
            for descriptor in epoll.descriptors.get(&id).into_iter().flatten() {
                let interest = epoll.interests.get_mut(&(*descriptor, id));
                if let Some(interest) = interest.filter(|it| it.events & ready::WRITE != 0) {
                    (interest.seen, is_renewed) = (0, true);
                }
            }
            if is_renewed {
                epoll.note_change(id);
                self.change(set);
            }
        }
    }

    /// Returns up to `most` events, each with the program's value for it.
    pub(crate) fn report(&mut self, set: ObjectId, most: usize) -> Result<Vec<(u32, u64)>, Errno> {
        let epoll = self.epoll(set)?;

        // The report begins after the object that was reported last. Otherwise, if the program asks for one event at a
        // time, a busy object at the front would hide the others.
        let mut keys: Vec<Key> = epoll.candidates.iter().copied().collect();
        let before = keys.partition_point(|key| Some(*key) <= epoll.last);
        keys.rotate_left(before);

        let mut report = Vec::new();
        for key in keys {
            if report.len() == most {
                break;
            }
            let Some(interest) = self.epoll(set)?.interests.get(&key).copied() else {
                continue;
            };
            let events = events(self, key.1, &interest);
            if events == 0 {
                self.epoll(set)?.candidates.remove(&key);
                continue;
            }
            report.push((events, interest.data));
            let changes = self.object(key.1).changes;
            let epoll = self.epoll(set)?;
            epoll.last = Some(key);
            if let Some(interest) = epoll.interests.get_mut(&key) {
                interest.seen = changes;
                interest.is_spent = interest.events & ONE_SHOT != 0;
            }
        }
        Ok(report)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pipe(kernel: &mut Kernel) -> [ObjectId; 2] {
        let pipe = kernel.pipe_of(None);
        [true, false].map(|reads| kernel.open_pipe(pipe, reads, !reads))
    }

    /// Returns a set that watches the reading end of a pipe, and the pipe's writing end.
    fn watching(events: u32) -> (Kernel, ObjectId, ObjectId) {
        let mut kernel = Kernel::new(1);
        let set = kernel.create(Kind::Epoll(Epoll::default()));
        let [reader, writer] = pipe(&mut kernel);
        for id in [set, reader, writer] {
            kernel.hold(id);
        }
        kernel
            .watch(set, (5, reader), Interest::new(events, 42))
            .unwrap();
        (kernel, set, writer)
    }

    #[test]
    fn a_level_is_reported_until_it_is_over_and_an_edge_once() {
        for (events, again) in [(ready::READ, 1), (ready::READ | EDGE_TRIGGERED, 0)] {
            let (mut kernel, set, writer) = watching(events);
            assert_eq!(kernel.report(set, 8), Ok(vec![]));
            kernel.write(writer, b"12345").unwrap();
            assert_eq!(kernel.report(set, 8), Ok(vec![(ready::READ, 42)]));
            assert_eq!(kernel.report(set, 8).unwrap().len(), again);
            kernel.write(writer, b"678").unwrap();
            assert_eq!(kernel.report(set, 8).unwrap().len(), 1, "more has come");
        }
    }

    #[test]
    fn one_shot_interest_waits_until_it_is_renewed() {
        let (mut kernel, set, writer) = watching(ready::READ | ONE_SHOT);
        kernel.write(writer, b"1").unwrap();
        assert_eq!(kernel.report(set, 8).unwrap().len(), 1);
        kernel.write(writer, b"2").unwrap();
        assert_eq!(kernel.report(set, 8), Ok(vec![]));
    }

    #[test]
    fn none_starves_where_few_are_asked_for() {
        let (mut kernel, set, writer) = watching(ready::READ);
        let [reader, second] = pipe(&mut kernel);
        kernel.hold(reader);
        kernel.hold(second);
        kernel
            .watch(set, (6, reader), Interest::new(ready::READ, 43))
            .unwrap();
        for end in [writer, second] {
            kernel.write(end, b"1").unwrap();
        }
        let told: Vec<u64> = (0..4)
            .map(|_| kernel.report(set, 1).unwrap()[0].1)
            .collect();
        assert_eq!(told, [42, 43, 42, 43]);
    }
}
