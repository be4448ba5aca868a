//! Finds out when nodes lead, and when they are down.

use tribunal_engine::run::events::words::FamilyWords;
use tribunal_engine::run::events::{Story, StoryStep};
use tribunal_histories::Role;

/// A step in which a node begins or stops to lead, crashes or restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Transition {
    pub(super) step: usize,
    pub(super) node: usize,
    pub(super) into: NodeStatus,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeStatus {
    /// It leads in this term.
    Leader(u64),
    Follower,
    Down,
    Up,
}

/// Returns the steps in which nodes begin or stop to lead, crash or restart.
pub(super) fn transitions(story: &Story) -> Vec<Transition> {
    let mut statuses: Vec<Option<NodeStatus>> = vec![None; story.nodes];
    let mut transitions = Vec::new();
    for (index, step) in story.steps.iter().enumerate() {
        for (node, before) in statuses.iter_mut().enumerate() {
            let now = match status(step, node) {
                // A proposer that promises another's ballot is still in the same phase 2.
                NodeStatus::Leader(_) if hides_votes(story) => NodeStatus::Leader(0),
                status => status,
            };
            let is_first = before.is_none();
            let has_crashed = || {
                let mut transitions = transitions.iter();
                transitions.any(|transition: &Transition| {
                    transition.node == node && transition.into == NodeStatus::Down
                })
            };
            let into = match (*before, now) {
                (Some(NodeStatus::Down), NodeStatus::Follower) if has_crashed() => NodeStatus::Up,
                _ => now,
            };
            if *before != Some(now)
                && !(is_first && matches!(now, NodeStatus::Follower | NodeStatus::Down))
            {
                transitions.push(Transition {
                    step: index,
                    node,
                    into,
                });
            }
            *before = Some(now);
        }
    }
    transitions
}

/// Returns whether only the messages of a story show what its nodes propose and vote for.
pub(super) fn hides_votes(story: &Story) -> bool {
    story.words.is_some_and(FamilyWords::hides_votes)
}

fn status(step: &StoryStep, node: usize) -> NodeStatus {
    match step.standings.get(node) {
        Some(standing) if !standing.is_up => NodeStatus::Down,
        Some(standing) if standing.role == Role::Leader => NodeStatus::Leader(standing.term),
        Some(_) => NodeStatus::Follower,
        None if step.is_down(node) => NodeStatus::Down,
        None => NodeStatus::Follower,
    }
}
