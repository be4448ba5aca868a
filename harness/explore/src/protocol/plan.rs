//! Chooses the searches of a built-in protocol. Its recommended ones are hand-written, and have these rounds:
//!
//! | round | from the initial state | deep states |
//! |---|---|---|
//! | 1 | each small search, up to 2,000 states | 20 |
//! | 2 | those that were not completed, up to 32,000 states or their own limit; those aimed at a harm; the default search | 80 |
//! | later, with `--budget` | those that were not completed, four times as far; the large searches; and each completed one, one step wider | four times as many |
//!
//! A small search may show only that a rule is broken: a leader commits an entry of an earlier term. The aimed searches
//! then look for the harm that follows: a committed entry is lost.

use std::path::Path;

use tribunal_checkers::properties::step_rules;
use tribunal_exploration::Budget;
use tribunal_protocols::explored::SearchPreset;
use tribunal_protocols::registry::Protocol;
use tribunal_report::exit::Failure;
use tribunal_simulator::explore::plan::{Growth, Name, Plan, Series};
use tribunal_simulator::explore::properties_of;
use tribunal_simulator::runner::runner;

use crate::options::{Options, SearchOrder};

/// The most states of a small search in the first two rounds.
const STATES: [usize; 2] = [2_000, 32_000];

/// The factor by which the limit of states grows in each later round.
const GROWTH: usize = 4;

/// A state counts this many times if a cluster is simulated from it.
const FINALLY_COST: usize = 4;

/// The default number of deep states.
const DEEP_STATES: usize = 100;

/// The limit of states of a search with broken exchanges, and the same if a cluster is simulated from each.
const BROKEN_STATES: usize = 300_000;
const BROKEN_STATES_WITH_FINALLY: usize = 2_000;

/// Returns the recommended searches.
pub(super) fn recommended(options: &Options, protocol: &'static Protocol) -> Result<Plan, Failure> {
    let (small, aimed) = small_searches(options, protocol)?;
    let mut series = small;
    series.extend(aimed.iter().cloned().map(|it| Series {
        first_round: 2,
        ..it
    }));

    // The first large search is the default one. The others need a budget.
    let large = runner(protocol).grid();
    if let Some(default) = options.recommended(protocol, &large[0])? {
        let main = Series::main(default.request(protocol)?, default.options()?);
        series.push(Series {
            name: Some(name_of(&large[0])),
            first_round: 2,
            ..main
        });
    }
    for preset in large.iter().skip(1).filter(|_| options.budget.is_some()) {
        let side = side_search(options, protocol, preset)?;
        series.extend(side.map(|(side, _)| Series {
            first_round: 3,
            allowances: vec![GROWTH * STATES[1]],
            ..side
        }));
    }

    let mut plan = Plan {
        series,
        aimed,
        deep_states: vec![0; STATES.len()],
        growth: options.budget.map(|_| GROWTH),
        is_time_per_turn: options.budget.is_none(),
        breaks: &[],
        checks_bounds: false,
        ..Plan::empty(options.request(protocol)?)
    };
    plan.require_deep_states(options.deep_states.unwrap_or(DEEP_STATES));
    Ok(plan)
}

/// Returns the search that the user has described, or the default one with the user's bounds. That is `main`.
pub(super) fn one_search(
    options: &Options,
    main: &Options,
    protocol: &'static Protocol,
    run_folder: Option<&Path>,
) -> Result<Plan, Failure> {
    let grains = if options.may_coarsen() {
        main.clone().coarser_and_coarser()
    } else {
        vec![main.clone()]
    };
    let mut requests =
        Result::<Vec<_>, _>::from_iter(grains.iter().map(|it| it.request(protocol)))?;

    let mut plan = Plan::fixed(requests.remove(0), main.options_with_storage(run_folder)?);
    plan.request = main.request(protocol)?;
    plan.series[0].growth = Growth::Main(requests);
    plan.require_deep_states(options.deep_states.unwrap_or(0));
    plan.checks_bounds = !options.has_no_bounds();

    let states = main
        .finally
        .as_ref()
        .map_or(BROKEN_STATES, |_| BROKEN_STATES_WITH_FINALLY);
    plan.broken_states = states..=states;
    plan.breaks = if main.bounds.breaks.is_some() {
        &[]
    } else {
        &[1, Budget::ANY_BREAKS]
    };

    // One more fault must not hide what the small searches find without it.
    if options.varies_default_search() && !options.long.is_wanted() {
        let (small, aimed) = small_searches(options, protocol)?;
        let at_once = small.into_iter().chain(aimed.clone()).map(|it| Series {
            growth: Growth::Side { must_answer: false },
            allowances: Vec::from_iter(it.allowances.last().copied()),
            ..it
        });
        plan.series.splice(..0, at_once);
        plan.aimed = aimed;
        plan.is_time_per_turn = options.budget.is_none();
    }
    Ok(plan)
}

/// Returns the small searches: the plain ones, and those that are aimed at a harm.
fn small_searches(
    options: &Options,
    protocol: &'static Protocol,
) -> Result<(Vec<Series>, Vec<Series>), Failure> {
    let (mut plain, mut aimed) = (Vec::new(), Vec::new());
    for preset in runner(protocol).quick() {
        match side_search(options, protocol, preset)? {
            Some((series, true)) => aimed.push(series),
            Some((series, false)) => plain.push(series),
            None => {}
        }
    }
    Ok((plain, aimed))
}

/// Prepares a recommended search, unless its properties are off or it does not fit the user's bounds. Also returns whether
/// it is aimed at a harm.
fn side_search(
    options: &Options,
    protocol: &'static Protocol,
    preset: &'static SearchPreset,
) -> Result<Option<(Series, bool)>, Failure> {
    let Some(mut search) = options.recommended(protocol, preset)? else {
        return Ok(None);
    };
    let enabled = properties_of(
        protocol.name,
        search.request(protocol)?.properties.as_deref(),
    );
    let enabled = enabled.map_err(Failure::usage)?;
    let is_on = |id: &str| enabled.iter().any(|info| info.id == id);

    // Only the step rules judge a local read.
    if search.operations().any(|it| it.starts_with("local-read")) && !is_on(step_rules::INFO.id) {
        return Ok(None);
    }

    // An aimed search fits its limit of states only with its own properties.
    let written = Options::of_words(protocol.name, preset.flags)?;
    let own_limit = written
        .max_states
        .filter(|_| written.strategy != SearchOrder::Random);
    let (allowances, is_aimed) = match own_limit {
        Some(limit) if written.properties.is_empty() => (vec![STATES[0], limit], false),
        Some(limit) if written.properties.iter().all(|id| is_on(id)) => {
            search.properties = written.properties;
            (vec![limit], true)
        }
        _ => (STATES.into(), false),
    };

    search.max_states = options.max_states;
    let cost = search.finally.as_ref().map_or(1, |_| FINALLY_COST);
    let mut series = Series {
        name: Some(name_of(preset)),
        growth: Growth::Side { must_answer: true },
        allowances: Vec::from_iter(allowances.iter().map(|states| states / cost)),
        ..Series::main(search.request(protocol)?, search.options()?)
    };
    series.options.by_levels = options.strategy == SearchOrder::Bfs;
    Ok(Some((series, is_aimed)))
}

fn name_of(preset: &SearchPreset) -> Name {
    Name {
        preset: preset.name,
        about: preset.about,
        wider: None,
    }
}
