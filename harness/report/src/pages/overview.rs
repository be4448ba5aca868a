//! The top of a page without a failure: what was tested, what was not, and what to run next.

use maud::{Html, html};

use super::page::{labelled, to_copy};
use crate::hints;
use crate::report::{Fact, NEXT, Report, UNTESTED};

/// Returns whether the overview has a statistic: a limit for which the terminal has no shorter line.
pub(super) fn shows(report: &Report<'_>, statistic: &Fact) -> bool {
    let is_shortened =
        statistic.label == UNTESTED && report.facts.iter().any(|it| it.label == UNTESTED);
    statistic.is_limit() && !is_shortened
}

pub(super) fn part(report: &Report<'_>) -> Html {
    let statistics = report.statistics.iter().filter(|it| shows(report, it));
    let facts = report.facts.iter().chain(statistics);
    // The header has the line `ran`, and hints have a section of their own.
    let facts = facts.filter(|it| !["ran", hints::LABEL].contains(&it.label));
    let (advice, facts): (Vec<_>, Vec<_>) = facts.partition(|it| it.label == NEXT);
    let (limits, tested): (Vec<_>, Vec<_>) = facts.into_iter().partition(|it| it.is_limit());

    let command = report.command.as_ref().map(|it| Fact::new("command", it));
    let next = report.links.iter().find(|link| link.label == NEXT);
    html! {
        @if command.is_some() || !tested.is_empty() {
            section.summary {
                h2 { "What was tested" }
                @if let Some(command) = &command { div.again { (to_copy(command)) } }
                (labelled(&tested))
            }
        }
        @if !limits.is_empty() {
            section.summary.limits { h2 { "What was not tested" } (labelled(&limits)) }
        }
        @if next.is_some() || !advice.is_empty() {
            section.summary.again {
                h2 { "What to run next" }
                @for fact in advice { p { (fact.text) } }
                @if let Some(next) = next { (to_copy(next)) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::conclude::Findings;

    use super::*;
    use crate::report::NOT_TRIED;

    #[test]
    fn a_pass_has_its_command_its_limits_and_its_next_step_in_that_order() {
        let mut report = Report::new("", Findings::of_checks(1).decide(&[]).status, "");
        report.command = Some("tribunal simulate".to_owned());
        report.add_link(NEXT, "--seeds 2..20");
        report.add_fact(NOT_TRIED, "pauses");
        report.add_fact("covered", "9 operations");
        report.statistics.push(Fact::new(NOT_TRIED, "a snapshot"));

        let page = part(&report).into_string();

        let texts = [
            "tribunal simulate",
            "9 operations",
            "not tested",
            "pauses",
            "a snapshot",
            "2..20",
        ];
        assert!(
            texts.map(|text| page.find(text).unwrap()).is_sorted(),
            "{page}"
        );
    }
}
