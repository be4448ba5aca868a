//! Derives from a subject file and the flags what the runs of an audit must show.
//!
//! `harness/tests/it/passes/obligations.tsv` maps each key and flag to these obligations, and a test keeps it complete.

use std::collections::BTreeSet;

use tribunal_checkers::CheckerEntry;
use tribunal_checkers::properties::property;
use tribunal_engine::judge::obligation::{Need, Obligation};
use tribunal_engine::judge::{AVAILABILITY, CLUSTER_PROPERTIES};
use tribunal_engine::plan::nemesis::{Capability, Family, Rounds, Selection};
use tribunal_engine::plan::workload::large_values::SIZES;
use tribunal_histories::{NodeId, NodeSet};

use super::Plan;
use crate::config::group::Group;
use crate::config::tables::LogFormat;
use crate::embedded;

impl Plan {
    /// Lists the obligations, apart from those that follow from the built-in workload and the faults selected by name.
    pub(crate) fn obligations(&self) -> Vec<(Obligation, Need)> {
        let required = self.of_nodes().into_iter();
        let required = required
            .chain(self.of_clients())
            .chain(self.of_properties());
        let mut all = Vec::from_iter(required.map(|it| (it, Need::Required)));
        all.extend(self.of_faults());
        all.extend(self.database_obligations());

        let lists = self.settings.parameters.iter().filter(|it| it.1.len() > 1);
        for (name, values) in lists {
            let assignments = values.iter().map(|it| format!("{name}={it}"));
            all.extend(
                assignments
                    .map(|assignment| (Obligation::Parameter { assignment }, Need::Reported)),
            );
        }
        all
    }

    fn of_nodes(&self) -> Vec<Obligation> {
        // An audit that attaches to running nodes has no process of theirs.
        if self.settings.tables.is_attached() {
            return Vec::new();
        }

        let nodes = NodeSet::all(self.nodes).without(self.settings.first_spares());
        let exits = nodes.iter().map(|node| Obligation::ExitStatus {
            node: self.settings.label(node),
        });
        // Nodes on other machines have no channel for assertions.
        let is_local = self.settings.remote_hosts.is_empty();
        exits
            .chain(is_local.then_some(Obligation::AssertionsRead))
            .collect()
    }

    fn of_clients(&self) -> Vec<Obligation> {
        if !self.has_clients() {
            return Vec::new();
        }
        let (tables, workload) = (&self.settings.tables, || self.workload.name.to_owned());

        let mut all = vec![Obligation::FinalOperations];
        all.extend(self.allows_stale_reads().then_some(Obligation::Convergence));
        let spares = self.settings.first_spares();
        for node in self
            .client_nodes()
            .into_iter()
            .filter(|it| !spares.contains(*it))
        {
            all.push(Obligation::Node {
                workload: workload(),
                node,
            });
        }

        let own = self.settings.own_workload(self.workload);
        let own = own.into_iter().flat_map(|it| it.required_operations());
        for name in own.chain(
            self.described_operations()
                .into_iter()
                .map(|it| -> &str { it }),
        ) {
            all.push(Obligation::Operation {
                workload: workload(),
                any_of: vec![name.to_owned()],
            });
        }

        let checkers = self.checkers().into_iter().map(str::to_owned);
        all.extend(checkers.map(|name| Obligation::Checker { name }));
        if self.declarations().large_write.is_some()
            && tables.faults.value_bytes_max >= Some(SIZES[0])
        {
            all.push(Obligation::LargeValue);
        }
        all.extend(self.retries().then_some(Obligation::Retry));
        all
    }

    /// Returns whether clients send updates again. Another client cannot continue a session, such as that of a lock.
    pub(crate) fn retries(&self) -> bool {
        self.settings.tables.client.get_ref().retry && !self.declarations().has_sessions()
    }

    /// Returns whether requests have the ids of their client and their call.
    pub(crate) fn sends_ids(&self) -> bool {
        self.uses_operation_tables() || self.settings.tables.client.get_ref().retry
    }

    /// Returns whether the tables `[operation.NAME]` define the clients' requests.
    pub(crate) fn uses_operation_tables(&self) -> bool {
        let program = self
            .settings
            .tables
            .client
            .get_ref()
            .program(self.workload.name);
        program.is_none() && self.database_protocol().is_none() && self.test.is_none()
    }

    /// Lists the operations that a system may lack, but for which this subject has a table.
    pub(crate) fn described_operations(&self) -> Vec<&'static str> {
        let optional = self.workload.expected.iter().copied();
        optional
            .filter(|it| {
                self.uses_operation_tables() && self.settings.tables.operation.contains_key(*it)
            })
            .collect()
    }

    /// Returns the names of the model and the checkers that judge a run with clients.
    pub(crate) fn checkers(&self) -> Vec<&str> {
        let (tables, model) = (&self.settings.tables, self.workload.model);
        let mut names = Vec::from_iter(tables.checker.keys().map(String::as_str));
        if self.test.is_some_and(|test| test.workload.model == model) {
            names.insert(0, embedded::SPEC_CHECKER);
        } else if CheckerEntry::named(model).is_some() || tables.model.contains_key(model) {
            names.insert(0, model);
        }
        if self.availability.is_some() {
            names.push(AVAILABILITY);
        }
        if tables.logs.contains_key(&LogFormat::RedisCluster) {
            names.push(CLUSTER_PROPERTIES);
        }
        names
    }

    fn of_properties(&self) -> Vec<Obligation> {
        let (settings, mut all) = (&self.settings, Vec::new());
        for name in settings.output.needing_evidence() {
            all.push(Obligation::OutputProperty { name: name.into() });
        }
        for &(name, _) in &settings.output.sometimes {
            all.push(Obligation::Probe { name: name.into() });
        }

        let has_dump = settings
            .tables
            .logs
            .keys()
            .any(|it| *it != LogFormat::RedisCluster);
        if settings.tables.events.is_some() || has_dump {
            all.push(Obligation::Events);
        }
        let required = settings.events.required.iter();
        for info in required.filter_map(|id| property(id)) {
            let name = info.name.to_owned();
            all.push(Obligation::EventProperty { name });
        }
        all
    }

    /// Divides the nodes into sets that run the same program, and leaves out the `unused` spares.
    pub(crate) fn replica_sets(&self, unused: NodeSet) -> Vec<Vec<NodeId>> {
        let groups = &self.settings.groups;
        let sets = groups.iter().map(|group| {
            let replicas = groups.iter().filter(|it| group.runs_same_program(it));
            Vec::from_iter(
                replicas
                    .flat_map(Group::ids)
                    .filter(|it| !unused.contains(*it)),
            )
        });
        BTreeSet::from_iter(sets).into_iter().collect()
    }

    /// Returns the obligations that follow once these nodes have reported protocol events: their replicas must too.
    pub(crate) fn event_obligations(
        &self,
        unused: NodeSet,
        reports: impl Fn(NodeId) -> bool,
    ) -> Vec<Obligation> {
        if self.expects_only_leaders() {
            return Vec::new();
        }

        let sets = self.replica_sets(unused).into_iter();
        let nodes = sets.filter(|it| it.iter().copied().any(&reports)).flatten();
        let mut all = Vec::from_iter(nodes.map(|node| Obligation::NodeEvents {
            node: node.to_string(),
        }));
        // Each group may be one replica, with a command of its own.
        if all.len() == 1 && self.nodes > 1 {
            all.push(Obligation::EventsCompared);
        }
        all
    }

    /// Returns whether all events come from patterns that followers cannot match.
    fn expects_only_leaders(&self) -> bool {
        let (patterns, tables) = (&self.settings.events.patterns, &self.settings.tables);
        let has_dump = tables.events.as_ref().is_some_and(|it| it.dump.is_some());
        let has_files = has_dump || !tables.logs.is_empty();

        !has_files && !patterns.is_empty() && patterns.iter().all(|it| it.is_about_leader())
    }

    fn of_faults(&self) -> Vec<(Obligation, Need)> {
        let (settings, capabilities) = (&self.settings, self.capabilities());
        let mut all = Vec::new();
        if capabilities.contains(&Capability::Disk) {
            all.push((Obligation::DiskWrites, Need::Required));
            if self.can_test_installation() {
                all.push((Obligation::Installation, Need::Reported));
            }
        }
        if settings.tables.bootstrap.is_some() && !matches!(self.nemesis, Selection::None) {
            all.push((Obligation::Bootstrap, Need::Reported));
        }
        for timer in &settings.tables.faults.timers_ms {
            all.push((
                Obligation::Timer {
                    duration_ms: timer.get().into(),
                },
                Need::Reported,
            ));
        }

        let is_named = matches!(self.nemesis, Selection::Families(_));
        for family in self.possible_faults() {
            if family
                .spec()
                .is_some_and(|it| matches!(it.rounds, Rounds::Rolling))
            {
                // A schedule names the nodes to upgrade.
                let is_drawn = self.schedule.is_empty() && self.repeated.is_none();
                let need = if is_named && is_drawn {
                    Need::Required
                } else {
                    Need::Promised
                };
                let nodes = NodeId::all(settings.exposed_nodes())
                    .filter(|node| settings.has_upgrade(*node));
                for node in nodes.map(|node| settings.label(node)) {
                    all.push((Obligation::Upgrade { node }, need));
                }
            } else if !is_named {
                let need = if self.added.iter().any(|it| it.name == family.name) {
                    Need::Required
                } else if settings.survives.iter().any(|it| it.name == family.name) {
                    Need::Promised
                } else if family.is_user_defined() || family.changes_members() {
                    Need::Reported
                } else if family.explain_no_target(settings.exposed_nodes()).is_some() {
                    continue;
                } else {
                    Need::Listed
                };
                all.push((injected(family), need));
            }
        }
        all
    }
}

/// Returns the obligation to inject a fault of a family. Coverage counts power failures and wipes as kills.
fn injected(family: &Family) -> Obligation {
    if family.needs.contains(&Capability::Wipe) {
        Obligation::Wipe
    } else if family.has_power_failures() {
        Obligation::PowerFailure
    } else {
        Obligation::Fault {
            name: family.name.to_owned(),
        }
    }
}

impl Group {
    /// Returns whether two groups are replicas of each other. A Compose file has a service for each replica, and their
    /// commands differ at most in numbers.
    fn runs_same_program(&self, other: &Self) -> bool {
        let program = |group: &Self| {
            let image = group
                .container
                .as_ref()
                .map(|it| it.image.get_ref().clone());
            let words = group.command.iter().flatten();
            let words =
                words.map(|word| word.get_ref().replace(|it: char| it.is_ascii_digit(), ""));
            (image, Vec::from_iter(words))
        };
        self.nodes == other.nodes || self.is_service && program(self) == program(other)
    }
}
