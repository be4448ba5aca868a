//! Confirms the members before the faults begin, and after they have ended.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use tribunal_engine::judge::evidence::Omission;
use tribunal_histories::{NodeId, NodeSet};

use super::requests::LOG;
use super::{Lists, Operator, record_failure, stop_spare};
use crate::config::tables::membership::MembershipTable;
use crate::ending::invalid;
use crate::platform::process::program::TICK;
use crate::server::cluster::clients::Clients;
use crate::server::cluster::context::RunContext;
use crate::server::cluster::faults::bootstrap::fault_for_operator;
use crate::server::cluster::nodes::Nodes;
use crate::server::violations::{MEMBERS, Violation};

impl Operator {
    /// Returns a member whose last list is not that of the majority, and that list.
    fn dissenter(&self, run: &RunContext) -> Option<(NodeId, NodeSet)> {
        let mut lists = self.lists.latest.iter().map(|(node, list)| (*node, *list));
        lists.find(|(node, list)| {
            run.membership.roster.members.contains(*node) && Some(*list) != self.lists.agreed
        })
    }

    fn is_confirmed(&self, run: &RunContext) -> bool {
        run.membership.roster.changes.is_empty()
            && self.lists.agreed == Some(run.membership.roster.members)
    }

    /// Waits until all changes are decided, and a new list agrees with them. Returns false if it never does.
    fn await_members(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        table: &MembershipTable,
        limit: Duration,
        stop: &dyn Fn() -> bool,
    ) -> bool {
        let deadline = Instant::now() + limit;
        self.lists = Lists::default();

        while !stop() && run.failure.is_none() && !run.is_over.load(Ordering::Relaxed) {
            let have_all_agreed = run.membership.joining.is_empty()
                && self.lists.in_flight.is_empty()
                && self.dissenter(run).is_none();
            if self.is_confirmed(run) && have_all_agreed {
                break;
            }
            if Instant::now() >= deadline {
                return self.give_up_on_members(run, nodes, clients, table);
            }

            if run.membership.roster.changing().is_empty() || self.lists.agreed.is_none() {
                self.lists.idle_rounds = 0;
            }
            self.ask_for_lists(run, nodes, table);
            std::thread::sleep(TICK);
            nodes.poll(run);
            self.poll(run, nodes, clients);
        }
        true
    }

    /// Fails the changes that were only refused. Returns whether the list of a majority is then as expected.
    fn give_up_on_members(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        table: &MembershipTable,
    ) -> bool {
        let changes = &mut run.membership.roster.changes;
        changes.retain(|it| it.began_us.is_some());
        for refused in
            Vec::from_iter(changes.extract_if(.., |it| it.attempts > 0 && !it.may_have_happened()))
        {
            record_failure(run, nodes, clients, table, refused);
        }

        let is_confirmed = self.is_confirmed(run);
        if let Some((node, listed)) = self.dissenter(run)
            && is_confirmed
            && run.has_begun
        {
            let (node, listed) = (run.plan.settings.label(node), listed.to_string());
            run.evidence
                .omit(Omission::MemberDisagrees { node, listed });
        }
        is_confirmed
    }

    /// Aborts the run unless the cluster lists its first members, and gives the clients of spares to these.
    pub(crate) fn check_first_members(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        stop: &dyn Fn() -> bool,
    ) {
        let settings = Arc::clone(&run.plan.settings);
        let Some(table) = &settings.tables.membership else {
            return;
        };

        if !self.await_members(run, nodes, clients, table, settings.health_timeout(), stop) {
            let lists = &self.lists;
            let shown = match (lists.agreed, lists.answers.last()) {
                (Some(listed), _) => format!("it shows {listed}"),
                (None, Some((_, listed))) if listed.is_empty() => "it names no node".to_owned(),
                (None, _) => "no majority of them answers with the same list".to_owned(),
            };
            let sentences = [
                format!("[membership.list] should show the first members {}, but {shown}", settings.first_members()),
                "Check its `name` and `result`, and membership.spares. Start the nodes with {members} instead of {all}.".to_owned(),
            ];
            run.failure = Some(run.script_failed(sentences, &run.log_path(LOG)));
        }

        // The clock starts again with the workload.
        self.lists = Lists::default();
        clients.move_to_members(run, nodes);
    }

    /// Decides the remaining changes after the faults, and fixes the members and their clients for the final operations.
    pub(crate) fn settle_members(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        stop: &dyn Fn() -> bool,
    ) {
        let settings = Arc::clone(&run.plan.settings);
        let (Some(table), false) = (&settings.tables.membership, run.membership.is_final) else {
            return;
        };

        run.membership.roster.healed_us = Some(run.now_us());
        if !self.await_members(run, nodes, clients, table, settings.decision_wait(), stop)
            && fault_for_operator(run, nodes).is_none()
        {
            self.report_failed_starts(run, nodes);
            self.report_unconfirmed(run);
        }
        for node in std::mem::take(&mut self.lingering).into_keys() {
            stop_spare(run, nodes, node);
        }

        let client_nodes = clients.move_to_members(run, nodes);
        run.recovery
            .lock()
            .follow(client_nodes, run.membership.added);

        run.membership.is_final = true;
        self.lists = Lists::default();
        self.requests.clear();
    }

    /// Reports the nodes whose addition a working cluster has accepted, but which still exit long after the faults.
    fn report_failed_starts(&self, run: &mut RunContext, nodes: &mut Nodes) {
        let (lists, roster) = (&self.lists, &run.membership.roster);
        let (Some(healed_us), Some(_)) = (roster.healed_us, lists.agreed) else {
            return;
        };

        let late_us = healed_us.midpoint(run.now_us());
        let accepted = roster
            .changes
            .iter()
            .filter(|it| it.kind.is_addition() && it.was_accepted);
        for node in Vec::from_iter(accepted.map(|it| it.node)) {
            nodes.report_excused_exit(run, node, late_us);
        }
    }

    fn report_unconfirmed(&self, run: &mut RunContext) {
        let (lists, roster) = (&self.lists, &run.membership.roster);
        let Some(listed) = lists.agreed.filter(|it| roster.is_rollback(*it)) else {
            return run.evidence.omit(Omission::MembersUnconfirmed {
                expected: roster.expected().to_string(),
                listed: lists.agreed.map(|it| it.to_string()),
                seed: None,
            });
        };

        let sentences = vec![
            format!("lost changes of members: the cluster lists {listed} again, although a majority had confirmed {}", roster.members),
            "No request asked for that. Check that the members are restored after a restart, and from a snapshot.".to_owned(),
        ];
        let verdict = invalid(
            MEMBERS,
            listed.and(roster.members).iter().collect(),
            sentences,
        );
        run.failure.get_or_insert_with(|| verdict.clone());
        run.violations.add(
            run.phase,
            Violation::Checker {
                property: MEMBERS.to_owned(),
                verdict,
            },
        );
    }
}
