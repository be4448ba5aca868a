//! A system call, and the conversion of its arguments to the parameters of a handler.

use std::os::fd::RawFd;

use nix::libc;
use syscalls::Sysno;

use crate::arch::{Registers, superseded};
use crate::kernel::Time;
use crate::memory::Ptr;
use crate::supervisor::Supervisor;

/// A system call at which a thread was stopped.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    pub(crate) thread: i32,
    pub(crate) process: i32,
    /// The number and the arguments as the program gave them, for digests, traces and restarts.
    pub(crate) number: u64,
    pub(crate) raw_arguments: [u64; 6],
    /// The number and the arguments of its [canonical form](superseded).
    pub(crate) canonical: i64,
    pub(crate) arguments: [u64; 6],
    /// The address of the call in the program.
    pub(crate) at: u64,
    /// The stack pointer.
    pub(crate) stack: u64,
    /// If the call has waited before, the time until which it waited.
    pub(crate) again: Option<Time>,
}

impl Call {
    /// Reads the call at which a thread has stopped.
    pub(crate) fn new(thread: i32, process: i32, registers: &Registers) -> Self {
        let (number, raw_arguments) = (registers.call_number(), registers.arguments());
        let (canonical, arguments) = superseded::canonical(number as i64, raw_arguments);
        Self {
            thread,
            process,
            number,
            raw_arguments,
            canonical,
            arguments,
            at: registers.program_counter(),
            stack: registers.stack_pointer(),
            again: None,
        }
    }

    /// Returns the first argument, which is the descriptor in most calls that have one.
    pub(crate) fn descriptor(&self) -> RawFd {
        self.arguments[0] as RawFd
    }

    /// Returns a pointer into the caller's memory.
    pub(crate) fn pointer<T>(&self, address: u64) -> Ptr<T> {
        Ptr::new(self.thread, address)
    }

    pub(crate) fn name(&self) -> String {
        let call = Sysno::new(self.number as usize);
        call.map_or_else(
            || format!("number {}", self.number),
            |call| call.name().to_owned(),
        )
    }

    /// Returns whether the call takes a lock on a file. It waits a millisecond at a time, but has no timeout.
    pub(crate) fn locks_file(&self) -> bool {
        matches!(self.canonical, libc::SYS_flock | libc::SYS_fcntl)
    }

    /// Returns whether the call always fails when a signal interrupts it, even if the program's handler asks for a
    /// restart.
    pub(crate) fn never_restarts(&self) -> bool {
        matches!(
            self.canonical,
            libc::SYS_nanosleep
                | libc::SYS_clock_nanosleep
                | libc::SYS_rt_sigtimedwait
                | libc::SYS_semop
                | libc::SYS_semtimedop
                | libc::SYS_ppoll
                | libc::SYS_pselect6
                | libc::SYS_epoll_pwait
                | libc::SYS_epoll_pwait2
        ) || superseded::POLL.contains(&self.canonical)
    }
}

/// The type of a handler's parameter. A narrow integer ignores the upper half of its register, as in Linux.
pub(crate) trait Argument {
    fn decode(call: &Call, value: u64) -> Self;
}

impl<T> Argument for Ptr<T> {
    fn decode(call: &Call, value: u64) -> Self {
        call.pointer(value)
    }
}

macro_rules! integer_arguments {
    ($($integer:ty),*) => {$(
        impl Argument for $integer {
            fn decode(_: &Call, value: u64) -> Self {
                value as Self
            }
        }
    )*};
}

integer_arguments!(i32, u32, i64, u64, usize);

/// A function whose parameters are the supervisor, the call, and the call's first arguments in Linux's order.
pub(crate) trait Handler<Arguments, Output> {
    /// Decodes the arguments, and calls the function.
    fn handle(self, supervisor: &mut Supervisor, call: &Call) -> Output;
}

macro_rules! handler_with {
    ($($index:literal: $Type:ident),*) => {
        impl<Function, Output, $($Type: Argument),*> Handler<($($Type,)*), Output> for Function
        where
            Function: FnOnce(&mut Supervisor, &Call, $($Type),*) -> Output,
        {
            fn handle(self, supervisor: &mut Supervisor, call: &Call) -> Output {
                self(supervisor, call, $($Type::decode(call, call.arguments[$index])),*)
            }
        }
    };
}

handler_with!();
handler_with!(0: A);
handler_with!(0: A, 1: B);
handler_with!(0: A, 1: B, 2: C);
handler_with!(0: A, 1: B, 2: C, 3: D);
handler_with!(0: A, 1: B, 2: C, 3: D, 4: E);
handler_with!(0: A, 1: B, 2: C, 3: D, 4: E, 5: F);
