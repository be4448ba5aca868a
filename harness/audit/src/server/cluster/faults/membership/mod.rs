//! Carries out the fault `membership`, as an operator would.
//!
//! For example, the nemesis injects `add empty member n4`. The folder of n4 is erased, n4 is started, and the leader gets
//! the request of `[membership.add]`. Then all members are asked for their lists, until a majority has n4.

mod checks;
mod requests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tribunal_core::draw::{Domain, Draw};
use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::plan::nemesis::MemberChange;
use tribunal_histories::{NodeId, NodeSet};

use self::requests::{Request, Requester, poll_request};
use crate::config::tables::membership::{ADD, LIST, MembershipTable, REMOVE, Start};
use crate::omissions::MEMBER_CHANGE_REFUSED;
use crate::server::cluster::clients::Clients;
use crate::server::cluster::context::RunContext;
use crate::server::cluster::context::roster::{Answer, Change};
use crate::server::cluster::nodes::Nodes;

/// The time for which a removed node keeps running.
const LINGER_US: u64 = 2_000_000;

/// The longest wait for a new node before it is added. It may become healthy only as a member.
const START_WAIT_US: u64 = 2_000_000;

/// The shortest and the longest pause between two rounds of lists.
const LIST_PAUSE_US: (u64, u64) = (100_000, 800_000);

/// Requests changes of members, and finds out whether they have happened.
#[derive(Default)]
pub(super) struct Operator {
    /// The removed nodes that still run, each with the time at which it is stopped.
    lingering: BTreeMap<NodeId, u64>,
    /// The IDs that the cluster has given its members.
    ids: BTreeMap<NodeId, String>,
    /// The requests for changes, by the nodes to add or remove.
    requests: BTreeMap<NodeId, Request>,
    lists: Lists,
}

/// A round in which running members are asked for their lists.
#[derive(Default)]
struct Lists {
    in_flight: BTreeMap<NodeId, Request>,
    /// The built-in clients that have answered, and can ask their nodes again.
    requesters: BTreeMap<NodeId, Requester>,
    answers: Vec<(NodeId, NodeSet)>,
    /// The last list of each node, from any round.
    latest: BTreeMap<NodeId, NodeSet>,
    /// The list on which a majority last agreed.
    agreed: Option<NodeSet>,
    /// The earliest time of the next round, and the pause before it.
    due_us: u64,
    pause_us: u64,
    /// The number of rounds in a row that have shown no change. Each of these asks only one node, because that is cheaper.
    idle_rounds: usize,
}

impl Operator {
    /// Returns whether a change, a request or the stop of a removed node is under way.
    pub(super) fn is_active(&self, run: &RunContext) -> bool {
        let is_settled = run.membership.roster.changes.is_empty()
            && self.requests.is_empty()
            && self.lists.in_flight.is_empty()
            && self.lingering.is_empty();
        !run.membership.is_final && !is_settled
    }

    /// Ends the clients that were kept for lists. Their connections could delay a node's shutdown.
    pub(super) fn disconnect(&mut self) {
        self.lists.requesters.clear();
    }

    pub(super) fn change_members(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        kind: MemberChange,
        targets: &BTreeSet<NodeId>,
    ) {
        for &node in targets {
            run.membership.roster.push(kind, node);
        }
        self.poll(run, nodes, clients);
    }

    /// Reads the answers that have arrived, and sends the requests that are due.
    pub(super) fn poll(&mut self, run: &mut RunContext, nodes: &mut Nodes, clients: &mut Clients) {
        let settings = Arc::clone(&run.plan.settings);
        let (Some(table), false) = (&settings.tables.membership, run.membership.is_final) else {
            return;
        };
        let now_us = run.now_us();

        self.read_answers(run, nodes, clients, table, now_us);
        self.read_lists(run, nodes, clients, table, now_us);
        let may_begin = run.membership.roster.allows_overlap || run.membership.joining.is_empty();
        while may_begin && let Some(change) = run.membership.roster.begin_next(now_us) {
            self.begin_change(run, nodes, table, change);
        }
        self.send_changes(run, nodes, table, now_us);
        let is_unheard = run
            .membership
            .joining
            .iter()
            .any(|it| !run.plan.client_nodes().contains(&it));
        if is_unheard {
            self.lists.idle_rounds = 0;
        }
        if is_unheard
            || run
                .membership
                .roster
                .changes
                .iter()
                .any(Change::may_have_happened)
        {
            self.ask_for_lists(run, nodes, table);
        }

        let due = self.lingering.extract_if(.., |_, at_us| *at_us <= now_us);
        for (node, _) in Vec::from_iter(due) {
            stop_spare(run, nodes, node);
        }
    }

    fn start_member(&mut self, run: &mut RunContext, nodes: &mut Nodes, node: NodeId) {
        self.lingering.remove(&node);
        nodes.retry_health_check(node);
        if run.membership.stopped.contains(node) {
            run.membership.stopped.remove(node);
            nodes.restart(run, node);
        }
    }

    fn begin_change(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        table: &MembershipTable,
        Change { node, kind, .. }: Change,
    ) {
        run.evidence.counts.add(obligation(kind.is_addition()), 0);
        if !kind.is_addition() {
            return;
        }

        run.membership.added.insert(node);
        self.lingering.remove(&node);
        if table.start != Start::Always || kind == MemberChange::AddEmpty {
            stop_spare(run, nodes, node);
        }
        if kind == MemberChange::AddEmpty && nodes[node].ends > 0 {
            run.membership.empty.insert(node);
            nodes.erase(run, node, None);
        }
        if table.start != Start::AfterAdd {
            self.start_member(run, nodes, node);
        }
    }

    fn send_changes(
        &mut self,
        run: &mut RunContext,
        nodes: &Nodes,
        table: &MembershipTable,
        now_us: u64,
    ) {
        for index in 0..run.membership.roster.changes.len() {
            let change = run.membership.roster.changes[index];
            let (node, is_addition) = (change.node, change.kind.is_addition());
            let is_starting = is_addition
                && table.start != Start::AfterAdd
                && !nodes[node].is_healthy()
                && change
                    .began_us
                    .is_some_and(|it| now_us < it + START_WAIT_US);
            if is_starting || change.due_us.is_none_or(|it| it > now_us) {
                continue;
            }

            if is_addition && table.add.is_none() {
                // The start of the node is the request.
                run.membership.roster.answer(node, Answer::Accepted, now_us);
                run.membership.roster.changes[index].due_us = None;
                self.lists.pause_us = 0;
            } else if let Some(asked) = recipient(run, nodes, &change)
                && let Some(request) = self.send(
                    run,
                    nodes,
                    table,
                    if is_addition { ADD } else { REMOVE },
                    asked,
                    Some(node),
                )
            {
                self.requests.insert(node, request);
                run.membership.roster.changes[index].due_us = None;
            }
        }
    }

    fn read_answers(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        table: &MembershipTable,
        now_us: u64,
    ) {
        for (node, mut request) in std::mem::take(&mut self.requests) {
            let Some(answer) = poll_request(run, &mut request) else {
                self.requests.insert(node, request);
                continue;
            };

            if answer == Answer::Accepted {
                let lists = &mut self.lists;
                (lists.due_us, lists.pause_us, lists.idle_rounds) = (now_us, 0, 0);
            }
            if let Some(failed) = run.membership.roster.answer(node, answer, now_us) {
                record_failure(run, nodes, clients, table, failed);
            }
        }
    }

    /// Begins a round of lists, if one is due.
    fn ask_for_lists(&mut self, run: &mut RunContext, nodes: &Nodes, table: &MembershipTable) {
        let now_us = run.now_us();
        let (lists, roster) = (&mut self.lists, &run.membership.roster);
        if !lists.in_flight.is_empty() || now_us < lists.due_us {
            return;
        }
        lists.pause_us = (2 * lists.pause_us).clamp(LIST_PAUSE_US.0, LIST_PAUSE_US.1);
        lists.due_us = now_us + lists.pause_us;
        lists.answers.clear();

        let targets = roster.members.or(roster.changing());
        let idle_rounds = lists.idle_rounds;
        lists.idle_rounds += 1;
        let mut targets = running(nodes, targets);
        if idle_rounds > 0 && !targets.is_empty() {
            targets = vec![targets[idle_rounds % targets.len()]];
        }

        for node in targets {
            let request = self.send(run, nodes, table, LIST, node, None);
            self.lists.in_flight.extend(request.map(|it| (node, it)));
        }
    }

    fn read_lists(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        table: &MembershipTable,
        now_us: u64,
    ) {
        let mut confirmed = None;
        for (node, mut request) in std::mem::take(&mut self.lists.in_flight) {
            let Some(answer) = poll_request(run, &mut request) else {
                self.lists.in_flight.insert(node, request);
                continue;
            };
            // Before the run, a kept process would only make each snapshot larger.
            if run.has_begun && request.requester.is_ready {
                self.lists.requesters.insert(node, request.requester);
            }

            match answer {
                Answer::Refused | Answer::Unknown => {}
                Answer::Accepted => {
                    let (listed, ids) =
                        self.read_list(run, table, &request.output.unwrap_or_default());
                    self.lists.answers.push((node, listed));
                    self.lists.latest.insert(node, listed);
                    if listed != run.membership.roster.members && self.lists.idle_rounds > 1 {
                        (self.lists.due_us, self.lists.idle_rounds) = (now_us, 0);
                    }
                    let answers = &self.lists.answers;
                    if run
                        .membership
                        .roster
                        .agreed(answers, run.membership.stopped)
                        == Some(listed)
                    {
                        (confirmed, self.lists.agreed) = (Some(listed), Some(listed));
                        self.ids.extend(ids);
                    }
                }
            }
        }
        let Some(listed) = confirmed else {
            return;
        };

        for node in run.membership.roster.confirm(listed).iter() {
            self.record_change(run, nodes, clients, table, node, now_us);
        }

        // A node may know the list long before it can serve, so during the faults only its clients count, if it has any.
        let is_healed = run.membership.roster.healed_us.is_some();
        for (node, its_list) in self.lists.answers.clone() {
            if its_list == listed && (is_healed || !run.plan.client_nodes().contains(&node)) {
                run.note_joined(node, false);
            }
        }
        if !is_healed {
            self.lists.in_flight.clear();
        }
    }

    /// Records that a node has joined or left.
    fn record_change(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        clients: &mut Clients,
        table: &MembershipTable,
        node: NodeId,
        now_us: u64,
    ) {
        let members = run.membership.roster.members;
        let is_addition = members.contains(node);
        let (verb, effect) = if is_addition {
            ("joined", Effect::MembersAdded)
        } else {
            ("left", Effect::MembersRemoved)
        };
        clients
            .log(run)
            .operator(&format!("{node} has {verb}; the members are {members}"));
        run.evidence.count(effect, 1);
        run.evidence.counts.add(obligation(is_addition), 1);

        // That request may have been a repetition.
        if self.requests.remove(&node).is_some() {
            run.membership.roster.doubt(node, is_addition);
        }
        if is_addition {
            // A shrunk script may have no operation for it.
            if !run.is_scripted() {
                run.evidence.counts.add(Obligation::NewMemberServed, 0);
            }
            run.membership.added.insert(node);
            run.membership.joining.insert(node);
            self.start_member(run, nodes, node);
        } else {
            run.membership.joining.remove(node);
            if table.start != Start::Always {
                self.lingering.insert(node, now_us + LINGER_US);
            }
        }
    }
}

fn obligation(is_addition: bool) -> Obligation {
    if is_addition {
        Obligation::MemberAdded
    } else {
        Obligation::MemberRemoved
    }
}

fn stop_spare(run: &mut RunContext, nodes: &mut Nodes, node: NodeId) {
    run.membership.stopped.insert(node);
    if nodes[node].is_up() {
        nodes.kill(run, node);
    }
}

/// Returns the nodes among some that can answer. One that is not healthy may still know the members.
fn running(nodes: &Nodes, targets: NodeSet) -> Vec<NodeId> {
    let runs = |node: &NodeId| nodes[*node].is_up() && !nodes[*node].is_paused;
    targets.iter().filter(runs).collect()
}

/// Chooses the member that gets a request: a leader at every second attempt, and otherwise each in turn.
fn recipient(run: &RunContext, nodes: &Nodes, change: &Change) -> Option<NodeId> {
    let members = running(nodes, run.membership.roster.members);
    let mut leaders = nodes.leaders(run);
    leaders.retain(|it| members.contains(it));

    let first =
        Draw::keyed(run.seed, Domain::Nemesis, change.node.index() as u64, 0).index(run.plan.nodes);
    let turn = if leaders.is_empty() {
        change.attempts
    } else {
        change.attempts / 2
    };
    let targets = if leaders.is_empty() || change.attempts % 2 == 1 {
        members
    } else {
        leaders
    };
    Some(targets[(first + turn).checked_rem(targets.len())?])
}

fn record_failure(
    run: &mut RunContext,
    nodes: &mut Nodes,
    clients: &mut Clients,
    table: &MembershipTable,
    failed: Change,
) {
    let change = failed.kind.at(NodeSet::of(failed.node)).to_string();
    let text = if failed.may_have_happened() {
        format!("gave up trying to {change}; it may still happen")
    } else {
        format!("the cluster has refused to {change}")
    };
    clients.log(run).operator(&text);

    run.evidence.count(Effect::MemberChangesFailed, 1);
    let is_scheduled = !run.plan.schedule.is_empty();
    if is_scheduled || run.membership.roster.healed_us.is_some() {
        run.evidence.omit(
            MEMBER_CHANGE_REFUSED
                .with(format!(
                    "the cluster kept refusing to {change}; see membership.log"
                ))
                .minor_unless(is_scheduled),
        );
    }
    if failed.kind.is_addition() && table.start != Start::Always {
        stop_spare(run, nodes, failed.node);
    }
}
