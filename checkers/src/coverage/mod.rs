//! Decides whether a history has enough evidence for a pass: updates that took effect, and reads that could have
//! contradicted them.
//!
//! For example, `write 1` succeeds and `read` returns 1. Then 50 more writes succeed, and all later reads fail. That is
//! linearizable, but so would be a store that has lost those 50 writes.

mod accesses;
mod role;
mod transactions;

use std::hash::Hash;

use rustc_hash::FxHashMap;
use tribunal_histories::{EventRecord, Format, History, Kind, Process, Value, ValueId};

use self::accesses::{Accesses, Span};
use self::role::{Role, is_acknowledgement, keeps_initial, shows_update};
use self::transactions::Transactions;
use crate::entry::CheckerEntry;
use crate::first_reads;
use crate::plain::final_reads::is_marked;
use crate::request::CheckRequest;
use crate::transactions::{LISTS, REGISTERS};
use crate::verdict::{Answer, Verdict};
use crate::wording::count;

/// The plain checkers whose promise is that updates can be read in the end.
const DURABLE: [&str; 5] = ["set", "set-full", "pn-counter", "total-queue", "kafka"];

/// The other plain checkers that compare reads with updates.
const COMPARING: [&str; 2] = ["bank", "counter"];

/// The checkers whose operations are lists of steps.
const TRANSACTIONAL: [&str; 3] = [LISTS, REGISTERS, "multi-register"];

/// The plain checkers that skip a read of nil.
const SKIPPING_NIL: [&str; 3] = ["counter", "pn-counter", "set"];

/// Any history may end with a few updates that nobody reads.
const UNREAD_TAIL_MAX: u64 = 3;

/// The evidence about one object.
#[derive(Clone, Copy, Debug, Default)]
struct Object {
    accesses: Accesses,
    has_unknown_update: bool,
    /// True if a read returned something other than the initial state.
    has_changed: bool,
    has_returned_data: bool,
    /// True if the last successful read returned nil, although an earlier one returned data.
    has_vanished: bool,
    /// The updates that were acknowledged since the last successful read.
    unread: u64,
    /// Those of them that were followed by an unsuccessful read.
    unreadable: u64,
}

/// An operation that has ended.
struct Completion<'a> {
    function: &'a str,
    role: Role,
    kind: Kind,
    span: Span,
    input: &'a dyn Fn() -> Value,
    /// The result, unless it is nil or repeats the argument.
    output: Option<&'a dyn Fn() -> Value>,
}

/// The evidence in a history, whose objects have keys of the type `K`.
#[derive(Debug)]
pub struct Coverage<K = ValueId> {
    objects: FxHashMap<K, Object>,
    initial: Value,
    /// The objects with an initial value of their own, which a first read has shown.
    initials: FxHashMap<K, Value>,
    /// `None` unless the checker judges transactions.
    transactions: Option<Transactions>,
    /// True if the checker compares reads with updates. The others only need some success.
    compares: bool,
    is_durable: bool,
    /// True if the results of plain updates are checked, as the offsets of a log are.
    checks_updates: bool,
    is_untimed: bool,
    skips_nil: bool,
    /// True if a read of nil says nothing, as in Knossos.
    ignores_nil: bool,
    /// True if a final read succeeded. `None` if the history has no final reads.
    has_final_read: Option<bool>,
    operations: u64,
    successes: u64,
    updates: u64,
    /// True if an acknowledged update was not counted, because it left its object in the initial state.
    has_idle_update: bool,
    /// True if a read of nil after an update of its object was not counted.
    has_blind_read_of_update: bool,
}

impl<K: Hash + Eq> Coverage<K> {
    fn new(request: &CheckRequest, origin: Format) -> Self {
        let entry = CheckerEntry::named(&request.checker);
        let name = entry.map_or("", |entry| entry.name);
        let is_durable = DURABLE.contains(&name);
        // Every reply of etcd has a revision, so every request observes.
        let is_model = entry.is_some_and(|entry| entry.is_linearizability) && name != "etcd";

        Self {
            objects: FxHashMap::default(),
            initial: request.initial(),
            initials: FxHashMap::default(),
            transactions: TRANSACTIONAL.contains(&name).then(Transactions::default),
            compares: is_model || is_durable || COMPARING.contains(&name),
            is_durable,
            checks_updates: is_model,
            is_untimed: request.untimed,
            skips_nil: SKIPPING_NIL.contains(&name)
                && (!origin.is_from_jepsen() || request.nil_read.is_some())
                && request.nil_read != Some(crate::NilRead::Unconstrained),
            ignores_nil: is_model && request.nil_read == Some(crate::NilRead::Unconstrained),
            has_final_read: None,
            operations: 0,
            successes: 0,
            updates: 0,
            has_idle_update: false,
            has_blind_read_of_update: false,
        }
    }

    fn add(&mut self, key: K, operation: &Completion<'_>) {
        let is_ok = operation.kind == Kind::Ok;
        self.operations += 1;
        self.successes += u64::from(is_ok);
        self.add_steps(operation);
        if !self.compares {
            return;
        }

        let has_result = || {
            operation
                .output
                .is_some_and(|output| !is_acknowledgement(&output()))
        };
        let role = match operation.role {
            Role::Transaction => Role::of_steps(&(operation.input)()),
            Role::Write if is_ok && self.checks_updates && has_result() => Role::Both,
            Role::Both
                if operation
                    .output
                    .is_some_and(|output| output() == Value::Bool(false)) =>
            {
                Role::Read
            }
            role => role,
        };
        let is_blind = self.ignores_nil
            && is_ok
            && operation.output.is_none()
            && matches!(operation.function, "read" | "r" | "get");
        if is_blind {
            self.has_blind_read_of_update |= self
                .objects
                .get(&key)
                .is_some_and(|it| it.accesses.has_update());
            return;
        }

        let initial = self.initials.get(&key).unwrap_or(&self.initial);
        let object = self.objects.entry(key).or_default();

        if matches!(role, Role::Write | Role::Both) {
            let is_idle = !object.accesses.has_update()
                && !object.has_unknown_update
                && keeps_initial(operation.function, &(operation.input)(), initial);
            self.has_idle_update |= is_idle && is_ok;
            object.has_unknown_update |= !is_idle && operation.kind == Kind::Info;
            if is_ok && !is_idle {
                self.updates += 1;
                object.unread += 1;
                object.accesses.add_update(operation.span);
            }
        }

        match role {
            Role::Read | Role::Both if is_ok => {
                object.accesses.add_read(operation.span);
                object.has_vanished = object.has_returned_data && operation.output.is_none();
                object.has_returned_data |= operation.output.is_some();
                (object.unread, object.unreadable) = (0, 0);
                object.has_changed |= !object.accesses.has_update()
                    && operation
                        .output
                        .is_some_and(|output| shows_update(&output(), initial));
            }
            Role::Read => object.unreadable = object.unread,
            _ => {}
        }
    }

    fn add_steps(&mut self, operation: &Completion<'_>) {
        let Some(transactions) = self.transactions.as_mut().filter(|it| !it.is_sufficient()) else {
            return;
        };

        let steps = operation.output.unwrap_or(operation.input)();
        transactions.add(operation.kind, operation.span, &steps, &self.initial);
    }

    fn sum(&self, part: fn(&Object) -> u64) -> u64 {
        self.objects.values().map(part).sum()
    }

    /// Returns whether the history is only an example of a format: a single update of an object, perhaps with a read of
    /// nil that the user has said to ignore.
    fn is_example(&self) -> bool {
        let reads = u64::from(self.has_blind_read_of_update);
        self.checks_updates && self.updates == 1 && self.operations == 1 + reads
    }

    fn is_most(&self, updates: u64) -> bool {
        !self.is_untimed && updates > UNREAD_TAIL_MAX && 2 * updates > self.updates
    }

    /// Describes the updates that no read followed, if they are the majority.
    pub fn unread(&self) -> Option<String> {
        if self.is_example() {
            return Some(
                "the history has no reads, so it cannot show that an update is lost".to_owned(),
            );
        }

        let unread = self.sum(|object| object.unread);
        self.is_most(unread).then(|| {
            let updates = count(self.updates, "acknowledged update");
            format!("{unread} of {updates} were not followed by a successful read")
        })
    }

    /// Describes the objects that were updated, but whose reads all failed.
    pub fn unreadable(&self) -> Option<String> {
        let keys = self.sum(|it| u64::from(it.unreadable > 0 && !it.accesses.has_read()));
        (keys > 0).then(|| format!("{} had updates, but no successful read", count(keys, "key")))
    }

    /// Says which evidence is missing.
    fn gap(&self) -> Option<String> {
        let is_tested = |object: &Object| {
            object.accesses.is_update_read(self.is_untimed)
                || object.has_unknown_update && object.has_changed
        };

        let transactions = self.transactions.as_ref();
        let of_transactions = transactions.and_then(|it| it.gap(self.is_untimed));

        let why = if self.successes == 0 {
            "no operation succeeded, so nothing was tested; check that the clients reach the system"
        } else if self.is_example() {
            return None;
        } else if let Some(why) = of_transactions {
            why
        } else if !self.compares {
            return None;
        } else if self.has_final_read == Some(false) {
            "no final read succeeded, so updates may be lost; repeat the final reads until they succeed"
        } else if self.skips_nil && self.objects.values().any(|it| it.has_vanished) {
            "the last read found nothing, so all updates may be lost; record an absent counter as 0, and an absent set as []"
        } else if self.objects.values().any(is_tested) {
            let matters = self.is_durable || self.is_most(self.sum(|object| object.unreadable));
            let unread = self.unread().filter(|_| matters)?;
            return Some(format!(
                "{unread}, so they may be lost; end the test with reads that succeed"
            ));
        } else if self.updates == 0 && self.has_idle_update {
            "no update changed the initial state, so the reads had nothing to contradict; write other values"
        } else if self.updates == 0 {
            "no update succeeded, so the reads had nothing to contradict; record updates that succeed"
        } else if self.has_blind_read_of_update {
            "the reads after updates returned only nil, which says nothing; if it means that the value was missing, add `--nil-read absent`"
        } else {
            "no update was followed by a successful read of its object, so all may be lost; record reads that succeed"
        };
        Some(why.to_owned())
    }

    /// Makes a valid verdict unknown if evidence is missing.
    pub fn qualify(&self, verdict: Verdict) -> Verdict {
        match self.gap().filter(|_| verdict.answer() == Answer::Valid) {
            Some(why) => Verdict::unknown(verdict.checker, why, Vec::new())
                .with_statistics(verdict.statistics),
            None => verdict,
        }
    }
}

impl Coverage {
    /// Collects the evidence of a whole history.
    pub fn of(history: &History, request: &CheckRequest, origin: Format) -> Self {
        let mut coverage = Self::new(request, origin);
        coverage.is_untimed |= history.is_untimed();
        let roles = Vec::from_iter(history.functions().iter().map(|name| Role::of(name)));
        let first_read = Process::named(first_reads::PROCESS);

        for (position, event) in history.events().iter().enumerate() {
            let (invoked, kind) = match (event.kind, history.pair(position)) {
                (Kind::Invoke, None) => (position, Kind::Info),
                (Kind::Invoke, Some(_)) | (_, None) => continue,
                (kind, Some(invoked)) => (invoked, kind),
            };
            let Some(operation) = history.operation(invoked) else {
                continue;
            };

            if operation.process == first_read {
                let initial = history.value(operation.input);
                coverage.initials.insert(operation.key, initial);
                continue;
            }

            let role = roles[operation.function.number()];
            let is_final = || {
                history.function(operation.function).starts_with("final-")
                    || is_marked(history, &operation)
            };
            if coverage.is_durable && role == Role::Read && is_final() {
                coverage.has_final_read = coverage.has_final_read.max(Some(kind == Kind::Ok));
            }

            let has_result = !operation.output.is_nil()
                && (role == Role::Read || operation.output != operation.input);
            let output = || history.value(operation.output);
            let completion = Completion {
                function: history.function(operation.function),
                role,
                kind,
                span: Span {
                    invoked,
                    returned: position,
                },
                input: &|| history.value(operation.input),
                output: has_result.then_some(&output),
            };
            coverage.add(operation.key, &completion);
        }
        coverage
    }
}

/// Collects the evidence of a history while it grows.
#[derive(Debug)]
pub struct GrowingCoverage {
    coverage: Coverage<Value>,
    in_flight: FxHashMap<Process, (usize, EventRecord)>,
    position: usize,
}

impl GrowingCoverage {
    /// Starts without events.
    pub fn new(request: &CheckRequest, origin: Format) -> Self {
        Self {
            coverage: Coverage::new(request, origin),
            in_flight: FxHashMap::default(),
            position: 0,
        }
    }

    /// Adds the next event.
    pub fn event(&mut self, event: &EventRecord) {
        self.position += 1;
        if event.kind == Kind::Invoke && event.process != Process::Nemesis {
            self.in_flight
                .insert(event.process, (self.position, event.clone()));
            return;
        }
        let Some((invoked, call)) = self.in_flight.remove(&event.process) else {
            return;
        };

        let role = Role::of(&event.function);
        let has_result = !event.value.is_nil() && (role == Role::Read || event.value != call.value);
        let output = || event.value.clone();
        let completion = Completion {
            function: &event.function,
            role,
            kind: event.kind,
            span: Span {
                invoked,
                returned: self.position,
            },
            input: &|| call.value.clone(),
            output: has_result.then_some(&output),
        };
        self.coverage.add(call.key.clone(), &completion);
    }

    /// Ends the history. Operations in flight have an unknown outcome.
    pub fn finish(&mut self) -> &Coverage<Value> {
        for (_, call) in Vec::from_iter(self.in_flight.values().cloned()) {
            self.event(&EventRecord {
                kind: Kind::Info,
                ..call
            });
        }
        &self.coverage
    }
}
