//! Unwraps the lines that a container runtime or journald has stored, and joins those that it has split.
//!
//! ```text
//! {"log":"applied cmd=\"x\"\n","stream":"stderr","time":"…"}      Docker
//! {"MESSAGE":"applied cmd=\"x\"","_HOSTNAME":"a"}                 journalctl -o json
//! 2025-01-02T03:04:05Z stderr P applied                           containerd and CRI-O
//! 2025-01-02T03:04:05Z stderr F  cmd="x"
//! ```

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, BufRead};

use serde_json::{Map, Value};
use tribunal_checkers::properties::events::next_line;

use crate::output::without_colours;

/// The fields in which Docker and journald store a line.
const RUNTIME_FIELDS: [&str; 2] = ["log", "MESSAGE"];

/// The same for loggers and collectors.
const LOGGER_FIELDS: [&str; 5] = ["message", "msg", "@message", "line", "textPayload"];

/// The fields that tell apart the streams whose partial lines may be interleaved.
const STREAM_FIELDS: [&str; 5] = [
    "stream",
    "container_id",
    "CONTAINER_ID",
    "PRIORITY",
    "_STREAM_ID",
];

/// Docker splits lines at this size.
const DOCKER_LINE_BYTES: usize = 16 << 10;

/// A line, taken apart.
enum Envelope<'a> {
    Json {
        fields: Map<String, Value>,
        key: &'static str,
        message: String,
    },
    Cri {
        time: &'a str,
        stream: &'a str,
        is_partial: bool,
        message: &'a str,
    },
}

/// Returns whether a line of JSON has this word in quotes. That spares parsing each line with `"logger"` to look for `log`.
fn has_string(line: &str, word: &str) -> bool {
    let is_quoted =
        |at: usize| line[..at].ends_with('"') && line[at + word.len()..].starts_with('"');
    line.contains(word) && line.match_indices(word).any(|(at, _)| is_quoted(at))
}

impl<'a> Envelope<'a> {
    fn of(line: &'a str, keys: &[&'static str]) -> Option<Self> {
        if line.starts_with('{') {
            keys.iter().find(|key| has_string(line, key))?;
            let mut fields: Map<String, Value> = line.parse().ok()?;
            let key = keys
                .iter()
                .find(|key| fields.contains_key(**key) && !fields.contains_key("tribunal"))?;
            let message = match fields.remove(*key)? {
                Value::String(text) => text,
                // journald writes a line with colours as a list of bytes.
                bytes => String::from_utf8_lossy(&serde_json::from_value::<Vec<u8>>(bytes).ok()?)
                    .into_owned(),
            };
            return Some(Self::Json {
                fields,
                key,
                message,
            });
        }

        let mut words = line.trim_end_matches(['\r', '\n']).splitn(4, ' ');
        let time = words.next()?;
        let stream = words
            .next()
            .filter(|it| matches!(*it, "stdout" | "stderr"))?;
        let is_partial = words.next().filter(|it| matches!(*it, "P" | "F"))? == "P";
        Some(Self::Cri {
            time,
            stream,
            is_partial,
            message: words.next().unwrap_or_default(),
        })
    }

    fn message(&self) -> &str {
        match self {
            Self::Json { message, .. } => message,
            Self::Cri { message, .. } => message,
        }
    }

    fn stream(&self) -> String {
        match self {
            Self::Json { fields, .. } => STREAM_FIELDS
                .iter()
                .filter_map(|it| fields.get(*it)?.as_str())
                .collect(),
            Self::Cri { stream, .. } => (*stream).to_owned(),
        }
    }

    /// `keeps_line_breaks` is true if complete messages end with one. Some collectors remove them.
    fn is_partial(&self, keeps_line_breaks: bool) -> bool {
        match self {
            Self::Json {
                key: "log",
                message,
                ..
            } => {
                !message.ends_with('\n')
                    && (keeps_line_breaks || message.len() == DOCKER_LINE_BYTES)
            }
            Self::Json { fields, .. } => {
                let has = |name, value: &str| fields.get(name).is_some_and(|it| it == value);
                has("CONTAINER_PARTIAL_MESSAGE", "true") && !has("CONTAINER_PARTIAL_LAST", "true")
                    || has("_LINE_BREAK", "line-max")
            }
            Self::Cri { is_partial, .. } => *is_partial,
        }
    }

    /// Returns a complete line with another message.
    fn around(self, message: &str) -> String {
        match self {
            Self::Json {
                mut fields, key, ..
            } => {
                fields.insert(key.to_owned(), message.into());
                format!("{}\n", Value::Object(fields))
            }
            Self::Cri { time, stream, .. } => format!("{time} {stream} F {message}\n"),
        }
    }
}

/// A line of a log.
#[derive(Clone, Debug, Default)]
pub struct Line {
    /// The index of its file among those of the log.
    pub part: usize,
    /// The number of the line on which it begins.
    pub number: u64,
    /// True if the runtime stored it in several records.
    pub is_joined: bool,
    /// True if the log ends before the last of these records.
    pub(super) is_torn: bool,
    /// The line as it is stored, because its envelope may name the node.
    pub(super) stored: String,
    /// The line as the server wrote it, if that differs.
    pub(super) written: Option<String>,
}

impl Line {
    /// Returns the line as the server wrote it.
    pub fn text(&self) -> &str {
        self.written.as_deref().unwrap_or(&self.stored)
    }

    /// Returns whether `journalctl` has left its message out, as it does with long ones.
    pub(super) fn is_omitted(&self) -> bool {
        let is_null =
            |fields: Map<String, Value>| fields.get("MESSAGE").is_some_and(Value::is_null);
        self.written.is_none()
            && self.stored.contains("\"MESSAGE\"")
            && serde_json::from_str(&self.stored).is_ok_and(is_null)
    }

    /// Returns the message that a logger has put into JSON.
    pub(super) fn logged(&self) -> Option<String> {
        Some(
            Envelope::of(self.text(), &LOGGER_FIELDS)?
                .message()
                .trim_end()
                .to_owned(),
        )
    }

    /// Makes a line of the message that its parts add up to.
    fn completed(mut self) -> Self {
        let message = self.written.take().unwrap_or_default();
        if let Some(envelope) = Envelope::of(&self.stored, &RUNTIME_FIELDS) {
            self.stored = envelope.around(&message);
        }
        self.written = Some(without_colours(message.trim_end()).into_owned());
        self
    }

    /// Makes a line of parts whose end is missing. Like the last line of a killed process, it has no line break.
    fn torn(self) -> Self {
        let mut line = self.completed();
        line.stored.pop();
        line.is_torn = true;
        line
    }
}

/// Iterates over the complete lines of a file.
pub struct Lines<R> {
    input: R,
    /// The newer files of a rotated log.
    later: VecDeque<R>,
    part: usize,
    number: u64,
    buffer: Vec<u8>,
    /// The beginning of the current line of each stream.
    partial: BTreeMap<String, Line>,
    keeps_line_breaks: bool,
}

impl<R: BufRead> Lines<R> {
    pub fn new(input: R, part: usize) -> Self {
        Self {
            input,
            later: VecDeque::new(),
            part,
            number: 0,
            buffer: Vec::new(),
            partial: BTreeMap::new(),
            keeps_line_breaks: false,
        }
    }

    /// Appends the next file of a rotated log, which may begin with the rest of a line.
    #[must_use]
    pub fn followed_by(mut self, next: Self) -> Self {
        self.later.push_back(next.input);
        self
    }

    fn read(&mut self) -> io::Result<Option<Line>> {
        loop {
            self.number += 1;
            let stored = next_line(&mut self.input, &mut self.buffer, self.number)?;
            if stored.is_empty() {
                if let Some(input) = self.later.pop_front() {
                    (self.input, self.part, self.number) = (input, self.part + 1, 0);
                    continue;
                }
                return Ok(self.partial.pop_first().map(|(_, line)| line.torn()));
            }

            let mut line = Line {
                part: self.part,
                number: self.number,
                stored: stored.to_string(),
                written: None,
                is_joined: false,
                is_torn: false,
            };
            let Some(envelope) = Envelope::of(&stored, &RUNTIME_FIELDS) else {
                return Ok(Some(line));
            };
            self.keeps_line_breaks |= envelope.message().ends_with('\n');
            let is_partial = envelope.is_partial(self.keeps_line_breaks);

            let stream = envelope.stream();
            match self.partial.remove(&stream) {
                Some(beginning) => line = beginning,
                None if is_partial || envelope.message().contains('\x1b') => {}
                None => {
                    line.written = Some(envelope.message().trim_end().to_owned());
                    return Ok(Some(line));
                }
            }

            line.written
                .get_or_insert_default()
                .push_str(envelope.message());
            line.is_joined |= is_partial;
            if !is_partial {
                let mut line = line.completed();
                if matches!(envelope, Envelope::Cri { .. }) && !stored.ends_with('\n') {
                    line.stored.pop();
                }
                return Ok(Some(line));
            }
            self.partial.insert(stream, line);
        }
    }
}

impl<R: BufRead> Iterator for Lines<R> {
    type Item = io::Result<Line>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}
