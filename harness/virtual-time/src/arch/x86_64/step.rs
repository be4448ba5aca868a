//! Records what a single instruction of a thread reads and writes.

use iced_x86::{Instruction, InstructionInfoFactory, Mnemonic, OpAccess, Register};

use super::{Registers, decode};
use crate::memory;

/// One execution of an instruction.
pub(crate) struct Step {
    pub(super) instruction: Instruction,
    /// The registers before it.
    pub(crate) registers: Registers,
    pub(crate) accesses: Vec<Access>,
    /// The values of the general registers that it reads.
    pub(super) inputs: Vec<u64>,
    pub(crate) uses_vectors: bool,
}

/// A read or a write of memory.
pub(crate) struct Access {
    pub(crate) address: u64,
    pub(crate) before: Vec<u8>,
    /// The bytes afterwards, if it is a write.
    pub(crate) after: Option<Vec<u8>>,
    pub(super) reads: bool,
}

pub(super) fn value(mut registers: Registers, register: Register) -> Option<u64> {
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
        Some(Self {
            instruction,
            registers,
            accesses,
            inputs: read
                .filter_map(|it| value(registers, it.register()))
                .collect(),
            uses_vectors: used.iter().any(|it| it.register().is_vector_register()),
        })
    }

    /// Records what the instruction has written, once the thread has executed it.
    pub(crate) fn complete(&mut self, thread: i32) {
        for Access {
            address,
            before,
            after,
            ..
        } in &mut self.accesses
        {
            if let Some(after) = after {
                *after = memory::read(thread, *address, before.len()).unwrap_or_default();
            }
        }
    }

    /// Returns whether the instruction could take a lock.
    pub(crate) fn is_atomic(&self) -> bool {
        self.instruction.has_lock_prefix()
            || self.instruction.mnemonic() == Mnemonic::Xchg && !self.accesses.is_empty()
    }

    /// Returns by how much it changes the sum of a measure over all bytes of memory, each with its address.
    pub(crate) fn change(&self, measure: impl Fn(u64, u8) -> u64) -> i128 {
        let sum = |address: u64, bytes: &[u8]| -> i128 {
            bytes
                .iter()
                .zip(address..)
                .map(|(byte, at)| i128::from(measure(at, *byte)))
                .sum()
        };
        self.accesses
            .iter()
            .filter_map(|it| {
                Some(sum(it.address, it.after.as_ref()?) - sum(it.address, &it.before))
            })
            .sum()
    }
}
