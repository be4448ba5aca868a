//! Compiles the reader of a large stored type only once.
//!
//! A derived `Deserialize` is generic. So every crate that reads an `Evidence`, even as a field, compiles its own copy
//! for each kind of input: text, bytes and JSON values. With [`read_once!`], those copies only build a JSON value, and one
//! function without type parameters reads that.

/// Implements `Serialize` and `Deserialize` for a type that derives them with `#[serde(remote = "Self")]`, or for which
/// another type does.
macro_rules! read_once {
    ($type:ty) => {
        $crate::util::json::read_once!($type, <$type>::serialize, <$type>::deserialize);
    };
    ($type:ty, $serialize:expr, $deserialize:expr) => {
        impl $type {
            #[inline(never)]
            fn from_json(json: serde_json::Value) -> serde_json::Result<Self> {
                $deserialize(json)
            }
        }

        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, output: S) -> Result<S::Ok, S::Error> {
                $serialize(self, output)
            }
        }

        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
                let json = serde::Deserialize::deserialize(input)?;
                Self::from_json(json).map_err(serde::de::Error::custom)
            }
        }
    };
}

pub(crate) use read_once;
