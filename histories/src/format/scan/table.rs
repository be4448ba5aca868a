//! The syntax of the rows of a table: `0,write,3,3,100,200` and a line break.

use memchr::memchr;

use super::super::layout::Layout;
use super::super::operations::cells;
use super::super::operations::record::OneOrTwo;
use super::super::operations::table::TableColumns;
use super::syntax::{Hole, Record, Syntax, Token, holes_of_event};
use super::text::number;
use crate::order::LineKind;
use crate::value::{Value, Values};

pub(super) struct Table<'l> {
    columns: &'l TableColumns,
    layout: &'l Layout,
    /// For each byte, whether it ends a cell without quotes.
    is_end: [bool; 256],
}

impl<'l> Table<'l> {
    pub(super) fn new(columns: &'l TableColumns, layout: &'l Layout) -> Self {
        let is_end = std::array::from_fn(|byte| {
            let character = char::from(byte as u8);
            let separates = match columns.separator {
                Some(separator) => character == separator,
                // Some blanks have several bytes.
                None => character.is_whitespace() || !character.is_ascii(),
            };
            separates || matches!(character, '"' | '\r' | '\n')
        });
        Self {
            columns,
            layout,
            is_end,
        }
    }

    /// Returns the content of the cell at the head of a text, and what follows the cell.
    #[inline(always)]
    fn cell<'a>(&self, text: &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
        if let [b'"', inside @ ..] = text {
            let end = inside.iter().position(|it| matches!(it, b'"' | b'\n'))?;
            return (inside[end] == b'"').then(|| (&inside[..end], &inside[end + 1..]));
        }

        let end = text.iter().position(|it| self.is_end[usize::from(*it)])?;
        Some(text.split_at(end))
    }

    /// Splits a row into the spellings of its cells, unless one has a quote inside.
    fn spellings<'a>(&self, row: &'a str) -> Option<Vec<&'a str>> {
        let separator = self.columns.separator;
        let is_padding = |it: char| it == ' ' || it == '\t' && separator.is_none();

        let (mut rest, mut spellings) = (row, Vec::new());
        loop {
            rest = rest.trim_start_matches(is_padding);
            let (_, after) = self.cell(rest.as_bytes())?;
            let (spelling, after) = rest.split_at_checked(rest.len() - after.len())?;
            spellings.push(spelling);

            if matches!(after, "\n" | "\r\n") {
                return Some(spellings);
            }
            rest = match separator {
                Some(separator) => after.strip_prefix(separator)?,
                None => after.strip_prefix(is_padding)?,
            };
        }
    }
}

impl Syntax for Table<'_> {
    const QUOTE: &'static str = "";

    fn record(&self, text: &[u8], _: u32) -> Option<Record> {
        let length = memchr(b'\n', text).map_or(text.len(), |end| end + 1);
        let row = text[..length].trim_ascii_end();
        Some(Record {
            // Only errors depend on the number of the line, and the reader finds them again.
            events: self.columns.row(1, row, self.layout).ok()?,
            length,
            lines_before: 0,
        })
    }

    fn probe(&self, text: &[u8]) -> Option<OneOrTwo> {
        match self.columns.form {
            LineKind::Events => self.record(text, 1)?.events,
            LineKind::Operations => self.columns.probe(text.trim_ascii_end(), self.layout),
        }
    }

    fn holes<'a>(&self, record: &'a str) -> Option<Vec<Hole<'a>>> {
        let fields = self.columns.names().zip(self.spellings(record)?);
        Some(match self.columns.form {
            LineKind::Events => holes_of_event(&Vec::from_iter(fields), |_| None),
            LineKind::Operations => {
                Vec::from_iter(fields.map(|(name, text)| (text, self.layout.usage(name))))
            }
        })
    }

    #[inline(always)]
    fn token<'a>(&self, text: &'a [u8], _: &mut Values) -> Option<(Token<'a>, &'a [u8])> {
        let (cell, rest) = self.cell(text)?;
        if let Some(number) = number(cell) {
            return Some((Token::Int(number), rest));
        }

        // The reader trims a cell.
        let cell = str::from_utf8(cell).ok()?;
        if cell.starts_with(char::is_whitespace) || cell.ends_with(char::is_whitespace) {
            return None;
        }
        let token = match cells::literal(cell) {
            Some(Value::Nil) => return None,
            None if !cells::may_be_number_or_json(cell) => Token::Text(cell),
            _ => Token::Other(cell.as_bytes()),
        };
        Some((token, rest))
    }

    fn value(&self, spelling: &[u8]) -> Option<Value> {
        str::from_utf8(spelling).ok().map(cells::value)
    }

    fn span(&self, time: Value, duration: Value) -> Option<(u64, u64)> {
        self.layout.span(time, duration)
    }
}
