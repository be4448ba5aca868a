//! The breakpoints and watchpoints that gdb has set in a process.
//!
//! They are in place only while one of its threads runs. So the supervisor, which reads code to decide about the run,
//! never sees them, and neither does a child process.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use crate::arch::BREAKPOINT;
use crate::arch::debug_registers::{SLOTS, Watchpoints};
use crate::supervisor::system::{self, Until};

#[derive(Debug)]
pub(super) struct Breakpoints {
    /// The memory of the process. Unlike other ways, this one can change code.
    pub(super) memory: File,
    addresses: Vec<u64>,
    /// The addresses that are watched, with their last values.
    watched: Vec<(u64, Vec<u8>)>,
    /// The bytes that breakpoints have replaced.
    replaced: Vec<(u64, [u8; BREAKPOINT.len()])>,
    watching: Option<Watchpoints>,
}

pub(super) fn open_memory(thread: i32) -> io::Result<File> {
    let path = format!("/proc/{thread}/mem");
    File::options().read(true).write(true).open(path)
}

/// Returns the numbers of the words of memory that a watchpoint touches.
fn words((address, value): &(u64, Vec<u8>)) -> Range<u64> {
    address / 8..(address + value.len() as u64).div_ceil(8)
}

impl Breakpoints {
    pub(super) fn new(thread: i32) -> io::Result<Self> {
        Ok(Self {
            memory: open_memory(thread)?,
            addresses: Vec::new(),
            watched: Vec::new(),
            replaced: Vec::new(),
            watching: None,
        })
    }

    /// Adds or removes a breakpoint. Returns `None` if there is no memory at its address.
    pub(super) fn set(&mut self, address: u64, is_wanted: bool) -> Option<()> {
        self.addresses.retain(|other| *other != address);
        if is_wanted {
            self.memory.read_exact_at(&mut [0], address).ok()?;
            self.addresses.push(address);
        }
        Some(())
    }

    /// Adds or removes a watchpoint. Returns `None` if the debug registers do not suffice.
    pub(super) fn watch(&mut self, address: u64, length: usize, is_wanted: bool) -> Option<()> {
        self.watched
            .retain(|it| (it.0, it.1.len()) != (address, length));
        if is_wanted {
            let mut new = (address, vec![0; length.min(8 * SLOTS + 1)]);
            self.memory.read_exact_at(&mut new.1, address).ok()?;
            if self.watched.iter().chain([&new]).flat_map(words).count() > SLOTS {
                return None;
            }
            self.watched.push(new);
        }
        Some(())
    }

    pub(super) fn contains(&self, address: u64) -> bool {
        self.addresses.contains(&address)
    }

    /// Returns the address of a watchpoint whose value has changed since the last call.
    pub(super) fn take_change(&mut self) -> Option<u64> {
        self.watched.iter_mut().find_map(|(address, value)| {
            let before = value.clone();
            self.memory.read_exact_at(value, *address).ok()?;
            (*value != before).then_some(*address)
        })
    }

    /// Returns whether a thread's last debug exception came from a watchpoint.
    pub(super) fn has_fired(&self) -> bool {
        self.watching.is_some_and(Watchpoints::has_fired)
    }

    /// Completes the write at which a watchpoint has fired, if the processor stops before it.
    pub(super) fn finish_write(&mut self, thread: i32) {
        if self.watching.is_some_and(Watchpoints::prepare_step) {
            self.lift();
            // If the thread was killed in the meantime, its next stop says so.
            let _ = system::resume(thread, Until::NextInstruction, 0)
                .and_then(|()| system::wait_for(thread));
        }
    }

    /// Puts them in place for a thread that is about to run.
    pub(super) fn insert(&mut self, thread: i32) {
        self.lift();
        for address in &self.addresses {
            let mut code = [0; BREAKPOINT.len()];
            if self.memory.read_exact_at(&mut code, *address).is_ok()
                && self.memory.write_all_at(&BREAKPOINT, *address).is_ok()
            {
                self.replaced.push((*address, code));
            }
        }
        if self.watched.is_empty() {
            return;
        }

        let addresses = self.watched.iter().flat_map(words).map(|word| 8 * word);
        self.watching = Some(Watchpoints::insert(thread, addresses));
    }

    /// Restores the bytes that breakpoints have replaced, in the process or in a copy of it.
    pub(super) fn restore_code(&self, memory: &File) {
        for (address, original) in &self.replaced {
            let mut code = [0; BREAKPOINT.len()];
            // The memory may have been unmapped or overwritten since.
            if memory.read_exact_at(&mut code, *address).is_ok() && code == BREAKPOINT {
                let _ = memory.write_all_at(original, *address);
            }
        }
    }

    /// Takes them away again.
    pub(super) fn lift(&mut self) {
        self.restore_code(&self.memory);
        self.replaced.clear();
        if let Some(watchpoints) = self.watching.take() {
            watchpoints.remove();
        }
    }
}
