//! However a command ends, the reports that its flags name no longer have an earlier verdict.

use std::fs;
use std::process::Stdio;

use crate::support::invocation::Place;

const GOOD: &str = "{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":1}\n\
                    {\"process\":0,\"type\":\"ok\",\"f\":\"write\",\"value\":1}\n\
                    {\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"value\":null}\n\
                    {\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":1}\n";

const ALL: &str = "--junit j.xml --html p.html --evidence e.json";

/// Returns a place with the reports of a pass.
fn passed() -> Place {
    let place = Place::with("good.jsonl", GOOD);
    place
        .run(&format!("check good.jsonl -m register {ALL}"))
        .with(0);
    place
}

#[track_caller]
fn assert_has_error(place: &Place, why: &str) {
    let report = place.read("j.xml");
    assert!(
        report.contains("<error ") && report.contains(why),
        "{report}"
    );
}

#[test]
fn a_refusal_replaces_the_junit_report_of_each_command() {
    let place = passed();
    let pass = place.read("j.xml");
    for (command, why) in [
        ("simulate --runs many", "many"),
        ("simulate --nonsense", "--nonsense"),
        ("simulate --profile gone", "gone"),
        ("audit gone.toml", "gone.toml"),
        ("audit maelstrom", "required"),
        ("check gone.log -m raft", "gone.log"),
        ("check good.jsonl -m register --budget 5M", "5m"),
        (
            "check good.jsonl -m register --html good.jsonl",
            "good.jsonl",
        ),
        ("explore nonsense", "nonsense"),
        ("replay gone", "gone"),
        ("shrink gone", "gone"),
        ("spread --nodes many", "many"),
        ("campaign merge gone", "gone"),
    ] {
        place.write("j.xml", &pass);
        let ended = place.run(&format!("{command} --junit j.xml"));
        assert!(matches!(ended.code, Some(64 | 69 | 74)), "{ended:?}");
        assert_has_error(&place, why);
    }
    assert_eq!(place.read("good.jsonl"), GOOD);
}

#[test]
fn pages_and_evidence_are_replaced_too() {
    for (arguments, code) in [
        ("good.jsonl -m nonsense", 64),
        ("gone.jsonl -m register", 74),
    ] {
        let place = passed();
        place.run(&format!("check {arguments} {ALL}")).with(code);
        assert!(place.read("p.html").contains("No verdict"));
        assert!(place.read("e.json").starts_with("{\"tribunal\":\"error\""));

        place
            .run(&format!("check good.jsonl -m register {ALL}"))
            .with(0);
    }
}

#[test]
fn a_report_of_a_profile_is_replaced_even_if_the_profile_is_wrong() {
    let place = passed();
    let pass = place.read("j.xml");
    let profiles = "[profile.base]\njunit = 'j.xml'\n[profile.ci]\ninherits = 'base'\n";
    for (line, why) in [
        ("runs = 'many'", "many"),
        ("nonsense = 1", "nonsense"),
        ("runs = = 1", "line 5"),
    ] {
        place.write("j.xml", &pass);
        place.write("tribunal.toml", format!("{profiles}{line}\n"));

        // These write no report.
        place.run("--profile ci clean --keep many").with(64);
        place
            .run("--profile ci simulate --help --junit j.xml")
            .with(0);
        assert_eq!(place.read("j.xml"), pass);

        let output = place
            .command("simulate")
            .env("TRIBUNAL_PROFILE", "ci")
            .output();
        assert_eq!(output.unwrap().status.code(), Some(64));
        assert_has_error(&place, why);
    }
}

#[test]
fn a_refusal_spares_inputs_and_the_files_of_others() {
    let place = Place::with("empty.jsonl", "");
    place.write("mine.xml", "mine");
    place
        .run("check empty.jsonl --nonsense --html empty.jsonl --junit mine.xml")
        .with(64);
    assert_eq!(
        [place.read("empty.jsonl"), place.read("mine.xml")],
        ["", "mine"]
    );
}

#[test]
fn a_refusal_stores_no_secret() {
    let place = Place::new();
    for flags in ["--password=opensesame", "--runs a://user:opensesame@host"] {
        place
            .run(&format!("audit etcd --junit j.xml {flags}"))
            .with(64);
        assert!(!place.read("j.xml").contains("opensesame"), "{flags}");
    }
}

#[test]
fn a_killed_command_leaves_no_pass() {
    let place = passed();
    fs::remove_dir_all(place.path().join("target")).unwrap();
    let mut command = place.command(&format!("check - -m register {ALL}"));
    let mut child = command.stdin(Stdio::piped()).spawn().unwrap();

    // It creates its folder, and then waits for its input.
    while !place.latest().exists() {
        assert_eq!(child.try_wait().unwrap(), None);
        std::thread::park_timeout(std::time::Duration::from_millis(10));
    }
    child.kill().unwrap();
    child.wait().unwrap();

    assert_has_error(&place, "has not finished");
    for name in ["p.html", "e.json"] {
        assert!(place.read(name).contains("has not finished"), "{name}");
    }
}

#[test]
fn a_later_test_of_a_regression_file_does_not_hide_an_error() {
    let place = Place::new();
    let simulate =
        "simulate --runtime plain --properties none --bugs RD1 --seeds 0..40 --shrink off";
    place.run_all(&format!("1 {simulate}\n0 keep"));

    // Commands run in alphabetical order.
    let entry = place.read("tribunal-regressions.txt");
    let refused = entry.replace("command simulate", "command simulate --absent");
    assert_ne!(entry, refused);
    place.write("both.txt", format!("{entry}\n{refused}"));

    place
        .run("replay both.txt --expect invalid --junit j.xml")
        .with(64);
    assert_has_error(&place, "--absent");
}
