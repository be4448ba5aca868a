//! Stores values as bytes. A list of thousands of small numbers takes a few kilobytes, and can be read without creating
//! a [`Value`] for each.
//!
//! For example, `["r" "x" 1]`, a read of 1 in a transaction, is eight bytes:
//!
//! ```text
//! e8 06    a list, whose items have six bytes
//! eb 00    the first of the names that are known: "r"
//! e5 01 78 a text of one byte: "x"
//! 01       the number 1
//! ```
//!
//! Equal values have equal bytes. The first byte is either a number below [`SMALL`] or a tag that says what follows.
//! Texts and collections begin with their length, so an item can be skipped in one step. The length takes one byte, or
//! four after [`LONG`].

use memchr::memchr;

use crate::value::Value;

/// Integers below this take one byte.
const SMALL: i64 = 0xc0;

/// The tag of integers from [`SMALL`] on that fit 13 more bits. The upper five of these are in the tag.
const MEDIUM: u8 = 0xc0;
const MEDIUM_MAX: i64 = SMALL + (1 << 13) - 1;

/// The tag of the next larger integers, which fit 20 more bits. The upper four of these are in the tag.
const LARGE: u8 = 0xf0;
const LARGE_MIN: i64 = MEDIUM_MAX + 1;
const LARGE_MAX: i64 = LARGE_MIN + (1 << 20) - 1;
const INT_32: u8 = 0xe0;
const INT_64: u8 = 0xe1;
const NIL: u8 = 0xe2;
const FALSE: u8 = 0xe3;
const TRUE: u8 = 0xe4;
const TEXT: u8 = 0xe5;
const KEYWORD: u8 = 0xe6;
const NUMBER: u8 = 0xe7;
const LIST: u8 = 0xe8;
const SET: u8 = 0xe9;

/// Keys and values alternate.
const MAP: u8 = 0xea;

/// One of [`NAMES`], as a text or as a keyword. Its position follows.
const KNOWN_TEXT: u8 = 0xeb;
const KNOWN_KEYWORD: u8 = 0xec;

/// The functions of a transaction's steps, which are most of its texts.
const NAMES: [&str; 5] = ["r", "w", "append", "read", "write"];

/// Lengths from here on take four more bytes.
const LONG: u8 = u8::MAX;

/// Appends a value.
pub(crate) fn pack(value: &Value, bytes: &mut Vec<u8>) {
    match value {
        Value::Nil => pack_nil(bytes),
        Value::Bool(truth) => pack_bool(*truth, bytes),
        Value::Int(number) => pack_int(*number, bytes),
        Value::Number(digits) => pack_bytes(NUMBER, digits, bytes),
        Value::Text(text) => pack_text(text, bytes),
        Value::Keyword(name) => pack_keyword(name, bytes),
        Value::List(items) => pack_items(LIST, items.iter(), bytes),
        Value::Set(items) => pack_items(SET, items.iter(), bytes),
        Value::Map(entries) => {
            let both = entries.iter().flat_map(|(key, value)| [key, value]);
            pack_items(MAP, both, bytes);
        }
    }
}

#[inline]
pub(crate) fn pack_nil(bytes: &mut Vec<u8>) {
    bytes.push(NIL);
}

pub(crate) fn pack_bool(truth: bool, bytes: &mut Vec<u8>) {
    bytes.push(if truth { TRUE } else { FALSE });
}

#[inline(always)]
pub(crate) fn pack_int(number: i64, bytes: &mut Vec<u8>) {
    match narrow(number) {
        Some((word, length)) => push_word(word.to_le_bytes(), length, bytes),
        None => pack_wide_int(number, bytes),
    }
}

/// Returns the bytes of an integer that takes up to three, lowest first, and their number. Most integers of a history
/// are that small.
#[inline(always)]
fn narrow(number: i64) -> Option<(u32, usize)> {
    let tagged = |tag: u8, above: i64, length: usize| {
        let word = u32::from(tag) << 24 | (above as u32) << (32 - 8 * length);
        Some((word.swap_bytes(), length))
    };
    match number {
        0..SMALL => tagged(0, number, 1),
        SMALL..=MEDIUM_MAX => tagged(MEDIUM, number - SMALL, 2),
        LARGE_MIN..=LARGE_MAX => tagged(LARGE, number - LARGE_MIN, 3),
        _ => None,
    }
}

/// Appends the first bytes of a word. Copying all of it takes one instruction, and copying a part takes a call.
#[inline(always)]
fn push_word<const N: usize>(word: [u8; N], length: usize, bytes: &mut Vec<u8>) {
    let end = bytes.len() + length;
    bytes.extend_from_slice(&word);
    bytes.truncate(end);
}

/// Appends `["r" key value]` or `["w" key value]` at once. Returns `None` if a number takes more than three bytes.
#[inline]
pub(crate) fn pack_step(
    is_write: bool,
    key: u64,
    value: Option<u64>,
    bytes: &mut Vec<u8>,
) -> Option<()> {
    let narrow = |number: u64| narrow(i64::try_from(number).ok()?);
    let (key, key_length) = narrow(key)?;
    let (value, value_length) = value.map_or(Some((NIL.into(), 1)), narrow)?;
    let numbers = u64::from(key) | u64::from(value) << (8 * key_length);
    let length = key_length + value_length;

    // "r" and "w" are the first two of the known names.
    bytes.extend_from_slice(&[LIST, 2 + length as u8, KNOWN_TEXT, is_write.into()]);
    push_word(numbers.to_le_bytes(), length, bytes);
    Some(())
}

fn pack_wide_int(number: i64, bytes: &mut Vec<u8>) {
    match i32::try_from(number) {
        Ok(number) => {
            bytes.push(INT_32);
            bytes.extend(number.to_le_bytes());
        }
        Err(_) => {
            bytes.push(INT_64);
            bytes.extend(number.to_le_bytes());
        }
    }
}

/// Appends a text that is given as bytes. Returns `None` if they are not UTF-8.
#[inline(always)]
pub(crate) fn pack_utf8(text: &[u8], bytes: &mut Vec<u8>) -> Option<()> {
    match known(text) {
        Some(index) => bytes.extend([KNOWN_TEXT, index]),
        None => pack_bytes(TEXT, str::from_utf8(text).ok()?, bytes),
    }
    Some(())
}

/// Returns the position of a name among [`NAMES`].
#[inline]
fn known(name: &[u8]) -> Option<u8> {
    let index = NAMES.iter().position(|other| other.as_bytes() == name)?;
    Some(index as u8)
}

#[inline]
pub(crate) fn pack_text(text: &str, bytes: &mut Vec<u8>) {
    pack_name((KNOWN_TEXT, TEXT), text, bytes);
}

pub(crate) fn pack_keyword(name: &str, bytes: &mut Vec<u8>) {
    pack_name((KNOWN_KEYWORD, KEYWORD), name, bytes);
}

fn pack_name((known_tag, tag): (u8, u8), name: &str, bytes: &mut Vec<u8>) {
    match known(name.as_bytes()) {
        Some(index) => bytes.extend([known_tag, index]),
        None => pack_bytes(tag, name, bytes),
    }
}

fn pack_bytes(tag: u8, text: &str, bytes: &mut Vec<u8>) {
    let begin = open(tag, bytes);
    bytes.extend(text.as_bytes());
    close(begin, bytes);
}

fn pack_items<'a>(tag: u8, items: impl Iterator<Item = &'a Value>, bytes: &mut Vec<u8>) {
    let begin = open(tag, bytes);
    items.for_each(|item| pack(item, bytes));
    close(begin, bytes);
}

/// Begins a list, whose items the caller then appends. [`close`] needs the returned position.
#[inline]
pub(crate) fn open_list(bytes: &mut Vec<u8>) -> usize {
    open(LIST, bytes)
}

/// The same for a map. Its keys must be sorted.
#[inline]
pub(crate) fn open_map(bytes: &mut Vec<u8>) -> usize {
    open(MAP, bytes)
}

#[inline]
fn open(tag: u8, bytes: &mut Vec<u8>) -> usize {
    bytes.extend([tag, 0]);
    bytes.len()
}

/// Ends the collection that began at `begin`.
///
/// # Panics
///
/// If it has 2³² bytes.
#[inline]
pub(crate) fn close(begin: usize, bytes: &mut Vec<u8>) {
    let length = bytes.len() - begin;
    match u8::try_from(length) {
        Ok(short) if short < LONG => bytes[begin - 1] = short,
        _ => close_long(begin, bytes),
    }
}

#[cold]
fn close_long(begin: usize, bytes: &mut Vec<u8>) {
    let length = u32::try_from(bytes.len() - begin).expect("a value has fewer than 2^32 bytes");
    let length = length.to_le_bytes();
    let end = bytes.len();
    bytes.extend(length);
    bytes.copy_within(begin..end, begin + length.len());
    bytes[begin - 1] = LONG;
    bytes[begin..begin + length.len()].copy_from_slice(&length);
}

/// Returns the number of bytes that a tag and length take, and the number of bytes after them.
#[inline]
fn lengths(bytes: &[u8]) -> (usize, usize) {
    match *bytes {
        [_, LONG, a, b, c, d, ..] => (6, u32::from_le_bytes([a, b, c, d]) as usize),
        [_, short, ..] => (2, short.into()),
        _ => (bytes.len(), 0),
    }
}

/// A value stored as bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Packed<'a>(&'a [u8]);

impl<'a> Packed<'a> {
    /// The nil value.
    pub const NIL: Packed<'static> = Packed(&[NIL]);

    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    /// Returns the value at the beginning of some bytes.
    #[inline]
    pub(crate) fn first(bytes: &'a [u8]) -> Self {
        PackedItems(bytes).next().unwrap_or(Self(&[NIL]))
    }

    /// Returns its bytes.
    pub fn bytes(self) -> &'a [u8] {
        self.0
    }

    /// Returns whether this is [`Value::Nil`].
    #[inline]
    pub fn is_nil(self) -> bool {
        self.0 == [NIL]
    }

    /// Returns the integer, if it is one.
    #[inline]
    pub fn as_int(self) -> Option<i64> {
        match *self.0 {
            [small] if i64::from(small) < SMALL => Some(small.into()),
            [high @ MEDIUM..INT_32, low] => {
                Some(SMALL + i64::from(u16::from_be_bytes([high & !MEDIUM, low])))
            }
            [high @ LARGE..=u8::MAX, middle, low] => {
                let number = u32::from_be_bytes([0, high & !LARGE, middle, low]);
                Some(LARGE_MIN + i64::from(number))
            }
            [INT_32, ref number @ ..] => Some(i32::from_le_bytes(number.try_into().ok()?).into()),
            [INT_64, ref number @ ..] => Some(i64::from_le_bytes(number.try_into().ok()?)),
            _ => None,
        }
    }

    /// Returns the bytes after the tag and length of a text or collection.
    #[inline]
    fn body(self) -> &'a [u8] {
        &self.0[lengths(self.0).0..]
    }

    /// Returns the text of a string, keyword or symbol.
    #[inline]
    pub fn as_name(self) -> Option<&'a str> {
        match *self.0 {
            [KNOWN_TEXT | KNOWN_KEYWORD, place] => NAMES.get(usize::from(place)).copied(),
            [TEXT | KEYWORD, ..] => str::from_utf8(self.body()).ok(),
            _ => None,
        }
    }

    /// Returns the items of a list or set.
    #[inline]
    pub fn as_items(self) -> Option<PackedItems<'a>> {
        let is_collection = matches!(self.0.first(), Some(&(LIST | SET)));
        is_collection.then(|| PackedItems(self.body()))
    }

    /// Returns whether this is a list whose first item is a list.
    pub(crate) fn is_list_of_lists(self) -> bool {
        self.0.first() == Some(&LIST) && self.body().first() == Some(&LIST)
    }

    /// Returns the keys and values of a map. Any other value has none.
    #[inline]
    pub(crate) fn entries(self) -> impl Iterator<Item = (Self, Self)> {
        let mut items = PackedItems(if self.is_map() { self.body() } else { &[] });
        std::iter::from_fn(move || Some((items.next()?, items.next()?)))
    }

    #[inline]
    pub(crate) fn is_map(self) -> bool {
        self.0.first() == Some(&MAP)
    }

    /// Returns whether this is a text that meets a condition, or contains one in its lists and sets.
    pub(crate) fn has_text(self, is_such: &dyn Fn(&str) -> bool) -> bool {
        match self.0.first() {
            Some(&(TEXT | KNOWN_TEXT)) => self.as_name().is_some_and(is_such),
            Some(&(LIST | SET)) => PackedItems(self.body()).any(|item| item.has_text(is_such)),
            _ => false,
        }
    }

    /// Unpacks the value.
    pub fn value(self) -> Value {
        if let Some(number) = self.as_int() {
            return Value::Int(number);
        }
        let items = || PackedItems(self.body()).map(Self::value);
        let text = || str::from_utf8(self.body()).unwrap_or_default();

        match self.0.first() {
            Some(&FALSE) => Value::Bool(false),
            Some(&TRUE) => Value::Bool(true),
            Some(&(TEXT | KNOWN_TEXT)) => Value::text(self.as_name().unwrap_or_default()),
            Some(&(KEYWORD | KNOWN_KEYWORD)) => Value::keyword(self.as_name().unwrap_or_default()),
            Some(&NUMBER) => Value::Number(text().into()),
            Some(&LIST) => Value::list(items()),
            Some(&SET) => Value::Set(items().collect()),
            Some(&MAP) => {
                let entries = self.entries();
                Value::Map(entries.map(|it| (it.0.value(), it.1.value())).collect())
            }
            _ => Value::Nil,
        }
    }
}

/// The items of a collection that is stored as bytes.
#[derive(Clone, Debug)]
pub struct PackedItems<'a>(&'a [u8]);

impl<'a> PackedItems<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    /// Returns whether an item is a text that meets a condition, or contains one in its lists and sets.
    pub(crate) fn has_text(mut self, is_such: &dyn Fn(&str) -> bool) -> bool {
        if NAMES.into_iter().any(is_such) {
            return self.any(|item| item.has_text(is_such));
        }

        // Any other text has its tag, which is found much faster than the items. But a number may have that byte, too.
        let mut rest = self.0;
        while let Some(tag) = memchr(TEXT, rest) {
            let (head, length) = lengths(&rest[tag..]);
            let text = rest[tag + head..].get(..length).map(str::from_utf8);
            if text.and_then(Result::ok).is_some_and(is_such) {
                let after = rest.len() - tag - 1;
                let item = self.find_before(after);
                if item.is_some_and(|item| item.has_text(is_such)) {
                    return true;
                }
                rest = self.0;
            } else {
                rest = &rest[tag + 1..];
            }
        }
        false
    }

    /// Skips items until at most this many bytes are left. Returns the last of them.
    fn find_before(&mut self, left: usize) -> Option<Packed<'a>> {
        std::iter::from_fn(|| (self.0.len() > left).then(|| self.next())?).last()
    }

    /// Returns the bytes of all items.
    pub fn bytes(&self) -> &'a [u8] {
        self.0
    }

    /// Returns the items that come after `others`, if the collection begins with these.
    #[inline]
    pub fn after(&self, others: &[u8]) -> Option<Self> {
        self.0.strip_prefix(others).map(Self)
    }
}

impl<'a> Iterator for PackedItems<'a> {
    type Item = Packed<'a>;

    #[inline]
    fn next(&mut self) -> Option<Packed<'a>> {
        let length = match *self.0.first()? {
            0..MEDIUM | NIL | FALSE | TRUE => 1,
            MEDIUM..INT_32 | KNOWN_TEXT | KNOWN_KEYWORD => 2,
            LARGE.. => 3,
            INT_32 => 5,
            INT_64 => 9,
            _ => {
                let (head, body) = lengths(self.0);
                head + body
            }
        };
        let (item, rest) = self.0.split_at(length);
        self.0 = rest;
        Some(Packed(item))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn values() -> impl Strategy<Value = Value> {
        let number = prop_oneof![
            any::<i64>(),
            -2..9_000_i64,
            8_000..1_100_000_i64,
            any::<i32>().prop_map(i64::from)
        ];

        let leaf = prop_oneof![
            Just(Value::Nil),
            any::<bool>().prop_map(Value::Bool),
            number.prop_map(Value::Int),
            Just(Value::Number("1.5".into())),
            ".{0,3}".prop_map(|text| Value::text(&text)),
            "[a-z]{0,300}".prop_map(|name| Value::keyword(&name)),
            prop::sample::select(&NAMES).prop_map(Value::text),
            prop::sample::select(&NAMES).prop_map(Value::keyword),
        ];

        leaf.prop_recursive(4, 40, 6, |inner| {
            let some = prop::collection::vec(inner.clone(), 0..6);
            let pairs = prop::collection::vec((inner.clone(), inner), 0..3);
            prop_oneof![
                some.clone().prop_map(Value::list),
                some.prop_map(Value::set),
                pairs.prop_map(Value::map),
            ]
        })
    }

    fn narrow_numbers() -> impl Strategy<Value = i64> {
        prop_oneof![0..=SMALL, SMALL..=LARGE_MIN, LARGE_MIN..=LARGE_MAX]
    }

    proptest! {
        #[test]
        fn values_come_back(value in values()) {
            let mut bytes = Vec::new();
            pack(&value, &mut bytes);
            let packed = Packed::new(&bytes);
            prop_assert_eq!(packed.value(), value.clone());
            prop_assert_eq!(packed.as_int(), value.as_int());
            prop_assert_eq!(packed.as_name(), value.as_name());
            prop_assert_eq!(packed.is_nil(), value.is_nil());
            let items = packed.as_items().map(|items| items.map(Packed::value).collect::<Vec<_>>());
            prop_assert_eq!(items.as_deref(), value.as_items());
        }

        #[test]
        fn a_step_has_the_bytes_of_its_list(
            is_write: bool,
            key in narrow_numbers(),
            value in prop::option::of(narrow_numbers()),
        ) {
            let name = Value::text(if is_write { "w" } else { "r" });
            let list = Value::list([name, Value::Int(key), value.map_or(Value::Nil, Value::Int)]);
            let (mut step, mut expected) = (Vec::new(), Vec::new());
            pack(&list, &mut expected);

            let value = value.map(i64::unsigned_abs);
            pack_step(is_write, key.unsigned_abs(), value, &mut step).unwrap();
            prop_assert_eq!(step, expected);
        }
    }

    #[test]
    fn a_read_in_a_transaction_has_eight_bytes() {
        let mut bytes = Vec::new();
        let read = Value::list([Value::text("r"), Value::text("x"), Value::Int(1)]);
        pack(&read, &mut bytes);
        assert_eq!(bytes, [0xe8, 6, 0xeb, 0, 0xe5, 1, b'x', 1]);
    }

    #[test]
    fn numbers_with_the_bytes_of_a_text_are_no_text() {
        let has = |lists: &[&Value], wanted: &str| {
            let mut bytes = Vec::new();
            lists.iter().for_each(|list| pack(list, &mut bytes));
            PackedItems(&bytes).has_text(&|text| text == wanted)
        };
        // `c0 e5`, `01` and `37`. The text "7" is `e5 01 37`.
        let numbers = Value::list([SMALL + 0xe5, 1, 0x37].map(Value::Int));
        let texts = Value::list([Value::list(["r", "7"].map(Value::text))]);

        assert!(!has(&[&numbers, &numbers], "7"));
        assert!(has(&[&numbers, &texts, &numbers], "7"));
        assert!(has(&[&numbers, &texts], "r"));
        assert!(!has(&[&texts], "w"));
    }

    #[test]
    fn small_numbers_are_small() {
        for (number, length) in [
            (0, 1),
            (191, 1),
            (192, 2),
            (8_383, 2),
            (8_384, 3),
            (1_056_959, 3),
            (1_056_960, 5),
            (-1, 5),
            (1 << 40, 9),
        ] {
            let mut bytes = Vec::new();
            pack_int(number, &mut bytes);
            assert_eq!(
                (bytes.len(), Packed::new(&bytes).as_int()),
                (length, Some(number))
            );
        }
    }
}
