//! Says who gave the wrong answer, from which state, and who knew better.
//!
//! For example, a client read an old value, and three nodes did this before:
//!
//! | step | n1 | n2 | n3 |
//! |---|---|---|---|
//! | 9 | leads term 1, has committed entry 1 | follows | follows |
//! | 19 | is cut off, and still leads term 1 | follows n3 | leads term 2 |
//! | 24 | answers the read | | has committed entry 2 |
//!
//! The sentence is "n1 answered as leader, term 1, but n3 was leader, term 2, since step 19".

use tribunal_engine::run::events::Standing;
use tribunal_engine::run::events::words::FamilyWords;
use tribunal_engine::util::quantity::counted;
use tribunal_histories::Role;

use super::failure::FailureSteps;

/// The node that gave the wrong answer, and the step in which it did.
struct Answer<'a> {
    failure: &'a FailureSteps<'a>,
    words: &'static FamilyWords,
    node: usize,
    step: usize,
    standing: Standing,
}

/// Explains a failure by the states of the nodes, and by a disk that one of them has lost.
pub(super) fn because(failure: &FailureSteps<'_>) -> Option<String> {
    let lost = failure
        .lost_disks()
        .next_back()
        .filter(|_| failure.stall.is_none());
    let lost = lost.map(|(step, node)| format!("{node} had lost its disk in step {}", step + 1));
    match (by_states(failure), lost) {
        (Some(states), Some(lost)) => Some(format!("{states}; {lost}")),
        (states, lost) => states.or(lost),
    }
}

/// Returns `None` if the states of the nodes do not show what was wrong.
fn by_states(failure: &FailureSteps<'_>) -> Option<String> {
    failure.marked.wrong?;
    let story = failure.story;
    let words = story.words.filter(|words| words.has_terms())?;
    let (node, sent) = story.steps[failure.wrong].from?;
    let step = sent.checked_sub(1)?.min(failure.wrong);
    let standing = *story.steps[step].standings.get(node)?;

    let answer = Answer {
        failure,
        words,
        node,
        step,
        standing,
    };
    let loss = answer.loss();
    loss.or_else(|| answer.newer_leader())
        .or_else(|| answer.more_committed())
}

impl Answer<'_> {
    /// Returns the standings of a node until the answer, each with the number of its step. Leaves out when it was down.
    fn standings(&self, node: usize) -> impl Iterator<Item = (usize, Standing)> {
        let steps = self.failure.story.steps[..=self.step].iter();
        let standings = (1..).zip(steps.filter_map(move |step| step.standings.get(node).copied()));
        standings.filter(|(_, standing)| standing.is_up)
    }

    fn name(&self, node: usize) -> &str {
        &self.failure.story.lines[node]
    }

    /// Tells that the node itself had more before, and lost it in a crash or gave up what was committed.
    fn loss(&self) -> Option<String> {
        let mut found = None;
        let mut before: Option<(usize, Standing)> = None;
        for (step, now) in self.standings(self.node) {
            if let Some((last, had)) = before {
                let was_down = step > last + 1;
                let had_to_keep = if was_down {
                    had.last_index
                } else {
                    had.commit_index
                };
                if now.last_index < had_to_keep {
                    found = Some((last, had.last_index, step, now.last_index));
                }
            }
            before = Some((step, now));
        }

        let (last, had, step, has) = found?;
        let [one, _] = self.words.entries?;
        let has = match has {
            0 => "was empty".to_owned(),
            has => format!("ended at {has}"),
        };
        let name = self.name(self.node);
        Some(format!(
            "the log of {name} reached {one} {had} in step {last}, but {has} in step {step}"
        ))
    }

    /// Returns the first step in which another node had such a standing, with its name and that standing.
    fn first_other(&self, matches: impl Fn(Standing) -> bool) -> Option<(usize, &str, Standing)> {
        let others = (0..self.failure.story.nodes).filter(|node| *node != self.node);
        let firsts = others.filter_map(|node| {
            let (step, standing) = self.standings(node).find(|(_, it)| matches(*it))?;
            Some((step, self.name(node), standing))
        });
        firsts.min_by_key(|(step, ..)| *step)
    }

    /// Tells that another node already led a later term.
    fn newer_leader(&self) -> Option<String> {
        let leads = |it: Standing| it.role == Role::Leader && it.term > self.standing.term;
        let (step, other, Standing { term, .. }) = self.first_other(leads)?;

        let name = self.name(self.node);
        let newer = self.words.leader(term);
        Some(match self.standing.role {
            Role::Leader => {
                let own = self.words.leader(self.standing.term);
                format!("{name} answered as {own}, but {other} was {newer}, since step {step}")
            }
            _ => format!("{name} had not heard of {other}, which was {newer}, since step {step}"),
        })
    }

    /// Tells that another node knew more to be committed.
    fn more_committed(&self) -> Option<String> {
        let own = self.standing.commit_index;
        let (step, other, ahead) = self.first_other(|it| it.commit_index > own)?;

        let name = self.name(self.node);
        let committed = ahead.commit_index;
        Some(if self.words.is_for("raft") {
            format!(
                "{name} answered at commit index {own}; {other} had committed index {committed} (step {step})"
            )
        } else {
            let entry = self.words.entries.map_or("slot", |[one, _]| one);
            let own = counted(own, entry);
            format!(
                "{name} answered when it knew {own} to be committed; {other} knew {committed} (step {step})"
            )
        })
    }
}
