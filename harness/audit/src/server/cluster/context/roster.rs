//! Decides which nodes are members, and what has become of each change. It runs no program and reads no clock.
//!
//! For example, n1 to n3 are members, and n3 is to be removed:
//!
//! | second | event | the change |
//! |---|---|---|
//! | 1.0 | n1 refuses the request | has had no effect so far |
//! | 1.2 | n2 does not answer it in time | is unknown |
//! | 4.2 | n1 lists `n1 n2`, and n2 lists `n1 n2 n3` | is still unknown |
//! | 4.3 | both list `n1 n2` | has happened |

use tribunal_engine::plan::nemesis::MemberChange;
use tribunal_histories::{NodeId, NodeSet};

/// The time after which a change that is only refused has failed. etcd refuses for five seconds after a peer connects.
const PATIENCE_US: u64 = 10_000_000;

/// The first pause before a request is repeated, and the number of times that it doubles.
const RETRY_US: u64 = 100_000;
const DOUBLINGS_MAX: usize = 4;

/// The time that a request gets to take effect before it is repeated.
const EFFECT_US: u64 = 1_000_000;

/// The most undecided changes of one node: one, and its reversal.
const QUEUE_MAX: usize = 2;

/// The answer to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    Accepted,
    Refused,
    Unknown,
}

/// A change that is not decided yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Change {
    pub(crate) node: NodeId,
    pub(crate) kind: MemberChange,
    /// `None` while it waits for other changes.
    pub(crate) began_us: Option<u64>,
    pub(crate) attempts: usize,
    /// The time of the next request. `None` before the change begins, and while a request is in flight.
    pub(crate) due_us: Option<u64>,
    pub(crate) was_accepted: bool,
    was_unknown: bool,
}

impl Change {
    /// Returns whether a request that has ended may have taken effect.
    pub(crate) fn may_have_happened(&self) -> bool {
        self.was_accepted || self.was_unknown
    }

    fn apply(&self, members: NodeSet) -> NodeSet {
        if self.kind.is_addition() {
            members.or(NodeSet::of(self.node))
        } else {
            members.without(NodeSet::of(self.node))
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Roster {
    pub(crate) members: NodeSet,
    /// The members before each change.
    pub(crate) earlier: Vec<NodeSet>,
    /// The nodes that a request may still add or remove, although their change is decided.
    pub(crate) may_join: NodeSet,
    pub(crate) may_leave: NodeSet,
    pub(crate) changes: Vec<Change>,
    pub(crate) min: usize,
    pub(crate) allows_overlap: bool,
    /// The end of all faults, once they have ended.
    pub(crate) healed_us: Option<u64>,
}

impl Roster {
    /// Returns the list that a majority of its own nodes have given, apart from `stopped` ones. A majority of the members
    /// that stay must give it too, because a new node may list only itself.
    pub(crate) fn agreed(&self, lists: &[(NodeId, NodeSet)], stopped: NodeSet) -> Option<NodeSet> {
        let staying = self.members.without(self.changing());
        lists.iter().map(|it| it.1).find(|list| {
            let givers = NodeSet::from_iter(lists.iter().filter(|it| it.1 == *list).map(|it| it.0));
            list.without(stopped).has_majority_in(givers) && staying.has_majority_in(givers)
        })
    }

    /// Returns the nodes for which a request may still take effect.
    pub(crate) fn doubtful(&self) -> NodeSet {
        self.may_join.or(self.may_leave)
    }

    /// Records that a request for a node may take effect at any later time.
    pub(crate) fn doubt(&mut self, node: NodeId, is_addition: bool) {
        if is_addition {
            self.may_join.insert(node);
        } else {
            self.may_leave.insert(node);
        }
    }

    /// Returns the members after all undecided changes.
    pub(crate) fn planned(&self) -> NodeSet {
        self.changes
            .iter()
            .fold(self.members, |members, it| it.apply(members))
    }

    /// Returns the members after the changes that have begun.
    pub(crate) fn expected(&self) -> NodeSet {
        self.members
            .or(self.changing())
            .without(self.members.and(self.changing()))
    }

    /// Returns the nodes whose changes have begun.
    pub(crate) fn changing(&self) -> NodeSet {
        self.changes
            .iter()
            .filter(|it| it.began_us.is_some())
            .map(|it| it.node)
            .collect()
    }

    /// Returns the nodes for which a change makes sense, among some.
    pub(crate) fn possible(&self, kind: MemberChange, nodes: NodeSet) -> NodeSet {
        let planned = self.planned();
        let has_room =
            |node: &NodeId| self.changes.iter().filter(|it| it.node == *node).count() < QUEUE_MAX;
        if kind.is_addition() {
            nodes.without(planned).iter().filter(has_room).collect()
        } else {
            nodes
                .and(planned)
                .iter()
                .filter(has_room)
                .take(planned.len().saturating_sub(self.min))
                .collect()
        }
    }

    pub(crate) fn push(&mut self, kind: MemberChange, node: NodeId) {
        self.changes.push(Change {
            node,
            kind,
            began_us: None,
            attempts: 0,
            due_us: None,
            was_accepted: false,
            was_unknown: false,
        });
    }

    /// Begins the next change whose turn it is. Drops those that the failure of another has made impossible.
    pub(crate) fn begin_next(&mut self, now_us: u64) -> Option<Change> {
        let (members, changing) = (self.members, self.changing());
        let may_remove = members.without(changing).len() > self.min;
        if !changing.is_empty() && !self.allows_overlap {
            return None;
        }

        let mut earlier = NodeSet::EMPTY;
        self.changes.retain(|it| {
            let is_pointless = !earlier.contains(it.node) && it.apply(members) == members;
            if !is_pointless {
                earlier.insert(it.node);
            }
            !is_pointless
        });

        let mut earlier = changing;
        let next = self
            .changes
            .iter_mut()
            .find(|it| earlier.insert(it.node) && (it.kind.is_addition() || may_remove));
        let Some(next) = next else {
            if changing.is_empty() {
                self.changes.clear();
            }
            return None;
        };
        (next.began_us, next.due_us) = (Some(now_us), Some(now_us));
        Some(*next)
    }

    /// Records the answer to the request for a node. Returns its change if that has now failed.
    pub(crate) fn answer(&mut self, node: NodeId, answer: Answer, now_us: u64) -> Option<Change> {
        let index = self.changes.iter().position(|it| it.node == node)?;
        let Change {
            kind, was_accepted, ..
        } = self.changes[index];
        if answer == Answer::Unknown || answer == Answer::Accepted && was_accepted {
            self.doubt(node, kind.is_addition());
        }

        let change = &mut self.changes[index];
        change.was_accepted |= answer == Answer::Accepted;
        change.was_unknown |= answer == Answer::Unknown;

        let pause_us = RETRY_US << change.attempts.min(DOUBLINGS_MAX);
        change.attempts += 1;
        if answer != Answer::Refused {
            change.due_us = Some(now_us + pause_us.max(EFFECT_US));
            return None;
        }
        change.due_us = Some(now_us + pause_us);

        // A request with an unknown outcome may sit in the log of a node that is cut off.
        let since_us = if change.was_unknown {
            self.healed_us?.max(change.began_us?)
        } else {
            change.began_us?
        };
        (!change.was_accepted && now_us >= since_us + PATIENCE_US)
            .then(|| self.changes.remove(index))
    }

    /// Returns whether a list is an earlier one, and undoes both a confirmed addition and a confirmed removal. One of these
    /// alone may be a policy of the cluster, such as evicting silent members.
    pub(crate) fn is_rollback(&self, listed: NodeSet) -> bool {
        let is_undone = |nodes: NodeSet| !nodes.without(self.changing()).is_empty();
        self.earlier.contains(&listed)
            && is_undone(listed.without(self.members))
            && is_undone(self.members.without(listed))
    }

    /// Takes the list on which a majority agrees. Returns the nodes that have joined or left. A difference that no request
    /// explains is not adopted, so that it shows at the end of the run.
    pub(crate) fn confirm(&mut self, listed: NodeSet) -> NodeSet {
        let different = listed.or(self.members).without(listed.and(self.members));
        let late = self.may_join.and(listed).or(self.may_leave.without(listed));

        // After a restart, nodes may give an earlier list. That proves nothing about a change that was only refused.
        let is_new = !self.earlier.contains(&listed);
        let begun = self.changes.iter().filter(|it| it.began_us.is_some());
        let explained = begun.filter(|it| is_new || it.may_have_happened());
        let changed = different.and(late.or(explained.map(|it| it.node).collect()));

        if !changed.is_empty() {
            self.earlier.push(self.members);
        }
        self.members = self.members.without(changed).or(listed.and(changed));
        self.changes
            .retain(|it| it.began_us.is_none() || !changed.contains(it.node));
        changed
    }
}

#[cfg(test)]
mod tests {
    use MemberChange::{Add, Remove};

    use super::*;

    const N3: NodeId = NodeId(2);
    const N4: NodeId = NodeId(3);

    fn roster(changes: &[(MemberChange, NodeId)]) -> Roster {
        let mut roster = Roster {
            members: NodeSet::all(3),
            min: 2,
            allows_overlap: true,
            ..Roster::default()
        };
        changes.iter().for_each(|it| roster.push(it.0, it.1));
        roster.begin_next(0).unwrap();
        roster
    }

    #[test]
    fn a_list_needs_majorities_of_the_new_and_the_staying_members() {
        let roster = roster(&[(Add, N4)]);
        let four = NodeSet::all(4);
        let lists = [NodeId(0), NodeId(1), N3].map(|node| (node, four));

        assert_eq!(roster.agreed(&lists, NodeSet::EMPTY), Some(four));
        assert_eq!(roster.agreed(&lists[..2], NodeSet::EMPTY), None);
        assert_eq!(roster.agreed(&lists[..2], NodeSet::of(N4)), Some(four));
        assert_eq!(
            roster.agreed(&[(N4, NodeSet::of(N4))], NodeSet::EMPTY),
            None
        );
    }

    #[test]
    fn a_refused_change_fails_and_takes_its_reversal_with_it() {
        let mut roster = roster(&[(Remove, N3), (Add, N3)]);
        assert!(
            roster
                .answer(N3, Answer::Refused, PATIENCE_US - 1)
                .is_none()
        );
        assert!(roster.begin_next(0).is_none());

        assert!(roster.answer(N3, Answer::Refused, PATIENCE_US).is_some());
        assert!(roster.begin_next(0).is_none() && roster.changes.is_empty());
        assert!(
            roster.confirm(NodeSet::all(2)).is_empty(),
            "no request explains this"
        );
    }

    #[test]
    fn an_unknown_change_outlasts_the_faults_and_may_still_happen() {
        let mut roster = roster(&[(Remove, N3)]);
        roster.answer(N3, Answer::Unknown, 0);
        assert!(
            roster
                .answer(N3, Answer::Refused, 2 * PATIENCE_US)
                .is_none()
        );

        roster.healed_us = Some(2 * PATIENCE_US);
        assert!(
            roster
                .answer(N3, Answer::Refused, 3 * PATIENCE_US)
                .is_some()
        );
        assert_eq!(roster.confirm(NodeSet::all(2)), NodeSet::of(N3));
    }

    #[test]
    fn an_earlier_list_does_not_confirm_a_refused_change() {
        for removal in [Answer::Accepted, Answer::Unknown] {
            let mut roster = roster(&[(Remove, N3), (Add, N3)]);
            roster.answer(N3, removal, 0);
            assert_eq!(roster.confirm(NodeSet::all(2)), NodeSet::of(N3));

            roster.begin_next(0).unwrap();
            roster.answer(N3, Answer::Refused, 0);
            assert!(roster.confirm(NodeSet::all(3)).is_empty());

            roster.answer(N3, Answer::Unknown, 0);
            assert_eq!(roster.confirm(NodeSet::all(3)), NodeSet::of(N3));
        }
    }

    #[test]
    fn a_removal_waits_for_the_addition_that_keeps_the_minimum() {
        let mut roster = Roster {
            min: 3,
            ..roster(&[(Add, N4), (Remove, N3)])
        };
        assert!(roster.possible(Remove, NodeSet::all(2)).is_empty());
        assert!(roster.begin_next(0).is_none());

        roster.confirm(NodeSet::all(4));
        assert_eq!(roster.begin_next(0).unwrap().node, N3);
    }
}
