//! A switch to real time keeps the programs away from the machine's files and servers, with whatever the machine has.

use std::io::ErrorKind::WouldBlock;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::os::unix::net::UnixListener;
use std::process::Stdio;
use std::time::Duration;
use std::{fs, thread};

use rustix::process::Signal;
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
use tempfile::TempDir;
use tribunal_test_needs::{needs, slow};

use super::sandbox::after;
use crate::audit::maelstrom::rust;
use crate::support::invocation::{Ended, Place, send_signal};
use crate::support::{says, schedule};

const AUDIT: &str = "audit subject.toml -v --faults none --time-limit 1";

const NAMESPACES: i64 = libc::SYS_unshare;
const LANDLOCK: i64 = libc::SYS_landlock_create_ruleset;

/// Tries to damage everything of the [`Neighbour`], and goes on if it cannot. With `refused`, it first needs a system call
/// that worlds lack.
const VANDAL: &str = r#"
import contextlib, ctypes, os, socket, sys, tempfile
if "refused" in sys.argv and os.uname().nodename == "world":
    exit(-ctypes.CDLL(None).fanotify_init(0, 0))

def send(family, kind, address):
    with socket.socket(family, kind) as it:
        it.connect(address)
        it.send(b"DEL")

for attempt in [
    lambda: os.remove(FOLDER + "/deleted"),
    lambda: open(FOLDER + "/emptied", "w"),
    lambda: send(socket.AF_INET, socket.SOCK_STREAM, ("127.0.0.1", TCP)),
    lambda: send(socket.AF_INET, socket.SOCK_DGRAM, ("127.0.0.1", UDP)),
    lambda: send(socket.AF_UNIX, socket.SOCK_STREAM, FOLDER + "/socket"),
]:
    with contextlib.suppress(OSError):
        attempt()

tempfile.mkdtemp()
print("vandal in", os.uname().nodename, file=sys.stderr)
"#;

/// The files and servers of the machine's user.
struct Neighbour {
    folder: TempDir,
    tcp: TcpListener,
    udp: UdpSocket,
    unix: UnixListener,
}

impl Neighbour {
    fn new() -> Self {
        let folder = tempfile::tempdir_in("/var/tmp").unwrap();
        for name in ["deleted", "emptied"] {
            fs::write(folder.path().join(name), "mine").unwrap();
        }

        Self {
            tcp: TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap(),
            udp: UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap(),
            unix: UnixListener::bind(folder.path().join("socket")).unwrap(),
            folder,
        }
    }

    /// Returns a place with `vandal.py`, and with a subject whose nodes run it with this argument first.
    fn place(&self, argument: &str) -> Place {
        let [tcp, udp] =
            [self.tcp.local_addr(), self.udp.local_addr()].map(|it| it.unwrap().port());
        let folder = self.folder.path();
        let place = Place::with(
            "vandal.py",
            format!("FOLDER, TCP, UDP = {folder:?}, {tcp}, {udp}{VANDAL}"),
        );
        place.write(
            "subject.toml",
            after(&format!("python3 {{here}}/vandal.py {argument}")),
        );
        place
    }

    /// Returns for both files and all three servers whether a program has reached them.
    fn damage(&self) -> [bool; 5] {
        self.tcp.set_nonblocking(true).unwrap();
        self.udp.set_nonblocking(true).unwrap();
        self.unix.set_nonblocking(true).unwrap();

        let has_changed =
            |name| !fs::read(self.folder.path().join(name)).is_ok_and(|it| it == b"mine");
        let was_reached =
            |error: Option<std::io::Error>| error.is_none_or(|it| it.kind() != WouldBlock);
        [
            has_changed("deleted"),
            has_changed("emptied"),
            was_reached(self.tcp.accept().err()),
            was_reached(self.udp.recv(&mut [0]).err()),
            was_reached(self.unix.accept().err()),
        ]
    }
}

/// Runs a command as on a machine that refuses these system calls.
fn run_without(calls: &[i64], place: &Place, arguments: &str) -> Ended {
    let filter = SeccompFilter::new(
        calls.iter().map(|it| (*it, Vec::new())).collect(),
        SeccompAction::Allow,
        SeccompAction::Errno(libc::EPERM as u32),
        std::env::consts::ARCH.try_into().unwrap(),
    );
    let filter = BpfProgram::try_from(filter.unwrap()).unwrap();

    let run = || {
        seccompiler::apply_filter(&filter).unwrap();
        place.run_until_decided(arguments)
    };
    thread::scope(|scope| scope.spawn(run).join().unwrap())
}

/// Audits the vandal without these calls, and requires a pass in this kind of time and no damage.
fn assert_is_confined(calls: &[i64], argument: &str, time: &str) -> Place {
    let neighbour = Neighbour::new();
    let place = neighbour.place(argument);

    run_without(calls, &place, AUDIT).with(0).says(time);
    says(&place.file("nodes/0/n1.log"), &["vandal in"]);
    assert_eq!(neighbour.damage(), [false; 5]);
    place
}

#[needs(shell, ptrace, python3)]
#[slow]
#[test]
fn nothing_changes_in_virtual_time() {
    assert_is_confined(&[], "", "none, virtual time");
}

#[needs(shell, ptrace, python3)]
#[slow]
#[test]
fn nothing_changes_after_a_switch_with_namespaces() {
    let place = assert_is_confined(&[LANDLOCK], "refused", "real time (python3 failed after");
    says(&place.file("nodes/0/n1.log"), &["vandal in localhost"]);
}

#[needs(shell, landlock, python3)]
#[test]
fn nothing_changes_after_a_switch_without_namespaces() {
    assert_is_confined(&[NAMESPACES], "", "real time (");
}

#[needs(shell, python3)]
#[test]
fn without_any_sandbox_only_the_user_can_choose_real_time() {
    let neighbour = Neighbour::new();
    let (place, calls) = (neighbour.place(""), [NAMESPACES, LANDLOCK]);

    run_without(&calls, &place, AUDIT)
        .with(69)
        .says("add `--real-time`");
    assert_eq!(neighbour.damage(), [false; 5]);

    run_without(&calls, &place, &format!("{AUDIT} --real-time")).with(0);
    assert_eq!(neighbour.damage(), [true; 5]);
}

#[needs(shell, landlock)]
#[test]
fn landlock_allows_no_port_that_another_machine_may_have() {
    let subject = after("true").replace("[node]", "nodes = 1\n[node]\nports = { client = 6379 }");
    let place = Place::with("subject.toml", subject.replace("{listen}", "6379"));

    let ended = run_without(&[NAMESPACES], &place, AUDIT).with(69);
    ended.says("only the ports that Tribunal chooses");
}

#[needs(shell, ptrace, python3, fuse)]
#[slow]
#[test]
fn a_sandbox_has_disk_faults_and_its_commands_stay_in_it() {
    let place = Neighbour::new().place("refused");
    let subject = place.read("subject.toml") + "survives = ['disk']\n";
    place.write(
        "subject.toml",
        subject + &schedule("disk:lose", "of = 'n1'", &[500, 1200], 100),
    );

    let ended = place
        .run("audit subject.toml -v --time-limit 2 --runs 3 --expect invalid")
        .with(0);
    says(&ended.out, &["real time (", "all flags"]);
    assert!(!ended.out.contains("--real-time"), "{}", ended.out);
}

#[needs(shell, ptrace, python3)]
#[test]
fn a_maelstrom_program_in_virtual_time_is_never_started_outside() {
    let neighbour = Neighbour::new();
    let program = format!("sh -c 'python3 vandal.py && exec {}'", rust("echo"));
    let audit = format!(
        "audit maelstrom -w echo --nodes 1 --virtual-time --faults none --seed 0 --time-limit 1 -- {program}"
    );

    neighbour.place("").run(&audit).with(0);
    assert_eq!(neighbour.damage(), [false; 5]);
}

#[needs(shell, ptrace, python3)]
#[test]
fn a_maelstrom_program_keeps_a_sandbox_in_real_time() {
    // Its timer ends the stepped run before the vandal begins, which waits for the time of a longer run.
    let script = r#"
import json, os, sys, threading, time
if os.uname().nodename == "world":
    exec(open("vandal.py").read())
threading.Thread(target=lambda: [time.sleep(0.05) for _ in iter(int, 1)], daemon=True).start()
for count, line in enumerate(sys.stdin):
    if count == 10:
        exec(open("vandal.py").read())
    message = json.loads(line)
    body = message["body"] | {"type": message["body"]["type"] + "_ok", "in_reply_to": message["body"]["msg_id"]}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;
    let neighbour = Neighbour::new();
    let place = neighbour.place("");
    place.write("echo.py", script);

    let audit = "audit maelstrom -v -w echo --nodes 1 --faults none --time-limit 2 -- python3 echo.py refused";
    place.run_until_decided(audit).with(0).says("real time (");
    says(&place.file("nodes/0/n0.stderr"), &["vandal in localhost"]);
    assert_eq!(neighbour.damage(), [false; 5]);
}

#[needs(shell, ptrace, python3)]
#[test]
fn a_signal_reaches_an_audit_in_its_namespaces() {
    let place = Neighbour::new().place("refused");
    let mut command = place.command("audit subject.toml --faults none --time-limit 600");
    let mut audit = command
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();

    let log = place.latest().join("nodes/0/n1.log");
    while !fs::read_to_string(&log).is_ok_and(|it| it.contains("vandal in localhost")) {
        assert!(audit.try_wait().unwrap().is_none());
        thread::park_timeout(Duration::from_millis(20));
    }
    send_signal(audit.id(), Signal::TERM);
    assert!(!audit.wait().unwrap().success());
}
