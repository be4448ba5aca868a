//! Instructions that tell a program about the machine without a system call: `rdtsc` and `cpuid`.
//!
//! For example, Go uses `rdtsc` as the seed of its random numbers, and MariaDB measures the counter's speed. The
//! instruction is forbidden, so it raises SIGSEGV, and the supervisor executes it instead. The counter has two ticks
//! per nanosecond. `cpuid` hides `rdrand` and `rdseed`, which cannot be forbidden, and the number of the processor.

use std::arch::x86_64::__cpuid_count;
use std::collections::BTreeMap;

use nix::libc::user_regs_struct;

use crate::kernel::{Time, UPTIME};
use crate::supervisor::system;

const CPUID: &[u8] = &[0x0f, 0xa2];
const RDTSC: &[u8] = &[0x0f, 0x31];
const RDTSCP: &[u8] = &[0x0f, 0x01, 0xf9];

/// How long it takes to read the counter.
const READING: Time = 50;

/// If the code begins with an instruction that reads the counter, executes it.
pub(crate) fn read_counter(code: &[u8], registers: &mut user_regs_struct, now: &mut Time) -> bool {
    let Some(instruction) = [RDTSC, RDTSCP]
        .into_iter()
        .find(|known| code.starts_with(known))
    else {
        return false;
    };
    *now += READING;
    let ticks = (UPTIME + *now) * 2;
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
    /// If the code begins with `cpuid`, executes it.
    pub(crate) fn identify(&mut self, code: &[u8], registers: &mut user_regs_struct) -> bool {
        if !code.starts_with(CPUID) {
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
    let real = system::with_cpuid(true, || __cpuid_count(leaf, subleaf));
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
