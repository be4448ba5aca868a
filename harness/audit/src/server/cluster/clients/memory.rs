//! Remembers the successful operations of a run, and forges requests and replies from them.
//!
//! For example, `read x` has returned 1, 1 and then 2. The stale result for the last of these is 1.

use std::collections::{BTreeMap, VecDeque};

use serde_json::{Value as Json, json};
use tribunal_engine::plan::declarations::{Declarations, Effect, Returns, is_read_step};
use tribunal_engine::plan::generator::Call;
use tribunal_histories::Value;

use crate::server::codec;

/// How many reads and writes are remembered. A write that is repeated this much later has often been overwritten.
const RECENT: usize = 4;

/// A key is old after this many updates of others. That hardly ever happens to one of a few keys that are in use.
const OLD_AFTER: u64 = 24;

#[derive(Debug, Default)]
pub(crate) struct Memory {
    /// For each thing that was read, its last result and the different one before that.
    results: BTreeMap<String, (Json, Option<Json>)>,
    /// For each function that has succeeded, its last result that was more than an acknowledgement.
    functions: BTreeMap<&'static str, Option<Json>>,
    /// The number of updates, and that number at the last update of each key.
    updates: u64,
    updated_at: BTreeMap<Value, u64>,
    /// The latest operations, oldest first.
    pub(crate) reads: VecDeque<Call>,
    pub(crate) writes: VecDeque<Call>,
}

impl Memory {
    /// Returns whether a call only reads. An undeclared operation is taken to if it has no argument, but a result.
    fn is_read(&self, workload: Declarations, call: &Call) -> bool {
        let operation = workload.of(call.function);
        if operation.effect != Effect::Unknown {
            return !operation.is_update(&call.value);
        }

        call.value.is_nil() && matches!(self.functions.get(call.function), Some(Some(_)))
    }

    /// Records a successful call, and returns whether it reads a key that has not been updated for long.
    pub(crate) fn reads_old_key(&mut self, workload: Declarations, call: &Call) -> bool {
        if self.is_read(workload, call) {
            let updated_at = self.updated_at.get(&call.key);
            return updated_at.is_some_and(|it| self.updates >= it + OLD_AFTER);
        }

        self.updates += 1;
        self.updated_at.insert(call.key.clone(), self.updates);
        false
    }

    /// Records the result of a call. If it is a read that used to have another result, returns that.
    pub(crate) fn record(
        &mut self,
        workload: Declarations,
        call: &Call,
        result: &Json,
    ) -> Option<Json> {
        let known = self.functions.entry(call.function).or_default();
        if !result.is_null() && *result != json!(call.value) {
            *known = Some(result.clone());
        }

        let is_read = self.is_read(workload, call);
        let recent = if is_read {
            &mut self.reads
        } else {
            &mut self.writes
        };
        recent.push_back(call.clone());
        recent.drain(..recent.len().saturating_sub(RECENT));
        if !is_read {
            return None;
        }
        if workload.of(call.function).steps(&call.value).is_none() {
            return self.earlier(codec::request(workload, call), result);
        }

        let mut stale = result.clone();
        for step in stale.as_array_mut()? {
            if let Some(earlier) = self.earlier(step[1].to_string(), step) {
                *step = earlier;
            }
        }
        (stale != *result).then_some(stale)
    }

    fn earlier(&mut self, read: String, result: &Json) -> Option<Json> {
        let (last, earlier) = self.results.entry(read).or_insert((result.clone(), None));
        if last != result {
            *earlier = Some(std::mem::replace(last, result.clone()));
        }
        earlier.clone()
    }

    /// Returns a result with which a write can be acknowledged, unless that depends on what the system holds.
    pub(crate) fn acknowledgement(&self, workload: Declarations, call: &Call) -> Option<Json> {
        let last = self.functions.get(call.function)?;
        let operation = workload.of(call.function);
        let steps = operation.steps(&call.value);
        let observes = match steps {
            Some(steps) => steps.iter().any(is_read_step),
            None => {
                self.is_read(workload, call)
                    || matches!(operation.effect, Effect::CompareAndSet | Effect::Take)
            }
        };

        let needs_result = steps.is_none() && operation.returns != Returns::Nothing;
        let result = last.clone().filter(|_| needs_result);
        (!observes).then(|| result.unwrap_or(json!(call.value)))
    }
}
