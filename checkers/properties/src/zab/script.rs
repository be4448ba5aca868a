//! A ZAB cluster that tests of its properties control step by step.

use tribunal_histories::{
    Cause, Claim, Digest, Facet, HistoryClaim, LogRecord, LogView, MessageView, NodeId, Phase,
    PrimariesView, Quorum, Role, View, Zxid,
};

use crate::Monitor;
use crate::script::{Acted, Script};
use crate::sequence::{Directed, Pair, Words};

/// What a node shows, and the part of it that survives a crash.
#[derive(Clone, Debug, Default)]
pub(super) struct ZabActor {
    role: Role,
    pub(super) accepted: u64,
    pub(super) current: u64,
    phase: Phase,
    epoch: u64,
    records: Vec<LogRecord>,
    zxids: Vec<Zxid>,
    pub(super) applied_index: u64,
    pub(super) state: Digest,
    pub(super) deliveries: u64,
    disk: ZabDisk,
}

#[derive(Clone, Debug, Default)]
struct ZabDisk {
    epochs: (u64, u64),
    records: Vec<LogRecord>,
    zxids: Vec<Zxid>,
}

impl ZabActor {
    /// Appends a transaction to the history.
    pub(super) fn append(&mut self, epoch: u64, counter: u64) {
        let zxid = Zxid { epoch, counter };
        let prefix = self
            .records
            .last()
            .map_or_else(Digest::default, |last| last.prefix);
        let (term, prefix) = (epoch, prefix.then(&zxid));
        self.records.push(LogRecord { term, prefix });
        self.zxids.push(zxid);
    }

    pub(super) fn truncate(&mut self, length: usize) {
        self.records.truncate(length);
        self.zxids.truncate(length);
    }

    /// Enters the broadcast phase of an epoch.
    pub(super) fn follow(&mut self, epoch: u64) {
        self.accepted = self.accepted.max(epoch);
        self.current = self.current.max(epoch);
        (self.role, self.phase, self.epoch) = (Role::Follower, Phase::Broadcast, epoch);
    }

    /// Delivers up to an index.
    pub(super) fn deliver(&mut self, index: u64) {
        (self.applied_index, self.deliveries) = (index, index);
        let last = index
            .checked_sub(1)
            .and_then(|position| self.records.get(position as usize));
        self.state = last.map_or_else(Digest::default, |record| record.prefix);
    }

    fn sync(&mut self) {
        self.disk = ZabDisk {
            epochs: (self.accepted, self.current),
            records: self.records.clone(),
            zxids: self.zxids.clone(),
        };
    }
}

impl Acted for ZabActor {
    fn view(&self, _cause: Cause) -> View<'_> {
        View {
            role: self.role,
            term: self.accepted,
            log: log(&self.records),
            commit_index: self.applied_index,
            applied_index: self.applied_index,
            state: self.state,
            facet: Facet::Primaries(PrimariesView {
                accepted_epoch: self.accepted,
                current_epoch: self.current,
                phase: self.phase,
                epoch: self.epoch,
                deliveries: self.deliveries,
                zxids: &self.zxids,
                quorum: Some(&Quorum::Majority),
            }),
            ..View::default()
        }
    }

    fn log(&self) -> LogView<'_> {
        log(&self.records)
    }

    fn durable_log(&self) -> LogView<'_> {
        log(&self.disk.records)
    }
}

fn log(records: &[LogRecord]) -> LogView<'_> {
    LogView {
        records,
        ..LogView::default()
    }
}

/// A ZAB cluster.
pub(super) type ZabScript = Script<ZabActor>;

/// Creates a claim about the transaction `epoch:counter` at an index. The claim is made in the same epoch.
pub(super) fn claim(epoch: u64, counter: u64, index: u64) -> HistoryClaim {
    HistoryClaim {
        epoch,
        zxid: Zxid { epoch, counter },
        index,
    }
}

impl ZabScript {
    /// Boots a cluster.
    pub(super) fn zab(nodes: usize) -> Self {
        Self::with_disks(nodes, &[])
    }

    /// Boots a cluster in which every disk has these transactions.
    pub(super) fn with_disks(nodes: usize, zxids: &[(u64, u64)]) -> Self {
        let mut actor = ZabActor::default();
        for (epoch, counter) in zxids {
            actor.append(*epoch, *counter);
        }
        actor.sync();
        Self::boot(Monitor::of("zab").unwrap(), vec![actor; nodes])
    }

    /// Writes everything that a node has in memory to its disk.
    pub(super) fn sync(&mut self, node: NodeId) {
        self.actor(node).sync();
        self.observe(node, Cause::Sync, &[]);
    }

    /// Makes a node promise to take part in an epoch.
    pub(super) fn promise(&mut self, node: NodeId, epoch: u64, leader: NodeId) {
        self.step(node, |actor| actor.accepted = epoch);
        self.actor(node).sync();
        let promise = MessageView {
            to: leader,
            term: epoch,
            grants_vote: true,
            claims: Vec::new(),
        };
        self.observe(node, Cause::Sync, &[promise]);
    }

    /// Crashes a node and starts it again from its disk.
    pub(super) fn restart(&mut self, node: NodeId) {
        self.crash(node, |actor| {
            let disk = actor.disk.clone();
            *actor = ZabActor {
                accepted: disk.epochs.0,
                current: disk.epochs.1,
                records: disk.records.clone(),
                zxids: disk.zxids.clone(),
                disk,
                ..ZabActor::default()
            };
        });
    }

    /// Makes a node the established leader of an epoch. `followers` take over its history, and all deliver it.
    pub(super) fn establish(&mut self, node: NodeId, epoch: u64, followers: &[NodeId]) {
        self.step(node, |leader| {
            let length = leader.records.len() as u64;
            leader.follow(epoch);
            leader.role = Role::Leader;
            leader.deliver(length);
        });
        self.sync(node);
        let leader = self.actor(node).clone();
        for &follower in followers {
            self.step(follower, |actor| {
                (actor.records, actor.zxids) = (leader.records.clone(), leader.zxids.clone());
                actor.follow(epoch);
                actor.deliver(leader.applied_index);
            });
            self.sync(follower);
        }
    }

    /// Makes a primary broadcast its next transaction, which `followers` accept.
    pub(super) fn broadcast(&mut self, primary: NodeId, followers: &[NodeId]) {
        let leader = self.actor(primary);
        let epoch = leader.epoch;
        let last = leader.zxids.last().filter(|last| last.epoch == epoch);
        let counter = last.map_or(1, |last| last.counter + 1);
        for node in [&[primary], followers].concat() {
            self.step(node, |actor| actor.append(epoch, counter));
            self.sync(node);
        }
    }

    /// Makes a node deliver up to an index.
    pub(super) fn deliver(&mut self, node: NodeId, index: u64) {
        self.step(node, |actor| actor.deliver(index));
    }
}

impl Directed for ZabActor {
    fn boot(kind: &str, words: &mut Words<'_>) -> Option<ZabScript> {
        let nodes = words.take();
        match kind {
            "cluster" => Some(Script::zab(nodes)),
            "disks" => {
                let zxids = words.list().into_iter();
                let zxids = zxids.map(|Pair(epoch, counter)| (epoch, counter));
                Some(Script::with_disks(nodes, &zxids.collect::<Vec<_>>()))
            }
            _ => None,
        }
    }

    fn act(script: &mut ZabScript, verb: &str, words: &mut Words<'_>) -> Option<()> {
        let node = words.take();
        match verb {
            "leads" => script.establish(node, words.take(), &words.list()),
            "broadcasts" => script.broadcast(node, &words.list()),
            "delivers" => script.deliver(node, words.take()),
            "restarts" => script.restart(node),
            "syncs" => script.sync(node),
            "promises" => script.promise(node, words.take(), words.take()),
            "has-epochs-on-disk" => script.actor(node).disk.epochs = (words.take(), words.take()),
            "elects" => {
                let (leader, round, current, Pair(epoch, counter)) =
                    (words.take(), words.take(), words.take(), words.take());
                let (history, is_looking) = ((current, Zxid { epoch, counter }), true);
                script.actor(node).role = Role::PreCandidate;
                script.send(
                    node,
                    leader,
                    Claim::Elects {
                        round,
                        leader,
                        history,
                        is_looking,
                    },
                );
            }
            "looks" => script.step(node, |actor| {
                (actor.role, actor.phase) = (Role::PreCandidate, Phase::Election);
            }),
            "wins" => script.step(node, |actor| actor.role = Role::Candidate),
            "reports" => script.send(node, words.take(), Claim::ReportsEpoch(words.take())),
            "joins" => {
                let (to, term, current, Pair(epoch, counter)) =
                    (words.take(), words.take(), words.take(), words.take());
                let promise = MessageView {
                    to,
                    term,
                    grants_vote: true,
                    claims: vec![Claim::ReportsHistory(current, Zxid { epoch, counter })],
                };
                script.step_and_send(
                    node,
                    |actor| actor.accepted = actor.accepted.max(term),
                    &[promise],
                );
            }
            "tells" => {
                let (to, verb) = (words.take(), words.word());
                let about = claim(words.take(), words.take(), words.take());
                let claim = match verb {
                    "leads" => Claim::Leads(about),
                    "follows" => Claim::Follows(about),
                    "broadcasts" => Claim::Broadcasts(about),
                    "stored" => Claim::Stored(about),
                    "commits" => Claim::Commits(about),
                    _ => return None,
                };
                script.send(node, to, claim);
            }
            _ => return None,
        }
        Some(())
    }

    fn change(&mut self, verb: &str, words: &mut Words<'_>) -> Option<()> {
        match verb {
            "append" => {
                let Pair(epoch, counter) = words.take();
                self.append(epoch, counter);
            }
            "truncate" => self.truncate(words.take()),
            "follow" => self.follow(words.take()),
            "epochs" => (self.accepted, self.current) = (words.take(), words.take()),
            "discovery" => (self.role, self.phase) = (Role::Follower, Phase::Discovery),
            "synchronization" => self.phase = Phase::Synchronization,
            "current" => self.current = words.take(),
            "applied" => self.applied_index = words.take(),
            "deliver" => self.deliver(words.take()),
            "deliveries" => self.deliveries = words.take(),
            "other-state" => self.state = Digest::default().then("something else"),
            _ => return None,
        }
        Some(())
    }
}
