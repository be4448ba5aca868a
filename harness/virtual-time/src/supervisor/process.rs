//! The supervisor's state for processes and their threads.

use std::collections::BTreeMap;
use std::os::fd::RawFd;

use super::log_lines::Repeats;
use super::loops::Loop;
use super::nodes::{LateSync, LockBreakpoints};
use crate::abi::Statfs;
use crate::arch::Registers;
use crate::calls::{Arrival, Call, Refusal, RefusalCounts, Timeout, aio};
use crate::hosts::Host;
use crate::kernel::{Alarm, NEVER, ObjectId, Time};
use crate::memory::Ptr;

#[derive(Clone, Debug)]
pub(crate) struct Thread {
    pub(crate) process: i32,
    pub(crate) stopped: Stopped,
    pub(super) waiting: super::waits::Waiting,
    /// True if a signal ends the call in which it waits.
    pub(crate) is_interrupted: bool,
    /// False if no signal was sent to it or its process since it last had none.
    pub(super) may_have_signal: bool,
    /// The signal that it gets when it continues.
    pub(crate) signal: i32,
    /// The number of its calls, on which the scheduler's decisions depend.
    pub(crate) calls: u64,
    /// The time of its last call.
    pub(super) called_at: Time,
    /// The address of a word that the kernel sets to 0 when the thread ends. The kernel then also wakes the threads
    /// that wait there.
    pub(crate) clears: u64,
    /// The number of consecutive non-blocking polls that found nothing.
    pub(crate) empty_polls: u32,
    /// The call that a signal interrupted, and until when it waited. If no handler ran, it keeps waiting until then.
    pub(crate) resumes: Option<(u64, u64, Time)>,
    /// The date until which its current call waits, if that is how its deadline was given.
    pub(crate) awaited_date: Option<Time>,
    /// The number of bytes that its current call has moved before it had to wait.
    pub(crate) progress: usize,
    /// The signal mask that its current call wants while it waits, and the mask's address.
    pub(crate) temporary_mask: Option<(u64, u64)>,
    /// The place to which its current call writes the rest of its timeout.
    pub(crate) remainder: Option<Timeout>,
    /// The end of a FIFO that its current call opens, once the other side is open too.
    pub(crate) opening: Option<ObjectId>,
    /// True if its last call asked for a lock on a file that was taken.
    pub(crate) found_locked: bool,
    /// Set if it waits in a loop without a call.
    pub(super) spin: Option<Spin>,
    /// True if it has done so since its last call. It yields after that call, because it may return to the loop.
    pub(super) has_spun: bool,
    /// The weight of its calls since it last blocked or received data.
    pub(crate) busy_weight: u64,
    /// The number of its yields in a row while its process shuts down.
    pub(super) shutdown_yields: u64,
    /// The lines that it has logged since it last blocked.
    pub(super) repeats: Repeats,
}

/// A thread that is parked in a loop.
#[derive(Clone, Debug)]
pub(super) struct Spin {
    pub(super) found: Loop,
    /// The content of the loop's memory.
    pub(super) seen: Vec<u8>,
    pub(super) since: Time,
    pub(super) pauses: u32,
}

/// The [monitor thread](super::monitor) of a Go program.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Monitor {
    pub(super) thread: i32,
    /// The address of its `nanosleep`.
    pub(super) at: u64,
}

/// Where a thread has stopped.
#[derive(Clone, Debug)]
pub(crate) enum Stopped {
    /// Between two instructions.
    InCode,
    /// Before a system call, which has to be answered.
    AtCall(Call, Box<Registers>),
    /// In a call that the kernel makes. The first field says what to do afterwards.
    InKernel(After, Call, Box<Registers>),
}

/// The work that remains after the kernel has made a call.
#[derive(Clone, Debug)]
pub(crate) enum After {
    /// The bytes that were written become durable.
    Sync(Box<LateSync>),
    /// The new descriptor stands for an object.
    Descriptor {
        object: ObjectId,
        closes_on_exec: bool,
    },
    /// Two new descriptors, whose numbers are at an address, stand for the ends of a pipe or socket pair.
    Pair {
        ends: [ObjectId; 2],
        numbers: Ptr<[RawFd; 2]>,
        closes_on_exec: bool,
    },
    /// A `stat` or `statx` must be changed to what every run sees.
    FileStatus,
    /// The same for a `statfs`.
    DiskSpace(Ptr<Statfs>),
    /// The file with a simulated text is open, and its name is removed.
    TextOpened,
    /// A file was created or emptied.
    Created {
        is_new: bool,
    },
    /// Code was mapped, and may have to be [changed](super::code).
    CodeMapped,
    /// The process has another root folder.
    RootChanged,
    /// Descriptors have arrived with a message.
    Received(Box<Arrival>),
    /// The call ends as if a signal had interrupted it.
    Interrupted,
    /// A signal was sent to this target of `kill`. Threads that wait for it, or would handle it, continue.
    SignalledProcesses(i32),
    /// The same for a single thread.
    SignalledThread(i32),
    /// Signals were read from a descriptor, which may have no more.
    SignalsRead,
    /// If the call failed because it would have had to wait, it is made again a millisecond later.
    Retry,
    Nothing,
}

/// The event that a thread waits for, and its deadline. The handler runs again afterwards.
#[derive(Clone, Debug)]
pub(crate) struct Wait {
    pub(crate) what: Awaited,
    pub(crate) until: Time,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Awaited {
    Time,
    Signal,
    /// A change of one of these objects.
    Objects(Vec<ObjectId>),
    Futex,
    /// A change of the set of System V semaphores with this id.
    Semaphores(i32),
    /// A change of its memory by another thread, for which it looks again and again.
    Memory,
    /// The end of a child process.
    Child,
    /// The child that uses its memory, until the child starts a program or ends.
    VforkChild(i32),
    /// The end of a delay that it does not notice: a slow disk, or a pre-emption.
    Held,
}

impl Wait {
    pub(crate) fn forever(what: Awaited) -> Self {
        Self { what, until: NEVER }
    }
}

impl Thread {
    pub(crate) fn new(process: i32, clears: u64) -> Self {
        Self {
            process,
            stopped: Stopped::InCode,
            waiting: Default::default(),
            is_interrupted: false,
            may_have_signal: true,
            signal: 0,
            calls: 0,
            called_at: 0,
            clears,
            empty_polls: 0,
            resumes: None,
            awaited_date: None,
            progress: 0,
            temporary_mask: None,
            remainder: None,
            opening: None,
            found_locked: false,
            spin: None,
            has_spun: false,
            busy_weight: 0,
            shutdown_yields: 0,
            repeats: Repeats::default(),
        }
    }
}

/// A descriptor that refers to a simulated object.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Descriptor {
    pub(crate) object: ObjectId,
    pub(crate) closes_on_exec: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Process {
    pub(crate) parent: i32,
    /// The host on which its sockets are opened.
    pub(crate) host: Host,
    pub(crate) descriptors: BTreeMap<i32, Descriptor>,
    /// True after SIGSTOP, until SIGCONT.
    pub(crate) is_paused: bool,
    /// True after SIGTERM, or after any signal that the watching program has sent to stop it.
    pub(crate) is_shutting_down: bool,
    /// True if the kernel may kill it at its own request.
    pub(crate) expects_kill: bool,
    /// True if its parent has not yet learned from `wait` that `is_paused` has changed.
    pub(crate) has_news: bool,
    /// Its action for SIGSEGV, if that is a handler.
    pub(crate) fault_handler: Option<crate::abi::Sigaction>,
    pub(crate) alarms: BTreeMap<i32, Alarm>,
    /// Its contexts for asynchronous I/O.
    pub(crate) contexts: BTreeMap<u64, aio::Context>,
    /// The signal that it gets when its parent ends, or 0.
    pub(crate) parent_death_signal: i32,
    /// True if it has asked not to be dumpable.
    pub(crate) is_undumpable: bool,
    /// The number of calls of all its threads.
    pub(crate) calls: u64,
    pub(crate) refusal: Option<Refusal>,
    pub(crate) refusal_counts: RefusalCounts,
    pub(crate) has_ended: bool,
    /// The folder that it has made its root, if any.
    pub(crate) root: Option<std::path::PathBuf>,
    /// The stack pointer with which its program began.
    pub(super) stack: u64,
    pub(crate) identity: crate::containers::Identity,
    /// The steps of the last loop in which one of its threads was parked, and its number of calls then.
    pub(super) last_loop: Option<(usize, u64)>,
    pub(super) monitor: Option<Monitor>,
    /// `None` until a trap waits for its locks.
    pub(super) locks: Option<LockBreakpoints>,
    pub(crate) shortcuts: super::shortcuts::Shortcuts,
}
