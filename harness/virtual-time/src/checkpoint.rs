//! Lets the [watching program](crate::World::first_watches) return its child to an earlier moment.
//!
//! ```no_run
//! use tribunal_virtual_time::Checkpoint;
//!
//! # fn main() -> std::io::Result<()> {
//! let server = std::process::Command::new("server").spawn()?;
//! let before = Checkpoint::take(0, server.id())?;
//! // Whatever the server does now is undone, with its files and the time that it takes.
//! before.rewind()?;
//! # Ok(())
//! # }
//! ```

use std::io;

use crate::hosts::{Order, order};

/// The forks of checkpoints have process ids from this one on, far above those of programs. Every Linux has 32,768.
const FIRST_ID: i32 = 20_000;

/// A moment of a world whose only other program is a waiting child with one thread. The memory of the caller is not
/// part of it, and the caller must keep the same files open.
#[derive(Debug)]
pub struct Checkpoint {
    fork: i32,
    child: i32,
}

impl Checkpoint {
    /// Saves the world. No other checkpoint may have the same `slot`, which is below 10,000.
    ///
    /// # Errors
    ///
    /// If the world has other threads, or something that a fork does not copy: shared memory, a lock on a file, more than
    /// 1 MiB of files. It then goes on unchanged.
    pub fn take(slot: u16, child: u32) -> io::Result<Self> {
        let fork = FIRST_ID + i32::from(slot);
        order(&Order::Checkpoint(fork))?;
        Ok(Self {
            fork,
            child: child.cast_signed(),
        })
    }

    /// Replaces the child by what it was. It keeps its id. A file that it has removed or replaced meanwhile comes back
    /// with another inode, and last in its folder.
    ///
    /// # Errors
    ///
    /// If it has changed files outside the world's folder, removed one that was open, or started another process. The
    /// child is then gone.
    pub fn rewind(&self) -> io::Result<()> {
        end(self.child, true)?;
        order(&Order::Rewind(self.fork))
    }
}

impl Drop for Checkpoint {
    fn drop(&mut self) {
        let _ = order(&Order::DropCheckpoint(self.fork)).and_then(|()| end(self.fork, false));
    }
}

/// Waits for the end of a child, which frees its id. One that `is_running` is killed first.
#[cfg(has_worlds)]
fn end(child: i32, is_running: bool) -> io::Result<()> {
    let child = nix::unistd::Pid::from_raw(child);
    if is_running {
        nix::sys::signal::kill(child, nix::sys::signal::SIGKILL)?;
    }
    nix::sys::wait::waitpid(child, None)?;
    Ok(())
}

#[cfg(not(has_worlds))]
fn end(_: i32, _: bool) -> io::Result<()> {
    Err(io::Error::other(crate::Error::OtherSystem))
}
