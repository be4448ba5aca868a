//! Compact records of operations: what they do, in terms that several models share, with numbers for values.

use tribunal_histories::ValueId;

/// The position of an event that never comes.
pub(crate) const NEVER: u32 = u32::MAX;

/// The kind of an operation. Its values are in its [`OpRecord`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordKind {
    Read,
    Write,
    Put,
    Take,
    TakeSome,
    TakeNone,
    Other,
    Cas,
}

impl RecordKind {
    /// All kinds except compare-and-set, in the order of their numbers.
    const PLAIN: [Self; 7] = [
        Self::Read,
        Self::Write,
        Self::Put,
        Self::Take,
        Self::TakeSome,
        Self::TakeNone,
        Self::Other,
    ];
}

/// An operation in 16 bytes. For long histories, a monitor spends most of its time on fresh memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OpRecord {
    /// The position of its invocation, which identifies it.
    pub(crate) invoked: u32,
    /// The position of its completion, or [`NEVER`].
    pub(crate) returned: u32,
    /// Its value; for a compare-and-set, the value that it found.
    pub(crate) value: u32,
    /// For a compare-and-set: the value that it stored. For other operations: their kind, as a number that is no value.
    stored_or_kind: u32,
}

const _: () = assert!(RecordKind::PLAIN.len() < ValueId::SPARE as usize);

impl OpRecord {
    /// The first number that means a kind and not a value.
    const FIRST_KIND: u32 = u32::MAX - ValueId::SPARE + 1;

    /// A placeholder for no operation.
    pub(crate) const NOTHING: Self = Self::new(RecordKind::Other, NEVER);

    /// Makes a record of an operation other than compare-and-set, without positions.
    #[inline]
    pub(crate) const fn new(kind: RecordKind, value: u32) -> Self {
        Self {
            invoked: NEVER,
            returned: NEVER,
            value,
            stored_or_kind: Self::FIRST_KIND + kind as u32,
        }
    }

    /// Makes a record of a compare-and-set.
    pub(crate) const fn cas(found: u32, stored: u32) -> Self {
        Self {
            stored_or_kind: stored,
            ..Self::new(RecordKind::Other, found)
        }
    }

    /// Sets the positions of the invocation and the return.
    #[inline]
    #[must_use]
    pub(crate) fn between(self, invoked: u32, returned: u32) -> Self {
        Self {
            invoked,
            returned,
            ..self
        }
    }

    /// Returns what the operation does.
    #[inline]
    pub(crate) fn kind(&self) -> RecordKind {
        let number = self.stored_or_kind.checked_sub(Self::FIRST_KIND);
        let plain = number.and_then(|number| RecordKind::PLAIN.get(number as usize));
        plain.copied().unwrap_or(RecordKind::Cas)
    }

    /// Returns whether the operation is of this kind.
    #[inline]
    pub(crate) fn is(&self, kind: RecordKind) -> bool {
        match kind {
            RecordKind::Cas => self.stored_or_kind < Self::FIRST_KIND,
            plain => self.stored_or_kind == Self::FIRST_KIND + plain as u32,
        }
    }

    /// Returns the value that a compare-and-set stored.
    #[inline]
    pub(crate) fn stored(&self) -> Option<u32> {
        self.is(RecordKind::Cas).then_some(self.stored_or_kind)
    }

    /// Returns the values, so that they can be renumbered.
    #[inline]
    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut u32> {
        let stored = Some(&mut self.stored_or_kind).filter(|record| **record < Self::FIRST_KIND);
        let value = Some(&mut self.value).filter(|value| **value != NEVER);
        value.into_iter().chain(stored)
    }
}

/// The operations on one object, up to some event.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpRecords<'a> {
    /// The operations, sorted by invocation.
    pub(crate) op_records: &'a [OpRecord],
    /// All values are below this number.
    pub(crate) values: usize,
    /// Events from this position on have not happened yet.
    pub(crate) end: u32,
}

impl<'a> OpRecords<'a> {
    /// Returns the operations that have begun. The result of one that has not returned is unknown. A read without a
    /// result is left out, because it tells nothing.
    pub(crate) fn iter(self) -> impl Iterator<Item = OpRecord> + 'a {
        let end = self.end;
        let begun = self
            .op_records
            .iter()
            .take_while(move |record| record.invoked < end);
        begun.filter_map(move |record| {
            if record.returned < end {
                return Some(*record);
            }
            // It returns later, and its result is not known yet: a read tells nothing, and a dequeue may remove any
            // element.
            let pending = match record.kind() {
                RecordKind::Read => return None,
                RecordKind::Take | RecordKind::TakeNone => {
                    OpRecord::new(RecordKind::TakeSome, NEVER)
                }
                _ => *record,
            };
            Some(pending.between(record.invoked, NEVER))
        })
    }

    /// Returns the position of the last return.
    pub(crate) fn last_return(self) -> u32 {
        let returns = self.op_records.iter().map(|record| record.returned);
        returns.filter(|at| *at < self.end).max().unwrap_or(0)
    }

    /// Returns the operation that returned at a position, named by its invocation.
    pub(crate) fn returning_at(self, position: u32) -> Option<u32> {
        let mut op_records = self.op_records.iter();
        let found = op_records.find(|record| record.returned == position);
        found.map(|record| record.invoked)
    }
}
