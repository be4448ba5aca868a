//! A node of raft-rs, in an application that follows the crate's documentation.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use protobuf::Message as _;
use tribunal::protocol_events::{NodeId, Payload, RaftEvent, Role};
use tribunal_histories::View;
use tribunal_protocols::actor::{Answer, Request};
use tribunal_protocols::rules::Rules;
use tribunal_protocols::state_machine::{Action, Output};

use super::raft::eraftpb::Message;
use super::raft::{self, ReadOnlyOption, StateRole};
use super::{BLOCKS, NAME, RawNode, Ready, Store};
use crate::application::{Application, Input};
use crate::journal::{Journal, State};
use crate::raft_rs::config::{Config, Misuse, Reads};
use crate::raft_rs::disk::{Change, Disk, Entry, HardState, Snapshot};
use crate::raft_rs::events::Status;
use crate::recalled::{Library, Recalled};
use crate::wire::{Says, Wire, node_of, number_of};

/// See the [module](self).
pub(crate) struct RaftRs {
    node: RawNode<Store>,
    config: Config,
    /// The last entry that was applied.
    applied: u64,
    /// The random number of the first tick since the election timer last started.
    drawn: u64,
    /// The number of reads that were requested.
    read_count: u64,
    /// Reads that the library is working on, by their contexts.
    reads: BTreeMap<Vec<u8>, Request>,
    /// Reads that wait until an entry is applied.
    due_reads: Vec<(u64, Request)>,
    unsynced: VecDeque<Unsynced>,
}

/// A `Ready` that is not on disk yet.
struct Unsynced {
    number: u64,
    /// The number of journal changes that must be on disk for it.
    changes: u64,
    /// The index of the snapshot in it. The library may be told that a snapshot is applied only after it is on disk.
    snapshot: Option<u64>,
}

/// Converts a number of ticks to the library's type.
fn ticks(count: u64) -> usize {
    usize::try_from(count).unwrap_or(usize::MAX)
}

/// Describes a message in words, and returns its receiver.
fn wire(message: &Message) -> (NodeId, Wire) {
    let (kind, term) = (message.get_msg_type(), message.get_term());
    let name = format!("{kind:?}");
    let mut text = format!("{} t{term}", name.strip_prefix("Msg").unwrap_or(&name));
    let (index, log_term) = (message.get_index(), message.get_log_term());
    if (log_term, index) != (0, 0) {
        text += &format!(" at {index}@{log_term}");
    }
    if !message.get_entries().is_empty() {
        text += &format!(" +{}", message.get_entries().len());
    }
    if message.get_commit() > 0 {
        text += &format!(" commit {}", message.get_commit());
    }
    if message.get_reject() {
        text += " refused";
    }

    let wire = Wire {
        text,
        term,
        says: Says::Nothing,
        place: (0, 0),
        bytes: message.write_to_bytes().expect("a message has bytes"),
    };
    let to = node_of(message.get_to()).expect("the library sends to members");
    (to, wire)
}

impl RaftRs {
    /// Replaces the library's election timeout by ours.
    fn settle(&mut self) {
        let least = self.config.election_ticks;
        let timeout = ticks(least + self.drawn % least);
        self.node.raft.set_randomized_election_timeout(timeout);
    }

    fn give(&mut self, input: Input, application: &mut Application<Disk>) {
        match input {
            Input::Message(_, message) => {
                let message = Message::parse_from_bytes(&message.bytes);
                // If the library rejects a message, it is late or for another node.
                let _ = self
                    .node
                    .step(message.expect("the bytes are those of a message"));
            }
            Input::Tick(drawn) => {
                // The library chooses a new election timeout when its election timer starts again. Here the simulator
                // has already chosen it.
                if self.node.raft.election_elapsed == 0 {
                    self.drawn = drawn;
                    self.settle();
                }
                self.node.tick();
            }
            Input::Request(request) => self.serve(request, application),
            Input::Synced(_) => {}
        }
        self.settle();
    }

    fn serve(&mut self, request: Request, application: &mut Application<Disk>) {
        let raft = &self.node.raft;
        let leads = raft.state == StateRole::Leader;
        let is_index_read =
            request.command.action == Action::Read && self.config.reads != Reads::Log;
        if is_index_read && self.config.follower_reads {
            let context = format!("{:?}.{}", request.client, request.sequence).into_bytes();
            self.reads.insert(context.clone(), request);
            return self.node.read_index(context);
        }
        if !leads && !self.config.forwards {
            return application.reply(request, Answer::Elsewhere(node_of(raft.leader_id)));
        }
        if is_index_read && leads {
            self.read_count += 1;
            let context = format!("{}.{}", raft.term, self.read_count).into_bytes();
            self.reads.insert(context.clone(), request);
            return self.node.read_index(context);
        }
        let data = serde_json::to_vec(&request).expect("a request is plain data");
        let result = self.node.propose(Vec::new(), data);
        application.proposed(request, result.is_ok());
    }

    /// Tells the library what is on disk.
    fn acknowledge(&mut self, synced: u64) {
        let is_synced = |ready: &mut Unsynced| ready.changes <= synced;
        while let Some(ready) = self.unsynced.pop_front_if(is_synced) {
            self.node.on_persist_ready(ready.number);
            if let Some(index) = ready.snapshot {
                self.node.advance_apply_to(index);
            }
        }
    }

    fn write(&mut self, change: Change, application: &mut Application<Disk>) {
        // These events wait for the write below.
        application.emit_change(self.status(), &change);
        if change != Change::default() {
            self.node.mut_store().disk.change(&change);
            application.write(change);
        }
    }

    /// Does what the library asks for.
    fn carry_out(&mut self, ready: Ready, application: &mut Application<Disk>) {
        application.send(ready.messages().iter().map(wire));
        let data = ready.snapshot().get_data();
        let snapshot: Option<Snapshot> = (!data.is_empty())
            .then(|| serde_json::from_slice(data).expect("the storage put a snapshot there"));
        if let Some(snapshot) = &snapshot {
            application.machine = (*snapshot.machine).clone();
            self.applied = snapshot.index;
        }
        let mut unsynced = Unsynced {
            number: ready.number(),
            changes: (self.unsynced.back()).map_or(application.synced, |last| last.changes),
            snapshot: snapshot.as_ref().map(|snapshot| snapshot.index),
        };
        let has = |misuse: Misuse| self.config.bugs.contains(misuse.into());
        let entries = ready.entries().iter().map(|entry| Entry {
            term: entry.get_term(),
            data: Arc::from(entry.get_data()),
        });
        let first = ready.entries().first().map(|entry| entry.get_index());
        let hard = ready.hs().filter(|_| !has(Misuse::HardStateForgotten));
        let change = Change {
            snapshot,
            entries: first.map(|first| (first, entries.collect())),
            hard: hard.map(|hard| HardState {
                term: hard.get_term(),
                vote: hard.get_vote(),
                commit: hard.get_commit(),
            }),
        };
        let waits = ready.must_sync() || !self.config.trusts_must_sync;
        let messages = ready.persisted_messages().iter().map(wire);
        if waits && !has(Misuse::SendsBeforePersisting) {
            self.write(change, application);
            application.send(messages);
        } else {
            application.send(messages);
            self.write(change, application);
        }

        if waits {
            unsynced.changes = application.changes;
        }
        self.unsynced.push_back(unsynced);
        self.apply(&ready, application);
        let has_applied = !ready.committed_entries().is_empty();
        self.node.advance_append_async(ready);
        if has_applied {
            self.node.advance_apply_to(self.applied);
        }
        self.compact_when_due(application);
    }

    /// Applies the committed entries, and answers the reads that waited for them.
    fn apply(&mut self, ready: &Ready, application: &mut Application<Disk>) {
        for entry in ready.committed_entries() {
            self.applied = entry.get_index();
            // The library has its own entries, which are empty.
            if let Ok(request) = serde_json::from_slice(entry.get_data()) {
                application.apply(request);
            }

            // With the digest of the state, a wrong snapshot shows at the next entry.
            let (index, value) = (self.applied, Payload::of(&application.machine.digest()));
            application.emit(RaftEvent::Apply { index, value });
        }
        for read in ready.read_states() {
            let request = self.reads.remove(&read.request_ctx);
            self.due_reads
                .extend(request.map(|request| (read.index, request)));
        }

        let applied = self.applied;
        for (_, request) in self
            .due_reads
            .extract_if(.., |(index, _)| *index <= applied)
        {
            let object = application.machine.read(request.command.key);
            application.reply(request, Answer::Done(Output::Value(object)));
        }
    }

    fn compact_when_due(&mut self, application: &mut Application<Disk>) {
        let disk = &self.node.mut_store().disk;
        let is_due = self.applied - disk.snapshot.index >= self.config.snapshot_after;
        if let Some(term) = disk.term(self.applied).filter(|_| is_due) {
            let snapshot = Snapshot {
                index: self.applied,
                term,
                machine: Arc::new(application.machine.clone()),
            };
            let change = Change {
                snapshot: Some(snapshot),
                ..Change::default()
            };
            self.write(change, application);
        }
    }

    fn status(&self) -> Status {
        let raft = &self.node.raft;
        Status {
            term: raft.term,
            vote: node_of(raft.vote),
            role: match raft.state {
                StateRole::Follower => Role::Follower,
                StateRole::PreCandidate => Role::PreCandidate,
                StateRole::Candidate => Role::Candidate,
                StateRole::Leader => Role::Leader,
            },
            commit: raft.raft_log.committed,
        }
    }
}

impl Library for RaftRs {
    const NAME: &'static str = NAME;
    type Config = Config;
    type State = Disk;
    type Bug = Misuse;

    fn tick(config: &Config) -> (u64, u64) {
        // The random number determines the election timeout.
        (config.tick_us, config.election_ticks)
    }

    fn start(me: NodeId, config: &Config, disk: &Journal<Disk>) -> (Self, Application<Disk>) {
        let snapshot = &disk.state.snapshot;
        let set_up = raft::Config {
            id: number_of(me),
            election_tick: ticks(config.election_ticks),
            heartbeat_tick: ticks(config.heartbeat_ticks),
            applied: snapshot.index,
            max_size_per_msg: config.max_size_per_msg,
            max_inflight_msgs: config.max_inflight_msgs,
            check_quorum: config.check_quorum,
            pre_vote: config.pre_vote,
            read_only_option: match config.reads {
                Reads::Lease => ReadOnlyOption::LeaseBased,
                Reads::Log | Reads::Safe => ReadOnlyOption::Safe,
            },
            ..raft::Config::default()
        };

        let store = Store {
            disk: disk.state.clone(),
            nodes: config.nodes,
        };
        let silent = slog::Logger::root(slog::Discard, slog::o!());
        let mut node = Self {
            node: RawNode::new(&set_up, store, &silent)
                .expect("the configuration is one that the library takes"),
            config: config.clone(),
            applied: snapshot.index,
            drawn: 0,
            read_count: 0,
            reads: BTreeMap::new(),
            due_reads: Vec::new(),
            unsynced: VecDeque::new(),
        };

        let mut application = Application::new(disk, (*snapshot.machine).clone());
        application.emit_start(config.nodes, node.status(), &disk.state);
        node.settle();
        node.drive(&mut application);
        (node, application)
    }

    fn drive(&mut self, application: &mut Application<Disk>) {
        loop {
            self.acknowledge(application.synced);
            // If an election came between writing a snapshot and having it on disk, 0.7.0 would ask for entries that
            // the snapshot has replaced, and panic (docs/findings.md). So it gets no input during that time either.
            let blocks = |ready: &Unsynced| BLOCKS || ready.snapshot.is_some();
            if self.unsynced.iter().any(blocks) {
                break;
            }
            if self.node.has_ready() {
                let ready = self.node.ready();
                self.carry_out(ready, application);
            } else if let Some(input) = application.inbox.pop_front() {
                self.give(input, application);
            } else {
                break;
            }
        }
    }

    fn rules(&self, rules: &mut Rules<Recalled<Self>>) {
        if self.config.shows_next_index {
            rules.require("a peer's next index is above its match index", |after| {
                let raft = &after.node.library.node.raft;
                raft.state != StateRole::Leader
                    || raft
                        .prs()
                        .iter()
                        .all(|(_, peer)| peer.next_idx > peer.matched)
            });
        }
    }

    /// Reports narrate roles and terms, and `explore --terms` bounds them.
    fn view<'a>(&'a self, _: &Application<Disk>, _: &'a Disk) -> View<'a> {
        let Status { role, term, .. } = self.status();
        View {
            role,
            term,
            ..View::default()
        }
    }
}
