//! Finds the step of a trace after which the run could not go right any more.
//!
//! For example, a write is acknowledged in step 15, its only copy is lost in a crash in step 16, and a read misses it
//! in step 26. Each prefix of the trace is continued without faults, and then the read is made. After 15 steps it
//! finds the write, and after 16 it does not. So step 16 is the point of no return.
//!
//! A cluster that is not live is judged in the same way, by whether it answers. A cluster property needs none of this,
//! because it is violated by the step that is wrong.

use tribunal_checkers::Answer;
use tribunal_engine::judge::{LIVENESS, violated_by};
use tribunal_engine::plan::declarations::defaults::is_named_read;
use tribunal_exploration::{Recovery, ending, recovery};
use tribunal_histories::{EventRecord, Kind, Trace, TraceLine};
use tribunal_protocols::any::{AnyDatum, Implementation};
use tribunal_protocols::{Cluster, Step};

use crate::replay::setup_of;

/// A cluster after some steps, and what its clients have seen.
#[derive(Clone)]
struct Prefix {
    cluster: Cluster,
    seen: Vec<EventRecord>,
    steps: usize,
}

/// Returns the index of the step after which a run without further faults fails, too. Returns `None` if that is so
/// from the start, or not even before the last step, or if `stop` returns true first.
pub(crate) fn point_of_no_return(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    stop: &dyn Fn() -> bool,
) -> Option<usize> {
    let model = trace.header.model.as_deref()?;
    let is_liveness = trace.end.violated == LIVENESS;
    if !is_liveness && trace.end.violated != violated_by(model) {
        return None;
    }

    let mut seen = Vec::new();
    let cluster = setup_of(protocol, &trace.header).ok()?.start(&mut seen);
    let mut right = Prefix {
        cluster,
        seen,
        steps: 0,
    };
    let (end, steps) = right.along(trace, stop)?;
    let request = match &trace.header.finally {
        Some(operation) => protocol.request(operation)?,
        None => failing_request(&steps, is_liveness)?,
    };
    // A write that is made a second time would change what the history means.
    let function = protocol
        .client_event(0, &request, Kind::Invoke, None)
        .function;
    if !is_liveness && !is_named_read(&function) {
        return None;
    }

    let is_lost = |prefix: &Prefix| {
        if is_liveness {
            matches!(recovery(&prefix.cluster, &request), Recovery::Silent { .. })
        } else {
            ending(&prefix.cluster, &request, &prefix.seen, model)
                .is_ok_and(|verdict| verdict.answer() == Answer::Invalid)
        }
    };
    if is_lost(&right) || stop() || !is_lost(&end) {
        return None;
    }

    let mut lost = end.steps;
    while right.steps + 1 < lost {
        if stop() {
            return None;
        }
        let middle = right.after(&steps[right.steps..right.steps.midpoint(lost)])?;
        if is_lost(&middle) {
            lost = middle.steps
        } else {
            right = middle
        }
    }
    // The answer itself is marked anyway.
    let is_answer = right.after(&steps[right.steps..lost])?.seen.len() > right.seen.len();
    (is_liveness || !is_answer).then_some(right.steps)
}

/// Returns the last request or, if the cluster is not live, that of the last client that gave up.
fn failing_request(steps: &[Step], is_liveness: bool) -> Option<AnyDatum> {
    let gave_up = steps.iter().rev().find_map(|step| match step {
        Step::GiveUp { client } if is_liveness => Some(*client),
        _ => None,
    });
    steps.iter().rev().find_map(|step| match step {
        Step::Invoke {
            client, request, ..
        } if gave_up.is_none_or(|one| one == *client) => Some(request.clone()),
        _ => None,
    })
}

impl Prefix {
    /// Takes all steps of a trace by their names. Returns the cluster after them, and the steps.
    fn along(&self, trace: &Trace, stop: &dyn Fn() -> bool) -> Option<(Self, Vec<Step>)> {
        let (mut end, mut steps) = (self.clone(), Vec::new());
        for line in &trace.lines {
            if let TraceLine::Step(name) = line {
                let step = end.cluster.find(name).ok().filter(|_| !stop())?;
                end.take(&step)?;
                steps.push(step);
            }
        }
        Some((end, steps))
    }

    fn after(&self, steps: &[Step]) -> Option<Self> {
        let mut later = self.clone();
        steps.iter().try_for_each(|step| later.take(step))?;
        Some(later)
    }

    fn take(&mut self, step: &Step) -> Option<()> {
        self.steps += 1;
        self.cluster.take(step, &mut self.seen).ok()
    }
}
