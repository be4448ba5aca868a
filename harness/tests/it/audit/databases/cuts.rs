//! Cuts a client's connection after each byte (on a push, each fifth) in either direction, from the login to the reply to `COMMIT`, and compares
//! the outcome that it reports with the data.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Child, Stdio};
use std::sync::Mutex;
use std::thread;

use serde_json::{Value, json};
use tribunal_test_needs::{needs, slow};
use tribunal_test_support::volume::stride;

use super::object_store::{Behaviour, ObjectStore};
use super::servers::{Server, command, wait_until};
use crate::support::invocation::Place;

/// More than any exchange has. Keys begin here, so that all have the same length.
const BYTES_MAX: usize = 4_000;

/// A process of the built-in client.
struct Client(Child, Place);

impl Client {
    fn start(url: &str, sql: &str, workload: &str, task: &str) -> Self {
        let place = Place::with(
            "a.toml",
            format!("node.command = ['true']\nclient.url = '{url}'\n[sql]\n{sql}"),
        );
        let options = json!({"task": task, "table": "t", "seed": 0, "isolation": "serializable", "number": 0});
        let mut command = command(
            &place,
            &format!("built-in-client a.toml {workload} --database '{options}'"),
        );
        Self(
            command
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .spawn()
                .unwrap(),
            place,
        )
    }

    fn create_table(url: &str, workload: &str) {
        let mut client = Self::start(url, "", workload, "Create");
        assert!(
            client.0.wait().unwrap().success(),
            "{}",
            client.1.read("a.toml")
        );
    }

    fn perform(&mut self, operation: &Value) -> Value {
        self.0
            .stdin
            .as_mut()
            .unwrap()
            .write_all(format!("{operation}\n").as_bytes())
            .unwrap();
        let line = BufReader::new(self.0.stdout.as_mut().unwrap())
            .lines()
            .next();
        serde_json::from_str(&line.unwrap().unwrap()).unwrap()
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.0.wait().unwrap();
    }
}

/// Forwards this many bytes of the next connection. Returns when the server has handled them and closed its end.
fn forward(listener: &TcpListener, port: u16, bytes: usize) {
    let client = listener.accept().unwrap().0;
    let server = TcpStream::connect(("127.0.0.1", port)).unwrap();
    client.set_nodelay(true).unwrap();
    let left = Mutex::new(bytes);

    // Each end may have been closed already.
    let cut = || {
        _ = (
            client.shutdown(Shutdown::Both),
            server.shutdown(Shutdown::Write),
        )
    };
    let copy = |mut from: &TcpStream, mut to: &TcpStream| {
        let mut buffer = [0; 4096];
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            let mut left = left.lock().unwrap();
            let count = count.min(*left);
            *left -= count;
            if to.write_all(&buffer[..count]).is_err() || *left == 0 {
                cut();
            }
        }
        cut();
    };
    thread::scope(|scope| {
        scope.spawn(|| copy(&client, &server));
        copy(&server, &client);
    });
}

/// Writes to a new key with each cut, until a write succeeds. `sql` has the replaced statements of the writer.
fn cut_everywhere(url: &str, port: u16, sql: &str, workload: &str) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let proxied = url.replace(
        &port.to_string(),
        &listener.local_addr().unwrap().port().to_string(),
    );
    Client::create_table(url, workload);
    let mut reader = Client::start(url, "", workload, "Operations");
    let mut writer = Client::start(&proxied, sql, workload, "Operations");

    let mut seen = BTreeSet::new();
    for bytes in (0..BYTES_MAX).step_by(stride()) {
        let [write, read, before, after] = operations(workload, BYTES_MAX + bytes);
        let outcome = thread::scope(|scope| {
            scope.spawn(|| forward(&listener, port, bytes));
            let outcome = writer.perform(&write);
            // The cut may lie beyond the exchange. Then only the end of the client closes the connection.
            if outcome["type"] == "ok" {
                writer.0.stdin = None;
            }
            outcome
        });

        let data = &reader.perform(&read)["value"];
        assert!(
            [&before, &after].contains(&data),
            "after {bytes} bytes: {data}"
        );
        seen.insert((outcome["type"].as_str().unwrap().to_owned(), *data == after));
        if outcome["type"] == "ok" {
            break;
        }
    }

    let mut allowed = vec![("info", false), ("info", true), ("ok", true)];
    // Each byte of S3 belongs to the request that commits.
    allowed.extend((!url.starts_with("s3")).then_some(("fail", false)));
    assert_eq!(
        seen,
        allowed
            .into_iter()
            .map(|(kind, has_effect)| (kind.to_owned(), has_effect))
            .collect()
    );
}

/// Returns a write, a read, and the results of that read before and after the write.
fn operations(workload: &str, key: usize) -> [Value; 4] {
    if workload == "kv" {
        return [
            json!({"f": "write", "key": key, "value": 1}),
            json!({"f": "read", "key": key}),
            Value::Null,
            json!(1),
        ];
    }
    let read = |result| json!([["r", key, result]]);
    [
        json!({"f": "txn", "value": [["append", key, 1], ["r", key, null], ["append", key, 2]]}),
        json!({"f": "txn", "value": read(Value::Null)}),
        read(Value::Null),
        read(json!([1, 2])),
    ]
}

#[needs(postgres)]
#[slow]
#[test]
fn postgres_outcomes_are_right_after_every_cut() {
    let server = Server::postgres();
    cut_everywhere(
        &(server.url("admin") + "?sslmode=disable"),
        server.port,
        "",
        "txn-list-append",
    );
}

#[needs(mariadb, namespaces)]
#[slow]
#[test]
fn mysql_outcomes_are_right_after_every_cut() {
    let server = Server::mariadb();
    cut_everywhere(&server.url("admin"), server.port, "", "txn-list-append");
    cut_everywhere(&server.url("admin"), server.port, "begin = ''", "kv");

    // Only Galera answers a commit with a deadlock, and then its other nodes may have committed.
    let deadlock = r#""SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213""#;
    for (statement, outcome) in [("begin", "fail"), ("commit", "info")] {
        let sql = format!("{statement} = {deadlock}");
        let mut client = Client::start(&server.url("admin"), &sql, "kv", "Operations");
        assert_eq!(client.perform(&operations("kv", 1)[0])["type"], outcome);
    }
}

#[test]
fn s3_outcomes_are_right_after_every_cut() {
    let store = ObjectStore::start(Behaviour::Correct);
    cut_everywhere(&store.url("app:secret"), store.port, "", "kv");
}

#[needs(postgres)]
#[slow]
#[test]
fn only_a_documented_rollback_makes_a_commit_fail() {
    let server = Server::postgres();
    let url = server.url("admin");
    Client::create_table(&url, "kv");
    let write = |sql: &str| {
        Client::start(&url, sql, "kv", "Operations").perform(&operations("kv", 1)[0])["type"]
            .clone()
    };

    for (code, outcome) in [
        ("40001", "fail"),
        ("40003", "info"),
        ("57P01", "info"),
        ("XX000", "info"),
    ] {
        assert_eq!(
            write(&format!(
                r#"commit = "DO $$ BEGIN RAISE SQLSTATE '{code}'; END $$""#
            )),
            outcome,
            "{code}"
        );
    }

    // A commit that stops waiting for its standby succeeds with a warning.
    server.psql("ALTER SYSTEM SET synchronous_standby_names = 'absent'");
    server.psql("SELECT pg_reload_conf()");
    thread::scope(|scope| {
        let cancel =
            "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
        let canceller = scope.spawn(|| wait_until(|| server.psql(cancel) == "t"));
        // Commits succeed until the server has applied the setting.
        wait_until(|| write("") == "info");
        canceller.join().unwrap();
    });
}
