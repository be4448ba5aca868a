//! A cluster of Multi-Paxos that tests of its properties control step by step.

use tribunal_histories::{
    Cause, Claim, Digest, Execution, Facet, LogRecord, LogView, MessageView, NodeId, ReplicaView,
    Role, Value, View, Vote,
};

use crate::script::{Acted, N3, Script};
use crate::sequence::{Directed, Pair, Words};
use crate::{Monitor, PropertyInfo};

/// The state that a node shows.
#[derive(Clone, Debug, Default)]
pub(super) struct ReplicaActor {
    role: Role,
    ballot: u64,
    records: Vec<LogRecord>,
    applied: u64,
    state: Digest,
    executed: Vec<Execution>,
    holds_lease: bool,
}

impl Acted for ReplicaActor {
    fn view(&self, _cause: Cause) -> View<'_> {
        View {
            role: self.role,
            term: self.ballot,
            log: LogView {
                records: &self.records,
                ..LogView::default()
            },
            commit_index: self.applied,
            applied_index: self.applied,
            state: self.state,
            facet: Facet::Replica(ReplicaView {
                executed: &self.executed,
                holds_lease: self.holds_lease,
            }),
            ..View::default()
        }
    }
}

/// Returns the properties that need a log of slots. Those of Paxos itself have their own sequences.
pub(super) fn own_properties() -> impl Iterator<Item = &'static &'static PropertyInfo> {
    let all = super::PROPERTIES.iter();
    all.filter(|info| info.id.starts_with("MP"))
}

/// A cluster of replicas.
pub(super) type PaxosLogScript = Script<ReplicaActor>;

impl PaxosLogScript {
    pub(super) fn replicas(nodes: usize) -> Self {
        let monitor = Monitor::new(own_properties());
        Self::boot(monitor, vec![ReplicaActor::default(); nodes])
    }

    /// Makes a node apply these values, a letter each, which it learned under this ballot.
    pub(super) fn applies(&mut self, node: NodeId, ballot: u64, values: &str) {
        self.step(node, |actor| {
            let mut prefix = Digest::default();
            actor.records.clear();
            for value in values.chars() {
                prefix = prefix.then(&value);
                actor.records.push(LogRecord {
                    term: ballot,
                    prefix,
                });
            }
            actor.applied = actor.records.len() as u64;
        });
    }

    /// Crashes a node and starts it again with nothing but its ballot.
    pub(super) fn restarts(&mut self, node: NodeId) {
        self.crash(node, |actor| {
            *actor = ReplicaActor {
                ballot: actor.ballot,
                ..ReplicaActor::default()
            };
        });
    }

    pub(super) fn leads(&mut self, node: NodeId, ballot: u64) {
        self.step(node, |actor| {
            (actor.role, actor.ballot) = (Role::Leader, ballot);
        });
    }

    pub(super) fn lease(&mut self, node: NodeId, holds: bool) {
        self.step(node, |actor| actor.holds_lease = holds);
    }

    pub(super) fn executes(&mut self, node: NodeId, index: u64, (client, sequence): (u32, u32)) {
        let done = Execution {
            index,
            client,
            sequence,
        };
        self.step(node, |actor| actor.executed.push(done));
    }

    pub(super) fn is_in_state(&mut self, node: NodeId, applied: u64, state: u64) {
        let values = "a".repeat(usize::try_from(applied).unwrap());
        self.actor(node).state = Digest(state);
        self.applies(node, 1, &values);
    }

    /// Makes an acceptor promise a ballot to a candidate, with a report that covers these slots.
    pub(super) fn covers(
        &mut self,
        node: NodeId,
        candidate: NodeId,
        ballot: u64,
        (first, last): (u64, Option<u64>),
    ) {
        let claim = Claim::Covers {
            ballot,
            first,
            last,
        };
        self.send(node, candidate, claim);
    }

    /// Makes an acceptor promise: `to n2 own 0 receiver 1 known n2:1`.
    fn lists_disks(&mut self, node: NodeId, words: &mut Words<'_>) {
        let candidate = words.take();
        let [own, receiver] = ["own", "receiver"].map(|label| {
            assert_eq!(words.word(), label);
            words.take()
        });
        assert_eq!(words.word(), "known");
        let known = words
            .list()
            .into_iter()
            .map(|Pair(node, disk)| (node, disk));

        let claims = vec![
            Claim::Covers {
                ballot: 1,
                first: 1,
                last: None,
            },
            Claim::Disks {
                own,
                receiver,
                known: known.collect(),
            },
        ];
        self.observe(node, Cause::Step, &[MessageView::of(candidate, 1, claims)]);
    }

    pub(super) fn proposes(&mut self, node: NodeId, ballot: u64, slot: u64) {
        let value = Value::Int(5);
        self.send(
            node,
            N3,
            Claim::Proposed(Vote {
                ballot,
                slot,
                value,
            }),
        );
    }
}

impl Directed for ReplicaActor {
    fn boot(kind: &str, words: &mut Words<'_>) -> Option<PaxosLogScript> {
        (kind == "replicas").then(|| Script::replicas(words.take()))
    }

    fn act(script: &mut PaxosLogScript, verb: &str, words: &mut Words<'_>) -> Option<()> {
        let node = words.take();
        match verb {
            "applies" => script.applies(node, words.take(), words.word()),
            "restarts" => script.restarts(node),
            "leads" => script.leads(node, words.take()),
            "gets-lease" => script.lease(node, true),
            "loses-lease" => script.lease(node, false),
            "executes" => script.executes(node, words.take(), (words.take(), words.take())),
            "has-applied" => script.is_in_state(node, words.take(), words.take()),
            "covers" => {
                let (candidate, ballot) = (words.take(), words.take());
                script.covers(node, candidate, ballot, (words.take(), words.option()));
            }
            "joins" => {
                let ballot = words.take();
                script.step(node, |actor| actor.ballot = ballot);
            }
            "follows" => {
                let ballot = words.take();
                script.step(node, |actor| {
                    (actor.role, actor.ballot) = (Role::Follower, ballot);
                });
            }
            "accepts" => {
                let (ballot, slot, value) = (words.take(), words.take(), Value::Int(5));
                script.send(
                    node,
                    N3,
                    Claim::Accepted(Vote {
                        ballot,
                        slot,
                        value,
                    }),
                );
            }
            "loses-disk" => script.crash(node, |actor| {
                *actor = Self {
                    role: Role::Recovering,
                    ..Self::default()
                };
            }),
            "confirms" => script.send(node, N3, Claim::ConfirmsRound(words.take())),
            "answers" => script.send(node, node, Claim::ValueServed),
            "waits" => script.step(node, |_| ()),
            "lists-disks" => script.lists_disks(node, words),
            "proposes" => script.proposes(node, words.take(), words.take()),
            _ => return None,
        }
        Some(())
    }
}
