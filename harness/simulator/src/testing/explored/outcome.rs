//! The outcome of an exploration: how many states there were, or the way to a wrong one.

use std::fmt;

use tribunal_checkers::{Answer, Limits};
use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::conclude::{Decision, Doubt, Findings};
use tribunal_engine::run::events::Story;
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::Progress;
use tribunal_exploration::{Cut, Exploration};
use tribunal_histories::{Logs, Trace};
use tribunal_protocols::Cluster;
use tribunal_protocols::actor::HAS_NO_TIME;
use tribunal_report::explanation::Explanation;
use tribunal_report::summary::events;
use tribunal_report::table::last_rows;
use tribunal_report::terminal::{self, Detail};
use tribunal_report::{Fact, Report};

use super::search::Test;
use super::service::ServiceCheck;
use crate::claim::reached::{no_failover, no_read_after_write, unread_write};
use crate::claim::{Overview, Witness, of_guided_runs};
use crate::explore::deep::{DeepCoverage, DeepEnd};
use crate::explore::plan::{Attempt, OpenBounds, Results};
use crate::explore::{doubt_of, doubts, why_cut};
use crate::replay::{ObservedCluster, ReplayError, setup_of};
use crate::steps::{changes, story_of};
use crate::testing::{Failure, Reason, files};

/// The most steps that are listed.
const STEPS_MAX: usize = 200;

/// The way to let open bounds grow further.
const MORE: &str = "raise `.states(…)` or `.time(…)`";

/// The coverage of an exploration in which nothing is wrong: every state within its bounds.
#[derive(Clone, Debug)]
pub struct Visited {
    progress: Progress,
    facts: Vec<Fact>,
    statistics: Vec<Fact>,
    overview: Overview,
    witnesses: Vec<Witness>,
    decision: Decision,
}

impl Visited {
    /// Returns the number of different states. Like the other figures, it is that of the largest search.
    pub fn states(&self) -> usize {
        self.progress.distinct
    }

    /// Returns the number of transitions, including those to known states.
    pub fn transitions(&self) -> usize {
        self.progress.generated
    }

    /// Returns the maximum depth of the search.
    pub fn depth(&self) -> usize {
        self.progress.depth
    }

    /// Returns the shortest trace in which the [`sometimes`](super::Explore::sometimes) condition of this name holds.
    pub fn trace_to(&self, name: &str) -> Option<&Trace> {
        let witness = self.witnesses.iter().find(|it| it.name == name)?;
        Some(&witness.trace)
    }

    /// Adds the searches around deep states. Fails if they have found a violation, or were stopped.
    pub(super) fn with_deep_states(
        mut self,
        test: &Test,
        nodes: usize,
        coverage: &DeepCoverage,
        end: Option<DeepEnd>,
    ) -> Result<Self, Failure> {
        self.facts.push(coverage.fact());
        self.overview.claim.cover(of_guided_runs(coverage, nodes));
        match end {
            None => {}
            Some(DeepEnd::Stopped(why)) => {
                self.decision = Findings::of_checks(self.progress.distinct)
                    .doubting([Doubt::Incomplete(why)])
                    .decide(&[]);
            }
            Some(DeepEnd::InNeighbourhood(explored)) => {
                test.require_no_violation(&explored, &self.facts)?
            }
            Some(DeepEnd::InRun(finding)) => {
                let explanation = Explanation::of_finding(&finding, coverage.runs);
                let report = Report::of_failure("", explanation);
                return Err(violation(&finding.run.violated, report, &self.facts));
            }
        }
        self.require_valid()
    }

    fn require_valid(self) -> Result<Self, Failure> {
        if self.decision.status.answer() != Answer::Valid {
            return Err(Failure::of_doubts(&self.decision, self.report()));
        }
        Ok(self)
    }

    fn report(&self) -> Report<'static> {
        let mut report = Report::of_exploration("", &self.decision);
        self.overview.clone().describe(&mut report);
        report.statistics.clone_from(&self.statistics);
        report.table = Witness::table(&self.witnesses);
        report.facts.extend_from_slice(&self.facts);
        report
    }
}

impl fmt::Display for Visited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&terminal::plain(&self.report(), Detail::Normal))
    }
}

impl Test {
    /// Concludes from the searches.
    ///
    /// # Errors
    /// The way to a state in which something is wrong, or the reason why there may still be one.
    pub(super) fn conclude(
        &self,
        open: &OpenBounds,
        results: &Results<()>,
        conditions: Vec<Result<Witness, Doubt>>,
    ) -> Result<Visited, Failure> {
        let (name, nodes) = (self.protocol.name(), open.request.nodes);
        let main = results.failed().or(results.largest());
        let main = main.expect("the first search always has a result");
        let progress = main.explored.progress;

        let ran = Fact::new("ran", format!("{name}, {}", counted(nodes as u64, "node")));
        let covered = format!(
            "{}, {}, depth {}",
            counted(progress.distinct as u64, "state"),
            counted(progress.generated as u64, "transition"),
            progress.depth
        );
        let covered = Fact::new("covered", covered);
        let bounds = Fact::new("bounds", main.summary().bounds().flags());
        self.require_no_violation(&main.explored, &[ran.clone(), covered.clone(), bounds])?;

        // The claim has the counts of the checks.
        let of_events = main.explored.events.iter().flat_map(events::facts);
        let mut statistics = vec![covered];
        statistics.extend(of_events.filter(|fact| fact.label != "checked"));
        statistics.extend(main.summary().sizes());

        let mut doubts = all_doubts(open, results);
        let mut facts = vec![ran];
        if open.clients.len() > 1 {
            let protocol = self.protocol;
            doubts.extend(ServiceCheck { protocol, open }.doubts(results));
            facts.push(Fact::new(
                "clients",
                "only `write` and `read`; add other operations with `.client(…)`",
            ));
        }

        let mut witnesses = Vec::new();
        for condition in conditions {
            match condition {
                Ok(witness) => witnesses.push(witness),
                Err(doubt) => doubts.push(doubt),
            }
        }

        let next = match open.are_any() {
            true => "a higher `.states(…)`, or `.duplicates(1)`",
            false => "the same without clients, timeouts and terms, which are then raised for you",
        };
        facts.push(Fact::new("next", next));
        let visited = Visited {
            progress,
            facts,
            statistics,
            overview: results.overview(),
            witnesses,
            decision: Findings::of_checks(progress.distinct)
                .doubting(doubts)
                .decide(&self.accepted),
        };
        visited.require_valid()
    }

    /// Fails with the steps of the search's counterexample, if it has one.
    fn require_no_violation(&self, explored: &Exploration, facts: &[Fact]) -> Result<(), Failure> {
        if let Some(why) = explored.because.iter().find(|it| it.contains(HAS_NO_TIME)) {
            let text = format!("{} cannot be explored: {why}", self.protocol.name());
            return Err(Failure::refused(text));
        }
        let Some(trace) = &explored.counterexample else {
            return Ok(());
        };

        let violated = &trace.end.violated;
        let cannot_replay = |error: ReplayError| {
            let headline = explored.because.first().unwrap_or(violated);
            let mut report = Report::new("", Status::Invalid, headline);
            report.notes = vec![format!("The steps cannot be replayed: {error}")];
            violation(violated, report, facts)
        };
        let (replayed, mut story) =
            story_of(self.protocol, trace, Limits::default()).map_err(cannot_replay)?;
        self.add_changes(trace, &mut story).map_err(cannot_replay)?;

        let mut explanation = Explanation::of(&replayed.history, &replayed.verdict, Some(&story));
        let steps = counted(trace.end.steps as u64, "step");
        explanation.context.push(format!("after {steps}"));
        explanation.add_remarks(&explored.because);
        explanation.table = last_rows(explanation.table, STEPS_MAX);

        let mut report = Report::of_failure("", explanation);
        if let Some(folder) = &self.trace_dir {
            report.links = files::write(folder, &report, &replayed.history, None);
        }
        Err(violation(violated, report, facts))
    }

    /// Replays a trace, and adds the fields of the actor that each step changes.
    fn add_changes(&self, trace: &Trace, story: &mut Story) -> Result<(), ReplayError> {
        let mut observed = ObservedCluster::new(&setup_of(self.protocol, &trace.header)?, false);
        let state = |cluster: &Cluster, node| cluster.state(node).and_then(self.describe);
        let first = Vec::from_iter(
            observed
                .cluster
                .nodes()
                .map(|it| state(&observed.cluster, it)),
        );

        let mut states = Vec::new();
        for (number, name) in (1..).zip(trace.steps()) {
            let node = observed.take_named(number, name)?.node();
            states.push(node.and_then(|it| Some((it.index(), state(&observed.cluster, it)?))));
        }
        changes::add_to(story, first, states);
        Ok(())
    }
}

/// Lists the reasons why searches without a violation may have missed one.
fn all_doubts(open: &OpenBounds, results: &Results<()>) -> Vec<Doubt> {
    let mut doubts = Vec::from_iter(results.searches.iter().flat_map(doubts_of));
    doubts.dedup();
    doubts.extend(results.unused_bounds());
    if !open.are_any() || !doubts.is_empty() {
        return doubts;
    }

    // Open bounds must have grown far enough.
    let reached = results.reached();
    let has_two_writers = |it: &Attempt<()>| it.clients().matches("write").count() > 1;
    if !results.searches.iter().any(has_two_writers) || !reached.read_after_write {
        let unanswered = results.unanswered.first();
        doubts.push(
            match unanswered.and_then(|it| it.attempt.explored.cut.as_ref()) {
                Some(cut) => doubt_of(cut, why_incomplete(cut)),
                None if !reached.read_after_write => no_read_after_write(),
                None => {
                    Doubt::Incomplete(format!("no search with two writers was completed; {MORE}"))
                }
            },
        );
    }

    let may_fail_over = open.request.nodes > 2 && open.request.budget.actors != Some(1);
    if may_fail_over && reached.terms_with_leader > 0 {
        doubts.extend(no_failover(reached, MORE));
    }
    doubts
}

fn doubts_of(attempt: &Attempt<()>) -> Vec<Doubt> {
    let cut = attempt.explored.cut.as_ref();
    let mut doubts = doubts(&attempt.explored, why_incomplete);
    if cut.is_none() {
        doubts.extend(unread_write(attempt.budget(), attempt.explored.reached));
    }
    if attempt.budget().term.is_some() && attempt.explored.events.is_none() {
        let why = "`terms` needs protocol events; emit them, or use `timeouts`";
        doubts.push(Doubt::Incomplete(why.to_owned()));
    }
    doubts
}

/// Says why a search was not complete, and what to do about it.
fn why_incomplete(cut: &Cut) -> String {
    match cut {
        Cut::Unanswered(operations) => format!(
            "these operations never completed: {}; allow more timeouts or retries",
            operations.join(", ")
        ),
        Cut::Unjudged => why_cut(cut) + "; add a client, or define `Actor::invariant`",
        _ => why_cut(cut),
    }
}

fn violation(violated: &str, mut report: Report<'_>, facts: &[Fact]) -> Failure {
    let violated = violated.to_owned();
    report.facts.extend_from_slice(facts);
    Failure::of(Reason::Reachable { violated }, &report)
}
