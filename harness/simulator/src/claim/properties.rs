//! Lists the properties that a search has checked.

use tribunal_engine::judge::{LINEARIZABILITY, LIVENESS, violated_by};
use tribunal_report::claim::Property;

use super::search::{SearchSummary, Subject};

impl SearchSummary<'_> {
    /// Returns the properties that applied at least once.
    pub fn properties(&self) -> Vec<Property> {
        let details = self.details;
        let mut rows = Vec::<Property>::new();
        let mut add = |name: &str, meaning: &str, applied: u64| {
            if applied > 0 && rows.iter().all(|row| row.name != name) {
                rows.push(Property {
                    name: name.to_owned(),
                    meaning: meaning.to_owned(),
                    applied,
                });
            }
        };

        for (id, count) in &details.applied {
            if let Some(info) = self.property(id) {
                add(info.name, info.statement, *count);
            }
        }
        for (rule, count) in details.events.iter().flat_map(|events| events.rules()) {
            add(rule.property.name, rule.property.statement, count);
        }

        if let Some(name) = details.history_model.as_deref().map(violated_by) {
            let meaning = if name == LINEARIZABILITY {
                "each operation takes effect at one moment between its call and its return"
            } else {
                "the clients' history satisfies this model"
            };
            add(name, meaning, details.histories as u64);
        }
        if let Some(operation) = &self.budget.finally {
            let (name, outcome) = match self.subject {
                Subject::Program => ("convergence", "all nodes agree".to_owned()),
                _ => (LIVENESS, format!("`{operation}` completes")),
            };
            let meaning = format!("{outcome} once the faults end");
            add(name, &meaning, self.healed.max(details.fair_states) as u64);
        }
        rows
    }
}
