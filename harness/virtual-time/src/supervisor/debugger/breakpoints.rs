//! The breakpoints and watchpoints that gdb has set in a process.
//!
//! They are in place only while one of its threads runs. So the supervisor, which reads code to decide about the run,
//! never sees them, and neither does a child process.

use std::ffi::{c_long, c_void};
use std::fs::File;
use std::io;
use std::mem::offset_of;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

const INT3: u8 = 0xcc;

/// The number of debug registers for addresses, the one that says which has fired, and the one that enables them.
const SLOTS: usize = 4;
const STATUS: usize = 6;
const CONTROL: usize = 7;

/// The bits of the control register for writes to eight bytes.
const WRITES_TO_WORD: u64 = 0b1001;

#[derive(Debug)]
pub(super) struct Breakpoints {
    /// The memory of the process. Unlike other ways, this one can change code.
    pub(super) memory: File,
    addresses: Vec<u64>,
    /// The addresses that are watched, with their last values.
    watched: Vec<(u64, Vec<u8>)>,
    /// The bytes that breakpoints have replaced.
    replaced: Vec<(u64, u8)>,
    /// The thread that watches, its control register without that, and a bit for each debug register that it uses.
    watching: Option<(i32, u64, u64)>,
}

pub(super) fn open_memory(thread: i32) -> io::Result<File> {
    let path = format!("/proc/{thread}/mem");
    File::options().read(true).write(true).open(path)
}

fn debug_register(index: usize) -> *mut c_void {
    (offset_of!(libc::user, u_debugreg) + 8 * index) as *mut c_void
}

fn read_register(thread: i32, index: usize) -> u64 {
    ptrace::read_user(Pid::from_raw(thread), debug_register(index)).unwrap_or(0) as u64
}

/// Writes a debug register. Without one, a change is noticed at the end of the thread's turn.
fn write_register(thread: i32, index: usize, value: u64) {
    let _ = ptrace::write_user(
        Pid::from_raw(thread),
        debug_register(index),
        value as c_long,
    );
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
        let watching = self.watching;
        watching.is_some_and(|(thread, _, slots)| read_register(thread, STATUS) & slots != 0)
    }

    /// Puts them in place for a thread that is about to run.
    pub(super) fn insert(&mut self, thread: i32) {
        self.lift();
        for address in &self.addresses {
            let mut byte = [0];
            if self.memory.read_exact_at(&mut byte, *address).is_ok()
                && self.memory.write_all_at(&[INT3], *address).is_ok()
            {
                self.replaced.push((*address, byte[0]));
            }
        }
        if self.watched.is_empty() {
            return;
        }

        // Pre-emption may be using some of the registers.
        let before = read_register(thread, CONTROL);
        let free = (0..SLOTS).filter(|slot| before >> (2 * slot) & 3 == 0);
        let (mut control, mut slots) = (before, 0);
        for (slot, word) in free.zip(self.watched.iter().flat_map(words)) {
            write_register(thread, slot, 8 * word);
            control |= 1 << (2 * slot) | WRITES_TO_WORD << (16 + 4 * slot);
            slots |= 1 << slot;
        }
        write_register(thread, CONTROL, control);
        self.watching = Some((thread, before, slots));
    }

    /// Restores the bytes that breakpoints have replaced, in the process or in a copy of it.
    pub(super) fn restore_code(&self, memory: &File) {
        for (address, original) in &self.replaced {
            let mut byte = [0];
            // The memory may have been unmapped or overwritten since.
            if memory.read_exact_at(&mut byte, *address).is_ok() && byte == [INT3] {
                let _ = memory.write_all_at(&[*original], *address);
            }
        }
    }

    /// Takes them away again.
    pub(super) fn lift(&mut self) {
        self.restore_code(&self.memory);
        self.replaced.clear();
        if let Some((thread, control, _)) = self.watching.take() {
            write_register(thread, CONTROL, control);
        }
    }
}
