//! Watches, and the guarantees that etcd gives for them: <https://etcd.io/docs/v3.6/learning/api_guarantees/>.
//!
//! For example, a watch of the prefix `a` from revision 2 has delivered events at the revisions 3 and 6. Then these two
//! revisions must have made exactly those changes, and the revisions 2, 4 and 5 must have changed no key that begins
//! with `a`.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use tribunal_histories::Value;

use super::requests::{Content, content, field, is_set, items, number, text};
use super::store::{EtcdKey, EtcdState};

/// A change of a key that a watch has delivered.
#[derive(Clone, Debug)]
pub(super) struct WatchEvent {
    pub(super) revision: i64,
    pub(super) key: String,
    /// The new value; `None` if the key was deleted.
    pub(super) content: Option<Content>,
    /// `None` in older reports, which do not record it.
    is_create: Option<bool>,
    /// The value, the revision and the version before the change, if they were delivered.
    pub(super) previous: Option<(Content, i64, i64)>,
}

impl WatchEvent {
    fn of(event: &Value, marks_creations: bool) -> Self {
        let is_delete = text(event, "Type") == "delete-operation";
        let previous = Some(field(event, "PrevValue")).filter(|previous| !previous.is_nil());
        Self {
            revision: number(event, "Revision"),
            key: text(event, "Key"),
            content: (!is_delete).then(|| content(field(event, "Value"))),
            is_create: marks_creations.then(|| is_set(event, "IsCreate")),
            previous: previous.map(|it| {
                (
                    content(field(it, "Value")),
                    number(it, "ModRevision"),
                    number(it, "Version"),
                )
            }),
        }
    }

    /// Returns whether it describes the change from one entry to another.
    fn is_of(&self, before: Option<&EtcdKey>, after: Option<&EtcdKey>) -> bool {
        // After a compaction, etcd may leave out the previous value.
        let has_previous = |(content, revision, version): &(Content, i64, i64)| {
            before.is_some_and(|it| {
                (&it.content, it.revision) == (content, *revision)
                    && [0, it.version].contains(version)
            })
        };
        self.content.as_ref() == after.map(|entry| &entry.content)
            && self
                .is_create
                .is_none_or(|is_create| is_create == before.is_none())
            && self.previous.as_ref().is_none_or(has_previous)
    }
}

/// A watch with everything that it has delivered.
#[derive(Clone, Debug)]
pub(crate) struct Watch {
    key: String,
    is_prefix: bool,
    pub(super) events: Vec<WatchEvent>,
    /// The revisions of which it has delivered all changes.
    pub(super) revisions: RangeInclusive<i64>,
}

impl Watch {
    /// Returns whether a watch has the field `IsCreate`. If one in a report does, a missing field means false.
    pub(crate) fn marks_creations(watch: &Value) -> bool {
        let mut events = items(watch, "Responses")
            .iter()
            .flat_map(|response| items(response, "Events"));
        events.any(|event| !field(event, "IsCreate").is_nil())
    }

    /// Parses a watch of a report.
    ///
    /// # Errors
    /// The guarantee that its responses violate by themselves, and how.
    pub(crate) fn of(watch: &Value, marks_creations: bool) -> Result<Self, String> {
        let request = field(watch, "Request");
        let mut parsed = Self {
            key: text(request, "Key"),
            is_prefix: is_set(request, "WithPrefix"),
            events: Vec::new(),
            revisions: RangeInclusive::new(1, 0),
        };
        let mut first = Some(number(request, "Revision")).filter(|revision| *revision > 0);
        let mut progress = 0;
        let mut delivered = BTreeSet::new();

        for response in items(watch, "Responses") {
            let before = parsed.events.last().map(|event| event.revision);
            for event in items(response, "Events") {
                let event = WatchEvent::of(event, marks_creations);
                let (key, revision) = (&event.key, event.revision);
                let last = parsed.last_event();
                let first = *first.get_or_insert(revision);
                let (guarantee, how) = if !parsed.matches(key) {
                    ("filtered", "for a key that it does not watch".to_owned())
                } else if revision < last {
                    ("ordered", format!("after revision {last}"))
                } else if !delivered.insert((revision, key.clone())) {
                    ("unique", "twice".to_owned())
                } else if before == Some(revision) {
                    (
                        "atomic",
                        "apart from other changes of that revision".to_owned(),
                    )
                } else if revision <= progress {
                    (
                        "bookmarkable",
                        format!("after a progress notification for revision {progress}"),
                    )
                } else if revision < first.max(2) {
                    (
                        "resumable",
                        format!(
                            "although its first change can be at revision {}",
                            first.max(2)
                        ),
                    )
                } else {
                    parsed.events.push(event);
                    continue;
                };
                return Err(format!(
                    "is not {guarantee}: it delivered the change of {key:?} at revision {revision} {how}"
                ));
            }

            if is_set(response, "IsProgressNotify") {
                let revision = number(response, "Revision");
                let last = parsed.last_event().max(progress);
                if revision < last {
                    return Err(format!(
                        "is not bookmarkable: it reported progress to revision {revision} after revision {last}"
                    ));
                }
                first.get_or_insert(revision.saturating_add(1));
                progress = revision;
            }
        }

        let last = parsed.last_event().max(progress);
        parsed.revisions = first.unwrap_or(1)..=last;
        Ok(parsed)
    }

    fn matches(&self, key: &str) -> bool {
        if self.is_prefix {
            key.starts_with(&self.key)
        } else {
            key == self.key
        }
    }

    /// Returns the last revision of which it has delivered an event, or 0.
    pub(crate) fn last_event(&self) -> i64 {
        self.events.last().map_or(0, |event| event.revision)
    }

    /// Returns whether it has delivered exactly the changes of a revision, if it covers that revision.
    pub(crate) fn agrees(&self, before: &EtcdState, after: &EtcdState) -> bool {
        if !self.revisions.contains(&after.revision) {
            return true;
        }
        let start = self
            .events
            .partition_point(|event| event.revision < after.revision);
        let events = self.events[start..]
            .iter()
            .take_while(|event| event.revision == after.revision);
        let mut changes = after
            .changes(before)
            .into_iter()
            .filter(|(key, _)| self.matches(key));

        let mut count = 0;
        let are_delivered = changes.all(|(key, entry)| {
            count += 1;
            events
                .clone()
                .any(|event| event.key == key && event.is_of(before.get(&key), entry))
        });
        are_delivered && count == events.count()
    }
}
