//! The clients of an async service: each performs its scheduled operations, and then checks liveness.
//!
//! Each client is a task with its own timers, and not a thread of the engine's `Orchestrator`. madsim draws the next
//! task, the duration of each poll and all latencies from one random stream. A central loop that woke the clients would
//! add polls, and the seeds in users' regression files would then name other runs.

use std::sync::Arc;

use madsim::time::{sleep, timeout};
use tribunal_checkers::Spec;
use tribunal_engine::plan::script::ScriptedOperation;
use tribunal_histories::{NodeId, Value};

use super::recovery::Response;
use super::{World, now_us, sleep_until_us};
use crate::testing::asynchronous::callbacks::{Client, Failed};
use crate::testing::asynchronous::events;
use crate::testing::asynchronous::liveness::kind_of;

/// The most operations that a client draws at a time, in search of a kind that has not recovered.
pub(super) const DRAWS_MAX: usize = 1_000;

impl<S: Spec> World<S> {
    /// Lists the operations of a client, each with its time and number.
    fn schedule(&self, client: usize) -> Vec<(u64, u64)> {
        let planned = 1..=self.plan.operations as u64;
        let Some(rerun) = &self.rerun else {
            let own = planned.filter(|number| self.plan.client_of(*number) == client);
            return own
                .map(|number| (self.plan.begins_us(self.seed, number), number))
                .collect();
        };

        let own = rerun
            .script
            .operations
            .iter()
            .filter(|operation| operation.thread == client);
        let own = own.filter_map(|operation| {
            Some((operation.at_us, operation.value.as_int()?.unsigned_abs()))
        });
        // The other numbers belong to the liveness check, which would use them again.
        own.filter(|(_, number)| planned.contains(number) || !rerun.checks_liveness)
            .collect()
    }

    /// Performs the operations of a client.
    pub(super) async fn client(self: Arc<Self>, client: usize) {
        self.tasks.begin(&format!("client {client}"));
        let recorder = self.recorder.client();
        for (at_us, number) in self.schedule(client) {
            sleep_until_us(at_us).await;
            self.operate(&recorder, number).await;
        }

        // After the faults, every kind of operation must get a response.
        let liveness_us = self.plan.liveness().as_micros() as u64;
        let end_us = self.plan.healed_us() + liveness_us;
        sleep_until_us(self.plan.healed_us()).await;
        let first = (self.plan.operations + client) as u64 + 1;
        let mut numbers = (first..).step_by(self.plan.clients);
        while self.checks_liveness() && self.log().liveness.missing().is_some() && now_us() < end_us
        {
            if let Some(number) = numbers
                .by_ref()
                .take(DRAWS_MAX)
                .find(|number| self.is_needed(*number))
            {
                self.operate(&recorder, number).await;
            }
            sleep(self.plan.patience / 2).await;
        }

        if self.checks_liveness() && self.log().done + 1 == self.plan.clients {
            self.examine(&mut numbers).await;
        }
        self.log().done += 1;
    }

    /// Returns whether an operation could show something that the liveness check is missing.
    fn is_needed(&self, number: u64) -> bool {
        let (client, op) = self.plan.operation(self.seed, number);
        self.log()
            .liveness
            .needs(&kind_of(&op), NodeId::from_index(client.node))
    }

    /// Describes an operation that begins now.
    fn scripted(&self, number: u64) -> ScriptedOperation {
        ScriptedOperation {
            at_us: now_us(),
            thread: self.plan.client_of(number),
            function: "call".to_owned(),
            key: Value::Nil,
            value: Value::Int(number.cast_signed()),
            is_last: now_us() >= self.plan.healed_us(),
        }
    }

    /// Calls the user's client, without adding to the history.
    pub(super) async fn call(
        &self,
        number: u64,
        client: Client,
        op: S::Op,
    ) -> Result<S::Ret, Failed> {
        let (operation, kind) = (self.scripted(number), kind_of(&op));
        let call = self
            .plan
            .service
            .call
            .as_ref()
            .expect("the plan was checked");
        let answer = timeout(self.plan.timeout(), call(client, op)).await;
        let answer = answer.unwrap_or_else(|_| Err(Failed::maybe("timed out")));

        self.log().responses.push(Response {
            operation,
            kind,
            node: NodeId::from_index(client.node),
            failure: answer.as_ref().err().cloned(),
        });
        answer
    }

    /// Performs an operation, and records it.
    async fn operate(&self, recorder: &tribunal_checkers::spec::Client<S>, number: u64) {
        let (client, op) = self.plan.operation(self.seed, number);
        let (kind, node) = (kind_of(&op), NodeId::from_index(client.node));
        let begun = recorder.begin(op.clone());
        self.mark();

        let operation = self.scripted(number);
        let is_final = operation.is_last;
        self.log().script.operations.push(operation);

        let answer = self.call(number, client, op).await;
        if self.plan.is_search {
            let log = &mut *self.log();
            log.features.record(
                (&kind, answer.is_ok()),
                &log.script,
                events::state(node),
                now_us(),
            );
        }
        self.log()
            .liveness
            .record(kind, node, is_final, answer.as_ref().err());
        self.log().has_served_early |= answer.is_ok() && !is_final;
        match answer {
            Ok(ret) => begun.returned(ret),
            Err(Failed { why, is_sure }) => {
                if is_sure {
                    begun.failed();
                } else {
                    drop(begun);
                }
                self.log().error = Some(why);
            }
        }
        self.mark();
    }
}
