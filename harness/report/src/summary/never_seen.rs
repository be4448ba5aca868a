//! The faults and situations that the runs could have had, but that none of them had.

use tribunal_engine::conclude::{Conclusion, Doubt};
use tribunal_engine::judge::obligation::{Cause, Obligation};
use tribunal_histories::SortedSet;

use super::faults::noun;
use super::some_of;
use crate::report::{Fact, NOT_TRIED};

/// Lists the nouns of the faults that were allowed, but never injected.
pub(crate) fn faults(conclusion: &Conclusion) -> SortedSet<String> {
    let injected = conclusion.totals.injected_faults();
    let kinds = conclusion.subjects.iter().flat_map(|it| &it.fault_kinds);
    let kinds = kinds.filter(|kind| !injected.contains_key(*kind));

    let families = conclusion.untested.iter().filter_map(|doubt| match doubt {
        // Another line explains these, and more seeds would not help.
        Doubt::Unmet(unmet) if unmet.cause == Cause::StopsTimedOut => None,
        Doubt::Unmet(unmet) if matches!(unmet.obligation(), Obligation::Fault { .. }) => {
            Some(noun(&super::unmet::names(unmet), conclusion.server_faults))
        }
        _ => None,
    });
    kinds
        .map(|kind| noun(kind, conclusion.server_faults))
        .chain(families)
        .collect()
}

/// Lists the probes of the protocol that no run has hit.
pub(super) fn in_nodes(conclusion: &Conclusion) -> SortedSet<&'static str> {
    let probes = conclusion.subjects.iter().flat_map(|it| it.probes).copied();
    probes.filter(|it| !conclusion.totals.has_hit(it)).collect()
}

/// Lists those, and the probes of the workloads that no run has hit.
pub(crate) fn situations(conclusion: &Conclusion) -> SortedSet<&'static str> {
    let totals = &conclusion.totals;
    let of_clients = totals.probes.keys().map(|(_, probe)| *probe);
    let of_clients = of_clients.filter(|it| !totals.has_hit(it));
    of_clients.chain(in_nodes(conclusion)).collect()
}

/// Names the first of the situations.
pub(super) fn fact(conclusion: &Conclusion) -> Option<Fact> {
    let quoted = Vec::from_iter(situations(conclusion).iter().map(|it| format!("“{it}”")));
    (!quoted.is_empty()).then(|| Fact::new(NOT_TRIED, some_of(&quoted)))
}
