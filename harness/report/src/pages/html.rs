//! The pages for sweeps and replays. Each begins with what is wrong.

use maud::{Markup, display, html};
use tribunal_checkers::{Answer, Verdict};
use tribunal_histories::{History, Trace};

use super::page::{because, page};
use super::picture::{self, JudgedHistory};
use super::scene::{self, capitalised};
use super::{Conclusion, Finding, Glance, RunRecord, Story, diagram};

/// Returns the page of a sweep: what is wrong, a part for each failure, how the system behaved over time, and all
/// numbers.
pub fn report(
    name: &str,
    conclusion: &Conclusion,
    first: Option<(&Glance, String)>,
    failures: &[Markup],
    over_time: &Markup,
) -> String {
    let text = conclusion.text();
    let ran = &conclusion.what;
    let (headline, facts) = match first {
        Some((glance, facts)) => {
            // On a phone, the space is needed for the picture.
            let facts = html! { (facts) span.ran { " · " (ran) } };
            (glance.headline.what.clone(), facts)
        }
        None => (conclusion.headline(), html! { (ran) }),
    };

    // Each line has a label in its own column, or continues the line before.
    let numbers = text.lines().skip(1);
    let numbers = numbers.map(|line| line.split_at_checked(22).unwrap_or((line, "")));
    let body = html! {
        @for failure in failures { (failure) }
        (over_time)
        section {
            h2 { "All numbers" }
            dl.numbers { @for (label, text) in numbers { dt { (label.trim()) } dd { (text) } } }
        }
    };
    page(name, conclusion.answer.name(), &headline, &facts, &body)
}

/// Returns the picture of a failure as a separate file, which any viewer can show.
pub fn picture(glance: &Glance, facts: &str) -> String {
    scene::file(Answer::Invalid.name(), glance, facts)
}

/// The files of a failure, in the order of their links.
const FILES: &str = "failure.svg history.html trace.jsonl trace.full.jsonl history.jsonl history.edn seeds.txt replay.sh";

/// Returns a failure as a part of a page: its picture, why it is a failure, how to reproduce it, its steps, and what
/// clients saw. The history is that of the steps, so that the reader can follow one with the other. `is_there` says
/// which files of the failure exist.
pub fn failure(
    finding: &Finding,
    (glance, facts): (&Glance, &str),
    story: Option<&Story>,
    (history, verdict): (&History, &Verdict),
    is_there: &dyn Fn(&str) -> bool,
) -> Markup {
    let fingerprint = &finding.fingerprint;
    let headline = &glance.headline.what;
    let shrunk = finding.shrinking.as_ref();
    let shrunk = shrunk.map(|shrunk| {
        let what = if shrunk.run.is_some() {
            "operations"
        } else {
            "steps"
        };
        format!(" · shrunk from {} {what} to {}", shrunk.from, shrunk.to)
    });
    let files = FILES
        .split(' ')
        .map(|file| (file, format!("failures/{fingerprint}/{file}")));
    let (RunRecord::Trace(record) | RunRecord::History(record)) = &finding.record;
    html! {
        article id=(fingerprint) {
            h2 { (capitalised(headline)) }
            p.facts.of-one { (facts) (shrunk.unwrap_or_default()) }
            (scene::part(&glance.scene, headline))
            @if let Some(node) = &glance.because { p.because { (capitalised(node)) } }
            (because(&finding.because))
            section.again {
                h3 { "See it again" }
                @for command in finding.replay_command.iter().chain([&finding.seed_command]) {
                    (to_copy(command))
                }
                p.files {
                    @for (file, path) in files.filter(|(_, path)| is_there(path)) {
                        a href=(path) { (file) } " "
                    }
                    span { (display(record.display())) }
                }
            }
            (pictures(story, glance.cycle.as_deref(), (history, verdict)))
        }
    }
}

/// Returns the page for replayed steps: their result, and the same pictures as for a failure in a report.
pub fn steps(trace: &Trace, story: &Story, history: &History, verdict: &Verdict) -> String {
    let story = Some(story).filter(|story| !story.steps.is_empty());
    let glance = Glance::of(story, history, verdict);
    let (headline, sentences) = match (verdict.answer(), verdict.sentences.get(1..)) {
        (Answer::Valid, _) => ("nothing is wrong in these steps", &[][..]),
        (_, sentences) => (&*glance.headline.what, sentences.unwrap_or_default()),
    };
    let body = html! {
        article {
            (scene::part(&glance.scene, headline))
            (because(sentences))
            (pictures(story, glance.cycle.as_deref(), (history, verdict)))
            @if let Some(command) = &trace.header.command {
                section.again { h3 { "Where it comes from" } (to_copy(command)) }
            }
        }
    };
    let violated = match &*glance.headline.violated {
        "" => String::new(),
        violated => format!("{violated} · "),
    };
    let facts =
        html! { (violated) (trace.end.steps) " steps, digest " (display(trace.end.digest)) };
    let (title, answer) = (&trace.header.protocol, verdict.answer().name());
    page(title, answer, headline, &facts, &body)
}

fn to_copy(command: &str) -> Markup {
    html! { p { code { (command) } " " button.copy { "copy" } } }
}

fn pictures(
    story: Option<&Story>,
    cycle: Option<&[usize]>,
    (history, verdict): (&History, &Verdict),
) -> Markup {
    html! {
        @if let Some(story) = story { (diagram::html(story, cycle)) }
        @if let Some(wrong) = JudgedHistory::of_run("", history, verdict) { (picture::part(&wrong)) }
    }
}
