//! Repeats the final reads until all replicas agree on values that the acknowledged updates allow.
//!
//! For example, n1 returns 9 for x, and n2 returns 7. Both are asked again until n2 has caught up, or the wait is over.
//! The judge gets the last answers as [settled reads](tribunal_engine::judge::level::convergence).

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::transactions::level::Precedence;
use tribunal_engine::judge::evidence::Symptom;
use tribunal_engine::judge::level::{Objects, Promise};
use tribunal_engine::plan::generator::Call;
use tribunal_engine::plan::workload::witnesses::{most_exposed, newest, of_all_ages, spare_key};
use tribunal_engine::recovery::progress::Watch;
use tribunal_engine::recovery::{Blame, Part, Recoverable, Work, probes};
use tribunal_histories::{EventRecord, History, Kind, NodeId, NodeSet, Process, Value};

use super::Recovery;
use super::patience::SHORT_WAIT_US;
use crate::omissions::KEY_NOT_COMPARED;
use crate::output::shown;
use crate::server::judge::history_so_far;

/// The most witness keys that are read for their age, for being the newest, and for the faults near them. If reads may be
/// stale, only these reads can show a loss, so there are more.
const OLD_WITNESSES_MAX: usize = 6;
const NEW_WITNESSES_MAX: usize = 12;
const EXPOSED_WITNESSES_MAX: usize = 12;
const STALE_WITNESSES_MAX: usize = 64;

/// The number of keys that are read at a time. A round ends with the first such batch that has not converged.
const BATCH: usize = 4;

/// The wait if reads must be fresh. The run is invalid by then, and the wait only decides the name of its failure.
const NAMING_US: u64 = 5_000_000;

/// The same if a fault explains why all nodes lack an update, and the cluster has accepted a later one.
const NAMING_LOSS_US: u64 = 1_000_000;

/// The latest successful reads of a key: for each node, the position of the completion and its value.
type Answers = BTreeMap<NodeId, (usize, Value)>;

struct Comparison<'a> {
    objects: Objects<'a>,
    order: Precedence,
    /// The name of the workload's read.
    read: &'static str,
    keys: Vec<Value>,
    /// Those among them that the workload's final reads leave out.
    witnesses: BTreeSet<Value>,
    answers: BTreeMap<Value, Answers>,
}

impl Comparison<'_> {
    fn states(&self, key: &Value) -> Vec<Value> {
        let answers = self.answers.get(key).into_iter().flat_map(Answers::values);
        answers.map(|it| it.1.clone()).collect()
    }

    fn has_converged(&self, key: &Value) -> bool {
        self.objects
            .has_converged(key, &self.states(key), self.order)
    }

    fn is_lost(&self, key: &Value) -> bool {
        self.states(key)
            .iter()
            .all(|it| self.objects.missed_update(key, it, self.order).is_some())
    }

    /// Lists the witnesses that must have a value, and that were read without success.
    fn unreadable(&self) -> Vec<Value> {
        let is_unreadable = |key: &&Value| {
            self.answers.get(*key).is_some_and(Answers::is_empty)
                && self
                    .objects
                    .missed_update(key, &Value::Nil, self.order)
                    .is_some()
        };
        self.witnesses
            .iter()
            .filter(is_unreadable)
            .cloned()
            .collect()
    }

    fn pending(&self) -> Vec<Value> {
        self.keys
            .iter()
            .filter(|it| !self.has_converged(it))
            .cloned()
            .collect()
    }
}

impl Recovery<'_> {
    /// Compares the replicas, and makes the probes. Replicas that may lag are compared again after these, because they can
    /// agree on all earlier updates although they take no new ones.
    pub(super) fn compare_and_probe(&mut self) {
        let has_converged = self.await_convergence(None);
        let first_probe = self.cluster.run.log.events().len();
        self.probe();
        if has_converged && self.cluster.run.plan.allows_stale_reads() {
            self.await_convergence(Some(first_probe));
        }
    }

    /// Settles the reads of all keys, or of those that were updated `since` an event. Returns whether the replicas agree.
    fn await_convergence(&mut self, since: Option<usize>) -> bool {
        let run = &self.cluster.run;
        if !self.can_probe() || !run.plan.compares_replicas() {
            return false;
        }
        let history = history_so_far(&run.plan, run.log.events().to_vec());
        let Some(mut comparison) = self.comparison(&history) else {
            return false;
        };
        if let Some(since) = since {
            let is_update =
                |it: &&EventRecord| it.kind == Kind::Ok && *it.function != *comparison.read;
            let updated = BTreeSet::from_iter(
                run.log.events()[since..]
                    .iter()
                    .filter(is_update)
                    .map(|it| &it.key),
            );
            comparison.keys.retain(|it| updated.contains(it));
        }

        // A script may lack its final reads.
        let may_lag = run.plan.allows_stale_reads();
        if !may_lag && !run.is_scripted() {
            comparison.keys.retain(|it| {
                comparison.answers.contains_key(it) || comparison.witnesses.contains(it)
            });
        }
        if may_lag {
            comparison.answers.clear();
        }
        let unread = Vec::from_iter(
            comparison
                .keys
                .iter()
                .filter(|it| !comparison.answers.contains_key(it))
                .cloned(),
        );
        for batch in unread.chunks(BATCH) {
            self.read_keys(&mut comparison, batch);
            if batch.iter().all(|it| comparison.states(it).is_empty()) {
                break;
            }
        }

        if !may_lag {
            self.await_witnesses(&mut comparison);
            comparison.keys = Vec::from_iter(
                comparison
                    .pending()
                    .into_iter()
                    .filter(|it| !comparison.states(it).is_empty()),
            );
        }
        if !comparison.pending().is_empty() && !self.wait_for(&mut comparison) {
            return false;
        }

        let has_converged = comparison.pending().is_empty();
        if !comparison.keys.is_empty() {
            self.cluster.recovered.settled.clear();
        }
        for key in &comparison.keys {
            let answers = comparison.answers.remove(key).unwrap_or_default();
            if answers.is_empty() && may_lag {
                self.cluster.run.evidence.omit(key_not_compared(key));
            }
            self.cluster
                .recovered
                .settled
                .extend(answers.into_iter().map(|(node, it)| (it.0, node)));
        }
        has_converged
    }

    /// Asks again for the witnesses that no node has returned. One that stays unreadable may be lost.
    fn await_witnesses(&mut self, comparison: &mut Comparison<'_>) {
        if comparison.unreadable().is_empty() || self.needs_operator() {
            return;
        }

        let watch = Watch::new(self.now_us(), self.limit_us().min(SHORT_WAIT_US));
        let stalls = watch.follow(self, Self::can_probe, |this| {
            let keys = comparison.unreadable();
            this.read_keys(comparison, &keys[..keys.len().min(BATCH)]);

            let work = Work::new(Part::Values, NodeSet::EMPTY, Blame::Deferred);
            Vec::from_iter((!comparison.unreadable().is_empty()).then_some(work))
        });
        if let (Some(_), [key, ..]) = (stalls, &*comparison.unreadable()) {
            self.cluster.run.evidence.omit(key_not_compared(key));
        }
    }

    /// Chooses the keys to compare, and takes the answers to the final reads.
    fn comparison<'h>(&self, history: &'h History) -> Option<Comparison<'h>> {
        let plan = &self.cluster.run.plan;
        let objects = Objects::of(history, plan.workload.model)?;
        let read = ["get", "r"]
            .into_iter()
            .find(|it| self.listing.functions.contains(*it));

        let usual = (plan.workload.keys)(&plan.options);
        let (usual, witnesses): (Vec<_>, Vec<_>) = objects
            .updated_keys()
            .partition(|it| plan.has_own_workload() || usual.contains(it.0));
        let old = of_all_ages(witnesses.clone(), OLD_WITNESSES_MAX);
        let new = newest(witnesses.clone(), NEW_WITNESSES_MAX);
        let mut sample = most_exposed(history, witnesses);
        sample.truncate(if plan.allows_stale_reads() {
            STALE_WITNESSES_MAX
        } else {
            EXPOSED_WITNESSES_MAX
        });
        for key in old.into_iter().chain(new) {
            if !sample.contains(&key) {
                sample.push(key);
            }
        }

        let usual = usual.into_iter().map(|it| it.0);
        let keys = Vec::from_iter(usual.chain(&sample).cloned());

        let read = read.unwrap_or("read");
        Some(Comparison {
            answers: self.answers_since(self.cluster.recovered.finals.start, read),
            order: Promise::precedence(plan.level.as_ref()),
            objects,
            read,
            keys,
            witnesses: sample.into_iter().collect(),
        })
    }

    /// Waits by the rule of progress. Returns false if the wait was cut short, so that its last reads prove nothing.
    fn wait_for(&mut self, comparison: &mut Comparison<'_>) -> bool {
        if self.needs_operator() {
            return false;
        }

        let has_nudged = self.nudge();
        let run = &self.cluster.run;
        let may_lag = run.plan.allows_stale_reads();
        let limit_us = if may_lag {
            self.limit_us()
        } else if has_nudged
            && !run.log.injected().is_empty()
            && comparison.keys.iter().all(|it| comparison.is_lost(it))
        {
            NAMING_LOSS_US
        } else {
            NAMING_US
        };

        // A replica makes progress whenever it returns a state for the first time.
        let mut seen = BTreeSet::new();
        self.pursue(
            Watch::new(
                self.now_us(),
                self.cluster.run.input.playback.wait_limit_us(limit_us),
            ),
            |this| {
                for batch in comparison.pending().chunks(BATCH) {
                    this.read_keys(comparison, batch);
                    if batch.iter().any(|it| !comparison.has_converged(it)) {
                        for key in batch {
                            seen.extend(
                                comparison.answers[key]
                                    .iter()
                                    .map(|(node, it)| (key.clone(), *node, it.1.clone())),
                            );
                        }
                        this.nudge();
                        let done = (0, seen.len() as u64);
                        return vec![Work {
                            done,
                            ..Work::new(Part::Values, NodeSet::EMPTY, Blame::Deferred)
                        }];
                    }
                }
                Vec::new()
            },
        );

        let mut stalls = self.cluster.run.recovery.stalls.iter();
        let is_slow = stalls.any(|it| it.work.part == Part::Values && it.is_unfinished());
        if is_slow || !self.can_probe() {
            return false;
        }
        let pending = comparison.pending();
        self.read_keys(comparison, pending.get(BATCH..).unwrap_or_default());
        self.can_probe()
    }

    /// Makes an update that changes none of the compared keys, and returns whether it has succeeded. A new leader may
    /// commit earlier entries only together with one of its own, and a follower may learn of a commit only with the next.
    fn nudge(&mut self) -> bool {
        if self.cluster.run.plan.has_own_workload() {
            return false;
        }

        let nodes = self.client_nodes().and(self.members());
        nodes.iter().any(|node| {
            let drawn = probes::draw(self, node, |_, it| {
                matches!(it.function, "write" | "append")
            });
            let calls = drawn.map(|(thread, call)| match call.key {
                // A single register has no other key, but this comparison never matches.
                Value::Nil => (
                    thread,
                    Call::new(
                        "cas",
                        Value::Nil,
                        Value::list([call.value.clone(), call.value]),
                    ),
                ),
                ref key => (
                    thread,
                    Call {
                        key: spare_key(key),
                        ..call
                    },
                ),
            });
            self.call(Vec::from_iter(calls))
                .iter()
                .any(|it| it.kind == Kind::Ok)
        })
    }

    /// Reads keys at every node. A node that has served a read since the faults gets a second attempt.
    fn read_keys(&mut self, comparison: &mut Comparison<'_>, keys: &[Value]) {
        let (first, read) = (self.cluster.run.log.events().len(), comparison.read);
        let mut answers =
            BTreeMap::<_, Answers>::from_iter(keys.iter().map(|it| (it.clone(), Answers::new())));
        let mut nodes = self.client_nodes().and(self.members());
        for _ in 0..2 {
            let mut calls = Vec::new();
            for (key, known) in &answers {
                let missing = nodes.iter().filter(|it| !known.contains_key(it));
                calls.extend(missing.map(|it| {
                    (
                        self.threads_at(it)[0],
                        Call::new(read, key.clone(), Value::Nil),
                    )
                }));
            }
            self.call(calls);

            answers.extend(self.answers_since(first, read));
            nodes = nodes.and(self.readers(read));
        }
        comparison.answers.extend(answers);
    }

    /// Returns the nodes that have served a read since the faults.
    fn readers(&self, read: &str) -> NodeSet {
        let attempts = self.attempts().iter();
        let served = attempts.filter(|it| it.kind == Kind::Ok && it.call.function == read);
        served.map(|it| it.node).collect()
    }

    fn answers_since(&self, first: usize, read: &str) -> BTreeMap<Value, Answers> {
        let (run, members) = (&self.cluster.run, self.members());
        let mut answers = BTreeMap::<_, Answers>::new();
        for (position, event) in run.log.events().iter().enumerate().skip(first) {
            if let Process::Client(client) = event.process
                && (event.kind, &*event.function) == (Kind::Ok, read)
                && let node = self
                    .cluster
                    .clients
                    .node_of(run, client as usize % run.plan.threads())
                && members.contains(node)
            {
                answers
                    .entry(event.key.clone())
                    .or_default()
                    .insert(node, (position, event.value.clone()));
            }
        }
        answers
    }
}

fn key_not_compared(key: &Value) -> Symptom {
    let key = shown(&key.to_string());
    KEY_NOT_COMPARED.with(format!(
        "no replica answered the last read of key {key}, so its value may be lost: see the logs"
    ))
}
