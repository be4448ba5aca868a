//! Hosts without power, which send nothing.
//!
//! For example, host 1 loses power at second 10, and boots at second 12. Host 3 has an idle connection to it, which
//! stays *half-open*: a read waits for ever. A write, or a keepalive probe, gets no answer until second 12, and a reset
//! after that.

use super::Kernel;
use crate::hosts::Host;

#[derive(Clone, Debug)]
pub(super) struct PowerFailure {
    /// The hosts to which it is silent. The others learn of it as of a kill.
    pub(super) peers: Vec<Host>,
    /// The ports at which the host listened. Hosts without addresses are told apart by these.
    pub(super) ports: Vec<u16>,
}

impl Kernel {
    /// Silences a host towards its peers, just before its processes are killed.
    pub(crate) fn power_off(&mut self, host: Host, peers: Vec<Host>) {
        self.forget_connections(host, &peers);
        let failure = PowerFailure {
            peers,
            ports: self.open_ports(host).map(|it| it.number).collect(),
        };
        self.network.power_failures.entry(host).or_insert(failure);
        self.review_connections();
    }

    /// Ends the power failure of a host, if it has one.
    pub(crate) fn power_on(&mut self, host: Host) {
        if self.network.power_failures.remove(&host).is_some() {
            self.review_connections();
        }
    }
}

#[cfg(test)]
mod tests {
    use nix::errno::Errno;
    use nix::libc;

    use super::super::tcp::tests::{at, connected_between, run_until, set, settle, socket};
    use super::super::{ObjectId, SECOND};
    use super::*;

    /// Returns a client on host 1, whose server has lost power at second 12.
    fn half_open(options: &[(i32, i32)]) -> (Kernel, ObjectId) {
        let (mut kernel, client, server) = connected_between(1, 2);
        set(&mut kernel, client, options);

        kernel.now = 12 * SECOND;
        kernel.power_off(2, vec![1]);
        let on_host = kernel.objects().filter(|it| it.1.host == 2);
        let ids = Vec::from_iter(on_host.map(|it| it.0));
        assert!(ids.contains(&server));
        ids.into_iter().for_each(|id| kernel.release(id));
        (kernel, client)
    }

    const KEEPALIVE: [(i32, i32); 3] = [
        (libc::TCP_KEEPIDLE, 10),
        (libc::TCP_KEEPINTVL, 5),
        (libc::TCP_KEEPCNT, 3),
    ];

    #[test]
    fn an_idle_peer_notices_nothing_until_it_writes() {
        let (mut kernel, client) = half_open(&[]);
        kernel.power_on(2);
        run_until(&mut kernel, 9000);
        assert_eq!(kernel.read(client, 9), Err(Errno::EAGAIN));

        kernel.write(client, b"?").unwrap();
        settle(&mut kernel);
        assert_eq!(kernel.read(client, 9), Err(Errno::ECONNRESET));
    }

    #[test]
    fn a_write_and_a_new_connection_wait_for_the_reboot() {
        let (mut kernel, client) = half_open(&[]);
        let [first, second] = [1, 1].map(|host| socket(&mut kernel, libc::SOCK_STREAM, host));
        kernel.connect(first, &at(0, 80)).unwrap();
        kernel.write(client, b"?").unwrap();
        run_until(&mut kernel, 18);
        kernel.connect(second, &at(0, 80)).unwrap();
        run_until(&mut kernel, 20);
        assert_eq!(kernel.read(client, 9), Err(Errno::EAGAIN));
        assert_eq!(kernel.read(first, 9), Err(Errno::EHOSTUNREACH));
        assert_eq!(kernel.read(second, 9), Err(Errno::EAGAIN));

        kernel.power_on(2);
        run_until(&mut kernel, 21);
        assert_eq!(kernel.read(client, 9), Err(Errno::ECONNRESET));
        assert_eq!(kernel.read(second, 9), Err(Errno::ECONNREFUSED));
    }

    #[test]
    fn keepalive_probes_time_out_or_get_a_reset() {
        let (mut kernel, client) = half_open(&KEEPALIVE);
        settle(&mut kernel);
        assert_eq!(kernel.now / SECOND, 35);
        assert_eq!(kernel.read(client, 9), Err(Errno::ETIMEDOUT));

        let (mut kernel, client) = half_open(&KEEPALIVE);
        run_until(&mut kernel, 22);
        kernel.power_on(2);
        run_until(&mut kernel, 24);
        assert_eq!(kernel.read(client, 9), Err(Errno::EAGAIN));
        run_until(&mut kernel, 26);
        assert_eq!(kernel.read(client, 9), Err(Errno::ECONNRESET));
    }

    #[test]
    fn a_user_timeout_ends_the_wait_for_an_acknowledgement() {
        let (mut kernel, client) = half_open(&[(libc::TCP_USER_TIMEOUT, 3000)]);
        kernel.write(client, b"?").unwrap();
        run_until(&mut kernel, 14);
        assert_eq!(kernel.read(client, 9), Err(Errno::EAGAIN));
        run_until(&mut kernel, 16);
        assert_eq!(kernel.read(client, 9), Err(Errno::ETIMEDOUT));
    }
}
