//! Finds stale reads of registers, however often values are written.
//!
//! For example, `write 2` begins at event 10 and returns, and later `read → 1` begins. So 1 must have been written after
//! event 10. If every `write 1` had returned by then, or began only after the read, the read is stale. A read of 2
//! proves as much as the write.

use rustc_hash::FxHashMap;
use tribunal_histories::Value;

use super::Moment;
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Calls, RegistersOp};

/// The known state of one register.
#[derive(Default)]
struct Register<'a> {
    /// For each value, the last return among its writes that have begun.
    written_until: FxHashMap<&'a Value, usize>,
    /// The two latest positions after which it certainly held some value, with two different values. The later is first.
    held: [Option<(usize, &'a Value)>; 2],
}

impl<'a> Register<'a> {
    /// Records that it held a value at some moment between a position and now.
    fn hold(&mut self, since: usize, value: &'a Value) {
        let is_later =
            |known: Option<(usize, &Value)>| known.is_none_or(|(other, _)| other < since);
        let is_first_value = self.held[0].is_some_and(|(_, first)| first == value);
        if is_later(self.held[0]) {
            let second = self.held[usize::from(is_first_value)];
            self.held = [Some((since, value)), second];
        } else if !is_first_value && is_later(self.held[1]) {
            self.held[1] = Some((since, value));
        }
    }

    /// Returns the latest position after which it certainly held another value.
    fn other_since(&self, value: &Value) -> Option<usize> {
        let mut held = self.held.iter().flatten();
        held.find(|(_, other)| *other != value)
            .map(|(since, _)| *since)
    }
}

pub(super) fn violated(
    model: &AnyModel,
    calls: &Calls<AnyOp>,
    moments: &[Moment],
) -> Option<usize> {
    let effect = |(op, _)| {
        model
            .registers_op(op)
            .or_else(|| model.observes_only(op).then(RegistersOp::default))
    };
    let effects: Vec<_> = calls.iter().map(effect).collect::<Option<_>>()?;
    let mut registers: FxHashMap<&Value, Register<'_>> = FxHashMap::default();
    // For each call in flight and each value that it found, after which position that value must have been written.
    let mut needs: FxHashMap<usize, Vec<Option<usize>>> = FxHashMap::default();

    for moment in moments {
        let (call, RegistersOp { found, stored, .. }) =
            (&calls.as_slice()[moment.call], &effects[moment.call]);
        if !moment.is_return {
            if call.required {
                let since = found
                    .iter()
                    .map(|(name, value)| registers.get(name)?.other_since(value));
                needs.insert(moment.call, since.collect());
            }
            for (name, value) in stored {
                let until = registers
                    .entry(name)
                    .or_default()
                    .written_until
                    .entry(value)
                    .or_default();
                *until = call.returned().unwrap_or(usize::MAX).max(*until);
            }
        } else if let Some(needs) = needs.remove(&moment.call) {
            for ((name, value), since) in found.iter().zip(needs) {
                let register = registers.entry(name).or_default();
                let is_possible = match (register.written_until.get(value), since) {
                    (until, Some(since)) => until.is_some_and(|until| *until > since),
                    (Some(_), None) => true,
                    (None, None) => model
                        .first_held(name)
                        .is_none_or(|initial| initial == *value),
                };
                if !is_possible {
                    return Some(moment.position);
                }
            }
            for (name, value) in found.iter().chain(stored) {
                registers
                    .entry(name)
                    .or_default()
                    .hold(call.invoked(), value);
            }
        }
    }
    None
}
