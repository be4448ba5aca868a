//! Traces: everything that happened in a run, as a list of named steps that can be replayed.
//!
//! A trace is JSON Lines: a header, then steps and client events in the order they happened, then the end with the
//! verdict. Steps are names (`deliver n1→n2 …`, `fire n2 election`, `crash n3 losing 2 writes`), so a trace still makes
//! sense after a step has been removed from it.

use std::io::{BufRead, Write};

use serde::{Deserialize, Serialize};

use crate::digest::Digest;
use crate::event::EventRecord;

/// The only version of the format that this build writes and replays.
pub const TRACE_VERSION: u32 = 1;

/// The first line of a trace, with everything that is needed to replay its steps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TraceHeader {
    /// Always `trace`, which says what kind of file this is.
    pub tribunal: String,
    /// [`TRACE_VERSION`].
    pub version: u32,
    /// The version of the tool that wrote it.
    pub tool_version: String,
    /// The protocol, by its name in the registry.
    pub protocol: String,
    /// The protocol's configuration, in the protocol's own format.
    pub config: serde_json::Value,
    /// A digest of the configuration. If the configuration was edited by hand, the trace is rejected.
    pub config_digest: Digest,
    /// The run's seed, if the run came from a seed.
    pub seed: Option<u64>,
    /// A command that repeats the run from its seed, if there is one.
    pub command: Option<String>,
    /// The model by which the client history is judged, with the initial value if there is one.
    pub model: Option<String>,
    /// True if the cluster properties are judged too, and not only the client history.
    #[serde(default = "judged")]
    pub properties: bool,
    /// An operation that the cluster must answer if nothing goes wrong after the last step, if that is judged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finally: Option<String>,
}

/// Returns true, because cluster properties are judged unless a trace says otherwise.
fn judged() -> bool {
    true
}

/// The last line of a trace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TraceEnd {
    /// A digest of all steps and client events.
    pub digest: Digest,
    /// `valid`, `unknown` or `invalid`.
    pub verdict: String,
    /// The name of the checker or property that was violated. Empty if none was.
    pub violated: String,
    /// The number of steps, which reveals a truncated file.
    pub steps: usize,
}

/// A line of a trace after its header.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TraceLine {
    /// A step of the cluster, by name.
    Step(String),
    /// An event that a client saw.
    Event(EventRecord),
    /// The last line, which says why the run ended.
    End(TraceEnd),
}

/// A whole trace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trace {
    /// What is needed to replay the steps.
    pub header: TraceHeader,
    /// Steps and client events, in order.
    pub lines: Vec<TraceLine>,
    /// How the run ended.
    pub end: TraceEnd,
}

/// Why a trace cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum TraceError {
    /// The file could not be read.
    #[error("cannot read the trace: {0}")]
    Io(#[from] std::io::Error),
    /// A line is not a valid line of a trace.
    #[error("line {line}: invalid trace line: {source}")]
    Line {
        /// The number of the line, from 1.
        line: usize,
        /// What is wrong with it.
        source: serde_json::Error,
    },
    /// The first line is not a header.
    #[error("this is not a trace; the first line must be {{\"tribunal\":\"trace\", …}}")]
    NotATrace,
    /// The trace has another version of the format.
    #[error(
        "the trace has format version {found}, but this build replays version {TRACE_VERSION}; use tribunal {tool} to \
         replay it"
    )]
    Version {
        /// The file's version.
        found: u64,
        /// The tool that wrote it.
        tool: String,
    },
    /// The last line is missing or has the wrong number of steps.
    #[error(
        "the trace is truncated after line {lines} (`end` is missing); run its seed again to get a complete trace"
    )]
    Truncated {
        /// The number of lines.
        lines: usize,
    },
    /// The configuration does not match the digest in the header.
    #[error(
        "the configuration in the header was changed after the trace was written, so its steps no longer apply"
    )]
    ConfigChanged,
    /// The number of steps does not match the end of the trace.
    #[error(
        "the trace was edited: its last line counts {said} steps, but it has {found}; use `tribunal shrink` to \
         shorten a trace"
    )]
    StepCount {
        /// The number of steps in the file.
        found: usize,
        /// The number of steps according to the end of the trace.
        said: usize,
    },
}

impl Trace {
    /// Returns the names of the steps, in order.
    pub fn steps(&self) -> impl Iterator<Item = &str> {
        self.lines.iter().filter_map(|line| match line {
            TraceLine::Step(name) => Some(name.as_str()),
            TraceLine::Event(_) | TraceLine::End(_) => None,
        })
    }

    /// Returns the history that clients saw, in order.
    pub fn events(&self) -> impl Iterator<Item = &EventRecord> {
        self.lines.iter().filter_map(|line| match line {
            TraceLine::Event(event) => Some(event),
            TraceLine::Step(_) | TraceLine::End(_) => None,
        })
    }

    /// Returns the digest of a configuration, as it is written in a header.
    pub fn config_digest(config: &serde_json::Value) -> Digest {
        Digest::default().then(&config.to_string())
    }

    /// Writes the trace.
    ///
    /// # Errors
    /// Those of the writer.
    pub fn write(&self, mut out: impl Write) -> std::io::Result<()> {
        serde_json::to_writer(&mut out, &self.header)?;
        out.write_all(b"\n")?;
        let end = TraceLine::End(self.end.clone());
        for line in self.lines.iter().chain([&end]) {
            serde_json::to_writer(&mut out, line)?;
            out.write_all(b"\n")?;
        }
        out.flush()
    }

    /// Reads a trace.
    ///
    /// # Errors
    ///
    /// If the input is not a trace, is incomplete, or cannot be replayed by this build.
    pub fn read(mut input: impl BufRead) -> Result<Self, TraceError> {
        Self::read_from(&mut input)
    }

    /// Has no type parameter, so it is compiled only once.
    fn read_from(input: &mut dyn BufRead) -> Result<Self, TraceError> {
        let mut texts = input.lines();
        let first = texts.next().transpose()?.unwrap_or_default();
        let header: serde_json::Value =
            serde_json::from_str(&first).map_err(|_| TraceError::NotATrace)?;
        if header["tribunal"] != "trace" {
            return Err(TraceError::NotATrace);
        }

        let found = header["version"].as_u64().unwrap_or(0);
        if found != u64::from(TRACE_VERSION) {
            let tool = header["tool_version"]
                .as_str()
                .unwrap_or("of another version")
                .to_owned();
            return Err(TraceError::Version { found, tool });
        }

        let header: TraceHeader = serde_json::from_value(header)
            .map_err(|source| TraceError::Line { line: 1, source })?;
        if Self::config_digest(&header.config) != header.config_digest {
            return Err(TraceError::ConfigChanged);
        }

        let mut lines = Vec::new();
        for (number, text) in texts.enumerate() {
            let line = number + 2;
            match serde_json::from_str(&text?)
                .map_err(|source| TraceError::Line { line, source })?
            {
                TraceLine::End(end) => {
                    let trace = Self { header, lines, end };
                    let found = trace.steps().count();
                    if found != trace.end.steps {
                        return Err(TraceError::StepCount {
                            found,
                            said: trace.end.steps,
                        });
                    }
                    return Ok(trace);
                }
                other => lines.push(other),
            }
        }

        Err(TraceError::Truncated {
            lines: lines.len() + 1,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{Kind, Process};
    use crate::value::Value;

    fn sample() -> Trace {
        let config = serde_json::json!({"nodes": 3});
        let event = EventRecord::new(
            Process::Client(0),
            Kind::Invoke,
            "read",
            Value::Nil,
            Value::Nil,
        );

        Trace {
            header: TraceHeader {
                tribunal: "trace".into(),
                version: TRACE_VERSION,
                tool_version: "0.1.0".into(),
                protocol: "raft".into(),
                config_digest: Trace::config_digest(&config),
                config,
                seed: Some(7),
                command: None,
                model: None,
                properties: true,
                finally: None,
            },
            lines: vec![
                TraceLine::Step("fire n1 election".into()),
                TraceLine::Event(event),
            ],
            end: TraceEnd {
                digest: Digest(5),
                verdict: "valid".into(),
                violated: String::new(),
                steps: 1,
            },
        }
    }

    #[test]
    fn a_trace_comes_back_as_it_was_written() {
        let mut bytes = Vec::new();
        sample().write(&mut bytes).unwrap();
        assert_eq!(Trace::read(&bytes[..]).unwrap(), sample());
    }

    #[test]
    fn what_cannot_be_replayed_is_refused() {
        let mut bytes = Vec::new();
        sample().write(&mut bytes).unwrap();
        let text = String::from_utf8(bytes).unwrap();
        let cut = &text[..text.rfind("{\"end\"").unwrap()];

        assert!(matches!(
            Trace::read(cut.as_bytes()),
            Err(TraceError::Truncated { lines: 3 })
        ));
        let newer = text.replacen("\"version\":1", "\"version\":9", 1);
        assert!(matches!(
            Trace::read(newer.as_bytes()),
            Err(TraceError::Version { found: 9, .. })
        ));
        let edited = text.replacen("\"nodes\":3", "\"nodes\":5", 1);
        assert!(matches!(
            Trace::read(edited.as_bytes()),
            Err(TraceError::ConfigChanged)
        ));
        assert!(matches!(
            Trace::read(&b"hello"[..]),
            Err(TraceError::NotATrace)
        ));
    }
}
