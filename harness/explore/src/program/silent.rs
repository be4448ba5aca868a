//! Notices that only some nodes of a program print protocol events.
//!
//! For example, only n0 prints them. Its log is then compared with no other, and its election seems to lack a majority,
//! because n1 does not report its vote. Neither a pass nor that violation would mean anything.

use std::collections::BTreeSet;

use tribunal_checkers::properties::events::EventCoverage;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::obligation::{Cause, Obligation, Unmet};

use super::target::Attempt;

/// The events of searches in which some nodes printed none.
pub(super) struct SilentNodes<'a> {
    coverage: &'a EventCoverage,
    reporting: usize,
    nodes: usize,
}

impl<'a> SilentNodes<'a> {
    /// Returns `None` if all nodes have printed an event, or none has.
    pub(super) fn of(nodes: usize, searches: &'a [Attempt]) -> Option<Self> {
        let mut coverages = searches.iter().filter_map(|it| it.explored.events.as_ref());
        let names = coverages.clone().flat_map(|it| it.reporting.keys());
        let reporting = BTreeSet::from_iter(names).len();

        (1..nodes).contains(&reporting).then_some(Self {
            coverage: coverages.next()?,
            reporting,
            nodes,
        })
    }

    /// Returns the reason why the searches cannot pass.
    pub(super) fn doubt(&self) -> Doubt {
        Doubt::Unmet(Unmet::new(
            Obligation::Events,
            Cause::Explained(self.describe()),
        ))
    }

    /// Returns a doubt if the missing events alone would violate this property. It cannot be waived, because the search
    /// has ended there.
    pub(super) fn explains(&self, violated: &str) -> Option<Doubt> {
        let mut rules = self.coverage.rules().map(|(rule, _)| rule);
        let rule = rules.find(|rule| rule.needs_clock && rule.property.id == violated)?;
        Some(Doubt::Incomplete(format!(
            "{} cannot be judged, because {}",
            rule.property.name,
            self.describe()
        )))
    }

    fn describe(&self) -> String {
        format!(
            "only {} of {} nodes printed events; let every node report them, and `configuration` at its start",
            self.reporting, self.nodes
        )
    }
}
