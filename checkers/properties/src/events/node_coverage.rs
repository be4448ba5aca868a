//! Tracks which kinds of events a node has reported, and in which parts of a run.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::context::Position;

/// The events with which every replica reports its entries. In ZAB, only the leader proposes.
pub const ENTRY_EVENTS: &[&str] = &["append", "accept", "apply", "deliver"];

/// The events that either all replicas report, or only leaders.
const STATE_EVENTS: &[&str] = &["commit", "learn", "role", "term", "promise", "epoch"];

/// A follower may end a run this many entries behind the leader, or a quarter of the log if that is more.
pub const LAG_MAX: u64 = 12;

/// A set of entry and state events, with one bit for each.
#[derive(Clone, Copy, Debug, Default, Hash)]
struct EventSet(u16);

impl EventSet {
    fn members() -> impl Iterator<Item = (&'static str, u16)> {
        let names = ENTRY_EVENTS.iter().chain(STATE_EVENTS);
        names.enumerate().map(|(index, name)| (*name, 1 << index))
    }

    fn names(self) -> BTreeSet<String> {
        let present = Self::members().filter(|(_, bit)| self.0 & bit != 0);
        present.map(|(name, _)| name.to_owned()).collect()
    }
}

/// Collects a [`NodeCoverage`] during a run. An exploration copies it with each state.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct NodeTally {
    events: EventSet,
    pub(super) has_restarted: bool,
    after_restart: Option<EventSet>,
    has_reported_since_start: bool,
    pub(super) keeps_commands: bool,
    /// The highest entry that any of its events was about.
    pub(super) reached: Position,
}

impl NodeTally {
    pub(super) fn record(&mut self, name: &str, position: Option<Position>) {
        let member = EventSet::members().find(|it| it.0 == name);
        let bit = member.map_or(0, |(_, bit)| bit);
        self.events.0 |= bit;
        if self.has_restarted {
            self.after_restart.get_or_insert_default().0 |= bit;
        }

        self.has_reported_since_start = true;
        self.reached = self.reached.max(position.unwrap_or_default());
    }

    pub(super) fn restart(&mut self) {
        self.has_restarted = true;
        self.has_reported_since_start = false;
    }

    /// `newest` is the highest entry that any node has reached.
    pub(super) fn coverage(&self, newest: Position) -> NodeCoverage {
        let lag = if self.reached.epoch == newest.epoch {
            newest.counter - self.reached.counter
        } else {
            newest.counter
        };
        NodeCoverage {
            events: self.events.names(),
            has_restarted: self.has_restarted,
            after_restart: self.after_restart.map(EventSet::names),
            has_reported_since_start: self.has_reported_since_start,
            keeps_commands: self.keeps_commands,
            has_kept_up: lag <= LAG_MAX.max(newest.counter / 4),
        }
    }
}

/// The kinds of events that one node has reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeCoverage {
    /// The names of its events about entries and about its state.
    pub events: BTreeSet<String>,
    /// True if it started again after its first event.
    pub has_restarted: bool,
    /// Those of `events` that followed a restart. `None` if no event of any kind did.
    pub after_restart: Option<BTreeSet<String>>,
    /// True if an event followed its last start.
    pub has_reported_since_start: bool,
    /// True if its events reached nearly the newest entry of the run.
    pub has_kept_up: bool,
    /// True if it has appended an entry with its command, which a witness of Raft does not.
    #[serde(default)]
    pub keeps_commands: bool,
}

impl NodeCoverage {
    pub(super) fn add(&mut self, run: &Self) {
        self.events.extend(run.events.iter().cloned());
        self.has_restarted |= run.has_restarted;
        if let Some(events) = &run.after_restart {
            let known = self.after_restart.get_or_insert_default();
            known.extend(events.iter().cloned());
        }
        self.has_reported_since_start |= run.has_reported_since_start;
        self.has_kept_up |= run.has_kept_up;
        self.keeps_commands |= run.keeps_commands;
    }
}
