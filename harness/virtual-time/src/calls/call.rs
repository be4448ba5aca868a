//! A system call, as the thread makes it.

use syscalls::Sysno;

use crate::kernel::Time;

/// A system call at which a thread was stopped.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    pub(crate) thread: i32,
    pub(crate) process: i32,
    pub(crate) number: u64,
    pub(crate) arguments: [u64; 6],
    /// The address of the call in the program.
    pub(crate) at: u64,
    /// The stack pointer.
    pub(crate) stack: u64,
    /// If the call has waited before, the time until which it waited.
    pub(crate) again: Option<Time>,
}

impl Call {
    /// Returns an argument that is a descriptor or another small number.
    pub(crate) fn int(&self, index: usize) -> i32 {
        self.arguments[index] as i32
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
        [Sysno::flock, Sysno::fcntl]
            .iter()
            .any(|call| call.id() as u64 == self.number)
    }

    /// Returns whether the call always fails when a signal interrupts it, even if the program's handler asks for a
    /// restart.
    pub(crate) fn never_restarts(&self) -> bool {
        let calls = [
            Sysno::poll,
            Sysno::ppoll,
            Sysno::select,
            Sysno::pselect6,
            Sysno::epoll_wait,
            Sysno::epoll_pwait,
            Sysno::epoll_pwait2,
        ];
        calls.iter().any(|call| call.id() as u64 == self.number)
    }
}
