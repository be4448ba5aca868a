//! Reads an input into a history: workers scan chunks in parallel, and their blocks are appended in order.

use std::collections::VecDeque;
use std::io::BufRead;
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex};
use std::thread;

use super::super::error::{LoadError, ReadError};
use super::super::layout::Layout;
use super::super::operations::{self, table};
use super::super::transactions::Transactions;
use super::super::{Events, Format, Truncation};
use super::Read;
use super::block::Block;
use super::chunks::{Chunks, Piece};
use super::place::{ScannedTo, Scanner};
use super::shapes::Shapes;
use crate::builder::HistoryBuilder;
use crate::order::LineKind;

/// A chunk for a worker.
struct ChunkJob {
    chunk: Arc<Vec<u8>>,
    answer: Sender<Block>,
}

impl ChunkJob {
    fn run(self, scanner: Scanner<'_>, shapes: &mut Shapes) {
        let block = scanner.scan(shapes, &self.chunk, false);
        // The chunk can be filled again only if nobody else holds it.
        drop(self.chunk);

        // Nobody receives the block if an earlier chunk was not scanned to its end.
        let _ = self.answer.send(block);
    }
}

/// A chunk that a worker is scanning.
struct Scanning {
    chunk: Arc<Vec<u8>>,
    block: Receiver<Block>,
}

/// Reads an input into a history.
pub(super) struct Pipeline<'a> {
    chunk_bytes: usize,
    builder: &'a mut HistoryBuilder,
    read: Read,
    place: ScannedTo,
}

impl<'a> Pipeline<'a> {
    /// Starts at the beginning of an input, which will be cut into chunks of about this size.
    pub(super) fn new(builder: &'a mut HistoryBuilder, chunk_bytes: usize) -> Self {
        Self {
            chunk_bytes,
            builder,
            read: Read::default(),
            place: ScannedTo::START,
        }
    }

    /// Reads all of an input.
    ///
    /// # Errors
    /// The first error in the file: something that is not an event, or an event that breaks a rule.
    pub(super) fn run(
        mut self,
        format: Format,
        mut input: impl BufRead,
        layout: Option<&Layout>,
    ) -> Result<Read, LoadError> {
        if let Some(transactions) = Transactions::parse(format, &mut input) {
            transactions?.append_to(self.builder, &mut self.read.lines)?;
            return Ok(self.read);
        }

        let of_events = Layout::default();
        let (has_layout, layout) = (layout.is_some(), layout.unwrap_or(&of_events));
        let mut columns = None;
        if format == Format::Table
            && let Ok(text) = input.fill_buf()
            && let Some((opened, lines, length)) = table::opening(text, &layout.hints)
        {
            input.consume(length);
            self.place.line += lines;
            columns = Some(opened);
        }

        let is_array = input
            .fill_buf()
            .is_ok_and(|text| super::json::opening(text).2 > 0);
        let scanner = match (format, &columns) {
            (Format::Operations, _) if is_array => Some(Scanner::Array(layout)),
            (Format::Operations, _) => Some(Scanner::Objects(layout)),
            (Format::Table, columns) => columns
                .as_ref()
                .map(|columns| Scanner::Rows(columns, layout)),
            _ => Scanner::of(format),
        };
        let Some(scanner) = scanner else {
            let (form, events) = if has_layout {
                (
                    LineKind::Operations,
                    operations::events(table::records(input, &layout.hints), layout),
                )
            } else {
                format.records(input)
            };
            return self.unscanned(form, events);
        };

        let form = columns.as_ref().map(|columns| columns.form);
        self.let_operations(form.unwrap_or(match format {
            Format::Operations => LineKind::Operations,
            _ => LineKind::Events,
        }));

        let mut chunks = Chunks::new(input, scanner.last_end(), self.chunk_bytes);
        let rest = self.scan(scanner, &mut chunks)?;
        self.read_rest(self.place.read(scanner, chunks.into_rest(rest)))?;
        Ok(self.read)
    }

    /// Reads events that no scanner can parse.
    pub(super) fn unscanned(
        mut self,
        form: LineKind,
        events: Events<'_>,
    ) -> Result<Read, LoadError> {
        self.let_operations(form);
        self.read_rest(events)?;
        Ok(self.read)
    }

    /// Remembers what the records are. Of whole operations, a process may have several at once.
    fn let_operations(&mut self, form: LineKind) {
        self.read.form = form;
        if form == LineKind::Operations {
            self.builder.let_processes_go_on();
        }
    }

    /// Scans chunks until one is not scanned to its end, and returns what is left of the input.
    fn scan(
        &mut self,
        scanner: Scanner<'_>,
        chunks: &mut Chunks<impl BufRead>,
    ) -> Result<VecDeque<Piece>, LoadError> {
        let Some(first) = chunks.next() else {
            return Ok(VecDeque::new());
        };
        let begin = self.place.open(scanner, &first);
        let mut shapes = Shapes::default();
        let block = scanner.scan(&mut shapes, &first[begin..], true);
        let piece = Piece {
            taken: begin + block.stopped_at,
            bytes: Arc::new(first),
        };
        self.append(block)?;
        if piece.taken < piece.bytes.len() {
            return Ok(VecDeque::from([piece]));
        }

        let threads = thread::available_parallelism().map_or(1, usize::from);
        let (sender, jobs) = mpsc::channel();
        let jobs = Mutex::new(jobs);
        // A single chunk is scanned without starting threads, which would take longer.
        let Some(second) = chunks.next() else {
            return Ok(VecDeque::new());
        };
        thread::scope(|scope| {
            for _ in 1..threads {
                scope.spawn(|| work(scanner, &jobs));
            }
            let mut help = || {
                waiting(&jobs)
                    .map(|job| job.run(scanner, &mut shapes))
                    .is_some()
            };
            self.conduct(second, chunks, sender, threads, &mut help)
        })
    }

    /// Passes chunks to the workers and appends their blocks in order, until one is not scanned to its end. While
    /// the next block is not ready, calls `help`, which scans a chunk and returns whether there was one.
    fn conduct(
        &mut self,
        second: Vec<u8>,
        chunks: &mut Chunks<impl BufRead>,
        jobs: Sender<ChunkJob>,
        threads: usize,
        help: &mut dyn FnMut() -> bool,
    ) -> Result<VecDeque<Piece>, LoadError> {
        let mut scanning: VecDeque<Scanning> = VecDeque::new();
        let mut next = Some(second);
        loop {
            // Two chunks for each thread are enough to keep it busy while blocks are appended. More would only take
            // memory.
            while scanning.len() < 2 * threads
                && let Some(chunk) = next.take().or_else(|| chunks.next())
            {
                let chunk = Arc::new(chunk);
                let (answer, block) = mpsc::channel();
                let job = ChunkJob {
                    chunk: Arc::clone(&chunk),
                    answer,
                };
                jobs.send(job).expect("workers wait for jobs");
                scanning.push_back(Scanning { chunk, block });
            }
            let Some(Scanning { chunk, block }) = scanning.pop_front() else {
                return Ok(VecDeque::new());
            };

            let block = loop {
                match block.try_recv() {
                    Ok(block) => break block,
                    Err(_) if help() => {}
                    Err(_) => break block.recv().expect("workers answer every job"),
                }
            };
            let taken = block.stopped_at;
            self.append(block)?;
            // The reader takes over from here. It parses the chunks again that were scanned ahead.
            if taken < chunk.len() {
                let bytes = chunk;
                let others = scanning.into_iter().map(|other| Piece {
                    bytes: other.chunk,
                    taken: 0,
                });
                return Ok([Piece { bytes, taken }].into_iter().chain(others).collect());
            }
            if let Some(chunk) = Arc::into_inner(chunk) {
                chunks.recycle(chunk);
            }
        }
    }

    /// Adds the events of a block.
    fn append(&mut self, block: Block) -> Result<(), LoadError> {
        let line = self.place.line;
        self.place.pass(&block);
        block.append_to(self.builder, &mut self.read.lines, line)?;
        Ok(())
    }

    /// Appends events that the reader parsed.
    fn read_rest(&mut self, events: Events<'_>) -> Result<(), LoadError> {
        for event in events {
            match event {
                Ok(event) => {
                    let line = u32::try_from(event.line).unwrap_or(u32::MAX);
                    self.builder.push(event)?;
                    self.read.lines.push(line);
                }
                Err(ReadError::TornLine { line, events }) => {
                    self.read.truncated = Some(Truncation { line, events });
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }
}

/// Scans chunks until there are none left.
fn work(scanner: Scanner<'_>, jobs: &Mutex<Receiver<ChunkJob>>) {
    let mut shapes = Shapes::default();
    loop {
        let job = jobs.lock().map(|jobs| jobs.recv());
        let Ok(Ok(job)) = job else {
            return;
        };
        job.run(scanner, &mut shapes);
    }
}

/// Takes a job that no worker has begun. If the queue is locked, a worker is about to take the next one.
fn waiting(jobs: &Mutex<Receiver<ChunkJob>>) -> Option<ChunkJob> {
    jobs.try_lock().ok()?.try_recv().ok()
}
