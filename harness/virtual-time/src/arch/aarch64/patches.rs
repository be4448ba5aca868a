//! The patches that lead from the vDSO to the [injected code](crate::arch::injected). arm64 has no shortcuts.

use crate::arch::injected::{Runtime, VDSO, address_of};
use crate::memory::Ptr;

/// The functions of the vDSO, in the same order as ours.
pub(crate) const FUNCTIONS: [&str; 4] = [
    "__kernel_clock_gettime",
    "__kernel_gettimeofday",
    "__kernel_clock_getres",
    "__kernel_getrandom",
];

/// The bytes of a call site that are replaced.
pub(crate) const SITE_BYTES: usize = 0;

/// The end of Go's `futex`: ldrsw x5, [sp, 40]; mov x8, 98; svc 0
const GO_FUTEX: [u32; 3] = [0xb980_2be5, 0xd280_0c48, 0xd400_0001];

/// Returns the code that replaces the start of the function with this index in [`FUNCTIONS`].
pub(crate) fn jump_to(function: usize) -> Vec<u8> {
    let address = address_of(VDSO + function);
    // bti c; mov x16, LOW; movk x16, HIGH, lsl 16; br x16
    let code = [
        0xd503_245f,
        0xd280_0010 | (address & 0xffff) << 5,
        0xf2a0_0010 | (address >> 16) << 5,
        0xd61f_0200,
    ];
    code.map(u32::to_le_bytes).concat()
}

/// Recognises a call of Go, whose monitor thread and readings of the clock are treated specially. Changes nothing.
pub(crate) fn patch_site(thread: i32, after_call: u64) -> Option<Runtime> {
    let start = after_call - size_of_val(&GO_FUTEX) as u64;
    (Ptr::new(thread, start).read() == Ok(GO_FUTEX)).then_some(Runtime::Go)
}
