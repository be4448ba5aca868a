//! Tries the guesses side by side, so that few crashed operations are needed.
//!
//! For example, the stack holds 3 1 2, with 2 on top, and pops return 1 and 3. A crashed pop has removed the 2. The
//! depth-first search may take the 1 from a crashed push instead, and the 3 from another, and notice a thousand pops
//! later that none is left. But after two pops, the right guess has needed one crashed operation, and the wrong one two.
//!
//! So all guesses advance together, pop by pop, and the most likely ones are kept. If none can go on, the search goes
//! back some pops and keeps more.

use rustc_hash::{FxHashMap, FxHashSet};

use super::progress::{Operations, Progress};
use crate::linearizability::heuristics::pairing::apart;

/// The number of guesses that each of two tries keeps, and the most doublings of it where no guess can go on.
const WIDTHS: [usize; 2] = [8, 32];
const DOUBLINGS_MAX: u32 = 6;

/// The most guesses that are kept with the same values on the stack. They differ only in who pushed these.
const ALIKE_MAX: usize = 2;

/// The search can go back to each so many pops.
const STAGE: usize = 16;

/// The most choices that both tries look at: this many, plus some for each pop.
const CHOICES: usize = 3_000_000;
const CHOICES_PER_POP: usize = 600;

#[derive(Clone, Default)]
struct Guess {
    reached: Progress,
    unlikely: u64,
    /// The index of the last element that it removed.
    last: Option<u32>,
}

struct Beam<'a> {
    all: &'a Operations,
    /// The elements that guesses have removed, each with the index of the one before.
    removed: Vec<(Option<u32>, apart::Element)>,
    /// The number of choices that may still be looked at.
    left: usize,
}

/// Returns the elements that were removed, each with its pop, if they are found within the limit.
pub(super) fn elements(all: &Operations) -> Option<Vec<apart::Element>> {
    // Without crashed operations, one wrong guess ends a search, however long ago it was made.
    if !all.has_crashed {
        return None;
    }

    let mut beam = Beam {
        all,
        removed: Vec::new(),
        left: CHOICES + CHOICES_PER_POP * all.pops.len(),
    };
    let mut last = WIDTHS.into_iter().find_map(|width| beam.run(width))?.last;

    let mut elements = Vec::new();
    while let Some(index) = last {
        let (before, element) = beam.removed[index as usize];
        elements.push(element);
        last = before;
    }
    elements.reverse();
    Some(elements)
}

impl Beam<'_> {
    /// Returns the most likely guess that has done all pops.
    fn run(&mut self, width: usize) -> Option<Guess> {
        let mut stages = vec![vec![Guess::default()]];
        let (mut stuck_at, mut doublings) = (0, 0);

        while let Some(stage) = stages.last() {
            if stage[0].reached.is_complete(self.all) {
                return Some(stage[0].clone());
            }
            if stages.len() > stuck_at + 1 {
                doublings = 0;
            }

            let mut guesses = stage.clone();
            for _ in 0..STAGE.min(self.all.pops.len() - STAGE * (stages.len() - 1)) {
                guesses = self.extend(guesses, width << doublings)?;
            }

            if guesses.is_empty() {
                stuck_at = stuck_at.max(stages.len());
                doublings = Some(doublings + 1).filter(|more| *more <= DOUBLINGS_MAX)?;
                stages.truncate(stuck_at.saturating_sub(1 << (doublings - 1)).max(1));
            } else {
                stages.push(guesses);
            }
        }
        None
    }

    /// Returns the most likely guesses with one more pop, best first. Returns `None` at the limit.
    fn extend(&mut self, mut guesses: Vec<Guess>, width: usize) -> Option<Vec<Guess>> {
        let mut choices = Vec::new();
        for (index, guess) in guesses.iter_mut().enumerate() {
            let own = guess.reached.choices(self.all).into_iter();
            choices.extend(own.map(|choice| (guess.unlikely + choice.unlikely, index, choice)));
        }
        self.left = self.left.checked_sub(choices.len())?;
        choices.sort_by_key(|(unlikely, ..)| *unlikely);

        let mut kept = Vec::new();
        let (mut seen, mut alike) = (FxHashSet::default(), FxHashMap::<u64, usize>::default());
        for (unlikely, index, choice) in choices {
            let (before, known) = (&guesses[index], self.removed.len());
            let mut last = before.last;
            let reached = before.reached.after(&choice, self.all, &mut |element| {
                let index = self.removed.len() as u32;
                self.removed.push((last.replace(index), element));
            });

            let alike = alike.entry(reached.digest_of_values()).or_default();
            if *alike == ALIKE_MAX || !seen.insert(reached.digest()) {
                self.removed.truncate(known);
                continue;
            }

            *alike += 1;
            kept.push(Guess {
                reached,
                unlikely,
                last,
            });
            if kept.len() == width {
                break;
            }
        }
        Some(kept)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::linearizability::heuristics::pairing::crashing::crashing;
    use crate::linearizability::monitors::{MonitorAnswer, Question, ask};
    use crate::linearizability::record::{NEVER, OpRecords};
    use crate::model::ObjectKind;

    #[test]
    fn about_as_few_crashed_operations_are_used_as_took_effect() {
        for seed in 0..8 {
            let (op_records, effects) = crashing(&ObjectKind::Lifo, seed, 2_000);
            let records = OpRecords {
                op_records: &op_records,
                values: 5,
                end: NEVER,
            };

            let elements = elements(&Operations::of(records).unwrap()).unwrap();
            let (op_records, values) = apart::told_apart(records, &elements);
            let crashed = op_records.iter().filter(|one| one.returned >= NEVER - 1);
            let used = crashed.count();
            assert!(
                (1..=effects * 3 / 2).contains(&used),
                "{seed}: {used} of {effects}"
            );

            let apart = OpRecords {
                op_records: &op_records,
                values,
                end: NEVER,
            };
            let answer = ask(&ObjectKind::Lifo, apart, Question::Order);
            assert!(matches!(answer, MonitorAnswer::Order(_)), "{seed}");
        }
    }
}
