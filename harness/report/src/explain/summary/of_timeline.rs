//! The summary of a failure of real programs: the key events of its timeline.

use tribunal_checkers::Verdict;
use tribunal_engine::run::events::{Kind, Timeline};
use tribunal_histories::History;

use super::marked::MarkedOperations;
use super::{FailureSummary, Moment};
use crate::explain::difference::{Difference, accesses};
use crate::explain::key_events::{Update, key_events};
use crate::explain::operation::plain;
use crate::timeline::{place, summary, turning_point};

impl FailureSummary {
    /// Replaces the moments by those of a timeline, and returns its key events.
    pub(crate) fn show_timeline(
        &mut self,
        timeline: &Timeline,
        history: &History,
        verdict: &Verdict,
        difference: Option<&Difference>,
        shrunk_to: Option<usize>,
    ) -> Vec<usize> {
        let marked = MarkedOperations::of(history, verdict);
        let updates = updates(history, &marked, difference);
        let key = key_events(timeline, history, &updates, shrunk_to);
        if key.is_empty() {
            return key;
        }

        // The checker's own sentence would cut the list short.
        if let Some(difference) =
            difference.filter(|it| it.is_duplicate && self.headline.violated.is_empty())
        {
            let (key, element) = &difference.elements[0];
            self.headline.what = format!(
                "duplicate: a read of {} returned {element} twice",
                plain(key)
            );
        }
        let blamed = timeline
            .answering_node()
            .filter(|_| marked.blames_node(&self.headline.what));
        if let Some(node) = blamed.map(|node| timeline.name(node)) {
            self.headline.what += &if timeline.is_exact {
                format!("; {node} gave the wrong answer")
            } else {
                format!("; the client was assigned to {node}")
            };
        }
        self.because = turning_point(timeline);
        self.moments = key.iter().map(|index| moment(timeline, *index)).collect();
        self.all = timeline.events.len();
        key
    }
}

/// Returns the updates in the counterexample, and those whose elements are where its values differ.
fn updates(
    history: &History,
    marked: &MarkedOperations,
    difference: Option<&Difference>,
) -> Vec<Update> {
    let elements = difference.map_or(&[][..], |it| &it.elements);
    let mut updates = Vec::new();
    for operation in history.operations() {
        let is_marked = marked
            .operations
            .iter()
            .any(|it| it.invoked == operation.invoked);
        if !is_marked && elements.is_empty() {
            continue;
        }
        for access in accesses(history, &operation, false)
            .iter()
            .filter(|it| is_marked || elements.contains(it))
        {
            let parts = [&access.0, &access.1].into_iter().filter(|it| !it.is_nil());
            let text = Vec::from_iter(parts.map(plain)).join(" ");
            let words = text
                .split(|it: char| !it.is_alphanumeric())
                .filter(|it| !it.is_empty());
            let words: Vec<_> = words.map(str::to_owned).collect();
            updates.extend((!words.is_empty()).then_some(Update {
                invoked: operation.invoked,
                words,
            }));
        }
    }
    updates
}

fn moment(timeline: &Timeline, index: usize) -> Moment {
    let event = &timeline.events[index];
    let text = summary(timeline, index);
    let name = |lane: usize| timeline.name(lane).to_owned();
    let (who, what) = match (event.kind, event.lane, event.to) {
        (Kind::Request, Some(client), Some(node)) => {
            (name(client), format!("{text}, to {}", name(node)))
        }
        (Kind::Response, Some(node), Some(client)) => {
            (name(client), format!("{text}, from {}", name(node)))
        }
        _ => (place(timeline, event), text),
    };

    let last_ns = timeline.events[timeline.failure.unwrap_or(index)].at_ns;
    let width = format!("{:6.3}", last_ns as f64 / 1e9).len();
    Moment {
        number: index + 1,
        who: format!("{:>width$.3} s  {who}", event.at_ns as f64 / 1e9),
        what,
        is_wrong: timeline.failure == Some(index),
    }
}

#[cfg(test)]
mod tests {
    use tribunal_checkers::verdict::{Counterexample, Judgement};
    use tribunal_engine::run::events::Event;
    use tribunal_histories::Value;

    use super::*;
    use crate::examples::stale_read;
    use crate::explanation::Explanation;

    #[test]
    fn a_node_is_blamed_for_a_stale_read_but_not_for_a_users_invariant() {
        let (history, stale) = stale_read("x");
        let counterexample = Counterexample::Contradiction {
            key: Value::Nil,
            operations: vec![4],
        };
        let own = Verdict::new(
            "has-receipt",
            Judgement::Invalid { counterexample },
            vec!["no receipt".to_owned()],
        );
        let response = Event {
            kind: Kind::Response,
            lane: Some(0),
            to: Some(1),
            is_cause: true,
            ..Event::default()
        };
        let timeline = Timeline {
            lanes: ["n1 (api)", "client 2"].map(String::from).into(),
            nodes: 1,
            events: vec![response],
            failure: Some(0),
            is_exact: true,
            ..Timeline::default()
        };

        let [stale, own] = [stale, own].map(|verdict| {
            let mut explanation = Explanation::of(&history, &verdict, None);
            explanation.add_timeline(&timeline, None);
            explanation.summary.headline.what
        });

        assert!(stale.ends_with("; api gave the wrong answer"), "{stale}");
        assert_eq!(own, "no receipt");
    }
}
