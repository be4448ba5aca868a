//! The value in an event, in constant space.

use std::fmt::{self, Debug, Display};

use serde::{Serialize, Serializer};

use crate::Digest;

/// How many bytes of a value are kept for reports.
const PREVIEW_BYTES: usize = 30;

/// A command or transaction: its digest for comparisons, and the beginning of its text for reports.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Payload {
    digest: Digest,
    preview: [u8; PREVIEW_BYTES],
    preview_len: u8,
    is_complete: bool,
}

impl Payload {
    /// A value that was not reported. It conflicts with no other value.
    pub const UNKNOWN: Self = Self {
        digest: Digest(0),
        preview: [0; PREVIEW_BYTES],
        preview_len: 0,
        is_complete: false,
    };

    /// Returns the payload of a text.
    pub fn text(text: &str) -> Self {
        let len = text.floor_char_boundary(PREVIEW_BYTES);
        let mut preview = [0; PREVIEW_BYTES];
        preview[..len].copy_from_slice(&text.as_bytes()[..len]);

        Self {
            digest: Digest::default().then(text),
            preview,
            preview_len: len as u8,
            is_complete: len == text.len(),
        }
    }

    /// Returns the payload of a value's `Debug` output, which must be equal for equal values.
    pub fn of(value: &(impl Debug + ?Sized)) -> Self {
        Self::text(&format!("{value:?}"))
    }

    /// Returns the payload of binary data. Reports show its digest.
    pub fn bytes(bytes: &[u8]) -> Self {
        Self::text(&format!("#{}", Digest::default().then(bytes)))
    }

    /// Returns whether the value was not reported.
    pub fn is_unknown(&self) -> bool {
        self.preview_len == 0 && !self.is_complete
    }

    /// Returns whether both values are known, and differ.
    pub fn conflicts_with(&self, other: &Self) -> bool {
        self != other && !self.is_unknown() && !other.is_unknown()
    }

    fn preview(&self) -> &str {
        str::from_utf8(&self.preview[..usize::from(self.preview_len)]).unwrap_or_default()
    }
}

/// Writes the text. A shortened text ends with a part of its digest, so that different values look different.
impl Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.preview())?;
        if !self.is_complete && !self.is_unknown() {
            write!(f, "… #{:.6}", self.digest.to_string())?;
        }
        Ok(())
    }
}

impl Debug for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{self}`")
    }
}

impl Serialize for Payload {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.is_complete {
            return serializer.serialize_str(self.preview());
        }
        serializer.collect_str(&format_args!("{}… #{}", self.preview(), self.digest))
    }
}
