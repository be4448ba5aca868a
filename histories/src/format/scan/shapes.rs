//! Scans a chunk by the shapes of the records before it.
//!
//! The first record of each shape goes to the reader, and becomes a [template](super::template) for the others. A trie
//! of the texts between their holes finds the template of a record in one pass.

use super::super::layout::Usage;
use super::block::{Block, BlockBuilder};
use super::filling::Filling;
use super::syntax::{Record, Syntax};
use super::template::{Pieces, Template};
use super::text::Prefix;
use crate::event::FunctionId;

/// The most records of a chunk from which a template is tried.
const ATTEMPTS_MAX: usize = 96;

/// The most templates. A file with more has a field that is examined and always differs.
const TEMPLATES_MAX: usize = 512;

/// The size limit for the text of a template, without its holes.
const TEXT_BYTES_MAX: usize = 4_000;

/// The text up to the next hole or to the end of a record.
struct Edge {
    text: Prefix,
    hole: Option<Usage>,
    /// The index of the next node if there is a hole, and of the template otherwise.
    next: usize,
}

/// The shapes that one thread has seen in a file.
pub(super) struct Shapes {
    trie: Vec<Vec<Edge>>,
    templates: Vec<Template>,
}

impl Default for Shapes {
    fn default() -> Self {
        Self {
            trie: vec![Vec::new()],
            templates: Vec::new(),
        }
    }
}

impl Shapes {
    /// Scans a chunk up to the first record that is incomplete or wrong.
    pub(super) fn scan<'a, S: Syntax>(&mut self, syntax: &'a S, chunk: &'a [u8]) -> Block {
        let (mut filling, mut builder) = (Filling::new(syntax), BlockBuilder::new(chunk.len()));
        // For each template, the id of its operation's name in this block.
        let mut functions: Vec<Option<FunctionId>> = vec![None; TEMPLATES_MAX];
        let mut attempts = 0;

        let (mut rest, mut line) = syntax.gap(chunk, 0);
        while !rest.is_empty() {
            let found = self.find(rest, &mut filling, &mut builder);
            if let Some((index, after)) = found
                && let template = &self.templates[index]
                && let Some(function) = functions[index].or_else(|| template.function(&mut builder))
                && template
                    .push(function, &filling, line, &mut builder)
                    .is_some()
            {
                functions[index] = Some(function);
                (rest, line) = syntax.gap(after, line + template.line_breaks);
                continue;
            }

            let Some(record) = syntax.record(rest, line) else {
                break;
            };
            let (text, after) = rest.split_at(record.length);
            if found.is_none() && attempts < ATTEMPTS_MAX && self.templates.len() < TEMPLATES_MAX {
                attempts += 1;
                self.learn(syntax, text, &record);
            }

            if builder.push_record(record, line).is_none() {
                break;
            }
            let line_breaks = memchr::memchr_iter(b'\n', text).count() as u32;
            (rest, line) = syntax.gap(after, line + line_breaks);
        }
        builder.finish(line, chunk.len() - rest.len())
    }

    /// Matches the record at the head of a text. Returns the index of its template, and the rest.
    #[inline(always)]
    fn find<'a, S: Syntax>(
        &self,
        text: &'a [u8],
        filling: &mut Filling<'a, S>,
        builder: &mut BlockBuilder<'a>,
    ) -> Option<(usize, &'a [u8])> {
        filling.clear();

        let (mut edges, mut rest) = (self.trie[0].iter(), text);
        loop {
            let edge = edges.next()?;
            let Some(after) = edge.text.strip_from(rest) else {
                continue;
            };
            let Some(usage) = edge.hole else {
                return Some((edge.next, after));
            };
            if let Some(after) = filling.take(usage, after, builder.values()) {
                (edges, rest) = (self.trie[edge.next].iter(), after);
            }
        }
    }

    #[cold]
    fn learn<S: Syntax>(&mut self, syntax: &S, text: &[u8], record: &Record) -> Option<()> {
        let (template, pieces) =
            Template::of(syntax, str::from_utf8(text).ok()?, record.events.as_ref()?)?;
        (pieces.iter().map(|it| it.0.len()).sum::<usize>() <= TEXT_BYTES_MAX).then_some(())?;

        self.insert(&pieces);
        self.templates.push(template);
        Some(())
    }

    /// Adds the path to the next template.
    fn insert(&mut self, pieces: &Pieces<'_>) {
        let mut node = 0;
        for (text, hole) in pieces {
            let (text, mut edges) = (Prefix::new(text.as_bytes()), self.trie[node].iter());
            if let Some(edge) = edges.find(|it| it.text == text && it.hole == *hole) {
                node = edge.next;
                continue;
            }

            let next = hole.map_or(self.templates.len(), |_| self.trie.len());
            self.trie.extend(hole.map(|_| Vec::new()));
            self.trie[node].push(Edge {
                text,
                hole: *hole,
                next,
            });
            node = next;
        }
    }

    /// Returns the number of templates.
    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.templates.len()
    }
}
