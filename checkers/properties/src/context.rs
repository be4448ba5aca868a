//! Ghost state: what is remembered of a run, so that properties can speak about changes and about the past.
//!
//! Changes are found once for all properties, at a cost that depends on how much changed: a log is compared with a copy
//! of its former state, from the end backwards, until the prefix digests agree.

use std::cell::Cell;
use std::sync::Arc;

use tribunal_histories::{
    Cause, Claim, Digest, Facet, GroupView, InputView, LogRecord, LogView, MessageView, NodeId,
    NodeSet, Observation, PeerProgress, Phase, Renamings, Role, View, Voters,
};

use super::committed::Committed;
use super::states::States;

/// What a node showed when it was last observed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct PreviousView {
    /// Its role. A node that is down counts as a follower.
    pub role: Role,
    /// Its term.
    pub term: u64,
    /// Its commit index.
    pub commit_index: u64,
    /// Its applied index.
    pub applied_index: u64,
    /// The node that it had voted for in its term.
    pub voted_for: Option<NodeId>,
    /// The node that it took for the leader.
    pub leader: Option<NodeId>,
    /// The configuration by which it acted, if it has shown one.
    pub voters: Option<Voters>,
    /// A digest of its state machine's state.
    pub state: Digest,
    /// What it believed about its peers.
    pub peers: Vec<PeerProgress>,
    /// Its phase, in a broadcast with primaries.
    pub phase: Phase,
    log: OwnedLog,
    disk_end: (u64, LogRecord),
}

impl PreviousView {
    /// Returns the log as it was then.
    pub fn log(&self) -> LogView<'_> {
        self.log.view()
    }

    /// Returns the last index up to which a log is unchanged. Entries that the log has compacted since count as
    /// unchanged.
    fn kept_in(&self, log: &LogView<'_>) -> u64 {
        let old = self.log();
        let mut kept = old.last_index().min(log.last_index());
        while kept > log.start && old.at(kept) != log.at(kept) {
            kept -= 1;
        }
        kept
    }

    /// Returns the view after an observation of this node. It reads no other node.
    pub fn after(self: &Arc<Self>, now: &Observation<'_>) -> Arc<Self> {
        let mut view = Arc::clone(self);
        Self::update(&mut view, now, self.kept_in(&now.view.log));
        view
    }

    /// Remembers an observation. The node's log is unchanged up to `kept`.
    pub(super) fn update(view: &mut Arc<Self>, now: &Observation<'_>, kept: u64) {
        if !view.is_shown_by(now, kept) {
            Arc::make_mut(view).remember(now, kept);
        }
    }

    fn remember(&mut self, now: &Observation<'_>, kept: u64) {
        let view = &now.view;
        self.role = role_of(now);
        self.term = view.term;
        self.commit_index = view.commit_index;
        self.applied_index = view.applied_index;
        self.voted_for = view.voted_for;
        let group = group_of(view);
        self.leader = group.and_then(|group| group.leader);
        // A node that is down shows no configuration. The one by which it last acted is the best guess.
        self.voters = group.map(|group| group.voters).or(self.voters);
        self.state = view.state;
        self.phase = phase_of(view);
        self.peers.clear();
        self.peers.extend_from_slice(view.peers);
        self.log.update(&view.log, kept);
        self.disk_end = disk_end(now);
    }

    /// Returns whether an observation shows nothing but what is remembered already.
    fn is_shown_by(&self, now: &Observation<'_>, kept: u64) -> bool {
        let (view, group) = (&now.view, group_of(&now.view));
        let log = self.log();
        self.role == role_of(now)
            && self.term == view.term
            && self.commit_index == view.commit_index
            && self.applied_index == view.applied_index
            && self.voted_for == view.voted_for
            && self.leader == group.and_then(|group| group.leader)
            && self.voters == group.map(|group| group.voters).or(self.voters)
            && self.state == view.state
            && self.phase == phase_of(view)
            && *self.peers == *view.peers
            && (log.start, log.base) == (view.log.start, view.log.base)
            && (kept, kept) == (log.last_index(), view.log.last_index())
            && self.disk_end == disk_end(now)
    }
}

/// A copy of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct OwnedLog {
    start: u64,
    base: LogRecord,
    records: Vec<LogRecord>,
}

impl OwnedLog {
    pub(super) fn view(&self) -> LogView<'_> {
        LogView {
            start: self.start,
            base: self.base,
            records: &self.records,
        }
    }

    /// Copies a log that agrees with this one up to `kept`.
    pub(super) fn update(&mut self, log: &LogView<'_>, kept: u64) {
        if log.start != self.start {
            let compacted = log.start.checked_sub(self.start);
            match compacted.and_then(|count| usize::try_from(count).ok()) {
                Some(count) if count <= self.records.len() => drop(self.records.drain(..count)),
                _ => self.records.clear(),
            }
            self.start = log.start;
        }
        self.base = log.base;
        let kept = usize::try_from(kept.saturating_sub(log.start)).unwrap_or(usize::MAX);
        self.records.truncate(kept);
        self.records
            .extend_from_slice(&log.records[self.records.len()..]);
    }
}

/// Returns what a node shows of the group that it belongs to.
pub(super) fn group_of<'a>(view: &View<'a>) -> Option<GroupView<'a>> {
    match view.facet {
        Facet::Group(group) => Some(group),
        _ => None,
    }
}

fn phase_of(view: &View<'_>) -> Phase {
    match view.facet {
        Facet::Primaries(primaries) => primaries.phase,
        _ => Phase::default(),
    }
}

/// Returns the role of the observed node. A node that is down counts as a follower.
fn role_of(now: &Observation<'_>) -> Role {
    match now.cause {
        Cause::Crash => Role::Follower,
        _ => now.view.role,
    }
}

fn disk_end(now: &Observation<'_>) -> (u64, LogRecord) {
    let log = now.logs.durable_log(now.node);
    (log.last_index(), log.last())
}

/// An observation, together with what was known before it.
#[derive(Clone, Copy)]
pub struct StepContext<'a> {
    /// The observation.
    pub now: &'a Observation<'a>,
    /// What the observed node showed before.
    pub before: &'a PreviousView,
    /// The observed node's log is unchanged up to this index.
    pub kept: u64,
    /// True if the end of the log on the observed node's disk changed.
    pub disk_changed: bool,
    /// Everything that was ever committed, including at this moment.
    pub committed: &'a Committed,
    /// The states that nodes showed before this moment, by the index that they had applied.
    pub states: &'a States,
    /// The index of the last entry that was committed before this moment.
    pub committed_before: u64,
    /// Read only through [`Self::view_of`].
    past: &'a [Arc<PreviousView>],
    /// Set when a property reads the view of another node, so that a search knows what its result depends on.
    read_other_views: Option<&'a Cell<bool>>,
}

impl<'a> StepContext<'a> {
    /// Returns what a node showed before this moment.
    pub(super) fn view_of(&self, node: NodeId) -> &'a PreviousView {
        if let Some(flag) = self.read_other_views.filter(|_| node != self.now.node) {
            flag.set(true);
        }
        &self.past[node.index()]
    }

    /// Returns the number of nodes.
    pub fn nodes(&self) -> usize {
        self.past.len()
    }

    /// Returns the input of the observed node, if it took a step and its protocol shows inputs.
    pub fn input(&self) -> Option<InputView> {
        let now = self.now;
        now.logs
            .input(now.node)
            .filter(|_| now.cause == Cause::Step)
    }

    /// Returns whether the observed node has ever shown an input.
    pub(super) fn shows_inputs(&self) -> bool {
        self.now.logs.input(self.now.node).is_some()
    }

    /// Returns what the observed node shows of its group.
    pub fn group(&self) -> Option<GroupView<'a>> {
        group_of(&self.now.view)
    }

    /// Returns the configuration by which a node acts, or all nodes if it has shown none. The node may be the observed
    /// one.
    pub fn voters(&self, node: NodeId) -> Voters {
        let shown = match self.group() {
            Some(group) if node == self.now.node => Some(group.voters),
            _ => self.view_of(node).voters,
        };
        shown.unwrap_or_else(|| everybody(self.nodes()))
    }

    /// Returns the commit index of a node, which may be the observed one.
    pub fn commit_index(&self, node: NodeId) -> u64 {
        if node == self.now.node {
            return self.now.view.commit_index;
        }
        self.view_of(node).commit_index
    }

    /// Returns the observed node's entry in a table that has one for each node.
    pub(super) fn own<'t, T: Default>(&self, table: &'t mut Vec<T>) -> &'t mut T {
        if table.len() < self.nodes() {
            table.resize_with(self.nodes(), T::default);
        }
        &mut table[self.now.node.index()]
    }

    /// Returns the claims that the observed node sent, each after its message.
    pub(super) fn sent_claims(&self) -> impl Iterator<Item = (&'a MessageView, &'a Claim)> {
        let sent = self.now.sent.iter();
        sent.flat_map(|sent| sent.claims.iter().map(move |claim| (sent, claim)))
    }

    /// Returns whether the observed node sent a claim of some kind.
    pub fn claims(&self, of_kind: impl Fn(&Claim) -> bool) -> bool {
        let sent = self.now.sent.iter();
        sent.flat_map(|sent| &sent.claims).any(of_kind)
    }

    /// Returns all nodes as they were before this moment.
    pub fn past(&self) -> impl Iterator<Item = (NodeId, &'a PreviousView)> {
        NodeId::all(self.past.len()).map(|node| (node, self.view_of(node)))
    }

    /// Returns whether the observed node lost its volatile state, so that what it showed before does not bind it.
    pub fn restarted(&self) -> bool {
        matches!(self.now.cause, Cause::Boot | Cause::Crash)
    }

    /// Returns the commit index and the applied index from which the observed node went on. A restart resets both.
    pub(super) fn resumed_from(&self) -> (u64, u64) {
        if self.restarted() {
            return (0, 0);
        }
        (self.before.commit_index, self.before.applied_index)
    }

    /// Returns whether the observed node has just relearned what it lost with its disk. From now on it is a new
    /// acceptor: what it promised and accepted before does not bind it. Whether the others can do without its old votes
    /// is judged by the properties that look at all nodes.
    pub fn recovered(&self) -> bool {
        let recovering = self.before.role == Role::Recovering && !self.restarted();
        recovering && self.now.view.role != Role::Recovering
    }

    /// Returns whether the observed node leads.
    pub fn leads(&self) -> bool {
        self.now.view.role == Role::Leader && self.now.cause != Cause::Crash
    }

    /// Returns whether the observed node leads and led before, in the same term and without a restart.
    pub fn leads_on(&self) -> bool {
        self.leads()
            && !self.restarted()
            && self.before.role == Role::Leader
            && self.before.term == self.now.view.term
    }

    /// Returns whether the observed node was just elected.
    pub fn was_elected(&self) -> bool {
        self.leads() && !self.leads_on()
    }

    /// Returns whether the observed node's log changed in any way other than by compaction.
    pub fn log_changed(&self) -> bool {
        let (before, now) = (self.before.log(), &self.now.view.log);
        before.last_index() != now.last_index() || before.last() != now.last()
    }

    /// Returns whether the observed node has its applied state from a snapshot: it started from one, or received one
    /// that covers entries that it had not applied.
    pub fn loaded_snapshot(&self) -> bool {
        let view = &self.now.view;
        let (_, applied) = self.resumed_from();
        view.applied_index > applied && (self.restarted() || view.log.start > applied)
    }

    /// Returns whether entries were removed from the end of the observed node's log, whether or not others took their
    /// places.
    pub fn dropped_entries(&self) -> bool {
        self.kept < self.before.log().last_index()
    }

    /// Returns the new entries of the observed node's log, with their indexes.
    pub fn appended(&self) -> impl Iterator<Item = (u64, LogRecord)> {
        entries_above(self.kept, self.now.view.log)
    }

    /// Returns the entries that were removed from the end of the observed node's log, with their indexes.
    pub fn removed(&self) -> impl Iterator<Item = (u64, LogRecord)> {
        entries_above(self.kept, self.before.log())
    }
}

fn entries_above(index: u64, log: LogView<'_>) -> impl Iterator<Item = (u64, LogRecord)> {
    let first = index.max(log.start);
    let below = usize::try_from(first - log.start).unwrap_or(usize::MAX);
    (first + 1..).zip(log.records.iter().skip(below).copied())
}

fn everybody(nodes: usize) -> Voters {
    Voters::of(NodeSet::all(nodes.min(tribunal_histories::NODES_MAX)))
}

/// What is remembered of all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Ghost {
    committed: Arc<Committed>,
    states: Arc<States>,
}

impl Ghost {
    /// Returns an observation together with what was known before it.
    pub(super) fn context<'a>(
        &'a mut self,
        now: &'a Observation<'a>,
        past: &'a [Arc<PreviousView>],
        read_other_views: Option<&'a Cell<bool>>,
    ) -> StepContext<'a> {
        let committed_before = self.committed.last_index();
        let before = &past[now.node.index()];
        if self.committed.lacks(&now.view) {
            // What a leader commits in a step is committed under the configuration in force at the start of the step,
            // because the leader may append the next configuration in the same step.
            let shown = before
                .voters
                .or(group_of(&now.view).map(|group| group.voters));
            let voters = shown.unwrap_or_else(|| everybody(past.len()));
            Arc::make_mut(&mut self.committed).cover(now.node, voters, &now.view);
        }

        StepContext {
            now,
            before,
            kept: before.kept_in(&now.view.log),
            disk_changed: before.disk_end != disk_end(now),
            committed: &self.committed,
            states: &self.states,
            committed_before,
            past,
            read_other_views,
        }
    }

    /// Returns a number that is the same for equal memories.
    pub(super) fn fingerprint(&self, renamings: &Renamings, which: usize) -> u64 {
        let remembered = (&*self.committed, &*self.states);
        renamings.fingerprints(&remembered).under(which)
    }

    /// Remembers an observation of a node that showed `before` until then.
    pub(super) fn remember(&mut self, now: &Observation<'_>, before: &PreviousView) {
        if now.view.applied_index != before.applied_index {
            Arc::make_mut(&mut self.states).remember(now.node, &now.view);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use crate::script::ActorLog;

    use super::*;

    proptest! {
        /// However a log is edited, its copy follows, and the part reported as unchanged is equal.
        #[test]
        fn the_mirror_follows_the_log(edits in proptest::collection::vec((0..3, 0..6_u64, 0..3_u64), 1..40)) {
            let (mut log, mut past) = (ActorLog::default(), PreviousView::default());
            for (round, (edit, amount, term)) in (0_u8..).zip(edits) {
                let before = log.view().last_index();
                let lowest = log.view().start;
                match edit {
                    0 => log.append(term, &char::from(b'a' + round).to_string().repeat(amount as usize)),
                    1 => log.truncate(before.saturating_sub(amount).max(lowest)),
                    _ => log.compact((lowest + amount).min(before)),
                }
                let kept = past.kept_in(&log.view());
                prop_assert_eq!(kept, before.min(log.view().last_index()));
                past.log.update(&log.view(), kept);
                prop_assert_eq!(past.log(), log.view());
            }
        }

        /// For two logs that differ from some entry on, the unchanged part is the part that they share.
        #[test]
        fn what_is_kept_is_what_is_shared(shared in "[a-c]{0,6}", old in "[a-c]{0,6}", new in "[d-f]{0,6}") {
            let (mut log, mut other) = (ActorLog::default(), ActorLog::default());
            log.append(1, &format!("{shared}{old}"));
            other.append(1, &format!("{shared}{new}"));
            let mut past = PreviousView::default();
            past.log.update(&log.view(), 0);
            let kept = past.kept_in(&other.view());
            prop_assert_eq!(kept, shared.len() as u64);
            past.log.update(&other.view(), kept);
            prop_assert_eq!(past.log(), other.view());
        }
    }
}
