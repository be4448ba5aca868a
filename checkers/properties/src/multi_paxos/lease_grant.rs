//! MP10: a node that may have granted a lease promises nothing until its election timer fires.

use tribunal_histories::{InputView, MessageKind, NodeSet, Role};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// The acceptors' side of a lease. MP5 fails only if a candidate wins while the lease is held, which is rare
/// because leases are short.
///
/// For example, n2 answers a heartbeat of n1 and restarts. It has forgotten that answer, so it must wait for one
/// timeout before it promises a ballot to n3. As in MP5, elections count as tests even if leases are off.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "MP10",
    name: "lease-grant",
    statement: "with leases, a node promises no ballot between a start or a heartbeat and its next election timeout",
    source: "Chandra and others, Paxos Made Live (PODC 2007) §5.2",
    gated_by: &[],
    watch: || Box::new(LeaseGrant::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct LeaseGrant {
    /// The nodes whose last grant has expired.
    released: NodeSet,
}

impl Property for LeaseGrant {
    fn concerns(&self, context: &StepContext<'_>) -> bool {
        let is_relevant = |input| !matches!(input, InputView::Read | InputView::Other);
        context.restarted() || context.was_elected() || context.input().is_some_and(is_relevant)
    }

    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, view) = (context.now.node, &context.now.view);
        match context.input() {
            Some(InputView::GrantExpires) => {
                self.released.insert(node);
            }
            Some(InputView::Message {
                from,
                term,
                kind: MessageKind::Candidacy,
            }) => {
                let is_bound = !self.released.contains(node);
                if is_bound && view.term > context.before.term {
                    return Err(INFO.broken(format!(
                        "{node} promised ballot {term} to {from} while a leader may hold a lease from it"
                    )));
                }
                return Ok(is_bound);
            }
            Some(InputView::Message {
                term,
                kind: MessageKind::LeaseRequest,
                ..
            }) if view.role == Role::Follower && term >= view.term => self.released.remove(node),
            _ if context.restarted() => self.released.remove(node),
            _ => {}
        }

        Ok(context.was_elected())
    }
}
