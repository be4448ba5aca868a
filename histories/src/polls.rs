//! Completes the polls of a Kafka test from a second record of the same run.
//!
//! Maelstrom's `history.edn` has the times and marks, but its final polls end as `[[:poll]]`. `history.txt` has their
//! results, such as `[[:poll {"4" [[0 1]]}]]`, and nothing else.

use crate::event::{Event, Kind, Process};
use crate::history::History;
use crate::value::Value;

#[doc(hidden)]
impl History {
    /// Returns whether a successful poll has no result.
    pub fn has_blank_polls(&self) -> bool {
        let blank = Value::list([Value::list([Value::keyword("poll")])]);
        let is_blank = |event: &Event| {
            event.kind == Kind::Ok
                && self.function(event.function) == "poll"
                && self.value(event.value) == blank
        };
        self.functions.iter().any(|name| &**name == "poll") && self.events.iter().any(is_blank)
    }

    /// Takes the values of polls and assignments from another history. Returns false if its clients have other events.
    pub fn take_polls_from(&mut self, other: &Self) -> bool {
        let (own, others) = (self.by_client(), other.by_client());
        let outline = |history: &Self, position: &usize| {
            let event = history.events[*position];
            (
                event.process(),
                event.kind,
                history.function(event.function).to_owned(),
            )
        };
        if own
            .iter()
            .map(|at| outline(self, at))
            .ne(others.iter().map(|at| outline(other, at)))
        {
            return false;
        }

        for (own, position) in own.into_iter().zip(others) {
            let event = other.events[position];
            if matches!(other.function(event.function), "poll" | "assign") {
                self.events[own].value = self.values.intern(other.value(event.value));
            }
        }
        true
    }

    /// Returns the positions of the clients' events, one client after another.
    fn by_client(&self) -> Vec<usize> {
        let mut positions: Vec<_> = (0..self.len())
            .filter(|at| self.events[*at].process() != Process::Nemesis)
            .collect();
        positions.sort_by_key(|at| self.events[*at].process());
        positions
    }
}
