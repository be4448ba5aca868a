//! Plots what each node has answered over time, for a system that did not recover from its faults.
//!
//! ```text
//!              faults                after the last fault
//! kill           ▆▆   ▆▆            ┊
//! n1  read     ██  ███  ████████████┊███████████████    A new copy: all 3 nodes accept writes
//!     write    ██  ███  ████████████┊▄▄▄▄▄▄▄▄▄▄▄▄▄▄▄    After the faults: `write y` failed 45 times at n1
//!              0 s                8 s             160 s
//! ```
//!
//! The wait for a recovery may be many times as long as the faults, so each of the two has its own scale.

mod answers;

use maud::{Html, html};
use tribunal_engine::plan::nemesis::ServerFaults;
use tribunal_engine::util::quantity::counted;
use tribunal_histories::SortedSet;

use self::answers::Answers;
use super::faults::Palette;
use crate::explain::shortened;
use crate::explanation::Explanation;
use crate::summary::faults::noun;

/// With more kinds of operations than this, each node has one row for all of them.
const KINDS_MAX: usize = 4;

/// The most refused requests that are listed.
const REFUSED_MAX: usize = 4;

/// The most characters of the name of a row.
const LABEL_MAX: usize = 16;

/// The space for names on the left, the height of a row, and the width of a mark.
const LEFT: f64 = 116.0;
const ROW: f64 = 16.0;
const MARK: f64 = 3.0;

const STYLE: &str = "\
<style>
.answers text { font: 12px system-ui, sans-serif; fill: var(--soft); } .answers .blamed { fill: var(--wrong); font-weight: 600; }
.answers .ok { fill: #3f83cc; } .answers .fail { fill: #b0579a; } .answers .odd { fill: var(--band); }
.answers .healed { stroke: var(--soft); stroke-dasharray: 3 3; }
</style>";

/// Returns the plot with the fresh copy beside it. Empty for other failures, and if the answers have no times.
pub(super) fn part(failure: &Explanation<'_>) -> Html {
    let Some(answers) = failure.is_stall().then(|| Answers::of(failure)).flatten() else {
        return Html::default();
    };
    let refused = answers.refused_after_faults();

    html! {
        section.recovery {
            h3 { "Answers of each node" }
            div {
                div {
                    div.glance role="img" aria-label="the operations that succeeded at each node over time, and the faults" {
                        @for (class, width) in [("wide", 840.0), ("middle", 680.0), ("narrow", 360.0)] { (svg(&answers, failure.server_faults, class, width)) }
                    }
                    p.whole { i.swatch.ok {} "succeeded (upper half) " i.swatch.fail {} "failed or timed out (lower half). Each side of the dashed line has its own scale of time." }
                }
                aside {
                    h4 {
                        @if answers.faults.is_empty() { "In this run" }
                        @else if answers.ends_in_fault { "Since the last fault began" }
                        @else { "After the last fault" }
                    }
                    ul {
                        @for sentence in refused.iter().take(REFUSED_MAX) { li { (sentence) } }
                        @if refused.len() > REFUSED_MAX { li { "and " (counted((refused.len() - REFUSED_MAX) as u64, "other request")) } }
                        li { (answers.total_after_faults()) }
                    }
                    @if !failure.fresh_copies.is_empty() {
                        h4 { "In a newly started copy" }
                        ul { @for clause in failure.fresh_copies.iter().flat_map(|it| it.split("; ")) { li { (clause) } } }
                    }
                }
            }
        }
    }
}

/// Returns the position of a time, as a share of the width. The faults take at least half of it.
fn share(answers: &Answers, at_ns: u64) -> f64 {
    let [at, healed, end] = [at_ns, answers.since_ns, answers.end_ns].map(|ns| ns as f64);
    match (healed / end).max(0.5) {
        _ if healed == 0.0 => at / end,
        faults if at <= healed => faults * at / healed,
        faults => faults + (1.0 - faults) * (at - healed) / (end - healed),
    }
}

fn svg(answers: &Answers, of_servers: ServerFaults, class: &str, width: f64) -> Html {
    let palette = Palette::of(answers.faults.iter().map(|(.., name)| &**name));
    let faults = Vec::from_iter(palette.kinds());
    let functions = SortedSet::from_iter(answers.all.iter().map(|it| &*it.function));
    let kinds = if (1..=KINDS_MAX).contains(&functions.len()) {
        Vec::from_iter(functions.into_iter().map(Some))
    } else {
        vec![None]
    };

    let x = |at_ns: u64| (LEFT + share(answers, at_ns) * (width - LEFT - 8.0)).round();
    let top =
        |node: usize, kind: usize| (faults.len() + node * kinds.len() + kind) as f64 * ROW + 6.0;
    let bottom = top(answers.nodes.len(), 0);
    let seconds = |at_ns: u64| format!("{:.1} s", at_ns as f64 / 1e9);

    // Answers that would be drawn at the same place share a mark.
    let marks = SortedSet::from_iter(answers.all.iter().map(|it| {
        let kind = kinds.iter().position(|kind| *kind == Some(&it.function));
        (
            it.is_ok,
            it.node,
            kind.unwrap_or(0),
            (x(it.at_ns) / MARK) as u32,
        )
    }));

    html! {
        svg class={ "answers " (class) } viewBox={ "0 0 " (width) " " (bottom + 22.0) } width=(width) height=(bottom + 22.0) {
            (Html::from_already_escaped_const(STYLE))
            @for (node, name) in answers.nodes.iter().enumerate() {
                @if node % 2 == 0 { rect.odd y=(top(node, 0)) width=(width) height=(ROW * kinds.len() as f64) {} }
                @for (row, kind) in kinds.iter().enumerate() {
                    @let label = format!("{name} {}", kind.unwrap_or_default());
                    text x=(LEFT - 8.0) y=(top(node, row) + 12.0) text-anchor="end" { title { (label) } (shortened(&label, LABEL_MAX)) }
                }
            }
            @for (row, name) in faults.iter().enumerate() {
                text x=(LEFT - 8.0) y=(row as f64 * ROW + 12.0) text-anchor="end" { (shortened(&noun(name, of_servers), LABEL_MAX)) }
                @for (from, to, _) in answers.faults.iter().filter(|(.., other)| other == name) {
                    rect fill=(palette.colour(name)) x=(x(*from)) y=(row as f64 * ROW + 3.0) width=((x(*to) - x(*from)).max(MARK)) height=(ROW - 6.0) {}
                }
            }
            @for (is_ok, node, kind, column) in marks {
                rect.ok[is_ok].fail[!is_ok] x=(f64::from(column) * MARK) y=(top(node, kind) + if is_ok { 1.0 } else { 8.0 }) width=(MARK) height="7" {}
            }
            text x=(LEFT) y=(bottom + 16.0) { "0 s" }
            @if (1..answers.end_ns).contains(&answers.since_ns) {
                @let healed = x(answers.since_ns);
                line.healed x1=(healed) x2=(healed) y2=(bottom + 4.0) {}
                text x=(healed.min(width - 64.0)) y=(bottom + 16.0) text-anchor="end" { @if class != "narrow" { @if answers.ends_in_fault { "last fault: " } @else { "faults end: " } } (seconds(answers.since_ns)) }
            }
            text.wrong.blamed x=(width - 4.0) y=(bottom + 16.0) text-anchor="end" { "✗ " (seconds(answers.end_ns)) }
        }
    }
}
