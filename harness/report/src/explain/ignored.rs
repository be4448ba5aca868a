//! Explains why one operation is never answered in a cluster that does not stand still.
//!
//! For example, every node answers reads, but the leader drops each `transfer`. The explanation says which nodes got
//! the request, and what they answered.

use tribunal_engine::run::events::Story;
use tribunal_engine::util::quantity::counted;
use tribunal_engine::util::text::listed;
use tribunal_histories::{History, Kind, Operation, Role, SortedSet};

use super::operation::asked;
use super::stall::Stall;

/// The most steps that are shown: the last ones in which a node got the request, or the client an answer.
const STEPS_MAX: usize = 4;

impl Stall {
    /// Explains a run that ended when a client gave up. Returns `None` if it ended otherwise, or if the nodes elect
    /// leaders and answer nobody: then the explanation is about their leaders.
    pub(super) fn of_ignored_operation(story: &Story, history: &History) -> Option<Self> {
        let last = history
            .events()
            .last()
            .filter(|last| last.kind == Kind::Info)?;
        let own = history
            .operations()
            .filter(|one| one.process == last.process());
        let operation = own.last()?;
        let ends = story.event_ends();
        let step_of = |event: usize| ends.partition_point(|end| *end <= event);
        let (first, end) = (step_of(operation.invoked), story.steps.len());

        // Operations that were in flight together with it may still have ended.
        let is_answered_later =
            |one: Operation| one.invoked > operation.invoked && one.returned.is_some();
        let others_are_answered = history.operations().any(is_answered_later);
        let mut standings = story.steps.iter().flat_map(|step| &step.standings);
        if !others_are_answered && standings.any(|node| node.role != Role::Follower) {
            return None;
        }

        let client = story.steps.get(first)?.at?;
        let is_request = |step: &usize| {
            story.steps[*step]
                .from
                .is_some_and(|(from, _)| from == client)
        };
        let is_answer = |step: &usize| {
            story.steps[*step].from.is_some() && story.steps[*step].at == Some(client)
        };
        let requests: Vec<_> = (first..end).filter(is_request).collect();
        let nodes: SortedSet<_> = requests
            .iter()
            .filter_map(|step| story.steps[*step].at)
            .collect();
        let names = listed(nodes.iter().map(|node| story.lines[*node].as_str()));

        let get = if nodes.len() == 1 {
            "receives"
        } else {
            "receive"
        };
        let (request, times) = (asked(history, &operation), requests.len());
        let how_often = counted(times as u64, "time");
        let answer = (first..end)
            .rfind(is_answer)
            .and_then(|step| story.steps[step].message());
        let answer = answer.map_or_else(
            || "there is no response".to_owned(),
            |last| format!("the last response is `{last}`"),
        );
        let others = if others_are_answered {
            ", although other operations succeed"
        } else {
            ""
        };

        let mut steps: Vec<_> = (first..end)
            .filter(|step| is_request(step) || is_answer(step))
            .collect();
        steps.drain(..steps.len().saturating_sub(STEPS_MAX));
        (times > 0).then(|| Self {
            waits: Some(operation),
            what: format!("{names} {get} `{request}` {how_often}, and {answer}{others}"),
            steps,
        })
    }
}
