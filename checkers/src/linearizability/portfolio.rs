//! Runs two exact searches in parallel, and takes the answer of the one that needs fewer states.
//!
//! For example, the search from left to right decides after 900,000 states. Its competitor began when the first had
//! looked at 132,000, and decided after another 50,000 of its own. 182,000 is less than 900,000, so the competitor
//! wins.
//!
//! Both give the same answer, but their evidence may differ, and it must not depend on the speed of the machine. So
//! time is counted in states, as if the two searches took turns. Each stops once the other must have won. The answer is
//! Unknown only if neither decides within its own limit.

use std::cell::RefCell;
use std::ops::RangeInclusive;
use std::thread;

use super::prepared::{Found, Outcome, PreparedCalls, Search, is_final};
use super::race::{PortfolioMember, Race};
use super::wing_gong_lowe::{self, WingGongLowe};

/// For how many calls the competitor has a short first try, and with how many states for each. For fewer calls, both
/// searches take no time. For more, it would need much memory.
const FIRST_CALLS: RangeInclusive<usize> = 300..=20_000;
const FIRST_STATES_PER_CALL: u64 = 3;

/// When the competitor begins: after this many states, plus some for each call. Before that, a second thread is not
/// worth it.
const HEAD_START: u64 = 100_000;
const HEAD_START_PER_CALL: u64 = 32;

/// The most states that the competitor looks at, plus some for each call. It finds an order soon or not at all.
const RIVAL_STATES: u64 = 300_000;
const RIVAL_STATES_PER_CALL: u64 = 4;

/// Returns after how many states the competitor begins, for this number of calls.
fn head_start(calls: usize) -> u64 {
    HEAD_START + HEAD_START_PER_CALL * calls as u64
}

/// Decides, with a competitor if it takes long.
pub(super) fn decide(mut search: Search<'_>) -> Found {
    if let Some(found) = first_try(&mut search) {
        return found;
    }

    let starts_at = head_start(search.calls.len());
    decide_from(search, starts_at)
}

/// Looks for an order depth first, with hardly any backtracking. Most valid histories of a few clients need no more.
fn first_try(search: &mut Search<'_>) -> Option<Found> {
    let states_max = FIRST_STATES_PER_CALL * search.calls.len() as u64;
    if !FIRST_CALLS.contains(&search.calls.len()) || states_max > search.limits.states_max {
        return None;
    }

    let mut depth_first = WingGongLowe::new(search)?;
    let outcome = depth_first.run(&PortfolioMember::ALONE, states_max);
    matches!(outcome, Outcome::Order(_)).then(|| Found {
        outcome,
        states: depth_first.states(),
        method: wing_gong_lowe::NAME,
    })
}

/// Decides with a competitor that begins after `starts_at` states.
pub(super) fn decide_from(search: Search<'_>, starts_at: u64) -> Found {
    let race = Race::new();
    let first = race.member(0);

    thread::scope(|scope| {
        let running = RefCell::new(None);
        let start = |copy: PreparedCalls, began: u64| {
            let competitor = race.member(began);
            let thread = scope.spawn(move || (compete(copy, competitor), competitor));
            *running.borrow_mut() = Some(thread);
        };
        let mut search = search;
        search.member = first;
        search.challenge = Some((starts_at, Box::new(start)));
        let found = search.decide();
        if is_final(&found.outcome) {
            // From now on, the competitor stops as soon as it can no longer win.
            first.decided(found.states);
        }

        let Some(thread) = running.take() else {
            return found;
        };
        // If this search reached a limit, the competitor continues. If the user wants to stop, it does not.
        if !is_final(&found.outcome) && (search.stop)() {
            race.end();
        }
        let Ok((Some(rival), competitor)) = thread.join() else {
            return found;
        };
        // The thread that ended first depends on the machine. The number of states does not.
        let is_first = competitor.moment(rival.states) < first.moment(found.states);
        if is_final(&rival.outcome) && (is_first || !is_final(&found.outcome)) {
            rival
        } else {
            found
        }
    })
}

/// Runs the competitor, if it can handle these calls.
fn compete(copy: PreparedCalls, member: PortfolioMember<'_>) -> Option<Found> {
    let never = || false;
    let mut search = copy.search(&never);
    // The competitor's memory comes on top of that of the search.
    search.limits.memory_bytes_max /= 4;
    let states_max = RIVAL_STATES + RIVAL_STATES_PER_CALL * search.calls.len() as u64;
    let states_max = states_max.min(search.limits.states_max);
    let mut rival = WingGongLowe::new(&mut search)?;
    let outcome = rival.run(&member, states_max);
    let found = Found {
        outcome,
        states: rival.states(),
        method: wing_gong_lowe::NAME,
    };
    if is_final(&found.outcome) {
        member.decided(found.states);
    }
    Some(found)
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{Invalid, Synthesis, SyntheticModel};

    use super::*;
    use crate::linearizability::model_of;
    use crate::linearizability::partition::calls;
    use crate::linearizability::search;
    use crate::model::CasRegister;
    use crate::request::{CheckRequest, Limits};

    /// Lets both searches race from the beginning over a synthetic history. Returns the result, and that of the first
    /// search alone.
    fn raced(seed: u64, limits: Limits) -> (Found, Found) {
        let synthesis = Synthesis {
            concurrency: 12,
            unique: false,
            crashed: seed % 3,
            invalid: (seed % 2 == 1).then_some(Invalid::Late),
            seed,
            ..Synthesis::new(SyntheticModel::named("cas-register").unwrap(), 300)
        };
        let history = synthesis.history();
        let request = CheckRequest::new("cas-register");
        let model = model_of::<CasRegister>(&request).unwrap();
        let positions: Vec<_> = history.invocations().collect();
        let calls = calls(&model, &history, positions.into_iter());
        let never = || false;
        let new = || search::of(&model, &calls, limits, &never);
        let alone = new().decide();
        (decide_from(new(), 0), alone)
    }

    #[test]
    fn who_wins_is_the_same_every_time_and_so_is_the_answer() {
        let mut winners = std::collections::BTreeSet::new();
        for seed in 0..30 {
            let (found, alone) = raced(seed, Limits::default());
            let is_order = |found: &Found| matches!(found.outcome, Outcome::Order(_));
            assert!(is_final(&found.outcome) && is_final(&alone.outcome));
            assert_eq!(is_order(&found), is_order(&alone), "{seed}");
            for _ in 0..3 {
                assert_eq!(raced(seed, Limits::default()).0, found, "{seed}");
            }
            winners.insert(found.method);
        }
        assert!(
            winners.contains(wing_gong_lowe::NAME) && winners.contains(search::EXACT),
            "{winners:?}"
        );
    }

    #[test]
    fn where_both_reach_their_limits_nobody_knows_every_time() {
        let limits = Limits {
            states_max: 300,
            ..Limits::default()
        };
        let mut undecided = 0;
        for seed in 0..10 {
            let (found, _) = raced(seed, limits);
            undecided += u32::from(!is_final(&found.outcome));
            assert_eq!(raced(seed, limits).0, found, "{seed}");
        }
        assert!(undecided > 0);
    }
}
