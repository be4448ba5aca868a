//! Input beyond a stated limit is refused, with little memory and time.

use tribunal_test_needs::{needs, slow};

use super::run_limited;
use crate::audit::file::file;
use crate::support::invocation::Place;

/// A gigabyte of address space, and ten seconds of processor time.
const CAPS: &str = "ulimit -v 1000000; ulimit -t 10";

#[needs(shell)]
#[test]
fn absurd_flags_are_refused() {
    let place = Place::with("subject.toml", file("", ""));
    for (command, flags) in [
        (
            "audit subject.toml",
            "keys clients jobs rate max-txn-length time-limit run-timeout budget",
        ),
        (
            "audit maelstrom -w echo --bin true",
            "keys clients jobs rate fault-interval node-timeout",
        ),
        (
            "simulate",
            "ops keys clients jobs rate max-txn-length run-timeout",
        ),
        ("campaign run night", "jobs shards"),
        ("generate", "keys clients"),
        ("explore raft", "jobs budget deep-states"),
    ] {
        for flag in flags.split(' ') {
            let ended = run_limited(&place, CAPS, &format!("{command} --{flag} 4000000000"));
            ended.with(64).says(&format!("--{flag}"));
        }
    }
    run_limited(&place, CAPS, "audit subject.toml --clients 101n")
        .with(64)
        .says("at most 100n");
}

#[needs(shell)]
#[slow]
#[test]
fn the_largest_counts_work() {
    let place = Place::new();
    for command in [
        "generate --keys 1000000 --clients 1000000 -m kv --ops 10",
        "simulate --runtime plain -j1 --seed 0 --keys 1000000 --clients 1000 --fail-on invalid",
    ] {
        run_limited(&place, "ulimit -v 4000000; ulimit -t 60", command).with(0);
    }
}

#[needs(shell)]
#[slow]
#[test]
fn absurd_files_are_refused() {
    let nested = |depth| "{all as ".repeat(depth) + "NODE" + &"}".repeat(depth);
    let with_argument = |text: &str| file("", "").replacen("{listen}", text, 1);
    let forever = i64::MAX;

    for (text, limit) in [
        (with_argument(&nested(20_000)), "nested more than 100 deep"),
        (with_argument(&nested(9)), "more than 4,096 items"),
        (
            with_argument(&format!("{{{}1}}", "1+".repeat(1_000))),
            "more than 100 operators",
        ),
        (
            with_argument(&format!("{{all as {}}}", "NODE ".repeat(5_000))),
            "longer than 16 KiB",
        ),
        (
            with_argument(&nested(2).repeat(10_000)),
            "expand to more than 1 MiB",
        ),
        (
            file("", "").replace("= 1000", &format!("= {forever}")),
            "timeout_ms must be at most",
        ),
        (
            file("", "").replace("settle_ms = 100", &format!("settle_ms = {forever}")),
            "settle_ms must be at most",
        ),
        (
            file("", "").replace("600]", &format!("{forever}]")),
            "last_ms must be at most",
        ),
        (
            file("", "") + "[[schedule]]\nfault = 'kill'\nat = '25h'\nfor = '1s'",
            "at most 24h",
        ),
    ] {
        let place = Place::with("subject.toml", text);
        run_limited(&place, CAPS, "audit subject.toml --nodes 16")
            .with(64)
            .says(limit);
    }
    run_limited(&Place::new(), CAPS, "audit /dev/zero")
        .with(74)
        .says("at most 16 MiB");

    let link = |index| format!("[profile.p{index}]\ninherits = 'p{}'\n", index + 1);
    let place = Place::with("tribunal.toml", String::from_iter((0..100_000).map(link)));
    run_limited(&place, CAPS, "simulate --profile p0")
        .with(64)
        .says("more than 100 others");
}
