//! `tribunal doctor`.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use tribunal_test_needs::slow;

use crate::support::invocation::{Ended, Place};

#[slow]
#[test]
fn a_sound_tool_on_a_sound_machine_passes() {
    let place = Place::new();
    let ended = place
        .run("doctor --out-dir .")
        .with(0)
        .says("RD1 violates read-index ");
    let [passed, missing, failed] = ["✓", "\n! ", "✗"].map(|mark| ended.out.matches(mark).count());
    assert_eq!([passed + missing, failed], [12, 0], "{ended:?}");
    let left = fs::read_dir(place.path()).unwrap().count();
    assert_eq!(left, 0, "the doctor leaves nothing behind");
}

#[slow]
#[test]
fn a_run_directory_that_cannot_be_written_is_named() {
    let ended = Place::with("file", "")
        .run("doctor --out-dir file")
        .with(74);
    let ended = ended.says("✗ run directory    cannot write to file");
    ended.says("what to do: choose another directory with --out-dir");
}

/// A replacement for `unshare` that behaves as under AppArmor's profile: the program itself has the rights of a
/// namespace's root, but the programs that it starts do not.
const POWERLESS: &str = r#"#!/bin/sh
while [ "$1" != -- ]; do options="$options $1"; shift; done
shift
exec /usr/bin/unshare $options -- setpriv --bounding-set=-all --inh-caps=-all -- "$@"
"#;

#[slow]
#[test]
fn a_namespace_without_powers_is_none() {
    let place = Place::with("unshare", POWERLESS);
    let unshare = place.path().join("unshare");
    fs::set_permissions(unshare, Permissions::from_mode(0o755)).unwrap();
    let path = std::env::var("PATH").unwrap_or_default();
    let path = format!("{}:{path}", place.path().display());
    let doctor = place.command("doctor").env("PATH", path).output();
    let ended = Ended::from(doctor.unwrap()).with(0);
    let ended =
        ended.says("! namespaces       unavailable, so audited nodes share the loopback address: ");
    ended.says("disk faults: no, ");
}

#[slow]
#[test]
fn virtual_time_is_not_ticked_off_if_its_probe_fails() {
    let place = Place::new();
    // The probe runs `true`.
    let doctor = place.command("doctor").env("PATH", place.path()).output();
    let ended = Ended::from(doctor.unwrap()).with(0);
    ended.says("! virtual time     unavailable");
}
