//! Tests of overlapping faults, on a model in which n3 leads and every trigger fires at once at n1.

use std::collections::BTreeSet;

use tribunal_histories::{Kind, NodeId, NodeSet};

use super::*;
use crate::plan::ablation::Technique;
use crate::plan::nemesis::{
    DiskLoss, Family, Fault, Nemesis, NemesisContext, NextFault, Outcome, Selection, Shape,
};
use crate::run::fault_coverage::{FaultCoverage, longest_outage_us};

const SECOND: u64 = 1_000_000;
const SCALE_US: u64 = SECOND / 2;
const LEADER: NodeId = NodeId(2);

fn allowed(selection: &str, nodes: usize) -> AllowedFaults {
    let families = selection.parse::<Selection>().unwrap().families();
    let whole = |family: &'static Family| (family, family.variants.iter().collect());
    AllowedFaults {
        has_aimed: true,
        time_scale_us: Some(SCALE_US),
        ..AllowedFaults::timed(
            families.into_iter().map(whole).collect(),
            nodes,
            SECOND,
            10 * SECOND,
        )
    }
}

fn seeds(allowed: &AllowedFaults, profile: Technique) -> impl Iterator<Item = u64> {
    (0..128).filter(move |it| allowed.profile(*it).name == profile)
}

fn context(nodes: usize, time_us: u64) -> NemesisContext {
    NemesisContext {
        time_us,
        leaders: vec![LEADER],
        ..crate::plan::nemesis::tests::context(nodes)
    }
}

fn call(trigger: CallTrigger) -> SystemCall {
    SystemCall {
        lane: trigger.lane,
        node: trigger.only.unwrap_or(NodeId(0)),
        peer: None,
        point: 0,
        sites: Sites::DISK,
    }
}

/// Returns the faults of a seed, with their times.
fn run(allowed: &AllowedFaults, seed: u64) -> Vec<(u64, Fault)> {
    run_with(allowed, seed, |_| true)
}

/// Like [`run`], in a cluster whose nodes answer only if it `serves`.
fn run_with(
    allowed: &AllowedFaults,
    seed: u64,
    serves: impl Fn(&mut Nemesis) -> bool,
) -> Vec<(u64, Fault)> {
    let mut nemesis = Nemesis::default().with_overlap(Some(allowed.clone()), seed);
    let mut context = context(allowed.nodes, 0);
    let mut faults = Vec::new();
    while context.time_us < 2 * allowed.end_us + allowed.timers.extension_us {
        if serves(&mut nemesis) {
            let node = NodeId::from_index((context.time_us / 10_000) as usize % allowed.nodes);
            nemesis.note_outcome(Outcome {
                began_us: context.time_us,
                ended_us: context.time_us,
                node: Some(node),
                is_update: true,
                kind: Kind::Ok,
            });
        }
        for trigger in nemesis.plan_ahead(&context) {
            nemesis.trigger(Trigger::Call(call(trigger)), &context);
        }

        while let NextFault::Inject(fault) = nemesis.poll(&context) {
            match &fault {
                Fault::Kill { nodes, .. } => {
                    context.up = &context.up - nodes;
                    context.paused = &context.paused - nodes;
                }
                Fault::Restart { nodes } => context.up.extend(nodes),
                Fault::Pause { nodes } => context.paused.extend(nodes),
                Fault::Resume { nodes } => context.paused = &context.paused - nodes,
                _ => {}
            }
            faults.push((context.time_us, fault));
        }
        context.time_us += 10_000;
    }
    faults
}

fn coverage(allowed: &AllowedFaults, runs: u64) -> FaultCoverage {
    let mut coverage = FaultCoverage::default();
    for seed in 0..runs {
        coverage.add_run(
            allowed,
            Some(SCALE_US),
            &run(allowed, seed),
            &[(0, NodeSet::of(LEADER))],
        );
    }
    coverage
}

#[test]
fn a_search_reaches_every_class_that_it_calls_possible() {
    for nodes in [3, 5] {
        let allowed = allowed("partition,kill,pause,disk,full-disk,clock,packet", nodes);
        assert!(coverage(&allowed, 1).untried().len() > 10);

        let coverage = coverage(&allowed, 384);
        assert!(coverage.untried().is_empty(), "{:?}", coverage.untried());
    }
}

#[test]
fn a_variant_for_one_node_is_tried_at_each_role() {
    let coverage = coverage(&allowed("partition:one,kill:one,pause:one", 3), 32);

    assert_eq!((coverage.possible.len(), coverage.untried().len()), (15, 0));
    assert!(coverage.tried.iter().all(|it| it.shape <= Some(Shape::One)));
}

#[test]
fn the_first_runs_have_every_shape_of_partition() {
    let tried = coverage(&allowed("partition", 5), 6).tried;
    let shapes = BTreeSet::from_iter(tried.iter().filter_map(|it| it.shape));
    assert_eq!(
        shapes,
        [
            Shape::One,
            Shape::Halves,
            Shape::Outgoing,
            Shape::Incoming,
            Shape::Partial
        ]
        .into()
    );
}

#[test]
fn faults_keep_to_the_limits_of_the_test() {
    let allowed = AllowedFaults {
        longest_us: SECOND,
        ..allowed("kill,partition,pause", 3)
    };
    for seed in 0..32 {
        let faults = run(&allowed, seed);
        assert!(longest_outage_us(&faults) <= SECOND + 10_000, "seed {seed}");
        assert!(
            faults.last().unwrap().0 < allowed.end_us + 100_000,
            "seed {seed}"
        );
    }
}

#[test]
fn consecutive_outages_of_a_node_count_as_one() {
    let allowed = AllowedFaults {
        longest_us: SECOND,
        ..allowed("partition:one", 3)
    };
    for seed in 0..32 {
        let faults = run(&allowed, seed);
        assert!(faults.len() > 2, "seed {seed}");

        let changes = Vec::from_iter(
            faults
                .chunk_by(|one, next| one.1 == next.1)
                .map(|it| it[0].clone()),
        );
        assert!(
            longest_outage_us(&changes) <= SECOND + 10_000,
            "seed {seed}"
        );
    }
}

/// Returns the families of the faults of a seed, sorted by name.
fn families_in(allowed: &AllowedFaults, seed: u64) -> Vec<&'static str> {
    let faults = run(allowed, seed).into_iter().filter(|it| !it.1.is_end());
    let families = BTreeSet::from_iter(faults.map(|it| it.1.kind().family));
    families.into_iter().collect()
}

#[test]
fn each_named_family_occurs_in_each_run() {
    let allowed = AllowedFaults {
        needs_all: true,
        time_scale_us: None,
        ..allowed("kill,partition,pause,clock,packet", 3)
    };
    for seed in 0..32 {
        let families = families_in(&allowed, seed);
        assert_eq!(families.len(), 5, "seed {seed} has only {families:?}");
    }
}

#[test]
fn only_the_selected_faults_are_injected() {
    let faults = Vec::from_iter((0..16).flat_map(|seed| run(&allowed("disk:torn", 3), seed)));
    let is_selected = |(_, fault): &(u64, Fault)| {
        matches!(
            fault,
            Fault::Restart { .. }
                | Fault::Kill {
                    loss: DiskLoss::Torn,
                    ..
                }
        )
    };
    assert!(faults.len() > 100 && faults.iter().all(is_selected));
}

#[test]
fn outages_end_just_before_and_just_after_a_timer() {
    let mut allowed = allowed("kill", 3);
    allowed.timers.seen_us = vec![200 * SECOND];
    allowed.timers.extension_us = 300 * SECOND;
    allowed.topology = Topology::Services;

    let longest = seeds(&allowed, Technique::Timers)
        .map(|seed| longest_outage_us(&run(&allowed, seed)) / SECOND);
    let longest = BTreeSet::from_iter(longest);
    assert!(
        longest.range(160..200).count() > 0 && longest.range(201..270).count() > 0,
        "{longest:?}"
    );
    assert_eq!(longest.range(270..).count(), 0);
}

#[test]
fn long_outages_hit_one_service_after_another() {
    let allowed = AllowedFaults {
        topology: Topology::Services,
        ..allowed("kill", 3)
    };
    for (node, seed) in NodeId::all(3).zip(seeds(&allowed, Technique::Timers)) {
        let targets = run(&allowed, seed)
            .into_iter()
            .flat_map(|mut it| it.1.nodes_mut().unwrap().clone());
        assert_eq!(BTreeSet::from_iter(targets), [node].into());
    }
}

#[test]
fn a_crashed_node_restarts_in_a_bare_majority() {
    let count = |without| {
        let allowed = AllowedFaults {
            without,
            topology: Topology::Tasks,
            ..allowed("kill,partition", 5)
        };
        let faults = Vec::from_iter(
            seeds(&allowed, Technique::Recoveries).flat_map(|seed| run(&allowed, seed)),
        );
        let is_bare = |pair: &&[(u64, Fault)]| {
            let [
                (at_us, Fault::Kill { nodes, .. }),
                (cut_us, cut @ Fault::Partition(_)),
            ] = pair
            else {
                return false;
            };
            let outside = cut.absent(5, NodeSet::EMPTY);
            at_us == cut_us && outside.len() == 2 && nodes.is_disjoint(&outside)
        };
        faults.windows(2).filter(is_bare).count()
    };
    assert!(count(Vec::new()) > 50 + 10 * count(vec![Technique::BareMajority]));
}

#[test]
fn a_rotation_moves_its_cut_without_healing() {
    for nodes in [3, 5] {
        let allowed = allowed("partition", nodes);
        for seed in seeds(&allowed, Technique::Rotation) {
            let mut faults = run(&allowed, seed);
            assert_eq!(faults.pop().unwrap().1, Fault::Heal);

            let away = Vec::from_iter(faults.iter().map(|it| it.1.absent(nodes, NodeSet::EMPTY)));
            assert!(
                away.len() > 2 && away.iter().all(|it| it.len() == nodes / 2),
                "{faults:?}"
            );
            assert!(away.windows(2).all(|it| it[0] != it[1]), "{faults:?}");
        }
    }
}

#[test]
fn a_few_rounds_are_long() {
    let allowed = allowed("partition", 3);
    let mut lengths_us = Vec::new();
    for seed in seeds(&allowed, Technique::Rotation) {
        lengths_us.extend(run(&allowed, seed).windows(2).map(|it| it[1].0 - it[0].0));
    }

    let long = lengths_us.iter().filter(|it| **it >= 5 * SCALE_US).count();
    assert!((1..5).contains(&(100 * long / lengths_us.len())), "{long}");
}

#[test]
fn a_cluster_that_needs_all_nodes_is_healed_unless_the_runtime_insists() {
    let allowed = AllowedFaults {
        end_us: 30 * SECOND,
        ..allowed("partition:one", 3)
    };
    let seed = seeds(&allowed, Technique::Rotation).next().unwrap();
    let heals = |must_serve: bool| {
        let faults = run_with(&allowed, seed, |nemesis| {
            nemesis.insist(|| must_serve);
            nemesis.cut_off().is_empty()
        });
        faults.iter().filter(|it| it.1 == Fault::Heal).count()
    };

    assert!(heals(false) > 2);
    assert_eq!(heals(true), 0);
}

#[test]
fn a_search_begins_with_simple_runs_and_keeps_runs_without_restarts() {
    let allowed = allowed("partition,kill,disk,pause,packet", 3);
    let families = |seed| families_in(&allowed, seed).join(",");

    let simple = seeds(&allowed, Technique::Simple).map(|it| allowed.simple_families(it).unwrap());
    // The first partitions are those for leases, and the second long partial ones.
    assert_eq!(
        Vec::from_iter(simple.map(|it| it.join(","))),
        [
            "partition",
            "disk,kill",
            "partition",
            "pause",
            "partition",
            "packet"
        ]
    );
    assert_eq!([6, 8, 10].map(families), ["pause", "partition", "packet"]);

    let allowed = self::allowed("partition,kill,pause,packet", 3);
    let families = |seed| families_in(&allowed, seed).join(",");
    let mut first = seeds(&allowed, Technique::Rotation).take(3).map(families);
    assert!(first.all(|it| it.contains("kill")));

    let rotations = seeds(&allowed, Technique::Rotation).map(families);
    assert!((12..36).contains(&rotations.filter(|it| !it.contains("kill")).count()));
}

#[test]
fn a_race_is_given_up_if_no_node_has_two_threads() {
    let races = |sites| {
        let allowed = AllowedFaults {
            can_race: true,
            ..allowed("pause", 3)
        };
        let seed = seeds(&allowed, Technique::Race).next().unwrap();
        let mut lanes = OverlappingLanes::new(allowed, seed, SECOND);
        let trigger = lanes.triggers(&context(3, SECOND))[0];
        lanes.fire(
            &SystemCall {
                sites,
                ..call(trigger)
            },
            &context(3, SECOND),
        );

        let is_race = |trigger: &CallTrigger| matches!(trigger.filter, CallFilter::Any { sites, .. } if sites.contains(Sites::OTHER));
        lanes.triggers(&context(3, 3 * SECOND)).iter().any(is_race)
    };
    assert!(races(Sites::OTHER) && !races(Sites::DISK));
}

#[test]
fn about_a_quarter_of_the_runs_hold_threads_at_locks() {
    let share = |faults| {
        let allowed = AllowedFaults {
            can_race: true,
            has_locks: true,
            ..allowed(faults, 3)
        };
        let is_lock = |it: &CallTrigger| matches!(it.filter, CallFilter::Any { sites, .. } if sites == Sites::LOCK);
        let holds_locks = |seed: &u64| {
            let mut lanes = OverlappingLanes::new(allowed.clone(), *seed, SECOND);
            lanes.triggers(&context(3, SECOND)).iter().any(is_lock)
        };
        (0..100).filter(holds_locks).count()
    };

    assert!((20..34).contains(&share("pause,partition,kill")));
    assert_eq!(share("partition,kill"), 0);
}
