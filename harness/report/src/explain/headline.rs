//! The headline of a failure: what happened, and the name of the violated property.
//!
//! For example, a checker says `not linearizable (key "x"): read → nil (process 9) saw nil although write 6 (process 2)
//! had returned`. The headline is `an acknowledged write is gone: read x found nothing after write x 6`.

use std::collections::BTreeSet;

use serde::Serialize;
use tribunal_checkers::Verdict;
use tribunal_checkers::verdict::{Core, Counterexample, Dependency, DependencyKind, Judgement};
use tribunal_histories::{History, Operation, Outcome, Value};

use super::operation::{asked, plain};

/// The headline of a failure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Headline {
    /// What happened, in a sentence.
    pub what: String,
    /// The name of the violated property: `not linearizable`, `election-safety (RI1)`. Empty if the sentence says it.
    pub violated: String,
}

impl Headline {
    /// Returns the headline for a verdict on this history.
    pub fn of(history: &History, verdict: &Verdict) -> Self {
        let verdict = decisive(verdict);
        let mut sentences = verdict.sentences.iter().map(String::as_str);
        let (first, second) = (sentences.next().unwrap_or_default(), sentences.next());
        let Judgement::Invalid { counterexample } = &verdict.judgement else {
            return Self::new(first, "");
        };

        let (first, turn) = without_turn(first);
        let mut headline = Self::of_invalid(history, counterexample, first, second);
        if let Some(part) = turn {
            let separator = if headline.violated.is_empty() {
                ""
            } else {
                " · "
            };
            headline.violated += &format!("{separator}{part}");
        }
        headline
    }

    /// Adds the name of the cluster property that a verdict is about, if it is about one.
    #[must_use]
    pub(super) fn with_property(mut self, verdict: &Verdict) -> Self {
        let is_of_cluster = matches!(
            &decisive(verdict).judgement,
            Judgement::Invalid {
                counterexample: Counterexample::Cluster { .. }
            }
        );
        let name = self.violated.split(" (").next().unwrap_or_default();
        if is_of_cluster && !name.is_empty() {
            self.what += &format!("; that violates the property {name}");
        }
        self
    }

    /// Returns the headline of a counterexample, from the first two sentences about it.
    fn of_invalid(
        history: &History,
        counterexample: &Counterexample,
        first: &str,
        second: Option<&str>,
    ) -> Self {
        match counterexample {
            // `agreement (PX1) is violated`, `Because n1 … : no two may …`
            Counterexample::Cluster { .. } => match second.and_then(fact) {
                Some(fact) => match first.strip_suffix(" is violated") {
                    Some(property) => Self::new(&without_digests(fact), property),
                    None => Self::new(first, ""),
                },
                None => Self::new(first, ""),
            },
            // `not linearizable (key "x"): …`
            Counterexample::Core(core) => {
                let (violated, rest) = first.split_once(": ").unwrap_or(("", first));
                let violated = violated.split(" (").next().unwrap_or_default();
                let what = lost_or_stale(history, core).or_else(|| from_nowhere(history, core));
                Self::new(&what.unwrap_or_else(|| by_client(rest)), violated)
            }
            // `not strict-serializable: two transactions … (G1c)`
            Counterexample::Transactions { cycles, .. } => {
                let (violated, rest) = first.split_once(": ").unwrap_or(("", first));
                let (rest, kind) = rest.rsplit_once(" (").unwrap_or((rest, ""));
                let what = match &cycles[..] {
                    [cycle] => of_cycle(cycle),
                    _ => None,
                };
                let what = what.unwrap_or_else(|| by_client(rest));
                let kind = kind.trim_end_matches(')');
                match kind.is_empty() {
                    true => Self::new(&what, violated),
                    false => Self::new(&what, &format!("{violated}, {kind}")),
                }
            }
            Counterexample::Elements {
                read,
                lost,
                unexpected,
                duplicated,
                ..
            } if !lost.is_empty() && unexpected.is_empty() && duplicated.is_empty() => {
                Self::new(&lost_elements(history, *read, lost), "")
            }
            Counterexample::OutOfBounds {
                read, value, lower, ..
            } => {
                let mut headline = Self::of_sentence(first);
                if let Some(transfer) = half_seen(history, *read, value - lower) {
                    headline.what += &format!(": it saw half of {transfer}");
                }
                headline
            }
            _ => Self::of_sentence(first),
        }
    }

    /// Returns the headline of a sentence, which may begin with the name of an anomaly: `inconsistent-offsets: log "1"
    /// has …`.
    fn of_sentence(sentence: &str) -> Self {
        match sentence.split_once(": ").filter(|(name, _)| is_name(name)) {
            Some((name, rest)) => Self::new(&by_client(rest), name),
            None => Self::new(&by_client(sentence), ""),
        }
    }

    fn new(what: &str, violated: &str) -> Self {
        Self {
            what: what.to_owned(),
            violated: violated.to_owned(),
        }
    }
}

/// Returns the part of a verdict that decided it: the first one that is as bad as the whole.
pub(super) fn decisive(verdict: &Verdict) -> &Verdict {
    let answer = verdict.answer();
    let part = verdict.parts.iter().find(|part| part.answer() == answer);
    part.map_or(verdict, decisive)
}

/// Parts a sentence from the option that would turn the answer, if it ends with one: `…; VALID with `--initial 0``.
fn without_turn(sentence: &str) -> (&str, Option<&str>) {
    let parts = sentence.rsplit_once("; ");
    let turn = parts.filter(|(_, turn)| turn.starts_with("VALID with `--"));
    turn.map_or((sentence, None), |(sentence, turn)| (sentence, Some(turn)))
}

/// Returns the fact from a sentence that consists of a fact and the violated rule: `Because n2 leads term 1, which n1
/// led before: a term must have …`.
fn fact(sentence: &str) -> Option<&str> {
    let rest = sentence.strip_prefix("Because ")?;
    let end = rest.find(": ").unwrap_or(rest.len());
    Some(rest[..end].trim_end_matches('.'))
}

/// Removes the digests that distinguish logs: `an entry of term 2 (prefix d8710b36d67ba35f) at index 1`.
fn without_digests(text: &str) -> String {
    let mut parts = text.split(" (prefix ");
    let mut told = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        told += part.split_once(')').map_or(part, |(_, rest)| rest);
    }
    told
}

/// Returns whether a text is the name of an anomaly.
fn is_name(text: &str) -> bool {
    text.contains('-')
        && text
            .chars()
            .all(|letter| letter == '-' || letter.is_ascii_lowercase())
}

/// Replaces processes by clients: `a read (process 3) lost …` becomes `a read by client 3 lost …`, and `process 3 read
/// …` becomes `client 3 read …`.
fn by_client(text: &str) -> String {
    let mut parts = text.split("(process ");
    let mut told = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once(')') {
            Some((process, rest)) => told += &format!("by client {process}{rest}"),
            None => told += &format!("(process {part}"),
        }
    }
    if let Some(rest) = told.strip_prefix("process ") {
        told = format!("client {rest}");
    }
    exact(told)
}

/// Simplifies a range with a single number: `, which is not within 3 and 3` becomes `, not 3`.
fn exact(text: String) -> String {
    const BOUNDS: &str = ", which is not within ";
    let bounds = text.split_once(BOUNDS);
    let bounds = bounds.and_then(|(what, bounds)| Some((what, bounds.split_once(" and ")?)));
    match bounds {
        Some((what, (least, most))) if least == most => format!("{what}, not {most}"),
        _ => text,
    }
}

/// Describes a read that found too little, by the write that it missed.
fn lost_or_stale(history: &History, core: &Core) -> Option<String> {
    let read = history.operation(core.impossible)?;
    if !is_read(history, &read) || read.outcome != Outcome::Ok {
        return None;
    }
    let others = { core.operations.iter() }
        .filter(|at| **at != core.impossible)
        .filter_map(|at| history.operation(*at));

    // The read should have found the last of the writes that returned before it began.
    let is_before = |other: &Operation| other.returned.is_some_and(|end| end < read.invoked);
    let before: Vec<_> = others.filter(is_before).collect();
    if let Some(what) = lost_element(history, &read, &before) {
        return Some(what);
    }
    if let Some(what) = replaced(history, &read, &before) {
        return Some(what);
    }

    let differs = |other: &&Operation| is_write(history, other) && other.input != read.output;
    let missed = before.iter().filter(differs);
    let Some(missed) = missed.max_by_key(|other| other.returned) else {
        // No write explains the failure, but another read does: it has already found the newer value.
        let is_other = |other: &&Operation| is_read(history, other) && other.output != read.output;
        let other = before.iter().find(is_other)?;
        let [found, other] = [read.output, other.output].map(|value| plain(&history.value(value)));
        let asked_read = asked(history, &read);
        return Some(format!(
            "two reads contradict each other: {asked_read} found {found} after another had found {other}"
        ));
    };
    let (asked_read, write) = (asked(history, &read), asked(history, missed));
    let found = history.value(read.output);
    if found.is_nil() {
        return Some(format!(
            "an acknowledged write is gone: {asked_read} found nothing after {write}"
        ));
    }

    // The value is stale only if its own write ended before the missed one began. If the two writes overlap, the read
    // may be right about their order.
    let is_source = |other: &Operation| {
        other.input == read.output
            && other.key == read.key
            && is_write(history, other)
            && other.returned.is_some_and(|end| end < missed.invoked)
    };
    let is_stale = history.operations().any(|other| is_source(&other));
    is_stale.then(|| {
        let found = plain(&found);
        format!("a read is stale: {asked_read} found {found}, which {write} had overwritten")
    })
}

/// Describes a read of the value that a compare-and-set had replaced, if nothing else is needed to contradict it.
fn replaced(history: &History, read: &Operation, before: &[Operation]) -> Option<String> {
    let [cas] = before else {
        return None;
    };
    let (found, input) = (history.value(read.output), history.value(cas.input));
    let is_cas = history.function(cas.function) == "cas" && cas.outcome == Outcome::Ok;
    let replaces = matches!(input.as_items()?, [from, to] if *from == found && *to != found);

    (is_cas && replaces).then(|| {
        let (read, cas, found) = (asked(history, read), asked(history, cas), plain(&found));
        format!("a read is stale: {read} found {found}, which {cas} had overwritten")
    })
}

/// Describes a read without an element that one of these operations had added: `an acknowledged append is gone: read y
/// found nothing after append y 3`.
fn lost_element(history: &History, read: &Operation, before: &[Operation]) -> Option<String> {
    let found = history.value(read.output);
    let has = |element: &Value| match &found {
        Value::List(elements) | Value::Set(elements) => {
            elements.iter().any(|other| other == element)
        }
        _ => !found.is_nil(),
    };
    let is_missed = |other: &&Operation| {
        let adds = ["append", "add"].contains(&history.function(other.function));
        adds && other.outcome == Outcome::Ok && !has(&history.value(other.input))
    };
    let missed = before.iter().find(is_missed)?;
    let found = match found.is_nil() {
        true => "nothing".to_owned(),
        false => plain(&found),
    };
    let (asked_read, add) = (asked(history, read), asked(history, missed));
    let function = history.function(missed.function);
    Some(format!(
        "an acknowledged {function} is gone: {asked_read} found {found} after {add}"
    ))
}

/// Returns the operation that found a value that nobody ever put there: `dequeue found 7, which nobody had enqueued`.
fn from_nowhere(history: &History, core: &Core) -> Option<String> {
    let [only] = core.operations[..] else {
        return None;
    };
    let found = history.operation(only)?;
    let names = || history.functions().iter();
    let writer = WRITERS
        .iter()
        .find(|writer| names().any(|name| **name == *writer.function))?;

    let mut written = BTreeSet::new();
    for other in history.operations().filter(|other| other.key == found.key) {
        let input = history.value(other.input);
        match (history.function(other.function), input.as_items()) {
            ("cas", Some([_, new])) => written.insert(new.clone()),
            (function, _) if function == writer.function => written.insert(input),
            _ => continue,
        };
    }

    let is_unwritten = |value: &&Value| !value.is_nil() && !written.contains(value);
    let asked_found = asked(history, &found);
    let (input, output) = (history.value(found.input), history.value(found.output));
    let had = writer.participle;
    match &output {
        Value::List(elements) | Value::Set(elements) if writer.is_of_elements => {
            let value = plain(elements.iter().find(is_unwritten)?);
            Some(format!(
                "{asked_found} found {value}, which nobody had {had}"
            ))
        }
        Value::Bool(true) if writer.is_of_elements => {
            let value = plain(Some(&input).filter(is_unwritten)?);
            Some(format!(
                "{asked_found} is true, but nobody had {had} {value}"
            ))
        }
        Value::List(_) | Value::Set(_) | Value::Map(_) => None,
        _ if writer.is_of_elements => None,
        _ => {
            let value = plain(Some(&output).filter(is_unwritten)?);
            Some(format!(
                "{asked_found} found {value}, which nobody had {had}"
            ))
        }
    }
}

/// An operation that puts a value into an object.
struct Writer {
    function: &'static str,
    participle: &'static str,
    /// True if reads return all elements, or whether there is one.
    is_of_elements: bool,
}

impl Writer {
    const fn of(function: &'static str, participle: &'static str, is_of_elements: bool) -> Self {
        Self {
            function,
            participle,
            is_of_elements,
        }
    }
}

const WRITERS: [Writer; 8] = [
    Writer::of("write", "written", false),
    Writer::of("w", "written", false),
    Writer::of("put", "written", false),
    Writer::of("enqueue", "enqueued", false),
    Writer::of("push", "pushed", false),
    Writer::of("insert", "inserted", false),
    Writer::of("append", "appended", true),
    Writer::of("add", "added", true),
];

fn is_read(history: &History, operation: &Operation) -> bool {
    ["read", "r", "get"].contains(&history.function(operation.function))
}

fn is_write(history: &History, operation: &Operation) -> bool {
    ["write", "w", "put"].contains(&history.function(operation.function))
}

/// Describes a cycle of two transactions, each of which must come before the other, by the reasons for that.
fn of_cycle(cycle: &[Dependency]) -> Option<String> {
    use DependencyKind::{RealTime, Rw, Session, Wr, Ww};
    let [one, other] = cycle else {
        return None;
    };
    let of = |link: &Dependency| plain(&link.key);
    // The cycle begins with its missed write, so the pairs need to be matched in only one order.
    let (first, second) = match one.kind {
        Rw => (one, other),
        _ => (other, one),
    };
    let (missed, seen) = (of(first), of(second));
    Some(match (first.kind, second.kind) {
        (Rw, Rw) if missed == seen => {
            format!("lost update: two transactions changed {seen} from the same state")
        }
        (Rw, Rw) => format!(
            "write skew: two transactions each missed what the other wrote, to {missed} and to {seen}"
        ),
        (Rw, Wr) if missed == seen => {
            format!("a transaction saw one write of another to {seen}, and missed the next")
        }
        (Rw, Wr) => format!(
            "a transaction saw another by half: what it wrote to {seen}, and not what it wrote to {missed}"
        ),
        (Rw, RealTime) => {
            format!("a transaction missed a write to {missed} that was committed before it began")
        }
        (Rw, Session) => format!("a client missed its own earlier write to {missed}"),
        (Wr, Wr) => "two transactions each saw what the other wrote".to_owned(),
        (Ww, Ww) => "two transactions each wrote over the other".to_owned(),
        _ => return None,
    })
}

/// Returns the transfer during a read of a bank that explains by itself why the total is wrong by `difference`. The read
/// saw one of the two accounts before the transfer, and the other one after it.
fn half_seen(history: &History, read: usize, difference: i64) -> Option<String> {
    let read = history.operation(read)?;
    let is_during = |other: &Operation| {
        let began_before = read.returned.is_none_or(|end| other.invoked < end);
        began_before && other.returned.is_none_or(|end| read.invoked < end)
    };
    let fits = |other: &Operation| {
        let Value::Map(fields) = history.value(other.input) else {
            return false;
        };
        let mut fields = fields.iter();
        let amount = fields.find(|(name, _)| name.as_name() == Some("amount"));
        let amount = amount.and_then(|(_, amount)| amount.as_int());
        amount.is_some_and(|amount| amount.unsigned_abs() == difference.unsigned_abs())
    };

    let mut transfers = history.operations().filter(|other| {
        history.function(other.function) == "transfer"
            && other.outcome != Outcome::Fail
            && is_during(other)
            && fits(other)
    });
    // If there are several, it may have been any of them.
    let only = transfers.next().filter(|_| transfers.next().is_none())?;
    Some(asked(history, &only))
}

/// How many elements a headline lists.
const ELEMENTS_MAX: usize = 3;

fn lost_elements(history: &History, read: usize, lost: &[Value]) -> String {
    let reader = history.operation(read).map(|read| read.process);
    let reader = reader.map_or_else(String::new, |process| format!(" by client {process}"));
    let names = lost.iter().take(ELEMENTS_MAX).map(plain);
    let names = names.collect::<Vec<_>>().join(", ");
    match lost.len() {
        1 => format!("an acknowledged element is gone: the read{reader} does not have {names}"),
        count if count <= ELEMENTS_MAX => {
            format!(
                "{count} acknowledged elements are gone: the read{reader} does not have {names}"
            )
        }
        count => format!(
            "{count} acknowledged elements are gone: the read{reader} does not have {names} …"
        ),
    }
}

#[cfg(test)]
mod tests;
