//! A program's own assertions and conditions, and what can be done with its counterexample.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::Stdio;

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::Place;

const PROGRAM: &str = "-- python3 -S asserting.py";
const SEARCH: &str = "explore maelstrom -w lin-kv --nodes 1";
const TWO_WRITES: &str = "--client 'write x 1; write x 2; read x'";

fn place(mode: &str) -> Place {
    let place = Place::with("asserting.py", include_str!("asserting.py"));
    place.write("mode", mode);
    place
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn an_assertion_fails_a_search_and_an_audit() {
    place("broken").run_all(&format!(
        "1 {SEARCH} {TWO_WRITES} --timeouts 0 {PROGRAM} => assertion failed: the disk has the value
         1 replay -v => value = 2, writes = 2
         1 audit maelstrom -w lin-kv --nodes 1 --seed 0 {PROGRAM} => assertion failed: the disk has the value
         1 audit maelstrom -w lin-kv --nodes 1 --seed 0 --virtual-time {PROGRAM} => assertion failed"
    ));
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_condition_must_hold_and_gets_its_trace() {
    let search = format!("{SEARCH} --timeouts 0");
    place("fixed").run_all(&format!(
        "2 {search} --client 'write x 1' {PROGRAM} => “a value is overwritten” held in no visited state
         0 {search} {TWO_WRITES} --sometimes overwritten {PROGRAM} => shortest trace to “overwritten”: 7 steps
         0 {search} {TWO_WRITES} --sometimes '\"writes\": 1' {PROGRAM} => value = 1, writes = 1
         2 {search} {TWO_WRITES} --sometimes nonsense {PROGRAM} => held in no visited state"
    ));
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_program_that_stores_is_crashed_and_its_failure_can_be_kept() {
    let place = place("silent");
    place.run_all(&format!(
        "0 {SEARCH} {TWO_WRITES} --crashes 0 --budget 1h {PROGRAM}
         1 {SEARCH} {TWO_WRITES} --budget 1h {PROGRAM} => --crashes 1
         1 replay -v => \"last\": 4711
         0 keep
         1 replay tribunal-regressions.txt"
    ));
    assert!(
        place
            .read("target/tribunal/latest/explore.html")
            .contains("writes = 0")
    );

    place.write("mode", "fixed");
    place.run("replay tribunal-regressions.txt").with(0);
}

#[needs(python3, ptrace)]
#[test]
fn states_are_served_with_the_names_of_the_program() {
    let place = place("fixed");
    let mut command = place.command(&format!("{SEARCH} --serve 127.0.0.1:0 {PROGRAM}"));
    let mut server = command.stderr(Stdio::piped()).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(server.stderr.as_mut().unwrap())
        .read_line(&mut line)
        .unwrap();
    let address = line.split('/').nth(2).unwrap();

    let mut stream = TcpStream::connect(address).unwrap();
    write!(stream, "GET /.states/0 HTTP/1.0\r\nHost: {address}\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    server.kill().unwrap();
    server.wait().unwrap();

    for part in ["invoke n0 write x 1", r#"n0  {\"value\": 1"#, "<svg"] {
        assert!(answer.contains(part), "{part}: {answer}");
    }
}
