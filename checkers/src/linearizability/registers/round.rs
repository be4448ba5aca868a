//! What can take effect before a call returns.
//!
//! For example, a read returns 3 while the register holds 1, and `write 3` is in flight: it takes effect, and then the
//! read does.

use tribunal_histories::SortByIndex;

use super::accesses::Effect;
use super::accesses::{Accesses, Holding};
use super::branch::{Branch, Moment, moment_of};
use super::supplies::Supplies;
use crate::linearizability::branching::{self, Effort, InFlight, Likelihoods, Orders, Slots};

/// The number of branches that are kept at first.
const WIDTH: usize = 16;

/// The most values that are looked for at once, so that a call can take effect.
const WANTED_MAX: usize = 24;

/// The most crashed calls that are tried for one value.
const CRASHED_MAX: usize = 3;

/// How unlikely a crashed call is to have taken effect, in sixteenths of a bit.
const CRASHED: u32 = 32;

/// A return, and what can take effect before it.
pub(super) struct Round<'a> {
    pub(super) accesses: &'a Accesses,
    pub(super) supplies: &'a Supplies,
    pub(super) in_flight: InFlight<'a>,
    pub(super) returning: u32,
    pub(super) effort: Effort,
    pub(super) likelihoods: Likelihoods,
    pub(super) orders: &'a mut Orders,
    /// The number of steps that were tried so far.
    pub(super) steps: &'a mut u64,
}

impl branching::Round for Round<'_> {
    type Branch = Branch;

    fn cost(&self, branch: &Branch) -> u32 {
        CRASHED * branch.used_len + self.likelihoods.cost(branch.placed)
    }

    fn extend(&mut self, branch: &Branch) -> Vec<Branch> {
        let mut next = Vec::new();
        next.extend(self.place(branch, self.returning));
        next.extend(self.insert(branch, self.returning));
        for call in self.helpers(branch) {
            next.extend(self.place(branch, call));
            next.extend(self.insert(branch, call));
        }
        next
    }
}

impl Round<'_> {
    /// Extends branches until the returning call has taken effect in each.
    pub(super) fn complete(&mut self, branches: Vec<Branch>) -> Vec<Branch> {
        let only_reads = |call: &&u32| self.accesses.effect(**call).stored.is_empty();
        let reads = self.in_flight.calls.iter().filter(only_reads);
        let reads: Slots = reads.fold(0, |slots, call| slots | self.in_flight.slot(*call));
        let returning = self.in_flight.slot(self.returning);
        let width = self.effort.width(WIDTH);
        branching::complete(self, branches, returning, reads, width)
    }

    /// Lets a call take effect now, if it can.
    fn place(&mut self, from: &Branch, call: u32) -> Option<Branch> {
        let effect = self.accesses.effect(call);
        if !from.allows(effect) {
            return None;
        }
        *self.steps += 1;
        let mut branch = from.clone();
        self.mark(&mut branch, call);
        branch.moment = (branch.moment + 2).max(moment_of(self.in_flight.now));
        branch.apply(effect);
        branch.order = self.orders.push(branch.order, call, branch.moment);
        self.see(&mut branch);

        let overwritten = effect
            .stored
            .iter()
            .map(|(register, _)| (*register, from.registers[*register].value));
        self.keeps(&branch, overwritten).then_some(branch)
    }

    /// Lets a call take effect in the past, if it can.
    ///
    /// For example, `[w x 3] [w y 1]` crashed, and then y got 2. A read that returns now found 3 in x. So the crashed
    /// call may have taken effect right before y got 2.
    fn insert(&mut self, from: &Branch, call: u32) -> Option<Branch> {
        let effect = self.accesses.effect(call);
        let moment = from.moment_for(effect, self.accesses.invoked(call))?;
        *self.steps += 1;
        let mut branch = from.clone();
        self.mark(&mut branch, call);
        branch.apply_at(moment, effect);
        branch.order = self.orders.push(branch.order, call, moment);
        self.see_at(&mut branch, effect, moment);
        branch.moment = branch.moment.max(moment_of(self.in_flight.now));
        self.see(&mut branch);

        // What it overwrote or wrote can be read no more.
        let registers = effect.stored.iter();
        let overwritten =
            registers.map(|(register, _)| (*register, from.registers[*register].value));
        self.keeps(&branch, overwritten.chain(effect.stored.iter().copied()))
            .then_some(branch)
    }

    fn mark(&self, branch: &mut Branch, call: u32) {
        if self.accesses.returned(call) == super::NEVER {
            branch.uses(call);
        } else {
            branch.placed |= self.in_flight.slot(call);
        }
    }

    /// Returns whether everybody can still read what they have to, although these values may be gone.
    fn keeps(&self, branch: &Branch, mut gone: impl Iterator<Item = Holding>) -> bool {
        let Self {
            accesses,
            supplies,
            in_flight,
            ..
        } = self;
        gone.all(|(register, value)| {
            branch.registers[register].value == value
                || !supplies.is_lost((register, value), branch, accesses, in_flight)
        })
    }

    /// Lets the operations in flight take effect that only read, and find what they returned.
    fn see(&mut self, branch: &mut Branch) {
        for call in self.in_flight.calls {
            let effect = self.accesses.effect(*call);
            let slot = self.in_flight.slot(*call);
            if effect.stored.is_empty() && branch.placed & slot == 0 && branch.allows(effect) {
                branch.placed |= slot;
                branch.apply(effect);
                branch.order = self.orders.push(branch.order, *call, branch.moment);
            }
        }
    }

    /// Lets the operations in flight take effect that only read, and find what another one has just left in the past.
    fn see_at(&mut self, branch: &mut Branch, writer: &Effect, moment: Moment) {
        for call in self.in_flight.calls {
            let effect = self.accesses.effect(*call);
            let slot = self.in_flight.slot(*call);
            if effect.stored.is_empty()
                && branch.placed & slot == 0
                && moment_of(self.accesses.invoked(*call)) < moment
                && branch.allows_after(writer, moment, effect)
            {
                branch.placed |= slot;
                branch.apply_at(moment, effect);
                branch.order = self.orders.push(branch.order, *call, moment);
            }
        }
    }

    /// Finds the calls that can take effect now and help: they store what others need, or they need what is about to be
    /// overwritten.
    fn helpers(&self, branch: &Branch) -> Vec<u32> {
        let Self {
            accesses,
            in_flight,
            returning,
            ..
        } = self;
        let mut wanted = self.wanted(branch);
        let mut helpers: Vec<u32> = Vec::new();
        let waiting: Vec<u32> = in_flight
            .waiting(branch.placed)
            .filter(|call| call != returning)
            .collect();
        let mut at = 0;
        while at < wanted.len().min(WANTED_MAX) {
            let holding = wanted[at];
            at += 1;
            for call in &waiting {
                let effect = accesses.effect(*call);
                if effect.stored.contains(&holding) && !helpers.contains(call) {
                    if branch.allows(effect) {
                        helpers.push(*call);
                    } else {
                        want(branch, &effect.found, &mut wanted);
                    }
                }
            }
            let crashed = self
                .supplies
                .crashed(holding, branch, accesses, in_flight.now);
            let crashed = crashed.filter(|call| branch.allows(accesses.effect(*call)));
            let mut new: Vec<u32> = crashed.filter(|call| !helpers.contains(call)).collect();
            // Those that change the fewest other registers come first.
            new.order_fast_by_key(|call| {
                let stored = accesses.effect(*call).stored.iter();
                let changes =
                    |(register, value): &&Holding| branch.registers[*register].value != *value;
                stored.filter(changes).count()
            });
            helpers.extend(new.into_iter().take(CRASHED_MAX));
        }

        // `cas 1 2` is in flight, and the register holds 1. It has to come before the next write.
        let all = helpers.iter().chain([returning]);
        let writes: Vec<Holding> = all
            .flat_map(|call| &accesses.effect(*call).stored)
            .copied()
            .collect();
        for call in waiting {
            let effect = accesses.effect(call);
            let is_in_danger = effect.found.iter().any(|found| endangers(&writes, *found));
            if is_in_danger && branch.allows(effect) && !helpers.contains(&call) {
                helpers.push(call);
            }
        }
        helpers
    }

    /// Returns what the returning call needs and the registers do not hold; with more effort, also what others need.
    fn wanted(&self, branch: &Branch) -> Vec<Holding> {
        let Self {
            accesses,
            in_flight,
            returning,
            effort,
            ..
        } = self;
        let mut wanted = Vec::new();
        let own = accesses.effect(*returning);
        want(branch, &own.found, &mut wanted);
        if effort.depth > 0 {
            for call in in_flight.waiting(branch.placed) {
                let found = &accesses.effect(call).found;
                let is_in_danger = found.iter().any(|(register, value)| {
                    branch.registers[*register].value == *value
                        && endangers(&own.stored, (*register, *value))
                });
                if is_in_danger || effort.depth > 1 {
                    want(branch, found, &mut wanted);
                }
            }
        }
        wanted
    }
}

/// Returns whether one of these writes leaves another value in the same register.
fn endangers(writes: &[Holding], (register, value): Holding) -> bool {
    let mut writes = writes.iter();
    writes.any(|(other, stored)| *other == register && *stored != value)
}

/// Adds what was found and the registers of a branch do not hold.
fn want(branch: &Branch, found: &[Holding], wanted: &mut Vec<Holding>) {
    for (register, value) in found {
        if branch.registers[*register].value != *value && !wanted.contains(&(*register, *value)) {
            wanted.push((*register, *value));
        }
    }
}
