//! The final values that a counter may have if some additions have an unknown outcome.

use std::collections::BTreeSet;

/// The most possible sums that are listed. If there are more, only their limits are checked.
const SUMS_MAX: usize = 1 << 20;

/// The reason why a counter with more sums has no verdict.
pub(super) const TOO_MANY_SUMS: &str = "the indeterminate additions have too many possible sums";

/// The possible values of a counter.
pub(super) struct PossibleSums {
    /// All of them, or `None` if there are too many.
    each: Option<BTreeSet<i128>>,
    pub(super) lower: i128,
    pub(super) upper: i128,
}

impl PossibleSums {
    /// Returns the sums of a number with every subset of others.
    pub(super) fn new(sure: i128, pending: &[i128]) -> Self {
        let mut each = BTreeSet::from([sure]);
        for amount in pending {
            let more: Vec<_> = each.iter().map(|sum| sum + amount).collect();
            each.extend(more);
            if each.len() > SUMS_MAX {
                break;
            }
        }

        Self {
            each: (each.len() <= SUMS_MAX).then_some(each),
            lower: sure + pending.iter().filter(|amount| **amount < 0).sum::<i128>(),
            upper: sure + pending.iter().filter(|amount| **amount > 0).sum::<i128>(),
        }
    }

    /// Returns false if only the limits are known.
    pub(super) fn are_listed(&self) -> bool {
        self.each.is_some()
    }

    /// Explains why a value is impossible. Returns `None` if it is possible.
    pub(super) fn exclude(&self, value: i128) -> Option<String> {
        let (lower, upper) = (self.lower, self.upper);
        // If the outcomes of 3 and 5 are unknown, 0, 3, 5 and 8 are possible, but 4 is not. With many such additions
        // there are too many sums to list, and only the limits are known.
        let is_one = match &self.each {
            Some(each) => each.contains(&value),
            None => (lower..=upper).contains(&value),
        };
        if is_one {
            return None;
        }

        Some(if lower == upper {
            format!("The acknowledged additions sum to {lower}, and no addition is indeterminate.")
        } else if value < lower || value > upper {
            format!(
                "The acknowledged additions, with any subset of the indeterminate ones, sum to between {lower} and \
                 {upper}."
            )
        } else {
            format!(
                "No subset of the indeterminate additions, together with the acknowledged ones, sums to {value}."
            )
        })
    }
}
