//! ZI15: the rules of Fast Leader Election, each at the step where it applies.

use tribunal_histories::{Cause, Claim, NodeId, NodeSet, Quorum, Role, SortedMap, Zxid};

use super::delivery::{is_quorum, primaries};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// A wrong election loses nothing as long as discovery is right, and so the other properties cannot see it.
///
/// For example, n1 votes for n3, and later in the same round for n2, whose history is older. Or n2 begins to lead
/// although only it has voted for itself.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI15",
    name: "election",
    statement: "a vote is no worse than the voter's own history or its earlier votes in the round, rounds only grow, \
                and a node leads or follows only with the votes of a quorum",
    source: "ZooKeeper's FastLeaderElection: totalOrderPredicate, lookForLeader",
    gated_by: &["ZB15", "ZB17", "ZB18", "ZB34"],
    watch: || Box::new(Election::default()),
};

/// The order of votes: whether the node may lead, its current epoch and last transaction, and its name.
type Rank = (bool, (u64, Zxid), NodeId);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Election {
    /// For each node, the round and rank of its last vote since it started.
    last: SortedMap<NodeId, (u64, Rank)>,
    /// By leader and voter, the highest round of a vote that was sent.
    votes: SortedMap<(NodeId, NodeId), u64>,
}

impl Property for Election {
    fn concerns(&self, context: &StepContext<'_>) -> bool {
        let is_relevant =
            |claim: &Claim| matches!(claim, Claim::Elects { .. } | Claim::ReportsEpoch(_));
        context.restarted() || begins_to_lead(context) || context.claims(is_relevant)
    }

    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        if context.restarted() {
            self.last.remove(&node);
        }

        let mut tested = begins_to_lead(context);
        if tested {
            let round = self.last.get(&node).map_or(0, |(round, _)| *round);
            self.is_elected(context, node, round)?;
        }
        for sent in context.now.sent {
            match sent.claims.first() {
                Some(&Claim::Elects {
                    round,
                    leader,
                    history,
                    is_looking,
                }) => {
                    if is_looking {
                        self.vote(context, round, rank(context, leader, history))?;
                    }
                    if is_looking && leader != node {
                        self.is_candidate(context, leader, round)?;
                    }
                    if is_looking || leader != node {
                        let highest = self.votes.entry((leader, node)).or_default();
                        *highest = round.max(*highest);
                    }
                }
                Some(Claim::ReportsEpoch(_)) if sent.to != node => {
                    self.is_elected(context, sent.to, 0)?
                }
                _ => continue,
            }
            tested = true;
        }
        Ok(tested)
    }
}

impl Election {
    fn vote(&mut self, context: &StepContext<'_>, round: u64, vote: Rank) -> Result<(), Violation> {
        let (node, view) = (context.now.node, primaries(context));
        let own = (
            view.current_epoch,
            view.zxids.last().copied().unwrap_or_default(),
        );
        // A vote that has waited for the disk may be older than the node's history.
        if context.now.cause != Cause::Sync && vote < rank(context, node, own) {
            return Err(INFO.broken(format!(
                "{node} voted for {}, although its own history, which ends at {} in epoch {}, is better",
                describe(vote),
                own.1,
                own.0
            )));
        }

        match self.last.insert(node, (round, vote)) {
            Some(before) if before > (round, vote) => Err(INFO.broken(format!(
                "{node} voted for {} in round {round}, after its vote for {} in round {}",
                describe(vote),
                describe(before.1),
                before.0
            ))),
            _ => Ok(()),
        }
    }

    /// Checks that a node that gets a vote has voted for itself in that round. A vote does not carry over into a new
    /// round, because its candidate may have crashed since.
    fn is_candidate(
        &self,
        context: &StepContext<'_>,
        leader: NodeId,
        round: u64,
    ) -> Result<(), Violation> {
        match self.votes.get(&(leader, leader)) {
            Some(last) if *last < round => Err(INFO.broken(format!(
                "{} voted for {leader} in round {round}, but {leader} last voted for itself in round {last}",
                context.now.node
            ))),
            _ => Ok(()),
        }
    }

    /// Checks that a quorum has voted for a leader in this round or a later one. The observed node and the leader count.
    fn is_elected(
        &self,
        context: &StepContext<'_>,
        leader: NodeId,
        round: u64,
    ) -> Result<(), Violation> {
        let node = context.now.node;
        let has_voted = |voter: &NodeId| {
            [node, leader].contains(voter)
                || self
                    .votes
                    .get(&(leader, *voter))
                    .is_some_and(|highest| *highest >= round)
        };
        let voters: NodeSet = NodeId::all(context.nodes()).filter(has_voted).collect();
        if is_quorum(context, voters) {
            return Ok(());
        }

        Err(INFO.broken(format!(
            "{node} took {leader} for the leader with at most the votes of {voters}, which are no quorum"
        )))
    }
}

fn begins_to_lead(context: &StepContext<'_>) -> bool {
    context.now.view.role == Role::Candidate && context.before.role == Role::PreCandidate
}

fn rank(context: &StepContext<'_>, node: NodeId, history: (u64, Zxid)) -> Rank {
    let may_lead = match primaries(context).quorum {
        Some(Quorum::Weighted(weights) | Quorum::Hierarchical { weights, .. }) => {
            weights.get(node.index()).is_some_and(|weight| *weight > 0)
        }
        _ => true,
    };
    (may_lead, history, node)
}

fn describe((_, (epoch, last), node): Rank) -> String {
    format!("{node} (at {last} in epoch {epoch})")
}
