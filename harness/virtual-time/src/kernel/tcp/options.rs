//! The options of a socket that its connection obeys, even after the socket is closed.

use nix::libc::{self, IPPROTO_TCP, SOL_SOCKET};

use crate::kernel::{SECOND, Socket, Time};

/// Linux's defaults for `TCP_KEEPIDLE` and `TCP_KEEPINTVL` in seconds, and for `TCP_KEEPCNT`.
pub(crate) const KEEPALIVE: [i32; 3] = [7200, 75, 9];
/// Linux's default for `TCP_SYNCNT`.
pub(crate) const SYN_RETRIES: i32 = 6;
/// Linux's default for `TCP_LINGER2`, in seconds.
pub(crate) const FIN_TIMEOUT: i32 = 60;

/// Linux's default for `net.ipv4.tcp_synack_retries`.
const SYN_ACK_RETRIES: i32 = 5;

#[derive(Clone, Copy, Debug)]
pub(super) struct Options {
    pub(super) send_buffer: usize,
    pub(super) receive_buffer: usize,
    /// The number of bytes that make the socket readable.
    pub(super) low_water: usize,
    pub(super) no_delay: bool,
    pub(super) user_timeout: Option<Time>,
    pub(super) keepalive: Option<Keepalive>,
    pub(super) syn_retries: u32,
    pub(super) syn_ack_retries: u32,
    /// How long a closed socket waits for the other side's FIN. With `None`, it sends a reset instead.
    pub(super) fin_timeout: Option<Time>,
    /// How long a listener waits for the first bytes of a connection.
    pub(super) defer_accept: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Keepalive {
    pub(super) idle: Time,
    pub(super) interval: Time,
    pub(super) probes: u64,
}

impl Options {
    /// Reads the options of a socket. `duration` converts from its host's clock to the world's.
    pub(super) fn of(socket: &Socket, duration: impl Fn(Time) -> Time) -> Self {
        let set = |name| socket.option(IPPROTO_TCP, name).filter(|it| *it != 0);
        let seconds = |count: i32| duration(count as Time * SECOND);
        let keepalive = || Keepalive {
            idle: seconds(set(libc::TCP_KEEPIDLE).unwrap_or(KEEPALIVE[0])),
            interval: seconds(set(libc::TCP_KEEPINTVL).unwrap_or(KEEPALIVE[1])),
            probes: set(libc::TCP_KEEPCNT).unwrap_or(KEEPALIVE[2]) as u64,
        };
        let clamp = set(libc::TCP_WINDOW_CLAMP).map_or(usize::MAX, |it| it as usize);
        let fin_timeout = set(libc::TCP_LINGER2).unwrap_or(FIN_TIMEOUT);

        Self {
            send_buffer: socket.buffer(libc::SO_SNDBUF),
            // The window grows until the low-water mark can be reached.
            receive_buffer: (socket.buffer(libc::SO_RCVBUF).min(clamp)).max(2 * socket.low_water()),
            low_water: socket.low_water(),
            no_delay: socket.is_on(IPPROTO_TCP, libc::TCP_NODELAY),
            user_timeout: set(libc::TCP_USER_TIMEOUT).map(|ms| duration(ms as Time * 1_000_000)),
            keepalive: socket.is_on(SOL_SOCKET, libc::SO_KEEPALIVE).then(keepalive),
            syn_retries: set(libc::TCP_SYNCNT).unwrap_or(SYN_RETRIES) as u32,
            syn_ack_retries: set(libc::TCP_SYNCNT).unwrap_or(SYN_ACK_RETRIES) as u32,
            fin_timeout: (fin_timeout > 0).then(|| seconds(fin_timeout)),
            defer_accept: set(libc::TCP_DEFER_ACCEPT).map_or(0, |it| it as Time * SECOND),
        }
    }
}
