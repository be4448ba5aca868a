//! `tribunal explore` from the command line.

use std::io::{BufRead, BufReader};
use std::net::TcpStream;
use std::process::{Child, Stdio};
use std::thread;

use tribunal_test_needs::{needs, slow};

use crate::reports::serve::get;
use crate::support::browser::shown;
use crate::support::invocation::Place;

#[test]
fn a_search_in_which_nothing_could_be_judged_is_no_pass() {
    Place::new().run_all(
        "2 explore paxos --ballots 2 => --client
         0 explore paxos --ballots 2 --client 'propose 1' --timeouts 0",
    );
}

/// With leases, nodes do not vote in the first timeout after their start. So nobody is elected, and the write is lost.
#[test]
fn a_search_in_which_nobody_was_answered_is_no_pass() {
    let place = Place::new();
    let ended = place.run("explore raft --timeouts 1 --client 'write x 1' --set lease_reads=true");
    let told = "`write x 1`";
    ended.with(2).says(told).says("; allow more timeouts");
}

/// With `--checkpoint`, only the default search runs.
#[slow]
#[test]
fn a_default_search_finds_the_classic_bugs_of_its_headline() {
    let classics = [
        (
            "raft",
            "never-truncates previous-term-ignored leader-overwrites truncates-always",
        ),
        // Single packets need 330,000 states for the first two of these, and wider bounds for the last.
        (
            "raft --search log-matching --breaks 0",
            "first-entries-always-fit heartbeat-truncates entries-at-boundary",
        ),
        (
            "paxos",
            "majority-of-reports-or-own reports-ignored lowest-report accept-unchecked vote-is-no-promise \
             ballots-shared stale-promise-counted votes-added-across-ballots one-ballot-for-both old-value-kept \
             one-vote-is-enough quorums-that-do-not-meet",
        ),
        (
            "multi-paxos",
            "prepares-one-slot fills-without-adopting ballot-not-checked old-votes-taken-for-chosen merged-by-place",
        ),
        (
            "zab",
            "delivers-newest-first commits-out-of-order gap-accepted own-history-kept history-renamed",
        ),
    ];

    for (protocol, bugs) in classics {
        for bug in bugs.split_whitespace() {
            Place::new().run_all(&format!(
                "1 explore {protocol} --bugs {bug} --checkpoint states"
            ));
        }
    }
}

/// A time limit is divided among all searches of a protocol, and ends with the first one that finds something.
#[test]
fn a_budget_goes_to_the_searches_one_after_another() {
    let ended = Place::new().run("explore gossip --budget 2m --bugs GD9");
    let ended = ended.with(1).says("  clocks (");
    ended.says("convergence · gossip");
}

#[test]
fn the_searches_of_all_protocols_share_a_budget() {
    Place::new().run_all(
        "2 explore all --all-searches --budget 200ms => searches completed
         64 explore all --budget 200ms => needs --all-searches",
    );
}

/// Three schedules miss these bugs. The correct protocols pass once a single leader is assumed.
#[test]
fn fair_cycles_are_found_and_replayed() {
    let paxos = "explore paxos --actors 2 --terms 1 --finally 'propose 1'";
    let raft = "explore raft --terms 1 --timeouts election=1 --grain exchanges --breaks 0 --crashes 1 --finally 'read x'";
    let place = Place::new();
    for (search, bug) in [(paxos, "BP2"), (raft, "PV2")] {
        place.run_all(&format!(
            "0 {search} --bugs {bug}
             0 {search} --fairness single-leader
             1 {search} --fairness single-leader --bugs {bug} -o lasso.jsonl => forever
             1 replay lasso.jsonl"
        ));
    }
}

#[slow]
#[test]
fn a_follower_that_rejects_every_snapshot_is_a_fair_cycle() {
    let search = "explore raft --terms 2 --timeouts election=2,heartbeat=1 --grain exchanges --breaks 0 --client 'write x 1' --crashes 1 \
                  --set pre_vote=false --set snapshot_after=1 --set entries_kept=0 --finally 'read x' --fairness single-leader";
    Place::new().run_all(&format!(
        "0 {search}
         1 {search} --bugs SN8 => forever"
    ));
}

/// n3 promises two epochs that nobody hears of. The others answer clients without it, so only a read of n3's own state
/// shows that it never follows them.
#[slow]
#[test]
fn a_node_that_never_joins_is_a_fair_cycle() {
    let search = "explore zab --begin 'cut n3 → n1 n2' --begin 'fire n3 decide' --begin 'fire n1 decide' --begin 'crash n3' \
                  --begin 'restart n3' --begin 'fire n2 retry' --begin 'fire n3 decide' --begin 'fire n1 retry' --epochs 3 \
                  --timeouts leader=1,decide=2,0 --grain exchanges --breaks 0 --finally 'local-read x' --fairness single-leader";
    Place::new().run_all(&format!(
        "0 {search}
         1 {search} --bugs ZB28 => forever"
    ));
}

/// n2 has the newest history, and could time out whenever the others have just elected n1.
#[slow]
#[test]
fn a_single_leader_is_not_interrupted_forever() {
    Place::new().run_all(
        "0 explore zab --epochs 2 --timeouts retry=2,decide=2,leader=1,0 --grain exchanges --breaks 0 --silent-start --contacts 1 \
           --finally 'read x' --fairness single-leader",
    );
}

#[test]
fn a_final_operation_that_the_model_lacks_is_named() {
    Place::new().run_all(
        "2 explore raft --nodes 1 --terms 1 --timeouts 1 --finally 'local-read x' => does not support",
    );
}

#[test]
fn local_reads_go_only_to_members() {
    Place::new().run_all(
        "0 simulate raft --workload broadcast --nodes 5 --set members=3 --seeds 0..5
         0 explore raft --set members=2 --terms 1 --timeouts 0 --grain exchanges --breaks 0 --finally 'local-read x' --fairness single-leader",
    );
}

#[test]
fn a_checkpoint_is_resumed_only_by_its_own_search() {
    let search = "explore paxos --ballots 2 --client 'propose 1' --timeouts 0 --checkpoint night";
    Place::new().run_all(&format!(
        "2 {search} --max-states 20
         64 {search} => resume it
         64 {search} --resume --crashes 1 => night
         0 {search} --resume"
    ));
}

/// Linux runs an executable with further bytes at its end, which makes a second build.
#[cfg(target_os = "linux")]
#[needs(shell)]
#[slow]
#[test]
fn checkpoints_and_shards_are_tied_to_the_content_of_the_executable() {
    use std::process::Command;

    use crate::support::invocation::Ended;

    let place = Place::new();
    let shell = |script: &str| {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", script, env!("CARGO_BIN_EXE_tribunal")]);
        Ended::from(command.current_dir(place.path()).output().unwrap())
    };
    let search = "explore paxos --ballots 2 --client 'propose 1' --timeouts 0";
    place.run_all(&format!(
        "2 {search} --checkpoint states --max-states 20
         0 campaign plan night --shards 2 -- {search}
         0 campaign run-shard night 0"
    ));

    let resume = format!("./copy {search} --checkpoint states --resume");
    shell(r#"cp "$0" copy"#).with(0);
    shell(&resume).with(0).says("resumed at");
    shell("./copy campaign run night").with(0);

    shell("echo >>copy").with(0);
    shell(&resume).with(64).says("states at depth");
    shell("./copy campaign merge night")
        .with(2)
        .says("a different build ran 2 shards");
    shell("./copy campaign run-shard night 1").with(0);
    place.run_all("2 campaign merge night => a different build ran 1 shard (1)");
}

#[test]
fn a_named_property_must_be_exercised() {
    let search = "explore raft --nodes 1 --terms 1 --timeouts 1 --client 'write x 1' --properties";
    Place::new().run_all(&format!(
        "0 {search} RI1
         2 {search} RI1,RI4 => no state exercised log-matching (RI4)
         0 {search} RI4 --accept-untested operations => log-matching (RI4)
         0 campaign plan night --shards 2 -- {search} RI4
         2 campaign run night => log-matching (RI4)
         0 campaign plan whole --shards 1 -- {search} RI4 --accept-untested operations
         0 campaign run whole => log-matching (RI4)"
    ));
}

#[test]
fn a_verdict_says_what_it_does_not_cover() {
    let search = "explore raft --nodes 1 --terms 1 --timeouts 1 --client 'write x 1' --grain exchanges --breaks 0 \
                  --set pre_vote=false --set check_quorum=false --properties=-RI1";
    let place = Place::new();
    place.run_all(&format!(
        "0 {search} => pre_vote=false
         0 {search} => election-safety (RI1)
         0 {search} => log-matching
         0 {search} => interleavings within an exchange"
    ));

    let json = place.run(&format!("{search} --message-format json")).json();
    let scope = &json[0]["scope"];
    assert_eq!(scope["settings"], serde_json::json!({"pre_vote": false}));
    assert_eq!(scope["disabled"], serde_json::json!(["RI1"]));

    let unexercised = scope["unexercised"].as_array().unwrap();
    let listed = ["RI1", "RI3", "RI4"].map(|id| unexercised.contains(&id.into()));
    assert_eq!(listed, [false, false, true]);
}

#[test]
fn writes_that_were_not_reordered_are_reported() {
    let search = "explore gossip --nodes 1 --timeouts 0 --sync explicit --unordered-disks --crashes 1 --max-states 3000";
    let clients = (3..8).map(|key| format!(" --client 'write k{key} 1'"));
    let ended = Place::new().run(&format!("{search}{}", String::from_iter(clients)));
    ended.says("only the oldest 4 were reordered");
}

#[test]
fn a_history_without_a_verdict_is_no_evidence() {
    let search = "explore gossip --nodes 2 --timeouts 1 --client 'write x 1'";
    Place::new().run_all(&format!(
        "0 {search} => no result could contradict an update
         2 {search} --properties none => no result could contradict an update"
    ));
}

#[test]
fn junit_names_linearizability_only_if_it_was_checked() {
    for (protocol, client, is_checked) in [
        ("raft --nodes 1", "write x 1; read x", true),
        ("raft --nodes 1", "write x 1", false),
        ("gossip --nodes 2", "write x 1", false),
    ] {
        let place = Place::new();
        place.run_all(&format!(
            "0 explore {protocol} --timeouts 1 --client '{client}' --junit junit.xml"
        ));
        let junit = place.read("junit.xml");
        assert_eq!(junit.contains("linearizability"), is_checked, "{junit}");
    }
}

#[test]
fn rounds_end_when_every_search_is_at_its_limit() {
    Place::new().run_all(
        "2 explore two-phase-commit --budget 1h --max-states 5 --deep-states 0 => state limit",
    );
}

#[test]
fn a_divided_search_is_valid_only_with_all_shards() {
    Place::new().run_all(
        "0 campaign plan night --shards 2 -- explore paxos --ballots 2 --client 'propose 1' --timeouts 0
         0 campaign run-shard night 0
         2 campaign merge night
         0 campaign run-shard night 1
         0 campaign merge night => times as many",
    );
}

/// A counterexample has a page, and so does its trace. If something spreads, the page shows how far.
#[test]
fn a_counterexample_is_shown_on_a_page() {
    let place = Place::new();
    place.run_all(
        "1 explore gossip --bugs GD2 -o found.jsonl -v => found.html
         1 replay found.jsonl --html again.html",
    );
    let drawn = place.read("found.html");
    assert_eq!(drawn, place.read("again.html"));
    assert!(drawn.contains("<title>invalid: gossip</title>"), "{drawn}");
    assert!(drawn.contains("1/1 newest records"), "{drawn}");
}

/// Starts an explorer of a protocol's states. Returns its address, and what else it writes.
fn explorer(flags: &str) -> (Child, String, impl Iterator<Item = String>) {
    let place = Place::new();
    let mut command = place.command(&format!("explore {flags} --serve 127.0.0.1:0"));
    let command = command.stdout(Stdio::null()).stderr(Stdio::piped());
    let mut explorer = command.spawn().unwrap();

    let text = BufReader::new(explorer.stderr.take().unwrap());
    let mut lines = text.lines().map(Result::unwrap);
    let first = lines.next().unwrap();
    let (_, address) = first.split_once("http://").unwrap();
    let (address, _) = address.split_once('/').unwrap();
    (explorer, address.to_owned(), lines)
}

/// While people look at states, a search runs and says where the violation is. The explorer names the property there.
#[needs(chromium)]
#[test]
fn a_violation_is_linked() {
    let (mut explorer, _, mut lines) = explorer("raft --bugs RF1");
    let line = lines.find(|line| line.contains("violated: "));
    let line = line.expect("something is violated");
    let (property, link) = line.split_once(" is violated: ").unwrap();
    let (_, property) = property.trim_end_matches(')').split_once(" (").unwrap();
    let page = shown(link);
    explorer.kill().unwrap();
    explorer.wait().unwrap();
    assert!(page.contains(&format!("VIOLATED: {property}")), "{page}");
    assert!(page.contains("election-safety"), "{page}");
}

/// stateright's explorer shows each state in a form that people can read.
#[needs(chromium)]
#[slow]
#[test]
fn states_are_served_for_people() {
    let (mut explorer, address, _lines) = explorer("raft");
    let mut stream = loop {
        match TcpStream::connect(&address) {
            Ok(stream) => break stream,
            Err(_) => thread::yield_now(),
        }
    };
    let answer = get(&mut stream, "/.states/", &address);
    let mut stream = TcpStream::connect(&address).unwrap();
    let next = get(&mut stream, "/.states/0", &address);
    let mut stream = TcpStream::connect(&address).unwrap();
    let foreign = get(&mut stream, "/.states/", "evil.example");
    let page = shown(&format!("http://{address}/#/steps/0/0"));
    explorer.kill().unwrap();
    explorer.wait().unwrap();
    assert!(foreign.starts_with("HTTP/1.1 403"), "{foreign}");
    assert!(answer.contains(r"n1  follower"), "{answer}");
    assert!(answer.contains(r"on the network:"), "{answer}");
    assert!(answer.len() < 4_000, "{} bytes", answer.len());
    // The steps that lead to the state, as in reports.
    assert!(next.contains("requests votes in term 1</text>"), "{next}");
    assert!(page.contains("n2  follower"), "{page}");
    assert!(page.contains("<svg class=\"way\""), "{page}");
}
