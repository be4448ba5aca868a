//! A register that is read and written, and perhaps compared and set. The object `kv` is the same with keys, and with
//! operations named `get` and `put`.

use std::collections::VecDeque;

use super::object::{
    HistoryFacts, Lie, NEVER, OperationFate, SimulatedObject, SyntheticModel, SyntheticOperation,
};
use crate::random::Random;
use crate::value::Value;

pub(super) const REGISTER: SyntheticModel = SyntheticModel {
    name: "register",
    aliases: &[],
    about: "read and write, half of each",
    make: |setting| SimulatedRegister::boxed(setting, &["read", "write"]),
};

pub(super) const CAS_REGISTER: SyntheticModel = SyntheticModel {
    name: "cas-register",
    aliases: &[],
    about: "read, write and cas, a third of each; a cas that finds another value fails",
    make: |setting| SimulatedRegister::boxed(setting, &["read", "write", "cas"]),
};

pub(super) const KV: SyntheticModel = SyntheticModel {
    name: "kv",
    aliases: &[],
    about: "get and put, half of each; every event has a key",
    make: |setting| SimulatedRegister::boxed(setting, &["get", "put"]),
};

/// A value, with the times of a write that has returned.
#[derive(Clone, Copy, Debug)]
struct WrittenValue {
    value: i64,
    invoked: u64,
    returned: u64,
}

#[derive(Debug)]
struct SimulatedRegister {
    setting: HistoryFacts,
    /// The names of the read, the write and, if there is one, the compare-and-set.
    functions: &'static [&'static str],
    value: Value,
    /// The last writes that have returned.
    written: VecDeque<WrittenValue>,
}

impl SimulatedRegister {
    fn boxed(
        setting: HistoryFacts,
        functions: &'static [&'static str],
    ) -> Box<dyn SimulatedObject> {
        Box::new(Self {
            setting,
            functions,
            value: Value::Nil,
            written: VecDeque::new(),
        })
    }

    /// Returns a value that was certainly overwritten before the reader began.
    fn stale(&self, reader: &SyntheticOperation) -> Option<Value> {
        let over = |written: &&WrittenValue| written.returned < reader.invoked;
        let over = self.written.iter().rev().find(over)?;
        let under = |written: &&WrittenValue| written.returned < over.invoked;
        let stale = self.written.iter().rev().find(under)?;
        Some(Value::Int(stale.value))
    }
}

impl SimulatedObject for SimulatedRegister {
    fn choose(&mut self, fresh: &mut i64, random: &mut Random) -> SyntheticOperation {
        let function = random.index(self.functions.len());
        if function == 0 {
            return self.observe();
        }
        let expected = (function == 2).then(|| self.setting.expected(&self.value, random));
        let value = Value::Int(self.setting.value(fresh, random));
        let input = match expected {
            Some(from) => Value::list([from, value]),
            None => value,
        };
        SyntheticOperation::new(self.functions[function], input)
    }

    fn observe(&self) -> SyntheticOperation {
        SyntheticOperation::new(self.functions[0], Value::Nil)
    }

    fn apply(&mut self, operation: &SyntheticOperation, lie: Lie) -> OperationFate {
        if operation.function != self.functions[0] {
            self.value = match operation.input.as_items() {
                Some([from, _]) if *from != self.value => return OperationFate::Failed,
                Some([_, to]) => to.clone(),
                _ => operation.input.clone(),
            };
            return OperationFate::Returned(operation.input.clone());
        }

        let stale = || self.stale(operation).filter(|_| self.setting.unique);
        match lie {
            Lie::No => None,
            Lie::Subtle => stale(),
            Lie::Any => stale().or(Some(Value::Int(NEVER))),
        }
        .map_or_else(
            || OperationFate::Returned(self.value.clone()),
            OperationFate::Lied,
        )
    }

    fn returned(&mut self, operation: &SyntheticOperation, time: u64) {
        // The register need not know which value a compare-and-set overwrote.
        if operation.function != self.functions[1] {
            return;
        }
        let remembered = 16 * self.setting.concurrency as usize;
        if self.written.len() > remembered {
            self.written.pop_front();
        }
        self.written.push_back(WrittenValue {
            value: operation.number(),
            invoked: operation.invoked,
            returned: time,
        });
    }

    fn needs_key(&self) -> bool {
        self.functions[0] == "get"
    }
}
