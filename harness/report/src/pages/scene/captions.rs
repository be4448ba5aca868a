//! Places the labels of arrows in rows between the lanes. Rows are added until no two labels overlap.

use std::ops::Range;

use maud::{Markup, html};

use crate::explain::{Arrow, shortened};

/// The height of a row.
pub(super) const ROW: f64 = 15.0;

/// The width of a character, and the distance of a label from its arrow.
const LETTER: f64 = 7.0;

/// The most characters of a label. Its tooltip has the rest.
const LETTERS_MAX: usize = 34;

/// The label of an arrow, with its place.
pub(super) struct Caption<'a> {
    pub(super) arrow: Arrow,
    /// The lane above it.
    pub(super) lane: usize,
    pub(super) row: usize,
    text: &'a str,
    letters: usize,
    /// True if it is to the left of its arrow.
    is_left: bool,
    /// The part of its row that is reserved for it.
    extent: Range<f64>,
}

impl Caption<'_> {
    /// Draws it beside this point of its arrow.
    pub(super) fn markup(&self, x: f64, y: f64) -> Markup {
        let width = self.letters as f64 * LETTER;
        let left = x.round()
            + if self.is_left {
                -LETTER - width
            } else {
                LETTER
            };

        html! {
            g.caption {
                title { (self.text) }
                rect x=(left) y=(y - ROW / 2.0) width=(width) height=(ROW) {}
                text x=(left) y=(y + 4.0) { (shortened(self.text, self.letters)) }
                circle cx=(x) cy=(y) r="2.5" {}
            }
        }
    }
}

/// Returns the number of rows below a lane.
pub(super) fn rows(captions: &[Caption<'_>], lane: usize) -> usize {
    let own = captions.iter().filter(|it| it.lane == lane);
    own.map(|it| it.row + 1).max().unwrap_or_default()
}

/// Places labels in a picture of this width. `x` gives the position of a column.
pub(super) fn place<'a>(
    arrows: impl Iterator<Item = (&'a Arrow, &'a String)>,
    x: impl Fn(usize) -> f64,
    width: f64,
) -> Vec<Caption<'a>> {
    let mut captions: Vec<Caption<'_>> = Vec::new();
    for (&arrow, text) in arrows {
        let Arrow { from, to, .. } = arrow;
        // Where a slanted arrow crosses a row is known only after all rows are, so its whole width is reserved.
        let (first, last) = (
            x(from.1),
            x(if to.1 == Arrow::NEVER { from.1 } else { to.1 }),
        );
        let wanted = text.chars().count().min(LETTERS_MAX);
        let [before, after] =
            [first, width - last].map(|room| ((room / LETTER - 1.0) as usize).min(wanted));
        let (is_left, letters) = (before > after, before.max(after).max(1));
        let length = (letters + 2) as f64 * LETTER;
        let extent = if is_left {
            first - length..last + LETTER
        } else {
            first - LETTER..last + length
        };

        let is_free = |place: &(usize, usize)| {
            let mut others = captions.iter().filter(|it| (it.lane, it.row) == *place);
            others.all(|it| it.extent.end <= extent.start || extent.end <= it.extent.start)
        };
        let crossed = from.0.min(to.0)..from.0.max(to.0);
        let free =
            crossed.filter_map(|lane| (0..=captions.len()).map(|row| (lane, row)).find(is_free));
        let best = free.min_by_key(|&(lane, row)| (row >= rows(&captions, lane), row));

        captions.extend(best.map(|(lane, row)| Caption {
            arrow,
            lane,
            row,
            text,
            letters,
            is_left,
            extent,
        }));
    }
    captions
}
