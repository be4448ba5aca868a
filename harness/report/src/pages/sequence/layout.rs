//! Places the lanes, rows and labels of a sequence diagram. All sizes are in pixels.

use std::collections::BTreeSet;

use textwrap::core::display_width;
use textwrap::{Options, WordSplitter, WrapAlgorithm};
use tribunal_engine::run::events::{Kind, Timeline};

use crate::escape;
use crate::timeline::{end_of, summary};

pub(super) const MARGIN: f64 = 8.0;

/// The width of a character, and the height of a line.
const LETTER: f64 = 7.25;
pub(super) const LINE: f64 = 14.0;

/// The width of the bar of an operation or a fault.
pub(super) const BAR: f64 = 6.0;

/// The distance from the middle of an arrow or a dot to anything above or below it.
const CLEARANCE: f64 = 5.0;

/// The space between two rows.
const GAP: f64 = 3.0;

/// In a narrower picture, rows have numbers but no times.
const TIMES_WIDTH_MIN: f64 = 600.0;

/// The most faults whose bars are side by side.
const TRACKS_MAX: usize = 4;

/// Lines of text, by their upper left corner.
pub(super) struct Label {
    pub(super) left: f64,
    pub(super) top: f64,
    pub(super) lines: Vec<String>,
}

impl Label {
    /// Wraps a text to a width. Nothing is cut.
    fn new(text: &str, width: f64) -> Self {
        let options = Options::new((width / LETTER).max(1.0) as usize)
            .word_splitter(WordSplitter::NoHyphenation)
            .wrap_algorithm(WrapAlgorithm::FirstFit);
        let text = escape::line(text);
        let lines = textwrap::wrap(&text, options).into_iter();
        Self {
            left: 0.0,
            top: 0.0,
            lines: lines.map(String::from).collect(),
        }
    }

    pub(super) fn width(&self) -> f64 {
        let letters = self.lines.iter().map(|line| display_width(line)).max();
        letters.unwrap_or_default() as f64 * LETTER
    }

    pub(super) fn bottom(&self) -> f64 {
        self.top + self.lines.len() as f64 * LINE
    }
}

/// The vertical line of a node or a client.
pub(super) struct Lane {
    /// Its index in the timeline.
    index: usize,
    pub(super) x: f64,
    pub(super) name: Label,
}

/// What is drawn for an event.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    /// A message, below its label.
    Arrow { from: f64, to: f64 },
    /// Something that happens on one lane, beside or below its label.
    Dot { x: f64 },
    /// A fault or its end, across all lanes and behind its label.
    Band { left: f64 },
}

pub(super) struct Row {
    pub(super) event: usize,
    /// The event's number and time.
    pub(super) when: String,
    pub(super) label: Label,
    pub(super) shape: Shape,
    /// The middle of its shape.
    pub(super) y: f64,
}

/// An operation or a fault, from its first event to its end.
pub(super) struct Bar {
    pub(super) event: usize,
    pub(super) x: f64,
    pub(super) top: f64,
    pub(super) bottom: f64,
}

#[derive(Default)]
pub(super) struct Layout {
    pub(super) width: f64,
    pub(super) height: f64,
    /// The right edge of the rows' numbers and times.
    pub(super) numbers: f64,
    /// The left edge of lanes and labels.
    left: f64,
    pub(super) lanes: Vec<Lane>,
    pub(super) rows: Vec<Row>,
    pub(super) bars: Vec<Bar>,
}

impl Layout {
    pub(super) fn new(timeline: &Timeline, key: &[usize], width: f64) -> Self {
        let events = with_both_ends(timeline, key);
        let has_times = width >= TIMES_WIDTH_MIN && timeline.events.iter().any(|it| it.at_ns != 0);
        let whens = whens(timeline, &events, has_times);
        let tracks = tracks(timeline, &events);
        let letters = whens.iter().map(String::len).max().unwrap_or_default();
        let numbers = (letters as f64 * LETTER + MARGIN).ceil();
        let track_count = tracks.iter().map(|it| it.1 + 1).max().unwrap_or_default();
        let track_x = |track: usize| numbers + MARGIN + track as f64 * (BAR + 2.0);

        let mut layout = Self {
            width,
            numbers,
            left: track_x(track_count),
            ..Self::default()
        };
        layout.add_lanes(timeline, &events);
        for (event, when) in events.iter().zip(whens) {
            layout.add_row(timeline, *event, when);
        }
        for (event, track) in tracks {
            layout.add_bar(timeline, event, track_x(track));
        }
        for event in events {
            let request = &timeline.events[event];
            if let (Kind::Request, Some(x)) = (request.kind, layout.x(request.lane)) {
                layout.add_bar(timeline, event, x);
            }
        }
        layout.height += MARGIN;
        layout
    }

    fn right(&self) -> f64 {
        self.width - MARGIN
    }

    fn x(&self, lane: Option<usize>) -> Option<f64> {
        let lane = self.lanes.iter().find(|it| Some(it.index) == lane);
        lane.map(|it| it.x)
    }

    /// Moves a label as close to a place as the edges allow.
    fn place(&self, label: &mut Label, left: f64, top: f64) {
        label.left = left
            .min(self.right() - label.width())
            .max(self.left)
            .floor();
        label.top = top;
    }

    /// Adds the nodes and the clients that take part. A name that would touch another goes to a line below it.
    fn add_lanes(&mut self, timeline: &Timeline, events: &[usize]) {
        let ends = events
            .iter()
            .flat_map(|it| [timeline.events[*it].lane, timeline.events[*it].to]);
        let mut seen = BTreeSet::new();
        let mut lanes = Vec::from_iter(ends.flatten().filter(|lane| seen.insert(*lane)));
        lanes.sort_by_key(|lane| timeline.nodes.min(*lane));

        let room = self.right() - self.left;
        let distance = room / lanes.len() as f64;
        self.height = MARGIN;
        for (place, index) in lanes.into_iter().enumerate() {
            let x = (self.left + (place as f64 + 0.5) * distance).round();
            let mut name = Label::new(timeline.name(index), room);
            let left = x - name.width() / 2.0;
            self.place(&mut name, left, MARGIN);

            let (left, height) = (name.left, name.bottom() - name.top);
            let near = self.lanes.iter().map(|it| &it.name);
            let mut near = Vec::from_iter(near.filter(|it| it.left + it.width() + LETTER > left));
            near.sort_by(|one, other| one.top.total_cmp(&other.top));
            for other in near {
                if other.top < name.top + height {
                    name.top = name.top.max(other.bottom());
                }
            }
            self.height = self.height.max(name.bottom() + MARGIN);
            self.lanes.push(Lane { index, x, name });
        }
    }

    fn add_row(&mut self, timeline: &Timeline, index: usize, when: String) {
        let event = &timeline.events[index];
        let mark = if timeline.failure == Some(index) {
            "✗ "
        } else {
            ""
        };
        let text = format!("{mark}{}", summary(timeline, index));
        let mut label = Label::new(&text, self.right() - self.left - MARGIN);
        let (top, width) = (self.height + GAP, label.width());

        let (shape, y) = match (self.x(event.lane), self.x(event.to)) {
            (Some(from), Some(to)) if event.lane != event.to => {
                // A label is at the tail of its arrow, unless it would reach beyond the head on the left.
                let left = (from - MARGIN - width).max(from.min(to) + MARGIN);
                self.place(&mut label, left, top);
                // An arrow ends at the edge of a bar, or further away if it does not arrive.
                let is_stopped = matches!(event.kind, Kind::Blocked | Kind::Lost);
                let short = if is_stopped { 2.0 * BAR } else { BAR / 2.0 };
                let to = to - short * (to - from).signum();
                (Shape::Arrow { from, to }, label.bottom() + CLEARANCE)
            }
            (Some(x), _) => {
                // The text stays beside its dot, and wraps on the wider side if it fits on neither.
                let [on_left, on_right] = [x - self.left, self.right() - x].map(|it| it - MARGIN);
                label = Label::new(&text, on_left.max(on_right));
                let is_right = label.width() <= on_right;
                let left = if is_right {
                    x + MARGIN
                } else {
                    x - MARGIN - label.width()
                };
                self.place(&mut label, left, top);
                (Shape::Dot { x }, top + LINE / 2.0)
            }
            (None, _) => {
                self.place(&mut label, self.left + BAR, top + GAP);
                (Shape::Band { left: self.left }, label.top + LINE / 2.0)
            }
        };

        self.height = (label.bottom() + GAP).max(y + CLEARANCE);
        self.rows.push(Row {
            event: index,
            when,
            label,
            shape,
            y,
        });
    }

    /// Adds the bar of an operation or a fault. If its end has no row, it stops above the next row.
    fn add_bar(&mut self, timeline: &Timeline, event: usize, x: f64) {
        let row_from = |event: usize| self.rows.iter().find(|row| row.event >= event);
        let top = row_from(event).map_or(self.height, |row| row.y - CLEARANCE);
        let end = end_of(timeline, event);
        let bottom = match end.and_then(row_from) {
            Some(row) if Some(row.event) == end => row.y + CLEARANCE,
            Some(row) => row.label.top - GAP,
            None => self.height,
        };
        self.bars.push(Bar {
            event,
            x,
            top,
            bottom,
        });
    }
}

/// Returns the key events, and the other ends of their operations and faults up to the last of them.
fn with_both_ends(timeline: &Timeline, key: &[usize]) -> Vec<usize> {
    let mut events = BTreeSet::from_iter(key.iter().copied());
    for &index in key {
        let event = &timeline.events[index];
        events.extend(match event.kind {
            Kind::Response | Kind::Remedy => event.began,
            Kind::Request => end_of(timeline, index).filter(|end| Some(end) < key.last()),
            _ => None,
        });
    }
    Vec::from_iter(events)
}

/// Returns the number of each event, and if there is room its time.
fn whens(timeline: &Timeline, events: &[usize], has_times: bool) -> Vec<String> {
    let time = |index: &usize| format!("{:.3} s", timeline.events[*index].at_ns as f64 / 1e9);
    let width = events
        .iter()
        .map(|it| time(it).len())
        .max()
        .unwrap_or_default();
    let when = |index: &usize| {
        if has_times {
            format!("{}  {:>width$}", index + 1, time(index))
        } else {
            (index + 1).to_string()
        }
    };
    events.iter().map(when).collect()
}

/// Gives each fault the first track that is free when it begins. Without one, it has only its row.
fn tracks(timeline: &Timeline, events: &[usize]) -> Vec<(usize, usize)> {
    let mut free_from = [0; TRACKS_MAX];
    let faults = events
        .iter()
        .filter(|it| timeline.events[**it].kind == Kind::Fault);
    let on_track = |&fault: &usize| {
        let track = free_from.iter().position(|from| *from <= fault)?;
        free_from[track] = end_of(timeline, fault).unwrap_or(usize::MAX);
        Some((fault, track))
    };
    faults.filter_map(on_track).collect()
}

#[cfg(test)]
mod tests;
