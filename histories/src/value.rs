//! Values of operations, and a table that stores each distinct value once.

use std::fmt;
use std::hash::BuildHasher;
use std::hint::black_box;
use std::mem::take;
use std::sync::Arc;

use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::packed::{Packed, PackedItems, pack};

/// A value that an operation carries: the argument of an invocation, the result of a completion, a key, or an error.
///
/// Formats with more types than this are mapped so that nothing is lost that a checker can see. For example, EDN
/// keywords and strings remain different, so a history can be written back for Elle or Knossos.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Value {
    /// Nothing: JSON's `null`, EDN's `nil`.
    #[default]
    Nil,
    /// A truth value.
    Bool(bool),
    /// An integer that fits 64 bits.
    Int(i64),
    /// Any other number: a fraction or a longer integer, exact and in its single spelling ([`Value::number`]).
    Number(Arc<str>),
    /// A string.
    Text(Arc<str>),
    /// An EDN keyword or symbol, without its colon.
    Keyword(Arc<str>),
    /// An ordered collection: JSON's array, EDN's vector or list.
    List(Arc<[Self]>),
    /// An unordered collection without duplicates, sorted: EDN's set.
    Set(Arc<[Self]>),
    /// Keys and values, sorted by key.
    Map(Arc<[(Self, Self)]>),
}

impl Value {
    /// Returns a text.
    pub fn text(text: &str) -> Self {
        Self::Text(text.into())
    }

    /// Returns an EDN keyword.
    pub fn keyword(name: &str) -> Self {
        Self::Keyword(name.into())
    }

    /// Returns a list of values.
    pub fn list(items: impl IntoIterator<Item = Self>) -> Self {
        Self::List(items.into_iter().collect())
    }

    /// Returns a set of values: sorted, without duplicates.
    pub fn set(items: impl IntoIterator<Item = Self>) -> Self {
        let mut items: Vec<_> = items.into_iter().collect();
        items.sort();
        items.dedup();
        Self::Set(items.into())
    }

    /// Returns a map, sorted by key. If keys are equal, the last entry counts.
    pub fn map(entries: impl IntoIterator<Item = (Self, Self)>) -> Self {
        Self::map_of(entries.into_iter().collect())
    }

    fn map_of(mut entries: Vec<(Self, Self)>) -> Self {
        entries.sort_by(|one, other| one.0.cmp(&other.0));
        entries.dedup_by(|later, kept| {
            let is_same_key = later.0 == kept.0;
            if is_same_key {
                std::mem::swap(later, kept);
            }
            is_same_key
        });
        Self::Map(entries.into())
    }

    /// Returns whether this is [`Value::Nil`].
    pub fn is_nil(&self) -> bool {
        *self == Self::Nil
    }

    /// Returns the integer, if it is one.
    pub fn as_int(&self) -> Option<i64> {
        match self {
            Self::Int(number) => Some(*number),
            _ => None,
        }
    }

    /// Returns the text of a string, keyword or symbol, because formats write names in different ways.
    pub fn as_name(&self) -> Option<&str> {
        match self {
            Self::Text(text) | Self::Keyword(text) => Some(text),
            _ => None,
        }
    }

    /// Returns the items of a list or set.
    pub fn as_items(&self) -> Option<&[Self]> {
        match self {
            Self::List(items) | Self::Set(items) => Some(items),
            _ => None,
        }
    }
}

impl From<i64> for Value {
    fn from(number: i64) -> Self {
        Self::Int(number)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::text(text)
    }
}

/// The same as [`Display`](fmt::Display), so that everything that contains values is readable.
impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Writes the value for people: `nil`, `3`, `"text"`, `:name`, `[1 2]`.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fn sequence(
            f: &mut fmt::Formatter<'_>,
            open: &str,
            items: &[Value],
            close: &str,
        ) -> fmt::Result {
            f.write_str(open)?;
            for (position, item) in items.iter().enumerate() {
                if position > 0 {
                    f.write_str(" ")?;
                }
                item.fmt(f)?;
            }
            f.write_str(close)
        }

        match self {
            Self::Nil => f.write_str("nil"),
            Self::Bool(truth) => truth.fmt(f),
            Self::Int(number) => number.fmt(f),
            Self::Number(digits) => f.write_str(digits),
            Self::Text(text) => write!(f, "{text:?}"),
            Self::Keyword(name) => write!(f, ":{name}"),
            Self::List(items) => sequence(f, "[", items, "]"),
            Self::Set(items) => sequence(f, "#{", items, "}"),
            Self::Map(entries) => {
                f.write_str("{")?;
                for (position, (key, value)) in entries.iter().enumerate() {
                    let comma = if position > 0 { ", " } else { "" };
                    write!(f, "{comma}{key} {value}")?;
                }
                f.write_str("}")
            }
        }
    }
}

/// The id of a value in the history's table of [`Values`]. Equal values have equal ids.
///
/// An integer of up to 31 bits is its own id, so a history of millions of different small integers needs no table. The
/// default is the id of nil.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ValueId(u32);

impl ValueId {
    /// The id of [`Value::Nil`] in every table.
    pub const NIL: Self = Self(0);

    /// The number of ids at the top of the range that are reserved for callers to use as sentinels.
    pub const SPARE: u32 = 8;

    const INLINE: u32 = 1 << 31;
    const BIAS: i64 = 1 << 30;

    #[inline]
    fn inline(number: i64) -> Option<Self> {
        let shifted = number.checked_add(Self::BIAS)?;
        (0..2 * Self::BIAS - i64::from(Self::SPARE))
            .contains(&shifted)
            .then(|| Self(Self::INLINE | u32::try_from(shifted).unwrap_or(0)))
    }

    #[inline]
    fn as_inline(self) -> Option<i64> {
        (self.0 & Self::INLINE != 0).then(|| i64::from(self.0 & !Self::INLINE) - Self::BIAS)
    }

    /// Returns the id in the table that absorbed this id's table, given what [`Values::absorb`] returned.
    #[inline]
    pub(crate) fn absorbed(self, places: &[Self]) -> Self {
        if self.0 & Self::INLINE != 0 {
            self
        } else {
            places[self.0 as usize]
        }
    }

    /// Returns whether this is the id of [`Value::Nil`].
    #[inline]
    pub fn is_nil(self) -> bool {
        self == Self::NIL
    }

    /// Returns whether this is the id of an integer of up to 31 bits. Such ids have the same order as their integers.
    #[inline]
    pub fn is_small_integer(self) -> bool {
        self.0 & Self::INLINE != 0
    }

    /// Returns the id as a number. Below 2³¹ it is the position in the table. Larger numbers stand for integers and
    /// have their order.
    #[inline]
    pub fn number(self) -> u32 {
        self.0
    }
}

impl fmt::Debug for ValueId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.as_inline() {
            Some(number) => write!(f, "ValueId(int {number})"),
            None => write!(f, "ValueId(#{})", self.0),
        }
    }
}

/// Where a table stores a value.
#[derive(Clone, Copy, Debug)]
enum ValuePlace {
    /// Among the values that are not lists of lists.
    Value(u32),
    /// In the table's bytes, from this position on. The position is split in two so that this variant is as small as
    /// the other.
    Packed { high: u16, low: u32 },
}

impl ValuePlace {
    fn packed(begin: usize) -> Self {
        let high = u16::try_from(begin >> 32).expect("values take less than 2^48 bytes");
        let low = begin as u32;
        Self::Packed { high, low }
    }
}

/// The distinct values of a history. Lists of lists, as in transactions, are stored [packed](Packed).
#[derive(Clone, Debug)]
pub struct Values {
    table: Vec<ValuePlace>,
    others: Vec<Value>,
    bytes: Vec<u8>,
    /// The ids of all values, by their hashes. If two values have the same hash, the second is under the next free
    /// number. The table is small, and grows without a look at the values.
    ids: FxHashMap<u32, ValueId>,
}

/// A value in the form in which a table stores it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Stored<'a> {
    Value(&'a Value),
    Packed(Packed<'a>),
}

impl Stored<'_> {
    #[inline]
    fn digest(self) -> u32 {
        (FxBuildHasher.hash_one(self) >> 32) as u32
    }
}

/// Returns whether a value is stored packed.
fn is_packed(value: &Value) -> bool {
    matches!(value, Value::List(items) if matches!(items.first(), Some(Value::List(_))))
}

impl Default for Values {
    fn default() -> Self {
        Self {
            table: vec![ValuePlace::Value(0)],
            others: vec![Value::Nil],
            bytes: Vec::new(),
            ids: FxHashMap::default(),
        }
    }
}

impl Values {
    /// Returns the id of an integer.
    #[inline]
    pub fn intern_int(&mut self, number: i64) -> ValueId {
        ValueId::inline(number).unwrap_or_else(|| self.intern(Value::Int(number)))
    }

    /// Returns the id of a value, which is added if it is new.
    ///
    /// # Panics
    ///
    /// If there are more than 2³¹ distinct values, which would not fit in memory.
    pub fn intern(&mut self, value: Value) -> ValueId {
        if let Value::Int(number) = value
            && let Some(id) = ValueId::inline(number)
        {
            return id;
        }

        if value.is_nil() {
            return ValueId::NIL;
        }
        if is_packed(&value) {
            let mut bytes = Vec::new();
            pack(&value, &mut bytes);
            return self.intern_bytes(Packed::new(&bytes));
        }

        let hash = Stored::Value(&value).digest();
        self.intern_hashed(value, hash)
    }

    #[inline]
    fn intern_hashed(&mut self, value: Value, hash: u32) -> ValueId {
        self.find_stored(Stored::Value(&value), hash)
            .unwrap_or_else(|free| {
                let id = self.append(value);
                self.ids.insert(free, id);
                id
            })
    }

    /// Returns the id of a value that is given as bytes.
    pub(crate) fn intern_bytes(&mut self, value: Packed<'_>) -> ValueId {
        match value.is_list_of_lists() {
            true => self.intern_packed(value, Stored::Packed(value).digest()),
            false => self.intern(value.value()),
        }
    }

    /// Adds a value with a new id, even if the table has it already. See [`Self::append_packed`].
    pub(crate) fn append(&mut self, value: Value) -> ValueId {
        let id = self.next_id();

        // There are fewer such values than ids.
        self.table.push(ValuePlace::Value(self.others.len() as u32));
        self.others.push(value);
        id
    }

    /// Reserves space for this many more lists of lists.
    pub(crate) fn reserve_packed(&mut self, count: usize) {
        self.table.reserve(count);
        self.ids.reserve(count);
    }

    fn next_id(&self) -> ValueId {
        let index = u32::try_from(self.table.len())
            .ok()
            .filter(|index| *index < ValueId::INLINE);
        ValueId(index.expect("fewer than 2^31 distinct values"))
    }

    /// Returns the id of a packed list of lists, which is added if it is new.
    #[inline]
    fn intern_packed(&mut self, value: Packed<'_>, hash: u32) -> ValueId {
        self.find_stored(Stored::Packed(value), hash)
            .unwrap_or_else(|free| {
                let id = self.next_id();
                self.table.push(ValuePlace::packed(self.bytes.len()));
                self.bytes.extend_from_slice(value.bytes());
                self.ids.insert(free, id);
                id
            })
    }

    /// Adds the list of lists that `pack` appends, unless it returns `None`.
    ///
    /// The list gets a new id even if the table has it already. So this is only for a table that another will
    /// [absorb](Self::absorb).
    #[inline]
    pub(crate) fn append_packed<T>(
        &mut self,
        pack: impl FnOnce(&mut Vec<u8>) -> Option<T>,
    ) -> Option<(ValueId, T)> {
        let begin = self.bytes.len();
        let Some(result) = pack(&mut self.bytes) else {
            self.bytes.truncate(begin);
            return None;
        };

        let id = self.next_id();
        self.table.push(ValuePlace::packed(begin));
        Some((id, result))
    }

    /// Returns the id of a value. If it is new, returns the number under which it can be stored.
    #[inline]
    fn find_stored(&self, value: Stored<'_>, mut hash: u32) -> Result<ValueId, u32> {
        while let Some(id) = self.ids.get(&hash) {
            if self.at(self.table[id.0 as usize]) == value {
                return Ok(*id);
            }
            hash = hash.wrapping_add(1);
        }
        Err(hash)
    }

    #[inline]
    fn at(&self, place: ValuePlace) -> Stored<'_> {
        match place {
            ValuePlace::Value(index) => Stored::Value(&self.others[index as usize]),
            ValuePlace::Packed { high, low } => Stored::Packed(self.packed_at(high, low)),
        }
    }

    #[inline]
    fn packed_at(&self, high: u16, low: u32) -> Packed<'_> {
        Packed::first(&self.bytes[usize::from(high) << 32 | low as usize..])
    }

    /// Takes over the values of another table. Returns their ids here, by their positions there.
    pub(crate) fn absorb(&mut self, mut other: Self) -> Vec<ValueId> {
        let hashes = Vec::from_iter(other.table.iter().map(|it| other.at(*it).digest()));

        // Each lookup would wait for memory. In a loop that does nothing else, the processor fetches many at once.
        let known = hashes.iter().filter_map(|hash| self.ids.get(hash));
        black_box(known.count());

        // The first value is nil.
        let mut ids = vec![ValueId::NIL];
        for (index, hash) in hashes.into_iter().enumerate().skip(1) {
            ids.push(match other.table[index] {
                ValuePlace::Value(place) => {
                    self.intern_hashed(take(&mut other.others[place as usize]), hash)
                }
                ValuePlace::Packed { high, low } => {
                    self.intern_packed(other.packed_at(high, low), hash)
                }
            });
        }
        ids
    }

    /// Returns the id of a value, if the history has it.
    pub fn find(&self, value: &Value) -> Option<ValueId> {
        let mut bytes = Vec::new();
        let stored = match value {
            Value::Nil => return Some(ValueId::NIL),
            Value::Int(number) if let Some(id) = ValueId::inline(*number) => return Some(id),
            _ if is_packed(value) => {
                pack(value, &mut bytes);
                Stored::Packed(Packed::new(&bytes))
            }
            _ => Stored::Value(value),
        };
        self.find_stored(stored, stored.digest()).ok()
    }

    /// Returns the number of values that the table holds.
    pub fn table_len(&self) -> usize {
        self.table.len()
    }

    /// Returns the value of an id of this table, given as a number.
    ///
    /// # Panics
    ///
    /// If no id of this table has that number.
    pub fn numbered(&self, number: u32) -> Value {
        self.value(ValueId(number))
    }

    /// Returns the value of an id of this table.
    pub fn value(&self, id: ValueId) -> Value {
        match id.as_inline() {
            Some(number) => Value::Int(number),
            None => match self.at(self.table[id.0 as usize]) {
                Stored::Value(value) => value.clone(),
                Stored::Packed(packed) => packed.value(),
            },
        }
    }

    /// Returns the value of an id as bytes. If the table does not store them, they are written to the buffer.
    #[inline]
    pub fn packed<'a>(&'a self, id: ValueId, buffer: &'a mut Vec<u8>) -> Packed<'a> {
        if id.as_inline().is_none()
            && let Stored::Packed(packed) = self.at(self.table[id.0 as usize])
        {
            return packed;
        }
        buffer.clear();
        pack(&self.value(id), buffer);
        Packed::new(buffer)
    }

    /// Returns whether a value of this table is a text that meets a condition, or contains one in its lists and sets.
    pub fn has_text(&self, is_such: &dyn Fn(&str) -> bool) -> bool {
        let mut buffer = Vec::new();
        let mut others = self.others.iter();
        let is_in_others = others.any(|value| {
            buffer.clear();
            pack(value, &mut buffer);
            Packed::new(&buffer).has_text(is_such)
        });
        is_in_others || PackedItems::new(&self.bytes).has_text(is_such)
    }

    /// Returns the value of an id without cloning it. Returns `None` for integers that are their own ids, and for lists
    /// of lists.
    pub fn stored(&self, id: ValueId) -> Option<&Value> {
        if id.as_inline().is_some() {
            return None;
        }
        match *self.table.get(id.0 as usize)? {
            ValuePlace::Value(place) => self.others.get(place as usize),
            ValuePlace::Packed { .. } => None,
        }
    }

    /// Returns the integer with this id, if the value is an integer.
    #[inline]
    pub fn int(&self, id: ValueId) -> Option<i64> {
        id.as_inline()
            .or_else(|| self.stored(id).and_then(Value::as_int))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_values_have_equal_ids_and_come_back() {
        let mut values = Values::default();
        let long = i64::from(i32::MAX) * 5;
        for value in [
            Value::Nil,
            Value::Int(-7),
            Value::Int(long),
            "x".into(),
            Value::list([Value::Int(1)]),
            Value::list([Value::list([Value::Int(1), Value::Nil])]),
            Value::list([Value::list([])]),
        ] {
            let id = values.intern(value.clone());
            assert_eq!(id, values.intern(value.clone()));
            assert_eq!(values.value(id), value);
            assert_eq!(values.find(&value), Some(id));
        }

        assert_eq!(values.find(&"absent".into()), None);
        assert_eq!(
            values.int(values.find(&Value::Int(long)).unwrap()),
            Some(long)
        );
    }

    #[test]
    fn the_edges_of_inline_integers_are_exact() {
        let mut values = Values::default();
        let edge = 1_i64 << 30;
        for number in [
            -edge - 1,
            -edge,
            -1,
            0,
            1,
            edge - 1,
            edge,
            i64::MIN,
            i64::MAX,
        ] {
            let id = values.intern(Value::Int(number));
            assert_eq!(values.value(id), Value::Int(number));
        }
    }
}
