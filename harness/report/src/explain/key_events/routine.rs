//! Finds the messages and entries that say nothing about a failure, however rare their exact text is.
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
    /// Returns the events that need another reason to be shown. Of a node's entries, only the first ones after
    /// a fault has begun do not.
    pub(super) fn routine_events(&self) -> BTreeSet<usize> {
        let events = &self.timeline.events[..self.failure];
        let is_message = |it: &Event| it.kind.is_message() && self.is_between_nodes(it);
        let carriers = events.iter().filter(|it| self.carries_update(it));
        let carrying_kinds = BTreeSet::from_iter(carriers.map(kind_of));
        // Nodes that print protocol events say themselves what a prompt message has done.
        let has_events = events
            .iter()
            .any(|it| it.kind == Kind::Log && of_role(&it.text).is_some());
        let first_fault = events.iter().position(|it| it.kind == Kind::Fault);

        let mut firsts = BTreeSet::new();
        let mut routine = BTreeSet::new();
        for (index, event) in events.iter().enumerate() {
            let is_routine = match event.kind {
                Kind::Log if has_events && value_of(event).is_some() => {
                    Some(index) < first_fault || !firsts.insert((event.lane, kind_of(event)))
                }
                _ if !is_message(event) => false,
                Kind::Message if has_events => true,
                _ => {
                    let kind = kind_of(event);
                    (has_events || carrying_kinds.contains(&kind))
                        && !firsts.insert((event.lane, kind))
                }
            };
            if is_routine && !event.is_culprit && !self.turning.contains(&index) {
                routine.insert(index);
            }
        }
        routine
    }
}

/// Returns the first words of an event, without their numbers.
pub(super) fn kind_of(message: &Event) -> String {
    Vec::from_iter(shape(&message.text).split(' ').take(KIND_WORDS)).join(" ")
}

/// Returns the value of a protocol event about an entry.
pub(super) fn value_of(line: &Event) -> Option<&str> {
    Some(line.text.split_once(" value=")?.1)
}
