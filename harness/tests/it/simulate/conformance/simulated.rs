//! Runs the suite on both drivers of the simulator, with different timings and disks.

use std::collections::BTreeSet;

use tribunal_engine::plan::generator::{Call, once, seq, sleep};
use tribunal_engine::plan::nemesis::{DiskLoss, Fault, Nemesis};
use tribunal_engine::run::orchestrator::Orchestrator;
use tribunal_histories::{EventRecord, Kind, NodeId, Process, Value};
use tribunal_protocols::cluster::{Setup, SyncMode};
use tribunal_protocols::contract::Configuration;
use tribunal_simulator::plan::Driver;
use tribunal_simulator::runtime::sim::{Choice, End, Settings, Simulation, run};

use super::probe::{Probe, Probes};
use super::{Runtime, Step, conforms, holds};

/// The simulator with a seed.
#[derive(Clone, Copy, Debug)]
struct Simulator {
    driver: Driver,
    seed: u64,
    choice: Choice,
    /// How long a write takes to reach the disk, in milliseconds.
    sync_ms: u64,
}

impl Simulator {
    fn cluster(self, steps: &[(u64, Step)]) -> Simulation {
        let settings = Settings {
            seed: self.seed,
            choice: self.choice,
            latency_us: (500, 5_000),
            sync_us: (self.sync_ms * 500, self.sync_ms * 1_000),
            retry_us: 60_000_000,
            redirect_us: 60_000_000,
            operation_timeout_us: 5_000_000,
            liveness_us: 5_000_000,
            events_max: 10_000,
        };
        let first = || BTreeSet::from([NodeId::from_index(0)]);
        let (mut questions, mut faults, mut asked_ms) = (Vec::new(), Vec::new(), 0);
        for (at_ms, step) in steps {
            match step {
                Step::Ask(question) => {
                    let ask = Call::new("do", Value::Nil, Value::text(question));
                    questions.extend([sleep((at_ms - asked_ms) * 1_000), once(ask)]);
                    asked_ms = *at_ms;
                }
                Step::Kill => {
                    let (nodes, loss) = (first(), DiskLoss::All);
                    faults.push((at_ms * 1_000, Fault::Kill { nodes, loss }));
                }
                Step::Restart => faults.push((at_ms * 1_000, Fault::Restart { nodes: first() })),
            }
        }

        let threads = questions.len();
        let faults = Nemesis::from_script(faults);
        let orchestrator = Orchestrator::new(seq(questions), seq([]), threads, self.seed, faults);
        let setup = Setup::of::<Probe>(Probes::of(2), SyncMode::Explicit);
        Simulation::new(&setup, settings, orchestrator, false)
    }
}

impl Runtime for Simulator {
    fn play(&self, steps: &[(u64, Step)]) -> Vec<Option<String>> {
        let (cluster, end) = run(self.cluster(steps), self.driver, &|| false);
        assert_eq!(end, End::Complete);
        let cut = cluster.stats.steps_cut;
        assert_eq!(cut, 0, "in this suite nodes die between two steps");
        answers(&cluster.observer.events)
    }
}

/// Returns the answers to the requests, in the order of the requests.
fn answers(events: &[EventRecord]) -> Vec<Option<String>> {
    let mut asked: Vec<(Process, Option<String>)> = Vec::new();
    for event in events {
        match event.kind {
            Kind::Invoke => asked.push((event.process, None)),
            Kind::Ok => {
                let mut asked = asked.iter_mut();
                let question = asked.rfind(|(process, _)| *process == event.process);
                question.unwrap().1 = event.value.as_name().map(str::to_owned);
            }
            Kind::Fail | Kind::Info => {}
        }
    }
    asked.into_iter().map(|(_, answer)| answer).collect()
}

#[test]
fn the_simulator_conforms() {
    for driver in [Driver::Plain, Driver::Madsim] {
        for choice in [Choice::Latency, Choice::Random, Choice::Pct] {
            for sync_ms in [0, 1, 100] {
                conforms(&Simulator {
                    driver,
                    seed: 1,
                    choice,
                    sync_ms,
                });
            }
        }
    }
}

/// Only if we control the disk can a node be killed before a write is on it. Then the answer never arrives, and the
/// write is lost.
#[test]
fn an_answer_waits_for_the_disk() {
    for driver in [Driver::Plain, Driver::Madsim] {
        let simulator = Simulator {
            driver,
            seed: 1,
            choice: Choice::Latency,
            sync_ms: 1_000,
        };
        for case in [
            "0 write:a reply → nothing
             200 kill
             300 restart
             600 disk → disk []",
            "0 reply write:a → done
             200 kill
             300 restart
             600 disk → disk []",
        ] {
            holds(&simulator, case);
        }
    }
}
