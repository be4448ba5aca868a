//! When a connection repeats a segment, and when it gives up. The rules are those of Linux's `tcp_timer.c`.
//!
//! For example, a link is cut, and a request is sent at second 0. It is repeated at 0.2 s as a tail loss probe. Its
//! timeouts are at 0.4 s, 0.8 s, 1.7 s, 3.3 s and 6.6 s. If the link is healed at second 4, it arrives at 6.6 s. With a
//! `TCP_USER_TIMEOUT` of 2 s, which counts from the first timeout, the connection fails at 2.4 s instead.

use nix::errno::Errno;

use super::connection::{Connection, State};
use super::options::Keepalive;
use super::output::MSS;
use super::segment::Content;
use crate::kernel::{NEVER, SECOND, Time};

/// The retransmission timeout on a fast network: Linux's minimum of 200 ms, and its timers' rounding.
const TIMEOUT: Time = 208_000_000;
/// The resolution of Linux's timers.
const TICK: Time = 4_000_000;
/// Limit on the time between two attempts. Linux has two minutes, which would outlast most runs.
const INTERVAL_MAX: Time = 12_800_000_000;

/// How long Linux repeats data, with a socket and without one.
const PATIENCE: Time = 924 * SECOND;
const ORPHAN_PATIENCE: Time = 102 * SECOND;
/// How long a connection without a socket waits for the other side's window to open.
const ORPHAN_WINDOW_PATIENCE: Time = 325 * SECOND;
const TIME_WAIT: Time = 60 * SECOND;

/// The attempts to get a handshake, data or a window probe acknowledged.
#[derive(Clone, Copy, Debug)]
pub(super) struct Retry {
    /// When it began to wait.
    pub(super) since: Time,
    next: Time,
    interval: Time,
    first_timeout: Option<Time>,
    /// True until the tail loss probe is sent, which comes before the first timeout.
    may_probe: bool,
    /// True if the oldest segment was repeated. If that helps, the later ones were lost too.
    pub(super) has_repeated: bool,
    /// True if everything in flight has been repeated, so that further reports of a gap are old news.
    pub(super) is_recovering: bool,
}

impl Retry {
    fn new(now: Time, interval: Time) -> Self {
        Self {
            since: now,
            next: now + interval,
            interval,
            first_timeout: None,
            may_probe: true,
            has_repeated: false,
            is_recovering: false,
        }
    }

    pub(super) fn of_handshake(now: Time) -> Self {
        Self::new(now, SECOND)
    }

    pub(super) fn of_data(now: Time) -> Self {
        Self::new(now, TIMEOUT)
    }

    pub(super) fn has_timed_out(&self) -> bool {
        self.first_timeout.is_some()
    }

    fn back_off(&mut self, now: Time) {
        self.first_timeout.get_or_insert(now);
        self.interval = INTERVAL_MAX.min(2 * self.interval);
        self.next = now + self.interval;
    }
}

/// The silence of the other side.
#[derive(Clone, Copy, Debug)]
pub(super) struct Idle {
    last_heard: Time,
    /// When keepalive was switched on.
    pub(super) keepalive_since: Time,
    /// The keepalive probes without an answer, and when the last one was sent.
    probes: u64,
    last_probe: Time,
}

impl Idle {
    pub(super) fn since(now: Time) -> Self {
        Self {
            last_heard: now,
            keepalive_since: now,
            probes: 0,
            last_probe: now,
        }
    }

    fn hear(&mut self, now: Time) {
        (self.last_heard, self.probes) = (now, 0);
    }

    fn next_probe(&self, keepalive: Keepalive) -> Time {
        match self.probes {
            0 => self.last_heard.max(self.keepalive_since) + keepalive.idle,
            _ => self.last_probe + keepalive.interval,
        }
    }
}

/// What a connection waits for.
#[derive(Clone, Copy, Debug)]
enum Awaited {
    Handshake,
    Ack,
    Window,
    /// Any sign of life.
    Answer(Keepalive),
    /// The time at which it is forgotten.
    End(Time),
    Nothing,
}

impl Connection {
    fn awaited(&self) -> Awaited {
        match (self.state, self.options.fin_timeout) {
            (State::SynSent | State::SynReceived, _) => Awaited::Handshake,
            (State::Closed, _) => Awaited::Nothing,
            (State::TimeWait, _) => Awaited::End(self.since + TIME_WAIT),
            (State::FinWait2, Some(timeout)) if self.is_orphan => {
                Awaited::End(self.since + timeout)
            }
            _ if self.queue.in_flight() > 0 => Awaited::Ack,
            _ if self.queue.unsent() > 0 => Awaited::Window,
            _ => self
                .options
                .keepalive
                .map_or(Awaited::Nothing, Awaited::Answer),
        }
    }

    /// Returns when [`expire`](Self::expire) is due. If the connection `is_in_touch`, probes would be answered and would
    /// change nothing, so they are left out.
    pub(super) fn deadline(&self, is_in_touch: bool) -> Time {
        let awaited = self.awaited();
        let attempt = match awaited {
            Awaited::Handshake if self.is_cookie => NEVER,
            Awaited::Window if is_in_touch => NEVER,
            Awaited::Handshake | Awaited::Ack | Awaited::Window => self.retry.next,
            Awaited::Answer(_) if is_in_touch && self.idle.probes == 0 => NEVER,
            Awaited::Answer(keepalive) => self.idle.next_probe(keepalive),
            Awaited::End(_) | Awaited::Nothing => NEVER,
        };
        attempt.min(self.limit(awaited, is_in_touch))
    }

    /// Accounts for the probes that were left out while it was in touch.
    pub(super) fn catch_up(&mut self, now: Time) {
        match self.awaited() {
            Awaited::Window => {
                while self.retry.next < now {
                    self.idle.hear(self.retry.next);
                    self.retry.back_off(self.retry.next);
                }
            }
            Awaited::Answer(keepalive) if self.idle.probes == 0 => {
                if let Some(since_first) = now.checked_sub(self.idle.next_probe(keepalive)) {
                    self.idle.hear(now - since_first % keepalive.idle);
                }
            }
            _ => {}
        }
    }

    /// Returns when it gives up.
    fn limit(&self, awaited: Awaited, is_in_touch: bool) -> Time {
        let user = self.options.user_timeout;
        let first_timeout = self.retry.first_timeout.unwrap_or(self.retry.next);
        match awaited {
            Awaited::Handshake if self.state == State::SynSent => {
                // Even a short timeout lets the SYN be repeated once.
                let patience = handshake_duration(self.options.syn_retries);
                self.since + user.map_or(patience, |it| it.clamp(SECOND + TICK, patience))
            }
            Awaited::Handshake => {
                let patience = handshake_duration(self.options.syn_ack_retries);
                self.since + patience.max(2 * self.options.defer_accept + SECOND)
            }
            Awaited::Ack if self.is_orphan => first_timeout + user.unwrap_or(ORPHAN_PATIENCE),
            Awaited::Ack => first_timeout + user.unwrap_or(PATIENCE),
            Awaited::Window => match user {
                Some(user) => first_timeout + user,
                None if self.is_orphan => self.retry.since + ORPHAN_WINDOW_PATIENCE,
                None if is_in_touch => NEVER,
                None => self.idle.last_heard + PATIENCE,
            },
            Awaited::End(time) => time,
            Awaited::Answer(_) | Awaited::Nothing => NEVER,
        }
    }

    /// Does what is due at its [`deadline`](Self::deadline).
    pub(super) fn expire(&mut self, now: Time) {
        match self.awaited() {
            Awaited::End(_) => self.end(now),
            awaited if self.limit(awaited, false) <= now => self.fail(Errno::ETIMEDOUT, now),
            Awaited::Ack if std::mem::take(&mut self.retry.may_probe) => {
                if !self.send_unsent(now) {
                    self.try_again();
                }
                self.retry.next = now + TIMEOUT;
            }
            Awaited::Handshake | Awaited::Ack | Awaited::Window => {
                self.try_again();
                self.retry.back_off(now);
            }
            Awaited::Answer(keepalive) => self.keep_alive(keepalive, now),
            Awaited::Nothing => {}
        }
    }

    /// Repeats the segment whose answer it waits for, if there is one.
    pub(super) fn try_again(&mut self) {
        match self.awaited() {
            Awaited::Handshake => self.send_syn(true),
            Awaited::Ack => {
                self.retry.has_repeated = true;
                self.repeat(MSS);
            }
            Awaited::Window => self.send(Content::Probe),
            Awaited::Answer(_) | Awaited::End(_) | Awaited::Nothing => {}
        }
    }

    fn keep_alive(&mut self, keepalive: Keepalive, now: Time) {
        let is_dead = match self.options.user_timeout {
            Some(user) => self.idle.probes > 0 && now >= self.idle.last_heard + user,
            None => self.idle.probes >= keepalive.probes,
        };
        if is_dead {
            self.abort(Errno::ETIMEDOUT, now);
        } else {
            (self.idle.probes, self.idle.last_probe) = (self.idle.probes + 1, now);
            self.send(Content::Probe);
        }
    }

    /// Notes a segment from the other side, which postpones the next probe of either kind.
    pub(super) fn note_heard(&mut self, now: Time) {
        self.idle.hear(now);
        if matches!(self.awaited(), Awaited::Window) {
            self.retry.next = now + self.retry.interval;
        }
    }

    pub(super) fn restart_retry_if_idle(&mut self, now: Time) {
        if self.queue.len() == 0 {
            self.retry = Retry::of_data(now);
        }
    }

    /// Sets the timer for a segment that is about to leave for the first time.
    pub(super) fn note_sent(&mut self, now: Time) {
        if self.queue.in_flight() == 0 {
            self.retry = Retry::of_data(now);
        } else if std::mem::take(&mut self.retry.may_probe) {
            // With two segments in flight, Linux sends its probe at once.
            self.retry.next = now + TIMEOUT;
        }
    }
}

/// Returns how long a handshake lasts whose intervals double from one second to two minutes.
fn handshake_duration(retries: u32) -> Time {
    (0..=retries)
        .map(|attempt| (1 << attempt.min(7)).min(120) * SECOND)
        .sum()
}
