//! Laws that hold for stores with random roles, timers, limits and errors, under random schedules.

use tribunal_checkers::Answer;
use tribunal_core::draw::{Domain, Draw};
use tribunal_histories::{NodeId, NodeSet};

use super::audit::{Audit, ORDERS, Orders, verdict_of};
use super::store::{Followers, Habits, Mistake};

/// The largest share of correct stores that may be unknown, so that no law holds by never deciding.
const UNKNOWN_PERCENT_MAX: u64 = 3;

fn seeds() -> u64 {
    if std::env::var_os("FULL_VOLUME").is_some() {
        10_000
    } else {
        400
    }
}

fn draw(seed: u64) -> Draw {
    Draw::keyed(seed, Domain::Swarm, 0, 0)
}

/// Draws a correct store, and faults for it.
fn correct(draw: &mut Draw) -> Audit {
    let (voters, has_orders) = (*draw.pick(&[1, 3, 3, 5]), draw.below(3) == 0);
    let followers = *draw.pick(&[
        Followers::Refuse,
        Followers::ServeReads,
        Followers::Forward,
        Followers::Ignore,
    ]);
    let mut rarely = |is_possible: bool, low, high| {
        if is_possible && draw.below(5) == 0 {
            draw.between(low, high)
        } else {
            0
        }
    };
    let habits = Habits {
        voters,
        followers,
        has_read_replica: rarely(true, 1, 1) == 1,
        has_witness: rarely(voters > 1, 1, 1) == 1,
        has_fixed_reader: rarely(voters > 1, 1, 3) == 1,
        has_fixed_primary: rarely(true, 1, 1) == 1,
        needs_all: rarely(true, 1, 3) == 1,
        has_events: rarely(true, 1, 1) == 1,
        election_s: rarely(true, 1, 25),
        loading_s: rarely(true, 1, 100),
        warm_up_s: rarely(true, 1, 10),
        term_s: rarely(true, 2, 20),
        busy_percent: rarely(true, 1, 60),
        limit_per_s: rarely(true, 6, 30),
        stock: rarely(has_orders, 5, 100),
        closes_s: rarely(has_orders, 3, 60),
        workers: rarely(has_orders, 1, voters as u64) as usize,
        locks_s: rarely(true, 1, 1) * u64::from(u32::MAX),
        sleeps: false,
    };

    let fails_over = !habits.has_fixed_primary && !habits.needs_all;
    let (tolerates, has_down_max) = (
        rarely(fails_over, 1, 1) as usize * (voters / 2),
        rarely(!habits.needs_all, 1, 1) == 1,
    );
    let outages = (0..draw.below(4)).map(|_| {
        (
            NodeSet::from_iter(draw.subset(NodeId::all(habits.nodes()))),
            draw.between(1, 8),
        )
    });
    Audit {
        habits,
        orders: has_orders.then_some(ORDERS),
        schedule: outages.collect(),
        tolerates,
        has_down_max,
        ..Audit::default()
    }
}

/// Draws a store with a mistake, gives it the part that the mistake stops, and takes a voter away.
fn broken(draw: &mut Draw) -> Audit {
    let (mut audit, mistake) = (correct(draw), *draw.pick(&Mistake::ALL));
    let habits = &mut audit.habits;
    // Nothing is owed once the workload is used up.
    (habits.stock, habits.closes_s, habits.locks_s) = (0, 0, 0);

    if matches!(
        mistake,
        Mistake::NodeRefusesWrites | Mistake::NodeLosesKey | Mistake::NodeRefusesCas
    ) {
        (habits.followers, habits.has_witness) = (Followers::Forward, false);
    }
    match mistake {
        Mistake::NodeLosesKey
        | Mistake::NodeRefusesCas
        | Mistake::KeyLocked
        | Mistake::CasRefused => audit.orders = None,
        Mistake::NeverVotes => {
            // The cluster must need its vote for a failover.
            *habits = Habits {
                voters: 3,
                has_fixed_primary: false,
                needs_all: false,
                has_read_replica: false,
                workers: 0,
                term_s: 0,
                ..*habits
            };
            (audit.schedule, audit.tolerates) = (Vec::new(), 0);
        }
        // Where most reads may fail anyway, nothing tells it from bad luck.
        Mistake::ReadsFail => (habits.busy_percent, habits.limit_per_s) = (0, 0),
        Mistake::LockLeaks => habits.locks_s = u32::MAX.into(),
        Mistake::WorkerStuck => {
            // One worker must remain, and orders must come quickly enough to wait for it.
            *habits = Habits {
                voters: 3,
                workers: 3,
                busy_percent: 0,
                limit_per_s: 0,
                ..*habits
            };
            (audit.orders, audit.schedule, audit.tolerates) = (Some(ORDERS), Vec::new(), 0);
        }
        _ => {}
    }

    audit.schedule.push((
        NodeSet::of(NodeId::from_index(draw.index(habits.voters))),
        draw.between(1, 8),
    ));
    Audit {
        mistake: Some(mistake),
        ..audit
    }
}

/// Fails with the number of seeds that have an objection, and with the first few.
#[track_caller]
fn holds(seeds: u64, mut objection: impl FnMut(u64) -> Option<String>) {
    let found = Vec::from_iter(
        (0..seeds).filter_map(|seed| Some(format!("seed {seed}: {}", objection(seed)?))),
    );
    assert!(
        found.is_empty(),
        "{} seeds fail:\n{}",
        found.len(),
        found[..found.len().min(5)].join("\n\n")
    );
}

#[test]
fn a_correct_store_is_never_invalid() {
    let mut unknown = 0;
    holds(seeds(), |seed| {
        let audit = correct(&mut draw(seed));
        let judged = audit.run(seed);
        // Until the user declares them, a standby looks like a broken worker, and an empty stock like a leak.
        let habits = audit.habits;
        let needs_declaration =
            (1..habits.voters).contains(&habits.workers) || habits.stock + habits.closes_s > 0;
        unknown += u64::from(judged.answer() == Answer::Unknown && !needs_declaration);
        (judged.answer() == Answer::Invalid).then(|| format!("{audit:?}\n{}", judged.report()))
    });
    assert!(
        100 * unknown <= UNKNOWN_PERCENT_MAX * seeds(),
        "{unknown} are unknown"
    );
}

#[test]
fn a_store_with_a_part_that_stops_is_never_valid() {
    holds(seeds(), |seed| {
        let audit = broken(&mut draw(seed));
        let judged = audit.run(seed);
        (judged.answer() == Answer::Valid).then(|| format!("{audit:?}\n{}", judged.report()))
    });
}

#[test]
fn names_change_no_verdict() {
    holds(seeds() / 4, |seed| {
        let mut draw = draw(seed);
        let mut audit = if seed % 2 == 0 {
            correct(&mut draw)
        } else {
            broken(&mut draw)
        };
        // Names decide the order of probes, and so which of them meet a random error, an election or the last ticket.
        audit.habits = Habits {
            busy_percent: 0,
            limit_per_s: 0,
            term_s: 0,
            stock: 0,
            closes_s: 0,
            ..audit.habits
        };
        let renamed = Audit {
            first_name: 1 + draw.index(audit.habits.nodes()),
            orders: audit.orders.map(|it| Orders {
                names: *draw.pick(&[["read", "write"], ["cas", "poll"]]),
                ..it
            }),
            ..audit.clone()
        };

        let (usual, other) = (audit.run(seed), renamed.run(seed));
        (usual.answer() != other.answer())
            .then(|| format!("{renamed:?}\n{}\n{}", usual.report(), other.report()))
    });
}

#[test]
fn more_runs_never_erase_a_failure() {
    holds(seeds() / 8, |seed| {
        let mut draw = draw(seed);
        let mut audit = broken(&mut draw);
        // Its refusals are only an omission, which a sum of runs must keep.
        audit.orders = audit.orders.map(|it| Orders {
            refusable: Some(true),
            ..it
        });
        let lucky = Audit {
            mistake: None,
            ..audit.clone()
        };

        let mut runs = [audit.run(seed), lucky.run(seed + 1), lucky.run(seed + 2)];
        draw.shuffle(&mut runs);
        runs.iter()
            .any(|it| it.answer() > verdict_of(&runs))
            .then(|| format!("{audit:?}"))
    });
}
