//! Guesses the format of a file from its beginning. The file's name does not help: `.txt` may be anything.

use super::error::NotGuessed;
use super::operations::{self, table};
use super::{Format, Hints, dbcop, jepsen_log, transactions};
use crate::value::Value;

/// How many bytes of a file are looked at. A log may begin with pages of other messages.
pub(super) const SAMPLE_BYTES: usize = 64 << 10;

impl Format {
    /// Guesses the format of a file from its first bytes: the whole file, or some ten kilobytes of it.
    ///
    /// # Errors
    /// When it is empty, binary, or in no known format.
    pub fn guess(beginning: &[u8]) -> Result<Self, NotGuessed> {
        let sample = &beginning[..beginning.len().min(SAMPLE_BYTES)];
        if sample.starts_with(b"PAR1") {
            return Ok(Self::Parquet);
        }

        let mut text = text_of(sample)?;
        if dbcop::is_dbcop(text) {
            return Ok(Self::Dbcop);
        }

        // The first of several concatenated arrays may be empty.
        while let Some(rest) = ["[]", "null"]
            .iter()
            .find_map(|empty| text.trim_start().strip_prefix(empty))
            && matches!(first_of(rest), Some('[' | 'n'))
        {
            text = rest;
        }

        if first_object(text)
            .is_some_and(|object| operations::is_operation(&object, &Hints::default()))
        {
            return Ok(Self::Operations);
        }
        let mut characters = text.trim_start().chars();
        match characters.next() {
            None => Err(NotGuessed::Empty),
            Some('{') => Ok(match first_of(characters.as_str()) {
                Some('"') if first_line_is_whole(text) => Self::Jsonl,
                Some('"') => Self::JepsenJson,
                _ => Self::Edn,
            }),
            // `[{:process 0` is EDN and `[{"process":0` JSON. `[2024-01-06 15:00:19,037]` begins a line of a log, and
            // `[0 :invoke` an event as the vector of its columns.
            Some('[') => Ok(match first_of(characters.as_str()) {
                Some('{') => match first_of(after_brace(characters.as_str())) {
                    Some('"') => Self::JepsenJson,
                    _ => Self::Edn,
                },
                _ if is_columns_in_json(text) => Self::JepsenJson,
                _ if has_log_line(text) => Self::JepsenLog,
                _ => Self::Edn,
            }),
            Some('(' | ';') => Ok(Self::Edn),
            Some('#')
                if characters
                    .as_str()
                    .starts_with(|next: char| "_{j".contains(next)) =>
            {
                Ok(Self::Edn)
            }
            Some(_) if has_log_line(text) => Ok(Self::JepsenLog),
            Some('`') if characters.as_str().starts_with("``") => Err(NotGuessed::Remark),
            Some('r' | 'w') if transactions::is_plume(text) => Ok(Self::Plume),
            Some('r' | 'w') if transactions::is_awdit(text) => Ok(Self::Awdit),
            Some(_) if table::is_table(text) => Ok(Self::Table),
            Some('#' | '/') if characters.as_str().starts_with([' ', '/']) => {
                Err(NotGuessed::Remark)
            }
            Some(_) => Err(NotGuessed::Unknown {
                beginning: text
                    .trim_start()
                    .lines()
                    .next()
                    .unwrap_or_default()
                    .chars()
                    .take(40)
                    .collect(),
            }),
        }
    }
}

/// Returns the sample as text. Its last character may be incomplete.
fn text_of(sample: &[u8]) -> Result<&str, NotGuessed> {
    let control = |byte: &u8| *byte < b' ' && !byte.is_ascii_whitespace() && *byte != 0x0b;
    if let Some(offset) = sample.iter().position(control) {
        return Err(NotGuessed::Binary { offset });
    }
    match str::from_utf8(sample) {
        Ok(text) => Ok(text),
        Err(error) => {
            let offset = error.valid_up_to();
            let (text, rest) = sample.split_at(offset);
            if error.error_len().is_none() && rest.len() < 4 {
                Ok(str::from_utf8(text).unwrap_or_default())
            } else {
                let line = 1 + text.iter().filter(|byte| **byte == b'\n').count();
                Err(NotGuessed::NotUtf8 { line })
            }
        }
    }
}

fn first_of(text: &str) -> Option<char> {
    text.trim_start().chars().next()
}

fn after_brace(text: &str) -> &str {
    text.trim_start().strip_prefix('{').unwrap_or_default()
}

/// Returns whether the first line is a complete object, or the only line so far.
fn first_line_is_whole(text: &str) -> bool {
    let text = text.trim_start();
    match text.split_once('\n') {
        Some((line, _)) => serde_json::from_str::<serde::de::IgnoredAny>(line).is_ok(),
        None => true,
    }
}

/// Parses the first JSON object of a text, if the sample has all of it.
fn first_object(text: &str) -> Option<Value> {
    let text = text.trim_start();
    let text = text.strip_prefix('[').unwrap_or(text).trim_start();
    let mut objects = serde_json::Deserializer::from_str(text).into_iter();
    text.starts_with('{').then(|| objects.next()?.ok())?
}

/// Returns whether a text begins with an event as JSON columns: `[0,"invoke","read",null]`, alone or in an array.
fn is_columns_in_json(text: &str) -> bool {
    let text = text.trim_start();
    let columns = text.strip_prefix('[').unwrap_or(text).trim_start();
    let columns = if columns.starts_with('[') {
        columns
    } else {
        text
    };
    let mut values = serde_json::Deserializer::from_str(columns).into_iter::<Value>();
    let first = values.next().and_then(Result::ok);
    first.is_some_and(|first| matches!(first, Value::List(columns) if columns.len() > 2))
}

fn has_log_line(text: &str) -> bool {
    text.lines().any(jepsen_log::is_log_line)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_is_known_by_its_beginning() {
        for (text, format) in [
            ("{\"tribunal\":\"history\",\"version\":1}\n", Format::Jsonl),
            ("\n{\"process\":0,\"type\":\"ok\"}\n{", Format::Jsonl),
            ("{\"process\":0,\"ty", Format::Jsonl),
            ("{\n \"process\": 0,", Format::JepsenJson),
            ("[{\"process\": 0", Format::JepsenJson),
            (" [ {\n\"process\": 0", Format::JepsenJson),
            ("{:process 0", Format::Edn),
            ("[{:process 0", Format::Edn),
            ("({:process 0", Format::Edn),
            ("; a comment\n[{:process 0", Format::Edn),
            ("#jepsen.history.Op{:process", Format::Edn),
            (
                "INFO  jepsen.util - 0\t:invoke\t:read\tnil\n",
                Format::JepsenLog,
            ),
            ("0\t:invoke\t:read\tnil\n", Format::JepsenLog),
            ("[0,\"invoke\",\"read\",null]\n", Format::JepsenJson),
            ("[[0, \"invoke\", \"read\", null],", Format::JepsenJson),
            ("[0 :invoke :read nil]\n", Format::Edn),
            ("[[0 :invoke :read nil]", Format::Edn),
            (
                "[{\"op\":\"read\",\"start\":1,\"end\":2}",
                Format::Operations,
            ),
            (
                "{\"Input\":{\"Op\":0},\"Call\":1,\"Return\":2}\n",
                Format::Operations,
            ),
            ("client;op;value;start;end\n", Format::Table),
            ("0 write 3 100 200\n", Format::Table),
            ("process,type,f,value\n", Format::Table),
            ("w(1,2,0,0)\n", Format::Plume),
            ("r x 0\n-----\n", Format::Awdit),
            ("// one\n[x:=1 y==2]\n", Format::Dbcop),
            ("PAR1\u{15}\u{4}", Format::Parquet),
            (
                "WARNING: a JVM's\nINFO [2024] main - jepsen.core Running\n",
                Format::JepsenLog,
            ),
        ] {
            assert_eq!(Format::guess(text.as_bytes()), Ok(format), "{text}");
        }
    }

    #[test]
    fn what_is_no_history_is_said() {
        assert_eq!(Format::guess(b" \n"), Err(NotGuessed::Empty));
        assert_eq!(
            Format::guess(b"\x7fELF\x02"),
            Err(NotGuessed::Binary { offset: 4 })
        );
        assert_eq!(
            Format::guess(b"{\"a\": \xff}"),
            Err(NotGuessed::NotUtf8 { line: 1 })
        );
        for remark in ["```csv\nprocess,type,f\n", "// May 2nd\n{", "# May 2nd\n{"] {
            assert_eq!(Format::guess(remark.as_bytes()), Err(NotGuessed::Remark));
        }
        let unknown = Format::guess(b"once upon a time\nthere was");
        let beginning = "once upon a time".to_owned();
        assert_eq!(unknown, Err(NotGuessed::Unknown { beginning }));
    }

    #[test]
    fn a_character_cut_by_the_sample_is_no_binary() {
        let text = "{:value \"é".as_bytes();
        assert_eq!(Format::guess(&text[..text.len() - 1]), Ok(Format::Edn));
    }
}
