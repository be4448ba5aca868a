//! ZI12: a follower writes the leader's history to its disk before the leader's epoch, and both before it acknowledges
//! them.

use tribunal_histories::{Cause, Claim, Digest, HistoryClaim, SortedMap};

use super::delivery::primaries;
use crate::{Property, PropertyInfo, StepContext, Violation};

/// The order of a follower's writes, which ZooKeeper's issues 4643 and 4646 are about.
///
/// For example, the disk of n2 has epoch 5 before it has the history of epoch 5, and n2 crashes. After its restart it
/// seems to be up to date and wins the next election, and committed transactions are lost.
///
/// A promise or an acknowledgement binds its sender forever once it is sent. Epochs that were only in memory bind a
/// node until it crashes. If the current epoch on a disk is also the last that it accepted, the disk must have that
/// epoch's history. Once it has accepted a later epoch, it may have the history of the next leader.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI12",
    name: "epoch-order",
    statement: "the current epoch is at most the accepted one; neither decreases; and the leader's history is on the \
                disk before its epoch is, and both before NEWLEADER is acknowledged",
    source: "Zab §5, steps f.1.1 and f.2.1; ZOOKEEPER-4643 and ZOOKEEPER-4646",
    gated_by: &["ZB1", "ZB2", "ZB5", "ZB9", "ZB19"],
    watch: || Box::new(EpochOrder::default()),
};

/// The epochs of a node: the accepted one and the current one.
type Epochs = (u64, u64);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct EpochOrder {
    /// For each node, the epochs to which its messages bind it.
    bound: Vec<Epochs>,
    /// For each node, the epochs that it showed last since it started.
    shown: Vec<Epochs>,
    /// For each epoch and index, the digest of the history that its leader announced.
    led: SortedMap<(u64, u64), Digest>,
}

impl Property for EpochOrder {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let view = primaries(context);
        let epochs = (view.accepted_epoch, view.current_epoch);
        if epochs.1 > epochs.0 {
            return Err(INFO.broken(format!(
                "the current epoch of {} is {} and its accepted epoch is {}",
                context.now.node, epochs.1, epochs.0
            )));
        }

        let before = std::mem::replace(context.own(&mut self.shown), epochs);
        let bound = *context.own(&mut self.bound);
        let least = if context.restarted() { bound } else { before };
        goes_back(context, least, epochs)?;
        let mut tested = epochs != before;
        for sent in context.now.sent {
            if sent.grants_vote {
                let bound = context.own(&mut self.bound);
                bound.0 = bound.0.max(sent.term);
            }
            for claim in &sent.claims {
                match claim {
                    Claim::Leads(claim) => self.learn(context, claim),
                    Claim::Follows(claim) => {
                        let bound = context.own(&mut self.bound);
                        bound.1 = bound.1.max(claim.epoch);
                        self.has_history(
                            context,
                            claim.epoch,
                            claim.index,
                            "it acknowledged NEWLEADER",
                        )?;
                        tested = true;
                    }
                    _ => {}
                }
            }
        }

        if context.now.cause == Cause::Crash && epochs.0 == epochs.1 {
            // The shortest history that the leader announced is its initial history.
            if let Some(((_, index), _)) =
                self.led.range((epochs.1, 0)..=(epochs.1, u64::MAX)).next()
            {
                self.has_history(context, epochs.1, *index, "its disk names that epoch")?;
                tested = true;
            }
        }
        Ok(tested)
    }
}

impl EpochOrder {
    fn learn(&mut self, context: &StepContext<'_>, claim: &HistoryClaim) {
        if let Some(record) = context.now.view.log.at(claim.index) {
            let place = (claim.epoch, claim.index);
            self.led.entry(place).or_insert(record.prefix);
        }
    }

    /// Returns whether the observed node's disk has the history of an epoch up to an index.
    fn has_history(
        &self,
        context: &StepContext<'_>,
        epoch: u64,
        index: u64,
        why: &str,
    ) -> Result<(), Violation> {
        let node = context.now.node;
        let disk = context.now.logs.durable_log(node);
        let Some(history) = self.led.get(&(epoch, index)) else {
            return Ok(());
        };
        let held = disk.at(index).map(|record| record.prefix);
        if index < disk.start || held == Some(*history) {
            return Ok(());
        }

        Err(INFO.broken(format!(
            "{node} does not have the initial history of epoch {epoch}, of length {index}, on disk, and {why}"
        )))
    }
}

fn goes_back(context: &StepContext<'_>, before: Epochs, now: Epochs) -> Result<(), Violation> {
    let (what, before, now) = match () {
        () if now.0 < before.0 => ("accepted", before.0, now.0),
        () if now.1 < before.1 => ("current", before.1, now.1),
        () => return Ok(()),
    };
    let node = context.now.node;
    Err(INFO.broken(format!(
        "the {what} epoch of {node} went back from {before} to {now}"
    )))
}
