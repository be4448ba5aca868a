//! Counters and banks: the updates between two reads must add up to the difference between these.
//!
//! For example, one read finds 10 and 10 in two accounts, and the next 8 and 12. If no transfer lies between them, two
//! accounts are off, by 2 each. A transfer of 4 does not change that, and one of 2 leaves no cost.

use std::ops::RangeInclusive;

use super::noise::Noise;
use super::object::{Object, Others, Schedule, WRONG};

/// What it costs if an account is off, and what it costs more for each usual amount by which it is.
const OFF: i32 = 4;
const OFF_PER_AMOUNT: i64 = 2;

/// How many crashed updates are compared to find one that helps.
const HELPERS_MAX: usize = 64;

/// What a call does.
pub(super) enum Step {
    /// It adds this to each of some accounts.
    Update(Vec<(usize, i64)>),
    /// It finds this in all accounts.
    Read(Vec<i64>),
}

/// The calls on some accounts, which begin with 0.
pub(super) struct Accounts {
    steps: Vec<Step>,
    /// The least that each account may hold.
    least: Vec<i64>,
    /// The crashed updates.
    crashed: Vec<u32>,
    /// The cost of being off by 2^32.
    slope: i64,
    /// Reused buffers: the balances at the end of some calls, and the calls up to the next read.
    balances: Vec<i64>,
    between: Vec<u32>,
}

impl Accounts {
    pub(super) fn new(steps: Vec<Step>, least: Vec<i64>, crashed: Vec<u32>) -> Self {
        let amounts = steps.iter().filter_map(|step| match step {
            Step::Update(changes) => changes.first().map(|(_, by)| by.abs()),
            Step::Read(_) => None,
        });
        let (sum, count) = amounts.fold((0, 0), |(sum, count), by| (sum + by, count + 1));
        Self {
            steps,
            least,
            crashed,
            slope: (OFF_PER_AMOUNT << 32) / (sum / count.max(1)).max(1),
            balances: Vec::new(),
            between: Vec::new(),
        }
    }

    fn is_read(&self, call: u32) -> bool {
        matches!(self.steps[call as usize], Step::Read(_))
    }

    /// Returns the cost of some calls after a read, or after the start.
    fn cost(&mut self, after: Option<u32>, calls: impl Iterator<Item = u32>) -> i32 {
        self.balances.clear();
        match after.map(|call| &self.steps[call as usize]) {
            Some(Step::Read(found)) => self.balances.extend_from_slice(found),
            _ => self.balances.resize(self.least.len(), 0),
        }

        let mut cost = 0;
        for call in calls {
            match &self.steps[call as usize] {
                Step::Update(changes) => {
                    for (account, by) in changes {
                        self.balances[*account] += by;
                        let is_overdrawn =
                            *by < 0 && self.balances[*account] < self.least[*account];
                        cost += WRONG / 2 * i32::from(is_overdrawn);
                    }
                }
                Step::Read(found) => {
                    for (held, found) in self.balances.iter_mut().zip(found) {
                        cost += off(found - std::mem::replace(held, *found), self.slope);
                    }
                }
            }
        }
        cost
    }

    /// Returns the cost of the calls from the last read before a place, up to an end.
    fn cost_around(&mut self, order: &[u32], place: usize, end: usize) -> i32 {
        let read = order[..place].iter().rposition(|call| self.is_read(*call));
        let calls = &order[read.map_or(0, |read| read + 1)..end];
        self.cost(read.map(|read| order[read]), calls.iter().copied())
    }
}

/// Returns what it costs if an account is off by so much.
fn off(by: i64, slope: i64) -> i32 {
    OFF * i32::from(by != 0) + (by.abs().saturating_mul(slope) >> 32).min(1_000) as i32
}

impl Object for Accounts {
    fn schedule(&self) -> Schedule {
        Schedule {
            percents: (68, 58),
            sweeps: 8,
            focus: 4,
            crashed: 8,
        }
    }

    fn wrong(&mut self, order: &[u32]) -> Vec<usize> {
        let (mut wrong, mut start) = (Vec::new(), 0);
        for place in 0..order.len() {
            if self.is_read(order[place]) || place + 1 == order.len() {
                if self.cost_around(order, start, place + 1) > 0 {
                    wrong.extend([start.saturating_sub(1), place]);
                }
                start = place + 1;
            }
        }
        wrong
    }

    fn is_wrong(&mut self, order: &[u32], place: usize) -> bool {
        let next_read = (place + 1..order.len()).find(|next| self.is_read(order[*next]));
        self.cost_around(order, place, next_read.map_or(order.len(), |read| read + 1)) > 0
    }

    fn costs(
        &mut self,
        others: Others<'_>,
        call: u32,
        places: RangeInclusive<usize>,
        costs: &mut [i32],
    ) {
        let (first, last) = places.into_inner();
        let read = (0..first).rfind(|place| self.is_read(others.at(*place)));
        let mut after = read.map(|place| others.at(place));
        let mut start = read.map_or(0, |place| place + 1);

        let mut between = std::mem::take(&mut self.between);
        while start <= last {
            between.clear();
            let later = (start..).map_while(|place| others.get(place));
            between.extend(later.take_while(|other| !self.is_read(*other)));
            let end = start + between.len();
            between.extend(others.get(end));

            let without = self.cost(after, between.iter().copied());
            for place in start.max(first)..=last.min(end) {
                between.insert(place - start, call);
                costs[place - first] = self.cost(after, between.iter().copied()) - without;
                between.remove(place - start);
            }
            (after, start) = (others.get(end), end + 1);
        }
        self.between = between;
    }

    fn helper(
        &mut self,
        order: &[u32],
        place: usize,
        may_help: &dyn Fn(u32) -> bool,
        noise: &mut Noise,
    ) -> Option<u32> {
        self.cost_around(order, place, place);
        let found = match &self.steps[order[place] as usize] {
            Step::Read(found) if *found != self.balances => found,
            _ => return None,
        };
        let cost = |(account, by): &(usize, i64)| {
            let lacks = found[*account] - self.balances[*account];
            off(lacks - by, self.slope) - off(lacks, self.slope)
        };

        let (before, behind) = self.crashed.split_at(noise.below(self.crashed.len()));
        let helpers = behind
            .iter()
            .chain(before)
            .copied()
            .filter(|call| may_help(*call));
        helpers
            .take(HELPERS_MAX)
            .min_by_key(|call| match &self.steps[*call as usize] {
                Step::Update(changes) => changes.iter().map(cost).sum(),
                Step::Read(_) => i32::MAX,
            })
    }
}
