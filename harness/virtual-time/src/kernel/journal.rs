//! Collects the [journal](crate::journal) of a world, and follows each message until it arrives.

use std::time::Duration;

use super::{Kernel, ObjectId, Time};
use crate::hosts::{Host, Message, NOWHERE};
use crate::journal::{Entry, Kind};

/// The most bytes that are kept of a message, and the most entries.
const BYTES_MAX: usize = 8192;
const ENTRIES_MAX: usize = 1_000_000;

/// The index of a message's entry, if it has one.
pub(crate) type Ticket = Option<usize>;

/// The entries so far. Their times still count from the start of the world.
#[derive(Clone, Debug, Default)]
pub(crate) struct Journal {
    pub(crate) is_on: bool,
    /// When the test began, if it has.
    pub(crate) since: Option<Time>,
    entries: Vec<Entry>,
}

impl Journal {
    /// Adds something that a process did.
    pub(crate) fn note(
        &mut self,
        now: Time,
        by: (Host, i32),
        kind: Kind,
        length: u64,
        bytes: &[u8],
    ) -> Ticket {
        if !self.is_on || self.entries.len() == ENTRIES_MAX {
            return None;
        }
        self.entries.push(Entry {
            kind,
            at_ns: now as i64,
            by,
            length,
            bytes: bytes.to_owned(),
            ..Entry::default()
        });
        Some(self.entries.len() - 1)
    }

    /// Adds a message that leaves its host.
    pub(crate) fn sent(&mut self, now: Time, [by, to]: [(Host, i32); 2], bytes: &[u8]) -> Ticket {
        if by.0 == to.0 {
            return None;
        }
        let first = &bytes[..bytes.len().min(BYTES_MAX)];
        let index = self.note(now, by, Kind::Message, bytes.len() as u64, first)?;
        self.entries[index].to = to;
        Some(index)
    }

    pub(crate) fn blocked(&mut self, ticket: Ticket) {
        if let Some(index) = ticket {
            self.entries[index].is_blocked = true;
        }
    }

    pub(crate) fn arrived(&mut self, ticket: Ticket, now: Time) {
        if let Some(index) = ticket {
            self.entries[index].arrived_ns = Some(now as i64);
        }
    }

    /// Returns the messages of the test, in the order in which they arrived or were held back.
    pub(crate) fn messages(&self) -> Vec<Message> {
        let message = |entry: &Entry| {
            let at = if entry.is_blocked {
                entry.at_ns
            } else {
                entry.arrived_ns?
            };
            Some(Message {
                at: Duration::from_nanos((at as Time).checked_sub(self.since?)?),
                from: entry.by.0,
                to: entry.to.0,
                is_held: entry.is_blocked,
                length: entry.length as usize,
                bytes: entry.bytes.clone(),
            })
        };

        let mut messages: Vec<Message> = Vec::new();
        for message in self.entries.iter().filter_map(message) {
            let place = messages.partition_point(|other| other.at <= message.at);
            messages.insert(place, message);
        }
        messages
    }

    /// Returns the content of the journal's file, and empties the journal.
    pub(crate) fn take_file(&mut self) -> Vec<u8> {
        let (since, mut file) = (self.since.unwrap_or_default() as i64, Vec::new());
        for mut entry in std::mem::take(&mut self.entries) {
            entry.at_ns -= since;
            entry.arrived_ns = entry.arrived_ns.map(|at_ns| at_ns - since);
            entry.write(&mut file);
        }
        file
    }
}

impl Kernel {
    /// Returns the host of a socket, and the process that has opened it.
    pub(super) fn owner_of(&self, id: Option<ObjectId>) -> (Host, i32) {
        let owner = |id| (self.host_of(id), self.socket(id).map_or(0, |it| it.process));
        id.map_or((NOWHERE, 0), owner)
    }

    /// Adds bytes that are written to a TCP connection to the journal. `to` is the other end's host and socket.
    pub(super) fn note_sent(
        &mut self,
        id: ObjectId,
        to: (Host, Option<ObjectId>),
        bytes: &[u8],
    ) -> Ticket {
        if !self.journal.is_on {
            return None;
        }

        let ends = [self.owner_of(Some(id)), (to.0, self.owner_of(to.1).1)];
        let index = self.journal.sent(self.now, ends, bytes)?;
        self.journal.entries[index].connection = id;
        Some(index)
    }
}
