//! Notices that only some nodes of a program print protocol events.
//!
//! For example, only n0 prints them. Its log is then compared with no other, and its election seems to lack a majority,
//! because n1 does not report its vote. Neither a pass nor that violation would mean anything.

use std::collections::BTreeSet;

use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::obligation::{Cause, Obligation, Unmet};
use tribunal_exploration::Exploration;
use tribunal_simulator::explore::plan::Attempt;

/// The nodes that have printed events so far.
pub(super) struct Reporting {
    names: BTreeSet<String>,
    nodes: usize,
}

impl Reporting {
    pub(super) fn among(nodes: usize) -> Self {
        Self {
            names: BTreeSet::new(),
            nodes,
        }
    }

    pub(super) fn add(&mut self, explored: &Exploration) {
        let names = explored.events.iter().flat_map(|it| it.reporting.keys());
        self.names.extend(names.map(ToString::to_string));
    }

    /// Returns the reason why the searches cannot pass, if some nodes are silent.
    pub(super) fn doubt(&self) -> Option<Doubt> {
        let cause = Cause::Explained(self.describe()?);
        Some(Doubt::Unmet(Unmet::new(Obligation::Events, cause)))
    }

    /// Returns why a violation proves nothing, if the missing events alone would cause it.
    pub(super) fn explains(&self, attempt: &Attempt) -> Option<String> {
        let violated = attempt.violated()?;
        let mut rules = attempt
            .explored
            .events
            .as_ref()?
            .rules()
            .map(|(rule, _)| rule);
        let rule = rules.find(|rule| rule.needs_clock && rule.property.id == violated)?;
        Some(format!(
            "{} cannot be judged, because {}",
            rule.property.name,
            self.describe()?
        ))
    }

    /// Returns `None` if all nodes have printed an event, or none has.
    fn describe(&self) -> Option<String> {
        let (reporting, nodes) = (self.names.len(), self.nodes);
        (1..nodes).contains(&reporting).then(|| {
            format!("only {reporting} of {nodes} nodes printed events; let every node report them, and `configuration` at its start")
        })
    }
}
