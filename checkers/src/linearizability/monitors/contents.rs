//! Judges queues, stacks and priority queues by their elements: when each was put in, and when it was taken out.
//!
//! If every element is put in once, operations on other elements can be left out of any legal order. So if the
//! operations on a few elements contradict each other, the others cannot help. There is one exception: a crashed
//! dequeue may have removed any element that was never seen again.
//!
//! For example, 1 and then 2 are enqueued, a dequeue crashes, and the next returns 2. The two elements are in conflict,
//! because 1 should have come out first. So the crashed dequeue is assigned the 1, and the queue is judged again. This
//! repeats until there is no conflict, or until the crashed dequeues cannot have removed all such elements in time.

use std::collections::BTreeMap;

use rustc_hash::FxHashSet;

use super::answer::{Conflict, MonitorAnswer};
use crate::linearizability::radix_sort::by_key;
use crate::linearizability::record::{NEVER, OpRecord, OpRecords, RecordKind};

/// An element. It was put in before [`put_returned`](Self::put_returned) and taken out after
/// [`take_invoked`](Self::take_invoked). If the first comes before the second, the element was certainly there in
/// between.
#[derive(Clone, Copy, Debug)]
pub(super) struct ElementTimes {
    pub(super) value: u32,
    /// The invocation of the operation that put it in, which names that operation.
    pub(super) put_invoked: u32,
    /// The return of that operation, or of the one that took the element out if that came first.
    pub(super) put_returned: u32,
    /// The return of the operation that took it out.
    pub(super) take_returned: u32,
    /// The invocation of the operation that took it out; [`NEVER`] if the element stayed.
    pub(super) take: u32,
}

impl ElementTimes {
    /// Returns the invocation of the operation that took it out, or of the one that put it in if that came later;
    /// [`NEVER`] if it stayed.
    #[inline]
    pub(super) fn take_invoked(&self) -> u32 {
        self.take.max(self.put_invoked)
    }
}

/// An operation that found the container empty.
#[derive(Clone, Copy, Debug)]
pub(super) struct EmptyRemoval {
    pub(super) invoked: u32,
    pub(super) returned: u32,
}

/// All elements that were ever in a container.
#[derive(Debug, Default)]
pub(super) struct Contents {
    /// The elements, in the order in which they were put in.
    pub(super) elements: Vec<ElementTimes>,
    /// The operations that found it empty, in the order of their invocations.
    pub(super) empty_removals: Vec<EmptyRemoval>,
}

/// Elements and operations that contradict each other, by their indexes in [`Contents`]. The operations found the
/// container empty.
#[derive(Debug, Default)]
pub(super) struct ElementConflict {
    pub(super) elements: Vec<u32>,
    pub(super) empty_removals: Vec<u32>,
}

/// The conflicts of a container, at least one. None depends on the others.
#[derive(Debug)]
pub(super) struct Conflicts(pub(super) Vec<ElementConflict>);

impl From<ElementConflict> for Conflicts {
    fn from(conflict: ElementConflict) -> Self {
        Self(vec![conflict])
    }
}

/// Judges a container. `arrange` puts the operations of one in order, or finds conflicts. `leaves_before` returns
/// whether an element has to leave before another one does.
pub(super) fn judge(
    records: OpRecords<'_>,
    leaves_before: fn(&ElementTimes, &ElementTimes) -> bool,
    arrange: impl Fn(&Contents) -> Result<Vec<u32>, Conflicts>,
) -> MonitorAnswer {
    let (mut contents, unknown) = match collect(records) {
        Ok(collected) => collected,
        Err(MonitorAnswer::Undecided(why)) => {
            return overdrawn(records).unwrap_or(MonitorAnswer::Undecided(why));
        }
        Err(answer) => return answer,
    };
    let mut takers = UnknownRemovals {
        deadlines: match unknown.is_empty() {
            true => BTreeMap::new(),
            false => contents.deadlines(leaves_before),
        },
        invoked: unknown,
    };
    if !takers.assign(&mut contents) {
        // There are too few of them. The conflicts tell which elements are to blame.
        takers.deadlines.clear();
        contents.forget_assigned();
    }

    // A crashed dequeue cannot have removed an element that was gone before it began. Usually few other elements are
    // left, and these are judged first.
    if let Some(first) = takers.invoked.first() {
        let (mut late, places) = contents.late(*first);
        if late.elements.len() < contents.elements.len() / 2 {
            if let Err(answer) = settle(records, &mut late, &mut takers, &arrange) {
                return answer;
            }
            for (index, element) in places.into_iter().zip(late.elements) {
                contents.elements[index] = element;
            }
        }
    }

    match settle(records, &mut contents, &mut takers, &arrange) {
        Ok(order) => MonitorAnswer::Order(order),
        Err(answer) => answer,
    }
}

impl Contents {
    /// Returns the conflict between an operation that found the container empty, by its index, and elements of which
    /// one was there at any time during it.
    pub(super) fn never_empty(&self, nothing: usize) -> ElementConflict {
        let EmptyRemoval { invoked, returned } = self.empty_removals[nothing];
        let elements = (0..).zip(self.elements.iter().copied());
        ElementConflict {
            elements: cover(elements, invoked, returned),
            empty_removals: vec![u32::try_from(nothing).expect("fewer than events")],
        }
    }

    /// Returns, for each element that nobody saw again and that has to leave, the event before which that must happen:
    /// another element leaves, or the container is found empty.
    fn deadlines(
        &self,
        leaves_before: impl Fn(&ElementTimes, &ElementTimes) -> bool,
    ) -> BTreeMap<u32, u32> {
        const COMPARED_MAX: usize = 20_000_000;

        let mut taken = Vec::from_iter(self.elements.iter().filter(|it| it.take != NEVER));
        taken.sort_by_key(|it| it.take_returned);
        let mut emptied = Vec::from_iter(self.empty_removals.iter().map(|it| it.returned));
        for index in (1..emptied.len()).rev() {
            emptied[index - 1] = emptied[index - 1].min(emptied[index]);
        }

        let (mut deadlines, mut compared) = (BTreeMap::new(), 0);
        for element in self.elements.iter().filter(|it| it.take == NEVER) {
            let empty =
                (self.empty_removals).partition_point(|it| it.invoked < element.put_returned);
            let empty = emptied.get(empty).copied().unwrap_or(NEVER);

            let later =
                &taken[taken.partition_point(|it| it.take_returned < element.put_returned)..];
            let later = later.iter().take_while(|it| it.take_returned < empty);
            let first = later
                .inspect(|_| compared += 1)
                .find(|it| leaves_before(element, it));
            let deadline = first.map_or(empty, |it| it.take_returned);

            if compared > COMPARED_MAX {
                return BTreeMap::new();
            }
            deadlines.extend((deadline != NEVER).then_some((element.put_invoked, deadline)));
        }
        deadlines
    }

    /// Takes back what crashed removals were assigned.
    fn forget_assigned(&mut self) {
        let assigned = self.elements.iter_mut();
        for element in assigned.filter(|element| element.take_returned == NEVER) {
            element.take = NEVER;
        }
    }

    /// Returns the elements that were still there at an event or came later, with their indexes here.
    fn late(&self, from: u32) -> (Self, Vec<usize>) {
        let is_late = |index: &usize| {
            let element = &self.elements[*index];
            element.take == NEVER || element.take_returned >= from
        };
        let places: Vec<_> = (0..self.elements.len()).filter(is_late).collect();
        let empty_removals = self
            .empty_removals
            .iter()
            .filter(|nothing| nothing.returned >= from);
        let late = Self {
            elements: places.iter().map(|index| self.elements[*index]).collect(),
            empty_removals: empty_removals.copied().collect(),
        };
        (late, places)
    }
}

/// Puts the operations in order. Each conflict is resolved by a crashed removal, which is assigned one of the elements
/// that were never seen again.
fn settle(
    records: OpRecords<'_>,
    contents: &mut Contents,
    takers: &mut UnknownRemovals,
    arrange: impl Fn(&Contents) -> Result<Vec<u32>, Conflicts>,
) -> Result<Vec<u32>, MonitorAnswer> {
    let rounds_max = LOOKED_MAX / contents.elements.len().max(1);
    for _ in 0..=rounds_max {
        let Conflicts(conflicts) = match arrange(contents) {
            Ok(order) => return Ok(order),
            Err(conflicts) => conflicts,
        };
        // Nobody knows what crashed removals took out, but these elements were all seen again.
        let is_sure = |conflict: &&ElementConflict| {
            let mut elements = conflict.elements.iter();
            elements.all(|at| contents.elements[*at as usize].take_returned != NEVER)
        };
        if let Some(sure) = conflicts.iter().find(is_sure) {
            return Err(unresolved(records, contents, sure, takers, arrange));
        }

        // 1. `enqueue 1` and `enqueue 2` return one after the other, and a dequeue crashes.
        // 2. `dequeue → 2` returns. 1 should have come out first, and nobody saw it again.
        // 3. So the crashed dequeue may have removed 1, if it began before 2 came out.
        let mut hurried = FxHashSet::default();
        for conflict in conflicts {
            if !takers.hurry(contents, &conflict, &mut hurried) {
                return Err(unresolved(records, contents, &conflict, takers, arrange));
            }
        }
        if !takers.assign(contents) {
            break;
        }
    }
    Err(MonitorAnswer::Undecided(UNSURE))
}

/// How many elements are looked at in all rounds.
const LOOKED_MAX: usize = 100_000_000;

/// Why a monitor does not know.
const UNSURE: &str = "crashed operations may have removed any of several elements";

/// Returns the answer for a conflict that no unassigned crashed removal can resolve.
fn unresolved(
    records: OpRecords<'_>,
    contents: &Contents,
    conflict: &ElementConflict,
    takers: &UnknownRemovals,
    arrange: impl Fn(&Contents) -> Result<Vec<u32>, Conflicts>,
) -> MonitorAnswer {
    // The crashed removals may have removed other elements than they were assigned. So the question is whether there is
    // a conflict without these elements that no crashed removal began early enough for.
    let known = contents.without_assigned(conflict);
    match arrange(&known) {
        Err(Conflicts(conflicts))
            if !conflicts[0].elements.is_empty() && !takers.has_one_for(&known, &conflicts[0]) =>
        {
            refuted(records, &known, &conflicts[0])
        }
        _ => MonitorAnswer::Undecided(UNSURE),
    }
}

/// The crashed removals. Nobody knows what they removed.
#[derive(Debug, Default)]
struct UnknownRemovals {
    /// Their invocations, sorted.
    invoked: Vec<u32>,
    /// The elements that they have to remove, each with the event before which that has to happen.
    deadlines: BTreeMap<u32, u32>,
}

impl UnknownRemovals {
    /// Lets one element of a conflict be removed in time. Returns false if no crashed removal can do that. `hurried`
    /// has the elements that are removed earlier because of other conflicts.
    fn hurry(
        &mut self,
        contents: &Contents,
        conflict: &ElementConflict,
        hurried: &mut FxHashSet<u32>,
    ) -> bool {
        let deadline = contents.deadline(conflict);
        let due = |element: &&ElementTimes| {
            let known = self.deadlines.get(&element.put_invoked);
            known.copied().unwrap_or(NEVER)
        };
        let elements = conflict.elements.iter();
        let elements = elements.map(|at| &contents.elements[*at as usize]);
        let unseen = elements.filter(|element| element.take_returned == NEVER);
        if { unseen.clone() }
            .any(|element| hurried.contains(&element.put_invoked) && due(&element) <= deadline)
        {
            return true;
        }

        // The one that could stay longest so far.
        let latest = unseen
            .max_by_key(due)
            .filter(|element| due(element) > deadline);
        let in_time = self.invoked.first().is_some_and(|first| *first < deadline);
        let Some(element) = latest.filter(|_| in_time) else {
            return false;
        };
        hurried.insert(element.put_invoked);
        self.deadlines.insert(element.put_invoked, deadline);
        true
    }

    /// Assigns a removal to each element that has to go: the earlier the deadline, the earlier the removal. Returns false
    /// if there are too few.
    fn assign(&self, contents: &mut Contents) -> bool {
        let due = self.deadlines.iter();
        let mut due: Vec<_> = due.map(|(name, deadline)| (*deadline, *name)).collect();
        due.sort_unstable();
        let mut takers = self.invoked.iter();
        due.into_iter().all(|(deadline, name)| {
            let elements = &mut contents.elements;
            let place = elements.binary_search_by_key(&name, |element| element.put_invoked);
            let taker = takers.next().filter(|invoked| **invoked < deadline);
            if let (Ok(place), Some(taker)) = (place, taker) {
                elements[place].take = *taker;
            }
            taker.is_some()
        })
    }

    /// Returns whether some crashed removal, assigned or not, began early enough to take an element out of a conflict.
    fn has_one_for(&self, contents: &Contents, conflict: &ElementConflict) -> bool {
        let stays = |at: &u32| contents.elements[*at as usize].take == NEVER;
        let deadline = contents.deadline(conflict);
        conflict.elements.iter().any(stays)
            && self.invoked.first().is_some_and(|first| *first < deadline)
    }
}

impl Contents {
    /// Returns the last return of the operations in a conflict.
    fn deadline(&self, conflict: &ElementConflict) -> u32 {
        let elements = conflict
            .elements
            .iter()
            .map(|at| &self.elements[*at as usize]);
        let returns = elements.flat_map(|element| [element.put_returned, element.take_returned]);
        let empty_removals = conflict.empty_removals.iter();
        let empty_removals = empty_removals.map(|at| self.empty_removals[*at as usize].returned);
        let finite = returns.chain(empty_removals).filter(|at| *at != NEVER);
        finite.max().unwrap_or(0)
    }

    /// Returns the elements of a conflict as if no crashed removal had been assigned to them.
    fn without_assigned(&self, conflict: &ElementConflict) -> Self {
        let sorted = |places: &[u32]| {
            let mut places = places.to_vec();
            places.sort_unstable();
            places
        };

        let elements = sorted(&conflict.elements).into_iter().map(|at| {
            let element = self.elements[at as usize];
            match (element.take, element.take_returned) {
                // The operation that took it out never returned, so this was a guess.
                (take, NEVER) if take != NEVER => ElementTimes {
                    take: NEVER,
                    ..element
                },
                _ => element,
            }
        });

        let empty_removals = sorted(&conflict.empty_removals).into_iter();
        Self {
            elements: elements.collect(),
            empty_removals: empty_removals
                .map(|at| self.empty_removals[at as usize])
                .collect(),
        }
    }
}

/// Returns the conflict as operations, with the crashed removals, which might have resolved it if they had begun in
/// time.
fn refuted(
    records: OpRecords<'_>,
    contents: &Contents,
    conflict: &ElementConflict,
) -> MonitorAnswer {
    let elements = conflict
        .elements
        .iter()
        .map(|at| &contents.elements[*at as usize]);
    let elements = elements.flat_map(|element| [element.put_invoked, element.take]);
    let empty_removals = conflict.empty_removals.iter();
    let empty_removals = empty_removals.map(|at| contents.empty_removals[*at as usize].invoked);
    let unknown = records
        .iter()
        .filter(|op_record| op_record.is(RecordKind::TakeSome));
    let unknown = unknown.map(|op_record| op_record.invoked);

    MonitorAnswer::Conflict(Conflict::new(
        elements.chain(empty_removals).collect(),
        unknown.collect(),
    ))
}

/// Collects the elements, and the crashed removals sorted by invocation.
fn collect(records: OpRecords<'_>) -> Result<(Contents, Vec<u32>), MonitorAnswer> {
    let mut contents = Contents::default();
    contents.elements.reserve(records.values);
    let mut unknown = Vec::new();
    // The index of the element of each value.
    let mut places = vec![NEVER; records.values];

    // Removals that began before the element's insertion did.
    let mut early = Vec::new();
    // A conflict counts only if no value is put in twice.
    let mut taken = Ok(());
    for op_record in records.iter() {
        match op_record.kind() {
            RecordKind::Put => contents.put(&op_record, &mut places[op_record.value as usize])?,
            RecordKind::Take => match places[op_record.value as usize] {
                NEVER => early.push(op_record),
                place => taken = taken.and_then(|()| contents.take(&op_record, place)),
            },
            RecordKind::TakeNone => contents.empty_removals.push(EmptyRemoval {
                invoked: op_record.invoked,
                returned: op_record.returned,
            }),
            RecordKind::TakeSome => unknown.push(op_record.invoked),
            _ => {
                return Err(MonitorAnswer::Undecided(
                    "the monitor does not support some operations",
                ));
            }
        }
    }

    taken?;
    for op_record in early {
        contents.take(&op_record, places[op_record.value as usize])?;
    }

    // If an enqueue crashed and nobody saw its element, it can be left out of every order.
    let has_come = |element: &ElementTimes| element.put_returned != NEVER || element.take != NEVER;
    contents.elements.retain(has_come);
    Ok((contents, unknown))
}

/// The most operations on an overdrawn value that a conflict lists.
const OVERDRAWN_MAX: usize = 32;

/// Finds a value that was taken out more often than it can have been put in. Returns the operations on it, if they are
/// few.
fn overdrawn(records: OpRecords<'_>) -> Option<MonitorAnswer> {
    let in_turn = |op_record: &OpRecord| match op_record.kind() {
        RecordKind::Put => Some((op_record.invoked, *op_record)),
        RecordKind::Take => Some((op_record.returned, *op_record)),
        _ => None,
    };

    let moments: Vec<_> = records
        .iter()
        .filter_map(|op_record| in_turn(&op_record))
        .collect();
    // Counts the elements with this value as generously as possible: each is there from the invocation of its enqueue
    // until the return of its dequeue. If there are too few even so, there is no order.
    let sorted = by_key(moments.len(), |index| moments[index].0);
    let moments: Vec<_> = sorted.iter().map(|at| moments[*at as usize]).collect();
    let mut there = vec![0_usize; records.values];
    let short = moments.iter().position(|(_, op_record)| {
        let there = &mut there[op_record.value as usize];
        let left = match op_record.kind() {
            RecordKind::Put => Some(*there + 1),
            _ => there.checked_sub(1),
        };
        *there = left.unwrap_or(0);
        left.is_none()
    })?;

    let value = moments[short].1.value;
    let operations = moments[..=short]
        .iter()
        .filter(|(_, op_record)| op_record.value == value);
    let operations: Vec<_> = operations.map(|(_, op_record)| op_record.invoked).collect();
    (operations.len() <= OVERDRAWN_MAX)
        .then(|| MonitorAnswer::Conflict(Conflict::new(operations, Vec::new())))
}

impl Contents {
    /// Records that an element was put in, and its index.
    fn put(&mut self, op_record: &OpRecord, place: &mut u32) -> Result<(), MonitorAnswer> {
        if *place != NEVER {
            return Err(MonitorAnswer::Undecided("an element is inserted twice"));
        }
        *place = u32::try_from(self.elements.len()).expect("fewer than events");
        self.elements.push(ElementTimes {
            value: op_record.value,
            put_invoked: op_record.invoked,
            put_returned: op_record.returned,
            take_returned: NEVER,
            take: NEVER,
        });
        Ok(())
    }

    /// Records that an element was taken out.
    fn take(&mut self, op_record: &OpRecord, index: u32) -> Result<(), MonitorAnswer> {
        let conflict = |operations| {
            Err(MonitorAnswer::Conflict(Conflict::new(
                operations,
                Vec::new(),
            )))
        };
        let Some(element) = self.elements.get_mut(index as usize) else {
            return conflict(vec![op_record.invoked]);
        };
        // The value was put in once and taken out twice.
        if element.take != NEVER {
            return conflict(vec![element.put_invoked, element.take, op_record.invoked]);
        }

        // The value was taken out before anybody began to put it in.
        if op_record.returned < element.put_invoked {
            return conflict(vec![op_record.invoked]);
        }
        // Whoever took the element out proves that it was in by then, even if its enqueue had not returned.
        element.put_returned = element.put_returned.min(op_record.returned);
        element.take_returned = op_record.returned;
        element.take = op_record.invoked;
        Ok(())
    }
}

/// Returns a few elements such that at any time between two positions at least one of them was certainly there. Returns
/// none if there are no such elements.
pub(super) fn cover(
    elements: impl Iterator<Item = (u32, ElementTimes)> + Clone,
    from: u32,
    to: u32,
) -> Vec<u32> {
    let mut chosen = Vec::new();
    let mut covered = from;
    while covered < to {
        let there = elements
            .clone()
            .filter(|(_, element)| element.put_returned <= covered);
        // Of the elements that are certainly there now, the one that stays longest covers the most time.
        let longest = there.max_by_key(|(_, element)| element.take_invoked());
        match longest {
            Some((at, element)) if element.take_invoked() > covered => {
                chosen.push(at);
                covered = element.take_invoked();
            }
            _ => return Vec::new(),
        }
    }
    chosen
}
