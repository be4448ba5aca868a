//! Draws the key events of a timeline as a sequence diagram, in which time runs downwards.
//!
//! Each event has a row of its own, so no label crosses an arrow or another label. A long label is wrapped.
//!
//! ```text
//!                 n1                 n2           client 0
//! 211  2.104 s    partition n1 | n2 ─────────────────────────
//! 212  2.130 s    │ Append term=1    │               │
//!                 ├────────╳         │               │
//! 240  2.391 s    │                  ● leads in term 2
//! 263  2.410 s    │ ✗ read x → 3     │               ┃
//!                 ├──────────────────┼──────────────▶┃
//! ```

mod layout;
mod steps;

use std::borrow::Cow;

use maud::{Html, html};
use tribunal_engine::run::events::{Kind, Timeline};

use self::layout::{Bar, LINE, Label, Layout, MARGIN, Row, Shape};
use super::figure::{self, Figure};
use super::page::symbols;
use crate::explanation::Explanation;
use crate::timeline::summary;

/// The length of an arrow's head, and half of its width.
const HEAD: (f64, f64) = (8.0, 3.5);

/// The colours are those of the page, or dark on white in a separate file.
const STYLE: &str = "\
<style>
.sequence text { font: 12px ui-monospace, 'DejaVu Sans Mono', monospace; fill: var(--ink, #1c2330); }
.sequence .name text { font-weight: 700; } .sequence .when { fill: var(--soft, #56606f); }
.sequence .life { stroke: var(--rule, #dfe3e8); stroke-width: 2; }
.sequence .behind { fill: var(--ground, #ffffff); }
.sequence .moment { color: var(--soft, #56606f); }
.sequence .call { color: var(--ok, #2b66a8); }
.sequence .stopped, .sequence .wrong { color: var(--wrong, #b71c1c); }
.sequence .call text, .sequence .wrong text { fill: currentColor; font-weight: 700; }
.sequence .shaft { fill: none; stroke: currentColor; stroke-width: 1.3; }
.sequence .call .shaft { stroke-width: 2; } .sequence .wrong .shaft { stroke-width: 2.6; }
.sequence .late .shaft, .sequence .stopped .shaft { stroke-dasharray: 5 3; }
.sequence .solid { fill: currentColor; } .sequence .cross { stroke: currentColor; stroke-width: 2; }
.sequence .fault .solid { fill: var(--fault, #f9cccc); } .sequence .fault text { fill: var(--fault-ink, #9b1c1c); font-weight: 700; }
.sequence .remedy .solid { fill: var(--band, #f4f5f7); }
</style>";

/// Returns the events to draw for a failure. Without a timeline, a wrong answer is clearer among the operations' bars.
pub(super) fn events_of<'a>(failure: &Explanation<'a>) -> Option<(Cow<'a, Timeline>, Vec<usize>)> {
    if let Some((timeline, key)) = failure.key_events() {
        return Some((Cow::Borrowed(timeline), key.to_vec()));
    }

    let summary = &failure.summary;
    let story = failure.story.filter(|_| summary.scene.mark.is_some())?;
    let (timeline, key) = steps::timeline(story, &summary.moments);
    Some((Cow::Owned(timeline), key))
}

/// Returns the picture as a part of a page, once for each width of a screen.
pub(super) fn part(timeline: &Timeline, key: &[usize], headline: &str) -> Html {
    html! {
        div.glance role="img" aria-label=(headline) {
            @for (class, width) in [("wide", 1100.0), ("middle", 680.0), ("narrow", 360.0)] {
                (svg(timeline, &Layout::new(timeline, key, width), class))
            }
        }
        (symbols(&legend(timeline, key)))
    }
}

/// Explains the symbols of these events.
fn legend(timeline: &Timeline, key: &[usize]) -> Vec<(&'static str, &'static str)> {
    let has = |class| {
        key.iter()
            .any(|it| class_of(timeline.events[*it].kind) == class)
    };
    let symbols = [
        (true, "↓", "time, with the number of each step"),
        (true, "→", "a message"),
        (has("late"), "⇢", "a late message"),
        (has(STOPPED), "╳", "a message that is blocked or lost"),
        (has("call"), "┃", "a client waits"),
        (true, "●", "an event at one place"),
        (timeline.failure.is_some(), "✗", "the violation"),
    ];
    let used = symbols.into_iter().filter(|it| it.0);
    used.map(|(_, symbol, meaning)| (symbol, meaning)).collect()
}

/// Returns the picture for a file.
pub(super) fn figure(timeline: &Timeline, key: &[usize]) -> Figure {
    let layout = Layout::new(timeline, key, figure::WIDTH as f64);
    Figure {
        svg: svg(timeline, &layout, ""),
        height: layout.height,
    }
}

fn svg(timeline: &Timeline, layout: &Layout, class: &str) -> Html {
    let Layout { width, height, .. } = *layout;
    html! {
        svg class={ "sequence " (class) } xmlns="http://www.w3.org/2000/svg" viewBox={ "0 0 " (width) " " (height) }
            width=(width) height=(height) {
            (Html::from_already_escaped_const(STYLE))
            @for lane in &layout.lanes {
                line.life x1=(lane.x) x2=(lane.x) y1=(lane.name.bottom()) y2=(height - MARGIN) {}
            }
            @for lane in &layout.lanes { g.name { (label(&lane.name, true)) } }
            @for Bar { event, x, top, bottom } in &layout.bars {
                @let is_wrong = timeline.failure.is_some_and(|it| timeline.events[it].began == Some(*event));
                g class={ (class_of(timeline.events[*event].kind)) @if is_wrong { " wrong" } } {
                    rect.solid x=(x - layout::BAR / 2.0) y=(top) width=(layout::BAR) height=(bottom - top) rx="2" {}
                }
            }
            @for each in &layout.rows { (row(timeline, layout, each)) }
        }
    }
}

fn row(timeline: &Timeline, layout: &Layout, row: &Row) -> Html {
    let kind = timeline.events[row.event].kind;
    let is_wrong = timeline.failure == Some(row.event);
    html! {
        text.when x=(layout.numbers) y=(row.label.bottom() - 3.0) text-anchor="end" xml:space="preserve" { (row.when) }
        g class={ "moment " (class_of(kind)) @if is_wrong { " wrong" } } data-number=(row.event + 1) {
            title { (summary(timeline, row.event)) }
            @match row.shape {
                Shape::Arrow { from, to } => (arrow(from, to, row.y, class_of(kind) == STOPPED)),
                Shape::Dot { x } => circle.solid cx=(x) cy=(row.y) r="4" {},
                Shape::Band { left } => rect.solid x=(left) y=(row.label.top - 2.0) width=(layout.width - MARGIN - left)
                    height=(row.label.bottom() - row.label.top + 4.0) rx="3" {},
            }
            (label(&row.label, !matches!(row.shape, Shape::Band { .. })))
        }
    }
}

/// Draws a label. With a background, it hides the lines of the lanes.
fn label(label: &Label, has_background: bool) -> Html {
    html! {
        @if has_background {
            rect.behind x=(label.left) y=(label.top) width=(label.width()) height=(label.bottom() - label.top) {}
        }
        @for (index, line) in label.lines.iter().enumerate() {
            text x=(label.left) y=(label.top + (index + 1) as f64 * LINE - 3.0) { (line) }
        }
    }
}

/// Draws a message. One that is stopped ends with a cross.
fn arrow(from: f64, to: f64, y: f64, is_stopped: bool) -> Html {
    let (length, side) = HEAD;
    let back = to - length * (to - from).signum();
    html! {
        path.shaft d={ "M" (from) " " (y) "H" (back) } {}
        @if is_stopped {
            path.cross d={ "M" (back) " " (y - side) "L" (to) " " (y + side) "M" (back) " " (y + side) "L" (to) " " (y - side) } {}
        } @else {
            path.solid d={ "M" (to) " " (y) "L" (back) " " (y - side) "V" (y + side) "z" } {}
        }
    }
}

/// The class of a message that does not arrive in its row.
const STOPPED: &str = "stopped";

fn class_of(kind: Kind) -> &'static str {
    match kind {
        Kind::Request | Kind::Response => "call",
        Kind::Fault => "fault",
        Kind::Remedy => "remedy",
        Kind::Blocked | Kind::Lost => STOPPED,
        Kind::Delayed | Kind::Late => "late",
        _ => "plain",
    }
}
