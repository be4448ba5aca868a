//! Judges priority queues, which return the smallest element.
//!
//! For example, 3 and 5 are put in, and 5 is taken out while 3 stays. If 3 was certainly there all the time, there is
//! no order.
//!
//! Only smaller elements keep an element from being taken out, so the elements are judged in ascending order. Each
//! needs a moment, while it is being taken out, at which no smaller element is certainly there. It takes the first such
//! moment. Until then, some smaller element is there anyway, so this one hinders no other removal. Operations that
//! found nothing come last, as if they removed the greatest element. (Lee and Mathur remove the greatest element first.
//! This order needs only one pass with a union-find.)

use super::answer::Question;
use super::contents::{Conflicts, Contents, ElementConflict, ElementTimes, cover};
use crate::linearizability::record::NEVER;

/// The moments at which no smaller element is certainly there. Each moment comes right after an event.
pub(crate) struct Free {
    /// The position of the first event.
    first: u32,
    /// A union-find: each free moment points to itself, any other to a later one.
    next: Vec<u32>,
    /// The positions of the events, if these are sparse.
    positions: Option<Vec<u32>>,
}

impl Free {
    fn new(contents: &Contents) -> Self {
        let elements = contents.elements.iter().flat_map(|element| {
            let ElementTimes {
                put_invoked,
                put_returned,
                take_returned,
                ..
            } = *element;
            let take_invoked = element.take_invoked();
            [put_invoked, put_returned, take_invoked, take_returned]
        });

        let empty_removals = contents.empty_removals.iter();
        let all =
            elements.chain(empty_removals.flat_map(|nothing| [nothing.invoked, nothing.returned]));
        Self::over(all.filter(|position| *position != NEVER))
    }

    /// Makes all moments free, given the positions of the events.
    pub(crate) fn over(all: impl Iterator<Item = u32> + Clone) -> Self {
        const SPREAD_MAX: usize = 16;
        let (first, last, count) = all.clone().fold((NEVER, 0, 0), |(first, last, count), at| {
            (first.min(at), last.max(at), count + 1_usize)
        });

        let range = last.saturating_sub(first) as usize + 2;

        // One of ten thousand objects has only few of the positions. An array over all positions would be mostly empty,
        // so the events are numbered.
        let positions = (range > SPREAD_MAX * count + 64).then(|| {
            let mut positions: Vec<_> = all.collect();
            positions.sort_unstable();
            positions.dedup();
            positions
        });

        let len = positions
            .as_ref()
            .map_or(range, |positions| positions.len() + 1);
        let next = (0..u32::try_from(len).expect("fewer than events")).collect();
        Self {
            first,
            next,
            positions,
        }
    }

    /// Returns how many moments there are.
    pub(crate) fn len(&self) -> usize {
        self.next.len()
    }

    /// Returns the last moment, which means never.
    pub(crate) fn end(&self) -> u32 {
        self.moment(NEVER)
    }

    /// Returns the moment after the event at a position. The last moment means never.
    pub(crate) fn moment(&self, position: u32) -> u32 {
        let end = self.next.len() - 1;
        let moment = match &self.positions {
            _ if position == NEVER => end,
            None => (position - self.first) as usize,
            Some(positions) => positions.partition_point(|other| *other < position),
        };
        u32::try_from(moment).expect("fewer than events")
    }

    /// Returns the first free moment from the given one on.
    pub(crate) fn find(&mut self, mut moment: u32) -> u32 {
        while self.next[moment as usize] != moment {
            let next = self.next[moment as usize];
            self.next[moment as usize] = self.next[next as usize];
            moment = next;
        }
        moment
    }

    /// Marks the moments from `from` until before `until` as taken, because an element is certainly there.
    pub(crate) fn occupy(&mut self, from: u32, until: u32) {
        let mut moment = self.find(from);
        while moment < until {
            self.next[moment as usize] = until;
            moment = self.find(moment + 1);
        }
    }
}

/// The most elements that are looked at to explain conflicts. Each conflict looks at all elements, and one that is never
/// removed may block ten thousand removals.
const LOOKED_MAX: usize = 4_000_000;

/// Which element can be removed next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NextElement {
    Least,
    Any,
}

/// Returns whether an element has to leave before another one: it is smaller, and certainly there.
pub(super) fn leaves_before(element: &ElementTimes, other: &ElementTimes) -> bool {
    element.value < other.value && element.put_returned < other.take
}

/// Returns the operations in a legal order, or all conflicts.
pub(super) fn arrange(contents: &Contents, question: Question) -> Result<Vec<u32>, Conflicts> {
    place(contents, question, NextElement::Least)
}

/// Places the operations, given which element can be removed next.
pub(super) fn place(
    contents: &Contents,
    question: Question,
    next: NextElement,
) -> Result<Vec<u32>, Conflicts> {
    let elements = &contents.elements;
    let mut ascending: Vec<_> = (0..)
        .zip(elements)
        .map(|(at, element)| (element.value, at))
        .collect();
    if next == NextElement::Least {
        ascending.sort_unstable();
    }

    let mut free = Free::new(contents);
    // At one moment, removals come first, each with its insertion if that is not earlier; then operations that found
    // nothing; then insertions that return at the next event.
    let mut placed: Vec<(u32, u32)> =
        Vec::with_capacity(2 * elements.len() + contents.empty_removals.len());
    let mut puts = Vec::with_capacity(elements.len());
    let mut conflicts = Vec::new();
    let conflicts_max = (LOOKED_MAX / elements.len().max(1)).max(2);
    for (rank, (_, at)) in ascending.iter().enumerate() {
        let element = &elements[*at as usize];
        let put_by = free.moment(element.put_returned);
        if element.take == NEVER {
            puts.push((put_by - 1, element.put_invoked));
            let end = free.moment(NEVER);
            free.occupy(put_by, end);
            continue;
        }
        let taken = free.moment(element.take_invoked());
        let moment = match next {
            NextElement::Least => free.find(taken),
            NextElement::Any => taken,
        };
        if next == NextElement::Least && moment >= free.moment(element.take_returned) {
            // At every moment at which it could have been removed, some smaller element was certainly there.
            let lesser = ascending[..rank]
                .iter()
                .map(|(_, at)| (*at, elements[*at as usize]));
            let mut clash = cover(lesser, element.take_invoked(), element.take_returned);
            clash.push(*at);
            conflicts.push(ElementConflict {
                elements: clash,
                empty_removals: Vec::new(),
            });
            if conflicts.len() >= conflicts_max {
                return Err(Conflicts(conflicts));
            }
            continue;
        }
        if put_by <= moment {
            puts.push((put_by - 1, element.put_invoked));
        } else {
            placed.push((moment, element.put_invoked));
        }
        placed.push((moment, element.take));
        // While this element is certainly there, no greater one can be removed.
        if put_by < taken {
            free.occupy(put_by, taken);
        }
    }

    let blocked = place_empty_removals(contents, &mut free, &mut placed);
    let blocked = blocked.into_iter().take(conflicts_max);
    conflicts.extend(blocked.map(|nothing| contents.never_empty(nothing)));
    if !conflicts.is_empty() {
        return Err(Conflicts(conflicts));
    }
    if question == Question::Existence {
        return Ok(Vec::new());
    }
    placed.append(&mut puts);
    Ok(by_moment(&placed, free.len()))
}

/// Places the operations that found nothing, and returns the indexes of those for which no moment is free.
fn place_empty_removals(
    contents: &Contents,
    free: &mut Free,
    placed: &mut Vec<(u32, u32)>,
) -> Vec<usize> {
    let mut blocked = Vec::new();
    for (at, nothing) in contents.empty_removals.iter().enumerate() {
        let moment = free.find(free.moment(nothing.invoked));
        match moment < free.moment(nothing.returned) {
            true => placed.push((moment, nothing.invoked)),
            false => blocked.push(at),
        }
    }
    blocked
}

/// Sorts operations by their moments. Those at the same moment keep their order.
pub(crate) fn by_moment(placed: &[(u32, u32)], moments: usize) -> Vec<u32> {
    let mut offsets = vec![0_u32; moments + 1];
    for (moment, _) in placed {
        offsets[*moment as usize + 1] += 1;
    }
    for moment in 0..moments {
        offsets[moment + 1] += offsets[moment];
    }
    let mut order = vec![0; placed.len()];
    for (moment, operation) in placed {
        let offset = &mut offsets[*moment as usize];
        order[*offset as usize] = *operation;
        *offset += 1;
    }
    order
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::super::{MonitorAnswer, contents};
    use super::*;
    use crate::linearizability::record::{NEVER, OpRecord, OpRecords, RecordKind};

    #[test]
    fn an_element_that_blocks_all_removals_is_not_named_for_each() {
        const ELEMENTS: u32 = 10_000;
        let put = |value| OpRecord::new(RecordKind::Put, value).between(4 * value, 4 * value + 1);
        let take =
            |value| OpRecord::new(RecordKind::Take, value).between(4 * value + 2, 4 * value + 3);
        let mut op_records = vec![put(0)];
        op_records.extend((1..ELEMENTS).flat_map(|value| [put(value), take(value)]));
        let records = OpRecords {
            op_records: &op_records,
            values: ELEMENTS as usize,
            end: NEVER,
        };

        let most = Cell::new(0);
        let answer = contents::judge(records, leaves_before, |all| {
            let Conflicts(conflicts) = arrange(all, Question::Order).unwrap_err();
            most.set(most.get().max(conflicts.len()));
            Err(Conflicts(conflicts))
        });
        assert!(matches!(answer, MonitorAnswer::Conflict(_)));
        assert_eq!(most.get(), LOOKED_MAX / ELEMENTS as usize);
    }
}
