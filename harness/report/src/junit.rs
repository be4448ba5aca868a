//! JUnit reports, with a test case for each thing that was judged.
//!
//! A case fails if and only if the exit code is not 0.

use std::time::Duration;

use quick_junit::{NonSuccessKind, SerializeError, TestCase, TestCaseStatus, TestSuite};
use tribunal_checkers::Answer;

use crate::escape;
use crate::report::Report;
use crate::terminal::{self, Detail};

/// The name of the case that fails if the answer is not the wanted one although nothing is wrong.
pub const ANSWER: &str = "verdict";

/// Renders a report with these test cases.
pub fn render(report: &Report<'_>, cases: Vec<TestCase>) -> String {
    let text = terminal::plain(
        &Report {
            failures: Vec::new(),
            ..report.clone()
        },
        Detail::Verbose,
    );
    xml(&report.title, cases, &text).expect("a string can be written to")
}

/// Returns a test case for each failure, and one for each property that holds. `is_expected` says whether the
/// verdict is the wanted one.
pub fn cases(report: &Report<'_>, is_expected: bool) -> Vec<TestCase> {
    let answer = if is_expected {
        Answer::Valid
    } else {
        Answer::Invalid
    };
    let mut held = report.checked.clone();
    let mut cases = Vec::new();
    for failure in &report.failures {
        let checked = held
            .iter()
            .position(|checked| checked.id == failure.property);
        let name =
            checked.map_or_else(|| failure.property.clone(), |index| held.remove(index).name);
        let text = terminal::plain_failure(failure, Detail::Verbose);
        cases.push(judged(&name, answer, failure.headline(), &text));
    }

    if cases.is_empty() && (!is_expected || held.is_empty()) {
        let answer = if is_expected {
            Answer::Valid
        } else {
            Answer::Unknown
        };
        cases.push(judged(
            ANSWER,
            answer,
            &report.headline,
            &terminal::plain(report, Detail::Verbose),
        ));
    }
    let held = held.into_iter().map(|checked| checked.name);
    with_held_properties(cases, held, report.status.answer(), report.elapsed)
}

/// Returns the test case for something that was judged. It passes, or fails with a reason of one line. `text` has
/// further details.
pub fn judged(name: &str, answer: Answer, why: &str, text: &str) -> TestCase {
    let kind = match answer {
        Answer::Valid => {
            let mut case = TestCase::new(name, TestCaseStatus::success());
            if !text.is_empty() {
                case.set_system_out(text);
            }
            return case;
        }
        Answer::Invalid => NonSuccessKind::Failure,
        Answer::Unknown => NonSuccessKind::Error,
    };
    let mut status = TestCaseStatus::non_success(kind);
    status
        .set_message(&*escape::line(why))
        .set_description(&*escape::text(text));
    TestCase::new(&*escape::line(name), status)
}

/// Returns these test cases and one for each property that holds. If the answer is unknown, not everything was judged,
/// so the properties that hold count as skipped. The time is divided among all cases.
pub fn with_held_properties(
    mut cases: Vec<TestCase>,
    held: impl IntoIterator<Item = String>,
    answer: Answer,
    elapsed: Duration,
) -> Vec<TestCase> {
    cases.extend(held.into_iter().map(|name| match answer {
        Answer::Unknown => TestCase::new(name, TestCaseStatus::skipped()),
        _ => judged(&name, Answer::Valid, "", ""),
    }));
    let time = elapsed / u32::try_from(cases.len().max(1)).unwrap_or(u32::MAX);
    for case in &mut cases {
        case.set_time(time);
    }
    cases
}

/// Returns the XML of a test suite. Its name is also the class name of the cases, and `text` describes the whole suite.
pub fn xml(name: &str, cases: Vec<TestCase>, text: &str) -> Result<String, SerializeError> {
    let mut suite = TestSuite::new(name);
    suite.set_time(cases.iter().filter_map(|case| case.time).sum());
    suite.set_system_out(text);
    for mut case in cases {
        case.set_classname(format!("tribunal.{name}"));
        suite.add_test_case(case);
    }
    let mut report = quick_junit::Report::new("tribunal");
    report.add_test_suite(suite);
    report.to_string()
}
