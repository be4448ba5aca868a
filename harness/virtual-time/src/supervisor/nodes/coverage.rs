//! Notes which basic blocks of unmodified servers are executed.
//!
//! The first byte of each block that no earlier run has executed is replaced by `int3`. When a thread stops there, the
//! byte is restored and the thread continues in the same turn. So the run is the same as without coverage, and a block
//! costs time only once in a search.
//!
//! A block's id has a digest of the program's path in its upper half, and its offset in the program's code in the lower.
//! The id with offset 0 says that the program is known.
//!
//! Blocks are found by decoding the code from its beginning to its end, which may mistake data for code. So a failure
//! must be confirmed without coverage.

use std::ffi::{c_long, c_void};
use std::fs::{self, File};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use iced_x86::{Decoder, DecoderOptions, FlowControl, Instruction};
use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;
use object::{Object, ObjectSection};

use crate::draw::Digest;
use crate::supervisor::{Supervisor, memory};

const INT3: u8 = 0xcc;

/// Code with an invalid instruction at most this many bytes away is probably data.
const NEAR_DATA: usize = 512;

/// The size of the largest code that is covered.
const CODE_MAX: usize = 128 << 20;

#[derive(Debug)]
pub(super) struct Coverage {
    /// The sorted ids of the blocks to watch, or `None` without coverage.
    watched: Option<Vec<u64>>,
    programs: Vec<Program>,
    /// The processes into which breakpoints were written, each with the index of its program.
    processes: Vec<(i32, usize)>,
    executed: Vec<(u64, u64)>,
    decoded: Vec<u64>,
}

#[derive(Debug)]
struct Program {
    path: PathBuf,
    id: u64,
    /// Its code, and the address of that in every process. Addresses are not randomised in a world.
    code: Vec<u8>,
    start: u64,
    /// The sorted offsets of the watched blocks, and for each whether it was executed.
    blocks: Vec<u32>,
    is_executed: Vec<bool>,
}

impl Coverage {
    pub(super) fn new(watched: Option<Vec<u64>>) -> Self {
        Self {
            watched,
            programs: Vec::new(),
            processes: Vec::new(),
            executed: Vec::new(),
            decoded: Vec::new(),
        }
    }

    /// Returns the executed blocks with their times, and the blocks of new programs.
    pub(super) fn take(&mut self) -> (Vec<(u64, u64)>, Vec<u64>) {
        (
            std::mem::take(&mut self.executed),
            std::mem::take(&mut self.decoded),
        )
    }

    /// Returns the index of the program that a thread runs, if it is covered.
    fn program_of(&self, id: i32) -> Option<usize> {
        let path = fs::read_link(format!("/proc/{id}/exe")).ok()?;
        self.programs
            .iter()
            .position(|program| program.path == path)
    }

    /// Begins to cover the program that a process runs.
    fn add_program(&mut self, process: i32) -> Option<()> {
        let watched = self.watched.as_ref()?;
        let path = fs::read_link(format!("/proc/{process}/exe")).ok()?;
        let (code, start) = code_of(&path, process)?;
        let mut digest = Digest::default();
        digest.add_bytes(path.as_os_str().as_bytes());
        digest.add(code.len() as u64);
        let id = digest.0 << 32;

        let blocks: Vec<u32> = if let Ok(index) = watched.binary_search(&id) {
            let own = watched[index + 1..]
                .iter()
                .take_while(|block| **block >> 32 == id >> 32);
            own.map(|block| *block as u32).collect()
        } else {
            let blocks = blocks_in(&code);
            self.decoded.push(id);
            self.decoded
                .extend(blocks.iter().map(|offset| id | u64::from(*offset)));
            blocks
        };
        let is_executed = vec![false; blocks.len()];
        self.programs.push(Program {
            path,
            id,
            code,
            start,
            blocks,
            is_executed,
        });
        Some(())
    }

    /// Writes the breakpoints into a process.
    fn arm(&mut self, process: i32) -> Option<()> {
        self.processes.retain(|(other, _)| *other != process);
        let index = self.program_of(process)?;
        let program = &self.programs[index];
        let mut code = memory::read(process, program.start, program.code.len()).ok()?;
        for (offset, is_executed) in program.blocks.iter().zip(&program.is_executed) {
            let at = *offset as usize;
            // The supervisor has changed some code for other reasons.
            if !is_executed && code.get(at) == program.code.get(at) && at < code.len() {
                code[at] = INT3;
            }
        }

        self.processes.push((process, index));
        let memory = File::options()
            .write(true)
            .open(format!("/proc/{process}/mem"));
        memory.ok()?.write_all_at(&code, program.start).ok()
    }
}

/// Returns the code of a program, and its address in a process that runs it.
fn code_of(path: &Path, process: i32) -> Option<(Vec<u8>, u64)> {
    let bytes = fs::read(path).ok()?;
    let file = object::read::elf::ElfFile64::<object::Endianness>::parse(&*bytes).ok()?;
    let section = file.section_by_name(".text")?;
    let code = section.data().ok().filter(|code| code.len() <= CODE_MAX)?;

    let values = crate::nodes::decode(&fs::read(format!("/proc/{process}/auxv")).ok()?);
    let entry = values
        .chunks_exact(2)
        .find(|pair| pair[0] == libc::AT_ENTRY)?[1];
    let start = entry
        .wrapping_sub(file.entry())
        .wrapping_add(section.address());
    Some((code.to_vec(), start))
}

/// Returns the sorted offsets of the instructions that a direct jump or call leads to, or that follow a conditional one.
fn blocks_in(code: &[u8]) -> Vec<u32> {
    let (mut is_instruction, mut is_target) = (vec![false; code.len()], vec![false; code.len()]);
    let mut decoder = Decoder::new(64, code, DecoderOptions::NONE);
    let (mut instruction, mut data_until) = (Instruction::default(), 0);
    while decoder.can_decode() {
        decoder.decode_out(&mut instruction);
        let at = instruction.ip() as usize;
        if instruction.is_invalid() {
            is_instruction[at.saturating_sub(NEAR_DATA)..at].fill(false);
            data_until = at + NEAR_DATA;
        }
        is_instruction[at] = at >= data_until && code[at] != INT3;

        let mut mark = |target: u64| {
            if let Some(is_target) = is_target.get_mut(target as usize) {
                *is_target = true;
            }
        };
        mark(instruction.near_branch_target());
        if instruction.flow_control() == FlowControl::ConditionalBranch {
            mark(instruction.next_ip());
        }
    }

    let blocks = (1..code.len()).filter(|at| is_instruction[*at] && is_target[*at]);
    blocks.map(|at| at as u32).collect()
}

/// Replaces a breakpoint by its original byte. The thread must be stopped.
fn restore(id: i32, address: u64, original: u8) {
    let (pid, address) = (Pid::from_raw(id), address as *mut c_void);
    if let Ok(word) = ptrace::read(pid, address)
        && word as u8 == INT3
    {
        // If this fails, the thread was killed.
        let _ = ptrace::write(pid, address, word & !0xff | c_long::from(original));
    }
}

impl Supervisor {
    /// Covers the programs that nodes run now, which are their servers.
    pub(super) fn begin_coverage(&mut self) {
        let hosts = self.nodes.nodes.iter().map(|state| state.node.host);
        let processes: Vec<i32> = hosts.flat_map(|host| self.processes_on(host)).collect();
        let coverage = &mut self.nodes.coverage;
        for process in processes {
            if coverage.program_of(process).is_none() {
                coverage.add_program(process);
            }
            coverage.arm(process);
        }
    }

    /// Covers a program that a node has started again.
    pub(in crate::supervisor) fn cover(&mut self, process: i32) {
        if !self.nodes.coverage.programs.is_empty() {
            let coverage = &mut self.nodes.coverage;
            let is_alive = |id: &i32| self.processes.get(id).is_some_and(|it| !it.has_ended);
            coverage
                .processes
                .retain(|(other, _)| *other != process && is_alive(other));
            // A process that the watching program starts gets its host only afterwards.
            let parent = self.processes.get(&process).map_or(0, |it| it.parent);
            let host = self.processes.get(&process).map_or(0, |it| it.host);
            if self.is_watcher(parent) || self.nodes.index_of(host).is_some() {
                self.nodes.coverage.arm(process);
            }
        }
    }

    /// Lets a thread that has stopped at a block repeat its first instruction. Returns whether that is why it stopped.
    pub(in crate::supervisor) fn enters_block(&mut self, id: i32) -> bool {
        !self.nodes.coverage.programs.is_empty() && self.enter_block(id).is_some()
    }

    fn enter_block(&mut self, id: i32) -> Option<()> {
        let (pid, now_us) = (Pid::from_raw(id), self.test_time_us()?);
        ptrace::getsiginfo(pid)
            .ok()
            .filter(|info| info.si_code == libc::SI_KERNEL)?;
        let mut registers = ptrace::getregs(pid).ok()?;
        registers.rip -= 1;

        let coverage = &mut self.nodes.coverage;
        let index = coverage.program_of(id)?;
        let program = &mut coverage.programs[index];
        let offset = u32::try_from(registers.rip.checked_sub(program.start)?).ok()?;
        let block = program.blocks.binary_search(&offset).ok()?;
        let original = program.code[offset as usize];
        restore(id, registers.rip, original);

        if !std::mem::replace(&mut program.is_executed[block], true) {
            coverage
                .executed
                .push((program.id | u64::from(offset), now_us));
            for (process, _) in coverage.processes.iter().filter(|it| it.1 == index) {
                restore(*process, registers.rip, original);
            }
        }
        ptrace::setregs(pid, registers).ok()
    }

    /// Returns up to `length` bytes of a thread's code, as they would be without coverage.
    pub(super) fn original_code(&self, id: i32, address: u64, length: usize) -> Vec<u8> {
        let mut code = memory::read_some(id, address, length).unwrap_or_default();
        let coverage = &self.nodes.coverage;
        if code.contains(&INT3)
            && !coverage.programs.is_empty()
            && let Some(index) = coverage.program_of(id)
        {
            let program = &coverage.programs[index];
            for (byte, at) in code.iter_mut().zip(address..).filter(|it| *it.0 == INT3) {
                let offset = u32::try_from(at.wrapping_sub(program.start));
                if let Some(offset) = offset
                    .ok()
                    .filter(|it| program.blocks.binary_search(it).is_ok())
                {
                    *byte = program.code[offset as usize];
                }
            }
        }
        code
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_begin_at_branches_and_not_near_data() {
        // test eax, eax; je +2; inc eax; ret
        let code = [0x85, 0xc0, 0x74, 0x02, 0xff, 0xc0, 0xc3];
        assert_eq!(blocks_in(&code), [4, 6]);
        assert_eq!(blocks_in(&[&code[..], &[0x06]].concat()), [0_u32; 0]);
    }
}
