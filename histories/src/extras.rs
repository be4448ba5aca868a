//! The fields of events that Tribunal does not use, such as `"level":"info"` or the id of a trace.
//!
//! In a real file every event has some, and hardly any two events have the same. So they are [packed](crate::packed)
//! one after another, and never looked up or compared.

use crate::packed::{self, Packed};
use crate::value::Value;

/// The position of one event's fields. The default stands for none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ExtraId(usize);

impl ExtraId {
    pub(crate) const NONE: Self = Self(0);

    /// Returns the id after [`Extras::absorb`] has returned this offset.
    #[inline]
    pub(crate) fn absorbed(self, offset: usize) -> Self {
        match self {
            Self::NONE => self,
            Self(position) => Self(position + offset),
        }
    }
}

/// The unused fields of all events of a history.
#[derive(Clone, Debug, Default)]
pub(crate) struct Extras(Vec<u8>);

impl Extras {
    /// Adds the fields of an event: a map, or nil.
    pub(crate) fn add(&mut self, fields: &Value) -> ExtraId {
        if fields.is_nil() {
            return ExtraId::NONE;
        }

        let id = self.next_id();
        packed::pack(fields, &mut self.0);
        id
    }

    /// Adds the map that `pack` appends, unless it returns `None`.
    #[inline]
    pub(crate) fn append(
        &mut self,
        pack: impl FnOnce(&mut Vec<u8>) -> Option<()>,
    ) -> Option<ExtraId> {
        let id = self.next_id();
        pack(&mut self.0).map(|()| id)
    }

    fn next_id(&self) -> ExtraId {
        ExtraId(self.0.len() + 1)
    }

    #[inline]
    pub(crate) fn get(&self, id: ExtraId) -> Packed<'_> {
        match id {
            ExtraId::NONE => Packed::NIL,
            ExtraId(position) => Packed::first(&self.0[position - 1..]),
        }
    }

    /// Takes over the fields of other events. Returns the offset of their ids.
    pub(crate) fn absorb(&mut self, other: &Self) -> usize {
        let offset = self.0.len();
        self.0.extend_from_slice(&other.0);
        offset
    }
}
