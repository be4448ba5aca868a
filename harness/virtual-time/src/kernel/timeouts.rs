//! When TCP gives up on a connection: `TCP_USER_TIMEOUT`, keepalive, and Linux's limits on retransmissions.
//!
//! For example, a connection has keepalive with 10 s of idle time and 3 probes, 5 s apart. It last heard from the other
//! side at second 0, and its link is cut at second 12. The probe at second 20 gets no answer, so it fails with
//! `ETIMEDOUT` at second 35.

use nix::errno::Errno;
use nix::libc;

use super::{Event, Kernel, Link, NEVER, ObjectId, Packet, SECOND, Socket, Time};

/// How long Linux repeats a request to connect, and how long it repeats data.
const CONNECTING: Time = 127 * SECOND;
const RETRANSMITTING: Time = 924 * SECOND;

/// Linux's defaults for `TCP_KEEPIDLE` and `TCP_KEEPINTVL` in seconds, and for `TCP_KEEPCNT`.
pub(crate) const KEEPALIVE: [i32; 3] = [7200, 75, 9];

/// Returns a TCP option, if it is set.
fn option(socket: &Socket, name: i32) -> Option<Time> {
    let value = socket.option(libc::IPPROTO_TCP, name);
    value.filter(|it| *it > 0).map(|it| it as Time)
}

struct Keepalive {
    idle: Time,
    interval: Time,
    probes: u64,
}

impl Keepalive {
    fn of(socket: &Socket) -> Option<Self> {
        let names = [libc::TCP_KEEPIDLE, libc::TCP_KEEPINTVL, libc::TCP_KEEPCNT];
        let [idle, interval, probes] =
            [0, 1, 2].map(|at| option(socket, names[at]).unwrap_or(KEEPALIVE[at] as Time));
        let is_on = socket.is_on(libc::SOL_SOCKET, libc::SO_KEEPALIVE);
        is_on.then_some(Self {
            idle: idle * SECOND,
            interval: interval * SECOND,
            probes,
        })
    }

    /// Returns when the other side last answered, if it has been silent `since` some time.
    fn last_answer(&self, last_heard: Time, since: Time) -> Time {
        last_heard + since.saturating_sub(last_heard) / self.idle * self.idle
    }
}

impl Kernel {
    /// Breaks a connection whose time is up, or plans to check again when it would be.
    pub(crate) fn check_timeouts(&mut self, id: ObjectId) {
        if let Some(at) = self.next_probe_after_reboot(id)
            && let Some(stream) = self.stream_mut(id)
        {
            stream.half_open_since = None;
            self.travel(id, Packet::Reset, at);
        }

        let (now, deadline) = (self.now, self.deadline(id).unwrap_or(NEVER));
        if deadline <= now {
            self.break_connection(id, Errno::ETIMEDOUT);
        } else if let Some(stream) = self.stream_mut(id)
            && deadline != NEVER
            && (deadline < stream.next_check || stream.next_check <= now)
        {
            stream.next_check = deadline;
            self.plan(deadline, Event::Timeout(id));
        }
    }

    /// Returns when a half-open connection sends the keepalive probe that a reset answers.
    fn next_probe_after_reboot(&self, id: ObjectId) -> Option<Time> {
        let stream = self.stream(id)?;
        let since = stream.half_open_since?;
        let keepalive = Keepalive::of(self.socket(id).ok()?)?;
        let cut = self.network.cut_since(self.host_of(id), stream.other_host);

        let first = keepalive.last_answer(stream.last_heard, since) + keepalive.idle;
        let waited = self.now.saturating_sub(first);
        cut.is_none()
            .then(|| first + waited.next_multiple_of(keepalive.interval))
    }

    fn deadline(&self, id: ObjectId) -> Option<Time> {
        let socket = self.socket(id).ok().filter(|socket| socket.is_tcp())?;
        let stream = self.stream(id)?;
        let user = option(socket, libc::TCP_USER_TIMEOUT).map(|ms| ms * 1_000_000);
        match stream.link {
            Link::Connecting => return Some(stream.last_heard + user.unwrap_or(CONNECTING)),
            Link::Open => {}
            Link::Refused | Link::Reset => return None,
        }

        let cut = self.network.cut_since(self.host_of(id), stream.other_host);
        if self.unsent(stream) > 0 {
            return Some(stream.last_progress + user.or(cut.map(|_| RETRANSMITTING))?);
        }

        let since = cut?.min(stream.half_open_since.unwrap_or(NEVER));
        let keepalive = Keepalive::of(socket)?;
        let Keepalive {
            idle,
            interval,
            probes,
        } = keepalive;
        let patience = user.map_or(idle + interval * probes, |user| user.max(idle + interval));
        Some(keepalive.last_answer(stream.last_heard, since) + patience)
    }
}
