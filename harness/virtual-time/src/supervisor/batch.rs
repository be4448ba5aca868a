//! Makes a stopped thread execute system calls. They are written to a table in the clock page, whose code goes through
//! the table without a stop between the calls.

use std::io;
use std::mem::offset_of;

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;
use seccompiler::{BpfProgram, sock_filter};
use syscalls::Sysno;
use zerocopy::IntoBytes;

use super::clock_page::SCRATCH;
use super::system::{self, Status, Until};
use crate::arch::{KEEPS_FIRST_ARGUMENT, Registers, injected};
use crate::memory::{self, Ptr};

/// The words of a call in the table: its number, its arguments and its result.
const ROW: usize = 8;
const ROWS_MAX: usize = 255;
/// The data to which arguments point comes after the table.
const DATA: u64 = SCRATCH.start + 8 * (ROW * (ROWS_MAX + 1)) as u64;

/// The call that ends a table. The thread stays stopped before it. It must be one that exists: a container's filter
/// fails all others, and then the thread does not stop.
const END: u64 = libc::SYS_sched_yield as u64;

#[derive(Default)]
pub(super) struct Batch {
    rows: Vec<u64>,
    data: Vec<u8>,
}

impl Batch {
    /// Runs a single call, and returns its result.
    pub(super) fn one(thread: i32, call: Sysno, arguments: &[u64]) -> io::Result<u64> {
        let mut batch = Self::default();
        batch.call(call, arguments);
        Ok(batch.run(thread)?[0])
    }

    pub(super) fn call(&mut self, call: Sysno, arguments: &[u64]) {
        let end = self.rows.len() + ROW;
        self.rows.push(call.id() as u64);
        self.rows.extend(arguments);
        self.rows.resize(end, 0);
    }

    /// Returns the address at which the thread will have these bytes.
    pub(super) fn data(&mut self, bytes: &[u8]) -> u64 {
        let at = self.data.len();
        self.data.extend(bytes);
        self.data.resize(self.data.len().next_multiple_of(8), 0);
        DATA + at as u64
    }

    pub(super) fn words(&mut self, words: &[u64]) -> u64 {
        self.data(words.as_bytes())
    }

    /// Runs the calls, and returns their results. Fails if one of them does. The thread must block all signals. After
    /// `execve` or `exit`, there are no results.
    pub(super) fn run(&self, thread: i32) -> io::Result<Vec<u64>> {
        memory::write(thread, DATA, &self.data)?;
        let mut results = Vec::new();
        for rows in self.rows.chunks(ROW * ROWS_MAX) {
            Ptr::new(thread, SCRATCH.start).write_array(&[rows, &[END]].concat())?;
            if !run_table(thread)? {
                break;
            }
            for row in Ptr::<u64>::new(thread, SCRATCH.start)
                .read_array(rows.len())?
                .chunks(ROW)
            {
                let result = row[ROW - 1] as i64;
                if (-4095..0).contains(&result) {
                    let (call, error) = (
                        Sysno::from(row[0] as u32),
                        io::Error::from_raw_os_error(-result as i32),
                    );
                    return Err(io::Error::other(format!(
                        "{call} in thread {thread}: {error}"
                    )));
                }
                results.push(result as u64);
            }
        }
        Ok(results)
    }
}

/// Lets a thread go through the table. Returns false if it has started a program or ended instead.
fn run_table(thread: i32) -> io::Result<bool> {
    let pid = Pid::from_raw(thread);
    let mut registers = Registers::read(thread)?;
    registers.jump(injected::batch_start());
    registers.set_batch_table(SCRATCH.start);
    registers.write(thread)?;

    loop {
        system::resume(thread, Until::NextStop, 0)?;
        match system::wait_for(thread)? {
            Status::Event(libc::PTRACE_EVENT_SECCOMP)
                if Registers::read(thread)?.call_number() == END =>
            {
                return Ok(true);
            }
            Status::Event(libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK) => {
                system::wait_for(ptrace::getevent(pid)? as i32)?;
            }
            Status::Event(libc::PTRACE_EVENT_EXEC) => return finish_call(thread).map(|()| false),
            Status::Ended { .. } => return Ok(false),
            Status::Signal(signal) if signal != libc::SIGSTOP => {
                return Err(io::Error::other(format!(
                    "thread {thread} got signal {signal}"
                )));
            }
            _ => {}
        }
    }
}

/// Gives a thread that has stopped before a call other registers, as if it had made the call with them.
pub(super) fn reenter_call(thread: i32, registers: &Registers) -> io::Result<()> {
    if KEEPS_FIRST_ARGUMENT {
        Ptr::new(thread, SCRATCH.start).write([END, registers.arguments()[0]])?;
        let mask = system::signal_mask(thread)?;
        system::set_signal_mask(thread, u64::MAX)?;
        run_table(thread)?;
        system::set_signal_mask(thread, mask)?;
    }
    Ok(registers.write(thread)?)
}

/// Lets a thread that has stopped in a call go to the end of it.
pub(super) fn finish_call(thread: i32) -> io::Result<()> {
    system::resume(thread, Until::EndOfCall, 0)?;
    system::wait_for(thread).map(drop)
}

/// Changes a filter so that a thread stops only at the end of a batch. A JVM has hundreds of mappings to restore.
pub(super) fn exempt_from(mut filter: BpfProgram) -> BpfProgram {
    let instruction = |code: u32, k, jt, jf| sock_filter {
        code: code as u16,
        jt,
        jf,
        k,
    };
    let load = |offset: usize| {
        instruction(
            libc::BPF_LD | libc::BPF_W | libc::BPF_ABS,
            offset as u32,
            0,
            0,
        )
    };
    let skip = |value, if_equal, otherwise| {
        instruction(libc::BPF_JMP | libc::BPF_JEQ, value, if_equal, otherwise)
    };
    let stop = instruction(libc::BPF_RET, libc::SECCOMP_RET_TRACE, 0, 0);

    // The check comes last, so that Linux can still cache which calls are always allowed.
    for (it, following) in filter
        .iter_mut()
        .rev()
        .zip(0..)
        .filter(|(it, _)| **it == stop)
    {
        *it = instruction(libc::BPF_JMP | libc::BPF_JA, following, 0, 0);
    }
    let address = offset_of!(libc::seccomp_data, instruction_pointer);
    filter.extend([
        load(address),
        skip(injected::batch_call_site(), 0, 5),
        load(address + 4),
        skip(0, 0, 3),
        load(offset_of!(libc::seccomp_data, nr)),
        skip(END as u32, 1, 0),
        instruction(libc::BPF_RET, libc::SECCOMP_RET_ALLOW, 0, 0),
        stop,
    ]);
    filter
}
