//! The supervisor runs one thread at a time, answers the threads' system calls, and advances the clock.
//!
//! For example, threads 5 and 6 of a program are ready. Thread 5 runs until it makes a call, which is answered. The
//! seed then decides whether thread 6 may continue now. If both wait, nobody can run, and the clock jumps to the next
//! event, even if that is an hour away. So the order of everything that happens depends only on the seed.

mod answer;
mod backtrace;
mod batch;
mod border;
mod branch;
mod checksums;
mod clock_page;
mod code;
pub(crate) mod containers;
mod debugger;
mod dialogue;
mod disks;
mod exec;
mod journal;
mod launch;
mod link;
pub(crate) mod log;
mod log_lines;
mod loops;
mod maps;
mod meter;
mod mirror;
mod monitor;
pub(crate) mod mounts;
mod nodes;
mod output;
mod paths;
mod pclntab;
pub(crate) mod probe;
mod process;
mod shortcuts;
mod signals;
mod snapshot;
mod spin;
mod start;
mod stops;
pub(crate) mod system;
mod taps;
mod threads;
mod waits;
mod watchdog;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

pub(crate) use clock_page::{SPARE, TEXT_FILE, TEXT_FILE_NAME};
pub(crate) use debugger::inspect;
pub(crate) use dialogue::Caller;
pub(crate) use launch::{USER, run};
pub(crate) use nodes::{Action, DURABLE};
pub(crate) use process::{After, Awaited, Descriptor, Process, Stopped, Thread, Wait};
pub(crate) use snapshot::Holder;
pub(crate) use start::program as program_name;

use clock_page::ClockPage;
use disks::DiskServer;
use launch::Reporter;
use log::{Log, log};

use crate::arch::instructions::Processor;
use crate::calls::Inotify;
use crate::calls::status::FileStatus;
use crate::draw::{Digest, Domain, KeyedRng};
use crate::id_map::IdMap;
use crate::kernel::{Futexes, Kernel, NEVER, ObjectId, Time};
use crate::{Ending, Gap, World};

/// How much time passes if a thread yields and no other thread can run.
const IDLE_YIELD: Time = 20_000;

/// A world is idle if nothing is due within this time. Go sleeps for 3 µs before it steals a goroutine, and its monitor
/// thread for at least 20 µs.
const IDLE_GAP: Time = 10_000;

/// How long the threads that are ready keep their order.
const ORDER_LASTS: Time = 1_000_000;

/// Another thread gets its turn after one out of this many calls.
const CALLS_FOR_A_SWITCH: u64 = 20;

#[derive(Debug)]
pub(crate) struct Supervisor {
    pub(crate) kernel: Kernel,
    pub(crate) futexes: Futexes,
    pub(crate) threads: IdMap<i32, Thread>,
    pub(crate) processes: IdMap<i32, Process>,
    pub(crate) digest: Digest,
    pub(crate) randomness: KeyedRng,
    pub(crate) file_status: FileStatus,
    pub(crate) open_paths: paths::OpenPaths,
    pub(crate) inotify: BTreeMap<ObjectId, Inotify>,
    /// A line for each kind of call that was refused.
    pub(crate) refused: BTreeSet<String>,
    pub(crate) gaps: BTreeSet<Gap>,
    border: border::Border,
    lacks_breakpoints: bool,
    /// The refusals after which earlier processes kept running.
    pub(crate) survived_refusals: crate::calls::RefusalCounts,
    pub(crate) log: Log,
    processor: Processor,
    code_files: Option<code::CodeFiles>,
    /// The files that programs have opened or run.
    pub(crate) files: BTreeSet<PathBuf>,
    /// The files of the machine that were replaced by others.
    pub(crate) replaced: Vec<(PathBuf, PathBuf)>,
    branches: branch::Branches,
    checkpoints: snapshot::Checkpoints,
    checksums: checksums::Checksums,
    /// The socket whose bytes the running thread may take by a shortcut, and their number.
    offered: Option<(ObjectId, usize)>,
    /// The thread to which the last offer was made, and its process.
    running: (i32, i32),
    /// The thread that ran last, and what it did.
    last_turn: (i32, Turn),
    clock: ClockPage,
    disks: Option<DiskServer>,
    schedule: KeyedRng,
    trace: Option<File>,
    calls: u64,
    /// The process that was started first. The world ends when it does.
    first: i32,
    /// True if the calls of the first process take no time, and if it runs before all others.
    first_watches: bool,
    /// The thread that waits until the world is idle.
    idle_waiter: Option<i32>,
    /// The question for the world's caller that a program has asked in this turn.
    pub(crate) question: Option<String>,
    ending: Option<Ending>,
    limit: Time,
    patience_s: u64,
    /// The most processor time that a turn has taken, in the unit of the [`watchdog`].
    longest_computation: u64,
    /// Threads that had already stopped when the watchdog stopped them. They will stop once more, without a reason.
    spurious_stops: BTreeSet<i32>,
    waits: waits::Waits,
    meter: meter::Meter,
    nodes: nodes::Nodes,
    containers: containers::Containers,
    debugger: Option<Box<debugger::Debugger>>,
}

/// The result of a thread's turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Turn {
    Ran,
    /// It wants other threads to run.
    Yielded,
}

impl Supervisor {
    fn new(
        world: &World,
        clock: ClockPage,
        started: Duration,
        trace: Option<File>,
        first: i32,
    ) -> Self {
        let mut kernel = Kernel::new(world.seed);
        kernel.clocks.beginning = world.beginning_ns();
        kernel.journal.is_on = world.listens || world.journal.is_some();
        let mut branches = branch::Branches::default();
        branches.pending = world.changes();
        Self {
            kernel,
            futexes: Futexes::default(),
            threads: IdMap::new(),
            processes: IdMap::new(),
            digest: Digest::default(),
            randomness: KeyedRng::new(world.seed, Domain::Random),
            file_status: FileStatus::new(started),
            open_paths: paths::OpenPaths::default(),
            inotify: BTreeMap::new(),
            refused: BTreeSet::new(),
            gaps: BTreeSet::new(),
            border: border::Border::default(),
            lacks_breakpoints: false,
            survived_refusals: BTreeMap::new(),
            log: Log::default(),
            processor: Processor::default(),
            code_files: code::CodeFiles::new(),
            files: BTreeSet::new(),
            replaced: Vec::new(),
            branches,
            checkpoints: snapshot::Checkpoints::default(),
            checksums: checksums::Checksums::new(world),
            offered: None,
            running: (first, first),
            last_turn: (first, Turn::Ran),
            clock,
            disks: None,
            schedule: KeyedRng::new(world.seed, Domain::Schedule),
            trace,
            calls: 0,
            first,
            first_watches: world.first_watches,
            idle_waiter: None,
            question: None,
            ending: None,
            limit: u64::try_from(world.limit.as_nanos()).unwrap_or(NEVER),
            patience_s: world.patience.as_secs().max(1),
            longest_computation: 0,
            spurious_stops: BTreeSet::new(),
            waits: waits::Waits::default(),
            meter: meter::Meter::default(),
            nodes: nodes::Nodes::new(world),
            containers: containers::Containers::default(),
            debugger: None,
        }
    }

    /// Runs the programs until the first of them has ended, or until nothing more can happen. Returns `None`
    /// at the moment of a snapshot.
    fn run(&mut self, reporter: &Reporter) -> Option<Ending> {
        loop {
            self.let_time_pass();
            reporter.flush(&mut self.log);
            self.ask_caller(reporter);
            self.debug_between_turns();
            if let Some(ending) = self.ending.take() {
                return Some(ending);
            }
            if self.kernel.now > self.limit {
                return Some(Ending::TimeLimit);
            }
            if self.take_branches() {
                return None;
            }

            let (current, turn) = self.last_turn;
            match self.next_thread(current, turn) {
                Some(next) => {
                    // No other thread can run. Without this, a loop of `sched_yield` that waits for a certain time
                    // would take a million turns.
                    if turn == Turn::Yielded && next == current {
                        self.kernel.now += IDLE_YIELD;
                    }
                    if next != current {
                        log!(self, Trace, "switch from thread {current} to {next}");
                    }
                    let began = self.kernel.now;
                    self.last_turn = (next, self.give_turn(next));
                    let has_rewound = std::mem::take(&mut self.checkpoints.has_rewound);
                    assert!(
                        self.kernel.now >= began || has_rewound,
                        "time ran backwards"
                    );
                    assert!(self.offered.is_none(), "an offer outlived its turn");
                }
                // All threads wait, so nothing can happen before the next event. An hour of waiting takes no real time.
                None => {
                    let next = self.kernel.next_event().min(self.waits.next_deadline());
                    if let Some(thread) =
                        self.idle_waiter.filter(|id| self.threads.contains_key(id))
                        && next > self.kernel.now + IDLE_GAP
                    {
                        self.end_wait(thread);
                        continue;
                    }
                    if next == NEVER {
                        return Some(Ending::Stuck(self.waiting()));
                    }
                    log!(self, Trace, "all threads wait until {next}");
                    self.kernel.now = self.kernel.now.max(next);
                }
            }
        }
    }

    /// Returns the wait of a thread for an idle world, or `None` if it repeats its call after that wait.
    pub(crate) fn await_idle(&mut self, thread: i32, at_most: Duration) -> Option<Wait> {
        if self.idle_waiter.take() == Some(thread) {
            return None;
        }

        self.idle_waiter = Some(thread);
        let at_most = u64::try_from(at_most.as_nanos()).unwrap_or(NEVER);
        Some(Wait {
            what: Awaited::Time,
            until: self.kernel.now.saturating_add(at_most),
        })
    }

    /// Delivers everything that has arrived by now, and wakes threads whose waiting time is over.
    fn let_time_pass(&mut self) {
        self.collect_file_events();
        for alarm in self.kernel.advance() {
            self.fire_alarm(alarm);
        }
        self.wake_due();
    }

    fn can_run(&self, id: i32) -> bool {
        self.threads.get(&id).is_some_and(|thread| {
            let process = self.processes.get(&thread.process);
            thread.wait().is_none() && process.is_some_and(|process| !process.is_paused)
        })
    }

    pub(crate) fn is_watcher(&self, process: i32) -> bool {
        self.first_watches && process == self.first
    }

    /// Returns whether a thread belongs to the watching program.
    fn watches(&self, id: i32) -> bool {
        self.first_watches && { self.threads.get(&id) }
            .is_some_and(|thread| thread.process == self.first)
    }

    /// Returns the thread of the watching program that runs next, if one can: the same as before, or another.
    fn next_watcher(&self, current: i32, turn: Turn) -> Option<i32> {
        if !self.first_watches {
            return None;
        }
        if turn == Turn::Ran && self.watches(current) && self.can_run(current) {
            return Some(current);
        }
        self.waits
            .awake()
            .find(|id| *id != current && self.watches(*id) && self.can_run(*id))
    }

    /// Returns the thread that runs next. Usually it is the same as before, and sometimes another.
    fn next_thread(&self, current: i32, turn: Turn) -> Option<i32> {
        if let Some(watcher) = self.next_watcher(current, turn) {
            return Some(watcher);
        }

        let calls = self.threads.get(&current).map_or(0, |thread| thread.calls);
        let stays = turn == Turn::Ran
            && self
                .schedule
                .below(CALLS_FOR_A_SWITCH, current as u64, calls)
                != 0;
        if stays && self.can_run(current) {
            return Some(current);
        }

        // Which of two threads comes first does not depend on the other threads. The order changes after a while, so
        // every thread gets its turn.
        let order = self.kernel.now / ORDER_LASTS;
        let rank = |id: &i32| {
            let calls = self.threads.get(id).map_or(0, |thread| thread.calls);
            let has_yielded = turn == Turn::Yielded && *id == current;
            (
                has_yielded,
                self.schedule.of(*id as u64, calls ^ order << 32),
            )
        };
        self.waits
            .awake()
            .filter(|id| self.can_run(*id))
            .min_by_key(rank)
    }

    /// Describes in which call each thread waits.
    fn waiting(&self) -> Vec<String> {
        let threads = self.threads.iter().filter_map(|(id, thread)| {
            let Stopped::AtCall(call, _) = &thread.stopped else {
                return None;
            };
            let call = call.name();
            Some(format!(
                "thread {id} of process {} in {call}",
                thread.process
            ))
        });
        threads.collect()
    }
}
