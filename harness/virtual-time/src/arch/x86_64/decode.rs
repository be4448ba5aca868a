//! Decodes the machine code of programs, for spin detection and pre-emption.

use std::ops::Range;

use iced_x86::{
    Code, Decoder, DecoderOptions, FlowControl, Instruction, InstructionInfoFactory, OpAccess,
    Register,
};
use nix::libc::user_regs_struct;

use super::{ADDRESS_MAX, Registers};
use crate::memory;

/// The addresses at which a program may have code.
const CODE: Range<u64> = 1 << 20..ADDRESS_MAX;

/// Decodes an instruction. It is invalid if the memory cannot be read.
fn instruction_at(thread: i32, address: u64) -> Instruction {
    const LENGTH_MAX: usize = 15;
    let code = memory::read_some(thread, address, LENGTH_MAX).unwrap_or_default();
    Decoder::with_ip(64, &code, address, DecoderOptions::NONE).decode()
}

/// Returns the addresses and lengths that a thread's next instruction writes to. Returns `None` if they are unknown, or
/// if the instruction must not be single-stepped.
pub(crate) fn next_writes(thread: i32, registers: &Registers) -> Option<Vec<(u64, usize)>> {
    use Code::{Cpuid, INVALID, Int3, Pushfq, Pushfw, Rdtsc, Rdtscp, Syscall};
    use OpAccess::{CondWrite, ReadCondWrite, ReadWrite, Write};

    let instruction = instruction_at(thread, registers.program_counter());
    // An instruction that pushes the flags would reveal the single steps.
    if let Syscall | Int3 | Cpuid | Rdtsc | Rdtscp | Pushfq | Pushfw | INVALID = instruction.code()
    {
        return None;
    }

    let mut factory = InstructionInfoFactory::new();
    let writes = |access| matches!(access, CondWrite | ReadCondWrite | ReadWrite | Write);
    let used = factory.info(&instruction).used_memory().iter();
    let places = used.filter(|place| writes(place.access())).map(|place| {
        let address = place.virtual_address(0, |register, _, _| value(&registers.0, register))?;
        Some((address, place.memory_size().size().max(1)))
    });
    places.collect()
}

fn value(registers: &user_regs_struct, register: Register) -> Option<u64> {
    let it = registers;
    Some(match register {
        Register::RAX => it.rax,
        Register::RBX => it.rbx,
        Register::RCX => it.rcx,
        Register::RDX => it.rdx,
        Register::RSI => it.rsi,
        Register::RDI => it.rdi,
        Register::RBP => it.rbp,
        Register::RSP => it.rsp,
        Register::R8 => it.r8,
        Register::R9 => it.r9,
        Register::R10 => it.r10,
        Register::R11 => it.r11,
        Register::R12 => it.r12,
        Register::R13 => it.r13,
        Register::R14 => it.r14,
        Register::R15 => it.r15,
        Register::FS => it.fs_base,
        Register::GS => it.gs_base,
        Register::CS | Register::DS | Register::ES | Register::SS => 0,
        _ => return None,
    })
}

/// Returns whether the bytes before an address look like a `call`.
pub(crate) fn follows_call(thread: i32, address: u64) -> bool {
    let is_plausible = CODE.contains(&address);
    let code = is_plausible.then(|| memory::read_some(thread, address - 6, 6).unwrap_or_default());
    let is_indirect = |byte: u8| byte >> 3 & 7 == 2;
    match code.as_deref() {
        Some([_, 0xe8, _, _, _, _]) => true,
        Some(code @ [_, _, _, _, _, _]) => [0, 3, 4]
            .iter()
            .any(|at| code[*at] == 0xff && is_indirect(code[at + 1])),
        _ => false,
    }
}

/// Returns the address of the instruction so many steps after another, through jumps and into calls.
pub(crate) fn walk(thread: i32, mut address: u64, steps: u64) -> Option<u64> {
    for _ in 0..steps {
        let instruction = instruction_at(thread, address);
        address = match instruction.flow_control() {
            FlowControl::UnconditionalBranch => instruction.near_branch_target(),
            FlowControl::Call if instruction.is_call_near() => instruction.near_branch_target(),
            FlowControl::Next
            | FlowControl::ConditionalBranch
            | FlowControl::Call
            | FlowControl::IndirectCall => instruction.next_ip(),
            _ => break,
        };
    }
    CODE.contains(&address).then_some(address)
}
