//! Declared effects in histories, for the reports, which have no workload.
//!
//! For example, `declare.receipts.effect = "read"` adds `"effect":"read"` to each invocation of `receipts`.

use tribunal_histories::{EventRecord, History, Kind, Operation, Value};

use super::{Declarations, Effect};

const FIELD: &str = "effect";

const NAMES: [(Effect, &str); 5] = [
    (Effect::Read, "read"),
    (Effect::Update, "update"),
    (Effect::CompareAndSet, "compare-and-set"),
    (Effect::Take, "take"),
    (Effect::Transaction, "transaction"),
];

impl Declarations {
    /// Adds their effects to the invocations of declared operations.
    pub fn annotate(&self, events: &mut [EventRecord]) {
        for event in events.iter_mut().filter(|it| it.kind == Kind::Invoke) {
            let effect = self.declared(&event.function).map(|it| it.effect);
            if let Some((_, name)) = NAMES.iter().find(|it| Some(it.0) == effect) {
                event.extra = Value::map([(Value::text(FIELD), Value::text(name))]);
            }
        }
    }
}

/// Returns the effect of an operation, if its history declares one.
pub(crate) fn declared_effect(history: &History, operation: &Operation) -> Option<Effect> {
    let name = history.other_field(operation.invoked, FIELD)?;
    NAMES
        .iter()
        .find(|it| Some(it.1) == name.as_name())
        .map(|it| it.0)
}

/// Returns the declared effect of an operation, or else that of its name.
pub fn effect_of(history: &History, operation: &Operation) -> Effect {
    declared_effect(history, operation)
        .unwrap_or_else(|| super::defaults::in_histories(history.function(operation.function)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::history_of;
    use crate::plan::declarations;
    use crate::plan::generator::Call;
    use crate::run::system::RunLog;

    #[test]
    fn a_history_keeps_the_declared_effects() {
        const SHOP: Declarations = Declarations::new(&[
            declarations::Operation::new("receipts", Effect::Read),
            declarations::Operation::new("read", Effect::Take),
        ]);
        let mut log = RunLog::new(false);
        for (client, name) in (0..).zip(["receipts", "read", "get", "order"]) {
            log.invoke(client, &Call::new(name, Value::Nil, Value::Nil));
        }

        let mut events = log.into_parts().0;
        SHOP.annotate(&mut events);

        let history = history_of(events);
        let effects = Vec::from_iter(history.operations().map(|it| effect_of(&history, &it)));
        assert_eq!(
            effects,
            [Effect::Read, Effect::Take, Effect::Read, Effect::Unknown]
        );
    }
}
