//! Decodes the machine code of programs, for spin detection and pre-emption.

use crate::arch::CODE;
use crate::memory::Ptr;

/// A class of instructions: a mask, and the bits that they all have under it.
pub(super) type Class = (u32, u32);

/// `b` and `bl`.
pub(super) const DIRECT_JUMP: Class = (0x7c00_0000, 0x1400_0000);
const DIRECT_CALL: Class = (0xfc00_0000, 0x9400_0000);
/// `br`, `blr` and `ret`.
pub(super) const INDIRECT_JUMP: Class = (0xfe00_0000, 0xd600_0000);
const INDIRECT_CALL: Class = (0xfeff_0000, 0xd63f_0000);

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
