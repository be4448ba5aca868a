//! Knows whether a value that is overwritten can come back for those who still have to read it.
//!
//! For example, a register holds 7, and nobody is left who writes 7. A read that returns 7 begins later, so nothing may
//! be written before it.

use rustc_hash::FxHashMap;
use tribunal_histories::SortByIndex;

use super::accesses::{Accesses, Holding};
use super::branch::Branch;
use super::{InFlight, NEVER};

/// The calls that read or write some value of a register.
#[derive(Debug, Default)]
struct Uses {
    /// The invocations of those that read it and return; each with the first return of those from there on.
    readers: Vec<(u32, u32)>,
    /// The invocations of those that write it.
    writers: Vec<u32>,
    /// The crashed calls that write it.
    crashed: Vec<u32>,
}

/// Who reads and writes each value of each register.
#[derive(Debug)]
pub(super) struct Supplies(FxHashMap<Holding, Uses>);

impl Supplies {
    pub(super) fn of(accesses: &Accesses) -> Self {
        let mut uses: FxHashMap<Holding, Uses> = FxHashMap::default();
        let mut used = Vec::new();
        for (call, (times, effect)) in (0..).zip(&accesses.calls) {
            let effect = &accesses.effects[*effect];
            let returned = times.returned_or_never();
            for holding in effect.found.iter().filter(|_| returned != NEVER) {
                let readers = &mut uses.entry(*holding).or_default().readers;
                readers.push((times.name(), returned));
                used.push(*holding);
            }
            for holding in &effect.stored {
                let uses = uses.entry(*holding).or_default();
                uses.writers.push(times.name());
                if returned == NEVER {
                    uses.crashed.push(call);
                }
            }
        }

        used.order_fast();
        used.dedup();
        for holding in used {
            let mut first = NEVER;
            let readers = &mut uses.entry(holding).or_default().readers;
            for (_, returned) in readers.iter_mut().rev() {
                first = first.min(*returned);
                *returned = first;
            }
        }
        Self(uses)
    }

    /// Returns the crashed calls that write a value and had begun by now, as far as a branch has not used them.
    pub(super) fn crashed<'a>(
        &'a self,
        holding: Holding,
        branch: &'a Branch,
        accesses: &'a Accesses,
        now: u32,
    ) -> impl Iterator<Item = u32> + 'a {
        let crashed = self.0.get(&holding).into_iter();
        let crashed = crashed.flat_map(|uses| uses.crashed.iter().copied());
        let crashed = crashed.take_while(move |call| accesses.invoked(*call) <= now);
        crashed.filter(|call| !branch.has_used(*call))
    }

    /// Returns whether somebody still has to read a value that a branch does not hold, and nobody is left who could
    /// write it in time.
    pub(super) fn is_lost(
        &self,
        holding: Holding,
        branch: &Branch,
        accesses: &Accesses,
        in_flight: &InFlight<'_>,
    ) -> bool {
        let Some(uses) = self.0.get(&holding) else {
            return false;
        };
        let now = in_flight.now;
        let later = uses.readers.partition_point(|(invoked, _)| *invoked <= now);
        let later = uses.readers.get(later).map(|(_, returned)| *returned);
        let waiting = || in_flight.waiting(branch.placed);
        let readers = waiting().filter(|call| accesses.effect(*call).found.contains(&holding));
        let first = readers
            .map(|call| accesses.returned(call))
            .chain(later)
            .min();
        let Some(first) = first else {
            return false;
        };

        let next = uses.writers.partition_point(|invoked| *invoked <= now);
        let is_written_later = uses
            .writers
            .get(next)
            .is_some_and(|invoked| *invoked < first);
        !is_written_later
            && !waiting().any(|call| accesses.effect(call).stored.contains(&holding))
            && self
                .crashed(holding, branch, accesses, now)
                .next()
                .is_none()
    }
}
