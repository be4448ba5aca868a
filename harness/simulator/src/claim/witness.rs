//! Finds the shortest trace in which a `sometimes` condition holds.

use tribunal_checkers::Limits;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::obligation::{Cause, Obligation, Unmet};
use tribunal_engine::run::events::Story;
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{Atomicity, Cut, Goal, Progress, SearchOptions, Strategy};
use tribunal_histories::Trace;
use tribunal_protocols::any::Implementation;
use tribunal_report::table;

use crate::explore::{ExploreRequest, explore_protocol_with, why_cut};
use crate::steps::story_of;

/// A shortest trace in which a condition holds.
#[derive(Clone, Debug)]
pub struct Witness {
    /// The name of the condition.
    pub name: String,
    /// The steps that lead to it.
    pub trace: Trace,
    /// The same for a report, below a heading.
    pub rows: Vec<String>,
}

impl Witness {
    /// Searches within the bounds of a request. Returns `None` if the condition holds in no state, and a doubt if
    /// the search has ended early.
    ///
    /// # Errors
    /// If the request is invalid.
    pub fn find(
        protocol: &'static dyn Implementation,
        mut request: ExploreRequest,
        mut options: SearchOptions,
        (name, goal): (&str, Goal),
        watch: &mut dyn FnMut(&Progress) -> Option<String>,
    ) -> anyhow::Result<Option<Result<Self, Doubt>>> {
        // Only this order finds the nearest state first. Liveness would only cost time.
        request.strategy = Strategy::BreadthFirst;
        request.threads = 1;
        request.budget.finally = None;
        options.fairness = None;
        options.goal = Some(goal);

        let explored = explore_protocol_with(protocol, &request, &options, watch)?;
        let Some(trace) = explored.witness else {
            let why = match (explored.violated, explored.cut) {
                (Some(violated), _) => format!("a breadth-first search violates {violated} first"),
                (_, None | Some(Cut::Unjudged | Cut::Unanswered(_))) => {
                    return Ok(None);
                }
                (_, Some(cut)) => why_cut(&cut),
            };
            let why = format!("no trace to “{name}” was found: {why}");
            return Ok(Some(Err(Doubt::Incomplete(why))));
        };

        let (_, story) = story_of(protocol, &trace, Limits::default())?;
        Ok(Some(Ok(Self::of(
            name,
            trace,
            &story,
            request.budget.grain,
        ))))
    }

    /// Describes the trace that a search of this grain has found.
    pub fn of(name: &str, trace: Trace, story: &Story, grain: Atomicity) -> Self {
        let steps = counted(trace.end.steps as u64, "step");
        let mut rows = vec![format!("shortest trace to “{name}”: {steps}")];
        if grain.can_break_off() {
            rows[0] += ", up to the end of that exchange; `--grain packets` may need fewer";
        }
        rows.extend(table::of_story(story));
        let name = name.to_owned();
        Self { name, trace, rows }
    }

    /// Returns the doubt for a condition that held in no visited state.
    pub fn never_held(name: &str) -> Doubt {
        let cause = Cause::Explained(format!(
            "“{name}” held in no visited state; widen the bounds"
        ));
        let message = name.to_owned();
        Doubt::Unmet(Unmet::new(Obligation::Assertion { message }, cause))
    }

    /// Returns the rows of several traces, with empty ones between them.
    pub fn table<'a>(all: impl IntoIterator<Item = &'a Self>) -> Vec<String> {
        Vec::from_iter(all.into_iter().map(|it| it.rows.clone())).join(&String::new())
    }
}
