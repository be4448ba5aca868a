//! Runs unmodified programs in virtual time. What they do depends only on a seed.
//!
//! A [`World`] starts one program. All processes and threads that the program starts belong to the world too. One
//! thread runs at a time, chosen by the seed. This crate answers their system calls: those about the clock, random
//! numbers, sockets, locks and timers. When all threads wait, the clock jumps to the next event.
//!
//! ```no_run
//! use tribunal_virtual_time::{Ending, World};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let world = World::new("bash").args(["-c", "sleep 3600; date -u +%T; echo $RANDOM"]).seed(7);
//! let outcome = world.run()?;
//!
//! // An hour after the beginning, at once; the second line is the same in each run.
//! assert_eq!(outcome.ending, Ending::Exited { code: 0, signal: 0 });
//! assert!(outcome.stdout.starts_with(b"09:00:00\n"));
//! # Ok(())
//! # }
//! ```
//!
//! It needs Linux 5.12 on x86-64 or arm64 with user namespaces and `ptrace`, but not root. If something is missing, an [`Error`]
//! says what it is and what helps. Programs see all files of the machine, but read-only. `/tmp` is their own copy, and
//! [`FOLDER`] is empty at the beginning.
//!
//! This crate is internal: depend on `tribunal`.
//!
//! # Limits
//! Threads switch at system calls. Every fourth seed also pre-empts them at a few instructions, so a race between two
//! instructions is found only with luck. The world ends if a thread computes forever while another should continue
//! ([`Ending::Computes`]), or if a program fails after an unsupported system call has returned an error
//! ([`Ending::UnknownCall`]).

#[cfg(has_worlds)]
mod abi;
#[cfg(has_worlds)]
mod arch;
#[cfg(has_worlds)]
mod calls;
#[cfg_attr(
    not(has_worlds),
    expect(dead_code, reason = "without worlds, only digests of files are wanted")
)]
mod draw;
#[cfg(has_worlds)]
mod id_map;
#[cfg(has_worlds)]
mod kernel;
#[cfg(has_worlds)]
mod memory;
#[cfg(has_worlds)]
mod supervisor;

mod blocked;
mod checkpoint;
mod choices;
mod confine;
#[expect(missing_docs, reason = "fields are described with their types")]
pub mod containers;
pub mod cpu;
mod folder;
pub mod hosts;
#[expect(missing_docs, reason = "fields are described with their types")]
pub mod inspection;
#[expect(missing_docs, reason = "fields are described with their types")]
pub mod journal;
mod length;
pub mod machine;
#[expect(missing_docs, reason = "fields are described with their types")]
pub mod nodes;
mod outcome;
mod snapshot;
#[expect(missing_docs, reason = "fields are described with their types")]
pub mod threads;
mod world;

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

pub use blocked::{BLOCKED, Blocked};
pub use checkpoint::Checkpoint;
pub use confine::confine;
pub use folder::{FOLDER, PRIVATE};
pub use length::file_length;
pub use outcome::{Difference, Ending, Error, Gap, LateRefusal, Outcome};
pub use snapshot::{Dialogue, Pause, Snapshot};
pub use world::{Branch, DEFAULT_DATE, FIRST_DIFFERENCE, REFUSED_CALLS, ServeDisk, World};

/// Returns a digest of a file's content. Before a run is repeated, it shows whether the files that the run depends on
/// have changed.
///
/// # Errors
///
/// If the file cannot be read.
pub fn file_digest(path: &Path) -> io::Result<u64> {
    let mut file = File::open(path)?;
    let mut digest = draw::Digest::default();
    let mut block = vec![0; 1 << 16];
    loop {
        match file.read(&mut block)? {
            0 => return Ok(digest.0),
            read => digest.add_bytes(&block[..read]),
        }
    }
}

/// Returns what this machine lacks. The first call tries each feature.
pub fn machine_lacks() -> &'static [machine::Lack] {
    #[cfg(has_worlds)]
    return &supervisor::probe::LACKS;
    #[cfg(not(has_worlds))]
    return &[];
}

/// Gives the calling thread, and the programs that it starts, the files as a world has them: all are read-only, apart
/// from the `writable` folders and an own `/tmp` and `/dev/shm`. The thread needs the right to mount.
///
/// # Errors
///
/// If this machine does not allow that.
pub fn protect_files(writable: &[&Path]) -> io::Result<()> {
    #[cfg(has_worlds)]
    return supervisor::mounts::protect_files(writable);
    #[cfg(not(has_worlds))]
    return Err((writable, io::ErrorKind::Unsupported.into()).1);
}

impl World {
    /// Runs the program to its end.
    ///
    /// Any thread can run any number of worlds, even at the same time. If the caller is killed, nothing of its worlds
    /// remains.
    ///
    /// # Errors
    ///
    /// If this machine does not allow something, if the program cannot be started, or if its results cannot be written.
    pub fn run(&self) -> Result<Outcome, Error> {
        let outcome = self.run_until(&|| false)?;
        outcome.ok_or_else(|| Error::Supervisor("it was stopped".to_owned()))
    }

    /// Runs the program to its end, or until `stop` returns true. In that case there is no outcome, but the
    /// [results](Self::results) so far are copied.
    ///
    /// # Errors
    ///
    /// As for [`run`](Self::run).
    pub fn run_until(&self, stop: &dyn Fn() -> bool) -> Result<Option<Outcome>, Error> {
        #[cfg(has_worlds)]
        return supervisor::run(self, stop);
        #[cfg(not(has_worlds))]
        return Err((stop, Error::OtherSystem).1);
    }

    /// Runs the world for an inspection. There is an outcome only if the world ends before the inspection does.
    ///
    /// # Errors
    ///
    /// As for [`run`](Self::run).
    pub fn inspect(
        &self,
        inspection: inspection::Inspection,
        tell: &dyn Fn(inspection::Notice),
        stop: &dyn Fn() -> bool,
    ) -> Result<Option<Outcome>, Error> {
        #[cfg(has_worlds)]
        return supervisor::inspect(self, inspection, tell, stop);
        #[cfg(not(has_worlds))]
        return Err((inspection, tell, stop, Error::OtherSystem).3);
    }
}
