//! Renders a [`Report`] as a page, and a failure as a picture. Both begin with what is wrong.

use maud::{Html, display, html};
use tribunal_checkers::{Answer, CheckRequest, Verdict};
use tribunal_engine::conclude::Findings;
use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::judge::anomaly::decisive;
use tribunal_engine::run::events::Story;
use tribunal_histories::{History, Trace};

use super::page::{because, labelled, page, to_copy};
use super::picture::cycle::Cycles;
use super::picture::{self, JudgedHistory};
use super::scene::{self, capitalised};
use super::{
    claim, diagram, faults, files, logs, overview, poster, recovery, sequence, tested, timeline,
};
use crate::explain::{Difference, FailureSummary};
use crate::explanation::{Explanation, is_doubtful};
use crate::hints;
use crate::report::{Fact, Report};

/// Adds what was tested to some parts of a page: the name and the version of each program.
pub fn with_programs(parts: &Html, programs: &[(String, String)]) -> Html {
    html! {
        (parts)
        @if !programs.is_empty() {
            section { h2 { "Programs" } dl.numbers { @for (name, version) in programs { dt { (name) } dd { (version) } } } }
        }
    }
}

/// Renders a report. `extra` comes between the failures and the statistics.
pub fn render(report: &Report<'_>, extra: &Html) -> String {
    let is_table = |fact: &Fact| {
        report.tested.iter().any(|table| table.label == fact.label)
            || fact.label == "properties" && !report.properties.is_empty()
    };
    let statistics = report.statistics.iter().filter(|fact| !is_table(fact));
    let all = || report.facts.iter().chain(statistics.clone());
    let hints = Vec::from_iter(all().filter(|fact| fact.label == hints::LABEL));
    let hints = html! {
        @if !hints.is_empty() {
            section { h2 { "Hints" } div.because { @for hint in hints { p { (capitalised(&hint.text)) } } } }
        }
    };
    let ran = all()
        .find(|fact| fact.label == "ran")
        .map_or(&report.title, |fact| &fact.text);

    // Without a failure, the page begins with what was tested, and what was not.
    let (overview, facts) = if report.failures.is_empty() {
        let others = statistics.clone().filter(|it| !overview::shows(report, it));
        (overview::part(report), Vec::from_iter(others))
    } else {
        (Html::default(), Vec::from_iter(all()))
    };
    let facts = Vec::from_iter(facts.into_iter().filter(|it| it.label != hints::LABEL));
    let context = match &report.failures[..] {
        // On a phone, `ran` is hidden to make room for the picture.
        [only] if !only.context.is_empty() => {
            html! { (only.context_line()) span.ran { " · " (ran) } }
        }
        _ => html! { (ran) },
    };

    let body = html! {
        @if report.failures.len() > 1 { (contents(&report.failures)) }
        (because(&report.notes))
        (overview)
        @for each in &report.failures { (failure(each)) }
        @if !report.table.is_empty() { pre { (report.table.join("\n")) } }
        @if !report.failures.is_empty() { (hints) }
        (claim::tables(&report.claim))
        @if report.failures.is_empty() { (claim::properties(&report.properties)) }
        (faults::grid(&report.searched_faults, &report.disabled_faults, report.server_faults))
        (extra)
        @if report.failures.is_empty() { (hints) } @else { (claim::properties(&report.properties)) }
        (tested::tables(&report.tested))
        @if !facts.is_empty() {
            section {
                h2 { "Statistics" }
                (labelled(&facts))
            }
        }
    };
    page(
        &report.title,
        report.status,
        &report.headline,
        &context,
        &body,
    )
}

/// Lists the failures, with a link to each.
fn contents(failures: &[Explanation<'_>]) -> Html {
    html! {
        nav.failures aria-label="failures" {
            b { (failures.len()) " failures" }
            ol {
                @for failure in failures {
                    li { a href={ "#" (failure.id) } { (capitalised(failure.headline())) } " " span { (failure.context_line()) } }
                }
            }
        }
    }
}

/// Renders the picture of a failure as a separate file, which any viewer can show.
pub fn svg(failure: &Explanation<'_>) -> String {
    poster::of_failure(failure)
}

/// Renders the picture of a failure with a line of context.
pub fn picture(summary: &FailureSummary, context: &str) -> String {
    poster::of_summary(summary, context)
}

/// Renders a failure as a part of a page: its picture, why it is a failure, how to reproduce it, its steps, and what
/// clients saw.
pub fn failure(failure: &Explanation<'_>) -> Html {
    let (summary, headline) = (&failure.summary, failure.headline());
    let sql = failure.sql();
    let cycles = Cycles::of(failure.history, decisive(failure.verdict));
    let commands: Vec<&Fact> = failure.links.iter().chain(&failure.more_links).collect();
    html! {
        article id=(failure.id) {
            h2 { (capitalised(headline)) }
            p.facts.of-one { (failure.context_line()) }
            (recovery::part(failure))
            @if let Some(diagram) = &failure.logs { (logs::part(diagram, headline)) }
            @if let Some((events, key)) = sequence::events_of(failure) { (sequence::part(&events, &key, headline)) }
            @else if cycles.is_none() || failure.story.is_some() { (scene::part(&summary.scene, headline)) }
            @if let Some(cycles) = &cycles { (cycles.part()) }
            @if let Some(node) = &summary.because { p.because { (capitalised(node)) } }
            @if let Some(values) = failure.difference.as_ref().filter(|it| it.is_hidden) { (difference(values)) }
            (because(&[&failure.reasons[..], &failure.details].concat()))
            @if !sql.is_empty() { div.because { p { (crate::sql::HEADING) } pre { (sql.join("\n")) } } }
            @if let Some((events, key)) = &failure.timeline { (timeline::part(events, key)) (timeline::odds(events)) }
            @if !commands.is_empty() || !failure.files.is_empty() {
                section.again {
                    h3 { "Reproduce" }
                    @for command in commands { (to_copy(command)) }
                    (files::part(failure))
                }
            }
            @if let Some(story) = failure.story { (diagram::html(story, summary)) }
            @if let Some(history) = judged_history(failure) { (picture::part(&history, failure.timeline.as_ref().map(|it| it.0))) }
        }
    }
}

/// Returns the history of a failure for drawing, if its counterexample consists of operations.
fn judged_history<'a>(failure: &Explanation<'a>) -> Option<JudgedHistory<'a>> {
    if !failure.is_history_drawn {
        return None;
    }
    let name = if failure.is_shrunk {
        "the shrunk run"
    } else {
        "the history"
    };
    let mut judged = JudgedHistory::of_run(name, failure.history, failure.verdict)?;
    judged.lines = failure.lines;
    judged.server_faults = failure.server_faults;
    judged.request = failure.request.map_or(judged.request, CheckRequest::clone);
    Some(judged)
}

/// Renders what clients saw in a failure as a page of its own, under the same headline.
pub fn history_page(failure: &Explanation<'_>) -> Option<String> {
    Some(picture::page_under(
        &judged_history(failure)?,
        &failure.summary.headline,
    ))
}

/// Renders the page of a replayed trace.
pub fn steps(trace: &Trace, story: &Story, history: &History, verdict: &Verdict) -> String {
    let mut explanation = Explanation::of(history, verdict, Some(story));
    if verdict.answer() == Answer::Valid {
        "no violation in these steps".clone_into(&mut explanation.summary.headline.what);
        explanation.reasons.clear();
    }
    let status = match Findings::of_verdict(verdict).decide(&[]).status {
        Status::Invalid if is_doubtful(trace) => Status::Unknown,
        status => status,
    };
    let steps = tribunal_engine::util::quantity::counted(trace.end.steps as u64, "step");
    explanation.links.extend(
        trace
            .header
            .command
            .iter()
            .map(|command| Fact::new("recorded by", command)),
    );

    let context = html! {
        @for phrase in &explanation.context { (phrase) " · " }
        (steps) ", digest " (display(trace.end.digest))
    };
    page(
        &trace.header.protocol,
        status,
        explanation.headline(),
        &context,
        &failure(&explanation),
    )
}

fn difference(difference: &Difference) -> Html {
    html! {
        div.because {
            p { (difference.heading) }
            dl.difference {
                @for (who, [before, at, after]) in &difference.rows { dt { (who) } dd { code { (before) mark { (at) } (after) } } }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_checkers::verdict::{Counterexample, Judgement};
    use tribunal_histories::Value;

    use super::*;
    use crate::examples::stale_read;

    #[test]
    fn several_failures_are_listed_before_the_first() {
        let (history, verdict) = stale_read("x");
        let failure = |id: &str| Explanation {
            id: id.to_owned(),
            ..Explanation::of(&history, &verdict, None)
        };
        let mut report = Report::of_failure("", failure("one"));
        assert!(!render(&report, &html! {}).contains("#one"));

        report.failures.push(failure("two"));
        let page = render(&report, &html! {});

        let (top, _) = page.split_once("<article").unwrap();
        assert!(top.contains("#one") && top.contains("#two"));
    }

    #[test]
    fn the_failure_of_a_users_checker_shows_the_operations_of_all_keys() {
        let (history, _) = stale_read("x");
        let counterexample = Counterexample::Contradiction {
            key: Value::Nil,
            operations: vec![4],
        };
        let verdict = Verdict::new(
            "own",
            Judgement::Invalid { counterexample },
            vec!["no receipt".to_owned()],
        );

        let page = failure(&Explanation::of(&history, &verdict, None)).into_string();

        assert!(page.contains("All 3 operations") && !page.contains("not linearizable"));
    }
}
