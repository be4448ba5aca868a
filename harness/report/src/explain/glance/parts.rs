//! Finds out when nodes lead, and when they are down.

use tribunal_engine::events::{DOWN, Story, StoryStep};
use tribunal_histories::Role;

/// A step in which a node begins or stops to lead, crashes or restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Turn {
    pub(super) step: usize,
    pub(super) node: usize,
    pub(super) into: Part,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// It leads in this term.
    Leader(u64),
    Follower,
    Down,
    Up,
}

/// Returns the steps in which nodes begin or stop to lead, crash or restart.
pub(super) fn turns(story: &Story) -> Vec<Turn> {
    let mut parts: Vec<Option<Part>> = vec![None; story.nodes];
    let mut turns = Vec::new();
    for (index, step) in story.steps.iter().enumerate() {
        for (node, before) in parts.iter_mut().enumerate() {
            let now = part(step, node);
            let is_first = before.is_none();
            let has_crashed = || {
                let mut turns = turns.iter();
                turns.any(|turn: &Turn| turn.node == node && turn.into == Part::Down)
            };
            let into = match (*before, now) {
                (Some(Part::Down), Part::Follower) if has_crashed() => Part::Up,
                _ => now,
            };
            if *before != Some(now) && !(is_first && matches!(now, Part::Follower | Part::Down)) {
                turns.push(Turn {
                    step: index,
                    node,
                    into,
                });
            }
            *before = Some(now);
        }
    }
    turns
}

fn part(step: &StoryStep, node: usize) -> Part {
    match step.standings.get(node) {
        Some(standing) if !standing.is_up => Part::Down,
        Some(standing) if standing.role == Role::Leader => Part::Leader(standing.term),
        Some(_) => Part::Follower,
        None if step.states.get(node).is_some_and(|state| state == DOWN) => Part::Down,
        None => Part::Follower,
    }
}
