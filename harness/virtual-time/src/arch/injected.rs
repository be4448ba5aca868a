//! The code that is mapped into every program.
//!
//! It reads the clock, answers frequent calls of Go and glibc, and runs batches of calls for snapshots. Its data is in the page
//! before it, which `supervisor/clock_page.rs` describes. The addresses of its system calls are part of a run's
//! digest, so moving one breaks the replay of recorded runs.

#![expect(unsafe_code, reason = "assembly, which this process only copies")]

use crate::kernel::Time;

/// The address of the data page. Programs never use addresses this low.
pub(crate) const ADDRESS: u64 = 0x10000;

/// The duration of the first reading in a turn, so that a loop which waits for a certain time ends. Each further one takes
/// this much longer, up to a limit. For example, .NET doubles some work until it takes a microsecond between two readings.
pub(crate) const READING: Time = 40;
pub(crate) const LONGEST_READING: Time = 2000;

/// The distance from the data to the code.
pub(crate) const CODE_OFFSET: u64 = 0x1000;

/// The indexes of functions. A batch makes the calls in a table, with a number, six arguments and room for the result in
/// each row. The functions of the vDSO follow it, and then the shortcuts.
const BATCH: usize = 0;
const BATCH_RESULT: usize = 1;
pub(super) const VDSO: usize = 2;

/// Assembles a file that defines the code, and a macro that lists the offsets of its functions.
macro_rules! assemble {
    ($file:literal $(, $name:ident = $value:expr)*) => {
        std::arch::global_asm!(
            ".pushsection .rodata",
            ".balign 16",
            ".globl tribunal_clock_code, tribunal_clock_places",
            "tribunal_clock_code:",
            include_str!($file),
            ".org tribunal_clock_code + 2048",
            "tribunal_clock_places:",
            "tribunal_list_places",
            ".org tribunal_clock_places + 8 * 16",
            ".purgem tribunal_list_places",
            ".popsection",
            reading = const READING,
            longest = const LONGEST_READING,
            $($name = const $value,)*
        );
    };
}

#[cfg(target_arch = "aarch64")]
assemble!("aarch64/injected.s");
#[cfg(target_arch = "x86_64")]
assemble!("x86_64/injected.s", call = crate::kernel::CALL);

// SAFETY: both are data of these sizes, defined above, and nothing changes them.
unsafe extern "C" {
    #[link_name = "tribunal_clock_code"]
    pub(crate) safe static CODE: [u8; 2048];
    #[link_name = "tribunal_clock_places"]
    safe static PLACES: [u64; 16];
}

/// Returns the address of the function with this index.
pub(super) fn address_of(function: usize) -> u32 {
    (ADDRESS + CODE_OFFSET + PLACES[function]) as u32
}

/// Returns the address of the code that makes a batch of calls.
pub(crate) fn batch_start() -> u64 {
    address_of(BATCH).into()
}

/// Returns the address that a filter sees for the calls of a batch.
pub(crate) fn batch_call_site() -> u32 {
    address_of(BATCH_RESULT)
}

/// The library that a call site belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Runtime {
    Go,
    #[cfg_attr(
        target_arch = "aarch64",
        expect(dead_code, reason = "only x86-64 has shortcuts")
    )]
    Glibc,
}
