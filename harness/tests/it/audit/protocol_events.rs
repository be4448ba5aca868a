//! Protocol events from files, servers and Maelstrom programs. `ci/tests/events.py` audits whole implementations.

use tribunal_test_needs::{needs, slow};

use crate::audit::file::{audit, audit_until_decided, file};
use crate::support::invocation::Place;

/// Returns the events of a node that appends these entries, each with its term, and commits the first.
fn log(entries: &[(u64, &str)]) -> String {
    let appends = (1..).zip(entries).map(|(index, (term, value))| {
        format!(r#""event":"append","index":{index},"term":{term},"value":"{value}""#)
    });
    let events = appends.chain([r#""event":"commit","index":1"#.to_owned()]);
    events
        .map(|fields| format!("{{\"tribunal\":\"raft/1\",{fields}}}\n"))
        .collect()
}

fn logs() -> Place {
    let place = Place::new();
    for name in ["n1.log", "n2.log"] {
        place.write(name, log(&[(1, "x=1"), (1, "x=2"), (3, "x=4")]));
    }
    place.write("n3.log", log(&[(1, "x=1"), (2, "<b>"), (3, "x=4")]));
    place
}

#[test]
fn a_violation_in_files_is_drawn_and_replays() {
    let place = logs();
    let ended = place.run("check -m raft n1.log n3.log").with(1);
    insta::assert_snapshot!(ended.out, @r#"
    ✗ INVALID  n3 and n1 both have entry 3 of term 3, but entry 2 has term 2 on n3 and term 1 on n1
      violates log-matching (RI4)

      index   1       2       3
      n1      t1 x=1  t1 x=2  t3 x=4
      n3      t1 x=1  t2 <b>  t3 x=4
                     ^^^^^^^
      [ ] committed   t term   · absent or not reported

      log-matching: logs that have an entry with the same index and term are identical up to it.
      n1.log:3: {"tribunal":"raft/1","event":"append","index":3,"term":3,"value":"x=4"}
      n3.log:3: {"tribunal":"raft/1","event":"append","index":3,"term":3,"value":"x=4"}

      report     target/tribunal/latest/index.html
      reproduce  tribunal check n1.log n3.log --model raft
    "#);
    for picture in ["index.html", "failure.svg"].map(|name| place.file(name)) {
        assert!(picture.contains(">term 2<") && picture.contains(">&lt;b&gt;<"));
    }

    place.write("n3.log", "");
    place.run("replay").with(1).says("term 2 on n3");
}

#[test]
fn files_pass_only_with_evidence() {
    let place = logs();
    let text = place.read("n2.log");
    let utf16 = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    place.write(
        "windows.log",
        Vec::from_iter(utf16.encode_utf16().flat_map(u16::to_le_bytes)),
    );
    place.write("typo.log", text.replace(r#""index":2"#, r#""idx":2"#));
    place.write("gap.log", text.replace(r#""index":3"#, r#""index":4"#));
    place.write("silent.log", "listening\n");
    let named = |node| {
        place
            .read(&format!("{node}.log"))
            .replace('{', &format!(r#"{{"node":"{node}","#))
    };
    place.write("all.log", named("n1") + &named("n3"));

    place.run_all(
        "0 check -m raft n1.log n2.log -v => total-order: report `apply`
         0 check -m raft n1.log windows.log => log-matching 3, state-machine-safety 1
         1 check -m raft all.log => violates log-matching
         2 check -m raft n1.log => the events of one node cannot be compared
         2 check -m raft n1.log n2.log silent.log => there are no events of silent.log
         64 check -m raft silent.log => found no protocol events
         64 check -m raft n1.log ./n1.log => is named twice
         64 check -m raft n1.log typo.log => instrumentation error in typo.log:2: unknown field `idx`
         64 check -m raft n1.log gap.log => instrumentation error in gap.log:3
         64 check -m zab n1.log n2.log => an event of raft, but the check is for zab
         64 check -m raft n1.log n2.log --follow => --follow applies to histories",
    );
}

const SHORT: &str = "--seed 0 --time-limit 1 --shrink off";

/// Returns a store whose nodes run a shell command at each start.
pub(crate) fn store_with(command: &str, tables: &str) -> String {
    let start = format!(r#"command = ["sh", "-c", "{command}; exec \"$@\"", "sh", "#);
    file("", "").replacen("command = [", &start, 1) + tables
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_servers_output_is_checked_in_both_kinds_of_time() {
    let (place, store) = (logs(), store_with("cat {here}/{node}.log", ""));
    for time in ["--real-time", "--virtual-time"] {
        let flags = format!("{SHORT} --faults none {time}");
        audit_until_decided(&place, &store, &format!("{flags} --nodes 2"))
            .with(0)
            .says("3 raft properties hold, including log-matching");
        audit(&place, &store, &flags).with(1).says("n3.log:3: {");
    }
    place.run("replay").with(1).says("violates log-matching");
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn patterns_name_the_leader_and_see_restarts() {
    let tables = r#"
        [events]
        protocol = "raft"
        pattern = [
            { match = 'n2 (?:is up) in term (?<term>\d+)', event = "role", role = "leader" },
            { match = 'applied (?<value>\w+) at (?<index>\d+)', event = "apply" },
        ]"#;
    let (place, store) = (
        Place::new(),
        store_with("echo {node} is up in term 1, applied a at 1", tables),
    );

    audit(
        &place,
        &store,
        "--seed 0 --time-limit 4 --faults kill:primaries",
    )
    .with(0)
    .says("election-safety");
    let history = place.file("live/0/history.jsonl");
    assert!(
        history.contains("kill n2") && !history.contains("kill n3"),
        "{history}"
    );

    let flags = format!("{SHORT} --faults none");
    audit(&place, &store.replace("'n2 ", "'"), &flags)
        .with(1)
        .says("were both leader in term 1");
    audit(&place, &store.replace("echo", "true"), &flags)
        .with(2)
        .says("no node reported a protocol event");
    audit(&place, &store.replace("?<index>", ""), &flags)
        .with(64)
        .says("`index` is missing");
    audit(&place, &(store + "\nrequire = ['vote-once']"), &flags)
        .with(2)
        .says("“vote-once” never had anything to check");
}

#[needs(shell)]
#[slow]
#[test]
fn a_command_dumps_the_log_of_each_node() {
    let place = logs();
    let dumped = |command: &str| {
        let store = store_with(
            "cp {here}/{node}.log wal",
            &format!("[events]\nprotocol = 'raft'\ndump = {command}"),
        );
        audit(&place, &store, &format!("{SHORT} --faults none"))
    };

    dumped("['cat', '{data}/wal']")
        .with(1)
        .says("n3.events.jsonl:3: {");
    dumped("['cat', '{data.n1}/wal']")
        .with(0)
        .says("log-matching 6");
    dumped("['cat', '{data}/missing']")
        .with(2)
        .says("the dump of n1 failed");
    dumped("['true']").with(2).says("`dump` printed no event");
}

#[needs(python3)]
#[slow]
#[test]
fn a_stepped_program_shrinks_to_the_events_that_conflict() {
    let program = r#"
import json, sys
for index, line in enumerate(sys.stdin):
    message = json.loads(line)
    body = message["body"]
    if index:
        value = message["dest"] if index == 2 else "same"
        print(json.dumps({"tribunal": "paxos/1", "event": "learn", "slot": index, "value": value}), file=sys.stderr)
    body.update(type=body["type"] + "_ok", in_reply_to=body["msg_id"])
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;
    let place = Place::with("node.py", program);
    let ended = place
        .run("audit maelstrom -w echo --nodes 2 --faults none --seed 0 -v -- python3 -S node.py");
    ended
        .with(1)
        .says("violates agreement")
        .says("n0.stderr:2: {")
        .says("Shrunk from");
    place.run("replay").with(1).says("in slot 2");
}

#[needs(shell)]
#[slow]
#[test]
fn an_audit_checks_each_group_of_its_patterns_and_dumps() {
    let tables = r"
        [events]
        protocol = 'raft'
        dump = ['cat', '{here}/{node}.log']
        pattern = [{ match = 'leads (?<group>\w+)', event = 'role', role = 'leader', term = 1 }]";
    let place = Place::new();
    let group = |name: &str| log(&[(1, name)]).replace('{', &format!(r#"{{"group":"{name}","#));
    for name in ["n1.log", "n2.log"] {
        place.write(name, group("n1") + &group("n2"));
    }

    let flags = format!("{SHORT} --faults none --nodes 2");
    for (command, code, text) in [
        ("echo leads {node}", 0, "in 2 groups"),
        ("echo leads n1", 1, "group n1: "),
        ("echo leads only_{node}", 2, "2 groups lack evidence"),
    ] {
        audit(&place, &store_with(command, tables), &flags)
            .with(code)
            .says(text);
    }
}
