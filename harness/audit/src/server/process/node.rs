//! A node: starts and stops its process, and asks whether it serves.

use std::net::{SocketAddr, TcpStream};
use std::process::ExitStatus;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use tribunal_histories::NodeId;

use super::netns::NetworkHost;
use super::program::{Program, ProgramStart};

const ASKED_EVERY: Duration = Duration::from_millis(30);

/// Asks a node whether it serves, and waits this long for the answer. The error says why it does not.
pub(crate) type HealthCheck = Arc<dyn Fn(Duration) -> Result<(), String> + Send + Sync>;

/// The result, once it is known: the node serves, or it did not serve in time, and why.
type Health = OnceLock<Result<(), String>>;

/// How a node's command ended that nobody had killed.
pub(crate) struct NodeEnd {
    pub(crate) status: ExitStatus,
    /// The names of the programs that it started and that still run: the server went to the background.
    pub(crate) left: Vec<String>,
}

pub(crate) struct ServerNode {
    pub(crate) id: NodeId,
    pub(crate) start: ProgramStart,
    pub(crate) asking: HealthCheck,
    pub(crate) patience: Duration,
    pub(crate) program: Option<Program>,
    pub(crate) health: Arc<Health>,
    pub(crate) is_paused: bool,
}

impl ServerNode {
    /// Starts its process, and begins to ask whether it serves. Does nothing if the node is up.
    pub(crate) fn start(&mut self) -> Result<(), String> {
        if !self.is_up() {
            self.program = Some(self.start.spawn(None)?);
            self.ask();
        }
        Ok(())
    }

    /// Begins to ask whether it serves. This ends when it does, when the time is up, or when the answer is no longer
    /// needed.
    fn ask(&mut self) {
        self.health = Arc::default();
        let (asking, patience) = (Arc::clone(&self.asking), self.patience);
        let answer = Arc::downgrade(&self.health);
        std::thread::spawn(move || {
            let began = Instant::now();
            let left = || patience.saturating_sub(began.elapsed());
            let mut reason = None;
            while answer.strong_count() > 0 {
                let health = asking(left().max(ASKED_EVERY));
                if health.is_ok() || left().is_zero() {
                    // The time of the last check may have been too short for an answer, but an earlier one says why.
                    let health = health.map_err(|last| reason.unwrap_or(last));
                    let _ = answer.upgrade().map(|answer| answer.set(health));
                    return;
                }
                reason = health.err();
                // A node that takes longer is asked less often, so it may be known to serve a little later.
                std::thread::sleep(ASKED_EVERY.max(began.elapsed() / 10).min(left()));
            }
        });
    }

    /// Asks again whether a node serves that did not serve in time, perhaps because of the faults at that time.
    pub(crate) fn ask_again(&mut self) {
        if let Some(Err(_)) = self.health.get() {
            self.ask();
        }
    }

    pub(crate) fn is_up(&self) -> bool {
        self.program.is_some()
    }

    pub(crate) fn serves(&self) -> bool {
        matches!(self.health.get(), Some(Ok(())))
    }

    /// If its process has ended although nobody killed it, returns how. The node then counts as down.
    pub(crate) fn has_ended(&mut self) -> Option<NodeEnd> {
        let status = self.program.as_mut()?.child.try_wait().ok().flatten()?;
        // These programs are killed with the node, so they must be found before that.
        let left = match status.success() {
            true => self.start.processes.running(self.id),
            false => Vec::new(),
        };
        self.kill();
        Some(NodeEnd { status, left })
    }

    pub(crate) fn signal(&self, signal: Signal) {
        // A machine that does not answer is noticed when the node does not serve, or serves on.
        let _ = self.start.signal(self.id, signal);
    }

    /// Kills its process and everything that the process has started. Does nothing if the node is down.
    pub(crate) fn kill(&mut self) {
        self.is_paused = false;
        if self.is_up() {
            // Children are killed first, because they can no longer be identified after their parent is gone.
            self.signal(Signal::KILL);
            self.program = None;
            self.health = Arc::default();
        }
    }

    /// Asks its process to end, and kills it if it does not end in time.
    pub(crate) fn stop(&mut self, signal: Signal, timeout: Duration) {
        if self.is_up() {
            self.signal(Signal::CONT);
            self.signal(signal);
        }
        if let Some(program) = &mut self.program {
            program.ended_within(timeout);
        }
        self.kill();
    }
}

impl Drop for ServerNode {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Returns whether this address accepts connections from a host, or from this machine if there is none.
pub(crate) fn accepts(
    address: SocketAddr,
    host: Option<&NetworkHost>,
    timeout: Duration,
) -> Result<(), String> {
    let connect = || TcpStream::connect_timeout(&address, timeout).map(drop);
    let port = address.port();
    let failed = |error| format!("a connection to its port {port} fails: {error}");
    NetworkHost::enter(host, connect).map_err(failed)
}
