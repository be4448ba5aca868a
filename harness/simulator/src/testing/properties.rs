//! The properties of every actor: no node panics, and its invariant holds.

use tribunal_checkers::properties::{
    DiagnosticOnly, Property, PropertyInfo, StepContext, Violation,
};
use tribunal_protocols::actor::{Actor, Running, caught};

use crate::conditions::PANIC;

/// Returns the properties of an actor.
pub(super) const fn of<A: Actor>() -> [&'static PropertyInfo; 2] {
    const { [&no_panics::<A>(), &invariant::<A>()] }
}

const fn no_panics<A: Actor>() -> PropertyInfo {
    PropertyInfo {
        id: PANIC,
        name: "no-panics",
        statement: "no node panics",
        source: "the protocol",
        gated_by: &[],
        watch: || watch(judge_panics::<A>),
    }
}

/// Returns the property that [`Actor::invariant`] defines.
const fn invariant<A: Actor>() -> PropertyInfo {
    PropertyInfo {
        id: "invariant",
        name: "invariant",
        statement: "the actor's invariant holds in every state",
        source: "the protocol",
        gated_by: &[],
        watch: || watch(judge_invariant::<A>),
    }
}

type Judge = fn(&StepContext<'_>) -> Result<bool, Violation>;

/// Judges each state by itself, and remembers nothing.
#[derive(Clone, Debug, PartialEq, Hash)]
struct EachState(DiagnosticOnly<Judge>);

fn watch(judge: Judge) -> Box<dyn Property> {
    Box::new(EachState(DiagnosticOnly(judge)))
}

impl Property for EachState {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        (self.0.0)(context)
    }

    fn judge(&self, context: &StepContext<'_>) -> Option<Result<bool, Violation>> {
        Some((self.0.0)(context))
    }
}

fn judge_panics<A: Actor>(context: &StepContext<'_>) -> Result<bool, Violation> {
    match Running::<A>::of(context.now.logs).panicked() {
        // Code that does nothing does not panic either, so this is no evidence.
        None => Ok(false),
        Some((node, panicked)) => Err(Violation {
            property: PANIC,
            name: "no-panics",
            sentence: format!("{node} {panicked}"),
        }),
    }
}

fn judge_invariant<A: Actor>(context: &StepContext<'_>) -> Result<bool, Violation> {
    let held = caught(|| Running::<A>::of(context.now.logs).check_invariant());
    let held = held.unwrap_or_else(|panicked| Err(format!("the invariant {panicked}")));
    held.map_err(|why| Violation {
        property: "invariant",
        name: "invariant",
        sentence: why,
    })
}
