//! A node: its process and its health check.

use std::cell::OnceCell;
use std::net::{SocketAddr, TcpStream};
use std::process::ExitStatus;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use rustix::process::{
    Pid, Signal, WaitOptions, kill_process, kill_process_group, test_kill_process_group, waitpid,
};
use tribunal_histories::NodeId;

use super::exit::{Subreaper, reap_orphans};
use super::netns::NetworkHost;
use super::program::{Program, ProgramStart, TICK};
use crate::config::group::{self, Timing};
use crate::platform::container::Container;

const HEALTH_CHECK_INTERVAL: Duration = Duration::from_millis(30);

const FIRST_RETRY: Duration = Duration::from_millis(100);

/// A server may open its port before it has joined its cluster, and its clients may meanwhile succeed elsewhere.
const SERVING: Duration = Duration::from_millis(100);

/// Runs a node's health check once, with a timeout. The error says why it failed.
pub(crate) type HealthCheck = Arc<dyn Fn(Duration) -> Result<(), String> + Send + Sync>;

/// Set once the health check has passed or timed out.
type Health = OnceLock<Result<(), String>>;

/// The unexpected exit of a node's command.
pub(crate) struct NodeExit {
    pub(crate) status: ExitStatus,
    /// The names of the programs that it started and that still run: the server went to the background.
    pub(crate) left: Vec<String>,
}

/// A graceful stop that is under way.
pub(crate) struct Stopping {
    deadline: Instant,
    /// True if the whole process group has got the signal, and must exit.
    is_for_group: bool,
    /// True if the node is to start again once it has exited.
    pub(crate) restarts: bool,
    outcome: Stopped,
    _subreaper: Subreaper,
}

/// How a graceful stop has ended.
pub(crate) struct Stopped {
    pub(crate) signal: Signal,
    /// The length of the node's log when the signal was sent.
    pub(crate) log_start: u64,
    /// The status of the node's process, and then those of its orphans. Empty if it has not exited.
    pub(crate) statuses: Vec<ExitStatus>,
    /// True if the node had to be killed.
    pub(crate) has_timed_out: bool,
}

/// The parts of a node that an upgrade replaces.
pub(crate) struct Version {
    pub(crate) start: ProgramStart,
    pub(crate) container: Option<Container>,
    pub(crate) check: HealthCheck,
    pub(crate) health: group::Health,
}

pub(crate) struct ServerNode {
    pub(crate) id: NodeId,
    pub(crate) start: ProgramStart,
    pub(crate) health_check: HealthCheck,
    pub(crate) health_timeout: Duration,
    health_timing: Option<Timing>,
    pub(crate) container: Option<Container>,
    /// The new version, until the node is switched to it.
    pub(crate) upgrade: Option<Version>,
    /// True if it has done its work and exited.
    pub(crate) has_completed: bool,
    /// True if it has ever exited with code 0.
    pub(crate) has_succeeded: bool,
    /// When it was last started.
    pub(crate) began: Instant,
    pub(crate) program: Option<Program>,
    pub(crate) health: Arc<Health>,
    pub(crate) is_paused: bool,
    /// The processes that outlived its graceful stop. The audit has inherited them, and a zombie would make a stale
    /// PID file look valid.
    orphans: Vec<Pid>,
    pub(crate) stopping: Option<Stopping>,
    /// The length of its log when it was last started.
    pub(crate) log_start: u64,
    pub(crate) retries: Retries,
    /// How often its process has ended, by itself or not.
    pub(crate) ends: u64,
    /// Why a signal did not reach its host, if that has happened.
    pub(crate) signal_error: OnceCell<String>,
}

/// Starts a node again that has given up while it was starting in the middle of other faults, as a service manager would.
#[derive(Debug, Default)]
pub(crate) struct Retries {
    /// True if it was restarted, and has not served clients since.
    is_starting: bool,
    /// True if another fault may have disturbed that start.
    is_allowed: bool,
    /// When one of its clients first succeeded since then.
    first_success: Option<Instant>,
    /// The number of failed starts in a row, and when the next is due.
    count: u32,
    due: Option<Instant>,
}

impl Retries {
    /// Records a restart. `is_disturbed` is true if other faults may overlap with it.
    pub(crate) fn restarted(&mut self, is_disturbed: bool) {
        (self.is_starting, self.is_allowed) = (true, is_disturbed);
        self.first_success = None;
    }

    /// Records a fault at another node, which this one may need in order to start.
    pub(crate) fn disturb(&mut self) {
        self.is_allowed |= self.is_starting;
    }

    /// Records that a client has succeeded. The start is complete when clients have done so for [`SERVING`].
    fn succeeded(&mut self, now: Instant) {
        if now - *self.first_success.get_or_insert(now) >= SERVING {
            *self = Self::default();
        }
    }

    /// Returns whether the node may give up its current start, because a fault has disturbed it.
    pub(crate) fn is_allowed(&self) -> bool {
        self.is_allowed
    }

    pub(crate) fn count(&self) -> u32 {
        self.count
    }

    pub(crate) fn reset_count(&mut self) {
        self.count = 0;
    }

    /// Plans another start, each after twice as long.
    pub(crate) fn wait(&mut self) {
        self.due = Some(Instant::now() + FIRST_RETRY * (1 << self.count.min(3)));
        self.count += 1;
    }

    /// Delays the planned start until at least this long from now.
    pub(crate) fn postpone(&mut self, pause: Duration) {
        self.due = self.due.map(|it| it.max(Instant::now() + pause));
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.due.is_some() && !self.is_due()
    }

    pub(crate) fn is_due(&self) -> bool {
        self.due.is_some_and(|due| due <= Instant::now())
    }
}

impl ServerNode {
    pub(crate) fn new(id: NodeId, version: Version, upgrade: Option<Version>) -> Self {
        Self {
            id,
            start: version.start,
            health_check: version.check,
            health_timeout: version.health.timeout,
            health_timing: version.health.timing,
            container: version.container,
            upgrade,
            has_completed: false,
            has_succeeded: false,
            began: Instant::now(),
            program: None,
            health: Arc::default(),
            is_paused: false,
            orphans: Vec::new(),
            stopping: None,
            log_start: 0,
            retries: Retries::default(),
            ends: 0,
            signal_error: OnceCell::new(),
        }
    }

    /// Makes all later starts use the new version, if there is one. Data and volumes stay.
    pub(crate) fn upgrade(&mut self) {
        let Some(new) = self.upgrade.take() else {
            return;
        };
        (self.start, self.container, self.health_check) = (new.start, new.container, new.check);
        (self.health_timeout, self.health_timing) = (new.health.timeout, new.health.timing);
    }

    /// Starts the process and its health check. Does nothing if the node is up or has completed.
    pub(crate) fn start(&mut self) -> Result<(), String> {
        if !self.is_up() && !self.has_completed {
            for orphan in self.orphans.drain(..) {
                // Its own parent may have reaped it.
                let _ = waitpid(Some(orphan), WaitOptions::NOHANG);
            }

            let reset = self.container.iter().try_for_each(Container::reset);
            reset.map_err(|error| format!("cannot reset the container: {error}"))?;
            self.log_start = self.start.log.metadata().map_or(0, |log| log.len());
            (self.retries.due, self.began) = (None, Instant::now());
            self.program = Some(self.start.spawn(None)?);
            self.start_health_check();
        }
        Ok(())
    }

    /// Repeats the health check in the background until it passes, times out, or is no longer needed.
    pub(crate) fn start_health_check(&mut self) {
        self.health = Arc::default();
        let (health_check, health_timeout) = (Arc::clone(&self.health_check), self.health_timeout);
        let (answer, timing) = (Arc::downgrade(&self.health), self.health_timing);
        std::thread::spawn(move || {
            let began = Instant::now();
            let left = || health_timeout.saturating_sub(began.elapsed());
            let mut reason = None;
            if let Some(timing) = timing {
                std::thread::sleep(timing.pause(Duration::ZERO));
            }
            while answer.strong_count() > 0 {
                let health =
                    health_check(timing.map_or(left().max(HEALTH_CHECK_INTERVAL), |it| it.timeout));
                if health.is_ok() || left().is_zero() {
                    // The time of the last check may have been too short for an answer, but an earlier one says why.
                    let health = health.map_err(|last| reason.unwrap_or(last));
                    let _ = answer.upgrade().map(|answer| answer.set(health));
                    return;
                }
                reason = health.err();
                // Back off while a node is slow to start.
                let pause = timing.map_or(began.elapsed() / 10, |it| it.pause(began.elapsed()));
                std::thread::sleep(HEALTH_CHECK_INTERVAL.max(pause).min(left()));
            }
        });
    }

    /// Restarts a health check that timed out, perhaps because of a fault.
    pub(crate) fn retry_health_check(&mut self) {
        if let Some(Err(_)) = self.health.get() {
            self.start_health_check();
        }
    }

    /// Records that one of its clients has succeeded. The client may have asked another node.
    pub(crate) fn has_served(&mut self) {
        if self.is_healthy() {
            self.retries.succeeded(Instant::now());
        }
    }

    pub(crate) fn is_up(&self) -> bool {
        self.program.is_some()
    }

    pub(crate) fn is_healthy(&self) -> bool {
        self.has_completed || matches!(self.health.get(), Some(Ok(())))
    }

    /// If the process has exited unexpectedly, returns how. The node then counts as down.
    pub(crate) fn poll_exit(&mut self) -> Option<NodeExit> {
        let program = self.program.as_mut().filter(|_| self.stopping.is_none())?;
        let status = program.child.try_wait().ok().flatten()?;
        // These programs are killed with the node, so they must be found before that.
        let left = if status.success() && self.container.is_none() {
            self.start.processes.running(self.id)
        } else {
            Vec::new()
        };
        self.kill();
        self.has_succeeded |= status.success();
        Some(NodeExit { status, left })
    }

    pub(crate) fn signal(&self, signal: Signal) {
        if let Err(why) = self.start.signal(self.id, signal) {
            self.signal_error.get_or_init(|| why);
        }
    }

    /// Kills its process and everything that the process has started. Does nothing if the node is down.
    pub(crate) fn kill(&mut self) {
        (self.is_paused, self.stopping) = (false, None);
        if self.is_up() {
            self.ends += 1;
            // Children are killed first, because they can no longer be identified after their parent is gone.
            self.signal(Signal::KILL);
            self.program = None;
            self.health = Arc::default();
        }
    }

    /// Asks the node to exit, without waiting for that. As in Docker, only the first process of a container gets the
    /// signal. Elsewhere its whole group does, because it may be a script around the server.
    pub(crate) fn begin_stop(&mut self, signal: Option<Signal>, timeout: Duration) {
        let Some(program) = self.program.as_ref().filter(|_| self.stopping.is_none()) else {
            return;
        };

        // A process that has just ended needs no signal.
        let pid = Pid::from_child(&program.child);
        let signal = signal.unwrap_or(Signal::TERM);
        let stopping = self.new_stop(signal, timeout);
        if self.start.remote.is_some() {
            self.signal(signal);
        } else if self.container.is_some() {
            let _ = kill_process(pid, signal);
        } else {
            let _ = kill_process_group(pid, signal);
        }

        self.stopping = Some(Stopping {
            is_for_group: self.container.is_none(),
            ..stopping
        });
        self.health = Arc::default();
    }

    /// Prepares a stop. This must come before its signal.
    fn new_stop(&self, signal: Signal, timeout: Duration) -> Stopping {
        Stopping {
            deadline: Instant::now() + timeout,
            is_for_group: true,
            restarts: false,
            outcome: Stopped {
                signal,
                log_start: self.start.log.metadata().map_or(0, |log| log.len()),
                statuses: Vec::new(),
                has_timed_out: false,
            },
            _subreaper: Subreaper::new(),
        }
    }

    /// Completes a graceful stop if the node has exited, or has had its time.
    pub(crate) fn poll_stop(&mut self) -> Option<Stopped> {
        let stopping = self.stopping.as_mut()?;
        let child = &mut self.program.as_mut()?.child;
        let (group, statuses) = (Pid::from_child(child), &mut stopping.outcome.statuses);
        if statuses.is_empty() {
            statuses.extend(child.try_wait().ok().flatten());
        }
        let is_gone = !statuses.is_empty();
        if is_gone {
            statuses.extend(reap_orphans(group));
        }

        let has_exited =
            is_gone && (!stopping.is_for_group || test_kill_process_group(group).is_err());
        if !has_exited && Instant::now() < stopping.deadline {
            return None;
        }

        // Zombies are still members of their group.
        let has_timed_out =
            !has_exited && (!is_gone || !self.start.processes.running(self.id).is_empty());
        let outcome = self.stopping.take()?.outcome;
        if self.start.processes.in_world {
            self.orphans = self.start.processes.descendants(self.id);
        }
        self.kill();
        Some(Stopped {
            has_timed_out,
            ..outcome
        })
    }

    /// Asks all its processes to end, and kills them if they do not end in time. Returns `None` if it is down.
    pub(crate) fn stop(&mut self, signal: Signal, timeout: Duration) -> Option<Stopped> {
        self.program.as_ref()?;
        let stopping = self.stopping.take();
        self.stopping = Some(stopping.unwrap_or_else(|| self.new_stop(signal, timeout)));
        if self.is_paused {
            self.signal(Signal::CONT);
        }
        self.signal(signal);

        let began = Instant::now();
        loop {
            if let Some(stopped) = self.poll_stop() {
                return Some(stopped);
            }
            std::thread::sleep((began.elapsed() / 8).clamp(TICK / 10, TICK * 5));
        }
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
    let failed = |error| format!("cannot connect to port {port}: {error}");
    NetworkHost::enter(host, connect).map_err(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_is_retried_only_if_a_fault_disturbed_it() {
        let mut retries = Retries::default();
        retries.disturb();
        assert!(!retries.is_allowed());

        retries.restarted(false);
        assert!(!retries.is_allowed());

        let now = Instant::now();
        retries.succeeded(now);
        retries.disturb();
        assert!(retries.is_allowed());

        retries.succeeded(now + SERVING);
        retries.disturb();
        assert!(!retries.is_allowed());
    }
}
