//! The parts of a plan that apply if the built-in client talks to a database.

use tribunal_engine::judge::obligation::{Need, Obligation};
use tribunal_histories::Value;

use super::Plan;
use crate::config::database::url::Protocol;
use crate::server::codec::is_read_only;

impl Plan {
    pub(crate) fn database_protocol(&self) -> Option<Protocol> {
        self.settings.database_protocol(self.workload.name)
    }

    fn has_replica(&self) -> bool {
        self.settings.tables.client.get_ref().replica.is_some()
    }

    /// Returns whether an operation goes to a replica. A `final-read` does not, because lag would look like lost data.
    pub(crate) fn reads_replica(&self, function: &str, value: &Value) -> bool {
        self.has_replica() && function != "final-read" && is_read_only(function, value)
    }

    pub(super) fn database_obligations(&self) -> Vec<(Obligation, Need)> {
        if self.database_protocol().is_none() {
            return Vec::new();
        }

        // Concurrency is all that tests a running database.
        let need = if self.settings.tables.is_running_database {
            Need::Required
        } else {
            Need::Reported
        };
        let mut all = vec![(Obligation::Concurrency, need)];
        if self.has_replica() {
            all.push((Obligation::ReplicaRead, Need::Required));
        }
        all
    }
}
