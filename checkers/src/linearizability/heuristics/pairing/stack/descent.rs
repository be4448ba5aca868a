//! Tries the guesses depth first.
//!
//! A wrong guess is noticed late, when the stack has shrunk down to it. So it is not enough to go back to the last
//! guess. When the search makes no progress for a while, it drops more and more of its last steps, and tries other
//! guesses in a random order. The order depends on nothing but the history, and limits count steps, so the answer is
//! always the same.

use std::cmp::Reverse;

use rustc_hash::FxHashSet;

use super::progress::{Choice, Operations, Progress};
use crate::linearizability::heuristics::pairing::apart;

/// After how many steps without progress some of the last ones are dropped.
const PATIENCE: usize = 200;

/// How many pairs are tried at one step.
const CHOICES_MAX: usize = 12;

/// A step that the search can go back to.
struct Step {
    from: Progress,
    /// The remaining guesses, best last.
    choices: Vec<Choice>,
    /// How many elements were removed by then.
    taken: usize,
}

struct Descent<'a> {
    all: &'a Operations,
    tried: FxHashSet<u64>,
    steps: Vec<Step>,
    taken: Vec<apart::Element>,
    noise: Noise,
}

/// A random number generator with a fixed seed.
struct Noise {
    state: u64,
    /// The bound of the numbers that are drawn.
    below: u64,
}

impl Noise {
    fn next(&mut self) -> u64 {
        self.state ^= self.state << 13;
        self.state ^= self.state >> 7;
        self.state ^= self.state << 17;
        self.state.checked_rem(self.below).unwrap_or(0)
    }
}

/// Returns the elements that were removed, each with its pop, if they are found within so many steps.
pub(super) fn elements(all: &Operations, steps_max: usize) -> Option<Vec<apart::Element>> {
    let descent = Descent {
        all,
        tried: FxHashSet::default(),
        steps: Vec::new(),
        taken: Vec::new(),
        noise: Noise {
            // The seed of Marsaglia's xorshift. Any number except 0 would do.
            state: 88_172_645_463_325_252,
            below: 0,
        },
    };
    descent.run(steps_max)
}

impl Descent<'_> {
    fn run(mut self, steps_max: usize) -> Option<Vec<apart::Element>> {
        let (mut furthest, mut waited, mut retreats) = (0, 0, 0_u32);
        self.enter(Progress::default());
        for _ in 0..steps_max {
            let step = self.steps.last()?;
            if step.from.is_complete(self.all) {
                return Some(self.taken);
            }

            waited += 1;
            if self.steps.len() > furthest {
                // The search is well past the place where it was stuck. If it gets stuck again, that is another
                // problem, and it starts with small steps back.
                if self.steps.len() > furthest + 8 {
                    (retreats, self.noise.below) = (0, 0);
                }
                (furthest, waited) = (self.steps.len(), 0);
            }
            if waited > PATIENCE {
                waited = 0;
                retreats += 1;
                furthest = self.retreat(furthest, retreats);
            }
            self.advance();
        }
        None
    }

    /// Drops some of the last steps, more of them each time, and reorders the guesses that follow. Returns how far the
    /// search had come.
    fn retreat(&mut self, furthest: usize, retreats: u32) -> usize {
        let back = 8_usize << (retreats / 4).min(16);
        let keep = furthest.saturating_sub(back).max(1).min(self.steps.len());
        while self.steps.len() > keep {
            self.leave();
        }
        self.tried.clear();
        self.noise.below = 20 + 10 * u64::from(retreats % 12);

        let again = self.steps.pop().expect("the first step is kept");
        self.enter(again.from);
        if retreats.is_multiple_of(4) {
            self.steps.len()
        } else {
            furthest
        }
    }

    /// Tries the next guess, or goes back to a step that has one left.
    fn advance(&mut self) {
        while let Some(step) = self.steps.last_mut() {
            if let Some(choice) = step.choices.pop() {
                let after =
                    (step.from).after(&choice, self.all, &mut |element| self.taken.push(element));
                return self.enter(after);
            }
            self.leave();
        }
    }

    /// Undoes the last step.
    fn leave(&mut self) {
        self.steps.pop();
        let taken = self.steps.last().map_or(0, |step| step.taken);
        self.taken.truncate(taken);
    }

    /// Adds a step with its guesses.
    fn enter(&mut self, mut reached: Progress) {
        // Another order of pops may lead to the same elements, and would fail in the same way.
        let mut choices = match self.tried.insert(reached.digest()) {
            true => reached.choices(self.all),
            false => Vec::new(),
        };

        for choice in &mut choices {
            choice.unlikely += self.noise.next();
        }
        choices.sort_by_key(|choice| Reverse(choice.unlikely));
        choices.drain(..choices.len().saturating_sub(CHOICES_MAX));

        self.steps.push(Step {
            from: reached,
            choices,
            taken: self.taken.len(),
        });
    }
}
