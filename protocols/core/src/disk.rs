//! A node's disk, and the queue of writes and messages in front of it.
//!
//! For example, a node writes its vote and then sends it. The disk is slow: the queue has `write vote`, `send vote to
//! n2`. When the write reaches the disk, the vote is sent. If the node crashes first, both are gone, and n2 never gets
//! a vote that n1 has forgotten.
//!
//! This queue is the write barrier of every runtime. [`Disk::accept`] lets a message pass only if no write is queued
//! before it. [`Disk::sync`] releases what waited for the writes that have reached the disk. [`Disk::crash`] discards
//! the queue.

use std::collections::VecDeque;
use std::fmt;
use std::str::FromStr;

use crate::contract::{Durable, Effect, Node};
use crate::event_barrier::EventBarrier;

/// What a crash does to writes that had not reached the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CrashLoss {
    /// All of them are lost.
    #[default]
    All,
    /// This many of the last ones are lost. Those before them happened to reach the disk.
    Last(u16),
    /// This many of the last ones are lost, and the one before them was written only in part.
    Torn(u16),
    /// The disk did not write in order. A write is lost if its bit is set; bit 0 is the oldest unsynced write.
    Some(u64),
    /// The whole disk is lost, and an empty one takes its place ([`Durable::replacing`]).
    Disk,
}

impl CrashLoss {
    /// Returns how many of these unsynced writes are lost or torn.
    pub fn lost_of(self, writes: usize) -> usize {
        match self {
            Self::All | Self::Disk => writes,
            Self::Last(count) => writes.min(count.into()),
            Self::Torn(count) => writes.min(usize::from(count) + 1),
            Self::Some(mask) => (0..writes.min(64))
                .filter(|index| mask >> index & 1 == 1)
                .count(),
        }
    }
}

impl fmt::Display for CrashLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("losing all unsynced writes"),
            Self::Last(count) => write!(f, "losing {count} writes"),
            Self::Torn(count) => write!(f, "losing {count} writes and tearing one"),
            Self::Some(mask) => write!(f, "losing writes {mask:b}"),
            Self::Disk => f.write_str("losing the whole disk"),
        }
    }
}

/// A text does not say what a crash loses.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a disk loss; expected for example `losing 2 writes` or `losing all unsynced writes`"
)]
pub struct NotALoss(pub String);

impl FromStr for CrashLoss {
    type Err = NotALoss;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let wrong = || NotALoss(text.to_owned());
        let words: Vec<_> = text.split_whitespace().collect();
        match words[..] {
            [] | ["losing", "all", "unsynced", "writes"] => Ok(Self::All),
            ["losing", "the", "whole", "disk"] => Ok(Self::Disk),
            ["losing", count, "writes"] => Ok(Self::Last(count.parse().map_err(|_| wrong())?)),
            ["losing", count, "writes", "and", "tearing", "one"] => {
                Ok(Self::Torn(count.parse().map_err(|_| wrong())?))
            }
            ["losing", "writes", mask] => Ok(Self::Some(
                u64::from_str_radix(mask, 2).map_err(|_| wrong())?,
            )),
            _ => Err(wrong()),
        }
    }
}

/// The disk of one node, which survives the node's crashes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Disk<N: Node> {
    /// The state with all writes so far, which the node works with.
    written: N::Durable,
    /// The state that has reached the disk.
    synced: N::Durable,
    /// Unsynced writes and the effects that wait for them, in order. The first one is always a write.
    queue: VecDeque<Effect<N>>,
    pub(crate) events: EventBarrier,
}

impl<N: Node> Default for Disk<N> {
    fn default() -> Self {
        Self::holding(N::Durable::default())
    }
}

impl<N: Node> Disk<N> {
    /// Returns a disk with this content.
    pub fn holding(durable: N::Durable) -> Self {
        Self {
            written: durable.clone(),
            synced: durable,
            queue: VecDeque::new(),
            events: EventBarrier::default(),
        }
    }

    /// Returns the state with all writes so far.
    pub fn written(&self) -> &N::Durable {
        &self.written
    }

    /// Returns the state that survives any crash.
    pub fn synced(&self) -> &N::Durable {
        &self.synced
    }

    pub(crate) fn write_to_cache(&mut self, write: &<N::Durable as Durable>::Write) {
        self.written.apply(write);
    }

    /// Returns the writes that have not reached the disk, oldest first.
    pub fn unsynced(&self) -> impl Iterator<Item = &<N::Durable as Durable>::Write> {
        self.queue.iter().filter_map(|effect| match effect {
            Effect::Write(write) => Some(write),
            _ => None,
        })
    }

    /// Returns how many writes have not reached the disk.
    pub fn unsynced_count(&self) -> usize {
        self.unsynced().count()
    }

    /// Returns how many effects are queued, including writes.
    pub(crate) fn waiting_count(&self) -> usize {
        self.queue.len()
    }

    /// Returns whether some write has not reached the disk.
    pub fn is_dirty(&self) -> bool {
        !self.queue.is_empty()
    }

    /// Holds back the protocol events of a step, before its effects are cut or accepted.
    pub(crate) fn hold_events(&mut self, effects: &[Effect<N>]) {
        if self.events.emitted_count() == 0 {
            return;
        }

        let unsynced = self.unsynced_count();
        self.events.hold(|position| {
            let (before, after) = effects.split_at(position);
            let until_message = after
                .iter()
                .take_while(|effect| !matches!(effect, Effect::Send { .. } | Effect::Reply { .. }));
            let writes = before
                .iter()
                .chain(until_message)
                .filter(|effect| matches!(effect, Effect::Write(_)));
            unsynced + writes.count()
        });
    }

    /// Processes the effects of a step in order. Those that may take place now stay in `effects`. Writes, and messages
    /// and replies after them, go into the queue.
    pub fn accept(&mut self, effects: &mut Vec<Effect<N>>) {
        let mut behind_a_write = !self.queue.is_empty();
        let waiting = effects.extract_if(.., |effect| match effect {
            Effect::Write(_) => {
                behind_a_write = true;
                true
            }
            Effect::Send { .. } | Effect::Reply { .. } => behind_a_write,
            Effect::SetTimer { .. } | Effect::CancelTimer(_) | Effect::Note(_) => false,
        });
        self.queue.extend(waiting);
    }

    /// Syncs the oldest `writes` writes, and appends the effects that waited only for them to `released`.
    pub fn sync(&mut self, writes: usize, released: &mut Vec<Effect<N>>) {
        let mut reached = 0;
        while let Some(effect) = self.queue.front() {
            if let Effect::Write(write) = effect {
                if reached == writes {
                    break;
                }
                reached += 1;
                self.synced.apply(write);
                self.queue.pop_front();
            } else {
                released.extend(self.queue.pop_front());
            }
        }
        self.events.sync(reached);
    }

    /// Crashes the node. The queue is discarded, and `loss` says which unsynced writes are lost.
    pub fn crash(&mut self, loss: CrashLoss) {
        let writes: Vec<_> = std::mem::take(&mut self.queue)
            .into_iter()
            .filter_map(|effect| match effect {
                Effect::Write(write) => Some(write),
                _ => None,
            })
            .collect();
        // Three writes are unsynced: `a b c`. `Last(1)` keeps a and b. `Torn(1)` keeps a and a part of b. `Some` has a
        // bit for each write that is lost.
        let kept = match loss {
            CrashLoss::Some(_) => writes.len(),
            _ => writes.len() - loss.lost_of(writes.len()),
        };
        for (index, write) in writes[..kept].iter().enumerate() {
            let lost =
                matches!(loss, CrashLoss::Some(mask) if index < 64 && mask >> index & 1 == 1);
            if !lost {
                self.synced.apply(write);
            }
        }

        if let (CrashLoss::Torn(_), Some(part)) =
            (loss, writes.get(kept).and_then(N::Durable::torn))
        {
            self.synced.apply(&part);
        }

        if loss == CrashLoss::Disk {
            self.synced = N::Durable::replacing(&self.synced).unwrap_or_default();
        }
        self.written = self.synced.clone();

        let before_first_loss = match loss {
            CrashLoss::Some(mask) => kept.min(mask.trailing_zeros() as usize),
            _ => kept,
        };
        self.events
            .crash(before_first_loss, loss == CrashLoss::Disk);
    }
}
