//! Finds the messages that say nothing about a failure, however rare their exact text is.
//!
//! For example, `write x 28` is lost, and n3 has sent `append 1 SET x 28`. Its first `append` shows that it leads. Its
//! other ones, such as `append 1 SET z 13`, are about other keys.

use std::collections::BTreeSet;

use tribunal_engine::run::events::{Event, Kind, shape};

use super::Scale;
use crate::timeline::message::of_role;

/// The number of words that name the kind of a message, as in `POST append`.
const KIND_WORDS: usize = 2;

impl Scale<'_> {
    /// Returns the messages between nodes that need another reason to be shown.
    pub(super) fn routine_messages(&self) -> BTreeSet<usize> {
        let events = &self.timeline.events[..self.failure];
        let is_message = |it: &Event| it.kind.is_message() && self.is_between_nodes(it);
        let carriers = events.iter().filter(|it| self.carries_update(it));
        let carrying_kinds = BTreeSet::from_iter(carriers.map(kind));
        // Nodes that print protocol events say themselves what a prompt message has done.
        let has_events = events
            .iter()
            .any(|it| it.kind == Kind::Log && of_role(&it.text).is_some());

        let mut firsts = BTreeSet::new();
        let mut routine = BTreeSet::new();
        for (index, event) in events.iter().enumerate().filter(|it| is_message(it.1)) {
            let kind = kind(event);
            let is_repeated = carrying_kinds.contains(&kind) && !firsts.insert((event.lane, kind));
            let is_told = has_events && event.kind == Kind::Message;
            if (is_repeated || is_told) && !event.is_culprit && !self.turning.contains(&index) {
                routine.insert(index);
            }
        }
        routine
    }
}

fn kind(message: &Event) -> String {
    Vec::from_iter(shape(&message.text).split(' ').take(KIND_WORDS)).join(" ")
}
