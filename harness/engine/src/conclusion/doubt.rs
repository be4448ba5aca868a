//! The reasons why a test without a violation may still not be valid, and the one function that can call it valid.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_checkers::Answer;
use tribunal_checkers::properties::property;
use tribunal_histories::SortedSet;

use crate::coverage::{Gap, Operations, Topic};
use crate::evidence::{Effect, Evidence, Omission};
use crate::nemesis::Capability;
use crate::regression::{Standing, State};
use crate::subject::{Description, Subject};
use crate::sweep::{Finish, Run};
use crate::totals::Totals;
use crate::verdict::Status;

/// From this many runs on, a probe that was never hit is not just rare. The rarest probe of the built-in protocols is
/// hit in about one run of 200.
const THOROUGH_RUNS: u64 = 3_000;

/// A reason not to call a test valid.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    /// Some layer has left something out.
    Omitted(Omission),
    /// A part of the test, such as a shard or a search, has no verdict for this reason.
    Incomplete(String),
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
            Self::Omitted(omission) => omission.topic(),
            _ => None,
        }
    }

    /// Returns whether one of the two can stand for both in a report.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        matches!((self, other), (Self::Omitted(one), Self::Omitted(other)) if one.is_like(other))
    }

    /// Returns whether it defeats nothing that the user asked for.
    fn is_minor(&self) -> bool {
        matches!(self, Self::Omitted(omission) if omission.topic().is_none())
    }
}

/// Proof that [`decide`] has passed a test. No report can say VALID without one.
///
/// ```compile_fail
/// let forged = tribunal_engine::conclusion::Pass(());
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pass(());

/// A verdict, and everything that limits it.
#[derive(Clone, Debug)]
pub struct Decision {
    /// The verdict.
    pub status: Status,
    /// Why the verdict is not better.
    pub doubts: Vec<Doubt>,
    /// The doubts that are minor, or that the user accepts.
    pub tolerated: Vec<Doubt>,
}

impl Decision {
    /// Returns the topics under which the user has accepted a doubt.
    pub fn accepted(&self) -> SortedSet<Topic> {
        self.tolerated.iter().filter_map(Doubt::topic).collect()
    }
}

/// Decides a verdict from what the checkers have `found`, and from the doubts about the test.
pub fn decide(found: Answer, doubts: Vec<Doubt>, accepted: &[Topic]) -> Decision {
    let is_tolerated = |doubt: &Doubt| {
        doubt.is_minor() || doubt.topic().is_some_and(|topic| accepted.contains(&topic))
    };
    let (tolerated, doubts): (Vec<_>, Vec<_>) = doubts.into_iter().partition(is_tolerated);

    let differs = |doubt: &Doubt| matches!(doubt, Doubt::Nondeterministic(_));
    let status = match found {
        Answer::Invalid => Status::Invalid,
        Answer::Valid if doubts.is_empty() => Status::Valid(Pass(())),
        _ if doubts.iter().any(differs) => Status::Nondeterministic,
        _ => Status::Unknown,
    };
    Decision {
        status,
        doubts,
        tolerated,
    }
}

/// Returns the doubt if a regression test has run, but shows nothing.
pub(super) fn of_kept(kept: &Standing) -> Option<Doubt> {
    let id = kept.id.clone();
    match &kept.state {
        _ if kept.accepted.is_some() => None,
        State::Undecided { why } => Some(Doubt::Incomplete(format!(
            "the kept failure {id} has no verdict: {why}"
        ))),
        State::NotTriggered { .. } => Some(Doubt::Omitted(Omission::TriggerNotReached { id })),
        State::NotRecovered { node } => Some(Doubt::Omitted(Omission::NodeNotRecovered {
            id,
            node: node.to_string(),
        })),
        _ => None,
    }
}

/// Lists what the runs of the passing regression tests have left out.
pub(super) fn omissions_of_kept(standings: &[Standing]) -> Vec<Doubt> {
    let mut evidence = Evidence::default();
    for kept in standings {
        if kept.accepted.is_none() && kept.has_verdict() && !kept.fails_test() {
            evidence.add(&kept.evidence);
        }
    }
    omissions(&[], &evidence, Answer::Valid)
}

/// Lists what the subjects and their runs have left out.
pub(super) fn omissions(
    described: &[Description],
    evidence: &Evidence,
    found: Answer,
) -> Vec<Doubt> {
    let mut omissions = evidence.omissions.clone();
    omissions.extend(described.iter().flat_map(|it| it.omissions.clone()));

    if evidence.effect(Effect::PowerFailures) > Some(0)
        && evidence.effect(Effect::ChangesSeen) == Some(0)
    {
        omissions.insert(Omission::DiskUnused);
    }
    if let Some(coverage) = evidence.events.as_ref().filter(|it| it.checks.is_empty())
        && found == Answer::Valid
    {
        omissions.insert(Omission::EventsUnused {
            events: coverage.events.values().sum(),
        });
    }
    omissions.into_iter().map(Doubt::Omitted).collect()
}

/// Returns the gaps if power failures or wipes were requested but never happened. Coverage counts both as kills.
fn missing_disk_faults(subject: &Description, totals: &Totals) -> Vec<Doubt> {
    let mut missing = SortedSet::new();
    for family in &subject.demands.families {
        let (effect, what) = if family.needs.contains(&Capability::Wipe) {
            (Effect::DisksWiped, "no disk was wiped")
        } else if family.has_power_failures() {
            (Effect::PowerFailures, "no node lost power")
        } else {
            continue;
        };
        if totals.evidence.effect(effect) == Some(0) {
            missing.insert(what);
        }
    }

    let gap = |what| {
        Gap::new(
            Topic::Faults,
            format!("{what}: run more seeds or longer runs"),
        )
    };
    missing.into_iter().map(gap).map(Doubt::Gap).collect()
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

    // Further lines quote the logs of one run. Each reason is listed once, with the details of its first run.
    let mut reasons: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (why, runs) in totals.undecided.iter() {
        let same = reasons.entry(why.lines().next()).or_default();
        same.extend(runs.iter().map(|run| (*run, why)));
    }
    doubts.extend(reasons.values().filter_map(|same| {
        Some(Doubt::Undecided {
            why: same.iter().min()?.1.clone(),
            runs: same.iter().map(|(run, _)| *run).collect(),
        })
    }));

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

    if let Some(subject) = described.first() {
        doubts.extend(missing_disk_faults(subject, totals));
        for name in subject
            .required_properties
            .iter()
            .filter(|name| !totals.has_exercised(name))
        {
            let (name, remedy) = property(name).map_or((*name, "correct its pattern"), |info| {
                (info.name, "report its events")
            });
            let text = format!("“{name}” never had anything to check: {remedy}, or run longer");
            doubts.push(Doubt::Gap(Gap::new(Topic::Operations, text)));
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
    use crate::nemesis::Selection;
    use crate::workload::Entry;

    #[test]
    fn only_omissions_that_defeat_a_request_prevent_a_pass() {
        let decided = |found, omission, accepted: &[Topic]| {
            let decision = decide(found, vec![Doubt::Omitted(omission)], accepted);
            (decision.status.answer(), decision.tolerated.len())
        };
        let (valid, unknown, invalid) = (Answer::Valid, Answer::Unknown, Answer::Invalid);
        assert_eq!(decided(valid, Omission::WrittenBack, &[]), (valid, 1));
        assert_eq!(
            decided(valid, Omission::DiskUnused, &[Topic::Nodes]),
            (unknown, 0)
        );
        assert_eq!(
            decided(valid, Omission::DiskUnused, &[Topic::Faults]),
            (valid, 1)
        );
        assert_eq!(
            decided(unknown, Omission::DiskUnused, &Topic::ALL),
            (unknown, 1)
        );
        assert_eq!(decided(invalid, Omission::DiskUnused, &[]), (invalid, 0));
    }

    #[test]
    fn plain_kills_do_not_stand_for_power_failures_or_wipes() {
        let missing = |faults: &str, count| {
            let demands = Demands {
                families: faults.parse::<Selection>().unwrap().families(),
                ..Demands::of_simulation(Entry::find("register").unwrap())
            };
            let mut totals = Totals::default();
            totals.evidence.count(Effect::PowerFailures, count);
            totals.evidence.count(Effect::DisksWiped, count);
            missing_disk_faults(&Description::new("test", demands), &totals).len()
        };
        assert_eq!(missing("kill,disk,wipe", 0), 2);
        assert_eq!(missing("kill,disk,wipe", 1), 0);
        assert_eq!(missing("kill,disk:slow", 0), 0);
    }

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
