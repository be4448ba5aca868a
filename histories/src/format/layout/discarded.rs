//! Finds the errors of a history that may really be answers. It works on events, so it is the same for every format.
//!
//! ```text
//! {"op":"put","key":"x","value":1,"err":"shard is moving"}
//! {"op":"get","key":"x","err":"shard is moving"}
//! {"op":"get","key":"x","err":"no entry for x"}
//! {"op":"get","key":"x","value":2,"err":"ZOK"}
//! ```
//!
//! A write has the first error too, so it is no answer. The second may mean that the key is absent. The third comes
//! with a result, so it may mean success. The caller checks whether these meanings would change the verdict.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::column::{ERROR, meaning_of, pattern};
use super::unnamed::FEW_WORDS;
use super::vocabulary::{
    Class, Meaning, has_word, is_error, is_in, is_metadata, is_outage, is_zero, meaning,
    mentions_absence, word,
};
use super::{Column, Hints, Mapping, Rule, flattened};
use crate::event::{EventRecord, Kind, Process};
use crate::history::{CONFIRMED, History, Outcome, Remark};
use crate::role::FieldRole;
use crate::value::Value;

/// The most words of a message that tell its kind.
const TOKENS_MAX: usize = 24;

/// The number of digits of a status code, such as 404.
const CODE_DIGITS: usize = 3;

fn tokens(value: &Value) -> Vec<String> {
    let text = value
        .as_name()
        .map_or_else(|| value.to_string(), str::to_owned);
    let tokens = text
        .split(|letter: char| !letter.is_alphanumeric())
        .filter(|token| !token.is_empty());
    tokens.take(TOKENS_MAX + 1).map(str::to_owned).collect()
}

/// Returns the words of a message, with `*` in place of those that vary: the `arguments` of its operation, and
/// optionally numbers other than status codes.
fn template(message: &Value, arguments: &[&Value], hides_numbers: bool) -> String {
    let code = word(message);
    if code.parse::<i64>().is_ok() {
        return code;
    }

    let variable = Vec::from_iter(
        arguments
            .iter()
            .filter(|it| !it.is_nil())
            .flat_map(|it| tokens(it)),
    );
    let mut parts = tokens(message);
    for (index, token) in parts.iter_mut().enumerate() {
        let digits = token.bytes().filter(u8::is_ascii_digit).count();
        let is_code =
            digits == CODE_DIGITS && token.len() == digits && token.starts_with(['4', '5']);
        if index == TOKENS_MAX
            || variable.contains(token)
            || hides_numbers && digits > 0 && !is_code
        {
            *token = "*".to_owned();
        }
    }
    parts.dedup_by(|one, other| one == "*" && other == "*");
    if parts.is_empty() {
        code
    } else {
        parts.join(" ")
    }
}

/// Returns whether a message says that the outcome is unknown, or that the service was not reached.
fn is_silence(message: &Value) -> bool {
    let word = word(message);
    let is_unknown = meaning(&word) == Some(Meaning::Info) && !is_in("error err", &word);
    (is_unknown || is_outage(message)) && !mentions_absence(message)
}

/// Returns the texts and codes among the unused fields of an event, with their names.
fn details(extra: &Value) -> impl Iterator<Item = (String, Value)> {
    let fields = flattened(extra, &Hints::default()).into_iter();
    let fields = fields.filter(|(path, value)| {
        let is_message = value.as_name().is_some()
            || has_word(path, "code status errno")
            || mentions_absence(value);
        is_error(value) && is_message && !is_metadata(path) && !path.starts_with(super::IGNORED)
    });
    fields.map(|(path, value)| (path, value.clone()))
}

/// An operation that has not succeeded.
struct Failure {
    /// The position of its completion.
    position: usize,
    class: Class,
    call: EventRecord,
    end: EventRecord,
}

impl Failure {
    fn at(history: &History, position: usize) -> Option<Self> {
        let end = history.record(position);
        Some(Self {
            position,
            class: Class::of(&end.function),
            call: history.record(
                history
                    .pair(position)
                    .filter(|_| end.process != Process::Nemesis)?,
            ),
            end,
        })
    }

    /// Returns its error, under the empty name, and its details.
    fn messages(&self) -> impl Iterator<Item = (String, Value)> {
        let error = is_error(&self.end.error).then(|| (String::new(), self.end.error.clone()));
        error
            .into_iter()
            .chain(details(&self.call.extra))
            .chain(details(&self.end.extra))
    }

    fn has_result(&self) -> bool {
        self.class == Class::Read && !is_zero(&self.end.value) && self.end.value != self.call.value
    }

    fn template(&self, message: &Value, hides_numbers: bool) -> String {
        let function = Value::text(&self.call.function);
        template(
            message,
            &[&function, &self.call.key, &self.call.value],
            hides_numbers,
        )
    }
}

/// The operations with one message, and another meaning that it may have.
#[derive(Clone, Debug)]
pub struct DiscardedAnswer {
    /// The entries of `--column` that confirm the outcomes as they were read.
    pub as_read: Vec<Column>,
    /// The entries that take the message for an answer.
    pub as_answer: Vec<Column>,
    /// True if the message says in so many words that a read found nothing.
    pub is_explicit: bool,
    /// True if only compare-and-sets have it, and they have failed.
    pub is_failed_cas: bool,
    meaning: Meaning,
    positions: Vec<usize>,
}

/// The habits of a recorder, as its successful operations show them.
#[derive(Default)]
struct Habits {
    has_nil_reads: bool,
    has_mismatches: bool,
    has_writes: bool,
    /// For each unused field, some of its values.
    details: BTreeMap<String, BTreeSet<Value>>,
}

impl Habits {
    /// The number of operations whose unused fields are collected.
    const SAMPLE: usize = 2_000;

    fn of(history: &History) -> Self {
        let mut habits = Self::default();
        let classes = Vec::from_iter(history.functions().iter().map(|name| Class::of(name)));
        let successes = history.operations().filter(|it| it.outcome == Outcome::Ok);

        for (index, operation) in successes.enumerate() {
            match classes[operation.function.number()] {
                Class::Read => {
                    habits.has_nil_reads |= operation.output.is_nil()
                        || history.values.stored(operation.output).is_some_and(is_zero)
                }
                Class::Cas => {
                    habits.has_mismatches |= history.value(operation.output) == Value::Bool(false)
                }
                Class::Write => habits.has_writes = true,
                Class::Other => {}
            }
            for position in [operation.invoked]
                .into_iter()
                .chain(operation.returned)
                .filter(|_| index < Self::SAMPLE)
            {
                for (path, value) in details(&history.record(position).extra) {
                    habits.details.entry(path).or_default().insert(value);
                }
            }
        }
        habits
    }

    /// Returns whether the value of a field can tell a failure from a success.
    fn is_message(&self, path: &str, value: &Value) -> bool {
        self.details.get(path).is_none_or(|usual| {
            usual.len() <= FEW_WORDS
                && !usual.contains(value)
                && (mentions_absence(value) || has_word(path, "code status errno"))
        })
    }

    /// Returns the meaning that a message may have, given all operations that ended with it.
    fn meaning(&self, message: &Value, all: &[&Failure], has_status: bool) -> Option<Meaning> {
        let has = |class| all.iter().any(|it| it.class == class);
        let is_explicit = mentions_absence(message);
        let is_unknown = all.iter().all(|it| it.end.kind == Kind::Info);
        // An append may need its key to exist.
        let ends_writes = all
            .iter()
            .any(|it| it.class == Class::Write && !(is_explicit && &*it.end.function == "append"));
        let is_only_ending = ends_writes && !self.has_writes && !has_status;

        if is_unknown && !is_explicit && (is_only_ending || all.iter().any(|it| it.has_result())) {
            return Some(Meaning::Ok);
        }
        let lacks_other_way = has(Class::Read) && !self.has_nil_reads
            || has(Class::Cas) && !has(Class::Read) && !self.has_mismatches;
        (!ends_writes && (is_explicit || lacks_other_way)).then_some(Meaning::Absent)
    }
}

/// Failures by the field and the template of their messages.
type Groups<'a> = BTreeMap<(String, String), Vec<&'a Failure>>;

fn grouped<'a>(
    failures: &'a [Failure],
    is_message: &dyn Fn(&str, &Value) -> bool,
    hides_numbers: bool,
) -> Groups<'a> {
    let mut groups = Groups::new();
    for failure in failures {
        let messages = failure
            .messages()
            .filter(|(path, value)| is_message(path, value));
        let messages = Vec::from_iter(
            messages.map(|(path, value)| (path, failure.template(&value, hides_numbers))),
        );
        let is_outage = messages
            .iter()
            .any(|(_, template)| is_silence(&Value::text(template)));

        for message in messages {
            if !is_outage || mentions_absence(&Value::text(&message.1)) {
                groups.entry(message).or_default().push(failure);
            }
        }
    }
    groups
}

impl DiscardedAnswer {
    fn new(path: &str, template: &str, meaning: Meaning, failures: &[&Failure]) -> Self {
        let entry = |op: Option<&str>, meaning| Column {
            op: op.map(str::to_owned),
            ..Column::inferred(path, Rule::Word(pattern(template), meaning))
        };
        let outcomes = failures.iter().map(|it| {
            let op = (meaning != Meaning::Ok).then_some(&*it.end.function);
            (
                op,
                if it.end.kind == Kind::Fail {
                    Meaning::Fail
                } else {
                    Meaning::Info
                },
            )
        });
        let outcomes = BTreeMap::from_iter(outcomes);

        Self {
            as_read: outcomes
                .iter()
                .map(|(op, outcome)| entry(*op, *outcome))
                .collect(),
            as_answer: outcomes.keys().map(|op| entry(*op, meaning)).collect(),
            is_explicit: mentions_absence(&template.into())
                && failures.iter().all(|it| it.class == Class::Read),
            is_failed_cas: failures
                .iter()
                .all(|it| it.class == Class::Cas && it.end.kind == Kind::Fail),
            meaning,
            positions: failures.iter().map(|it| it.position).collect(),
        }
    }
}

impl History {
    /// Returns the completions that `select` accepts, of the operations that have an error or unused fields.
    fn failures(&self, select: impl Fn(Kind, Remark) -> bool) -> Vec<Failure> {
        let positions = self.remarks.iter().filter_map(|(position, remark)| {
            let position = self.pair(*position as usize)?.max(*position as usize);
            select(self.events[position].kind, *remark).then_some(position)
        });
        let positions = BTreeSet::from_iter(positions);
        positions
            .into_iter()
            .filter_map(|position| Failure::at(self, position))
            .collect()
    }

    /// Returns the messages that may be answers, beginning with the most frequent.
    pub fn discarded_answers(&self, mapping: &Mapping) -> Vec<DiscardedAnswer> {
        let mut failures = self.failures(|kind, _| kind != Kind::Ok);
        failures.retain(|it| self.other_field(it.position, CONFIRMED).is_none());
        if failures.is_empty() {
            return Vec::new();
        }

        let habits = Habits::of(self);
        let is_message =
            |path: &str, value: &Value| !mapping.ignores(path) && habits.is_message(path, value);
        let mut groups = grouped(&failures, &is_message, false);
        if groups.len() > FEW_WORDS {
            groups = grouped(&failures, &is_message, true);
        }

        let with_role =
            |role| Vec::from_iter(mapping.0.iter().filter(|it| it.role() == Some(role)));
        let has_layout = [FieldRole::Start, FieldRole::End]
            .into_iter()
            .any(|role| !with_role(role).is_empty());
        let has_status = !has_layout || !with_role(FieldRole::Outcome).is_empty();
        let mut answers = Vec::new();
        for ((path, template), mut failures) in groups {
            let Some(meaning) = habits.meaning(&Value::text(&template), &failures, has_status)
            else {
                continue;
            };
            failures.retain(|it| {
                meaning == Meaning::Ok
                    || matches!(it.class, Class::Read | Class::Cas) && !it.has_result()
            });
            let path = match with_role(FieldRole::Error)[..] {
                [column] if has_layout && path.is_empty() => &column.path,
                _ => ERROR,
            };
            if !failures.is_empty() {
                answers.push(DiscardedAnswer::new(path, &template, meaning, &failures));
            }
        }

        answers.sort_by_key(|answer| Reverse(answer.positions.len()));
        answers
    }

    /// Returns a copy in which some errors are answers. With `drops_nil_reads`, the other reads of nil say nothing.
    #[must_use]
    pub fn with_answers(
        &self,
        answers: &[DiscardedAnswer],
        hints: &Hints,
        drops_nil_reads: bool,
    ) -> Self {
        let mut history = self.clone();
        for read in self
            .operations()
            .filter(|it| drops_nil_reads && it.output.is_nil() && self.is_read(it))
        {
            if let Some(returned) = read.returned {
                history.events[returned].kind = Kind::Fail;
            }
        }

        for answer in answers {
            for position in &answer.positions {
                history.set_outcome(*position, answer.meaning, hints);
            }
        }
        history
    }

    fn set_outcome(&mut self, position: usize, meaning: Meaning, hints: &Hints) {
        let class = hints.class(self.function(self.events[position].function));
        let (kind, result) = match (meaning, class) {
            (Meaning::Absent, Class::Read) => (Kind::Ok, Some(hints.absent())),
            (Meaning::Absent, Class::Cas) => (Kind::Ok, Some(Value::Bool(false))),
            (Meaning::Absent | Meaning::Fail, _) => (Kind::Fail, None),
            (Meaning::Info, _) => (Kind::Info, None),
            (Meaning::Invoke | Meaning::Returned | Meaning::Ok, _) => (Kind::Ok, None),
        };

        self.events[position].kind = kind;
        if let Some(result) = result {
            self.events[position].value = self.values.intern(result);
        }
    }

    /// Applies the entries of the form `error:WORD=MEANING`.
    pub(crate) fn explain_errors(&mut self, entries: &[Column], hints: &Hints) {
        if entries.is_empty() {
            return;
        }

        let failures = self.failures(|kind, remark| kind != Kind::Ok || !remark.error.is_nil());
        let mut remarks = BTreeMap::from_iter(self.remarks.iter().copied());
        for failure in failures {
            let meanings = failure.messages().filter_map(|(_, message)| {
                meaning_of(entries, ERROR, &failure.end.function, &message)
            });
            let Some(meaning) = meanings
                .min()
                .filter(|_| self.other_field(failure.position, CONFIRMED).is_none())
            else {
                continue;
            };

            self.set_outcome(failure.position, meaning, hints);
            let remark = remarks
                .entry(failure.position as u32)
                .or_insert(Remark::NONE);
            remark.extra = self.extras.add(&confirmed(&failure.end.extra));
        }
        self.remarks = remarks.into_iter().collect();
    }
}

/// Adds the mark of a confirmed outcome to the unused fields of a completion.
pub(crate) fn confirmed(extra: &Value) -> Value {
    let others = if let Value::Map(fields) = extra {
        &fields[..]
    } else {
        &[]
    };
    Value::map(
        others
            .iter()
            .cloned()
            .chain([(CONFIRMED.into(), Value::Bool(true))]),
    )
}

/// Applies the same rule to a growing history, with the habits that its events have shown so far.
#[derive(Debug, Default)]
pub struct GrowingAnswers {
    has_nil_reads: bool,
    /// The templates of the errors that updates have had.
    of_updates: BTreeSet<String>,
}

impl GrowingAnswers {
    const TEMPLATES_MAX: usize = 1_000;

    fn template(event: &EventRecord) -> String {
        template(
            &event.error,
            &[&Value::text(&event.function), &event.key, &event.value],
            true,
        )
    }

    /// Learns from the next event.
    pub fn observe(&mut self, event: &EventRecord) {
        match event.kind {
            Kind::Ok if !self.has_nil_reads && is_zero(&event.value) => {
                self.has_nil_reads = Class::of(&event.function) == Class::Read
            }
            Kind::Fail | Kind::Info
                if Class::of(&event.function) == Class::Write
                    && self.of_updates.len() < Self::TEMPLATES_MAX =>
            {
                self.of_updates.insert(Self::template(event));
            }
            _ => {}
        }
    }

    /// Returns the answer that an unsuccessful operation may stand for. `only_explicit` keeps Jepsen's conventions.
    pub fn answer(
        &self,
        event: &EventRecord,
        hints: &Hints,
        only_explicit: bool,
    ) -> Option<EventRecord> {
        if matches!(event.kind, Kind::Invoke | Kind::Ok) || event.extra == confirmed(&event.extra) {
            return None;
        }

        let template = is_error(&event.error).then(|| Self::template(event));
        let message = template
            .filter(|it| !self.of_updates.contains(it))
            .map(|it| Value::text(&it));
        let is_explicit = message.as_ref().is_some_and(mentions_absence)
            || details(&event.extra).any(|(_, value)| mentions_absence(&value));
        let is_plausible =
            !only_explicit && !self.has_nil_reads && message.is_some_and(|it| !is_silence(&it));

        let value = match Class::of(&event.function) {
            Class::Read if is_explicit || is_plausible => hints.absent(),
            Class::Cas if is_explicit && !only_explicit => Value::Bool(false),
            _ => return None,
        };
        Some(EventRecord {
            kind: Kind::Ok,
            value,
            ..event.clone()
        })
    }
}
