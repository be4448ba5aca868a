//! Remembers how far an input was scanned, so that the reader can continue there.

use std::io::BufRead;

use super::super::edn::{self, EdnPosition};
use super::super::jepsen_json::{self, JsonPosition};
use super::super::layout::Layout;
use super::super::operations::table::{self, TableColumns};
use super::super::{Events, Format, erased, jsonl, operations};
use super::block::Block;
use super::chunks::{LastEnd, form_end, line_end};
use super::edn::Edn;
use super::json::{self, Json};
use super::shapes::Shapes;
use super::table::Table;

/// A format that has a scanner.
#[derive(Clone, Copy, Debug)]
pub(super) enum Scanner<'c> {
    Jsonl,
    Edn,
    Json,
    /// Whole operations, each an object.
    Objects(&'c Layout),
    /// The same in an array.
    Array(&'c Layout),
    /// Whole operations, each a row of a table with these columns.
    Rows(&'c TableColumns, &'c Layout),
}

impl Scanner<'_> {
    /// Returns the scanner of a format whose lines have events, if it has one.
    pub(super) fn of(format: Format) -> Option<Self> {
        match format {
            Format::Jsonl => Some(Self::Jsonl),
            Format::Edn => Some(Self::Edn),
            Format::JepsenJson => Some(Self::Json),
            _ => None,
        }
    }

    pub(super) fn last_end(self) -> LastEnd {
        match self {
            Self::Jsonl | Self::Objects(_) | Self::Rows(..) => line_end,
            Self::Edn => form_end,
            Self::Json | Self::Array(_) => json::comma_end,
        }
    }

    /// Scans a chunk.
    pub(super) fn scan(self, shapes: &mut Shapes, chunk: &[u8], is_first: bool) -> Block {
        let json = match self {
            Self::Edn => return shapes.scan(&Edn, chunk),
            Self::Rows(columns, layout) => return shapes.scan(&Table::new(columns, layout), chunk),
            Self::Jsonl => Json::Lines { is_first },
            Self::Json => Json::Events,
            Self::Objects(layout) | Self::Array(layout) => Json::Operations {
                layout,
                is_array: matches!(self, Self::Array(_)),
            },
        };
        shapes.scan(&json, chunk)
    }
}

/// The position at which a reader would continue.
#[derive(Clone, Copy, Debug)]
pub(super) struct ScannedTo {
    /// The line of the next byte.
    pub(super) line: u64,
    events: u64,
    in_edn: EdnPosition,
    in_json: JsonPosition,
}

impl ScannedTo {
    /// The beginning of an input.
    pub(super) const START: Self = Self {
        line: 1,
        events: 0,
        in_edn: EdnPosition::Start,
        in_json: JsonPosition::Start,
    };

    /// Skips the opening of a collection, and returns where the events begin.
    pub(super) fn open(&mut self, scanner: Scanner<'_>, text: &[u8]) -> usize {
        match scanner {
            Scanner::Edn if self.in_edn == EdnPosition::Start => {
                let (in_edn, line, length) = edn::opening(text, self.line);
                self.in_edn = in_edn;
                self.line = line;
                length
            }
            Scanner::Json | Scanner::Array(_)
                if self.in_json == JsonPosition::Start && self.line == 1 =>
            {
                let (in_json, lines, length) = json::opening(text);
                self.in_json = in_json;
                self.line += u64::from(lines);
                length
            }
            _ => 0,
        }
    }

    /// Moves to the end of a block.
    pub(super) fn pass(&mut self, block: &Block) {
        self.line += u64::from(block.lines_scanned);
        self.events += block.len() as u64;
        if block.len() > 0 {
            self.in_edn = self.in_edn.after_event();
            self.in_json = self.in_json.after_comma();
        }
    }

    /// Parses the rest of the input with the reader.
    pub(super) fn read<'a>(self, scanner: Scanner<'a>, rest: impl BufRead + 'a) -> Events<'a> {
        let rest = erased(rest);
        match scanner {
            Scanner::Jsonl => Box::new(jsonl::read_from(rest, self.line, self.events)),
            Scanner::Edn => Box::new(edn::read_from(rest, self.line, self.in_edn)),
            Scanner::Json => Box::new(jepsen_json::read_from(rest, self.line, self.in_json)),
            Scanner::Objects(layout) => {
                let place = match self.events {
                    0 => JsonPosition::Start,
                    _ => JsonPosition::Stream,
                };
                operations::events(operations::objects(rest, self.line, place), layout)
            }
            Scanner::Array(layout) => {
                operations::events(operations::objects(rest, self.line, self.in_json), layout)
            }
            Scanner::Rows(columns, layout) => {
                Box::new(table::read_from(rest, self.line, columns, layout))
            }
        }
    }
}
