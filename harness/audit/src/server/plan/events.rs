//! Reads the protocol events that the nodes of a plan print.

use std::path::Path;

use tribunal_checkers::properties::events::EventChecker;
use tribunal_histories::NodeId;

use super::Plan;
use crate::events::EventTail;

impl Plan {
    /// Prepares to read the protocol events in the nodes' output.
    pub(crate) fn follow_events(&self, folder: &Path) -> EventTail {
        let settings = &self.settings;
        let mut checker = EventChecker::of_cluster(self.nodes)
            .allowing_silent_nodes()
            .requiring(&settings.events.required);
        if let Some(table) = &settings.tables.events {
            checker = checker.with_protocol(table.protocol);
        }
        // The output of another machine may arrive after the messages that followed it.
        if !settings.remote_hosts.is_empty() {
            checker = checker.without_clock();
        }

        let logs = NodeId::all(self.nodes)
            .map(|node| (node.to_string(), folder.join(format!("{node}.log"))));
        EventTail::new(checker, settings.events.patterns.clone(), logs)
    }
}
