//! Instructions that tell a program about the machine without a system call: `rdtsc` and `cpuid`.
//!
//! For example, Go uses `rdtsc` as the seed of its random numbers, and MariaDB measures the counter's speed. The
//! instruction is forbidden, so it raises SIGSEGV, and the supervisor executes it instead. The counter has two ticks
//! per nanosecond. `cpuid` hides `rdrand` and `rdseed`, which cannot be forbidden, and the number of the processor.

#![expect(unsafe_code, reason = "system calls without a safe interface")]

use std::arch::x86_64::__cpuid_count;
use std::collections::BTreeMap;
use std::fs;

use nix::libc;

use super::Registers;
use crate::kernel::Time;
use crate::memory;

pub(super) const CPUID: &[u8] = &[0x0f, 0xa2];
/// `int 0xa2`, which raises SIGSEGV. It replaces `cpuid` where the processor cannot forbid that.
pub(super) const CPUID_TRAP: &[u8] = &[0xcd, 0xa2];
const RDTSC: &[u8] = &[0x0f, 0x31];
const RDTSCP: &[u8] = &[0x0f, 0x01, 0xf9];

/// The duration of a read of the counter.
const READING: Time = 50;

/// If a thread has stopped at an instruction that reads the counter, executes it.
pub(crate) fn read_counter(
    thread: i32,
    Registers(registers): &mut Registers,
    now: &mut Time,
    uptime: Time,
) -> bool {
    let code = memory::read(thread, registers.rip, RDTSCP.len()).unwrap_or_default();
    let Some(instruction) = [RDTSC, RDTSCP]
        .into_iter()
        .find(|known| code.starts_with(known))
    else {
        return false;
    };
    *now += READING;
    let ticks = (uptime + READING) * 2;
    (registers.rax, registers.rdx) = (ticks & 0xffff_ffff, ticks >> 32);
    if instruction == RDTSCP {
        // The processor's number.
        registers.rcx = 0;
    }
    registers.rip += instruction.len() as u64;
    true
}

/// The answers of `cpuid` so far, by leaf and subleaf. The instruction is slow in a virtual machine.
#[derive(Debug, Default)]
pub(crate) struct Processor(BTreeMap<(u32, u32), [u32; 4]>);

impl Processor {
    /// If a thread has stopped at `cpuid`, executes it.
    pub(crate) fn identify(&mut self, thread: i32, Registers(registers): &mut Registers) -> bool {
        let code = memory::read(thread, registers.rip, CPUID.len());
        if !matches!(code.as_deref(), Ok(CPUID | CPUID_TRAP)) {
            return false;
        }
        let (leaf, subleaf) = (registers.rax as u32, registers.rcx as u32);
        let answer = self
            .0
            .entry((leaf, subleaf))
            .or_insert_with(|| describe(leaf, subleaf));
        [registers.rax, registers.rbx, registers.rcx, registers.rdx] = answer.map(u64::from);
        registers.rip += CPUID.len() as u64;
        true
    }
}

fn describe(leaf: u32, subleaf: u32) -> [u32; 4] {
    let real = with_cpuid(true, || __cpuid_count(leaf, subleaf));
    let [a, b, c, d] = [real.eax, real.ebx, real.ecx, real.edx];
    match (leaf, subleaf) {
        // Without the processor's number, the count of processors and `rdrand`.
        (1, _) => [a, b & 0xffff | 1 << 16, c & !(1 << 30), d],
        // Without `rdseed`, transactional memory and `rdpid`.
        (7, 0) => [a, b & !(1 << 18 | 1 << 11 | 1 << 4), c & !(1 << 22), d],
        // Caches that no other processor shares, and the topology of a single processor.
        (4 | 0x8000_001d, _) => [a & 0x3fff, b, c, d],
        (0xb | 0x1f | 0x8000_0026, _) => [0, b.min(1), c, 0],
        (0x8000_0008, _) => [a, b, c & !0xf0ff, d],
        (0x8000_001e, _) => [0; 4],
        _ => [a, b, c, d],
    }
}

/// Describes the machine's first processor as its only one, at the speed of the simulated time stamp counter.
pub(crate) fn cpuinfo() -> Option<String> {
    let text = fs::read_to_string("/proc/cpuinfo").ok()?;
    let lines = text.lines().map_while(|line| {
        let (name, real) = line.split_once(':')?;
        let value = match name.trim_end() {
            "cpu MHz" => " 2000.000".to_owned(),
            "bogomips" => " 4000.00".to_owned(),
            "siblings" | "cpu cores" => " 1".to_owned(),
            "flags" => real.replace(" rdrand", "").replace(" rdseed", ""),
            _ => real.to_owned(),
        };
        Some(format!("{name}:{value}\n"))
    });
    Some(lines.collect::<String>() + "\n")
}

/// The `arch_prctl` that allows `cpuid`, or makes it raise SIGSEGV.
const ARCH_SET_CPUID: u64 = 0x1012;
const ARCH_GET_CPUID: u64 = 0x1011;

/// Returns whether the processor can forbid `cpuid`.
pub(super) fn can_forbid_cpuid() -> bool {
    // SAFETY: the request only returns a number.
    with_cpuid(
        false,
        || unsafe { libc::syscall(libc::SYS_arch_prctl, ARCH_GET_CPUID, 0) } == 0,
    )
}

/// Runs a function with `cpuid` allowed or forbidden in this thread. Does nothing more if the processor cannot forbid it.
fn with_cpuid<T>(is_allowed: bool, work: impl FnOnce() -> T) -> T {
    // std and the crates that use it ask once which instructions exist, and remember the answer.
    let _ = std::hint::black_box(is_x86_feature_detected!("avx2"));
    // SAFETY: both requests take a number and no address, and only change whether an instruction traps.
    let control = |request: u64, value: bool| unsafe {
        libc::syscall(libc::SYS_arch_prctl, request, u64::from(value))
    };

    let was_allowed = control(ARCH_GET_CPUID, false) != 0;
    control(ARCH_SET_CPUID, is_allowed);
    let result = work();
    control(ARCH_SET_CPUID, was_allowed);
    result
}

/// Runs a function with the same instructions forbidden as in programs, so that switches to them are fast.
pub(crate) fn like_programs<T>(work: impl FnOnce() -> T) -> T {
    with_cpuid(false, work)
}

/// Prepares a program that has just started. `call` makes it execute a system call.
pub(crate) fn restrict(_thread: i32, call: impl FnOnce(i64, [u64; 6])) {
    // Every `execve` allows `cpuid` again. If the processor cannot forbid it, the code is patched.
    call(libc::SYS_arch_prctl, [ARCH_SET_CPUID, 0, 0, 0, 0, 0]);
}

/// Returns the bits that programs may see in an entry of the auxiliary vector, if some are hidden.
pub(crate) fn visible_features(_key: u64) -> Option<u64> {
    None
}
