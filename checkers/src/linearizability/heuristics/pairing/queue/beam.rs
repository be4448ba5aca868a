//! Pairs enqueues with dequeues so that few crashed operations are needed.
//!
//! For example, 1 2 3 1 2 is enqueued, 2 3 1 2 is dequeued, and a crashed dequeue has taken the first 1. The depth-first
//! search may take the first 2 from a crashed enqueue instead, then the 3 from another, and notice a thousand pairs later
//! that none is left. But after seven operations, the right guess has needed one crashed operation, and the wrong one
//! more.
//!
//! So all guesses advance together, and of those that have paired equally many operations, the cheapest are kept. This is
//! how long strings are aligned (Zhang, Schwartz, Wagner and Miller, J. Comput. Biol. 7, 2000).

use std::rc::Rc;

use super::{Done, Pair, Pairing, PairsDone, Place};

/// How many guesses are kept in the first try. Each further try keeps four times as many.
const FIRST_WIDTH: usize = 16;

/// How many guesses are extended in all tries: this many, plus the first width for each operation.
const EXTENDED: usize = 2_000_000;

#[derive(Clone)]
struct Guess {
    reached: PairsDone,
    /// How many crashed operations it needs, and how many crashed enqueues from each supply.
    cost: u32,
    used: Rc<Vec<u32>>,
    /// The index of the guess that it extends, and by which pair.
    last: Option<(u32, Pair)>,
}

/// Returns all pairs in order, if they are found within the limit.
pub(super) fn pairs(pairing: &Pairing) -> Option<Vec<Pair>> {
    if pairing.crashed_puts.is_empty() && pairing.crashed_takes.is_empty() {
        return None;
    }

    let operations = pairing.puts.op_records.len() + pairing.takes.op_records.len();
    let mut left = EXTENDED + FIRST_WIDTH * operations;
    let mut width = FIRST_WIDTH;
    loop {
        let (pairs, is_exhaustive) = search(pairing, width, &mut left);
        if pairs.is_some() || is_exhaustive || left == 0 {
            return pairs;
        }
        width *= 4;
    }
}

/// Searches with so many guesses. Also returns whether the width was enough for all of them.
fn search(pairing: &Pairing, width: usize, left: &mut usize) -> (Option<Vec<Pair>>, bool) {
    let mut first = Guess {
        reached: PairsDone::default(),
        cost: 0,
        used: Rc::new(vec![0; pairing.supplies.len()]),
        last: None,
    };
    if pairing.settle(&mut first.reached).is_none() {
        return (None, true);
    }

    // The guesses by how many more operations they have paired than the current ones: none, one or two.
    let mut ahead = [vec![first], Vec::new(), Vec::new()];
    let mut extended: Vec<Option<(u32, Pair)>> = Vec::new();
    let mut is_exhaustive = true;
    while *left > 0 && ahead.iter().any(|guesses| !guesses.is_empty()) {
        let guesses = std::mem::take(&mut ahead[0]);
        is_exhaustive &= guesses.len() <= width;
        for mut guess in cheapest(guesses, width) {
            if pairing.is_complete(&guess.reached) {
                return (Some(path(&extended, guess.last)), false);
            }

            if let Some(supply) = guess.last.and_then(|(_, pair)| pairing.supply_in(pair)) {
                Rc::make_mut(&mut guess.used)[supply] += 1;
            }
            for pair in pairing.next(&guess.reached, &guess.used).into_iter().rev() {
                let Some(reached) = pairing.and(&guess.reached, pair) else {
                    continue;
                };
                let has_crashed = pair.put.max(pair.take) >= Place::Crashed(0);
                ahead[2 - usize::from(has_crashed)].push(Guess {
                    reached,
                    cost: guess.cost + u32::from(has_crashed),
                    used: Rc::clone(&guess.used),
                    last: Some((extended.len() as u32, pair)),
                });
            }
            extended.push(guess.last);
            *left = left.saturating_sub(1 + guess.used.len() / 1_024);
        }
        ahead.rotate_left(1);
    }
    (None, is_exhaustive)
}

/// Keeps the cheapest guesses. Of those that have paired the same operations, it keeps only some.
fn cheapest(mut guesses: Vec<Guess>, width: usize) -> Vec<Guess> {
    guesses.sort_by_key(|guess| guess.cost);

    let mut kept: Vec<Guess> = Vec::new();
    let mut seen = rustc_hash::FxHashMap::<(Done, Done), Vec<u32>>::default();
    for guess in guesses {
        let PairsDone { put, taken, .. } = guess.reached;
        let alike = seen.entry((put, taken)).or_default();
        let is_same = |other: &u32| kept[*other as usize].reached == guess.reached;
        if kept.len() < width && alike.len() < width / FIRST_WIDTH && !alike.iter().any(is_same) {
            alike.push(kept.len() as u32);
            kept.push(guess);
        }
    }
    kept
}

/// Returns the pairs of a guess, in order.
fn path(extended: &[Option<(u32, Pair)>], mut last: Option<(u32, Pair)>) -> Vec<Pair> {
    let mut pairs = Vec::new();
    while let Some((before, pair)) = last {
        pairs.push(pair);
        last = extended[before as usize];
    }
    pairs.reverse();
    pairs
}

#[cfg(test)]
mod tests {
    use super::super::super::apart::told_apart;
    use super::*;
    use crate::linearizability::heuristics::pairing::crashing::crashing;
    use crate::linearizability::monitors::{MonitorAnswer, Question, ask};
    use crate::linearizability::record::{NEVER, OpRecords};
    use crate::model::ObjectKind;

    #[test]
    fn about_as_few_crashed_operations_are_used_as_took_effect() {
        for seed in 0..8 {
            let (op_records, effects) = crashing(&ObjectKind::Fifo, seed, 2_000);
            let records = OpRecords {
                op_records: &op_records,
                values: 5,
                end: NEVER,
            };

            let pairing = Pairing::of(records).unwrap();
            let pairs = pairs(&pairing).unwrap();
            let has_crashed = |pair: &&Pair| pair.put.max(pair.take) >= Place::Crashed(0);
            let used = pairs.iter().filter(has_crashed).count();
            assert!(
                (1..=effects * 5 / 4).contains(&used),
                "{seed}: {used} of {effects}"
            );

            let elements: Vec<_> = pairs
                .iter()
                .map(|pair| pairing.invocations(*pair))
                .collect();
            let (op_records, values) = told_apart(records, &elements);
            let apart = OpRecords {
                op_records: &op_records,
                values,
                end: NEVER,
            };
            let answer = ask(&ObjectKind::Fifo, apart, Question::Order);
            assert!(matches!(answer, MonitorAnswer::Order(_)), "{seed}");
        }
    }
}
