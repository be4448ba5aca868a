//! Finds operations over several registers that contradict each other on a single register: transactions, and reads of
//! whole sets, in which each element is a register that says whether it is there.
//!
//! For example, `[w x 7]` returns, then `[w x 1]`, and then `[r x 7] [r y 2]` begins. If nobody else writes 7 to x,
//! this is wrong whatever y was, and whoever else wrote 1.
//!
//! A linearizable history is linearizable on each register alone, and there a monitor decides at once if every value is
//! written only once. Reads of other values are ignored, which can only make more orders legal.

use rustc_hash::FxHashMap;
use tribunal_histories::{History, Value};

use super::{Conflict, MonitorAnswer, Question};
use crate::linearizability::object::{Method, Object};
use crate::linearizability::partition::{calls, position_of};
use crate::linearizability::record::{NEVER, OpRecord, OpRecords, RecordKind};
use crate::linearizability::{Found, Reason};
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Calls, ObjectKind, RegistersOp};

/// The name of this method in reports.
const NAME: &str = "zones";

/// The most times that an operation on all registers is looked at for one of them.
const LOOKS_MAX: usize = 1 << 20;

/// The monitor of registers, on each part of an object.
pub(crate) struct ZonesOfParts;

impl Method for ZonesOfParts {
    fn name(&self) -> &'static str {
        NAME
    }

    fn decide(&self, object: &mut Object<'_>, _: u64) -> Option<Found> {
        // One register alone has no parts.
        object.model().within(&[Value::Nil])?;
        let history = object.history();
        let (register, conflict) = find(object.model(), history, object.calls())?;
        let operations = conflict.operations.iter();
        let returns = operations.filter_map(|at| history.operation(*at as usize)?.returned);
        let position = returns.max().unwrap_or(0);
        Some(Found::Stuck(position, Reason::Part(register, conflict)))
    }
}

/// The monitor of registers, on those values of a single register that are written once.
#[derive(PartialEq)]
pub(crate) enum ZonesOfUnique {
    /// Only if some call has crashed, because otherwise a search is likely to be faster.
    IfCrashed,
    Always,
}

impl Method for ZonesOfUnique {
    fn name(&self) -> &'static str {
        NAME
    }

    fn decide(&self, object: &mut Object<'_>, _: u64) -> Option<Found> {
        let mut calls = object.calls().as_slice().iter();
        if *self == Self::IfCrashed && calls.all(|call| call.returned().is_some()) {
            return None;
        }

        let operations = judge(object.model(), &Value::Nil, object.calls())?.positions();
        let returns = operations
            .iter()
            .filter_map(|at| object.history().pair(*at));
        let position = returns.max().unwrap_or(0);
        let reason = Reason::Search {
            is_exact: false,
            operations,
        };
        Some(Found::Stuck(position, reason))
    }
}

/// Finds a register, and operations that contradict each other on it.
fn find(model: &AnyModel, history: &History, all: &Calls<AnyOp>) -> Option<(Value, Conflict)> {
    model.registers_op(all.iter().next()?.0)?;

    let mut places: FxHashMap<&Value, usize> = FxHashMap::default();
    let mut registers: Vec<(&Value, Vec<usize>)> = Vec::new();
    // The operations on all registers, such as a read of a whole set.
    let mut on_all: Vec<usize> = Vec::new();
    for (op, call) in all.iter() {
        let parts = model.parts(op);
        if parts.is_empty() {
            on_all.push(call.invoked());
        }
        for register in parts {
            let place = *places.entry(register).or_insert_with(|| {
                registers.push((register, Vec::new()));
                registers.len() - 1
            });
            let positions = &mut registers[place].1;
            if positions.last() != Some(&call.invoked()) {
                positions.push(call.invoked());
            }
        }
    }
    if registers.len() * on_all.len() > LOOKS_MAX {
        return None;
    }
    registers.into_iter().find_map(|(register, mut positions)| {
        let one = model.within(std::slice::from_ref(register))?;
        positions.extend(&on_all);
        positions.sort_unstable();
        let calls = calls(&one, history, &positions);
        Some((register.clone(), judge(&one, register, &calls)?))
    })
}

/// Looks for operations on one register that exclude each other because of values that are written once. `None` also if
/// the object is no register.
fn judge(model: &AnyModel, name: &Value, calls: &Calls<AnyOp>) -> Option<Conflict> {
    let initial = model.first_held(name)?;
    let mut effects = Vec::with_capacity(calls.len());
    for (op, call) in calls.iter() {
        let RegistersOp {
            found,
            found_elsewhere,
            stored,
        } = model.registers_op(op)?;
        let on_this = |held: Vec<(Value, Value)>| held.into_iter().find(|(other, _)| other == name);
        let found = on_this(found).map(|(_, value)| value).or(found_elsewhere);
        let stored = on_this(stored).map(|(_, value)| value);
        effects.push((call, found, stored));
    }

    // How often each value is written; the first is there without that.
    let mut written: FxHashMap<&Value, u32> = FxHashMap::default();
    written.insert(&initial, 1);
    for value in effects.iter().filter_map(|(_, _, stored)| stored.as_ref()) {
        *written.entry(value).or_default() += 1;
    }

    let mut numbers: FxHashMap<&Value, u32> = FxHashMap::default();
    numbers.insert(&initial, 0);
    let mut next = 1;
    let mut new = || {
        next += 1;
        next - 1
    };
    let mut number = |value| {
        let is_unique = written.get(value).is_none_or(|times| *times == 1);
        if is_unique {
            (true, *numbers.entry(value).or_insert_with(&mut new))
        } else {
            // A value that is written twice gets a new number at each operation, so these never conflict.
            (false, new())
        }
    };
    let mut op_records = Vec::with_capacity(calls.len());
    for (call, found, stored) in &effects {
        let found = found.as_ref().map(&mut number);
        let stored = stored.as_ref().map(|value| number(value).1);
        let op_record = match (found, stored) {
            (Some((true, found)), None) => OpRecord::new(RecordKind::Read, found),
            (Some((true, found)), Some(stored)) => OpRecord::cas(found, stored),
            (_, Some(stored)) => OpRecord::new(RecordKind::Write, stored),
            (_, None) => continue,
        };
        let returned = call.returned().map_or(NEVER, position_of);
        op_records.push(op_record.between(call.name(), returned));
    }

    let records = OpRecords {
        op_records: &op_records,
        values: next as usize,
        end: NEVER,
    };
    let kind = ObjectKind::Register(initial);
    match super::ask(&kind, records, Question::Existence) {
        MonitorAnswer::Conflict(conflict) => Some(conflict),
        MonitorAnswer::Order(_) | MonitorAnswer::Undecided(_) => None,
    }
}
