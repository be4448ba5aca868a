//! Counters and banks: the updates between two reads must add up to the difference between these.
//!
//! For example, one read finds 10 and 10 in two accounts, and the next 8 and 12. If no transfer lies in the *gap* between
//! them, two accounts are off, by 2 each. A transfer of 4 does not change that, and one of 2 leaves no cost.

mod account;
mod merging;
mod prices;

use std::ops::{Range, RangeInclusive};

use rustc_hash::FxHashMap;

use super::noise::Noise;
use super::object::{Object, Others, Schedule};

use account::{Account, Window};
use prices::{Prices, UNIT};

pub(super) use merging::merge_reads;

/// The most accounts. With more, few sets of transfers have the same sum, and the search by sums is faster.
pub(super) const ACCOUNTS_MAX: usize = 32;

/// The most crashed updates that are compared to find one that helps.
const HELPERS_MAX: usize = 12;

/// A call that began at most this many calls after a read may still come before it.
const OVERTAKEN_MAX: u32 = 50;

/// The most by which chance changes the gain of an update, so that not always the same one is tried.
const LUCK: usize = 10;

/// Adds this to each of some accounts.
type Changes = Vec<(usize, i64)>;

/// The effect of a call.
pub(super) enum Step {
    Update(Changes),
    /// It finds this in all accounts.
    Read(Vec<i64>),
}

/// The calls on some accounts, which begin with 0.
pub(super) struct Accounts {
    accounts: Vec<Account>,
    /// For each call, whether it is a read, and what it changes.
    is_read: Vec<bool>,
    changes: Vec<Changes>,
    /// The crashed updates, and the same by what they change.
    crashed: Vec<u32>,
    crashed_by_changes: FxHashMap<Changes, Vec<u32>>,
    prices: Prices,
    /// The amount that each account lacks at the end of the gap that was judged last.
    lacks: Vec<i64>,
    /// Reused buffers: the calls around one that moves, and what each place among them costs.
    window: Vec<u32>,
    totals: Vec<i64>,
}

impl Accounts {
    /// Takes what each call does, the least that each account may hold, and which calls crashed.
    pub(super) fn new(steps: Vec<Step>, least: &[i64], crashed: Vec<u32>) -> Self {
        let mut accounts = Vec::new();
        for least in least {
            accounts.push(Account::new(*least, steps.len()));
        }

        let (mut is_read, mut changes) = (Vec::new(), Vec::new());
        let (mut amounts, mut updates) = (0, 0);
        for (call, step) in steps.into_iter().enumerate() {
            is_read.push(matches!(step, Step::Read(_)));
            match step {
                Step::Update(mut by) => {
                    by.sort();
                    for (account, by) in &by {
                        accounts[*account].numbers[call] = *by;
                    }
                    amounts += by.first().map_or(0, |(_, by)| by.abs());
                    updates += 1;
                    changes.push(by);
                }
                Step::Read(found) => {
                    for (account, found) in accounts.iter_mut().zip(found) {
                        account.numbers[call] = found;
                    }
                    changes.push(Vec::new());
                }
            }
        }

        let mut crashed_by_changes: FxHashMap<_, Vec<_>> = FxHashMap::default();
        for call in &crashed {
            let changes = changes[*call as usize].clone();
            crashed_by_changes.entry(changes).or_default().push(*call);
        }
        Self {
            prices: Prices::new(least.len(), amounts / updates.max(1)),
            lacks: vec![0; least.len()],
            accounts,
            is_read,
            changes,
            crashed,
            crashed_by_changes,
            window: Vec::new(),
            totals: Vec::new(),
        }
    }

    /// Returns the gap that a place is in, with the read that ends it.
    fn gap(&self, order: &[u32], place: usize) -> Range<usize> {
        let is_read = |call: &u32| self.is_read[*call as usize];
        let before = order[..place].iter().rposition(is_read);
        let after = order[place..].iter().position(is_read);
        before.map_or(0, |read| read + 1)..after.map_or(order.len(), |read| place + read + 1)
    }

    /// Returns whether the gap at a place is wrong, and notes what each account lacks there.
    fn judge(&mut self, order: &[u32], place: usize) -> bool {
        let gap = self.gap(order, place);
        let window = Window {
            after: gap.start.checked_sub(1).map(|read| order[read]),
            calls: &order[gap],
            is_read: &self.is_read,
        };

        let mut is_wrong = false;
        for (account, lack) in self.accounts.iter().zip(&mut self.lacks) {
            let is_overdrawn;
            (*lack, is_overdrawn) = account.judge(window);
            is_wrong |= *lack != 0 || is_overdrawn;
        }
        is_wrong
    }

    /// Returns how much less the gap that was judged last would cost with an update, give or take some luck.
    fn gain(&self, call: u32, noise: &mut Noise) -> i64 {
        let mut gain = noise.below(LUCK) as i64 * UNIT;
        for (account, by) in &self.changes[call as usize] {
            let lack = self.lacks[*account];
            gain += self.prices.off.of(lack) - self.prices.off.of(lack - by);
        }
        gain
    }

    /// Returns a crashed update that changes just what the gap that was judged last lacks.
    fn exact_helper(&self, may_help: &dyn Fn(u32) -> bool) -> Option<u32> {
        let mut lacks: Changes = self.lacks.iter().copied().enumerate().collect();
        lacks.retain(|(_, lack)| *lack != 0);
        let calls = self.crashed_by_changes.get(&lacks)?;
        calls.iter().copied().rfind(|call| may_help(*call))
    }
}

impl Object for Accounts {
    fn schedule(&self) -> Schedule {
        Schedule {
            percents: (71, 63),
            sweeps: 5,
            focus: 4,
            crashed: self.prices.crashed,
            undoes: true,
        }
    }

    fn wrong(&mut self, order: &[u32], places: Range<usize>) -> Vec<usize> {
        let (mut wrong, mut start) = (Vec::new(), places.start);
        while start < places.end {
            let end = self.gap(order, start).end;
            if self.judge(order, start) {
                wrong.push(end - 1);
            }
            start = end;
        }
        wrong
    }

    fn is_wrong(&mut self, order: &[u32], place: usize) -> bool {
        let begins_gap = self.is_read[order[place] as usize] && place + 1 < order.len();
        self.judge(order, place) || begins_gap && self.judge(order, place + 1)
    }

    fn costs(
        &mut self,
        others: Others<'_>,
        call: u32,
        places: RangeInclusive<usize>,
        costs: &mut [i32],
    ) {
        let (first, last) = places.into_inner();
        let read = (0..first).rfind(|place| self.is_read[others.at(*place) as usize]);
        let start = read.map_or(0, |place| place + 1);
        self.window.clear();
        for place in start.. {
            let Some(other) = others.get(place) else {
                break;
            };
            self.window.push(other);
            if place >= last && self.is_read[other as usize] {
                break;
            }
        }
        let window = Window {
            after: read.map(|place| others.at(place)),
            calls: &self.window,
            is_read: &self.is_read,
        };

        self.totals.clear();
        self.totals.resize(window.calls.len() + 1, 0);
        for account in &mut self.accounts {
            if self.is_read[call as usize] || account.numbers[call as usize] != 0 {
                account.add_costs(window, call, &self.prices, &mut self.totals);
                if self.crashed.is_empty() {
                    account.add_drift(window, call, self.prices.drift, &mut self.totals);
                }
            }
        }

        for (cost, total) in costs.iter_mut().zip(&self.totals[first - start..]) {
            *cost = (total / UNIT).clamp(-1 << 30, 1 << 29) as i32;
        }
    }

    fn moves(&mut self, others: Others<'_>, call: u32, to: usize) {
        if !self.crashed.is_empty() || to == others.gap {
            return;
        }

        let passed = to.min(others.gap)..to.max(others.gap);
        self.window.clear();
        self.window
            .extend(passed.clone().map(|place| others.at(place)));
        self.window.insert(to - passed.start, call);
        for account in &mut self.accounts {
            account.add_up(Window {
                after: passed.start.checked_sub(1).map(|place| others.at(place)),
                calls: &self.window,
                is_read: &self.is_read,
            });
        }
    }

    fn begins_with(&mut self, order: &[u32]) {
        for account in self.accounts.iter_mut().filter(|_| self.crashed.is_empty()) {
            account.add_up(Window {
                after: None,
                calls: order,
                is_read: &self.is_read,
            });
        }
    }

    fn wanted(
        &mut self,
        order: &[u32],
        place: usize,
        near: Range<usize>,
        may_help: &dyn Fn(u32) -> bool,
        noise: &mut Noise,
    ) -> Option<usize> {
        if noise.below(2) == 0 || !self.judge(order, place) {
            return None;
        }

        let gap = self.gap(order, place);
        let outside = near.filter(|place| !gap.contains(place));
        outside
            .filter(|place| !self.is_read[order[*place] as usize] && may_help(order[*place]))
            .max_by_key(|place| self.gain(order[*place], noise))
    }

    fn helper(
        &mut self,
        order: &[u32],
        place: usize,
        may_help: &dyn Fn(u32) -> bool,
        noise: &mut Noise,
    ) -> Option<u32> {
        let read = order[place];
        if self.crashed.is_empty() || !self.is_read[read as usize] || !self.judge(order, place) {
            return None;
        }
        if noise.below(2) == 0
            && let Some(call) = self.exact_helper(may_help)
        {
            return Some(call);
        }

        // A crashed call most likely took effect soon after it began.
        let begun = |call: &u32| *call < read.saturating_add(OVERTAKEN_MAX);
        let mut end = self.crashed.partition_point(begun);
        if noise.below(4) == 0 {
            end = noise.below(end + 1);
        }
        let helpers = self.crashed[..end].iter().rev().copied();
        let helpers = helpers.filter(|call| may_help(*call)).take(HELPERS_MAX);
        helpers.max_by_key(|call| self.gain(*call, noise))
    }
}
