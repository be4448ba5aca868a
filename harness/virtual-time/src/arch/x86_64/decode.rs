//! Decodes the machine code of programs, for spin detection and pre-emption.

use iced_x86::{Decoder, DecoderOptions, FlowControl, Instruction, Mnemonic};

use crate::arch::{CODE, Landmark};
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

/// Returns the target and the return address of everything that looks like a direct call. For a call through a slot
/// of the global offset table, that slot is the target.
pub(crate) fn calls(code: &[u8], start: u64) -> impl Iterator<Item = (u64, u64)> {
    let places = code.array_windows().zip(start + 6..);
    places.filter_map(|(bytes, next): (_, u64)| match *bytes {
        [_, 0xe8, a, b, c, d] | [0xff, 0x15, a, b, c, d] => {
            let distance = i32::from_le_bytes([a, b, c, d]);
            Some((next.wrapping_add_signed(distance.into()), next))
        }
        _ => None,
    })
}

/// Returns the stubs of a procedure linkage table, each with the slot through which it jumps.
pub(crate) fn stubs(code: &[u8], start: u64) -> Vec<(u64, u64)> {
    const STUB_ALIGNMENT: u64 = 8;
    let decoder = Decoder::with_ip(64, code, start, DecoderOptions::NONE);
    let jumps = decoder
        .into_iter()
        .filter(|it| it.is_jmp_near_indirect() && it.is_ip_rel_memory_operand());
    jumps
        .map(|it| {
            (
                it.ip() - it.ip() % STUB_ALIGNMENT,
                it.ip_rel_memory_address(),
            )
        })
        .collect()
}

/// Returns the atomic instructions of a function that begins at `start`, and its calls of some targets.
pub(crate) fn landmarks(code: &[u8], start: u64, is_target: &dyn Fn(u64) -> bool) -> Vec<Landmark> {
    // Few functions have such a call, and decoding is slow.
    if !calls(code, start).any(|(target, _)| is_target(target)) {
        return Vec::new();
    }

    let landmark = |it: Instruction| match it.mnemonic() {
        Mnemonic::Cmpxchg | Mnemonic::Xadd => Some(Landmark::Atomic(it.ip()..it.next_ip())),
        Mnemonic::Call if it.is_call_near() && is_target(it.near_branch_target()) => {
            Some(Landmark::Call {
                target: it.near_branch_target(),
                next: it.next_ip(),
            })
        }
        _ => None,
    };
    let decoder = Decoder::with_ip(64, code, start, DecoderOptions::NONE);
    decoder.into_iter().filter_map(landmark).collect()
}
