//! An answer is never lost, even if the reader closes the pipe, the disk is full, or another file cannot be written.

use std::fs::File;
use std::net::{Ipv4Addr, TcpListener};
use std::process::Stdio;

use crate::support::invocation::{Ended, Place};

/// Returns a place with a history that contradicts a register.
fn place() -> Place {
    let history = "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"value\":null}\n\
                   {\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":7}\n";
    Place::with("bad.jsonl", history)
}

/// Commands that find something wrong.
const INVALID: [&str; 5] = [
    "check bad.jsonl --model register",
    "check bad.jsonl bad.jsonl --model register --message-format json",
    "replay S-R5-3-RF4 -v",
    "simulate --runtime plain --properties none --bugs RD1 --seeds 0..40 --shrink off",
    "explore raft --bugs RF1 --terms 2 --timeouts any --grain exchanges --set pre_vote=false --client 'write x 1'",
];

/// Runs a command whose output is no longer read.
fn unread(place: &Place, command: &str, stdout: Stdio) -> Ended {
    let mut command = place.command(command);
    let command = command.stdout(stdout).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    drop(child.stdout.take());
    child.wait_with_output().unwrap().into()
}

#[test]
fn a_verdict_outlives_its_reader() {
    let place = place();
    for command in INVALID {
        let ended = unread(&place, command, Stdio::piped()).with(1);
        assert!(!ended.err.contains("error"), "{command}\n{}", ended.err);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_verdict_outlives_a_full_disk() {
    let place = place();
    for command in INVALID {
        let full = File::options().write(true).open("/dev/full").unwrap();
        let why = "warning: cannot write to standard output (No space left on device";
        unread(&place, command, full.into()).with(1).says(why);
    }
}

#[test]
fn an_output_that_cannot_be_written_is_an_error_but_hides_no_verdict() {
    let place = place();
    let check = "check bad.jsonl --model register";
    let small = "explore raft --terms 1 --timeouts 1 --grain exchanges";
    for (command, code, answer) in [
        (format!("{check} --html no/folder.html"), 1, "✗ INVALID"),
        (format!("{check} --junit no/folder.xml"), 1, "✗ INVALID"),
        (
            format!("{check} --expect invalid --html no/folder.html"),
            74,
            "✗ INVALID",
        ),
        (
            "replay S-R5-3-RF4 --html no/folder.html".to_owned(),
            1,
            "✗ INVALID",
        ),
        (
            format!("{} --expect invalid -o bad.jsonl/trace", INVALID[4]),
            74,
            "✗ INVALID",
        ),
        (format!("{small} --junit no/folder.xml"), 74, "✓ VALID"),
    ] {
        let ended = place.run(&command).with(code);
        assert!(ended.err.contains("error: cannot "), "{}", ended.err);
        assert!(ended.out.starts_with(answer), "{}", ended.out);
    }
}

#[test]
fn a_port_in_use_is_told() {
    let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = taken.local_addr().unwrap();
    let command = format!("explore two_phase_commit --serve {address}");
    let why = format!("cannot listen on {address}: Address already in use");
    Place::new().run(&command).with(69).says(&why);
}
