//! Decodes the machine code of programs, for spin detection and pre-emption.

use crate::arch::{CODE, Landmark};
use crate::memory::Ptr;

/// A class of instructions: a mask, and the bits that they all have under it.
pub(super) type Class = (u32, u32);

/// `b` and `bl`.
pub(super) const DIRECT_JUMP: Class = (0x7c00_0000, 0x1400_0000);
const DIRECT_CALL: Class = (0xfc00_0000, 0x9400_0000);
/// `br`, `blr` and `ret`.
pub(super) const INDIRECT_JUMP: Class = (0xfe00_0000, 0xd600_0000);
const INDIRECT_CALL: Class = (0xfeff_0000, 0xd63f_0000);
/// `adrp`.
const PAGE_ADDRESS: Class = (0x9f00_0000, 0x9000_0000);
/// `casal` and `ldaddal` of 32 bits. A breakpoint would disturb the loops that replace them on old processors.
const ATOMICS: [Class; 2] = [(0xffe0_fc00, 0x88e0_fc00), (0xffe0_fc00, 0xb8e0_0000)];

#[derive(Clone, Copy)]
pub(super) struct Instruction(pub(super) u32);

impl Instruction {
    /// Reads an instruction. It is `udf` if the memory cannot be read.
    pub(super) fn at(thread: i32, address: u64) -> Self {
        Self(Ptr::new(thread, address).read().unwrap_or(0))
    }

    pub(super) fn is(self, (mask, bits): Class) -> bool {
        self.0 & mask == bits
    }

    pub(super) fn bit(self, position: u32) -> bool {
        self.field(position, 1) == 1
    }

    pub(super) fn field(self, lowest: u32, width: u32) -> u32 {
        self.0 >> lowest & ((1 << width) - 1)
    }

    pub(super) fn signed(self, lowest: u32, width: u32) -> i64 {
        i64::from(self.field(lowest, width)) << (64 - width) >> (64 - width)
    }

    /// Returns the fields that name registers, which Arm's manual calls Rd or Rt, Rn, Ra or Rt2, and Rm or Rs.
    pub(super) fn registers(self) -> [u32; 4] {
        [0, 5, 10, 16].map(|lowest| self.field(lowest, 5))
    }
}

/// Returns whether the instruction before an address is a call.
pub(crate) fn follows_call(thread: i32, address: u64) -> bool {
    if !CODE.contains(&address) || !address.is_multiple_of(4) {
        return false;
    }
    let before = Instruction::at(thread, address - 4);
    before.is(DIRECT_CALL) || before.is(INDIRECT_CALL)
}

/// Returns the address of the instruction so many steps after another, through jumps and into calls.
pub(crate) fn walk(thread: i32, mut address: u64, steps: u64) -> Option<u64> {
    for _ in 0..steps {
        let it = Instruction::at(thread, address);
        if it.0 == 0 || it.is(INDIRECT_JUMP) && !it.is(INDIRECT_CALL) {
            break;
        }
        let distance = if it.is(DIRECT_JUMP) {
            it.signed(0, 26)
        } else {
            1
        };
        address = address.wrapping_add_signed(4 * distance);
    }
    CODE.contains(&address).then_some(address)
}

fn instructions(code: &[u8], start: u64) -> impl Iterator<Item = (Instruction, u64)> {
    let words = code
        .as_chunks()
        .0
        .iter()
        .map(|it| Instruction(u32::from_le_bytes(*it)));
    words.zip((start..).step_by(4))
}

/// Returns the target and the return address of each direct call.
pub(crate) fn calls(code: &[u8], start: u64) -> impl Iterator<Item = (u64, u64)> {
    let calls = instructions(code, start).filter(|(it, _)| it.is(DIRECT_CALL));
    calls.map(|(it, address)| {
        (
            address.wrapping_add_signed(4 * it.signed(0, 26)),
            address + 4,
        )
    })
}

/// Returns the stubs of a procedure linkage table, each with the slot through which it jumps. They begin with `adrp` and
/// `ldr`.
pub(crate) fn stubs(code: &[u8], start: u64) -> Vec<(u64, u64)> {
    let pairs = instructions(code, start).zip(instructions(code, start).skip(1));
    let stub = |((page, address), (load, _)): ((Instruction, u64), (Instruction, u64))| {
        let pages = page.signed(5, 19) << 2 | i64::from(page.field(29, 2));
        let slot =
            (address & !0xfff).wrapping_add_signed(pages << 12) + 8 * u64::from(load.field(10, 12));
        page.is(PAGE_ADDRESS).then_some((address, slot))
    };
    pairs.filter_map(stub).collect()
}

/// Returns the atomic instructions of a function that begins at `start`, and its calls of some targets.
pub(crate) fn landmarks(code: &[u8], start: u64, is_target: &dyn Fn(u64) -> bool) -> Vec<Landmark> {
    let landmark = |(it, address): (Instruction, u64)| {
        let (target, next) = (
            address.wrapping_add_signed(4 * it.signed(0, 26)),
            address + 4,
        );
        if ATOMICS.iter().any(|class| it.is(*class)) {
            return Some(Landmark::Atomic(address..next));
        }
        (it.is(DIRECT_CALL) && is_target(target)).then_some(Landmark::Call { target, next })
    };
    instructions(code, start).filter_map(landmark).collect()
}
