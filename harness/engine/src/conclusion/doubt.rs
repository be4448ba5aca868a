//! The reasons why a sweep without a violation may still not be valid.

use tribunal_histories::SortedSet;

use crate::coverage::{Gap, Operations, Topic};
use crate::subject::{Description, Subject};
use crate::sweep::{Finish, Run};
use crate::totals::Totals;

/// From this many runs on, a probe that was never hit is not just rare. The rarest probe of the built-in protocols is
/// hit in about one run of 200.
const THOROUGH_RUNS: u64 = 3_000;

/// A reason not to call a sweep valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// The user interrupted the sweep.
    Interrupted {
        /// The runs that had finished.
        done: u64,
        /// The runs that were requested, if that was a number.
        requested: Option<u64>,
    },
    /// The time ran out before all requested runs were made.
    OutOfTime {
        /// The runs that had finished.
        done: u64,
        /// The runs that were requested.
        requested: u64,
    },
    /// A checker or the subject could not decide some runs.
    Undecided {
        /// Its reason. Further lines have details.
        why: String,
        /// The runs.
        runs: SortedSet<Run>,
    },
    /// Some runs panicked.
    Panicked {
        /// The message of the panic.
        message: String,
        /// The runs.
        runs: SortedSet<Run>,
    },
    /// These runs were different when they were repeated.
    Nondeterministic(SortedSet<Run>),
    /// No operation succeeded.
    NoSuccess(Operations),
    /// Faults were requested, but none was injected.
    NoFaults,
    /// Some nodes, operations or faults were not covered.
    Gap(Gap),
    /// No run hit these probes of the subject.
    Unreached(Vec<&'static str>),
    /// No run hit a probe of a workload.
    ProbeNotHit {
        /// The workload.
        workload: &'static str,
        /// The probe.
        probe: &'static str,
    },
    /// No run exercised a cluster property.
    PropertyNotTested {
        /// Its code.
        id: &'static str,
        /// Its name.
        name: &'static str,
    },
}

impl Doubt {
    /// Returns the topic under which a user can accept this doubt, if there is one.
    pub fn topic(&self) -> Option<Topic> {
        match self {
            Self::NoSuccess(_) => Some(Topic::Operations),
            Self::NoFaults => Some(Topic::Faults),
            Self::Gap(gap) => Some(gap.topic),
            _ => None,
        }
    }
}

/// Returns why the sweep did less than was requested, if it did.
pub(super) fn incomplete(totals: &Totals, finish: Finish, requested: Option<u64>) -> Option<Doubt> {
    let done = totals.runs;
    match (finish, requested) {
        (Finish::Interrupted, _) => Some(Doubt::Interrupted { done, requested }),
        (Finish::Budget, Some(requested)) if done < requested => {
            Some(Doubt::OutOfTime { done, requested })
        }
        _ => None,
    }
}

/// Lists the runs that have no verdict, or whose verdict cannot be trusted.
pub(super) fn undecided(totals: &Totals) -> Vec<Doubt> {
    let mut doubts = Vec::new();
    if !totals.differing.is_empty() {
        doubts.push(Doubt::Nondeterministic(totals.differing.clone()));
    }
    for (why, runs) in totals.undecided.clone() {
        doubts.push(Doubt::Undecided { why, runs });
    }
    for (message, runs) in totals.panics.clone() {
        doubts.push(Doubt::Panicked { message, runs });
    }
    doubts
}

/// Lists what the runs had to cover but did not.
pub(super) fn gaps(
    subjects: &[&dyn Subject],
    described: &[Description],
    totals: &Totals,
) -> Vec<Doubt> {
    let checks_history = described.iter().all(|subject| subject.claim.is_none());
    if checks_history && totals.operations.ok == 0 {
        return vec![Doubt::NoSuccess(totals.operations)];
    }

    let mut doubts = Vec::new();
    // Gaps are measured by the clients' operations, so they mean nothing if those are not checked.
    for (subject, description) in subjects.iter().zip(described).filter(|_| checks_history) {
        let Some(coverage) = totals.coverage.get(description.workload().name) else {
            continue;
        };
        let describe_node = |seed, node| subject.describe_node(seed, node);
        for gap in coverage.gaps(&description.demands, &describe_node) {
            // Several subjects may have the same workload.
            let gap = Doubt::Gap(gap);
            if !doubts.contains(&gap) {
                doubts.push(gap);
            }
        }
    }

    if described.iter().any(|subject| subject.has_faults) && totals.injected_faults().is_empty() {
        doubts.retain(|doubt| doubt.topic() != Some(Topic::Faults));
        doubts.push(Doubt::NoFaults);
    }
    doubts.extend(
        described
            .last()
            .and_then(|subject| unreached(subject, totals)),
    );
    doubts
}

/// Returns the probes of a subject that had to be hit but were not.
fn unreached(subject: &Description, totals: &Totals) -> Option<Doubt> {
    let mut probes = subject.required_probes.clone();
    if totals.runs >= THOROUGH_RUNS {
        probes.extend(subject.rare_probes);
    }

    probes.retain(|probe| !totals.has_hit(probe));
    (!probes.is_empty()).then_some(Doubt::Unreached(probes))
}

/// Lists the cluster properties that no run exercised, and the probes of workloads that none hit.
pub(super) fn untested(subjects: &[Description], totals: &Totals) -> Vec<Doubt> {
    let properties = subjects
        .first()
        .map_or(&[][..], |subject| subject.properties);
    let properties = properties
        .iter()
        .filter(|info| !totals.has_exercised(info.id));
    let properties = properties.map(|info| Doubt::PropertyNotTested {
        id: info.id,
        name: info.name,
    });

    let is_fixed = |workload: &str| {
        subjects
            .iter()
            .any(|subject| subject.workload().name == workload)
    };
    let probes = totals.probes.iter();
    let probes = probes.filter(|((workload, _), runs)| **runs == 0 && is_fixed(workload));
    let probes = probes.map(|((workload, probe), _)| Doubt::ProbeNotHit { workload, probe });
    properties.chain(probes).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::coverage::Demands;
    use crate::workload::Entry;

    #[test]
    fn rare_probes_are_required_only_in_long_sweeps() {
        let demands = Demands::of_simulation(Entry::find("register").unwrap());
        let subject = Description {
            required_probes: vec!["required"],
            rare_probes: &["rare", "hit"],
            ..Description::new("test", demands)
        };
        let mut totals = Totals::default();
        totals.notes.insert("hit", 1);
        assert_eq!(
            unreached(&subject, &totals),
            Some(Doubt::Unreached(vec!["required"]))
        );

        totals.notes.insert("required", 1);
        assert_eq!(unreached(&subject, &totals), None);

        totals.runs = THOROUGH_RUNS;
        assert_eq!(
            unreached(&subject, &totals),
            Some(Doubt::Unreached(vec!["rare"]))
        );
    }

    #[test]
    fn an_interrupt_is_a_doubt_even_if_the_seeds_had_no_end() {
        let mut totals = Totals::default();
        totals.runs = 7;
        let interrupted = Doubt::Interrupted {
            done: 7,
            requested: None,
        };
        assert_eq!(
            incomplete(&totals, Finish::Interrupted, None),
            Some(interrupted)
        );
        assert_eq!(incomplete(&totals, Finish::Budget, None), None);
    }
}
