//! A cluster that tests of properties control step by step: a test says what the nodes do, and the script observes it.

use std::fmt;
use std::ops::Deref;

use tribunal_histories::{
    Cause, Claim, Digest, Facet, GroupView, InputView, LogRecord, LogView, Logs, MessageView,
    NodeId, NodeSet, Observation, PeerProgress, PendingRead, Role, View, Voters, VotersRecord,
};

use super::sequence::{Directed, Words};
use super::{Monitor, Violation};

pub(super) const N1: NodeId = NodeId(0);
pub(super) const N2: NodeId = NodeId(1);
pub(super) const N3: NodeId = NodeId(2);

#[derive(Clone, Debug, Default)]
pub(super) struct ActorLog {
    start: u64,
    base: LogRecord,
    records: Vec<LogRecord>,
}

impl ActorLog {
    pub(super) fn view(&self) -> LogView<'_> {
        LogView {
            start: self.start,
            base: self.base,
            records: &self.records,
        }
    }

    /// Appends one entry for each character of `payloads`.
    pub(super) fn append(&mut self, term: u64, payloads: &str) {
        for payload in payloads.chars() {
            let prefix = self.view().last().prefix.then(&(term, payload));
            self.records.push(LogRecord { term, prefix });
        }
    }

    /// Removes all entries above an index.
    pub(super) fn truncate(&mut self, index: u64) {
        self.records.truncate((index - self.start) as usize);
    }

    /// Compacts all entries up to an index.
    pub(super) fn compact(&mut self, index: u64) {
        self.base = self.view().at(index).unwrap();
        self.records.drain(..(index - self.start) as usize);
        self.start = index;
    }
}

/// What a node shows, and the part of it that is on its disk.
#[derive(Clone, Debug, Default)]
pub(super) struct Actor {
    pub(super) role: Role,
    pub(super) term: u64,
    pub(super) voted_for: Option<NodeId>,
    pub(super) log: ActorLog,
    pub(super) commit_index: u64,
    pub(super) applied_index: u64,
    pub(super) state: Digest,
    pub(super) peers: Vec<PeerProgress>,
    pub(super) leader: Option<NodeId>,
    pub(super) initial: Voters,
    /// The configurations in its log.
    pub(super) changes: Vec<VotersRecord>,
    /// The configuration by which it acts, if that is not the last one in its log.
    pub(super) acts_by: Option<Voters>,
    pub(super) reads: Vec<PendingRead>,
    pub(super) lease: bool,
    /// The members of its view, if it is the primary of a protocol with views.
    pub(super) members: Option<NodeSet>,
    /// The round of the last read that it has answered as a primary.
    pub(super) served_round: u64,
    pub(super) disk: ActorDisk,
}

/// The disk of a node, which survives a crash.
#[derive(Clone, Debug, Default)]
pub(super) struct ActorDisk {
    pub(super) term: u64,
    pub(super) voted_for: Option<NodeId>,
    pub(super) log: ActorLog,
}

impl Actor {
    pub(super) fn follow(&mut self, term: u64) {
        if term != self.term {
            self.voted_for = None;
        }
        self.term = term;
        self.role = Role::Follower;
        self.peers.clear();
    }

    pub(super) fn append(&mut self, payloads: &str) {
        self.log.append(self.term, payloads);
    }

    /// Appends a configuration.
    pub(super) fn change(&mut self, voters: Voters) {
        self.append("c");
        let index = self.log.view().last_index();
        self.changes.push(VotersRecord { index, voters });
    }

    /// Applies entries up to an index, which leads to a state.
    pub(super) fn apply(&mut self, index: u64, state: Digest) {
        self.applied_index = index;
        self.state = state;
    }

    fn voters(&self) -> Voters {
        let last = self.changes.last().map(|change| change.voters);
        self.acts_by.or(last).unwrap_or(self.initial)
    }
}

impl Acted for Actor {
    fn view(&self, _cause: Cause) -> View<'_> {
        let group = Facet::Group(GroupView {
            leader: self.leader,
            initial: self.initial,
            changes: &self.changes,
            voters: self.voters(),
            reads: &self.reads,
            lease: self.lease,
        });
        View {
            role: self.role,
            term: self.term,
            voted_for: self.voted_for,
            log: self.log.view(),
            commit_index: self.commit_index,
            applied_index: self.applied_index,
            peers: &self.peers,
            state: self.state,
            facet: self.members.map_or(group, |members| Facet::Primary {
                members,
                served_round: self.served_round,
            }),
        }
    }

    fn log(&self) -> LogView<'_> {
        self.log.view()
    }

    fn durable_log(&self) -> LogView<'_> {
        self.disk.log.view()
    }
}

/// Assertions for tests, which the scripts of all protocols use.
impl Monitor {
    #[track_caller]
    pub(super) fn assert_holds(&self) {
        assert_eq!(self.violations(), &[]);
    }

    /// Asserts that the last observation broke this property and no other.
    #[track_caller]
    pub(super) fn assert_breaks(&self, property: &str) -> &Violation {
        let [violation] = self.violations() else {
            panic!("one violation was expected: {:#?}", self.violations());
        };
        assert_eq!(violation.property, property, "{violation}");
        violation
    }

    /// Asserts that nothing is broken, and that a property was tested this many times.
    #[track_caller]
    pub(super) fn assert_tested(&self, property: &str, times: u64) {
        self.assert_holds();
        assert_eq!(self.times_exercised(property), times);
    }

    /// Returns how often a property was tested.
    pub(super) fn times_exercised(&self, property: &str) -> u64 {
        let mut exercises = self.exercised();
        let exercise = exercises.find(|exercise| exercise.property == property);
        exercise.unwrap().count
    }
}

/// A node that a test controls.
pub(super) trait Acted: Clone + fmt::Debug {
    /// Returns what it shows. After a crash that may be less than it has.
    fn view(&self, cause: Cause) -> View<'_>;

    /// Returns its log, if it has one.
    fn log(&self) -> LogView<'_> {
        LogView::default()
    }

    /// Returns the part of the log that is on its disk.
    fn durable_log(&self) -> LogView<'_> {
        LogView::default()
    }
}

/// The nodes, and the input of the next step.
#[derive(Clone, Debug)]
struct Actors<A>(Vec<A>, Option<InputView>);

impl<A: Acted> Logs for Actors<A> {
    fn nodes(&self) -> usize {
        self.0.len()
    }

    fn log(&self, node: NodeId) -> LogView<'_> {
        self.0[node.index()].log()
    }

    fn durable_log(&self, node: NodeId) -> LogView<'_> {
        self.0[node.index()].durable_log()
    }

    fn input(&self, _node: NodeId) -> Option<InputView> {
        self.1
    }
}

/// A cluster and the monitor that watches it.
#[derive(Clone, Debug)]
pub(super) struct Script<A = Actor> {
    actors: Actors<A>,
    pub(super) monitor: Monitor,
}

impl<A> Deref for Script<A> {
    type Target = Monitor;

    fn deref(&self) -> &Monitor {
        &self.monitor
    }
}

impl<A: Acted> Script<A> {
    /// Boots a cluster.
    pub(super) fn boot(monitor: Monitor, actors: Vec<A>) -> Self {
        let actors = Actors(actors, None);
        let mut script = Self { actors, monitor };
        for node in script.nodes() {
            script.observe(node, Cause::Boot, &[]);
        }
        script
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<A> {
        NodeId::all(self.actors.0.len())
    }

    pub(super) fn observe(&mut self, node: NodeId, cause: Cause, sent: &[MessageView]) {
        self.monitor.observe(&Observation {
            node,
            cause,
            view: self.actors.0[node.index()].view(cause),
            sent,
            logs: &self.actors,
        });
        self.actors.1 = None;
    }

    /// Sets the input of the next step.
    pub(super) fn give(&mut self, input: InputView) {
        self.actors.1 = Some(input);
    }

    pub(super) fn actor(&mut self, node: NodeId) -> &mut A {
        &mut self.actors.0[node.index()]
    }

    /// Makes a node take a step.
    pub(super) fn step(&mut self, node: NodeId, change: impl FnOnce(&mut A)) {
        self.step_and_send(node, change, &[]);
    }

    /// Makes a node take a step and send messages.
    pub(super) fn step_and_send(
        &mut self,
        node: NodeId,
        change: impl FnOnce(&mut A),
        sent: &[MessageView],
    ) {
        change(self.actor(node));
        self.observe(node, Cause::Step, sent);
    }

    /// Makes a node claim something to another.
    pub(super) fn send(&mut self, node: NodeId, to: NodeId, of: Claim) {
        self.observe(node, Cause::Step, &[claim(to, of)]);
    }

    /// Crashes a node, changes it, and starts it again.
    pub(super) fn crash(&mut self, node: NodeId, change: impl FnOnce(&mut A)) {
        change(self.actor(node));
        self.observe(node, Cause::Crash, &[]);
        self.observe(node, Cause::Boot, &[]);
    }
}

impl Script {
    /// Boots a Raft cluster.
    pub(super) fn raft(nodes: usize) -> Self {
        Self::of("raft", nodes)
    }

    /// Boots a cluster of a protocol that has logs.
    pub(super) fn of(protocol: &str, nodes: usize) -> Self {
        let actor = Actor {
            initial: Voters::of(NodeSet::all(nodes)),
            ..Actor::default()
        };
        Self::boot(Monitor::of(protocol).unwrap(), vec![actor; nodes])
    }

    /// Makes a node say that it would vote for another.
    pub(super) fn would_vote(&mut self, node: NodeId, term: u64, candidate: NodeId) {
        self.send(node, candidate, Claim::WouldVote { term });
    }

    /// Sends a leader a read, which must see everything up to an index.
    pub(super) fn ask(&mut self, node: NodeId, index: u64) {
        let read = PendingRead {
            client: 0,
            sequence: 1,
            key: 0,
            index,
            round: 1,
        };
        self.step(node, |leader| leader.reads.push(read));
    }

    /// Makes a leader answer the read.
    fn answer(&mut self, node: NodeId, index: u64) {
        let term = self.actor(node).term;
        let served = Claim::ReadServed {
            client: 0,
            sequence: 1,
            term,
            index,
        };
        self.step_and_send(node, |leader| leader.reads.clear(), &[claim(node, served)]);
    }

    /// Writes everything that a node has in memory to its disk.
    pub(super) fn sync(&mut self, node: NodeId) {
        self.sync_and_send(node, &[]);
    }

    /// Writes everything that a node has in memory to its disk, and sends the messages that waited for it.
    pub(super) fn sync_and_send(&mut self, node: NodeId, sent: &[MessageView]) {
        let actor = self.actor(node);
        actor.disk = ActorDisk {
            term: actor.term,
            voted_for: actor.voted_for,
            log: actor.log.clone(),
        };
        self.observe(node, Cause::Sync, sent);
    }

    /// Crashes a node and starts it again from its disk.
    pub(super) fn restart(&mut self, node: NodeId) {
        self.restart_with(node, |_| ());
    }

    /// Crashes a node and starts it again from its disk, with a change.
    pub(super) fn restart_with(&mut self, node: NodeId, change: impl FnOnce(&mut Actor)) {
        let actor = self.actor(node);
        let disk = actor.disk.clone();
        *actor = Actor {
            term: disk.term,
            voted_for: disk.voted_for,
            log: disk.log.clone(),
            disk,
            initial: actor.initial,
            changes: actor.changes.clone(),
            ..Actor::default()
        };
        self.observe(node, Cause::Crash, &[]);
        change(self.actor(node));
        self.observe(node, Cause::Boot, &[]);
    }

    /// Makes a node grant a vote, durably.
    pub(super) fn grant(&mut self, node: NodeId, term: u64, candidate: NodeId) {
        self.step(node, |voter| {
            voter.follow(term);
            voter.voted_for = Some(candidate);
        });
        self.sync_and_send(node, &[grant(term, candidate)]);
    }

    /// Makes a node win an election with its own vote and those of others.
    pub(super) fn elect(&mut self, node: NodeId, term: u64, voters: &[NodeId]) {
        self.step(node, |candidate| {
            candidate.follow(term);
            candidate.role = Role::Candidate;
            candidate.voted_for = Some(node);
        });
        self.sync(node);
        for &voter in voters {
            self.grant(voter, term, node);
        }
        self.lead(node);
    }

    /// Turns a candidate into the leader.
    pub(super) fn lead(&mut self, node: NodeId) {
        let nodes = self.nodes().count();
        self.step(node, |leader| {
            leader.role = Role::Leader;
            let next_index = leader.log.view().last_index() + 1;
            let match_index = 0;
            let progress = PeerProgress {
                match_index,
                next_index,
            };
            leader.peers = vec![progress; nodes];
        });
    }

    /// Copies a leader's log to followers, which acknowledge it once it is on their disks.
    pub(super) fn replicate(&mut self, leader: NodeId, followers: &[NodeId]) {
        self.sync(leader);
        let Actor {
            term, log, changes, ..
        } = self.actor(leader).clone();
        for &follower in followers {
            self.step(follower, |actor| {
                actor.follow(term);
                actor.log = log.clone();
                actor.changes = changes.clone();
                actor.commit_index = actor.commit_index.max(log.start);
            });
            self.sync(follower);
            self.count(leader, follower, log.view().last_index());
        }
    }

    /// Makes a leader learn that a follower's log matches its own up to an index.
    pub(super) fn count(&mut self, leader: NodeId, follower: NodeId, match_index: u64) {
        let next_index = match_index + 1;
        self.step(leader, |leader| {
            leader.peers[follower.index()] = PeerProgress {
                match_index,
                next_index,
            };
        });
    }

    /// Makes a node learn that the entries up to an index are committed.
    pub(super) fn commit(&mut self, node: NodeId, index: u64) {
        self.step(node, |actor| actor.commit_index = index);
    }

    /// Boots `nodes` nodes. n1 leads term 1 and has committed one entry for each character of `payloads`, and all nodes
    /// hold them.
    pub(super) fn with_committed(nodes: usize, payloads: &str) -> Self {
        let mut script = Self::raft(nodes);
        let others: Vec<_> = NodeId::all(nodes).skip(1).collect();
        script.elect(N1, 1, &others);
        script.step(N1, |leader| leader.append(payloads));
        script.replicate(N1, &others);
        script.commit(N1, payloads.len() as u64);
        script
    }
}

impl Directed for Actor {
    fn boot(kind: &str, words: &mut Words<'_>) -> Option<Script> {
        match kind {
            "cluster" => Some(Script::raft(words.take())),
            "committed" => {
                let payloads = words.word();
                Some(Script::with_committed(words.take(), payloads))
            }
            "voters" => {
                let voters = Voters::of(words.list().into_iter().collect());
                let mut script = Script::raft(words.take());
                for node in script.nodes() {
                    script.step(node, |actor| actor.initial = voters);
                }
                Some(script)
            }
            "replicas" => Some(Script::of("primary_backup", words.take())),
            _ => None,
        }
    }

    fn act(script: &mut Script, verb: &str, words: &mut Words<'_>) -> Option<()> {
        let node = words.take();
        match verb {
            "wins" => script.elect(node, words.take(), &words.list()),
            "votes" => script.grant(node, words.take(), words.take()),
            "would-vote" => script.would_vote(node, words.take(), words.take()),
            "leads" => script.lead(node),
            "hands-over" => {
                let term = script.actor(node).term;
                let message = MessageView::of(words.take(), term, vec![Claim::HandedOver]);
                script.observe(node, Cause::Step, &[message]);
            }
            "replicates" => script.replicate(node, &words.list()),
            "counts" => script.count(node, words.take(), words.take()),
            "commits" => script.commit(node, words.take()),
            "is-asked" => script.ask(node, words.take()),
            "answers" => script.answer(node, words.take()),
            "syncs" => script.sync(node),
            "syncs-vote" => {
                let vote = grant(words.take(), words.take());
                script.sync_and_send(node, &[vote]);
            }
            "syncs-message" => {
                let (term, to) = (words.take(), words.take());
                let message = MessageView {
                    grants_vote: false,
                    ..grant(term, to)
                };
                script.sync_and_send(node, &[message]);
            }
            "restarts" => script.restart(node),
            // This changes the disk without the node's knowledge, and nobody sees it yet.
            "disk-log" => script.actor(node).disk.log.truncate(words.take()),
            "disk-term" => script.actor(node).disk.term = words.take(),
            "disk-vote" => script.actor(node).disk.voted_for = words.option(),
            "begins-with" => {
                script.actor(node).initial = Voters::of(words.list().into_iter().collect());
            }
            "takes-log" => script.actor(node).log = script.actor(words.take()).log.clone(),
            _ => return script.act_as_replica(node, verb, words),
        }
        Some(())
    }

    fn change(&mut self, verb: &str, words: &mut Words<'_>) -> Option<()> {
        let mut voters = || Voters::of(words.list().into_iter().collect());
        match verb {
            "voters" => self.change(voters()),
            "joint-voters" => {
                let (outgoing, incoming) = (voters(), voters());
                self.change(Voters::joint(outgoing.all(), incoming.all()));
            }
            "voters-at" => {
                let index = words.take();
                let voters = Voters::of(words.list().into_iter().collect());
                self.changes.push(VotersRecord { index, voters });
            }
            "act-by" => self.acts_by = Some(voters()),
            "no-changes" => self.changes.clear(),
            "role" => {
                self.role = match words.word() {
                    "pre-candidate" => Role::PreCandidate,
                    "candidate" => Role::Candidate,
                    "leader" => Role::Leader,
                    _ => return None,
                }
            }
            "follow" => self.follow(words.take()),
            "now-in" => self.term = words.take(),
            "vote-for" => self.voted_for = words.option(),
            "leader" => self.leader = words.option(),
            "lease" => self.lease = words.word() == "yes",
            "append" => self.append(words.word()),
            "entries" => self.log.append(words.take(), words.word()),
            "truncate" => self.log.truncate(words.take()),
            "compact" => self.log.compact(words.take()),
            "empty-log" => self.log = ActorLog::default(),
            "commit" => self.commit_index = words.take(),
            "applied" => self.applied_index = words.take(),
            "apply" => self.apply(words.take(), Digest(words.take())),
            "next-index" => {
                let peer: NodeId = words.take();
                self.peers[peer.index()].next_index = words.take();
            }
            "match-index" => {
                let peer: NodeId = words.take();
                self.peers[peer.index()].match_index = words.take();
            }
            _ => return None,
        }
        Some(())
    }
}

/// Creates a message that grants a vote.
pub(super) fn grant(term: u64, to: NodeId) -> MessageView {
    MessageView {
        to,
        term,
        grants_vote: true,
        claims: Vec::new(),
    }
}

/// Creates a message that claims something.
pub(super) fn claim(to: NodeId, claim: Claim) -> MessageView {
    MessageView {
        to,
        term: 0,
        grants_vote: false,
        claims: vec![claim],
    }
}
