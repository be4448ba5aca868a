//! The patches that lead to the [injected code](crate::arch::injected), from the vDSO and from frequent calls.

use std::fs::File;
use std::os::unix::fs::FileExt;

use super::SYSCALL;
use crate::arch::injected::{Runtime, VDSO, address_of};
use crate::memory;

/// The functions of the vDSO, in the same order as ours.
pub(crate) const FUNCTIONS: [&str; 6] = [
    "__vdso_clock_gettime",
    "__vdso_gettimeofday",
    "__vdso_time",
    "__vdso_getcpu",
    "__vdso_clock_getres",
    "__vdso_getrandom",
];

/// The shortcuts, whose functions follow those of the vDSO.
#[derive(Clone, Copy)]
enum Entry {
    GoCall,
    GoPoll,
    GoFutex,
    LibcRecv,
    LibcThreadedRecv,
    LibcThreadedRead,
    LibcWake,
}

impl Entry {
    fn address(self) -> u32 {
        address_of(VDSO + FUNCTIONS.len() + self as usize)
    }
}

/// Returns the code that replaces the start of the function with this index in [`FUNCTIONS`].
pub(crate) fn jump_to(function: usize) -> Vec<u8> {
    // mov eax, ADDRESS; jmp rax
    let address = address_of(VDSO + function);
    [&[0xb8][..], &address.to_le_bytes(), &[0xff, 0xe0]].concat()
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
    memory::read(thread, site.entry.address().into(), 1).ok()?;

    // nop; …; mov r11d, ADDRESS; call r11
    let address = site.entry.address().to_le_bytes();
    let call = [&[0x41, 0xbb][..], &address, &[0x41, 0xff, 0xd3]].concat();
    let code = [vec![0x90; site.replaced.len() - call.len()], call].concat();
    let memory = File::options()
        .write(true)
        .open(format!("/proc/{thread}/mem"))
        .ok()?;
    memory.write_all_at(&code, end - code.len() as u64).ok()?;
    Some(site.runtime)
}
