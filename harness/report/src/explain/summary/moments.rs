//! Selects the moments of a failure that are listed, one on each line.

use tribunal_engine::run::events::words::numbered;
use tribunal_engine::run::events::{CrashLoss, NO_RETURN, StepKind};
use tribunal_histories::{History, Operation, Outcome, SortedSet};

use super::canvas::client;
use super::failure::{FailureSteps, STEPS_MAX, WHAT_MAX};
use super::marked::MarkedOperations;
use super::status::{NodeStatus, Transition, hides_votes};
use crate::explain::operation::{answered, asked, is_transaction, shortened, whole};
use crate::explain::stall::PROPOSAL;

/// How many moments are listed at most.
const MOMENTS_MAX: usize = 9;

/// How many moments are listed if there are enough, even if they are unimportant.
const MOMENTS_USUAL: usize = 7;

/// Up to this many operations, the request and the answer have a line each. With more, they share one.
const SPLIT_OPERATIONS_MAX: usize = 3;

/// If a node becomes leader more often than this, it coordinates transactions, and that is not worth mentioning.
const LEADERS_MAX: usize = 4;

/// The most lost disks that are listed.
const LOST_DISKS_MAX: usize = 2;

/// Something that readers have to know in order to understand the failure.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Moment {
    /// The number of the step, from 1. Without steps, the number of the operation.
    pub number: usize,
    /// Who did it: `client 2`, `n1`.
    pub who: String,
    /// What happened: `write x 6`, `becomes leader in term 1`.
    pub what: String,
    /// True for the moment at which something is wrong.
    pub is_wrong: bool,
}

impl Moment {
    /// Returns a moment in the step with this index. A long text is cut.
    pub(super) fn in_step(step: usize, who: &str, what: &str) -> Self {
        Self {
            number: step + 1,
            who: who.to_owned(),
            what: shortened(what, WHAT_MAX),
            is_wrong: false,
        }
    }
}

/// How important a moment is. The last kind is left out first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Importance {
    Wrong,
    Operation,
    Fault,
    Leader,
    Other,
}

/// Returns the operations that contradict each other, for a failure without steps.
pub(super) fn of_history(history: &History, marked: &MarkedOperations) -> Vec<Moment> {
    let moment = |operation: &Operation| Moment {
        number: 1 + history
            .invocations()
            .take_while(|at| *at < operation.invoked)
            .count(),
        who: client(operation.process),
        what: whole(history, operation),
        is_wrong: marked.is_wrong(operation) && operation.outcome == Outcome::Ok,
    };
    marked.operations.iter().map(moment).collect()
}

/// Returns the steps that matter, for a failure with steps.
pub(super) fn of_steps(failure: &FailureSteps<'_>) -> Vec<Moment> {
    let mut moments = match failure.stall {
        Some(stall) => of_stall(failure, &stall.steps),
        None => of_violation(failure),
    };
    if let Some(step) = failure.story.no_return {
        mark_no_return(failure, step, &mut moments);
    }
    moments
}

/// Marks the step after which the run could not go right, and adds it if it is not listed.
fn mark_no_return(failure: &FailureSteps<'_>, step: usize, moments: &mut Vec<Moment>) {
    let place = moments.partition_point(|moment| moment.number <= step);
    if moments
        .get(place)
        .is_none_or(|moment| moment.number != step + 1)
    {
        moments.insert(place, failure.change_or_name(step));
    }

    let moment = &mut moments[place];
    moment.what = format!(
        "{}: {NO_RETURN}",
        shortened(&moment.what, WHAT_MAX - NO_RETURN.len() - 2)
    );
    moment.is_wrong = true;
}

/// Returns the steps that led to a wrong answer, or to the violation of a property.
fn of_violation(failure: &FailureSteps<'_>) -> Vec<Moment> {
    let mut moments = of_operations(failure);
    let others = of_other_operations(failure);
    // The operations of a small run that are no part of a counterexample displace nothing.
    let is_small = !failure.operations_of_small_run().is_empty();
    let mut most = MOMENTS_MAX + others.len();
    if is_small && failure.marked.operations.is_empty() {
        most += moments.len();
        moments
            .iter_mut()
            .for_each(|it| it.0 = Importance::Operation);
    }

    let mut transitions = of_transitions(failure);
    if failure.marked.wrong.is_none() {
        let mut wrong = failure.change_or_name(failure.wrong);
        wrong.is_wrong = true;
        transitions.retain(|(_, transition)| {
            (transition.number, &transition.who) != (wrong.number, &wrong.who)
        });
        moments.push((Importance::Wrong, wrong));
    }
    let disks = of_lost_disks(failure);
    let is_listed = |number| disks.iter().any(|disk| disk.number == number);
    transitions.retain(|(_, transition)| !is_listed(transition.number));
    moments.extend(transitions);
    moments.extend(disks.into_iter().map(|disk| (Importance::Operation, disk)));
    moments.extend(others);
    moments.extend(of_faults(failure));
    moments.extend(of_timeouts(failure));
    moments.extend(of_proposals(failure));
    let named = failure
        .named
        .filter(|step| moments.iter().all(|it| it.1.number != step + 1));
    moments.extend(named.map(|step| (Importance::Operation, failure.change_or_name(step))));
    if moments.len() < MOMENTS_USUAL {
        let others = of_causes(failure, &moments);
        moments.extend(others.into_iter().take(MOMENTS_USUAL - moments.len()));
    }

    // Among equally important moments, the later ones say more.
    moments.sort_by_key(|(importance, moment)| (*importance, std::cmp::Reverse(moment.number)));
    moments.truncate(most);
    let mut moments: Vec<_> = moments.into_iter().map(|(_, moment)| moment).collect();
    moments.sort_by_key(|moment| moment.number);
    moments
}

/// Returns who waits, and what the nodes do meanwhile.
fn of_stall(failure: &FailureSteps<'_>, steps: &[usize]) -> Vec<Moment> {
    let waits = failure.operations().into_iter().map(|operation| Moment {
        number: failure.step_of(operation.invoked) + 1,
        who: client(operation.process),
        what: failure.waits(&operation),
        is_wrong: true,
    });
    let repeated = steps.iter().map(|step| {
        let is_decision = failure.story.decisions.iter().any(|it| it.0 == *step);
        let decision = failure.change(*step).filter(|_| is_decision);
        decision.unwrap_or_else(|| failure.describe(*step))
    });
    let moments = waits.chain(of_lost_disks(failure)).chain(repeated);
    let mut moments: Vec<_> = moments.take(MOMENTS_MAX).collect();
    moments.sort_by_key(|moment| moment.number);
    moments
}

fn of_operations(failure: &FailureSteps<'_>) -> Vec<(Importance, Moment)> {
    let operations = failure.operations();
    let in_two = operations.len() <= SPLIT_OPERATIONS_MAX;
    let mut moments = Vec::new();
    for operation in &operations {
        let mut add = |event: usize, what: String, is_wrong: bool| {
            let importance = match (is_wrong, failure.marked.operations.is_empty()) {
                (true, _) => Importance::Wrong,
                (false, true) => Importance::Other,
                (false, false) => Importance::Operation,
            };
            let moment = Moment::in_step(failure.step_of(event), &client(operation.process), &what);
            moments.push((importance, Moment { is_wrong, ..moment }));
        };
        let is_wrong = failure.marked.is_wrong(operation);
        let text = whole(failure.history, operation);
        let asks = asked(failure.history, operation);
        match operation.returned {
            Some(returned) if in_two && !is_transaction(failure.history, operation) => {
                add(operation.invoked, asks, false);
                let answer = answered(failure.history, operation);
                let from = failure.story.steps[failure.step_of(returned)].from;
                let from = from.filter(|_| is_wrong);
                let from = from.map(|(line, _)| format!(", from {}", failure.story.lines[line]));
                add(returned, answer + &from.unwrap_or_default(), is_wrong);
            }
            Some(returned) => add(returned, text, is_wrong),
            None => add(operation.invoked, asks, false),
        }
    }
    moments
}

/// Returns the operations of a small run that the counterexample does not have.
fn of_other_operations(failure: &FailureSteps<'_>) -> Vec<(Importance, Moment)> {
    let listed = failure.operations();
    let mut others = failure.operations_of_small_run();
    others.retain(|it| listed.iter().all(|listed| listed.invoked != it.invoked));

    let moment = |operation: &Operation| {
        let what = match operation.returned {
            Some(_) => whole(failure.history, operation),
            None => asked(failure.history, operation),
        };
        let step = failure.step_of(operation.invoked);
        let moment = Moment::in_step(step, &client(operation.process), &what);
        (Importance::Operation, moment)
    };
    others.iter().map(moment).collect()
}

/// Returns the last steps in which a node loses its disk. They matter however long ago they were.
fn of_lost_disks(failure: &FailureSteps<'_>) -> Vec<Moment> {
    failure
        .lost_disks()
        .rev()
        .take(LOST_DISKS_MAX)
        .map(|(step, node)| Moment::in_step(step, node, "crashes and loses its disk"))
        .collect()
}

/// Returns the steps in which the faults of an audit begin.
fn of_faults(failure: &FailureSteps<'_>) -> Vec<(Importance, Moment)> {
    let faults = failure.faults().into_iter();
    let moments = faults.map(|it| Moment::in_step(failure.step_of(it.began), "fault", &it.what));
    moments.map(|moment| (Importance::Fault, moment)).collect()
}

/// Returns the timeouts of an explored program. They are all that shows of its elections.
fn of_timeouts(failure: &FailureSteps<'_>) -> impl Iterator<Item = (Importance, Moment)> {
    (0..failure.wrong)
        .filter(|step| failure.story.steps[*step].kind() == StepKind::NEXT_TIMER)
        .map(|step| (Importance::Leader, failure.describe(step)))
}

/// Returns the steps in which acceptors get a proposal, if nothing else shows its ballot and its value.
fn of_proposals(failure: &FailureSteps<'_>) -> impl Iterator<Item = (Importance, Moment)> {
    let is_proposal = |step: &usize| {
        let message = failure.story.steps[*step].message();
        hides_votes(failure.story) && message.and_then(|it| it.split(' ').next()) == Some(PROPOSAL)
    };
    (0..failure.wrong)
        .filter(is_proposal)
        .map(|step| (Importance::Leader, failure.describe(step)))
}

/// Finds the steps in which nodes become leader, crash, or restart before the end.
fn of_transitions(failure: &FailureSteps<'_>) -> Vec<(Importance, Moment)> {
    // In a long trace, what happened before the operations has little to do with them.
    let is_long = failure.story.steps.len() > STEPS_MAX;
    let first = failure.marked.operations.first().filter(|_| is_long);
    let since = first.map_or(0, |first| failure.step_of(first.invoked));
    let near = since..=failure.wrong;
    let transitions = failure
        .transitions
        .iter()
        .filter(|transition| near.contains(&transition.step));
    let leaders = transitions
        .clone()
        .filter(|transition| matches!(transition.into, NodeStatus::Leader(_)));
    let are_news = leaders.count() <= LEADERS_MAX;

    let mut transitions = transitions.peekable();
    let mut moments = Vec::new();
    while let Some(transition) = transitions.next() {
        let (importance, what) = match transition.into {
            NodeStatus::Leader(_) if hides_votes(failure.story) => continue,
            NodeStatus::Leader(term) if are_news => {
                let leads = failure.story.words.map_or("leads", |words| words.leads);
                (Importance::Leader, numbered(leads, term))
            }
            NodeStatus::Down => {
                let is_back = |next: &&Transition| {
                    next.node == transition.node
                        && next.into == NodeStatus::Up
                        && next.step != failure.wrong
                };
                let loses = matches!(
                    failure.story.steps[transition.step].kind(),
                    StepKind::Crash(
                        CrashLoss::Last(1..) | CrashLoss::Torn(_) | CrashLoss::Some(1..)
                    )
                );
                let text = match (transitions.next_if(is_back), loses) {
                    (Some(_), false) => "crashes and restarts",
                    (Some(_), true) => "crashes, loses unsynced writes, and restarts",
                    (None, false) => "crashes",
                    (None, true) => "crashes and loses unsynced writes",
                };
                (Importance::Fault, text.to_owned())
            }
            NodeStatus::Up => (Importance::Fault, "restarts".to_owned()),
            NodeStatus::Leader(_) | NodeStatus::Follower => continue,
        };
        let who = &failure.story.lines[transition.node];
        moments.push((importance, Moment::in_step(transition.step, who, &what)));
    }
    moments
}

/// Finds other steps that led to the failure and changed something, latest first.
fn of_causes(
    failure: &FailureSteps<'_>,
    moments: &[(Importance, Moment)],
) -> Vec<(Importance, Moment)> {
    let numbers = moments.iter().map(|(_, moment)| moment.number);
    let changed = failure
        .transitions
        .iter()
        .map(|transition| transition.step + 1);
    let known: SortedSet<usize> = numbers.chain(changed).collect();
    let causes = failure
        .causes(failure.wrong, 0, STEPS_MAX)
        .into_iter()
        .rev();
    let others = causes.filter(|step| !known.contains(&(step + 1)));
    others
        .filter_map(|step| Some((Importance::Other, failure.change(step)?)))
        .collect()
}
