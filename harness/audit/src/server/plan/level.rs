//! The parts of a plan that follow from the promised consistency.

use tribunal_checkers::CheckerEntry;
use tribunal_engine::judge::evidence::Limit;
use tribunal_engine::judge::level::{Objects, Promise};
use tribunal_engine::judge::omission::kinds::WEAK_WORKLOAD;
use tribunal_engine::plan::generator::Generator;
use tribunal_engine::plan::workload::witnesses::{with_old_witnesses, with_witnesses};
use tribunal_histories::NodeSet;

use super::Plan;
use crate::config::error::wrong;
use crate::config::settings::Settings;
use crate::omissions::replicas_without_clients;

/// The smallest cluster in which a majority survives a failure.
const REPLICAS_MIN: usize = 3;

impl Settings {
    /// Returns the `level` of the subject file.
    pub fn level(&self) -> Result<Option<Promise>, String> {
        let parsed = self.tables.level.as_ref().map(|text| {
            let level = self
                .fill_parameters(text.get_ref())
                .and_then(|it| it.parse());
            level.map_err(|why| self.located(wrong(text, why)))
        });
        parsed.transpose()
    }
}

impl Plan {
    /// Returns whether stale reads do not fail the audit, so that only settled reads can show a loss.
    pub(crate) fn allows_stale_reads(&self) -> bool {
        self.has_clients()
            && Objects::supports(self.workload.model)
            && (self.level.is_some() || self.accepts_stale_reads)
    }

    /// Returns whether a run may add reads to compare its replicas. The user's own code may not expect them.
    pub(crate) fn compares_replicas(&self) -> bool {
        let is_plain =
            self.settings.tables.checker.is_empty() && self.test.is_none() && self.trial.is_none();
        self.allows_stale_reads()
            || is_plain && self.has_clients() && Objects::supports(self.workload.model)
    }

    /// Returns whether some writes go to [witness keys](tribunal_engine::plan::workload::witnesses). The user's own code may
    /// not expect them.
    pub(crate) fn has_witnesses(&self) -> bool {
        let is_plain = self.settings.tables.checker.is_empty() && self.test.is_none();
        (is_plain || self.allows_stale_reads())
            && !self.has_own_workload()
            && self.workload.model == "kv"
    }

    /// Redirects some operations to the witnesses, if there are any.
    pub(crate) fn with_witnesses(&self, operations: Box<dyn Generator>) -> Box<dyn Generator> {
        match (self.has_witnesses(), self.allows_stale_reads()) {
            (false, _) => operations,
            (true, false) => with_old_witnesses(operations),
            (true, true) => with_old_witnesses(with_witnesses(operations)),
        }
    }

    /// Lists what runs cannot find because reads may be stale.
    pub(crate) fn level_omissions(&self) -> Vec<Limit> {
        let mut omissions = Vec::new();
        if !self.allows_stale_reads() {
            return omissions;
        }

        if !self.has_witnesses() && self.workload.model != "list-append" {
            omissions.push(WEAK_WORKLOAD.case(
                "overwritten-losses",
                "a lost write that is overwritten later looks like a stale read: the workloads kv and append tell \
                 them apart",
            ));
        }
        if self.clients() < self.settings.served_nodes() {
            omissions.push(replicas_without_clients());
        }
        omissions
    }

    /// Returns whether the subject looks like a replicated log, but its file says nothing about protocol events.
    pub(crate) fn could_report_events(&self) -> bool {
        let (tables, model) = (&self.settings.tables, self.workload.model);
        let is_ordered = CheckerEntry::named(model)
            .is_some_and(|it| it.is_linearizability || it.name == "total-order");
        is_ordered
            && tables.events.is_none()
            && tables.logs.is_empty()
            && !tables.is_attached()
            && self.database_protocol().is_none()
            && self
                .replica_sets(NodeSet::EMPTY)
                .iter()
                .any(|it| it.len() >= REPLICAS_MIN)
    }
}
