//! Runs a world for a caller that has several threads, such as a `#[test]`.
//!
//! Only a process with one thread can enter a user namespace. So the caller forks a helper, which runs the world and
//! sends the result back through a pipe.

use std::fs::File;
use std::io::{self, Read, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};

use nix::fcntl::OFlag;
use nix::sys::prctl;
use nix::sys::signal::Signal;
use nix::sys::wait::waitpid;
use nix::unistd::{ForkResult, pipe2};
use serde::{Deserialize, Serialize};

use super::{launch, system};
use crate::{Error, Outcome, World};

/// The result of a world, in a form that can be sent.
#[derive(Serialize, Deserialize)]
enum Report {
    Ran {
        outcome: Box<Outcome>,
        stdout: Vec<u8>,
        stderr: Vec<u8>,
    },
    Machine {
        what: String,
        code: i32,
    },
    Start {
        program: String,
        error: String,
    },
    Results {
        path: std::path::PathBuf,
        code: i32,
    },
    Supervisor(String),
}

impl Report {
    fn new(result: Result<Outcome, Error>) -> Self {
        let code = |error: io::Error| error.raw_os_error().unwrap_or(nix::libc::EIO);
        match result {
            Ok(mut outcome) => Self::Ran {
                stdout: std::mem::take(&mut outcome.stdout),
                stderr: std::mem::take(&mut outcome.stderr),
                outcome: Box::new(outcome),
            },
            Err(Error::Machine { what, error, .. }) => Self::Machine {
                what: what.to_owned(),
                code: code(error),
            },
            Err(Error::Start { program, error }) => Self::Start { program, error },
            Err(Error::Results { path, error }) => Self::Results {
                path,
                code: code(error),
            },
            Err(Error::Supervisor(why)) => Self::Supervisor(why),
            Err(error) => Self::Supervisor(error.to_string()),
        }
    }

    fn into_result(self) -> Result<Outcome, Error> {
        Err(match self {
            Self::Ran {
                outcome,
                stdout,
                stderr,
            } => {
                return Ok(Outcome {
                    stdout,
                    stderr,
                    ..*outcome
                });
            }
            Self::Machine { what, code } => launch::obstacle_named(&what, code),
            Self::Start { program, error } => Error::Start { program, error },
            Self::Results { path, code } => Error::Results {
                path,
                error: io::Error::from_raw_os_error(code),
            },
            Self::Supervisor(why) => Error::Supervisor(why),
        })
    }
}

pub(super) fn run(world: &World) -> Result<Outcome, Error> {
    let lost = |error: io::Error| Error::Supervisor(error.to_string());
    let (reader, writer) = pipe2(OFlag::O_CLOEXEC).map_err(|error| lost(error.into()))?;
    let ForkResult::Parent { child } = system::fork_beside_threads(&writer).map_err(lost)? else {
        let _ = prctl::set_pdeathsig(Signal::SIGKILL);
        // A panic must not unwind into this copy of the caller. The caller then finds no report.
        let _ = catch_unwind(AssertUnwindSafe(|| {
            let report = serde_json::to_vec(&Report::new(launch::run_alone(world)));
            File::from(writer).write_all(&report.unwrap_or_default())
        }));
        system::exit()
    };

    drop(writer);
    let mut bytes = Vec::new();
    let read = File::from(reader).read_to_end(&mut bytes);
    let _ = waitpid(child, None);
    read.map_err(lost)?;
    let report = serde_json::from_slice::<Report>(&bytes);
    report
        .map_err(|_| Error::Supervisor(launch::NO_RESULT.to_owned()))?
        .into_result()
}
