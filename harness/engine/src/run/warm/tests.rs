//! Tests of warm runs.

use std::collections::BTreeSet;

use tribunal_histories::{Kind, Value};

use super::*;
use crate::plan::generator::{Call, Interpreter};
use crate::plan::lineage::DEPTHS;
use crate::plan::nemesis::{
    Ending, NextFault, Outcome, Progress, RotationRound, RoundScript, Selection,
};
use crate::plan::workload::large_values::has_large_value;
use crate::plan::workload::witnesses::with_old_witnesses;
use crate::plan::workload::{self, Entry};

const DEPTH: Depth = Depth {
    updates: 500,
    lag: 100,
};

struct Model {
    updates: u64,
    now_us: u64,
}

impl Sensors for Model {
    fn file_changes(&self) -> Vec<u64> {
        vec![self.updates / 120; 3]
    }

    fn waits(&self) -> u64 {
        self.now_us / 10_000
    }

    fn date_us(&self) -> u64 {
        self.now_us
    }
}

fn warm_run(selection: &str, operations_max: usize) -> WarmRun {
    let families = selection.parse::<Selection>().unwrap().families();
    let whole = families
        .into_iter()
        .map(|it| (it, it.variants.iter().collect()));
    let options = WarmOptions {
        faults: AllowedFaults::timed(whole.collect(), 3, 1_500_000, 10_000_000),
        clients: (0..6).map(|it| NodeId(it % 3)).collect(),
        placed: (0..6).map(|it| (it, NodeId::from_index(it % 3))).collect(),
        depth: DEPTH,
        declarations: Declarations::built_in(Entry::find("append").unwrap()),
        operations_max,
        start_us: 0,
        keeps_rate: false,
        may_extend: true,
    };
    let operations = (Entry::find("append").unwrap().operations)(&workload::Options::default());
    WarmRun::new(options, operations)
}

fn healthy() -> NemesisContext {
    NemesisContext {
        time_us: 0,
        nodes: 3,
        leaders: Vec::new(),
        up: NodeId::all(3).collect(),
        paused: BTreeSet::new(),
        recovering: BTreeSet::new(),
        progress: Progress::default(),
    }
}

/// Warms up a model of three nodes. It is led by n2, elects a leader in 700 ms, restarts a node in 200 ms, and takes a
/// snapshot after every 120 updates. Returns the measurements and the faults.
fn warm_up(selection: &str, operations_max: usize) -> (Profile, Vec<String>) {
    let mut run = warm_run(selection, operations_max);
    let (mut clients, mut nemesis) = (Interpreter::new(run.generator(), 6, 0), Nemesis::default());

    let mut context = healthy();
    let (mut serves_from_us, mut updates, mut faults) = ([0; 3], 0, Vec::new());
    loop {
        context.time_us += 1_000;
        let now_us = context.time_us;
        while let NextFault::Inject(fault) = nemesis.poll(&context) {
            faults.push(fault.to_string());
            match &fault {
                Fault::Partition(_) if fault.absent(3, Default::default()).contains(&NodeId(1)) => {
                    serves_from_us = [now_us + 700_000; 3];
                }
                Fault::Kill { nodes, .. } => {
                    context.up = &context.up - nodes;
                    serves_from_us[nodes.first().unwrap().index()] = now_us + 200_000;
                }
                Fault::Restart { nodes } => context.up.extend(nodes),
                _ => {}
            }
        }

        if let Next::Operation(it) = clients.next(now_us) {
            let is_ok = now_us >= serves_from_us[it.thread % 3];
            updates += u64::from(is_ok && it.call.function == "append");
            let kind = if is_ok { Kind::Ok } else { Kind::Fail };
            clients.complete(now_us, it.thread, kind, &Value::Nil);
        }
        if let Some(profile) = run.warm_up(&mut nemesis, &context, &Model { updates, now_us }) {
            return (profile, faults);
        }
    }
}

#[test]
fn a_warm_up_measures_a_cluster_whose_leader_is_unknown() {
    let (profile, faults) = warm_up("kill,partition", usize::MAX);

    assert!((700_000..750_000).contains(&profile.failover_us.unwrap()));
    assert!((200_000..500_000).contains(&profile.recovery_us.unwrap()));
    assert_eq!(profile.rare_work_every, Some(120));
    assert!((98..=102).contains(&profile.idle_waits_per_s));
    assert!(profile.updates > DEPTH.updates + 120 && profile.updates % 120 > 90);
    assert!(faults.last().unwrap().starts_with("kill n3"), "{faults:?}");
}

#[test]
fn a_warm_up_uses_the_variants_that_can_hit_one_node() {
    let faults = |selection| warm_up(selection, usize::MAX).1;

    assert_eq!(
        faults("kill:minority,partition:one"),
        faults("kill,partition")
    );
    assert!(faults("kill:majority,partition:bridge").is_empty());
}

#[test]
fn a_warm_up_keeps_to_the_selected_faults_and_operations() {
    let (profile, faults) = warm_up("packet", 300);

    assert_eq!((profile.failover_us, profile.operations), (None, 150));
    assert!(faults.is_empty());
}

#[test]
fn a_race_reads_updates_back_at_once() {
    let prompt_reads = |without| {
        let mut run = warm_run("pause", usize::MAX);
        let faults = &mut run.options.faults;
        (faults.has_aimed, faults.can_race, faults.without) = (true, true, without);
        faults.time_scale_us = Some(FAILOVER_MIN_US);
        let seed = (0..16).find(|it| faults.profile(*it).name == Technique::Race);
        run.begin_faults(seed.unwrap(), 0, 0, &mut Nemesis::default());

        let mut clients = Interpreter::new(run.generator(), 6, 0);
        let (mut last_update, mut count) = (None, 0);
        for now_us in (0..run.end_us()).step_by(10) {
            let Next::Operation(it) = clients.next(now_us) else {
                continue;
            };

            clients.complete(now_us, it.thread, Kind::Ok, &Value::Nil);
            if !Declarations::default().is_read(&it.call) {
                last_update = Some((it.call.key, now_us));
            } else if let Some((key, at_us)) = &last_update {
                count += usize::from(*key == it.call.key && now_us <= at_us + 20);
            }
        }
        count
    };
    assert!(prompt_reads(Vec::new()) > 20 + prompt_reads(vec![Technique::ReadBack]));
}

#[test]
fn a_run_may_end_by_depending_on_each_follower_with_few_updates() {
    let begun = |seed| {
        let (mut run, mut nemesis) = (warm_run("partition", usize::MAX), Nemesis::default());
        run.begin_faults(seed, 0, 0, &mut nemesis);
        (run.looks && run.leases.is_none()).then_some((run, nemesis))
    };
    let (mut run, mut nemesis) = (0..32).find_map(begun).unwrap();
    let (mut clients, end_us) = (Interpreter::new(run.generator(), 6, 0), run.end_us());

    let mut context = NemesisContext {
        leaders: vec![NodeId(0)],
        ..healthy()
    };
    let (mut cuts, mut updates) = (Vec::new(), 0);
    while !run.is_over() {
        context.time_us += 1_000;
        let now_us = context.time_us;
        run.follow_faults(&mut nemesis, &context, &Model { updates, now_us });
        nemesis.plan_ahead(&context);
        while let NextFault::Inject(fault) = nemesis.poll(&context) {
            cuts.extend((now_us > end_us && !fault.is_end()).then(|| fault.to_string()));
        }

        while let Next::Operation(it) = clients.next(now_us) {
            let is_update = it.call.function == "append";
            updates += u64::from(is_update && now_us > end_us);
            clients.complete(now_us, it.thread, Kind::Ok, &Value::Nil);
            nemesis.note_outcome(Outcome {
                began_us: now_us,
                ended_us: now_us,
                node: Some(NodeId::from_index(it.thread % 3)),
                is_update,
                kind: Kind::Ok,
            });
        }
    }

    assert_eq!(cuts, ["partition n1 n3 | n2", "partition n1 n2 | n3"]);
    assert_eq!(updates, 2);
}

/// The end of the run that has only kills.
struct KillsOnly {
    /// The number of successful updates, and the writes among them.
    updates: u64,
    written: Vec<Call>,
    has_last_crash: bool,
}

/// Makes that run of `kv` on the model. If it `stalls`, nothing succeeds once the other faults have ended.
fn kills_only(stalls: bool, value_bytes_max: u64) -> KillsOnly {
    let kv = Entry::find("kv").unwrap();
    let options = WarmOptions {
        depth: DEPTHS[0],
        declarations: Declarations::built_in(kv),
        ..warm_run("kill,pause", usize::MAX).options
    };
    let operations = with_old_witnesses((kv.operations)(&workload::Options::default()));
    let (mut run, mut nemesis) = (WarmRun::new(options, operations), Nemesis::default());
    (
        run.warm_up.profile.updates,
        run.warm_up.profile.rare_work_every,
    ) = (1, Some(120));
    run.options.faults.time_scale_us = Some(FAILOVER_MIN_US);
    let seed = (0..16).find(|it| run.options.faults.has_only_crashes(*it));
    run.begin_faults(seed.unwrap(), value_bytes_max, 0, &mut nemesis);

    let (mut clients, mut context) = (Interpreter::new(run.generator(), 6, 0), healthy());
    let (mut updates, mut written, mut has_last_crash) = (0, Vec::new(), false);
    while !run.is_over() {
        context.time_us += 500;
        let now_us = context.time_us;
        run.follow_faults(&mut nemesis, &context, &Model { updates, now_us });
        while let NextFault::Inject(fault) = nemesis.poll(&context) {
            has_last_crash = matches!(fault, Fault::Kill { nodes, .. } if nodes.len() == 3);
        }

        if let Next::Operation(it) = clients.next(now_us) {
            let is_ok = !stalls || run.ending_us().is_none();
            let kind = if is_ok { Kind::Ok } else { Kind::Fail };
            clients.complete(now_us, it.thread, kind, &Value::Nil);
            updates += u64::from(is_ok && it.call.function != "read");
            written.extend((is_ok && it.call.function == "write").then_some(it.call));
        }
    }
    KillsOnly {
        updates,
        written,
        has_last_crash,
    }
}

#[test]
fn a_last_crash_follows_rare_work_under_writes_that_stay_visible() {
    let run = kills_only(false, 0);

    assert!(run.has_last_crash);
    // The first snapshot after 1,050 updates is at 1,080.
    assert!((1_081..=1_090).contains(&run.updates), "{}", run.updates);
    let last_keys = BTreeSet::from_iter(run.written.iter().rev().take(12).map(|it| &it.key));
    assert_eq!(last_keys.len(), 12);
}

#[test]
fn a_last_crash_follows_a_large_value_before_a_snapshot_can() {
    let run = kills_only(false, 80_000);

    assert!(run.has_last_crash && run.updates < 1_080);
    let mut last_writes = run.written.iter().rev().take(9);
    assert!(last_writes.any(|it| has_large_value(&it.value)));
}

#[test]
fn the_timing_of_a_run_suits_its_profile() {
    let mut faults = warm_run("partition,kill", usize::MAX).options.faults;
    (faults.has_aimed, faults.time_scale_us) = (true, Some(600_000));
    let timings = |seed| {
        let (profile, mut rng) = (faults.profile(seed), Stream::WARM_RUN.of(seed));
        [(); 32].map(|()| draw_timing_seed(profile, 600_000, &mut rng))
    };
    let [leases, rotation, crashes, _, partial_cuts] = [0, 1, 2, 3, 4].map(timings);

    assert!(!leases.into_iter().chain(rotation).any(backs_off));
    assert!(partial_cuts.into_iter().any(backs_off));
    let mut rare_work = crashes.into_iter().map(rare_work_us);
    assert!(rare_work.all(|it| (32_000..=50_000).contains(&it)));
}

/// Makes the test of leases on a model in which n1 leads, and the others serve from 300 ms after it was cut off. Returns
/// the faults, and the operations at n1 during a cut.
fn test_of_leases(selection: &str) -> Vec<String> {
    let (mut run, mut nemesis) = (warm_run(selection, usize::MAX), Nemesis::default());
    run.warm_up.profile.failover_us = Some(400_000);
    run.begin_faults(0, 0, 0, &mut nemesis);

    let mut clients = Interpreter::new(run.generator(), 6, 0);
    let mut context = NemesisContext {
        leaders: vec![NodeId(0)],
        ..healthy()
    };
    let (mut steps, mut cut_us, mut acknowledged) = (Vec::new(), None, None);
    while !run.is_over() {
        context.time_us += 1_000;
        let now_us = context.time_us;
        while let NextFault::Inject(fault) = nemesis.poll(&context) {
            match &fault {
                Fault::Partition(_) => (cut_us, acknowledged) = (Some(now_us), None),
                Fault::Heal => cut_us = None,
                Fault::Pause { nodes } => context.paused.extend(nodes),
                Fault::Resume { .. } => context.paused.clear(),
                _ => {}
            }
            steps.push(fault.to_string());
        }

        while let Next::Operation(it) = clients.next(now_us) {
            let is_ok = cut_us.is_none_or(|it| now_us >= it + 300_000);
            let kind = if is_ok { Kind::Ok } else { Kind::Fail };
            clients.complete(now_us, it.thread, kind, &Value::Nil);
            if cut_us.is_some() && it.thread % 3 == 0 {
                assert_eq!(acknowledged, Some(it.call.key));
                steps.push(it.call.function.to_owned());
            } else if is_ok {
                acknowledged = Some(it.call.key);
            }
        }
        run.follow_faults(&mut nemesis, &context, &Model { updates: 0, now_us });
    }
    steps
}

#[test]
fn a_deposed_leader_is_read_after_each_allowed_way_of_cutting_it_off() {
    let steps = test_of_leases("partition,pause,clock").join("; ");
    let isolations = Vec::from_iter(steps.split("; heal the network; ").take(5));
    assert_eq!(
        isolations,
        [
            "partition n1 | n2 n3; read",
            "partition n2 drops n1, n3 drops n1; read",
            "partition n1 | n2 n3; pause n1; read; read; read; resume n1",
            "partition n1 | n2 n3; bump the clocks of n1 by -512000 us; read",
            "reset the clocks; partition n1 | n2 n3; read",
        ]
    );

    let steps = test_of_leases("partition").join("; ");
    assert!(!steps.contains("pause") && !steps.contains("clock"));
}

#[test]
fn a_last_crash_does_not_cure_a_cluster_that_has_stalled() {
    assert!(!kills_only(true, 0).has_last_crash);
}

#[test]
fn a_scripted_rotation_follows_its_rounds_and_then_draws_from_its_families() {
    let given = RotationRound {
        updates: 2,
        ending: Ending::Time(50_000),
        ..RotationRound::default()
    };
    let script = RoundScript {
        scale_us: 100_000,
        begin_us: 70_000,
        rounds: vec![given.clone()],
        drawn_rounds: 1,
        families: vec!["pause".to_owned()],
        ..RoundScript::default()
    };
    let warm = warm_run("partition,pause", usize::MAX);
    let mut run = ScriptedRotation::new(warm.options.clone(), warm.generator(), script);

    let (mut nemesis, mut recording) = (Nemesis::default(), None);
    for time_us in (0..1_000_000).step_by(1_000) {
        run.poll(
            &mut nemesis,
            &NemesisContext {
                time_us,
                ..healthy()
            },
        );
        nemesis.record_rounds(&mut recording);
    }

    let recorded = recording.unwrap();
    assert_eq!(recorded.times_us, [70_100, 121_100]);
    assert_eq!(recorded.rounds[0], given);
    assert!(matches!(
        recorded.rounds[1].faults[..],
        [(0, Fault::Pause { .. })]
    ));
}

#[test]
fn an_election_is_counted_only_after_the_backlog() {
    let first_trigger_us = |ending| {
        let script = RoundScript {
            scale_us: 80_000,
            rounds: vec![RotationRound {
                ending,
                ..RotationRound::default()
            }],
            ..RoundScript::default()
        };
        let warm = warm_run("partition", usize::MAX);
        let mut run = ScriptedRotation::new(warm.options.clone(), warm.generator(), script);

        let mut nemesis = Nemesis::default();
        (0..100_000).step_by(1_000).find(|&time_us| {
            let context = NemesisContext {
                time_us,
                ..healthy()
            };
            run.poll(&mut nemesis, &context);
            !nemesis.plan_ahead(&context).is_empty()
        })
    };

    assert_eq!(first_trigger_us(Ending::Messages(3)), Some(0));
    assert_eq!(first_trigger_us(Ending::Election(3)), Some(11_000));
}
