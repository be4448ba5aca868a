//! Audits pass only what they have tested. Most tests have a broken subject that is easy to miss, and its correct twin.

mod assertions;
mod commands;
mod declarations;
mod disks;
mod endings;
mod inputs;
mod interrupted;
mod jobs;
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
mod world;

use std::process::Command;

use crate::support::invocation::Place;

const SUBJECT: &str = include_str!("store.toml");

/// Returns a folder with the compiled store, and its subject file with some more lines.
pub(crate) fn store(more: &str) -> Place {
    let place = compiled("store", include_str!("store.c"));
    place.write("store.toml", format!("{SUBJECT}{more}"));
    place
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
