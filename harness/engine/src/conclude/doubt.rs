//! The reasons why a test without a violation may still not be valid, and the one function that can call it valid.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_checkers::{Answer, Verdict};
use tribunal_histories::SortedSet;

use crate::conclude::verdict::Status;
use crate::judge::evidence::{Limit, Omission, Symptom};
use crate::judge::obligation::{Need, Row, Unmet};
use crate::judge::omission::kinds::FINAL_OPERATION_FAILED;
use crate::run::coverage::Topic;
use crate::search::sweep::Run;
use crate::search::totals::Totals;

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
    /// The runs have not shown something that they had to.
    Unmet(Unmet),
    /// Some layer has left something out, or has seen a symptom.
    Omitted(Omission),
    /// A part of the test, such as a shard or a search, has no verdict for this reason.
    Incomplete(String),
}

impl Doubt {
    /// Returns the doubts for the open obligations among these rows. Those that are only listed are no doubts.
    pub fn among<'a>(rows: impl IntoIterator<Item = &'a Row>) -> Vec<Self> {
        let open = Unmet::among(rows.into_iter().filter(|row| row.need > Need::Listed));
        open.into_iter().map(Self::Unmet).collect()
    }

    /// Returns the topic under which a user can accept this doubt, if there is one.
    pub fn topic(&self) -> Option<Topic> {
        match self {
            Self::Unmet(unmet) => unmet.topic(),
            Self::Omitted(omission) => omission.topic,
            _ => None,
        }
    }

    /// Returns whether one of the two can stand for both in a report.
    pub fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Omitted(one), Self::Omitted(other)) => one.is_like(other),
            (Self::Unmet(one), Self::Unmet(other)) => {
                (one.obligation(), one.need) == (other.obligation(), other.need)
            }
            _ => false,
        }
    }

    /// Returns it in a form that a pass can hold, if it defeats nothing that the user asked for, or is accepted.
    fn tolerate(&self, accepted: &[Topic]) -> Option<Caveat> {
        let is_accepted = self.topic().is_some_and(|it| accepted.contains(&it));
        match self {
            Self::Omitted(Omission::Symptom(it)) => it.as_accepted(accepted).map(Caveat::Limit),
            Self::Omitted(Omission::Limit(it)) if is_accepted || it.topic.is_none() => {
                Some(Caveat::Limit(it.clone()))
            }
            Self::Unmet(it) if is_accepted || it.need < Need::Required => {
                Some(Caveat::Unmet(it.clone()))
            }
            _ => None,
        }
    }
}

impl From<Limit> for Doubt {
    fn from(limit: Limit) -> Self {
        Self::Omitted(limit.into())
    }
}

/// Something that was not tested, and that may stand beside a pass. It cannot be a symptom:
///
/// ```compile_fail
/// # use tribunal_engine::{conclude::Caveat, judge::omission::kinds::no_fresh_copy};
/// let excused = Caveat::Limit(no_fresh_copy());
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Caveat {
    Limit(Limit),
    Unmet(Unmet),
}

impl From<&Caveat> for Doubt {
    fn from(caveat: &Caveat) -> Self {
        match caveat {
            Caveat::Limit(limit) => limit.clone().into(),
            Caveat::Unmet(unmet) => Self::Unmet(unmet.clone()),
        }
    }
}

/// Proof that [`Findings::decide`] has passed a test. No report can say VALID without one.
///
/// ```compile_fail
/// let forged = tribunal_engine::conclude::Pass(());
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pass(());

/// A verdict, and everything that limits it.
#[derive(Clone, Debug)]
pub struct Decision {
    /// The verdict.
    pub status: Status,
    /// Empty in a pass.
    doubts: Vec<Doubt>,
    /// The doubts that are minor, or that the user accepts.
    pub caveats: Vec<Caveat>,
}

impl Decision {
    /// Returns why the verdict is not better.
    pub fn doubts(&self) -> &[Doubt] {
        &self.doubts
    }

    /// Drops doubts that a report should not show. The verdict stays.
    pub fn retain_doubts(&mut self, keeps: impl FnMut(&Doubt) -> bool) {
        self.doubts.retain(keeps);
    }

    /// Lists the symptoms that prevent a pass.
    pub fn symptoms(&self) -> impl Iterator<Item = &Symptom> {
        self.doubts.iter().filter_map(|it| match it {
            Doubt::Omitted(Omission::Symptom(symptom)) => Some(symptom),
            _ => None,
        })
    }

    /// Lists the caveats as doubts.
    pub fn tolerated(&self) -> impl Iterator<Item = Doubt> {
        self.caveats.iter().map(Doubt::from)
    }

    /// Lists the doubts and the caveats, from which it can be decided again.
    pub fn all_doubts(&self) -> Vec<Doubt> {
        self.doubts
            .iter()
            .cloned()
            .chain(self.tolerated())
            .collect()
    }

    /// Returns the topics under which the user has accepted a doubt.
    pub fn accepted(&self) -> SortedSet<Topic> {
        self.tolerated().filter_map(|it| it.topic()).collect()
    }
}

/// What a command has found. It supplies the evidence, its obligations and its doubts, but no rule.
///
/// ```
/// use tribunal_engine::conclude::Findings;
///
/// assert_eq!(Findings::of_checks(200).decide(&[]).status.word(), "VALID");
/// assert_eq!(Findings::of_checks(0).decide(&[]).status.word(), "UNKNOWN");
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct Findings {
    found: Answer,
    doubts: Vec<Doubt>,
}

impl Findings {
    /// Begins with the verdict of a checker, which has its own evidence.
    pub fn of_verdict(verdict: &Verdict) -> Self {
        Self::of_parts([verdict.answer()])
    }

    /// Begins with the answers of parts that were decided by themselves, such as files. The worst one counts.
    pub fn of_parts(answers: impl IntoIterator<Item = Answer>) -> Self {
        Self {
            found: answers.into_iter().max().unwrap_or(Answer::Unknown),
            doubts: Vec::new(),
        }
    }

    /// Begins with the number of states, events or cases that were checked without a violation.
    pub fn of_checks(count: usize) -> Self {
        Self::of_parts((count > 0).then_some(Answer::Valid))
    }

    /// Begins with a violation.
    pub fn of_violation() -> Self {
        Self::of_parts([Answer::Invalid])
    }

    /// Adds obligations with their counts.
    pub fn requiring(self, rows: &[Row]) -> Self {
        self.doubting(Doubt::among(rows))
    }

    /// Adds what was assumed, left out or cut short.
    pub fn doubting(mut self, doubts: impl IntoIterator<Item = Doubt>) -> Self {
        self.doubts.extend(doubts);
        self
    }

    /// Decides the verdict. The user accepts doubts about these topics.
    pub fn decide(self, accepted: &[Topic]) -> Decision {
        decide(self.found, self.doubts, accepted)
    }
}

/// Decides a verdict from what the checkers have `found`, and from the doubts about the test.
pub(super) fn decide(found: Answer, mut doubts: Vec<Doubt>, accepted: &[Topic]) -> Decision {
    let mut caveats = Vec::new();
    doubts.retain(|it| it.tolerate(accepted).map(|it| caveats.push(it)).is_none());

    let differs = |doubt: &Doubt| matches!(doubt, Doubt::Nondeterministic(_));
    let status = match found {
        Answer::Invalid => Status::Invalid,
        Answer::Valid if doubts.is_empty() => Status::Valid(Pass(())),
        _ if doubts.iter().any(differs) => Status::Nondeterministic,
        _ => Status::Unknown,
    };

    assert!(status.answer() >= found, "a doubt improved the verdict");
    assert!(doubts.is_empty() || status.answer() != Answer::Valid);
    Decision {
        status,
        doubts,
        caveats,
    }
}

/// Returns the doubt for an omission. No waiver excuses a final operation that fails only sometimes.
pub(super) fn of_omission(omission: Omission, totals: &Totals) -> Doubt {
    // Its case is the function, if that failed at all nodes.
    if omission.is(&FINAL_OPERATION_FAILED)
        && !omission.case.is_empty()
        && totals
            .coverage
            .values()
            .any(|it| it.ended(&[&omission.case]).ok > 0)
    {
        return Doubt::Incomplete(omission.text.clone());
    }
    Doubt::Omitted(omission)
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::evidence::{Evidence, Harmless};
    use crate::judge::obligation::Obligation;
    use crate::judge::omission::kinds::{WORKER_IDLE, no_fresh_copy, outages_untested};

    #[test]
    fn only_omissions_that_defeat_a_request_prevent_a_pass() {
        let decided = |found, omission, accepted: &[Topic]| {
            let decision = decide(
                found,
                vec![Doubt::Omitted(Omission::Limit(omission))],
                accepted,
            );
            (decision.status.answer(), decision.caveats.len())
        };
        let major = || outages_untested("no minority", true);
        let minor = || major().minor();
        let (valid, unknown, invalid) = (Answer::Valid, Answer::Unknown, Answer::Invalid);
        assert_eq!(decided(valid, minor(), &[]), (valid, 1));
        assert_eq!(decided(valid, major(), &[Topic::Nodes]), (unknown, 0));
        assert_eq!(decided(valid, major(), &[Topic::Faults]), (valid, 1));
        assert_eq!(decided(unknown, major(), &Topic::ALL), (unknown, 1));
        assert_eq!(decided(invalid, major(), &[]), (invalid, 0));
    }

    #[test]
    fn a_symptom_passes_only_on_the_users_word() {
        let idle = || WORKER_IDLE.with("n1 finished no job");
        for (symptom, harmless, accepted, answer) in [
            (idle(), &[][..], &Topic::ALL[..], Answer::Unknown),
            (idle(), &[Harmless::NoFreshCopy], &[], Answer::Unknown),
            (idle(), &[Harmless::WorkerIdle], &[], Answer::Valid),
            (no_fresh_copy(), &[], &[Topic::Faults], Answer::Unknown),
            (no_fresh_copy(), &[], &[Topic::Nodes], Answer::Valid),
        ] {
            let mut evidence = Evidence::default();
            evidence.omit(symptom.clone());
            evidence.declare_harmless(harmless);

            let doubts = evidence.omissions.into_iter().map(Doubt::Omitted);
            let decision = decide(Answer::Valid, doubts.collect(), accepted);
            assert_eq!(decision.status.answer(), answer, "{symptom:?} {harmless:?}");
            assert_eq!(decision.all_doubts().len(), 1);
        }
    }

    #[test]
    fn an_obligation_without_a_count_prevents_a_pass() {
        let decided = |need, count, accepted: &[Topic]| {
            let rows = [Row::new(Obligation::Leader, need, count)];
            let decision = decide(Answer::Valid, Doubt::among(&rows), accepted);
            (decision.status.answer(), decision.caveats.len())
        };
        assert_eq!(decided(Need::Required, 1, &[]), (Answer::Valid, 0));
        assert_eq!(decided(Need::Required, 0, &[]), (Answer::Unknown, 0));
        assert_eq!(
            decided(Need::Required, 0, &[Topic::Leaders]),
            (Answer::Valid, 1)
        );
        assert_eq!(decided(Need::Reported, 0, &[]), (Answer::Valid, 1));
        assert_eq!(decided(Need::Listed, 0, &[]), (Answer::Valid, 0));
    }
}
