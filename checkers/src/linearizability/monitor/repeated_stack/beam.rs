//! Tries the guesses side by side, so that few crashed operations are needed.
//!
//! For example, the stack holds 3 1 2, with 2 on top, and pops return 1 and 3. A crashed pop has removed the 2. The
//! depth-first search may take the 1 from a crashed push instead, and the 3 from another, and notice a thousand pops
//! later that none is left. But after two pops, the right guess has needed one crashed operation, and the wrong one two.
//!
//! So all guesses advance together, pop by pop, and the most likely ones are kept. If none can go on, the search goes
//! back some pops and keeps more.

use rustc_hash::{FxHashMap, FxHashSet};
use tribunal_histories::SortByIndex;

use super::super::apart;
use super::progress::{Operations, Progress};

/// How many guesses are kept at first, and how often that may be doubled where none can go on.
const WIDTH: usize = 8;
const DOUBLINGS_MAX: u32 = 7;

/// The most guesses that are kept with the same values on the stack. They differ only in who pushed these.
const ALIKE_MAX: usize = 2;

/// The search can go back to each so many pops.
const STAGE: usize = 16;

/// How many guesses are extended at most: this many, plus some for each pop.
const EXTENDED: usize = 100_000;
const EXTENDED_PER_POP: usize = 2 * WIDTH;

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
    /// How many more guesses may be extended.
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
        left: EXTENDED + EXTENDED_PER_POP * all.pops.len(),
    };
    let mut last = beam.run()?.last;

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
    fn run(&mut self) -> Option<Guess> {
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
                self.left = self.left.checked_sub(guesses.len())?;
                guesses = self.extend(guesses, WIDTH << doublings);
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

    /// Returns the most likely guesses with one more pop, best first.
    fn extend(&mut self, mut guesses: Vec<Guess>, width: usize) -> Vec<Guess> {
        let mut choices = Vec::new();
        for (index, guess) in guesses.iter_mut().enumerate() {
            let own = guess.reached.choices(self.all).into_iter();
            choices.extend(own.map(|choice| (guess.unlikely + choice.unlikely, index, choice)));
        }
        choices.order_by_key(|(unlikely, ..)| *unlikely);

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
        kept
    }
}
