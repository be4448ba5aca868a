//! Lets programs read the clock without a system call.
//!
//! Programs read the time by the vDSO, which is code that the kernel provides and that reads a page of the kernel. Go
//! does this for each timer. In an audit of etcd, two out of three stops were for the clock. So a small file is
//! mapped into each program. One page has the time, and the next has code that reads it. The functions of the vDSO
//! jump to that code.
//!
//! | address | what is there |
//! |---|---|
//! | `0x10000` | nanoseconds since the world began; the offsets of the date and of the uptime from that; how long a reading takes |
//! | `0x10020` | how many readings are left until the thread yields |
//! | `0x10028` | an [`Offer`]: the idle epoll set; the socket; the number of its bytes; how many answers were taken |
//! | `0x10048` | how many readings of the monotonic clock are still [free](FREE_READINGS) |
//! | `0x10050` | 1 if the thread may defer the wake-up of a futex, and then its address |
//! | `0x10100` | the path of [`TEXT_FILE`] |
//! | `0x10200` | the bytes of the offer |
//! | `0x10400` | zeros: [`SPARE`] |
//! | `0x11000` | `clock_gettime`, and behind it the other functions |
//! | `0x12000` | [`SCRATCH`] |

#![expect(unsafe_code, reason = "a page that is shared with the programs")]

use std::fs::File;
use std::io;
use std::num::NonZeroUsize;
use std::os::unix::fs::FileExt;
use std::sync::atomic::{AtomicU64, Ordering};

use nix::libc;
use nix::sys::mman::{MapFlags, ProtFlags, mmap};
use object::{Object, ObjectSymbol};

use super::system::{self, Status, Until};
use crate::arch::injected::{ADDRESS, CODE, CODE_OFFSET, LONGEST_READING, READING};
use crate::arch::patches::{self, FUNCTIONS};
use crate::arch::{Registers, SYSCALL, instructions, page_size};
use crate::kernel::{Time, UPTIME};
use crate::memory;

/// The room for the calls that the supervisor makes a program execute. The file ends with it, at a multiple of
/// every page size.
pub(super) const SCRATCH: std::ops::Range<u64> = 0x12000..0x20000;
const LENGTH: u64 = SCRATCH.end - ADDRESS;
const DATA_BYTES: usize = CODE_OFFSET as usize;

/// The positions of an [`Offer`] in the first page, in words.
const IDLE_AT: usize = 5;
const SOCKET_AT: usize = 6;
const OFFERED_AT: usize = 7;
const TAKEN_AT: usize = 8;
const WAKE_AT: usize = 10;
const BYTES_AT: usize = 64;
pub(super) const OFFERED_MAX: usize = 512;
const NO_DESCRIPTOR: u64 = 1 << 31;

const PATH: &str = crate::containers::CLOCK_FILE;

/// The file that a program opens in place of a simulated one, and the address at which programs have its path.
pub(crate) const TEXT_FILE: &str = "/dev/shm/world-text";
pub(crate) const TEXT_FILE_NAME: u64 = ADDRESS + 0x100;

/// The address of 3 KiB of zeros in every program.
pub(crate) const SPARE: u64 = ADDRESS + 0x400;

/// A thread yields after this many readings in one turn, so that a loop on the clock lets other threads run.
const READINGS_PER_TURN: u64 = 1000;
const READINGS_LEFT_AT: usize = 4;

/// The position of that duration in the first page, in words.
const READING_AT: usize = 3;

/// The readings of the monotonic clock in a turn of a Go program that take no time. Go's scheduler reads it at every
/// eighth change of a goroutine's state, so a line of log would otherwise shift everything after it.
const FREE_READINGS: u64 = 64;
const FREE_READINGS_AT: usize = 9;

/// The answers that a thread may take during its turn.
#[derive(Debug, Default)]
pub(super) struct Offer {
    /// An epoll set that has no events.
    pub(super) idle: Option<i32>,
    /// A descriptor, and all the bytes that it has. For Go, it is a non-blocking socket.
    pub(super) socket: Option<(i32, Vec<u8>)>,
    /// True if one wake-up of a futex may wait until the turn ends.
    pub(super) defers_wake: bool,
}

/// The time, which all programs of the world read.
#[derive(Debug)]
pub(super) struct ClockPage {
    words: &'static [AtomicU64; DATA_BYTES / 8],
}

impl ClockPage {
    /// Creates the file, and maps the time into this process too.
    pub(super) fn new(beginning: Time) -> io::Result<Self> {
        let file = File::options()
            .read(true)
            .write(true)
            .create_new(true)
            .open(PATH)?;
        file.set_len(LENGTH)?;
        let times =
            [0, beginning, UPTIME, 0, 0, NO_DESCRIPTOR, NO_DESCRIPTOR].map(u64::to_le_bytes);
        file.write_all_at(&times.concat(), 0)?;
        file.write_all_at(TEXT_FILE.as_bytes(), TEXT_FILE_NAME - ADDRESS)?;
        file.write_all_at(&CODE, CODE_OFFSET)?;

        let length = NonZeroUsize::new(DATA_BYTES).expect("a page is not empty");
        let access = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
        // SAFETY: this is a new mapping of a file that is at least this long, and it is never unmapped. Programs
        // change its words, but only while this process waits for them, and the words are atomic.
        let words = unsafe {
            let page = mmap(None, length, access, MapFlags::MAP_SHARED, &file, 0)?;
            page.cast::<[AtomicU64; DATA_BYTES / 8]>().as_ref()
        };
        Ok(Self { words })
    }

    /// Sets the world's time, what the clocks of a host show then, and how long a reading takes.
    pub(super) fn set(&self, now: Time, [date, uptime]: [Time; 2], reading: Time) {
        self.words[0].store(now, Ordering::Relaxed);
        // The offset of the uptime can be negative after a reboot.
        self.words[1].store(date.wrapping_sub(now), Ordering::Relaxed);
        self.words[2].store(uptime.wrapping_sub(now), Ordering::Relaxed);
        self.words[READING_AT].store(reading, Ordering::Relaxed);
        self.words[READINGS_LEFT_AT].store(READINGS_PER_TURN, Ordering::Relaxed);
    }

    pub(super) fn allow_free_readings(&self, is_go: bool) {
        let free = if is_go { FREE_READINGS } else { 0 };
        self.words[FREE_READINGS_AT].store(free, Ordering::Relaxed);
    }

    /// Undoes the last reading of this turn, if there is one.
    pub(super) fn refund_reading(&self) {
        let get = |at: usize| self.words[at].load(Ordering::Relaxed);
        let readings = READINGS_PER_TURN.wrapping_sub(get(READINGS_LEFT_AT));
        if (1..READINGS_PER_TURN).contains(&readings) && get(READING_AT) != 0 {
            let took = (readings * READING).min(LONGEST_READING);
            self.words[0].fetch_sub(took, Ordering::Relaxed);
            self.words[READING_AT].store(took, Ordering::Relaxed);
            self.words[READINGS_LEFT_AT].fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(super) fn offer(&self, offer: &Offer) {
        let set = |at: usize, value| self.words[at].store(value, Ordering::Relaxed);
        set(WAKE_AT, offer.defers_wake.into());
        if let Some(descriptor) = offer.idle {
            set(IDLE_AT, descriptor as u64);
        }
        if let Some((descriptor, bytes)) = &offer.socket {
            set(SOCKET_AT, *descriptor as u64);
            set(OFFERED_AT, bytes.len() as u64);
            for (index, chunk) in bytes.chunks(8).enumerate() {
                let mut word = [0; 8];
                word[..chunk.len()].copy_from_slice(chunk);
                set(BYTES_AT + index, u64::from_ne_bytes(word));
            }
        }
    }

    /// Returns how many answers were taken, and whether the bytes are still there.
    pub(super) fn withdraw_offer(&self) -> (u64, bool) {
        self.words[IDLE_AT].store(NO_DESCRIPTOR, Ordering::Relaxed);
        self.words[SOCKET_AT].store(NO_DESCRIPTOR, Ordering::Relaxed);
        let taken = self.words[TAKEN_AT].swap(0, Ordering::Relaxed);
        (taken, self.words[OFFERED_AT].load(Ordering::Relaxed) != 0)
    }

    /// Returns the address of the futex whose wake-up was deferred, if any.
    pub(super) fn take_wake(&self) -> Option<u64> {
        Some(self.words[WAKE_AT].swap(0, Ordering::Relaxed)).filter(|address| *address > 1)
    }

    pub(super) fn get(&self) -> Time {
        self.words[0].load(Ordering::Relaxed)
    }
}

/// Maps the pages into a program that has stopped before its first instruction, and makes its vDSO jump there.
pub(super) fn install(id: i32, vdso: u64) -> io::Result<()> {
    let page = page_size() as usize;
    let image = memory::read(id, vdso, 2 * page).or_else(|_| memory::read(id, vdso, page))?;
    let parsed = object::File::parse(&*image).map_err(io::Error::other)?;
    let place = |name: &str| {
        let mut symbols = parsed.dynamic_symbols();
        let found = symbols.find(|symbol| symbol.name() == Ok(name));
        found.map(|symbol| vdso + symbol.address())
    };
    let places: Vec<_> = FUNCTIONS.iter().map(|name| place(name)).collect();
    let first = places[0].ok_or(io::ErrorKind::NotFound)?;

    // The program itself may not write there, but its tracer may.
    let program = File::options()
        .write(true)
        .open(format!("/proc/{id}/mem"))?;
    program.write_all_at(&SYSCALL, first)?;
    map(id, first)?;
    for (function, place) in places.into_iter().enumerate() {
        if let Some(place) = place {
            let jump = patches::jump_to(function);
            let covered = place + 1..place + jump.len() as u64;
            if parsed
                .dynamic_symbols()
                .any(|it| covered.contains(&(vdso + it.address())))
            {
                return Err(io::Error::other(
                    "a function of the vDSO is too short for a jump",
                ));
            }
            program.write_all_at(&jump, place)?;
        }
    }
    Ok(())
}

/// Makes a program open the file, map it and close it, by a [`SYSCALL`] instruction at an address.
fn map(id: i32, at: u64) -> io::Result<()> {
    let before = Registers::read(id)?;

    instructions::restrict(id, |number, arguments| {
        drop(call(id, at, &before, number, arguments))
    });
    // After `chroot`, the file is out of reach.
    let mapped = map_file(id, at, &before);
    before.write(id)?;
    mapped
}

fn map_file(id: i32, at: u64, before: &Registers) -> io::Result<()> {
    // Nothing is stored below the stack yet.
    let name = before.stack_pointer() - 1024;
    memory::write(id, name, &[PATH.as_bytes(), &[0]].concat())?;
    let arguments = [libc::AT_FDCWD as u64, name, libc::O_RDWR as u64, 0, 0, 0];
    let file = call(id, at, before, libc::SYS_openat, arguments)?;
    let access = libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC;
    let how = libc::MAP_SHARED | libc::MAP_FIXED;
    let pages = [ADDRESS, LENGTH, access as u64, how as u64, file, 0];
    call(id, at, before, libc::SYS_mmap, pages)?;
    call(id, at, before, libc::SYS_close, [file, 0, 0, 0, 0, 0])?;
    Ok(())
}

/// Makes a program execute a system call.
fn call(id: i32, at: u64, before: &Registers, number: i64, arguments: [u64; 6]) -> io::Result<u64> {
    let mut registers = *before;
    registers.set_call(number as u64, arguments);
    registers.jump(at);
    registers.write(id)?;

    // It stops at the beginning of the call, perhaps also for the filter, and at the end of the call.
    let mut ends = 0;
    while ends < 2 {
        system::resume(id, Until::EndOfCall, 0)?;
        match system::wait_for(id)? {
            Status::EndOfCall => ends += 1,
            Status::Ended { .. } => return Err(io::ErrorKind::NotFound.into()),
            _ => {}
        }
    }
    let result = Registers::read(id)?.result();
    match result {
        ..0 => Err(io::Error::from_raw_os_error(-result as i32)),
        result => Ok(result as u64),
    }
}
