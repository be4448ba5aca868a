//! Tracks the elements on the stack, and lists those that the next pop may remove.

use rustc_hash::FxHashMap;

use crate::linearizability::heuristics::pairing::apart;
use crate::linearizability::record::{NEVER, OpRecord, OpRecords, RecordKind};

/// When likely elements are sorted, one whose push or pop crashed counts as if this many events lay between the two.
const CRASHED: u64 = 60;

/// Once an element has more than this many others in the way, those below it are not considered.
const IN_THE_WAY_MAX: usize = 4;

/// The operations on a stack, each kind sorted by invocation.
#[derive(Default)]
pub(super) struct Operations {
    /// The pushes that returned, and for each value the first one that crashed.
    pushes: Vec<OpRecord>,
    /// For each crashed push, by its invocation, the next one with the same value. It is needed only after this one.
    next_crashed: FxHashMap<u32, OpRecord>,
    /// The pops that returned.
    pub(super) pops: Vec<OpRecord>,
    crashed_pops: Vec<u32>,
    pub(super) has_crashed: bool,
}

impl Operations {
    /// Returns `None` if there is an operation that neither pushes nor pops.
    pub(super) fn of(records: OpRecords<'_>) -> Option<Self> {
        let mut all = Self::default();
        let mut last_crashed = FxHashMap::default();
        for record in records.iter() {
            let has_crashed = record.returned == NEVER;
            all.has_crashed |= has_crashed;

            match record.kind() {
                RecordKind::Put if has_crashed => {
                    match last_crashed.insert(record.value, record.invoked) {
                        Some(last) => _ = all.next_crashed.insert(last, record),
                        None => all.pushes.push(record),
                    }
                }
                RecordKind::Put => all.pushes.push(record),
                RecordKind::Take | RecordKind::TakeNone if !has_crashed => all.pops.push(record),
                RecordKind::TakeSome => all.crashed_pops.push(record.invoked),
                _ => return None,
            }
        }
        Some(all)
    }
}

/// An element on the stack.
#[derive(Clone, Copy, Debug)]
struct Element {
    push: OpRecord,
    /// By when it was certainly pushed.
    pushed_by: u32,
}

/// The state of a search after some pops.
#[derive(Clone, Debug, Default)]
pub(super) struct Progress {
    /// The elements on the stack. Those whose pushes returned are sorted by the invocations of these.
    elements: Vec<Element>,
    /// How many pushes have begun.
    pushes: usize,
    /// All pops before this index are done, and so are these later ones.
    pops: usize,
    later_pops: Vec<usize>,
    /// How many crashed pops removed something.
    crashed: usize,
    /// The earliest moment for the next pop.
    moment: u32,
    /// Identify the pops that are done, and the elements that were removed.
    pops_digest: u64,
    removed_digest: u64,
}

/// A guess for a pop: which element it removed, and which ones crashed pops removed before.
#[derive(Clone, Debug)]
pub(super) struct Choice {
    pub(super) unlikely: u64,
    pop: usize,
    /// The index of the element, or `None` if the stack was empty.
    element: Option<usize>,
    in_the_way: Vec<usize>,
    moment: u32,
}

/// Returns twice the middle of an operation's time, or `None` if it crashed.
fn middle(op_record: &OpRecord) -> Option<u64> {
    let returned = Some(op_record.returned).filter(|returned| *returned != NEVER)?;
    Some(u64::from(op_record.invoked) + u64::from(returned))
}

/// Hashes an index. The sum of the hashes identifies a set of indexes.
fn digest(place: u64) -> u64 {
    let mixed = (place + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed ^ (mixed >> 29)).wrapping_mul(0xbf58_476d_1ce4_e5b9)
}

impl Progress {
    pub(super) fn is_complete(&self, all: &Operations) -> bool {
        self.pops == all.pops.len()
    }

    /// Identifies which operations are done, in whatever order.
    pub(super) fn digest(&self) -> u64 {
        self.pops_digest.wrapping_add(self.removed_digest)
    }

    /// Identifies which pops are done, and the values on the stack, whoever pushed them.
    pub(super) fn digest_of_values(&self) -> u64 {
        let certain = { self.elements.iter() }.filter(|element| element.push.returned != NEVER);
        certain.fold(self.pops_digest, |before, element| {
            digest((before >> 1) ^ u64::from(element.push.value))
        })
    }

    /// Adds the pushes that begin before the next pop has to be done, and lists the guesses for that pop.
    pub(super) fn choices(&mut self, all: &Operations) -> Vec<Choice> {
        let deadline = self.deadline(all);
        let later = all.pushes[self.pushes..].iter();
        for push in later.take_while(|push| push.invoked < deadline) {
            self.pushes += 1;
            self.elements.push(Element {
                push: *push,
                pushed_by: push.returned,
            });
        }

        let mut choices = Vec::new();
        for (pop, record) in self
            .waiting(all)
            .take_while(|(_, pop)| pop.invoked < deadline)
        {
            match record.is(RecordKind::TakeNone) {
                true => choices.push(self.empty(pop, record)),
                false => self.add_choices(pop, record, &mut choices),
            }
        }

        let crashed = all.crashed_pops[self.crashed..].partition_point(|pop| *pop < deadline);
        choices.retain(|choice| choice.moment < deadline && choice.in_the_way.len() <= crashed);
        choices
    }

    /// Returns the progress after a guess. Calls `removed` for each element that leaves the stack.
    pub(super) fn after(
        &self,
        choice: &Choice,
        all: &Operations,
        removed: &mut dyn FnMut(apart::Element),
    ) -> Self {
        let mut after = self.clone();
        for place in &choice.in_the_way {
            removed((after.remove(*place, all), all.crashed_pops[after.crashed]));
            after.crashed += 1;
        }

        if let Some(place) = choice.element {
            let popped = self.elements[place];
            removed((after.remove(place, all), all.pops[choice.pop].invoked));
            // Elements that were on the stack at this pop and remain were pushed before the popped one.
            for element in &mut after.elements {
                if element.pushed_by <= choice.moment {
                    element.pushed_by = element.pushed_by.min(popped.pushed_by);
                }
            }
        }
        after.elements.retain(|element| element.push.value != NEVER);

        after.moment = choice.moment;
        after.pops_digest = after
            .pops_digest
            .wrapping_add(digest(2 * choice.pop as u64));
        after.later_pops.push(choice.pop);
        while let Some(index) = after.later_pops.iter().position(|pop| *pop == after.pops) {
            after.later_pops.swap_remove(index);
            after.pops += 1;
        }
        after
    }

    /// Removes one element, and returns the invocation of its push. Its place in the list stays for now.
    fn remove(&mut self, place: usize, all: &Operations) -> u32 {
        let element = &mut self.elements[place];
        let push = element.push.invoked;
        self.removed_digest = (self.removed_digest).wrapping_add(digest(2 * u64::from(push) + 1));

        element.pushed_by = NEVER;
        match all.next_crashed.get(&push) {
            Some(next) => element.push = *next,
            None => element.push.value = NEVER,
        }
        push
    }

    /// Returns the pops that are not done, with their indexes.
    fn waiting<'a>(&self, all: &'a Operations) -> impl Iterator<Item = (usize, &'a OpRecord)> {
        let later = all.pops.iter().enumerate().skip(self.pops);
        later.filter(|(pop, _)| !self.later_pops.contains(pop))
    }

    /// Returns the first return among the remaining pops.
    fn deadline(&self, all: &Operations) -> u32 {
        let mut deadline = NEVER;
        for (_, pop) in self.waiting(all) {
            if pop.invoked > deadline {
                break;
            }
            deadline = deadline.min(pop.returned);
        }
        deadline
    }

    /// Adds a guess for each element that has the value of a pop, and is not too deep.
    fn add_choices(&self, pop: usize, op_record: &OpRecord, choices: &mut Vec<Choice>) {
        let mut is_too_deep = false;
        for (place, Element { push, .. }) in self.elements.iter().enumerate().rev() {
            if push.value == op_record.value && (push.returned == NEVER || !is_too_deep) {
                let choice = self.choice(pop, op_record, place);
                is_too_deep |= choice.in_the_way.len() > IN_THE_WAY_MAX;
                choices.push(choice);
            }
        }
    }

    /// Returns the guess that a pop found the stack empty, as it says.
    fn empty(&self, pop: usize, op_record: &OpRecord) -> Choice {
        let moment = self.moment.max(op_record.invoked);
        let elements = self.elements.iter().enumerate();
        let there = elements.filter(|(_, element)| element.pushed_by <= moment);
        let in_the_way: Vec<_> = there.map(|(place, _)| place).collect();
        Choice {
            unlikely: middle(op_record).unwrap_or(0) + CRASHED * in_the_way.len() as u64,
            pop,
            element: None,
            in_the_way,
            moment,
        }
    }

    /// Returns the guess that a pop removed the element at this index.
    fn choice(&self, pop: usize, op_record: &OpRecord, place: usize) -> Choice {
        const LIES_ON_IT: u64 = 8;
        const JUST_PUSHED: u64 = 10;
        let taken = &self.elements[place];
        let begun = op_record.invoked.max(taken.push.invoked);
        let moment = self.moment.max(begun);
        let popped = middle(op_record).unwrap_or(0);
        let pushed = middle(&taken.push);

        let mut in_the_way = Vec::new();
        let mut unlikely = popped;
        let from = pushed.unwrap_or(popped.saturating_sub(JUST_PUSHED));
        for (other, element) in self.elements.iter().enumerate() {
            // It was pushed after the element that is popped, and before the pop. So it certainly lies on top.
            if element.pushed_by <= moment && element.push.invoked > taken.pushed_by {
                in_the_way.push(other);
                unlikely += CRASHED;
            } else if other != place
                && middle(&element.push).is_some_and(|at| from < at && at < popped)
            {
                unlikely += LIES_ON_IT;
            }
        }
        if pushed.is_none() {
            unlikely += CRASHED;
        }
        Choice {
            unlikely,
            pop,
            element: Some(place),
            in_the_way,
            moment,
        }
    }
}
