//! Assertions arrive however their file is written, and test commands wait for the setup.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use tribunal_test_needs::{needs, slow};

use super::{audits, store};
use crate::support::invocation::Place;

/// Gives a place a template with one driver, in which `say true` prints an assertion and `$out` is its file.
fn set_driver(place: &Place, script: &str) {
    let prelude = r#"#!/bin/sh
        out=$ANTITHESIS_SDK_LOCAL_OUTPUT
        say() { printf '{"antithesis_assert": {"assert_type": "always", "message": "m", "condition": %5s}}\n' $1; }"#;
    let driver = place.path().join("template/serial_driver_check");
    fs::create_dir_all(driver.parent().unwrap()).unwrap();
    fs::write(&driver, format!("{prelude}\n{script}\n")).unwrap();
    fs::set_permissions(driver, Permissions::from_mode(0o755)).unwrap();
}

fn failed_assertions_arrive(time: &str) {
    let place = store("[template]\nfolder = 'template'\nrate = 10");
    for (script, expected) in [
        ("say true > $out", "0 => VALID"),
        (
            "if mkdir ran; then say true; else say false; fi > $out",
            "1 => assertion failed",
        ),
        ("rm $out; say false >> $out", "1 => assertion failed"),
        (
            "say false > $out.new; mv $out.new $out",
            "1 => assertion failed",
        ),
        ("say false > copy; cp copy $out", "1 => assertion failed"),
    ] {
        set_driver(&place, script);
        audits(
            &place,
            &format!("store.toml --workload none --faults none {time}"),
            expected,
        );
    }
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_failed_assertion_arrives_in_virtual_time() {
    failed_assertions_arrive("--virtual-time");
}

#[needs(cc, shell)]
#[test]
fn a_failed_assertion_arrives_in_real_time() {
    failed_assertions_arrive("--real-time");
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_slow_setup_is_not_a_bug() {
    let place = Place::with("setup.yaml", include_str!("setup.yaml"));
    fs::create_dir(place.path().join("root")).unwrap();
    set_driver(&place, "test -e /ready");
    audits(
        &place,
        "setup.yaml --faults none",
        "0 --set delay=40
         2 --set delay=70 => raise template.timeout_ms",
    );
}
