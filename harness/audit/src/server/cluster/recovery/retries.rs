//! Repeats each update whose outcome is still unknown, until the cluster decides it.
//!
//! For example, `write x 5` timed out as its leader crashed. The new leader n2 accepts other updates, but lets each retry of
//! this one wait for a reply that never comes. After half a minute of that, the run is invalid.

use tribunal_engine::plan::declarations::Effect;
use tribunal_engine::plan::generator::Call;
use tribunal_engine::plan::workload::retries::AGE_MAX_US;
use tribunal_engine::recovery::{
    Blame, Part, Recoverable, Reply, Stall, Work, error_pattern, probes, text_of,
};
use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use super::Recovery;
use crate::omissions::RETRY_UNDECIDED;
use crate::server::retries::{MISMATCH_SAMPLES, describe};

/// The time within which a retry must be decided, unless the subject sets `recovery_ms`. The usual limit is longer than a
/// server has to remember a request.
const LIMIT_US: u64 = 30_000_000;

/// The number of undecided attempts from which anything follows, and the pause between two.
const ATTEMPTS_MIN: u32 = 3;
const PAUSE_US: u64 = 1_000_000;

/// A node that replies within this time has not waited for anything.
const PROMPT_US: u64 = 250_000;

impl Recovery<'_> {
    /// Resolves the open updates, and learns what the failures of retried comparisons mean.
    pub(super) fn settle_retries(&mut self) {
        if !self.cluster.run.plan.retries() || self.record().failures().next().is_some() {
            return;
        }

        let mut node = None;
        for (ended_us, call) in self.cluster.clients.retries.open() {
            if !self.insist(&call, ended_us + AGE_MAX_US, &mut node) {
                break;
            }
        }
        self.provoke_mismatches();
    }

    /// Repeats an update until it is decided, but not after `until_us`. `node` is the one that last accepted a new update.
    /// Returns false if further updates need not be tried.
    fn insist(&mut self, call: &Call, until_us: u64, node: &mut Option<NodeId>) -> bool {
        let declared_us = self.cluster.run.plan.settings.declared_recovery_us();
        let limit_us = declared_us.unwrap_or(LIMIT_US).min(self.limit_us());
        let (since_us, mut attempts) = (self.now_us(), 0);

        while self.now_us() < until_us && self.can_probe() {
            let Some(target) = node.take().or_else(|| probes::update(self)) else {
                return false;
            };
            if self.now_us() >= until_us {
                break;
            }
            let Some(error) = self.resend(call, target) else {
                *node = Some(target);
                return true;
            };

            // The attempt shows something only if its node has served before and after it.
            self.pause(PAUSE_US);
            *node = probes::update(self);
            attempts += u32::from(*node == Some(target));
            if attempts >= ATTEMPTS_MIN
                && *node == Some(target)
                && self.now_us() >= since_us + limit_us
            {
                let work = Work {
                    detail: Some(format!("{}: {}", describe(call), text_of(&error))),
                    ..Work::new(Part::Retry, NodeSet::of(target), Blame::Certain)
                };
                let limit_us = Some(limit_us);
                self.report(vec![Stall {
                    work,
                    since_us,
                    limit_us,
                }]);
                return false;
            }
        }

        if attempts >= ATTEMPTS_MIN {
            self.cluster.run.evidence.omit(RETRY_UNDECIDED.with(format!(
                "after the faults, the retries of {request} stayed undecided until they were a minute old, although \
                 new updates succeeded: see the logs",
                request = describe(call)
            )));
        }
        attempts < ATTEMPTS_MIN
    }

    /// Sends an update again. Returns the node's error, unless it has decided the update.
    fn resend(&mut self, call: &Call, node: NodeId) -> Option<Value> {
        let sent_us = self.now_us();
        self.cluster.clients.retries.resend(call);
        self.call(vec![(self.threads_at(node)[0], call.clone())]);
        let ended = self.cluster.clients.retries.last.take();
        let ended = ended.filter(|it| it.kind == Kind::Info)?;

        // A prompt error that new calls get too is their usual refusal, although `definite` does not list it.
        let pattern = error_pattern(&ended.value);
        let is_usual = self.cluster.run.log.events().iter().any(|it| {
            (it.kind, &*it.function) == (Kind::Info, call.function)
                && error_pattern(&it.error) == pattern
        });
        let is_prompt = ended.reply() != Reply::Silent && ended.at_us < sent_us + PROMPT_US;
        (!is_usual || !is_prompt).then_some(ended.value)
    }

    /// Makes comparisons that must fail, from which the judge [learns the reply](crate::server::retries::find_mismatches) to
    /// a mismatch. An error may name its key, so each key gets its own.
    fn provoke_mismatches(&mut self) {
        let (run, retries) = (&self.cluster.run, &self.cluster.clients.retries);
        let declarations = run.plan.declarations();
        let keys = retries.keys_of_failed_comparisons(declarations, run.log.events());

        for key in keys.iter().flat_map(|it| [it; MISMATCH_SAMPLES]) {
            // A key without a value may get another error.
            let Some(node) = probes::update(self).filter(|_| self.can_probe()) else {
                return;
            };
            probes::call(self, node, |_, it| it.function == "write" && it.key == *key);

            let drawn = probes::draw(self, node, |_, it| {
                declarations.of(it.function).effect == Effect::CompareAndSet && it.key == *key
            });
            if let Some((thread, mut cas)) = drawn
                && let Some([_, new]) = cas.value.as_items()
            {
                cas.value = Value::list([new.clone(), new.clone()]);
                self.call(vec![(thread, cas)]);
            }
        }
    }
}
