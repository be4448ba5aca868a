//! Lists the properties that a search has checked, and those that it has not.
//!
//! Each property counts only the steps at which it could have failed. For example, agreement has none until two
//! different values have been accepted.

use tribunal_checkers::properties::PropertyInfo;
use tribunal_engine::judge::{LINEARIZABILITY, LIVENESS, violated_by};
use tribunal_report::claim::{Property, Unchecked};

use super::search::{SearchSummary, Subject};

/// The properties that only two rivals for one term can violate.
const NEED_RIVALS: [&str; 5] = ["RI1", "RI2", "PX2", "PX8", "ZI1"];

impl SearchSummary<'_> {
    /// Returns the properties that could have failed, and the others.
    pub(super) fn properties(&self) -> (Vec<Property>, Vec<Unchecked>) {
        let explored = self.explored;
        // An actor need not define an invariant.
        let of_cluster = explored.applied.iter();
        let of_cluster = of_cluster.filter(|(_, count)| *count > 0 || !self.is_actor());
        let of_cluster =
            of_cluster.filter_map(|(id, count)| Some((self.property(id)?, *count, None)));
        let of_events = explored.events.iter().flat_map(|events| {
            let rules = events.rules();
            rules.map(|(rule, count)| (rule.property, count, events.missing_events(rule).pop()))
        });

        let (mut rows, mut unchecked) = (Vec::new(), Vec::new());
        let mut add = |name: &str, meaning: &str, applied: u64| {
            if applied > 0 {
                rows.push(Property {
                    name: name.to_owned(),
                    meaning: meaning.to_owned(),
                    applied,
                });
            }
        };
        for (info, count, missing_event) in of_cluster.chain(of_events) {
            match self.why_unchecked(info, count, missing_event.is_some()) {
                Some(why) => unchecked.push(Unchecked {
                    name: info.name.to_owned(),
                    why,
                }),
                None => add(info.name, info.statement, count),
            }
        }

        if let Some(name) = explored.history_model.as_deref().map(violated_by) {
            let meaning = if name == LINEARIZABILITY {
                "each operation takes effect at one moment between its call and its return"
            } else {
                "the clients' history satisfies this model"
            };
            add(name, meaning, explored.histories as u64);
        }

        let ends = explored.healed.max(explored.fair_states) as u64;
        match (&self.budget.finally, self.subject) {
            (_, Subject::Program) => {
                add("convergence", "all nodes agree once the faults end", ends)
            }
            (Some(operation), _) => add(
                LIVENESS,
                &format!("`{operation}` completes once the faults end"),
                ends,
            ),
            (None, _) => {}
        }
        (rows, unchecked)
    }

    fn why_unchecked(&self, info: &PropertyInfo, count: u64, lacks_events: bool) -> Option<String> {
        if count == 0 && lacks_events {
            return Some("not all of their events were printed".to_owned());
        }

        let leaders = self.explored.reached.leaders;
        if NEED_RIVALS.contains(&info.id) && leaders < 2 && self.budget.actors == Some(1) {
            return Some(format!(
                "need two candidates; try {}",
                self.flag("actors", 2)
            ));
        }

        (count == 0).then(|| {
            "no step could have violated them; allow more timeouts, nodes that act, or writes"
                .to_owned()
        })
    }
}
