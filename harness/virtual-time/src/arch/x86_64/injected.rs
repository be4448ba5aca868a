//! The code that is mapped into every program, and the patches that lead there.
//!
//! It reads the clock, answers frequent calls of Go and glibc, and runs batches of calls for snapshots. Its data is in the page
//! before it, which `supervisor/clock_page.rs` describes. The addresses of its `syscall` instructions are part of a run's
//! digest, so moving one breaks the replay of recorded runs.

#![expect(unsafe_code, reason = "assembly, which this process only copies")]

use std::fs::File;
use std::os::unix::fs::FileExt;

use super::{PAGE_SIZE, Registers, SYSCALL};
use crate::kernel::{CALL, Time};
use crate::memory;

/// The address of the data page. Programs never use addresses this low.
pub(crate) const ADDRESS: u64 = 0x10000;

/// The duration of the first reading in a turn, so that a loop which waits for a certain time ends. Each further one takes
/// this much longer, up to a limit. For example, .NET doubles some work until it takes a microsecond between two readings.
pub(crate) const READING: Time = 40;
pub(crate) const LONGEST_READING: Time = 2000;

/// The functions of the vDSO, in the same order as ours.
pub(crate) const FUNCTIONS: [&str; 6] = [
    "__vdso_clock_gettime",
    "__vdso_gettimeofday",
    "__vdso_time",
    "__vdso_getcpu",
    "__vdso_clock_getres",
    "__vdso_getrandom",
];

/// The functions behind those of the vDSO.
#[derive(Clone, Copy)]
enum Entry {
    GoCall = 6,
    GoPoll,
    /// Makes the calls in the table at `r12`: a number, six arguments and room for the result in each row.
    Batch,
    GoFutex,
    /// The instruction after the `syscall` of a batch.
    BatchResult,
    LibcRecv,
    LibcThreadedRecv,
    LibcThreadedRead,
    LibcWake,
}

impl Entry {
    fn address(self) -> u64 {
        ADDRESS + PAGE_SIZE as u64 + PLACES[self as usize]
    }
}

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
    // clock_gettime(edi: clock, rsi: result). For processor time, `CLOCK_REALTIME_ALARM` and unknown clocks, it calls the
    // kernel.
    "10: cmp edi, 11",
    "ja 12f",
    "mov eax, (1 << 2) | (1 << 3) | (1 << 8) | (1 << 10)",
    "bt eax, edi",
    "jc 12f",
    // Four bytes that keep the calls below at their addresses.
    ".byte 0x0f, 0x1f, 0x40, 0x00",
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
    // futex(rdi: word, esi: FUTEX_WAKE_PRIVATE, edx: 1). Go does not look at the number of woken threads.
    "85: mov r9d, [rsp + 48]",
    "mov eax, 202",
    "cmp esi, 0x81",
    "jne 89b",
    "cmp edx, 1",
    "jne 89b",
    "cmp qword ptr [0x10050], 1",
    "jne 89b",
    "mov [0x10050], rdi",
    "mov eax, 1",
    "jmp 88b",
    // A batch of calls. The supervisor takes the thread away at the last one.
    "70: mov rax, [r12]",
    "mov rdi, [r12 + 8]",
    "mov rsi, [r12 + 16]",
    "mov rdx, [r12 + 24]",
    "mov r10, [r12 + 32]",
    "mov r8, [r12 + 40]",
    "mov r9, [r12 + 48]",
    "syscall",
    "71: mov [r12 + 56], rax",
    "add r12, 64",
    "jmp 70b",
    // glibc's recv(edi: socket, rsi: buffer, rdx: room, r10d: flags), with no flag but MSG_DONTWAIT. Unlike Go, C expects
    // a call to preserve all registers except rax, rcx and r11.
    "90: xor r9d, r9d",
    "jmp 92f",
    "91: mov rsi, [rsp + 16]",
    "92: xor r8d, r8d",
    "mov eax, 45",
    "test r10d, ~0x40",
    "je 94f",
    "ret",
    // glibc's read(edi: descriptor, rsi: buffer, rdx: room)
    "93: mov r8d, eax",
    "mov edi, [rsp + 16]",
    "xor eax, eax",
    "94: cmp edi, [0x10030]",
    "jne 99f",
    "mov rcx, [0x10038]",
    "jrcxz 99f",
    "cmp rdx, rcx",
    "jl 99f",
    // A null pointer gets its EFAULT from the supervisor.
    "cmp rsi, 0x10000",
    "jl 99f",
    "push rdi",
    "push rsi",
    "mov rax, rcx",
    "mov rdi, rsi",
    "mov esi, 0x10200",
    "rep movsb",
    "mov [0x10038], rcx",
    "pop rsi",
    "pop rdi",
    "98: inc qword ptr [0x10040]",
    "add qword ptr [rsp], 2",
    "99: ret",
    // glibc's __lll_lock_wake(rdi: word, esi: FUTEX_WAKE_PRIVATE), which has no result.
    "95: mov edx, 1",
    "mov eax, 202",
    "cmp esi, 0x81",
    "jne 99b",
    "cmp qword ptr [0x10050], 1",
    "jne 99b",
    "mov [0x10050], rdi",
    "jmp 98b",
    ".org tribunal_clock_code + 2048",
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
    ".quad 85b - tribunal_clock_code",
    ".quad 71b - tribunal_clock_code",
    ".quad 90b - tribunal_clock_code",
    ".quad 91b - tribunal_clock_code",
    ".quad 93b - tribunal_clock_code",
    ".quad 95b - tribunal_clock_code",
    ".purgem tribunal_count_reading",
    ".purgem tribunal_pass_time",
    ".popsection",
    reading = const READING,
    longest = const LONGEST_READING,
    call = const CALL,
);

// SAFETY: both are data of these sizes, defined above, and nothing changes them.
unsafe extern "C" {
    #[link_name = "tribunal_clock_code"]
    pub(crate) safe static CODE: [u8; 2048];
    #[link_name = "tribunal_clock_places"]
    safe static PLACES: [u64; 15];
}

/// Returns the code that replaces the start of the function with this index in [`FUNCTIONS`].
pub(crate) fn jump_to(function: usize) -> Vec<u8> {
    // mov eax, ADDRESS; jmp rax
    let address = (ADDRESS + PAGE_SIZE as u64 + PLACES[function]) as u32;
    [&[0xb8][..], &address.to_le_bytes(), &[0xff, 0xe0]].concat()
}

/// Returns the address that a filter sees for the calls of a batch.
pub(crate) fn batch_call_site() -> u32 {
    Entry::BatchResult.address() as u32
}

/// Makes a thread execute the calls in a table. See [`Entry::Batch`].
pub(crate) fn enter_batch(registers: &mut Registers, table: u64) {
    registers.jump(Entry::Batch.address());
    registers.0.r12 = table;
}

/// The library that a call site belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Runtime {
    Go,
    Glibc,
}

/// A call site that has a shortcut.
struct Site {
    runtime: Runtime,
    /// The instructions before `syscall`: those that stay, and then those that are replaced.
    kept: &'static [u8],
    replaced: &'static [u8],
    /// The instructions after it. With `kept`, they rule out similar code that has data below its stack pointer.
    after: &'static [u8],
    entry: Entry,
}

/// The most bytes of a site before and after its `syscall`.
pub(crate) const SITE_BYTES: usize = 20;

/// cmp rax, -4096
const ERROR_CHECK: &[u8] = &[0x48, 0x3d, 0x00, 0xf0, 0xff, 0xff];

const fn go_site(replaced: &'static [u8], entry: Entry) -> Site {
    Site {
        runtime: Runtime::Go,
        kept: &[],
        replaced,
        after: &[],
        entry,
    }
}

const SITES: [Site; 7] = [
    // `futex`: mov r9d, [rsp + 40]; mov eax, 202
    go_site(
        &[0x44, 0x8b, 0x4c, 0x24, 0x28, 0xb8, 0xca, 0, 0, 0],
        Entry::GoFutex,
    ),
    // `Syscall6`: mov rdx, rdi; mov rsi, rcx; mov rdi, rbx
    go_site(
        &[0x48, 0x89, 0xfa, 0x48, 0x89, 0xce, 0x48, 0x89, 0xdf],
        Entry::GoCall,
    ),
    // `epollwait` up to Go 1.19: mov r8, 0; mov eax, 281
    go_site(
        &[0x49, 0xc7, 0xc0, 0, 0, 0, 0, 0xb8, 0x19, 0x01, 0, 0],
        Entry::GoPoll,
    ),
    // `recv`: xor r9d, r9d; xor r8d, r8d; mov eax, 45
    Site {
        runtime: Runtime::Glibc,
        kept: &[],
        replaced: &[0x45, 0x31, 0xc9, 0x45, 0x31, 0xc0, 0xb8, 0x2d, 0, 0, 0],
        after: ERROR_CHECK,
        entry: Entry::LibcRecv,
    },
    // `recv` with threads: mov rdx, [rsp + 16]; mov rsi, [rsp + 8]; xor r8d, r8d; mov eax, 45
    Site {
        runtime: Runtime::Glibc,
        kept: &[0x48, 0x8b, 0x54, 0x24, 0x10],
        replaced: &[
            0x48, 0x8b, 0x74, 0x24, 0x08, 0x45, 0x31, 0xc0, 0xb8, 0x2d, 0, 0, 0,
        ],
        after: ERROR_CHECK,
        entry: Entry::LibcThreadedRecv,
    },
    // `read` with threads: mov rsi, [rsp + 16]; mov r8d, eax; mov edi, [rsp + 8]; xor eax, eax
    Site {
        runtime: Runtime::Glibc,
        kept: &[0x48, 0x8b, 0x74, 0x24, 0x10],
        replaced: &[0x41, 0x89, 0xc0, 0x8b, 0x7c, 0x24, 0x08, 0x31, 0xc0],
        after: ERROR_CHECK,
        entry: Entry::LibcThreadedRead,
    },
    // `__lll_lock_wake`: xor sil, 0x81; xor r10d, r10d; mov edx, 1; mov eax, 202; syscall; ret
    Site {
        runtime: Runtime::Glibc,
        kept: &[0x40, 0x80, 0xf6, 0x81, 0x45, 0x31, 0xd2],
        replaced: &[0xba, 0x01, 0, 0, 0, 0xb8, 0xca, 0, 0, 0],
        after: &[0xc3],
        entry: Entry::LibcWake,
    },
];

/// Replaces the instructions before the `syscall` of a call, if they are those of a known site.
pub(crate) fn patch_site(thread: i32, after_call: u64) -> Option<Runtime> {
    let end = after_call - SYSCALL.len() as u64;
    let before = memory::read(thread, end - SITE_BYTES as u64, SITE_BYTES).ok()?;
    let after = memory::read_some(thread, after_call, SITE_BYTES).ok()?;
    let site = SITES.iter().find(|site| {
        let rest = before.strip_suffix(site.replaced);
        rest.is_some_and(|it| it.ends_with(site.kept)) && after.starts_with(site.after)
    })?;
    // A program may lack the clock page.
    memory::read(thread, site.entry.address(), 1).ok()?;

    // nop; …; mov r11d, ADDRESS; call r11
    let address = (site.entry.address() as u32).to_le_bytes();
    let call = [&[0x41, 0xbb][..], &address, &[0x41, 0xff, 0xd3]].concat();
    let code = [vec![0x90; site.replaced.len() - call.len()], call].concat();
    let memory = File::options()
        .write(true)
        .open(format!("/proc/{thread}/mem"))
        .ok()?;
    memory.write_all_at(&code, end - code.len() as u64).ok()?;
    Some(site.runtime)
}
