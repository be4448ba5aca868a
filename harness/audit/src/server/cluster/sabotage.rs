//! Plants the bug of a [self-test](crate::server::self_test) in a running cluster. Other runs are not changed.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::plan::generator::Call;
use tribunal_engine::plan::nemesis::{DiskLoss, Fault};
use tribunal_engine::run::system::{Kill, SystemUnderTest, inject};
use tribunal_histories::{Kind, NodeId};

use super::Cluster;
use super::memory::Memory;
use crate::platform::disk::DiskOrder;
use crate::server::codec;
use crate::server::controls::{Control, Trial};

/// One in this many suitable operations is sabotaged.
const EVERY: u64 = 3;

/// The older copy of the data is that after this many operations, or after a quarter of the run.
const COPY_AFTER: u64 = 10;

#[derive(Debug, Default)]
pub(super) struct Sabotage {
    memory: Memory,
    /// The operations that have begun, and those that could have been sabotaged.
    calls: u64,
    chances: u64,
    has_copy: bool,
    has_crashed: bool,
    /// True once the final operations have begun.
    is_final: bool,
    pub(super) keeps_nodes_down: bool,
}

impl Sabotage {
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

impl Cluster {
    pub(super) fn is_planted(&self, control: Control) -> bool {
        self.has_begun && self.plan.trial == Some(Trial::Planted(control))
    }

    /// Does what is due before an operation. Some seeds crash halfway, for workloads without final reads.
    pub(super) fn sabotage_nodes(&mut self) {
        if self.plan.trial.is_none() || !self.has_begun {
            return;
        }

        self.sabotage.calls += 1;
        if let Some(Trial::Planted(Control::IdleGroup(group))) = self.plan.trial
            && self.sabotage.calls == 1
        {
            self.retire_group(group);
        }

        let quarters = 4 * self.now_us() / self.plan.options.time_limit_us.max(1);
        if self.is_planted(Control::OlderData)
            && (self.sabotage.calls > COPY_AFTER || quarters >= 1)
            && !std::mem::replace(&mut self.sabotage.has_copy, true)
        {
            // A disk that stores nothing more is a copy of this moment.
            for node in NodeId::all(self.nodes.len()) {
                self.order_disk(node, &DiskOrder::Sync);
                self.order_disk(node, &DiskOrder::IgnoreSyncs);
            }
        }
        if self.profile.choices.sabotages_early && quarters >= 2 {
            self.crash_all();
        }
    }

    /// Does what is due before the final operations. A crash at this moment is not masked by later writes.
    pub(super) fn sabotage_recovery(&mut self) {
        if self.has_begun {
            self.sabotage.is_final = true;
            self.crash_all();
        }
    }

    /// Kills the nodes of a group for good. They count as completed jobs, so that only the test itself can miss them.
    fn retire_group(&mut self, group: usize) {
        for index in self.plan.settings.groups[group].nodes.clone() {
            self.kill(self.nodes[index].id);
            self.nodes[index].has_completed = true;
        }
    }

    /// Kills and restarts all nodes once, if the trial is about durability.
    fn crash_all(&mut self) {
        let loss = match self.plan.trial {
            _ if self.sabotage.has_crashed => return,
            Some(
                Trial::Planted(Control::IgnoredSyncs | Control::OlderData) | Trial::PowerFailure,
            ) => DiskLoss::All,
            Some(Trial::Restart) => DiskLoss::Nothing,
            _ => return,
        };

        self.sabotage.has_crashed = true;
        let nodes: BTreeSet<_> = NodeId::all(self.nodes()).collect();
        for fault in [
            Fault::Kill {
                nodes: nodes.clone(),
                loss,
            },
            Fault::Restart { nodes },
        ] {
            self.watch_majority(&fault);
            self.ledger().record(&fault);
            let injected = inject(self, &fault.into());
            self.needed(injected.map_err(|error| error.to_string()));
        }
        self.disturb_starts();
    }

    /// Drops an operation, or repeats an earlier one first. Returns false if it has done neither.
    pub(super) fn sabotage_call(&mut self, thread: usize, call: &Call) -> bool {
        let workload = self.plan.declarations();
        if self.sabotage.is_final {
            return false;
        }

        if self.is_planted(Control::DroppedWrite)
            && let Some(result) = self.sabotage.memory.acknowledgement(workload, call)
            && self.sabotage.is_due()
        {
            self.evidence.count(Effect::OperationsSabotaged, 1);
            self.answer_for(thread, success(&result));
            return true;
        }
        if self.is_planted(Control::RepeatedWrite)
            && self.sabotage.memory.writes.len() > 1
            && self.sabotage.is_due()
            && let Some(earlier) = self.sabotage.memory.writes.pop_front()
        {
            let client = &mut self.clients[thread];
            client.postponed = Some(codec::request(workload, call));
            client.send(&codec::request(workload, &earlier));
            return true;
        }
        false
    }

    /// Returns the line that counts in place of a client's line, if one does.
    pub(super) fn sabotage_reply(&mut self, thread: usize, line: String) -> Option<String> {
        let client = &mut self.clients[thread];
        let (Some(_), Some(operation)) = (self.plan.trial, &client.in_flight) else {
            return Some(line);
        };
        let reply: Json = serde_json::from_str(&line).unwrap_or_default();
        let is_ok = reply["type"] == "ok";
        if let Some(request) = client.postponed.take() {
            self.evidence
                .count(Effect::OperationsSabotaged, is_ok.into());
            client.send(&request);
            return None;
        }

        if is_ok
            && self.plan.trial == Some(Trial::ForgedDuplicates)
            && (self.sabotage.is_final
                || self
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

        // Some checkers look only at the final reads, so all of those are stale.
        if is_ok
            && let Some(stale) = self.sabotage.memory.record(
                self.plan.declarations(),
                &operation.call,
                &reply["value"],
            )
            && self.is_planted(Control::StaleRead)
            && (self.sabotage.is_final || self.sabotage.is_due())
        {
            self.evidence.count(Effect::OperationsSabotaged, 1);
            return Some(success(&stale));
        }
        Some(line)
    }

    /// After a plain run of a self-test, kills all nodes, and counts the recent reads that still succeed.
    pub(crate) fn read_while_down(&mut self, stop: &dyn Fn() -> bool) {
        let reads = Vec::from(std::mem::take(&mut self.sabotage.memory.reads));
        if self.plan.trial != Some(Trial::Plain)
            || reads.is_empty()
            || self.failure.is_some()
            || self.plan.obstacle(Control::NodesDown).is_some()
        {
            return;
        }

        (self.leader, self.sabotage.keeps_nodes_down) = (None, true);
        NodeId::all(self.nodes.len()).for_each(|node| self.kill(node));
        let events = self.call_unrecorded(reads, stop);
        let answered = events.iter().filter(|event| event.kind == Kind::Ok).count();
        self.evidence
            .count(Effect::ReadsWithoutNodes, answered as u64);
    }
}
