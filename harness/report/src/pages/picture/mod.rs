//! Draws a history on a page that needs no network and no other files.
//!
//! Each process has a lane, and each operation a bar. A line through the bars shows an order that explains the
//! operations. If there is none, the line shows the longest possible order, and the operation that does not fit into it
//! is marked. For a long history, only the part around the violation is drawn at first, so that the page opens at once.
//! The rest is drawn when the reader clicks there.

pub mod cycle;
mod order;
mod packed;
mod window;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use maud::{Html, html};
use serde::Serialize;
use tribunal_checkers::verdict::{Core, Counterexample, Evidence, Judgement};
use tribunal_checkers::{CheckRequest, Verdict};
use tribunal_engine::conclude::Findings;
use tribunal_engine::plan::nemesis::ServerFaults;
use tribunal_engine::run::coverage::Operations;
use tribunal_engine::run::events::Timeline;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::{History, Operation, Value, ValueId};

use super::{FailureSummary, culprits, load, page as pages, scene, shortened};
pub use crate::columns;
use crate::explain::{Headline, plain};
use crate::sentences;
use crate::summary::outcomes_in_words;
use crate::timeline::with_names;
use cycle::Cycles;
use window::Window;

/// The most operations of one object on a page. This keeps the page below a few megabytes, however large the values
/// are.
const OPERATIONS_MAX: usize = 4_000;
const OPERATIONS_OTHERS_MAX: usize = 300;

/// The most operations on a page for all other keys together.
const OPERATIONS_OF_OTHERS: usize = 8_000;

/// If there are more other keys than this, the page has a field to search for one.
const KEYS_AT_A_GLANCE: usize = 8;

/// The most characters of a value on the page.
const VALUE_MAX: usize = 200;

/// A history and its verdict, from which a picture is drawn.
pub struct JudgedHistory<'a> {
    pub name: &'a str,
    pub history: &'a History,
    /// For each event, its line in the file. Empty if there is no file.
    pub lines: &'a [u32],
    pub request: CheckRequest,
    pub verdict: &'a Verdict,
    /// The faults of servers that the history may name.
    pub server_faults: ServerFaults,
}

impl<'a> JudgedHistory<'a> {
    /// Returns the history of a run, with the part of the verdict whose counterexample consists of clients' operations,
    /// if there is one.
    pub fn of_run(name: &'a str, history: &'a History, verdict: &'a Verdict) -> Option<Self> {
        if verdict
            .parts
            .iter()
            .any(|it| it.answer() == verdict.answer())
        {
            let mut parts = verdict.parts.iter();
            return parts.find_map(|part| Self::of_run(name, history, part));
        }
        match &verdict.judgement {
            // Steps of the cluster are not operations, and are drawn elsewhere.
            Judgement::Invalid {
                counterexample: Counterexample::Cluster { .. },
            } => None,
            _ if verdict.logs.is_some() => None,
            Judgement::Invalid { .. } => Some(Self {
                name,
                history,
                lines: &[],
                server_faults: ServerFaults::default(),
                request: CheckRequest::new(verdict.checker.as_str()),
                verdict,
            }),
            _ => None,
        }
    }
}

/// The data for the page's script.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct PictureData {
    processes: Vec<String>,
    operations: Vec<Drawn>,
    columns: usize,
    /// The columns before which events are missing, and how many.
    breaks: Vec<(usize, usize)>,
    /// For each fault, the columns before which it began and ended (-1 if it did not end), and its name.
    faults: Vec<(usize, i64, String)>,
    /// The order. For each operation: its index, its column, and its position in the whole order.
    order: Vec<(usize, f64, usize)>,
    order_length: usize,
    /// The column of the event after which no order was possible, or -1 if there is none.
    failed_at: i64,
    /// The same position as a fraction of the whole history.
    failed_fraction: f64,
    /// The number of operations in each part of the whole history.
    density: Vec<usize>,
    /// The part that is shown, as fractions of the whole history.
    shown: [f64; 2],
}

/// The bar of an operation.
#[derive(Debug, Serialize)]
struct Drawn {
    lane: usize,
    /// The columns of its invocation and of its return. The latter is -1 if the operation never returns.
    from: usize,
    to: i64,
    /// 0 for ok, 1 for fail, and 2 for info.
    outcome: u8,
    what: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    core: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    impossible: bool,
    /// The positions of its events in the history. The second is -1 if the operation never returns.
    at: [i64; 2],
    facts: Vec<(&'static str, String)>,
}

/// Returns the page of a history.
pub fn page(subject: &JudgedHistory<'_>) -> String {
    page_under(subject, &Headline::of(subject.history, subject.verdict))
}

/// Returns the page of a history, for which a report already has a headline.
pub(super) fn page_under(subject: &JudgedHistory<'_>, headline: &Headline) -> String {
    let (verdict, violated) = (subject.verdict, &headline.violated);
    let headline = &headline.what;
    let summary = FailureSummary::of(None, subject.history, verdict);
    let because = sentences::reasons(verdict);
    let body = html! {
        article {
            @if let Some(cycles) = Cycles::of(subject.history, verdict) { (cycles.part()) }
            @else { (scene::part(&summary.scene, headline)) }
            (pages::because(because))
            (part(subject, None))
        }
        (load::charts(subject.history, subject.server_faults))
    };
    let mut facts = facts(subject, &DrawnObject::of(subject));
    if !violated.is_empty() {
        facts = format!("{violated} · {facts}");
    }
    pages::page(
        subject.name,
        Findings::of_verdict(verdict).decide(&[]).status,
        headline,
        &html! { (facts) },
        &body,
    )
}

/// Draws a history as a part of a page. The object that is wrong is open, or else the one with the most operations. The
/// others are collapsed. The timeline has the names of the nodes.
pub(super) fn part(subject: &JudgedHistory<'_>, timeline: Option<&Timeline>) -> Html {
    let object = DrawnObject::of(subject);
    html! {
        (drawing(subject, timeline, &object, &MarkedOperations::of(subject), OPERATIONS_MAX))
        (others(subject, timeline, &object.others(subject.history)))
    }
}

/// Returns the objects of other keys, each collapsed, and as many as fit on a page.
fn others(
    subject: &JudgedHistory<'_>,
    timeline: Option<&Timeline>,
    others: &[DrawnObject],
) -> Html {
    let mut room = OPERATIONS_OF_OTHERS;
    let has_room = |other: &&DrawnObject| {
        let left = room.checked_sub(other.operations.len().min(OPERATIONS_OTHERS_MAX));
        room = left.unwrap_or_default();
        left.is_some()
    };

    let drawn = others.iter().take_while(has_room).count();
    html! {
        div.other-keys {
            @if others.len() > KEYS_AT_A_GLANCE {
                input.find-key type="search" placeholder="find a key" aria-label="find a key";
            }
            @for other in &others[..drawn] {
                @let key = other.key.as_ref().map_or_else(String::new, Value::to_string);
                @let name = other.key.as_ref().map(plain).unwrap_or_default();
                details.key data-key=(name) {
                    summary {
                        "key " (shortened(&key, VALUE_MAX)) ": " (counted(other.operations.len() as u64, "operation"))
                    }
                    (drawing(subject, timeline, other, &MarkedOperations::default(), OPERATIONS_OTHERS_MAX))
                }
            }
            @if drawn < others.len() {
                p.whole {
                    (counted((others.len() - drawn) as u64, "more key")) " with fewer operations, not shown."
                }
            }
        }
    }
}

fn drawing(
    subject: &JudgedHistory<'_>,
    timeline: Option<&Timeline>,
    object: &DrawnObject,
    marked: &MarkedOperations<'_>,
    operations_max: usize,
) -> Html {
    let is_wrong = !marked.positions.is_empty();
    let order = match marked.core {
        Some(core) => order::before_violation(subject, core),
        None => order::order_in(subject.verdict, object.key.as_ref()),
    };
    let order = order.unwrap_or_default();
    let window = Window::around(&object.operations, marked, operations_max);

    let mut data = window.data(subject, object, marked, &order);
    if let Some(timeline) = timeline {
        for (.., fault) in &mut data.faults {
            *fault = with_names(timeline, fault);
        }
    }

    html! {
        section.history {
            h3 { "What clients saw" }
            nav {
                div.buttons {
                    button.closer title="closer (+)" { "+" } " "
                    button.farther title="farther (−)" { "−" } " "
                    @if is_wrong { button.jump { "✗ the violation" } " " }
                    input type="search" placeholder="find an operation" aria-label="find an operation";
                }
                div.legend {
                    button.ok aria-pressed="true" { "ok: it happened" } " "
                    button.fail aria-pressed="true" { "fail: no effect" } " "
                    button.info aria-pressed="true" { "info: indeterminate" } " "
                    @if marked.core.is_some() { span.wrong { "the violation" } " " }
                    @if !order.is_empty() {
                        span.order { @if is_wrong { "longest linearization" } @else { "linearization" } }
                    }
                }
            }
            svg.overview preserveAspectRatio="none" {}
            p.whole { (window.sentence(subject, object)) }
            div.with-details {
                div.stage tabindex="0" role="group" aria-label="operations by client, in the order of their events" {
                    svg.names {}
                    svg.lanes {}
                }
                aside.detail aria-live="polite" hidden {}
            }
            noscript { p.whole { "This picture needs JavaScript." } }
            p.keys {
                "Time runs to the right, a column for each event; a bar is an operation from its invocation to its completion. "
                @if marked.core.is_some() { "The dashed line marks the event that completes the violation. " }
                kbd { "←" } " " kbd { "→" } " previous and next operation · "
                kbd { "↑" } " " kbd { "↓" } " previous and next client · "
                kbd { "+" } " " kbd { "−" } ", wheel with " kbd { "Ctrl" } ": closer, farther · "
                kbd { "v" } " the violation · " kbd { "Home" } " " kbd { "PgUp" } " " kbd { "PgDn" } " " kbd { "End" } " · " kbd { "Esc" }
            }
            (pages::data(&data))
            // Objects of other keys are collapsed, and have only few operations here.
            @if operations_max == OPERATIONS_MAX && object.operations.len() > operations_max {
                (packed::part(subject.history, &object.operations))
            }
        }
    }
}

/// An object that is drawn, with all operations on its key, or with all operations if there are no keys.
struct DrawnObject {
    key: Option<Value>,
    operations: Vec<Operation>,
}

impl DrawnObject {
    fn of(subject: &JudgedHistory<'_>) -> Self {
        let history = subject.history;
        let key = match &subject.verdict.judgement {
            Judgement::Invalid { counterexample } => key_of(counterexample),
            Judgement::Valid {
                evidence: Evidence::Linearization { orders },
            } => {
                // Reversed, so that of several objects with the most operations the first one is used.
                let orders = orders.iter().rev();
                let longest = orders.max_by_key(|order| order.operations.len());
                longest.map(|order| order.key.clone())
            }
            Judgement::Valid { .. } | Judgement::Unknown { .. } => None,
        };
        let id = key.as_ref().and_then(|key| history.values().find(key));
        let of_key = |operation: &Operation| id.is_none_or(|id| operation.key == id);
        let operations = history.operations().filter(of_key).collect();
        Self { key, operations }
    }

    /// Returns the objects of other keys, beginning with those that have the most operations.
    fn others(&self, history: &History) -> Vec<Self> {
        let Some(own) = self.key.as_ref().filter(|key| !key.is_nil()) else {
            return Vec::new();
        };
        let mut of_keys: BTreeMap<ValueId, Vec<Operation>> = BTreeMap::new();
        for operation in history.operations() {
            of_keys.entry(operation.key).or_default().push(operation);
        }
        let object = |(key, operations): (ValueId, Vec<Operation>)| Self {
            key: Some(history.value(key)),
            operations,
        };
        let mut others: Vec<_> = of_keys.into_iter().map(object).collect();
        others.retain(|other| other.key.as_ref() != Some(own));
        others.sort_by_key(|other| Reverse(other.operations.len()));
        others
    }
}

/// Returns the key of the object that a counterexample is about.
fn key_of(counterexample: &Counterexample) -> Option<Value> {
    match counterexample {
        Counterexample::Core(core) => Some(core.key.clone()),
        // A user's checker names no key.
        Counterexample::Contradiction { key, .. } if key.is_nil() => None,
        Counterexample::Elements { key, .. }
        | Counterexample::Orders { key, .. }
        | Counterexample::OutOfBounds { key, .. }
        | Counterexample::Contradiction { key, .. } => Some(key.clone()),
        // Transactions use several keys.
        Counterexample::Transactions { .. }
        | Counterexample::Tables { .. }
        | Counterexample::Cluster { .. } => None,
    }
}

/// The operations that show what is wrong, by the positions of their invocations, and the core of the contradiction if
/// there is one.
#[derive(Default)]
struct MarkedOperations<'a> {
    positions: Vec<usize>,
    core: Option<&'a Core>,
}

impl<'a> MarkedOperations<'a> {
    fn of(subject: &JudgedHistory<'a>) -> Self {
        let Judgement::Invalid { counterexample } = &subject.verdict.judgement else {
            return Self::default();
        };
        let core = match counterexample {
            Counterexample::Core(core) => Some(core),
            _ => None,
        };
        let positions = culprits(subject.history, counterexample);
        Self { positions, core }
    }
}

fn facts(subject: &JudgedHistory<'_>, object: &DrawnObject) -> String {
    let counts = subject.history.statistics();
    let text = format!(
        "{}: {} ({}), model {}",
        subject.name,
        counted(counts.operations.total(), "operation"),
        outcomes_in_words(Operations::of(subject.history)),
        subject.verdict.checker,
    );
    let Some(key) = object.key.as_ref().filter(|key| !key.is_nil()) else {
        return text;
    };
    let (keys, here) = (grouped(counts.keys as u64), object.operations.len() as u64);
    let here = counted(here, "operation");
    format!("{text}; showing key {key} of {keys}, {here}")
}

/// Returns everything that is shown about an operation when the reader points at its bar.
fn facts_of(subject: &JudgedHistory<'_>, operation: &Operation) -> Vec<(&'static str, String)> {
    let history = subject.history;
    let value = |value: Value| match value {
        Value::Nil => Vec::new(),
        value => vec![shortened(&value.to_string(), VALUE_MAX)],
    };

    let completion = history.pair(operation.invoked);
    let ends = || [Some(operation.invoked), completion].into_iter().flatten();
    let lines = ends().filter_map(|at| subject.lines.get(at));
    let times = ends().filter_map(|at| history.events()[at].time_ns());
    let times = times.map(|time| format!("{:.6} s", time as f64 / 1e9));
    let facts = [
        ("invoked with", value(history.value(operation.input))),
        ("returned", value(history.value(operation.output))),
        (
            "error",
            completion.map_or_else(Vec::new, |at| value(history.record(at).error)),
        ),
        ("lines", lines.map(u32::to_string).collect()),
        ("time", times.collect()),
    ];
    let named = facts.into_iter().filter(|(_, texts)| !texts.is_empty());
    named
        .map(|(name, texts)| (name, texts.join(" – ")))
        .collect()
}
