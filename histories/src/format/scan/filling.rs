//! The contents of the holes of one record: its client, its times and its data.

use rustc_hash::FxHashMap;

use super::super::layout::Usage;
use super::super::operations::record::NEVER;
use super::block::BlockBuilder;
use super::syntax::{Syntax, Token};
use crate::event::Process;
use crate::fields::process_of;
use crate::packed;
use crate::role::FieldRole;
use crate::timestamp::{self, Minute};
use crate::value::{Value, ValueId, Values};

/// The times of a record.
#[derive(Clone, Copy, Default)]
struct Times<'a> {
    start: Option<u64>,
    end: Option<u64>,
    /// The last of these two as it was written, which shows its resolution.
    last: Option<Token<'a>>,
    duration: Option<Token<'a>>,
}

pub(super) struct Filling<'a, S> {
    syntax: &'a S,
    pub(super) client: Option<Process>,
    times: Times<'a>,
    pub(super) data: Vec<Token<'a>>,
    /// What earlier records had: the minute of the last date, and the names of clients.
    minute: Minute<'a>,
    clients: FxHashMap<&'a str, Process>,
}

impl<'a, S: Syntax> Filling<'a, S> {
    pub(super) fn new(syntax: &'a S) -> Self {
        Self {
            syntax,
            client: None,
            times: Times::default(),
            data: Vec::new(),
            minute: Minute::default(),
            clients: FxHashMap::default(),
        }
    }

    /// Begins the next record.
    #[inline]
    pub(super) fn clear(&mut self) {
        (self.client, self.times) = (None, Times::default());
        self.data.clear();
    }

    /// Takes the value at the head of a text if it fits a hole, and returns the rest.
    #[inline(always)]
    pub(super) fn take(
        &mut self,
        usage: Usage,
        text: &'a [u8],
        values: &mut Values,
    ) -> Option<&'a [u8]> {
        let (token, rest) = self.syntax.token(text, values)?;
        match usage {
            Usage::Unexamined => self.data.push(token),
            Usage::Copied { texts } if self.is_copied(token, texts) => self.data.push(token),
            Usage::Own(FieldRole::Process) => self.client = Some(self.process(token)?),
            Usage::Own(FieldRole::Duration) => self.times.duration = Some(token),
            Usage::Own(FieldRole::End) => {
                self.times.end = Some(self.time(token).filter(|end| ![0, NEVER].contains(end))?);
                self.times.last = Some(token);
            }
            Usage::Own(_) => {
                self.times.start = Some(self.time(token)?);
                self.times.last = Some(token);
            }
            _ => return None,
        }
        Some(rest)
    }

    #[inline]
    fn is_copied(&self, token: Token<'_>, texts: bool) -> bool {
        match token {
            Token::Int(number) => number != 0 && number.unsigned_abs() != NEVER,
            Token::Text(text) => texts && !text.is_empty(),
            Token::Other(spelling) => match self.syntax.value(spelling) {
                Some(Value::Int(number)) => self.is_copied(Token::Int(number), texts),
                Some(Value::Text(text)) => self.is_copied(Token::Text(&text), texts),
                Some(Value::Number(_)) => texts,
                _ => false,
            },
            Token::Stored(_) => false,
        }
    }

    #[inline]
    fn process(&mut self, token: Token<'a>) -> Option<Process> {
        match token {
            Token::Int(number) if let Some(client) = Process::numbered(number) => Some(client),
            Token::Text(name) if !name.is_empty() => {
                let client = self.clients.entry(name);
                Some(*client.or_insert_with(|| Process::named(name)))
            }
            _ => process_of(&self.scalar(token)?).ok(),
        }
    }

    #[inline]
    fn time(&mut self, token: Token<'a>) -> Option<u64> {
        match token {
            Token::Int(number) => u64::try_from(number).ok(),
            Token::Text(text) => self.minute.read(text),
            _ => timestamp::read(&self.scalar(token)?).ok()?,
        }
    }

    /// Returns the value of a token that is no transaction.
    fn scalar(&self, token: Token<'_>) -> Option<Value> {
        match token {
            Token::Int(number) => Some(Value::Int(number)),
            Token::Text(text) => Some(Value::text(text)),
            Token::Other(spelling) => self.syntax.value(spelling).filter(|it| !it.is_nil()),
            Token::Stored(_) => None,
        }
    }

    /// Returns the time of an event, or the times of the two events of an operation. Returns `None` if the reader has to
    /// look at them.
    #[inline]
    pub(super) fn times(&self, is_operation: bool) -> Option<[Option<u64>; 2]> {
        if !is_operation {
            return Some([self.times.start, None]);
        }

        let (start, end) = match self.times.duration {
            Some(duration) => {
                let time = self.scalar(self.times.last?)?;
                let span = self.syntax.span(time, self.scalar(duration)?);
                span.filter(|(_, end)| *end != NEVER)?
            }
            None => (self.times.start?, self.times.end.or(self.times.start)?),
        };
        (start != 0 && !timestamp::is_earlier(end, start)).then_some([Some(start), Some(end)])
    }

    /// Returns whether the reader accepts what is in a hole.
    pub(super) fn is_readable(&self, hole: usize) -> bool {
        let token = self.data[hole];
        !matches!(token, Token::Other(_)) || self.scalar(token).is_some()
    }

    /// Returns the id of what is in a hole.
    #[inline(always)]
    pub(super) fn id(&self, hole: usize, builder: &mut BlockBuilder<'a>) -> Option<ValueId> {
        match self.data[hole] {
            Token::Int(number) => Some(builder.values().intern_int(number)),
            Token::Text(text) => Some(builder.text(text)),
            token @ Token::Other(spelling) => builder.spelled(spelling, || self.scalar(token)),
            Token::Stored(id) => Some(id),
        }
    }

    /// Appends what is in a hole.
    #[inline]
    pub(super) fn pack(&self, hole: usize, values: &Values, bytes: &mut Vec<u8>) -> Option<()> {
        match self.data[hole] {
            Token::Int(number) => packed::pack_int(number, bytes),
            Token::Text(text) => packed::pack_text(text, bytes),
            token @ Token::Other(_) => packed::pack(&self.scalar(token)?, bytes),
            Token::Stored(id) => bytes.extend(values.packed(id, &mut Vec::new()).bytes()),
        }
        Some(())
    }
}
