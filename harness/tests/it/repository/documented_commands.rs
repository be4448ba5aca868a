//! Starts every `tribunal` command that the documentation shows, and requires that none is a usage error.

use std::fs::{self, File};
use std::process::Stdio;
use std::thread;
use std::time::Duration;

use procfs::process::Process;
use tribunal_test_needs::slow;

use crate::repository::pages::{SERVERS, commands, pages, write_files};
use crate::support::invocation::Place;

/// Starts a command, and returns its output if the tool rejects it as a usage error. The tool checks its arguments
/// before it begins to work, so a command that keeps running is accepted and killed.
#[expect(
    clippy::disallowed_methods,
    reason = "a child cannot be waited for with a limit"
)]
fn usage_error(place: &Place, arguments: &str) -> Option<String> {
    let output = File::create(place.path().join("output")).unwrap();
    let mut command = place.command(arguments);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(output);
    // An audit then finds no server to start.
    command.env("PATH", "/nonexistent");
    let mut child = command.spawn().unwrap();
    let process = Process::new(child.id().try_into().unwrap()).unwrap();

    for _ in 0..1_000 {
        if let Some(status) = child.try_wait().unwrap() {
            return (status.code() == Some(64)).then(|| place.read("output"));
        }
        // Processor time does not depend on the load of the machine.
        if process.stat().unwrap().utime * 8 > procfs::ticks_per_second() {
            break;
        }
        thread::sleep(Duration::from_millis(5));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    None
}

#[slow]
#[test]
fn the_tool_accepts_every_command_of_the_pages() {
    let place = Place::new();
    for page in pages() {
        write_files(&fs::read_to_string(page).unwrap(), place.path());
    }
    write_files(SERVERS, place.path());
    place.write("FILE", place.read("history.edn"));
    let parameters = "[parameters]\nbug = \"none\"\n";
    place.write("subject.toml", place.read("subject.toml") + parameters);

    for wrong in [
        "simulate nonsense",
        "simulate raft --workload nope",
        "explore raft --bugs nope",
        "check FILE --model nope",
        "audit etcd --faults nope",
    ] {
        assert!(usage_error(&place, wrong).is_some(), "{wrong}");
    }

    let commands = commands();
    let commands = commands
        .iter()
        .filter_map(|line| line.strip_prefix("tribunal "))
        // A dependency in a `Cargo.toml` is not a command.
        .filter(|rest| !rest.starts_with("= "));
    let commands: Vec<_> = commands.collect();
    assert!(commands.len() > 100, "{}", commands.len());

    let rejected = commands.iter().filter_map(|command| {
        // A sentence may name a command without the arguments that it requires.
        let names = [
            "audit",
            "audit file",
            "audit maelstrom",
            "campaign",
            "check",
            "clean",
            "convert",
            "explore maelstrom",
            "generate",
            "logs",
            "replay",
            "shrink",
        ];
        // `init` would find the files of the pages in its way, and the others need a recorded audit.
        let lacks_context = [
            "init",
            "keep",
            "replay --quiet",
            "replay --nearby-runs",
            "replay -v",
            "replay --at",
            "replay --set",
        ]
        .iter()
        .any(|it| command.starts_with(it));
        // No test may connect to a database or a host of whoever runs it.
        let has_address = command.contains("://") || command.contains("--peers");
        let help = if names.contains(command) || lacks_context || has_address {
            " --help"
        } else {
            ""
        };
        let error = usage_error(&place, &format!("{command}{help}"))?;
        // These stand for the reader's own input, so they need not suit the command.
        let mut placeholders = ["FILE", "history.edn", "-"].iter();
        let blames_input = placeholders.any(|file| error.starts_with(&format!("error: {file}:")));
        (!blames_input).then(|| format!("tribunal {command}\n{error}"))
    });
    let rejected: Vec<_> = rejected.collect();
    assert!(rejected.is_empty(), "{}", rejected.join("\n"));
}
