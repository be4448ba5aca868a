//! The outcome of an exploration: how many states there were, or the way to a wrong one.

use std::convert::Infallible;
use std::fmt;

use tribunal_checkers::{Answer, Limits};
use tribunal_engine::conclude::Doubt;
use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::run::events::Story;
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{Exploration, Progress};
use tribunal_histories::{Logs, Trace};
use tribunal_protocols::Cluster;
use tribunal_protocols::actor::HAS_NO_TIME;
use tribunal_report::explanation::Explanation;
use tribunal_report::table::last_rows;
use tribunal_report::terminal::{self, Detail};
use tribunal_report::{NEXT, Report};

use super::search::Test;
use super::service::ServiceCheck;
use crate::claim::Witness;
use crate::claim::reached::{no_failover, no_read_after_write};
use crate::explore::plan::{Attempt, Failed, OpenBounds, Plan, Results};
use crate::explore::{Conclusion, doubt_of, why_incomplete};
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
    witnesses: Vec<Witness>,
    /// The report.
    text: String,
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
}

impl fmt::Display for Visited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Test {
    /// Concludes from the searches.
    ///
    /// # Errors
    /// The way to a state in which something is wrong, or the reason why there may still be one.
    pub(super) fn conclude(&self, plan: &Plan, results: &Results) -> Result<Visited, Failure> {
        let Ok(conclusion) =
            Conclusion::of::<Infallible>(plan, results, &self.accepted, |doubts| {
                if let Some(open) = &plan.open {
                    if doubts.iter().all(|it| !matches!(it, Doubt::Incomplete(_))) {
                        doubts.extend(of_small_bounds(open, results));
                    }
                    doubts.extend(
                        ServiceCheck {
                            protocol: self.protocol,
                            open,
                        }
                        .doubts(results),
                    );
                }
                Ok(())
            });

        match &results.failed {
            None => {}
            Some(Failed::Run(finding)) => {
                let report =
                    Report::of_failure("", Explanation::of_finding(finding, results.sample.runs));
                return Err(self.failure(&conclusion, report));
            }
            Some(Failed::Search(it) | Failed::Sample(it)) => {
                return Err(self.explain(&conclusion, &it.explored));
            }
        }

        let mut report = Report::of_exploration("", &conclusion.decision);
        conclusion.describe(self.protocol.name(), &mut report);
        if plan.open.is_some() {
            report.add_fact(
                "clients",
                "only `write` and `read`; add other operations with `.client(…)`",
            );
            report.add_fact(NEXT, "a higher `.states(…)`, or `.duplicates(1)`");
        } else {
            report.add_fact(
                NEXT,
                "the same without clients, timeouts and terms, which are then raised for you",
            );
        }

        match results.complete_broken().or(results.main()) {
            Some(largest) if report.status.answer() == Answer::Valid => Ok(Visited {
                progress: largest.explored.progress,
                witnesses: Vec::from_iter(results.witnesses.iter().map(|(it, _)| it.clone())),
                text: terminal::plain(&report, Detail::Normal),
            }),
            _ => Err(Failure::of_doubts(&conclusion.decision, report)),
        }
    }

    fn failure(&self, conclusion: &Conclusion<'_>, mut report: Report<'_>) -> Failure {
        conclusion.describe(self.protocol.name(), &mut report);
        // A test prints all details, and these would bury its steps.
        report.statistics.clear();

        let violated = conclusion
            .results
            .failed
            .iter()
            .map(Failed::violated)
            .collect();
        Failure::of(Reason::Reachable { violated }, &report)
    }

    /// Returns the failure that lists the steps of a counterexample.
    fn explain(&self, conclusion: &Conclusion<'_>, explored: &Exploration) -> Failure {
        if let Some(why) = explored.because.iter().find(|it| it.contains(HAS_NO_TIME)) {
            return Failure::refused(format!(
                "{} cannot be explored: {why}",
                self.protocol.name()
            ));
        }

        let trace = explored.counterexample.as_ref();
        let trace = trace.expect("a search that has failed has a counterexample");
        let replayed =
            story_of(self.protocol, trace, Limits::default()).and_then(|(replayed, mut story)| {
                self.add_changes(trace, &mut story)?;
                Ok((replayed, story))
            });
        let (replayed, story) = match replayed {
            Ok(both) => both,
            Err(error) => {
                let headline = explored.because.first().unwrap_or(&trace.end.violated);
                let mut report = Report::new("", Status::Invalid, headline);
                report.notes = vec![format!("The steps cannot be replayed: {error}")];
                return self.failure(conclusion, report);
            }
        };

        let mut explanation = Explanation::of(&replayed.history, &replayed.verdict, Some(&story));
        let steps = counted(trace.end.steps as u64, "step");
        explanation.context.push(format!("after {steps}"));
        explanation.add_remarks(&explored.because);
        explanation.table = last_rows(explanation.table, STEPS_MAX);

        let mut report = Report::of_failure("", explanation);
        if let Some(folder) = &self.trace_dir {
            report.links = files::write(folder, &report, &replayed.history, None);
        }
        self.failure(conclusion, report)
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

/// Lists what open bounds have not reached, although they must grow that far.
fn of_small_bounds(open: &OpenBounds, results: &Results) -> Vec<Doubt> {
    let (reached, mut doubts) = (results.reached(), Vec::new());
    let has_two_writers = |it: &Attempt| it.clients().matches("write").count() > 1;
    if !results.searches.iter().any(has_two_writers) || !reached.read_after_write {
        let unanswered = results.unanswered.first().map(|it| &it.attempt);
        doubts.push(
            match unanswered.and_then(|it| Some((it.explored.cut.as_ref()?, it.subject))) {
                Some((cut, subject)) => doubt_of(cut, why_incomplete(cut, subject)),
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
