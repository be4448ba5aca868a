//! Charts of rates and latencies during a run, with the faults in the background.

use std::fmt::Write;

use maud::{Html, html};
use tribunal_engine::plan::nemesis::ServerFaults;
use tribunal_engine::plan::unsent::was_sent;
use tribunal_histories::{History, Outcome, OutcomeCounts};

use super::faults::Palette;
use super::{FaultSpan, fault_spans};
use crate::summary::faults::noun;

/// The most parts into which the time is divided.
const PARTS_MAX: usize = 120;

const WIDTH: f64 = 960.0;
const HEIGHT: f64 = 150.0;
/// The height of the stripe of one kind of fault.
const STRIPE: f64 = 5.0;
/// The space on the left, for the numbers. The picture of a run has the same, so their times line up.
const MARGIN: f64 = 112.0;

/// A part of the time: how many operations ended with each outcome, and how long the successful ones took, in
/// nanoseconds.
#[derive(Clone, Debug, Default)]
struct TimeSlice {
    ended: OutcomeCounts,
    took_ns: Vec<u64>,
}

impl TimeSlice {
    /// Returns the time within which `percent` percent of the operations ended.
    fn quantile(&self, percent: usize) -> Option<u64> {
        let index = (self.took_ns.len() * percent).div_ceil(100);
        self.took_ns.get(index.checked_sub(1)?).copied()
    }
}

/// A fault: its beginning, its end, and its name.
pub type Span = (u64, u64, String);

/// The time of a run in parts, and its faults.
struct Load {
    parts: Vec<TimeSlice>,
    spans: Vec<Span>,
    end_ns: u64,
}

impl Load {
    /// Collects the numbers of a history. Returns `None` if events have no times, or if no operation ended.
    fn of(history: &History) -> Option<Self> {
        let time = |index: usize| history.events()[index].time_ns();
        let end_ns = (0..history.len()).rev().find_map(time)?.max(1);
        let count = PARTS_MAX.min(history.operations().count()).max(1);
        let mut parts = vec![TimeSlice::default(); count];
        for operation in history.operations().filter(|it| was_sent(history, it)) {
            let completion = history.pair(operation.invoked);
            let ended = completion.and_then(time);
            let (Some(began_ns), Some(ended_ns)) = (time(operation.invoked), ended) else {
                continue;
            };
            // For a run of an hour, this product does not fit 64 bits.
            let index = u128::from(ended_ns) * count as u128 / u128::from(end_ns);
            let part = &mut parts[usize::try_from(index).unwrap_or_default().min(count - 1)];
            part.ended.count(operation.outcome);
            if operation.outcome == Outcome::Ok {
                part.took_ns.push(ended_ns.saturating_sub(began_ns));
            }
        }

        for part in &mut parts {
            part.took_ns.sort_unstable();
        }
        let has_ended = parts.iter().any(|part| part.ended.total() > 0);
        has_ended.then(|| Self {
            parts,
            spans: spans(history, end_ns),
            end_ns,
        })
    }

    fn palette(&self) -> Palette<'_> {
        Palette::of(self.spans.iter().map(|(.., kind)| &**kind))
    }
}

/// Returns the faults of a history that ends at this time.
pub fn spans(history: &History, end_ns: u64) -> Vec<Span> {
    let time = |event: usize| history.events()[event].time_ns();
    let span = |span: FaultSpan| {
        let ended_ns = span.ended.map_or(Some(end_ns), time);
        Some((time(span.began)?, ended_ns?, span.kind))
    };
    let mut spans: Vec<_> = fault_spans(history).into_iter().filter_map(span).collect();
    spans.sort_unstable();
    spans
}

/// Returns two charts over the same time, as a part of a page: the rates, and the latencies. Empty if there are no
/// times.
pub fn charts(history: &History, of_servers: ServerFaults) -> Html {
    titled_charts(history, of_servers, "Rate and latency")
}

/// Returns the [`charts`] under another heading.
pub fn titled_charts(history: &History, of_servers: ServerFaults, heading: &str) -> Html {
    let Some(load) = Load::of(history) else {
        return Html::default();
    };
    let seconds = load.end_ns as f64 / 1e9;
    let part_s = seconds / load.parts.len() as f64;
    let rate = |count: fn(&OutcomeCounts) -> u64| {
        let of_part = |part: &TimeSlice| Some(count(&part.ended) as f64 / part_s);
        load.parts.iter().map(of_part).collect()
    };

    let took = |percent: usize| {
        let of_part = |part: &TimeSlice| Some(part.quantile(percent)? as f64 / 1e6);
        load.parts.iter().map(of_part).collect()
    };

    let rates = [
        ("ok", rate(|ended| ended.ok)),
        ("fail", rate(|ended| ended.fail)),
        ("info", rate(|ended| ended.info)),
    ];
    let times = [("p50", took(50)), ("p95", took(95)), ("p99", took(99))];
    let palette = load.palette();
    html! {
        section.load {
            h2 { (heading) }
            p.whole { @for kind in palette.kinds() { (palette.swatch(kind)) (noun(kind, of_servers)) " " } }
            (chart("operations per second", &load, &rates, false))
            (chart("latency (ms, logarithmic)", &load, &times, true))
        }
    }
}

/// Returns a chart with a line for each series, and with the faults as bands.
fn chart(
    what: &str,
    load: &Load,
    series: &[(&str, Vec<Option<f64>>)],
    is_logarithmic: bool,
) -> Html {
    let values = series.iter().flat_map(|(_, values)| values);
    let values: Vec<f64> = values.flatten().copied().collect();
    let most = nice(values.iter().copied().fold(0.0, f64::max));
    let ticks = if is_logarithmic {
        decades(&values)
    } else {
        vec![0.0, most / 2.0, most]
    };
    let scaled = |value: f64| {
        if is_logarithmic {
            value.max(ticks[0]).log10()
        } else {
            value
        }
    };
    let (low, high) = (scaled(ticks[0]), scaled(ticks[ticks.len() - 1]));
    let x = |fraction: f64| MARGIN + fraction * (WIDTH - MARGIN - 8.0);
    let y = |value: f64| HEIGHT * (high - scaled(value)) / (high - low);
    let at = |ns: u64| x(ns as f64 / load.end_ns as f64);
    let short = |number: f64| format!("{number:.1}");
    let palette = load.palette();

    html! {
        figure tabindex="0" {
            figcaption { (what) @for (name, _) in series { " " span class=(name) { (name) } } }
            svg viewBox={ "0 -8 " (WIDTH) " " (HEIGHT + 34.0) } role="img" aria-label=(what) {
                @for (from, to, name) in &load.spans {
                    @let width = (at(*to) - at(*from)).max(1.5);
                    rect.fault fill=(palette.colour(name)) x=(short(at(*from))) y="0" width=(short(width)) height=(HEIGHT) {
                        title { (name) }
                    }
                    // Overlapping bands mix their colours, so each kind also has a stripe of its own.
                    @let top = STRIPE * palette.kinds().take_while(|kind| kind != name).count() as f64;
                    rect fill=(palette.colour(name)) x=(short(at(*from))) y=(top) width=(short(width)) height=(STRIPE - 1.0) {}
                }
                @for value in ticks.iter().copied() {
                    @let height = short(y(value));
                    line.rule x1=(MARGIN) x2=(WIDTH) y1=(height) y2=(height) {}
                    text x=(MARGIN - 8.0) y=(short(y(value) + 4.0)) text-anchor="end" { (value) }
                }
                @for (tick, anchor) in ["middle", "middle", "middle", "middle", "end"].iter().enumerate() {
                    @let fraction = tick as f64 / 4.0;
                    text x=(short(x(fraction))) y=(HEIGHT + 18.0) text-anchor=(anchor) {
                        (short(fraction * load.end_ns as f64 / 1e9)) " s"
                    }
                }
                @for (name, values) in series {
                    path class=(name) d=(path(values, x, y)) {}
                }
            }
        }
    }
}

/// Returns a line through values at equal distances. It has gaps where values are missing.
fn path(values: &[Option<f64>], x: impl Fn(f64) -> f64, y: impl Fn(f64) -> f64) -> String {
    let mut path = String::new();
    let mut pen = 'M';
    for (index, value) in values.iter().enumerate() {
        let Some(value) = value else {
            pen = 'M';
            continue;
        };
        let across = x((index as f64 + 0.5) / values.len() as f64);
        // A value between two gaps is a dot.
        let dot = if pen == 'M' { "h.1" } else { "" };
        let _ = write!(path, "{pen}{across:.1},{:.1}{dot}", y(*value));
        pen = 'L';
    }
    path
}

/// Returns at least two powers of ten that enclose these values, from a thousandth on.
fn decades(values: &[f64]) -> Vec<f64> {
    let powers = || values.iter().map(|value| value.max(1e-3).log10());
    let low = powers().reduce(f64::min).unwrap_or_default().floor() as i32;
    let high = powers().reduce(f64::max).unwrap_or_default().ceil() as i32;
    (low..=high.max(low + 1))
        .map(|power| 10_f64.powi(power + 3) / 1e3)
        .collect()
}

/// Returns the smallest number that is at least `most` and has the form 1, 2 or 5 followed by zeros.
fn nice(most: f64) -> f64 {
    let mut step = 1e-3;
    loop {
        for factor in [1.0, 2.0, 5.0] {
            if factor * step >= most {
                return factor * step;
            }
        }
        step *= 10.0;
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{BuildOptions, EventRecord, Kind, Process, Value};

    use super::*;

    #[test]
    fn parts_have_rates_and_quantiles_and_faults_last_until_they_end() {
        let mut records = Vec::new();
        let mut add = |ms: u64, process, kind, function: &str| {
            records.push(EventRecord {
                time_ns: Some(ms * 1_000_000),
                ..EventRecord::new(process, kind, function, Value::Nil, Value::Nil)
            });
        };
        for second in 0..10 {
            add(second * 1_000, Process::Client(0), Kind::Invoke, "read");
            if second == 3 {
                add(3_100, Process::Nemesis, Kind::Info, "partition");
            }
            if second == 6 {
                add(6_100, Process::Nemesis, Kind::Info, "heal");
            }
            add(second * 1_000 + 500, Process::Client(0), Kind::Ok, "read");
        }

        let history = History::from_records(records, BuildOptions::default()).unwrap();
        let load = Load::of(&history).unwrap();
        assert_eq!(load.parts.iter().map(|part| part.ended.ok).sum::<u64>(), 10);
        let last = load.parts.last().unwrap();
        assert_eq!(last.quantile(50), Some(500_000_000));
        let partition = (3_100_000_000, 6_100_000_000, "partition".to_owned());
        assert_eq!(load.spans, [partition]);
        assert_eq!([nice(0.3), nice(120.0), nice(500.0)], [0.5, 200.0, 500.0]);
        assert_eq!(decades(&[0.4, 30.0]), [0.1, 1.0, 10.0, 100.0]);
        let charts = charts(&history, ServerFaults::default()).into_string();
        assert!(charts.contains("<title>partition</title>"), "{charts}");
    }
}
