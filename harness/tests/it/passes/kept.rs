//! A kept failure always runs, and an accepted one excuses only itself.

use tribunal_test_needs::{needs, slow};

use super::store;
use crate::support::invocation::Place;

const FILE: &str = "tribunal-regressions.txt";
const LEDGER: &str = include_str!("kept/ledger.toml");
const PROFILE: &str = "[profile.default]
virtual-time = true
time-limit = '2s'
rate = 10
clients = 2
jobs = 1
shrink = 'off'
nearby-runs = 1";

/// Returns a folder in which an audit has found that a kill of the indexer loses one number.
fn ledger() -> Place {
    let place = Place::with("tribunal.toml", PROFILE);
    place.write("ledger.py", include_str!("kept/ledger.py"));
    place.write("complete.py", include_str!("kept/complete.py"));
    schedule(&place, &[("kill", "indexer")]);
    place.run("audit ledger.toml --seed 0").with(1);
    place
}

/// Schedules these faults of groups, one after another.
fn schedule(place: &Place, faults: &[(&str, &str)]) {
    let rounds = (0..).zip(faults).map(|(index, (fault, group))| {
        let at_ms = 800 + 500 * index;
        format!(
            "[[schedule]]\nfault = '{fault}'\nof = '{group}'\nat = '{at_ms}ms'\nfor = '100ms'\n"
        )
    });
    place.write(
        "ledger.toml",
        LEDGER.to_owned() + &String::from_iter(rounds),
    );
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn an_accepted_failure_excuses_the_same_fault_of_the_same_group_and_no_larger_damage() {
    let place = ledger();
    place.run("keep --accept reindexed").with(0);
    let entry = place.read(FILE);
    assert!(
        entry.contains("needs restart of indexer\n  damage 1\n"),
        "{entry}"
    );

    let kill = ("kill", "indexer");
    for (faults, flags, code, answer) in [
        (&[kill, kill][..], "", 0, "apart from 1 known failure"),
        (&[kill], "--set lose=3", 1, "exceeds the accepted 1"),
        (&[("stop", "indexer")], "", 1, "is missing"),
        (&[kill, ("kill", "archiver")], "", 1, "is missing"),
        (&[kill], "--set style=terse", 2, "cannot look past"),
    ] {
        schedule(&place, faults);
        let ended = place.run(&format!("audit ledger.toml --seed 0 {flags}"));
        ended.with(code).says(answer);
    }

    // From the restart on, the ledger acknowledges numbers without storing them.
    place.write(FILE, entry.replace("damage 1", "damage 99"));
    let stuck = place
        .read("ledger.py")
        .replace("del numbers[-int(path[1:]) :]", "os.mkdir('stuck')")
        .replace(
            "numbers.append",
            "os.path.exists('stuck') or numbers.append",
        );
    place.write("ledger.py", stuck);
    place.run_all("0 audit ledger.toml --seed 0 => may not have recovered");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_kept_failure_follows_a_new_name_a_new_service_and_other_clients() {
    let place = ledger();
    let kept = place.run("keep").with(0);
    assert!(!kept.err.contains("the entry"), "{kept:?}");

    std::fs::remove_file(place.path().join("ledger.toml")).unwrap();
    let proxy = "[group.proxy]\ncommand = ['sleep', '1000']\n[group.ledger]";
    place.write("app.toml", LEDGER.replace("[group.ledger]", proxy));
    place.run_all(
        "1 audit app.toml --runs 0 --clients 1 => still fails
        0 audit app.toml --runs 0 --clients 3 --faults kill --set lose=0 => no longer fails
        0 audit app.toml --seeds 0..1 --faults none => skipped, because it needs the fault",
    );

    let (before, indexer) = LEDGER.split_once("[group.indexer]").unwrap();
    let (_, after) = indexer.split_once("\n\n").unwrap();
    place.write("app.toml", format!("{before}{after}"));
    place.run_all("2 audit app.toml --runs 0 => the node n1 of `indexer`");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn keeping_a_failure_says_if_its_entry_does_not_fail() {
    let place = ledger();
    place.write(
        "ledger.toml",
        place.read("ledger.toml").replace("\"1\"", "\"0\""),
    );
    let kept = place.run("keep").with(0);
    assert!(kept.err.contains("the entry does not fail"), "{kept:?}");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_replay_with_new_files_beside_the_program_has_a_verdict_and_a_timeline() {
    let place = ledger();
    let program = place.read("ledger.py");
    let listing = "for name in os.listdir(os.path.dirname(__file__)):\n    print('saw', name, flush=True)\nif sys.argv";
    place.write("ledger.py", program.replace("if sys.argv", listing));
    place.run("audit ledger.toml --seed 0").with(1);

    place.write("notes.txt", "");
    place.run_all(
        "1 replay target/tribunal/latest --out-dir again => still fails
        0 logs again/latest => saw notes.txt",
    );
}

/// Returns the store with an entry that has these further lines.
fn store_with_entry(more: &str, lines: &str) -> Place {
    let place = store(more);
    let entry = "0 store.toml\nfailure a1\nviolates linearizability\nsymptom lost write";
    place.write(FILE, format!("{entry}\n{lines}"));
    place
}

#[needs(cc)]
#[slow]
#[test]
fn a_run_in_real_time_must_have_had_the_accepted_faults() {
    let kills = crate::support::schedule("kill", "", &[400, 900], 100);
    let audit = |needs: &str, flags: &str| {
        let place = store_with_entry(&kills, &format!("accepted cache\nneeds {needs}"));
        place.run_until_decided(&format!(
            "audit store.toml --real-time --network loopback --time-limit 1.5 --keys 3 --set how=none {flags}"
        ))
    };

    // Each waits for seconds to see that the write stays lost.
    std::thread::scope(|scope| {
        scope.spawn(|| audit("power-failure", "--runs 20 --expect invalid").with(0));
        audit("restart", "").with(0);
    });
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn nearby_runs_do_not_stand_in_for_an_exact_run_without_a_verdict() {
    let checker = r#"
[checker.long]
command = ["sh", "-c", '[ $(wc -l) -gt 60 ] && cat {here}/valid.json']"#;
    let script = r#"needs no fault
at 0.1 call [0,"write","x",1]
at 0.5 call [0,"read","x",null]"#;

    for (checker, code) in [(checker, 2), ("", 0)] {
        let place = store_with_entry(checker, script);
        place.write("valid.json", r#"{"valid": true}"#);
        place
            .run("audit store.toml --virtual-time --runs 0 --nearby-runs 3")
            .with(code);
    }

    // Nor does a valid seed, even if the failure is accepted.
    let place = store_with_entry(checker, &format!("accepted known\n{script}"));
    place.write("valid.json", r#"{"valid": true}"#);
    place.run_all("2 audit store.toml --virtual-time --faults none --time-limit 1 --seeds 0..1 --nearby-runs 1 => a1 has no verdict");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_kept_write_follows_the_leader_to_another_node() {
    let server = "import socket, sys
for peer, _ in iter(socket.create_server(('127.0.0.1', int(sys.argv[1]))).accept, None):
    peer.recv(99)
    peer.sendall(b'OK\\n' if sys.argv[2] == sys.argv[3] else b'ERR not leader\\n')";
    let subject = r#"parameters.leader = "n2"
node.command = ["python3", "-S", "{here}/server.py", "{listen}", "{node}", "{leader}"]
client = { tcp = "{host}:{port}", definite = ["not leader"] }
operation.write.request = ["SET {key} {value}"]
operation.read.request = ["GET {key}"]"#;
    let entry = r#"0 store.toml
failure a1
violates linearizability
needs no fault
at 0.1 call [0,"write","x",1]"#;

    let place = Place::with("server.py", server);
    place.write("store.toml", subject);
    place.write(FILE, entry);
    let audit = "audit store.toml --virtual-time --runs 0 --nearby-runs 3";
    place.run_all(&format!(
        "0 {audit}
         2 {audit} --set leader=none => a1 has no verdict"
    ));
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_kept_failure_waits_for_a_slow_start() {
    let server = "import socket, sys, time
ready, data = time.time() + 8, {}
for peer, _ in iter(socket.create_server(('127.0.0.1', int(sys.argv[1]))).accept, None):
    words = peer.recv(99).split()
    if time.time() < ready:
        peer.sendall(b'ERR not ready\\n')
    elif words[2:]:
        if sys.argv[2] == 'yes': data[words[1]] = words[2]
        peer.sendall(b'OK\\n')
    elif words:
        peer.sendall(data.get(words[1], b'null') + b'\\n')
    peer.close()";
    let subject = r#"nodes = 1
parameters.stores = "yes"
node.command = ["python3", "-S", "{here}/server.py", "{listen}", "{stores}"]
client = { tcp = "{host}:{port}", definite = ["not ready"] }
operation.write.request = ["SET {key} {value}"]
operation.read.request = ["GET {key}"]"#;
    let entry = r#"0 store.toml
failure a1
violates linearizability
symptom stale or inconsistent result
needs no fault
at 0.1 call [0,"write","x",1]
at 0.2 call [0,"read","x",null]"#;

    let place = Place::with("server.py", server);
    place.write("store.toml", subject);
    place.write(FILE, entry);
    let audit = "audit store.toml --virtual-time --runs 0 --nearby-runs 1 --shrink off";
    place.run_all(&format!(
        "0 {audit} => no longer fails
         1 {audit} --set stores=no => still fails"
    ));
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_search_does_not_repeat_a_warm_up_that_ends_its_run() {
    let place = store("");
    let short_lived = r#"["timeout", "1", "{here}/store""#;
    let subject = place.read("store.toml");
    place.write(
        "store.toml",
        subject.replace(r#"["{here}/store""#, short_lived),
    );

    let flags =
        "--virtual-time --faults pause --runs 4 --budget 10m --shrink off --message-format json";
    let events = place.run(&format!("audit store.toml {flags}")).json();
    let runs = events.iter().filter(|it| it["event"] == "run");
    let digests: std::collections::BTreeSet<_> = runs.map(|it| it["digest"].to_string()).collect();
    assert_eq!(digests.len(), 4);
}
