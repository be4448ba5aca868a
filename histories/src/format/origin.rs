//! Records from which format a history was converted, because that decides what its values mean.
//!
//! In a history for Knossos, a read of nil says nothing. In one of ours, it says that the object was absent. Converting
//! a history must not change its verdict.

use std::io::{self, Write};

use serde::Deserialize;

use super::Format;

/// How the first line of a converted history in EDN begins.
pub const EDN_COMMENT: &str = "; converted from ";

/// The field of a native history's header that names the origin.
#[derive(Deserialize)]
struct OriginHeader<'a> {
    #[serde(rename = "tribunal")]
    _tribunal: &'a str,
    from: Option<&'a str>,
}

impl Format {
    /// Returns whether Jepsen writes it. Such files get the verdicts of Jepsen's own checkers.
    pub fn is_from_jepsen(self) -> bool {
        matches!(self, Self::Edn | Self::JepsenJson | Self::JepsenLog)
    }

    /// Returns the format from which a history was converted, by its first bytes, or this format if it was not
    /// converted.
    #[must_use]
    pub fn origin(self, beginning: &[u8]) -> Self {
        let mut lines = beginning.split(|byte| *byte == b'\n');
        let line = lines.next().unwrap_or_default();
        let name = match self {
            Self::Jsonl => serde_json::from_slice(line)
                .ok()
                .and_then(|header: OriginHeader<'_>| header.from),
            Self::Edn => str::from_utf8(line)
                .ok()
                .and_then(|line| line.strip_prefix(EDN_COMMENT)),
            _ => None,
        };
        name.and_then(|name| name.trim().parse().ok())
            .unwrap_or(self)
    }
}

/// Writes the comment in a history in EDN that names its origin.
pub(super) fn write_comment(out: &mut impl Write, origin: Format) -> io::Result<()> {
    writeln!(out, "{EDN_COMMENT}{origin}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_converted_history_names_its_origin() {
        for (to, from) in [
            (Format::Jsonl, Format::Edn),
            (Format::Edn, Format::JepsenLog),
            (Format::Edn, Format::Edn),
            (Format::Jsonl, Format::Jsonl),
        ] {
            let mut bytes = Vec::new();
            to.writer_of(&mut bytes, from).unwrap().finish().unwrap();
            assert_eq!(
                to.origin(&bytes),
                from,
                "{}",
                String::from_utf8_lossy(&bytes)
            );
        }
        assert_eq!(Format::Edn.origin(b"{:process 0}"), Format::Edn);
    }
}
