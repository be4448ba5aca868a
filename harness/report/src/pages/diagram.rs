//! Draws the steps of a failure as a space-time diagram. Each node and client has a line from top to bottom. Arrows
//! lead from the step that sent a message to the step in which it arrived. Next to each step is what it changed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use maud::{Html, html};
use serde::Serialize;
use tribunal_engine::run::events::NO_RETURN;
use tribunal_engine::util::quantity::grouped;

use super::page::{data, symbols};
use super::{FailureSummary, Story, StoryStep};

/// The height of a step, and the least distance between two lines.
const ROW: usize = 24;
const LINE: usize = 46;

/// The most steps that are drawn. The last ones show what is wrong.
const STEPS_MAX: usize = 400;

/// How many of them may follow the violation in a longer run.
const STEPS_AFTER: usize = 20;

/// The data for the page's script.
#[derive(Serialize)]
struct DiagramData<'a> {
    nodes: &'a [String],
    /// All different states. `states` has the index of each node's state after each step.
    texts: Vec<&'a str>,
    states: Vec<Vec<usize>>,
}

/// The steps that are drawn, each with its position among all steps.
type ShownSteps<'a> = [(usize, &'a StoryStep)];

/// Returns the steps to list: those that lead to the violation, or one repetition of a cycle, and those that the summary
/// cites.
fn listed(story: &Story, summary: &FailureSummary, opening: usize) -> BTreeSet<usize> {
    let all = story.steps.len();
    let end = (opening + 1 + STEPS_AFTER).max(STEPS_MAX).min(all);
    let last = || (end.saturating_sub(STEPS_MAX)..end).collect();
    let cited = summary.moments.iter().map(|moment| moment.number - 1);

    let steps = summary.cycle.clone().unwrap_or_else(last);
    steps
        .into_iter()
        .chain(cited)
        .filter(|it| *it < all)
        .collect()
}

/// Draws the steps of a failure. The list opens on the violation.
pub(super) fn html(story: &Story, summary: &FailureSummary) -> Html {
    let all = story.steps.len();
    let wrong = summary.moments.iter().rfind(|moment| moment.is_wrong);
    let wrong = wrong.map(|moment| moment.number - 1);
    let wrong = wrong.or_else(|| story.steps.iter().position(|step| step.is_wrong));
    let places = listed(story, summary, wrong.unwrap_or(all));
    let shown: Vec<_> = places
        .iter()
        .map(|place| (*place, &story.steps[*place]))
        .collect();
    let ends = story.event_ends();
    let events = |(place, step): &(usize, &StoryStep)| {
        let end = ends[*place];
        format!("{} {end}", end - step.events)
    };

    html! {
        section.story aria-label="steps, from first to last" {
            h3 { "Step by step" }
            @if places.len() < all + story.more {
                p.whole {
                    @if summary.cycle.is_some() { "The cluster repeats itself. " }
                    (grouped(places.len() as u64)) " of " (grouped((all + story.more) as u64))
                    " steps are listed, and a line marks each gap. The trace has all."
                }
            }
            (symbols(&legend(story)))
            div.with-details {
                div.steps tabindex="0" role="group" aria-label="steps: use the arrow keys to move between them" {
                    (names(story, &shown))
                    (svg(story, &shown))
                    ol {
                        @for one in &shown {
                            @let (place, step) = one;
                            @let is_no_return = story.no_return == Some(*place);
                            @let (is_opening, is_after_gap) = (wrong == Some(*place), *place > 0 && !places.contains(&(place - 1)));
                            li.wrong[step.is_wrong || is_no_return || is_opening].opening[is_opening].after-gap[is_after_gap] data-events=(events(one)) {
                                b { (place + 1) } " " (step.name)
                                @if !step.changes.is_empty() { " " i { "⇒ " (step.changes.join(", ")) } }
                                @if is_no_return { ": " (NO_RETURN) }
                            }
                        }
                    }
                }
                aside.states aria-live="polite" hidden {}
            }
            p.keys {
                kbd { "↑" } " " kbd { "↓" } " previous and next step · " kbd { "v" } " the violation · "
                kbd { "Home" } " " kbd { "End" } " · " kbd { "Esc" }
            }
            (data(&states(story, &shown)))
        }
    }
}

/// Explains what the diagram draws. It leaves out the marks of followers, and of nodes that are down.
fn legend(story: &Story) -> Vec<(String, String)> {
    let shapes = [
        ("→", "a message"),
        ("●", "a timer, a fault or a request"),
        ("⇒", "what changed"),
        ("╎", "a gap in a line: the node is down"),
    ];
    let shapes = shapes.map(|(symbol, meaning)| (symbol.to_owned(), meaning.to_owned()));
    let marks = story
        .legend()
        .into_iter()
        .filter(|(mark, _)| is_drawn(mark));
    shapes.into_iter().chain(marks).collect()
}

fn is_drawn(mark: &str) -> bool {
    mark.chars().count() > 1
}

fn states<'a>(story: &'a Story, shown: &ShownSteps<'a>) -> DiagramData<'a> {
    let mut texts = Vec::new();
    let mut places: BTreeMap<&str, usize> = BTreeMap::new();
    let mut place = |state: &'a String| {
        *places.entry(state).or_insert_with(|| {
            texts.push(&**state);
            texts.len() - 1
        })
    };
    let states = shown.iter();
    let states = states.map(|(_, step)| step.states.iter().map(&mut place).collect());
    DiagramData {
        nodes: &story.lines[..story.nodes],
        states: states.collect(),
        texts,
    }
}

fn svg(story: &Story, shown: &ShownSteps<'_>) -> Html {
    let (width, height) = size(story, shown);
    html! {
        svg width=(width) height=(height - ROW) viewBox={ "0 " (ROW) " " (width) " " (height - ROW) } aria-hidden="true" {
            (drawing(story, shown))
        }
    }
}

/// Returns the names of the lines, which stay in view while the steps scroll.
fn names(story: &Story, shown: &ShownSteps<'_>) -> Html {
    let steps: Vec<_> = shown.iter().map(|(_, step)| *step).collect();
    html! {
        div.lane-names aria-hidden="true" {
            div { @for line in lines(story, &steps) { span style={ "width:" (distance(story)) "px" } { (story.lines[line]) } } }
        }
    }
}

/// Returns the diagram as a picture that does not need a page around it. The names are next to the lines.
pub fn picture(story: &Story) -> String {
    let first = story.steps.len().saturating_sub(STEPS_MAX);
    let shown: Vec<_> = story.steps.iter().enumerate().skip(first).collect();
    let (width, height) = size(story, &shown);
    let texts = shown.iter().map(|(place, step)| match &step.changes[..] {
        [] => format!("{} {}", place + 1, step.name),
        changes => format!("{} {} ⇒ {}", place + 1, step.name, changes.join(", ")),
    });
    let texts: Vec<_> = texts.collect();
    let letters = texts.iter().map(|text| text.chars().count()).max();
    let whole = width + letters.unwrap_or_default() * LETTER + LINE;
    let svg = html! {
        svg.way xmlns="http://www.w3.org/2000/svg" width=(whole) height=(height) viewBox={ "0 0 " (whole) " " (height) } {
            (Html::from_already_escaped_const(STYLE))
            (drawing(story, &shown))
            @for (row, text) in texts.iter().enumerate() {
                text.step x=(width + 8) y=((row + 1) * ROW + ROW / 2 + 4) { (text) }
            }
        }
    };
    svg.into_string()
}

/// The width of a character next to the lines.
const LETTER: usize = 8;

const STYLE: &str = "\
<style>
.way text { font: 12px system-ui, sans-serif; fill: #1c2330; text-anchor: middle; }
.way .mark, .way .step { text-anchor: start; } .way .mark { font-weight: 600; } .way .step { font: 12.5px monospace; }
.way .life { stroke: #c9ced6; stroke-width: 2; } .way .message { stroke: #56606f; } .way .wrong { stroke: #b71c1c; }
</style>";

/// Returns the distance between two lines, at which their names do not collide.
fn distance(story: &Story) -> usize {
    let letters = story.lines.iter().map(|name| name.chars().count()).max();
    LINE.max(letters.unwrap_or_default() * (LETTER - 1))
}

fn size(story: &Story, shown: &ShownSteps<'_>) -> (usize, usize) {
    let steps: Vec<_> = shown.iter().map(|(_, step)| *step).collect();
    let lines = lines(story, &steps).len();
    (lines * distance(story) + 8, (steps.len() + 1) * ROW)
}

fn drawing(story: &Story, shown: &ShownSteps<'_>) -> Html {
    let steps: Vec<_> = shown.iter().map(|(_, step)| *step).collect();
    let lines = lines(story, &steps);
    let distance = distance(story);
    let x = |line: usize| {
        let place = lines.iter().position(|other| *other == line);
        place.unwrap_or_default() * distance + distance / 2
    };
    let y = |row: usize| (row + 1) * ROW + ROW / 2;
    // Messages that were sent before the first drawn step come from above.
    let row_of = |sent: usize| shown.partition_point(|(place, _)| place + 1 < sent);
    let arrows = steps.iter().enumerate();
    let arrows = arrows.filter_map(|(row, step)| Some((row, step, step.at?)));

    html! {
        defs {
            marker #head viewBox="0 0 8 8" refX="7" refY="4" markerWidth="8" markerHeight="8"
                markerUnits="userSpaceOnUse" orient="auto" { path d="M0,0L8,4L0,8z" {} }
        }
        @for line in lines.iter().copied() {
            text.lane-name x=(x(line)) y="16" { (story.lines[line]) }
            @for (row, mark) in marks(&steps, line) {
                text.mark x=(x(line) + 8) y=(y(row) + 4) { (mark) }
            }
            path.life d=(line_path(&steps, line, x(line))) {}
        }
        @for (row, step, at) in arrows {
            @let wrong = if step.is_wrong { " wrong" } else { "" };
            @if let Some((from, sent)) = step.from {
                @let sent = row_of(sent).min(row);
                line class={ "message" (wrong) } data-step=(row) x1=(x(from)) y1=(y(sent)) x2=(x(at)) y2=(y(row))
                    marker-end="url(#head)" {}
                // The visible line is too thin to point at.
                line.to-hit data-step=(row) x1=(x(from)) y1=(y(sent)) x2=(x(at)) y2=(y(row)) {}
            } @else {
                circle class={ "happens" (wrong) } data-step=(row) cx=(x(at)) cy=(y(row)) r="4" {}
            }
        }
    }
}

/// Returns the lines on which something happens.
fn lines(story: &Story, steps: &[&StoryStep]) -> Vec<usize> {
    let has = |line: usize| steps.iter().any(|step| step.involves(line));
    (0..story.lines.len()).filter(|line| has(*line)).collect()
}

/// Returns the path of a line. The line of a node exists only while the node runs.
fn line_path(steps: &[&StoryStep], line: usize, x: usize) -> String {
    let mut path = String::new();
    let up = (1..).zip(steps).filter(|(_, step)| !step.is_down(line));
    for (row, _) in up {
        let _ = write!(path, "M{x},{}v{ROW}", row * ROW);
    }
    path
}

/// Returns the texts next to a node's line, at the steps that change them.
fn marks<'a>(steps: &'a [&'a StoryStep], line: usize) -> impl Iterator<Item = (usize, &'a str)> {
    let mark = move |index: usize| steps[index].marks.get(line).map(String::as_str);
    let changes = move |index: &usize| *index == 0 || mark(*index) != mark(index - 1);
    (0..steps.len())
        .filter(move |index| !steps[*index].is_down(line) && changes(index))
        .filter_map(move |index| Some((index, mark(index)?)))
        .filter(|(_, mark)| is_drawn(mark))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::explain::Moment;

    #[test]
    fn a_long_list_has_the_violation_and_every_step_that_is_cited() {
        let mut story = Story::of_nodes(vec!["n1".to_owned()]);
        story.steps = vec![StoryStep::default(); 2_000];
        let moment = |(number, is_wrong)| Moment {
            number,
            is_wrong,
            ..Moment::default()
        };
        let summary = FailureSummary {
            moments: [(7, false), (900, true)].map(moment).into(),
            ..FailureSummary::default()
        };

        let page = html(&story, &summary).into_string();

        assert!(page.contains("<b>7</b>") && !page.contains("<b>8</b>"));
        let (_, opening) = page.split_once("opening").unwrap();
        assert!(opening.split_once("<b>").unwrap().1.starts_with("900<"));
    }
}
