//! Reads typed values from a JSON [`Value`], as `serde_json::from_value` does, with less generated code.
//!
//! serde derives two ways to read a struct: from `{"term": 3, "vote": 1}` and from `[3, 1]`. `serde_json` uses both, and
//! inlines its own iterators into each. Here an array is paired with the names of the fields, so only the first way is
//! compiled, and the steps that do not depend on the type are compiled once.

use std::slice;

use serde::de::value::BorrowedStrDeserializer;
use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error as _, Expected, MapAccess, SeqAccess,
    Unexpected, VariantAccess, Visitor,
};
use serde::forward_to_deserialize_any;
use serde_json::{Error, Number, Value};

/// A value to be read.
#[derive(Clone, Copy)]
pub(super) struct Reader<'de>(pub(super) &'de Value);

impl<'de> Reader<'de> {
    #[cold]
    fn invalid_type(self, expected: &dyn Expected) -> Error {
        let unexpected = match self.0 {
            Value::Null => Unexpected::Unit,
            Value::Bool(value) => Unexpected::Bool(*value),
            Value::Number(number) => match (number.as_u64(), number.as_i64()) {
                (Some(number), _) => Unexpected::Unsigned(number),
                (_, Some(number)) => Unexpected::Signed(number),
                _ => Unexpected::Float(number.as_f64().unwrap_or(f64::NAN)),
            },
            Value::String(text) => Unexpected::Str(text),
            Value::Array(_) => Unexpected::Seq,
            Value::Object(_) => Unexpected::Map,
        };
        Error::invalid_type(unexpected, expected)
    }

    /// Returns the entries of an object, or the items of an array under the names of `fields`.
    #[inline(never)]
    fn entries(
        self,
        fields: Option<&'static [&'static str]>,
        expected: &dyn Expected,
    ) -> Result<Entries<'de>, Error> {
        let remaining: Box<dyn Iterator<Item = (&'de str, &'de Value)>> = match (self.0, fields) {
            (Value::Object(object), _) => {
                Box::new(object.iter().map(|(key, value)| (key.as_str(), value)))
            }
            (Value::Array(items), Some(fields)) if items.len() <= fields.len() => {
                Box::new(fields.iter().copied().zip(items))
            }
            _ => return Err(self.invalid_type(expected)),
        };
        Ok(Entries {
            remaining,
            value: &Value::Null,
        })
    }

    /// Returns the name and the content of an enum's variant, written as `"Name"` or `{"Name": content}`.
    #[inline(never)]
    fn variant(self) -> Result<Variant<'de>, Error> {
        match self.0 {
            Value::String(name) => Ok(Variant(name, Reader(&Value::Null))),
            Value::Object(object) => match object.iter().next() {
                Some((name, content)) if object.len() == 1 => Ok(Variant(name, Reader(content))),
                _ => Err(Error::invalid_value(
                    Unexpected::Map,
                    &"map with a single key",
                )),
            },
            _ => Err(self.invalid_type(&"string or map")),
        }
    }
}

/// Leaves values without parts to `serde_json`.
macro_rules! forward_to_value {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.0.$method(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for Reader<'de> {
    type Error = Error;

    forward_to_value! {
        deserialize_any deserialize_ignored_any deserialize_identifier deserialize_unit deserialize_bool
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128 deserialize_f32
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128 deserialize_f64
        deserialize_char deserialize_str deserialize_string deserialize_bytes deserialize_byte_buf
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.is_null() {
            visitor.visit_none()
        } else {
            visitor.visit_some(self)
        }
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Array(items) => visitor.visit_seq(Items(items.iter())),
            _ => Err(self.invalid_type(&visitor)),
        }
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Array(items) if items.len() > len => {
                Err(Error::invalid_length(items.len(), &visitor))
            }
            _ => self.deserialize_seq(visitor),
        }
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_tuple(len, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let entries = self.entries(None, &visitor)?;
        visitor.visit_map(entries)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let entries = self.entries(Some(fields), &visitor)?;
        visitor.visit_map(entries)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_enum(self.variant()?)
    }
}

/// The remaining items of an array.
struct Items<'de>(slice::Iter<'de, Value>);

impl<'de> SeqAccess<'de> for Items<'de> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Error> {
        match self.0.next() {
            Some(item) => seed.deserialize(Reader(item)).map(Some),
            None => Ok(None),
        }
    }
}

/// The remaining entries of a map or struct.
struct Entries<'de> {
    remaining: Box<dyn Iterator<Item = (&'de str, &'de Value)> + 'de>,
    /// The value of the key that was read last.
    value: &'de Value,
}

impl<'de> MapAccess<'de> for Entries<'de> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Error> {
        let Some((key, value)) = self.remaining.next() else {
            return Ok(None);
        };
        self.value = value;
        seed.deserialize(Key(key)).map(Some)
    }

    #[inline(never)]
    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        seed.deserialize(Reader(self.value))
    }
}

/// The name of an enum's variant, and its content.
struct Variant<'de>(&'de str, Reader<'de>);

impl<'de> EnumAccess<'de> for Variant<'de> {
    type Error = Error;
    type Variant = Reader<'de>;

    fn variant_seed<V: DeserializeSeed<'de>>(
        self,
        seed: V,
    ) -> Result<(V::Value, Reader<'de>), Error> {
        Ok((seed.deserialize(Key(self.0))?, self.1))
    }
}

impl<'de> VariantAccess<'de> for Reader<'de> {
    type Error = Error;

    #[inline(never)]
    fn unit_variant(self) -> Result<(), Error> {
        if self.0.is_null() {
            Ok(())
        } else {
            Err(self.invalid_type(&"unit"))
        }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_tuple(len, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_map(visitor)
    }
}

/// The key of an object. JSON writes it as a string, even if it is a number or a boolean.
struct Key<'de>(&'de str);

/// Parses a key as a number.
macro_rules! parse_number {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.0.parse::<Number>()?.$method(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for Key<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_borrowed_str(self.0)
    }

    parse_number! {
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_f32
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_f64
    }

    fn deserialize_i128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_i128(self.0.parse().map_err(Error::custom)?)
    }

    fn deserialize_u128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u128(self.0.parse().map_err(Error::custom)?)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(self.0.parse().map_err(Error::custom)?)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_enum(BorrowedStrDeserializer::new(self.0))
    }

    forward_to_deserialize_any! {
        char str string bytes byte_buf unit unit_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;
    use serde_json::json;

    use super::*;

    #[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
    struct Id(i8);

    #[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
    struct Entry {
        term: u64,
        index: u64,
    }

    #[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
    enum Message {
        Ping,
        Append(Entry),
        Forward(Box<Self>),
        Pair(u8, Option<bool>),
        Vote { term: u64, to: Option<Id> },
        Counts(BTreeMap<Id, Vec<u8>>),
        Flags(BTreeMap<bool, BTreeMap<Self, char>>),
    }

    #[test]
    fn accepts_and_rejects_the_same_values_as_serde_json() {
        let accepted = [
            json!("Ping"),
            json!({"Ping": null}),
            json!({"Forward": {"Pair": [1, null]}}),
            json!({"Vote": {"term": 3, "to": -1, "unknown": [{}]}}),
            json!({"Vote": {"term": 3}}),
            json!({"Append": [3, 1]}),
            json!({"Counts": {"-2": [1, 2], "7": []}}),
            json!({"Flags": {"true": {"Ping": "x"}}}),
        ];
        let rejected = [
            json!("Pong"),
            json!("Vote"),
            json!({}),
            json!({"Ping": 1}),
            json!({"Ping": null, "Pair": [1, true]}),
            json!({"Pair": [1]}),
            json!({"Pair": [1, true, 2]}),
            json!({"Vote": {"term": "3"}}),
            json!({"Vote": {"to": 1}}),
            json!({"Append": [3]}),
            json!({"Append": [3, 1, 2]}),
            json!({"Vote": [3, 1]}),
            json!({"Counts": {"x": []}}),
            json!({"Counts": {"300": []}}),
            json!({"Counts": [[1, []]]}),
        ];

        for value in &accepted {
            let read = Message::deserialize(Reader(value)).unwrap();
            assert_eq!(read, Message::deserialize(value).unwrap());
        }
        for value in &rejected {
            assert!(Message::deserialize(value).is_err(), "{value}");
            assert!(Message::deserialize(Reader(value)).is_err(), "{value}");
        }
    }
}
