//! Sets each [obligation](crate::judge::obligation) of a test against the counts of its runs.
//!
//! Obligations have three sources. Every subject has those of its workload and its faults, which [`coverage`] derives.
//! A subject lists further ones in its [`Description`]. And runs add those that no plan can know, such as the
//! assertions in a binary.

pub(crate) mod coverage;
pub mod events;
mod groups;
pub mod replicas;

use tribunal_checkers::Answer;

use crate::investigate::regression::{Standing, State};
use crate::judge::evidence::{Effect, Evidence};
use crate::judge::obligation::{Cause, Need, Obligation, Row};
use crate::judge::omission::kinds::{NO_FRESH_COPY, OPERATOR_NEEDED, known_failure_ended_run};
use crate::plan::nemesis::{Capability, STOP};
use crate::run::coverage::Coverage;
use crate::search::sweep::Finish;
use crate::search::totals::Totals;
use crate::subject::{Description, Sampling, Subject};

/// From this many runs on, a probe that was never hit is not just rare. The rarest probe of the built-in protocols is
/// hit in about one run of 200.
const THOROUGH_RUNS: u64 = 3_000;

/// Returns the row for the number of runs, unless something else explains why the sweep ended.
pub(super) fn of_runs(totals: &Totals, finish: Finish, requested: Option<u64>) -> Option<Row> {
    let requested = requested.filter(|runs| *runs > 0)?;
    let is_explained = match finish {
        Finish::Interrupted => true,
        Finish::Budget => false,
        Finish::Complete | Finish::Found => totals.answer() != Answer::Valid,
    };
    if is_explained {
        return None;
    }

    let ended = (totals.runs < requested).then_some(Cause::Ended {
        done: totals.runs,
        is_out_of_time: finish == Finish::Budget,
    });
    Some(Row::new(Obligation::Runs { requested }, Need::Required, totals.runs).unless(ended))
}

/// Returns whether no further run can lead to a pass: a required operation has never succeeded, not even without faults.
pub(crate) fn is_hopeless(subjects: &[&dyn Subject], totals: &Totals) -> bool {
    if totals.answer() == Answer::Invalid {
        return false;
    }

    let Evidence {
        broken_operations, ..
    } = &totals.evidence;
    if totals.evidence.has(&NO_FRESH_COPY)
        && totals.operations.ok == 0
        && totals.operations.total() > 0
    {
        return true;
    }
    if broken_operations.is_empty() {
        return false;
    }

    let is_broken = |row: &Row| match &row.obligation {
        Obligation::Operation { any_of, .. } => {
            any_of.iter().any(|it| broken_operations.contains(it))
        }
        _ => false,
    };
    let described = Vec::from_iter(subjects.iter().map(|it| it.describe()));
    let rows = of_sweep(subjects, &described, totals);
    rows.iter()
        .any(|row| is_broken(row) && row.need == Need::Required && !row.is_met())
}

/// Returns the rows of a sweep over these subjects, most important first.
pub(crate) fn of_sweep(
    subjects: &[&dyn Subject],
    described: &[Description],
    totals: &Totals,
) -> Vec<Row> {
    let mut rows = Vec::new();
    let checks_history = described.iter().all(|subject| subject.claim.is_none());
    if checks_history {
        let attempts = Cause::Attempts {
            outcomes: totals.operations,
            is_optional: false,
        };
        let success = Row::new(Obligation::Success, Need::Required, totals.operations.ok);
        rows.push(success.or_because(attempts));
        // Nothing else can be met then.
        if totals.operations.ok == 0 {
            return rows;
        }
    }

    // Only complete runs have coverage.
    let has_complete_run = totals
        .coverage
        .values()
        .any(|it| *it != Coverage::default());
    if !has_complete_run && totals.evidence.has_limit(&known_failure_ended_run()) {
        rows.push(Row::new(Obligation::CompleteRun, Need::Required, 0));
        return rows;
    }

    let planned = Vec::from_iter(described.iter().flat_map(|it| &it.obligations));
    rows.extend(of_evidence(&planned, &totals.evidence));
    for (subject, description) in subjects.iter().zip(described) {
        // Most coverage is measured by the clients' operations, so it means nothing if those are not checked.
        let covered = of_workload(*subject, description, totals).into_iter();
        rows.extend(covered.filter(|row| checks_history || row.obligation == Obligation::Leader));
        let declared = description.obligations.iter();
        rows.extend(declared.filter_map(|it| of_plan(it, description, totals)));
    }
    if let Some(subject) = described.first() {
        rows.extend(of_disk_faults(subject, totals));
    }
    if described.iter().any(|subject| subject.has_faults) {
        let count = totals.injected_faults().values().sum();
        if count == 0 {
            rows.retain(|row| row.obligation.topic() != Obligation::AnyFault.topic());
        }
        rows.push(of_any_fault(count, totals));
    }
    explain_stops(&mut rows, &totals.evidence);
    explain_idle_faults(&mut rows, described, &totals.evidence);
    resolve_needs(&mut rows, described, &totals.evidence);
    if totals.runs >= THOROUGH_RUNS
        && let Some(subject) = described.last()
    {
        rows.extend(subject.rare_probes.iter().map(|name| {
            let probe = Obligation::Probe {
                name: (*name).to_owned(),
            };
            Row::new(probe, Need::Required, totals.hits(name))
        }));
    }

    // Several subjects may have the same obligation.
    let mut distinct = Vec::new();
    for row in rows {
        if !distinct.contains(&row) {
            distinct.push(row);
        }
    }
    distinct
}

/// Opens the rows that some run has missed, and decides which promises prevent a pass.
fn resolve_needs(rows: &mut [Row], subjects: &[Description], evidence: &Evidence) {
    // A search adds runs for the faults that it has not drawn. A fault that was drawn in vain would be so again.
    let is_search = subjects.iter().any(|it| it.sampling == Sampling::Search);
    let has_spared_nodes = evidence.effect(Effect::FaultsLimited) > Some(0);

    for row in rows {
        if row.need == Need::Promised {
            let is_required =
                is_search || has_spared_nodes || matches!(row.cause(), Cause::NoEffect(_));
            row.need = if is_required {
                Need::Required
            } else {
                Need::Reported
            };
        }

        let seed = evidence
            .missed
            .find(&row.obligation)
            .filter(|_| row.is_met());
        *row = row.clone().unless(seed.map(Cause::MissedBy));
    }
}

/// Returns the row that requires a fault. A partition that has blocked nothing is not in the `count`.
fn of_any_fault(count: u64, totals: &Totals) -> Row {
    let faults = totals.coverage.values().flat_map(|it| it.faults.values());
    let lacks_stake = faults.map(|it| it.at_stake.unwrap_or(1)).max() == Some(0);

    let row = Row::new(Obligation::AnyFault, Need::Required, count);
    if count > 0 && lacks_stake {
        row.unless(Some(coverage::nothing_at_stake("fault")))
    } else if totals.evidence.effect(Effect::MessagesBlocked) == Some(0) {
        row.or_because(Cause::NothingBlocked)
    } else {
        row
    }
}

/// Gives the rows that lack a fault their cause, if the fault knows why it had no effect.
fn explain_idle_faults(rows: &mut [Row], subjects: &[Description], evidence: &Evidence) {
    let faults = subjects.first().map_or_default(|it| it.server_faults);
    let idle = faults
        .without_effect(&evidence.effects)
        .map(|(family, why)| (family, why.to_owned()));
    for (family, why) in idle.chain(subjects.iter().flat_map(Description::impossible_faults)) {
        let is_about_it = |row: &&mut Row| match &row.obligation {
            Obligation::Fault { name } => name == family || name.split(':').next() == Some(family),
            other => *other == Obligation::AnyFault,
        };
        for row in rows.iter_mut().filter(is_about_it) {
            *row = row.clone().or_because(Cause::NoEffect(why.clone()));
        }
    }
}

/// Gives the rows that lack graceful stops their cause, if stops were injected but timed out. More seeds would not help.
fn explain_stops(rows: &mut [Row], evidence: &Evidence) {
    if evidence.stop_timeouts.is_empty() {
        return;
    }

    let name = STOP.to_owned();
    let lacking = [Obligation::AnyFault, Obligation::Fault { name }];
    for row in rows
        .iter_mut()
        .filter(|row| lacking.contains(&row.obligation))
    {
        *row = row.clone().or_because(Cause::StopsTimedOut);
    }
}

/// Returns the rows of a subject's workload. Only some seeds run a sampled subject, so it need not have run.
fn of_workload(subject: &dyn Subject, description: &Description, totals: &Totals) -> Vec<Row> {
    let name = description.workload().name;
    let covered = totals.coverage.get(name);
    let mut rows = Vec::new();
    if !description.is_sampled() {
        let name = name.to_owned();
        let count = u64::from(covered.is_some());
        rows.push(Row::new(
            Obligation::Workload { name },
            Need::Required,
            count,
        ));
    }
    if let Some(covered) = covered {
        let describe_node = |seed, node| subject.describe_node(seed, node);
        let (demands, planned) = (&description.demands, &description.obligations);
        rows.extend(coverage::rows(covered, demands, planned, &describe_node));
    }
    rows
}

/// Returns the row of an obligation that a subject lists, if it is counted in the totals and applies to these runs.
fn of_plan(
    (obligation, need): &(Obligation, Need),
    description: &Description,
    totals: &Totals,
) -> Option<Row> {
    let evidence = &totals.evidence;
    let is_search = description.sampling == Sampling::Search;
    let (need, count) = match obligation {
        // `coverage` and `of_evidence` count these.
        Obligation::Node { .. }
        | Obligation::Operation { .. }
        | Obligation::Fault { .. }
        | Obligation::DiskWrites => return None,
        _ if events::is_about_events(obligation) => return None,
        Obligation::Installation if evidence.effect(Effect::PowerFailures).unwrap_or(0) == 0 => {
            return None;
        }

        Obligation::FinalOperations => {
            let nodes = totals
                .coverage
                .get(description.workload().name)?
                .nodes
                .values();
            let is_excused = evidence.has(&OPERATOR_NEEDED);
            let need = if is_excused { Need::Listed } else { *need };
            (need, nodes.map(|node| node.last.ok).sum())
        }
        Obligation::OutputProperty { name } => (*need, totals.exercises(name)),
        Obligation::Probe { name } => (*need, totals.hits(name)),
        Obligation::PowerFailure => (*need, evidence.effect(Effect::PowerFailures).unwrap_or(0)),
        Obligation::Wipe => (*need, evidence.effect(Effect::DisksWiped).unwrap_or(0)),
        // Only the warm runs of a search write large values, and wait for timers.
        Obligation::LargeValue | Obligation::Timer { .. }
            if !(is_search && description.can_warm_up) =>
        {
            (Need::Reported, evidence.counts.get(obligation))
        }
        _ => (*need, evidence.counts.get(obligation)),
    };
    Some(Row::new(obligation.clone(), need, count))
}

/// Returns the rows that need nothing but the evidence of runs: those of disks, events and assertions, and those that
/// the runs have added to the `planned` ones.
pub(super) fn of_evidence(planned: &[&(Obligation, Need)], evidence: &Evidence) -> Vec<Row> {
    let is_planned = |obligation: &Obligation| planned.iter().any(|it| it.0 == *obligation);
    let mut rows = Vec::new();

    // Without a power failure, nothing depends on the disk model.
    let writes = Obligation::DiskWrites;
    let has_disks = is_planned(&writes) || evidence.counts.iter().any(|it| *it.0 == writes);
    if has_disks && evidence.effect(Effect::PowerFailures) > Some(0) {
        let count = evidence.counts.get(&writes);
        rows.push(Row::new(writes, Need::Required, count));
    }

    let of_runs = evidence.counts.iter().map(|it| it.0);
    let of_events = planned.iter().map(|it| &it.0).chain(of_runs);
    rows.extend(events::rows(
        evidence.events.as_deref(),
        of_events.filter(|it| events::is_about_events(it)),
        &evidence.counts,
    ));

    for (obligation, count) in evidence.counts.iter() {
        let is_counted =
            *obligation == Obligation::DiskWrites || events::is_about_events(obligation);
        if !is_counted && !is_planned(obligation) {
            // An idle worker may be a standby, a new member may still be catching up, and a primary may be fixed.
            let need = match obligation {
                Obligation::Worker { .. }
                | Obligation::NewMemberUpdated
                | Obligation::Failover
                | Obligation::CalmStop { .. } => Need::Reported,
                // Other rows judge what has worked in no run.
                Obligation::ReplicaEntries { .. } | Obligation::FinalMemberChange if count == 0 => {
                    Need::Listed
                }
                _ => Need::Required,
            };
            rows.push(Row::new(obligation.clone(), need, count));
        }
    }
    rows
}

/// Returns a row for each assertion that must hold in some run.
pub(crate) fn of_assertions(evidence: &Evidence) -> impl Iterator<Item = Row> {
    let due = evidence.assertions.iter().filter(|it| it.is_due());
    due.map(|assertion| {
        let message = assertion.message.clone();
        let count = assertion.held.runs;
        Row::new(Obligation::Assertion { message }, Need::Required, count)
    })
}

/// Returns the rows for the power failures and wipes that were selected by name. Coverage counts both as kills.
fn of_disk_faults(subject: &Description, totals: &Totals) -> Vec<Row> {
    let rows = subject.demands.families.iter().filter_map(|family| {
        let (obligation, effect) = if family.needs.contains(&Capability::Wipe) {
            (Obligation::Wipe, Effect::DisksWiped)
        } else if family.has_power_failures() {
            (Obligation::PowerFailure, Effect::PowerFailures)
        } else {
            return None;
        };
        // A subject that injects its own faults does not measure their effects.
        let count = totals.evidence.effect(effect)?;
        Some(Row::new(obligation, Need::Required, count))
    });
    rows.collect()
}

/// Returns the rows for the cluster properties of a simulation, and for the probes of its workloads.
pub(super) fn of_properties(subjects: &[Description], totals: &Totals, need: Need) -> Vec<Row> {
    let properties = subjects.iter().take(1).flat_map(|it| it.properties);
    let properties = properties.map(|info| {
        let (id, name) = (info.id.to_owned(), info.name.to_owned());
        let count = totals.exercises(info.id);
        Row::new(Obligation::ClusterProperty { id, name }, need, count)
    });

    let is_fixed = |workload: &str| subjects.iter().any(|it| it.workload().name == workload);
    let probes = totals.probes.iter().filter(|it| is_fixed(it.0.0));
    let probes = probes.map(|((workload, name), runs)| {
        let (workload, name) = ((*workload).to_owned(), (*name).to_owned());
        Row::new(Obligation::WorkloadProbe { workload, name }, need, *runs)
    });
    properties.chain(probes).collect()
}

/// Returns the row of a kept failure, unless it has failed again, or does not belong to this test. An accepted failure
/// has one only if its run has no verdict, because that may hide a new failure.
pub(super) fn of_kept(kept: &Standing) -> Option<Row> {
    let is_cut_short = kept.evidence.has_limit(&known_failure_ended_run());
    let is_undecided = matches!(kept.state, State::Undecided { .. }) && !is_cut_short;
    if kept.accepted.is_some() && !is_undecided {
        return None;
    }

    let (runs, cause) = match &kept.state {
        State::Skipped | State::Fails | State::FailsDifferently => return None,
        State::SeedPasses => (1, Cause::NoEvidence),
        State::Passes { runs, .. } => (*runs as u64, Cause::NoEvidence),
        State::NotRun { lacks } => (0, Cause::NotRun(lacks.clone())),
        State::Undecided { why } => (0, Cause::Undecided(why.clone())),
        State::NotTriggered { .. } => (0, Cause::TriggerNotReached),
        State::NotRecovered { node } => (0, Cause::NotRecovered(node.to_string())),
    };
    let id = kept.id.clone();
    Some(Row::new(Obligation::Kept { id }, Need::Required, runs).or_because(cause))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::nemesis::Selection;
    use crate::plan::workload::Entry;
    use crate::run::coverage::Demands;

    #[test]
    fn plain_kills_do_not_stand_for_power_failures_or_wipes() {
        let open = |faults: &str, count| {
            let demands = Demands {
                families: faults.parse::<Selection>().unwrap().families(),
                ..Demands::of_simulation(Entry::find("register").unwrap())
            };
            let mut totals = Totals::default();
            totals.evidence.count(Effect::PowerFailures, count);
            totals.evidence.count(Effect::DisksWiped, count);
            let rows = of_disk_faults(&Description::new("test", demands), &totals);
            rows.iter().filter(|row| !row.is_met()).count()
        };
        assert_eq!(open("kill,disk,wipe", 0), 2);
        assert_eq!(open("kill,disk,wipe", 1), 0);
        assert_eq!(open("kill,disk:slow", 0), 0);
    }

    #[test]
    fn a_sweep_that_ends_early_is_open_whatever_ended_it() {
        let mut totals = Totals::default();
        (totals.runs, totals.valid) = (4, 4);
        let is_met = |finish, requested| of_runs(&totals, finish, requested).map(|it| it.is_met());
        assert_eq!(is_met(Finish::Budget, Some(1_000)), Some(false));
        assert_eq!(is_met(Finish::Complete, Some(1_000)), Some(false));
        assert_eq!(is_met(Finish::Budget, Some(4)), Some(true));
        assert_eq!(is_met(Finish::Budget, None), None);
    }

    #[test]
    fn a_disk_model_that_reports_nothing_leaves_its_obligation_open() {
        let planned = [&(Obligation::DiskWrites, Need::Required)];
        let met = |evidence: &Evidence| {
            Vec::from_iter(of_evidence(&planned, evidence).iter().map(Row::is_met))
        };
        let mut evidence = Evidence::default();
        assert!(met(&evidence).is_empty());

        evidence.count_power_failure(0);
        assert_eq!(met(&evidence), [false]);

        evidence.counts.add(Obligation::DiskWrites, 3);
        assert_eq!(met(&evidence), [true]);
    }
}
