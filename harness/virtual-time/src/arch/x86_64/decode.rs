//! Decodes the machine code of programs, for spin detection and pre-emption.

use iced_x86::{Decoder, DecoderOptions, FlowControl, Instruction};

use crate::arch::CODE;
use crate::memory;

/// Decodes an instruction. It is invalid if the memory cannot be read.
pub(super) fn instruction_at(thread: i32, address: u64) -> Instruction {
    const LENGTH_MAX: usize = 15;
    let code = memory::read_some(thread, address, LENGTH_MAX).unwrap_or_default();
    Decoder::with_ip(64, &code, address, DecoderOptions::NONE).decode()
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
