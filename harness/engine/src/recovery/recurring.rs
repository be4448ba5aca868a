//! Finds an error that keeps recurring without faults, however rarely.
//!
//! For example, one of 50 pooled connections stays closed after a restart. The run has seen `closed connection` at n1
//! between two successes, and the fresh copy never gave it. So n1 gets a long series of operations, one at a time. If the
//! error comes in series after series, it is a symptom. The error of a fault or a conflict does not come again.

use tribunal_histories::{NodeId, NodeSet};

use super::baseline::SAMPLE;
use super::probes::{self, client_nodes};
use super::progress::pursue_for;
use super::record::Service;
use super::reliability::PAUSE_US;
use super::system::Recoverable;
use super::work::{Blame, Part, Work, error_pattern, text_of};
use super::workload::{Ended, Reply};
use crate::judge::omission::kinds::OPERATION_UNRELIABLE;
use crate::util::text::shown;

/// A series has this many times the operations that the run had for each error, within these limits.
const SERIES_GAPS: u32 = 4;
const SERIES: (u32, u32) = (100, 1_000);

/// The time for which the error must keep coming, unless the limit for a recovery is shorter.
const RECURRING_US: u64 = 30_000_000;

/// An error that may keep recurring.
struct Suspect {
    node: NodeId,
    service: Service,
    series: u32,
}

/// Returns the latest stray error that the fresh copy never gave. Only a thorough exam follows up a single one.
fn suspect(system: &dyn Recoverable) -> Option<Suspect> {
    let (record, nodes) = (system.record(), client_nodes(system));
    let count_min = if system.is_thorough() { 1 } else { 2 };

    let errors = record.stray_errors.0.iter();
    let errors = errors.flat_map(|(node, of)| of.patterns.iter().map(move |it| (*node, of, it)));
    let unexplained = errors.filter(|(node, _, (pattern, error))| {
        let is_reliable = (record.baseline.of(error.kind)).is_some_and(|it| !it.is_flaky);
        let providers = record.providers(&Service::new(error.kind, None));
        error.count >= count_min
            && is_reliable
            && !record.baseline.errors.contains(*pattern)
            && providers.and(nodes).contains(*node)
            && probes::is_inexhaustible(system, error.kind)
    });

    let (node, of, (pattern, error)) = unexplained.max_by_key(|(_, _, (_, error))| error.at_us)?;
    Some(Suspect {
        node,
        service: Service::new(error.kind, None),
        series: (SERIES_GAPS * of.gap(pattern)).clamp(SERIES.0, SERIES.1),
    })
}

impl Suspect {
    /// Makes a series of operations, at the pace of the fresh copy's samples. Returns the first one that fails, if
    /// the fresh copy never gave its error.
    fn provoke(&self, system: &mut dyn Recoverable) -> Option<Ended> {
        for index in 0..self.series {
            if index % SAMPLE == 0 {
                system.pause(PAUSE_US);
            }
            let ended = probes::attempt(system, self.node, &self.service, 1)?;
            if ended.reply() != Reply::Done {
                let usual = &system.record().baseline.errors;
                let is_new = !ended.is_timeout && !usual.contains(&error_pattern(&ended.value));
                return is_new.then_some(ended);
            }
        }
        None
    }
}

/// Reports a stray error that keeps coming. Without a fresh copy, nothing says that the system would not give it anyway.
pub fn examine(system: &mut dyn Recoverable) {
    let record = system.record();
    if !record.baseline.is_fresh || !record.stalls.is_empty() {
        return;
    }
    let Some(suspect) = suspect(system) else {
        return;
    };

    let limit_us = RECURRING_US.min(system.limit_us());
    let stalls = pursue_for(system, limit_us, |system| {
        Vec::from_iter(suspect.provoke(system).map(|ended| {
            let (operation, node) = (shown(&suspect.service.kind), suspect.node);
            let symptom = OPERATION_UNRELIABLE.with(format!(
                "at the end of a run, `{operation}` kept failing now and then at {node} ({error}), which it did not \
                 when newly started",
                error = text_of(&ended.value)
            ));
            Work::new(Part::Operation(operation), NodeSet::EMPTY, Blame::gap(symptom))
        }))
    });
    system.report(stalls.unwrap_or_default());
}
