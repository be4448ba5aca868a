//! Finds out what an instruction reads and writes.

use iced_x86::{
    FlowControl, Instruction, InstructionInfoFactory, Mnemonic, OpAccess, OpKind, Register,
};
use nix::errno::Errno;

use super::{Registers, decode};
use crate::arch::step::{Access, Step, number};
use crate::memory;

/// The state that single steps would destroy. Atomic instructions have none on x86-64.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Reservation {}

impl Reservation {
    /// Executes a thread's next instruction if a single step cannot. Returns whether it did.
    pub(crate) fn emulate(&mut self, _thread: i32) -> Result<bool, Errno> {
        Ok(false)
    }
}

fn value(mut registers: Registers, register: Register) -> Option<u64> {
    match register {
        Register::FS => Some(registers.0.fs_base),
        Register::GS => Some(registers.0.gs_base),
        _ if register.is_segment_register() => Some(0),
        _ if register.is_gpr() => Some(*registers.general()[register.full_register().number()]),
        _ => None,
    }
}

impl Step {
    /// Looks at the next instruction of a thread. Returns `None` if its effects are unknown, or if it must not be
    /// single-stepped.
    pub(crate) fn prepare(thread: i32, registers: Registers) -> Option<Self> {
        use Mnemonic::{Cpuid, INVALID, Int, Int3, Pushf, Pushfq, Rdtsc, Rdtscp, Syscall};

        let instruction = decode::instruction_at(thread, registers.program_counter());
        // An instruction that pushes the flags would reveal the single steps.
        if let Syscall | Int | Int3 | Cpuid | Rdtsc | Rdtscp | Pushf | Pushfq | INVALID =
            instruction.mnemonic()
        {
            return None;
        }

        let mut factory = InstructionInfoFactory::new();
        let info = factory.info(&instruction);
        let mut accesses = Vec::new();
        for place in info.used_memory() {
            let address = place.virtual_address(0, |register, _, _| value(registers, register))?;
            // A step of `rep movs` moves one element.
            let length = place
                .memory_size()
                .size()
                .max(instruction.memory_size().size());
            let writes = !matches!(place.access(), OpAccess::Read | OpAccess::CondRead);
            accesses.push(Access {
                address,
                before: memory::read_some(thread, address, length).unwrap_or_default(),
                after: writes.then(Vec::new),
                reads: place.access() != OpAccess::Write,
            });
        }

        let used = info.used_registers();
        // The x87 registers are not compared.
        if used.iter().any(|it| it.register().is_st()) {
            return None;
        }
        let read = used.iter().filter(|it| it.access() != OpAccess::Write);
        let linear_width = linear_width(&instruction);
        Some(Self {
            registers,
            inputs: read
                .filter_map(|it| value(registers, it.register()))
                .collect(),
            uses_vectors: used.iter().any(|it| it.register().is_vector_register()),
            is_atomic: instruction.has_lock_prefix()
                || instruction.mnemonic() == Mnemonic::Xchg && !accesses.is_empty(),
            linear_width,
            compared: linear_width.and_then(|_| compared(&instruction, registers, &accesses)),
            sets_flags: instruction.rflags_modified() != 0,
            reads_flags: instruction.rflags_read() != 0,
            is_branch: instruction.flow_control() == FlowControl::ConditionalBranch,
            accesses,
        })
    }
}

fn linear_width(it: &Instruction) -> Option<usize> {
    use Mnemonic::{Add, Cmp, Dec, Inc, Lea, Mov, Sub, Test, Xadd};

    let is_linear = match it.mnemonic() {
        Test => it.op0_kind() == OpKind::Register && it.op0_register() == it.op1_register(),
        other => matches!(other, Add | Cmp | Dec | Inc | Lea | Mov | Sub | Xadd),
    };
    let width = match it.op0_kind() {
        OpKind::Register => it.op0_register().size(),
        _ => it.memory_size().size(),
    };
    (is_linear && [4, 8].contains(&width)).then_some(width)
}

fn compared(
    instruction: &Instruction,
    registers: Registers,
    accesses: &[Access],
) -> Option<[u64; 2]> {
    let operand = |index| match instruction.op_kind(index) {
        OpKind::Register => value(registers, instruction.op_register(index)),
        OpKind::Memory => Some(number(&accesses.first()?.before)),
        _ => instruction.try_immediate(index).ok(),
    };
    let second = match instruction.mnemonic() {
        Mnemonic::Cmp | Mnemonic::Sub => operand(1)?,
        Mnemonic::Add | Mnemonic::Xadd => operand(1)?.wrapping_neg(),
        _ => 0,
    };
    Some([operand(0)?, second])
}
