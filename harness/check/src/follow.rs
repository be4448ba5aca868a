//! Judges a history while it grows, and stops at the first violation.
//!
//! One thread reads the events, and waits for more at the end of a file. This thread judges them. If no events arrive
//! for a moment, it asks whether the events so far are already wrong. After a violation in a file, the part of the file
//! up to that event is judged again by the check for whole histories, which gives all the evidence.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use tribunal_checkers::{Answer, Follow, FollowError, Verdict, Violation};
use tribunal_engine::util::quantity::counted;
use tribunal_histories::format::{Growing, Mapping, ReadError, Reading, open_growing};
use tribunal_histories::{
    BuildOptions, EventRecord, Format, FunctionNames, HistoryBuilder, LoadError, Loaded, Order,
};
use tribunal_report::exit::{Failure, interrupted};
use tribunal_report::progress::{Progress, now};
use tribunal_session::input::compression::decompressed;
use tribunal_session::interrupt::interruptibly;

use super::checked::{Checked, judge_loaded, request};
use super::files::Torn;
use super::guarded::GuardedFollower;
use super::objects::Objects;
use super::options::Options;
use super::outcome::Outcome;

/// How many batches of events the reader can be ahead.
const AHEAD: usize = 64;

/// If no events arrive for this long, the events so far are checked.
const QUIET: Duration = Duration::from_millis(200);

/// The time between two attempts to read more at the end of a file.
const POLL: Duration = Duration::from_millis(50);

/// The number of events between two updates of the progress.
const PROGRESS_EVERY: u64 = 1 << 14;

pub struct Followed {
    pub(super) events: u64,
    /// How many events arrived after events with later times.
    pub(super) late: u64,
    /// True if the user did not want to wait for more.
    pub(super) is_interrupted: bool,
    /// The verdict about all events, or the operation after whose return no order was possible.
    pub(super) ended: Result<Verdict, Box<Violation>>,
}

/// Events that were read at once, and the format, on which the meaning of their values depends.
type Batch = Result<(Format, Vec<EventRecord>), Failure>;

/// Follows a history until it is wrong or ends.
pub(super) fn judge(
    path: &Path,
    options: &Options,
    progress: Progress,
) -> Result<Outcome, Failure> {
    // The checker is created before any event arrives, so that errors in the request are reported at once.
    let mut follower = new_follower(options, options.format.unwrap_or(Format::Jsonl))?;
    let (from, torn, names) = (options.format, options.torn, options.rename.clone());
    let (sender, batches) = sync_channel(AHEAD);
    let (file, idle) = (path.to_owned(), options.follow_idle);
    let is_stored = path.is_file() || path.as_os_str() == "-" && Path::new("/dev/stdin").is_file();
    let has_backlog = Arc::new(AtomicBool::new(is_stored));
    let flag = Arc::clone(&has_backlog);

    // Opening a named pipe waits for its writer.
    let source = interruptibly(move || open(&file, idle, flag))??;
    thread::spawn(move || {
        if let Err(failure) = read(source, from, torn, &names.unwrap_or_default(), &sender) {
            // After the user has interrupted, nobody receives this.
            let _ = sender.send(Err(failure));
        }
    });
    let mut late = 0;
    let (found, is_behind) = take(
        &mut follower,
        &batches,
        options,
        &mut late,
        &has_backlog,
        progress,
    )?;
    let mut ended = found.map_or_else(|| follower.finish(), Err);
    if let Ok(verdict) = &mut ended
        && is_behind
    {
        let why = "the input was not read to its end: the time is over (--budget)";
        *verdict = Verdict::unknown(&*verdict.checker, why, Vec::new());
    }

    if let Err(violation) = &ended
        && let Some(checked) = judged_again(path, options, violation)
    {
        return Ok(Outcome::Judged(Box::new(checked)));
    }

    Ok(Outcome::Followed(Box::new(Followed {
        events: follower.events(),
        late,
        is_interrupted: interrupted(),
        ended: ended.map_err(Box::new),
    })))
}

fn new_follower(options: &Options, format: Format) -> Result<Box<dyn Follow>, Failure> {
    if matches!(format, Format::Operations | Format::Table) {
        let why = "this format lists whole operations, which can only be ordered at the end; remove --follow";
        return Err(Failure::usage(why));
    }
    Ok(Box::new(GuardedFollower::new(
        &request(options, format, 0),
        format,
        options.process_reuse,
    )?))
}

/// Judges events until one is wrong or there are no more. Also counts the events that arrived after events with later
/// times. Returns the violation, and whether events were still waiting at the end of the budget.
fn take(
    follower: &mut Box<dyn Follow>,
    batches: &Receiver<Batch>,
    options: &Options,
    late: &mut u64,
    has_backlog: &AtomicBool,
    mut progress: Progress,
) -> Result<(Option<Violation>, bool), Failure> {
    let (mut idle, mut arrived, mut latest) = (Duration::ZERO, 0, 0);
    let mut objects = Objects::new(options.partition_by.clone());
    let started = now();
    let mut overtime_batches = 0;
    while !interrupted() {
        // After the budget, only the batches that have already been read are judged.
        let is_over = options
            .budget
            .is_some_and(|budget| started.elapsed() >= budget);
        overtime_batches += usize::from(is_over);
        if overtime_batches > AHEAD {
            break;
        }

        let has_caught_up = !has_backlog.load(Ordering::SeqCst);
        match batches.recv_timeout(if is_over { Duration::ZERO } else { QUIET }) {
            Ok(batch) => {
                let (format, batch) = batch?;
                if arrived == 0 {
                    *follower = new_follower(options, format)?;
                }
                for time in batch.iter().filter_map(|event| event.time_ns) {
                    *late += u64::from(time < latest);
                    latest = latest.max(time);
                }
                idle = Duration::ZERO;
                let before = arrived;
                arrived += batch.len() as u64;
                if arrived / PROGRESS_EVERY > before / PROGRESS_EVERY {
                    progress.tick(&counted(arrived, "event"));
                }
                if let Some(violation) = first_violation(follower, &objects.events(batch)?)? {
                    return Ok((Some(violation), false));
                }
            }
            Err(RecvTimeoutError::Timeout) if is_over && has_caught_up => break,
            Err(RecvTimeoutError::Timeout) => {
                progress.tick(&format!("{}, waiting for more", counted(arrived, "event")));
                if idle.is_zero()
                    && let Some(violation) = follower.look()
                {
                    return Ok((Some(violation), false));
                }
                idle += QUIET;
                // The file is complete, so text after its last line break is read too.
                if !options.files[0].is_file()
                    && options.follow_idle.is_some_and(|limit| idle >= limit)
                {
                    break;
                }
            }
            Err(RecvTimeoutError::Disconnected) => break,
        }
    }

    progress.finish();
    Ok((
        first_violation(follower, &objects.rest()?)?,
        overtime_batches > AHEAD,
    ))
}

fn first_violation(
    follower: &mut Box<dyn Follow>,
    events: &[EventRecord],
) -> Result<Option<Violation>, Failure> {
    for event in events {
        let violation = follower.event(event).map_err(|error| match error {
            FollowError::Rule(rule) => Failure::usage(rule),
            FollowError::Check(error) => Failure::usage(format!("line {}: {error}", event.line)),
        })?;
        if violation.is_some() {
            return Ok(violation);
        }
    }
    Ok(None)
}

/// Judges the file up to the event that shows the violation. Returns `None` if there is no file to read again, or if it
/// has changed.
fn judged_again(path: &Path, options: &Options, violation: &Violation) -> Option<Checked> {
    if !path.is_file() {
        return None;
    }
    let input = opened(File::open(path).ok()?, options.format).ok()?;
    let mut builder = HistoryBuilder::new(BuildOptions {
        process_reuse: options.process_reuse,
        order: Order::File,
    });
    let mut lines = Vec::new();
    let events = usize::try_from(violation.events).ok()?;
    for event in input.format.read(input.text).take(events) {
        let event = event.ok()?;
        lines.push(u32::try_from(event.line).unwrap_or(u32::MAX));
        builder.push(event).ok()?;
    }

    let loaded = Loaded {
        history: builder.finish(),
        format: input.format,
        origin: input.origin,
        truncated: None,
        disorder: None,
        lines,
    };
    let reading = Reading {
        loaded,
        mapping: Mapping::default(),
    };
    let checked = judge_loaded(reading, options, None).ok()?;

    // Another answer means that the file has changed, or that the earlier events were judged in another order.
    (checked.verdict.answer() == Answer::Invalid).then_some(checked)
}

/// Returns an input as text, with its format.
fn opened(
    input: impl Read + Send + 'static,
    from: Option<Format>,
) -> Result<Growing<'static>, LoadError> {
    let input = decompressed(input).map_err(|source| ReadError::Io { line: 1, source })?;
    open_growing(input, from)
}

/// Passes on events until there are no more, or until nobody receives them.
fn read(
    input: Box<dyn Read + Send>,
    from: Option<Format>,
    torn: Torn,
    names: &FunctionNames,
    sender: &SyncSender<Batch>,
) -> Result<(), Failure> {
    let input = opened(input, from)?;

    for batch in input.format.follow(input.text) {
        let mut events = match batch {
            Ok(events) => events,
            Err(ReadError::TornLine { .. }) if torn == Torn::Allow => continue,
            Err(error) => return Err(LoadError::from(error).into()),
        };
        for event in &mut events {
            names.apply(event);
        }
        if sender.send(Ok((input.origin, events))).is_err() {
            break;
        }
    }
    Ok(())
}

/// Opens a pipe, or a file that counts as complete if it has not grown for this long.
fn open(
    path: &Path,
    idle: Option<Duration>,
    has_backlog: Arc<AtomicBool>,
) -> Result<Box<dyn Read + Send>, Failure> {
    if path.as_os_str() == "-" {
        return Ok(Box::new(io::stdin()));
    }
    let file =
        File::open(path).map_err(|error| Failure::io(format!("cannot open the file: {error}")))?;
    if !path.is_file() {
        return Ok(Box::new(file));
    }
    Ok(Box::new(GrowingFile {
        file,
        taken: 0,
        has_backlog,
        idle,
    }))
}

/// A file that is followed at its end.
struct GrowingFile {
    file: File,
    taken: u64,
    /// True until the end of the file is reached for the first time.
    has_backlog: Arc<AtomicBool>,
    /// If the file has not grown for this long, it is complete.
    idle: Option<Duration>,
}

impl Read for GrowingFile {
    #[expect(
        clippy::disallowed_methods,
        reason = "a file does not signal that it has grown, so it is polled"
    )]
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut waited = Duration::ZERO;
        loop {
            let read = self.file.read(buffer)?;
            if read > 0 {
                self.taken += read as u64;
                return Ok(read);
            }
            if self.file.metadata()?.len() < self.taken {
                let why = "the file became shorter while it was followed";
                return Err(io::Error::other(why));
            }
            if self.idle.is_some_and(|limit| waited >= limit) {
                return Ok(0);
            }
            self.has_backlog.store(false, Ordering::SeqCst);
            thread::sleep(POLL);
            waited += POLL;
        }
    }
}
