//! The timeline of a run as a part of a page, and the plot of the odds of its failure. `timeline.js` draws the rows.

use maud::{Html, html};
use serde_json::{Value, json};
use tribunal_engine::run::events::{GROUPS, Odds, Timeline};
use tribunal_engine::util::quantity::grouped;
use tribunal_histories::Digest;

use super::page::{data, symbols};
use crate::timeline::{fate, gist, has_turning_point, text, turning_events, when};

const STYLE: &str = include_str!("timeline.css");
const SCRIPT: &str = include_str!("timeline.js");

/// The most events on a page, and how many of them may follow the failure if there are more.
const EVENTS_MAX: usize = 200_000;
const AFTER_FAILURE: usize = 2_000;

/// The number of recent texts that are looked at before a text is stored again.
const RECENT: usize = 4096;

const SYMBOLS: [(&str, &str); 8] = [
    ("→", "a message"),
    ("⇢", "a late message"),
    ("⊣", "a message that is blocked, delayed or lost"),
    ("●", "an event at one node"),
    ("▬", "a fault, or its end"),
    ("✗", "the violation"),
    ("amber row", "the moment it went wrong"),
    (
        "bars above the rows",
        "events over time, with faults in red",
    ),
];

/// Returns the timeline with its filters. `key` are the events that it shows at first.
pub fn part(timeline: &Timeline, key: &[usize]) -> Html {
    let all = timeline.events.len();
    let end = timeline
        .failure
        .map_or(all, |it| it + AFTER_FAILURE)
        .max(EVENTS_MAX)
        .min(all);
    let first = end.saturating_sub(EVENTS_MAX);
    let causes = timeline.events[first..end]
        .iter()
        .filter(|it| it.is_cause)
        .count();
    let views = [
        ("key", "Key events", key.len()),
        ("causes", "Causal past", causes),
        ("all", "Everything", end - first),
    ];

    html! {
        section.timeline aria-label="timeline" {
            style { (Html::from_already_escaped_const(STYLE)) }
            h3 { "Timeline" }
            @if end - first < all {
                p.whole { "The page has steps " (grouped(first as u64 + 1)) " to " (grouped(end as u64)) ". " code { "tribunal logs" } " prints all." }
            }
            @if !timeline.is_exact {
                p.whole { "In real time, messages and disk events are not recorded, and a log line may be up to 0.2 s later than shown." }
            }
            div.tools {
                div.views role="group" aria-label="events to show" {
                    @for (name, label, count) in views {
                        button data-view=(name) aria-pressed=(name == "key") { (label) " " span { (grouped(count as u64)) } }
                    }
                }
                input type="search" placeholder="Search all events" aria-label="search all events";
            }
            div.tools {
                div.chips role="group" aria-label="nodes" {
                    @for lane in 0..timeline.nodes {
                        button data-node=(lane) aria-pressed="false" { (timeline.name(lane)) }
                    }
                }
                div.chips role="group" aria-label="kinds" {
                    @for group in GROUPS { button class=(group) data-group=(group) aria-pressed="false" { (group) } }
                }
                label { input type="checkbox" checked; " fold recurring messages" }
                span.count aria-live="polite" {}
            }
            svg.strip preserveAspectRatio="none" aria-hidden="true" {}
            div.events tabindex="0" role="group" aria-label="events, from first to last; the arrow keys open them" {
                div.heading {}
                div.rows {}
            }
            (symbols(&SYMBOLS))
            p.keys {
                kbd { "↑" } " " kbd { "↓" } " previous and next step · " kbd { "Enter" } " in context · "
                kbd { "v" } " the violation · " kbd { "Home" } " " kbd { "End" } " · " kbd { "Esc" }
            }
            (data(&json_of(timeline, first..end, key)))
            script { (Html::from_already_escaped_const(SCRIPT)) }
        }
    }
}

/// Returns the data for the script. An event is an array, and equal texts are stored once.
fn json_of(timeline: &Timeline, range: std::ops::Range<usize>, key: &[usize]) -> Value {
    let (mut texts, mut recent) = (Vec::<String>::new(), vec![usize::MAX; RECENT]);
    let mut text_index = |text: &str| {
        let slot = &mut recent[Digest::default().then(text).0 as usize % RECENT];
        if texts.get(*slot).is_none_or(|known| known != text) {
            *slot = texts.len();
            texts.push(text.to_owned());
        }
        *slot as i64
    };

    let optional = |index: Option<usize>| index.map_or(-1, |index| index as i64);
    let mut events: Vec<i64> = Vec::new();
    for index in range.clone() {
        let event = &timeline.events[index];
        let flags = i64::from(event.is_heartbeat)
            | i64::from(event.is_cause) << 1
            | i64::from(event.is_culprit) << 2;
        events.extend([
            event.at_ns.div_euclid(1_000),
            text_index(event.kind.group()),
            text_index(&event.kind.name()),
            optional(event.lane),
            optional(event.to),
            text_index(&text(timeline, event)),
            text_index(&gist(timeline, event)),
            text_index(&fate(timeline, index).unwrap_or_default()),
            flags,
        ]);
    }
    json!({
        "lanes": Vec::from_iter((0..timeline.lanes.len()).map(|lane| timeline.name(lane))),
        "nodes": timeline.nodes,
        "first": range.start,
        "failure": optional(timeline.failure),
        "key": key,
        "turning": turning_events(timeline),
        "texts": texts,
        "events": events,
    })
}

/// The space around the plot for its labels, and its height.
const LEFT: f64 = 48.0;
const TOP: f64 = 24.0;
const HEIGHT: f64 = 100.0;

/// Plots how often continuations of the run fail. Empty if there is no jump.
pub(super) fn odds(timeline: &Timeline) -> Html {
    html! {
        @if let Some(jump) = timeline.jump().filter(|_| has_turning_point(timeline)) {
            section.odds {
                h3 { "The moment it went wrong" }
                p.whole { "The share of runs that fail when this one is continued from a moment under other seeds, without further faults." }
                div.plots { @for (class, width) in [("wide", 1100.0), ("middle", 640.0), ("narrow", 350.0)] { (plot(&timeline.odds, jump, class, width)) } }
            }
        }
    }
}

fn plot(all: &[Odds], [before, after]: [Odds; 2], class: &str, width: f64) -> Html {
    let end_us = all.last().map_or(1, |last| last.at_us);
    let x = |at_us: u64| (LEFT + (width - LEFT - 12.0) * at_us as f64 / end_us as f64).round();
    let y = |percent: i64| TOP + HEIGHT - percent as f64;
    let seconds = |at_us: u64| format!("{:.3} s", at_us as f64 / 1e6);
    let line = String::from_iter(
        all.iter()
            .map(|odds| format!("{},{} ", x(odds.at_us), y(odds.percent()))),
    );
    let anchor = if x(before.at_us) > width / 2.0 {
        "end"
    } else {
        "start"
    };

    html! {
        svg class=(class) viewBox={ "0 0 " (width) " " (TOP + HEIGHT + 24.0) } role="img" aria-label={ "the odds jump " (when([before, after])) } {
            @for percent in [0, 50, 100] {
                line.rule x1=(LEFT) x2=(x(end_us)) y1=(y(percent)) y2=(y(percent)) {}
                text x=(LEFT - 8.0) y=(y(percent) + 4.0) text-anchor="end" { (percent) "%" }
            }
            @for (share, anchor) in [(0, "start"), (1, "middle"), (2, "end")] {
                text x=(x(end_us * share / 2)) y=(TOP + HEIGHT + 19.0) text-anchor=(anchor) { (seconds(end_us * share / 2)) }
            }
            polygon.area points={ (LEFT) "," (y(0)) " " (line) (x(end_us)) "," (y(0)) } {}
            rect.jump x=(x(before.at_us) - 3.0) y=(TOP - 4.0) width=(x(after.at_us) - x(before.at_us) + 6.0) height=(HEIGHT + 4.0) {}
            text.turn x=(x(before.at_us)) y="13" text-anchor=(anchor) { "went wrong " (when([before, after])) }
            polyline points=(line) {}
            @for odds in all {
                circle.failure[odds.runs == 0] cx=(x(odds.at_us)) cy=(y(odds.percent())) r="4" {
                    title {
                        (seconds(odds.at_us)) ": "
                        @if odds.runs == 0 { "the failure" } @else { (odds.failing) " of " (odds.runs) " runs fail" }
                    }
                }
            }
        }
    }
}
