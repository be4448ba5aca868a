//! Handles Ctrl-C and SIGTERM in the same way: they end the current work, and results so far are kept.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::net::UnixStream;
use std::panic::resume_unwind;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Output};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;
use signal_hook::low_level::pipe;
use tribunal_report::exit::{Exit, Failure, INTERRUPTED, interrupted};

/// A signal counts as the second only after this time. `timeout` sends each signal twice: to its child and to the group.
const SECOND_SIGNAL_AFTER: Duration = Duration::from_millis(500);

/// The time between two checks for an interruption while other work blocks.
const POLL: Duration = Duration::from_millis(50);

/// Handles Ctrl-C and SIGTERM from now on. The first signal asks the work to end, and the second ends the process at
/// once.
pub fn listen() -> io::Result<()> {
    let code = i32::from(Exit::Interrupted.code());
    let ends_at_once = Arc::new(AtomicBool::new(false));
    let (mut first, signals) = UnixStream::pair()?;
    for signal in [SIGINT, SIGTERM] {
        flag::register_conditional_shutdown(signal, code, ends_at_once.clone())?;
        flag::register(signal, INTERRUPTED.clone())?;
        pipe::register(signal, signals.try_clone()?)?;
    }

    thread::spawn(move || {
        if first.read_exact(&mut [0]).is_ok() {
            thread::park_timeout(SECOND_SIGNAL_AFTER);
            ends_at_once.store(true, Ordering::Relaxed);
        }
    });
    Ok(())
}

/// Runs work that may block forever, such as reading a pipe. Returns an error if the user interrupts it, and leaves the work
/// to end with the process.
pub fn interruptibly<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Failure> {
    until(interrupted, work).ok_or_else(failure)
}

/// Runs blocking work in a thread, and stops waiting for it when `gives_up` returns true.
pub fn until<T: Send + 'static>(
    mut gives_up: impl FnMut() -> bool,
    work: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    let (sender, result) = mpsc::channel();
    let worker = thread::spawn(move || drop(sender.send(work())));
    while !gives_up() {
        match result.recv_timeout(POLL) {
            Ok(result) => return Some(result),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => resume_unwind(
                worker
                    .join()
                    .expect_err("only a panic ends the work without a result"),
            ),
        }
    }
    None
}

/// Like [`Command::output`], but passes an interruption on. The output is collected in a folder.
pub fn output(command: &mut Command, folder: &Path) -> io::Result<Output> {
    let [stdout, stderr] = ["stdout", "stderr"].map(|name| folder.join(name));
    let status = wait(
        command
            .stdout(File::create(&stdout)?)
            .stderr(File::create(&stderr)?)
            .spawn()?,
    )?;
    Ok(Output {
        status,
        stdout: fs::read(stdout)?,
        stderr: fs::read(stderr)?,
    })
}

/// Waits for a child, and passes an interruption on to it.
pub fn wait(mut child: Child) -> io::Result<ExitStatus> {
    while child.try_wait()?.is_none() {
        if interrupted() {
            kill_process(Pid::from_child(&child), Signal::INT)?;
            break;
        }
        thread::park_timeout(POLL);
    }
    child.wait()
}

/// Returns the error for work that was interrupted before it had a result.
pub fn failure() -> Failure {
    Failure {
        exit: Exit::Interrupted,
        message: "interrupted".to_owned(),
    }
}

/// Returns the exit code of work that may have been interrupted.
pub fn unless_interrupted(exit: impl Into<Exit>) -> Exit {
    if interrupted() {
        Exit::Interrupted
    } else {
        exit.into()
    }
}
