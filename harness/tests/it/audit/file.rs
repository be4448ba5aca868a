//! `tribunal audit file`: a subject that a file describes passes under every fault, and its broken variants fail.
//! Errors in the file, the nodes or the client are reported.

use std::process::Command;

use tribunal_test_needs::{needs, slow};

use crate::investigate::failures::kept;
use crate::support::examples::example;
use crate::support::invocation::{Ended, Place};
use crate::support::{says, schedule};

/// Returns the path of the example store.
pub(crate) fn subject() -> String {
    example("subject")
}

/// Returns a file for the store, with a fault in its nodes and one in its client.
pub(crate) fn file(node: &str, client: &str) -> String {
    let subject = subject();
    format!(
        r#"name = "tiny"

[node]
command = ["{subject}", "node", "{{listen}}"]
first = ["me", "{node}"]
others = ["{{port.n1}}", "{node}"]

[health]
tcp = "client"
timeout_ms = 30000

[client]
command = ["{subject}", "client", "{{port}}", "{client}"]
timeout_ms = 1000
workloads = ["register", "kv"]

[faults]
calm_ms = [100, 300]
last_ms = [200, 600]
settle_ms = 100
"#
    )
}

/// Audits the subject of a file, with the complete output.
pub(crate) fn audit(place: &Place, file: &str, flags: &str) -> Ended {
    place.write("subject.toml", file);
    place.run(&format!("audit file subject.toml -v {flags}"))
}

/// Like [`audit`], for a subject that must get a verdict in real time.
pub(crate) fn audit_until_decided(place: &Place, file: &str, flags: &str) -> Ended {
    place.write("subject.toml", file);
    place.run_until_decided(&format!("audit file subject.toml -v {flags}"))
}

#[needs(shell)]
#[test]
fn a_correct_store_passes_under_every_fault() {
    let faults = [
        ("kill", 300),
        ("packet", 900),
        ("partition", 1500),
        ("pause", 2100),
    ];
    let tables = faults.map(|(fault, at_ms)| schedule(fault, "", &[at_ms], 300));
    let (place, subject) = (Place::new(), file("", "") + &tables.concat());

    let ended = audit_until_decided(&place, &subject, "--time-limit 3 --real-time").with(0);

    let plan = "tiny (subject.toml), 3 nodes, workload register, 4 faults from the file's schedule, real time";
    says(&ended.out, &["✓ VALID  linearizable", plan]);
    says(&ended.out, &["runs in real time cannot be repeated"]);
    faults
        .iter()
        .fold(ended, |it, (fault, _)| it.injected(fault));
    says(&place.file("live/0/history.jsonl"), &["\"partition\""]);
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn all_faults_leave_out_the_optional_ones() {
    let flags = "--faults all --time-limit 4 --rate 20 --workload register,kv";
    audit(&Place::new(), &file("", ""), flags)
        .with(0)
        .says("3 nodes, workload register,kv, default faults")
        .says("power failures, clock faults and 5 more; add them as in --faults all,disk");
}

/// Returns the file of a store whose nodes have their own addresses.
pub(crate) fn apart() -> String {
    file("", "")
        .replace("{listen}", "{host}:{listen}")
        .replace("{port.n1}", "{host.n1}:{port.n1}")
        .replace("\"{port}\"", "\"{host}:{port}\"")
}

#[needs(namespaces)]
#[test]
fn nodes_may_have_addresses_of_their_own() {
    let place = Place::new();
    let apart = apart();
    // The nodes know each other by name. If root may create namespaces, all users exist there.
    let mut unshare = Command::new("unshare");
    let users = match unshare.args(["--mount", "true"]).output() {
        Ok(made) if made.status.success() => "setpriv --reuid 1 --regid 1 --clear-groups true",
        _ => "true",
    };
    let tries =
        format!(r#"command = ["sh", "-c", "getent hosts n3 && {users} && exec \"$@\"", "sh", "#);
    let tried = apart.replacen("command = [", &tries, 1);
    let tried = tried + &schedule("partition", "of = 'n2'", &[300], 300);
    let ended = audit_until_decided(
        &place,
        &tried,
        "--real-time --network namespaces --time-limit 1",
    )
    .with(0);
    let parts = ["✓ VALID  linearizable", "3 nodes in network namespaces"];
    says(&ended.injected("partition").out, &parts);
}

#[needs(shell)]
#[test]
fn a_file_that_asks_for_namespaces_is_audited_on_any_machine() {
    let (place, apart) = (Place::new(), apart());
    let wish = format!("network = \"namespaces\"\n{apart}");
    audit_until_decided(&place, &wish, "--faults none --time-limit 2").with(0);
}

/// Requires that a broken variant of the store fails in real time. Runs are made until one does.
fn fails(mistake: &str, tables: &str, flags: &str) {
    let place = Place::new();
    let flags =
        format!("{flags} --time-limit 1.5 --rate 100 --runs 50 --expect invalid --real-time");
    let found = audit(&place, &(file(mistake, "") + tables), &flags).with(0);
    says(&found.out, &["✗ INVALID  ", "not linearizable"]);
    says(&found.out, &["This run used real time"]);
    let all_flags = "all flags  tribunal audit file subject.toml --workload register --nodes 3";
    says(&found.out, &[all_flags]);
    let finding = &place.json("verdict.json")["findings"][0];
    let command = finding["replay_command"].as_str();
    let command = command.and_then(|command| command.strip_prefix("tribunal "));
    place.run(command.expect("a command of ours")).with(1);
    let files = "history.html history.jsonl history.edn seeds.txt replay.sh";
    let (folder, text) = kept(&place, finding, files);
    assert!(text.starts_with("✗ INVALID  "), "{text}");
    let page = place.file("index.html");
    for name in files.split(' ') {
        says(&page, &[&format!("<a href=\"{folder}/{name}\">")]);
    }
}

#[needs(shell)]
#[test]
fn a_store_that_forgets_is_found_when_it_is_killed() {
    fails(
        "forgets",
        &schedule("kill", "of = 'n1'", &[300, 600, 900], 50),
        "",
    );
}

#[needs(shell)]
#[slow]
#[test]
fn a_node_that_answers_itself_is_found_without_faults() {
    fails("answers-itself", "", "--faults none");
}

#[needs(shell)]
#[test]
fn a_cut_parts_nodes_that_speak_by_sockets_of_ipv6() {
    fails(
        "remembers",
        &schedule("partition", "of = 'n2'", &[200], 1200),
        "",
    );
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn what_says_nothing_of_the_store_is_not_judged() {
    let past = "listening port; give it {port.n1.client} instead of {listen.client}";
    let unreached = " UNKNOWN  no operation succeeded: ";
    let partition = schedule("partition", "of = 'n2'", &[300], 300);
    for (subject, flags, part) in [
        (file("goes-past", "") + &partition, "--real-time", past),
        (
            file("", "never-connects"),
            "--faults none --virtual-time",
            unreached,
        ),
    ] {
        let ended = audit(&Place::new(), &subject, &format!("--time-limit 1 {flags}")).with(2);
        says(&ended.out, &[part]);
    }
}

#[needs(shell)]
#[slow]
#[test]
fn a_client_may_take_longer_to_start_than_an_operation() {
    let place = Place::new();
    let slow = file("", "starts-slowly");
    audit(&place, &slow, "--faults none --time-limit 3").with(0);
    let history = place.file("live/0/history.jsonl");
    assert!(!history.contains("no answer in time"), "{history}");
}

/// Audits a file whose programs have 300 ms to start, which is certainly enough only in virtual time. Returns the report.
fn timed_out(file: &str) -> String {
    let short = file.replace("timeout_ms = 30000", "timeout_ms = 300");
    let flags = "--virtual-time --seed 0";
    audit(&Place::new(), &short, flags).with(2).out
}

/// Programs of nodes or clients that cannot begin, and parts of the reports about them.
const CANNOT_BEGIN: &str = r#"
    node ends-at-start:  exited before its health check passed (exit status: 3) … /nodes/0/n … .log: …     panic: I cannot begin
    node goes-to-the-background: forked into the background: its command exited (exit status: 0) and left subject (pid … Run it in the foreground
    client speaks-rubbish: wrote an invalid reply: The value is 3, I think. … Expected one line such as … The request was {"f":"read"}.
    client speaks-rubbish:     warning: I am not sure about JSON
    client ends: the client exited before its first reply (exit status: 4) …     panic: I have no idea"#;

#[needs(shell)]
#[slow]
#[test]
fn what_cannot_be_started_is_unavailable_and_shows_what_it_wrote() {
    let assert_says = |file: &str, parts: &[&str]| {
        says(&audit(&Place::new(), file, "").with(69).err, parts);
    };
    for line in CANNOT_BEGIN.trim().lines() {
        let (program, parts) = line.split_once(": ").unwrap();
        let parts: Vec<_> = parts.split(" … ").collect();
        match program.trim().split_once(' ').unwrap() {
            ("node", fault) => assert_says(&file(fault, ""), &parts),
            (_, fault) => assert_says(&file("", fault), &parts),
        }
    }

    let missing = file("", "").replace(&subject(), "no-such-program");
    let part = "`no-such-program` is not on PATH";
    assert_says(&missing, &[part]);
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_node_that_never_gets_healthy_is_shown_with_its_log() {
    let late = "did not pass its health check within 300 ms";
    let report = timed_out(&file("never-serves", ""));
    says(&report, &[late, "cannot connect to port", "still thinking"]);

    let asks = r#"command = ["sh", "-c", "echo still loading; exit 1"]"#;
    let report = timed_out(&file("", "").replace("tcp = \"client\"", asks));
    says(&report, &[late, ".health.log:", "still loading"]);
}

#[needs(shell)]
#[slow]
#[test]
fn a_node_that_ends_by_itself_is_a_finding() {
    let flags = "--faults none --time-limit 3";
    let ended = audit(&Place::new(), &file("ends", ""), flags).with(1);
    says(&ended.out, &["n1 exited unexpectedly (exit status: 7)"]);
    says(&ended.out, &["No fault killed it"]);
    says(
        &ended.out,
        &["Last lines of n1.log:", "    panic: twenty is enough"],
    );
    says(&ended.out, &["violates processes"]);
}

#[needs(shell)]
#[test]
fn what_a_node_lost_comes_before_its_end() {
    // The run ends when the node exits, after 60 operations, however slow the machine is.
    let flags = "--faults none --time-limit 120 --real-time";
    let place = Place::new();
    let ended = audit(&place, &file("forgets-and-ends", ""), flags).with(1);
    says(&ended.out, &["✗ INVALID  ", "not linearizable"]);
    says(
        &ended.out,
        &["In addition, n1 exited unexpectedly (exit status: 7)."],
    );
    says(&ended.out, &["    panic: where has it all gone?"]);
    assert_eq!(
        place.json("verdict.json")["findings"][0]["violated"],
        "linearizability"
    );
}

#[needs(shell)]
#[slow]
#[test]
fn a_read_of_what_was_answered_fail_names_that_write() {
    let flags = "--faults none --time-limit 3";
    let ended = audit(&Place::new(), &file("takes-back", ""), flags).with(1);
    says(
        &ended.out,
        &[" INVALID  not linearizable", "which had failed"],
    );
    says(&ended.out, &["ended in `fail`. Had it taken effect"]);
}

#[needs(shell)]
#[test]
fn each_node_is_started_once_a_run() {
    let place = Place::new();
    let counted = format!(
        r#"command = ["sh", "-c", "echo >> {{here}}/starts; exec \"$@\"", "sh", "{}""#,
        subject()
    );
    let file = file("", "").replacen(&format!(r#"command = ["{}""#, subject()), &counted, 1);
    let flags = "--faults none --time-limit 1 --seeds 0..2 --real-time --fail-on invalid";
    audit(&place, &file, flags).with(0);
    assert_eq!(place.read("starts").lines().count(), 6);
}

#[needs(shell)]
#[slow]
#[test]
fn nodes_may_start_in_order() {
    // The first node starts slowly, and the others end if it does not serve yet.
    let waits =
        r#"case {index} in 0) sleep 1;; *) test -e ../n1/port || exit 9;; esac; exec \"$@\""#;
    let command = format!(r#"command = ["sh", "-c", "{waits}", "sh", "{}""#, subject());
    let file = file("", "").replacen(&format!(r#"command = ["{}""#, subject()), &command, 1);
    let flags = "--faults none --time-limit 1";
    let ended = audit(&Place::new(), &file, flags).with(69);
    says(
        &ended.err,
        &["exited before its health check passed (exit status: 9)"],
    );
    let ordered = file.replacen("[node]", "[node]\nin_order = true", 1);
    audit(&Place::new(), &ordered, flags).with(0);
}

/// Programs that name the leader, and parts of the reports about them.
const LEADERS: &str = r#"
    echo I know nothing >&2; exit 5 → the [leader] program exited (exit status: 5) without naming a leader …     I know nothing
    echo 127.0.0.1:7001 → without naming a leader; it wrote `127.0.0.1:7001` … the leader's name (n1, n2, n3)"#;

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_program_that_does_not_say_who_leads_is_told() {
    for line in LEADERS.trim().lines() {
        let (program, parts) = line.trim().split_once(" → ").unwrap();
        let leader = format!("[leader]\ncommand = [\"sh\", \"-c\", \"{program}\"]\n");
        let ended = audit(&Place::new(), &(file("", "") + &leader), "").with(69);
        says(&ended.err, &parts.split(" … ").collect::<Vec<_>>());
    }

    let silent = timed_out(&(file("", "") + "[leader]\ncommand = ['sleep', '60']"));
    says(&silent, &["ran for 0.3 s without naming a leader"]);

    // A program that has named the leader may end.
    let leader = "[leader]\ncommand = [\"echo\", \"n1\"]\n";
    let flags = "--faults none --time-limit 1";
    audit(&Place::new(), &(file("", "") + leader), flags).with(0);
}

/// A part of the file with its replacement, the flags, and the expected output.
const MISTAKES: &str = "\
    timeout_ms = 1000 | timeout = 1 | | unknown field `timeout`, expected one of
    {listen} | {lisen} | | subject.toml, line 4: unknown placeholder {lisen}; did you mean {listen}?
    {listen} | {all as x@IP} | | subject.toml, line 4: unknown word `IP` in {all as x@IP}; use NODE
    | | --workload set | choose one of: register, kv (or add it to client.workloads in subject.toml)
    | | --real-time --jobs 2 | `--jobs 2` needs virtual time
    | | --nodes n0,n1 | the nodes of a server are named from n1
    | | --faults late | fault `late` is not available, because this kind of test cannot deliver late copies";

#[test]
fn a_missing_subject_is_explained() {
    let place = Place::new();
    says(
        &place.run("audit file gone.toml").with(74).err,
        &["cannot read gone.toml"],
    );
    says(
        &place.run("audit etdc").with(64).err,
        &["did you mean `etcd`?"],
    );

    place.write("store.toml", "");
    place.run_all(
        "64 audit store => did you mean `store.toml`?
         74 audit stor.toml => did you mean `store.toml`?
         74 audit store.yaml => did you mean `store.toml`?",
    );

    let redis = place
        .command("audit redis")
        .env("PATH", "/nonexistent")
        .output();
    let redis = Ended::from(redis.unwrap()).with(69);
    says(&redis.err, &["apt install redis-server"]);

    let blocked = Place::with("target", "").run("audit etcd").with(74);
    says(&blocked.err, &["target/tribunal/subjects", "--out-dir"]);
}

#[needs(shell)]
#[test]
fn flags_variables_and_the_profile_work_together() {
    let place = Place::with("subject.toml", file("", ""));
    place.write(
        "tribunal.toml",
        "[profile.default]\nfaults = 'none'\njobs = 4\n",
    );
    let flags = "--clients 1 --run-timeout 20m --time-limit 1 --real-time --fail-on invalid -v";
    let mut audit = place.command(&format!("audit subject.toml {flags}"));
    let ended = audit.env("TRIBUNAL_FILE_NODES", "1").output();
    let ended = Ended::from(ended.unwrap()).with(0);
    says(&ended.out, &["1 node, workload register, faults none"]);
}

#[needs(shell)]
#[test]
fn a_client_log_has_the_number_of_the_client_in_the_history() {
    // Every write has an unknown outcome, so that another client takes over.
    let client = r#"
        while read request; do
            case $request in
            *read*) echo '{"type":"ok","value":null}' ;;
            *) echo "$request" >&2; echo '{"type":"info"}' ;;
            esac
        done"#;
    let place = Place::with("client.sh", client);
    let command = format!(r#""{}", "client""#, subject());
    let file = file("", "").replace(&command, r#""sh", "{here}/client.sh""#);
    audit(
        &place,
        &(file + "recovery_ms = 500"),
        "--faults none --nodes 1 --clients 2 --ops 30 --time-limit 10m --real-time",
    );

    let history = place.file("live/0/history.jsonl");
    let events = history
        .lines()
        .map(|line| serde_json::from_str(line).unwrap());
    let unknown: Vec<serde_json::Value> = events
        .filter(|event: &serde_json::Value| event["type"] == "info")
        .collect();
    assert!(unknown.len() > 2, "{history}");
    for event in unknown {
        let log = place.file(&format!("nodes/0/client-{}.log", event["process"]));
        let request: serde_json::Value = serde_json::from_str(&log).unwrap();
        assert_eq!(request["value"], event["value"]);
    }
}

#[test]
fn what_is_wrong_with_the_file_or_the_flags_is_told() {
    let (place, good) = (Place::new(), file("", ""));
    for line in MISTAKES.lines() {
        let words: Vec<_> = line.split('|').map(str::trim).collect();
        let ended = audit(&place, &good.replace(words[0], words[1]), words[2]);
        says(&ended.with(64).err, &[words[3]]);
    }
}
