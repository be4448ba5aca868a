//! A world whose node waits for input, and the earlier histories to which it can return.

use tribunal_virtual_time::Dialogue;

use super::history::History;
use super::input::{Command, Input};

/// A prefix of a history, by its length and key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Prefix {
    pub(super) length: usize,
    key: u64,
}

impl Prefix {
    pub(super) fn of(history: &History, length: usize) -> Self {
        Self {
            length,
            key: history.key_at(length),
        }
    }

    /// Returns whether a history goes on from here.
    fn leads_to(self, history: &History) -> bool {
        self.length < history.inputs().len() && history.key_at(self.length) == self.key
    }
}

/// The checkpoints of a world.
#[derive(Debug, Default)]
pub(super) struct Checkpoints {
    /// Each with its slot. The one that was used longest ago comes first.
    saved: Vec<(Prefix, u16)>,
}

#[derive(Debug)]
pub(super) struct Waiting {
    /// The history of its node.
    pub(super) at: Prefix,
    pub(super) checkpoints: Checkpoints,
    pub(super) world: Dialogue,
}

/// The point from which a world executes a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Start {
    pub(super) length: usize,
    /// True if the world is there already. Otherwise it has to return to a checkpoint.
    pub(super) is_there: bool,
}

/// Returns the length of a history up to the last start of its node. No checkpoint survives a kill.
pub(super) fn last_start(history: &History) -> usize {
    let index = history
        .inputs()
        .iter()
        .rposition(|it| matches!(it, Input::Start | Input::Kill));
    index.map_or(0, |index| index + 1)
}

impl Checkpoints {
    pub(super) fn len(&self) -> usize {
        self.saved.len()
    }

    /// Returns the latest point from which a world that is `at` some history can execute another.
    pub(super) fn start_of(&self, at: Prefix, history: &History) -> Option<Start> {
        let least = if self.saved.is_empty() {
            0
        } else {
            last_start(history)
        };
        let points = self
            .saved
            .iter()
            .map(|(prefix, _)| (*prefix, false))
            .chain([(at, true)]);
        let usable =
            points.filter(|(prefix, _)| prefix.length >= least && prefix.leads_to(history));
        usable
            .map(|(prefix, is_there)| Start {
                length: prefix.length,
                is_there,
            })
            .max()
    }

    /// Returns the command that leads to the checkpoint of a prefix.
    pub(super) fn rewind(&mut self, prefix: Prefix) -> Option<Command> {
        let index = self.saved.iter().position(|(known, _)| *known == prefix)?;
        self.saved[index..].rotate_left(1);
        self.saved.last().map(|(_, slot)| Command::Rewind(*slot))
    }

    /// Returns the command that saves a prefix, unless it has a checkpoint. Beyond `most`, that replaces the one that was
    /// used longest ago, but never the earliest: only it leads to all the others.
    pub(super) fn save(&mut self, prefix: Prefix, most: usize) -> Option<Command> {
        if self.saved.iter().any(|(known, _)| *known == prefix) {
            return None;
        }

        let slot = if self.saved.len() < most {
            (0..).find(|slot| self.saved.iter().all(|(_, used)| used != slot))?
        } else {
            let earliest = self.saved.iter().map(|(it, _)| it.length).min()?;
            let oldest = self.saved.iter().position(|(it, _)| it.length > earliest)?;
            self.saved.remove(oldest).1
        };
        self.saved.push((prefix, slot));
        Some(Command::Save(slot))
    }

    /// Forgets those of the latest checkpoints that could not be taken.
    pub(super) fn confirm(&mut self, have_succeeded: &[bool]) {
        let latest = self
            .saved
            .split_off(self.saved.len().saturating_sub(have_succeeded.len()));
        let taken = latest
            .into_iter()
            .zip(have_succeeded)
            .filter(|(_, is_taken)| **is_taken);
        self.saved.extend(taken.map(|(checkpoint, _)| checkpoint));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tribunal_histories::NodeId;

    use super::*;
    use crate::members::Members;

    /// `s` is a start, `k` a kill, and a digit some other input.
    fn history(text: &str) -> History {
        let inputs = Vec::from_iter(text.chars().map(|it| match it {
            's' => Input::Start,
            'k' => Input::Kill,
            digit => Input::Wait(Duration::from_secs(digit.into())),
        }));
        History::new(
            Members {
                count: 1,
                from_zero: true,
            }
            .node(NodeId(0)),
        )
        .then(&inputs)
    }

    fn prefix(text: &str) -> Prefix {
        Prefix::of(&history(text), text.len())
    }

    fn checkpoints(saved: &[&str], most: usize) -> Checkpoints {
        let mut checkpoints = Checkpoints::default();
        for text in saved {
            checkpoints.save(prefix(text), most);
        }
        checkpoints
    }

    #[test]
    fn a_history_starts_at_its_longest_prefix_but_kills_no_checkpoints() {
        let start = |saved: &[&str], text| {
            let start = checkpoints(saved, 9).start_of(prefix("s12"), &history(text));
            start.map(|it| (it.length, it.is_there))
        };

        assert_eq!(start(&["s", "s1"], "s123"), Some((3, true)));
        assert_eq!(start(&["s", "s1", "s12"], "s123"), Some((3, true)));
        assert_eq!(start(&["s", "s1"], "s12"), Some((2, false)));
        assert_eq!(start(&["s", "s1"], "s23"), Some((1, false)));
        assert_eq!(start(&["s", "s1"], "s12ks"), None);
        assert_eq!(start(&[], "s12ks"), Some((3, true)));
    }

    #[test]
    fn the_checkpoint_that_was_used_longest_ago_makes_room_unless_it_is_the_earliest() {
        let mut checkpoints = checkpoints(&["s", "s1", "s2"], 3);
        assert!(matches!(
            checkpoints.rewind(prefix("s1")),
            Some(Command::Rewind(1))
        ));
        assert!(matches!(
            checkpoints.save(prefix("s3"), 3),
            Some(Command::Save(2))
        ));

        checkpoints.confirm(&[false]);
        let kept = ["s", "s1", "s2", "s3"].map(|it| checkpoints.rewind(prefix(it)).is_some());
        assert_eq!(kept, [true, true, false, false]);
    }
}
