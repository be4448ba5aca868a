//! Format versions of stored files.
//!
//! A stored struct begins with `#[serde(default)] version: Version<2>`. It is written with `"version": 2`. Files of
//! version 1 or 2 are read, as are files without a version, and version 3 is refused.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The error for a file that a later release wrote.
#[derive(Debug, thiserror::Error)]
#[error(
    "the file has format version {found}, but this Tribunal reads only up to version {newest}; upgrade Tribunal"
)]
pub struct NewerVersion {
    found: u32,
    newest: u32,
}

/// The version field of a format whose newest version is `NEWEST`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Version<const NEWEST: u32>;

impl<const NEWEST: u32> Version<NEWEST> {
    /// Accepts the version found in a file.
    ///
    /// # Errors
    ///
    /// If a later release wrote the file.
    pub fn check(found: u32) -> Result<Self, NewerVersion> {
        if found > NEWEST {
            return Err(NewerVersion {
                found,
                newest: NEWEST,
            });
        }
        Ok(Self)
    }
}

impl<const NEWEST: u32> Serialize for Version<NEWEST> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u32(NEWEST)
    }
}

impl<'de, const NEWEST: u32> Deserialize<'de> for Version<NEWEST> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::check(u32::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Serialize, Deserialize)]
    struct File {
        #[serde(default)]
        version: Version<2>,
    }

    #[test]
    fn older_files_are_read_and_written_with_the_newest_version() {
        for text in ["{}", r#"{"version":1}"#, r#"{"version":2}"#] {
            let file: File = serde_json::from_str(text).unwrap();
            assert_eq!(serde_json::to_string(&file).unwrap(), r#"{"version":2}"#);
        }
    }

    #[test]
    fn a_newer_file_is_refused() {
        let error = serde_json::from_str::<File>(r#"{"version":3}"#).unwrap_err();
        assert!(error.to_string().contains("format version 3"), "{error}");
    }
}
