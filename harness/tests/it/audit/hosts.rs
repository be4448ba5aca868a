//! Nodes on other machines. `ci/tests/hosts.sh` has machines with addresses, firewalls and `ssh`.

use std::process::{Child, Command};

use tribunal_test_needs::{needs, slow};

use crate::audit::file::{apart, audit, audit_until_decided, subject};
use crate::support::invocation::Place;
use crate::support::{says, schedule};

/// Three machines, which are this one with three addresses.
const HOSTS: &str = r#"
[hosts]
names = ["red", "green", "blue"]
addresses = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
run = ["env", "MACHINE={host}"]
"#;

#[needs(shell)]
#[slow]
#[test]
fn nodes_are_started_killed_and_paused_by_a_prefix() {
    let place = Place::new();
    let faults = schedule("kill", "", &[300], 300) + &schedule("pause", "", &[1000], 300);
    let ended = audit_until_decided(&place, &(apart() + HOSTS + &faults), "--time-limit 2").with(0);
    let told = [
        "3 nodes on red, green, blue",
        "real time (nodes are on remote hosts",
    ];
    says(&ended.injected("kill").injected("pause").out, &told);
}

#[needs(shell)]
#[test]
fn nodes_that_run_already_are_audited_and_left_alone() {
    let place = Place::new();
    // Other ports than those of the test above.
    let hosts = HOSTS.replace("127.0.0.", "127.0.1.") + "attach = true\n";
    let nodes: Vec<Child> = (1..=3)
        .map(|number| {
            let folder = place.path().join(format!("n{number}"));
            std::fs::create_dir(&folder).unwrap();
            let listen = format!("127.0.1.{number}:7001");
            let first = if number == 1 { "me" } else { "127.0.1.1:7001" };
            let mut node = Command::new(subject());
            let node = node.args(["node", &listen, first]).current_dir(folder);
            node.spawn().unwrap()
        })
        .collect();

    let ended = audit(
        &place,
        &(apart() + &hosts),
        "--faults none --ops 50 --time-limit 10m",
    );
    let killed = audit(&place, &(apart() + &hosts), "--faults kill");
    for mut node in nodes {
        assert!(node.try_wait().unwrap().is_none(), "it was ended");
        node.kill().unwrap();
        node.wait().unwrap();
    }
    says(
        &ended.with(0).out,
        &["VALID", "3 nodes on red, green, blue"],
    );
    says(
        &killed.with(64).err,
        &["this kind of test cannot kill nodes"],
    );
}

#[test]
fn what_is_wrong_with_machines_is_said() {
    let wrong = |old: &str, new: &str, flags: &str| {
        let file = apart() + &HOSTS.replace(old, new);
        audit(&Place::new(), &file, flags).with(64).err
    };
    says(&wrong("{host}", "it", ""), &["`run` must contain {host}"]);
    says(
        &wrong("", "", "--nodes 4"),
        &["lists 3 hosts, but 4 nodes need one each"],
    );
    says(
        &wrong("", "", "--virtual-time"),
        &["(red, green, blue) cannot run in virtual time"],
    );
    says(
        &wrong("", "", "--faults packet"),
        &["this kind of test cannot disturb packets"],
    );
}
