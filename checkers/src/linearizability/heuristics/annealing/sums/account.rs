//! The share of one account in the cost of an order. Each function passes over some calls once or twice.

use super::prices::{Price, Prices};

/// Some calls that follow each other.
#[derive(Clone, Copy)]
pub(super) struct Window<'a> {
    /// The call before them, if there is one.
    pub(super) after: Option<u32>,
    pub(super) calls: &'a [u32],
    /// For each call of the history, whether it is a read.
    pub(super) is_read: &'a [bool],
}

pub(super) struct Account {
    /// The least that it may hold.
    least: i64,
    /// For each call, what it adds to the account, or finds in it.
    pub(super) numbers: Vec<i64>,
    /// For each call, the sum of all updates up to it. It is kept only if no update crashed.
    sums: Vec<i64>,
    /// A reused buffer: the balance at each place of a window, going by the last read.
    balances: Vec<i64>,
}

impl Account {
    pub(super) fn new(least: i64, calls: usize) -> Self {
        Self {
            least,
            numbers: vec![0; calls],
            sums: vec![0; calls],
            balances: Vec::new(),
        }
    }

    /// Returns what is lacking at the end of a gap, and whether an update in it overdraws the account.
    pub(super) fn judge(&self, gap: Window<'_>) -> (i64, bool) {
        let mut balance = gap.after.map_or(0, |read| self.numbers[read as usize]);
        let mut is_overdrawn = false;
        for call in gap.calls {
            let number = self.numbers[*call as usize];
            if gap.is_read[*call as usize] {
                return (number - balance, is_overdrawn);
            }
            balance += number;
            is_overdrawn |= number < 0 && balance < self.least;
        }
        (0, is_overdrawn)
    }

    /// Adds what a call costs at each place of some whole gaps.
    pub(super) fn add_costs(
        &mut self,
        window: Window<'_>,
        call: u32,
        prices: &Prices,
        totals: &mut [i64],
    ) {
        let Window { calls, is_read, .. } = window;
        let mut balance = window.after.map_or(0, |read| self.numbers[read as usize]);
        self.balances.resize(calls.len() + 1, 0);
        for (before, other) in self.balances.iter_mut().zip(calls) {
            *before = balance;
            balance *= i64::from(!is_read[*other as usize]);
            balance += self.numbers[*other as usize];
        }
        self.balances[calls.len()] = balance;

        let (own, off, balances) = (self.numbers[call as usize], prices.off, &self.balances);
        if is_read[call as usize] {
            // The read splits a gap in two. What the first lacks, the second lacks less.
            totals[calls.len()] += off.of(own - balance);
            let mut lack = 0;
            for place in (0..calls.len()).rev() {
                if is_read[calls[place] as usize] {
                    lack = balances[place + 1] - balances[place];
                }
                let first = own - balances[place];
                totals[place] += off.of(first) + off.of(lack - first) - off.of(lack);
            }
            return;
        }

        // The update changes all balances up to the next read.
        let overdrawn = |by, after| prices.overdrawn * i64::from((by < 0) & (after < self.least));
        totals[calls.len()] += overdrawn(own, balance + own);
        let mut later = 0;
        for place in (0..calls.len()).rev() {
            let (before, after) = (balances[place], balances[place + 1]);
            let by = after - before;
            later = match is_read[calls[place] as usize] {
                true => off.of(by - own) - off.of(by),
                false => later + overdrawn(by, after + own) - overdrawn(by, after),
            };
            totals[place] += later + overdrawn(own, before + own);
        }
    }

    /// Adds the cost of reads that differ from the sum of all updates before them, for each place of a call.
    ///
    /// For example, one gap lacks 2, and another one 500 places later has 2 too much. They cancel out only when they
    /// meet, but they cost the same at any distance. All reads in between are off by 2, and that cost pulls them together.
    pub(super) fn add_drift(
        &self,
        window: Window<'_>,
        call: u32,
        price: Price,
        totals: &mut [i64],
    ) {
        let (own, is_read) = (self.numbers[call as usize], window.is_read[call as usize]);
        let mut sum = window.after.map_or(0, |read| self.sums[read as usize]);
        // What it costs that the reads so far do not see the update.
        let mut unseen = 0;
        for (place, total) in totals.iter_mut().enumerate() {
            *total += if is_read { price.of(own - sum) } else { unseen };

            let Some(other) = window.calls.get(place) else {
                return;
            };
            let number = self.numbers[*other as usize];
            match window.is_read[*other as usize] {
                true => unseen += price.of(number - sum) - price.of(number - sum - own),
                false => sum += number,
            }
        }
    }

    /// Computes the sums of some calls whose order is new.
    pub(super) fn add_up(&mut self, window: Window<'_>) {
        let mut sum = window.after.map_or(0, |call| self.sums[call as usize]);
        for call in window.calls {
            sum += self.numbers[*call as usize] * i64::from(!window.is_read[*call as usize]);
            self.sums[*call as usize] = sum;
        }
    }
}
