//! Finds out what an instruction reads and writes.
//!
//! For example, `0xb9400c20` is in the class [`SINGLE`]. Its fields make it `ldr w0, [x1, 12]`, which reads four bytes at
//! `x1` + 12. Where a class is not decoded exactly, it gets too many inputs and bytes, so that no change is missed.

use nix::errno::Errno;

use super::Registers;
use super::decode::{Class, DIRECT_JUMP, INDIRECT_JUMP, Instruction};
use crate::arch::step::{Access, Step};
use crate::memory;

// Loads and stores.
const MEMORY: Class = (0x0a00_0000, 0x0800_0000);
const EXCLUSIVE: Class = (0x3fa0_0000, 0x0800_0000);
const EXCLUSIVE_PAIR: Class = (0xbfa0_0000, 0x8820_0000);
const ORDERED: Class = (0x3fa0_0000, 0x0880_0000);
const ORDERED_WITH_OFFSET: Class = (0x3f20_0c00, 0x1900_0000);
const LOAD_ACQUIRE: Class = (0x3fff_fc00, 0x38bf_c000);
const COMPARE_AND_SWAP: Class = (0x3fa0_0000, 0x08a0_0000);
const COMPARE_AND_SWAP_PAIR: Class = (0xbfa0_0000, 0x0820_0000);
const ATOMIC: Class = (0x3f20_0c00, 0x3820_0000);
const ATOMIC_ADD: Class = (0x3f20_fc00, 0x3820_0000);
const LITERAL: Class = (0x3b00_0000, 0x1800_0000);
const PAIR: Class = (0x3a00_0000, 0x2800_0000);
const SINGLE: Class = (0x3a00_0000, 0x3800_0000);
const VECTOR_STRUCTURE: Class = (0xbe00_0000, 0x0c00_0000);

// Arithmetic.
const WITH_IMMEDIATE: Class = (0x1c00_0000, 0x1000_0000);
const ADDRESS: Class = (0x1f00_0000, 0x1000_0000);
const ADD_IMMEDIATE: Class = (0x1f80_0000, 0x1100_0000);
const TEST_IMMEDIATE: Class = (0x7f80_0000, 0x7200_0000);
const MOVE_CONSTANT: Class = (0x3f80_0000, 0x1280_0000);
const INSERT_BITS: Class = (0x7f80_0000, 0x3300_0000);
const MOVE_AND_KEEP: Class = (0x7f80_0000, 0x7280_0000);
const EXTRACT: Class = (0x1f80_0000, 0x1380_0000);
const WITH_REGISTERS: Class = (0x0e00_0000, 0x0a00_0000);
const MOVE: Class = (0x7fe0_ffe0, 0x2a00_03e0);
const LOGICAL: Class = (0x1f00_0000, 0x0a00_0000);
const ADD_UNSHIFTED: Class = (0x1fe0_fc00, 0x0b00_0000);
const CONDITIONAL_COMPARE: Class = (0x3fe0_0000, 0x3a40_0000);
const WITH_CARRY_OR_SELECT: Class = (0x1f60_0000, 0x1a00_0000);
const MULTIPLY: Class = (0x1f00_0000, 0x1b00_0000);
const WITH_VECTORS: Class = (0x0e00_0000, 0x0e00_0000);

// Branches and system instructions.
const BRANCH_ON_FLAGS: Class = (0xff00_0000, 0x5400_0000);
const BRANCH_ON_REGISTER: Class = (0x7c00_0000, 0x3400_0000);
const HINT_OR_BARRIER: Class = (0xffff_e01f, 0xd503_201f);
const READ_THREAD_POINTER: Class = (0xffff_ffe0, 0xd53b_d040);

/// The processor ignores the highest byte of an address.
const UNTAGGED: u64 = (1 << 56) - 1;

/// The reservation that an exclusive load takes, and that an exclusive store needs. The processor drops it at each
/// single step, so a loop of `ldxr` and `stxr` would never end. It is valid only while no other thread runs.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Reservation {
    pub(super) is_held: bool,
}

impl Reservation {
    /// Executes a thread's next instruction if a single step cannot. Returns whether it did.
    pub(crate) fn emulate(&mut self, thread: i32) -> Result<bool, Errno> {
        let mut registers = Registers::read(thread)?;
        let it = Instruction::at(thread, registers.program_counter());
        if !it.is(EXCLUSIVE) && !it.is(EXCLUSIVE_PAIR) {
            return Ok(false);
        }

        let loads = it.bit(22);
        let was_held = std::mem::replace(&mut self.is_held, loads);
        if loads || !was_held {
            return Ok(false);
        }

        let [first, base, second, status] = it.registers();
        let width = 1 << it.field(30, 2);
        let stored = [first, second]
            .into_iter()
            .take(1 + usize::from(it.is(EXCLUSIVE_PAIR)));
        let bytes = stored.flat_map(|number| {
            registers
                .operand(number)
                .to_le_bytes()
                .into_iter()
                .take(width)
        });
        memory::write(
            thread,
            registers.base(base) & UNTAGGED,
            &Vec::from_iter(bytes),
        )?;

        registers.finish_instruction(status, 0);
        registers.write(thread).map(|()| true)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Direction {
    Load,
    Store,
    Both,
}

/// Returns the address, the length and the direction of a load or store.
fn access(it: Instruction, registers: &Registers) -> Option<(u64, usize, Direction)> {
    let mut base = registers.base(it.registers()[1]);
    let size = it.field(30, 2);
    let is_vector = it.bit(26);
    let loads_if = |loads| {
        if loads {
            Direction::Load
        } else {
            Direction::Store
        }
    };

    let (offset, scale, direction) = if it.is(EXCLUSIVE) || it.is(ORDERED) {
        (0, size, loads_if(it.bit(22)))
    } else if it.is(EXCLUSIVE_PAIR) {
        (0, size + 1, loads_if(it.bit(22)))
    } else if it.is(LOAD_ACQUIRE) {
        (0, size, Direction::Load)
    } else if it.is(ATOMIC) || it.is(COMPARE_AND_SWAP) {
        (0, size, Direction::Both)
    } else if it.is(COMPARE_AND_SWAP_PAIR) {
        (0, size + 3, Direction::Both)
    } else if it.is(ORDERED_WITH_OFFSET) {
        (it.signed(12, 9), size, loads_if(it.field(22, 2) != 0))
    } else if it.is(LITERAL) {
        base = registers.program_counter();
        (
            4 * it.signed(5, 19),
            2 + if is_vector { size } else { size & 1 },
            Direction::Load,
        )
    } else if it.is(PAIR) {
        let scale = 2 + if is_vector { size } else { size / 2 };
        let is_post_indexed = it.field(23, 2) == 1;
        let offset = if is_post_indexed {
            0
        } else {
            it.signed(15, 7) << scale
        };
        (offset, scale + 1, loads_if(it.bit(22)))
    } else if it.is(SINGLE) {
        let scale = if is_vector && it.bit(23) { 4 } else { size };
        (
            single_offset(it, registers, scale)?,
            scale,
            loads_if(it.bit(22) || !is_vector && it.bit(23)),
        )
    } else if it.is(VECTOR_STRUCTURE) {
        (0, 6, loads_if(it.bit(22)))
    } else {
        return None;
    };
    Some((
        base.wrapping_add_signed(offset) & UNTAGGED,
        1 << scale,
        direction,
    ))
}

/// Returns the offset from its base at which a [`SINGLE`] accesses `1 << scale` bytes.
fn single_offset(it: Instruction, registers: &Registers, scale: u32) -> Option<i64> {
    const POST_INDEXED: u32 = 1;
    const INDEX_REGISTER: u32 = 2;
    const UXTW: u32 = 2;
    const SXTW: u32 = 6;

    match (it.bit(24), it.bit(21), it.field(10, 2)) {
        (true, ..) => Some(i64::from(it.field(10, 12)) << scale),
        (_, false, POST_INDEXED) => Some(0),
        (_, false, _) => Some(it.signed(12, 9)),
        (_, true, INDEX_REGISTER) => {
            let index = registers.operand(it.registers()[3]);
            let index = match it.field(13, 3) {
                UXTW => i64::from(index as u32),
                SXTW => i64::from(index as i32),
                _ => index.cast_signed(),
            };
            Some(index << (scale * it.field(12, 1)))
        }
        _ => None,
    }
}

impl Step {
    /// Looks at the next instruction of a thread. Returns `None` if its effects are unknown, or if it must not be
    /// single-stepped.
    pub(crate) fn prepare(thread: i32, registers: Registers) -> Option<Self> {
        let it = Instruction::at(thread, registers.program_counter());
        let [target, source, ..] = it.registers().map(|number| registers.operand(number));
        let mut step = Self {
            registers,
            accesses: Vec::new(),
            uses_vectors: it.is(WITH_VECTORS),
            is_atomic: false,
            inputs: Vec::new(),
            linear_width: None,
            compared: None,
            sets_flags: false,
            reads_flags: it.is(BRANCH_ON_FLAGS) || it.is(WITH_VECTORS),
            is_branch: it.is(BRANCH_ON_FLAGS) || it.is(BRANCH_ON_REGISTER),
        };

        let without_inputs = [
            ADDRESS,
            MOVE_CONSTANT,
            DIRECT_JUMP,
            BRANCH_ON_FLAGS,
            HINT_OR_BARRIER,
            READ_THREAD_POINTER,
        ];
        if without_inputs.into_iter().any(|class| it.is(class)) {
            return Some(step);
        }

        if it.is(MEMORY) {
            step.add_access(thread, it)?;
        } else if it.is(BRANCH_ON_REGISTER) || it.is(MOVE_AND_KEEP) {
            step.inputs.push(target);
        } else if it.is(INDIRECT_JUMP) || it.is(WITH_VECTORS) {
            step.inputs.push(source);
        } else if it.is(WITH_IMMEDIATE) || it.is(WITH_REGISTERS) {
            step.add_arithmetic(it);
        } else {
            return None;
        }
        Some(step)
    }

    fn add_access(&mut self, thread: i32, it: Instruction) -> Option<()> {
        let (address, length, direction) = access(it, &self.registers)?;
        self.accesses.push(Access {
            address,
            before: memory::read_some(thread, address, length).unwrap_or_default(),
            after: (direction != Direction::Load).then(Vec::new),
            reads: direction != Direction::Store,
        });

        let [first, _, second, operand] =
            it.registers().map(|number| self.registers.operand(number));
        let is_pair = it.is(PAIR) || it.is(EXCLUSIVE_PAIR);
        self.inputs = match direction {
            Direction::Load => vec![address],
            Direction::Store if is_pair => vec![address, first, second],
            Direction::Store => vec![address, first],
            Direction::Both if it.is(ATOMIC) => vec![address, operand],
            Direction::Both => vec![address, first, operand],
        };

        let reserves = direction == Direction::Load && (it.is(EXCLUSIVE) || it.is(EXCLUSIVE_PAIR));
        self.is_atomic = reserves || direction == Direction::Both;
        self.uses_vectors = it.bit(26);

        let is_copy = direction != Direction::Both && !is_pair && !self.uses_vectors;
        if (is_copy || it.is(ATOMIC_ADD)) && [4, 8].contains(&length) {
            self.linear_width = Some(length);
        }
        Some(())
    }

    fn add_arithmetic(&mut self, it: Instruction) {
        let [target, first, third, second] =
            it.registers().map(|number| self.registers.operand(number));
        let second = if it.is(ADD_IMMEDIATE) {
            u64::from(it.field(10, 12)) << (12 * it.field(22, 1))
        } else if it.is(CONDITIONAL_COMPARE) && it.bit(11) {
            it.field(16, 5).into()
        } else if it.is(WITH_REGISTERS) || it.is(EXTRACT) {
            second
        } else {
            0
        };
        self.inputs = vec![first, second];
        self.inputs.extend(it.is(MULTIPLY).then_some(third));
        self.inputs.extend(it.is(INSERT_BITS).then_some(target));

        // `ccmp` stands for a branch around a comparison.
        self.is_branch = it.is(CONDITIONAL_COMPARE);
        self.reads_flags = self.is_branch || it.is(WITH_CARRY_OR_SELECT);
        self.sets_flags = if it.is(LOGICAL) {
            it.field(29, 2) == 3
        } else {
            it.is(TEST_IMMEDIATE) || it.bit(29) && (it.is(WITH_REGISTERS) || it.is(ADD_IMMEDIATE))
        };

        if [ADD_IMMEDIATE, ADD_UNSHIFTED, CONDITIONAL_COMPARE, MOVE]
            .into_iter()
            .any(|class| it.is(class))
        {
            let subtracts = it.bit(30);
            self.linear_width = Some(4 << it.field(31, 1));
            self.compared = Some([
                first,
                if subtracts {
                    second
                } else {
                    second.wrapping_neg()
                },
            ]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Direction::{Both, Load, Store};
    use super::*;

    #[test]
    fn each_kind_of_access_has_its_bytes() {
        let mut words = [0; _];
        words[1] = 1000;
        words[2] = u64::from((-3_i32).cast_unsigned());
        let registers = Registers::new(words, 0);

        for (text, code, expected) in [
            ("ldr w0, [x1, 12]", 0xb940_0c20, (1012, 4, Load)),
            ("ldrsh x0, [x1, -2]", 0x789f_e020, (998, 2, Load)),
            ("strb w0, [x1], 5", 0x3800_5420, (1000, 1, Store)),
            ("str x0, [x1, -8]!", 0xf81f_8c20, (992, 8, Store)),
            ("str q0, [x1, 32]", 0x3d80_0820, (1032, 16, Store)),
            ("ldr x0, [x1, w2, sxtw 3]", 0xf862_d820, (976, 8, Load)),
            ("ldr x0, .+64", 0x5800_0200, (64, 8, Load)),
            ("stp w0, w3, [x1, -8]", 0x293f_0c20, (992, 8, Store)),
            ("ldp q0, q3, [x1], 32", 0xacc1_0c20, (1000, 32, Load)),
            ("ldaxr w0, [x1]", 0x885f_fc20, (1000, 4, Load)),
            ("stxp w4, x0, x3, [x1]", 0xc824_0c20, (1000, 16, Store)),
            ("stlrb w0, [x1]", 0x089f_fc20, (1000, 1, Store)),
            ("ldapr x0, [x1]", 0xf8bf_c020, (1000, 8, Load)),
            ("ldapur w0, [x1, 4]", 0x9940_4020, (1004, 4, Load)),
            ("casal w0, w3, [x1]", 0x88e0_fc23, (1000, 4, Both)),
            ("casp x4, x5, x6, x7, [x1]", 0x4824_7c26, (1000, 16, Both)),
            ("swph w0, w3, [x1]", 0x7820_8023, (1000, 2, Both)),
            ("st1 {v0.2d-v3.2d}, [x1]", 0x4c00_2c20, (1000, 64, Store)),
        ] {
            assert!(Instruction(code).is(MEMORY), "{text}");
            assert_eq!(
                access(Instruction(code), &registers),
                Some(expected),
                "{text}"
            );
        }
    }
}
