//! Legal variations of the built-in protocols must pass every property, step rule and assertion.

use tribunal_checkers::Answer;
use tribunal_checkers::properties::step_rules;
use tribunal_protocols::any::Implementation;
use tribunal_protocols::registry::{PROTOCOLS, variations};
use tribunal_protocols::variation::Variation;
use tribunal_simulator::plan::Plan;
use tribunal_simulator::runner::{Runner, runner};

/// The number of runs for each variation.
const SEEDS: usize = 24;

#[test]
fn every_protocol_has_variations() {
    let variations = variations();
    for protocol in PROTOCOLS {
        let own = variations
            .iter()
            .filter(|(_, varied)| varied.name() == protocol.name);
        assert!(own.count() >= 2, "{}", protocol.name);
    }
}

#[test]
fn variations_change_runs_and_stay_valid() {
    for (variation, protocol) in variations() {
        check(variation, protocol);
    }
}

/// Simulates a variation with random faults, spread over the protocol's workloads and options.
fn check(variation: Variation, protocol: &'static dyn Implementation) {
    let name = format!("{} with {variation:?}", protocol.name());
    let default = Plan::named(protocol.name(), protocol.workloads()[0]);
    let mut plans = default.drawn(&[3, 5]);
    plans.push(default);

    let mut has_changed = false;
    for index in 0..SEEDS {
        let mut plan = plans[index * plans.len() / SEEDS].clone();
        // Guided runs also require the cluster to settle.
        if index % 2 == 1 {
            plan = plan.guided();
        }
        let seed = index as u64;
        let run = |runner: Runner| runner.run(&plan, seed, false, &|| false);

        let varied = run(Runner::of(protocol));
        assert_eq!(
            varied.verdict.answer(),
            Answer::Valid,
            "{name}, seed {seed}: {:?}",
            varied.verdict
        );
        assert!(
            varied.exercised[step_rules::INFO.id] > 0,
            "{name}: step rules are off"
        );

        has_changed = has_changed || varied.digest != run(runner(plan.protocol)).digest;
    }
    assert!(has_changed, "{name} changes no run");
}
