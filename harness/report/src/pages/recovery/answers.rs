//! Finds which node has answered each operation of a run, and when.

use tribunal_engine::plan::unsent::was_sent;
use tribunal_engine::recovery::text_of;
use tribunal_engine::run::events::{Kind, Story, Timeline};
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_engine::util::text::listed;
use tribunal_histories::{History, Outcome, Process, SortedMap, SortedSet, Value};

use crate::explain::plain;
use crate::explanation::Explanation;
use crate::pages::load::{Span, spans};
use crate::pages::run::spans_of_steps;

/// The end of an operation at a node.
pub(super) struct Answer {
    pub(super) node: usize,
    pub(super) function: String,
    key: Value,
    began_ns: u64,
    pub(super) at_ns: u64,
    pub(super) is_ok: bool,
    error: Value,
}

/// The answers and the faults of a run.
pub(super) struct Answers {
    pub(super) nodes: Vec<String>,
    pub(super) all: Vec<Answer>,
    pub(super) faults: Vec<Span>,
    /// The end of the last fault, or 0 without faults. If nothing was answered after that, its beginning.
    pub(super) since_ns: u64,
    /// True in the latter case.
    pub(super) ends_in_fault: bool,
    pub(super) end_ns: u64,
}

impl Answers {
    /// Returns `None` if the run has no times, or if nothing says which node gave its last answers.
    pub(super) fn of(failure: &Explanation<'_>) -> Option<Self> {
        let history = failure.history;
        match (&failure.timeline, failure.story) {
            (Some((timeline, _)), _) => Self::of_timeline(timeline, history),
            (None, Some(story)) if story.more == 0 => Self::of_story(story, history),
            _ => None,
        }
    }

    fn of_timeline(timeline: &Timeline, history: &History) -> Option<Self> {
        let responses = timeline
            .events
            .iter()
            .filter(|it| it.kind == Kind::Response);
        let ends = responses.filter_map(|it| Some((it.position?, it.lane?)));
        let nodes = (0..timeline.nodes).map(|it| timeline.name(it).to_owned());

        let end_ns = u64::try_from(timeline.events.last()?.at_ns).ok()?;
        Self::new(
            history,
            nodes.collect(),
            ends,
            spans(history, end_ns),
            end_ns,
        )
    }

    fn of_story(story: &Story, history: &History) -> Option<Self> {
        let steps = || story.steps.iter().zip(story.event_ends());
        let ends = steps().flat_map(|(step, end)| {
            (end - step.events..end).filter_map(|event| Some((event, step.from?.0)))
        });
        let time = |end: usize| history.events().get(end.checked_sub(1)?)?.time_ns();
        let end_ns = time(history.len())?;

        let faults = if story.faults.is_empty() {
            spans_of_steps(steps().map(|(step, end)| (&*step.name, time(end).unwrap_or(0))))
        } else {
            spans(history, end_ns)
        };
        Self::new(
            history,
            story.lines[..story.nodes].to_vec(),
            ends,
            faults,
            end_ns,
        )
    }

    /// `ends` has positions in the history, each with the lane from which that event came.
    fn new(
        history: &History,
        nodes: Vec<String>,
        ends: impl Iterator<Item = (usize, usize)>,
        faults: Vec<Span>,
        end_ns: u64,
    ) -> Option<Self> {
        let answer = |(position, node): (usize, usize)| {
            let operation = history.operation(history.pair(position)?)?;
            let time = |event: usize| history.events()[event].time_ns();
            let answer = Answer {
                node,
                function: history.function(operation.function).to_owned(),
                key: history.value(operation.key),
                began_ns: time(operation.invoked)?,
                at_ns: time(position)?.min(end_ns),
                is_ok: operation.outcome == Outcome::Ok,
                error: history.record(position).error,
            };
            (node < nodes.len() && was_sent(history, &operation)).then_some(answer)
        };
        let all = Vec::from_iter(ends.filter_map(answer));

        // The bar of a kill ends with the first restart, but other nodes may follow.
        let remedies = history
            .events()
            .iter()
            .filter(|it| it.process() == Process::Nemesis);
        let ends = faults
            .iter()
            .map(|(_, to, _)| *to)
            .chain(remedies.filter_map(|it| it.time_ns()));
        let healed_ns = ends.max().unwrap_or(0).min(end_ns);
        // A test of the quorum ends with an outage of its own.
        let last_began_ns = faults.iter().map(|(from, ..)| *from).max();
        let outage_ns = last_began_ns.filter(|_| all.iter().all(|it| it.began_ns < healed_ns));

        (!all.is_empty() && end_ns > 0).then(|| Self {
            since_ns: outage_ns.unwrap_or(healed_ns),
            ends_in_fault: outage_ns.is_some(),
            nodes,
            all,
            faults,
            end_ns,
        })
    }

    fn after_faults(&self) -> impl Iterator<Item = &Answer> {
        self.all.iter().filter(|it| it.began_ns >= self.since_ns)
    }

    /// Counts the operations after the faults: `120 of 450 operations succeeded`.
    pub(super) fn total_after_faults(&self) -> String {
        let ok = self.after_faults().filter(|it| it.is_ok).count() as u64;
        match self.after_faults().count() as u64 {
            0 => "no node answered a request".to_owned(),
            all => format!("{} of {} succeeded", grouped(ok), counted(all, "operation")),
        }
    }

    /// Describes the requests that some node has failed every time after the faults, the most frequent first.
    pub(super) fn refused_after_faults(&self) -> Vec<String> {
        let mut requests: SortedMap<_, Vec<&Answer>> = SortedMap::new();
        for answer in self.after_faults() {
            requests
                .entry((&answer.function, &answer.key))
                .or_default()
                .push(answer);
        }

        let describe = |((function, key), mut answers): ((&String, &Value), Vec<&Answer>)| {
            let serving =
                SortedSet::from_iter(answers.iter().filter(|it| it.is_ok).map(|it| it.node));
            answers.retain(|it| !serving.contains(&it.node));
            let error = text_of(&answers.last()?.error);

            let nodes = SortedSet::from_iter(answers.iter().map(|it| it.node));
            let nodes = listed(nodes.into_iter().map(|it| &self.nodes[it]));
            let key = if key.is_nil() {
                String::new()
            } else {
                format!(" {}", plain(key))
            };
            let tries = counted(answers.len() as u64, "attempt");
            let text =
                format!("{function}{key} never succeeded at {nodes}, in {tries} (last: {error})");
            Some((std::cmp::Reverse(answers.len()), text))
        };
        let sorted = SortedSet::from_iter(requests.into_iter().filter_map(describe));
        sorted.into_iter().map(|(_, text)| text).collect()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::judge::history_of;
    use tribunal_histories::{EventRecord, Kind, Process};

    use super::*;

    #[test]
    fn only_a_request_that_a_node_always_fails_after_the_faults_is_refused() {
        let operations = [
            (1, 1, "y", Kind::Ok),
            (6, 0, "y", Kind::Ok),
            (7, 1, "y", Kind::Fail),
            (8, 1, "x", Kind::Fail),
            (9, 1, "x", Kind::Ok),
        ];
        let events = operations.iter().flat_map(|(at_ns, _, key, end)| {
            [Kind::Invoke, *end].map(|kind| EventRecord {
                time_ns: Some(*at_ns),
                error: Value::text("locked"),
                ..EventRecord::new(
                    Process::Client(0),
                    kind,
                    "write",
                    Value::text(key),
                    Value::Nil,
                )
            })
        });
        let ends = (1..).step_by(2).zip(operations.map(|it| it.1));
        let (nodes, kill) = (["n1", "n2"].map(String::from), (2, 5, "kill".to_owned()));

        let answers = Answers::new(
            &history_of(events.collect()),
            nodes.into(),
            ends,
            vec![kill],
            9,
        )
        .unwrap();

        let refused = ["write y never succeeded at n2, in 1 attempt (last: locked)"];
        assert_eq!(answers.refused_after_faults(), refused);
        assert_eq!(answers.total_after_faults(), "2 of 4 operations succeeded");
    }
}
