//! The events of the built-in ZAB.

use std::collections::BTreeMap;

use tribunal_histories::protocol_events::ZabEvent;
use tribunal_histories::{
    Cause, Claim, Digest, Facet, LogRecord, NodeId, NodeSet, Observation, Quorum, Role, Zxid,
};
use tribunal_protocols::zab_acknowledgements;

use super::reported::{ReportedLog, is_new, payload, since_start};

#[derive(Debug, Default)]
pub(super) struct Zab {
    nodes: BTreeMap<NodeId, Node>,
    /// The last transaction of each history. A view does not show that of a snapshot.
    zxids: BTreeMap<Digest, Zxid>,
}

#[derive(Debug, Default)]
struct Node {
    epoch: Option<(u64, Role)>,
    acknowledged: Option<Zxid>,
    log: ReportedLog,
    followers: BTreeMap<NodeId, Option<Zxid>>,
}

impl Zab {
    pub(super) fn observe(&mut self, now: &Observation<'_>, emit: &mut dyn FnMut(ZabEvent)) {
        let (node, view) = (since_start(&mut self.nodes, now), &now.view);
        let Facet::Primaries(shown) = view.facet else {
            return;
        };
        // Events cannot describe other quorums.
        if now.cause == Cause::Boot && matches!(shown.quorum, Some(Quorum::Majority)) {
            emit(ZabEvent::Configuration {
                voters: NodeSet::all(now.logs.nodes()),
                outgoing: NodeSet::EMPTY,
            });
        }
        let leads = (view.role == Role::Leader).then_some(shown.epoch);
        node.observe_epoch(now, leads, emit);

        if let Some((_, last)) = node.log.installed(view) {
            emit(snapshot(&self.zxids, last));
        }
        node.log.truncated(view.log);
        node.observe_acks(now, emit);

        let mut proposals = Vec::new();
        while let Some((index, LogRecord { prefix, .. })) = node.log.next_appended(view.log) {
            let zxid @ Zxid { epoch, counter } = shown.zxids[(index - view.log.start - 1) as usize];
            self.zxids.insert(prefix, zxid);
            if leads == Some(epoch) {
                proposals.push(ZabEvent::Propose {
                    epoch,
                    counter,
                    value: payload(prefix),
                });
            }
        }

        while let Some((index, record)) = node.log.next_applied(view) {
            let Zxid { epoch, counter } = self.zxids[&record.prefix];
            // The state is the digest of what the node has really delivered, which a bug makes differ from its log.
            let is_last = index == view.applied_index;
            let value = payload(if is_last { view.state } else { record.prefix });
            emit(ZabEvent::Deliver {
                epoch,
                counter,
                value,
            });
            if is_last {
                emit(ZabEvent::Apply {
                    epoch,
                    counter,
                    value,
                });
            }
        }
        if let Some((_, last)) = node.log.compacted(view.log) {
            emit(snapshot(&self.zxids, last));
        }
        proposals.into_iter().for_each(&mut *emit);
        if let Some(epoch) = leads {
            node.observe_progress(now, epoch, &self.zxids, emit);
        }
    }
}

impl Node {
    fn observe_progress(
        &mut self,
        now: &Observation<'_>,
        epoch: u64,
        zxids: &BTreeMap<Digest, Zxid>,
        emit: &mut dyn FnMut(ZabEvent),
    ) {
        let state = now.logs.state(now.node);
        for (follower, index) in state.into_iter().flat_map(zab_acknowledgements) {
            let Some(last) = now.view.log.at(index).filter(|_| follower != now.node) else {
                continue;
            };

            let own = zxids.get(&last.prefix).filter(|zxid| zxid.epoch == epoch);
            let counter = own.map_or(0, |zxid| zxid.counter);
            if is_new(
                self.followers.entry(follower).or_default(),
                Zxid { epoch, counter },
            ) {
                emit(ZabEvent::Progress {
                    epoch,
                    counter,
                    follower,
                });
            }
        }
    }

    fn observe_acks(&mut self, now: &Observation<'_>, emit: &mut dyn FnMut(ZabEvent)) {
        for claim in now.sent.iter().flat_map(|message| &message.claims) {
            if let Claim::Follows(history) | Claim::Stored(history) = claim
                && is_new(&mut self.acknowledged, history.zxid)
            {
                let Zxid { epoch, counter } = history.zxid;
                emit(ZabEvent::Ack { epoch, counter });
            }
        }
    }

    fn observe_epoch(
        &mut self,
        now: &Observation<'_>,
        leads: Option<u64>,
        emit: &mut dyn FnMut(ZabEvent),
    ) {
        let to_others = now.sent.iter().filter(|message| message.to != now.node);
        let followed =
            to_others
                .flat_map(|message| &message.claims)
                .filter_map(|claim| match claim {
                    Claim::Follows(history) => Some((history.epoch, Role::Follower)),
                    _ => None,
                });

        for (epoch, role) in followed.chain(leads.map(|epoch| (epoch, Role::Leader))) {
            if is_new(&mut self.epoch, (epoch, role)) {
                emit(ZabEvent::Epoch { epoch, role });
            }
        }
    }
}

fn snapshot(zxids: &BTreeMap<Digest, Zxid>, last: LogRecord) -> ZabEvent {
    let Zxid { epoch, counter } = zxids.get(&last.prefix).copied().unwrap_or_default();
    ZabEvent::Snapshot { epoch, counter }
}
