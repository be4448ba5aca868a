//! Gives the values of each object small numbers, so that facts about them can be stored in an array.
//!
//! For example, an object has the values 7000, 7001 and `"x"`. They become 1, 2 and 0, and an array of three entries is
//! enough.

use std::ops::Range;

use rustc_hash::FxHashMap;
use tribunal_histories::{History, Value};

use super::radix_sort::by_key;
use super::record::{NEVER, OpRecord};

/// The first number of small integers, which keep their order; see [`ValueId`](tribunal_histories::ValueId).
const INTEGERS: u32 = 1 << 31;

/// How much longer than the list of operations an array may be.
const SPREAD_MAX: usize = 8;

/// Maps values to numbers: to their ids, or to new numbers if they occur only within other values.
pub(super) struct Numbers<'a> {
    history: &'a History,
    inner: Vec<Value>,
    numbers: FxHashMap<Value, u32>,
}

impl<'a> Numbers<'a> {
    pub(super) fn new(history: &'a History) -> Self {
        Self {
            history,
            inner: Vec::new(),
            numbers: FxHashMap::default(),
        }
    }

    /// Returns the number of a value. A new one is remembered if the value occurs only within others.
    pub(super) fn number(&mut self, value: &Value) -> u32 {
        let values = self.history.values();
        // The 1 in `cas [1 2]` is not the value of an event, but must be the same 1 as in `write 1`.
        if let Some(id) = values.find(value) {
            return id.number();
        }
        if let Some(number) = self.numbers.get(value) {
            return *number;
        }
        let number = values.table_len() + self.inner.len();
        let number = u32::try_from(number).expect("fewer values than events");
        self.inner.push(value.clone());
        self.numbers.insert(value.clone(), number);
        number
    }

    fn value(&self, number: u32) -> Value {
        let inner = (number as usize).checked_sub(self.history.values().table_len());
        match inner.and_then(|inner| self.inner.get(inner)) {
            Some(value) => value.clone(),
            None => self.history.values().numbered(number),
        }
    }

    /// Returns how many numbers may belong to values other than small integers.
    fn others(&self) -> usize {
        self.history.values().table_len() + self.inner.len()
    }

    /// Renumbers the values of the operations in each range from 0. The initial value gets 0, if it is given. Returns
    /// the number of values of each range. There may be gaps, which count as values.
    pub(super) fn pack(
        &self,
        op_records: &mut [OpRecord],
        ranges: &[Range<usize>],
        first: Option<u32>,
    ) -> Vec<usize> {
        // Most often, the values of an object are integers without large gaps. Then it is enough to subtract the
        // smallest.
        if ranges.len() == 1
            && let Some(count) = shift(op_records, first)
        {
            return vec![count];
        }

        let mut packed = DenseNumbers::new(self.others(), op_records, first);
        let pack = |range: &Range<usize>| {
            packed.begin();
            if let Some(first) = first {
                packed.number(first);
            }
            for op_record in &mut op_records[range.clone()] {
                for value in op_record.values_mut() {
                    *value = packed.number(*value);
                }
            }
            packed.count()
        };
        ranges.iter().map(pack).collect()
    }

    /// Renumbers the values of the operations in each range from 0 in ascending order. Returns the number of values of
    /// each range. There may be gaps, which count as values.
    pub(super) fn rank(&self, op_records: &mut [OpRecord], ranges: &[Range<usize>]) -> Vec<usize> {
        let rank = |range: &Range<usize>| self.rank_all(&mut op_records[range.clone()]);
        ranges.iter().map(rank).collect()
    }

    fn rank_all(&self, op_records: &mut [OpRecord]) -> usize {
        let values = op_records.iter().map(|op_record| op_record.value);
        let values = values.filter(|value| *value != NEVER);
        let (least, greatest) = values.clone().fold((NEVER, 0), |(least, greatest), value| {
            (least.min(value), greatest.max(value))
        });
        let span = greatest.saturating_sub(least) as usize + 1;
        // 5000, 5002 and 5001 become 0, 2 and 1, without sorting.
        if least >= INTEGERS && span <= SPREAD_MAX * op_records.len() + 64 {
            for op_record in op_records
                .iter_mut()
                .filter(|op_record| op_record.value != NEVER)
            {
                op_record.value -= least;
            }
            return span;
        }

        // Numbers of integers are already in the order of the integers.
        let order = if least >= INTEGERS {
            by_key(op_records.len(), |index| op_records[index].value)
        } else {
            let mut numbers: Vec<_> = values.collect();
            numbers.sort_unstable();
            numbers.dedup();
            let valued = numbers.iter().map(|number| (self.value(*number), *number));
            let mut sorted: Vec<_> = valued.collect();
            sorted.sort_unstable();
            let sorted = (0..).zip(sorted);
            let ranks: FxHashMap<u32, u32> =
                sorted.map(|(rank, (_, number))| (number, rank)).collect();
            let rank = |number: u32| ranks.get(&number).copied().unwrap_or(NEVER);
            by_key(op_records.len(), |index| rank(op_records[index].value))
        };
        let mut count = 0;
        let mut last = None;
        for index in order {
            let value = &mut op_records[index as usize].value;
            // Operations without a value sort last.
            if *value == NEVER {
                break;
            }
            count += u32::from(last.replace(*value) != Some(*value));
            *value = count - 1;
        }
        count as usize
    }
}

/// Renumbers integers with few gaps from 0, or from 1 if the initial value is given. Returns the number of values,
/// including gaps.
fn shift(op_records: &mut [OpRecord], first: Option<u32>) -> Option<usize> {
    let stored = op_records.iter().filter_map(OpRecord::stored);
    let values = op_records
        .iter()
        .map(|op_record| op_record.value)
        .chain(stored);
    let values = values.filter(|value| *value != NEVER && Some(*value) != first);
    let (least, greatest) = values.fold((NEVER, 0), |(least, greatest), value| {
        (least.min(value), greatest.max(value))
    });
    let from = u32::from(first.is_some());
    let span = greatest.checked_sub(least)? as usize + 1;
    // If few operations have values that are far apart, an array would be mostly empty.
    if least < INTEGERS || span > op_records.len() {
        return None;
    }

    for value in op_records.iter_mut().flat_map(OpRecord::values_mut) {
        *value = if Some(*value) == first {
            0
        } else {
            *value - least + from
        };
    }
    Some(span + from as usize)
}

/// Assigns small numbers. Those of a range follow those of the range before, so a comparison tells whether a number was
/// assigned in this range.
struct DenseNumbers {
    places: Places,
    /// The first number of this range, which is at least 1.
    begin: u32,
    next: u32,
}

enum Places {
    /// An array: first the numbers of other values, then those of integers, from the smallest on.
    Array {
        others: usize,
        least: u32,
        packed: Vec<u32>,
    },
    Table(FxHashMap<u32, u32>),
}

impl DenseNumbers {
    fn new(others: usize, op_records: &[OpRecord], first: Option<u32>) -> Self {
        let (mut least, mut greatest) = (NEVER, INTEGERS);
        let stored = op_records.iter().filter_map(OpRecord::stored);
        let values = op_records
            .iter()
            .map(|op_record| op_record.value)
            .chain(stored);
        for value in values.chain(first) {
            if value >= INTEGERS && value != NEVER {
                least = least.min(value);
                greatest = greatest.max(value);
            }
        }

        let span = greatest.saturating_sub(least) as usize + 1;

        // Timestamps as values would need an array of gigabytes.
        let places = if span + others <= SPREAD_MAX * op_records.len() + 64 {
            Places::Array {
                others,
                least,
                packed: vec![0; others + span],
            }
        } else {
            Places::Table(FxHashMap::default())
        };
        Self {
            places,
            begin: 1,
            next: 1,
        }
    }

    /// Begins a range.
    fn begin(&mut self) {
        self.begin = self.next;
    }

    /// Returns the number of values of this range.
    fn count(&self) -> usize {
        (self.next - self.begin) as usize
    }

    #[inline]
    fn number(&mut self, number: u32) -> u32 {
        let packed = match &mut self.places {
            Places::Array {
                others,
                least,
                packed,
            } => {
                let place = if number < INTEGERS {
                    number as usize
                } else {
                    *others + (number - *least) as usize
                };
                &mut packed[place]
            }
            Places::Table(packed) => packed.entry(number).or_default(),
        };

        // This number is of an earlier range, or there is none yet.
        if *packed < self.begin {
            *packed = self.next;
            self.next += 1;
        }
        *packed - self.begin
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::linearizability::record::RecordKind;

    fn reads(values: &[u32]) -> Vec<OpRecord> {
        let read = |(index, value): (usize, &u32)| {
            let index = u32::try_from(index).unwrap();
            OpRecord::new(RecordKind::Read, *value).between(2 * index, 2 * index + 1)
        };
        values.iter().enumerate().map(read).collect()
    }

    fn values(op_records: &[OpRecord]) -> Vec<u32> {
        op_records.iter().map(|op_record| op_record.value).collect()
    }

    #[test]
    fn values_near_and_far_are_numbered_from_nought_in_each_range() {
        let history = History::default();
        let numbers = Numbers::new(&history);
        for far in [INTEGERS + 9, NEVER - 1] {
            let mut op_records = reads(&[far, 0, NEVER, INTEGERS + 7, far, INTEGERS + 7, far]);
            let counts = numbers.pack(&mut op_records, &[0..5, 5..7], None);
            assert_eq!(values(&op_records), [0, 1, NEVER, 2, 0, 0, 1]);
            assert_eq!(counts, [3, 2]);
            let mut op_records = reads(&[far, 0, far]);
            let counts = numbers.pack(&mut op_records, &[0..1, 1..3], Some(0));
            assert_eq!(values(&op_records), [1, 0, 1]);
            assert_eq!(counts, [2, 2]);
        }
    }

    #[test]
    fn ranks_are_in_the_order_of_the_values() {
        let history = History::default();
        let numbers = Numbers::new(&history);
        for far in [INTEGERS + 9, NEVER - 1] {
            let mut op_records = reads(&[far, NEVER, INTEGERS + 7, far, INTEGERS + 8]);
            numbers.rank(&mut op_records, std::slice::from_ref(&(0..5)));
            let [a, none, b, c, d] = values(&op_records)[..] else {
                panic!("five");
            };
            assert!(b < d && d < a && a == c && none == NEVER);
        }
        let mut op_records = reads(&[INTEGERS + 1, 0]);
        assert_eq!(
            numbers.rank(&mut op_records, std::slice::from_ref(&(0..2))),
            [2]
        );
        assert_eq!(values(&op_records), [1, 0]);
    }
}
