//! Audits pass only what they have tested. Most tests have a broken subject that is easy to miss, and its correct twin.

mod assertions;
mod commands;
mod declarations;
mod defaults;
mod disks;
mod endings;
mod inputs;
mod interrupted;
mod jobs;
mod journal;
mod kept;
mod laws;
mod levels;
mod machine;
mod mapping;
mod members;
mod models;
mod obligations;
mod operations;
mod progress;
mod recovery;
mod self_test;
mod stakes;
mod world;

use std::process::Command;

use crate::support::invocation::Place;
use crate::support::schedule;

const SUBJECT: &str = include_str!("store.toml");

/// Returns a folder with the compiled store, and its subject file with some more lines.
pub(crate) fn store(more: &str) -> Place {
    let place = compiled("store", include_str!("store.c"));
    place.write("store.toml", format!("{SUBJECT}{more}"));
    place
}

/// Returns a schedule of power failures. With three keys, some read follows a loss before a write does.
fn power_failures() -> String {
    schedule("disk:lose", "", &[200, 500, 800, 1100, 1400], 50)
}

/// The arguments for a store with that schedule.
const POWER: &str = "store.toml --virtual-time --keys 3";

/// Requires that a store with that schedule loses a write in real time with the first flags, and none with the second.
#[track_caller]
fn loses_power_in_real_time(place: &Place, broken: &str, correct: &str) {
    let audit = "audit store.toml --real-time --keys 3 --time-limit 2 --clients 2";
    let until_found = format!("{audit} {broken} --runs 20 --expect invalid");
    place.run(&until_found).with(0).says("not linearizable");
    place
        .run_until_decided(&format!("{audit} {correct}"))
        .with(0);
}

/// Returns a folder with a program that is compiled from C.
fn compiled(name: &str, source: &str) -> Place {
    let file = format!("{name}.c");
    let place = Place::with(&file, source);
    let arguments = ["-static", "-pthread", "-Wall", "-o", name, &file];
    let compiled = Command::new("cc")
        .args(arguments)
        .current_dir(place.path())
        .status();
    assert!(compiled.unwrap().success());
    place
}

/// Runs short audits. Each line has an exit code, further arguments, and after `=>` a part of the output.
#[track_caller]
fn audits(place: &Place, arguments: &str, table: &str) {
    for line in table.lines() {
        let (code, rest) = line.trim().split_once(' ').unwrap();
        place.run_all(&format!(
            "{code} audit {arguments} --time-limit 2 --clients 2 --jobs 1 --shrink off {rest}"
        ));
    }
}
