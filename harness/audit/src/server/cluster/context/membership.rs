//! The members of the cluster, and the state of its spare nodes.

use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::plan::nemesis::Members;
use tribunal_engine::recovery::Ended;
use tribunal_histories::{Kind, NodeId, NodeSet};

use super::RunContext;
use super::roster::Roster;
use crate::config::settings::Settings;
use crate::config::tables::membership::Start;

/// All sets are empty without `[membership]`.
#[derive(Default)]
pub(crate) struct Membership {
    /// The nodes that can be members.
    pub(crate) pool: NodeSet,
    pub(crate) roster: Roster,
    /// The nodes that stay down because they are not members.
    pub(crate) stopped: NodeSet,
    /// The nodes that were added during the run.
    pub(crate) added: NodeSet,
    /// Added nodes that have not acted as members yet.
    pub(crate) joining: NodeSet,
    /// Nodes whose data directories may be empty.
    pub(crate) empty: NodeSet,
    /// The spares that were to be added only after the final operations.
    pub(crate) probed: NodeSet,
    /// True once the members for the final operations are fixed.
    pub(crate) is_final: bool,
}

impl Membership {
    pub(crate) fn new(settings: &Settings) -> Self {
        let Some(table) = &settings.tables.membership else {
            return Self::default();
        };
        let spares = settings.first_spares();
        Self {
            pool: settings.member_pool(),
            roster: Roster {
                members: settings.first_members(),
                min: settings.members_min(),
                allows_overlap: table.overlap.unwrap_or(true),
                ..Roster::default()
            },
            stopped: if table.start == Start::Always {
                NodeSet::EMPTY
            } else {
                spares
            },
            empty: spares,
            ..Self::default()
        }
    }

    pub(crate) fn members(&self) -> Members {
        Members {
            current: self.roster.members,
            spares: self.pool.without(self.roster.members),
            is_changing: !self.roster.changes.is_empty(),
        }
    }

    /// Returns the nodes that may be joining or leaving, now or after other changes.
    pub(crate) fn undecided(&self) -> NodeSet {
        self.roster.changes.iter().map(|it| it.node).collect()
    }

    /// Returns the nodes that are not known to be members. They need not be healthy.
    pub(crate) fn outside(&self) -> NodeSet {
        self.members().spares.or(self.roster.changing())
    }

    /// Returns the nodes that need not have any data or events at the end of a run.
    pub(crate) fn unused(&self) -> NodeSet {
        self.empty.and(self.outside()).or(self.probed)
    }

    /// Returns whether some of the replicas are a majority, whichever requests with unknown outcomes still take effect. A
    /// node that is joining may need any other for that, so it does not count.
    pub(crate) fn is_sure_majority(&self, present: NodeSet, replicas: NodeSet) -> bool {
        let (doubtful, working) = (self.roster.doubtful(), present.without(self.joining));
        let worst = replicas.or(doubtful).without(working.and(doubtful));
        worst.has_majority_in(working)
    }

    /// Returns whether a node may exit with an error, because it is not a member or may think so.
    pub(crate) fn excuses_exit(&self, node: NodeId) -> bool {
        self.outside().contains(node) || !self.is_final && self.joining.contains(node)
    }

    /// Prevents the restart of a node that has exited, if it is a spare that is not being added.
    pub(crate) fn keep_down_if_spare(&mut self, node: NodeId) {
        if self
            .members()
            .spares
            .without(self.roster.changing())
            .contains(node)
        {
            self.stopped.insert(node);
        }
    }
}

impl RunContext {
    /// Requires added members to accept updates, if the others all do.
    pub(crate) fn count_update_of_new_member(&mut self, ended: &Ended) {
        let (membership, record) = (&self.membership, &self.recovery);
        let is_new = membership
            .added
            .and(membership.roster.members)
            .contains(ended.node);
        let is_update = self
            .plan
            .declarations()
            .of(ended.call.function)
            .is_update(&ended.call.value);
        if is_new
            && is_update
            && record
                .baseline
                .is_served_by_all(record.workload.kind_of(&ended.call))
        {
            self.evidence.counts.add(
                Obligation::NewMemberUpdated,
                u64::from(ended.kind == Kind::Ok),
            );
        }
    }

    /// Records that a node acts as a member: it has served a client, or else only listed the members.
    pub(crate) fn note_joined(&mut self, node: NodeId, has_served: bool) {
        let membership = &mut self.membership;
        if !membership.roster.members.contains(node) || !membership.added.contains(node) {
            return;
        }

        membership.joining.remove(node);
        membership.empty.remove(node);
        if has_served || !self.plan.client_nodes().contains(&node) {
            self.evidence.counts.add(Obligation::NewMemberServed, 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_is_sure_only_if_no_open_request_can_undo_it() {
        let set = |nodes: &[u16]| NodeSet::from_iter(nodes.iter().copied().map(NodeId));
        let is_sure = |members, doubtful: &[u16], joining: &[u16]| {
            let mut membership = Membership::default();
            (membership.roster.may_join, membership.joining) = (set(doubtful), set(joining));
            let replicas = NodeSet::all(members);
            membership.is_sure_majority(replicas.without(set(&[0])), replicas)
        };

        assert!(is_sure(3, &[], &[]) && is_sure(3, &[0], &[]));
        assert!(!is_sure(3, &[1], &[]) && !is_sure(3, &[3], &[]) && !is_sure(3, &[], &[2]));
        assert!(is_sure(4, &[1], &[]) && is_sure(4, &[4], &[]));
    }
}
