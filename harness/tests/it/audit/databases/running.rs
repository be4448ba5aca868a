//! Audits of a SQL database that is already running.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use rustix::process::Signal;
use serde_json::json;
use tribunal_test_needs::{needs, slow};

use super::servers::{PASSWORD, Server, audit, command, free_port, wait_until};
use crate::support::invocation::{Ended, Place, send_signal};

const SHORT: &str = "--ops 150 --rate 100000 --clients 4";
const UNTIL_INVALID: &str = "--ops 400 --rate 100000 --runs 100 --expect invalid";
const WORKLOADS: &str =
    "txn-list-append,txn-rw-register,txn-phantoms,long-fork,append,kv,register,set,bank,queue";

fn with_password(server: &Server, user: &str) -> String {
    server.url(&format!("{user}:{PASSWORD}"))
}

fn passes_all_workloads(server: &Server) {
    audit(
        &Place::new(),
        &format!(
            "{} -w {WORKLOADS} --level serializable {SHORT}",
            server.url("admin")
        ),
    )
    .with(0)
    .says("no faults were injected")
    .says("ran at SERIALIZABLE; promised serializable; these runs satisfy strict-serializable")
    .says("VALID  serializable");
    assert_eq!(server.tables(), [""; 0]);
}

fn gives_one_clear_error(server: &Server) {
    let unreachable = server
        .url("admin")
        .replace(&server.port.to_string(), &free_port().to_string());
    for (url, remedy) in [
        (server.url("app:wrong"), "add the password to"),
        (server.url("admin") + "2", "create it, or name another one"),
        (
            with_password(server, "guest"),
            "must be allowed to create, use and drop tables",
        ),
        (unreachable, "Connection refused"),
    ] {
        let ended = audit(&Place::new(), &url).with(69).says(remedy);
        let lines = ended.err.lines().filter(|it| !it.starts_with("waiting"));
        assert_eq!(lines.count(), 1, "{ended:?}");
    }
    assert_eq!(server.tables(), [""; 0]);
}

#[needs(postgres)]
#[slow]
#[test]
fn postgres_is_serializable_but_repeatable_read_has_write_skew() {
    let (server, place) = (Server::postgres(), Place::new());
    passes_all_workloads(&server);

    let ended = audit(
        &place,
        &format!(
            "{} -w txn-list-append --level repeatable-read {UNTIL_INVALID} -v",
            with_password(&server, "app")
        ),
    )
    .with(0)
    .says("G2")
    .says("/* T1 */ BEGIN ISOLATION LEVEL REPEATABLE READ;")
    .says("/* T2 */ COMMIT;");
    assert_eq!(
        place.json("verdict.json")["conclusion"]["isolation"]["satisfied"],
        json!(["strong-snapshot-isolation"])
    );
    assert!(place.file("index.html").contains("/* T2 */ COMMIT;"));

    // At another level, a pass says nothing about the failure.
    place.run("keep").with(0);
    audit(
        &place,
        &format!("{} --runs 0 {SHORT}", with_password(&server, "app")),
    )
    .with(2)
    .says("--level repeatable-read");

    place.write("output", ended.out + &ended.err);
    let found = Command::new("grep")
        .args(["-rlF", PASSWORD])
        .arg(place.path())
        .output();
    Ended::from(found.unwrap()).with(1);
}

#[needs(mariadb, namespaces)]
#[slow]
#[test]
fn mariadb_is_serializable_but_read_committed_is_no_snapshot() {
    let server = Server::mariadb();
    passes_all_workloads(&server);
    gives_one_clear_error(&server);

    let place = Place::with(
        ".my.cnf",
        format!("[client]\nuser=app\npassword='{PASSWORD}'"),
    );
    let url = server.url("");
    audit(
        &place,
        &format!("{url} -w txn-list-append --isolation read-committed {SHORT}"),
    )
    .with(0)
    .says("promised read-committed");
    audit(
        &place,
        &format!("{url} --isolation read-committed --level snapshot-isolation {UNTIL_INVALID}"),
    )
    .with(0)
    .says("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED;");

    place.write(".my.cnf", place.read(".my.cnf") + "\nssl_mode=REQUIRED");
    audit(&place, &url).with(69).says("TLS");
}

#[needs(postgres)]
#[slow]
#[test]
fn postgres_logins_work_or_give_one_clear_error() {
    let server = Server::postgres();
    gives_one_clear_error(&server);

    let place = Place::with(".pgpass", format!("127.0.0.1:*:test:secure:{PASSWORD}\n"));
    std::fs::set_permissions(
        place.path().join(".pgpass"),
        PermissionsExt::from_mode(0o600),
    )
    .unwrap();
    std::fs::copy(server.file("server.crt"), place.path().join("ca.pem")).unwrap();
    let verified = server.url("secure") + "?sslmode=verify-full";
    audit(&place, &verified).with(69).says("certificate");

    place.write("empty.pem", "");
    audit(
        &place,
        &(server.url("secure") + "?sslmode=require&sslrootcert=empty.pem"),
    )
    .with(69)
    .says("certificate");

    for (name, value) in [("PGSSLMODE", "required"), ("PGCHANNELBINDING", "require")] {
        let mut asking = command(&place, &format!("audit {}", server.url("admin")));
        Ended::from(asking.env(name, value).output().unwrap())
            .with(69)
            .says(name);
    }

    // No server listens on that address.
    let mut trusting = command(
        &place,
        &format!("audit {verified}&sslrootcert=ca.pem -w kv {SHORT}"),
    );
    Ended::from(trusting.env("PGHOSTADDR", "127.0.0.2").output().unwrap()).with(0);
}

#[needs(postgres)]
#[slow]
#[test]
fn only_its_own_table_is_removed_even_after_a_signal() {
    let (server, place) = (Server::postgres(), Place::new());
    let others = ["tribunal", "tribunal_0123456789abcdef", "tribunal_run"];
    for name in others {
        server.psql(&format!("CREATE TABLE {name} AS SELECT 7"));
    }

    for signal in [Signal::INT, Signal::TERM, Signal::KILL] {
        let mut command = command(
            &place,
            &format!("audit {} --time-limit 10m --rate 50", server.url("admin")),
        );
        let mut audit = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        wait_until(|| server.tables() != others);
        send_signal(audit.id(), signal);
        audit.wait().unwrap();

        if signal == Signal::KILL {
            wait_until(|| server.tables() == others);
        }
        assert_eq!(server.tables(), others);
    }
    assert!(
        others
            .iter()
            .all(|name| server.psql(&format!("TABLE {name}")) == "7")
    );
}

#[needs(postgres)]
#[slow]
#[test]
fn replaced_statements_are_tried_and_used() {
    let server = Server::postgres();
    let run = |sql: &str, flags: &str| {
        let place = Place::with(
            "a.toml",
            format!("client.url = '{}'\n[sql]\n{sql}", server.url("admin")),
        );
        audit(&place, &format!("a.toml {flags}"))
    };

    run(
        "read_keys = 'SELECT id FROM {table} WHERE id <> 5'",
        &format!("-w set {SHORT}"),
    )
    .with(1)
    .says("WHERE id <> 5;");
    run(
        "read_keys = ['SELECT id FROM {table}', 'SELECT x FROM {table}']",
        "-w set",
    )
    .with(69)
    .says("(sql.read_keys) failed");
    run("", "-w txn-list-append --clients 1 --ops 50")
        .with(2)
        .says("no update overlapped another operation");

    run(
        "read = 'SELECT val FROM {table} WHERE id = {key} AND false'",
        &format!("-w long-fork {SHORT}"),
    )
    .with(1)
    .says("lost commit");

    let hanging = format!(
        "client = {{ url = '{}', timeout_ms = 200 }}\nsql.begin = 'BEGIN; SELECT pg_sleep(0.3)'",
        server.url("admin")
    );
    audit(&Place::with("a.toml", hanging), "a.toml -w set --ops 4")
        .with(2)
        .says("no operation succeeded in the last");

    // Some commits succeed with a warning, which makes their outcome unknown.
    let warning = "commit = 'DO $$ BEGIN IF random() < 0.2 THEN RAISE WARNING $w$no replication$w$; END IF; END $$; COMMIT'";
    run(warning, &format!("-w queue {SHORT}"))
        .with(0)
        .says("warning: no replication");

    let unclaimed = "cas = 'UPDATE {table} SET val = val WHERE id = {key}'";
    run(
        unclaimed,
        &format!("-w queue --isolation read-committed {SHORT}"),
    )
    .with(1)
    .says("both claimed element");

    // This replica is stuck at the opening balances, which is consistent, but proves nothing.
    let stuck = format!(
        "client.url = '{0}'\nclient.replica = '{0}'\nsql.read_balances = 'SELECT id, 100 FROM {{table}}'",
        server.url("admin")
    );
    let bank = |file: &str| {
        audit(
            &Place::with("a.toml", file),
            &format!("a.toml -w bank {SHORT}"),
        )
    };
    bank(&stuck).with(2).says("no replica returned new data");
    bank(&stuck.replace("100 FROM", "val FROM"))
        .with(0)
        .says("only the total");
    bank(&stuck.replace("100 FROM", "99 FROM")).with(1);
    assert_eq!(server.tables(), [""; 0]);
}

#[needs(postgres)]
#[slow]
#[test]
fn promises_beyond_the_level_are_checked() {
    let server = Server::postgres();
    let run = |sql: &str| {
        let place = Place::with(
            "a.toml",
            format!("client.url = '{}'\n[sql]\n{sql}", server.url("admin")),
        );
        audit(
            &place,
            &format!("a.toml -w txn-list-append --level read-committed {SHORT}"),
        )
        .with(1)
    };

    run("commit = 'DO $$ BEGIN IF (SELECT count(*) > 2 FROM {table}) AND random() < 0.3 THEN RAISE data_corrupted; END IF; END $$; COMMIT'")
        .says("the database reported corrupt data");
    run("commit = 'DO $$ BEGIN IF (SELECT count(*) > 2 FROM {table}) AND random() < 0.3 THEN RAISE WARNING $w$page verification failed$w$ USING ERRCODE = $w$XX001$w$; END IF; END $$; COMMIT'")
        .says("corrupt data: warning: page verification failed");
    run("read = 'SELECT val FROM {table}, generate_series(1, 1 + length(val) / 20) WHERE id = {key}'")
        .says("duplicate rows")
        .says("/* T1 */ SELECT");
}

#[needs(postgres)]
#[slow]
#[test]
fn phantoms_are_found_below_serializable() {
    let server = Server::postgres();

    for levels in [
        "read-committed --level snapshot-isolation",
        "repeatable-read --level serializable",
    ] {
        audit(
            &Place::new(),
            &format!(
                "{} -w txn-phantoms --isolation {levels} --ops 300 --rate 100000 --runs 100 --expect invalid",
                server.url("admin")
            ),
        )
        .with(0)
        .says("Tribunal ran this script");
    }
}

#[needs(postgres)]
#[slow]
#[test]
fn a_transaction_that_confirms_a_read_writes_without_a_search() {
    let (server, place) = (Server::postgres(), Place::new());
    let flags = "-w txn-rw-register --level snapshot-isolation --seed 1 --ops 600 --rate 100000";
    audit(&place, &format!("{} {flags}", server.url("admin"))).with(0);

    let log = place.file("nodes/1/statements.txt");
    let mut transactions = BTreeMap::<&str, String>::new();
    for (id, statement) in log.lines().filter_map(|line| line.split_once(' ')) {
        *transactions.entry(id).or_default() += statement;
    }

    let (confirming, others): (Vec<_>, Vec<_>) = transactions
        .into_values()
        .partition(|sql| sql.contains("ON CONFLICT (id, val)"));
    let searches = |sql: &String| sql.contains("UPDATE tribunal") || sql.contains("DELETE FROM");
    assert!(confirming.iter().any(|sql| sql.contains("DO UPDATE")));
    assert!(!confirming.iter().any(searches));
    assert!(others.iter().any(searches));
}
