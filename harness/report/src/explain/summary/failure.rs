//! A failure with steps: which step is wrong, what led to it, and which operations it is about.

use std::collections::BTreeSet;

use tribunal_engine::run::events::{CrashLoss, StepKind, Story, StoryStep};
use tribunal_engine::run::fault_spans::FaultSpan;
use tribunal_histories::{History, Operation, Process, SortedSet};

use super::Moment;
use super::canvas::Span;
use super::marked::MarkedOperations;
use super::status::{Transition, hides_votes, transitions};
use crate::explain::OPERATIONS_FEW;
use crate::explain::headline::Headline;
use crate::explain::operation::asked;
use crate::explain::stall::Stall;

/// How many steps are drawn at most. A trace that was shrunk has fewer.
pub(super) const STEPS_MAX: usize = 60;

/// How many operations are drawn at most, those of the counterexample first.
pub(super) const OPERATIONS_MAX: usize = 8;

/// How many faults are shown at most.
const FAULTS_MAX: usize = 3;

/// The length at which the text of a moment is cut.
pub(super) const WHAT_MAX: usize = 64;

/// The stems of the verbs with which a headline refers to an earlier step.
const VERBS: [&str; 7] = [
    "commit", "appl", "deliver", "learn", "accept", "promis", "vote",
];

/// A failure with steps.
pub(super) struct FailureSteps<'a> {
    pub(super) story: &'a Story,
    pub(super) history: &'a History,
    pub(super) marked: &'a MarkedOperations,
    /// For each step, the number of events until its end.
    ends: Vec<usize>,
    /// The index of the wrong step.
    pub(super) wrong: usize,
    /// Why the cluster does not answer, if that is the failure.
    pub(super) stall: Option<&'a Stall>,
    pub(super) transitions: Vec<Transition>,
    /// The earlier step that the headline is about, such as a commit.
    pub(super) named: Option<usize>,
}

impl<'a> FailureSteps<'a> {
    pub(super) fn new(
        story: &'a Story,
        history: &'a History,
        marked: &'a MarkedOperations,
        stall: Option<&'a Stall>,
    ) -> Self {
        let mut failure = Self {
            story,
            history,
            marked,
            ends: story.event_ends(),
            wrong: story.steps.len() - 1,
            stall,
            transitions: transitions(story),
            named: None,
        };
        let answered = marked.wrong.and_then(|wrong| wrong.returned);
        let answered = answered.map(|event| failure.step_of(event));
        let violated = || story.steps.iter().position(|step| step.is_wrong);
        failure.wrong = answered.or_else(violated).unwrap_or(failure.wrong);
        failure
    }

    /// Finds the last step before the wrong one in which a node of the headline did what the headline says.
    pub(super) fn find_named(&mut self, headline: &str) {
        let words = Vec::from_iter(headline.split(|it: char| !it.is_alphanumeric()));
        let is_named = |step: &usize| {
            self.change(*step).is_some_and(|Moment { who, what, .. }| {
                let fits = |verb: &&str| headline.contains(verb) && what.contains(verb);
                words.contains(&&*who) && VERBS.iter().any(fits)
            })
        };
        self.named = (0..self.wrong).rev().find(is_named);
    }

    /// Adds to a headline about a wrong answer which node gave it.
    pub(super) fn with_node(&self, mut headline: Headline) -> Headline {
        let node_of = |operation: &Operation| {
            let node = self.story.node_at_fault(Some(operation.returned?))?;
            Some(&self.story.lines[node.index()])
        };
        match (
            &self.marked.operations[..],
            self.marked.wrong.as_ref().and_then(node_of),
        ) {
            // If two reads only disagree, either of them may be the wrong one.
            ([one, other], Some(_)) if self.marked.is_disagreement => {
                if let (Some(one), Some(other)) = (node_of(one), node_of(other)) {
                    headline.what += &format!("; the answers came from {one} and {other}");
                }
            }
            (_, Some(node)) if self.marked.blames_node(&headline.what) => {
                headline.what += &format!("; {node} gave the wrong answer")
            }
            _ => {}
        }
        headline
    }

    /// Returns the step in which an event happened.
    pub(super) fn step_of(&self, event: usize) -> usize {
        let step = self.ends.partition_point(|end| *end <= event);
        step.min(self.story.steps.len() - 1)
    }

    /// Returns the steps in which a span of events begins and ends.
    pub(super) fn steps_of(&self, (begin, end): Span) -> Span {
        (self.step_of(begin), end.map(|end| self.step_of(end)))
    }

    /// Returns the operations to show: those of the counterexample, or else the last ones before the wrong step.
    pub(super) fn operations(&self) -> Vec<Operation> {
        if let Some(stall) = self.stall {
            // The story of a very long run may end before the operation begins.
            let is_shown = |operation: &Operation| Some(&operation.invoked) < self.ends.last();
            return stall.waits.into_iter().filter(is_shown).collect();
        }
        if !self.marked.operations.is_empty() {
            return self.marked.operations.clone();
        }
        let is_before = |operation: &Operation| self.step_of(operation.invoked) <= self.wrong;
        let mut operations: Vec<_> = self.history.operations().filter(is_before).collect();
        operations.drain(..operations.len().saturating_sub(OPERATIONS_MAX));
        operations
    }

    /// Returns all operations that begin until the wrong step, if they are few. Shrinking has left only those that the
    /// failure needs, such as the transfer of which a read saw one side.
    pub(super) fn operations_of_small_run(&self) -> Vec<Operation> {
        let is_before = |operation: &Operation| self.step_of(operation.invoked) <= self.wrong;
        let operations = self.history.operations().filter(is_before);
        let operations = Vec::from_iter(operations.take(OPERATIONS_FEW + 1));
        if self.stall.is_none() && operations.len() <= OPERATIONS_FEW {
            operations
        } else {
            Vec::new()
        }
    }

    /// Returns the faults to show: the first ones that overlap the operations, or else the last one before them.
    pub(super) fn faults(&self) -> Vec<&FaultSpan> {
        let since = self.operations().first().map_or(0, |first| first.invoked);
        let faults = self.story.faults.iter();
        let mut before = faults.filter(|fault| fault.began < self.ends[self.wrong]);

        let overlaps = |fault: &&FaultSpan| fault.ended.is_none_or(|ended| ended > since);
        let during: Vec<_> = before.clone().filter(overlaps).take(FAULTS_MAX).collect();
        if during.is_empty() {
            before.next_back().into_iter().collect()
        } else {
            during
        }
    }

    /// Returns the steps up to the wrong one in which a node loses its disk.
    pub(super) fn lost_disks(&self) -> impl DoubleEndedIterator<Item = (usize, &str)> {
        (0..=self.wrong).filter_map(|index| {
            let step = &self.story.steps[index];
            let node = step
                .at
                .filter(|_| step.kind() == StepKind::Crash(CrashLoss::Disk))?;
            Some((index, &*self.story.lines[node]))
        })
    }

    /// Describes an operation that waited in vain: `read x: never answered`.
    pub(super) fn waits(&self, operation: &Operation) -> String {
        format!("{}: never answered", asked(self.history, operation))
    }

    /// Returns the process of a client's line, by the first event there.
    pub(super) fn process_of(&self, line: usize) -> Option<Process> {
        if line < self.story.nodes {
            return None;
        }
        let steps = self.story.steps.iter().zip(&self.ends);
        let mut own = steps.filter(|(step, _)| step.at == Some(line) && step.events > 0);
        let (step, end) = own.next()?;
        Some(self.history.events().get(end - step.events)?.process())
    }

    /// Describes a step by what it changed, or else by its name.
    pub(super) fn change_or_name(&self, step: usize) -> Moment {
        let name = self.describe(step);
        match self.change(step) {
            Some(change) if hides_votes(self.story) && self.story.steps[step].from.is_some() => {
                Moment::in_step(step, &name.who, &format!("{}, {}", name.what, change.what))
            }
            change => change.unwrap_or(name),
        }
    }

    /// Describes what a step changed at its node: `votes for n2, moves to term 3`.
    pub(super) fn change(&self, step: usize) -> Option<Moment> {
        let (node, changes) = self.story.changed(step)?;
        let who = &self.story.lines[node.index()];
        Some(Moment::in_step(step, who, &changes.join(", ")))
    }

    /// Describes a step by its name: `gets Append t3 from n1`, `election timer fires`.
    pub(super) fn describe(&self, index: usize) -> Moment {
        let step = &self.story.steps[index];
        let line = |line: usize| self.story.lines[line].clone();
        let who = step.at.map_or_else(String::new, line);
        let what = match (step.from, step.message(), step.kind()) {
            (Some((from, _)), Some(message), _) => format!("gets {message} from {}", line(from)),
            (_, _, kind) if kind == StepKind::NEXT_TIMER => "a timer fires".to_owned(),
            (_, _, StepKind::Timer(timer)) => format!("{timer} timer fires"),
            (_, _, StepKind::Sync) => {
                "finishes a disk sync, and sends what waited for it".to_owned()
            }
            _ => step.name.clone(),
        };
        Moment::in_step(index, &who, &what)
    }

    /// Returns the steps that led to a step, including that step: earlier ones at the same place, and the ones that
    /// sent its message. Returns at most `most` steps, the latest ones, and none before `since`.
    pub(super) fn causes(&self, of: usize, since: usize, most: usize) -> SortedSet<usize> {
        let steps = &self.story.steps;
        let (mut open, mut seen) = (BTreeSet::from([of]), SortedSet::default());
        while let Some(step) = open.pop_last() {
            if step < since || seen.len() == most {
                break;
            }
            seen.insert(step);
            let StoryStep { at, from, .. } = &steps[step];
            let sent = from.map(|(_, sent)| sent.saturating_sub(1));
            open.extend(sent.filter(|sent| *sent < step));
            if at.is_some() {
                open.extend((0..step).rev().find(|other| steps[*other].at == *at));
            }
        }
        seen
    }
}
