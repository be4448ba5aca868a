//! What a workload declares about its operations, so that no other code has to know their names.
//!
//! For example, a shop declares that `receipts` is a read and returns a list. A search then sends `receipts` to isolated
//! nodes, the shrinker tries a run without it, and a server that refuses it after the faults has not recovered. An
//! undeclared operation gets the [defaults] of its name.

pub mod defaults;
mod operation;
mod recorded;

use tribunal_histories::Value;

pub use self::operation::{Effect, Operation, Returns, is_read_step};
pub(crate) use self::recorded::declared_effect;
pub use self::recorded::effect_of;
use crate::plan::generator::Call;

/// The declared operations of a workload, and the properties that they have together.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Declarations {
    pub operations: &'static [Operation],
    /// Makes a call that changes nothing in an empty system, to see whether a client has started.
    pub harmless_call: Option<fn() -> Call>,
    /// The operation that may write large values, if the checker accepts any value.
    pub large_write: Option<&'static str>,
    /// True if an operation must be atomic across several keys.
    pub needs_transactions: bool,
    /// True if clients cannot tell whether an update was applied twice.
    pub hides_duplicates: bool,
}

impl Declarations {
    pub const fn new(operations: &'static [Operation]) -> Self {
        Self {
            operations,
            harmless_call: None,
            large_write: None,
            needs_transactions: false,
            hides_duplicates: false,
        }
    }

    /// Returns the declaration of an operation, if there is one.
    pub fn declared(&self, function: &str) -> Option<Operation> {
        let name = defaults::usual_name(function);
        self.operations.iter().find(|it| it.name == name).copied()
    }

    /// Returns the declaration of an operation, or else the defaults of its name.
    pub fn of(&self, function: &str) -> Operation {
        self.declared(function)
            .unwrap_or_else(|| defaults::of(defaults::usual_name(function)))
    }

    pub fn is_read(&self, call: &Call) -> bool {
        self.of(call.function).is_read(&call.value)
    }

    /// Returns whether a call that has succeeded with this result has changed data, as far as that shows.
    pub(crate) fn has_changed_data(&self, call: &Call, result: &Value) -> bool {
        let operation = self.of(call.function);
        match operation.effect {
            Effect::Take => !result.is_nil(),
            Effect::CompareAndSet => *result != Value::Bool(false),
            _ => operation.is_update(&call.value),
        }
    }

    pub fn may_be_repeated(&self, call: &Call) -> bool {
        self.of(call.function).may_be_repeated(&call.value)
    }

    /// Returns whether some declared operation has a property.
    pub fn any(&self, has_property: impl Fn(Operation) -> bool) -> bool {
        self.operations.iter().copied().any(has_property)
    }

    /// Returns whether an operation depends on the earlier ones of its client, which may hold a lock or offsets.
    pub fn has_sessions(&self) -> bool {
        self.has_logs() || self.declared(defaults::ACQUIRE.name).is_some()
    }

    /// Returns whether the objects are logs that clients poll, as in Kafka.
    pub fn has_logs(&self) -> bool {
        self.any(|it| it.effect == Effect::Poll)
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::Value;

    use super::*;

    const SHOP: Declarations = Declarations::new(&[
        Operation::new("batch", Effect::Transaction),
        Operation::new("poll", Effect::Update),
    ]);

    #[test]
    fn a_transaction_reads_if_all_its_steps_do() {
        let is_read = |function, steps: [&str; 2]| {
            let steps = steps.map(|it| Value::list([it.into(), Value::Int(1), Value::Nil]));
            SHOP.is_read(&Call::new(function, Value::Nil, Value::list(steps)))
        };

        assert!(is_read("batch", ["r", "r"]));
        assert!(!is_read("batch", ["r", "append"]));
        assert!(!is_read("undeclared", ["r", "r"]));
    }

    #[test]
    fn a_declaration_replaces_the_defaults_of_its_name() {
        assert!(Declarations::default().of("poll").never_updates());
        assert!(!SHOP.of("poll").never_updates());
        assert!(SHOP.of("final-read").never_updates());
    }
}
