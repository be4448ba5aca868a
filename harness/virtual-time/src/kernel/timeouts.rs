//! When TCP gives up on a connection: `TCP_USER_TIMEOUT`, keepalive, and Linux's limits on retransmissions.
//!
//! For example, a connection has keepalive with 10 s of idle time and 3 probes, 5 s apart. It last heard from the other
//! side at second 0, and its link is cut at second 12. The probe at second 20 gets no answer, so it fails with
//! `ETIMEDOUT` at second 35.

use nix::errno::Errno;
use nix::libc;

use super::{Event, Kernel, Link, NEVER, ObjectId, SECOND, Time};

/// How long Linux repeats a request to connect, and how long it repeats data.
const CONNECTING: Time = 127 * SECOND;
const RETRANSMITTING: Time = 924 * SECOND;

/// Linux's defaults for `TCP_KEEPIDLE` and `TCP_KEEPINTVL` in seconds, and for `TCP_KEEPCNT`.
pub(crate) const KEEPALIVE: [i32; 3] = [7200, 75, 9];

impl Kernel {
    /// Breaks a connection whose time is up, or plans to check again when it would be.
    pub(crate) fn check_timeouts(&mut self, id: ObjectId) {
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

    fn deadline(&self, id: ObjectId) -> Option<Time> {
        let socket = self.socket(id).ok().filter(|socket| socket.is_tcp())?;
        let stream = self.stream(id)?;
        let option = |name| {
            socket
                .option(libc::IPPROTO_TCP, name)
                .filter(|value| *value > 0)
        };
        let user = option(libc::TCP_USER_TIMEOUT).map(|ms| ms as Time * 1_000_000);
        match stream.link {
            Link::Connecting => return Some(stream.last_heard + user.unwrap_or(CONNECTING)),
            Link::Open => {}
            Link::Refused | Link::Reset => return None,
        }

        let cut = self.network.cut_since(self.host_of(id), stream.other_host);
        if self.unsent(stream) > 0 {
            return Some(stream.last_progress + user.or(cut.map(|_| RETRANSMITTING))?);
        }

        let cut = cut.filter(|_| socket.is_on(libc::SOL_SOCKET, libc::SO_KEEPALIVE))?;
        let names = [libc::TCP_KEEPIDLE, libc::TCP_KEEPINTVL, libc::TCP_KEEPCNT];
        let [idle, interval, probes] =
            [0, 1, 2].map(|at| option(names[at]).unwrap_or(KEEPALIVE[at]) as Time);
        let (idle, interval) = (idle * SECOND, interval * SECOND);
        let answered = stream.last_heard + cut.saturating_sub(stream.last_heard) / idle * idle;
        Some(answered + user.map_or(idle + interval * probes, |user| user.max(idle + interval)))
    }
}
