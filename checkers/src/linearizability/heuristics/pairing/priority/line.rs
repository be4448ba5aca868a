//! Places the operations on one value, at the moments that smaller values leave free.

use std::collections::BTreeSet;

use super::{Blocked, OfValue, Round, Span};

/// An operation in flight: the moment before which it must take effect, its invocation, and its first moment.
type Pending = (u32, u32, u32);

/// A removal that could have waited until some moment, and left its element to another one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Delay {
    pub(super) starved: u32,
    hasty: u32,
    until: u32,
    /// The return of the hasty removal.
    deadline: u32,
}

impl Delay {
    /// Returns whether fewer removals starve with it. Only those count that return no later than the hasty one: a
    /// needless element feeds a later removal, but is in the way until then.
    pub(super) fn helps(self, without: &Line, with: &Line) -> bool {
        let starved = |line: &Line| {
            line.starved
                .partition_point(|until| *until <= self.deadline)
        };
        starved(with) < starved(without)
    }

    /// Returns the removals with the hasty one delayed.
    pub(super) fn of(self, removals: &[Span]) -> Vec<Span> {
        let delayed = |(from, until, removal): &Span| match *removal == self.hasty {
            true => (self.until, *until, *removal),
            false => (*from, *until, *removal),
        };
        removals.iter().map(delayed).collect()
    }
}

/// The elements of one value, as time goes by.
#[derive(Debug, Default)]
pub(super) struct Line {
    now: u32,
    /// The number of elements that are there, and the moment since which there has been one.
    count: usize,
    since: u32,
    /// When some were there before.
    pub(super) there: Vec<(u32, u32)>,
    /// Insertions in flight that have not taken effect, and removals.
    flying: BTreeSet<Pending>,
    waiting: BTreeSet<Pending>,
    /// The crashed insertions that have not been used, by the moments at which they began.
    crashed: BTreeSet<(u32, u32)>,
    /// The return of the first removal that needed one of these although an element was there.
    pub(super) first_blocked: Option<u32>,
    /// True once a removal has found no element at all.
    pub(super) is_short: bool,
    /// The removals that took effect before they returned, unless they are known to be over.
    served: Vec<Pending>,
    /// The returns of the removals that found no element that had certainly been inserted.
    starved: Vec<u32>,
    /// The delays that may help these, up to the first that found no element at all.
    pub(super) delays: Vec<Delay>,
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

impl Round<'_> {
    /// Places the operations on one value, each removal as early as possible.
    pub(super) fn place(
        &mut self,
        of_value: &OfValue,
        removals: &[Span],
    ) -> Result<Line, Option<Blocked>> {
        let count = 2 * (of_value.insertions.len() + removals.len());
        *self.looked_left = self.looked_left.checked_sub(count.max(1)).ok_or(None)?;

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
        events.sort_unstable();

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
                // Since this crashed removal was found to be needed, others have taken the element.
                (false, false) if line.count == 0 && is_crashed(operation) => {
                    line.waiting.remove(&own);
                }
                (false, false) if line.waiting.remove(&own) => {
                    match self.partner(&mut line.flying, own) {
                        Some((at, insertion)) => {
                            self.placed.extend([(at, insertion.1), (at, operation)])
                        }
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

        line.starved.push(until);
        line.served.retain(|(other_until, ..)| *other_until > until);
        let hasty = line.served.iter().rfind(|(.., begun)| *begun < earliest);
        if let Some((deadline, other, _)) = hasty.filter(|_| !line.is_short) {
            line.delays.push(Delay {
                starved: operation,
                hasty: *other,
                until: earliest,
                deadline: *deadline,
            });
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
