//! Assertions inside the system under test, and their results over many runs.
//!
//! For example, a server asserts that it *sometimes* installs a snapshot. No single run fails if it does not. But if no
//! run of a sweep does, that case was not tested, and the verdict is unknown.

use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AssertionKind {
    Always,
    AlwaysOrUnreachable,
    Unreachable,
    Sometimes,
    Reachable,
    /// A test command never fails, and succeeds at least once.
    Command,
}

impl AssertionKind {
    /// Returns whether a correct program may never reach it.
    pub(crate) fn is_optional(self) -> bool {
        matches!(self, Self::AlwaysOrUnreachable | Self::Unreachable)
    }

    /// Returns whether it names something that the search should reach, and so cannot fail.
    pub fn is_goal(self) -> bool {
        matches!(self, Self::Sometimes | Self::Reachable)
    }
}

impl fmt::Display for AssertionKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The runs in which an assertion was true, or those in which it was false.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Occurrences {
    pub runs: u64,
    /// The lowest of their seeds.
    pub seed: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assertion {
    pub kind: AssertionKind,
    pub message: String,
    /// Its place in the source, such as `src/log.rs:40`. It may be empty.
    pub location: String,
    pub held: Occurrences,
    pub did_not_hold: Occurrences,
}

impl Assertion {
    pub fn has_failed(&self) -> bool {
        !self.kind.is_goal() && self.did_not_hold.runs > 0
    }

    /// Returns whether it has to hold in some run. One that has failed is a violation instead.
    pub(crate) fn is_due(&self) -> bool {
        !self.kind.is_optional() && !self.has_failed()
    }

    /// Returns whether it has to hold in some run, and never did.
    pub fn is_missed(&self) -> bool {
        self.is_due() && self.held.runs == 0
    }

    /// Returns the seed of a run that shows its result.
    pub fn example(&self) -> Option<u64> {
        if self.has_failed() {
            self.did_not_hold.seed
        } else {
            self.held.seed.or(self.did_not_hold.seed)
        }
    }
}

/// The assertions of one run or of many, ordered by their kinds and messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assertions(Vec<Assertion>);

impl Assertions {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> std::slice::Iter<'_, Assertion> {
        self.0.iter()
    }

    fn entry(&mut self, kind: AssertionKind, message: &str, location: &str) -> &mut Assertion {
        let found = self
            .0
            .binary_search_by(|it| (it.kind, &*it.message).cmp(&(kind, message)));
        let index = found.unwrap_or_else(|index| {
            let (message, location) = (message.to_owned(), location.to_owned());
            let (held, did_not_hold) = Default::default();
            self.0.insert(
                index,
                Assertion {
                    kind,
                    message,
                    location,
                    held,
                    did_not_hold,
                },
            );
            index
        });
        &mut self.0[index]
    }

    /// Notes that an assertion exists in a single run, and whether it `holds` if it was reached.
    pub fn note(
        &mut self,
        kind: AssertionKind,
        message: &str,
        location: &str,
        holds: Option<bool>,
    ) {
        let assertion = self.entry(kind, message, location);
        match holds {
            Some(true) => assertion.held.runs = 1,
            Some(false) => assertion.did_not_hold.runs = 1,
            None => {}
        }
    }

    /// Adds the assertions of other runs.
    pub(crate) fn add(&mut self, others: &Self) {
        for new in others.iter() {
            let sum = self.entry(new.kind, &new.message, &new.location);
            for (sum, new) in [
                (&mut sum.held, new.held),
                (&mut sum.did_not_hold, new.did_not_hold),
            ] {
                sum.runs += new.runs;
                sum.seed = sum.seed.into_iter().chain(new.seed).min();
            }
        }
    }

    /// Adds the assertions of the run with this seed.
    pub fn add_run(&mut self, seed: u64, run: &Self) {
        for new in run.iter() {
            let sum = self.entry(new.kind, &new.message, &new.location);
            for (sum, new) in [
                (&mut sum.held, new.held),
                (&mut sum.did_not_hold, new.did_not_hold),
            ] {
                if new.runs > 0 {
                    sum.runs += 1;
                    sum.seed = Some(sum.seed.map_or(seed, |lowest| lowest.min(seed)));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_goal_is_missed_until_some_run_reaches_it() {
        let run = |holds| {
            let mut run = Assertions::default();
            run.note(AssertionKind::Sometimes, "a snapshot", "", Some(holds));
            run
        };
        let mut sum = Assertions::default();
        sum.add_run(1, &run(false));
        assert!(sum.0[0].is_missed());

        sum.add_run(9, &run(true));
        sum.add_run(4, &run(true));
        assert_eq!(
            (sum.0[0].is_missed(), sum.0[0].held.runs, sum.0[0].example()),
            (false, 2, Some(4))
        );
    }
}
