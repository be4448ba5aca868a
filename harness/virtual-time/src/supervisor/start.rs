//! Starts programs, always at the same addresses, and with random bytes from the seed.

use std::fs;
use std::io;
use std::mem::offset_of;
use std::path::PathBuf;
use std::process::Command;

use nix::libc;
use nix::sys::ptrace::{self, Options};
use nix::unistd::Pid;
use rustix::process::Resource;
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, sock_filter,
};

use super::{batch, clock_page, system};
use crate::World;
use crate::arch::{Registers, SECCOMP_ARCH, instructions, superseded};
use crate::calls::table::{self, Row};
use crate::length::LENGTH_ONLY;
use crate::memory::{self, Ptr};

/// Calls that need no answer. Threads stop at them only so that they can be held there.
const HELD_AT: [i64; 4] = [
    libc::SYS_lseek,
    libc::SYS_munmap,
    libc::SYS_pread64,
    libc::SYS_preadv,
];

/// Calls that have a handler, but at which threads do not stop if an argument meets a condition.
const EXEMPT: [(i64, u8, SeccompCmpOp, u64); 6] = [
    // Only files can be read at an offset.
    (libc::SYS_preadv2, 3, SeccompCmpOp::Ne, u32::MAX as u64),
    // The auditor skips the holes of files, which move when a snapshot is restored.
    (libc::SYS_lseek, 2, SeccompCmpOp::Eq, libc::SEEK_DATA as u64),
    // The auditor asks for the lengths of logs.
    (libc::SYS_statx, 3, SeccompCmpOp::Eq, LENGTH_ONLY as u64),
    // Every program asks for this limit when it starts. Only containers have a pretended one.
    (
        libc::SYS_prlimit64,
        1,
        SeccompCmpOp::Eq,
        Resource::Stack as u64,
    ),
    // `isatty` has the same answer for a stand-in as for its object. Some programs ask for each line that they read.
    (libc::SYS_ioctl, 1, SeccompCmpOp::Eq, libc::TCGETS),
    (
        libc::SYS_rt_sigaction,
        0,
        SeccompCmpOp::Ne,
        libc::SIGSEGV as u64,
    ),
];

/// The most frequent calls at which threads always stop, apart from the legacy ones.
const FREQUENT: [i64; 8] = [
    libc::SYS_futex,
    libc::SYS_read,
    libc::SYS_write,
    libc::SYS_sendto,
    libc::SYS_recvfrom,
    libc::SYS_epoll_pwait,
    libc::SYS_close,
    libc::SYS_fsync,
];

/// Starts the first program. It stops before its first instruction.
pub(super) fn start(command: &mut Command, world: &World) -> io::Result<i32> {
    if world.has_containers {
        system::allow_overriding_modes(command);
    }
    let can_hold = world.first_watches && world.sees_call_sites();
    start_stopping_at(command, if can_hold { &HELD_AT } else { &[] })
}

/// Starts a program that also stops at these calls, although the kernel makes them.
pub(super) fn start_stopping_at(command: &mut Command, calls: &[i64]) -> io::Result<i32> {
    system::trace_from_start(command, filters(calls)?);
    let child = command.spawn()?.id() as i32;
    system::wait_for(child)?;
    let options = Options::PTRACE_O_TRACECLONE
        | Options::PTRACE_O_TRACEFORK
        | Options::PTRACE_O_TRACEVFORK
        | Options::PTRACE_O_TRACEEXEC
        | Options::PTRACE_O_TRACEEXIT
        | Options::PTRACE_O_TRACESECCOMP
        | Options::PTRACE_O_TRACESYSGOOD
        | Options::PTRACE_O_EXITKILL;
    ptrace::setoptions(Pid::from_raw(child), options)?;
    Ok(child)
}

/// Returns two filters: some calls succeed without being made, and threads stop at all other calls except those that
/// the kernel makes. They always stop at the calls in `stops`.
fn filters(stops: &[i64]) -> io::Result<[BpfProgram; 2]> {
    let filter = |is_selected: fn(&Row) -> bool, more: Vec<_>, meant, others| {
        let rows = table::rows().filter(|(_, row)| is_selected(row));
        let rules = rows.map(|(call, _)| (i64::from(call.id()), Vec::new()));
        let rules = rules.filter(|(number, _)| !stops.contains(number));
        // A rule without a condition replaces one with it.
        let rules = more.into_iter().chain(rules).collect();
        let filter = SeccompFilter::new(rules, others, meant, SECCOMP_ARCH);
        filter.and_then(TryInto::try_into).map_err(io::Error::other)
    };

    let exempt = EXEMPT
        .into_iter()
        .map(|(call, argument, comparison, value)| {
            let condition =
                SeccompCondition::new(argument, SeccompCmpArgLen::Dword, comparison, value)?;
            SeccompRule::new(vec![condition]).map(|rule| (call, vec![rule]))
        });
    // Error 0 means success. The kernel skips the call, and the thread does not even stop.
    let succeeds = SeccompAction::Errno(0);
    Ok([
        filter(
            |row| matches!(row, Row::Succeeds),
            Vec::new(),
            succeeds,
            SeccompAction::Allow,
        )?,
        filter(
            |row| matches!(row, Row::Kernel | Row::Succeeds),
            exempt.collect::<Result<_, _>>().map_err(io::Error::other)?,
            SeccompAction::Allow,
            SeccompAction::Trace(0),
        )
        .map(frequent_first)
        .map(batch::exempt_from)?,
    ])
}

/// Lets a filter stop at the frequent calls before it goes through all that it allows. The other filter still checks the
/// architecture.
fn frequent_first(filter: BpfProgram) -> BpfProgram {
    let instruction = |code: u32, k, jf| sock_filter {
        code: code as u16,
        jt: 0,
        jf,
        k,
    };
    let number = offset_of!(libc::seccomp_data, nr) as u32;

    let mut program = vec![instruction(
        libc::BPF_LD | libc::BPF_W | libc::BPF_ABS,
        number,
        0,
    )];
    for call in FREQUENT.iter().chain(superseded::POLL) {
        program.push(instruction(libc::BPF_JMP | libc::BPF_JEQ, *call as u32, 1));
        program.push(instruction(libc::BPF_RET, libc::SECCOMP_RET_TRACE, 0));
    }
    program.extend(filter);
    program
}

/// Prepares what a new program finds on its stack: random bytes, and the functions by which it reads the clock. Returns
/// its stack pointer.
pub(super) fn prepare_program(id: i32, random: &[u8]) -> io::Result<u64> {
    let stack = Registers::read(id)?.stack_pointer();
    // The stack has the number of arguments, the arguments and the environment, and a zero after each list.
    let count = Ptr::<u64>::new(id, stack);
    let mut variable = count.at(count.read()? + 2);
    while variable.read()? != 0 {
        variable = variable.at(1);
    }

    // The auxiliary vector follows, with pairs of a key and a value.
    let mut entry = variable.at(1).cast::<[u64; 2]>();
    let mut vdso = None;
    loop {
        match entry.read()? {
            [libc::AT_NULL, _] => break,
            [libc::AT_RANDOM, address] => memory::write(id, address, random)?,
            [libc::AT_SYSINFO_EHDR, address] => vdso = Some((entry, address)),
            [key, value] => {
                if let Some(visible) = instructions::visible_features(key) {
                    entry.write([key, value & visible])?;
                }
            }
        }
        entry = entry.at(1);
    }

    if let Some((entry, place)) = vdso
        && clock_page::install(id, place).is_err()
    {
        // Without these functions, programs read the clock by system calls.
        entry.write([libc::AT_IGNORE, place])?;
    }
    Ok(stack)
}

/// Returns the files that are mapped into a new program: the program itself, and the loader of its libraries.
pub(super) fn mapped_files(maps: &str) -> Vec<PathBuf> {
    let paths = maps
        .lines()
        .filter_map(|line| line.find('/').map(|at| PathBuf::from(&line[at..])));
    paths.collect()
}

/// Returns the name of the program that a process runs.
pub(crate) fn program(process: i32) -> String {
    let name = fs::read_to_string(format!("/proc/{process}/comm"));
    name.map_or_else(
        |_| format!("process {process}"),
        |name| name.trim_end().to_owned(),
    )
}
