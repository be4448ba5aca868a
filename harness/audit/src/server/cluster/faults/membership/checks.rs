//! Confirms the members before the faults begin, and after they have ended.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::plan::nemesis::MemberChange;
use tribunal_engine::recovery::progress::{Step, Watch};
use tribunal_engine::recovery::{Blame, Part, Stall, Work};
use tribunal_histories::{NodeId, NodeSet};

use super::requests::LOG;
use super::{Lists, Operator, record_failure, stop_spare};
use crate::config::tables::membership::MembershipTable;
use crate::ending::invalid;
use crate::platform::process::program::TICK;
use crate::server::cluster::clients::Clients;
use crate::server::cluster::context::RunContext;
use crate::server::cluster::context::roster::Change;
use crate::server::cluster::faults::bootstrap::fault_for_operator;
use crate::server::cluster::faults::tolerance::possible_change;
use crate::server::cluster::nodes::Nodes;
use crate::server::cluster::recovery::patience;
use crate::server::violations::{MEMBERS, Violation};

/// The time for which a wait repeats its requests without further pauses.
const EAGER_US: u64 = 15_000_000;

/// The time between two polls of the nodes during such a pause.
const REST_TICK: Duration = Duration::from_millis(100);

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

    /// Returns the work that is left until all changes are decided, and all members list the result.
    fn pending(&self, run: &RunContext) -> Option<Work> {
        let (roster, lists) = (&run.membership.roster, &self.lists);
        let (part, nodes, blame, detail) = if !self.is_confirmed(run) {
            let has_added = run.evidence.effect(Effect::MembersAdded) > Some(0);
            // Any other answer may be a refusal that the file does not list as `definite`.
            let is_due = |it: &Change| {
                it.was_accepted || has_added && it.kind.is_addition() && it.may_have_happened()
            };
            let blame =
                Blame::certain_if(lists.agreed.is_some() && roster.changes.iter().any(is_due));
            let listed = lists
                .agreed
                .map_or("no majority agrees on a list".to_owned(), |it| {
                    format!("the cluster lists {it}")
                });
            let changes = roster
                .changes
                .iter()
                .filter(|it| it.began_us.is_some())
                .map(|it| {
                    let answer = if it.was_accepted {
                        "was accepted"
                    } else {
                        "got only errors or timeouts"
                    };
                    format!("`{}` {answer}; ", it.kind.at(NodeSet::of(it.node)))
                });
            let detail = format!(
                "{}the members should be {}, but {listed}",
                String::from_iter(changes),
                roster.expected()
            );
            (Part::MemberChange, roster.changing(), blame, detail)
        } else if let Some((node, listed)) = self.dissenter(run) {
            (
                Part::MemberList,
                NodeSet::of(node),
                Blame::Certain,
                format!("{listed} instead of {}", roster.members),
            )
        } else if !run.membership.joining.is_empty() || !lists.in_flight.is_empty() {
            (
                Part::MemberList,
                NodeSet::EMPTY,
                Blame::Deferred,
                String::new(),
            )
        } else {
            return None;
        };
        Some(Work {
            detail: Some(detail),
            ..Work::new(part, nodes, blame)
        })
    }

    /// Waits until all changes are decided, and a new list agrees with them. Returns the stall if that never happens.
    fn await_members(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        table: &MembershipTable,
        limit_us: u64,
        stop: &dyn Fn() -> bool,
    ) -> Option<Stall> {
        let began_us = run.now_us();
        let mut watch = Watch::new(began_us, limit_us);
        self.lists = Lists::default();

        while !stop() && run.failure.is_none() && !run.is_over.load(Ordering::Relaxed) {
            let now_us = run.now_us();
            let pause_us = match watch.observe(now_us, now_us, &[self.pending(run)?]) {
                Step::End(mut stalls) => {
                    fail_refused_changes(run, nodes, clients, table);
                    let work = self.pending(run).filter(|it| it.blame != Blame::Deferred)?;
                    return Some(Stall {
                        work,
                        ..stalls.pop()?
                    });
                }
                Step::Wait { pause_us, .. } => pause_us,
            };
            if run.has_begun && patience::should_give_up(run, nodes) {
                break;
            }

            // Each request may start a program, so a long wait makes few of them.
            let is_resting = now_us >= began_us + EAGER_US
                && self.requests.is_empty()
                && self.lists.in_flight.is_empty();
            while is_resting && run.now_us() < now_us + pause_us && !stop() {
                std::thread::sleep(REST_TICK);
                nodes.poll(run);
            }

            if run.membership.roster.changing().is_empty() || self.lists.agreed.is_none() {
                self.lists.idle_rounds = 0;
            }
            self.ask_for_lists(run, nodes, table);
            std::thread::sleep(TICK);
            nodes.poll(run);
            self.poll(run, nodes, clients);
        }
        None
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

        let limit_us = settings.health_timeout().as_micros() as u64;
        if self
            .await_members(run, nodes, clients, table, limit_us, stop)
            .is_some_and(|it| it.work.part == Part::MemberChange)
        {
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
        if let Some(stall) =
            self.await_members(run, nodes, clients, table, limit_us(run, nodes), stop)
            && fault_for_operator(run, nodes).is_none()
        {
            self.report_failed_starts(run, nodes);
            self.report_unconfirmed(run, stall);
        }
        for node in std::mem::take(&mut self.lingering).into_keys() {
            stop_spare(run, nodes, node);
        }

        // Added members must serve like those that already have.
        clients.move_to_members(run, nodes);

        run.membership.is_final = true;
        self.lists = Lists::default();
        self.requests.clear();
    }

    /// Requests further changes until one happens. A cluster may refuse some, such as the removal of its leader.
    /// Returns whether one has happened, if any was possible.
    pub(crate) fn probe(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        stop: &dyn Fn() -> bool,
    ) -> Option<bool> {
        let settings = Arc::clone(&run.plan.settings);
        let table = settings.tables.membership.as_ref()?;
        let (changes, blame) = further_changes(run)?;
        let (members, limit_us) = (run.membership.roster.members, limit_us(run, nodes));
        let mut watch = Watch::new(run.now_us(), limit_us);
        run.membership.is_final = false;

        for (kind, node) in changes.into_iter().cycle() {
            let (began_us, change) = (run.now_us(), kind.at(NodeSet::of(node)));
            clients.log(run).record(&change);
            run.membership.roster.push(kind, node);
            run.membership.probed = run.membership.probed.or(NodeSet::of(node).without(members));
            if let Some(stall) = self.await_members(run, nodes, clients, table, limit_us, stop) {
                run.recovery.stalls.push(stall);
                break;
            }
            let roster = &run.membership.roster;
            if roster.members != members || !roster.changes.is_empty() || run.waiting.is_abandoned {
                break;
            }

            let detail = Some(format!("it kept refusing to {change}"));
            let work = Work {
                detail,
                ..Work::new(Part::MemberChange, NodeSet::EMPTY, blame.clone())
            };
            if let Step::End(stalls) = watch.observe(began_us, run.now_us(), &[work]) {
                run.recovery.stalls.extend(stalls);
                break;
            }
        }

        run.membership.is_final = true;
        self.lists = Lists::default();
        self.requests.clear();
        Some(run.membership.roster.members != members)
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

    fn report_unconfirmed(&self, run: &mut RunContext, stall: Stall) {
        let (lists, roster) = (&self.lists, &run.membership.roster);
        let Some(listed) = lists.agreed.filter(|it| roster.is_rollback(*it)) else {
            return run.recovery.stalls.push(stall);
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

/// Returns the time within which a change must be decided after the faults.
fn limit_us(run: &RunContext, nodes: &Nodes) -> u64 {
    if patience::can_prove_stall(run) && fault_for_operator(run, nodes).is_none() {
        patience::limit_us(run)
    } else {
        run.plan.settings.decision_wait().as_micros() as u64
    }
}

/// Fails the changes that were only refused, and drops those that have not begun.
fn fail_refused_changes(
    run: &mut RunContext,
    nodes: &mut Nodes,
    clients: &mut Clients,
    table: &MembershipTable,
) {
    let changes = &mut run.membership.roster.changes;
    changes.retain(|it| it.began_us.is_some());
    for refused in
        Vec::from_iter(changes.extract_if(.., |it| it.attempts > 0 && !it.may_have_happened()))
    {
        record_failure(run, nodes, clients, table, refused);
    }
}

/// Lists the changes of one node that are possible now, if this run has requested any. Also returns the blame for
/// refusing all of them. If none has worked yet, only other runs can show that the requests are right.
fn further_changes(run: &RunContext) -> Option<(Vec<(MemberChange, NodeId)>, Blame)> {
    let has_worked = |kind: MemberChange| {
        let effect = if kind.is_addition() {
            Effect::MembersAdded
        } else {
            Effect::MembersRemoved
        };
        run.evidence.effect(effect) > Some(0)
    };
    let kinds = [MemberChange::AddEmpty, MemberChange::Remove];
    let changes = kinds.into_iter().flat_map(|kind| {
        let possible = move |node| {
            Some((
                possible_change(run, kind, NodeSet::of(node))?.member_change()?,
                node,
            ))
        };
        run.membership.pool.iter().filter_map(possible)
    });

    let (proven, others): (Vec<_>, Vec<_>) = changes.partition(|it| has_worked(it.0));
    if !proven.is_empty() {
        Some((proven, Blame::Certain))
    } else if others.is_empty() {
        None
    } else if kinds.into_iter().any(has_worked) {
        Some((others, Blame::Possible))
    } else {
        run.evidence
            .effect(Effect::MemberChangesFailed)
            .map(|_| (others, Blame::Deferred))
    }
}
