//! Follows a checker with `eventually_ms` through the rounds of final reads.
//!
//! For example, a checker has 30 s, and `stable_ms` is 10 s. It fails after 1 s and holds after 2 s, so it must also hold
//! after 4, 8 and 12 s. If it fails while the reads still show new results, its 30 s begin again.

use std::collections::BTreeSet;

use tribunal_histories::Value;

/// The default of `stable_ms`, in microseconds.
pub const STABLE_US: u64 = 10_000_000;

/// The number of failing rounds in a row that make a lapse. A single one may have caught work in flight.
const LAPSE_ROUNDS: u32 = 2;

/// The number of different objections that count as progress. A duplicate that keeps recurring changes them too.
const OBJECTIONS_MAX: usize = 16;

/// The way in which the wait for a checker that has held ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Held,
    Lapsed,
    /// It held for the default time, and then failed because results disappeared.
    Expired,
}

/// A checker that has held once.
#[derive(Clone, Copy, Debug)]
pub struct Stability {
    pub since_us: u64,
    pub until_us: u64,
    /// The time from which results may expire, unless the subject says how long they must stay.
    pub expiry_us: Option<u64>,
    /// The last round in which it held, and the number of results then.
    held_us: u64,
    results: usize,
    failures: u32,
}

impl Stability {
    pub fn new(since_us: u64, until_us: u64, expiry_us: Option<u64>) -> Self {
        Self {
            since_us,
            until_us,
            expiry_us,
            held_us: since_us,
            results: 0,
            failures: 0,
        }
    }

    /// Takes a round that began at this time, and read this many results.
    pub fn observe(&mut self, began_us: u64, holds: bool, results: usize) -> Option<Outcome> {
        let is_last = began_us >= self.until_us;
        if holds {
            (self.held_us, self.results, self.failures) = (began_us, results, 0);
            return is_last.then_some(Outcome::Held);
        }

        let may_have_expired =
            self.failures == 0 && self.expiry_us.is_some_and(|it| self.held_us >= it);
        if may_have_expired && results < self.results {
            return Some(Outcome::Expired);
        }
        self.failures += 1;
        (is_last || self.failures >= LAPSE_ROUNDS).then_some(Outcome::Lapsed)
    }
}

/// The signs that a checker which does not hold yet is getting closer.
#[derive(Debug, Default)]
pub struct Approach {
    objections: BTreeSet<String>,
    results: usize,
}

impl Approach {
    /// Takes the objection to a round whose reads differ from the last, and the number of their results.
    pub fn observe(&mut self, objection: &str, results: usize) {
        if self.objections.len() < OBJECTIONS_MAX {
            self.objections.insert(objection.to_owned());
        }
        self.results = self.results.max(results);
    }

    pub fn done(&self) -> (u64, u64) {
        (self.results as u64, self.objections.len() as u64)
    }
}

/// Counts the different numbers and strings in the result of a read.
pub fn count_results(value: &Value) -> usize {
    let (mut scalars, mut left) = (BTreeSet::new(), vec![value]);
    while let Some(value) = left.pop() {
        match value {
            Value::Nil => {}
            Value::List(items) | Value::Set(items) => left.extend(items.iter()),
            Value::Map(fields) => left.extend(fields.iter().flat_map(|(key, value)| [key, value])),
            scalar => _ = scalars.insert(scalar),
        }
    }
    scalars.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is a round: `h` holds, `m` has missing results, and `d` has a duplicate.
    #[test]
    fn only_late_losses_are_taken_for_expiry() {
        for (rounds, expiry_us, expected) in [
            ("hhhhh", Some(2), Outcome::Held),
            ("hmhhh", Some(2), Outcome::Held),
            ("hmmhh", Some(2), Outcome::Lapsed),
            ("hhmmm", Some(2), Outcome::Lapsed),
            ("hhhmm", Some(2), Outcome::Expired),
            ("hhhmm", None, Outcome::Lapsed),
            ("hhhhd", Some(2), Outcome::Lapsed),
        ] {
            let mut stability = Stability::new(0, 4, expiry_us);
            let mut timed = rounds.chars().zip(0..);
            let outcome = timed.find_map(|(it, at_us)| {
                stability.observe(at_us, it == 'h', usize::from(it != 'm'))
            });
            assert_eq!(outcome, Some(expected), "{rounds}");
        }
    }
}
