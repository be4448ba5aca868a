//! Finds the final operations that got no answer, and the nodes whose reads lag. No probe can stand in for these.
//!
//! For example, n1 and n2 read `[1 2 3]`, and n3 reads `[1]`. n3 may only be slow, so the final reads wait for it. But if
//! no node has element 2, although all have the later element 3, there is nothing to wait for.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use super::baseline::Quota;
use super::record::Record;
use super::work::{Blame, Part, Work, text_of, with_rarest_error};
use super::workload::{Ended, Reply};
use crate::judge::evidence::Symptom;
use crate::judge::omission::kinds::FINAL_OPERATION_FAILED;
use crate::plan::declarations::defaults::{CRASH, usual_name};
use crate::plan::declarations::{Declarations, Effect};
use crate::plan::generator::Call;
use crate::util::text::shown;

/// All attempts at the final operations so far.
pub struct Finals<'a> {
    pub attempts: &'a [Ended],
    pub declarations: Declarations,
    pub record: &'a Record,
}

impl Finals<'_> {
    fn all(&self) -> impl DoubleEndedIterator<Item = &Ended> {
        self.attempts.iter().filter(|it| it.call.function != CRASH)
    }

    fn name(&self, call: &Call) -> String {
        let function = usual_name(call.function);
        let is_transaction = self.declarations.of(function).effect == Effect::Transaction;
        match if is_transaction {
            &call.value
        } else {
            &call.key
        } {
            object if object.is_nil() => shown(function),
            object => shown(&format!("{function} {}", text_of(object))),
        }
    }

    /// Returns whether an outcome shows that its node does not hang.
    fn is_response(&self, ended: &Ended) -> bool {
        let is_refusal = ended.kind == Kind::Fail && !ended.is_timeout;
        ended.kind == Kind::Ok
            || is_refusal && !self.declarations.of(ended.call.function).must_succeed()
    }

    /// Returns the last attempt at each operation to which no client got an answer.
    fn unanswered(&self) -> BTreeMap<String, &Ended> {
        let is_answer = |it: &&Ended| {
            it.kind == Kind::Ok
                || it.kind == Kind::Fail && self.declarations.of(it.call.function).may_be_refused()
        };
        let mut last = BTreeMap::from_iter(self.all().map(|it| (self.name(&it.call), it)));
        for answered in self.all().filter(is_answer) {
            last.remove(&self.name(&answered.call));
        }
        last
    }

    /// Lists the remaining work, each with the call that all nodes should get next.
    pub fn pending(&self) -> Vec<(Call, Work)> {
        let is_repeatable = |it: &&Ended| self.declarations.may_be_repeated(&it.call);
        let (Some(first), true) = (self.all().find(is_repeatable), self.record.has_served()) else {
            return Vec::new();
        };
        let request = &self
            .all()
            .filter(is_repeatable)
            .find(|it| it.kind == Kind::Ok)
            .unwrap_or(first)
            .call;

        let asked = NodeSet::from_iter(self.all().map(|it| it.node));
        let silent = asked.without(
            self.all()
                .filter(|it| self.is_response(it))
                .map(|it| it.node)
                .collect(),
        );
        if silent == asked {
            let may_have_moved = self.record.workload.lacks_clients
                && !self.quota(request, asked.len()).is_all
                && self.all().any(|it| it.reply() == Reply::Refused);
            let work = Work {
                nodes: NodeSet::EMPTY,
                blame: Blame::certain_if(!may_have_moved),
                ..self.work_of_nodes(asked)
            };
            return vec![(request.clone(), work)];
        }

        let quota = self.quota(request, asked.len());
        let missing = match quota.is_all {
            _ if asked.without(silent).len() >= quota.nodes => Vec::new(),
            true => silent
                .iter()
                .map(|it| self.work_of_nodes(NodeSet::of(it)))
                .collect(),
            false => vec![Work {
                blame: Blame::Possible,
                ..self.work_of_nodes(self.record.suspects(silent))
            }],
        };
        let of_nodes = missing.into_iter().map(|it| (request.clone(), it));

        let mut unanswered = self.unanswered();
        unanswered.retain(|_, it| is_repeatable(it) && !self.is_response(it));
        let of_calls = unanswered.into_iter().map(|(name, last)| {
            let blame = if self.record.has_worked(&last.call) {
                Blame::Certain
            } else {
                Blame::Deferred
            };
            let work = Work::new(Part::FinalOperation(name), NodeSet::EMPTY, blame);
            (
                last.call.clone(),
                Work {
                    detail: self.error(|it| it.call == last.call),
                    ..work
                },
            )
        });
        of_nodes.chain(of_calls).collect()
    }

    /// Returns how many of the asked nodes must answer a request. One that is only ever final counts like the kind that the
    /// fewest nodes serve.
    fn quota(&self, request: &Call, asked: usize) -> Quota {
        let baseline = &self.record.baseline;
        let counts = baseline.of(self.record.workload.kind_of(request));
        let counts = counts.or_else(|| baseline.kinds.iter().min_by_key(|it| it.serving));
        baseline.serving_quota(counts.map_or("", |it| &it.kind), None, asked)
    }

    /// Returns the most telling of the nodes' last errors among some attempts.
    fn error(&self, is_wanted: impl Fn(&Ended) -> bool) -> Option<String> {
        let last = BTreeMap::from_iter(
            self.all()
                .filter(|it| is_wanted(it))
                .map(|it| (it.node, it)),
        );
        with_rarest_error(last.values().copied(), |it| &it.value).map(|it| text_of(&it.value))
    }

    fn work_of_nodes(&self, nodes: NodeSet) -> Work {
        Work {
            detail: self.error(|it| nodes.contains(it.node) && !it.is_timeout),
            worked_us: self.record.served_us(nodes).filter(|it| *it > 0),
            ..Work::new(Part::FinalReads, nodes, Blame::Certain)
        }
    }

    /// Names a final operation that no client got an answer to, or a node that is `serving` but answered none of them.
    pub fn omission(&self, serving: NodeSet, label: impl Fn(NodeId) -> String) -> Option<Symptom> {
        let answering = NodeSet::from_iter(
            self.all()
                .filter(|it| it.kind == Kind::Ok)
                .map(|it| it.node),
        );
        if let Some((operation, last)) = self.unanswered().pop_first() {
            let text = unanswered(&operation, &last.value);
            return Some(FINAL_OPERATION_FAILED.case(last.call.function, text));
        }

        let failed = self.all().find(|it| {
            serving.without(answering).contains(it.node)
                && self.quota(&it.call, serving.len()).is_all
        })?;
        let operation = format!("{} at {}", self.name(&failed.call), label(failed.node));
        Some(FINAL_OPERATION_FAILED.with(unanswered(&operation, &failed.value)))
    }
}

fn unanswered(operation: &str, error: &Value) -> String {
    format!(
        "at the end of a run, no client got an answer to `{operation}` ({}): a final operation may fail only if it is \
         declared `refusable` and another one succeeds",
        text_of(error)
    )
}

/// Lists the nodes whose `reads` lack what another has, or what one of the `updates` after the faults has added.
pub fn lagging(reads: &[Ended], updates: &[Ended]) -> Vec<Work> {
    let succeeded = |it: &&Ended| it.kind == Kind::Ok;
    let mut elements: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for update in updates.iter().filter(succeeded) {
        elements
            .entry(&update.call.key)
            .or_default()
            .insert(&update.call.value);
    }
    for read in reads.iter().filter(succeeded) {
        elements
            .entry(&read.call.key)
            .or_default()
            .extend(read.value.as_items().unwrap_or_default());
    }

    let mut nodes: BTreeMap<NodeId, (bool, u64)> = BTreeMap::new();
    for read in reads.iter().filter(succeeded) {
        let (is_behind, count) = nodes.entry(read.node).or_default();
        if let Some(items) = read.value.as_items() {
            let distinct = BTreeSet::from_iter(items).len();
            *is_behind |= distinct < elements[&read.call.key].len();
            *count += distinct as u64;
        } else {
            // A counter does not show which of two nodes is ahead.
            *is_behind |= reads
                .iter()
                .filter(succeeded)
                .any(|it| it.call.key == read.call.key && it.value != read.value);
        }
    }

    nodes.retain(|_, (is_behind, _)| *is_behind);
    let work = |(node, (_, count))| Work {
        done: (0, count),
        ..Work::new(Part::Elements, NodeSet::of(node), Blame::Deferred)
    };
    nodes.into_iter().map(work).collect()
}
