//! The whole of etcd, as its robustness tests record it: keys with revisions, transactions and leases.
//!
//! ```text
//! revision 7, a = "x" (revision 4)
//! txn [if a has revision 4: put a "y"] → succeeded, revision 8
//! range a → [a = "y", revision 8], revision 8
//! ```
//!
//! Every change has a revision, which the response contains. So the order of almost all changes is known.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_histories::Value;

use super::{Misfit, Model, Recorded, Semantics, Shape};

/// Returns a field of a structure, or nil if there is none.
fn field<'a>(of: &'a Value, name: &str) -> &'a Value {
    let fields = match of {
        Value::Map(fields) => &fields[..],
        _ => &[],
    };
    let found = fields.iter().find(|(key, _)| key.as_name() == Some(name));
    found.map_or(&Value::Nil, |(_, value)| value)
}

/// Returns the number in a field, or 0 if there is none.
fn number(of: &Value, name: &str) -> i64 {
    field(of, name).as_int().unwrap_or(0)
}

fn text(of: &Value, name: &str) -> String {
    field(of, name).as_name().unwrap_or_default().to_owned()
}

fn items<'a>(of: &'a Value, name: &str) -> &'a [Value] {
    field(of, name).as_items().unwrap_or_default()
}

/// The text of a value, or its hash if it is long.
type Content = (String, i64);

fn content(value: &Value) -> Content {
    (text(value, "Value"), number(value, "Hash"))
}

/// The keys of a request: a single one, or a range.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct KeyRange {
    start: String,
    /// The end of the range; empty for a single key.
    end: String,
    /// The most keys to return; 0 for all.
    limit: i64,
}

impl KeyRange {
    fn of(value: &Value) -> Self {
        Self {
            start: text(value, "Start"),
            end: text(value, "End"),
            limit: number(value, "Limit"),
        }
    }
}

/// A step of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum EtcdStep {
    /// Reads.
    Range(KeyRange),
    /// Puts a value, with a lease unless that is 0.
    Put(String, Content, i64),
    /// Deletes a key.
    Delete(String),
}

impl EtcdStep {
    fn of(value: &Value) -> Option<Self> {
        Some(match field(value, "Type").as_name()? {
            "range-operation" => Self::Range(KeyRange::of(field(value, "Range"))),
            "put-operation" => {
                let put = field(value, "Put");
                let lease = number(put, "LeaseID");
                Self::Put(text(put, "Key"), content(field(put, "Value")), lease)
            }
            "delete-operation" => Self::Delete(text(field(value, "Delete"), "Key")),
            _ => return None,
        })
    }
}

/// A condition of a transaction: the revision of the key's last change, or the number of its changes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct EtcdCondition {
    key: String,
    revision: i64,
    /// The number of changes; 0 if the revision is compared.
    version: i64,
}

/// A request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum EtcdRequest {
    /// Reads.
    Range(KeyRange),
    /// If all conditions hold, takes the first steps, otherwise the others.
    Txn(Vec<EtcdCondition>, Vec<EtcdStep>, Vec<EtcdStep>),
    /// Creates a lease.
    Grant(i64),
    /// Revokes a lease, which deletes its keys.
    Revoke(i64),
    /// Changes nothing that clients see.
    Maintenance,
}

impl EtcdRequest {
    /// Parses the request in a report. Returns `None` if etcd's tests never send such a request.
    fn of(value: &Value) -> Option<Self> {
        Some(match field(value, "Type").as_name()? {
            "range" => Self::Range(KeyRange::of(field(value, "Range"))),
            "txn" => {
                let txn = field(value, "Txn");
                let condition = |condition: &Value| EtcdCondition {
                    key: text(condition, "Key"),
                    revision: number(condition, "ExpectedRevision"),
                    version: number(condition, "ExpectedVersion"),
                };
                let steps = |name| {
                    items(txn, name)
                        .iter()
                        .map(EtcdStep::of)
                        .collect::<Option<_>>()
                };
                Self::Txn(
                    items(txn, "Conditions").iter().map(condition).collect(),
                    steps("OperationsOnSuccess")?,
                    steps("OperationsOnFailure")?,
                )
            }
            "leaseGrant" => Self::Grant(number(field(value, "LeaseGrant"), "LeaseID")),
            "leaseRevoke" => Self::Revoke(number(field(value, "LeaseRevoke"), "LeaseID")),
            // These have no effect on reads of the latest revision.
            "defragment" | "compact" => Self::Maintenance,
            _ => return None,
        })
    }
}

/// A key with its value, as in a response.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ReturnedKey {
    key: String,
    content: Content,
    revision: i64,
    /// 0 in reports of older tests, which do not have it.
    version: i64,
}

/// The result of a step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct EtcdResult {
    keys: Vec<ReturnedKey>,
    /// The number of existing keys, which may be more than were returned.
    count: i64,
    deleted: i64,
}

impl EtcdResult {
    fn of(value: &Value) -> Self {
        let key = |entry: &Value| ReturnedKey {
            key: text(entry, "Key"),
            content: content(field(entry, "Value")),
            revision: number(entry, "ModRevision"),
            version: number(entry, "Version"),
        };
        Self {
            keys: items(value, "KVs").iter().map(key).collect(),
            count: number(value, "Count"),
            deleted: number(value, "Deleted"),
        }
    }

    /// Returns whether this result of the model matches that of a response.
    fn is_seen_as(&self, seen: &Self) -> bool {
        let is_same = |(own, seen): (&ReturnedKey, &ReturnedKey)| {
            let version = if seen.version == 0 { 0 } else { own.version };
            ReturnedKey {
                version,
                ..own.clone()
            } == *seen
        };
        self.count == seen.count
            && self.deleted == seen.deleted
            && self.keys.len() == seen.keys.len()
            && self.keys.iter().zip(&seen.keys).all(is_same)
    }
}

/// What is known of a response.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum EtcdResponse {
    /// Nothing.
    Unknown,
    /// Only the revision of the store after the request.
    Revision(i64),
    /// Everything.
    Whole {
        /// The revision of the store after the request.
        revision: i64,
        /// True if a condition did not hold.
        failure: bool,
        /// The result of each step.
        results: Vec<EtcdResult>,
    },
}

impl EtcdResponse {
    fn of(request: &EtcdRequest, value: &Value) -> Self {
        let is_true = |name| *field(value, name) == Value::Bool(true);

        // The client got no answer, but the tests found the request in the log of a member, usually with its revision.
        if is_true("Persisted") {
            return match number(value, "PersistedRevision") {
                0 => Self::Unknown,
                revision => Self::Revision(revision),
            };
        }

        let revision = number(value, "Revision");
        // The response was lost, except for its revision.
        if is_true("PartialResponse") {
            return Self::Revision(revision);
        }

        let txn = field(value, "Txn");
        Self::Whole {
            revision,
            failure: *field(txn, "Failure") == Value::Bool(true),
            results: match request {
                EtcdRequest::Range(_) => vec![EtcdResult::of(field(value, "Range"))],
                _ => items(txn, "Results").iter().map(EtcdResult::of).collect(),
            },
        }
    }
}

/// A request with its response.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EtcdOp {
    request: EtcdRequest,
    response: EtcdResponse,
}

/// A key in the store.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct EtcdKey {
    content: Content,
    revision: i64,
    version: i64,
    /// 0 without a lease.
    lease: i64,
}

/// The state of the store.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EtcdState {
    revision: i64,
    keys: BTreeMap<String, EtcdKey>,
    leases: BTreeSet<i64>,
}

impl EtcdState {
    fn range(&self, range: &KeyRange) -> EtcdResult {
        let returned = |(key, entry): (&String, &EtcdKey)| ReturnedKey {
            key: key.clone(),
            content: entry.content.clone(),
            revision: entry.revision,
            version: entry.version,
        };
        let is_asked = |(key, _): &(&String, &EtcdKey)| match range.end.is_empty() {
            true => **key == range.start,
            false => **key >= range.start && **key < range.end,
        };
        let mut keys: Vec<_> = self.keys.iter().filter(is_asked).map(returned).collect();

        // etcd counts all keys in the range, including those beyond the limit.
        let count = i64::try_from(keys.len()).unwrap_or(i64::MAX);
        if range.limit > 0 {
            keys.truncate(usize::try_from(range.limit).unwrap_or(usize::MAX));
        }

        EtcdResult {
            keys,
            count,
            deleted: 0,
        }
    }

    /// Takes a step of a transaction. Sets `changes` if it changes the store.
    fn take(&mut self, step: &EtcdStep, changes: &mut bool) -> EtcdResult {
        let next = self.revision + 1;
        match step {
            EtcdStep::Range(range) => return self.range(range),
            EtcdStep::Put(key, content, lease) => {
                // etcd rejects a put with an expired lease, and continues with the next step.
                if *lease != 0 && !self.leases.contains(lease) {
                    return EtcdResult::default();
                }
                // The version counts the changes of this key since it was created, and the revision those of the whole
                // store.
                let version = self.keys.get(key).map_or(0, |entry| entry.version);
                let entry = EtcdKey {
                    content: content.clone(),
                    revision: next,
                    version: version + 1,
                    lease: *lease,
                };
                self.keys.insert(key.clone(), entry);
                *changes = true;
            }
            EtcdStep::Delete(key) => {
                if self.keys.remove(key).is_some() {
                    *changes = true;
                    return EtcdResult {
                        deleted: 1,
                        ..EtcdResult::default()
                    };
                }
            }
        }
        EtcdResult::default()
    }

    fn holds(&self, condition: &EtcdCondition) -> bool {
        let entry = self.keys.get(&condition.key);
        match condition.version {
            0 => entry.map_or(0, |entry| entry.revision) == condition.revision,
            version => entry.map_or(0, |entry| entry.version) == version,
        }
    }

    /// Processes a request. Returns whether a condition did not hold, and the result of each step.
    fn request(&mut self, request: &EtcdRequest) -> (bool, Vec<EtcdResult>) {
        let mut changes = false;
        let (failure, results) = match request {
            EtcdRequest::Range(range) => (false, vec![self.range(range)]),
            EtcdRequest::Txn(conditions, succeeds, fails) => {
                let failure = !conditions.iter().all(|condition| self.holds(condition));
                let steps = if failure { fails } else { succeeds };
                let results = steps.iter().map(|step| self.take(step, &mut changes));
                (failure, results.collect())
            }
            EtcdRequest::Grant(lease) => {
                self.leases.insert(*lease);
                (false, Vec::new())
            }
            EtcdRequest::Revoke(lease) => {
                let before = self.keys.len();
                self.keys.retain(|_, entry| entry.lease != *lease);
                self.leases.remove(lease);
                changes = self.keys.len() < before;
                (false, Vec::new())
            }
            EtcdRequest::Maintenance => (false, Vec::new()),
        };

        // A request makes only one revision, however many keys it changes.
        self.revision += i64::from(changes);
        (failure, results)
    }
}

/// A read of an earlier revision.
#[derive(Clone, Debug)]
pub(crate) struct PastRead {
    pub(crate) revision: i64,
    range: KeyRange,
    found: EtcdResult,
}

impl PastRead {
    /// Parses a request as a read of an earlier revision, if it is one and was answered.
    pub(crate) fn of(request: &Value, response: &Value) -> Option<Self> {
        let (range, found) = (field(request, "Range"), field(response, "Range"));
        let revision = number(range, "Revision");
        let is_answered = !found.is_nil() && text(response, "ClientError").is_empty();
        (revision != 0 && is_answered).then(|| Self {
            revision,
            range: KeyRange::of(range),
            found: EtcdResult::of(found),
        })
    }

    /// Returns whether the result matches the store at that revision.
    pub(crate) fn is_right(&self, state: &EtcdState) -> bool {
        state.range(&self.range).is_seen_as(&self.found)
    }
}

impl EtcdState {
    /// Returns the current revision.
    pub(crate) fn revision(&self) -> i64 {
        self.revision
    }
}

/// A field that is added to requests without an answer: the revision that the request made, or 0 if it had no effect
/// that anybody saw.
pub(crate) const MADE: &str = "made";

/// Lists the values that a request writes.
pub(crate) fn puts(request: &Value) -> Vec<(String, (String, i64))> {
    let Some(EtcdRequest::Txn(_, succeeds, fails)) = EtcdRequest::of(request) else {
        return Vec::new();
    };
    let put = |step| match step {
        EtcdStep::Put(key, content, _) => Some((key, content)),
        EtcdStep::Range(_) | EtcdStep::Delete(_) => None,
    };
    succeeds.into_iter().chain(fails).filter_map(put).collect()
}

/// A revision, with the key and the value that were written in it.
type Put = (i64, (String, (String, i64)));

/// Lists the values in a response, each with the revision in which it was written.
pub(crate) fn seen(response: &Value) -> Vec<Put> {
    let txn = items(field(response, "Txn"), "Results");
    let results = [field(response, "Range")].into_iter().chain(txn);
    let keys = results.flat_map(|result| items(result, "KVs"));
    keys.map(|entry| {
        let value = (text(entry, "Key"), content(field(entry, "Value")));
        (number(entry, "ModRevision"), value)
    })
    .collect()
}

/// Returns whether a request certainly changed the store, according to its response.
pub(crate) fn changed(request: &Value, response: &Value) -> bool {
    let Some(EtcdRequest::Txn(_, succeeds, fails)) = EtcdRequest::of(request) else {
        return false;
    };
    let txn = field(response, "Txn");
    let steps = match field(txn, "Failure") {
        Value::Bool(true) => fails,
        _ => succeeds,
    };
    let results = items(txn, "Results").iter();
    steps.iter().zip(results).any(|(step, result)| match step {
        EtcdStep::Range(_) => false,
        EtcdStep::Put(..) => true,
        EtcdStep::Delete(_) => number(result, "Deleted") > 0,
    })
}

/// Returns the revision in a response, or 0 if there is none. Also returns whether the request may have changed the
/// store.
pub(crate) fn revision_told(request: &Value, response: &Value) -> (i64, bool) {
    let reads = |step: &EtcdStep| matches!(step, EtcdStep::Range(_));
    let may_change = match EtcdRequest::of(request) {
        Some(EtcdRequest::Txn(_, succeeds, fails)) => !succeeds.iter().chain(&fails).all(reads),
        Some(EtcdRequest::Revoke(_)) => true,
        _ => false,
    };
    (number(response, "Revision"), may_change)
}

/// The whole store, as a single object.
#[derive(Clone, Debug)]
pub struct Etcd;

impl Model for Etcd {
    const NAME: &'static str = "etcd";
    const ABOUT: &'static str = "The reports of etcd's robustness tests (client-*/operations.json): keys with \
                                 revisions, transactions with conditions, and leases. The store is empty at the start, \
                                 at revision 1.";
    const OPERATIONS: &'static [Shape] = &[Shape::new(
        &[
            "get",
            "put",
            "delete",
            "range",
            "txn",
            "leaseGrant",
            "leaseRevoke",
            "defragment",
            "compact",
        ],
        "request",
        "response",
    )];

    type State = EtcdState;
    type Op = EtcdOp;

    fn new(initial: &Value, _: Semantics) -> Result<Self, &'static str> {
        match initial {
            Value::Nil => Ok(Self),
            _ => Err("none: the store starts empty"),
        }
    }

    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<EtcdOp>, Misfit> {
        let asks_past = number(field(&recorded.input, "Range"), "Revision") != 0;
        let request = EtcdRequest::of(&recorded.input).ok_or(Misfit::Input)?;
        let response = recorded.output.as_ref();
        // An error of the client, such as a compacted revision, says nothing about the store.
        let is_own = response.is_some_and(|response| !text(response, "ClientError").is_empty());
        if asks_past || is_own || request == EtcdRequest::Maintenance {
            return Ok(None);
        }
        let response = match (response, field(&recorded.input, MADE)) {
            (Some(response), _) => EtcdResponse::of(&request, response),
            (None, Value::Int(0)) => return Ok(None),
            (None, Value::Int(revision)) => EtcdResponse::Revision(*revision),
            (None, _) => EtcdResponse::Unknown,
        };
        let is_idle = matches!(request, EtcdRequest::Range(_)) && response == EtcdResponse::Unknown;
        Ok((!is_idle).then_some(EtcdOp { request, response }))
    }

    /// Parses a transaction whose condition did not hold, like any other.
    fn failed(&self, recorded: &Recorded<'_>) -> Result<Option<EtcdOp>, Misfit> {
        match &recorded.output {
            None | Some(Value::Nil) => Ok(None),
            Some(_) => self.operation(recorded),
        }
    }

    fn initial(&self) -> EtcdState {
        EtcdState {
            revision: 1,
            keys: BTreeMap::new(),
            leases: BTreeSet::new(),
        }
    }

    fn step(&self, state: &EtcdState, op: &EtcdOp) -> Option<EtcdState> {
        // The revision alone excludes most orders: a change increases it by one, and everything else leaves it.
        if let EtcdResponse::Revision(revision) | EtcdResponse::Whole { revision, .. } =
            &op.response
            && *revision != state.revision
            && *revision != state.revision + 1
        {
            return None;
        }

        let mut after = state.clone();
        let (failure, results) = after.request(&op.request);
        let is_right = match &op.response {
            EtcdResponse::Unknown => true,
            EtcdResponse::Revision(revision) => after.revision == *revision,
            EtcdResponse::Whole {
                revision,
                failure: seen_failure,
                results: seen,
            } => {
                after.revision == *revision
                    && failure == *seen_failure
                    && results.len() == seen.len()
                    && results
                        .iter()
                        .zip(seen)
                        .all(|(own, seen)| own.is_seen_as(seen))
            }
        };
        is_right.then_some(after)
    }

    fn observes_only(&self, op: &EtcdOp) -> bool {
        let reads = |step: &EtcdStep| matches!(step, EtcdStep::Range(_));
        match &op.request {
            EtcdRequest::Range(_) | EtcdRequest::Maintenance => true,
            EtcdRequest::Txn(_, succeeds, fails) => succeeds.iter().chain(fails).all(reads),
            EtcdRequest::Grant(_) | EtcdRequest::Revoke(_) => false,
        }
    }

    fn bytes(&self, state: &EtcdState) -> usize {
        size_of_val(state) + state.keys.len() * (size_of::<(String, EtcdKey)>() + 32)
    }
}
