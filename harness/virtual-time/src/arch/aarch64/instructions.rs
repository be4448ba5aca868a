//! Instructions that tell a program about the machine without a system call.
//!
//! For example, MariaDB measures the speed of the counter `cntvct_el0`. Reading it raises SIGSEGV, and the supervisor
//! executes the instruction instead, with one tick per nanosecond. Random numbers (`rndr`) and the processor's identity
//! cannot be forbidden, so programs are told that they do not exist.

use std::fs;

use nix::libc;

use super::Registers;
use super::decode::Instruction;
use crate::arch::register_sets::write_register_set;
use crate::kernel::{SECOND, Time};

/// The `mrs` instructions for `cntfrq_el0`, `cntvct_el0` and `cntvctss_el0`, without their target register.
const READ_FREQUENCY: u32 = 0xd53b_e000;
const READ_COUNTER: u32 = 0xd53b_e040;
const READ_COUNTER_IN_ORDER: u32 = 0xd53b_e0c0;

/// The duration of a read of the counter.
const READING: Time = 50;

const NT_ARM_PAC_ENABLED_KEYS: usize = 0x40a;

/// The keys `AT_HWCAP` to `AT_HWCAP4`, each with the names of its bits from the lowest on. Those with a minus, and all
/// later ones, are hidden: they differ between runs, have state that a snapshot lacks, or are newer than this list.
const FEATURES: [(u64, &str); 4] = [
    (
        libc::AT_HWCAP,
        "fp asimd evtstrm aes pmull sha1 sha2 crc32 atomics fphp asimdhp -cpuid asimdrdm jscvt fcma lrcpc dcpop sha3 sm3 \
         sm4 asimddp sha512 -sve asimdfhm dit uscat ilrcpc flagm ssbs sb",
    ),
    (
        libc::AT_HWCAP2,
        "dcpodp -sve2 -sveaes -svepmull -svebitperm -svesha3 -svesm4 flagm2 frint -svei8mm -svef32mm -svef64mm -svebf16 \
         i8mm bf16 dgh",
    ),
    (29, ""),
    (30, ""),
];

/// If a thread has stopped at an instruction that reads the counter, executes it.
pub(crate) fn read_counter(
    thread: i32,
    registers: &mut Registers,
    now: &mut Time,
    uptime: Time,
) -> bool {
    let instruction = Instruction::at(thread, registers.program_counter());
    let [target, ..] = instruction.registers();
    let value = match instruction.0 - target {
        READ_FREQUENCY => SECOND,
        READ_COUNTER | READ_COUNTER_IN_ORDER => uptime + READING,
        _ => return false,
    };

    *now += READING;
    registers.finish_instruction(target, value);
    true
}

/// The processor as programs see it.
#[derive(Debug, Default)]
pub(crate) struct Processor {}

impl Processor {
    /// Returns false: no instruction that identifies the processor stops a thread.
    pub(crate) fn identify(&mut self, _thread: i32, _: &mut Registers) -> bool {
        false
    }
}

/// Describes the machine's first processor as its only one, with the features that programs may use.
pub(crate) fn cpuinfo() -> Option<String> {
    let is_visible = |name: &&str| {
        FEATURES
            .iter()
            .any(|(_, names)| names.split(' ').any(|it| it == *name))
    };

    let text = fs::read_to_string("/proc/cpuinfo").ok()?;
    let lines = text.lines().map_while(|line| {
        let (name, real) = line.split_once(": ")?;
        let value = match name.trim_end() {
            "BogoMIPS" => "2000.00".to_owned(),
            "Features" => Vec::from_iter(real.split(' ').filter(is_visible)).join(" "),
            _ => real.to_owned(),
        };
        Some(format!("{name}: {value}\n"))
    });
    Some(lines.collect::<String>() + "\n")
}

/// Runs a function. Apart from the counter, nothing is forbidden in programs.
pub(crate) fn like_programs<T>(work: impl FnOnce() -> T) -> T {
    work()
}

/// Prepares a program that has just started. `call` makes it execute a system call.
pub(crate) fn restrict(thread: i32, call: impl FnOnce(i64, [u64; 6])) {
    // Unlike on x86-64, every `execve` allows the counter again.
    let forbid = [libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV, 0, 0, 0, 0];
    call(libc::SYS_prctl, forbid.map(|it| it as u64));

    // Linux has drawn random keys, with which the program would sign the return addresses on its stack. This fails if
    // the processor has no pointer authentication.
    let _ = write_register_set(thread, NT_ARM_PAC_ENABLED_KEYS, &[0; 8]);
}

/// Returns the bits that programs may see in an entry of the auxiliary vector, if some are hidden.
pub(crate) fn visible_features(key: u64) -> Option<u64> {
    let (_, names) = FEATURES.iter().find(|it| it.0 == key)?;
    let bits = names.split_whitespace().enumerate();
    Some(
        bits.map(|(bit, name)| u64::from(!name.starts_with('-')) << bit)
            .sum(),
    )
}
