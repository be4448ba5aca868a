//! The outcome of an exploration: how many states there were, or the way to a wrong one.

use std::fmt;

use tribunal_checkers::explore::Progress;
use tribunal_checkers::{Answer, Limits};
use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::conclude::{Decision, Doubt, Findings};
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{Cut, SearchDetails};
use tribunal_histories::Trace;
use tribunal_protocols::actor::HAS_NO_TIME;
use tribunal_protocols::any::Implementation;
use tribunal_report::claim::{Claim, smoke_test};
use tribunal_report::explanation::Explanation;
use tribunal_report::summary::events;
use tribunal_report::table::last_rows;
use tribunal_report::{Fact, Report};

use super::outcome::text_of;
use super::{Failure, Reason, Topic};
use crate::claim::{SearchSummary, Subject, Witness, of_guided_runs};
use crate::explore::deep::{DeepCoverage, DeepEnd};
use crate::explore::{Exploration, ExploreRequest, doubts, why_cut};
use crate::steps::story_of;

/// The most steps that are listed.
const STEPS_MAX: usize = 60;

/// The coverage of an exploration in which nothing is wrong: every state within its bounds.
#[derive(Clone, Debug)]
pub struct Visited {
    progress: Progress,
    facts: Vec<Fact>,
    claim: Claim,
    witnesses: Vec<Witness>,
    decision: Decision,
}

impl Visited {
    /// Returns the number of different states.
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
        protocol: &'static dyn Implementation,
        nodes: usize,
        coverage: &DeepCoverage,
        end: Option<DeepEnd>,
    ) -> Result<Self, Failure> {
        self.facts.push(coverage.fact());
        self.claim.cover(of_guided_runs(coverage, nodes));
        match end {
            None => {}
            Some(DeepEnd::Stopped(why)) => {
                self.decision = Findings::of_checks(self.progress.distinct)
                    .doubting([Doubt::Incomplete(why)])
                    .decide(&[]);
            }
            Some(DeepEnd::InNeighbourhood(explored)) => {
                require_no_violation(protocol, &explored, &self.facts)?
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
        if report.status.answer() == Answer::Valid {
            report.headline += &smoke_test(self.states());
        }
        report.claim = self.claim.clone();
        report.table = Witness::table(&self.witnesses);
        report.facts.extend_from_slice(&self.facts);
        report
    }
}

impl fmt::Display for Visited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&text_of(&self.report()))
    }
}

/// Concludes from a search.
///
/// # Errors
/// The way to a state in which something is wrong, or the reason why there may still be one.
pub(super) fn outcome(
    protocol: &'static dyn Implementation,
    request: &ExploreRequest,
    explored: &Exploration,
    details: &SearchDetails,
    conditions: Vec<Result<Witness, Doubt>>,
    accepted: &[Topic],
) -> Result<Visited, Failure> {
    if let Some(why) = explored
        .because
        .iter()
        .find(|why| why.contains(HAS_NO_TIME))
    {
        let text = format!("{} cannot be explored: {why}", protocol.name());
        return Err(Failure::refused(text));
    }

    let progress = explored.progress;
    let nodes = counted(request.nodes as u64, "node");
    let summary = SearchSummary::of(Subject::Actor(protocol.name()), request, explored, details);
    let states = counted(progress.distinct as u64, "state");
    let transitions = counted(progress.generated as u64, "transition");
    let covered = format!("{states}, {transitions}, depth {}", progress.depth);
    let mut facts = vec![
        Fact::new("ran", format!("{}, {nodes}", protocol.name())),
        Fact::new("covered", covered),
    ];
    if explored.counterexample.is_some() {
        facts.push(Fact::new("bounds", summary.bounds().flags()));
    }
    require_no_violation(protocol, explored, &facts)?;

    // The claim has the counts of the checks.
    let of_events = details.events.iter().flat_map(events::facts);
    facts.extend(of_events.filter(|fact| fact.label != "checked"));
    facts.extend(summary.sizes());

    // In a test, each operation must succeed in some state. A refusal is not enough.
    let cut = match &explored.cut {
        None | Some(Cut::Unanswered(_) | Cut::Unjudged) if !explored.unanswered.is_empty() => {
            Some(Cut::Unanswered(explored.unanswered.clone()))
        }
        cut => cut.clone(),
    };
    let claim = summary.claim();
    let mut doubts = doubts(cut.as_ref(), details, why_incomplete);
    doubts.extend(claim.unused_bounds());

    let mut witnesses = Vec::new();
    for condition in conditions {
        match condition {
            Ok(witness) => witnesses.push(witness),
            Err(doubt) => doubts.push(doubt),
        }
    }
    let visited = Visited {
        progress,
        facts,
        claim,
        witnesses,
        decision: Findings::of_checks(progress.distinct)
            .doubting(doubts)
            .decide(accepted),
    };
    visited.require_valid()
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

/// Fails with the steps of the search's counterexample, if it has one.
fn require_no_violation(
    protocol: &'static dyn Implementation,
    explored: &Exploration,
    facts: &[Fact],
) -> Result<(), Failure> {
    let Some(trace) = &explored.counterexample else {
        return Ok(());
    };
    let violated = &trace.end.violated;
    let (replayed, story) = story_of(protocol, trace, Limits::default()).map_err(|error| {
        let headline = explored.because.first().unwrap_or(violated);
        let mut report = Report::new("", Status::Invalid, headline);
        report.notes = vec![format!("The steps cannot be replayed: {error}")];
        violation(violated, report, facts)
    })?;

    let mut explanation = Explanation::of(&replayed.history, &replayed.verdict, Some(&story));
    let steps = counted(trace.end.steps as u64, "step");
    explanation.context.push(format!("after {steps}"));
    explanation.add_remarks(&explored.because);
    explanation.table = last_rows(explanation.table, STEPS_MAX);
    let report = Report::of_failure("", explanation);
    Err(violation(violated, report, facts))
}

fn violation(violated: &str, mut report: Report<'_>, facts: &[Fact]) -> Failure {
    let violated = violated.to_owned();
    report.facts.extend_from_slice(facts);
    Failure::of(Reason::Reachable { violated }, &report)
}
