//! The nemesis as the public library has it: with the released [`Fault`], and the former names of some methods.

use tribunal_histories::NodeId;

use crate::plan::nemesis as engine;
pub use crate::plan::nemesis::released::Fault;
pub use crate::plan::nemesis::*;
use crate::plan::recipe::Recipe;

/// The next action of a nemesis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextFault {
    /// Inject this fault now, and ask again.
    Inject(Fault),
    /// Nothing at the moment. Ask again at this time in microseconds, if there is one.
    Wait(Option<u64>),
}

impl Selection {
    /// Returns the families to which these faults belong.
    pub fn of_faults<'a>(faults: impl IntoIterator<Item = &'a Fault>) -> Self {
        Self::for_faults(&Vec::from_iter(
            faults.into_iter().cloned().map(engine::Fault::from),
        ))
    }
}

impl StepTriggers {
    #[deprecated(note = "renamed to `new`")]
    pub fn of(recipe: Recipe, may_use: impl Fn(&str) -> bool) -> Option<Self> {
        Self::new(recipe, may_use)
    }
}

impl Nemesis {
    /// Injects these faults at these times, if they are possible then.
    pub fn scripted(faults: impl IntoIterator<Item = (u64, Fault)>) -> Self {
        Self::from_script(
            faults
                .into_iter()
                .map(|(at_us, fault)| (at_us, fault.into())),
        )
    }

    /// Returns the fault to inject now, or when to ask again.
    pub fn next(&mut self, context: &NemesisContext) -> NextFault {
        match self.poll(context) {
            engine::NextFault::Inject(fault) => NextFault::Inject(fault.into()),
            engine::NextFault::Wait(until_us) => NextFault::Wait(until_us),
        }
    }

    /// Ends all faults for good. Returns what has to be injected for that, in order.
    pub fn heal(&mut self, context: &NemesisContext) -> Vec<Fault> {
        self.end_all(context).into_iter().map(Fault::from).collect()
    }

    /// Schedules the round of a trigger. Returns its first fault with its time, unless it has none.
    pub fn fire(&mut self, trigger: Trigger, context: &NemesisContext) -> Option<(u64, Fault)> {
        self.trigger(trigger, context)
            .map(|(at_us, fault)| (at_us, fault.into()))
    }

    /// Adds faults with their times.
    pub fn add_round(&mut self, round: Vec<(u64, Fault)>) {
        self.schedule(
            round
                .into_iter()
                .map(|(at_us, fault)| (at_us, fault.into()))
                .collect(),
        );
    }

    #[deprecated(note = "renamed to `with_step_triggers`")]
    #[must_use]
    pub fn striking(self, triggers: Option<StepTriggers>) -> Self {
        self.with_step_triggers(triggers)
    }

    #[deprecated(note = "renamed to `is_triggered_by`")]
    pub fn is_strike_due(&mut self, step: StepClass, now_us: u64) -> bool {
        self.is_triggered_by(step, now_us)
    }

    #[deprecated(note = "use `fire` with `Trigger::Step`")]
    pub fn strike(&mut self, node: NodeId, context: &NemesisContext) {
        self.fire(Trigger::Step(node), context);
    }
}
