//! Blocks: the events of a chunk. Names and values are ids, which are valid only within the block.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::syntax::Record;
use crate::builder::HistoryBuilder;
use crate::event::{Event, EventRecord, FunctionId};
use crate::extras::ExtraId;
use crate::history::{History, Remark};
use crate::packed::Packed;
use crate::rule::RuleBroken;
use crate::value::{Value, ValueId, Values};

/// The events of a chunk.
#[derive(Debug, Default)]
pub(super) struct Block {
    /// The events. Invocations and completions are not paired yet.
    history: History,
    /// The line of each event, counted from 0 in the chunk.
    lines: Vec<u32>,
    /// The number of lines that were scanned completely.
    pub(super) lines_scanned: u32,
    /// Where the scanner stopped, in bytes from the chunk's beginning; the chunk's length if it reached the end.
    pub(super) stopped_at: usize,
}

impl Block {
    /// Returns the number of events.
    pub(super) fn len(&self) -> usize {
        self.history.len()
    }

    /// Appends its events to a history, given the chunk's first line.
    ///
    /// # Errors
    /// The first rule that one of them breaks.
    pub(super) fn append_to(
        self,
        builder: &mut HistoryBuilder,
        lines: &mut Vec<u32>,
        first_line: u64,
    ) -> Result<(), RuleBroken> {
        let History {
            events,
            remarks,
            functions: names,
            values,
            extras,
            ..
        } = self.history;
        let places = builder.history.values.absorb(values);
        let offset = builder.history.extras.absorb(&extras);

        // If a history has too many names, the error belongs to the event with the first name beyond the limit.
        let mut functions: Vec<Option<FunctionId>> = vec![None; names.len()];
        let mut remarks = remarks.into_iter().peekable();
        lines.reserve(events.len());
        builder.reserve(events.len());
        for (index, (mut event, line)) in events.into_iter().zip(self.lines).enumerate() {
            let line = first_line + u64::from(line);
            let local = event.function.number();
            event.function = match functions[local] {
                Some(function) => function,
                None => {
                    let function = builder.function_id(&names[local], line)?;
                    *functions[local].insert(function)
                }
            };
            event.value = event.value.absorbed(&places);
            event.key = event.key.absorbed(&places);
            let remark = remarks.next_if(|(of, _)| *of as usize == index);
            let remark = remark.map_or(Remark::NONE, |(_, remark)| Remark {
                error: remark.error.absorbed(&places),
                extra: remark.extra.absorbed(offset),
            });
            builder.push_event(event, remark, line)?;
            lines.push(u32::try_from(line).unwrap_or(u32::MAX));
        }
        Ok(())
    }

    /// Returns its events as a reader would, given the chunk's first line.
    pub(super) fn into_records(self, first_line: u64) -> Vec<EventRecord> {
        let records = self.history.records().zip(self.lines);
        let with_line = |(record, line)| EventRecord {
            line: first_line + u64::from(line),
            ..record
        };
        records.map(with_line).collect()
    }
}

/// Builds a block. Values are looked up by their spelling before they are parsed, because most of them occur again and
/// again.
#[derive(Debug, Default)]
pub(super) struct BlockBuilder<'a> {
    block: Block,
    function_ids: FxHashMap<Arc<str>, FunctionId>,
    texts: FxHashMap<&'a str, ValueId>,
    spellings: FxHashMap<&'a [u8], ValueId>,
    buffer: Vec<u8>,
}

impl<'a> BlockBuilder<'a> {
    /// Makes a builder for a chunk of this size.
    pub(super) fn new(bytes: usize) -> Self {
        /// The size of the shortest common events.
        const EVENT_BYTES: usize = 64;
        let mut builder = Self::default();
        builder.block.history.events.reserve(bytes / EVENT_BYTES);
        builder.block.lines.reserve(bytes / EVENT_BYTES);
        builder
    }

    /// Returns the id of an operation's name. Returns `None` if the block has too many.
    pub(super) fn function(&mut self, name: &Arc<str>) -> Option<FunctionId> {
        if let Some(id) = self.function_ids.get(name) {
            return Some(*id);
        }

        let id = FunctionId(u16::try_from(self.block.history.functions.len()).ok()?);
        self.function_ids.insert(name.clone(), id);
        self.block.history.functions.push(name.clone());
        Some(id)
    }

    #[inline]
    pub(super) fn values(&mut self) -> &mut Values {
        &mut self.block.history.values
    }

    #[inline]
    pub(super) fn text(&mut self, text: &'a str) -> ValueId {
        let values = &mut self.block.history.values;
        let id = self.texts.entry(text);
        *id.or_insert_with(|| values.append(Value::text(text)))
    }

    /// Returns the id of the value with this spelling. `read` parses the value if the spelling is new.
    pub(super) fn spelled(
        &mut self,
        spelling: &'a [u8],
        read: impl FnOnce() -> Option<Value>,
    ) -> Option<ValueId> {
        if let Some(id) = self.spellings.get(spelling) {
            return Some(*id);
        }

        let id = self.values().intern(read()?);
        self.spellings.insert(spelling, id);
        Some(id)
    }

    /// Returns the id of the value that `pack` appends.
    pub(super) fn packed(
        &mut self,
        pack: impl FnOnce(&Values, &mut Vec<u8>) -> Option<()>,
    ) -> Option<ValueId> {
        let values = &mut self.block.history.values;
        self.buffer.clear();
        pack(values, &mut self.buffer)?;
        Some(values.intern_bytes(Packed::new(&self.buffer)))
    }

    /// Returns the id of the unused fields that `pack` appends.
    #[inline]
    pub(super) fn extra(
        &mut self,
        pack: impl FnOnce(&Values, &mut Vec<u8>) -> Option<()>,
    ) -> Option<ExtraId> {
        let History { values, extras, .. } = &mut self.block.history;
        extras.append(|bytes| pack(values, bytes))
    }

    /// Adds the events that the reader parsed. Returns `None` if the block has too many names.
    pub(super) fn push_record(&mut self, record: Record, line: u32) -> Option<()> {
        let events = record.events.into_iter();
        for event in events.flat_map(|(first, second)| [first].into_iter().chain(second)) {
            let function = self.function(&event.function)?;
            let event = self.block.history.interned(event, function);
            self.push_event(event, line + record.lines_before);
        }
        Some(())
    }

    #[inline]
    pub(super) fn push_event(&mut self, (event, remark): (Event, Remark), line: u32) {
        let history = &mut self.block.history;
        if remark != Remark::NONE {
            // A chunk has fewer than 2³² bytes, and so fewer events.
            history.remarks.push((history.events.len() as u32, remark));
        }

        history.events.push(event);
        self.block.lines.push(line);
    }

    /// Finishes the block, given the number of scanned lines and where the scanner stopped.
    pub(super) fn finish(self, lines_scanned: u32, stopped_at: usize) -> Block {
        Block {
            lines_scanned,
            stopped_at,
            ..self.block
        }
    }
}
