//! The figures of a sweep.

use tribunal_checkers::Answer;
use tribunal_engine::conclude::Conclusion;
use tribunal_engine::judge::Operations;
use tribunal_engine::search::totals::Totals;
use tribunal_engine::util::quantity::{counted, grouped};

use super::faults::noun;
use super::{NAMED_MAX, events, never_seen, some_of, untested};
use crate::explain::{labelled, violation_label};
use crate::report::{Fact, Tested, UNTESTED};

/// Returns the counts of what was tested. Empty tables are left out.
pub(super) fn tested(conclusion: &Conclusion) -> Vec<Tested> {
    let totals = &conclusion.totals;
    let faults = totals.injected_faults().into_iter();
    let faults = faults.map(|(name, count)| (noun(name, conclusion.server_faults), count));
    let faults = faults.chain(never_seen::faults(conclusion).into_iter().map(|it| (it, 0)));
    let unreached = never_seen::in_nodes(conclusion)
        .into_iter()
        .map(|it| (it, 0));
    let probes = totals
        .probes
        .iter()
        .map(|((workload, probe), runs)| (format!("{probe} ({workload})"), *runs));

    let table = |label, heading, unit, rows| Tested {
        label,
        heading,
        unit,
        rows,
    };
    let mut tables = vec![
        table(
            "operations",
            "Operations",
            "count",
            named(outcomes(totals.operations)),
        ),
        table("faults", "Fault", "injected", faults.collect()),
        table(
            "probes",
            "Situation that clients saw",
            "runs",
            probes.collect(),
        ),
        table(
            "reached",
            "Situation in the nodes",
            "runs",
            named(reached(totals).chain(unreached)),
        ),
    ];
    tables.retain(|table| !table.rows.is_empty());
    tables
}

/// Names the counts of operations. Those that were not sent are mentioned only if there are any.
fn outcomes(operations: Operations) -> impl Iterator<Item = (&'static str, u64)> {
    let Operations {
        ok,
        fail,
        info,
        unsent,
    } = operations;
    let unsent = (unsent > 0).then_some(("not sent", unsent));
    [("ok", ok), ("failed", fail), ("indeterminate", info)]
        .into_iter()
        .chain(unsent)
}

/// Describes those counts: `477 ok, 0 failed, 4 indeterminate`.
pub fn outcomes_in_words(operations: Operations) -> String {
    let counts = outcomes(operations).map(|(name, count)| format!("{} {name}", grouped(count)));
    Vec::from_iter(counts).join(", ")
}

/// Lists the situations in the nodes that some run has reached.
fn reached(totals: &Totals) -> impl Iterator<Item = (&'static str, u64)> {
    let counts = totals.notes.iter().map(|(name, runs)| (*name, *runs));
    counts.filter(|(_, runs)| *runs > 0)
}

/// Counts what crashes have interrupted.
fn losses(totals: &Totals) -> impl Iterator<Item = (&'static str, u64)> {
    let losses = [
        ("writes not yet synced", totals.writes_lost),
        ("steps cut short by a crash", totals.steps_cut),
    ];
    losses.into_iter().filter(|(_, count)| *count > 0)
}

/// Returns how often each property had something to check.
fn properties(conclusion: &Conclusion, is_wanted: impl Fn(&str) -> bool) -> Vec<(String, u64)> {
    let known = conclusion
        .subjects
        .first()
        .map_or(&[][..], |subject| subject.properties);
    let mut exercised = conclusion.totals.exercised.clone();
    exercised.retain(|id, _| is_wanted(id));
    if known.is_empty() {
        // An audit learns its properties from the logs.
        return exercised
            .iter()
            .map(|(id, count)| (violation_label(id), *count))
            .collect();
    }

    let counts = known
        .iter()
        .filter_map(|info| Some((labelled(info.name, info.id), *exercised.get(info.id)?)));
    counts.collect()
}

/// Returns the best-known of the properties that the runs have exercised.
pub(super) fn best_known(conclusion: &Conclusion) -> Option<&'static str> {
    const CLAIMS: [(&str, &[&str]); 3] = [
        ("log matching", &["log-matching"]),
        ("Paxos safety", &["agreement", "one-value-per-ballot"]),
        ("total order", &["total-order"]),
    ];

    let properties = conclusion.subjects.first()?.properties;
    let is_exercised = |name: &&str| {
        properties
            .iter()
            .any(|it| it.name == *name && conclusion.totals.has_exercised(it.id))
    };
    let (claim, _) = CLAIMS
        .iter()
        .find(|(_, names)| names.iter().all(is_exercised))?;
    Some(claim)
}

/// Says how often the properties had something to check. Of many, only the rarest are named.
pub(super) fn checks(conclusion: &Conclusion) -> Option<Fact> {
    // The properties of protocol events have their own line.
    let coverage = conclusion.totals.evidence.events.as_deref();
    let mut counts = properties(conclusion, |id| !events::has_checked(coverage, id));
    counts.sort_by_key(|(_, count)| *count);
    let (named, others) = counts.split_at(counts.len().min(NAMED_MAX));
    let mut parts: Vec<_> = named
        .iter()
        .map(|(name, count)| format!("{name} {}", counted(*count, "time")))
        .collect();

    let (idle, used) = others.split_at(others.partition_point(|(_, count)| *count == 0));
    if !idle.is_empty() {
        parts.push(format!("{} more never", idle.len()));
    }
    if let Some((_, least)) = used.first() {
        parts.push(format!(
            "{} more at least {}",
            used.len(),
            counted(*least, "time")
        ));
    }
    (!parts.is_empty()).then(|| Fact::new("checked", parts.join(", ")))
}

/// Names the properties that never had anything to check.
pub(super) fn unchecked(conclusion: &Conclusion) -> Option<Fact> {
    let known = conclusion.subjects.first()?.properties.iter();
    let idle = known.filter(|info| conclusion.totals.exercised.get(info.id) == Some(&0));
    let names = Vec::from_iter(idle.map(|info| info.name.to_owned()));

    let text = format!("no run exercised {}", some_of(&names));
    (!names.is_empty()).then(|| Fact::new(UNTESTED, text))
}

fn named<N: AsRef<str>>(counts: impl IntoIterator<Item = (N, u64)>) -> Vec<(String, u64)> {
    counts
        .into_iter()
        .map(|(name, count)| (name.as_ref().to_owned(), count))
        .collect()
}

/// Lists the figures. Those that do not apply to the subject are left out.
pub(super) fn of(conclusion: &Conclusion) -> Vec<Fact> {
    let totals = &conclusion.totals;
    let in_line = |rows: Vec<(String, u64)>| {
        let counts = rows.iter();
        let counts = counts.map(|(name, count)| format!("{name} {}", grouped(*count)));
        Vec::from_iter(counts).join(", ")
    };
    // Missing coverage does not matter once there is a failure.
    let missing = conclusion
        .untested
        .iter()
        .filter(|_| conclusion.answer() != Answer::Invalid);

    let facts = [
        ("workloads", workloads(totals)),
        ("operations", outcomes_in_words(totals.operations)),
        ("crashes", in_line(named(losses(totals)))),
        ("probes", probes(totals)),
        ("reached", in_line(named(reached(totals)))),
        ("properties", in_line(properties(conclusion, |_| true))),
        ("example", example(totals)),
        ("determinism", determinism(conclusion)),
        (UNTESTED, Vec::from_iter(missing.map(untested)).join("; ")),
        ("messages", messages(totals)),
        ("speed", speed(conclusion)),
    ];
    let facts = facts.into_iter().filter(|(_, text)| !text.is_empty());
    facts.map(|(label, text)| Fact::new(label, text)).collect()
}

/// Lists the workloads, if several have run.
fn workloads(totals: &Totals) -> String {
    let names = totals.coverage.keys().filter(|_| totals.coverage.len() > 1);
    Vec::from_iter(names.copied()).join(", ")
}

fn probes(totals: &Totals) -> String {
    let Some(((workload, probe), runs)) = totals.probes.iter().min_by_key(|(_, runs)| **runs)
    else {
        return String::new();
    };
    let hit = totals.probes.values().filter(|runs| **runs > 0).count();
    format!(
        "{hit} of {} hit; rarest: “{probe}” of {workload} ({})",
        totals.probes.len(),
        counted(*runs, "run")
    )
}

/// Quotes the checker on the first valid run.
fn example(totals: &Totals) -> String {
    let example = totals.example.as_ref();
    example.map_or_else(String::new, |(run, sentences)| {
        format!("seed {}: {}", run.seed, sentences.join("\n"))
    })
}

fn determinism(conclusion: &Conclusion) -> String {
    let totals = &conclusion.totals;
    if !conclusion.is_repeatable {
        return "not checked: runs in real time cannot be repeated".to_owned();
    }
    if totals.repeated() == 0 {
        return "no seed was run twice".to_owned();
    }

    let mut text = format!("{} run twice", counted(totals.repeated(), "seed"));
    if totals.repeated_other > 0 {
        text += &format!(", {} on both runtimes", grouped(totals.repeated_other));
    }
    match totals.differing.len() {
        0 => text + ": identical",
        differing => format!("{text}: {differing} differed"),
    }
}

/// Returns the average number of messages between nodes, if the subject counts them.
pub(super) fn messages_per_operation(totals: &Totals) -> Option<String> {
    let each = totals.packets_between_nodes as f64 / totals.operations.total().max(1) as f64;
    (totals.packets_between_nodes > 0)
        .then(|| format!("{each:.1} messages between nodes per operation"))
}

fn messages(totals: &Totals) -> String {
    let counts = [
        totals.packets,
        totals.packets_lost,
        totals.packets_duplicated,
    ];
    if counts == [0; 3] {
        return String::new();
    }
    let [delivered, lost, duplicated] = counts.map(grouped);
    format!("{delivered} delivered, {lost} lost, {duplicated} duplicated")
}

fn speed(conclusion: &Conclusion) -> String {
    let (totals, seconds) = (&conclusion.totals, conclusion.elapsed.as_secs_f64());
    let mut parts = Vec::new();
    if conclusion.is_repeatable {
        parts.push(format!(
            "{} s simulated",
            grouped(totals.simulated_us / 1_000_000)
        ));
    }
    if seconds > 0.0 {
        parts.push(format!("{:.1} runs/s", totals.runs as f64 / seconds));
        parts.push(format!(
            "{} messages/s",
            grouped((totals.packets as f64 / seconds) as u64)
        ));
    }
    parts.join(", ")
}
