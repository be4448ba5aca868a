//! Adds up many runs. The result does not depend on the order in which they end.

use serde::{Deserialize, Serialize};
use tribunal_checkers::Answer;
use tribunal_checkers::transactions::level::{Level, Precedence};
use tribunal_checkers::verdict::Judgement;
use tribunal_histories::{SortedMap, SortedSet};

use crate::judge::evidence::Evidence;
use crate::judge::{Operations, RunResult, broken_isolation};
use crate::plan::nemesis::recorded::is_end_name;
use crate::run::coverage::{Coverage, Topic};
use crate::subject::{Description, Observed};

/// The names of a workload and of one of its probes.
type WorkloadProbe = (&'static str, &'static str);

/// Identifies a run: a seed, and a subject by its index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Run {
    /// The seed.
    pub seed: u64,
    /// The index of the subject.
    pub plan: usize,
}

/// A finished run.
#[derive(Debug)]
pub struct Ended {
    /// The seed and the subject.
    pub run: Run,
    /// Its outcomes, or the message of its panic.
    pub outcomes: Result<Box<RunResult>, String>,
    /// What its faults did, and what it left out.
    pub evidence: Evidence,
    /// Its cost in system calls, if it had real programs. That is the same on every machine.
    pub work: u64,
    /// The comparison with a second run, if there was one.
    pub(crate) repeated: Option<RepeatedRun>,
}

impl Ended {
    /// Returns the answer of the run. One with a symptom is unknown, unless the user accepts its topic.
    pub fn answer(&self, accepted: &[Topic]) -> Answer {
        let mut symptoms = self.evidence.symptoms();
        let has_symptom = symptoms.any(|it| it.as_accepted(accepted).is_none());

        match self.outcomes.as_ref().map(|it| it.verdict.answer()) {
            Ok(Answer::Invalid) => Answer::Invalid,
            Ok(Answer::Valid) if !has_symptom => Answer::Valid,
            _ => Answer::Unknown,
        }
    }
}

/// Compares a run with a second run of the same seed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RepeatedRun {
    /// True if the second run used another runtime.
    pub(crate) on_other_runtime: bool,
    /// True if both had the same steps and the same verdict.
    pub(crate) same: bool,
}

/// The sum of many runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Totals {
    /// The finished runs.
    pub runs: u64,
    /// The valid runs.
    pub valid: u64,
    /// The operations of all runs, by outcome.
    pub operations: Operations,
    /// Packets that arrived.
    pub packets: u64,
    /// Packets between nodes, if these are counted separately.
    pub packets_between_nodes: u64,
    /// Packets that were lost, or dropped by a cut.
    pub packets_lost: u64,
    /// Packets that arrived twice.
    pub packets_duplicated: u64,
    /// Unsynced writes that were lost in crashes.
    pub writes_lost: u64,
    /// Steps that were interrupted by a crash.
    pub steps_cut: u64,
    /// The simulated time, in microseconds.
    pub simulated_us: u64,
    /// The faults and their ends, by kind.
    pub faults: SortedMap<&'static str, u64>,
    /// What the faults did, and what the runs left out.
    #[serde(skip)]
    pub evidence: Evidence,
    /// What the runs of each workload covered.
    pub coverage: SortedMap<&'static str, Coverage>,
    /// How many runs hit each probe of a workload.
    #[serde(serialize_with = "probes_as_list")]
    pub probes: SortedMap<WorkloadProbe, u64>,
    /// How many runs hit each probe of the protocol.
    pub notes: SortedMap<&'static str, u64>,
    /// How often each cluster property was tested.
    pub exercised: SortedMap<&'static str, u64>,
    /// The first valid run, and the explanation of its verdict.
    #[serde(skip)]
    pub example: Option<(Run, Vec<String>)>,
    /// The runs that fail, by the violated property.
    pub failures: SortedMap<String, SortedSet<Run>>,
    /// For each violated property, the run that shows it best.
    #[serde(skip)]
    representatives: SortedMap<String, Rank>,
    /// The undecided runs, by reason.
    pub undecided: SortedMap<String, SortedSet<Run>>,
    /// The runs in which this tool or a node panicked, by message.
    pub panics: SortedMap<String, SortedSet<Run>>,
    /// How many runs were repeated with the same runtime.
    pub repeated_same: u64,
    /// How many runs were repeated with another runtime.
    pub repeated_other: u64,
    /// The runs that were different when they were repeated.
    pub differing: SortedSet<Run>,
}

/// Orders failing runs, best first. A run of a subject that every seed runs needs no extra flags to be reproduced, and
/// a violation of a weak isolation level says more than one of a strong level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_sampled: bool,
    isolation: Option<(Precedence, Level)>,
    run: Run,
}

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
    /// Returns the totals of a single run.
    pub fn of_run(subject: &Description, run: Observed) -> Self {
        let ended = Ended {
            run: Run {
                seed: run.outcomes.seed,
                plan: 0,
            },
            outcomes: Ok(Box::new(run.outcomes)),
            evidence: run.evidence,
            work: run.feedback.work,
            repeated: None,
        };
        let mut totals = Self::default();
        totals.record(subject, &ended);
        totals
    }

    /// Adds a run.
    pub fn record(&mut self, subject: &Description, ended: &Ended) {
        self.runs += 1;
        if let Some(repeated) = ended.repeated {
            if repeated.on_other_runtime {
                self.repeated_other += 1;
            } else {
                self.repeated_same += 1;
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
        self.evidence.add_run(outcomes.seed, &ended.evidence);
        let workload = subject.workload();
        let coverage = self.coverage.entry(workload.name).or_default();
        coverage.add(outcomes.seed, &outcomes.coverage);
        self.packets += outcomes.stats.packets;
        self.packets_between_nodes += outcomes.stats.packets_between_nodes;
        self.packets_lost += outcomes.stats.packets_lost;
        self.packets_duplicated += outcomes.stats.packets_duplicated;
        self.writes_lost += outcomes.stats.writes_lost;
        self.steps_cut += outcomes.stats.steps_cut;
        self.simulated_us += outcomes.simulated_us;
        for (kind, fault) in &outcomes.coverage.faults {
            *self.faults.entry(kind).or_default() += fault.count;
        }

        for (property, count) in &outcomes.exercised {
            *self.exercised.entry(property).or_default() += count;
        }
        self.add_probes(subject, &outcomes.probes);
        let group = match &outcomes.verdict.judgement {
            Judgement::Valid { .. } => {
                self.valid += 1;
                // The example is that of the lowest seed, which a search need not run first.
                let is_first = |(first, _): &(Run, _)| *first > ended.run;
                if self.example.as_ref().is_none_or(is_first) {
                    let sentences = outcomes.verdict.sentences.clone();
                    self.example = Some((ended.run, sentences));
                }
                return;
            }
            Judgement::Invalid { .. } => {
                let isolation = broken_isolation(&outcomes.verdict);
                let rank = Rank {
                    is_sampled: subject.is_sampled(),
                    isolation: isolation.map(|broken| (broken.precedence, broken.level)),
                    run: ended.run,
                };
                let best = self
                    .representatives
                    .entry(outcomes.violated.clone())
                    .or_insert(rank);
                *best = rank.min(*best);
                self.failures.entry(outcomes.violated.clone())
            }
            Judgement::Unknown { why, .. } => self.undecided.entry(why.clone()),
        };
        group.or_default().insert(ended.run);
    }

    /// Returns the run that shows a violation best.
    pub fn representative(&self, violated: &str) -> Option<Run> {
        self.representatives.get(violated).map(|rank| rank.run)
    }

    /// Counts the faults by kind, without the events that end them.
    pub fn injected_faults(&self) -> SortedMap<&'static str, u64> {
        let mut counts = self.faults.clone();
        counts.retain(|kind, count| *count > 0 && !is_end_name(kind));
        counts
    }

    /// Returns whether a run has exercised the cluster property with this code.
    pub fn has_exercised(&self, property: &str) -> bool {
        self.exercises(property) > 0
    }

    pub(crate) fn exercises(&self, property: &str) -> u64 {
        self.exercised.get(property).copied().unwrap_or(0)
    }

    /// Returns whether a run has hit a probe of the subject or of a workload.
    pub fn has_hit(&self, probe: &str) -> bool {
        self.hits(probe) > 0
    }

    /// Counts the runs that have hit a probe.
    pub(crate) fn hits(&self, probe: &str) -> u64 {
        let of_workloads = self.probes.iter().filter(|it| it.0.1 == probe);
        of_workloads
            .map(|it| it.1)
            .chain(self.notes.get(probe))
            .sum()
    }

    fn add_probes(&mut self, subject: &Description, seen: &SortedMap<&'static str, u64>) {
        let workload = subject.workload();
        for (name, count) in seen {
            let runs = match workload.probes.iter().find(|probe| probe.name == *name) {
                Some(probe) if probe.needs_faults && !subject.has_faults => continue,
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_a_fault_is_not_a_fault() {
        let mut totals = Totals::default();
        totals.faults.extend([("full disk", 2), ("disk space", 2)]);
        assert!(totals.injected_faults().keys().eq(&["full disk"]));
    }
}
