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

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::iter;

use rustc_hash::{FxHashMap, FxHashSet};

use super::layout::vocabulary::{Class, is_metadata, is_zero};
use super::layout::{Column, Hints, Mapping};
use super::{Loaded, Reading};
use crate::builder::{BuildOptions, HistoryBuilder};
use crate::event::{Kind, Process};
use crate::history::{History, Operation, Outcome};
use crate::order::{Disorder, LineKind, Order, settle};
use crate::packed::Packed;
use crate::role::FieldRole;
use crate::timestamp;
use crate::value::{Value, ValueId};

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

        let plain = LazyCell::new(|| Reads::of(history, iter::repeat(0), hints, usize::MAX));
        let (mut found, mut partitions) = (Vec::new(), BTreeSet::new());
        for (path, values) in fields_of(history, || history.invocations(), &may_be_key) {
            let (objects, distinct) = numbered(&values);
            let other = objects.iter().position(|it| *it > 0);
            let is_unique = distinct.len() == objects.len();
            let Some(other) = other.filter(|_| !is_unique && !distinct.into_iter().all(is_server))
            else {
                continue;
            };

            let may_refute = explains_reads(history, &objects, hints, &|| plain.misses);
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
                format!("{:.40} on line {line}", values[index].value().to_string())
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
fn fields_of<'h, I: Iterator<Item = usize>>(
    history: &'h History,
    positions: impl Fn() -> I,
    is_wanted: &dyn Fn(&str) -> bool,
) -> impl Iterator<Item = (String, Vec<Packed<'h>>)> {
    let first = history.extras_at(positions()).next();
    let mut open = Vec::from_iter(
        first
            .filter(|_| history.len() > 2)
            .map(|it| (Vec::new(), it)),
    );
    let mut fields = BTreeMap::new();
    while let Some((names, value)) = open.pop() {
        for (name, value) in value.entries() {
            open.push(([&names[..], &[name]].concat(), value));
        }

        let path = Vec::from_iter(names.iter().map(|it| it.as_name().unwrap_or_default()));
        let path = path.join(".");
        if !value.is_map() && !value.is_nil() && is_wanted(&path) {
            fields.insert(path, names);
        }
    }

    fields.into_iter().filter_map(move |(path, names)| {
        let inner =
            |map: Packed<'h>, name: &Packed<'h>| Some(map.entries().find(|it| it.0 == *name)?.1);
        let values = history.extras_at(positions()).map(|extra| {
            let value = names.iter().try_fold(extra, inner);
            value.filter(|it| !it.is_map() && !it.is_nil())
        });
        Some((path, values.collect::<Option<_>>()?))
    })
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

    let fields = fields_of(history, || client_events(history), is_free);
    let unpacked = |values: Vec<Packed<'_>>| values.into_iter().map(Packed::value).collect();
    fields
        .map(|(path, values)| (path, unpacked(values)))
        .collect()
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
fn is_server(value: Packed<'_>) -> bool {
    value.as_name().is_some_and(|text| {
        let stem = text.trim_end_matches(|it: char| it.is_ascii_digit());
        stem.len() < text.len()
            && (stem == "n" || is_metadata(stem) || stem.ends_with(':') && stem.contains('.'))
    })
}

/// Numbers values in the order in which they first appear. Also returns the distinct ones.
fn numbered<'h>(values: &[Packed<'h>]) -> (Vec<u32>, Vec<Packed<'h>>) {
    let (mut numbers, mut distinct) = (FxHashMap::default(), Vec::new());
    let number = |value: &Packed<'h>| {
        *numbers.entry(*value).or_insert_with(|| {
            distinct.push(*value);
            distinct.len() as u32 - 1
        })
    };
    (values.iter().map(number).collect(), distinct)
}

/// Returns whether objects have many operations each, and are not private to clients, unlike ids of requests or owners.
fn is_shared(history: &History, objects: &[u32]) -> bool {
    const OPERATIONS_MIN: usize = 4;

    let count = objects.iter().max().map_or(0, |it| *it as usize + 1);
    if count * OPERATIONS_MIN > objects.len() {
        return false;
    }

    let clients = || history.operations().map(|it| it.process);
    let (first, mut owners) = (clients().next(), vec![None; count]);
    let mut uses = clients().zip(objects);
    uses.any(|(client, object)| *owners[*object as usize].get_or_insert(client) != client)
        || clients().all(|it| Some(it) == first)
}

/// Returns whether reads behave as if each operation were about its object. `plain` returns the misses without objects.
fn explains_reads(
    history: &History,
    objects: &[u32],
    hints: &Hints,
    plain: &dyn Fn() -> usize,
) -> bool {
    let classes = classes(history, hints);
    let is_read = |it: &Operation| classes[it.function.number()] == Class::Read;
    let reads = history.operations().filter(is_read);
    let count = reads.filter(|it| it.outcome == Outcome::Ok).count();

    let misses_max = plain().min(count / 2).max(1 + count / MISS_EVERY);
    let keyed = Reads::of(history, objects.iter().copied(), hints, misses_max);
    let varies_in_client = || {
        let mut own = FxHashMap::default();
        let mut uses = history.operations().zip(objects);
        uses.any(|(operation, object)| *own.entry(operation.process).or_insert(object) != object)
    };
    keyed.follows_write
        && keyed.misses <= misses_max
        && (3 * keyed.foreign <= count || varies_in_client())
}

/// Returns the class of each operation's name.
fn classes(history: &History, hints: &Hints) -> Vec<Class> {
    history
        .functions()
        .iter()
        .map(|it| hints.class(it))
        .collect()
}

/// How well the latest writes of their objects explain the reads of a history.
#[derive(Default)]
struct Reads {
    /// The reads of something else than a current value, and those of them whose value only other objects had.
    misses: usize,
    foreign: usize,
    /// True if an object was written and then read.
    follows_write: bool,
}

impl Reads {
    /// Counts until there are more than `misses_max` misses.
    fn of(
        history: &History,
        objects: impl Iterator<Item = u32>,
        hints: &Hints,
        misses_max: usize,
    ) -> Self {
        let (mut reads, classes) = (Self::default(), classes(history, hints));
        // For each object, the latest start of a completed write. For each of its values, the latest end of a write.
        let (mut overwritten, mut written) = (FxHashMap::default(), FxHashMap::default());
        let (mut used, mut pending) = (FxHashSet::default(), FxHashMap::default());
        let mut operations = history.operations().zip(objects).peekable();

        for position in 0..history.len() {
            if let Some((operation, object)) = operations.next_if(|it| it.0.invoked == position) {
                let (object, class) = (
                    (operation.key, object),
                    classes[operation.function.number()],
                );
                let stored = match class {
                    Class::Cas
                        if let Some([_, new]) = history.value(operation.input).as_items() =>
                    {
                        Some(history.values().find(new))
                    }
                    Class::Write => Some(Some(operation.input)),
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
                    let end = |id: ValueId| written.get(&(object, Some(id))).copied();
                    let (is_own, is_current) = match (end(read.output), value.as_items()) {
                        (Some(end), _) => (true, Some(end) > since),
                        (None, Some(items)) => {
                            let is_own = items
                                .iter()
                                .all(|it| history.values().find(it).and_then(end).is_some());
                            (is_own, is_own)
                        }
                        (None, None) => (
                            is_zero(&value),
                            since.is_none()
                                && (is_zero(&value) || hints.initial.as_ref() == Some(&value)),
                        ),
                    };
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
            if reads.misses > misses_max {
                break;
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
