//! Looks for an order of the operations on a priority queue that gets some value more than once.
//!
//! For example, `insert 1` returns, another `insert 1` is in flight, and a removal returns 1. It takes the element that is
//! there, so that the queue is empty again until the second insertion returns.
//!
//! Equal elements are interchangeable, so only their number matters. As for
//! [unique values](crate::linearizability::monitors::priority_queue), the values are judged in ascending order, and only smaller elements keep an
//! element from being taken out. Insertions take effect as late as they can, and removals as early, so that as few
//! elements as possible are there at any time. Of several removals, the one that returns first comes first. An insertion
//! and a removal that overlap become a pair only when one of them returns, because a better partner may come until then.
//!
//! An early removal may take the element that a later and shorter one needs. Then the value is judged again, and the
//! first removal has to wait for the second.
//!
//! Crashed insertions are used only for removals that find nothing else. If smaller elements are there all the time until
//! a removal returns, a crashed removal has to take one out before. Then everything is judged again. A wrong choice
//! cannot cause a wrong answer: an order is verified like any other, and if none is found, the monitor is undecided.

mod line;

use std::collections::{BTreeMap, BTreeSet};

use crate::linearizability::monitors::Question;
use crate::linearizability::monitors::priority_queue::{Free, by_moment};
use crate::linearizability::record::{NEVER, OpRecord, OpRecords, RecordKind};
use line::Delay;

/// How many events are looked at in all rounds.
const LOOKED_MAX: usize = 16_000_000;

/// The same limit if only the existence of an order is asked for.
const FEW_LOOKED: usize = 1_000_000;

/// The operations on one value. Each is a moment from which on it can take effect, one before which it must, and its
/// invocation.
#[derive(Debug, Default)]
struct OfValue {
    insertions: Vec<Span>,
    removals: Vec<Span>,
    crashed_insertions: Vec<(u32, u32)>,
    /// The removals for which a delay of another one was tried.
    tried: BTreeSet<u32>,
}

type Span = (u32, u32, u32);

/// A removal that has no moment before this one, although it may be possible if a smaller element leaves.
struct Blocked(u32);

/// The rule by which a removal waits for a shorter one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Delaying {
    /// Only if no crashed insertion is left for that one.
    IfNecessary,
    /// Whenever that saves a crashed insertion. It takes a pass over the value to find out.
    IfUseful,
}

/// The moments at which elements of each value are there.
type Presence = BTreeMap<u32, Vec<(u32, u32)>>;

/// Returns the operations in a legal order, if one is found.
pub(super) fn order(records: OpRecords<'_>, question: Question) -> Option<Vec<u32>> {
    let has_crashed = || records.iter().any(|one| one.returned == NEVER);
    let is_worth_more = || question == Question::Order && has_crashed();
    order_with(records, question, Delaying::IfNecessary)
        .or_else(|| is_worth_more().then(|| order_with(records, question, Delaying::IfUseful))?)
}

fn order_with(records: OpRecords<'_>, question: Question, delaying: Delaying) -> Option<Vec<u32>> {
    let looked_max = match question {
        Question::Order => LOOKED_MAX,
        Question::Existence => FEW_LOOKED,
    };
    let positions = records.iter().flat_map(|one| [one.invoked, one.returned]);
    let positions: Vec<u32> = positions.filter(|position| *position != NEVER).collect();
    let all = || Free::over(positions.iter().copied());
    let free = all();

    let mut values: BTreeMap<u32, OfValue> = BTreeMap::new();
    let (mut nothing, mut crashed): (Vec<Span>, Vec<(u32, u32)>) = (Vec::new(), Vec::new());
    for one in records.iter() {
        let OpRecord {
            invoked, returned, ..
        } = one;
        let from = free.moment(invoked);
        let span = (from, free.moment(returned), invoked);
        match one.kind() {
            RecordKind::Put if returned == NEVER => {
                let of_value = values.entry(one.value).or_default();
                of_value.crashed_insertions.push((from, invoked));
            }
            RecordKind::Put => values.entry(one.value).or_default().insertions.push(span),
            RecordKind::Take => values.entry(one.value).or_default().removals.push(span),
            RecordKind::TakeNone => nothing.push(span),
            RecordKind::TakeSome => crashed.push((from, invoked)),
            _ => return None,
        }
    }

    // The values of which crashed removals have to take an element, each after the moment before which that has to
    // happen, and the one since which the element has been there. Before that, one would be taken that others need.
    let mut due: Vec<(u32, u32, u32)> = Vec::new();
    let mut looked_left = looked_max + positions.len();
    for _ in 0..=looked_max / positions.len().max(1) {
        let assigned = assigned(&due, &crashed)?;
        let mut round = Round {
            free: all(),
            placed: Vec::new(),
            puts: Vec::new(),
            presence: BTreeMap::new(),
            shortage: None,
            delaying,
            looked_left: &mut looked_left,
        };
        match round.run(&mut values, &nothing, &assigned) {
            Ok(()) => {
                round.placed.append(&mut round.puts);
                return Some(by_moment(&round.placed, round.free.len()));
            }
            Err(blocked) => due.push(in_the_way(&round.presence, &blocked?)?),
        }
    }
    None
}

/// Returns the deadline of a blocked removal, since when the element in its way has been there, and its value.
fn in_the_way(presence: &Presence, &Blocked(deadline): &Blocked) -> Option<(u32, u32, u32)> {
    let is_there = |(from, until): &&(u32, u32)| *from < deadline && deadline <= *until;
    let there = { presence.iter() }
        .filter_map(|(value, spans)| Some((*value, *spans.iter().find(is_there)?)));

    // An element that nobody is seen to remove stays long. Others are there only by chance.
    let (value, (since, _)) = there.max_by_key(|(_, (from, until))| until - from)?;
    Some((deadline, since, value))
}

/// Assigns a crashed removal to each value in need: the earlier the deadline, the earlier the removal. Returns `None` if
/// there are too few.
fn assigned(due: &[(u32, u32, u32)], crashed: &[(u32, u32)]) -> Option<Vec<(u32, Span)>> {
    let mut due = due.to_vec();
    due.sort();
    let mut crashed = crashed.iter();
    let assigned = due.into_iter().map(|(deadline, since, value)| {
        let (from, invoked) = crashed.next().filter(|(from, _)| *from < deadline)?;
        Some((value, (since.max(*from), deadline, *invoked)))
    });
    assigned.collect()
}

/// A try to place all operations.
struct Round<'a> {
    /// The moments at which no smaller element is there.
    free: Free,
    /// Removals, each with its insertion if that comes at the same moment, and operations that found nothing.
    placed: Vec<(u32, u32)>,
    /// Insertions that come last at their moments.
    puts: Vec<(u32, u32)>,
    presence: Presence,
    /// Set when the crashed insertions of a value have run out: the first removal that used one although an element
    /// was there by its return, if there is such a removal.
    shortage: Option<Option<Blocked>>,
    delaying: Delaying,
    /// The number of events that may still be looked at.
    looked_left: &'a mut usize,
}

impl Round<'_> {
    /// Places all operations. Fails with the removal that is blocked by smaller elements, if that is why.
    fn run(
        &mut self,
        values: &mut BTreeMap<u32, OfValue>,
        nothing: &[Span],
        assigned: &[(u32, Span)],
    ) -> Result<(), Option<Blocked>> {
        for (value, of_value) in values {
            let more = assigned.iter().filter(|(other, _)| other == value);
            let mut removals = of_value.removals.clone();
            removals.extend(more.map(|(_, span)| *span));
            let there = self.place_fairly(of_value, removals)?;
            for (from, until) in &there {
                self.free.occupy(*from, *until);
            }
            self.presence.insert(*value, there);
        }
        for (from, until, operation) in nothing {
            let moment = self.free.find(*from);
            if moment >= *until {
                return Err(Some(Blocked(*until)));
            }
            self.placed.push((moment, *operation));
        }

        // A shortage counts last. An element that blocks a later removal may also have caused it.
        self.shortage.take().map_or(Ok(()), Err)
    }

    /// Places the operations on one value, and returns when elements of it are there. Delays removals until none takes
    /// what another one needs.
    fn place_fairly(
        &mut self,
        of_value: &mut OfValue,
        mut removals: Vec<Span>,
    ) -> Result<Vec<(u32, u32)>, Option<Blocked>> {
        let (placed, puts) = (self.placed.len(), self.puts.len());
        let place = |round: &mut Self, of_value: &OfValue, removals: &[Span]| {
            round.placed.truncate(placed);
            round.puts.truncate(puts);
            round.place(of_value, removals)
        };

        loop {
            let line = place(self, of_value, &removals)?;
            let is_untried = |delay: &&Delay| of_value.tried.insert(delay.starved);
            if self.delaying == Delaying::IfUseful
                && let Some(delay) = line.delays.iter().find(is_untried)
            {
                let delayed = delay.of(&removals);
                if place(self, of_value, &delayed).is_ok_and(|then| delay.helps(&line, &then)) {
                    removals = delayed;
                    of_value.removals = delay.of(&of_value.removals);
                }
            } else if let Some(delay) = line.delays.last().filter(|_| line.is_short) {
                removals = delay.of(&removals);
            } else {
                if line.is_short {
                    self.shortage.get_or_insert(line.first_blocked.map(Blocked));
                }
                return Ok(line.there);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use RecordKind::{Put, Take, TakeNone, TakeSome};

    /// Takes the kind, the value, the invocation and the return of each operation.
    fn order_of(operations: &[(RecordKind, u32, u32, u32)]) -> Option<Vec<u32>> {
        let op_records = operations.iter().map(|(kind, value, invoked, returned)| {
            OpRecord::new(*kind, *value).between(*invoked, *returned)
        });
        let records = OpRecords {
            op_records: &op_records.collect::<Vec<_>>(),
            values: 4,
            end: NEVER,
        };
        order(records, Question::Order)
    }

    #[test]
    fn a_crashed_removal_need_not_take_what_it_was_meant_to() {
        // At first, the second 1 seems to be in the way of the 2. But the first 1 has to leave before the 3 does, and
        // then the removal of 1 takes the second.
        let operations = [
            (TakeSome, NEVER, 0, NEVER),
            (TakeSome, NEVER, 1, NEVER),
            (Put, 1, 2, 3),
            (Put, 3, 4, 5),
            (Take, 3, 6, 7),
            (Take, 1, 8, 10),
            (Put, 1, 9, 11),
            (Put, 2, 12, 13),
            (Take, 2, 14, 15),
        ];
        assert_eq!(order_of(&operations), Some(vec![2, 0, 4, 6, 9, 8, 12, 14]));
    }

    #[test]
    fn a_removal_waits_rather_than_cause_an_element_that_nobody_removes() {
        // With the crashed insertion for the short removal, the last 1 would stay, and be in the way of the 2.
        let operations = [
            (Put, 1, 0, NEVER),
            (Take, 1, 1, 8),
            (Put, 1, 2, 3),
            (Take, 1, 4, 5),
            (Put, 1, 6, 7),
            (Put, 2, 9, 10),
            (Take, 2, 11, 12),
        ];
        assert_eq!(order_of(&operations), Some(vec![2, 4, 6, 1, 9, 11]));
    }

    #[test]
    fn a_crashed_removal_takes_nothing_from_an_insertion_in_flight() {
        // The crashed removal for the second 1 is not needed, as above. The last 1 is for the last removal.
        let operations = [
            (TakeSome, NEVER, 0, NEVER),
            (TakeSome, NEVER, 1, NEVER),
            (Put, 1, 2, 3),
            (Put, 3, 4, 5),
            (Take, 3, 6, 7),
            (Take, 1, 8, 10),
            (Put, 1, 9, 11),
            (Put, 2, 12, 13),
            (Take, 2, 14, 16),
            (Put, 1, 15, 17),
            (Take, 1, 18, 19),
            (TakeNone, NEVER, 20, 21),
        ];
        let expected = vec![2, 0, 4, 6, 9, 8, 12, 14, 15, 18, 20];
        assert_eq!(order_of(&operations), Some(expected));
    }

    #[test]
    fn a_long_removal_leaves_its_element_to_a_short_one() {
        let operations = [
            (Take, 1, 0, 7),
            (Put, 1, 1, 2),
            (Take, 1, 3, 4),
            (Put, 1, 5, 6),
        ];
        assert_eq!(order_of(&operations), Some(vec![1, 3, 5, 0]));
    }
}
