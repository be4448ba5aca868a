//! Draws the table: rounds by the number of nodes, and residue by k. The result is a separate SVG without scripts.

use std::fmt::Write;

use tribunal_protocols::gossip::{Mode, Rumours};

use super::cases::{Case, Row};
use super::reference::forwarded_once;

const WIDTH: f64 = 460.0;
const HEIGHT: f64 = 320.0;
/// The margins: left, top, right and bottom.
const MARGIN: (f64, f64, f64, f64) = (56.0, 36.0, 16.0, 44.0);
const COLOURS: [&str; 3] = ["#b2182b", "#2166ac", "#1b7837"];

/// Returns the picture of some rows. Returns `None` if there is nothing to show.
pub fn svg(rows: &[Row]) -> Option<String> {
    let mut panels: Vec<Panel> = rounds(rows).into_iter().collect();
    panels.extend(residues(rows));
    let width = panels.len() as f64 * WIDTH;
    let mut svg = format!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {HEIGHT}" width="{width}" height="{HEIGHT}" font-family="sans-serif" font-size="12">
<rect width="{width}" height="{HEIGHT}" fill="white"/>
"#
    );
    for (index, panel) in panels.iter().enumerate() {
        let left = index as f64 * WIDTH;
        svg += &format!("<g transform=\"translate({left} 0)\">\n{}</g>\n", panel.svg);
    }
    (!panels.is_empty()).then(|| svg + "</svg>\n")
}

/// Draws the rounds until all nodes know the update. The means are lines, with whiskers up to the 99th percentile.
fn rounds(rows: &[Row]) -> Option<Panel> {
    let modes = [Mode::Push, Mode::Pull, Mode::PushPull];
    let is_of = |row: &&Row, mode| matches!(row.case, Case::AntiEntropy(of, _) if of == mode);
    let is_shown = |row: &&Row| modes.iter().any(|mode| is_of(row, *mode));
    let all = || rows.iter().filter(is_shown);
    let log = |row: &Row| (row.nodes as f64).log2();
    let most = all().map(|row| row.measured.p99).max()?;
    let first = all().map(log).fold(f64::INFINITY, f64::min).floor();
    let last = all().map(log).fold(0.0, f64::max).ceil();
    let (x, y) = ((first - 0.5, last + 0.5), (0.0, f64::from(most) + 2.0));
    let mut panel = Panel::new(
        "Rounds until all know an update",
        ("nodes", x),
        ("rounds", y),
    );
    for power in (first as i32..=last as i32).step_by(2) {
        panel.tick_x(f64::from(power), &(1_u64 << power).to_string());
    }

    for rounds in (0..=most + 2).step_by(5) {
        panel.tick_y(f64::from(rounds), &rounds.to_string());
    }
    for (index, mode) in modes.into_iter().enumerate() {
        let rows: Vec<_> = rows.iter().filter(|row| is_of(row, mode)).collect();
        let mean = |row: &&Row| (log(row), row.measured.rounds.mean);
        let means: Vec<_> = rows.iter().map(mean).collect();
        panel.line(&means, COLOURS[index], "");
        for (row, mean) in rows.iter().zip(means) {
            let slowest = (mean.0, f64::from(row.measured.p99));
            panel.line(&[mean, slowest], COLOURS[index], "");
            panel.dot(mean, COLOURS[index]);
        }
        if let Some(row) = rows.first() {
            panel.legend(index, &row.name);
        }
    }
    Some(panel)
}

/// Draws the share of nodes that forward-once misses, next to its theory, on a logarithmic scale.
fn residues(rows: &[Row]) -> Option<Panel> {
    let point = |row: &Row| match row.case {
        Case::Rumour(Rumours::ForwardOnce, 1000, k) if row.measured.residue.mean > 0.0 => {
            Some((k, row.measured.residue.mean.log10()))
        }
        _ => None,
    };
    let points: Vec<_> = rows.iter().filter_map(point).collect();
    let (first, last) = (points.first()?.0, points.last()?.0);
    let (x, y) = ((first as f64 - 0.5, last as f64 + 0.5), (-4.0, 0.0));
    let title = "Nodes that forward-once misses, of 1,000";
    let mut panel = Panel::new(title, ("k", x), ("residue", y));
    for k in first..=last {
        panel.tick_x(k as f64, &k.to_string());
    }
    for power in -4..=0 {
        panel.tick_y(f64::from(power), &10_f64.powi(power).to_string());
    }
    let theory = |(k, _): &(u64, f64)| (*k as f64, forwarded_once(1000, *k).log10());
    let theory: Vec<_> = points.iter().map(theory).collect();
    panel.line(&theory, COLOURS[1], r#" stroke-dasharray="5 4""#);
    for (k, residue) in points {
        panel.dot((k as f64, residue), COLOURS[0]);
    }
    panel.legend(0, "measured");
    panel.legend(1, "s = e^(-k(1-s)), for n = 1000");
    Some(panel)
}

/// A part of the picture: the ranges of its axes, and everything that was drawn so far.
struct Panel {
    svg: String,
    x: (f64, f64),
    y: (f64, f64),
}

impl Panel {
    /// Returns a panel that has only its frame.
    fn new(title: &str, (x_name, x): (&str, (f64, f64)), (y_name, y): (&str, (f64, f64))) -> Self {
        let (left, top, right, bottom) = MARGIN;
        let (width, height) = (WIDTH - left - right, HEIGHT - top - bottom);
        let (middle, half) = (left + width / 2.0, top + height / 2.0);
        let mut panel = Self {
            svg: format!(
                "<rect x=\"{left}\" y=\"{top}\" width=\"{width}\" height=\"{height}\" fill=\"none\" stroke=\"#888\"/>\n"
            ),
            x,
            y,
        };
        panel.text((middle, 20.0), "middle", r#" font-weight="bold""#, title);
        panel.text((middle, HEIGHT - 8.0), "middle", "", x_name);
        let turned = format!(r#" transform="rotate(-90 14 {half})""#);
        panel.text((14.0, half), "middle", &turned, y_name);
        panel
    }

    fn at(&self, (x, y): (f64, f64)) -> (f64, f64) {
        let (left, top, right, bottom) = MARGIN;
        let share = |value, (low, high): (f64, f64)| (value - low) / (high - low);
        let across = left + share(x, self.x) * (WIDTH - left - right);
        let down = HEIGHT - bottom - share(y, self.y) * (HEIGHT - top - bottom);
        (across, down)
    }

    fn put(&mut self, element: &str) {
        self.svg.push_str(element);
        self.svg.push('\n');
    }

    fn text(&mut self, (x, y): (f64, f64), anchor: &str, style: &str, text: &str) {
        self.put(&format!(
            r#"<text x="{x:.1}" y="{y:.1}" text-anchor="{anchor}"{style}>{text}</text>"#
        ));
    }

    fn tick_x(&mut self, x: f64, label: &str) {
        let (across, down) = self.at((x, self.y.0));
        self.text((across, down + 16.0), "middle", "", label);
    }

    fn tick_y(&mut self, y: f64, label: &str) {
        let (left, down) = self.at((self.x.0, y));
        self.line(&[(self.x.0, y), (self.x.1, y)], "#ddd", "");
        self.text((left - 6.0, down + 4.0), "end", "", label);
    }

    fn line(&mut self, points: &[(f64, f64)], colour: &str, style: &str) {
        let mut places = String::new();
        for (x, y) in points.iter().map(|point| self.at(*point)) {
            let _ = write!(places, "{x:.1},{y:.1} ");
        }
        self.put(&format!(
            r#"<polyline points="{places}" fill="none" stroke="{colour}" stroke-width="1.5"{style}/>"#
        ));
    }

    fn dot(&mut self, point: (f64, f64), colour: &str) {
        let (x, y) = self.at(point);
        self.put(&format!(
            r#"<circle cx="{x:.1}" cy="{y:.1}" r="3.2" fill="{colour}"/>"#
        ));
    }

    fn legend(&mut self, index: usize, text: &str) {
        let (x, y) = (MARGIN.0 + 14.0, MARGIN.1 + 18.0 + 17.0 * index as f64);
        let colour = COLOURS[index];
        self.put(&format!(
            r#"<circle cx="{x}" cy="{}" r="3.2" fill="{colour}"/>"#,
            y - 4.0
        ));
        self.text((x + 9.0, y), "start", "", text);
    }
}
