//! Lets programs read the clock without a system call.
//!
//! Programs read the time by the vDSO, which is code that the kernel provides and that reads a page of the kernel. Go
//! does this for each timer. In an audit of etcd, two out of three stops were for the clock. So a small file is
//! mapped into each program. One page has the time, and the next has code that reads it. The functions of the vDSO
//! jump to that code.
//!
//! | address | what is there |
//! |---|---|
//! | `0x10000` | nanoseconds since the world began; the date then; the uptime then; how long a reading takes |
//! | `0x10020` | how many readings are left until the thread yields |
//! | `0x10028` | an [`Offer`]: the idle epoll set; the socket; the number of its bytes; how many answers were taken |
//! | `0x10048` | how many readings of the monotonic clock are still [free](FREE_READINGS) |
//! | `0x10100` | the path of [`TEXT_FILE`] |
//! | `0x10200` | the bytes of the offer |
//! | `0x10400` | zeros: [`SPARE`] |
//! | `0x11000` | `clock_gettime`, and behind it the other functions |
//! | `0x12000` | [`SCRATCH`] |

#![expect(
    unsafe_code,
    reason = "a page that is shared with the programs, and code for them"
)]

use std::fs::File;
use std::io;
use std::num::NonZeroUsize;
use std::os::unix::fs::FileExt;
use std::sync::atomic::{AtomicU64, Ordering};

use nix::libc::{self, user_regs_struct};
use nix::sys::mman::{MapFlags, ProtFlags, mmap};
use nix::sys::ptrace;
use nix::unistd::Pid;
use object::{Object, ObjectSymbol};

use super::memory;
use super::registers::set_call;
use super::shortcuts::Offer;
use super::system::{self, Status, Until};
use crate::kernel::{BEGINNING, Time, UPTIME};

const PAGE: usize = 4096;

/// Programs never use addresses this low.
pub(super) const ADDRESS: u64 = 0x10000;

/// The room for the calls that the supervisor makes a program execute. The file ends with it.
pub(super) const SCRATCH: std::ops::Range<u64> = 0x12000..0x20000;
const LENGTH: u64 = SCRATCH.end - ADDRESS;

/// The positions of an [`Offer`] in the first page, in words.
const IDLE_AT: usize = 5;
const SOCKET_AT: usize = 6;
const OFFERED_AT: usize = 7;
const TAKEN_AT: usize = 8;
const BYTES_AT: usize = 64;
pub(super) const OFFERED_MAX: usize = 512;
const NO_DESCRIPTOR: u64 = 1 << 31;

/// The functions behind those of the vDSO.
#[derive(Clone, Copy)]
pub(super) enum Entry {
    GoCall = 6,
    GoPoll,
    /// Makes the calls in the table at `r12`: a number, six arguments and room for the result in each row.
    Batch,
}

impl Entry {
    pub(super) fn address(self) -> u64 {
        ADDRESS + PAGE as u64 + PLACES[self as usize]
    }
}

const PATH: &str = crate::containers::CLOCK_FILE;

/// The file that a program opens in place of a simulated one, and the address at which programs have its path.
pub(crate) const TEXT_FILE: &str = "/dev/shm/world-text";
pub(crate) const TEXT_FILE_NAME: u64 = ADDRESS + 0x100;

/// The address of 3 KiB of zeros in every program.
pub(crate) const SPARE: u64 = ADDRESS + 0x400;

/// A thread yields after this many readings in one turn, so that a loop on the clock lets other threads run.
const READINGS_PER_TURN: u64 = 1000;
const READINGS_LEFT_AT: usize = 4;

/// How long the first reading in a turn takes, so that a loop which waits for a certain time ends. Each further one takes
/// this much longer, up to a limit. For example, .NET doubles some work until it takes a microsecond between two readings.
pub(super) const READING: Time = 40;
const LONGEST_READING: Time = 2000;

/// The position of that duration in the first page, in words.
const READING_AT: usize = 3;

/// The readings of the monotonic clock in a turn of a Go program that take no time. Go's scheduler reads it at every
/// eighth change of a goroutine's state, so a line of log would otherwise shift everything after it.
const FREE_READINGS: u64 = 64;
const FREE_READINGS_AT: usize = 9;

/// The functions of the vDSO, in the same order as ours.
const FUNCTIONS: [&str; 6] = [
    "__vdso_clock_gettime",
    "__vdso_gettimeofday",
    "__vdso_time",
    "__vdso_getcpu",
    "__vdso_clock_getres",
    "__vdso_getrandom",
];

std::arch::global_asm!(
    ".pushsection .rodata",
    ".balign 16",
    ".globl tribunal_clock_code, tribunal_clock_places",
    // Counts a reading, and calls sched_yield after the last one. It needs no stack, of which Go has little.
    ".macro tribunal_count_reading",
    "dec qword ptr [0x10020]",
    "jg 9f",
    "mov eax, 24",
    "syscall",
    "9:",
    ".endm",
    // Lets a reading take its time, and makes the next take longer.
    ".macro tribunal_pass_time",
    "mov rdx, [0x10018]",
    "add [0x10000], rdx",
    "dec rdx",
    "cmp rdx, {longest} - 1",
    "jae 9f",
    "add qword ptr [0x10018], {reading}",
    "9:",
    ".endm",
    "tribunal_clock_code:",
    // clock_gettime(edi: clock, rsi: result). For the clocks of processes and threads, it calls the kernel.
    "10: cmp edi, 2",
    "je 12f",
    "cmp edi, 3",
    "je 12f",
    "cmp edi, 11",
    "ja 12f",
    "cmp edi, 1",
    "jne 14f",
    "cmp qword ptr [0x10048], 0",
    "je 14f",
    "dec qword ptr [0x10048]",
    "mov rcx, [0x10010]",
    "mov rax, [0x10000]",
    "jmp 15f",
    "14: tribunal_count_reading",
    "mov rcx, [0x10010]",
    "test edi, edi",
    "je 11f",
    "cmp edi, 5",
    "je 11f",
    "cmp edi, 11",
    "jne 13f",
    "11: mov rcx, [0x10008]",
    "13: mov rax, [0x10000]",
    "tribunal_pass_time",
    "15: add rax, rcx",
    "xor edx, edx",
    "mov ecx, 1000000000",
    "div rcx",
    "mov [rsi], rax",
    "mov [rsi + 8], rdx",
    "xor eax, eax",
    "ret",
    "12: mov eax, 228",
    "syscall",
    "ret",
    // gettimeofday(rdi: result)
    "20: test rdi, rdi",
    "je 21f",
    "tribunal_count_reading",
    "mov rax, [0x10000]",
    "tribunal_pass_time",
    "add rax, [0x10008]",
    "xor edx, edx",
    "mov ecx, 1000000000",
    "div rcx",
    "mov [rdi], rax",
    "mov rax, rdx",
    "xor edx, edx",
    "mov ecx, 1000",
    "div rcx",
    "mov [rdi + 8], rax",
    "21: xor eax, eax",
    "ret",
    // time(rdi: result)
    "30: tribunal_count_reading",
    "mov rax, [0x10000]",
    "tribunal_pass_time",
    "add rax, [0x10008]",
    "xor edx, edx",
    "mov ecx, 1000000000",
    "div rcx",
    "test rdi, rdi",
    "je 31f",
    "mov [rdi], rax",
    "31: ret",
    // getcpu and clock_getres call the kernel.
    "40: mov eax, 309",
    "syscall",
    "ret",
    "50: mov eax, 229",
    "syscall",
    "ret",
    // getrandom says that it does not exist, so that programs call the kernel.
    "60: mov rax, -38",
    "ret",
    // The shortcuts return to a `syscall` instruction, or behind it if they have the answer.
    "80: mov rdx, rdi",
    "mov rsi, rcx",
    "mov rdi, rbx",
    "jmp 82f",
    "81: xor r8d, r8d",
    "mov eax, 281",
    // epoll_pwait(edi: set, edx: room, r10d: timeout, r8: mask)
    "82: cmp rax, 281",
    "jne 83f",
    "cmp edi, [0x10028]",
    "jne 89f",
    "test edx, edx",
    "jle 89f",
    "mov ecx, r10d",
    "or rcx, r8",
    "jne 89f",
    "mov dword ptr [0x10028], 0x80000000",
    "xor eax, eax",
    "jmp 88f",
    // read(edi: socket, rsi: buffer, rdx: room)
    "83: test rax, rax",
    "jne 89f",
    "cmp edi, [0x10030]",
    "jne 89f",
    "test rdx, rdx",
    "jle 89f",
    "mov rcx, [0x10038]",
    "test rcx, rcx",
    "jne 84f",
    "mov dword ptr [0x10030], 0x80000000",
    "mov rax, -11",
    "jmp 88f",
    "84: cmp rdx, rcx",
    "jb 89f",
    "mov rax, rcx",
    "mov rdi, rsi",
    "mov esi, 0x10200",
    "rep movsb",
    "mov [0x10038], rcx",
    "88: inc qword ptr [0x10040]",
    "add qword ptr [0x10000], {call}",
    "add qword ptr [rsp], 2",
    "89: ret",
    // A batch of calls. The supervisor takes the thread away at the last one.
    "70: mov rax, [r12]",
    "mov rdi, [r12 + 8]",
    "mov rsi, [r12 + 16]",
    "mov rdx, [r12 + 24]",
    "mov r10, [r12 + 32]",
    "mov r8, [r12 + 40]",
    "mov r9, [r12 + 48]",
    "syscall",
    "mov [r12 + 56], rax",
    "add r12, 64",
    "jmp 70b",
    ".org tribunal_clock_code + 1024",
    "tribunal_clock_places:",
    ".quad 10b - tribunal_clock_code",
    ".quad 20b - tribunal_clock_code",
    ".quad 30b - tribunal_clock_code",
    ".quad 40b - tribunal_clock_code",
    ".quad 50b - tribunal_clock_code",
    ".quad 60b - tribunal_clock_code",
    ".quad 80b - tribunal_clock_code",
    ".quad 81b - tribunal_clock_code",
    ".quad 70b - tribunal_clock_code",
    ".purgem tribunal_count_reading",
    ".purgem tribunal_pass_time",
    ".popsection",
    reading = const READING,
    longest = const LONGEST_READING,
    call = const super::CALL,
);

// SAFETY: both are data of these sizes, defined above, and nothing changes them.
unsafe extern "C" {
    #[link_name = "tribunal_clock_code"]
    safe static CODE: [u8; 1024];
    #[link_name = "tribunal_clock_places"]
    safe static PLACES: [u64; 9];
}

/// The time, which all programs of the world read.
#[derive(Debug)]
pub(super) struct ClockPage {
    words: &'static [AtomicU64; PAGE / 8],
}

impl ClockPage {
    /// Creates the file, and maps the time into this process too.
    pub(super) fn new() -> io::Result<Self> {
        let file = File::options()
            .read(true)
            .write(true)
            .create_new(true)
            .open(PATH)?;
        file.set_len(LENGTH)?;
        let times =
            [0, BEGINNING, UPTIME, 0, 0, NO_DESCRIPTOR, NO_DESCRIPTOR].map(u64::to_le_bytes);
        file.write_all_at(&times.concat(), 0)?;
        file.write_all_at(TEXT_FILE.as_bytes(), TEXT_FILE_NAME - ADDRESS)?;
        file.write_all_at(&CODE, PAGE as u64)?;

        let length = NonZeroUsize::new(PAGE).expect("a page is not empty");
        let access = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
        // SAFETY: this is a new mapping of a file that is at least this long, and it is never unmapped. Programs
        // change its words, but only while this process waits for them, and the words are atomic.
        let words = unsafe {
            let page = mmap(None, length, access, MapFlags::MAP_SHARED, &file, 0)?;
            page.cast::<[AtomicU64; PAGE / 8]>().as_ref()
        };
        Ok(Self { words })
    }

    /// Sets the time, the date at which the world began, and how long a reading takes.
    pub(super) fn set(&self, now: Time, beginning: Time, reading: Time) {
        self.words[0].store(now, Ordering::Relaxed);
        self.words[1].store(beginning, Ordering::Relaxed);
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

    pub(super) fn get(&self) -> Time {
        self.words[0].load(Ordering::Relaxed)
    }
}

/// Maps the pages into a program that has stopped before its first instruction, and makes its vDSO jump there.
pub(super) fn install(id: i32, vdso: u64) -> io::Result<()> {
    let image = memory::read(id, vdso, 2 * PAGE).or_else(|_| memory::read(id, vdso, PAGE))?;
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
    const SYSCALL: [u8; 2] = [0x0f, 0x05];
    program.write_all_at(&SYSCALL, first)?;
    map(id, first)?;
    for (place, ours) in places.into_iter().zip(PLACES) {
        let Some(place) = place else {
            continue;
        };
        // mov eax, ADDRESS; jmp rax
        let address = (ADDRESS + PAGE as u64 + ours) as u32;
        let jump = [&[0xb8][..], &address.to_le_bytes(), &[0xff, 0xe0]].concat();
        program.write_all_at(&jump, place)?;
    }
    Ok(())
}

/// Makes a program open the file, map it and close it, by a `syscall` instruction at an address.
fn map(id: i32, at: u64) -> io::Result<()> {
    let pid = Pid::from_raw(id);
    let before = ptrace::getregs(pid)?;

    // Every `execve` allows `cpuid` again. Some processors cannot forbid it, and programs then see the real answers.
    let _ = call(
        id,
        at,
        &before,
        libc::SYS_arch_prctl,
        [system::ARCH_SET_CPUID, 0, 0, 0, 0, 0],
    );
    // After `chroot`, the file is out of reach.
    let mapped = map_file(id, at, &before);
    ptrace::setregs(pid, before)?;
    mapped
}

fn map_file(id: i32, at: u64, before: &user_regs_struct) -> io::Result<()> {
    // Nothing is stored below the stack yet.
    let name = before.rsp - 1024;
    memory::write(id, name, &[PATH.as_bytes(), &[0]].concat())?;
    let file = call(
        id,
        at,
        before,
        libc::SYS_open,
        [name, libc::O_RDWR as u64, 0, 0, 0, 0],
    )?;
    let access = libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC;
    let how = libc::MAP_SHARED | libc::MAP_FIXED;
    let pages = [ADDRESS, LENGTH, access as u64, how as u64, file, 0];
    call(id, at, before, libc::SYS_mmap, pages)?;
    call(id, at, before, libc::SYS_close, [file, 0, 0, 0, 0, 0])?;
    Ok(())
}

/// Makes a program execute a system call.
fn call(
    id: i32,
    at: u64,
    before: &user_regs_struct,
    number: i64,
    arguments: [u64; 6],
) -> io::Result<u64> {
    let mut registers = *before;
    set_call(&mut registers, number as u64, arguments);
    // The program is not in a call at the moment.
    (registers.rip, registers.orig_rax) = (at, u64::MAX);
    ptrace::setregs(Pid::from_raw(id), registers)?;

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
    let result = ptrace::getregs(Pid::from_raw(id))?.rax as i64;
    match result {
        ..0 => Err(io::Error::from_raw_os_error(-result as i32)),
        result => Ok(result as u64),
    }
}
