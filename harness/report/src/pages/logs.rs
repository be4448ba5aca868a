//! Draws the nodes' logs side by side, with a colour for each term, like the figures of the Raft paper.

use std::collections::BTreeSet;

use maud::{Html, html};
use tribunal_histories::protocol_events::diagram::Cell;

use super::figure::{self, Figure};
use crate::logs::{DIGESTS, NodeLogs, Terms, row_label, value, visible};

/// Sizes in pixels.
const LETTER: usize = 7;
const CELL_MIN: usize = 78;
const CELL_HEIGHT: usize = 40;
const ROW: usize = 56;
const TOP: usize = 30;
const LINE: usize = 16;
const MARGIN: usize = 8;
const WIDTH_MIN: usize = 330;

const COLOURS: [&str; 8] = [
    "#cfe8c9", "#fdf0a8", "#c9dcf7", "#f9d2b0", "#e3d1f2", "#bfe9e6", "#f6cfe0", "#dcd6c4",
];
const NO_TERM: &str = "#e4e7eb";

const STYLE: &str = "\
<style>
.logs text { font: 11.5px ui-monospace, 'DejaVu Sans Mono', monospace; fill: var(--ink, #1c2330); }
.logs .ground { fill: var(--panel, #fff); }
.logs .entry rect { stroke: #56606f; } .logs .entry text { fill: #1c2330; } .logs .term { font-weight: 600; }
.logs .committed { fill: var(--valid, #23744a); }
.logs .focus { fill: none; stroke: var(--wrong, #b71c1c); stroke-width: 2.5; }
</style>";

/// Returns the picture as a part of a page, in a size for each kind of screen.
pub(super) fn part(diagram: &NodeLogs, headline: &str) -> Html {
    html! {
        div.glance role="img" aria-label={ "The nodes' logs: " (headline) } {
            @for (class, width) in [("wide", 1100), ("middle", 680), ("narrow", 360)] { (svg(diagram, class, width)) }
        }
    }
}

/// Returns the picture for a file.
pub(super) fn figure(diagram: &NodeLogs) -> Figure {
    Figure {
        svg: svg(diagram, "", figure::WIDTH),
        height: height(diagram) as f64,
    }
}

fn height(diagram: &NodeLogs) -> usize {
    TOP + ROW * diagram.rows.len() + TOP + if diagram.has_digests { LINE } else { 0 }
}

/// Returns the picture, with the columns that fit into a width.
fn svg(diagram: &NodeLogs, class: &str, available: usize) -> Html {
    let Terms {
        position,
        term,
        committed,
    } = diagram.terms;
    let pixels = |text: &str| LETTER * text.chars().count() + 2 * MARGIN;
    let heading = |cell: &Cell| format!("{term} {}", cell.term);
    let cells = |column: usize| {
        diagram
            .rows
            .iter()
            .filter_map(move |row| row.cells[column].as_ref())
    };

    let left = diagram
        .rows
        .iter()
        .map(|row| pixels(&row_label(row)))
        .fold(pixels(position), usize::max)
        + MARGIN;
    let widths = Vec::from_iter((0..diagram.columns.len()).map(|column| {
        let texts = cells(column).flat_map(|cell| [heading(cell), value(diagram, column, cell)]);
        texts.map(|text| pixels(&text)).fold(CELL_MIN, usize::max)
    }));
    let columns = visible(diagram, &widths, available.saturating_sub(left + MARGIN));
    let x = |column: usize| left + widths[columns.start..column].iter().sum::<usize>();
    let bottom = TOP + ROW * diagram.rows.len();
    let (width, height) = (WIDTH_MIN.max(x(columns.end) + MARGIN), height(diagram));

    let known: BTreeSet<_> = (0..widths.len())
        .flat_map(cells)
        .map(|cell| (cell.term.len(), &cell.term))
        .collect();
    let colour = |cell: &Cell| {
        let rank = known
            .iter()
            .position(|(length, term)| *length > 0 && **term == cell.term);
        rank.map_or(NO_TERM, |rank| COLOURS[rank % COLOURS.len()])
    };

    html! {
        svg class={ "logs " (class) } xmlns="http://www.w3.org/2000/svg" viewBox={ "0 0 " (width) " " (height) }
            width=(width) height=(height) style={ "max-width: min(100%, " (width * 5 / 4) "px)" } {
            (Html::from_already_escaped_const(STYLE))
            rect.ground width=(width) height=(height) {}
            text x=(MARGIN) y="20" { (position) }
            @for column in columns.clone() {
                text x=(x(column) + widths[column] / 2) y="20" text-anchor="middle" { (diagram.columns[column]) }
            }
            @for (row, y) in diagram.rows.iter().zip((TOP..).step_by(ROW)) {
                text x=(MARGIN) y=(y + 24) { (row_label(row)) }
                @for (column, cell) in columns.clone().filter_map(|column| Some((column, row.cells[column].as_ref()?))) {
                    @let middle = x(column) + widths[column] / 2;
                    g.entry text-anchor="middle" {
                        title { (crate::escape::line(&cell.value)) }
                        rect x=(x(column)) y=(y) width=(widths[column]) height=(CELL_HEIGHT) fill=(colour(cell)) {}
                        @if !cell.term.is_empty() { text.term x=(middle) y=(y + 16) { (heading(cell)) } }
                        text x=(middle) y=(y + if cell.term.is_empty() { 24 } else { 32 }) { (value(diagram, column, cell)) }
                    }
                    @if cell.is_committed { rect.committed x=(x(column)) y=(y + CELL_HEIGHT + 2) width=(widths[column]) height="4" {} }
                }
            }
            rect.committed x=(MARGIN) y=(bottom + 12) width="20" height="4" {}
            text x=(MARGIN + 26) y=(bottom + 18) { (committed) }
            @if diagram.has_digests { text x=(MARGIN) y=(bottom + 18 + LINE) { (DIGESTS) } }
            @if let Some(focus) = diagram.focus {
                rect.focus.wrong x=(x(focus) - 2) y="4" width=(widths[focus] + 4) height=(bottom - MARGIN) rx="4" {}
                rect.focus x=(pixels(committed) + 36) y=(bottom + 8) width="18" height="12" rx="2" {}
                text x=(pixels(committed) + 62) y=(bottom + 18) { "the violation" }
            }
        }
    }
}
