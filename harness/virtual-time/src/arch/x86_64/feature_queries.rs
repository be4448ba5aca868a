//! Finds the `cpuid` instructions of a program or library.
//!
//! The bytes `0f a2` also occur inside other instructions, and in tables between functions. So they count only if an
//! unwind table has a function around them, and decoding it from its start arrives there.

use std::io::BufRead;
use std::ops::Range;

use gimli::{BaseAddresses, EhFrame, EhFrameHdr, LittleEndian, UnwindSection};
use iced_x86::{
    Decoder, DecoderOptions, FlowControl, Instruction, InstructionInfoFactory, Mnemonic, OpAccess,
    Register, RflagsBits,
};
use object::{Object, ObjectSection};

use super::instructions::{CPUID, CPUID_TRAP, can_forbid_cpuid};
use crate::arch::Sites;

/// The leaves of `cpuid` that announce `rdrand` and `rdseed`.
const RANDOM_LEAVES: [u64; 2] = [1, 7];

/// The number of bytes that are decoded on each side of a `cpuid` without an unwind table.
const WINDOW: usize = 64;

/// The instruction that replaces them.
pub(crate) const TRAP: &[u8] = CPUID_TRAP;

/// Returns whether they must be replaced, because the processor cannot forbid them.
pub(crate) fn need_patches() -> bool {
    !can_forbid_cpuid()
}

pub(crate) fn find(bytes: &[u8]) -> Option<Sites> {
    let file = object::File::parse(bytes).ok()?;
    // Go's own code has no unwind tables, and takes its random numbers from the kernel.
    let is_go = file.section_by_name(".go.buildinfo").is_some();
    if is_go && file.section_by_name(".eh_frame").is_none() {
        return None;
    }
    let text = file.section_by_name(".text")?;
    let (code, (offset, _)) = (text.data().ok()?, text.file_range()?);

    let (mut sites, mut has_unknown) = (Sites::default(), false);
    for at in positions(code, CPUID) {
        let start = function_start(&file, text.address() + at as u64);
        match start.and_then(|start| start.checked_sub(text.address())) {
            Some(start) if decodes_to(code, start as usize..at) => {
                sites.offsets.push(offset + at as u64)
            }
            Some(_) => {}
            None => has_unknown |= may_ask_for_rdrand(code, at),
        }
    }
    sites.may_leak = has_unknown && !is_go && draws_randomness(code);
    Some(sites)
}

/// Finds an opcode of two bytes by its second, which is rarer than the prefix.
fn positions(code: &[u8], opcode: &'static [u8]) -> impl Iterator<Item = usize> {
    let mut rest = code;
    // This search of the standard library is fast even in a build without optimisation.
    let ends = std::iter::from_fn(move || {
        let skipped = rest.skip_until(opcode[1]).ok()?;
        (skipped > 0).then_some(code.len() - rest.len())
    });
    ends.filter(move |end| code[..*end].ends_with(opcode))
        .map(|end| end - opcode.len())
}

fn function_start(file: &object::File<'_>, address: u64) -> Option<u64> {
    let section = file.section_by_name(".eh_frame")?;
    let frames = EhFrame::new(section.data().ok()?, LittleEndian);
    let bases = BaseAddresses::default().set_eh_frame(section.address());
    let entry = match file.section_by_name(".eh_frame_hdr") {
        Some(index) => {
            let bases = bases.set_eh_frame_hdr(index.address());
            let index = EhFrameHdr::new(index.data().ok()?, LittleEndian)
                .parse(&bases, 8)
                .ok()?;
            index
                .table()?
                .fde_for_address(&frames, &bases, address, EhFrame::cie_from_offset)
        }
        None => frames.fde_for_address(&bases, address, EhFrame::cie_from_offset),
    };
    Some(entry.ok()?.initial_address())
}

/// Returns whether a range of code consists of whole instructions.
fn decodes_to(code: &[u8], range: Range<usize>) -> bool {
    Decoder::new(64, &code[range], DecoderOptions::NONE)
        .iter()
        .all(|it| !it.is_invalid())
}

/// Returns whether the bytes at a position seem to be a `cpuid`, whose leaf is unknown or announces random numbers.
fn may_ask_for_rdrand(code: &[u8], at: usize) -> bool {
    let start = at.saturating_sub(WINDOW);
    if !decodes_to(code, start..at) {
        return false;
    }

    let around = &code[start..code.len().min(at + WINDOW)];
    let instructions = Vec::from_iter(Decoder::with_ip(
        64,
        around,
        start as u64,
        DecoderOptions::NONE,
    ));
    let is_jump_target = |address| {
        instructions
            .iter()
            .any(|it| it.near_branch_target() == address)
    };

    let mut leaf = None;
    for instruction in instructions.iter().take_while(|it| it.ip() < at as u64) {
        leaf = if is_jump_target(instruction.next_ip()) {
            None
        } else {
            eax_after(instruction, leaf)
        };
    }
    leaf.is_none_or(|leaf| RANDOM_LEAVES.contains(&leaf))
}

/// Returns the value of `eax` after an instruction, if it is a known constant.
fn eax_after(instruction: &Instruction, before: Option<u64>) -> Option<u64> {
    let target = instruction.op0_register();
    if matches!(target, Register::EAX | Register::RAX) {
        match instruction.mnemonic() {
            Mnemonic::Mov => return instruction.try_immediate(1).ok(),
            Mnemonic::Xor | Mnemonic::Sub if instruction.op1_register() == target => {
                return Some(0);
            }
            _ => {}
        }
    }

    let mut factory = InstructionInfoFactory::new();
    let mut used = factory.info(instruction).used_registers().iter();
    let writes = used
        .any(|it| it.register().full_register() == Register::RAX && it.access() != OpAccess::Read);
    let continues = matches!(
        instruction.flow_control(),
        FlowControl::Next | FlowControl::ConditionalBranch
    );
    if continues && !writes { before } else { None }
}

/// Returns whether code has an `rdrand` or `rdseed` whose success is tested.
fn draws_randomness(code: &[u8]) -> bool {
    positions(code, &[0x0f, 0xc7]).any(|at| {
        let mut decoder = Decoder::new(64, &code[at..], DecoderOptions::NONE);
        matches!(
            decoder.decode().mnemonic(),
            Mnemonic::Rdrand | Mnemonic::Rdseed
        ) && decoder
            .iter()
            .take(4)
            .any(|it| it.rflags_read() == RflagsBits::CF)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_constant_other_leaf_is_harmless() {
        let cases: [(&str, &[u8], bool); 9] = [
            ("xor eax, eax", b"\x31\xc0", false),
            ("mov eax, 0xc0000001", b"\xb8\x01\0\0\xc0", false),
            ("mov eax, 4; xor ecx, ecx", b"\xb8\x04\0\0\0\x31\xc9", false),
            ("mov eax, 1", b"\xb8\x01\0\0\0", true),
            ("mov eax, 7", b"\xb8\x07\0\0\0", true),
            ("mov eax, edi", b"\x89\xf8", true),
            ("xor eax, eax; inc al", b"\x31\xc0\xfe\xc0", true),
            ("xor eax, eax; ret", b"\x31\xc0\xc3", true),
            ("jz over; xor eax, eax; over:", b"\x74\x02\x31\xc0", true),
        ];
        for (text, before, expected) in cases {
            let code = [before, CPUID].concat();
            assert_eq!(may_ask_for_rdrand(&code, before.len()), expected, "{text}");
        }
    }
}
