//! The state that a cluster must reach and keep once faults and operations have ended.
//!
//! For example, a follower that never catches up harms no client as long as the others are a quorum. Nor does a leader
//! that sends no heartbeats and is replaced after every timeout. Both clusters answer, but neither settles.

use tribunal_histories::{
    Facet, MemberStatus, MemberView, MembersView, NodeId, Retraction, Role, View,
};

use crate::context::group_of;

/// The view of each node, or `None` for a node that is down.
pub type Views<'a> = [Option<View<'a>>];

/// The leader of a settled cluster and its term, if the protocol has leaders. It must not change any more.
pub type Leadership = Option<(NodeId, u64)>;

/// The condition under which the cluster of a protocol has settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Settled {
    /// One node leads, no change of the members is under way, and every member has applied the leader's whole log.
    Replicated,
    /// No transaction is open or in doubt.
    Decided,
    /// Every member has detected the members that are down (completeness, Chandra and Toueg 1996).
    FailuresDetected,
}

impl Settled {
    /// Returns the condition of a built-in protocol, if it has one.
    pub fn of(protocol: &str) -> Option<Self> {
        match protocol {
            // Without the built-in protocols, users' actors may have their names.
            _ if !cfg!(feature = "protocols") => None,
            "raft" | "multi_paxos" | "zab" | "primary_backup" => Some(Self::Replicated),
            "two_phase_commit" => Some(Self::Decided),
            "membership" => Some(Self::FailuresDetected),
            _ => None,
        }
    }

    /// Checks the condition.
    ///
    /// # Errors
    /// Says why it does not hold.
    pub fn check(self, views: &Views<'_>) -> Result<Leadership, String> {
        match self {
            Self::Replicated => check_replicated(views).map(Some),
            Self::Decided => check_decided(views).map(|()| None),
            Self::FailuresDetected => check_failures_detected(views).map(|()| None),
        }
    }
}

fn running<'a>(views: &'a Views<'a>) -> impl Iterator<Item = (NodeId, &'a View<'a>)> {
    let nodes = NodeId::all(views.len()).zip(views);
    nodes.filter_map(|(node, view)| Some((node, view.as_ref()?)))
}

fn check_replicated(views: &Views<'_>) -> Result<(NodeId, u64), String> {
    let leaders = running(views).filter(|(_, view)| view.role == Role::Leader);
    let (leader, leading) = leaders
        .max_by_key(|(_, view)| view.term)
        .ok_or("no node leads")?;
    let voters = group_of(leading).map(|group| group.voters);
    if let Some(voters) = voters.filter(|voters| voters.is_joint() || !voters.contains(leader)) {
        return Err(format!(
            "the leader {leader} does not complete the change to {voters}"
        ));
    }
    let is_member = |node: NodeId| voters.is_none_or(|voters| voters.contains(node));

    for (node, view) in running(views).filter(|(node, _)| is_member(*node)) {
        if view.role == Role::Recovering {
            return Err(format!("{node} does not recover from the loss of its disk"));
        }
        let knows_leader = group_of(view).is_none_or(|group| group.leader == Some(leader));
        if !knows_leader || node != leader && view.role != Role::Follower {
            return Err(format!("{node} does not follow the leader {leader}"));
        }
        if matches!(leading.facet, Facet::Primary { members, .. } if !members.contains(node)) {
            return Err(format!(
                "{node} does not join the view of the primary {leader}"
            ));
        }
        if view.applied_index < leading.log.last_index() {
            return Err(format!(
                "{node} has applied {} of the {} entries of the leader {leader}",
                view.applied_index,
                leading.log.last_index()
            ));
        }
    }
    Ok((leader, leading.term))
}

fn check_decided(views: &Views<'_>) -> Result<(), String> {
    for (node, view) in running(views) {
        if let Facet::Commitment(commitment) = view.facet
            && let Some(transaction) = commitment.in_doubt.first()
        {
            return Err(format!("{node} is in doubt about {transaction}"));
        }
        if view.role == Role::Leader {
            return Err(format!("{node} coordinates an undecided transaction"));
        }
    }
    Ok(())
}

fn check_failures_detected(views: &Views<'_>) -> Result<(), String> {
    let is_up = |member: &MemberView| views[member.member.index()].is_some();
    for (node, view) in running(views) {
        let Facet::Members(table) = view.facet else {
            continue;
        };
        if !present(&table).any(|member| member.member == node) {
            continue;
        }

        // In the style of Redis Cluster, only a majority of the masters can turn a suspicion into a failure.
        let masters = || present(&table).filter(|member| member.votes);
        let has_majority = 2 * masters().filter(|master| is_up(master)).count() > masters().count();
        let expected = if has_majority || table.retraction == Retraction::Incarnation {
            MemberStatus::Dead
        } else {
            MemberStatus::Suspect
        };
        let missed = present(&table).find(|member| !is_up(member) && member.status < expected);
        if let Some(MemberView { member, status, .. }) = missed {
            return Err(format!(
                "{member} is down, but {node} lists it as {}",
                status.name()
            ));
        }
    }
    Ok(())
}

fn present<'a>(table: &MembersView<'a>) -> impl Iterator<Item = &'a MemberView> + use<'a> {
    let members = table.members.iter();
    members.filter(|member| member.status != MemberStatus::Removed)
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{CommitmentView, GroupView, LogView, NodeSet, TransactionId, Voters};

    use super::*;

    fn replica(role: Role, applied_index: u64) -> Option<View<'static>> {
        Some(View {
            role,
            term: 2,
            applied_index,
            log: LogView {
                start: applied_index,
                ..LogView::default()
            },
            ..View::default()
        })
    }

    #[test]
    fn every_replica_must_follow_and_catch_up() {
        let with = |other| Settled::Replicated.check(&[replica(Role::Leader, 5), other]);
        assert_eq!(with(replica(Role::Follower, 5)), Ok(Some((NodeId(0), 2))));

        for (other, why) in [
            (replica(Role::Follower, 4), "n2 has applied 4 of the 5"),
            (replica(Role::Candidate, 5), "n2 does not follow"),
            (replica(Role::Recovering, 5), "n2 does not recover"),
        ] {
            assert!(with(other).unwrap_err().starts_with(why), "{why}");
        }
        let leaderless = Settled::Replicated.check(&[replica(Role::Follower, 5)]);
        assert_eq!(leaderless.unwrap_err(), "no node leads");
    }

    #[test]
    fn a_change_of_the_voters_must_end() {
        let (n1, n2) = (NodeSet::of(NodeId(0)), NodeSet::of(NodeId(1)));
        let is_settled = |voters, leader| {
            let facet = Facet::Group(GroupView {
                voters,
                leader,
                ..GroupView::default()
            });
            let view = replica(Role::Leader, 5).map(|view| View { facet, ..view });
            Settled::Replicated.check(&[view, None]).is_ok()
        };

        assert!(is_settled(Voters::of(n1), Some(NodeId(0))));
        assert!(!is_settled(Voters::of(n1), None));
        assert!(!is_settled(Voters::of(n2), Some(NodeId(0))));
        assert!(!is_settled(Voters::joint(n1, n2), Some(NodeId(0))));
    }

    #[test]
    fn every_backup_must_join_the_view() {
        let check = |members| {
            let facet = Facet::Primary {
                members: NodeSet::all(members),
                served_round: 0,
            };
            let primary = replica(Role::Leader, 5).map(|view| View { facet, ..view });
            Settled::Replicated.check(&[primary, replica(Role::Follower, 5)])
        };

        assert!(check(2).is_ok());
        assert!(check(1).unwrap_err().starts_with("n2 does not join"));
    }

    #[test]
    fn every_transaction_must_end() {
        let in_doubt = View {
            facet: Facet::Commitment(CommitmentView {
                in_doubt: &[TransactionId::default()],
                ..CommitmentView::default()
            }),
            ..View::default()
        };
        let check = |view| Settled::Decided.check(&[view]);

        assert_eq!(check(replica(Role::Follower, 0)), Ok(None));
        assert!(check(replica(Role::Leader, 0)).is_err());
        assert_eq!(
            check(Some(in_doubt)).unwrap_err(),
            "n1 is in doubt about c0#0"
        );
    }

    #[test]
    fn a_failure_needs_a_majority_only_in_the_style_of_redis() {
        let is_settled = |nodes: usize, retraction, status| {
            let member = |member: NodeId| MemberView {
                member,
                generation: 1,
                incarnation: 0,
                status: [status, MemberStatus::Alive][member.index().min(1)],
                votes: true,
            };
            let members: Vec<_> = NodeId::all(nodes).map(member).collect();
            let view = View {
                facet: Facet::Members(MembersView {
                    members: &members,
                    retraction,
                    ..MembersView::default()
                }),
                ..View::default()
            };
            let mut views = vec![Some(view); nodes];
            views[0] = None;
            Settled::FailuresDetected.check(&views).is_ok()
        };

        assert!(is_settled(3, Retraction::Contact, MemberStatus::Dead));
        assert!(!is_settled(3, Retraction::Contact, MemberStatus::Suspect));
        assert!(is_settled(2, Retraction::Contact, MemberStatus::Suspect));
        assert!(!is_settled(2, Retraction::Contact, MemberStatus::Alive));
        assert!(!is_settled(
            2,
            Retraction::Incarnation,
            MemberStatus::Suspect
        ));
    }
}
