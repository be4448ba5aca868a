//! Requires each kind of operation to succeed about as often as it does without faults.
//!
//! For example, 20 of 20 reads succeed in a fresh copy. After its restart, n1 serves one read, which shows that it is up.
//! But the next one fails, so n1 gets 20 in each round, until all succeed in one. They never do, which is a symptom.
//!
//! That finds an operation that fails in a quarter of its attempts, or once in every 20. A rarer error is left to
//! [`recurring`](super::recurring).

use tribunal_histories::{NodeId, NodeSet};

use super::baseline::SAMPLE;
use super::probes::{self, client_nodes};
use super::progress::require;
use super::record::Service;
use super::system::Recoverable;
use super::work::{Blame, Part, Work, error_pattern, text_of};
use super::workload::Reply;
use crate::judge::omission::kinds::OPERATION_UNRELIABLE;
use crate::util::text::shown;

/// A node needs no sample if it begins with this many successes in a row, unless the exam is thorough.
const STREAK: u32 = 3;

/// A sample ends with this many attempts in a row that get no reply, because each takes a timeout.
const SILENT_MAX: u32 = 3;

/// The pause before a sample, in which a rate limit refills.
pub(super) const PAUSE_US: u64 = 1_000_000;

/// Returns how many attempts of a sample must succeed after the faults, given how many did without them.
fn required(fresh: u32) -> u32 {
    // A share that is not 100 % varies between samples.
    if fresh == SAMPLE { fresh } else { fresh / 2 }
}

/// Counts the successes of a sample at a node. It ends as soon as it `is_decided` by its successes and its failures.
fn sample(
    system: &mut dyn Recoverable,
    service: &Service,
    node: NodeId,
    is_decided: impl Fn(u32, u32) -> bool,
) -> Option<(u32, u32)> {
    let (mut successes, mut failures, mut silent) = (0, 0, 0);
    while successes + failures < SAMPLE && silent < SILENT_MAX && !is_decided(successes, failures) {
        match probes::attempt(system, node, service, 1)?.reply() {
            Reply::Done => (successes, silent) = (successes + 1, 0),
            Reply::Silent => (failures, silent) = (failures + 1, silent + 1),
            _ => (failures, silent) = (failures + 1, 0),
        }
    }
    Some((successes, successes + failures))
}

/// Takes the samples of a fresh copy. That of the worst node that usually serves a kind counts.
pub(super) fn measure(system: &mut dyn Recoverable) {
    for index in 0..system.record().baseline.kinds.len() {
        let counts = &system.record().baseline.kinds[index];
        let (service, serving) = (Service::new(&counts.kind, None), counts.serving);
        if counts.is_final || serving == 0 || !probes::is_inexhaustible(system, &service.kind) {
            continue;
        }

        let mut all = Vec::new();
        for node in system.record().providers(&service).iter() {
            system.pause(PAUSE_US);
            all.extend(sample(system, &service, node, |_, _| false).map(|it| it.0));
        }
        all.sort_unstable_by(|one, other| other.cmp(one));
        system.record_mut().baseline.kinds[index].successes =
            all.get(serving - 1).copied().unwrap_or(0);
    }

    let record = system.record_mut();
    let failures = record
        .after_heal
        .iter()
        .filter(|it| it.reply() != Reply::Done);
    record.baseline.errors = failures.map(|it| error_pattern(&it.value)).collect();
}

/// Requires as many nodes to serve each kind reliably as served it in the baseline.
///
/// This comes after the exam of replicas. Its updates can lead to a new snapshot, which frees a replica that is stuck.
pub fn examine(system: &mut dyn Recoverable) {
    if system.record().calls.is_none() {
        return;
    }

    for counts in system.record().baseline.kinds.clone() {
        let has_stalled = !system.record().stalls.is_empty();
        if !has_stalled && required(counts.successes) > 0 && system.can_probe() {
            examine_kind(
                system,
                &Service::new(&counts.kind, None),
                required(counts.successes),
            );
        }
    }
}

fn examine_kind(system: &mut dyn Recoverable, service: &Service, required: u32) {
    let (record, nodes) = (system.record(), client_nodes(system));
    let providers = record.providers(service).and(nodes);
    let quota = record
        .baseline
        .serving_quota(&service.kind, None, nodes.len());
    let count = quota.nodes.min(providers.len());
    if !probes::is_inexhaustible(system, &service.kind) {
        return;
    }

    let length = if required == SAMPLE && system.is_thorough() {
        SAMPLE
    } else {
        STREAK
    };
    let mut steady = NodeSet::from_iter(
        providers
            .iter()
            .filter(|it| has_streak(system, service, *it, length)),
    );
    if steady.len() >= count {
        return;
    }

    require(system, |system| {
        let mut best = None;
        for node in system.record().by_last_update(nodes.without(steady)) {
            system.pause(PAUSE_US);
            let is_decided = |successes, failures| successes >= required || failures > SAMPLE / 2;
            match sample(system, service, node, is_decided) {
                Some((successes, attempts)) if successes < required => {
                    best = best.max(Some((successes, attempts, node)))
                }
                _ => _ = steady.insert(node),
            }
            if steady.len() >= count {
                return Vec::new();
            }
        }

        Vec::from_iter(best.map(|(successes, attempts, node)| {
            let last = system.record().attempts(service, node);
            let symptom = OPERATION_UNRELIABLE.with(format!(
                "at the end of a run, only {successes} of {attempts} `{operation}` succeeded at {node} ({error}), \
                 fewer than without faults",
                operation = shown(&service.kind),
                error = last.map(|it| text_of(&it.error)).unwrap_or_default()
            ));
            Work::new(
                Part::Operation(shown(&service.kind)),
                NodeSet::EMPTY,
                Blame::gap(symptom),
            )
        }))
    });
}

/// Extends the successes of a node to a streak, and returns whether that worked.
fn has_streak(system: &mut dyn Recoverable, service: &Service, node: NodeId, length: u32) -> bool {
    let streak = system
        .record()
        .attempts(service, node)
        .map_or(0, |it| it.streak);
    (streak..length).all(|_| {
        probes::attempt(system, node, service, 1).is_none_or(|it| it.reply() == Reply::Done)
    })
}
