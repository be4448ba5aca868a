//! A pass needs positive evidence for everything that was requested.

use std::collections::BTreeSet;

use tribunal_test_needs::{needs, slow};

use super::{audits, store};
use crate::support::invocation::Place;

/// Three stores that only serve reads. Each first prints the file with its name, if there is one.
const REPLICAS: &str = r#"
[node]
command = ["sh", "-c", "cat {here}/{node}.txt 2> /dev/null; exec {here}/store {listen} pwrite,fsync db"]

[client]
http = "{host}:{port}"
workloads = ["reads"]

[operation.read]
request = ["GET", "/{key}"]

[workload.reads]
mix = [{ f = "read", key = "x" }]
model = "register"

[faults]
calm_ms = [300, 500]
last_ms = [100, 200]
settle_ms = 100
"#;

fn replicas(more: &str) -> Place {
    let place = store("");
    place.write("replicas.toml", format!("{REPLICAS}{more}"));
    place
}

/// Returns the events of a node that applies these indexes.
fn applies(indexes: impl IntoIterator<Item = u32>, node: &str) -> String {
    let event = |index| {
        format!(
            r#"{{"tribunal":"raft/1","node":"{node}","event":"apply","index":{index},"value":"v"}}"#
        ) + "\n"
    };
    indexes.into_iter().map(event).collect()
}

/// Returns the kinds of the obligations of the latest run that are met, or those that are required and open.
fn kinds(place: &Place, are_met: bool) -> BTreeSet<String> {
    let verdict = place.json("verdict.json");
    let rows = verdict["conclusion"]["obligations"]
        .as_array()
        .unwrap()
        .iter();
    let rows = rows.filter(|row| row["met"] == are_met && (are_met || row["need"] == "required"));
    rows.map(|row| row["kind"].as_str().unwrap().to_owned())
        .collect()
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn switching_off_any_source_of_evidence_makes_the_verdict_unknown() {
    let place = store(
        "[events]\nprotocol = 'raft'\n[checker.own]\ncommand = ['echo', '{{\"valid\": true}}']",
    );
    let printing = r#"["sh", "-c", "cat {here}/events; exec \"$0\" \"$@\"", "{here}/store","#;
    place.write(
        "store.toml",
        place
            .read("store.toml")
            .replace(r#"["{here}/store","#, printing),
    );
    place.write("events", applies(1..3, "n1"));

    let audit = "store.toml --virtual-time --faults disk:lose";
    audits(&place, audit, "0 --seed 0");
    let met = kinds(&place, true);
    for (source, obligation) in [
        ("disk-writes", "disk-writes"),
        ("events", "events"),
        ("assertions", "assertions-read"),
        ("exit-statuses", "exit-status"),
        ("checkers", "checker"),
        ("final-operations", "final-operations"),
    ] {
        assert!(met.contains(obligation), "{obligation} is not in {met:?}");
        audits(
            &place,
            audit,
            &format!("2 --seed 0 --without-evidence {source}"),
        );
        assert_eq!(kinds(&place, false), [obligation.to_owned()].into());
    }
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn every_node_must_be_upgraded() {
    let place = replicas("[node.upgrade]\nenvironment = { VERSION = '2' }");
    let audit = "audit replicas.toml --virtual-time --faults upgrade --jobs 1";
    place.run_all(&format!(
        "2 {audit} --time-limit 1 => no run upgraded
         0 {audit} --time-limit 1 --accept-untested faults => untested  no run upgraded
         0 {audit} --time-limit 2 --seeds 0..2"
    ));
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn every_replica_must_catch_up_in_its_events() {
    let place = replicas("[events]\nprotocol = 'raft'\nrequire = ['total-order']");
    let audit = |expected: &str| {
        place.run_all(&expected.replace(
            "AUDIT",
            "audit replicas.toml --virtual-time --faults none --time-limit 1",
        ));
    };
    for node in ["n1", "n2", "n3"] {
        place.write(&format!("{node}.txt"), applies([1, 2, 3], node));
    }
    audit("0 AUDIT => 2 raft properties hold");

    place.write("n1.txt", applies(1..30, "n1"));
    audit("2 AUDIT => n2 did not catch up");
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn other_events_of_a_replica_do_not_stand_in_for_missing_ones() {
    const APPEND: &str = r#"{"tribunal":"raft/1","event":"append","index":1,"term":1,"value":"v"}"#;
    let place = replicas("[events]\nprotocol = 'raft'\n");
    let plain = place.read("replicas.toml");
    let audit = "audit replicas.toml --virtual-time --time-limit 2 --seed 0 --faults";
    for node in ["n1", "n2", "n3"] {
        place.write(
            &format!("{node}.txt"),
            format!("{APPEND}\n{}", applies([1], node)),
        );
    }
    place.run_all(&format!("0 {audit} kill"));

    let only_first_start = plain.replace("cat {here}", "mkdir {data}/started && cat {here}");
    place.write("replicas.toml", only_first_start);
    place.run_all(&format!(
        "2 {audit} kill => printed no event after a restart"
    ));

    let only_old_version = plain.replace("cat {here}", "printenv NEW || cat {here}");
    place.write(
        "replicas.toml",
        only_old_version + "[node.upgrade]\nenvironment = { NEW = '1' }",
    );
    place.run_all(&format!(
        "2 {} kill,upgrade => printed no event after the upgrade",
        audit.replace("limit 2", "limit 8")
    ));

    let of_witness = APPEND.replace(r#","value":"v""#, "");
    for (append, required, code) in [
        (&*of_witness, "log-matching", 0),
        (&*of_witness, "total-order", 2),
        (APPEND, "log-matching", 2),
    ] {
        place.write("n3.txt", format!("{append}\n"));
        place.write("replicas.toml", format!("{plain}require = ['{required}']"));
        place.run_all(&format!("{code} {audit} none => n3 printed no `apply`"));
    }

    place.write("n3.txt", "");
    place.write("dump.txt", format!("{APPEND}\n"));
    place.write("replicas.toml", plain + "dump = ['cat', '{here}/dump.txt']");
    place.run_all(&format!("2 {audit} none => n3 printed no event"));
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn an_audit_that_has_dropped_entries_is_unknown() {
    let place = replicas("");
    let start = "{\"tribunal\":\"raft/1\",\"event\":\"start\"}\n";
    place.write(
        "n1.txt",
        applies(1..22_000, "n1") + start + &applies([1], "n1"),
    );
    place.run_all(
        "2 audit replicas.toml --virtual-time --nodes 1 --seed 0 --faults none --time-limit 1 => no longer in memory",
    );
}

#[needs(cc, ptrace)]
#[test]
fn a_final_read_without_a_table_is_not_the_servers_fault() {
    let place = store("workloads = ['queue']\n[operation.enqueue]\nrequest = ['GET', '/x']");
    audits(
        &place,
        "store.toml --virtual-time --faults none",
        "2 => has no [operation.drain]",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_stated_size_of_values_must_be_read_back() {
    let place = store("");
    place.write(
        "store.toml",
        place
            .read("store.toml")
            .replace("[faults]", "[faults]\nvalue_bytes_max = 600"),
    );
    audits(
        &place,
        "store.toml --virtual-time --faults kill",
        "2 --runs 1 => no large value was read back
         0 --seed 0 => untested  no large value was read back",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn the_requested_seeds_must_run() {
    let place = store("");
    let audit = "audit store.toml --virtual-time --faults none --time-limit 1 --jobs 1";
    place.run_all(&format!(
        "0 campaign plan night --shards 1 -- {audit} --seeds 0..100000 --budget 0.1s
         2 campaign run night => of 100,000 seeds
         0 {audit} --seeds 0..2 --runs 50 => untested  the test ended after 2 of 50 runs
         2 {audit} --workload kv,register --runs 1 => workload register never ran"
    ));
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_campaign_does_not_vouch_for_a_changed_subject() {
    let place = store("");
    place.run_all(
        "0 campaign plan night --shards 1 -- audit store.toml --virtual-time --faults kill --time-limit 2 --shrink off --seeds 0..1
         0 campaign run night",
    );
    place.write(
        "store.toml",
        place.read("store.toml").replace("pwrite,fsync", "cache"),
    );
    place.run_all(
        "2 campaign merge night => the subject file has changed
         1 campaign run night",
    );
}

/// A Maelstrom program with unique ids. With an argument, it refuses every request after its first restart.
const IDS: &str = r#"
import json, os, sys
path = os.environ["TRIBUNAL_NODE_DIR"] + "/starts"
with open(path, "a") as file:
    file.write(".")
starts = os.path.getsize(path)
for count, line in enumerate(sys.stdin):
    message = json.loads(line)
    kind = message["body"]["type"]
    body = {"type": kind + "_ok", "id": f"{starts}-{count}", "in_reply_to": message["body"]["msg_id"]}
    if kind != "init" and starts > 1 and sys.argv[1:]:
        body.update(type="error", code=11)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_maelstrom_program_must_work_after_its_restart() {
    let audit = "audit maelstrom -w unique-ids --nodes 1 --faults kill --seed 0 --virtual-time --shrink-runs 3 -- python3 -S ids.py";
    Place::with("ids.py", IDS).run_all(&format!(
        "0 {audit}
         1 {audit} stuck => the cluster completed no `generate` for 150 s"
    ));
}

#[needs(python3, shell, ptrace)]
#[test]
fn every_node_of_a_maelstrom_program_must_report_its_entries() {
    let audit = "audit maelstrom -w unique-ids --nodes 2 --faults none --time-limit 1 --rate 20 --seed 0 --virtual-time -- python3 -S ids.py";
    let program = r#"
import json, sys
for count, line in enumerate(sys.stdin):
    message = json.loads(line)
    node, request = message["dest"], message["body"]
    if count == 0 and node in sys.argv:
        print('{"tribunal":"raft/1","event":"apply","index":1,"value":"v"}', file=sys.stderr, flush=True)
    body = {"type": request["type"] + "_ok", "id": f"{node}-{count}", "in_reply_to": request["msg_id"]}
    print(json.dumps({"src": node, "dest": message["src"], "body": body}), flush=True)
"#;
    Place::with("ids.py", program).run_all(&format!(
        "0 {audit} n0 n1
         2 {audit} n1 => there are no events of n0"
    ));
}

#[needs(cc, shell, ptrace)]
#[slow]
#[test]
fn a_quorum_is_missing_only_if_its_voters_report_events() {
    let event = |rest: &str| format!("{{\"tribunal\":\"raft/1\",\"event\":{rest}}}\n");
    let election = [
        r#""configuration","voters":["n1","n2"]"#,
        r#""vote","term":4,"candidate":"n1""#,
        r#""role","term":4,"role":"leader""#,
    ];
    let place = store("");
    let late = "(sleep 1; cat {here}/{node}.late) 2> /dev/null & cat";
    place.write("replicas.toml", REPLICAS.replacen("cat", late, 1));
    place.write("n1.txt", election.map(event).concat());

    let audit = "replicas.toml --virtual-time --faults none";
    audits(
        &place,
        audit,
        "2 --accept-untested nodes => a quorum cannot be counted",
    );

    place.write("n2.late", event(r#""term","term":1"#));
    for (printer, expected) in [
        ("echo up; cat", "2 => n1.log is written in batches"),
        ("sed -u -n p", "1 -v => without a majority"),
    ] {
        let command = late.replace("& cat", &format!("& {printer}"));
        place.write("replicas.toml", REPLICAS.replacen("cat", &command, 1));
        audits(&place, audit, expected);
    }
}
