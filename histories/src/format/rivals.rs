//! Finds unused fields that may be the time or the key of a history, and builds the readings in which they are.
//!
//! ```text
//! {"process":0,"type":"ok","f":"write","value":1,"path":"/left"}
//! {"process":0,"type":"ok","f":"write","value":2,"path":"/right"}
//! {"process":1,"type":"ok","f":"read", "value":1,"path":"/left"}
//! ```
//!
//! As one register, this has a stale read. With `path` as the key, it has none, so the caller has to compare both. A field
//! becomes a rival by its values, whatever it is called.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

use rustc_hash::{FxHashMap, FxHashSet};

use super::layout::vocabulary::{Class, is_metadata, is_zero};
use super::layout::{Column, Hints, Mapping};
use super::{Loaded, Reading};
use crate::builder::{BuildOptions, HistoryBuilder};
use crate::event::{Kind, Process};
use crate::history::{History, Outcome};
use crate::order::{Disorder, LineKind, Order, settle};
use crate::role::FieldRole;
use crate::timestamp;
use crate::value::Value;

/// A key may leave one read in this many unexplained, because the system may have a bug.
const MISS_EVERY: usize = 20;

/// Up to this many possible keys are also tried in pairs.
const PAIRED_MAX: usize = 4;

/// The most fields that a refusal quotes.
const QUOTES_MAX: usize = 4;

/// The readings of a history in which unused fields matter.
#[derive(Debug, Default)]
pub struct Rivals {
    /// The history in each order of its events, with the entries for that. The first is the preferred one.
    orders: Vec<Reading>,
    rivals: Vec<Rival>,
    /// A quotation from the input for each field.
    quotes: BTreeMap<String, String>,
}

#[derive(Debug)]
struct Rival {
    order: usize,
    keys: Vec<String>,
    /// False if only a pass would speak for it. Any field with few values would otherwise refute every correct history.
    may_refute: bool,
}

impl Rivals {
    /// Finds those of a reading.
    pub fn of(reading: &Reading, options: BuildOptions, hints: &Hints) -> Self {
        let is_free = |path: &str| {
            let (first, last) = (path.split('.').next(), path.rsplit('.').next());
            let is_mapped = reading
                .mapping
                .0
                .iter()
                .any(|it| it.path.rsplit('.').next() == last);
            !is_mapped
                && !reading.mapping.ignores(first.unwrap_or(path))
                && hints.reserved.as_deref() != Some(path)
        };

        let mut rivals = Self::default();
        let timed = rivals.find_times(reading, options, &is_free);
        // A key may show only in the right order of events.
        for (order, base) in [reading].into_iter().chain(&timed).enumerate() {
            rivals.rivals.extend((order > 0).then(|| Rival {
                order,
                keys: Vec::new(),
                may_refute: true,
            }));
            if hints.reserved.is_none() {
                rivals.find_keys(order, &base.loaded, hints, &is_free);
            }
        }

        if !rivals.rivals.is_empty() {
            rivals.orders = [reading.clone()].into_iter().chain(timed).collect();
        }
        rivals
    }

    /// Returns the history in each other order that a field gives it.
    fn find_times(
        &mut self,
        Reading { loaded, mapping }: &Reading,
        options: BuildOptions,
        is_free: &dyn Fn(&str) -> bool,
    ) -> Vec<Reading> {
        let (mut found, mut orders) = (Vec::new(), BTreeSet::new());
        for (path, values) in timing_fields(&loaded.history, options, is_free) {
            if let Some(loaded) = sorted_by(loaded, &values, options)
                && let Some(Disorder {
                    line, later_line, ..
                }) = loaded.disorder
            {
                if orders.insert(loaded.lines.clone()) {
                    let mapping = Mapping(
                        [&mapping.0[..], &[Column::with_role(&path, FieldRole::Time)]].concat(),
                    );
                    found.push(Reading { loaded, mapping });
                }
                self.quotes.insert(
                    path,
                    format!("is lower on line {line} than on line {later_line}"),
                );
            }
        }
        found
    }

    fn find_keys(
        &mut self,
        order: usize,
        Loaded { history, lines, .. }: &Loaded,
        hints: &Hints,
        is_free: &dyn Fn(&str) -> bool,
    ) {
        // Transactions have their keys in their steps.
        let has_steps = history.functions().iter().any(|it| &**it == "txn");
        let may_be_key = |path: &str| !has_steps && is_free(path) && !is_metadata(path);

        let (mut found, mut partitions) = (Vec::new(), BTreeSet::new());
        for (path, values) in fields_of(history, history.invocations(), &may_be_key) {
            let objects = numbered(&values);
            let Some(other) = objects
                .iter()
                .position(|it| *it > 0)
                .filter(|_| !values.iter().all(is_server))
            else {
                continue;
            };
            let may_refute = explains_reads(history, &objects, hints);
            if !may_refute && !is_shared(history, &objects) {
                continue;
            }

            if partitions.insert(objects) {
                self.rivals.push(Rival {
                    order,
                    keys: vec![path.clone()],
                    may_refute,
                });
                found.push(path.clone());
            }
            let quote = |index: usize| {
                let line = history.invocations().nth(index).map_or(0, |it| lines[it]);
                format!("{:.40} on line {line}", values[index].to_string())
            };
            self.quotes
                .insert(path, format!("is {}, and {}", quote(0), quote(other)));
        }

        for (index, second) in found
            .iter()
            .enumerate()
            .filter(|_| found.len() <= PAIRED_MAX)
        {
            let pair = |first: &String| Rival {
                order,
                keys: vec![first.clone(), second.clone()],
                may_refute: false,
            };
            self.rivals.extend(found[..index].iter().map(pair));
        }
    }

    /// Adds entries that ignore all these fields, unless they have a role.
    pub fn ignored_in(&self, mapping: &Mapping) -> Mapping {
        let free = self
            .quotes
            .keys()
            .filter(|path| mapping.0.iter().all(|it| it.path != **path));
        let ignored = free.map(|path| Column::with_role(path, FieldRole::Ignore));
        Mapping(mapping.0.iter().cloned().chain(ignored).collect())
    }

    /// Quotes some values of the fields.
    pub fn quotes(&self) -> impl Iterator<Item = String> {
        self.quotes
            .iter()
            .take(QUOTES_MAX)
            .map(|(path, quote)| format!("`{path:.40}` {quote}"))
    }

    /// Builds the readings that are plausible if the preferred one has a violation, or if it has none.
    pub fn load(&self, has_violation: bool) -> impl Iterator<Item = Reading> {
        let plausible = self
            .rivals
            .iter()
            .filter(move |it| has_violation || it.may_refute);
        plausible.map(|rival| {
            let Reading {
                mut loaded,
                mut mapping,
            } = self.orders[rival.order].clone();
            let is_key = |it: &Column| it.role() == Some(FieldRole::Key);
            let has_unlisted_key = !mapping.0.iter().any(is_key)
                && loaded.history.operations().any(|it| !it.key.is_nil());

            for path in &rival.keys {
                loaded.history =
                    with_key_part(&loaded.history, path.rsplit('.').next().unwrap_or(path));
                mapping.0.push(Column::with_role(path, FieldRole::Key));
            }
            if has_unlisted_key && !rival.keys.is_empty() {
                mapping.0.push(Column::with_role("key", FieldRole::Key));
            }
            Reading {
                loaded,
                mapping: self.ignored_in(&mapping),
            }
        })
    }
}

/// Returns the fields that all of these events have, by their paths, with their values.
fn fields_of(
    history: &History,
    positions: impl Iterator<Item = usize>,
    is_wanted: &dyn Fn(&str) -> bool,
) -> BTreeMap<String, Vec<Value>> {
    fn visit(value: &Value, path: &str, found: &mut dyn FnMut(&str, &Value)) {
        let Value::Map(fields) = value else {
            if !value.is_nil() {
                found(path, value);
            }
            return;
        };
        for (name, value) in fields.iter() {
            match name.as_name().unwrap_or_default() {
                name if path.is_empty() => visit(value, name, found),
                name => visit(value, &format!("{path}.{name}"), found),
            }
        }
    }

    let mut fields: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for (count, position) in positions.enumerate().take_while(|_| history.len() > 2) {
        visit(&history.record(position).extra, "", &mut |path, value| {
            if count == 0 && is_wanted(path) {
                fields.insert(path.to_owned(), Vec::new());
            }
            if let Some(values) = fields.get_mut(path) {
                values.push(value.clone());
            }
        });

        fields.retain(|_, values| values.len() == count + 1);
        if fields.is_empty() {
            break;
        }
    }
    fields
}

fn client_events(history: &History) -> impl Iterator<Item = usize> {
    (0..history.len()).filter(|it| history.events()[*it].process() != Process::Nemesis)
}

/// Returns the fields that may replace the order of the file.
fn timing_fields(
    history: &History,
    options: BuildOptions,
    is_free: &dyn Fn(&str) -> bool,
) -> BTreeMap<String, Vec<Value>> {
    let has_times = || client_events(history).any(|it| history.events()[it].time_ns().is_some());
    if options.order == Order::File || history.is_untimed() || has_times() {
        return BTreeMap::new();
    }
    fields_of(history, client_events(history), is_free)
}

/// Reads a time in an unknown form, such as `10:00:01.008` or `1008ms`, as the number that its digits make.
fn digits(value: &Value) -> Option<u64> {
    let text = value
        .as_name()
        .filter(|it| it.starts_with(char::is_numeric))?;
    String::from_iter(text.matches(char::is_numeric))
        .parse()
        .ok()
}

/// Sorts a history by the values of a field in its clients' events, if these behave like a clock.
fn sorted_by(loaded: &Loaded, values: &[Value], options: BuildOptions) -> Option<Loaded> {
    let history = &loaded.history;
    let times: Option<Vec<u64>> = values.iter().map(|it| timestamp::read(it).ok()?).collect();
    let times = times.or_else(|| values.iter().map(digits).collect())?;

    let mut latest = FxHashMap::default();
    let (mut completions, mut lasting, mut is_counter) = (0, 0, true);
    for (position, time) in client_events(history).zip(&times) {
        let event = &history.events()[position];
        if let Some(before) = latest.insert(event.process(), *time) {
            (!timestamp::is_earlier(*time, before)).then_some(())?;
            is_counter &= time.abs_diff(before) <= 1;
            completions += usize::from(event.kind != Kind::Invoke);
            lasting += usize::from(event.kind != Kind::Invoke && *time != before);
        }
    }
    // The numbers that each client counts by itself say nothing about other clients.
    let is_own_counter = is_counter && BTreeSet::from_iter(&times).len() < times.len();
    (2 * lasting > completions && !is_own_counter && !times.is_sorted()).then_some(())?;

    let (mut builder, mut times) = (HistoryBuilder::patient(options), times.into_iter());
    for mut event in history.records() {
        event.time_ns = (event.process != Process::Nemesis)
            .then(|| times.next())
            .flatten();
        builder.push(event).ok()?;
    }
    let (history, lines, disorder) =
        settle(builder, loaded.lines.clone(), options, LineKind::Events).ok()?;
    Some(Loaded {
        history,
        lines,
        disorder,
        ..*loaded
    })
}

/// Returns whether a value looks like `n2`, `node-2` or `10.0.0.2:7000`.
fn is_server(value: &Value) -> bool {
    value.as_name().is_some_and(|text| {
        let stem = text.trim_end_matches(|it: char| it.is_ascii_digit());
        stem.len() < text.len()
            && (stem == "n" || is_metadata(stem) || stem.ends_with(':') && stem.contains('.'))
    })
}

/// Numbers values in the order in which they first appear.
fn numbered(values: &[Value]) -> Vec<usize> {
    let mut numbers = BTreeMap::new();
    let number = |value| {
        let next = numbers.len();
        *numbers.entry(value).or_insert(next)
    };
    values.iter().map(number).collect()
}

/// Returns whether objects have many operations each, and are not private to clients, unlike ids of requests or owners.
fn is_shared(history: &History, objects: &[usize]) -> bool {
    const OPERATIONS_MIN: usize = 4;

    let count = objects.iter().max().map_or(0, |it| it + 1);
    let uses = || history.operations().map(|it| it.process).zip(objects);
    let (pairs, clients) = (
        FxHashSet::from_iter(uses()),
        FxHashSet::from_iter(uses().map(|it| it.0)),
    );
    count * OPERATIONS_MIN <= objects.len() && (pairs.len() > count || clients.len() == 1)
}

/// Returns whether reads behave as if each operation were about its object.
fn explains_reads(history: &History, objects: &[usize], hints: &Hints) -> bool {
    let (keyed, plain) = (
        Reads::of(history, objects, hints),
        Reads::of(history, &vec![0; objects.len()], hints),
    );

    let mut own = FxHashMap::default();
    let mut uses = history.operations().zip(objects);
    let varies_in_client =
        uses.any(|(operation, object)| *own.entry(operation.process).or_insert(object) != object);

    let has_few_misses = keyed.misses
        <= plain
            .misses
            .min(keyed.count / 2)
            .max(1 + keyed.count / MISS_EVERY);
    keyed.follows_write && has_few_misses && (varies_in_client || 3 * keyed.foreign <= keyed.count)
}

/// How well the latest writes of their objects explain the reads of a history.
#[derive(Default)]
struct Reads {
    count: usize,
    /// The reads of something else than a current value, and those of them whose value only other objects had.
    misses: usize,
    foreign: usize,
    /// True if an object was written and then read.
    follows_write: bool,
}

impl Reads {
    fn of(history: &History, objects: &[usize], hints: &Hints) -> Self {
        let mut reads = Self::default();
        // For each object, the latest start of a completed write. For each of its values, the latest end of a write.
        let (mut overwritten, mut written) = (FxHashMap::default(), BTreeMap::new());
        let (mut used, mut pending) = (FxHashSet::default(), FxHashMap::default());
        let mut operations = history.operations().zip(objects).peekable();

        for position in 0..history.len() {
            if let Some((operation, object)) = operations.next_if(|it| it.0.invoked == position) {
                let (object, class) = (
                    (operation.key, *object),
                    hints.class(history.function(operation.function)),
                );
                let input = history.value(operation.input);
                let stored = match (class, input.as_items()) {
                    (Class::Cas, Some([_, new])) => Some(new.clone()),
                    (Class::Write, _) => Some(input.clone()),
                    _ => None,
                };
                if let Some(value) = stored.filter(|_| operation.outcome != Outcome::Fail) {
                    let end = written.entry((object, value)).or_default();
                    *end = operation.returned.unwrap_or(usize::MAX).max(*end);
                    used.insert(object);
                }
                if let (Outcome::Ok, Some(end)) = (operation.outcome, operation.returned) {
                    pending.insert(
                        end,
                        (operation, object, class, overwritten.get(&object).copied()),
                    );
                }
            }

            match pending.remove(&position) {
                Some((read, object, Class::Read, since)) => {
                    let value = history.value(read.output);
                    let end = |value: &Value| written.get(&(object, value.clone())).copied();
                    let (is_own, is_current) = match (end(&value), value.as_items()) {
                        (Some(end), _) => (true, Some(end) > since),
                        (None, Some(items)) => {
                            let is_own = items.iter().all(|it| end(it).is_some());
                            (is_own, is_own)
                        }
                        (None, None) => (
                            is_zero(&value),
                            since.is_none()
                                && (is_zero(&value) || hints.initial.as_ref() == Some(&value)),
                        ),
                    };
                    reads.count += 1;
                    reads.misses += usize::from(!is_current);
                    reads.foreign += usize::from(!is_current && !is_own);
                    reads.follows_write |= used.contains(&object);
                }
                // Any other operation, such as a delete, may have emptied the object.
                Some((_, object, Class::Other, _)) => _ = overwritten.remove(&object),
                Some((write, object, ..)) => {
                    let start = overwritten.entry(object).or_default();
                    *start = write.invoked.max(*start);
                }
                None => {}
            }
        }
        reads
    }
}

/// Adds an unused field to the keys of a history. Beside the key `"x"`, the bucket `"a"` gives the key `["a" "x"]`.
pub(super) fn with_key_part(history: &History, name: &str) -> History {
    fn find(fields: &Value, name: &str) -> Option<Value> {
        let Value::Map(fields) = fields else {
            return None;
        };
        let own = fields
            .iter()
            .find(|it| it.0.as_name() == Some(name))
            .map(|it| it.1.clone());
        own.or_else(|| fields.iter().find_map(|it| find(&it.1, name)))
    }

    let Ok(history) = history.partitioned_by(|event| {
        event.key = match (
            find(&event.extra, name).unwrap_or_default(),
            event.key.clone(),
        ) {
            (Value::Nil, key) | (key, Value::Nil) => key,
            (part, key) => Value::list([part, key]),
        };
        Ok::<_, Infallible>(())
    });
    history
}
