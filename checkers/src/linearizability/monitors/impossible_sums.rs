//! Finds reads of sums that no set of updates can add up to. Each read is examined by itself.
//!
//! For example, a counter begins with 0, and `add 1` has returned. Then `add 2` and `add 4` are in flight while a read
//! returns 6. Updates that have returned count, and updates in flight may count. So 1, 3, 5 and 7 are possible, and 6
//! is not. One sweep keeps the total of the updates that have returned, and the possible sums of the crashed ones as a
//! bit set. So a read only costs as much as the updates that overlap it.
//!
//! **Sound:** whatever the order, a read comes after all that had returned before it began, and before all that began
//! after it had returned. **Not complete:** reads that are possible one by one but contradict each other are left to
//! the search.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use crate::linearizability::object::{Method, Object};
use crate::linearizability::sums::{self, Effect, Sums};
use crate::linearizability::{Found, Reason};
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Call, Calls};

/// The widest range of sums that is examined.
const SPREAD_MAX: u64 = 1 << 18;

/// The most updates that are visited, in all attempts together, to leave some out of an explanation.
const EXPLAINING_STEPS_MAX: usize = 2_000_000;

/// A read whose result no set of updates adds up to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct WrongSum {
    /// The position of its return.
    pub(crate) position: usize,
    /// The read and the updates that it must have seen, as few of them as are needed, by the positions of their
    /// invocations.
    pub(crate) operations: Vec<usize>,
}

/// The test of each read by itself.
pub(crate) struct ImpossibleSums;

impl Method for ImpossibleSums {
    fn name(&self) -> &'static str {
        "impossible-sums"
    }

    fn decide(&self, object: &mut Object<'_>, work_max: u64) -> Option<Found> {
        let wrong = object
            .model()
            .has_sums()
            .then(|| find(object.model(), object.calls(), work_max))??;
        object.method = sums::METHOD_NAME;
        Some(Found::Stuck(wrong.position, Reason::Sum(wrong)))
    }
}

/// Finds the first read that no order explains. Returns `None` if there is none, or if the object has no sums.
fn find(model: &AnyModel, calls: &Calls<AnyOp>, mut work: u64) -> Option<WrongSum> {
    let sums = Sums::from_calls(model, calls)?;
    let reads = sums.calls.iter().filter_map(|(call, effect)| match effect {
        Effect::Read(digest) => call.returned().map(|_| (*call, &sums.found[digest])),
        Effect::Update(_) => None,
    });
    let reads = Vec::from_iter(reads);

    // Of all wrong reads, the one that returned first tells how early the history fails.
    let accounts = Account::all(&sums);
    let wrong = accounts.iter().enumerate().filter_map(|(index, account)| {
        let reads = reads.iter().map(|(read, found)| (*read, found[index]));
        Some((account, account.first_wrong(reads, &mut work)?))
    });
    let (account, (read, found)) = wrong.min_by_key(|(_, (read, _))| read.returned())?;

    Some(WrongSum {
        position: read.returned()?,
        operations: account.explain(found, &read),
    })
}

/// The updates of one sum, sorted by invocation.
struct Account(Vec<Update>);

#[derive(Clone, Copy)]
struct Update {
    call: Call,
    by: i64,
}

impl Update {
    /// Returns whether a read must have seen it.
    fn counts_for(&self, read: &Call) -> bool {
        let returned = self.call.returned();
        self.call.required && returned.is_some_and(|returned| returned < read.invoked())
    }
}

impl Account {
    fn all(sums: &Sums) -> Vec<Self> {
        let mut accounts = Vec::from_iter(sums.least.iter().map(|_| Self(Vec::new())));
        for (call, effect) in &sums.calls {
            let Effect::Update(class) = effect else {
                continue;
            };
            for (account, by) in &sums.changes[*class as usize].by {
                let updates = &mut accounts[*account].0;
                // A transfer may have the same account on both sides.
                let earlier = updates.pop_if(|it| it.call.invoked() == call.invoked());
                let by = by + earlier.map_or(0, |it| it.by);
                updates.extend((by != 0).then_some(Update { call: *call, by }));
            }
        }
        accounts
    }

    /// Returns the impossible read that returned first, among reads that are sorted by invocation. Gives up when `work`
    /// is used up.
    fn first_wrong(
        &self,
        reads: impl Iterator<Item = (Call, i64)>,
        work: &mut u64,
    ) -> Option<(Call, i64)> {
        let (mut total, mut crashed, mut in_flight) = (0, SubsetSums::default(), Vec::new());
        let (mut later, mut overlapping) = (&self.0[..], SubsetSums::default());

        let mut wrong: Option<(Call, i64)> = None;
        for (read, found) in reads {
            let end = wrong.and_then(|(wrong, _)| wrong.returned());
            if *work == 0 || end.is_some_and(|end| end < read.invoked()) {
                break;
            }

            let mut steps = 0;
            while let [update, rest @ ..] = later
                && update.call.invoked() < read.invoked()
            {
                match update.call.required {
                    true => in_flight.push(*update),
                    false => steps += crashed.add(update.by),
                }
                later = rest;
            }
            let returned = in_flight.extract_if(.., |it| it.counts_for(&read));
            total += returned.map(|it| it.by).sum::<i64>();

            steps += in_flight.len() as u64;
            if found != total && end.is_none_or(|end| read.returned() < Some(end)) {
                overlapping.clear();
                for update in in_flight.iter().chain(begun(later, &read)) {
                    steps += overlapping.add(update.by);
                }
                if !overlapping.may_add_up(&crashed, found - total, &mut steps) {
                    wrong = Some((read, found));
                }
            }
            *work = work.saturating_sub(steps);
        }
        wrong
    }

    /// Returns whether a read can have found this sum, if the updates for which `is_sure` is true count and the others
    /// may count.
    fn can_be(&self, found: i64, read: &Call, mut is_sure: impl FnMut(&Update) -> bool) -> bool {
        let (mut missing, mut others) = (found, FxHashMap::<i64, u64>::default());
        for update in begun(&self.0, read) {
            match is_sure(update) {
                true => missing -= update.by,
                false => *others.entry(update.by).or_default() += 1,
            }
        }

        // Equal updates are taken in groups of 1, 2, 4 and so on, which make up every count.
        let mut sums = SubsetSums::default();
        for (by, mut left) in BTreeMap::from_iter(others) {
            let mut group = 1;
            while left > 0 {
                let taken = left.min(group);
                sums.add(by * taken.cast_signed());
                (left, group) = (left - taken, 2 * group);
            }
        }
        missing == 0 || sums.may_have(missing)
    }

    /// Returns the read, and as few updates as a limited search needs to make it wrong.
    fn explain(&self, found: i64, read: &Call) -> Vec<usize> {
        let sure = self.0.iter().filter(|update| update.counts_for(read));
        let mut sure: Vec<usize> = sure.map(|update| update.call.invoked()).collect();
        let mut attempts = 0..EXPLAINING_STEPS_MAX / (1 + begun(&self.0, read).count());

        // An update is dropped if the read is still wrong when that update may or may not count. Halves are tried, then
        // quarters, and so on.
        let mut size = sure.len().next_power_of_two();
        while size > 0 {
            let mut start = 0;
            while start < sure.len() && attempts.next().is_some() {
                let end = sure.len().min(start + size);
                let mut kept = sure[..start].iter().chain(&sure[end..]).peekable();
                let is_sure = |update: &Update| kept.next_if_eq(&&update.call.invoked()).is_some();
                match self.can_be(found, read, is_sure) {
                    true => start = end,
                    false => drop(sure.drain(start..end)),
                }
            }
            size /= 2;
        }

        sure.push(read.invoked());
        sure.sort();
        sure
    }
}

/// Returns the first of some sorted updates, as far as they began before a read returned.
fn begun<'a>(updates: &'a [Update], read: &Call) -> impl Iterator<Item = &'a Update> + use<'a> {
    let returned = read.returned().unwrap_or(usize::MAX);
    updates
        .iter()
        .take_while(move |it| it.call.invoked() < returned)
}

/// The sums of all subsets of some numbers.
struct SubsetSums {
    /// The smallest sum, and how far the greatest is from it.
    least: i64,
    spread: u64,
    /// A bit for each sum from the smallest on. They are not kept beyond [`SPREAD_MAX`].
    bits: Vec<u64>,
}

impl Default for SubsetSums {
    fn default() -> Self {
        Self {
            least: 0,
            spread: 0,
            bits: vec![1],
        }
    }
}

impl SubsetSums {
    fn clear(&mut self) {
        (self.least, self.spread) = (0, 0);
        self.bits.clear();
        self.bits.push(1);
    }

    /// Adds one more number, and returns the steps that this took.
    fn add(&mut self, number: i64) -> u64 {
        // To leave out a negative number is the same as to add its opposite to the smallest sum.
        self.least += number.min(0);
        self.spread += number.unsigned_abs();
        if self.spread > SPREAD_MAX {
            return 1;
        }

        self.bits.resize(self.spread as usize / 64 + 1, 0);
        let (words, bits) = (
            number.unsigned_abs() as usize / 64,
            number.unsigned_abs() % 64,
        );
        for index in (words..self.bits.len()).rev() {
            let from = index - words;
            let mut moved = self.bits[from] << bits;
            if bits > 0 && from > 0 {
                moved |= self.bits[from - 1] >> (64 - bits);
            }
            self.bits[index] |= moved;
        }
        self.bits.len() as u64
    }

    /// Returns false if no subset has this sum.
    fn may_have(&self, sum: i64) -> bool {
        let index = u64::try_from(sum - self.least).ok();
        index.filter(|it| *it <= self.spread).is_some_and(|index| {
            self.spread > SPREAD_MAX || self.bits[index as usize / 64] >> (index % 64) & 1 == 1
        })
    }

    /// Returns false if no subset of these and of other numbers has this sum.
    fn may_add_up(&self, others: &Self, sum: i64, steps: &mut u64) -> bool {
        let greatest = |sums: &Self| sums.least + sums.spread.cast_signed();
        let first = self.least.max(sum - greatest(others));
        let last = greatest(self).min(sum - others.least);

        (first..=last).any(|own| {
            *steps += 1;
            self.spread.max(others.spread) > SPREAD_MAX
                || self.may_have(own) && others.may_have(sum - own)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    /// Returns whether a read is possible, by listing all sums.
    fn is_possible(updates: &[Update], (read, found): (Call, i64), sure: &[usize]) -> bool {
        let mut sums = BTreeSet::from([0]);
        for update in begun(updates, &read) {
            let with = BTreeSet::from_iter(sums.iter().map(|sum| sum + update.by));
            sums = match sure.contains(&update.call.invoked()) {
                true => with,
                false => &sums | &with,
            };
        }
        sums.contains(&found)
    }

    proptest! {
        #[test]
        fn the_sweep_finds_the_first_read_that_no_subset_explains(
            calls in prop::collection::vec((0..6_usize, 0..5_u8, prop::sample::select(&[-70_i64, -3, 1, 2, 5, 64][..])), 1..24),
            error in -2..3_i64,
        ) {
            let (mut updates, mut reads, mut total) = (Vec::new(), Vec::new(), 0);
            for (index, (length, kind, by)) in calls.into_iter().enumerate() {
                let returned = (kind > 0).then_some(100 * (index + length) + 1 + index);
                let call = Call::new(100 * index, returned, kind > 0);
                match kind {
                    0..3 => updates.push(Update { call, by }),
                    3 => reads.push((call, total)),
                    _ => reads.push((call, total + error)),
                }
                total += if kind < 3 { by } else { 0 };
            }

            let wrong = reads.iter().copied().filter(|read| {
                let sure = updates.iter().filter(|it| it.counts_for(&read.0));
                !is_possible(&updates, *read, &Vec::from_iter(sure.map(|it| it.call.invoked())))
            });
            let expected = wrong.min_by_key(|(read, _)| read.returned());
            let account = Account(updates.clone());
            prop_assert_eq!(account.first_wrong(reads.iter().copied(), &mut { u64::MAX }), expected);
            prop_assert_eq!(account.first_wrong(reads.iter().copied(), &mut 0), None);

            if let Some((read, found)) = expected {
                prop_assert!(!is_possible(&updates, (read, found), &account.explain(found, &read)));
            }
        }
    }
}
