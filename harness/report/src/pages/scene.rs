//! Draws a failure with clients and nodes on one time axis, as an SVG that needs no other files.
//!
//! It is drawn for three widths, so that text always has the right size. If there is enough space, names are on the
//! left and labels are in the bars. On a phone, a bar is only as wide as three letters, so both are above the bars.

use maud::{Html, html};

use super::figure::Figure;
use super::{Arrow, ArrowLook, Bar, BarLook, Mark, Scene};
use crate::explain::shortened;

/// The sizes of a picture.
struct Layout {
    class: &'static str,
    width: f64,
    /// The least space on the left for the names of lanes. `None` if they are above the bars.
    names: Option<f64>,
    /// The heights of a lane, of its bars, and of its text.
    lane: f64,
    bar: f64,
    font: f64,
}

const WIDE: Layout = Layout {
    class: "wide",
    width: 960.0,
    names: Some(92.0),
    lane: 46.0,
    bar: 28.0,
    font: 14.0,
};

/// For a window of half the width, or a page at 200 %. The picture is also lower, so that all of it is visible.
const MIDDLE: Layout = Layout {
    class: "middle",
    width: 640.0,
    names: Some(76.0),
    lane: 33.0,
    bar: 21.0,
    font: 12.5,
};

const NARROW: Layout = Layout {
    class: "narrow",
    width: 360.0,
    names: None,
    lane: 48.0,
    bar: 16.0,
    font: 12.5,
};

/// The margin around a picture, and between a text and the edge of its bar.
const MARGIN: f64 = 8.0;

/// The average width of a character, relative to its height. Most are narrower.
const LETTER: f64 = 0.56;
const LETTER_BOLD: f64 = 0.63;

/// The fewest characters of a label that are still useful.
const LABEL_MIN: usize = 4;

/// The space above the first lane for the mark of the error.
const MARK: f64 = 16.0;

/// The separator between labels above a lane's bars. If there is no room for it, the next label is left out.
const GAP: &str = " · ";
const LETTERS_MIN: usize = 6;

/// Returns the picture as a part of a page, once for each width of a screen.
pub(super) fn part(scene: &Scene, headline: &str) -> Html {
    html! {
        @if scene.columns > 0 {
            div.glance role="img" aria-label=(headline) {
                @for layout in [&WIDE, &MIDDLE, &NARROW] {
                    @let is_marked = scene.mark.as_ref().is_some_and(|mark| mark.lane == 0);
                    @let top = if is_marked && layout.names.is_some() { MARK } else { 0.0 };
                    @let drawing = Drawing::new(scene, layout, top);
                    (svg(layout, drawing.height(), &drawing.markup()))
                }
            }
            p.symbols {
                span { "Time runs to the right." } " "
                @for (look, class, meaning) in LEGEND {
                    @if scene.bars.iter().any(|bar| bar.look == look) { span { i class={ "swatch " (class) } {} (meaning) } " " }
                }
                @if !scene.arrows.is_empty() { span { b { "→" } " a message" } }
            }
        }
    }
}

/// The kinds of bars, with the classes of their colours and their meanings.
const LEGEND: [(BarLook, &str, &str); 6] = [
    (BarLook::Answered, "answered", "succeeded"),
    (BarLook::Failed, "failed", "failed"),
    (BarLook::Unanswered, "unanswered", "outcome unknown"),
    (BarLook::Wrong, "wrong", "the violation"),
    (BarLook::Leads, "leads", "a node leads"),
    (BarLook::Fault, "fault", "a fault"),
];

/// Returns the picture for a file.
pub(super) fn figure(scene: &Scene) -> Figure {
    let drawing = Drawing::new(scene, &WIDE, MARK);
    Figure {
        svg: svg(&WIDE, drawing.height(), &drawing.markup()),
        height: drawing.height(),
    }
}

fn svg(layout: &Layout, height: f64, content: &Html) -> Html {
    html! {
        svg class={ "scene " (layout.class) } xmlns="http://www.w3.org/2000/svg"
            viewBox={ "0 0 " (layout.width) " " (height) } width=(layout.width) height=(height) {
            (Html::from_already_escaped_const(STYLE))
            (content)
        }
    }
}

/// Returns a text with a capital first letter, unless the first word is a name such as that of a node.
pub fn capitalised(text: &str) -> String {
    let word = text.split(' ').next().unwrap_or_default();
    let mut letters = text.chars();
    match letters.next() {
        Some(first) if word.chars().all(char::is_alphabetic) => {
            first.to_uppercase().chain(letters).collect()
        }
        _ => text.to_owned(),
    }
}

/// The lane of a label, and its left and right edges.
type Extent = (usize, (f64, f64));

struct Drawing<'a> {
    scene: &'a Scene,
    layout: &'static Layout,
    /// The space above the lanes.
    top: f64,
    /// The space to the left of them.
    left: f64,
}

impl<'a> Drawing<'a> {
    fn new(scene: &'a Scene, layout: &'static Layout, top: f64) -> Self {
        let mut drawing = Self {
            scene,
            layout,
            top,
            left: MARGIN,
        };
        if let Some(least) = layout.names {
            let widths = scene
                .lanes
                .iter()
                .map(|lane| drawing.width_of(&lane.name) + MARGIN);
            drawing.left = widths.fold(least, f64::max).ceil();
        }
        drawing
    }

    fn height(&self) -> f64 {
        self.top_of(self.scene.lanes.len()) + MARGIN
    }

    /// Returns where a lane begins.
    fn top_of(&self, lane: usize) -> f64 {
        self.top + lane as f64 * self.layout.lane
    }

    /// Returns the horizontal position of a column. After the last column, this is the edge.
    fn x(&self, column: usize) -> f64 {
        let room = self.layout.width - MARGIN - self.left;
        self.left + (column as f64 + 0.5) / (self.scene.columns as f64 + 0.5) * room
    }

    /// Returns the vertical centre of a lane's bars.
    fn y(&self, lane: usize) -> f64 {
        let above = match self.layout.names {
            Some(_) => self.layout.lane / 2.0,
            None => self.layout.lane - self.layout.bar / 2.0 - 6.0,
        };
        self.top_of(lane) + above
    }

    fn bars_of(&self, lane: usize) -> impl Iterator<Item = &'a Bar> {
        self.scene.bars.iter().filter(move |bar| bar.lane == lane)
    }

    /// Returns the edges of a bar. Even the shortest bar is visible.
    fn edges(&self, bar: &Bar) -> (f64, f64) {
        let left = self.x(bar.from);
        (left, self.x(bar.to).max(left + 6.0))
    }

    fn markup(&self) -> Html {
        let Scene { lanes, bars, .. } = self.scene;
        let (under, over): (Vec<_>, Vec<_>) = bars
            .iter()
            .partition(|bar| matches!(bar.look, BarLook::Leads | BarLook::Fault));
        let mut arrows: Vec<_> = self.scene.arrows.iter().collect();
        arrows.sort_by_key(|arrow| arrow.look);
        // Labels come first, so that arrows can end at their edges.
        let mut taken = Vec::new();
        let labelled = bars.iter().filter(|_| self.layout.names.is_some());
        let labels = Vec::from_iter(labelled.map(|bar| self.label(bar, &mut taken)));
        html! {
            @for lane in 0..lanes.len() {
                line.lane x1=(round(self.x(0))) x2=(self.layout.width - MARGIN) y1=(self.y(lane)) y2=(self.y(lane)) {}
            }
            @for bar in under { (self.bar(bar)) }
            @for arrow in arrows { (self.arrow(arrow, &taken)) }
            @for bar in over { (self.bar(bar)) }
            @for (lane, named) in lanes.iter().enumerate() {
                @if self.layout.names.is_some() {
                    text.name x=(self.left - 10.0) y=(self.y(lane) + 5.0) text-anchor="end" { (named.name) }
                } @else {
                    (self.line_of(lane, &named.name))
                }
            }
            @for label in labels { (label) }
            @if let Some(mark) = &self.scene.mark { (self.mark(mark)) }
        }
    }

    fn bar(&self, bar: &Bar) -> Html {
        let (left, right) = self.edges(bar);
        let height = match bar.look {
            BarLook::Leads => self.layout.bar - 4.0,
            _ => self.layout.bar,
        };
        html! {
            rect class={ "bar " (class_of(bar.look)) } x=(round(left)) y=(self.y(bar.lane) - height / 2.0)
                width=(round(right - left)) height=(height) rx="4" { title { (bar.text) } }
        }
    }

    /// Returns the label of a bar. It is in the bar if it fits, and otherwise on the side with more room. `taken` has the
    /// lane and the edges of each label so far.
    fn label(&self, bar: &Bar, taken: &mut Vec<Extent>) -> Html {
        let (left, right) = self.edges(bar);
        let others = self.bars_of(bar.lane).filter(|other| *other != bar);
        let labels = taken
            .iter()
            .filter(|(lane, _)| *lane == bar.lane)
            .map(|(_, edges)| *edges);
        let others: Vec<_> = others
            .map(|other| self.edges(other))
            .chain(labels)
            .collect();
        let after = others
            .iter()
            .map(|(from, _)| *from)
            .filter(|from| *from >= right);
        let before = others.iter().map(|(_, to)| *to).filter(|to| *to <= left);
        let end = after.fold(self.layout.width, f64::min);
        let start = before.fold(self.left, f64::max);
        let room = [
            right - left - MARGIN,
            end - right - MARGIN,
            left - start - MARGIN,
        ];
        let mark = if bar.look == BarLook::Wrong {
            " ✗"
        } else {
            ""
        };
        let room = room.map(|room| room - self.width_of(mark));
        let needed = self.width_of(&bar.text);

        // In the bar, after it, or before it: the first place in which the whole text fits.
        let place = (0..3).find(|place| room[*place] >= needed);
        let widest = || (0..3).max_by(|one, other| room[*one].total_cmp(&room[*other]));
        let place = place.or_else(widest).unwrap_or_default();
        let letters = (room[place] / (self.layout.font * LETTER_BOLD)) as usize;
        let is_at_mark = |mark: &Mark| (mark.lane, mark.column) == (bar.lane, bar.from);
        // At a marked step, the mark's own text says what begins there.
        let is_told = place != 0 && self.scene.mark.as_ref().is_some_and(is_at_mark);
        if is_told || letters < LABEL_MIN.min(bar.text.chars().count()) {
            return Html::default();
        }
        let text = fitted(&bar.text, bar.look, letters);
        let (x, anchor) = match place {
            0 => (left + MARGIN, "start"),
            1 => (right + MARGIN - 2.0, "start"),
            _ => (left - MARGIN + 2.0, "end"),
        };
        let width = self.width_of(&text) + self.width_of(mark);
        let edges = if place == 2 {
            (x - width, x)
        } else {
            (x, x + width)
        };
        if taken
            .iter()
            .any(|(lane, other)| *lane == bar.lane && other.0 < edges.1 && edges.0 < other.1)
        {
            return Html::default();
        }
        taken.push((bar.lane, edges));

        let beside = if place == 0 { "" } else { " beside" };
        html! {
            text class={ "label " (class_of(bar.look)) (beside) } x=(round(x)) y=(self.y(bar.lane) + 5.0)
                text-anchor=(anchor) { (text) (mark) }
        }
    }

    /// Returns the name of a lane and the labels of its bars, which are above the bars.
    fn line_of(&self, lane: usize, name: &str) -> Html {
        let mut bars: Vec<_> = self.bars_of(lane).collect();
        bars.sort_by_key(|bar| bar.from);
        let letters = (self.layout.width - 2.0 * MARGIN) / (self.layout.font * LETTER);
        let mut room = (letters as usize).saturating_sub(name.chars().count());
        let mut labels = Vec::new();
        let mark = self.scene.mark.as_ref().filter(|mark| mark.lane == lane);
        if let Some(mark) = mark {
            let text = shortened(&format!("✗ {}", mark.text), room.saturating_sub(GAP.len()));
            room = room.saturating_sub(text.chars().count() + GAP.len());
            labels.push(("wrong", text));
        }
        for bar in bars {
            if room < LETTERS_MIN {
                break;
            }
            let text = shortened(&bar.text, room.saturating_sub(GAP.len()).max(1));
            room = room.saturating_sub(text.chars().count() + GAP.len());
            labels.push((class_of(bar.look), text));
        }

        html! {
            text.name x=(MARGIN) y=(round(self.y(lane) - self.layout.bar / 2.0 - 6.0)) {
                (name)
                @for (class, text) in labels { tspan class={ "label beside " (class) } { (GAP) (text) } }
            }
        }
    }

    fn mark(&self, mark: &Mark) -> Html {
        let (x, y) = (self.x(mark.column), self.y(mark.lane));
        let needed = self.width_of(&mark.text);
        let is_left = x + needed + 2.0 * MARGIN > self.layout.width;
        let (at, anchor) = if is_left {
            ((x + MARGIN).min(self.layout.width - MARGIN), "end")
        } else {
            (x - MARGIN, "start")
        };
        html! {
            circle.wrong-step cx=(round(x)) cy=(y) r="7" { title { (mark.text) } }
            @if self.layout.names.is_some() {
                text.label.wrong.beside x=(round(at)) y=(y - self.layout.bar / 2.0 - 3.0) text-anchor=(anchor) {
                    "✗ " (mark.text)
                }
            }
        }
    }

    fn arrow(&self, arrow: &Arrow, labels: &[Extent]) -> Html {
        let (from, to) = (arrow.from, arrow.to);
        let x1 = self.x(from.1);
        let (y1, y2) = (self.edge(from, to.0, labels), self.edge(to, from.0, labels));
        if to.1 == Arrow::NEVER {
            let stop = y2 - (y2 - y1).signum() * self.layout.lane / 2.0;
            return html! { g.arrow.blocked { path d={ "M" (round(x1)) " " (round(y1)) "V" (round(stop)) "m-5 0h10" } {} } };
        }

        let x2 = self.x(to.1);
        let length = ((x2 - x1).powi(2) + (y2 - y1).powi(2)).sqrt().max(1.0);
        let (along, across) = ((x2 - x1) / length, (y2 - y1) / length);
        // The head of the arrow: how far it extends back from the tip and to both sides.
        let size = if self.layout.names.is_some() {
            9.0
        } else {
            7.0
        };
        let (back_x, back_y) = (x2 - along * size, y2 - across * size);
        let (side_x, side_y) = (-across * size * 0.42, along * size * 0.42);
        let head = format!(
            "M{x2:.1} {y2:.1}L{:.1} {:.1}L{:.1} {:.1}z",
            back_x + side_x,
            back_y + side_y,
            back_x - side_x,
            back_y - side_y,
        );
        let look = match arrow.look {
            ArrowLook::Plain => "plain",
            ArrowLook::Matters => "matters",
            ArrowLook::Wrong => "wrong",
        };

        html! {
            g class={ "arrow " (look) } {
                path d={ "M" (round(x1)) " " (round(y1)) "L" (round(back_x)) " " (round(back_y)) } {}
                path.head d=(head) {}
            }
        }
    }

    /// Returns where an arrow ends on a lane: at the edge of a client's bar or of a label, or else in the middle.
    fn edge(&self, (lane, column): (usize, usize), other: usize, labels: &[Extent]) -> f64 {
        let is_client = self.scene.lanes[lane].name.starts_with("client");
        let x = self.x(column);
        let is_near = |(of, (left, right)): &Extent| {
            *of == lane && (left - MARGIN..right + MARGIN).contains(&x)
        };
        let half = if is_client {
            self.layout.bar / 2.0
        } else if labels.iter().any(is_near) {
            self.layout.font * LETTER_BOLD
        } else {
            0.0
        };
        if lane < other {
            self.y(lane) + half
        } else {
            self.y(lane) - half
        }
    }

    fn width_of(&self, text: &str) -> f64 {
        text.chars().count() as f64 * self.layout.font * LETTER_BOLD
    }
}

/// Shortens a label, and keeps its last word if there is room, because that has the term or the value.
fn fitted(text: &str, look: BarLook, letters: usize) -> String {
    let length = |text: &str| text.chars().count();
    // `leader, term 3` becomes `term 3`, which the colour of its bar explains.
    let term = text
        .split_once(", ")
        .map(|it| it.1)
        .filter(|_| look == BarLook::Leads);
    if let Some(whole) = [text]
        .into_iter()
        .chain(term)
        .find(|it| length(it) <= letters)
    {
        return whole.to_owned();
    }

    // An ellipsis is as wide as two letters.
    let letters = letters - 1;
    match text.rsplit_once(' ') {
        Some((start, last)) if length(last) + LABEL_MIN <= letters => {
            format!("{} {last}", shortened(start, letters - length(last) - 1))
        }
        _ => shortened(text, letters),
    }
}

fn round(number: f64) -> f64 {
    (number * 10.0).round() / 10.0
}

fn class_of(look: BarLook) -> &'static str {
    match look {
        BarLook::Answered => "answered",
        BarLook::Failed => "failed",
        BarLook::Unanswered => "unanswered",
        BarLook::Wrong => "wrong",
        BarLook::Leads => "leads",
        BarLook::Fault => "fault",
    }
}

/// The colours are those of the page, or dark on white in a separate file.
const STYLE: &str = "\
<style>
.scene text { font: 14px system-ui, -apple-system, 'Segoe UI', sans-serif; fill: var(--ink, #1c2330); }
.scene.middle text, .scene.narrow text { font-size: 12.5px; }
.scene .name { font-weight: 600; fill: var(--soft, #56606f); }
.scene .name, .scene .beside { paint-order: stroke; stroke: var(--ground, #ffffff); stroke-width: 3; stroke-linejoin: round; }
.scene .lane { stroke: var(--rule, #dfe3e8); stroke-width: 2; }
.scene .bar { stroke: none; }
.scene .bar.answered { fill: #2d6cb0; }
.scene .bar.wrong { fill: #c62828; }
.scene .bar.failed { fill: #6a7383; }
.scene .bar.unanswered { fill: var(--waits, #fdf3dc); stroke: #b07a1a; stroke-width: 1.5; stroke-dasharray: 5 4; }
.scene .bar.leads { fill: var(--leads, #d9e9f8); }
.scene .bar.fault { fill: var(--fault, #f9cccc); }
.scene .label { font-weight: 600; fill: #ffffff; }
.scene .label.leads { fill: var(--leads-ink, #17497b); }
.scene .label.fault { fill: var(--fault-ink, #9b1c1c); }
.scene .label.unanswered { fill: var(--ink, #1c2330); }
.scene .label.beside { fill: var(--ink, #1c2330); }
.scene .label.beside.fault, .scene .label.beside.wrong { fill: var(--fault-ink, #b3201f); }
.scene .arrow path { fill: none; stroke: var(--arrow, #a9b2bf); stroke-width: 1.4; }
.scene .arrow .head { fill: var(--arrow, #a9b2bf); stroke: none; }
.scene .arrow.blocked path { stroke: #d93636; stroke-dasharray: 4 2; }
.scene .arrow.matters path { stroke: #3f83cc; stroke-width: 2; }
.scene .arrow.matters .head { fill: #3f83cc; stroke: none; }
.scene .arrow.wrong path { stroke: #d93636; stroke-width: 2.6; }
.scene .arrow.wrong .head { fill: #d93636; stroke: none; }
.scene .wrong-step { fill: #d93636; }
</style>";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::explain::Lane;

    #[test]
    fn a_short_label_keeps_its_term_or_its_value() {
        assert_eq!(fitted("leader, term 12", BarLook::Leads, 10), "term 12");
        assert_eq!(
            fitted("read account → 250", BarLook::Wrong, 12),
            "read a… 250"
        );
        assert_eq!(fitted("partition", BarLook::Fault, 6), "part…");
    }

    #[test]
    fn long_names_get_room() {
        let name = "receipt-worker-primary".to_owned();
        let scene = Scene {
            lanes: vec![Lane { name }],
            ..Scene::default()
        };

        let drawing = Drawing::new(&scene, &WIDE, 0.0);

        assert!(drawing.left > drawing.width_of(&scene.lanes[0].name));
    }
}
