//! Makes runs of an openraft cluster for the command line. The seed decides everything, so a run can be repeated from
//! it.
//!
//! The trace has a line for each message and each fault, for reading and comparing. It cannot be replayed step by step,
//! because the library's tasks decide among themselves what they do next.

use std::collections::BTreeSet;

use tribunal_checkers::Verdict;
use tribunal_checkers::properties::Monitor;
use tribunal_engine::judge::outcomes::{
    Judged, LIVENESS, Operations, RunResult, history_of, holds,
};
use tribunal_engine::plan::nemesis::{Capability, Nemesis, Pace};
use tribunal_engine::run::system::drive::{self, End};
use tribunal_histories::Trace;
use tribunal_histories::trace::{TRACE_VERSION, TraceHeader};
use tribunal_protocols::contract::Configuration;
use tribunal_simulator::plan::Plan;
use tribunal_simulator::replay;
use tribunal_simulator::runner::{PlanError, SeededSystem};

use crate::config::Config;
use crate::system::System;
use crate::world::World;

/// The name, including the release.
pub(crate) const NAME: &str = concat!("openraft-", env!("CARGO_PKG_VERSION"));

/// The workloads that all libraries' services support.
pub(crate) const WORKLOADS: &[&str] = &["register", "kv", "append"];

/// The faults that can be injected into such a cluster. A killed node always loses what it had not synced.
const CAPABILITIES: [Capability; 4] = [
    Capability::Kill,
    Capability::Packet,
    Capability::Partition,
    Capability::Pause,
];

/// See the [module](self).
#[derive(Debug)]
pub(crate) struct Openraft;

fn nemesis(plan: &Plan, seed: u64) -> Result<Nemesis, PlanError> {
    let capabilities = BTreeSet::from(CAPABILITIES);
    Ok(plan.nemesis.nemesis(&capabilities, Pace::default(), seed)?)
}

/// Returns the header for the trace of a seed.
fn header(plan: &Plan, config: &Config, seed: u64) -> TraceHeader {
    let config = serde_json::to_value(config).unwrap_or_default();
    TraceHeader {
        tribunal: "trace".to_owned(),
        version: TRACE_VERSION,
        tool_version: env!("CARGO_PKG_VERSION").to_owned(),
        protocol: NAME.to_owned(),
        config_digest: Trace::config_digest(&config),
        config,
        seed: Some(seed),
        command: None,
        model: Some(plan.workload.model.to_owned()),
        properties: plan.properties,
        finally: None,
    }
}

/// Judges whether every operation was answered in time and the run was completed.
fn liveness(end: End) -> Verdict {
    let why = match end {
        End::Complete | End::Broken => {
            return holds(LIVENESS, "every final read was answered in time", 1);
        }
        End::Stopped => "the run was stopped before its end".to_owned(),
        End::CannotInject(error) => error.to_string(),
        End::Impossible(why) => why,
    };
    Verdict::unknown(LIVENESS, why, vec!["what comes after it".to_owned()])
}

impl SeededSystem for Openraft {
    fn check(&self, plan: &Plan) -> Result<(), PlanError> {
        plan.config::<Config>(0)
            .map_err(|source| PlanError::Field {
                protocol: NAME,
                source,
            })?;
        if !WORKLOADS.contains(&plan.workload.name) {
            return Err(PlanError::Workload {
                protocol: NAME,
                workload: plan.workload.name,
                served: WORKLOADS,
            });
        }
        nemesis(plan, 0).map(drop)
    }

    fn run(&self, plan: &Plan, seed: u64, record: bool, stop: &dyn Fn() -> bool) -> RunResult {
        let config: Config = plan.config(seed).expect("the plan was checked");
        let monitor = Monitor::of(NAME).filter(|_| plan.properties);
        let workload = plan.workload.workload(&plan.workload_options());
        let patience_us = config.patience_us();
        let liveness_us = plan.liveness_timeouts * patience_us;
        let options = drive::Options {
            generator: workload.generator,
            final_generator: workload.final_generator,
            concurrency: plan.options.concurrency,
            seed,
            nemesis: nemesis(plan, seed).expect("the plan was checked"),
            timeout_us: 5 * patience_us,
        };

        let world = World::new(config.clone(), seed, monitor, record);
        let mut system = System::start(world, liveness_us);
        let driven = drive::drive(&mut system, options, stop);
        let unanswered = system.unanswered();
        let (world, simulated_us) = system.end();
        let mut world = world.lock();

        let history = history_of(world.run_log.events().to_vec());
        let monitor = world.monitor.as_ref();
        let mut judged = Judged::of(monitor, &history, plan.workload.model, plan.limits, stop);
        let unanswered = unanswered.filter(|_| judged.violated.is_empty());
        let live = match unanswered {
            Some(operation) => judged.not_live(&operation, liveness_us, plan.liveness_timeouts),
            None => liveness(driven.end),
        };
        judged.parts.push(live);
        let probes = plan.workload.probes.iter();
        let probes = probes.map(|probe| (probe.name, u64::from(probe.seen_in(&history))));
        let exercised = monitor.into_iter().flat_map(Monitor::exercised);
        let exercised = exercised.map(|exercise| (exercise.property, exercise.count));
        let exercised = exercised.collect();
        let run_log = std::mem::take(&mut world.run_log);
        let digest = run_log.digest();
        let trace = run_log.into_parts().1.map(|lines| {
            let header = header(plan, &config, seed);
            replay::trace_of(header, lines, digest, &judged)
        });
        RunResult {
            seed,
            digest,
            operations: Operations::of(&history),
            probes: probes.collect(),
            history,
            exercised,
            stats: world.stats.clone(),
            coverage: driven.coverage,
            simulated_us,
            trace,
            violated: judged.violated,
            verdict: Verdict::merge("run", judged.parts),
        }
    }
}
