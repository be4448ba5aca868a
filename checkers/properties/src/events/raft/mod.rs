//! Follows the state of each Raft node, and passes what it reports to the checks that compare nodes.

mod configurations;
mod elections;
mod entries;
mod log;
mod quorums;

use std::collections::VecDeque;

use tribunal_histories::protocol_events::RaftEvent;
use tribunal_histories::{ByNode, NodeId, Role, Voters};

use self::configurations::Configurations;
use self::elections::{Commit, Elections};
use self::entries::Entries;
use self::log::{Entry, Log, Outline};
use self::quorums::Claim;
use super::context::{Checked, Context, Origin, Problem, Witness, position};
use super::coverage::SkippedCheck;
use super::diagram::Cell;
use crate::DiagnosticOnly;
use crate::raft::{leader_append_only, monotonic, state_machine_safety};

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Raft {
    nodes: ByNode<Node>,
    entries: Entries,
    elections: Elections,
    claims: VecDeque<Claim>,
    /// False while only elections have been reported, so that it is unknown when a leader steps down.
    reports_step_downs: bool,
}

/// What a node has reported since its start.
#[derive(Clone, Debug, Default, Hash)]
struct Node {
    term: Option<(u64, Witness)>,
    /// The term that it leads.
    leads: Option<u64>,
    log: Log,
    snapshot_index: u64,
    commit_index: u64,
    /// Entries up to this index have been compared with the committed ones.
    compared_index: u64,
    applied_index: Option<u64>,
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
            disk: if wiped { Disk::Wiped } else { Disk::Unknown },
            may_have_acknowledged: !wiped || old.may_have_acknowledged || old.log.base > 0,
            ..Node::default()
        };
        if wiped {
            self.elections.wipe(node);
        }
    }

    pub(super) fn observe(&mut self, cx: &mut Context, at: Origin, event: RaftEvent) -> Checked {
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
        if node.disk != Disk::Unknown && node.log.last_index().is_none() && implied > node.log.base
        {
            node.disk = Disk::Unknown;
            self.elections.refute_presumed_logs(id);
        }
    }

    fn check(&mut self, cx: &mut Context, at: Origin, event: RaftEvent) -> Checked {
        if let RaftEvent::Term { term }
        | RaftEvent::Vote { term, .. }
        | RaftEvent::Append { term, .. } = event
        {
            self.nodes[at.node.index()].leads.take_if(|led| *led < term);
        }

        match event {
            RaftEvent::Append { index: 0, .. }
            | RaftEvent::Truncate { index: 0 }
            | RaftEvent::Apply { index: 0, .. } => Problem::error(
                &[at],
                "indexes begin at 1; if yours begin at 0, add 1 in all events".to_owned(),
            )
            .fail(),
            RaftEvent::Term { term } => self.set_term(cx, at, term),
            RaftEvent::Vote { term, candidate } => self.elections.vote(cx, at, term, candidate),
            RaftEvent::Role { term, role } => self.set_role(cx, at, term, role),
            RaftEvent::Append { index, term, value } => {
                self.append(cx, at, index, Entry { term, value })
            }
            RaftEvent::Truncate { index } => self.truncate(cx, at, index),
            RaftEvent::Commit { index } => self.commit(cx, at, index),
            RaftEvent::Apply { index, .. } => {
                self.nodes[at.node.index()].applied_index = Some(index);
                self.mark_committed(cx, at, index)
            }
            RaftEvent::Snapshot { index, term } => self.snapshot(cx, at, index, term),
            RaftEvent::Configuration { voters, outgoing } => {
                let (node, new) = (
                    &mut self.nodes[at.node.index()],
                    Voters::joint(outgoing, voters),
                );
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

    fn set_term(&mut self, cx: &mut Context, at: Origin, term: u64) -> Checked {
        self.reports_step_downs = true;

        // A crash may lose a term, unless the node has voted in it.
        let before = self.nodes[at.node.index()]
            .term
            .replace((term, DiagnosticOnly(at)));
        let Some((earlier, witness)) = before.or_else(|| self.elections.last_vote(at.node)) else {
            return Ok(());
        };
        cx.checked(&monotonic::INFO);
        if term >= earlier {
            return Ok(());
        }

        let node = cx.name(at.node);
        let sentence = if before.is_some() {
            format!("{node} went back from term {earlier} to term {term}")
        } else {
            format!("{node} restarted in term {term}, although it had voted in term {earlier}")
        };
        Problem::violation(&monotonic::INFO, &[witness.0, at], sentence).fail()
    }

    fn set_role(&mut self, cx: &mut Context, at: Origin, term: u64, role: Role) -> Checked {
        self.reports_step_downs |= role == Role::Follower;
        let node = &mut self.nodes[at.node.index()];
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
            self.elections.presume_log(term, node.outline(term));
        }
        self.claim(cx, at, term, None);
        Ok(())
    }

    fn append(&mut self, cx: &mut Context, at: Origin, index: u64, entry: Entry) -> Checked {
        let node = &self.nodes[at.node.index()];
        if index <= node.snapshot_index
            || node
                .log
                .get(index)
                .is_some_and(|known| !known.conflicts_with(&entry))
        {
            return Ok(());
        }
        if let Some(last) = node.log.last_index().filter(|last| index - 1 > *last) {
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
        node.compared_index = node.compared_index.min(index - 1);
        let previous_term = node.log.term_at(index - 1).filter(|_| index > 1);
        self.entries.append(cx, at, index, entry, previous_term)?;

        if node.leads == Some(entry.term) && previous_term != Some(entry.term) {
            self.elections
                .show_log(cx, &self.entries, entry.term, node.outline(entry.term))?;
        }
        Ok(())
    }

    fn truncate(&mut self, cx: &mut Context, at: Origin, index: u64) -> Checked {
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
        index: u64,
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
            .at(position(index))
            .fail()
    }

    /// A lower index is ignored: by the rule in figure 2 of the paper, a delayed message can lower a commit index.
    fn commit(&mut self, cx: &mut Context, at: Origin, index: u64) -> Checked {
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
            && let Some((term, entry)) = self.leadership(at.node).zip(node.log.get(index))
        {
            self.claim(cx, at, term, Some((index, entry.term)));
        }
        self.mark_committed(cx, at, index)
    }

    fn mark_committed(&mut self, cx: &mut Context, at: Origin, index: u64) -> Checked {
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

        for index in (node.compared_index.max(node.log.base)..index).map(|before| before + 1) {
            let term = node
                .log
                .term_at(index)
                .expect("the index is within the log");
            self.entries.commit(cx, at, index, term)?;
        }
        node.compared_index = index;

        // A follower's events do not show in which term an entry was committed.
        if let Some((leads, term)) = leads.zip(node.log.term_at(index)) {
            let commit = Commit {
                index,
                term,
                witness: DiagnosticOnly(at),
            };
            self.elections.commit(cx, &self.entries, leads, commit)?;
        }
        Ok(())
    }

    fn snapshot(&mut self, cx: &mut Context, at: Origin, index: u64, term: Option<u64>) -> Checked {
        if let Some(term) = term.filter(|_| index > 0) {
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

    pub(super) fn is_leader(&self, node: NodeId) -> bool {
        self.nodes[node.index()].leads.is_some()
    }

    pub(super) fn cell(&self, id: NodeId, index: u64) -> Option<Cell> {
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

    pub(super) fn indexes(&self) -> impl Iterator<Item = u64> {
        self.entries.indexes()
    }

    pub(super) fn forget_below(&mut self, floor: u64) {
        self.entries.forget_below(floor);
    }
}

fn beyond_log(cx: &Context, at: Origin, index: u64, last: u64) -> Problem {
    let sentence = format!(
        "the event is about index {index}, but the log of {} ends at {last}; report every `append` and `snapshot` first, \
         including no-ops, and add `seq` if threads print out of order",
        cx.name(at.node)
    );
    Problem::error(&[at], sentence)
}
