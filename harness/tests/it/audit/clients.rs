//! The clients that come with the program, and answers that are in their servers' documentation but that real servers
//! rarely give.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;

use serde_json::{Value, json};
use tribunal_test_needs::needs;

/// Runs a client of the examples with these operations, and returns its results.
fn results(client: &str, arguments: &[String], operations: &[Value]) -> Vec<Value> {
    let subjects = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/subjects");
    let mut client = Command::new("python3")
        .arg("-B")
        .arg(subjects.join(client))
        .args(arguments)
        .env("PYTHONPATH", subjects)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("Python 3 is here");
    let mut stdin = client.stdin.take().unwrap();
    for operation in operations {
        writeln!(stdin, "{operation}").unwrap();
    }
    drop(stdin);
    let output = client.wait_with_output().unwrap();
    let lines = String::from_utf8(output.stdout).unwrap();
    let lines = lines
        .lines()
        .map(|line| serde_json::from_str(line).unwrap());
    lines.collect()
}

/// Answers every request of a NATS client with the same error.
fn refuse(stream: &TcpStream, error: &Value) -> Option<()> {
    let (mut lines, mut stream) = (BufReader::new(stream), stream);
    stream.write_all(b"INFO {}\r\n").ok()?;
    loop {
        let mut line = String::new();
        lines.read_line(&mut line).ok().filter(|read| *read > 0)?;
        let words: Vec<_> = line.split_whitespace().collect();
        let ["PUB", _, inbox, length] = *words else {
            continue;
        };
        let mut body = vec![0; length.parse::<usize>().ok()? + 2];
        lines.read_exact(&mut body).ok()?;
        let answer = json!({ "error": error }).to_string();
        write!(stream, "MSG {inbox} 1 {}\r\n{answer}\r\n", answer.len()).ok()?;
    }
}

#[needs(python3)]
#[test]
fn a_stream_that_is_gone_is_not_one_without_messages() {
    for (code, text, ending) in [
        (
            10_037,
            "no message found",
            json!({"type": "ok", "value": {"0": []}}),
        ),
        (10_059, "stream not found", json!("fail")),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let error = json!({"code": 404, "err_code": code, "description": text});
        thread::spawn(move || refuse(&listener.accept().unwrap().0, &error));
        let poll = json!({"f": "poll", "value": {"0": 1}});
        let ended = results("nats/client.py", &[address, "0".to_owned()], &[poll]);
        assert!(
            ended[0] == ending || ended[0]["type"] == ending,
            "{ended:?}"
        );
    }
}
