//! Converts typed values to JSON and back.
//!
//! serde generates separate code to read a type from text and from a [`Value`], and again to write it. To save compile
//! time, only one of each is used: reading always goes through a `Value`, and writing through text.

mod reader;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Error, Value};

use self::reader::Reader;

/// Converts a value to JSON.
pub(crate) fn to_value<T: Serialize + ?Sized>(value: &T) -> Result<Value, Error> {
    serde_json::from_slice(&serde_json::to_vec(value)?)
}

/// Reads a value from JSON.
pub(crate) fn from_value<T: DeserializeOwned>(json: &Value) -> Result<T, Error> {
    T::deserialize(Reader(json))
}
