//! Probes each kind of operation, and then each key, until as many nodes serve it as in the baseline.

use std::collections::BTreeSet;

use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use super::probes::{self, FLAKY_TRIES, client_nodes};
use super::progress::{pursue, require};
use super::record::{Record, Service};
use super::shortfall::Shortfall;
use super::system::Recoverable;
use super::work::{Blame, Part, Work};
use super::workload::Reply;
use crate::judge::evidence::Omission;
use crate::judge::omission::kinds::{KEY_NOT_RETRIED, OPERATIONS_UNUSED};
use crate::util::text::shown;

/// Limit on the keys without an answer, for each kind, node and round. Each takes a timeout, and burdens the checker.
const UNANSWERED_KEYS_MAX: usize = 3;

/// A key that the workload retires after this many refusals at a node is not suspect. Transactions abort by chance.
const ABORTS_MAX: usize = 3;

/// Requires each kind of operation and each key to work again.
pub fn examine(system: &mut dyn Recoverable) {
    if system.record().calls.is_some() {
        examine_kinds(system);
        examine_keys(system);
    }
}

/// Lists the kinds of operations that too few of these nodes have served or answered since the faults, as far as they
/// were tried. A subject that makes its own probes needs only this.
pub fn pending_kinds(record: &Record, nodes: NodeSet) -> Vec<Work> {
    work(record, &kinds(record), nodes)
}

/// Returns the nodes that only refuse requests, as some do without faults.
pub fn standbys(record: &Record) -> NodeSet {
    let attempts = record
        .after_heal
        .iter()
        .filter(|it| it.kind == Kind::Ok || record.has_worked(&it.call));
    let nodes_with = |least| {
        NodeSet::from_iter(
            attempts
                .clone()
                .filter(|it| it.reply() >= least)
                .map(|it| it.node),
        )
    };
    let serving = nodes_with(Reply::Done);

    let baseline = &record.baseline;
    let fewest_idle = baseline
        .kinds
        .iter()
        .map(|it| baseline.nodes - it.serving - it.untried)
        .min();
    let has_leader = baseline.kinds.iter().all(|it| it.serving <= 1)
        && (baseline.is_fresh || serving.len() == 1);

    // Followers that do not even answer are known to work if they can replace any node.
    let fails_over = baseline
        .outages
        .iter()
        .any(|it| it.size() > 0 && it.failed.is_empty());
    let idle = nodes_with(if has_leader && fails_over {
        Reply::Silent
    } else {
        Reply::Refused
    })
    .without(serving);
    if !serving.is_empty() && (has_leader || Some(idle.len()) <= fewest_idle) {
        idle
    } else {
        NodeSet::EMPTY
    }
}

/// Lists the kinds to probe: those that have worked in the baseline or in the run, and those that any store may have.
fn kinds(record: &Record) -> Vec<Service> {
    let workload = &record.workload;
    let examined = record
        .baseline
        .kinds
        .iter()
        .filter(|it| !it.is_final)
        .map(|it| &*it.kind);
    let usual = workload
        .declarations
        .operations
        .iter()
        .filter(|it| it.is_always_probed && !workload.is_own);

    let mut seen = BTreeSet::new();
    let all = examined
        .chain(record.worked.keys().copied())
        .chain(usual.map(|it| it.name));
    all.filter(|it| workload.is_sent(it) && seen.insert(*it))
        .map(|it| Service::new(it, None))
        .collect()
}

/// Lists the keys of a kind: those of the baseline, and those that the run has updated.
fn keys(record: &Record, kind: &str) -> BTreeSet<Service> {
    // A key of the user's workload may be meant for a single update.
    let successes_min = 1 + u32::from(record.workload.is_own);
    let is_refusable = record.workload.declarations.of(kind).may_be_refused();
    let worked = record
        .worked
        .get(kind)
        .filter(|it| it.is_update && !is_refusable);
    let updated = worked
        .into_iter()
        .flat_map(|it| &it.keys)
        .filter(|(_, (count, _))| *count >= successes_min);

    let examined = record.baseline.of(kind).into_iter().flat_map(|it| &it.keys);
    let keys = examined.map(|it| &it.0).chain(updated.map(|it| it.0));
    keys.map(|key| Service::new(kind, Some(key))).collect()
}

fn work<'a>(
    record: &Record,
    services: impl IntoIterator<Item = &'a Service>,
    nodes: NodeSet,
) -> Vec<Work> {
    // The first stall names a failure, which should not change when a run is shrunk.
    let mut services = Vec::from_iter(services);
    services.sort_by_key(|it| (!record.worked.contains_key(&*it.kind), *it));
    let mut pending = Vec::from_iter(services.into_iter().flat_map(|service| {
        Shortfall {
            record,
            service,
            nodes,
        }
        .work()
    }));
    pending.sort_by_key(|it| it.blame != Blame::Certain);

    let mut seen = BTreeSet::from_iter(record.failures().map(|it| (it.part.clone(), it.nodes)));
    pending.retain(|it| seen.insert((it.part.clone(), it.nodes)));
    pending
}

/// Returns the number of attempts at a kind in a round after the first.
fn tries(record: &Record, kind: &str) -> usize {
    let is_flaky = record.baseline.of(kind).is_none_or(|it| it.is_flaky);
    if is_flaky && !record.workload.is_own {
        FLAKY_TRIES
    } else {
        1
    }
}

/// Orders the nodes of a round. The likely leader begins the first. Then they take turns, because the probes at one node
/// may use up a rate limit.
fn in_turn(record: &Record, nodes: NodeSet, round: usize) -> Vec<NodeId> {
    let mut order = record.by_last_update(nodes);
    order.rotate_left(round.checked_rem(nodes.len()).unwrap_or_default());
    order
}

fn examine_kinds(system: &mut dyn Recoverable) {
    let (mut open, nodes) = (kinds(system.record()), client_nodes(system));
    let (mut exhausted, mut round) = (Vec::new(), 0);
    require(system, |system| {
        let mut drawn = BTreeSet::new();
        for node in in_turn(system.record(), nodes, round) {
            for service in &open {
                let record = system.record();
                let is_first = record.attempts(service, node).is_none();
                let tries = if is_first {
                    1
                } else {
                    tries(record, &service.kind)
                };
                let is_due = is_first && !record.workload.is_own
                    || Shortfall {
                        record,
                        service,
                        nodes,
                    }
                    .needs(node);
                if is_due && probes::attempt(system, node, service, tries).is_some() {
                    drawn.insert(service.clone());
                }
            }
        }

        // What a client of a log can do depends on its state, so the next round may offer more.
        let workload = &system.record().workload;
        if workload.is_own || !workload.declarations.has_logs() {
            exhausted.extend(open.extract_if(.., |it| !drawn.contains(it)));
        }
        round += 1;
        end_round(system, &open, nodes)
    });

    if system.can_probe() {
        let record = system.record_mut();
        let unfinished = work(record, &exhausted, nodes);
        record
            .stalls
            .extend(unfinished.into_iter().map(Work::cut_short));
        record.omissions.extend(untried_kinds(record));
    }
}

/// Lists the kinds that worked before the last fault, and of which the workload had no more.
fn untried_kinds(record: &Record) -> Vec<Omission> {
    let untried = record.worked.iter().filter(|(kind, worked)| {
        worked.faults != record.faults
            && record
                .nodes_where(&Service::new(kind, None), |_| true)
                .is_empty()
    });
    let has_other_update = record.last_update_us() > record.healed_us;
    untried
        .map(|(kind, _)| {
            OPERATIONS_UNUSED
                .case(
                    "operation-not-retried",
                    format!(
                        "no `{operation}` was left to try at the end of a run: if the workload is your own, list more \
                         of them",
                        operation = shown(kind)
                    ),
                )
                .minor_unless(!has_other_update)
                .into()
        })
        .collect()
}

/// Lists the work that a round has left, and gives it a better chance in the next: other data may cure a refusal, and a
/// node may catch up only with a new entry.
fn end_round(system: &mut dyn Recoverable, services: &[Service], nodes: NodeSet) -> Vec<Work> {
    let record = system.record();
    let pending = work(record, services, nodes);
    if pending.is_empty() {
        return pending;
    }

    if services.iter().any(|service| {
        Shortfall {
            record,
            service,
            nodes,
        }
        .may_depend_on_data()
    }) {
        probes::change_data(system, nodes);
    } else if pending.iter().all(|it| !it.nodes.is_empty()) {
        probes::update(system);
    }
    work(system.record(), services, nodes)
}

fn examine_keys(system: &mut dyn Recoverable) {
    let (record, nodes) = (system.record(), client_nodes(system));
    let mut kinds = kinds(record);
    kinds.retain(|it| !record.providers(it).is_empty());
    let all = Vec::from_iter(kinds.iter().map(|it| keys(record, &it.kind)));

    let (mut exhausted, mut round) = (BTreeSet::new(), 0);
    let stalls = pursue(system, |system| {
        exhausted.clear();
        for (kind, keys) in kinds.iter().zip(&all) {
            let mut undrawn = keys.clone();
            for node in in_turn(system.record(), nodes, round) {
                probe_keys_at(system, node, &kind.kind, keys, &mut undrawn);
            }
            exhausted.append(&mut undrawn);
        }

        let open = Vec::from_iter(
            all.iter()
                .flatten()
                .filter(|it| !exhausted.contains(it))
                .cloned(),
        );
        round += 1;
        end_round(system, &open, nodes)
    });
    let Some(stalls) = stalls else { return };
    system.report(stalls);

    // A workload may retire a key before it can be tried again.
    let record = system.record_mut();
    exhausted.retain(|service| {
        let mut attempts = nodes
            .iter()
            .filter_map(|node| record.attempts(service, node));
        attempts.any(|it| it.last < Reply::Refused || it.failed_calls.len() > ABORTS_MAX)
    });
    for work in work(record, &exhausted, nodes) {
        if let Part::Key(key) = &work.part {
            let gap = Blame::gap(KEY_NOT_RETRIED.with(format!(
                "an update of key {key} failed at the end of a run, and the workload had no other: if it is your own, \
                 list more"
            )));
            let blame = match work.blame {
                Blame::UnlessWorn { question, .. } => gap.unless_worn(question),
                _ => gap,
            };
            record.stalls.push(Work { blame, ..work }.cut_short());
        }
    }
}

/// Tries the keys that need an attempt at a node. Only those that the workload does not offer remain in `undrawn`.
fn probe_keys_at(
    system: &mut dyn Recoverable,
    node: NodeId,
    kind: &str,
    keys: &BTreeSet<Service>,
    undrawn: &mut BTreeSet<Service>,
) {
    let (record, nodes) = (system.record(), client_nodes(system));
    let needed = keys.iter().filter(|service| {
        Shortfall {
            record,
            service,
            nodes,
        }
        .needs(node)
    });
    let mut untried = BTreeSet::from_iter(needed.filter_map(|it| it.key.clone()));
    let retries = tries(record, kind) - 1;

    let mut unanswered = 0;
    while !untried.is_empty() {
        if unanswered == UNANSWERED_KEYS_MAX {
            return undrawn.retain(|it| it.key.as_ref().is_none_or(|key| !untried.contains(key)));
        }
        let is_untried = |keys: &[Value]| keys.iter().any(|it| untried.contains(it));
        let Some(ended) = probes::attempt_where(system, node, kind, &is_untried) else {
            return;
        };

        unanswered += usize::from(ended.reply() < Reply::Refused);
        for key in system.record().workload.keys_of(&ended.call) {
            let service = Service::new(kind, Some(&key));
            undrawn.remove(&service);
            if untried.remove(&key) && ended.reply() == Reply::Refused && retries > 0 {
                probes::attempt(system, node, &service, retries);
            }
        }
    }
}
