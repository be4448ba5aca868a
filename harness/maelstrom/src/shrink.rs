//! Reduces a failing audit: removes steps as long as the rest still fails for the same reason.
//!
//! This works as for our own protocols (`tribunal_simulator::shrink`), with one addition. If a node lacks an element at the end,
//! that is wrong only if every message that was sent and not lost has arrived. Otherwise, the error could be produced
//! by simply leaving out a delivery. So before the first final read, all messages in flight are delivered, and every
//! node must be up. A final read must also remain: without one, the checkers take the last read as final.

use std::path::PathBuf;

use tribunal_audit::platform::pinned::Pinned;
use tribunal_checkers::Answer;
use tribunal_engine::investigate::delta::{DeltaDebugging, groups};
use tribunal_engine::judge::anomaly::Anomaly;
use tribunal_engine::judge::level::convergence;
use tribunal_engine::judge::{LIVENESS, takes_time};
use tribunal_engine::subject::shrinking::Budget;
use tribunal_histories::Trace;
use tribunal_simulator::shrink::Shrunk;

use super::judge::judge;
use super::message::{Endpoint, Message};
use super::script::{ScriptError, recorded, setup_of};
use super::setup::WorldSetup;
use super::step::Step;
use super::violation::is_of_history;
use super::world::MaelstromWorld;

/// If more deliveries than this are needed at the end, the nodes will never stop sending.
const DELIVERIES_MAX: usize = 5_000;

/// The default limit on the steps of all candidates together.
pub(super) const SHRINK_STEPS: u64 = 400_000;

/// The number of steps that starting the programs for a candidate counts as.
const START_STEPS: u64 = 200;

/// The same for the exam of its recovery.
const EXAM_STEPS: u64 = 300;

/// The symptoms that a smaller run must share with the original, besides the violated property.
#[derive(Clone)]
struct Symptoms {
    /// The signature of a part that did not recover.
    stall: Option<String>,
    is_duplicate: bool,
    /// True if all messages were delivered before a final read, or if the property does not depend on that.
    has_settled: bool,
}

impl Symptoms {
    fn matches(&self, original: &Self) -> bool {
        if self.stall != original.stall {
            false
        } else if original.is_duplicate {
            self.is_duplicate
        } else {
            self.has_settled || !original.has_settled
        }
    }
}

struct AuditShrinker<'a> {
    setup: WorldSetup,
    violated: &'a str,
    /// What the original run showed, once it has been repeated.
    original: Option<Symptoms>,
    budget: Budget<'a>,
    tried: usize,
    work: u64,
}

/// Reduces a failing trace. If the budget ends first, returns the smallest trace so far.
pub fn shrink(trace: &Trace, folder: PathBuf, budget: Budget<'_>) -> Result<Shrunk, ScriptError> {
    let (mut setup, steps) = setup_of(trace, folder)?;
    // A wrong history needs no exam.
    let violated = &*trace.end.violated;
    if is_of_history(violated) {
        setup.config.exam = None;
    }

    // Final reads would also be wrong without the timeouts before them, so only the earlier reads of a search can go.
    let keeps_timeouts = setup.config.explored && steps.iter().any(Step::is_final_read);

    let _pinned = Pinned::to_one_processor();
    let mut shrinker = AuditShrinker {
        setup,
        violated,
        original: None,
        budget,
        tried: 0,
        work: 0,
    };
    let Some(mut best) = shrinker.fails(&steps) else {
        return Ok(Shrunk::of(steps.len(), trace.clone(), 1, false));
    };

    // First try to remove each client with all messages to and from it, and then smaller and smaller groups of steps.
    let minimal = shrinker.until_minimal(&mut best, |shrinker, best| {
        if keeps_timeouts {
            let readers = groups(&best.0, reader);
            shrinker.without_groups(best, readers.into_iter(), Step::process);
            return !shrinker.is_stopped();
        }

        let clients = groups(&best.0, Step::process);
        shrinker.without_groups(best, clients.into_iter(), Step::process);
        shrinker.without_runs(best)
    });
    let (_, mut smallest) = best;
    smallest.header.command.clone_from(&trace.header.command);
    Ok(Shrunk::of(steps.len(), smallest, shrinker.tried, minimal))
}

/// Returns the client that begins a read in this step, unless that is a final one.
fn reader(step: &Step) -> Option<u32> {
    match step {
        Step::Invoke { process, call, .. } if matches!(call.function, "read" | "poll") => {
            Some(*process)
        }
        _ => None,
    }
}

impl DeltaDebugging for AuditShrinker<'_> {
    type Step = Step;
    type Failing = (Vec<Step>, Trace);

    fn steps((steps, _): &Self::Failing) -> &[Step] {
        steps
    }

    fn is_stopped(&self) -> bool {
        self.tried >= self.budget.attempts_max
            || self.work >= self.budget.work_max
            || (self.budget.stop)()
    }

    /// Takes those of the steps that are possible, up to the failure. Returns `None` if it does not fail.
    fn fails(&mut self, steps: &[Step]) -> Option<Self::Failing> {
        self.tried += 1;
        self.work += START_STEPS + steps.len() as u64;

        let mut world = MaelstromWorld::new(self.setup.clone(), true);
        let mut taken = Vec::with_capacity(steps.len());
        let mut has_settled = self.violated == LIVENESS || !takes_time(self.violated);
        for step in steps {
            // This is the first final read. Earlier messages could be left out, but from now on all must have arrived.
            if step.is_final_read() && !has_settled {
                has_settled = true;
                deliver_all(&mut world, &mut taken)?;
            }
            if world.is_over() {
                break;
            }
            if let Some(step) = like(&world, step) {
                world.take(&step);
                taken.push(step);
            }
        }

        if let Some(exam) = self.setup.config.exam {
            self.work += EXAM_STEPS;
            world = exam.examine_steps(world, &[], self.budget.stop);
        }

        let (history, judged) = judge(&world, self.budget.stop);
        if judged.answer() != Answer::Invalid
            || judged.violated != self.violated
            || judged.parts.iter().any(convergence::is_violated)
        {
            return None;
        }

        let is_duplicate = judged
            .parts
            .iter()
            .any(|part| matches!(Anomaly::of(&history, part), Some(Anomaly::Duplicate { .. })));
        let stalls = world
            .recovery
            .verdicts
            .iter()
            .filter_map(|it| it.signature.as_deref());
        let symptoms = Symptoms {
            stall: stalls.min().map(str::to_owned),
            is_duplicate,
            has_settled,
        };
        if !symptoms.matches(self.original.get_or_insert_with(|| symptoms.clone())) {
            return None;
        }
        Some((taken, recorded(&mut world, &judged)?))
    }
}

/// Returns the step that does the same in this world, if there is one.
pub(super) fn like(world: &MaelstromWorld, step: &Step) -> Option<Step> {
    // A node that has not answered `init` yet gets only answers to its own requests.
    let expected = |message: &Message| {
        let message = world.like(message)?;
        let is_early = matches!(message.to, Endpoint::Node(node) if !world.is_ready(node));
        (!is_early || message.header().in_reply_to.is_some()).then_some(message)
    };
    let step = match step {
        Step::Deliver(message) => Step::Deliver(expected(message)?),
        Step::Duplicate(message) => Step::Duplicate(expected(message)?),
        Step::Lose(message) => Step::Lose(world.like(message)?),
        other => other.clone(),
    };
    world.is_enabled(&step).then_some(step)
}

/// Delivers all messages in flight. Returns `None` if some node is down, or if the messages never end.
pub(super) fn deliver_all(world: &mut MaelstromWorld, taken: &mut Vec<Step>) -> Option<()> {
    if !world.members().all().all(|node| world.is_ready(node)) {
        return None;
    }
    for _ in 0..DELIVERIES_MAX {
        let first = world.in_flight.values().min_by_key(|message| message.id);
        let Some(message) = first.filter(|_| !world.is_over()) else {
            return Some(());
        };
        let step = Step::Deliver(message.clone());
        world.take(&step);
        taken.push(step);
    }
    None
}
