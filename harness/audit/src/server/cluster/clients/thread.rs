//! The state of a client: its process, and the operation that it was sent.

use std::fs::File;
use std::io::Write;
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use rustix::io::ioctl_fionread;
use tribunal_engine::plan::generator::Invocation;
use tribunal_histories::NodeId;

use crate::platform::process::lines::{LineReader, PIPE_BYTES};
use crate::platform::process::program::{Program, TICK};
use crate::platform::quiescence::{ProgramActivity, QuiescenceProbe};

/// How long a new client may take to read its first request.
const START_MAX: Duration = Duration::from_secs(30);

/// Returns the name of a client's log, without its extension. `process` is the client's number in the history.
pub(crate) fn client_name(process: usize) -> String {
    format!("client-{process}")
}

/// The client of a thread, and the operation that it was sent and has not answered.
#[derive(Default)]
pub(crate) struct ClientThread {
    /// The client's number in the history.
    pub(crate) process: usize,
    /// The number with which its program was started, and which names its log.
    pub(crate) started_as: usize,
    /// The member to which it has moved, and the amount by which its moves have raised its number.
    pub(crate) moved_to: Option<NodeId>,
    pub(crate) number_offset: u32,
    /// True if its last operation did not succeed.
    pub(crate) has_failed: bool,
    /// The client's process. `None` if none was started yet, or if it has ended.
    pub(crate) program: Option<Program>,
    pub(crate) output: Option<LineReader>,
    pub(crate) began: Option<Instant>,
    pub(crate) has_answered: bool,
    pub(crate) in_flight: Option<Invocation>,
    /// The number of node processes that had ended when that operation was sent, and the number of faults.
    pub(crate) ended_nodes_at_call: u64,
    /// True if the audit has stopped waiting for it.
    pub(crate) has_timed_out: bool,
    /// True if the node has replied to its operation, and `None` if the client has not said.
    pub(crate) has_reply: Option<bool>,
    /// The request for that operation, while the client repeats an earlier one for a self-test.
    pub(crate) postponed: Option<String>,
    /// The last time at which the client was known not to have taken its operation. `None` once the beginning of the
    /// operation is in the log.
    pub(crate) untaken_ns: Option<u64>,
}

/// A line from a client: its thread, the time at which the client was started, and the text. The text is `None` if the
/// client has closed its output.
pub(crate) type ClientLine = (usize, Option<Instant>, Option<String>);

impl ClientThread {
    pub(crate) fn send(&mut self, request: &str) {
        let Some(stdin) = self.program.as_mut().and_then(|it| it.child.stdin.as_mut()) else {
            return;
        };

        // A client that does not read must not block the audit. If it has ended, that is noticed elsewhere.
        let (head, rest) = request.as_bytes().split_at(request.len().min(PIPE_BYTES));
        let _ = stdin.write_all(head);
        if !rest.is_empty()
            && let Ok(pipe) = stdin.as_fd().try_clone_to_owned()
        {
            let rest = rest.to_vec();
            std::thread::spawn(move || File::from(pipe).write_all(&rest));
        }
    }

    /// Returns whether the client is still starting, so that the operation in flight waits in its pipe.
    pub(crate) fn is_starting(&self) -> bool {
        let program = self.program.as_ref();
        let pipe = program.and_then(|program| program.child.stdin.as_ref());
        self.untaken_ns.is_some()
            && !self.has_answered
            && self.began.is_some_and(|began| began.elapsed() < START_MAX)
            && pipe.is_some_and(|pipe| ioctl_fionread(pipe).is_ok_and(|bytes| bytes > 0))
    }

    /// Waits until the client has started and is waiting for an operation, or has ended.
    pub(crate) fn wait_until_ready(&mut self, stop: &dyn Fn() -> bool) {
        let (Some(program), Some(began)) = (&mut self.program, self.began) else {
            return;
        };
        let Ok(process) = i32::try_from(program.child.id()) else {
            return;
        };
        let mut probe = QuiescenceProbe::of(process);
        while probe.activity() == ProgramActivity::Running
            && program
                .child
                .try_wait()
                .is_ok_and(|status| status.is_none())
            && began.elapsed() < START_MAX
            && !stop()
        {
            std::thread::sleep(TICK);
        }
    }
}
