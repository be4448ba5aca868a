//! The part of a [`Monitor`](crate::Monitor) that judges events.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_histories::protocol_events::diagram::LogDiagram;
use tribunal_histories::protocol_events::{NodeNames, Protocol, ProtocolEvent};
use tribunal_histories::{Digest, NODES_MAX, NodeId, NodeSet, fingerprint, one_line};

use super::context::{Checked, Context, Origin, Position, Problem};
use super::coverage::{EventCoverage, SkippedCheck};
use super::family::{Action, Family, action_of};
use super::node_coverage::NodeTally;
use super::rules::rules;
use crate::{DiagnosticOnly, Violation};

/// How many events pass between two attempts to free memory.
const FORGET_EVERY: u64 = 1_024;

/// The events that show a violation.
#[derive(Clone, Debug)]
pub struct Breach {
    /// Where and when they were reported.
    pub origins: Vec<Origin>,
    /// The nodes' logs at the violation, if they help to explain it.
    pub diagram: Option<LogDiagram>,
    /// The name of the event that completed the violation, unless time had to pass first.
    pub event: Option<&'static str>,
}

/// A malformed or inconsistent event.
#[derive(Clone, Debug)]
pub struct EventError {
    /// Where and when it was reported.
    pub origin: Origin,
    /// What is wrong, and what to do.
    pub why: String,
}

/// Judges the events of one consensus group in one run.
#[derive(Clone, Debug, Default, Hash)]
pub struct EventChecker {
    /// `None` until the protocol is known.
    family: Option<Family>,
    /// The nodes that have reported an event other than their start.
    active: NodeSet,
    /// True after an error that makes later events meaningless.
    pub(super) has_error: bool,
    details: DiagnosticOnly<Details>,
}

#[derive(Clone, Debug, Default)]
struct Details {
    cx: Context,
    sources: Vec<String>,
    /// The texts of the lines that a violation or an error names, by source and line.
    quotes: BTreeMap<(u16, u64), String>,
    nodes: Vec<Progress>,
    count: u64,
    breach: Option<Breach>,
    /// The first missing quorum that silent voters may explain. It is a violation once they all have events.
    suspicion: Option<Box<Problem>>,
    error: Option<EventError>,
    /// The name of its group, if that has one.
    group: Option<String>,
    /// The coverage of all groups, once its verdict stands for them.
    total: Option<Box<EventCoverage>>,
    keeps_all_entries: bool,
}

/// How far a node has come.
#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    /// The term and position of the last entry that it stored.
    stored: (u64, Position),
    committed: Position,
    snapshot: Option<Position>,
    installed_snapshots: u64,
    reports_starts: bool,
    tally: NodeTally,
    /// True from the loss of its disk until its next event other than a start.
    is_wiped: bool,
    has_ended: bool,
}

impl Progress {
    fn note_snapshot(&mut self, included: Position) {
        // A node takes its own snapshots of committed entries, or of stored ones if it reports no commits.
        let has_commits = self.committed != Position::default();
        let own = if has_commits {
            self.committed
        } else {
            self.stored.1
        };
        self.installed_snapshots += u64::from(included > own && Some(included) > self.snapshot);
        self.snapshot = self.snapshot.max(Some(included));
    }
}

impl EventChecker {
    /// Returns a checker for a cluster that Tribunal runs. The caller reports restarts, and [settles](crate::Monitor::settle_events).
    pub fn of_cluster(nodes: usize) -> Self {
        let mut checker = Self::default();
        checker.details.0.cx = Context {
            cluster_size: Some(nodes),
            has_clock: true,
            names: Arc::new(NodeNames::numbered(nodes)),
            ..Context::default()
        };
        checker.details.0.nodes.resize(nodes, Progress::default());
        checker
    }

    /// Accepts only the events of one protocol. By default, the first event decides.
    #[must_use]
    pub fn with_protocol(mut self, protocol: Protocol) -> Self {
        self.family = Some(Family::new(protocol, self.details.0.nodes.len()));
        self
    }

    /// Sets the names of the nodes, if they are not `n1`, `n2` and so on.
    #[must_use]
    pub fn with_names(mut self, names: NodeNames) -> Self {
        self.details.0.cx.names = Arc::new(names);
        self
    }

    /// Allows for nodes whose events are turned off. A quorum that needs them is judged only once they have any.
    #[must_use]
    pub fn allowing_silent_nodes(mut self) -> Self {
        let Details { cx, nodes, .. } = &mut self.details.0;
        cx.silent = NodeId::all(nodes.len().min(NODES_MAX)).collect();
        self
    }

    /// Also checks these properties, if they are among those that correct systems may break.
    #[must_use]
    pub fn requiring(mut self, properties: &[impl ToString]) -> Self {
        self.details.0.cx.required = properties.iter().map(ToString::to_string).collect();
        self
    }

    /// Leaves out the properties that need a common clock.
    #[must_use]
    pub fn without_clock(mut self) -> Self {
        self.details.0.cx.has_clock = false;
        self
    }

    /// Drops no entry from memory, for inputs in which a node may appear after the others have ended.
    #[must_use]
    pub fn keeping_all_entries(mut self) -> Self {
        self.details.0.keeps_all_entries = true;
        self
    }

    pub(super) fn with_group(mut self, name: &str) -> Self {
        self.details.0.group = Some(name.to_owned());
        self
    }

    /// Returns the name of its consensus group, if that has one.
    pub fn group(&self) -> Option<&str> {
        self.details.0.group.as_deref()
    }

    pub(super) fn set_total(&mut self, total: Option<EventCoverage>) {
        self.details.0.total = total.map(Box::new);
    }

    pub(crate) fn observe(&mut self, at: Origin, event: &ProtocolEvent) -> Result<(), Violation> {
        let result = self.check(at, event);
        self.conclude(result, Some((at, event.name())))
    }

    fn check(&mut self, at: Origin, event: &ProtocolEvent) -> Checked {
        let keeps_all_entries = self.details.0.keeps_all_entries;
        let Details {
            cx, nodes, count, ..
        } = &mut self.details.0;
        let index = at.node.index();
        if nodes.len().max(index + 1) > NODES_MAX && event.protocol().is_some() {
            return Problem::error(&[at], format!("events can name at most {NODES_MAX} nodes"))
                .fail();
        }
        if index >= nodes.len() {
            nodes.resize(index + 1, Progress::default());
            self.family
                .iter_mut()
                .for_each(|family| family.resize(index + 1));
        }

        let Some(protocol) = event.protocol() else {
            self.start(at.node, *event == ProtocolEvent::Start { wiped: true });
            return Ok(());
        };
        let family = self.family.get_or_insert_with(|| {
            let mut family = Family::new(protocol, nodes.len());
            for (node, progress) in NodeId::all(nodes.len()).zip(&*nodes) {
                // A cluster may not have reported the starts that came before its first event.
                let has_started = progress.reports_starts || cx.cluster_size.is_some();
                family.applied.cursor_mut(node).set_recovering(has_started);
            }
            family
        });
        self.active.insert(at.node);
        cx.silent.remove(at.node);
        cx.events.count(event.name());
        *count += 1;

        let (action, progress) = (action_of(event), &mut nodes[index]);
        progress.is_wiped = false;
        match action {
            Some((position, Action::Store(term))) => progress.stored = (term, position),
            Some((position, Action::Snapshot)) => progress.note_snapshot(position),
            Some((position, _)) => progress.committed = progress.committed.max(position),
            None => {}
        }
        progress.tally.record(event.name(), action.map(|it| it.0));
        progress.tally.keeps_commands |= super::replica::has_command(event);
        if self.has_error {
            return Ok(());
        }

        if let Some((position, Action::Apply(_))) = action
            && cx.cluster_size.is_none()
            && !progress.reports_starts
            && family.applied.is_repeated(at.node, position)
        {
            cx.unchecked.count(SkippedCheck::RepeatedEntries);
            family.restart(cx, at.node, false);
        }

        if count.is_multiple_of(FORGET_EVERY) && !keeps_all_entries {
            let running = self
                .active
                .iter()
                .map(|node| nodes[node.index()])
                .filter(|it| !it.has_ended);
            let floor = running.map(|it| it.snapshot.unwrap_or(it.committed)).min();
            family.forget_below(floor.unwrap_or_default());
        }
        family.observe(cx, at, event)
    }

    fn start(&mut self, node: NodeId, wiped: bool) {
        let Details { cx, nodes, .. } = &mut self.details.0;
        let progress = &mut nodes[node.index()];
        progress.reports_starts = true;
        progress.is_wiped |= wiped;
        let Some(family) = &mut self.family else {
            return;
        };

        if self.active.contains(node) {
            progress.tally.restart();
            family.restart(cx, node, progress.is_wiped);
        }
        family.applied.cursor_mut(node).set_recovering(true);
    }

    /// Records that events of a node are missing. Its state is then unknown, as after a start.
    pub(super) fn lose_events(&mut self, node: NodeId) {
        let Details { cx, nodes, .. } = &mut self.details.0;
        cx.unchecked.count(SkippedCheck::LostLines);
        let Some(progress) = nodes.get_mut(node.index()) else {
            return;
        };

        (progress.reports_starts, progress.is_wiped) = (true, false);
        if let Some(family) = &mut self.family {
            family.restart(cx, node, false);
        }
    }

    pub(crate) fn finish(&mut self) -> Result<(), Violation> {
        let (Some(family), false) = (&mut self.family, self.has_error) else {
            return Ok(());
        };
        let Details { cx, suspicion, .. } = &mut self.details.0;
        let mut result = family.finish(cx);

        if let Some(problem) = suspicion.take().filter(|_| result.is_ok()) {
            let silent = problem.silent_voters.and(cx.silent);
            result = if silent.is_empty() {
                Err(problem)
            } else {
                let why = format!(
                    "a quorum cannot be counted, because there are no events of {}; let every voter report them",
                    cx.list(silent)
                );
                Problem::error(&problem.origins, why).fail()
            };
        }
        self.conclude(result, None)
    }

    pub(crate) fn settle(&mut self, time: u64) -> Result<(), Violation> {
        let Some(family) = self.family.as_mut().filter(|_| !self.has_error) else {
            return Ok(());
        };
        let Details {
            cx,
            nodes,
            suspicion,
            ..
        } = &mut self.details.0;
        let mut result = loop {
            if let Some(problem) =
                suspicion.take_if(|it| it.silent_voters.and(cx.silent).is_empty())
            {
                break Err(problem);
            }
            match family.settle(cx, time) {
                Err(problem) if !problem.silent_voters.is_empty() => {
                    suspicion.get_or_insert(problem);
                }
                result => break result,
            }
        };

        // A quorum also seems to be missing if its members are not instrumented.
        if let Err(problem) = &mut result {
            let silent = NodeSet::from_iter(NodeId::all(nodes.len())).without(self.active);
            if !silent.is_empty() {
                problem.sentence += &format!("; there are no events of {} yet", cx.list(silent));
            }
        }
        self.conclude(result, None)
    }

    fn conclude(
        &mut self,
        result: Checked,
        latest: Option<(Origin, &'static str)>,
    ) -> Result<(), Violation> {
        let Err(mut problem) = result else {
            return Ok(());
        };
        if let Some(group) = self.group() {
            problem.sentence = format!("group {group:.80}: {}", problem.sentence);
        }
        let Some(property) = problem.property else {
            self.reject(problem.origins[0], problem.sentence);
            self.has_error = !problem.is_recoverable;
            return Ok(());
        };

        if let Some(why) = self.details.0.cx.scopes.objection(&problem.sentence) {
            self.reject(problem.origins[0], why);
            return Ok(());
        }

        let details = &mut self.details.0;
        let diagram = self
            .family
            .as_ref()
            .and_then(|it| it.diagram(&details.cx, self.active, &problem));
        details.breach = Some(Breach {
            event: latest
                .filter(|(at, _)| {
                    problem
                        .origins
                        .iter()
                        .any(|it| (it.source, it.line) == (at.source, at.line))
                })
                .map(|(_, name)| name),
            origins: problem.origins,
            diagram,
        });
        Err(property.broken(one_line(&problem.sentence).into_owned()))
    }

    /// Records an error in the instrumentation. Later events are not judged, because they could only seem wrong.
    pub(super) fn reject(&mut self, origin: Origin, why: String) {
        if self.details.0.breach.is_some() {
            return;
        }

        let why = one_line(&why).into_owned();
        self.has_error = true;
        self.details
            .0
            .error
            .get_or_insert(EventError { origin, why });
    }

    pub(super) fn context(&mut self) -> &mut Context {
        &mut self.details.0.cx
    }

    pub(super) fn add_source(&mut self, name: String) {
        self.details.0.sources.push(name);
    }

    /// Records that a node has no more events, so that no memory is kept for it.
    pub(super) fn end(&mut self, node: NodeId) {
        if let Some(progress) = self.details.0.nodes.get_mut(node.index()) {
            progress.has_ended = true;
        }
    }

    #[cfg(test)]
    pub(super) fn entries_in_memory(&self) -> usize {
        self.family
            .as_ref()
            .map_or(0, |family| family.positions().len())
    }

    /// Returns the nodes that have restarted since their first event.
    pub(crate) fn restarted(&self) -> NodeSet {
        let has_restarted = |node: &NodeId| self.details.0.nodes[node.index()].tally.has_restarted;
        self.active.iter().filter(has_restarted).collect()
    }

    /// Returns the events that show the violation, if events have shown one.
    pub fn breach(&self) -> Option<&Breach> {
        self.details.0.breach.as_ref()
    }

    /// Returns the first error in the instrumentation.
    pub fn error(&self) -> Option<&EventError> {
        self.details.0.error.as_ref()
    }

    /// Returns the source and line of an event, such as `n2.log:17`, if it was read from a text.
    pub fn locate(&self, origin: Origin) -> Option<String> {
        let source = self.details.0.sources.get(usize::from(origin.source?))?;
        Some(format!("{source}:{}", origin.line))
    }

    /// Returns the text of a line that the violation or the error names.
    pub fn text_of(&self, origin: Origin) -> Option<&str> {
        self.details
            .0
            .quotes
            .get(&(origin.source?, origin.line))
            .map(String::as_str)
    }

    pub(super) fn quote(&mut self, text_of: impl Fn(usize, u64) -> Option<String>) {
        let Details {
            breach,
            error,
            quotes,
            ..
        } = &mut self.details.0;
        let origins = breach
            .iter()
            .flat_map(|it| &it.origins)
            .chain(error.iter().map(|it| &it.origin));
        quotes.extend(
            origins.filter_map(|at| {
                Some(((at.source?, at.line), text_of(at.source?.into(), at.line)?))
            }),
        );
    }

    /// Returns the nodes whose last report says that they lead, the one with the newest entry first.
    pub fn leaders(&self) -> Vec<NodeId> {
        let is_leader = |node: &NodeId| self.family.as_ref().is_some_and(|it| it.is_leader(*node));
        let mut leaders = Vec::from_iter(self.active.iter().filter(is_leader));
        leaders.sort_by_key(|node| std::cmp::Reverse(self.details.0.nodes[node.index()].stored));
        leaders
    }

    /// Returns a digest of how the nodes stand to each other, without their names, terms and indexes. A search prefers
    /// runs that reach a new one.
    pub fn abstract_state(&self, acting: NodeId) -> Digest {
        let (nodes, leaders) = (&self.details.0.nodes, NodeSet::from_iter(self.leaders()));
        let own = nodes.get(acting.index()).copied().unwrap_or_default();
        let relation = |node: NodeId| {
            let other = nodes[node.index()];
            (
                leaders.contains(node),
                other.stored.0.cmp(&own.stored.0),
                other.stored.1.cmp(&own.stored.1),
            )
        };

        let mut others = Vec::from_iter(
            self.active
                .iter()
                .filter(|node| *node != acting)
                .map(relation),
        );
        others.sort_unstable();
        others.dedup();
        Digest::default().then(&(
            leaders.contains(acting),
            own.stored.1 > own.committed,
            others,
        ))
    }

    /// Returns the id of each property that was checked, and how often.
    pub fn exercised(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let rules = self.family.iter().flat_map(|family| rules(family.protocol));
        let counts = rules.map(|rule| {
            (
                rule.property.id,
                self.details.0.cx.checks.get(rule.property.name),
            )
        });
        counts.filter(|(_, count)| *count > 0)
    }

    /// Returns what was checked, unless no event was reported or expected.
    pub fn coverage(&self) -> Option<EventCoverage> {
        if let Some(total) = self.details.0.total.as_deref() {
            return Some(total.clone());
        }

        let cx = &self.details.0.cx;
        let nodes = &self.details.0.nodes;
        let reached = nodes.iter().map(|it| it.tally.reached);
        let newest = reached.max().unwrap_or_default();
        Some(EventCoverage {
            protocol: self.family.as_ref()?.protocol,
            has_clock: cx.has_clock,
            nodes: self.active.len(),
            reporting: self
                .active
                .iter()
                .map(|node| (cx.name(node), nodes[node.index()].tally.coverage(newest)))
                .collect(),
            events: cx.events.to_map(),
            checks: cx.checks.to_map(),
            unchecked: cx.unchecked.to_map(),
            installed_snapshots: nodes.iter().map(|it| it.installed_snapshots).sum(),
            groups: BTreeMap::new(),
            patterns: BTreeMap::new(),
            is_trace: false,
        })
    }

    /// Returns a number that is the same for two steps if they add the same to the [coverage](Self::coverage). It is
    /// much cheaper than that.
    pub fn coverage_key(&self, before: Option<&Self>) -> u64 {
        let (Details { cx, nodes, .. }, old) = (&self.details.0, before.map(|it| &it.details.0.cx));
        let added = [
            cx.events.key_since(old.map(|it| &it.events)),
            cx.checks.key_since(old.map(|it| &it.checks)),
            cx.unchecked.key_since(old.map(|it| &it.unchecked)),
        ];
        let of_nodes = nodes.iter().fold(0, |key, it| {
            fingerprint(&(key, it.tally, it.installed_snapshots))
        });
        fingerprint(&(added, of_nodes, self.active, self.error().is_some()))
    }
}
