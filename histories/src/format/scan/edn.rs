//! The syntax of Jepsen's histories in EDN: `{:index 0, :time 12, :process 0, :type :invoke, :f :write, :value 3}`.

use super::super::edn::{self, EdnForm, Parser};
use super::notation::{self, Notation};
use super::syntax::{Hole, Record, Syntax, Token, holes_of_event};
use super::text::{past, token};
use crate::value::{Value, Values};

pub(super) struct Edn;

impl Notation for Edn {
    const NIL: &'static [u8] = b"nil";

    /// Skips spaces and commas.
    #[inline]
    fn spaces(text: &[u8]) -> &[u8] {
        let mut rest = text;
        while let [b' ' | b',', after @ ..] = rest {
            rest = after;
        }
        rest
    }

    #[inline]
    fn separator(text: &[u8]) -> Option<&[u8]> {
        Some(text)
    }

    fn name(text: &[u8]) -> Option<(&[u8], &[u8])> {
        let (token, rest) = token(text)?;
        let name = token.strip_prefix(b":").filter(|name| !name.is_empty());
        name.map(|name| (name, rest))
    }
}

impl Syntax for Edn {
    const QUOTE: &'static str = "\"";

    #[inline]
    fn gap<'a>(&self, text: &'a [u8], mut line: u32) -> (&'a [u8], u32) {
        let mut rest = text;
        while let [byte @ (b' ' | b',' | b'\n' | b'\r' | b'\t'), after @ ..] = rest {
            line += u32::from(*byte == b'\n');
            rest = after;
        }
        (rest, line)
    }

    fn record(&self, text: &[u8], _: u32) -> Option<Record> {
        let mut parser = Parser::new(text, 0);
        parser.skip_blank().ok()?;
        let lines_before = u32::try_from(parser.line()).ok()?;

        let events = match parser.form().ok()? {
            EdnForm::Value(value) => Some((edn::event(1, &value).ok()?, None)),
            EdnForm::Discarded => None,
            EdnForm::Close(_) | EdnForm::End => return None,
        };
        Some(Record {
            events,
            length: text.len() - parser.rest().len(),
            lines_before,
        })
    }

    fn holes<'a>(&self, record: &'a str) -> Option<Vec<Hole<'a>>> {
        let map = record.strip_prefix("#jepsen.history.Op").unwrap_or(record);
        Some(holes_of_event(&fields(map)?, fields))
    }

    #[inline(always)]
    fn token<'a>(&self, text: &'a [u8], values: &mut Values) -> Option<(Token<'a>, &'a [u8])> {
        notation::scan::<Self>(text, values)
    }

    fn value(&self, spelling: &[u8]) -> Option<Value> {
        let mut parser = Parser::new(spelling, 1);
        let value = parser.value().ok()?;
        parser.rest().is_empty().then_some(value)
    }
}

/// Splits a map whose keys are keywords into its fields.
fn fields(map: &str) -> Option<Vec<(&str, &str)>> {
    let position = |rest: &[u8]| map.len() - rest.len();
    let mut rest = Edn.gap(past(map.as_bytes(), b"{")?, 0).0;

    let mut fields = Vec::new();
    while !rest.starts_with(b"}") {
        let (name, after) = Edn::name(rest)?;
        let value = Edn.gap(after, 0).0;
        let mut parser = Parser::new(value, 1);
        parser.value().ok()?;

        let spelling = map.get(position(value)..position(parser.rest()))?;
        fields.push((str::from_utf8(name).ok()?, spelling));
        rest = Edn.gap(&map.as_bytes()[position(parser.rest())..], 0).0;
    }
    Some(fields)
}
