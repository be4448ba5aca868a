//! Searches for a smaller run that fails for the same reason, for failures whose steps cannot be left out.
//!
//! For example, seed 7 with five nodes and 150 operations is not live. With seed 9, three nodes fail as well, and so do
//! 37 operations, one client, and `kill` alone. If anything is reduced further, none of 32 seeds fails. So this run is
//! reported.
//!
//! The search is greedy. It reduces one thing at a time, and keeps the smaller plan if one of its seeds fails in the
//! same way. With a smaller plan, a seed gives a completely different run, so the result is not a part of the original
//! run. Fields of the configuration that the seed had drawn are kept at first, and then reset to their defaults one by
//! one.

use std::cell::Cell;
use std::ops::ControlFlow;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tribunal_engine::investigate::finding::SmallerRun;
use tribunal_engine::judge::RunResult;
use tribunal_engine::plan::nemesis::{FAMILIES, Selection};
use tribunal_engine::search::sweep::{Options, sweep};
use tribunal_engine::subject::Subject;
use tribunal_engine::subject::shrinking::Budget;

use crate::plan::Plan;
use crate::runner::runner;

/// After how many runs the search ends.
const RUNS_MAX: usize = 10_000;

/// After how long a run is stopped and counts as one that does not fail.
const RUN_LIMIT: Duration = Duration::from_secs(10);

/// How many seeds are tried for each smaller plan, beginning with that of the failure.
const SEEDS_TRIED: u64 = 32;

/// Searches for a smaller run that fails in the same way as a recorded one. Returns its size and its outcomes,
/// with a trace. When the budget ends, returns the smallest run so far.
pub(crate) fn smaller(
    plan: &Plan,
    outcomes: &RunResult,
    Budget { work_max, stop, .. }: Budget<'_>,
) -> Option<(SmallerRun, RunResult)> {
    let first = with_drawn_fields(plan, outcomes);
    let mut smallest: Option<(Plan, u64)> = None;
    let mut tried = 0;
    let is_over = |tried| tried >= RUNS_MAX || stop();
    let events_left = Cell::new(work_max);

    loop {
        let best = smallest.as_ref().map_or(&first, |(plan, _)| plan);
        let mut candidates = smaller_plans(best, plan);
        // Some plans are impossible: a value that was drawn for five nodes may not fit three.
        candidates.retain(|candidate| runner(candidate.protocol).check(candidate).is_ok());

        let mut in_time = candidates
            .into_iter()
            .take_while(|_| events_left.get() > 0 && !stop());
        let failing = in_time.find_map(|candidate| {
            let seed = failing_seed(&candidate, outcomes, |events| {
                tried += 1;
                events_left.set(events_left.get().saturating_sub(events));
                is_over(tried)
            });
            Some((candidate, seed?))
        });
        if failing.is_none() {
            break;
        }
        // The first plan that fails is kept, and is reduced further.
        smallest = failing;
    }

    let (plan, seed) = smallest?;
    let minimal = events_left.get() > 0 && !is_over(tried);
    let mut smaller = plan.run(seed, true, &|| false);
    let trace = smaller.trace.as_mut()?;
    trace.header.command = Some(plan.command(seed));
    let from = outcomes.trace.as_ref()?.end.steps;
    // Even with fewer nodes or faults, a run may be longer.
    if trace.end.steps >= from {
        return None;
    }
    let size = format!(
        "nodes {}, operations {}, clients {}, faults {}",
        plan.nodes, plan.options.operations, plan.options.concurrency, plan.nemesis
    );
    let run = SmallerRun {
        from,
        to: trace.end.steps,
        size,
        seed,
        tried,
        minimal,
        command: plan.command(seed),
    };
    Some((run, smaller))
}

/// Runs the seeds of a plan. Returns the seed with the fewest events among those that fail like `like`. `is_over` is
/// called with the number of events of each run, and can end the search.
fn failing_seed(
    plan: &Plan,
    like: &RunResult,
    mut is_over: impl FnMut(u64) -> bool,
) -> Option<u64> {
    let seeds = like.seed..like.seed.saturating_add(SEEDS_TRIED);
    let mut failing = Vec::new();
    sweep(
        &[plan],
        &Options::of(seeds, RUN_LIMIT),
        &AtomicBool::new(false),
        &mut |ended, _| {
            if let Ok(outcomes) = &ended.outcomes
                && outcomes.violated == like.violated
                && outcomes.stats.events < like.stats.events
            {
                failing.push((outcomes.stats.events, outcomes.seed));
            }
            if is_over(ended.outcomes.as_ref().map_or(0, |run| run.stats.events)) {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        },
    );

    // If time ran out, there may be a smaller one, but this one is already smaller than the original.
    failing.into_iter().min().map(|(_, seed)| seed)
}

/// Fixes the configuration that the seed had drawn, so that it stays the same when the faults change.
fn with_drawn_fields(plan: &Plan, outcomes: &RunResult) -> Plan {
    let mut plan = plan.clone();
    let header = outcomes.trace.as_ref().map(|trace| &trace.header);
    // If the protocol has steps, the header has the configuration among other fields of the setup.
    let config = header.map(|header| header.config.get("config").unwrap_or(&header.config));
    let fields = config.and_then(|config| config.as_object());
    for (name, value) in fields.into_iter().flatten() {
        // These two have their own flags.
        let has_flag = ["nodes", "bugs"].contains(&name.as_str());
        if !has_flag && !plan.set.iter().any(|(field, _)| field == name) {
            plan.set.push((name.clone(), value.to_string()));
        }
    }
    plan
}

/// Lists selections of at most two families that are smaller than this one, smallest first.
fn fewer_faults(selection: &Selection) -> Vec<Selection> {
    let families = match selection {
        Selection::None => return Vec::new(),
        Selection::Families(families) => families.clone(),
        Selection::All | Selection::Swarm => FAMILIES.iter().collect(),
    };
    let ones = families.iter().map(|one| vec![*one]);
    let pairs = families.iter().enumerate().flat_map(|(index, one)| {
        let others = families[index + 1..].iter();
        others.map(move |other| vec![*one, *other])
    });
    let fewer = ones
        .chain(pairs)
        .filter(|fewer| fewer.len() < families.len());
    let fewer = fewer.map(Selection::Families);
    [Selection::None].into_iter().chain(fewer).collect()
}

/// Lists smaller counts, smallest first: 150 gives 1, 37, 75, 112 and 149.
fn smaller_counts(count: usize) -> Vec<usize> {
    let mut counts = vec![
        1,
        count / 4,
        count / 2,
        count * 3 / 4,
        count.saturating_sub(1),
    ];
    counts.retain(|smaller| (1..count).contains(smaller));
    counts.dedup();
    counts
}

/// Lists plans that are smaller in one way. `first` is the plan of the original run, whose fields stay.
fn smaller_plans(plan: &Plan, first: &Plan) -> Vec<Plan> {
    let mut plans = Vec::new();
    let mut add = |change: &dyn Fn(&mut Plan)| {
        let mut smaller = plan.clone();
        change(&mut smaller);
        plans.push(smaller);
    };

    for nemesis in fewer_faults(&plan.nemesis) {
        add(&|plan| plan.nemesis = nemesis.clone());
    }

    for nodes in 3..plan.nodes {
        add(&|plan| plan.nodes = nodes);
    }
    for concurrency in smaller_counts(plan.options.concurrency) {
        add(&|plan| plan.options.concurrency = concurrency);
    }

    for operations in smaller_counts(plan.options.operations) {
        add(&|plan| plan.options.operations = operations);
    }
    let drawn = plan.set.iter().filter(|field| !first.set.contains(field));
    for field in drawn {
        // With the faults `swarm`, each seed draws a field that is not set.
        if !matches!(plan.nemesis, Selection::Swarm) {
            add(&|plan| plan.set.retain(|kept| kept != field));
        }
    }
    plans
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn smaller_counts_and_selections_begin_with_the_smallest() {
        assert_eq!(smaller_counts(150), [1, 37, 75, 112, 149]);
        assert_eq!(smaller_counts(2), [1]);
        assert!(smaller_counts(1).is_empty());
        let names = |selection| -> Vec<String> {
            let fewer = fewer_faults(&selection);
            fewer.iter().map(ToString::to_string).collect()
        };
        assert!(names(Selection::None).is_empty());
        assert!(names(Selection::Swarm).contains(&"kill,pause".to_owned()));
        let pair = "kill,pause".parse().expect("these are families");
        assert_eq!(names(pair), ["none", "kill", "pause"]);
    }
}
