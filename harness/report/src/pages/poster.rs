//! Puts the pictures of a failure below its headline, in an SVG file that needs no other files.

use maud::{Html, html};
use tribunal_checkers::Answer;
use tribunal_engine::conclude::verdict::word;
use tribunal_engine::judge::anomaly::decisive;

use super::figure::{Figure, WIDTH};
use super::picture::cycle::Cycles;
use super::scene::{self, capitalised};
use super::{FailureSummary, logs, sequence, shortened};
use crate::escape;
use crate::explanation::Explanation;
use crate::paragraph::wrapped;

const MARGIN: f64 = 8.0;

/// The width of a character of the headline, and the height of one of its lines.
const TITLE_LETTER: f64 = 13.9;
const TITLE_LINE: usize = 28;

/// The most characters of the line of context.
const CONTEXT_MAX: usize = 124;

const STYLE: &str = "\
<style>
.poster > text { font: 14px system-ui, -apple-system, 'Segoe UI', sans-serif; fill: #1c2330; }
.poster > .ground { fill: #ffffff; }
.poster > .badge { fill: #c62828; }
.poster > .badge-text { font-weight: 700; font-size: 16px; fill: #ffffff; }
.poster > .title { font-size: 22px; font-weight: 700; }
.poster > .facts { fill: #56606f; }
</style>";

/// Returns the file with the nodes' logs, if they are known, and with what happened.
pub(super) fn of_failure(failure: &Explanation<'_>) -> String {
    let scene = &failure.summary.scene;
    let events = match sequence::events_of(failure) {
        Some((timeline, key)) => Some(sequence::figure(&timeline, &key)),
        None => (scene.columns > 0).then(|| scene::figure(scene)),
    };
    // The bars of transactions say nothing that their cycle does not.
    let cycles = Cycles::of(failure.history, decisive(failure.verdict)).map(|it| it.figure());
    let events = events
        .filter(|_| cycles.is_none() || failure.key_events().is_some() || failure.story.is_some());
    let figures = failure
        .logs
        .iter()
        .map(logs::figure)
        .chain(cycles)
        .chain(events);
    file(failure.headline(), &failure.context_line(), figures)
}

/// Returns the file with the scene of a summary.
pub(super) fn of_summary(summary: &FailureSummary, context: &str) -> String {
    let figure = scene::figure(&summary.scene);
    file(&summary.headline.what, context, [figure].into_iter())
}

fn file(headline: &str, context: &str, figures: impl Iterator<Item = Figure>) -> String {
    let badge = word(Answer::Invalid);
    let badge_width = badge.chars().count() as f64 * 11.5 + 20.0;
    let indent = MARGIN + badge_width + 14.0;
    let letters = ((WIDTH as f64 - indent - MARGIN) / TITLE_LETTER) as usize;
    let lines = wrapped(&capitalised(headline), letters);
    let context_y = (46 + lines.len() * TITLE_LINE) as f64;

    let mut height = context_y + MARGIN;
    let placed = Vec::from_iter(figures.map(|figure| {
        let top = height;
        height += figure.height;
        (top, figure.svg)
    }));

    let svg = html! {
        svg class="poster" xmlns="http://www.w3.org/2000/svg" viewBox={ "0 0 " (WIDTH) " " (height) }
            width=(WIDTH) height=(height) {
            (Html::from_already_escaped_const(STYLE))
            rect.ground width=(WIDTH) height=(height) {}
            rect.badge x=(MARGIN) y="16" width=(badge_width) height="28" rx="5" {}
            text.badge-text x=(MARGIN + badge_width / 2.0) y="36" text-anchor="middle" { (badge) }
            @for (index, line) in lines.iter().enumerate() {
                text.title x=(indent) y=(38 + index * TITLE_LINE) { (line) }
            }
            text.facts x=(MARGIN) y=(context_y) { (shortened(context, CONTEXT_MAX)) }
            @for (top, svg) in placed { g transform={ "translate(0 " (top) ")" } { (svg) } }
        }
    };
    format!("{}\n", escape::text(&svg.into_string()))
}
