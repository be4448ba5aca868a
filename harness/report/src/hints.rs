//! Hints: the error lines that nodes have printed only under faults, and a pointer to protocol events.

use tribunal_checkers::Answer;
use tribunal_engine::conclude::Conclusion;
use tribunal_engine::judge::evidence::{ErrorLine, ErrorLines};
use tribunal_engine::run::fault_coverage::Condition;
use tribunal_engine::search::guide::Searched;
use tribunal_engine::util::quantity::counted;

use crate::explain::shortened;
use crate::explanation::Explanation;
use crate::report::{Fact, Report};

/// The label of the facts.
pub(crate) const LABEL: &str = "hints";

/// The label of the pointer to protocol events.
const ADVICE: &str = "hint";

/// How many lines a terminal shows without `--verbose`.
const SHOWN_MAX: usize = 3;

/// The same for a pass.
const SHOWN_IN_PASS: usize = 1;

/// The most characters of a line.
const LINE_MAX: usize = 200;

const EVENTS: &str = "for Raft, Paxos or ZAB, one `apply` log line and an [events] pattern find more bugs: see docs/guides/consensus.md";

impl Report<'_> {
    pub(crate) fn add_hints_of_sweep(
        &mut self,
        conclusion: &Conclusion,
        failures: &[Explanation<'_>],
    ) {
        let evidence = &conclusion.totals.evidence;
        // The lines of such a failure may follow a fault by chance.
        if failures.iter().any(|it| it.needs_no_fault) {
            self.add_error_lines("error lines", &evidence.error_lines);
        } else {
            self.add_hints(&evidence.error_lines);
        }
    }

    /// Points to protocol events, if a cluster with a leader has passed without them.
    pub(crate) fn add_events_hint(&mut self, conclusion: &Conclusion, searched: &Searched) {
        let lacks_events = conclusion.totals.evidence.events.is_none()
            && conclusion.subjects.iter().any(|it| it.could_report_events);
        let mut classes = searched.faults.possible.iter();
        let has_leader = classes.any(|it| it.condition == Some(Condition::AtLeader));
        if lacks_events && has_leader && conclusion.answer() == Answer::Valid {
            self.add_fact(ADVICE, EVENTS);
        }
    }

    /// Adds the lines that only faults have provoked: the most severe first, and of those the rarest.
    pub fn add_hints(&mut self, lines: &ErrorLines) {
        self.add_error_lines("error lines seen only under faults", lines);
    }

    fn add_error_lines(&mut self, heading: &str, lines: &ErrorLines) {
        let mut lines: Vec<_> = lines.iter().filter(|it| it.only_under_faults).collect();
        lines.sort_by_key(|it| (it.severity, it.count));
        let shown_max = match self.status.answer() {
            Answer::Valid => SHOWN_IN_PASS,
            _ => SHOWN_MAX,
        };
        let (shown, others) = lines.split_at(lines.len().min(shown_max));

        let mut heading = heading.to_owned();
        if !others.is_empty() {
            self.statistics
                .push(listed(&format!("more {heading}"), others));
            heading += &format!(" ({} of {})", shown.len(), lines.len());
        }
        if !shown.is_empty() {
            self.facts.push(listed(&heading, shown));
        }
    }
}

pub(crate) fn is_hint(fact: &Fact) -> bool {
    [LABEL, ADVICE].contains(&fact.label)
}

fn listed(heading: &str, lines: &[&ErrorLine]) -> Fact {
    let rows = lines.iter().map(|line| {
        let (text, times) = (shortened(&line.text, LINE_MAX), counted(line.count, "time"));
        format!(
            "\n{}: {text} ({times}, first in seed {})",
            line.node, line.seed
        )
    });
    Fact::new(LABEL, format!("{heading}:{}", String::from_iter(rows)))
}

#[cfg(test)]
mod tests {
    use tribunal_engine::conclude::verdict::Status;
    use tribunal_engine::judge::evidence::Severity;

    use super::*;

    #[test]
    fn the_lines_of_all_runs_are_merged_and_ranked() {
        let lines = [
            (Severity::Error, "refused", 4, true),
            (Severity::Error, "refused", 2, true),
            (Severity::Error, "usual", 2, true),
            (Severity::Error, "usual", 3, false),
            (Severity::Error, "torn", 5, true),
            (Severity::Other, "retry failed", 5, true),
            (Severity::Critical, "wiped", 6, true),
        ];
        let mut all = ErrorLines::default();
        all.extend(
            lines.map(|(severity, text, seed, only_under_faults)| ErrorLine {
                severity,
                template: text.to_owned(),
                seed,
                node: "n1".to_owned(),
                text: text.to_owned(),
                count: 1,
                only_under_faults,
            }),
        );
        let mut report = Report::new("", Status::Unknown, "");

        report.add_hints(&all);

        assert_eq!(
            Vec::from_iter(report.facts[0].text.lines()),
            [
                "error lines seen only under faults (3 of 4):",
                "n1: wiped (1 time, first in seed 6)",
                "n1: torn (1 time, first in seed 5)",
                "n1: refused (2 times, first in seed 2)",
            ]
        );
        assert!(report.statistics[0].text.contains("retry failed"));
    }
}
