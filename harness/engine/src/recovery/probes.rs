//! Probes: operations that a run has not made yet, one at a time, so that they cannot conflict with each other.

use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use super::record::{Record, Service};
use super::system::Recoverable;
use super::workload::{Ended, Reply, Workload};
use crate::plan::declarations::Effect;
use crate::plan::generator::Call;

/// Limit on the operations that a node makes only to reach a state in which the generator offers a certain kind. For
/// example, a client commits an offset only after a poll has returned a message.
const DETOURS_MAX: u32 = 30;

/// The number of attempts in one round at an operation that often fails without faults too.
pub(super) const FLAKY_TRIES: usize = 10;

/// The number of other operations at each node that may cure a refusal, in each round.
const CURES: usize = 2;

/// A workload with this many more operations does not run out.
const PLENTY: usize = 2_000;

/// Returns the members that have clients.
pub fn client_nodes(system: &dyn Recoverable) -> NodeSet {
    system
        .members()
        .iter()
        .filter(|it| !system.threads_at(*it).is_empty())
        .collect()
}

/// Draws an operation that the run has not made yet, and a client of a node for it.
pub fn draw(
    system: &dyn Recoverable,
    node: NodeId,
    is_suitable: impl Fn(&Workload, &Call) -> bool,
) -> Option<(usize, Call)> {
    let (record, threads, mut context) =
        (system.record(), system.threads_at(node), system.context());
    // A poll depends on the offsets of its client.
    let keeps_thread = !record.workload.is_own && record.workload.declarations.has_logs();
    let drawn = record.calls.as_ref()?.find(&mut context, |it| {
        (!keeps_thread || threads.contains(&it.thread)) && is_suitable(&record.workload, &it.call)
    })?;

    let thread = match record.after_heal.iter().rfind(|it| it.node == node) {
        _ if keeps_thread => drawn.thread,
        // This client may hold a lock.
        Some(last) if last.kind == Kind::Ok => last.thread,
        _ => *context.draw.pick(&threads),
    };
    Some((thread, drawn.call))
}

/// Makes the next suitable operation at a node. Returns `None` if the workload has no more of them.
pub fn call(
    system: &mut dyn Recoverable,
    node: NodeId,
    is_suitable: impl Fn(&Workload, &Call) -> bool,
) -> Option<Ended> {
    let drawn = draw(system, node, is_suitable)?;
    system.call(vec![drawn]).pop()
}

/// Returns whether a kind can be probed many times: the workload has plenty of them, and they use nothing up.
pub(super) fn is_inexhaustible(system: &dyn Recoverable, kind: &str) -> bool {
    let Record {
        workload, calls, ..
    } = system.record();
    let operation = workload.declarations.of(kind);
    if operation.may_be_refused() || workload.declarations.has_logs() {
        return false;
    }

    let is_endless = || {
        calls
            .as_ref()
            .is_some_and(|it| it.peek(&mut system.context(), PLENTY).len() == PLENTY)
    };
    !workload.is_own
        || (operation.never_updates() || operation.refusable == Some(false)) && is_endless()
}

/// Makes one update, and returns the node that has accepted it.
pub fn update(system: &mut dyn Recoverable) -> Option<NodeId> {
    for node in system.record().by_last_update(client_nodes(system)) {
        let ended =
            call(system, node, is_plain_update).or_else(|| call(system, node, Workload::is_update));
        if ended?.kind == Kind::Ok {
            return Some(node);
        }
    }
    None
}

/// Makes the next few operations of the workload at some nodes. One that was refused may depend on them.
pub(super) fn change_data(system: &mut dyn Recoverable, nodes: NodeSet) {
    for node in nodes.iter().flat_map(|it| [it; CURES]) {
        call(system, node, |_, _| true);
    }
}

fn is_plain_update(workload: &Workload, call: &Call) -> bool {
    workload.is_update(call) && !workload.declarations.of(call.function).may_be_refused()
}

/// Tries a service at a node, up to `tries` times while it is refused.
pub(super) fn attempt(
    system: &mut dyn Recoverable,
    node: NodeId,
    service: &Service,
    tries: usize,
) -> Option<Ended> {
    let has_key = |keys: &[Value]| service.key.as_ref().is_none_or(|it| keys.contains(it));
    let mut ended = attempt_where(system, node, &service.kind, &has_key)?;
    for _ in 1..tries {
        if ended.reply() == Reply::Refused {
            ended = attempt_where(system, node, &service.kind, &has_key).unwrap_or(ended);
        }
    }
    Some(ended)
}

/// Tries a kind of operation at a node, with suitable keys.
pub(super) fn attempt_where(
    system: &mut dyn Recoverable,
    node: NodeId,
    kind: &str,
    has_key: &dyn Fn(&[Value]) -> bool,
) -> Option<Ended> {
    let Workload {
        declarations,
        is_own,
        ..
    } = system.record().workload;
    let is_suitable = |workload: &Workload, call: &Call| {
        workload.kind_of(call) == kind && has_key(&workload.keys_of(call))
    };

    for _ in 0..DETOURS_MAX {
        if let Some(ended) = call(system, node, is_suitable) {
            let is_refused_cas = ended.reply() == Reply::Refused
                && declarations.of(kind).effect == Effect::CompareAndSet;
            return is_refused_cas
                .then(|| exact_cas(system, &ended))
                .flatten()
                .or(Some(ended));
        }
        if is_own || !declarations.has_logs() {
            break;
        }
        call(system, node, |workload, it| workload.is_sent(it.function))
            .filter(|it| it.kind == Kind::Ok)?;
    }
    None
}

/// Repeats a refused compare-and-set with the value just read. Returns `None` if the node shows no value.
fn exact_cas(system: &mut dyn Recoverable, refused: &Ended) -> Option<Ended> {
    let (node, Call { function, key, .. }) = (refused.node, &refused.call);
    let read = draw(system, node, |workload, it| {
        workload.declarations.is_read(it) && it.key == *key
    })?;
    let read = |system: &mut dyn Recoverable| {
        let ended = system.call(vec![read.clone()]).pop()?;
        (ended.kind == Kind::Ok).then_some(ended.value)
    };

    let mut value = read(system)?;
    if value.is_nil() {
        call(system, node, |workload, it| {
            is_plain_update(workload, it) && it.key == *key
        })?;
        value = read(system).filter(|it| !it.is_nil())?;
    }

    let (thread, mut cas) = draw(system, node, |_, it| {
        it.function == *function && it.key == *key
    })?;
    // The user's read may return more than the value.
    let new = cas
        .value
        .as_items()?
        .last()
        .filter(|it| it.as_items().is_some() == value.as_items().is_some())?;
    cas.value = Value::list([value, new.clone()]);

    let ended = system.call(vec![(thread, cas)]).pop()?;
    if ended.reply() == Reply::Refused {
        system
            .record_mut()
            .update_attempts(&ended, |it| it.wrong_refusals += 1);
    }
    Some(ended)
}
