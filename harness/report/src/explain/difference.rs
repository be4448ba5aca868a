//! Finds the place at which the values of a counterexample differ.
//!
//! ```text
//! The reads of key 3 differ at element 41:
//!   client 2  [… 38 39 40 «41» 43]
//!   client 4  [… 38 39 40 «42» 43 44 45 …]
//! ```

use tribunal_checkers::Verdict;
use tribunal_engine::judge::anomaly::involved;
use tribunal_histories::{History, Operation, Outcome, Value};

use super::operation::{plain, shortened};

/// The number of elements or characters shown on each side of the place.
const ELEMENTS: usize = 3;
const CHARACTERS: usize = 20;

/// The most operations that are compared with each other.
const OPERATIONS_MAX: usize = 16;

/// Within how many events of the history a read is looked for that is not in the counterexample.
const NEAR: usize = 200;

/// See the [module](self).
#[derive(Clone, Debug)]
pub struct Difference {
    /// The sentence that introduces the values.
    pub heading: String,
    /// For each value: who read it, and its parts before, at and after the place.
    pub rows: Vec<(String, [String; 3])>,
    /// True if the values are too long to be seen as a whole elsewhere.
    pub is_hidden: bool,
    pub(super) is_duplicate: bool,
    /// The key with each element at that place.
    pub(super) elements: Vec<(Value, Value)>,
}

/// A list or a text that was read.
struct Read {
    client: String,
    key: Value,
    items: Vec<Value>,
    is_text: bool,
}

/// Returns the keys and values of an operation's reads, or of its updates.
pub(super) fn accesses(
    history: &History,
    operation: &Operation,
    reads: bool,
) -> Vec<(Value, Value)> {
    let (input, output) = (
        history.value(operation.input),
        history.value(operation.output),
    );
    let value = if reads { output } else { input.clone() };
    let step = |step: &Value| match step.as_items()? {
        [function, key, value] => Some((
            ["r", "read"].contains(&function.as_name()?),
            key.clone(),
            value.clone(),
        )),
        _ => None,
    };

    let steps = value
        .as_items()
        .filter(|_| !input.is_nil())
        .and_then(|it| it.iter().map(step).collect());
    let steps: Vec<_> =
        steps.unwrap_or_else(|| vec![(input.is_nil(), history.value(operation.key), value)]);
    steps
        .into_iter()
        .filter(|it| it.0 == reads)
        .map(|(_, key, value)| (key, value))
        .collect()
}

impl Difference {
    /// Finds two reads that contradict each other, or else an element that one has twice, or else one that ends early.
    pub fn of(history: &History, verdict: &Verdict) -> Option<Self> {
        let involved = involved(history, verdict);
        let reads = Read::all(
            history,
            &involved[involved.len().saturating_sub(OPERATIONS_MAX)..],
        );
        let pairs =
            || (0..reads.len()).flat_map(|second| (0..second).map(move |first| (first, second)));
        let pairs = || pairs().map(|(first, second)| (&reads[first], &reads[second]));

        let has = |function: &str| history.functions().iter().any(|name| &**name == function);
        // Transactions of a cycle may well read a list at different lengths.
        let shorter = || {
            let (one, other) = pairs()
                .find(|(one, other)| one.key == other.key && other.items.len() < one.items.len())?;
            (!has("txn")).then(|| Self::between(one, other, other.items.len()))
        };
        // If lists only grow, any other read shows what should have been there.
        let with_neighbour = || {
            let (wrong, last) = (reads.last().filter(|_| has("append"))?, *involved.last()?);
            let near = Vec::from_iter(last.saturating_sub(NEAR)..history.len().min(last + NEAR));
            Read::all(history, &near)
                .iter()
                .find_map(|other| Self::of_conflict(other, wrong))
        };
        let conflict = pairs().find_map(|(one, other)| Self::of_conflict(one, other));
        conflict
            .or_else(|| reads.iter().find_map(Self::of_duplicate))
            .or_else(shorter)
            .or_else(with_neighbour)
    }

    fn of_conflict(one: &Read, other: &Read) -> Option<Self> {
        let place = one
            .items
            .iter()
            .zip(&other.items)
            .position(|it| it.0 != it.1)?;
        (one.key == other.key).then(|| Self::between(one, other, place))
    }

    fn between(one: &Read, other: &Read, place: usize) -> Self {
        let unit = if one.is_text { "character" } else { "element" };
        let heading = format!("The reads{} differ at {unit} {}:", one.of_key(), place + 1);
        Self::new(heading, [(one, place), (other, place)])
    }

    /// A list without a key, such as the balances of a bank, may have equal elements.
    fn of_duplicate(read: &Read) -> Option<Self> {
        let items = (!read.is_text && !read.key.is_nil()).then_some(&read.items)?;
        let earlier = |second: usize| {
            Some((
                items[..second].iter().position(|it| *it == items[second])?,
                second,
            ))
        };
        let (first, second) = (0..items.len()).find_map(earlier)?;
        let heading = format!(
            "The read{} has {} as elements {} and {}:",
            read.of_key(),
            items[first],
            first + 1,
            second + 1
        );
        Some(Self::new(heading, [(read, first), (read, second)]))
    }

    fn new(heading: String, places: [(&Read, usize); 2]) -> Self {
        let element = |(read, place): &(&Read, usize)| {
            Some((
                read.key.clone(),
                read.items.get(*place).filter(|_| !read.is_text)?.clone(),
            ))
        };
        Self {
            heading,
            is_duplicate: std::ptr::eq(places[0].0, places[1].0),
            rows: places
                .map(|(read, place)| (read.client.clone(), read.around(place)))
                .to_vec(),
            is_hidden: places
                .iter()
                .any(|(read, _)| read.items.len() > 2 * read.margin()),
            elements: places.iter().filter_map(element).collect(),
        }
    }

    /// Returns it as lines of text.
    pub fn lines(&self) -> Vec<String> {
        let width = self
            .rows
            .iter()
            .map(|row| row.0.len())
            .max()
            .unwrap_or_default();
        let row = |(who, [before, at, after]): &(String, [String; 3])| {
            format!("  {who:<width$}  {before}«{at}»{after}")
        };
        [self.heading.clone()]
            .into_iter()
            .chain(self.rows.iter().map(row))
            .collect()
    }
}

impl Read {
    /// Returns what the operations that were invoked at these positions have read.
    fn all(history: &History, positions: &[usize]) -> Vec<Self> {
        let mut reads = Vec::new();
        let operations = positions.iter().filter_map(|it| history.operation(*it));
        for operation in operations.filter(|it| it.outcome == Outcome::Ok) {
            for (key, value) in accesses(history, &operation, true) {
                let items = match &value {
                    Value::List(items) => items.to_vec(),
                    Value::Text(text) => text
                        .chars()
                        .map(|it| Value::text(&it.to_string()))
                        .collect(),
                    _ => continue,
                };
                let (client, is_text) = (
                    format!("client {}", operation.process),
                    value.as_items().is_none(),
                );
                reads.push(Self {
                    client,
                    key,
                    items,
                    is_text,
                });
            }
        }
        reads
    }

    fn of_key(&self) -> String {
        if self.key.is_nil() {
            String::new()
        } else {
            format!(" of key {}", plain(&self.key))
        }
    }

    fn margin(&self) -> usize {
        if self.is_text { CHARACTERS } else { ELEMENTS }
    }

    fn around(&self, place: usize) -> [String; 3] {
        let (open, gap, close) = if self.is_text {
            ("\"", "", "\"")
        } else {
            ("[", " ", "]")
        };
        let item = |item: &Value| {
            shortened(
                &if self.is_text {
                    plain(item)
                } else {
                    item.to_string()
                },
                CHARACTERS,
            )
        };
        let (from, count) = (place.saturating_sub(self.margin()), self.items.len());
        let to = count.min(place + 1 + self.margin());

        let dots = |is_cut: bool| is_cut.then(|| "…".to_owned());
        let before = dots(from > 0)
            .into_iter()
            .chain(self.items[from..place].iter().map(item));
        let after = self.items[to.min(place + 1)..to]
            .iter()
            .map(item)
            .chain(dots(to < count));
        [
            open.to_owned() + &String::from_iter(before.map(|it| it + gap)),
            self.items.get(place).map_or("ends here".to_owned(), item),
            String::from_iter(after.map(|it| format!("{gap}{it}"))) + close,
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::examples::judged;

    #[test]
    fn long_lists_are_shown_where_they_differ() {
        let transaction = |function: &str, value: Value| {
            Value::list([Value::list([function.into(), 3.into(), value])])
        };
        let append = |element: i64| {
            (
                0,
                "txn",
                "",
                transaction("append", element.into()),
                transaction("append", element.into()),
            )
        };
        let read = |client, last: [i64; 2]| {
            let list = Value::list((1..40).chain(last).map(Value::Int));
            (
                client,
                "txn",
                "",
                transaction("r", Value::Nil),
                transaction("r", list),
            )
        };
        let operations: Vec<_> = (1..=41)
            .map(append)
            .chain([read(1, [40, 41]), read(2, [41, 40])])
            .collect();
        let (history, verdict) = judged("txn-list-append", &operations);

        let difference = Difference::of(&history, &verdict).unwrap();

        let expected = "The reads of key 3 differ at element 40:\n  client 1  [… 37 38 39 «40» 41]\n  client 2  [… 37 38 39 «41» 40]";
        assert_eq!(difference.lines().join("\n"), expected);
        assert!(difference.is_hidden);
    }
}
