//! Makes one live run: runs a plan with real processes, from their start to the verdict.

use std::path::PathBuf;

use tribunal_checkers::Verdict;
use tribunal_checkers::properties::PropertyInfo;
use tribunal_engine::coverage::{Coverage, Demands};
use tribunal_engine::experiment::{DeterminismCheck, Experiment, Pace};
use tribunal_engine::investigation::{Case, Investigation};
use tribunal_engine::judge::RunStats;
use tribunal_engine::judge::{
    Judged, LIVENESS, Operations, Outcomes, history_of, holds, promised_model,
};
use tribunal_engine::nemesis::{self, MissingCapability, Nemesis};
use tribunal_engine::system::Kill;
use tribunal_engine::system::drive::{Driven, End, Options, drive};
use tribunal_engine::workload;
use tribunal_histories::{Digest, Event, History, NodeId, SortedMap};
use tribunal_simulator::plan::Plan;
use tribunal_simulator::runner::{PlanError, runner};

use crate::live::{ClusterOptions, LiveCluster, capabilities};

/// The name under which a report says that processes, or the run itself, ended too early.
const PROCESSES: &str = "processes";

/// Real processes take tenths of a second to start and to elect a leader, so faults last that long or longer.
const PACE: nemesis::Pace = nemesis::Pace {
    calm_us: (300_000, 1_500_000),
    fault_us: (300_000, 1_500_000),
};

/// How long clients continue after everything is healed, in microseconds.
const FINAL_US: u64 = 30_000_000;

/// A plan that runs with real processes. Such runs cannot be replayed, and only what clients saw is judged.
#[derive(Clone, Debug)]
pub struct LivePlan {
    /// The cluster, its clients and its faults.
    pub plan: Plan,
    /// The folder for the processes' files and standard error. It has a folder for each seed.
    pub directory: PathBuf,
}

fn nemesis_of(plan: &Plan, seed: u64) -> Result<Nemesis, MissingCapability> {
    let nemesis = plan.nemesis.nemesis(&capabilities(), PACE, seed)?;
    let Some(protocol) = runner(plan.protocol).protocol() else {
        return Ok(nemesis);
    };

    let nemesis = nemesis.without(plan.faults_left_out(protocol));
    Ok(nemesis.leaving_down(plan.nodes_that_stay_down(protocol, seed)))
}

/// Checks whether real processes can run a plan.
///
/// # Errors
///
/// If they cannot, as for [`Runner::check`](tribunal_simulator::runner::Runner::check).
pub fn check(plan: &Plan) -> Result<(), PlanError> {
    let runner = runner(plan.protocol);
    runner.check_cluster(runner.stepped()?, plan)?;
    nemesis_of(plan, 0)?;
    Ok(())
}

impl Experiment for LivePlan {
    const IS_OURS: bool = true;

    fn subject(&self) -> &'static str {
        self.plan.subject()
    }

    fn workload(&self) -> &'static workload::Entry {
        self.plan.workload
    }

    fn pace(&self) -> Pace {
        Pace::RealTime
    }

    fn is_fair_weather(&self) -> bool {
        self.plan.is_fair_weather()
    }

    fn demands(&self) -> Demands {
        Demands {
            faults_min: 1,
            longer_faults: "raise --live-time",
            ..self.plan.demands()
        }
    }

    fn left_out(&self) -> Option<String> {
        Experiment::left_out(&self.plan)
    }

    fn requires_coverage(&self) -> bool {
        self.plan.requires_coverage
    }

    fn bugs(&self) -> Vec<&'static str> {
        self.plan.bugs()
    }

    fn properties(&self) -> &'static [&'static PropertyInfo] {
        self.plan.properties()
    }

    fn run(&self, seed: u64, _record: bool, stop: &dyn Fn() -> bool) -> Outcomes {
        let plan = &self.plan;
        let protocol = runner(plan.protocol).protocol();
        let protocol = protocol.expect("the plan was checked");
        let config = plan.configuration(protocol, seed);
        let config = config.expect("the plan was checked");
        let workload = plan.workload.workload(&plan.workload_options());
        let options = Options {
            generator: workload.generator,
            final_generator: workload.final_generator.time_limit(FINAL_US),
            concurrency: plan.options.concurrency,
            seed,
            nemesis: nemesis_of(plan, seed).expect("the plan was checked"),
            // Clients have their own time limit.
            timeout_us: u64::MAX >> 20,
        };
        let directory = self.directory.join(seed.to_string());
        let cluster = ClusterOptions::of(protocol, &config, seed, directory);
        let mut cluster = match cluster.and_then(LiveCluster::start) {
            Ok(cluster) => cluster,
            Err(error) => {
                let judged = Judged {
                    parts: vec![not_kept_going(&error)],
                    violated: String::new(),
                };
                return self.outcomes(seed, History::default(), judged);
            }
        };
        let driven = drive(&mut cluster, options, stop);
        NodeId::all(plan.nodes).for_each(|node| cluster.kill(node));
        let history = history_of(std::mem::take(&mut cluster.run_log).into_parts().0);
        let model = promised_model(plan.workload, &config);
        let mut judged = Judged::of(None, &history, &model, plan.limits, stop);

        // What happened to the processes explains what clients saw, so it comes first.
        judged.parts.insert(0, processes(&cluster, &driven));
        judged.parts.push(answered_at_the_end(&history, &driven));
        let mut outcomes = self.outcomes(seed, history, judged);
        outcomes.tally = cluster.relay.traffic().into();
        outcomes.faults = driven.faults;
        let probes = plan.protocol.probes.iter();
        let noted = probes.filter_map(|probe| Some((*probe, *cluster.notes.get(*probe)?)));
        outcomes.probes.extend(noted);
        outcomes
    }

    fn second(&self, _seed: u64, _every: u64) -> Option<DeterminismCheck<Self>> {
        None
    }

    fn investigate(_: Case<'_, Self>, _: &dyn Fn() -> bool) -> anyhow::Result<Investigation> {
        anyhow::bail!("a run of real processes has no steps that could be taken again")
    }

    fn command(&self, seed: u64) -> String {
        let time = self.plan.options.time_limit_us / 1_000;
        let time = format!("--live-time {time}ms");
        tribunal_simulator::plan::command::of_run(&self.plan, "live", &time, seed)
    }
}

impl LivePlan {
    /// Returns the outcomes of a run, as far as they follow from its history.
    fn outcomes(&self, seed: u64, history: History, judged: Judged) -> Outcomes {
        let probes = self.plan.workload.probes.iter();
        let probes = probes.map(|probe| (probe.name, u64::from(probe.seen_in(&history))));
        let last_ns = history.events().iter().filter_map(Event::time_ns).max();
        Outcomes {
            seed,
            digest: Digest::default(),
            operations: Operations::of(&history),
            violated: judged.violated,
            verdict: Verdict::merge("run", judged.parts),
            tally: RunStats::default(),
            faults: Coverage::default(),
            probes: probes.collect(),
            exercised: SortedMap::new(),
            simulated_us: last_ns.unwrap_or_default() / 1_000,
            history,
            trace: None,
        }
    }
}

/// Judges the processes. The run is never valid if one ended by itself, or if the run was cut short.
fn processes(cluster: &LiveCluster, driven: &Driven) -> Verdict {
    let (why, unknown) = match (cluster.exited().first(), &cluster.error, &driven.end) {
        (Some((node, status)), ..) => (
            format!("{node} ended though nobody killed it ({status}): see its standard error"),
            "what the cluster does with it",
        ),
        (None, Some(error), _) => return not_kept_going(error),
        (None, None, End::Stopped) => (
            "the run was stopped before its end".to_owned(),
            "the final reads",
        ),
        (None, None, End::CannotInject(error)) => (error.to_string(), "what comes after it"),
        (None, None, _) => return holds(PROCESSES, "no process ended by itself", 1),
    };
    Verdict::unknown(PROCESSES, why, vec![unknown.to_owned()])
}

fn not_kept_going(error: &anyhow::Error) -> Verdict {
    let why = format!("the cluster could not be kept going: {error:#}");
    Verdict::unknown(PROCESSES, why, vec!["what comes after it".to_owned()])
}

/// Judges whether any operation succeeded after everything was healed. In real time, a failure proves nothing.
fn answered_at_the_end(history: &History, driven: &Driven) -> Verdict {
    let is_answered = driven.healed_after.is_some_and(|healed| {
        let mut operations = history.operations();
        operations.any(|operation| operation.invoked >= healed && operation.returned.is_some())
    });
    if is_answered {
        let text = "clients were answered after all faults had ended";
        return holds(LIVENESS, text, 1);
    }
    let unknown = vec!["whether the cluster recovers".to_owned()];
    Verdict::unknown(LIVENESS, "no final read was answered", unknown)
}
