//! The state of etcd, and how requests change it.

use tribunal_histories::{SortedMap, SortedSet};

use super::requests::{
    Content, EtcdCondition, EtcdRequest, EtcdResult, EtcdStep, KeyRange, Rejection, ReturnedKey,
};

/// A key in the store.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct EtcdKey {
    pub(super) content: Content,
    pub(super) revision: i64,
    pub(super) version: i64,
    /// 0 without a lease.
    pub(super) lease: i64,
}

/// The state of the store. The search copies and hashes it at each step, so its maps are flat.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EtcdState {
    pub(super) revision: i64,
    /// The revision of the last compaction. At first it is -1, because etcd accepts a compaction to 0.
    compacted: i64,
    pub(super) keys: SortedMap<String, EtcdKey>,
    leases: SortedSet<i64>,
}

impl EtcdState {
    pub(super) fn new() -> Self {
        Self {
            revision: 1,
            compacted: -1,
            keys: SortedMap::new(),
            leases: SortedSet::new(),
        }
    }

    /// Returns why the store refuses the revision in a request, if it does.
    pub(super) fn rejection(&self, request: &EtcdRequest) -> Option<Rejection> {
        match *request {
            EtcdRequest::Range(_, 0) => None,
            EtcdRequest::Range(_, revision) if revision < self.compacted => {
                Some(Rejection::Compacted)
            }
            EtcdRequest::Compact(revision) if revision <= self.compacted => {
                Some(Rejection::Compacted)
            }
            EtcdRequest::Range(_, revision)
            | EtcdRequest::Compact(revision)
            | EtcdRequest::Reached(revision)
                if revision > self.revision =>
            {
                Some(Rejection::Future)
            }
            _ => None,
        }
    }

    /// Lists the keys that the last revision has changed, given the state before it. A deleted key has no entry.
    pub(super) fn changes<'a>(
        &'a self,
        before: &'a Self,
    ) -> impl Iterator<Item = (&'a String, Option<&'a EtcdKey>)> {
        let put = self
            .keys
            .iter()
            .filter(|(_, entry)| entry.revision == self.revision);
        let deleted = before
            .keys
            .keys()
            .filter(|key| !self.keys.contains_key(*key));
        put.map(|(key, entry)| (key, Some(entry)))
            .chain(deleted.map(|key| (key, None)))
    }

    pub(super) fn range(&self, range: &KeyRange) -> EtcdResult {
        let returned = |(key, entry): (&String, &EtcdKey)| ReturnedKey {
            key: key.clone(),
            content: if range.keys_only {
                Content::default()
            } else {
                entry.content.clone()
            },
            revision: entry.revision,
            version: entry.version,
        };
        let is_asked = |(key, _): &(&String, &EtcdKey)| range.contains(key);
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
    pub(super) fn take(&mut self, step: &EtcdStep, changes: &mut bool) -> EtcdResult {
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

    pub(super) fn holds(&self, condition: &EtcdCondition) -> bool {
        let entry = self.keys.get(&condition.key);
        match condition.version {
            0 => entry.map_or(0, |entry| entry.revision) == condition.revision,
            version => entry.map_or(0, |entry| entry.version) == version,
        }
    }

    /// Processes a request that is not rejected. Returns whether a condition did not hold, and the result of each step.
    pub(super) fn request(&mut self, request: &EtcdRequest) -> (bool, Vec<EtcdResult>) {
        let mut changes = false;
        let (failure, results) = match request {
            EtcdRequest::Range(range, _) => (false, vec![self.range(range)]),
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
                self.keys
                    .retain(|_, entry| entry.lease == 0 || entry.lease != *lease);
                self.leases.remove(lease);
                changes = self.keys.len() < before;
                (false, Vec::new())
            }
            EtcdRequest::Compact(revision) => {
                self.compacted = *revision;
                (false, Vec::new())
            }
            EtcdRequest::Defragment | EtcdRequest::Reached(_) => (false, Vec::new()),
        };

        // A request makes only one revision, however many keys it changes.
        self.revision += i64::from(changes);
        (failure, results)
    }
}
