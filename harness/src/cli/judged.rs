//! Collects what a sweep has judged, for the test cases of its report for CI.

use std::time::Duration;

use quick_junit::TestCase;
use tribunal_audit::AVAILABILITY;
use tribunal_checkers::{Answer, CheckerEntry, Verdict};
use tribunal_engine::conclusion::Conclusion;
use tribunal_engine::experiment::Experiment;
use tribunal_engine::finding::Finding;
use tribunal_engine::judge::{LIVENESS, violated_by};
use tribunal_engine::totals::Totals;
use tribunal_histories::SortedMap;
use tribunal_report::junit::{self, ANSWER};

/// The name of each thing that was judged, by the name that findings use for it.
#[derive(Default)]
pub(super) struct TestCases(SortedMap<String, String>);

impl TestCases {
    /// Adds what was judged in a run: its history, and anything else.
    pub(super) fn see(&mut self, verdict: &Verdict) {
        for part in &verdict.parts {
            let checker = part.checker.as_str();
            let name = match CheckerEntry::named(checker) {
                Some(_) => violated_by(checker),
                None if [LIVENESS, AVAILABILITY].contains(&checker) => checker,
                None => continue,
            };
            if part.answer() != Answer::Unknown && !self.0.contains_key(name) {
                self.0.insert(name.to_owned(), name.to_owned());
            }
        }
    }

    /// Adds the properties that were tested.
    pub(super) fn see_properties<E: Experiment>(&mut self, plans: &[E], totals: &Totals) {
        let is_tested = |id| totals.exercised.get(id).is_some_and(|count| *count > 0);
        for info in plans.iter().flat_map(|plan| plan.properties().iter()) {
            if is_tested(info.id) {
                let name = format!("{} {}", info.id, info.name);
                self.0.insert(info.id.to_owned(), name);
            }
        }
    }

    /// Returns a test case for each thing. Failed cases contain a short description. `is_good` says whether the answer
    /// is the wanted one. If it is not, at least one case fails.
    pub(super) fn cases(
        mut self,
        conclusion: &Conclusion,
        findings: &[(&Finding, String)],
        is_good: bool,
    ) -> Vec<TestCase> {
        let mut cases = Vec::new();
        let answer = match is_good {
            true => Answer::Valid,
            false => Answer::Invalid,
        };
        for (finding, brief) in findings {
            let name = self.0.remove(&finding.violated);
            let name = name.as_ref().unwrap_or(&finding.violated);
            let text = format!("{brief}\n\n{}", finding.text());
            cases.push(junit::judged(name, answer, &finding.sentence, &text));
        }

        if !is_good && cases.is_empty() {
            let (why, text) = (why(conclusion), conclusion.text());
            cases.push(junit::judged(ANSWER, Answer::Unknown, &why, &text));
        }

        let elapsed = Duration::from_millis(conclusion.elapsed_ms);
        junit::with_held_properties(cases, self.0.into_values(), conclusion.answer, elapsed)
    }
}

/// Returns why the answer is not the wanted one although nothing is wrong.
fn why(conclusion: &Conclusion) -> String {
    let answer = conclusion.answer.name();
    match conclusion.reasons.first() {
        Some(reason) => reason.clone(),
        None if conclusion.totals.runs == 0 => "nothing ran".to_owned(),
        None => format!("the answer is {answer}, and another was expected"),
    }
}
