//! Draws the cycle of transactions that contradicts an isolation level, as SVG and for Graphviz.
//!
//! The transactions are below one another. Each has an arrow to the next, and the last has one back to the first. So a
//! cycle fits a narrow screen, and a long one only becomes higher.

use std::fmt::Write;

use maud::{Html, html};
use tribunal_checkers::Verdict;
use tribunal_checkers::verdict::{Counterexample, Dependency, DependencyKind, Judgement};
use tribunal_histories::{History, Value};

use crate::explain::{plain, step};
use crate::pages::figure::Figure;
use crate::pages::page::symbols;

const LINE_HEIGHT: usize = 18;
const LETTER_WIDTH: usize = 8;
const PADDING: usize = 10;
/// The space between two transactions.
const GAP: usize = 44;
/// The space on the right, for the arrow back.
const MARGIN: usize = 150;

/// The cycles in a verdict about transactions. There may be several, because the order of some writes is unknown:
/// whatever that order was, one of the cycles exists.
pub struct Cycles<'a> {
    history: &'a History,
    /// The positions of the transactions' invocations, in the order of their names.
    transactions: &'a [usize],
    cycles: &'a [Vec<Dependency>],
}

impl<'a> Cycles<'a> {
    /// Returns the cycles of a verdict. Returns `None` if there are none.
    pub fn of(history: &'a History, verdict: &'a Verdict) -> Option<Self> {
        match &verdict.judgement {
            Judgement::Invalid {
                counterexample:
                    Counterexample::Transactions {
                        operations, cycles, ..
                    },
            } if !cycles.is_empty() => Some(Self {
                history,
                transactions: operations,
                cycles,
            }),
            _ => None,
        }
    }

    /// Returns the name of a transaction that sentences use, such as `T2`.
    fn name(&self, invoked: usize) -> String {
        let index = self.transactions.iter().position(|other| *other == invoked);
        format!("T{}", index.map_or(0, |index| index + 1))
    }

    /// Returns the lines for a transaction: its name with its client, and then its steps with their results.
    fn lines(&self, invoked: usize) -> Vec<String> {
        let Some(operation) = self.history.operation(invoked) else {
            return vec![self.name(invoked)];
        };
        let steps = match self.history.value(operation.output) {
            Value::Nil => self.history.value(operation.input),
            output => output,
        };
        let first = format!("{} · client {}", self.name(invoked), operation.process);
        let steps = steps.as_items().unwrap_or_default().iter().map(step);
        std::iter::once(first).chain(steps).collect()
    }

    /// Returns a single picture with all cycles below one another.
    pub fn svg(&self) -> Html {
        self.figure().svg
    }

    pub(in crate::pages) fn figure(&self) -> Figure {
        let (mut drawn, mut width, mut top) = (Vec::new(), 0, 1);
        for (index, cycle) in self.cycles.iter().enumerate() {
            if self.cycles.len() > 1 {
                top += LINE_HEIGHT;
                drawn.push(text((1, top - 5), if index == 0 { "either" } else { "or" }));
            }
            let below = self.draw(cycle, top, &mut drawn);
            (width, top) = (width.max(below.0), below.1 + PADDING);
        }
        let svg = html! {
            svg.cycle xmlns="http://www.w3.org/2000/svg" viewBox={ "0 0 " (width) " " (top) } width=(width) height=(top)
                role="img" aria-label="a cycle of dependencies between transactions" {
                (Html::from_already_escaped_const(STYLE))
                @for part in &drawn { (part) }
            }
        };
        Figure {
            svg,
            height: top as f64,
        }
    }

    /// Draws a cycle, beginning at a height. Returns the cycle's width and its lower end.
    fn draw(&self, cycle: &[Dependency], mut top: usize, drawn: &mut Vec<Html>) -> (usize, usize) {
        let boxes = cycle.iter().map(|link| self.lines(link.before));
        let boxes: Vec<_> = boxes.collect();
        let lengths = boxes.iter().flatten().map(|line| line.chars().count());
        let width = lengths.max().unwrap_or(0) * LETTER_WIDTH + 2 * PADDING;
        let mut middles = Vec::new();
        for (lines, link) in boxes.iter().zip(cycle) {
            let height = lines.len() * LINE_HEIGHT + PADDING;
            middles.push(top + height / 2);
            drawn.push(html! {
                rect.transaction x="1" y=(top) width=(width) height=(height) rx="5" {}
                @for (index, line) in (1..).zip(lines) {
                    text x=(PADDING) y=(top + index * LINE_HEIGHT) font-weight=[(index == 1).then_some("600")] { (line) }
                }
            });
            top += height;
            if middles.len() < cycle.len() {
                let (x, end) = (width / 2, top + GAP - 3);
                drawn.push(arrow(&format!("M{x} {top}V{end}")));
                drawn.push(text((x + 10, top + GAP / 2 + 5), &label(link)));
                top += GAP;
            }
        }

        if let (Some(first), Some(last), Some(link)) =
            (middles.first(), middles.last(), cycle.last())
        {
            let (edge, bend) = (width + 1, width + 26);
            let tip = edge + 3;
            drawn.push(arrow(&format!("M{edge} {last}H{bend}V{first}H{tip}")));
            let middle = usize::midpoint(*first, *last) + 5;
            drawn.push(text((bend + 8, middle), &label(link)));
        }
        (width + MARGIN, top)
    }

    /// Returns the picture with its legend, as a part of a page.
    pub(crate) fn part(&self) -> Html {
        let is_used = |kind| self.cycles.iter().flatten().any(|link| link.kind == kind);
        let used = LEGEND.iter().filter(|(kind, _)| is_used(*kind));
        let legend = used.map(|(kind, meaning)| (kind.name(), *meaning));
        let legend = Vec::from_iter([("→", "must come before")].into_iter().chain(legend));
        html! { div.scrolled { (self.svg()) } (symbols(&legend)) }
    }

    pub fn dot(&self) -> String {
        let mut text = "digraph cycle {\n  node [shape=box, fontname=\"monospace\"];\n".to_owned();
        for invoked in self.transactions {
            let (name, lines) = (self.name(*invoked), self.lines(*invoked));
            let label = lines.iter().map(|line| quoted(line) + "\\l");
            let _ = writeln!(text, "  {name} [label=\"{}\"];", label.collect::<String>());
        }
        let mut links: Vec<_> = self.cycles.iter().flatten().collect();
        links.dedup();
        for link in links {
            let (before, after) = (self.name(link.before), self.name(link.after));
            let label = quoted(&label(link));
            let _ = writeln!(text, "  {before} -> {after} [label=\"{label}\"];");
        }
        text + "}\n"
    }
}

fn text((x, y): (usize, usize), text: &str) -> Html {
    html! { text x=(x) y=(y) { (text) } }
}

fn arrow(path: &str) -> Html {
    html! { path.dependency d=(path) marker-end="url(#tip)" {} }
}

const LEGEND: [(DependencyKind, &str); 5] = [
    (
        DependencyKind::Ww,
        "the next overwrote its write to this key",
    ),
    (DependencyKind::Wr, "the next read its write to this key"),
    (
        DependencyKind::Rw,
        "it missed the write of the next to this key",
    ),
    (
        DependencyKind::Session,
        "the same client ran the next later",
    ),
    (DependencyKind::RealTime, "it ended before the next began"),
];

/// The colours are those of the page, or black on white in a separate file.
const STYLE: &str = "\
<style>
.cycle { color: var(--ink, #1c2330); background: var(--ground, #ffffff); }
.cycle text { fill: currentColor; font: 13px ui-monospace, monospace; }
.cycle .transaction { fill: none; stroke: currentColor; }
.cycle .dependency { fill: none; stroke: var(--wrong, #cf2e2e); stroke-width: 1.75; }
</style>
<marker id=\"tip\" viewBox=\"0 0 8 8\" refX=\"7\" refY=\"4\" markerWidth=\"7\" markerHeight=\"7\" orient=\"auto\">\
<path d=\"M0 0L8 4L0 8z\" fill=\"#cf2e2e\"/></marker>
";

/// Returns the kind of a dependency and its object: `rw x`.
fn label(link: &Dependency) -> String {
    let kind = link.kind.name();
    match link.key {
        Value::Nil => kind.to_owned(),
        ref key => format!("{kind} {}", plain(key)),
    }
}

/// Returns a text escaped for a Graphviz string.
fn quoted(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"")
}
