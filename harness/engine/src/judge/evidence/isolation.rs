//! The isolation levels that all runs of a SQL database satisfy.
//!
//! If one run is `serializable` and another has `strong-snapshot-isolation`, both have `snapshot-isolation`.

use serde::{Deserialize, Serialize};
use tribunal_checkers::transactions::level::{Isolation, LEVELS, Precedence, RequiredLevels};

/// The isolation that was requested, promised and observed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IsolationLevels {
    /// The level that the transactions requested from the database, such as `REPEATABLE READ`.
    pub requested: Option<String>,
    /// The levels that decide the verdict.
    pub promised: RequiredLevels,
    /// The strongest levels that hold.
    pub satisfied: Vec<Isolation>,
}

impl IsolationLevels {
    /// Keeps the levels that also hold in another run.
    pub(super) fn add(&mut self, run: &Self) {
        let all = Precedence::ALL.into_iter().rev().flat_map(|precedence| {
            LEVELS.iter().map(move |info| Isolation {
                level: info.level,
                precedence,
            })
        });
        let common = Vec::from_iter(all.filter(|it| self.satisfies(*it) && run.satisfies(*it)));

        let is_implied =
            |level: &Isolation| common.iter().any(|it| it != level && it.implies(*level));
        self.satisfied = common
            .iter()
            .copied()
            .filter(|it| !is_implied(it))
            .collect();
    }

    fn satisfies(&self, level: Isolation) -> bool {
        self.satisfied.iter().any(|it| it.implies(level))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_share_the_strongest_level_that_both_imply() {
        let run = |name: &str| IsolationLevels {
            requested: None,
            promised: "read-committed".parse().unwrap(),
            satisfied: vec![name.parse().unwrap()],
        };

        let mut sum = run("serializable");
        sum.add(&run("strong-snapshot-isolation"));
        assert_eq!(sum, run("snapshot-isolation"));
    }
}
