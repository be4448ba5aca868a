//! Virtual time is neither kinder nor harsher than Linux.

use std::collections::BTreeSet;
use std::process::Command;

use tribunal_test_needs::{needs, slow};

use super::{POWER, SUBJECT, audits, loses_power_in_real_time, power_failures, store};
use crate::support::invocation::{Ended, Place};

/// The numbers of system calls.
const IS_ARM64: bool = cfg!(target_arch = "aarch64");
const PERSONALITY: &str = if IS_ARM64 { "92" } else { "135" };
const PROCESS_VM_READV: &str = if IS_ARM64 { "270" } else { "310" };
const PIDFD_GETFD: &str = "438";

fn compile(place: &Place, arguments: &[&str]) {
    let mut compiler = Command::new("cc");
    let compiled = compiler.args(arguments).current_dir(place.path()).status();
    assert!(compiled.unwrap().success());
}

/// Returns a store whose nodes run a shell script first. `head` has further keys of the file, and `tail` further tables.
pub(super) fn store_after(script: &str, head: &str, tail: &str) -> Place {
    let place = store("");
    let command = format!("command = ['sh', '-c', '{script}; exec \"$@\"', 'sh', ");
    let subject = SUBJECT
        .replacen("nodes = 1", head, 1)
        .replacen("command = [", &command, 1);
    place.write("store.toml", subject + tail);
    place
}

/// Returns a store that saves its values as the parameter `save` says: see `saving.c`.
fn saving_store() -> Place {
    let place = store_after("export SAVE={save}", "nodes = 1", &power_failures());
    let subject = place.read("store.toml");
    place.write(
        "store.toml",
        subject.replace("[parameters]", "[parameters]\nsave = ''"),
    );
    place.write("saving.c", include_str!("saving.c"));
    compile(&place, &["-o", "store", "store.c", "saving.c"]);
    place
}

/// Returns the lines of a node's log that begin with a word, without it.
fn lines_of(place: &Place, node: &str, word: &str) -> Vec<String> {
    let log = place.file(&format!("nodes/0/{node}.log"));
    let lines = log.lines().filter_map(|line| line.split_once(word));
    lines.map(|(_, rest)| rest.to_owned()).collect()
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn an_extended_attribute_needs_fsync() {
    audits(
        &saving_store(),
        POWER,
        "1 --set save=attribute,fdatasync-file => not linearizable
         0 --set save=attribute,fsync-file",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_move_needs_a_sync_of_its_target() {
    audits(
        &saving_store(),
        POWER,
        "1 --set save=move,fsync-source => not linearizable
         0 --set save=move,fsync-target",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn syncfs_saves_only_its_file_system() {
    audits(
        &saving_store(),
        POWER,
        "1 --set save=syncfs-other => not linearizable
         0 --set save=syncfs-own",
    );
}

#[needs(cc, fuse, namespaces)]
#[slow]
#[test]
fn syncfs_saves_only_its_file_system_in_real_time() {
    loses_power_in_real_time(
        &saving_store(),
        "--set save=syncfs-other",
        "--set save=syncfs-own",
    );
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn the_setup_can_sync_the_disks_of_nodes() {
    let script = "test -e db || echo key >key; test -s key || exit 1";
    for (setup, code) in [
        ("true", 1),
        ("sync", 0),
        ("sync -f {data.n1}", 0),
        ("sync {data.n1}/key", 0),
    ] {
        let setup = format!("[setup]\ncommand = ['sh', '-c', '{setup}']");
        audits(
            &store_after(script, "nodes = 1", &setup),
            "store.toml --virtual-time",
            &format!("{code} --faults disk:lose --seed 1"),
        );
    }
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn each_node_boots_on_its_own_and_again_after_a_power_failure() {
    let script = "echo boot: $(cat /proc/sys/kernel/random/boot_id /proc/uptime)";
    let place = store_after(script, "nodes = 2", "");
    let starts = |faults: &str| {
        let flags = "--virtual-time --time-limit 3 --clients 1 --shrink off";
        place.run(&format!("audit store.toml {flags} --faults {faults}"));
        ["n1", "n2"].map(|node| {
            let lines = lines_of(&place, node, "boot: ");
            let start = |line: &String| {
                let words = Vec::from_iter(line.split(' '));
                (words[0].to_owned(), words[1].parse::<f64>().unwrap())
            };
            Vec::from_iter(lines.iter().map(start))
        })
    };

    let killed = starts("kill");
    assert!(killed.concat().len() > 2, "{killed:?}");
    assert_ne!(killed[0][0].0, killed[1][0].0);
    assert!((killed[0][0].1 - killed[1][0].1).abs() > 1.0, "{killed:?}");
    for pair in killed.iter().flat_map(|node| node.windows(2)) {
        assert!(pair[0].0 == pair[1].0 && pair[0].1 < pair[1].1, "{pair:?}");
    }

    let rebooted = starts("disk:lose");
    let ids = BTreeSet::from_iter(rebooted.iter().flatten().map(|it| &it.0));
    assert!(ids.len() > 2, "{rebooted:?}");
    assert_eq!(ids.len(), rebooted.concat().len(), "{rebooted:?}");
    let mut later = rebooted.iter().flat_map(|node| &node[1..]);
    assert!(later.all(|(_, uptime)| *uptime < 20.0), "{rebooted:?}");
}

fn assert_own_host_names(time: &str) {
    let script = "echo name: $(getent hosts $(uname -n) $(cat /etc/hostname) {host} n1)";
    let place = store_after(script, "nodes = 2\nnetwork = 'namespaces'", "");
    let flags = "--set how=pwrite,container --faults none --time-limit 1";
    place.run(&format!("audit store.toml {time} {flags}"));
    assert_eq!(
        lines_of(&place, "n1", "name: "),
        [["10.0.0.1 n1"; 4].join(" ")]
    );
    assert_eq!(
        lines_of(&place, "n2", "name: "),
        ["10.0.0.2 n2 ".repeat(3) + "10.0.0.1 n1"]
    );
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn the_host_name_of_a_node_leads_to_its_address() {
    assert_own_host_names("--virtual-time");
}

#[needs(cc, shell, namespaces)]
#[test]
fn the_host_name_of_a_node_leads_to_its_address_in_real_time() {
    assert_own_host_names("--real-time");
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_refused_call_of_the_supervisor_hides_no_write() {
    let place = store(&power_failures());
    place.write("refuse.c", include_str!("refuse.c"));
    compile(&place, &["-o", "refuse", "refuse.c"]);
    let without = |call: &str, how: &str| -> Ended {
        let flags = "--time-limit 2 --clients 2 --jobs 1 --shrink off";
        let audit = place.command(&format!("audit {POWER} {flags} --set how={how}"));
        let mut command = Command::new(place.path().join("refuse"));
        command
            .arg(call)
            .arg(audit.get_program())
            .args(audit.get_args())
            .current_dir(place.path());
        command.output().unwrap().into()
    };

    without(PIDFD_GETFD, "pwrite").with(1);
    without(PIDFD_GETFD, "map,memcpy").with(1);
    without(PIDFD_GETFD, "pwrite,fsync").with(0);
    without(PIDFD_GETFD, "aio-sync-last")
        .with(2)
        .says("refuses pidfd_getfd");
    for (call, name) in [
        (PERSONALITY, "personality"),
        (PROCESS_VM_READV, "process_vm_readv"),
    ] {
        let ended = without(call, "pwrite").with(2).says(name);
        assert!(!ended.out.contains("SYS_PTRACE"), "{ended:?}");
    }
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn nodes_have_the_limits_that_databases_ask_for() {
    let place = store_after("bash {here}/limits.sh", "nodes = 1", "");
    place.write(
        "limits.sh",
        "echo limit: $(ulimit -n; ulimit -u; ulimit -v; ulimit -f; ulimit -l; cat /proc/sys/vm/max_map_count)
         ulimit -n 1000000; echo limit: $(grep 'open files' /proc/self/limits)
         ulimit -n 50; ulimit -n 51 2> /dev/null || (exec 60< /dev/null) || echo limit: enforced",
    );
    audits(&place, "store.toml --virtual-time", "0 --faults none");
    assert_eq!(
        lines_of(&place, "n1", "limit: "),
        [
            "65536 65536 unlimited unlimited unlimited 1048576",
            "Max open files 1000000 1000000 files",
            "enforced"
        ]
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_run_from_the_other_architecture_counts_as_changed() {
    let place = store("");
    audits(
        &place,
        "store.toml --virtual-time",
        "0 --faults none --seed 0",
    );

    let latest = place.path().join("target/tribunal/latest/nodes/0");
    let folder = latest.canonicalize().unwrap();
    let mut recipe: serde_json::Value =
        serde_json::from_str(&place.file("nodes/0/world.json")).unwrap();
    let mut replay_with = |field: &str, value: &str| {
        *recipe.pointer_mut(field).unwrap() = value.into();
        std::fs::write(folder.join("world.json"), recipe.to_string()).unwrap();
        place.run(&format!("replay {}", folder.display()))
    };

    replay_with("/outcome/digest", "other").with(3);
    let ended = replay_with("/architecture", "riscv64").with(0);
    assert!(
        ended
            .err
            .contains("the architecture (the run was recorded on riscv64)"),
        "{ended:?}"
    );
}

#[needs(cc, ptrace)]
#[test]
fn names_may_have_digits() {
    let place = store("");
    let subject = SUBJECT.replace("nodes = 1", "").replace("path", "s3_path");
    place.write(
        "store.toml",
        subject.replace("[node]", "[group.dc1]\nports = ['s3']"),
    );
    audits(
        &place,
        "store.toml --virtual-time",
        "0 --faults none --set how=pwrite,container --set s3_path=other",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_schedule_aims_a_one_way_partition() {
    let place = store("");
    let audit = |keys: &str| {
        let leader = "[leader]\ncommand = ['sh', '-c', 'while echo n3; do sleep 1; done']";
        let round = "[[schedule]]\nat = '0.1s'\nfor = '0.2s'\nfault = 'partition:one-way'";
        place.write("store.toml", format!("{SUBJECT}{leader}\n{round}\n{keys}"));
        place.run(
            "audit store.toml --virtual-time --nodes 3 --clients 1 --time-limit 1 --shrink off",
        )
    };

    for (keys, fault) in [
        ("of = 'n2'", "partition n2 drops n1 n3\n"),
        (
            "of = 'leader'\ndirection = 'outgoing'",
            "partition n1 drops n3, n2 drops n3\n",
        ),
    ] {
        audit(keys);
        place.run("logs --kind fault").says(fault);
    }
    audit("direction = 'incoming'")
        .with(64)
        .says("`direction` needs");
}
