//! A node that returns to a checkpoint behaves like one that was started anew.

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::Place;

const SEARCH: &str = "explore maelstrom -w lin-kv --nodes 1 --timeouts 0 --client 'write x 1; read x' --client 'write x 2; read x'";

fn place() -> Place {
    Place::with("branches.py", include_str!("branches.py"))
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_node_is_rewound_with_its_files_or_else_gets_new_worlds() {
    let search = |flag: &str| {
        let command = format!("{SEARCH} --message-format json -- python3 -S branches.py {flag}");
        let json = place().run(&command).with(0).json().remove(0);
        (
            json["searches"][0]["progress"].clone(),
            json["program"]["processes"].as_u64().unwrap(),
        )
    };

    let (progress, worlds) = search("");
    assert!(worlds <= 3, "{worlds}");
    for flag in ["thread", "lock", "shared", "tmp", "rotate", "child"] {
        let (other, more) = search(flag);
        assert!(
            other == progress && more > 2 * worlds,
            "{flag}: {other}, {more} worlds"
        );
    }
}

/// Replies have the time, random bytes, the process id and the date of a file. Shrinking rewinds, and a replay does not.
#[needs(python3, ptrace)]
#[test]
fn what_a_rewound_node_sees_is_the_same_in_a_new_one() {
    place().run_all(&format!(
        "1 {SEARCH} -- python3 -S branches.py stale => stale read
         1 replay => identical"
    ));
}
