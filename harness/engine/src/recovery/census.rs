//! Counts the nodes of a fresh copy that serve each kind of operation and each key, in several rounds.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_histories::NodeId;

use super::baseline::{Baseline, KindCounts, Samples};
use super::probes::{self, FLAKY_TRIES, client_nodes};
use super::record::{Record, Service};
use super::system::Recoverable;
use super::work::error_pattern;
use super::workload::Reply;
use crate::plan::declarations::Effect;
use crate::plan::generator::Call;

/// The number of upcoming operations in which kinds and keys are looked for.
const LOOKAHEAD: usize = 1_000;

/// The number of keys that are examined for each kind. After the faults, other keys need only one node.
const KEYS_MAX: usize = 4;

/// The last rounds, whose median counts.
const COUNTED_ROUNDS: usize = 3;

/// The pause after the first round. It doubles with each.
const FIRST_PAUSE_US: u64 = 100_000;

/// The rounds unless all nodes serve everything, because the others may still be starting. They take 25 s.
const ROUNDS_MAX: usize = 9;

/// The workload keeps using a key if the second half of the upcoming operations has it this often.
const KEY_USES_MIN: usize = 6;

/// The pause before each service of a flaky system, in which a rate limit refills.
const FLAKY_PAUSE_US: u64 = 1_000_000;

/// One service and its replies.
struct Row {
    service: Service,
    is_update: bool,
    /// The call, if it is one of the user's final operations.
    final_call: Option<Call>,
    samples: Samples,
}

#[derive(Default)]
pub(super) struct Census {
    rows: Vec<Row>,
    /// True if a built-in operation has failed that the data cannot prevent, as under a rate limit.
    is_flaky: bool,
}

impl Census {
    fn rows_of<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Row> + Clone {
        self.rows.iter().filter(move |it| it.service.kind == kind)
    }

    /// Adds the kinds that the workload offers next, each with the keys that it keeps using.
    pub(super) fn add_upcoming(&mut self, system: &dyn Recoverable) {
        let (record, workload) = (system.record(), &system.record().workload);
        let mut calls = record
            .calls
            .as_ref()
            .map_or(Vec::new(), |it| it.peek(&mut system.context(), LOOKAHEAD));
        calls.retain(|it| {
            workload.is_sent(it.function) && self.rows_of(workload.kind_of(it)).next().is_none()
        });
        let mut uses: BTreeMap<_, usize> = BTreeMap::new();
        for call in &calls[calls.len() / 2..] {
            *uses.entry((call.function, &call.key)).or_default() += 1;
        }

        for call in &calls {
            let (kind, operation) = (
                workload.kind_of(call),
                workload.declarations.of(call.function),
            );
            let must_succeed =
                !operation.may_be_refused() || operation.effect == Effect::CompareAndSet;
            let recurs = uses
                .get(&(call.function, &call.key))
                .is_some_and(|it| *it >= KEY_USES_MIN);
            let service = Service::new(
                kind,
                Some(&call.key).filter(|it| must_succeed && recurs && !it.is_nil()),
            );

            let is_covered = |it: &Row| {
                it.service == service || it.service.key.is_none() || service.key.is_none()
            };
            if self.rows_of(kind).count() < KEYS_MAX && !self.rows_of(kind).any(is_covered) {
                self.rows.push(Row {
                    service,
                    is_update: workload.is_update(call),
                    final_call: None,
                    samples: Samples::default(),
                });
            }
        }

        // Built-in operations are declared in an order in which they succeed: a write before a compare-and-set.
        if !workload.is_own {
            self.rows.sort_by_key(|row| {
                workload
                    .declarations
                    .operations
                    .iter()
                    .position(|it| it.name == row.service.kind)
            });
        }
    }

    pub(super) fn add_finals(&mut self, system: &dyn Recoverable, finals: &[Call]) {
        let workload = &system.record().workload;
        for call in finals
            .iter()
            .filter(|it| workload.declarations.may_be_repeated(it) && workload.is_sent(it.function))
        {
            let service = Service::new(workload.kind_of(call), None);
            if self.rows_of(&service.kind).next().is_none() {
                self.rows.push(Row {
                    service,
                    is_update: false,
                    final_call: Some(call.clone()),
                    samples: Samples::default(),
                });
            }
        }
    }

    /// Makes rounds until the counts are clear.
    pub(super) fn count(&mut self, system: &mut dyn Recoverable) -> Baseline {
        let nodes = client_nodes(system).len();
        let mut kinds = Vec::new();
        for round in 1..=ROUNDS_MAX {
            self.round(system);
            kinds = self.counts(system.record());

            let pause_us = FIRST_PAUSE_US << (round - 1);
            let is_clear = kinds.iter().all(|it| it.serving == nodes && !it.is_flaky)
                || pause_us > system.limit_us();
            if round == ROUNDS_MAX || round >= COUNTED_ROUNDS && is_clear || !system.can_probe() {
                break;
            }

            system.pause(pause_us);
            // What a client of a log can do depends on its state.
            if system.record().workload.declarations.has_logs() {
                self.add_upcoming(system);
            }
        }

        let has_succeeded = |row: &Row| kinds.iter().any(|it| it.kind == row.service.kind);
        Baseline {
            is_fresh: true,
            nodes,
            has_failing_kind: !self.rows.iter().all(has_succeeded),
            kinds,
            ..Baseline::default()
        }
    }

    /// Tries each service at each node.
    pub(super) fn round(&mut self, system: &mut dyn Recoverable) {
        let (nodes, workload) = (client_nodes(system), system.record().workload.clone());
        let is_plain = |it: &Row| !workload.declarations.of(&it.service.kind).may_be_refused();
        // An operation may depend on the one before it. Otherwise all nodes get it in a row, before the leader can change.
        let is_stateless = !workload.is_own && !workload.declarations.has_sessions();
        let mut steps = Vec::from_iter(
            nodes
                .iter()
                .flat_map(|node| (0..self.rows.len()).map(move |row| (row, node))),
        );
        if is_stateless {
            steps.sort_unstable();
        }

        // Each attempt at a node that ignores a kind takes a timeout.
        let mut ignored = BTreeSet::new();
        for (index, node) in steps {
            if self.is_flaky && nodes.iter().next() == Some(node) {
                system.pause(FLAKY_PAUSE_US);
            }
            let place = (node, self.rows[index].service.kind.clone());
            let reply = if ignored.contains(&place) {
                Some(Reply::Silent)
            } else {
                self.attempt(system, node, &self.rows[index])
            };

            ignored.extend((reply == Some(Reply::Silent)).then_some(place));
            self.rows[index]
                .samples
                .0
                .entry(node)
                .or_default()
                .extend(reply);
        }

        let mut plain = self.rows.iter().filter(|it| is_stateless && is_plain(it));
        self.is_flaky |= plain.any(|it| it.samples.is_flaky() || !it.samples.has_success());
    }

    fn attempt(&self, system: &mut dyn Recoverable, node: NodeId, row: &Row) -> Option<Reply> {
        let is_flaky = self.is_flaky || system.record().workload.is_own && row.samples.is_flaky();
        let ended = match &row.final_call {
            Some(call) => system
                .call(vec![(system.threads_at(node)[0], call.clone())])
                .pop(),
            None => probes::attempt(
                system,
                node,
                &row.service,
                if is_flaky { FLAKY_TRIES } else { 1 },
            ),
        };
        ended.map(|it| it.reply())
    }

    fn counts(&self, record: &Record) -> Vec<KindCounts> {
        let mut kinds: Vec<KindCounts> = Vec::new();
        for first in self.rows.iter().filter(|it| it.samples.has_success()) {
            if kinds.iter().any(|it| it.kind == first.service.kind) {
                continue;
            }

            let rows = self
                .rows_of(&first.service.kind)
                .filter(|it| it.samples.has_success());
            let count = |row: &Row, least| row.samples.usual_count(least, COUNTED_ROUNDS);
            let highest = |least| {
                rows.clone()
                    .map(|it| count(it, least))
                    .max()
                    .unwrap_or_default()
            };
            let own = record.after_heal.iter().filter(|_| record.workload.is_own);
            let failures = own.filter(|it| {
                it.reply() != Reply::Done && record.workload.kind_of(&it.call) == first.service.kind
            });
            kinds.push(KindCounts {
                errors: failures.map(|it| error_pattern(&it.value)).collect(),
                kind: first.service.kind.clone(),
                is_update: first.is_update,
                is_final: first.final_call.is_some(),
                serving: highest(Reply::Done),
                answering: highest(Reply::Indefinite),
                untried: 0,
                successes: 0,
                is_flaky: self.is_flaky
                    || rows
                        .clone()
                        .any(|it| it.samples.is_flaky() || count(it, Reply::Done) == 0),
                keys: rows
                    .filter_map(|it| Some((it.service.key.clone()?, count(it, Reply::Done))))
                    .collect(),
            });
        }
        kinds
    }
}
