//! Carries out the fault `membership`, as an operator would.
//!
//! For example, the nemesis injects `add empty member n4`. The folder of n4 is erased, n4 is started, and the leader gets
//! the request of `[membership.add]`. Then all members are asked for their lists, until a majority has n4.
//!
//! | module | job |
//! |---|---|
//! | `roster` | decides who is a member, and what has become of each change |
//! | `requests` | runs the file's commands and requests |
//! | `checks` | confirms the members before and after the faults |
//! | `clients` | moves clients to the members |

mod checks;
mod clients;
mod requests;
mod roster;

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_engine::judge::evidence::{Effect, Omission};
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::plan::nemesis::{Fault, MemberChange, Members};
use tribunal_engine::run::system::{Kill, SystemUnderTest};
use tribunal_histories::{NodeId, NodeSet};
use tribunal_protocols::draw::{Domain, Draw};

use self::requests::{Request, Requester};
use self::roster::{Answer, Change, Roster};
use super::Cluster;
use crate::config::settings::Settings;
use crate::config::tables::membership::{ADD, Data, LIST, MembershipTable, REMOVE, Start};
use crate::server::crash::Crash;

/// The time for which a removed node keeps running.
const LINGER_US: u64 = 2_000_000;

/// The longest wait for a new node before it is added. It may become healthy only as a member.
const START_WAIT_US: u64 = 2_000_000;

/// The shortest and the longest pause between two rounds of lists.
const LIST_PAUSE_US: (u64, u64) = (100_000, 800_000);

/// The state of a run's members. All sets are empty without `[membership]`.
#[derive(Default)]
pub(crate) struct Membership {
    /// The nodes that can be members.
    pub(super) pool: NodeSet,
    roster: Roster,
    /// The nodes that stay down because they are not members.
    pub(super) stopped: NodeSet,
    /// The removed nodes that still run, each with the time at which it is stopped.
    lingering: BTreeMap<NodeId, u64>,
    /// The nodes that were added at some time, and those that have shown no sign of being members since.
    pub(super) added: NodeSet,
    pub(super) joining: NodeSet,
    /// The nodes that may have no data, because they have not taken part since their folders were empty.
    empty: NodeSet,
    /// Each node's last exit that was not reported, with its time.
    pub(super) excused_exits: BTreeMap<NodeId, (u64, Crash)>,
    ids: BTreeMap<NodeId, String>,
    /// The requests for changes, by the nodes to add or remove.
    requests: BTreeMap<NodeId, Request>,
    lists: Lists,
    /// True once the members for the final operations are fixed.
    is_final: bool,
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

impl Membership {
    pub(super) fn new(settings: &Settings) -> Self {
        let Some(table) = &settings.tables.membership else {
            return Self::default();
        };
        let spares = settings.first_spares();
        Self {
            pool: settings.member_pool(),
            roster: Roster {
                members: settings.first_members(),
                min: settings.members_min(),
                allows_overlap: table.overlap.unwrap_or(true),
                ..Roster::default()
            },
            stopped: if table.start == Start::Always {
                NodeSet::EMPTY
            } else {
                spares
            },
            empty: spares,
            ..Self::default()
        }
    }

    pub(super) fn members(&self) -> Members {
        Members {
            current: self.roster.members,
            spares: self.pool.without(self.roster.members),
            is_changing: !self.roster.changes.is_empty(),
        }
    }

    /// Ends the clients that were kept for lists. Their connections could delay a node's shutdown.
    pub(super) fn disconnect(&mut self) {
        self.lists.requesters.clear();
    }

    /// Returns whether a change, a request or the stop of a removed node is under way.
    pub(super) fn is_active(&self) -> bool {
        let is_settled = self.roster.changes.is_empty()
            && self.requests.is_empty()
            && self.lists.in_flight.is_empty()
            && self.lingering.is_empty();
        !self.is_final && !is_settled
    }

    /// Returns the nodes that may be joining or leaving, now or after other changes.
    pub(super) fn undecided(&self) -> NodeSet {
        self.roster.changes.iter().map(|it| it.node).collect()
    }

    /// Returns the nodes that are not known to be members. They need not be healthy.
    pub(super) fn outside(&self) -> NodeSet {
        self.members().spares.or(self.roster.changing())
    }

    /// Returns the nodes that need not have any data or events at the end of a run.
    pub(crate) fn unused(&self) -> NodeSet {
        self.empty.and(self.outside())
    }

    /// Returns whether a node may exit with an error, because it is not a member or may think so.
    pub(super) fn excuses_exit(&mut self, node: NodeId) -> bool {
        if self
            .members()
            .spares
            .without(self.roster.changing())
            .contains(node)
        {
            self.stopped.insert(node);
        }
        self.outside().contains(node) || !self.is_final && self.joining.contains(node)
    }
}

fn obligation(is_addition: bool) -> Obligation {
    if is_addition {
        Obligation::MemberAdded
    } else {
        Obligation::MemberRemoved
    }
}

impl Cluster {
    /// Records that a node acts as a member: it has served a client, or else only listed the members.
    pub(super) fn note_joined(&mut self, node: NodeId, has_served: bool) {
        let membership = &mut self.membership;
        if !membership.roster.members.contains(node) || !membership.added.contains(node) {
            return;
        }

        membership.joining.remove(node);
        membership.empty.remove(node);
        if has_served || !self.plan.client_nodes().contains(&node) {
            self.evidence.counts.add(Obligation::NewMemberServed, 1);
        }
    }

    /// Reduces a change to the nodes for which it makes sense, and adapts it to the data that they may come back with.
    pub(super) fn possible_change(&self, kind: MemberChange, nodes: NodeSet) -> Option<Fault> {
        let (table, membership) = (
            self.plan.settings.tables.membership.as_ref()?,
            &self.membership,
        );
        let kind = match kind {
            MemberChange::Add if !table.allows(Data::Old) => MemberChange::AddEmpty,
            MemberChange::AddEmpty if !table.allows(Data::None) => MemberChange::Add,
            kind => kind,
        };
        let nodes = membership.roster.possible(kind, nodes.and(membership.pool));
        (!nodes.is_empty()).then(|| kind.at(nodes))
    }

    pub(super) fn change_members(
        &mut self,
        kind: MemberChange,
        nodes: impl IntoIterator<Item = NodeId>,
    ) {
        for node in nodes {
            self.membership.roster.push(kind, node);
        }
        self.poll_membership();
    }

    /// Reads the answers that have arrived, and sends the requests that are due.
    pub(super) fn poll_membership(&mut self) {
        let settings = Arc::clone(&self.plan.settings);
        let (Some(table), false) = (&settings.tables.membership, self.membership.is_final) else {
            return;
        };
        let now_us = self.now_us();

        self.read_answers(table, now_us);
        self.read_lists(table, now_us);
        let may_begin = self.membership.roster.allows_overlap || self.membership.joining.is_empty();
        while may_begin && let Some(change) = self.membership.roster.begin_next(now_us) {
            self.begin_change(table, change);
        }
        self.send_changes(table, now_us);
        let is_unheard = self
            .membership
            .joining
            .iter()
            .any(|it| !self.plan.client_nodes().contains(&it));
        if is_unheard {
            self.membership.lists.idle_rounds = 0;
        }
        if is_unheard
            || self
                .membership
                .roster
                .changes
                .iter()
                .any(Change::may_have_happened)
        {
            self.ask_for_lists(table);
        }

        let due = self
            .membership
            .lingering
            .extract_if(.., |_, at_us| *at_us <= now_us);
        for (node, _) in Vec::from_iter(due) {
            self.stop_spare(node);
        }
    }

    fn stop_spare(&mut self, node: NodeId) {
        self.membership.stopped.insert(node);
        if self.nodes[node.index()].is_up() {
            self.kill(node);
        }
    }

    fn start_member(&mut self, node: NodeId) {
        self.membership.lingering.remove(&node);
        self.nodes[node.index()].retry_health_check();
        if self.membership.stopped.contains(node) {
            self.membership.stopped.remove(node);
            self.restart(node);
        }
    }

    fn begin_change(&mut self, table: &MembershipTable, Change { node, kind, .. }: Change) {
        self.evidence.counts.add(obligation(kind.is_addition()), 0);
        if !kind.is_addition() {
            return;
        }

        self.membership.added.insert(node);
        self.membership.lingering.remove(&node);
        if table.start != Start::Always || kind == MemberChange::AddEmpty {
            self.stop_spare(node);
        }
        if kind == MemberChange::AddEmpty && self.nodes[node.index()].ends > 0 {
            self.membership.empty.insert(node);
            self.erase(node, None);
        }
        if table.start != Start::AfterAdd {
            self.start_member(node);
        }
    }

    /// Returns the nodes among some that can answer. One that is not healthy may still know the members.
    fn running(&self, nodes: NodeSet) -> Vec<NodeId> {
        let runs =
            |node: &NodeId| self.nodes[node.index()].is_up() && !self.nodes[node.index()].is_paused;
        nodes.iter().filter(runs).collect()
    }

    /// Chooses the member that gets a request: a leader at every second attempt, and otherwise each in turn.
    fn addressee(&self, change: &Change) -> Option<NodeId> {
        let members = self.running(self.membership.roster.members);
        let mut leaders = self.leaders();
        leaders.retain(|it| members.contains(it));

        let first = Draw::keyed(self.seed, Domain::Nemesis, change.node.index() as u64, 0)
            .index(self.nodes.len());
        let turn = if leaders.is_empty() {
            change.attempts
        } else {
            change.attempts / 2
        };
        let nodes = if leaders.is_empty() || change.attempts % 2 == 1 {
            members
        } else {
            leaders
        };
        Some(nodes[(first + turn).checked_rem(nodes.len())?])
    }

    fn send_changes(&mut self, table: &MembershipTable, now_us: u64) {
        for index in 0..self.membership.roster.changes.len() {
            let change = self.membership.roster.changes[index];
            let (node, is_addition) = (change.node, change.kind.is_addition());
            let is_starting = is_addition
                && table.start != Start::AfterAdd
                && !self.nodes[node.index()].is_healthy()
                && change
                    .began_us
                    .is_some_and(|it| now_us < it + START_WAIT_US);
            if is_starting || change.due_us.is_none_or(|it| it > now_us) {
                continue;
            }

            if is_addition && table.add.is_none() {
                // The start of the node is the request.
                self.membership
                    .roster
                    .answer(node, Answer::Accepted, now_us);
                self.membership.roster.changes[index].due_us = None;
                self.membership.lists.pause_us = 0;
            } else if let Some(asked) = self.addressee(&change)
                && let Some(request) = self.send(
                    table,
                    if is_addition { ADD } else { REMOVE },
                    asked,
                    Some(node),
                )
            {
                self.membership.requests.insert(node, request);
                self.membership.roster.changes[index].due_us = None;
            }
        }
    }

    fn read_answers(&mut self, table: &MembershipTable, now_us: u64) {
        for (node, mut request) in std::mem::take(&mut self.membership.requests) {
            let Some(answer) = self.poll_request(&mut request) else {
                self.membership.requests.insert(node, request);
                continue;
            };

            if answer == Answer::Accepted {
                let lists = &mut self.membership.lists;
                (lists.due_us, lists.pause_us, lists.idle_rounds) = (now_us, 0, 0);
            }
            if let Some(failed) = self.membership.roster.answer(node, answer, now_us) {
                self.record_failure(table, failed);
            }
        }
    }

    fn record_failure(&mut self, table: &MembershipTable, Change { node, kind, .. }: Change) {
        let change = kind.at(NodeSet::of(node)).to_string();
        self.ledger()
            .operator(&format!("the cluster has refused to {change}"));
        self.evidence.count(Effect::MemberChangesFailed, 1);
        let is_scheduled = !self.plan.schedule.is_empty();
        if is_scheduled || self.membership.roster.healed_us.is_some() {
            self.evidence.omit(Omission::MemberChangeRefused {
                change,
                is_scheduled,
            });
        }
        if kind.is_addition() && table.start != Start::Always {
            self.stop_spare(node);
        }
    }

    /// Begins a round of lists, if one is due.
    fn ask_for_lists(&mut self, table: &MembershipTable) {
        let now_us = self.now_us();
        let Membership { lists, roster, .. } = &mut self.membership;
        if !lists.in_flight.is_empty() || now_us < lists.due_us {
            return;
        }
        lists.pause_us = (2 * lists.pause_us).clamp(LIST_PAUSE_US.0, LIST_PAUSE_US.1);
        lists.due_us = now_us + lists.pause_us;
        lists.answers.clear();

        let nodes = roster.members.or(roster.changing());
        let idle_rounds = lists.idle_rounds;
        lists.idle_rounds += 1;
        let mut nodes = self.running(nodes);
        if idle_rounds > 0 && !nodes.is_empty() {
            nodes = vec![nodes[idle_rounds % nodes.len()]];
        }

        for node in nodes {
            let request = self.send(table, LIST, node, None);
            self.membership
                .lists
                .in_flight
                .extend(request.map(|it| (node, it)));
        }
    }

    fn read_lists(&mut self, table: &MembershipTable, now_us: u64) {
        let mut confirmed = None;
        for (node, mut request) in std::mem::take(&mut self.membership.lists.in_flight) {
            let Some(answer) = self.poll_request(&mut request) else {
                self.membership.lists.in_flight.insert(node, request);
                continue;
            };
            // Before the run, a kept process would only make each snapshot larger.
            if self.has_begun && request.requester.is_ready {
                self.membership
                    .lists
                    .requesters
                    .insert(node, request.requester);
            }

            match answer {
                Answer::Refused | Answer::Unknown => {}
                Answer::Accepted => {
                    let (listed, ids) = self.read_list(table, &request.output.unwrap_or_default());
                    let membership = &mut self.membership;
                    membership.lists.answers.push((node, listed));
                    membership.lists.latest.insert(node, listed);
                    if listed != membership.roster.members && membership.lists.idle_rounds > 1 {
                        (membership.lists.due_us, membership.lists.idle_rounds) = (now_us, 0);
                    }
                    let answers = &membership.lists.answers;
                    if membership.roster.agreed(answers, membership.stopped) == Some(listed) {
                        (confirmed, membership.lists.agreed) = (Some(listed), Some(listed));
                        membership.ids.extend(ids);
                    }
                }
            }
        }
        let Some(listed) = confirmed else {
            return;
        };

        for node in self.membership.roster.confirm(listed).iter() {
            self.record_change(table, node, now_us);
        }

        // A node may know the list long before it can serve, so during the faults only its clients count, if it has any.
        let is_healed = self.membership.roster.healed_us.is_some();
        for (node, its_list) in self.membership.lists.answers.clone() {
            if its_list == listed && (is_healed || !self.plan.client_nodes().contains(&node)) {
                self.note_joined(node, false);
            }
        }
        if !is_healed {
            self.membership.lists.in_flight.clear();
        }
    }

    /// Records that a node has joined or left.
    fn record_change(&mut self, table: &MembershipTable, node: NodeId, now_us: u64) {
        let members = self.membership.roster.members;
        let is_addition = members.contains(node);
        let (verb, effect) = if is_addition {
            ("joined", Effect::MembersAdded)
        } else {
            ("left", Effect::MembersRemoved)
        };
        self.ledger()
            .operator(&format!("{node} has {verb}; the members are {members}"));
        self.evidence.count(effect, 1);
        self.evidence.counts.add(obligation(is_addition), 1);

        // That request may have been a repetition.
        if self.membership.requests.remove(&node).is_some() {
            self.membership.roster.doubtful.insert(node);
        }
        if is_addition {
            // A shrunk script may have no operation for it.
            if !self.tolerance.is_scripted {
                self.evidence.counts.add(Obligation::NewMemberServed, 0);
            }
            self.membership.added.insert(node);
            self.membership.joining.insert(node);
            self.start_member(node);
        } else {
            self.membership.joining.remove(node);
            if table.start != Start::Always {
                self.membership.lingering.insert(node, now_us + LINGER_US);
            }
        }
    }
}
