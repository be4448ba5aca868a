//! Looks for an order of the operations on a priority queue that gets some value more than once.
//!
//! For example, `insert 1` returns, another `insert 1` is in flight, and a removal returns 1. It takes the element that is
//! there, so that the queue is empty again until the second insertion returns.
//!
//! Equal elements are interchangeable, so only their number matters. As for
//! [unique values](super::priority_queue), the values are judged in ascending order, and only smaller elements keep an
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

use std::collections::{BTreeMap, BTreeSet};

use tribunal_histories::{SortByIndex, SortedMap};

use super::answer::Question;
use super::priority_queue::{Free, by_moment};
use super::record::{NEVER, OpRecord, OpRecords, RecordKind};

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
}

type Span = (u32, u32, u32);

/// An operation in flight: the moment before which it must take effect, its invocation, and its first moment.
type Pending = (u32, u32, u32);

/// A removal that has no moment before this one, although it may be possible if a smaller element leaves.
struct Blocked(u32);

/// The moments at which elements of each value are there.
type Presence = SortedMap<u32, Vec<(u32, u32)>>;

/// Returns the operations in a legal order, if one is found.
pub(super) fn order(records: OpRecords<'_>, question: Question) -> Option<Vec<u32>> {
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
        match one.record_kind() {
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
    loop {
        let assigned = assigned(&due, &crashed)?;
        let mut round = Round {
            free: all(),
            placed: Vec::new(),
            puts: Vec::new(),
            presence: SortedMap::new(),
            shortage: None,
            looked_left: &mut looked_left,
        };
        match round.run(&values, &nothing, &assigned) {
            Ok(()) => {
                round.placed.append(&mut round.puts);
                return Some(by_moment(&round.placed, round.free.len()));
            }
            Err(Some(Blocked(deadline))) => {
                // An element that nobody is seen to remove stays long. Others are there only by chance.
                let is_there = |(from, until): &&(u32, u32)| *from < deadline && deadline <= *until;
                let there = round
                    .presence
                    .iter()
                    .filter_map(|(value, spans)| Some((*value, *spans.iter().find(is_there)?)));
                let (value, (since, _)) = there.max_by_key(|(_, (from, until))| until - from)?;
                due.push((deadline, since, value));
            }
            Err(None) => return None,
        }
    }
}

/// Assigns a crashed removal to each value in need: the earlier the deadline, the earlier the removal. Returns `None` if
/// there are too few.
fn assigned(due: &[(u32, u32, u32)], crashed: &[(u32, u32)]) -> Option<Vec<(u32, Span)>> {
    let mut due = due.to_vec();
    due.order_fast();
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
    /// How many more events may be looked at.
    looked_left: &'a mut usize,
}

impl Round<'_> {
    /// Places all operations. Fails with the removal that is blocked by smaller elements, if that is why.
    fn run(
        &mut self,
        values: &BTreeMap<u32, OfValue>,
        nothing: &[Span],
        assigned: &[(u32, Span)],
    ) -> Result<(), Option<Blocked>> {
        for (value, of_value) in values {
            let more = assigned.iter().filter(|(other, _)| other == value);
            let mut removals = of_value.removals.clone();
            removals.extend(more.map(|(_, span)| *span));
            let there = self.place_fairly(of_value, &mut removals)?;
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
        of_value: &OfValue,
        removals: &mut [Span],
    ) -> Result<Vec<(u32, u32)>, Option<Blocked>> {
        let (placed, puts) = (self.placed.len(), self.puts.len());
        loop {
            let events = 2 * (of_value.insertions.len() + removals.len());
            *self.looked_left = self.looked_left.checked_sub(events.max(1)).ok_or(None)?;

            let line = self.place(of_value, removals)?;
            let Some((removal, moment)) = line.hasty.filter(|_| line.is_short) else {
                if line.is_short {
                    self.shortage.get_or_insert(line.first_blocked.map(Blocked));
                }
                return Ok(line.there);
            };

            self.placed.truncate(placed);
            self.puts.truncate(puts);
            for (from, ..) in removals.iter_mut().filter(|span| span.2 == removal) {
                *from = moment;
            }
        }
    }

    /// Places the operations on one value, each removal as early as possible.
    fn place(&mut self, of_value: &OfValue, removals: &[Span]) -> Result<Line, Option<Blocked>> {
        let begins =
            |(from, until, operation): &Span, is_put| (*from, true, is_put, *until, *operation);
        let ends =
            |(from, until, operation): &Span, is_put| (*until, false, is_put, *from, *operation);
        let puts = of_value.insertions.iter();
        let mut events: Vec<_> = puts
            .flat_map(|span| [begins(span, true), ends(span, true)])
            .collect();
        let takes = removals.iter();
        events.extend(takes.flat_map(|span| [begins(span, false), ends(span, false)]));
        // Two removals may have to happen before the same moment.
        events.order_fast();

        let crashed = &removals[of_value.removals.len()..];
        let is_crashed = |removal| crashed.iter().any(|(_, _, other)| *other == removal);
        let mut line = Line {
            crashed: of_value.crashed_insertions.iter().copied().collect(),
            ..Line::default()
        };
        for (moment, is_begin, is_put, other, operation) in events {
            self.serve(&mut line, moment);
            line.now = moment;
            let own = (moment, operation, other);
            match (is_begin, is_put) {
                (true, true) => _ = line.flying.insert((other, operation, moment)),
                (true, false) => _ = line.waiting.insert((other, operation, moment)),
                (false, true) if line.flying.remove(&own) => {
                    match self.partner(&mut line.waiting, own) {
                        Some((at, removal)) => {
                            self.placed.extend([(at, operation), (at, removal.1)]);
                            line.served.push(removal);
                        }
                        None => {
                            self.puts.push((moment - 1, operation));
                            line.add(moment);
                        }
                    }
                }
                (false, false) if line.waiting.remove(&own) => {
                    match self.partner(&mut line.flying, own) {
                        Some((at, insertion)) => {
                            self.placed.extend([(at, insertion.1), (at, operation)])
                        }
                        // Since this crashed removal was found to be needed, others have taken the element.
                        None if line.count == 0 && is_crashed(operation) => {}
                        None => self.rescue(&mut line, (other, moment, operation))?,
                    }
                }
                (false, _) => {}
            }
        }
        self.serve(&mut line, self.free.end());
        if line.count > 0 {
            line.there.push((line.since, self.free.end()));
        }
        Ok(line)
    }

    /// Finds a partner for an operation that returns: of the insertions or removals in flight with which it shares a
    /// free moment, the one that returns first. Returns that moment and the partner.
    fn partner(
        &mut self,
        others: &mut BTreeSet<Pending>,
        (until, _, from): Pending,
    ) -> Option<(u32, Pending)> {
        let mut shared = others
            .iter()
            .map(|other| (self.free.find(from.max(other.2)), *other));
        let (moment, other) = shared.find(|(moment, _)| *moment < until)?;
        others.remove(&other);
        Some((moment, other))
    }

    /// Lets waiting removals take effect at the free moments before the given one, as long as there are elements.
    fn serve(&mut self, line: &mut Line, until: u32) {
        while line.count > 0 && !line.waiting.is_empty() {
            let moment = self.free.find(line.now);
            if moment >= until {
                return;
            }
            line.now = moment;
            line.take(moment);
            let removal = line.waiting.pop_first();
            self.placed
                .extend(removal.map(|removal| (moment, removal.1)));
            line.served.extend(removal);
        }
    }

    /// Gives a removal that returns the element of a crashed insertion.
    fn rescue(&mut self, line: &mut Line, removal: Span) -> Result<(), Option<Blocked>> {
        let (from, until, operation) = removal;
        let earliest = self.free.find(from);
        if earliest >= until {
            return Err(Some(Blocked(until)));
        }

        line.served.retain(|(other_until, ..)| *other_until > until);
        let hasty = line.served.iter().rfind(|(.., begun)| *begun < earliest);
        if let Some((_, other, _)) = hasty.filter(|_| !line.is_short) {
            line.hasty = Some((*other, earliest));
        }

        if !line.is_short && (line.count > 0 || !line.flying.is_empty()) {
            line.first_blocked.get_or_insert(until);
        }
        let first = line
            .crashed
            .first()
            .map(|(begun, insertion)| (self.free.find(from.max(*begun)), *insertion));
        match first.filter(|(moment, _)| *moment < until) {
            Some((moment, insertion)) => {
                line.crashed.pop_first();
                self.placed
                    .extend([(moment, insertion), (moment, operation)]);
            }
            None => line.is_short = true,
        }
        Ok(())
    }
}

/// The elements of one value, as time goes by.
#[derive(Debug, Default)]
struct Line {
    now: u32,
    /// How many are there, and since when there has been one.
    count: usize,
    since: u32,
    /// When some were there before.
    there: Vec<(u32, u32)>,
    /// Insertions in flight that have not taken effect, and removals.
    flying: BTreeSet<Pending>,
    waiting: BTreeSet<Pending>,
    /// The crashed insertions that have not been used, by the moments at which they began.
    crashed: BTreeSet<(u32, u32)>,
    /// The return of the first removal that needed one of these although an element was there.
    first_blocked: Option<u32>,
    /// True once a removal has found no element at all.
    is_short: bool,
    /// The removals that took effect before they returned, unless they are known to be over.
    served: Vec<Pending>,
    /// Until then, the last removal that could have waited for one that needed a crashed insertion, and until when.
    hasty: Option<(u32, u32)>,
}

impl Line {
    fn add(&mut self, moment: u32) {
        if self.count == 0 {
            self.since = moment;
        }
        self.count += 1;
    }

    fn take(&mut self, moment: u32) {
        self.count -= 1;
        if self.count == 0 {
            self.there.push((self.since, moment));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use RecordKind::{Put, Take, TakeSome};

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
