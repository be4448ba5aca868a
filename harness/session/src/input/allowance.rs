//! Applies `--budget` and `--max-memory` to the reading of a file.

use std::io::{self, BufRead, Read};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use rustix::process::{Resource, getrlimit};
use tribunal_engine::util::machine::{Cgroup, resident_bytes};
use tribunal_engine::util::quantity::size;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::progress::now;

use crate::interrupt::{self, until};

/// The number of bytes between two looks at the clock and the memory. A smaller file is always read.
const CHECK_EVERY_BYTES: usize = 1 << 20;

/// The time that a reader gets to stop by itself. One that waits for a pipe cannot.
const GRACE: Duration = Duration::from_secs(1);

/// Growing vectors and threads reserve several times as much address space as they use.
const ADDRESS_SPACE_FACTOR: u64 = 5;

/// Reading always gets this much, for its threads and buffers.
const MEMORY_MIN: usize = 32 << 20;

/// The time and the memory that reading may take.
#[derive(Clone, Debug)]
pub struct Allowance {
    began: Instant,
    time: Option<Duration>,
    held: usize,
    memory: usize,
    /// The limit that was reached first.
    reached: Arc<OnceLock<String>>,
}

impl Allowance {
    /// Starts the clock. Without `memory`, the limits of the container and the process apply.
    pub fn new(time: Option<Duration>, memory: Option<usize>) -> Self {
        let address_space = getrlimit(Resource::As)
            .current
            .map_or(usize::MAX, |it| (it / ADDRESS_SPACE_FACTOR) as usize);
        Self {
            began: now(),
            time,
            held: resident_bytes().unwrap_or_default(),
            memory: memory
                .unwrap_or_else(|| Cgroup::current().search_bytes(address_space))
                .max(MEMORY_MIN),
            reached: Arc::default(),
        }
    }

    pub fn time_left(&self) -> Option<Duration> {
        self.time
            .map(|time| time.saturating_sub(self.began.elapsed()))
    }

    /// Returns whether the time is over, or the user has interrupted.
    pub fn is_late(&self) -> bool {
        interrupted() || self.time_left() == Some(Duration::ZERO)
    }

    /// Looks at the clock and the memory, and returns whether reading must stop.
    pub fn is_spent(&self) -> bool {
        if self.is_late() {
            self.reached
                .get_or_init(|| "the time is over (--budget)".to_owned());
        } else if resident_bytes()
            .unwrap_or_default()
            .saturating_sub(self.held)
            > self.memory
        {
            self.reached.get_or_init(|| {
                format!(
                    "reading needs more than {} (--max-memory)",
                    size(self.memory as u64)
                )
            });
        }
        self.reached().is_some()
    }

    /// Describes the limit that has stopped the reading.
    pub fn reached(&self) -> Option<&str> {
        self.reached.get().map(String::as_str)
    }

    /// Runs `read` in a thread, which is left behind if it does not end in time. If a limit makes it fail, the error
    /// has the exit code of an unknown verdict.
    pub fn run<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Self) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let (allowance, mut late_since) = (self.clone(), None);
        let is_overdue = || {
            self.is_late()
                && late_since.get_or_insert_with(now).elapsed() >= GRACE
                && self.is_spent()
        };

        match (until(is_overdue, move || read(&allowance)), self.reached()) {
            (Some(result @ Ok(_)), _) | (Some(result), None) => result,
            (_, Some(limit)) if !interrupted() => Err(Failure {
                exit: Exit::Unknown,
                message: format!("the input was not read to its end: {limit}"),
            }),
            _ => Err(interrupt::failure()),
        }
    }

    /// Returns an input that fails once a limit is reached.
    pub fn limit<R: BufRead>(&self, input: R) -> Limited<R> {
        Limited {
            input,
            allowance: self.clone(),
            unchecked: 0,
        }
    }
}

pub struct Limited<R> {
    input: R,
    allowance: Allowance,
    unchecked: usize,
}

impl<R> Limited<R> {
    fn check(&mut self) -> io::Result<()> {
        if self.unchecked >= CHECK_EVERY_BYTES {
            if self.allowance.is_spent() {
                return Err(io::Error::other("a limit was reached"));
            }
            self.unchecked = 0;
        }
        Ok(())
    }
}

impl<R: Read> Read for Limited<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.check()?;
        self.input
            .read(buffer)
            .inspect(|count| self.unchecked += count)
    }
}

impl<R: BufRead> BufRead for Limited<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.check()?;
        self.input.fill_buf()
    }

    fn consume(&mut self, count: usize) {
        self.unchecked += count;
        self.input.consume(count);
    }
}
