//! Follows the state of each Raft node, and passes what it reports to the checks that compare nodes.

mod elections;
mod entries;
mod log;
mod matches;
mod quorums;
mod terms;

use std::collections::VecDeque;

use tribunal_histories::protocol_events::RaftEvent;
use tribunal_histories::protocol_events::diagram::Cell;
use tribunal_histories::{ByNode, NodeId, NodeSet, Role, Voters};

use self::elections::{Commit, Elections};
use self::entries::Entries;
use self::log::{Entry, Log, Outline};
use self::matches::Matches;
use self::quorums::{Claim, Decision};
use self::terms::Terms;
use super::bookkeeping::Bookkeeping;
use super::configurations::Configurations;
use super::context::{Checked, Context, Origin, Position, Problem};
use super::coverage::SkippedCheck;
use super::index::Index;
use crate::DiagnosticOnly;
use crate::raft::{leader_append_only, state_machine_safety, term_bounds};

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Raft {
    nodes: ByNode<Node>,
    entries: Entries,
    elections: Elections,
    claims: VecDeque<Claim>,
    matches: Matches,
    /// False while only elections have been reported, so that it is unknown when a leader steps down.
    reports_step_downs: bool,
}

/// What a node has reported since its start.
#[derive(Clone, Debug, Default, Hash)]
struct Node {
    terms: Terms,
    /// The term that it leads.
    leads: Option<u64>,
    log: Log,
    snapshot_index: Index,
    commit_index: Index,
    /// Entries up to this index have been compared with the committed ones.
    compared_index: Index,
    applied_index: Option<Index>,
    configurations: Option<Configurations>,
    disk: Disk,
    /// True if it may have acknowledged entries without reporting them, because a crash came between the two.
    may_have_acknowledged: bool,
}

/// The state of a node's log when it started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Disk {
    /// This is the first start that the events show, and none of them has shown an earlier entry.
    #[default]
    New,
    Wiped,
    Unknown,
}

impl Node {
    /// Returns its log before it became the leader of a term. Older entries were compared with the committed ones.
    fn outline(&self, term: u64) -> Outline {
        self.log.outline(term, self.compared_index)
    }

    /// Ends a change of voters. Some implementations use the old ones until they have applied the change.
    fn advance_configurations(&mut self) {
        if let Some((configurations, last)) =
            self.configurations.as_mut().zip(self.log.last_index())
        {
            configurations.advance(last, self.applied_index.unwrap_or(self.commit_index));
        }
    }
}

impl Raft {
    pub(super) fn resize(&mut self, nodes: usize) {
        self.nodes.resize_with(nodes, Node::default);
        self.elections.resize(nodes);
    }

    pub(super) fn restart(&mut self, node: NodeId, wiped: bool) {
        let old = &self.nodes[node.index()];
        self.nodes[node.index()] = Node {
            terms: old.terms.after_restart(),
            disk: if wiped { Disk::Wiped } else { Disk::Unknown },
            may_have_acknowledged: !wiped
                || old.may_have_acknowledged
                || old.log.base > Index::ZERO,
            ..Node::default()
        };
        if wiped {
            self.elections.wipe(node);
        }
    }

    /// Checks an event before `bookkeeping` includes it.
    pub(super) fn observe(
        &mut self,
        cx: &mut Context,
        bookkeeping: &Bookkeeping,
        at: Origin,
        event: RaftEvent,
    ) -> Checked {
        self.check_bookkeeping(cx, bookkeeping, at, event)?;
        self.note_unreported_entries(at.node, event);
        self.check(cx, at, event)?;
        self.nodes[at.node.index()].advance_configurations();
        Ok(())
    }

    pub(super) fn finish(&self, cx: &mut Context) -> Checked {
        self.elections.finish(cx, &self.entries)
    }

    /// Notices if an event implies entries that a node has not reported. Its file may begin in the middle of its life.
    fn note_unreported_entries(&mut self, id: NodeId, event: RaftEvent) {
        let implied = match event {
            RaftEvent::Append { index, .. } | RaftEvent::Truncate { index } => {
                index.saturating_sub(1)
            }
            RaftEvent::Commit { index } | RaftEvent::Apply { index, .. } => index,
            _ => return,
        };
        let node = &mut self.nodes[id.index()];
        if node.disk != Disk::Unknown
            && node.log.last_index().is_none()
            && Index::from(implied) > node.log.base.max(Index::ZERO)
        {
            node.disk = Disk::Unknown;
            self.elections.refute_presumed_logs(id);
        }
    }

    fn check(&mut self, cx: &mut Context, at: Origin, event: RaftEvent) -> Checked {
        let node = &mut self.nodes[at.node.index()];
        if let RaftEvent::Term { term }
        | RaftEvent::Vote { term, .. }
        | RaftEvent::Append { term, .. } = event
        {
            node.leads.take_if(|led| *led < term);
            node.terms.mention(term);
        }

        match event {
            RaftEvent::Term { term } => {
                self.reports_step_downs = true;
                node.terms
                    .enter(cx, at, term, self.elections.last_vote(at.node))
            }
            RaftEvent::Vote { term, candidate } => {
                if !self.elections.has_voted(at.node, term) {
                    node.terms
                        .vote(cx, at, term, self.elections.last_vote(at.node))?;
                }
                self.elections.vote(cx, at, term, candidate)
            }
            RaftEvent::Follow { term, leader } => self.elections.follow(cx, at, term, leader),
            RaftEvent::Role { term, role } => self.set_role(cx, at, term, role),
            RaftEvent::Append { index, term, value } => {
                self.append(cx, at, index.into(), Entry { term, value })
            }
            // Index 0 stands for no entry here, unless the log has one there.
            RaftEvent::Commit { index: 0 } if node.log.get(Index::ZERO).is_none() => Ok(()),
            RaftEvent::Snapshot { index: 0, .. } => Ok(()),
            RaftEvent::Truncate { index } => self.truncate(cx, at, index.into()),
            RaftEvent::Commit { index } => self.commit(cx, at, index.into()),
            RaftEvent::Apply { index, .. } => {
                node.applied_index = Some(index.into());
                self.mark_committed(cx, at, index.into())
            }
            RaftEvent::Snapshot { index, term } => self.snapshot(cx, at, index.into(), term),
            RaftEvent::Configuration { voters, outgoing } => {
                let new = Voters::joint(outgoing, voters);
                let configurations = node.configurations.get_or_insert(Configurations::new(new));
                configurations.report(new, node.log.last_index());
                cx.require_known(at, new.all())
            }
            _ => Ok(()),
        }
    }

    /// Returns the term that a node certainly leads.
    fn leadership(&self, node: NodeId) -> Option<u64> {
        self.nodes[node.index()]
            .leads
            .filter(|_| self.reports_step_downs)
    }

    fn set_role(&mut self, cx: &mut Context, at: Origin, term: u64, role: Role) -> Checked {
        self.reports_step_downs |= role == Role::Follower;
        let node = &mut self.nodes[at.node.index()];
        node.terms.take_role(cx, at, term, role)?;
        let led = std::mem::replace(&mut node.leads, (role == Role::Leader).then_some(term));
        if node.leads.is_none() || led == node.leads {
            return Ok(());
        }

        self.elections.elect(cx, at, term)?;
        // Only an audit that follows a running node is sure to have seen all of its first life.
        let is_complete = node.disk == Disk::Wiped || node.disk == Disk::New && cx.has_clock;
        if is_complete || node.log.last_index().is_some() {
            self.elections
                .show_log(cx, &self.entries, term, node.outline(term))?;
        } else if node.disk == Disk::New {
            self.elections
                .presume_log(at.node, term, node.outline(term));
        }
        self.claim(cx, at, Decision::Election(term));
        Ok(())
    }

    fn append(&mut self, cx: &mut Context, at: Origin, index: Index, entry: Entry) -> Checked {
        let node = &self.nodes[at.node.index()];
        if index <= node.snapshot_index
            || node
                .log
                .get(index)
                .is_some_and(|known| !known.conflicts_with(&entry))
        {
            return Ok(());
        }
        if let Some(last) = node
            .log
            .last_index()
            .filter(|last| index.previous() > *last)
        {
            return beyond_log(cx, at, index, last).fail();
        }
        if entry.value.is_unknown() {
            cx.unchecked.count(SkippedCheck::MissingValues);
        }

        if node.log.get(index).is_some() {
            // A new leader's first entry may only show a truncation that it did not report as a follower.
            let last_term = node
                .log
                .last_index()
                .and_then(|last| node.log.term_at(last));
            let leads = self
                .leadership(at.node)
                .filter(|term| Some(*term) == last_term);
            self.check_removal(
                cx,
                at,
                index,
                leads,
                &format!("replaced entry {index} by {}", entry.describe()),
            )?;
        } else if self.leadership(at.node).is_some() {
            cx.checked(&leader_append_only::INFO);
        } else if node.leads.is_some() {
            cx.unchecked.count(SkippedCheck::UnreportedStepDowns);
        }

        let node = &mut self.nodes[at.node.index()];
        // A dump may print the role before the log.
        if node.log.last_index().is_none() && node.leads > Some(entry.term) {
            self.elections.refute_presumed_logs(at.node);
        }
        node.log.put(index, entry);
        node.compared_index = node.compared_index.min(index.previous());
        let previous_term = node.log.term_at(index.previous());
        self.entries.append(cx, at, index, entry, previous_term)?;
        // Some implementations keep stale entries behind an installed snapshot, so its term is not compared.
        if let Some(previous) = node.log.get(index.previous()) {
            check_term_order(cx, at, index, previous.term, entry.term)?;
        }

        if node.leads == Some(entry.term) && previous_term != Some(entry.term) {
            self.elections
                .show_log(cx, &self.entries, entry.term, node.outline(entry.term))?;
        }
        Ok(())
    }

    fn truncate(&mut self, cx: &mut Context, at: Origin, index: Index) -> Checked {
        let node = &self.nodes[at.node.index()];
        if node.log.last_index().is_some_and(|last| index > last) {
            return Ok(());
        }

        let leads = self
            .leadership(at.node)
            .filter(|_| node.log.last_index().is_some());
        self.check_removal(
            cx,
            at,
            index,
            leads,
            &format!("removed the entries from index {index} on"),
        )?;
        self.nodes[at.node.index()].log.truncate(index);
        Ok(())
    }

    fn check_removal(
        &self,
        cx: &Context,
        at: Origin,
        index: Index,
        leads: Option<u64>,
        action: &str,
    ) -> Checked {
        let (name, commit_index) = (cx.name(at.node), self.nodes[at.node.index()].commit_index);
        let (property, sentence) = if let Some(term) = leads {
            (
                &leader_append_only::INFO,
                format!("{name} {action} while it was leader in term {term}"),
            )
        } else if index <= commit_index {
            (
                &state_machine_safety::INFO,
                format!("{name} {action}, although it had committed up to index {commit_index}"),
            )
        } else {
            return Ok(());
        };
        Problem::violation(property, &[at], sentence)
            .at(index.position())
            .fail()
    }

    /// A lower index is ignored: by the rule in figure 2 of the paper, a delayed message can lower a commit index.
    fn commit(&mut self, cx: &mut Context, at: Origin, index: Index) -> Checked {
        let node = &self.nodes[at.node.index()];
        if let Some(last) = node.log.last_index().filter(|last| index > *last) {
            // A node may really commit beyond its log. What it applies then shows whether that does harm.
            return Problem {
                is_recoverable: true,
                ..beyond_log(cx, at, index, last)
            }
            .fail();
        }

        if index > node.commit_index
            && let Some(&Entry { term, .. }) = node.log.get(index)
        {
            let leads = self.leadership(at.node);
            let is_follower = self.reports_step_downs && leads.is_none();
            if leads.is_some() || is_follower && !self.elections.is_committed(index) {
                self.claim(cx, at, Decision::Commit { index, term, leads });
            }
        }
        self.mark_committed(cx, at, index)
    }

    fn mark_committed(&mut self, cx: &mut Context, at: Origin, index: Index) -> Checked {
        let leads = self.leadership(at.node);
        let node = &mut self.nodes[at.node.index()];
        node.commit_index = node.commit_index.max(index);
        let Some(last) = node
            .log
            .last_index()
            .filter(|_| index > node.compared_index)
        else {
            return Ok(());
        };
        if index > last {
            return beyond_log(cx, at, index, last).fail();
        }

        for index in node
            .compared_index
            .max(node.log.base)
            .plus(1)
            .through(index)
        {
            let term = node
                .log
                .term_at(index)
                .expect("the index is within the log");
            self.entries.commit(cx, at, index, term)?;
        }
        node.compared_index = index;

        // Some logs begin with a placeholder of term 0, which not every node needs to report.
        let Some(term) = node
            .log
            .term_at(index)
            .filter(|term| (index, *term) != (Index::ZERO, 0) || leads == Some(0))
        else {
            return Ok(());
        };
        let commit = Commit {
            index,
            term,
            witness: DiagnosticOnly(at),
        };
        if let Some(leads) = leads {
            self.elections.commit(cx, &self.entries, leads, commit)?;
        } else if let Some(bound) = node.terms.upper_bound() {
            self.elections.commit_as_follower(bound.max(term), commit);
        }
        Ok(())
    }

    fn snapshot(
        &mut self,
        cx: &mut Context,
        at: Origin,
        index: Index,
        term: Option<u64>,
    ) -> Checked {
        if let Some(term) = term {
            self.entries.commit(cx, at, index, term)?;
        }

        // A snapshot compacts a log that has its last entry, and replaces any other log (Raft, figure 13).
        let node = &self.nodes[at.node.index()];
        let has_entry = node.log.get(index).is_some_and(|entry| {
            term.map_or(index <= node.commit_index, |term| term == entry.term)
        });
        if has_entry {
            self.mark_committed(cx, at, index)?;
        }

        let node = &mut self.nodes[at.node.index()];
        if has_entry {
            node.log.compact(index);
        } else if index > node.log.base || index == node.log.base && index > node.commit_index {
            node.log = Log::after(index, term);
        }
        node.snapshot_index = node.snapshot_index.max(index);
        node.commit_index = node.commit_index.max(index);
        Ok(())
    }

    /// Returns the voters that a node has last reported.
    pub(super) fn voters(&self, node: NodeId) -> NodeSet {
        let configurations = self.nodes[node.index()].configurations;
        configurations.map_or(NodeSet::EMPTY, |it| it.current.all())
    }

    pub(super) fn is_leader(&self, node: NodeId) -> bool {
        self.nodes[node.index()].leads.is_some()
    }

    pub(super) fn cell(&self, id: NodeId, index: Index) -> Option<Cell> {
        let node = &self.nodes[id.index()];
        let entry = if node.log.is_known_at(index) {
            *node.log.get(index)?
        } else {
            self.entries.committed_on(id, index)?
        };
        Some(Cell::new(
            entry.term,
            entry.value,
            index <= node.commit_index,
        ))
    }

    pub(super) fn positions(&self) -> impl Iterator<Item = Position> {
        self.entries.indexes().map(Index::position)
    }

    pub(super) fn forget_below(&mut self, floor: Index) {
        self.entries.forget_below(floor);
    }
}

fn check_term_order(
    cx: &mut Context,
    at: Origin,
    index: Index,
    previous: u64,
    term: u64,
) -> Checked {
    if term != previous {
        cx.checked(&term_bounds::INFO);
    }
    if term >= previous {
        return Ok(());
    }

    let sentence = format!(
        "{} appended entry {index} of term {term} after an entry of term {previous}",
        cx.name(at.node)
    );
    Problem::violation(&term_bounds::INFO, &[at], sentence)
        .at(index.position())
        .fail()
}

fn beyond_log(cx: &Context, at: Origin, index: Index, last: Index) -> Problem {
    let sentence = format!(
        "the event is about index {index}, but the log of {} ends at {last}; report every `append` and `snapshot` first, \
         including no-ops, and add `seq` if threads print out of order",
        cx.name(at.node)
    );
    Problem::error(&[at], sentence)
}
