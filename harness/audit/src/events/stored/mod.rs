//! Reads logs that Tribunal has not recorded, for `tribunal check`.
//!
//! [`Lines`] unwraps a file, and its [`Chronology`] decides on their order. A [`Survey`] of each log decides on its
//! [`Layout`]. A [`LogReader`] then finds the node and the events of each line.

mod envelope;
mod etcd_trace;
mod node_fields;
mod order;
mod prefix;
mod quoting;
mod survey;
mod timestamp;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::str::FromStr;

use regex_lite::Regex;
use tribunal_checkers::properties::events::{EventCoverage, EventReader};
use tribunal_histories::protocol_events::has_event;

pub use self::envelope::{Line, Lines};
use self::etcd_trace::{EtcdTrace, is_trace};
pub use self::order::{Chronology, reverse, without_doubles};
use self::quoting::plain_line;
pub use self::survey::{Survey, UnclearNodes};
pub use self::timestamp::Timestamp;
use super::pattern::{EventPattern, Patterns};

/// The `[events]` of a file, as far as they apply to stored logs.
#[derive(Clone, Debug, Default)]
pub struct LogPatterns {
    pub(crate) patterns: Vec<EventPattern>,
    /// The names of the properties that must be checked.
    pub required: Vec<String>,
    /// True if the file has a `dump`, which only an audit can run. Its `require` then does not apply.
    pub has_dump: bool,
}

impl LogPatterns {
    /// Returns false if a line certainly has no event, and does not say whose events follow.
    pub fn may_matter(&self, line: &Line) -> bool {
        let stored = &*plain_line(&line.stored);
        let logged = line.logged().unwrap_or_default();
        let may_match = |text| self.patterns.iter().any(|it| it.may_match(text));
        has_event(stored)
            || line.is_omitted()
            || is_trace(line.text())
            || prefix::heading(stored).is_some()
            || [line.text(), stored, &logged].into_iter().any(may_match)
    }

    /// Returns the name of the event that the pattern with this expression makes.
    pub fn event_of(&self, regex: &str) -> Option<&str> {
        self.patterns
            .iter()
            .find_map(|pattern| pattern.event_of(regex))
    }

    /// Begins the survey of a file. `is_node_known` is true if the user has chosen a [`NodeFrom`].
    pub fn survey(&self, is_only_file: bool, is_node_known: bool) -> Survey<'_> {
        Survey::new(&self.patterns, is_only_file, is_node_known)
    }
}

/// Where the node of a line comes from.
#[derive(Clone, Debug)]
pub enum NodeFrom {
    /// The event's `node`, or else the name of the file.
    File,
    /// The name at this position in the prefix.
    Prefix(usize),
    /// The last heading of `tail` or `head`.
    Heading,
    /// The capture `node`, or else the first one.
    Regex(Regex),
}

impl FromStr for NodeFrom {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "file" => Ok(Self::File),
            "prefix" => Ok(Self::Prefix(0)),
            _ => match Regex::new(text) {
                Ok(regex) if regex.captures_len() > 1 => Ok(Self::Regex(regex)),
                Ok(_) => Err(r"expected file, prefix, or a regular expression with a group, such as 'host=(\w+)'".to_owned()),
                Err(error) => Err(format!("invalid regular expression: {error}")),
            },
        }
    }
}

/// How the lines of a file are read.
#[derive(Clone, Debug)]
pub struct Layout {
    node_from: NodeFrom,
    acceptors: Vec<String>,
    is_trace: bool,
}

impl Layout {
    /// Decides on the layout of one of `all` files. `chosen` is the user's choice.
    pub fn of<'a>(
        survey: &Survey<'a>,
        all: &[Survey<'a>],
        chosen: Option<&NodeFrom>,
    ) -> Result<Self, UnclearNodes> {
        let node_from = match chosen {
            Some(chosen) => chosen.clone(),
            None if survey.has_headings => NodeFrom::Heading,
            None => survey
                .node_column(all)?
                .map_or(NodeFrom::File, NodeFrom::Prefix),
        };
        Ok(Self {
            node_from,
            acceptors: survey.acceptors.clone(),
            is_trace: survey.is_trace(),
        })
    }
}

/// Translates the lines of all files for an [`EventReader`].
#[derive(Debug)]
pub struct LogReader<'a> {
    layouts: &'a [Layout],
    /// The last heading in each file.
    headings: Vec<Option<String>>,
    /// The prefix that stands for each acceptor.
    acceptors: BTreeMap<&'a str, String>,
    patterns: Patterns,
    has_patterns: bool,
    trace: EtcdTrace,
}

impl<'a> LogReader<'a> {
    pub fn new(patterns: &LogPatterns, layouts: &'a [Layout]) -> Self {
        Self {
            layouts,
            headings: vec![None; layouts.len()],
            acceptors: BTreeMap::new(),
            patterns: Patterns::new(patterns.patterns.clone()),
            has_patterns: !patterns.patterns.is_empty(),
            trace: EtcdTrace::default(),
        }
    }

    /// Passes the next line of a file to the reader.
    pub fn read(&mut self, reader: &mut EventReader, source: usize, whole: &Line) {
        reader.locate_next(source, whole.part, whole.number);
        if whole.is_omitted() {
            let why = "journalctl has left out a message of over 4,096 bytes; export the log with `journalctl --all -o json`";
            return reader.reject_line(source, why.to_owned());
        }

        let line = &*plain_line(&whole.stored);
        let layout = &self.layouts[source];
        if let Some(heading) = prefix::heading(line) {
            self.headings[source] = Some(heading.to_owned());
        }

        let (mut node, after_prefix) = match &layout.node_from {
            NodeFrom::File => (None, None),
            NodeFrom::Heading => (self.headings[source].as_deref(), None),
            NodeFrom::Prefix(column) => prefix::names(line)
                .nth(*column)
                .map(|it| (it.text, it.rest))
                .unzip(),
            NodeFrom::Regex(regex) => captured_node(regex, line).unzip(),
        };

        let written = whole.written.as_deref();
        let logged = self.has_patterns.then(|| whole.logged()).flatten();
        let mut texts = [written, Some(line), logged.as_deref()]
            .into_iter()
            .flatten();
        let is_trace = layout.is_trace && is_trace(written.unwrap_or(line));
        let may_match = texts.any(|text| self.patterns.may_match(text)) && !has_event(line);
        // A pattern would take the beginning of a value for all of it.
        if whole.is_torn && (is_trace || may_match) {
            return reader.skip_torn_line();
        }

        let events: Cow<'_, str> = if is_trace {
            match self.trace.events(written.unwrap_or(line)) {
                Ok(events) if line.ends_with('\n') => (events + "\n").into(),
                Ok(events) => events.into(),
                Err(why) => return reader.reject_line(source, why),
            }
        } else if may_match {
            let mut forms = Vec::from_iter(written.into_iter().chain(logged.as_deref()));
            forms.extend(prefix::forms(line, after_prefix));
            self.patterns.events(source, node, &forms).into()
        } else {
            line.into()
        };

        if node.is_none() && !matches!(layout.node_from, NodeFrom::File) && has_event(&events) {
            let why = "the line has an event, but names no node; remove it, or say where the node is with --node-from";
            return reader.reject_line(source, why.to_owned());
        }
        if let Some(name) = node
            && let Some(acceptor) = prefix::only_part(name, &layout.acceptors)
            && has_event(&events)
            && self
                .acceptors
                .entry(acceptor)
                .or_insert_with(|| name.to_owned())
                == name
        {
            node = Some(acceptor);
        }
        reader.read_line_of(node, source, 0, &events);
    }

    /// Adds what only the translation knows.
    pub fn complete(&self, coverage: &mut EventCoverage) {
        self.patterns.add_counts(coverage);
        self.trace.add_limits(coverage);
    }
}

/// Returns the node that a regular expression captures, and the line after its match.
fn captured_node<'a>(regex: &Regex, line: &'a str) -> Option<(&'a str, &'a str)> {
    let captures = regex.captures(line)?;
    let node = captures.name("node").or(captures.get(1))?;
    Some((node.as_str(), &line[captures.get(0)?.end()..]))
}
