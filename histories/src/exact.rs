//! Reads JSON with exact numbers. serde_json rounds every number that does not fit a 64-bit integer to the nearest
//! float.

use crate::event::EventRecord;
use crate::value::Value;

impl Value {
    /// Reads a JSON text with exact numbers.
    ///
    /// # Errors
    ///
    /// Those of `serde_json`.
    pub fn from_json(json: &[u8]) -> serde_json::Result<Self> {
        let value = serde_json::from_slice(json)?;
        Ok(ExactNumbers::of(json).map_or(value, |mut reader| reader.value()))
    }
}

/// Reads an event from JSON, with exact numbers.
///
/// # Errors
///
/// Those of `serde_json`.
pub(crate) fn event(json: &[u8]) -> serde_json::Result<EventRecord> {
    let event = serde_json::from_slice(json)?;
    let Some(mut reader) = ExactNumbers::of(json) else {
        return Ok(event);
    };

    reader.skip();
    let fields = reader.inside(|reader| (reader.string(), reader.value()));
    Ok(EventRecord::from_fields(fields).unwrap_or(event))
}

/// Returns whether a text may contain a float, or an integer with more digits than surely fit 64 bits.
fn has_long_number(json: &[u8]) -> bool {
    const DIGITS_MAX: usize = 18;
    let mut digits = 0;
    json.iter().any(|byte| {
        let before = digits;
        digits = if byte.is_ascii_digit() { before + 1 } else { 0 };
        digits > DIGITS_MAX || (before > 0 && matches!(byte, b'.' | b'e' | b'E'))
    })
}

struct ExactNumbers<'a> {
    rest: &'a str,
}

impl<'a> ExactNumbers<'a> {
    /// Begins to read a text that serde_json has accepted, if it contains numbers that serde_json may round.
    fn of(json: &'a [u8]) -> Option<Self> {
        let rest = str::from_utf8(json).ok()?;
        has_long_number(json).then_some(Self { rest })
    }

    /// Takes this many bytes.
    fn take(&mut self, length: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(length.min(self.rest.len()));
        self.rest = rest;
        taken
    }

    /// Skips white space, and a comma or colon.
    fn skip(&mut self) {
        let is_between = |byte: char| byte.is_ascii_whitespace() || byte == ',' || byte == ':';
        self.rest = self.rest.trim_start_matches(is_between);
    }

    fn value(&mut self) -> Value {
        self.skip();
        match self.rest.bytes().next() {
            Some(b'"') => Value::text(&self.string()),
            Some(b'[') => Value::list(self.inside(Self::value)),
            Some(b'{') => Value::map(self.inside(|reader| {
                let key = Value::text(&reader.string());
                (key, reader.value())
            })),
            _ => {
                let end = self.rest.find([',', ']', '}', ' ', '\t', '\r', '\n']);
                match self.take(end.unwrap_or(self.rest.len())) {
                    "true" => Value::Bool(true),
                    "false" => Value::Bool(false),
                    number => Value::number(number).unwrap_or_default(),
                }
            }
        }
    }

    /// Reads the items between the bracket here and the one that closes it.
    fn inside<T>(&mut self, read: impl Fn(&mut Self) -> T) -> Vec<T> {
        self.take(1);
        let mut items = Vec::new();
        loop {
            self.skip();
            if self.rest.is_empty() || self.rest.starts_with([']', '}']) {
                self.take(1);
                return items;
            }
            items.push(read(self));
        }
    }

    fn string(&mut self) -> String {
        let mut escaped = false;
        let mut inside = self.rest.bytes().skip(1);
        let length = inside.position(|byte| {
            let ends = byte == b'"' && !escaped;
            escaped = byte == b'\\' && !escaped;
            ends
        });
        let text = self.take(length.map_or(self.rest.len(), |length| length + 2));
        serde_json::from_str(text).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_has_the_values_that_serde_json_gives_it_and_exact_numbers() {
        let value = |json: &str| ExactNumbers { rest: json }.value();
        for json in [
            "null",
            " true ",
            "-12",
            r#""a\"\\é\u00e9""#,
            r#"[1, [], {"a" : [2,{}] , "b":"}]"},"\\",false]"#,
            "[]",
        ] {
            let expected: Value = serde_json::from_str(json).unwrap();
            assert_eq!(value(json), expected, "{json}");
        }

        let long =
            "[340282366920938463463374607431768211455,0.10000000000000000001,9007199254740993]";
        let read = Value::from_json(long.as_bytes()).unwrap();
        assert_eq!(read.to_string(), long.replace(',', " "));
        assert_eq!(serde_json::to_string(&read).unwrap(), long);
        let whole = Value::from_json(b"9007199254740993.0").unwrap();
        assert_eq!(whole, Value::Int(9_007_199_254_740_993));
    }
}
