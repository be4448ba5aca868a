//! What each node has delivered, in order: Δ of the paper (§4).
//!
//! A node that restarts delivers again what follows its snapshot. If it got a snapshot from another node, only the end
//! of that part is known, as a digest of the whole.

use std::ops::Range;

use tribunal_histories::{Digest, Facet, LogView, NodeId, NodeSet, PrimariesView, Zxid};

use crate::StepContext;

/// A delivered transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Delivery {
    /// Its name, unless it came in a snapshot.
    pub(super) zxid: Option<Zxid>,
    /// The digest of the history up to it, unless it came in a snapshot and was not the last one there.
    pub(super) prefix: Option<Digest>,
}

/// For each node, what it has delivered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Deliveries {
    nodes: Vec<Vec<Delivery>>,
}

impl Deliveries {
    /// Records what the observed node has delivered. Returns the positions, from 0, of the new deliveries.
    pub(super) fn refresh(&mut self, context: &StepContext<'_>) -> Range<usize> {
        let view = &context.now.view;
        let delivered = context.own(&mut self.nodes);
        let applied = usize::try_from(view.applied_index).unwrap_or(usize::MAX);
        delivered.truncate(applied);
        let before = delivered.len();
        let zxids = primaries(context).zxids;
        for index in before as u64 + 1..=view.applied_index {
            delivered.push(delivery_at(&view.log, zxids, index));
        }
        before..delivered.len()
    }

    /// Returns the deliveries of a node.
    pub(super) fn of(&self, node: NodeId) -> &[Delivery] {
        &self.nodes[node.index()]
    }
}

/// Returns the delivery at `index` of a node that has this log, with these names.
pub(super) fn delivery_at(log: &LogView<'_>, zxids: &[Zxid], index: u64) -> Delivery {
    let offset = index.checked_sub(log.start + 1);
    let offset = offset.and_then(|offset| usize::try_from(offset).ok());
    Delivery {
        zxid: offset.and_then(|offset| zxids.get(offset).copied()),
        prefix: log.at(index).map(|record| record.prefix),
    }
}

/// Returns what the observed node shows of its epochs, or nothing if it runs another kind of protocol.
pub(super) fn primaries<'a>(context: &StepContext<'a>) -> PrimariesView<'a> {
    match context.now.view.facet {
        Facet::Primaries(view) => view,
        _ => PrimariesView::default(),
    }
}

/// Returns whether some nodes are a quorum in the observed node's configuration. A node that is down shows none.
pub(super) fn is_quorum(context: &StepContext<'_>, nodes: NodeSet) -> bool {
    let quorum = primaries(context).quorum;
    quorum.is_none_or(|quorum| quorum.is_reached(nodes, context.nodes()))
}

/// Returns the names of the transactions that are new in the observed node's log.
pub(super) fn appended_zxids<'a>(context: &StepContext<'a>) -> &'a [Zxid] {
    let zxids = primaries(context).zxids;
    let kept = context.kept.saturating_sub(context.now.view.log.start);
    let kept = usize::try_from(kept).unwrap_or(usize::MAX);
    &zxids[kept.min(zxids.len())..]
}
