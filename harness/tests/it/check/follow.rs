//! `tribunal check --follow` with pipes that end and files that grow.

use std::fs::OpenOptions;
use std::io::Write;
use std::process::{Child, Stdio};

use crate::check::command::{READ_1, READ_2, WRITE};
use crate::support::invocation::{Ended, Place};

fn following(place: &Place, arguments: &str) -> Child {
    let mut command = place.command(&format!("check --model register --follow {arguments}"));
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    command.stderr(Stdio::piped()).spawn().unwrap()
}

fn ended(child: Child) -> Ended {
    child.wait_with_output().unwrap().into()
}

/// Passes a text through a pipe that is then closed. Returns the result.
fn piped(text: &str, flags: &str) -> Ended {
    let mut child = following(&Place::new(), &format!("- {flags}"));
    let mut pipe = child.stdin.take().unwrap();
    pipe.write_all(text.as_bytes()).unwrap();
    drop(pipe);
    ended(child)
}

#[test]
fn a_pipe_is_judged_when_it_ends() {
    let valid = piped(&[WRITE, READ_1].concat(), "").with(0);
    valid.says("✓ VALID  linearizable");
    let wrong = [WRITE, READ_2].concat();
    let sentence = "no linearization includes client 1's read → 2, which returned in line 4";
    piped(&wrong, "").with(1).says(sentence);
    let line = &piped(&wrong, "--message-format json").json()[0];
    assert_eq!(line["tribunal"], "follow");
    assert_eq!(line["answer"], "invalid");
    assert_eq!(line["violation"]["line"], 4);
}

#[test]
fn a_violation_ends_it_though_the_pipe_stays_open() {
    let mut child = following(&Place::new(), "- -q");
    let mut pipe = child.stdin.take().unwrap();
    // An operation stays in flight, and no more events arrive.
    let open = r#"{"process":7,"type":"invoke","f":"write","value":7}"#;
    write!(pipe, "{open}\n{WRITE}{READ_2}").unwrap();
    ended(child).with(1);
    drop(pipe);
}

#[test]
fn a_file_is_followed_while_it_grows() {
    let place = Place::with("growing.jsonl", WRITE);
    let child = following(&place, "growing.jsonl --html page.html -q");
    let path = place.path().join("growing.jsonl");
    // A line that arrives in two parts is still one line.
    for text in [READ_1, &READ_2[..55], &READ_2[55..]] {
        let file = OpenOptions::new().append(true).open(&path);
        file.unwrap().write_all(text.as_bytes()).unwrap();
    }
    // The file was judged again up to that event, with the same evidence as for a whole file.
    ended(child)
        .with(1)
        .says("read observed 2, which no client wrote");
    assert!(place.read("page.html").contains("\"impossible\":true"));
}

#[test]
fn it_ends_when_nothing_comes() {
    let place = Place::with("growing.jsonl", [WRITE, READ_1].concat());
    let child = following(&place, "growing.jsonl --follow-idle 300ms");
    assert!(ended(child).with(0).out.starts_with("✓ VALID"));
}

#[test]
fn a_long_history_is_followed_to_where_it_is_wrong() {
    let place = Place::new();
    let shape = "--ops 20000 --keys 20 --model kv --crashed 10 --invalid late";
    place.run_all(&format!(
        "0 generate -q -o history.jsonl {shape}
         1 check history.jsonl --model kv --follow -q => observed -1, which no client wrote"
    ));
}

#[test]
fn what_cannot_be_followed_is_said() {
    piped(&[WRITE, "{\n"].concat(), "").with(64).says("line 3");
    let twice = piped(&WRITE.replace("\"ok\"", "\"invoke\""), "").with(64);
    twice.says("line 2: client 0 invokes");
    Place::new().run_all(
        "64 check - --model set --follow => checks only complete histories
         64 check a b --model kv --follow",
    );
}
