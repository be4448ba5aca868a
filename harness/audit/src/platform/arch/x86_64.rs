//! Machine code for x86-64.

pub(crate) const ELF_MACHINE: u64 = 62;
pub(crate) const PAGE_SIZE_MAX: u64 = 4 << 10;

/// The functions of the vDSO that are replaced, each with its offset in [`clock_code`].
pub(crate) const CLOCK_FUNCTIONS: &[(&str, u64)] = &[
    ("__vdso_clock_gettime", 0),
    ("__vdso_gettimeofday", 0x63),
    ("__vdso_time", 0x8e),
];

/// `fuzz_json_data(message, length)`. The path of the file follows the code.
pub(crate) const JSON_DATA: &[&[u8]] = &[
    &[0x6a, 0x0a],                    // push '\n'
    &[0x48, 0x89, 0xe0],              // mov rax, rsp
    &[0x6a, 0x01, 0x50, 0x56, 0x57],  // push 1, rax, rsi, rdi: two iovecs
    &[0x48, 0x8d, 0x3d, 41, 0, 0, 0], // lea rdi, [path]
    &[0xbe, 0x01, 0x04, 0x08, 0x00],  // mov esi, O_WRONLY | O_APPEND | O_CLOEXEC
    &[0xb8, 2, 0, 0, 0, 0x0f, 0x05],  // open
    &[0x89, 0xc7],                    // mov edi, eax
    &[0x48, 0x89, 0xe6],              // mov rsi, rsp
    &[0xba, 2, 0, 0, 0],              // mov edx, 2
    &[0xb8, 20, 0, 0, 0, 0x0f, 0x05], // writev
    &[0xb8, 3, 0, 0, 0, 0x0f, 0x05],  // close
    &[0x48, 0x83, 0xc4, 40, 0xc3],    // add rsp, 40; ret
];

/// `fuzz_get_random()`.
pub(crate) const GET_RANDOM: &[&[u8]] = &[
    &[0x50, 0x48, 0x89, 0xe7],          // push rax; mov rdi, rsp
    &[0xbe, 8, 0, 0, 0, 0x31, 0xd2],    // mov esi, 8; xor edx, edx
    &[0xb8, 0x3e, 1, 0, 0, 0x0f, 0x05], // getrandom
    &[0x58, 0xc3],                      // pop rax; ret
];

/// `xor eax, eax; ret`
pub(crate) const NOTHING: &[&[u8]] = &[&[0x31, 0xc0, 0xc3]];

pub(crate) fn bytes(instructions: &[&[u8]]) -> Vec<u8> {
    instructions.concat()
}

/// Returns a `jmp` from one address to another.
pub(crate) fn jump(from: u64, to: u64) -> Vec<u8> {
    let distance = to.wrapping_sub(from + 5) as u32;
    [&[0xe9][..], &distance.to_le_bytes()].concat()
}

/// Returns `clock_gettime`, and behind it `gettimeofday` and `time`, which call it. The time that
/// is shown is (true time - `since_ns`) × `rate_ppm` / 1,000,000 + `shown_ns`.
pub(crate) fn clock_code(since_ns: i64, rate_ppm: u32, shown_ns: i64) -> Vec<u8> {
    let parts: [&[u8]; 10] = [
        // mov eax, 228; syscall; test eax, eax; jne .end
        b"\xb8\xe4\x00\x00\x00\x0f\x05\x85\xc0\x75\x57",
        // test edi, edi; je .change; cmp edi, 5; jne .end          the time of day, and the same, coarse
        b"\x85\xff\x74\x05\x83\xff\x05\x75\x4e",
        // .change: mov rax, [rsi]; mov ecx, 1000000000; imul rax, rcx; add rax, [rsi + 8]; mov rdx, SINCE
        b"\x48\x8b\x06\xb9\x00\xca\x9a\x3b\x48\x0f\xaf\xc1\x48\x03\x46\x08\x48\xba",
        &since_ns.to_le_bytes(),
        // sub rax, rdx; mov rdx, RATE
        b"\x48\x29\xd0\x48\xba",
        &u64::from(rate_ppm).to_le_bytes(),
        // imul rdx; mov r8d, 1000000; idiv r8; mov rdx, SHOWN
        b"\x48\xf7\xea\x41\xb8\x40\x42\x0f\x00\x49\xf7\xf8\x48\xba",
        &shown_ns.to_le_bytes(),
        // add rax, rdx; cqo; idiv rcx; mov [rsi], rax; mov [rsi + 8], rdx; xor eax, eax; .end: ret
        b"\x48\x01\xd0\x48\x99\x48\xf7\xf9\x48\x89\x06\x48\x89\x56\x08\x31\xc0\xc3",
        // gettimeofday: test rdi, rdi; je .none; push rdi; sub rsp, 16; mov rsi, rsp; xor edi, edi; call clock_gettime;
        // pop rcx; pop rax; pop rdi; mov [rdi], rcx; cqo; mov ecx, 1000; idiv rcx; mov [rdi + 8], rax; .none: xor eax,
        // eax; ret time: push rdi; sub rsp, 16; mov rsi, rsp; xor edi, edi; call clock_gettime; pop rax; pop rcx; pop
        // rdi; test rdi, rdi; je .done; mov [rdi], rax; .done: ret
        b"\x48\x85\xff\x74\x23\x57\x48\x83\xec\x10\x48\x89\xe6\x31\xff\xe8\x89\xff\xff\xff\
          \x59\x58\x5f\x48\x89\x0f\x48\x99\xb9\xe8\x03\x00\x00\x48\xf7\xf9\x48\x89\x47\x08\x31\xc0\xc3\
          \x57\x48\x83\xec\x10\x48\x89\xe6\x31\xff\xe8\x63\xff\xff\xff\x58\x59\x5f\
          \x48\x85\xff\x74\x03\x48\x89\x07\xc3",
    ];
    parts.concat()
}
