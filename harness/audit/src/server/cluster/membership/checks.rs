//! Confirms the members before the faults begin, and after they have ended.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use tribunal_engine::judge::evidence::{Effect, Omission};
use tribunal_engine::plan::nemesis::MemberChange;
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::run::system::SystemUnderTest;
use tribunal_histories::{NodeId, NodeSet};

use super::requests::LOG;
use super::{Lists, Membership};
use crate::config::tables::membership::MembershipTable;
use crate::ending::invalid;
use crate::platform::process::program::TICK;
use crate::server::cluster::Cluster;
use crate::server::violations::{MEMBERS, Violation};

impl Membership {
    /// Returns a member whose last list is not that of the majority, and that list.
    fn dissenter(&self) -> Option<(NodeId, NodeSet)> {
        let mut lists = self.lists.latest.iter().map(|(node, list)| (*node, *list));
        lists.find(|(node, list)| {
            self.roster.members.contains(*node) && Some(*list) != self.lists.agreed
        })
    }

    fn is_confirmed(&self) -> bool {
        self.roster.changes.is_empty() && self.lists.agreed == Some(self.roster.members)
    }
}

impl Cluster {
    /// Waits until all changes are decided, and a new list agrees with them. Returns false if it never does.
    fn await_members(
        &mut self,
        table: &MembershipTable,
        limit: Duration,
        stop: &dyn Fn() -> bool,
    ) -> bool {
        let deadline = Instant::now() + limit;
        self.membership.lists = Lists::default();

        while !stop() && self.failure.is_none() && !self.is_over.load(Ordering::Relaxed) {
            let membership = &self.membership;
            let have_all_agreed = membership.joining.is_empty()
                && membership.lists.in_flight.is_empty()
                && membership.dissenter().is_none();
            if membership.is_confirmed() && have_all_agreed {
                break;
            }
            if Instant::now() >= deadline {
                return self.give_up_on_members(table);
            }

            if self.membership.roster.changing().is_empty()
                || self.membership.lists.agreed.is_none()
            {
                self.membership.lists.idle_rounds = 0;
            }
            self.ask_for_lists(table);
            std::thread::sleep(TICK);
            self.poll_nodes();
            self.poll_membership();
        }
        true
    }

    /// Fails the changes that were only refused. Returns whether the list of a majority is then as expected.
    fn give_up_on_members(&mut self, table: &MembershipTable) -> bool {
        let changes = &mut self.membership.roster.changes;
        changes.retain(|it| it.began_us.is_some());
        for refused in
            Vec::from_iter(changes.extract_if(.., |it| it.attempts > 0 && !it.may_have_happened()))
        {
            self.record_failure(table, refused);
        }

        let is_confirmed = self.membership.is_confirmed();
        if let Some((node, listed)) = self.membership.dissenter()
            && is_confirmed
            && self.has_begun
        {
            let (node, listed) = (self.plan.settings.label(node), listed.to_string());
            self.evidence
                .omit(Omission::MemberDisagrees { node, listed });
        }
        is_confirmed
    }

    /// Aborts the run unless the cluster lists its first members, and gives the clients of spares to these.
    pub(in crate::server::cluster) fn check_first_members(&mut self, stop: &dyn Fn() -> bool) {
        let settings = Arc::clone(&self.plan.settings);
        let Some(table) = &settings.tables.membership else {
            return;
        };

        if !self.await_members(table, settings.health_timeout(), stop) {
            let lists = &self.membership.lists;
            let shown = match (lists.agreed, lists.answers.last()) {
                (Some(listed), _) => format!("it shows {listed}"),
                (None, Some((_, listed))) if listed.is_empty() => "it names no node".to_owned(),
                (None, _) => "no majority of them answers with the same list".to_owned(),
            };
            let sentences = [
                format!("[membership.list] should show the first members {}, but {shown}", settings.first_members()),
                "Check its `name` and `result`, and membership.spares. Start the nodes with {members} instead of {all}.".to_owned(),
            ];
            self.failure = Some(self.script_failed(sentences, &self.log(LOG)));
        }

        // The clock starts again with the workload.
        self.membership.lists = Lists::default();
        (0..self.plan.clients()).for_each(|thread| self.place_client(thread, true));
    }

    /// Decides the remaining changes after the faults, and fixes the members and their clients for the final operations.
    pub(in crate::server::cluster) fn settle_members(&mut self, stop: &dyn Fn() -> bool) {
        let settings = Arc::clone(&self.plan.settings);
        let (Some(table), false) = (&settings.tables.membership, self.membership.is_final) else {
            return;
        };

        self.membership.roster.healed_us = Some(self.now_us());
        if !self.await_members(table, settings.decision_wait(), stop)
            && self.fault_for_operator().is_none()
        {
            self.report_failed_starts();
            self.report_unconfirmed();
        }
        for node in std::mem::take(&mut self.membership.lingering).into_keys() {
            self.stop_spare(node);
        }

        let threads = 0..self.plan.clients();
        threads
            .clone()
            .for_each(|thread| self.place_client(thread, true));
        let clients = threads.map(|thread| self.node_of_client(thread)).collect();
        self.recovery.lock().follow(clients, self.membership.added);

        let membership = &mut self.membership;
        (membership.is_final, membership.lists) = (true, Lists::default());
        membership.requests.clear();
    }

    /// Reports the nodes whose addition a working cluster has accepted, but which still exit long after the faults.
    fn report_failed_starts(&mut self) {
        let Membership { roster, lists, .. } = &self.membership;
        let (Some(healed_us), Some(_)) = (roster.healed_us, lists.agreed) else {
            return;
        };

        let late_us = healed_us.midpoint(self.now_us());
        let accepted = roster
            .changes
            .iter()
            .filter(|it| it.kind.is_addition() && it.was_accepted);
        for node in Vec::from_iter(accepted.map(|it| it.node)) {
            if let Some((at_us, crash)) = self.membership.excused_exits.remove(&node)
                && at_us >= late_us
            {
                self.record_crash(crash);
            }
        }
    }

    fn report_unconfirmed(&mut self) {
        let Membership { roster, lists, .. } = &self.membership;
        let Some(listed) = lists.agreed.filter(|it| roster.is_rollback(*it)) else {
            return self.evidence.omit(Omission::MembersUnconfirmed {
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
        self.failure.get_or_insert_with(|| verdict.clone());
        self.violations.add(
            self.phase,
            Violation::Checker {
                property: MEMBERS.to_owned(),
                verdict,
            },
        );
    }

    /// Leaves only the changes in the coverage that have happened, and expects nothing of former members.
    pub(in crate::server::cluster) fn count_member_changes(&self, coverage: &mut Coverage) {
        let outside = self.membership.outside();
        coverage
            .nodes
            .retain(|node, it| it.all.ok > 0 || !outside.contains(*node));

        let happened = |effect| self.evidence.effect(effect).unwrap_or(0);
        let (mut added, mut removed) = (
            happened(Effect::MembersAdded),
            happened(Effect::MembersRemoved),
        );
        for kind in [
            MemberChange::Add,
            MemberChange::AddEmpty,
            MemberChange::Remove,
        ] {
            let left = if kind.is_addition() {
                &mut added
            } else {
                &mut removed
            };
            if let Some(faults) = coverage.faults.get_mut(kind.kind()) {
                faults.count = faults.count.min(*left);
                *left -= faults.count;
            }
        }
    }
}
