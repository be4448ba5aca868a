//! Probes a compare-and-set, whose refusal proves nothing unless it expects the value just read and runs alone.

use tribunal_engine::plan::declarations::Effect;
use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use super::Recovery;
use crate::server::recovery::{Blame, Ended, Part, Work, text_of};

impl Recovery<'_> {
    /// Reads a key at a node, and makes a compare-and-set that expects its value. Returns `None` if that is not possible.
    fn exact_cas(&mut self, kind: &str, node: NodeId, key: Option<&Value>) -> Option<Ended> {
        let declarations = self.cluster.run.plan.declarations();
        let (thread, mut cas) = self.draw(node, |it| {
            it.function == kind && key.is_none_or(|key| it.key == *key)
        })?;
        let (_, read) = self.draw(node, |it| declarations.is_read(it) && it.key == cas.key)?;

        let read = |this: &mut Self| {
            this.call([(thread, read.clone())])
                .pop()
                .filter(|it| it.kind == Kind::Ok)
        };
        let mut value = read(self)?.value;
        if value.is_nil() {
            self.call_drawn(node, |operations, it| {
                operations.is_reliable_update(it) && it.key == cas.key
            })?;
            value = Some(read(self)?.value).filter(|it| !it.is_nil())?;
        }

        // The user's read may return more than the value.
        let new = cas
            .value
            .as_items()?
            .last()
            .filter(|it| it.as_items().is_some() == value.as_items().is_some())?;
        cas.value = Value::list([value, new.clone()]);
        self.call([(thread, cas)]).pop()
    }

    /// Makes an exact attempt at a kind that all nodes have refused so far. Returns false if that is not possible.
    pub(super) fn retry_cas(&mut self, kind: &'static str) -> bool {
        let is_accepted =
            |it: &&Ended| it.kind == Kind::Ok && self.operations().is_reliable_update(&it.call);
        let accepted = self.attempts().iter().rfind(is_accepted).map(|it| it.node);
        let node = accepted.or_else(|| self.next_of(self.client_nodes()));

        let outcome = node
            .and_then(|node| self.exact_cas(kind, node, None))
            .map(|it| it.kind);
        if outcome == Some(Kind::Fail) {
            self.cluster
                .run
                .recovery
                .operations
                .note_wrong_refusal(kind);
        }
        outcome.is_some()
    }

    /// Requires the compare-and-set of a built-in workload to succeed at each peer and each key where it did before.
    pub(super) fn probe_cas(&mut self) {
        let run = &self.cluster.run;
        let cas = run
            .plan
            .declarations()
            .operations
            .iter()
            .find(|it| it.effect == Effect::CompareAndSet);
        let is_due = !run.plan.has_own_workload() && run.recovery.failures().next().is_none();
        if let Some(cas) = cas.filter(|_| is_due) {
            self.pursue_if_healthy(self.watch(), |this| this.confirm_cas(cas.name));
        }
    }

    fn confirm_cas(&mut self, kind: &'static str) -> Vec<Work> {
        let work = |part, nodes, ended: Option<Ended>| {
            let error = text_of(&ended.filter(|it| it.kind != Kind::Ok)?.value);
            let detail = Some(format!("`{kind}` with the value just read: {error}"));
            Some(Work {
                detail,
                ..Work::new(part, nodes, Blame::Certain)
            })
        };

        let mut pending = Vec::new();
        for node in self.operations().unconfirmed(kind).0.iter() {
            pending.extend(work(
                Part::Operation(kind.to_owned()),
                NodeSet::of(node),
                self.exact_cas(kind, node, None),
            ));
        }

        let (updating, all) = (self.operations().updating(), self.client_nodes());
        for key in self.operations().unconfirmed(kind).1 {
            let mut last = None;
            for node in updating.iter().chain(all.without(updating).iter()) {
                last = self.exact_cas(kind, node, Some(&key)).or(last);
                if last.as_ref().is_some_and(|it| it.kind == Kind::Ok) {
                    break;
                }
            }
            pending.extend(work(Part::Key(text_of(&key)), NodeSet::EMPTY, last));
        }
        pending
    }
}
