//! The outcome of an exploration: how many states there were, or the way to a wrong one.

use std::fmt;

use tribunal_checkers::Limits;
use tribunal_checkers::explore::Progress;
use tribunal_engine::quantity::{counted, grouped};
use tribunal_exploration::Cut;
use tribunal_histories::Trace;
use tribunal_protocols::actor::HAS_NO_TIME;
use tribunal_protocols::any::Implementation;

use super::{Failure, Reason};
use crate::explore::{Exploration, ExploreRequest, why_cut};
use crate::investigate::narrate;

/// The most steps that are told one by one.
const STEPS_MAX: usize = 60;

/// The coverage of an exploration in which nothing is wrong: every state within its bounds.
#[derive(Clone, Debug)]
pub struct Visited {
    what: String,
    progress: Progress,
}

impl Visited {
    /// Returns the number of different states.
    pub fn states(&self) -> usize {
        self.progress.distinct
    }

    /// Returns the number of times that a state was reached, by whatever way.
    pub fn transitions(&self) -> usize {
        self.progress.generated
    }

    /// Returns the length of the longest path on which no state comes sooner by another.
    pub fn depth(&self) -> usize {
        self.progress.depth
    }
}

impl fmt::Display for Visited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "   VALID  complete: every state within the bounds was visited"
        )?;
        f.write_str(&evidence(&self.what, &self.progress))
    }
}

/// Concludes from a search.
///
/// # Errors
/// The way to a state in which something is wrong, or the reason why there may still be one.
pub(super) fn outcome(
    protocol: &'static dyn Implementation,
    request: &ExploreRequest,
    explored: Exploration,
) -> Result<Visited, Failure> {
    let what = describe(protocol, request);
    if let Some(why) = explored
        .because
        .iter()
        .find(|why| why.contains(HAS_NO_TIME))
    {
        let text = format!("{} cannot be explored: {why}", protocol.name());
        return Err(Failure::new(Reason::Refused, text));
    }
    if let Some(trace) = &explored.counterexample {
        let text = format!(
            "{}\n\n{}",
            story(protocol, trace, &explored.because),
            evidence(&what, &explored.progress)
        );
        let violated = trace.end.violated.clone();
        return Err(Failure::new(Reason::Reachable { violated }, text));
    }

    let why = match (&explored.cut, &explored.unanswered[..]) {
        (None, []) => {
            let progress = explored.progress;
            return Ok(Visited { what, progress });
        }
        (None | Some(Cut::Unanswered(_)), missing) => format!(
            "in no state was a client told that it was done: {}; allow more timeouts, or retries",
            missing.join(", ")
        ),
        (Some(cut), _) => why_cut(cut),
    };
    let text = format!(
        " UNKNOWN  nothing is wrong so far, but {why}\n{}",
        evidence(&what, &explored.progress)
    );
    Err(Failure::new(Reason::Unknown, text))
}

/// Describes the cluster and its clients: `vsr, 3 nodes; clients: write x 1 | read x`.
fn describe(protocol: &dyn Implementation, request: &ExploreRequest) -> String {
    let clients = request.budget.operations.iter();
    let clients: Vec<_> = clients.map(|client| client.join("; ")).collect();
    let clients = match clients.is_empty() {
        true => "no clients".to_owned(),
        false => format!("clients: {}", clients.join(" | ")),
    };
    let nodes = counted(request.nodes as u64, "node");
    format!("{}, {nodes}; {clients}", protocol.name())
}

/// Returns the lines that say what was explored, and how much there was.
fn evidence(what: &str, progress: &Progress) -> String {
    format!(
        "          explored    {what}\n          covered     {} states, {} transitions, up to {} actions deep",
        grouped(progress.distinct as u64),
        grouped(progress.generated as u64),
        progress.depth,
    )
}

/// Tells the steps to a state in which something is wrong, and why it is.
fn story(protocol: &'static dyn Implementation, trace: &Trace, because: &[String]) -> String {
    let violated = &trace.end.violated;
    let (headline, because) = because.split_first().unwrap_or((violated, &[]));
    let steps = counted(trace.end.steps as u64, "step");
    let mut lines = vec![
        format!(" INVALID  {headline}   after {steps}"),
        String::new(),
    ];

    // The steps were taken by the search, so that they can be taken again.
    let told = narrate(protocol, trace, Limits::default());
    let table = told.map(|(_, table, _)| table).unwrap_or_default();
    if let Some((heading, rows)) = table.split_first() {
        lines.push(heading.clone());
        let skipped = rows.len().saturating_sub(STEPS_MAX);
        if skipped > 0 {
            lines.push(format!("        … {skipped} steps before"));
        }
        lines.extend_from_slice(&rows[skipped..]);
        lines.push(String::new());
    }

    lines.extend(because.iter().map(|sentence| format!("  {sentence}")));
    lines.push(format!("  Property: {violated}."));
    lines.join("\n")
}
