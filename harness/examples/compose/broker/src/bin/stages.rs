//! A bug that needs three rare conditions in a row. `ci/bench/sometimes.sh` measures how soon a search finds it.

use std::time::Duration;

use antithesis_sdk::prelude::*;

/// Each condition is tried ten times in a second, and holds once in this many tries.
const ONE_IN: u64 = 300;

fn wait_for_condition() {
    while !random::get_random().is_multiple_of(ONE_IN) {
        std::thread::sleep(Duration::from_millis(100));
    }
}

fn main() {
    let has_hints = std::env::args().any(|it| it == "sometimes");
    let log = |line: &str| {
        if std::env::args().any(|it| it == "log") {
            eprintln!("{line}");
        }
    };
    antithesis_init();

    wait_for_condition();
    assert_sometimes!(has_hints, "the first condition holds");
    log("first condition");
    wait_for_condition();
    assert_sometimes!(has_hints, "the second condition holds");
    log("second condition");
    wait_for_condition();
    assert_unreachable!("all three conditions hold");
    loop {
        std::thread::park();
    }
}
