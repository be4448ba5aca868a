//! Several registers, with transactions that read and write some of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use tribunal_histories::Value;

use super::register::Access;
use super::{
    Calls, CompactOp, Misfit, Model, NilRead, ObjectKind, Recorded, RegistersOp, Semantics, Shape,
};

/// Registers with transactions of reads and writes.
#[derive(Clone, Debug)]
pub struct MultiRegister {
    initial: Value,
    semantics: Semantics,
    /// The registers to consider; `None` for all.
    within: Option<Arc<[Value]>>,
}

impl MultiRegister {
    /// Returns whether a register is considered.
    fn sees(&self, register: &Value) -> bool {
        let within = self.within.as_ref();
        within.is_none_or(|within| within.contains(register))
    }

    /// Parses a step `[f register value]`. Returns `None` for a read that tells nothing.
    fn access(&self, step: &Value, known: bool) -> Option<Option<(Value, Access)>> {
        let Some([function, register, value]) = step.as_items() else {
            return None;
        };
        let access = match function.as_name()? {
            "read" | "r" => {
                let nil_counts = self.semantics.nil_read == NilRead::Absent;
                let constrains = known && (nil_counts || !value.is_nil());
                constrains.then(|| Access::Read(value.clone()))
            }
            "write" | "w" => Some(Access::Write(value.clone())),
            _ => return None,
        };
        Some(access.map(|access| (register.clone(), access)))
    }
}

/// Returns whether the answer of a transaction has the same steps as the request, with the values of its reads filled
/// in. If there is no argument, the answer alone counts.
fn repeats(input: &Value, output: &Value) -> bool {
    let (Some(asked), Some(done)) = (input.as_items(), output.as_items()) else {
        return input.is_nil();
    };
    let same = |(asked, done): (&Value, &Value)| match (asked.as_items(), done.as_items()) {
        (Some([one, register, value]), Some([other, same, seen])) => {
            let is_read = matches!(one.as_name(), Some("read" | "r"));
            one == other && register == same && (value == seen || is_read && value.is_nil())
        }
        _ => false,
    };
    asked.len() == done.len() && asked.iter().zip(done).all(same)
}

impl Model for MultiRegister {
    const NAME: &'static str = "multi-register";
    const ABOUT: &'static str = "Several registers that atomic transactions read and write. The initial value is that \
                                 of every register.";
    const OPERATIONS: &'static [Shape] = &[Shape::new(
        &["txn"],
        "[[read register nil] or [write register value] …]",
        "the same, with the values read",
    )];

    /// The registers that do not have their initial value.
    type State = BTreeMap<Value, Value>;
    /// The reads and writes of a transaction in order, each with its register.
    type Op = Vec<(Value, Access)>;

    fn new(initial: &Value, semantics: Semantics) -> Result<Self, &'static str> {
        let initial = initial.clone();
        Ok(Self {
            initial,
            semantics,
            within: None,
        })
    }

    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<Self::Op>, Misfit> {
        if recorded.function != "txn" {
            return Err(Misfit::Function);
        }
        let output = recorded.output.as_ref().filter(|output| !output.is_nil());
        let (steps, misfit) = match output {
            Some(output) => (output, Misfit::Output),
            None => (&recorded.input, Misfit::Input),
        };

        // The answer to `[[r x nil] [w y 1]]` has the same steps with the values that were read: `[[r x 5] [w y 1]]`.
        if let Some(output) = output
            && !repeats(&recorded.input, output)
        {
            return Err(Misfit::Output);
        }

        let mut accesses: Self::Op = Vec::new();
        for step in steps.as_items().ok_or(misfit)? {
            accesses.extend(self.access(step, output.is_some()).ok_or(misfit)?);
        }

        // Only some registers are considered while a counterexample is made smaller.
        accesses.retain(|(register, _)| self.sees(register));
        Ok(Some(accesses).filter(|accesses| !accesses.is_empty()))
    }

    fn initial(&self) -> Self::State {
        BTreeMap::new()
    }

    fn step(&self, state: &Self::State, op: &Self::Op) -> Option<Self::State> {
        let mut after = state.clone();
        for (register, access) in op {
            let value = access.step(after.get(register).unwrap_or(&self.initial))?;
            if value == self.initial {
                after.remove(register);
            } else {
                after.insert(register.clone(), value);
            }
        }
        Some(after)
    }

    fn parts<'a>(&self, op: &'a Self::Op) -> Vec<&'a Value> {
        op.iter().map(|(register, _)| register).collect()
    }

    fn within(&self, parts: &[Value]) -> Option<Self> {
        Some(Self {
            within: Some(parts.into()),
            ..self.clone()
        })
    }

    /// Returns the kind of a register if only one is considered.
    fn discipline(&self) -> Option<ObjectKind> {
        let within = self.within.as_ref();
        let is_one = within.is_some_and(|within| within.len() == 1);
        is_one.then(|| ObjectKind::Register(self.initial.clone()))
    }

    fn compact_op<'a>(&self, op: &'a Self::Op) -> CompactOp<'a> {
        if self.discipline().is_none() {
            return CompactOp::Other;
        }
        let (mut found, mut stored) = (None, None);
        for (_, access) in op {
            match access {
                Access::Write(value) => stored = Some(value),
                Access::Read(value) if stored.or(found).is_none_or(|held| held == value) => {
                    found = found.or(stored.is_none().then_some(value));
                }
                // The transaction contradicts itself.
                Access::Read(_) => return CompactOp::Other,
            }
        }

        match (found, stored) {
            (Some(found), Some(stored)) => CompactOp::Cas(found, stored),
            (Some(found), None) => CompactOp::Read(found),
            (None, Some(stored)) => CompactOp::Write(stored),
            (None, None) => CompactOp::Other,
        }
    }

    fn registers_op(&self, op: &Self::Op) -> Option<RegistersOp> {
        let mut effect = RegistersOp::default();
        for (register, access) in op {
            let held = |all: &[(Value, Value)]| all.iter().position(|(other, _)| other == register);
            let stored = held(&effect.stored);
            let found = held(&effect.found);
            match access {
                Access::Write(value) => match stored {
                    Some(place) => effect.stored[place].1 = value.clone(),
                    None => effect.stored.push((register.clone(), value.clone())),
                },
                Access::Read(value) => {
                    let known = stored.map(|place| &effect.stored[place].1);
                    let known = known.or(found.map(|place| &effect.found[place].1));
                    match known {
                        None => effect.found.push((register.clone(), value.clone())),
                        Some(known) if known == value => {}
                        // It contradicts itself.
                        Some(_) => return None,
                    }
                }
            }
        }
        Some(effect)
    }

    fn first_held(&self, _register: &Value) -> Option<Value> {
        Some(self.initial.clone())
    }

    fn bytes(&self, registers: &Self::State) -> usize {
        size_of_val(registers) + registers.len() * 2 * size_of::<(Value, Value)>()
    }

    fn after(&self, op: &Self::Op) -> Option<Self> {
        // Only a single register has one initial value.
        self.discipline()?;
        let (_, Access::Read(value) | Access::Write(value)) = op.last()?;
        Some(Self {
            initial: value.clone(),
            ..self.clone()
        })
    }

    fn observes_only(&self, op: &Self::Op) -> bool {
        op.iter()
            .all(|(_, access)| matches!(access, Access::Read(_)))
    }

    /// Merges the values of a register that no transaction reads: the first one that is written stands for all.
    fn reduce(&self, calls: &mut Calls<Self::Op>) -> Self {
        let observed: FxHashSet<(Value, Value)> = calls
            .iter()
            .flat_map(|(op, _)| op)
            .filter_map(|(register, access)| match access {
                Access::Read(value) => Some((register.clone(), value.clone())),
                Access::Write(_) => None,
            })
            .collect();
        let mut representatives: FxHashMap<Value, Value> = FxHashMap::default();

        // If nobody reads 7 or 8 from x, `[[w x 8]]` becomes `[[w x 7]]`. Two states that no read can distinguish are
        // then one.
        for (register, access) in calls.ops_mut().flatten() {
            if let Access::Write(value) = access
                && !observed.contains(&(register.clone(), value.clone()))
            {
                let first = representatives
                    .entry(register.clone())
                    .or_insert_with(|| value.clone());
                value.clone_from(first);
            }
        }
        self.clone()
    }
}
