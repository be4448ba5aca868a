//! Makes the events of a record from those of an earlier one that differs only in its data.
//!
//! For example, `{"in":{"op":"put","value":7},"ok":true,"start":10,"end":20}` has the template
//! `{"in":{"op":"put","value":_},"ok":true,"start":_,"end":_}`. The reader gets it once with markers in the holes, and
//! the events that it returns show where each hole goes. So only the reader knows what fields mean.

use std::sync::Arc;

use super::super::layout::Usage;
use super::super::operations::record::OneOrTwo;
use super::block::BlockBuilder;
use super::filling::Filling;
use super::syntax::{Syntax, Token};
use crate::event::{Event, EventRecord, FunctionId, Kind, Process};
use crate::extras::ExtraId;
use crate::history::Remark;
use crate::packed::{self, Packed};
use crate::role::FieldRole;
use crate::value::{Value, ValueId, Values};

/// The marker of the first hole with data.
const DATA: i64 = 918_273_645_546_000;

/// Returns the marker of a hole. That of a time is a date if the real time is a text.
fn marker<S: Syntax>(usage: Usage, real: Token<'_>, data: usize) -> String {
    let step = u8::from(usage == Usage::Own(FieldRole::End));
    match (usage, real) {
        (Usage::Own(FieldRole::Process), _) => "918273".to_owned(),
        (Usage::Own(FieldRole::Duration), _) => "91".to_owned(),
        (Usage::Own(_), Token::Text(_)) => format!("{0}2091-08-27T03:06:4{step}Z{0}", S::QUOTE),
        (Usage::Own(_), _) => format!("198273645{step}"),
        _ => (DATA + data as i64).to_string(),
    }
}

/// A value of an event, with holes.
enum Shape {
    Nil,
    /// Packed values.
    Constant(Vec<u8>),
    Hole(usize),
    List(Vec<Self>),
    /// Keys and values alternate.
    Map(Vec<Self>),
}

impl Shape {
    /// Turns the markers in a value into holes, and records that these are used.
    fn of(value: &Value, is_used: &mut [bool]) -> Self {
        let hole = value.as_int().and_then(|it| it.checked_sub(DATA));
        let hole = hole.and_then(|it| usize::try_from(it).ok());

        match (value, hole) {
            (_, Some(hole)) if hole < is_used.len() => {
                is_used[hole] = true;
                Self::Hole(hole)
            }
            (Value::Nil, _) => Self::Nil,
            (Value::List(items), _) => Self::List(Self::joined(items.iter(), is_used)),
            (Value::Map(fields), _) => {
                let items = fields.iter().flat_map(|(name, value)| [name, value]);
                Self::Map(Self::joined(items, is_used))
            }
            _ => {
                let mut bytes = Vec::new();
                packed::pack(value, &mut bytes);
                Self::Constant(bytes)
            }
        }
    }

    /// Converts the items of a collection, and joins adjacent constants.
    fn joined<'v>(items: impl Iterator<Item = &'v Value>, is_used: &mut [bool]) -> Vec<Self> {
        let mut shapes = Vec::new();
        for item in items {
            match (Self::of(item, is_used), shapes.last_mut()) {
                (Self::Constant(more), Some(Self::Constant(bytes))) => bytes.extend(more),
                (shape, _) => shapes.push(shape),
            }
        }
        shapes
    }

    fn pack<S: Syntax>(
        &self,
        filling: &Filling<'_, S>,
        values: &Values,
        bytes: &mut Vec<u8>,
    ) -> Option<()> {
        match self {
            Self::Nil => packed::pack_nil(bytes),
            Self::Constant(constant) => bytes.extend_from_slice(constant),
            Self::Hole(hole) => filling.pack(*hole, values, bytes)?,
            Self::List(items) | Self::Map(items) => {
                let begin = match self {
                    Self::List(_) => packed::open_list(bytes),
                    _ => packed::open_map(bytes),
                };
                for item in items {
                    item.pack(filling, values, bytes)?;
                }
                packed::close(begin, bytes);
            }
        }
        Some(())
    }

    #[inline(always)]
    fn id<'a, S: Syntax>(
        &self,
        filling: &Filling<'a, S>,
        builder: &mut BlockBuilder<'a>,
    ) -> Option<ValueId> {
        match self {
            Self::Nil => Some(ValueId::NIL),
            Self::Hole(hole) => filling.id(*hole, builder),
            Self::Constant(bytes) => Some(builder.values().intern(Packed::new(bytes).value())),
            _ => builder.packed(|values, bytes| self.pack(filling, values, bytes)),
        }
    }
}

struct EventTemplate {
    kind: Kind,
    function: Arc<str>,
    /// The client, if no hole has it.
    client: Process,
    key: Shape,
    value: Shape,
    error: Shape,
    extra: Shape,
}

impl EventTemplate {
    fn of(marked: &EventRecord, is_used: &mut [bool]) -> Self {
        Self {
            kind: marked.kind,
            function: marked.function.clone(),
            client: marked.process,
            key: Shape::of(&marked.key, is_used),
            value: Shape::of(&marked.value, is_used),
            error: Shape::of(&marked.error, is_used),
            extra: Shape::of(&marked.extra, is_used),
        }
    }

    #[inline(always)]
    fn fill<'a, S: Syntax>(
        &self,
        (function, time): (FunctionId, Option<u64>),
        filling: &Filling<'a, S>,
        builder: &mut BlockBuilder<'a>,
    ) -> Option<(Event, Remark)> {
        let event = Event::new(filling.client.unwrap_or(self.client), self.kind, function)
            .at(time)
            .with(
                self.key.id(filling, builder)?,
                self.value.id(filling, builder)?,
            );

        let error = self.error.id(filling, builder)?;
        let extra = match &self.extra {
            Shape::Nil => ExtraId::NONE,
            shape => builder.extra(|values, bytes| shape.pack(filling, values, bytes))?,
        };
        Some((event, Remark { error, extra }))
    }
}

/// The texts between the holes of a record, each with the usage of the hole after it.
pub(super) type Pieces<'a> = Vec<(&'a str, Option<Usage>)>;

/// The events of all records of one shape.
pub(super) struct Template {
    first: EventTemplate,
    second: Option<EventTemplate>,
    /// The holes that no event has, such as Jepsen's `index`.
    dropped: Vec<usize>,
    pub(super) line_breaks: u32,
}

impl Template {
    /// Makes the template of a record, given the events that the reader made of it.
    pub(super) fn of<'a, S: Syntax>(
        syntax: &S,
        record: &'a str,
        real: &OneOrTwo,
    ) -> Option<(Self, Pieces<'a>)> {
        let (pieces, marked) = with_markers(syntax, record)?;
        let probed = syntax.probe(marked.as_bytes())?;

        let is_data = |usage: &Usage| !matches!(usage, Usage::Own(_));
        let mut is_used = vec![false; pieces.iter().filter_map(|it| it.1).filter(is_data).count()];
        let template = Self {
            first: EventTemplate::of(&probed.0, &mut is_used),
            second: (probed.1.as_ref()).map(|it| EventTemplate::of(it, &mut is_used)),
            dropped: (0..is_used.len()).filter(|it| !is_used[*it]).collect(),
            line_breaks: u32::try_from(record.matches('\n').count()).ok()?,
        };

        let agrees = |text: &str, (first, second): &OneOrTwo| {
            let expected = [first].into_iter().chain(second);
            let expected = expected.map(|it| EventRecord {
                line: 0,
                ..it.clone()
            });
            template.events(syntax, text, &pieces) == Some(expected.collect())
        };
        (agrees(&marked, &probed) && agrees(record, real)).then_some((template, pieces))
    }

    /// Returns the events that the template makes of a text.
    fn events<S: Syntax>(
        &self,
        syntax: &S,
        text: &str,
        pieces: &Pieces<'_>,
    ) -> Option<Vec<EventRecord>> {
        let (mut filling, mut builder) = (Filling::new(syntax), BlockBuilder::new(0));
        let mut rest = text.as_bytes();
        for (piece, hole) in pieces {
            rest = rest.strip_prefix(piece.as_bytes())?;
            if let Some(usage) = hole {
                rest = filling.take(*usage, rest, builder.values())?;
            }
        }

        let function = self.function(&mut builder)?;
        self.push(function, &filling, 0, &mut builder)?;
        Some(builder.finish(0, 0).into_records(0))
    }

    /// Returns the id that the name of the operation has in a block.
    pub(super) fn function(&self, builder: &mut BlockBuilder<'_>) -> Option<FunctionId> {
        builder.function(&self.first.function)
    }

    /// Adds the events of a record. Returns `None` if the reader has to look at it.
    #[inline(always)]
    pub(super) fn push<'a, S: Syntax>(
        &self,
        function: FunctionId,
        filling: &Filling<'a, S>,
        line: u32,
        builder: &mut BlockBuilder<'a>,
    ) -> Option<()> {
        let [start, end] = filling.times(self.second.is_some())?;
        (self.dropped.iter().all(|it| filling.is_readable(*it))).then_some(())?;

        let first = self.first.fill((function, start), filling, builder)?;
        if let Some(second) = &self.second {
            let second = second.fill((function, end), filling, builder)?;
            builder.push_event(first, line);
            builder.push_event(second, line);
        } else {
            builder.push_event(first, line);
        }
        Some(())
    }
}

/// Cuts a record at the values that fit their holes. Also returns it with markers in place of these.
fn with_markers<'a, S: Syntax>(syntax: &S, record: &'a str) -> Option<(Pieces<'a>, String)> {
    let mut holes = syntax.holes(record)?;
    holes.sort_by_key(|(text, _)| text.as_ptr());

    let (mut filling, mut values) = (Filling::new(syntax), Values::default());
    let (mut pieces, mut marked, mut copied) = (Vec::new(), String::new(), 0);
    for (text, usage) in holes {
        let begin = text.as_ptr().addr() - record.as_ptr().addr();
        let (from_hole, data) = (&record.as_bytes()[begin..], filling.data.len());
        let Some((token, rest)) = syntax.token(from_hole, &mut values) else {
            continue;
        };
        if rest.len() + text.len() != from_hole.len()
            || filling.take(usage, from_hole, &mut values).is_none()
        {
            continue;
        }

        pieces.push((&record[copied..begin], Some(usage)));
        marked.extend([&record[copied..begin], &marker::<S>(usage, token, data)]);
        copied = begin + text.len();
    }

    pieces.push((&record[copied..], None));
    marked += &record[copied..];
    Some((pieces, marked))
}
