//! ZI14: the rules of discovery, each at the step where it applies.

use tribunal_histories::{Cause, Claim, MessageView, NodeId, NodeSet, SortedMap, Zxid};

use super::delivery::{is_quorum, primaries};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Discovery is judged by the messages that were sent, because a node can count no others.
///
/// For example, n1 reports the history 2:4 to the leader n3, whose own ends at 2:1. If n3 then begins to synchronise
/// with only its own promise and that of n1, it has not chosen the newest history. That is a violation at once, long
/// before a committed transaction is lost.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI14",
    name: "discovery",
    statement: "reports are true; a new epoch is above those that a quorum reported; a node promises epochs in order, \
                each to one leader; and a leader begins with the newest history of a quorum that promised",
    source: "Zab §5, steps f.1.1, l.1.1, f.1.2 and l.1.2",
    gated_by: &["ZB16"],
    watch: || Box::new(Discovery::default()),
};

/// The current epoch and the last transaction of a node. Newer histories are greater.
type Newness = (u64, Zxid);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Discovery {
    /// By leader and follower, the lowest epoch that the follower has reported. A report may arrive at any later time.
    reported: SortedMap<(NodeId, NodeId), u64>,
    /// By node and epoch, the leader that has its promise, and the oldest history that it has reported with it.
    promises: SortedMap<(NodeId, u64), (NodeId, Newness)>,
}

impl Property for Discovery {
    fn concerns(&self, context: &StepContext<'_>) -> bool {
        context.claims(|claim| {
            matches!(
                claim,
                Claim::ReportsEpoch(_) | Claim::ReportsHistory(..) | Claim::Follows(_)
            )
        })
    }

    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let mut tested = false;
        // Consecutive copies of a message count once.
        for copies in context.now.sent.chunk_by(PartialEq::eq) {
            let sent = &copies[0];
            match sent.claims.first() {
                Some(Claim::ReportsEpoch(epoch)) => self.report(context, sent.to, *epoch)?,
                Some(Claim::ReportsHistory(current, last)) => {
                    is_true(context, sent.term, (*current, *last))?;
                    if sent.grants_vote {
                        self.promise(context, sent, (*current, *last))?;
                    }
                }
                // A leader acknowledges its own history when discovery ends.
                Some(Claim::Follows(claim)) if sent.to == context.now.node => {
                    self.end(context, claim.epoch)?
                }
                _ => continue,
            }
            tested = true;
        }
        Ok(tested)
    }
}

impl Discovery {
    /// Step f.1.1: a follower reports the last epoch that it has promised.
    fn report(
        &mut self,
        context: &StepContext<'_>,
        leader: NodeId,
        epoch: u64,
    ) -> Result<(), Violation> {
        let (node, accepted) = (context.now.node, primaries(context).accepted_epoch);
        // A report that has waited for the disk may be out of date.
        if epoch > accepted || epoch < accepted && context.now.cause == Cause::Step {
            return Err(INFO.broken(format!(
                "{node} reported epoch {epoch} to {leader}, but the last one that it promised is {accepted}"
            )));
        }

        let lowest = self.reported.entry((leader, node)).or_insert(epoch);
        *lowest = epoch.min(*lowest);
        Ok(())
    }

    /// Steps l.1.1 and f.1.2: a leader chooses an epoch and promises it itself, and so do its followers.
    fn promise(
        &mut self,
        context: &StepContext<'_>,
        sent: &MessageView,
        history: Newness,
    ) -> Result<(), Violation> {
        let (node, leader, epoch) = (context.now.node, sent.to, sent.term);
        let mut earlier = self.promises.range((node, epoch)..=(node, u64::MAX));
        let is_repeated = |other: u64, to: NodeId| (other, to) == (epoch, leader) && leader != node;
        if let Some(((_, other), (to, _))) =
            earlier.find(|((_, other), (to, _))| !is_repeated(*other, *to))
        {
            return Err(INFO.broken(format!(
                "{node} promised epoch {epoch} to {leader} after it had promised epoch {other} to {to}"
            )));
        }

        let is_below = |from: &NodeId| {
            self.reported
                .get(&(node, *from))
                .is_some_and(|lowest| *lowest < epoch)
        };
        let below: NodeSet = NodeId::all(context.nodes()).filter(is_below).collect();
        if leader == node && !is_quorum(context, below) {
            return Err(INFO.broken(format!(
                "{node} chose epoch {epoch}, but no quorum had reported a lower one"
            )));
        }

        let (_, oldest) = self
            .promises
            .entry((node, epoch))
            .or_insert((leader, history));
        *oldest = history.min(*oldest);
        Ok(())
    }

    /// Step l.1.2: a leader has the promises of a quorum, in which no history is newer than its own.
    fn end(&self, context: &StepContext<'_>, epoch: u64) -> Result<(), Violation> {
        let node = context.now.node;
        let Some((_, own)) = self.promises.get(&(node, epoch)) else {
            return Ok(());
        };
        let counts = |from: &NodeId| {
            let promise = self.promises.get(&(*from, epoch));
            promise.is_some_and(|(leader, history)| *leader == node && history <= own)
        };
        if is_quorum(
            context,
            NodeId::all(context.nodes()).filter(counts).collect(),
        ) {
            return Ok(());
        }

        Err(INFO.broken(format!(
            "{node} began epoch {epoch} with its history, which ends at {} in epoch {}, without the promises of a \
             quorum whose histories are no newer",
            own.1, own.0
        )))
    }
}

/// Checks the history that a node reports when it joins an epoch.
fn is_true(
    context: &StepContext<'_>,
    epoch: u64,
    (current, last): Newness,
) -> Result<(), Violation> {
    let view = primaries(context);
    // While a report waits for the disk, its sender may take over the history of this epoch or of a later one.
    let has_waited = context.now.cause != Cause::Step;
    let has_epoch = current == view.current_epoch || has_waited && view.current_epoch >= epoch;
    let has_end = has_waited || view.zxids.last().is_none_or(|own| *own == last);
    if has_epoch && has_end {
        return Ok(());
    }

    Err(INFO.broken(format!(
        "{} reported a history that ends at {last} in epoch {current}, but its own ends at {} in epoch {}",
        context.now.node,
        view.zxids.last().unwrap_or(&last),
        view.current_epoch
    )))
}
