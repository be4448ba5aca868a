//! Rules whose times are too long, or whose amounts are too exact, for the recordings in `tests/tcp`.

use nix::errno::Errno;
use nix::libc;

use super::State;
use crate::hosts::Host;
use crate::kernel::{Address, Kernel, NEVER, ObjectId, SECOND, Socket, Time, ready};

pub(in crate::kernel) fn at(ip: u32, port: u16) -> Address {
    let ip = std::net::Ipv4Addr::from_bits(ip).into();
    Address::Internet { ip, port }
}

pub(in crate::kernel) fn socket(kernel: &mut Kernel, style: i32, host: Host) -> ObjectId {
    let id = kernel.create_socket(Socket::new(libc::AF_INET, style, 2), host);
    kernel.hold(id);
    id
}

/// Returns a client on one host and a server on another, connected to each other.
pub(in crate::kernel) fn connected_between(
    client_host: Host,
    server_host: Host,
) -> (Kernel, ObjectId, ObjectId) {
    let mut kernel = Kernel::new(1);
    let listener = socket(&mut kernel, libc::SOCK_STREAM, server_host);
    let client = socket(&mut kernel, libc::SOCK_STREAM, client_host);
    kernel.bind(listener, at(0, 80)).unwrap();
    kernel.listen(listener, 8).unwrap();
    kernel.connect(client, &at(0, 80)).unwrap();
    assert_eq!(
        kernel.accept(listener),
        Err(Errno::EAGAIN),
        "still on its way"
    );
    settle(&mut kernel);
    let server = kernel.accept(listener).unwrap();
    kernel.hold(server);
    (kernel, client, server)
}

pub(in crate::kernel) fn settle(kernel: &mut Kernel) {
    while kernel.next_event() != NEVER {
        kernel.now = kernel.next_event();
        kernel.advance();
    }
}

fn run_for(kernel: &mut Kernel, duration: Time) {
    let end = kernel.now + duration;
    while kernel.next_event() <= end {
        kernel.now = kernel.next_event();
        kernel.advance();
    }
    kernel.now = end;
}

pub(in crate::kernel) fn run_until(kernel: &mut Kernel, second: Time) {
    run_for(kernel, second * SECOND - kernel.now);
}

/// Sets options of TCP, and switches keepalive on if there are any.
pub(in crate::kernel) fn set(kernel: &mut Kernel, id: ObjectId, options: &[(i32, i32)]) {
    let set = &mut kernel.socket_mut(id).unwrap().options;
    for (name, value) in options {
        set.insert((libc::IPPROTO_TCP, *name), *value);
        set.insert((libc::SOL_SOCKET, libc::SO_KEEPALIVE), 1);
    }
    kernel.apply_options(id);
}

#[test]
fn without_faults_a_message_is_one_event_and_a_closed_connection_leaves_nothing() {
    let (mut kernel, client, server) = connected_between(1, 2);
    set(&mut kernel, client, &[(libc::TCP_KEEPIDLE, 1)]);
    kernel.write(client, b"one").unwrap();
    assert_eq!(kernel.read(server, 9), Err(Errno::EAGAIN));

    kernel.now = kernel.next_event();
    kernel.advance();
    assert_eq!(kernel.read(server, 9), Ok(b"one".to_vec()));
    assert_eq!(kernel.next_event(), NEVER);

    kernel.release(client);
    kernel.release(server);
    run_until(&mut kernel, 1);
    assert_eq!(
        (kernel.endpoints.iter().count(), kernel.next_event()),
        (0, NEVER)
    );
}

#[test]
fn a_connection_is_full_until_somebody_reads() {
    let (mut kernel, client, server) = connected_between(1, 2);
    let much = vec![7; 8 << 20];
    assert_eq!(kernel.write(client, &much), Ok(2 << 20));
    settle(&mut kernel);
    assert_eq!(kernel.write(client, &much), Ok(128 << 10));
    assert_eq!(kernel.write(client, b"x"), Err(Errno::EAGAIN));
    kernel.take_changed();

    let mut read = 0;
    while !kernel.take_changed().contains(&client) {
        assert_eq!(kernel.ready(client) & ready::WRITE, 0);
        read += kernel.read(server, much.len()).unwrap().len();
        settle(&mut kernel);
    }
    assert_eq!(read, 768 << 10, "a third of the buffer, in whole windows");
}

#[test]
fn a_sender_gives_up_after_a_quarter_of_an_hour_or_sooner_without_its_socket() {
    for (is_closed, seconds) in [(false, 924), (true, 102)] {
        let (mut kernel, client, server) = connected_between(1, 2);
        kernel.cut([(1, 2)]);
        kernel.write(client, b"lost").unwrap();
        if is_closed {
            kernel.release(client);
        }
        settle(&mut kernel);
        assert_eq!(kernel.now / SECOND, seconds);

        kernel.cut([]);
        settle(&mut kernel);
        assert_eq!(kernel.tcp_state(server), State::Established);
        assert_eq!(kernel.read(server, 9), Err(Errno::EAGAIN));
    }
}

#[test]
fn a_request_to_connect_times_out_after_127_seconds() {
    let (mut kernel, ..) = connected_between(1, 2);
    let client = socket(&mut kernel, libc::SOCK_STREAM, 1);
    kernel.cut([(2, 1)]);
    kernel.connect(client, &at(0, 80)).unwrap();
    settle(&mut kernel);
    assert_eq!(kernel.read(client, 9), Err(Errno::ETIMEDOUT));
    assert!((127..127 + 63).contains(&(kernel.now / SECOND)));
}

#[test]
fn keepalive_counts_from_the_last_probe_that_was_answered() {
    let (mut kernel, client, _) = connected_between(1, 2);
    let options = [
        (libc::TCP_KEEPIDLE, 10),
        (libc::TCP_KEEPINTVL, 5),
        (libc::TCP_KEEPCNT, 3),
    ];
    set(&mut kernel, client, &options);
    run_until(&mut kernel, 1002);
    kernel.cut([(1, 2)]);
    settle(&mut kernel);
    assert_eq!(kernel.now / SECOND, 1025);
    assert_eq!(kernel.read(client, 9), Err(Errno::ETIMEDOUT));
}

#[test]
fn a_healed_connection_waits_for_its_next_retransmission_only_if_it_backs_off() {
    for (backs_off, tenths) in [(true, 66), (false, 50)] {
        let (mut kernel, client, server) = connected_between(1, 2);
        kernel.set_backoff(backs_off);
        kernel.cut([(1, 2)]);
        kernel.write(client, b"old, ").unwrap();
        run_until(&mut kernel, 5);

        kernel.cut([]);
        kernel.write(client, b"new").unwrap();
        settle(&mut kernel);
        assert_eq!(kernel.now / (SECOND / 10), tenths);
        assert_eq!(kernel.read(server, 9), Ok(b"old, new".to_vec()));
    }
}

#[test]
fn all_of_a_long_write_follows_its_first_retransmission() {
    let (mut kernel, client, server) = connected_between(1, 2);
    kernel.set_backoff(true);
    kernel.cut([(1, 2)]);
    kernel.write(client, &[7; 100_000]).unwrap();
    kernel.now = kernel.next_event();
    kernel.advance();

    kernel.cut([]);
    settle(&mut kernel);
    assert!(kernel.now < SECOND / 4);
    assert_eq!(kernel.read(server, 1 << 20), Ok(vec![7; 100_000]));
}

/// Writes, reads, cuts and delays in any order. Whatever happens, the stream arrives whole soon after the last fault.
#[test]
fn a_stream_survives_any_faults_that_end() {
    for seed in 0..300 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let (mut kernel, client, server) = connected_between(1, 2);
        let backs_off = rng.bool();
        kernel.set_backoff(backs_off);
        let (mut written, mut read) = (Vec::<u8>::new(), Vec::<u8>::new());

        for _ in 0..40 {
            match rng.u8(..6) {
                0 => kernel.cut([(1, 2), (2, 1)].into_iter().filter(|_| rng.bool())),
                1 => read.extend(
                    kernel
                        .read(server, rng.usize(1..200_000))
                        .unwrap_or_default(),
                ),
                2 => kernel.hold_connection(client, rng.u64(..SECOND / 2)),
                3 => run_for(&mut kernel, SECOND >> rng.u8(..14)),
                _ => {
                    let bytes = vec![rng.u8(..); 1 << rng.u8(..18)];
                    let count = kernel.write(client, &bytes).unwrap_or(0);
                    written.extend(&bytes[..count]);
                }
            }
        }

        kernel.release(client);
        kernel.cut([]);
        let limit = kernel.now + if backs_off { 14 * SECOND } else { SECOND };
        while kernel.now < limit && kernel.ready(server) & ready::READ_HANG_UP == 0 {
            read.extend(kernel.read(server, usize::MAX).unwrap_or_default());
            run_for(&mut kernel, SECOND / 500);
        }
        read.extend(kernel.read(server, usize::MAX).unwrap_or_default());
        assert!(
            read == written,
            "seed {seed}: {} of {} bytes",
            read.len(),
            written.len()
        );
        assert_eq!(kernel.read(server, 1), Ok(Vec::new()), "seed {seed}");
    }
}
