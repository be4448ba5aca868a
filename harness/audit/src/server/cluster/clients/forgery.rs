//! Drops, repeats and forges operations for a [self-test](crate::server::self_test). Other runs are not changed.

use serde_json::{Value as Json, json};
use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::plan::generator::Call;

use super::Clients;
use super::memory::Memory;
use crate::server::cluster::context::RunContext;
use crate::server::codec;
use crate::server::controls::{Control, Trial};
use crate::server::retries::Ids;

/// One in this many suitable operations is sabotaged.
const EVERY: u64 = 3;

const FIRST_FORGED_CLIENT: u64 = 30_000;

#[derive(Debug, Default)]
pub(super) struct Forgery {
    memory: Memory,
    /// The number of operations that could have been sabotaged.
    chances: u64,
    /// True once the final operations have begun.
    is_final: bool,
}

impl Forgery {
    fn is_due(&mut self) -> bool {
        self.chances += 1;
        self.chances.is_multiple_of(EVERY)
    }
}

fn success(result: &Json) -> String {
    json!({"type": "ok", "value": result}).to_string()
}

/// Repeats the last element of a list, or of each list in an object: `{"done": [1, 2]}` becomes `{"done": [1, 2, 2]}`.
fn add_duplicates(result: &mut Json) {
    match result {
        Json::Array(items) => items.extend(items.last().cloned()),
        Json::Object(fields) => fields.values_mut().for_each(add_duplicates),
        _ => {}
    }
}

impl Clients {
    /// Drops the operation on a thread, or repeats an earlier one before its `request`. Returns false if it has done neither.
    pub(super) fn forge_call(
        &mut self,
        run: &mut RunContext,
        thread: usize,
        request: &str,
    ) -> bool {
        let workload = run.plan.declarations();
        let is_exempt =
            run.plan.trial.is_none() || self.forgery.is_final || self.retries.is_retry(thread);
        let operation = self.threads[thread].in_flight.as_ref();
        let Some(operation) = operation.filter(|_| !is_exempt).cloned() else {
            return false;
        };

        if run.is_planted(Control::DroppedWrite)
            && let Some(result) = self
                .forgery
                .memory
                .acknowledgement(workload, &operation.call)
            && self.forgery.is_due()
        {
            run.evidence.count(Effect::OperationsSabotaged, 1);
            self.answer_for(thread, success(&result));
            return true;
        }
        if run.is_planted(Control::RepeatedWrite)
            && self.forgery.memory.writes.len() > 1
            && self.forgery.is_due()
            && let Some(earlier) = self.forgery.memory.writes.pop_front()
        {
            let mut repeated = codec::request(workload, &earlier);
            if run.plan.sends_ids() {
                // A server that removes duplicates must take it for the first call of a new client.
                let ids = self.retries.new_ids(&operation, self.threads.len());
                let client = FIRST_FORGED_CLIENT + self.forgery.chances;
                repeated = codec::with_ids(&repeated, Ids { client, ..ids });
            }

            let client = &mut self.threads[thread];
            client.postponed = Some(request.to_owned());
            client.send(&repeated);
            return true;
        }
        false
    }

    /// Returns the line that counts in place of a client's line, if one does.
    pub(super) fn forge_reply(
        &mut self,
        run: &mut RunContext,
        thread: usize,
        line: String,
    ) -> Option<String> {
        let client = &mut self.threads[thread];
        let (Some(_), Some(operation)) = (run.plan.trial, &client.in_flight) else {
            return Some(line);
        };
        let reply: Json = serde_json::from_str(&line).unwrap_or_default();
        let is_ok = reply["type"] == "ok";
        if let Some(request) = client.postponed.take() {
            run.evidence
                .count(Effect::OperationsSabotaged, is_ok.into());
            client.send(&request);
            return None;
        }

        if is_ok
            && run.plan.trial == Some(Trial::ForgedDuplicates)
            && (self.forgery.is_final
                || run
                    .plan
                    .declarations()
                    .of(operation.call.function)
                    .never_updates()
                || operation.call.value.is_nil())
        {
            let mut result = reply["value"].clone();
            add_duplicates(&mut result);
            return Some(success(&result));
        }

        if is_ok
            && run.is_planted(Control::OldKeysLost)
            && (self.forgery.memory).reads_old_key(run.plan.declarations(), &operation.call)
        {
            run.evidence.count(Effect::OperationsSabotaged, 1);
            return Some(success(&Json::Null));
        }

        // Some checkers look only at the final reads, so all of those are stale.
        if is_ok
            && let Some(stale) = self.forgery.memory.record(
                run.plan.declarations(),
                &operation.call,
                &reply["value"],
            )
            && run.is_planted(Control::StaleRead)
            && (self.forgery.is_final || self.forgery.is_due())
        {
            run.evidence.count(Effect::OperationsSabotaged, 1);
            return Some(success(&stale));
        }
        Some(line)
    }

    pub(crate) fn begin_final_operations(&mut self) {
        self.forgery.is_final = true;
    }

    /// Takes the last successful reads of a self-test.
    pub(crate) fn take_recent_reads(&mut self) -> Vec<Call> {
        std::mem::take(&mut self.forgery.memory.reads).into()
    }
}
