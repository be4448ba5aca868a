//! An audit leaves virtual time only for a limit of the simulation, and never touches a server of the user's.

use std::io::Read;
use std::net::{Ipv4Addr, TcpListener};

use tribunal_test_needs::{needs, slow};

use crate::audit::file::{audit, file};
use crate::support::invocation::Place;
use crate::support::says;

const FLAGS: &str = "--faults none --time-limit 1";

/// Returns a subject whose nodes run a line of the shell first.
pub(super) fn after(script: &str) -> String {
    let shell = format!(r#"command = ["sh", "-c", '{script} && exec "$@"', "sh", "#);
    file("", "").replacen("command = [", &shell, 1)
}

/// Returns whether a connection has brought any bytes to a server.
fn was_written_to(server: &TcpListener) -> bool {
    server.set_nonblocking(true).unwrap();
    let mut connections = server.incoming().map_while(Result::ok);
    connections.any(|mut it| it.read(&mut [0]).is_ok_and(|bytes| bytes > 0))
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_client_with_a_fixed_address_reaches_nothing() {
    let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = server.local_addr().unwrap().to_string();
    let subject = file("", "").replace(
        r#""client", "{port}""#,
        &format!(r#""client", "{address}""#),
    );

    let refused = audit(&Place::new(), &subject, FLAGS).with(69);
    says(
        &refused.err,
        &[&format!("connection to {address} was refused"), "{port}"],
    );

    let taken = audit(&Place::new(), &subject, &format!("{FLAGS} --real-time")).with(69);
    says(&taken.err, &[&format!("already answers at {address}")]);
    assert!(!was_written_to(&server));
}

#[needs(shell, ptrace)]
#[test]
fn a_node_cannot_write_outside_its_folder() {
    // Worlds can change `/tmp`, because nobody else sees that.
    let outside = tempfile::tempdir_in("/var/tmp").unwrap();
    for (command, name) in [("mkdir", "folder"), ("echo >", "file")] {
        let path = outside.path().join(name);
        let subject = after(&format!("{command} {}", path.display()));

        let ended = audit(&Place::new(), &subject, FLAGS).with(69);
        says(
            &ended.err,
            &[
                &format!("write to {} was refused", path.display()),
                "{data}",
            ],
        );
        assert!(!path.exists());
    }
}

#[needs(shell, ptrace, python3)]
#[slow]
#[test]
fn a_refused_call_does_not_excuse_a_write_outside() {
    let outside = tempfile::tempdir_in("/var/tmp").unwrap();
    let path = outside.path().join("mine");
    for write in [
        "socket.socket(socket.AF_UNIX).bind(path)",
        "os.symlink('a', path)",
    ] {
        let script = format!(
            "import ctypes, os, socket\npath = {path:?}\nctypes.CDLL(None).syscall(425, 0, 0)\n{write}"
        );
        let place = Place::with("probe.py", script);

        let ended = audit(&place, &after("python3 {here}/probe.py"), FLAGS).with(69);
        says(&ended.err, &["Read-only file system", "`--real-time`"]);
        assert!(path.symlink_metadata().is_err());
    }
}

#[needs(shell, ptrace, python3)]
#[slow]
#[test]
fn a_crash_after_any_refused_call_is_no_violation() {
    for (name, number) in [("pidfd_open", 434), ("openat2", 437), ("fchmodat2", 452)] {
        let script = format!(
            "import ctypes, time\ntime.sleep(0.5)\nexit(-ctypes.CDLL(None).syscall({number}, 0, 0, 0, 0))"
        );
        let place = Place::with("probe.py", script);
        let subject = after(r#"{{ "$@" & }} && exec python3 {here}/probe.py"#);

        let ended = audit(&place, &subject, &format!("{FLAGS} --virtual-time"));
        ended.with(2).says(name);
    }
}

#[needs(shell, ptrace)]
#[test]
fn a_full_disk_is_no_reason_for_real_time() {
    let place = Place::with("subject.toml", file("", ""));
    let ended = super::run_limited(
        &place,
        "ulimit -f 1",
        &format!("audit subject.toml {FLAGS}"),
    );
    assert!(
        ended.code != Some(0) && !ended.err.contains("switching"),
        "{ended:?}"
    );
}

#[needs(shell, ptrace)]
#[test]
fn a_node_that_fails_for_its_own_reasons_stays_in_virtual_time() {
    let ended = audit(&Place::new(), &after("test $(uname -n) != world"), FLAGS).with(69);
    says(&ended.err, &["exited before its health check passed"]);
    assert!(!ended.err.contains("switching"), "{}", ended.err);
}

#[needs(shell, ptrace, python3)]
#[test]
fn a_refused_system_call_leads_to_real_time() {
    let place = Place::new();
    let script = "import ctypes, os\nif os.uname().nodename == 'world':\n    exit(-ctypes.CDLL(None).fanotify_init(0, 0))";
    place.write("probe.py", script);
    place.write("subject.toml", after("python3 {here}/probe.py"));

    let ended = place
        .run_until_decided(&format!("audit subject.toml -v {FLAGS}"))
        .with(0);
    says(&ended.out, &["real time (", "fanotify_init"]);
    assert!(
        place
            .path()
            .join("target/tribunal/virtual-time-logs/0/world.json")
            .exists()
    );
}
