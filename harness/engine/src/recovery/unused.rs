//! Draws operations that a run has not made yet, so that values stay unique and checkers stay sound.
//!
//! For example, a shrunk script has written 2 and 3. A second instance of the workload's generator then offers writes of
//! 1, 2, 3 and 4, of which 2 and 3 are skipped. It has seen all results of the run, so a `cas` expects the latest value.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tribunal_histories::{Kind, Value};

use crate::plan::declarations::{Declarations, Effect, is_read_step};
use crate::plan::generator::{Call, Context, Generator, Invocation, Next, Update};

/// The most unused operations that are drawn in a row to find a suitable one.
const DRAWS_MAX: usize = 2_000;

#[derive(Clone)]
struct Source {
    declarations: Declarations,
    operations: Box<dyn Generator>,
    is_own: bool,
    /// How often the run has used each value that the generator has not yet come to. A value is skipped only that often,
    /// because some workloads repeat theirs.
    used: BTreeMap<Value, usize>,
}

impl Source {
    /// Returns the parts of a call that may have to be unique.
    fn values(&self, call: &Call) -> Vec<Value> {
        if self.is_own {
            let parts = [call.function.into(), call.key.clone(), call.value.clone()];
            return vec![Value::list(parts)];
        }

        let operation = self.declarations.of(call.function);
        if let Some(steps) = operation.steps(&call.value) {
            return steps
                .iter()
                .filter(|it| !is_read_step(it))
                .cloned()
                .collect();
        }

        let last = |value: &Value| value.as_items()?.last().cloned();
        if !operation.has_unique_value {
            Vec::new()
        } else if self.declarations.has_logs() {
            Vec::from_iter(last(&call.value).and_then(|step| last(&step)))
        } else if operation.effect == Effect::CompareAndSet {
            Vec::from_iter(last(&call.value))
        } else {
            vec![call.value.clone()]
        }
    }

    /// Returns whether the run has used a value of this call, and counts that use as skipped.
    fn skip_if_used(&mut self, call: &Call) -> bool {
        let mut is_used = false;
        for value in self.values(call) {
            if let Some(count @ 1..) = self.used.get_mut(&value) {
                *count -= 1;
                is_used = true;
            }
        }
        is_used
    }

    /// Returns the next suitable operation, and drops those before it. If there is none, nothing is dropped.
    fn find(
        &mut self,
        context: &mut Context,
        is_suitable: impl Fn(&Invocation) -> bool,
    ) -> Option<Invocation> {
        let mut copy = self.clone();
        let mut draws = 0;
        while draws < DRAWS_MAX
            && let Next::Operation(invocation) = copy.operations.op(context)
        {
            if copy.skip_if_used(&invocation.call) {
                // The generator has not caught up yet, and a long run has many reads before its last update.
                draws = 0;
            } else if is_suitable(&invocation) {
                *self = copy;
                return Some(invocation);
            } else {
                draws += 1;
            }
        }
        None
    }
}

#[derive(Clone)]
pub struct UnusedCalls(Arc<Mutex<Source>>);

impl UnusedCalls {
    /// `operations` is the workload's generator in its initial state, without a pace or a limit.
    pub fn new(operations: Box<dyn Generator>, declarations: Declarations, is_own: bool) -> Self {
        Self(Arc::new(Mutex::new(Source {
            declarations,
            operations,
            is_own,
            used: BTreeMap::new(),
        })))
    }

    fn lock(&self) -> MutexGuard<'_, Source> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn find(
        &self,
        context: &mut Context,
        is_suitable: impl Fn(&Invocation) -> bool,
    ) -> Option<Invocation> {
        self.lock().find(context, is_suitable)
    }

    /// Lists the next calls of the generator, without using them.
    pub(super) fn peek(&self, context: &mut Context, count: usize) -> Vec<Call> {
        let mut operations = self.lock().operations.clone();
        let calls = (0..count).map_while(|_| match operations.op(context) {
            Next::Operation(invocation) => Some(invocation.call),
            _ => None,
        });
        calls.collect()
    }

    pub fn mark_used(&self, call: &Call) {
        let mut source = self.lock();
        for value in source.values(call) {
            *source.used.entry(value).or_default() += 1;
        }
    }

    /// Follows the operations of a generator. With `uses_values`, they come from the same workload as the unused ones.
    pub fn follow(&self, inner: Box<dyn Generator>, uses_values: bool) -> Box<dyn Generator> {
        Box::new(Followed {
            unused: self.clone(),
            inner,
            uses_values,
        })
    }
}

#[derive(Clone)]
struct Followed {
    unused: UnusedCalls,
    inner: Box<dyn Generator>,
    uses_values: bool,
}

impl Generator for Followed {
    fn op(&mut self, context: &mut Context) -> Next {
        self.inner.op(context)
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        self.inner.update(context, event);

        self.unused.lock().operations.update(context, event);
        if self.uses_values && event.kind == Kind::Invoke {
            self.unused.mark_used(&event.invocation.call);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::plan::generator::{Interpreter, calls, deferred, once};

    use super::*;

    #[test]
    fn an_unused_write_is_found_after_a_long_run() {
        let last_used = 10 * DRAWS_MAX as i64;
        let mut number = 0;
        let operations = calls(move |_| {
            number += 1;
            Call::new(
                if number % 2 == 0 { "write" } else { "read" },
                Value::Nil,
                Value::Int(number),
            )
        });
        let unused = UnusedCalls::new(operations, Declarations::default(), false);
        unused.lock().used = (1..=last_used).map(|it| (Value::Int(it), 1)).collect();

        let probe = deferred(move |context| {
            let found = unused
                .lock()
                .find(&mut context.clone(), |it| it.call.function == "write");
            once(found.unwrap().call)
        });
        let next = Interpreter::new(probe, 1, 0).next(0);
        assert!(matches!(next, Next::Operation(it) if it.call.value == Value::Int(last_used + 2)));
    }
}
