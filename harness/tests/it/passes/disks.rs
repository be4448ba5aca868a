//! Disk faults reach all data, or the verdict says that they did not.

use std::fs;

use tribunal_test_needs::{needs, slow};

use super::world::store_after;
use super::{POWER, audits, loses_power_in_real_time, power_failures, store};
use crate::support::invocation::Place;

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_large_mapping_loses_what_was_not_synced() {
    audits(
        &store(&power_failures()),
        POWER,
        "1 --set how=map,large,memcpy => not linearizable
         0 --set how=map,large,memcpy,fsync -v => power failures discarded data",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn msync_covers_only_its_range() {
    audits(
        &store(&power_failures()),
        POWER,
        "1 --set how=map,memcpy,msync-header => not linearizable
         0 --set how=map,memcpy,msync-values",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_durable_write_covers_only_itself() {
    audits(
        &store(&power_failures()),
        POWER,
        "1 --set how=pwrite,dsync-header => not linearizable
         0 --set how=dsync-values
         0 --set how=map,dsync-values",
    );
}

#[needs(cc, fuse, namespaces)]
#[slow]
#[test]
fn a_durable_write_covers_only_itself_in_real_time() {
    loses_power_in_real_time(
        &store(&power_failures()),
        "--set how=pwrite,dsync-header",
        "--set how=dsync-values",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn asynchronous_requests_count_one_by_one() {
    audits(
        &store(&power_failures()),
        POWER,
        "1 --set how=aio => not linearizable
         1 --set how=aio-sync-first => not linearizable
         0 --set how=aio-sync-last",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn data_outside_the_disk_is_untested() {
    audits(&store(&power_failures()), POWER, "2 --set how=pwrite --set path=/tmp/outside.db => no node wrote to its folder
         2 --set how=pwrite,journal --set path=/tmp/outside.db => n1 keeps data in /tmp/outside.db
         0 --set how=pwrite --set path=/tmp/outside.db --accept-untested faults => accepted as untested");
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_shared_volume_loses_the_writes_of_the_node_that_lost_power() {
    let place = store("");
    place.write("volume.yaml", include_str!("volume.yaml"));
    fs::create_dir(place.path().join("root")).unwrap();
    fs::rename(place.path().join("store"), place.path().join("root/store")).unwrap();
    audits(
        &place,
        "volume.yaml --seeds 0..2",
        "1 --faults disk:lose --set how=pwrite => not linearizable
         0 --faults disk:lose --set how=pwrite,fsync
         2 --faults disk:lose --set how=pwrite --set other=db => one node maps and another writes
         2 --faults corruption --set how=pwrite,fsync => does not reach shared volumes",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_node_runs_on_when_its_disk_has_space_again() {
    let place = store("[[schedule]]\nat = '300ms'\nfault = 'full-disk'\nof = 'n1'\nfor = '500ms'");
    audits(
        &place,
        "store.toml --virtual-time",
        "1 --set how=pwrite,journal,give-up => not linearizable
         0 --set how=pwrite,journal -v => refused
         0 --set how=pwrite,journal,exit -v => 1 write refused",
    );
}

#[needs(cc, ptrace)]
#[test]
fn a_sync_error_needs_a_sync() {
    audits(
        &store(""),
        "store.toml --virtual-time --faults sync-error",
        "2 --set path=/tmp/outside.db => none was injected",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn an_optional_fault_can_be_added_to_all() {
    audits(
        &store(""),
        "store.toml --virtual-time --rate 20 --keys 3",
        "0 --set how=pwrite --faults all --seeds 0..4 => power failures, clock faults and
         0 --set how=pwrite --faults all,disk --seeds 0..50 --expect invalid => not linearizable
         0 --set how=pwrite,fsync --faults all,disk --seeds 0..6 => (a node lost power
         64 --faults all,kill => unknown optional fault `kill`
         64 --faults swarm,dsik => did you mean `disk`?
         64 --faults none,disk => cannot be combined",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn an_earlier_schedule_keeps_its_power_failures() {
    audits(
        &store(""),
        "store.toml --virtual-time",
        "1 --set how=pwrite --faults disk:lose --out-dir first
         1 --set how=pwrite --schedule-from first/latest => not linearizable
         0 --schedule-from first/latest
         2 --schedule-from first/latest --ops 5 => scheduled fault",
    );
}

#[needs(cc, fuse, namespaces)]
#[test]
fn data_outside_the_disk_is_named_in_real_time() {
    // Without access times, the file is only mentioned, and the verdict stays valid.
    audits(
        &store(""),
        "store.toml --real-time --faults disk:lose --fail-on invalid",
        "0 --set how=pwrite,journal --set path=../outside => /0/outside",
    );
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn only_some_runs_test_the_installation() {
    let place = store_after(
        "test -e db || echo key >key; test -s key || exit 1",
        "nodes = 1",
        "",
    );
    audits(
        &place,
        "store.toml --virtual-time",
        "0 --faults disk:lose --seed 0 --out-dir synced => unsynced files of the first start
         1 --faults disk:lose --seed 1 --out-dir unsynced => tested the installation
         1 --faults disk:lose --runs 4 --rate 10 => tested the installation
         0 --schedule-from synced/latest --seed 1
         1 --schedule-from unsynced/latest --seed 0 => tested the installation",
    );

    // A kept failure follows its script, and not its seed.
    let audit =
        "audit store.toml --virtual-time --faults disk:lose --time-limit 2 --clients 2 --jobs 1";
    let kept = format!("{audit} --runs 0 --nearby-runs 1 --shrink off");
    place.run_all(&format!(
        "1 {audit} --seed 0 --set how=pwrite --shrink-runs 4 => not linearizable
         0 keep
         0 {kept}"
    ));
    let file = "tribunal-regressions.txt";
    place.write(file, place.read(file).replace("at 0.000000 sync", ""));
    place.run(&kept).with(1).says("tested the installation");
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_corruption_names_its_damage_or_does_not_count() {
    audits(
        &store(""),
        "store.toml --virtual-time",
        "1 --faults corruption:truncate => truncating `db` from
         2 --faults corruption --set path=/tmp/outside.db => none was injected
         64 --faults corruption:bitflip => did you mean `corruption:bit-flip`?",
    );
}

/// Returns three nodes that each serve only reads, and run a script first. Their file `log` has the only data.
fn readers(script: &str, tail: &str) -> Place {
    let reads = "workloads = ['reads']\n[workload.reads]\nmix = [{ f = 'read', key = 'x' }]\nmodel = 'register'";
    let script = format!("test -e db || echo complete >log; {script}");
    store_after(&script, "nodes = 3", &format!("{reads}\n{tail}"))
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn lasting_damage_stays_within_a_minority() {
    let place = readers("echo more >>log", "");
    place
        .run(
            "audit store.toml --virtual-time --faults corruption:truncate --time-limit 8 --rate 10",
        )
        .with(0);

    let faults = place.run("logs --kind fault").out;
    let is_hit = |node: &&str| faults.contains(&format!("corruption:truncate {node}"));
    assert_eq!(
        ["n1", "n2", "n3"].into_iter().filter(is_hit).count(),
        1,
        "{faults}"
    );
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn a_node_may_refuse_to_run_with_lasting_damage() {
    let round = "[[schedule]]\nat = '0.3s'\nfault = 'corruption:truncate'\nof = 'n2'\nfor = '0.3s'";
    for (reaction, row) in [
        ("exit 1", "0 -v => 1 file truncated"),
        (": >log; exit 1", "0 => operator"),
        (": >log; kill -SEGV $$", "1 => SIGSEGV"),
    ] {
        let place = readers(&format!("if ! read line <log; then {reaction}; fi"), round);
        audits(&place, "store.toml --virtual-time", row);
    }
}

#[needs(cc, shell, ptrace)]
#[test]
fn a_corruption_replaces_an_earlier_one() {
    let rounds = [("0.2s", "truncate"), ("0.4s", "bit-flip")].map(|(at, kind)| {
        format!("[[schedule]]\nat = '{at}'\nfault = 'corruption:{kind}'\nof = 'n2'\nfor = '0.5s'\n")
    });
    let place = readers(
        "read line <log && test $line = complete || sleep 9",
        &rounds.concat(),
    );
    audits(
        &place,
        "store.toml --virtual-time",
        "0 -v => 1 bit flipped, 1 file truncated",
    );
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn a_flipped_bit_stays_if_its_node_serves() {
    let tail = "[output]\nnever.lasting = 'still damaged'\n\
                [[schedule]]\nat = '0.2s'\nfault = 'corruption:bit-flip'\nof = 'n2'\nfor = '1s'";
    for (reaction, row) in [(":", "1 => still damaged"), ("exit 1", "0 --quiet")] {
        let script = format!(
            "if ! grep -qax complete log; then mkdir seen || echo still damaged; {reaction}; fi"
        );
        audits(&readers(&script, tail), "store.toml --virtual-time", row);
    }
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn plain_corruption_only_inverts_sectors_of_a_node_without_replicas() {
    let place = readers("grep -qax complete log || exit 1", "");
    for (nodes, has_other_kinds) in [(1, false), (3, true)] {
        let flags = "--virtual-time --faults corruption --time-limit 8 --rate 10";
        place
            .run(&format!("audit store.toml {flags} --nodes {nodes}"))
            .with(0);

        let faults = place.run("logs --kind fault").out;
        assert_eq!(faults.contains("corruption:"), has_other_kinds, "{faults}");
    }
}

/// A set whose node reads its only file at the start. If that is damaged, reads leave out the first element. Every third
/// addition is refused.
const FORGETFUL_SET: &str = r#"
nodes = 1
parameters.reaction = ":"
node.command = ["sh", "-c", """
    mkdir first && echo complete >log
    grep -qax complete log && from=1 || {{ from=2; {reaction}; }}
    echo $from >/tmp/from; exec sleep 1000"""]
health.command = ["true"]
client.workloads = ["set"]
client.command = ["python3", "-Suc", """
import json, sys
elements = []
for request in map(json.loads, sys.stdin):
    if request['f'] != 'add':
        reply = dict(type='ok', value=elements[open('/tmp/from').read().count('2'):])
    elif request['value'] % 3:
        elements.append(request['value'])
        reply = dict(type='ok')
    else:
        reply = dict(type='fail', error='busy')
    print(json.dumps(reply))"""]
"#;

#[needs(python3, shell, ptrace)]
#[slow]
#[test]
fn a_repair_does_not_bring_back_dropped_elements() {
    for kind in ["sector", "bit-flip"] {
        let round = format!("[[schedule]]\nat = '1s'\nfault = 'corruption:{kind}'\nfor = '1s'");
        let audit =
            "audit set.toml --virtual-time --time-limit 3 --clients 1 --rate 30 --shrink off";
        Place::with("set.toml", FORGETFUL_SET.to_owned() + &round).run_all(&format!(
            "1 {audit} => lost element
             0 {audit} --set reaction=exit"
        ));
    }
}
