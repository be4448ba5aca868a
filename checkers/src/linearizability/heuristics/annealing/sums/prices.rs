//! The costs of wrong sums. They were chosen by trying them on generated histories of 10 to 50 clients.

/// Prices are in such parts of a unit of cost.
pub(super) const UNIT: i64 = 80;

/// Being off by more than so many usual amounts costs no more.
const AMOUNTS_MAX: i64 = 100;

/// The cost of a number that should be 0.
#[derive(Clone, Copy, Debug)]
pub(super) struct Price {
    /// For any other number.
    base: i64,
    /// For each 2^32 of its size, up to a limit.
    slope: i64,
    size_max: i64,
}

impl Price {
    fn new(base: i64, per_amount: i64, usual_amount: i64) -> Self {
        Self {
            base,
            slope: (per_amount << 32) / usual_amount,
            size_max: usual_amount.saturating_mul(AMOUNTS_MAX),
        }
    }

    #[inline]
    pub(super) fn of(self, number: i64) -> i64 {
        self.base * i64::from(number != 0) + ((number.abs().min(self.size_max) * self.slope) >> 32)
    }
}

/// All prices for one object.
#[derive(Clone, Copy, Debug)]
pub(super) struct Prices {
    /// For an account that is off at the end of a gap.
    pub(super) off: Price,
    /// For each read that differs from the sum of all updates before it.
    pub(super) drift: Price,
    /// For an update that overdraws an account.
    pub(super) overdrawn: i64,
    /// See [`Schedule::crashed`](super::Schedule::crashed).
    pub(super) crashed: (i32, i32),
}

impl Prices {
    /// Returns the prices for so many accounts, whose updates have this size on average.
    pub(super) fn new(accounts: usize, usual_amount: i64) -> Self {
        let price = |base, per_amount| Price::new(base, per_amount, usual_amount.max(1));
        let overdrawn = 4 * UNIT;
        // A transfer in the wrong gap puts two accounts off, and an addition to a counter only one.
        match accounts {
            1 => Self {
                off: price(11 * UNIT, 3 * UNIT),
                drift: price(UNIT * 3 / 4, UNIT * 3 / 2),
                overdrawn,
                crashed: (18, 8),
            },
            _ => Self {
                off: price(6 * UNIT, UNIT),
                drift: price(0, UNIT / 5),
                overdrawn,
                crashed: (13, 4),
            },
        }
    }
}
