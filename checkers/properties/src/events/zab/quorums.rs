//! Checks that a majority stood behind each epoch and each delivery.
//!
//! ```text
//! n1  configuration n1 n2 n3, propose 1:4, deliver 1:4        n2  ack 1:5
//! ```
//!
//! An acknowledgement covers all earlier transactions, and so does joining a later epoch. So one zxid for each node says
//! what it supports. Its line may be read after the leader's, so a claim waits until all events up to its time are in.

use std::collections::{BTreeMap, VecDeque};

use tribunal_histories::protocol_events::ZabEvent;
use tribunal_histories::{ByNode, NodeId, NodeSet, Role, Voters, Zxid};

use crate::DiagnosticOnly;
use crate::events::configurations::Configurations;
use crate::events::context::{Checked, Context, Origin, Problem, Witness};
use crate::events::rules::{EPOCH_QUORUM, MATCH_BOUNDED};
use crate::zab::quorum_delivery;

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Quorums {
    nodes: ByNode<Node>,
    /// The last voters of each epoch's primary.
    primaries: BTreeMap<u64, Configurations>,
    /// The last delivery by a primary that had a majority.
    confirmed: Option<Zxid>,
    claims: VecDeque<Claim>,
}

#[derive(Clone, Debug, Default, Hash)]
struct Node {
    /// The highest zxid that it has ever acknowledged or proposed. Joining an epoch counts as its counter 0.
    supported: Zxid,
    delivered: Zxid,
    leads: Option<u64>,
    configurations: Option<Configurations>,
}

/// A node's claim that a majority supports a zxid.
#[derive(Clone, Debug, Hash)]
struct Claim {
    witness: Witness,
    zxid: Zxid,
    kind: Kind,
    configurations: Configurations,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Kind {
    Epoch,
    PrimaryDelivery,
    FollowerDelivery,
    /// A primary counts the acknowledgement of this follower.
    Progress(NodeId),
}

impl Node {
    /// Records an event, and returns what it claims.
    fn observe(&mut self, event: ZabEvent) -> Option<(Zxid, Kind)> {
        match event {
            ZabEvent::Epoch { epoch, role } => {
                let start = Zxid { epoch, counter: 0 };
                self.supported = self.supported.max(start);
                self.leads = (role == Role::Leader).then_some(epoch);
                return self.leads.and(Some((start, Kind::Epoch)));
            }
            ZabEvent::Deliver { epoch, counter, .. } => {
                self.delivered = Zxid { epoch, counter };
                let kind = if self.leads >= Some(epoch) {
                    Kind::PrimaryDelivery
                } else {
                    Kind::FollowerDelivery
                };
                return Some((self.delivered, kind));
            }
            ZabEvent::Propose { epoch, counter, .. } => {
                self.supported = self.supported.max(Zxid { epoch, counter });
                self.leads = Some(epoch);
            }
            ZabEvent::Ack { epoch, counter } => {
                self.supported = self.supported.max(Zxid { epoch, counter });
            }
            ZabEvent::Configuration { voters, outgoing } => {
                let new = Voters::joint(outgoing, voters);
                let configurations = self.configurations.get_or_insert(Configurations::new(new));
                configurations.report(new, Some(self.supported.into()));
            }
            ZabEvent::Progress {
                epoch,
                counter,
                follower,
            } => {
                return Some((Zxid { epoch, counter }, Kind::Progress(follower)));
            }
            _ => {}
        }
        None
    }
}

impl Quorums {
    pub(super) fn resize(&mut self, nodes: usize) {
        self.nodes.resize_with(nodes, Node::default);
    }

    /// What a node has acknowledged still counts, because its message may be on its way.
    pub(super) fn restart(&mut self, node: NodeId) {
        let node = &mut self.nodes[node.index()];
        *node = Node {
            supported: node.supported,
            ..Node::default()
        };
    }

    pub(super) fn observe(&mut self, cx: &Context, at: Origin, event: ZabEvent) {
        if !cx.has_clock || cx.has_own_quorums {
            return;
        }
        let node = &mut self.nodes[at.node.index()];
        let claimed = node.observe(event);
        let Some(configurations) = &mut node.configurations else {
            return;
        };

        if let Some((zxid, kind)) = claimed {
            self.claims.push_back(Claim {
                witness: DiagnosticOnly(at),
                zxid,
                kind,
                configurations: *configurations,
            });
        }
        configurations.advance(node.supported.into(), node.delivered.into());
        if let Some(epoch) = node.leads {
            self.primaries.insert(epoch, *configurations);
        }
    }

    pub(super) fn settle(&mut self, cx: &mut Context, time: u64) -> Checked {
        while let Some(claim) = self
            .claims
            .pop_front_if(|claim| claim.witness.0.time <= time)
        {
            match claim.kind {
                Kind::Epoch => self.check_epoch(cx, &claim)?,
                _ if cx.events.get("ack") == 0 => {}
                Kind::Progress(follower) => self.check_progress(cx, &claim, follower)?,
                _ => self.check_delivery(cx, &claim)?,
            }
        }
        Ok(())
    }

    /// Returns the nodes that support a claim, including the one that has made it.
    fn supporters(&self, claim: &Claim) -> NodeSet {
        let others = NodeId::all(self.nodes.len())
            .filter(|id| self.nodes[id.index()].supported >= claim.zxid);
        others.chain([claim.witness.0.node]).collect()
    }

    fn check_epoch(&self, cx: &mut Context, claim: &Claim) -> Checked {
        let supporters = self.supporters(claim);
        cx.checked(&EPOCH_QUORUM);
        if claim.configurations.has_quorum(supporters, None) {
            return Ok(());
        }

        let at = claim.witness.0;
        let sentence = format!(
            "{} became the primary of epoch {} without a majority (synchronized: {}; voters: {})",
            cx.name(at.node),
            claim.zxid.epoch,
            cx.list(supporters),
            cx.list(claim.configurations.current.all()),
        );
        Problem::violation(&EPOCH_QUORUM, &[at], sentence)
            .unless_silent(cx, claim.configurations.voters(), |it| {
                claim.configurations.has_quorum(supporters.or(it), None)
            })
            .fail()
    }

    fn check_progress(&self, cx: &mut Context, claim: &Claim, follower: NodeId) -> Checked {
        let (at, zxid) = (claim.witness.0, claim.zxid);
        // Counter 0 needs no transaction, and the primary need not report its own acknowledgements.
        if zxid.counter == 0 || follower == at.node {
            return Ok(());
        }
        cx.checked(&MATCH_BOUNDED);
        if self.supporters(claim).contains(follower) {
            return Ok(());
        }

        let [primary, name] = [at.node, follower].map(|node| cx.name(node));
        let sentence =
            format!("{primary} counted {name} for zxid {zxid}, which {name} has not acknowledged");
        Problem::violation(&MATCH_BOUNDED, &[at], sentence)
            .unless_silent(cx, NodeSet::of(follower), |silent| !silent.is_empty())
            .at(zxid)
            .fail()
    }

    fn check_delivery(&mut self, cx: &mut Context, claim: &Claim) -> Checked {
        let zxid = claim.zxid;
        // A transaction without a known primary is older than the run.
        if Some(zxid) <= self.confirmed || !self.primaries.contains_key(&zxid.epoch) {
            return Ok(());
        }
        // Without these events, the primary and the nodes of a later epoch would not be counted.
        if cx.events.get("propose") == 0 || cx.events.get("epoch") == 0 {
            return Ok(());
        }

        let supporters = self.supporters(claim);
        let has_quorum = |voters: &Configurations| voters.has_quorum(supporters, Some(zxid.into()));
        cx.checked(&quorum_delivery::INFO);
        if has_quorum(&claim.configurations) {
            if claim.kind == Kind::PrimaryDelivery {
                self.confirmed = Some(zxid);
            }
            return Ok(());
        }

        // Only the primary of an epoch is sure to know which voters have decided in it.
        let first = zxid
            .epoch
            .saturating_add(u64::from(claim.kind == Kind::PrimaryDelivery));
        if self.primaries.range(first..).any(|(_, it)| has_quorum(it)) {
            return Ok(());
        }

        let at = claim.witness.0;
        let sentence = format!(
            "{} delivered zxid {zxid} without a majority (acknowledged by: {}; voters: {})",
            cx.name(at.node),
            cx.list(supporters),
            cx.list(claim.configurations.current.all()),
        );
        Problem::violation(&quorum_delivery::INFO, &[at], sentence)
            .unless_silent(cx, claim.configurations.voters(), |it| {
                claim
                    .configurations
                    .has_quorum(supporters.or(it), Some(zxid.into()))
            })
            .at(zxid)
            .fail()
    }
}
