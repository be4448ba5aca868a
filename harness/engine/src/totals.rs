//! Adds up many runs. The result does not depend on the order in which they end.

use serde::Serialize;
use tribunal_checkers::Answer;
use tribunal_checkers::transactions::level::{Level, Precedence};
use tribunal_checkers::verdict::Judgement;
use tribunal_histories::{SortedMap, SortedSet};

use crate::coverage::Coverage;
use crate::experiment::Experiment;
use crate::judge::{Operations, broken_isolation};
use crate::sweep::{Ended, Run};

/// The names of a workload and of one of its probes.
type WorkloadProbe = (&'static str, &'static str);

/// The sum of many runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Totals {
    /// The finished runs.
    pub runs: u64,
    pub(crate) valid: u64,
    pub(crate) operations: Operations,
    /// Packets that arrived.
    pub(crate) packets: u64,
    /// Packets between nodes, if these are counted separately.
    pub(crate) packets_between_nodes: u64,
    /// Packets that were lost, or dropped by a cut.
    pub(crate) packets_lost: u64,
    /// Packets that arrived twice.
    pub(crate) packets_duplicated: u64,
    /// Unsynced writes that were lost in crashes.
    pub(crate) writes_lost: u64,
    /// Steps that were interrupted by a crash.
    pub(crate) steps_cut: u64,
    pub(crate) simulated_us: u64,
    pub(crate) faults: SortedMap<&'static str, u64>,
    /// What the runs of each workload covered.
    pub coverage: SortedMap<&'static str, Coverage>,
    /// How many runs hit each probe of a workload.
    #[serde(serialize_with = "probes_as_list")]
    pub(crate) probes: SortedMap<WorkloadProbe, u64>,
    /// How many runs hit each probe of the protocol.
    pub notes: SortedMap<&'static str, u64>,
    /// How often each cluster property was tested.
    pub exercised: SortedMap<&'static str, u64>,
    /// The first valid run, and the explanation of its verdict.
    #[serde(skip)]
    pub(crate) example: Option<(Run, Vec<String>)>,
    /// The runs that fail, by the violated property.
    pub failures: SortedMap<String, SortedSet<Run>>,
    /// For each violated property, the first run that breaks the weakest isolation level.
    #[serde(skip)]
    weakest: SortedMap<String, (Weakness, Run)>,
    /// The undecided runs, by reason.
    pub undecided: SortedMap<String, SortedSet<Run>>,
    /// The runs in which this tool or a node panicked, by message.
    pub(crate) panics: SortedMap<String, SortedSet<Run>>,
    /// How many runs were repeated with the same runtime.
    pub(crate) repeated_same: u64,
    /// How many runs were repeated with another runtime.
    pub(crate) repeated_other: u64,
    /// The runs that were different when they were repeated.
    pub differing: SortedSet<Run>,
}

/// A broken isolation level, and the order of transactions with which it is broken.
type Weakness = (Precedence, Level);

fn probes_as_list<S: serde::Serializer>(
    probes: &SortedMap<WorkloadProbe, u64>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct Line {
        workload: &'static str,
        probe: &'static str,
        runs: u64,
    }
    let lines = probes.iter().map(|((workload, probe), runs)| Line {
        workload,
        probe,
        runs: *runs,
    });
    serializer.collect_seq(lines)
}

impl Totals {
    /// Adds a run.
    pub fn add<E: Experiment>(&mut self, plan: &E, ended: &Ended) {
        self.runs += 1;
        if let Some(repeated) = ended.repeated {
            match repeated.on_other_runtime {
                true => self.repeated_other += 1,
                false => self.repeated_same += 1,
            }
            if !repeated.same {
                self.differing.insert(ended.run);
            }
        }

        let outcomes = match &ended.outcomes {
            Ok(outcomes) => outcomes,
            Err(message) => {
                let runs = self.panics.entry(message.clone()).or_default();
                runs.insert(ended.run);
                return;
            }
        };
        self.operations += outcomes.operations;
        let workload = plan.workload();
        let coverage = self.coverage.entry(workload.name).or_default();
        coverage.add(outcomes.seed, &outcomes.faults);
        self.packets += outcomes.tally.packets;
        self.packets_between_nodes += outcomes.tally.packets_between_nodes;
        self.packets_lost += outcomes.tally.packets_lost;
        self.packets_duplicated += outcomes.tally.packets_duplicated;
        self.writes_lost += outcomes.tally.writes_lost;
        self.steps_cut += outcomes.tally.steps_cut;
        self.simulated_us += outcomes.simulated_us;
        for (kind, fault) in &outcomes.faults.faults {
            *self.faults.entry(kind).or_default() += fault.count;
        }

        for (property, count) in &outcomes.exercised {
            *self.exercised.entry(property).or_default() += count;
        }
        self.add_probes(plan, &outcomes.probes);
        let group = match &outcomes.verdict.judgement {
            Judgement::Valid { .. } => {
                self.valid += 1;
                // Runs end in any order. The example is always that of the first seed, so that two sweeps print the
                // same.
                let is_first = |(first, _): &(Run, _)| *first > ended.run;
                if self.example.as_ref().is_none_or(is_first) {
                    let sentences = outcomes.verdict.sentences.clone();
                    self.example = Some((ended.run, sentences));
                }
                return;
            }
            Judgement::Invalid { .. } => {
                // Of all runs that break isolation, the one that breaks the weakest level is reported.
                if let Some(broken) = broken_isolation(&outcomes.verdict) {
                    let found = ((broken.precedence, broken.level), ended.run);
                    let weakest = self.weakest.entry(outcomes.violated.clone());
                    let weakest = weakest.or_insert(found);
                    *weakest = found.min(*weakest);
                }
                self.failures.entry(outcomes.violated.clone())
            }
            Judgement::Unknown { why, .. } => self.undecided.entry(why.clone()),
        };
        group.or_default().insert(ended.run);
    }

    /// Returns the run that shows a violation best: the first one or, for transactions, one that breaks the weakest
    /// isolation level.
    pub fn most_telling(&self, violated: &str) -> Option<Run> {
        let weakest = self.weakest.get(violated).map(|(_, run)| *run);
        weakest.or_else(|| self.failures.get(violated)?.first().copied())
    }

    fn add_probes<E: Experiment>(&mut self, plan: &E, seen: &SortedMap<&'static str, u64>) {
        let workload = plan.workload();
        for (name, count) in seen {
            let runs = match workload.probes.iter().find(|probe| probe.name == *name) {
                Some(probe) if probe.needs_faults && plan.is_fair_weather() => continue,
                Some(_) => self.probes.entry((workload.name, name)).or_default(),
                None => self.notes.entry(name).or_default(),
            };
            *runs += u64::from(*count > 0);
        }
    }

    /// Returns the worst answer of all runs. Coverage is judged elsewhere.
    pub fn answer(&self) -> Answer {
        if !self.failures.is_empty() {
            Answer::Invalid
        } else if self.valid < self.runs || self.runs == 0 {
            Answer::Unknown
        } else {
            Answer::Valid
        }
    }

    /// Counts the runs that fail.
    pub fn failing(&self) -> u64 {
        self.failures.values().map(|runs| runs.len() as u64).sum()
    }

    /// Counts the runs that were repeated.
    pub fn repeated(&self) -> u64 {
        self.repeated_same + self.repeated_other
    }
}
