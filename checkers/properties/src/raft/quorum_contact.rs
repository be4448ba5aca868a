//! RI24: leases and quorum checks need new answers from a quorum.
//!
//! For example, n1 of five nodes got a lease because n2 and n3 answered round 7. The lease ends, and n1 is cut off
//! together with n2. If another answer from n2 begins a lease, that lease still relies on n3's old answer. This is a
//! violation even if the other three nodes have not elected a leader yet.

use tribunal_histories::{ByNode, Claim, InputView, MessageKind, NodeId, NodeSet, Role, Voters};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// The rules by which a leader relies on its followers' answers. Unlike RI18, they do not depend on clocks.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI24",
    name: "quorum-contact",
    statement: "a lease and a passed quorum check need new answers from a quorum, and no lease outlasts a change of \
                the voters or follows a transfer",
    source: "dissertation §6.2, §6.4.1 and §3.10",
    gated_by: &[],
    watch: || Box::new(QuorumContact::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct QuorumContact {
    /// For each node that leads, what it has heard in its term.
    leaders: ByNode<Option<Contact>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Contact {
    /// For each node, the last round that it has answered.
    answered: ByNode<u64>,
    /// The nodes that have answered since the last quorum check.
    heard: NodeSet,
    holds_lease: bool,
    /// The last round that a quorum had answered when the last lease began.
    lease_round: u64,
    has_handed_over: bool,
}

impl Property for QuorumContact {
    fn concerns(&self, context: &StepContext<'_>) -> bool {
        context.leads() || context.before.role == Role::Leader
    }

    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let contact = context.own(&mut self.leaders);
        if !context.leads_on() {
            *contact = context.leads().then(|| Contact {
                answered: ByNode(vec![0; context.nodes()]),
                ..Contact::default()
            });
            return Ok(false);
        }
        let Some(contact) = contact else {
            return Ok(false);
        };

        contact.record(context);
        check_kept_lease(context)?;
        let was_checked = context.input() == Some(InputView::QuorumCheck);
        if was_checked {
            contact.check_quorum(context)?;
        }
        Ok(contact.check_new_lease(context)? || was_checked)
    }
}

impl Contact {
    fn record(&mut self, context: &StepContext<'_>) {
        let current = context.now.view.term;
        if let Some(InputView::Message {
            from,
            term,
            kind: MessageKind::Answer { round },
        }) = context.input()
            && term == current
        {
            self.heard.insert(from);
            let answered = &mut self.answered[from.index()];
            *answered = round.max(*answered);
        }

        let mut sent = context.now.sent.iter();
        self.has_handed_over |=
            sent.any(|sent| sent.term == current && sent.claims.contains(&Claim::HandedOver));
    }

    fn check_quorum(&mut self, context: &StepContext<'_>) -> Result<(), Violation> {
        let node = context.now.node;
        let heard = std::mem::take(&mut self.heard).or(NodeSet::of(node));
        if context.voters(node).has_quorum(heard) {
            return Ok(());
        }
        Err(INFO.broken(format!(
            "{node} still leads term {} after a quorum check, but has heard only from {heard}",
            context.now.view.term
        )))
    }

    /// Checks a lease that begins in this step. Returns whether one does.
    fn check_new_lease(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let held = std::mem::replace(&mut self.holds_lease, holds_lease(context));
        if held || !self.holds_lease || context.input().is_none() {
            return Ok(false);
        }

        let (node, term) = (context.now.node, context.now.view.term);
        if self.has_handed_over {
            return Err(INFO.broken(format!(
                "{node} began a lease of term {term} after it had asked another node to take over"
            )));
        }
        let Some(round) = self.answered_by_quorum(node, context.voters(node)) else {
            return Ok(true);
        };
        let previous = std::mem::replace(&mut self.lease_round, round);
        if round > previous {
            return Ok(true);
        }
        Err(INFO.broken(format!(
            "{node} began a lease of term {term}, but no quorum has answered a round after {previous}"
        )))
    }

    /// Returns the last round that a quorum has answered, or `None` if the leader alone is a quorum.
    fn answered_by_quorum(&self, leader: NodeId, voters: Voters) -> Option<u64> {
        let is_answered = |round: &u64| {
            let nodes = NodeId::all(self.answered.len());
            let answers =
                nodes.filter(|node| *node == leader || self.answered[node.index()] >= *round);
            voters.has_quorum(answers.collect())
        };
        let rounds = self.answered.iter().copied();
        let round = rounds.filter(is_answered).max().unwrap_or(0);
        (!voters.has_quorum(NodeSet::of(leader))).then_some(round)
    }
}

fn check_kept_lease(context: &StepContext<'_>) -> Result<(), Violation> {
    let node = context.now.node;
    let voters = context.voters(node);
    if !holds_lease(context) || context.before.voters == Some(voters) {
        return Ok(());
    }
    Err(INFO.broken(format!(
        "{node} changed the voters to {voters}, and kept a lease that the old voters had granted"
    )))
}

fn holds_lease(context: &StepContext<'_>) -> bool {
    context.group().is_some_and(|group| group.lease)
}
