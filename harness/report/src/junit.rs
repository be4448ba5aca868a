//! JUnit reports, with a test case for each thing that was judged.
//!
//! A case fails if and only if the exit code is not 0.

use std::path::Path;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, SerializeError, TestCase, TestCaseStatus, TestSuite};
use tribunal_checkers::Answer;

use crate::directory::{kept, write_text};

/// The name of the case that fails if the answer is not the wanted one although nothing is wrong.
pub const ANSWER: &str = "the answer";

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
    status.set_message(why).set_description(text);
    TestCase::new(name, status)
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
    let mut report = Report::new("tribunal");
    report.add_test_suite(suite);
    report.to_string()
}

/// Writes a report to a file, if one was requested.
pub fn write(file: Option<&Path>, suite: &str, cases: Vec<TestCase>) {
    if let Some(file) = file {
        let report = xml(suite, cases, "").map_err(anyhow::Error::from);
        kept(report.and_then(|report| Ok(write_text(file, &report)?)));
    }
}
