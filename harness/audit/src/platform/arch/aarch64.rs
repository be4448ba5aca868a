//! Machine code for arm64.

pub(crate) const ELF_MACHINE: u64 = 183;
pub(crate) const PAGE_SIZE_MAX: u64 = 64 << 10;

/// The functions of the vDSO that are replaced, each with its offset in [`clock_code`].
pub(crate) const CLOCK_FUNCTIONS: &[(&str, u64)] = &[
    ("__kernel_clock_gettime", 0),
    ("__kernel_gettimeofday", 4 * 27),
];

/// `fuzz_json_data(message, length)`, with two iovecs on the stack. The path of the file follows the code.
pub(crate) const JSON_DATA: &[u32] = &[
    0xd280_0142, // mov x2, '\n'
    0xf81f_0fe2, // str x2, [sp, -16]!
    0x9100_03e2, // mov x2, sp
    0xd280_0023, // mov x3, 1
    0xa9bf_0fe2, // stp x2, x3, [sp, -16]!
    0xa9bf_07e0, // stp x0, x1, [sp, -16]!
    0x9280_0c60, // mov x0, AT_FDCWD
    0x1000_01e1, // adr x1, path
    0xd280_8022, // mov x2, O_WRONLY | O_APPEND
    0xf2a0_0102, // movk x2, O_CLOEXEC
    0xd280_0708, // mov x8, openat
    0xd400_0001, // svc 0
    0xaa00_03e3, // mov x3, x0
    0x9100_03e1, // mov x1, sp
    0xd280_0042, // mov x2, 2
    0xd280_0848, // mov x8, writev
    0xd400_0001, // svc 0
    0xaa03_03e0, // mov x0, x3
    0xd280_0728, // mov x8, close
    0xd400_0001, // svc 0
    0x9100_c3ff, // add sp, sp, 48
    0xd65f_03c0, // ret
];

/// `fuzz_get_random()`.
pub(crate) const GET_RANDOM: &[u32] = &[
    0xd100_43ff, // sub sp, sp, 16
    0x9100_03e0, // mov x0, sp
    0xd280_0101, // mov x1, 8
    0xd280_0002, // mov x2, 0
    0xd280_22c8, // mov x8, getrandom
    0xd400_0001, // svc 0
    0xf841_07e0, // ldr x0, [sp], 16
    0xd65f_03c0, // ret
];

/// `mov x0, 0; ret`
pub(crate) const NOTHING: &[u32] = &[0xd280_0000, 0xd65f_03c0];

/// `clock_gettime` and `gettimeofday`, with the unit of their fractions in x7. Five numbers follow, for x9 to x13. Whole
/// milliseconds and their rest are scaled separately, so that no product overflows.
const CLOCK: &[u32] = &[
    0xd503_245f, // bti c
    0xd280_0027, // mov x7, 1
    0x2a00_03e2, // shared: mov w2, w0
    0xd280_0e28, // mov x8, clock_gettime
    0xd400_0001, // svc 0
    0xb500_02a0, // cbnz x0, end
    0x7100_145f, // cmp w2, 5
    0x7a40_1844, // ccmp w2, 0, 4, ne
    0x5400_0241, // b.ne end
    0x1000_02e8, // adr x8, numbers
    0xa940_2909, // ldp x9, x10, [x8]
    0xa941_310b, // ldp x11, x12, [x8, 16]
    0xf940_110d, // ldr x13, [x8, 32]
    0xa940_0c22, // ldp x2, x3, [x1]
    0x9b0d_0c42, // madd x2, x2, x13, x3
    0xcb09_0042, // sub x2, x2, x9
    0x9acc_0c43, // sdiv x3, x2, x12
    0x9b0c_8862, // msub x2, x3, x12, x2
    0x9b0a_7c42, // mul x2, x2, x10
    0x9acc_0c42, // sdiv x2, x2, x12
    0x9b0a_0862, // madd x2, x3, x10, x2
    0x8b0b_0042, // add x2, x2, x11
    0x9acd_0c43, // sdiv x3, x2, x13
    0x9b0d_8862, // msub x2, x3, x13, x2
    0x9ac7_0c42, // sdiv x2, x2, x7
    0xa900_0823, // stp x3, x2, [x1]
    0xd65f_03c0, // end: ret
    0xb4ff_ffe0, // gettimeofday: cbz x0, end
    0xaa00_03e1, // mov x1, x0
    0xd280_0000, // mov x0, 0
    0xd280_7d07, // mov x7, 1000
    0x17ff_ffe3, // b shared
];

pub(crate) fn bytes(instructions: &[u32]) -> Vec<u8> {
    instructions
        .iter()
        .flat_map(|it| it.to_le_bytes())
        .collect()
}

/// Returns a `bti c` and a `b` from one address to another.
pub(crate) fn jump(from: u64, to: u64) -> Vec<u8> {
    let distance = to.wrapping_sub(from + 4) as u32 / 4;
    bytes(&[0xd503_245f, 0x1400_0000 | distance & 0x03ff_ffff])
}

/// Returns functions that show the time of day (true time - `since_ns`) × `rate_ppm` / 1,000,000 + `shown_ns`.
pub(crate) fn clock_code(since_ns: i64, rate_ppm: u32, shown_ns: i64) -> Vec<u8> {
    let numbers = [
        since_ns,
        rate_ppm.into(),
        shown_ns,
        1_000_000,
        1_000_000_000,
    ];
    [bytes(CLOCK), numbers.map(i64::to_le_bytes).concat()].concat()
}
