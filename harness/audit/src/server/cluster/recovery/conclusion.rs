//! Separates the stalls that the system is to blame for from those of the subject file, the operator and the test.

use std::time::Duration;

use tribunal_engine::judge::evidence::Symptom;
use tribunal_engine::judge::omission::kinds::OPERATOR_NEEDED;
use tribunal_engine::plan::declarations::defaults::{CRASH, usual_name};
use tribunal_engine::plan::nemesis::{Fault, Selection};
use tribunal_engine::plan::unsent::is_lacking;
use tribunal_engine::recovery::operations::standbys;
use tribunal_engine::recovery::worn::Wear;
use tribunal_engine::recovery::{Blame, Ended, Part, Recoverable};
use tribunal_engine::run::coverage::Coverage;
use tribunal_histories::{Kind, NodeId, NodeSet};
use tribunal_virtual_time::threads;

use super::Recovery;
use super::patience::can_prove_stall;
use crate::platform::hosts::host_of_node;
use crate::server::client::advice::mistake_in_reads;
use crate::server::cluster::Cluster;
use crate::server::cluster::faults::bootstrap::fault_for_operator;
use crate::server::failure::failed;
use crate::server::hang::Stalls;
use crate::world::copies;

impl Recovery<'_> {
    /// Records how the recovery has ended.
    pub(super) fn conclude(&mut self, coverage: &mut Coverage) {
        let run = &mut self.cluster.run;
        if run.recovery.has_begun() {
            run.evidence
                .omit_all(self.listing.omission(run.recovery.ended_before_heal));
        }
        for node in standbys(self.record()).iter() {
            if let Some(covered) = coverage.nodes.get_mut(&node) {
                covered.is_standby = covered.last.total() > 0;
            }
        }

        let unhealthy = self.cluster.recovered.unhealthy.take();
        if let Some(fault) = fault_for_operator(&self.cluster.run, &self.cluster.nodes) {
            let run = &mut self.cluster.run;
            let stalls = run
                .recovery
                .stalls
                .extract_if(.., |it| it.work.blame != Blame::Deferred);
            let mut is_down = stalls.count() > 0 || unhealthy.is_some();
            for node in coverage
                .nodes
                .values_mut()
                .filter(|it| it.last.ok == 0 && !it.is_standby)
            {
                is_down |= std::mem::take(&mut node.last).total() > 0;
            }
            return run
                .evidence
                .omit_all(is_down.then_some(OPERATOR_NEEDED.with(format!(
                    "the cluster did not recover from `{fault}`, which needs an operator, so a run lacks final reads"
                ))));
        }

        if let Some(why) = self.mistake_in_subject() {
            self.cluster.run.recovery.stalls.clear();
            return self.cluster.run.abort(failed(why));
        }

        let unanswered = self.unanswered_final();
        let run = &mut self.cluster.run;
        run.evidence.omit_all(unanswered);
        if !(can_prove_stall(run) && run.recovery.failures().any(|it| it.blame == Blame::Certain)) {
            run.failure = run.failure.take().or(unhealthy);
        }
    }

    /// Names a final operation that got no answer, unless a stall says so. A Rust test has its own rule for these.
    fn unanswered_final(&self) -> Option<Symptom> {
        let run = &self.cluster.run;
        let serving = NodeSet::from_iter(
            self.attempts()
                .iter()
                .filter(|it| it.kind == Kind::Ok)
                .map(|it| it.node),
        );
        let has_stalled = run
            .recovery
            .failures()
            .any(|it| matches!(it.part, Part::FinalReads | Part::FinalOperation(_)));
        if serving.is_empty() || has_stalled || run.plan.test.is_some() {
            return None;
        }

        self.finals()
            .omission(serving, |node| run.plan.settings.label(node))
    }

    /// Returns the mistake in the subject file that explains why the final reads have failed, if there is one.
    fn mistake_in_subject(&self) -> Option<String> {
        let run = &self.cluster.run;
        let (plan, tables) = (&run.plan, &run.plan.settings.tables);
        let hang = run
            .recovery
            .failures()
            .find(|it| matches!(it.part, Part::FinalReads | Part::FinalOperation(_)))?;

        let mut functions = self
            .final_calls()
            .into_iter()
            .map(|it| usual_name(it.1.function));
        let undefined =
            functions.find(|name| *name != CRASH && !tables.operation.contains_key(*name));
        if let Some(name) =
            undefined.filter(|_| hang.part == Part::FinalReads && plan.uses_operation_tables())
        {
            return Some(format!(
                "the subject file has no [operation.{name}], which the final reads need"
            ));
        }

        let is_unsent = |it: &&Ended| {
            let has_worked = run.log.events().iter().any(|event| {
                event.kind == Kind::Ok
                    && usual_name(&event.function) == usual_name(it.call.function)
            });
            is_lacking(&it.value)
                && run.recovery.baseline.serving(it.call.function) == 0
                && !has_worked
        };
        let mut failures = self
            .finals()
            .attempts
            .iter()
            .filter(|it| it.kind == Kind::Fail && it.call.function != CRASH);
        if let Some(ended) = failures.next_back().filter(is_unsent) {
            let name = usual_name(ended.call.function);
            return Some(format!(
                "the client has no `{name}`, which the final reads need"
            ));
        }

        mistake_in_reads(
            plan.client_setup(),
            run.log.events(),
            &run.error_details,
            hang.detail.as_ref()?,
        )
    }
}

impl Cluster {
    /// Records where all threads wait, once a part has stalled. Other nodes may be what it is waiting for.
    pub(super) fn capture_threads(&mut self) {
        if can_prove_stall(&self.run)
            && self
                .run
                .recovery
                .stalls
                .iter()
                .any(|it| !matches!(it.work.blame, Blame::Deferred | Blame::Gap(_)))
            && self.recovered.threads.is_empty()
        {
            self.recovered.threads = self.threads();
        }
    }

    /// Lists the threads of each node of a world.
    pub(super) fn threads(&self) -> Vec<Vec<threads::ThreadState>> {
        let threads_of = |node| threads::list(host_of_node(node)).unwrap_or_default();
        self.nodes.ids().map(threads_of).collect()
    }

    /// Hands the stalls over to the judge, and asks for a worn copy if one could excuse any.
    pub(in crate::server::cluster) fn take_stalls(&mut self) -> Stalls {
        self.capture_threads();
        let (run, nodes) = (&mut self.run, &self.nodes);
        let hung = run
            .recovery
            .failures()
            .filter(|it| it.part == Part::FinalReads);
        let hung = Vec::from_iter(hung.map(|it| it.nodes));

        let mut stalls = std::mem::take(&mut run.recovery.stalls);
        stalls.retain(|stall| {
            // A hang explains whatever else fails there.
            let is_explained = stall.work.part != Part::FinalReads
                && hung
                    .iter()
                    .any(|it| it.is_empty() || *it == stall.work.nodes);
            !is_explained && (stall.work.blame != Blame::Deferred || stall.is_unfinished())
        });
        if let Some(wear) = Wear::new(&run.recovery, &stalls).filter(|_| can_prove_stall(run)) {
            copies::write(&run.folder.join(copies::WEAR), &wear);
        }
        run.evidence.omit_all(run.recovery.omissions.drain(..));

        let jumps = run.log.injected().iter().map(|(_, fault)| match fault {
            Fault::ClockBump { ahead_us, .. } => ahead_us.unsigned_abs(),
            _ => 0,
        });
        let has_exited =
            |node: &NodeId| nodes[*node].has_completed && !run.plan.settings.group_of(*node).is_job;
        Stalls {
            stalls,
            are_provable: can_prove_stall(run),
            is_abandoned: run.waiting.is_abandoned,
            had_no_faults: matches!(run.plan.nemesis, Selection::None),
            has_own_workload: run.plan.has_own_workload(),
            client_nodes: self.clients.client_nodes(run).into_iter().collect(),
            exited: nodes.ids().filter(has_exited).collect(),
            threads: std::mem::take(&mut self.recovered.threads),
            clock_jump: Duration::from_micros(jumps.max().unwrap_or_default()),
        }
    }
}
